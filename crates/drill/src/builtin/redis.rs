//! Expires keys in one database of Redis, and saves and restores that database.

use std::collections::BTreeSet;

use redis::{RedisResult, aio::MultiplexedConnection};

use super::forms::REDIS_SCHEMES;
use crate::relay::Route;

pub(super) struct Redis(MultiplexedConnection);

/// A key, its time to live in milliseconds or 0, and its serialized value.
pub(super) type SavedKey = (Vec<u8>, i64, Vec<u8>);

impl Redis {
    pub(super) async fn connect(route: &Route) -> RedisResult<Self> {
        let url = if route.has_scheme(&REDIS_SCHEMES) {
            route.value()
        } else {
            format!("redis://{}", route.first_server())
        };
        Ok(Self(
            redis::Client::open(url)?
                .get_multiplexed_async_connection()
                .await?,
        ))
    }

    /// Each key with its time to live, which is negative if it has none.
    async fn keys(&mut self) -> RedisResult<Vec<(Vec<u8>, i64)>> {
        let (mut found, mut cursor) = (Vec::new(), 0_u64);
        loop {
            let keys: Vec<Vec<u8>>;
            (cursor, keys) = redis::cmd("SCAN")
                .arg(cursor)
                .arg("COUNT")
                .arg(1_000)
                .query_async(&mut self.0)
                .await?;

            if !keys.is_empty() {
                let mut lifetimes = redis::pipe();
                for key in &keys {
                    lifetimes.cmd("PTTL").arg(key);
                }
                let lifetimes: Vec<i64> = lifetimes.query_async(&mut self.0).await?;
                found.extend(keys.into_iter().zip(lifetimes));
            }
            if cursor == 0 {
                return Ok(found);
            }
        }
    }

    pub(super) async fn expiring_keys(&mut self) -> RedisResult<BTreeSet<Vec<u8>>> {
        let keys = self.keys().await?.into_iter();
        Ok(keys
            .filter(|(_, lifetime)| *lifetime >= 0)
            .map(|(key, _)| key)
            .collect())
    }

    pub(super) async fn delete(&mut self, key: &[u8]) -> RedisResult<()> {
        redis::cmd("DEL").arg(key).query_async(&mut self.0).await
    }

    pub(super) async fn save(&mut self) -> RedisResult<Vec<SavedKey>> {
        let mut saved = Vec::new();
        for (key, lifetime) in self.keys().await? {
            let value: Option<Vec<u8>> = redis::cmd("DUMP")
                .arg(&key)
                .query_async(&mut self.0)
                .await?;
            // RESTORE takes 0 for a key that never expires.
            let lifetime = if lifetime < 0 { 0 } else { lifetime.max(1) };
            saved.extend(value.map(|value| (key, lifetime, value)));
        }
        Ok(saved)
    }

    /// One transaction, so that a refused command or an interruption loses no key.
    pub(super) async fn restore(&mut self, saved: &[SavedKey]) -> RedisResult<()> {
        let mut commands = redis::pipe();
        commands.atomic().cmd("FLUSHDB").ignore();
        for (key, lifetime, value) in saved {
            commands
                .cmd("RESTORE")
                .arg(key)
                .arg(lifetime)
                .arg(value)
                .arg("REPLACE")
                .ignore();
        }
        commands.query_async(&mut self.0).await
    }
}

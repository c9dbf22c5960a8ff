//! Expires keys in one database of Redis, and saves and restores that database.

use std::{collections::BTreeSet, time::Duration};

use redis::{AsyncConnectionConfig, Client, RedisResult, aio::MultiplexedConnection};

use super::forms::REDIS_SCHEMES;
use crate::relay::Route;

/// The time for an answer, which may be that to the restore of a whole database.
const TIMEOUT: Duration = Duration::from_mins(2);

/// It connects for each operation, because a server may close an idle connection.
pub(super) struct Redis(Client);

/// A key, its time to live in milliseconds or 0, and its serialized value.
pub(super) type SavedKey = (Vec<u8>, i64, Vec<u8>);

impl Redis {
    pub(super) fn new(route: &Route) -> RedisResult<Self> {
        let url = if route.has_scheme(&REDIS_SCHEMES) {
            route.value()
        } else {
            format!("redis://{}", route.first_server())
        };
        Client::open(url).map(Self)
    }

    async fn connect(&self) -> RedisResult<MultiplexedConnection> {
        let config = AsyncConnectionConfig::new()
            .set_connection_timeout(Some(TIMEOUT))
            .set_response_timeout(Some(TIMEOUT));
        self.0
            .get_multiplexed_async_connection_with_config(&config)
            .await
    }

    /// Each key with its time to live, which is negative if it has none.
    async fn lifetimes(&self) -> RedisResult<Vec<(Vec<u8>, i64)>> {
        let mut connection = self.connect().await?;
        let (mut found, mut cursor) = (Vec::new(), 0_u64);

        loop {
            let keys: Vec<Vec<u8>>;
            (cursor, keys) = redis::cmd("SCAN")
                .arg(cursor)
                .arg("COUNT")
                .arg(1_000)
                .query_async(&mut connection)
                .await?;

            if !keys.is_empty() {
                let mut lifetimes = redis::pipe();
                for key in &keys {
                    lifetimes.cmd("PTTL").arg(key);
                }
                let lifetimes: Vec<i64> = lifetimes.query_async(&mut connection).await?;
                found.extend(keys.into_iter().zip(lifetimes));
            }
            if cursor == 0 {
                return Ok(found);
            }
        }
    }

    pub(super) async fn keys(&self, only_expiring: bool) -> RedisResult<BTreeSet<Vec<u8>>> {
        let keys = self.lifetimes().await?.into_iter();
        Ok(keys
            .filter(|(_, lifetime)| *lifetime >= 0 || !only_expiring)
            .map(|(key, _)| key)
            .collect())
    }

    pub(super) async fn delete(&self, key: &[u8]) -> RedisResult<()> {
        redis::cmd("DEL")
            .arg(key)
            .query_async(&mut self.connect().await?)
            .await
    }

    pub(super) async fn save(&self) -> RedisResult<Vec<SavedKey>> {
        let lifetimes = self.lifetimes().await?;
        let mut connection = self.connect().await?;

        let mut saved = Vec::new();
        for (key, lifetime) in lifetimes {
            let value: Option<Vec<u8>> = redis::cmd("DUMP")
                .arg(&key)
                .query_async(&mut connection)
                .await?;
            // RESTORE takes 0 for a key that never expires.
            let lifetime = if lifetime < 0 { 0 } else { lifetime.max(1) };
            saved.extend(value.map(|value| (key, lifetime, value)));
        }
        Ok(saved)
    }

    /// One transaction, so that a refused command or an interruption loses no key.
    pub(super) async fn restore(&self, saved: &[SavedKey]) -> RedisResult<()> {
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
        commands.query_async(&mut self.connect().await?).await
    }
}

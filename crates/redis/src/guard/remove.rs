//! Permanently removes a guard.

use fencedlock_store::ConnectionSource;
use redis::Value;

use super::{
    names::{RedisNames, is_owner},
    persistence::{self, UserStore},
};
use crate::connection::{
    error::{DriverFault, RedisFailure},
    server::{RedisServer, RedisSession, args},
};

/// Removes the users of a lock's owners and its fence from one server. Returns the removed users, and
/// a warning if a restart could restore them.
///
/// # Errors
/// When the server cannot be reached or refuses.
pub(crate) async fn remove(
    access: &ConnectionSource,
    namespace: &str,
    lock: &str,
) -> Result<(Vec<String>, Option<String>), RedisFailure> {
    let names = RedisNames::new(namespace, lock);
    let mut session = RedisServer::find(&access.clone().into(), None)
        .await?
        .session()
        .await?;

    let store = UserStore::inspect(&mut session).await?;
    let users: Vec<String> = session.query(&args(["ACL", "USERS"])).await?;
    let users: Vec<_> = [&names, &names.canary()]
        .into_iter()
        .flat_map(|names| names.owner_users(&users).into_values())
        .collect();
    for user in &users {
        session
            .query::<Value>(&args(["ACL", "DELUSER", user]))
            .await?;
    }

    let risk = store.save(&mut session).await?.or_error()?.risk();
    let remaining: Vec<String> = session.query(&args(["ACL", "USERS"])).await?;
    if risk.is_none() && !remaining.iter().any(|user| is_owner(user)) {
        persistence::delete_markers(&mut session, &remaining).await?;
        store.save(&mut session).await?.or_error()?;
    }

    let state_keys = if session
        .topology()
        .await
        .is_ok_and(|topology| topology.is_in_cluster)
    {
        scan_state_keys(&mut session, &names).await?
    } else {
        names.state_keys().into()
    };

    for key in state_keys {
        // A replica receives the deletion from its primary.
        if let Err(error) = session.try_query::<Value>(&args(["DEL", &key])).await
            && !matches!(error.cause, DriverFault::NotPrimary | DriverFault::Moved)
        {
            return Err(error.into());
        }
    }

    Ok((users, risk))
}

/// Scans a cluster node for the lock's state keys, because their hash tag is unknown without the boundary's
/// spec.
async fn scan_state_keys(
    session: &mut RedisSession,
    names: &RedisNames,
) -> Result<Vec<String>, RedisFailure> {
    let mut keys = Vec::new();
    let mut cursor = "0".to_owned();
    loop {
        let page: (String, Vec<String>) = session
            .query(&args([
                "SCAN",
                &cursor,
                "MATCH",
                "fencedlock:{*",
                "COUNT",
                "10000",
            ]))
            .await?;

        keys.extend(page.1.into_iter().filter(|key| names.is_state_key(key)));
        cursor = page.0;
        if cursor == "0" {
            return Ok(keys);
        }
    }
}

//! The variable `FENCEDLOCK_FENCING`, with which tests and laptops keep their lock and skip the fence.

use std::env;

use tokio_postgres::{Client, types::Type};

use super::{FenceError, warning::warn_once};

const WARNING: &str = "fencing is off (FENCEDLOCK_FENCING=off): locks are still acquired, but the writes of a former \
                       owner are not refused. Use this only for tests and development";

/// Whether fencing is off. The first time that it is, warns on standard error. Fails for an invalid value.
pub(super) fn is_off() -> Result<bool, FenceError> {
    match &*env::var_os("FENCEDLOCK_FENCING")
        .unwrap_or_default()
        .to_string_lossy()
    {
        "" | "on" => Ok(false),
        "off" => {
            warn_once(WARNING);
            Ok(true)
        }
        value => Err(FenceError::Configuration(format!(
            "FENCEDLOCK_FENCING must be on or off, not {value:?}"
        ))),
    }
}

/// Whether fencing is off. Fails if a guard enforces the lock, so that the setting cannot unfence production.
pub(super) async fn skips_fence(db: &Client, name: &str) -> Result<bool, FenceError> {
    if !is_off()? {
        return Ok(false);
    }

    let may_skip: bool = db
        .query_typed_one(include_str!("may_skip_fence.sql"), &[(&name, Type::TEXT)])
        .await?
        .try_get(0)?;

    may_skip.then_some(true).ok_or_else(|| {
        FenceError::Configuration(format!(
            "fencing is off, but this database has an enforcing guard for {name}, or this database user cannot rule \
             one out: remove FENCEDLOCK_FENCING=off"
        ))
    })
}

//! The variable `FENCEDLOCK_FENCING`, with which tests and laptops keep their lock and skip the fence.

use std::{
    env,
    io::{self, Write},
    sync::Once,
};

use super::FenceError;

const WARNING: &str = "fencing is off (FENCEDLOCK_FENCING=off): locks are still acquired, but the writes of a former \
                       owner are not refused. Use this only for tests and development";

/// Whether fencing is off. The first time that it is, warns on standard error. Fails for an invalid value.
pub(super) fn is_off() -> Result<bool, FenceError> {
    static WARNED: Once = Once::new();
    match &*env::var_os("FENCEDLOCK_FENCING")
        .unwrap_or_default()
        .to_string_lossy()
    {
        "" | "on" => Ok(false),
        "off" => {
            // A closed standard error must not fail the hold.
            WARNED.call_once(|| drop(writeln!(io::stderr(), "fencedlock: warning: {WARNING}")));
            Ok(true)
        }
        value => Err(FenceError::Configuration(format!(
            "FENCEDLOCK_FENCING must be on or off, not {value:?}"
        ))),
    }
}

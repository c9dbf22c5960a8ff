//! Installs the guard for checked transactions, without the operator.

use fencedlock_core::util::digest::hex;
use tokio_postgres::GenericClient;

use super::FenceError;

/// The statement that [`install`] runs, for a migration tool or another driver. It has no parameters.
pub fn guard_sql(name: &str, worker_role: Option<&str>) -> String {
    // Hexadecimal digits need no quoting, and form no placeholder.
    include_str!("guard.sql")
        .replace("@lock@", &hex(name.as_bytes()))
        .replace(
            "@worker_role@",
            &hex(worker_role.unwrap_or_default().as_bytes()),
        )
}

/// Installs or upgrades the guard of the FencedLock `name` (`namespace/name`), inside or outside a transaction.
/// `worker_role` is a further role that may take keys.
///
/// It keeps the epochs, and changes nothing if the guard is current, newer, or managed by the operator.
///
/// # Errors
/// If the name is invalid, the role may not create the schema `fencedlock`, or the database fails.
pub async fn install(
    db: &impl GenericClient,
    name: &str,
    worker_role: Option<&str>,
) -> Result<(), FenceError> {
    Ok(db.batch_execute(&guard_sql(name, worker_role)).await?)
}

//! Begins the transactions that change a guard. They run one at a time in each database.

use tokio_postgres::{IsolationLevel, Transaction};

use crate::Session;

/// The lock timeout for the guard's own objects, and for removing a guard.
pub(super) const LOCK_TIMEOUT: &str = "2s";

/// Begins a transaction that changes a guard.
pub(super) async fn begin(session: &mut Session) -> Result<Transaction<'_>, tokio_postgres::Error> {
    let transaction = session
        .client
        .build_transaction()
        .isolation_level(IsolationLevel::ReadCommitted)
        .start()
        .await?;
    // Without the advisory lock, installations would conflict when they create the schema, and an opening could
    // overtake the installation for a later boundary.
    let settings = format!(
        "set local lock_timeout = '{LOCK_TIMEOUT}'; set local synchronous_commit = on; select \
         pg_advisory_xact_lock(7108, 1)"
    );
    transaction.batch_execute(&settings).await?;
    Ok(transaction)
}

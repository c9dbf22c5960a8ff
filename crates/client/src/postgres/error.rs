//! The errors of fenced operations.

use std::error::Error;

/// The error of an application's lock.
pub type LockError = Box<dyn Error + Send + Sync>;

/// The failure of a fenced operation.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum FenceError {
    /// Another worker has taken over (`FL002`). Do not retry the work under a new claim: acquire the lock again,
    /// and start over by reading the data.
    #[error("{0}")]
    LostOwnership(String),
    /// Another worker holds the lock, or a transaction of the key's previous hold is still open.
    #[error("the lock is held by another worker")]
    NotAcquired,
    /// The lock service failed.
    #[error("the lock service: {0}")]
    Lock(#[source] LockError),
    /// Any other database error.
    #[error(transparent)]
    Database(tokio_postgres::Error),
    /// The database has no guard or an outdated one, or `FENCEDLOCK_FENCING` is invalid or not allowed there. A retry
    /// does not help.
    #[error("{0}")]
    Configuration(String),
    /// Any other error of the driver that was given to [`Fence::check`](super::Fence::check).
    #[error("the database: {0}")]
    Driver(#[source] Box<dyn Error + Send + Sync>),
    /// The hold has fenced no transaction, or its guard was removed. Only
    /// [`Fence::require_check`](super::Fence::require_check) returns it.
    #[error("{0}")]
    NothingChecked(String),
    /// A claim from another process is missing, incomplete or of another lock. Reject the request.
    #[error("{0}")]
    InvalidClaim(String),
}

impl FenceError {
    pub(super) fn no_guard(lock: &str) -> Self {
        Self::Configuration(format!(
            "this database has no guard for {lock}, or an outdated one: call fencedlock::postgres::install, or apply \
             its WriteBoundary with a current operator, and wait for GuardInstalled"
        ))
    }
}

/// Whether a SQLSTATE says that a function or its schema does not exist.
pub(super) fn is_missing_function(sqlstate: &str) -> bool {
    matches!(sqlstate, "3F000" | "42883")
}

/// The SQLSTATE with which the guard refuses a former owner.
pub(super) const LOST_OWNERSHIP: &str = "FL002";

impl From<tokio_postgres::Error> for FenceError {
    fn from(error: tokio_postgres::Error) -> Self {
        match error.as_db_error() {
            Some(refusal) if refusal.code().code() == LOST_OWNERSHIP => {
                Self::LostOwnership(refusal.message().to_owned())
            }
            _ => Self::Database(error),
        }
    }
}

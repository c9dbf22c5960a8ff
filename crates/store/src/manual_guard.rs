//! The interface for setting up and removing a guard without the operator (`fencedlock guard`).

use fencedlock_core::api::WriteBoundary;
use futures::future::BoxFuture;
use thiserror::Error;

use super::{access::ConnectionSource, error::StoreError};

/// Why a manual operation on a guard failed. Each message names the remedy.
#[derive(Debug, Error)]
pub enum ManualGuardError {
    /// The boundary lacks the section of its type.
    #[error("{0} is required")]
    MissingField(&'static str),
    /// A flag is missing, or its value does not suit this boundary.
    #[error("{flag}: {problem}")]
    InvalidFlag { flag: &'static str, problem: String },
    /// A flag has no meaning for this type of store.
    #[error("{flag} applies only to {stores}: {remedy}")]
    UnsupportedFlag {
        flag: &'static str,
        stores: &'static str,
        remedy: &'static str,
    },
    /// The operation exists only for SQL databases.
    #[error("FENCEDLOCK_DATABASE_URL: use a postgresql:// or mysql:// URL")]
    NotSql,
    /// The command-line client that applies the script would interpret a part of this name.
    #[error("{0:?} has a backslash or control character, so it cannot be in a script")]
    UnsafeName(String),
    /// The store allows no user with the operator's name.
    #[error(
        "--operator-role {name:?} is not a valid {store} user name: use one without whitespace, quotes or backslashes"
    )]
    InvalidOperator { name: String, store: &'static str },
    /// The store is unreachable, or has refused the operation.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The input of a set-up script.
pub struct SetupRequest<'a> {
    /// The boundary, whose namespace must be set.
    pub boundary: &'a WriteBoundary,
    /// The role or user that the operator logs in as.
    pub operator: &'a str,
    /// Whether the lock is outside Kubernetes, so that its owners take the fence themselves.
    pub is_external_lock: bool,
    /// Whether the lock has `epochs: Database`.
    pub has_database_epochs: bool,
    /// The name of a role to create for the workers, instead of installing the guard.
    pub worker_role: Option<&'a str>,
}

impl SetupRequest<'_> {
    /// The boundary's namespace and name.
    pub fn names(&self) -> (&str, &str) {
        let metadata = &self.boundary.metadata;
        (
            metadata.namespace.as_deref().unwrap_or_default(),
            metadata.name.as_deref().unwrap_or_default(),
        )
    }
}

/// Identifies a guard to remove. Its WriteBoundary may no longer exist.
pub struct RemovalRequest<'a> {
    pub connection: &'a ConnectionSource,
    pub namespace: &'a str,
    pub boundary: &'a str,
    pub lock: Option<&'a str>,
}

/// A guard with checked transactions, for a database that no operator manages.
pub struct TestGuardRequest<'a> {
    pub connection: &'a ConnectionSource,
    pub namespace: &'a str,
    pub lock: &'a str,
    /// The role or user that the tests log in as, unless it is that of the connection.
    pub worker: Option<&'a str>,
}

impl TestGuardRequest<'_> {
    /// The name under which the guard is installed, and with which it can be removed. No WriteBoundary can have an
    /// underscore in its name, so the guard's SQL tells by this suffix that it serves tests.
    pub fn boundary(&self) -> String {
        format!("{}_for_tests", self.lock)
    }
}

/// The result of removing a guard.
pub struct GuardRemoval {
    pub summary: String,
    pub warning: Option<String>,
}

/// The warning after a removal that found nothing, if the database has the triggers of other guards. A misspelled
/// name or a forgotten namespace must not look like success.
pub fn nothing_removed(triggers: &[String]) -> Option<String> {
    (!triggers.is_empty()).then(|| {
        format!(
            "nothing was removed, and this database has other guards, such as the triggers {triggers:?}: check the \
             boundary's name and --namespace"
        )
    })
}

/// The result of removing all objects of a boundary.
pub struct GuardPurge {
    pub removal: GuardRemoval,
    /// The highest epoch that the removed fences had, which a later adoption needs as its `epochFloor`.
    pub highest_epoch: Option<u64>,
}

/// The manual operations on one type of guard.
pub trait ManualGuard: Sync {
    /// The script that an administrator runs to prepare the store for the operator.
    fn setup_script(&self, request: &SetupRequest<'_>) -> Result<String, ManualGuardError>;

    /// Whether a connection string is for this type of store.
    fn accepts_url(&self, url: &str) -> bool;

    /// Describes the effect of [`Self::remove`], and the steps to take first.
    fn describe_removal(&self, request: &RemovalRequest<'_>) -> Result<String, ManualGuardError>;

    /// Removes the guard permanently.
    fn remove<'a>(
        &self,
        request: &'a RemovalRequest<'a>,
    ) -> BoxFuture<'a, Result<GuardRemoval, ManualGuardError>>;

    /// Removes the guard, its fences and every other object of the boundary, and the schema once it is empty.
    /// Never removes a ledger.
    fn purge<'a>(
        &self,
        _request: &'a RemovalRequest<'a>,
    ) -> BoxFuture<'a, Result<GuardPurge, ManualGuardError>> {
        Box::pin(async {
            Err(ManualGuardError::UnsupportedFlag {
                flag: "--purge",
                stores: "PostgreSQL and MySQL",
                remedy: "omit it",
            })
        })
    }

    /// Installs a guard for tests. It changes nothing if the lock has another guard there, or an operator uses the database.
    fn install_for_tests<'a>(
        &self,
        _request: &'a TestGuardRequest<'a>,
    ) -> BoxFuture<'a, Result<(), ManualGuardError>> {
        Box::pin(async { Err(ManualGuardError::NotSql) })
    }

    /// Opens every guard in a test copy of a database, for every role. Returns their boundaries as
    /// `namespace/name`. With `is_confirmed`, it also accepts a database that it cannot tell from the original.
    fn open_copy<'a>(
        &self,
        _connection: &'a ConnectionSource,
        _is_confirmed: bool,
    ) -> BoxFuture<'a, Result<Vec<String>, ManualGuardError>> {
        Box::pin(async { Err(ManualGuardError::NotSql) })
    }
}

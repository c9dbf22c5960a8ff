//! The released functions on a PostgreSQL database, which return the released error.

use std::time::Duration;

use fencedlock_client::ledger::{LedgerLocation, client::Effect};
use fencedlock_postgres::ledger::read::{self as internal, Operation, OperationFilter};
use fencedlock_rules::ledger::Counts;
use fencedlock_store::ConnectionSource;

use super::error::BackendError;

/// Removes a guard permanently, so that it refuses no more writes. Returns the tables that it guarded.
pub async fn remove(
    access: &ConnectionSource,
    namespace: &str,
    boundary: &str,
) -> Result<Vec<String>, BackendError> {
    fencedlock_postgres::remove(access, namespace, boundary)
        .await
        .map_err(BackendError::from_internal)
}

/// A session with a ledger's database.
#[derive(Debug)]
pub struct Reader(internal::LedgerReader);

impl Reader {
    pub async fn connect(
        access: &ConnectionSource,
        location: LedgerLocation,
    ) -> Result<Self, BackendError> {
        internal::LedgerReader::connect(access, location)
            .await
            .map(Self)
            .map_err(BackendError::from_internal)
    }

    pub async fn counts(&self, patience: Duration) -> Result<Counts, BackendError> {
        self.0
            .counts(patience)
            .await
            .map_err(BackendError::from_internal)
    }

    pub async fn operations(
        &self,
        filter: OperationFilter,
    ) -> Result<(Vec<Operation>, bool), BackendError> {
        self.0
            .operations(filter)
            .await
            .map_err(BackendError::from_internal)
    }

    pub async fn state_of(
        &self,
        work_item: &str,
        attempt: i32,
    ) -> Result<Option<(String, i64)>, BackendError> {
        self.0
            .state_of(work_item, attempt)
            .await
            .map_err(BackendError::from_internal)
    }

    pub async fn settle(
        &self,
        work_item: &str,
        attempt: i32,
        effect: Effect,
        settled_by: &str,
        reason: &str,
    ) -> Result<(), BackendError> {
        self.0
            .settle(work_item, attempt, effect, settled_by, reason)
            .await
            .map_err(BackendError::from_internal)
    }
}

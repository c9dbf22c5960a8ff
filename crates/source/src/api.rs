//! The library and store behind a call.

use std::sync::Arc;

use fencedlock_catalog::systems::{Risk, SourcePattern};
use fencedlock_core::api::TokenKind;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockApi {
    pub library: Arc<str>,
    /// The store of the lock, such as `Redis`.
    pub store: Arc<str>,
    pub token: TokenKind,
    pub risk: Risk,
    /// Whether a job framework acquires the lock, before the application's code runs.
    pub is_job_option: bool,
}

impl LockApi {
    pub fn new(library: &str, pattern: &SourcePattern) -> Self {
        Self {
            library: library.into(),
            store: pattern.lock.as_str().into(),
            token: pattern.token.unwrap_or(TokenKind::None),
            risk: pattern
                .risk
                .unwrap_or_else(|| Risk::of_store(&pattern.lock)),
            is_job_option: library == "Unique job lock",
        }
    }

    /// Whether the application's own statements keep the lock in a row, where it outlasts their transaction.
    pub fn is_row(&self) -> bool {
        keeps_locks_in_rows(&self.store)
            && !matches!(self.risk, Risk::Session | Risk::Transaction)
            && !self.is_job_option
    }
}

/// Whether a store is one of the catalog's two for lock rows. Advisory and named locks have their database's name.
pub(super) fn keeps_locks_in_rows(store: &str) -> bool {
    matches!(store, "SQL" | "row")
}

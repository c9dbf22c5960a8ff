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
}

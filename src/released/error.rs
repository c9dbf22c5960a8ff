//! The released errors of a backend, which have only a message.

use std::time::Duration;

use fencedlock_core::api::BoundaryType;
use fencedlock_store::{self as internal, StoreError};
use thiserror::Error;

/// The failure of a backend operation. Never contains secrets.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum BackendError {
    /// The receiver could not be reached.
    #[error("not reachable: {0}")]
    Unreachable(String),
    /// The receiver refused the request.
    #[error("{0}")]
    Refused(String),
    /// The receiver did not respond within the timeout.
    #[error("no response within {0:?}")]
    TimedOut(Duration),
    /// This version has no backend for the type.
    #[error("this version of fencedlock cannot activate {0} boundaries")]
    NotImplemented(BoundaryType),
}

impl BackendError {
    /// A stable label for metrics and logs.
    pub const fn category(&self) -> &'static str {
        match self {
            Self::Unreachable(_) => "unreachable",
            Self::Refused(_) => "refused",
            Self::TimedOut(_) => "timeout",
            Self::NotImplemented(_) => "not_implemented",
        }
    }

    pub(super) fn from_internal(error: StoreError) -> Self {
        match error {
            StoreError::Unreachable(cause) => Self::Unreachable(cause.to_string()),
            StoreError::Refused(cause) => Self::Refused(cause.to_string()),
            StoreError::TimedOut(timeout) => Self::TimedOut(timeout),
        }
    }

    pub(super) fn into_internal(self) -> StoreError {
        match self {
            Self::Unreachable(message) => StoreError::unreachable(message),
            Self::Refused(message) => StoreError::refused(message),
            Self::TimedOut(timeout) => StoreError::TimedOut(timeout),
            Self::NotImplemented(_) => StoreError::refused(self.to_string()),
        }
    }
}

/// A failed proof attempt, classified by its effect on the last proof.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ExamineError {
    /// The failure is no evidence about the guard, such as a timeout. The last proof counts until it expires.
    #[error(transparent)]
    Inconclusive(#[from] BackendError),
    /// The store is not in the state that was proven, such as a missing table or a rejected login. The last
    /// proof is void.
    #[error(transparent)]
    VoidsProof(BackendError),
}

impl ExamineError {
    /// The underlying error.
    pub fn into_inner(self) -> BackendError {
        match self {
            Self::Inconclusive(cause) | Self::VoidsProof(cause) => cause,
        }
    }

    pub(super) fn from_internal(error: internal::ExamineError) -> Self {
        match error {
            internal::ExamineError::Inconclusive(cause) => {
                Self::Inconclusive(BackendError::from_internal(cause))
            }
            internal::ExamineError::VoidsProof(cause) => {
                Self::VoidsProof(BackendError::from_internal(cause))
            }
        }
    }

    pub(super) fn into_internal(self) -> internal::ExamineError {
        match self {
            Self::Inconclusive(cause) => {
                internal::ExamineError::Inconclusive(cause.into_internal())
            }
            Self::VoidsProof(cause) => internal::ExamineError::VoidsProof(cause.into_internal()),
        }
    }
}

//! The reasons why a part of an installation, or something that a boundary refers to, could not be read.

use std::time::Duration;

use fencedlock_client::apiserver::RequestError;

/// A failed read. `check` reports it as unknown, and continues.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum ReadError {
    #[error(transparent)]
    Request(RequestError),
    #[error("no response within {0:?}")]
    TimedOut(Duration),
    #[error("the operator's heartbeat cannot be read: {0}")]
    Heartbeats(RequestError),
    #[error("the operator's Deployment cannot be read: {0}")]
    Deployments(RequestError),
    #[error("{0}. Name its ServiceAccount with --operator")]
    OperatorUnknown(Box<Self>),
    #[error("this chart does not record its admission policies: upgrade it")]
    PoliciesNotRecorded,
    /// An admission guard could not be checked, for this reason.
    #[error("{0}")]
    GuardUnchecked(String),
    #[error("Secret {name:?} cannot be read: {error}")]
    Secret { name: String, error: RequestError },
    #[error("{place} is not a valid Secret")]
    InvalidSecret { place: String },
    #[error("it is unknown whether the operator may read Secret {name:?}: {error}")]
    SecretAccess { name: String, error: RequestError },
    #[error("its spec has no section for its type")]
    NoSection,
}

impl From<kube::Error> for ReadError {
    fn from(error: kube::Error) -> Self {
        Self::Request(error.into())
    }
}

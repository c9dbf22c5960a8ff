//! The error type of the administrative procedures.

use std::{fmt, time::Duration};

use fencedlock_client::{
    apiserver::RequestError, lease::acquire::TimingError, random::RandomError,
};
use fencedlock_core::{
    api::ShortDuration,
    epoch::{Epoch, EpochError, Holder, mint::ReservationError, recover::RecoverError},
    util::text::quote_holder,
};
use kube::runtime::wait;

/// The maximum number of attempts to patch a lock when writes conflict.
pub(super) const MAX_ATTEMPTS: usize = 8;

/// A procedure that could not finish. The message names the object and the next step.
#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    #[error(
        "{0} was not found. List the locks with kubectl get fencedlocks -n {namespace}. If it was deleted, \
         fencedlock audit --cluster shows whether a guard still refuses writes",
        namespace = .0.namespace
    )]
    LockNotFound(LockName),
    #[error(
        "{0} has no class, and so no epochs. Give it one first: see fencedlock status {name} -n {namespace}",
        name = .0.name,
        namespace = .0.namespace
    )]
    LockUnclassified(LockName),
    #[error("the locks in namespace {namespace:?} cannot be listed: {error}")]
    LocksUnreadable {
        namespace: String,
        error: RequestError,
    },
    #[error("WriteBoundaries in namespace {namespace:?}: {error}")]
    BoundariesUnreadable {
        namespace: String,
        error: RequestError,
    },
    #[error("ConfigMap {name:?} in namespace {namespace:?}: {error}")]
    ReservationUnreadable {
        namespace: String,
        name: String,
        error: RequestError,
    },
    #[error(
        "namespace {namespace:?}: {error}: correct it to a number above every epoch that was used"
    )]
    ReservationInvalid {
        namespace: String,
        error: ReservationError,
    },
    #[error("{0} has an external coordinator and gets no epochs, so there is nothing to recover")]
    NothingToRecover(LockName),
    /// A step at the lock failed.
    #[error("{lock}: {cause}{}", lock.follow_up(cause))]
    Step {
        lock: LockName,
        cause: Box<StepError>,
    },
    /// A step at one of the lock's boundaries failed.
    #[error("{lock}: write boundary {boundary:?}: {cause}{}", lock.follow_up(cause))]
    BoundaryStep {
        lock: LockName,
        boundary: String,
        cause: Box<StepError>,
    },
}

/// The reason why one step of a procedure failed.
#[derive(Debug, thiserror::Error)]
pub enum StepError {
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("the watch failed: {0}")]
    Watch(#[from] wait::Error),
    #[error(
        "the request conflicted with other writes {MAX_ATTEMPTS} times, and nothing was changed: try again"
    )]
    Conflicts,
    #[error("the revocation repeatedly conflicted with other writes: run this command again")]
    RevocationConflicts,
    #[error("the lock was deleted or recreated during the request: run this command again")]
    LockDeleted,
    #[error("it was deleted")]
    BoundaryDeleted,

    /// The lock has no grant, for the reason that the operator reports.
    #[error("there is nothing to revoke, because no owner has an epoch: {0}")]
    NoOwner(String),
    #[error("there is nothing to revoke, because no worker has taken a fence")]
    NoFenceTaken,
    #[error(
        "its owner is unknown, because the fence of write boundary {boundary:?} could not be read: {cause}"
    )]
    FenceUnread { boundary: String, cause: String },
    #[error(
        "the term of {} has ended: {} owns the lock now. Nothing was revoked",
        quote_holder(.intended),
        quote_holder(.current)
    )]
    OwnerChanged { intended: String, current: String },
    #[error(
        "{} got epoch {epoch} meanwhile, in a new term or because the lock was recreated: revoke again",
        quote_holder(.holder.as_str())
    )]
    GrantedAgain { holder: Holder, epoch: Epoch },
    #[error(
        "the owner released the lock before its term was revoked. Its in-flight writes are accepted until another \
         owner acquires the lock"
    )]
    Released,

    #[error(
        "the new floor was not observed within {0}: is the operator running, and does it watch this namespace?"
    )]
    FloorNotObserved(ShortDuration),
    #[error("not fenced everywhere after {waited:?}: {reason}")]
    RevocationTimedOut { waited: Duration, reason: String },
    #[error(
        "after {waited:?} some boundary may still admit a former owner: {reason} (is the operator running, and is \
         every boundary reachable?)"
    )]
    RecoveryTimedOut { waited: Duration, reason: String },
    #[error("no confirmation within {0} (is the operator running, and are the CRDs current?)")]
    NotConfirmed(ShortDuration),
    /// A requested proof has no result, for this reason.
    #[error("{0}")]
    NoProof(String),
    #[error("its counts could not be read")]
    CountsUnreadable,

    #[error(transparent)]
    Plan(#[from] RecoverError),
    #[error(transparent)]
    Epoch(#[from] EpochError),
    #[error(transparent)]
    Timing(#[from] TimingError),
    #[error(transparent)]
    Random(#[from] RandomError),
}

/// The namespace and name of a FencedLock.
#[derive(Clone, Debug)]
pub struct LockName {
    pub namespace: String,
    pub name: String,
}

impl LockName {
    pub(super) fn error(self, cause: impl Into<StepError>) -> AdminError {
        AdminError::Step {
            lock: self,
            cause: Box::new(cause.into()),
        }
    }

    /// The next step if a wait for the operator has failed, to be appended to the cause. Empty for other causes.
    fn follow_up(&self, cause: &StepError) -> String {
        let then = match cause {
            StepError::FloorNotObserved(_) | StepError::RecoveryTimedOut { .. } => {
                ", then run this command again"
            }
            StepError::Watch(_)
            | StepError::RevocationTimedOut { .. }
            | StepError::NotConfirmed(_)
            | StepError::CountsUnreadable => "",
            _ => return String::new(),
        };

        // This cause ends in a question mark.
        let stop = if matches!(cause, StepError::FloorNotObserved(_)) {
            ""
        } else {
            "."
        };
        let Self { namespace, name } = self;
        format!(
            "{stop} The operator still carries out the request: follow it with fencedlock status {name} -n \
             {namespace}{then}"
        )
    }
}

impl fmt::Display for LockName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "FencedLock {}/{}", self.namespace, self.name)
    }
}

pub(crate) type Result<T> = std::result::Result<T, AdminError>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_failed_wait_says_how_to_follow_the_request() {
        let timeout = ShortDuration::from_secs(5);
        let follow = "The operator still carries out the request: follow it with fencedlock status a -n shop";

        for (cause, ending) in [
            (StepError::NoFenceTaken, "has taken a fence".to_owned()),
            (
                StepError::NotConfirmed(timeout),
                format!("current?). {follow}"),
            ),
            (
                StepError::FloorNotObserved(timeout),
                format!("namespace? {follow}, then run this command again"),
            ),
        ] {
            let lock = LockName {
                namespace: "shop".into(),
                name: "a".into(),
            };

            let message = lock.error(cause).to_string();

            assert!(
                message.starts_with("FencedLock shop/a: ") && message.ends_with(&ending),
                "{message}"
            );
        }
    }
}

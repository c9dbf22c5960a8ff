//! The `EpochActive` condition: whether the current owner may work and, if not, why it waits.

use fencedlock_core::{
    api::{Reason, conditions::Truth},
    epoch::{
        grant::GrantOutcome,
        mint::{MintError, ReservationError},
        recorded::{Grant, GrantState, RevocationStatus},
    },
    util::text::shorten,
};

use super::facts::{ActivationState, OwnerFacts};

/// Maximum length of a cause quoted in a message, in bytes. Leaves room for the remedy that follows it.
const MAX_CAUSE: usize = 240;

/// The kind of delay that keeps an owner from working.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Delay {
    /// A normal delay that ends without intervention.
    Normal,
    /// A drain. The backend bounds its duration, so it never counts as stuck.
    Drain,
    /// A delay caused by a failure.
    Failure,
}

/// The `EpochActive` condition, with the kind of delay and the write boundary that causes it.
pub(super) struct EpochActive {
    pub(super) status: Truth,
    pub(super) reason: Reason,
    pub(super) message: String,
    pub(super) delay: Option<Delay>,
    pub(super) boundary: Option<String>,
}

impl EpochActive {
    const fn inactive(reason: Reason, message: String) -> Self {
        Self {
            status: Truth::False,
            reason,
            message,
            delay: None,
            boundary: None,
        }
    }

    fn delayed(self, delay: Delay, boundary: Option<&str>) -> Self {
        Self {
            delay: Some(delay),
            boundary: boundary.map(str::to_owned),
            ..self
        }
    }

    /// Adds the wait state of an existing grant to this condition.
    pub(super) fn with_grant_delay(self, grant: Self) -> Self {
        let message = if grant.delay.is_some() {
            format!("{}; {}", self.message, grant.message)
        } else {
            self.message
        };

        Self {
            message,
            delay: grant.delay,
            boundary: grant.boundary,
            ..self
        }
    }
}

/// The condition for a lock that has a grant, which may be pending or active.
pub(super) fn granted(facts: &OwnerFacts<'_>, grant: &Grant) -> EpochActive {
    let holder = shorten(grant.holder.as_str(), 80);
    let held_back = facts.activations.iter().find_map(|(name, a)| match a {
        ActivationState::HeldBack(reason, cause) if *reason != Reason::Draining => {
            Some((name, *reason, cause))
        }
        _ => None,
    });

    if grant.state == GrantState::Active {
        // A boundary that was added or changed during an active grant may be unable to admit the owner.
        let caveat = held_back.map_or_else(String::new, |(name, _, cause)| {
            format!(", but write boundary {name:?} does not admit it: {cause}")
        });
        let message = format!("epoch {} is granted to {holder:?}{caveat}", grant.epoch);
        return EpochActive {
            status: Truth::True,
            ..EpochActive::inactive(Reason::Active, message)
        };
    }

    if let Some(cause) = facts.boundaries_unread {
        let message = format!(
            "epoch {} waits, because the operator does not know which write boundaries to activate: {cause}",
            grant.epoch
        );
        return EpochActive::inactive(cause.reason(), message).delayed(Delay::Failure, None);
    }

    if let Some((name, reason, cause)) = held_back {
        let message = format!(
            "epoch {} waits, because write boundary {name:?} would not admit its owner: {cause}",
            grant.epoch
        );
        return EpochActive::inactive(reason, message).delayed(Delay::Failure, Some(name));
    }

    if let Some((name, cause, delay)) = failed_activation(facts) {
        let is_misconfigured = |(other, state): &(String, _)| {
            other == name && matches!(state, ActivationState::Misconfigured(_))
        };
        let may_be_gone =
            delay == Delay::Failure && !facts.activations.iter().any(is_misconfigured);
        let remedy = if may_be_gone { IF_GONE } else { "" };

        let message = format!(
            "epoch {} waits for write boundary {name:?}, which could not be activated: {cause}. The \
             operator will retry{remedy}",
            grant.epoch
        );
        return EpochActive::inactive(Reason::ActivationFailed, message).delayed(delay, Some(name));
    }

    if let Some((name, progress)) = draining(facts) {
        let message = format!(
            "epoch {} for {holder:?} is draining at write boundary {name:?}: {progress}",
            grant.epoch
        );
        return EpochActive::inactive(Reason::Draining, message).delayed(Delay::Drain, Some(name));
    }

    let message = format!(
        "epoch {} is being activated for {holder:?} at {}",
        grant.epoch,
        names_waiting(facts)
    );
    EpochActive::inactive(Reason::ActivationPending, message)
        .delayed(Delay::Normal, waiting(facts).next())
}

/// Returns a boundary that could not be activated, the cause and the kind of delay. Failures take precedence
/// over normal delays.
fn failed_activation<'a>(facts: &OwnerFacts<'a>) -> Option<(&'a str, String, Delay)> {
    let failed = facts.activations.iter().filter_map(|(name, a)| match a {
        ActivationState::Done | ActivationState::Waiting | ActivationState::HeldBack(Reason::Draining, _) => {
            None
        }
        ActivationState::Failed(cause)
        | ActivationState::Misconfigured(cause)
        | ActivationState::HeldBack(_, cause) => {
            Some((name.as_str(), shorten(cause, MAX_CAUSE), Delay::Failure))
        }
        ActivationState::Blocked(cause) => Some((name.as_str(), shorten(cause, MAX_CAUSE), Delay::Normal)),
        ActivationState::Superseded(fence) => {
            let remedy = format!("set spec.epochFloor to {fence}, and let the owner acquire the lock again");
            let cause = format!(
                "its fence is at epoch {fence} already, and the operator did not install its guard: {remedy}"
            );
            Some((name.as_str(), cause, Delay::Failure))
        }
    });

    failed.min_by_key(|(_, _, delay)| *delay == Delay::Normal)
}

/// A draining boundary and its progress, unless another boundary is still being activated.
fn draining<'a>(facts: &OwnerFacts<'a>) -> Option<(&'a str, &'a str)> {
    let draining = facts
        .activations
        .iter()
        .find_map(|(name, state)| match state {
            ActivationState::HeldBack(Reason::Draining, progress) => {
                Some((name.as_str(), progress.as_str()))
            }
            _ => None,
        });
    draining.filter(|_| waiting(facts).next().is_none())
}

/// The boundaries that are being activated.
fn waiting<'a>(facts: &OwnerFacts<'a>) -> impl Iterator<Item = &'a str> {
    facts
        .activations
        .iter()
        .filter(|(_, a)| *a == ActivationState::Waiting)
        .map(|(name, _)| name.as_str())
}

/// The names of the boundaries that are being activated, quoted and comma-separated.
fn names_waiting(facts: &OwnerFacts<'_>) -> String {
    waiting(facts)
        .map(|name| format!("{name:?}"))
        .collect::<Vec<_>>()
        .join(", ")
}

/// The condition for a lock whose owner's term was revoked.
pub(super) fn revoked(facts: &OwnerFacts<'_>, revoked: &RevocationStatus) -> EpochActive {
    let summary = format!(
        "the term of {:?} is revoked ({:?})",
        shorten(revoked.holder.as_str(), 80),
        shorten(&revoked.reason, MAX_CAUSE)
    );
    let epoch = revoked.epoch;
    let inactive = |message| EpochActive::inactive(Reason::Revoked, message);

    if let Some((name, cause, delay)) = failed_activation(facts) {
        let message = format!(
            "{summary}, but write boundary {name:?} may still admit it, because it could not be raised to \
             epoch {epoch}: {cause}. The operator will retry"
        );
        inactive(message).delayed(delay, Some(name))
    } else if revoked.state == GrantState::Active {
        let lease = facts.coordinator;
        inactive(format!(
            "{summary}: epoch {epoch} admits no writer. Only a new term gets a grant: stop the owner, or \
             let it release Lease {lease:?} and acquire it again"
        ))
    } else if let Some(cause) = facts.boundaries_unread {
        let message = format!(
            "{summary}, but the operator does not know which write boundaries to raise to epoch {epoch}: \
             {cause}"
        );
        inactive(message).delayed(Delay::Failure, None)
    } else if let Some((name, progress)) = draining(facts) {
        inactive(format!(
            "{summary}, and write boundary {name:?} is draining: {progress}"
        ))
        .delayed(Delay::Drain, Some(name))
    } else {
        inactive(format!(
            "{summary}, and the operator is fencing it by epoch {epoch} at {}",
            names_waiting(facts)
        ))
        .delayed(Delay::Normal, waiting(facts).next())
    }
}

/// The condition for a lock that has no grant, or whose Lease could not be read.
pub(super) fn ungranted(facts: &OwnerFacts<'_>, standing: &GrantOutcome) -> EpochActive {
    let coordinator = facts.coordinator;
    let inactive = EpochActive::inactive;
    let unknown = |reason, message| EpochActive {
        status: Truth::Unknown,
        ..EpochActive::inactive(reason, message)
    };

    match standing {
        GrantOutcome::Granted => inactive(Reason::Released, "there is no grant".into()),
        // A fallback: `revoked` normally reports this case, with details.
        GrantOutcome::Revoked => inactive(Reason::Revoked, "the owner's term was revoked".into()),
        GrantOutcome::Released => inactive(
            Reason::Released,
            format!("Lease {coordinator:?} has no owner"),
        ),
        GrantOutcome::LeaseMissing => inactive(
            Reason::LeaseMissing,
            format!(
                "there is no Lease {coordinator:?} in this namespace. A client creates it when it first \
                 acquires the lock. If a client is running, check its Lease name and its permission to \
                 create Leases"
            ),
        ),
        GrantOutcome::Forbidden(permission) => unknown(
            Reason::Forbidden,
            format!(
                "the operator may not {permission}, so the epoch is unchanged: grant it that permission"
            ),
        ),
        GrantOutcome::LeaseUnreadable(cause) => unknown(
            Reason::LeaseUnreadable,
            format!(
                "the operator could not read Lease {coordinator:?}, so the epoch is unchanged: {}",
                shorten(cause, MAX_CAUSE)
            ),
        ),
        GrantOutcome::NoCoordinator => inactive(
            Reason::NoCoordinator,
            format!("{coordinator} is outside Kubernetes, so the operator issues no epochs for it"),
        ),
        GrantOutcome::LeaseShared(older) => inactive(
            Reason::LeaseShared,
            format!(
                "FencedLock {older:?} uses Lease {coordinator:?} too and is older (by creation, then by \
                 name), so only that one gets epochs: give each lock a Lease of its own"
            ),
        ),
        GrantOutcome::HolderUnusable(error) => {
            let message = format!(
                "Lease {coordinator:?}: {error}: configure the client with a shorter, printable identity"
            );
            inactive(Reason::HolderUnusable, message).delayed(Delay::Failure, None)
        }
        GrantOutcome::FenceUnreadable { boundary, why } => fence_unreadable(facts, boundary, why),
        GrantOutcome::ReservationUnreadable(error) => reservation_failed(error),
        GrantOutcome::NotMinted(error) => not_minted(error),
    }
}

/// The condition while minting waits for the fence of `boundary`.
fn fence_unreadable(facts: &OwnerFacts<'_>, boundary: &str, cause: &str) -> EpochActive {
    let remedy = if facts.is_fence_misconfigured {
        ""
    } else {
        IF_GONE
    };
    let message = format!(
        "the operator issues no epoch, because it cannot read the fence of write boundary \
                 {boundary:?}: {}{}",
        shorten(cause, MAX_CAUSE),
        remedy
    );

    let delay = if facts.is_reading {
        Delay::Normal
    } else {
        Delay::Failure
    };
    EpochActive::inactive(Reason::FenceUnreadable, message).delayed(delay, Some(boundary))
}

/// The condition if the epochs are exhausted, or the next one would be implausibly high.
fn not_minted(error: &MintError) -> EpochActive {
    let reason = match error {
        MintError::Exhausted => Reason::EpochExhausted,
        MintError::FenceImplausible { .. } | MintError::JumpTooLarge { .. } => {
            Reason::FenceImplausible
        }
    };

    EpochActive::inactive(reason, format!("the operator issues no epoch: {error}"))
        .delayed(Delay::Failure, None)
}

fn reservation_failed(error: &ReservationError) -> EpochActive {
    let (reason, message) = match error {
        ReservationError::Malformed(_) => (
            Reason::ReservationUnreadable,
            format!(
                "the operator issues no epoch: {error}: set it to a number above every epoch that was \
                 used, followed by a space and `restored`"
            ),
        ),
        ReservationError::Forbidden(_) => (
            Reason::Forbidden,
            format!(
                "the operator issues no epoch, because it cannot reserve one in ConfigMap \
                 fencedlock-epochs: {error}: grant it that permission"
            ),
        ),
        ReservationError::Refused(cause) => (
            Reason::ReservationUnreadable,
            format!(
                "the operator issues no epoch, because it cannot reserve one in ConfigMap \
                 fencedlock-epochs: {}: allow the change, or make room by removing names that no lock will \
                 use again",
                shorten(cause, MAX_CAUSE)
            ),
        ),
        ReservationError::Unavailable(cause) => (
            Reason::ReservationUnreadable,
            format!(
                "the operator issues no epoch, because it cannot reserve one in ConfigMap \
                 fencedlock-epochs: {}. It will retry",
                shorten(cause, MAX_CAUSE)
            ),
        ),
    };

    // Only `Unavailable` is transient; the other errors need intervention.
    let delay = if matches!(error, ReservationError::Unavailable(_)) {
        Delay::Normal
    } else {
        Delay::Failure
    };

    EpochActive::inactive(reason, message).delayed(delay, None)
}

/// The advice for a store that does not answer. It is left out after a set-up mistake, which has its own remedy.
const IF_GONE: &str = ". If the store is permanently gone, delete the WriteBoundary";

//! The progress of a grant or a revocation at a lock's boundaries.

use fencedlock_core::api::{FencedLockStatus, LockClass};
use fencedlock_rules::{conditions::ActivationState, verdict::lock::UnreadBoundaries};
use fencedlock_store::fence;

use super::epochs::EpochPlan;
use crate::decide::{
    activations::{activations, blocks_grant},
    observed::LockSnapshot,
};

/// The progress of the grant or revocation at the lock's boundaries.
pub(super) struct ActivationPlan<'a> {
    pub(super) all: Vec<(String, ActivationState)>,
    /// The activations that the grant waits for.
    pub(super) blocking: Vec<(String, ActivationState)>,
    /// The error, if boundaries that could block the grant could not be listed.
    pub(super) list_error: Option<&'a UnreadBoundaries>,
}

impl ActivationPlan<'_> {
    pub(super) fn is_complete(&self) -> bool {
        self.list_error.is_none()
            && self
                .blocking
                .iter()
                .all(|(_, state)| *state == ActivationState::Done)
    }

    /// The boundaries at which an activation is started or retried.
    pub(super) fn to_attempt(&self, observed: &LockSnapshot) -> impl Iterator<Item = String> {
        let is_due = |(name, state): &&(String, ActivationState)| match state {
            ActivationState::Done => false,
            // If the backend held it back, as during a drain, only another attempt makes progress.
            ActivationState::HeldBack(..) => observed.activations.get(name) == Some(state),
            _ => true,
        };
        self.all.iter().filter(is_due).map(|(name, _)| name.clone())
    }
}

/// Collects the state of each activation, and selects those that the grant waits for.
pub(super) fn plan_activations<'a>(
    observed: &'a LockSnapshot,
    epochs: &EpochPlan,
) -> ActivationPlan<'a> {
    let all = activations(observed, &epochs.decision, &epochs.recent_owners);
    let is_blocking = |name: &str| {
        observed
            .boundaries
            .iter()
            .any(|b| b.name == name && blocks_grant(observed, b))
    };
    let is_critical = observed.lock.spec.class == LockClass::CorrectnessCritical;

    ActivationPlan {
        blocking: all
            .iter()
            .filter(|(name, _)| is_blocking(name))
            .cloned()
            .collect(),
        list_error: observed.boundaries_unread.as_ref().filter(|_| is_critical),
        all,
    }
}

/// The boundaries at which an activation found a higher fence, but whose fence is no longer ahead of the owner.
pub(super) fn obsolete_activations(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
) -> Vec<String> {
    let Some(owner) = fence::owner(before).filter(|_| observed.fences_read) else {
        return Vec::new();
    };

    let fences = observed.fences.iter().chain(&observed.untrusted_fences);
    let ahead: Vec<_> = fences
        .filter(|fence| fence.shuts_out(owner.epoch, owner.holder()))
        .map(|fence| &fence.boundary)
        .collect();

    observed
        .activations
        .iter()
        .filter(|(_, state)| matches!(state, ActivationState::Superseded(_)))
        .map(|(name, _)| name)
        .filter(|name| !ahead.contains(name) && !observed.unreadable_fences.contains_key(*name))
        .cloned()
        .collect()
}

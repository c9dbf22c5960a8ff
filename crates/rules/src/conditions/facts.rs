//! Inputs for computing the conditions of locks and boundaries.

use fencedlock_core::{
    api::{BoundaryType, LockClass, Reason, RiskAcceptance, Rollout, conditions::ConditionDraft},
    epoch::{
        Epoch, Holder,
        grant::GrantOutcome,
        recorded::{Grant, RevocationStatus},
    },
};

use crate::{
    findings::evidence::{Evidence, LockState},
    spec::acceptance,
    verdict::{
        boundary,
        lock::{self, OwnerUnique, RequiredBoundary, UnreadBoundaries},
    },
};

/// The state of the current grant's activation at one boundary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ActivationState {
    /// The boundary's fence matches the grant.
    Done,
    /// The activation has not started or is in progress.
    Waiting,
    /// The fence is already at this epoch, which is higher than the grant's, or equal with another holder.
    Superseded(Epoch),
    /// The activation failed. Contains the cause and the remedy.
    Failed(String),
    /// Like `Failed`, because of a mistake in the store's set-up, so the store is not gone.
    Misconfigured(String),
    /// Unfinished work, such as an open transaction, temporarily delays the activation. Describes the
    /// blocker.
    Blocked(String),
    /// The owner must not be admitted yet. Contains the reason, and a message with the cause and the remedy.
    /// The reason `Draining` needs no remedy.
    HeldBack(Reason, String),
}

/// Inputs for the status of the current owner and its epoch.
#[derive(Clone, Copy, Debug)]
pub struct OwnerFacts<'a> {
    /// The Lease's name, or the external system's.
    pub coordinator: &'a str,
    /// The highest epoch that was minted.
    pub epoch: Option<Epoch>,
    /// The owner of the Lease, if its identity is valid for a grant.
    pub holder: Option<&'a Holder>,
    /// The reason why the current owner does or does not have a grant.
    pub standing: &'a GrantOutcome,
    /// The grant.
    pub grant: Option<&'a Grant>,
    /// The last revocation, until another term begins.
    pub revoked: Option<&'a RevocationStatus>,
    /// The activation state of each boundary that the grant or revocation waits for.
    pub activations: &'a [(String, ActivationState)],
    /// The error, if the boundaries that refer to the lock could not be listed.
    pub boundaries_unread: Option<&'a UnreadBoundaries>,
    /// Whether the fence that stops minting is still being read.
    pub is_reading: bool,
    /// Whether that fence cannot be read because of a mistake in its store's set-up.
    pub is_fence_misconfigured: bool,
}

/// Everything that a lock's conditions depend on.
#[derive(Clone, Copy, Debug)]
pub struct LockFacts<'a> {
    /// The verdict.
    pub judgement: &'a lock::LockEvaluation,
    /// `spec.class`.
    pub class: LockClass,
    /// `spec.rollout`.
    pub rollout: Rollout,
    /// The boundaries that the lock's verdict depends on.
    pub boundaries: &'a [RequiredBoundary],
    /// The error, if the boundaries that refer to the lock could not be listed.
    pub boundaries_unread: Option<&'a UnreadBoundaries>,
    /// The `EpochActive` condition, as computed by [`ownership`](super::ownership).
    pub epoch_active: &'a ConditionDraft,
    /// Whether the owner is a single run of a single process.
    pub owner: &'a OwnerUnique,
    /// The reason and message for `EpochMonotonic=False`, if epochs went backwards.
    pub went_back: Option<(Reason, &'a str)>,
    /// The message for `EpochMonotonic=Unknown`, if successive owners are refused when they take the fence.
    pub takes_refused: Option<&'a str>,
    /// A message for `Ready` about a part of the spec that was not applied.
    pub not_carried_out: Option<&'a str>,
    /// The object's generation.
    pub generation: Option<i64>,
}

/// Everything that a boundary's conditions depend on.
#[derive(Clone, Copy, Debug)]
pub struct BoundaryFacts<'a> {
    /// `spec.type`.
    pub type_: BoundaryType,
    /// The verdict.
    pub judged: &'a boundary::BoundaryEvaluation,
    /// The evidence behind the verdict.
    pub evidence: &'a Evidence,
    /// Whether the guard is in mode Observe, where it counts writes instead of refusing them.
    pub observes: bool,
    /// Whether the application's own statement is the guard.
    pub is_conditional: bool,
    /// The lock.
    pub lock: &'a LockState,

    /// `spec.riskAcceptance` and its expiry state.
    pub accepted: Option<(&'a RiskAcceptance, acceptance::ExpiryState)>,
    /// The `Reconciled` condition of an external receiver's ledger. `None` keeps the one recorded for this
    /// generation.
    pub reconciled: Option<&'a ConditionDraft>,
    /// The object's generation.
    pub generation: Option<i64>,
}

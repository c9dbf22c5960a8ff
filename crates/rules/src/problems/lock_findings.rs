//! Everything that is known to be wrong with a lock itself, as the input to its problems.
//!
//! The operator starts with [`LockFindings::new`]. Only [`LockFindings::from_status`] reads a status.

use fencedlock_core::api::{
    FencedLockStatus, LockClass, Problem, Reason,
    conditions::{ConditionDraft, Truth, find, is_false, lock as on_lock},
};

use super::list::brief_problem;
use crate::{
    conditions::LockFacts,
    verdict::{fenced::Fencing, lock::missing_boundary_message, recorded},
};

/// The findings that a lock's problems derive from, besides those of its boundaries.
#[derive(Clone, Debug)]
pub struct LockFindings {
    /// The reason and the message of the verdict. They are a problem only if the verdict is bad.
    pub(super) of_verdict: Option<Problem>,
    /// The state of the owner's epoch. It is a problem only if the owner may not work.
    pub(super) of_epoch: Option<Problem>,
    /// Whether a listed boundary does not exist, or belongs to another lock.
    pub(super) is_boundary_missing: bool,
    /// Epochs went backwards.
    pub(super) rollback: Option<Problem>,
    /// The store of a boundary does not answer.
    pub(super) outage: Option<Problem>,
    /// The owner has stopped renewing its Lease.
    pub(super) lapse: Option<Problem>,
    /// The operator cannot terminate a stalled owner.
    pub(super) termination: Option<Problem>,
    /// Whether the lock is not fenced only because a guard that enforces has no current proof.
    pub(super) may_still_refuse: bool,
}

impl LockFindings {
    /// The findings among the inputs to a lock's conditions. `health` describes its stores and its Lease.
    pub fn new(facts: &LockFacts<'_>, fencing: &Fencing, health: &[ConditionDraft]) -> Self {
        let (evaluation, epoch) = (facts.judgement, facts.epoch_active);
        let fault = |type_| {
            health
                .iter()
                .find(|result| result.type_ == type_ && result.status == Truth::False)
                .map(|result| brief_problem(result.reason, &result.message))
        };

        Self {
            of_verdict: Some(brief_problem(evaluation.reason, &evaluation.message)),
            of_epoch: Some(brief_problem(epoch.reason, &epoch.message)),
            is_boundary_missing: facts.class != LockClass::EfficiencyOnly
                && missing_boundary_message(facts.boundaries).is_some(),
            rollback: facts
                .went_back
                .map(|(reason, message)| brief_problem(reason, message)),
            outage: fault(on_lock::REACHABLE),
            lapse: fault(on_lock::LEASE_RENEWED),
            termination: fault(on_lock::CAN_TERMINATE_OWNER),
            may_still_refuse: fencing.may_still_refuse,
        }
    }

    /// Recovers the findings from a status that another process has recorded.
    pub fn from_status(status: &FencedLockStatus) -> Self {
        let conditions = &status.conditions;
        let stated = |type_| {
            find(conditions, type_)
                .map(|found| Problem::new(&found.reason, recorded::explanation(status, found)))
        };
        let fault = |type_| stated(type_).filter(|_| is_false(conditions, type_));
        let message = find(conditions, on_lock::COMPLIANT).map_or("", |found| &found.message);

        Self {
            of_verdict: status
                .reason
                .as_deref()
                .map(|reason| Problem::new(reason, message)),
            of_epoch: stated(on_lock::EPOCH_ACTIVE),
            is_boundary_missing: find(conditions, on_lock::BOUNDARY_REGISTERED)
                .is_some_and(|found| found.reason == Reason::BoundaryMissing),
            rollback: fault(on_lock::EPOCH_MONOTONIC),
            outage: fault(on_lock::REACHABLE),
            lapse: fault(on_lock::LEASE_RENEWED),
            termination: fault(on_lock::CAN_TERMINATE_OWNER),
            may_still_refuse: status.may_still_refuse,
        }
    }
}

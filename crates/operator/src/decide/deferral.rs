//! Decides when a boundary's status is written later than it could be. Pure: no client, no clock.

use std::time::Duration;

use fencedlock_core::{
    api::{FencedLock, Proof, ProofSchedule, WriteBoundaryStatus},
    epoch::recorded::GrantState,
};
use fencedlock_rules::findings::evidence::LockState;
use k8s_openapi::jiff::{SignedDuration, Timestamp};

use super::{
    boundary::BoundaryDecision,
    boundary_snapshot::{BoundarySnapshot, KnownFence},
    changes, enrolment,
};

/// The longest expected duration of a takeover that is not blocked.
const TAKEOVER_DURATION: SignedDuration = SignedDuration::from_secs(2);

/// Whether the lock's status is about to change, which would outdate the boundary's. `moved_to` is the fence that
/// this process set, unless a proof has read it since.
pub(crate) fn awaits_lock(
    lock: Option<&FencedLock>,
    lock_state: &LockState,
    moved_to: Option<&KnownFence>,
    now: Timestamp,
) -> bool {
    // A higher fence that was only read was set by another client, and is evaluated normally.
    let is_cache_stale = matches!((lock_state, moved_to),
        (LockState::Found { active: Some((active, _)), .. }, Some(Some((moved, _)))) if moved > active);

    // A write during a takeover would also delay the grant.
    let grant = lock.and_then(|lock| lock.status.as_ref()?.grant.as_ref());

    is_cache_stale
        || grant.is_some_and(|grant| {
            grant.state == GrantState::Pending
                && now.duration_since(grant.since.0).abs() < TAKEOVER_DURATION
        })
}

/// What a status that has been decided waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Deferral {
    /// The running read of permissions, which a drill's result must include. Its end requeues the boundary.
    Permissions,
    /// The takeovers of other locks, because the status only reports a takeover.
    OtherLocks,
    /// The lock's next reconcile, which enrols the boundary and so requeues it.
    Enrolment,
}

/// Returns what the status must wait for, if anything.
pub(crate) fn of_status(
    observed: &BoundarySnapshot<'_>,
    decision: &BoundaryDecision,
    is_reading_permissions: bool,
    are_locks_waiting: bool,
) -> Option<Deferral> {
    let boundary = observed.boundary;
    let next = &decision.status;

    let answers_drill = next.drill.as_ref()
        != boundary
            .status
            .as_ref()
            .and_then(|status| status.drill.as_ref());

    if answers_drill && next.proof.is_some() && is_reading_permissions {
        return Some(Deferral::Permissions);
    }

    if are_locks_waiting && only_reports_takeover(observed, decision) {
        return Some(Deferral::OtherLocks);
    }

    let lock = observed.lock.and_then(|lock| lock.status.as_ref());
    (!enrolment::may_report(boundary, next, lock)).then_some(Deferral::Enrolment)
}

/// Whether a decision only moves the fence by one epoch, for a grant of the last 30 s. It may also renew a proof
/// that lasts for another minute.
pub(super) fn only_reports_takeover(
    observed: &BoundarySnapshot<'_>,
    decision: &BoundaryDecision,
) -> bool {
    let (Some(before), next) = (&observed.boundary.status, &decision.status) else {
        return false;
    };

    let grant = observed
        .lock
        .and_then(|lock| lock.status.as_ref()?.grant.as_ref());
    let is_recent =
        grant.is_some_and(|grant| observed.now.duration_since(grant.since.0).as_secs().abs() < 30);

    let fences = before.fence.as_ref().zip(next.fence.as_ref());
    let max_age = ProofSchedule::max_age_of(observed.boundary.spec.proof.as_ref());
    let lasting_proof = before.proof.as_ref().filter(|proof| {
        observed
            .now
            .duration_since(proof.proven_at.0)
            .unsigned_abs()
            + Duration::from_mins(1)
            < max_age
    });

    is_recent
        && fences.is_some_and(|(before, next)| before.epoch.get() + 1 == next.epoch.get())
        && decision.announcements.is_empty()
        && !decision.needs_reactivation
        && !changes::boundary_differs(
            &without_takeover_details(before, lasting_proof),
            &without_takeover_details(next, lasting_proof),
        )
}

/// The status without what a takeover changes: the fence, the messages, and the time of the proof if the
/// recorded one, `lasting_proof`, is still good.
fn without_takeover_details(
    status: &WriteBoundaryStatus,
    lasting_proof: Option<&Proof>,
) -> WriteBoundaryStatus {
    let mut rest = WriteBoundaryStatus {
        fence: None,
        ..status.clone()
    };
    if let Some((proof, lasting)) = rest.proof.as_mut().zip(lasting_proof) {
        proof.proven_at.clone_from(&lasting.proven_at);
    }

    // The messages may name the epoch.
    for condition in &mut rest.conditions {
        condition.message.clear();
    }
    for problem in &mut rest.problems {
        problem.message.clear();
    }

    rest
}

//! Decides everything that one reconcile does for a boundary: its whole status, its Events, and when they are written.
//! Pure: no client, no clock.
//!
//! Start with [`decide`].

use std::time::Duration;

use fencedlock_core::api::{ReplicationStatus, WriteBoundaryStatus};
use fencedlock_rules::refusals::lockout;
use k8s_openapi::jiff::Timestamp;

use super::{
    boundary::{self, BoundaryDecision, BoundarySnapshot},
    deferral::{self, Deferral},
    events::EventDraft,
    failover,
    problems::{self, ProblemFacts},
    refusals::{self, NewRefusals},
};

/// The shortest time until a standby is forgotten. It may be overdue until the store answers again.
const STANDBY_EXPIRY_DELAY: Duration = Duration::from_secs(5);

/// The inputs to a plan that do not affect the boundary's verdict.
pub(crate) struct BoundaryContext {
    /// The recorded status, updated with the times and logins from the last proof.
    pub(crate) updated: WriteBoundaryStatus,
    pub(crate) problems: ProblemFacts,
    /// Whether a read of permissions is running or about to start.
    pub(crate) is_reading_permissions: bool,
    /// Whether takeovers of other locks wait in the queue.
    pub(crate) are_locks_waiting: bool,
}

/// What a reconcile does for a boundary.
pub(crate) struct BoundaryPlan {
    pub(crate) decision: BoundaryDecision,
    /// The whole next status.
    pub(crate) status: WriteBoundaryStatus,
    /// The Events to publish on the boundary's lock after the status is written.
    pub(crate) lock_events: Vec<EventDraft>,
    /// What the status must wait for, if anything.
    pub(crate) deferral: Option<Deferral>,
    /// The time at which the status changes even if no input does.
    pub(crate) until: Option<Timestamp>,
}

/// Plans a boundary's next status and Events.
pub(crate) fn decide(observed: &BoundarySnapshot<'_>, context: &BoundaryContext) -> BoundaryPlan {
    let decision = boundary::decide(observed);
    let (status, lock_events) = whole_status(observed, context, &decision);

    BoundaryPlan {
        deferral: deferral::of_status(
            observed,
            &decision,
            context.is_reading_permissions,
            context.are_locks_waiting,
        ),
        until: next_change(observed, &decision, &status),
        decision,
        status,
        lock_events,
    }
}

/// The decided status with the next refusals, problems and replication, and the Events about the new refusals.
fn whole_status(
    observed: &BoundarySnapshot<'_>,
    context: &BoundaryContext,
    decision: &BoundaryDecision,
) -> (WriteBoundaryStatus, Vec<EventDraft>) {
    let updated = context.updated.clone();
    let mut next = WriteBoundaryStatus {
        mode: updated.mode,
        checked_at: updated.checked_at,
        last_claim_at: updated.last_claim_at,
        exempt_logins: updated.exempt_logins,
        unlisted_writers: updated.unlisted_writers,
        ..decision.status.clone()
    };

    let new_refusals = NewRefusals {
        boundary: observed.boundary,
        next: &decision.status,
        count: decision.newly_refused,
        examination: observed.last.as_deref(),
        now: observed.now,
    };
    let lock_events = refusals::update(&new_refusals, &mut next);

    next.problems = problems::of_boundary(observed, &context.problems, &decision.evaluation, &next);
    next.replication = observed
        .replication
        .clone()
        .filter(|known| *known != ReplicationStatus::default());

    (next, lock_events)
}

/// The first time at which the decision expires, a lock-out ends, or a standby is forgotten.
fn next_change(
    observed: &BoundarySnapshot<'_>,
    decision: &BoundaryDecision,
    status: &WriteBoundaryStatus,
) -> Option<Timestamp> {
    let lockout_ends =
        lockout(observed.boundary, &status.refusals, observed.now).map(|(_, until)| until);
    let standby_expires = observed
        .replication
        .as_ref()
        .and_then(failover::next_expiry)
        .map(|end| end.max(observed.now + STANDBY_EXPIRY_DELAY));

    [decision.until, lockout_ends, standby_expires]
        .into_iter()
        .flatten()
        .min()
}

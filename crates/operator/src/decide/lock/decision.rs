//! Computes a lock's next status, the boundaries to activate and the Events to write from its observed state.
//! Pure: no client, no clock. The rules are in [`fencedlock_core::epoch`] and [`fencedlock_rules`].
//!
//! Start with [`decide`].

use std::borrow::Cow;

use fencedlock_core::{
    api::FencedLockStatus,
    epoch::{grant, mint::Reservation},
    util::text::{shorten, truncate_to_seconds},
};
use fencedlock_rules::findings::evidence::LockState;
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::Time,
    jiff::{SignedDuration, Timestamp},
};

use super::{
    assessment::{assess, coordinator},
    epochs::plan_epochs,
    progress::{obsolete_activations, plan_activations},
    reads::{RequiredRead, required_read},
    status::next_status,
    unused,
};
use crate::decide::{
    activations::{fences_to_raise, next_restart_drain_end},
    closing,
    events::{EventDraft, NewTerm, lock_events},
    observed::{LockContext, LockSnapshot, holder, lease},
};

/// The next status and follow-up actions for one lock.
#[derive(Clone, Debug)]
pub struct LockDecision {
    /// The next status.
    pub status: FencedLockStatus,
    /// The decision on the epoch and the grant.
    pub grant: grant::GrantDecision,
    /// A reservation that has to be written before the status is.
    pub reserve: Option<Reservation>,
    /// Boundaries that have to be activated once the status, with its grant, is recorded.
    pub activate: Vec<String>,
    /// Boundaries whose last activation has to be forgotten first, so that it is repeated.
    pub obsolete_activations: Vec<String>,
    /// Events to publish after the status is written.
    pub announcements: Vec<EventDraft>,
    /// The time at which this decision expires even if no input changes.
    pub until: Option<Timestamp>,
    /// The read that is required before this decision may be applied.
    pub needs: Option<RequiredRead>,
}

/// Computes a lock's next status, and what has to be done for it.
pub fn decide(observed: &LockSnapshot, context: &LockContext) -> LockDecision {
    let before = observed.lock.status.as_ref().map_or_default(Cow::Borrowed);
    let now = Time(truncate_to_seconds(observed.now));

    let mut epochs = plan_epochs(observed, &before, context.last_renewal, &now);
    // Computed before the grant becomes active, because the boundaries' evidence may not show the new fence yet.
    let lock_state = LockState::of(epochs.decision.recorded(), epochs.decision.epoch);
    let activations = plan_activations(observed, &epochs);
    if activations.is_complete() {
        epochs.mark_active(&now);
    }

    let assessment = assess(
        observed,
        &before,
        &epochs,
        &activations,
        &lock_state,
        context.has_lapsed,
    );
    let (status, stalls_at) = next_status(
        observed,
        context,
        &before,
        &epochs,
        &activations,
        &assessment,
        &now,
    );

    let new_term = new_term(observed, &epochs.decision);
    let mut announcements = lock_events(&before, &status, &assessment.owner, new_term.as_ref());
    announcements.extend(future_renew_time_warning(observed, &epochs.decision));

    let mut activate: Vec<_> = activations
        .to_attempt(observed)
        .chain(fences_to_raise(observed, &lock_state))
        .collect();
    for name in closing::fences_to_close(observed, &status) {
        if !activate.contains(&name) {
            activate.push(name);
        }
    }

    let drained_at = next_restart_drain_end(observed, status.grant.as_ref(), &status.recent_owners);
    LockDecision {
        announcements,
        activate,
        until: [
            assessment.evaluation.until,
            assessment.fencing.until,
            stalls_at,
            assessment.ownership.until,
            drained_at,
            unused::reported_at(&status, observed.now),
        ]
        .into_iter()
        .flatten()
        .min(),
        needs: required_read(observed, &before, &status, &epochs.changes),
        reserve: epochs.reserve,
        grant: epochs.decision,
        obsolete_activations: obsolete_activations(observed, &before),
        status,
    }
}

/// The term that this decision starts, if any.
fn new_term(observed: &LockSnapshot, epochs: &grant::GrantDecision) -> Option<NewTerm> {
    let workload = observed.pod.view().and_then(|pod| pod.workload.clone());
    epochs.began.map(|rule| NewTerm {
        rule,
        workload,
        lasts: lease(observed).and_then(|lease| lease.duration_seconds),
    })
}

/// The largest amount by which a Lease's `renewTime` may be in the future without a warning.
const MAX_FUTURE_RENEW_TIME: SignedDuration = SignedDuration::from_hours(24);

/// Returns a warning if a new owner wrote a `renewTime` far in the future. Epochs do not depend on it, but
/// other clients may.
fn future_renew_time_warning(
    observed: &LockSnapshot,
    epochs: &grant::GrantDecision,
) -> Option<EventDraft> {
    let lease = lease(observed).filter(|_| epochs.began.is_some())?;
    let renewed = lease
        .renew_time
        .filter(|at| at.duration_since(observed.now) > MAX_FUTURE_RENEW_TIME)?;

    let note = format!(
        "Lease {:?} has renewTime {renewed}, which is in the future. Epochs do not depend on that, but a \
         client that compares it with its own clock never takes the lock over. Correct the clock, or the \
         client of {:?}",
        coordinator(&observed.lock),
        holder(&observed.lease).map_or_else(String::new, |holder| shorten(holder.as_str(), 80)),
    );
    Some(EventDraft {
        reason: "LeaseTimeToCome",
        warning: true,
        note,
        began: None,
    })
}

#[cfg(test)]
mod tests;

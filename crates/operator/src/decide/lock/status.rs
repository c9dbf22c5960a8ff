//! Builds a lock's next status from its planned epochs and its assessment.

use fencedlock_core::{
    api::{
        BoundaryStatus, DeletionPolicy, FencedLockStatus, GuardMode, LockClass, MAX_BOUNDARIES,
        Verdict,
        conditions::{is_false, lock as on_lock, merge},
    },
    epoch::{Epoch, grant, recorded::OwnerRecord},
    util::text::truncate_to_seconds,
};
use fencedlock_rules::{
    conditions::{self, ActivationState, LockFacts, health},
    problems::{self, LOCK_BOUNDS, LockFindings},
    verdict::lock::{BoundaryLookup, RequiredBoundary},
};
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::{Condition, Time},
    jiff::Timestamp,
};

use super::{
    assessment::{Assessment, borrow_cause},
    epochs::EpochPlan,
    progress::ActivationPlan,
    unused,
};
use crate::decide::{
    enrolment,
    observed::{BoundaryEntry, BoundaryEntryState, LockContext, LockSnapshot, lease},
    problems::dated,
    terms,
};

/// Builds the next status. Also returns the time at which `Stalled` becomes true.
pub(super) fn next_status(
    observed: &LockSnapshot,
    context: &LockContext,
    before: &FencedLockStatus,
    epochs: &EpochPlan,
    activations: &ActivationPlan<'_>,
    assessment: &Assessment,
    now: &Time,
) -> (FencedLockStatus, Option<Timestamp>) {
    let spec = &observed.lock.spec;
    let EpochPlan {
        decision, external, ..
    } = epochs;
    let Assessment {
        evaluation,
        fencing,
        boundaries,
        ownership,
        ..
    } = assessment;

    let facts = lock_facts(observed, epochs, activations, assessment);
    let (conditions, stalls_at) = next_conditions(&facts, assessment, before, observed.now);

    let owner_epoch = decision.recorded().map(OwnerRecord::epoch);
    let mut entries =
        boundary_statuses(observed, boundaries, &activations.all, owner_epoch, before);
    for entry in &mut entries {
        let opens = entry.mode == Some(GuardMode::Enforce)
            && context.opened_on_deletion.contains(&entry.name);
        entry.deletion_policy = opens.then_some(DeletionPolicy::Open);
    }

    let (fenced, fenced_as) = fencing.state().stored();
    let valid_until = evaluation
        .until
        .filter(|_| evaluation.verdict >= Verdict::RiskAccepted);

    let mut status = FencedLockStatus {
        observed_generation: observed.lock.metadata.generation,
        verdict: Some(evaluation.verdict),
        verdict_since: Some(verdict_since(evaluation.verdict, before, observed.now)),
        reason: Some(evaluation.reason.into()),
        fenced,
        fenced_as,
        epoch: decision.epoch,
        grant: decision.grant.clone(),
        revoked: decision.revoked.clone(),
        owner: ownership.status.clone(),
        recent_owners: epochs.recent_owners.clone(),
        boundary_summary: summary(spec.class, evaluation.summary),
        deletion_policy: deletion_policy(&entries),
        boundaries: entries,
        proven_at: evaluation.proven_at.map(|at| Time(truncate_to_seconds(at))),
        valid_until: valid_until.map(|at| Time(truncate_to_seconds(at))),
        may_still_refuse: fencing.may_still_refuse,
        lapse: lease(observed)
            .filter(|_| is_false(&conditions, on_lock::LEASE_RENEWED))
            .and_then(health::lapse),
        conditions,
        unused_since: unused::since(before, &observed.lease, context.is_unused, observed.now),
        workload: None,
        deleted_lock: None,
        // These describe the fields above.
        terms: Vec::new(),
        holder_name: None,
        problems: Vec::new(),
    };

    let refused = |epoch| terms::refused(&observed.boundaries, epoch);
    // Terms per key are not recorded.
    let single_owner = external.as_ref().filter(|_| !spec.has_database_epochs());
    status.terms = terms::next(before, &status, single_owner, refused, now);
    status.holder_name = problems::holder_name(&observed.lock, &status).map(str::to_owned);

    let findings = LockFindings::new(&facts, fencing, &assessment.health);
    let mut inherited = context.boundary_problems.clone();
    inherited.extend(unused::problem(&status, observed.now));
    let problems = problems::of_lock(&observed.lock, &status, &findings, inherited);
    status.problems = dated(problems::bounded(problems, LOCK_BOUNDS), observed.now);

    (status, stalls_at)
}

/// The next `status.verdictSince`. A verdict that expired while no operator ran starts again.
fn verdict_since(verdict: Verdict, before: &FencedLockStatus, now: Timestamp) -> Time {
    let has_expired = before
        .valid_until
        .as_ref()
        .is_some_and(|until| until.0 < now);
    let has_lasted = before.verdict == Some(verdict) && !has_expired;

    let since = before.verdict_since.clone().filter(|_| has_lasted);
    since.unwrap_or_else(|| Time(truncate_to_seconds(now)))
}

/// The `deletionPolicy` that all enforcing boundaries of the lock have, if any.
fn deletion_policy(entries: &[BoundaryStatus]) -> Option<DeletionPolicy> {
    let mut enforcing = entries
        .iter()
        .filter(|entry| entry.mode == Some(GuardMode::Enforce))
        .peekable();
    enforcing.peek()?;

    enforcing
        .all(|entry| entry.deletion_policy == Some(DeletionPolicy::Open))
        .then_some(DeletionPolicy::Open)
}

/// Builds the next conditions. Also returns the time at which `Stalled` becomes true.
fn next_conditions(
    facts: &LockFacts<'_>,
    assessment: &Assessment,
    before: &FencedLockStatus,
    now: Timestamp,
) -> (Vec<Condition>, Option<Timestamp>) {
    let (mut conditions, stalls_at) =
        conditions::lock(facts, &assessment.fencing, &before.conditions, now);
    conditions.extend(merge(
        &before.conditions,
        assessment.health.clone(),
        facts.generation,
        now,
    ));

    (conditions, stalls_at)
}

/// The inputs to the lock's conditions and problems.
fn lock_facts<'a>(
    observed: &'a LockSnapshot,
    epochs: &'a EpochPlan,
    activations: &ActivationPlan<'a>,
    assessment: &'a Assessment,
) -> LockFacts<'a> {
    let spec = &observed.lock.spec;
    let EpochPlan {
        decision, external, ..
    } = epochs;
    let Assessment {
        evaluation,
        boundaries,
        ownership,
        owner,
        rollback,
        ..
    } = assessment;

    LockFacts {
        judgement: evaluation,
        class: spec.class,
        rollout: spec.rollout,
        boundaries,
        boundaries_unread: activations.list_error,
        epoch_active: &ownership.active,
        owner,
        went_back: borrow_cause(rollback.as_ref()),
        takes_refused: external
            .as_ref()
            .and_then(|external| external.refused.as_deref()),
        not_carried_out: ineffective_revocation(observed, decision),
        generation: observed.lock.metadata.generation,
    }
}

/// The `Ready` message for a `spec.revoke` that names an ended or unknown term. A user may be waiting for it
/// to take effect.
fn ineffective_revocation(
    observed: &LockSnapshot,
    epochs: &grant::GrantDecision,
) -> Option<&'static str> {
    let request = observed.lock.spec.revoke.as_ref()?;
    let is_known = epochs
        .grant
        .as_ref()
        .is_some_and(|grant| request.names(grant))
        || epochs.revoked.is_some();
    (!is_known).then_some(
        "this generation was evaluated. spec.revoke names a term that has ended: it has no effect, and you \
         may remove it",
    )
}

/// The next `status.boundarySummary`, such as `2/3`.
fn summary(class: LockClass, (good, all): (usize, usize)) -> Option<String> {
    (class == LockClass::CorrectnessCritical || all > 0).then(|| format!("{good}/{all}"))
}

/// The next `status.boundaries`.
fn boundary_statuses(
    observed: &LockSnapshot,
    required: &[RequiredBoundary],
    activations: &[(String, ActivationState)],
    epoch: Option<Epoch>,
    before: &FencedLockStatus,
) -> Vec<BoundaryStatus> {
    let current = observed
        .boundaries
        .iter()
        .zip(required)
        .map(|(entry, required)| {
            let recorded = before.boundaries.iter().find(|b| b.name == entry.name);
            let is_activated = activations
                .iter()
                .any(|(name, state)| *name == entry.name && *state == ActivationState::Done);
            boundary_status(
                observed,
                entry,
                required,
                recorded,
                epoch.filter(|_| is_activated),
            )
        });

    // A fence that could not be put into the reservation must not be forgotten: it stays until that succeeds.
    let is_gone = |b: &&BoundaryStatus| {
        b.fence.is_some() && observed.boundaries.iter().all(|c| c.name != b.name)
    };
    let unreserved = before
        .boundaries
        .iter()
        .filter(|_| observed.reservation.is_err())
        .filter(is_gone)
        .cloned();

    let mut all: Vec<_> = unreserved.chain(current).collect();
    if observed.boundaries_unread.is_some() {
        enrolment::restore_missing(&before.boundaries, &mut all);
    }
    all.truncate(MAX_BOUNDARIES);
    all
}

/// One entry of `status.boundaries`. `recorded` is the boundary's previous entry, and `activated` is the owner's epoch
/// if the boundary has been activated with it.
fn boundary_status(
    observed: &LockSnapshot,
    entry: &BoundaryEntry,
    required: &RequiredBoundary,
    recorded: Option<&BoundaryStatus>,
    activated: Option<Epoch>,
) -> BoundaryStatus {
    let earlier = recorded.and_then(|recorded| recorded.fence);
    let mut status = BoundaryStatus {
        name: entry.name.clone(),
        uid: None,
        type_: None,
        mode: None,
        deletion_policy: None,
        verdict: None,
        fence: None,
        contract: None,
        observed_generation: None,
    };

    if let (BoundaryEntryState::Present { object, .. }, BoundaryLookup::Present(present)) =
        (&entry.state, &required.found)
    {
        status.uid.clone_from(&object.metadata.uid);
        status.mode = object.spec.guard_mode();
        status.type_ = Some(present.type_);
        status.verdict = Some(present.judgement.verdict);
        status.contract = present.judgement.contract;
        status.observed_generation = object.metadata.generation;

        let reported = object
            .status
            .as_ref()
            .and_then(|status| status.fence.as_ref())
            .map(|fence| fence.epoch);
        status.fence = if observed.lock.spec.is_keyed_at(&object.spec) {
            reported.or(earlier)
        } else if observed.lock.spec.is_taken_at(&object.spec) {
            reported
        } else {
            activated.or(earlier)
        };
    } else if let BoundaryEntryState::Unreadable(_) | BoundaryEntryState::Malformed(_) = entry.state
    {
        return recorded.cloned().unwrap_or(status);
    } else if observed.reservation.is_err() {
        status.fence = earlier;
    }

    status
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_verdict_starts_again_when_it_changes_or_has_expired() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let before = FencedLockStatus {
            verdict: Some(Verdict::Enforced),
            verdict_since: Some(Time(at(10))),
            valid_until: Some(Time(at(100))),
            ..FencedLockStatus::default()
        };

        for (verdict, now, since) in [
            (Verdict::Enforced, 50, 10),
            (Verdict::Violated, 50, 50),
            (Verdict::Enforced, 101, 101),
        ] {
            assert_eq!(verdict_since(verdict, &before, at(now)).0, at(since));
        }
    }
}

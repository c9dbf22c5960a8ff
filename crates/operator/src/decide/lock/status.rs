//! Builds a lock's next status from its planned epochs and its assessment.

use fencedlock_core::{
    api::{
        BoundaryStatus, DeletionPolicy, FencedLockStatus, GuardMode, LockClass, MAX_BOUNDARIES,
        Verdict,
        conditions::{merge, reason},
    },
    epoch::{Epoch, grant, recorded::OwnerRecord},
    util::text::truncate_to_seconds,
};
use fencedlock_rules::{
    conditions::{self, ActivationState, LockFacts},
    fenced,
    lock::{BoundaryLookup, RequiredBoundary},
    problems::{self, LOCK_BOUNDS, LockFindings},
};
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::{Condition, Time},
    jiff::Timestamp,
};

use super::{
    assessment::{Assessment, borrow_cause},
    epochs::EpochPlan,
    progress::ActivationPlan,
};
use crate::decide::{
    enrolment,
    observed::{BoundaryEntry, BoundaryEntryState, LockContext, LockSnapshot},
    problems::dated,
    terms,
};

/// Builds the next status. Also returns the time at which `Stalled` becomes true.
pub(super) fn next_status(
    observed: &LockSnapshot,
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

    let (conditions, stalls_at) =
        next_conditions(observed, before, epochs, activations, assessment);

    let owner_epoch = decision.recorded().map(OwnerRecord::epoch);
    let mut status = FencedLockStatus {
        observed_generation: observed.lock.metadata.generation,
        verdict: Some(evaluation.verdict),
        reason: Some(evaluation.reason.to_owned()),
        fenced: None,
        epoch: decision.epoch,
        grant: decision.grant.clone(),
        revoked: decision.revoked.clone(),
        owner: ownership.status.clone(),
        recent_owners: epochs.recent_owners.clone(),
        terms: before.terms.clone(),
        boundary_summary: summary(spec.class, evaluation.summary),
        boundaries: boundary_statuses(observed, boundaries, &activations.all, owner_epoch, before),
        proven_at: evaluation.proven_at.map(|at| Time(truncate_to_seconds(at))),
        conditions,
        ..before.clone()
    };

    if observed.is_list_refused {
        let of_conditions = status.conditions.iter_mut().map(|found| &mut found.reason);
        report_refused_list(of_conditions.chain(&mut status.reason));
    }
    if before.fenced.is_some() || status != *before {
        // The field alone must not trigger a write, because an older CRD prunes it.
        status.fenced = Some(fencing.fenced);
    }

    let refused = |epoch| terms::refused(&observed.boundaries, epoch);
    // Terms per key are not recorded.
    let single_owner = external.as_ref().filter(|_| !spec.has_database_epochs());
    status.terms = terms::next(before, &status, single_owner, refused, now);

    (status, stalls_at)
}

/// Sets the fields that describe the rest of the status to its readers.
pub(super) fn describe(
    status: &mut FencedLockStatus,
    observed: &LockSnapshot,
    context: &LockContext,
    assessment: &Assessment,
    findings: &LockFindings,
) {
    let evaluation = &assessment.evaluation;
    let until = evaluation
        .until
        .filter(|_| evaluation.verdict >= Verdict::RiskAccepted);
    status.valid_until = until.map(|at| Time(truncate_to_seconds(at)));

    let problems = problems::of_lock(
        &observed.lock,
        status,
        findings,
        context.boundary_problems.clone(),
    );
    status.problems = dated(problems::bounded(problems, LOCK_BOUNDS), observed.now);
    status.holder_name = problems::holder_name(&observed.lock, status).map(str::to_owned);
    status.fenced_as = fenced::fenced_as(status).map(str::to_owned);
    status.deletion_policy = deletion_policy(status, context);
}

/// The `deletionPolicy` that all enforcing boundaries of the lock have, if any.
fn deletion_policy(status: &FencedLockStatus, context: &LockContext) -> Option<DeletionPolicy> {
    let mut enforcing = status
        .boundaries
        .iter()
        .filter(|entry| entry.mode == Some(GuardMode::Enforce))
        .peekable();
    enforcing.peek()?;

    enforcing
        .all(|entry| context.opened_on_deletion.contains(&entry.name))
        .then_some(DeletionPolicy::Open)
}

/// Builds the next conditions. Also returns the time at which `Stalled` becomes true.
fn next_conditions(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    epochs: &EpochPlan,
    activations: &ActivationPlan<'_>,
    assessment: &Assessment,
) -> (Vec<Condition>, Option<Timestamp>) {
    let Assessment {
        fencing, health, ..
    } = assessment;
    let facts = lock_facts(observed, epochs, activations, assessment);

    let (mut conditions, stalls_at) =
        conditions::lock(&facts, fencing, &before.conditions, observed.now);
    conditions.extend(merge(
        &before.conditions,
        health.clone(),
        facts.generation,
        observed.now,
    ));

    (conditions, stalls_at)
}

/// The findings that the lock's problems derive from.
pub(super) fn findings(
    observed: &LockSnapshot,
    epochs: &EpochPlan,
    activations: &ActivationPlan<'_>,
    assessment: &Assessment,
) -> LockFindings {
    let facts = lock_facts(observed, epochs, activations, assessment);
    let mut findings = LockFindings::new(&facts, &assessment.fencing, &assessment.health);
    if observed.is_list_refused {
        report_refused_list(findings.reasons_mut());
    }
    findings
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

/// Changes the reason `BoundaryUnreadable` to `Forbidden`. The rules cannot, because their inputs are released types
/// that do not say why the boundaries are unreadable.
fn report_refused_list<'a>(reasons: impl Iterator<Item = &'a mut String>) {
    for reported in reasons {
        if reported == reason::BOUNDARY_UNREADABLE {
            reason::FORBIDDEN.clone_into(reported);
        }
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

//! Gathers the inputs to a decision about one write boundary.

use fencedlock_core::api::{
    BoundarySpecAdditions, FencedLock, WriteBoundary, conditions::ConditionDraft,
};
use fencedlock_rules::{
    conditions::health::StoreHealth,
    evidence::{Evidence, LockState},
    finding::Reason,
    schema::FieldError,
    transactions,
};
use fencedlock_store::{Activation, Examination, Owner, fence};
use k8s_openapi::jiff::Timestamp;

use crate::{
    decide::boundary::BoundarySnapshot,
    facts::{boundaries::evidence, orphans, service_account},
    objects::key::ObjectKey,
    shard::{Shard, activation_id},
    state::background::JobProgress,
};

/// Whether this process has activated the boundary's current generation for `owner`.
pub(crate) fn is_activated(
    shard: &Shard,
    key: &ObjectKey,
    boundary: &WriteBoundary,
    owner: &Owner,
) -> bool {
    let progress = shard
        .jobs
        .activations
        .peek(key, &activation_id(owner, boundary));
    matches!(
        progress,
        Some(JobProgress::Done(
            Activation::Activated | Activation::Unchanged
        ))
    )
}

/// Gathers a boundary's observed state from the caches.
pub(crate) fn gather<'a>(
    shard: &Shard,
    key: &ObjectKey,
    (boundary, additions): (&'a WriteBoundary, &BoundarySpecAdditions),
    lock: Option<&'a FencedLock>,
    lock_state: LockState,
    field_errors: Vec<FieldError>,
    reconciled: Option<ConditionDraft>,
) -> BoundarySnapshot<'a> {
    let now = Timestamp::now();
    let owner = lock.and_then(|lock| fence::owner(lock.status.as_ref()?));
    let last = shard.jobs.proofs.last(boundary);
    let can_terminate = last.as_deref().and_then(can_terminate);

    let orphans = orphans::among(
        shard,
        &shard.jobs.proofs.guards_seen_by(boundary),
        boundary.spec.type_,
    );
    let account = service_account::gather(shard, boundary);
    let mut evidence = evidence(shard, boundary, now);
    if let Evidence::Seen(seen) = &mut evidence {
        seen.findings.extend(orphans);
    }

    let replication = shard.caches.failovers.get(key);
    BoundarySnapshot {
        boundary,
        refuses_by: additions.external.refuses_by,
        lock,
        lock_state,
        field_errors,
        evidence,
        replication,
        is_activated: owner.is_some_and(|owner| is_activated(shard, key, boundary, &owner)),
        fence: shard.jobs.proofs.fence(key),
        keys: shard.jobs.proofs.keys(boundary),
        counter: shard.jobs.proofs.counter(boundary),
        health: StoreHealth {
            answers: shard.jobs.boundary_watches.answers(key),
            can_terminate,
        },
        unreported: shard.jobs.proofs.unreported(key),
        would_refuse: shard.jobs.proofs.observed(boundary),
        proof: shard.jobs.proofs.proof(boundary, now),
        drill: shard.jobs.proofs.drill(boundary),
        coverage: account
            .as_ref()
            .map(|account| account.coverage.clone())
            .or_else(|| transactions::coverage(&boundary.spec))
            .or_else(|| shard.jobs.coverage.get(boundary)),
        last,
        reconciled,
        now,
    }
}

/// Whether the operator can terminate a stalled owner's sessions, or else why not. `None` if the proof ended early,
/// and so may have skipped this test.
fn can_terminate(report: &Examination) -> Option<Result<(), String>> {
    let obstacle = report
        .findings
        .first(&Reason::CannotTerminate)
        .map(|finding| Err(finding.message.clone()));
    obstacle.or_else(|| report.findings.unfinished().is_none().then_some(Ok(())))
}

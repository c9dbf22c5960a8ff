//! Gathers the inputs to a decision about one write boundary.

use fencedlock_core::api::{FencedLock, WriteBoundary};
use fencedlock_rules::{
    conditions::health::StoreHealth,
    findings::{
        evidence::{BoundaryEvidence, Evidence, LockState},
        finding::{Finding, FindingReason},
    },
    spec::schema::FieldError,
    verdict::transactions,
};
use fencedlock_store::{Activation, Examination, Owner, fence};
use k8s_openapi::jiff::Timestamp;

use crate::{
    decide::{boundary_snapshot::BoundarySnapshot, deletion, installation},
    facts::{boundaries::evidence, ledger, lock::older_lock, orphans, service_account},
    objects::key::ObjectKey,
    shard::{Shard, activation_id},
    state::{background::JobProgress, schema_errors},
};

/// What follows from the declarations of a boundary and its lock, without any result from the store.
pub(crate) struct Declaration {
    /// The boundary's lock, unless it is missing or malformed.
    pub(crate) lock: Option<FencedLock>,
    pub(crate) lock_state: LockState,
    /// Schema violations in the spec.
    pub(crate) field_errors: Vec<FieldError>,
    /// The reason why the guard is not installed yet.
    pub(crate) postponed: Option<String>,
    /// The boundary without its evidence, if its guard may have been opened after its lock was deleted. Its proof is
    /// then void, and no new proof may run, because that would close the guard again.
    pub(crate) unproven: Option<WriteBoundary>,
}

/// Looks up a boundary's lock, and compares the two declarations.
pub(crate) fn declaration(shard: &Shard, key: &ObjectKey, boundary: &WriteBoundary) -> Declaration {
    let lock_key = key.sibling(&boundary.spec.lock_ref.name);
    let cached = shard.caches.locks.object(&lock_key);
    let lock_state = match &cached {
        Some(Ok(lock)) => LockState::seen_from(&boundary.spec, &lock.spec, lock.status.as_ref()),
        // A malformed lock still exists. Its own status reports the error.
        Some(Err(_)) => LockState::by(None),
        None => LockState::NotFound,
    };

    let may_be_open =
        cached.is_none() && deletion::opens(boundary) && deletion::enforces(&boundary.spec);
    let unproven = may_be_open.then(|| deletion::without_evidence(boundary));

    let lock = cached.and_then(Result::ok);
    let older = lock
        .as_ref()
        .and_then(|lock| older_lock(shard, &lock_key, lock));

    Declaration {
        field_errors: schema_errors::of_boundary(&shard.caches.boundaries, boundary, lock.as_ref()),
        postponed: installation::postponement_reason(boundary, lock.as_ref(), older.as_deref()),
        lock,
        lock_state,
        unproven,
    }
}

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

/// Gathers a boundary's observed state from memory. With `hides_fence`, the last reading of the fence is left out.
pub(crate) fn gather<'a>(
    shard: &Shard,
    key: &ObjectKey,
    boundary: &'a WriteBoundary,
    declaration: &'a Declaration,
    hides_fence: bool,
) -> BoundarySnapshot<'a> {
    let is_valid = declaration.field_errors.is_empty();
    let reconciled = is_valid
        .then(|| ledger::condition(shard, key, boundary))
        .flatten();

    let boundary = declaration.unproven.as_ref().unwrap_or(boundary);
    let lock = declaration.lock.as_ref();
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

    if declaration.postponed.is_some() || declaration.unproven.is_some() {
        evidence = evidence_without_proof(declaration);
    }

    let mut unreported = shard.jobs.proofs.unreported(key);
    if hides_fence {
        unreported.fence = None;
    }

    let replication = shard.caches.failovers.get(key);
    BoundarySnapshot {
        boundary,
        lock,
        lock_state: declaration.lock_state.clone(),
        field_errors: declaration.field_errors.clone(),
        evidence,
        replication,
        is_activated: owner.is_some_and(|owner| is_activated(shard, key, boundary, &owner)),
        fence: shard.jobs.proofs.fence(key).filter(|_| !hides_fence),
        keys: shard.jobs.proofs.keys(boundary),
        counter: shard.jobs.proofs.counter(boundary),
        health: StoreHealth {
            answers: shard.jobs.boundary_watches.answers(key),
            can_terminate,
        },
        unreported,
        would_refuse: shard.jobs.proofs.observed(boundary),
        proof: shard.jobs.proofs.proof(boundary, now),
        drill: shard.jobs.proofs.drill(boundary),
        coverage: account
            .as_ref()
            .map(|account| account.coverage.clone())
            .or_else(|| transactions::coverage(&boundary.spec))
            .or_else(|| shard.jobs.coverage.get(boundary)),
        last,
        checked_at: shard.jobs.proofs.checked_at(boundary),
        reconciled,
        now,
    }
}

/// The evidence for a boundary that is not being proven.
fn evidence_without_proof(declaration: &Declaration) -> Evidence {
    if declaration.lock_state == LockState::NotFound {
        // Without evidence, the verdict reports the missing lock.
        return Evidence::Unseen;
    }

    let findings = declaration
        .postponed
        .iter()
        .cloned()
        .map(|cause| Finding::failed_check(cause, None))
        .collect();
    Evidence::Seen(Box::new(BoundaryEvidence {
        findings,
        ..BoundaryEvidence::default()
    }))
}

/// Whether the operator can terminate a stalled owner's sessions, or else why not. `None` if the proof ended early,
/// and so may have skipped this test.
fn can_terminate(report: &Examination) -> Option<Result<(), String>> {
    let obstacle = report
        .findings
        .first(&FindingReason::CannotTerminate)
        .map(|finding| Err(finding.message.clone()));
    obstacle.or_else(|| report.findings.unfinished().is_none().then_some(Ok(())))
}

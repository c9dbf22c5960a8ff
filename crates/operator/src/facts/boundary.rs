//! Gathers the inputs to a decision about one write boundary.

use fencedlock_core::api::{FencedLock, LimitName, WriteBoundary, conditions::ConditionDraft};
use fencedlock_rules::{conditions::health::StoreHealth, evidence::LockState, schema::FieldError};
use fencedlock_store::{Activation, Owner, fence};
use k8s_openapi::jiff::Timestamp;

use crate::{
    decide::{boundary::BoundarySnapshot, failover},
    facts::{boundaries::evidence, orphans, service_account},
    objects::key::Key,
    shard::{Shard, activation_id},
    state::background::Progress,
};

/// Whether this process has activated the boundary's current generation for `owner`.
pub(crate) fn is_activated(shard: &Shard, key: &Key, boundary: &WriteBoundary, owner: &Owner) -> bool {
    let progress = shard.activations.peek(key, &activation_id(owner, boundary));
    matches!(progress, Some(Progress::Done(Activation::Activated | Activation::Unchanged)))
}

/// Gathers a boundary's observed state from the caches.
pub(crate) fn gather<'a>(
    shard: &Shard,
    key: &Key,
    boundary: &'a WriteBoundary,
    lock: Option<&'a FencedLock>,
    lock_state: LockState,
    field_errors: Vec<FieldError>,
    reconciled: Option<ConditionDraft>,
) -> BoundarySnapshot<'a> {
    let now = Timestamp::now();
    let owner = lock.and_then(|lock| fence::owner(lock.status.as_ref()?));
    let last = shard.proofs.last(boundary);
    // An examination that ended early may have skipped this check.
    let can_terminate = last.as_ref().and_then(|last| {
        last.cannot_terminate
            .clone()
            .map(Err)
            .or_else(|| last.examination.unfinished.is_none().then_some(Ok(())))
    });
    let orphans = orphans::among(shard, &shard.proofs.guards_seen_by(boundary), boundary.spec.type_);
    let account = service_account::gather(shard, boundary);
    let evidence = evidence(shard, boundary, now);
    let replication = shard.failovers.get(key);
    let missing_standby = replication.as_ref().and_then(|known| failover::limit_detail(known, boundary));
    let missing_standby = missing_standby.map(|detail| (LimitName::FailoverMayForget, detail));
    BoundarySnapshot {
        boundary,
        lock,
        lock_state,
        field_errors,
        evidence,
        replication,
        is_activated: owner.is_some_and(|owner| is_activated(shard, key, boundary, &owner)),
        fence: shard.proofs.fence(key),
        keys: shard.proofs.keys(boundary),
        counter: shard.proofs.counter(boundary),
        health: StoreHealth { answers: shard.boundary_watches.answers(key), can_terminate },
        unreported: shard.proofs.unreported(key),
        would_refuse: shard.proofs.observed(boundary),
        proof: shard.proofs.proof(boundary, now),
        drill: shard.proofs.drill(boundary),
        coverage: account
            .as_ref()
            .map(|account| account.coverage.clone())
            .or_else(|| shard.coverage.get(boundary)),
        derived_limits: account
            .into_iter()
            .flat_map(|account| account.limits)
            .chain(missing_standby)
            .collect(),
        last,
        orphans,
        reconciled,
        now,
    }
}

//! The first step of a boundary's reconcile: moves the results of finished jobs into this process's memory. The facts
//! are then read from that memory.

use std::sync::Arc;

use fencedlock_core::api::{FencedLock, WriteBoundary};

use super::boundary_jobs::PlannedJobs;
use crate::{
    decide::{
        self,
        failover::{LockFacts, Progress, Recoverer},
        installation,
    },
    facts::{self, boundary::Declaration},
    objects::key::ObjectKey,
    shard::Shard,
};

/// Takes in the results of proofs, previews and reads of permissions, and leaves the jobs that may be due in `jobs`.
/// Returns true if the last reading of the fence must not be reported.
///
/// A recovery raises a fence that the workers move above the recorded one. Reporting the lower reading would make the
/// lock ask for `fencedlock recover`.
pub(super) fn take_results(
    shard: &Arc<Shard>,
    key: &ObjectKey,
    boundary: &WriteBoundary,
    declaration: &Declaration,
    jobs: &mut PlannedJobs,
) -> bool {
    let lock = declaration.lock.as_ref();
    let is_valid = declaration.field_errors.is_empty();
    let is_postponed = declaration.postponed.is_some();
    let may_be_open = declaration.unproven.is_some();

    if may_be_open {
        shard.forget_evidence(key);
    }

    let last_read = shard
        .jobs
        .proofs
        .fence(key)
        .flatten()
        .map(|(epoch, _)| epoch);
    let lock_facts = LockFacts::new(boundary, lock, last_read);
    shard.caches.failovers.follow(boundary, lock_facts);

    if is_valid && !is_postponed && !may_be_open {
        *jobs = PlannedJobs::collect(shard, key, boundary, lock);
    }
    if is_valid && is_postponed && installation::gets_preview(boundary, &declaration.lock_state) {
        jobs.preview_due_in = Some(shard.jobs.previews.collect(boundary));
    } else {
        shard.jobs.previews.forget(key);
    }

    follow_recovery(shard, key, boundary, lock, jobs) && lock_facts.is_taken
}

/// Takes in a finished read of the boundary's ledger, and notes in `jobs` when the next one is due.
pub(super) fn take_ledger_read(
    shard: &Shard,
    key: &ObjectKey,
    boundary: &WriteBoundary,
    jobs: &mut PlannedJobs,
) {
    let Some(ledger) = boundary.spec.ledger() else {
        shard.jobs.ledgers.forget(key);
        return;
    };

    let guards = facts::ledger::guards(shard, key, boundary, ledger);
    let timeout = shard.settings.proof_timeout;
    jobs.ledger_due_in = Some(shard.jobs.ledgers.collect(boundary, &guards, timeout));
}

/// Takes in what the store's readings and the last proof show about a failover, and tells the next proofs whether to
/// recover from one. Returns true if a recovery will replace the last reading of the fence.
fn follow_recovery(
    shard: &Shard,
    key: &ObjectKey,
    boundary: &WriteBoundary,
    lock: Option<&FencedLock>,
    jobs: &PlannedJobs,
) -> bool {
    let failovers = &shard.caches.failovers;
    let proofs = &shard.jobs.proofs;

    if let Some(backend) = jobs.backend() {
        failovers.update(key, |since| backend.replication_after(since));
    }

    if let (Some(lock), Some(Some((read, _)))) = (lock, proofs.unreported(key).fence)
        && !proofs.is_recovering(key)
        && decide::boundary::is_taken_fence_rolled_back(boundary, lock, read)
    {
        failovers.fence_rolled_back(key, read.get());
    }

    let progress = Progress {
        keys: proofs.keys(boundary),
        recovery: proofs.recovery(boundary),
    };
    // Mode Observe promises nothing, so the recovery waits for the switch to Enforce.
    let pending = failovers.settle(boundary, progress);
    let recoverer = pending.filter(|_| !boundary.spec.observes());
    match recoverer {
        Some(Recoverer::Operator(floor)) => proofs.recover(key, Some(floor)),
        // A guard that is upgraded later can still be recovered.
        Some(Recoverer::User(_)) if progress.recovery.is_some() => {}
        Some(Recoverer::User(_)) | None => proofs.recover(key, None),
    }

    let has_fallen = lock
        .zip(proofs.fence(key).flatten())
        .is_some_and(|(lock, (read, _))| {
            decide::boundary::is_taken_fence_rolled_back(boundary, lock, read)
        });
    matches!(recoverer, Some(Recoverer::Operator(_))) || pending.is_some() && has_fallen
}

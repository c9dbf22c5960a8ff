//! Activates the recorded owner at a lock's boundaries, in the background.

use std::{sync::Arc, time::Duration};

use fencedlock_core::{
    api::{BoundaryVerdict, FencedLock, Reason, WriteBoundary},
    epoch::grant::GrantOutcome,
};
use fencedlock_store::{Handover, Owner};
use tokio::{sync::Notify, time::Instant};

use crate::{
    decide::{
        self, BoundaryEntry, BoundaryEntryState, LockDecision, LockSnapshot, UnreadFence,
        boundary::has_published_proof, closing::owner_at,
    },
    facts::fences::waker,
    objects::key::{ObjectKey, key_of, spec_version},
    shard::{Shard, activation_id},
    state::{
        background::{JobEvent, JobFailure, JobProgress, with_backend_timeout},
        outages::StoreId,
        proofs::Proofs,
    },
};

/// The shortest remaining backoff among the failed activations and fence reads.
pub(crate) fn retry_after(
    shard: &Shard,
    observed: &LockSnapshot,
    decision: &LockDecision,
) -> Option<Duration> {
    let shortest = observed
        .boundaries
        .iter()
        .filter_map(|entry| boundary_retry_after(shard, observed, decision, entry))
        .min();
    shortest.map(|wait| wait.max(Duration::from_millis(100)))
}

/// The shorter of the remaining backoffs of one boundary's activation and fence read, if the decision needs them.
fn boundary_retry_after(
    shard: &Shard,
    observed: &LockSnapshot,
    decision: &LockDecision,
    entry: &BoundaryEntry,
) -> Option<Duration> {
    let BoundaryEntryState::Present { object, .. } = &entry.state else {
        return None;
    };
    let key = key_of(&**object);

    let activation = owner_at(observed, &decision.status, entry)
        .filter(|_| decision.activate.contains(&entry.name));
    let activation = activation.and_then(|owner| {
        shard
            .jobs
            .activations
            .peek(&key, &activation_id(&owner, object))?
            .retry_after()
    });

    let has_failed = observed
        .unreadable_fences
        .get(&entry.name)
        .is_some_and(|unread| *unread != UnreadFence::UnderWay);
    let is_wanted = has_failed
        && matches!(
            decision.grant.standing,
            GrantOutcome::FenceUnreadable { .. }
        );
    let read = shard
        .jobs
        .fence_reads
        .peek(&key, &spec_version(object))
        .filter(|_| is_wanted)
        .and_then(|p| p.retry_after());

    [activation, read].into_iter().flatten().min()
}

/// Whether the stored status of the lock or of the boundary still relies on the boundary's proof.
fn reports_proof(lock: &FencedLock, boundary: &WriteBoundary) -> bool {
    let mut entries = lock.status.iter().flat_map(|status| &status.boundaries);
    has_published_proof(boundary)
        || entries.any(|entry| {
            Some(&entry.name) == boundary.metadata.name.as_ref()
                && matches!(
                    entry.verdict,
                    Some(BoundaryVerdict::Proven | BoundaryVerdict::RiskAccepted)
                )
        })
}

/// Builds a callback that returns true if the guard is being opened because its boundary or its lock is gone.
fn is_abandoned(
    shard: &Arc<Shard>,
    boundary: ObjectKey,
    lock: ObjectKey,
) -> impl FnOnce() -> bool + use<> {
    let shard = Arc::downgrade(shard);
    move || {
        shard.upgrade().is_some_and(|shard| {
            shard.writers.record.is_opened(&boundary)
                && !(shard.caches.boundaries.contains(&boundary)
                    && shard.caches.locks.contains(&lock))
        })
    }
}

/// Starts activating an owner at a boundary if needed, and returns the progress.
pub(crate) fn activate(
    shard: &Arc<Shard>,
    lock: &FencedLock,
    boundary: &WriteBoundary,
    owner: &Owner,
) -> Option<JobProgress<fencedlock_store::Activation>> {
    let key = key_of(boundary);
    let backend = shard.backends.backend(boundary, Some(lock))?;

    let timeout = shard.settings.backend_timeout;
    let job_id = activation_id(owner, boundary);
    let owner = owner.clone();

    let metrics = Arc::clone(&shard.metrics);
    let proofs = Arc::clone(&shard.jobs.proofs);
    let deletions = Arc::clone(&shard.deletions);
    let boundary_key = key.clone();
    let is_withdrawal_stored = !reports_proof(lock, boundary);
    let gate = shard.jobs.cleanups.gate(&key);
    let is_abandoned = is_abandoned(shard, key.clone(), key_of(lock));

    let work = move || async move {
        let _shared = gate.read().await;
        if is_abandoned() {
            return Err(JobFailure::transient(
                "the boundary or its lock was deleted".to_owned(),
            ));
        }

        let started = Instant::now();
        let is_withdrawn = proofs.hold_withdrawal(&boundary_key, timeout) && is_withdrawal_stored;
        let handover =
            with_backend_timeout(&*backend, timeout, backend.activate(&owner, is_withdrawn))
                .await
                .map_err(JobFailure::from)
                .inspect_err(|_| proofs.activation_failed(&boundary_key))?;

        let outcome = finished_activation(
            handover,
            &proofs,
            &deletions,
            &boundary_key,
            &owner,
            timeout,
        )?;
        metrics.activated(started.elapsed());
        note_outcome(outcome, &proofs, &boundary_key, &owner, started)
    };

    let wake_lock = waker(shard, &key_of(lock));
    let queue = shard.boundary_queue.clone();
    let wake = move |event| {
        wake_lock(event);
        if matches!(event, JobEvent::Succeeded | JobEvent::Failed) {
            queue.push(&key);
        }
    };

    Some(shard.jobs.activations.get_or_start(
        &key_of(boundary),
        &job_id,
        StoreId::of(boundary),
        work,
        wake,
    ))
}

/// Activates the lock's active grant or revocation once more, after the boundary's database was restarted or restored. No
/// status changes. The next poll asks again if this fails.
pub(super) fn readmit(shard: &Arc<Shard>, lock: &FencedLock, boundary: &WriteBoundary) {
    let owner = decide::boundary::owner(Some(lock), |_| false);
    let Some((owner, backend)) = owner.zip(shard.backends.backend(boundary, Some(lock))) else {
        return;
    };

    let key = key_of(boundary);
    let timeout = shard.settings.backend_timeout;
    let proofs = Arc::clone(&shard.jobs.proofs);
    let gate = shard.jobs.cleanups.gate(&key);
    let is_abandoned = is_abandoned(shard, key.clone(), key_of(lock));

    tokio::spawn(async move {
        let _shared = gate.read().await;
        if is_abandoned() {
            return;
        }

        let started = Instant::now();
        match with_backend_timeout(&*backend, timeout, backend.activate(&owner, false)).await {
            Ok(Handover::Finished(fencedlock_store::Activation::Activated)) => {
                tracing::info!(boundary = %key, epoch = %owner.epoch, "activated the fence again after a restart or a restore");
                proofs.fence_activated(&key, &owner, started);
            }
            outcome => {
                tracing::debug!(boundary = %key, ?outcome, "did not activate the fence again");
            }
        }
    });
}

/// Returns the outcome of a handover that has finished. Any other handover is noted in the boundary's proof state and
/// becomes a failure of the job, which is then retried.
fn finished_activation(
    handover: Handover,
    proofs: &Proofs,
    deletions: &Notify,
    key: &ObjectKey,
    owner: &Owner,
    timeout: Duration,
) -> Result<fencedlock_store::Activation, JobFailure> {
    match handover {
        Handover::Finished(outcome) => Ok(outcome),
        Handover::Draining(progress) => {
            proofs.fence_draining(key, owner);
            Err(JobFailure {
                reason: Some(Reason::Draining),
                ..JobFailure::transient(progress)
            })
        }
        Handover::HeldBack(reason, message) => {
            if matches!(reason, Reason::NotEnrolled | Reason::TargetShared) {
                // Enrolling the account for another lock orphans its fence without any deletion.
                deletions.notify_one();
            }

            proofs.activation_failed(key);
            Err(JobFailure {
                reason: Some(reason),
                ..message.into()
            })
        }
        Handover::WithdrawContract(cause) => {
            proofs.withdraw(key, &cause, timeout);
            Err(JobFailure::transient(format!(
                "its contract is withdrawn first: {cause}"
            )))
        }
    }
}

/// Notes the outcome of an activation in the boundary's proof state. A blocked activation becomes a failure of the job.
fn note_outcome(
    outcome: fencedlock_store::Activation,
    proofs: &Proofs,
    key: &ObjectKey,
    owner: &Owner,
    started: Instant,
) -> Result<fencedlock_store::Activation, JobFailure> {
    match outcome {
        // Work in progress at the store blocks the fence. Retry at a short fixed interval until it ends.
        fencedlock_store::Activation::Blocked(blocker) => {
            Err(JobFailure::transient(format!("blocked by {blocker}")))
        }
        fencedlock_store::Activation::Activated | fencedlock_store::Activation::Unchanged => {
            proofs.hold_withdrawal(key, Duration::ZERO);
            proofs.fence_activated(key, owner, started);
            Ok(outcome)
        }
        fencedlock_store::Activation::Superseded(_) => {
            // The evidence that the fence admits a former owner is stale, so prove the boundary again.
            if owner.holder.is_none() {
                proofs.examine_now(key);
            }
            Ok(outcome)
        }
    }
}

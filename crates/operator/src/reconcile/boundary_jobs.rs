//! A boundary's background jobs: its polls, its proofs, and reads of permissions, of a ledger and of a preview. A
//! reconcile collects their results first, and starts those that are due last.

use std::{sync::Arc, time::Duration};

use fencedlock_core::api::{FencedLock, WriteBoundary};
use fencedlock_store::{
    Backend, Change, ChangeCallback, ExamineRequest, MovedBy, Owner, preview::Preview,
};
use k8s_openapi::jiff::Timestamp;

use super::polled_fences;
use crate::{
    decide, facts,
    facts::boundary::is_activated,
    objects::key::{ObjectKey, key_of, spec_version},
    shard::Shard,
    state::{
        coverage::NextRead,
        proofs::{ExaminationJob, PlannedExamination},
    },
};

/// Added to a requeue delay, so that the due time has passed at the next reconcile.
const MARGIN: Duration = Duration::from_millis(10);

/// The jobs that a reconcile may start at its end.
#[derive(Default)]
pub(super) struct PlannedJobs {
    examination: Option<(Arc<dyn Backend>, PlannedExamination)>,
    permissions: Option<NextRead>,
    /// The time until the ledger's next read, if the boundary has a ledger.
    pub(super) ledger_due_in: Option<Duration>,
    /// The time until the next preview, if the boundary gets previews instead of proofs.
    pub(super) preview_due_in: Option<Duration>,
}

impl PlannedJobs {
    /// Collects the results of a finished proof and of a finished read of permissions.
    pub(super) fn collect(
        shard: &Arc<Shard>,
        key: &ObjectKey,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
    ) -> Self {
        let Some(backend) = shard.backends.backend(boundary, lock) else {
            return Self::default();
        };

        let job = examination_job(shard, key, boundary, lock, Arc::clone(&backend));
        let (probes, planned) = shard.jobs.proofs.collect(boundary, job, Timestamp::now());
        if let Some(probes) = probes {
            shard.metrics.examined(boundary.spec.type_, &probes);
            shard.jobs.coverage.invalidate(key);
        }

        // A checked transaction is fenced whatever it writes, so there are no tables to compare.
        let reader = shard.backends.permission_reader(boundary, lock);
        let reader = reader.filter(|_| !boundary.spec.only_checks_transactions());
        let permissions = reader.map(|reader| {
            shard
                .jobs
                .coverage
                .collect(boundary, reader, &shard.boundary_queue)
        });

        Self {
            examination: Some((backend, planned)),
            permissions,
            ..Self::default()
        }
    }

    /// The boundary's backend, if proofs are planned for it.
    pub(super) fn backend(&self) -> Option<&dyn Backend> {
        self.examination.as_ref().map(|(backend, _)| &**backend)
    }

    /// Whether a read of permissions is about to start.
    pub(super) const fn reads_permissions(&self) -> bool {
        matches!(self.permissions, Some(NextRead::Now(_)))
    }

    /// Starts the jobs that are due. Returns the requeue delay.
    pub(super) fn start(
        self,
        shard: &Arc<Shard>,
        key: &ObjectKey,
        boundary: &WriteBoundary,
    ) -> Option<Duration> {
        // Leadership may have ended, or the boundary been deleted, during the status write. Either drops the jobs' state.
        if !shard.is_leading() || !shard.caches.boundaries.contains(key) {
            return None;
        }

        let queue = &shard.boundary_queue;
        let timeout = shard.settings.proof_timeout;

        let examination = self.examination.and_then(|(backend, planned)| {
            report_terminated_sessions(shard, boundary, &*backend);
            watch_for_changes(shard, key, boundary, &*backend);
            shard
                .jobs
                .proofs
                .start_due(boundary, planned, Timestamp::now(), queue)
        });

        let permissions = self.permissions.and_then(|next| {
            shard
                .jobs
                .coverage
                .start_due(boundary, next, timeout, queue)
        });

        let mut ledger = self.ledger_due_in;
        if ledger == Some(Duration::ZERO) {
            shard.jobs.ledgers.start(
                boundary,
                shard.backends.count_ledger(boundary),
                timeout,
                queue,
            );
            ledger = Some(timeout);
        }

        let mut preview = self.preview_due_in;
        if preview == Some(Duration::ZERO) {
            shard.jobs.previews.start(
                boundary,
                Preview::read(&*shard.backends, boundary, None, timeout),
                queue,
            );
            preview = None;
        }

        [examination, permissions, ledger, preview]
            .into_iter()
            .flatten()
            .min()
            .map(|wait| wait.saturating_add(MARGIN))
    }
}

/// Counts the sessions that takeovers have terminated since the last call, and publishes an Event about them.
fn report_terminated_sessions(shard: &Shard, boundary: &WriteBoundary, backend: &dyn Backend) {
    if let Some(terminated) = backend.take_terminated() {
        shard
            .metrics
            .terminated(boundary.spec.type_, terminated.count);
        shard.writers.events.publish(
            boundary,
            vec![decide::events::sessions_terminated(&terminated)],
        );
    }
}

/// Makes sure that the backend watches this version of the boundary, and requeues the boundary when it changes.
fn watch_for_changes(
    shard: &Arc<Shard>,
    key: &ObjectKey,
    boundary: &WriteBoundary,
    backend: &dyn Backend,
) {
    let callbacks = || {
        let on_change = change_callback(shard, key);
        let queue = shard.boundary_queue.clone();
        let key = key.clone();
        (
            on_change,
            polled_fences::callback(shard, boundary),
            move || queue.push(&key),
        )
    };

    shard.jobs.boundary_watches.follow(
        boundary,
        backend,
        shard.backends.timers().outage_tolerance,
        callbacks,
    );
}

/// Describes the boundary's next proof: the owner that its guard must admit, and who moves its fence.
fn examination_job(
    shard: &Arc<Shard>,
    key: &ObjectKey,
    boundary: &WriteBoundary,
    lock: Option<&FencedLock>,
    backend: Arc<dyn Backend>,
) -> ExaminationJob {
    let lease = lock.and_then(|lock| lock.spec.coordinator.lease.as_ref());
    let status = lock.and_then(|lock| lock.status.as_ref());
    let is_keyed = lock.map(|lock| lock.spec.is_keyed_at(&boundary.spec));

    let request = ExamineRequest {
        owner: decide::boundary::owner(lock, |owner| is_activated(shard, key, boundary, owner)),
        revoked: status
            .and_then(|status| status.revoked.as_ref())
            .map(|revoked| Owner {
                epoch: revoked.epoch,
                holder: Some(revoked.holder.clone()),
                pod_uid: revoked.term.pod_uid.clone(),
            }),
        pods_in: lease.and_then(|lease| lease.pod_namespace.clone()),
        moved_by: match lock {
            None => MovedBy::Unknown,
            Some(lock) if lock.spec.is_taken_at(&boundary.spec) => MovedBy::Owners {
                floor: lock.spec.epoch_floor,
                // Databases that issue epochs count independently.
                newest: status
                    .and_then(|status| status.epoch)
                    .filter(|_| is_keyed != Some(true)),
            },
            Some(_) => MovedBy::Operator,
        },
        ..ExamineRequest::default()
    };

    ExaminationJob {
        backend,
        request,
        is_keyed,
        claims_poll: shard.backends.timers().claims_poll,
        expect_claims_every: boundary.spec.expect_claims_every,
        timeout: shard.settings.proof_timeout,
        gate: shard.jobs.cleanups.gate(key),
        is_current: specs_are_unchanged(shard, key, boundary, lock),
    }
}

/// Builds a callback that returns true while this replica leads, and the boundary and its lock have these specs.
fn specs_are_unchanged(
    shard: &Arc<Shard>,
    key: &ObjectKey,
    boundary: &WriteBoundary,
    lock: Option<&FencedLock>,
) -> Box<dyn FnOnce() -> bool + Send> {
    let key = key.clone();
    let lock_key = key.sibling(&boundary.spec.lock_ref.name);

    let versions = (
        Some(spec_version(boundary)),
        lock.map(|lock| lock_version(shard, lock)),
    );

    let shard = Arc::downgrade(shard);
    Box::new(move || {
        shard.upgrade().is_some_and(|shard| {
            let boundary = shard.caches.boundaries.object(&key).and_then(Result::ok);
            let lock = shard.caches.locks.object(&lock_key).and_then(Result::ok);
            let now = (
                boundary.as_ref().map(spec_version),
                lock.map(|lock| lock_version(&shard, &lock)),
            );
            shard.is_leading() && now == versions
        })
    })
}

/// What a proof depends on in a lock: its uid, its generation, and the older lock that shares its Lease.
fn lock_version(shard: &Shard, lock: &FencedLock) -> (Option<String>, Option<i64>, Option<String>) {
    (
        lock.metadata.uid.clone(),
        lock.metadata.generation,
        facts::lock::older_lock(shard, &key_of(lock), lock),
    )
}

/// Builds the callback for changes that a backend detects.
fn change_callback(shard: &Arc<Shard>, key: &ObjectKey) -> ChangeCallback {
    let shard = Arc::downgrade(shard);
    let key = key.clone();
    Arc::new(move |change| {
        let Some(shard) = shard.upgrade() else { return };
        match change {
            Change::Guard => shard.jobs.proofs.examine_now(&key),
            Change::Unfenced => {
                // A target has no fence. The boundary's status reports that, and the lock's next reconcile
                // repeats the activation.
                shard.jobs.activations.forget(&key);
                shard.jobs.proofs.fence_moved(&key, None);
            }
            // The watch has recorded it, and it needs no proof.
            Change::LockedOut(_) => {}
        }
        shard.boundary_queue.push(&key);
    })
}

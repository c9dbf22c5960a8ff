//! The proofs of all boundaries of a shard. Each is tested on its own schedule, so an unresponsive database
//! delays no other boundary's proof and no lock's epoch.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use fencedlock_core::{
    api::{self, Drill, WriteBoundary, WriteBoundaryStatus},
    epoch::EpochFloor,
};
use fencedlock_rules::{
    findings::{evidence::BoundaryEvidence, recorded_findings::from_status},
    observe::counts_reset::CountsReset,
};
use fencedlock_store::{Backends, Examination, Owner, Recovery, Urgency, proof, proof::OtherGuard};
use k8s_openapi::jiff::Timestamp;
use parking_lot::Mutex;
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{
    drills::drill_to_publish,
    evidence::{FenceChange, ProofEvidence, moved_after},
    examination::{ExaminationJob, Examined, Occasion, Runner},
    lifecycle::{Lifecycle, Next, Planning},
    observed_writes,
    publication::proof_to_publish,
};
use crate::{
    decide::boundary_snapshot::{KnownFence, UnreportedResults},
    objects::key::{ObjectKey, key_of},
    queue::Queue,
    state::{background::JobProgress, periodic::PeriodicJob, schedule::refresh_interval},
};

/// The proof attempts and proofs of one shard. [`Lifecycle`] describes the events.
pub(crate) struct Proofs {
    backends: Arc<dyn Backends>,
    records: PeriodicJob<Record, Option<Examined>>,
    /// The last move of each fence. It may precede the boundary's record, and outlasts a change of its spec.
    moved: Mutex<HashMap<ObjectKey, FenceChange>>,
    runner: Arc<Runner>,
}

/// The proof attempt that [`Proofs::start_due`] may start.
pub(crate) struct PlannedExamination {
    job: ExaminationJob,
    planning: Planning,
}

struct Record {
    state: Lifecycle,
    /// The urgency with which the latest proof attempt was queued. Dropping the guard takes it out of the
    /// backend's queue, unless it has started.
    queued: Option<(Urgency, DropGuard)>,
}

impl Record {
    /// Applies an event. A routine proof attempt that has become urgent leaves its queue.
    fn apply<T>(&mut self, event: impl FnOnce(&mut Lifecycle, Instant) -> T) -> T {
        let result = event(&mut self.state, Instant::now());
        self.queued
            .take_if(|(urgency, _)| *urgency != self.state.schedule.urgency);
        result
    }
}

#[cfg(test)]
impl Default for Proofs {
    fn default() -> Self {
        Self::new(Arc::new(fencedlock_memory::MemoryBackends::default()))
    }
}

impl Proofs {
    pub(crate) fn new(backends: Arc<dyn Backends>) -> Self {
        Self {
            backends,
            records: PeriodicJob::default(),
            moved: Mutex::default(),
            runner: Arc::default(),
        }
    }

    fn apply<T>(
        &self,
        key: &ObjectKey,
        event: impl FnOnce(&mut Lifecycle, Instant) -> T,
    ) -> Option<T> {
        self.records.with(key, |record| record.apply(event))
    }

    /// Reads the state, unless it predates the boundary's spec or a change of leadership.
    fn current<T>(
        &self,
        boundary: &WriteBoundary,
        read: impl FnOnce(&Lifecycle) -> Option<T>,
    ) -> Option<T> {
        self.records.current(boundary, |record| read(&record.state))
    }

    fn last_move(&self, key: &ObjectKey) -> Option<FenceChange> {
        self.moved.lock().get(key).cloned()
    }

    /// Collects a finished proof attempt. Returns its probe results, and the argument for [`Self::start_due`].
    pub(crate) fn collect(
        &self,
        boundary: &WriteBoundary,
        job: ExaminationJob,
        date: Timestamp,
    ) -> (Option<Vec<api::ProbeResult>>, PlannedExamination) {
        let create = |previous: Option<Record>| Record {
            state: Lifecycle::new(
                boundary,
                self.backends.has_outdated_proof(boundary),
                previous.map(|record| record.state),
                Instant::now(),
                date,
            ),
            queued: None,
        };

        self.records.drive(boundary, create, |record, run| {
            if job
                .is_keyed
                .is_some_and(|is_keyed| is_keyed != record.state.evidence.is_keyed)
            {
                record.apply(Lifecycle::epoch_source_changed);
                run.discard();
            }

            if job.request.moved_by.floor() > record.state.schedule.moved_by.floor() {
                // A queued proof attempt has the former floor, and would only delay the one that applies the new one.
                record.queued = None;
            }

            // Checked first: a proof attempt that ends from here on is collected before another one starts.
            let is_running = run.is_running();
            let progress = run.collect();
            let (probes, is_running) = match &progress {
                Some(JobProgress::Done(examined)) => {
                    let outcomes = examined
                        .as_ref()
                        .map(|examined| proof::outcomes(&examined.examination));
                    (outcomes.as_deref().map(proof::results), run.is_running())
                }
                _ => (None, is_running),
            };

            let moved = self.last_move(&key_of(boundary));
            let planning = Planning {
                attempt: record
                    .apply(|state, now| state.collected(boundary, progress, moved, now, date)),
                is_running,
                moved_by: job.request.moved_by,
                expects_claims: job.expect_claims_every.is_some(),
            };
            (probes, PlannedExamination { job, planning })
        })
    }

    /// Starts the proof attempt if it is due. Returns the requeue delay.
    pub(crate) fn start_due(
        &self,
        boundary: &WriteBoundary,
        PlannedExamination { mut job, planning }: PlannedExamination,
        date: Timestamp,
        queue: &Queue,
    ) -> Option<Duration> {
        self.records.resume(boundary, |record, run| {
            match record.apply(|state, now| state.plan(boundary, &planning, now, date)) {
                Next::Wait(wait) => return wait,
                Next::AwaitExamination => return job.timeout,
                Next::Examine { ends_backoff: true } => run.discard(),
                Next::Examine {
                    ends_backoff: false,
                } => {}
            }

            record.state.started(boundary, &mut job.request, date);
            let urgency = record.state.schedule.urgency;
            let dequeue = CancellationToken::new();
            let timeout = job.timeout;
            record.queued = Some((urgency, dequeue.clone().drop_guard()));

            let share = self.runner.share_of(boundary.metadata.namespace.clone());
            let occasion = Occasion {
                urgency,
                dequeue,
                reset: CountsReset::of(boundary),
                recovery_floor: record.state.recovery_floor,
                date,
            };
            run.start(
                Arc::clone(&self.runner).examine(job, share, occasion),
                queue,
            );
            timeout
        })
    }

    /// Both steps of a reconcile. Returns the requeue delay.
    #[cfg(test)]
    pub(super) fn drive(
        &self,
        boundary: &WriteBoundary,
        job: ExaminationJob,
        date: Timestamp,
    ) -> Option<Duration> {
        let (_, planned) = self.collect(boundary, job, date);
        self.start_due(boundary, planned, date, &Queue::default())
    }

    /// Makes a proof attempt due now, because the boundary changed.
    pub(crate) fn examine_now(&self, key: &ObjectKey) {
        self.apply(key, Lifecycle::changed);
    }

    /// Has each proof attempt begin with a recovery to this floor, or with none.
    pub(crate) fn recover(&self, key: &ObjectKey, floor: Option<EpochFloor>) {
        self.apply(key, |state, now| state.recover(floor, now));
    }

    /// Whether proof attempts begin with a recovery.
    pub(crate) fn is_recovering(&self, key: &ObjectKey) -> bool {
        let floor = self.records.with(key, |record| record.state.recovery_floor);
        floor.flatten().is_some()
    }

    /// The floor and the result of the last recovery.
    pub(crate) fn recovery(&self, boundary: &WriteBoundary) -> Option<(EpochFloor, Recovery)> {
        self.current(boundary, |state| state.recovery)
    }

    pub(crate) fn activation_failed(&self, key: &ObjectKey) {
        self.apply(key, Lifecycle::activation_failed);
    }

    /// Withdraws the boundary's contract. Proof attempts that start within `timeout` cannot restore it.
    pub(crate) fn withdraw(&self, key: &ObjectKey, cause: &str, timeout: Duration) {
        self.apply(key, |state, now| state.withdraw(cause, now + timeout));
    }

    /// Makes a withdrawal last for `duration` from now. Returns false if the contract is not withdrawn.
    pub(crate) fn hold_withdrawal(&self, key: &ObjectKey, duration: Duration) -> bool {
        self.apply(key, |state, now| state.hold_withdrawal(now + duration))
            .unwrap_or(false)
    }

    /// Records that the fence is closed for `owner` and drains. This affects the verdict only, because
    /// `status.fence` must not show the owner before it is admitted.
    pub(crate) fn fence_draining(&self, key: &ObjectKey, owner: &Owner) {
        let fence = Some((owner.epoch, owner.holder().to_owned()));
        self.apply(key, |state, now| {
            state.evidence.draining = Some((now, fence));
        });
    }

    /// Records the success of an activation that began at `started`. An activation keeps running when its grant
    /// is replaced, so its response can arrive after that of a later epoch.
    pub(crate) fn fence_activated(&self, key: &ObjectKey, owner: &Owner, started: Instant) {
        if moved_after(self.last_move(key), Some(started))
            .flatten()
            .is_none_or(|(epoch, _)| epoch <= owner.epoch)
        {
            self.fence_moved(key, Some((owner.epoch, owner.holder().to_owned())));
        }
    }

    /// Records that a fence was moved by an activation, or lost (`None`).
    pub(crate) fn fence_moved(&self, key: &ObjectKey, fence: KnownFence) {
        if fence.is_some() {
            self.apply(key, |state, _| state.fence_set());
        }
        self.moved
            .lock()
            .insert(key.clone(), (Instant::now(), fence));
    }

    /// Whether `next` may replace the recorded status, which another leader may have written.
    pub(crate) fn may_record(&self, key: &ObjectKey, next: &WriteBoundaryStatus) -> bool {
        self.apply(key, |state, _| state.may_record(next))
            .unwrap_or(true)
    }

    /// Marks all results as reported and `status` as recorded.
    pub(crate) fn mark_reported(&self, key: &ObjectKey, status: &WriteBoundaryStatus) {
        self.apply(key, |state, _| state.reported(status));
    }

    /// Discards this process's evidence in favour of the boundaries' statuses, after a change of leadership.
    pub(crate) fn reset_caches(&self) {
        self.records
            .outdate_all(|record| record.state.leadership_changed());
        self.moved.lock().clear();
    }

    /// Drops all state of a deleted boundary. A new boundary of the same name waits for the running
    /// proof attempt, because both would use the same canary.
    pub(crate) fn forget(&self, key: &ObjectKey) {
        self.records.abandon(key);
        self.moved.lock().remove(key);
    }

    /// The evidence for a boundary's verdict.
    pub(crate) fn evidence(&self, boundary: &WriteBoundary, date: Timestamp) -> BoundaryEvidence {
        let read = |evidence: &ProofEvidence| {
            evidence.for_verdict(boundary, self.last_move(&key_of(boundary)), date)
        };
        let own = self.current(boundary, |state| Some(read(&state.evidence)));
        own.unwrap_or_else(|| {
            read(&ProofEvidence::recorded(boundary, self.backends.has_outdated_proof(boundary)).0)
        })
    }

    /// The evidence in the boundary's status, if another leader may have found a fault after this process's last attempt.
    pub(crate) fn foreign_finding(&self, boundary: &WriteBoundary) -> Option<BoundaryEvidence> {
        let status = boundary.status.as_ref()?;
        let is_foreign = self.current(boundary, |state| Some(state.has_foreign_finding(status)))?;

        (is_foreign && status.observed_generation == boundary.metadata.generation)
            .then(|| from_status(status).0)
    }

    /// The fence that this process set, unless a proof attempt has read it since.
    pub(crate) fn moved_to(&self, key: &ObjectKey) -> Option<KnownFence> {
        let examined_at = self
            .records
            .with(key, |record| record.state.evidence.last_started())
            .flatten();
        moved_after(self.last_move(key), examined_at)
    }

    /// The latest fence from an activation or a proof attempt, or `None` if this process has not seen it.
    pub(crate) fn fence(&self, key: &ObjectKey) -> Option<KnownFence> {
        self.moved_to(key).or_else(|| {
            self.records
                .with(key, |record| record.state.evidence.last_fence())?
        })
    }

    /// The result of this process's last attempt to prove the boundary, if any.
    pub(crate) fn last(&self, boundary: &WriteBoundary) -> Option<Arc<Examination>> {
        self.current(boundary, |state| {
            Some(Arc::clone(&state.evidence.last.as_ref()?.examination))
        })
    }

    /// The results that await [`Proofs::mark_reported`]. Omits a fence reading if the fence has moved since.
    pub(crate) fn unreported(&self, key: &ObjectKey) -> UnreportedResults {
        let was_moved = self.moved_to(key).is_some();
        let unreported = self
            .records
            .with(key, |record| record.state.publication.unreported.clone())
            .unwrap_or_default();
        UnreportedResults {
            fence: unreported.fence.filter(|_| !was_moved),
            ..unreported
        }
    }

    /// The next value of `status.proof`. An unchanged proof gets a new timestamp only after half of `maxAge`.
    pub(crate) fn proof(&self, boundary: &WriteBoundary, date: Timestamp) -> Option<api::Proof> {
        let own = self.current(boundary, |Lifecycle { evidence, .. }| {
            (evidence.last.is_some() || evidence.was_voided)
                .then(|| proof_to_publish(boundary, evidence.proven.as_ref(), date))
        });
        own.unwrap_or_else(|| boundary.status.as_ref()?.proof.clone())
    }

    /// The next value of `status.keys`.
    pub(crate) fn keys(&self, boundary: &WriteBoundary) -> Option<api::KeyFences> {
        self.current(boundary, |state| Some(state.evidence.keys))
            .unwrap_or_else(|| boundary.status.as_ref()?.keys)
    }

    /// The next value of `status.drill`.
    pub(crate) fn drill(&self, boundary: &WriteBoundary) -> Option<Drill> {
        let own = self
            .records
            .with(&key_of(boundary), |record| record.state.drills.last.clone());
        drill_to_publish(boundary, own.flatten())
    }

    /// The next value of `status.observed`.
    pub(crate) fn observed(&self, boundary: &WriteBoundary) -> Option<api::Observed> {
        let recorded = boundary
            .status
            .as_ref()
            .and_then(|status| status.observed.clone());

        let own = self.records.with(&key_of(boundary), |record| {
            let last = record.state.evidence.last.as_ref()?;
            Some((last.observed.clone(), last.reset))
        });
        let Some((counted, reset)) = own.flatten() else {
            return recorded;
        };

        let counted = counted.filter(|_| boundary.spec.observes())?;
        if reset != CountsReset::of(boundary) {
            // It would undo the reset that another replica has applied.
            return recorded;
        }

        let recorded_drill = boundary
            .status
            .as_ref()
            .and_then(|status| status.drill.as_ref());
        let has_new_drill = self.drill(boundary).as_ref() != recorded_drill;
        Some(observed_writes::next(
            recorded,
            counted,
            refresh_interval(&boundary.spec),
            has_new_drill,
        ))
    }

    /// The last reading of the guard's refused-write counter, unless the status has this one or a later one.
    pub(crate) fn counter(&self, boundary: &WriteBoundary) -> Option<u64> {
        let recorded = boundary
            .status
            .as_ref()
            .and_then(|status| status.guard_counter);
        let reading = self.current(boundary, |state| state.publication.counter)?;
        reading.supersedes(recorded).then_some(reading.value)
    }

    /// The start of this process's last proof attempt that ended, with or without a report.
    pub(crate) fn checked_at(&self, boundary: &WriteBoundary) -> Option<Timestamp> {
        self.current(boundary, |state| state.publication.checked_at)
    }

    /// Whether this process has ended an attempt to prove the boundary's current spec.
    pub(crate) fn has_result(&self, boundary: &WriteBoundary) -> bool {
        self.current(boundary, |state| Some(state.evidence.has_result()))
            .unwrap_or(false)
    }

    /// The guards of other boundaries that a boundary's last proof attempt saw.
    pub(crate) fn guards_seen_by(&self, boundary: &WriteBoundary) -> Arc<[Arc<OtherGuard>]> {
        self.current(boundary, |state| {
            Some(Arc::clone(&state.evidence.last.as_ref()?.other_guards))
        })
        .unwrap_or_default()
    }

    /// The guards of other boundaries that the last proof attempts saw.
    pub(crate) fn other_guards(&self) -> Vec<Arc<OtherGuard>> {
        let mut guards = Vec::new();
        let mut listed = HashSet::new();

        self.records.for_each(|record| {
            let seen = record
                .state
                .evidence
                .last
                .iter()
                .flat_map(|last| last.other_guards.iter());
            guards.extend(
                seen.filter(|guard| listed.insert(Arc::as_ptr(guard)))
                    .cloned(),
            );
        });

        guards
    }
}

#[cfg(test)]
mod tests {
    use fencedlock_memory::{Behaviour, Memory};
    use fencedlock_store::{
        Backend, ExamineRequest, Handover, MovedBy, Observation, QueuedExamination, StoreError,
    };
    use futures::future::BoxFuture;
    use serde_json::json;

    use super::*;

    fn job(backend: impl Backend + 'static, timeout: Duration, is_current: bool) -> ExaminationJob {
        ExaminationJob {
            backend: Arc::new(backend),
            claims_poll: Duration::from_mins(1),
            request: ExamineRequest {
                moved_by: MovedBy::Operator,
                ..ExamineRequest::default()
            },
            is_keyed: Some(false),
            expect_claims_every: None,
            timeout,
            gate: Arc::default(),
            is_current: Box::new(move || is_current),
        }
    }

    /// A proof attempt keeps running across a leadership change, and the next one waits for it because both
    /// would use the same canary. Unreported refused writes are kept until the replica leads again.
    #[tokio::test]
    async fn leadership_change_keeps_examinations_serial_and_refusals_pending() {
        let proofs = Proofs::default();
        let db = Memory::default();
        db.behave(Behaviour::Slow);
        let boundary: WriteBoundary = serde_json::from_value(json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
            "metadata": {"name": "db", "namespace": "n", "uid": "u", "generation": 1}, "spec": {"lockRef": {"name": "a"}, "type": "Postgres"}}))
        .unwrap();
        let timeout = Duration::from_mins(1);
        let drive = || {
            let work = job(db.clone(), timeout, true);
            proofs.drive(&boundary, work, Timestamp::now())
        };
        let key = key_of(&boundary);
        drive();
        // Lets it leave the queue.
        tokio::task::yield_now().await;
        proofs
            .apply(&key, |state, _| state.publication.unreported.refused = 3)
            .unwrap();
        proofs.reset_caches();
        drive();
        db.behave(Behaviour::Honest);
        proofs
            .records
            .jobs
            .wait_until_idle(std::slice::from_ref(&key), timeout)
            .await;
        assert_eq!((db.examinations(), proofs.unreported(&key).refused), (1, 3));
        assert!(
            proofs.last(&boundary).is_none(),
            "the earlier examination is discarded"
        );
        drive();
        proofs
            .records
            .jobs
            .wait_until_idle(std::slice::from_ref(&key), timeout)
            .await;
        drive();
        assert!(proofs.last(&boundary).is_some() && db.examinations() == 2);
    }

    /// A backend whose queue of routine proof attempts never moves.
    #[derive(Debug)]
    struct Congested(Memory);

    impl Backend for Congested {
        fn observe(&self) -> BoxFuture<'_, Result<Observation, StoreError>> {
            self.0.observe()
        }

        fn activate<'a>(
            &'a self,
            owner: &'a Owner,
            _: bool,
        ) -> BoxFuture<'a, Result<Handover, StoreError>> {
            self.0.activate(owner, false)
        }

        fn examine<'a>(
            &'a self,
            request: &'a ExamineRequest,
            urgency: Urgency,
        ) -> BoxFuture<'a, QueuedExamination<'a>> {
            if urgency == Urgency::Routine {
                Box::pin(std::future::pending())
            } else {
                self.0.examine(request, urgency)
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_overtakes_the_queue_and_an_outdated_examination_does_not_start() {
        let (proofs, db, timeout) = (
            Proofs::default(),
            Memory::default(),
            Duration::from_secs(30),
        );
        let spec = json!({"lockRef": {"name": "a"}, "type": "Postgres"});
        let boundary: WriteBoundary =
            serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap();
        let key = key_of(&boundary);
        let drive = async |is_current: bool| {
            let work = job(Congested(db.clone()), timeout, is_current);
            proofs.drive(&boundary, work, Timestamp::now());
            proofs
                .records
                .jobs
                .wait_until_idle(std::slice::from_ref(&key), timeout * 2)
                .await;
            (proofs.records.jobs.is_running(&key), db.examinations())
        };
        assert_eq!(
            drive(true).await,
            (true, 0),
            "the timeout does not count the time in the queue"
        );
        proofs.examine_now(&key);
        assert_eq!(drive(true).await, (false, 0), "it leaves the queue");
        assert_eq!(drive(false).await, (false, 0));
        assert_eq!(drive(true).await, (false, 1));
    }

    #[tokio::test(start_paused = true)]
    async fn a_raised_floor_replaces_an_urgent_examination_in_the_queue() {
        let (proofs, timeout) = (Proofs::default(), Duration::from_secs(30));
        let spec = json!({"lockRef": {"name": "a"}, "type": "Postgres"});
        let boundary: WriteBoundary =
            serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap();
        let key = key_of(&boundary);
        let drive = |floor| {
            let mut work = job(Congested(Memory::default()), timeout, true);
            work.request.moved_by = MovedBy::Owners {
                floor,
                newest: None,
            };
            proofs.drive(&boundary, work, Timestamp::now());
            proofs
                .records
                .with(&key, |record| {
                    record.queued.as_ref().map(|(urgency, _)| *urgency)
                })
                .unwrap()
        };
        // Nothing is awaited, so the proof attempt stays in the queue.
        assert_eq!(
            [10, 10, 20].map(drive),
            [Some(Urgency::Urgent), Some(Urgency::Urgent), None]
        );
    }

    #[test]
    fn draining_fence_replaces_only_older_evidence_and_is_not_published() {
        let spec = json!({"lockRef": {"name": "a"}, "type": "ServiceAccount"});
        let boundary: WriteBoundary =
            serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap();
        let key = key_of(&boundary);
        let proofs = Proofs::default();
        let state = Lifecycle::new(&boundary, false, None, Instant::now(), Timestamp::now());
        proofs.records.drive(
            &boundary,
            |_| Record {
                state,
                queued: None,
            },
            |_, _| (),
        );
        let evidence = || {
            proofs
                .evidence(&boundary, Timestamp::now())
                .fence
                .map(|(epoch, _)| epoch.get())
        };
        let previous = Some((1.try_into().unwrap(), "a".to_owned()));
        proofs.fence_moved(&key, previous.clone());
        proofs.fence_draining(&key, &Owner::nobody(2.try_into().unwrap()));
        assert_eq!((evidence(), proofs.fence(&key)), (Some(2), Some(previous)));
        proofs.fence_moved(&key, None);
        assert_eq!(evidence(), None);
    }

    #[test]
    fn late_response_of_an_earlier_activation_does_not_lower_the_fence() {
        let (proofs, key) = (Proofs::default(), ObjectKey::new("n", "db"));
        let activate = |epoch: u64, started| {
            proofs.fence_activated(&key, &Owner::nobody(epoch.try_into().unwrap()), started);
            proofs.fence(&key).flatten().map(|(epoch, _)| epoch.get())
        };
        let started = Instant::now().checked_sub(Duration::from_secs(1)).unwrap();
        assert_eq!(activate(5, started), Some(5));
        assert_eq!(activate(4, started), Some(5));
        assert_eq!(
            activate(4, Instant::now()),
            Some(4),
            "the store and the cluster were restored"
        );
    }

    /// A proof attempt that predates another leader's status is no evidence against it.
    #[tokio::test]
    async fn finding_of_another_leader_is_kept_until_the_next_examination() {
        let boundary = |verdict: &str, reason: &str| -> WriteBoundary {
            serde_json::from_value(
                json!({"metadata": {"name": "db", "namespace": "n", "uid": "u", "generation": 1},
                "spec": {"lockRef": {"name": "a"}, "type": "Postgres"},
                "status": {"observedGeneration": 1, "verdict": verdict, "reason": reason}}),
            )
            .unwrap()
        };
        let proven = boundary("Proven", "AllProbesPassed");
        let (key, good) = (key_of(&proven), proven.status.clone().unwrap());
        let (proofs, db) = (Proofs::default(), Memory::default());
        let timeout = Duration::from_mins(1);
        let reconcile = async |recorded: &WriteBoundary| {
            proofs.drive(recorded, job(db.clone(), timeout, true), Timestamp::now());
            proofs
                .records
                .jobs
                .wait_until_idle(std::slice::from_ref(&key), timeout)
                .await;
        };

        // The first finding is in the status when this process starts.
        for found in [
            "BypassFound",
            "LimitNotAccepted",
            "ProofExpired",
            "Inconclusive",
            "NotActivated",
            "ProofPending",
        ] {
            let theirs = boundary("Unproven", found);
            reconcile(&theirs).await;
            assert!(!proofs.may_record(&key, &good), "{found}");

            reconcile(&theirs).await;
            assert!(proofs.may_record(&key, &good), "{found}");
            proofs.mark_reported(&key, &good);
        }
    }
}

//! Runs boundary examinations in the background, each on its own schedule, and provides the evidence for
//! verdicts. An unresponsive database delays no other boundary's proof and no lock's epoch.
//!
//! Start with [`Proofs::evidence`]. [`crate::boundary::proof`] evaluates the examinations.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use parking_lot::Mutex;
use tokio::{sync::Semaphore, time::Instant};
use tokio_util::sync::CancellationToken;

use super::{
    background::{BackgroundJobs, JobFailure, Progress},
    interner::Interner,
    observed_writes,
    proof_record::{
        ExaminationStart, KnownFence, MAX_FAILURE, MIN_EXAMINATION_GAP, ProofRecord, RunningDrill,
        StatusDigest, TimedExamination, UnreportedResults, WorkerFindings, current_record, fence_epoch,
        interval, is_equivalent, proof_to_publish, refresh_interval, reports_fault, verdict_and_reason,
    },
};
use crate::{
    api::{
        self, BoundaryStatusAdditions, Drill, LimitName, ShortDuration, WriteBoundary, WriteBoundaryStatus,
        conditions::{boundary as on_boundary, is_false},
    },
    boundary::{
        Backend, BackendError, ExamineError, ExamineRequest, Fence, MovedBy, Owner, Report, Urgency,
        proof::{Examination, NamedLimit, OtherGuard},
    },
    operator::objects::key::{Key, SpecVersion, key_of, spec_version},
    util::text::{shorten, truncate_to_seconds},
    verdict::{
        claims::{self, Claims},
        evidence::BoundaryFindings,
    },
};

/// The maximum number of concurrent examinations. It is high because those that wait for an unresponsive
/// database count too.
const MAX_CONCURRENT: usize = 512;

/// The parameters of an examination.
pub(crate) struct ExaminationJob {
    pub(crate) backend: Arc<dyn Backend>,
    /// The owner that the fence should admit. It has no holder after a revocation.
    pub(crate) owner: Option<Owner>,
    /// The owner whose term was revoked.
    pub(crate) revoked: Option<Owner>,
    /// The namespace that the holders' pods run in, when the lock names one.
    pub(crate) pod_namespace: Option<String>,
    /// The party that moves the fence: the operator or the owners.
    pub(crate) moved_by: MovedBy,
    /// Whether the boundary's database issues the lock's epochs. `None` if the lock is missing or malformed.
    pub(crate) is_keyed: Option<bool>,
    /// `spec.expectClaimsEvery`.
    pub(crate) expect_claims_every: Option<ShortDuration>,
    /// The examination's timeout.
    pub(crate) timeout: Duration,
    /// Whether the specs that these parameters come from are unchanged. Asked after the backend's queue.
    pub(crate) is_current: Box<dyn FnOnce() -> bool + Send>,
}

/// The examinations and proofs of one shard.
#[derive(Debug)]
pub(crate) struct Proofs {
    records: Mutex<HashMap<Key, ProofRecord>>,
    /// The time and result of each boundary's last fence move. Overrides examinations that began earlier.
    moved: Mutex<HashMap<Key, (Instant, KnownFence)>>,
    /// A job has no result if it left the queue without starting.
    jobs: BackgroundJobs<Key, (SpecVersion, u64), Option<TimedExamination>>,
    runner: Arc<Runner>,
}

/// Runs examinations.
#[derive(Debug)]
struct Runner {
    permits: Semaphore,
    other_guards: Interner<OtherGuard>,
}

impl Default for Proofs {
    fn default() -> Self {
        Self {
            records: Mutex::default(),
            moved: Mutex::default(),
            jobs: BackgroundJobs::default(),
            runner: Arc::new(Runner {
                permits: Semaphore::new(MAX_CONCURRENT),
                other_guards: Interner::default(),
            }),
        }
    }
}

impl Proofs {
    /// Makes an examination due now, because the boundary changed.
    pub(crate) fn examine_now(&self, key: &Key) {
        if let Some(record) = self.records.lock().get_mut(key) {
            record.due = Instant::now();
            record.needs_reexamination = true;
            record.hurry();
        }
    }

    /// Brings the next examination forward after a failed activation, unless the proof is already gone.
    /// Activations are retried often.
    pub(crate) fn activation_failed(&self, key: &Key) {
        if let Some(record) = self.records.lock().get_mut(key).filter(|record| record.proven.is_some()) {
            record.due = record.due.min(
                record.last_started().map_or_else(Instant::now, |started| started + MIN_EXAMINATION_GAP),
            );
        }
    }

    /// Withdraws the boundary's contract at the request of an activation. Examinations that start within
    /// `timeout` cannot restore it.
    pub(crate) fn withdraw(&self, key: &Key, cause: &str, timeout: Duration) {
        if let Some(record) = self.records.lock().get_mut(key) {
            record.withdraw(cause, Instant::now() + timeout);
        }
    }

    /// Makes a withdrawal last for `duration` from now. Returns false if the contract is not withdrawn.
    pub(crate) fn hold_withdrawal(&self, key: &Key, duration: Duration) -> bool {
        let mut records = self.records.lock();
        let Some(record) = records.get_mut(key) else { return false };
        let Some(until) = &mut record.withdrawn_until else { return false };
        *until = Instant::now() + duration;
        record.due = record.due.min(*until);
        true
    }

    /// The container images that the last examination found. Empty if they are unknown.
    pub(crate) fn images(&self, boundary: &WriteBoundary) -> Vec<String> {
        current_record(&self.records.lock(), boundary)
            .and_then(|record| record.last.as_ref())
            .map_or_else(Vec::new, |examined| examined.images.clone())
    }

    /// Collects a finished examination and starts one if it is due. Returns the finished one's probe results
    /// and the requeue delay.
    pub(crate) fn drive(
        &self,
        boundary: &WriteBoundary,
        ExaminationJob {
            backend,
            owner,
            revoked,
            pod_namespace,
            moved_by,
            is_keyed,
            expect_claims_every,
            timeout,
            is_current,
        }: ExaminationJob,
        now: Timestamp,
        wake: impl FnOnce() + Send + 'static,
    ) -> (Option<Vec<api::ProbeResult>>, Duration) {
        let key = key_of(boundary);
        let version = spec_version(boundary);
        let mut records = self.records.lock();
        let entry = records.entry(key.clone()).or_insert_with(|| ProofRecord::from_boundary(boundary, now));
        entry.reset_if_outdated(boundary, now);
        entry.follow_epoch_source(is_keyed);
        entry.adopt_withdrawal(boundary);
        entry.discard_overtaken_fence(boundary);
        let mut probes = None;
        let job_id = (version, entry.round);
        match self.jobs.peek(&key, &job_id) {
            Some(Progress::Done(None)) => {
                entry.running_drill = None;
                self.jobs.forget(&key);
            }
            Some(Progress::Done(Some(examined))) => {
                let is_outdated = self.fence_after(&key, Some(examined.started)).is_some();
                probes = Some(entry.record_examination(boundary, examined, is_outdated, now));
                entry.discard_overtaken_fence(boundary);
                entry.round += 1;
                self.jobs.forget(&key);
            }
            Some(Progress::Failed(JobFailure { cause, voids_proof, .. }, wait)) => {
                if voids_proof {
                    entry.void_proof(&cause);
                }
                entry.finish_drill(|drill| drill.failure = Some(shorten(&cause, MAX_FAILURE)));
                entry.failure = Some(cause);
                entry.checked_at = entry.start.at;
                if entry.needs_reexamination && !self.jobs.is_running(&key) {
                    // The store has changed since the failure, so the backoff ends.
                    self.jobs.forget(&key);
                } else if !wait.is_zero() && entry.pending_drill(boundary).is_none() {
                    return (probes, wait);
                }
            }
            Some(Progress::Running) => {
                if entry.pending_drill(boundary).is_some() || moved_by.floor() > entry.moved_by.floor() {
                    entry.hurry();
                }
                return (probes, timeout);
            }
            None => {}
        }
        if let Some(request) = entry.pending_drill(boundary) {
            // A drill ignores the schedule and needs an examination that starts after the request. Wait for a
            // running one, because both would use the same canary.
            entry.hurry();
            if self.jobs.is_running(&key) {
                return (probes, timeout);
            }
            let generation = boundary.metadata.generation;
            let started = Instant::now();
            entry.running_drill = Some(RunningDrill { request, generation, at: now, started });
            entry.due = started;
            entry.round += 1;
            self.jobs.forget(&key);
        }
        // Keep the last known value while the lock is missing or malformed.
        let moved_by = if moved_by == MovedBy::Unknown { entry.moved_by } else { moved_by };
        if entry.moved_by != moved_by {
            if entry.is_outdated_by(moved_by, boundary) {
                entry.due = Instant::now();
                entry.needs_reexamination = self.jobs.is_running(&key);
                entry.hurry();
            }
            entry.moved_by = moved_by;
        }
        if expect_claims_every.is_some() && entry.start.at.is_none() {
            // Only an examination shows when the next claim is due, and this process has started none.
            entry.due = Instant::now();
        }
        let wait = entry.due.saturating_duration_since(Instant::now());
        if !wait.is_zero() {
            return (probes, wait);
        }
        if self.jobs.is_running(&key) {
            // The running examination predates a spec or leadership change. Its end requeues this boundary.
            return (probes, timeout);
        }
        let status = boundary.status.as_ref();
        let is_known = status.is_some_and(|status| status.fence.is_some() || status.proof.is_some());
        let fence = status.and_then(|status| status.fence.as_ref());
        let is_activated = fence.is_some_and(|fence| fence.generation == boundary.metadata.generation);
        // Any change from here on triggers another examination.
        entry.needs_reexamination = false;
        entry.start = ExaminationStart::new(status, entry.is_keyed, now);
        let examine_request = ExamineRequest {
            repair: entry.findings.guard_altered.is_some(),
            is_known,
            is_activated,
            owner,
            revoked,
            pods_in: pod_namespace,
            moved_by,
        };
        entry.dequeue = CancellationToken::new();
        let queueing = Queueing { urgency: entry.urgency, dequeue: entry.dequeue.clone(), is_current };
        let runner = Arc::clone(&self.runner);
        let work = move || async move {
            runner.examine(&*backend, &examine_request, queueing, expect_claims_every, timeout, now).await
        };
        self.jobs.get_or_start(&key, &(entry.version.clone(), entry.round), work, wake);
        (probes, timeout)
    }

    /// The evidence for a boundary's verdict.
    pub(crate) fn evidence(&self, boundary: &WriteBoundary, now: Timestamp) -> BoundaryFindings {
        let all = self.records.lock();
        let fresh;
        let record = if let Some(record) = current_record(&all, boundary) {
            record
        } else {
            fresh = ProofRecord::from_boundary(boundary, now);
            &fresh
        };
        let mut findings = record.findings.clone();
        if let Some(cause) = &record.failure {
            // Report the failed examination. Earlier evidence still counts until it expires.
            findings.inconclusive = Some(cause.clone());
            findings.examined = false;
        }
        if let Some(proof) = &mut findings.proof {
            proof.at = proof_to_publish(boundary, record.proven.as_ref(), now)
                .map_or(proof.at, |published| published.proven_at.0);
        }
        // Another replica may finish the drain first. An older reading must not contradict its active grant.
        let draining = record.draining.as_ref().filter(|(at, _)| record.last_started() < Some(*at));
        let read_at = draining.map(|(at, _)| *at).or_else(|| record.last_started());
        let moved = self.fence_after(&key_of(boundary), read_at);
        if let Some(fence) = moved.or_else(|| draining.map(|(_, fence)| Some(fence.clone()))) {
            findings.is_unfenced = fence.is_none();
            findings.fence = fence;
        }
        findings
    }

    /// Records that the fence is closed for `owner` and drains. This affects the verdict only, because
    /// `status.fence` must not show the owner before it is admitted.
    pub(crate) fn fence_draining(&self, key: &Key, owner: &Owner) {
        if let Some(record) = self.records.lock().get_mut(key) {
            record.draining = Some((Instant::now(), (owner.epoch, owner.holder().to_owned())));
        }
    }

    /// Records the success of an activation that began at `started`. An activation keeps running when its grant
    /// is replaced, so its response can arrive after that of a later epoch.
    pub(crate) fn fence_activated(&self, key: &Key, owner: &Owner, started: Instant) {
        if self.fence_after(key, Some(started)).flatten().is_none_or(|(epoch, _)| epoch <= owner.epoch) {
            self.fence_moved(key, Some((owner.epoch, owner.holder().to_owned())));
        }
    }

    /// Records that a fence was moved by an activation, or lost (`None`).
    pub(crate) fn fence_moved(&self, key: &Key, fence: KnownFence) {
        if fence.is_some()
            && let Some(record) = self.records.lock().get_mut(key)
            && let Some(TimedExamination { started, examination: found, .. }) = &record.last
            && found.fence.is_none()
        {
            // Use a delay, so that a fence that is lost repeatedly does not cause continuous examinations.
            record.due = record.due.min(*started + MIN_EXAMINATION_GAP);
        }
        self.moved.lock().insert(key.clone(), (Instant::now(), fence));
    }

    /// The fence that this process set, unless an examination has read it since.
    pub(crate) fn moved_to(&self, key: &Key) -> Option<KnownFence> {
        let examined_at = self.records.lock().get(key).and_then(ProofRecord::last_started);
        self.fence_after(key, examined_at)
    }

    /// The fence, if it was moved after `instant`.
    fn fence_after(&self, key: &Key, instant: Option<Instant>) -> Option<KnownFence> {
        let moved = self.moved.lock();
        let (at, fence) = moved.get(key)?;
        instant.is_none_or(|instant| instant < *at).then(|| fence.clone())
    }

    /// The latest fence from an activation or an examination, or `None` if this process has not seen it.
    pub(crate) fn fence(&self, key: &Key) -> Option<KnownFence> {
        self.moved_to(key).or_else(|| {
            let records = self.records.lock();
            let examined = records.get(key)?.last.as_ref()?;
            Some(examined.examination.fence.as_ref().map(Fence::owner))
        })
    }

    /// The next value of `status.proof`. An unchanged proof gets a new timestamp only after half of `maxAge`.
    pub(crate) fn proof(&self, boundary: &WriteBoundary, now: Timestamp) -> Option<api::Proof> {
        match current_record(&self.records.lock(), boundary)
            .filter(|record| record.last.is_some() || record.was_voided)
        {
            Some(record) => proof_to_publish(boundary, record.proven.as_ref(), now),
            None => boundary.status.as_ref()?.proof.clone(),
        }
    }

    /// The next value of `status.keys`.
    pub(crate) fn keys(&self, boundary: &WriteBoundary) -> Option<api::KeyFences> {
        current_record(&self.records.lock(), boundary)
            .map_or_else(|| boundary.status.as_ref()?.keys, |record| record.keys)
    }

    /// This process's last examination of the boundary, if any.
    pub(crate) fn last(&self, boundary: &WriteBoundary) -> Option<Arc<Examination>> {
        current_record(&self.records.lock(), boundary)?
            .last
            .as_ref()
            .map(|examined| Arc::clone(&examined.examination))
    }

    /// The last reading of the guard's refused-write counter, unless the status has this one or a later one.
    pub(crate) fn counter(&self, boundary: &WriteBoundary) -> Option<u64> {
        let recorded = boundary.status.as_ref().and_then(|status| status.guard_counter);
        let reading = current_record(&self.records.lock(), boundary)?.counter?;
        reading.supersedes(recorded).then_some(reading.value)
    }

    /// Whether the operator can terminate a stalled owner, or why it cannot. `None` unless the last
    /// examination found that out.
    pub(crate) fn can_terminate(&self, boundary: &WriteBoundary) -> Option<Result<(), String>> {
        let records = self.records.lock();
        let last = current_record(&records, boundary)?.last.as_ref()?;
        let fault = last.workers.cannot_terminate.clone().map(Err);
        fault.or_else(|| last.examination.unfinished.is_none().then_some(Ok(())))
    }

    /// The next `status.checkedAt` and `status.lastClaimAt`. Neither is a reason to write the status.
    pub(crate) fn times(
        &self,
        boundary: &WriteBoundary,
        recorded: &BoundaryStatusAdditions,
    ) -> BoundaryStatusAdditions {
        let records = self.records.lock();
        let record = current_record(&records, boundary);
        let time = |at: Option<Timestamp>| at.map(|at| Time(truncate_to_seconds(at)));
        let last_claim_at = record.and_then(|record| record.last.as_ref()?.workers.last_claim_at);
        BoundaryStatusAdditions {
            checked_at: time(record.and_then(|record| record.checked_at))
                .or_else(|| recorded.checked_at.clone()),
            last_claim_at: time(last_claim_at).or_else(|| recorded.last_claim_at.clone()),
        }
    }

    /// The last drill. Every active replica runs a requested drill, and the first recorded result wins.
    /// Otherwise they would overwrite each other indefinitely.
    pub(crate) fn drill(&self, boundary: &WriteBoundary) -> Option<Drill> {
        let records = self.records.lock();
        let own = records
            .get(&key_of(boundary))
            .filter(|record| !record.predates_leadership)
            .and_then(|record| record.drill.clone());
        let recorded = boundary.status.as_ref().and_then(|status| status.drill.clone());
        let is_requested = |drill: &Drill| boundary.asked_drill() == Some(&drill.request);
        let keeps_recorded = |recorded: &Drill, own: &Drill| {
            is_requested(recorded) || !is_requested(own) && recorded.began_at >= own.began_at
        };
        match (recorded, own) {
            (Some(recorded), Some(own)) if !keeps_recorded(&recorded, &own) => Some(own),
            (recorded, own) => recorded.or(own),
        }
    }

    /// The guards of other boundaries that a boundary's last examination saw.
    pub(crate) fn guards_seen_by(&self, boundary: &WriteBoundary) -> Arc<[Arc<OtherGuard>]> {
        current_record(&self.records.lock(), boundary)
            .and_then(|record| record.last.as_ref())
            .map_or_else(Arc::default, |examined| Arc::clone(&examined.other_guards))
    }

    /// The guards of other boundaries that the last examinations saw.
    pub(crate) fn other_guards(&self) -> Vec<Arc<OtherGuard>> {
        let records = self.records.lock();
        let seen = records.values().filter_map(|record| record.last.as_ref());
        let mut listed = HashSet::new();
        let guards = seen.flat_map(|examined| examined.other_guards.iter());
        guards.filter(|guard| listed.insert(Arc::as_ptr(guard))).cloned().collect()
    }

    /// The unreported results, which are kept until [`Proofs::mark_reported`]. Omits a fence reading if the
    /// fence has moved since.
    pub(crate) fn unreported(&self, key: &Key) -> UnreportedResults {
        let was_moved = self.moved_to(key).is_some();
        let unreported = self
            .records
            .lock()
            .get(key)
            .map_or_else(UnreportedResults::default, |record| record.unreported.clone());
        UnreportedResults { fence: unreported.fence.filter(|_| !was_moved), ..unreported }
    }

    /// Marks all results as reported and `status` as recorded.
    pub(crate) fn mark_reported(&self, key: &Key, status: &WriteBoundaryStatus) {
        if let Some(record) = self.records.lock().get_mut(key) {
            record.unreported = UnreportedResults::default();
            record.published_at = status.proof.as_ref().map(|proof| proof.proven_at.0);
            record.last_recorded = Some(StatusDigest::new(status));
            record.conflict = None;
            let recorded = status.guard_counter;
            record
                .counter
                .take_if(|reading| recorded == Some(reading.value) || !reading.supersedes(recorded));
        }
    }

    /// Whether `next` may replace the recorded status.
    ///
    /// A status from another replica may be based on a newer examination, so it is kept until this process
    /// has examined the boundary again, or for one interval. A fault is written immediately, unless the
    /// boundary was proven since or another replica replaced that fault with a different one.
    pub(crate) fn may_record(
        &self,
        boundary: &WriteBoundary,
        next: &WriteBoundaryStatus,
        now: Timestamp,
    ) -> bool {
        let mut records = self.records.lock();
        let Some(record) = records.get_mut(&key_of(boundary)) else { return true };
        let recorded = boundary
            .status
            .as_ref()
            .filter(|status| status.observed_generation == boundary.metadata.generation);
        let Some(recorded) = recorded.filter(|recorded| *recorded != next) else { return true };
        let recorded_as = StatusDigest::new(recorded);
        let last_recorded = record.last_recorded.as_ref();
        if last_recorded == Some(&recorded_as) {
            return true;
        }
        let is_unreachable =
            |status: &WriteBoundaryStatus| is_false(&status.conditions, on_boundary::REACHABLE);
        let theirs = recorded_as.verdict;
        let fence = recorded_as.fence;
        let own = verdict_and_reason(next);
        // A replica that overwrote this process's status had seen it, so its rolled-back fence or different
        // fault is a later observation.
        let rolled_back = fence < fence_epoch(next)
            && last_recorded.is_some_and(|last_recorded| fence < last_recorded.fence);
        let is_repeated = reports_fault(recorded)
            && last_recorded.is_some_and(|last_recorded| last_recorded.verdict == own);
        let reports_outage = is_unreachable(next) && !is_unreachable(recorded);
        if theirs == own && (reports_outage || !is_equivalent(recorded, next)) && !rolled_back {
            return true;
        }
        let proven = recorded
            .proof
            .as_ref()
            .and_then(|proof| Duration::try_from(now.duration_since(proof.proven_at.0)).ok());
        let is_proven_since =
            record.last_started().is_some_and(|started| proven.is_some_and(|age| age < started.elapsed()));
        if theirs != own && reports_fault(next) && !is_proven_since && !is_repeated {
            return true;
        }
        let interval = interval(&boundary.spec);
        let since = match &record.conflict {
            Some((before, since)) if *before == theirs => *since,
            _ => record.conflict.insert((theirs.clone(), Instant::now())).1,
        };
        if since.elapsed() >= interval || record.last_started().is_some_and(|started| started > since) {
            return true;
        }
        // At most once per interval, so that replicas that keep disagreeing do not examine continuously.
        if (theirs != own || rolled_back) && record.reexamined_at.is_none_or(|at| at.elapsed() > interval) {
            record.due = Instant::now();
            record.needs_reexamination = true;
            record.reexamined_at = Some(Instant::now());
        }
        false
    }

    /// The next value of `status.observed`.
    pub(crate) fn observed(&self, boundary: &WriteBoundary) -> Option<api::Observed> {
        let recorded = boundary.status.as_ref().and_then(|status| status.observed.clone());
        let records = self.records.lock();
        let Some(examined) = records.get(&key_of(boundary)).and_then(|record| record.last.as_ref()) else {
            return recorded;
        };
        let counted = examined.observed.clone().filter(|_| boundary.spec.observes())?;
        Some(observed_writes::next(recorded, counted, refresh_interval(&boundary.spec)))
    }

    /// Discards this process's evidence in favour of the boundaries' statuses, but keeps the counts of
    /// unreported refused writes. Running examinations stay tracked, because a concurrent one would use the
    /// same canary.
    pub(crate) fn reset_caches(&self) {
        for record in self.records.lock().values_mut() {
            let unreported =
                UnreportedResults { refused: record.unreported.refused, ..UnreportedResults::default() };
            *record = ProofRecord {
                predates_leadership: true,
                last: None,
                proven: None,
                running_drill: None,
                conflict: None,
                unreported,
                ..record.clone()
            };
        }
        self.moved.lock().clear();
    }

    /// Drops all state of a deleted boundary. A new boundary of the same name waits for the running
    /// examination, because both would use the same canary.
    pub(crate) fn forget(&self, key: &Key) {
        if let Some(record) = self.records.lock().remove(key) {
            record.dequeue.cancel();
        }
        self.moved.lock().remove(key);
        self.jobs.abandon(key);
    }
}

/// How an examination waits in its backend's queue.
struct Queueing {
    urgency: Urgency,
    dequeue: CancellationToken,
    is_current: Box<dyn FnOnce() -> bool + Send>,
}

impl Runner {
    /// Runs one examination once the backend has capacity and a permit is available.
    async fn examine(
        &self,
        backend: &dyn Backend,
        request: &ExamineRequest,
        Queueing { urgency, dequeue, is_current }: Queueing,
        expect_claims_every: Option<ShortDuration>,
        timeout: Duration,
        now: Timestamp,
    ) -> Result<Option<TimedExamination>, JobFailure> {
        let Some(report) = dequeue.run_until_cancelled(backend.queue_report(request, urgency)).await else {
            return Ok(None);
        };
        let _permit = self.permits.acquire().await.map_err(|error| JobFailure::from(error.to_string()))?;
        // It may install a guard, which must not happen for a boundary or a lock that is gone.
        if !is_current() {
            return Ok(None);
        }
        let started = Instant::now();
        match tokio::time::timeout(timeout, report).await {
            Ok(Ok(mut report)) => {
                let workers = WorkerFindings {
                    check_claims_after: expect_claims_every
                        .map(|expected| check_claims(&mut report, expected, now)),
                    last_claim_at: report.last_claim_at,
                    cannot_terminate: report.cannot_terminate.take(),
                };
                let others = std::mem::take(&mut report.examination.others);
                Ok(Some(TimedExamination {
                    started,
                    duration: started.elapsed(),
                    observed: observed_writes::summarize(&report, now),
                    examination: Arc::new(report.examination),
                    other_guards: others.into_iter().map(|guard| self.other_guards.intern(guard)).collect(),
                    voids_proof: report.voids_proof,
                    unproven_reason: report.unproven_reason,
                    images: report.images,
                    keys: report.keys,
                    workers,
                }))
            }
            Ok(Err(error)) => Err(JobFailure {
                voids_proof: matches!(error, ExamineError::VoidsProof(_)),
                ..error.to_string().into()
            }),
            Err(_) => Err(BackendError::TimedOut(timeout).to_string().into()),
        }
    }
}

/// The time between two examinations while claims are overdue or could not be read.
const CLAIMS_POLL: Duration = Duration::from_mins(1);

/// Adds the limit `NoClaimSeen` if claims are overdue, and returns the time after which they must be read
/// again. An incomplete examination may not have read them, and keeps the earlier limits.
fn check_claims(report: &mut Report, expected: ShortDuration, now: Timestamp) -> Duration {
    if report.examination.unfinished.is_some() {
        return CLAIMS_POLL;
    }
    match claims::assess(expected, report.last_claim_at, now) {
        Claims::Recent(remaining) => remaining,
        Claims::Overdue(detail) => {
            let limits = &mut report.examination.limits;
            if limits.iter().all(|limit| limit.name != LimitName::NoClaimSeen) {
                limits.push(NamedLimit { name: LimitName::NoClaimSeen, detail });
            }
            CLAIMS_POLL
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::future::BoxFuture;
    use k8s_openapi::jiff::SignedDuration;
    use serde_json::json;

    use super::*;
    use crate::{
        api::DRILL_ANNOTATION,
        backends::memory::{Behaviour, Memory},
        boundary::{Activation, Observation, QueuedReport},
    };

    /// An examination keeps running across a leadership change, and the next one waits for it because both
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
            let work = ExaminationJob {
                expect_claims_every: None,
                is_current: Box::new(|| true),
                backend: Arc::new(db.clone()),
                owner: None,
                revoked: None,
                pod_namespace: None,
                moved_by: MovedBy::Operator,
                is_keyed: Some(false),
                timeout,
            };
            proofs.drive(&boundary, work, Timestamp::now(), || ())
        };
        let key = key_of(&boundary);
        drive();
        // Lets it leave the queue.
        tokio::task::yield_now().await;
        proofs.records.lock().get_mut(&key).unwrap().unreported.refused = 3;
        proofs.reset_caches();
        drive();
        db.behave(Behaviour::Honest);
        proofs.jobs.wait_until_idle(std::slice::from_ref(&key), timeout).await;
        assert_eq!((db.examinations(), proofs.unreported(&key).refused), (1, 3));
        assert!(proofs.last(&boundary).is_none(), "the earlier examination is discarded");
        drive();
        proofs.jobs.wait_until_idle(std::slice::from_ref(&key), timeout).await;
        drive();
        assert!(proofs.last(&boundary).is_some() && db.examinations() == 2);
    }

    /// A backend whose queue of routine examinations never moves.
    #[derive(Debug)]
    struct Congested(Memory);

    impl Backend for Congested {
        fn observe(&self) -> BoxFuture<'_, Result<Observation, BackendError>> {
            self.0.observe()
        }

        fn activate<'a>(&'a self, owner: &'a Owner) -> BoxFuture<'a, Result<Activation, BackendError>> {
            self.0.activate(owner)
        }

        fn examine<'a>(
            &'a self,
            request: &'a ExamineRequest,
        ) -> BoxFuture<'a, Result<Examination, BackendError>> {
            self.0.examine(request)
        }

        fn queue_report<'a>(
            &'a self,
            request: &'a ExamineRequest,
            urgency: Urgency,
        ) -> BoxFuture<'a, QueuedReport<'a>> {
            if urgency == Urgency::Routine {
                Box::pin(std::future::pending())
            } else {
                self.0.queue_report(request, urgency)
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_overtakes_the_queue_and_an_outdated_examination_does_not_start() {
        let (proofs, db, timeout) = (Proofs::default(), Memory::default(), Duration::from_secs(30));
        let spec = json!({"lockRef": {"name": "a"}, "type": "Postgres"});
        let boundary: WriteBoundary = serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap();
        let key = key_of(&boundary);
        let drive = async |is_current: bool| {
            let work = ExaminationJob {
                expect_claims_every: None,
                is_current: Box::new(move || is_current),
                backend: Arc::new(Congested(db.clone())),
                owner: None,
                revoked: None,
                pod_namespace: None,
                moved_by: MovedBy::Operator,
                is_keyed: Some(false),
                timeout,
            };
            proofs.drive(&boundary, work, Timestamp::now(), || ());
            proofs.jobs.wait_until_idle(std::slice::from_ref(&key), timeout * 2).await;
            (proofs.jobs.is_running(&key), db.examinations())
        };
        assert_eq!(drive(true).await, (true, 0), "the timeout does not count the time in the queue");
        proofs.examine_now(&key);
        assert_eq!(drive(true).await, (false, 0), "it leaves the queue");
        assert_eq!(drive(false).await, (false, 0));
        assert_eq!(drive(true).await, (false, 1));
    }

    #[test]
    fn draining_fence_replaces_only_older_evidence_and_is_not_published() {
        let spec = json!({"lockRef": {"name": "a"}, "type": "ServiceAccount"});
        let boundary: WriteBoundary = serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap();
        let key = key_of(&boundary);
        let proofs = Proofs::default();
        proofs.records.lock().insert(key.clone(), ProofRecord::from_boundary(&boundary, Timestamp::now()));
        let evidence = || proofs.evidence(&boundary, Timestamp::now()).fence.map(|(epoch, _)| epoch.get());
        let previous = Some((1.try_into().unwrap(), "a".to_owned()));
        proofs.fence_moved(&key, previous.clone());
        proofs.fence_draining(&key, &Owner::nobody(2.try_into().unwrap()));
        assert_eq!((evidence(), proofs.fence(&key)), (Some(2), Some(previous)));
        proofs.fence_moved(&key, None);
        assert_eq!(evidence(), None);
    }

    #[test]
    fn late_response_of_an_earlier_activation_does_not_lower_the_fence() {
        let (proofs, key) = (Proofs::default(), Key::new("n", "db"));
        let activate = |epoch: u64, started| {
            proofs.fence_activated(&key, &Owner::nobody(epoch.try_into().unwrap()), started);
            proofs.fence(&key).flatten().map(|(epoch, _)| epoch.get())
        };
        let started = Instant::now().checked_sub(Duration::from_secs(1)).unwrap();
        assert_eq!(activate(5, started), Some(5));
        assert_eq!(activate(4, started), Some(5));
        assert_eq!(activate(4, Instant::now()), Some(4), "the store and the cluster were restored");
    }

    #[test]
    fn first_recorded_drill_result_wins() {
        let drill = |request: &str, second: u8| json!({"request": request, "beganAt": format!("2026-12-01T00:00:0{second}Z"), "tookMicroseconds": 1});
        for (recorded, own, keeps_recorded) in [
            (drill("now", 1), drill("now", 2), true),
            (drill("now", 1), drill("before", 2), true),
            (drill("before", 2), drill("now", 1), false),
            (drill("before", 1), drill("later", 2), false),
            (drill("later", 2), drill("before", 1), true),
        ] {
            let boundary: WriteBoundary = serde_json::from_value(
                json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
                "metadata": {"name": "db", "namespace": "n", "annotations": {DRILL_ANNOTATION: "now"}},
                "spec": {"lockRef": {"name": "a"}, "type": "Postgres"}, "status": {"drill": recorded}}),
            )
            .unwrap();
            let (proofs, own): (Proofs, Drill) = (Proofs::default(), serde_json::from_value(own).unwrap());
            let record = ProofRecord {
                drill: Some(own.clone()),
                ..ProofRecord::from_boundary(&boundary, Timestamp::now())
            };
            proofs.records.lock().insert(key_of(&boundary), record);
            assert_eq!(proofs.drill(&boundary) != Some(own), keeps_recorded, "{boundary:?}");
        }
    }

    /// An examination that predates another replica's status is no evidence against it.
    #[tokio::test]
    async fn status_from_another_replica_is_kept_until_the_next_examination() {
        let status = |verdict: &str, reason: &str| -> WriteBoundaryStatus {
            serde_json::from_value(json!({"observedGeneration": 1, "verdict": verdict, "reason": reason}))
                .unwrap()
        };
        let now = Timestamp::now();
        // Adds a proof that is `age` seconds old.
        let dated = |status: &WriteBoundaryStatus, age: i64| -> WriteBoundaryStatus {
            let proof = json!({"provenAt": (now - SignedDuration::from_secs(age)).to_string(), "server": "", "guard": ""});
            WriteBoundaryStatus { proof: serde_json::from_value(proof).unwrap(), ..status.clone() }
        };
        let proven = status("Proven", "AllProbesPassed");
        let proofs = Proofs::default();
        let db = Memory::default();
        let boundary = |recorded: &WriteBoundaryStatus| -> WriteBoundary {
            serde_json::from_value(json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
                "metadata": {"name": "db", "namespace": "n", "uid": "u", "generation": 1},
                "spec": {"lockRef": {"name": "a"}, "type": "Postgres"}, "status": recorded}))
            .unwrap()
        };
        let key = key_of(&boundary(&proven));
        let timeout = Duration::from_mins(1);
        let examine = async || {
            proofs.records.lock().get_mut(&key).into_iter().for_each(|record| record.due = Instant::now());
            for _ in 0..2 {
                let work = ExaminationJob {
                    expect_claims_every: None,
                    is_current: Box::new(|| true),
                    backend: Arc::new(db.clone()),
                    owner: None,
                    revoked: None,
                    pod_namespace: None,
                    moved_by: MovedBy::Operator,
                    is_keyed: Some(false),
                    timeout,
                };
                proofs.drive(&boundary(&proven), work, Timestamp::now(), || ());
                proofs.jobs.wait_until_idle(std::slice::from_ref(&key), timeout).await;
            }
        };
        examine().await;
        let may = |recorded: &WriteBoundaryStatus, next: &WriteBoundaryStatus| {
            proofs.may_record(&boundary(recorded), next, now)
        };
        for found in [
            "BypassFound",
            "LimitNotAccepted",
            "ProofExpired",
            "Inconclusive",
            "NotActivated",
            "ProofPending",
        ] {
            let theirs = status("Unproven", found);
            assert!(!may(&theirs, &proven), "{found}");
            examine().await;
            assert!(may(&theirs, &proven), "{found}");
            proofs.mark_reported(&key, &proven);
        }
        // A replica may always replace its own status.
        assert!(may(&proven, &status("Unproven", "NotActivated")));
        // A fault is reported immediately, unless the boundary was proven after it was found.
        let theirs = status("RiskAccepted", "RiskAccepted");
        let fault = status("Violated", "ProbeFailed");
        assert!(!may(&theirs, &status("Unproven", "NotActivated")));
        proofs.records.lock().get_mut(&key).and_then(|record| record.last.as_mut()).unwrap().started -=
            Duration::from_secs(10);
        assert!(may(&theirs, &fault) && may(&dated(&theirs, 60), &fault));
        assert!(!may(&dated(&theirs, 0), &fault));
        examine().await;
        assert!(may(&dated(&theirs, 0), &fault));
        // A different proof timestamp is deferred. A higher fence is not.
        proofs.mark_reported(&key, &fault);
        let later = dated(&proven, 0);
        assert!(!may(&later, &proven));
        let moved = WriteBoundaryStatus {
            fence: serde_json::from_value(json!({"epoch": 7, "holder": "x"})).unwrap(),
            ..later.clone()
        };
        assert!(may(&later, &moved) && !may(&moved, &later));
        // Only one of two replicas insists if the other read the fence during its activation.
        let moving = WriteBoundaryStatus {
            fence: serde_json::from_value(json!({"epoch": 7, "holder": ""})).unwrap(),
            ..later.clone()
        };
        assert!(may(&moving, &moved) && !may(&moved, &moving));
        // After the higher fence is recorded, a replica that reports the old one has examined a restored
        // database.
        proofs.mark_reported(&key, &moved);
        assert!(!may(&later, &moved));
        examine().await;
        assert!(may(&later, &moved));
        // Replicas do not alternate between two faults, but a fault does replace `Proven`.
        let other = status("Unproven", "Inconclusive");
        assert!(may(&other, &fault));
        proofs.mark_reported(&key, &fault);
        assert!(!may(&other, &fault) && may(&proven, &fault));
        examine().await;
        assert!(may(&other, &fault));
    }
}

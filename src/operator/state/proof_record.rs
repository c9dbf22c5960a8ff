//! The examination schedule, results and proof of one boundary.

use std::{collections::HashMap, sync::Arc, time::Duration};

use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::Time,
    jiff::{SignedDuration, Timestamp},
};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{counter_reading::CounterReading, schedule::next_slot};
use crate::{
    api::{
        self, BoundaryVerdict, Drill, ProofSchedule, WriteBoundary, WriteBoundarySpec, WriteBoundaryStatus,
        conditions::reason,
    },
    backends::mysql::has_outdated_proof,
    boundary::{
        Fence, MovedBy, Urgency,
        proof::{self, Examination, OtherGuard, ProbeResults, Proven, conclude},
    },
    epoch::Epoch,
    operator::objects::{
        fingerprint::fingerprint,
        key::{Key, SpecVersion, key_of, spec_version},
    },
    util::text::{shorten, truncate_to_seconds},
    verdict::{
        boundary::MAX_CLOCK_SKEW,
        evidence::{BoundaryFindings, from_status},
        service_account::gives_contract,
    },
};

/// The delay before repeating an examination during which the boundary changed.
const REEXAMINE_DELAY: Duration = Duration::from_secs(1);
/// The minimum time from one examination to an early one that a new fence or a failed activation triggers.
pub(super) const MIN_EXAMINATION_GAP: Duration = Duration::from_secs(5);
/// The delay before an altered guard is reinstalled: long enough for the finding to be visible, short enough
/// to limit the exposure.
const REPAIR_DELAY: Duration = Duration::from_secs(10);

/// The interval between examinations while only a drain delays the proof.
const DRAIN_POLL: Duration = Duration::from_secs(2);

/// Maximum length in bytes of a drill's failure message. Keeps a status under 8 KiB.
pub(super) const MAX_FAILURE: usize = 240;

/// An examination with its start time and duration.
#[derive(Clone, Debug)]
pub(crate) struct TimedExamination {
    /// When it left the backend's queue.
    pub(super) started: Instant,
    pub(super) duration: Duration,
    /// The examination, without the guards of other boundaries.
    pub(super) examination: Arc<Examination>,
    pub(super) other_guards: Arc<[Arc<OtherGuard>]>,
    /// The counts for `status.observed`.
    pub(super) observed: Option<api::Observed>,
    /// Whether it ended early for a reason that voids the last proof.
    pub(super) voids_proof: bool,
    /// The backend's reason for the missing proof, if it is more specific than `Inconclusive`.
    pub(super) unproven_reason: Option<&'static str>,
    /// The container images of a fenced ServiceAccount's pods.
    pub(super) images: Vec<String>,
    /// The fences per key, if the database issues the lock's epochs and they were read.
    pub(super) keys: Option<api::KeyFences>,
    pub(super) workers: WorkerFindings,
}

/// What an examination found out about the lock's workers.
#[derive(Clone, Debug, Default)]
pub(super) struct WorkerFindings {
    /// When the guard last admitted a write with a valid claim.
    pub(super) last_claim_at: Option<Timestamp>,
    /// The time after which the claims must be read again, if the spec expects them regularly.
    pub(super) check_claims_after: Option<Duration>,
    /// Why the operator cannot terminate a stalled owner.
    pub(super) cannot_terminate: Option<String>,
}

/// The time at which an examination was started, and what the status showed then. Another replica may record
/// later readings while it runs.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ExaminationStart {
    pub(super) at: Option<Timestamp>,
    pub(super) epoch: Option<Epoch>,
    pub(super) counter: Option<u64>,
}

impl ExaminationStart {
    pub(super) fn new(status: Option<&WriteBoundaryStatus>, is_keyed: bool, now: Timestamp) -> Self {
        Self {
            at: Some(now),
            // The highest epoch of all keys cannot be compared with the fence of another kind of guard.
            epoch: status.filter(|status| !is_keyed || status.keys.is_some()).and_then(fence_epoch),
            counter: status.and_then(|status| status.guard_counter),
        }
    }
}

/// The epoch and holder of a fence as last read or set. `None` means that the boundary has no fence.
pub(crate) type KnownFence = Option<(Epoch, String)>;

/// The verdict and the reason of a status.
pub(super) type VerdictAndReason = (Option<BoundaryVerdict>, Option<String>);

/// Extracts the verdict and the reason from a status.
pub(super) fn verdict_and_reason(status: &WriteBoundaryStatus) -> VerdictAndReason {
    (status.verdict, status.reason.clone())
}

/// The fence epoch in a status.
pub(super) fn fence_epoch(status: &WriteBoundaryStatus) -> Option<Epoch> {
    status.fence.as_ref().map(|fence| fence.epoch)
}

/// A digest of a status, used to recognise it later.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StatusDigest {
    hash: u64,
    pub(super) verdict: VerdictAndReason,
    pub(super) fence: Option<Epoch>,
}

impl StatusDigest {
    pub(super) fn new(status: &WriteBoundaryStatus) -> Self {
        Self {
            hash: fingerprint(serde_json::to_vec(status).unwrap_or_default()),
            verdict: verdict_and_reason(status),
            fence: fence_epoch(status),
        }
    }
}

/// Whether two statuses differ only in details that vary between replicas, such as messages, timestamps and
/// counter readings.
pub(super) fn is_equivalent(recorded: &WriteBoundaryStatus, next: &WriteBoundaryStatus) -> bool {
    let conditions = next.conditions.clone();
    let proof = next.proof.clone();
    let limits = next.limits.clone();
    // A lower fence in `next` means that this replica has not read it since another client moved it.
    // Within an epoch the holder decides, or both replicas would insist: a fence that was read during its
    // activation has the new epoch, but no holder yet.
    let [ours, theirs] =
        [next, recorded].map(|status| status.fence.as_ref().map(|fence| (fence.epoch, &fence.holder)));
    let fence = if ours < theirs { &next.fence } else { &recorded.fence };
    let coverage = next.coverage.clone();
    WriteBoundaryStatus {
        conditions,
        proof,
        limits,
        coverage,
        guard_counter: next.guard_counter,
        keys: next.keys,
        fence: fence.clone(),
        ..recorded.clone()
    } == *next
}

/// The examination state of one boundary.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(super) struct ProofRecord {
    pub(super) version: SpecVersion,
    /// The sequence number of the examination, so that each is started once.
    pub(super) round: u64,
    pub(super) due: Instant,
    /// The last examination that returned a report.
    pub(super) last: Option<TimedExamination>,
    /// The evidence for the verdict.
    pub(super) findings: BoundaryFindings,
    pub(super) proven: Option<Proven>,
    /// The error of the last examination, if it failed.
    pub(super) failure: Option<String>,
    /// The drill that the running examination belongs to.
    pub(super) running_drill: Option<RunningDrill>,
    /// The last drill that ended.
    pub(super) drill: Option<Drill>,
    /// The last reading of the guard's refused-write counter.
    pub(super) refused: Option<u64>,
    /// Whether a failed examination voided the proof. The status must then drop it, even if no examination
    /// has succeeded yet.
    pub(super) was_voided: bool,
    /// Set while the contract is withdrawn. Only an examination that starts after this time restores it.
    pub(super) withdrawn_until: Option<Instant>,
    /// The epoch and holder at which an activation last found the fence closed and draining, and when.
    pub(super) draining: Option<(Instant, (Epoch, String))>,
    /// The date of the proof in the boundary's status when this process last saw it.
    pub(super) published_at: Option<Timestamp>,
    /// The status that this process recorded last, or agreed with.
    pub(super) last_recorded: Option<StatusDigest>,
    /// The verdict and reason of a conflicting status from another replica, and when it was first seen.
    pub(super) conflict: Option<(VerdictAndReason, Instant)>,
    /// The last time that a conflicting status triggered an early examination.
    pub(super) reexamined_at: Option<Instant>,
    /// Results that have not been reported yet.
    pub(super) unreported: UnreportedResults,
    /// Whether the boundary changed in a way that a running examination may have missed.
    pub(super) needs_reexamination: bool,
    /// The urgency of the next or running examination.
    pub(super) urgency: Urgency,
    /// Takes a routine examination out of the backend's queue. It has no effect once that has started.
    pub(super) dequeue: CancellationToken,
    /// Whether this record predates a leadership change.
    pub(super) predates_leadership: bool,
    /// The party that moves the fence, according to the last known state of the lock.
    pub(super) moved_by: MovedBy,
    /// Whether the evidence is about a guard whose database issues the lock's epochs.
    pub(super) is_keyed: bool,
    /// The last reading of that guard's fences per key.
    pub(super) keys: Option<api::KeyFences>,
    /// The start of the latest examination.
    pub(super) start: ExaminationStart,
    /// The start time of the last examination that ended, with or without a report.
    pub(super) checked_at: Option<Timestamp>,
    /// The last reading of the refused-write counter, until the status includes it.
    pub(super) counter: Option<CounterReading>,
    /// Whether the last examination read a fence below the one that the status showed at its start.
    pub(super) found_rollback: bool,
}

/// A running drill.
#[derive(Clone, Debug)]
pub(super) struct RunningDrill {
    pub(crate) request: String,
    pub(crate) generation: Option<i64>,
    pub(crate) at: Timestamp,
    pub(crate) started: Instant,
}

/// Examination results to report once. They are kept until a reconcile has recorded the status.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct UnreportedResults {
    /// The number of newly refused writes.
    pub(crate) refused: u64,
    /// The fence that was read, or `None` if there is no new reading.
    pub(crate) fence: Option<KnownFence>,
    /// The reason why the previous proof is void.
    pub(crate) void: Option<String>,
}

/// The record for the boundary's current generation, unless it predates a leadership change.
pub(super) fn current_record<'a>(
    all: &'a HashMap<Key, ProofRecord>,
    boundary: &WriteBoundary,
) -> Option<&'a ProofRecord> {
    all.get(&key_of(boundary))
        .filter(|entry| entry.version == spec_version(boundary) && !entry.predates_leadership)
}

/// Whether the boundary's status contains a proof.
pub(crate) fn has_published_proof(boundary: &WriteBoundary) -> bool {
    boundary.status.as_ref().is_some_and(|status| status.proof.is_some())
}

/// The interval between examinations of a boundary.
pub(crate) fn interval(spec: &WriteBoundarySpec) -> Duration {
    spec.proof
        .as_ref()
        .and_then(|schedule| schedule.interval)
        .unwrap_or(ProofSchedule::DEFAULT_INTERVAL)
        .get()
}

/// Half of `proof.maxAge`: the minimum interval between status writes that only refresh a timestamp.
pub(super) fn refresh_interval(spec: &WriteBoundarySpec) -> Duration {
    ProofSchedule::max_age_of(spec.proof.as_ref()) / 2
}

impl ProofRecord {
    /// Initialises a record from the boundary's status, as at start-up.
    pub(super) fn from_boundary(boundary: &WriteBoundary, now: Timestamp) -> Self {
        let status = boundary.status.as_ref();
        let evidence = status.filter(|_| !has_outdated_proof(boundary));
        let is_current =
            status.is_some_and(|status| status.observed_generation == boundary.metadata.generation);
        let (findings, is_good) = evidence.filter(|_| is_current).map_or_else(Default::default, from_status);
        let proven = evidence.and_then(|status| status.proof.as_ref()).map(Proven::recorded);
        // A proof dated in the future has no valid age and is repeated.
        let age = proven.as_ref().and_then(|proven| Duration::try_from(now.duration_since(proven.at)).ok());
        // A valid proof keeps its schedule. Otherwise, examine the boundary now.
        let wait = age
            .filter(|_| is_good)
            .map_or(Duration::ZERO, |age| interval(&boundary.spec).saturating_sub(age));
        let keys = status.and_then(|status| status.keys);
        Self {
            version: spec_version(boundary),
            round: 0,
            due: Instant::now() + wait,
            last: None,
            findings,
            proven,
            failure: None,
            running_drill: None,
            drill: status.and_then(|status| status.drill.clone()),
            refused: None,
            was_voided: false,
            withdrawn_until: None,
            draining: None,
            published_at: None,
            last_recorded: None,
            conflict: None,
            reexamined_at: None,
            unreported: UnreportedResults::default(),
            needs_reexamination: false,
            urgency: Urgency::Routine,
            dequeue: CancellationToken::new(),
            predates_leadership: false,
            moved_by: MovedBy::Unknown,
            is_keyed: keys.is_some(),
            keys,
            start: ExaminationStart::default(),
            checked_at: None,
            counter: None,
            found_rollback: false,
        }
    }

    /// Discards the evidence after a change of leadership or of the spec, but keeps the counters.
    pub(super) fn reset_if_outdated(&mut self, boundary: &WriteBoundary, now: Timestamp) {
        if self.predates_leadership || self.version != spec_version(boundary) {
            self.dequeue.cancel();
        }
        if self.predates_leadership {
            let Self { round, refused, unreported, .. } = self.clone();
            *self = Self { round: round + 1, refused, unreported, ..Self::from_boundary(boundary, now) };
        } else if self.version != spec_version(boundary) {
            let Self { round, drill, refused, unreported, .. } = self.clone();
            *self = Self { round, drill, refused, unreported, ..Self::from_boundary(boundary, now) };
            self.due = Instant::now();
            self.findings = BoundaryFindings::default();
        }
    }

    /// Discards the proof and any running examination if the lock has changed to or from `epochs: Database`,
    /// which needs another guard.
    pub(super) fn follow_epoch_source(&mut self, is_keyed: Option<bool>) {
        if is_keyed.is_none_or(|is_keyed| is_keyed == self.is_keyed) {
            return;
        }
        self.is_keyed = !self.is_keyed;
        self.void_proof("the lock's source of epochs changed");
        self.keys = None;
        self.running_drill = None;
        self.hurry();
        self.round += 1;
        self.due = Instant::now();
    }

    /// Discards the proof, because a failed examination showed that the store has changed.
    pub(super) fn void_proof(&mut self, cause: &str) {
        if self.proven.take().is_some() {
            self.unreported.void = Some(format!("the last proof no longer counts: {cause}"));
        }
        self.findings.proof = None;
        self.was_voided = true;
    }

    /// Discards the proof, and any proof from an examination that starts before `until`.
    pub(super) fn withdraw(&mut self, cause: &str, until: Instant) {
        if self.findings.proof.as_ref().is_some_and(|proof| proof.void.is_none()) {
            self.findings.inconclusive = Some(cause.to_owned());
        } else {
            // No valid proof is lost, so there is nothing to warn about.
            self.proven = None;
        }
        self.void_proof(cause);
        self.withdrawn_until = self.withdrawn_until.max(Some(until));
        self.due = self.due.min(until);
    }

    /// Follows another replica that withdrew the contract, instead of republishing this process's proof.
    pub(super) fn adopt_withdrawal(&mut self, boundary: &WriteBoundary) {
        let was_published = self.published_at.is_some();
        self.published_at =
            boundary.status.as_ref().and_then(|status| Some(status.proof.as_ref()?.proven_at.0));
        if was_published
            && self.published_at.is_none()
            && self.proven.is_some()
            && boundary.spec.service_account.is_some()
        {
            self.withdraw("another operator replica withdrew the proof", Instant::now());
        }
    }

    /// Discards an unreported reading of the fence if another replica has recorded a higher fence since that
    /// examination began. A restore in the same moment would look alike, so the boundary is examined again.
    pub(super) fn discard_overtaken_fence(&mut self, boundary: &WriteBoundary) {
        let is_overtaken =
            |fence: &mut KnownFence| is_rolled_back(boundary, fence.as_ref().map(|(epoch, _)| *epoch));
        if !self.found_rollback && self.unreported.fence.take_if(is_overtaken).is_some() {
            self.due = self.due.min(Instant::now() + REEXAMINE_DELAY);
        }
    }

    /// Applies a withdrawal and the backend's reason to the examination that was just recorded.
    fn restrict_proof(&mut self, timed: &TimedExamination) {
        let retry_after = match timed.unproven_reason {
            Some(reason) => {
                self.findings
                    .set_unproven(reason, timed.examination.unfinished.as_deref().unwrap_or_default());
                if reason == reason::DRAINING { DRAIN_POLL } else { REPAIR_DELAY }
            }
            None if self.withdrawn_until.is_some_and(|until| timed.started <= until) => DRAIN_POLL,
            None => {
                self.withdrawn_until.take_if(|_| self.proven.is_some());
                return;
            }
        };
        self.proven = None;
        self.findings.proof = None;
        self.due = self.due.min(Instant::now() + retry_after);
    }

    /// Makes the next examination urgent, also if it is already queued.
    pub(super) fn hurry(&mut self) {
        if std::mem::replace(&mut self.urgency, Urgency::Urgent) == Urgency::Routine {
            self.dequeue.cancel();
        }
    }

    /// The start time of the last examination.
    pub(super) fn last_started(&self) -> Option<Instant> {
        self.last.as_ref().map(|examined| examined.started)
    }

    /// Whether a change of the lock requires a new examination: its coordinator changed to or from a Lease, a
    /// user raised the floor, or a new owner took the fence of another boundary.
    pub(super) fn is_outdated_by(&self, moved_by: MovedBy, boundary: &WriteBoundary) -> bool {
        let examined =
            self.last.as_ref().map(|examined| examined.examination.fence.as_ref().map(|fence| fence.epoch));
        let fence =
            examined.unwrap_or_else(|| boundary.status.as_ref()?.fence.as_ref().map(|fence| fence.epoch));
        let is_raised = self.last.is_some() && moved_by.floor() != self.moved_by.floor();
        is_raised || self.is_behind(moved_by, fence)
    }

    /// Whether the boundary has yet to reach the lock's floor or its newest owner.
    fn is_behind(&self, moved_by: MovedBy, fence: Option<Epoch>) -> bool {
        if self.is_keyed {
            // Takes may pass the floor's value before it is applied.
            return self.keys.map_or(0, |keys| keys.applied_floor) < moved_by.floor().unwrap_or_default();
        }
        fence < moved_by.newest()
    }

    /// The boundary's drill request, unless that drill has already started or finished.
    pub(super) fn pending_drill(&self, boundary: &WriteBoundary) -> Option<String> {
        let begun = self.running_drill.as_ref().map(|running_drill| &running_drill.request);
        let finished = self.drill.as_ref().map(|drill| &drill.request);
        boundary
            .asked_drill()
            .map(str::to_owned)
            .filter(|requested| begun != Some(requested) && finished != Some(requested))
    }

    /// Completes the running drill, if any. `fill_drill` fills in its result.
    pub(super) fn finish_drill(&mut self, fill_drill: impl FnOnce(&mut Drill)) {
        let Some(RunningDrill { request, generation, at, started }) = self.running_drill.take() else {
            return;
        };
        let mut drill = Drill {
            request,
            generation,
            began_at: Time(truncate_to_seconds(at)),
            took_microseconds: proof::micros(started.elapsed()),
            server: None,
            activation_microseconds: None,
            failure: None,
            probes: Vec::new(),
            refused: None,
            last_refused: None,
        };
        fill_drill(&mut drill);
        self.drill = Some(drill);
    }

    /// Records an examination. `is_outdated` means that an activation moved the fence after the examination
    /// began. Returns the result of each probe.
    pub(super) fn record_examination(
        &mut self,
        boundary: &WriteBoundary,
        mut timed: TimedExamination,
        is_outdated: bool,
        now: Timestamp,
    ) -> Vec<api::ProbeResult> {
        let examined = Arc::clone(&timed.examination);
        self.finish_drill(|drill| fill_drill(drill, &timed));
        let generation = boundary.metadata.generation;
        let fence = examined.fence.as_ref().map(Fence::owner);
        let epoch = fence.as_ref().map(|(epoch, _)| *epoch);
        // The highest epoch of all keys keeps rising, and another replica may have recorded a later reading.
        // It is news only if it is below one that was recorded before this examination.
        let is_news =
            if self.is_keyed { timed.keys.is_some() && epoch < self.start.epoch } else { !is_outdated };
        let is_rolled_back = is_news && epoch < self.start.epoch && is_rolled_back(boundary, epoch);
        self.found_rollback = is_rolled_back;
        self.checked_at = self.start.at;
        let recorded_at_start = self.start.counter;
        self.counter = examined
            .refused
            .map(|value| CounterReading { value: value.min(Epoch::MAX_VALUE), recorded_at_start });
        self.keys = timed.keys.or(self.keys).filter(|_| self.is_keyed);
        if timed.unproven_reason == Some(reason::DRAINING) {
            // A drain is expected after a change of the spec, and must not cause a warning.
            self.proven = None;
        } else if timed.voids_proof {
            self.void_proof(examined.unfinished.as_deref().unwrap_or("the examination is incomplete"));
        }
        // A rolled-back fence means that this is not the store that was proven, even if everything else
        // matches.
        let before = self.proven.as_ref().filter(|_| !is_rolled_back);
        let (mut findings, proven) = conclude(&examined, before, generation, now);
        if proven.is_some() && findings.inconclusive.is_some() {
            // The earlier proof still counts, so its limits do too: the checks that found them may not have
            // run this time.
            let found = std::mem::replace(&mut findings.limits, self.findings.limits.clone());
            findings.limits.extend(found.into_iter().filter(|limit| !self.findings.limits.contains(limit)));
            findings.not_durable = findings.not_durable.or_else(|| self.findings.not_durable.clone());
        }
        let is_same_declaration =
            |proven: &&Proven| proven.generation == generation && !examined.server.is_empty();
        let void = self
            .proven
            .as_ref()
            .filter(is_same_declaration)
            .and_then(|proven| proven.void(generation, &examined.guard, &examined.server));
        // The counter jumps ahead on a promoted standby.
        let is_same_server = self.last.as_ref().is_none_or(|last| last.examination.server == examined.server);
        let refused = match (self.refused, examined.refused) {
            (Some(before), Some(after)) if is_same_server => after.saturating_sub(before),
            _ => 0,
        };
        self.unreported.refused += refused;
        self.unreported.fence = Some(fence).filter(|_| is_news);
        self.unreported.void = void.or_else(|| self.unreported.void.take());
        let probes = proof::results(&proof::outcomes(&examined));
        // Examine again soon if the guard was altered, if the examination after a rollback was incomplete, or
        // if a new owner is still taking the fence.
        let is_behind = self.is_behind(self.moved_by, epoch);
        let needs_repair =
            findings.guard_altered.is_some() || is_rolled_back && examined.unfinished.is_some() || is_behind;
        self.findings = findings;
        self.proven = proven;
        self.failure = None;
        // An examination that ran before the fence existed could not run all probes.
        let was_early = is_outdated && examined.fence.is_none();
        self.urgency =
            if self.needs_reexamination || needs_repair { Urgency::Urgent } else { Urgency::Routine };
        self.due = if std::mem::take(&mut self.needs_reexamination) || was_early {
            Instant::now() + REEXAMINE_DELAY
        } else if needs_repair {
            Instant::now() + REPAIR_DELAY
        } else {
            next_slot(&key_of(boundary), interval(&boundary.spec))
        };
        if let Some(delay) = timed.workers.check_claims_after {
            self.due = self.due.min(Instant::now() + delay.max(MIN_EXAMINATION_GAP));
        }
        self.refused = examined.refused.or(self.refused);
        self.restrict_proof(&timed);
        Arc::make_mut(&mut timed.examination).answers.iter_mut().for_each(ProbeResults::forget_refusals);
        self.last = Some(timed);
        probes
    }
}

/// Copies an examination's results into its drill.
fn fill_drill(drill: &mut Drill, TimedExamination { duration, examination: found, .. }: &TimedExamination) {
    drill.took_microseconds = proof::micros(*duration);
    drill.server = Some(found.server.clone()).filter(|server| !server.is_empty());
    drill.activation_microseconds = found
        .answers
        .as_ref()
        .map(ProbeResults::activation)
        .filter(|duration| !duration.is_zero())
        .map(proof::micros);
    drill.failure = found.unfinished.as_deref().map(|cause| shorten(cause, MAX_FAILURE));
    drill.probes = proof::drill_probes(found);
    drill.refused = found.refused;
    drill.last_refused = found.last_refused.as_deref().map(|description| shorten(description, MAX_FAILURE));
}

/// Whether the fence is below the one in the status, which indicates a restore. A database without a fence
/// has lost it, but a Kubernetes object without one is new.
pub(crate) fn is_rolled_back(boundary: &WriteBoundary, now: Option<Epoch>) -> bool {
    let recorded = boundary.status.as_ref().and_then(|status| status.fence.as_ref()).map(|fence| fence.epoch);
    let may_be_new = now.is_none() && boundary.spec.type_.kind().may_be_new;
    now < recorded && !may_be_new
}

/// Whether a status reports a fault rather than a pending state. Faults take priority over another replica's
/// status.
pub(super) fn reports_fault(status: &WriteBoundaryStatus) -> bool {
    let found = [
        reason::PROBE_FAILED,
        reason::BYPASS_FOUND,
        reason::GUARD_ALTERED,
        reason::FENCE_NOT_DURABLE,
        reason::TARGET_SHARED,
        reason::PROOF_VOID,
        reason::PROOF_EXPIRED,
        reason::INCONCLUSIVE,
        reason::LIMIT_NOT_ACCEPTED,
        reason::NO_CLAIM_SEEN,
        reason::LOCK_NOT_FOUND,
        reason::RISK_ACCEPTANCE_EXPIRED,
        reason::CANNOT_ENFORCE,
        reason::FIELD_INVALID,
        reason::NOT_ENROLLED,
        reason::ACCOUNT_SHARED,
        reason::HOLDER_POD_UNKNOWN,
        reason::TOKEN_NOT_BOUND,
        reason::DRAINING,
    ];
    status.reason.as_deref().is_some_and(|reason| found.contains(&reason))
}

/// The proof to publish: the recorded one if it is equivalent and either recent or at least as new, otherwise
/// this process's latest.
pub(super) fn proof_to_publish(
    boundary: &WriteBoundary,
    proven: Option<&Proven>,
    now: Timestamp,
) -> Option<api::Proof> {
    let proven = proven?;
    let recorded = boundary.status.as_ref().and_then(|status| status.proof.clone());
    let contract = gives_contract(&boundary.spec).then_some(proven.contract);
    let is_same_proof = |recorded: &api::Proof| {
        let recorded = Proven::recorded(recorded);
        contract.is_none_or(|contract| contract == recorded.contract)
            && Proven { at: proven.at, contract: proven.contract, ..recorded } == *proven
    };
    let refresh_interval =
        SignedDuration::try_from(refresh_interval(&boundary.spec)).unwrap_or(SignedDuration::MAX);
    // Another replica may have a newer proof. One dated in the future has no valid age.
    let is_recent = |recorded: &api::Proof| {
        let age = now.duration_since(recorded.proven_at.0);
        age >= -MAX_CLOCK_SKEW && (age < refresh_interval || recorded.proven_at.0 >= proven.at)
    };
    recorded.filter(is_same_proof).filter(is_recent).or_else(|| {
        Some(api::Proof {
            proven_at: Time(truncate_to_seconds(proven.at)),
            server: proven.server.clone(),
            guard: proven.guard.clone(),
            generation: proven.generation,
            contract,
            probes: proven.probes.clone(),
        })
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{
        backends::memory::Memory,
        boundary::{Backend, ExamineRequest, proof::NamedLimit},
    };

    fn timed(examination: Arc<Examination>) -> TimedExamination {
        TimedExamination {
            other_guards: Arc::default(),
            started: Instant::now(),
            duration: Duration::ZERO,
            examination,
            observed: None,
            voids_proof: false,
            unproven_reason: None,
            images: Vec::new(),
            keys: None,
            workers: WorkerFindings::default(),
        }
    }

    #[tokio::test]
    async fn only_a_later_examination_restores_a_withdrawn_proof() {
        let spec =
            json!({"lockRef": {"name": "a"}, "type": "ServiceAccount", "serviceAccount": {"name": "c"}});
        let boundary: WriteBoundary = serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap();
        let passing = Arc::new(Memory::default().examine(&ExamineRequest::default()).await.unwrap());
        let is_proven_by = |record: &mut ProofRecord, started| {
            let examined = TimedExamination { started, ..timed(Arc::clone(&passing)) };
            record.record_examination(&boundary, examined, false, Timestamp::now());
            record.findings.proof.is_some()
        };
        for by_other_replica in [false, true] {
            let earlier = Instant::now();
            let mut record = ProofRecord::from_boundary(&boundary, Timestamp::now());
            assert!(is_proven_by(&mut record, earlier));
            record.adopt_withdrawal(&boundary);
            assert!(record.proven.is_some(), "an unpublished proof was not withdrawn");
            if by_other_replica {
                record.published_at = Some(Timestamp::now());
                record.adopt_withdrawal(&boundary);
            } else {
                record.withdraw("a server did not confirm", Instant::now());
            }
            assert!(record.findings.proof.is_none() && record.unreported.void.is_some());
            assert!(!is_proven_by(&mut record, earlier));
            assert!(is_proven_by(&mut record, Instant::now() + Duration::from_secs(1)));
        }
    }

    #[tokio::test]
    async fn change_of_the_epoch_source_voids_the_proof_and_only_the_applied_floor_counts() {
        let spec = json!({"lockRef": {"name": "a"}, "type": "Postgres"});
        let boundary: WriteBoundary = serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap();
        let passing = Arc::new(Memory::default().examine(&ExamineRequest::default()).await.unwrap());
        let mut record = ProofRecord::from_boundary(&boundary, Timestamp::now());
        record.moved_by = MovedBy::Owners { floor: 100, newest: None };
        // Returns whether the next examination is early.
        let examine = |record: &mut ProofRecord, applied_floor: Option<u64>| {
            let examined = TimedExamination {
                keys: applied_floor.map(|applied_floor| api::KeyFences { estimated_count: 0, applied_floor }),
                ..timed(Arc::clone(&passing))
            };
            record.record_examination(&boundary, examined, false, Timestamp::now());
            record.due <= Instant::now() + REPAIR_DELAY
        };
        examine(&mut record, None);
        for is_keyed in [true, false] {
            record.follow_epoch_source(None);
            record.follow_epoch_source(Some(!is_keyed));
            assert!(record.findings.proof.is_some());
            let round = record.round;
            record.follow_epoch_source(Some(is_keyed));
            assert!(record.findings.proof.is_none() && record.proven.is_none() && record.keys.is_none());
            assert!(record.round > round && record.due <= Instant::now());
            if is_keyed {
                assert_eq!([0, 100].map(|applied| examine(&mut record, Some(applied))), [true, false]);
            }
        }
    }

    #[tokio::test]
    async fn a_fence_that_another_replica_raised_during_the_examination_is_not_a_rollback() {
        let boundary: WriteBoundary = serde_json::from_value(json!({"metadata": {},
            "spec": {"lockRef": {"name": "a"}, "type": "Postgres"}, "status": {"fence": {"epoch": 8}}}))
        .unwrap();
        let mut examination = Memory::default().examine(&ExamineRequest::default()).await.unwrap();
        examination.fence = Some(Fence { epoch: Epoch::new(7).unwrap(), holder: None });
        for (epoch_at_start, is_rollback) in [(0, false), (7, false), (8, true)] {
            let mut record = ProofRecord::from_boundary(&boundary, Timestamp::now());
            record.start.epoch = Epoch::new(epoch_at_start).ok();
            record.record_examination(&boundary, timed(examination.clone().into()), false, Timestamp::now());
            record.discard_overtaken_fence(&boundary);
            assert_eq!(record.unreported.fence.is_some(), is_rollback, "{epoch_at_start}");
            assert!(is_rollback || record.due <= Instant::now() + REEXAMINE_DELAY, "it is read again");
        }
    }

    #[tokio::test]
    async fn an_incomplete_examination_keeps_a_proof_only_together_with_its_limits() {
        let boundary: WriteBoundary =
            serde_json::from_value(json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
            "metadata": {"name": "db"}, "spec": {"lockRef": {"name": "a"}, "type": "Postgres"}}))
            .unwrap();
        let mut record = ProofRecord::from_boundary(&boundary, Timestamp::now());
        let mut after = |found: &Examination, voids_proof| {
            let examined = TimedExamination { voids_proof, ..timed(found.clone().into()) };
            record.record_examination(&boundary, examined, false, Timestamp::now());
            (
                record.findings.proof.is_some(),
                record.findings.limits.len(),
                record.findings.not_durable.is_some(),
            )
        };
        let clean = Memory::default().examine(&ExamineRequest::default()).await.unwrap();
        let limits = vec![NamedLimit { name: api::LimitName::FailoverMayForget, detail: String::new() }];
        let limited = Examination { limits, not_durable: Some("fsync is off".into()), ..clean.clone() };
        let incomplete = Examination { answers: None, unfinished: Some("timeout".into()), ..clean.clone() };
        assert_eq!(after(&limited, false), (true, 1, true));
        assert_eq!(after(&incomplete, false), (true, 1, true));
        assert_eq!(after(&clean, false), (true, 0, false));
        assert_eq!(after(&incomplete, true), (false, 0, false));
        assert_eq!(after(&incomplete, false), (false, 0, false), "a void proof does not come back");
    }
}

//! The transitions of one boundary's proof. Pure: each method is an event, and takes the time.
//!
//! `now` orders the events of this process. `date` is the same moment as a status shows it.

use std::time::Duration;

use fencedlock_core::{
    api::{WriteBoundary, WriteBoundaryStatus},
    epoch::EpochFloor,
};
use fencedlock_rules::{
    findings::{
        evidence::BoundaryEvidence,
        finding::{Finding, FindingReason},
    },
    observe::counts_reset::CountsReset,
};
use fencedlock_store::{ExamineRequest, Fence, MovedBy, Recovery, Urgency};
use k8s_openapi::jiff::Timestamp;
use tokio::time::Instant;

use super::{
    drills::Drills,
    evidence::{FenceChange, ProofEvidence, moved_after},
    examination::Examined,
    overlap::Overlap,
    publication::ProofPublication,
    schedule::{ExaminationStart, MIN_EXAMINATION_GAP, REEXAMINE_DELAY, Schedule},
};
use crate::{
    decide::boundary::{has_published_proof, is_rolled_back},
    objects::key::key_of,
    state::{
        background::JobProgress,
        schedule::{interval, next_slot},
    },
};

pub(super) struct Lifecycle {
    pub(super) schedule: Schedule,
    pub(super) evidence: ProofEvidence,
    pub(super) publication: ProofPublication,
    pub(super) drills: Drills,
    overlap: Overlap,
    /// The floor of the recovery that is due, because the store may have lost commits.
    pub(super) recovery_floor: Option<EpochFloor>,
    /// The floor and the result of that recovery, once it was tried.
    pub(super) recovery: Option<(EpochFloor, Recovery)>,
    /// Whether leadership has changed since this state was created.
    predates_leadership: bool,
}

/// The state of the current proof attempt when its progress was last collected.
#[derive(Clone, Copy, Debug)]
pub(super) enum ExaminationState {
    Idle,
    Running,
    /// It failed, and may be retried after this time.
    Failed(Duration),
}

/// What a reconcile knows when it plans the next proof attempt.
pub(super) struct Planning {
    pub(super) attempt: ExaminationState,
    /// Whether that proof attempt or a discarded one is running. Another one would use the same canary.
    pub(super) is_running: bool,
    pub(super) moved_by: MovedBy,
    pub(super) expects_claims: bool,
}

/// What follows a reconcile.
pub(super) enum Next {
    Wait(Duration),
    /// The end of the running proof attempt requeues the boundary.
    AwaitExamination,
    Examine {
        ends_backoff: bool,
    },
}

impl Lifecycle {
    /// Starts from the boundary's status. `previous` is from before a change of the spec or of leadership.
    pub(super) fn new(
        boundary: &WriteBoundary,
        is_proof_outdated: bool,
        previous: Option<Self>,
        now: Instant,
        date: Timestamp,
    ) -> Self {
        let (evidence, is_good) = ProofEvidence::recorded(boundary, is_proof_outdated);

        // A good proof keeps its schedule, unless it is dated in the future.
        let proven = evidence.proven.as_ref().filter(|_| is_good);
        let age = proven.and_then(|proven| Duration::try_from(date.duration_since(proven.at)).ok());
        let wait = age.map_or(Duration::ZERO, |age| {
            interval(&boundary.spec).saturating_sub(age)
        });

        let mut next = Self {
            schedule: Schedule::new(now + wait),
            evidence,
            publication: ProofPublication::default(),
            drills: Drills {
                running: None,
                last: boundary
                    .status
                    .as_ref()
                    .and_then(|status| status.drill.clone()),
            },
            overlap: Overlap::new(boundary.status.as_ref(), (!is_good).then_some(now)),
            recovery_floor: None,
            recovery: None,
            predates_leadership: false,
        };

        let Some(previous) = previous else {
            return next;
        };
        next.publication.refused = previous.publication.refused;
        next.publication.unreported = previous.publication.unreported;

        if !previous.predates_leadership {
            next.schedule.due = now;
            next.evidence.seen = BoundaryEvidence::default();
            next.drills.last = previous.drills.last;
        }
        next
    }

    /// Leadership changed, so another replica may have newer evidence. Only the refused writes remain to be reported.
    pub(super) fn leadership_changed(&mut self) {
        self.predates_leadership = true;
        self.evidence.last = None;
        self.evidence.proven = None;

        self.publication.unreported.fence = None;
        self.publication.unreported.void = None;
        self.drills = Drills::default();
    }

    /// The store changed.
    pub(super) fn changed(&mut self, now: Instant) {
        self.schedule.reexamine(now);
        self.schedule.hurry(now);
    }

    /// The lock changed to or from `epochs: Database`, which needs another guard. The caller must discard any
    /// running proof attempt.
    pub(super) fn epoch_source_changed(&mut self, now: Instant) {
        self.evidence.is_keyed = !self.evidence.is_keyed;
        self.evidence.keys = None;
        self.publication
            .report_void(self.evidence.void("the lock's source of epochs changed"));
        self.drills.running = None;
        self.schedule.hurry(now);
    }

    /// A recovery begins or ends. Its beginning voids the proof, and also that of a running proof attempt.
    pub(super) fn recover(&mut self, floor: Option<EpochFloor>, now: Instant) {
        if floor == self.recovery_floor {
            return;
        }

        let was_done_elsewhere = floor.is_none() && self.recovery.is_none();
        self.recovery_floor = floor;
        self.recovery = None;

        if was_done_elsewhere && matches!(self.schedule.moved_by, MovedBy::Owners { .. }) {
            // The last reading of the fence is from before that recovery, and would look like another loss.
            self.publication.unreported.fence = None;
            self.publication.found_rollback = false;
            self.changed(now);
        }

        if floor.is_some() {
            // The recovery has an Event of its own.
            drop(self.evidence.void("the store may have lost commits"));
            self.publication.unreported.void = None;
            self.evidence.withdrawn_until = self.evidence.withdrawn_until.max(Some(now));
            self.changed(now);
        }
    }

    /// An activation failed. They are retried often, so this has no effect once the proof is gone.
    pub(super) fn activation_failed(&mut self, now: Instant) {
        if self.evidence.proven.is_some() {
            self.schedule.bring_forward(
                self.evidence
                    .last_started()
                    .map_or(now, |at| at + MIN_EXAMINATION_GAP),
            );
        }
    }

    /// A fence was set. A proof attempt that found none is repeated, but not continuously if it is lost again.
    pub(super) fn fence_set(&mut self) {
        if let Some(last) = self
            .evidence
            .last
            .as_ref()
            .filter(|last| last.examination.fence.is_none())
        {
            self.schedule
                .bring_forward(last.started + MIN_EXAMINATION_GAP);
        }
    }

    /// The contract is withdrawn. Proof attempts that start before `until` cannot restore it.
    pub(super) fn withdraw(&mut self, cause: &str, until: Instant) {
        self.publication
            .report_void(self.evidence.withdraw(cause, until));
        self.schedule.bring_forward(until);
    }

    /// Moves the end of a withdrawal. Returns false if the contract is not withdrawn.
    pub(super) fn hold_withdrawal(&mut self, until: Instant) -> bool {
        let Some(end) = &mut self.evidence.withdrawn_until else {
            return false;
        };
        *end = until;
        self.schedule.bring_forward(until);
        true
    }

    /// Whether `next` may replace the recorded status, which another leader may have written.
    pub(super) fn may_record(&self, next: &WriteBoundaryStatus) -> bool {
        self.overlap.may_record(next, self.evidence.last_started())
    }

    /// Whether `recorded` is a bad verdict that another leader may have based on later evidence.
    pub(super) fn has_foreign_finding(&self, recorded: &WriteBoundaryStatus) -> bool {
        self.overlap
            .has_foreign_finding(recorded, self.evidence.last_started())
    }

    /// The stored `status` includes all results.
    pub(super) fn reported(&mut self, status: &WriteBoundaryStatus) {
        self.publication.reported(status);
        self.overlap.recorded(status);
    }

    /// A reconcile begins: follows the boundary's status, and records the progress of its proof. `Done(None)` means
    /// that the proof left the backend's queue without starting.
    pub(super) fn collected(
        &mut self,
        boundary: &WriteBoundary,
        progress: Option<JobProgress<Option<Examined>>>,
        moved: Option<FenceChange>,
        now: Instant,
        date: Timestamp,
    ) -> ExaminationState {
        self.follow_status(boundary, now);

        match progress {
            None => {}
            Some(JobProgress::Done(None)) => self.drills.running = None,
            Some(JobProgress::Done(Some(examined))) => {
                self.examined(boundary, examined, moved, now, date);
            }
            Some(JobProgress::Failed(failure, backoff)) => {
                let cause = Finding::failed_check(failure.cause, failure.fault);
                // A diagnosis that timed out does not replace the last one for the same cause.
                if !failure.diagnosis.is_empty() || self.evidence.failure.as_ref() != Some(&cause) {
                    self.evidence.diagnosis = failure.diagnosis;
                }
                self.failed(cause, failure.voids_proof, now);
                return ExaminationState::Failed(backoff);
            }
            Some(JobProgress::Running) => return ExaminationState::Running,
        }

        ExaminationState::Idle
    }

    /// A reconcile ends: decides whether to test the boundary now.
    pub(super) fn plan(
        &mut self,
        boundary: &WriteBoundary,
        &Planning {
            attempt,
            is_running,
            moved_by,
            expects_claims,
        }: &Planning,
        now: Instant,
        date: Timestamp,
    ) -> Next {
        // A revocation does not wait for the backoff of an unrelated fault.
        let has_higher_floor = moved_by
            .floor()
            .zip(self.schedule.moved_by.floor())
            .is_some_and(|(floor, applied)| floor > applied);

        match attempt {
            ExaminationState::Idle => {}
            ExaminationState::Failed(backoff) => {
                let has_changed =
                    (self.schedule.needs_reexamination || has_higher_floor) && !is_running;
                if !backoff.is_zero() && !has_changed && self.drills.pending(boundary).is_none() {
                    return Next::Wait(backoff);
                }
            }
            ExaminationState::Running => {
                if self.drills.pending(boundary).is_some()
                    || moved_by.floor() > self.schedule.moved_by.floor()
                {
                    self.schedule.urgency = Urgency::Urgent;
                }
                return Next::AwaitExamination;
            }
        }

        let mut ends_backoff = self.schedule.needs_reexamination || has_higher_floor;
        if let Some(request) = self.drills.pending(boundary) {
            // A drill ignores the schedule, and needs a proof attempt that starts after the request.
            self.schedule.urgency = Urgency::Urgent;
            if is_running {
                return Next::AwaitExamination;
            }

            self.drills
                .start(request, boundary.metadata.generation, now, date);
            self.schedule.due = now;
            ends_backoff = true;
        }

        self.follow_lock(boundary, moved_by, is_running, now);
        if expects_claims && self.schedule.start.at.is_none() {
            // Only a proof attempt shows when the next claim is due, and this process has started none.
            self.schedule.due = now;
        }
        if self.schedule.start.reset != CountsReset::of(boundary) {
            // The counts were reset, or that was undone.
            self.schedule.due = now;
        }

        match self.schedule.due - now {
            wait if !wait.is_zero() => Next::Wait(wait),
            _ if is_running => Next::AwaitExamination,
            _ => Next::Examine { ends_backoff },
        }
    }

    /// A proof attempt starts. Completes its request.
    pub(super) fn started(
        &mut self,
        boundary: &WriteBoundary,
        request: &mut ExamineRequest,
        date: Timestamp,
    ) {
        let status = boundary.status.as_ref();
        let fence = status.and_then(|status| status.fence.as_ref());

        request.repair = self
            .evidence
            .seen
            .findings
            .has(&FindingReason::GuardAltered);
        request.is_known = fence.is_some() || has_published_proof(boundary);
        request.is_activated =
            fence.is_some_and(|fence| fence.generation == boundary.metadata.generation);
        request.moved_by = self.schedule.moved_by;
        request.is_drill = self.drills.running.is_some();

        // Any change from here on triggers another proof attempt.
        self.schedule.needs_reexamination = false;
        self.schedule.start = ExaminationStart {
            at: Some(date),
            // The highest epoch of all keys cannot be compared with the fence of another kind of guard.
            epoch: status
                .filter(|status| !self.evidence.is_keyed || status.keys.is_some())
                .and_then(WriteBoundaryStatus::fence_epoch),
            counter: status.and_then(|status| status.guard_counter),
            reset: CountsReset::of(boundary),
        };
    }

    /// Follows what another leader has recorded: another verdict, a withdrawal of the contract, or a higher fence.
    fn follow_status(&mut self, boundary: &WriteBoundary, now: Instant) {
        if self.overlap.follow(boundary.status.as_ref(), now) {
            self.schedule.reexamine(now);
        }

        let had_proof = std::mem::replace(
            &mut self.publication.has_proof,
            has_published_proof(boundary),
        );
        // Any replica may withdraw the proof of a ServiceAccount boundary.
        let is_withdrawn =
            had_proof && !self.publication.has_proof && boundary.spec.fenced_account().is_some();
        if is_withdrawn && self.evidence.proven.is_some() {
            self.withdraw("another operator replica withdrew the proof", now);
        }
        self.reread_overtaken_fence(boundary, now);
    }

    /// Reads the fence again if another replica has recorded a higher one meanwhile. The lower reading could be merely
    /// outdated, or show a restore.
    fn reread_overtaken_fence(&mut self, boundary: &WriteBoundary, now: Instant) {
        if self.publication.discard_overtaken_fence(boundary) {
            self.schedule.bring_forward(now + REEXAMINE_DELAY);
        }
    }

    /// Tests the boundary if the lock's coordinator changed to or from a Lease, a user raised the floor, or a
    /// new owner took the fence of another boundary. A missing or malformed lock changes nothing.
    fn follow_lock(
        &mut self,
        boundary: &WriteBoundary,
        moved_by: MovedBy,
        is_running: bool,
        now: Instant,
    ) {
        if moved_by == MovedBy::Unknown || moved_by == self.schedule.moved_by {
            return;
        }

        let read = self
            .evidence
            .last_fence()
            .map(|fence| fence.map(|(epoch, _)| epoch));
        let fence = read.unwrap_or_else(|| boundary.status.as_ref()?.fence_epoch());
        let is_raised = read.is_some() && moved_by.floor() != self.schedule.moved_by.floor();

        if is_raised || self.evidence.is_behind(moved_by, fence) {
            self.schedule.hurry(now);
            self.schedule.needs_reexamination = is_running;
        }

        self.schedule.moved_by = moved_by;
    }

    /// A proof attempt ended without a report.
    fn failed(&mut self, cause: Finding, voids_proof: bool, now: Instant) {
        if voids_proof {
            self.publication
                .report_void(self.evidence.void(&cause.message));
        }

        self.drills.failed(&cause.message, now);
        self.evidence.failure = Some(cause);
        self.publication.checked_at = self.schedule.start.at;
    }

    /// A proof attempt returned a report.
    fn examined(
        &mut self,
        boundary: &WriteBoundary,
        examined: Examined,
        moved: Option<FenceChange>,
        now: Instant,
        date: Timestamp,
    ) {
        self.record_recovery(&examined);
        let awaits_recovery = self.recovery_floor.is_some() && self.recovery.is_none();

        let Self {
            schedule,
            evidence,
            publication,
            drills,
            ..
        } = self;

        let found = &examined.examination;
        let epoch = found.fence.as_ref().map(|fence| fence.epoch);
        let was_moved = moved_after(moved, Some(examined.started)).is_some();
        let is_lower = epoch < schedule.start.epoch;
        // The highest epoch of all keys keeps rising, and another replica may have recorded a later reading.
        // It is news only if it is below one that was recorded before this proof attempt.
        let is_news = if evidence.is_keyed {
            found.keys.is_some() && is_lower
        } else {
            !was_moved
        };
        let is_rolled_back = is_news && is_lower && is_rolled_back(boundary, epoch);
        let is_damaged = found.findings.has(&FindingReason::GuardAltered)
            || is_rolled_back && found.findings.unfinished().is_some();

        let is_same_server = evidence
            .last
            .as_ref()
            .is_none_or(|last| last.examination.server == found.server);
        let delay = repeat_delay(evidence, &examined);
        let is_unfinished = found.findings.unfinished().is_some();
        let was_proven = evidence.proven.is_some();

        drills.examined(&examined);
        publication.count_refusals(found.refused, is_same_server, schedule.start);
        publication.unreported.fence = is_news.then(|| found.fence.as_ref().map(Fence::owner));
        publication.found_rollback = is_rolled_back;
        publication.checked_at = schedule.start.at;
        publication.report_void(evidence.examined(
            examined,
            is_rolled_back,
            boundary.metadata.generation,
            date,
        ));

        let needs_repair =
            is_damaged || awaits_recovery || evidence.is_behind(schedule.moved_by, epoch);
        let slot = next_slot(&key_of(boundary), interval(&boundary.spec), now);
        schedule.examined(was_moved && epoch.is_none(), needs_repair, slot, now);
        schedule.retry_unfinished(is_unfinished, was_proven, now);
        if let Some(delay) = delay {
            schedule.bring_forward(now + delay);
        }

        self.reread_overtaken_fence(boundary, now);
    }

    /// Keeps the result of the recovery that preceded a proof, if it was to the floor that is due.
    fn record_recovery(&mut self, examined: &Examined) {
        // The first proof of a process may upgrade a guard that could not be recovered before it.
        self.recovery = examined.recovery.filter(|(floor, result)| {
            Some(*floor) == self.recovery_floor
                && (*result == Recovery::Done || self.evidence.last.is_some())
        });
    }
}

/// The time after which a proof must be repeated ahead of its schedule: to read the claims again, or because it could
/// not succeed yet.
fn repeat_delay(evidence: &ProofEvidence, examined: &Examined) -> Option<Duration> {
    let claims_delay = examined
        .check_claims_after
        .map(|delay| delay.max(MIN_EXAMINATION_GAP));

    [claims_delay, evidence.proof_delay(examined)]
        .into_iter()
        .flatten()
        .min()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use fencedlock_core::{
        api::{KeyFences, LimitName},
        epoch::Epoch,
    };
    use fencedlock_memory::Memory;
    use fencedlock_rules::findings::finding::Obstacle;
    use fencedlock_store::{Backend, Examination};
    use serde_json::json;

    use super::*;
    use crate::state::proofs::schedule::REPAIR_DELAY;

    fn boundary(spec: &serde_json::Value) -> WriteBoundary {
        serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap()
    }

    fn postgres() -> WriteBoundary {
        boundary(&json!({"lockRef": {"name": "a"}, "type": "Postgres"}))
    }

    async fn passing() -> Examination {
        Memory::default()
            .examine(&ExamineRequest::default(), Urgency::Routine)
            .await
            .await
            .unwrap()
    }

    /// Records a proof attempt that starts and ends at `now`.
    fn examine(
        state: &mut Lifecycle,
        boundary: &WriteBoundary,
        examination: Examination,
        now: Instant,
    ) {
        let examined = Examined {
            started: now,
            duration: Duration::ZERO,
            examination: Arc::new(examination),
            other_guards: Arc::default(),
            observed: None,
            reset: None,
            check_claims_after: None,
            recovery: None,
        };
        state.examined(boundary, examined, None, now, Timestamp::UNIX_EPOCH);
    }

    #[tokio::test]
    async fn an_examination_that_ends_early_is_repeated_with_a_backoff() {
        let spec =
            json!({"lockRef": {"name": "a"}, "type": "Postgres", "proof": {"interval": "100h"}});
        let (boundary, passing, start) = (boundary(&spec), passing().await, Instant::now());
        let mut unfinished = passing.clone();
        unfinished
            .findings
            .end_early(Obstacle::failure(None), "the login failed");
        let mut state = Lifecycle::new(&boundary, false, None, start, Timestamp::UNIX_EPOCH);
        let mut delay_after = |examination: &Examination, second| {
            let now = start + Duration::from_secs(second);
            examine(&mut state, &boundary, examination.clone(), now);
            (state.schedule.due - now).as_secs()
        };

        assert!(delay_after(&unfinished, 0) > 60, "it has never been proven");
        assert!(delay_after(&passing, 1) > 60);
        let delays = [100, 110, 120, 140].map(|second| delay_after(&unfinished, second));
        assert_eq!(delays, [10, 10, 20, 40]);
        assert!(delay_after(&passing, 180) > 60);
    }

    #[tokio::test]
    async fn only_a_later_examination_restores_a_withdrawn_proof() {
        let spec = json!({"lockRef": {"name": "a"}, "type": "ServiceAccount", "serviceAccount": {"name": "c"}});
        let (boundary, passing, now) = (boundary(&spec), passing().await, Instant::now());
        let is_proven_by = |state: &mut Lifecycle, started| {
            examine(state, &boundary, passing.clone(), started);
            state.evidence.seen.proof.is_some()
        };
        for by_other_replica in [false, true] {
            let mut state = Lifecycle::new(&boundary, false, None, now, Timestamp::UNIX_EPOCH);
            assert!(is_proven_by(&mut state, now));
            state.follow_status(&boundary, now);
            assert!(
                state.evidence.proven.is_some(),
                "an unpublished proof was not withdrawn"
            );
            if by_other_replica {
                state.publication.has_proof = true;
                state.follow_status(&boundary, now);
            } else {
                state.withdraw("a server did not confirm", now);
            }
            assert!(
                state.evidence.seen.proof.is_none() && state.publication.unreported.void.is_some()
            );
            assert!(!is_proven_by(&mut state, now));
            assert!(is_proven_by(&mut state, now + Duration::from_secs(1)));
        }
    }

    #[tokio::test]
    async fn change_of_the_epoch_source_voids_the_proof_and_only_the_applied_floor_counts() {
        let (boundary, passing, now) = (postgres(), passing().await, Instant::now());
        let mut state = Lifecycle::new(&boundary, false, None, now, Timestamp::UNIX_EPOCH);
        state.schedule.moved_by = MovedBy::Owners {
            floor: 100,
            newest: None,
        };
        // Returns whether the next proof attempt is early.
        let is_early_after = |state: &mut Lifecycle, applied_floor: Option<u64>| {
            let keys = applied_floor.map(|applied_floor| KeyFences {
                estimated_count: 0,
                applied_floor,
            });
            examine(
                state,
                &boundary,
                Examination {
                    keys,
                    ..passing.clone()
                },
                now,
            );
            state.schedule.due <= now + REPAIR_DELAY
        };
        is_early_after(&mut state, None);
        for is_keyed in [true, false] {
            assert!(state.evidence.seen.proof.is_some());
            state.epoch_source_changed(now);
            let evidence = &state.evidence;
            assert!(
                evidence.seen.proof.is_none()
                    && evidence.proven.is_none()
                    && evidence.keys.is_none()
            );
            assert_eq!((evidence.is_keyed, state.schedule.due), (is_keyed, now));
            if is_keyed {
                assert_eq!(
                    [0, 100].map(|applied| is_early_after(&mut state, Some(applied))),
                    [true, false]
                );
            }
        }
    }

    #[tokio::test]
    async fn a_fence_that_another_replica_raised_during_the_examination_is_not_a_rollback() {
        let status = serde_json::from_value(json!({"fence": {"epoch": 8}})).unwrap();
        let (boundary, now) = (
            WriteBoundary {
                status,
                ..postgres()
            },
            Instant::now(),
        );
        let fence = Some(Fence {
            epoch: Epoch::new(7).unwrap(),
            holder: None,
        });
        let examination = Examination {
            fence,
            ..passing().await
        };
        for (epoch_at_start, is_rollback) in [(0, false), (7, false), (8, true)] {
            let mut state = Lifecycle::new(&boundary, false, None, now, Timestamp::UNIX_EPOCH);
            state.schedule.start.epoch = Epoch::new(epoch_at_start).ok();
            examine(&mut state, &boundary, examination.clone(), now);
            assert_eq!(
                state.publication.unreported.fence.is_some(),
                is_rollback,
                "{epoch_at_start}"
            );
            assert!(
                is_rollback || state.schedule.due <= now + REEXAMINE_DELAY,
                "it is read again"
            );
        }
    }

    #[tokio::test]
    async fn an_incomplete_examination_keeps_a_proof_only_together_with_its_limits() {
        let (boundary, clean, now) = (postgres(), passing().await, Instant::now());
        let mut state = Lifecycle::new(&boundary, false, None, now, Timestamp::UNIX_EPOCH);
        let mut after = |found: &Examination, voids_proof| {
            examine(
                &mut state,
                &boundary,
                Examination {
                    voids_proof,
                    ..found.clone()
                },
                now,
            );
            let seen = &state.evidence.seen;
            (
                seen.proof.is_some(),
                seen.findings.limits().count(),
                seen.findings.has(&FindingReason::NotDurable),
            )
        };
        let mut limited = clean.clone();
        limited
            .findings
            .push(Finding::limit(LimitName::FailoverMayForget, ""));
        limited
            .findings
            .push(Finding::new(FindingReason::NotDurable, "fsync is off"));
        let mut incomplete = Examination {
            answers: None,
            ..clean.clone()
        };
        incomplete
            .findings
            .end_early(Obstacle::failure(None), "timeout");
        assert_eq!(after(&limited, false), (true, 1, true));
        assert_eq!(after(&incomplete, false), (true, 1, true));
        assert_eq!(after(&clean, false), (true, 0, false));
        assert_eq!(after(&incomplete, true), (false, 0, false));
        assert_eq!(
            after(&incomplete, false),
            (false, 0, false),
            "a void proof does not come back"
        );
    }
}

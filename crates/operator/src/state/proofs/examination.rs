//! Runs one proof attempt.

use std::{sync::Arc, time::Duration};

use fencedlock_core::{
    api,
    api::{LimitName, Problem, ShortDuration},
    epoch::EpochFloor,
};
use fencedlock_rules::{
    SetupFault,
    findings::{
        claims::{self, Claims},
        finding::{Finding, Obstacle},
    },
    observe::counts_reset::CountsReset,
};
use fencedlock_store::{
    Backend, Examination, ExamineError, ExamineRequest, MovedBy, Recovery, StoreError, Urgency,
    proof::OtherGuard, weak_map::WeakMap,
};
use k8s_openapi::jiff::Timestamp;
use tokio::{sync::Semaphore, time::Instant};
use tokio_util::sync::CancellationToken;

use super::observed_writes;
use crate::state::{
    background::{JobFailure, with_backend_timeout},
    cleanups::Gate,
    interner::Interner,
};

/// The maximum number of concurrent proof attempts. It is high because those that wait for an unresponsive
/// database count too.
const MAX_CONCURRENT: usize = 512;
/// The part of that number that one namespace may use.
const MAX_PER_NAMESPACE: usize = 128;

/// Short, because the attempt's result waits for the diagnosis, and may withdraw a proof.
const DIAGNOSIS_TIMEOUT: Duration = Duration::from_secs(3);

/// The parameters of a proof attempt.
pub(crate) struct ExaminationJob {
    pub(crate) backend: Arc<dyn Backend>,
    /// The parts of the request that come from the lock. The others are set when the proof attempt starts.
    pub(crate) request: ExamineRequest,
    /// Whether the boundary's database issues the lock's epochs. `None` if the lock is missing or malformed.
    pub(crate) is_keyed: Option<bool>,
    pub(crate) expect_claims_every: Option<ShortDuration>,
    /// The time until claims that are overdue, unread or awaited are read again.
    pub(crate) claims_poll: Duration,
    pub(crate) timeout: Duration,
    pub(crate) gate: Gate,
    /// Whether the specs that these parameters come from are unchanged. Asked after the backend's queue.
    pub(crate) is_current: Box<dyn FnOnce() -> bool + Send>,
}

/// The parameters that [`super::lifecycle`] chooses when a proof starts.
pub(super) struct Occasion {
    pub(super) urgency: Urgency,
    /// Takes the proof attempt out of the backend's queue.
    pub(super) dequeue: CancellationToken,
    pub(super) reset: Option<CountsReset>,
    /// The floor of the recovery that must precede it, if the store may have lost commits.
    pub(super) recovery_floor: Option<EpochFloor>,
    pub(super) date: Timestamp,
}

/// A proof attempt that returned a report.
#[derive(Clone)]
pub(super) struct Examined {
    /// When it left the backend's queue.
    pub(super) started: Instant,
    pub(super) duration: Duration,
    /// The result, without the guards of other boundaries and the writers of mode Observe.
    pub(super) examination: Arc<Examination>,
    pub(super) other_guards: Arc<[Arc<OtherGuard>]>,
    /// The counts for `status.observed`.
    pub(super) observed: Option<api::Observed>,
    /// The reset that was applied to them.
    pub(super) reset: Option<CountsReset>,
    /// The time after which the claims must be read again, if the spec expects them regularly or a reset awaits one.
    pub(super) check_claims_after: Option<Duration>,
    /// The floor and the result of the recovery that preceded it.
    pub(super) recovery: Option<(EpochFloor, Recovery)>,
}

/// What the proof attempts of one shard share.
pub(super) struct Runner {
    permits: Semaphore,
    shares: WeakMap<Option<String>, Semaphore>,
    other_guards: Interner<OtherGuard>,
}

impl Default for Runner {
    fn default() -> Self {
        Self {
            permits: Semaphore::new(MAX_CONCURRENT),
            shares: WeakMap::default(),
            other_guards: Interner::default(),
        }
    }
}

impl Runner {
    /// The permits of one namespace.
    pub(super) fn share_of(&self, namespace: Option<String>) -> Arc<Semaphore> {
        self.shares
            .get_or_insert_with(namespace, || Arc::new(Semaphore::new(MAX_PER_NAMESPACE)))
    }

    /// Runs a proof attempt once the backend has capacity and a permit is available. Returns `None` if it did not
    /// start, because `dequeue` was cancelled or its specs changed.
    pub(super) async fn examine(
        self: Arc<Self>,
        ExaminationJob {
            backend,
            request,
            expect_claims_every,
            claims_poll,
            timeout,
            gate,
            is_current,
            ..
        }: ExaminationJob,
        share: Arc<Semaphore>,
        Occasion {
            urgency,
            dequeue,
            reset,
            recovery_floor,
            date,
        }: Occasion,
    ) -> Result<Option<Examined>, JobFailure> {
        // After a failed recovery the proof still runs, because it may have to repair the guard.
        let recovery =
            recover_if_due(&*backend, &gate, request.moved_by, recovery_floor, timeout).await;

        let Some(report) = dequeue
            .run_until_cancelled(backend.examine(&request, urgency))
            .await
        else {
            return Ok(None);
        };

        let _share = share.acquire().await.map_err(|error| error.to_string())?;
        let _permit = self
            .permits
            .acquire()
            .await
            .map_err(|error| error.to_string())?;
        let _shared = gate.read().await;
        // It may install a guard, which must not happen for a boundary or a lock that is gone.
        if !is_current() {
            return Ok(None);
        }

        let started = Instant::now();
        let mut report = match with_backend_timeout(&*backend, timeout, report).await {
            Ok(report) => report,
            Err(error) => return Err(diagnosed_failure(&*backend, error).await),
        };

        explain_missing_proof(&*backend, &mut report, recovery.as_ref().err()).await;

        let until_overdue = expect_claims_every
            .map(|expected| check_claims(&mut report, expected, claims_poll, date));
        let awaits_claim = reset.is_some_and(|reset| !reset.precedes(report.last_claim_at));
        let check_claims_after = until_overdue
            .into_iter()
            .chain(awaits_claim.then_some(claims_poll))
            .min();

        let others = std::mem::take(&mut report.others);
        let observed = observed_writes::summarize(&report, reset, date);
        report.observed_writers = Vec::new();
        Ok(Some(Examined {
            started,
            duration: started.elapsed(),
            examination: Arc::new(report),
            other_guards: others
                .into_iter()
                .map(|guard| self.other_guards.intern(guard))
                .collect(),
            observed,
            reset,
            check_claims_after,
            recovery: recovery.ok().flatten(),
        }))
    }
}

/// Converts the error of a proof into a job's failure, and adds the backend's diagnosis of its store.
async fn diagnosed_failure(backend: &dyn Backend, error: ExamineError) -> JobFailure {
    let voids_proof = matches!(error, ExamineError::VoidsProof(_));
    let mut diagnosis = diagnose(backend, error.inner().fault())
        .await
        .unwrap_or_default();
    diagnosis.extend(error.inner().problem());

    JobFailure {
        voids_proof,
        diagnosis,
        ..error.into_inner().into()
    }
}

/// Marks the report as unfinished if the recovery before it failed. If the report proves nothing, adds the backend's
/// diagnosis of its store.
async fn explain_missing_proof(
    backend: &dyn Backend,
    report: &mut Examination,
    recovery_error: Option<&StoreError>,
) {
    if let Some(error) = recovery_error
        && report.findings.unfinished().is_none()
    {
        let cause = format!(
            "the store may have lost commits, and the earlier claims are not void yet: {error}"
        );
        report.findings.end_early(Obstacle::failure(None), cause);
    }

    if let Some((obstacle, _)) = report.findings.unproven()
        && let Some(diagnosis) = diagnose(backend, obstacle.fault).await
    {
        report.findings.advise(diagnosis);
    }
}

/// Runs the recovery to `floor`, if there is one, under the gate's read lock. Returns that floor and the result.
async fn recover_if_due(
    backend: &dyn Backend,
    gate: &Gate,
    moved_by: MovedBy,
    floor: Option<EpochFloor>,
    timeout: Duration,
) -> Result<Option<(EpochFloor, Recovery)>, StoreError> {
    let Some(floor) = floor else { return Ok(None) };

    let _shared = gate.read().await;
    let result = recover(backend, moved_by, floor, timeout).await?;
    Ok(Some((floor, result)))
}

/// Voids the claims that workers took. A fence that the operator moves needs only the next activation.
async fn recover(
    backend: &dyn Backend,
    moved_by: MovedBy,
    floor: EpochFloor,
    timeout: Duration,
) -> Result<Recovery, StoreError> {
    match moved_by {
        MovedBy::Operator => Ok(Recovery::Done),
        MovedBy::Owners { .. } => {
            with_backend_timeout(backend, timeout, backend.recover(floor)).await
        }
        MovedBy::Unknown => Err(StoreError::refused("the lock cannot be read")),
    }
}

/// Everything that the backend finds wrong with its store, if the store can show more than the `fault` that ended
/// a proof attempt.
async fn diagnose(backend: &dyn Backend, fault: Option<SetupFault>) -> Option<Vec<Problem>> {
    if !backend.can_diagnose(fault) {
        return None;
    }

    let problems = tokio::time::timeout(DIAGNOSIS_TIMEOUT, backend.diagnose())
        .await
        .ok()?;
    let problems = problems
        .inspect_err(|error| tracing::debug!(%error, "could not diagnose a store"))
        .ok()?;
    (!problems.is_empty()).then_some(problems)
}

/// Adds the limit `NoClaimSeen` if claims are overdue, and returns the time after which they must be read
/// again. An incomplete proof attempt may not have read them, and keeps the earlier limits.
fn check_claims(
    report: &mut Examination,
    expected: ShortDuration,
    claims_poll: Duration,
    now: Timestamp,
) -> Duration {
    if report.findings.unfinished().is_some() {
        return claims_poll;
    }

    match claims::assess(expected, report.last_claim_at, now) {
        Claims::Recent(remaining) => remaining,
        Claims::Overdue(detail) => {
            if !report.findings.has_limit(LimitName::NoClaimSeen) {
                report
                    .findings
                    .push(Finding::limit(LimitName::NoClaimSeen, detail));
            }
            claims_poll
        }
    }
}

//! Schedules the coverage checks and keeps their results. Permissions are read in the background, so the
//! check never delays a grant.

use std::{sync::Arc, time::Duration};

use fencedlock_core::api::{Coverage, LimitName, ProofSchedule, Reason, WriteBoundary};
use fencedlock_rules::{
    coverage::{self, Gaps, Permissions, Writable},
    findings::{
        evidence::BoundaryEvidence,
        finding::{Finding, FindingReason},
        recorded_findings,
    },
};
use fencedlock_store::{PermissionReader, StoreError, proof::default_limit, weak_map::WeakMap};
use futures::future::BoxFuture;
use tokio::{sync::Semaphore, time::Instant};

use super::{
    background::{JobFailure, JobProgress, with_timeout},
    guard_index::GuardIndex,
    interner::Interner,
    periodic::PeriodicJob,
    schedule::next_slot,
};
use crate::{
    objects::key::{ObjectKey, key_of},
    queue::Queue,
};

/// How often permissions are read between proofs while targets are uncovered, so that a fix shows soon.
const RECHECK: Duration = Duration::from_mins(1);
/// The number of concurrent reads. Every boundary is checked at start-up, and Redis and the API server have no
/// scheduler.
const MAX_CONCURRENT: usize = 16;
/// How long a read counts towards that limit, so that a store that hangs does not block the checks of others.
const PERMIT_TIME: Duration = Duration::from_secs(1);
/// How long after start-up a recorded good result outranks uncovered targets. Their guards may not be in the
/// index yet.
const WARM_UP: Duration = Duration::from_secs(5);
/// How often a long list of locks that await their proofs is refreshed. A status for every step would overload the API
/// server while hundreds of boundaries with one writer role are proven.
const PROGRESS_INTERVAL: Duration = Duration::from_mins(5);

/// Permissions whose targets are stored once, however many boundaries have the same writer role.
type SharedPermissions = Arc<Permissions<Arc<Writable>>>;

/// Replaces each writable target by its shared copy.
fn share(
    Permissions {
        scope,
        writers,
        writable,
        exempt,
    }: Permissions,
    targets: &Interner<Writable>,
) -> SharedPermissions {
    // Collecting from `into_iter` would keep the original allocation, which is many times larger.
    let writable =
        writable.map(|mut all| all.drain(..).map(|target| targets.intern(target)).collect());

    Arc::new(Permissions {
        scope,
        writers,
        writable,
        exempt,
    })
}

/// Runs a read. If it takes longer than [`PERMIT_TIME`], it drops its permit, and gets `timeout` to end.
async fn read_with_permit<T>(
    permit: impl Send,
    mut read: BoxFuture<'static, Result<T, StoreError>>,
    timeout: Duration,
) -> Result<T, JobFailure> {
    if let Ok(result) = tokio::time::timeout(PERMIT_TIME, &mut read).await {
        return result.map_err(JobFailure::from);
    }

    drop(permit);
    with_timeout(timeout, read).await
}

/// The coverage checks of one shard.
pub(crate) struct CoverageChecks {
    records: PeriodicJob<CoverageRecord, SharedPermissions>,
    permits: Arc<Semaphore>,
    targets: Arc<Interner<Writable>>,
    /// Only one read of each namespace waits for a permit, so that namespaces take turns.
    namespaces: WeakMap<Option<String>, tokio::sync::Mutex<()>>,
    pub(crate) guards: Arc<GuardIndex>,
}

/// When the permissions of a boundary are read next.
pub(crate) enum NextRead {
    Now(PermissionReader),
    /// After this time, or without one only after an event.
    After(Option<Duration>),
}

struct CoverageRecord {
    /// [`PermissionReader::input_hash`] of the latest read.
    input_hash: u64,
    /// The same hash of the read that produced `permissions`.
    result_hash: u64,
    is_due: bool,
    created_at: Instant,
    /// When the last read succeeded or, before that, when the record was created.
    read_at: Instant,
    /// When to read again if targets are uncovered.
    recheck_at: Instant,
    permissions: Option<SharedPermissions>,
    coverage: Option<Coverage>,
    /// The details of the latest evaluation.
    gaps: Option<Gaps>,
    /// When `coverage` was last replaced.
    evaluated_at: Instant,
    /// The error of the latest read, if it failed.
    failure: Option<Finding>,
}

impl CoverageRecord {
    fn new(now: Instant) -> Self {
        Self {
            input_hash: 0,
            result_hash: 0,
            is_due: true,
            created_at: now,
            read_at: now,
            recheck_at: now,
            permissions: None,
            coverage: None,
            gaps: None,
            evaluated_at: now,
            failure: None,
        }
    }

    /// Stores a new evaluation, unless it is too early to report mere progress.
    fn set_coverage(&mut self, next: Option<Coverage>, now: Instant) {
        let both = self.coverage.as_ref().zip(next.as_ref());
        let is_progress = both.is_some_and(|(before, next)| before.only_progresses_to(next));
        if !is_progress || now >= self.evaluated_at + PROGRESS_INTERVAL {
            self.coverage = next;
            self.evaluated_at = now;
        }
    }

    /// Adds the coverage result to the evidence: the limit for uncovered targets, and whether the proof counts.
    fn apply(&self, boundary: &WriteBoundary, seen: &mut BoundaryEvidence, now: Instant) {
        const NAME: LimitName = LimitName::WritesNotCovered;
        let detail = self.coverage.as_ref().map(coverage::limit_detail);
        let is_uncovered = detail.as_ref().map(Option::is_some);
        let is_uncovered =
            is_uncovered.or_else(|| recorded_result(boundary, self.failure.is_some()));

        seen.findings.remove(&FindingReason::Limit(NAME));
        if is_uncovered == Some(true) {
            let recorded = || {
                recorded_findings::limits(boundary.status.as_ref()?)
                    .first(&FindingReason::Limit(NAME))
                    .cloned()
            };
            let limit = detail
                .flatten()
                .map(|detail| Finding::limit(NAME, detail))
                .or_else(recorded);
            seen.findings
                .push(limit.unwrap_or_else(|| default_limit(NAME)));
        }

        self.discard_unsupported_proof(boundary, seen, is_uncovered.is_some(), now);
    }

    /// Removes the proof from the evidence unless a coverage result supports it. After a failed read, the previous
    /// result counts only for the same owner, and only for `maxAge`.
    fn discard_unsupported_proof(
        &self,
        boundary: &WriteBoundary,
        seen: &mut BoundaryEvidence,
        has_result: bool,
        now: Instant,
    ) {
        let max_age = ProofSchedule::max_age_of(boundary.spec.proof.as_ref());
        let is_outdated = match self.permissions {
            Some(_) => self.result_hash != self.input_hash || now - self.read_at > max_age,
            // A recorded result belongs to the recorded proof, and does not carry over to a new one.
            None => seen.examined,
        };

        if !has_result || (self.failure.is_some() && is_outdated) {
            seen.proof = None;
            if let Some(failure) = self
                .failure
                .as_ref()
                .filter(|_| seen.findings.unproven().is_none())
            {
                let message = format!(
                    "the worker's permissions could not be read: {}",
                    failure.message
                );
                seen.findings.push(Finding {
                    message,
                    ..failure.clone()
                });
            }
        }
    }

    /// The time until the next read, if the input is unchanged. `retry_after` is the backoff of a failed read.
    fn next_read_in(
        &self,
        boundary: &WriteBoundary,
        retry_after: Option<Duration>,
        now: Instant,
    ) -> Option<Duration> {
        // A failed read may wait long for its store, but the proof ends when the last result is too old.
        let outdated_in = ProofSchedule::max_age_of(boundary.spec.proof.as_ref())
            .checked_sub(now - self.read_at)
            .filter(|left| !left.is_zero());
        let retry_after = retry_after.map(|wait| wait.min(outdated_in.unwrap_or(wait)));

        retry_after.or_else(|| self.recheck_after(now))
    }

    /// The time until the next read that nothing else triggers.
    fn recheck_after(&self, now: Instant) -> Option<Duration> {
        self.coverage
            .as_ref()?
            .uncovered
            .as_ref()
            .map(|_| self.recheck_at - now)
    }
}

impl CoverageChecks {
    pub(crate) fn new(guards: Arc<GuardIndex>) -> Self {
        Self {
            records: PeriodicJob::default(),
            permits: Arc::new(Semaphore::new(MAX_CONCURRENT)),
            targets: Arc::default(),
            namespaces: WeakMap::default(),
            guards,
        }
    }

    /// Makes a new read of the permissions due.
    pub(crate) fn invalidate(&self, key: &ObjectKey) {
        self.records.with(key, |record| record.is_due = true);
    }

    /// Collects a finished read, evaluates the coverage against the current guards, and plans the next read.
    pub(crate) fn collect(
        &self,
        boundary: &WriteBoundary,
        reader: PermissionReader,
        queue: &Queue,
    ) -> NextRead {
        let key = key_of(boundary);
        let now = Instant::now();
        let create = |_| CoverageRecord::new(now);

        self.records.drive(boundary, create, |record, run| {
            // Checked first: a read that ends during this call is collected by the next one.
            let is_running = run.is_running();
            let progress = if is_running { None } else { run.collect() };
            let retry_after =
                progress.and_then(|progress| self.store(&key, record, progress, queue, now));

            let evaluated = record.permissions.as_ref().map(|permissions| {
                coverage::evaluate(
                    key.namespace(),
                    key.name(),
                    &boundary.spec,
                    permissions,
                    |id| self.guards.get(id),
                )
            });
            let (evaluated, gaps) = evaluated.unzip();
            record.gaps = gaps;
            record.set_coverage(evaluated, now);

            let warm_up = WARM_UP
                .checked_sub(now - record.created_at)
                .filter(|_| recorded_result(boundary, true) == Some(false));
            if warm_up.is_some()
                && record
                    .coverage
                    .take_if(|coverage| coverage.uncovered.is_some())
                    .is_some()
            {
                return NextRead::After(warm_up);
            }

            if is_running {
                return NextRead::After(None);
            }

            if !record.is_due && record.input_hash == reader.input_hash {
                let wait = record.next_read_in(boundary, retry_after, now);
                if wait != Some(Duration::ZERO) {
                    return NextRead::After(wait);
                }
            } else {
                // Ends the backoff after a failure.
                run.discard();
                record.is_due = true;
            }

            record.input_hash = reader.input_hash;
            NextRead::Now(reader)
        })
    }

    /// Starts the read if it is due, or returns when to collect again. The end of a read requeues the boundary.
    pub(crate) fn start_due(
        &self,
        boundary: &WriteBoundary,
        next: NextRead,
        timeout: Duration,
        queue: &Queue,
    ) -> Option<Duration> {
        let reader = match next {
            NextRead::Now(reader) => reader,
            NextRead::After(wait) => return wait,
        };

        self.records.resume(boundary, |record, run| {
            record.is_due = false;
            let previous = record
                .coverage
                .as_ref()
                .or_else(|| boundary.status.as_ref()?.coverage.as_ref());
            let previous_writers = previous.map_or_default(|coverage| coverage.writers.clone());
            let read = (reader.read)(previous_writers);

            let permits = Arc::clone(&self.permits);
            let targets = Arc::clone(&self.targets);
            let namespace = self
                .namespaces
                .get_or_default(boundary.metadata.namespace.clone());
            let work = async move {
                let namespace_turn = namespace.lock().await;
                let permit = permits.acquire().await;
                drop(namespace_turn);

                let permissions = read_with_permit(permit, read, timeout).await?;
                Ok(share(permissions, &targets))
            };

            run.start(work, queue);
        });
        None
    }

    /// Stores the result of a finished read. Returns the backoff if it failed.
    fn store(
        &self,
        key: &ObjectKey,
        record: &mut CoverageRecord,
        progress: JobProgress<SharedPermissions>,
        queue: &Queue,
        now: Instant,
    ) -> Option<Duration> {
        match progress {
            JobProgress::Running => None,
            JobProgress::Failed(failure, backoff) => {
                record.failure = Some(Finding::failed_check(failure.cause, failure.fault));
                Some(backoff)
            }
            JobProgress::Done(permissions) => {
                let accounts: Vec<_> = permissions
                    .writers
                    .iter()
                    .map(|writer| coverage::GuardId::account(writer))
                    .collect();

                let targets = permissions
                    .writable
                    .iter()
                    .flatten()
                    .flat_map(|writable| &writable.guard_ids);
                self.guards.subscribe(key, queue, targets.chain(&accounts));

                record.permissions = Some(permissions);
                record.result_hash = record.input_hash;
                record.read_at = now;
                record.recheck_at = next_slot(key, RECHECK, now);
                record.failure = None;
                None
            }
        }
    }

    /// Whether permissions are being read.
    pub(crate) fn is_running(&self, key: &ObjectKey) -> bool {
        self.records.jobs.is_running(key)
    }

    /// The coverage that this process evaluated for the boundary's current generation.
    pub(crate) fn get(&self, boundary: &WriteBoundary) -> Option<Coverage> {
        self.records
            .current(boundary, |record| record.coverage.clone())
    }

    /// The details of the result of [`Self::get`].
    pub(crate) fn gaps(&self, boundary: &WriteBoundary) -> Option<Gaps> {
        self.records.current(boundary, |record| {
            record.coverage.as_ref().and_then(|_| record.gaps.clone())
        })
    }

    /// Adds the result of the check to a boundary's evidence.
    pub(crate) fn apply(&self, boundary: &WriteBoundary, seen: &mut BoundaryEvidence) {
        // The record is created before the first proof is collected. Until then, all evidence comes
        // from the status.
        self.records.current(boundary, |record| {
            record.apply(boundary, seen, Instant::now());
            Some(())
        });
    }

    /// Drops the state of a boundary that was deleted or is no longer tested.
    pub(crate) fn forget(&self, key: &ObjectKey) {
        self.records.forget(key);
        self.guards.remove(key);
    }

    /// Drops all results, because another replica may have recorded newer ones.
    pub(crate) fn forget_all(&self) {
        self.records.forget_all();
    }
}

/// Whether targets are uncovered according to the status, for use until the first read of this process
/// succeeds. A good verdict from a version without this check counts only until a read has been tried.
fn recorded_result(boundary: &WriteBoundary, has_failed: bool) -> Option<bool> {
    let status = boundary
        .status
        .as_ref()
        .filter(|status| status.observed_generation == boundary.metadata.generation)?;

    if status
        .limits
        .iter()
        .any(|limit| limit.name == LimitName::WritesNotCovered)
    {
        return Some(true);
    }

    // These verdicts are reached only with a proof that counts, and so only after a check of this generation.
    let was_checked = status.contract.is_some()
        || matches!(
            status.reason(),
            Some(Reason::LimitNotAccepted | Reason::NotActivated | Reason::FenceNotDurable)
        );
    (was_checked && (status.coverage.is_some() || !has_failed)).then_some(false)
}

#[cfg(test)]
mod tests {
    use fencedlock_core::api::NameList;
    use fencedlock_rules::coverage::Target;

    use super::*;

    #[test]
    fn only_the_progress_of_a_long_wait_for_proofs_is_reported_late() {
        let coverage = |(uncovered, awaiting)| {
            let list = |count: usize| NameList::new((0..count).map(|number| format!("t{number}")));
            Some(Coverage {
                uncovered: list(uncovered),
                awaiting_proof: list(awaiting),
                ..Coverage::default()
            })
        };
        for (next, after, is_reported) in [
            ((50, 50), Duration::ZERO, false),
            ((50, 50), PROGRESS_INTERVAL, true),
            ((101, 101), Duration::ZERO, true),
            ((51, 50), Duration::ZERO, true),
            ((3, 3), Duration::ZERO, true),
            ((0, 0), Duration::ZERO, true),
        ] {
            let (mut record, start) = (CoverageRecord::new(Instant::now()), Instant::now());
            record.set_coverage(coverage((100, 100)), start);
            record.set_coverage(coverage(next), start + after);
            assert_eq!(
                record.coverage == coverage(next),
                is_reported,
                "{next:?} after {after:?}"
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_read_that_hangs_returns_its_permit_before_it_times_out() {
        let (permits, start) = (Semaphore::new(1), Instant::now());
        let hanging = Box::pin(std::future::pending::<Result<(), StoreError>>());
        let read = read_with_permit(permits.acquire().await, hanging, RECHECK);
        let next = async {
            let _permit = permits.acquire().await;
            start.elapsed()
        };
        let (result, waited) = tokio::join!(read, next);
        assert_eq!(
            (result.is_err(), waited, start.elapsed()),
            (true, PERMIT_TIME, PERMIT_TIME + RECHECK)
        );
    }

    #[test]
    fn shared_permissions_take_one_pointer_per_target() {
        let table = |number| Writable {
            target: Target::Sql {
                schema: "public".into(),
                name: format!("t{number}"),
            },
            parents: Vec::new(),
            guard_ids: Vec::new(),
            guard_plan: None,
        };
        let writable = Ok((0..100).map(table).collect());
        let permissions = Permissions {
            scope: String::new(),
            writers: Vec::new(),
            writable,
            exempt: Vec::new(),
        };
        let shared = share(permissions, &Interner::default());
        assert_eq!(shared.writable.as_ref().unwrap().capacity(), 100);
    }
}

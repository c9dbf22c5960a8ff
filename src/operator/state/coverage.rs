//! Schedules the coverage checks and keeps their results. Permissions are read in the background, so the
//! check never delays a grant.

use std::{collections::HashMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{sync::Semaphore, time::Instant};

use super::{
    background::{BackgroundJobs, JobFailure, Progress},
    guard_index::GuardIndex,
    interner::Interner,
    schedule::next_slot,
};
use crate::{
    api::{Coverage, LimitName, ProofSchedule, WriteBoundary, conditions::reason},
    boundary::{BackendError, PermissionReader},
    operator::{
        objects::key::{Key, SpecVersion, key_of, spec_version},
        queue::Queue,
    },
    verdict::{
        coverage::{self, Permissions, Writable},
        evidence::BoundaryFindings,
    },
};

/// How often permissions are read between examinations while targets are uncovered, so that a fix shows soon.
const RECHECK: Duration = Duration::from_mins(1);
/// The number of concurrent reads. Every boundary is checked at start-up, and each read takes a database
/// connection.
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

fn share(
    Permissions { scope, writers, writable, exempt }: Permissions,
    targets: &Interner<Writable>,
) -> SharedPermissions {
    // Collecting from `into_iter` would keep the original allocation, which is many times larger.
    let writable = writable.map(|mut all| all.drain(..).map(|target| targets.intern(target)).collect());
    Arc::new(Permissions { scope, writers, writable, exempt })
}

/// The coverage checks of one shard.
#[derive(Debug)]
pub(crate) struct CoverageChecks {
    records: Mutex<HashMap<Key, CoverageRecord>>,
    jobs: BackgroundJobs<Key, SpecVersion, SharedPermissions>,
    permits: Arc<Semaphore>,
    targets: Arc<Interner<Writable>>,
    pub(crate) guards: Arc<GuardIndex>,
}

#[derive(Debug)]
struct CoverageRecord {
    version: SpecVersion,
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
    /// When `coverage` was last replaced.
    evaluated_at: Instant,
    /// The error of the latest read, if it failed.
    failure: Option<String>,
}

impl CoverageRecord {
    fn new(version: SpecVersion) -> Self {
        Self {
            version,
            input_hash: 0,
            result_hash: 0,
            is_due: true,
            created_at: Instant::now(),
            read_at: Instant::now(),
            recheck_at: Instant::now(),
            permissions: None,
            coverage: None,
            evaluated_at: Instant::now(),
            failure: None,
        }
    }

    /// Stores a new evaluation, unless it is too early to report mere progress.
    fn set_coverage(&mut self, next: Option<Coverage>, now: Instant) {
        let both = self.coverage.as_ref().zip(next.as_ref());
        let is_progress = both.is_some_and(|(before, next)| before.only_progresses_to(next));
        if !is_progress || now >= self.evaluated_at + PROGRESS_INTERVAL {
            (self.coverage, self.evaluated_at) = (next, now);
        }
    }

    /// The time until the next read that nothing else triggers.
    fn recheck_after(&self) -> Option<Duration> {
        self.coverage
            .as_ref()?
            .uncovered
            .as_ref()
            .map(|_| self.recheck_at.saturating_duration_since(Instant::now()))
    }
}

impl CoverageChecks {
    pub(crate) fn new(guards: Arc<GuardIndex>) -> Self {
        Self {
            records: Mutex::default(),
            jobs: BackgroundJobs::default(),
            permits: Arc::new(Semaphore::new(MAX_CONCURRENT)),
            targets: Arc::default(),
            guards,
        }
    }

    /// Makes a new read of the permissions due.
    pub(crate) fn invalidate(&self, key: &Key) {
        if let Some(record) = self.records.lock().get_mut(key) {
            record.is_due = true;
        }
    }

    /// Collects a finished read, evaluates the coverage against the current guards, and starts a read if one
    /// is due. Returns when to call again. The end of a read requeues the boundary.
    pub(in crate::operator) fn drive(
        &self,
        boundary: &WriteBoundary,
        reader: PermissionReader,
        timeout: Duration,
        queue: &Queue,
    ) -> Option<Duration> {
        let key = key_of(boundary);
        let mut records = self.records.lock();
        let record =
            records.entry(key.clone()).or_insert_with(|| CoverageRecord::new(spec_version(boundary)));
        if record.version != spec_version(boundary) {
            *record = CoverageRecord::new(spec_version(boundary));
        }
        // Checked first: a read that ends during this call is collected by the next one.
        let is_running = self.jobs.is_running(&key);
        let retry_after = if is_running { None } else { self.collect(&key, record, queue) };
        let evaluated = record.permissions.as_ref().map(|permissions| {
            coverage::evaluate(key.namespace(), key.name(), &boundary.spec, permissions, |id| {
                self.guards.get(id)
            })
        });
        record.set_coverage(evaluated, Instant::now());
        let warm_up = WARM_UP
            .checked_sub(record.created_at.elapsed())
            .filter(|_| recorded_result(boundary, true) == Some(false));
        if warm_up.is_some() && record.coverage.take_if(|coverage| coverage.uncovered.is_some()).is_some() {
            return warm_up;
        }
        if is_running {
            return None;
        }
        if !record.is_due && record.input_hash == reader.input_hash {
            let wait = retry_after.or_else(|| record.recheck_after());
            if wait != Some(Duration::ZERO) {
                return wait;
            }
        } else {
            // Ends the backoff after a failure.
            self.jobs.forget(&key);
        }
        record.input_hash = reader.input_hash;
        record.is_due = false;
        let previous = record.coverage.as_ref().or_else(|| boundary.status.as_ref()?.coverage.as_ref());
        let mut read = (reader.read)(previous.map(|coverage| coverage.writers.clone()).unwrap_or_default());
        let (permits, targets) = (Arc::clone(&self.permits), Arc::clone(&self.targets));
        let work = move || async move {
            let permit = permits.acquire().await;
            let prompt = tokio::time::timeout(PERMIT_TIME, &mut read).await;
            drop(permit);
            let result = match prompt {
                Ok(result) => result,
                Err(_) => {
                    tokio::time::timeout(timeout, read).await.unwrap_or(Err(BackendError::TimedOut(timeout)))
                }
            };
            result
                .map(|permissions| share(permissions, &targets))
                .map_err(|error| JobFailure::from(error.to_string()))
        };
        let queue = queue.clone();
        self.jobs.get_or_start(&key.clone(), &record.version, work, move || queue.push(&key));
        None
    }

    /// Stores the result of a finished read. Returns the backoff if it failed.
    fn collect(&self, key: &Key, record: &mut CoverageRecord, queue: &Queue) -> Option<Duration> {
        match self.jobs.peek(key, &record.version)? {
            Progress::Running => None,
            Progress::Failed(failure, backoff) => {
                record.failure = Some(failure.cause);
                Some(backoff)
            }
            Progress::Done(permissions) => {
                self.jobs.forget(key);
                let accounts: Vec<_> =
                    permissions.writers.iter().map(|writer| coverage::GuardId::account(writer)).collect();
                let targets = permissions.writable.iter().flatten().flat_map(|writable| &writable.guard_ids);
                self.guards.subscribe(key, queue, targets.chain(&accounts));
                record.permissions = Some(permissions);
                record.result_hash = record.input_hash;
                record.read_at = Instant::now();
                record.recheck_at = next_slot(key, RECHECK);
                record.failure = None;
                None
            }
        }
    }

    /// Whether permissions are being read.
    pub(crate) fn is_running(&self, key: &Key) -> bool {
        self.jobs.is_running(key)
    }

    /// The coverage that this process evaluated for the boundary's current generation.
    pub(crate) fn get(&self, boundary: &WriteBoundary) -> Option<Coverage> {
        self.records
            .lock()
            .get(&key_of(boundary))
            .filter(|record| record.version == spec_version(boundary))?
            .coverage
            .clone()
    }

    /// Adds the result of the check to a boundary's evidence. No proof counts without a result. After a
    /// failed read, the previous result counts only for the same owner, and only for `maxAge`.
    pub(crate) fn apply(&self, boundary: &WriteBoundary, findings: &mut BoundaryFindings) {
        let records = self.records.lock();
        // The record is created before the first examination is collected. Until then, all evidence comes
        // from the status.
        let Some(record) =
            records.get(&key_of(boundary)).filter(|record| record.version == spec_version(boundary))
        else {
            return;
        };
        let is_uncovered =
            record.coverage.as_ref().map(|coverage| coverage::limit_detail(coverage).is_some());
        let is_uncovered = is_uncovered.or_else(|| recorded_result(boundary, record.failure.is_some()));
        findings.limits.retain(|limit| *limit != LimitName::WritesNotCovered);
        if is_uncovered == Some(true) {
            findings.limits.push(LimitName::WritesNotCovered);
        }
        let max_age = ProofSchedule::max_age_of(boundary.spec.proof.as_ref());
        let is_outdated = match record.permissions {
            Some(_) => record.result_hash != record.input_hash || record.read_at.elapsed() > max_age,
            // A recorded result belongs to the recorded proof, and does not carry over to a new one.
            None => findings.examined,
        };
        if is_uncovered.is_none() || (record.failure.is_some() && is_outdated) {
            findings.proof = None;
            let failure = record
                .failure
                .as_ref()
                .map(|cause| format!("the worker's permissions could not be read: {cause}"));
            findings.inconclusive = findings.inconclusive.take().or(failure);
        }
    }

    /// Drops the state of a boundary that was deleted or is no longer examined.
    pub(crate) fn forget(&self, key: &Key) {
        self.records.lock().remove(key);
        self.jobs.forget(key);
        self.guards.remove(key);
    }

    /// Drops all results, because another replica may have recorded newer ones.
    pub(crate) fn forget_all(&self) {
        self.records.lock().clear();
        self.jobs.forget_all();
    }
}

/// Whether targets are uncovered according to the status, for use until the first read of this process
/// succeeds. A good verdict from a version without this check counts only until a read has been tried.
fn recorded_result(boundary: &WriteBoundary, has_failed: bool) -> Option<bool> {
    let status = boundary
        .status
        .as_ref()
        .filter(|status| status.observed_generation == boundary.metadata.generation)?;
    if status.limits.iter().any(|limit| limit.name == LimitName::WritesNotCovered) {
        return Some(true);
    }
    // These verdicts are reached only with a proof that counts, and so only after a check of this generation.
    let was_checked = status.contract.is_some()
        || matches!(
            status.reason.as_deref(),
            Some(reason::LIMIT_NOT_ACCEPTED | reason::NOT_ACTIVATED | reason::FENCE_NOT_DURABLE)
        );
    (was_checked && (status.coverage.is_some() || !has_failed)).then_some(false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{api::NameList, verdict::coverage::Target};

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
            let (mut record, start) = (CoverageRecord::new(SpecVersion::default()), Instant::now());
            record.set_coverage(coverage((100, 100)), start);
            record.set_coverage(coverage(next), start + after);
            assert_eq!(record.coverage == coverage(next), is_reported, "{next:?} after {after:?}");
        }
    }

    #[test]
    fn shared_permissions_take_one_pointer_per_target() {
        let table = |number| Writable {
            target: Target::Sql { schema: "public".into(), name: format!("t{number}") },
            parents: Vec::new(),
            guard_ids: Vec::new(),
        };
        let writable = Ok((0..100).map(table).collect());
        let permissions =
            Permissions { scope: String::new(), writers: Vec::new(), writable, exempt: Vec::new() };
        let shared = share(permissions, &Interner::default());
        assert_eq!(shared.writable.as_ref().unwrap().capacity(), 100);
    }
}

//! Runs slow work in the background: activating a boundary, reading its fence. A reconcile gets the latest
//! result at once and is queued again when a new one arrives, so a boundary that does not answer delays only
//! its own lock.

use std::{
    collections::HashMap,
    future::Future,
    hash::Hash,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use backon::{BackoffBuilder, ExponentialBuilder};
use fencedlock_core::api::Problem;
use fencedlock_rules::SetupFault;
use fencedlock_store::StoreError;
use parking_lot::Mutex;
use tokio::{sync::watch, time::Instant};
use tokio_util::sync::CancellationToken;

/// The state of a background job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum JobProgress<R> {
    /// The first attempt is running.
    Running,
    /// The job succeeded.
    Done(R),
    /// The last attempt failed. The job is retried when it is requested after the given backoff. A retry that
    /// is already running calls `wake` when it ends.
    Failed(JobFailure, Duration),
}

impl<R> JobProgress<R> {
    /// The remaining backoff, if the job failed.
    pub(crate) const fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Failed(_, wait) => Some(*wait),
            Self::Running | Self::Done(_) => None,
        }
    }
}

/// The error of a failed job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JobFailure {
    pub(crate) cause: String,
    /// Whether the job only waits for another client to finish. If so, the backoff does not grow.
    pub(crate) is_transient: bool,
    /// Whether the failure is evidence against the boundary's last proof.
    pub(crate) voids_proof: bool,
    /// The condition reason, if the backend held an activation back.
    pub(crate) reason: Option<&'static str>,
    /// The mistake in the store's set-up that caused the failure, if there is one.
    pub(crate) fault: Option<SetupFault>,
    /// Everything that the backend found wrong with its store after an examination failed.
    pub(crate) diagnosis: Vec<Problem>,
}

impl JobFailure {
    /// A transient failure that is retried at a short fixed interval.
    pub(crate) const fn transient(cause: String) -> Self {
        Self {
            cause,
            is_transient: true,
            voids_proof: false,
            reason: None,
            fault: None,
            diagnosis: Vec::new(),
        }
    }
}

impl From<String> for JobFailure {
    fn from(cause: String) -> Self {
        Self {
            cause,
            is_transient: false,
            voids_proof: false,
            reason: None,
            fault: None,
            diagnosis: Vec::new(),
        }
    }
}

impl From<StoreError> for JobFailure {
    fn from(error: StoreError) -> Self {
        Self { fault: error.fault(), ..error.to_string().into() }
    }
}

/// Runs a backend's operation as a job with a timeout.
pub(crate) async fn with_timeout<T>(
    timeout: Duration,
    work: impl Future<Output = Result<T, StoreError>>,
) -> Result<T, JobFailure> {
    let result = tokio::time::timeout(timeout, work).await.unwrap_or(Err(StoreError::TimedOut(timeout)));
    result.map_err(JobFailure::from)
}

#[derive(Debug)]
enum JobState<R> {
    /// Running. During a retry, holds the previous failure.
    Running(Option<JobFailure>),
    Done(R),
    Failed {
        cause: JobFailure,
        retry_at: Instant,
    },
}

#[derive(Debug)]
struct Job<T, R> {
    id: T,
    /// Distinguishes this run from earlier ones that were forgotten while still running.
    serial: u64,
    attempts: usize,
    /// Whether the job is abandoned, and is removed when it ends.
    is_abandoned: bool,
    state: JobState<R>,
}

impl<T, R: Clone> Job<T, R> {
    /// The job's state. A running retry still reports the previous failure.
    fn progress(&self) -> JobProgress<R> {
        match &self.state {
            JobState::Running(None) => JobProgress::Running,
            JobState::Running(Some(cause)) => JobProgress::Failed(cause.clone(), MAX_BACKOFF),
            JobState::Done(result) => JobProgress::Done(result.clone()),
            JobState::Failed { cause, retry_at } => {
                JobProgress::Failed(cause.clone(), retry_at.saturating_duration_since(Instant::now()))
            }
        }
    }

    fn last_failure(&self) -> Option<JobFailure> {
        match &self.state {
            JobState::Failed { cause, .. } => Some(cause.clone()),
            JobState::Running(cause) => cause.clone(),
            JobState::Done(_) => None,
        }
    }

    fn is_due(&self) -> bool {
        matches!(self.state, JobState::Failed { retry_at, .. } if retry_at <= Instant::now())
    }
}

/// Jobs that run in the background, at most one per key. A job is for one ID (a grant, a declaration);
/// another ID replaces it. Dropping this cancels the running jobs, so none outlives its operator.
#[derive(Debug)]
pub(crate) struct BackgroundJobs<K, T, R> {
    all: Arc<Mutex<HashMap<K, Job<T, R>>>>,
    /// Notified whenever a job ends.
    ends: watch::Sender<()>,
    serials: AtomicU64,
    dropped: CancellationToken,
}

impl<K, T, R> Drop for BackgroundJobs<K, T, R> {
    fn drop(&mut self) {
        self.dropped.cancel();
    }
}

impl<K, T, R> Default for BackgroundJobs<K, T, R> {
    fn default() -> Self {
        Self {
            all: Arc::default(),
            ends: watch::Sender::new(()),
            serials: AtomicU64::new(0),
            dropped: CancellationToken::new(),
        }
    }
}

/// The initial backoff after a failure. It doubles up to [`MAX_BACKOFF`].
const MIN_BACKOFF: Duration = Duration::from_millis(500);
/// The maximum backoff.
const MAX_BACKOFF: Duration = Duration::from_secs(30);

impl<K, T, R> BackgroundJobs<K, T, R>
where
    K: Hash + Eq + Clone + Send + 'static,
    T: PartialEq + Clone + Send + 'static,
    R: Clone + Send + 'static,
{
    /// Returns the state of the job for this ID. Starts the job if it is new, or if it failed and its
    /// backoff has elapsed. `wake` is called when that attempt ends.
    pub(crate) fn get_or_start<F>(
        &self,
        key: &K,
        id: &T,
        work: impl FnOnce() -> F,
        wake: impl FnOnce() + Send + 'static,
    ) -> JobProgress<R>
    where
        F: Future<Output = Result<R, JobFailure>> + Send + 'static,
    {
        let mut jobs = self.all.lock();
        let existing = jobs.get(key).filter(|job| job.id == *id);
        if let Some(job) = existing.filter(|job| !job.is_due()) {
            return job.progress();
        }
        let (attempts, last_failure) = existing.map_or((0, None), |job| (job.attempts, job.last_failure()));
        let serial = self.serials.fetch_add(1, Ordering::Relaxed);
        let job = Job {
            id: id.clone(),
            serial,
            attempts: attempts + 1,
            is_abandoned: false,
            state: JobState::Running(last_failure),
        };
        let progress = job.progress();
        jobs.insert(key.clone(), job);
        drop(jobs);
        let all = Arc::clone(&self.all);
        let ends = self.ends.clone();
        let key = key.clone();
        let work = tokio::spawn(self.dropped.clone().run_until_cancelled_owned(work()));
        tokio::spawn(async move {
            // Treat a panic as a failure of this job, so that it is reported and other jobs continue.
            let result =
                work.await.unwrap_or_else(|error| Some(Err(format!("a bug in fencedlock: {error}").into())));
            let Some(result) = result else { return };
            let mut jobs = all.lock();
            if jobs.get(&key).is_some_and(|job| job.serial == serial && job.is_abandoned) {
                jobs.remove(&key);
            } else if let Some(job) = jobs.get_mut(&key).filter(|job| job.serial == serial) {
                job.state = match result {
                    Ok(result) => JobState::Done(result),
                    Err(cause) => {
                        if cause.is_transient {
                            // A long wait must not lengthen the backoff of an error that follows it.
                            job.attempts = 0;
                        }
                        let wait = backoff_after(job.attempts);
                        JobState::Failed { cause, retry_at: Instant::now() + wait }
                    }
                };
            }
            drop(jobs);
            ends.send_replace(());
            wake();
        });
        progress
    }

    /// Returns the state of the job for this ID without starting it.
    pub(crate) fn peek(&self, key: &K, id: &T) -> Option<JobProgress<R>> {
        let jobs = self.all.lock();
        jobs.get(key).filter(|job| job.id == *id).map(Job::progress)
    }

    /// Whether a job is running for this key, with any ID.
    pub(crate) fn is_running(&self, key: &K) -> bool {
        let jobs = self.all.lock();
        jobs.get(key).is_some_and(|job| matches!(job.state, JobState::Running(_)))
    }

    /// Waits until none of these jobs is running, for at most `limit`.
    pub(crate) async fn wait_until_idle(&self, keys: &[K], limit: Duration) {
        let mut ends = self.ends.subscribe();
        let ended = ends.wait_for(|()| !keys.iter().any(|key| self.is_running(key)));
        drop(tokio::time::timeout(limit, ended).await);
    }

    /// Removes all jobs. Running ones continue, but their results are discarded.
    pub(crate) fn forget_all(&self) {
        self.all.lock().clear();
    }

    /// Removes a job whose result was consumed or whose object was deleted.
    pub(crate) fn forget(&self, key: &K) {
        self.all.lock().remove(key);
    }

    /// Removes a job once it has ended. Until then it is still reported as running.
    pub(crate) fn abandon(&self, key: &K) {
        let mut jobs = self.all.lock();
        if let Some(job) = jobs.get_mut(key).filter(|job| matches!(job.state, JobState::Running(_))) {
            job.is_abandoned = true;
        } else {
            jobs.remove(key);
        }
    }
}

fn backoff_after(attempts: usize) -> Duration {
    let backoff = ExponentialBuilder::new().with_min_delay(MIN_BACKOFF).with_max_delay(MAX_BACKOFF);
    backoff.with_max_times(attempts.min(16)).build().last().unwrap_or(MIN_BACKOFF)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn dropping_the_jobs_cancels_a_running_one() {
        let jobs = BackgroundJobs::<u8, u8, ()>::default();
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let work = async || {
            tokio::time::sleep(Duration::from_secs(1)).await;
            sender.send(()).map_err(|()| String::new().into())
        };
        jobs.get_or_start(&1, &1, work, || {});
        drop(jobs);
        assert!(receiver.await.is_err(), "the job ran to its end");
    }
    use tokio::sync::oneshot;

    #[tokio::test]
    async fn a_job_is_started_once_per_id_and_wakes_its_lock() {
        let jobs: BackgroundJobs<u8, u8, u8> = BackgroundJobs::default();
        let (woken, wait) = oneshot::channel();
        let outcome = jobs.get_or_start(&1, &1, || async { Ok(7) }, move || woken.send(()).unwrap());
        assert_eq!(outcome, JobProgress::Running);
        wait.await.unwrap();
        assert_eq!(jobs.get_or_start(&1, &1, || async { Ok(8) }, || ()), JobProgress::Done(7));
        assert_eq!(
            jobs.get_or_start(&1, &2, || async { Ok(9) }, || ()),
            JobProgress::Running,
            "another ID starts another job"
        );
    }

    #[tokio::test]
    async fn until_ended_returns_on_completion_or_timeout() {
        let jobs: BackgroundJobs<u8, u8, u8> = BackgroundJobs::default();
        let (end, ends) = oneshot::channel();
        jobs.get_or_start(&1, &1, || async { ends.await.map_err(|e| e.to_string().into()) }, || ());
        jobs.wait_until_idle(&[1], Duration::from_millis(1)).await;
        assert_eq!(jobs.peek(&1, &1), Some(JobProgress::Running));
        end.send(7).unwrap();
        jobs.wait_until_idle(&[1, 2], Duration::from_mins(1)).await;
        assert_eq!(jobs.peek(&1, &1), Some(JobProgress::Done(7)));
    }

    #[tokio::test]
    async fn forgotten_job_does_not_set_the_result_of_its_successor() {
        let jobs: BackgroundJobs<u8, u8, u8> = BackgroundJobs::default();
        let (end, ends) = oneshot::channel();
        let (woken, wait) = oneshot::channel();
        jobs.get_or_start(
            &1,
            &1,
            || async { ends.await.map_err(|e| e.to_string().into()) },
            move || woken.send(()).unwrap(),
        );
        jobs.forget(&1);
        jobs.get_or_start(&1, &1, std::future::pending::<Result<u8, JobFailure>>, || ());
        end.send(7).unwrap();
        wait.await.unwrap();
        assert_eq!(jobs.peek(&1, &1), Some(JobProgress::Running));
    }

    #[tokio::test]
    async fn abandoned_job_is_reported_as_running_until_it_ends() {
        let jobs: BackgroundJobs<u8, u8, u8> = BackgroundJobs::default();
        let (end, ends) = oneshot::channel();
        jobs.get_or_start(&1, &1, || async { ends.await.map_err(|e| e.to_string().into()) }, || ());
        jobs.abandon(&1);
        assert!(jobs.is_running(&1));
        end.send(7).unwrap();
        jobs.wait_until_idle(&[1], Duration::from_mins(1)).await;
        assert_eq!(jobs.peek(&1, &1), None);
    }

    #[tokio::test]
    async fn job_panic_is_reported_as_a_failure() {
        let jobs: BackgroundJobs<u8, u8, u8> = BackgroundJobs::default();
        jobs.get_or_start(&1, &1, || async { panic!("on purpose") }, || ());
        jobs.wait_until_idle(&[1], Duration::from_mins(1)).await;
        let outcome = jobs.peek(&1, &1);
        assert!(
            matches!(&outcome, Some(JobProgress::Failed(failure, _)) if failure.cause.contains("on purpose")),
            "{outcome:?}"
        );
    }

    #[tokio::test]
    async fn failure_is_cached_during_exponential_backoff() {
        let jobs: BackgroundJobs<u8, u8, u8> = BackgroundJobs::default();
        let (woken, wait) = oneshot::channel();
        jobs.get_or_start(
            &1,
            &1,
            || async { Err("down".to_owned().into()) },
            move || woken.send(()).unwrap(),
        );
        wait.await.unwrap();
        let outcome = jobs.get_or_start(&1, &1, || async { Ok(7) }, || ());
        assert!(
            matches!(&outcome, JobProgress::Failed(failure, wait) if failure.cause == "down" && *wait <= MIN_BACKOFF),
            "{outcome:?}"
        );
        assert_eq!(
            [backoff_after(1), backoff_after(2), backoff_after(50)],
            [MIN_BACKOFF, MIN_BACKOFF * 2, MAX_BACKOFF]
        );
    }
}

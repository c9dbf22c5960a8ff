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

use fencedlock_core::api::Problem;
use fencedlock_core::api::Reason;
use fencedlock_rules::SetupFault;
use fencedlock_store::{Backend, StoreError};
use parking_lot::Mutex;
use tokio::{sync::watch, time::Instant};
use tokio_util::sync::CancellationToken;

use super::outages::{Outages, StoreId, Waiter, backoff_after};
use crate::objects::fingerprint::fingerprint;

/// Why a job's object has to be reconciled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JobEvent {
    Succeeded,
    Failed,
    /// The job's store answers again. The job is retried when it is next requested.
    Resumed,
    /// Like `Resumed`, but only to find out whether the store still fails.
    Probing,
}

impl JobEvent {
    /// Whether a takeover that waits for the job can go on.
    pub(crate) const fn is_progress(self) -> bool {
        matches!(self, Self::Succeeded | Self::Resumed)
    }
}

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

/// What a failure shows about the job's store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StoreState {
    Answers,
    /// It answers, but other work keeps it from processing this job for now.
    Busy,
    /// It cannot be reached or logged in to, so the jobs of its other boundaries fail too.
    Down,
    /// The job may only have waited, in a queue or for another client.
    Unknown,
}

/// The error of a failed job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JobFailure {
    pub(crate) cause: String,
    /// Whether the job only waits for another client to finish. If so, the backoff does not grow.
    pub(crate) is_transient: bool,
    pub(crate) store: StoreState,
    /// Whether the failure is evidence against the boundary's last proof.
    pub(crate) voids_proof: bool,
    /// The condition reason, if the backend held an activation back.
    pub(crate) reason: Option<Reason>,
    /// The mistake in the store's set-up that caused the failure, if there is one.
    pub(crate) fault: Option<SetupFault>,
    /// Everything that the backend found wrong with its store after a proof attempt failed.
    pub(crate) diagnosis: Vec<Problem>,
}

impl JobFailure {
    /// A transient failure that is retried at a short fixed interval.
    pub(crate) const fn transient(cause: String) -> Self {
        Self {
            cause,
            is_transient: true,
            store: StoreState::Unknown,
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
            store: StoreState::Answers,
            voids_proof: false,
            reason: None,
            fault: None,
            diagnosis: Vec::new(),
        }
    }
}

impl From<StoreError> for JobFailure {
    fn from(error: StoreError) -> Self {
        let store = match &error {
            error if error.is_outage() => StoreState::Down,
            StoreError::TimedOut(_) => StoreState::Unknown,
            StoreError::Unreachable(_) => StoreState::Busy,
            StoreError::Refused(_) => StoreState::Answers,
        };
        Self {
            store,
            fault: error.fault(),
            ..error.to_string().into()
        }
    }
}

/// Limits a call of a backend. The backend chooses the timeout's error, because it may know that its store is down.
pub(crate) async fn with_backend_timeout<T, E: From<StoreError>>(
    backend: &dyn Backend,
    timeout: Duration,
    call: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    tokio::time::timeout(timeout, call)
        .await
        .unwrap_or_else(|_| Err(backend.timeout_error(timeout).into()))
}

/// Runs a backend's operation as a job with a timeout.
pub(crate) async fn with_timeout<T>(
    timeout: Duration,
    work: impl Future<Output = Result<T, StoreError>>,
) -> Result<T, JobFailure> {
    let result = tokio::time::timeout(timeout, work)
        .await
        .unwrap_or(Err(StoreError::TimedOut(timeout)));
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
    attempts: u32,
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
            JobState::Failed { cause, retry_at } => JobProgress::Failed(
                cause.clone(),
                retry_at.saturating_duration_since(Instant::now()),
            ),
        }
    }

    fn last_failure(&self) -> Option<JobFailure> {
        match &self.state {
            JobState::Failed { cause, .. } => Some(cause.clone()),
            JobState::Running(cause) => cause.clone(),
            JobState::Done(_) => None,
        }
    }

    /// Records the result of an attempt.
    fn end(
        &mut self,
        result: Result<R, JobFailure>,
        awaits_store: bool,
        max_outage_backoff: Duration,
    ) {
        self.state = match result {
            Ok(result) => JobState::Done(result),
            Err(cause) => {
                if cause.is_transient {
                    // A long wait must not lengthen the backoff of an error that follows it.
                    self.attempts = 0;
                }

                let wait = match cause.store {
                    StoreState::Down if awaits_store => MAX_OUTAGE_WAIT,
                    // A busy or slow store recovers by itself, so the job is retried as often as during an outage.
                    StoreState::Unknown | StoreState::Busy => {
                        backoff_after(self.attempts, max_outage_backoff)
                    }
                    StoreState::Down | StoreState::Answers => {
                        backoff_after(self.attempts, MAX_BACKOFF)
                    }
                };
                JobState::Failed {
                    cause,
                    retry_at: Instant::now() + wait,
                }
            }
        };
    }

    /// Ends the wait for the store. Returns false if another attempt has started since the one with this serial.
    const fn resume(&mut self, serial: u64, at: Instant) -> bool {
        match &mut self.state {
            JobState::Failed { retry_at, .. } if self.serial == serial => {
                *retry_at = at;
                true
            }
            _ => false,
        }
    }

    fn is_due(&self) -> bool {
        matches!(self.state, JobState::Failed { retry_at, .. } if retry_at <= Instant::now())
    }
}

/// One attempt of a job, with the shared state that its end updates.
struct Attempt<K, T, R> {
    jobs: Arc<Mutex<HashMap<K, Job<T, R>>>>,
    outages: Arc<Outages>,
    ends: watch::Sender<()>,
    key: K,
    serial: u64,
    store: Option<StoreId>,
}

impl<K, T, R> Attempt<K, T, R>
where
    K: Hash + Eq + Clone + Send + 'static,
    T: PartialEq + Clone + Send + 'static,
    R: Clone + Send + 'static,
{
    /// Records the result and calls `wake`. If the store is down, the job then waits for it.
    fn finish(self, result: Result<R, JobFailure>, wake: impl Fn(JobEvent) + Send + 'static) {
        let failure = result.as_ref().err();
        let event = if failure.is_some() {
            JobEvent::Failed
        } else {
            JobEvent::Succeeded
        };
        let has_answered = failure
            .is_none_or(|failure| matches!(failure.store, StoreState::Answers | StoreState::Busy));
        let down = failure.filter(|failure| failure.store == StoreState::Down);
        let outage = self.store.zip(down.map(|failure| failure.fault));

        let attempts = self.record(result, outage.is_some());
        if let Some(store) = self.store.filter(|_| has_answered) {
            self.outages.end(store, true);
        }

        self.ends.send_replace(());
        wake(event);

        if let Some(((store, fault), attempts)) = outage.zip(attempts) {
            self.wait_for_store(store, fault, attempts, wake);
        }
    }

    /// Stores the result in the job, and returns its number of attempts. `None` if the job was abandoned, forgotten
    /// or replaced meanwhile.
    fn record(&self, result: Result<R, JobFailure>, awaits_store: bool) -> Option<u32> {
        let mut jobs = self.jobs.lock();
        let job = jobs
            .get_mut(&self.key)
            .filter(|job| job.serial == self.serial)?;
        if job.is_abandoned {
            jobs.remove(&self.key);
            return None;
        }

        job.end(result, awaits_store, self.outages.max_backoff);
        Some(job.attempts)
    }

    /// Adds the failed job to those that wait for the end of the store's outage.
    fn wait_for_store(
        self,
        store: StoreId,
        fault: Option<SetupFault>,
        attempts: u32,
        wake: impl Fn(JobEvent) + Send + 'static,
    ) {
        let Self {
            jobs,
            outages,
            key,
            serial,
            ..
        } = self;

        // The job's own backoff still applies, because the store may keep answering the jobs of other boundaries.
        let retry_at = Instant::now() + backoff_after(attempts, outages.max_backoff);
        let object = fingerprint(&key);

        let resume = move |is_back: bool| {
            if jobs
                .lock()
                .get_mut(&key)
                .is_some_and(|job| job.resume(serial, retry_at))
            {
                wake(if is_back {
                    JobEvent::Resumed
                } else {
                    JobEvent::Probing
                });
            }
        };
        let waiter = Waiter {
            object,
            failures: attempts,
            resume: Box::new(resume),
        };
        outages.wait(store, fault, waiter);
    }
}

/// Jobs that run in the background, at most one per key. A job is for one ID (a grant, a declaration);
/// another ID replaces it. Dropping this cancels the running jobs, so none outlives its operator.
pub(crate) struct BackgroundJobs<K, T, R> {
    all: Arc<Mutex<HashMap<K, Job<T, R>>>>,
    /// Notified whenever a job ends.
    ends: watch::Sender<()>,
    serials: AtomicU64,
    outages: Arc<Outages>,
    dropped: CancellationToken,
}

impl<K, T, R> Drop for BackgroundJobs<K, T, R> {
    fn drop(&mut self) {
        self.dropped.cancel();
    }
}

impl<K, T, R> Default for BackgroundJobs<K, T, R> {
    fn default() -> Self {
        Self::new(MAX_BACKOFF)
    }
}

impl<K, T, R> BackgroundJobs<K, T, R> {
    /// Creates the jobs that takeovers wait for. They soon notice that a store is back.
    pub(crate) fn for_takeovers() -> Self {
        Self::new(MAX_TAKEOVER_BACKOFF)
    }

    fn new(max_outage_backoff: Duration) -> Self {
        Self {
            outages: Arc::new(Outages::new(max_outage_backoff)),
            all: Arc::default(),
            ends: watch::Sender::new(()),
            serials: AtomicU64::new(0),
            dropped: CancellationToken::new(),
        }
    }
}

/// The maximum backoff.
const MAX_BACKOFF: Duration = Duration::from_secs(30);
/// The maximum backoff of a store at which a takeover waits.
const MAX_TAKEOVER_BACKOFF: Duration = Duration::from_secs(4);
/// The time after which a job that waits for its store is retried even if it was not resumed.
const MAX_OUTAGE_WAIT: Duration = Duration::from_mins(10);

impl<K, T, R> BackgroundJobs<K, T, R>
where
    K: Hash + Eq + Clone + Send + 'static,
    T: PartialEq + Clone + Send + 'static,
    R: Clone + Send + 'static,
{
    /// Returns the state of the job for this ID. Starts the job if it is new, or if it failed and its
    /// backoff has elapsed. A first attempt never waits for the backoff of `store`. `wake` is called when the attempt
    /// ends, and when a job that has waited for its store is resumed.
    pub(crate) fn get_or_start<F>(
        &self,
        key: &K,
        id: &T,
        store: Option<StoreId>,
        work: impl FnOnce() -> F,
        wake: impl Fn(JobEvent) + Send + 'static,
    ) -> JobProgress<R>
    where
        F: Future<Output = Result<R, JobFailure>> + Send + 'static,
    {
        let mut jobs = self.all.lock();
        let existing = jobs.get(key).filter(|job| job.id == *id);
        if let Some(job) = existing.filter(|job| !job.is_due()) {
            return job.progress();
        }

        let (attempts, last_failure) =
            existing.map_or((0, None), |job| (job.attempts, job.last_failure()));
        let serial = self.serials.fetch_add(1, Ordering::Relaxed);
        let job = Job {
            id: id.clone(),
            serial,
            attempts: attempts.saturating_add(1),
            is_abandoned: false,
            state: JobState::Running(last_failure),
        };
        let progress = job.progress();
        jobs.insert(key.clone(), job);
        drop(jobs);

        if let Some(store) = store {
            self.outages.tried(store);
        }

        let attempt = Attempt {
            jobs: Arc::clone(&self.all),
            outages: Arc::clone(&self.outages),
            ends: self.ends.clone(),
            key: key.clone(),
            serial,
            store,
        };
        let work = tokio::spawn(self.dropped.clone().run_until_cancelled_owned(work()));
        tokio::spawn(async move {
            // Treat a panic as a failure of this job, so that it is reported and other jobs continue.
            let result = work
                .await
                .unwrap_or_else(|error| Some(Err(format!("a bug in fencedlock: {error}").into())));
            let Some(result) = result else { return };
            attempt.finish(result, wake);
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
        jobs.get(key)
            .is_some_and(|job| matches!(job.state, JobState::Running(_)))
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

        if let Some(job) = jobs
            .get_mut(key)
            .filter(|job| matches!(job.state, JobState::Running(_)))
        {
            job.is_abandoned = true;
        } else {
            jobs.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicBool;

    use serde_json::json;
    use tokio::{
        sync::{mpsc, oneshot},
        time::sleep,
    };

    use super::*;
    use crate::state::outages::MIN_BACKOFF;

    #[tokio::test(start_paused = true)]
    async fn dropping_the_jobs_cancels_a_running_one() {
        let jobs = BackgroundJobs::<u8, u8, ()>::default();
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let work = async || {
            tokio::time::sleep(Duration::from_secs(1)).await;
            sender.send(()).map_err(|()| String::new().into())
        };
        jobs.get_or_start(&1, &1, None, work, |_| ());
        drop(jobs);
        assert!(receiver.await.is_err(), "the job ran to its end");
    }

    #[tokio::test]
    async fn a_job_is_started_once_per_id_and_wakes_its_lock() {
        let jobs: BackgroundJobs<u8, u8, u8> = BackgroundJobs::default();
        let (woken, mut wait) = mpsc::unbounded_channel();
        let outcome = jobs.get_or_start(
            &1,
            &1,
            None,
            || async { Ok(7) },
            move |_| woken.send(()).unwrap(),
        );
        assert_eq!(outcome, JobProgress::Running);
        wait.recv().await.unwrap();
        assert_eq!(
            jobs.get_or_start(&1, &1, None, || async { Ok(8) }, |_| ()),
            JobProgress::Done(7)
        );
        assert_eq!(
            jobs.get_or_start(&1, &2, None, || async { Ok(9) }, |_| ()),
            JobProgress::Running,
            "another ID starts another job"
        );
    }

    #[tokio::test]
    async fn until_ended_returns_on_completion_or_timeout() {
        let jobs: BackgroundJobs<u8, u8, u8> = BackgroundJobs::default();
        let (end, ends) = oneshot::channel();
        jobs.get_or_start(
            &1,
            &1,
            None,
            || async { ends.await.map_err(|e| e.to_string().into()) },
            |_| (),
        );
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
        let (woken, mut wait) = mpsc::unbounded_channel();
        jobs.get_or_start(
            &1,
            &1,
            None,
            || async { ends.await.map_err(|e| e.to_string().into()) },
            move |_| woken.send(()).unwrap(),
        );
        jobs.forget(&1);
        jobs.get_or_start(
            &1,
            &1,
            None,
            std::future::pending::<Result<u8, JobFailure>>,
            |_| (),
        );
        end.send(7).unwrap();
        wait.recv().await.unwrap();
        assert_eq!(jobs.peek(&1, &1), Some(JobProgress::Running));
    }

    #[tokio::test]
    async fn abandoned_job_is_reported_as_running_until_it_ends() {
        let jobs: BackgroundJobs<u8, u8, u8> = BackgroundJobs::default();
        let (end, ends) = oneshot::channel();
        jobs.get_or_start(
            &1,
            &1,
            None,
            || async { ends.await.map_err(|e| e.to_string().into()) },
            |_| (),
        );
        jobs.abandon(&1);
        assert!(jobs.is_running(&1));
        end.send(7).unwrap();
        jobs.wait_until_idle(&[1], Duration::from_mins(1)).await;
        assert_eq!(jobs.peek(&1, &1), None);
    }

    #[tokio::test]
    async fn job_panic_is_reported_as_a_failure() {
        let jobs: BackgroundJobs<u8, u8, u8> = BackgroundJobs::default();
        jobs.get_or_start(&1, &1, None, || async { panic!("on purpose") }, |_| ());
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
        let (woken, mut wait) = mpsc::unbounded_channel();
        jobs.get_or_start(
            &1,
            &1,
            None,
            || async { Err("down".to_owned().into()) },
            move |_| woken.send(()).unwrap(),
        );
        wait.recv().await.unwrap();
        let outcome = jobs.get_or_start(&1, &1, None, || async { Ok(7) }, |_| ());
        assert!(
            matches!(&outcome, JobProgress::Failed(failure, wait) if failure.cause == "down" && *wait <= MIN_BACKOFF),
            "{outcome:?}"
        );
        assert_eq!(
            [1, 2, 50].map(|failures| backoff_after(failures, MAX_BACKOFF)),
            [MIN_BACKOFF, MIN_BACKOFF * 2, MAX_BACKOFF]
        );
    }

    /// Locks that request their job whenever they are woken, as their reconciles do.
    struct Locks {
        jobs: BackgroundJobs<u32, (), ()>,
        /// The store's error, or `None` if it works.
        error: Mutex<Option<StoreError>>,
        attempts: AtomicU64,
        /// Whether only lock 0 still needs its result.
        have_given_up: AtomicBool,
    }

    impl Locks {
        /// Starts `count` jobs in the namespace "red", in descending order.
        fn failing(count: u32, error: StoreError) -> Arc<Self> {
            let (jobs, error) = (BackgroundJobs::for_takeovers(), Mutex::new(Some(error)));
            let locks = Arc::new(Self {
                jobs,
                error,
                attempts: 0.into(),
                have_given_up: false.into(),
            });
            (0..count).rev().for_each(|lock| locks.request(lock, "red"));
            locks
        }

        fn request(self: &Arc<Self>, lock: u32, namespace: &'static str) {
            if lock > 0 && self.have_given_up.load(Ordering::Relaxed) {
                return;
            }
            let connection = json!({"secretKeyRef": {"name": "db", "key": "url"}});
            let spec = json!({"lockRef": {"name": "a"}, "type": "Postgres", "postgres": {"connection": connection}});
            let boundary =
                serde_json::from_value(json!({"metadata": {"namespace": namespace}, "spec": spec}));
            let work = || {
                self.attempts.fetch_add(1, Ordering::Relaxed);
                std::future::ready(
                    self.error
                        .lock()
                        .clone()
                        .map_or(Ok(()), |error| Err(error.into())),
                )
            };
            let locks = Arc::clone(self);
            let wake = move |_| locks.request(lock, namespace);
            let progress =
                self.jobs
                    .get_or_start(&lock, &(), StoreId::of(&boundary.unwrap()), work, wake);
            if let JobProgress::Failed(_, wait) = progress
                && wait <= MAX_TAKEOVER_BACKOFF
            {
                let locks = Arc::clone(self);
                tokio::spawn(async move {
                    sleep(wait).await;
                    locks.request(lock, namespace);
                });
            }
        }

        fn is_done(&self, lock: u32) -> bool {
            self.jobs.peek(&lock, &()) == Some(JobProgress::Done(()))
        }
    }

    const MINUTE: Duration = Duration::from_mins(1);

    #[tokio::test(start_paused = true)]
    async fn many_jobs_at_a_dead_store_are_retried_like_one_and_all_resume_when_it_is_back() {
        for count in [1, 500] {
            let locks = Locks::failing(count, StoreError::unreachable("refused"));
            sleep(MINUTE).await;
            let retries = locks.attempts.load(Ordering::Relaxed) - u64::from(count);
            assert!(
                (10..20).contains(&retries),
                "{retries} retries of {count} jobs"
            );
            *locks.error.lock() = None;
            sleep(MAX_TAKEOVER_BACKOFF + MIN_BACKOFF * 2).await;
            assert!((0..count).all(|lock| locks.is_done(lock)), "{count} jobs");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_first_attempt_does_not_wait_and_its_success_resumes_only_its_own_namespace() {
        let locks = Locks::failing(
            50,
            StoreError::setup(SetupFault::LoginFailed, "wrong password"),
        );
        sleep(MIN_BACKOFF * 5 / 4).await;
        *locks.error.lock() = None;
        for (lock, namespace, is_resumed) in [(100, "blue", false), (101, "red", true)] {
            locks.request(lock, namespace);
            sleep(Duration::from_millis(1)).await;
            // Lock 0 has been retried, and waits for its own backoff.
            assert_eq!(
                (locks.is_done(lock), locks.is_done(25)),
                (true, is_resumed),
                "{namespace}"
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn jobs_that_are_no_longer_needed_do_not_hold_up_one_that_is() {
        let locks = Locks::failing(500, StoreError::no_login(MINUTE));
        sleep(MINUTE).await;
        locks.have_given_up.store(true, Ordering::Relaxed);
        *locks.error.lock() = None;
        sleep(Duration::from_secs(10)).await;
        assert!(locks.is_done(0));
    }

    #[tokio::test(start_paused = true)]
    async fn all_jobs_learn_of_a_new_cause() {
        let locks = Locks::failing(50, StoreError::no_login(MINUTE));
        sleep(MINUTE).await;
        *locks.error.lock() = Some(StoreError::setup(SetupFault::LoginFailed, "wrong password"));
        sleep(MAX_TAKEOVER_BACKOFF * 3).await;
        let is_current = |lock| matches!(locks.jobs.peek(&lock, &()), Some(JobProgress::Failed(f, _)) if f.fault.is_some());
        assert!((0..50).all(is_current));
    }

    #[tokio::test(start_paused = true)]
    async fn a_job_that_timed_out_is_retried_without_waiting_for_the_others_of_its_store() {
        for (error, are_all_retried) in [
            (StoreError::TimedOut(MINUTE), true),
            (StoreError::no_login(MINUTE), false),
        ] {
            let locks = Locks::failing(50, error);
            sleep(MIN_BACKOFF * 3 / 2).await;
            assert_eq!(
                locks.attempts.load(Ordering::Relaxed) >= 100,
                are_all_retried
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_takeover_soon_notices_that_its_store_is_no_longer_busy() {
        let locks = Locks::failing(1, StoreError::busy("migrating"));
        sleep(MINUTE).await;
        *locks.error.lock() = None;
        sleep(MAX_TAKEOVER_BACKOFF + MIN_BACKOFF).await;
        assert!(locks.is_done(0));
    }

    #[test]
    fn only_a_failure_of_the_store_itself_is_an_outage() {
        for (error, expected) in [
            (StoreError::unreachable("a"), StoreState::Down),
            (StoreError::no_login(MINUTE), StoreState::Down),
            (
                StoreError::setup(SetupFault::LoginFailed, "a"),
                StoreState::Down,
            ),
            (
                StoreError::setup(SetupFault::TableMissing, "a"),
                StoreState::Answers,
            ),
            (StoreError::busy("a"), StoreState::Busy),
            (StoreError::TimedOut(MINUTE), StoreState::Unknown),
        ] {
            assert_eq!(JobFailure::from(error.clone()).store, expected, "{error}");
        }
    }
}

//! Deduplicating work queue with delayed requeue. Different objects are reconciled concurrently, but each has
//! at most one reconcile in progress. [`Turns`] orders the objects that are due.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt, stream::FuturesUnordered};
use parking_lot::Mutex;
use tokio::{sync::Notify, time::Instant};
use tokio_util::sync::CancellationToken;

use super::{
    objects::key::ObjectKey,
    turns::{Lane, RecentTakeovers, Turns},
};

/// The time for which takeovers must have waited to count as a backlog.
const BACKLOG_AGE: Duration = Duration::from_millis(100);

/// The delay before an object is requeued. `None` waits for the next event.
pub(super) type RequeueAfter = Option<Duration>;

/// A queue of objects to reconcile. Clones share the queue.
#[derive(Clone, Debug, Default)]
pub(super) struct Queue(Arc<QueueState>);

#[derive(Debug, Default)]
struct QueueState {
    schedule: Mutex<Schedule>,
    changed: Notify,
    takeovers: Arc<Mutex<RecentTakeovers>>,
}

/// When an object is reconciled, the earliest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Due {
    First,
    Takeover,
    At(Instant),
}

#[derive(Debug, Default)]
struct Schedule {
    /// The objects that are not due yet, ordered by due time.
    order: BTreeSet<(Instant, ObjectKey)>,
    /// The due time of each of those objects.
    delayed: HashMap<ObjectKey, Instant>,
    due: Turns,
    /// The objects being reconciled, with the next due time of those that were queued again meanwhile.
    running: HashMap<ObjectKey, Option<Due>>,
    /// See [`Queue::set_failing`].
    failing: HashSet<ObjectKey>,
}

impl Schedule {
    /// Schedules an object. If it is already scheduled, the earlier time wins.
    fn insert(&mut self, key: &ObjectKey, due: Due, now: Instant) {
        if let Some(again) = self.running.get_mut(key) {
            *again = Some(again.map_or(due, |scheduled| scheduled.min(due)));
            return;
        }

        if let Some(&at) = self.delayed.get(key) {
            if Due::At(at) <= due {
                return;
            }
            self.delayed.remove(key);
            self.order.remove(&(at, key.clone()));
        }

        match due {
            Due::At(at) if at > now => {
                if !self.due.contains(key) {
                    self.delayed.insert(key.clone(), at);
                    self.order.insert((at, key.clone()));
                }
            }
            Due::At(_) if self.failing.contains(key) => self.due.push(key, Lane::Retry, false, now),
            Due::At(_) => self.due.push(key, Lane::Change, false, now),
            Due::First | Due::Takeover => {
                self.due.push(key, Lane::Takeover, due == Due::First, now);
            }
        }
    }

    /// Takes the next object that may start. If there is none, the error holds the time to try again, if any.
    fn pop_due(
        &mut self,
        concurrency: usize,
        takeovers: &mut RecentTakeovers,
        now: Instant,
    ) -> Result<ObjectKey, Option<Instant>> {
        while self.order.first().is_some_and(|(at, _)| *at <= now)
            && let Some((at, key)) = self.order.pop_first()
        {
            self.delayed.remove(&key);
            self.insert(&key, Due::At(at), now);
        }

        let next_due = self.order.first().map(|(at, _)| *at);
        let popped = self.due.pop(concurrency, takeovers, now);
        let (key, lane) = popped.map_err(|at| [at, next_due].into_iter().flatten().min())?;

        if lane == Lane::Takeover {
            takeovers.record(key.namespace(), now);
        }
        self.running.insert(key.clone(), None);
        Ok(key)
    }

    fn finish(&mut self, key: &ObjectKey, next: RequeueAfter, now: Instant) {
        self.due.leave(key);
        let woken = self.running.remove(key).flatten();
        let next = next.and_then(|wait| now.checked_add(wait)).map(Due::At);
        if let Some(due) = [woken, next].into_iter().flatten().min() {
            self.insert(key, due, now);
        }
    }
}

impl Queue {
    /// Creates another queue, whose work also yields to the takeovers in this one.
    pub(super) fn companion(&self) -> Self {
        Self(Arc::new(QueueState {
            takeovers: Arc::clone(&self.0.takeovers),
            ..QueueState::default()
        }))
    }

    fn insert(&self, key: &ObjectKey, due: Due) {
        self.0.schedule.lock().insert(key, due, Instant::now());
        self.0.changed.notify_one();
    }

    /// Queues an object to be reconciled in its turn.
    pub(super) fn push(&self, key: &ObjectKey) {
        self.push_all([key]);
    }

    /// Queues a lock whose owner changes, ahead of other work.
    pub(super) fn push_takeover(&self, key: &ObjectKey) {
        self.insert(key, Due::Takeover);
    }

    /// Queues an object ahead of all others of its namespace.
    pub(super) fn push_first(&self, key: &ObjectKey) {
        self.insert(key, Due::First);
    }

    /// Queues an object to be reconciled after a delay, unless it is due earlier.
    pub(super) fn push_after(&self, key: &ObjectKey, delay: Duration) {
        self.insert(key, Due::At(Instant::now() + delay));
    }

    /// Whether takeovers have been waiting because the concurrency limit is reached.
    pub(super) fn has_backlog(&self) -> bool {
        self.0
            .schedule
            .lock()
            .due
            .backlog_since()
            .is_some_and(|since| since.elapsed() > BACKLOG_AGE)
    }

    /// Sets whether an object's status reports that its store fails. Its events then count as retries, which are
    /// served last and slowly, so that status must not have a good verdict.
    pub(super) fn set_failing(&self, key: &ObjectKey, is_failing: bool) {
        let failing = &mut self.0.schedule.lock().failing;
        if is_failing {
            failing.insert(key.clone());
        } else {
            failing.remove(key);
        }
    }

    pub(super) fn is_failing(&self, key: &ObjectKey) -> bool {
        self.0.schedule.lock().failing.contains(key)
    }

    /// Awaits something slow within the reconcile of `key`. Meanwhile that reconcile does not count towards the
    /// concurrency limit, so another one can start.
    pub(super) async fn while_idle<T>(&self, key: &ObjectKey, wait: impl Future<Output = T>) -> T {
        struct Idle<'a>(&'a QueueState, &'a ObjectKey);
        impl Drop for Idle<'_> {
            fn drop(&mut self) {
                self.0.schedule.lock().due.reenter(self.1);
            }
        }

        self.0.schedule.lock().due.leave(key);
        let _idle = Idle(&self.0, key);
        self.0.changed.notify_one();
        wait.await
    }

    /// Queues several objects.
    pub(super) fn push_all<'a>(&self, keys: impl IntoIterator<Item = &'a ObjectKey>) {
        let mut keys: Vec<_> = keys.into_iter().collect();
        // A Lease renewal yields no keys and must not wake the queue's task.
        if keys.is_empty() {
            return;
        }

        keys.sort_unstable();
        let now = Instant::now();
        let mut schedule = self.0.schedule.lock();
        for key in keys {
            schedule.insert(key, Due::At(now), now);
        }
        self.0.changed.notify_one();
    }

    /// Calls `reconcile` for each due object, at most `concurrency` concurrently. After `stop` is cancelled,
    /// waits for the running calls and returns.
    pub(super) async fn run<F>(
        &self,
        concurrency: usize,
        stop: &CancellationToken,
        reconcile: impl Fn(ObjectKey) -> F,
    ) where
        F: Future<Output = RequeueAfter>,
    {
        let mut running = FuturesUnordered::new();
        while !stop.is_cancelled() {
            let next = self.0.schedule.lock().pop_due(
                concurrency,
                &mut self.0.takeovers.lock(),
                Instant::now(),
            );
            let next = match next {
                Ok(key) => {
                    let reconciling = reconcile(key.clone());
                    running.push(async move { (key, reconciling.await) });
                    continue;
                }
                Err(next) => next,
            };

            let next_due = async {
                match next {
                    Some(at) => tokio::time::sleep_until(at).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                Some(finish) = running.next() => {
                    self.finish(finish);
                    // Reconciles that never suspend would starve other tasks, for seconds at start-up.
                    tokio::task::yield_now().await;
                }
                () = self.0.changed.notified() => {}
                () = next_due => {}
                () = stop.cancelled() => {}
            }
        }

        while let Some(finish) = running.next().await {
            self.finish(finish);
        }
    }

    fn finish(&self, (key, next): (ObjectKey, RequeueAfter)) {
        self.0.schedule.lock().finish(&key, next, Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};

    use super::*;

    fn key(name: &str) -> ObjectKey {
        ObjectKey::new("n", name)
    }

    /// Runs the queue for `count` reconciles, each of which lasts `takes` and requeues after `again`.
    async fn run_reconciles(
        queue: &Queue,
        concurrency: usize,
        count: usize,
        takes: Duration,
        again: RequeueAfter,
    ) -> Vec<(String, Duration)> {
        let began = Instant::now();
        let stop = CancellationToken::new();
        let log = RefCell::new(Vec::new());
        let running = Cell::new(0);
        let peak = Cell::new(0);
        queue
            .run(concurrency, &stop, async |key: ObjectKey| {
                log.borrow_mut()
                    .push((key.name().to_owned(), began.elapsed()));
                running.set(running.get() + 1);
                peak.set(peak.get().max(running.get()));
                if log.borrow().len() == count {
                    stop.cancel();
                }
                tokio::time::sleep(takes).await;
                running.set(running.get() - 1);
                again
            })
            .await;
        assert_eq!(running.get(), 0, "running reconciles complete");
        assert!(peak.get() <= concurrency);
        log.into_inner()
    }

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn duplicate_pushes_are_reconciled_once() {
        let queue = Queue::default();
        queue.push_all(&[key("a"), key("b"), key("a")]);
        queue.push(&key("b"));
        assert_eq!(
            run_reconciles(&queue, 1, 2, SECOND, None).await,
            [("a".into(), Duration::ZERO), ("b".into(), SECOND)]
        );
        assert_eq!(
            queue
                .0
                .schedule
                .lock()
                .pop_due(1, &mut RecentTakeovers::default(), Instant::now()),
            Err(None)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn objects_can_be_pushed_first_or_for_later() {
        let queue = Queue::default();
        queue.push_after(&key("a"), SECOND * 5);
        queue.push_all(&[key("b"), key("c")]);
        queue.push_takeover(&key("b"));
        assert!(!queue.has_backlog());
        tokio::time::sleep(SECOND).await;
        assert!(queue.has_backlog());
        queue.push_first(&key("c"));
        assert_eq!(
            run_reconciles(&queue, 1, 3, SECOND, None).await,
            [
                ("c".into(), Duration::ZERO),
                ("b".into(), SECOND),
                ("a".into(), SECOND * 4)
            ]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_failing_object_goes_last_unless_it_is_taken_over() {
        let queue = Queue::default();
        queue.set_failing(&key("a"), true);
        queue.set_failing(&key("c"), true);
        queue.push_all(&[key("a"), key("b"), key("c")]);
        queue.push_takeover(&key("c"));
        let order = run_reconciles(&queue, 1, 3, SECOND, None).await;
        assert_eq!(
            order.iter().map(|(name, _)| name).collect::<Vec<_>>(),
            ["c", "b", "a"]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_reconcile_leaves_its_place_to_another() {
        let (queue, stop) = (Queue::default(), CancellationToken::new());
        queue.push_all(&[key("a"), key("b")]);
        let reconcile = async |key: ObjectKey| {
            if key.name() == "a" {
                queue.while_idle(&key, stop.cancelled()).await;
            }
            stop.cancel();
            None
        };
        assert!(
            tokio::time::timeout(SECOND, queue.run(1, &stop, reconcile))
                .await
                .is_ok()
        );
    }

    #[tokio::test(start_paused = true)]
    async fn object_pushed_during_its_reconcile_is_reconciled_again() {
        let queue = Queue::default();
        let stop = CancellationToken::new();
        let count = Cell::new(0);
        queue.push(&key("a"));
        queue
            .run(8, &stop, async |key| {
                count.set(count.get() + 1);
                if count.get() == 2 {
                    stop.cancel();
                    return None;
                }
                queue.push(&key);
                tokio::time::sleep(SECOND).await;
                assert_eq!(count.get(), 1, "never two at once");
                // Later than the requeue that the push requested.
                Some(SECOND * 1000)
            })
            .await;
        assert_eq!(count.get(), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn requeue_waits_for_its_delay_unless_pushed() {
        let queue = Queue::default();
        queue.push(&key("a"));
        let times: Vec<_> = run_reconciles(&queue, 8, 3, Duration::ZERO, Some(SECOND))
            .await
            .into_iter()
            .map(|(_, at)| at.as_secs())
            .collect();
        assert_eq!(times, [0, 1, 2]);
        queue.push(&key("a"));
        assert_eq!(
            run_reconciles(&queue, 8, 1, Duration::ZERO, None).await,
            [("a".into(), Duration::ZERO)]
        );
    }
}

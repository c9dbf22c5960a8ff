//! Deduplicating work queue with delayed requeue. Different objects are reconciled concurrently, but each has
//! at most one reconcile in progress.

use std::{
    collections::{BTreeSet, HashMap},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use futures::{StreamExt, stream::FuturesUnordered};
use parking_lot::Mutex;
use tokio::{sync::Notify, time::Instant};
use tokio_util::sync::CancellationToken;

use super::objects::key::ObjectKey;

/// The time for which a due object must have waited to count as a backlog.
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
    /// The number of reconciles in [`Queue::while_idle`].
    idle: AtomicUsize,
}

#[derive(Debug, Default)]
struct Schedule {
    /// The waiting objects, ordered by due time.
    order: BTreeSet<(Instant, ObjectKey)>,
    /// The due time of each waiting object.
    waiting: HashMap<ObjectKey, Instant>,
    /// The objects being reconciled, with the next due time of those that were queued again meanwhile.
    running: HashMap<ObjectKey, Option<Instant>>,
}

impl Schedule {
    /// Schedules an object. If it is already scheduled, the earlier time wins.
    fn insert(&mut self, key: &ObjectKey, at: Instant) {
        if let Some(again) = self.running.get_mut(key) {
            *again = Some(again.map_or(at, |scheduled| scheduled.min(at)));
            return;
        }
        match self.waiting.get_mut(key) {
            Some(scheduled) if *scheduled <= at => return,
            Some(scheduled) => {
                self.order.remove(&(*scheduled, key.clone()));
                *scheduled = at;
            }
            None => drop(self.waiting.insert(key.clone(), at)),
        }
        self.order.insert((at, key.clone()));
    }

    /// Takes the next due object. If none is due, the error holds the next due time, if any.
    fn pop_due(&mut self, now: Instant) -> Result<ObjectKey, Option<Instant>> {
        match self.order.first() {
            Some((at, _)) if *at > now => return Err(Some(*at)),
            None => return Err(None),
            Some(_) => {}
        }
        let (_, key) = self.order.pop_first().ok_or(None)?;
        self.waiting.remove(&key);
        if self.waiting.is_empty() {
            // Release the capacity from start-up, when every object is queued.
            self.waiting.shrink_to(64);
        }
        self.running.insert(key.clone(), None);
        Ok(key)
    }

    fn finish(&mut self, key: &ObjectKey, next: Option<Instant>) {
        let woken = self.running.remove(key).flatten();
        if let Some(at) = [woken, next].into_iter().flatten().min() {
            self.insert(key, at);
        }
    }
}

impl Queue {
    /// Queues an object to be reconciled as soon as possible.
    pub(super) fn push(&self, key: &ObjectKey) {
        self.push_all([key]);
    }

    /// Queues an object ahead of those that are already due.
    pub(super) fn push_first(&self, key: &ObjectKey) {
        let mut schedule = self.0.schedule.lock();
        let first = schedule.order.first().map_or_else(Instant::now, |(at, _)| Instant::now().min(*at));
        schedule.insert(key, first.checked_sub(Duration::from_nanos(1)).unwrap_or(first));
        self.0.changed.notify_one();
    }

    /// Whether an object is due, and waits for a place among the running reconciles.
    pub(super) fn has_backlog(&self) -> bool {
        self.0.schedule.lock().order.first().is_some_and(|(at, _)| at.elapsed() > BACKLOG_AGE)
    }

    /// Queues an object to be reconciled after a delay, unless it is due earlier.
    pub(super) fn push_after(&self, key: &ObjectKey, delay: Duration) {
        self.0.schedule.lock().insert(key, Instant::now() + delay);
        self.0.changed.notify_one();
    }

    /// Awaits something slow within a reconcile, which meanwhile does not count towards the concurrency.
    pub(super) async fn while_idle<T>(&self, wait: impl Future<Output = T>) -> T {
        struct Idle<'a>(&'a AtomicUsize);
        impl Drop for Idle<'_> {
            fn drop(&mut self) {
                self.0.fetch_sub(1, Ordering::Relaxed);
            }
        }
        self.0.idle.fetch_add(1, Ordering::Relaxed);
        let _idle = Idle(&self.0.idle);
        self.0.changed.notify_one();
        wait.await
    }

    /// Queues several objects.
    pub(super) fn push_all<'a>(&self, keys: impl IntoIterator<Item = &'a ObjectKey>) {
        let now = Instant::now();
        let mut schedule = self.0.schedule.lock();
        let mut is_new = false;
        for key in keys {
            schedule.insert(key, now);
            is_new = true;
        }
        drop(schedule);
        // A Lease renewal yields no keys and must not wake the queue's task.
        if is_new {
            self.0.changed.notify_one();
        }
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
            let next = if running.len() < concurrency + self.0.idle.load(Ordering::Relaxed) {
                self.0.schedule.lock().pop_due(Instant::now())
            } else {
                Err(None)
            };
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
        self.0.schedule.lock().finish(&key, next.and_then(|wait| Instant::now().checked_add(wait)));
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
                log.borrow_mut().push((key.name().to_owned(), began.elapsed()));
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
        assert_eq!(queue.0.schedule.lock().pop_due(Instant::now()), Err(None));
    }

    #[tokio::test(start_paused = true)]
    async fn objects_can_be_pushed_first_or_for_later() {
        let queue = Queue::default();
        queue.push_after(&key("a"), SECOND * 5);
        queue.push_all(&[key("b"), key("c")]);
        assert!(!queue.has_backlog());
        tokio::time::sleep(SECOND).await;
        assert!(queue.has_backlog());
        queue.push_first(&key("c"));
        assert_eq!(
            run_reconciles(&queue, 1, 3, SECOND, None).await,
            [("c".into(), Duration::ZERO), ("b".into(), SECOND), ("a".into(), SECOND * 4)]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_reconcile_leaves_its_place_to_another() {
        let (queue, stop) = (Queue::default(), CancellationToken::new());
        queue.push_all(&[key("a"), key("b")]);
        let reconcile = async |key: ObjectKey| {
            if key.name() == "a" {
                queue.while_idle(stop.cancelled()).await;
            }
            stop.cancel();
            None
        };
        assert!(tokio::time::timeout(SECOND, queue.run(1, &stop, reconcile)).await.is_ok());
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
        assert_eq!(run_reconciles(&queue, 8, 1, Duration::ZERO, None).await, [("a".into(), Duration::ZERO)]);
    }
}

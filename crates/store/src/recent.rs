//! Shares reads among the operations that are requested at about the same time.

use std::{collections::HashMap, convert::Infallible, hash::Hash, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::{Instant, timeout, timeout_at};

const DEFAULT_MAX_AGE: Duration = Duration::from_secs(2);

/// The latest read of each key.
///
/// A slow server must not get more reads than a fast one, or it would become slower still. So the callers that give
/// up on a read share the next one too.
pub struct RecentReads<K, T> {
    reads: Mutex<HashMap<K, Arc<Read<T>>>>,
    /// The age from which a read is no longer shared.
    max_age: Duration,
}

struct Read<T> {
    began: Instant,
    /// Locked by the caller that runs the read. If that caller is cancelled, the next one runs it.
    result: tokio::sync::Mutex<Option<T>>,
}

impl<K, T> RecentReads<K, T> {
    pub fn new(max_age: Duration) -> Self {
        Self {
            reads: Mutex::default(),
            max_age,
        }
    }

    /// Reads for [`Self::get_fresh`] that wait for each other, so that each key has one at a time.
    pub fn serial() -> Self {
        Self::new(Duration::from_hours(1))
    }
}

impl<K, T> Default for RecentReads<K, T> {
    fn default() -> Self {
        Self::new(DEFAULT_MAX_AGE)
    }
}

impl<K: Eq + Hash + Clone, T: Clone> RecentReads<K, T> {
    /// Returns the result of a read that began at or after `since`, and at most the maximum age before this call.
    /// Runs `read` if there is none.
    pub async fn get(&self, key: K, since: Instant, read: impl Future<Output = T>) -> T {
        let Ok(result) = self
            .get_ok(key, since, async { Ok::<_, Infallible>(read.await) })
            .await;
        result
    }

    /// Returns the result of a read that begins after this call. It is not kept for later callers.
    pub async fn get_fresh(&self, key: K, read: impl Future<Output = T>) -> T {
        let result = self.get(key, Instant::now(), read).await;
        self.reads
            .lock()
            .retain(|_, read| Arc::strong_count(read) > 1);
        result
    }

    /// Like [`Self::get`], but shares no failure: after one, the next caller runs its read.
    pub async fn get_ok<E>(
        &self,
        key: K,
        since: Instant,
        read: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let mut since = Instant::now()
            .checked_sub(self.max_age)
            .map_or(since, |oldest| oldest.max(since));

        // Wait briefly for a read that is running but too old to share, so that more callers share the next one.
        let earlier = self
            .reads
            .lock()
            .get(&key)
            .filter(|read| read.began < since)
            .cloned();
        if let Some(earlier) = earlier {
            drop(timeout_at(earlier.began + self.max_age / 4, earlier.result.lock()).await);
        }

        let mut patience = self.max_age;
        loop {
            let shared = self.latest(key.clone(), since);
            if let Ok(mut result) = timeout(patience, shared.result.lock()).await {
                return match &*result {
                    Some(result) => Ok(result.clone()),
                    None => Ok(result.insert(read.await?).clone()),
                };
            }

            // The shared read has not ended in time, so start a newer one. Its connection may be dead. If the server is
            // only slow, the next read needs more time.
            since = shared.began + Duration::from_nanos(1);
            patience *= 2;
        }
    }

    /// The key's read that began at or after `since`. Registers a new one if there is none.
    fn latest(&self, key: K, since: Instant) -> Arc<Read<T>> {
        let mut reads = self.reads.lock();
        if let Some(read) = reads.get(&key).filter(|read| read.began >= since) {
            return Arc::clone(read);
        }

        reads.retain(|_, read| read.began.elapsed() < self.max_age);
        let read = Arc::new(Read {
            began: Instant::now(),
            result: None.into(),
        });
        reads.insert(key, Arc::clone(&read));
        read
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures::future::{join_all, pending};
    use tokio::time::sleep;

    use super::*;

    /// A read that takes 10 ms and returns the time at which it began.
    async fn read() -> Instant {
        let began = Instant::now();
        sleep(Duration::from_millis(10)).await;
        began
    }

    #[tokio::test(start_paused = true)]
    async fn callers_share_reads_but_none_from_before_their_request() {
        let reads = RecentReads::default();
        let call = async |millisecond| {
            sleep(Duration::from_millis(millisecond)).await;
            let requested = Instant::now();
            let began = reads.get((), requested, read()).await;
            assert!(began >= requested);
            began
        };
        let mut began = join_all((0..10).map(call)).await;
        began.dedup();
        assert_eq!(
            began.len(),
            2,
            "the first caller's read, and one for those that came while it ran"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn an_old_read_is_repeated_even_for_an_old_request() {
        let (reads, requested) = (RecentReads::default(), Instant::now());
        let first = reads.get((), requested, read()).await;
        assert_eq!(reads.get((), requested, read()).await, first);
        sleep(DEFAULT_MAX_AGE).await;
        assert!(reads.get((), requested, read()).await > first);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_success_is_shared() {
        let (reads, requested) = (RecentReads::default(), Instant::now());
        let call = async |(key, result): (&str, Result<u8, u8>)| {
            reads
                .get_ok(key.to_owned(), requested, async { result })
                .await
        };
        let calls = [("a", Err(1)), ("a", Ok(2)), ("b", Ok(3)), ("b", Err(4))];
        assert_eq!(
            join_all(calls.map(call)).await,
            [Err(1), Ok(2), Ok(3), Ok(3)]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_read_that_hangs_does_not_block_other_callers() {
        // One caller may share that read, and the other was requested after it began.
        for (requested, wait) in [
            (0, DEFAULT_MAX_AGE + Duration::from_millis(1)),
            (1, DEFAULT_MAX_AGE / 4),
        ] {
            let (reads, start) = (RecentReads::default(), Instant::now());
            let call = async {
                sleep(Duration::from_millis(1)).await;
                reads
                    .get((), start + Duration::from_millis(requested), read())
                    .await
            };
            tokio::select! {
                _ = reads.get((), start, pending()) => unreachable!(),
                began = call => assert_eq!(began - start, wait),
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_callers_of_a_slow_read_do_not_each_start_another() {
        let (reads, requested, count) = (RecentReads::default(), Instant::now(), Cell::new(0));
        let slow_read = async || {
            count.set(count.get() + 1);
            sleep(DEFAULT_MAX_AGE * 3).await;
        };
        join_all((0..200).map(|_| reads.get((), requested, slow_read()))).await;
        assert_eq!(count.get(), 3);
    }

    /// A hundred calls during a running read cause only one more read.
    #[tokio::test]
    async fn callers_share_a_read_that_starts_after_their_call() {
        let reads = RecentReads::serial();
        let begun = Cell::new(0);
        let get = async || {
            let reads_before = begun.get();
            let read = async {
                let number = begun.replace(begun.get() + 1) + 1;
                tokio::task::yield_now().await;
                number
            };
            let result = reads.get_fresh("n", read).await;
            assert!(
                result > reads_before,
                "the result of read {result} was returned to a later caller"
            );
        };
        for round in 1..=3 {
            // The first read is running when the other calls arrive.
            let mut first = Box::pin(get());
            assert!(futures::poll!(&mut first).is_pending());
            let mut others = Box::pin(join_all((0..100).map(|_| get())));
            assert!(futures::poll!(&mut others).is_pending());
            futures::join!(first, others);
            assert_eq!(begun.get(), round * 2);
            assert!(reads.reads.lock().is_empty(), "a result was kept");
        }
    }

    /// Dropping one caller's future must not leave the others without a result.
    #[tokio::test]
    async fn cancelled_caller_does_not_affect_the_others() {
        let reads = RecentReads::serial();
        let read = || async {
            tokio::task::yield_now().await;
            7
        };
        let mut cancelled = Box::pin(reads.get_fresh("n", read()));
        assert!(futures::poll!(&mut cancelled).is_pending());
        let mut other = Box::pin(reads.get_fresh("n", read()));
        assert!(futures::poll!(&mut other).is_pending());
        drop(cancelled);
        assert_eq!(other.await, 7);
        assert_eq!(reads.get_fresh("n", read()).await, 7);
    }
}

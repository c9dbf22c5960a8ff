//! Shares reads among the operations that are requested at about the same time.

use std::{collections::HashMap, hash::Hash, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

/// The age from which a read is no longer shared.
const MAX_AGE: Duration = Duration::from_secs(2);
/// How long a running read holds back the next one, so that callers collect. One that hangs delays no others.
const BATCH_TIME: Duration = Duration::from_millis(100);

/// The latest read of each key.
pub(super) struct RecentReads<K, T>(Mutex<HashMap<K, Arc<Read<T>>>>);

struct Read<T> {
    began: Instant,
    /// Locked by the caller that runs the read. If that caller is cancelled, the next one runs it.
    result: tokio::sync::Mutex<Option<T>>,
}

impl<K, T> Default for RecentReads<K, T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Eq + Hash, T: Clone> RecentReads<K, T> {
    /// Returns the result of a read that began at or after `since`, and at most [`MAX_AGE`] before this call.
    /// Runs `read` if there is none, or if the shared read does not end within that time.
    pub(super) async fn get(&self, key: K, since: Instant, read: impl Future<Output = T>) -> T {
        let since = Instant::now().checked_sub(MAX_AGE).map_or(since, |oldest| oldest.max(since));
        let earlier = self.0.lock().get(&key).filter(|read| read.began < since).cloned();
        if let Some(earlier) = earlier {
            drop(tokio::time::timeout_at(earlier.began + BATCH_TIME, earlier.result.lock()).await);
        }
        let shared = self.latest(key, since);
        let Ok(mut result) = tokio::time::timeout(MAX_AGE, shared.result.lock()).await else {
            return read.await;
        };
        match &*result {
            Some(result) => result.clone(),
            None => result.insert(read.await).clone(),
        }
    }

    fn latest(&self, key: K, since: Instant) -> Arc<Read<T>> {
        let mut reads = self.0.lock();
        if let Some(read) = reads.get(&key).filter(|read| read.began >= since) {
            return Arc::clone(read);
        }
        reads.retain(|_, read| read.began.elapsed() < MAX_AGE);
        let read = Arc::new(Read { began: Instant::now(), result: None.into() });
        reads.insert(key, Arc::clone(&read));
        read
    }
}

impl<K: Eq + Hash, T: Clone> RecentReads<K, Option<T>> {
    /// Like [`Self::get`], but shares no failure: after one, each caller runs its own read.
    pub(super) async fn get_ok<E>(
        &self,
        key: K,
        since: Instant,
        read: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let mut read = std::pin::pin!(read);
        let mut failure = None;
        let run = async { read.as_mut().await.map_err(|error| failure = Some(error)).ok() };
        let shared = self.get(key, since, run).await;
        match (shared, failure) {
            (Some(result), _) => Ok(result),
            (None, Some(failure)) => Err(failure),
            (None, None) => read.await,
        }
    }
}

#[cfg(test)]
mod tests {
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
        assert_eq!(began.len(), 2, "the first caller's read, and one for those that came while it ran");
    }

    #[tokio::test(start_paused = true)]
    async fn an_old_read_is_repeated_even_for_an_old_request() {
        let (reads, requested) = (RecentReads::default(), Instant::now());
        let first = reads.get((), requested, read()).await;
        assert_eq!(reads.get((), requested, read()).await, first);
        sleep(MAX_AGE).await;
        assert!(reads.get((), requested, read()).await > first);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_success_is_shared() {
        let (reads, requested) = (RecentReads::default(), Instant::now());
        let call = async |(key, result): (&str, Result<u8, u8>)| {
            reads.get_ok(key.to_owned(), requested, async { result }).await
        };
        let calls = [("a", Err(1)), ("a", Ok(2)), ("b", Ok(3)), ("b", Err(4))];
        assert_eq!(join_all(calls.map(call)).await, [Err(1), Ok(2), Ok(3), Ok(3)]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_read_that_hangs_does_not_block_other_callers() {
        let (reads, start) = (RecentReads::default(), Instant::now());
        let call = async |millisecond| {
            sleep(Duration::from_millis(1)).await;
            reads.get((), start + Duration::from_millis(millisecond), read()).await - start
        };
        tokio::select! {
            _ = reads.get((), start, pending()) => unreachable!(),
            began = join_all([0, 1].map(call)) => assert_eq!(began, [MAX_AGE + Duration::from_millis(1), BATCH_TIME]),
        }
    }
}

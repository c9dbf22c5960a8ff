//! Polls all boundaries with the same connection settings in one loop. [`Poller`] decides when a round runs and whom
//! it includes, and the store's [`Rounds`] read and compare.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use futures::TryFutureExt;
use parking_lot::Mutex;
use tokio::{
    sync::Notify,
    time::{Instant, sleep, sleep_until, timeout},
};

use crate::{StoreError, sql_rules::POLL_TIMEOUT};

/// What a store reads and compares. A member `M` is a boundary that is polled.
pub trait Rounds<M>: Send {
    /// Whether a starting loop polls the new members on their own, right before its first round of all members.
    const STARTS_WITH_NEW_MEMBERS: bool = false;

    /// Polls `members` out of `total`, and tells each whether the server answered. The slice may be empty.
    fn poll(&mut self, members: &[Arc<M>], total: usize) -> impl Future<Output = ()> + Send;

    /// Resolves when the server answers again after the connection to it has ended, as in a restart. The next round
    /// then begins at once. The future is dropped when a round begins.
    fn until_reconnected(&mut self) -> impl Future<Output = ()> + Send {
        std::future::pending()
    }

    /// Does the periodic work that must not wait for a slow round.
    fn beside_rounds(_members: &[Arc<M>]) -> impl Future<Output = ()> + Send {
        async {}
    }
}

/// Polls all members once in each period, in the order of their keys, and a new member at once.
pub struct Poller<K, M> {
    /// Each member, and whether no round has included it yet.
    members: Mutex<BTreeMap<K, (Weak<M>, bool)>>,
    joined: Notify,
    /// Held by the member whose future runs the loop for all.
    running: tokio::sync::Mutex<()>,
}

impl<K, M> Default for Poller<K, M> {
    fn default() -> Self {
        Self {
            members: Mutex::default(),
            joined: Notify::new(),
            running: tokio::sync::Mutex::default(),
        }
    }
}

impl<K: Ord, M> Poller<K, M> {
    /// Adds a member, in place of any other with this key. It leaves when it is dropped.
    pub fn add(&self, key: K, member: M) -> Arc<M> {
        let member = Arc::new(member);
        let entry = (Arc::downgrade(&member), true);
        self.members.lock().insert(key, entry);
        self.joined.notify_one();
        member
    }

    pub fn get(&self, key: &K) -> Option<Arc<M>> {
        self.members.lock().get(key)?.0.upgrade()
    }

    pub fn members(&self) -> Vec<Arc<M>> {
        self.select(|_| true)
    }

    /// Keeps a member polled until the future is dropped. One member's future runs the loop for all. When that one
    /// is dropped, the next starts the loop again at once.
    pub async fn run<R: Rounds<M>>(&self, _member: Arc<M>, rounds: R, period: Duration) {
        let _running = self.running.lock().await;
        // Boxed, because every member has this future and only one gets here.
        Box::pin(async { tokio::join!(self.poll(rounds, period), self.beside::<R>(period)) }).await;
    }

    async fn poll<R: Rounds<M>>(&self, mut rounds: R, period: Duration) {
        let mut is_due = !R::STARTS_WITH_NEW_MEMBERS;
        let mut next_round = Instant::now();
        loop {
            if is_due {
                next_round = Instant::now() + period;
            }

            let total = self.members().len();
            let includes = |is_new: &mut bool| std::mem::take(is_new) || is_due;
            rounds.poll(&self.select(includes), total).await;

            is_due = tokio::select! {
                biased;
                () = sleep_until(next_round) => true,
                () = self.joined.notified() => false,
                () = rounds.until_reconnected() => true,
            };
        }
    }

    async fn beside<R: Rounds<M>>(&self, period: Duration) {
        loop {
            R::beside_rounds(&self.members()).await;
            sleep(period).await;
        }
    }

    /// Returns the members that `includes` accepts. It is given the flag that marks a member as new.
    fn select(&self, includes: impl Fn(&mut bool) -> bool) -> Vec<Arc<M>> {
        let mut members = self.members.lock();
        members.retain(|_, (member, _)| member.strong_count() > 0);
        members
            .values_mut()
            .filter_map(|(member, is_new)| includes(is_new).then(|| member.upgrade())?)
            .collect()
    }
}

/// Limits `work` to the poll's timeout, from now. An `async fn` would hold the large future twice.
pub fn in_time<T>(work: impl Future<Output = T>) -> impl Future<Output = Result<T, StoreError>> {
    timeout(POLL_TIMEOUT, work).map_err(|_| StoreError::TimedOut(POLL_TIMEOUT))
}

/// Runs one step of a round, with the poll's timeout.
pub async fn step<T>(
    read: impl Future<Output = Result<T, impl Into<StoreError>>>,
) -> Result<T, StoreError> {
    in_time(read).await?.map_err(Into::into)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The start, and the second and the members of each round that had any.
    struct Log(Instant, Mutex<Vec<String>>);

    impl Rounds<char> for &Log {
        fn poll(&mut self, members: &[Arc<char>], _: usize) -> impl Future<Output = ()> + Send {
            let names: String = members.iter().map(|member| **member).collect();
            if !names.is_empty() {
                let second = self.0.elapsed().as_secs();
                self.1.lock().push(format!("{second} {names}"));
            }
            std::future::ready(())
        }
    }

    async fn follow(poller: &Poller<char, char>, log: &Log, name: char, from: u64, seconds: u64) {
        sleep(Duration::from_secs(from)).await;
        let run = poller.run(poller.add(name, name), log, Duration::from_secs(10));
        timeout(Duration::from_secs(seconds), run)
            .await
            .unwrap_err();
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_member_is_polled_at_once_and_continues_the_loop_when_the_first_leaves() {
        let (poller, log) = (Poller::default(), Log(Instant::now(), Mutex::default()));
        tokio::join!(
            follow(&poller, &log, 'b', 0, 15),
            follow(&poller, &log, 'a', 3, 25)
        );
        assert_eq!(*log.1.lock(), ["0 b", "3 a", "10 ab", "15 a", "25 a"]);
    }
}

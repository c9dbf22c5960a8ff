//! Limits how many operations use a store at once, without letting a blocked one hold up the others.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    task::JoinSet,
};

/// A first-in, first-out queue of operations.
pub struct ConnectionLimiter {
    prompt: Arc<Semaphore>,
    blocked_after: Duration,
    running: Arc<Semaphore>,
}

/// An operation's place in a limiter, until it is dropped.
pub struct Turn {
    _running: Option<OwnedSemaphorePermit>,
    /// Holds a permit of [`ConnectionLimiter::prompt`] until the operation counts as blocked.
    _prompt: JoinSet<()>,
}

impl ConnectionLimiter {
    /// Runs `prompt` operations at once. Those that take longer than `blocked_after` no longer count, but the
    /// total stays within `limit`.
    pub fn new(prompt: usize, blocked_after: Duration, limit: usize) -> Self {
        Self {
            prompt: Arc::new(Semaphore::new(prompt)),
            blocked_after,
            running: Arc::new(Semaphore::new(limit)),
        }
    }

    /// Waits for a turn.
    pub async fn enter(&self) -> Turn {
        let permit = Arc::clone(&self.prompt).acquire_owned().await;
        let running = Arc::clone(&self.running).acquire_owned().await.ok();
        let blocked = tokio::time::sleep(self.blocked_after);
        let mut prompt = JoinSet::new();
        prompt.spawn(async move {
            blocked.await;
            drop(permit);
        });
        Turn { _running: running, _prompt: prompt }
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use tokio::time::{Instant, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn blocked_operations_let_others_start_up_to_the_limit() {
        let (limiter, start) = (ConnectionLimiter::new(1, Duration::from_millis(100), 3), Instant::now());
        let run = async |milliseconds| {
            let _turn = limiter.enter().await;
            let started = start.elapsed().as_millis();
            sleep(Duration::from_millis(milliseconds)).await;
            started
        };
        assert_eq!(join_all([10, 1000, 10, 1000, 1000, 10].map(run)).await, [0, 10, 110, 120, 220, 1010]);
    }
}

//! Runs the polls of a backend, and collects their reports.

use std::sync::Arc;

use fencedlock_store::{Backend, StoreError};
use fencedlock_testkit::TIMEOUT;
use tokio::{
    sync::mpsc::{UnboundedReceiver, unbounded_channel},
    task::JoinSet,
    time::timeout,
};

/// The events of one boundary's polls.
pub struct Follower {
    pub polls: UnboundedReceiver<Result<(), StoreError>>,
    changes: UnboundedReceiver<()>,
    _task: JoinSet<()>,
}

impl Follower {
    pub fn new(backend: &dyn Backend) -> Self {
        let ((on_poll, polls), (on_change, changes)) = (unbounded_channel(), unbounded_channel());
        let follow = backend.follow(
            Arc::new(move |_| _ = on_change.send(())),
            Arc::new(move |result| _ = on_poll.send(result.map(drop))),
        );
        let mut task = JoinSet::new();
        task.spawn(follow.unwrap());
        Self {
            polls,
            changes,
            _task: task,
        }
    }

    pub async fn next_poll(&mut self) -> Result<(), StoreError> {
        timeout(TIMEOUT, self.polls.recv())
            .await
            .expect("a poll")
            .unwrap()
    }

    /// Waits until a whole round has run since the call, and returns whether a change was reported since the last call.
    pub async fn has_changed(&mut self) -> bool {
        while self.polls.try_recv().is_ok() {}
        for _ in 0..3 {
            self.next_poll().await.unwrap();
        }
        std::iter::from_fn(|| self.changes.try_recv().ok()).count() > 0
    }
}

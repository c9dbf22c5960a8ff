//! Waits for a command's output, without starting the command again while nothing has changed.

use std::{pin::pin, time::Duration};

use fencedlock_testkit::{PollResult, eventually};
use futures::{StreamExt, stream};
use kube::runtime::{WatchStreamExt, watcher};

use crate::lab::Lab;

/// A command's output can also depend on the time, or on objects that are not watched.
const LONGEST_PAUSE: Duration = Duration::from_secs(4);
/// The most changes that have already arrived and cause only one further check.
const BATCH_SIZE: usize = 1000;

impl Lab {
    /// Like [`eventually`], for a check that starts a process. It is repeated when a lock or a
    /// boundary of this namespace changes.
    pub async fn until_shown<R: PollResult>(
        &self,
        description: &str,
        mut check: impl AsyncFnMut() -> R,
    ) -> R::Value {
        let locks = watcher(self.locks(), watcher::Config::default()).touched_objects();
        let boundaries = watcher(self.boundaries(), watcher::Config::default()).touched_objects();
        let changes = stream::select(locks.map(drop), boundaries.map(drop));
        let mut changes = pin!(changes.ready_chunks(BATCH_SIZE));

        let mut is_first = true;
        eventually(description, async || {
            if !std::mem::take(&mut is_first) {
                let _ = tokio::time::timeout(LONGEST_PAUSE, changes.next()).await;
            }
            check().await
        })
        .await
    }
}

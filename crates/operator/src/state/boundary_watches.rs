//! Receives change notifications from backends, in one task for each boundary's current generation. A
//! notification only brings a proof attempt or activation forward. The same task shows whether the store answers,
//! and whether a controller is locked out.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use fencedlock_store::{Backend, Change, ChangeCallback, PollCallback, PolledFence};
use parking_lot::Mutex;
use tokio::task::JoinSet;

use super::reachability::Reachability;
use crate::objects::key::{ObjectKey, SpecVersion};

/// The watch of one generation of a boundary.
struct Watch {
    version: SpecVersion,
    reachability: Arc<Mutex<Reachability>>,
    /// The last [`Change::LockedOut`].
    is_locked_out: Arc<Mutex<Option<bool>>>,
    /// Dropping it aborts the task.
    _task: JoinSet<()>,
}

/// The watches, by boundary.
#[derive(Default)]
pub(crate) struct BoundaryWatches(Mutex<HashMap<ObjectKey, Watch>>);

impl BoundaryWatches {
    /// Starts watching the boundary's current generation, unless it is already watched. `callbacks` returns
    /// the callbacks for changes, for each fence that a poll reads, and for a change of the store's reachability.
    pub(crate) fn follow<
        F: Fn(PolledFence) + Send + Sync + 'static,
        W: Fn() + Send + Sync + 'static,
    >(
        &self,
        key: &ObjectKey,
        version: SpecVersion,
        backend: &dyn Backend,
        outage_tolerance: Duration,
        callbacks: impl FnOnce() -> (ChangeCallback, F, W),
    ) {
        let mut all = self.0.lock();
        if all.get(key).is_some_and(|watch| watch.version == version) {
            return;
        }

        let (on_change, on_fence, wake) = callbacks();
        let is_locked_out = Arc::default();
        let on_change = recording_lock_outs(Arc::clone(&is_locked_out), on_change);
        let reachability = Arc::new(Mutex::new(Reachability::new(
            outage_tolerance,
            Instant::now(),
        )));
        let on_poll = poll_callback(
            Arc::clone(&reachability),
            Arc::clone(&on_change),
            on_fence,
            wake,
        );

        let mut task = JoinSet::new();
        if let Some(watch) = backend.follow(on_change, on_poll) {
            task.spawn(watch);
        }

        all.insert(
            key.clone(),
            Watch {
                version,
                reachability,
                is_locked_out,
                _task: task,
            },
        );
    }

    /// Whether the boundary's store answers, or the error with which it stopped. `None` until that is known.
    pub(crate) fn answers(&self, key: &ObjectKey) -> Option<Result<(), String>> {
        self.0.lock().get(key)?.reachability.lock().state()
    }

    /// Whether the guard of this generation of the boundary locks a controller out. `None` until that is known.
    pub(crate) fn is_locked_out(&self, key: &ObjectKey, version: &SpecVersion) -> Option<bool> {
        let all = self.0.lock();
        let watch = all.get(key).filter(|watch| watch.version == *version)?;
        *watch.is_locked_out.lock()
    }

    /// Stops all watches. A restarted watch reports the full state again.
    pub(crate) fn forget_all(&self) {
        self.0.lock().clear();
    }

    /// Stops watching a deleted boundary.
    pub(crate) fn forget(&self, key: &ObjectKey) {
        self.0.lock().remove(key);
    }
}

/// Returns a callback that records each report about a lock-out, and then passes the change on.
fn recording_lock_outs(
    is_locked_out: Arc<Mutex<Option<bool>>>,
    on_change: ChangeCallback,
) -> ChangeCallback {
    Arc::new(move |change| {
        if let Change::LockedOut(reported) = change {
            *is_locked_out.lock() = Some(reported);
        }
        on_change(change);
    })
}

/// Returns the callback that records each poll, and reports when the store stops or resumes answering.
fn poll_callback(
    reachability: Arc<Mutex<Reachability>>,
    on_change: ChangeCallback,
    on_fence: impl Fn(PolledFence) + Send + Sync + 'static,
    wake: impl Fn() + Send + Sync + 'static,
) -> PollCallback {
    Arc::new(move |result| {
        if let Ok(Some(fence)) = result {
            on_fence(fence);
        }

        let mut state = reachability.lock();
        let was_down = state.is_down();
        let has_changed = state.record(result.map(drop), Instant::now());
        drop(state);

        if has_changed && was_down {
            // The proof may have expired meanwhile, and a failed proof attempt may be waiting for its backoff.
            on_change(Change::Guard);
        } else if has_changed {
            wake();
        }
    })
}

//! Receives change notifications from backends, in one task for each boundary's current generation. A
//! notification only brings a proof attempt or activation forward. The same task shows whether the store answers,
//! whether a controller is locked out, and whether another namespace has the same login.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use fencedlock_core::api::WriteBoundary;
use fencedlock_rules::problems::reports_shared_login;
use fencedlock_store::{Backend, Change, ChangeCallback, PollCallback, PolledFence};
use parking_lot::Mutex;
use tokio::task::JoinSet;

use super::{logins::Logins, reachability::Reachability};
use crate::objects::key::{ObjectKey, SpecVersion, key_of, spec_version};

/// The watch of one generation of a boundary.
struct Watch {
    version: SpecVersion,
    reachability: Arc<Mutex<Reachability>>,
    /// The last [`Change::LockedOut`].
    is_locked_out: Arc<Mutex<Option<bool>>>,
    /// What the boundary's status says, until a poll can tell.
    is_login_shared: Arc<AtomicBool>,
    /// Dropping it aborts the task.
    _task: JoinSet<()>,
}

/// The watches, by boundary.
pub(crate) struct BoundaryWatches {
    watches: Mutex<HashMap<ObjectKey, Watch>>,
    logins: Arc<Logins>,
}

impl BoundaryWatches {
    pub(crate) fn new(logins: Arc<Logins>) -> Self {
        Self {
            watches: Mutex::default(),
            logins,
        }
    }

    /// Starts watching the boundary's current generation, unless it is already watched. `callbacks` returns
    /// the callbacks for changes, for each fence that a poll reads, and for a change of the store's reachability
    /// or of the login's sharing.
    pub(crate) fn follow<
        F: Fn(PolledFence) + Send + Sync + 'static,
        W: Fn() + Clone + Send + Sync + 'static,
    >(
        &self,
        boundary: &WriteBoundary,
        backend: &dyn Backend,
        outage_tolerance: Duration,
        callbacks: impl FnOnce() -> (ChangeCallback, F, W),
    ) {
        let (key, version) = (key_of(boundary), spec_version(boundary));
        let mut all = self.watches.lock();
        if all.get(&key).is_some_and(|watch| watch.version == version) {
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
            wake.clone(),
        );
        let is_login_shared = Arc::new(AtomicBool::new(reports_shared_login(boundary)));
        let on_poll = self.recording_logins(&key, backend, &is_login_shared, wake, on_poll);

        let mut task = JoinSet::new();
        if let Some(watch) = backend.follow(on_change, on_poll) {
            task.spawn(watch);
        }

        all.insert(
            key,
            Watch {
                version,
                reachability,
                is_locked_out,
                is_login_shared,
                _task: task,
            },
        );
    }

    /// Returns a callback that records the login of each poll, and then passes the poll on.
    fn recording_logins(
        &self,
        key: &ObjectKey,
        backend: &dyn Backend,
        is_shared: &Arc<AtomicBool>,
        wake: impl Fn() + Send + Sync + 'static,
        on_poll: PollCallback,
    ) -> PollCallback {
        let Some(last_login) = backend.last_login() else {
            return on_poll;
        };
        let (key, logins, is_shared) =
            (key.clone(), Arc::clone(&self.logins), Arc::clone(is_shared));

        Arc::new(move |result| {
            let found = last_login
                .get()
                .and_then(|login| logins.record(key.namespace(), login));
            if found.is_some_and(|found| is_shared.swap(found, Ordering::Relaxed) != found) {
                wake();
            }
            on_poll(result);
        })
    }

    /// Whether a boundary of another namespace has the same login. `None` if the boundary is not watched.
    pub(crate) fn is_login_shared(&self, key: &ObjectKey) -> Option<bool> {
        let all = self.watches.lock();
        Some(all.get(key)?.is_login_shared.load(Ordering::Relaxed))
    }

    /// Whether the boundary's store answers, or the error with which it stopped. `None` until that is known.
    pub(crate) fn answers(&self, key: &ObjectKey) -> Option<Result<(), String>> {
        self.watches.lock().get(key)?.reachability.lock().state()
    }

    /// Whether the guard of this generation of the boundary locks a controller out. `None` until that is known.
    pub(crate) fn is_locked_out(&self, key: &ObjectKey, version: &SpecVersion) -> Option<bool> {
        let all = self.watches.lock();
        let watch = all.get(key).filter(|watch| watch.version == *version)?;
        *watch.is_locked_out.lock()
    }

    /// Stops all watches. A restarted watch reports the full state again.
    pub(crate) fn forget_all(&self) {
        self.watches.lock().clear();
    }

    /// Stops watching a deleted boundary.
    pub(crate) fn forget(&self, key: &ObjectKey) {
        self.watches.lock().remove(key);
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

//! Makes a hold lose ownership in a test, without a guard or a second worker.

use std::{
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

/// The losses that no hold has suffered yet.
static PENDING: Mutex<Vec<Arc<Target>>> = Mutex::new(Vec::new());
/// Keeps applications that simulate no loss away from the mutex.
static WAS_USED: AtomicBool = AtomicBool::new(false);

#[derive(Debug)]
struct Target {
    name: String,
    key: Option<String>,
}

/// The scope of [`lose_ownership`]. Dropping it panics if no hold has lost ownership.
#[derive(Debug)]
#[must_use = "the loss is simulated only until this value is dropped"]
pub struct SimulatedLoss(Arc<Target>);

/// Makes the next hold of the FencedLock `name` that begins a transaction or is extended lose ownership, in any
/// thread of this process. With a `key`, only a hold of that key does.
///
/// From then on, that fence's `transaction`, `apply_to`, `extend` and `end` return
/// [`LostOwnership`](super::FenceError::LostOwnership). Later holds are not affected, so a retry succeeds. It works
/// with fencing on or off. Tests that run in parallel need different keys.
pub fn lose_ownership(name: &str, key: Option<&str>) -> SimulatedLoss {
    let target = Arc::new(Target {
        name: name.to_owned(),
        key: key.map(str::to_owned),
    });
    pending().push(target.clone());
    WAS_USED.store(true, Ordering::Release);
    SimulatedLoss(target)
}

impl Drop for SimulatedLoss {
    fn drop(&mut self) {
        let is_unused = remove_pending(|target| Arc::ptr_eq(target, &self.0));
        assert!(
            !is_unused || thread::panicking(),
            "no hold of {} wrote or was extended, so none lost ownership",
            self.0.name
        );
    }
}

/// One hold of a lock, shared by the clones of its fence.
#[derive(Debug)]
pub(super) struct TestHold {
    pub(super) name: String,
    key: String,
    is_lost: AtomicBool,
}

impl TestHold {
    pub(super) fn new(name: &str, key: &str) -> Self {
        Self {
            name: name.to_owned(),
            key: key.to_owned(),
            is_lost: AtomicBool::new(false),
        }
    }

    /// Whether a test has made this hold lose ownership.
    pub(super) fn is_lost(&self) -> bool {
        self.is_lost.load(Ordering::Acquire)
    }

    /// Whether a test has made this hold lose ownership, earlier or with this call.
    pub(super) fn suffers_loss(&self) -> bool {
        let is_target = |target: &Arc<Target>| {
            target.name == self.name && target.key.as_ref().is_none_or(|key| *key == self.key)
        };
        if WAS_USED.load(Ordering::Acquire) && !self.is_lost() && remove_pending(is_target) {
            self.is_lost.store(true, Ordering::Release);
        }
        self.is_lost()
    }
}

fn pending() -> MutexGuard<'static, Vec<Arc<Target>>> {
    PENDING.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Removes the first pending loss that matches. Returns whether there was one.
fn remove_pending(matches: impl Fn(&Arc<Target>) -> bool) -> bool {
    let mut pending = pending();
    pending
        .iter()
        .position(matches)
        .map(|index| pending.remove(index))
        .is_some()
}

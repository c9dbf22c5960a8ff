//! Tracks how long activations have been blocked, across attempts and backend instances.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use fencedlock_core::epoch::Epoch;

use super::{error::StoreError, fence::Activation};

/// How long an activation waits for a former owner's open transaction by default.
pub const DEFAULT_PATIENCE: Duration = Duration::from_secs(10);

/// The start times of blocked activations, by fence and epoch.
pub type BlockedActivations = Arc<Mutex<HashMap<(String, Epoch), Instant>>>;

/// Whether the last attempt to move `fence` to `epoch` was blocked.
pub fn is_blocked(blocked: &BlockedActivations, fence: String, epoch: Epoch) -> bool {
    blocked
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .contains_key(&(fence, epoch))
}

/// Returns the time of the first attempt to move `fence` to `epoch`, which is now if there was none.
pub fn start(blocked: &BlockedActivations, fence: String, epoch: Epoch) -> Instant {
    *blocked
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .entry((fence, epoch))
        .or_insert_with(Instant::now)
}

/// Runs one attempt to move `fence` to `epoch`, passing it the start time of the first attempt. Any result
/// other than `Blocked` resets that time.
pub async fn track<F: Future<Output = Result<Activation, StoreError>>>(
    blocked: &BlockedActivations,
    fence: String,
    epoch: Epoch,
    attempt: impl FnOnce(Instant) -> F,
) -> Result<Activation, StoreError> {
    let outcome = attempt(start(blocked, fence.clone(), epoch)).await;
    if !matches!(outcome, Ok(Activation::Blocked(_))) {
        blocked
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(&(fence, epoch));
    }

    outcome
}

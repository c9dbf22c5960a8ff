//! Tracks how long activations have been blocked, across attempts and backend instances.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use super::{error::BackendError, fence::Activation};
use crate::epoch::Epoch;

/// How long an activation waits for a former owner's open transaction by default.
pub const DEFAULT_PATIENCE: Duration = Duration::from_secs(10);

/// The start times of blocked activations, by fence and epoch.
pub type BlockedActivations = Arc<Mutex<HashMap<(String, Epoch), Instant>>>;

/// Whether the last attempt to move `fence` to `epoch` was blocked.
pub(crate) fn is_blocked(blocked: &BlockedActivations, fence: String, epoch: Epoch) -> bool {
    blocked.lock().unwrap_or_else(PoisonError::into_inner).contains_key(&(fence, epoch))
}

/// Runs one attempt to move `fence` to `epoch`, passing it the start time of the first attempt. Any result
/// other than `Blocked` resets that time.
pub(crate) async fn track<F: Future<Output = Result<Activation, BackendError>>>(
    blocked: &BlockedActivations,
    fence: String,
    epoch: Epoch,
    attempt: impl FnOnce(Instant) -> F,
) -> Result<Activation, BackendError> {
    let key = (fence, epoch);
    let start_times = || blocked.lock().unwrap_or_else(PoisonError::into_inner);
    let since = *start_times().entry(key.clone()).or_insert_with(Instant::now);
    let outcome = attempt(since).await;
    if !matches!(outcome, Ok(Activation::Blocked(_))) {
        start_times().remove(&key);
    }
    outcome
}

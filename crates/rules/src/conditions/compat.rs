//! Functions kept only for applications written against earlier versions of the library.

use fencedlock_core::api::conditions::{find, lock::EPOCH_ACTIVE, reason};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

/// Copies a failure recorded in `EpochActive` from `before` to `after` while a retry for the same generation
/// has no result yet. `read_in_progress` is true while a fence is being read.
pub fn keep_failure(before: &[Condition], after: &mut [Condition], read_in_progress: bool) {
    let Some(old) = find(before, EPOCH_ACTIVE) else {
        return;
    };
    let Some(new) = after
        .iter_mut()
        .find(|condition| condition.type_ == EPOCH_ACTIVE)
    else {
        return;
    };

    let is_same = old.status == new.status && old.observed_generation == new.observed_generation;
    let is_activating =
        new.reason == reason::ACTIVATION_PENDING && old.reason == reason::ACTIVATION_FAILED;
    let is_reading = read_in_progress
        && new.reason == reason::FENCE_UNREADABLE
        && old.reason == reason::FENCE_UNREADABLE;

    if is_same && (is_activating || is_reading) {
        new.reason.clone_from(&old.reason);
        new.message.clone_from(&old.message);
    }
}

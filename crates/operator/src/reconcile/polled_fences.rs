//! Acts on the fences that polls read in SQL databases, without waiting for a reconcile or a proof.

use std::sync::Arc;

use fencedlock_core::{
    api::{WriteBoundary, WriteBoundaryStatus},
    epoch::Epoch,
};
use fencedlock_store::PolledFence;
use parking_lot::Mutex;

use super::activation;
use crate::{
    decide::rollback::{self, EpochWatch},
    objects::key::{ObjectKey, key_of},
    shard::Shard,
};

/// Builds the callback for the polls of one generation of a boundary.
pub(super) fn callback(
    shard: &Arc<Shard>,
    boundary: &WriteBoundary,
) -> impl Fn(PolledFence) + Send + Sync + use<> {
    let shard = Arc::downgrade(shard);
    let key = key_of(boundary);
    let watch = Mutex::new(EpochWatch::new(recorded_epoch(boundary)));

    move |fence| {
        if let Some(shard) = shard.upgrade().filter(|shard| shard.is_leading()) {
            follow(&shard, &key, &watch, fence);
        }
    }
}

/// Admits the owner of a Lease again, and starts the recovery of a fence that workers move.
fn follow(shard: &Arc<Shard>, key: &ObjectKey, watch: &Mutex<EpochWatch>, fence: PolledFence) {
    let Some(Ok(boundary)) = shard.caches.boundaries.object(key) else {
        return;
    };

    if has_first_owner(&boundary, fence) {
        shard.jobs.proofs.examine_now(key);
        shard.boundary_queue.push(key);
    }

    let fallen_from = watch.lock().observe(fence.epoch, recorded_epoch(&boundary));
    if fallen_from.is_none() && !fence.awaits_activation {
        return;
    }

    let lock_key = key.sibling(&boundary.spec.lock_ref.name);
    let Some(Ok(lock)) = shard.caches.locks.object(&lock_key) else {
        return;
    };

    if !lock.spec.is_taken_at(&boundary.spec) {
        let event =
            fallen_from.map(|from| rollback::fence_fell(boundary.spec.type_, from, fence.epoch));
        shard
            .writers
            .events
            .publish(&boundary, Vec::from_iter(event));
        activation::readmit(shard, &lock, &boundary);
    } else if let Some(from) = fallen_from.filter(|from| lock.spec.epoch_floor < *from) {
        shard.caches.failovers.fence_rolled_back(key, from);
        shard.boundary_queue.push(key);
    }
}

/// Whether a proven single fence that the status shows as closed has risen. Takes cause no proof otherwise, so the lock
/// would have no owner for a whole interval after each restart.
fn has_first_owner(boundary: &WriteBoundary, polled: PolledFence) -> bool {
    let status = boundary
        .status
        .as_ref()
        .filter(|status| status.keys.is_none() && status.proof.is_some());
    let recorded = status.and_then(|status| status.fence.as_ref());
    recorded.is_some_and(|fence| fence.holder.is_empty() && fence.epoch.get() < polled.epoch)
}

fn recorded_epoch(boundary: &WriteBoundary) -> u64 {
    let recorded = boundary
        .status
        .as_ref()
        .and_then(WriteBoundaryStatus::fence_epoch);
    recorded.map_or(0, Epoch::get)
}

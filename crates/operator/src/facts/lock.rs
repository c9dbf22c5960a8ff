//! Gathers the inputs to a decision about one lock. They come from the caches, except that minting requires
//! uncached reads (docs/development/design.md, Terms). See [`Freshness`].

use std::{borrow::Cow, collections::BTreeMap, sync::Arc, time::Instant};

use fencedlock_core::api::{DeletionPolicy, FencedLock, LockClass};
use fencedlock_store::fence::owner;
use k8s_openapi::jiff::Timestamp;
use kube::{Api, ResourceExt};

use super::{
    boundaries::{activation_states, cached_boundaries, fenced_account},
    lease::{last_renewal, read_lease},
    pod::{existing_pod_uids, read_pod},
    problems,
};
use crate::{
    decide::{Freshness, LockContext, LockSnapshot},
    error::{ApiRequest, Error},
    objects::key::{ObjectKey, key_of},
    settings::Discovery,
    shard::Shard,
    state::schema_errors,
};

/// Reads the lock from the API server. Returns `None` if it was deleted, even if a row has its name now.
pub(crate) async fn fresh_lock(
    shard: &Shard,
    key: &ObjectKey,
) -> Result<Option<Arc<FencedLock>>, Error> {
    let (namespace, name) = key.parts();
    let request = ApiRequest {
        verb: "get",
        resource: "fencedlocks.fencedlock.dev",
        namespace,
        name,
    };

    match Api::<FencedLock>::namespaced(shard.trimming_client.clone(), namespace)
        .get_opt(name)
        .await
    {
        Ok(lock) => Ok(lock
            .filter(|lock| lock.spec.class != LockClass::Unclassified)
            .map(Arc::new)),
        Err(error) => Err(request.classify(&error)),
    }
}

/// Gathers a lock's observed state.
pub(crate) async fn gather(
    shard: &Shard,
    lock: Arc<FencedLock>,
    freshness: Freshness,
) -> Result<LockSnapshot, Error> {
    let key = key_of(&*lock);
    let before = lock.status.as_ref().map_or_default(Cow::Borrowed);

    let reservation = async {
        // Only minting needs the reservation, and minting always uses uncached reads.
        if freshness == Freshness::Cached {
            Ok(Ok(None))
        } else {
            shard.writers.reservations.read(&key).await
        }
    };
    let (lease, reservation) =
        futures::join!(read_lease(shard, &key, &lock, freshness), reservation);
    let lease = lease?;
    let reservation = reservation?;

    // Only the account's name is needed here. The evidence is read last, so that it is as recent as possible.
    let account = fenced_account(shard, &key).await;
    let pod = read_pod(shard, &key, &lock, &lease, account.as_deref(), freshness).await?;
    let existing_pods = existing_pod_uids(shard, &key, &lock, &before, freshness).await;

    let (boundaries, boundaries_unread) = cached_boundaries(shard, &key, &lock).await;
    let activations = owner(&before).map_or_else(BTreeMap::new, |owner| {
        activation_states(shard, &boundaries, &owner)
    });

    Ok(LockSnapshot {
        field_errors: schema_errors::of_lock(&shard.caches.locks, &lock),
        older: older_lock(shard, &key, &lock),
        remembered: shard.track_highest_epoch(&lock),
        now: Timestamp::now(),
        freshness,
        boundaries_fresh: false,
        fences_read: false,
        fences: Vec::new(),
        untrusted_fences: Vec::new(),
        unreadable_fences: BTreeMap::new(),
        lease,
        pod,
        living: existing_pods,
        boundaries,
        boundaries_unread,
        reservation,
        activations,
        lock,
    })
}

/// Reads the remaining inputs to a decision from memory.
pub(crate) fn context(shard: &Shard, key: &ObjectKey, observed: &LockSnapshot) -> LockContext {
    let recorded = observed
        .lock
        .status
        .iter()
        .flat_map(|status| &status.boundaries);
    let names = observed
        .boundaries
        .iter()
        .map(|entry| &entry.name)
        .chain(recorded.map(|entry| &entry.name));

    LockContext {
        has_lapsed: shard.caches.leases.has_lapsed(key, Instant::now()),
        last_renewal: last_renewal(shard, observed),
        boundary_problems: problems::of_boundaries(shard, key, observed),
        opened_on_deletion: names
            .filter(|name| opens_on_deletion(shard, &key.sibling(name)))
            .cloned()
            .collect(),
        is_unused: match shard.settings.discovery {
            Discovery::Off => Some(false),
            Discovery::Leases | Discovery::All => shard.caches.discovery.is_unused(key),
        },
    }
}

fn opens_on_deletion(shard: &Shard, boundary: &ObjectKey) -> bool {
    shard.caches.boundaries.matches(boundary, |cached| {
        cached.deletion_policy == Some(DeletionPolicy::Open)
    })
}

/// The oldest lock on the same Lease, unless it is this one. Orders by creation time, then by name, and
/// ignores malformed locks.
pub(crate) fn older_lock(shard: &Shard, key: &ObjectKey, lock: &FencedLock) -> Option<String> {
    let lease = key.sibling(&lock.spec.coordinator.lease.as_ref()?.name);

    let oldest = shard
        .caches
        .leases
        .followers(&lease)
        .into_iter()
        .filter(|other| other != key)
        .filter_map(|other| shard.caches.locks.object(&other)?.ok())
        // A reconcile of a stale copy may have subscribed a lock to a Lease that it no longer uses.
        .filter(|other| uses_lease(other, lease.name()))
        .map(|other| seniority(&other))
        .min();

    oldest
        .filter(|oldest| *oldest < seniority(lock))
        .map(|(_, name)| name)
}

fn uses_lease(lock: &FencedLock, name: &str) -> bool {
    let lease = lock.spec.coordinator.lease.as_ref();
    lease.is_some_and(|lease| lease.name == name)
}

/// The lock's creation time and name. The oldest lock has the lowest value.
fn seniority(lock: &FencedLock) -> (Option<Timestamp>, String) {
    (
        lock.creation_timestamp().map(|time| time.0),
        lock.name_any(),
    )
}

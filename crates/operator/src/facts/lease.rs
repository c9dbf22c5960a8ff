//! Reads a lock's Lease from the cache or the API server.

use fencedlock_catalog::findings::leases::NODE_LEASES;
use fencedlock_core::{
    api::{
        FencedLock, FencedLockStatus, LenientLease,
        conditions::{is_false, lock as on_lock},
    },
    epoch::{grant::LeaseRead, term::LeaseView},
};
use k8s_openapi::{api::coordination::v1::Lease, jiff::Timestamp};
use kube::Api;

use crate::{
    decide::{Freshness, LockSnapshot},
    error::{ApiRequest, Error, is_not_found},
    objects::key::{ObjectKey, key_of},
    shard::Shard,
    state::{
        followed::{Lookup, to_lookup},
        watch_health::{WatchError, wait_until_started},
    },
};

/// Whether the cached Lease names a holder other than the owner in the lock's grant.
pub(crate) fn is_taken_over(shard: &Shard, key: &ObjectKey, lock: &FencedLock) -> bool {
    let grant = lock
        .status
        .as_ref()
        .and_then(|status| status.grant.as_ref());
    let Some((grant, (_, Lookup::Found(lease)))) = grant.zip(shard.caches.leases.followed_by(key))
    else {
        return false;
    };

    matches!(lease.holder, Ok(Some(holder)) if holder != grant.holder)
}

/// The last renewal by the owner in the recorded grant, if the watch saw it lose the Lease.
pub(crate) fn last_renewal(shard: &Shard, observed: &LockSnapshot) -> Option<Timestamp> {
    let LeaseRead::Found(lease) = &observed.lease else {
        return None;
    };
    let lock = &*observed.lock;
    let key = key_of(lock).sibling(&lock.spec.coordinator.lease.as_ref()?.name);
    shard
        .caches
        .renewals
        .last_of(&key, lock.status.as_ref()?.grant.as_ref()?, lease)
}

/// Reads the lock's Lease, from the cache if `freshness` allows that, and subscribes the lock to its changes.
pub(super) async fn read_lease(
    shard: &Shard,
    key: &ObjectKey,
    lock: &FencedLock,
    freshness: Freshness,
) -> Result<LeaseRead, Error> {
    let Some(lease) = &lock.spec.coordinator.lease else {
        shard.follow_lease(key, None);
        return Ok(LeaseRead::NoCoordinator);
    };
    if key.namespace() == NODE_LEASES {
        return Ok(LeaseRead::Unreadable(format!(
            "Leases in {NODE_LEASES} are node heartbeats and are not watched"
        )));
    }

    let object = key.sibling(&lease.name);
    // Subscribe before reading, so that no change in between is lost.
    shard.follow_lease(key, Some(&object));
    match wait_until_started(&shard.caches.watches.leases).await {
        Ok(()) => {}
        Err(WatchError::Refused(permission)) => return Ok(LeaseRead::Forbidden(permission)),
        Err(WatchError::Failing(cause)) => return Ok(LeaseRead::Unreadable(cause)),
    }

    if lock
        .status
        .as_ref()
        .is_some_and(|status| is_false(&status.conditions, on_lock::LEASE_RENEWED))
    {
        shard.caches.leases.wake_at_renewal(&object);
    }

    let recorded = lock.status.as_ref().and_then(FencedLockStatus::recorded);
    let baseline = |lease: &LeaseView| {
        recorded.map_or_else(|| lease.clone(), |recorded| recorded.baseline(lease))
    };
    let cached = if freshness == Freshness::Cached {
        shard.caches.leases.cached(key, &object, baseline)
    } else {
        None
    };

    let read = if let Some(lookup) = cached {
        lookup
    } else {
        match get_lease(shard, key, &object, baseline).await? {
            Ok(lookup) => lookup,
            Err(unknown) => return Ok(unknown),
        }
    };

    Ok(match read {
        Lookup::Found(lease) => LeaseRead::Found(lease),
        Lookup::Missing => LeaseRead::Missing,
    })
}

/// Reads the Lease from the API server. The inner error means that it is forbidden or cannot be parsed.
async fn get_lease(
    shard: &Shard,
    lock: &ObjectKey,
    object: &ObjectKey,
    baseline: impl FnOnce(&LeaseView) -> LeaseView,
) -> Result<Result<Lookup<LeaseView>, LeaseRead>, Error> {
    let (namespace, name) = object.parts();
    let request = ApiRequest {
        verb: "get",
        resource: "leases.coordination.k8s.io",
        namespace,
        name,
    };

    let event_count = shard.caches.leases.begin_read(object);
    let read = match Api::<LenientLease>::namespaced(shard.client.clone(), namespace)
        .get(name)
        .await
    {
        Ok(lease) => Some(LeaseView::from(Lease::from(lease))),
        Err(error) if is_not_found(&error) => None,
        Err(kube::Error::SerdeError(error)) => {
            return Ok(Err(LeaseRead::Unreadable(error.to_string())));
        }
        Err(error) => {
            return match request.classify(&error) {
                Error::Forbidden(permission) => Ok(Err(LeaseRead::Forbidden(permission))),
                other => Err(other),
            };
        }
    };

    let read = to_lookup(read);
    shard.lock_queue.push_all(&shard.caches.leases.read(
        lock,
        object,
        event_count,
        &read,
        baseline,
    ));
    Ok(Ok(read))
}

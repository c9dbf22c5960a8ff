//! Reads the pod of the worker that a lock's Lease names.

use std::collections::BTreeSet;

use fencedlock_client::apiserver;
use fencedlock_core::{
    api::{FencedLock, FencedLockStatus, Identity},
    epoch::{Holder, grant::LeaseRead, pod::PodView},
};
use fencedlock_rules::verdict::owner::PodRead;
use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, ResourceExt,
    api::{ListParams, PartialObjectMeta},
};

use crate::{
    decide::{Freshness, holder},
    error::{ApiRequest, Error, is_not_found},
    objects::key::{ObjectKey, key_of},
    shard::Shard,
    state::{
        followed::{CachedPod, Lookup, to_lookup},
        watch_health::{WatchError, wait_until_started},
    },
};

/// Reads the pod of the Lease's owner, and subscribes the lock to its changes. `account` is the ServiceAccount that one
/// of the lock's boundaries fences.
pub(super) async fn read_pod(
    shard: &Shard,
    key: &ObjectKey,
    lock: &FencedLock,
    lease: &LeaseRead,
    account: Option<&str>,
    freshness: Freshness,
) -> Result<PodRead, Error> {
    let spec = lock
        .spec
        .coordinator
        .lease
        .as_ref()
        .filter(|l| l.identity == Identity::Auto);
    let namespace = spec
        .and_then(|spec| spec.pod_namespace.as_deref())
        .unwrap_or_else(|| key.namespace());

    let holder = spec.and_then(|_| holder(lease));
    let resolved = match holder.zip(account) {
        Some((holder, account)) => resolve_holder(shard, lock, holder, namespace, account).await?,
        None => None,
    };
    let Some(name) = resolved.as_deref().or_else(|| holder?.pod_name()) else {
        shard.caches.pods.follow(key, None);
        return Ok(PodRead::NotSought);
    };

    let object = ObjectKey::new(namespace, name);
    let watched = shard.watches_namespace(namespace);
    shard.caches.pods.follow(key, watched.then_some(&object));
    if watched {
        match wait_until_started(&shard.caches.watches.pods).await {
            Ok(()) => {}
            Err(WatchError::Refused(permission)) => return Ok(PodRead::Forbidden(permission)),
            Err(WatchError::Failing(cause)) => return Ok(PodRead::Unreadable(cause)),
        }
    }

    let cached = if freshness == Freshness::Cached {
        shard.caches.pods.cached(key, &object, Clone::clone)
    } else {
        None
    };
    match cached {
        Some(Lookup::Missing) if watched => return Ok(PodRead::Missing),
        Some(Lookup::Found(CachedPod {
            view: Some(view), ..
        })) if watched => {
            return Ok(PodRead::Found(view));
        }
        _ => {}
    }

    get_pod(shard, key, namespace, name, &object).await
}

/// Reads a pod from the API server, and caches the result under `object` for the lock `key`.
async fn get_pod(
    shard: &Shard,
    key: &ObjectKey,
    namespace: &str,
    name: &str,
    object: &ObjectKey,
) -> Result<PodRead, Error> {
    let request = ApiRequest {
        verb: "get",
        resource: "pods",
        namespace,
        name,
    };

    let event_count = shard.caches.pods.begin_read(object);
    let pod = match Api::<Pod>::namespaced(shard.client.clone(), namespace)
        .get(name)
        .await
    {
        Ok(pod) => Some(pod),
        Err(error) if is_not_found(&error) => None,
        Err(kube::Error::SerdeError(error)) => return Ok(PodRead::Unreadable(error.to_string())),
        Err(error) => {
            return match request.classify(&error) {
                Error::Forbidden(permission) => Ok(PodRead::Forbidden(permission)),
                other => Err(other),
            };
        }
    };

    let read = to_lookup(pod.map(|pod| CachedPod {
        uid: pod.uid().unwrap_or_default(),
        resource_version: pod.resource_version().unwrap_or_default(),
        view: Some(PodView::from(pod)),
    }));
    shard.lock_queue.push_all(&shard.caches.pods.read(
        key,
        object,
        event_count,
        &read,
        Clone::clone,
    ));

    Ok(match read {
        Lookup::Found(CachedPod {
            view: Some(view), ..
        }) => PodRead::Found(view),
        _ => PodRead::Missing,
    })
}

/// Finds the name of the owner's pod among the pods of a ServiceAccount, unless the holder names another pod more
/// exactly.
async fn resolve_holder(
    shard: &Shard,
    lock: &FencedLock,
    holder: &Holder,
    namespace: &str,
    account: &str,
) -> Result<Option<String>, Error> {
    let grant = lock
        .status
        .as_ref()
        .and_then(|status| status.grant.as_ref());
    let recorded = grant
        .filter(|grant| grant.holder == *holder)
        .and_then(|grant| Some((grant.term.pod_uid.as_deref()?, grant.since.0)));

    let deleted = match shard.caches.pods.followed_by(&key_of(lock)) {
        Some((key, Lookup::Found(pod))) if recorded.is_some_and(|(uid, _)| uid == pod.uid) => {
            return Ok(Some(key.name().to_owned()));
        }
        Some((key, Lookup::Missing)) => Some(key.name().to_owned()),
        _ => None,
    };

    let request = ApiRequest {
        verb: "list",
        resource: "pods",
        namespace,
        name: "",
    };
    let api = Api::<Pod>::namespaced(shard.client.clone(), namespace);
    let pods = match apiserver::list_pods(&api, &format!("spec.serviceAccountName={account}"))
        .await
        .map_err(|error| request.classify(&error))
    {
        Ok(pods) => pods,
        // The read of the pod, or the boundary's proof, reports the cause.
        Err(Error::Forbidden(_) | Error::Refused { .. }) => return Ok(None),
        Err(error) => return Err(error),
    };

    // When the owner's pod is deleted, an older pod with a shorter name must not be taken for its
    // replacement.
    let candidates = pods.into_iter().filter_map(|pod| {
        let name = pod.name_any();
        let pod = PodView::from(pod);
        recorded
            .is_none_or(|(uid, since)| pod.uid == uid || !pod.existed_at(since))
            .then_some(name)
    });

    // Keep following a deleted pod, because a StatefulSet recreates it under the same name.
    let Some(name) = holder.resolve_pod(candidates, String::as_str) else {
        return Ok(holder.resolve_pod(deleted, String::as_str));
    };

    let longer = apiserver::find_longer_named_pod(&api, holder, &name)
        .await
        .map_err(|error| {
            ApiRequest {
                verb: "get",
                ..request
            }
            .classify(&error)
        })?;
    Ok(Some(longer.map_or(name, str::to_owned)))
}

/// The number of recent owners at which pods are listed to prune the deleted ones.
const PRUNE_THRESHOLD: usize = 8;

/// The uids of the pods in the workers' namespace, used to prune `status.recentOwners`. Lists pods only when
/// a term may end and there are at least `PRUNE_THRESHOLD` entries.
pub(super) async fn existing_pod_uids(
    shard: &Shard,
    key: &ObjectKey,
    lock: &FencedLock,
    before: &FencedLockStatus,
    freshness: Freshness,
) -> Option<BTreeSet<String>> {
    let lease = lock.spec.coordinator.lease.as_ref().filter(|_| {
        freshness != Freshness::Cached && before.recent_owners.len() >= PRUNE_THRESHOLD
    })?;
    let namespace = lease
        .pod_namespace
        .as_deref()
        .unwrap_or_else(|| key.namespace());

    let api: Api<PartialObjectMeta<Pod>> = Api::namespaced(shard.client.clone(), namespace);
    // If the list request fails, the entries are only kept longer.
    let pods = apiserver::list_all(&api, ListParams::default())
        .await
        .ok()?;
    Some(
        pods.into_iter()
            .filter_map(|pod| pod.metadata.uid)
            .collect(),
    )
}

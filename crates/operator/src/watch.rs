//! Turns watch events into cache updates and queued reconciles. Events that cannot change a decision queue
//! nothing.
//!
//! Start with [`locks`]; each kind has one function. An unavailable watch is recorded in the shard's
//! [`super::state::watch_health::Watches`], so that the locks that depend on it report the error.

use std::{
    fmt::Debug,
    sync::Arc,
    time::{Duration, Instant},
};

use backon::{BackoffBuilder, ExponentialBuilder};
use fencedlock_catalog::findings::leases::NODE_LEASES;
use fencedlock_client::apiserver::{self, WatchFailure};
use fencedlock_core::api::{
    FencedLock, WriteBoundary,
    kinds::{AfterDeletion, BoundaryTraits},
};
use futures::{Stream, StreamExt};
use k8s_openapi::{api::core::v1::Pod, jiff::Timestamp};
use kube::{
    Api, Client, Resource, ResourceExt,
    core::PartialObjectMeta,
    runtime::watcher::{self, Event},
};
use serde::de::DeserializeOwned;
use tokio::sync::watch::Sender;

use super::{
    error::ApiRequest,
    objects::{
        key::{ObjectKey, key_of},
        lease::LeaseEvent,
        parsed::ParsedObject,
        summary::NameBit,
        trim::trimming,
    },
    reconcile::deletion,
    settings::Discovery,
    shard::Shard,
    state::{
        discovery::Deletion,
        followed::{CachedPod, Followed},
        watch_health::{WatchError, WatchState, wait_until_started},
    },
};

fn api<K>(shard: &Shard, client: Client) -> Api<K>
where
    K: Resource<Scope = kube::core::NamespaceResourceScope, DynamicType = ()>,
{
    match &shard.namespace {
        Some(namespace) => Api::namespaced(client, namespace),
        None => Api::all(client),
    }
}

/// The backoff before a watch is restarted.
const BACKOFF: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_secs(1))
    .with_max_delay(MAX_BACKOFF)
    .without_max_times();
const MAX_BACKOFF: Duration = Duration::from_secs(30);
/// The time for which a watch may fail before it is marked unavailable.
const FAILURE_TOLERANCE: Duration = Duration::from_mins(1);

/// Runs a watch indefinitely, tracks its state and calls `on_event`. A watch that is refused or keeps failing
/// is restarted, because only a relist guarantees that the cache is complete again.
async fn run_watch<K, S>(
    shard: &Shard,
    start: impl Fn() -> S,
    state: &Sender<WatchState>,
    resource: &'static str,
    mut on_event: impl FnMut(Event<K>),
) where
    K: Debug,
    S: Stream<Item = Result<Event<K>, WatchFailure>>,
{
    let namespace = shard.namespace.as_deref().unwrap_or_default();
    let mut backoff = BACKOFF.build();

    loop {
        let mut events = std::pin::pin!(start());
        let failure = loop {
            match events.next().await {
                None => break WatchError::Failing("the watch ended".into()),
                Some(Ok(event)) => {
                    shard
                        .metrics
                        .watch_event_received(resource, Timestamp::now().as_second());

                    let complete = !matches!(event, Event::Init | Event::InitApply(_));
                    on_event(event);
                    if complete {
                        backoff = BACKOFF.build();
                        set_state(shard, state, WatchState::Running);
                    }
                }
                Some(Err(WatchFailure { error, duration })) => {
                    if let Some(right) = refusal(&error, resource, namespace) {
                        // An installation may withhold pods on purpose, so a lasting refusal is logged once.
                        if !matches!(
                            *state.borrow(),
                            WatchState::Unavailable(WatchError::Refused(_))
                        ) {
                            tracing::warn!(
                                resource,
                                namespace,
                                right,
                                "a watch was refused; retrying"
                            );
                        }
                        break WatchError::Refused(right);
                    }

                    tracing::warn!(resource, namespace, %error, "a watch failed; retrying");
                    if duration > FAILURE_TOLERANCE {
                        break WatchError::Failing(error.to_string());
                    }
                }
            }
        };

        set_state(shard, state, WatchState::Unavailable(failure));
        tokio::time::sleep(backoff.next().unwrap_or(MAX_BACKOFF)).await;
    }
}

/// Updates a watch's state and requeues all objects if it changed. Leaving `Starting` requeues nothing,
/// because the reconciles that need the watch are already waiting for it.
fn set_state(shard: &Shard, state: &Sender<WatchState>, now: WatchState) {
    if *state.borrow() != now && state.send_replace(now) != WatchState::Starting {
        requeue_all(shard);
    }
}

/// Requeues every lock and boundary.
fn requeue_all(shard: &Shard) {
    shard
        .lock_queue
        .push_all(&shard.caches.locks.keys(|_, _| true));
    shard
        .boundary_queue
        .push_all(&shard.caches.boundaries.keys(|_, _| true));
}

/// Describes the missing permission or CRD if a watch was refused. Returns `None` for errors that may be
/// transient.
fn refusal(error: &watcher::Error, resource: &'static str, namespace: &str) -> Option<String> {
    let (code, verb) = apiserver::watch_error_status(error)?;
    match code {
        403 => Some(
            ApiRequest {
                verb,
                resource,
                namespace,
                name: "",
            }
            .permission(),
        ),
        404 => Some(format!(
            "{verb} {resource}, which the API server does not serve (install the \
             CustomResourceDefinitions: fencedlock crds)"
        )),
        _ => None,
    }
}

/// Objects per page of a listing. A page is in memory several times at once, so larger ones cost more than
/// they save.
const PAGE_SIZE: u32 = 100;

fn config(shard: &Shard) -> watcher::Config {
    watcher::Config::default()
        .page_size(PAGE_SIZE)
        .timeout(u32::try_from(shard.settings.watch_timeout.as_secs()).unwrap_or(u32::MAX))
}

/// Discards cached results on each leadership change, so that verdicts and metrics do not use stale data.
/// Requeues all objects when this replica becomes the leader, because a standby does not reconcile.
pub(super) async fn leadership(shard: Arc<Shard>) {
    let mut is_leader = shard.is_leader.clone();
    while is_leader.changed().await.is_ok() {
        shard.reset_caches();
        if *is_leader.borrow_and_update() {
            requeue_all(&shard);
        }
    }

    // The election has ended because the operator is shutting down.
    std::future::pending::<()>().await;
}

/// Requeues the locks whose owners have stopped renewing, which causes no event.
pub(super) async fn lapses(shard: Arc<Shard>) {
    loop {
        tokio::time::sleep(Duration::from_secs(2)).await;
        shard
            .lock_queue
            .push_all(&shard.caches.leases.take_lapsed(Instant::now()));
    }
}

/// Watches FencedLocks: each change is reconciled.
pub(super) async fn locks(shard: Arc<Shard>) {
    let events = || watch_stream::<FencedLock>(&shard);
    let on_event = |event| on_lock_event(&shard, &event);

    run_watch(
        &shard,
        events,
        &shard.caches.watches.locks,
        "fencedlocks.fencedlock.dev",
        on_event,
    )
    .await;
}

fn on_lock_event(shard: &Arc<Shard>, event: &Event<ParsedObject<FencedLock>>) {
    match event {
        Event::Apply(row) if is_row(row) => cache_row(shard, row, false),
        Event::InitApply(row) if is_row(row) => cache_row(shard, row, true),
        Event::Delete(row) if is_row(row) => {
            record_deletion(shard, row.object.as_ref().ok());
            shard.caches.rows.remove(&key_of(row));
        }
        Event::Apply(lock) => {
            let key = cache_lock(shard, lock, false);
            if lock.object.as_ref().is_ok_and(may_request_revocation) {
                shard.lock_queue.push_takeover(&key);
            } else {
                shard.lock_queue.push(&key);
            }

            shard
                .boundary_queue
                .push_all(&shard.caches.boundaries_by_lock.members(&key));
        }
        Event::Delete(lock) => {
            deletion::lock_deleted(shard, &key_of(lock));
            record_deletion(shard, lock.object.as_ref().ok());
            lock_deleted(shard, &key_of(lock));
        }
        Event::Init => {
            shard.caches.locks.start_relist();
            shard.caches.rows.start_relist();
        }
        Event::InitApply(lock) => drop(cache_lock(shard, lock, true)),
        Event::InitDone => {
            for missing in shard.caches.locks.not_relisted() {
                let lock = shard.caches.locks.object(&missing).and_then(Result::ok);
                record_deletion(shard, lock.as_ref());
            }

            shard.caches.rows.finish_relist();
            shard
                .caches
                .locks
                .finish_relist()
                .iter()
                .for_each(|lock| lock_deleted(shard, lock));
            shard
                .lock_queue
                .push_all(&shard.caches.locks.keys(|_, _| true));
        }
    }
}

fn is_row(lock: &ParsedObject<FencedLock>) -> bool {
    lock.object
        .as_ref()
        .is_ok_and(|lock| lock.spec.is_unclassified())
}

fn cache_row(shard: &Shard, row: &ParsedObject<FencedLock>, from_relist: bool) {
    let key = shard.caches.rows.put(row, from_relist);
    // A relist, or a restore, can replace a declaration with a row of its name.
    if shard.caches.locks.contains(&key) {
        lock_deleted(shard, &key);
    }
}

/// Tells discovery of a deleted FencedLock, whose lock may remain.
fn record_deletion(shard: &Shard, lock: Option<&FencedLock>) {
    if shard.settings.discovery != Discovery::Off
        && let Some(deletion) = lock.and_then(|lock| Deletion::of(lock, Timestamp::now()))
    {
        shard.caches.discovery.record_deletion(deletion);
    }
}

/// Whether a spec with a revocation has not been evaluated yet.
fn may_request_revocation(lock: &FencedLock) -> bool {
    let evaluated = lock
        .status
        .as_ref()
        .and_then(|status| status.observed_generation);
    lock.spec.revoke.is_some() && evaluated != lock.metadata.generation
}

/// Caches a lock from the watch and subscribes it to its Lease.
fn cache_lock(shard: &Shard, lock: &ParsedObject<FencedLock>, from_relist: bool) -> ObjectKey {
    let key = shard.caches.locks.put(lock, from_relist);
    shard.caches.rows.remove(&key);

    let lease = lock
        .object
        .as_ref()
        .ok()
        .and_then(|l| l.spec.coordinator.lease.as_ref())
        .map(|l| key.sibling(&l.name));

    // Subscribe now, so that the later list of Leases fills the cache for all locks at once.
    shard.follow_lease(&key, lease.as_ref());
    key
}

fn lock_deleted(shard: &Shard, key: &ObjectKey) {
    shard.forget_lock(key);
    shard
        .boundary_queue
        .push_all(&shard.caches.boundaries_by_lock.members(key));
}

/// Watches WriteBoundaries. A change requeues the boundary and its lock. Adding, moving or deleting one also
/// requeues the locks that list it.
pub(super) async fn boundaries(shard: Arc<Shard>) {
    let events = || watch_stream::<WriteBoundary>(&shard);
    let on_event = |event| on_boundary_event(&shard, &event);

    run_watch(
        &shard,
        events,
        &shard.caches.watches.boundaries,
        "writeboundaries.fencedlock.dev",
        on_event,
    )
    .await;
}

fn on_boundary_event(shard: &Arc<Shard>, event: &Event<ParsedObject<WriteBoundary>>) {
    match event {
        Event::Apply(boundary) => boundary_applied(shard, boundary),
        Event::Delete(boundary) => {
            deletion::boundary_deleted(shard, boundary.clone());
            boundary_deleted(shard, &key_of(boundary));

            let opens = |kind: &BoundaryTraits| kind.after_deletion == AfterDeletion::Opens;
            if boundary
                .object
                .as_ref()
                .ok()
                .is_none_or(|boundary| boundary.spec.declares(opens))
            {
                shard.deletions.notify_one();
            }
        }
        Event::Init => shard.caches.boundaries.start_relist(),
        Event::InitApply(boundary) => drop(cache_boundary(shard, boundary, true)),
        Event::InitDone => {
            if shard.caches.boundaries.is_listed() {
                // The watch was interrupted, and may have missed a deletion.
                shard.deletions.notify_one();
            }

            shard
                .caches
                .boundaries
                .finish_relist()
                .iter()
                .for_each(|boundary| boundary_deleted(shard, boundary));
            requeue_all(shard);
        }
    }
}

/// Caches a new or changed boundary, and requeues it and the locks that it affects.
fn boundary_applied(shard: &Shard, boundary: &ParsedObject<WriteBoundary>) {
    let key = key_of(boundary);
    let is_known = boundary.lock().is_some_and(|lock| {
        shard
            .caches
            .boundaries_by_lock
            .members(&key.sibling(lock))
            .contains(&key)
    });

    let previous_lock = cache_boundary(shard, boundary, false);
    shard.boundary_queue.push(&key);
    shard.lock_queue.push_all(
        boundary
            .lock()
            .map(|lock| key.sibling(lock))
            .iter()
            .chain(&previous_lock),
    );

    // A lock also reports the problems of a boundary that it lists, and whose `lockRef` is mistyped.
    if !is_known
        || boundary
            .lock()
            .is_some_and(|lock| !shard.caches.locks.contains(&key.sibling(lock)))
    {
        requeue_locks_listing(shard, &key);
    }
}

/// Caches a boundary from the watch. Returns its previous lock if the reference changed.
fn cache_boundary(
    shard: &Shard,
    boundary: &ParsedObject<WriteBoundary>,
    from_relist: bool,
) -> Option<ObjectKey> {
    let key = shard.caches.boundaries.put(boundary, from_relist);
    shard
        .caches
        .boundaries_by_lock
        .put(&key, boundary.lock().map(|lock| key.sibling(lock)).as_ref())
}

fn boundary_deleted(shard: &Shard, key: &ObjectKey) {
    shard.forget_boundary(key);
    if let Some(lock) = shard.caches.boundaries_by_lock.put(key, None) {
        shard.lock_queue.push(&lock);
    }
    requeue_locks_listing(shard, key);
}

/// Requeues the locks that may list a boundary of this name.
fn requeue_locks_listing(shard: &Shard, boundary: &ObjectKey) {
    let (namespace, name) = boundary.parts();
    let name = NameBit::new(name);
    shard.lock_queue.push_all(
        &shard
            .caches
            .locks
            .keys(|lock, summary| summary.may_list(name) && lock.namespace() == namespace),
    );
}

fn watch_stream<K>(
    shard: &Shard,
) -> impl Stream<Item = Result<Event<ParsedObject<K>>, WatchFailure>> + use<K>
where
    K: Resource<Scope = kube::core::NamespaceResourceScope, DynamicType = ()>
        + Clone
        + DeserializeOwned
        + Debug
        + Send
        + 'static,
{
    apiserver::watch(
        trimming(
            shard.watch_client.clone(),
            Arc::clone(&shard.metrics.lock_labels),
        ),
        |client| api::<ParsedObject<K>>(shard, client),
        config(shard),
    )
}

/// Watches the Leases of the scope. Renewals and Leases that no lock follows cause no reconcile.
pub(super) async fn leases(shard: Arc<Shard>) {
    // Wait for the locks, which determine the Leases to keep from the list.
    drop(wait_until_started(&shard.caches.watches.locks).await);

    // Exclude the kubelets' heartbeat Leases: there is one per node, and none is a lock.
    let config = if shard.namespace.is_none() {
        config(&shard).fields(&format!("metadata.namespace!={NODE_LEASES}"))
    } else {
        config(&shard)
    };

    let events = || {
        apiserver::watch(
            shard.watch_client.clone(),
            |client| api::<LeaseEvent>(&shard, client),
            config.clone(),
        )
    };
    let on_event = |event| on_lease_event(&shard, &event);

    run_watch(
        &shard,
        events,
        &shard.caches.watches.leases,
        "leases.coordination.k8s.io",
        on_event,
    )
    .await;
}

fn on_lease_event(shard: &Shard, event: &Event<LeaseEvent>) {
    // First, because the reconciles that are queued below need the renewal.
    record_renewal(shard, event);

    let (key, woken) = follow(&shard.caches.leases, event, |lease| lease.view.clone());
    for lock in &woken {
        if is_takeover(shard, lock, event) {
            shard.lock_queue.push_takeover(lock);
        } else {
            shard.lock_queue.push(lock);
        }
    }

    match (event, key) {
        (Event::Apply(lease) | Event::InitApply(lease), Some(key)) => {
            shard
                .caches
                .unclassified
                .apply_event(key, lease, Instant::now());
        }
        (_, Some(key)) => shard.caches.unclassified.remove(&key),
        (Event::Init, None) => shard.caches.unclassified.start_relist(),
        (_, None) => shard.caches.unclassified.finish_relist(),
    }
}

/// Whether an event shows a new owner in the lock's Lease. In a list, an owner without any grant is not new: it may
/// have been waiting for a dead store since before the operator started.
fn is_takeover(shard: &Shard, lock: &ObjectKey, event: &Event<LeaseEvent>) -> bool {
    let (Event::Apply(lease) | Event::InitApply(lease)) = event else {
        return false;
    };
    let Some(Ok(Some(holder))) = lease.view.as_ref().map(|view| &view.holder) else {
        return false;
    };

    let is_listed = matches!(event, Event::InitApply(_));
    shard.caches.locks.matches(lock, |summary| {
        !summary.is_granted_to(holder).unwrap_or(is_listed)
    })
}

fn record_renewal(shard: &Shard, event: &Event<LeaseEvent>) {
    match event {
        Event::Apply(lease) | Event::InitApply(lease) => {
            let key = shard.caches.leases.shared_key(key_of(lease));
            shard.caches.renewals.record(
                &key,
                lease
                    .view
                    .as_ref()
                    .filter(|_| shard.caches.leases.is_followed(&key)),
            );
        }
        Event::Delete(lease) => shard.caches.renewals.record(&key_of(lease), None),
        Event::Init => shard.caches.renewals.forget_all(),
        Event::InitDone => {}
    }
}

/// Watches the metadata of pods. Those that hold no lock are dropped.
pub(super) async fn pods(shard: Arc<Shard>) {
    let events = || {
        apiserver::watch(
            shard.watch_client.clone(),
            |client| api::<PartialObjectMeta<Pod>>(&shard, client),
            config(&shard),
        )
    };

    let on_event = |event| {
        shard
            .lock_queue
            .push_all(&follow(&shard.caches.pods, &event, |pod| Some(cached_pod(pod))).1);
    };
    run_watch(&shard, events, &shard.caches.watches.pods, "pods", on_event).await;
}

/// What the cache keeps of a pod's metadata.
fn cached_pod(pod: &PartialObjectMeta<Pod>) -> CachedPod {
    CachedPod {
        uid: pod.uid().unwrap_or_default(),
        resource_version: pod.resource_version().unwrap_or_default(),
        view: None,
    }
}

/// Applies a watch event to `followed`. Returns the object's key, and the locks to requeue. For an unparsable object
/// these are all its followers, so that they report it.
fn follow<K, T>(
    followed: &Followed<T>,
    event: &Event<K>,
    state: impl Fn(&K) -> Option<T>,
) -> (Option<ObjectKey>, Vec<ObjectKey>)
where
    K: ResourceExt,
    T: super::state::followed::Followable,
{
    match event {
        Event::Apply(object) | Event::InitApply(object) | Event::Delete(object) => {
            let key = followed.shared_key(key_of(object));
            let wake = match state(object) {
                None => followed.unreadable(&key),
                Some(state) if matches!(event, Event::Delete(_)) => followed.deleted(&key, &state),
                Some(state) => {
                    followed.apply_event(&key, state, matches!(event, Event::InitApply(_)))
                }
            };
            (Some(key), wake)
        }
        Event::Init => {
            followed.start_relist();
            (None, Vec::new())
        }
        Event::InitDone => (None, followed.finish_relist()),
    }
}

//! Reserves blocks of epochs in per-namespace ConfigMaps, which outlive the FencedLock (docs/development/design.md,
//! Epochs). Reservations are written only by compare-and-swap and never lowered. [`fencedlock_core::epoch::reserve`]
//! assigns locks to ConfigMaps.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use fencedlock_core::epoch::{
    mint::{RESERVATIONS, Reservation, ReservationError},
    reserve,
    reserve::{ReservationMaps, ReservationWrite, SizeLimits},
};
use fencedlock_store::recent::RecentReads;
use k8s_openapi::{
    api::core::v1::ConfigMap, apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry,
};
use kube::{
    Api, Client, ResourceExt,
    api::{Patch, PatchParams, PostParams},
};
use parking_lot::Mutex;
use tokio::sync::oneshot::{self, error::TryRecvError};

use crate::{
    error::{ApiRequest, Error},
    objects::key::ObjectKey,
};

/// The backoff for a lock's reservation while the API server is unavailable. Without it, each attempt could
/// write a different error message to the status, which would requeue the lock immediately.
pub(crate) const BACKOFF: Duration = Duration::from_secs(2);

/// Reads and raises the reservations of one scope.
pub(crate) struct Reservations {
    client: Client,
    /// One write queue per namespace, because its locks share ConfigMaps and their writes would conflict.
    queues: Mutex<HashMap<String, Arc<WriteQueue>>>,
    /// Shared reads of the first ConfigMap, by namespace.
    reads: RecentReads<String, FirstRead>,
    backoffs: Backoffs,
}

type FirstRead = Result<Option<Arc<ConfigMap>>, Arc<kube::Error>>;

/// The locks of a namespace that wait for a reservation.
#[derive(Default)]
struct WriteQueue {
    /// Held by the task that is writing.
    writer: tokio::sync::Mutex<()>,
    /// Pending requests. The next task to acquire `writer` writes all of them.
    waiting: Mutex<Vec<ReservationRequest>>,
}

/// A reservation that a lock waits for.
struct ReservationRequest {
    key: ObjectKey,
    read: Option<Reservation>,
    to: Reservation,
    reply: oneshot::Sender<RaiseResult>,
}

type RaiseResult = Result<Result<WrittenConfigMap, ReservationError>, Error>;

/// The locks in reservation backoff, with the time and message of the failure.
#[derive(Debug, Default)]
struct Backoffs(Mutex<HashMap<ObjectKey, (Instant, String)>>);

impl Backoffs {
    /// Returns the last error while the lock is in backoff.
    fn active_error(&self, lock: &ObjectKey, now: Instant) -> Option<ReservationError> {
        let mut backoffs = self.0.lock();
        backoffs.retain(|_, (since, _)| now.saturating_duration_since(*since) < BACKOFF);

        backoffs
            .get(lock)
            .map(|(_, why)| ReservationError::Unavailable(why.clone()))
    }

    /// Starts the backoff if an attempt failed because the API server was unavailable.
    fn record_attempt<T>(
        &self,
        lock: &ObjectKey,
        outcome: &Result<T, ReservationError>,
        now: Instant,
    ) {
        if let Err(ReservationError::Unavailable(why)) = outcome {
            self.0.lock().insert(lock.clone(), (now, why.clone()));
        }
    }
}

fn api_request<'a>(verb: &'static str, namespace: &'a str, name: &'a str) -> ApiRequest<'a> {
    ApiRequest {
        verb,
        resource: "configmaps",
        namespace,
        name,
    }
}

fn api(client: &Client, namespace: &str) -> Api<ConfigMap> {
    Api::namespaced(client.clone(), namespace)
}

/// Reads the ConfigMaps that may hold a lock's reservation. An error includes the name of the unreadable
/// ConfigMap.
pub async fn find(
    client: &Client,
    namespace: &str,
    lock: &str,
) -> Result<ReservationMaps, (String, kube::Error)> {
    let first = api(client, namespace)
        .get_opt(RESERVATIONS)
        .await
        .map_err(|error| (RESERVATIONS.to_owned(), error))?;
    find_with(client, namespace, lock, first).await
}

/// Like `find`, for a caller that has already read the first ConfigMap.
async fn find_with(
    client: &Client,
    namespace: &str,
    lock: &str,
    first: Option<ConfigMap>,
) -> Result<ReservationMaps, (String, kube::Error)> {
    if !reserve::uses_overflow(first.as_ref()) {
        return Ok(ReservationMaps { first, other: None });
    }

    let name = reserve::overflow_name(lock);
    match api(client, namespace).get_opt(&name).await {
        Ok(other) => Ok(ReservationMaps { first, other }),
        // Without the first ConfigMap, overflow ConfigMaps are unlikely to exist, and manually written RBAC
        // rules may omit them.
        Err(kube::Error::Api(status)) if status.code == 403 && first.is_none() => {
            Ok(ReservationMaps::default())
        }
        Err(error) => Err((name, error)),
    }
}

/// Moves expected failures into the inner result, so that the status is still written and reports them: the
/// former owner has lost the Lease regardless. Conflicts and panics remain outer errors; after a conflict the
/// caller decides again.
fn split_expected_errors<T>(
    outcome: Result<T, Error>,
) -> Result<Result<T, ReservationError>, Error> {
    match outcome {
        Ok(done) => Ok(Ok(done)),
        Err(Error::Forbidden(permission)) => Ok(Err(ReservationError::Forbidden(permission))),
        Err(error @ Error::Refused { .. }) => Ok(Err(ReservationError::Refused(error.to_string()))),
        Err(error @ (Error::Unavailable { .. } | Error::TimedOut { .. })) => {
            Ok(Err(ReservationError::Unavailable(error.to_string())))
        }
        Err(error @ (Error::Conflict(_) | Error::OverLimit(_) | Error::Defect(_))) => Err(error),
    }
}

/// The ConfigMap in which a reservation was written.
#[derive(Clone)]
pub(crate) struct WrittenConfigMap {
    /// The ConfigMap's name.
    pub(crate) name: String,
    /// The used fraction of its capacity, at most 1.
    pub(crate) used: f64,
}

impl Reservations {
    pub(crate) fn new(client: Client) -> Self {
        Self {
            client,
            queues: Mutex::default(),
            reads: RecentReads::serial(),
            backoffs: Backoffs::default(),
        }
    }

    async fn read_maps(&self, key: &ObjectKey) -> Result<ReservationMaps, Error> {
        let (namespace, lock) = key.parts();
        find(&self.client, namespace, lock)
            .await
            .map_err(|(name, error)| api_request("get", namespace, &name).classify(&error))
    }

    /// Like [`Self::read_maps`], but concurrent callers in a namespace share one read.
    async fn read_maps_shared(&self, key: &ObjectKey) -> Result<ReservationMaps, Error> {
        let (namespace, lock) = key.parts();
        let api = api(&self.client, namespace);
        let read = async move {
            api.get_opt(RESERVATIONS)
                .await
                .map(|map| map.map(Arc::new))
                .map_err(Arc::new)
        };

        // A hanging shared read blocks the next one, so fall back to a separate read after a timeout.
        let Ok(first) = tokio::time::timeout(
            BACKOFF,
            self.reads.get_fresh(namespace.to_owned(), Box::pin(read)),
        )
        .await
        else {
            return self.read_maps(key).await;
        };

        let first =
            first.map_err(|error| api_request("get", namespace, RESERVATIONS).classify(&error))?;
        let first = first.map(Arc::unwrap_or_clone);
        find_with(&self.client, namespace, lock, first)
            .await
            .map_err(|(name, error)| api_request("get", namespace, &name).classify(&error))
    }

    /// The lock's reservation, uncached.
    pub(crate) async fn read(
        &self,
        key: &ObjectKey,
    ) -> Result<Result<Option<Reservation>, ReservationError>, Error> {
        if let Some(why) = self.backoffs.active_error(key, Instant::now()) {
            return Ok(Err(why));
        }

        let read = split_expected_errors(self.read_maps_shared(key).await)?
            .and_then(|maps| maps.reservation(key.name()));
        self.backoffs.record_attempt(key, &read, Instant::now());
        Ok(read)
    }

    /// Raises the lock's reservation. Returns a conflict if it no longer equals `read`, and the caller must
    /// then decide again.
    pub(crate) async fn raise(
        &self,
        key: &ObjectKey,
        read: Option<&Reservation>,
        to: &Reservation,
    ) -> RaiseResult {
        let namespace = key.namespace();
        let queue = Arc::clone(self.queues.lock().entry(namespace.to_owned()).or_default());

        let (reply, mut receiver) = oneshot::channel();
        queue.waiting.lock().push(ReservationRequest {
            key: key.clone(),
            read: read.cloned(),
            to: to.clone(),
            reply,
        });

        let writer = queue.writer.lock().await;
        let raised = match receiver.try_recv() {
            Ok(raised) => raised,
            // The task that took this request into its batch was cancelled.
            Err(TryRecvError::Closed) => Err(conflict(namespace)),
            Err(TryRecvError::Empty) => {
                let waiting = std::mem::take(&mut *queue.waiting.lock());
                self.raise_all(namespace, waiting).await;
                receiver.await.unwrap_or_else(|_| Err(conflict(namespace)))
            }
        };
        drop(writer);

        let raised = raised?;
        self.backoffs.record_attempt(key, &raised, Instant::now());
        Ok(raised)
    }

    /// Writes the waiting requests of a namespace, together where possible, and replies to each.
    async fn raise_all(&self, namespace: &str, requests: Vec<ReservationRequest>) {
        // Skip requests whose reconcile was cancelled.
        let requests: Vec<_> = requests
            .into_iter()
            .filter(|request| !request.reply.is_closed())
            .collect();

        let remaining = if requests.len() > 1 {
            self.raise_batch(namespace, requests).await
        } else {
            requests
        };

        for ReservationRequest {
            key,
            read,
            to,
            reply,
        } in remaining
        {
            drop(reply.send(self.raise_one(&key, read.as_ref(), &to).await));
        }
    }

    /// Writes the requests that fit into the first ConfigMap in one update. Returns the rest.
    async fn raise_batch(
        &self,
        namespace: &str,
        requests: Vec<ReservationRequest>,
    ) -> Vec<ReservationRequest> {
        let Ok(Some(first)) = api(&self.client, namespace).get_opt(RESERVATIONS).await else {
            return requests;
        };
        if reserve::uses_overflow(Some(&first)) {
            return requests;
        }

        let mut maps = ReservationMaps {
            first: Some(first),
            other: None,
        };
        let mut written = Vec::new();
        let mut remaining = Vec::new();
        for request in requests {
            let name = request.key.name();
            let is_unchanged = maps.reservation(name).is_ok_and(|now| now == request.read);
            if !is_unchanged {
                drop(request.reply.send(Err(conflict(namespace))));
            } else if maps
                .first
                .as_mut()
                .is_some_and(|first| reserve::put(first, name, &request.to, SizeLimits::REAL.first))
            {
                written.push(request.reply);
            } else {
                remaining.push(request);
            }
        }

        let map = maps.first.filter(|_| !written.is_empty());
        if let Some(map) = map {
            let raised = split_expected_errors(write(&self.client, namespace, map).await);
            for reply in written {
                drop(reply.send(raised.clone()));
            }
        }

        remaining
    }

    /// Writes one reservation. Seals the first ConfigMap when it is full, and then tries again.
    async fn raise_one(
        &self,
        key: &ObjectKey,
        read: Option<&Reservation>,
        to: &Reservation,
    ) -> RaiseResult {
        let mut limits = SizeLimits::REAL;
        let mut seal_error = None;
        loop {
            let maps = match split_expected_errors(self.read_maps(key).await)? {
                Ok(maps) => maps,
                Err(why) => return Ok(Err(why)),
            };

            if !maps
                .reservation(key.name())
                .is_ok_and(|now| now.as_ref() == read)
            {
                return Err(conflict(key.namespace()));
            }

            match maps.write(key.name(), to, limits) {
                Ok(ReservationWrite::Entry(map)) => {
                    let outcome = write(&self.client, key.namespace(), map).await;
                    let written = split_expected_errors(outcome)?;
                    return Ok(written.map_err(|why| seal_error.unwrap_or(why)));
                }
                Ok(ReservationWrite::Seal(first)) => {
                    match split_expected_errors(seal(&self.client, key.namespace(), first).await)? {
                        Ok(()) => {}
                        // Sealing failed, so keep using the first ConfigMap up to the API server's size
                        // limit.
                        Err(why) if seal_error.is_none() => {
                            tracing::warn!(namespace = key.namespace(), %why,
                                "ConfigMap {RESERVATIONS} is filling up, and the operator cannot use the overflow \
                                 ConfigMaps");
                            limits.first = limits.other;
                            seal_error = Some(why);
                        }
                        Err(why) => return Ok(Err(why)),
                    }
                }
                Err(why) => return Ok(Err(why)),
            }
        }
    }
}

fn conflict(namespace: &str) -> Error {
    Error::Conflict(format!("ConfigMap {namespace}/{RESERVATIONS}"))
}

/// Creates a ConfigMap, and fails with a conflict if it exists. RBAC can limit a creation to a name only if it
/// is a server-side apply.
async fn create(api: &Api<ConfigMap>, mut map: ConfigMap) -> kube::Result<()> {
    // The API server ignores this precondition when it creates. No stored object meets it, because etcd's
    // first revision is empty, so the request never overwrites a reservation.
    map.metadata.resource_version = Some("1".to_owned());

    let params = PatchParams::apply("fencedlock");
    api.patch(&map.name_any(), &params, &Patch::Apply(&map))
        .await
        .map(drop)
}

/// Creates a ConfigMap, or updates it by compare-and-swap.
async fn write(
    client: &Client,
    namespace: &str,
    mut map: ConfigMap,
) -> Result<WrittenConfigMap, Error> {
    #[expect(clippy::cast_precision_loss, reason = "a megabyte")]
    let written = WrittenConfigMap {
        name: map.name_any(),
        used: reserve::size(&map) as f64 / SizeLimits::REAL.other as f64,
    };

    let api = api(client, namespace);
    let name = &written.name;
    if map.metadata.resource_version.is_none() {
        return match create(&api, map).await {
            Ok(()) => Ok(written),
            // Another replica or another lock's reconcile made it first.
            Err(kube::Error::Api(status)) if status.code == 409 => Err(conflict(namespace)),
            Err(error) => Err(api_request("create and patch", namespace, name).classify(&error)),
        };
    }

    // Managed fields take as much space as the entries. A single empty entry makes the API server clear them.
    map.metadata.managed_fields = Some(vec![ManagedFieldsEntry::default()]);
    // The resourceVersion that was read makes this a compare-and-swap.
    api.replace(name, &PostParams::default(), &map)
        .await
        .map_err(|error| api_request("update", namespace, name).classify(&error))?;
    Ok(written)
}

/// Creates any missing overflow ConfigMaps and checks read access to them, then makes the first ConfigMap
/// immutable.
async fn seal(client: &Client, namespace: &str, mut first: ConfigMap) -> Result<(), Error> {
    let api = api(client, namespace);
    for name in reserve::overflow_names() {
        match api.get_opt(&name).await {
            Ok(Some(_)) => continue,
            Ok(None) => {}
            Err(error) => return Err(api_request("get", namespace, &name).classify(&error)),
        }
        match create(&api, reserve::empty_config_map(&name)).await {
            Ok(()) => {}
            Err(kube::Error::Api(status)) if status.code == 409 => {}
            Err(error) => {
                return Err(api_request("create and patch", namespace, &name).classify(&error));
            }
        }
    }

    first.immutable = Some(true);
    write(client, namespace, first).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reservation_backoff_is_per_lock_and_keeps_the_error() {
        let backoffs = Backoffs::default();
        let [a, b] = ["a", "b"].map(|name| ObjectKey::new("n", name));
        let start = Instant::now();
        let unavailable = |why: &str| Err::<(), _>(ReservationError::Unavailable(why.to_owned()));
        backoffs.record_attempt(&a, &unavailable("port 40001"), start);
        assert_eq!(
            backoffs.active_error(&a, start + BACKOFF / 2),
            unavailable("port 40001").err()
        );
        assert_eq!(backoffs.active_error(&b, start + BACKOFF / 2), None);
        assert_eq!(
            backoffs.active_error(&a, start + BACKOFF),
            None,
            "it may try again"
        );
        // An error that needs a manual fix has no backoff: the next reconcile retries.
        backoffs.record_attempt(
            &a,
            &Err::<(), _>(ReservationError::Forbidden("x".into())),
            start,
        );
        assert_eq!(backoffs.active_error(&a, start), None);
    }
}

//! A live cache of the cluster's objects, from which the UI computes audit results.
//!
//! FencedLocks and WriteBoundaries are watched. The objects that reveal undeclared locks are listed
//! periodically while the page is in use, and the installation is polled. If a read fails, the cached data is
//! kept and the page says that it is out of date.

use std::{
    collections::BTreeMap,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use backon::{BackoffBuilder, ExponentialBuilder};
use fencedlock_catalog::findings::object::ObjectId;
use fencedlock_client::apiserver;
use fencedlock_core::{
    api::{FencedLock, WriteBoundary},
    util::text::truncate_to_seconds,
};
use fencedlock_rules::{installation::Installation, spec::acceptance::WARNING_PERIOD};
use futures::StreamExt;
use indicatif::ProgressBar;
use k8s_openapi::jiff::Timestamp;
use kube::{
    Resource, ResourceExt,
    api::DynamicObject,
    runtime::watcher::{self, Event, watcher},
};
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, watch},
    task::yield_now,
    time::{Instant, sleep, timeout, timeout_at},
};

use super::freshness::{Failure, Freshness, Source};
use crate::{
    assess::{
        assessment::Assessment, cluster::admission_guards, discovered::DiscoveredLock,
        input::AuditInput, lookup::AuditOptions, read::AuditItem,
    },
    scan::{ClusterReader, ScanError},
};

/// The minimum interval between cache versions.
const MIN_UPDATE_INTERVAL: Duration = Duration::from_secs(1);
/// The longest wait for a change before a new version is published anyway, because proofs expire over time, and
/// a page stays green only with recent evidence.
const MAX_UPDATE_INTERVAL: Duration = Duration::from_secs(5);
/// The delay before a failed list is repeated.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// The backoff after a failed watch, which spares an unhealthy API server repeated lists.
const WATCH_BACKOFF: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(RETRY_DELAY)
    .with_max_delay(RELIST_INTERVAL)
    .without_max_times();
/// The refresh interval for kinds that are not watched.
const RELIST_INTERVAL: Duration = Duration::from_mins(5);
/// The time that a refresh of those kinds may take, and the delay before a failed one is repeated.
const RELIST_MARGIN: Duration = Duration::from_mins(1);
/// The refresh interval for the operators' heartbeats and the admission guards.
const INSTALLATION_INTERVAL: Duration = Duration::from_secs(10);
/// The server-side watch timeout in seconds. Each restart of a watch confirms that the connection works.
const WATCH_TIMEOUT_SECONDS: u32 = 10;
/// The read timeout, after which a silent connection is considered dead.
pub const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// The cached state of a cluster.
pub struct ClusterCache {
    reader: ClusterReader,
    state: Arc<Mutex<CacheState>>,
    changed: Notify,
    /// Signals that a watch works again, so that the polled kinds are read at once.
    recovered: watch::Sender<()>,
    /// Incremented when the page may have changed. Each subscriber is a connected browser.
    pub version: watch::Sender<u64>,
    /// Notified on each page request.
    pub(super) page_requested: Notify,
}

/// The watched objects.
#[derive(Clone, Default)]
struct Watched {
    declared: BTreeMap<ObjectId, Arc<AuditItem>>,
    discovered: BTreeMap<ObjectId, DiscoveredLock>,
}

impl Watched {
    fn replace_kind(&mut self, kind: &str, mut listed: Self) {
        self.declared.retain(|id, _| *id.kind != *kind);
        self.declared.append(&mut listed.declared);
        self.discovered.retain(|id, _| *id.kind != *kind);
        self.discovered.append(&mut listed.discovered);
    }

    fn remove<K: Resource<DynamicType = ()>>(&mut self, object: &DynamicObject) {
        let id = ObjectId {
            kind: K::kind(&()).as_ref().into(),
            namespace: object.namespace().unwrap_or_default().into(),
            name: object.name_any().into(),
        };
        self.declared.remove(&id);
        self.discovered.remove(&id);
    }
}

#[derive(Clone)]
struct CacheState {
    watched: Watched,
    installation: Installation,
    freshness: Freshness,
    undeclared: Arc<Vec<AuditItem>>,
    undeclared_listed_at: Timestamp,
    /// The error of the last attempt to list `undeclared`.
    undeclared_error: Option<String>,
    /// Notes on the kinds that were skipped, with reasons.
    notes: Vec<String>,
}

impl CacheState {
    /// Says that the unwatched kinds are outdated. No verdict depends on them.
    fn undeclared_note(&self, now: Timestamp) -> Option<String> {
        let is_overdue = self.undeclared_listed_at < now - (RELIST_INTERVAL + RELIST_MARGIN);
        let overdue_hint = is_overdue.then_some("they are refreshed only while the page is in use");
        let cause = self.undeclared_error.as_deref().or(overdue_hint)?;

        Some(format!(
            "Leases and workloads were last scanned for locks at {}: {cause}",
            truncate_to_seconds(self.undeclared_listed_at)
        ))
    }

    /// Adds what only the cache knows to its assessment.
    fn complete(self, assessment: &mut Assessment, now: Timestamp) {
        assessment.skipped_checks.extend(self.undeclared_note(now));
        assessment.confirmed_at = self.freshness.confirmed_at();

        // The notes on the installation would only repeat the outage.
        if let Some(notice) = self.freshness.notice(now) {
            assessment.doubts = vec![notice];
            assessment.unread.clone_from(&assessment.doubts);
            assessment
                .skipped_checks
                .extend(self.freshness.last_error().map(str::to_owned));
        }

        assessment.skipped_checks.extend(self.notes);
        assessment.discovered = self.watched.discovered.into_values().collect();
    }
}

fn is_forbidden(error: &watcher::Error) -> bool {
    matches!(apiserver::watch_error_status(error), Some((403, _)))
}

fn id(entry: &AuditItem) -> Option<&ObjectId> {
    match entry {
        AuditItem::Lock(lock) => Some(&lock.id),
        AuditItem::Boundary(boundary) => Some(&boundary.id),
        AuditItem::Wrong(_) | AuditItem::Fact(_) => None,
    }
}

impl ClusterCache {
    /// Fills the cache with the same lists as an audit.
    pub async fn load(
        mut reader: ClusterReader,
        progress: &ProgressBar,
    ) -> Result<Self, ScanError> {
        let started_at = Timestamp::now();
        let (declared, mut undeclared): (Vec<_>, Vec<_>) = reader
            .list_all(progress)
            .await?
            .into_iter()
            .partition(|entry| id(entry).is_some());

        let discovered: BTreeMap<_, _> = std::mem::take(&mut reader.discovered)
            .into_iter()
            .map(|lock| (lock.id.clone(), lock))
            .collect();
        // The page shows the problems of these entries from the watch.
        undeclared.retain(|item| {
            item.identity()
                .is_none_or(|(id, _)| !discovered.contains_key(id))
        });

        let installation = reader
            .installation(admission_guards(declared.iter()).into_values().collect())
            .await;

        let declared = declared
            .into_iter()
            .filter_map(|entry| Some((id(&entry)?.clone(), Arc::new(entry))))
            .collect();
        let state = CacheState {
            watched: Watched {
                declared,
                discovered,
            },
            installation,
            freshness: Freshness::new(started_at),
            undeclared: Arc::new(undeclared),
            undeclared_listed_at: started_at,
            undeclared_error: None,
            notes: std::mem::take(&mut reader.notes),
        };

        let state = Arc::new(Mutex::new(state));
        let version = watch::Sender::new(1);
        Ok(Self {
            reader,
            state,
            changed: Notify::new(),
            recovered: watch::Sender::new(()),
            version,
            page_requested: Notify::new(),
        })
    }

    /// Notes on the kinds that were skipped.
    pub fn notes(&self) -> Vec<String> {
        self.state.lock().notes.clone()
    }

    /// Keeps the cache up to date. Never returns.
    pub async fn keep_updated(&self) {
        tokio::join!(
            self.watch::<FencedLock>(Source::Locks),
            self.watch::<WriteBoundary>(Source::Boundaries),
            self.relist_periodically(),
            self.poll_installation(),
            self.publish_versions()
        );
    }

    /// Audits the cached objects at the current time. Can be slow with many locks.
    pub fn evaluate(&self) -> Assessment {
        let now = Timestamp::now();
        let state = self.state.lock().clone();

        let items = state
            .watched
            .declared
            .values()
            .map(AsRef::as_ref)
            .chain(&*state.undeclared)
            .cloned()
            .collect();

        let input =
            AuditInput::from_cluster(self.reader.describe(), items, &state.installation, now);

        let options = AuditOptions {
            now,
            soon: WARNING_PERIOD,
            is_cluster: true,
            baseline: None,
            severities: BTreeMap::new(),
            team_label: Some(self.reader.team_label.clone()),
        };

        let mut assessment = input.evaluate(&options);
        state.complete(&mut assessment, now);
        assessment.direct_commands_to(&self.reader.target());
        assessment
    }

    /// Polls, because a heartbeat expires without an event.
    async fn poll_installation(&self) {
        let mut recovered = self.recovered.subscribe();
        let mut due = Instant::now() + INSTALLATION_INTERVAL;
        loop {
            drop(timeout_at(due, recovered.changed()).await);
            due = Instant::now() + INSTALLATION_INTERVAL;
            let started_at = Timestamp::now();
            let guards = {
                let state = self.state.lock();
                if !state.freshness.are_watches_current(started_at) {
                    continue;
                }
                admission_guards(state.watched.declared.values().map(AsRef::as_ref))
            };

            let mut installation = self
                .reader
                .installation(guards.into_values().collect())
                .await;

            // A reading that overlaps an outage has only that outage's errors.
            let mut state = self.state.lock();
            if !state.freshness.are_watches_current(Timestamp::now())
                || recovered.has_changed().unwrap_or(false)
            {
                continue;
            }

            installation.keep_faults_of(&state.installation);
            let has_recovered = state
                .freshness
                .record_read(Source::Installation, started_at);
            if std::mem::replace(&mut state.installation, installation) != state.installation
                || has_recovered
            {
                self.changed.notify_one();
            }
        }
    }

    /// Increments the version after changes, and periodically without them.
    async fn publish_versions(&self) {
        loop {
            // Both a change and a timeout produce a new version.
            drop(timeout(MAX_UPDATE_INTERVAL, self.changed.notified()).await);
            self.version.send_modify(|version| *version += 1);
            sleep(MIN_UPDATE_INTERVAL).await;
        }
    }

    /// Watches one kind. Relists after a failure, because only a list guarantees that no change was missed.
    async fn watch<K: Resource<DynamicType = ()>>(&self, source: Source) {
        let state = Arc::clone(&self.state);
        let watches = Arc::new(AtomicUsize::new(0));
        let accepted = Arc::clone(&watches);
        let reader = self.reader.with_watch_callback(move || {
            // The first watch follows a list. Each further one shows that its predecessor has ended normally.
            if accepted.fetch_add(1, Ordering::Relaxed) > 0 {
                state
                    .lock()
                    .freshness
                    .record_resumed_watch(source, Timestamp::now());
            }
        });

        let mut backoff = WATCH_BACKOFF.build();
        loop {
            let error = self.follow::<K>(&reader, source).await;
            if watches.swap(0, Ordering::Relaxed) > 1 {
                backoff = WATCH_BACKOFF.build();
            }

            // Lists are the expensive part, so the backoff grows while they succeed and no watch lasts.
            let delay = match &error {
                None | Some(watcher::Error::InitialListFailed(_)) => RETRY_DELAY,
                // A user with permission to list but not to watch still sees changes, with a delay.
                Some(error) if is_forbidden(error) => RELIST_INTERVAL,
                Some(_) => backoff.next().unwrap_or(RELIST_INTERVAL),
            };

            let failure = error.map_or(Failure::Unconfirmed, |error| self.failure::<K>(error));
            self.state.lock().freshness.record_failure(source, failure);
            self.changed.notify_one();
            sleep(delay).await;
        }
    }

    /// Lists one kind and applies its changes, until an error. Returns `None` if the watch falls silent instead.
    async fn follow<K: Resource<DynamicType = ()>>(
        &self,
        reader: &ClusterReader,
        source: Source,
    ) -> Option<watcher::Error> {
        let config = watcher::Config::default().timeout(WATCH_TIMEOUT_SECONDS);
        let mut events = pin!(watcher(reader.api::<K>(), config));
        let mut listed = Some(Watched::default());

        while listed.is_some()
            || self
                .state
                .lock()
                .freshness
                .is_current(source, Timestamp::now())
        {
            // Yield, so that a long list does not delay page requests.
            yield_now().await;
            if let Ok(event) = timeout(MIN_UPDATE_INTERVAL, events.next()).await {
                match event? {
                    Ok(event) => self.apply_event::<K>(source, event, &mut listed),
                    Err(error) => return Some(error),
                }
            }
        }
        None
    }

    /// Tells an error that the user must act on from one that ends by itself.
    fn failure<K: Resource<DynamicType = ()>>(&self, error: watcher::Error) -> Failure {
        let is_refused = matches!(
            apiserver::watch_error_status(&error),
            Some((401 | 403 | 404, _))
        );
        let plural = K::plural(&());
        let message = match error {
            watcher::Error::InitialListFailed(error) => {
                self.reader.list_error::<K>(error).to_string()
            }
            error if is_forbidden(&error) => format!(
                "{}. The \"watch\" permission on {plural} is required",
                apiserver::watch_error_message(&error)
            ),
            error => format!(
                "{plural} cannot be watched: {}",
                apiserver::watch_error_message(&error)
            ),
        };

        if is_refused {
            Failure::Refused(message)
        } else {
            Failure::Unavailable(message)
        }
    }

    /// `listed` collects the objects of a list that is in progress.
    fn apply_event<K: Resource<DynamicType = ()>>(
        &self,
        source: Source,
        event: Event<DynamicObject>,
        listed: &mut Option<Watched>,
    ) {
        match event {
            Event::Init => return *listed = Some(Watched::default()),
            Event::InitApply(object) => {
                return self.insert::<K>(listed.get_or_insert_default(), object);
            }
            Event::InitDone => {
                let mut state = self.state.lock();
                state
                    .watched
                    .replace_kind(&K::kind(&()), listed.take().unwrap_or_default());
                if state.freshness.record_read(source, Timestamp::now()) {
                    self.recovered.send_replace(());
                }
            }
            Event::Apply(object) => {
                // A class turns the operator's entry into a declaration.
                let watched = &mut self.state.lock().watched;
                watched.remove::<K>(&object);
                self.insert::<K>(watched, object);
            }
            Event::Delete(object) => self.state.lock().watched.remove::<K>(&object),
        }

        self.changed.notify_one();
    }

    fn insert<K: Resource<DynamicType = ()>>(&self, watched: &mut Watched, object: DynamicObject) {
        let Ok(object) = serde_json::to_value(object) else {
            return;
        };

        if let Some(lock) = self.reader.discovered_lock(&object) {
            watched.discovered.insert(lock.id.clone(), lock);
        } else if let Some(entry) = self.reader.extract::<K>(object)
            && let Some(id) = id(&entry)
        {
            watched.declared.insert(id.clone(), Arc::new(entry));
        }
    }

    /// Periodically relists the unwatched kinds while the page is in use.
    async fn relist_periodically(&self) {
        loop {
            let has_failed = self.state.lock().undeclared_error.is_some();
            sleep(if has_failed {
                RELIST_MARGIN
            } else {
                RELIST_INTERVAL
            })
            .await;
            // A browser without JavaScript does not subscribe, so a page request also counts as use.
            while self.version.receiver_count() == 0
                && timeout(MIN_UPDATE_INTERVAL, self.page_requested.notified())
                    .await
                    .is_err()
            {}

            let started_at = Timestamp::now();
            let mut reader = self.reader.fresh();
            self.state
                .lock()
                .watched
                .declared
                .values()
                .for_each(|entry| reader.record_declaration(entry));

            match reader.list_inventory(&ProgressBar::hidden()).await {
                Ok(undeclared) => {
                    let mut state = self.state.lock();
                    state.undeclared = Arc::new(undeclared);
                    state.notes = reader.notes;
                    state.undeclared_error = None;
                    state.undeclared_listed_at = started_at;
                }
                Err(error) => self.state.lock().undeclared_error = Some(error.to_string()),
            }

            self.changed.notify_one();
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::convert::Infallible;

    use axum::body::Body;
    use futures::stream;
    use kube::{Client, client::Body as RequestBody};
    use serde_json::json;

    use super::*;

    /// The number of requests for the whole list of each kind.
    type ListCounts = Arc<Mutex<BTreeMap<String, usize>>>;

    /// An empty mock cluster that responds to watches with the given status code.
    pub(in super::super) async fn empty_cluster(watch_status: u16) -> (ClusterCache, ListCounts) {
        let listed = ListCounts::default();
        let lists = Arc::clone(&listed);
        let service = tower::service_fn(move |request: http::Request<RequestBody>| {
            let body = if request
                .uri()
                .query()
                .is_some_and(|query| query.contains("watch=true"))
            {
                let end = async {
                    sleep(Duration::from_secs(WATCH_TIMEOUT_SECONDS.into())).await;
                    Ok::<_, Infallible>("")
                };
                let body = if watch_status == 200 {
                    Body::from_stream(stream::once(end))
                } else {
                    Body::empty()
                };
                (watch_status, body)
            } else {
                let kind = request
                    .uri()
                    .path()
                    .rsplit('/')
                    .next()
                    .unwrap_or_default()
                    .to_owned();
                let is_whole = !request.uri().to_string().contains("labelSelector");
                *lists.lock().entry(kind).or_default() += usize::from(is_whole);
                let list = json!({"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": "1"},
                    "items": []});
                (200, Body::from(list.to_string()))
            };
            async move { http::Response::builder().status(body.0).body(body.1) }
        });
        (
            ClusterCache::load(
                ClusterReader::new(Client::new(service, "default"), None),
                &ProgressBar::hidden(),
            )
            .await
            .unwrap(),
            listed,
        )
    }

    pub(in super::super) async fn keep_updated(cache: &ClusterCache, time: Duration) {
        timeout(time, Box::pin(cache.keep_updated()))
            .await
            .unwrap_err();
    }

    #[tokio::test(start_paused = true)]
    async fn failing_watches_back_off_exponentially() {
        let (cache, listed) = empty_cluster(500).await;
        keep_updated(&cache, Duration::from_mins(1)).await;
        let lists_in_first_minute = listed.lock()["fencedlocks"];
        assert!(
            (4..=6).contains(&lists_in_first_minute),
            "{lists_in_first_minute}"
        );
        assert_eq!(cache.evaluate().doubts.len(), 1);
        listed.lock().clear();
        keep_updated(&cache, Duration::from_hours(2)).await;
        let lists_in_two_hours = listed.lock()["fencedlocks"];
        assert!(
            (20..=32).contains(&lists_in_two_hours),
            "{lists_in_two_hours}"
        );
    }

    /// A watch without events still confirms that the cache is up to date.
    #[tokio::test(start_paused = true)]
    async fn a_watch_resumes_without_a_list_unless_the_machine_has_slept() {
        let (cache, listed) = empty_cluster(200).await;
        let loaded_at = cache.evaluate().confirmed_at;
        let mut updating = pin!(cache.keep_updated());
        timeout(Duration::from_secs(35), &mut updating)
            .await
            .unwrap_err();
        let assessment = cache.evaluate();
        assert!(assessment.doubts.is_empty() && assessment.confirmed_at > loaded_at);
        assert_eq!(listed.lock()["fencedlocks"], 2);

        cache.state.lock().freshness = Freshness::new(Timestamp::UNIX_EPOCH);
        assert_eq!(
            cache.evaluate().doubts,
            [
                "The cluster may have changed since 1970-01-01T00:00:00Z. The page keeps trying to reach the API server."
            ]
        );

        timeout(Duration::from_secs(30), &mut updating)
            .await
            .unwrap_err();
        assert_eq!(cache.evaluate().doubts, Vec::<String>::new());
        assert_eq!(listed.lock()["fencedlocks"], 3);
    }

    #[tokio::test(start_paused = true)]
    async fn a_forbidden_watch_names_the_permission() {
        let (cache, _) = empty_cluster(403).await;
        keep_updated(&cache, Duration::from_mins(1)).await;
        let doubts = cache.evaluate().doubts;
        assert!(
            doubts[0].contains("The \"watch\" permission on "),
            "{doubts:?}"
        );
    }

    #[tokio::test]
    async fn stale_undeclared_locks_are_reported_with_their_age() {
        let (cache, _) = empty_cluster(200).await;
        assert_eq!(cache.evaluate().skipped_checks, Vec::<String>::new());

        cache.state.lock().undeclared_listed_at = Timestamp::UNIX_EPOCH;
        let assessment = cache.evaluate();
        assert_eq!(assessment.doubts, Vec::<String>::new());
        assert!(
            assessment.skipped_checks[0].contains("last scanned for locks at 1970"),
            "{assessment:?}"
        );
    }
}

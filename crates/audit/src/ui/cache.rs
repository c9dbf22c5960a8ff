//! A live cache of the cluster's objects, from which the UI computes audit results.
//!
//! FencedLocks and WriteBoundaries are watched. The objects that reveal undeclared locks are listed
//! periodically while the page is in use, and the installation is polled. If a read fails, the cached data is
//! kept and the page shows its age.

use std::{
    collections::BTreeMap,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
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
    Resource,
    api::DynamicObject,
    runtime::{
        WatchStreamExt,
        watcher::{self, Event, watcher},
    },
};
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, watch},
    task::yield_now,
    time::{sleep, timeout},
};

use crate::{
    assess::{
        assessment::Assessment, cluster::admission_guards, input::AuditInput, lookup::AuditOptions,
        read::AuditItem,
    },
    scan::{ClusterReader, ScanError},
};

/// The minimum interval between cache versions.
const MIN_UPDATE_INTERVAL: Duration = Duration::from_secs(1);
/// The longest wait for a change before a new version is published anyway, because proofs expire over time.
const MAX_UPDATE_INTERVAL: Duration = Duration::from_mins(1);
/// The backoff after a failed watch, which spares an unhealthy API server repeated lists.
const WATCH_BACKOFF: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_secs(5))
    .with_max_delay(RELIST_INTERVAL)
    .without_max_times();
/// The refresh interval for kinds that are not watched.
const RELIST_INTERVAL: Duration = Duration::from_mins(5);
/// The refresh interval for the operators' heartbeats and the admission guards.
const INSTALLATION_INTERVAL: Duration = Duration::from_secs(10);
/// The server-side watch timeout in seconds. Restarting the watch detects a dead connection, for example
/// after a laptop's sleep.
const WATCH_TIMEOUT_SECONDS: u32 = 20;
/// The read timeout, after which a silent connection is considered dead.
pub const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// The cached state of a cluster.
pub struct ClusterCache {
    reader: ClusterReader,
    state: Arc<Mutex<CacheState>>,
    changed: Notify,
    /// Incremented when the page may have changed. Each subscriber is a connected browser.
    pub version: watch::Sender<u64>,
    /// Notified on each page request.
    pub(super) page_requested: Notify,
}

const LOCKS: &str = "FencedLocks";
const BOUNDARIES: &str = "WriteBoundaries";
/// The label for the kinds that are polled instead of watched.
const UNDECLARED: &str = "Undeclared locks";

type DeclaredObjects = BTreeMap<ObjectId, Arc<AuditItem>>;

#[derive(Clone)]
struct CacheState {
    declared: DeclaredObjects,
    installation: Installation,
    undeclared: Arc<Vec<AuditItem>>,
    /// Notes on the kinds that were skipped, with reasons.
    notes: Vec<String>,
    /// The time at which each category of objects was last known to be up to date.
    synced_at: BTreeMap<&'static str, Timestamp>,
    /// The current read error of each failing category.
    errors: BTreeMap<&'static str, String>,
}

impl CacheState {
    /// Messages about stale or missing data.
    fn warnings(&self, now: Timestamp) -> Vec<String> {
        let stale = self.synced_at.iter().filter_map(|(category, synced_at)| {
            // Allow time for a refresh to finish.
            let is_overdue = *category == UNDECLARED
                && *synced_at < now - (RELIST_INTERVAL + MAX_UPDATE_INTERVAL);
            let overdue_hint = is_overdue.then_some(
                "they are refreshed only while the page is in use. Reload it in a moment",
            );
            let cause = self
                .errors
                .get(category)
                .map(String::as_str)
                .or(overdue_hint)?;
            Some(format!(
                "{category} are shown as they were at {}: {cause}",
                truncate_to_seconds(*synced_at)
            ))
        });

        stale.chain(self.notes.iter().cloned()).collect()
    }

    fn is_stale(&self) -> bool {
        self.errors.keys().any(|category| *category != UNDECLARED)
    }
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
        let (declared, undeclared): (Vec<_>, Vec<_>) = reader
            .list_all(progress)
            .await?
            .into_iter()
            .partition(|entry| id(entry).is_some());

        let installation = reader
            .installation(admission_guards(declared.iter()).into_values().collect())
            .await;

        let state = CacheState {
            installation,
            declared: declared
                .into_iter()
                .filter_map(|entry| Some((id(&entry)?.clone(), Arc::new(entry))))
                .collect(),
            undeclared: Arc::new(undeclared),
            notes: std::mem::take(&mut reader.notes),
            synced_at: [LOCKS, BOUNDARIES, UNDECLARED]
                .map(|category| (category, started_at))
                .into(),
            errors: BTreeMap::new(),
        };

        let state = Arc::new(Mutex::new(state));
        let version = watch::Sender::new(1);
        Ok(Self {
            reader,
            state,
            changed: Notify::new(),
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
            self.watch::<FencedLock>(LOCKS),
            self.watch::<WriteBoundary>(BOUNDARIES),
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
        assessment.unread.extend(state.warnings(now));
        assessment.is_old |= state.is_stale();
        assessment
    }

    fn declared<K: Resource<DynamicType = ()>>(
        &self,
        object: DynamicObject,
    ) -> Option<(ObjectId, Arc<AuditItem>)> {
        let object = serde_json::to_value(object).ok()?;
        let entry = self.reader.extract::<K>(object)?;
        Some((id(&entry)?.clone(), Arc::new(entry)))
    }

    /// Polls, because a heartbeat expires without an event.
    async fn poll_installation(&self) {
        loop {
            sleep(INSTALLATION_INTERVAL).await;
            let guards = admission_guards(self.state.lock().declared.values().map(AsRef::as_ref));

            let mut installation = self
                .reader
                .installation(guards.into_values().collect())
                .await;

            let mut state = self.state.lock();
            installation.keep_faults_of(&state.installation);
            if std::mem::replace(&mut state.installation, installation) != state.installation {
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
    async fn watch<K: Resource<DynamicType = ()>>(&self, category: &'static str) {
        let state = Arc::clone(&self.state);
        let is_watched = Arc::new(AtomicBool::new(false));
        let watch_started = Arc::clone(&is_watched);
        let reader = self.reader.with_watch_callback(move || {
            state.lock().synced_at.insert(category, Timestamp::now());
            watch_started.store(true, Ordering::Relaxed);
        });

        let mut backoff = WATCH_BACKOFF.build();
        loop {
            let config = watcher::Config::default().timeout(WATCH_TIMEOUT_SECONDS);
            let mut events = pin!(watcher(reader.api::<K>(), config).default_backoff());
            let mut listed = DeclaredObjects::new();
            while let Some(event) = events.next().await {
                // Yield, so that a long list does not delay page requests.
                yield_now().await;
                match event {
                    Ok(event) => self.apply_event::<K>(category, event, &mut listed),
                    Err(watcher::Error::InitialListFailed(error)) => {
                        self.record_error(category, self.reader.list_error::<K>(error).to_string());
                        break;
                    }
                    Err(error @ watcher::Error::WatchStartFailed(_)) => {
                        // A user with permission to list but not to watch still sees changes, with a delay.
                        let is_forbidden = apiserver::watch_error_status(&error)
                            .is_some_and(|(code, _)| code == 403);
                        let hint = if is_forbidden {
                            backoff = WATCH_BACKOFF.with_min_delay(RELIST_INTERVAL).build();
                            format!(
                                ". The \"watch\" permission on {} is required",
                                K::plural(&())
                            )
                        } else {
                            String::new()
                        };
                        self.record_error(category, apiserver::watch_error_message(&error) + &hint);
                        break;
                    }
                    // The watcher restarts an interrupted watch automatically.
                    Err(_) => {}
                }
            }

            // Reset the backoff only if a watch started. A successful list is not enough, because lists are
            // the expensive part.
            if is_watched.swap(false, Ordering::Relaxed) {
                backoff = WATCH_BACKOFF.build();
            }
            sleep(backoff.next().unwrap_or(RELIST_INTERVAL)).await;
        }
    }

    fn apply_event<K: Resource<DynamicType = ()>>(
        &self,
        category: &'static str,
        event: Event<DynamicObject>,
        listed: &mut DeclaredObjects,
    ) {
        match event {
            Event::Init => return listed.clear(),
            Event::InitApply(object) => return listed.extend(self.declared::<K>(object)),
            Event::InitDone => {
                let mut state = self.state.lock();
                state.declared.retain(|id, _| *id.kind != *K::kind(&()));
                state.declared.append(listed);
                state.errors.remove(category);
                state.synced_at.insert(category, Timestamp::now());
            }
            Event::Apply(object) => {
                let object = self.declared::<K>(object);
                self.state.lock().declared.extend(object);
            }
            Event::Delete(object) => {
                if let Some((id, _)) = self.declared::<K>(object) {
                    self.state.lock().declared.remove(&id);
                }
            }
        }

        self.changed.notify_one();
    }

    fn record_error(&self, category: &'static str, cause: String) {
        self.state.lock().errors.insert(category, cause);
        self.changed.notify_one();
    }

    /// Periodically relists the unwatched kinds while the page is in use.
    async fn relist_periodically(&self) {
        loop {
            sleep(RELIST_INTERVAL).await;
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
                .declared
                .values()
                .for_each(|entry| reader.record_declaration(entry));

            match reader.list_inventory(&ProgressBar::hidden()).await {
                Ok(undeclared) => {
                    let mut state = self.state.lock();
                    state.undeclared = Arc::new(undeclared);
                    state.notes = reader.notes;
                    state.errors.remove(UNDECLARED);
                    state.synced_at.insert(UNDECLARED, started_at);
                }
                Err(error) => drop(
                    self.state
                        .lock()
                        .errors
                        .insert(UNDECLARED, error.to_string()),
                ),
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
        assert!(cache.evaluate().is_old);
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
    async fn restarted_watch_refreshes_the_last_seen_time() {
        let (cache, listed) = empty_cluster(200).await;
        let mut updating = pin!(cache.keep_updated());
        timeout(Duration::from_secs(5), &mut updating)
            .await
            .unwrap_err();
        let stale = Timestamp::UNIX_EPOCH;
        cache.state.lock().synced_at.insert(LOCKS, stale);
        cache.record_error(LOCKS, "away".into());
        let assessment = cache.evaluate();
        assert_eq!(
            (assessment.is_old, &*assessment.unread),
            (
                true,
                &["FencedLocks are shown as they were at 1970-01-01T00:00:00Z: away".to_owned()][..]
            )
        );
        timeout(Duration::from_secs(30), &mut updating)
            .await
            .unwrap_err();
        assert!(cache.state.lock().synced_at[LOCKS] > stale);
        assert_eq!(
            listed.lock()["fencedlocks"],
            2,
            "an expired watch resumes without a list"
        );
    }

    #[tokio::test]
    async fn stale_undeclared_locks_are_reported_with_their_age() {
        let (cache, _) = empty_cluster(200).await;
        assert_eq!(cache.evaluate().unread, Vec::<String>::new());
        cache
            .state
            .lock()
            .synced_at
            .insert(UNDECLARED, Timestamp::UNIX_EPOCH);
        let assessment = cache.evaluate();
        assert!(
            !assessment.is_old
                && assessment.unread[0]
                    .starts_with("Undeclared locks are shown as they were at 1970"),
            "{:?}",
            assessment.unread
        );
    }
}

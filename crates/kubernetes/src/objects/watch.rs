//! Watches for policy changes and unfenced targets. Events are only hints that trigger a read of the actual
//! state.
//!
//! Start with [`follow`].

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use fencedlock_client::apiserver::{self, WatchFailure};
use fencedlock_core::api::KubernetesTarget;
use fencedlock_store::{Change, ChangeCallback, StoreError};
use futures::{StreamExt, future::join_all, stream::select_all};
use k8s_openapi::api::core::v1::Namespace;
use kube::{
    Api, Client, ResourceExt,
    api::{ApiResource, DynamicObject, PartialObjectMeta},
    runtime::{
        WatchStreamExt,
        watcher::{self, Event, watch_object},
    },
};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::{policies, poll::Owners, stamp, targets};

/// The retry interval for a failed watch. A missing permission may be granted at any time.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);
/// The retry interval for a kind that is not served. Its first objects are not fenced until the watch starts.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(5);
/// The server-side timeout of a watch.
const WATCH_TIMEOUT_SECONDS: u32 = 180;
/// The timeout for the policy watch's initial list.
const INITIAL_SYNC_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of unfenced objects tracked, so that each is reported once.
const MAX_REPORTED: usize = 10_000;

type Metadata = PartialObjectMeta<DynamicObject>;

/// The errors of failed target watches, by the boundary's namespace and name.
#[derive(Default)]
pub(super) struct WatchFailures(Mutex<BTreeMap<(String, String), String>>);

impl WatchFailures {
    fn record(&self, namespace: &str, name: &str, reason: Option<String>) {
        let mut all = self.0.lock();
        let key = (namespace.to_owned(), name.to_owned());
        match reason {
            Some(reason) => drop(all.insert(key, reason)),
            None => drop(all.remove(&key)),
        }
    }

    pub(super) fn reason(&self, namespace: &str, name: &str) -> Option<String> {
        let all = self.0.lock();
        all.get(&(namespace.to_owned(), name.to_owned())).cloned()
    }
}

/// The policy watch that all boundaries share. It runs while it has subscribers.
#[derive(Default)]
pub(super) struct PolicyWatch(Mutex<Option<watch::Sender<u64>>>);

impl PolicyWatch {
    /// Notifies all boundaries of a change that a direct read found.
    pub(super) fn notify(&self) {
        if let Some(sender) = self.0.lock().as_ref() {
            sender.send_modify(|count| *count += 1);
        }
    }

    /// Reports each change of the policies or their bindings, until the future is dropped.
    pub(super) fn follow(
        &self,
        client: &Client,
        on_change: ChangeCallback,
    ) -> impl Future<Output = ()> + use<> {
        let mut changes = self.subscribe(client);
        async move {
            while changes.changed().await.is_ok() {
                on_change(Change::Guard);
            }
        }
    }

    /// Counts the changes of the policies and their bindings.
    fn subscribe(&self, client: &Client) -> watch::Receiver<u64> {
        let mut running = self.0.lock();
        if let Some(sender) = running.as_ref().filter(|sender| !sender.is_closed()) {
            let mut receiver = sender.subscribe();
            // A late subscriber missed the initial notification, which covers changes made while no operator
            // was watching.
            if *receiver.borrow() > 0 {
                receiver.mark_changed();
            }
            return receiver;
        }

        let (sender, receiver) = watch::channel(0);
        *running = Some(sender.clone());
        drop(running);
        tokio::spawn(watch_policies(client.clone(), sender));
        receiver
    }
}

async fn watch_policies(client: Client, changes: watch::Sender<u64>) {
    let streams = policies::resources().into_iter().map(|(resource, name)| {
        let api: Api<Metadata> = Api::all_with(client.clone(), &resource);
        // Retry with backoff if the kind is forbidden or not served (MutatingAdmissionPolicy before 1.36).
        let update = watch_object(api, name)
            .default_backoff()
            .filter_map(async |update| update.ok());
        let key = format!("{}/{name}", resource.plural);
        update
            .map(move |object| {
                (
                    key.clone(),
                    object.map(|object| (object.uid(), object.resource_version())),
                )
            })
            .boxed()
    });

    let mut events = select_all(streams);
    let mut versions = BTreeMap::new();
    // Changes before the watch began produce no event, so notify once at the start: after all policies were
    // seen, or after a timeout, because a kind that is not served never appears.
    let mut sync_timeout = std::pin::pin!(tokio::time::sleep(INITIAL_SYNC_TIMEOUT));
    let mut is_synced = false;
    loop {
        let event = tokio::select! {
            () = changes.closed() => return,
            () = &mut sync_timeout, if !is_synced => None,
            event = events.next() => match event {
                Some(event) => Some(event),
                None => return,
            },
        };

        let is_change = match event {
            Some((key, version)) => versions
                .insert(key, version.clone())
                .is_some_and(|before| before != version),
            None => true,
        };

        let just_synced =
            !is_synced && (is_change || versions.len() == policies::resources().len());
        is_synced |= just_synced;
        if is_change || just_synced {
            changes.send_modify(|count| *count += 1);
        }
    }
}

/// The boundary to watch.
pub(super) struct WatchedBoundary {
    pub(super) client: Client,
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) targets: Vec<KubernetesTarget>,
    pub(super) owners: Arc<Owners>,
}

/// Reports changes in the boundary's namespace until the future is dropped.
pub(super) async fn follow(
    boundary: WatchedBoundary,
    failures: Arc<WatchFailures>,
    on_change: ChangeCallback,
) {
    let namespace_watch = watch_record_label(&boundary, &on_change);

    let target_watches = join_all(
        (0..boundary.targets.len())
            .map(|index| watch_with_retries(&boundary, index, &failures, &on_change)),
    );
    futures::join!(namespace_watch, target_watches);
}

/// Reports each change of the namespace label that enables the fence record.
async fn watch_record_label(boundary: &WatchedBoundary, on_change: &ChangeCallback) {
    let config =
        watcher::Config::default().fields(&format!("metadata.name={}", boundary.namespace));
    let mut events = apiserver::watch(
        boundary.client.clone(),
        Api::<PartialObjectMeta<Namespace>>::all,
        config,
    );

    let mut label = RecordLabel::default();
    while let Some(event) = events.next().await {
        if event.is_ok_and(|event| label.may_have_changed(&event)) {
            on_change(Change::Guard);
        }
    }
}

/// The last known value of the namespace label that enables the fence record.
#[derive(Default)]
struct RecordLabel {
    is_listed: bool,
    value: Option<String>,
}

impl RecordLabel {
    /// Applies a watch event. Every list but the first counts as a change, because it replaces lost events:
    /// the label may have been set, tested and removed in between.
    fn may_have_changed(&mut self, event: &Event<PartialObjectMeta<Namespace>>) -> bool {
        let value = match event {
            Event::Init => return false,
            Event::InitDone => return std::mem::replace(&mut self.is_listed, true),
            Event::Apply(namespace) | Event::InitApply(namespace) => {
                namespace.labels().get(stamp::RECORD_LABEL)
            }
            Event::Delete(_) => None,
        };

        let before = std::mem::replace(&mut self.value, value.cloned());
        before != self.value && !matches!(event, Event::InitApply(_))
    }
}

/// Watches one entry of `targets`.
async fn watch_with_retries(
    boundary: &WatchedBoundary,
    index: usize,
    failures: &WatchFailures,
    on_change: &ChangeCallback,
) {
    let declared = &boundary.targets[index];
    // Report each object once, until it is stamped or deleted.
    let mut reported = BTreeSet::new();
    let mut last_failure = None;
    let mut was_served = true;

    loop {
        let started = Instant::now();
        let kind = targets::kind(
            &boundary.client,
            declared,
            &format!("spec.kubernetes.targets[{index}]"),
        )
        .await;
        let is_served = kind.is_ok();
        let (reason, retry) = match kind {
            Ok((kind, _)) => {
                if !was_served {
                    on_change(Change::Guard);
                }
                watch_target(
                    boundary,
                    declared,
                    &kind,
                    &mut reported,
                    failures,
                    on_change,
                )
                .await
            }
            Err(error @ StoreError::Refused(_)) => (error.to_string(), DISCOVERY_INTERVAL),
            Err(error) => (error.to_string(), RETRY_INTERVAL),
        };

        failures.record(&boundary.namespace, &boundary.name, Some(reason.clone()));
        // A removed kind or permission voids the proof, so each new failure triggers another proof. A failure is
        // also new if the watch has worked in between.
        if last_failure.as_ref() != Some(&reason)
            || (is_served && started.elapsed() > DISCOVERY_INTERVAL)
        {
            on_change(Change::Guard);
        }

        last_failure = Some(reason);
        was_served = is_served;
        tokio::time::sleep(retry).await;
    }
}

/// Watches until it is refused. Returns the reason and the retry interval.
async fn watch_target(
    boundary: &WatchedBoundary,
    declared: &KubernetesTarget,
    kind: &ApiResource,
    reported: &mut BTreeSet<String>,
    failures: &WatchFailures,
    on_change: &ChangeCallback,
) -> (String, Duration) {
    let config = watcher::Config::default().timeout(WATCH_TIMEOUT_SECONDS);
    let config = match (&declared.selector, declared.names.as_slice()) {
        (Some(selector), _) => config.labels(selector),
        (None, [name]) => config.fields(&format!("metadata.name={name}")),
        (None, _) => config,
    };

    let is_target = |name: &str| {
        declared.selector.is_some() || declared.names.iter().any(|declared| declared == name)
    };
    let watched = |client| Api::<Metadata>::namespaced_with(client, &boundary.namespace, kind);
    let api = &watched(boundary.client.clone());
    let mut events = apiserver::watch(boundary.client.clone(), watched, config);

    while let Some(event) = events.next().await {
        let object = match event {
            Ok(Event::Apply(object) | Event::InitApply(object)) => object,
            Ok(Event::Delete(object)) => {
                reported.remove(&object.uid().unwrap_or_default());
                continue;
            }
            Ok(Event::InitDone) => {
                failures.record(&boundary.namespace, &boundary.name, None);
                continue;
            }
            Ok(Event::Init) => continue,
            Err(WatchFailure { error, .. }) => {
                if let Some(reason) =
                    permanent_failure(&error, &declared.resource, &boundary.namespace)
                {
                    return reason;
                }
                continue;
            }
        };

        let name = object.name_any();
        let uid = object.uid().unwrap_or_default();
        if !is_target(&name) {
            continue;
        }

        if !object.owner_references().is_empty() {
            boundary.owners.saw_reference();
        }

        if stamp::is_stamped(&object.metadata) {
            reported.remove(&uid);
        } else if reported.len() < MAX_REPORTED
            && !reported.contains(&uid)
            && lacks_fence(api, &name, &uid).await
        {
            reported.insert(uid);
            on_change(Change::Unfenced);
        }
    }

    ("the watch ended".to_owned(), RETRY_INTERVAL)
}

/// Whether an object exists without a fence. Rereads it, because a watch event may predate the stamp.
async fn lacks_fence(api: &Api<Metadata>, name: &str, uid: &str) -> bool {
    match api.get_opt(name).await {
        Ok(Some(current)) => {
            current.uid().as_deref() == Some(uid) && !stamp::is_stamped(&current.metadata)
        }
        Ok(None) => false,
        // Assume that it is unfenced, so that it is checked later.
        Err(_) => true,
    }
}

/// The reason and retry interval for a refused watch, or `None` if the error may be transient.
fn permanent_failure(
    error: &watcher::Error,
    resource: &str,
    namespace: &str,
) -> Option<(String, Duration)> {
    match apiserver::watch_error_status(error)? {
        (403, verb) => Some((
            format!("the operator may not {verb} {resource} in namespace {namespace}"),
            RETRY_INTERVAL,
        )),
        (404, _) => Some((
            format!("the API server no longer serves the watched version of {resource}"),
            DISCOVERY_INTERVAL,
        )),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_changed_label_and_a_repeated_list_are_reported() {
        let namespace =
            |labels| serde_json::from_value(json!({"metadata": {"labels": labels}})).unwrap();
        let labelled = || namespace(json!({stamp::RECORD_LABEL: "true"}));
        let list = || [Event::Init, Event::InitApply(labelled()), Event::InitDone];
        let mut label = RecordLabel::default();
        assert_eq!(
            list().map(|event| label.may_have_changed(&event)),
            [false; 3]
        );
        assert!(!label.may_have_changed(&Event::Apply(labelled())));
        assert_eq!(
            list().map(|event| label.may_have_changed(&event)),
            [false, false, true]
        );
        assert!(label.may_have_changed(&Event::Apply(namespace(json!({})))));
    }
}

//! Detects the RBAC changes that alter a boundary's bypasses or coverage.
//!
//! All boundaries share one watched copy of the cluster's RBAC. Each check of a boundary leaves behind the
//! function that derives its result from RBAC, and a change is reported only if that function yields another
//! result for the copy. The copy is only a hint: examinations list RBAC themselves.
//!
//! Start with [`RbacWatch::follow`] and [`RbacWatch::record`].

use std::{collections::BTreeMap, hash::Hash, sync::Arc, time::Duration};

use fencedlock_client::{apiserver, apiserver::WATCH_SECONDS};
use fencedlock_store::{Change, ChangeCallback, change_detector::fingerprint, weak_map::WeakMap};
use futures::StreamExt;
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding, Role, RoleBinding};
use kube::{
    Api, Client, ResourceExt,
    api::ObjectMeta,
    runtime::{
        WatchStreamExt,
        watcher::{self, Event, watcher},
    },
};
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, watch},
    time::sleep,
};

use super::bypass::rbac::{Rbac, RbacCache, RbacKind};

/// The minimum interval between two comparisons, so that a burst of changes costs one.
const COMPARISON_INTERVAL: Duration = Duration::from_secs(5);
/// The interval between lists of a kind that the operator may not watch.
const RELIST_INTERVAL: Duration = Duration::from_secs(15);

/// A check whose result depends on RBAC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RbacCheck {
    Bypasses,
    AccountLimits,
    PossibleOwners,
    Coverage,
}

/// Tells whether a check would have another result under the given RBAC.
type IsOutdated = Box<dyn Fn(&Rbac) -> bool + Send + Sync>;
/// The latest checks of one boundary.
type Checks = watch::Sender<BTreeMap<RbacCheck, IsOutdated>>;
/// The RBAC of the whole cluster. `None` until it has been listed.
type ClusterRbac = Option<Arc<Rbac>>;

/// The RBAC watch that all boundaries share. It runs while it has followers.
#[derive(Default)]
pub(crate) struct RbacWatch {
    running: Mutex<Option<watch::Sender<ClusterRbac>>>,
    /// By the namespace and name of each boundary that is followed.
    checks: WeakMap<(String, String), Checks>,
}

impl RbacWatch {
    /// Records that a check of the boundary `(namespace, name)` has used `listed`. `result` derives the
    /// check's result from it, or from the RBAC of the whole cluster.
    pub(crate) fn record<T: Hash>(
        &self,
        boundary: (&str, &str),
        check: RbacCheck,
        listed: &Rbac,
        result: impl Fn(&Rbac) -> T + Send + Sync + 'static,
    ) {
        let digest = move |rbac: &Rbac| fingerprint(result(rbac));
        let recorded = digest(listed);
        let is_outdated: IsOutdated = Box::new(move |rbac| digest(rbac) != recorded);
        self.checks_of(boundary)
            .send_modify(|checks| drop(checks.insert(check, is_outdated)));
    }

    /// Reports each change that outdates a check of the boundary, until the future is dropped.
    pub(crate) fn follow(
        &self,
        client: &Client,
        cache: &Arc<RbacCache>,
        boundary: (&str, &str),
        on_change: ChangeCallback,
    ) -> impl Future<Output = ()> + use<> {
        report_outdated(
            self.checks_of(boundary),
            self.subscribe(client, cache),
            on_change,
        )
    }

    fn checks_of(&self, (namespace, name): (&str, &str)) -> Arc<Checks> {
        self.checks
            .get_or_default((namespace.to_owned(), name.to_owned()))
    }

    fn subscribe(&self, client: &Client, cache: &Arc<RbacCache>) -> watch::Receiver<ClusterRbac> {
        let mut running = self.running.lock();
        if let Some(sender) = running.as_ref().filter(|sender| !sender.is_closed()) {
            return sender.subscribe();
        }
        let (sender, receiver) = watch::channel(None);
        *running = Some(sender.clone());
        tokio::spawn(publish_changes(client.clone(), Arc::clone(cache), sender));
        receiver
    }
}

async fn report_outdated(
    checks: Arc<Checks>,
    mut cluster: watch::Receiver<ClusterRbac>,
    on_change: ChangeCallback,
) {
    let mut recorded = checks.subscribe();
    loop {
        let rbac = cluster.borrow_and_update().clone();
        let is_outdated = rbac.is_some_and(|rbac| {
            recorded
                .borrow_and_update()
                .values()
                .any(|is_outdated| is_outdated(&rbac))
        });
        if is_outdated {
            // The examination records its checks again, unless it fails before it reads RBAC.
            checks.send_modify(BTreeMap::clear);
            on_change(Change::Guard);
        }
        // A new check may have listed RBAC before the last change. After a report only a change counts, or a
        // copy that lags behind would cause one examination after another.
        let result = tokio::select! {
            result = cluster.changed() => result,
            result = recorded.changed(), if !is_outdated => result,
        };
        if result.is_err() {
            return;
        }
    }
}

async fn publish_changes(
    client: Client,
    cache: Arc<RbacCache>,
    cluster: watch::Sender<ClusterRbac>,
) {
    let changed = Notify::new();
    let cluster_roles = Mirror::<ClusterRole>::default();
    let cluster_bindings = Mirror::<ClusterRoleBinding>::default();
    let roles = Mirror::<Role>::default();
    let bindings = Mirror::<RoleBinding>::default();
    let current = || {
        Some(Rbac::from_objects(
            cluster_roles.objects()?,
            cluster_bindings.objects()?,
            roles.objects()?,
            bindings.objects()?,
        ))
    };
    let publish = async {
        loop {
            changed.notified().await;
            let Some(rbac) = current() else { continue };
            // The examinations that follow must not use an earlier list.
            cache.clear().await;
            cluster.send_replace(Some(Arc::new(rbac)));
            sleep(COMPARISON_INTERVAL).await;
        }
    };
    tokio::select! {
        () = cluster.closed() => {}
        () = publish => {}
        () = cluster_roles.watch(&client, &changed) => {}
        () = cluster_bindings.watch(&client, &changed) => {}
        () = roles.watch(&client, &changed) => {}
        () = bindings.watch(&client, &changed) => {}
    }
}

/// Objects by namespace and name.
type Objects<K> = BTreeMap<(Option<String>, String), K>;

/// The objects of one kind, without their other metadata. `None` until they have been listed.
#[derive(Default)]
struct Mirror<K>(Mutex<Option<Objects<K>>>);

impl<K: RbacKind> Mirror<K> {
    fn objects(&self) -> Option<Vec<K>> {
        Some(self.0.lock().as_ref()?.values().cloned().collect())
    }

    async fn watch(&self, client: &Client, changed: &Notify) {
        let is_forbidden = |error: &watcher::Error| {
            apiserver::watch_error_status(error).is_some_and(|(code, _)| code == 403)
        };
        loop {
            let config = watcher::Config::default().timeout(WATCH_SECONDS);
            let mut events = watcher(Api::<K>::all(client.clone()), config)
                .default_backoff()
                .boxed();
            let mut listed = Objects::new();
            while let Some(event) = events.next().await {
                match event.map(|event| self.apply(event, &mut listed)) {
                    Ok(true) => changed.notify_one(),
                    // Earlier charts permit only lists, with which each new watcher begins.
                    Err(error) if is_forbidden(&error) => break,
                    Ok(false) | Err(_) => {}
                }
            }
            sleep(RELIST_INTERVAL).await;
        }
    }

    /// Applies an event, and returns whether rules or subjects changed. `listed` collects a list's objects.
    fn apply(&self, event: Event<K>, listed: &mut Objects<K>) -> bool {
        let entry = |mut object: K| {
            let (namespace, name) = (object.namespace(), object.name_any());
            *object.meta_mut() = ObjectMeta {
                namespace: namespace.clone(),
                name: Some(name.clone()),
                ..ObjectMeta::default()
            };
            ((namespace, name), object)
        };
        let mut objects = self.0.lock();
        match event {
            Event::Init => {
                listed.clear();
                false
            }
            Event::InitApply(object) => {
                listed.extend([entry(object)]);
                false
            }
            Event::InitDone => objects.replace(std::mem::take(listed)) != *objects,
            Event::Apply(object) => {
                let (key, object) = entry(object);
                objects
                    .as_mut()
                    .is_some_and(|objects| objects.insert(key, object.clone()) != Some(object))
            }
            Event::Delete(object) => objects
                .as_mut()
                .is_some_and(|objects| objects.remove(&entry(object).0).is_some()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use futures::FutureExt;
    use serde_json::json;

    use super::{super::bypass::rbac::from_manifests, *};

    /// RBAC in which each of the ServiceAccounts in namespace `n` has one rule.
    fn granted_to(accounts: &[&str]) -> Rbac {
        let subjects: Vec<_> = accounts
            .iter()
            .map(|name| json!({"kind": "ServiceAccount", "name": name}))
            .collect();
        let metadata = json!({"name": "r", "namespace": "n"});
        from_manifests(&[
            json!({"kind": "Role", "metadata": metadata, "rules": [{"verbs": ["get"]}]}),
            json!({"kind": "RoleBinding", "metadata": metadata, "subjects": subjects,
                "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "r"}}),
        ])
    }

    #[test]
    fn only_another_result_is_reported_and_only_once_for_each_change() {
        let (detector, boundary) = (RbacWatch::default(), ("n", "b"));
        let (cluster, receiver) = watch::channel(None);
        let reports = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&reports);
        let on_change = Arc::new(move |_| _ = counter.fetch_add(1, Ordering::Relaxed));
        let mut follower =
            report_outdated(detector.checks_of(boundary), receiver, on_change).boxed();
        let mut reported = || {
            assert!((&mut follower).now_or_never().is_none());
            reports.swap(0, Ordering::Relaxed)
        };
        let examine = |accounts: &[&str]| {
            let result = |rbac: &Rbac| rbac.rules_of(&[("n", "worker")]).count();
            detector.record(boundary, RbacCheck::Coverage, &granted_to(accounts), result);
        };
        let change =
            |accounts: &[&str]| drop(cluster.send_replace(Some(Arc::new(granted_to(accounts)))));

        examine(&[]);
        change(&["other"]);
        assert_eq!(reported(), 0, "an unrelated change");
        change(&["worker"]);
        assert_eq!(reported(), 1, "a grant");
        change(&["worker", "other"]);
        assert_eq!(reported(), 0, "the examination has not read RBAC");
        examine(&[]);
        assert_eq!(reported(), 1, "the examination and the copy disagree");
        examine(&[]);
        assert_eq!(reported(), 0, "the copy lags behind");
        change(&[]);
        assert_eq!(reported(), 0, "the copy has caught up");
    }

    #[test]
    fn a_repeated_list_and_new_metadata_are_no_change() {
        let role = |version: &str, verb: &str| -> Role {
            let metadata = json!({"name": "r", "namespace": "n", "resourceVersion": version});
            serde_json::from_value(json!({"metadata": metadata, "rules": [{"verbs": [verb]}]}))
                .unwrap()
        };
        let (mirror, mut listed) = (Mirror::default(), Objects::new());
        let mut apply = |event| mirror.apply(event, &mut listed);
        let list = || {
            [
                Event::Init,
                Event::InitApply(role("1", "get")),
                Event::InitDone,
            ]
        };
        assert_eq!(list().map(&mut apply), [false, false, true]);
        assert_eq!(list().map(&mut apply), [false; 3]);
        assert!(!apply(Event::Apply(role("2", "get"))));
        assert!(apply(Event::Apply(role("3", "patch"))));
        assert!(apply(Event::Delete(role("4", "patch"))));
    }
}

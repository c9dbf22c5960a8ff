//! Detects the RBAC changes that alter a boundary's bypasses or coverage.
//!
//! All boundaries share one watch, which keeps no objects. When one that the [listing](RbacCache) depends on changes, it
//! lists again. Each check of a boundary leaves behind the function that derives its result from RBAC, and a change is
//! reported only if that function yields another result for the new listing.
//!
//! Start with [`RbacWatch::follow`] and [`RbacWatch::record`].

use std::{
    collections::BTreeMap,
    fmt::Debug,
    hash::Hash,
    sync::{Arc, Weak},
    time::Duration,
};

use fencedlock_client::apiserver::{self, WATCH_SECONDS, WatchFailure};
use fencedlock_store::{Change, ChangeCallback, change_detector::fingerprint, weak_map::WeakMap};
use futures::StreamExt;
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding, Role};
use kube::{
    Api, Client, Resource,
    api::PartialObjectMeta,
    runtime::watcher::{self, Event},
};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use tokio::{
    sync::{Notify, watch},
    time::sleep,
};
use tokio_util::task::AbortOnDropHandle;

use super::bypass::{
    listing::{PAGE_SIZE, RbacCache},
    rbac::Rbac,
};

/// The minimum interval between two listings, so that a burst of changes costs one.
const COMPARISON_INTERVAL: Duration = Duration::from_secs(5);
/// The delay after a listing that failed.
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
/// The latest listing. `None` before the first.
type ClusterRbac = Option<Arc<Rbac>>;

/// The RBAC watch that all boundaries share. It runs while it has followers.
#[derive(Default)]
pub(crate) struct RbacWatch {
    running: Mutex<Weak<AbortOnDropHandle<()>>>,
    /// By the namespace and name of each boundary that is followed.
    checks: WeakMap<(String, String), Checks>,
}

impl RbacWatch {
    /// Records that a check of the boundary `(namespace, name)` has used `listed`. `result` derives the
    /// check's result from it, or from a later listing.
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
        let task = self.start(client, cache);
        let reports = report_outdated(
            self.checks_of(boundary),
            cache.changes.subscribe(),
            on_change,
        );

        async move {
            reports.await;
            drop(task);
        }
    }

    fn checks_of(&self, (namespace, name): (&str, &str)) -> Arc<Checks> {
        self.checks
            .get_or_default((namespace.to_owned(), name.to_owned()))
    }

    fn start(&self, client: &Client, cache: &Arc<RbacCache>) -> Arc<AbortOnDropHandle<()>> {
        let mut running = self.running.lock();
        running.upgrade().unwrap_or_else(|| {
            let task = tokio::spawn(refresh_after_changes(client.clone(), Arc::clone(cache)));
            let task = Arc::new(AbortOnDropHandle::new(task));
            *running = Arc::downgrade(&task);
            task
        })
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
            // The next proof records its checks again, unless it fails before it reads RBAC.
            checks.send_modify(BTreeMap::clear);
            on_change(Change::Guard);
        }

        // A newly recorded check may have used a listing from before the last change, so it is compared too. After a
        // report only a new listing counts, or one that lags behind would cause one proof after another.
        let result = tokio::select! {
            result = cluster.changed() => result,
            result = recorded.changed(), if !is_outdated => result,
        };
        if result.is_err() {
            return;
        }
    }
}

async fn refresh_after_changes(client: Client, cache: Arc<RbacCache>) {
    let changed = Notify::new();
    let refresh = async {
        loop {
            changed.notified().await;
            if let Err(error) = cache.refresh(&client).await {
                tracing::debug!(%error, "could not list RBAC after a change");
                changed.notify_one();
                sleep(RELIST_INTERVAL).await;
            }
            sleep(COMPARISON_INTERVAL).await;
        }
    };
    tokio::select! {
        () = refresh => {}
        () = watch_kind::<PartialObjectMeta<ClusterRole>>(&client, &changed, |_| true) => {}
        () = watch_kind::<PartialObjectMeta<ClusterRoleBinding>>(&client, &changed, |_| true) => {}
        () = watch_kind::<PartialObjectMeta<Role>>(&client, &changed, |role| cache.depends_on_role(role)) => {}
        () = watch_kind(&client, &changed, |binding| cache.depends_on_binding(binding)) => {}
    }
}

/// Notifies `changed` after each list, which replaces lost events, and after each change of an object that `is_relevant`.
async fn watch_kind<K>(client: &Client, changed: &Notify, is_relevant: impl Fn(&K) -> bool)
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug + Send + 'static,
{
    let config = watcher::Config::default()
        .timeout(WATCH_SECONDS)
        .page_size(PAGE_SIZE);
    let mut events = apiserver::watch(client.clone(), Api::<K>::all, config);

    while let Some(event) = events.next().await {
        match event {
            Ok(Event::InitDone) => changed.notify_one(),
            Ok(Event::Apply(object) | Event::Delete(object)) if is_relevant(&object) => {
                changed.notify_one();
            }
            Ok(_) => {}
            Err(WatchFailure { error, .. }) => {
                tracing::warn!(resource = &*K::plural(&()), %error, "a watch failed; retrying");
            }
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
}

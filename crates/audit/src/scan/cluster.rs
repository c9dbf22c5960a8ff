//! Lists the objects for a cluster audit: FencedLocks and WriteBoundaries with their status, Leases,
//! workloads and ConfigMaps. Lists are paginated, and nothing is written.
//!
//! A missing permission to list FencedLocks, WriteBoundaries or Leases is an error, because locks would go
//! unaudited. A cluster without the CRDs has no declared locks, but its Leases are still reported.

use std::collections::BTreeSet;

use fencedlock_catalog::findings::object::SourceLocation;
use fencedlock_client::apiserver;
use fencedlock_core::util::command_target::CommandTarget;
use fencedlock_core::{
    api::{FencedLock, WriteBoundary},
    epoch::pod::workload,
};
use fencedlock_rules::installation::{Installation, guard::AdmissionGuard};
use futures::{StreamExt, stream};
use indicatif::ProgressBar;
use k8s_openapi::api::{
    apps::v1::{DaemonSet, Deployment, StatefulSet},
    batch::v1::CronJob,
    coordination::v1::Lease,
    core::v1::{ConfigMap, Namespace, Pod},
};
use kube::{
    Api, Client, Resource,
    api::{ApiResource, DynamicObject, ListParams, ObjectList},
    core::GroupVersionKind,
};
use serde_json::Value;

use super::{
    error::{ListError, ScanError},
    installation,
    orphans::{self, Existing},
};
use crate::{
    assess::{discovered::DiscoveredLock, read, read::AuditItem},
    inventory::{Declarations, InventoryFact},
    labels::DEFAULT_TEAM_LABEL,
};

/// The page size of list requests.
const PAGE_SIZE: u32 = 500;

/// The maximum number of concurrent pod requests.
const MAX_CONCURRENT_REQUESTS: usize = 16;

/// Reads the objects to audit from one namespace of a cluster, or from all.
pub struct ClusterReader {
    client: Client,
    /// The source location recorded for each object.
    place: SourceLocation,
    /// The namespace to read; `None` for all namespaces.
    namespace: Option<String>,
    /// The declarations of the FencedLocks read so far.
    declared: Declarations,
    existing: Existing,
    /// The label that names a lock's team. The objects keep no other, because there may be tens of thousands.
    pub team_label: String,
    /// Notes on kinds that were skipped without failing the audit.
    pub notes: Vec<String>,
    /// The operator's entries for undeclared locks among the FencedLocks listed so far.
    pub(crate) discovered: Vec<DiscoveredLock>,
}

impl ClusterReader {
    /// Creates a reader and checks that its namespace exists. `target` is the client's, for the suggested commands.
    pub async fn open(
        client: Client,
        namespace: Option<String>,
        target: CommandTarget,
    ) -> Result<Self, ScanError> {
        let place = SourceLocation {
            context: Some(target.into()),
            ..SourceLocation::default()
        };
        let reader = Self {
            place,
            ..Self::new(client, namespace)
        };
        reader.check_namespace().await?;
        Ok(reader)
    }

    pub fn new(client: Client, namespace: Option<String>) -> Self {
        Self {
            client,
            place: SourceLocation::default(),
            namespace,
            declared: Declarations::default(),
            existing: Existing::default(),
            team_label: DEFAULT_TEAM_LABEL.to_owned(),
            notes: Vec::new(),
            discovered: Vec::new(),
        }
    }

    /// Copies the reader, without the declarations and notes collected so far.
    pub(crate) fn fresh(&self) -> Self {
        Self {
            place: self.place.clone(),
            team_label: self.team_label.clone(),
            ..Self::new(self.client.clone(), self.namespace.clone())
        }
    }

    /// Returns a fresh reader that calls `on_watch_started` whenever the API server accepts a watch.
    pub(crate) fn with_watch_callback(
        &self,
        on_watch_started: impl Fn() + Clone + Send + 'static,
    ) -> Self {
        Self {
            client: apiserver::with_watch_callback(self.client.clone(), on_watch_started),
            ..self.fresh()
        }
    }

    pub const fn client(&self) -> &Client {
        &self.client
    }

    /// The cluster and the namespace on which the suggested commands act.
    pub fn target(&self) -> CommandTarget {
        self.place.context.as_deref().cloned().unwrap_or_default()
    }

    /// Describes the context and namespace for display.
    pub fn describe(&self) -> String {
        let context = self
            .target()
            .context
            .map_or_else(String::new, |context| format!("context {context}, "));
        context
            + &self.namespace.as_ref().map_or_else(
                || "all namespaces".to_owned(),
                |namespace| format!("namespace {namespace}"),
            )
    }

    /// Lists all objects to audit. Reports progress to `bar`, and clears it at the end.
    pub async fn list_all(&mut self, bar: &ProgressBar) -> Result<Vec<AuditItem>, ScanError> {
        let guards = self.recorded_guards().await;

        // Three lists at once, so that the API server encodes one page while this process parses another.
        let (mut second, mut third, hidden) = (self.fresh(), self.fresh(), ProgressBar::hidden());
        let (locks, boundaries, leases) = futures::join!(
            self.list::<FencedLock>(bar),
            second.list::<WriteBoundary>(&hidden),
            third.list::<Lease>(&hidden)
        );

        let mut all = locks?;
        all.extend(boundaries?);
        self.notes
            .extend(second.notes.into_iter().chain(third.notes));
        self.existing.boundaries.extend(second.existing.boundaries);

        all.extend(self.complete_inventory(leases?, &guards, bar).await?);
        bar.finish_and_clear();
        Ok(all)
    }

    /// Reads the state of the operators and of these guards.
    pub async fn installation(&self, guards: BTreeSet<AdmissionGuard>) -> Installation {
        installation::read(&self.client, guards).await
    }

    /// Lists the objects that can reveal undeclared locks: Leases, ConfigMaps and workloads.
    pub(crate) async fn list_inventory(
        &mut self,
        bar: &ProgressBar,
    ) -> Result<Vec<AuditItem>, ScanError> {
        let guards = self.recorded_guards().await;
        let leases = self.list::<Lease>(bar).await?;
        self.complete_inventory(leases, &guards, bar).await
    }

    /// Reads the record of enforcing guards. It comes before the lists, or a new boundary would seem deleted.
    async fn recorded_guards(&mut self) -> Vec<orphans::RecordEntry> {
        orphans::read(&self.client, self.namespace.as_deref())
            .await
            .unwrap_or_else(|cause| {
                self.notes.push(format!(
                    "guards that have lost their boundary or lock were not looked for: {cause}"
                ));
                Vec::new()
            })
    }

    /// Adds the other kinds and the orphans among `guards` to the Leases, and finds the workloads that hold undeclared locks.
    async fn complete_inventory(
        &mut self,
        mut all: Vec<AuditItem>,
        guards: &[orphans::RecordEntry],
        bar: &ProgressBar,
    ) -> Result<Vec<AuditItem>, ScanError> {
        all.extend(self.list::<ConfigMap>(bar).await?);
        all.extend(self.list::<Deployment>(bar).await?);
        all.extend(self.list::<StatefulSet>(bar).await?);
        all.extend(self.list::<DaemonSet>(bar).await?);
        all.extend(self.list::<CronJob>(bar).await?);

        stream::iter(&mut all)
            .for_each_concurrent(MAX_CONCURRENT_REQUESTS, |item| self.resolve_owner(item))
            .await;

        all.extend(
            guards
                .iter()
                .filter_map(|guard| self.existing.finding(guard, &self.place)),
        );
        Ok(all)
    }

    /// Records that a lock or boundary exists, and a lock's Lease as declared.
    pub(crate) fn record_declaration(&mut self, item: &AuditItem) {
        self.existing.add(item);
        if let AuditItem::Lock(lock) = item {
            self.declared
                .add(&lock.id.namespace, lock.lease.as_deref(), None);
        }
    }

    /// An untyped API for `K`, so that a malformed object becomes a finding instead of a deserialization
    /// error.
    pub fn api<K: Resource<DynamicType = ()>>(&self) -> Api<DynamicObject> {
        let kind = GroupVersionKind::gvk(&K::group(&()), &K::version(&()), &K::kind(&()));
        let resource = ApiResource::from_gvk_with_plural(&kind, &K::plural(&()));
        match &self.namespace {
            Some(namespace) => Api::namespaced_with(self.client.clone(), namespace, &resource),
            None => Api::all_with(self.client.clone(), &resource),
        }
    }

    async fn list<K: Resource<DynamicType = ()>>(
        &mut self,
        bar: &ProgressBar,
    ) -> Result<Vec<AuditItem>, ScanError> {
        let plural = K::plural(&());
        bar.set_message(plural.to_string());
        bar.set_position(0);

        let mut all = Vec::new();
        let mut pages = ListParams::default().limit(PAGE_SIZE);
        loop {
            let page = match self.page::<K>(&pages).await {
                Ok(page) => page,
                // Workloads and ConfigMaps are optional: they reveal locks other than Leases. Without access
                // to them, the audit still covers Leases. Every cluster serves Leases, so a 404 for those
                // means another kind of server, such as a proxy with a different path.
                Err(kube::Error::Api(status))
                    if [403, 404].contains(&status.code) && !is_required::<K>() =>
                {
                    self.notes.push(format!(
                        "{plural} were not scanned for locks: {}",
                        status.message
                    ));
                    return Ok(Vec::new());
                }
                Err(kube::Error::Api(status))
                    if status.code == 404 && K::group(&()) == Lease::group(&()) =>
                {
                    return Err(ScanError::NotKubernetes);
                }
                Err(kube::Error::Api(status)) if status.code == 404 => {
                    self.notes
                        .push(self.list_error::<K>(kube::Error::Api(status)).to_string());
                    return Ok(Vec::new());
                }
                Err(error) => return Err(self.list_error::<K>(error).into()),
            };

            for object in page.items {
                self.discovered.extend(self.discovered_lock(&object));
                if let Some(item) = self.extract::<K>(object) {
                    self.record_declaration(&item);
                    all.push(item);
                }
                bar.inc(1);
            }

            match page.metadata.continue_.filter(|token| !token.is_empty()) {
                Some(token) => pages = pages.continue_token(&token),
                None => return Ok(all),
            }
        }
    }

    /// Requests one page as plain JSON, the form that the audit reads.
    async fn page<K: Resource<DynamicType = ()>>(
        &self,
        params: &ListParams,
    ) -> kube::Result<ObjectList<Value>> {
        let request = kube::core::Request::new(self.api::<K>().resource_url()).list(params);
        self.client
            .request(request.map_err(kube::Error::BuildRequest)?)
            .await
    }

    /// Extracts the data that the audit needs from an object of kind `K`.
    pub fn extract<K: Resource<DynamicType = ()>>(&self, mut object: Value) -> Option<AuditItem> {
        // List items omit these fields.
        let fields = object.as_object_mut()?;
        fields.insert("apiVersion".into(), K::api_version(&()).into());
        fields.insert("kind".into(), K::kind(&()).into());

        let mut item = read::extract(&object, &self.place, &"".into())?;
        item.keep_only_label(&self.team_label);
        Some(item)
    }

    /// Reads an object if it is the operator's entry for an undeclared lock.
    pub(crate) fn discovered_lock(&self, object: &Value) -> Option<DiscoveredLock> {
        DiscoveredLock::read(object, &self.place, &self.team_label)
    }

    /// Fails if the namespace does not exist, because auditing it would report no findings.
    async fn check_namespace(&self) -> Result<(), ScanError> {
        let Some(namespace) = &self.namespace else {
            return Ok(());
        };
        let namespaces: Api<Namespace> = Api::all(self.client.clone());
        // Skip the check if the namespace cannot be read, for example without permission.
        match namespaces.get_metadata_opt(namespace).await {
            Ok(None) => Err(ScanError::NamespaceNotFound(namespace.clone())),
            Ok(Some(_)) | Err(_) => Ok(()),
        }
    }

    /// Resolves an undeclared Lease's workload from the pod that holds it. Best effort: the owner stays
    /// unknown without permission to read pods.
    async fn resolve_owner(&self, item: &mut AuditItem) {
        if let AuditItem::Fact(fact) = item
            && let InventoryFact::Lease(lease) = fact.as_mut()
            && lease.owner.is_none()
            && !lease.pod().is_empty()
            && !self
                .declared
                .has_lease(&lease.id().namespace, &lease.id().name)
        {
            let pods: Api<Pod> = Api::namespaced(self.client.clone(), &lease.id().namespace);
            let pod = pods.get_metadata_opt(lease.pod()).await.ok().flatten();
            lease.owner = pod.and_then(|pod| workload(&pod.metadata));
        }
    }

    /// Classifies the error of a failed list of `K`.
    pub(crate) fn list_error<K: Resource<DynamicType = ()>>(
        &self,
        error: kube::Error,
    ) -> ListError {
        let plural = K::plural(&()).into_owned();
        let scope = self.namespace.as_ref().map_or_else(
            || "in all namespaces".to_owned(),
            |namespace| format!("in namespace {namespace}"),
        );

        match error {
            kube::Error::Api(status) if status.code == 404 => ListError::NotServed { plural },
            kube::Error::Api(status) if status.code == 403 => ListError::Forbidden {
                plural,
                scope,
                message: status.message,
            },
            error => ListError::Request {
                plural,
                scope,
                cause: Box::new(error),
            },
        }
    }
}

/// Whether the audit requires kind `K`: FencedLock, WriteBoundary or Lease.
fn is_required<K: Resource<DynamicType = ()>>() -> bool {
    K::group(&()) == fencedlock_core::api::GROUP || K::group(&()) == Lease::group(&())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn an_object_keeps_only_the_label_of_its_team() {
        let unused = tower::service_fn(async |_| {
            http::Response::builder().body(kube::client::Body::empty())
        });
        let mut reader = ClusterReader::new(Client::new(unused, "default"), None);
        reader.team_label = "owner".into();
        let object = json!({"metadata": {"name": "a", "labels": {"owner": "books", "team": "unchosen"}},
            "spec": {"template": {"spec": {"containers": [{"name": "a"}]}}}});

        let reader = reader.fresh();
        for item in [
            reader.extract::<FencedLock>(object.clone()),
            reader.extract::<Lease>(object.clone()),
            reader.extract::<Deployment>(object),
        ] {
            let kept = format!("{item:?}");
            assert!(
                kept.contains("books") && !kept.contains("unchosen"),
                "{kept}"
            );
        }
    }
}

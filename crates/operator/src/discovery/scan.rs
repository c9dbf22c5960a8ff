//! Lists the workloads and keeps only what concerns locks, so that memory does not grow with their number.

use std::{
    collections::{BTreeMap, HashMap},
    time::Instant,
};

use fencedlock_audit::inventory::{ClusterWorkload, Declarations, DetectedLock, WorkloadKey};
use fencedlock_catalog::findings::object::ObjectId;
use k8s_openapi::api::{
    apps::v1::{DaemonSet, Deployment, StatefulSet},
    batch::v1::CronJob,
};
use kube::{
    Client, Resource,
    api::{ApiResource, DynamicObject, ListParams, ObjectList},
    core::Request,
};
use serde_json::{Value, value::RawValue};

use super::config_maps::ConfigMaps;
use crate::{
    error::{ApiRequest, Error},
    objects::key::ObjectKey,
};

/// Workloads per page. A page is in memory as text, and its objects are parsed one at a time.
const PAGE_SIZE: u32 = 50;

/// What one pass over the workloads has found.
#[derive(Debug)]
pub(super) struct Scan {
    pub(super) began: Instant,
    /// The locks in the workloads, declared or not.
    pub(super) locks: Vec<DetectedLock>,
    /// For each FencedLock, the workloads that acquire it with `fencedlock run`.
    pub(super) runners: BTreeMap<ObjectKey, Vec<ObjectId>>,
    /// The workloads that were looked for, and whether each exists.
    pub(super) sought: HashMap<WorkloadKey, Option<Existing>>,
    /// The namespaces in which a workload could not be examined, each with its first error until that is reported.
    pub(super) incomplete: BTreeMap<String, Option<Error>>,
}

/// A workload that was looked for and found.
#[derive(Debug)]
pub(super) struct Existing {
    pub(super) id: ObjectId,
    /// Whether it is scaled to zero or suspended.
    pub(super) is_stopped: bool,
}

impl Scan {
    /// A scan that has found nothing yet.
    pub(super) fn begin() -> Self {
        Self {
            began: Instant::now(),
            locks: Vec::new(),
            runners: BTreeMap::new(),
            sought: HashMap::new(),
            incomplete: BTreeMap::new(),
        }
    }

    pub(super) fn find(&self, workload: &WorkloadKey) -> Option<&Existing> {
        self.sought.get(workload)?.as_ref()
    }

    /// Whether a workload was looked for, and does not exist.
    pub(super) fn lacks(&self, workload: &WorkloadKey) -> bool {
        self.sought.get(workload).is_some_and(Option::is_none)
    }

    pub(super) fn is_complete(&self, namespace: &str) -> bool {
        !self.incomplete.contains_key(namespace)
    }

    pub(super) fn take_errors(&mut self) -> impl Iterator<Item = (String, Error)> {
        let errors = self.incomplete.iter_mut();
        errors.filter_map(|(namespace, error)| Some((namespace.clone(), error.take()?)))
    }
}

/// The kinds that `audit --cluster` lists too.
fn kinds() -> [ApiResource; 4] {
    [
        ApiResource::erase::<Deployment>(&()),
        ApiResource::erase::<StatefulSet>(&()),
        ApiResource::erase::<DaemonSet>(&()),
        ApiResource::erase::<CronJob>(&()),
    ]
}

/// Scans one namespace, or all. Also looks for the `sought` workloads that it can see.
pub(super) async fn workloads(
    mut scan: Scan,
    client: &Client,
    namespace: Option<&str>,
    sought: impl IntoIterator<Item = WorkloadKey>,
) -> Result<Scan, Error> {
    let kinds = kinds();
    let is_visible = |(its_namespace, its_kind, _): &WorkloadKey| {
        namespace.is_none_or(|own| own == its_namespace)
            && kinds
                .iter()
                .any(|kind| kind.kind.eq_ignore_ascii_case(its_kind))
    };
    scan.sought
        .extend(sought.into_iter().filter(is_visible).map(|key| (key, None)));

    let mut config_maps = ConfigMaps::default();
    for kind in &kinds {
        let mut params = ListParams::default().limit(PAGE_SIZE);
        loop {
            let page = read_page(client, kind, namespace, &params).await?;
            for text in page.items {
                add_workload(client, kind, &text, &mut config_maps, &mut scan).await;
                // Parsing a page takes milliseconds, for which no takeover should wait.
                tokio::task::yield_now().await;
            }

            match page.metadata.continue_.filter(|token| !token.is_empty()) {
                Some(token) => params = params.continue_token(&token),
                None => break,
            }
        }
    }

    Ok(scan)
}

async fn read_page(
    client: &Client,
    kind: &ApiResource,
    namespace: Option<&str>,
    params: &ListParams,
) -> Result<ObjectList<Box<RawValue>>, Error> {
    let read = async {
        let request = Request::new(DynamicObject::url_path(kind, namespace)).list(params);
        client
            .request(request.map_err(kube::Error::BuildRequest)?)
            .await
    };

    read.await.map_err(|error| {
        let request = ApiRequest {
            verb: "list",
            resource: "deployments, statefulsets, daemonsets and cronjobs",
            namespace: namespace.unwrap_or_default(),
            name: "",
        };
        request.classify(&error)
    })
}

async fn add_workload(
    client: &Client,
    kind: &ApiResource,
    text: &RawValue,
    config_maps: &mut ConfigMaps,
    scan: &mut Scan,
) {
    // The text was parsed as JSON already, as a part of its page.
    let object: Value = serde_json::from_str(text.get()).unwrap_or_default();
    let metadata = |field| {
        object["metadata"][field]
            .as_str()
            .unwrap_or_default()
            .into()
    };
    let id = ObjectId {
        kind: kind.kind.as_str().into(),
        namespace: metadata("namespace"),
        name: metadata("name"),
    };

    if let Some(found) = scan.sought.get_mut(&Declarations::workload_key(&id)) {
        let is_stopped = object["spec"]["replicas"] == 0 || object["spec"]["suspend"] == true;
        *found = Some(Existing {
            id: id.clone(),
            is_stopped,
        });
    }
    let Some(workload) = ClusterWorkload::parse(&object, &kind.api_version, &id) else {
        return;
    };

    for (namespace, name) in workload.run_locks() {
        let runners = scan.runners.entry(ObjectKey::new(namespace, name));
        runners.or_default().push(id.clone());
    }

    match config_maps.of(client, &id, workload.config_maps()).await {
        Ok(configs) => scan.locks.extend(workload.locks(configs)),
        Err(error) => drop(
            scan.incomplete
                .entry(id.namespace.to_string())
                .or_insert(Some(error)),
        ),
    }
}

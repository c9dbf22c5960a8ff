//! Reads the objects that describe a workload, from files or a cluster. Nothing is written.

use fencedlock_audit::{
    manifests,
    manifests::{Chunk, ChunkContent, Exclude, Parsed, Selection},
};
use fencedlock_client::apiserver;
use kube::{
    Api, Client,
    api::{ApiResource, DynamicObject, GroupVersionKind, ListParams},
};
use serde_json::Value;

use super::{
    choices::{KINDS, NamespacedName, WorkloadRef},
    error::InitError,
    facts::{Objects, selector},
};

const DECLARATIONS: &str = "fencedlock.dev/v1alpha1";
const CHART_LABEL: &str = "app.kubernetes.io/name=fencedlock";

/// Reads plain manifests. Charts and kustomizations are not rendered.
pub fn from_files(paths: &[String]) -> Result<Objects, InitError> {
    let mut objects = Objects::default();
    let parse = |chunk: Chunk| match &chunk.content {
        ChunkContent::Document(text) if !chunk.origin.is_patch => {
            (chunk.file.clone(), manifests::parse(text, chunk.line))
        }
        _ => (chunk.file, Vec::new()),
    };

    let selection = Selection {
        exclude: &Exclude::default(),
        other_files: |_, _| false,
        hidden_directories: false,
    };

    manifests::read(paths, selection, parse, |(file, documents)| {
        for document in documents {
            match document {
                Parsed::Object(_, value) => objects.values.push(value),
                Parsed::Problem(line, _) => objects
                    .unread
                    .push(format!("{file}:{line} is not valid YAML")),
            }
        }
    })?;
    Ok(objects)
}

/// Reads the workload. The objects around it are optional, and noted if they cannot be read.
pub async fn from_cluster(
    client: &Client,
    namespace: &str,
    workload: &WorkloadRef,
    operator: &NamespacedName,
) -> Result<Objects, InitError> {
    let found = api(client, namespace, workload.api_version, workload.kind)
        .get(&workload.name)
        .await;
    let found = found.map_err(|error| {
        InitError::Invalid(format!(
            "{workload} cannot be read in namespace {namespace}: {}. Check --namespace, or read it from files \
             with --filename",
            apiserver::error_message(&error)
        ))
    })?;

    // The workload appears again in the list of its kind.
    let uid = found.metadata.uid.clone();
    let found = with_type(found, workload.api_version, workload.kind);
    let pod_labels: Vec<_> = selector(&found)
        .map(|(key, value)| format!("{key}={value}"))
        .collect();
    let pod_labels = pod_labels.join(",");

    let lists = related_lists(namespace, &pod_labels, operator);

    let mut objects = Objects {
        values: vec![found],
        unread: Vec::new(),
    };
    for (namespace, version, kind, labels) in lists {
        let params = if labels.is_empty() {
            ListParams::default()
        } else {
            ListParams::default().labels(labels)
        };
        match apiserver::list_all(&api(client, namespace, version, kind), params).await {
            Ok(items) => {
                let items = items.into_iter().filter(|item| item.metadata.uid != uid);
                objects
                    .values
                    .extend(items.map(|item| with_type(item, version, kind)));
            }
            // The CRDs may be installed later.
            Err(kube::Error::Api(status)) if status.code == 404 => {}
            Err(error) => objects.unread.push(format!(
                "kind {kind} could not be listed in namespace {namespace}: {}",
                apiserver::error_message(&error)
            )),
        }
    }
    Ok(objects)
}

/// The lists that describe a workload's surroundings, each as namespace, API version, kind and label selector.
/// `pod_labels` selects the workload's pods, and is empty if it has no selector.
fn related_lists<'a>(
    namespace: &'a str,
    pod_labels: &'a str,
    operator: &'a NamespacedName,
) -> Vec<(&'a str, &'a str, &'a str, &'a str)> {
    let mut lists: Vec<_> = KINDS
        .iter()
        .map(|(kind, version, _)| (namespace, *version, *kind, ""))
        .collect();
    lists.push((namespace, "v1", "ConfigMap", ""));
    lists.push((namespace, "autoscaling/v2", "HorizontalPodAutoscaler", ""));
    lists.push((
        operator.operator_namespace(),
        "apps/v1",
        "Deployment",
        CHART_LABEL,
    ));

    // Controllers usually elect in one of these namespaces.
    let mut lease_namespaces = vec![namespace];
    if !pod_labels.is_empty() {
        lease_namespaces.extend((namespace != "kube-system").then_some("kube-system"));
        lists.push((namespace, "v1", "Pod", pod_labels));
        lists.push((
            operator.operator_namespace(),
            "rbac.authorization.k8s.io/v1",
            "RoleBinding",
            CHART_LABEL,
        ));
    }

    for namespace in lease_namespaces {
        lists.push((namespace, "coordination.k8s.io/v1", "Lease", ""));
        lists.extend(
            ["FencedLock", "WriteBoundary"].map(|kind| (namespace, DECLARATIONS, kind, "")),
        );
    }
    lists
}

fn api(client: &Client, namespace: &str, api_version: &str, kind: &str) -> Api<DynamicObject> {
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind));
    Api::namespaced_with(client.clone(), namespace, &resource)
}

/// Converts an object to JSON with `apiVersion` and `kind`, which the items of a list lack.
fn with_type(mut object: DynamicObject, api_version: &str, kind: &str) -> Value {
    object.metadata.managed_fields = None;
    let mut value = serde_json::to_value(object).unwrap_or_default();
    value["apiVersion"] = api_version.into();
    value["kind"] = kind.into();
    value
}

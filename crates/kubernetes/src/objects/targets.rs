//! Resolves a boundary's targets: kinds by discovery, objects by name or label. Reads only metadata.

use std::collections::BTreeMap;

use fencedlock_client::apiserver;
use fencedlock_core::{api::KubernetesTarget, epoch::reserve};
use fencedlock_rules::coverage::qualified_resource;
use fencedlock_store::StoreError;
use k8s_openapi::{
    apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition,
    apimachinery::pkg::apis::meta::v1::APIResource,
};
use kube::{
    Api, Client,
    api::{ApiResource, DynamicObject, ListParams, ObjectMeta, PartialObjectMeta},
    core::GroupVersionKind,
};

use super::{api_servers::api_error, stamp};

/// The targets of a boundary, as they are in the cluster.
#[derive(Debug, Default)]
pub(crate) struct ResolvedTargets {
    pub(super) resolved: Vec<ResolvedTarget>,
    /// Describes the first entry whose CRD is not installed. It has no objects to fence, and the lock's owner
    /// may be the one to install it, so it prevents a proof but does not delay a grant.
    pub(super) uninstalled: Option<StoreError>,
}

/// The objects that match one entry of `spec.kubernetes.targets`.
#[derive(Clone, Debug)]
pub struct ResolvedTarget {
    pub kind: ApiResource,
    /// Whether the kind has a `/scale` subresource, which modifies the object but carries no fence.
    pub(super) has_scale: bool,
    pub objects: Vec<ObjectMeta>,
    /// The declared names of objects that do not exist.
    pub missing: Vec<String>,
}

impl ResolvedTarget {
    pub fn api(&self, client: &Client, namespace: &str) -> Api<DynamicObject> {
        Api::namespaced_with(client.clone(), namespace, &self.kind)
    }

    /// The kind as kubectl spells it.
    pub fn resource(&self) -> String {
        qualified_resource(&self.kind.group, &self.kind.plural)
    }
}

/// Whether the operator reserves epochs or records fences in this ConfigMap. Fencing it for an owner would
/// lock the operator out.
fn is_operator_config_map(name: &str) -> bool {
    name == super::stamp::RECORD_NAME || reserve::is_for_reservations(name)
}

/// Kinds that cannot be targets, as group, plural and reason.
const UNSUPPORTED_KINDS: [(&str, &str, &str); 9] = [
    (
        "",
        "pods",
        "/binding would overwrite the fence, and neither the scheduler nor the kubelet could write them",
    ),
    (
        "fencedlock.dev",
        "fencedlocks",
        "the operator could no longer write their status",
    ),
    (
        "fencedlock.dev",
        "writeboundaries",
        "the operator could no longer write their status",
    ),
    ("events.k8s.io", "events", "every component writes them"),
    (
        "coordination.k8s.io",
        "leases",
        "fencing Leases could stop leader elections",
    ),
    (
        "",
        "services",
        "the cluster copies their labels to EndpointSlices, which it could then no longer write",
    ),
    (
        "",
        "endpoints",
        "the cluster copies their labels to EndpointSlices, which it could then no longer write",
    ),
    (
        "discovery.k8s.io",
        "endpointslices",
        "the cluster writes them itself",
    ),
    ("", "events", "every component writes them"),
];

/// Resolves all targets of a boundary.
///
/// # Errors
/// A target cannot be resolved. The error names the field or the missing permission.
pub(super) async fn find(
    client: &Client,
    namespace: &str,
    boundary: &str,
    targets: &[KubernetesTarget],
) -> Result<ResolvedTargets, StoreError> {
    let mut all = ResolvedTargets::default();
    for (index, target) in targets.iter().enumerate() {
        let field = format!("spec.kubernetes.targets[{index}]");
        if let Some((_, _, reason)) = UNSUPPORTED_KINDS
            .iter()
            .find(|(group, resource, _)| *group == target.group && *resource == target.resource)
        {
            return Err(StoreError::refused(format!(
                "{field}.resource: {} cannot be a target: {reason}",
                target.resource
            )));
        }

        let resource = qualified_resource(&target.group, &target.resource);
        let (kind, has_scale) = match discover(client, target, &field).await? {
            Discovery::Served(kind, has_scale) => (kind, has_scale),
            // A CRD that exists but is not served may have objects with a former owner's fence.
            Discovery::NotServed(error)
                if !is_crd_group(&target.group) || has_crd(client, &resource).await? =>
            {
                return Err(error);
            }
            Discovery::NotServed(error) => {
                all.uninstalled.get_or_insert(error);
                continue;
            }
        };

        let (objects, missing) =
            find_objects(client, namespace, boundary, target, &kind, &field).await?;
        all.resolved.push(ResolvedTarget {
            kind,
            has_scale,
            objects,
            missing,
        });
    }

    Ok(all)
}

/// Finds the objects of one target. Returns them sorted by name, and the declared names that do not exist.
async fn find_objects(
    client: &Client,
    namespace: &str,
    boundary: &str,
    target: &KubernetesTarget,
    kind: &ApiResource,
    field: &str,
) -> Result<(Vec<ObjectMeta>, Vec<String>), StoreError> {
    let is_reserved = |name: &str| {
        target.group.is_empty() && target.resource == "configmaps" && is_operator_config_map(name)
    };
    if let Some(name) = target.names.iter().find(|name| is_reserved(name)) {
        return Err(StoreError::refused(format!(
            "{field}.names: {name} is where the operator reserves epochs or records fences, and cannot \
                 be a target"
        )));
    }

    let resource = qualified_resource(&target.group, &target.resource);
    let api: Api<DynamicObject> = Api::namespaced_with(client.clone(), namespace, kind);
    let mut objects = BTreeMap::new();
    let mut missing = Vec::new();
    for name in &target.names {
        match api
            .get_metadata_opt(name)
            .await
            .map_err(|error| access_error(&error, "get", &resource, namespace))?
        {
            Some(object) => drop(objects.insert(name.clone(), object.metadata)),
            None => missing.push(name.clone()),
        }
    }

    let metadata: Api<PartialObjectMeta<DynamicObject>> =
        Api::namespaced_with(client.clone(), namespace, kind);
    let stamped = format!("{}={boundary}", stamp::BOUNDARY);
    for selector in target.selector.iter().chain([&stamped]) {
        // Stamped objects remain targets even if they no longer match. Otherwise their last owner would
        // keep them permanently.
        let listed = apiserver::list_all(&metadata, ListParams::default().labels(selector)).await;
        let listed = listed.map_err(|error| access_error(&error, "list", &resource, namespace))?;
        let named = listed.into_iter().map(|object| {
            (
                object.metadata.name.clone().unwrap_or_default(),
                object.metadata,
            )
        });
        objects.extend(named.filter(|(name, _)| !is_reserved(name)));
    }

    Ok((objects.into_values().collect(), missing))
}

/// Whether a CRD can have this API group.
pub(super) fn is_crd_group(group: &str) -> bool {
    group.contains('.')
}

/// Whether a CRD of this name exists.
pub(super) async fn has_crd(client: &Client, name: &str) -> Result<bool, StoreError> {
    let crd = Api::<CustomResourceDefinition>::all(client.clone())
        .get_metadata_opt(name)
        .await;
    Ok(crd
        .map_err(|error| {
            api_error(
                format_args!("get customresourcedefinition {name:?}"),
                &error,
            )
        })?
        .is_some())
}

/// Resolves a group and plural to the kind's preferred version. Also returns whether it has `/scale`.
pub(super) async fn kind(
    client: &Client,
    target: &KubernetesTarget,
    field: &str,
) -> Result<(ApiResource, bool), StoreError> {
    match discover(client, target, field).await? {
        Discovery::Served(kind, has_scale) => Ok((kind, has_scale)),
        Discovery::NotServed(error) => Err(error),
    }
}

/// The result of API discovery for one target.
enum Discovery {
    /// The kind, and whether it has `/scale`.
    Served(ApiResource, bool),
    NotServed(StoreError),
}

async fn discover(
    client: &Client,
    target: &KubernetesTarget,
    field: &str,
) -> Result<Discovery, StoreError> {
    let versions = versions(client, &target.group).await?;
    for version in &versions {
        let served = served(client, &target.group, version)
            .await?
            .unwrap_or_default();
        let Some(api_resource) = served
            .iter()
            .find(|resource| resource.name == target.resource)
        else {
            continue;
        };

        if !api_resource.namespaced {
            return Err(StoreError::refused(format!(
                "{field}.resource: {} are cluster-scoped, and a boundary guards only objects in its own \
                 namespace",
                api_resource.name
            )));
        }

        let has_scale = served
            .iter()
            .any(|resource| resource.name.strip_prefix(&api_resource.name) == Some("/scale"));
        let gvk = GroupVersionKind::gvk(&target.group, version, &api_resource.kind);
        return Ok(Discovery::Served(
            ApiResource::from_gvk_with_plural(&gvk, &api_resource.name),
            has_scale,
        ));
    }

    Ok(Discovery::NotServed(not_served_error(
        target, field, &versions,
    )))
}

/// The error for a target whose group or resource is not served. `versions` are the served versions of its group.
fn not_served_error(target: &KubernetesTarget, field: &str, versions: &[String]) -> StoreError {
    let group = if target.group.is_empty() {
        "the core group".to_owned()
    } else {
        format!("group {:?}", target.group)
    };
    let problem = if versions.is_empty() {
        format!("{field}.group: the API server serves no {group}")
    } else {
        format!(
            "{field}.resource: the API server serves no {:?} in {group}",
            target.resource
        )
    };

    let install = if is_crd_group(&target.group) {
        "install its CRD, or "
    } else {
        ""
    };

    let message =
        format!("{problem}: {install}use the group and plural that `kubectl api-resources` shows");
    StoreError::refused(message)
}

/// The served versions of a group, most preferred first. A resource need not exist in all of them.
async fn versions(client: &Client, group: &str) -> Result<Vec<String>, StoreError> {
    if group.is_empty() {
        return Ok(vec!["v1".to_owned()]);
    }

    let all = client
        .list_api_groups()
        .await
        .map_err(|error| StoreError::unreachable(error.to_string()))?;
    let versions = all
        .groups
        .into_iter()
        .filter(|served| served.name == group)
        .flat_map(|served| served.versions);
    Ok(versions.map(|version| version.version).collect())
}

/// The resources of a group version, or `None` if it is not served.
pub(super) async fn served(
    client: &Client,
    group: &str,
    version: &str,
) -> Result<Option<Vec<APIResource>>, StoreError> {
    let served = if group.is_empty() {
        client.list_core_api_resources(version).await
    } else {
        client
            .list_api_group_resources(&format!("{group}/{version}"))
            .await
    };

    match served {
        Ok(list) => Ok(Some(list.resources)),
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
        Err(error) => Err(StoreError::unreachable(error.to_string())),
    }
}

/// Converts an API error to a backend error that names the missing permission, if any.
pub(super) fn access_error(
    error: &kube::Error,
    verb: &str,
    resource: &str,
    namespace: &str,
) -> StoreError {
    match error {
        kube::Error::Api(status)
            if status.code == 403 && !status.message.contains("fencedlock: ") =>
        {
            StoreError::refused(format!(
                "the operator may not {verb} {resource} in namespace {namespace}: bind a Role that lets \
                 its ServiceAccount get, list and patch them"
            ))
        }
        error => api_error(format_args!("{verb} {resource}"), error),
    }
}

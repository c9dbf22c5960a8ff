//! Collects the accounts and objects that the bypass audit evaluates.

use std::collections::BTreeSet;

use fencedlock_core::{api::KubernetesBoundary, epoch::Holder};
use fencedlock_store::StoreError;
use k8s_openapi::{api::core::v1::Pod, apimachinery::pkg::apis::meta::v1::OwnerReference};
use kube::{
    Api, Client,
    api::{ApiResource, DynamicObject, ObjectMeta, PartialObjectMeta},
    core::GroupVersionKind,
};

use super::permissions::{GuardContext, OwnerObject};
use crate::objects::{
    api_servers::api_error,
    cluster_exemptions,
    default_exemptions::all_default_exemptions,
    policies, stamp,
    targets::{ResolvedTarget, has_crd, served},
};

/// The users that may delete guarded objects (charts/fencedlock/files/guard.yaml, `housekeeping`).
const CLEANUP_CONTROLLERS: [&str; 3] = [
    "system:serviceaccount:kube-system:namespace-controller",
    "system:serviceaccount:kube-system:generic-garbage-collector",
    // Used when controllers do not have individual ServiceAccounts.
    "system:kube-controller-manager",
];
/// The maximum depth of owner references followed from a target. Deletion cascades through all of them.
const MAX_OWNER_DEPTH: usize = 8;

/// Collects the input of the bypass audit. `owner` is the owner's identity and the UID of its pod.
///
/// # Errors
/// A read failed, so the bypasses cannot be determined.
pub(crate) async fn gather(
    client: &Client,
    namespace: &str,
    spec: &KubernetesBoundary,
    resolved: &[ResolvedTarget],
    operators: &[String],
    pod_namespace: &str,
    owner: Option<(&str, &str)>,
) -> Result<GuardContext, StoreError> {
    let declared = spec
        .exemptions
        .iter()
        .chain(&spec.status_writers)
        .map(|exemption| exemption.user.clone());

    let defaults = all_default_exemptions(resolved);
    let exempt = declared
        .chain(defaults.object_writers)
        .chain(defaults.status)
        .chain(CLEANUP_CONTROLLERS.map(str::to_owned));

    Ok(GuardContext {
        operators: operators.to_vec(),
        exempt: exempt.collect(),
        policies: policies::resources()
            .into_iter()
            .map(|(resource, name)| (resource.plural, name.to_owned()))
            .collect(),
        namespace: namespace.to_owned(),
        pod_namespace: pod_namespace.to_owned(),
        targets: spec
            .targets
            .iter()
            .map(|target| (target.group.clone(), target.resource.clone()))
            .collect(),
        cluster_exemptions: cluster_exemptions::read(client).await?,
        owner: match owner {
            Some((holder, uid)) => pod_service_account(client, pod_namespace, holder, uid).await?,
            None => None,
        },
        has_one_account: false,
        only_workers: true,
        crd_names: crd_names(client, resolved).await?,
        owners: owners(client, namespace, resolved).await?,
        has_fence_record: false,
        has_scale_target: false,
    })
}

/// The ServiceAccount of an owner's pod; `None` when that pod is gone.
pub(crate) async fn pod_service_account(
    client: &Client,
    namespace: &str,
    holder: &str,
    uid: &str,
) -> Result<Option<String>, StoreError> {
    let Ok(holder) = Holder::new(holder) else {
        return Ok(None);
    };
    let Some(name) = holder.pod_name() else {
        return Ok(None);
    };

    let pod = match Api::<Pod>::namespaced(client.clone(), namespace)
        .get_opt(name)
        .await
    {
        Ok(pod) => pod.filter(|pod| pod.metadata.uid.as_deref() == Some(uid)),
        Err(error) => {
            return Err(api_error(
                format_args!("get pod {name:?} in {namespace}"),
                &error,
            ));
        }
    };

    let account = |pod: Pod| {
        pod.spec
            .and_then(|spec| spec.service_account_name)
            .unwrap_or_else(|| "default".to_owned())
    };
    Ok(pod.map(account))
}

/// The names of the targets' CRDs.
async fn crd_names(
    client: &Client,
    resolved: &[ResolvedTarget],
) -> Result<Vec<String>, StoreError> {
    let names: BTreeSet<_> = resolved
        .iter()
        .filter(|resolved| !resolved.kind.group.is_empty())
        .map(ResolvedTarget::resource)
        .collect();

    let mut crd_names = Vec::new();
    for name in names {
        if has_crd(client, &name).await? {
            crd_names.push(name);
        }
    }
    Ok(crd_names)
}

/// The unguarded objects that own a target, directly or transitively.
pub(crate) async fn owners(
    client: &Client,
    namespace: &str,
    resolved: &[ResolvedTarget],
) -> Result<Vec<OwnerObject>, StoreError> {
    let objects = || resolved.iter().flat_map(|resolved| &resolved.objects);
    let guarded: BTreeSet<_> = objects()
        .filter(|object| stamp::boundary_of(object).is_some())
        .filter_map(|o| o.uid.as_deref())
        .collect();
    let references = |object: &ObjectMeta| object.owner_references.clone().unwrap_or_default();
    let mut level: Vec<OwnerReference> = objects().flat_map(references).collect();

    let mut owners = BTreeSet::new();
    let mut visited = BTreeSet::new();
    for _ in 0..MAX_OWNER_DEPTH {
        let mut next_level = Vec::new();
        for reference in level {
            if guarded.contains(reference.uid.as_str()) || !visited.insert(reference.uid.clone()) {
                continue;
            }

            // An object whose kind is not served cannot be deleted.
            let Some((kind, is_namespaced)) = served_kind(client, &reference).await? else {
                continue;
            };

            let scope = is_namespaced.then_some(namespace);
            let api: Api<DynamicObject> = scope.map_or_else(
                || Api::all_with(client.clone(), &kind),
                |ns| Api::namespaced_with(client.clone(), ns, &kind),
            );
            let existing = get_owner(&api, &kind, &reference).await?;

            // An object behind another enforcing boundary can be deleted only by that lock's owner.
            let is_protected = |owner: &ObjectMeta| {
                stamp::boundary_of(owner).is_some() && stamp::is_enforced(owner)
            };
            let Some(owner) = existing.filter(|owner| !is_protected(&owner.metadata)) else {
                continue;
            };

            next_level.extend(references(&owner.metadata));
            owners.insert(OwnerObject {
                group: kind.group,
                plural: kind.plural,
                name: reference.name,
                is_namespaced,
            });
        }
        level = next_level;
    }

    if !level.is_empty() {
        return Err(StoreError::refused(format!(
            "a target has more than {MAX_OWNER_DEPTH} levels of owner references, which is more than the \
             operator checks"
        )));
    }
    Ok(owners.into_iter().collect())
}

/// Reads the object that a reference names; `None` if it is gone or was recreated.
async fn get_owner(
    api: &Api<DynamicObject>,
    kind: &ApiResource,
    reference: &OwnerReference,
) -> Result<Option<PartialObjectMeta<DynamicObject>>, StoreError> {
    match api.get_metadata_opt(&reference.name).await {
        Ok(existing) => {
            Ok(existing.filter(|owner| owner.metadata.uid.as_ref() == Some(&reference.uid)))
        }
        Err(kube::Error::Api(status)) if status.code == 403 => Err(StoreError::refused(format!(
            "the operator may not get {} {:?}, which owns a target: grant its ServiceAccount \
                         that permission, so that it can check which subjects can delete the target by \
                         garbage collection",
            kind.plural, reference.name
        ))),
        Err(error) => Err(api_error(
            format_args!("get {} {:?}", kind.plural, reference.name),
            &error,
        )),
    }
}

/// The kind that a reference names; `None` when the API server does not serve it.
async fn served_kind(
    client: &Client,
    reference: &OwnerReference,
) -> Result<Option<(ApiResource, bool)>, StoreError> {
    let (group, version) = reference
        .api_version
        .split_once('/')
        .unwrap_or(("", &reference.api_version));

    let Some(served) = served(client, group, version).await? else {
        return Ok(None);
    };

    let api_resource = served
        .iter()
        .find(|resource| resource.kind == reference.kind && !resource.name.contains('/'));
    let gvk = GroupVersionKind::gvk(group, version, &reference.kind);
    Ok(api_resource.map(|api_resource| {
        (
            ApiResource::from_gvk_with_plural(&gvk, &api_resource.name),
            api_resource.namespaced,
        )
    }))
}

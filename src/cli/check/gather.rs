//! Reads the CRDs, the operators' Deployments and heartbeats, their policies and their permissions.

use fencedlock_audit::scan;
use fencedlock_client::apiserver;
use fencedlock_core::api::crd;
use fencedlock_operator::{Scope, crd_drift, preflight, preflight::Requirements};
use fencedlock_rules::installation::{
    guard::{AdmissionGuard, GuardState},
    heartbeat::{DEPLOYMENT_SELECTOR, POLICIES_ANNOTATION},
};
use k8s_openapi::{
    api::apps::v1::Deployment,
    apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition,
};
use kube::{
    Api, Client, ResourceExt,
    api::{ApiResource, DynamicObject, GroupVersionKind, ListParams},
};

use super::findings::{CheckInput, Crd, InstalledOperator};
use crate::cli::{
    failure::Failure,
    read_error::ReadError,
    support::{
        heartbeats,
        heartbeats::{concerns, namespace_list},
    },
};

const OBJECTS_GUARD: &str = "ValidatingAdmissionPolicy/fencedlock-guard";

/// Reads the installation. A failed read becomes part of the result, unless the cluster does not answer at all.
pub(super) async fn gather(
    client: &Client,
    selected: Option<&String>,
) -> Result<CheckInput, Failure> {
    client.apiserver_version().await.map_err(|error| {
        Failure::Other(format!(
            "the cluster cannot be reached: {}",
            apiserver::error_message(&error)
        ))
    })?;

    let crds = crds(client).await?;
    let heartbeats = heartbeats::read(client).await.map(|mut all| {
        all.retain(|heartbeat| concerns(selected, &heartbeat.home, &heartbeat.namespaces));
        all
    });

    Ok(CheckInput {
        crds,
        heartbeats,
        releases: releases(client, selected).await,
    })
}

/// Compares each CRD of this version with the one in the cluster.
async fn crds(client: &Client) -> Result<Vec<Crd>, Failure> {
    let mut crds = Vec::new();
    for expected in crd::all().map_err(|error| Failure::Other(error.to_string()))? {
        let name = expected.name_any();
        let served = Api::<CustomResourceDefinition>::all(client.clone())
            .get_opt(&name)
            .await;
        let lacks =
            served.map(|served| served.map(|served| crd_drift::missing(&expected, &served)));
        crds.push(Crd {
            name,
            lacks: lacks.map_err(ReadError::from),
        });
    }
    Ok(crds)
}

/// The operators that the chart installed, and that run in the selected namespace or serve it.
async fn releases(
    client: &Client,
    selected: Option<&String>,
) -> Result<Vec<InstalledOperator>, ReadError> {
    let mut releases = Vec::new();
    for deployment in &deployments(client).await? {
        let home = deployment.namespace().unwrap_or_default();
        let namespaces = served_namespaces(deployment);
        if concerns(selected, &home, &namespaces) {
            releases.push(release(client, deployment, home, namespaces).await);
        }
    }
    Ok(releases)
}

/// The namespace and ServiceAccount of the operator that serves a namespace, if there is one.
pub(in crate::cli) async fn operator_of(
    client: &Client,
    namespace: &str,
) -> Result<Option<(String, String)>, ReadError> {
    let serving = deployments(client).await?.into_iter().find(|deployment| {
        let served = served_namespaces(deployment);
        served.is_empty() || served.iter().any(|name| name == namespace)
    });
    Ok(serving.and_then(|deployment| {
        Some((
            deployment.namespace()?,
            deployment.spec?.template.spec?.service_account_name?,
        ))
    }))
}

fn served_namespaces(deployment: &Deployment) -> Vec<String> {
    namespace_list(variable(deployment, "FENCEDLOCK_NAMESPACES").unwrap_or_default())
}

async fn deployments(client: &Client) -> Result<Vec<Deployment>, ReadError> {
    let params = ListParams::default().labels(DEPLOYMENT_SELECTOR);
    let deployments = Api::<Deployment>::all(client.clone())
        .list(&params)
        .await
        .map_err(|error| ReadError::Deployments(error.into()))?;
    Ok(deployments.items)
}

/// Describes an operator's Deployment, and tests its permissions and admission policies.
async fn release(
    client: &Client,
    deployment: &Deployment,
    home: String,
    namespaces: Vec<String>,
) -> InstalledOperator {
    let pod = deployment
        .spec
        .as_ref()
        .and_then(|spec| spec.template.spec.as_ref());
    let account = pod
        .and_then(|pod| pod.service_account_name.as_deref())
        .unwrap_or("default");

    let policies: Option<Vec<_>> = deployment
        .annotations()
        .get(POLICIES_ANNOTATION)
        .map(|list| {
            list.split(',')
                .filter(|policy| !policy.is_empty())
                .collect()
        });

    let scope = if namespaces.is_empty() {
        Scope::Cluster
    } else {
        Scope::Namespaces(namespaces.clone())
    };
    let requirements = Requirements {
        scope: &scope,
        election: variable(deployment, "FENCEDLOCK_ELECTION_NAMESPACE")
            .zip(variable(deployment, "FENCEDLOCK_ELECTION_LEASE")),
        has_guard: policies
            .as_ref()
            .is_some_and(|policies| policies.contains(&OBJECTS_GUARD)),
    };
    let missing_permissions =
        preflight::missing_permissions(client, Some((&home, account)), &requirements).await;

    let policy_faults = match &policies {
        Some(policies) => policy_faults(client, policies).await,
        None => Err(ReadError::PoliciesNotRecorded),
    };

    InstalledOperator {
        name: deployment.name_any(),
        home,
        namespaces,
        has_ready_pod: deployment
            .status
            .as_ref()
            .and_then(|status| status.ready_replicas)
            > Some(0),
        is_scaled_to_zero: deployment.spec.as_ref().and_then(|spec| spec.replicas) == Some(0),
        account: account.to_owned(),
        missing_permissions: missing_permissions.map_err(ReadError::from),
        policy_count: policies.map_or(0, |policies| policies.len()),
        policy_faults,
    }
}

/// The value of one of the operator's environment variables.
fn variable<'a>(deployment: &'a Deployment, name: &str) -> Option<&'a str> {
    let containers = &deployment.spec.as_ref()?.template.spec.as_ref()?.containers;
    let mut variables = containers
        .iter()
        .flat_map(|container| container.env.iter().flatten());
    variables
        .find(|variable| variable.name == name)?
        .value
        .as_deref()
}

/// Describes each policy or binding that is missing, and a guard of Kubernetes objects that refuses nothing.
async fn policy_faults(client: &Client, policies: &[&str]) -> Result<Vec<String>, ReadError> {
    let mut faults = Vec::new();
    for (kind, name) in policies.iter().filter_map(|policy| policy.split_once('/')) {
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(
            "admissionregistration.k8s.io",
            "v1",
            kind,
        ));
        let api = Api::<DynamicObject>::all_with(client.clone(), &resource);
        if api.get_metadata_opt(name).await?.is_none() {
            faults.push(format!("{kind} {name:?} is missing"));
        }
    }

    if faults.is_empty() && policies.contains(&OBJECTS_GUARD) {
        let guards = [AdmissionGuard::Objects { by_name: false }].into();
        match scan::installation::read(client, guards)
            .await
            .guards
            .into_values()
            .next()
        {
            Some(GuardState::NotInForce(_)) => {
                faults.push(
                    "a binding of the policy fencedlock-guard no longer denies writes".to_owned(),
                );
            }
            Some(GuardState::Unchecked(cause)) => return Err(ReadError::GuardUnchecked(cause)),
            Some(GuardState::InForce) | None => {}
        }
    }

    Ok(faults)
}

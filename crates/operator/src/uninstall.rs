//! Withdraws the operator's verdicts when its installation is deleted, because nothing would update them again.
//!
//! The operator watches its Deployment and acts at once, in [`run_until_uninstalled`]. But `helm uninstall`
//! deletes its permissions moments later, so the chart's hook then runs [`withdraw`] with permissions of its own.

use std::{fmt::Debug, pin::pin, str::FromStr, time::Duration};

use fencedlock_client::apiserver;
use fencedlock_core::{
    api::{BoundaryVerdict, FencedLock, Problem, Reason, WriteBoundary},
    util::text::{is_dns_label, is_dns_subdomain, truncate_to_seconds},
};
use fencedlock_rules::verdict::recorded::Withdrawal;
use futures::{StreamExt, future::join_all, stream};
use k8s_openapi::{
    api::{apps::v1::Deployment, core::v1::Namespace},
    jiff::Timestamp,
};
use kube::{
    Api, Client, Resource, ResourceExt,
    api::{ApiResource, DynamicObject, ListParams, ObjectMeta, PartialObjectMeta, PostParams},
    runtime::{WatchStreamExt, watcher::watch_object},
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::json;
use tokio::time::timeout;

use super::{error::is_not_found, run::Stopped, settings::Scope};

/// The timeout of the check at the end of an ordinary shutdown.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);
/// The time for all withdrawals, within the pod's grace period of 40 s.
const WITHDRAWAL_TIMEOUT: Duration = Duration::from_secs(25);
const MAX_CONCURRENT_WRITES: usize = 16;
const PAGE_SIZE: u32 = 100;
/// The number of writes of one status that may conflict with those of other replicas.
const MAX_ATTEMPTS: usize = 4;
const MESSAGE: &str = "the operator was uninstalled, so nothing tests the guards or admits a new owner: \
                       install it again, or remove the guards and delete this object";

/// A request that failed while verdicts were withdrawn.
#[derive(Debug, thiserror::Error)]
#[error("not all verdicts were withdrawn: {}", apiserver::error_message(.0))]
pub struct NotWithdrawn(Box<kube::Error>);

/// The Deployment that runs this operator.
#[derive(Clone, Debug)]
pub struct OwnDeployment {
    namespace: String,
    name: String,
}

impl FromStr for OwnDeployment {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.split_once('/')
            .filter(|(namespace, name)| is_dns_label(namespace) && is_dns_subdomain(name))
            .map(|(namespace, name)| Self {
                namespace: namespace.to_owned(),
                name: name.to_owned(),
            })
            .ok_or("expected NAMESPACE/NAME")
    }
}

/// Runs `operator` until it stops or its Deployment is deleted. Withdraws its verdicts if the Deployment or
/// its namespace was deleted. A restart, a rollout and a scale-down delete neither.
pub async fn run_until_uninstalled(
    client: &Client,
    deployment: &OwnDeployment,
    scope: &Scope,
    operator: impl Future<Output = Result<(), Stopped>>,
) -> Result<(), Stopped> {
    // The operator is dropped first, or it would restore the verdicts. It may stop at any point.
    let is_uninstalled = tokio::select! {
        () = deployment.wait_for_deletion(client) => true,
        result = operator => {
            result?;
            timeout(CHECK_TIMEOUT, deployment.is_deleted(client)).await.unwrap_or_default()
        }
    };

    if is_uninstalled {
        tracing::info!("the operator is being uninstalled, and withdraws its verdicts");
        match timeout(WITHDRAWAL_TIMEOUT, withdraw(client, scope)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!("{error}"),
            Err(_) => tracing::warn!("not all verdicts were withdrawn in time"),
        }
    }

    Ok(())
}

/// Whether the Deployment is being deleted together with its pods.
fn takes_pods_along(metadata: &ObjectMeta) -> bool {
    metadata.deletion_timestamp.is_some()
        && metadata
            .finalizers
            .iter()
            .flatten()
            .all(|finalizer| finalizer != "orphan")
}

impl OwnDeployment {
    fn api(&self, client: &Client) -> Api<PartialObjectMeta<Deployment>> {
        Api::namespaced(client.clone(), &self.namespace)
    }

    /// Never returns without the permission to watch the Deployment, or if it is missing from the start.
    async fn wait_for_deletion(&self, client: &Client) {
        let mut updates = pin!(watch_object(self.api(client), &self.name).default_backoff());
        let mut existed = false;
        while let Some(update) = updates.next().await {
            let Ok(deployment) = update else { continue };

            if existed
                && deployment
                    .as_ref()
                    .is_none_or(|deployment| takes_pods_along(&deployment.metadata))
            {
                return;
            }
            existed = deployment
                .is_some_and(|deployment| deployment.metadata.deletion_timestamp.is_none());
        }

        std::future::pending::<()>().await;
    }

    /// A failed read is no evidence. Kubernetes may stop a namespace's pods before it deletes the Deployments.
    async fn is_deleted(&self, client: &Client) -> bool {
        let deployments = self.api(client);
        let namespaces = Api::<Namespace>::all(client.clone());
        let named = ListParams::default().fields(&format!("metadata.name={}", self.name));
        let (deployments, namespace) = futures::join!(
            deployments.list(&named),
            namespaces.get_metadata(&self.namespace)
        );

        deployments.is_ok_and(|list| {
            list.iter()
                .all(|deployment| takes_pods_along(&deployment.metadata))
        }) || namespace.is_ok_and(|namespace| namespace.metadata.deletion_timestamp.is_some())
    }
}

/// Withdraws the verdicts of all locks and boundaries in the scope. A running operator would restore them.
///
/// # Errors
/// Returns the first failed request, after it has tried every other object.
pub async fn withdraw(client: &Client, scope: &Scope) -> Result<(), NotWithdrawn> {
    let since = truncate_to_seconds(Timestamp::now());
    let withdrawal = Withdrawal {
        reason: Reason::OperatorUninstalled,
        message: MESSAGE,
        since,
    };
    let lock = |lock: &mut FencedLock| withdraw_lock(&withdrawal, lock);
    let boundary = |boundary: &mut WriteBoundary| withdraw_boundary(&withdrawal, boundary);

    let namespaces = match scope {
        Scope::Cluster => vec![None],
        Scope::Namespaces(names) => names.iter().map(|name| Some(name.as_str())).collect(),
    };
    let results = join_all(namespaces.into_iter().map(async |namespace| {
        let (locks, boundaries) = futures::join!(
            update_all(client, namespace, &lock),
            update_all(client, namespace, &boundary)
        );
        locks.and(boundaries)
    }))
    .await;

    results
        .into_iter()
        .collect::<kube::Result<()>>()
        .map_err(|error| NotWithdrawn(Box::new(error)))
}

fn withdraw_lock(withdrawal: &Withdrawal<'_>, lock: &mut FencedLock) {
    if let Some(status) = &mut lock.status {
        status.valid_until = None;
        withdrawal.lock(status);
        if status.reason() == Some(Reason::OperatorUninstalled) {
            status.problems = uninstalled_problems();
        }
    }
}

/// Changes only a boundary with a good verdict.
fn withdraw_boundary(withdrawal: &Withdrawal<'_>, boundary: &mut WriteBoundary) {
    let status = boundary.status.as_mut();
    if let Some(status) =
        status.filter(|status| status.verdict >= Some(BoundaryVerdict::RiskAccepted))
    {
        withdrawal.boundary(status);
        // The next operator must not trust it, because the guard may change while none is watching.
        status.proof = None;
        status.problems = uninstalled_problems();
    }
}

fn uninstalled_problems() -> Vec<Problem> {
    vec![Problem::new(Reason::OperatorUninstalled, MESSAGE)]
}

/// Applies `change` to the status of each object. Continues after a failed write, and returns its error.
async fn update_all<K>(
    client: &Client,
    namespace: Option<&str>,
    change: &impl Fn(&mut K),
) -> kube::Result<()>
where
    K: Resource<DynamicType = ()> + Clone + Debug + PartialEq + Serialize + DeserializeOwned,
{
    // Untyped, so that one malformed object does not hide the others.
    let resource = ApiResource::erase::<K>(&());
    let api = |namespace: Option<&str>| match namespace {
        Some(namespace) => {
            Api::<DynamicObject>::namespaced_with(client.clone(), namespace, &resource)
        }
        None => Api::all_with(client.clone(), &resource),
    };

    let mut params = ListParams::default().limit(PAGE_SIZE);
    let mut outcome = Ok(());
    loop {
        let page = match api(namespace).list(&params).await {
            // The CRD was deleted with the release.
            Err(error) if is_not_found(&error) => return outcome,
            result => result?,
        };

        let writes = stream::iter(page.items)
            .map(|object| update(api(object.namespace().as_deref()), object, change));
        let results: Vec<_> = writes
            .buffer_unordered(MAX_CONCURRENT_WRITES)
            .collect()
            .await;
        outcome = results.into_iter().fold(outcome, Result::and);

        match page.metadata.continue_.filter(|token| !token.is_empty()) {
            Some(token) => params = params.continue_token(&token),
            None => return outcome,
        }
    }
}

/// Changes one status by compare-and-swap.
async fn update<K>(
    api: Api<DynamicObject>,
    mut object: DynamicObject,
    change: &impl Fn(&mut K),
) -> kube::Result<()>
where
    K: Clone + PartialEq + Serialize + DeserializeOwned,
{
    let name = object.name_any();
    let mut attempts = 0;
    loop {
        // A malformed object has no good verdict.
        let Ok(before) = serde_json::from_value::<K>(json!(object)) else {
            return Ok(());
        };

        let mut after = before.clone();
        change(&mut after);
        if after == before {
            return Ok(());
        }

        object.data["status"] = json!(after)["status"].take();
        attempts += 1;
        match api
            .replace_status(&name, &PostParams::default(), &object)
            .await
        {
            Err(kube::Error::Api(status)) if status.is_conflict() && attempts < MAX_ATTEMPTS => {
                let Some(current) = api.get_opt(&name).await? else {
                    return Ok(());
                };
                object = current;
            }
            Err(error) if is_not_found(&error) => return Ok(()),
            result => return result.map(drop),
        }
    }
}

//! Reads the pods and logs that show whether mode Enforce is safe for a controller. It uses the caller's
//! permissions, because the operator may read no log.

use std::collections::BTreeMap;

use fencedlock_catalog::systems::catalog;
use fencedlock_client::apiserver;
use fencedlock_core::api::{FencedLock, ServiceAccountBoundary, WriteBoundary};
use fencedlock_rules::observe::trial::{ContainerLog, PodLog, Trial};
use futures::future::{join_all, try_join_all};
use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use kube::{Api, Client, ResourceExt, api::LogParams};

/// The number of standbys whose logs are read. All replicas run the same code.
const MAX_STANDBYS: usize = 3;
/// More than the size at which the kubelet rotates a log by default.
const MAX_LOG_BYTES: i64 = 16 << 20;
const LOG_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(10);

/// The reason why a trial, or a log in it, cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum TrialError {
    #[error("the lock has no owner: start the controller")]
    NoOwner,
    #[error("the ServiceAccount's pods cannot be listed ({})", apiserver::error_message(.0))]
    PodsNotListed(Box<kube::Error>),
    #[error("the owner's pod is not running: wait until another pod leads")]
    OwnerNotRunning,
    #[error("the owner's pod has no creation time")]
    NoCreationTime,
    #[error("{}", apiserver::error_message(.0))]
    LogNotRead(Box<kube::Error>),
    #[error("no answer within {LOG_TIMEOUT:?}")]
    LogTimedOut,
}

/// The trial of each ServiceAccount boundary in mode Observe, or why there is none, by the boundary's name.
pub async fn gather(
    client: &Client,
    lock: &FencedLock,
    boundaries: &[WriteBoundary],
) -> BTreeMap<String, Result<Trial, TrialError>> {
    let mut trials = BTreeMap::new();
    for boundary in boundaries
        .iter()
        .filter(|boundary| boundary.spec.observes())
    {
        if let Some(account) = boundary.spec.account_settings() {
            trials.insert(boundary.name_any(), read(client, lock, account).await);
        }
    }
    trials
}

async fn read(
    client: &Client,
    lock: &FencedLock,
    account: &ServiceAccountBoundary,
) -> Result<Trial, TrialError> {
    let lease = lock.spec.coordinator.lease.as_ref();
    let namespace = lease
        .and_then(|lease| lease.pod_namespace.clone())
        .or_else(|| lock.namespace())
        .unwrap_or_default();

    let status = lock.status.as_ref();
    let grant = status.and_then(|status| status.grant.as_ref());
    let term = &grant.ok_or(TrialError::NoOwner)?.term;

    let api = Api::<Pod>::namespaced(client.clone(), &namespace);
    let running = format!(
        "spec.serviceAccountName={},status.phase!=Succeeded,status.phase!=Failed",
        account.name
    );
    let pods = apiserver::list_pods(&api, &running)
        .await
        .map_err(|error| TrialError::PodsNotListed(Box::new(error)))?;

    let owner = pods.iter().find(|pod| pod.metadata.uid == term.pod_uid);
    let owner = owner.ok_or(TrialError::OwnerNotRunning)?;

    // The log of a former owner has its writes between its election and its grant.
    let has_led = |pod: &Pod| {
        let mut former = status.iter().flat_map(|status| &status.recent_owners);
        pod.metadata.uid == term.pod_uid
            || former.any(|former| Some(&former.pod_uid) == pod.metadata.uid.as_ref())
    };
    let standbys = pods
        .iter()
        .filter(|pod| !has_led(pod) && pod.metadata.deletion_timestamp.is_none());

    let images: Vec<_> = owner
        .spec
        .iter()
        .flat_map(|spec| &spec.containers)
        .filter_map(|container| container.image.clone())
        .collect();
    let controllers = catalog().controllers(&images, lease.map(|lease| lease.name.as_str()));

    Ok(Trial {
        missing_exceptions: controllers
            .iter()
            .flat_map(|controller| {
                controller.missing_exceptions(&namespace, &account.name, &account.exceptions)
            })
            .collect(),
        owner: logs(&api, owner).await,
        owner_created: owner
            .creation_timestamp()
            .ok_or(TrialError::NoCreationTime)?
            .0,
        elected: term.acquire_time,
        standbys: join_all(standbys.take(MAX_STANDBYS).map(|pod| logs(&api, pod))).await,
    })
}

/// Reads the log of each container that has started. Init containers and sidecars write as the account too.
async fn logs(api: &Api<Pod>, pod: &Pod) -> PodLog {
    let name = pod.name_any();
    let has_started = |container: &&ContainerStatus| {
        container.restart_count > 0
            || container
                .state
                .as_ref()
                .is_some_and(|state| state.waiting.is_none())
    };

    let statuses = pod.status.iter().flat_map(|status| {
        status
            .init_container_statuses
            .iter()
            .chain(&status.container_statuses)
    });
    let reads = statuses
        .flatten()
        .filter(has_started)
        .map(|container| log(api, &name, container));

    let containers = try_join_all(reads).await.map_err(|error| error.to_string());
    PodLog { name, containers }
}

async fn log(
    api: &Api<Pod>,
    pod: &str,
    container: &ContainerStatus,
) -> Result<ContainerLog, TrialError> {
    // The kubelet serves the log of the last run while a container waits for its restart.
    let started = container
        .state
        .iter()
        .chain(&container.last_state)
        .find_map(|state| {
            let running = state
                .running
                .as_ref()
                .and_then(|running| running.started_at.as_ref());
            running
                .or_else(|| state.terminated.as_ref()?.started_at.as_ref())
                .map(|at| at.0)
        });

    let params = LogParams {
        container: Some(container.name.clone()),
        timestamps: true,
        limit_bytes: Some(MAX_LOG_BYTES),
        ..LogParams::default()
    };

    match tokio::time::timeout(LOG_TIMEOUT, api.logs(pod, &params)).await {
        Ok(Ok(text)) => Ok(ContainerLog::parse(&text, started)),
        Ok(Err(error)) => Err(TrialError::LogNotRead(Box::new(error))),
        Err(_) => Err(TrialError::LogTimedOut),
    }
}

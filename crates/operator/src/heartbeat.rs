//! Renews a Lease while this replica works, so that `status`, `ui` and `audit --cluster` can tell that an
//! operator is running. Nothing else depends on it.

use std::time::Duration;

use fencedlock_client::apiserver;
use fencedlock_core::api::subject::parse_service_account;
use fencedlock_rules::installation::heartbeat;
use fencedlock_store::{OperatorIdentity, StoreError};
use k8s_openapi::{
    api::coordination::v1::{Lease, LeaseSpec},
    apimachinery::pkg::apis::meta::v1::MicroTime,
    jiff::Timestamp,
};
use kube::{
    Api, Client, ResourceExt,
    api::{Patch, PatchParams},
};
use tokio::{
    sync::{OnceCell, watch},
    time::{sleep, timeout},
};

use super::settings::{Scope, Settings, replica_name};

/// The interval between renewals, and the timeout of each.
const INTERVAL: Duration = Duration::from_secs(8);
/// Outlasts a leader's crash and the election of the next. The Lease is never released, so that a restart is
/// not reported as an outage.
const DURATION_SECONDS: i32 = 30;

/// Why the heartbeat was not renewed.
#[derive(Debug, thiserror::Error)]
enum RenewalError {
    /// The operator's own user, and so its namespace, could not be read.
    #[error(transparent)]
    Identity(#[from] StoreError),
    #[error("{}", apiserver::error_message(.0))]
    Request(#[from] kube::Error),
}

/// Renews the heartbeat whenever this replica leads. Replicas that serve the same namespaces share it.
pub(crate) async fn run(client: Client, settings: Settings, mut is_leader: watch::Receiver<bool>) {
    let home = OnceCell::new();
    let mut last_failure = None;

    while is_leader.wait_for(|leads| *leads).await.is_ok() {
        let renewal = async {
            let home = home
                .get_or_try_init(|| home_namespace(&client, &settings))
                .await?;
            renew(&Api::namespaced(client.clone(), home), &settings).await
        };
        let failure = match timeout(INTERVAL, renewal).await {
            Ok(result) => result.err().map(|error| error.to_string()),
            Err(_) => continue,
        };

        if let Some(cause) = failure.as_ref().filter(|_| failure != last_failure) {
            tracing::warn!(
                "the heartbeat could not be renewed, so fencedlock status cannot tell that this operator is \
                 running: {cause}"
            );
        }

        last_failure = failure;
        sleep(INTERVAL).await;
    }
}

/// The namespace of the operator's ServiceAccount, or else that of its election or its kubeconfig context.
pub(super) async fn home_namespace(
    client: &Client,
    settings: &Settings,
) -> Result<String, StoreError> {
    let user = OperatorIdentity::read(client).await?.user;

    let of_account = parse_service_account(&user).map(|(namespace, _)| namespace);
    let of_election = settings
        .election
        .as_ref()
        .map(|election| election.namespace.as_str());

    Ok(of_account
        .or(of_election)
        .unwrap_or_else(|| client.default_namespace())
        .to_owned())
}

async fn renew(api: &Api<Lease>, settings: &Settings) -> Result<(), RenewalError> {
    let namespaces = match &settings.scope {
        Scope::Cluster => &[][..],
        Scope::Namespaces(names) => names,
    };

    // Readers match the holder with that of the election's Lease.
    let holder = settings
        .election
        .as_ref()
        .map_or_else(replica_name, |election| election.identity.clone());
    let spec = LeaseSpec {
        holder_identity: Some(holder),
        lease_duration_seconds: Some(DURATION_SECONDS),
        renew_time: Some(MicroTime(Timestamp::now())),
        ..LeaseSpec::default()
    };
    let lease = Lease {
        metadata: heartbeat::metadata(namespaces),
        spec: Some(spec),
    };

    let params = PatchParams::apply("fencedlock").force();
    api.patch(&lease.name_any(), &params, &Patch::Apply(&lease))
        .await?;
    Ok(())
}

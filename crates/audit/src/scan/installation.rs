//! Reads the operators' heartbeats and the objects of admission guards.

use std::{collections::BTreeSet, time::Duration};

use fencedlock_client::{apiserver, lease::dated_lease::DatedLease};
use fencedlock_core::api::OPERATOR_ELECTION_LABEL;
use fencedlock_rules::installation::{
    Installation,
    guard::{AdmissionGuard, GuardObjects, PartKind},
    heartbeat::{self, OperatorLease},
};
use futures::{StreamExt, stream};
use k8s_openapi::api::{
    admissionregistration::v1::{ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding},
    authorization::v1::{SelfSubjectRulesReview, SelfSubjectRulesReviewSpec},
    coordination::v1::Lease,
    rbac::v1::{Role, RoleBinding},
};
use kube::{
    Api, Client,
    api::{ApiResource, DynamicObject, ListParams, PostParams},
};
use serde_json::{Value, json};
use tokio::time::timeout;

const MAX_CONCURRENT_REQUESTS: usize = 8;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

/// The reason why a part of the installation cannot be read.
#[derive(Debug, thiserror::Error)]
enum PartError {
    #[error(
        "you lack the permission to read its heartbeat, or it has sent none. Ask for one of your groups in the \
         chart's rbac.heartbeatGroups"
    )]
    HeartbeatForbidden,
    #[error(
        "you lack the permission to list {plural} cluster-wide. Ask for a ClusterRoleBinding to the chart's \
         ClusterRole fencedlock-view or fencedlock-audit, if you may see the locks of all namespaces"
    )]
    Forbidden { plural: String },
    #[error("{plural} cannot be listed: {}", apiserver::error_message(source))]
    Request {
        plural: String,
        source: Box<kube::Error>,
    },
    #[error("the request for {plural} timed out")]
    TimedOut { plural: String },
}

/// Reads the state of the operators and of these guards. A failed read becomes part of the result.
pub async fn read(client: &Client, guards: BTreeSet<AdmissionGuard>) -> Installation {
    let (leases, objects) = futures::join!(operator_leases(client), guard_objects(client, &guards));
    let guards = guards
        .into_iter()
        .map(|guard| (guard.clone(), guard.state(&objects)))
        .collect();
    Installation {
        leases: leases.map_err(|error| error.to_string()),
        guards,
    }
}

async fn operator_leases(client: &Client) -> Result<Vec<OperatorLease>, PartError> {
    let leases = listed("leases", readable_leases(client)).await?;
    let operators = leases
        .iter()
        .map(|dated| OperatorLease::new(&dated.lease, dated.expired_at()));

    Ok(operators.collect())
}

/// Lists the Leases of all operators, or else the heartbeats that the caller may list by name.
async fn readable_leases(client: &Client) -> kube::Result<Vec<DatedLease>> {
    let api = Api::<Lease>::all(client.clone());
    let forbidden = match DatedLease::list(&api, OPERATOR_ELECTION_LABEL).await {
        Err(kube::Error::Api(status)) if status.code == 403 => kube::Error::Api(status),
        result => return result,
    };

    let mut leases = Vec::new();
    for name in heartbeat_names(client).await.unwrap_or_default() {
        let params = ListParams::default()
            .labels(OPERATOR_ELECTION_LABEL)
            .fields(&format!("metadata.name={name}"));
        leases.extend(DatedLease::list_with(&api, &params).await?);
    }

    if leases.is_empty() {
        Err(forbidden)
    } else {
        Ok(leases)
    }
}

/// Finds the heartbeats in the caller's permissions. Their names depend on the namespaces that are served.
async fn heartbeat_names(client: &Client) -> kube::Result<BTreeSet<String>> {
    let spec = SelfSubjectRulesReviewSpec {
        namespace: Some(client.default_namespace().to_owned()),
    };
    let review = SelfSubjectRulesReview {
        spec,
        ..SelfSubjectRulesReview::default()
    };

    let api = Api::<SelfSubjectRulesReview>::all(client.clone());
    let status = api.create(&PostParams::default(), &review).await?.status;

    let rules = status.into_iter().flat_map(|status| status.resource_rules);
    let listable = rules.filter(|rule| rule.verbs.iter().any(|verb| verb == "list"));
    let names = listable.filter_map(|rule| rule.resource_names).flatten();
    Ok(names
        .filter(|name| name.starts_with(heartbeat::NAME_PREFIX))
        .collect())
}

async fn guard_objects(client: &Client, guards: &BTreeSet<AdmissionGuard>) -> GuardObjects {
    let mut objects = GuardObjects::new();
    loop {
        let unread: BTreeSet<_> = guards
            .iter()
            .flat_map(|guard| guard.unread(&objects))
            .collect();
        if unread.is_empty() {
            return objects;
        }

        let reads = stream::iter(unread).map(|(kind, name)| async move {
            let found = named(client, kind, &name).await;
            ((kind, name), found.map_err(|error| error.to_string()))
        });
        objects.extend(
            reads
                .buffer_unordered(MAX_CONCURRENT_REQUESTS)
                .collect::<Vec<_>>()
                .await,
        );
    }
}

/// Lists the objects of one name in all namespaces. RBAC can permit that for single names.
async fn named(client: &Client, kind: PartKind, name: &str) -> Result<Vec<Value>, PartError> {
    let resource = match kind {
        PartKind::ValidatingAdmissionPolicy => ApiResource::erase::<ValidatingAdmissionPolicy>(&()),
        PartKind::ValidatingAdmissionPolicyBinding => {
            ApiResource::erase::<ValidatingAdmissionPolicyBinding>(&())
        }
        PartKind::Role => ApiResource::erase::<Role>(&()),
        PartKind::RoleBinding => ApiResource::erase::<RoleBinding>(&()),
    };

    let api = Api::<DynamicObject>::all_with(client.clone(), &resource);
    let params = ListParams::default().fields(&format!("metadata.name={name}"));
    Ok(listed(&resource.plural, api.list(&params))
        .await?
        .iter()
        .map(|object| json!(object))
        .collect())
}

/// Waits for a list, and classifies its failure.
async fn listed<T>(
    plural: &str,
    request: impl Future<Output = kube::Result<T>>,
) -> Result<T, PartError> {
    let plural = plural.to_owned();
    match timeout(REQUEST_TIMEOUT, request).await {
        Ok(Ok(list)) => Ok(list),
        Ok(Err(kube::Error::Api(status))) if status.code == 403 && plural == "leases" => {
            Err(PartError::HeartbeatForbidden)
        }
        Ok(Err(kube::Error::Api(status))) if status.code == 403 => {
            Err(PartError::Forbidden { plural })
        }
        Ok(Err(error)) => Err(PartError::Request {
            plural,
            source: Box::new(error),
        }),
        Err(_) => Err(PartError::TimedOut { plural }),
    }
}

//! Checks the operator's RBAC permissions and CRDs, for `fencedlock check` and `operator --check`. A
//! running operator instead reports a missing permission on each lock that needs it.

use fencedlock_client::apiserver;
use fencedlock_core::{
    api::{FencedLock, Identity, WriteBoundary},
    epoch::{mint, reserve},
};
use k8s_openapi::api::authorization::v1::{
    ResourceAttributes, SelfSubjectAccessReview, SelfSubjectAccessReviewSpec, SubjectAccessReview,
    SubjectAccessReviewSpec,
};
use kube::{
    Api, Client,
    api::{ListParams, PostParams},
};

use super::{
    error::ApiRequest,
    served_crds::ServedCrds,
    settings::{Election, Scope},
};

/// An RBAC permission: verb, API group, resource, subresource and resource name.
pub type RequiredPermission<'a> = (&'static str, &'a str, &'a str, &'a str, &'a str);

/// The permissions that the operator needs in each scope, as the chart grants them.
const PERMISSIONS: [RequiredPermission<'static>; 12] = [
    ("get", "fencedlock.dev", "fencedlocks", "", ""),
    ("list", "fencedlock.dev", "fencedlocks", "", ""),
    ("watch", "fencedlock.dev", "fencedlocks", "", ""),
    ("get", "fencedlock.dev", "writeboundaries", "", ""),
    ("list", "fencedlock.dev", "writeboundaries", "", ""),
    ("watch", "fencedlock.dev", "writeboundaries", "", ""),
    ("update", "fencedlock.dev", "fencedlocks", "status", ""),
    ("update", "fencedlock.dev", "writeboundaries", "status", ""),
    ("get", "coordination.k8s.io", "leases", "", ""),
    ("list", "coordination.k8s.io", "leases", "", ""),
    ("watch", "coordination.k8s.io", "leases", "", ""),
    ("create", "events.k8s.io", "events", "", ""),
];

/// The verbs that the operator needs on each ConfigMap that reserves epochs. A server-side apply creates it.
const RESERVATION_VERBS: [&str; 4] = ["get", "update", "create", "patch"];

/// The main cluster-wide permissions that the operator needs to prove the guard of Kubernetes objects.
const GUARD_PERMISSIONS: [RequiredPermission<'static>; 2] = [
    (
        "get",
        "admissionregistration.k8s.io",
        "validatingadmissionpolicies",
        "",
        "fencedlock-guard",
    ),
    (
        "get",
        "admissionregistration.k8s.io",
        "validatingadmissionpolicybindings",
        "",
        "fencedlock-guard",
    ),
];

/// The resources that the operator lists and watches in the whole cluster, to find bypasses of that guard.
const RBAC_RESOURCES: [&str; 4] = [
    "roles",
    "rolebindings",
    "clusterroles",
    "clusterrolebindings",
];

/// The settings that determine which permissions an operator needs.
pub struct Requirements<'a> {
    pub scope: &'a Scope,
    /// The namespace and name of the election's Lease.
    pub election: Option<(&'a str, &'a str)>,
    /// Whether the guard of Kubernetes objects is installed.
    pub has_guard: bool,
}

/// Returns one message for each missing or outdated CRD, and for each of the operator's permissions that the client lacks.
///
/// # Errors
/// If a request to the API server fails.
pub async fn check(
    client: &Client,
    scope: &Scope,
    election: Option<&Election>,
) -> Result<Vec<String>, kube::Error> {
    let mut missing = Vec::new();
    for (kind, listed) in [
        (
            "fencedlocks",
            is_served(
                Api::<FencedLock>::all(client.clone())
                    .list(&ListParams::default().limit(1))
                    .await,
            )?,
        ),
        (
            "writeboundaries",
            is_served(
                Api::<WriteBoundary>::all(client.clone())
                    .list(&ListParams::default().limit(1))
                    .await,
            )?,
        ),
    ] {
        if !listed {
            missing.push(format!(
                "{kind}.fencedlock.dev is not installed: apply the CustomResourceDefinitions (fencedlock \
                 crds)"
            ));
        }
    }

    let served = ServedCrds::new(client.clone()).read().await?;
    missing.extend(served.into_iter().flat_map(|state| state.problems()));

    let election = election.map(|election| (election.namespace.as_str(), election.name.as_str()));
    let denied = missing_permissions(
        client,
        None,
        &Requirements {
            scope,
            election,
            has_guard: false,
        },
    )
    .await?;
    missing.extend(
        denied
            .iter()
            .map(|denied| format!("the operator {denied}: grant it that permission")),
    );
    Ok(missing)
}

/// Describes each permission that the ServiceAccount `(namespace, name)` lacks, or without one, the client.
pub async fn missing_permissions(
    client: &Client,
    account: Option<(&str, &str)>,
    &Requirements {
        scope,
        election,
        has_guard,
    }: &Requirements<'_>,
) -> Result<Vec<String>, kube::Error> {
    let everywhere = [String::new()];
    let namespaces = match scope {
        Scope::Cluster => &everywhere[..],
        Scope::Namespaces(names) => names,
    };

    let reservations = reservation_names();

    let mut needed: Vec<(&str, RequiredPermission<'_>)> = namespaces
        .iter()
        .flat_map(|n| PERMISSIONS.map(|permission| (n.as_str(), permission)))
        .collect();

    if let Some((namespace, name)) = election {
        // Without these permissions no replica can become the leader.
        let permissions = [("create", ""), ("get", name), ("update", name)];
        needed
            .extend(permissions.map(|(verb, name)| {
                (namespace, (verb, "coordination.k8s.io", "leases", "", name))
            }));
    }

    if has_guard {
        needed.extend(GUARD_PERMISSIONS.map(|permission| ("", permission)));
        for verb in ["list", "watch"] {
            needed.extend(
                RBAC_RESOURCES
                    .map(|resource| ("", (verb, "rbac.authorization.k8s.io", resource, "", ""))),
            );
        }
    }

    for namespace in namespaces {
        for name in &reservations {
            needed.extend(RESERVATION_VERBS.map(|verb| {
                (
                    namespace.as_str(),
                    (verb, "", "configmaps", "", name.as_str()),
                )
            }));
        }
    }

    let mut missing = denied(client, account, needed).await?;
    let pods = namespaces.iter().flat_map(|n| {
        ["get", "list", "watch"].map(|verb| (n.as_str(), (verb, "", "pods", "", "")))
    });
    let missing_pods = denied(client, account, pods.collect()).await?;
    if !missing_pods.is_empty() && (has_guard || needs_pods(client, namespaces).await) {
        missing.extend(missing_pods);
    }
    Ok(missing)
}

/// The ConfigMaps that reserve epochs: the first, and its overflow in namespaces with very many locks.
fn reservation_names() -> Vec<String> {
    [mint::RESERVATIONS.to_owned()]
        .into_iter()
        .chain(reserve::overflow_names())
        .collect()
}

/// Describes those of the permissions that are not granted. Each comes with its namespace.
async fn denied(
    client: &Client,
    account: Option<(&str, &str)>,
    needed: Vec<(&str, RequiredPermission<'_>)>,
) -> Result<Vec<String>, kube::Error> {
    let mut missing = Vec::new();
    for (namespace, permission) in needed {
        if !is_allowed(client, account, namespace, &permission).await? {
            missing.push(format!("may not {}", describe(namespace, &permission)));
        }
    }
    Ok(missing)
}

/// Whether the owner of any lock is looked up as a pod. Also true if the locks cannot be listed.
async fn needs_pods(client: &Client, namespaces: &[String]) -> bool {
    let has_pod = |lock: &FencedLock| {
        lock.spec
            .coordinator
            .lease
            .as_ref()
            .is_some_and(|lease| lease.identity == Identity::Auto)
    };

    for namespace in namespaces {
        let api = match namespace.as_str() {
            "" => Api::all(client.clone()),
            namespace => Api::namespaced(client.clone(), namespace),
        };
        match apiserver::list_all(&api, ListParams::default()).await {
            Ok(locks) if !locks.iter().any(has_pod) => {}
            _ => return true,
        }
    }

    false
}

/// Whether the API server serves the kind. A 403 response is no evidence that the CRD is missing.
fn is_served<T>(listing: kube::Result<T>) -> Result<bool, kube::Error> {
    match listing {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(false),
        Err(kube::Error::Api(status)) if status.code == 403 => Ok(true),
        // A malformed object still shows that the kind is served.
        Ok(_) | Err(kube::Error::SerdeError(_)) => Ok(true),
        Err(error) => Err(error),
    }
}

fn attributes(
    namespace: &str,
    (verb, group, resource, subresource, name): &RequiredPermission<'_>,
) -> ResourceAttributes {
    let text = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    ResourceAttributes {
        verb: text(verb),
        group: text(group),
        resource: text(resource),
        subresource: text(subresource),
        name: text(name),
        namespace: text(namespace),
        ..ResourceAttributes::default()
    }
}

/// Asks whether the ServiceAccount `(home, account)` has a permission, by itself or through one of its groups.
pub fn access_review(
    (home, account): (&str, &str),
    namespace: &str,
    permission: &RequiredPermission<'_>,
) -> SubjectAccessReviewSpec {
    let own_group = format!("system:serviceaccounts:{home}");
    let groups = [
        "system:authenticated",
        "system:serviceaccounts",
        own_group.as_str(),
    ];

    SubjectAccessReviewSpec {
        user: Some(format!("system:serviceaccount:{home}:{account}")),
        groups: Some(groups.map(str::to_owned).into()),
        resource_attributes: Some(attributes(namespace, permission)),
        ..SubjectAccessReviewSpec::default()
    }
}

async fn is_allowed(
    client: &Client,
    account: Option<(&str, &str)>,
    namespace: &str,
    permission: &RequiredPermission<'_>,
) -> Result<bool, kube::Error> {
    if let Some(account) = account {
        let spec = access_review(account, namespace, permission);
        let review = SubjectAccessReview {
            spec,
            ..SubjectAccessReview::default()
        };
        let response = Api::<SubjectAccessReview>::all(client.clone())
            .create(&PostParams::default(), &review)
            .await?;
        return Ok(response.status.is_some_and(|status| status.allowed));
    }

    let spec = SelfSubjectAccessReviewSpec {
        resource_attributes: Some(attributes(namespace, permission)),
        ..SelfSubjectAccessReviewSpec::default()
    };
    let review = SelfSubjectAccessReview {
        spec,
        ..SelfSubjectAccessReview::default()
    };

    let response = Api::<SelfSubjectAccessReview>::all(client.clone())
        .create(&PostParams::default(), &review)
        .await?;
    Ok(response.status.is_some_and(|status| status.allowed))
}

fn describe(
    namespace: &str,
    (verb, group, resource, subresource, name): &RequiredPermission<'_>,
) -> String {
    let mut target = (*resource).to_owned();
    if !group.is_empty() {
        target = format!("{target}.{group}");
    }
    if !subresource.is_empty() {
        target = format!("{target}/{subresource}");
    }
    if !name.is_empty() {
        target = format!("{target} {name:?}");
    }

    ApiRequest {
        verb,
        resource: &target,
        namespace,
        name: "",
    }
    .permission()
}

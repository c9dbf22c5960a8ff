//! Reads which objects the ServiceAccount of a lock's owner may write.

use std::collections::{BTreeSet, HashMap};

use fencedlock_client::apiserver;
use fencedlock_core::{
    api::{FencedLock, KubernetesBoundary, KubernetesTarget, subject::Subject},
    epoch::Holder,
    util::text::shorten,
};
use fencedlock_rules::{
    access::rbac::RbacPermission,
    coverage::{self, GuardId, Permissions, Writable},
};
use fencedlock_store::StoreError;
use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, Client,
    api::{DynamicObject, ListParams, PartialObjectMeta},
};

use super::{
    api_servers::api_error,
    backend::KubernetesState,
    bypass::{
        evaluate::is_named, gather::pod_service_account, platform, rbac::Rbac, scope::RbacScope,
    },
    cluster_exemptions,
    rbac_watch::RbacCheck,
    stamp, targets,
};

/// The number of ServiceAccounts that `status.coverage.writers` holds.
const MAX_ACCOUNTS: usize = 32;

/// The facts about a lock's owners that determine which ServiceAccounts are checked.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct LockOwners {
    lease: String,
    pod_namespace: Option<String>,
    /// The identity of the current or revoked owner, and the UID of its pod.
    current: Option<(Holder, Option<String>)>,
    /// The UIDs of the pods of former owners. Some of these pods may be gone.
    former_pods: Vec<String>,
}

impl LockOwners {
    pub(crate) fn from_lock(lock: &FencedLock) -> Self {
        let (Some(lease), Some(status)) = (&lock.spec.coordinator.lease, &lock.status) else {
            return Self::default();
        };
        let granted = status
            .grant
            .as_ref()
            .map(|grant| (grant.holder.clone(), grant.term.pod_uid.clone()));
        let revoked = status
            .revoked
            .as_ref()
            .map(|revoked| (revoked.holder.clone(), revoked.term.pod_uid.clone()));

        Self {
            lease: lease.name.clone(),
            pod_namespace: lease.pod_namespace.clone(),
            current: granted.or(revoked),
            former_pods: status
                .recent_owners
                .iter()
                .map(|owner| owner.pod_uid.clone())
                .collect(),
        }
    }
}

/// Reads the RBAC permissions of the owners' ServiceAccounts in all namespaces. `previous` are the accounts
/// of the last read, as `namespace/name`: they count while no owner's pod exists, and while that of a former
/// owner does.
pub(crate) async fn read(
    client: &Client,
    shared: &KubernetesState,
    boundary @ (namespace, _): (&str, &str),
    spec: &KubernetesBoundary,
    owners: &LockOwners,
    previous: Vec<String>,
) -> Result<Permissions, StoreError> {
    let is_not_a_pod = matches!(owners.current, Some((_, None)));
    let pod_namespace = owners.pod_namespace.as_deref().unwrap_or(namespace);
    let mut accounts = match current_account(client, pod_namespace, owners).await? {
        Some(account) => Ok(vec![account]),
        None if !is_not_a_pod && !previous.is_empty() => Ok(previous.clone()),
        None => read_possible_owners(client, shared, boundary, spec, owners).await?,
    };

    if let Ok(accounts) = &mut accounts {
        for account in previous {
            if !accounts.contains(&account) && has_former_owner(client, &account, owners).await? {
                accounts.push(account);
            }
        }
        accounts.sort();
    }

    let (writers, writable) = match accounts {
        Ok(accounts) if accounts.len() > MAX_ACCOUNTS => (
            Vec::new(),
            Err(format!(
                "more than {MAX_ACCOUNTS} accounts may own the lock"
            )),
        ),
        Ok(accounts) => (
            accounts.clone(),
            Ok(writable_by(client, shared, boundary, accounts).await?),
        ),
        Err(reason) => (Vec::new(), Err(reason)),
    };
    let writable = writable.map_err(|reason| {
        format!(
            "{reason}. Run the worker in a pod whose name is its identity, or accept WritesNotCovered \
                 in spec.riskAcceptance.covers"
        )
    });

    let exempt = cluster_exemptions::read(client)
        .await?
        .into_iter()
        .filter_map(|exempt| exempt.user.or(exempt.group));
    let exempt = exempt
        .map(|subject| format!("{subject} (in the chart)"))
        .collect();

    Ok(Permissions {
        scope: "Kubernetes API (RBAC, all namespaces)".to_owned(),
        writers,
        writable,
        exempt,
    })
}

/// Evaluates [`possible_owners`] for the current RBAC, and has the RBAC watch report when the result changes.
async fn read_possible_owners(
    client: &Client,
    shared: &KubernetesState,
    boundary @ (namespace, _): (&str, &str),
    spec: &KubernetesBoundary,
    owners: &LockOwners,
) -> Result<Result<Vec<String>, String>, StoreError> {
    let mut scope = RbacScope::default();
    scope.add_namespace(namespace);
    let rbac = shared.rbac.read(client, &scope).await?;

    let namespace = namespace.to_owned();
    let spec = spec.clone();
    let lease = owners.lease.clone();
    let find = move |rbac: &Rbac| possible_owners(rbac, &namespace, &spec, &lease);
    let accounts = find(&rbac);
    shared
        .rbac_watch
        .record(boundary, RbacCheck::PossibleOwners, &rbac, find);
    Ok(accounts)
}

/// Without an owner's pod, the workers are the subjects that may both renew the Lease and write a guarded
/// resource. Administrators, the control plane and exempt subjects do not count.
fn possible_owners(
    rbac: &Rbac,
    namespace: &str,
    spec: &KubernetesBoundary,
    lease: &str,
) -> Result<Vec<String>, String> {
    let writers_of = |group: &str, resource: &str, name: Option<&str>| -> BTreeSet<Subject> {
        let access = RbacPermission {
            verbs: &["update", "patch"],
            group,
            resource,
            namespace: Some(namespace),
            name,
        };
        rbac.subjects_with(&access)
            .map(|(subject, _)| subject.clone())
            .collect()
    };
    let is_exempt = |subject: &Subject| {
        spec.exempt_subjects
            .iter()
            .any(|exempt| is_named(exempt, subject))
    };

    let target_writers: BTreeSet<_> = spec
        .targets
        .iter()
        .flat_map(|target| writers_of(&target.group, &target.resource, None))
        .collect();

    let mut accounts = Vec::new();
    for subject in
        writers_of("coordination.k8s.io", "leases", Some(lease)).intersection(&target_writers)
    {
        match subject.accounts() {
            _ if rbac.admins.contains(subject)
                || rbac.built_in_controllers.contains(subject)
                || is_exempt(subject) => {}
            None if platform::is_component(subject, &rbac.admins) => {}
            Some((Some(namespace), Some(name))) => accounts.push(format!("{namespace}/{name}")),
            // RBAC does not record the groups of a user, or the members of a group.
            _ => {
                return Err(format!(
                    "no owner's pod is known, and {} may own the lock",
                    shorten(&subject.to_string(), 100)
                ));
            }
        }
    }

    if accounts.is_empty() {
        return Err(
            "no owner's pod is known, and no ServiceAccount may both renew the Lease and write a target"
                .to_owned(),
        );
    }
    Ok(accounts)
}

/// The ServiceAccount of the current owner's pod, if that pod exists.
async fn current_account(
    client: &Client,
    namespace: &str,
    owners: &LockOwners,
) -> Result<Option<String>, StoreError> {
    let Some((holder, Some(uid))) = &owners.current else {
        return Ok(None);
    };
    Ok(pod_service_account(client, namespace, holder.as_str(), uid)
        .await?
        .map(|account| format!("{namespace}/{account}")))
}

/// Whether the pod of a former owner still exists and runs as this account.
async fn has_former_owner(
    client: &Client,
    account: &str,
    owners: &LockOwners,
) -> Result<bool, StoreError> {
    let Some((namespace, name)) = account
        .split_once('/')
        .filter(|_| !owners.former_pods.is_empty())
    else {
        return Ok(false);
    };

    let api: Api<PartialObjectMeta<Pod>> = Api::namespaced(client.clone(), namespace);
    let selector =
        format!("spec.serviceAccountName={name},status.phase!=Succeeded,status.phase!=Failed");
    let pods = apiserver::list_all(&api, ListParams::default().fields(&selector)).await;
    let pods = pods.map_err(|error| api_error(format_args!("list pods in {namespace}"), &error))?;

    Ok(pods
        .iter()
        .filter_map(|pod| pod.metadata.uid.as_ref())
        .any(|uid| owners.former_pods.contains(uid)))
}

/// Splits each `namespace/name`.
fn split(accounts: &[String]) -> Vec<(&str, &str)> {
    accounts
        .iter()
        .filter_map(|account| account.split_once('/'))
        .collect()
}

/// Lists what the accounts may write, each with the IDs of the guards that could cover it.
async fn writable_by(
    client: &Client,
    shared: &KubernetesState,
    boundary: (&str, &str),
    accounts: Vec<String>,
) -> Result<Vec<Writable>, StoreError> {
    let rbac = shared
        .rbac
        .read(client, &RbacScope::of_accounts(split(&accounts)))
        .await?;

    let find = move |rbac: &Rbac| -> Vec<_> {
        rbac.rules_of(&split(&accounts))
            .flat_map(|(namespace, rule)| coverage::rbac::writable(rule, namespace))
            .collect()
    };
    let mut writable = find(&rbac);
    shared
        .rbac_watch
        .record(boundary, RbacCheck::Coverage, &rbac, find);

    let resources: BTreeSet<_> = writable
        .iter()
        .filter_map(coverage::rbac::guardable)
        .collect();
    let mut labels = HashMap::new();
    for (namespace, resource) in resources {
        match fence_labels(client, namespace, resource).await {
            Ok(fenced) => labels.extend(fenced),
            // No boundary guards a resource that is not served, or that the operator may not list.
            Err(StoreError::Refused(_)) => {}
            Err(error) => return Err(error),
        }
    }

    for writable in &mut writable {
        let label = writable
            .guard_ids
            .first()
            .and_then(|object| labels.get(object))
            .cloned();
        writable.guard_ids.extend(label);
    }
    Ok(writable)
}

/// Maps each fenced object of a resource to the ID of its boundary label.
async fn fence_labels(
    client: &Client,
    namespace: &str,
    resource: &str,
) -> Result<Vec<(GuardId, GuardId)>, StoreError> {
    let (plural, group) = resource.split_once('.').unwrap_or((resource, ""));
    let target = KubernetesTarget {
        group: group.to_owned(),
        resource: plural.to_owned(),
        names: Vec::new(),
        selector: None,
    };

    let (kind, _) = targets::kind(client, &target, resource).await?;
    let api: Api<PartialObjectMeta<DynamicObject>> =
        Api::namespaced_with(client.clone(), namespace, &kind);
    let fenced = apiserver::list_all(&api, ListParams::default().labels(stamp::BOUNDARY)).await;
    let fenced = fenced.map_err(|error| api_error(format_args!("list {resource}"), &error))?;

    let ids = fenced.iter().filter_map(|object| {
        let id = GuardId::object(namespace, resource, object.metadata.name.as_ref()?);
        Some((
            id,
            GuardId::label(namespace, resource, stamp::boundary_of(&object.metadata)?),
        ))
    });
    Ok(ids.collect())
}

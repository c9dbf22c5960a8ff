//! Lists the cluster's RBAC objects ([`read`]) and resolves permissions from them. `evaluate` decides which
//! permissions are bypasses.
//!
//! Other authorizers (a webhook, ABAC) cannot be listed and are not seen.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    fmt,
    sync::Arc,
    time::{Duration, Instant},
};

use fencedlock_client::apiserver;
use fencedlock_core::api::subject::Subject;
use fencedlock_rules::rbac::{RbacPermission, allows};
use fencedlock_store::StoreError;
use k8s_openapi::api::rbac::{
    v1 as rbac,
    v1::{ClusterRole, ClusterRoleBinding, PolicyRule, Role, RoleBinding, RoleRef},
};
use kube::{Api, Client, Resource, ResourceExt, api::ListParams};
use serde::de::DeserializeOwned;
use tokio::sync::Mutex;

use super::platform;

/// The lifetime of a cached listing, which consecutive examinations share.
const CACHE_TTL: Duration = Duration::from_secs(10);

/// One binding, with the rules of its role.
#[derive(Clone, Debug, PartialEq)]
struct ResolvedBinding {
    /// The binding's namespace; `None` for a ClusterRoleBinding.
    namespace: Option<String>,
    name: String,
    /// The binding's display name.
    source: String,
    subjects: Vec<Subject>,
    rules: Arc<Vec<PolicyRule>>,
}

/// A snapshot of RBAC bindings and their rules.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Rbac {
    grants: Vec<ResolvedBinding>,
    /// The subjects that are bound cluster-wide to `cluster-admin`, or to another role that allows everything.
    /// A subject that includes every client is no administrator.
    pub(crate) admins: BTreeSet<Subject>,
    /// The cluster's own controllers.
    pub(crate) built_in_controllers: BTreeSet<Subject>,
}

impl Rbac {
    /// Resolves the bindings of a whole cluster.
    pub(crate) fn from_objects(
        cluster_roles: Vec<ClusterRole>,
        cluster_bindings: Vec<ClusterRoleBinding>,
        roles: Vec<Role>,
        bindings: Vec<RoleBinding>,
    ) -> Self {
        let mut namespaces = BTreeMap::<String, (Vec<Role>, Vec<RoleBinding>)>::new();
        for role in roles {
            namespaces.entry(role.namespace().unwrap_or_default()).or_default().0.push(role);
        }
        for binding in bindings {
            namespaces.entry(binding.namespace().unwrap_or_default()).or_default().1.push(binding);
        }
        let cluster = cluster_scope(cluster_roles, cluster_bindings);
        let mut grants = cluster.grants.clone();
        for (namespace, (roles, bindings)) in namespaces {
            grants.extend(namespace_scope(&namespace, roles, bindings, Some(&cluster)).grants);
        }
        snapshot(grants)
    }

    /// The part that [`read`] returns for these namespaces.
    pub(crate) fn within(&self, namespaces: &BTreeSet<&str>) -> Self {
        let is_included = |grant: &&ResolvedBinding| {
            grant.namespace.as_deref().is_none_or(|namespace| namespaces.contains(namespace))
        };
        snapshot(self.grants.iter().filter(is_included).cloned().collect())
    }

    /// The rules that are bound to any of the ServiceAccounts, each with the namespace of its binding.
    pub(crate) fn rules_of<'a>(
        &'a self,
        accounts: &'a [(&str, &str)],
    ) -> impl Iterator<Item = (Option<&'a str>, &'a PolicyRule)> {
        let bound = self
            .grants
            .iter()
            .filter(|grant| grant.subjects.iter().any(|subject| includes_any(subject, accounts)));
        bound.flat_map(|grant| grant.rules.iter().map(|rule| (grant.namespace.as_deref(), rule)))
    }

    /// The subjects that have a permission, each with the binding that grants it.
    pub(crate) fn subjects_with<'a>(
        &'a self,
        access: &'a RbacPermission<'a>,
    ) -> impl Iterator<Item = (&'a Subject, &'a str)> {
        let is_in_scope = |grant: &&ResolvedBinding| match (&grant.namespace, access.namespace) {
            (None, _) => true,
            (Some(given), Some(wanted)) => given == wanted,
            (Some(_), None) => false,
        };
        let allowing = self
            .grants
            .iter()
            .filter(is_in_scope)
            .filter(|grant| grant.rules.iter().any(|rule| allows(rule, access)));
        allowing.flat_map(|grant| grant.subjects.iter().map(|subject| (subject, grant.source.as_str())))
    }
}

/// The bindings of one scope, and the roles that they may refer to.
#[derive(Clone, Debug, Default)]
struct RbacScope {
    grants: Vec<ResolvedBinding>,
    roles: BTreeMap<String, Arc<Vec<PolicyRule>>>,
}

/// Cached listings and their times, by namespace. `None` is the cluster scope.
type CachedScopes = HashMap<Option<String>, (Instant, Arc<RbacScope>)>;

/// Listings that several boundaries share.
#[derive(Default)]
pub(crate) struct RbacCache {
    scopes: Mutex<CachedScopes>,
    /// The subjects of all RoleBindings, and when they were listed.
    bound: Mutex<Option<(Instant, BoundSubjects)>>,
}

impl RbacCache {
    /// Discards all listings, including those that are in progress.
    pub(crate) async fn clear(&self) {
        *self.bound.lock().await = None;
        self.scopes.lock().await.clear();
    }
}

/// Pairs of a namespace and a subject that has a RoleBinding there.
type BoundSubjects = BTreeSet<(String, Subject)>;

fn includes_any(subject: &Subject, accounts: &[(&str, &str)]) -> bool {
    accounts.iter().any(|(namespace, name)| subject.covers(namespace, name))
}

/// Lists the RBAC of the cluster and of every namespace in which one of the ServiceAccounts has a
/// RoleBinding.
pub(crate) async fn read_for_accounts(
    client: &Client,
    cache: &RbacCache,
    accounts: &[(&str, &str)],
) -> Result<Rbac, StoreError> {
    let mut cached = cache.bound.lock().await;
    if cached.as_ref().is_none_or(|(listed, _)| listed.elapsed() >= CACHE_TTL) {
        let started = Instant::now();
        let mut bound = BoundSubjects::new();
        for binding in list::<RoleBinding>(Api::all(client.clone())).await? {
            let namespace = binding.namespace().unwrap_or_default();
            bound.extend(
                subjects(binding.subjects.as_ref(), &namespace)
                    .into_iter()
                    .map(|subject| (namespace.clone(), subject)),
            );
        }
        *cached = Some((started, bound));
    }
    let bound =
        cached.iter().flat_map(|(_, bound)| bound).filter(|(_, subject)| includes_any(subject, accounts));
    read(client, cache, &bound.map(|(namespace, _)| namespace.as_str()).collect()).await
}

/// Lists the RBAC objects of the cluster scope and the given namespaces.
///
/// # Errors
/// The operator lacks a permission, or the API server is unreachable.
pub(crate) async fn read(
    client: &Client,
    cache: &RbacCache,
    namespaces: &BTreeSet<&str>,
) -> Result<Rbac, StoreError> {
    let mut scopes = cache.scopes.lock().await;
    let mut grants = Vec::new();
    let cluster = load_scope(&mut scopes, client, None, None).await?;
    grants.extend(cluster.grants.iter().cloned());
    for namespace in namespaces {
        let scope = load_scope(&mut scopes, client, Some(namespace), Some(&cluster)).await?;
        grants.extend(scope.grants.iter().cloned());
    }
    scopes.retain(|_, (listed, _)| listed.elapsed() < CACHE_TTL);
    drop(scopes);
    Ok(snapshot(grants))
}

async fn load_scope(
    scopes: &mut CachedScopes,
    client: &Client,
    namespace: Option<&str>,
    cluster: Option<&RbacScope>,
) -> Result<Arc<RbacScope>, StoreError> {
    let key = namespace.map(str::to_owned);
    if let Some((listed, scope)) = scopes.get(&key)
        && listed.elapsed() < CACHE_TTL
    {
        return Ok(Arc::clone(scope));
    }
    let started = Instant::now();
    let scope = Arc::new(match namespace {
        None => cluster_scope(list(Api::all(client.clone())).await?, list(Api::all(client.clone())).await?),
        Some(namespace) => {
            let (roles, bindings) = futures::try_join!(
                list::<Role>(Api::namespaced(client.clone(), namespace)),
                list::<RoleBinding>(Api::namespaced(client.clone(), namespace))
            )?;
            namespace_scope(namespace, roles, bindings, cluster)
        }
    });
    scopes.insert(key, (started, Arc::clone(&scope)));
    Ok(scope)
}

/// The RBAC kinds that the audit lists.
pub(crate) trait RbacKind:
    Resource<DynamicType = ()> + Clone + PartialEq + DeserializeOwned + fmt::Debug + Send + 'static
{
}
impl RbacKind for ClusterRole {}
impl RbacKind for ClusterRoleBinding {}
impl RbacKind for Role {}
impl RbacKind for RoleBinding {}

async fn list<K: RbacKind>(api: Api<K>) -> Result<Vec<K>, StoreError> {
    apiserver::list_all(&api, ListParams::default()).await.map_err(|error| match error {
        kube::Error::Api(status) if status.code == 403 => StoreError::refused(format!(
            "the operator may not list {}.rbac.authorization.k8s.io, so it cannot check for bypasses of \
             the guard: install the chart with guard.enabled, which grants this permission",
            K::plural(&())
        )),
        error => crate::objects::api_servers::api_error(format_args!("list {}", K::plural(&())), &error),
    })
}

fn subjects(listed: Option<&Vec<rbac::Subject>>, binding: &str) -> Vec<Subject> {
    listed.into_iter().flatten().map(|subject| Subject::from_rbac(subject, binding)).collect()
}

/// The display name of a binding.
pub(crate) fn source(kind: &str, namespace: Option<&str>, name: &str) -> String {
    namespace
        .map_or_else(|| format!("{kind} {name:?}"), |namespace| format!("{kind} {name:?} in {namespace}"))
}

fn cluster_scope(roles: Vec<ClusterRole>, bindings: Vec<ClusterRoleBinding>) -> RbacScope {
    let roles: BTreeMap<_, _> =
        roles.into_iter().map(|role| (role.name_any(), Arc::new(role.rules.unwrap_or_default()))).collect();
    let grant = |binding: ClusterRoleBinding| {
        let given = roles.get(&binding.role_ref.name)?;
        let source = source("ClusterRoleBinding", None, &binding.name_any());
        Some(ResolvedBinding {
            namespace: None,
            name: binding.name_any(),
            source,
            subjects: subjects(binding.subjects.as_ref(), ""),
            rules: Arc::clone(given),
        })
    };
    RbacScope { grants: bindings.into_iter().filter_map(grant).collect(), roles }
}

fn namespace_scope(
    namespace: &str,
    roles: Vec<Role>,
    bindings: Vec<RoleBinding>,
    cluster: Option<&RbacScope>,
) -> RbacScope {
    let roles: BTreeMap<_, _> =
        roles.into_iter().map(|role| (role.name_any(), Arc::new(role.rules.unwrap_or_default()))).collect();
    let given = |role: &RoleRef| match role.kind.as_str() {
        "ClusterRole" => cluster?.roles.get(&role.name).cloned(),
        _ => roles.get(&role.name).cloned(),
    };
    let grant = |binding: RoleBinding| {
        let source = source("RoleBinding", Some(namespace), &binding.name_any());
        let subjects = subjects(binding.subjects.as_ref(), namespace);
        Some(ResolvedBinding {
            namespace: Some(namespace.to_owned()),
            name: binding.name_any(),
            source,
            subjects,
            rules: given(&binding.role_ref)?,
        })
    };
    RbacScope { grants: bindings.into_iter().filter_map(grant).collect(), roles }
}

fn snapshot(grants: Vec<ResolvedBinding>) -> Rbac {
    let bound = |predicate: &dyn Fn(&ResolvedBinding) -> bool| -> BTreeSet<Subject> {
        grants
            .iter()
            .filter(|grant| grant.namespace.is_none() && predicate(grant))
            .flat_map(|grant| grant.subjects.clone())
            .collect()
    };
    // Only a wildcard matches a wildcard, and only a rule without names matches the empty name.
    let everything = RbacPermission::new(&["*"], "*", "*").named("");
    let mut admins = bound(&|grant| grant.rules.iter().any(|rule| allows(rule, &everything)));
    admins.retain(|subject| !platform::is_public(subject));
    let controllers = bound(&|grant| grant.name.starts_with("system:controller:"));
    // Only the kube-system accounts of such a binding are built-in controllers.
    let is_built_in = |subject: &Subject| matches!(subject.accounts(), Some((Some("kube-system"), Some(_))));
    let built_in_controllers = controllers.into_iter().filter(is_built_in).collect();
    Rbac { grants, admins, built_in_controllers }
}

/// Builds a snapshot from test manifests.
#[cfg(test)]
pub(crate) fn from_manifests(objects: &[serde_json::Value]) -> Rbac {
    fn all<K: DeserializeOwned>(objects: &[serde_json::Value], kind: &str) -> Vec<K> {
        let of_kind = objects.iter().filter(|object| object["kind"] == kind);
        of_kind.map(|object| serde_json::from_value(object.clone()).unwrap()).collect()
    }
    Rbac::from_objects(
        all(objects, "ClusterRole"),
        all(objects, "ClusterRoleBinding"),
        all(objects, "Role"),
        all(objects, "RoleBinding"),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn rule(rule: Value) -> PolicyRule {
        serde_json::from_value(rule).unwrap()
    }

    /// The API server's evaluation: wildcards, subresources, names.
    #[test]
    fn rules_are_evaluated_like_the_api_server() {
        let exec = RbacPermission {
            verbs: &["create"],
            group: "",
            resource: "pods/exec",
            namespace: Some("n"),
            name: Some("web-0"),
        };
        for (given, wanted) in [
            (json!({"verbs": ["create"], "apiGroups": [""], "resources": ["pods/exec"]}), true),
            (json!({"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}), true),
            (json!({"verbs": ["create"], "apiGroups": [""], "resources": ["*/exec"]}), true),
            (
                json!({"verbs": ["create"], "apiGroups": [""], "resources": ["pods/exec"],
                    "resourceNames": ["web-0"]}),
                true,
            ),
            (
                json!({"verbs": ["create"], "apiGroups": [""], "resources": ["pods/exec"],
                    "resourceNames": ["web-1"]}),
                false,
            ),
            (json!({"verbs": ["create"], "apiGroups": [""], "resources": ["pods"]}), false),
            (json!({"verbs": ["create"], "apiGroups": [""], "resources": ["pods/*"]}), false),
            (json!({"verbs": ["get"], "apiGroups": [""], "resources": ["pods/exec"]}), false),
            (json!({"verbs": ["create"], "apiGroups": ["apps"], "resources": ["pods/exec"]}), false),
            (json!({"verbs": ["create"], "nonResourceURLs": ["*"]}), false),
        ] {
            assert_eq!(allows(&rule(given.clone()), &exec), wanted, "{given}");
        }
        let any = RbacPermission { name: None, ..exec };
        assert!(allows(
            &rule(json!({"verbs": ["create"], "apiGroups": [""], "resources": ["pods/exec"],
                    "resourceNames": ["web-1"]})),
            &any
        ));
        let users = RbacPermission {
            verbs: &["impersonate"],
            group: "",
            resource: "users",
            namespace: None,
            name: Some("u"),
        };
        assert!(allows(
            &rule(json!({"verbs": ["impersonate:user-info"], "apiGroups": [""], "resources": ["users"]})),
            &users
        ));
    }

    #[test]
    fn binding_grants_its_role_within_its_scope() {
        let role = |kind: &str, name: &str, ns: Option<&str>| {
            json!({"kind": kind, "metadata": {"name": name, "namespace": ns},
                "rules": [{"verbs": ["create"], "apiGroups": [""], "resources": ["pods/exec"]}]})
        };
        let binding = |kind: &str, name: &str, ns: Option<&str>, role: (&str, &str), subject: Value| {
            json!({"kind": kind, "metadata": {"name": name, "namespace": ns}, "subjects": [subject],
                "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": role.0, "name": role.1}})
        };
        let user = |name: &str| json!({"kind": "User", "name": name});
        let rbac = from_manifests(&[
            role("ClusterRole", "exec", None),
            role("Role", "exec", Some("n")),
            binding("ClusterRoleBinding", "a", None, ("ClusterRole", "exec"), user("everywhere")),
            binding("RoleBinding", "b", Some("n"), ("ClusterRole", "exec"), user("in-n-by-cluster-role")),
            binding(
                "RoleBinding",
                "c",
                Some("n"),
                ("Role", "exec"),
                json!({"kind": "ServiceAccount", "namespace": "x", "name": "s"}),
            ),
            binding(
                "RoleBinding",
                "own",
                Some("n"),
                ("Role", "exec"),
                json!({"kind": "ServiceAccount", "name": "s"}),
            ),
            binding("RoleBinding", "d", Some("m"), ("Role", "exec"), user("no-such-role")),
            binding(
                "ClusterRoleBinding",
                "cluster-admin",
                None,
                ("ClusterRole", "exec"),
                json!({"kind": "Group", "name": "admins"}),
            ),
            binding(
                "ClusterRoleBinding",
                "system:controller:gc",
                None,
                ("ClusterRole", "exec"),
                json!({"kind": "ServiceAccount", "namespace": "kube-system", "name": "gc"}),
            ),
            binding(
                "ClusterRoleBinding",
                "system:controller:mine",
                None,
                ("ClusterRole", "exec"),
                user("mine"),
            ),
        ]);
        let subjects_with = |namespace| {
            let access = RbacPermission {
                verbs: &["create"],
                group: "",
                resource: "pods/exec",
                namespace,
                name: None,
            };
            rbac.subjects_with(&access)
                .map(|(subject, source)| format!("{subject} by {source}"))
                .collect::<Vec<_>>()
        };
        assert_eq!(subjects_with(Some("m")).len(), 4);
        assert_eq!(
            subjects_with(Some("n"))[4..],
            [
                "User \"in-n-by-cluster-role\" by RoleBinding \"b\" in n",
                "ServiceAccount x/s by RoleBinding \"c\" in n",
                "ServiceAccount n/s by RoleBinding \"own\" in n"
            ]
        );
        assert_eq!(rbac.admins, BTreeSet::new(), "the role makes an administrator, not the binding's name");
        assert_eq!(
            rbac.built_in_controllers,
            BTreeSet::from([Subject::User("system:serviceaccount:kube-system:gc".into())])
        );
        assert_eq!(subjects_with(None).len(), 4, "a RoleBinding grants nothing outside its namespace");
    }
}

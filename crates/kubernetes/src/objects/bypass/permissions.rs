//! Lists the permissions that bypass a guard: changing the policies, acting as the operator or an owner, or
//! deleting objects indirectly. Each has an [`Intent`], which decides whether it can change a verdict. No I/O.

use fencedlock_core::api::{
    ClaimKind, SubjectExemption,
    subject::{Subject, parse_service_account},
};
use fencedlock_rules::access::rbac::{
    ADMISSION_GROUP, IMPERSONATION, REQUEST_TOKEN, RbacPermission,
};

use super::scope::RbacScope;
use crate::objects::{default_exemptions, stamp::RECORD_LABEL};

/// The accounts, namespaces and objects that a boundary's guard depends on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct GuardContext {
    /// The users that the policies allow to move fences.
    pub(crate) operators: Vec<String>,
    /// Users that may write or delete regardless of the lock's owner.
    pub(crate) exempt: Vec<String>,
    /// The policies and their bindings, as plural and name.
    pub(crate) policies: Vec<(String, String)>,
    /// The namespace of the targets.
    pub(crate) namespace: String,
    /// The namespace of the owners' pods.
    pub(crate) pod_namespace: String,
    /// The resources of the targets, as group and plural.
    pub(crate) targets: Vec<(String, String)>,
    /// The subjects that the administrator exempted for the whole cluster.
    pub(crate) cluster_exemptions: Vec<SubjectExemption>,
    /// The ServiceAccount of the owner's pod, in that namespace, when it is known.
    pub(crate) owner: Option<String>,
    /// Whether every worker runs as `owner`. Otherwise a former or future owner may have another account.
    pub(crate) has_one_account: bool,
    /// Whether only what a late worker may do counts. Other subjects and [deliberate](Intent::Deliberate) bypasses decide no
    /// verdict, and only `audit --cluster` reports them.
    pub(crate) only_workers: bool,
    /// The CRDs of guarded custom resources.
    pub(crate) crd_names: Vec<String>,
    /// Unfenced objects that own targets. Deleting one cascades to its targets.
    pub(crate) owners: Vec<OwnerObject>,
    /// Whether a namespace label enables the fence record for named targets.
    pub(crate) has_fence_record: bool,
    /// Whether a recorded target has `/scale`, which the cluster's autoscaler may write.
    pub(crate) has_scale_target: bool,
}

impl GuardContext {
    /// The users that the guard admits besides the owner.
    fn accounts(&self) -> impl Iterator<Item = &str> {
        self.operators
            .iter()
            .chain(&self.exempt)
            .map(String::as_str)
    }

    /// The RoleBindings that an audit of this guard needs.
    pub(crate) fn rbac_scope(&self) -> RbacScope {
        if !self.only_workers {
            return RbacScope::everything();
        }

        let mut scope = RbacScope::of_accounts(
            self.operators
                .iter()
                .filter_map(|user| parse_service_account(user)),
        );
        match &self.owner {
            Some(account) if self.has_one_account => {
                scope.add_account(&self.pod_namespace, account);
            }
            _ => {
                scope.add_namespace(&self.namespace);
                scope.add_namespace(&self.pod_namespace);
            }
        }
        scope
    }

    /// The namespaces of those users that are ServiceAccounts.
    pub(super) fn account_namespaces(&self) -> impl Iterator<Item = &str> {
        self.accounts()
            .filter_map(|user| Some(parse_service_account(user)?.0))
    }
}

/// An object whose deletion cascades to a target.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OwnerObject {
    pub group: String,
    pub plural: String,
    pub name: String,
    pub(crate) is_namespaced: bool,
}

pub(crate) const RBAC_GROUP: &str = "rbac.authorization.k8s.io";
pub(super) const BIND: RbacPermission<'_> =
    RbacPermission::new(&["bind"], RBAC_GROUP, "clusterroles");
/// The verbs that modify or remove an existing object.
pub(crate) const CHANGE: &[&str] = &["update", "patch", "delete"];
const WRITE: &[&str] = &["create", "update", "patch"];
/// Kinds whose objects run pods with a ServiceAccount of their namespace.
const WORKLOADS: [(&str, &str); 8] = [
    ("", "pods"),
    ("", "replicationcontrollers"),
    ("apps", "deployments"),
    ("apps", "replicasets"),
    ("apps", "statefulsets"),
    ("apps", "daemonsets"),
    ("batch", "jobs"),
    ("batch", "cronjobs"),
];
/// The subresources and verbs that run commands in an existing pod.
const POD_ACCESS: [(&str, &[&str]); 3] = [
    ("pods/exec", &["create", "get"]),
    ("pods/attach", &["create", "get"]),
    ("pods/ephemeralcontainers", &["update", "patch"]),
];
/// The signer of client certificates for any user, and the wildcard that covers it.
const SIGNERS: [&str; 2] = ["kubernetes.io/kube-apiserver-client", "kubernetes.io/*"];
/// The resources for impersonating a pod UID. With constrained impersonation, the wildcard alone is
/// sufficient.
pub(super) const POD_UID: [&str; 2] = [
    "userextras/authentication.kubernetes.io/pod-uid",
    "userextras/*",
];
/// Permissions that let a subject act as a node, as verbs, group, resource and name. A node can obtain tokens
/// for any of its pods, including an owner's or the operator's.
const NODE_IMPERSONATION: [(&[&str], &str, &str, Option<&str>); 5] = [
    (
        &["approve"],
        "certificates.k8s.io",
        "signers",
        Some("kubernetes.io/kube-apiserver-client-kubelet"),
    ),
    // Such requests are approved by the cluster itself.
    (
        &["create"],
        "certificates.k8s.io",
        "certificatesigningrequests/nodeclient",
        None,
    ),
    // The user's name, `system:node:…`, may be allowed by another binding.
    (
        &["impersonate"],
        "",
        "groups",
        Some(default_exemptions::NODES),
    ),
    // Since Kubernetes 1.36; these include the group. The second verb applies to ServiceAccounts with a pod
    // on the node.
    (
        &["impersonate:arbitrary-node"],
        "authentication.k8s.io",
        "nodes",
        None,
    ),
    (
        &["impersonate:associated-node"],
        "authentication.k8s.io",
        "nodes",
        None,
    ),
];

/// What it takes to bypass a guard with a permission.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Intent {
    /// The subject must steal a credential or raise its own permissions, which a late worker does not do.
    Deliberate,
    /// The permission's usual use can be enough, so an honest worker may do it after it has lost the lock.
    Ordinary,
}

/// The permissions that allow a bypass, each with a description that follows "may".
#[derive(Default)]
pub(crate) struct BypassPermissions<'a>(pub(super) Vec<(String, RbacPermission<'a>, Intent)>);

impl<'a> BypassPermissions<'a> {
    /// The permissions that bypass any guard that consists of admission policies.
    pub(crate) fn for_policies(context: &'a GuardContext, claim: ClaimKind) -> Self {
        let pod_namespace =
            (claim == ClaimKind::PodIdentity).then_some(context.pod_namespace.as_str());
        let mut all = Self::default();

        for (plural, name) in &context.policies {
            let change = RbacPermission::new(CHANGE, ADMISSION_GROUP, plural).named(name);
            all.add_deletion(format!("change {plural} {name:?}"), change);
        }

        for namespace in context
            .account_namespaces()
            .chain(pod_namespace)
            .map(Some)
            .chain([None])
        {
            all.add_escalation(namespace);
        }
        all.add_cluster_identities();

        // Kubelets are covered by the permissions to act as a node.
        for user in context
            .accounts()
            .filter(|user| *user != default_exemptions::NODES)
        {
            all.add_identity(user, context);
        }

        let proxy = RbacPermission::new(&["create", "get"], "", "nodes/proxy");
        all.add_deliberate(
            "run commands in any pod through its kubelet (nodes/proxy)",
            proxy,
        );

        if let Some(namespace) = pod_namespace {
            all.add_owner_identity(namespace);
        }
        all
    }

    /// Adds a permission whose [ordinary](Intent::Ordinary) use can bypass the guard.
    pub(crate) fn add(&mut self, description: impl Into<String>, permission: RbacPermission<'a>) {
        self.0
            .push((description.into(), permission, Intent::Ordinary));
    }

    fn add_deliberate(&mut self, description: impl Into<String>, permission: RbacPermission<'a>) {
        self.0
            .push((description.into(), permission, Intent::Deliberate));
    }

    /// Adds a permission that deletes one object, and `deletecollection`, which needs no name.
    pub(crate) fn add_deletion(&mut self, description: String, permission: RbacPermission<'a>) {
        self.add(&description, permission);
        self.add(
            description,
            RbacPermission {
                verbs: &["deletecollection"],
                ..permission.named("")
            },
        );
    }

    pub(crate) fn add_namespace_deletion(&mut self, namespace: &'a str) {
        // Requests for a Namespace are authorized within that namespace, so a RoleBinding is sufficient.
        let delete = RbacPermission::new(&["delete"], "", "namespaces")
            .within(namespace)
            .named(namespace);
        self.add(format!("delete the namespace {namespace}"), delete);
    }

    /// Adds the permissions to act as a node or a cluster administrator.
    fn add_cluster_identities(&mut self) {
        for signer in SIGNERS {
            let approve = RbacPermission::new(&["approve"], "certificates.k8s.io", "signers");
            self.add_deliberate(
                "sign certificates for any user (approve)",
                approve.named(signer),
            );
        }

        for (verbs, group, resource, name) in NODE_IMPERSONATION {
            let description = format!(
                "act as a node, which can request tokens for its pods ({} {resource})",
                verbs.join(", ")
            );
            let permission = RbacPermission {
                name,
                ..RbacPermission::new(verbs, group, resource)
            };
            if permission.is_impersonation() {
                self.add(description, permission);
            } else {
                self.add_deliberate(description, permission);
            }
        }

        for group in IMPERSONATION {
            let impersonate = RbacPermission::new(&["impersonate"], group, "groups");
            self.add(
                "impersonate system:masters",
                impersonate.named("system:masters"),
            );
        }
    }

    fn add_escalation(&mut self, namespace: Option<&'a str>) {
        for resource in ["clusterroles", "roles"] {
            // One role is enough to escalate. What `bind` allows for named roles depends on their rules.
            let escalate = RbacPermission::new(&["escalate"], RBAC_GROUP, resource);
            let bind_any = RbacPermission { resource, ..BIND }.named("");
            for permission in [escalate, bind_any] {
                self.add_deliberate(
                    "grant itself any permission (escalate, bind)",
                    RbacPermission {
                        namespace,
                        ..permission
                    },
                );
            }
        }
    }

    /// Adds the permissions to impersonate a trusted subject, or to request its tokens. Messages call it `actor`, and
    /// `intent` is that of its own bypass.
    pub(super) fn add_trusted(&mut self, subject: &'a Subject, actor: &str, intent: Intent) {
        let (resource, name) = match subject {
            Subject::User(name) => ("users", name.as_str()),
            Subject::Group(name) => ("groups", name.as_str()),
        };

        let impersonate = |group, resource| RbacPermission::new(&["impersonate"], group, resource);
        let mut permissions =
            Vec::from(IMPERSONATION.map(|group| impersonate(group, resource).named(name)));
        // The group of a namespace's ServiceAccounts has no name here, because any of them will do.
        if let Some((Some(namespace), name)) = subject.accounts() {
            let account = IMPERSONATION.map(|group| impersonate(group, "serviceaccounts"));
            let account = account.into_iter().chain([REQUEST_TOKEN]);
            permissions.extend(account.map(|permission| RbacPermission {
                name,
                ..permission.within(namespace)
            }));
        }

        for permission in permissions {
            self.0.push((format!("act as {actor}"), permission, intent));
        }
    }

    /// Adds the permissions in a namespace that lead to the token of any ServiceAccount there.
    pub(super) fn add_trusted_namespace(&mut self, namespace: &'a str) {
        self.add_workloads("a trusted account", namespace, Intent::Deliberate);
        self.add_escalation(Some(namespace));
    }

    /// Adds the permission that leads to a ServiceAccount's token only if a Secret stores one.
    pub(super) fn add_token_secrets(&mut self, namespace: &'a str) {
        let read = RbacPermission::new(&["get", "list", "watch"], "", "secrets").within(namespace);
        self.add_deliberate(
            format!(
                "read a trusted account's token, if it is in a Secret (secrets in {namespace})"
            ),
            read,
        );
    }

    /// Adds the permissions to act as a user that the guard admits.
    fn add_identity(&mut self, user: &'a str, context: &GuardContext) {
        let is_operator = context.operators.iter().any(|operator| operator == user);
        let actor = if is_operator {
            "the operator"
        } else {
            "an exempt user"
        };

        for group in IMPERSONATION {
            let impersonate = RbacPermission::new(&["impersonate"], group, "users");
            self.add(format!("impersonate {actor}"), impersonate.named(user));
        }

        let Some((namespace, name)) = parse_service_account(user) else {
            return;
        };

        for group in IMPERSONATION {
            let impersonate = RbacPermission::new(&["impersonate"], group, "serviceaccounts");
            self.add(
                format!("impersonate {actor}"),
                impersonate.within(namespace).named(name),
            );
        }

        self.add(
            format!("request tokens for {actor}"),
            REQUEST_TOKEN.within(namespace).named(name),
        );

        // A worker may hand its work to a Job, and the guard admits that Job if it runs as an exempt account.
        let is_beside_workers =
            namespace == context.namespace || namespace == context.pod_namespace;
        let intent = if is_beside_workers && !is_operator {
            Intent::Ordinary
        } else {
            Intent::Deliberate
        };
        self.add_workloads(actor, namespace, intent);
    }

    /// Adds the permissions to start or enter a pod of `actor`, or to have its token put into a Secret. `intent` is that of
    /// starting a pod.
    fn add_workloads(&mut self, actor: &str, namespace: &'a str, intent: Intent) {
        self.add_pod_access(&format!("the pods of {actor}"), namespace);
        for (group, plural) in WORKLOADS {
            let write = RbacPermission::new(WRITE, group, plural).within(namespace);
            self.0.push((
                format!("run pods as {actor} ({plural} in {namespace})"),
                write,
                intent,
            ));
        }

        self.add_deliberate(
            format!("create a token Secret for {actor} (secrets in {namespace})"),
            RbacPermission::new(WRITE, "", "secrets").within(namespace),
        );
    }

    /// Adds the permissions to act as an owner's pod.
    fn add_owner_identity(&mut self, namespace: &'a str) {
        for extra in POD_UID {
            let impersonate = RbacPermission::new(&["impersonate"], "authentication.k8s.io", extra);
            self.add("impersonate any pod", impersonate);
        }

        let description =
            format!("request tokens for owners' pods (serviceaccounts/token in {namespace})");
        // The guard admits such a token only if the request names the owner's pod.
        self.add_deliberate(description, REQUEST_TOKEN.within(namespace));
        self.add_pod_access("owners' pods", namespace);
    }

    fn add_pod_access(&mut self, pods: &str, namespace: &'a str) {
        for (resource, verbs) in POD_ACCESS {
            let access = RbacPermission::new(verbs, "", resource).within(namespace);
            self.add_deliberate(
                format!("run commands in {pods} ({resource} in {namespace})"),
                access,
            );
        }
    }

    /// Adds the permissions that change or delete a guarded object without writing to it.
    pub(super) fn add_indirect_writes(&mut self, context: &'a GuardContext) {
        let namespace = context.namespace.as_str();
        for name in &context.crd_names {
            let delete = RbacPermission::new(
                &["delete"],
                "apiextensions.k8s.io",
                "customresourcedefinitions",
            );
            self.add_deletion(
                format!("delete the CRD {name:?} and all its objects"),
                delete.named(name),
            );
        }
        self.add_namespace_deletion(namespace);

        if context.has_fence_record {
            let description =
                format!("remove the label {RECORD_LABEL} from the namespace {namespace}");
            for resource in ["namespaces", "namespaces/status", "namespaces/finalize"] {
                let update = RbacPermission::new(&["update", "patch"], "", resource);
                self.add(&description, update.within(namespace).named(namespace));
            }
        }

        if context.has_scale_target {
            self.add(
                format!(
                    "scale a target through an autoscaler (horizontalpodautoscalers in {namespace})"
                ),
                RbacPermission::new(WRITE, "autoscaling", "horizontalpodautoscalers")
                    .within(namespace),
            );
        }

        for OwnerObject {
            group,
            plural,
            name,
            is_namespaced,
        } in &context.owners
        {
            let delete = RbacPermission::new(&["delete"], group, plural).named(name);
            self.add_deletion(
                format!("delete {plural} {name:?}, which owns a target and carries no fence"),
                RbacPermission {
                    namespace: is_namespaced.then_some(namespace),
                    ..delete
                },
            );
        }
    }
}

//! Resolves permissions from a cluster's RBAC objects. `evaluate` decides which permissions are bypasses. No I/O.
//!
//! Other authorizers (a webhook, ABAC) cannot be listed and are not seen.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use fencedlock_core::api::subject::Subject;
use fencedlock_rules::access::rbac::{RbacPermission, allows};
use k8s_openapi::api::rbac::{
    v1 as rbac,
    v1::{ClusterRole, ClusterRoleBinding, PolicyRule, Role, RoleBinding, RoleRef},
};
use kube::ResourceExt;

use super::{permissions::RBAC_GROUP, platform};

/// The rules of each role, by its namespace and name.
type RulesByRole = BTreeMap<(Option<String>, String), Arc<Vec<PolicyRule>>>;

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

/// A subject that has a permission, and the binding that grants it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Grant<'a> {
    pub(super) subject: &'a Subject,
    /// The binding's display name.
    pub(super) source: &'a str,
    /// The binding's namespace; `None` for a ClusterRoleBinding.
    pub(super) namespace: Option<&'a str>,
    /// Whether the subject would first have to create that binding.
    pub(super) needs_binding: bool,
}

/// A snapshot of a cluster's RBAC bindings and their rules. It may lack the RoleBindings that concern no boundary.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Rbac {
    cluster_bindings: Vec<ResolvedBinding>,
    /// The RoleBindings of each namespace.
    bindings: BTreeMap<String, Vec<ResolvedBinding>>,
    /// The bindings that do not exist, but that their subjects may create.
    bindable: Vec<ResolvedBinding>,
    /// The subjects that are bound cluster-wide to `cluster-admin`, or to another role that allows everything.
    /// A subject that includes every client is no administrator.
    pub(crate) admins: BTreeSet<Subject>,
    /// The cluster's own controllers.
    pub(crate) built_in_controllers: BTreeSet<Subject>,
}

impl Rbac {
    /// Resolves the bindings. One whose role is missing grants nothing.
    pub(crate) fn from_objects(
        cluster_roles: Vec<ClusterRole>,
        cluster_bindings: Vec<ClusterRoleBinding>,
        roles: Vec<Role>,
        bindings: Vec<RoleBinding>,
    ) -> Self {
        let mut rules_by_role = RulesByRole::new();
        for role in cluster_roles {
            rules_by_role.insert(
                (None, role.name_any()),
                Arc::new(role.rules.unwrap_or_default()),
            );
        }

        for role in roles {
            rules_by_role.insert(
                (role.namespace(), role.name_any()),
                Arc::new(role.rules.unwrap_or_default()),
            );
        }

        let mut resolved = Vec::new();
        for binding in cluster_bindings {
            let name = binding.name_any();
            let listed = binding.subjects.unwrap_or_default();
            resolved.extend(resolve(
                &rules_by_role,
                None,
                name,
                binding.role_ref,
                &listed,
            ));
        }

        let mut by_namespace = BTreeMap::<String, Vec<ResolvedBinding>>::new();
        for binding in bindings {
            let namespace = binding.namespace().unwrap_or_default();
            let name = binding.name_any();
            let listed = binding.subjects.unwrap_or_default();
            let binding = resolve(
                &rules_by_role,
                Some(namespace.clone()),
                name,
                binding.role_ref,
                &listed,
            );
            by_namespace.entry(namespace).or_default().extend(binding);
        }

        let existing = resolved.iter().chain(by_namespace.values().flatten());
        let bindable = existing
            .flat_map(|binding| bindable(binding, &rules_by_role))
            .collect();
        Self {
            bindable,
            ..snapshot(resolved, by_namespace)
        }
    }

    /// The rules that are bound to any of the ServiceAccounts, each with the namespace of its binding.
    pub(crate) fn rules_of<'a>(
        &'a self,
        accounts: &'a [(&str, &str)],
    ) -> impl Iterator<Item = (Option<&'a str>, &'a PolicyRule)> {
        let all = self
            .cluster_bindings
            .iter()
            .chain(self.bindings.values().flatten());
        let bound = all.filter(|binding| {
            binding
                .subjects
                .iter()
                .any(|subject| includes_any(subject, accounts))
        });
        bound.flat_map(|binding| {
            binding
                .rules
                .iter()
                .map(|rule| (binding.namespace.as_deref(), rule))
        })
    }

    /// The subjects that have a permission, each with the display name of the binding that grants it.
    pub(crate) fn subjects_with<'a>(
        &'a self,
        access: &'a RbacPermission<'a>,
    ) -> impl Iterator<Item = (&'a Subject, &'a str)> {
        self.grants_of(*access)
            .map(|grant| (grant.subject, grant.source))
    }

    /// The subjects that have a permission in a namespace.
    pub(super) fn subjects_in(&self, namespace: &str, access: RbacPermission<'_>) -> Vec<&Subject> {
        let local = self.bindings.get(namespace).into_iter().flatten();
        let in_scope = self.cluster_bindings.iter().chain(local);
        let allowing =
            in_scope.filter(|binding| binding.rules.iter().any(|rule| allows(rule, &access)));
        allowing.flat_map(|binding| &binding.subjects).collect()
    }

    /// Each grant of a permission.
    pub(super) fn grants_of<'a>(
        &'a self,
        access: RbacPermission<'a>,
    ) -> impl Iterator<Item = Grant<'a>> {
        let local = access
            .namespace
            .and_then(|namespace| self.bindings.get(namespace));
        let in_scope = self
            .cluster_bindings
            .iter()
            .chain(local.into_iter().flatten());
        grants(in_scope, access, false)
    }

    /// Each grant of a permission, and each that a subject may give itself by binding a role of a certain name.
    pub(super) fn obtainable_grants_of<'a>(
        &'a self,
        access: RbacPermission<'a>,
    ) -> impl Iterator<Item = Grant<'a>> {
        let in_scope = self.bindable.iter().filter(move |binding| {
            binding.namespace.is_none() || binding.namespace.as_deref() == access.namespace
        });
        self.grants_of(access).chain(grants(in_scope, access, true))
    }
}

/// Joins a binding with the rules of its role; `None` if that role is missing.
fn resolve(
    rules_by_role: &RulesByRole,
    namespace: Option<String>,
    name: String,
    role: RoleRef,
    listed: &[rbac::Subject],
) -> Option<ResolvedBinding> {
    let role_namespace = if role.kind == "ClusterRole" {
        None
    } else {
        namespace.clone()
    };
    let kind = if namespace.is_some() {
        "RoleBinding"
    } else {
        "ClusterRoleBinding"
    };
    let home = namespace.as_deref().unwrap_or_default();

    Some(ResolvedBinding {
        rules: Arc::clone(rules_by_role.get(&(role_namespace, role.name))?),
        source: source(kind, namespace.as_deref(), &name),
        subjects: listed
            .iter()
            .map(|subject| Subject::from_rbac(subject, home))
            .collect(),
        namespace,
        name,
    })
}

fn grants<'a>(
    bindings: impl Iterator<Item = &'a ResolvedBinding>,
    access: RbacPermission<'a>,
    needs_binding: bool,
) -> impl Iterator<Item = Grant<'a>> {
    let allowing =
        bindings.filter(move |binding| binding.rules.iter().any(|rule| allows(rule, &access)));
    allowing.flat_map(move |binding| {
        let source = binding.source.as_str();
        let namespace = binding.namespace.as_deref();
        binding.subjects.iter().map(move |subject| Grant {
            subject,
            source,
            namespace,
            needs_binding,
        })
    })
}

fn includes_any(subject: &Subject, accounts: &[(&str, &str)]) -> bool {
    accounts
        .iter()
        .any(|(namespace, name)| subject.covers(namespace, name))
}

/// The bindings that the subjects of `binding` may create, because it lets them bind roles of certain names.
fn bindable(binding: &ResolvedBinding, roles: &RulesByRole) -> Vec<ResolvedBinding> {
    let names: BTreeSet<_> = binding
        .rules
        .iter()
        .flat_map(|rule| rule.resource_names.iter().flatten())
        .collect();

    let mut found = Vec::new();
    for name in names {
        let own_namespace = binding.namespace.as_ref();
        if may_bind(binding, "clusterroles", name) {
            found.extend(
                roles
                    .get(&(None, name.clone()))
                    .map(|rules| derived_binding(binding, name, own_namespace, rules)),
            );
        }

        if !may_bind(binding, "roles", name) {
            continue;
        }
        for ((namespace, role), rules) in roles {
            if role == name
                && namespace.is_some()
                && own_namespace.is_none_or(|own| namespace.as_ref() == Some(own))
            {
                found.push(derived_binding(binding, name, namespace.as_ref(), rules));
            }
        }
    }
    found
}

/// Whether a rule of `binding` allows to bind this role by its name.
fn may_bind(binding: &ResolvedBinding, resource: &str, name: &str) -> bool {
    let bind = RbacPermission::new(&["bind"], RBAC_GROUP, resource).named(name);
    // A rule without names is a bypass by itself.
    binding
        .rules
        .iter()
        .any(|rule| allows(rule, &bind) && !allows(rule, &bind.named("")))
}

/// The binding to the role `name` that the subjects of `binding` could create for themselves.
fn derived_binding(
    binding: &ResolvedBinding,
    name: &str,
    namespace: Option<&String>,
    rules: &Arc<Vec<PolicyRule>>,
) -> ResolvedBinding {
    ResolvedBinding {
        namespace: namespace.cloned(),
        source: format!(
            "by binding the role {name:?}, which {} allows",
            binding.source
        ),
        rules: Arc::clone(rules),
        ..binding.clone()
    }
}

/// The display name of a binding.
pub(crate) fn source(kind: &str, namespace: Option<&str>, name: &str) -> String {
    namespace.map_or_else(
        || format!("{kind} {name:?}"),
        |namespace| format!("{kind} {name:?} in {namespace}"),
    )
}

/// Builds the snapshot from the existing bindings, and finds the administrators and built-in controllers in them.
fn snapshot(
    cluster_bindings: Vec<ResolvedBinding>,
    bindings: BTreeMap<String, Vec<ResolvedBinding>>,
) -> Rbac {
    let bound = |predicate: &dyn Fn(&ResolvedBinding) -> bool| -> BTreeSet<Subject> {
        cluster_bindings
            .iter()
            .filter(|grant| predicate(grant))
            .flat_map(|grant| grant.subjects.clone())
            .collect()
    };

    // Only a wildcard matches a wildcard, and only a rule without names matches the empty name.
    let everything = RbacPermission::new(&["*"], "*", "*").named("");
    let mut admins = bound(&|grant| grant.rules.iter().any(|rule| allows(rule, &everything)));
    admins.retain(|subject| !platform::is_public(subject));

    let controllers = bound(&|grant| grant.name.starts_with("system:controller:"));
    // Only the kube-system accounts of such a binding are built-in controllers.
    let is_built_in =
        |subject: &Subject| matches!(subject.accounts(), Some((Some("kube-system"), Some(_))));
    let built_in_controllers = controllers.into_iter().filter(is_built_in).collect();

    Rbac {
        cluster_bindings,
        bindings,
        bindable: Vec::new(),
        admins,
        built_in_controllers,
    }
}

/// Builds a snapshot from test manifests.
#[cfg(test)]
pub(crate) fn from_manifests(objects: &[serde_json::Value]) -> Rbac {
    fn all<K: serde::de::DeserializeOwned>(objects: &[serde_json::Value], kind: &str) -> Vec<K> {
        let of_kind = objects.iter().filter(|object| object["kind"] == kind);
        of_kind
            .map(|object| serde_json::from_value(object.clone()).unwrap())
            .collect()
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
            (
                json!({"verbs": ["create"], "apiGroups": [""], "resources": ["pods/exec"]}),
                true,
            ),
            (
                json!({"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}),
                true,
            ),
            (
                json!({"verbs": ["create"], "apiGroups": [""], "resources": ["*/exec"]}),
                true,
            ),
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
            (
                json!({"verbs": ["create"], "apiGroups": [""], "resources": ["pods"]}),
                false,
            ),
            (
                json!({"verbs": ["create"], "apiGroups": [""], "resources": ["pods/*"]}),
                false,
            ),
            (
                json!({"verbs": ["get"], "apiGroups": [""], "resources": ["pods/exec"]}),
                false,
            ),
            (
                json!({"verbs": ["create"], "apiGroups": ["apps"], "resources": ["pods/exec"]}),
                false,
            ),
            (
                json!({"verbs": ["create"], "nonResourceURLs": ["*"]}),
                false,
            ),
        ] {
            assert_eq!(allows(&rule(given.clone()), &exec), wanted, "{given}");
        }
        let any = RbacPermission { name: None, ..exec };
        assert!(allows(
            &rule(
                json!({"verbs": ["create"], "apiGroups": [""], "resources": ["pods/exec"],
                    "resourceNames": ["web-1"]})
            ),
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
            &rule(
                json!({"verbs": ["impersonate:user-info"], "apiGroups": [""], "resources": ["users"]})
            ),
            &users
        ));
    }

    #[test]
    fn binding_grants_its_role_within_its_scope() {
        let role = |kind: &str, name: &str, ns: Option<&str>| {
            json!({"kind": kind, "metadata": {"name": name, "namespace": ns},
                "rules": [{"verbs": ["create"], "apiGroups": [""], "resources": ["pods/exec"]}]})
        };
        let binding = |kind: &str,
                       name: &str,
                       ns: Option<&str>,
                       role: (&str, &str),
                       subject: Value| {
            json!({"kind": kind, "metadata": {"name": name, "namespace": ns}, "subjects": [subject],
                "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": role.0, "name": role.1}})
        };
        let user = |name: &str| json!({"kind": "User", "name": name});
        let rbac = from_manifests(&[
            role("ClusterRole", "exec", None),
            role("Role", "exec", Some("n")),
            binding(
                "ClusterRoleBinding",
                "a",
                None,
                ("ClusterRole", "exec"),
                user("everywhere"),
            ),
            binding(
                "RoleBinding",
                "b",
                Some("n"),
                ("ClusterRole", "exec"),
                user("in-n-by-cluster-role"),
            ),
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
            binding(
                "RoleBinding",
                "d",
                Some("m"),
                ("Role", "exec"),
                user("no-such-role"),
            ),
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
        assert_eq!(
            rbac.admins,
            BTreeSet::new(),
            "the role makes an administrator, not the binding's name"
        );
        assert_eq!(
            rbac.built_in_controllers,
            BTreeSet::from([Subject::User("system:serviceaccount:kube-system:gc".into())])
        );
        assert_eq!(
            subjects_with(None).len(),
            4,
            "a RoleBinding grants nothing outside its namespace"
        );
    }
}

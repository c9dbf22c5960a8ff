//! Recognises the identities of a cluster's own components, and those of its GitOps controllers. No I/O.
//!
//! They need permissions that could bypass a guard, and revoking these would break the cluster. The files in
//! `crates/kubernetes/platforms` show where each entry comes from.

use fencedlock_core::api::subject::Subject;

/// In these lists, a final `*` matches any rest of the name. Kubernetes reserves the prefix `system:`.
const USERS: [&str; 9] = [
    "system:*",
    "eks:*",
    "aks-support",
    "k3s-cloud-controller-manager",
    "kube-apiserver",
    "kube-apiserver-kubelet-client",
    "kubelet",
    "kubelet-bootstrap",
    "kubelet-nodepool-bootstrap",
];
const GROUPS: [&str; 2] = ["system:*", "eks:*"];
/// ServiceAccounts, as namespace and name.
const ACCOUNTS: [(&str, &str); 8] = [
    ("kube-system", "*"),
    ("openshift-*", "*"),
    ("local-path-storage", "local-path-provisioner-service-account"),
    ("argocd", "argocd-server"),
    ("flux-system", "source-controller"),
    ("flux-system", "notification-controller"),
    ("flux-system", "image-reflector-controller"),
    ("flux-system", "image-automation-controller"),
];
/// The groups of all users who have logged in, and of all who have not.
const PUBLIC_GROUPS: [&str; 3] =
    ["system:authenticated*", "system:serviceaccounts", "system:unauthenticated"];

/// Whether any workload or user can act as this subject, so that it is never trusted.
pub(crate) fn is_public(subject: &Subject) -> bool {
    match subject {
        Subject::User(name) => name == "system:anonymous",
        Subject::Group(name) => PUBLIC_GROUPS.iter().any(|pattern| matches(pattern, name)),
    }
}

/// Whether a subject is a component of the cluster or of its GitOps tool.
pub(crate) fn is_component(subject: &Subject) -> bool {
    match (subject, subject.accounts()) {
        (_, Some((Some(namespace), Some(name)))) => {
            ACCOUNTS.iter().any(|(namespaces, names)| matches(namespaces, namespace) && matches(names, name))
        }
        (_, Some(_)) => false,
        (Subject::User(name), None) => !is_public(subject) && USERS.iter().any(|user| matches(user, name)),
        (Subject::Group(name), None) => {
            !is_public(subject) && GROUPS.iter().any(|group| matches(group, name))
        }
    }
}

fn matches(pattern: &str, name: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == name, |prefix| name.starts_with(prefix))
}

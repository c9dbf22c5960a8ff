//! Recognises the identities of a cluster's own components, and those of its GitOps controllers. No I/O.
//!
//! They need permissions that could bypass a guard, and revoking these would break the cluster. The files in
//! `crates/kubernetes/platforms` show where each entry comes from.

use std::collections::BTreeSet;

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
const GROUPS: &str = "system:*";

/// The ServiceAccounts of a platform or tool.
struct Installation {
    /// The administrator that it installs. A tenant can choose the name of a namespace, but cannot appoint an
    /// administrator, so the other names count only in a cluster that has this one. `None` for every cluster.
    admin: Option<&'static str>,
    namespaces: &'static str,
    accounts: &'static [&'static str],
}

const INSTALLATIONS: [Installation; 5] = [
    Installation {
        admin: None,
        namespaces: "kube-system",
        accounts: &["*"],
    },
    // OpenShift refuses a request for a project with this prefix.
    Installation {
        admin: Some("system:cluster-admins"),
        namespaces: "openshift-*",
        accounts: &["*"],
    },
    Installation {
        admin: Some("kubeadm:cluster-admins"),
        namespaces: "local-path-storage",
        accounts: &["local-path-provisioner-service-account"],
    },
    Installation {
        admin: Some("system:serviceaccount:argocd:argocd-application-controller"),
        namespaces: "argocd",
        accounts: &["argocd-*"],
    },
    Installation {
        admin: Some("system:serviceaccount:flux-system:kustomize-controller"),
        namespaces: "flux-system",
        accounts: &[
            "source-controller",
            "notification-controller",
            "image-reflector-controller",
            "image-automation-controller",
        ],
    },
];
/// The privileged ServiceAccounts of every kind or k3s cluster. Neither stores their tokens in Secrets.
const PREINSTALLED: [&str; 4] = [
    "system:serviceaccount:local-path-storage:local-path-provisioner-service-account",
    "system:serviceaccount:kube-system:local-path-provisioner-service-account",
    "system:serviceaccount:kube-system:helm-traefik",
    "system:serviceaccount:kube-system:helm-traefik-crd",
];
/// The groups of all users who have logged in, and of all who have not.
const PUBLIC_GROUPS: [&str; 3] = [
    "system:authenticated*",
    "system:serviceaccounts",
    "system:unauthenticated",
];

/// Whether any workload or user can act as this subject, so that it is never trusted.
pub(crate) fn is_public(subject: &Subject) -> bool {
    match subject {
        Subject::User(name) => name == "system:anonymous",
        Subject::Group(name) => PUBLIC_GROUPS.iter().any(|pattern| matches(pattern, name)),
    }
}

/// Whether a subject is a component of the cluster or of its GitOps tool. `admins` are the cluster's
/// administrators.
pub(crate) fn is_component(subject: &Subject, admins: &BTreeSet<Subject>) -> bool {
    match (subject, subject.accounts()) {
        (_, Some((Some(namespace), Some(name)))) => {
            installation_in(namespace, admins).is_some_and(|installation| {
                installation
                    .accounts
                    .iter()
                    .any(|account| matches(account, name))
            })
        }
        (_, Some(_)) => false,
        (Subject::User(name), None) => {
            !is_public(subject) && USERS.iter().any(|user| matches(user, name))
        }
        (Subject::Group(name), None) => !is_public(subject) && matches(GROUPS, name),
    }
}

/// Whether kind or k3s installs this account by default.
pub(super) fn is_preinstalled(subject: &Subject) -> bool {
    matches!(subject, Subject::User(name) if PREINSTALLED.contains(&name.as_str()))
}

/// Whether a namespace belongs to the cluster or to its GitOps tool, so that its RoleBindings are no tenant's.
pub(super) fn owns_namespace(namespace: &str, admins: &BTreeSet<Subject>) -> bool {
    installation_in(namespace, admins).is_some()
}

/// Whether a namespace has the name of one that belongs to a platform, whichever is installed.
pub(super) fn may_own_namespace(namespace: &str) -> bool {
    INSTALLATIONS
        .iter()
        .any(|installation| matches(installation.namespaces, namespace))
}

fn installation_in(namespace: &str, admins: &BTreeSet<Subject>) -> Option<Installation> {
    let is_admin = |name: &str| {
        admins
            .iter()
            .any(|(Subject::User(admin) | Subject::Group(admin))| admin == name)
    };
    INSTALLATIONS.into_iter().find(|installation| {
        matches(installation.namespaces, namespace) && installation.admin.is_none_or(is_admin)
    })
}

fn matches(pattern: &str, name: &str) -> bool {
    pattern
        .strip_suffix('*')
        .map_or(pattern == name, |prefix| name.starts_with(prefix))
}

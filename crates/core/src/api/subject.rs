//! Kubernetes RBAC subjects.

use std::fmt;

use k8s_openapi::api::rbac::v1 as rbac;

/// The subject of an RBAC binding. A ServiceAccount is represented by its user name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// A user or a ServiceAccount.
    User(String),
    /// A group.
    Group(String),
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::User(name) => match parse_service_account(name) {
                Some((namespace, name)) => write!(f, "ServiceAccount {namespace}/{name}"),
                None => write!(f, "User {name:?}"),
            },
            Self::Group(name) => write!(f, "Group {name:?}"),
        }
    }
}

/// Parses a ServiceAccount's user name into namespace and name.
pub fn parse_service_account(user: &str) -> Option<(&str, &str)> {
    user.strip_prefix("system:serviceaccount:")?.split_once(':')
}

impl Subject {
    /// Converts a binding's subject. A ServiceAccount's namespace defaults to `binding`, the RoleBinding's
    /// namespace.
    pub fn from_rbac(subject: &rbac::Subject, binding_namespace: &str) -> Self {
        match subject.kind.as_str() {
            "ServiceAccount" => {
                let namespace = subject
                    .namespace
                    .as_deref()
                    .filter(|namespace| !namespace.is_empty())
                    .unwrap_or(binding_namespace);
                Self::User(format!(
                    "system:serviceaccount:{namespace}:{}",
                    subject.name
                ))
            }
            "Group" => Self::Group(subject.name.clone()),
            _ => Self::User(subject.name.clone()),
        }
    }

    /// The namespace and name of the ServiceAccounts that this subject includes. An inner `None` is a
    /// wildcard.
    pub fn accounts(&self) -> Option<(Option<&str>, Option<&str>)> {
        match self {
            Self::User(user) => {
                parse_service_account(user).map(|(namespace, name)| (Some(namespace), Some(name)))
            }
            Self::Group(group)
                if ["system:authenticated", "system:serviceaccounts"].contains(&group.as_str()) =>
            {
                Some((None, None))
            }
            Self::Group(group) => group
                .strip_prefix("system:serviceaccounts:")
                .map(|namespace| (Some(namespace), None)),
        }
    }

    /// Whether this subject includes the ServiceAccount.
    pub fn covers(&self, namespace: &str, name: &str) -> bool {
        let matches_pattern =
            |pattern: Option<&str>, actual: &str| pattern.is_none_or(|pattern| pattern == actual);
        self.accounts()
            .is_some_and(|(subject_namespace, subject_name)| {
                matches_pattern(subject_namespace, namespace) && matches_pattern(subject_name, name)
            })
    }
}

//! Selects the RoleBindings that can affect a verdict, so that the operator keeps no others in memory. No I/O.

use std::collections::BTreeSet;

use fencedlock_core::api::subject::Subject;
use k8s_openapi::api::rbac::v1::RoleBinding;

use super::platform;

/// The accounts and namespaces whose RoleBindings are needed. Those in a platform's own namespaces always are, because they
/// show which of its accounts are privileged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RbacScope {
    is_everything: bool,
    /// The bindings of these ServiceAccounts and their groups, by namespace and name.
    accounts: BTreeSet<(String, String)>,
    /// The bindings in these namespaces, and those of their ServiceAccounts.
    namespaces: BTreeSet<String>,
}

impl RbacScope {
    pub(crate) fn everything() -> Self {
        Self {
            is_everything: true,
            ..Self::default()
        }
    }

    pub(crate) fn of_accounts<'a>(accounts: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let mut scope = Self::default();
        for (namespace, name) in accounts {
            scope.add_account(namespace, name);
        }
        scope
    }

    pub(crate) fn add_account(&mut self, namespace: &str, name: &str) {
        self.accounts
            .insert((namespace.to_owned(), name.to_owned()));
    }

    pub(crate) fn add_namespace(&mut self, namespace: &str) {
        self.namespaces.insert(namespace.to_owned());
    }

    pub(super) fn extend(&mut self, other: &Self) {
        self.is_everything |= other.is_everything;
        self.accounts.extend(other.accounts.iter().cloned());
        self.namespaces.extend(other.namespaces.iter().cloned());
    }

    pub(super) const fn is_everything(&self) -> bool {
        self.is_everything
    }

    /// Whether this scope selects every binding that `other` does.
    pub(super) fn covers(&self, other: &Self) -> bool {
        let has_account = |account: &(String, String)| {
            self.accounts.contains(account) || self.namespaces.contains(&account.0)
        };
        self.is_everything
            || !other.is_everything
                && other.namespaces.is_subset(&self.namespaces)
                && other.accounts.iter().all(has_account)
    }

    pub(super) fn selects(&self, binding: &RoleBinding) -> bool {
        let home = binding.metadata.namespace.as_deref().unwrap_or_default();
        let mut subjects = binding.subjects.iter().flatten();
        self.is_everything
            || self.namespaces.contains(home)
            || platform::may_own_namespace(home)
            || subjects.any(|subject| self.includes(&Subject::from_rbac(subject, home)))
    }

    fn includes(&self, subject: &Subject) -> bool {
        match subject.accounts() {
            None => false,
            Some((None, _)) => true,
            Some((Some(namespace), _)) if self.namespaces.contains(namespace) => true,
            Some(_) => self
                .accounts
                .iter()
                .any(|(namespace, name)| subject.covers(namespace, name)),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_binding_is_kept_only_if_it_can_concern_a_worker() {
        let mut scope = RbacScope::of_accounts([("shop", "worker")]);
        scope.add_namespace("team");
        for (home, kind, name, expected) in [
            ("shop", "ServiceAccount", "worker", true),
            ("other", "User", "system:serviceaccount:shop:worker", true),
            ("other", "Group", "system:serviceaccounts:shop", true),
            ("other", "Group", "system:authenticated", true),
            ("other", "User", "system:serviceaccount:team:any", true),
            ("team", "User", "alice", true),
            ("kube-system", "ServiceAccount", "add-on", true),
            ("shop", "ServiceAccount", "neighbour", false),
            ("shop", "User", "alice", false),
            ("other", "ServiceAccount", "worker", false),
            ("other", "Group", "system:serviceaccounts:other", false),
        ] {
            let binding = json!({"metadata": {"namespace": home}, "subjects": [{"kind": kind, "name": name}],
                "roleRef": {"apiGroup": "", "kind": "Role", "name": "r"}});
            assert_eq!(
                scope.selects(&serde_json::from_value(binding).unwrap()),
                expected,
                "{home} {name}"
            );
        }
    }
}

//! The write permissions in RBAC manifests. Those on Leases show an election that no flag mentions; the
//! others feed the coverage check.
//!
//! Start with [`ManifestRbac`].

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, LazyLock},
};

use fencedlock_catalog::findings::{leases::NODE_LEASES, object::ObjectId};
use fencedlock_core::api::subject::Subject;
use fencedlock_rules::coverage::rbac::grants_writes;
use k8s_openapi::api::rbac::v1 as rbac;
use serde::Deserialize;
use serde_json::Value;

/// A role, by whether it is a ClusterRole, its namespace and its name.
type RoleKey = (bool, Arc<str>, Arc<str>);
/// A service account.
pub(crate) type AccountKey = (Arc<str>, Arc<str>);

/// A role that grants write permissions.
#[derive(Clone, Debug)]
pub struct Rights {
    role: RoleKey,
    /// The names of the Leases that the role may renew. Empty means any Lease, and `None` means no Lease.
    leases: Option<BTreeSet<String>>,
    /// The rules that allow writes, directly or through impersonation.
    write_rules: Box<[rbac::PolicyRule]>,
    labels: Labels,
    /// The label selectors of the role's `aggregationRule`.
    aggregates: Vec<Labels>,
}

type Labels = BTreeMap<String, String>;

fn labels(value: Option<&Value>) -> Labels {
    let labels = value.and_then(Value::as_object).into_iter().flatten();
    labels
        .filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())))
        .collect()
}

/// An account, by namespace and name. A name of `None` means all accounts in the namespace.
type BoundAccount = (Arc<str>, Option<Arc<str>>);

/// A binding of a role to ServiceAccounts.
#[derive(Clone, Debug)]
pub struct Binding {
    role: RoleKey,
    /// The namespace in which the binding applies, or `None` if it is cluster-wide.
    namespace: Option<Arc<str>>,
    accounts: Box<[BoundAccount]>,
    /// Whether it applies to every ServiceAccount of the cluster.
    is_for_all: bool,
    /// Whether the fencedlock chart rendered the binding.
    is_from_chart: bool,
    /// The account and lock, as `namespace/name`, that the chart enrols with this binding.
    enrolment: Option<Box<[String; 2]>>,
}

pub(super) fn parse_role(value: &Value, id: &ObjectId) -> Option<Rights> {
    let rules = || value["rules"].as_array().into_iter().flatten();
    let renewing: Vec<_> = rules().filter_map(renewable_leases).collect();
    let is_unrestricted = renewing.iter().any(BTreeSet::is_empty);
    let leases = (!renewing.is_empty()).then(|| {
        if is_unrestricted {
            BTreeSet::new()
        } else {
            renewing.into_iter().flatten().collect()
        }
    });

    let selectors = value["aggregationRule"]["clusterRoleSelectors"]
        .as_array()
        .into_iter()
        .flatten();
    let aggregates: Vec<_> = selectors
        .map(|selector| labels(selector.get("matchLabels")))
        .filter(|labels| !labels.is_empty())
        .collect();

    let write_rules: Box<[_]> = rules()
        .filter_map(|rule| rbac::PolicyRule::deserialize(rule).ok())
        .filter(|rule| {
            grants_writes(rule)
                || rule
                    .verbs
                    .iter()
                    .any(|verb| verb.starts_with("impersonate"))
        })
        .collect();

    (leases.is_some() || !write_rules.is_empty() || !aggregates.is_empty()).then(|| Rights {
        write_rules,
        role: role_key(id),
        leases,
        labels: labels(value.pointer("/metadata/labels")),
        aggregates,
    })
}

/// The names of the Leases that a rule allows renewing, in the format of [`Rights::leases`].
fn renewable_leases(rule: &Value) -> Option<BTreeSet<String>> {
    let has =
        |field: &str, wanted: &[&str]| strings(rule, field).any(|text| wanted.contains(&text));
    // A wildcard group or resource is no evidence of an election, and `create` does not allow renewing.
    let renews = has("apiGroups", &["coordination.k8s.io"])
        && has("resources", &["leases"])
        && has("verbs", &["update", "patch", "*"]);
    renews.then(|| strings(rule, "resourceNames").map(str::to_owned).collect())
}

fn role_key(id: &ObjectId) -> RoleKey {
    let is_cluster = &*id.kind == "ClusterRole";
    (
        is_cluster,
        if is_cluster {
            "".into()
        } else {
            id.namespace.clone()
        },
        id.name.clone(),
    )
}

fn strings<'a>(rule: &'a Value, field: &str) -> impl Iterator<Item = &'a str> {
    rule.get(field)
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
}

pub(super) fn parse_binding(value: &Value, id: &ObjectId) -> Option<Binding> {
    let text = |pointer: &str| value.pointer(pointer).and_then(Value::as_str);
    let namespace = (&*id.kind == "RoleBinding").then(|| id.namespace.clone());
    let is_cluster = text("/roleRef/kind")? == "ClusterRole";
    let role_namespace = if is_cluster {
        "".into()
    } else {
        id.namespace.clone()
    };

    let subjects = value
        .get("subjects")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let mut is_for_all = false;
    let accounts = subjects.filter_map(|subject| {
        let subject = Subject::from_rbac(&rbac::Subject::deserialize(subject).ok()?, &id.namespace);
        let (namespace, name) = subject.accounts()?;
        is_for_all |= namespace.is_none();
        // A permission that every account has is no evidence of an election.
        Some((namespace?.into(), name.map(Arc::from)))
    });

    let account = text("/metadata/annotations/fencedlock.dev~1service-account");
    let lock = text("/metadata/annotations/fencedlock.dev~1lock");
    let binding = Binding {
        is_from_chart: text("/metadata/labels/app.kubernetes.io~1name") == Some("fencedlock"),
        enrolment: account
            .zip(lock)
            .map(|(account, lock)| Box::new([account.to_owned(), lock.to_owned()])),
        role: (is_cluster, role_namespace, text("/roleRef/name")?.into()),
        accounts: accounts.collect(),
        namespace,
        is_for_all,
    };

    (is_for_all || !binding.accounts.is_empty()).then_some(binding)
}

/// Built-in ClusterRoles that manifests bind without defining. The audit treats each as [`WRITE_EVERYTHING`].
const BUILT_IN_WRITERS: [&str; 3] = ["cluster-admin", "admin", "edit"];

static WRITE_EVERYTHING: LazyLock<rbac::PolicyRule> = LazyLock::new(|| {
    let any = || vec!["*".to_owned()];
    rbac::PolicyRule {
        api_groups: Some(any()),
        resources: Some(any()),
        verbs: any(),
        ..rbac::PolicyRule::default()
    }
});

/// The collected roles and bindings.
#[derive(Clone, Debug, Default)]
pub(crate) struct ManifestRbac {
    roles: BTreeMap<RoleKey, Rights>,
    bindings: Vec<Binding>,
}

/// The number of Lease names retained per role: one identifies the Lease, and two show that it is ambiguous.
const MAX_LEASE_NAMES: usize = 2;

/// The names of the Leases that an account may write, if restricted. At most [`MAX_LEASE_NAMES`] per bound
/// role.
pub(super) type WritableLeases = BTreeSet<String>;

/// The Lease write permissions of all ServiceAccounts.
#[derive(Debug, Default)]
pub(crate) struct LeasePermissions {
    by_account: BTreeMap<AccountKey, WritableLeases>,
    /// Permissions granted to all accounts of a namespace.
    namespace_wide: BTreeMap<Arc<str>, WritableLeases>,
    /// The first account of each name, whatever its namespace.
    by_name: BTreeMap<Arc<str>, AccountKey>,
}

impl LeasePermissions {
    /// Returns the Leases that an account may write.
    pub(super) fn for_account(
        &self,
        namespace: &Arc<str>,
        account: &Arc<str>,
    ) -> Option<&WritableLeases> {
        self.by_account
            .get(&(namespace.clone(), account.clone()))
            .or_else(|| self.namespace_wide.get(namespace))
    }

    /// Returns the Leases that an account of unknown namespace may write.
    pub(super) fn for_account_name(&self, account: &str) -> Option<&WritableLeases> {
        self.by_account.get(self.by_name.get(account)?)
    }
}

impl ManifestRbac {
    pub(super) fn add_role(&mut self, role: Rights) {
        self.roles.insert(role.role.clone(), role);
    }

    pub(super) fn add_binding(&mut self, binding: Binding) {
        self.bindings.push(binding);
    }

    /// Whether the chart enrols `account` for `lock`. `None` if the input does not include the chart.
    pub(crate) fn is_enrolled(&self, account: &str, lock: &str) -> Option<bool> {
        let mut from_chart = self
            .bindings
            .iter()
            .filter(|binding| binding.is_from_chart)
            .peekable();
        from_chart.peek()?;
        Some(
            from_chart
                .filter_map(|binding| binding.enrolment.as_deref())
                .any(|pair| *pair == [account, lock]),
        )
    }

    /// A role and the roles that it aggregates, transitively.
    fn aggregated<'a>(&'a self, role: &'a Rights) -> Vec<&'a Rights> {
        let mut roles = vec![role];
        let mut selectors: Vec<_> = role.aggregates.iter().collect();

        while let Some(selector) = selectors.pop() {
            for other in self.roles.values().filter(|other| {
                selector
                    .iter()
                    .all(|(name, value)| other.labels.get(name) == Some(value))
            }) {
                if roles.iter().all(|included| included.role != other.role) {
                    roles.push(other);
                    selectors.extend(&other.aggregates);
                }
            }
        }

        roles
    }

    /// The write and impersonation rules of an account, each with the namespace of its binding.
    pub(crate) fn write_rules(
        &self,
        (namespace, name): &AccountKey,
    ) -> Vec<(Option<&str>, &rbac::PolicyRule)> {
        let is_account = |(bound_namespace, named): &(Arc<str>, Option<Arc<str>>)| {
            bound_namespace == namespace && named.as_ref().is_none_or(|named| named == name)
        };

        let mut rules = Vec::new();
        for binding in self
            .bindings
            .iter()
            .filter(|binding| binding.is_for_all || binding.accounts.iter().any(is_account))
        {
            let scoped = |rule| (binding.namespace.as_deref(), rule);
            match (self.roles.get(&binding.role), &binding.role) {
                (Some(role), _) => rules.extend(
                    self.aggregated(role)
                        .into_iter()
                        .flat_map(|role| &role.write_rules)
                        .map(scoped),
                ),
                (None, (true, _, role)) if BUILT_IN_WRITERS.contains(&&**role) => {
                    rules.push(scoped(&WRITE_EVERYTHING));
                }
                (None, _) => {}
            }
        }

        rules
    }

    /// Each Lease that a RoleBinding lets an account renew by name, with that account.
    pub(super) fn named_lease_holders(&self) -> Vec<((Arc<str>, String), AccountKey)> {
        let mut holders = Vec::new();
        for binding in &self.bindings {
            let (Some(namespace), Some(role)) = (&binding.namespace, self.roles.get(&binding.role))
            else {
                continue;
            };

            for lease in role.leases.iter().flatten() {
                let accounts = binding
                    .accounts
                    .iter()
                    .filter_map(|(account_namespace, name)| {
                        Some((account_namespace.clone(), name.clone()?))
                    });
                holders
                    .extend(accounts.map(|account| ((namespace.clone(), lease.clone()), account)));
            }
        }

        holders
    }

    /// Returns the Leases that a role may write, including through aggregated roles.
    fn leases(&self, role: &Rights) -> Option<BTreeSet<String>> {
        let mut names = None;
        for leases in self
            .aggregated(role)
            .into_iter()
            .filter_map(|role| role.leases.as_ref())
        {
            if leases.is_empty() {
                return Some(BTreeSet::new());
            }

            let names: &mut BTreeSet<String> = names.get_or_insert_default();
            let room = MAX_LEASE_NAMES.saturating_sub(names.len());
            names.extend(
                leases
                    .iter()
                    .filter(|name| !names.contains(*name))
                    .take(room)
                    .cloned()
                    .collect::<Vec<_>>(),
            );
        }

        names
    }

    /// The accounts that may write Leases other than the nodes' heartbeats.
    pub(crate) fn resolve(&self) -> LeasePermissions {
        let mut resolved = LeasePermissions::default();

        // Cache the result per role, because many bindings refer to the same one.
        let mut by_role: BTreeMap<&RoleKey, Option<BTreeSet<String>>> = BTreeMap::new();
        for binding in &self.bindings {
            let names = by_role
                .entry(&binding.role)
                .or_insert_with(|| self.leases(self.roles.get(&binding.role)?));
            let Some(names) = names else { continue };
            if binding.namespace.as_deref() == Some(NODE_LEASES) {
                continue;
            }

            for (namespace, account) in &binding.accounts {
                let writable = match account {
                    Some(account) => resolved
                        .by_account
                        .entry((namespace.clone(), account.clone()))
                        .or_default(),
                    None => resolved
                        .namespace_wide
                        .entry(namespace.clone())
                        .or_default(),
                };
                writable.extend(names.iter().cloned());
            }
        }

        for account in resolved.by_account.keys() {
            resolved
                .by_name
                .entry(account.1.clone())
                .or_insert_with(|| account.clone());
        }

        resolved
    }
}

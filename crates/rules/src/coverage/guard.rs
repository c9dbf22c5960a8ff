//! Identifies the guards that can protect a write target.

use fencedlock_core::api::{
    RequestExemption, WriteBoundarySpec, kinds::qualified_resource, subject::parse_service_account,
};

use super::target::Target;

/// Links a target to a boundary: the boundary guards the target if they have an ID in common.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct GuardId(String);

impl GuardId {
    /// A table, by the store ID of its database.
    pub fn table(namespace: &str, store_id: &str, schema: &str, name: &str) -> Self {
        Self::new(&["table", namespace, store_id, schema, name])
    }

    /// A guard's trigger. It identifies a boundary that reaches the same database through another Secret.
    pub fn trigger(name: &str) -> Self {
        Self::new(&["trigger", name])
    }

    /// A Kubernetes object, by name.
    pub fn object(namespace: &str, resource: &str, name: &str) -> Self {
        Self::new(&["object", namespace, resource, name])
    }

    /// The label that a boundary puts on the objects of a resource. It identifies objects that were chosen by
    /// a selector.
    pub fn label(namespace: &str, resource: &str, boundary: &str) -> Self {
        Self::new(&["label", namespace, resource, boundary])
    }

    /// Every API write of the ServiceAccount `namespace/name`.
    pub fn account(account: &str) -> Self {
        Self::new(&["account", account])
    }

    fn new(parts: &[&str]) -> Self {
        Self(parts.join("\0"))
    }
}

/// The IDs of the targets that a boundary declares. The tables of a wildcard have none: each is guarded only
/// once it has the trigger.
pub fn declared_ids(namespace: &str, boundary: &str, spec: &WriteBoundarySpec) -> Vec<GuardId> {
    let mut ids = Vec::new();
    if let Some(sql) = spec.sql_tables() {
        let store_id = spec.store_id();
        ids.extend(
            sql.names()
                .map(|(schema, name)| GuardId::table(namespace, &store_id, schema, name)),
        );
    }

    for target in spec
        .object_settings()
        .into_iter()
        .flat_map(|objects| &objects.targets)
    {
        let resource = qualified_resource(&target.group, &target.resource);
        ids.extend(
            target
                .names
                .iter()
                .map(|name| GuardId::object(namespace, &resource, name)),
        );
        ids.push(GuardId::label(namespace, &resource, boundary));
    }

    ids
}

/// A boundary, as other boundaries in the same store see it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Guard {
    pub namespace: String,
    pub boundary: String,
    pub lock: String,
    /// Whether its mode is `Enforce`.
    pub enforces: bool,
    /// Whether it is proven to refuse every writer but its lock's owner.
    pub is_proven: bool,
    /// The ServiceAccounts that may write its targets without owning the lock, as `namespace/name`.
    exempt: Vec<String>,
    /// The ServiceAccounts that are exempt only for `/status`.
    status_writers: Vec<String>,
    /// The `writerRoles` of a guard with `sharedWith`. Other roles may be members of a role that passes it.
    checked_roles: Option<Vec<String>>,
}

impl Guard {
    pub fn new(namespace: &str, boundary: &str, spec: &WriteBoundarySpec, is_proven: bool) -> Self {
        Self {
            namespace: namespace.to_owned(),
            boundary: boundary.to_owned(),
            lock: spec.lock_ref.name.clone(),
            enforces: !spec.observes(),
            is_proven,
            exempt: spec
                .kubernetes
                .as_ref()
                .map_or_else(Vec::new, |kubernetes| {
                    exempt_accounts(&kubernetes.exemptions)
                }),
            status_writers: spec
                .kubernetes
                .as_ref()
                .map_or_else(Vec::new, |kubernetes| {
                    exempt_accounts(&kubernetes.status_writers)
                }),
            checked_roles: spec
                .sql_tables()
                .filter(|sql| !sql.shared_with.is_empty())
                .map(|sql| sql.writers.to_vec()),
        }
    }

    /// The same guard, once it is proven.
    #[must_use]
    pub fn proven(&self) -> Self {
        Self {
            is_proven: true,
            ..self.clone()
        }
    }

    /// Whether both guards belong to one lock.
    pub(super) fn has_lock_of(&self, other: &Self) -> bool {
        (&self.namespace, &self.lock) == (&other.namespace, &other.lock)
    }

    /// Whether the guard checks every write to the target by the writers of the boundary `of`. It does not
    /// check a writer that it exempts. With `sharedWith`, it ignores the claims of other locks, and reports
    /// `UnclaimedWritesPass` only for its own writer roles.
    pub fn applies_to(&self, of: &Self, writers: &[String], target: &Target) -> bool {
        if let Some(checked) = &self.checked_roles {
            return self.has_lock_of(of) && writers.iter().all(|writer| checked.contains(writer));
        }

        let is_status =
            matches!(target, Target::Objects { resource, .. } if resource.ends_with("/status"));
        !writers.iter().any(|writer| {
            self.exempt.contains(writer) || (is_status && self.status_writers.contains(writer))
        })
    }
}

/// The ServiceAccounts among the exempt users, as `namespace/name`.
fn exempt_accounts(exemptions: &[RequestExemption]) -> Vec<String> {
    exemptions
        .iter()
        .filter_map(|exempt| parse_service_account(&exempt.user))
        .map(|(namespace, name)| format!("{namespace}/{name}"))
        .collect()
}

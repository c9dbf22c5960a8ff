//! Checks that the objects behind a Kubernetes or ServiceAccount guard exist and refuse writes.
//!
//! Only the operator compares them field by field, because a reader may be of another version.

use std::collections::BTreeMap;

use fencedlock_core::api::{
    BoundaryVerdict, FencedLockSpec, FencedLockStatus, LimitName, WriteBoundarySpec,
    WriteBoundaryStatus,
};
use serde_json::Value;

const OBJECTS_POLICY: &str = "fencedlock-guard";
const CREATION_BINDING: &str = "fencedlock-create";
const NAMED_POLICY: &str = "fencedlock-named";

/// The kinds of objects that a guard consists of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PartKind {
    ValidatingAdmissionPolicy,
    ValidatingAdmissionPolicyBinding,
    Role,
    RoleBinding,
}

/// For each kind and name, the objects in all namespaces, or the reason why they could not be read.
pub type GuardObjects = BTreeMap<(PartKind, String), Result<Vec<Value>, String>>;

/// The guard that a boundary's proof relies on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AdmissionGuard {
    /// The guard of Kubernetes objects. `by_name` adds the policy that fences their creation.
    Objects { by_name: bool },
    /// The guard of a ServiceAccount. `lock` is `namespace/name`.
    Account {
        namespace: String,
        name: String,
        lock: String,
    },
}

/// Whether a guard refuses writes, from worst to best.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GuardState {
    /// Describes an object that is missing or refuses nothing.
    NotInForce(String),
    /// Holds the reason why an object could not be read.
    Unchecked(String),
    InForce,
}

/// One object of a guard.
struct Part<'a> {
    kind: PartKind,
    namespace: Option<&'a str>,
    name: String,
    is_effective: Box<dyn Fn(&Value) -> bool + 'a>,
}

impl AdmissionGuard {
    /// The guard of the boundary `(namespace, name)`. `None` for other types of boundaries, and if neither its
    /// status nor its lock's claims that it refuses writes. An operator may stop between writing the two.
    pub fn of(
        (namespace, name): (&str, &str),
        spec: &WriteBoundarySpec,
        status: &WriteBoundaryStatus,
        lock: &FencedLockSpec,
        lock_status: Option<&FencedLockStatus>,
    ) -> Option<Self> {
        let has_proof = status.proof.is_some() && status.verdict >= Some(BoundaryVerdict::Unproven);
        let mut entries = lock_status
            .into_iter()
            .flat_map(|status| &status.boundaries);
        let is_relied_on = entries.any(|entry| {
            entry.name == name && entry.verdict >= Some(BoundaryVerdict::RiskAccepted)
        });
        if spec.observes() || !(has_proof || is_relied_on) {
            return None;
        }

        if let Some(kubernetes) = spec.object_settings() {
            let by_name = has_proof
                && kubernetes
                    .targets
                    .iter()
                    .all(|target| target.selector.is_none())
                && status
                    .limits
                    .iter()
                    .all(|limit| limit.name != LimitName::CreateNotFenced);
            return Some(Self::Objects { by_name });
        }

        let pod_namespace = lock.coordinator.lease.as_ref()?.pod_namespace.as_deref();
        Some(Self::Account {
            namespace: pod_namespace.unwrap_or(namespace).to_owned(),
            name: spec.fenced_account()?.to_owned(),
            lock: format!("{namespace}/{}", spec.lock_ref.name),
        })
    }

    /// The objects that remain to be read. An account's RoleBinding reveals the names of the others.
    pub fn unread(&self, objects: &GuardObjects) -> Vec<(PartKind, String)> {
        let parts = self.releases(objects).into_iter().flatten();
        parts
            .map(|part| (part.kind, part.name))
            .filter(|key| !objects.contains_key(key))
            .collect()
    }

    /// Decides whether the guard is in force. If several releases install it, one is enough.
    pub fn state(&self, objects: &GuardObjects) -> GuardState {
        let worst = |parts: Vec<Part<'_>>| parts.iter().map(|part| part.state(objects)).min();
        let states: Vec<_> = self
            .releases(objects)
            .into_iter()
            .filter_map(worst)
            .collect();

        if states.contains(&GuardState::InForce) {
            return GuardState::InForce;
        }
        states.into_iter().min().unwrap_or_else(unread)
    }

    /// The guard's objects, for each release that installs it.
    fn releases<'a>(&'a self, objects: &'a GuardObjects) -> Vec<Vec<Part<'a>>> {
        match self {
            Self::Account {
                namespace,
                name,
                lock,
            } => account_releases(namespace, name, lock, objects),
            Self::Objects { by_name } => vec![object_guard_parts(*by_name)],
        }
    }
}

/// The objects that the guard of Kubernetes objects consists of.
fn object_guard_parts<'a>(by_name: bool) -> Vec<Part<'a>> {
    let mut parts = Vec::from(Part::policy(OBJECTS_POLICY, |_| true));
    parts.push(Part::binding(CREATION_BINDING, OBJECTS_POLICY));
    if by_name {
        parts.extend(Part::policy(NAMED_POLICY, |_| true));
    }

    parts
}

/// The objects that guard the ServiceAccount `namespace/name`, for each release that enrols it for `lock`. If none
/// does, the only part is the RoleBinding that would enrol it.
fn account_releases<'a>(
    namespace: &'a str,
    name: &'a str,
    lock: &'a str,
    objects: &'a GuardObjects,
) -> Vec<Vec<Part<'a>>> {
    let fence = format!("fencedlock-writer.{namespace}.{name}");
    let enrols = move |binding: &Value| {
        binding["metadata"]["annotations"]["fencedlock.dev/lock"] == *lock
            && binding["subjects"][0]["name"] == binding["metadata"]["name"]
    };
    let lists_account = move |policy: &Value| {
        let condition = policy["spec"]["matchConditions"][0]["expression"]
            .as_str()
            .unwrap_or_default();
        condition.contains(&format!("'system:serviceaccount:{namespace}:{name}'"))
    };
    let enforces = |role: &Value| contains(&role["rules"][0]["resourceNames"], "mode:Enforce");

    let bindings = objects
        .get(&(PartKind::RoleBinding, fence.clone()))
        .into_iter()
        .flatten()
        .flatten();
    let homes = bindings
        .filter(|binding| enrols(binding))
        .filter_map(namespace_of);

    let releases: Vec<_> = homes
        .map(|home| {
            let policy = format!("fencedlock-writers-enforce.{home}");
            let mut parts = Vec::from(Part::policy(&policy, lists_account));
            parts.push(Part {
                namespace: Some(home),
                ..Part::new(PartKind::Role, &fence, enforces)
            });
            parts
        })
        .collect();

    if releases.is_empty() {
        vec![vec![Part::new(PartKind::RoleBinding, &fence, enrols)]]
    } else {
        releases
    }
}

impl<'a> Part<'a> {
    fn new(kind: PartKind, name: &str, is_effective: impl Fn(&Value) -> bool + 'a) -> Self {
        Self {
            kind,
            namespace: None,
            name: name.to_owned(),
            is_effective: Box::new(is_effective),
        }
    }

    /// A policy and the binding of the same name.
    fn policy(name: &str, is_effective: impl Fn(&Value) -> bool + 'a) -> [Self; 2] {
        [
            Self::new(PartKind::ValidatingAdmissionPolicy, name, is_effective),
            Self::binding(name, name),
        ]
    }

    fn binding(name: &str, policy: &str) -> Self {
        let policy = policy.to_owned();
        Self::new(
            PartKind::ValidatingAdmissionPolicyBinding,
            name,
            move |binding| {
                binding["spec"]["policyName"] == policy
                    && contains(&binding["spec"]["validationActions"], "Deny")
            },
        )
    }

    fn state(&self, objects: &GuardObjects) -> GuardState {
        let Self {
            kind,
            namespace,
            name,
            is_effective,
        } = self;
        let found: Vec<_> = match objects.get(&(*kind, name.clone())) {
            Some(Ok(all)) => all
                .iter()
                .filter(|object| namespace.is_none() || namespace_of(object) == *namespace)
                .collect(),
            Some(Err(cause)) => return GuardState::Unchecked(cause.clone()),
            None => return unread(),
        };

        let defect = if found.is_empty() {
            "is missing"
        } else {
            "no longer guards this boundary"
        };
        if found.into_iter().any(is_effective) {
            return GuardState::InForce;
        }

        GuardState::NotInForce(format!(
            "{kind:?} {name:?} {defect}, so former owners can write: install the chart again (helm upgrade \
             --install), and check that the operator runs"
        ))
    }
}

fn unread() -> GuardState {
    GuardState::Unchecked("their objects were not read".to_owned())
}

fn namespace_of(object: &Value) -> Option<&str> {
    object["metadata"]["namespace"].as_str()
}

fn contains(list: &Value, item: &str) -> bool {
    list.as_array()
        .is_some_and(|items| items.iter().any(|listed| listed == item))
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn a_guard_is_checked_while_either_status_relies_on_it() {
        let lock = json!({"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "a"}}});
        let spec = json!({"lockRef": {"name": "a"}, "type": "Kubernetes", "mode": "Enforce",
            "kubernetes": {"claim": "PodIdentity", "targets": [{"resource": "configmaps", "names": ["web"]}]}});
        let proof = json!({"provenAt": "2026-12-04T00:00:00Z", "server": "s", "guard": "g"});
        for (status, entry, by_name) in [
            (
                json!({"verdict": "Proven", "proof": proof}),
                "Unproven",
                Some(true),
            ),
            (json!({"verdict": "Violated"}), "Proven", Some(false)),
            (json!({"verdict": "Violated"}), "Violated", None),
        ] {
            let guard = AdmissionGuard::of(
                ("n", "b"),
                &from_value(spec.clone()).unwrap(),
                &from_value(status).unwrap(),
                &from_value(lock.clone()).unwrap(),
                Some(
                    &from_value(json!({"boundaries": [{"name": "b", "verdict": entry}]})).unwrap(),
                ),
            );
            assert_eq!(
                guard,
                by_name.map(|by_name| AdmissionGuard::Objects { by_name }),
                "{entry}"
            );
        }
    }

    #[test]
    fn a_missing_object_outweighs_an_unreadable_one_and_a_binding_must_deny() {
        let binding =
            |action| json!({"spec": {"policyName": OBJECTS_POLICY, "validationActions": [action]}});
        let state = |policy, guard_binding| {
            AdmissionGuard::Objects { by_name: false }.state(&GuardObjects::from([
                (
                    (PartKind::ValidatingAdmissionPolicy, OBJECTS_POLICY.into()),
                    policy,
                ),
                (
                    (
                        PartKind::ValidatingAdmissionPolicyBinding,
                        OBJECTS_POLICY.into(),
                    ),
                    Ok(guard_binding),
                ),
                (
                    (
                        PartKind::ValidatingAdmissionPolicyBinding,
                        CREATION_BINDING.into(),
                    ),
                    Ok(vec![binding("Deny")]),
                ),
            ]))
        };
        let (policy, forbidden) = (|| Ok(vec![json!({})]), || Err("forbidden".to_owned()));
        assert_eq!(state(policy(), vec![binding("Deny")]), GuardState::InForce);
        assert_eq!(
            state(forbidden(), vec![binding("Deny")]),
            GuardState::Unchecked("forbidden".into())
        );
        assert!(matches!(
            state(forbidden(), vec![]),
            GuardState::NotInForce(_)
        ));
        assert!(matches!(
            state(policy(), vec![binding("Audit")]),
            GuardState::NotInForce(_)
        ));
    }
}

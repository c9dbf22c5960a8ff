//! The coverage of each boundary: from its status in a cluster, and from the RBAC objects in manifests. In a
//! cluster, also each boundary's keys and time of check, and each lock's warnings and whether it is fenced.

use std::{cell::LazyCell, collections::HashMap, sync::Arc};

use fencedlock_catalog::findings::{
    catalogue as rule,
    object::{LocatedFinding, ObjectId},
};
use fencedlock_core::api::{Coverage, KeyFences, Problem, RefusalGroup, WriteBoundarySpec};
use fencedlock_rules::{
    coverage::{Guard, GuardId, declared_ids, evaluate, qualified_resource, rbac},
    fenced::Fencing,
    recorded, service_account,
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Condition, jiff::Timestamp};

use super::accounts::{Boundaries, ByName, FencedAccounts, Locks, qualified};
use crate::{
    baseline::Environments,
    inventory::{Inventory, WorkloadTraits, leases::LeaseTransitions},
};

/// What the guards cover, where that is known, by namespace and name.
#[derive(Debug, Default)]
pub struct Coverages {
    boundaries: ByName<Coverage>,
    keys: ByName<KeyFences>,
    checked_at: ByName<Timestamp>,
    pub locks: ByName<Fencing>,
    warnings: ByName<Vec<Condition>>,
    problems: ByName<Vec<Problem>>,
    refusals: ByName<Vec<RefusalGroup>>,
    reasons: ByName<String>,
    pub(crate) transitions: LeaseTransitions,
    pub(crate) traits: WorkloadTraits,
    pub environments: Environments,
}

impl Coverages {
    pub fn get(&self, namespace: &Arc<str>, boundary: &str) -> Option<&Coverage> {
        self.boundaries.get(&(namespace.clone(), boundary.into()))
    }

    /// The fences per key of a boundary whose database issues epochs.
    pub fn keys(&self, namespace: &Arc<str>, boundary: &str) -> Option<KeyFences> {
        self.keys
            .get(&(namespace.clone(), boundary.into()))
            .copied()
    }

    /// Whether a lock is fenced. `None` for manifests, which contain no proofs.
    pub fn fencing(&self, lock: &ObjectId) -> Option<&Fencing> {
        self.locks.get(&(lock.namespace.clone(), lock.name.clone()))
    }

    /// When a boundary was last checked.
    pub fn checked_at(&self, namespace: &Arc<str>, boundary: &str) -> Option<Timestamp> {
        self.checked_at
            .get(&(namespace.clone(), boundary.into()))
            .copied()
    }

    /// The time of the check behind a finding. `None` if the finding does not come from a boundary's status.
    pub(crate) fn finding_checked_at(&self, found: &LocatedFinding) -> Option<Timestamp> {
        let from_checks = [
            &rule::BOUNDARY_VIOLATED,
            &rule::BOUNDARY_NOT_PROVEN,
            &rule::BOUNDARY_INVALID,
            &rule::PROOF_EXPIRED,
            &rule::RECEIVER_CANNOT_ENFORCE,
            &rule::SERVICE_ACCOUNT_NOT_ENROLLED,
            &rule::SERVICE_ACCOUNT_SHARED,
        ];
        from_checks
            .contains(&found.finding.rule)
            .then(|| self.checked_at(&found.object.namespace, &found.finding.about))?
    }

    /// The false conditions of a lock that do not affect its verdict.
    pub fn warnings(&self, lock: &ObjectId) -> &[Condition] {
        self.warnings
            .get(&(lock.namespace.clone(), lock.name.clone()))
            .map_or(&[], Vec::as_slice)
    }

    /// The problems that the operator recorded for a lock.
    pub fn problems(&self, lock: &ObjectId) -> &[Problem] {
        self.problems
            .get(&(lock.namespace.clone(), lock.name.clone()))
            .map_or(&[], Vec::as_slice)
    }

    /// The history of the writes that a boundary refused.
    pub(crate) fn refusals(&self, namespace: &Arc<str>, boundary: &str) -> &[RefusalGroup] {
        self.refusals
            .get(&(namespace.clone(), boundary.into()))
            .map_or(&[], Vec::as_slice)
    }

    /// The reason for the operator's verdict on a lock that has recorded problems.
    pub(crate) fn recorded_reason(&self, lock: &ObjectId) -> Option<&str> {
        self.reasons
            .get(&(lock.namespace.clone(), lock.name.clone()))
            .map(String::as_str)
    }

    pub fn extend(&mut self, other: Self) {
        self.boundaries.extend(other.boundaries);
        self.keys.extend(other.keys);
        self.checked_at.extend(other.checked_at);
        self.locks.extend(other.locks);
        self.warnings.extend(other.warnings);
        self.problems.extend(other.problems);
        self.refusals.extend(other.refusals);
        self.reasons.extend(other.reasons);
        self.transitions.extend(other.transitions);
        self.traits.extend(other.traits);
    }

    /// The results that the operator recorded.
    pub fn recorded(
        locks: &Locks,
        boundaries: &Boundaries,
        checked_at: ByName<Timestamp>,
        problems: ByName<Vec<Problem>>,
        refusals: ByName<Vec<RefusalGroup>>,
    ) -> Self {
        let warnings = locks.iter().filter_map(|(name, lock)| {
            let status = lock.object.as_ref()?.status.as_ref()?;
            let explained = |condition: &Condition| Condition {
                message: recorded::explanation(status, condition).to_owned(),
                ..condition.clone()
            };
            let conditions: Vec<_> = recorded::warnings(status).map(explained).collect();
            (!conditions.is_empty()).then(|| (name.clone(), conditions))
        });

        let reasons = problems.keys().filter_map(|name| {
            Some((
                name.clone(),
                locks
                    .get(name)?
                    .object
                    .as_ref()?
                    .status
                    .as_ref()?
                    .reason
                    .clone()?,
            ))
        });

        let statuses = boundaries.iter().filter_map(|(name, boundary)| {
            Some((name, boundary.object.as_ref()?.status.as_ref()?))
        });

        Self {
            boundaries: statuses
                .clone()
                .filter_map(|(name, status)| Some((name.clone(), status.coverage.clone()?)))
                .collect(),
            keys: statuses
                .filter_map(|(name, status)| Some((name.clone(), status.keys?)))
                .collect(),
            checked_at,
            locks: ByName::new(),
            warnings: warnings.collect(),
            reasons: reasons.collect(),
            problems,
            refusals,
            ..Self::default()
        }
    }

    /// Evaluates the ServiceAccount boundaries, and the Kubernetes boundaries whose workers have RBAC in the
    /// manifests. Manifests contain no proofs, so another lock's guard counts if it is declared to enforce.
    pub fn evaluate(
        locks: &Locks,
        boundaries: &Boundaries,
        accounts: &FencedAccounts,
        inventory: &Inventory,
    ) -> Self {
        let specs = boundaries
            .iter()
            .filter_map(|(name, boundary)| Some((name, &boundary.object.as_ref()?.spec)));

        let mut guards: HashMap<GuardId, Vec<Guard>> = HashMap::new();
        let mut coverages = ByName::new();
        for (key @ (namespace, name), spec) in specs.clone() {
            let Some(account) = accounts.0.get(key) else {
                continue;
            };
            let guard = Guard::new(namespace, name, spec, !spec.observes());
            guards
                .entry(GuardId::account(&qualified(&account.key)))
                .or_default()
                .push(guard);
            let coverage =
                service_account::coverage(spec, &account.key.0, account.has_delegated_effects);
            coverages.extend(coverage.map(|coverage| (key.clone(), coverage)));
        }

        let specs = specs.filter(|(_, spec)| spec.object_settings().is_some());
        for ((namespace, name), spec) in specs.clone() {
            let guard = Guard::new(namespace, name, spec, !spec.observes());
            let by_selector = selector_guard_ids(namespace, spec);
            for id in declared_ids(namespace, name, spec)
                .into_iter()
                .chain(by_selector)
            {
                guards.entry(id).or_default().push(guard.clone());
            }
        }

        let workers = LazyCell::new(|| inventory.workers());
        let evaluated = specs.filter_map(|(key @ (namespace, name), spec)| {
            let lock = locks.get(&(namespace.clone(), spec.lock_ref.name.as_str().into()))?;
            let mut permissions =
                workers.permissions(namespace, lock.lease.as_deref(), lock.workloads.as_deref())?;
            for writable in permissions.writable.iter_mut().flatten() {
                let selected = rbac::guardable(writable)
                    .map(|(namespace, resource)| any_selector(namespace, resource));
                writable.guard_ids.extend(selected);
            }

            Some((
                key.clone(),
                evaluate(namespace, name, spec, &permissions, |id| {
                    guards.get(id).cloned().unwrap_or_default()
                })
                .0,
            ))
        });

        coverages.extend(evaluated);
        Self {
            boundaries: coverages,
            ..Self::default()
        }
    }
}

/// The guards of a boundary's Kubernetes targets that have a label selector.
fn selector_guard_ids(namespace: &str, spec: &WriteBoundarySpec) -> impl Iterator<Item = GuardId> {
    let by_selector = spec
        .kubernetes
        .iter()
        .flat_map(|kubernetes| &kubernetes.targets)
        .filter(|target| target.selector.is_some());

    by_selector.map(|target| {
        any_selector(
            namespace,
            &qualified_resource(&target.group, &target.resource),
        )
    })
}

/// The labels of live objects are unknown here, so a selector is assumed to match every object that a
/// permission names.
fn any_selector(namespace: &str, resource: &str) -> GuardId {
    GuardId::label(namespace, resource, "")
}

//! Predicts from the RBAC objects in manifests what the guard of each boundary covers.

use std::{cell::LazyCell, collections::HashMap};

use fencedlock_core::api::{Coverage, WriteBoundarySpec};
use fencedlock_rules::{
    access::service_account,
    coverage::{Guard, GuardId, declared_ids, evaluate, qualified_resource, rbac},
};

use super::accounts::{Boundaries, ByName, FencedAccounts, Locks, qualified};
use crate::inventory::Inventory;

/// Evaluates the ServiceAccount boundaries, and the Kubernetes boundaries whose workers have RBAC in the manifests.
/// Manifests contain no proofs, so another lock's guard counts if it is declared to enforce.
pub(super) fn predict(
    locks: &Locks,
    boundaries: &Boundaries,
    accounts: &FencedAccounts,
    inventory: &Inventory,
) -> ByName<Coverage> {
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
    coverages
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

//! Compares each workload that uses `fencedlock run` with the locks in its command line, and with the locks
//! whose annotation lists it.

use std::collections::BTreeMap;

use fencedlock_catalog::findings::{AuditFinding, catalogue as rule, object::LocatedFinding};
use fencedlock_core::api::GuardMode;
use k8s_openapi::jiff::Timestamp;

use super::{
    accounts::{Boundaries, ByName, Locks},
    read::{Declared, LockObject},
    verdicts::record_findings,
};
use crate::inventory::{Declarations, Inventory, WorkloadCommand};

/// Records the findings, and adds each workload to the declarations of the locks that it runs under.
pub(crate) fn check(
    inventory: &Inventory,
    locks: &Locks,
    boundaries: &Boundaries,
    declared: &mut Declarations,
    now: Timestamp,
    recorded: &mut Vec<LocatedFinding>,
) {
    let mut enforced: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for lock in locks_that_need_a_claim(locks, boundaries).into_values() {
        for workload in Declarations::workload_keys(&lock.id.namespace, lock.workloads.as_deref()) {
            enforced.entry(workload).or_default().push(lock);
        }
    }

    for workload in inventory.commands() {
        let id = workload.id;
        let mut findings = Vec::new();
        for run in &workload.run_locks {
            let Some(name) = &run.name else { continue };
            let namespace = run
                .namespace
                .as_deref()
                .map_or_else(|| id.namespace.clone(), Into::into);
            let lock = locks.get(&(namespace.clone(), name.as_str().into()));
            if let Some(lock) = lock {
                let reference = format!("{}/{}/{}", id.namespace, id.kind, id.name);
                declared.add(&namespace, lock.lease.as_deref(), Some(&reference));
            }

            // Another namespace may not be part of the audit.
            if lock.map_or(namespace == id.namespace, |lock| lock.lease.is_none()) {
                findings.push(unusable_lock(&workload, name, lock.is_some()));
            }
        }

        if !enforced.is_empty() && !workload.has_election_settings {
            let naming = enforced
                .get(&Declarations::workload_key(id))
                .into_iter()
                .flatten();
            findings.extend(naming.filter_map(|lock| missing_run(&workload, lock)));
        }

        record_findings(
            recorded,
            id,
            workload.place,
            workload.suppressions,
            now,
            findings,
        );
    }
}

/// The locks on a Lease with an enforcing guard that gets its claim or login from the worker.
fn locks_that_need_a_claim<'a>(
    locks: &'a Locks,
    boundaries: &Boundaries,
) -> ByName<&'a Declared<LockObject>> {
    let needing = boundaries.iter().filter_map(|((namespace, _), boundary)| {
        let spec = &boundary.object.as_ref()?.spec;
        let needs_claim = spec.mode == Some(GuardMode::Enforce)
            && spec.declares(|kind| kind.needs_worker_credential);
        let key = (namespace.clone(), spec.lock_ref.name.as_str().into());
        let lock = locks
            .get(&key)
            .filter(|lock| needs_claim && lock.lease.is_some())?;
        Some((key, &**lock))
    });
    needing.collect()
}

fn unusable_lock(
    WorkloadCommand { id, .. }: &WorkloadCommand<'_>,
    name: &str,
    is_declared: bool,
) -> AuditFinding {
    let problem = if is_declared {
        "that FencedLock has no Lease, so the command never starts: set its spec.coordinator.lease"
            .to_owned()
    } else {
        format!(
            "no such FencedLock is declared, so the command never starts: correct the name, or generate the \
             lock with fencedlock init {}/{}",
            id.kind, id.name
        )
    };

    rule::RUN_LOCK_UNUSABLE.finds(
        name,
        format!("the command has fencedlock run --lock {name}, and {problem}"),
    )
}

fn missing_run(
    workload: &WorkloadCommand<'_>,
    lock: &Declared<LockObject>,
) -> Option<AuditFinding> {
    let name = &*lock.id.name;
    let is_wrapped = workload.run_locks.iter().any(|run| {
        let namespace = run.namespace.as_deref().unwrap_or(&workload.id.namespace);
        run.name
            .as_deref()
            .is_none_or(|own| own == name && namespace == &*lock.id.namespace)
    });

    (!is_wrapped).then(|| {
        let message = format!(
            "{} is enforced and names this workload, whose command lacks fencedlock run --lock {name}. Unless \
             its code obtains the claim, its writes are refused, or pass unfenced on a shared table. Restore \
             the command",
            lock.id
        );
        rule::WORKLOAD_WITHOUT_RUN.finds(name, message)
    })
}

//! Relates the declared locks to the workloads that use them.

use std::{collections::HashSet, sync::Arc};

use fencedlock_audit::inventory::{Declarations, WorkloadKey};
use fencedlock_catalog::findings::object::ObjectId;
use fencedlock_core::api::{DeletedLock, FencedLock};

use super::{
    scan::Scan,
    source::{Source, recorded_deletion},
};
use crate::{
    objects::{key::ObjectKey, summary::NamedWorkloads},
    shard::Shard,
    state::discovery::Deletion,
};

/// What the locks of all shards declare.
#[derive(Default)]
pub(super) struct Declared {
    /// The workloads that they name by their annotation, or that run them with `fencedlock run`.
    pub(super) workloads: Declarations,
    /// Each named workload with the system of an external coordinator.
    systems: HashSet<(WorkloadKey, Box<str>)>,
}

impl Declared {
    pub(super) fn read(shards: &[Arc<Shard>], scan: Option<&Scan>) -> Self {
        let mut declared = Self::default();

        for shard in shards {
            shard.caches.locks.for_each(|key, lock| {
                if let Some(named) = &lock.named_workloads {
                    declared.add(key.namespace(), named);
                }
            });

            for (key, runners) in scan.iter().flat_map(|scan| &scan.runners) {
                if let Some(Ok(lock)) = shard.caches.locks.object(key) {
                    let namespace = key.namespace().into();
                    declared.workloads.add(
                        &namespace,
                        lease_name(&lock),
                        Some(&references(runners)),
                    );
                }
            }
        }

        declared
    }

    fn add(&mut self, namespace: &str, named: &NamedWorkloads) {
        let workloads = Some(&*named.workloads);
        self.workloads
            .add(&namespace.into(), named.lease.as_deref(), workloads);

        if let Some(system) = &named.system {
            let workloads = Declarations::workload_keys(namespace, workloads);
            self.systems
                .extend(workloads.map(|workload| (workload, system.clone())));
        }
    }

    /// Whether a declaration has taken the place of a deleted one: it has its name and class, its Lease, or its lock service
    /// for one of its workloads.
    pub(super) fn replaces(&self, shard: &Shard, namespace: &str, deleted: &DeletedLock) -> bool {
        let key = ObjectKey::new(namespace, &deleted.name);
        let has_lease = |lease: &String| shard.caches.leases.is_followed(&key.sibling(lease));
        let has_system = |system: &String| {
            Declarations::workload_keys(namespace, deleted.workloads.as_deref())
                .any(|workload| self.systems.contains(&(workload, system.as_str().into())))
        };

        shard
            .caches
            .locks
            .matches(&key, |lock| lock.class == Some(deleted.class))
            || deleted.lease.as_ref().is_some_and(has_lease)
            || deleted.system.as_ref().is_some_and(has_system)
    }
}

/// Adds the workloads that ran under a deleted lock to those that it named.
pub(super) fn with_runners(mut deletion: Deletion, scan: Option<&Scan>) -> Deletion {
    let runners = scan.and_then(|scan| scan.runners.get(&deletion.key));
    if deletion.record.workloads.is_none() {
        deletion.record.workloads = runners.map(|runners| references(&runners[..1]));
    }
    deletion
}

/// The workloads whose existence a decision depends on.
pub(super) fn sought(
    shard: &Shard,
    rows: &[FencedLock],
    deletions: &[Deletion],
) -> Vec<WorkloadKey> {
    let mut sought = Vec::new();

    shard.caches.locks.for_each(|key, lock| {
        let workloads = lock.named_workloads.as_ref().map(|named| &*named.workloads);
        sought.extend(Declarations::workload_keys(key.namespace(), workloads));
    });

    for deletion in deletions {
        let workloads = deletion.record.workloads.as_deref();
        sought.extend(Declarations::workload_keys(
            deletion.key.namespace(),
            workloads,
        ));
    }

    for row in rows {
        let source = Source::of_row(row);
        let workloads = recorded_deletion(row).and_then(|deleted| deleted.workloads.as_deref());
        let shown = row
            .status
            .as_ref()
            .and_then(|status| status.workload.as_deref());
        for names in [workloads, shown] {
            sought.extend(Declarations::workload_keys(&source.namespace, names));
        }
        sought.extend(source.workload());
    }

    sought
}

/// The locks of which neither the Lease nor any workload exists. A lock that names neither is never among them.
pub(super) fn unused_locks(shard: &Shard, scan: &Scan) -> HashSet<ObjectKey> {
    let without_workload = shard.caches.locks.keys(|key, lock| {
        let workloads = lock.named_workloads.as_ref().map(|named| &*named.workloads);
        let mut named = Declarations::workload_keys(key.namespace(), workloads);

        !scan.runners.contains_key(key)
            && named.all(|workload| scan.lacks(&workload))
            && (workloads.is_some() || lock.has_lease)
            && !(lock.has_lease && lock.grant.is_some())
    });

    let lacks_lease = |key: &ObjectKey| {
        let lock = shard.caches.locks.object(key).and_then(Result::ok);
        lock.is_some_and(|lock| {
            lease_name(&lock)
                .is_none_or(|lease| !shard.caches.unclassified.exists(&key.sibling(lease)))
        })
    };
    without_workload.into_iter().filter(lacks_lease).collect()
}

fn lease_name(lock: &FencedLock) -> Option<&str> {
    lock.spec
        .coordinator
        .lease
        .as_ref()
        .map(|lease| lease.name.as_str())
}

/// Workloads as the annotation lists them.
fn references(workloads: &[ObjectId]) -> String {
    let reference = |id: &ObjectId| format!("{}/{}/{}", id.namespace, id.kind, id.name);
    Vec::from_iter(workloads.iter().map(reference)).join(",")
}

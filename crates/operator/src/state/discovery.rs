//! What discovery shares with the watches and the reconciles of a shard.

use std::{
    collections::{BTreeMap, HashSet},
    time::Instant,
};

use fencedlock_audit::inventory::Declarations;
use fencedlock_core::{
    api::{DeletedLock, ExternalCoordinator, FencedLock, LockClass},
    util::text::{shorten, truncate_to_seconds},
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use kube::ResourceExt;
use parking_lot::Mutex;

use crate::objects::key::{ObjectKey, key_of};

/// A declaration that was deleted. Once a row has recorded it, the row is its only record.
#[derive(Clone, Debug)]
pub(crate) struct Deletion {
    pub(crate) key: ObjectKey,
    pub(crate) external: Option<ExternalCoordinator>,
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) record: DeletedLock,
    /// When this process learned of it.
    pub(crate) seen: Instant,
}

impl Deletion {
    /// What must be remembered of a deleted FencedLock: a declaration itself, or the one that a row still reports.
    pub(crate) fn of(lock: &FencedLock, now: Timestamp) -> Option<Self> {
        let coordinator = &lock.spec.coordinator;
        let workloads = lock.annotations().get(Declarations::ANNOTATION);

        let record = match lock.spec.class {
            LockClass::Unclassified => {
                let recorded = lock.status.as_ref()?.deleted_lock.clone();
                recorded.filter(|deleted| deleted.is_recent_and_critical(now))?
            }
            class => DeletedLock {
                name: lock.name_any(),
                class,
                at: Time(truncate_to_seconds(now)),
                lease: coordinator.lease.as_ref().map(|lease| lease.name.clone()),
                system: coordinator
                    .external
                    .as_ref()
                    .map(|external| external.system.clone()),
                workloads: workloads.map(|names| shorten(names, DeletedLock::MAX_WORKLOADS_CHARS)),
            },
        };

        Some(Self {
            key: key_of(lock).sibling(&record.name),
            external: coordinator.external.clone(),
            labels: lock.labels().clone(),
            record,
            seen: Instant::now(),
        })
    }
}

#[derive(Debug, Default)]
pub(crate) struct DiscoveryState {
    deletions: Mutex<BTreeMap<ObjectKey, Deletion>>,
    /// The locks that have neither their Lease nor a workload. `None` before this process has looked.
    unused: Mutex<Option<HashSet<ObjectKey>>>,
}

impl DiscoveryState {
    pub(crate) fn record_deletion(&self, deletion: Deletion) {
        self.deletions.lock().insert(deletion.key.clone(), deletion);
    }

    pub(crate) fn deletions(&self) -> Vec<Deletion> {
        self.deletions.lock().values().cloned().collect()
    }

    pub(crate) fn retain_deletions(&self, keep: impl Fn(&Deletion) -> bool) {
        self.deletions.lock().retain(|_, deletion| keep(deletion));
    }

    /// Whether a lock had neither its Lease nor a workload at the last scan.
    pub(crate) fn is_unused(&self, lock: &ObjectKey) -> Option<bool> {
        Some(self.unused.lock().as_ref()?.contains(lock))
    }

    pub(crate) fn set_unused(&self, locks: Option<HashSet<ObjectKey>>) {
        *self.unused.lock() = locks;
    }
}

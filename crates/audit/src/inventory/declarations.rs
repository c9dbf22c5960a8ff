//! Tracks the workloads and Leases that a FencedLock declares, in order to identify the undeclared ones.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use fencedlock_catalog::findings::object::ObjectId;

use super::detected_lock::{DetectedLock, LockMechanism};

/// A workload's namespace, lower-case kind and name.
pub type WorkloadKey = (String, String, String);

/// Index of the declared Leases and workloads.
#[derive(Debug, Default)]
pub struct Declarations {
    leases: BTreeSet<(Arc<str>, String)>,
    /// For each workload, the Leases of the locks that name it. `None` represents a lock without a Lease.
    workloads: BTreeMap<WorkloadKey, BTreeSet<Option<String>>>,
}

impl Declarations {
    /// The annotation of a FencedLock that names the workloads which use it: `Deployment/web,
    /// other-namespace/Deployment/web`.
    pub const ANNOTATION: &'static str = "fencedlock.dev/workloads";

    /// Records a declared lock's Lease and the workloads that its annotation names.
    pub fn add(&mut self, namespace: &Arc<str>, lease: Option<&str>, workloads: Option<&str>) {
        self.leases
            .extend(lease.map(|lease| (namespace.clone(), lease.to_owned())));
        for key in Self::workload_keys(namespace, workloads) {
            self.workloads
                .entry(key)
                .or_default()
                .insert(lease.map(str::to_owned));
        }
    }

    /// The workloads in the annotation of a lock in `namespace`.
    pub fn workload_keys(
        namespace: &str,
        workloads: Option<&str>,
    ) -> impl Iterator<Item = WorkloadKey> {
        let entries = workloads
            .into_iter()
            .flat_map(|text| text.split(','))
            .filter_map(parse_workload_ref);
        entries.map(move |(other, kind, name)| {
            (
                other.unwrap_or(namespace).to_owned(),
                kind.to_ascii_lowercase(),
                name.to_owned(),
            )
        })
    }

    pub fn workload_key(
        ObjectId {
            kind,
            namespace,
            name,
        }: &ObjectId,
    ) -> WorkloadKey {
        (
            namespace.to_string(),
            kind.to_ascii_lowercase(),
            name.to_string(),
        )
    }

    /// Returns the first entry of the annotation that is not a valid workload reference.
    pub fn wrong(workloads: &str) -> Option<&str> {
        workloads
            .split(',')
            .find(|entry| parse_workload_ref(entry).is_none())
    }

    /// Whether a FencedLock declares this Lease.
    pub fn has_lease(&self, namespace: &Arc<str>, lease: &str) -> bool {
        self.leases.contains(&(namespace.clone(), lease.to_owned()))
    }

    /// Whether any FencedLock names this workload.
    pub fn names(&self, workload: &WorkloadKey) -> bool {
        self.workloads.contains_key(workload)
    }

    /// Whether a FencedLock declares a detected lock.
    pub fn declares(&self, detected: &DetectedLock) -> bool {
        let on_lease = match &detected.form {
            LockMechanism::Election {
                lease: Some(lease),
                namespace,
                ..
            } => self.has_lease(namespace, lease),
            LockMechanism::Lease { .. } => {
                self.has_lease(&detected.object.namespace, &detected.object.name)
            }
            _ => false,
        };

        // A workload can use several Leases. A lock that names the workload declares only the lock's own
        // Lease.
        let covers_lock = |leases: &BTreeSet<Option<String>>| match &detected.form {
            LockMechanism::Election {
                lease: lease @ Some(_),
                ..
            } => leases.contains(lease),
            LockMechanism::Elsewhere { .. } => leases.contains(&None),
            _ => true,
        };

        on_lease
            || self
                .leases_for_workload(&detected.object)
                .is_some_and(covers_lock)
    }

    /// The Leases of the locks that name a workload.
    fn leases_for_workload(&self, id: &ObjectId) -> Option<&BTreeSet<Option<String>>> {
        self.workloads.get(&Self::workload_key(id))
    }

    /// Whether a lock on this Lease names a workload.
    pub(super) fn names_workload(&self, workload: &ObjectId, lease: &str) -> bool {
        self.leases_for_workload(workload)
            .is_some_and(|leases| leases.iter().flatten().any(|declared| declared == lease))
    }
}

/// Parses an entry of the annotation into namespace, kind and name.
pub(super) fn parse_workload_ref(entry: &str) -> Option<(Option<&str>, &str, &str)> {
    let parts: Vec<_> = entry.trim().split('/').collect();
    match parts.as_slice() {
        _ if parts.iter().any(|part| part.is_empty()) => None,
        [kind, name] => Some((None, kind, name)),
        [namespace, kind, name] => Some((Some(namespace), kind, name)),
        _ => None,
    }
}

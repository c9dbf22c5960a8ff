//! Identifies the lock that a row stands for, and builds that row. Pure.

use std::collections::{BTreeMap, BTreeSet};

use fencedlock_audit::inventory::{Declarations, WorkloadKey};
use fencedlock_catalog::findings::object::ObjectId;
use fencedlock_core::api::{
    Coordinator, DeletedLock, ExternalCoordinator, FencedLock, FencedLockSpec,
};
use kube::{ResourceExt, api::ObjectMeta};

use crate::objects::key::ObjectKey;

/// It leaves room in 63 characters for the API server's suffix, and for those that `init` adds.
const MAX_NAME_PREFIX: usize = 40;

/// An undeclared lock. A row's name does not identify it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Source {
    pub(super) namespace: String,
    /// `spec.discovered`: the Lease or the workload, as `KIND/NAME`.
    pub(super) object: String,
    /// The lock service, unless the coordinator is a Lease.
    system: Option<String>,
}

/// What is known about an undeclared lock.
#[derive(Clone, Debug, Default)]
pub(super) struct Found {
    pub(super) external: Option<ExternalCoordinator>,
    /// What shows the lock in its workload. Empty for a Lease, and for a lock that only its declaration showed.
    pub(super) evidence: BTreeSet<String>,
    pub(super) deleted: Option<DeletedLock>,
    /// The labels of the deleted declaration that route its alert.
    pub(super) labels: BTreeMap<String, String>,
}

impl Source {
    pub(super) fn new(object: &ObjectId, external: Option<&ExternalCoordinator>) -> Self {
        Self {
            namespace: object.namespace.to_string(),
            object: format!("{}/{}", object.kind, object.name),
            system: external.map(|external| external.system.clone()),
        }
    }

    pub(super) fn of_lease(lease: &ObjectKey) -> Self {
        Self {
            namespace: lease.namespace().to_owned(),
            object: format!("Lease/{}", lease.name()),
            system: None,
        }
    }

    pub(super) fn of_row(row: &FencedLock) -> Self {
        let external = row.spec.coordinator.external.as_ref();

        Self {
            namespace: row.namespace().unwrap_or_default(),
            object: row.spec.discovered.clone().unwrap_or_default(),
            system: external.map(|external| external.system.clone()),
        }
    }

    /// The Lease's name, if the lock was found as a Lease.
    pub(super) fn lease(&self) -> Option<&str> {
        self.object.strip_prefix("Lease/")
    }

    pub(super) fn workload(&self) -> Option<WorkloadKey> {
        Declarations::workload_keys(&self.namespace, Some(&self.object))
            .next()
            .filter(|_| self.lease().is_none())
    }

    /// The name of the Lease or the workload, with which the row's name begins.
    pub(super) fn short_name(&self) -> &str {
        let (_, name) = self.object.split_once('/').unwrap_or_default();
        let prefix = name.get(..MAX_NAME_PREFIX).unwrap_or(name);
        prefix.trim_end_matches(['.', '-'])
    }

    fn coordinator(&self, found: &Found) -> Coordinator {
        if let Some(external) = &found.external {
            return external.clone().into();
        }

        // A singleton has no Lease yet. `fencedlock run` would create this one, which the workload's own election does not use.
        let (kind, _) = self.object.split_once('/').unwrap_or_default();
        let new_lease = format!("{}.{}", self.short_name(), kind.to_ascii_lowercase());
        let former_lease = found
            .deleted
            .as_ref()
            .and_then(|deleted| deleted.lease.as_deref());
        Coordinator::of_lease(self.lease().or(former_lease).unwrap_or(&new_lease))
    }

    /// The row to create. The API server adds a random suffix to its name: a former row may come back as a declaration,
    /// from Git or from a backup, and its name must then be free.
    ///
    /// A row has no owner reference, because the garbage collector would also delete the declaration that it becomes.
    pub(super) fn new_row(&self, found: &Found) -> FencedLock {
        let workloads = match (self.lease(), &found.deleted) {
            (None, _) => self.object.clone(),
            (Some(_), None) => String::new(),
            (Some(_), Some(deleted)) => {
                Vec::from_iter(own_workloads(&self.namespace, deleted).map(|(entry, _)| entry))
                    .join(",")
            }
        };
        let annotation =
            (!workloads.is_empty()).then(|| (Declarations::ANNOTATION.to_owned(), workloads));

        FencedLock {
            metadata: ObjectMeta {
                generate_name: Some(format!("{}-", self.short_name())),
                namespace: Some(self.namespace.clone()),
                labels: Some(found.labels.clone()),
                annotations: Some(annotation.into_iter().collect()),
                ..ObjectMeta::default()
            },
            spec: FencedLockSpec::discovered(&self.object, self.coordinator(found)),
            status: None,
        }
    }
}

pub(super) fn recorded_deletion(row: &FencedLock) -> Option<&DeletedLock> {
    row.status.as_ref()?.deleted_lock.as_ref()
}

/// The workloads of a deleted lock, each as it was written and as a key. Those in another namespace are left out, because a team
/// must not be able to put a row there.
pub(super) fn own_workloads<'a>(
    namespace: &'a str,
    deleted: &'a DeletedLock,
) -> impl Iterator<Item = (&'a str, WorkloadKey)> {
    let entries = deleted.workloads.iter().flat_map(|names| names.split(','));

    entries
        .filter_map(|entry| {
            Some((
                entry.trim(),
                Declarations::workload_keys(namespace, Some(entry)).next()?,
            ))
        })
        .filter(move |(_, (its_namespace, ..))| its_namespace == namespace)
}

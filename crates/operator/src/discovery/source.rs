//! Identifies the lock that a row stands for, and builds that row. Pure.

use std::collections::{BTreeMap, BTreeSet};

use fencedlock_audit::inventory::{Declarations, WorkloadKey};
use fencedlock_catalog::findings::object::ObjectId;
use fencedlock_core::api::{
    Coordinator, DeletedLock, ExternalCoordinator, FencedLock, FencedLockSpec,
};
use kube::{ResourceExt, api::ObjectMeta};

use crate::objects::key::ObjectKey;

/// With the longest kind and the API server's suffix, a row's name has 63 characters.
const MAX_NAME_PREFIX: usize = 45;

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

    /// A name such as `report.cronjob`, with which the row's name begins.
    pub(super) fn short_name(&self) -> String {
        let (kind, name) = self.object.split_once('/').unwrap_or_default();
        let prefix = name.get(..MAX_NAME_PREFIX).unwrap_or(name);

        format!(
            "{}.{}",
            prefix.trim_end_matches(['.', '-']),
            kind.to_ascii_lowercase()
        )
    }

    /// The row to create. The API server adds a random suffix to its name: a former row may come back as a declaration,
    /// from Git or from a backup, and its name must then be free.
    ///
    /// A row has no owner reference, because the garbage collector would also delete the declaration that it becomes.
    pub(super) fn new_row(&self, found: &Found) -> FencedLock {
        let name = self.short_name();
        let former_lease = found
            .deleted
            .as_ref()
            .and_then(|deleted| deleted.lease.as_deref());
        let coordinator = match &found.external {
            Some(external) => external.clone().into(),
            // A singleton has no Lease yet. `fencedlock run` would create this one.
            None => Coordinator::of_lease(self.lease().or(former_lease).unwrap_or(&name)),
        };
        let workloads = [(Declarations::ANNOTATION.to_owned(), self.object.clone())];

        FencedLock {
            metadata: ObjectMeta {
                generate_name: Some(format!("{name}-")),
                namespace: Some(self.namespace.clone()),
                labels: Some(found.labels.clone()),
                annotations: self.lease().is_none().then(|| workloads.into()),
                ..ObjectMeta::default()
            },
            spec: FencedLockSpec::discovered(&self.object, coordinator),
            status: None,
        }
    }
}

pub(super) fn recorded_deletion(row: &FencedLock) -> Option<&DeletedLock> {
    row.status.as_ref()?.deleted_lock.as_ref()
}

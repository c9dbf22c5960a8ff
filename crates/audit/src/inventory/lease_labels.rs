//! Completes the labels of a Lease with those of its workload. The program that creates a Lease rarely labels it.

use std::collections::HashMap;

use super::{
    detected_lock::{DetectedLock, LockMechanism},
    leases::LeaseSummary,
    workload::Workload,
};

/// Gives each Lease the labels of the workload that owns or holds it.
pub(super) fn inherit_from_owners(leases: &mut [LeaseSummary], workloads: &[Workload]) {
    let mut by_owner: HashMap<_, Vec<_>> = HashMap::new();
    for lease in leases {
        if let Some(owner) = lease.owner.clone() {
            let namespace = lease.id().namespace.clone();
            by_owner.entry((namespace, owner)).or_default().push(lease);
        }
    }

    for Workload { id, labels, .. } in workloads {
        let owner = (id.namespace.clone(), format!("{} {}", id.kind, id.name));
        for lease in by_owner.get_mut(&owner).into_iter().flatten() {
            lease.labels.complete_with(labels);
        }
    }
}

/// Gives a Lease and the elections on it the same labels, because a report lists only one of them.
pub(super) fn share_with_elections<'a>(
    leases: &mut [LeaseSummary],
    elections: impl Iterator<Item = &'a mut DetectedLock>,
) {
    let mut by_lease: HashMap<_, Vec<_>> = HashMap::new();
    for DetectedLock { form, labels, .. } in elections {
        if let LockMechanism::Election {
            lease: Some(name),
            namespace,
            ..
        } = form
        {
            let lease = (namespace.clone(), name.as_str().into());
            by_lease.entry(lease).or_default().push(labels);
        }
    }

    for lease in leases {
        let key = (lease.id().namespace.clone(), lease.id().name.clone());
        for labels in by_lease.remove(&key).into_iter().flatten() {
            lease.labels.complete_with(labels);
            labels.clone_from(&lease.labels);
        }
    }
}

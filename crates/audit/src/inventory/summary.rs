//! Summarizes how one workload takes its locks, for `fencedlock init`.

use fencedlock_catalog::findings::object::ObjectId;

use super::{
    config::ConfigMaps, detected_lock::LockMechanism, elections, permissions::ManifestRbac,
    run_command::RunLock, workers::WorkerAccounts, workload::Workload,
};

/// The locks and the identity of a workload.
#[derive(Debug, Default)]
pub struct WorkloadSummary {
    pub service_account: String,
    /// The kinds and names of all workloads that use its ServiceAccount.
    pub account_users: Vec<String>,
    pub images: Vec<String>,
    /// The namespace of each election's Lease, and its name if known.
    pub elections: Vec<(String, Option<String>)>,
    /// The systems in which it takes locks that are not Leases.
    pub other_locks: Vec<String>,
    pub run_locks: Vec<RunLock>,
}

pub(super) fn summarize(
    id: &ObjectId,
    workloads: &[Workload],
    configs: &ConfigMaps,
    rbac: &ManifestRbac,
) -> Option<WorkloadSummary> {
    let workload = workloads.iter().find(|workload| workload.id == *id)?;

    let account = (id.namespace.clone(), workload.service_account.clone());
    let mut summary = WorkloadSummary {
        service_account: workload.service_account.to_string(),
        account_users: WorkerAccounts::new(workloads, configs, rbac)
            .usage(&account)
            .workloads
            .clone(),
        images: workload.images.to_vec(),
        run_locks: workload.run_locks().cloned().collect(),
        ..WorkloadSummary::default()
    };

    let locks = elections::detect(workload, configs, &rbac.resolve());
    for lock in locks
        .elections
        .into_iter()
        .map(|election| election.lock)
        .chain(locks.others)
    {
        match lock.form {
            LockMechanism::Election {
                namespace, lease, ..
            } => {
                summary.elections.push((namespace.to_string(), lease));
            }
            LockMechanism::Elsewhere { system, .. } => summary.other_locks.push(system),
            LockMechanism::Lease { .. } | LockMechanism::Single(_) => {}
        }
    }

    Some(summary)
}

//! Volumes that two pods of one workload write to at once.

use std::collections::HashSet;

use fencedlock_catalog::findings::{AuditFinding, catalogue as rule, object::ObjectId};

use super::workload::Workload;

/// Returns the volume claims whose only access mode is `ReadWriteOnce`.
pub(super) fn read_write_once_claims(workloads: &[Workload]) -> HashSet<(String, String)> {
    let claims = workloads
        .iter()
        .filter(|workload| workload.claims.is_read_write_once);
    claims
        .map(
            |Workload {
                 id: ObjectId {
                     namespace, name, ..
                 },
                 ..
             }| { (namespace.to_string(), name.to_string()) },
        )
        .collect()
}

/// Reports each of `claims` that two pods of the workload can write to concurrently.
pub(super) fn concurrent_writer_findings(
    workload: &Workload,
    claims: &HashSet<(String, String)>,
) -> Vec<AuditFinding> {
    let Some(overlap) = workload.concurrency.overlap_reason() else {
        return Vec::new();
    };

    let shared =
        workload.claims.written.iter().filter(|claim| {
            claims.contains(&(workload.id.namespace.to_string(), (*claim).clone()))
        });

    let finding = |claim: &String| {
        let message = format!(
            "the workload writes to PersistentVolumeClaim {claim:?}, and {overlap}. ReadWriteOnce admits \
             all pods on one node, so two can write the same files concurrently, which corrupts a database. \
             Run one pod, with strategy Recreate or in a StatefulSet, and use ReadWriteOncePod"
        );
        rule::RUNS_MORE_THAN_ONCE.finds(format!("volume {claim}"), message)
    };

    shared.map(finding).collect()
}

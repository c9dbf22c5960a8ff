//! Finds the subjects whose permissions let them bypass a guard in the API server on purpose. They do not affect
//! a verdict, so no status lists them. Each subject is reported once.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use fencedlock_audit::assess::read::{AuditItem, BoundaryObject, Declared};
use fencedlock_catalog::findings::{
    catalogue::PERMISSION_BYPASSES_GUARD, finding::AuditFinding, suppress,
};
use fencedlock_core::{api::WriteBoundary, util::text::examples};
use fencedlock_registry::BuiltInBackends;
use fencedlock_rules::findings::finding::{Finding, FindingSubject};
use fencedlock_store::{Backends, ClusterDiagnosis, DiagnosisRequest};
use kube::Client;

use crate::cli::check::{gather::operator_of, read_only};

/// The operator's user in a default installation.
const DEFAULT_OPERATOR: &str = "system:serviceaccount:fencedlock:fencedlock";
/// The maximum length in bytes of a finding's list of other boundaries.
const MAX_LISTED: usize = 120;

/// Adds the findings to their boundaries. Returns notes about what could not be read.
pub(super) async fn add_findings(client: &Client, items: &mut [AuditItem]) -> Vec<String> {
    let pod_namespaces = pod_namespaces(items);
    let backends = BuiltInBackends::new(read_only::client(client));
    let mut operators = HashMap::new();
    let mut notes = BTreeSet::new();
    let mut audited = Vec::new();

    for item in items {
        let AuditItem::Boundary(declared) = item else {
            continue;
        };
        let Some(boundary) = guard_in_cluster(declared) else {
            continue;
        };
        let namespace = declared.id.namespace.to_string();
        if !operators.contains_key(&namespace) {
            operators.insert(namespace.clone(), operator_user(client, &namespace).await);
        }

        let lock = (namespace.clone(), boundary.spec.lock_ref.name.clone());
        let request = DiagnosisRequest {
            operator: &operators[&namespace],
            pod_namespace: pod_namespaces.get(&lock).unwrap_or(&namespace),
            has_new_crds: false,
            includes_neighbours: true,
        };
        let Some(backend) = backends.reader(&boundary) else {
            continue;
        };
        let Some(diagnosis) = backend.diagnose_cluster(request) else {
            continue;
        };
        let ClusterDiagnosis {
            findings, unknown, ..
        } = diagnosis.await;

        // A bypass that is open to a late worker is already part of the verdict.
        let findings = findings
            .iter()
            .filter(|finding| finding.is_bypass() && !finding.is_writer_bypass())
            .map(|bypass| PERMISSION_BYPASSES_GUARD.finds(subject(bypass), &bypass.message));
        audited.push((declared.as_mut(), findings.collect()));
        notes.extend(unknown.first().map(|cause| {
            format!("the permissions that bypass a guard were not all checked: {cause}")
        }));
    }

    add_once_per_subject(audited);
    notes.into_iter().collect()
}

/// Adds each subject's finding to its first boundary, and names the others there. A boundary that suppresses a finding
/// keeps its own, so that one team's suppression hides nothing from another team.
fn add_once_per_subject(mut audited: Vec<(&mut Declared<BoundaryObject>, Vec<AuditFinding>)>) {
    let mut by_subject: BTreeMap<String, (usize, AuditFinding, Vec<String>)> = BTreeMap::new();
    for (index, (declared, findings)) in audited.iter_mut().enumerate() {
        for finding in findings.drain(..) {
            let mut suppressions = declared.suppressions.iter();
            if suppressions.any(|suppression| suppress::applies(suppression, &finding)) {
                declared.findings.push(finding);
            } else if let Some((_, _, others)) = by_subject.get_mut(&finding.about) {
                others.push(format!("{}/{}", declared.id.namespace, declared.id.name));
            } else {
                by_subject.insert(finding.about.clone(), (index, finding, Vec::new()));
            }
        }
    }

    for (index, mut finding, others) in by_subject.into_values() {
        if !others.is_empty() {
            let others = examples(&others, others.len(), MAX_LISTED);
            finding.message = format!(
                "{}. It can also bypass the guard of {others}",
                finding.message
            );
        }
        audited[index].0.findings.push(finding);
    }
}

/// The boundary, if it is valid and its guard is an admission policy.
fn guard_in_cluster(declared: &Declared<BoundaryObject>) -> Option<WriteBoundary> {
    let spec = &declared.object.as_ref()?.spec;
    if spec.kubernetes.is_none() && spec.fenced_account().is_none() {
        return None;
    }

    let mut boundary = WriteBoundary::new(&declared.id.name, spec.clone());
    boundary.metadata.namespace = Some(declared.id.namespace.to_string());
    Some(boundary)
}

/// The namespaces of the owners' pods, by the namespace and name of each lock that declares one.
fn pod_namespaces(items: &[AuditItem]) -> HashMap<(String, String), String> {
    let locks = items.iter().filter_map(|item| {
        let AuditItem::Lock(lock) = item else {
            return None;
        };
        let lease = lock.object.as_ref()?.spec.coordinator.lease.as_ref()?;
        Some((
            (lock.id.namespace.to_string(), lock.id.name.to_string()),
            lease.pod_namespace.clone()?,
        ))
    });
    locks.collect()
}

async fn operator_user(client: &Client, namespace: &str) -> String {
    match operator_of(client, namespace).await {
        Ok(Some((home, account))) => format!("system:serviceaccount:{home}:{account}"),
        Ok(None) | Err(_) => DEFAULT_OPERATOR.to_owned(),
    }
}

fn subject(bypass: &Finding) -> &str {
    match &bypass.subject {
        FindingSubject::Account(name) => name,
        _ => "",
    }
}

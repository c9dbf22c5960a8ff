//! The reports of the Kubernetes Policy Working Group (`wgpolicyk8s.io/v1alpha2`), which Policy Reporter shows:
//! a PolicyReport for each namespace, and a ClusterPolicyReport for findings without one.

use std::collections::BTreeMap;

use fencedlock_catalog::findings::{
    Severity,
    object::{FindingExemption, LocatedFinding, ObjectId},
};
use fencedlock_core::{
    api::{GROUP, VERSION, conditions::Truth},
    util::text::is_dns_label,
};
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use crate::assess::assessment::{Assessment, EvaluatedLock};

const SOURCE: &str = "fencedlock";
/// The policy of the result that a compliant lock gets. Every other policy is a rule of the audit.
const COMPLIANT_POLICY: &str = "lock-meets-its-class";
/// Keeps each report well below the size limit of an object.
const MAX_RESULTS: usize = 500;

/// Renders a `List` of reports, for `kubectl apply`.
pub(crate) fn render(result: &Assessment, now: Timestamp) -> serde_json::Result<String> {
    let compliant = result
        .locks
        .iter()
        .filter(|lock| lock.judged.compliant == Truth::True);
    let findings = result
        .findings
        .iter()
        .map(|found| (&found.object, finding(found)));

    let mut by_namespace = BTreeMap::<_, Vec<_>>::new();
    for (object, mut entry) in findings.chain(compliant.map(|lock| (&lock.id, pass(lock)))) {
        entry["source"] = json!(SOURCE);
        entry["category"] = json!("Locks");
        entry["timestamp"] = json!({"seconds": now.as_second(), "nanos": 0});
        if !object.kind.is_empty() {
            entry["resources"] = json!([reference(object)]);
        }
        let namespace = Some(&*object.namespace).filter(|namespace| is_dns_label(namespace));
        by_namespace.entry(namespace).or_default().push(entry);
    }

    let reports = by_namespace.iter().flat_map(|(namespace, results)| {
        results
            .chunks(MAX_RESULTS)
            .enumerate()
            .map(|(index, results)| report(*namespace, index, results))
    });

    serde_json::to_string_pretty(
        &json!({"apiVersion": "v1", "kind": "List", "items": reports.collect::<Vec<_>>()}),
    )
}

fn report(namespace: Option<&str>, index: usize, results: &[Value]) -> Value {
    let count = |outcome: &str| {
        results
            .iter()
            .filter(|entry| entry["result"] == outcome)
            .count()
    };

    let name = if index == 0 {
        SOURCE.to_owned()
    } else {
        format!("{SOURCE}-{}", index + 1)
    };
    let mut metadata = json!({"name": name, "labels": {"app.kubernetes.io/managed-by": SOURCE}});
    if let Some(namespace) = namespace {
        metadata["namespace"] = json!(namespace);
    }

    json!({
        "apiVersion": "wgpolicyk8s.io/v1alpha2",
        "kind": if namespace.is_some() { "PolicyReport" } else { "ClusterPolicyReport" },
        "metadata": metadata,
        "summary": BTreeMap::from(["pass", "fail", "warn", "error", "skip"].map(|outcome| (outcome, count(outcome)))),
        "results": results,
    })
}

fn pass(lock: &EvaluatedLock) -> Value {
    json!({
        "policy": COMPLIANT_POLICY,
        "result": "pass",
        "scored": true,
        "message": lock.judged.message,
        "properties": {"verdict": lock.judged.verdict},
    })
}

fn finding(found: &LocatedFinding) -> Value {
    let finding = &found.finding;
    let (outcome, severity) = match finding.severity {
        Severity::Error => ("fail", "high"),
        Severity::Warning => ("warn", "medium"),
        Severity::Info => ("warn", "info"),
    };

    let excuse = found.excused.as_ref().map(|excuse| match excuse {
        FindingExemption::Suppressed { reason, until } => format!("{reason} (until {until})"),
        FindingExemption::Known => "recorded in the baseline".to_owned(),
    });

    let mut properties =
        BTreeMap::from([("explain", format!("fencedlock explain {}", finding.rule.id))]);
    properties.extend((!finding.about.is_empty()).then(|| ("about", finding.about.clone())));
    properties.extend(
        (found.place.line > 0)
            .then(|| ("at", format!("{}:{}", found.place.file, found.place.line))),
    );
    properties.extend(excuse.map(|excuse| ("excused", excuse)));

    json!({
        "policy": finding.rule.id,
        "result": if found.excused.is_some() { "skip" } else { outcome },
        "severity": severity,
        "scored": finding.severity > Severity::Info,
        "message": finding.message,
        "properties": properties,
    })
}

fn reference(object: &ObjectId) -> Value {
    let mut reference =
        json!({"kind": &*object.kind, "namespace": &*object.namespace, "name": &*object.name});
    reference["apiVersion"] = match &*object.kind {
        "FencedLock" | "WriteBoundary" => json!(format!("{GROUP}/{VERSION}")),
        "Deployment" | "StatefulSet" | "DaemonSet" | "ReplicaSet" => json!("apps/v1"),
        "CronJob" | "Job" => json!("batch/v1"),
        "Lease" => json!("coordination.k8s.io/v1"),
        "Pod" => json!("v1"),
        _ => return reference,
    };
    reference
}

//! The rows that the operator keeps for undeclared locks, with the chart's permissions and admission policy.

mod deletions;
mod permissions;
mod rows;

use std::{collections::BTreeSet, time::Duration};

use fencedlock_core::api::{FencedLock, FencedLockStatus, Reason, Verdict};
use fencedlock_lab::{Lab, RunningOperator, lease::acquired_at};
use fencedlock_operator::{Discovery, Metrics, Scope, Settings};
use fencedlock_testkit::eventually;
use kube::{ResourceExt, api::ListParams};
use serde_json::{Value, json};

/// Installs the policy and the permissions, and starts an operator whose rounds take a moment.
pub async fn start(lab: &Lab, discovery: Discovery, namespaces: &[&str]) -> RunningOperator {
    install(lab, discovery, namespaces);

    let settings = Settings {
        scope: Scope::Namespaces(namespaces.iter().map(|&name| name.to_owned()).collect()),
        discovery,
        discovery_round: Duration::from_millis(100),
        ..Settings::default()
    };
    let (client, backends) = (lab.operator_client().await, lab.built_in_backends().await);
    let metrics = Metrics::with_lock_series(100, &["team".to_owned()]);
    lab.operator_with_metrics(client, settings, backends, metrics)
}

fn install(lab: &Lab, discovery: Discovery, namespaces: &[&str]) {
    let values = format!(
        "--set=namespaces={{{}}},serviceAccount.name=fencedlock,guard.enabled=false,rbac.readPods={}",
        namespaces.join(","),
        discovery == Discovery::All
    );
    lab.apply_templates(&lab.namespace, &["discovery"], &[&values]);
}

async fn discover_all(lab: &Lab) -> RunningOperator {
    start(lab, Discovery::All, &[&lab.namespace]).await
}

fn kubectl(lab: &Lab, args: &[&str]) -> String {
    lab.plane
        .kubectl(&[args, &["-n", &lab.namespace]].concat(), "")
}

fn apply(lab: &Lab, object: &Value) {
    let args = ["apply", "-n", &lab.namespace, "-f", "-"];
    lab.plane.kubectl(&args, &object.to_string());
}

async fn hold(lab: &Lab, lease: &str) {
    lab.lease(lease)
        .put(Some("web-0"), Some(0), acquired_at(0))
        .await;
}

/// A Deployment whose container has these fields.
fn deployment(name: &str, mut container: Value) -> Value {
    container["name"] = "main".into();
    container["image"] = "example.test/app".into();

    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": {
        "selector": {"matchLabels": {"app": name}},
        "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}},
    }})
}

/// A CronJob that relies on running alone.
fn singleton(name: &str) -> Value {
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "main", "image": "example.test/job"}]});

    json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name}, "spec": {
        "schedule": "0 3 * * *",
        "concurrencyPolicy": "Forbid",
        "jobTemplate": {"spec": {"template": {"spec": pod}}},
    }})
}

fn declaration(name: &str, class: &str, workloads: &str) -> Value {
    json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
        "metadata": {"name": name, "labels": {"team": "books"}, "annotations": {"fencedlock.dev/workloads": workloads}},
        "spec": {"class": class, "purpose": "a test", "coordinator": {"lease": {"name": name}}}})
}

async fn rows(lab: &Lab) -> Vec<FencedLock> {
    let mut locks = lab
        .locks()
        .list(&ListParams::default())
        .await
        .unwrap()
        .items;
    locks.retain(|lock| lock.spec.is_unclassified());
    locks
}

fn discovered(row: &FencedLock) -> &str {
    row.spec.discovered.as_ref().unwrap()
}

/// Waits until the namespace has rows with a verdict for exactly these objects. Returns the names of the rows.
pub async fn until_rows<const N: usize>(lab: &Lab, expected: [&str; N]) -> [String; N] {
    let has_verdict = |row: &FencedLock| {
        row.status.as_ref().and_then(|status| status.verdict) == Some(Verdict::Unclassified)
    };

    eventually(&format!("the rows {expected:?}"), async || {
        let rows = rows(lab).await;
        let names: Vec<_> = rows.iter().map(ResourceExt::name_any).collect();
        if rows.iter().map(discovered).eq(expected) && rows.iter().all(has_verdict) {
            names.try_into()
        } else {
            Err(names)
        }
    })
    .await
}

fn classify(lab: &Lab, row: &str, class: &str) {
    let patch = json!({"spec": {"class": class, "purpose": "the work is done twice"}});
    kubectl(
        lab,
        &[
            "patch",
            "fencedlock",
            row,
            "--type=merge",
            "-p",
            &patch.to_string(),
        ],
    );
}

/// Waits until the operator has acted on a scan that began after this call.
async fn until_scanned(lab: &Lab) {
    // A scan begins with the Deployments, and the next one begins only after its writes.
    let scans = || {
        let requests = lab.plane.requests_of(&lab.operator_user());
        requests
            .iter()
            .filter(|request| request["objectRef"]["resource"] == "deployments")
            .count()
    };

    let before = scans();
    eventually("two more scans", async || scans() > before + 2).await;
}

async fn status(lab: &Lab, name: &str) -> FencedLockStatus {
    lab.locks().get(name).await.unwrap().status.unwrap()
}

fn has_problem(status: &FencedLockStatus, reason: Reason) -> bool {
    status
        .problems
        .iter()
        .any(|problem| problem.reason == reason)
}

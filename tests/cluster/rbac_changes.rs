//! Verdicts follow changes of RBAC and of the audit's other inputs although proofs are an hour apart, and other boundaries are left alone.

use std::time::Duration;

use fencedlock_core::api::{BoundaryVerdict, Verdict};
use fencedlock_lab::{
    Lab, RunningOperator,
    lease::acquired_at,
    requests::{JSON, Requester},
    service_account::{ACCOUNT, BOUNDARY, Fixture, LOCK},
};
use fencedlock_testkit::eventually;
use serde_json::{Value, json};

use crate::{
    objects::{ObjectFixture, evidence::install_crd, spec},
    serving,
};

/// Gives a ServiceAccount of the lab one permission in the lab's namespace.
fn grant(lab: &Lab, account: &str, verb: &str, resource: &str) {
    let version = "rbac.authorization.k8s.io/v1";
    let metadata = json!({"name": "extra", "namespace": lab.namespace});
    let rule = json!({"apiGroups": [""], "resources": [resource], "verbs": [verb]});
    let objects = json!({"apiVersion": "v1", "kind": "List", "items": [
        {"apiVersion": version, "kind": "Role", "metadata": metadata, "rules": [rule]},
        {"apiVersion": version, "kind": "RoleBinding", "metadata": metadata,
         "roleRef": {"kind": "Role", "name": "extra"}, "subjects": [{"kind": "ServiceAccount", "name": account}]},
    ]});
    lab.plane.kubectl(
        &["apply", "--validate=false", "-f", "-"],
        &objects.to_string(),
    );
}

fn revoke(lab: &Lab) {
    lab.plane.kubectl(
        &["delete", "rolebinding", "extra", "-n", &lab.namespace],
        "",
    );
}

/// The metrics that count the operator's probes.
async fn probes(operator: &RunningOperator) -> Vec<String> {
    let (_, metrics) = serving::get(operator, "/metrics").await;
    let lines = metrics
        .lines()
        .filter(|line| line.starts_with("fencedlock_probes_total{"));
    let mut lines: Vec<_> = lines.map(str::to_owned).collect();
    lines.sort();
    lines
}

async fn until_reason(fixture: &Fixture, reason: &str) {
    fixture
        .lab
        .until(LOCK, reason, |status| {
            status.reason.as_deref() == Some(reason)
        })
        .await;
}

/// A ServiceAccount boundary that is `Enforced`.
pub async fn enforce(fixture: &Fixture) -> RunningOperator {
    fixture.pod("first").await;
    fixture.declare("Enforce", json!({})).await;
    fixture
        .lab
        .patch_boundary(BOUNDARY, json!({"proof": {"interval": "1h"}}))
        .await;
    fixture
        .lab
        .lease(LOCK)
        .put(Some("first"), Some(0), acquired_at(0))
        .await;
    let operator = fixture.operator(Duration::ZERO).await;
    fixture
        .lab
        .until(LOCK, "Enforced", |status| {
            status.verdict == Some(Verdict::Enforced)
        })
        .await;
    operator
}

async fn until_reported(lab: &Lab, boundary: &str, text: &str) {
    // The released type lacks `status.problems`.
    let path = format!("{}/{boundary}", lab.boundaries().resource_url());
    eventually(text, async || {
        let stored = Requester::new(lab.admin.clone())
            .send("GET", &path, JSON, &Value::Null)
            .await
            .body["status"]
            .to_string();
        if stored.contains(text) {
            Ok(())
        } else {
            Err(stored)
        }
    })
    .await;
}

/// Runs each kubectl command, and waits until the boundary's status has its text. `NS` stands for the lab's namespace.
async fn follow(lab: &Lab, boundary: &str, changes: &[(&str, &str)]) {
    for (command, text) in changes {
        kubectl(lab, command);
        until_reported(lab, boundary, text).await;
    }
}

fn kubectl(lab: &Lab, command: &str) -> String {
    let command = format!("{command} -n NS").replace("NS", &lab.namespace);
    lab.plane.kubectl(&Vec::from_iter(command.split(' ')), "")
}

/// Lets a ServiceAccount of the lab renew Leases and write ConfigMaps, so that its permissions decide the verdict.
pub fn make_possible_owner(lab: &Lab, account: &str) {
    kubectl(
        lab,
        &format!("create role owner-{account} --verb=update --resource=leases,configmaps"),
    );
    kubectl(
        lab,
        &format!(
            "create rolebinding owner-{account} --role=owner-{account} --serviceaccount=NS:{account}"
        ),
    );
}

/// Changes each kind of RBAC object, with effects only in the lab's namespace.
async fn follow_rbac(lab: &Lab, boundary: &str) {
    for account in [
        "local-user",
        "second-local-user",
        "cluster-user",
        "second-cluster-user",
        "labeller",
    ] {
        make_possible_owner(lab, account);
    }
    kubectl(lab, "create role local --verb=list --resource=namespaces");
    kubectl(
        lab,
        "create rolebinding local --role=local --serviceaccount=NS:local-user",
    );
    kubectl(
        lab,
        "create clusterrole NS --verb=get --resource=namespaces --resource-name=NS",
    );
    kubectl(
        lab,
        "create clusterrolebinding NS --clusterrole=NS --serviceaccount=NS:cluster-user",
    );
    let changes = [
        (
            r#"patch role local --type=json -p [{"op":"add","path":"/rules/0/verbs/-","value":"delete"}]"#,
            "local-user",
        ),
        (
            "set subject rolebinding local --serviceaccount=NS:second-local-user",
            "second-local-user",
        ),
        (
            r#"patch clusterrole NS --type=json -p [{"op":"add","path":"/rules/0/verbs/-","value":"delete"}]"#,
            "cluster-user",
        ),
        (
            "set subject clusterrolebinding NS --serviceaccount=NS:second-cluster-user",
            "second-cluster-user",
        ),
    ];
    follow(lab, boundary, &changes).await;
}

/// Everything that the bypass audit of a ServiceAccount reads.
async fn follow_inputs_of_account(fixture: &Fixture) {
    let lab = &fixture.lab;
    kubectl(lab, "create role local --verb=list --resource=namespaces");
    kubectl(
        lab,
        "create rolebinding local --role=local --user=local-user",
    );
    let rule = json!([{"op": "add", "path": "/rules/-", "value": {"apiGroups": ["fencedlock.dev"], "resources": ["fences"], "verbs": ["fence"]}}]);
    kubectl(lab, &format!("patch role local --type=json -p {rule}"));
    let second_binding = format!(
        "set subject rolebinding local --serviceaccount=NS:{}",
        fixture.role_name()
    );
    follow(lab, BOUNDARY, &[(&second_binding, "grants the verb fence")]).await;
}

/// Everything that the bypass audit of Kubernetes objects reads.
async fn follow_inputs_of_objects(objects: &ObjectFixture) {
    let lab = &objects.lab;
    let group = format!("{}.example.com", lab.namespace);
    install_crd(&group, "Widget", "v1", true);
    let rule = json!([{"op": "add", "path": "/rules/-", "value": {"apiGroups": [group], "resources": ["widgets"], "verbs": ["*"]}}]);
    kubectl(
        lab,
        &format!("patch role fence-configmaps --type=json -p {rule}"),
    );
    let mut kubernetes = spec("PodIdentity");
    let widgets = json!({"group": group, "resource": "widgets", "selector": "app=web"});
    kubernetes["targets"].as_array_mut().unwrap().push(widgets);
    lab.patch_boundary("objects", json!({"kubernetes": kubernetes}))
        .await;
    follow_rbac(lab, "objects").await;

    let owned_by = |name: &str| {
        let uid = kubectl(
            lab,
            &format!("create configmap {name} -o jsonpath={{.metadata.uid}}"),
        );
        json!({"metadata": {"ownerReferences": [{"apiVersion": "v1", "kind": "ConfigMap", "name": name, "uid": uid}]}})
    };
    // Only the lock's owner may change the target.
    assert_eq!(
        objects
            .worker("worker-a")
            .await
            .merge(&objects.web(), owned_by("parent"))
            .await
            .status,
        200
    );
    until_reported(lab, "objects", r#"delete configmaps \"parent"#).await;
    let scale = json!({"scale": {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"}});
    let scale = json!([{"op": "add", "path": "/spec/versions/0/subresources", "value": scale}]);
    kubectl(lab, "create role labels --verb=patch --resource=namespaces");
    kubectl(
        lab,
        "create rolebinding labels --role=labels --serviceaccount=NS:labeller",
    );
    let add_grandparent = format!("patch configmap parent -p {}", owned_by("grandparent"));
    let add_scale = format!("patch crd widgets.{group} --type=json -p {scale}");
    let changes = [
        (add_grandparent.as_str(), "grandparent"),
        (add_scale.as_str(), "ScaleNotFenced"),
        ("label namespace NS fencedlock.dev/named=true", "labeller"),
    ];
    follow(lab, "objects", &changes).await;
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn bypasses_and_coverage_follow_rbac_and_unrelated_changes_cause_no_examination() {
        let objects = ObjectFixture::new().await;
        let operator = objects.start_operator();
        objects.declare_every("1h", spec("PodIdentity")).await;
        objects
            .lab
            .lease("a")
            .put(Some("worker-a"), Some(0), acquired_at(0))
            .await;
        objects
            .until_verdict(BoundaryVerdict::RiskAccepted, "RiskAccepted")
            .await;
        let neighbour = Fixture::on(objects.lab.plane).await;
        let _neighbours_operator = enforce(&neighbour).await;

        grant(&objects.lab, "worker", "delete", "namespaces");
        objects
            .until_verdict(BoundaryVerdict::Violated, "BypassFound")
            .await;
        revoke(&objects.lab);
        objects
            .until_verdict(BoundaryVerdict::RiskAccepted, "RiskAccepted")
            .await;
        grant(&objects.lab, "worker", "update", "services");
        let status = objects
            .until_verdict(BoundaryVerdict::Unproven, "LimitNotAccepted")
            .await;
        assert!(format!("{:?}", status.coverage.unwrap().uncovered).contains("services"));

        // The neighbour's verdicts show that these changes were delivered.
        let before = probes(&operator).await;
        grant(&neighbour.lab, ACCOUNT, "create", "serviceaccounts/token");
        until_reason(&neighbour, "LimitNotAccepted").await;
        assert!(!before.is_empty());
        assert_eq!(probes(&operator).await, before);

        tokio::join!(
            follow_inputs_of_objects(&objects),
            follow_inputs_of_account(&neighbour)
        );
        let exemptions = json!([{"user": "cluster-user", "reason": "r"}]);
        let annotation = format!("fencedlock.dev/exempt-subjects={exemptions}");
        let annotate = [
            "annotate",
            "--overwrite",
            "validatingadmissionpolicy/fencedlock-guard",
            &annotation,
        ];
        objects.lab.plane.kubectl(&annotate, "");
        until_reported(&objects.lab, "objects", "cluster-user (in the chart)").await;
    }
}

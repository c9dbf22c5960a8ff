//! Benchmarks the memory that other teams' Roles cost an operator that fences one controller.

use std::{fs, path::PathBuf};

use fencedlock_core::api::Verdict;
use fencedlock_lab::{
    bench::{
        process::{Binary, Process},
        results::{Goal, Results},
        size::sized,
    },
    requests::{JSON, Requester},
    service_account::{Fixture, LOCK},
};
use fencedlock_testkit::scratch_dir;
use futures::{StreamExt, stream};
use kube::config::{AuthInfo, Kubeconfig};
use serde_json::{Value, json};

const NAMESPACES: usize = 1_000;
const ROLES_PER_NAMESPACE: usize = 10;
const RBAC: &str = "rbac.authorization.k8s.io";

pub async fn measure(results: &mut Results) {
    let fixture = Fixture::new().await;
    let owner = fixture.pod("replica-0").await;
    crate::take_lease(&fixture, &owner, 0).await;
    fixture.declare("Enforce", json!({})).await;

    // The first start also installs the fence, so it is not compared.
    memory(&fixture).await;
    let [without, without_peak] = memory(&fixture).await;

    let admin = Requester::new(fixture.lab.admin.clone());
    stream::iter(0..sized(NAMESPACES, 2))
        .for_each_concurrent(8, |number| create_team(&admin, number))
        .await;
    let [with, with_peak] = memory(&fixture).await;

    results.add("rss_with_roles_mib", with, "MiB", Goal::None);
    results.add(
        "rss_with_roles_over_without",
        with / without,
        "ratio",
        Goal::AtMost(1.5),
    );
    results.add(
        "peak_rss_with_roles_over_without",
        with_peak / without_peak,
        "ratio",
        Goal::AtMost(1.5),
    );
}

/// Creates a namespace whose Roles have six rules and one binding each.
async fn create_team(admin: &Requester, number: usize) {
    let namespace = format!("team-{number}");
    create(
        admin,
        "/api/v1/namespaces",
        json!({"metadata": {"name": namespace}}),
    )
    .await;

    let base = format!("/apis/{RBAC}/v1/namespaces/{namespace}");
    let rules = ["configmaps", "pods", "services", "events", "endpoints", "persistentvolumeclaims"]
        .map(|resource| json!({"apiGroups": [""], "resources": [resource], "verbs": ["get", "list", "watch"]}));
    for name in (0..ROLES_PER_NAMESPACE).map(|role| format!("app-{role}")) {
        let metadata = json!({"name": name, "labels": {"app.kubernetes.io/name": name, "app.kubernetes.io/managed-by": "Helm"}});
        let binding = json!({
            "metadata": metadata,
            "roleRef": {"apiGroup": RBAC, "kind": "Role", "name": name},
            "subjects": [{"kind": "ServiceAccount", "name": name}],
        });
        create(
            admin,
            &format!("{base}/roles"),
            json!({"metadata": metadata, "rules": rules}),
        )
        .await;
        create(admin, &format!("{base}/rolebindings"), binding).await;
    }
}

pub async fn create(admin: &Requester, path: &str, object: Value) {
    let reply = admin.send("POST", path, JSON, &object).await;
    assert_eq!(reply.status, 201, "{}", reply.message);
}

/// The memory of an operator that has tested the boundary three times, and its peak, in MiB.
async fn memory(fixture: &Fixture) -> [f64; 2] {
    let lab = &fixture.lab;
    let options = ["--namespace", &lab.namespace];
    let operator = Process::start_with(Binary::Operator, &operator_kubeconfig(fixture), &options);
    lab.until(LOCK, "Enforced", |status| {
        status.verdict == Some(Verdict::Enforced)
    })
    .await;

    for _ in 0..3 {
        lab.fencedlock(&["drill", LOCK, "--timeout", "3m"]);
    }
    operator.until_idle().await;

    let memory = ["VmRSS", "VmHWM"].map(|field| operator.memory(field));
    operator.stop();
    memory
}

/// Writes a kubeconfig with the token of the operator's pod.
fn operator_kubeconfig(fixture: &Fixture) -> PathBuf {
    let mut config = Kubeconfig::read_from(&fixture.lab.plane.kubeconfig).unwrap();
    config.auth_infos[0].auth_info = Some(AuthInfo {
        token: Some(fixture.operator_pod.token.clone().into()),
        ..AuthInfo::default()
    });

    let path = scratch_dir().join("operator-kubeconfig.json");
    fs::write(&path, serde_json::to_vec(&config).unwrap()).unwrap();
    path
}

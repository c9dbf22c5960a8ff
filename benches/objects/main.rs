//! Benchmarks the guard of Kubernetes objects on a real API server: one owner's guarded and unguarded writes in turn,
//! and the activation of 1,000 targets. Run by `make bench`.

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "benchmark code"
)]

use std::time::Instant;

use fencedlock_core::{
    api::{GuardMode, KubernetesBoundary},
    epoch::{Epoch, Holder},
};
use fencedlock_kubernetes::objects::Kubernetes;
use fencedlock_lab::{
    bench::{
        results::{Goal, Results, quantile},
        size::sized,
    },
    plane::ControlPlane,
    requests::Requester,
};
use fencedlock_store::{Activation, Owner};
use fencedlock_test_servers::BackendExt;
use fencedlock_testkit::{
    eventually,
    tools::{CHART, helm},
};
use kube::{
    Client, Config,
    config::{KubeConfigOptions, Kubeconfig},
};
use serde_json::{Value, json};

/// The number of rounds. Each makes `WRITES` writes per object.
const ROUNDS: usize = 20;
const WRITES: usize = 100;
const NAMESPACE: &str = "bench";

#[tokio::main]
async fn main() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let plane: &'static ControlPlane = Box::leak(Box::new(ControlPlane::start("bench-objects")));
    plane.install_crds();
    for namespace in ["fencedlock", NAMESPACE] {
        plane.kubectl(&["create", "namespace", namespace], "");
    }
    plane.kubectl(&["apply", "-f", "-"], &rendered("serviceaccount"));
    let pod = |name: &str, account: &str| {
        json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": name},
            "spec": {"serviceAccountName": account, "containers": [{"name": "c", "image": "x"}]},
        })
    };
    plane.kubectl(&["create", "serviceaccount", "worker", "-n", NAMESPACE], "");
    plane.kubectl(
        &["apply", "-n", NAMESPACE, "-f", "-"],
        &pod("worker", "worker").to_string(),
    );
    plane.kubectl(
        &[
            "create",
            "role",
            "all",
            "-n",
            NAMESPACE,
            "--verb=*",
            "--resource=configmaps,namespaces",
        ],
        "",
    );
    let accounts = [
        "--serviceaccount=bench:worker",
        "--serviceaccount=fencedlock:fencedlock",
    ];
    plane.kubectl(
        &[
            "create",
            "rolebinding",
            "all",
            "-n",
            NAMESPACE,
            "--role=all",
            accounts[0],
            accounts[1],
        ],
        "",
    );
    let names = ["guarded", "plain"].map(|name| config_map(name, "one"));
    let many = (0..sized(1000, 4)).map(|n| config_map(&format!("many-{n}"), "many"));
    let items: Vec<Value> = names.into_iter().chain(many).collect();
    plane.kubectl(
        &["create", "-n", NAMESPACE, "-f", "-"],
        &json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string(),
    );
    let file = Kubeconfig::read_from(&plane.kubeconfig).unwrap();
    let admin = Client::try_from(
        Config::from_custom_kubeconfig(file, &KubeConfigOptions::default())
            .await
            .unwrap(),
    )
    .unwrap();
    let uid = plane.kubectl(
        &[
            "get",
            "pod",
            "worker",
            "-n",
            NAMESPACE,
            "-o",
            "jsonpath={.metadata.uid}",
        ],
        "",
    );
    let worker =
        Requester::account(plane, &admin, NAMESPACE, "worker", Some(("worker", &uid))).await;
    let operator = Requester::account(plane, &admin, "fencedlock", "fencedlock", None)
        .await
        .client;

    let mut results = Results::default();
    eventually("the permission to take effect", async || {
        worker
            .merge(
                "/api/v1/namespaces/bench/configmaps/plain",
                json!({"data": {"n": "1"}}),
            )
            .await
            .status
            != 403
    })
    .await;
    let policies = rendered("guard");
    let has_carry = policies.contains("kind: MutatingAdmissionPolicyBinding");
    if !has_carry {
        println!("left out: the policy fencedlock-carry, which needs Kubernetes 1.36 or later");
    }
    plane.kubectl(&["apply", "-f", "-"], &policies);
    let one = backend(
        &operator,
        "one",
        json!({"resource": "configmaps", "names": ["guarded"]}),
    );
    activate(&one, 1, &uid).await;
    until_in_force(plane, has_carry).await;

    let (mut added, mut unguarded) = (Vec::new(), Vec::new());
    for round in 0..sized(ROUNDS, 1) {
        let [guarded, plain] = median_latencies(&worker, round).await;
        added.push(guarded - plain);
        unguarded.push(plain);
    }
    results.add_samples("k8s_guard_added_p50_ms", &added, "ms", Goal::None);
    results.add_samples("k8s_unguarded_write_p50_ms", &unguarded, "ms", Goal::None);

    let many = backend(
        &operator,
        "many",
        json!({"resource": "configmaps", "selector": "app=many"}),
    );
    let mut durations = Vec::new();
    for epoch in 1..=3 {
        let began = Instant::now();
        activate(&many, epoch, &uid).await;
        durations.push(began.elapsed().as_secs_f64());
    }
    results.add(
        "k8s_activate_1000_s",
        quantile(&mut durations, 0.5),
        "s",
        Goal::None,
    );
    results.write();
}

fn rendered(template: &str) -> String {
    let template = format!("--show-only=templates/{template}.yaml");
    let output = helm(&[
        "template",
        "fencedlock",
        CHART,
        "--namespace",
        "fencedlock",
        &template,
    ]);
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}

fn config_map(name: &str, app: &str) -> Value {
    let app = if name == "plain" { "none" } else { app };
    json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": name, "labels": {"app": app}},
        "data": {"n": "0"},
    })
}

fn backend(operator: &Client, name: &str, target: Value) -> Kubernetes {
    let spec: KubernetesBoundary =
        serde_json::from_value(json!({"claim": "PodIdentity", "targets": [target]})).unwrap();
    Kubernetes::new(
        operator.clone(),
        NAMESPACE.into(),
        name.into(),
        spec,
        GuardMode::Enforce,
    )
}

async fn activate(backend: &Kubernetes, epoch: u64, uid: &str) {
    let owner = Owner {
        epoch: Epoch::new(epoch).unwrap(),
        holder: Some(Holder::new("worker").unwrap()),
        pod_uid: Some(uid.to_owned()),
    };
    assert_eq!(
        backend.activate_now(&owner).await,
        Ok(Activation::Activated),
        "epoch {epoch}"
    );
}

/// Writes to the guarded and the plain object in turn, and returns the median latency of each, in milliseconds.
async fn median_latencies(worker: &Requester, round: usize) -> [f64; 2] {
    let mut latencies = [Vec::new(), Vec::new()];
    for n in 0..sized(WRITES, 2) {
        for (name, latencies) in ["guarded", "plain"].iter().zip(&mut latencies) {
            let path = format!("/api/v1/namespaces/{NAMESPACE}/configmaps/{name}");
            let began = Instant::now();
            let reply = worker
                .merge(&path, json!({"data": {"n": format!("{round} {n}")}}))
                .await;
            latencies.push(began.elapsed().as_secs_f64() * 1000.0);
            assert_eq!(reply.status, 200, "{}", reply.message);
        }
    }
    latencies.map(|mut latencies| quantile(&mut latencies, 0.5))
}

/// Waits until the guard refuses a non-owner and the mutating policy restores a label that a write omits.
async fn until_in_force(plane: &ControlPlane, has_carry: bool) {
    let dry_run = |verb: &str, change: &str| {
        plane.try_kubectl(
            &[
                verb,
                "configmap/guarded",
                "-n",
                NAMESPACE,
                "--dry-run=server",
                change,
            ],
            "",
        )
    };
    eventually("the guard", async || !dry_run("annotate", "a=b").0).await;
    eventually("the mutating policy", async || {
        !has_carry
            || !dry_run("label", "fencedlock.dev/boundary-")
                .1
                .contains("error")
    })
    .await;
}

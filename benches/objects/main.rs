//! Benchmarks the guard of Kubernetes objects on a real API server: one owner's guarded and unguarded writes
//! in alternating rounds, a baseline without policies, and activation of 1, 100 and 1,000 targets. Run by
//! `make bench`.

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

use fencedlock::{
    api::{GuardMode, KubernetesBoundary},
    boundary::{Activation, Backend, Owner, kubernetes::Kubernetes},
    epoch::{Epoch, Holder},
};
use fencedlock_lab::{
    bench::{
        results::{Goal, Results, quantile},
        size::{is_tiny, sized},
    },
    plane::ControlPlane,
    requests::Requester,
};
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
const ROUNDS: usize = 10;
const WRITES: usize = 300;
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
    let many = (0..sized(1000, 4)).map(|n| {
        config_map(
            &format!("many-{n}"),
            if n < sized(100, 2) {
                "hundred"
            } else {
                "thousand"
            },
        )
    });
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
    let mut baseline = Vec::new();
    write(&worker, "plain", &mut baseline).await;
    baseline.clear();
    for _ in 0..sized(ROUNDS, 1) {
        write(&worker, "plain", &mut baseline).await;
    }
    let policies = rendered("guard");
    let has_carry = policies.contains("kind: MutatingAdmissionPolicyBinding");
    assert!(
        has_carry || is_tiny(),
        "this benchmark needs Kubernetes 1.36 or later"
    );
    plane.kubectl(&["apply", "-f", "-"], &policies);
    let one = backend(
        &operator,
        "one",
        json!({"resource": "configmaps", "names": ["guarded"]}),
    );
    activate(&one, 1, &uid).await;
    until_in_force(plane, has_carry).await;
    let mut guarded = Vec::new();
    let mut plain = Vec::new();
    for _ in 0..sized(ROUNDS, 1) {
        write(&worker, "guarded", &mut guarded).await;
        write(&worker, "plain", &mut plain).await;
    }
    for (name, share, goal) in [("p50", 0.5, Goal::AtMost(0.35)), ("p99", 0.99, Goal::None)] {
        let added = quantile(&mut guarded, share) - quantile(&mut plain, share);
        results.add(&format!("k8s_guard_added_{name}_ms"), added, "ms", goal);
    }
    // Isolate the cost of the mutating policy `fencedlock-carry`. The guard refuses writes without it, too.
    if has_carry {
        plane.kubectl(
            &[
                "delete",
                "mutatingadmissionpolicybinding",
                "fencedlock-carry",
            ],
            "",
        );
    } else {
        println!("left out: the policy fencedlock-carry, which needs Kubernetes 1.36 or later");
    }
    let mut without_mutation = Vec::new();
    let mut unguarded = Vec::new();
    write(&worker, "guarded", &mut without_mutation).await;
    without_mutation.clear();
    for _ in 0..sized(ROUNDS, 1) {
        write(&worker, "guarded", &mut without_mutation).await;
        write(&worker, "plain", &mut unguarded).await;
    }
    results.add(
        "k8s_guard_without_carry_added_p50_ms",
        quantile(&mut without_mutation, 0.5) - quantile(&mut unguarded, 0.5),
        "ms",
        Goal::None,
    );
    results.add(
        "k8s_unguarded_write_p50_ms",
        quantile(&mut plain, 0.5),
        "ms",
        Goal::None,
    );
    results.add(
        "k8s_unlabelled_over_without_policies_p50",
        quantile(&mut plain, 0.5) / quantile(&mut baseline, 0.5),
        "ratio",
        Goal::None,
    );

    for (name, selector, unit, scale, goal) in [
        ("k8s_activate_1_ms", "app=one", "ms", 1000.0, Goal::None),
        (
            "k8s_activate_100_ms",
            "app=hundred",
            "ms",
            1000.0,
            Goal::None,
        ),
        (
            "k8s_activate_1000_s",
            "app in (hundred, thousand)",
            "s",
            1.0,
            Goal::AtMost(10.0),
        ),
    ] {
        // An object can belong to only one boundary. The 1,000 targets include the 100, so both cases share a
        // boundary.
        let boundary = if selector == "app=one" { "one" } else { "many" };
        let targets = backend(
            &operator,
            boundary,
            json!({"resource": "configmaps", "selector": selector}),
        );
        let mut latencies = Vec::new();
        for epoch in 10..15 {
            let epoch = if selector.contains("thousand") {
                epoch + 100
            } else {
                epoch
            };
            let began = Instant::now();
            activate(&targets, epoch, &uid).await;
            latencies.push(began.elapsed().as_secs_f64() * scale);
        }
        results.add(name, quantile(&mut latencies, 0.5), unit, goal);
    }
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
        backend.activate(&owner).await,
        Ok(Activation::Activated),
        "epoch {epoch}"
    );
}

/// Runs one round of writes to an object and appends each latency to `took`, in milliseconds.
async fn write(worker: &Requester, name: &str, latencies: &mut Vec<f64>) {
    let path = format!("/api/v1/namespaces/{NAMESPACE}/configmaps/{name}");
    for n in 0..sized(WRITES, 2) {
        let began = Instant::now();
        let reply = worker
            .merge(
                &path,
                json!({"data": {"n": format!("{n} {}", latencies.len())}}),
            )
            .await;
        latencies.push(began.elapsed().as_secs_f64() * 1000.0);
        assert_eq!(reply.status, 200, "{}", reply.message);
    }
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

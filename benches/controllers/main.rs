//! Benchmarks `type: ServiceAccount` on a real API server with 100 enrolled accounts: the time until a new
//! leader can write, and the latency that the guard adds. Run by `make bench VARIANT=controllers`. The argument `rbac`
//! measures the operator's memory beside many Roles instead, and `workloads` that beside many Deployments.

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "benchmark code"
)]

mod rbac;
mod workloads;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use fencedlock_core::api::Verdict;
use fencedlock_lab::{
    bench::{
        results::{Goal, Results, quantile},
        size::sized,
    },
    lease::acquired_at,
    service_account::{ACCOUNT, Fixture, LOCK, Replica},
};
use fencedlock_operator::{Scope, Settings};
use fencedlock_registry::BuiltInBackends;
use fencedlock_testkit::{
    TIMEOUT, eventually,
    tools::{CHART, helm},
};
use serde_json::json;

const ACCOUNTS: usize = 100;
/// The number of rollouts, and of stalls.
const TAKEOVERS: usize = 9;
/// Each round measures `WRITES` writes per client with the policies, and as many without them.
const ROUNDS: usize = 11;
const WRITES: usize = 200;
/// The label of the objects that the policies skip while their latency is measured.
const SKIPPED: &str = "skipped";
/// How soon a new leader retries a refused write.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

#[tokio::main]
async fn main() {
    let mut results = Results::default();
    if std::env::args().any(|argument| argument == "rbac") {
        rbac::measure(&mut results).await;
        return results.write();
    }
    if std::env::args().any(|argument| argument == "workloads") {
        workloads::measure(&mut results).await;
        return results.write();
    }

    let fixture = Fixture::new().await;
    println!(
        "Kubernetes {}",
        fixture
            .lab
            .admin
            .apiserver_version()
            .await
            .unwrap()
            .git_version
    );
    let policies = enrol_accounts(&fixture);
    let owner = measure_takeovers(&fixture, &mut results).await;
    measure_latency(&fixture, &owner, &policies, &mut results).await;
    results.write();
}

/// Enrols all accounts, the measured one last. Returns the manifests of the policies and their bindings.
fn enrol_accounts(fixture: &Fixture) -> String {
    let namespace = &fixture.lab.namespace;
    let entry = |account: &str, lock: &str| json!({"serviceAccount": format!("{namespace}/{account}"), "lock": format!("{namespace}/{lock}")});
    let others = (1..sized(ACCOUNTS, 2))
        .map(|n| format!("other-{n:04}"))
        .map(|name| entry(&name, &name));
    let writers: Vec<_> = others.chain([entry(ACCOUNT, LOCK)]).collect();
    let values = format!("--set-json=guard.writers={}", json!(writers));
    let template = "--show-only=templates/writers.yaml";
    let output = helm(&[
        "template",
        "fencedlock",
        CHART,
        "--namespace",
        namespace,
        template,
        &values,
    ]);
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let manifests = String::from_utf8(output.stdout).unwrap();
    fixture
        .lab
        .plane
        .kubectl(&["apply", "--server-side", "-f", "-"], &manifests);
    // Reversed, the enforcing policy comes last: once its change is visible, so is the other policy's.
    let policies = manifests
        .rsplit("\n---")
        .filter(|text| text.contains("kind: ValidatingAdmissionPolicy"));
    policies.collect::<Vec<_>>().join("\n---")
}

async fn take_lease(fixture: &Fixture, pod: &Replica, term: i32) {
    fixture
        .lab
        .lease(LOCK)
        .put(Some(&pod.name), Some(term), acquired_at(term.into()))
        .await;
}

/// Gives the Lease to `successor`. Returns the seconds from before that update to its first stored write.
async fn take_over(fixture: &Fixture, successor: &Replica, term: i32) -> f64 {
    assert!(
        !fixture.write(successor).await,
        "{} is already admitted",
        successor.name
    );
    let started = Instant::now();
    take_lease(fixture, successor, term).await;
    // The backoff of `eventually` would distort the measurement.
    while !fixture.write(successor).await {
        assert!(
            started.elapsed() < TIMEOUT,
            "{} is never admitted",
            successor.name
        );
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    let seconds = started.elapsed().as_secs_f64();

    fixture
        .lab
        .until_active(LOCK, term as u64 + 1, &successor.name)
        .await;
    seconds
}

/// Runs an operator through the rollouts and stalls, and returns the last owner.
async fn measure_takeovers(fixture: &Fixture, results: &mut Results) -> Replica {
    let lab = &fixture.lab;
    let client = fixture.operator_pod.client.clone();
    let settings = Settings {
        scope: Scope::Namespaces(vec![lab.namespace.clone()]),
        ..Settings::default()
    };
    let backends = BuiltInBackends::new(client.clone());
    let operator = lab.operator_with_settings(client, settings, Arc::new(backends));
    let mut owner = fixture.pod("replica-0").await;
    take_lease(fixture, &owner, 0).await;
    fixture.declare("Enforce", json!({})).await;
    lab.until(LOCK, "Enforced", |status| {
        status.verdict == Some(Verdict::Enforced)
    })
    .await;

    let mut terms = 1..;
    let mut rollouts = Vec::new();
    for term in terms.by_ref().take(sized(TAKEOVERS, 1)) {
        let successor = fixture.pod(&format!("replica-{term}")).await;
        lab.lease(LOCK).release().await;
        fixture.force_delete(&owner).await;
        rollouts.push(take_over(fixture, &successor, term).await);
        owner = successor;
    }
    add_first_writes(results, "rollout", rollouts);

    // The operator cannot tell a crash from a stall: the pod remains, and its Lease is not released.
    let mut stalls = Vec::new();
    for term in terms.by_ref().take(sized(TAKEOVERS, 1)) {
        let successor = fixture.pod(&format!("replica-{term}")).await;
        stalls.push(take_over(fixture, &successor, term).await);
        assert!(
            !fixture.write(&owner).await,
            "the stalled leader is still admitted"
        );
        owner = successor;
    }
    add_first_writes(results, "stall", stalls);

    operator.stop().await;
    owner
}

fn add_first_writes(results: &mut Results, cause: &str, mut seconds: Vec<f64>) {
    let name = |statistic| format!("account_{cause}_first_write_{statistic}_s");
    results.add_samples(&name("p50"), &seconds, "s", Goal::None);
    let slowest = quantile(&mut seconds, 1.0);
    results.add(&name("max"), slowest, "s", Goal::None);
}

/// The median latency of each client's merge patches to its ConfigMap, in milliseconds. They take turns, so
/// that a change in the machine's speed affects all alike.
async fn median_latencies<const N: usize>(
    fixture: &Fixture,
    writes: &[(&Replica, String); N],
) -> [f64; N] {
    let mut latencies = [const { Vec::new() }; N];
    for n in 0..sized(WRITES, 2) {
        for index in (0..N).map(|position| (n + position) % N) {
            let (client, name) = &writes[index];
            let path = format!("{}/{name}", fixture.config_maps_path());
            let started = Instant::now();
            let reply = client
                .requester()
                .merge(&path, json!({"data": {"n": n.to_string()}}))
                .await;
            latencies[index].push(started.elapsed().as_secs_f64() * 1e3);
            assert_eq!(reply.status, 200, "{reply:?}");
        }
    }
    latencies.map(|mut samples| quantile(&mut samples, 0.5))
}

async fn measure_latency(
    fixture: &Fixture,
    owner: &Replica,
    policies: &str,
    results: &mut Results,
) {
    let lab = &fixture.lab;
    fixture.create_account("unenrolled");
    let unrelated = fixture.pod_of("unenrolled", "unrelated").await;
    let standby = fixture.pod("standby").await;
    let writes = [
        (owner, "checked"),
        (owner, SKIPPED),
        (&unrelated, "checked"),
        (&unrelated, SKIPPED),
    ]
    .map(|(client, label)| {
        let name = format!("{}-{label}", client.name);
        let object = json!({"apiVersion": "v1", "kind": "ConfigMap",
                "metadata": {"name": name, "namespace": lab.namespace, "labels": {label: ""}}});
        lab.plane
            .kubectl(&["create", "-f", "-"], &object.to_string());
        (client, name)
    });
    let selector = format!(
        "objectSelector: {{matchExpressions: [{{key: {SKIPPED}, operator: DoesNotExist}}]}}"
    );
    lab.plane.kubectl(
        &["replace", "-f", "-"],
        &policies.replace("objectSelector: {}", &selector),
    );
    let standby_status = async |name: &str| {
        standby
            .requester()
            .merge(&format!("{}/{name}", fixture.config_maps_path()), json!({}))
            .await
            .status
    };
    eventually("the policies to skip labelled objects", async || {
        [
            standby_status(&writes[0].1).await,
            standby_status(&writes[1].1).await,
        ] == [403, 200]
    })
    .await;

    let mut baseline = Vec::new();
    let mut owner_added = Vec::new();
    let mut unrelated_added = Vec::new();
    for _ in 0..sized(ROUNDS, 1) {
        let [owner, owner_skipped, unrelated, unrelated_skipped] =
            median_latencies(fixture, &writes).await;
        baseline.push(owner_skipped);
        owner_added.push(owner - owner_skipped);
        unrelated_added.push(unrelated - unrelated_skipped);
    }
    for (name, rounds) in [
        ("account_unguarded_write_p50_ms", baseline),
        ("account_owner_added_p50_ms", owner_added),
        ("account_unrelated_added_p50_ms", unrelated_added),
    ] {
        results.add_samples(name, &rounds, "ms", Goal::None);
    }
}

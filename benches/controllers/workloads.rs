//! Benchmarks what workloads that take no lock cost an operator that discovers locks.

use fencedlock_lab::{
    Lab,
    bench::{
        process::{Binary, Process},
        results::{Goal, Results},
        size::sized,
    },
    requests::Requester,
};
use futures::{StreamExt, stream};
use serde_json::{Value, json};

use crate::rbac::create;

const NAMESPACES: usize = 100;
const WORKLOADS_PER_NAMESPACE: usize = 100;

/// The cost of a start, until the only lock is listed. It is in a CronJob, and those are scanned last.
struct Cost {
    memory: f64,
    peak_memory: f64,
    seconds: f64,
    cpu_seconds: f64,
}

pub async fn measure(results: &mut Results) {
    let lab = Lab::new().await;
    let admin = Requester::new(lab.admin.clone());
    let mut pod = pod("report");
    pod["spec"]["restartPolicy"] = "Never".into();
    let job = json!({"metadata": {"name": "report"}, "spec": {
        "schedule": "0 3 * * *", "concurrencyPolicy": "Forbid", "jobTemplate": {"spec": {"template": pod}}}});
    create(
        &admin,
        &format!("/apis/batch/v1/namespaces/{}/cronjobs", lab.namespace),
        job,
    )
    .await;

    let without = discover(&lab).await;
    stream::iter(0..sized(NAMESPACES, 1))
        .for_each_concurrent(8, |number| create_team(&admin, number))
        .await;
    let with = discover(&lab).await;

    for (name, value, unit, goal) in [
        ("rss_with_workloads_mib", with.memory, "MiB", Goal::None),
        (
            "rss_with_workloads_over_without",
            with.memory / without.memory,
            "ratio",
            Goal::AtMost(1.2),
        ),
        (
            "peak_rss_with_workloads_over_without",
            with.peak_memory / without.peak_memory,
            "ratio",
            Goal::AtMost(1.2),
        ),
        ("scan_10k_s", with.seconds, "s", Goal::None),
        ("scan_10k_cpu_s", with.cpu_seconds, "s", Goal::None),
    ] {
        results.add(name, value, unit, goal);
    }
}

/// Creates a namespace whose Deployments each read a ConfigMap of their own.
async fn create_team(admin: &Requester, number: usize) {
    let namespace = format!("team-{number}");
    create(
        admin,
        "/api/v1/namespaces",
        json!({"metadata": {"name": namespace}}),
    )
    .await;

    for name in (0..WORKLOADS_PER_NAMESPACE).map(|workload| format!("app-{workload}")) {
        let settings =
            json!({"metadata": {"name": name}, "data": {"LOG_LEVEL": "info", "CACHE_SIZE": "512"}});
        let deployment = json!({"metadata": {"name": name, "labels": {"app": name}},
            "spec": {"replicas": 2, "selector": {"matchLabels": {"app": name}}, "template": pod(&name)}});

        create(
            admin,
            &format!("/api/v1/namespaces/{namespace}/configmaps"),
            settings,
        )
        .await;
        create(
            admin,
            &format!("/apis/apps/v1/namespaces/{namespace}/deployments"),
            deployment,
        )
        .await;
    }
}

fn pod(name: &str) -> Value {
    let variable =
        |number| json!({"name": format!("SETTING_{number}"), "value": format!("value of {name}")});

    json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": [{
        "name": "main",
        "image": format!("example.test/{name}:1.0"),
        "args": ["serve", "--port=8080"],
        "env": Vec::from_iter((0..20).map(variable)),
        "envFrom": [{"configMapRef": {"name": name}}],
        "readinessProbe": {"httpGet": {"path": "/ready", "port": 8080}},
        "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}},
    }]}})
}

async fn discover(lab: &Lab) -> Cost {
    let mut operator = Process::start(Binary::Operator, &lab.plane.kubeconfig);
    operator.poll_interval /= 5;
    let is_listed = |operator: &Process| {
        operator.metric("fencedlock_locks{", &["verdict=\"Unclassified\""]) > 0.0
    };
    let seconds = operator.until("the row", is_listed).await.as_secs_f64();

    operator.until_idle().await;
    let cost = Cost {
        memory: operator.memory("VmRSS"),
        peak_memory: operator.memory("VmHWM"),
        seconds,
        cpu_seconds: operator.cpu(),
    };

    operator.stop();
    lab.plane.kubectl(
        &["delete", "fencedlocks", "--all", "-n", &lab.namespace],
        "",
    );
    cost
}

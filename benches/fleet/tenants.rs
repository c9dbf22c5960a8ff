//! The grants of one healthy lock, alone and beside another namespace's locks on a database that hangs.

use std::{
    net::TcpListener,
    time::{Duration, Instant},
};

use fencedlock_lab::{
    bench::{
        process::{Binary, Process},
        results::{Goal, Results, quantile},
        size::sized,
    },
    plane::ControlPlane,
};
use fencedlock_test_servers::postgres::Server;
use futures::{StreamExt, stream};
use kube::Client;
use serde_json::json;

use crate::fleet::{Fleet, Lock, Statuses, create_namespace};

const HANGING: usize = 500;
/// One a second. That covers the first evaluation of the hanging locks, their timeouts, and their retries.
const TAKEOVERS: usize = 45;

pub async fn run(plane: &ControlPlane, client: &Client) -> Results {
    let server = Server::start("tenants", &[]);
    let healthy = Fleet::declare(client, &server, "healthy", 1, 1).await;
    let (lock, statuses) = (&healthy.locks[0], Statuses::watch(client));
    let operator = Process::start(Binary::Operator, &plane.kubeconfig);
    statuses.until_enforced(1).await;
    operator.stop();

    let (mut alone, _) = after_a_start(plane, lock, &statuses, "alone").await;
    // While no operator runs, because the benchmark's own requests would slow down the API server.
    declare_hanging(client).await;
    let (mut beside, cpu) = after_a_start(plane, lock, &statuses, "beside").await;
    println!("  alone: {alone:.0?}\n  beside: {beside:.0?}");

    let mut results = Results::default();
    for (figure, share, goal) in [("p50", 0.5, 1.5), ("max", 1.0, 3.0)] {
        let (alone, beside) = (quantile(&mut alone, share), quantile(&mut beside, share));
        results.add(
            &format!("grant_beside_hanging_{figure}_ms"),
            beside,
            "ms",
            Goal::None,
        );
        let name = format!("grant_beside_hanging_over_alone_{figure}");
        results.add(&name, beside / alone, "ratio", Goal::AtMost(goal));
    }
    results.add("hanging_locks_operator_cpu_s", cpu, "s", Goal::None);
    results
}

/// Starts an operator. Returns the milliseconds until each grant, and the operator's CPU seconds.
async fn after_a_start(
    plane: &ControlPlane,
    lock: &Lock,
    statuses: &Statuses,
    name: &str,
) -> (Vec<f64>, f64) {
    let operator = Process::start(Binary::Operator, &plane.kubeconfig);
    operator
        .until("readiness", |operator| operator.get("/readyz").is_some())
        .await;
    let mut latencies = Vec::new();
    for n in 0..sized(TAKEOVERS, 2) {
        let started = Instant::now();
        lock.take_over(statuses, &format!("{name}-{n}")).await;
        latencies.push(started.elapsed().as_secs_f64() * 1e3);
        tokio::time::sleep(Duration::from_secs(1).saturating_sub(started.elapsed())).await;
    }
    (latencies, operator.cpu())
}

/// Declares held locks whose database accepts connections and never answers.
async fn declare_hanging(client: &Client) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!(
        "postgres://operator:password@{}/app?sslmode=disable",
        listener.local_addr().unwrap()
    );
    std::thread::spawn(move || {
        for mut connection in listener.incoming().flatten() {
            std::thread::spawn(move || std::io::copy(&mut connection, &mut std::io::sink()));
        }
    });
    create_namespace(client, "hanging", "s", &url).await;
    let declare = async |n| {
        let lock = Lock::new(client, "hanging", format!("hanging{n}"));
        let postgres = json!({"connection": {"secretKeyRef": {"name": "s", "key": "url"}},
            "writerRoles": ["job"], "tables": [{"schema": "public", "name": lock.name}]});
        lock.declare(json!({"type": "Postgres", "postgres": postgres}))
            .await;
    };
    stream::iter(0..sized(HANGING, 3))
        .for_each_concurrent(16, declare)
        .await;
}

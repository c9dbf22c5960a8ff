//! Benchmarks the operator with 1,000 enforcing PostgreSQL boundaries on one server: their first start, their cost at
//! rest, and 200 simultaneous takeovers. The other parts have 100 MySQL boundaries, or namespaces that share the
//! operator or a server. Run by `make bench`; arguments select some of the [`PARTS`].
//!
//! These variables change the defaults, and a part that runs with any of them saves no results:
//! `FENCEDLOCK_BENCH_BOUNDARIES`, `FENCEDLOCK_BENCH_DATABASES` (for MySQL, schemas) and `FENCEDLOCK_BENCH_SECONDS` (the
//! time at rest).

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "benchmark code"
)]

mod fleet;
mod mysql;
mod restart;
mod server;
mod shared_server;
mod tenants;

use std::time::{Duration, Instant};

use fencedlock_lab::{
    bench::{
        process::{Binary, Process},
        results::{
            Goal::{self, AtMost},
            Results, quantile,
        },
        size::{selected_parts, sized},
    },
    plane::ControlPlane,
};
use fencedlock_test_servers::postgres::Server;
use fleet::{Fleet, Statuses};
use futures::future::join_all;
use kube::{
    Client, Config,
    config::{KubeConfigOptions, Kubeconfig},
};
use server::ServerProcesses;

const PARTS: [&str; 7] = [
    "postgres",
    "restart",
    "mysql",
    "tenants",
    "connections-postgres",
    "connections-mysql",
    "repair",
];
/// The number of boundaries, of databases, and of seconds at rest, which are one `proof.interval`.
const DEFAULTS: [usize; 3] = [1_000, 5, 300];
const SIMULTANEOUS: usize = 200;
const ROUNDS: usize = 3;

#[tokio::main]
async fn main() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    for part in selected_parts(&PARTS) {
        match part {
            "postgres" => postgres().await,
            "restart" => restart::run().await,
            "mysql" => mysql().await,
            "connections-postgres" => shared_server::postgres_connections().await,
            "connections-mysql" => shared_server::mysql_connections().await,
            "repair" => shared_server::repair().await,
            _ => {
                let (plane, client) = start_control_plane("bench-tenants").await;
                tenants::run(&plane, &client).await.write();
            }
        }
    }
}

async fn mysql() {
    let (plane, client) = start_control_plane("bench-fleet-mysql").await;
    let settings = settings(mysql::DEFAULTS);
    let results = mysql::run(&plane, &client, settings).await;
    if settings == mysql::DEFAULTS {
        results.write();
    }
}

/// The number of boundaries, of databases and of seconds at rest, from the environment or else from `defaults`.
fn settings(defaults: [usize; 3]) -> [usize; 3] {
    std::array::from_fn(|index| {
        let name = ["BOUNDARIES", "DATABASES", "SECONDS"][index];
        std::env::var(format!("FENCEDLOCK_BENCH_{name}")).map_or_else(
            |_| sized(defaults, [2, 1, 2])[index],
            |value| value.parse().unwrap(),
        )
    })
}

async fn start_control_plane(name: &str) -> (ControlPlane, Client) {
    let plane = ControlPlane::start(name);
    plane.install_crds();
    let file = Kubeconfig::read_from(&plane.kubeconfig).unwrap();
    let config = Config::from_custom_kubeconfig(file, &KubeConfigOptions::default())
        .await
        .unwrap();
    (plane, Client::try_from(config).unwrap())
}

async fn postgres() {
    let settings = settings(DEFAULTS);
    let [count, databases, seconds] = settings;
    let (plane, client) = start_control_plane("bench-fleet").await;
    let server = Server::start("fleet", &[]);
    println!(
        "declaring {count} boundaries in {databases} databases, on port {}",
        server.port
    );
    let fleet = Fleet::declare(&client, &server, "team", count, databases).await;
    let statuses = Statuses::watch(&client);
    let mut results = Results::default();

    let processes = ServerProcesses::of(&server);
    let operator = Process::start(Binary::Operator, &plane.kubeconfig);
    let (started, server_cpu) = (Instant::now(), processes.cpu());
    let usage = processes.usage(statuses.until_enforced(count)).await;
    results.add(
        "fleet_first_start_s",
        started.elapsed().as_secs_f64(),
        "s",
        Goal::None,
    );
    results.add(
        "fleet_first_start_database_cpu_s",
        processes.cpu() - server_cpu,
        "s",
        Goal::None,
    );
    results.add(
        "fleet_first_start_operator_cpu_s",
        operator.cpu(),
        "s",
        Goal::None,
    );
    results.add(
        "fleet_first_start_sessions_peak_mib",
        usage.peak_mib,
        "MiB",
        Goal::None,
    );
    results.add(
        "fleet_first_start_connections",
        usage.connections as f64,
        "connections",
        Goal::None,
    );
    at_rest(
        &fleet,
        &processes,
        &operator,
        &statuses,
        seconds,
        &mut results,
    )
    .await;

    let locks: Vec<_> = fleet
        .locks
        .iter()
        .step_by((count / SIMULTANEOUS).max(1))
        .collect();
    let mut takeovers = Vec::new();
    for round in 0..sized(ROUNDS, 1) {
        let holder = format!("next-{round}");
        let started = Instant::now();
        join_all(locks.iter().map(|lock| lock.take_over(&statuses, &holder))).await;
        takeovers.push(started.elapsed().as_secs_f64());
        operator.until_idle().await;
    }
    results.add(
        "fleet_peak_rss_mib",
        operator.memory("VmHWM"),
        "MiB",
        Goal::None,
    );
    operator.stop();
    results.add(
        "fleet_200_takeovers_s",
        quantile(&mut takeovers, 0.5),
        "s",
        Goal::None,
    );
    if settings == DEFAULTS {
        results.write();
    }
}

/// Measures the fleet while no owner changes.
async fn at_rest(
    fleet: &Fleet,
    server: &ServerProcesses,
    operator: &Process,
    statuses: &Statuses,
    seconds: usize,
    results: &mut Results,
) {
    operator.until_idle().await;
    // Autovacuum would otherwise process the catalogue rows of the installation during the measurement.
    fleet.vacuum().await;
    println!("at rest for {seconds} s");
    let (started, server_cpu, operator_cpu) = (Instant::now(), server.cpu(), operator.cpu());
    let withdrawn = statuses.withdrawn();
    let usage = server
        .usage(tokio::time::sleep(Duration::from_secs(seconds as u64)))
        .await;
    let percent = |cpu: f64| 100.0 * cpu / started.elapsed().as_secs_f64();
    results.add(
        "fleet_database_cpu_percent",
        percent(server.cpu() - server_cpu),
        "%",
        Goal::None,
    );
    results.add(
        "fleet_operator_cpu_percent",
        percent(operator.cpu() - operator_cpu),
        "%",
        Goal::None,
    );
    results.add(
        "fleet_verdicts_withdrawn",
        (statuses.withdrawn() - withdrawn) as f64,
        "locks",
        AtMost(0.0),
    );
    results.add(
        "fleet_connections_per_credential",
        usage.connections as f64,
        "connections",
        AtMost(10.0),
    );
    results.add(
        "fleet_rss_mib",
        operator.memory("VmRSS"),
        "MiB",
        AtMost(64.0),
    );
    results.add("fleet_sessions_mib", usage.mean_mib, "MiB", AtMost(200.0));
}

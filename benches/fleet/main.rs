//! Benchmarks the operator with 1,000 enforcing PostgreSQL boundaries on one server: their cost at rest, 200
//! simultaneous takeovers, and takeovers while another server hangs. Then measures the start and
//! restart with 100 MySQL boundaries. Run by `make bench`; arguments select some of the [`PARTS`].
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
mod rest;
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
        size::sized,
    },
    plane::ControlPlane,
};
use fencedlock_test_servers::postgres::Server;
use fleet::{Fleet, Lock, Statuses};
use futures::future::join_all;
use kube::{
    Client, Config,
    config::{KubeConfigOptions, Kubeconfig},
};
use server::ServerProcesses;

const PARTS: [&str; 7] = [
    "postgres",
    "mysql",
    "tenants",
    "connections-postgres",
    "connections-mysql",
    "repair",
    "rest",
];
/// The number of boundaries, of databases, and of seconds at rest, which exceed the default `proof.maxAge`.
const DEFAULTS: [usize; 3] = [1_000, 5, 1_200];
const SIMULTANEOUS: usize = 200;
const ROUNDS: usize = 5;
/// The number of boundaries on the server that hangs.
const HUNG: usize = 50;
/// The number of takeovers from which a median latency is taken.
const TAKEOVERS: usize = 60;

#[tokio::main]
async fn main() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let parts: Vec<_> = std::env::args()
        .skip(1)
        .filter(|argument| !argument.starts_with('-'))
        .collect();
    assert!(
        parts.iter().all(|part| PARTS.contains(&part.as_str())),
        "the parts are {PARTS:?}"
    );
    let is_selected =
        |part: &str| parts.is_empty() || parts.iter().any(|selected| selected == part);
    if is_selected("connections-postgres") {
        shared_server::postgres_connections().await;
    }
    if is_selected("connections-mysql") {
        shared_server::mysql_connections().await;
    }
    if is_selected("repair") {
        shared_server::repair().await;
    }
    // It repeats a measurement of the part `postgres`, so it runs only by name.
    if parts.iter().any(|part| part == "rest") {
        rest::run().await;
    }
    if is_selected("tenants") {
        let (plane, client) = start_control_plane("bench-tenants").await;
        tenants::run(&plane, &client).await.write();
    }
    if is_selected("postgres") {
        postgres().await;
    }
    if is_selected("mysql") {
        let (plane, client) = start_control_plane("bench-fleet-mysql").await;
        let settings = settings(mysql::DEFAULTS);
        let results = mysql::run(&plane, &client, settings).await;
        if settings == mysql::DEFAULTS {
            results.write();
        }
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
    let (server, other) = (Server::start("fleet", &[]), Server::start("hung", &[]));
    println!(
        "declaring {count} boundaries in {databases} databases, on port {}",
        server.port
    );
    let fleet = Fleet::declare(&client, &server, "team", count, databases).await;
    let hung = Fleet::declare(&client, &other, "hung", sized(HUNG, 1), 1).await;
    let statuses = Statuses::watch(&client);
    let mut results = Results::default();

    let processes = ServerProcesses::of(&server);
    let operator = Process::start(Binary::Operator, &plane.kubeconfig);
    let (started, server_cpu) = (Instant::now(), processes.cpu());
    let usage = processes
        .usage(statuses.until_enforced(count + hung.locks.len()))
        .await;
    results.add(
        "fleet_first_start_s",
        started.elapsed().as_secs_f64(),
        "s",
        AtMost(180.0),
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
    while_another_hangs(&fleet, (&hung, &other), &operator, &statuses, &mut results).await;
    results.add(
        "fleet_peak_rss_mib",
        operator.memory("VmHWM"),
        "MiB",
        Goal::None,
    );
    operator.stop();

    let mut floors = Vec::new();
    for round in 0..sized(ROUNDS, 1) {
        floors.push(fleet.floor(&locks, &statuses, round).await.as_secs_f64());
    }
    let takeovers = quantile(&mut takeovers, 0.5);
    results.add("fleet_200_takeovers_s", takeovers, "s", Goal::None);
    results.add(
        "fleet_200_takeovers_over_floor",
        takeovers / quantile(&mut floors, 0.5),
        "ratio",
        AtMost(2.0),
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
    let half = Duration::from_secs(seconds as u64 / 2);
    let first = server.usage(tokio::time::sleep(half)).await;
    let size = fleet.size().await;
    let second = server.usage(tokio::time::sleep(half)).await;
    let connections = first.connections.max(second.connections);
    let percent = |cpu: f64| 100.0 * cpu / started.elapsed().as_secs_f64();
    results.add(
        "fleet_database_cpu_percent",
        percent(server.cpu() - server_cpu),
        "%",
        AtMost(8.0),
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
        connections as f64,
        "connections",
        AtMost(10.0),
    );
    results.add(
        "fleet_rss_mib",
        operator.memory("VmRSS"),
        "MiB",
        AtMost(64.0),
    );
    results.add(
        "fleet_sessions_mib",
        (first.mean_mib + second.mean_mib) / 2.0,
        "MiB",
        AtMost(200.0),
    );
    results.add(
        "fleet_sessions_peak_mib",
        first.peak_mib.max(second.peak_mib),
        "MiB",
        Goal::None,
    );
    results.add(
        "fleet_growth_kib",
        (fleet.size().await - size) / 1024.0,
        "KiB",
        Goal::None,
    );
}

/// Compares the latency of takeovers while another server, whose locks have just changed owner, does not
/// respond.
async fn while_another_hangs(
    fleet: &Fleet,
    (hung, server): (&Fleet, &Server),
    operator: &Process,
    statuses: &Statuses,
    results: &mut Results,
) {
    let (mut usual, mut meanwhile) = (Vec::new(), Vec::new());
    let server = ServerProcesses::of(server);
    for (round, locks) in fleet.locks.chunks(TAKEOVERS).take(2).enumerate() {
        usual.extend(latencies(locks, statuses, "usual").await);
        server.signal("-STOP");
        let holder = format!("hung-{round}");
        join_all(hung.locks.iter().map(|lock| lock.write_lease(&holder))).await;
        meanwhile.extend(latencies(locks, statuses, "meanwhile").await);
        server.signal("-CONT");
        join_all(
            hung.locks
                .iter()
                .map(|lock| statuses.until_granted(lock, &holder)),
        )
        .await;
        operator.until_idle().await;
    }
    let median = quantile(&mut usual, 0.5);
    results.add("fleet_grant_p50_ms", median, "ms", Goal::None);
    results.add(
        "fleet_grant_hung_over_usual",
        quantile(&mut meanwhile, 0.5) / median,
        "ratio",
        AtMost(1.2),
    );
    results.add(
        "fleet_grant_hung_max_ms",
        quantile(&mut meanwhile, 1.0),
        "ms",
        Goal::None,
    );
}

/// Takes the locks over, four each second, and returns the milliseconds until each grant.
async fn latencies(locks: &[Lock], statuses: &Statuses, holder: &str) -> Vec<f64> {
    let mut ticks = tokio::time::interval(Duration::from_millis(250));
    let mut latencies = Vec::new();
    for lock in locks {
        ticks.tick().await;
        let started = Instant::now();
        lock.take_over(statuses, holder).await;
        latencies.push(started.elapsed().as_secs_f64() * 1e3);
    }
    latencies
}

//! The CPU time of a PostgreSQL server whose boundaries are at rest, in less time than the part `postgres` needs.

use std::time::{Duration, Instant};

use fencedlock::api::ProofSchedule;
use fencedlock_lab::bench::{
    process::{Binary, Process},
    results::{
        Goal::{self, AtMost},
        Results,
    },
    size::is_tiny,
};
use fencedlock_test_servers::postgres::{Server, connect};

use crate::{
    fleet::{Fleet, Statuses},
    server::ServerProcesses,
    settings, start_control_plane,
};

/// One `proof.interval`, in which each boundary is examined once.
const INTERVAL: Duration = ProofSchedule::DEFAULT_INTERVAL.get();
/// The number of boundaries, of databases, and of seconds at rest.
const DEFAULTS: [usize; 3] = [1_000, 5, INTERVAL.as_secs() as usize];

pub async fn run() {
    let settings = if is_tiny() {
        [4, 2, 2]
    } else {
        settings(DEFAULTS)
    };
    let [count, databases, seconds] = settings;
    let (plane, client) = start_control_plane("bench-fleet-rest").await;
    let server = Server::start("rest", &[]);
    let fleet = Fleet::declare(&client, &server, "team", count, databases).await;
    let statuses = Statuses::watch(&client);
    let operator = Process::start(Binary::Operator, &plane.kubeconfig);
    statuses.until_enforced(count).await;
    // Until three quarters of the interval after its first examination, a boundary may have one outside its slot.
    let settled = tokio::time::sleep(if settings == DEFAULTS {
        INTERVAL * 3 / 4
    } else {
        Duration::ZERO
    });
    operator.until_idle().await;
    // Autovacuum would otherwise process the catalogue rows of the installation during the measurement.
    fleet.vacuum().await;
    // Likewise, a checkpoint would write its files.
    connect(&server.url("postgres", "postgres"))
        .await
        .batch_execute("checkpoint")
        .await
        .unwrap();
    settled.await;

    println!("at rest for {seconds} s, on port {}", server.port);
    let processes = ServerProcesses::of(&server);
    let proofs = || operator.metric("fencedlock_probes_total", &["RaceRefused", "Passed"]);
    let (started, cpu, proofs_before) = (Instant::now(), processes.cpu(), proofs());
    let usage = processes
        .usage(tokio::time::sleep(Duration::from_secs(seconds as u64)))
        .await;
    let percent = 100.0 * (processes.cpu() - cpu) / started.elapsed().as_secs_f64();
    let mut results = Results::default();
    results.add("fleet_rest_database_cpu_percent", percent, "%", AtMost(8.0));
    results.add(
        "fleet_rest_proofs",
        proofs() - proofs_before,
        "proofs",
        Goal::None,
    );
    results.add(
        "fleet_rest_sessions_mib",
        usage.mean_mib,
        "MiB",
        AtMost(200.0),
    );
    operator.stop();
    if settings == DEFAULTS {
        results.write();
    }
}

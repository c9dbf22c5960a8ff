//! Benchmarks the Redis guard: the write throughput of an owner and of an unrestricted user in alternating rounds, and
//! the load of 200 boundaries on one server. Run by `make bench`.

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "benchmark code"
)]

use std::{process::Command, sync::Arc, time::Duration};

use fencedlock_core::{api::GuardMode::Enforce, epoch::claim::redis_user};
use fencedlock_lab::bench::{
    results::{Goal, Results},
    rounds::alternate,
    size::sized,
};
use fencedlock_test_servers::redis::{Follower, Server, activate, fleet_boundary, password};
use futures::future::join_all;

const ROUNDS: usize = 40;
/// The writes of one turn, which take about a quarter of a second.
const WRITES: u32 = 100_000;
/// The time over which the commands at rest are counted: five polls.
const REST: Duration = Duration::from_secs(20);

#[tokio::main]
async fn main() {
    let mut results = Results::default();
    measure_writes(&mut results).await;
    measure_fleet(&mut results).await;
    results.write();
}

async fn measure_writes(results: &mut Results) {
    let server = Server::new();
    activate(&server.boundary(Enforce), 1, "a").await;
    let (owner, secret) = (redis_user("team", "ledger", 1), password("a"));
    let logins = [(owner.as_str(), secret.as_str()), ("adm", "adm")];

    let pid = info(&server, "process_id").await as u32;
    let [guarded, unguarded] =
        alternate(ROUNDS, pid, async |side| write(&server, logins[side])).await;
    results.add_comparison(
        "redis_guarded_over_unguarded",
        &guarded,
        &unguarded,
        Goal::None,
    );
}

/// Measures 200 boundaries of one namespace on one server, each with an owner.
async fn measure_fleet(results: &mut Results) {
    let server = Server::new();
    let shared = Arc::default();
    let url = server.url("fencedlock", "op");
    let boundaries: Vec<_> = (0..sized(200, 2))
        .map(|i| fleet_boundary(&shared, &url, "team", &format!("lock-{i}")))
        .collect();

    join_all(boundaries.iter().map(|boundary| activate(boundary, 1, "a"))).await;

    let _followers = join_all(boundaries.iter().map(Follower::start)).await;
    let before = info(&server, "total_commands_processed").await;
    let rest = sized(REST, REST / 100);
    tokio::time::sleep(rest).await;
    let rate = (info(&server, "total_commands_processed").await - before) / rest.as_secs_f64();
    let connections = server.operator_connections().await.len() as f64;
    results.add(
        "redis_200_connections",
        connections,
        "connections",
        Goal::AtMost(1.0),
    );
    results.add("redis_200_commands_per_s", rate, "1/s", Goal::AtMost(5.0));
}

/// A number from `INFO`.
async fn info(server: &Server, field: &str) -> f64 {
    let (info, start) = (server.query("INFO").await, format!("{field}:"));
    info.lines()
        .find_map(|line| line.strip_prefix(&start))
        .unwrap()
        .parse()
        .unwrap()
}

/// Sends single-key writes from eight clients with a pipeline depth of 16, so that the server is the bottleneck.
/// Returns their number.
fn write(server: &Server, (user, password): (&str, &str)) -> f64 {
    let writes = sized(WRITES, 1_000);
    let output = Command::new("redis-benchmark")
        .args([
            "-p",
            &server.port.to_string(),
            "--user",
            user,
            "-a",
            password,
        ])
        .args([
            "-c",
            "8",
            "-P",
            "16",
            "-n",
            &writes.to_string(),
            "-r",
            "10000",
            "-q",
        ])
        .args(["SET", "ledger:__rand_int__", "x"])
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "redis-benchmark: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    f64::from(writes)
}

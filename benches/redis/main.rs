//! Benchmarks the Redis guard: write throughput of an owner and of an unrestricted user in alternating
//! rounds, activation latency, proof duration, and the load of 200 boundaries on one server. Run by `make bench`.

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "benchmark code"
)]

use std::{
    process::Command,
    sync::Arc,
    time::{Duration, Instant},
};

use fencedlock::{api::GuardMode::Enforce, boundary::redis::Redis, epoch::claim::redis_user};
use fencedlock_lab::bench::{
    results::{Goal, Results, quantile},
    size::sized,
};
use fencedlock_test_servers::redis::{
    Follower, Server, activate, examine, fleet_boundary, is_proven, password,
};
use futures::future::join_all;

/// The number of measurements per user.
const ROUNDS: usize = 9;
/// The time over which the commands at rest are counted: five polls.
const REST: Duration = Duration::from_secs(20);

#[tokio::main]
async fn main() {
    let server = Server::new();
    let boundary = server.boundary(Enforce);
    let mut results = Results::default();
    let mut durations = Vec::new();
    let last_epoch = sized(200, 2);
    for epoch in 1..=last_epoch {
        let started = Instant::now();
        activate(&boundary, epoch, "a").await;
        durations.push(started.elapsed().as_secs_f64() * 1000.0);
    }
    results.add(
        "redis_activation_p50_ms",
        quantile(&mut durations, 0.5),
        "ms",
        Goal::None,
    );
    results.add(
        "redis_activation_p99_ms",
        quantile(&mut durations, 0.99),
        "ms",
        Goal::None,
    );

    let owner = redis_user("team", "ledger", last_epoch);
    let secret = password("a");
    let mut guarded = Vec::new();
    let mut unguarded = Vec::new();
    for _ in 0..sized(ROUNDS, 1) {
        guarded.push(writes_per_second(&server, &owner, secret.as_str()));
        unguarded.push(writes_per_second(&server, "adm", "adm"));
    }
    results.add(
        "redis_guarded_over_unguarded",
        quantile(&mut guarded, 0.5) / quantile(&mut unguarded, 0.5),
        "ratio",
        Goal::None,
    );

    results.add(
        "redis_proof_p50_ms",
        median_proof_ms(&boundary, last_epoch).await,
        "ms",
        Goal::None,
    );
    measure_fleet(&mut results).await;
    results.write();
}

async fn median_proof_ms(boundary: &Redis, epoch: u64) -> f64 {
    let mut proofs = Vec::new();
    for _ in 0..sized(20, 1) {
        let started = Instant::now();
        assert!(is_proven(&examine(boundary, epoch, "a").await));
        proofs.push(started.elapsed().as_secs_f64() * 1000.0);
    }
    quantile(&mut proofs, 0.5)
}

/// Measures 200 boundaries of one namespace on one server, each with an owner.
async fn measure_fleet(results: &mut Results) {
    let server = Server::new();
    let shared = Arc::default();
    let url = server.url("fencedlock", "op");
    let boundaries: Vec<_> = (0..sized(200, 2))
        .map(|i| fleet_boundary(&shared, &url, "team", &format!("lock-{i}")))
        .collect();

    let started = Instant::now();
    join_all(boundaries.iter().map(|boundary| activate(boundary, 1, "a"))).await;
    results.add(
        "redis_200_activations_s",
        started.elapsed().as_secs_f64(),
        "s",
        Goal::None,
    );

    let _followers = join_all(boundaries.iter().map(Follower::start)).await;
    let before = commands_processed(&server).await;
    let rest = sized(REST, REST / 100);
    tokio::time::sleep(rest).await;
    let rate = (commands_processed(&server).await - before) / rest.as_secs_f64();
    let connections = server.operator_connections().await.len() as f64;
    results.add(
        "redis_200_connections",
        connections,
        "connections",
        Goal::AtMost(1.0),
    );
    results.add("redis_200_commands_per_s", rate, "1/s", Goal::AtMost(5.0));

    results.add(
        "redis_200_proof_p50_ms",
        median_proof_ms(&boundaries[0], 1).await,
        "ms",
        Goal::None,
    );
    let started = Instant::now();
    for examination in join_all(boundaries.iter().map(|boundary| examine(boundary, 1, "a"))).await {
        assert!(is_proven(&examination), "{examination:?}");
    }
    results.add(
        "redis_200_proofs_s",
        started.elapsed().as_secs_f64(),
        "s",
        Goal::None,
    );
}

async fn commands_processed(server: &Server) -> f64 {
    let info = server.query("INFO stats").await;
    info.lines()
        .find_map(|line| line.strip_prefix("total_commands_processed:"))
        .unwrap()
        .parse()
        .unwrap()
}

/// Measures single-key writes from eight clients with a pipeline depth of 16, so that the server is the
/// bottleneck.
fn writes_per_second(server: &Server, user: &str, password: &str) -> f64 {
    let output = Command::new("redis-benchmark")
        .args([
            "-p",
            &server.port.to_string(),
            "--user",
            user,
            "-a",
            password,
            "-c",
            "8",
            "-P",
            "16",
            "-n",
            sized("1000000", "10000"),
            "-r",
            "10000",
            "--csv",
        ])
        .args(["SET", "ledger:__rand_int__", "x"])
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    let rate = printed
        .lines()
        .last()
        .and_then(|line| line.split("\",\"").nth(1)?.trim_matches('"').parse().ok());
    rate.unwrap_or_else(|| {
        panic!(
            "redis-benchmark: {printed} {}",
            String::from_utf8_lossy(&output.stderr)
        )
    })
}

//! Benchmarks the operator with thousands of FencedLocks, Leases and boundaries on a real API server: memory,
//! start-up, renewals and latencies, compared with a Go peer (`benches/peer`). Run by `make bench`; writes
//! `benches/results/latest.json`. The API server runs on the same machine, so absolute results are specific
//! to that machine.
//!
//! Set `FENCEDLOCK_BENCH_LOCKS=1000` for a smaller run, which writes no results file. Arguments select some of
//! the parts.

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "bench code"
)]

mod annotations;
mod ui;

use std::time::Instant;

use fencedlock_lab::{
    bench::{
        process::{Binary, Process},
        results::{
            Goal::{self, AtMost},
            Results, quantile,
        },
        size::{selected_parts, sized},
        world::{LockCache, World, is_granted, name, writes},
    },
    plane::ControlPlane,
};
use kube::{
    Client, Config,
    config::{KubeConfigOptions, Kubeconfig},
};

/// The number of locks that the goals assume.
const FULL: usize = 10_000;
const RENEWALS: usize = 10_000;
const TAKEOVERS: usize = 200;

#[tokio::main]
async fn main() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let mut results = Results::default();
    let count = std::env::var("FENCEDLOCK_BENCH_LOCKS")
        .map_or_else(|_| sized(FULL, 4), |n| n.parse().unwrap());
    for part in selected_parts(&["many", "annotations"]) {
        match part {
            "many" => many_locks(count, &mut results).await,
            _ => annotations::measure(&mut results).await,
        }
    }
    if count == FULL {
        results.write();
    }
}

async fn create_world(count: usize) -> (ControlPlane, World) {
    let plane = ControlPlane::start("bench");
    plane.install_crds();
    let file = Kubeconfig::read_from(&plane.kubeconfig).unwrap();
    let config = Config::from_custom_kubeconfig(file, &KubeConfigOptions::default())
        .await
        .unwrap();
    println!("creating {count} locks with their Leases and boundaries");
    (
        plane,
        World::create(Client::try_from(config).unwrap(), count).await,
    )
}

async fn many_locks(count: usize, results: &mut Results) {
    let (plane, world) = create_world(count).await;
    let mut cache = LockCache::watch(&world);

    first_start(&plane, &world, results).await;
    ui::measure(&plane, results);
    let operator = restart(&plane, &world, results).await;
    let ours = run_workload(&operator, &world, &mut cache, "holder-b", 1).await;
    results.add(
        "renewal_cpu_us",
        ours.renewals * 1e6 / RENEWALS as f64,
        "us",
        Goal::None,
    );
    results.add(
        "renewal_reconciles",
        ours.renewal_reconciles,
        "reconciles",
        AtMost(0.0),
    );
    operator.stop();

    let mut grants = ours.grants.clone();
    results.add(
        "grant_latency_p50_ms",
        quantile(&mut grants, 0.5),
        "ms",
        Goal::None,
    );
    results.add(
        "grant_latency_p99_ms",
        quantile(&mut grants, 0.99),
        "ms",
        Goal::None,
    );
    compare_with_peer(&plane, &world, &mut cache, &ours, results).await;
}

async fn compare_with_peer(
    plane: &ControlPlane,
    world: &World,
    cache: &mut LockCache,
    ours: &WorkloadResults,
    results: &mut Results,
) {
    let count = world.count;
    // The peer's first start rewrites every status with its own messages, so compare only the work after a
    // restart.
    let peer = Process::start(Binary::Peer, &plane.kubeconfig);
    peer.until("every lock to be reconciled", |p| {
        p.reconciles() >= count as f64
    })
    .await;
    peer.until_idle().await;
    peer.stop();
    let peer = Process::start(Binary::Peer, &plane.kubeconfig);
    peer.until("every lock to be reconciled", |p| {
        p.reconciles() >= count as f64
    })
    .await;
    peer.until_idle().await;
    let mut theirs = run_workload(&peer, world, cache, "holder-d", 3).await;
    peer.stop();
    results.add("peer_cpu_s", theirs.cpu, "s", Goal::None);
    results.add("peer_rss_mib", theirs.rss, "MiB", Goal::None);
    results.add(
        "peer_grant_latency_p50_ms",
        quantile(&mut theirs.grants, 0.5),
        "ms",
        Goal::None,
    );
    results.add(
        "rss_over_go_peer",
        ours.rss / theirs.rss,
        "ratio",
        AtMost(0.25),
    );
    results.add(
        "renewal_cpu_over_go_peer",
        ours.renewals / theirs.renewals,
        "ratio",
        Goal::None,
    );
    results.add(
        "cpu_over_go_peer",
        ours.cpu / theirs.cpu,
        "ratio",
        AtMost(0.5),
    );
}

/// Measures the first start, in which every lock gets its epoch and initial status.
async fn first_start(plane: &ControlPlane, world: &World, results: &mut Results) {
    let all = world.count as f64;
    let operator = Process::start(Binary::Operator, &plane.kubeconfig);
    let evaluated = |o: &Process| {
        o.metric("fencedlock_locks{", &[]) - o.metric("fencedlock_locks{", &["verdict=\"None\""])
            >= all
    };
    let elapsed = operator
        .until("every lock to be evaluated", evaluated)
        .await;
    results.add(
        "status_changes_per_s",
        all / elapsed.as_secs_f64(),
        "1/s",
        Goal::None,
    );
    operator.until_idle().await;
    // Events are written after the statuses.
    let mut cpu = 0.0;
    while operator.cpu() - std::mem::replace(&mut cpu, operator.cpu()) > 0.05 {
        tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    }
    results.add(
        "first_start_with_events_s",
        operator.uptime().as_secs_f64(),
        "s",
        Goal::None,
    );
    results.add(
        "first_start_peak_rss_mib",
        operator.memory("VmHWM"),
        "MiB",
        Goal::None,
    );
    operator.stop();
}

/// Measures a restart without changes, which should reconcile every lock and write nothing.
async fn restart(plane: &ControlPlane, world: &World, results: &mut Results) -> Process {
    let all = world.count as f64;
    let before = writes(plane);
    let operator = Process::start(Binary::Operator, &plane.kubeconfig);
    let ready = operator
        .until("readiness", |o| o.get("/readyz").is_some())
        .await;
    let passes = |o: &Process| {
        o.metric(
            "fencedlock_reconcile_duration_seconds_count",
            &["FencedLock"],
        )
    };
    let done = operator
        .until("every lock to be reconciled", |o| passes(o) >= all)
        .await;
    results.add(
        "locks_10k_cold_start_s",
        done.as_secs_f64(),
        "s",
        Goal::None,
    );
    results.add(
        "resync_10k_s",
        (done - ready).as_secs_f64(),
        "s",
        Goal::None,
    );
    operator.until_idle().await;
    results.add(
        "resync_10k_api_writes",
        (writes(plane) - before) as f64,
        "writes",
        AtMost(0.0),
    );
    results.add(
        "locks_10k_rss_mib",
        operator.memory("VmRSS"),
        "MiB",
        AtMost(40.0),
    );
    results.add(
        "locks_10k_peak_rss_mib",
        operator.memory("VmHWM"),
        "MiB",
        AtMost(128.0),
    );
    operator
}

/// Measurements of the workload that the operator and the Go peer each run after a restart.
struct WorkloadResults {
    rss: f64,
    /// Total CPU seconds of the process: start-up, renewals and takeovers.
    cpu: f64,
    /// Seconds of CPU for the renewals.
    renewals: f64,
    renewal_reconciles: f64,
    /// Milliseconds from the write of the Lease to the delivery of the active grant.
    grants: Vec<f64>,
}

async fn run_workload(
    program: &Process,
    world: &World,
    cache: &mut LockCache,
    holder: &str,
    transitions: i32,
) -> WorkloadResults {
    let rss = program.memory("VmRSS");
    let cpu = program.cpu();
    let reconciles = program.reconciles();
    world.renew(sized(RENEWALS, 20)).await;
    program.until_idle().await;
    let renewals = program.cpu() - cpu;
    let renewal_reconciles = program.reconciles() - reconciles;
    let mut grants = Vec::new();
    for n in 0..sized(TAKEOVERS, 2) {
        let began = Instant::now();
        world.take_over(n, holder, transitions).await;
        cache.until(&name(n), |lock| is_granted(lock, holder)).await;
        grants.push(began.elapsed().as_secs_f64() * 1e3);
    }
    program.until_idle().await;
    WorkloadResults {
        rss,
        cpu: program.cpu(),
        renewals,
        renewal_reconciles,
        grants,
    }
}

//! Benchmarks the operator with thousands of FencedLocks, Leases and boundaries on a real API server: memory,
//! start-up, renewals and latencies, compared with a Go peer (`benches/peer`). Run by `make bench`; writes
//! `benches/results/latest.json`. The API server runs on the same machine, so absolute results are specific
//! to that machine.
//!
//! Set `FENCEDLOCK_BENCH_LOCKS=1000` for a smaller run, which writes no results file. The arguments `annotations`,
//! `scale` and `peer` each run only that part.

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
mod scale;
mod ui;

use std::time::Instant;

use fencedlock_lab::{
    bench::{
        process::{Binary, Process},
        results::{
            Goal::{self, AtLeast, AtMost},
            Results, quantile,
        },
        size::sized,
        world::{LockCache, World, is_granted, lease_spec, name, writes},
    },
    plane::ControlPlane,
};
use kube::{
    Client, Config,
    api::{Patch, PatchParams, PostParams},
    config::{KubeConfigOptions, Kubeconfig},
};
use serde_json::json;

/// The number of locks that the goals assume.
const FULL: usize = 10_000;
const RENEWALS: usize = 20_000;
const EDITS: usize = 200;

#[tokio::main]
async fn main() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let parts: Vec<_> = std::env::args()
        .skip(1)
        .filter(|argument| !argument.starts_with('-'))
        .collect();
    let mut results = Results::default();
    let count = std::env::var("FENCEDLOCK_BENCH_LOCKS")
        .map_or_else(|_| sized(FULL, 4), |n| n.parse().unwrap());
    if parts.is_empty() {
        many_locks(count, &mut results).await;
        annotations::measure(&mut results).await;
    }
    for part in &parts {
        match part.as_str() {
            "annotations" => annotations::measure(&mut results).await,
            "scale" => {
                let (plane, world) = create_world(2).await;
                first_start(&plane, &world, &mut Results::default()).await;
                scale::measure(&world, &mut results).await;
            }
            "peer" => {
                let (plane, world) = create_world(count).await;
                let mut cache = LockCache::watch(&world);
                first_start(&plane, &world, &mut results).await;
                let operator = restart(&plane, &world, &mut results).await;
                let ours = run_workload(&operator, &world, &mut cache, "holder-b", 1).await;
                operator.stop();
                compare_with_peer(&plane, &world, &mut cache, &ours, &mut results).await;
            }
            _ => panic!("the parts are annotations, scale and peer"),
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
        AtMost(15.0),
    );
    results.add("renewals_per_s", ours.renewals_per_s, "1/s", Goal::None);
    results.add(
        "renewal_reconciles",
        ours.renewal_reconciles,
        "reconciles",
        AtMost(0.0),
    );
    edits(&world, &mut cache, results).await;
    operator.stop();
    let bystanders = with_bystanders(&plane, &world).await;
    results.add(
        "rss_with_bystanders_over_without",
        bystanders / ours.rss,
        "ratio",
        AtMost(1.05),
    );
    scale::measure(&world, results).await;
    let mut floors = Vec::new();
    for n in 0..sized(EDITS, 2) {
        floors.push(floor(&world, &mut cache, n).await);
    }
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
    results.add(
        "grant_latency_over_floor",
        quantile(&mut grants, 0.5) / quantile(&mut floors, 0.5),
        "ratio",
        AtMost(1.3),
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
        AtMost(0.28),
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
        AtLeast(100.0),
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
        AtMost(10.0),
    );
    results.add(
        "resync_10k_s",
        (done - ready).as_secs_f64(),
        "s",
        AtMost(5.0),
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

/// The memory of an operator in a cluster with 5,000 nodes and 5,000 Secrets, in MiB.
async fn with_bystanders(plane: &ControlPlane, world: &World) -> f64 {
    world.add_bystanders(sized(5_000, 5)).await;
    let operator = Process::start(Binary::Operator, &plane.kubeconfig);
    operator
        .until("every lock to be reconciled", |o| {
            o.reconciles() >= world.count as f64
        })
        .await;
    operator.until_idle().await;
    let rss = operator.memory("VmRSS");
    operator.stop();
    rss
}

/// Measurements of the workload that the operator and the Go peer each run after a restart.
struct WorkloadResults {
    rss: f64,
    /// Total CPU seconds of the process: start-up, renewals and takeovers.
    cpu: f64,
    /// Seconds of CPU for the renewals.
    renewals: f64,
    renewals_per_s: f64,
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
    let began = Instant::now();
    world.renew(sized(RENEWALS, 20)).await;
    let renewals_per_s = RENEWALS as f64 / began.elapsed().as_secs_f64();
    program.until_idle().await;
    let renewals = program.cpu() - cpu;
    let renewal_reconciles = program.reconciles() - reconciles;
    let mut grants = Vec::new();
    for n in 0..sized(EDITS, 2) {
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
        renewals_per_s,
        renewal_reconciles,
        grants,
    }
}

async fn edits(world: &World, cache: &mut LockCache, results: &mut Results) {
    let mut edits = Vec::new();
    for n in 0..sized(EDITS, 2) {
        let patch = json!({"spec": {"purpose": format!("Edited for the {n}th time.")}});
        let began = Instant::now();
        let edited = world
            .locks(n)
            .patch(&name(n), &PatchParams::default(), &Patch::Merge(patch))
            .await
            .unwrap();
        let generation = edited.metadata.generation;
        cache
            .until(&name(n), |l| {
                l.status
                    .as_ref()
                    .is_some_and(|s| s.observed_generation == generation)
            })
            .await;
        edits.push(began.elapsed().as_secs_f64() * 1e3);
    }
    results.add(
        "edit_to_condition_p99_ms",
        quantile(&mut edits, 0.99),
        "ms",
        AtMost(1000.0),
    );
}

/// Measures the lower bound of grant latency: a Lease read and write, two status writes and the watch event
/// for the second. Runs without an operator, which would overwrite the statuses.
async fn floor(world: &World, cache: &mut LockCache, n: usize) -> f64 {
    let mut lock = world.locks(n).get(&name(n)).await.unwrap();
    let began = Instant::now();
    let mut lease = world.leases(n).get(&name(n)).await.unwrap();
    lease.spec = Some(lease_spec("holder-c", 2));
    world
        .leases(n)
        .replace(&name(n), &PostParams::default(), &lease)
        .await
        .unwrap();
    for word in ["One", "Two"] {
        lock.status.as_mut().unwrap().reason = Some(word.into());
        lock = world
            .locks(n)
            .replace_status(&name(n), &PostParams::default(), &lock)
            .await
            .unwrap();
    }
    cache
        .until(&name(n), |l| {
            l.status.as_ref().and_then(|s| s.reason.as_deref()) == Some("Two")
        })
        .await;
    began.elapsed().as_secs_f64() * 1e3
}

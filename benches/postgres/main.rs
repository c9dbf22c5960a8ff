//! Benchmarks the guard on a real PostgreSQL server: single-row updates with the guard, without it and with
//! an empty trigger in alternating rounds; activation under load; proof duration; grant and revocation
//! latency; shared tables and keys; and checked transactions. Run by `make bench`. The arguments `latency`, `keys`
//! and `checked` each run only that part.

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "benchmark code"
)]

mod checked;
mod keys;
mod latency;
mod pgbench;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use fencedlock::api::GuardMode;
use fencedlock_lab::bench::{
    results::{Goal, Results, quantile},
    size::sized,
};
use fencedlock_test_servers::postgres::{Db, Server, activate, claim, connect, examine, text};

/// The number of measurements per table and setting.
const ROUNDS: usize = 5;
/// The duration of one measurement.
const SECONDS: u32 = 4;

#[tokio::main]
async fn main() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let mut results = Results::default();
    if std::env::args().any(|argument| argument == "keys") {
        keys::measure(&mut results).await;
        return results.write();
    }
    if std::env::args().any(|argument| argument == "checked") {
        checked::measure(&mut results).await;
        return results.write();
    }
    let server = Server::start(
        "bench",
        &[
            "max_connections=100",
            "shared_buffers=256MB",
            "max_wal_size=4GB",
        ],
    );
    if std::env::args().any(|argument| argument == "latency") {
        latency::measure(&Db::on(&server).await, &mut results).await;
        return results.write();
    }
    let db = Db::on(&server).await;
    let tables = ["t", "plain", "empty"];
    let writer = &db.writer;
    let owner = &db.owner;
    db.admin
        .batch_execute(&format!(
            "create function nothing() returns trigger language plpgsql as 'begin return null; end'; drop \
             table t; create table t (id int primary key, n bigint not null default 0); insert into t \
             select g from generate_series(1, 10000) g; create table plain (like t including all); create \
             table empty (like t including all); insert into plain table t; insert into empty table t; \
             create trigger nothing before insert or update or delete or truncate on empty for each \
             statement execute function nothing(); grant select, insert, update, delete on t, plain, empty \
             to {writer}; alter table t owner to {owner}"
        ))
        .await
        .unwrap();
    db.admin.batch_execute("vacuum analyze").await.unwrap();
    let boundary = db.fenced(1, "bench").await;
    // The guard records logins only until the operator has seen a writer role, which takes it seconds.
    let session = db.session(writer).await;
    examine(&boundary).await;
    drop(session);
    let url = db.url(writer);
    let scripts = tables.map(|table| {
        format!("\\set id random(1, 10000)\nupdate {table} set n = n + 1 where id = :id;\n")
    });
    for (name, clients, setting, goal) in [
        ("durable_c1", 1, "", Goal::AtLeast(0.9)),
        ("durable_c8", 8, "", Goal::AtLeast(0.9)),
        ("async_c8", 8, "-c synchronous_commit=off", Goal::None),
    ] {
        let options = format!("-c fencedlock.claim={} {setting}", claim(1, "bench"));
        let mut sums = [0.0; 3];
        for _ in 0..sized(ROUNDS, 1) {
            for (sum, script) in sums.iter_mut().zip(&scripts) {
                *sum += pgbench::transactions_per_second(&url, script, clients, SECONDS, &options);
            }
        }
        results.add(
            &format!("pg_guarded_over_unguarded_{name}"),
            sums[0] / sums[1],
            "ratio",
            goal,
        );
        results.add(
            &format!("pg_guard_over_empty_trigger_{name}"),
            sums[0] / sums[2],
            "ratio",
            Goal::AtLeast(0.95),
        );
    }
    activation_under_load(&db, &boundary, &mut results).await;
    proof_cost(&db, &mut results).await;
    latency::measure(&Db::on(&server).await, &mut results).await;
    keys::measure(&mut results).await;
    checked::measure(&mut results).await;
    results.write();
}

/// Measures successive activations while eight clients write at full speed under the current claim.
async fn activation_under_load(
    db: &Db,
    boundary: &fencedlock::boundary::postgres::Postgres,
    results: &mut Results,
) {
    let epoch = Arc::new(AtomicU64::new(1));
    let stop = Arc::new(AtomicBool::new(false));
    let mut writers = tokio::task::JoinSet::new();
    for n in 0..8 {
        let epoch = Arc::clone(&epoch);
        let stop = Arc::clone(&stop);
        let url = db.url(&db.writer);
        writers.spawn(async move {
            let client = connect(&url).await;
            while !stop.load(Ordering::Relaxed) {
                let claim = claim(epoch.load(Ordering::Relaxed), "bench");
                let write = format!(
                    "begin; set local fencedlock.claim = '{claim}'; update t set n = n + 1 where id = {}; \
                     commit",
                    n + 1
                );
                if client.simple_query(&write).await.is_err() {
                    client.batch_execute("rollback").await.unwrap();
                }
            }
        });
    }
    let mut durations = Vec::new();
    for next in 2..sized(202, 4) {
        let started = Instant::now();
        activate(boundary, next, "bench").await;
        durations.push(started.elapsed().as_secs_f64() * 1000.0);
        epoch.store(next, Ordering::Relaxed);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    stop.store(true, Ordering::Relaxed);
    while writers.join_next().await.is_some() {}
    results.add(
        "activation_under_load_p50_ms",
        quantile(&mut durations, 0.5),
        "ms",
        Goal::None,
    );
    results.add(
        "activation_under_load_p99_ms",
        quantile(&mut durations, 0.99),
        "ms",
        Goal::None,
    );
}

/// Measures the duration and transaction count of examining a healthy boundary with one table.
async fn proof_cost(db: &Db, results: &mut Results) {
    let boundary = db.boundary(GuardMode::Enforce);
    examine(&boundary).await;
    let count = "select xact_commit + xact_rollback from pg_stat_database where datname = current_database()";
    let transactions = async || {
        // Other sessions flush their statistics when they end, or after a second.
        tokio::time::sleep(Duration::from_millis(1_500)).await;
        db.admin
            .batch_execute("select pg_stat_clear_snapshot()")
            .await
            .unwrap();
        text(&db.admin, count).await.parse::<f64>().unwrap()
    };
    let before = transactions().await;
    let mut durations = Vec::new();
    for _ in 0..sized(20, 1) {
        let started = Instant::now();
        examine(&boundary).await;
        durations.push(started.elapsed().as_secs_f64() * 1000.0);
    }
    let after = transactions().await;
    results.add(
        "pg_proof_p50_ms",
        quantile(&mut durations, 0.5),
        "ms",
        Goal::None,
    );
    results.add(
        "pg_proof_transactions",
        (after - before) / sized(20.0, 1.0),
        "transactions",
        Goal::None,
    );
}

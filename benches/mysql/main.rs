//! Benchmarks the MySQL guard: durable one-row updates by eight clients and bulk inserts, each relative to an
//! unguarded table in alternating rounds. Run by `make bench`; `MYSQL_SERVER` selects MySQL instead of MariaDB.
//! With the argument `memory`, it measures the memory that the guard adds to the server instead. With `checked`, it
//! compares checked transactions with triggers.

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
mod memory;

use std::time::{Duration, Instant};

use fencedlock_lab::bench::{
    results::{Goal, Results, quantile},
    size::sized,
};
use fencedlock_test_servers::mysql::{Server, Session, activate, boundary, claim, prove, shared};
use futures::future::join_all;
use serde_json::json;

const ROUNDS: usize = 7;
const ROUND: Duration = Duration::from_secs(1);
const CLIENTS: usize = 8;
const ROWS: usize = 1_000;
/// Statements per request, so that the server is the bottleneck. Each is a transaction of its own.
const PIPELINE: usize = 25;

#[tokio::main]
async fn main() {
    let has_argument = |name: &str| std::env::args().any(|argument| argument == name);
    if has_argument("memory") {
        return memory::run().await;
    }
    if has_argument("checked") {
        return checked::run().await;
    }
    let server = Server::new();
    let rows: Vec<_> = (2..=ROWS).map(|id| format!("({id}, '')")).collect();
    server.sql(&format!(
        "insert into app.t values {}; create table app.plain like app.t; insert into app.plain select * from \
         app.t; create table app.source select v from app.t",
        rows.join(", ")
    ));
    let mut results = Results::default();

    activate(&server.backend(&boundary("Enforce", json!({}))), 1).await;
    let owner = ratio(&server, "worker", Some(&claim(1)), CLIENTS, updates).await;
    results.add(
        "mysql_owner_over_unguarded",
        owner,
        "ratio",
        Goal::AtLeast(0.8),
    );

    let backend = server.backend(&shared("Enforce", "t"));
    activate(&backend, 1).await;
    let other = ratio(&server, "web", None, CLIENTS, updates).await;
    results.add(
        "mysql_other_over_unguarded",
        other,
        "ratio",
        Goal::AtLeast(0.9),
    );

    prove(&backend.with_database_epochs(Some(true))).await;
    let mut worker = server.session("worker").await;
    let ticket = worker.text("call fencedlock.ticket('team/a')").await;
    let key = worker
        .text(&format!(
            "call fencedlock.take_key('team/a', {ticket}, '1')"
        ))
        .await;
    let keyed = ratio(&server, "worker", Some(&key), CLIENTS, updates).await;
    results.add("mysql_key_over_unguarded", keyed, "ratio", Goal::None);

    activate(&server.enforcing(), 100).await;
    let insert = |table: &str, _| format!("insert into app.{table} (v) select v from app.source");
    let bulk = ratio(&server, "worker", Some(&claim(100)), 1, insert).await;
    results.add("mysql_bulk_over_unguarded", bulk, "ratio", Goal::None);
    results.write();
}

/// Updates of rows that no other client writes.
fn updates(table: &str, client: usize) -> String {
    let update = |row| {
        format!(
            "update app.{table} set v = rand() where id = {};",
            client * PIPELINE + row
        )
    };
    (1..=PIPELINE).map(update).collect()
}

/// The median ratio of the request rates on the guarded and the unguarded table.
async fn ratio(
    server: &Server,
    user: &str,
    claim: Option<&str>,
    clients: usize,
    request: fn(&str, usize) -> String,
) -> f64 {
    let mut sessions = join_all((0..clients).map(|_| server.session(user))).await;
    if let Some(claim) = claim {
        join_all(
            sessions
                .iter_mut()
                .map(|session| session.claim_fresh(claim)),
        )
        .await;
    }
    let mut ratios = Vec::new();
    for _ in 0..sized(ROUNDS, 1) {
        let guarded = rate(&mut sessions, |client| vec![request("t", client)]).await;
        ratios.push(guarded / rate(&mut sessions, |client| vec![request("plain", client)]).await);
    }
    quantile(&mut ratios, 0.5)
}

/// How often per second the clients together complete their requests.
async fn rate(sessions: &mut [Session], requests: impl Fn(usize) -> Vec<String>) -> f64 {
    let started = Instant::now();
    let clients = sessions
        .iter_mut()
        .enumerate()
        .map(async |(client, session)| {
            let (requests, mut count) = (requests(client), 0);
            while started.elapsed() < sized(ROUND, ROUND / 20) {
                for sql in &requests {
                    session.text(sql).await;
                }
                count += 1;
            }
            f64::from(count) / started.elapsed().as_secs_f64()
        });
    join_all(clients).await.into_iter().sum()
}

//! Checked transactions: `take_checked` and `enter`, mostly on a boundary without tables.

mod cases;
mod direct;
mod drill;
mod hand_over;
mod holds;
mod ledger;
mod lifecycle;
mod migration;
mod proof;
mod race;
mod servers;

use fencedlock_test_servers::postgres::Server;
use tokio_postgres::Client;

use super::world::{Defects, WRITE, World, run};

const NO_ADVISORY_LOCK: (&str, &str) = (
    "is_locked := pg_advisory_xact_lock_shared(hashtextextended(line, 0))",
    "is_locked := 1",
);
const NO_LOCKING_READ: (&str, &str) = (
    "@is_of_this_incarnation@ for share",
    "@is_of_this_incarnation@",
);
const NO_REFUSAL: (&str, &str) = ("perform @schema@.@judge@(line, 'this database')", "null");
const SWEEP_IGNORES_LOCK: (&str, &str) = (
    "pg_try_advisory_xact_lock(hashtextextended(claim, 0))",
    "true",
);
const ANY_CALLER_TAKES: (&str, &str) = ("is distinct from 'on'", "= 'never'");

/// Runs every scripted case on one server, and a hand-over.
pub async fn run_all(server: &Server) {
    cases::run_all(server).await;
    holds::run_all(server).await;
    hand_over::no_running_hold_notices(server).await;
}

/// A boundary without tables, whose guard is installed.
async fn installed(defects: Defects) -> World {
    let world = World {
        defects,
        ..World::new().await.without_tables().await
    };
    world.examine().await;
    world
}

/// Returns a claim or the SQLSTATE.
async fn take(client: &Client, key: &str) -> String {
    run(
        client,
        &format!("select fencedlock.take_checked('team/writer', fencedlock.ticket('team/writer'), '{key}')"),
    )
    .await
}

/// The check of released libraries, and of every library for several claims.
fn shared_check(claims: &str) -> String {
    format!("select fencedlock.enter('{claims}')")
}

/// The check that calls the function of lock `team/writer` directly.
fn direct_check(claim: &str) -> String {
    format!(
        r#"select fencedlock."lock:90aeb31c5ed6b7bc:enter"('{claim}', false), set_config('fencedlock.claim', '{claim}', true)"#
    )
}

/// The check that a library sends once it knows the database.
fn check(claims: &str) -> String {
    let is_one_claim = claims.starts_with("team/writer=") && !claims.contains('\n');
    if is_one_claim && claims.ends_with("-checked") {
        direct_check(claims)
    } else {
        shared_check(claims)
    }
}

async fn enter(client: &Client, claims: &str) -> String {
    run(client, &check(claims)).await
}

/// Begins a checked transaction, and writes in it.
async fn begin(client: &Client, claims: &str) -> String {
    run(client, &format!("begin; {}; {WRITE}", check(claims))).await
}

/// Like [`begin`], and rolls back.
async fn write(client: &Client, claims: &str) -> String {
    let result = begin(client, claims).await;
    run(client, "rollback").await;
    result
}

//! Restarts, promotions and loads of PostgreSQL, with a real operator.

use std::time::Duration;

use fencedlock_core::{
    api::{FencedLockStatus, Verdict, WriteBoundary},
    epoch::{Epoch, Holder},
};
use fencedlock_lab::{Lab, lease::acquired_at};
use fencedlock_store::{ConnectionSource, Connector, Owner, Timers};
use fencedlock_test_servers::postgres::{Db, Server, connect, sqlstate, text, until};
use fencedlock_testkit::eventually;
use k8s_openapi::api::core::v1::{Event, Secret};
use kube::{
    Api,
    api::{ListParams, Patch, PatchParams},
};
use serde_json::{Value, json};

use crate::{
    drill::drill,
    external_locks::external_lock,
    keys,
    postgres::{boundary, critical_lock, enforced},
    recover::recover,
    revoke::revoke,
};

const UPDATE: &str = "update t set v = v";

/// An enforcing boundary that is proven so rarely that only polls and commands make the operator act.
fn rarely_proven(db: &Db, mode: &str) -> Value {
    let mut spec = boundary(db, mode);
    spec["proof"] = json!({"interval": "1h", "maxAge": "3h"});
    spec
}

/// Starts a standby, disconnects it, and returns its port.
async fn lagging_standby(server: &Server, db: &Db) -> u16 {
    let ready = server.command(&format!("standby {}", server.dir.join("standby").display()));
    let port = ready.strip_prefix("ready ").unwrap().parse().unwrap();
    let standbys = "select count(*) from pg_stat_replication where replay_lsn is not null";
    until(&db.admin, standbys, "1").await;

    let standby = connect(&url_at(db, port, "postgres")).await;
    text(&standby, "alter system set primary_conninfo = ''").await;
    text(&standby, "select pg_reload_conf()").await;
    until(&db.admin, standbys, "0").await;
    port
}

fn url_at(db: &Db, port: u16, role: &str) -> String {
    db.url(role)
        .replace(&format!(":{}/", db.port), &format!(":{port}/"))
}

/// Promotes the standby, and points the operator's Secret at it.
async fn promote(lab: &Lab, server: &Server, db: Db, port: u16) -> Db {
    server.command("promote");
    let patch = Patch::Merge(json!({"stringData": {"url": url_at(&db, port, &db.operator)}}));
    let secrets = Api::<Secret>::namespaced(lab.admin.clone(), &lab.namespace);
    secrets
        .patch("db", &PatchParams::default(), &patch)
        .await
        .unwrap();
    Db { port, ..db }
}

fn is_enforced(status: &FencedLockStatus) -> bool {
    status.verdict == Some(Verdict::Enforced)
}

/// Takes a key, and returns the claim.
async fn take(lab: &Lab, db: &Db, key: &str) -> String {
    let (app, lock) = (db.session(&db.writer).await, format!("{}/a", lab.namespace));
    text(
        &app,
        &format!("select fencedlock.take_key('{lock}', fencedlock.ticket('{lock}'), '{key}')"),
    )
    .await
}

fn epoch_of(claim: &str) -> u64 {
    claim.split(['=', '@']).nth(1).unwrap().parse().unwrap()
}

async fn write(db: &Db, claim: &str) -> String {
    sqlstate(&db.session_with_claim(claim).await, UPDATE).await
}

/// Waits until a write has the result `expected`. Until then it may only have the result `meanwhile`.
async fn until_write(db: &Db, claim: &str, meanwhile: &str, expected: &str) {
    eventually(&format!("{expected} for {claim}"), async || {
        let result = write(db, claim).await;
        assert!(
            result == meanwhile || result == expected,
            "{claim}: {result}"
        );
        result == expected
    })
    .await;
}

async fn events(lab: &Lab, selector: &str) -> Vec<String> {
    let api = Api::<Event>::namespaced(lab.admin.clone(), &lab.namespace);
    let events = api.list(&ListParams::default().fields(selector)).await;
    events
        .unwrap()
        .into_iter()
        .filter_map(|event| event.message)
        .collect()
}

/// Runs a shell command. `$URL` is a superuser's login.
fn shell(db: &Db, script: &str) -> String {
    let mut bash = std::process::Command::new("bash");
    bash.args(["-euo", "pipefail", "-c", script])
        .env("URL", db.url("postgres"));
    let output = bash.output().unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_interrupts_the_owner_of_a_lease_and_changes_no_verdict() {
    let (lab, server) = (Lab::new().await, Server::start("restarted", &[]));
    let db = Db::on(&server).await;
    lab.share_secret(&db).await;
    lab.declare_spec("a", critical_lock()).await;
    lab.declare_boundary("db", rarely_proven(&db, "Enforce"))
        .await;

    // A busy disk can prolong the crash recovery into an outage, which is rightly reported.
    let timers = Timers {
        outage_tolerance: Duration::from_hours(1),
        ..Timers::default()
    };
    let operator = lab.operator_with_timers(timers).await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    lab.until("a", "Enforced", is_enforced).await;
    let (claim, warnings) = (lab.claim(1, "x"), events(&lab, "type=Warning").await);

    server.command("crash");
    until_write(&db, &claim, "40001", "ok").await;
    lab.fencedlock(&["drill", "a"]);
    assert_eq!(events(&lab, "type=Warning").await, warnings);

    // The owner waits for an operator. One that is revoked meanwhile is not admitted again.
    operator.stop().await;
    server.command("crash");
    assert_eq!(write(&db, &claim).await, "40001");
    let (code, output, errors) = revoke(&lab, &["--timeout", "1s"]);
    assert!(
        code == 2 && output.contains("revoking the term"),
        "{output}{errors}"
    );
    let _operator = lab.operator_with_short_timers().await;
    until_write(&db, &claim, "40001", "FL002").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_latest_owner_of_a_lease_is_admitted_after_a_lossy_promotion() {
    let (lab, server) = (Lab::new().await, Server::start("lost-standby", &[]));
    let db = Db::on(&server).await;
    let operator = enforced(&lab, &db).await;
    let port = lagging_standby(&server, &db).await;
    lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until_active("a", 2, "y").await;
    lab.until("a", "Enforced", is_enforced).await;

    // The standby has the fence of the first owner.
    operator.stop().await;
    let db = promote(&lab, &server, db, port).await;
    let (former, current) = (lab.claim(1, "x"), lab.claim(2, "y"));
    assert_eq!(
        [write(&db, &former).await, write(&db, &current).await],
        ["40001", "40001"]
    );

    // A deposed operator that still has the first grant in its cache is stopped here.
    let declared = lab.boundaries().get("db").await.unwrap();
    let connector = Connector::from(ConnectionSource::of_boundary(&lab.admin, &declared).unwrap());
    for (epoch, holder, is_latest) in [(1, "x", false), (2, "x", false), (2, "y", true)] {
        let owner = Owner {
            holder: Holder::new(holder).ok(),
            ..Owner::nobody(Epoch::new(epoch).unwrap())
        };
        assert_eq!(
            connector.confirm_owner("a", &owner).await.is_ok(),
            is_latest,
            "{owner:?}"
        );
    }

    let _operator = lab.operator_with_defaults().await;
    tokio::join!(
        until_write(&db, &current, "40001", "ok"),
        until_write(&db, &former, "40001", "FL002")
    );
    lab.until("a", "Enforced", is_enforced).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lossy_promotion_ends_the_earlier_holds_of_keys_and_no_later_one() {
    let (lab, server) = (Lab::new().await, Server::start("lagging-standby", &[]));
    let db = Db::on(&server).await;
    let _operator = keys::start(&lab, &db, keys::keyed_lock(), boundary(&db, "Enforce")).await;
    lab.until("a", "Enforced", is_enforced).await;
    let former = take(&lab, &db, "k").await;
    let port = lagging_standby(&server, &db).await;
    let lost = take(&lab, &db, "k").await;
    lab.fencedlock(&["drill", "a"]);

    let db = promote(&lab, &server, db, port).await;
    assert_eq!(
        [write(&db, &former).await, write(&db, &lost).await],
        ["FL002", "FL002"]
    );
    lab.fencedlock(&["drill", "a"]);

    let next = take(&lab, &db, "k").await;
    assert!(epoch_of(&next) > 1_000_000, "{next}");
    lab.fencedlock(&["drill", "a"]);
    assert_eq!(
        [write(&db, &former).await, write(&db, &next).await],
        ["FL002", "ok"]
    );
    assert_eq!(events(&lab, "reason=FailoverRecovered").await, [""; 0]);

    // Each higher floor still voids the claims, although the epochs are far above it.
    let floor = Patch::Merge(json!({"spec": {"epochFloor": 1}}));
    lab.locks()
        .patch("a", &PatchParams::default(), &floor)
        .await
        .unwrap();
    until_write(&db, &next, "ok", "FL002").await;

    let last = take(&lab, &db, "k").await;
    let output = lab.fencedlock(&["recover", "--all", "--yes"]);
    assert!(output.contains("All locks are recovered"), "{output}");
    assert_eq!(output.matches("Start the writers").count(), 1, "{output}");
    assert_eq!(write(&db, &last).await, "FL002");

    let mistyped = std::process::Command::new(fencedlock_testkit::program())
        .args(["recover", "--all", "--yes", "--namespace", "mistyped"])
        .env("KUBECONFIG", &lab.plane.kubeconfig)
        .output()
        .unwrap();
    assert_eq!(mistyped.status.code(), Some(2), "{mistyped:?}");
}

/// Loads earlier rows and sequences into the guard's own tables, after a poll has seen a later epoch that no status has.
/// Returns the claim that the load brings back, and the one that it loses.
async fn load_into_the_guard(lab: &Lab, db: &Db) -> (String, String) {
    let base = fencedlock_postgres::trigger(&lab.namespace, "db", "a").replacen('_', ".", 1);
    let former = take(lab, db, "k").await;
    let dump = shell(
        db,
        &format!("pg_dump --data-only --inserts --table={base}_keys --table={base}_epoch \"$URL\""),
    );
    let lost = take(lab, db, "k").await;

    // Each poll of a lock with keys opens a connection.
    let logins = "select sessions from pg_stat_database where datname = current_database()";
    let before: u64 = text(&db.admin, logins).await.parse().unwrap();
    eventually("three polls", async || {
        text(&db.admin, logins).await.parse::<u64>().unwrap() > before + 5
    })
    .await;

    let load: Vec<_> = dump
        .lines()
        .filter(|line| line.starts_with("INSERT") || line.contains("setval"))
        .collect();
    text(
        &db.admin,
        &format!("delete from {base}_keys; {}", load.concat()),
    )
    .await;
    (former, lost)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_epoch_below_the_last_poll_is_recovered() {
    let (lab, db) = (Lab::new().await, Db::new().await);
    let _operator = keys::start(&lab, &db, keys::keyed_lock(), rarely_proven(&db, "Enforce")).await;
    lab.until("a", "Enforced", is_enforced).await;

    let (former, lost) = load_into_the_guard(&lab, &db).await;
    until_write(&db, &former, "ok", "FL002").await;
    lab.until_event("FailoverRecovered", "db").await;
    lab.until("a", "Enforced", is_enforced).await;

    let next = take(&lab, &db, "k").await;
    assert!(epoch_of(&next) > epoch_of(&lost), "{next}");
    assert_eq!(write(&db, &next).await, "ok");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_guard_is_awaited_until_a_dump_or_a_recovery_brings_it() {
    let (lab, db) = (Lab::new().await, Db::new().await);
    let operator = keys::start(&lab, &db, keys::keyed_lock(), rarely_proven(&db, "Enforce")).await;
    lab.until("a", "Enforced", is_enforced).await;
    let former = take(&lab, &db, "k").await;
    let dump = tempfile::NamedTempFile::new().unwrap();
    let path = dump.path().display();
    shell(&db, &format!("pg_dump --file={path} \"$URL\""));

    let until_awaited = async || {
        let is_awaiting = |boundary: Option<&WriteBoundary>| {
            let mut problems = boundary
                .into_iter()
                .flat_map(|boundary| &boundary.status)
                .flat_map(|status| &status.problems);
            problems.any(|problem| problem.reason == "AwaitingRestore")
        };
        lab.until_boundary("db", "AwaitingRestore", is_awaiting)
            .await;
        lab.until("a", "Unproven", |status| {
            status.verdict == Some(Verdict::Unproven)
        })
        .await;
    };
    db.drop_guards().await;
    text(&db.admin, "drop table t").await;
    until_awaited().await;
    assert!(
        lab.fencedlock(&["status", "a"])
            .contains("waiting for a restore")
    );

    // Neither another operator, a revocation nor a floor from Git installs the guard, or the load would fail.
    operator.stop().await;
    let _operator = lab.operator_with_short_timers().await;
    assert_eq!(revoke(&lab, &[]).0, 1);
    let floor = Patch::Merge(json!({"spec": {"epochFloor": 50_000_000}}));
    let locks = lab.locks();
    locks
        .patch("a", &PatchParams::default(), &floor)
        .await
        .unwrap();
    assert_eq!(drill(&lab, &[]).0, 1);
    shell(
        &db,
        &format!("psql -X --set=ON_ERROR_STOP=1 --file={path} \"$URL\""),
    );
    assert_eq!(write(&db, &former).await, "FL002");
    lab.until("a", "Enforced", is_enforced).await;

    let second = take(&lab, &db, "k").await;
    db.drop_guards().await;
    until_awaited().await;
    let (code, output) = recover(&lab, &["--yes"]);
    assert_eq!(code, 0, "{output}");

    let third = take(&lab, &db, "k").await;
    assert!(epoch_of(&third) > epoch_of(&second), "{third}");
    assert_eq!(
        [write(&db, &second).await, write(&db, &third).await],
        ["FL002", "ok"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_that_no_status_shows_is_revoked_beside_an_unrelated_fault() {
    let (lab, db) = (Lab::new().await, Db::new().await);
    let _operator = keys::start(
        &lab,
        &db,
        external_lock("Ordered", &["db"]),
        rarely_proven(&db, "Enforce"),
    )
    .await;
    lab.until("a", "Enforced", is_enforced).await;

    let writers = json!({"postgres": {"writerRoles": [db.writer, "not_created_yet"]}});
    lab.patch_boundary("db", writers).await;
    lab.until("a", "Unproven", |status| {
        status.verdict == Some(Verdict::Unproven)
    })
    .await;
    let take = format!(
        "select fencedlock.take('{}/a', 0, 5000, 'x')",
        lab.namespace
    );
    let claim = text(&db.session(&db.writer).await, &take).await;
    assert_eq!(write(&db, &claim).await, "ok");

    let (code, output, errors) = revoke(&lab, &[]);
    assert!(
        code == 1 && output.contains("which took epoch 5000"),
        "{output}{errors}"
    );
    assert_eq!(write(&db, &claim).await, "FL002");
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_loss_in_mode_observe_is_recovered_at_the_switch_to_enforce() {
        let (lab, db) = (Lab::new().await, Db::new().await);
        let _operator =
            keys::start(&lab, &db, keys::keyed_lock(), rarely_proven(&db, "Observe")).await;
        lab.until("a", "Observing", |status| {
            status.reason.as_deref() == Some("Observing")
        })
        .await;
        until(
            &db.admin,
            "select to_regnamespace('fencedlock') is not null",
            "t",
        )
        .await;

        let (former, _) = load_into_the_guard(&lab, &db).await;
        let is_pending = |boundary: Option<&WriteBoundary>| {
            boundary
                .and_then(|boundary| {
                    boundary
                        .status
                        .as_ref()?
                        .replication
                        .as_ref()?
                        .recovery
                        .as_ref()
                })
                .is_some()
        };
        lab.until_boundary("db", "a pending recovery", is_pending)
            .await;
        assert_eq!(events(&lab, "reason=FailoverRecovered").await, [""; 0]);

        lab.patch_boundary("db", json!({"mode": "Enforce"})).await;
        lab.until_event("FailoverRecovered", "db").await;
        lab.until("a", "Enforced", is_enforced).await;
        assert_eq!(write(&db, &former).await, "FL002");
    }
}

//! What the operator remembers about standbys and promotions, with a real PostgreSQL standby.

use fencedlock_core::api::{FencedLockStatus, StandbyState, Verdict, WriteBoundary};
use fencedlock_lab::{Lab, RunningOperator, lease::acquired_at};
use fencedlock_test_servers::postgres::{Db, Server, connect, sqlstate, text, until};
use fencedlock_testkit::eventually;
use k8s_openapi::api::core::v1::{Event, Secret};
use kube::{
    Api,
    api::{ListParams, Patch, PatchParams},
};
use serde_json::json;

use crate::{
    keys,
    postgres::{boundary, enforced},
};

const UPDATE: &str = "update t set v = v";

/// Starts a standby, and returns its port.
fn start_standby(server: &Server) -> u16 {
    let ready = server.command(&format!("standby {}", server.dir.join("standby").display()));
    ready.strip_prefix("ready ").unwrap().parse().unwrap()
}

async fn set(url: &str, setting: &str, value: &str) {
    let admin = connect(url).await;
    text(&admin, &format!("alter system set {setting} = '{value}'")).await;
    text(&admin, "select pg_reload_conf()").await;
}

fn url_at(db: &Db, port: u16, role: &str) -> String {
    db.url(role)
        .replace(&format!(":{}/", db.port), &format!(":{port}/"))
}

/// Requests proofs until the status has these standbys, on the timeline with this number.
async fn until_standbys(lab: &Lab, timeline: u8, expected: &[StandbyState]) {
    let api = Api::<WriteBoundary>::namespaced(lab.admin.clone(), &lab.namespace);
    eventually(
        &format!("standbys {expected:?} on timeline {timeline}"),
        async || {
            let boundary = api.get("db").await.unwrap();
            let known = boundary
                .status
                .clone()
                .unwrap_or_default()
                .replication
                .clone()
                .unwrap_or_default();
            let is_on_timeline = known
                .server
                .as_ref()
                .is_some_and(|id| id.ends_with(&timeline.to_string()));
            if is_on_timeline
                && known
                    .standbys
                    .iter()
                    .map(|standby| &standby.state)
                    .eq(expected)
            {
                return Ok(());
            }
            let answered = boundary
                .status
                .as_ref()
                .and_then(|status| status.drill.as_ref());
            if boundary.asked_drill() == answered.map(|drill| drill.request.as_str()) {
                let request = json!({"fencedlock.dev/drill": boundary.metadata.resource_version});
                let patch = Patch::Merge(json!({"metadata": {"annotations": request}}));
                api.patch("db", &PatchParams::default(), &patch)
                    .await
                    .unwrap();
            }
            Err(known)
        },
    )
    .await;
}

async fn promote(lab: &Lab, server: &Server, db: &Db, port: u16) {
    server.command("promote");
    point_operator_at(lab, db, port).await;
}

async fn point_operator_at(lab: &Lab, db: &Db, port: u16) {
    let patch = Patch::Merge(json!({"stringData": {"url": url_at(db, port, &db.operator)}}));
    let secrets = Api::<Secret>::namespaced(lab.admin.clone(), &lab.namespace);
    secrets
        .patch("db", &PatchParams::default(), &patch)
        .await
        .unwrap();
}

async fn until_reason(lab: &Lab, reason: &str) {
    lab.until("a", reason, |status| {
        status.reason.as_deref() == Some(reason)
    })
    .await;
}

fn is_enforced(status: &FencedLockStatus) -> bool {
    status.verdict == Some(Verdict::Enforced)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_standby_is_remembered_and_the_owner_of_a_lease_continues_after_its_promotion() {
    let (lab, server) = (Lab::new().await, Server::start("lost-standby", &[]));
    let db = Db::on(&server).await;
    let operator = enforced(&lab, &db).await;
    let port = start_standby(&server);
    until_standbys(&lab, 1, &[StandbyState::AtRisk]).await;

    // It disconnects while no operator runs, and so misses the next takeover.
    operator.stop().await;
    set(&url_at(&db, port, "postgres"), "primary_conninfo", "").await;
    let operator = lab.operator_with_defaults().await;
    until_standbys(&lab, 1, &[StandbyState::Missing]).await;
    lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until_active("a", 2, "y").await;
    until_reason(&lab, "LimitNotAccepted").await;
    let command = format!("fencedlock forget-standby a -n {}", lab.namespace);
    eventually(
        "the status to name the standby and the command",
        async || {
            let status =
                lab.fencedlock(&["status", "a"]) + &lab.fencedlock(&["status", "a", "--fixes"]);
            if status.contains("\"walreceiver\"") && status.contains(&command) {
                Ok(())
            } else {
                Err(status)
            }
        },
    )
    .await;
    assert_eq!(
        lab.fencedlock(&["forget-standby", "a"]),
        "write boundary \"db\": forgot standby \"walreceiver\"\n"
    );
    lab.until("a", "Enforced", is_enforced).await;
    assert!(
        lab.fencedlock(&["forget-standby", "a"])
            .contains("no standby is missing")
    );

    // The standby has the fence of the first owner.
    promote(&lab, &server, &db, port).await;
    until_standbys(&lab, 2, &[]).await;
    lab.until_event("FailoverRecovered", "db").await;
    let promoted = Db { port, ..db };
    let current = promoted.session_with_claim(&lab.claim(2, "y")).await;
    eventually("the owner to continue", async || {
        sqlstate(&current, UPDATE).await == "ok"
    })
    .await;
    let former = promoted.session_with_claim(&lab.claim(1, "x")).await;
    assert_eq!(sqlstate(&former, UPDATE).await, "FL002");

    let lock = lab.until("a", "Enforced", is_enforced).await;
    assert_eq!(lock.metadata.generation, Some(1));
    operator.stop().await;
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

async fn write(db: &Db, claim: &str) -> String {
    sqlstate(&db.session_with_claim(claim).await, UPDATE).await
}

async fn events(lab: &Lab, reason: &str) -> usize {
    let api = Api::<Event>::namespaced(lab.admin.clone(), &lab.namespace);
    let events = api
        .list(&ListParams::default().fields(&format!("reason={reason}")))
        .await;
    events.unwrap().items.len()
}

/// A lock with keys that is `Enforced` with a synchronous standby. Returns the standby's port.
async fn keys_with_standby(lab: &Lab, server: &Server, db: &Db) -> (RunningOperator, u16) {
    let operator = keys::start(lab, db, keys::keyed_lock(), boundary(db, "Enforce")).await;
    lab.until("a", "Enforced", is_enforced).await;

    let port = start_standby(server);
    set(
        &db.url("postgres"),
        "synchronous_standby_names",
        "walreceiver",
    )
    .await;
    until_standbys(lab, 1, &[StandbyState::Safe]).await;
    lab.until("a", "Enforced", is_enforced).await;
    (operator, port)
}

async fn until_proven_on(lab: &Lab, timeline: &str) {
    let is_proven_there = |boundary: Option<&WriteBoundary>| {
        let proof = boundary.and_then(|boundary| boundary.status.as_ref()?.proof.as_ref());
        proof.is_some_and(|proof| proof.server.contains(timeline))
    };
    lab.until_boundary("db", "a proof on the promoted standby", is_proven_there)
        .await;
    lab.until("a", "Enforced", is_enforced).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_claim_outlasts_a_crash_and_a_synchronous_failover() {
    let (lab, server) = (Lab::new().await, Server::start("safe-standby", &[]));
    let db = Db::on(&server).await;
    let (_operator, port) = keys_with_standby(&lab, &server, &db).await;
    let (former, owner) = (take(&lab, &db, "k").await, take(&lab, &db, "k").await);

    server.command("crash");
    assert_eq!(write(&db, &owner).await, "ok");
    // The operator must have seen the standby again.
    until(
        &connect(&db.url("postgres")).await,
        "select count(*) from pg_stat_replication where sync_state = 'sync'",
        "1",
    )
    .await;
    lab.fencedlock(&["drill", "a"]);
    promote(&lab, &server, &db, port).await;
    until_proven_on(&lab, "timeline 00000002").await;

    let promoted = Db { port, ..db };
    assert_eq!(write(&promoted, &owner).await, "ok");
    assert_eq!(write(&promoted, &former).await, "FL002");
    assert_eq!(events(&lab, "FailoverRecovered").await, 0);
}

/// The standby has the same name and the next timeline, and later takes hide that its epochs went back. Only its position tells.
#[tokio::test(flavor = "multi_thread")]
async fn the_operator_voids_the_claims_that_a_lagging_server_brings_back() {
    let (lab, server) = (Lab::new().await, Server::start("lagging-standby", &[]));
    let db = Db::on(&server).await;
    let (_operator, port) = keys_with_standby(&lab, &server, &db).await;
    let former = take(&lab, &db, "k").await;

    set(&url_at(&db, port, "postgres"), "primary_conninfo", "").await;
    until(&db.admin, "select count(*) from pg_stat_replication", "0").await;
    set(&db.url("postgres"), "synchronous_standby_names", "").await;
    until_standbys(&lab, 1, &[]).await;
    lab.until("a", "Enforced", is_enforced).await;
    let lost = take(&lab, &db, "k").await;

    server.command("promote");
    let promoted = Db { port, ..db };
    take(&lab, &promoted, "another key").await;
    assert_eq!(
        write(&promoted, &former).await,
        "ok",
        "the operator has not seen this server yet"
    );
    point_operator_at(&lab, &promoted, port).await;
    lab.until_event("FailoverRecovered", "db").await;
    until_proven_on(&lab, "timeline 00000002").await;

    for claim in [&former, &lost] {
        assert_eq!(write(&promoted, claim).await, "FL002");
    }
    let next = take(&lab, &promoted, "k").await;
    let epoch: u64 = next.split(['=', '@']).nth(1).unwrap().parse().unwrap();
    assert!(epoch > 1_000_000, "{next}");
    assert_eq!(write(&promoted, &next).await, "ok");
    let lock = lab.locks().get("a").await.unwrap();
    assert_eq!(
        (
            lock.metadata.generation,
            events(&lab, "FailoverRecovered").await
        ),
        (Some(1), 1)
    );

    // Each higher floor still voids the claims, although the epochs are far above it.
    let floor = Patch::Merge(json!({"spec": {"epochFloor": 1}}));
    lab.locks()
        .patch("a", &PatchParams::default(), &floor)
        .await
        .unwrap();
    eventually("the floor to be applied", async || {
        write(&promoted, &next).await == "FL002"
    })
    .await;

    let last = take(&lab, &promoted, "k").await;
    let output = lab.fencedlock(&["recover", "--all", "--yes"]);
    assert!(output.contains("All locks are recovered"), "{output}");
    assert_eq!(output.matches("Start the writers").count(), 1, "{output}");
    assert_eq!(write(&promoted, &last).await, "FL002");

    let mistyped = std::process::Command::new(fencedlock_testkit::program())
        .args(["recover", "--all", "--yes", "--namespace", "mistyped"])
        .env("KUBECONFIG", &lab.plane.kubeconfig)
        .output()
        .unwrap();
    assert_eq!(mistyped.status.code(), Some(2), "{mistyped:?}");
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_loss_in_mode_observe_is_recovered_at_the_switch_to_enforce() {
        let (lab, server) = (Lab::new().await, Server::start("observed-standby", &[]));
        let db = Db::on(&server).await;
        let _operator = keys::start(&lab, &db, keys::keyed_lock(), boundary(&db, "Observe")).await;
        let port = start_standby(&server);
        until_standbys(&lab, 1, &[StandbyState::AtRisk]).await;
        let former = take(&lab, &db, "k").await;
        let replayed =
            "select count(*) from pg_stat_replication where replay_lsn = pg_current_wal_lsn()";
        until(&db.admin, replayed, "1").await;

        // The status records an epoch that the standby lacks.
        set(&url_at(&db, port, "postgres"), "primary_conninfo", "").await;
        until(&db.admin, "select count(*) from pg_stat_replication", "0").await;
        take(&lab, &db, "k").await;
        until_standbys(&lab, 1, &[StandbyState::Missing]).await;
        lab.fencedlock(&["forget-standby", "a"]);

        promote(&lab, &server, &db, port).await;
        until_standbys(&lab, 2, &[]).await;
        assert_eq!(events(&lab, "FailoverRecovered").await, 0);

        lab.patch_boundary("db", json!({"mode": "Enforce"})).await;
        lab.until_event("FailoverRecovered", "db").await;
        until_proven_on(&lab, "timeline 00000002").await;
        assert_eq!(write(&Db { port, ..db }, &former).await, "FL002");
    }
}

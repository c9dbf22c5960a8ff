//! What the operator remembers about standbys and promotions, with a real PostgreSQL standby.

use fencedlock::api::{Extended, FencedLockStatus, StandbyState, Verdict, WriteBoundary};
use fencedlock_lab::{Lab, lease::acquired_at};
use fencedlock_test_servers::postgres::{Db, Server, connect, sqlstate, text};
use fencedlock_testkit::eventually;
use k8s_openapi::api::core::v1::Secret;
use kube::{
    Api,
    api::{Patch, PatchParams},
};
use serde_json::json;

use crate::{postgres::enforced, recover::recover};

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

/// Requests examinations until the status has these standbys, on the timeline with this number.
async fn until_standbys(lab: &Lab, timeline: u8, expected: &[StandbyState]) {
    let api = Api::<Extended<WriteBoundary>>::namespaced(lab.admin.clone(), &lab.namespace);
    eventually(
        &format!("standbys {expected:?} on timeline {timeline}"),
        async || {
            let boundary = api.get("db").await.unwrap();
            let known = boundary
                .additions
                .status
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
async fn a_lost_standby_and_its_promotion_each_need_a_command() {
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

    promote(&lab, &server, &db, port).await;
    until_standbys(&lab, 2, &[]).await;
    until_reason(&lab, "RecoveryRequired").await;
    // Neither a restart nor a changed spec clears it, and the next owner can work meanwhile.
    operator.stop().await;
    lab.patience("3s").await;
    let _operator = lab.operator_with_defaults().await;
    lab.lease("a").put(Some("z"), Some(2), acquired_at(2)).await;
    lab.until_active("a", 3, "z").await;
    let promoted = Db { port, ..db };
    assert_eq!(
        sqlstate(
            &promoted.session_with_claim(&lab.claim(3, "z")).await,
            "update t set v = v"
        )
        .await,
        "ok"
    );
    let is_proven_again = |boundary: Option<&WriteBoundary>| {
        let generation =
            |boundary: &WriteBoundary| boundary.status.as_ref()?.proof.as_ref()?.generation;
        boundary.is_some_and(|boundary| generation(boundary) == boundary.metadata.generation)
    };
    let boundary = lab
        .until_boundary("db", "a proof of the changed spec", is_proven_again)
        .await;
    assert_eq!(
        boundary.status.unwrap().reason.as_deref(),
        Some("RecoveryRequired")
    );
    let (code, output) = recover(&lab, &["--yes"]);
    assert_eq!(code, 0, "{output}");
    lab.until("a", "Enforced", is_enforced).await;
}

#[tokio::test]
async fn a_restart_and_a_synchronous_failover_need_no_command() {
    let (lab, server) = (Lab::new().await, Server::start("safe-standby", &[]));
    let db = Db::on(&server).await;
    let _operator = enforced(&lab, &db).await;
    server.command("crash");
    let port = start_standby(&server);
    set(
        &db.url("postgres"),
        "synchronous_standby_names",
        "walreceiver",
    )
    .await;
    until_standbys(&lab, 1, &[StandbyState::Safe]).await;
    lab.until("a", "Enforced", is_enforced).await;

    promote(&lab, &server, &db, port).await;
    until_standbys(&lab, 2, &[]).await;
    let is_proven_there = |boundary: Option<&WriteBoundary>| {
        let proof = boundary.and_then(|boundary| boundary.status.as_ref()?.proof.as_ref());
        proof.is_some_and(|proof| proof.server.contains("timeline 00000002"))
    };
    let boundary = lab
        .until_boundary("db", "a proof on the promoted standby", is_proven_there)
        .await;
    assert_eq!(
        boundary.status.unwrap().reason.as_deref(),
        Some("AllProbesPassed")
    );
    lab.until("a", "Enforced", is_enforced).await;
}

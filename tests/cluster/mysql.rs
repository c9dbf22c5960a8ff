//! MySQL with a real operator, the command-line client as the worker, and the administrator's commands.

use fencedlock_core::api::{BoundaryVerdict, Verdict, WriteBoundary};
use fencedlock_lab::{Lab, RunningOperator};
use fencedlock_test_servers::mysql::{INSERT, NO_CLAIM, NOT_OWNER, OK, Server, boundary, shared};
use fencedlock_testkit::eventually;
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, api::PostParams};
use serde_json::{Value, json};

use crate::{postgres::critical_lock, recover::recover, revoke::revoke, worker::start_worker};

pub async fn start(lab: &Lab, server: &Server, lock: Value, boundary: &Value) -> RunningOperator {
    let secret = json!({"metadata": {"name": "mysql"}, "stringData": {"url": server.url("fencedlock"), "password": "fencedlock"}});
    let secrets = Api::<Secret>::namespaced(lab.admin.clone(), &lab.namespace);
    secrets
        .create(
            &PostParams::default(),
            &serde_json::from_value(secret).unwrap(),
        )
        .await
        .unwrap();
    lab.bind_secrets().await;
    let operator = lab.operator_with_short_timers().await;
    lab.declare_spec("a", lock).await;
    lab.declare_boundary("db", boundary["spec"].clone()).await;
    operator
}

async fn until_reason(lab: &Lab, verdict: BoundaryVerdict, reason: &str) -> String {
    let matches = |boundary: Option<&WriteBoundary>| {
        let status = boundary.and_then(|boundary| boundary.status.as_ref());
        status.is_some_and(|status| {
            status.verdict == Some(verdict) && status.reason.as_deref() == Some(reason)
        })
    };
    json!(lab.until_boundary("db", reason, matches).await.status).to_string()
}

async fn until_enforced(lab: &Lab) {
    lab.until("a", "Enforced", |status| {
        status.verdict == Some(Verdict::Enforced)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unmodified_client_is_fenced_from_observe_to_recovery() {
    let lab = Lab::new().await;
    let server = Server::new();
    server.sql("alter table app.t engine = MyISAM; create table app.log (n int)");
    let _operator = start(
        &lab,
        &server,
        critical_lock(),
        &boundary("Observe", json!({})),
    )
    .await;
    assert!(
        until_reason(&lab, BoundaryVerdict::Invalid, "NotSupported")
            .await
            .contains("MyISAM")
    );
    server.sql("alter table app.t engine = InnoDB");
    until_reason(&lab, BoundaryVerdict::Unproven, "Observing").await;
    lab.patch_boundary("db", json!({"mode": "Enforce"})).await;
    let status = until_reason(&lab, BoundaryVerdict::Unproven, "LimitNotAccepted").await;
    assert!(status.contains("can still write app.log:"), "{status}");
    lab.patch_boundary(
        "db",
        json!({"harmlessWrites": [{"target": "app.log", "reason": "a log"}]}),
    )
    .await;
    until_reason(&lab, BoundaryVerdict::Proven, "AllProbesPassed").await;

    let write = format!(
        "mariadb -h 127.0.0.1 -P {} -u worker -pworker -e \"{INSERT}\"",
        server.port
    );
    let is_fresh = write.replace(INSERT, "select @fencedlock_fresh_claim = @fencedlock_claim");
    let script = format!(
        "{is_fresh} -N | grep -qx 1 && {write} && echo written; while {write} 2> /dev/null; do sleep 0.2; done; {write} 2>&1 | grep -o FL002; exec sleep 1000"
    );
    let mut first = start_worker(&lab, "worker-a", &[], &script, &[]);
    assert_eq!(first.line(), "written");
    until_enforced(&lab).await;
    first.signal("STOP");
    lab.lease("a").expire().await;
    let mut second = start_worker(&lab, "worker-b", &[], &script, &[]);
    assert_eq!([second.line(), first.line()], ["written", "FL002"]);
    first.signal("CONT");
    assert_eq!(first.code(), 123);
    lab.until_event("FormerOwnerRefused", "a").await;
    assert!(
        !lab.fencedlock(&["status", "a"])
            .contains("WritesWithoutClaim"),
        "neither it nor a probe lacks a claim"
    );
    assert_eq!(server.session("worker").await.code(INSERT).await, NO_CLAIM);
    assert!(
        lab.until_problem("WritesWithoutClaim")
            .await
            .contains("1 write without a claim")
    );

    let (code, printed) = recover(&lab, &["--yes"]);
    assert!(
        code == 0 && printed.contains("yes, proven"),
        "{code} {printed}"
    );
    assert_eq!(second.code(), 123);
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn keys_on_a_shared_schema_survive_a_drill_a_revocation_and_a_table_swap() {
        let lab = Lab::new().await;
        let server = Server::new();
        let mut lock = critical_lock();
        lock["coordinator"] = json!({"external": {"system": "Redis", "token": "RandomOwnerId", "epochs": "Database"}});
        let mut declared = shared("Enforce", "*");
        declared["spec"]["mysql"]
            .as_object_mut()
            .unwrap()
            .remove("connection");
        declared["spec"]["connection"] = json!({"secretName": "mysql", "host": "127.0.0.1", "port": server.port,
            "user": "fencedlock", "passwordKey": "password", "tls": {"mode": "Disable"}});
        let _operator = start(&lab, &server, lock, &declared).await;
        until_reason(&lab, BoundaryVerdict::Unproven, "NoClaimSeen").await;
        let mut worker = server.session("worker").await;
        let ticket = worker
            .text(&format!("call fencedlock.ticket('{}/a')", lab.namespace))
            .await;
        let claim = worker
            .text(&format!(
                "call fencedlock.take_key('{}/a', {ticket}, '42')",
                lab.namespace
            ))
            .await;
        worker.claim(&claim).await;
        assert_eq!(worker.code(INSERT).await, OK);
        until_enforced(&lab).await;
        eventually("a drill to pass", async || {
            lab.fencedlock(&["drill", "a"]).contains("\nPassed")
        })
        .await;

        let (code, printed, errors) = revoke(&lab, &[]);
        assert!(
            code == 0 && printed.contains("yes, proven"),
            "{printed} {errors}"
        );
        assert_eq!(worker.code(INSERT).await, NOT_OWNER);

        server.sql(
            "create table app.new like app.t; rename table app.t to app.old, app.new to app.t",
        );
        eventually("the new table to be guarded", async || {
            worker.code(INSERT).await == NOT_OWNER
        })
        .await;
        until_enforced(&lab).await;
    }
}

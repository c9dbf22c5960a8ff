//! The status describes the present: outages, owners that stopped renewing, privileges and missing claims.

use std::net::SocketAddr;

use fencedlock_core::api::{
    BoundaryVerdict, FencedLock, Verdict, WriteBoundary, conditions::lock as on,
};
use fencedlock_lab::{
    Lab, RunningOperator, condition, has_condition, is_active, lease::acquired_at,
};
use fencedlock_test_servers::{
    mysql as mysql_server,
    postgres::{Db, sqlstate},
    redis as redis_server,
};
use fencedlock_testkit::{eventually, proxy::Proxy};
use k8s_openapi::{api::core::v1::Secret, jiff::SignedDuration};
use kube::{Api, api::PostParams};
use serde_json::{Value, json};

use crate::{
    postgres::{boundary, critical_lock, enforced},
    serving,
};

/// Removes the tests' short proof interval, so that only a poll can notice a change in time.
fn with_default_schedule(mut spec: Value) -> Value {
    spec.as_object_mut().unwrap().remove("proof");
    spec
}

/// Declares lock `a` with boundary `db`, whose Secret has `url`, and starts the operator.
async fn start(lab: &Lab, secret: &str, url: &str, spec: Value) -> RunningOperator {
    let secret = json!({"metadata": {"name": secret}, "stringData": {"url": url}});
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
    lab.declare_spec("a", critical_lock()).await;
    lab.declare_boundary("db", with_default_schedule(spec))
        .await;
    operator
}

async fn until_reason(lab: &Lab, verdict: Verdict, reason: &str) -> FencedLock {
    lab.until("a", reason, |s| {
        s.verdict == Some(verdict) && s.reason.as_deref() == Some(reason)
    })
    .await
}

async fn extended_boundary(lab: &Lab) -> WriteBoundary {
    Api::namespaced(lab.admin.clone(), &lab.namespace)
        .get("db")
        .await
        .unwrap()
}

/// Puts a proxy before the store at `url`, and interrupts it with `cut`.
async fn outage_is_reported(secret: &str, url: &str, spec: Value, cut: fn(&Proxy, bool)) {
    let lab = Lab::new().await;
    let address = url
        .split('@')
        .nth(1)
        .unwrap()
        .split(['/', '?'])
        .next()
        .unwrap();
    let proxy = Proxy::to(address.parse::<SocketAddr>().unwrap()).await;
    let gauge = format!("fencedlock_boundaries_unreachable{{type={}}}", spec["type"]);
    let operator = start(
        &lab,
        secret,
        &url.replace(address, &proxy.address.to_string()),
        spec,
    )
    .await;
    until_reason(&lab, Verdict::Enforced, "AllBoundariesProven").await;
    lab.until_condition("a", on::REACHABLE, "True", "StoreAnswers")
        .await;

    cut(&proxy, true);
    let lock = lab
        .until("a", "an outage", |s| {
            has_condition(s, on::REACHABLE, "False", "StoreUnreachable")
        })
        .await;
    assert!(
        condition(&lock, on::REACHABLE)
            .message
            .starts_with("write boundary \"db\": the store does not")
    );
    assert_eq!(
        lock.status.unwrap().verdict,
        Some(Verdict::Enforced),
        "the proof lasts until maxAge"
    );
    lab.until_event("StoreUnreachable", "a").await;
    lab.until_problem("StoreUnreachable").await;
    serving::until(&operator, "/metrics", |_, text| {
        text.contains(&format!("{gauge} 1"))
    })
    .await;

    cut(&proxy, false);
    lab.until_event("StoreAnswers", "a").await;
    serving::until(&operator, "/metrics", |_, text| {
        text.contains(&format!("{gauge} 0"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_postgres_server_that_hangs_is_reported() {
    let db = Db::new().await;
    outage_is_reported(
        "db",
        &db.url(&db.operator),
        boundary(&db, "Enforce"),
        Proxy::hold,
    )
    .await;
}

#[tokio::test]
async fn a_holder_that_stops_renewing_is_reported_and_keeps_its_grant() {
    let lab = Lab::new().await;
    let operator = lab.operator().await;
    lab.declare("a", "EfficiencyOnly").await;
    let lease = lab.lease("a");
    let spec = lease.put(Some("x"), Some(0), acquired_at(0)).await.spec;
    let active = lab.until_active("a", 1, "x").await;
    assert_eq!(condition(&active, on::LEASE_RENEWED).status, "True");

    lease.shorten().await;
    let stopped = lab
        .until_condition("a", on::LEASE_RENEWED, "False", "RenewalsStopped")
        .await;
    lab.until_problem("RenewalsStopped").await;
    assert!(
        lab.until_event("RenewalsStopped", "a")
            .await
            .starts_with("\"x\" has not renewed")
    );

    // A new process has not watched the Lease for long enough, and must not call it renewed.
    operator.stop().await;
    lease.put_spec(spec).await;
    let operator = lab.operator().await;
    eventually("a reconcile", async || {
        operator.reconciles_of(&lab, "a") > 0
    })
    .await;
    lab.until_idle(&operator, "a").await;
    let lock = lab.locks().get("a").await.unwrap();
    assert_eq!(condition(&lock, on::LEASE_RENEWED), stopped);
    assert_eq!(lock.status.unwrap().grant, active.status.unwrap().grant);

    lease.renew().await;
    lab.until("a", "renewals", |s| {
        has_condition(s, on::LEASE_RENEWED, "True", "Renewing") && is_active(s, 1, "x")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_verdict_follows_privileges_and_has_a_deadline_only_while_it_is_good() {
    let (lab, db) = (Lab::new().await, Db::new().await);
    let _operator = start(&lab, "db", &db.url(&db.operator), boundary(&db, "Observe")).await;
    let locks = Api::<FencedLock>::namespaced(lab.admin.clone(), &lab.namespace);
    let valid_until = async || {
        locks
            .get("a")
            .await
            .unwrap()
            .status
            .clone()
            .unwrap_or_default()
            .valid_until
    };
    until_reason(&lab, Verdict::Unproven, "Observing").await;
    let first_check = eventually("a check", async || {
        extended_boundary(&lab)
            .await
            .status
            .clone()
            .unwrap_or_default()
            .checked_at
    })
    .await;

    db.admin
        .batch_execute(&format!("grant trigger on t to {}", db.writer))
        .await
        .unwrap();
    until_reason(&lab, Verdict::Unproven, "BypassFound").await;
    let has_bypass = |b: Option<&WriteBoundary>| {
        b.and_then(|b| b.status.as_ref()?.reason.as_deref()) == Some("BypassFound")
    };
    let status = lab
        .until_boundary("db", "BypassFound", has_bypass)
        .await
        .status
        .unwrap();
    assert_eq!(
        status.verdict,
        Some(BoundaryVerdict::Unproven),
        "mode Observe promises nothing"
    );
    assert!(
        extended_boundary(&lab)
            .await
            .status
            .clone()
            .unwrap_or_default()
            .checked_at
            .unwrap()
            > first_check
    );
    assert_eq!(valid_until().await, None);

    lab.patch_boundary("db", json!({"mode": "Enforce"})).await;
    until_reason(&lab, Verdict::Violated, "BoundaryViolated").await;
    db.admin
        .batch_execute(&format!("revoke trigger on t from {}", db.writer))
        .await
        .unwrap();
    until_reason(&lab, Verdict::Enforced, "AllBoundariesProven").await;
    let lock = locks.get("a").await.unwrap();
    let proven_at = lock.status.as_ref().unwrap().proven_at.as_ref().unwrap().0;
    assert_eq!(
        lock.status
            .clone()
            .unwrap_or_default()
            .valid_until
            .unwrap()
            .0,
        proven_at + SignedDuration::from_mins(15)
    );

    db.admin
        .batch_execute(&format!("grant trigger on t to {}", db.writer))
        .await
        .unwrap();
    until_reason(&lab, Verdict::Violated, "BoundaryViolated").await;
    assert_eq!(valid_until().await, None);
    assert!(
        lab.until_problem("BypassFound")
            .await
            .contains("REVOKE TRIGGER ON public.t FROM")
    );
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_mysql_server_that_refuses_connections_is_reported() {
        let server = mysql_server::Server::new();
        let spec = mysql_server::boundary("Enforce", json!({}))["spec"].take();
        outage_is_reported("mysql", &server.url("fencedlock"), spec, Proxy::refuse).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_redis_server_that_disappears_is_reported() {
        let server = redis_server::Server::new();
        outage_is_reported(
            "redis",
            &server.url("fencedlock", "op"),
            crate::redis::boundary("Enforce"),
            Proxy::refuse,
        )
        .await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn two_operators_without_an_election_count_each_refused_write_once() {
        let (lab, db) = (Lab::new().await, Db::new().await);
        let operators = [
            enforced(&lab, &db).await,
            lab.operator_with_defaults().await,
        ];
        let metric = async |operator, name: &str| -> u64 {
            let (_, text) = serving::get(operator, "/metrics").await;
            text.lines()
                .find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
                .unwrap_or(0)
        };
        let passed =
            r#"fencedlock_probes_total{type="Postgres",probe="StaleRefused",outcome="Passed"}"#;
        let until_both_have_examined = async || {
            let before = [
                metric(&operators[0], passed).await,
                metric(&operators[1], passed).await,
            ];
            for (operator, before) in operators.iter().zip(before) {
                eventually("an examination", async || {
                    metric(operator, passed).await > before
                })
                .await;
            }
        };
        until_both_have_examined().await;
        let unclaimed = db.session(&db.writer).await;
        for _ in 0..3 {
            assert_eq!(sqlstate(&unclaimed, "update t set v = v").await, "FL001");
        }
        let count = |b: Option<&WriteBoundary>| {
            b.and_then(|b| Some(b.status.as_ref()?.refused.as_ref()?.count))
        };
        lab.until_boundary("db", "three refusals", |b: Option<&WriteBoundary>| {
            count(b) >= Some(3)
        })
        .await;
        until_both_have_examined().await;
        assert_eq!(
            count(Some(&lab.boundaries().get("db").await.unwrap())),
            Some(3)
        );
        let rejected = r#"fencedlock_rejected_writes_total{type="Postgres"}"#;
        assert_eq!(
            metric(&operators[0], rejected).await + metric(&operators[1], rejected).await,
            3
        );
        let events = lab
            .plane
            .kubectl(&["get", "events", "-n", &lab.namespace], "");
        assert!(!events.contains("FenceRolledBack"), "{events}");
    }
}

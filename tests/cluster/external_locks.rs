//! Locks outside Kubernetes, with a real operator and database. Owners take the fence themselves, or use a
//! Lease if their lock issues no fencing token.

use std::process::Command;

use fencedlock_core::api::{Fenced, FencedLockStatus, OwnerGrant, Verdict, conditions::lock as on};
use fencedlock_lab::{Lab, condition, lease::acquired_at};
use fencedlock_test_servers::postgres::{Db, sqlstate, text};
use fencedlock_testkit::tools::minor;
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};

use crate::{
    postgres::{boundary, critical_lock, enforced},
    recover::recover,
    revoke::revoke,
};

pub fn external_lock(token: &str, boundaries: &[&str]) -> Value {
    json!({
        "class": "CorrectnessCritical",
        "purpose": "p",
        "coordinator": {"external": {"system": "Hazelcast", "token": token}},
        "writeBoundaries": boundaries,
    })
}

pub fn is_owned(status: &FencedLockStatus, epoch: u64, holder: &str) -> bool {
    let owner = status
        .owner
        .as_ref()
        .filter(|owner| owner.grant == OwnerGrant::Active);
    status.epoch.map(|epoch| epoch.get()) == Some(epoch)
        && owner.is_some_and(|owner| owner.holder.as_deref() == Some(holder))
}

/// Covers the first proof through to a restored lock service, with the on-call commands.
#[tokio::test(flavor = "multi_thread")]
async fn worker_that_takes_the_fence_owns_the_lock() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    lab.share_secret(&db).await;
    let _operator = lab.operator_with_short_timers().await;
    lab.declare_boundary("db", boundary(&db, "Enforce")).await;
    lab.declare_spec("a", external_lock("Ordered", &["db"]))
        .await;
    let lock = lab
        .until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
        .await;
    let initial = condition(&lock, on::EPOCH_ACTIVE);
    assert!(
        initial.reason == "NotTaken"
            && initial
                .message
                .contains(&format!("fencedlock.take('{}/a'", lab.namespace)),
        "{initial:?}"
    );

    let app = db.session(&db.writer).await;
    let take = async |floor: u64, token: u64, holder: &str| {
        let stored_floor = text(
            &app,
            &format!("select fencedlock.floor('{}/a')", lab.namespace),
        )
        .await;
        assert_eq!(stored_floor, floor.to_string());
        text(
            &app,
            &format!(
                "select fencedlock.take('{}/a', {floor}, {token}, '{holder}')",
                lab.namespace
            ),
        )
        .await
    };
    let write = async |claim: &str| {
        sqlstate(&db.session_with_claim(claim).await, "update t set v = v").await
    };
    let first = take(0, 4_294_967_301, "x").await;
    assert_eq!(
        (first.clone(), write(&first).await),
        (lab.claim(4_294_967_301, "x"), "ok".to_owned())
    );
    let lock = lab
        .until("a", "its owner", |s| is_owned(s, 4_294_967_301, "x"))
        .await;
    assert_eq!(
        (
            condition(&lock, on::EPOCH_ACTIVE).reason,
            lock.status.unwrap().verdict
        ),
        ("TakenByOwner".into(), Some(Verdict::Enforced))
    );
    let mut status = Command::new(env!("CARGO_BIN_EXE_fencedlock"));
    let output = status
        .args(["status", "a", "--namespace", &lab.namespace])
        .env("KUBECONFIG", &lab.plane.kubeconfig)
        .output()
        .unwrap();
    let displayed = String::from_utf8(output.stdout).unwrap();
    assert!(
        displayed.contains("Grant:        epoch 4294967301, taken by \"x\"")
            && displayed.contains("Hazelcast (outside Kubernetes)"),
        "{displayed}"
    );

    let (code, printed, errors) = revoke(&lab, &[]);
    assert!(
        code == 0
            && printed.contains("revoking \"x\", which took epoch 4294967301")
            && printed.contains("yes, proven"),
        "{code} {printed} {errors}"
    );
    assert_eq!(write(&first).await, "FL002");
    let lock = lab.until("a", "nobody", |s| s.owner.is_none()).await;
    assert!(
        condition(&lock, on::EPOCH_ACTIVE)
            .message
            .contains("admits no writer (it loops on a stale plan)"),
        "{lock:?}"
    );
    let second = take(4_294_968_301, 4_294_967_302, "y").await;
    assert_eq!(write(&second).await, "ok");

    // After a restore, the lock service issues tokens that are too low.
    let (code, printed) = recover(&lab, &["--yes"]);
    assert!(
        code == 0
            && printed.contains("each reads the new floor")
            && printed.contains("yes, proven")
            && !printed.contains("reservation"),
        "{code} {printed}"
    );
    assert_eq!(write(&second).await, "FL002");
    let floor = text(
        &app,
        &format!("select fencedlock.floor('{}/a')", lab.namespace),
    )
    .await
    .parse()
    .unwrap();
    assert_eq!(write(&take(floor, 1, "z").await).await, "ok");
}

/// A PostgreSQL advisory lock issues no fencing token. A worker that also acquires a Lease is fenced even if
/// it does not notice that its connection broke.
#[tokio::test(flavor = "multi_thread")]
async fn a_lease_inside_an_advisory_lock_fences_its_owner() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    lab.share_secret(&db).await;
    let _operator = lab.operator_with_short_timers().await;
    lab.declare_boundary("db", boundary(&db, "Enforce")).await;
    lab.declare_spec("a", external_lock("None", &["db"])).await;
    let lock = lab
        .until("a", "Invalid", |s| s.verdict == Some(Verdict::Invalid))
        .await;
    let message = condition(&lock, on::COMPLIANT).message;
    assert!(
        message.contains("has no order")
            && message.contains("epochs: Database")
            && message.contains("also acquire a Lease while it holds"),
        "{message}"
    );

    // Apply the fix that the message suggests.
    lab.locks()
        .patch(
            "a",
            &PatchParams::default(),
            &Patch::Merge(
                json!({"spec": {"coordinator": {"external": null, "lease": {"name": "a"}}}}),
            ),
        )
        .await
        .unwrap();
    lab.until("a", "a Lease", |s| s.verdict != Some(Verdict::Invalid))
        .await;
    assert_eq!(
        critical_lock()["coordinator"],
        json!({"lease": {"name": "a"}})
    );
    let lock = "select pg_advisory_lock(7)";
    let first = db.session(&db.writer).await;
    text(&first, lock).await;
    let pid = text(&first, "select pg_backend_pid()").await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(1, "x")).await,
            "update t set v = 'x'"
        )
        .await,
        "ok"
    );
    // The first owner's connection breaks. The next worker gets the advisory lock, and then the expired
    // Lease.
    db.admin
        .batch_execute(&format!("select pg_terminate_backend({pid})"))
        .await
        .unwrap();
    let second = db.session(&db.writer).await;
    text(&second, lock).await;
    lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until_active("a", 2, "y").await;
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(1, "x")).await,
            "update t set v = 'late'"
        )
        .await,
        "FL002"
    );
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(2, "y")).await,
            "update t set v = 'y'"
        )
        .await,
        "ok"
    );
}

/// A lock with a revoked owner moves from a Lease to a lock service. One `fencedlock recover` locks out all
/// earlier owners.
#[tokio::test(flavor = "multi_thread")]
async fn a_lock_moves_from_a_lease_to_a_lock_service() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = enforced(&lab, &db).await;
    let (code, printed, errors) = revoke(&lab, &[]);
    assert_eq!(code, 0, "{printed} {errors}");
    lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until_active("a", 3, "y").await;
    revoke(&lab, &[]);
    let coordinator = json!({"spec": {"coordinator": {
        "lease": null,
        "external": {"system": "Hazelcast", "token": "Ordered"},
    }}});
    lab.locks()
        .patch("a", &PatchParams::default(), &Patch::Merge(coordinator))
        .await
        .unwrap();
    let (code, printed) = recover(&lab, &["--yes"]);
    assert!(
        code == 0 && printed.contains("yes, proven"),
        "{code} {printed}"
    );
    let app = db.session(&db.writer).await;
    let floor: u64 = text(
        &app,
        &format!("select fencedlock.floor('{}/a')", lab.namespace),
    )
    .await
    .parse()
    .unwrap();
    text(
        &app,
        &format!(
            "select fencedlock.take('{}/a', {floor}, 1, 'z')",
            lab.namespace
        ),
    )
    .await;
    let lock = lab
        .until("a", "its owner", |s| is_owned(s, floor + 1, "z"))
        .await;
    let terms = lock.status.unwrap().terms;
    let owners: Vec<_> = terms
        .iter()
        .map(|term| (term.epoch.get(), term.owner.as_deref()))
        .collect();
    let expected = [
        (floor + 1, Some("z")),
        (floor, None),
        (4, None),
        (3, Some("y")),
        (2, None),
        (1, Some("x")),
    ];
    assert_eq!(owners, expected, "the earlier terms are preserved");
    for old in [lab.claim(1, "x"), lab.claim(3, "y")] {
        assert_eq!(
            sqlstate(&db.session_with_claim(&old).await, "update t set v = 'old'").await,
            "FL002",
            "{old}"
        );
    }
}

/// After a full restart, a lock service counts from 1 again.
#[tokio::test(flavor = "multi_thread")]
async fn a_lock_that_admits_no_new_owner_is_blocked_and_unproven() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    lab.share_secret(&db).await;
    let _operator = lab.operator_with_short_timers().await;
    lab.declare_boundary("db", boundary(&db, "Enforce")).await;
    lab.declare_spec("a", external_lock("Ordered", &["db"]))
        .await;
    lab.until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
        .await;
    let app = db.session(&db.writer).await;
    let take = async |token: u64| {
        sqlstate(
            &app,
            &format!(
                "select fencedlock.take('{}/a', 0, {token}, 'x')",
                lab.namespace
            ),
        )
        .await
    };
    assert_eq!(take(50).await, "ok");
    for token in 1..=4 {
        assert_ne!(take(token).await, "ok");
    }
    let status = lab
        .until("a", "TakesRefused", |s| {
            s.reason.as_deref() == Some("TakesRefused")
        })
        .await
        .status
        .unwrap();
    assert_eq!(status.verdict, Some(Verdict::Unproven));
    assert_eq!(status.owner.unwrap().grant, OwnerGrant::Blocked);
    assert_eq!(take(51).await, "ok");
    lab.until("a", "Enforced again", |s| {
        is_owned(s, 51, "x") && s.verdict == Some(Verdict::Enforced)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_guard_starts_to_enforce_for_a_lock_that_can_have_no_owner() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    lab.share_secret(&db).await;
    let _operator = lab.operator_with_short_timers().await;
    let app = db.session(&db.writer).await;
    let write_after = async |message: &str| {
        let has_message = |b: Option<&fencedlock_core::api::WriteBoundary>| {
            b.and_then(|b| b.status.as_ref())
                .is_some_and(|s| s.conditions.iter().any(|c| c.message.contains(message)))
        };
        lab.until_boundary("db", message, has_message).await;
        sqlstate(&app, "update t set v = v").await
    };
    let set_coordinator = async |coordinator: Value| {
        lab.locks()
            .patch(
                "a",
                &PatchParams::default(),
                &Patch::Merge(json!({"spec": {"coordinator": coordinator}})),
            )
            .await
            .unwrap();
    };
    // Its name sorts first, so it is the older lock even within the same second.
    lab.declare("0-older", "EfficiencyOnly").await;
    lab.declare_boundary("db", boundary(&db, "Enforce")).await;
    assert_eq!(write_after("there is no FencedLock").await, "ok");
    lab.declare_spec("a", external_lock("RandomOwnerId", &["db"]))
        .await;
    assert_eq!(write_after("has an external coordinator").await, "ok");
    set_coordinator(json!({"external": null, "lease": {"name": "0-older"}})).await;
    assert_eq!(write_after("shares its Lease").await, "ok");

    lab.locks()
        .delete("0-older", &Default::default())
        .await
        .unwrap();
    assert_eq!(write_after("the last proof passed").await, "FL001");
    lab.locks().delete("a", &Default::default()).await.unwrap();
    assert_eq!(
        write_after("there is no FencedLock").await,
        "FL001",
        "a guard that enforces stays closed"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_whose_receivers_compare_no_token_needs_no_ordered_one() {
    let lab = Lab::new().await;
    let _operator = lab.operator_with_short_timers().await;
    lab.declare_spec("a", external_lock("RandomOwnerId", &["mail"]))
        .await;
    let receiver = json!({"lockRef": {"name": "a"}, "type": "External", "external": {"receiver": "the mail server"}});
    lab.declare_boundary("mail", receiver).await;

    // Field selectors for custom resources require Kubernetes 1.31.
    let assert_selected = |verdict: &str, expected: &str| {
        if minor() >= 31 {
            let selector = format!("--field-selector=status.verdict={verdict}");
            let arguments = ["get", "fl", "-o", "name", "-n", &lab.namespace, &selector];
            assert_eq!(lab.plane.kubectl(&arguments, "").trim(), expected);
        }
    };
    lab.until("a", "CannotEnforce", |status| {
        status.reason.as_deref() == Some("CannotEnforce")
    })
    .await;
    assert_selected("Unenforced", "fencedlock.fencedlock.dev/a");

    let acceptance = json!({"covers": ["CannotEnforce"], "acceptedBy": "mail-team", "reason": "a second mail is rare",
        "compensation": "support apologises", "expires": "2099-01-01T00:00:00Z"});
    lab.patch_boundary("mail", json!({"riskAcceptance": acceptance}))
        .await;
    let lock = lab
        .until("a", "RiskAccepted", |status| {
            status.verdict == Some(Verdict::RiskAccepted)
        })
        .await;
    assert_eq!(lock.status.unwrap().fenced, Some(Fenced::No));
    assert_selected("Unenforced", "");
}

mod extended {
    use super::*;

    /// A lock whose owner has taken one of two fences: the other one may admit a former owner.
    #[tokio::test(flavor = "multi_thread")]
    async fn untaken_fence_is_reported() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        let other = Db::new().await;
        lab.share_secret(&db).await;
        let _operator = lab.operator_with_short_timers().await;
        lab.declare_boundary("db", boundary(&db, "Enforce")).await;
        let mut second = boundary(&other, "Enforce");
        second["postgres"]["connection"]["secretKeyRef"]["key"] = "other".into();
        let secret = json!({"stringData": {"other": other.url(&other.operator)}});
        let secrets = kube::Api::<k8s_openapi::api::core::v1::Secret>::namespaced(
            lab.admin.clone(),
            &lab.namespace,
        );
        secrets
            .patch("db", &PatchParams::default(), &Patch::Merge(secret))
            .await
            .unwrap();
        lab.declare_boundary("other", second).await;
        lab.declare_spec("a", external_lock("Ordered", &["db", "other"]))
            .await;
        lab.until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
            .await;
        let take = async |db: &Db| {
            text(
                &db.session(&db.writer).await,
                &format!("select fencedlock.take('{}/a', 0, 7, 'x')", lab.namespace),
            )
            .await
        };
        take(&db).await;
        let partial = lab
            .until_condition("a", on::EPOCH_ACTIVE, "Unknown", "TakenInPart")
            .await;
        assert!(
            partial
                .message
                .contains("write boundary \"other\" is at no epoch"),
            "{}",
            partial.message
        );
        take(&other).await;
        let lock = lab.until("a", "its owner", |s| is_owned(s, 7, "x")).await;
        assert_eq!(
            lock.status.unwrap().boundary_summary.as_deref(),
            Some("2/2")
        );
    }
}

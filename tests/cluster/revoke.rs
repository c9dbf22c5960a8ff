//! `fencedlock revoke`: an owner that keeps renewing its Lease is fenced at every boundary that can refuse,
//! until a new term. It runs with the permissions in docs/revoke.md.

use std::{
    path::PathBuf,
    process::{Command, Output},
    sync::Arc,
};

use fencedlock_core::{
    api::{FencedLockStatus, Verdict, conditions::lock as on},
    epoch::{Epoch, recorded::GrantState},
};
use fencedlock_lab::{Lab, has_condition, lease::acquired_at};
use fencedlock_memory::{Behaviour, MemoryBackends};
use fencedlock_test_servers::postgres::{Db, sqlstate, text};
use serde_json::json;

use crate::{
    objects::{ObjectFixture, data, spec},
    postgres::{critical_lock, enforced, guarded, roll_back_fence},
    worker::start_worker,
};

/// Kubeconfig of an on-call user with the documented permissions.
fn on_call(lab: &Lab) -> PathBuf {
    lab.kubeconfig_of("on-call", || {
        let namespace = &lab.namespace;
        lab.plane.kubectl(
            &["create", "serviceaccount", "on-call", "-n", namespace],
            "",
        );
        let rule = [
            "--verb=get,list,watch,patch",
            "--resource=fencedlocks.fencedlock.dev,writeboundaries.fencedlock.dev",
        ];
        lab.plane.kubectl(
            &[&["create", "role", "revokes", "-n", namespace][..], &rule].concat(),
            "",
        );
        let user = format!("--serviceaccount={namespace}:on-call");
        lab.plane.kubectl(
            &[
                "create",
                "rolebinding",
                "revokes",
                "--role=revokes",
                &user,
                "-n",
                namespace,
            ],
            "",
        );
    })
}

/// Runs `fencedlock revoke`, and returns its exit code, standard output and standard error.
pub fn revoke(lab: &Lab, extra_args: &[&str]) -> (i32, String, String) {
    let Output {
        status,
        stdout,
        stderr,
    } = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args([
            "revoke",
            "a",
            "--namespace",
            &lab.namespace,
            "--reason",
            "it loops on a stale plan",
        ])
        .args(extra_args)
        .env("KUBECONFIG", on_call(lab))
        .output()
        .unwrap();
    (
        status.code().unwrap(),
        String::from_utf8(stdout).unwrap(),
        String::from_utf8(stderr).unwrap(),
    )
}

/// Whether a revocation with this epoch is active.
fn is_revoked_at(status: &FencedLockStatus, epoch: u64) -> bool {
    let is_this = |r: &fencedlock_core::epoch::revoke::RevocationStatus| {
        r.epoch.get() == epoch && r.state == GrantState::Active
    };
    status.grant.is_none() && status.revoked.as_ref().is_some_and(is_this)
}

pub fn memory_boundary(name: &str) -> serde_json::Value {
    json!({
        "lockRef": {"name": "a"},
        "type": "Postgres",
        "mode": "Enforce",
        "postgres": {
            "connection": {"secretKeyRef": {"name": name, "key": "url"}},
            "tables": [{"schema": "public", "name": name}],
        },
    })
}

/// The revoked owner stays fenced despite renewals, a new term is admitted, and each step is reported.
#[tokio::test(flavor = "multi_thread")]
async fn an_owner_that_renews_is_fenced_and_only_a_new_term_gets_in() {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    let db = backends.of(&lab.namespace, "db");
    let operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends))
        .await;
    lab.declare_boundary("db", memory_boundary("db")).await;
    lab.declare_spec("a", critical_lock()).await;
    let lease = lab.lease("a");
    // Revoking a lock without an owner fails with an explanation.
    lab.until("a", "a first status", |s| s.verdict.is_some())
        .await;
    let (code, _, output) = revoke(&lab, &[]);
    assert!(
        code == 2
            && output.contains("no owner has an epoch")
            && output.contains("there is no Lease \"a\""),
        "{code} {output}"
    );

    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    assert!(db.accepts(1, "x"));
    let (code, output, error) = revoke(&lab, &[]);
    assert_eq!(code, 0, "{output}{error}");
    assert!(
        output.contains("the term of \"x\"")
            && output.contains("epoch 2 admits no writer")
            && output.contains("yes, proven"),
        "{output}"
    );
    assert!(!db.accepts(1, "x") && !db.accepts(2, "x") && !db.accepts(2, ""));
    let lock = lab
        .until("a", "the revocation", |s| {
            is_revoked_at(s, 2) && has_condition(s, on::EPOCH_ACTIVE, "False", "Revoked")
        })
        .await;
    let status = lock.status.unwrap();
    assert_eq!(
        (status.epoch.map(Epoch::get), status.verdict),
        (Some(2), Some(Verdict::Enforced)),
        "the verdict is about the boundaries"
    );
    assert_eq!(status.boundaries[0].fence.map(Epoch::get), Some(2));
    assert!(
        lab.until_event("OwnerRevoked", "a")
            .await
            .contains("it loops on a stale plan")
    );
    lab.until_event("RevocationActive", "a").await;

    // Neither renewals nor removing `spec.revoke` readmit the owner. A second request reports that it is
    // already revoked.
    lease.renew().await;
    lab.plane.kubectl(
        &[
            "patch",
            "fencedlock",
            "a",
            "-n",
            &lab.namespace,
            "--type=json",
            "-p",
            r#"[{"op": "remove", "path": "/spec/revoke"}]"#,
        ],
        "",
    );
    lease.renew().await;
    lab.until_idle(&operator, "a").await;
    assert!(is_revoked_at(
        &lab.locks().get("a").await.unwrap().status.unwrap(),
        2
    ));
    let (code, output, _) = revoke(&lab, &[]);
    assert!(
        code == 0
            && output.contains("is already revoked, and is fenced again")
            && output.contains("epoch 3 admits no writer"),
        "{output}"
    );
    // The same owner is admitted again in a new term.
    lease.release().await;
    lab.until("a", "the release", |s| {
        has_condition(s, on::EPOCH_ACTIVE, "False", "Released")
    })
    .await;
    lease.put(Some("x"), Some(1), acquired_at(9)).await;
    let lock = lab.until_active("a", 4, "x").await;
    assert!(lock.status.unwrap().revoked.is_none() && db.accepts(4, "x"));
}

/// The database refuses the revoked owner's writes, and `fencedlock run` terminates its command.
#[tokio::test(flavor = "multi_thread")]
async fn the_database_refuses_a_revoked_owner() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = guarded(&lab, &db, "Enforce").await;
    lab.until("a", "a proof", |s| s.verdict == Some(Verdict::Enforced))
        .await;
    let mut owner = start_worker(
        &lab,
        "worker-a",
        &["--grace", "200ms"],
        "echo $FENCEDLOCK_EPOCH; while :; do sleep 0.05; done",
        &[],
    );
    assert_eq!(owner.line(), "1");
    let session = db.session_with_claim(&lab.claim(1, "worker-a")).await;
    assert_eq!(sqlstate(&session, "update t set v = 'mine'").await, "ok");
    // A transaction that already passed the guard is terminated after the `patience` timeout.
    let in_flight = db.session_with_claim(&lab.claim(1, "worker-a")).await;
    in_flight
        .batch_execute("begin; update t set v = 'under way'")
        .await
        .unwrap();
    let (code, output, error) = revoke(&lab, &[]);
    assert_eq!(code, 0, "{output}{error}");
    assert_eq!(sqlstate(&session, "update t set v = 'late'").await, "FL002");
    assert!(in_flight.batch_execute("commit").await.is_err());
    assert_eq!(
        text(&db.admin, "select string_agg(distinct v, ',') from t").await,
        "mine"
    );
    assert_eq!(owner.code(), 123, "it is stopped as if the Lease were lost");
    let mut again = start_worker(&lab, "worker-a", &[], "echo $FENCEDLOCK_EPOCH", &[]);
    assert_eq!((again.line().as_str(), again.code()), ("3", 0));
    let lease = lab.lease("a").api.get("a").await.unwrap();
    assert!(
        lease.metadata.labels.is_none(),
        "a worker's Lease must not have the operator's election label: {lease:?}"
    );
}

/// A database restore readmits the revoked owner, which the revocation's record does not reflect. Revoking
/// again fences it again. Boundaries with no observed refusal are reported.
#[tokio::test(flavor = "multi_thread")]
async fn revocation_can_be_repeated_after_a_restore() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let operator = enforced(&lab, &db).await;
    assert_eq!(revoke(&lab, &[]).0, 0);
    operator.stop().await;
    roll_back_fence(&db, 1, &lab.claim(1, "x")).await;
    let (code, _, output) = revoke(&lab, &["--timeout", "1s"]);
    assert!(
        code == 2 && output.contains("not fenced everywhere"),
        "no operator runs: {output}"
    );
    let _operator = lab.operator_with_defaults().await;
    let (code, output, error) = revoke(&lab, &[]);
    assert!(
        code == 0 && output.contains("yes, proven"),
        "{output}{error}"
    );
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(1, "x")).await,
            "update t set v = 'late'"
        )
        .await,
        "FL002"
    );
    // Mode Observe refuses nothing, and the command reports that.
    lab.plane.kubectl(
        &[
            "patch",
            "wb",
            "db",
            "-n",
            &lab.namespace,
            "--type=merge",
            "-p",
            r#"{"spec": {"mode": "Observe"}}"#,
        ],
        "",
    );
    let (_, output, _) = revoke(&lab, &[]);
    assert!(
        output.contains("Writes of the owner at \"db\" may take effect: ")
            && output.contains("only counts"),
        "{output}"
    );
}

/// The API server refuses a revoked pod's writes even while it holds the Lease.
#[tokio::test(flavor = "multi_thread")]
async fn the_api_server_refuses_a_revoked_owner() {
    let objects = ObjectFixture::new().await;
    let a = objects.worker("worker-a").await;
    let web = objects.web();
    let _operator = objects.start_operator();
    objects.declare(spec("PodIdentity")).await;
    let lease = objects.lab.lease("a");
    lease.put(Some("worker-a"), Some(0), acquired_at(0)).await;
    objects.lab.until_active("a", 1, "worker-a").await;
    assert_eq!(a.merge(&web, data("a")).await.status, 200);
    let (code, output, error) = revoke(&objects.lab, &[]);
    assert_eq!(code, 0, "{output}{error}");
    lease.renew().await;
    let refused = a.merge(&web, data("late")).await;
    assert!(
        refused.status == 403
            && refused
                .message
                .contains("epoch 2 of write boundary objects"),
        "{refused:?}"
    );
    objects
        .lab
        .until("a", "the revocation", |s| is_revoked_at(s, 2))
        .await;
}

mod extended {
    use super::*;

    /// An unreachable boundary is named in the error. The revocation completes once the boundary recovers.
    #[tokio::test(flavor = "multi_thread")]
    async fn blocked_revocation_names_the_boundary_and_completes_later() {
        let lab = Lab::new().await;
        let backends = MemoryBackends::default();
        let good = backends.of(&lab.namespace, "good");
        let bad = backends.of(&lab.namespace, "bad");
        let operator = lab
            .operator_with(&[&lab.namespace], Arc::new(backends))
            .await;
        for name in ["good", "bad"] {
            lab.declare_boundary(name, memory_boundary(name)).await;
        }
        let both = json!({
            "class": "CorrectnessCritical",
            "purpose": "p",
            "coordinator": {"lease": {"name": "a"}},
            "writeBoundaries": ["good", "bad"],
        });
        lab.declare_spec("a", both).await;
        // Either the activation or reading the fence fails.
        for (epoch, behaviour, is_reachable, reason) in [
            (1, Behaviour::Refuses, true, "permission denied"),
            (3, Behaviour::Gone, false, "not reachable"),
        ] {
            lab.lease("a")
                .put(
                    Some("x"),
                    Some(i32::try_from(epoch).unwrap()),
                    acquired_at(i64::try_from(epoch).unwrap()),
                )
                .await;
            lab.until_active("a", epoch, "x").await;
            bad.behave(behaviour);
            let (code, _, output) = revoke(&lab, &["--timeout", "10s"]);
            assert!(
                code == 2
                    && output.contains("\"bad\"")
                    && output.contains(reason)
                    && output.contains("The operator still carries out the request"),
                "{code} {output}"
            );
            assert!(
                !good.accepts(epoch, "x"),
                "the healthy boundary refuses the owner"
            );
            assert!(
                bad.accepts(epoch, "x") || !is_reachable,
                "the failing boundary still admits it"
            );
            bad.behave(Behaviour::Honest);
            lab.until("a", "the revocation", |s| is_revoked_at(s, epoch + 1))
                .await;
            assert!(!bad.accepts(epoch, "x"));
        }
        // Without an operator, the request is stored and the next operator carries it out.
        lab.lease("a").put(Some("y"), Some(9), acquired_at(9)).await;
        lab.until_active("a", 5, "y").await;
        operator.stop().await;
        let (code, _, output) = revoke(&lab, &["--timeout", "1s"]);
        assert!(
            code == 2 && output.contains("is the operator running"),
            "{code} {output}"
        );
        let backends = MemoryBackends::default();
        backends.of(&lab.namespace, "good");
        let _operator = lab
            .operator_with(&[&lab.namespace], Arc::new(backends))
            .await;
        lab.until("a", "the revocation", |s| is_revoked_at(s, 6))
            .await;
    }

    /// An unreachable boundary in mode Observe does not delay a revocation, and is reported as unfenced. The exit
    /// code is 1, whether or not another boundary refuses.
    #[tokio::test(flavor = "multi_thread")]
    async fn non_blocking_boundaries_are_reported_and_delay_no_revocation() {
        let lab = Lab::new().await;
        let backends = MemoryBackends::default();
        let good = backends.of(&lab.namespace, "good");
        let watching = backends.of(&lab.namespace, "watching");
        let _operator = lab
            .operator_with(&[&lab.namespace], Arc::new(backends))
            .await;
        let mut observes = memory_boundary("watching");
        observes["mode"] = "Observe".into();
        lab.declare_boundary("good", memory_boundary("good")).await;
        lab.declare_boundary("watching", observes).await;
        let both = json!({
            "class": "CorrectnessCritical",
            "purpose": "p",
            "coordinator": {"lease": {"name": "a"}},
            "writeBoundaries": ["good", "watching"],
        });
        lab.declare_spec("a", both).await;
        lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
        let is_at = |s: &FencedLockStatus| {
            s.boundaries.len() == 2
                && s.boundaries
                    .iter()
                    .all(|b| b.fence.map(Epoch::get) == Some(1))
        };
        lab.until("a", "both fences", is_at).await;
        watching.behave(Behaviour::Gone);
        let (code, output, error) = revoke(&lab, &["--timeout", "5s"]);
        assert!(
            code == 1 && output.contains("Writes of the owner at \"watching\" may take effect: "),
            "{code} {output}{error}"
        );
        assert!(!good.accepts(1, "x"));

        let alone = json!({"spec": {"writeBoundaries": ["watching"]}}).to_string();
        lab.plane
            .kubectl(&["delete", "wb", "good", "-n", &lab.namespace], "");
        lab.plane.kubectl(
            &[
                "patch",
                "fencedlock",
                "a",
                "-n",
                &lab.namespace,
                "--type=merge",
                "-p",
                &alone,
            ],
            "",
        );
        lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
        lab.until_active("a", 3, "y").await;
        let (code, output, error) = revoke(&lab, &["--timeout", "5s"]);
        assert!(
            code == 1 && output.contains("may take effect: "),
            "{code} {output}{error}"
        );
    }
}

//! `fencedlock recover`: after a restore, the next epoch exceeds all earlier ones and former owners are
//! refused. It runs with the permissions in docs/recover.md.

use std::{
    io::Write,
    path::PathBuf,
    process::{Command, Output, Stdio},
    sync::Arc,
};

use fencedlock_core::api::{FencedLock, WriteBoundary};
use fencedlock_lab::{Lab, lease::acquired_at};
use fencedlock_memory::{Behaviour, MemoryBackends};
use fencedlock_test_servers::postgres::{Db, sqlstate, text};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, api::DeleteParams};
use serde_json::json;

use crate::{
    postgres::{critical_lock, enforced},
    revoke::memory_boundary,
};

/// Kubeconfig of an on-call user with the documented permissions.
pub fn on_call(lab: &Lab) -> PathBuf {
    lab.kubeconfig_of("on-call", || {
        let namespace = &lab.namespace;
        lab.plane.kubectl(
            &["create", "serviceaccount", "on-call", "-n", namespace],
            "",
        );
        let rules = json!([
            {
                "apiGroups": ["fencedlock.dev"],
                "resources": ["fencedlocks"],
                "verbs": ["get", "list", "watch", "patch"],
            },
            {
                "apiGroups": ["fencedlock.dev"],
                "resources": ["writeboundaries"],
                "verbs": ["list", "watch", "patch"],
            },
            {
                "apiGroups": [""],
                "resources": ["configmaps"],
                "resourceNames": ["fencedlock-epochs"],
                "verbs": ["get"],
            },
            {
                "apiGroups": ["coordination.k8s.io"],
                "resources": ["leases"],
                "verbs": ["get", "create", "update"],
            },
        ]);
        let role = json!({
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "Role",
            "metadata": {"name": "recovers", "namespace": namespace},
            "rules": rules,
        });
        lab.plane.kubectl(&["apply", "-f", "-"], &role.to_string());
        let user = format!("--serviceaccount={namespace}:on-call");
        lab.plane.kubectl(
            &[
                "create",
                "rolebinding",
                "recovers",
                "--role=recovers",
                &user,
                "-n",
                namespace,
            ],
            "",
        );
    })
}

/// Runs `fencedlock recover`, and returns its exit code and combined output.
pub fn recover(lab: &Lab, extra_args: &[&str]) -> (i32, String) {
    let Output {
        status,
        stdout,
        stderr,
    } = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args(["recover", "a", "--namespace", &lab.namespace])
        .args(extra_args)
        .env("KUBECONFIG", on_call(lab))
        .output()
        .unwrap();
    (
        status.code().unwrap(),
        String::from_utf8(stdout).unwrap() + &String::from_utf8(stderr).unwrap(),
    )
}

/// Runs a system binary and asserts that it succeeds.
pub fn run_tool(program: &str, args: &[&str]) {
    let output = Command::new(program).args(args).output().unwrap();
    assert!(
        output.status.success(),
        "{program}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
}

/// All state is restored together: the database from a dump, and the FencedLock from Git without its
/// reservation. The negative control, without `recover`, issues an epoch twice.
#[tokio::test(flavor = "multi_thread")]
async fn after_everything_was_restored_no_epoch_is_issued_twice() {
    for recovers in [false, true] {
        let lab = Lab::new().await;
        let db = Db::new().await;
        let _operator = enforced(&lab, &db).await;
        let dump = std::env::temp_dir().join(format!(
            "fencedlock-recover-{}-{}.dump",
            std::process::id(),
            lab.namespace
        ));
        let file = dump.to_str().unwrap().to_owned();
        let url = db.url("postgres");
        run_tool(
            "pg_dump",
            &["--format=custom", "--file", &file, "--dbname", &url],
        );
        lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
        lab.until_active("a", 2, "y").await;
        // The writers stop; everything is restored to the moment of the dump.
        lab.lease("a").put(None, Some(1), acquired_at(1)).await;
        lab.until("a", "released", |s| s.grant.is_none()).await;
        Api::<FencedLock>::namespaced(lab.admin.clone(), &lab.namespace)
            .delete("a", &DeleteParams::default())
            .await
            .unwrap();
        let boundaries = Api::<WriteBoundary>::namespaced(lab.admin.clone(), &lab.namespace);
        boundaries
            .delete("db", &DeleteParams::default())
            .await
            .unwrap();
        let maps = Api::<ConfigMap>::namespaced(lab.admin.clone(), &lab.namespace);
        drop(
            maps.delete("fencedlock-epochs", &DeleteParams::default())
                .await,
        );
        run_tool(
            "pg_restore",
            &["--clean", "--if-exists", "--dbname", &url, &file],
        );
        std::fs::remove_file(&dump).unwrap();
        lab.declare_boundary("db", crate::postgres::boundary(&db, "Enforce"))
            .await;
        lab.declare_spec("a", critical_lock()).await;
        lab.until_boundary("db", "a fence", |b: Option<&WriteBoundary>| {
            b.and_then(|b| b.status.as_ref())
                .is_some_and(|s| s.fence.as_ref().is_some_and(|fence| fence.epoch.get() == 1))
        })
        .await;
        // The operator may have recorded the fence in a reservation, which the restore would also remove.
        drop(
            maps.delete("fencedlock-epochs", &DeleteParams::default())
                .await,
        );
        let mut next = 2;
        if recovers {
            let (code, printed) = recover(&lab, &[]);
            assert!(
                code == 1 && printed.contains("Nothing was changed. Add --yes to do it."),
                "{printed}"
            );
            assert!(
                printed.contains("spec.epochFloor is raised to 1000001: 1000000 above"),
                "{printed}"
            );
            let (code, printed) = recover(&lab, &["--yes"]);
            assert!(
                code == 0
                    && printed.contains("epoch 1000002 is the newest")
                    && printed.contains("yes, proven"),
                "{printed}"
            );
            // Former owners are refused even before a new owner starts.
            for old in [lab.claim(1, "x"), lab.claim(2, "y")] {
                assert_eq!(
                    sqlstate(&db.session_with_claim(&old).await, "update t set v = 'old'").await,
                    "FL002",
                    "{old}"
                );
            }
            next = 1_000_003;
        }
        lab.lease("a").put(Some("z"), Some(2), acquired_at(2)).await;
        lab.until_active("a", next, "z").await;
        assert_eq!(
            sqlstate(
                &db.session_with_claim(&lab.claim(next, "z")).await,
                "update t set v = 'z'"
            )
            .await,
            "ok"
        );
        for old in [lab.claim(1, "x"), lab.claim(2, "y")] {
            assert_eq!(
                sqlstate(&db.session_with_claim(&old).await, "update t set v = 'old'").await,
                "FL002",
                "{old}"
            );
        }
    }
}

/// At a terminal, the command changes nothing without confirmation.
#[tokio::test(flavor = "multi_thread")]
async fn recover_asks_for_confirmation_at_a_terminal() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    let command = format!(
        "{} recover a --namespace {}",
        env!("CARGO_BIN_EXE_fencedlock"),
        lab.namespace
    );
    for (answer, code, floor) in [("\n", 1, 0), ("no\n", 1, 0), ("y\n", 0, 1_001_000)] {
        let mut terminal = Command::new("script")
            .args(["--quiet", "--return", "--command", &command, "/dev/null"])
            .env("KUBECONFIG", on_call(&lab))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        terminal
            .stdin
            .as_mut()
            .unwrap()
            .write_all(answer.as_bytes())
            .unwrap();
        let output = terminal.wait_with_output().unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        assert!(
            printed.contains("Plan (no epoch is lowered)") && printed.contains("Continue? [y/N]"),
            "{printed}"
        );
        assert_eq!(
            (
                output.status.code(),
                lab.locks().get("a").await.unwrap().spec.epoch_floor
            ),
            (Some(code), floor),
            "{answer:?}: {printed}"
        );
    }
}

/// An owner keeps renewing. Its earlier claim and any copy of it are refused; only a new term is admitted.
#[tokio::test(flavor = "multi_thread")]
async fn existing_owner_needs_a_new_term() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = enforced(&lab, &db).await;
    let owner = db.session_with_claim(&lab.claim(1, "x")).await;
    assert_eq!(sqlstate(&owner, "update t set v = 'x'").await, "ok");
    let (code, printed) = recover(&lab, &["--yes", "--above", "41", "--margin", "1000"]);
    assert!(code == 0, "{printed}");
    for expected in [
        "All of them agree: either nothing was restored",
        "admits \"x\"",
        "spec.epochFloor is raised to 2000: 1000 above the highest recorded epoch",
        "the term of \"x\" (epoch 1) is revoked",
        "epoch 2001 is the newest, and no other epoch is valid",
        "yes, proven",
    ] {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
    assert_eq!(sqlstate(&owner, "update t set v = 'late'").await, "FL002");
    lab.lease("a").put(Some("x"), Some(1), acquired_at(1)).await;
    lab.until_active("a", 2_002, "x").await;
    assert_eq!(
        sqlstate(&owner, "update t set v = 'late'").await,
        "FL002",
        "the same holder's earlier term"
    );
    // A second run is harmless and lowers nothing.
    let (code, printed) = recover(&lab, &["--yes"]);
    assert!(
        code == 0 && printed.contains("epoch 1003001 is the newest"),
        "{printed}"
    );
}

/// The namespace is recreated with the old database. A fence that has not been read yet must not be assumed
/// to refuse all writers.
#[tokio::test(flavor = "multi_thread")]
async fn unread_fence_is_not_assumed_safe() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let operator = enforced(&lab, &db).await;
    lab.lease("a").put(None, Some(0), acquired_at(0)).await;
    lab.until("a", "released", |s| s.grant.is_none()).await;
    operator.stop().await;
    lab.locks()
        .delete("a", &DeleteParams::default())
        .await
        .unwrap();
    lab.boundaries()
        .delete("db", &DeleteParams::default())
        .await
        .unwrap();
    let maps = Api::<ConfigMap>::namespaced(lab.admin.clone(), &lab.namespace);
    maps.delete("fencedlock-epochs", &DeleteParams::default())
        .await
        .unwrap();
    lab.declare_boundary("db", crate::postgres::boundary(&db, "Enforce"))
        .await;
    lab.declare_spec("a", critical_lock()).await;
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(1, "x")).await,
            "update t set v = 'old'"
        )
        .await,
        "ok",
        "the former owner is admitted before recovery"
    );
    let (code, printed) = recover(&lab, &["--yes", "--timeout", "2s"]);
    assert!(
        code == 2 && printed.contains("some boundary may still admit a former owner"),
        "no operator runs: {printed}"
    );
    let _operator = lab.operator_with_defaults().await;
    let (code, printed) = recover(&lab, &["--yes"]);
    assert!(code == 0, "{printed}");
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(1, "x")).await,
            "update t set v = 'old'"
        )
        .await,
        "FL002"
    );
}

/// The dump predates the guard, so the table is restored unguarded while the fence survives in its own
/// schema. The earlier proof does not apply: writers must wait until the guard is reinstalled.
#[tokio::test(flavor = "multi_thread")]
async fn guard_lost_in_a_restore_is_reinstalled_before_writers_resume() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let dump = std::env::temp_dir().join(format!(
        "fencedlock-unguarded-{}-{}.dump",
        std::process::id(),
        lab.namespace
    ));
    let file = dump.to_str().unwrap().to_owned();
    let url = db.url("postgres");
    run_tool(
        "pg_dump",
        &[
            "--format=custom",
            "--table=t",
            "--file",
            &file,
            "--dbname",
            &url,
        ],
    );
    let _operator = enforced(&lab, &db).await;
    run_tool(
        "pg_restore",
        &["--clean", "--if-exists", "--dbname", &url, &file],
    );
    std::fs::remove_file(&dump).unwrap();
    let unclaimed = db.session(&db.writer).await;
    assert_eq!(
        sqlstate(&unclaimed, "update t set v = 'anybody'").await,
        "ok",
        "the restore removed the guard"
    );
    let (code, printed) = recover(&lab, &["--yes"]);
    assert!(code == 0 && printed.contains("yes, proven"), "{printed}");
    assert_eq!(
        sqlstate(&unclaimed, "update t set v = 'anybody'").await,
        "FL001"
    );
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(1, "x")).await,
            "update t set v = 'old'"
        )
        .await,
        "FL002"
    );
}

/// A revoked owner keeps renewing its Lease, which prevents a takeover. It is fenced again, and `recover`
/// completes.
#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_owner_that_renews_keeps_nobody_from_recovering() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = enforced(&lab, &db).await;
    for epoch in [1_000_001_u64, 2_000_002] {
        let (code, printed) = recover(&lab, &["--yes", "--above", "1", "--margin", "1000000"]);
        assert_eq!(code, 0, "{printed}");
        assert!(
            lab.locks()
                .get("a")
                .await
                .unwrap()
                .status
                .unwrap()
                .epoch
                .unwrap()
                .get()
                >= epoch,
            "{printed}"
        );
        lab.lease("a").renew().await;
        assert_eq!(
            sqlstate(
                &db.session_with_claim(&lab.claim(1, "x")).await,
                "update t set v = 'late'"
            )
            .await,
            "FL002"
        );
    }
}

mod extended {
    use super::*;

    /// An observing guard's unreachable database is reported, but not waited for.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_guard_that_only_observes_keeps_nobody_from_recovering() {
        let lab = Lab::new().await;
        let backends = MemoryBackends::default();
        let good = backends.of(&lab.namespace, "db");
        let watching = backends.of(&lab.namespace, "watching");
        let _operator = lab
            .operator_with(&[&lab.namespace], Arc::new(backends))
            .await;
        let mut observes = memory_boundary("watching");
        observes["mode"] = "Observe".into();
        lab.declare_boundary("db", memory_boundary("db")).await;
        lab.declare_boundary("watching", observes).await;
        lab.declare_spec("a", critical_lock()).await;
        lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
        lab.until("a", "both fences", |s| {
            s.boundaries.iter().filter(|b| b.fence.is_some()).count() == 2
        })
        .await;
        lab.lease("a").release().await;
        lab.until("a", "released", |s| s.grant.is_none()).await;
        watching.behave(Behaviour::Gone);
        let (code, printed) = recover(&lab, &["--yes", "--timeout", "10s"]);
        assert!(
            code == 0
                && printed.contains("Writes of a former owner at \"watching\" may take effect: "),
            "{code} {printed}"
        );
        assert!(!good.accepts(1, "x"));
    }

    /// If a boundary's fence cannot be raised, a second run must not report success either.
    #[tokio::test(flavor = "multi_thread")]
    async fn incomplete_recovery_stays_incomplete_on_retry() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        let _operator = enforced(&lab, &db).await;
        let function = "select oid::regprocedure from pg_proc where proname like 'db\\_%\\_activate' and \
            proname not like '%canary%'";
        let function = text(&db.admin, function).await;
        db.admin
            .batch_execute(&format!("alter function {function} owner to postgres"))
            .await
            .unwrap();
        let owner = db.session_with_claim(&lab.claim(1, "x")).await;
        for _ in 0..2 {
            let (code, printed) = recover(&lab, &["--yes", "--timeout", "3s"]);
            assert!(
                code == 2 && printed.contains("some boundary may still admit a former owner"),
                "{printed}"
            );
            assert_eq!(
                sqlstate(&owner, "update t set v = 'x'").await,
                "ok",
                "the former owner is still admitted"
            );
        }
        assert!(
            lab.locks()
                .get("a")
                .await
                .unwrap()
                .status
                .unwrap()
                .revoked
                .is_some(),
            "the second run found a pending revocation"
        );
        db.admin
            .batch_execute(&format!(
                "alter function {function} owner to {}",
                db.operator
            ))
            .await
            .unwrap();
        lab.lease("a").put(None, Some(0), acquired_at(0)).await;
        let (code, printed) = recover(&lab, &["--yes"]);
        assert!(code == 0, "{printed}");
        assert_eq!(sqlstate(&owner, "update t set v = 'late'").await, "FL002");
    }
}

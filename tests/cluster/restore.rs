//! Real restores of etcd, the database or both, and a namespace that moves to another cluster. Afterwards the
//! next epoch exceeds all earlier ones, and former owners are refused.

use fencedlock_core::api::{Verdict, WriteBoundary};
use fencedlock_lab::{Lab, admin, epoch, lease::acquired_at};
use fencedlock_test_servers::postgres::{Db, sqlstate};
use kube::api::DeleteParams;

use crate::{
    guard::start_guarded_plane,
    postgres::{boundary, critical_lock, enforced},
    recover::{recover, run_tool},
};

/// A database dump, deleted on drop.
struct Dump(std::path::PathBuf);

impl Dump {
    fn create(db: &Db, name: &str) -> Self {
        let path = std::env::temp_dir().join(format!(
            "fencedlock-restore-{}-{name}.dump",
            std::process::id()
        ));
        run_tool(
            "pg_dump",
            &[
                "--format=custom",
                "--file",
                path.to_str().unwrap(),
                "--dbname",
                &db.url("postgres"),
            ],
        );
        Self(path)
    }

    fn restore(&self, db: &Db) {
        run_tool(
            "pg_restore",
            &[
                "--clean",
                "--if-exists",
                "--dbname",
                &db.url("postgres"),
                self.0.to_str().unwrap(),
            ],
        );
    }
}

impl Drop for Dump {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}

/// Asserts that the earlier claims are refused.
async fn assert_refused(lab: &Lab, db: &Db, old: &[(u64, &str)]) {
    for (epoch, holder) in old {
        let claim = lab.claim(*epoch, holder);
        assert_eq!(
            sqlstate(
                &db.session_with_claim(&claim).await,
                "update t set v = 'old'"
            )
            .await,
            "FL002",
            "{claim}"
        );
    }
}

/// The fence's epoch in a boundary's status.
fn fence_of(boundary: Option<&WriteBoundary>) -> Option<u64> {
    boundary?
        .status
        .as_ref()?
        .fence
        .as_ref()
        .map(|fence| fence.epoch.get())
}

/// A namespace is restored from manifests into a cluster that has issued no epochs, and keeps its database.
#[tokio::test(flavor = "multi_thread")]
async fn a_namespace_in_another_cluster_begins_above_the_old_database() {
    let old = Lab::new().await;
    let db = Db::new().await;
    let operator = enforced(&old, &db).await;
    old.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
    old.until_active("a", 2, "y").await;
    operator.stop().await;
    // Delete the old cluster's lock, so that no operator there competes for the fence.
    old.locks()
        .delete("a", &DeleteParams::default())
        .await
        .unwrap();

    let other = start_guarded_plane("other").for_this_test();
    let lab = Lab {
        plane: other,
        namespace: old.namespace.clone(),
        admin: admin(other).await,
    };
    lab.create_namespace(&lab.namespace).await;
    lab.install_chart(&[&lab.namespace]);
    lab.share_secret(&db).await;
    lab.declare_boundary("db", boundary(&db, "Enforce")).await;
    lab.declare_spec("a", critical_lock()).await;
    let _operator = lab.operator_with_defaults().await;
    lab.until_boundary(
        "db",
        "the fence of the old cluster",
        |b: Option<&WriteBoundary>| fence_of(b) == Some(2),
    )
    .await;
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(2, "y")).await,
            "update t set v = 'old'"
        )
        .await,
        "ok",
        "the former owner is admitted before recovery"
    );
    let (code, output) = recover(&lab, &["--yes"]);
    assert!(
        code == 0
            && output.contains("epoch 1000003 is the newest")
            && output.contains("yes, proven"),
        "{output}"
    );
    assert_refused(&lab, &db, &[(1, "x"), (2, "y")]).await;
    lab.lease("a").put(Some("w"), Some(9), acquired_at(9)).await;
    lab.until_active("a", 1_000_004, "w").await;
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(1_000_004, "w")).await,
            "update t set v = 'w'"
        )
        .await,
        "ok"
    );
    assert_refused(&lab, &db, &[(1, "x"), (2, "y")]).await;
}

mod extended {
    use super::*;

    /// Restores etcd, the database, or both. If either survives, it preserves the epoch order and `recover` is
    /// harmless. Negative control: restoring both without `recover` issues an epoch twice.
    #[tokio::test(flavor = "multi_thread")]
    async fn after_a_restore_the_next_epoch_is_above_everything() {
        let plane = start_guarded_plane("restored").for_this_test();
        let cases = [(true, false), (false, true), (true, true)]
            .map(|case| [false, true].map(|recovers| (case, recovers)));
        for ((etcd, database), recovers) in cases.into_iter().flatten() {
            let together = etcd && database;
            let case = format!("etcd-{etcd}-database-{database}-recovers-{recovers}");
            let lab = Lab::on(plane).await;
            let db = Db::new().await;
            let operator = enforced(&lab, &db).await;
            operator.stop().await;
            let backup = lab.plane.back_up(&case);
            let dump = Dump::create(&db, &case);
            // Two more owners follow after the backup.
            let operator = lab.operator_with_defaults().await;
            for (epoch, holder) in [(2, "y"), (3, "z")] {
                lab.lease("a")
                    .put(
                        Some(holder),
                        Some(i32::try_from(epoch).unwrap()),
                        acquired_at(i64::try_from(epoch).unwrap()),
                    )
                    .await;
                lab.until_active("a", epoch, holder).await;
            }
            operator.stop().await;
            if etcd {
                lab.plane.restore(&backup);
            }
            if database {
                dump.restore(&db);
                assert_eq!(
                    sqlstate(
                        &db.session_with_claim(&lab.claim(1, "x")).await,
                        "update t set v = 'old'"
                    )
                    .await,
                    "40001",
                    "{case}: the guard admits no claim before the next activation"
                );
            }
            let restored = lab.locks().get("a").await.unwrap();
            assert_eq!(epoch(&restored), Some(if etcd { 1 } else { 3 }), "{case}");
            // The writers are stopped.
            lab.lease("a").put(None, Some(1), acquired_at(1)).await;
            let _operator = lab.operator_with_defaults().await;
            lab.until("a", "released", |s| s.grant.is_none()).await;
            // The boundary's status was restored too, so it is stale until the operator reads the database.
            if etcd && !database {
                lab.until_boundary(
                    "db",
                    "the fence that was not restored",
                    |b: Option<&WriteBoundary>| fence_of(b) == Some(3),
                )
                .await;
            }
            if recovers {
                let (code, output) = recover(&lab, &["--yes"]);
                assert!(
                    code == 0 && output.contains("yes, proven"),
                    "{case}: {output}"
                );
                assert_eq!(
                    output.contains("above status.epoch"),
                    etcd && !database,
                    "{case}: the mismatch is reported: {output}"
                );
                assert_refused(&lab, &db, &[(1, "x"), (2, "y"), (3, "z")]).await;
            }
            lab.lease("a").put(Some("w"), Some(9), acquired_at(9)).await;
            let is_granted = |s: &fencedlock_core::api::FencedLockStatus| {
                s.grant.as_ref().is_some_and(|g| g.holder.as_str() == "w")
            };
            lab.until("a", "a grant for w", |s| {
                is_granted(s) && s.verdict == Some(Verdict::Enforced)
            })
            .await;
            let lock = lab
                .until("a", "an active grant for w", |s| {
                    is_granted(s) && s.recorded().is_some_and(|recorded| recorded.is_active())
                })
                .await;
            let next = epoch(&lock).unwrap();
            if together && !recovers {
                assert_eq!(next, 2, "{case}: without recovery, an epoch is repeated");
                continue;
            }
            assert!(
                next > 3 && (!recovers || next > 1_000_000),
                "{case}: {next}"
            );
            assert_eq!(
                sqlstate(
                    &db.session_with_claim(&lab.claim(next, "w")).await,
                    "update t set v = 'w'"
                )
                .await,
                "ok",
                "{case}"
            );
            assert_refused(&lab, &db, &[(1, "x"), (2, "y"), (3, "z")]).await;
        }
    }
}

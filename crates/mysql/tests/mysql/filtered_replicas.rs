//! Replicas that copy only the application's schema.

use fencedlock_core::api::Reason;
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use fencedlock_testkit::eventually;
use serde_json::json;

/// Starts a replica that has the primary's users and table, and applies its later changes through a filter.
async fn replica(primary: &Server, filter: &str) -> Server {
    let mut replica = Server::new();
    replica.restart(&filter.split(' ').collect::<Vec<_>>());
    replica.follow(primary);
    assert_follows(primary, &replica).await;
    replica
}

fn has_stopped(replica: &Server) -> bool {
    replica.sql("show replica status").contains("\tYes\tNo\t")
}

/// Asserts that a new row of the primary arrives, and that the replica has as many triggers.
async fn assert_follows(primary: &Server, replica: &Server) {
    let id = primary.sql_as("web", &format!("{INSERT}; select last_insert_id()"));
    eventually("the row to be replicated", async || {
        assert!(
            !has_stopped(replica),
            "{}",
            replica.sql("show replica status")
        );
        replica.sql(&format!("select count(*) from app.t where id = {id}")) == "1"
    })
    .await;
    assert_eq!(replica.triggers(), primary.triggers());
}

#[tokio::test]
async fn no_routine_is_created_beside_a_replica_until_the_boundary_accepts_it() {
    let primary = Server::new();
    let replica = replica(&primary, "--replicate-wild-do-table=app.%").await;
    let declared = shared("Observe", "t");
    let backend = primary.backend(&declared);
    let report = examine(&backend).await;
    assert_eq!(
        report.unproven_reason(),
        Some(Reason::SideEffectNotAccepted)
    );
    assert!(
        report
            .unfinished()
            .unwrap()
            .contains("acceptSideEffects lists FilteredReplicas")
    );
    assert!(
        backend
            .activate_now(&owner(1))
            .await
            .unwrap_err()
            .to_string()
            .contains("FilteredReplicas")
    );
    assert!(
        primary
            .sql_error(&print(&declared, &[]))
            .contains("does not list FilteredReplicas")
    );
    assert_eq!(primary.sql("show databases like 'fencedlock'"), "");
    assert_follows(&primary, &replica).await;

    // The twin: the accepted effect is real.
    examine(&backend.accepting(&["FilteredReplicas", "SnapshotConflicts"])).await;
    eventually("the replica to stop", async || has_stopped(&replica)).await;
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn filtered_replicas_follow_a_guard_from_its_installation_to_its_purge() {
        let primary = Server::new();
        let mut replicas = Vec::new();
        for filter in [
            "--replicate-do-db=app",
            "--replicate-ignore-db=fencedlock",
            "--replicate-wild-do-table=app.%",
            "--replicate-do-db=app --replicate-do-db=fencedlock",
        ] {
            replicas.push(replica(&primary, filter).await);
        }
        replicas[2].sql("create schema fencedlock");
        primary.sql("use app; create table u like t");
        let declared = |mode| {
            let tables = ["t", "u"].map(|name| json!({"schema": "app", "name": name}));
            let mut declared = boundary(
                mode,
                json!({"tables": null, "sharedTables": tables, "sharedWith": ["web"]}),
            );
            declared["spec"]["acceptSideEffects"] = json!(["FilteredReplicas"]);
            declared
        };
        // The URL names the application's schema, which makes it the session's current one.
        let url = primary.url("fencedlock") + "/app";
        // Some replicas skip the statements on accounts.
        primary.sql("create user second");
        let script = print(&declared("Observe"), &["--database-epochs"]);
        primary.sql(&(script.replace("`fencedlock`@`%`", "`second`@`%`") + &script));
        primary.sql("drop user second");
        for mode in ["Observe", "Enforce", "Observe", "Observe"] {
            let backend = backend_at(url.clone(), None, &declared(mode));
            assert_eq!(
                examine(&backend.with_database_epochs(Some(true)))
                    .await
                    .unfinished(),
                None
            );
            let mut worker = primary.session("worker").await;
            let claim = worker.hold("k").await;
            worker.end_hold(&claim, true).await;
            for replica in &replicas {
                assert_follows(&primary, replica).await;
            }
        }
        Server::guard_command(
            &(primary.url("admin") + "/app"),
            &["remove", "db", "-n", "team", "--purge"],
        )
        .unwrap();
        for replica in &replicas {
            assert_follows(&primary, replica).await;
        }
    }
}

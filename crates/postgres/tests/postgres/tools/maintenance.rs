//! `pg_upgrade` and `pg_repack`.

use std::process::Command;

use fencedlock_core::api::GuardMode;
use fencedlock_test_servers::postgres::{Db, Server, until};
use serde_json::Value;

use super::application::{Application, GUARDS, recipe};

#[tokio::test]
#[ignore = "needs five versions of PostgreSQL: make test-postgres VARIANT=tools"]
async fn the_guard_survives_pg_upgrade_through_every_version() {
    let server = Server::start("upgrade", &["major=14"]);
    let mut applications = Vec::new();
    for guard in GUARDS {
        applications.push(Application::guarded(&server, guard).await);
    }
    for major in 15..=18 {
        server.command(&format!("upgrade {major}"));
        for application in &mut applications {
            application.world.db.admin = application.world.db.session("postgres").await;
            assert!(
                application
                    .world
                    .admin("show server_version")
                    .await
                    .starts_with(&format!("{major}."))
            );

            // The upgraded server is a new incarnation.
            let earlier = match (application.world.mode, application.world.has_keys) {
                (GuardMode::Observe, _) => "ok",
                (GuardMode::Enforce, false) => "40001",
                (GuardMode::Enforce, true) => "FL002",
            };
            assert_eq!(
                application.writes().await,
                ["ok", earlier, earlier],
                "{major}"
            );

            application.take_over(major).await;
            application.check(&format!("a takeover on {major}")).await;
        }
    }
}

/// pg_repack accepts no URL.
fn repack(db: &Db) -> Command {
    let mut command = Command::new("pg_repack");
    command.args([
        "--host=127.0.0.1",
        "--port",
        &db.port.to_string(),
        "--username=postgres",
        "--dbname",
        &db.name,
    ]);
    command.env("PGPASSWORD", "postgres");
    command
}

#[tokio::test]
#[ignore = "needs the extension pg_repack: make test-postgres VARIANT=tools"]
async fn pg_repack_keeps_the_guard_and_needs_one_exemption() {
    for guard @ (mode, _) in GUARDS {
        let mut application = Application::guarded(Server::shared(), guard).await;
        application.world.admin("create extension pg_repack").await;
        let (verdict, message) = application.verdict().await;
        assert_eq!(verdict, "Unproven BypassFound", "{mode:?}");
        assert!(message.contains("repack.repack_trigger()"), "{message}");

        let documented: Value = serde_saphyr::from_str(&recipe("yaml", "repack_trigger")).unwrap();
        application.world.spec["exemptFunctions"] =
            documented["postgres"]["exemptFunctions"].clone();
        let file = "select pg_relation_filenode('t')";
        let before = application.world.admin(file).await;

        // pg_repack copies the table, and then waits for this transaction before it swaps the files.
        let older = application.world.web().await;
        older
            .batch_execute("begin isolation level repeatable read; select 1")
            .await
            .unwrap();
        let mut table = repack(&application.world.db)
            .arg("--table=t")
            .spawn()
            .unwrap();
        let is_copied = "select count(*) > 0 from pg_tables where schemaname = 'repack' and tablename like 'table%'";
        until(&application.world.db.admin, is_copied, "t").await;
        application.check("the start of pg_repack").await;
        older.batch_execute("commit").await.unwrap();
        assert!(table.wait().unwrap().success());
        assert_ne!(application.world.admin(file).await, before);
        application.check("pg_repack of one table").await;

        let output = repack(&application.world.db).output().unwrap();
        let messages = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.success() && messages.contains("_fence"),
            "{messages}"
        );
        application.take_over(9).await;
        application.check("pg_repack of the database").await;
    }
}

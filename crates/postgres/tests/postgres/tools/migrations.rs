//! Migration tools. Each script in `projects` takes the number of a migration: the first adds the column `t.note` and
//! the table `added`, and the second fills both.

use fencedlock_test_servers::postgres::Server;
use fencedlock_testkit::repository;

use super::application::{Application, MODES, recipe};
use crate::shared::world::run;

fn run_project(
    application: &Application,
    tool: &str,
    step: &str,
    configure: &str,
) -> Result<String, String> {
    let db = &application.world.db;
    let jdbc = format!("jdbc:postgresql://127.0.0.1:{}/{}", db.port, db.name);
    let root = repository().to_str().unwrap();
    let variables = [
        ("ROOT", root),
        ("JDBC_URL", &jdbc),
        ("ROLE", &db.owner),
        ("CONFIGURE", configure),
    ];
    let script =
        format!(r#""$ROOT/crates/postgres/tests/postgres/tools/projects/{tool}.sh" {step}"#);
    application.try_shell(&script, &variables)
}

/// The second migration finds the tool's own tables guarded too.
async fn migrate(tool: &str, configure: &str) {
    for guard in MODES {
        let application = Application::guarded(Server::shared(), guard).await;
        for step in ["1", "2"] {
            run_project(&application, tool, step, configure)
                .unwrap_or_else(|output| panic!("{tool} {step}: {output}"));
            application
                .check(&format!("migration {step} by {tool}"))
                .await;
        }
        let migrated = "select count(note) || ' ' || (select count(*) from added) from t";
        assert_eq!(run(&application.world.web().await, migrated).await, "2 1");
        let unguarded =
            "select count(*) from pg_tables where schemaname = 'public' and not hastriggers";
        assert_eq!(application.world.admin(unguarded).await, "0");
    }
}

#[tokio::test]
#[ignore = "starts a JVM four times: make test-postgres VARIANT=tools"]
async fn flyway_migrates() {
    migrate("flyway", "").await;
}

#[tokio::test]
#[ignore = "starts a JVM four times: make test-postgres VARIANT=tools"]
async fn liquibase_migrates() {
    migrate("liquibase", "").await;
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn django_migrates() {
        migrate("django", "").await;
    }

    #[tokio::test]
    async fn alembic_generates_migrations_that_leave_the_guard_alone() {
        migrate("alembic", &recipe("python", "include_name")).await;
    }

    #[tokio::test]
    async fn alembic_would_drop_the_guard_without_the_filter() {
        let application = Application::guarded(Server::shared(), MODES[0]).await;
        let unfiltered = "context.configure(connection=connection, target_metadata=target_metadata, include_schemas=True)";
        let output = run_project(&application, "alembic", "1", unfiltered).unwrap_err();
        assert!(
            output.contains("Detected removed table 'fencedlock."),
            "{output}"
        );
    }
}

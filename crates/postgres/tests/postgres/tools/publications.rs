//! Logical replication from a guarded database.

use std::sync::OnceLock;

use fencedlock_client::ledger::{LedgerLocation, Roles};
use fencedlock_core::{
    api::{GuardMode, Reason, WritesPerEpoch},
    epoch::Epoch,
};
use fencedlock_store::{ExamineRequest, Owner};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Db, Server, connect, is_proven, text, until},
};
use fencedlock_testkit::eventually;
use serde_json::json;
use tokio_postgres::Client;

use super::application::{Application, GUARDS, MODES, recipe};
use crate::conditional::{App, HELD};

const GUARD_TABLES: &str = "select count(*) from pg_tables where schemaname = 'fencedlock'";

fn server() -> &'static Server {
    static SERVER: OnceLock<Server> = OnceLock::new();
    let settings = [
        "wal_level=logical",
        "wal_retrieve_retry_interval=200ms",
        "max_logical_replication_workers=6",
    ];
    SERVER.get_or_init(|| Server::start("publications", &settings))
}

/// A database that subscribes to all tables of another one.
struct Subscriber {
    /// The name of the subscription.
    name: String,
    url: String,
    client: Client,
    publisher: Client,
}

impl Subscriber {
    async fn of(from: &Db, definitions: &str) -> Self {
        let name = &from.name;
        text(&from.admin, "create publication everything for all tables").await;
        // Within one server, the slot must be created before the subscription.
        text(
            &from.admin,
            &format!("select pg_create_logical_replication_slot('{name}', 'pgoutput')"),
        )
        .await;
        text(&from.admin, &format!("create database {name}_subscriber")).await;
        let url = server().url("postgres", &format!("{name}_subscriber"));
        let client = connect(&url).await;
        text(&client, definitions).await;
        let subscribe = format!(
            "create subscription {name} connection '{}' publication everything with (create_slot = false, \
             copy_data = false)",
            from.url("postgres")
        );
        text(&client, &subscribe).await;
        Self {
            name: name.clone(),
            url,
            client,
            publisher: from.session("postgres").await,
        }
    }

    /// Waits until a new row of `table` has arrived.
    async fn follows(&self, table: &str, id: u32) {
        text(
            &self.publisher,
            &format!("insert into {table} (id) values ('{id}')"),
        )
        .await;
        until(
            &self.client,
            &format!("select count(*) from {table} where id = '{id}'"),
            "1",
        )
        .await;
    }

    async fn end(self) {
        text(&self.client, &format!("drop subscription {}", self.name)).await;
    }
}

/// Asserts that neither a proof nor an activation adds a table.
async fn assert_withheld(application: &Application) {
    let before = application.world.admin(GUARD_TABLES).await;
    let report = application.report(false).await;
    assert_eq!(
        report.unproven_reason(),
        Some(Reason::SideEffectNotAccepted),
        "{report:?}"
    );
    assert!(report.voids_proof && !is_proven(&report));
    let message = report.unfinished().unwrap();
    assert!(
        message
            .contains("spec.acceptSideEffects lists PublishedTables: publication \"everything\""),
        "{message}"
    );
    if !application.world.has_keys {
        let error = application
            .boundary()
            .activate_now(&Owner::nobody(Epoch::new(20).unwrap()))
            .await
            .unwrap_err();
        assert!(error.to_string().contains(&message), "{error}");
    }
    assert_eq!(application.world.admin(GUARD_TABLES).await, before);
}

#[tokio::test]
async fn a_guard_in_mode_observe_gives_no_grant_to_an_enforcing_boundary() {
    let mut application = Application::guarded(server(), (GuardMode::Observe, false)).await;
    application
        .world
        .admin("create publication everything for all tables")
        .await;
    application.world.mode = GuardMode::Enforce;
    application.world.generation += 1;
    assert_withheld(&application).await;
}

#[tokio::test]
async fn the_copy_of_a_conditional_update_is_not_published() {
    let app = App::on(server(), "last_fence bigint not null default 0").await;
    text(
        &app.db.admin,
        &format!("grant update (holder) on report to {}", app.db.writer),
    )
    .await;
    let definitions = "create table report (id text primary key, payload text, holder text, is_draft bool, last_fence bigint)";
    let subscriber = Subscriber::of(&app.db, definitions).await;
    let mut spec = app.spec(HELD);
    spec["conditionalUpdate"]
        .as_object_mut()
        .unwrap()
        .remove("canaryKey");
    let boundary = app.declared(spec, WritesPerEpoch::Many);
    let examination = boundary
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap();
    assert!(is_proven(&examination), "{examination:?}");
    assert!(
        examination
            .notes()
            .iter()
            .any(|note| note.contains("a temporary copy")),
        "{:?}",
        examination.notes()
    );
    subscriber.follows("report", 10).await;
    subscriber.end().await;
}

#[tokio::test]
async fn the_ledgers_script_warns_of_a_publication() {
    let application = Application::unguarded(server(), MODES[0]).await;
    let roles = Roles {
        writers: &[],
        settlers: &[],
        readers: &[],
    };
    let script = LedgerLocation::new("public", "Calls", "team", "writer")
        .unwrap()
        .script(&roles, None);
    let apply = || {
        application.shell(
            r#"psql --set=ON_ERROR_STOP=1 "$DATABASE_URL" <<< "$SCRIPT""#,
            &[("SCRIPT", &script)],
        )
    };
    assert!(!apply().contains("WARNING"));
    application
        .world
        .admin("create publication everything for all tables")
        .await;
    assert!(apply().contains("publication everything includes the ledger's tables"));
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn an_installed_guard_is_only_reported_and_gains_no_table() {
        for guard @ (mode, _) in MODES {
            let mut application = Application::guarded(server(), guard).await;
            application
                .world
                .admin("create publication everything for all tables")
                .await;
            // A new declaration and a new table need an installation, which adds no table to the guard.
            application.world.generation += 1;
            application
                .world
                .db
                .create_table("later", "(id int primary key)")
                .await;
            application.take_over(9).await;
            application.check("CREATE PUBLICATION").await;
            let is_reported =
                |notes: Vec<String>| notes.iter().any(|note| note.contains("PublishedTables"));
            assert!(is_reported(application.report(true).await.notes()));

            // Mode Enforce adds a canary, and keys add their fences.
            (application.world.mode, application.world.has_keys) = (GuardMode::Enforce, true);
            application.world.generation += 1;
            assert_withheld(&application).await;
            let stale = if mode == GuardMode::Enforce {
                "FL002"
            } else {
                "ok"
            };
            assert_eq!(application.writes().await, ["ok", "ok", stale]);

            application.accepted_effects = vec!["PublishedTables".into()];
            let examination = application.report(true).await;
            assert!(is_proven(&examination) && !is_reported(examination.notes()));
        }
    }

    #[tokio::test]
    async fn the_installation_script_obeys_the_same_rule() {
        let application = Application::unguarded(server(), MODES[1]).await;
        application
            .world
            .admin("create publication everything for all tables")
            .await;
        let apply = |mode: &str, accepted: &[&str]| {
            let manifest = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary", "metadata": {"name": "db"},
                    "spec": {"lockRef": {"name": "writer"}, "type": "Postgres", "mode": mode, "acceptSideEffects": accepted,
                        "postgres": application.world.spec}});
            let script = r#"fencedlock guard print --operator-role "$ROLE" <<< "$MANIFEST" | psql --set=ON_ERROR_STOP=1 "$DATABASE_URL""#;
            application.try_shell(
                script,
                &[
                    ("ROLE", &application.world.db.operator),
                    ("MANIFEST", &manifest.to_string()),
                ],
            )
        };
        let refusal = "spec.acceptSideEffects lists PublishedTables: publication \"everything\"";
        assert!(apply("Observe", &["Other"]).unwrap_err().contains(refusal));
        assert_eq!(application.world.admin(GUARD_TABLES).await, "0");
        apply("Observe", &["PublishedTables"]).unwrap();
        apply("Observe", &[]).unwrap();
        assert!(apply("Enforce", &[]).unwrap_err().contains(refusal));
    }

    #[tokio::test]
    async fn only_a_publication_of_the_guards_schema_matters() {
        let server = Server::start("schema-publications", &["major=newest"]);
        let mut application = Application::unguarded(&server, MODES[1]).await;
        let publish = "create schema fencedlock authorization OPERATOR; create publication everything for tables in \
                       schema public, fencedlock";
        application.world.admin(publish).await;
        assert_withheld(&application).await;
        application
            .world
            .admin("alter publication everything drop tables in schema fencedlock")
            .await;
        application.install().await;
        application.check("a publication of schema public").await;
    }

    #[tokio::test]
    async fn a_published_database_gets_no_guard_until_that_is_accepted() {
        for guard in GUARDS {
            let mut application = Application::unguarded(server(), guard).await;
            let subscriber = Subscriber::of(
                &application.world.db,
                "create table t (id int primary key, v text)",
            )
            .await;
            assert_withheld(&application).await;
            assert_eq!(
                application
                    .world
                    .admin("select to_regnamespace('fencedlock') is null")
                    .await,
                "t"
            );
            subscriber.follows("t", 10).await;

            let accepted: serde_json::Value =
                serde_saphyr::from_str(&recipe("yaml", "acceptSideEffects")).unwrap();
            application.accepted_effects =
                serde_json::from_value(accepted["spec"]["acceptSideEffects"].clone()).unwrap();
            let log = || std::fs::read_to_string(server().dir.join("data.log")).unwrap();
            let logged = log().len();
            application.install().await;
            eventually(
                "the subscriber to stop, as the refusal has announced",
                async || {
                    let new = log().split_off(logged);
                    if new.contains("target relation \"fencedlock.") {
                        Ok(())
                    } else {
                        Err(new)
                    }
                },
            )
            .await;

            let prepare = recipe("sh", "SUBSCRIBER_URL");
            for _ in 0..2 {
                application.shell(&prepare, &[("SUBSCRIBER_URL", &subscriber.url)]);
            }
            subscriber.follows("t", 11).await;
            text(
                &subscriber.client,
                &format!("alter subscription {} refresh publication", subscriber.name),
            )
            .await;
            until(
                &subscriber.client,
                "select bool_and(srsubstate in ('s', 'r')) from pg_subscription_rel",
                "t",
            )
            .await;
            application.take_over(9).await;
            application.report(true).await;
            subscriber.follows("t", 12).await;
            subscriber.end().await;
            application.check("logical replication").await;
        }
    }
}

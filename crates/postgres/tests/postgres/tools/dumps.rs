//! `pg_dump` and `pg_restore`.

use fencedlock_core::api::GuardMode;
use fencedlock_test_servers::postgres::{Server, connect, text};

use super::application::{Application, GUARDS, MODES, recipe};
use crate::shared::world::{WRITE, run, take};

const DUMP: &str = r#"pg_dump --format=custom --file=app.dump "$DATABASE_URL""#;
const ROWS: &str = "select count(*) from t";

#[tokio::test]
async fn a_role_that_could_dump_the_database_still_can() {
    for guard in MODES {
        let mut application = Application::unguarded(Server::shared(), guard).await;
        let roles = "create table other (id int); alter table other owner to OWNER;
            create role APP_backup login password 'APP_backup'; grant select on t, other to APP_backup;
            create role APP_report login password 'APP_report'; grant select on t to APP_report";
        application.world.admin(roles).await;
        application.install().await;
        let db = &application.world.db;
        let [backup, report] = ["backup", "report"].map(|role| format!("{}_{role}", db.writer));
        application.shell(DUMP, &[("DATABASE_URL", &db.url(&backup))]);
        application.check("pg_dump").await;

        let reads_guard = "select count(*) from pg_class where relnamespace = 'fencedlock'::regnamespace and \
                           has_table_privilege('APP_report', oid, 'select')";
        assert_eq!(
            application.world.admin(reads_guard).await,
            "0",
            "it could not dump the database before"
        );
        application
            .world
            .admin(&recipe("sql", "pg_read_all_data").replace("backup", &report))
            .await;
        application.shell(DUMP, &[("DATABASE_URL", &db.url(&report))]);
    }
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn the_tables_owner_restores_its_data_and_the_fence_stays() {
        for guard in GUARDS {
            let mut application = Application::guarded(Server::shared(), guard).await;
            application.shell(DUMP, &[]);
            application.take_over(9).await;
            application
                .world
                .admin("insert into t values (3, 'after the dump')")
                .await;

            let unfiltered = r#"pg_restore --clean --if-exists --single-transaction --dbname="$DATABASE_URL" app.dump"#;
            let error = application.try_shell(unfiltered, &[]).unwrap_err();
            assert!(error.contains("must be owner"), "{error}");
            assert_eq!(application.world.admin(ROWS).await, "3");

            application.shell(&recipe("sh", "--single-transaction --use-list"), &[]);
            assert_eq!(application.world.admin(ROWS).await, "2");
            application.check("pg_restore --use-list").await;
        }
    }

    #[tokio::test]
    async fn a_dump_without_our_schema_loads_into_a_new_database() {
        let application = Application::guarded(Server::shared(), (GuardMode::Enforce, true)).await;
        // The list of a dump names the table's owner too, and `init` creates one with our prefix.
        let own_trigger = "create role fencedlock_APP; alter table t owner to fencedlock_APP;
            grant fencedlock_APP to OWNER;
            create trigger own before update on t for each row execute function suppress_redundant_updates_trigger()";
        application.world.admin(own_trigger).await;
        application.shell(&format!("{DUMP} --exclude-schema=fencedlock"), &[]);
        application
            .world
            .admin("create database DATABASE_new owner OWNER")
            .await;

        let db = &application.world.db;
        let url = Server::shared().url("postgres", &format!("{}_new", db.name));
        application.shell(&recipe("sh", "$NEW_URL"), &[("NEW_URL", &url)]);
        let copy = connect(&url).await;
        assert_eq!(text(&copy, ROWS).await, "2");
        let triggers = "select string_agg(tgname, ',') from pg_trigger";
        assert_eq!(text(&copy, triggers).await, "own");
    }

    #[tokio::test]
    async fn a_copy_on_another_server_stays_closed_until_it_is_opened() {
        let laptop = Server::start("copy", &[]);
        let admin = connect(&laptop.url("postgres", "postgres")).await;
        text(&admin, "create role dev login password 'dev'").await;
        for guard @ (mode, has_keys) in GUARDS {
            let application = Application::guarded(Server::shared(), guard).await;
            let name = &application.world.db.name;
            text(&admin, &format!("create database {name} owner dev")).await;
            let url = laptop.url("dev", name);
            application.shell(DUMP, &[]);
            application.shell(&recipe("sh", "--no-owner"), &[("COPY_URL", &url)]);
            let dev = connect(&url).await;
            assert_eq!(
                run(&dev, WRITE).await,
                if mode == GuardMode::Enforce {
                    "FL001"
                } else {
                    "ok"
                }
            );

            application.shell(&recipe("sh", "guard open-copy"), &[("COPY_URL", &url)]);
            assert_eq!(run(&dev, WRITE).await, "ok");
            if has_keys {
                let claim = take(&dev, "1").await;
                assert_eq!(
                    run(&dev, &format!("set fencedlock.claim = '{claim}'; {WRITE}")).await,
                    "ok"
                );
                assert!(claim.starts_with("team/writer="), "{claim}");
            }
            application.check("a copy was opened").await;
        }
    }

    #[tokio::test]
    async fn a_superuser_restores_the_guard_with_the_data() {
        for (guard, options) in MODES.into_iter().zip(["", "--single-transaction"]) {
            let mut application = Application::guarded(Server::shared(), guard).await;
            application.check("the installation").await;
            application.shell(DUMP, &[]);
            let restore = format!(
                r#"pg_restore --clean --if-exists {options} --dbname="$ADMIN_URL" app.dump"#
            );
            application.shell(&restore, &[]);
            if guard == (GuardMode::Enforce, false) {
                assert_eq!(application.writes().await, ["ok", "40001", "40001"]);
            }
            application.take_over(9).await;
            application.check(&restore).await;

            // The dump's fence is that of an owner that has since been replaced.
            if guard == (GuardMode::Enforce, false) {
                application.shell(&restore, &[]);
                assert_eq!(application.verdict().await.0, "Unproven NotActivated");
            }
        }
    }
}

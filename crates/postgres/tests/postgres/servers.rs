//! Runs the guard's lifecycle, from installation to removal, on a matrix of server versions and settings. A
//! non-superuser administrator creates the operator's role with the SQL from docs/postgres.md.
//!
//! `make test` runs the machine's own version, the extended tests the newest one, and
//! `make test-postgres VARIANT=all` the others.

use std::{
    io::{Write, stderr},
    process::Command,
    sync::{
        Once, OnceLock,
        atomic::{AtomicU32, Ordering},
    },
};

use fencedlock_core::api::GuardMode;
use fencedlock_postgres::remove;
use fencedlock_store::{
    Activation, ConnectionSource, Examination,
    proof::{Outcome, Probe},
};
use fencedlock_test_servers::{
    FindingsExt,
    postgres::{Db, Server, activate, claim, connect, examine, is_proven, sqlstate, text, until},
};
use fencedlock_testkit::repository;
use serde_json::{Value, json};
use tokio_postgres::Client;

/// The newest major version that is supported and available on this machine.
const NEWEST: &str = "major=newest";

/// SQL that runs before the guard is installed. `DATABASE` and `OWNER` are placeholders.
type Setting = &'static str;

/// One test for each row: `name: server, setting`.
macro_rules! rows {
    ($($(#[$attribute:meta])* $name:ident: $server:expr, $setting:expr;)*) => {
        $(#[tokio::test] $(#[$attribute])* async fn $name() {
            let server = $server;
            Installation::on(server, $setting).await.run_lifecycle().await;
        })*
    };
}

rows! {
    // Not the shared server: before version 16, other tests would report the administrator's CREATEROLE as a
    // bypass.
    the_machines_own: &Server::start("own", &[]), "";
    #[ignore = "make test-postgres VARIANT=all"]
    major_14: &Server::start("14", &["major=14"]), "";
    #[ignore = "make test-postgres VARIANT=all"]
    major_15: &Server::start("15", &["major=15"]), "";
    #[ignore = "make test-postgres VARIANT=all"]
    major_16: &Server::start("16", &["major=16"]), "";
    #[ignore = "make test-postgres VARIANT=all"]
    major_17: &Server::start("17", &["major=17"]), "";
}

/// One test for each major version, which runs the cases for shared tables and keys.
macro_rules! shared_tables_and_keys {
    ($($name:ident: $major:literal;)*) => {
        $(#[tokio::test] #[ignore = "make test-postgres VARIANT=all"] async fn $name() {
            crate::shared::run_all(&Server::start(stringify!($name), &[concat!("major=", $major)])).await;
        })*
    };
}

shared_tables_and_keys! {
    keys_on_14: "14";
    keys_on_15: "15";
    keys_on_16: "16";
    keys_on_17: "17";
    keys_on_18: "18";
}

/// Creates each bypass that exists only in newer PostgreSQL versions.
#[tokio::test]
#[ignore = "make test-postgres VARIANT=all"]
async fn bypasses_of_newer_servers_are_reported() {
    // Some of these changes are server-wide.
    let server = Server::start("newer", &["major=18"]);
    let installation = Installation::on(&server, "").await;
    let db = &installation.db;
    let boundary = installation
        .db
        .declared(installation.spec(), GuardMode::Enforce, 1);
    activate(&boundary, 7, "a").await;
    // Not bypasses: `pg_create_subscription` without CREATE on this database, and membership without INHERIT
    // or SET.
    for (roles, how) in [
        (
            "pg_create_subscription, pg_maintain, pg_signal_autovacuum_worker",
            "",
        ),
        (&db.owner, "with inherit false, set false"),
    ] {
        db.admin
            .batch_execute(&format!("grant {roles} to {} {how}", db.writer))
            .await
            .unwrap();
    }
    assert_eq!(examine(&boundary).await.bypasses(), []);
    for (sql, undo, expected) in [
        (
            "grant create on database DATABASE to APP",
            "revoke create on database DATABASE from APP",
            "may write through a subscription",
        ),
        (
            "grant alter system on parameter archive_command to APP",
            "revoke alter system on parameter archive_command from APP",
            "may act as the server itself (alter system on parameter archive_command)",
        ),
        (
            "create function claims() returns event_trigger language plpgsql as \
             'begin perform set_config(''fencedlock.claim'', ''team/writer=1@x'', false); end'; \
             create event trigger at_login on login execute function claims()",
            "drop function claims() cascade",
            "event trigger at_login, which runs at each login, sets fencedlock.claim",
        ),
    ] {
        let fill = |sql: &str| sql.replace("DATABASE", &db.name).replace("APP", &db.writer);
        db.admin
            .batch_execute(&fill(sql))
            .await
            .unwrap_or_else(|error| panic!("{sql}: {error:?}"));
        let found = examine(&boundary).await;
        assert!(
            found
                .bypasses()
                .iter()
                .any(|found| found.is_writer_bypass() && found.message.contains(expected)),
            "{sql}: {:?}",
            found.bypasses()
        );
        assert!(!is_proven(&found), "{sql}");
        db.admin.batch_execute(&fill(undo)).await.unwrap();
    }
    assert!(is_proven(&examine(&boundary).await));
}

/// The newest server, which rows share that change only their database.
fn newest() -> &'static Server {
    static SHARED: OnceLock<Server> = OnceLock::new();
    SHARED.get_or_init(|| Server::start("newest", &[NEWEST, "max_connections=200"]))
}

/// A user's database, set up according to docs/postgres.md.
struct Installation {
    db: Db,
    /// The administrator, who owns the database, has CREATEROLE, and is no superuser.
    administrator: String,
}

impl Installation {
    async fn on(server: &Server, setting: Setting) -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let n = COUNT.fetch_add(1, Ordering::Relaxed);
        let [name, administrator, operator, owner, writer] = [
            "ledger",
            "administrator",
            "fencedlock",
            "ledger_owner",
            "ledger_app",
        ]
        .map(|name| format!("{name}_{n}"));
        let root = connect(&server.url("postgres", "postgres")).await;
        root.batch_execute(&format!(
            "create role {administrator} login createdb createrole password '{administrator}'"
        ))
        .await
        .unwrap();
        let before = connect(&server.url(&administrator, "postgres")).await;
        for sql in [
            format!("create role {owner}"),
            format!("create role {writer} login password '{writer}'"),
            format!("grant {owner} to {administrator}"),
            format!("create database {name}"),
        ] {
            before.batch_execute(&sql).await.unwrap();
        }
        let admin = connect(&server.url("postgres", &name)).await;
        admin
            .batch_execute(&format!(
                "create table t (id int primary key, v text); insert into t values (1, 'a'), (2, 'b');
                 alter table t owner to {owner};
                 grant select, insert, update, delete on t to {writer}; {}",
                setting.replace("DATABASE", &name).replace("OWNER", &owner)
            ))
            .await
            .unwrap();
        let installation = Self {
            db: Db {
                port: server.port,
                name,
                admin,
                operator,
                owner,
                writer,
            },
            administrator,
        };
        installation.set_up().await;
        installation
    }

    /// Runs step 1 of docs/postgres.md.
    async fn set_up(&self) {
        let page = std::fs::read_to_string(repository().join("docs/postgres.md")).unwrap();
        let (_, step) = page.split_once("**1. ").expect("step 1");
        let (_, sql) = step.split_once("```sql\n").expect("its SQL");
        let (sql, _) = sql.split_once("```").unwrap();
        let administrator = self.db.session(&self.administrator).await;
        let version: u32 = text(&administrator, "show server_version_num")
            .await
            .parse()
            .unwrap();
        let mut refused = Vec::new();
        for line in sql.lines() {
            let statement = line.split("--").next().unwrap();
            let statement = statement
                .replace("ledger_owner", &self.db.owner)
                .replace("ledger_app", &self.db.writer)
                .replace("database ledger ", &format!("database {} ", self.db.name))
                .replace("fencedlock", &self.db.operator)
                .replace('…', &self.db.operator);
            match sqlstate(&administrator, &statement).await.as_str() {
                "ok" => {}
                "42501" => refused.push(statement),
                other => panic!("{statement}: {other}"),
            }
        }
        // As documented, from version 16 this optional grant needs a more privileged role.
        assert_eq!(
            refused.len(),
            usize::from(version >= 160_000),
            "{refused:?}"
        );
        assert!(
            refused
                .iter()
                .all(|statement| statement.contains("pg_read_all_stats, pg_signal_backend")),
            "{refused:?}"
        );
    }

    /// Lets the operator's role see standbys and terminate other roles' transactions. The documented set-up
    /// does not assume this from version 16.
    async fn with_statistics(self) -> Self {
        self.db
            .admin
            .batch_execute(&format!(
                "grant pg_read_all_stats, pg_signal_backend to {}",
                self.db.operator
            ))
            .await
            .unwrap();
        self
    }

    /// Creates a second database that subscribes to table `t`.
    async fn subscriber(&self, server: &Server) -> Client {
        let admin = &self.db.admin;
        let name = &self.db.name;
        // Within one server, the slot must be created before the subscription.
        admin
            .batch_execute("create publication p for table t")
            .await
            .unwrap();
        text(
            admin,
            &format!("select pg_create_logical_replication_slot('{name}', 'pgoutput')"),
        )
        .await;
        admin
            .batch_execute("create database elsewhere")
            .await
            .unwrap();
        let subscriber = connect(&server.url("postgres", "elsewhere")).await;
        let from = format!(
            "host=127.0.0.1 port={} dbname={name} user=postgres password=postgres",
            server.port
        );
        subscriber
            .batch_execute("create table t (id int primary key, v text)")
            .await
            .unwrap();
        let subscribe = format!(
            "create subscription s connection '{from}' publication p with (create_slot = false, slot_name \
             = '{name}', copy_data = false)"
        );
        subscriber.batch_execute(&subscribe).await.unwrap();
        subscriber
    }

    /// Exempts the table owner, whose functions other roles call, and the administrator, who can assume that
    /// role.
    fn spec(&self) -> Value {
        let mut spec = self.db.spec();
        let exemptions = [&self.db.owner, &self.administrator]
            .map(|role| json!({"role": role, "reason": "runs the database"}));
        spec["exemptRoles"] = exemptions.into();
        spec["patience"] = "1ms".into();
        spec
    }

    /// Installs, activates and proves the guard, checks a stale write and bypasses, then removes the guard.
    /// Returns the last proof.
    async fn run_lifecycle(&self) -> Examination {
        let Self { db, administrator } = self;
        let boundary = db.declared(self.spec(), GuardMode::Enforce, 1);
        assert_eq!(activate(&boundary, 7, "a").await, Activation::Activated);
        // Each proof finds what the one before it left.
        let _first = examine(&boundary).await;
        let proof = examine(&boundary).await;
        let answers = proof
            .answers
            .as_ref()
            .unwrap_or_else(|| panic!("no probe ran: {proof:?}"));
        for probe in Probe::ALL {
            assert_eq!(answers.of(probe), Some(&Outcome::Passed), "{probe}");
        }
        assert_eq!(
            (&proof.bypasses()[..], proof.not_durable().as_ref()),
            (&[][..], None)
        );
        assert!(is_proven(&proof), "{proof:?}");

        let old = db.session_with_claim(&claim(7, "a")).await;
        old.batch_execute("begin; update t set v = 'old' where id = 1")
            .await
            .unwrap();
        assert_eq!(
            activate(&boundary, 8, "b").await,
            Activation::Activated,
            "the former owner's open transaction is ended"
        );
        assert!(old.batch_execute("commit").await.is_err());
        let stale = db.session_with_claim(&claim(7, "a")).await;
        let owner = db.session_with_claim(&claim(8, "b")).await;
        assert_eq!(sqlstate(&stale, "update t set v = 'stale'").await, "FL002");
        assert_eq!(
            sqlstate(&owner, "update t set v = 'new' where id = 1").await,
            "ok"
        );
        assert_eq!(
            text(&db.admin, "select string_agg(v, ',' order by id) from t").await,
            "new,b"
        );
        self.dump().await;

        let mut without_exemption = self.spec();
        without_exemption["exemptRoles"]
            .as_array_mut()
            .unwrap()
            .pop();
        db.admin
            .batch_execute(&format!("grant trigger on t to {}", db.writer))
            .await
            .unwrap();
        let found = examine(&db.declared(without_exemption, GuardMode::Enforce, 1))
            .await
            .bypasses();
        let named = |role: &str, by_writer| {
            found.iter().any(|found| {
                found.is_writer_bypass() == by_writer
                    && found.message.contains(&format!("role {role:?}"))
            })
        };
        assert!(
            found.len() == 2 && named(administrator, false) && named(&db.writer, true),
            "{found:?}"
        );

        remove(
            &ConnectionSource::Given {
                url: db.url(&db.operator),
                authorities: None,
            },
            "team",
            "db",
        )
        .await
        .unwrap();
        assert_eq!(sqlstate(&stale, "update t set v = 'free'").await, "ok");
        proof
    }

    /// Checks that the table owner can still dump the database. Skipped if the server is newer than
    /// `pg_dump`.
    async fn dump(&self) {
        static WARNED: Once = Once::new();
        let run = |args: &[&str]| Command::new("pg_dump").args(args).output().unwrap();
        let client = String::from_utf8(run(&["--version"]).stdout).unwrap();
        let major = |version: &str| {
            version
                .split(|c: char| !c.is_ascii_digit())
                .find_map(|digits| digits.parse::<u32>().ok())
                .unwrap()
        };
        let server = text(&self.db.admin, "show server_version").await;
        if major(&client) < major(&server) {
            #[expect(
                clippy::explicit_write,
                reason = "the harness hides eprintln output of passing tests"
            )]
            WARNED.call_once(|| {
                writeln!(
                    stderr(),
                    "servers: pg_dump is not tested on {} and later: the client is version {}",
                    major(&server),
                    major(&client)
                )
                .unwrap()
            });
            return;
        }
        let dump = run(&[
            "--role",
            &self.db.owner,
            "--dbname",
            &self.db.url(&self.administrator),
        ]);
        let dumped = String::from_utf8_lossy(&dump.stdout);
        let error = String::from_utf8_lossy(&dump.stderr);
        assert!(
            dump.status.success() && dumped.contains("COPY public.t "),
            "{error}"
        );
    }
}

mod extended {
    use super::*;

    rows! {
        the_newest: newest(), "";
        read_uncommitted: newest(),
            "alter database DATABASE set default_transaction_isolation = 'read uncommitted'";
        repeatable_read: newest(),
            "alter database DATABASE set default_transaction_isolation = 'repeatable read'";
        serializable: newest(), "alter database DATABASE set default_transaction_isolation = 'serializable'";
        // As Aurora does where wal_level is not logical.
        a_server_that_hides_its_wal: newest(),
            "set allow_system_table_mods = on; alter function pg_current_wal_lsn() rename to hidden_wal_lsn; \
             create function pg_catalog.pg_current_wal_lsn() returns pg_lsn language plpgsql as 'begin raise \
             object_not_in_prerequisite_state using message = ''wal_level must be set to logical''; end'";
        many_roles_and_functions: &Server::start("many-newest", &[NEWEST]),
            "do $$ begin for i in 1..1000 loop execute format('create role login_%s login', i); end loop; for \
             i in 1..100 loop execute format('create function by_owner_%s() returns void language sql security \
             definer as ''select''', i); execute format('revoke execute on function by_owner_%s() from public', \
             i); execute format('alter function by_owner_%s() owner to OWNER', i); end loop; end $$";
    }

    /// PostgreSQL's way to print a trigger's condition must match what the operator expects.
    #[tokio::test]
    async fn shared_tables_are_proven_on_the_newest() {
        crate::shared::every_layout_is_proven_on(&Server::start("shared-newest", &[NEWEST])).await;
    }

    /// No replication client is a limit for a Lease's guard, because a promoted standby admits no earlier claim.
    #[tokio::test]
    async fn replicated() {
        let server = Server::start("replicated", &[NEWEST, "wal_level=logical"]);
        let root = connect(&server.url("postgres", "postgres")).await;
        let received = "select coalesce(string_agg(sync_state, ','), 'none') from pg_stat_replication where \
                        state = 'streaming'";
        let limits = async |installation: Installation| {
            installation
                .with_statistics()
                .await
                .run_lifecycle()
                .await
                .limits()
                .iter()
                .map(|limit| limit.limit_name().unwrap())
                .collect::<Vec<_>>()
        };

        let installation = Installation::on(&server, "").await;
        let subscriber = installation.subscriber(&server).await;
        until(&root, received, "async").await;
        assert_eq!(
            limits(installation).await,
            [],
            "a logical subscriber cannot be promoted"
        );
        subscriber
            .batch_execute("drop subscription s")
            .await
            .unwrap();
        until(&root, received, "none").await;

        assert!(
            server
                .command(&format!("standby {}", server.dir.join("standby").display()))
                .starts_with("ready ")
        );
        for (names, state) in [
            ("", "async"),
            ("walreceiver", "sync"),
            ("ANY 1 (walreceiver)", "quorum"),
        ] {
            root.batch_execute(&format!(
                "alter system set synchronous_standby_names = '{names}'"
            ))
            .await
            .unwrap();
            server.command("reload");
            until(&root, received, state).await;
            assert_eq!(
                limits(Installation::on(&server, "").await).await,
                [],
                "{state}"
            );
        }
    }
}

//! Standbys, subscriptions and backups beside a guarded table.

use std::process::{Command, Stdio};

use fencedlock_core::api::GuardMode;
use fencedlock_test_servers::{
    FindingsExt,
    postgres::{Db, Server, activate, claim, connect, examine, is_proven, sqlstate, text, until},
};

use crate::{changes::Follower, takes::examine_external};

const STREAMING: &str = "select count(*) from pg_stat_replication where state = 'streaming'";

/// A cluster manager may empty `synchronous_standby_names` when a standby falls behind.
#[tokio::test]
async fn a_fallback_to_asynchronous_replication_is_noticed_between_examinations() {
    let server = Server::start("fallback", &[]);
    let db = Db::on(&server).await;
    let boundary = db.boundary(GuardMode::Enforce);
    examine_external(&boundary, 0).await;
    server.command(&format!("standby {}", server.dir.join("standby").display()));
    let replicate = async |names: &str, state: &str| {
        text(
            &db.admin,
            &format!("alter system set synchronous_standby_names = '{names}'"),
        )
        .await;
        server.command("reload");
        until(
            &db.admin,
            "select sync_state from pg_stat_replication",
            state,
        )
        .await;
    };
    replicate("*", "sync").await;
    let mut follower = Follower::settled(&boundary).await;
    follower
        .expect_change("the first poll of a fence that workers move")
        .await;
    assert!(follower.is_quiet());
    replicate("", "async").await;
    follower.expect_change("the asynchronous standby").await;
    assert!(
        examine_external(&boundary, 0).await.limits()[0]
            .message
            .contains("is asynchronous")
    );
}

/// Logical replication applies the initial copy, later rows and a TRUNCATE to a guarded table. The boundary
/// reports the bypass.
#[tokio::test]
async fn subscription_writes_succeed_and_are_reported_as_a_bypass() {
    let server = Server::start("subscription", &["wal_level=logical"]);
    for mode in [GuardMode::Observe, GuardMode::Enforce] {
        let from = Db::on(&server).await;
        let to = Db::on(&server).await;
        to.admin.batch_execute("truncate t").await.unwrap();
        let boundary = to.boundary(mode);
        activate(&boundary, 7, "a").await;
        subscribe(&server, &from, &to).await;
        until(&to.admin, "select count(*) from t", "2").await;
        until(
            &to.admin,
            "select string_agg(srsubstate::text, '') from pg_subscription_rel",
            "r",
        )
        .await;
        from.admin
            .batch_execute("truncate t; insert into t values (9, 'after')")
            .await
            .unwrap();
        until(&to.admin, "select string_agg(v, ',') from t", "after").await;
        let found = examine(&boundary).await;
        let bypasses = found.bypasses();
        let messages: Vec<_> = bypasses
            .iter()
            .filter(|bypass| bypass.is_writer_bypass())
            .map(|bypass| bypass.message.as_str())
            .collect();
        assert!(
            messages
                .iter()
                .any(|text| text
                    .contains("writes to public.t, and the guard does not check its writes")),
            "{messages:?}"
        );
        assert_eq!((is_proven(&found), found.refused), (false, Some(0)));
        to.admin
            .batch_execute(&format!("drop subscription {}", from.name))
            .await
            .unwrap();
    }
}

/// A subscription to another table is not a bypass: writes from that table's triggers are still refused.
#[tokio::test]
async fn trigger_writes_caused_by_a_subscription_are_refused() {
    let server = Server::start("detour", &["wal_level=logical"]);
    let from = Db::on(&server).await;
    let to = Db::on(&server).await;
    to.admin
        .batch_execute(
            "alter table t rename to kept; create table t (like kept including all); create function \
             onward() returns trigger language plpgsql as 'begin insert into public.kept values (new.id + \
             10, new.v); return new; end'; create trigger onward before insert on t for each row execute \
             function onward(); alter table t enable always trigger onward",
        )
        .await
        .unwrap();
    let mut spec = to.spec();
    spec["tables"][0]["name"] = "kept".into();
    activate(&to.declared(spec, GuardMode::Enforce, 1), 7, "a").await;
    subscribe(&server, &from, &to).await;
    until(
        &to.admin,
        "select apply_error_count + sync_error_count > 0 from pg_stat_subscription_stats",
        "t",
    )
    .await;
    assert_eq!(text(&to.admin, "select count(*) from kept").await, "2");
    to.admin
        .batch_execute(&format!("drop subscription {}", from.name))
        .await
        .unwrap();
}

/// Table `t` of one database follows that of another one on the same server.
async fn subscribe(server: &Server, from: &Db, to: &Db) {
    let name = &from.name;
    from.admin
        .batch_execute(&format!("create publication {name} for table t"))
        .await
        .unwrap();
    // Within one server, the slot must be created before the subscription.
    text(
        &from.admin,
        &format!("select pg_create_logical_replication_slot('{name}', 'pgoutput')"),
    )
    .await;
    let connection = format!(
        "host=127.0.0.1 port={} dbname={name} user=postgres password=postgres",
        server.port
    );
    to.admin
        .batch_execute(&format!(
            "create subscription {name} connection '{connection}' publication {name} with (create_slot = \
             false)"
        ))
        .await
        .unwrap();
}

/// The owner of the tables, who is no superuser, could dump the database before there was a guard, and still
/// can.
#[tokio::test]
async fn the_table_owner_can_still_dump_the_database() {
    let db = Db::new().await;
    db.admin
        .batch_execute(&format!("alter role {0} login password '{0}'", db.owner))
        .await
        .unwrap();
    let dump = || {
        let output = Command::new("pg_dump")
            .arg("--dbname")
            .arg(db.url(&db.owner))
            .output()
            .unwrap();
        (
            output.status.success(),
            String::from_utf8_lossy(&output.stdout).contains("COPY public.t"),
            String::from_utf8_lossy(&output.stderr).into_owned(),
        )
    };
    assert_eq!(dump(), (true, true, String::new()));
    let mut spec = db.spec();
    spec["exemptRoles"] =
        serde_json::json!([{"role": db.owner, "reason": "it may log in for this test"}]);
    for (mode, generation) in [
        (GuardMode::Observe, 1),
        (GuardMode::Enforce, 2),
        (GuardMode::Observe, 3),
        (GuardMode::Enforce, 4),
    ] {
        let boundary = db.declared(spec.clone(), mode, generation);
        activate(&boundary, 7, "a").await;
        let found = examine(&boundary).await;
        assert_eq!(
            (dump(), &found.bypasses()[..]),
            ((true, true, String::new()), &[][..]),
            "{mode:?}"
        );
    }
    let owner = connect(&db.url(&db.owner)).await;
    let fence = text(
        &owner,
        "select 'fencedlock.' || quote_ident(relname) from pg_class where relname like 'db%\\_fence' and \
         relname not like '%canary%'",
    )
    .await;
    assert_eq!(
        sqlstate(&owner, &format!("update {fence} set epoch = 9")).await,
        "42501",
        "the table owner has read-only access"
    );
}

mod extended {
    use super::*;

    /// A subscriber is in this state at each connection, and one that keeps failing reconnects every few seconds.
    #[tokio::test]
    async fn a_client_that_has_not_started_to_replicate_is_no_standby() {
        let server = Server::start("connecting", &["wal_level=logical"]);
        let db = Db::on(&server).await;
        let boundary = db.boundary(GuardMode::Enforce);
        let url = server.url("postgres", &db.name);
        let separator = if url.contains('?') { '&' } else { '?' };
        // A logical subscriber, and a physical client that may turn out to be a backup.
        for replication in ["database", "true"] {
            let mut client = Command::new("psql")
                .args(["-X", &format!("{url}{separator}replication={replication}")])
                .stdin(Stdio::piped())
                .spawn()
                .unwrap();
            until(
                &db.admin,
                "select count(*) from pg_stat_replication where state = 'startup'",
                "1",
            )
            .await;
            assert_eq!(
                examine_external(&boundary, 0).await.limits().len(),
                0,
                "replication={replication}"
            );
            client.kill().unwrap();
            client.wait().unwrap();
            until(&db.admin, "select count(*) from pg_stat_replication", "0").await;
        }
    }

    /// A major version upgrade: dump the schema, fill the guarded tables through a subscription, and change the
    /// boundary's URL.
    #[tokio::test]
    async fn a_guarded_database_moves_to_another_server_by_logical_replication() {
        let server = Server::start("move", &["wal_level=logical"]);
        let from = Db::on(&server).await;
        let to = Db::on(&server).await;
        from.fenced(7, "a").await;
        let definitions = Command::new("pg_dump")
            .args(["--schema-only", "--dbname", &from.url("postgres")])
            .output()
            .unwrap();
        assert!(
            definitions.status.success(),
            "{}",
            String::from_utf8_lossy(&definitions.stderr)
        );
        to.admin.batch_execute("drop table t").await.unwrap();
        let mut psql = Command::new("psql")
            .args([
                "--quiet",
                "--set=ON_ERROR_STOP=1",
                "--dbname",
                &to.url("postgres"),
            ])
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        std::io::Write::write_all(&mut psql.stdin.take().unwrap(), &definitions.stdout).unwrap();
        assert!(psql.wait().unwrap().success());
        subscribe(&server, &from, &to).await;
        until(&to.admin, "select count(*) from t", "2").await;
        let owner = from.session_with_claim(&claim(7, "a")).await;
        owner
            .batch_execute("insert into t values (3, 'c')")
            .await
            .unwrap();
        until(&to.admin, "select count(*) from t", "3").await;
        // The new database has no owner yet.
        let moved = Db {
            name: to.name,
            port: to.port,
            admin: to.admin,
            operator: from.operator,
            owner: from.owner,
            writer: from.writer,
        };
        assert_eq!(
            sqlstate(
                &moved.session_with_claim(&claim(7, "a")).await,
                "update t set v = v"
            )
            .await,
            "40001"
        );
        moved
            .admin
            .batch_execute(&format!("drop subscription {}", from.name))
            .await
            .unwrap();
        moved
            .admin
            .batch_execute(&format!(
                "grant create on database {} to {}",
                moved.name, moved.operator
            ))
            .await
            .unwrap();
        let boundary = moved.boundary(GuardMode::Enforce);
        activate(&boundary, 8, "b").await;
        let examined = examine(&boundary).await;
        assert!(is_proven(&examined), "{examined:?}");
        assert_eq!(
            sqlstate(
                &moved.session_with_claim(&claim(8, "b")).await,
                "update t set v = v"
            )
            .await,
            "ok"
        );
        assert_eq!(
            sqlstate(
                &moved.session_with_claim(&claim(7, "a")).await,
                "update t set v = v"
            )
            .await,
            "FL002"
        );
    }

    /// With ordered tokens, a standby that can be promoted without the last take is a limit.
    #[tokio::test]
    async fn a_standby_that_must_have_the_last_activation_is_no_limit() {
        let server = Server::start("quorum", &["wal_level=logical"]);
        let db = Db::on(&server).await;
        // On Amazon RDS, `pg_monitor` stands in for `pg_read_all_stats`.
        let grant = format!(
            "revoke pg_read_all_stats from {0}; grant pg_monitor to {0}",
            db.operator
        );
        db.admin.batch_execute(&grant).await.unwrap();
        let boundary = db.boundary(GuardMode::Enforce);
        let limits = async || {
            examine_external(&boundary, 0)
                .await
                .limits()
                .into_iter()
                .map(|limit| limit.message)
                .collect::<Vec<_>>()
        };

        // A logical decoding consumer and a throttled base backup.
        db.admin
            .batch_execute(
                "create table big as select repeat('x', 1000) from generate_series(1, 30000)",
            )
            .await
            .unwrap();
        let url = server.url("postgres", &db.name);
        let mut consumer = Command::new("pg_recvlogical")
            .args([
                "--create-slot",
                "--start",
                "--slot=consumer",
                "--plugin=test_decoding",
                "--file=-",
                "--dbname",
                &url,
            ])
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        let mut backup = Command::new("pg_basebackup")
            .args([
                "--format=tar",
                "--max-rate=32",
                "--checkpoint=fast",
                "--dbname",
                &url,
                "--pgdata",
            ])
            .arg(server.dir.join("backup"))
            .spawn()
            .unwrap();
        until(
            &db.admin,
            "select count(distinct application_name) from pg_stat_replication where state in ('streaming', \
             'backup')",
            "2",
        )
        .await;
        until(&db.admin, STREAMING, "2").await;
        assert_eq!(
            limits().await,
            Vec::<String>::new(),
            "these clients cannot be promoted"
        );

        consumer.kill().unwrap();
        consumer.wait().unwrap();
        // A base backup streams WAL in a separate process.
        text(
            &db.admin,
            "select count(pg_terminate_backend(pid)) from pg_stat_replication",
        )
        .await;
        assert!(!backup.wait().unwrap().success());
        until(&db.admin, "select count(*) from pg_stat_replication", "0").await;

        let ready = server.command(&format!("standby {}", server.dir.join("standby").display()));
        assert!(ready.starts_with("ready "), "{ready}");
        until(&db.admin, STREAMING, "1").await;
        for (names, expected) in [
            ("", Some("is asynchronous")),
            ("ANY 1 (walreceiver)", None),
            ("walreceiver", None),
            // A listed server that is not connected confirms nothing. CloudNativePG lists even the primary.
            ("ANY 1 (walreceiver, other)", None),
            ("FIRST 1 (other, walreceiver)", None),
        ] {
            db.admin
                .batch_execute(&format!(
                    "alter system set synchronous_standby_names = '{names}'"
                ))
                .await
                .unwrap();
            server.command("reload");
            let state = if names.is_empty() {
                "async"
            } else if names.starts_with("ANY") {
                "quorum"
            } else {
                "sync"
            };
            until(
                &db.admin,
                "select sync_state from pg_stat_replication",
                state,
            )
            .await;
            until(&db.admin, "show synchronous_standby_names", names).await;
            let limits = limits().await;
            assert_eq!(
                limits.len(),
                usize::from(expected.is_some()),
                "{names}: {limits:?}"
            );
            assert!(
                expected.is_none_or(|expected| limits[0].contains(expected)),
                "{names}: {limits:?}"
            );
        }

        // Under CloudNativePG, the limit names its own setting.
        text(
            &db.admin,
            &format!("alter role {} set cnpg.config_sha256 = 'x'", db.operator),
        )
        .await;

        text(&db.admin, "alter system reset synchronous_standby_names").await;
        server.command("reload");
        until(
            &db.admin,
            "select sync_state from pg_stat_replication",
            "async",
        )
        .await;

        let limits = examine_external(&db.boundary(GuardMode::Enforce), 0)
            .await
            .limits();
        assert!(limits[0].message.contains("failoverQuorum"), "{limits:?}");
    }
}

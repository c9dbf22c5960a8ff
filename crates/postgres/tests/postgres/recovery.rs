//! Durability and server identity: crash, failover, restore, a database that moved. The proof is void, and
//! the fence shows where it is.

use std::process::Command;

use fencedlock_core::api::GuardMode;
use fencedlock_postgres::Postgres;
use fencedlock_store::{
    Activation, Backend, ExamineRequest,
    proof::{Proven, conclude},
};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Db, Server, activate, claim, connect, examine, sqlstate, text, until},
};
use k8s_openapi::jiff::Timestamp;

async fn proven(boundary: &Postgres) -> Proven {
    conclude(&examine(boundary).await, None, Some(1), Timestamp::now())
        .1
        .expect("the boundary is proven")
}

#[tokio::test]
async fn non_durable_settings_are_reported() {
    for (setting, word) in [
        ("fsync=off", "fsync"),
        ("full_page_writes=off", "full_page_writes"),
    ] {
        let server = Server::start(setting.split('=').next().unwrap(), &[setting]);
        let db = Db::on(&server).await;
        let reason = examine(&db.boundary(GuardMode::Enforce))
            .await
            .not_durable()
            .expect("the durability problem is reported");
        assert!(reason.contains(word), "{reason}");
    }
    let db = Db::new().await;
    let boundary = db.boundary(GuardMode::Enforce);
    assert_eq!(examine(&boundary).await.not_durable(), None);
    let fence = text(
        &db.admin,
        "select format('%I.%I', 'fencedlock', relname) from pg_class where relkind = 'r' and relname like \
         'db\\_________\\_fence'",
    )
    .await;
    db.admin
        .batch_execute(&format!("alter table {fence} set unlogged"))
        .await
        .unwrap();
    let reason = examine(&boundary)
        .await
        .not_durable()
        .expect("the durability problem is reported");
    assert!(reason.contains("UNLOGGED"), "{reason}");
}

/// A streaming standby that never got the last activation is promoted: the proof is
/// void, the fence shows that it went back, and the next activation puts it above.
#[tokio::test]
async fn a_failover_that_lost_the_last_activation_is_detected() {
    let server = Server::start("failover", &["wal_level=replica", "max_wal_senders=4"]);
    let db = Db::on(&server).await;
    let boundary = db.fenced(7, "a").await;
    let before = proven(&boundary).await;
    let standby = server.dir.join("standby");
    let ready = server.command(&format!("standby {}", standby.display()));
    let port: u16 = ready.strip_prefix("ready ").unwrap().parse().unwrap();
    until(
        &db.admin,
        "select count(*) from pg_stat_replication where state = 'streaming'",
        "1",
    )
    .await;
    assert_eq!(examine(&boundary).await.limits(), []);
    let to_standby = Db {
        port,
        admin: connect(
            &db.url("postgres")
                .replace(&db.port.to_string(), &port.to_string()),
        )
        .await,
        ..db
    };
    let on_standby = to_standby.boundary(GuardMode::Enforce);
    let refused = on_standby
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap_err()
        .to_string();
    assert!(
        refused.contains("standby") && refused.contains("primary"),
        "{refused}"
    );
    to_standby
        .admin
        .batch_execute("alter system set primary_conninfo = ''")
        .await
        .unwrap();
    to_standby
        .admin
        .batch_execute("select pg_reload_conf()")
        .await
        .unwrap();
    until(
        &to_standby.admin,
        "select count(*) from pg_stat_wal_receiver",
        "0",
    )
    .await;
    assert_eq!(activate(&boundary, 8, "b").await, Activation::Activated);
    server.command("promote");
    let promoted = Db {
        admin: connect(&to_standby.url("postgres")).await,
        ..to_standby
    };
    let after = examine(&on_standby).await;
    assert!(
        before.void(Some(1), &after.guard, &after.server).is_some(),
        "{} and {}",
        before.server,
        after.server
    );
    assert_eq!(after.fence.unwrap().epoch.get(), 7, "the fence went back");
    assert_eq!(
        sqlstate(
            &promoted.session_with_claim(&claim(7, "a")).await,
            "update t set v = v"
        )
        .await,
        "40001",
        "no claim passes before the next activation"
    );
    assert_eq!(activate(&on_standby, 8, "b").await, Activation::Activated);
    assert_eq!(
        sqlstate(
            &promoted.session_with_claim(&claim(7, "a")).await,
            "update t set v = v"
        )
        .await,
        "FL002"
    );
}

/// While the synchronous standby is disconnected, a commit on the primary alone completes no activation or
/// proof, even after a restart or a cancelled COMMIT. Otherwise the promoted standby would admit the former
/// owner.
#[tokio::test]
async fn an_activation_counts_when_the_synchronous_standby_has_it() {
    let server = Server::start("synchronous", &["wal_level=replica", "max_wal_senders=4"]);
    let mut db = Db::on(&server).await;
    let boundary = db.with_patience("1ms");
    assert_eq!(activate(&boundary, 2, "a").await, Activation::Activated);
    examine(&boundary).await;
    let ready = server.command(&format!("standby {}", server.dir.join("standby").display()));
    let port = ready.strip_prefix("ready ").unwrap();
    let standby = connect(&db.url("postgres").replace(&db.port.to_string(), port)).await;
    for sql in [
        "alter system set synchronous_standby_names = '*'",
        "select pg_reload_conf()",
    ] {
        db.admin.batch_execute(sql).await.unwrap();
    }
    until(
        &db.admin,
        "select count(*) from pg_stat_replication where sync_state = 'sync'",
        "1",
    )
    .await;
    let conninfo = text(&standby, "show primary_conninfo")
        .await
        .replace('\'', "''");
    let follow = async |primary: &str| {
        for sql in [
            &format!("alter system set primary_conninfo = '{primary}'"),
            "select pg_reload_conf()",
        ] {
            standby.batch_execute(sql).await.unwrap();
        }
    };
    follow("").await;
    until(&db.admin, "select count(*) from pg_stat_replication", "0").await;
    let assert_blocked = async |epoch, holder| match activate(&boundary, epoch, holder).await {
        Activation::Blocked(by) => {
            assert!(
                by.contains("a COMMIT that waits for a synchronous standby"),
                "{by}"
            )
        }
        other => panic!("epoch {epoch} is {other:?}"),
    };
    let is_visible = async |epoch: u64| {
        assert_eq!(
            boundary.observe().await.unwrap().fence.unwrap().epoch.get(),
            epoch
        )
    };
    let committing = "select count(*) from pg_stat_activity where wait_event = 'SyncRep'";

    // The former owner's waiting COMMIT must not be terminated as an open transaction.
    let old = db.session_with_claim(&claim(2, "a")).await;
    let last_write =
        tokio::spawn(async move { sqlstate(&old, "update t set v = 'in time'").await });
    until(&db.admin, committing, "1").await;
    assert_blocked(3, "b").await;
    assert_eq!(
        text(&db.admin, committing).await,
        "1",
        "the COMMIT was not terminated"
    );
    server.command("crash");
    drop(last_write.await);
    assert_blocked(3, "b").await;
    server.command("crash");
    is_visible(3).await;
    db.admin = connect(&db.url("postgres")).await;
    let function = "select oid::regproc::text from pg_proc where proname ~ '_activate$' and proname !~ 'canary'";
    let alone = format!(
        "set synchronous_commit = local; select {}(3, 'b')",
        text(&db.admin, function).await
    );
    assert_eq!(
        text(&db.admin, &alone).await,
        "activated",
        "the function itself does not check replication"
    );
    assert_blocked(3, "b").await;

    let cancelled = async {
        until(
            &db.admin,
            &format!("{committing} and query ilike 'commit%'"),
            "1",
        )
        .await;
        text(
            &db.admin,
            "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'",
        )
        .await
    };
    let ((), cancelled) = futures::join!(assert_blocked(4, "c"), cancelled);
    assert_eq!(cancelled, "t");
    is_visible(4).await;
    let unproven = boundary
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap_err()
        .to_string();
    assert!(unproven.contains("synchronous standby"), "{unproven}");

    follow(&conninfo).await;
    until(
        &db.admin,
        "select count(*) from pg_stat_replication where sync_state = 'sync'",
        "1",
    )
    .await;
    assert_eq!(activate(&boundary, 4, "c").await, Activation::Unchanged);
    server.command("promote");
    let promoted = Db {
        port: port.parse().unwrap(),
        ..db
    };
    let fence = promoted
        .boundary(GuardMode::Enforce)
        .observe()
        .await
        .unwrap()
        .fence;
    assert_eq!(fence.unwrap().epoch.get(), 4);
    activate(&promoted.boundary(GuardMode::Enforce), 4, "c").await;
    for (epoch, holder) in [(2, "a"), (3, "b")] {
        assert_eq!(
            sqlstate(
                &promoted.session_with_claim(&claim(epoch, holder)).await,
                "update t set v = v"
            )
            .await,
            "FL002"
        );
    }
}

/// Restoring a dump into the same database replaces the fence, although the server is unchanged.
#[tokio::test]
async fn a_restored_dump_voids_the_proof() {
    let db = Db::new().await;
    let boundary = db.fenced(7, "a").await;
    let before = proven(&boundary).await;
    let dump = Server::shared().dir.join(format!("{}.dump", db.name));
    let tool = |program: &str, args: &[&str]| {
        let output = Command::new(program)
            .args(args)
            .arg("--dbname")
            .arg(db.url("postgres"))
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "{program}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        output.stdout
    };
    let dumped = tool("pg_dump", &["--format=custom"]);
    let dump_here = std::env::temp_dir().join(dump.file_name().unwrap());
    std::fs::write(&dump_here, dumped).unwrap();
    assert_eq!(activate(&boundary, 9, "b").await, Activation::Activated);
    tool(
        "pg_restore",
        &["--clean", "--if-exists", dump_here.to_str().unwrap()],
    );
    std::fs::remove_file(&dump_here).unwrap();
    let found = examine(&boundary).await;
    assert!(before.void(Some(1), &found.guard, &found.server).is_some());
    assert_eq!(found.fence.unwrap().epoch.get(), 7);
    // The guard is intact after the repair, whether or not `pg_restore` preserved `ENABLE ALWAYS`.
    let repaired = boundary
        .examine_now(&ExamineRequest {
            repair: true,
            is_known: true,
            ..ExamineRequest::default()
        })
        .await
        .unwrap();
    assert!(
        conclude(&repaired, None, Some(1), Timestamp::now())
            .1
            .is_some(),
        "{:?}",
        repaired.guard_altered()
    );
    assert_eq!(activate(&boundary, 9, "b").await, Activation::Activated);
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&claim(7, "a")).await,
            "update t set v = v"
        )
        .await,
        "FL002"
    );
}

/// If the schema is dropped or the database moves without it, the new fence has no holder and refuses every
/// writer until it is activated.
#[tokio::test]
async fn a_lost_fence_refuses_everybody_until_it_is_activated() {
    let db = Db::new().await;
    let boundary = db.fenced(7, "a").await;
    let before = proven(&boundary).await;
    db.admin
        .batch_execute("drop schema fencedlock cascade")
        .await
        .unwrap();
    assert_eq!(boundary.observe().await.unwrap().fence, None);
    // An operator that knows the guard was installed reports it as missing, and repairs it in the next
    // proof.
    let known = boundary
        .examine_now(&ExamineRequest {
            is_known: true,
            ..ExamineRequest::default()
        })
        .await
        .unwrap();
    assert!(
        known
            .guard_altered()
            .is_some_and(|text| text.contains("is missing from this database"))
    );
    let found = boundary
        .examine_now(&ExamineRequest {
            is_known: true,
            repair: true,
            ..ExamineRequest::default()
        })
        .await
        .unwrap();
    assert!(before.void(Some(1), &found.guard, &found.server).is_some());
    assert_eq!(found.fence, None);
    assert_ne!(
        sqlstate(
            &db.session_with_claim(&claim(7, "a")).await,
            "update t set v = v"
        )
        .await,
        "ok"
    );
    assert_eq!(
        activate(&boundary, 7, "a").await,
        Activation::Activated,
        "the current owner continues"
    );
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&claim(7, "a")).await,
            "update t set v = v"
        )
        .await,
        "ok"
    );
}

mod extended {
    use super::*;

    /// Recovery advances a sequence past the values that `nextval` has cached.
    #[tokio::test]
    async fn a_crash_adds_no_refusals() {
        let server = Server::start("refusals", &[]);
        let db = Db::on(&server).await;
        db.fenced(1, "a").await;
        assert_eq!(
            sqlstate(&db.session(&db.writer).await, "delete from t").await,
            "FL001"
        );
        // This commit also makes the record of the refusal durable.
        db.admin
            .batch_execute("create table durable ()")
            .await
            .unwrap();
        let refused = async || examine(&db.boundary(GuardMode::Enforce)).await.refused;
        assert_eq!(refused().await, Some(1));

        server.command("crash");
        assert_eq!(refused().await, Some(1));
    }

    /// Only the caller's timeout limits a login, because users can raise that.
    #[tokio::test]
    async fn a_fence_is_read_although_logins_are_slower_than_a_poll_allows() {
        let server = Server::start("slow", &[]);
        let db = Db::on(&server).await;
        let boundary = db.fenced(1, "a").await;
        for sql in [
            "alter system set pre_auth_delay = 9",
            "select pg_reload_conf()",
        ] {
            db.admin.batch_execute(sql).await.unwrap();
        }
        until(&db.admin, "select current_setting('pre_auth_delay')", "9s").await;
        assert_eq!(
            boundary.observe().await.unwrap().fence.unwrap().epoch.get(),
            1
        );
    }

    /// After a crash with asynchronous commits, a completed activation persists and the proof stays valid.
    #[tokio::test]
    async fn an_activation_survives_a_crash_with_asynchronous_commits() {
        let server = Server::start("crash", &["synchronous_commit=off", "wal_writer_delay=10s"]);
        let db = Db::on(&server).await;
        let boundary = db.boundary(GuardMode::Enforce);
        let before = proven(&boundary).await;
        for epoch in 1..20 {
            assert_eq!(activate(&boundary, epoch, "a").await, Activation::Activated);
            server.command("crash");
            let fence = boundary.observe().await.unwrap().fence.unwrap();
            assert_eq!(fence.epoch.get(), epoch, "a crash lost the activation");
            if epoch % 7 == 0 {
                let stale = connect(&db.url(&db.writer)).await;
                stale
                    .batch_execute(&format!(
                        "set fencedlock.claim = '{}'",
                        claim(epoch - 1, "a")
                    ))
                    .await
                    .unwrap();
                assert_eq!(activate(&boundary, epoch, "a").await, Activation::Activated);
                assert_eq!(sqlstate(&stale, "update t set v = v").await, "FL002");
            }
        }
        let after = examine(&boundary).await;
        assert_eq!(
            before.void(Some(1), &after.guard, &after.server),
            None,
            "the same server"
        );
        assert_eq!(after.not_durable(), None);
    }
}

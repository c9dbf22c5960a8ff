//! Owners whose snapshot is older than their claim, and so lacks the last writes of the former owner.

use std::sync::Arc;

use fencedlock_core::api::Reason;
use fencedlock_mysql::MySql;
use fencedlock_store::{Backend, proof::conclude};
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use fencedlock_testkit::TIMEOUT;
use k8s_openapi::jiff::Timestamp;
use serde_json::json;
use tokio::{sync::mpsc::unbounded_channel, time::timeout};

const INCREMENT: &str = "select v + 1 into @next from app.t; update app.t set v = @next";
const WITHOUT_CHECK: (&str, &str) = (
    "elseif problem = 'snapshot' then",
    "elseif problem = 'snapshot' then set problem = null; elseif false then",
);
/// Makes the guard treat no claim as fresh.
const ALWAYS_READS: (&str, &str) = (
    "@fencedlock_fresh_claim as binary), x'0a')) > 0",
    "null as binary), x'0a')) > 0",
);

/// A lock with a Lease or with keys.
struct Lock<'a> {
    server: &'a Server,
    backend: MySql,
    has_keys: bool,
}

impl<'a> Lock<'a> {
    fn new(server: &'a Server, mode: &str, has_keys: bool) -> Self {
        let backend = server
            .backend(&boundary(mode, json!({})))
            .with_database_epochs(Some(has_keys));
        Self {
            server,
            backend,
            has_keys,
        }
    }

    /// Begins the next term, and returns its claim.
    async fn hand_over(&self) -> String {
        if self.has_keys {
            return self
                .server
                .session("worker")
                .await
                .take("team/a", "k")
                .await;
        }
        let epoch = self
            .server
            .sql("select coalesce(max(epoch), 0) + 1 from fencedlock.fences")
            .parse()
            .unwrap();
        activate(&self.backend, epoch).await;
        claim(epoch)
    }

    /// A worker reads, another increments a counter, and the first takes over and increments it in the same
    /// transaction. Returns its refusal and the counter, which is 2 unless it was refused or an update was lost.
    async fn increment_twice(&self, level: &str) -> (Option<String>, String) {
        let mut first = self
            .server
            .claiming("worker", &self.hand_over().await)
            .await;
        first.text("update app.t set v = '0'").await;
        let mut second = self.server.session("worker").await;
        second
            .text(&format!(
                "set transaction isolation level {level}; start transaction; select count(*) from app.work"
            ))
            .await;
        first.text(INCREMENT).await;
        second.claim(&self.hand_over().await).await;
        let refusal = second.refusal(INCREMENT).await;
        second.text("commit").await;
        let counter = self.server.sql("select v from app.t");
        assert_eq!(
            second
                .code(&format!("start transaction; {INCREMENT}; commit"))
                .await,
            OK
        );
        (refusal, counter)
    }
}

/// A writer writes, another transaction commits, and the writer then reads for the first time. Returns whether it
/// sees that commit, as it does without a guard.
async fn sees_later_commit(server: &Server, writer: &mut Session) -> bool {
    server.sql("delete from app.work");
    writer
        .text(&format!(
            "set transaction isolation level repeatable read; start transaction; {INSERT}"
        ))
        .await;
    server.sql("insert into app.work values (1)");
    writer.text("select count(*) from app.work; commit").await == "1"
}

/// A server without snapshot isolation, which would refuse an old snapshot before the guard does.
fn server(options: &[&str]) -> Server {
    let server =
        Server::with_options(&[&["--loose-innodb-snapshot-isolation=0"], options].concat());
    server.sql("create table app.work (n int)");
    server
}

#[tokio::test]
async fn an_old_snapshot_is_refused_with_and_without_a_binary_log() {
    for options in [&[][..], &["--skip-log-bin", "--binlog-format=MIXED"]] {
        let server = server(options);
        for has_keys in [false, true] {
            let lock = Lock::new(&server, "Enforce", has_keys);
            prove(&lock.backend).await;
            for level in ISOLATION_LEVELS {
                let (refusal, counter) = lock.increment_twice(level).await;
                if level == "repeatable read" {
                    let refusal = refusal.unwrap();
                    assert!(
                        refusal.starts_with("FL002") && refusal.contains("snapshot is older"),
                        "{refusal}"
                    );
                    assert!(
                        refusal.ends_with("explain FL002") && counter == "1",
                        "{refusal} {counter}"
                    );
                } else {
                    assert_eq!((refusal, counter.as_str()), (None, "2"), "{level}");
                }
            }
        }
        if is_mariadb() {
            server.sql("set global innodb_snapshot_isolation = on");
            let lock = Lock::new(&server, "Enforce", true);
            prove(&lock.backend).await;
            assert!(
                lock.increment_twice("repeatable read")
                    .await
                    .0
                    .unwrap()
                    .contains("Record has changed")
            );
        }
    }
}

#[tokio::test]
async fn a_fresh_claim_starts_no_snapshot() {
    let server = server(&[]);
    for (mode, has_keys) in [
        ("Observe", false),
        ("Enforce", false),
        ("Observe", true),
        ("Enforce", true),
    ] {
        let lock = Lock::new(&server, mode, has_keys);
        let twin = lock
            .backend
            .clone()
            .with_defect(ALWAYS_READS.0, ALWAYS_READS.1);
        for (backend, is_sound) in [(&twin, false), (&lock.backend, true)] {
            examine(backend).await;
            let mut owner = server.session("worker").await;
            if has_keys {
                // The take marks its claim on this connection, and a later take keeps that mark.
                let claim = owner.take("team/a", "k").await;
                owner.take("team/a", "other").await;
                assert_eq!(owner.text("select last_insert_id()").await, "0");
                owner.claim(&claim).await;
            } else {
                let lock = Lock {
                    server: &server,
                    backend: backend.clone(),
                    has_keys,
                };
                owner.claim_fresh(&lock.hand_over().await).await;
            }
            assert_eq!(
                sees_later_commit(&server, &mut owner).await,
                is_sound,
                "{mode} {has_keys}"
            );
        }
    }
}

#[tokio::test]
async fn an_opened_guard_starts_no_snapshot() {
    let server = server(&[]);
    let lock = Lock::new(&server, "Enforce", false);
    activate(&lock.backend, 1).await;
    lock.backend.open().await.unwrap();
    let (mut web, mut later_owner) = (server.session("web").await, server.worker(9).await);
    assert!(
        sees_later_commit(&server, &mut web).await
            && sees_later_commit(&server, &mut later_owner).await
    );

    // The twin: without its hint, a write has to read the opening twice.
    server.sql("update fencedlock.opening_hints set is_open = false");
    assert!(!sees_later_commit(&server, &mut web).await);
}

#[tokio::test]
async fn an_earlier_fresh_claim_does_not_excuse_an_old_snapshot() {
    let server = server(&[]);
    let lock = Lock::new(&server, "Enforce", true);
    prove(&lock.backend).await;
    let mut worker = server.session("worker").await;
    worker.take("team/a", "k").await;
    worker
        .text("start transaction with consistent snapshot")
        .await;
    assert_eq!(
        worker
            .code("call fencedlock.take_key('team/a', 1, 'k')")
            .await,
        1568
    );
    worker.claim(&lock.hand_over().await).await;
    assert!(
        worker
            .refusal(INSERT)
            .await
            .unwrap()
            .contains("snapshot is older")
    );
}

#[tokio::test]
async fn observe_judges_a_fresh_claim_by_the_time_of_its_write() {
    let server = server(&[]);
    for has_keys in [false, true] {
        let lock = Lock::new(&server, "Observe", has_keys);
        let before = examine(&lock.backend).await.refused.unwrap();
        let (mut valid, mut stale) = (
            server.session("worker").await,
            server.session("worker").await,
        );
        let first = lock.hand_over().await;
        valid.claim_fresh(&first).await;
        stale.claim_fresh(&first).await;
        // Its open transaction does not delay the next owner.
        valid.text(&format!("start transaction; {INSERT}")).await;
        lock.hand_over().await;
        valid.text("commit").await;
        stale.text(INSERT).await;
        valid.claim_fresh(&lock.hand_over().await).await;
        valid.text(INSERT).await;
        for _ in 0..2 {
            let examination = examine(&lock.backend).await;
            assert_eq!(examination.refused, Some(before + 1), "{has_keys}");
            assert_eq!(
                examination.last_refused,
                Some(format!("user worker, claim {first}"))
            );
        }

        // The twin: without the time at which a claim ended, its valid write counts too.
        valid.claim_fresh(&lock.hand_over().await).await;
        valid.text(INSERT).await;
        lock.hand_over().await;
        server.sql("delete from fencedlock.former_claims");
        assert_eq!(examine(&lock.backend).await.refused, Some(before + 2));
    }
}

#[tokio::test]
async fn the_poll_notices_a_stale_write_with_a_fresh_claim() {
    let server = server(&[]);
    let lock = Lock::new(&server, "Observe", true);
    let (events, mut received) = unbounded_channel();
    let polls = events.clone();
    let follow = lock.backend.clone().with_poll_period(POLL_PERIOD).follow(
        Arc::new(move |_| _ = events.send("change")),
        Arc::new(move |_| _ = polls.send("answer")),
    );
    examine(&lock.backend).await;
    let (claim, mut former) = (lock.hand_over().await, server.session("worker").await);
    former.claim_fresh(&claim).await;
    former.text(INSERT).await;
    lock.hand_over().await;
    let _poll = tokio::spawn(follow.unwrap());
    assert_eq!(
        [received.recv().await, received.recv().await],
        [Some("answer"); 2]
    );

    let mut former = server.session("worker").await;
    former.claim_fresh(&claim).await;
    former.text(INSERT).await;
    timeout(TIMEOUT, async {
        while received.recv().await != Some("change") {}
    })
    .await
    .unwrap();
}

#[tokio::test]
async fn a_guard_without_the_check_loses_an_update_and_fails_the_probe() {
    let server = server(&[]);
    for has_keys in [false, true] {
        let mut lock = Lock::new(&server, "Enforce", has_keys);
        lock.backend = lock.backend.with_defect(WITHOUT_CHECK.0, WITHOUT_CHECK.1);
        let (findings, proof) = conclude(
            &examine(&lock.backend).await,
            None,
            Some(1),
            Timestamp::now(),
        );
        assert!(
            proof.is_none()
                && findings
                    .stale_accepted()
                    .unwrap()
                    .contains("snapshot is older")
        );
        assert_eq!(
            lock.increment_twice("repeatable read").await,
            (None, "1".to_owned())
        );
    }
}

#[tokio::test]
async fn observe_counts_an_old_snapshot() {
    let server = server(&[]);
    for has_keys in [false, true] {
        let lock = Lock::new(&server, "Observe", has_keys);
        let before = examine(&lock.backend).await.refused.unwrap();
        assert_eq!(
            lock.increment_twice("repeatable read").await,
            (None, "1".to_owned())
        );
        let examination = examine(&lock.backend).await;
        assert_eq!(examination.refused, Some(before + 1));
        assert!(
            examination
                .last_refused
                .unwrap()
                .contains("snapshot is older")
        );
    }
}

#[tokio::test]
async fn a_mixed_binary_log_hides_the_snapshot_and_prevents_a_proof() {
    let server = server(&[]);
    server.sql("set global binlog_format = 'MIXED'");
    let lock = Lock::new(&server, "Enforce", false);
    let (findings, proof) = conclude(
        &examine(&lock.backend).await,
        None,
        Some(1),
        Timestamp::now(),
    );
    assert!(
        proof.is_none() && findings.stale_accepted().is_none(),
        "{findings:#?}"
    );
    assert!(findings.bypass().unwrap().contains("binlog_format MIXED"));
    assert_eq!(
        lock.increment_twice("repeatable read").await,
        (None, "1".to_owned())
    );

    // A session keeps its format, and the operator cannot see it.
    let current = lock.hand_over().await;
    let mut mixed = server.claiming("worker", &current).await;
    let mut statement = server.claiming("admin", &current).await;
    statement
        .text("set session binlog_format = 'STATEMENT'")
        .await;
    server.sql("set global binlog_format = 'ROW'");
    prove(&lock.backend).await;
    for session in [&mut mixed, &mut statement] {
        assert!(session.refusal(INSERT).await.unwrap().contains("reconnect"));
    }
    assert_eq!(
        server.claiming("worker", &current).await.code(INSERT).await,
        OK
    );
    examine(&lock.backend.with_defect("@@binlog_format in", "'ROW' in")).await;
    assert_eq!(mixed.code(INSERT).await, OK);
}

#[tokio::test]
async fn observe_is_withheld_where_it_could_fail_a_write() {
    let server = server(&[]);
    let mut lock = Lock::new(&server, "Observe", false);
    if !is_mariadb() {
        return assert_eq!(examine(&lock.backend).await.unproven_reason(), None);
    }
    server.sql("set global innodb_snapshot_isolation = on, binlog_format = 'MIXED'");
    lock.backend = lock.backend.accepting(&[]);
    let report = examine(&lock.backend).await;
    assert_eq!(
        report.unproven_reason(),
        Some(Reason::SideEffectNotAccepted)
    );
    assert!(
        report
            .unfinished()
            .unwrap()
            .contains("acceptSideEffects lists SnapshotConflicts")
    );
    assert!(lock.backend.activate_now(&owner(1)).await.is_err());
    assert_eq!(server.sql("show databases like 'fencedlock'"), "");

    // A guard that has lost its triggers with its boundary counts as new.
    let unaccepted = lock.backend.clone();
    examine(&unaccepted.clone().accepting(&["SnapshotConflicts"])).await;
    assert_eq!(unaccepted.stop_logging().await, Ok(()));
    assert_eq!(
        examine(&unaccepted).await.unproven_reason(),
        Some(Reason::SideEffectNotAccepted)
    );

    // The twin: the accepted effect is real.
    lock.backend = lock.backend.accepting(&["SnapshotConflicts"]);
    assert_eq!(examine(&lock.backend).await.notes(), [""; 0]);
    let mut former = server.claiming("worker", &lock.hand_over().await).await;
    let mut web = server.session("web").await;
    for session in [&mut former, &mut web] {
        session
            .text("start transaction with consistent snapshot")
            .await;
    }
    lock.hand_over().await;
    assert_eq!(
        [web.code(INSERT).await, former.code(INSERT).await],
        [OK, SNAPSHOT_CONFLICT]
    );
    web.text("commit").await;

    let report = examine(&unaccepted).await;
    assert!(
        report.notes()[0].contains("SnapshotConflicts") && server.triggers() == "3",
        "{report:#?}"
    );
}

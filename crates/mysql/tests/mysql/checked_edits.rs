//! Adding and removing checked transactions, and leaving a guard that has them.

use std::cell::Cell;

use fencedlock_mysql::MySql;
use fencedlock_store::{Backend, Examination, ExamineRequest, MovedBy};
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use fencedlock_testkit::eventually;
use serde_json::{Value, json};

const INVALID_TAKE: u16 = 30003;
const MAY_SKIP_FENCE: &str = "team/a=0@0-0000000000000000-checked";
const ROUTINES: &str =
    "select count(*) from information_schema.routines where routine_schema = 'fencedlock'";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Level {
    Triggers,
    Both,
    Transactions,
}

fn backend(server: &Server, level: Level) -> MySql {
    let declared = match level {
        Level::Triggers => boundary("Enforce", json!({})),
        Level::Both => boundary("Enforce", json!({"transactions": {}})),
        Level::Transactions => checked("Enforce"),
    };
    keyed(server, &declared)
}

fn keyed(server: &Server, declared: &Value) -> MySql {
    server.backend(declared).with_database_epochs(Some(true))
}

/// Tests a guard while `work` is repeated.
async fn examine_during(backend: &MySql, mut work: impl AsyncFnMut()) -> Examination {
    let is_done = Cell::new(false);
    let examine = async {
        // An attempt may find the table busy.
        let report = eventually("the examination", async || backend.report(&known()).await).await;
        is_done.set(true);
        report
    };
    let repeat = async {
        while !is_done.get() {
            work().await;
        }
    };
    tokio::join!(examine, repeat).0
}

#[tokio::test]
async fn every_edit_keeps_the_owner_in_and_the_former_owner_out() {
    use Level::{Both, Transactions, Triggers};
    let server = Server::new();
    prove(&backend(&server, Transactions)).await;
    let mut worker = server.session("worker").await;
    let (former, current) = (
        worker.take_checked("k").await.unwrap(),
        worker.take_checked("k").await.unwrap(),
    );
    for level in [Both, Triggers, Both, Transactions, Triggers, Transactions] {
        let report = examine_during(&backend(&server, level), async || {
            assert_eq!(
                [
                    worker.write_checked(&former).await,
                    worker.write_checked(&current).await
                ],
                [NOT_OWNER, OK]
            );
            // A claim that `enter` ignores is issued only while triggers check it.
            let taken = worker.take_checked("other").await.unwrap();
            assert!(
                taken.ends_with("-checked") || server.triggers() == "3",
                "{level:?}"
            );
            worker.text("do sleep(0.05)").await;
        })
        .await;
        assert!(
            is_proven(&report) && report.guard_altered().is_none(),
            "{level:?}: {report:#?}"
        );
        let has_triggers = level != Transactions;
        assert_eq!(server.triggers() == "3", has_triggers, "{level:?}");
        assert_eq!(
            limits(&report).contains(&"UnclaimedWritesPass".to_owned()),
            !has_triggers,
            "{level:?}"
        );
        assert_eq!(
            server.session("worker").await.code(INSERT).await,
            if has_triggers { NO_CLAIM } else { OK }
        );
        assert_eq!(
            worker
                .take_checked("other")
                .await
                .unwrap()
                .ends_with("-checked"),
            level != Triggers
        );
        let ticket = worker.text("call fencedlock.ticket('team/a')").await;
        let released = worker
            .code(&format!(
                "call fencedlock.take_key('team/a', {ticket}, 'other')"
            ))
            .await;
        assert_eq!(
            released,
            if level == Triggers { OK } else { INVALID_TAKE },
            "{level:?}"
        );
    }
    prove(&backend(&server, Transactions)).await;
    assert_eq!(server.sql(ROUTINES), "10");
}

#[tokio::test]
async fn an_unfinished_edit_leaves_the_earlier_check_in_force() {
    let server = Server::new();
    prove(&backend(&server, Level::Triggers)).await;
    let mut worker = server.session("worker").await;
    let unchecked = worker.take_checked("early").await.unwrap();

    // The triggers are hidden from an operator that has lost its privileges too early, and need their routines.
    server.sql("revoke trigger on app.* from fencedlock");
    for _ in 0..2 {
        let error = backend(&server, Level::Transactions)
            .report(&known())
            .await
            .unwrap_err()
            .to_string();
        assert!(error.contains("TRIGGER on table app.t"), "{error}");
        assert_eq!(worker.write_checked(&unchecked).await, OK);
    }
    server.sql("grant trigger on app.* to fencedlock");
    let notes = prove(&backend(&server, Level::Transactions)).await.notes();
    assert!(notes[0].contains("restart the workers"), "{notes:?}");
    let former = worker.take_checked("early").await.unwrap();
    assert_eq!(
        prove(&backend(&server, Level::Transactions)).await.notes(),
        [""; 0]
    );

    // Claims stay checked while a table lacks its triggers.
    let missing = keyed(
        &server,
        &boundary(
            "Enforce",
            json!({"tables": [{"schema": "app", "name": "later"}]}),
        ),
    );
    assert!(
        missing
            .report(&known())
            .await
            .unwrap_err()
            .to_string()
            .contains("does not exist")
    );
    assert!(
        worker
            .take_checked("early")
            .await
            .unwrap()
            .ends_with("-checked")
    );
    assert_eq!(worker.write_checked(&former).await, NOT_OWNER);
}

#[tokio::test]
async fn an_open_checked_transaction_does_not_keep_the_triggers_from_observing() {
    let server = Server::new();
    prove(&backend(&server, Level::Both)).await;
    let (mut open, mut worker) = (
        server.session("worker").await,
        server.session("worker").await,
    );
    let claim = open.take_checked("k").await.unwrap();
    assert_eq!(
        [open.begin_checked(&claim).await, worker.code(INSERT).await],
        [OK, NO_CLAIM]
    );
    let observing = keyed(&server, &boundary("Observe", json!({"transactions": {}})));
    let error = observing.report(&known()).await.unwrap_err().to_string();
    assert!(
        error.contains("while a checked transaction is open"),
        "{error}"
    );
    assert_eq!(worker.code(INSERT).await, OK);
}

#[tokio::test]
async fn a_lease_replaces_the_checks_only_with_triggers() {
    let server = Server::new();
    prove(&server.checking("Enforce")).await;
    let mut worker = server.session("worker").await;
    let claim = worker.take_checked("k").await.unwrap();
    let error = server
        .backend(&checked("Enforce"))
        .activate_now(&owner(100))
        .await
        .unwrap_err();
    assert!(error.to_string().contains("epochs: Database"), "{error}");

    let with_lease = server.backend(&boundary("Enforce", json!({"transactions": {}})));
    assert_eq!(worker.begin_checked(&claim).await, OK);
    let error = with_lease.activate_now(&owner(100)).await.unwrap_err();
    assert!(
        error
            .to_string()
            .contains("while a checked transaction is open"),
        "{error}"
    );
    worker.text("commit").await;
    activate(&with_lease, 100).await;
    assert_eq!(
        [
            worker.write_checked(&claim).await,
            server.worker(100).await.code(INSERT).await
        ],
        [NOT_OWNER, OK]
    );
    assert_eq!(
        worker
            .code(&format!("rollback; {}", enter("team/a=100@pod-checked")))
            .await,
        OK
    );
}

#[tokio::test]
async fn an_upgrade_adds_missing_procedures_and_replaces_only_outdated_ones() {
    const CREATED: &str = "select routine_name, created, routine_definition from information_schema.routines where \
                           routine_name in ('ticket', 'take_key', 'extend_key') order by 1";
    let server = Server::new();
    let with_triggers = backend(&server, Level::Triggers);
    let before = prove(&with_triggers).await;
    server.sql(
        "use fencedlock; drop table check_modes, check_marks, checked_takes; drop procedure enter; drop procedure \
         take_checked",
    );
    let (routines, mut worker) = (server.sql(CREATED), server.session("worker").await);
    let report = examine_during(&with_triggers, async || {
        let claim = worker.take("team/a", "k").await;
        worker.claim(&claim).await;
        assert_eq!(worker.code(INSERT).await, OK);
    })
    .await;
    assert!(is_proven(&report) && !report.voids_proof, "{report:#?}");
    assert_eq!(
        (report.guard, report.server, server.sql(CREATED)),
        (before.guard, before.server, routines)
    );
    assert!(
        !worker
            .take_checked("k")
            .await
            .unwrap()
            .ends_with("-checked")
    );

    // Only the current `take_key` says what to do.
    let earlier = include_str!("../../src/sql/migrations/format_4/take_key.sql")
        .replace("@login@", "cast(left(user(), char_length(user()) - locate('@', reverse(user()))) as binary)")
        .replace(
            "@refuse_ticket@",
            "signal sqlstate 'FL004' set mysql_errno = 30004, message_text = 'fencedlock: this ticket is outdated: \
             read a new one, and acquire the lock again';",
        );
    server.sql(&format!(
        "use fencedlock; drop procedure take_key;\ndelimiter $$\ncreate definer = fencedlock_guard procedure \
         take_key(of_lock blob, ticket bigint, of_key mediumtext character set utf8mb4) {earlier}$$"
    ));
    prove(&backend(&server, Level::Both)).await;
    let refusal = worker
        .refusal("call fencedlock.take_key('team/a', 0, 'new')")
        .await
        .unwrap();
    assert!(
        refusal.starts_with("FL003") && refusal.contains("upgrade"),
        "{refusal}"
    );
}

#[tokio::test]
async fn an_opened_guard_still_checks_and_a_removed_one_does_not() {
    let server = Server::new();
    let backend = server.checking("Enforce");
    prove(&backend).await;
    let mut worker = server.session("worker").await;
    let former = worker.take_checked("k").await.unwrap();
    backend.open().await.unwrap();
    let current = worker.take_checked("k").await.unwrap();
    for (claim, expected) in [(&*former, NOT_OWNER), (&current, OK), (MAY_SKIP_FENCE, OK)] {
        assert_eq!(worker.write_checked(claim).await, expected, "{claim}");
    }
    assert!(
        backend
            .report(&known())
            .await
            .unwrap_err()
            .to_string()
            .contains("is open")
    );
    let with_lock = ExamineRequest {
        moved_by: MovedBy::Owners {
            floor: 0,
            newest: None,
        },
        ..known()
    };
    assert!(is_proven(&backend.report(&with_lock).await.unwrap()));
    assert_eq!(worker.write_checked(MAY_SKIP_FENCE).await, NOT_OWNER);

    let remove = |flags: &[&str]| {
        Server::guard_command(
            &server.url("fencedlock"),
            &[&["remove", "db", "-n", "team"], flags].concat(),
        )
    };
    assert_eq!(worker.begin_checked(&current).await, OK);
    assert!(remove(&[]).unwrap_err().contains("Repeat the command"));
    worker.text("commit").await;
    assert!(
        remove(&[])
            .unwrap()
            .contains("its transactions are no longer checked")
    );
    assert_eq!(
        [
            worker.write_checked(&former).await,
            worker.write_checked(&current).await
        ],
        [OK, OK]
    );
    let meanwhile = worker.take_checked("k").await.unwrap();
    assert_eq!(worker.take("team/a", "k").await, meanwhile);

    assert_eq!(worker.begin_checked(&meanwhile).await, OK);
    let error = backend
        .report(&ExamineRequest {
            repair: true,
            ..known()
        })
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("checked transaction is open"), "{error}");
    worker.text("commit").await;
    prove(&backend).await;
    assert_eq!(
        [
            worker.write_checked(&current).await,
            worker.write_checked(&meanwhile).await
        ],
        [NOT_OWNER; 2]
    );
    assert!(
        remove(&["--purge"])
            .unwrap()
            .contains("schema fencedlock is gone")
    );
}

#[tokio::test]
async fn transactions_are_added_beside_a_replica_only_once_the_boundary_accepts_it() {
    let (server, replica) = (Server::new(), Server::new());
    prove(&backend(&server, Level::Triggers)).await;
    replica.follow(&server);
    eventually("the replica to connect", async || {
        server.sql("show processlist").contains("Binlog Dump")
    })
    .await;
    let mut worker = server.session("worker").await;
    let both = backend(&server, Level::Both);
    assert!(format!("{:?}", both.report(&known()).await.unwrap()).contains("FilteredReplicas"));
    assert!(
        !worker
            .take_checked("k")
            .await
            .unwrap()
            .ends_with("-checked")
    );
    prove(&both.accepting(&["FilteredReplicas"])).await;
    assert!(
        worker
            .take_checked("k")
            .await
            .unwrap()
            .ends_with("-checked")
    );
}

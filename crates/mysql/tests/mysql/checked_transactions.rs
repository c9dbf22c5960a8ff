//! What the procedures `take_checked` and `enter` do for a worker.

use std::{cell::Cell, sync::Arc};

use fencedlock_store::{ExamineRequest, MovedBy};
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use fencedlock_testkit::eventually;
use serde_json::json;

const INVALID_TAKE: u16 = 30003;
const LOCK_WAIT_TIMEOUT: u16 = 1205;
const COUNT: &str = "select count(*) from app.t";
/// The lock that `enter` takes on a key.
const KEY_LOCK: &str = "\n         limit 1 lock in share mode";

/// Whether a take of a key would have to wait.
async fn is_locked(server: &Server, key: &str) -> bool {
    let mut admin = server.session("admin").await;
    let id = admin
        .text(&format!(
            "select id from fencedlock.key_fences where key_hash = unhex(sha2('{key}', 256))"
        ))
        .await;
    admin
        .text(&format!(
            "select count(*) from fencedlock.key_fences where id = {id} for update skip locked"
        ))
        .await
        == "0"
}

/// Three workers steal a key from each other, and each inserts the successor of the highest number. Rows are only
/// inserted, so that the isolation level alone detects no conflict. Returns how many numbers were repeated.
async fn lost_updates(server: &Server, level: &str) -> u32 {
    server.sql("create table if not exists app.numbers (n int); truncate app.numbers");
    let committed = Cell::new(0);
    let work = async || {
        let mut session = server.session("worker").await;
        session
            .text(&format!("set session transaction isolation level {level}"))
            .await;
        while committed.get() < 15 {
            let claim = match session.take_checked("n").await {
                Err(STALE_TICKET) => continue,
                taken => taken.unwrap(),
            };
            let increment = format!(
                "start transaction; {}; select coalesce(max(n), 0) into @n from app.numbers; do sleep(0.02); insert \
                 into app.numbers values (@n + 1); commit",
                enter(&claim)
            );
            // The second transaction is usually a former owner's.
            for _ in 0..2 {
                match session.code(&increment).await {
                    OK => committed.set(committed.get() + 1),
                    NOT_OWNER | SNAPSHOT_CONFLICT => {
                        _ = session.text("rollback; do sleep(rand() / 20)").await
                    }
                    code => panic!("{level}: error {code}"),
                }
            }
        }
    };
    tokio::join!(work(), work(), work());
    committed.get()
        - server
            .sql("select max(n) from app.numbers")
            .parse::<u32>()
            .unwrap()
}

#[tokio::test]
async fn no_update_is_lost_at_any_isolation_level() {
    let server = Server::new();
    prove(&server.checking("Enforce")).await;
    for level in ISOLATION_LEVELS {
        assert_eq!(lost_updates(&server, level).await, 0, "{level}");
    }
    let repair = ExamineRequest {
        repair: true,
        ..Default::default()
    };
    for (original, defect) in [
        (KEY_LOCK, " limit 1"),
        ("k.claim <=> of_claim), ", "true), "),
    ] {
        let report = server
            .checking("Enforce")
            .with_defect(original, defect)
            .report(&repair)
            .await
            .unwrap();
        assert!(!is_proven(&report), "{defect}: {report:#?}");
        for level in ["read committed", "repeatable read"] {
            eventually("a lost update", async || {
                lost_updates(&server, level).await > 0
            })
            .await;
        }
    }
}

#[tokio::test]
async fn only_a_current_claim_enters() {
    let server = Server::new();
    prove(&server.checking("Enforce")).await;
    let mut worker = server.session("worker").await;
    let former = worker.take_checked("k").await.unwrap();
    let (current, other) = (
        worker.take_checked("k").await.unwrap(),
        worker.take_checked("l").await.unwrap(),
    );
    assert!(current.ends_with("-checked"), "{current}");
    for (claims, expected) in [
        (current.clone(), OK),
        (former.clone(), NOT_OWNER),
        (current.replace('@', "@0"), NOT_OWNER),
        (format!("{current}\n{other}"), OK),
        (format!("{current}\n{former}"), NOT_OWNER),
        (format!("{former}\n{current}"), NOT_OWNER),
        (
            format!("team/lease=3@pod\n{former}\nteam/lease=3@pod"),
            NOT_OWNER,
        ),
        // These are not checked claims of a lock with keys here.
        (
            format!("team/lease=3@pod-checked\n{current}\nteam/b=0@unguarded"),
            OK,
        ),
        (former.replace("team/a", "team/elsewhere"), OK),
        (String::new(), OK),
    ] {
        assert_eq!(worker.write_checked(&claims).await, expected, "{claims}");
        assert_eq!(
            worker.text("select concat('>', @fencedlock_claim)").await,
            format!(">{claims}")
        );
    }
    assert_eq!(worker.code("call fencedlock.enter(null)").await, OK);
    let refusal = worker.refusal(&enter(&former)).await.unwrap();
    assert!(
        refusal.starts_with("FL002") && refusal.contains("lock team/a"),
        "{refusal}"
    );

    let refusal = worker
        .refusal("call fencedlock.take_key('team/a', 3, 'k')")
        .await
        .unwrap();
    assert!(
        refusal.starts_with("FL003") && refusal.contains("upgrade the worker library"),
        "{refusal}"
    );
    server.sql("grant execute on fencedlock.* to web");
    assert_eq!(
        server.session("web").await.take_checked("k").await,
        Err(INVALID_TAKE)
    );
    assert_eq!(worker.write_checked(&current).await, OK);
}

#[tokio::test]
async fn entering_changes_nothing_else_in_its_session() {
    const STATE: &str = "select concat_ws(' ', last_insert_id(), @@autocommit, @@sql_mode)";
    let server = Server::new();
    let (mut worker, mut web) = (server.session("worker").await, server.session("web").await);
    for mode in ["Observe", "Enforce"] {
        examine(&server.checking(mode)).await;
        let former = worker.take_checked("k").await.unwrap();
        for begin in [
            "start transaction",
            "start transaction read only",
            "xa start 'x'",
        ] {
            let current = worker.take_checked("k").await.unwrap();
            let is_checked = mode == "Enforce" && !begin.ends_with("read only");
            for (claim, is_refused) in [(&current, false), (&former, is_checked)] {
                let case = format!("{mode}, {begin}, {claim}");
                let before = worker
                    .text(&format!("do last_insert_id(77); {STATE}"))
                    .await;
                let code = worker
                    .code(&format!(
                        "set sql_select_limit = 0; {begin}; {}",
                        enter(claim)
                    ))
                    .await;
                assert_eq!(code, if is_refused { NOT_OWNER } else { OK }, "{case}");
                let warnings = worker.text("select @@warning_count limit 1").await;
                assert!(is_refused || warnings == "0", "{case}: {warnings} warnings");
                assert_eq!(
                    worker
                        .text(&format!("set sql_select_limit = default; {STATE}"))
                        .await,
                    before,
                    "{case}"
                );
                let rows = web.text(&format!("{INSERT}; {COUNT}")).await;
                assert_eq!(
                    worker.text(COUNT).await,
                    rows,
                    "{case}: the snapshot has begun"
                );
                assert_eq!(is_locked(&server, "k").await, is_checked, "{case}");
                worker
                    .text(if begin.starts_with("xa") {
                        "xa end 'x'; xa rollback 'x'"
                    } else {
                        "rollback"
                    })
                    .await;
            }
        }
        // In autocommit mode, it begins no transaction.
        let claim = worker.take_checked("k").await.unwrap();
        let rows = worker
            .text(&format!("{}; {INSERT}; rollback; {COUNT}", enter(&claim)))
            .await;
        assert_eq!(
            (web.text(COUNT).await, is_locked(&server, "k").await),
            (rows, false)
        );
    }
}

/// Without autocommit, a transaction gets its access mode when it first uses a table.
#[tokio::test]
async fn a_read_only_transaction_stays_so_after_it_has_entered() {
    const READ_ONLY: u16 = 1792;
    let server = Server::new();
    let defective = server.checking("Enforce").with_defect(
        "select count(*) into is_stale from fencedlock.check_marks c where c.id = 0 limit 1 lock in share mode",
        "begin end",
    );
    for (backend, expected) in [(server.checking("Enforce"), READ_ONLY), (defective, OK)] {
        drop(
            backend
                .report(&ExamineRequest {
                    repair: true,
                    ..Default::default()
                })
                .await,
        );
        let mut worker = server.session("worker").await;
        let former = worker.take_checked("k").await.unwrap();
        worker.take_checked("k").await.unwrap();
        worker
            .text(&format!(
                "set autocommit = 0; set session transaction read only; {}",
                enter(&former)
            ))
            .await;
        assert_eq!(
            worker
                .code(&format!("set session transaction read write; {INSERT}"))
                .await,
            expected
        );
        worker.text("rollback").await;
    }
}

#[tokio::test]
async fn a_take_waits_for_its_key_and_terminates_only_a_stalled_owner() {
    let server = Server::new();
    let backend = server.checking("Enforce").with_poll_period(POLL_PERIOD);
    prove(&backend).await;
    let mut sessions = Vec::new();
    for key in ["written", "entered", "other"] {
        let mut session = server.session("worker").await;
        let claim = session.take_checked(key).await.unwrap();
        assert_eq!(session.begin_checked(&claim).await, OK);
        sessions.push(session);
    }
    sessions[0].text(INSERT).await;
    let mut plain = server.session("worker").await;
    plain.text(&format!("start transaction; {INSERT}")).await;
    let mut taker = server.session("worker").await;
    taker.take_checked("new").await.unwrap();

    let _poll = tokio::spawn(backend.follow_changes(Arc::new(|_| {})).unwrap());
    let mut second = server.session("worker").await;
    let (first, second) = tokio::join!(
        taker.take_checked("written"),
        second.take_checked("entered")
    );
    assert!(first.is_ok() && second.is_ok(), "{first:?} {second:?}");
    sessions.push(plain);
    for (session, is_terminated) in sessions.iter_mut().zip([true, true, false, false]) {
        assert_eq!(session.code("commit").await != OK, is_terminated);
    }
}

/// MariaDB gives a transaction the ID by which the operator finds it only once it has asked for an exclusive lock.
#[tokio::test]
async fn a_transaction_that_has_only_entered_has_an_id() {
    let server = Server::new();
    let defective = server
        .checking("Enforce")
        .with_defect("c.id = 0 for update", "c.id = 0 lock in share mode");
    for (backend, has_id) in [(server.checking("Enforce"), true), (defective, false)] {
        drop(
            backend
                .report(&ExamineRequest {
                    repair: true,
                    ..Default::default()
                })
                .await,
        );
        let mut worker = server.session("worker").await;
        let (claim, id) = (
            worker.take_checked("k").await.unwrap(),
            worker.text("select connection_id()").await,
        );
        assert_eq!(worker.begin_checked(&claim).await, OK);
        let sql = format!(
            "select trx_id from information_schema.innodb_trx where trx_mysql_thread_id = {id}"
        );
        // InnoDB refreshes that table only after 100 ms without a reader.
        let listed = async || {
            server
                .sql(&format!("do sleep(0.11); {sql}"))
                .parse::<u64>()
                .ok()
        };
        // MySQL derives a substitute from an address, which the session's next transaction has too.
        assert_eq!(
            (1..1 << 40).contains(&eventually("the transaction", listed).await),
            has_id
        );
        worker.text("rollback").await;
    }
}

#[tokio::test]
async fn a_sweep_skips_an_open_transaction_and_a_floor_ends_it() {
    let server = Server::new();
    let backend = server.checking("Enforce");
    prove(&backend).await;
    let (mut open, mut worker) = (
        server.session("worker").await,
        server.session("worker").await,
    );
    let (used, idle) = (
        worker.take_checked("used").await.unwrap(),
        worker.take_checked("idle").await.unwrap(),
    );
    server.sql("update fencedlock.key_fences set taken_at = '2000-01-01'");
    assert_eq!(open.begin_checked(&used).await, OK);
    assert_eq!(prove(&backend).await.keys.unwrap().estimated_count, 1);
    assert_eq!(
        [
            worker.write_checked(&idle).await,
            worker.write_checked(&used).await
        ],
        [NOT_OWNER, OK]
    );

    // `fencedlock recover` raises the floor too.
    let floor = ExamineRequest {
        moved_by: MovedBy::Owners {
            floor: 9,
            newest: None,
        },
        ..Default::default()
    };
    assert_eq!(
        backend
            .report(&floor)
            .await
            .unwrap()
            .keys
            .unwrap()
            .applied_floor,
        9
    );
    assert_ne!(open.code(&format!("{INSERT}; commit")).await, OK);
    assert_eq!(worker.write_checked(&used).await, NOT_OWNER);
    let next = worker.take_checked("used").await.unwrap();
    assert_eq!(
        (worker.write_checked(&next).await, &next[..10]),
        (OK, "team/a=10@")
    );
}

#[tokio::test]
async fn a_replica_neither_refuses_the_owner_nor_waits_for_its_transactions() {
    // MIXED is MariaDB's default, and needs no change without triggers.
    let options = [
        "--binlog-format=MIXED",
        "--log-bin-trust-function-creators=0",
    ];
    let (primary, replica) = (Server::with_options(&options), Server::new());
    replica.follow(&primary);
    replica.sql("set global read_only = 1");
    let catch_up = async || {
        let rows = primary.sql(&format!("{INSERT}; {COUNT}"));
        eventually("the replica", async || replica.sql(COUNT) == rows).await;
    };
    let backend = primary.checking("Enforce").accepting(&["FilteredReplicas"]);
    assert_eq!(prove(&backend).await.bypasses(), []);
    let (mut worker, mut reader) = (
        primary.session("worker").await,
        replica.session("worker").await,
    );
    let former = worker.take_checked("k").await.unwrap();
    catch_up().await;
    assert_eq!(reader.begin_checked(&former).await, OK);
    let current = worker.take_checked("k").await.unwrap();
    assert_eq!(
        [
            worker.write_checked(&former).await,
            worker.write_checked(&current).await
        ],
        [NOT_OWNER, OK]
    );
    catch_up().await;
    let keys = "select claim from fencedlock.key_fences order by id; select login, id from fencedlock.checked_takes order by guard";
    assert_eq!(replica.sql(keys), primary.sql(keys));
    reader.text("commit").await;
    assert_eq!(reader.begin_checked(&former).await, NOT_OWNER);

    replica.sql("stop replica; reset replica all");
    for key in ["k", "new"] {
        let unreplicated = worker.take_checked(key).await.unwrap();
        assert_eq!(reader.begin_checked(&unreplicated).await, OK, "{key}");
    }

    // That transaction has no lock on its key, and could write now.
    replica.sql("set global read_only = 0");
    let promoted = replica.checking("Enforce");
    let error = promoted.report(&known()).await.unwrap_err().to_string();
    assert!(
        error.contains("began while this server was read-only"),
        "{error}"
    );
    let mut taker = replica.session("worker").await;
    replica.sql("update fencedlock.guards set take_timeout = 1");
    assert_eq!(taker.take_checked("k").await, Err(LOCK_WAIT_TIMEOUT));
    // The twin: a take that does not wait for it.
    let impatient = promoted
        .clone()
        .with_defect("c.id = 1 for update", "c.id = 2 for update");
    let error = impatient
        .report(&ExamineRequest {
            repair: true,
            ..known()
        })
        .await
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("began while this server was read-only"),
        "{error}"
    );
    taker.take_checked("k").await.unwrap();
    // The other twin: a proof that does not wait for it either, although its stale write lands.
    let lock = "update fencedlock.check_marks set id = 1 where id = 1";
    prove(&impatient.with_defect(lock, "do 0")).await;
    assert_eq!(reader.code(&format!("{INSERT}; commit")).await, OK);
    assert!(is_proven(
        &promoted
            .report(&ExamineRequest {
                repair: true,
                ..known()
            })
            .await
            .unwrap()
    ));
}

#[tokio::test]
async fn a_prepared_transaction_is_reported() {
    let server = Server::new();
    let backend = server.checking("Enforce");
    prove(&backend).await;
    let mut worker = server.session("worker").await;
    let claim = worker.take_checked("k").await.unwrap();
    worker
        .text(&format!(
            "xa start 'x'; {}; {INSERT}; xa end 'x'",
            enter(&claim)
        ))
        .await;
    server.sql("update fencedlock.guards set take_timeout = 1");
    assert_eq!(
        server.session("worker").await.take_checked("k").await,
        Err(LOCK_WAIT_TIMEOUT)
    );
    worker.text("xa prepare 'x'; xa commit 'x'").await;
    assert!(examine(&backend).await.bypasses()[0].message.contains("XA"));
}

#[tokio::test]
async fn the_state_of_a_claim_tells_whether_it_is_lost_and_whether_triggers_demand_it() {
    let server = Server::new();
    let state = |claim: &str| format!("call fencedlock.claim_state('team/a', '{claim}')");
    for (mode, answer) in [("Observe", "observed"), ("Enforce", "enforced")] {
        examine(&server.checking(mode)).await;
        let mut worker = server.session("worker").await;
        assert_eq!(worker.text(&state("team/a=mode")).await, answer);

        let former = worker.take_checked("k").await.unwrap();
        let current = worker.take_checked("k").await.unwrap();

        assert_eq!(worker.text(&state(&former)).await, "lost", "{mode}");
        assert_eq!(worker.text(&state(&current)).await, "optional", "{mode}");
        assert_eq!(worker.text(&state("team/a=0@unguarded")).await, "unknown");
    }

    for (shared_with, expected) in [("web", "required"), ("worker", "optional")] {
        let mut declared = shared("Enforce", "t");
        declared["spec"]["mysql"]["transactions"] = json!({});
        declared["spec"]["mysql"]["sharedWith"] = json!([shared_with]);
        examine(&server.backend(&declared).with_database_epochs(Some(true))).await;

        let mut worker = server.session("worker").await;
        let claim = worker.take_checked("k").await.unwrap();
        assert_eq!(worker.text(&state(&claim)).await, expected, "{shared_with}");
    }
}

#[tokio::test]
async fn two_calls_around_a_statement_keep_its_key_locked_and_leave_nothing_in_the_session() {
    const CLAIM: &str = "select coalesce(@fencedlock_claim, 'none')";
    let begin = |claim: &str| format!("call fencedlock.begin_checked('{claim}')");
    let server = Server::new();
    prove(&server.checking("Enforce")).await;
    server.sql("truncate app.t");
    let mut worker = server.session("worker").await;
    let former = worker.take_checked("k").await.unwrap();

    // This setting would otherwise begin another transaction at each end.
    worker.text("set completion_type = 'CHAIN'").await;
    assert_eq!(worker.code(&begin(&former)).await, OK);
    worker.text(INSERT).await;
    assert!(is_locked(&server, "k").await);
    assert_eq!(server.sql(COUNT), "0");

    worker.text("call fencedlock.commit_checked()").await;
    assert!(!is_locked(&server, "k").await);
    assert_eq!(server.sql(COUNT), "1");
    assert_eq!(worker.text(CLAIM).await, "none");

    server
        .session("worker")
        .await
        .take_checked("k")
        .await
        .unwrap();
    assert_eq!(worker.code(&begin(&former)).await, NOT_OWNER);
    assert!(!is_locked(&server, "k").await);
    assert_eq!(worker.text(CLAIM).await, "none");

    worker.text(INSERT).await;
    assert_eq!(server.sql(COUNT), "2", "no transaction is left open");
}

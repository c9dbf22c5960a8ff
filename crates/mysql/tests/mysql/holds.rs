//! The calls with which a worker library begins and ends a hold.

use std::{cell::Cell, sync::Arc};

use fencedlock_mysql::MySql;
use fencedlock_store::{Backend, ExamineRequest};
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use fencedlock_testkit::eventually;
use futures::future::join_all;
use serde_json::json;
use tokio::{sync::Mutex, task::JoinHandle};

const TICKET: &str = "call fencedlock.ticket('team/a')";
const INVALID_TAKE: u16 = 30003;
const LOCK_WAIT_TIMEOUT: u16 = 1205;
const IN_TRANSACTION: u16 = 1568;
const MARKS: &str = "select count(*) from fencedlock.ended_holds";
/// A part of the statement with which a take waits for its key.
const LOCKS_KEY: &str = "into former, replaced from fencedlock.key_fences";

/// A take that passes without a ticket, whether or not the key has an owner.
const IGNORES_OWNER: (&str, &str) = ("needs_free_key = true", "needs_free_key = false");

fn begin(key: &str, ticket: &str, is_waiting_lock: bool, pairs: &str) -> String {
    format!("call fencedlock.begin_hold('team/a', '{key}', {ticket}, {is_waiting_lock}, '{pairs}')")
}

fn word(answer: &str) -> &str {
    answer.split(' ').next().unwrap()
}

fn last_word(answer: &str) -> &str {
    answer.rsplit(' ').next().unwrap()
}

/// Installs the guard with these defects, whether or not the proof finds them.
async fn install(server: &Server, defects: &[(&str, &str)]) {
    let with_defect =
        |backend: MySql, (original, defect): &(&str, &str)| backend.with_defect(original, defect);
    let backend = defects.iter().fold(server.checking("Enforce"), with_defect);
    let repair = ExamineRequest {
        repair: true,
        ..Default::default()
    };
    backend.report(&repair).await.unwrap();
}

/// A session whose checked transaction has written under a claim, and stays open.
async fn open_transaction(server: &Server, claim: &str) -> Session {
    let mut session = server.session("worker").await;
    assert_eq!(session.begin_checked(claim).await, OK);
    session.text(INSERT).await;
    session
}

/// Starts a call, and returns once its session runs a statement that contains `awaited`, and skips no lock.
async fn start_until(
    server: &Server,
    call: String,
    awaited: &str,
) -> JoinHandle<Result<String, u16>> {
    let mut session = server.session("worker").await;
    let id = session.text("select concat(connection_id())").await;
    let running = tokio::spawn(async move { session.try_text(&call).await });

    let statement = format!("select info from information_schema.processlist where id = {id}");
    eventually("the call to wait", async || {
        let statement = server.sql(&statement);
        statement.contains(awaited) && !statement.contains("skip locked")
    })
    .await;
    running
}

/// Starts a take with a new ticket, and returns once it waits for its key.
async fn start_blocked_take(server: &Server, key: &str) -> JoinHandle<Result<String, u16>> {
    let ticket = server.session("worker").await.text(TICKET).await;
    start_until(server, begin(key, &ticket, false, ""), LOCKS_KEY).await
}

#[tokio::test]
async fn a_take_answers_its_mode_and_a_refusal_has_the_next_ticket() {
    let server = Server::new();
    let with_triggers = server.enforcing().with_database_epochs(Some(true));
    let mut worker = server.session("worker").await;
    worker
        .text("set autocommit = 0, innodb_lock_wait_timeout = 77")
        .await;

    for (backend, need) in [
        (with_triggers, "required"),
        (server.checking("Enforce"), "optional"),
    ] {
        let report = prove(&backend).await;
        assert!(report.bypasses().is_empty(), "{report:#?}");

        let ticket = worker.text(TICKET).await;
        let answer = worker.text(&begin("k", &ticket, false, "")).await;
        let former = last_word(&answer);
        assert_eq!(answer, format!("taken enforced {need} {former}"));
        let fresh = worker.text("select @fencedlock_fresh_claim").await;
        assert!(fresh.starts_with(former), "{fresh}");

        let refusal = worker.text(&begin("k", &ticket, false, "")).await;
        assert_eq!(worker.text("show warnings").await, "");
        assert_eq!(refusal, format!("refused {}", worker.text(TICKET).await));
        let answer = worker
            .text(&begin("k", last_word(&refusal), false, ""))
            .await;
        let current = last_word(&answer);

        assert_eq!(worker.write_checked(current).await, OK);
        assert_eq!(worker.end_hold(former, true).await, "enforced lost");
        assert_eq!(
            worker.end_hold(current, true).await,
            format!("enforced {need}")
        );
        assert_eq!(
            worker
                .text("select concat(@@innodb_lock_wait_timeout)")
                .await,
            "77"
        );
    }
}

#[tokio::test]
async fn an_invalid_call_is_an_error_and_leaves_the_callers_transaction_open() {
    let server = Server::new();
    prove(&server.checking("Enforce")).await;
    server.sql("grant execute on fencedlock.* to web");
    let mut worker = server.session("worker").await;
    let claim = worker.hold("owned").await;

    for call in [
        begin("k", "null", false, ""),
        begin("k", "99", false, ""),
        begin(&"k".repeat(1025), "null", true, ""),
        begin("k", "null", true, "").replace("team/a", "team/other"),
    ] {
        assert_eq!(worker.code(&call).await, INVALID_TAKE, "{call}");
    }
    for key in ["k", "owned"] {
        let call = begin(key, "null", true, "");
        assert_eq!(server.session("web").await.code(&call).await, INVALID_TAKE);
    }

    worker.text(&format!("start transaction; {INSERT}")).await;
    let end = format!("call fencedlock.end_hold('team/a', '{claim}', true)");
    for call in [begin("k", "null", true, ""), end] {
        assert_eq!(worker.code(&call).await, IN_TRANSACTION, "{call}");
    }
    let rows = "select count(*) from app.t";
    assert_eq!([server.sql(rows), worker.text(rows).await], ["1", "2"]);
}

#[tokio::test]
async fn only_a_waiting_lock_takes_a_free_key_without_a_current_ticket() {
    let server = Server::new();
    install(&server, &[]).await;
    let mut worker = server.session("worker").await;
    let stale = worker.text(TICKET).await;
    let mut claim = worker.hold("k").await;

    for (ticket, has_succeeded) in [("null", true), (&stale, false), ("-1", true)] {
        for refused in ["null", &stale] {
            assert_eq!(
                word(&worker.text(&begin("k", refused, true, "")).await),
                "refused"
            );
        }

        worker.end_hold(&claim, has_succeeded).await;
        assert_eq!(
            word(&worker.text(&begin("k", &stale, false, "")).await),
            "refused"
        );
        let answer = worker.text(&begin("k", ticket, true, "")).await;
        assert_eq!(word(&answer), "taken");

        // The late end of a former hold does not free the key.
        assert_eq!(worker.end_hold(&claim, true).await, "enforced lost");
        claim = last_word(&answer).to_owned();
    }

    // After a hold that never ended, it is refused once.
    let refusal = worker.begin_waiting_hold("k").await;
    let answer = worker
        .text(&begin("k", last_word(&refusal), true, ""))
        .await;
    assert_eq!([word(&refusal), word(&answer)], ["refused", "taken"]);

    install(&server, &[IGNORES_OWNER]).await;
    assert_eq!(word(&worker.begin_waiting_hold("k").await), "taken");
}

/// A take with a spare epoch can commit below the ticket that `begin_hold` has read for the waiting lock.
#[tokio::test]
async fn a_waiting_lock_does_not_replace_a_hold_that_began_during_its_take() {
    const PAUSE: (&str, &str) = (
        "if pairs <> '' and its_mode",
        "do get_lock('pause', 170), release_lock('pause'); if pairs <> '' and its_mode",
    );
    let server = Server::new();
    let mut other = server.session("worker").await;

    for (key, defects, expected) in [
        ("a", &[PAUSE][..], "refused"),
        ("b", &[PAUSE, IGNORES_OWNER], "taken"),
    ] {
        install(&server, defects).await;
        other.hold(&format!("before {key}")).await;
        other.text("do get_lock('pause', 0)").await;
        let late = start_until(&server, begin(key, "null", true, ""), "'pause'").await;

        let claim = other.take_checked(key).await.unwrap();
        server.sql(&format!(
            "update fencedlock.key_fences set epoch = epoch - 1 where claim = '{claim}'"
        ));
        other.text("do release_lock('pause')").await;
        assert_eq!(word(&late.await.unwrap().unwrap()), expected);
    }
}

#[tokio::test]
async fn a_late_end_does_not_replace_the_mark_of_the_next_hold() {
    const PAUSE: (&str, &str) = (
        "if slot is not null then\n          insert into fencedlock.ended_holds",
        "if slot is not null then do if(has_succeeded, 0, get_lock('pause', 170) + release_lock('pause')); \
         insert into fencedlock.ended_holds",
    );
    const TRUSTS_FIRST_READ: (&str, &str) = ("if matches > 0 then", "if slot is not null then");
    let server = Server::new();
    let mut other = server.session("worker").await;

    for (key, defects, expected) in [
        ("a", &[PAUSE][..], ["enforced lost", "taken"]),
        (
            "b",
            &[PAUSE, TRUSTS_FIRST_READ],
            ["enforced optional", "refused"],
        ),
    ] {
        install(&server, defects).await;
        let former = other.hold(key).await;
        other.text("do get_lock('pause', 0)").await;
        let end = format!("call fencedlock.end_hold('team/a', '{former}', false)");
        let late = start_until(&server, end, "'pause'").await;

        let next = other.take_checked(key).await.unwrap();
        other.end_hold(&next, true).await;
        other.text("do release_lock('pause')").await;
        let ended = late.await.unwrap().unwrap();
        assert_eq!(
            [&ended, word(&other.begin_waiting_hold(key).await)],
            expected
        );
    }
}

#[tokio::test]
async fn an_end_frees_each_of_its_keys_and_reports_the_worst_state() {
    let server = Server::new();
    prove(&server.checking("Enforce")).await;
    let mut worker = server.session("worker").await;
    let lost = worker.hold("lost").await;
    worker.take_checked("lost").await.unwrap();
    let unguarded = "team/a=0@0-0000000000000000-checked";

    for (other, state) in [
        ("", "optional"),
        (unguarded, "unknown"),
        (&lost, "lost"),
        ("x", "lost"),
    ] {
        let (first, last) = (worker.hold("first").await, worker.hold("last").await);
        let answer = worker
            .end_hold(&format!("{first}\n{other}\n{last}"), true)
            .await;
        assert_eq!(answer, format!("enforced {state}"));
    }
    assert_eq!(worker.end_hold("", true).await, "enforced unknown");
    assert_eq!(word(&worker.begin_waiting_hold("lost").await), "refused");

    let claim = worker.hold("first").await;
    server.sql("set global read_only = 1");
    assert_eq!(worker.end_hold(&claim, true).await, "enforced unknown");
}

#[tokio::test]
async fn an_end_disturbs_neither_an_open_transaction_nor_a_waiting_take() {
    let server = Server::with_options(&["--loose-innodb-snapshot-isolation=1"]);
    prove(&server.checking("Enforce")).await;
    let mut worker = server.session("worker").await;
    let claim = worker.hold("k").await;
    let mut open = open_transaction(&server, &claim).await;
    open.text("select v from app.t").await;
    let take = start_blocked_take(&server, "k").await;

    assert_eq!(worker.end_hold(&claim, true).await, "enforced optional");
    assert!(!take.is_finished());
    let finish = format!("{}; {INSERT}; commit", enter(&claim));
    assert_eq!(open.code(&finish).await, OK);
    assert_eq!(word(&take.await.unwrap().unwrap()), "taken");
}

#[tokio::test]
async fn a_take_is_busy_only_behind_a_hold_that_ended_cleanly() {
    let server = Server::new();
    prove(&server.checking("Enforce")).await;
    let mut worker = server.session("worker").await;
    let claim = worker.hold("k").await;
    let mut open = open_transaction(&server, &claim).await;

    // A repeated end does not take the success back.
    worker.end_hold(&claim, true).await;
    worker.end_hold(&claim, false).await;
    assert_eq!(worker.text(&begin("k", "null", true, "pair")).await, "busy");
    assert_eq!(server.sql("select is_free_lock('pair')"), "1");
    assert_eq!(open.code(&format!("{INSERT}; commit")).await, OK);

    // No operator runs, so nothing terminates the transaction of a failed hold.
    server.sql("update fencedlock.guards set take_timeout = 1");
    let claim = worker.hold("k").await;
    let _open = open_transaction(&server, &claim).await;
    worker.end_hold(&claim, false).await;
    assert_eq!(
        worker.code(&begin("k", "null", true, "pair")).await,
        LOCK_WAIT_TIMEOUT
    );
    assert_eq!(server.sql("select is_free_lock('pair')"), "1");
}

#[tokio::test]
async fn the_operator_terminates_no_transaction_whose_hold_ended_cleanly() {
    let server = Server::new();
    let backend = server.checking("Enforce").with_poll_period(POLL_PERIOD);
    prove(&backend).await;
    server.sql("update fencedlock.guards set take_timeout = 170");
    let mut worker = server.session("worker").await;

    // The mark of an earlier hold of each key protects nothing. The takes begin in this order, so the operator has
    // considered the first two when it terminates the others.
    let mut holds = Vec::new();
    for key in ["succeeded", "ending", "failed", "running"] {
        let earlier = worker.hold(key).await;
        worker.end_hold(&earlier, true).await;
        let claim = worker.hold(key).await;
        let open = open_transaction(&server, &claim).await;
        holds.push((claim, open, start_blocked_take(&server, key).await));
    }

    worker.end_hold(&holds[0].0, true).await;
    worker.end_hold(&holds[2].0, false).await;
    let mut ending = server.session("admin").await;
    let slot = server
        .sql("select id from fencedlock.key_fences where key_hash = unhex(sha2('ending', 256))");
    ending
        .text(&format!(
            "start transaction; update fencedlock.ended_holds set claim = '{}' where id = {slot}",
            holds[1].0
        ))
        .await;
    let _poll = tokio::spawn(backend.follow_changes(Arc::new(|_| {})).unwrap());

    for (_, mut open, take) in holds.split_off(2) {
        assert_eq!(word(&take.await.unwrap().unwrap()), "taken");
        assert_ne!(open.code("commit").await, OK);
    }

    ending.text("commit").await;
    for (_, mut open, take) in holds {
        assert!(!take.is_finished());
        assert_eq!(open.code("commit").await, OK);
        assert_eq!(word(&take.await.unwrap().unwrap()), "taken");
    }
}

#[tokio::test]
async fn a_take_is_crossed_while_another_has_one_of_its_pairs_and_releases_its_own() {
    const ARE_FREE: &str = "select is_free_lock('a') and is_free_lock('b')";
    let server = Server::new();
    install(&server, &[]).await;
    let mut worker = server.session("worker").await;

    let claim = worker.hold("k").await;
    let mut open = open_transaction(&server, &claim).await;
    let ticket = worker.text(TICKET).await;
    let waiting = start_until(&server, begin("k", &ticket, false, "c"), LOCKS_KEY).await;
    assert_eq!(
        worker.text(&begin("other", "null", true, "a,b,c")).await,
        "crossed"
    );
    assert_eq!(server.sql(ARE_FREE), "1");
    open.text("commit").await;
    assert_eq!(word(&waiting.await.unwrap().unwrap()), "taken");

    for (ticket, expected) in [
        (&*ticket, Ok("taken")),
        (&ticket, Ok("refused")),
        ("null", Err(INVALID_TAKE)),
    ] {
        let answer = worker
            .try_text(&begin("other", ticket, false, "a,b,a,c"))
            .await;
        assert_eq!(answer.as_deref().map(word).map_err(|code| *code), expected);
        assert_eq!(server.sql(ARE_FREE), "1", "{expected:?}");
    }

    install(&server, &[("do release_lock(", "do length(")]).await;
    worker.text(&begin("twin", "null", true, "a,b")).await;
    assert_eq!(server.sql(ARE_FREE), "0");

    // Mode Observe makes no take wait, so it ignores the pairs.
    drop(
        server
            .checking("Observe")
            .report(&ExamineRequest {
                repair: true,
                ..Default::default()
            })
            .await,
    );
    let mut other = server.session("worker").await;
    let answer = other.text(&begin("observed", "null", true, "a,b")).await;
    assert!(answer.starts_with("taken observed optional "), "{answer}");
}

/// Four workers increment a counter in holds of a waiting lock, and commit after the hold has ended. Returns the numbers of
/// refused takes and of lost updates.
async fn increment(server: &Server, key: &str, is_lock_sound: bool) -> (u32, u32) {
    server.sql("update app.t set v = '0'");
    let (lock, refused, committed) = (Mutex::new(()), Cell::new(0), Cell::new(0));

    let work = async || {
        let mut calls = server.session("worker").await;
        let mut writer = server.session("worker").await;
        while committed.get() < 40 {
            let held = if is_lock_sound {
                Some(lock.lock().await)
            } else {
                None
            };
            let mut answer = calls.begin_waiting_hold(key).await;
            if word(&answer) == "refused" {
                refused.set(refused.get() + 1);
                answer = calls.text(&begin(key, last_word(&answer), true, "")).await;
            }
            if word(&answer) != "taken" {
                continue;
            }

            let claim = last_word(&answer);
            match writer.begin_checked(claim).await {
                OK => {}
                code => {
                    assert_eq!((code, is_lock_sound), (NOT_OWNER, false));
                    writer.text("do sleep(rand() / 20)").await;
                    continue;
                }
            }
            let value: u32 = writer.text("select v from app.t").await.parse().unwrap();
            assert!(calls.end_hold(claim, true).await == "enforced optional" || !is_lock_sound);
            drop(held);

            let write = format!(
                "do sleep(0.02); update app.t set v = '{}'; commit",
                value + 1
            );
            writer.text(&write).await;
            committed.set(committed.get() + 1);
        }
    };
    join_all((0..4).map(|_| work())).await;

    let stored: u32 = server.sql("select v from app.t").parse().unwrap();
    (refused.get(), committed.get() - stored)
}

#[tokio::test]
async fn a_waiting_lock_is_acquired_once_and_no_take_passes_an_open_transaction() {
    let server = Server::with_options(&["--loose-innodb-snapshot-isolation=0"]);
    let declared = boundary(
        "Enforce",
        json!({"tables": null, "transactions": {}, "patience": "60s"}),
    );
    let backend = || server.backend(&declared).with_database_epochs(Some(true));
    prove(&backend()).await;

    assert_eq!(increment(&server, "sound", true).await, (0, 0));
    let (refused, lost) = increment(&server, "expiring", false).await;
    assert!(refused > 0 && lost == 0, "{refused} {lost}");

    let unlocked = backend().with_defect("\n         limit 1 lock in share mode;", " limit 1;");
    drop(
        unlocked
            .report(&ExamineRequest {
                repair: true,
                ..Default::default()
            })
            .await,
    );
    eventually("a lost update without the lock", async || {
        increment(&server, "sound", true).await.1 > 0
    })
    .await;
}

#[tokio::test]
async fn holds_follow_the_guard_from_mode_observe_to_its_removal() {
    let mut server = Server::new();
    examine(&server.checking("Observe")).await;
    let mut worker = server.session("worker").await;
    let former = worker.hold("k").await;
    let current = worker.take_checked("k").await.unwrap();
    assert_eq!(worker.end_hold(&former, true).await, "observed lost");

    // Mode Observe keeps its claims in a restart. Mode Enforce voids them, and the tickets.
    let ticket = worker.text(TICKET).await;
    let running = worker.hold("running").await;
    server.restart(&[]);
    let mut worker = server.session("worker").await;
    assert_eq!(worker.end_hold(&current, true).await, "observed optional");
    assert_eq!(word(&worker.begin_waiting_hold("running").await), "refused");

    let backend = server.checking("Enforce");
    prove(&backend).await;
    assert_eq!(worker.end_hold(&running, true).await, "enforced lost");
    let refusal = worker.text(&begin("new", &ticket, false, "")).await;
    let answer = worker
        .text(&begin("new", last_word(&refusal), false, ""))
        .await;
    assert_eq!([word(&refusal), word(&answer)], ["refused", "taken"]);

    // A mark is deleted with its key.
    worker.end_hold(last_word(&answer), true).await;
    assert_eq!(server.sql(MARKS), "2");
    server.sql("update fencedlock.key_fences set taken_at = '2000-01-01' where key_hash = unhex(sha2('k', 256))");
    prove(&backend).await;
    assert_eq!(server.sql(MARKS), "1");

    backend.open().await.unwrap();
    let claim = worker.hold("k").await;
    assert_eq!(worker.end_hold(&claim, true).await, "enforced optional");

    Server::guard_command(&server.url("fencedlock"), &["remove", "db", "-n", "team"]).unwrap();
    assert_eq!(server.sql(MARKS), "0");
    let mut other = server.session("worker").await;
    other.text("do get_lock('pair', 0)").await;
    assert_eq!(
        worker.text(&begin("k", "0", false, "pair")).await,
        "taken removed optional team/a=0@0-0000000000000000-checked"
    );
    assert_eq!(worker.end_hold(&claim, true).await, "removed unknown");
}

//! Epochs from the database, with a fence per key.

use std::{cell::Cell, sync::Arc};

use fencedlock_mysql::MySql;
use fencedlock_store::{Activation, Backend, ExamineRequest, MovedBy, Recovery};
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use fencedlock_testkit::eventually;
use serde_json::json;

const TICKET: &str = "call fencedlock.ticket('team/a')";

fn keyed(server: &Server) -> MySql {
    server.enforcing().with_database_epochs(Some(true))
}

fn take_key(ticket: &str, key: &str) -> String {
    format!("call fencedlock.take_key('team/a', {ticket}, '{key}')")
}

/// Takes a key, and sets its claim.
async fn take(session: &mut Session, key: &str) -> Result<String, u16> {
    let ticket = session.try_text(TICKET).await?;
    let claim = session.try_text(&take_key(&ticket, key)).await?;
    session.claim(&claim).await;
    Ok(claim)
}

async fn key_owner(server: &Server, key: &str) -> Session {
    let mut session = server.session("worker").await;
    take(&mut session, key).await.unwrap();
    session
}

/// Three workers increment a counter by reading and then writing it. Returns the number of lost updates.
async fn lost_updates(server: &Server, level: &str) -> u32 {
    let (committed, may_conflict) = (Cell::new(0), server.has_snapshot_isolation());
    key_owner(server, "n")
        .await
        .text("update app.t set v = '0'")
        .await;
    let work = async || {
        let mut session = server.session("worker").await;
        session
            .text(&format!("set session transaction isolation level {level}"))
            .await;
        while committed.get() < 15 {
            if let Err(code) = take(&mut session, "n").await {
                assert_eq!(code, STALE_TICKET);
                continue;
            }
            let value: u32 = session.text("select v from app.t").await.parse().unwrap();
            let write = format!(
                "start transaction; update app.t set v = '{}'; do sleep(0.02); commit",
                value + 1
            );
            match session.code(&write).await {
                OK => committed.set(committed.get() + 1),
                // The server may break a deadlock between two writers and a take.
                code if [NOT_OWNER, 1213].contains(&code)
                    || code == SNAPSHOT_CONFLICT && may_conflict =>
                {
                    _ = session.text("rollback; do sleep(rand() / 20)").await
                }
                code => panic!("error {code}"),
            }
        }
    };
    tokio::join!(work(), work(), work());
    committed.get() - server.sql("select v from app.t").parse::<u32>().unwrap()
}

#[tokio::test]
async fn a_recovery_voids_claims_and_tickets_once() {
    const FLOOR: u64 = 2_000_000;
    let server = Server::new();
    let backend = keyed(&server);
    assert!(
        backend.recover(FLOOR).await.is_err(),
        "no guard is installed"
    );

    prove(&backend).await;
    let (mut former, mut stalled) = (key_owner(&server, "1").await, key_owner(&server, "2").await);
    let old_ticket = former.text(TICKET).await;
    stalled.text(&format!("start transaction; {INSERT}")).await;
    assert_eq!(backend.take_terminated(), None);

    assert_eq!(backend.recover(FLOOR).await, Ok(Recovery::Done));
    assert_ne!(stalled.code("commit").await, OK);
    assert_eq!(backend.take_terminated().unwrap().count, 1);
    assert_eq!(former.code(INSERT).await, NOT_OWNER);
    assert_eq!(former.code(&take_key(&old_ticket, "1")).await, STALE_TICKET);

    // Another replica of the operator repeats the call while the next owner writes.
    let mut owner = key_owner(&server, "1").await;
    assert!(owner.text(TICKET).await.parse::<u64>().unwrap() > FLOOR);
    owner.text(&format!("start transaction; {INSERT}")).await;
    assert_eq!(keyed(&server).recover(FLOOR).await, Ok(Recovery::Done));
    assert_eq!(
        [owner.code("commit").await, owner.code(INSERT).await],
        [OK, OK]
    );
}

#[tokio::test]
async fn no_update_is_lost_at_any_isolation_level() {
    let server = Server::new();
    assert_eq!(
        limits(&prove(&keyed(&server)).await),
        ["TicketOrderNotChecked"]
    );
    for level in ISOLATION_LEVELS {
        assert_eq!(lost_updates(&server, level).await, 0, "{level}");
    }
    assert!(!is_proven(
        &examine(&keyed(&server).with_defect(" lock in share mode", "")).await
    ));
    eventually("a lost update without the lock", async || {
        lost_updates(&server, "read committed").await > 0
    })
    .await;
    assert!(!is_proven(
        &examine(&keyed(&server).with_defect("ticket < ", "-1 > ")).await
    ));
}

#[tokio::test]
async fn open_transactions_block_no_other_key() {
    let server = Server::new();
    let backend = keyed(&server);
    prove(&backend).await;
    let mut taker = server.session("worker").await;
    for (round, level) in ISOLATION_LEVELS.into_iter().enumerate() {
        // A current claim, a stale one, and one whose fence was deleted.
        let mut open = Vec::new();
        for key in ["current", "stale", "expired"] {
            open.push(key_owner(&server, key).await);
        }
        take(&mut taker, "stale").await.unwrap();
        server.sql("update fencedlock.key_fences set taken_at = '2000-01-01' where key_hash = unhex(sha2('expired', 256))");
        examine(&server.backend(&boundary("Enforce", json!({})))).await;
        for (index, (session, expected)) in
            open.iter_mut().zip([OK, NOT_OWNER, NOT_OWNER]).enumerate()
        {
            let begin = format!(
                "set session transaction isolation level {level}; start transaction; {INSERT}"
            );
            assert_eq!(session.code(&begin).await, expected, "{level}");
            for key in 0..5 {
                let taken = take(&mut taker, &format!("{round}-{index}-{key}")).await;
                assert_eq!(taken.map(drop), Ok(()), "{level}");
            }
            session.text("rollback").await;
        }
    }
}

#[tokio::test]
async fn take_follows_the_protocol_and_outlasts_a_stalled_owner() {
    let server = Server::new();
    let backend = keyed(&server).with_poll_period(POLL_PERIOD);
    prove(&backend).await;
    let mut late = server.session("worker").await;
    let old_ticket = late.text(TICKET).await;
    let mut stalled = key_owner(&server, "k").await;
    assert_eq!(late.code(&take_key(&old_ticket, "k")).await, STALE_TICKET);
    for (sql, expected) in [
        (take_key("99", "k"), 30003),
        (take_key("null", "k"), 30003),
        (take_key("1", &"k".repeat(1025)), 30003),
        ("call fencedlock.ticket('team/other')".to_owned(), 30003),
        (
            "call fencedlock.extend_key('team/a', 'team/a=1@x')".to_owned(),
            NOT_OWNER,
        ),
        (
            format!("set @fencedlock_claim = 'team/a=1@x'; {INSERT}"),
            NOT_OWNER,
        ),
        // A take must not commit the caller's transaction.
        (format!("start transaction; {}", take_key("1", "k")), 1568),
    ] {
        assert_eq!(late.code(&sql).await, expected, "{sql}");
    }
    late.text("rollback; set autocommit = 0, innodb_lock_wait_timeout = 77")
        .await;
    server.sql("grant execute on fencedlock.* to web");
    assert_eq!(
        server.session("web").await.code(&take_key("1", "k")).await,
        30003
    );

    let mut bystander = key_owner(&server, "other").await;
    for session in [&mut stalled, &mut bystander] {
        session.text(&format!("start transaction; {INSERT}")).await;
    }
    let _poll = tokio::spawn(backend.follow_changes(Arc::new(|_| {})).unwrap());
    take(&mut late, "k").await.unwrap();
    assert_ne!(stalled.code("commit").await, OK);
    assert_eq!(bystander.code("commit").await, OK);
    assert_eq!(late.text("select @@innodb_lock_wait_timeout").await, "77");

    // The claim outlives its transaction until the client clears it, and is checked on each write.
    assert_eq!(
        late.code(&format!("{INSERT}; commit; {INSERT}; commit"))
            .await,
        OK
    );
    assert_eq!(
        late.code(&format!("set @fencedlock_claim = null; {INSERT}"))
            .await,
        NO_CLAIM
    );

    server.sql("xa start 'x'; xa end 'x'; xa prepare 'x'; xa rollback 'x'");
    assert!(examine(&backend).await.bypasses()[0].message.contains("XA"));
}

#[tokio::test]
async fn a_call_leaves_the_settings_of_its_session_unchanged() {
    let server = Server::new();
    let level = if is_mariadb() {
        "@@tx_isolation"
    } else {
        "@@transaction_isolation"
    };
    let settings =
        format!("select concat_ws(' ', {level}, @@innodb_lock_wait_timeout, @@autocommit)");
    let defective =
        keyed(&server).with_defect("set session innodb_lock_wait_timeout = caller_timeout;", "");
    for (backend, is_unchanged) in [(keyed(&server), true), (defective, false)] {
        let repair = ExamineRequest {
            repair: true,
            ..Default::default()
        };
        drop(backend.report(&repair).await);
        let mut session = server.session("worker").await;
        session
            .text("set session transaction isolation level serializable; set innodb_lock_wait_timeout = 77")
            .await;
        let before = session.text(&settings).await;
        take(&mut session, "k").await.unwrap();
        assert_eq!(session.code(&take_key("0", "k")).await, 30004);
        assert_eq!(session.text(&settings).await == before, is_unchanged);
    }
}

#[tokio::test]
async fn retention_floor_and_a_lease_void_claims() {
    let server = Server::new();
    let (backend, with_lease) = (keyed(&server), server.enforcing());
    activate(&with_lease, 3).await;
    prove(&backend).await;
    assert_eq!(server.worker(3).await.code(INSERT).await, NOT_OWNER);

    let mut session = server.session("worker").await;
    let old_ticket = session.text(TICKET).await;
    let mut owners = Vec::new();
    for key in ["", "extended", "expired"] {
        owners.push(key_owner(&server, key).await);
    }
    owners[1]
        .text("call fencedlock.extend_key('team/a', @fencedlock_claim)")
        .await;
    server.sql("update fencedlock.key_fences set taken_at = '2000-01-01'");
    assert_eq!(prove(&backend).await.keys.unwrap().estimated_count, 2);
    for (owner, expected) in owners.iter_mut().zip([OK, OK, NOT_OWNER]) {
        assert_eq!(owner.code(INSERT).await, expected);
    }
    assert_eq!(
        session.code(&take_key(&old_ticket, "expired")).await,
        STALE_TICKET
    );

    // A floor applies once, even if the epochs have passed it, and terminates open transactions.
    let old_ticket = session.text(TICKET).await;
    owners[0]
        .text(&format!("start transaction; {INSERT}"))
        .await;
    let floor = ExamineRequest {
        moved_by: MovedBy::Owners {
            floor: 2,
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
        2
    );
    assert_ne!(owners[0].code("commit").await, OK);
    assert_eq!(
        [
            owners[1].code(INSERT).await,
            session.code(&take_key(&old_ticket, "new")).await
        ],
        [NOT_OWNER, STALE_TICKET]
    );
    take(&mut session, "new").await.unwrap();
    backend.report(&floor).await.unwrap();
    assert_eq!(session.code(INSERT).await, OK);

    assert!(matches!(
        activate(&with_lease, 4).await,
        Activation::Superseded(_)
    ));
    activate(&with_lease, 100).await;
    assert_eq!(
        [
            session.code(INSERT).await,
            server.worker(100).await.code(INSERT).await
        ],
        [NOT_OWNER, OK]
    );
    assert_eq!(session.code(TICKET).await, 30003);
    prove(&backend).await;
    assert_eq!(session.code(INSERT).await, NOT_OWNER);

    let remove = ["guard", "remove", "db", "-n", "team", "--yes"];
    output(
        fencedlock()
            .args(remove)
            .env("FENCEDLOCK_DATABASE_URL", server.url("fencedlock")),
        "",
    );
    take(&mut session, "k").await.unwrap();
    assert_eq!(
        session
            .code(&format!(
                "call fencedlock.extend_key('team/a', @fencedlock_claim); {INSERT}"
            ))
            .await,
        OK
    );
}

#[tokio::test]
async fn epochs_continue_when_another_boundary_replaces_a_removed_one() {
    let server = Server::new();
    let epoch = |claim: String| {
        claim
            .split(['=', '@'])
            .nth(1)
            .unwrap()
            .parse::<u64>()
            .unwrap()
    };
    prove(&keyed(&server)).await;
    let mut worker = server.session("worker").await;
    let before = epoch(take(&mut worker, "k").await.unwrap());
    let mut remove = fencedlock();
    remove.args(["guard", "remove", "db", "-n", "team", "--yes"]);
    output(
        remove.env("FENCEDLOCK_DATABASE_URL", server.url("fencedlock")),
        "",
    );

    let mut renamed = boundary("Enforce", json!({}));
    renamed["metadata"]["name"] = "renamed".into();
    prove(&server.backend(&renamed).with_database_epochs(Some(true))).await;
    assert!(epoch(take(&mut worker, "k").await.unwrap()) > before);
}

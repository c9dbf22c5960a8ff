//! Activations against the open and prepared transactions of former owners.

use std::cell::Cell;

use fencedlock_mysql::MySql;
use fencedlock_store::{Activation, Backend};
use fencedlock_test_servers::{BackendExt, mysql::*};
use fencedlock_testkit::eventually;
use serde_json::json;

/// Moves the fence ten times while two workers write, each pausing for some seconds before it commits. Returns
/// the number of rows that appeared for an epoch after its successor's activation had returned.
async fn late_rows(server: &Server, backend: &MySql, level: &str, first: u64, pause: f32) -> u64 {
    activate(backend, first).await;
    let (epoch, has_written) = (Cell::new(first), Cell::new(0));
    let may_conflict = server.has_snapshot_isolation();
    let write = async || {
        let mut session = server.session("worker").await;
        session
            .text(&format!("set session transaction isolation level {level}"))
            .await;
        while epoch.get() != 0 {
            let mine = epoch.get();
            session.claim(&claim(mine)).await;
            let sql = format!(
                "start transaction; insert into app.t (v) values ('{mine}'); do sleep({pause}); commit"
            );
            match session.code(&sql).await {
                OK => has_written.set(has_written.get().max(mine)),
                code if code == NOT_OWNER || code == SNAPSHOT_CONFLICT && may_conflict => {
                    session.text("rollback").await;
                }
                code => panic!("{level}: error {code}"),
            }
        }
    };
    let count = |epoch| format!("select count(*) from app.t where v = '{epoch}'");
    let mut reader = server.session("admin").await;
    let mut at_activation = Vec::new();
    let take_over = async {
        for next in first + 1..=first + 10 {
            eventually("the owner to write", async || has_written.get() == next - 1).await;
            assert_eq!(activate(backend, next).await, Activation::Activated);
            at_activation.push((next - 1, reader.text(&count(next - 1)).await));
            epoch.set(next);
        }
        epoch.set(0);
    };
    tokio::join!(write(), write(), take_over);
    let mut late = 0;
    for (epoch, before) in at_activation {
        late += reader.text(&count(epoch)).await.parse::<u64>().unwrap()
            - before.parse::<u64>().unwrap();
    }
    late
}

#[tokio::test]
async fn no_row_is_late_at_any_isolation_level() {
    let server = Server::new();
    let patient = server.backend(&boundary("Enforce", json!({"patience": "5m"})));
    for (index, level) in (0..).zip(ISOLATION_LEVELS) {
        assert_eq!(
            late_rows(&server, &patient, level, 1 + index * 11, 0.01).await,
            0,
            "{level}"
        );
    }

    let defective = patient.with_defect(" lock in share mode", "");
    let mut first = 100;
    eventually("a late row without the lock", async || {
        first += 11;
        // A row is late only if its pause outlasts the rest of the activation.
        late_rows(&server, &defective, "read committed", first, 0.3).await > 0
    })
    .await;
}

#[tokio::test]
async fn open_transaction_is_named_and_terminated_after_patience() {
    let server = Server::new();
    let patient = server.backend(&boundary("Enforce", json!({"patience": "1h"})));
    activate(&patient, 1).await;
    let (mut former, mut bystander) = (server.worker(1).await, server.session("web").await);
    former
        .text(&format!(
            "start transaction; savepoint s; {INSERT}; rollback to savepoint s; {INSERT}"
        ))
        .await;
    bystander
        .text("start transaction; select id from app.t where id = 1 for update")
        .await;

    // Repeating the owner's activation neither waits for its transaction nor ends it.
    assert_eq!(
        server.enforcing().activate_now(&owner(1)).await,
        Ok(Activation::Unchanged)
    );
    let name = format!(
        "session {} of user \"worker\"",
        former.text("select connection_id()").await
    );
    eventually("the blocker to be named", async || {
        match patient.activate_now(&owner(2)).await.unwrap() {
            Activation::Blocked(by) => by.starts_with(&name) && !by.contains("more"),
            outcome => panic!("{outcome:?}"),
        }
    })
    .await;

    assert_eq!(
        activate(&server.enforcing(), 2).await,
        Activation::Activated
    );
    assert_ne!(former.code("commit").await, OK);
    assert_eq!(
        bystander.text("commit; select count(*) from app.t").await,
        "1"
    );
}

#[tokio::test]
async fn a_session_that_only_reads_the_fence_is_named_but_not_terminated() {
    let server = Server::new();
    let backend = server.backend(&boundary("Enforce", json!({"patience": "0s"})));
    activate(&backend, 1).await;
    server.sql("create table app.checksums (n int)");
    let mut reader = server.session("admin").await;
    reader
        .text("start transaction; insert into app.checksums select count(*) from fencedlock.fences")
        .await;
    eventually("the reader to be named", async || {
        match backend.activate_now(&owner(2)).await.unwrap() {
            Activation::Blocked(by) => by.contains("user \"admin\""),
            outcome => panic!("{outcome:?}"),
        }
    })
    .await;
    assert_eq!(reader.code("commit").await, OK);
    activate(&backend, 2).await;

    // The twin: a user that cannot read the fence has locked it through the guard, although it is not declared.
    let mut former = server.claiming("web", &claim(2)).await;
    former.text(&format!("start transaction; {INSERT}")).await;
    activate(&backend, 3).await;
    assert_ne!(former.code("commit").await, OK);
}

#[tokio::test]
async fn activation_waits_for_a_prepared_transaction() {
    let mut server = Server::new();
    let backend = server.enforcing();
    activate(&backend, 1).await;
    server
        .worker(1)
        .await
        .text(&format!(
            "xa start 'late'; {INSERT}; xa end 'late'; xa prepare 'late'"
        ))
        .await;
    // Both servers have lost the guard's lock after this.
    server.restart(&[]);
    for _ in 0..2 {
        let outcome = backend.activate_now(&owner(2)).await.unwrap();
        assert!(
            matches!(&outcome, Activation::Blocked(by) if by.contains("\"late\"")),
            "{outcome:?}"
        );
    }

    // The twin: the fence has moved, so without that wait this row would be late.
    assert_eq!(
        backend.observe().await.unwrap().fence.unwrap().epoch.get(),
        2
    );
    let mut next = server.worker(2).await;
    assert_eq!(
        next.text("start transaction; select count(*) from app.t")
            .await,
        "1"
    );
    assert_eq!(
        server.sql("xa commit 'late'; select count(*) from app.t"),
        "2"
    );
    assert_eq!(activate(&backend, 2).await, Activation::Activated);
    assert_eq!(
        next.code(INSERT).await,
        server.old_snapshot_error(NOT_OWNER),
        "its snapshot lacks the late row"
    );
    assert_eq!(next.code(&format!("rollback; {INSERT}")).await, OK);
}

#[tokio::test]
async fn every_kind_of_write_is_refused() {
    let server = Server::new();
    activate(&server.enforcing(), 2).await;
    server.sql(
        "create view app.v as select * from app.t; create procedure app.p() update app.t set v = 'p'; \
         grant execute on app.* to worker",
    );
    let (mut former, mut unclaimed) = (server.worker(1).await, server.session("worker").await);
    for statement in [
        INSERT,
        "insert ignore into app.t values (5, 'x')",
        "insert into app.t (v) select v from app.t",
        "insert into app.t values (1, 'x') on duplicate key update v = 'y'",
        "replace into app.t values (1, 'x')",
        "update ignore app.t set v = 'x'",
        "update app.t a join app.t b on a.id = b.id set a.v = 'x'",
        "update app.v set v = 'x'",
        "delete ignore from app.t",
        "delete from app.t",
        "call app.p()",
    ] {
        assert_eq!(
            [
                former.code(statement).await,
                unclaimed.code(statement).await
            ],
            [NOT_OWNER, NO_CLAIM],
            "{statement}"
        );
    }
    // The limit may apply to the guard's own reads.
    assert_eq!(
        former
            .code(&format!("set sql_select_limit = 0; {INSERT}"))
            .await,
        NOT_OWNER
    );
    // MySQL considers any text equal to the number 0, and most collations ignore case and trailing spaces.
    assert_eq!(
        unclaimed
            .code(&format!("set @fencedlock_claim = 0; {INSERT}"))
            .await,
        NO_CLAIM
    );
    for similar in [claim(2).replace("pod", "POD"), claim(2) + " "] {
        assert_eq!(
            server.claiming("worker", &similar).await.code(INSERT).await,
            NOT_OWNER
        );
    }
    assert_eq!(server.sql("select v from app.t"), "first");
    assert_eq!(server.worker(2).await.code(INSERT).await, OK);
}

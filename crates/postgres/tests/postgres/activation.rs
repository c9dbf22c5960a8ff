//! Tests that activation is monotonic, idempotent and safe with open transactions and interruptions.

use fencedlock_core::{
    api::GuardMode,
    epoch::{Epoch, Holder},
};
use fencedlock_store::{Activation, Backend, ExamineRequest, Fence};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Db, activate, claim, examine, sqlstate, text, until},
};

fn fence(epoch: u64, holder: &str) -> Fence {
    Fence {
        epoch: Epoch::new(epoch).unwrap(),
        holder: Holder::new(holder).ok(),
    }
}

#[tokio::test]
async fn a_fence_goes_up_and_stays_there() {
    let db = Db::new().await;
    let boundary = db.boundary(GuardMode::Enforce);
    assert_eq!(boundary.observe().await.unwrap().fence, None);
    assert_eq!(activate(&boundary, 7, "a").await, Activation::Activated);
    assert_eq!(activate(&boundary, 7, "a").await, Activation::Unchanged);
    assert_eq!(
        activate(&boundary, 7, "b").await,
        Activation::Superseded(fence(7, "a"))
    );
    assert_eq!(
        activate(&boundary, 6, "a").await,
        Activation::Superseded(fence(7, "a"))
    );
    assert_eq!(activate(&boundary, 9, "b").await, Activation::Activated);
    let observed = boundary.observe().await.unwrap();
    assert_eq!(
        (observed.fence, observed.trusted),
        (Some(fence(9, "b")), true)
    );
    let one = db.boundary(GuardMode::Enforce);
    let two = db.boundary(GuardMode::Enforce);
    let (first, second) = futures::join!(activate(&one, 10, "c"), activate(&two, 10, "c"));
    let both = [first, second];
    assert!(
        both.contains(&Activation::Activated) && both.contains(&Activation::Unchanged),
        "{both:?}"
    );
}

/// A takeover reads the fence and moves it a moment later. It connects once for both, and once more if the
/// server has closed that connection.
#[tokio::test]
async fn an_activation_uses_the_connection_on_which_the_fence_was_just_read() {
    let db = Db::new().await;
    let boundary = db.fenced(7, "a").await;
    boundary.observe().await.unwrap();
    db.admin
        .batch_execute(&format!("alter role {} nologin", db.operator))
        .await
        .unwrap();
    assert_eq!(
        activate(&boundary, 8, "b").await,
        Activation::Activated,
        "new connections are refused"
    );
    db.admin
        .batch_execute(&format!("alter role {} login", db.operator))
        .await
        .unwrap();
    boundary.observe().await.unwrap();
    let sessions = format!("from pg_stat_activity where usename = '{}'", db.operator);
    db.admin
        .batch_execute(&format!("select pg_terminate_backend(pid) {sessions}"))
        .await
        .unwrap();
    until(&db.admin, &format!("select count(*) {sessions}"), "0").await;
    assert_eq!(activate(&boundary, 9, "c").await, Activation::Activated);
}

/// Races an activation against the former owner's open transaction, at each isolation level, with and without
/// an earlier write.
#[tokio::test]
async fn nothing_of_an_old_owner_lands_after_the_activation_returned() {
    let db = Db::new().await;
    let boundary = db.with_patience("1h");
    let mut epoch = 10;
    for level in ["read committed", "repeatable read", "serializable"] {
        for first in ["select from t", "update t set v = 'early' where id = 2"] {
            activate(&boundary, epoch, "a").await;
            let old = db.session_with_claim(&claim(epoch, "a")).await;
            old.batch_execute(&format!("begin isolation level {level}; {first}"))
                .await
                .unwrap();
            let marker = format!("stale-{epoch}");
            let landed = format!("select count(*) from t where v = '{marker}'");
            let activation = activate(&boundary, epoch + 1, "b");
            let late = async {
                if first.starts_with("update") {
                    let waiting = "select count(*) > 0 from pg_locks where not granted and mode = 'ExclusiveLock'";
                    until(&db.admin, waiting, "t").await;
                } else {
                    until(
                        &db.admin,
                        &format!(
                            "select last_value from fencedlock.{}",
                            fence_sequence(&db).await
                        ),
                        &(epoch + 1).to_string(),
                    )
                    .await;
                }
                sqlstate(
                    &old,
                    &format!("update t set v = '{marker}' where id = 1; commit"),
                )
                .await
            };
            let at_activation = async {
                let mut answer = activation.await;
                while let Activation::Blocked(_) = answer {
                    // One attempt waits for a second. The operator begins the next one.
                    answer = activate(&boundary, epoch + 1, "b").await;
                }
                assert_eq!(answer, Activation::Activated);
                text(&db.admin, &landed).await
            };
            let (rows_at_activation, answer) = futures::join!(at_activation, late);
            assert_eq!(
                text(&db.admin, &landed).await,
                rows_at_activation,
                "{level}, {first}: the write committed after the activation"
            );
            let expected = if first.starts_with("update") {
                "ok"
            } else {
                "FL002"
            };
            assert_eq!(answer, expected, "{level}, {first}");
            epoch += 2;
        }
    }
}

async fn fence_sequence(db: &Db) -> String {
    let sql = "select relname from pg_class where relkind = 'S' and relname like '%\\_epoch' and relname \
               not like '%canary%' order by 1 limit 1";
    text(&db.admin, sql).await
}

/// A former owner's open transaction is reported, and terminated after the `patience` timeout. Its writes are
/// rolled back.
#[tokio::test]
async fn an_open_transaction_is_reported_and_then_terminated() {
    let db = Db::new().await;
    db.fenced(7, "a").await;
    let old = db.session_with_claim(&claim(7, "a")).await;
    old.batch_execute("set application_name = 'nightly'; begin; update t set v = 'stale'")
        .await
        .unwrap();
    // The attempt is bounded: it comes back while the transaction is open.
    let Activation::Blocked(blocker) = activate(&db.with_patience("1h"), 8, "b").await else {
        panic!("expected a blocked activation")
    };
    assert!(
        blocker.contains(&format!("role {:?}", db.writer))
            && blocker.contains("nightly")
            && blocker.contains("pid"),
        "{blocker}"
    );
    assert_eq!(
        activate(&db.with_patience("1ms"), 8, "b").await,
        Activation::Activated
    );
    assert!(old.batch_execute("commit").await.is_err());
    assert_eq!(
        text(&db.admin, "select count(*) from t where v = 'stale'").await,
        "0"
    );
}

/// No privilege lets the operator's role terminate a superuser's transaction. It is reported, and other
/// transactions are still terminated.
#[tokio::test]
async fn a_superuser_transaction_is_reported_and_others_are_terminated() {
    let db = Db::new().await;
    db.fenced(7, "a").await;
    let write = format!(
        "set fencedlock.claim = '{}'; begin; update t set v = 'stale' where id = ",
        claim(7, "a")
    );
    db.admin.batch_execute(&format!("{write} 1")).await.unwrap();
    let old = db.session(&db.writer).await;
    old.batch_execute(&format!("{write} 2")).await.unwrap();
    let Activation::Blocked(blocker) = activate(&db.with_patience("1ms"), 8, "b").await else {
        panic!("expected a blocked activation")
    };
    let pid = text(&db.admin, "select pg_backend_pid()").await;
    assert!(
        blocker.contains("\"postgres\"")
            && blocker.contains("only a superuser can terminate")
            && blocker.contains(&format!("pg_terminate_backend({pid})")),
        "{blocker}"
    );
    assert!(
        old.batch_execute("commit").await.is_err(),
        "the transaction was terminated"
    );
    db.admin.batch_execute("rollback").await.unwrap();
    assert_eq!(
        activate(&db.with_patience("1ms"), 8, "b").await,
        Activation::Activated
    );
}

/// A fence checks the writer, not the age of its reads. A worker that checked for pending work before
/// acquiring the lock can repeat that work under a valid claim. It must reread under its own epoch, as
/// docs/write-a-client.md explains.
#[tokio::test]
async fn a_decision_made_before_acquiring_the_lock_is_not_fenced() {
    let db = Db::new().await;
    let boundary = db.fenced(7, "a").await;
    let is_pending = "select not exists (select from t where v like 'migrated%')";
    let first = db.session_with_claim(&claim(7, "a")).await;
    let next = db.session_with_claim(&claim(8, "b")).await;
    assert_eq!(
        text(&next, is_pending).await,
        "t",
        "read before acquiring the lock"
    );
    assert_eq!(
        sqlstate(&first, "insert into t values (7, 'migrated by a')").await,
        "ok"
    );
    assert_eq!(activate(&boundary, 8, "b").await, Activation::Activated);
    assert_eq!(
        text(&next, is_pending).await,
        "f",
        "a reread shows that the work is done"
    );
    assert_eq!(
        sqlstate(&next, "insert into t values (8, 'migrated by b')").await,
        "ok",
        "the claim is valid"
    );
}

/// Refusal does not depend on the former owner noticing the takeover, and applies on every connection.
#[tokio::test]
async fn every_write_of_an_old_owner_is_refused_from_the_first_to_the_last() {
    let db = Db::new().await;
    let boundary = db.fenced(7, "a").await;
    let old = db.session_with_claim(&claim(7, "a")).await;
    let idle = db.session_with_claim(&claim(7, "a")).await;
    assert_eq!(sqlstate(&old, "update t set v = 'mine'").await, "ok");
    assert_eq!(activate(&boundary, 8, "b").await, Activation::Activated);
    for n in 0..100 {
        assert_eq!(
            sqlstate(&old, &format!("update t set v = 'late-{n}'")).await,
            "FL002",
            "write {n}"
        );
    }
    assert_eq!(
        sqlstate(&idle, "delete from t").await,
        "FL002",
        "a connection that was not used before"
    );
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&claim(7, "a")).await,
            "insert into t values (9, 'late')"
        )
        .await,
        "FL002",
        "a new connection"
    );
    assert_eq!(
        text(
            &db.admin,
            "select string_agg(distinct v, ' ') || count(*) from t"
        )
        .await,
        "mine2"
    );
}

/// A cursor that fails after a savepoint releases every lock that it took, and leaves the rows that it had
/// written by then.
#[tokio::test]
async fn rows_that_outlive_their_locks_are_waited_for() {
    for defect in [None, Some(("x.granted) loop", "x.granted and false) loop"))] {
        let db = Db::new().await;
        let mut boundary = db.with_patience("1h");
        if let Some((original, replacement)) = defect {
            boundary = boundary.with_defect(original, replacement);
        }
        activate(&boundary, 7, "a").await;
        let writes = "create function f(i int) returns int language plpgsql as $$begin insert into \
                      public.t values (100 + i, 'cursor'); return 1 / (3 - i); end$$";
        db.admin.batch_execute(writes).await.unwrap();
        let old = db.session_with_claim(&claim(7, "a")).await;
        old.batch_execute(
            "begin; declare c cursor for select f(i) from generate_series(1, 5) i; fetch 2 from c; \
             savepoint s",
        )
        .await
        .unwrap();
        assert_eq!(sqlstate(&old, "fetch 1 from c").await, "22012");
        old.batch_execute("rollback to s").await.unwrap();
        let answer = activate(&boundary, 8, "b").await;
        old.batch_execute("commit").await.unwrap();
        assert_eq!(
            text(&db.admin, "select count(*) from t where v = 'cursor'").await,
            "2",
            "the rows were committed"
        );
        match (defect, answer) {
            (None, Activation::Blocked(blocker)) => {
                assert!(
                    blocker.contains("the open transaction of role"),
                    "{blocker}"
                )
            }
            (Some(_), Activation::Activated) => {}
            (_, answer) => panic!("{defect:?}: {answer:?}"),
        }
    }
}

/// A long-running reader such as `pg_dump` blocks neither the activation nor the new owner.
#[tokio::test]
async fn a_long_reader_of_the_fence_does_not_block() {
    let db = Db::new().await;
    let boundary = db.fenced(7, "a").await;
    // pg_dump takes ACCESS SHARE on everything.
    db.admin
        .batch_execute("begin isolation level repeatable read; select * from t")
        .await
        .unwrap();
    let tables = text(
        &db.admin,
        "select string_agg(format('fencedlock.%I', relname), ', ') from pg_class where relname like \
         '%fence' and relkind = 'r'",
    )
    .await;
    db.admin
        .batch_execute(&format!("lock table {tables} in access share mode"))
        .await
        .unwrap();
    assert_eq!(activate(&boundary, 8, "b").await, Activation::Activated);
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&claim(8, "b")).await,
            "update t set v = v"
        )
        .await,
        "ok"
    );
    db.admin.batch_execute("commit").await.unwrap();
}

/// A prepared transaction has no process to terminate. The message gives its identifier and the rollback
/// command.
#[tokio::test]
async fn a_blocking_prepared_transaction_is_reported_by_name() {
    let db = Db::new().await;
    let boundary = db.fenced(7, "a").await;
    let old = db.session_with_claim(&claim(7, "a")).await;
    let gid = format!("stale-{}", db.name);
    old.batch_execute(&format!(
        "begin; update t set v = 'prepared' where id = 1; prepare transaction '{gid}'"
    ))
    .await
    .unwrap();
    for _ in 0..2 {
        let Activation::Blocked(blocker) = activate(&boundary, 8, "b").await else {
            panic!("expected a blocked activation")
        };
        assert!(
            blocker.contains(&format!("{gid:?}")) && blocker.contains("ROLLBACK PREPARED"),
            "{blocker}"
        );
    }
    assert!(
        examine(&boundary)
            .await
            .notes()
            .iter()
            .any(|note| note.contains("max_prepared_transactions"))
    );
    db.admin
        .batch_execute(&format!("rollback prepared '{gid}'"))
        .await
        .unwrap();
    assert_eq!(activate(&boundary, 8, "b").await, Activation::Activated);
}

/// A crash before the commit leaves the sequences ahead of the fence row. The fence then reports the higher
/// epoch without a holder and admits no writer. Retrying the same grant succeeds; an older grant is
/// superseded.
#[tokio::test]
async fn an_activation_that_stopped_half_way_is_completed() {
    let db = Db::new().await;
    let boundary = db.fenced(7, "a").await;
    let sequence = fence_sequence(&db).await;
    let claims = sequence.replace("_epoch", "_claim");
    db.admin
        .batch_execute(&format!(
            "select setval('fencedlock.{claims}', 0, false), setval('fencedlock.{sequence}', 8)"
        ))
        .await
        .unwrap();
    let observed = boundary.observe().await.unwrap().fence.unwrap();
    assert_eq!((observed.epoch.get(), observed.holder), (8, None));
    for (epoch, holder) in [(7, "a"), (8, "b"), (8, "a")] {
        assert_ne!(
            sqlstate(
                &db.session_with_claim(&claim(epoch, holder)).await,
                "update t set v = v"
            )
            .await,
            "ok",
            "{epoch} {holder}"
        );
    }
    assert!(
        matches!(activate(&boundary, 7, "a").await, Activation::Superseded(f) if f.epoch.get() == 8)
    );
    assert_eq!(activate(&boundary, 8, "b").await, Activation::Activated);
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&claim(8, "b")).await,
            "update t set v = v"
        )
        .await,
        "ok"
    );
}

/// Under a snapshot from before its activation, an owner would act on data without the former owner's last write.
/// PostgreSQL itself refuses that only if both write the same row.
#[tokio::test]
async fn a_snapshot_older_than_its_own_activation_is_refused_or_counted() {
    const IS_OLD: &str = "not exists (select from @schema@.@fence@ where claim = claims)";
    for (mode, check, expected, count) in [
        (GuardMode::Enforce, IS_OLD, ["ok", "40001", "40001"], 0),
        (GuardMode::Observe, IS_OLD, ["ok"; 3], 2),
        (GuardMode::Enforce, "false", ["ok"; 3], 0),
    ] {
        let db = Db::new().await;
        let boundary = db.boundary(mode).with_defect(IS_OLD, check);
        activate(&boundary, 7, "a").await;
        let levels = [
            (8, "read committed"),
            (9, "repeatable read"),
            (10, "serializable"),
        ];
        for ((epoch, level), expected) in levels.into_iter().zip(expected) {
            let next = db.session_with_claim(&claim(epoch, "a")).await;
            let begin = format!("begin isolation level {level}; select from t");
            next.batch_execute(&begin).await.unwrap();
            let former = db.session_with_claim(&claim(epoch - 1, "a")).await;
            former
                .batch_execute("update t set v = v || '+' where id = 1")
                .await
                .unwrap();
            activate(&boundary, epoch, "a").await;
            let copy = "update t set v = (select v from t where id = 1) where id = 2";
            assert_eq!(sqlstate(&next, copy).await, expected, "{mode:?} {level}");
            next.batch_execute("rollback").await.unwrap();
            assert_eq!(
                sqlstate(&next, &format!("{begin}; {copy}; commit")).await,
                "ok",
                "a retry"
            );
        }
        assert_eq!(examine(&boundary).await.refused, Some(count), "{mode:?}");
    }
}

/// Repeating an activation neither waits for nor terminates the current owner's open transaction.
#[tokio::test]
async fn a_repeated_activation_does_not_disturb_the_owner() {
    let db = Db::new().await;
    let boundary = db.fenced(7, "a").await;
    let owner = db.session_with_claim(&claim(7, "a")).await;
    owner
        .batch_execute("begin; update t set v = 'mine'")
        .await
        .unwrap();
    // Waiting for that transaction would return `Blocked`.
    assert_eq!(activate(&boundary, 7, "a").await, Activation::Unchanged);
    owner.batch_execute("commit").await.unwrap();
}

/// A lagging replica that activates a former owner terminates no transaction, even after its timeout.
#[tokio::test]
async fn a_superseded_activation_terminates_no_transaction() {
    let db = Db::new().await;
    db.fenced(8, "b").await;
    let owner = db.session_with_claim(&claim(8, "b")).await;
    owner
        .batch_execute("begin; update t set v = 'mine'")
        .await
        .unwrap();
    assert_eq!(
        activate(&db.with_patience("1ms"), 7, "a").await,
        Activation::Superseded(fence(8, "b"))
    );
    owner.batch_execute("commit").await.unwrap();
}

/// A replica that lags behind does not bring an earlier declaration back.
#[tokio::test]
async fn an_earlier_declaration_never_replaces_a_later_one() {
    let db = Db::new().await;
    let observing = db.declared(db.spec(), GuardMode::Observe, 1);
    let enforcing = db.declared(db.spec(), GuardMode::Enforce, 2);
    examine(&observing).await;
    examine(&enforcing).await;
    activate(&enforcing, 7, "a").await;
    let late = observing
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap_err()
        .to_string();
    assert!(
        late.contains("generation 2") && late.contains("generation 1"),
        "{late}"
    );
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&claim(6, "z")).await,
            "update t set v = v"
        )
        .await,
        "FL002"
    );
}

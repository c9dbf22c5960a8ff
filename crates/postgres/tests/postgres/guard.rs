//! Tests the guard with each kind of statement and claim, and checks its proof.

use fencedlock_core::{
    api::{Contract, GuardMode},
    epoch::{Epoch, Holder},
};
use fencedlock_store::{
    Activation, ExamineRequest, Owner,
    proof::{Outcome, Probe, conclude},
};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Db, activate, claim, examine, sqlstate, text},
};
use k8s_openapi::jiff::Timestamp;
use serde_json::json;

/// A role that is no superuser installs the guard, and every probe passes.
#[tokio::test]
async fn a_guard_is_installed_and_proven_without_a_superuser() {
    let db = Db::new().await;
    let boundary = db.boundary(GuardMode::Enforce);
    let examined = examine(&boundary).await;
    let answers = examined.answers.clone().expect("the probes ran");
    for probe in Probe::ALL {
        assert_eq!(answers.of(probe), Some(&Outcome::Passed), "{probe}");
    }
    assert_eq!(
        (
            &examined.bypasses()[..],
            examined.guard_altered().as_ref(),
            examined.not_durable().as_ref()
        ),
        (&[][..], None, None)
    );
    let (observed, proven) = conclude(&examined, None, Some(1), Timestamp::now());
    assert_eq!(
        observed.proof.map(|proof| proof.contract),
        Some(Contract::AfterActivation)
    );
    assert_eq!(activate(&boundary, 7, "a").await, Activation::Activated);
    let again = examine(&boundary).await;
    assert_eq!(
        proven.unwrap().void(Some(1), &again.guard, &again.server),
        None,
        "an activation voids nothing"
    );
    assert_eq!(again.refused, Some(0), "probes are not counted");
    assert_eq!(
        text(&db.admin, "select count(*) || min(v) || max(v) from t").await,
        "2ab",
        "the application's data is unchanged"
    );
}

/// Each kind of write is refused for a former owner and accepted for the current owner.
#[tokio::test]
async fn each_statement_kind_is_fenced() {
    let db = Db::new().await;
    let writer = &db.writer;
    let owner = &db.owner;
    db.admin
        .batch_execute(&format!(
            "create table parent (id int primary key); insert into parent values (1), (2);
             create table part (id int, v text) partition by list (id);
             create table part_1 partition of part for values in (1);
             create table part_rest partition of part default;
             create table base (id int, v text); create table derived (extra int) inherits (base);
             create table child (id int references parent on delete cascade);
             insert into child values (1), (2); insert into part values (1, 'a'), (2, 'b');
             insert into derived values (1, 'a');
             create view seen as select * from t;
             create function by_function() returns void language sql as 'update t set v = v';
             create function by_definer() returns void language sql security definer as 'update public.t \
             set v = v';
             grant select, insert, update, delete, truncate on parent, part, part_1, part_rest, base, \
             derived, child, seen to {writer};
             alter table parent owner to {owner}; alter table part owner to {owner};
             alter table part_1 owner to {owner};
             alter table part_rest owner to {owner}; alter table base owner to {owner};
             alter table derived owner to {owner};
             alter table child owner to {owner}"
        ))
        .await
        .unwrap();
    let mut spec = db.spec();
    let table = |name: &str| serde_json::json!({"schema": "public", "name": name});
    spec["tables"] = ["t", "part", "base", "child"].map(table).into();
    let boundary = db.declared(spec, GuardMode::Enforce, 1);
    assert_eq!(activate(&boundary, 8, "b").await, Activation::Activated);
    let stale = db.session_with_claim(&claim(7, "a")).await;
    let none = db.session(writer).await;
    let current = db.session_with_claim(&claim(8, "b")).await;
    for statement in [
        "insert into t values (3, 'c')",
        "update t set v = v",
        "update t set v = v where false",
        "delete from t",
        "truncate t",
        "merge into t using (values (1)) s(id) on s.id = t.id when matched then update set v = v",
        "insert into t values (1, 'x') on conflict (id) do update set v = excluded.v",
        "insert into t values (1, 'x') on conflict do nothing",
        "with w as (update t set v = v returning id) select count(*) from w",
        "with w as (delete from t returning id) select 1",
        "copy t from program 'true'",
        "update seen set v = v",
        "select by_function()",
        "select by_definer()",
        "insert into part values (1, 'x')",
        "update part set id = 3 where id = 1",
        "insert into part_1 values (1, 'x')",
        "update part_rest set v = v",
        "truncate part",
        "insert into base values (1)",
        "insert into derived values (1)",
        "update only derived set v = v",
        "delete from parent where id = 1",
        "do $$ begin execute 'update t set v = v'; end $$",
        "do $$ begin begin update t set v = v; exception when others then null; end; update t set v = v; \
         end $$",
        "prepare p as update t set v = v; execute p; deallocate p",
    ] {
        // The writer lacks the privilege for `COPY FROM PROGRAM`, so the superuser runs it.
        let by_server = statement.contains("program");
        let session = if by_server { &db.admin } else { &stale };
        let set = if by_server {
            format!("set fencedlock.claim = '{}';", claim(7, "a"))
        } else {
            String::new()
        };
        assert_eq!(
            sqlstate(session, &format!("begin; {set} {statement}")).await,
            "FL002",
            "{statement}"
        );
        session.batch_execute("rollback").await.unwrap();
        if !by_server {
            assert_eq!(
                sqlstate(&none, &format!("begin; {statement}")).await,
                "FL001",
                "{statement}"
            );
            none.batch_execute("rollback").await.unwrap();
            assert_eq!(
                sqlstate(&current, &format!("begin; {statement}; rollback")).await,
                "ok",
                "{statement}"
            );
        }
    }
    let held = current
        .prepare("update t set v = v where id = $1")
        .await
        .unwrap();
    assert_eq!(current.execute(&held, &[&1]).await.unwrap(), 1);
    assert_eq!(activate(&boundary, 9, "c").await, Activation::Activated);
    let refused = current.execute(&held, &[&1]).await.unwrap_err();
    assert_eq!(
        refused.code().unwrap().code(),
        "FL002",
        "a cached plan is not a bypass"
    );
    let message = refused.as_db_error().unwrap();
    assert!(
        message.message().contains("team/writer=8@b") && message.message().contains("epoch 9"),
        "{message:?}"
    );
    assert!(
        message.hint().unwrap().contains("acquire the lock again"),
        "{message:?}"
    );
    assert_eq!(text(&db.admin, "select count(*) from t").await, "2");
}

/// Uses the COPY protocol, which `simple_query` does not support.
#[tokio::test]
async fn copy_from_a_client_is_fenced() {
    let db = Db::new().await;
    let boundary = db.fenced(8, "b").await;
    let copy = |claim: String| {
        let db = &db;
        async move {
            let client = db.session_with_claim(&claim).await;
            match client.copy_in::<_, &[u8]>("copy t from stdin").await {
                Ok(sink) => {
                    let mut sink = Box::pin(sink);
                    futures::SinkExt::send(&mut sink, b"9\tx\n".as_slice())
                        .await
                        .unwrap();
                    sink.as_mut()
                        .finish()
                        .await
                        .map_err(|error| error.code().unwrap().code().to_owned())
                }
                Err(error) => Err(error.code().unwrap().code().to_owned()),
            }
        }
    };
    assert_eq!(copy(claim(7, "a")).await, Err("FL002".to_owned()));
    assert_eq!(copy(claim(8, "b")).await, Ok(1));
    assert_eq!(examine(&boundary).await.refused, Some(1));
}

/// Any claim other than the owner's is refused, however similar.
#[tokio::test]
async fn only_the_owners_own_claim_is_admitted() {
    let db = Db::new().await;
    let boundary = db.boundary(GuardMode::Enforce);
    examine(&boundary).await;
    let client = db.session(&db.writer).await;
    let write_with_claim = async |text: &str| {
        client
            .execute("select set_config('fencedlock.claim', $1, false)", &[&text])
            .await
            .unwrap();
        sqlstate(&client, "update t set v = v where id = 1").await
    };
    assert_eq!(
        write_with_claim(&claim(0, "")).await,
        "FL002",
        "the lock has no owner yet"
    );
    activate(&boundary, 8, "b=c@d").await;
    assert_eq!(write_with_claim(&claim(8, "b=c@d")).await, "ok");
    let valid = claim(8, "b=c@d");
    for wrong in [
        format!("{valid} "),
        format!(" {valid}"),
        format!("{valid}x"),
        valid[..valid.len() - 1].to_owned(),
        claim(8, "b"),
        claim(8, ""),
        claim(7, "b=c@d"),
        claim(9, "b=c@d"),
        claim(88, "b=c@d"),
        "team/writer=08@b=c@d".into(),
        "team/writer=+8@b=c@d".into(),
        "team/writer=8.0@b=c@d".into(),
        "team/write=8@b=c@d".into(),
        "other/writer=8@b=c@d".into(),
        "8@b=c@d".into(),
        String::new(),
        "team/writer=@b=c@d".into(),
        "team/writer=9007199254740993@b=c@d".into(),
        "TEAM/writer=8@b=c@d".into(),
    ] {
        assert!(
            matches!(write_with_claim(&wrong).await.as_str(), "FL001" | "FL002"),
            "{wrong:?}"
        );
    }
    // Several locks: one line each, in any order.
    for several in [
        format!("other/x=1@y\n{valid}"),
        format!("{valid}\nother/x=1@y"),
    ] {
        assert_eq!(write_with_claim(&several).await, "ok", "{several:?}");
    }
    // A claim that names a lock twice is ambiguous about the epoch under which the work began.
    let stale = claim(7, "a");
    for twice in [
        format!("{stale}\n{valid}"),
        format!("{valid}\n{stale}"),
        format!("{valid}\n{valid}"),
        format!("{stale}\nother/x=1@y\n{valid}\n{}", claim(9, "z")),
        format!("{stale}\r\n{valid}"),
        format!("{stale},{valid}"),
        format!("{valid},{stale}"),
        format!("{valid};{stale}"),
        format!("{valid}\r{stale}"),
    ] {
        assert_eq!(write_with_claim(&twice).await, "FL002", "{twice:?}");
    }
    assert_eq!(
        write_with_claim(&format!("other/x=1@y\n{}", claim(7, "a"))).await,
        "FL002"
    );
}

/// Two locks in one transaction: both have to be owned. Two locks on one table: the second one is refused by
/// name.
#[tokio::test]
async fn two_locks_in_one_transaction_and_none_on_one_table() {
    let db = Db::new().await;
    db.admin
        .batch_execute(&format!(
            "create table u (id int); grant select, insert, update, delete, truncate on u to {}; alter \
             table u owner to {}",
            db.writer, db.owner
        ))
        .await
        .unwrap();
    let mut other = db.spec();
    other["tables"][0]["name"] = "u".into();
    let first = db.fenced(8, "b").await;
    let second = db.named_boundary("db-2", "other", other, GuardMode::Enforce, 1);
    activate(&second, 3, "z").await;
    let client = db.session(&db.writer).await;
    let both = "begin; update t set v = v; insert into u values (1); commit";
    for (claim, answer) in [
        ("team/writer=8@b\nteam/other=3@z", "ok"),
        ("team/other=3@z\nteam/writer=8@b", "ok"),
        ("team/writer=8@b", "FL001"),
        ("team/writer=8@b\nteam/other=2@z", "FL002"),
        ("team/other=3@z", "FL001"),
    ] {
        client
            .batch_execute(&format!(
                "set fencedlock.claim = e'{}'",
                claim.replace('\n', "\\n")
            ))
            .await
            .unwrap();
        assert_eq!(sqlstate(&client, both).await, answer, "{claim:?}");
        client.batch_execute("rollback").await.unwrap();
    }
    assert_eq!(text(&db.admin, "select count(*) from u").await, "2");
    let third = db.named_boundary("db-3", "third", db.spec(), GuardMode::Enforce, 1);
    let shared = examine(&third)
        .await
        .shared()
        .expect("the conflicting guard is reported");
    assert!(
        shared.contains("\"team/db\"")
            && shared.contains("\"team/writer\"")
            && shared.contains("public.t"),
        "{shared}"
    );
    let same_lock = db.named_boundary("db-4", "writer", db.spec(), GuardMode::Enforce, 1);
    assert_eq!(
        examine(&same_lock).await.shared(),
        None,
        "another boundary of the same lock"
    );
    assert_eq!(examine(&first).await.shared(), None);
}

/// Returns the name prefix of the database objects of boundary `team/db`.
async fn base(db: &Db) -> String {
    text(
        &db.admin,
        "select replace(tgname, 'fencedlock_', '') from pg_trigger where tgrelid = 't'::regclass",
    )
    .await
}

/// The guard's bookkeeping must not cause conflicts between transactions on different rows.
#[tokio::test]
async fn observing_fails_no_serializable_transaction() {
    let db = Db::new().await;
    let observing = db.boundary(GuardMode::Observe);
    for round in 0..10 {
        if round == 1 {
            // Without a guard both commit.
            activate(&observing, 8, "b").await;
        }
        let one = db.session(&db.writer).await;
        let other = db.session(&db.writer).await;
        for (client, id) in [(&one, 1), (&other, 2)] {
            // Each transaction is its application's first write, and reads only its own row.
            let alone = format!(
                "set application_name = 'p{round}-{id}'; set enable_seqscan = off; set enable_bitmapscan = \
                 off"
            );
            client
                .batch_execute(&format!("{alone}; begin isolation level serializable"))
                .await
                .unwrap();
            assert_eq!(
                text(client, &format!("select count(*) from t where id = {id}")).await,
                "1"
            );
        }
        for (client, id) in [(&one, 1), (&other, 2)] {
            client
                .batch_execute(&format!("update t set v = v where id = {id}"))
                .await
                .unwrap();
        }
        for client in [&one, &other] {
            assert_eq!(sqlstate(client, "commit").await, "ok", "round {round}");
        }
    }
    let observed = examine(&observing).await;
    assert_eq!(observed.refused, Some(18));
    assert!(
        observed
            .last_refused
            .unwrap()
            .starts_with(&format!("role {}", db.writer))
    );
}

/// Installation, activation and repeated proofs work under any `default_transaction_isolation`.
#[tokio::test]
async fn every_default_isolation_level_is_proven() {
    for level in ["read uncommitted", "repeatable read", "serializable"] {
        let db = Db::new().await;
        db.admin
            .batch_execute(&format!(
                "alter database {} set default_transaction_isolation = '{level}'",
                db.name
            ))
            .await
            .unwrap();
        let boundary = db.fenced(7, "a").await;
        for _ in 0..2 {
            let examined = examine(&boundary).await;
            assert!(
                conclude(&examined, None, Some(1), Timestamp::now())
                    .1
                    .is_some(),
                "{level}: {:?}",
                examined.answers
            );
        }
        assert_eq!(activate(&boundary, 8, "b").await, Activation::Activated);
        assert_eq!(
            sqlstate(
                &db.session_with_claim(&claim(8, "b")).await,
                "update t set v = v"
            )
            .await,
            "ok",
            "{level}"
        );
        assert_eq!(
            sqlstate(
                &db.session_with_claim(&claim(7, "a")).await,
                "update t set v = v"
            )
            .await,
            "FL002",
            "{level}"
        );
    }
}

/// A managed server may deny access to its WAL position.
#[tokio::test]
async fn a_server_that_hides_its_timeline_is_proven() {
    let db = Db::new().await;
    let boundary = db.fenced(7, "a").await;
    let before = examine(&boundary).await;
    db.admin
        .batch_execute("revoke execute on function pg_current_wal_lsn() from public")
        .await
        .unwrap();
    let examined = examine(&boundary).await;
    assert!(
        conclude(&examined, None, Some(1), Timestamp::now())
            .1
            .is_some(),
        "{:?}",
        examined.unfinished()
    );
    assert_eq!(
        examined.server,
        before
            .server
            .replace("timeline 00000001", "timeline unknown")
    );
}

/// Mode Observe blocks nothing and counts the writes that it would refuse. The switch to Enforce leaves no
/// unguarded window.
#[tokio::test]
async fn observing_counts_and_enforcing_leaves_no_window() {
    let db = Db::new().await;
    let observing = db.boundary(GuardMode::Observe);
    activate(&observing, 8, "b").await;
    let none = db.session(&db.writer).await;
    let stale = db.session_with_claim(&claim(7, "a")).await;
    for _ in 0..3 {
        none.batch_execute("update t set v = v").await.unwrap();
    }
    stale
        .batch_execute("set application_name = 'report'")
        .await
        .unwrap();
    stale
        .batch_execute("begin; update t set v = v; rollback; update t set v = v")
        .await
        .unwrap();
    db.session_with_claim(&claim(8, "b"))
        .await
        .batch_execute("update t set v = v")
        .await
        .unwrap();
    let observed = examine(&observing).await;
    assert_eq!(
        (observed.refused, observed.answers.as_ref()),
        (Some(5), None),
        "rolled-back writes count"
    );
    let last = observed.last_refused.clone().unwrap();
    assert_eq!(
        last,
        format!("role {} (report), claim team/writer=7@a", db.writer)
    );
    let twice = db.session(&db.writer).await;
    twice
        .batch_execute(
            "set fencedlock.claim = e'team/writer=7@a\\nteam/writer=8@b'; update t set v = v",
        )
        .await
        .unwrap();
    none.batch_execute("begin isolation level serializable; update t set v = v; commit")
        .await
        .unwrap();
    let observed = examine(&observing).await;
    assert_eq!(
        (observed.refused, observed.last_refused.clone()),
        (Some(7), Some(format!("role {}, no claim", db.writer))),
        "the most recent writer is reported"
    );
    assert_eq!(
        text(
            &db.admin,
            &format!(
                "select claim from fencedlock.{}_seen order by at desc limit 1",
                base(&db).await
            )
        )
        .await,
        "team/writer=7@a, team/writer=8@b"
    );
    assert!(
        conclude(&observed, None, Some(1), Timestamp::now())
            .1
            .is_none(),
        "never proven"
    );

    // A transaction that passed the observing guard is open: the enforcing one is installed only after it
    // ended.
    stale
        .batch_execute("begin; update t set v = 'stale' where id = 1")
        .await
        .unwrap();
    let enforcing = db.declared(db.spec(), GuardMode::Enforce, 2);
    let error = enforcing
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap_err()
        .to_string();
    let blocker = format!("role {} (process ", db.writer);
    assert!(
        error.contains("cannot install the guard")
            && error.contains(&blocker)
            && error.contains(", report, begun at"),
        "{error}"
    );
    // No owner is activated while the installed guard only observes.
    let next = Owner {
        epoch: Epoch::new(8).unwrap(),
        holder: Some(Holder::new("b").unwrap()),
        pod_uid: None,
    };
    let error = enforcing.activate_now(&next).await.unwrap_err().to_string();
    assert!(error.contains("cannot install the guard"), "{error}");
    stale.batch_execute("commit").await.unwrap();
    let proven = examine(&enforcing).await;
    assert_eq!(
        proven.guard_altered(),
        None,
        "a mode change is not an alteration"
    );
    assert!(
        conclude(&proven, None, Some(2), Timestamp::now())
            .1
            .is_some()
    );
    assert_eq!(sqlstate(&stale, "update t set v = v").await, "FL002");
    assert_eq!(proven.fence.unwrap().epoch.get(), 8, "the fence stays");
}

/// If a takeover comes before a newly declared table is tested, the activation guards that table.
#[tokio::test]
async fn a_table_that_was_added_is_guarded_before_the_next_owner_starts() {
    let db = Db::new().await;
    let boundary = db.fenced(7, "a").await;
    examine(&boundary).await;
    db.admin
        .batch_execute(&format!(
            "create table more (v text); alter table more owner to {}; grant insert on more to {}",
            db.owner, db.writer
        ))
        .await
        .unwrap();
    let old = db.session_with_claim(&claim(7, "a")).await;
    let mut spec = db.spec();
    spec["tables"] =
        json!([{"schema": "public", "name": "t"}, {"schema": "public", "name": "more"}]);
    let wider = db.declared(spec, GuardMode::Enforce, 2);
    assert_eq!(activate(&wider, 8, "b").await, Activation::Activated);
    assert_eq!(
        sqlstate(&old, "insert into more values ('late')").await,
        "FL002"
    );
    // A spec change that does not affect the guard delays no activation: the former owner's transaction is
    // terminated as usual.
    let old = db.session_with_claim(&claim(8, "b")).await;
    old.batch_execute("begin; insert into more values ('open')")
        .await
        .unwrap();
    let mut spec = db.spec();
    (spec["tables"], spec["patience"]) = (
        json!([{"schema": "public", "name": "t"}, {"schema": "public", "name": "more"}]),
        "1ms".into(),
    );
    assert_eq!(
        activate(&db.declared(spec, GuardMode::Enforce, 3), 9, "c").await,
        Activation::Activated
    );
}

/// Concurrent and repeated installations produce the same guard.
#[tokio::test]
async fn installing_is_idempotent_and_two_may_do_it_at_once() {
    let db = Db::new().await;
    let one = db.boundary(GuardMode::Enforce);
    let two = db.boundary(GuardMode::Enforce);
    let (first, second) = futures::join!(examine(&one), activate(&two, 3, "x"));
    assert_eq!(second, Activation::Activated);
    let again = examine(&one).await;
    assert_eq!((&first.guard, &first.server), (&again.guard, &again.server));
    assert_eq!(
        text(
            &db.admin,
            "select count(*) from pg_trigger where tgrelid = 't'::regclass"
        )
        .await,
        "1"
    );
}

/// A change of the operator's login role upgrades the guard and is not reported as an alteration.
#[tokio::test]
async fn another_login_of_the_operator_is_an_upgrade() {
    let db = Db::new().await;
    db.fenced(7, "a").await;
    let next = format!("{}_next", db.operator);
    db.admin
        .batch_execute(&format!(
            "create role {next} login password '{next}' in role {}; grant create on database {} to {next}",
            db.operator, db.name
        ))
        .await
        .unwrap();
    let other = Db {
        operator: next,
        ..db
    };
    let boundary = other.boundary(GuardMode::Enforce);
    let examined = examine(&boundary).await;
    assert_eq!(examined.guard_altered(), None);
    assert_eq!(
        examined.refused,
        Some(0),
        "the new role's probes are not counted"
    );
    assert_eq!(examined.fence.unwrap().epoch.get(), 7);

    // Nor does a guard count the probes of another boundary on its table, whose operator has another login.
    let first = Db {
        operator: other.operator.trim_end_matches("_next").to_owned(),
        ..other
    };
    let second = first.named_boundary("second", "writer", first.spec(), GuardMode::Enforce, 1);
    activate(&second, 7, "a").await;
    assert!(examine(&second).await.answers.is_some());
    assert_eq!(examine(&boundary).await.refused, Some(0));
}

#[tokio::test]
async fn an_application_cannot_pass_its_writes_off_as_probes() {
    for (mode, outcome) in [(GuardMode::Enforce, "FL001"), (GuardMode::Observe, "ok")] {
        let db = Db::new().await;
        let boundary = db.boundary(mode);
        examine(&boundary).await;
        let writer = db.session(&db.writer).await;
        assert_eq!(
            sqlstate(&writer, "set fencedlock.probe = on; delete from t").await,
            outcome
        );
        assert_eq!(examine(&boundary).await.refused, Some(1), "{mode:?}");
    }
}

#[tokio::test]
async fn mode_observe_counts_a_write_without_searching_for_an_operator() {
    let db = Db::new().await;
    let boundary = db.boundary(GuardMode::Observe);
    examine(&boundary).await;
    db.admin
        .batch_execute("revoke select on pg_catalog.pg_proc from public")
        .await
        .unwrap();
    assert_eq!(
        sqlstate(&db.session(&db.writer).await, "delete from t").await,
        "ok"
    );
    db.admin
        .batch_execute("grant select on pg_catalog.pg_proc to public")
        .await
        .unwrap();
    assert_eq!(examine(&boundary).await.refused, Some(1));
}

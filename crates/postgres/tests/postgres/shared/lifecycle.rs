//! Installing, changing and removing guards of shared tables and keys.

use std::sync::atomic::{AtomicBool, Ordering};

use fencedlock_core::{
    api::{GuardMode, LimitName},
    epoch::{Epoch, Holder},
};
use fencedlock_postgres::remove;
use fencedlock_store::{Activation, ConnectionSource, ExamineError, Owner};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Server, activate, claim, examine, is_proven},
};
use serde_json::json;

use super::world::{WRITE, World, attempt, begin, limits, run, take, take_with, ticket, write};
use crate::manual::fencedlock;

async fn unclaimed_write(world: &World, table: &str) -> String {
    run(
        &world.worker().await,
        &format!("delete from {table} where false"),
    )
    .await
}

#[tokio::test]
async fn a_wildcard_follows_the_schema_and_its_exceptions() {
    let mut world = World::new().await;
    world
        .db
        .create_table("queue", "(id int) partition by list (id)")
        .await;
    world
        .db
        .create_table("queue_1", "partition of queue default")
        .await;
    let wildcard = |except| json!([{"schema": "public", "name": "*", "except": except}]);
    assert!(is_proven(
        &world
            .declare("sharedTables", wildcard(json!(["queue"])))
            .await
    ));
    assert_eq!(unclaimed_write(&world, "t").await, "FL001");
    assert_eq!(unclaimed_write(&world, "queue_1").await, "ok");

    // A migration that drops, replaces and adds tables alters no guard.
    world.admin("drop table t").await;
    world
        .db
        .create_table("t", "(id int primary key) partition by list (id)")
        .await;
    for (table, bound) in [("t_1", "for values in (1)"), ("t_2", "default")] {
        world
            .db
            .create_table(table, &format!("partition of t {bound}"))
            .await;
        let examined = world.examine().await;
        assert!(is_proven(&examined), "{examined:#?}");
        assert_eq!(unclaimed_write(&world, table).await, "FL001");
    }

    for (except, t, queue) in [("t", "ok", "FL001"), ("queue", "FL001", "ok")] {
        let examined = world
            .declare("sharedTables", wildcard(json!([except])))
            .await;
        assert!(is_proven(&examined), "{examined:#?}");
        assert_eq!(
            [
                unclaimed_write(&world, "t_1").await,
                unclaimed_write(&world, "queue").await
            ],
            [t, queue]
        );
    }
    world.admin("alter table queue enable trigger all").await;
    assert_eq!(unclaimed_write(&world, "queue").await, "ok");
}

#[tokio::test]
async fn a_table_that_cannot_be_guarded_voids_the_proof_and_delays_nothing_else() {
    let mut world = World::new().await;
    world
        .declare("sharedTables", json!([{"schema": "public", "name": "*"}]))
        .await;
    world
        .admin("create table other_owner (id int); grant delete on other_owner to APP")
        .await;
    for table in ["busy", "free"] {
        world.db.create_table(table, "(id int)").await;
    }
    let writing = world.worker().await;
    begin(&writing, "", "insert into busy values (1)").await;
    let error = world.report().await.unwrap_err();
    assert!(matches!(error, ExamineError::VoidsProof(_)), "{error:?}");
    assert!(
        error
            .to_string()
            .contains("only its owner can put a trigger on public.other_owner"),
        "{error}"
    );
    assert_eq!(unclaimed_write(&world, "free").await, "FL001");
    assert_eq!(
        activate(&world.boundary(), 1, "a").await,
        Activation::Activated
    );
    assert_eq!(run(&writing, "commit").await, "ok");

    // A guard that was disabled is repaired before the next owner starts.
    world.admin("alter table free disable trigger user").await;
    assert_eq!(
        activate(&world.boundary(), 2, "b").await,
        Activation::Activated
    );
    assert_eq!(unclaimed_write(&world, "free").await, "FL001");
}

/// The write was admitted in mode Observe, and holds none of the locks that a takeover waits for.
#[tokio::test]
async fn enforcing_a_wildcard_is_not_proven_while_an_observed_write_is_open() {
    let mut world = World {
        mode: GuardMode::Observe,
        ..World::new().await
    };
    world
        .declare("sharedTables", json!([{"schema": "public", "name": "*"}]))
        .await;
    let former = world.worker().await;
    begin(&former, &claim(1, "a"), WRITE).await;
    (world.mode, world.generation) = (GuardMode::Enforce, 3);
    for _ in 0..2 {
        assert!(
            world
                .report()
                .await
                .unwrap_err()
                .to_string()
                .contains("open transactions")
        );
    }
    run(&former, "commit").await;
    assert!(is_proven(&world.examine().await));
}

#[tokio::test]
async fn removing_a_role_from_shared_with_waits_for_its_open_write() {
    let mut world = World::new().await;
    let worker = world.worker().await;
    world
        .declare("sharedWith", json!([world.web, world.db.writer]))
        .await;
    assert_eq!(
        [run(&worker, "begin").await, run(&worker, WRITE).await],
        ["ok", "ok"]
    );
    world.spec["sharedWith"] = json!([world.web]);
    world.generation += 1;
    assert!(!world.report().await.is_ok_and(|report| is_proven(&report)));
    run(&worker, "commit").await;
    assert!(is_proven(&world.examine().await));
    assert_eq!(run(&worker, WRITE).await, "FL001");
}

#[tokio::test]
async fn the_condition_ignores_the_writers_search_path() {
    let world = World::new().await;
    world.examine().await;
    world
        .admin(
            "create schema app; grant usage on schema app to public; create function \
             app.current_setting(text, boolean) returns text language sql as $$select ''$$",
        )
        .await;
    let web = world.web().await;
    run(&web, "set search_path = app, pg_catalog, public").await;
    assert_eq!(
        [
            run(&web, WRITE).await,
            write(&web, &claim(1, "former")).await
        ],
        ["ok", "FL002"]
    );
}

#[tokio::test]
async fn sharing_and_unsharing_a_table_keeps_the_owners_claim() {
    let mut world = World::new().await;
    world.db.fenced(41, "a").await;
    let (owner, web) = (world.worker().await, world.web().await);
    let shared = world.spec.clone();
    for (spec, web_result) in [(shared, "ok"), (world.db.spec(), "FL001")] {
        world.spec = spec;
        let examined = world.declare("patience", json!("1m")).await;
        assert!(is_proven(&examined), "{examined:#?}");
        assert_eq!(
            [write(&owner, &claim(41, "a")).await, run(&web, WRITE).await],
            ["ok", web_result]
        );
    }
}

#[tokio::test]
async fn moving_to_keys_and_back_voids_all_claims_and_continues_the_epochs() {
    let mut world = World::new().await;
    let worker = world.worker().await;
    activate(&world.boundary(), 41, "a").await;
    world.has_keys = true;
    assert!(is_proven(&world.examine().await));
    let keyed = take(&worker, "1").await;
    assert!(keyed.starts_with("team/writer=42@"), "{keyed}");
    assert_eq!(
        [
            write(&worker, &claim(41, "a")).await,
            write(&worker, &keyed).await
        ],
        ["FL002", "ok"]
    );

    // While the lock is unreadable, the guard keeps its keys.
    let unknown = world
        .db
        .declared(world.spec.clone(), world.mode, world.generation);
    assert!(is_proven(&examine(&unknown).await));
    assert_eq!(write(&worker, &keyed).await, "ok");

    // A Lease's first grant terminates a stalled owner of a key, and is then repeated above it.
    world.has_keys = false;
    world.spec["patience"] = json!("100ms");
    let stalled = world.worker().await;
    begin(&stalled, &keyed, WRITE).await;
    let boundary = world.boundary();
    let mut epoch = 43;
    loop {
        let owner = Owner {
            epoch: Epoch::new(epoch).unwrap(),
            holder: Holder::new("b").ok(),
            pod_uid: None,
        };
        match boundary.activate_now(&owner).await.unwrap() {
            Activation::Superseded(fence) => epoch = fence.epoch.get() + 1,
            Activation::Blocked(_) => {}
            Activation::Activated | Activation::Unchanged => break,
        }
    }
    assert_eq!(run(&stalled, "commit").await, "terminated");
    for (claim, expected) in [
        (claim(41, "a"), "FL002"),
        (keyed.clone(), "FL002"),
        (claim(epoch, "b"), "ok"),
    ] {
        assert_eq!(write(&worker, &claim).await, expected, "{claim}");
    }
    assert_eq!(ticket(&worker).await, "FL003");

    world.has_keys = true;
    world.examine().await;
    assert_eq!(
        [
            write(&worker, &keyed).await,
            take_with(&worker, "42", "1").await
        ],
        ["FL002", "FL004"]
    );
}

#[tokio::test]
async fn moving_to_keys_and_back_waits_for_the_rows_of_a_failed_cursor() {
    let mut world = World::new().await;
    activate(&world.boundary(), 41, "a").await;
    let former = world.worker().await;
    for has_keys in [true, false] {
        let claim = if has_keys {
            claim(41, "a")
        } else {
            take(&former, "1").await
        };
        super::keys::fail_a_cursor(&world, &former, &claim).await;
        world.has_keys = has_keys;
        assert!(
            world
                .report()
                .await
                .unwrap_err()
                .to_string()
                .contains("open transactions")
        );
        run(&former, "rollback").await;
        assert!(is_proven(&world.examine().await));
    }
    let last_take = activate(&world.boundary(), 42, "b").await;
    assert!(
        matches!(last_take, Activation::Superseded(_)),
        "a key had this epoch: {last_take:?}"
    );
}

#[tokio::test]
async fn a_declaration_that_cannot_be_installed_delays_no_takeover() {
    let mut world = World::new().await;
    activate(&world.boundary(), 1, "a").await;
    (world.spec["sharedWith"], world.generation) = (json!([world.web, "misspelt"]), 2);
    assert!(world.report().await.is_err());
    assert_eq!(
        activate(&world.boundary(), 2, "b").await,
        Activation::Activated
    );
    assert_eq!(write(&world.worker().await, &claim(1, "a")).await, "FL002");
}

#[tokio::test]
async fn a_renamed_table_keeps_its_guard_while_the_declared_one_is_missing() {
    let world = World::new().await;
    world.examine().await;
    world.admin("alter table t rename to renamed").await;
    assert!(world.report().await.is_err());
    world
        .db
        .admin
        .batch_execute(&printed(&world, &[]))
        .await
        .unwrap();
    assert_eq!(unclaimed_write(&world, "renamed").await, "FL001");
}

#[tokio::test]
async fn tables_keep_their_guard_while_their_schema_is_missing() {
    let mut world = World::new().await;
    world
        .declare("sharedTables", json!([{"schema": "public", "name": "*"}]))
        .await;
    world.admin("alter schema public rename to renamed").await;
    assert!(world.report().await.is_err());
    world
        .db
        .admin
        .batch_execute(&printed(&world, &[]))
        .await
        .unwrap();
    assert_eq!(unclaimed_write(&world, "renamed.t").await, "FL001");
}

#[tokio::test]
async fn a_table_that_is_declared_again_while_the_operator_waits_for_it_keeps_its_guard() {
    let world = World::new().await;
    world.db.create_table("child", "() inherits (t)").await;
    world.examine().await;
    world.admin("alter table child no inherit t").await;
    let migration = world.db.session("postgres").await;
    run(&migration, "begin; alter table child inherit t").await;
    let examination = async { format!("{:?}", world.report().await.map(drop)) };
    assert_eq!(
        world.race(examination, run(&migration, "commit")).await[0],
        "waits"
    );
    assert_eq!(unclaimed_write(&world, "child").await, "FL001");
}

#[tokio::test]
async fn an_upgrade_under_load_refuses_no_owner_and_no_other_writer() {
    let mut world = World::with_keys().await;
    let (worker, web) = (world.worker().await, world.web().await);
    let is_done = AtomicBool::new(false);
    let load = async {
        while !is_done.load(Ordering::Relaxed) {
            let claim = take(&worker, "1").await;
            assert_eq!(
                [write(&worker, &claim).await, run(&web, WRITE).await],
                ["ok", "ok"],
                "{claim}"
            );
        }
    };
    let upgrades = async {
        // The functions of other versions, under one declaration.
        for defects in [&[("begin\n", "begin\n\n")][..], &[]] {
            world.defects = defects;
            assert!(is_proven(&world.examine().await));
        }
        is_done.store(true, Ordering::Relaxed);
    };
    futures::join!(load, upgrades);
}

#[tokio::test]
async fn workers_continue_after_the_guard_is_removed_and_old_claims_do_not_return_with_it() {
    let mut world = World {
        has_keys: true,
        ..World::new().await
    };
    world
        .declare(
            "sharedTables",
            json!([{"schema": "public", "name": "t", "keyColumn": "id"}]),
        )
        .await;
    let worker = world.worker().await;
    let old = take(&worker, "1").await;
    let access = ConnectionSource::Given {
        url: world.db.url(&world.db.operator),
        authorities: None,
    };
    assert_eq!(remove(&access, "team", "db").await.unwrap(), ["public.t"]);
    let unguarded = take(&worker, "2").await;
    assert!(unguarded.starts_with("team/writer="), "{unguarded}");
    let extend = format!("{WRITE}; select fencedlock.extend_key('team/writer', '{unguarded}')");
    assert_eq!(attempt(&worker, &unguarded, &extend).await, "ok");
    assert!(is_proven(&world.examine().await));
    assert_eq!(
        [write(&worker, &old).await, write(&worker, &unguarded).await],
        ["FL002", "FL002"]
    );
}

/// The output of `fencedlock guard print` for the boundary.
fn printed(world: &World, flags: &[&str]) -> String {
    let manifest = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
        "metadata": {"name": "db", "namespace": "team"},
        "spec": {"lockRef": {"name": "writer"}, "type": "Postgres", "mode": world.mode, "postgres": world.spec}});
    let arguments = [
        &["guard", "print", "--operator-role", &world.db.operator],
        flags,
    ]
    .concat();
    let (code, script) = fencedlock(&arguments, &manifest.to_string(), None);
    assert_eq!(code, 0, "{script}");
    script
}

#[tokio::test]
async fn the_printed_script_waits_for_the_writes_that_an_altered_condition_admitted() {
    let world = World::new().await;
    let script = printed(&world, &[]);
    world.db.admin.batch_execute(&script).await.unwrap();
    world
        .admin(
            "create or replace function BASE_condition() returns boolean language plpgsql stable as 'begin \
             return false; end'",
        )
        .await;
    let former = world.worker().await;
    assert_eq!(begin(&former, &claim(1, "former"), WRITE).await, "ok");
    run(&world.db.admin, "set statement_timeout = '2s'").await;
    assert_eq!(run(&world.db.admin, &script).await, "57014");
    run(&former, "commit").await;
    run(&world.db.admin, "reset statement_timeout").await;
    world.db.admin.batch_execute(&script).await.unwrap();
    assert_eq!(write(&former, &claim(1, "former")).await, "FL002");
}

/// The usual start: one role owns the database and its tables, and both the web tier and the workers use it.
#[tokio::test]
async fn the_printed_worker_role_removes_the_limit_of_one_role() {
    let mut world = World {
        has_keys: true,
        ..World::new().await
    };
    world
        .admin("alter database DATABASE owner to WEB; alter table t owner to WEB")
        .await;
    let app = world.web().await;
    run(&app, "create table queue (id serial)").await;
    world.spec["sharedTables"] = json!([{"schema": "public", "name": "*", "except": ["queue"]}]);
    let examined = world.declare("writerRoles", json!([world.web])).await;
    assert!(
        is_proven(&examined) && limits(&examined).contains(&LimitName::UnclaimedWritesPass),
        "{examined:#?}"
    );

    let role = format!("{}_worker", world.web);
    for _ in 0..2 {
        world
            .db
            .admin
            .batch_execute(&printed(&world, &["--worker-role", &role]))
            .await
            .unwrap();
    }
    world
        .admin("alter role WEB_worker password 'WEB_worker'")
        .await;
    run(&app, "create table later (id serial)").await;
    world.declare("writerRoles", json!([role])).await;
    let worker = world.db.session(&role).await;
    assert_eq!(run(&worker, "insert into queue default values").await, "ok");
    let claim = take(&worker, "1").await;
    assert_eq!(
        attempt(
            &worker,
            &claim,
            &format!("{WRITE}; insert into later default values")
        )
        .await,
        "ok"
    );
    assert_eq!(
        [run(&worker, WRITE).await, run(&app, WRITE).await],
        ["FL001", "ok"]
    );
    assert_eq!(
        take_with(&app, "0", "2").await,
        "FL003",
        "the former writer role may no longer take keys"
    );
    let examined = world.examine().await;
    assert!(is_proven(&examined), "{examined:#?}");
    assert_eq!(limits(&examined), [LimitName::TicketOrderNotChecked]);
}

#[tokio::test]
async fn a_take_outlasts_a_crash_and_a_prepared_transaction_blocks_its_key() {
    let server = Server::start(
        "keys",
        &["max_prepared_transactions=1", "wal_writer_delay=10s"],
    );
    let mut world = World {
        has_keys: true,
        ..World::on(&server).await
    };
    world.spec["patience"] = json!("200ms");
    drop(world.report().await);
    let (a, b) = (world.worker().await, world.worker().await);
    let old = take(&a, "1").await;
    begin(&a, &old, &format!("{WRITE}; prepare transaction 'p'")).await;
    assert_eq!(
        [take(&b, "1").await, run(&a, "commit prepared 'p'").await],
        ["55P03", "ok"]
    );
    run(&b, "set synchronous_commit = off").await;
    let new = take(&b, "1").await;
    server.command("crash");
    let worker = world.worker().await;
    assert_eq!(
        run(
            &world.db.session("postgres").await,
            &format!(
                "select claim from {}_keys",
                fencedlock_postgres::trigger("team", "db", "writer").replacen('_', ".", 1)
            )
        )
        .await,
        new
    );
    assert_eq!(
        [write(&worker, &old).await, write(&worker, &new).await],
        ["FL002", "FL002"]
    );
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn the_printed_script_installs_what_the_operator_expects() {
        let mut world = World {
            has_keys: true,
            ..World::new().await
        };
        world.db.create_table("queue", "(id int)").await;
        world
            .admin("revoke OWNER from OPERATOR; revoke create on database DATABASE from OPERATOR")
            .await;
        let keyed = json!({"schema": "public", "name": "t", "keyColumn": "id"});
        for (mode, tables, queue) in [
            (GuardMode::Observe, json!([keyed]), "ok"),
            (
                GuardMode::Enforce,
                json!([keyed, {"schema": "public", "name": "*"}]),
                "FL001",
            ),
            (
                GuardMode::Enforce,
                json!([{"schema": "public", "name": "*", "except": ["queue"]}]),
                "ok",
            ),
        ] {
            (world.mode, world.spec["sharedTables"]) = (mode, tables);
            for _ in 0..2 {
                world
                    .db
                    .admin
                    .batch_execute(&printed(&world, &["--database-epochs"]))
                    .await
                    .unwrap();
            }
            let examined = world.examine().await;
            assert_eq!(
                (&examined.guard_altered(), &examined.unfinished()),
                (&None, &None)
            );
            assert_eq!(
                is_proven(&examined),
                mode == GuardMode::Enforce,
                "{examined:#?}"
            );
            assert!(
                examined
                    .notes()
                    .iter()
                    .all(|note| !note.contains("not deleted")),
                "{:?}",
                examined.notes()
            );
            assert_eq!(unclaimed_write(&world, "queue").await, queue);
        }
        let worker = world.worker().await;
        let claim = take(&worker, "1").await;
        assert_eq!(
            attempt(&worker, &claim, "update t set v = v").await,
            "ok",
            "the key column is no longer checked"
        );
        world.boundary().report(&world.request(1000)).await.unwrap();
        assert_eq!(write(&worker, &claim).await, "FL002");
    }
}

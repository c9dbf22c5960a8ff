//! Scripted cases, each rule with its defect twin.

use fencedlock_core::api::GuardMode;
use fencedlock_test_servers::{BackendExt, postgres::Server};
use tokio_postgres::Client;

use super::{
    ANY_CALLER_TAKES, NO_ADVISORY_LOCK, NO_LOCKING_READ, NO_REFUSAL, SWEEP_IGNORES_LOCK, begin,
    direct_check, enter, take, write,
};
use crate::shared::{
    keys::{LEVELS, SWEEP, be_impatient, snapshot, workers},
    world::{self, INSERT, WRITE, World, cases, run},
};

cases! {
    has_keys: true, without_tables;
    only_the_last_taker_enters => "FL002 ok FL002 ok FL002 ok ok ok 3",
        [NO_REFUSAL] => "ok ok ok ok ok ok ok ok 0";
    a_released_library_cannot_take => "FL003 claim FL003", [ANY_CALLER_TAKES] => "claim claim claim";
    any_role_enters_and_only_writers_take => "ok FL002 FL003";
    the_claim_is_set_for_the_transaction_only => "ok t ok t";
    a_take_waits_at_every_level => "waits ok claim waits ok claim waits ok claim",
        [NO_ADVISORY_LOCK] => "passes ok claim waits ok claim waits ok claim";
    an_entry_waits_for_an_uncommitted_take => "waits ok FL002", [NO_ADVISORY_LOCK] => "passes ok ok";
    an_old_snapshot_is_refused => "FL002 40001 40001", [NO_LOCKING_READ] => "FL002 ok ok";
    a_snapshot_older_than_its_own_take_is_refused => "ok ok 40001 40001 40001 40001";
    only_the_stalled_owner_is_terminated => "claim terminated ok ok", [NO_ADVISORY_LOCK] => "claim ok ok ok";
    a_rollback_to_a_savepoint_needs_another_entry => "claim FL002";
    a_failed_cursor_keeps_the_lock => "waits ok claim";
    a_sweep_skips_a_key_in_use => "1 waits ok claim", [SWEEP_IGNORES_LOCK] => "2 passes ok claim";
    a_sweep_takes_few_locks => "128 72", [("locks <= @checked_sweep_batch@", "true")] => "200 0";
    a_recovery_ends_open_transactions => "terminated FL002 claim",
        [("lock table only @schema@.@keys@ in row share mode;\n    is_locked", "is_locked")] => "ok FL002 claim";
    a_read_only_transaction_is_checked => "ok FL002 ok FL002 ok FL002";
    a_transaction_that_leaves_read_only_mode_saw_every_take => "40001",
        [("currtid2(@keys_name@, k.ctid) <> k.ctid", "false")] => "ok";
    a_transaction_that_leaves_read_only_mode_saw_every_deletion => "40001 ok",
        [("if has_checked then", "if false then")] => "ok ok";
    an_entry_at_read_committed_writes_nothing => "t";
    a_call_that_waited_for_the_switch_to_enforce_is_checked => "FL002",
        [("perform @schema@.@enter@(line, true);", "null;")] => "ok";
}

async fn only_the_last_taker_enters(world: World) -> Vec<String> {
    let a = world.worker().await;
    let (old, new, other) = (
        take(&a, "1").await,
        take(&a, "1").await,
        take(&a, "2").await,
    );
    assert!(new.ends_with("-checked"), "{new}");
    let mut results = Vec::new();
    for claims in [
        &old,
        &new,
        &format!("{new}\n{old}"),
        &format!("{new}\n{other}"),
        "team/writer=x-checked",
        // Neither is a checked claim of a lock with keys in this database.
        &old.replace("team/writer", "team/elsewhere"),
        "team/lease=1@pod-checked",
        "",
    ] {
        results.push(write(&a, claims).await);
    }
    results.push(world.examine().await.refused.unwrap().to_string());
    results
}

async fn a_released_library_cannot_take(world: World) -> Vec<String> {
    let a = world.worker().await;
    let before = world::take(&a, "1").await;
    run(&a, "begin").await;
    vec![before, take(&a, "1").await, world::take(&a, "2").await]
}

async fn any_role_enters_and_only_writers_take(world: World) -> Vec<String> {
    let (a, other) = (world.worker().await, world.web().await);
    let (old, new) = (take(&a, "1").await, take(&a, "1").await);
    let take = "select fencedlock.take_checked('team/writer', 0, '2')";
    vec![
        enter(&other, &new).await,
        enter(&other, &old).await,
        run(&other, take).await,
    ]
}

async fn the_claim_is_set_for_the_transaction_only(world: World) -> Vec<String> {
    let a = world.worker().await;
    let claims = format!("team/lease=1@pod\n{}", take(&a, "1").await);
    vec![
        begin(&a, &claims).await,
        run(
            &a,
            &format!("select current_setting('fencedlock.claim') = '{claims}'"),
        )
        .await,
        run(&a, "commit").await,
        run(&a, "select current_setting('fencedlock.claim') = ''").await,
    ]
}

/// Runs a take of key 1 against the open transaction of `owner`, which then commits.
async fn race_take(world: &World, owner: &Client) -> [String; 3] {
    world
        .race(take(&world.worker().await, "1"), run(owner, "commit"))
        .await
}

async fn a_take_waits_at_every_level(world: World) -> Vec<String> {
    let a = world.worker().await;
    let mut results = Vec::new();
    for level in LEVELS {
        let claim = take(&a, "1").await;
        snapshot(&a, level).await;
        assert_eq!(
            [
                enter(&a, &claim).await,
                enter(&a, &claim).await,
                run(&a, WRITE).await
            ],
            ["ok"; 3]
        );
        results.extend(race_take(&world, &a).await);
    }
    results
}

async fn an_entry_waits_for_an_uncommitted_take(world: World) -> Vec<String> {
    let (a, b) = workers(&world).await;
    let old = take(&a, "1").await;
    run(&b, "begin").await;
    take(&b, "1").await;
    world.race(write(&a, &old), run(&b, "commit")).await.into()
}

async fn an_old_snapshot_is_refused(world: World) -> Vec<String> {
    let (a, b) = workers(&world).await;
    let mut results = Vec::new();
    for level in LEVELS {
        let old = take(&a, "1").await;
        snapshot(&a, level).await;
        take(&b, "1").await;
        results.push(write(&a, &old).await);
    }
    results
}

async fn a_snapshot_older_than_its_own_take_is_refused(world: World) -> Vec<String> {
    let (a, b) = workers(&world).await;
    let mut results = Vec::new();
    for level in LEVELS {
        for access in ["read write", "read only"] {
            snapshot(&a, &format!("{level} {access}")).await;
            results.push(enter(&a, &take(&b, "1").await).await);
            run(&a, "rollback").await;
        }
    }
    results
}

async fn only_the_stalled_owner_is_terminated(mut world: World) -> Vec<String> {
    be_impatient(&mut world).await;
    let (a, b) = workers(&world).await;
    let (other_key, unchecked) = workers(&world).await;
    begin(&a, &take(&a, "1").await).await;
    let claim = take(&other_key, "2").await;
    run(
        &other_key,
        &format!("begin; select fencedlock.enter('{claim}'); {INSERT}"),
    )
    .await;
    run(&unchecked, "begin; update t set v = v where id = 2").await;
    let mut results = vec![take(&b, "1").await];
    for client in [a, other_key, unchecked] {
        results.push(run(&client, "commit").await);
    }
    results
}

async fn a_rollback_to_a_savepoint_needs_another_entry(world: World) -> Vec<String> {
    let (a, b) = workers(&world).await;
    let claim = take(&a, "1").await;
    run(
        &a,
        &format!("begin; savepoint s; select fencedlock.enter('{claim}'); {WRITE}; rollback to s"),
    )
    .await;
    vec![take(&b, "1").await, enter(&a, &claim).await]
}

/// A cursor that fails releases its own locks, and keeps its rows.
async fn a_failed_cursor_keeps_the_lock(world: World) -> Vec<String> {
    let a = world.worker().await;
    let claim = take(&a, "1").await;
    let function = format!(
        "create function f(i int) returns int language plpgsql as $$ begin perform from ({}) checked; \
         insert into t values (100 + i); return 1 / (3 - i); end $$",
        direct_check(&claim)
    );
    world.admin(&function).await;
    run(
        &a,
        "begin; declare c cursor for select f(i) from generate_series(1, 5) i; fetch 2 from c; savepoint s",
    )
    .await;
    assert_eq!(
        [
            run(&a, "fetch 1 from c").await,
            run(&a, "rollback to s").await
        ],
        ["22012", "ok"]
    );
    race_take(&world, &a).await.into()
}

async fn a_sweep_skips_a_key_in_use(world: World) -> Vec<String> {
    let a = world.worker().await;
    take(&a, "2").await;
    begin(&a, &take(&a, "1").await).await;
    let mut results = vec![world.admin(SWEEP).await];
    results.extend(race_take(&world, &a).await);
    results
}

async fn a_sweep_takes_few_locks(world: World) -> Vec<String> {
    let takes = "select fencedlock.take_checked('team/writer', 0, key::text) from generate_series(1, 200) key";
    run(&world.worker().await, takes).await;
    let sweep = "select BASE_sweep('0', 2000)";
    vec![world.admin(sweep).await, world.admin(sweep).await]
}

async fn a_recovery_ends_open_transactions(mut world: World) -> Vec<String> {
    be_impatient(&mut world).await;
    let a = world.worker().await;
    let old = take(&a, "1").await;
    begin(&a, &old).await;
    let report = world.boundary().report(&world.request(1000)).await.unwrap();
    assert_eq!(report.keys.unwrap().applied_floor, 1000);
    let b = world.worker().await;
    vec![
        run(&a, "commit").await,
        write(&b, &old).await,
        take(&b, "1").await,
    ]
}

async fn a_read_only_transaction_is_checked(world: World) -> Vec<String> {
    let a = world.worker().await;
    run(&a, "create temporary table scratch (n int)").await;
    let (old, new) = (take(&a, "1").await, take(&a, "1").await);
    let mut results = Vec::new();
    for level in LEVELS {
        for claim in [&new, &old] {
            snapshot(&a, &format!("{level} read only")).await;
            results.push(
                run(
                    &a,
                    &format!("select fencedlock.enter('{claim}'); insert into scratch values (1)"),
                )
                .await,
            );
            run(&a, "commit").await;
        }
    }
    results
}

/// Enters in a read-only savepoint, whose end makes the transaction read-write again, and writes.
async fn enter_read_only(client: &Client, claim: &str) -> String {
    let sql = format!(
        "savepoint s; set transaction read only; select fencedlock.enter('{claim}'); release s; {WRITE}"
    );
    let result = run(client, &sql).await;
    run(client, "rollback").await;
    result
}

async fn a_transaction_that_leaves_read_only_mode_saw_every_take(world: World) -> Vec<String> {
    let (a, b) = workers(&world).await;
    let old = take(&a, "1").await;
    snapshot(&a, "repeatable read").await;
    take(&b, "1").await;
    vec![enter_read_only(&a, &old).await]
}

/// The key without a name is never swept, so the floor passes its epoch.
async fn a_transaction_that_leaves_read_only_mode_saw_every_deletion(world: World) -> Vec<String> {
    let a = world.worker().await;
    let (kept, deleted) = (take(&a, "").await, take(&a, "1").await);
    snapshot(&a, "repeatable read").await;
    world.admin(SWEEP).await;
    let refused = enter_read_only(&a, &deleted).await;
    snapshot(&a, "repeatable read").await;
    vec![refused, enter_read_only(&a, &kept).await]
}

/// So parallel transactions of one owner create no multixact.
async fn an_entry_at_read_committed_writes_nothing(world: World) -> Vec<String> {
    let a = world.worker().await;
    begin(&a, &take(&a, "1").await).await;
    vec![world.admin("select xmax = '0' from BASE_keys").await]
}

/// An administrator's transaction stands in for the installation, which cannot be paused.
async fn a_call_that_waited_for_the_switch_to_enforce_is_checked(mut world: World) -> Vec<String> {
    let definitions = "select string_agg(pg_get_functiondef(oid), ';') from pg_proc where oid in \
                       (fencedlock.function_of('team/writer', 'enter'), 'BASE_judge'::regproc)";
    let enforcing = world.admin(definitions).await;
    (world.mode, world.generation) = (GuardMode::Observe, 2);
    world.examine().await;
    let a = world.worker().await;
    let old = take(&a, "1").await;
    take(&a, "1").await;
    let installer = world.db.session("postgres").await;
    let seen = world.admin("select 'BASE_seen'").await;
    let install = format!("begin; {enforcing}; lock table {seen} in share row exclusive mode");
    assert_eq!(run(&installer, &install).await, "ok");
    let [order, _, result] = world.race(write(&a, &old), run(&installer, "commit")).await;
    assert_eq!(order, "waits");
    vec![result]
}

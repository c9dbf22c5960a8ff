//! Scripted cases for a fence per key, with epochs from the database.

use fencedlock_store::{Backend, Recovery};
use fencedlock_test_servers::{BackendExt, postgres::Server};
use serde_json::json;
use tokio_postgres::Client;

use super::world::{
    INSERT, WRITE, World, attempt, begin, cases, run, take, take_with, ticket, write,
};

pub const NO_ROW_LOCK: (&str, &str) = (
    "@is_of_this_incarnation@ for share",
    "@is_of_this_incarnation@",
);
pub const NO_ADVISORY_LOCK: (&str, &str) = (
    "pg_advisory_xact_lock_shared(hashtextextended(line, 0))",
    "1",
);
pub const NO_TICKET_CHECK: (&str, &str) = ("coalesce(former_epoch, 0) <= ticket", "true");
pub const NO_FLOOR: (&str, &str) = (
    "found and ticket >= coalesce(pg_sequence_last_value(@floor_oid@), 0)",
    "found",
);

pub const LEVELS: [&str; 3] = ["read committed", "repeatable read", "serializable"];

cases! {
    has_keys: true;
    only_the_last_taker_writes => "FL002 ok FL002 FL002 FL002 ok FL001 ok FL002";
    an_old_snapshot_is_refused => "FL002 40001 40001", [NO_ROW_LOCK] => "FL002 ok ok";
    a_snapshot_older_than_its_own_take_is_refused => "40001 ok FL002 FL002 40001 ok FL002 FL002",
        [("mine is not null and current_setting", "false and current_setting")]
            => "FL002 ok FL002 FL002 FL002 ok FL002 FL002";
    serializable_owners_of_two_keys_do_not_conflict => "ok ok ok ok";
    a_take_waits_for_its_own_key_only => "waits ok claim", [NO_ROW_LOCK, NO_ADVISORY_LOCK] => "passes ok claim";
    a_savepoint_undoes_lock_and_write_together => "claim FL002";
    rows_of_a_failed_cursor_hold_the_fence => "55P03", [NO_ROW_LOCK] => "claim";
    a_stalled_write_is_terminated_and_no_other => "claim terminated ok", [NO_ADVISORY_LOCK] => "55P03 ok ok";
    a_stalled_take_or_extension_is_terminated => "claim terminated claim terminated claim terminated";
    a_take_leaves_time_within_the_statement_timeout => "claim terminated 7s";
    a_take_needs_read_committed => "25001", [("<> 'read committed'", "= ''")] => "claim";
    a_stale_ticket_is_refused => "FL004 ok", [NO_TICKET_CHECK] => "claim FL002";
    of_two_simultaneous_takes_one_is_refused => "waits ok FL004",
        [(" and epoch = former_epoch", ""), ("wait interval := '20 ms'", "wait interval := '1 min'")] => "waits ok claim";
    a_ticket_comes_from_committed_rows => "same",
        [("return @last_take@", "return coalesce(pg_sequence_last_value(@epoch_oid@), 0)")] => "higher";
    bad_arguments_change_nothing => "FL003 FL003 FL003 FL003 FL003 FL003 FL003 FL003 ok claim",
        [("ticket between 0 and coalesce(pg_sequence_last_value(@epoch_oid@), 0)", "ticket >= 0")]
            => "claim FL003 FL003 FL003 FL003 FL003 FL003 FL003 FL002 claim";
    a_deleted_fence_admits_no_former_owner => "1 FL002 FL004 claim", [NO_FLOOR] => "1 FL002 claim claim";
    a_sweep_keeps_open_writes_and_the_static_key => "1 ok ok";
    an_extension_restarts_the_retention => "ok ok FL002 FL002 FL002";
    the_state_of_a_claim_is_told_without_a_lock => "lost required 0 optional",
        [("when not found then 'lost'", "")] => "required required 0 optional";
    a_take_commits_synchronously => "on remote_apply",
        [("perform set_config('synchronous_commit', 'on', true);", "")] => "off remote_apply";
    a_restored_epoch_is_another_claim => "FL002 ok", [("gen_random_uuid()", "'worker'")] => "ok ok";
    raising_the_floor_voids_claims_and_tickets => "terminated FL002 FL004 claim ok";
    a_recovery_voids_claims_and_tickets_once => "terminated FL002 FL004 ok ok",
        [("if reached >= next and", "if false and")] => "terminated FL002 FL004 terminated FL002";
    a_terminated_session_is_counted_once => "0 1 0";
    a_sequence_that_is_behind_needs_recovery => "FL003 FL003 FL003 3 claim 0";
    a_key_column_binds_rows => "ok FL005 FL005 FL005 FL005 FL005 FL005 ok ok",
        [("continue when found", "continue")] => "ok ok ok ok ok FL005 ok ok ok";
    a_key_that_a_trigger_changes_is_checked => "FL005 ok";
    a_key_column_works_on_partitions_and_through_a_migration => "ok FL005 FL005 ok";
}

pub async fn workers(world: &World) -> (Client, Client) {
    (world.worker().await, world.worker().await)
}

pub async fn snapshot(client: &Client, level: &str) {
    run(client, &format!("begin isolation level {level}; select 1")).await;
}

pub async fn be_impatient(world: &mut World) {
    // A canary's race can outlast this patience on a busy machine, so the proof's result is ignored.
    world.spec["patience"] = json!("200ms");
    world.generation += 1;
    drop(world.report().await);
}

async fn only_the_last_taker_writes(world: World) -> Vec<String> {
    let (a, web) = (world.worker().await, world.web().await);
    let (old, new) = (take(&a, "1").await, take(&a, "1").await);
    let other = take(&a, "https://example.org/@a=1\n'\\").await;
    let enormous = format!("team/writer={}@a", "9".repeat(30));
    let mut results = Vec::new();
    for claims in [
        &old,
        &new,
        &format!("{new}\n{old}"),
        "team/writer=x",
        &enormous,
        &format!("{new}\n{other}"),
        "",
    ] {
        results.push(write(&a, claims).await);
    }
    results.extend([write(&web, "").await, write(&web, &old).await]);
    results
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
    for level in &LEVELS[1..] {
        let former = take(&b, "1").await;
        // The snapshot shows a higher epoch than the one that it lacks.
        run(&b, "begin").await;
        let owner = take(&b, "1").await;
        take(&a, "2").await;
        snapshot(&a, level).await;
        run(&b, "commit").await;
        results.push(write(&a, &owner).await);
        // A new snapshot helps only the owner.
        for claim in [&owner, &former, "team/writer=x"] {
            snapshot(&a, level).await;
            results.push(write(&a, claim).await);
        }
    }
    assert_eq!(world.admin("select count(*) from BASE_keys").await, "2");
    results
}

async fn serializable_owners_of_two_keys_do_not_conflict(world: World) -> Vec<String> {
    let (a, b) = workers(&world).await;
    let claims = (take(&a, "1").await, take(&b, "2").await);
    for client in [&a, &b] {
        run(client, "set default_transaction_isolation = serializable").await;
    }
    vec![
        begin(&a, &claims.0, INSERT).await,
        begin(&b, &claims.1, "insert into t values (101)").await,
        run(&a, "commit").await,
        run(&b, "commit").await,
    ]
}

async fn a_take_waits_for_its_own_key_only(world: World) -> Vec<String> {
    let (a, b) = workers(&world).await;
    let c = world.worker().await;
    begin(
        &a,
        &take(&a, "1").await,
        &format!("savepoint s; {WRITE}; release s"),
    )
    .await;
    let meanwhile = async {
        let result = attempt(&c, &take(&c, "2").await, INSERT).await;
        assert_eq!(run(&a, "commit").await, "ok");
        result
    };
    world.race(take(&b, "1"), meanwhile).await.into()
}

async fn a_savepoint_undoes_lock_and_write_together(world: World) -> Vec<String> {
    let (a, b) = workers(&world).await;
    begin(
        &a,
        &take(&a, "1").await,
        &format!("savepoint s; {WRITE}; rollback to s"),
    )
    .await;
    vec![take(&b, "1").await, run(&a, WRITE).await]
}

/// Leaves a transaction open whose cursor has written and then failed. The failure releases the cursor's
/// advisory and table locks, but its rows can still be committed.
pub async fn fail_a_cursor(world: &World, client: &Client, claim: &str) {
    world
        .admin(
            "create or replace function f(i int) returns int language plpgsql as 'begin insert into t values \
             (100 + i); return 1 / (3 - i); end'",
        )
        .await;
    let open = "declare c cursor for select f(i) from generate_series(1, 5) i; fetch 2 from c; savepoint s";
    begin(client, claim, open).await;
    assert_eq!(
        [
            run(client, "fetch 1 from c").await,
            run(client, "rollback to s").await
        ],
        ["22012", "ok"]
    );
}

async fn rows_of_a_failed_cursor_hold_the_fence(mut world: World) -> Vec<String> {
    be_impatient(&mut world).await;
    let (a, b) = workers(&world).await;
    fail_a_cursor(&world, &a, &take(&a, "1").await).await;
    vec![take(&b, "1").await]
}

async fn a_stalled_write_is_terminated_and_no_other(mut world: World) -> Vec<String> {
    be_impatient(&mut world).await;
    let (a, b) = workers(&world).await;
    let c = world.worker().await;
    begin(&a, &take(&a, "1").await, WRITE).await;
    begin(&c, &take(&c, "2").await, INSERT).await;
    vec![
        take(&b, "1").await,
        run(&a, "commit").await,
        run(&c, "commit").await,
    ]
}

/// The key is new for the first stalled take, and has a fence for the second.
async fn a_stalled_take_or_extension_is_terminated(mut world: World) -> Vec<String> {
    be_impatient(&mut world).await;
    let take_key = "fencedlock.take_key('team/writer', fencedlock.ticket('team/writer'), '1')";
    let next = world.worker().await;
    let mut results: Vec<String> = Vec::new();
    for round in 0..3 {
        let call = match round {
            2 => format!("fencedlock.extend_key('team/writer', '{}')", results[2]),
            _ => take_key.to_owned(),
        };
        let stalled = world.worker().await;
        run(&stalled, &format!("begin; select {call}")).await;
        results.extend([take(&next, "1").await, run(&stalled, "commit").await]);
    }
    results
}

async fn a_take_leaves_time_within_the_statement_timeout(world: World) -> Vec<String> {
    let (a, b) = workers(&world).await;
    begin(&a, &take(&a, "1").await, WRITE).await;
    run(
        &b,
        "set statement_timeout = '8s'; set lock_timeout = '7s'; begin",
    )
    .await;
    vec![
        take(&b, "1").await,
        run(&a, "commit").await,
        run(&b, "show lock_timeout").await,
    ]
}

/// Under an older snapshot, the new owner would miss the former owner's last write.
async fn a_take_needs_read_committed(world: World) -> Vec<String> {
    let a = world.worker().await;
    snapshot(&a, "repeatable read").await;
    vec![take(&a, "1").await]
}

async fn a_stale_ticket_is_refused(world: World) -> Vec<String> {
    let (a, b) = workers(&world).await;
    let stale = ticket(&a).await;
    let new = take(&b, "1").await;
    vec![take_with(&a, &stale, "1").await, write(&b, &new).await]
}

async fn of_two_simultaneous_takes_one_is_refused(world: World) -> Vec<String> {
    let (a, b) = workers(&world).await;
    take(&a, "1").await;
    run(&b, "begin").await;
    take(&b, "1").await;
    world.race(take(&a, "1"), run(&b, "commit")).await.into()
}

/// The sequence also runs ahead of the rows on a standby, where a ticket from it would pass for later takes.
async fn a_ticket_comes_from_committed_rows(world: World) -> Vec<String> {
    let (a, b) = workers(&world).await;
    let before = ticket(&a).await;
    run(&b, "begin").await;
    take(&b, "1").await;
    vec![
        if ticket(&a).await == before {
            "same"
        } else {
            "higher"
        }
        .to_owned(),
    ]
}

async fn bad_arguments_change_nothing(world: World) -> Vec<String> {
    let a = world.worker().await;
    let claim = take(&a, "1").await;
    vec![
        take_with(&a, "1125899906842624", "1").await,
        take_with(&a, "-1", "1").await,
        take_with(&a, "null", "1").await,
        run(&a, "select fencedlock.take_key('team/writer', 1, null)").await,
        take(&a, &"ä".repeat(513)).await,
        run(&a, "select fencedlock.ticket('team/other')").await,
        run(
            &a,
            "select fencedlock.extend_key('team/writer', 'team/other=1@a')",
        )
        .await,
        take_with(&world.web().await, "1", "1").await,
        write(&a, &claim).await,
        take(&a, &"ä".repeat(512)).await,
    ]
}

pub const SWEEP: &str = "select BASE_sweep('0', 100)";

async fn a_deleted_fence_admits_no_former_owner(world: World) -> Vec<String> {
    let a = world.worker().await;
    let stale = ticket(&a).await;
    let old = take(&a, "1").await;
    vec![
        world.admin(SWEEP).await,
        write(&a, &old).await,
        take_with(&a, &stale, "1").await,
        take(&a, "1").await,
    ]
}

async fn a_sweep_keeps_open_writes_and_the_static_key(world: World) -> Vec<String> {
    let a = world.worker().await;
    let static_claim = run(&a, "select fencedlock.take_key('team/writer', 0)").await;
    take(&a, "2").await;
    begin(&a, &take(&a, "1").await, WRITE).await;
    vec![
        world.admin(SWEEP).await,
        run(&a, "commit").await,
        write(&a, &static_claim).await,
    ]
}

/// Asks as the worker libraries do.
pub async fn claim_state(client: &Client, claim: &str) -> String {
    let sql = format!(
        "with asked as (select set_config('fencedlock.claim_state', 'unknown', true)), \
         answered as (select fencedlock.extend_key('team/writer', '{claim}') from asked) \
         select current_setting('fencedlock.claim_state') from answered"
    );
    run(client, &sql).await
}

async fn the_state_of_a_claim_is_told_without_a_lock(mut world: World) -> Vec<String> {
    let a = world.worker().await;
    let (former, current) = (take(&a, "1").await, take(&a, "1").await);
    run(&a, "begin").await;
    let mut results = vec![
        claim_state(&a, &former).await,
        claim_state(&a, &current).await,
        run(
            &a,
            "select count(*) from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()",
        )
        .await,
    ];
    run(&a, "commit").await;

    world.spec["sharedWith"] = world.spec["writerRoles"].clone();
    world.generation += 1;
    drop(world.report().await);
    results.push(claim_state(&a, &current).await);
    results
}

/// The operator deletes expired fences during a proof.
async fn an_extension_restarts_the_retention(world: World) -> Vec<String> {
    let (a, b) = workers(&world).await;
    let (extended, expired) = (take(&a, "1").await, take(&a, "2").await);
    world
        .admin("update BASE_keys set taken_at = now() - interval '25 h'")
        .await;
    let extend = async |claim| {
        run(
            &a,
            &format!("select fencedlock.extend_key('team/writer', '{claim}')"),
        )
        .await
    };
    // The extension must neither wait for the owner's own open write, nor fail it.
    snapshot(&b, "repeatable read").await;
    begin(&b, &extended, WRITE).await;
    let mut results = vec![extend(&extended).await];
    assert_eq!(run(&b, &format!("{WRITE}; commit")).await, "ok");
    assert_eq!(
        world.report().await.unwrap().keys.unwrap().estimated_count,
        1
    );
    results.extend([
        write(&a, &extended).await,
        write(&a, &expired).await,
        extend(&expired).await,
    ]);
    world
        .admin("update BASE_extended set extended_at = now() - interval '25 h'")
        .await;
    world.examine().await;
    results.push(write(&a, &extended).await);
    results
}

async fn a_take_commits_synchronously(world: World) -> Vec<String> {
    let a = world.worker().await;
    let mut results = Vec::new();
    for setting in ["off", "remote_apply"] {
        run(
            &a,
            &format!("begin; set local synchronous_commit = {setting}"),
        )
        .await;
        take(&a, "1").await;
        results.push(run(&a, "show synchronous_commit; commit").await);
    }
    results
}

async fn a_restored_epoch_is_another_claim(world: World) -> Vec<String> {
    let a = world.worker().await;
    let lost = take(&a, "1").await;
    world
        .admin("delete from BASE_keys; select setval('BASE_epoch', 0)")
        .await;
    let new = take(&a, "1").await;
    vec![write(&a, &lost).await, write(&a, &new).await]
}

/// Takes have passed the floor's value by the time that it is applied. It is applied only once.
async fn raising_the_floor_voids_claims_and_tickets(mut world: World) -> Vec<String> {
    be_impatient(&mut world).await;
    let (a, b) = workers(&world).await;
    take(&a, "1").await;
    let old = take(&a, "1").await;
    let stale = ticket(&a).await;
    begin(&b, &old, WRITE).await;
    let apply = async || {
        world
            .boundary()
            .report(&world.request(1))
            .await
            .unwrap()
            .keys
            .unwrap()
            .applied_floor
    };
    assert_eq!(apply().await, 1);
    let mut results = vec![
        run(&b, "commit").await,
        write(&a, &old).await,
        take_with(&a, &stale, "1").await,
    ];
    let new = take(&a, "1").await;
    assert!(
        ticket(&a).await.parse::<u64>().unwrap() > 3,
        "epochs continue above the last one: {new}"
    );
    assert_eq!(apply().await, 1);
    results.extend([new.clone(), write(&a, &new).await]);
    results
}

async fn a_recovery_voids_claims_and_tickets_once(mut world: World) -> Vec<String> {
    const FLOOR: u64 = 2_000_000;
    be_impatient(&mut world).await;
    let (a, b) = workers(&world).await;
    let old = take(&a, "1").await;
    let stale = ticket(&a).await;
    begin(&b, &old, WRITE).await;

    assert_eq!(world.boundary().recover(FLOOR).await, Ok(Recovery::Done));
    let mut results = vec![
        run(&b, "commit").await,
        write(&a, &old).await,
        take_with(&a, &stale, "1").await,
    ];

    // Another replica of the operator repeats the call while the next owner writes.
    let (new, c) = (take(&a, "1").await, world.worker().await);
    assert!(ticket(&a).await.parse::<u64>().unwrap() > FLOOR, "{new}");
    begin(&c, &new, WRITE).await;
    assert_eq!(world.boundary().recover(FLOOR).await, Ok(Recovery::Done));
    results.extend([run(&c, "commit").await, write(&a, &new).await]);
    results
}

async fn a_terminated_session_is_counted_once(mut world: World) -> Vec<String> {
    be_impatient(&mut world).await;
    let (a, b) = workers(&world).await;
    let count = async || {
        let boundary = world.boundary();
        boundary.report(&world.request(0)).await.unwrap();
        boundary
            .take_terminated()
            .unwrap_or_default()
            .count
            .to_string()
    };

    write(&a, &take(&a, "1").await).await;
    let claim = take(&a, "1").await;
    let after_plain_takeover = count().await;

    begin(&a, &claim, WRITE).await;
    take(&b, "1").await;
    vec![after_plain_takeover, count().await, count().await]
}

#[tokio::test]
async fn a_recovery_is_not_done_while_the_guard_is_lost() {
    let world = World::with_keys().await;
    world.admin("drop schema fencedlock cascade").await;
    assert!(world.boundary().recover(2_000_000).await.is_err());

    drop(world.report().await);
    assert_eq!(
        world.boundary().recover(2_000_000).await,
        Ok(Recovery::Done)
    );
}

async fn a_sequence_that_is_behind_needs_recovery(world: World) -> Vec<String> {
    let a = world.worker().await;
    take(&a, "1").await;
    world.admin("select setval('BASE_epoch', 0)").await;
    let mut results = vec![
        take(&a, "1").await,
        take(&a, "1").await,
        take(&a, "2").await,
    ];
    results.push(world.examine().await.refused_takes.to_string());
    world.boundary().report(&world.request(1000)).await.unwrap();
    results.extend([
        take(&a, "1").await,
        world.examine().await.refused_takes.to_string(),
    ]);
    results
}

async fn a_key_column_binds_rows(mut world: World) -> Vec<String> {
    world
        .declare(
            "sharedTables",
            json!([{"schema": "public", "name": "t", "keyColumn": "id"}]),
        )
        .await;
    let a = world.worker().await;
    let claim = take(&a, "1").await;
    let mut results = Vec::new();
    for sql in [
        WRITE,
        "update t set v = v",
        INSERT,
        "update t set id = 100 where id = 1",
        "delete from t where id = 2",
        "truncate t",
        "insert into t values (2) on conflict (id) do update set v = 'x'",
    ] {
        results.push(attempt(&a, &claim, sql).await);
    }
    results.push(
        attempt(
            &a,
            &format!("{claim}\n{}", take(&a, "2").await),
            "update t set v = v",
        )
        .await,
    );
    results.push(
        attempt(
            &world.web().await,
            "team/other=1@a",
            "update t set v = v; truncate t",
        )
        .await,
    );
    results
}

async fn a_key_that_a_trigger_changes_is_checked(mut world: World) -> Vec<String> {
    world
        .declare(
            "sharedTables",
            json!([{"schema": "public", "name": "t", "keyColumn": "id"}]),
        )
        .await;
    world
        .admin(
            "create function f() returns trigger language plpgsql as 'begin new.id := 100; return new; end'; \
             create trigger z before update on t for each row execute function f()",
        )
        .await;
    let a = world.worker().await;
    let claim = take(&a, "1").await;
    let checked_after = write(&a, &claim).await;

    // The twin: the same check as a BEFORE trigger, which runs before the application's.
    let trigger = fencedlock_postgres::trigger("team", "db", "writer");
    let check_before = format!(
        "do $$ begin execute replace(pg_get_functiondef('BASE_check_key'::regproc), 'return null', 'return new'); \
         end $$; create or replace trigger {trigger}_key before update on t for each row execute function \
         BASE_check_key('id')"
    );
    world.admin(&check_before).await;
    vec![checked_after, write(&a, &claim).await]
}

async fn a_key_column_works_on_partitions_and_through_a_migration(mut world: World) -> Vec<String> {
    world
        .db
        .create_table("p", "(id int, \"Key\" int) partition by list (id)")
        .await;
    world
        .db
        .create_table("p1", "partition of p for values in (1)")
        .await;
    world.db.create_table("p2", "partition of p default").await;
    world.admin("insert into p values (1, 1)").await;
    world
        .declare(
            "sharedTables",
            json!([{"schema": "public", "name": "p", "keyColumn": "Key"}]),
        )
        .await;
    let a = world.worker().await;
    let claim = take(&a, "1").await;
    let mut results = Vec::new();
    for sql in [
        "update p set id = 2",
        "update p set id = 2, \"Key\" = 2",
        "insert into p2 values (2, null)",
    ] {
        results.push(attempt(&a, &claim, sql).await);
    }
    world.admin("alter table p alter \"Key\" type bigint").await;
    results.push(attempt(&a, &claim, "update p set id = 2").await);
    results
}

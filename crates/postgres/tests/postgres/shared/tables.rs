//! Scripted cases for shared tables under a lock with a Lease.

use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Server, activate, claim},
};
use serde_json::json;

use super::world::{INSERT, WRITE, World, attempt, begin, cases, run, write};

cases! {
    has_keys: false;
    every_claim_is_checked => "ok ok FL001 FL002 FL002 ok",
        [("strpos(chr(10) || coalesce(claims, ''), chr(10) || @prefix@) = 0 and", "")] => "ok ok FL001 FL002 ok ok";
    other_writers_delay_no_activation => "passes ok Activated",
        [("  -- Shared tables", "  lock table only @schema@.@fence@ in row share mode; --")] => "waits ok Activated";
    a_waiting_activation_delays_no_other_writer => "waits ok Activated";
    a_cascade_belongs_to_the_session => "FL001 ok",
        [("(@is_other_writer@)", "pg_has_role(current_user, 'pg_signal_backend', 'USAGE')")] => "ok ok";
    several_locks_guard_one_table => "ok ok FL002 FL002 ok";
    a_lost_claim_is_refused_only_under_a_role_of_its_own => "FL001 FL001 ok ok";
    a_dropped_role_opens_nothing => "FL001 ok";
}

async fn take_over(world: &World, epoch: u64, holder: &str) -> String {
    format!("{:?}", activate(&world.boundary(), epoch, holder).await)
}

/// A login that is only a member of the web role, so the guard's function has to admit it.
async fn member(world: &World) -> tokio_postgres::Client {
    world
        .admin("create role WEB_2 login password 'WEB_2' in role WEB")
        .await;
    world.db.session(&format!("{}_2", world.web)).await
}

async fn every_claim_is_checked(world: World) -> Vec<String> {
    take_over(&world, 2, "b").await;
    let (worker, web) = (world.worker().await, world.web().await);
    vec![
        run(&web, WRITE).await,
        run(&member(&world).await, WRITE).await,
        run(&worker, WRITE).await,
        write(&worker, &claim(1, "a")).await,
        write(&web, &claim(1, "a")).await,
        write(&worker, &claim(2, "b")).await,
    ]
}

async fn other_writers_delay_no_activation(world: World) -> Vec<String> {
    take_over(&world, 1, "a").await;
    let web = member(&world).await;
    begin(&web, "", WRITE).await;
    world
        .race(take_over(&world, 2, "b"), run(&web, "commit"))
        .await
        .into()
}

async fn a_waiting_activation_delays_no_other_writer(world: World) -> Vec<String> {
    take_over(&world, 1, "a").await;
    let (former, web) = (world.worker().await, member(&world).await);
    run(&web, "set lock_timeout = '1ms'").await;
    begin(&former, &claim(1, "a"), WRITE).await;
    let activation = async {
        loop {
            let result = take_over(&world, 2, "b").await;
            if !result.starts_with("Blocked") {
                return result;
            }
        }
    };
    let meanwhile = async {
        let result = run(&web, INSERT).await;
        run(&former, "commit").await;
        result
    };
    world.race(activation, meanwhile).await.into()
}

/// Inside the guard and during a cascade, `current_user` is not the writer. The defect tests that role.
async fn a_cascade_belongs_to_the_session(world: World) -> Vec<String> {
    world
        .admin(
            "create table parent (id int primary key); insert into parent values (1), (2); grant select, delete \
             on parent to APP, WEB; alter table t add foreign key (id) references parent on delete cascade; \
             alter table t owner to WEB",
        )
        .await;
    let delete = "delete from parent where id = 1";
    vec![
        attempt(&world.worker().await, "", delete).await,
        attempt(&world.web().await, "", delete).await,
    ]
}

/// The other lock's name ends with this one's.
async fn several_locks_guard_one_table(mut world: World) -> Vec<String> {
    world
        .declare("sharedWith", json!([world.web, world.db.writer]))
        .await;
    take_over(&world, 2, "b").await;
    let other = world.boundary_of("other", "rewriter");
    activate(&other, 7, "y").await;
    assert_eq!(
        other.examine_now(&world.request(0)).await.unwrap().shared(),
        None
    );
    let worker = world.worker().await;
    let (old, new) = (claim(1, "a"), claim(2, "b"));
    let mut results = Vec::new();
    for claims in [
        &new,
        "team/rewriter=7@y",
        &format!("{old}\nteam/rewriter=7@y"),
        &format!("{new}\nteam/rewriter=6@x"),
        "",
    ] {
        results.push(write(&worker, claims).await);
    }
    results
}

/// The second pair of results is the limit `UnclaimedWritesPass`.
async fn a_lost_claim_is_refused_only_under_a_role_of_its_own(world: World) -> Vec<String> {
    take_over(&world, 2, "b").await;
    let set = format!("set local fencedlock.claim = '{}'", claim(1, "a"));
    let mut results = Vec::new();
    for client in [world.worker().await, world.web().await] {
        run(&client, &set).await;
        results.push(run(&client, WRITE).await);
        results.push(
            attempt(
                &client,
                "",
                &format!("savepoint s; {set}; rollback to s; {WRITE}"),
            )
            .await,
        );
    }
    results
}

async fn a_dropped_role_opens_nothing(world: World) -> Vec<String> {
    take_over(&world, 1, "a").await;
    world.admin("drop owned by WEB; drop role WEB").await;
    let worker = world.worker().await;
    vec![
        run(&worker, WRITE).await,
        write(&worker, &claim(1, "a")).await,
    ]
}

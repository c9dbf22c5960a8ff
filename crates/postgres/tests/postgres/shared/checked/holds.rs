//! The calls with which a worker library begins and ends a hold, each rule with its defect twin.

use std::cell::Cell;

use fencedlock_core::api::GuardMode;
use fencedlock_test_servers::{
    BackendExt,
    postgres::{Server, is_proven},
};
use futures::future::join_all;
use tokio_postgres::Client;

use super::{begin, check, take, write};
use crate::shared::{
    keys::{SWEEP, be_impatient},
    leaving::{REMOVE, succeed},
    world::{World, cases, run, ticket},
};

/// The start of the names of the functions of lock `team/writer`.
pub(super) const LOCK: &str = r#"fencedlock."lock:90aeb31c5ed6b7bc"#;

cases! {
    has_keys: true, without_tables;
    a_refusal_returns_the_next_ticket => "refused taken";
    a_late_worker_is_refused_after_its_successor_has_ended => "refused taken",
        [("if is_waiting_lock or not may_block", "if true"), ("if is_waiting_lock and has_ended", "if has_ended")] => "taken taken";
    a_waiting_lock_needs_a_ticket_only_against_a_running_hold => "taken refused taken taken",
        [("has_ended is not false", "true")] => "taken taken taken taken";
    a_former_owner_does_not_end_its_successors_hold => "enforced lost refused",
        [("epoch = substring(line from '=([0-9]{1,16})@')::bigint and claim = line and (", "true and (")] => "enforced optional taken";
    the_transaction_of_a_clean_hold_is_neither_terminated_nor_passed => "busy 55P03 ok taken",
        [("former_epoch and is_clean", "former_epoch and false")] => "taken claim terminated taken";
    the_transaction_of_a_failed_hold_is_terminated => "taken terminated";
    a_hold_ends_while_a_take_waits_for_it => "waits ok taken";
    a_caller_with_a_time_limit_does_not_wait => "blocked ok taken";
    crossed_keys_fail_at_once => "waits crossed taken taken";
    a_sweep_forgets_the_ends_of_its_keys => "1 0 taken";
    only_writers_begin_and_end_holds => "42501 42501";
}

/// Returns the guard's answer, or the SQLSTATE. `arguments` are those after the key.
pub(super) async fn begin_hold(client: &Client, key: &str, arguments: &str) -> String {
    run(
        client,
        &format!(r#"select {LOCK}:begin_hold"('{key}', {arguments})"#),
    )
    .await
}

/// The take of a waiting lock.
pub(super) async fn take_turn(client: &Client, key: &str) -> String {
    begin_hold(client, key, "null, true, true, null").await
}

/// The take of any other lock.
async fn take_with(client: &Client, key: &str, ticket: &str) -> String {
    begin_hold(client, key, &format!("{ticket}, false, true, null")).await
}

pub(super) async fn end_hold(client: &Client, claims: &str, has_succeeded: bool) -> String {
    run(
        client,
        &format!(r#"select {LOCK}:end_hold"('{claims}', {has_succeeded})"#),
    )
    .await
}

fn outcome(answer: &str) -> String {
    answer.split(' ').next().unwrap().to_owned()
}

/// The claim or the ticket in an answer.
pub(super) fn value(answer: &str) -> String {
    answer.rsplit(' ').next().unwrap().to_owned()
}

async fn a_refusal_returns_the_next_ticket(world: World) -> Vec<String> {
    let a = world.worker().await;
    let outdated = ticket(&a).await;
    take(&a, "1").await;

    let refusal = take_with(&a, "1", &outdated).await;
    let answer = take_with(&a, "1", &value(&refusal)).await;

    assert!(answer.starts_with("taken enforced optional team/writer="));
    assert_eq!(write(&a, &value(&answer)).await, "ok");
    vec![outcome(&refusal), outcome(&answer)]
}

async fn a_late_worker_is_refused_after_its_successor_has_ended(world: World) -> Vec<String> {
    let a = world.worker().await;
    let outdated = ticket(&a).await;
    end_hold(&a, &take(&a, "1").await, true).await;

    let late = take_with(&a, "1", &outdated).await;
    let timely = take_with(&a, "1", &ticket(&a).await).await;
    vec![outcome(&late), outcome(&timely)]
}

async fn a_waiting_lock_needs_a_ticket_only_against_a_running_hold(world: World) -> Vec<String> {
    let a = world.worker().await;
    let first = take_turn(&a, "1").await;
    let during = take_turn(&a, "1").await;

    let with_ticket = format!("{}, true, true, null", ticket(&a).await);
    let after_a_crash = begin_hold(&a, "1", &with_ticket).await;
    end_hold(&a, &value(&after_a_crash), false).await;
    let after_an_end = begin_hold(&a, "1", &with_ticket).await;

    [first, during, after_a_crash, after_an_end]
        .map(|answer| outcome(&answer))
        .to_vec()
}

async fn a_former_owner_does_not_end_its_successors_hold(world: World) -> Vec<String> {
    let a = world.worker().await;
    let former = take(&a, "1").await;
    take(&a, "1").await;

    let end = end_hold(&a, &former, true).await;
    vec![end, outcome(&take_turn(&a, "1").await)]
}

async fn the_transaction_of_a_clean_hold_is_neither_terminated_nor_passed(
    mut world: World,
) -> Vec<String> {
    be_impatient(&mut world).await;
    let (import, b) = (world.worker().await, world.worker().await);
    let claim = take(&b, "1").await;
    begin(&import, &claim).await;
    assert_eq!(end_hold(&b, &claim, true).await, "enforced optional");

    vec![
        outcome(&take_turn(&b, "1").await),
        take(&b, "1").await,
        run(&import, "commit").await,
        outcome(&take_with(&b, "1", &ticket(&b).await).await),
    ]
}

async fn the_transaction_of_a_failed_hold_is_terminated(mut world: World) -> Vec<String> {
    be_impatient(&mut world).await;
    let (abandoned, b) = (world.worker().await, world.worker().await);
    let claim = take(&b, "1").await;
    begin(&abandoned, &claim).await;
    end_hold(&b, &claim, false).await;

    vec![
        outcome(&take_turn(&b, "1").await),
        run(&abandoned, "commit").await,
    ]
}

async fn a_hold_ends_while_a_take_waits_for_it(world: World) -> Vec<String> {
    let (a, beside, b) = (
        world.worker().await,
        world.worker().await,
        world.worker().await,
    );
    let claim = take(&a, "1").await;
    begin(&a, &claim).await;
    let ticket = ticket(&b).await;

    let end_and_commit = async {
        assert_eq!(end_hold(&beside, &claim, true).await, "enforced optional");
        run(&a, "commit").await
    };
    let results = world
        .race(take_with(&b, "1", &ticket), end_and_commit)
        .await;
    results.map(|answer| outcome(&answer)).to_vec()
}

async fn a_caller_with_a_time_limit_does_not_wait(world: World) -> Vec<String> {
    let (a, b) = (world.worker().await, world.worker().await);
    begin(&a, &take(&a, "1").await).await;
    let arguments = format!("{}, false, false, null", ticket(&b).await);

    vec![
        begin_hold(&b, "1", &arguments).await,
        run(&a, "commit").await,
        outcome(&begin_hold(&b, "1", &arguments).await),
    ]
}

async fn crossed_keys_fail_at_once(world: World) -> Vec<String> {
    let (a, b, c) = (
        world.worker().await,
        world.worker().await,
        world.worker().await,
    );
    begin(&a, &take(&a, "1").await).await;
    let arguments = format!("{}, false, true, 'other,pair'", ticket(&b).await);

    let opposite = async {
        let answer = begin_hold(&c, "2", &arguments.replace("other,", "")).await;
        run(&a, "rollback").await;
        answer
    };
    let mut results = world
        .race(begin_hold(&b, "1", &arguments), opposite)
        .await
        .to_vec();

    results.push(begin_hold(&c, "2", &arguments).await);
    results.iter().map(|answer| outcome(answer)).collect()
}

async fn a_sweep_forgets_the_ends_of_its_keys(world: World) -> Vec<String> {
    let a = world.worker().await;
    end_hold(&a, &take(&a, "1").await, true).await;

    vec![
        world.admin(SWEEP).await,
        world.admin("select count(*) from BASE_ended").await,
        outcome(&take_turn(&a, "1").await),
    ]
}

async fn only_writers_begin_and_end_holds(world: World) -> Vec<String> {
    let (a, other) = (world.worker().await, world.web().await);
    let claim = take(&a, "1").await;

    vec![
        take_turn(&other, "2").await,
        end_hold(&other, &claim, true).await,
    ]
}

/// No lock service keeps these workers apart, so every take without a ticket is a late one.
#[tokio::test]
async fn takes_without_a_ticket_lose_no_update() {
    let world = super::installed(&[]).await;
    world.admin("update t set v = '0' where id = 1").await;
    let committed = Cell::new(0);

    let work = async || {
        let worker = world.worker().await;
        let mut answer = take_turn(&worker, "1").await;
        while committed.get() < 100 {
            if outcome(&answer) == "refused" {
                let arguments = format!("{}, true, true, null", value(&answer));
                answer = begin_hold(&worker, "1", &arguments).await;
                continue;
            }

            let claim = value(&answer);
            let read = run(&worker, "select v::int + 1 from t where id = 1").await;
            let update = format!("{}; update t set v = '{read}' where id = 1", check(&claim));
            let result = run(&worker, &update).await;
            assert!(["ok", "FL002"].contains(&result.as_str()), "{result}");
            committed.set(committed.get() + i32::from(result == "ok"));

            end_hold(&worker, &claim, result == "ok").await;
            answer = take_turn(&worker, "1").await;
        }
    };
    join_all([work(), work(), work()]).await;

    let total = world.admin("select v from t where id = 1").await;
    assert_eq!(total, committed.get().to_string());
}

#[tokio::test]
async fn the_answers_name_the_mode() {
    let mut world = super::installed(&[]).await;
    let a = world.worker().await;
    let hold = async || {
        let answer = take_turn(&a, "1").await;
        let end = end_hold(&a, &value(&answer), true).await;
        (answer.rsplit_once(' ').unwrap().0.to_owned(), end)
    };

    (world.mode, world.generation) = (GuardMode::Observe, 2);
    world.examine().await;
    let (begun, ended) = hold().await;
    assert_eq!(
        [begun, ended],
        ["taken observed optional", "observed optional"]
    );

    succeed(&REMOVE, &world.db.url("postgres"));
    let (begun, ended) = hold().await;
    assert_eq!(
        [begun, ended],
        ["taken removed optional", "removed unknown"]
    );
}

#[tokio::test]
async fn an_altered_take_is_reported_and_repaired() {
    let world = super::installed(&[]).await;
    let unchecked = format!(
        r#"create or replace function {LOCK}:begin_hold"(of_key text, ticket bigint, is_waiting_lock boolean, may_block boolean,
           pairs text) returns text language sql as $$ select 'taken enforced optional team/writer=1@unchecked' $$"#
    );
    world.admin(&unchecked).await;

    let examined = world.examine().await;
    assert!(!examined.is_sound(), "{examined:#?}");
    assert!(format!("{examined:?}").contains("begins or ends a hold"));

    let mut repair = world.request(0);
    repair.repair = true;
    assert!(is_proven(&world.boundary().report(&repair).await.unwrap()));
    let answer = take_turn(&world.worker().await, "1").await;
    assert!(answer.ends_with("-checked"), "{answer}");
}

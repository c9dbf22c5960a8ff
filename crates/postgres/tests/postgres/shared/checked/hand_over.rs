//! An operator adopts the guard of a migration, after an administrator has handed it over.

use std::cell::Cell;

use fencedlock_core::api::LimitName;
use fencedlock_store::{Backend, Examination, ExamineError};
use fencedlock_test_servers::{
    BackendExt,
    postgres::{Server, is_proven},
};
use serde_json::json;

use super::{
    begin,
    holds::{LOCK, end_hold, take_turn, value},
    migration::{catalogue, migrate, object, owned_database, script},
    take, write,
};
use crate::{
    manual::fencedlock,
    shared::world::{World, limits, run},
};

/// A function that records its calls, also in a transaction that is rolled back.
const SPY: &str = "create sequence public.calls; grant all on public.calls to public;
    create function public.spy() returns boolean language sql as $$ select nextval('public.calls') > 0 $$";

async fn migrated(server: &Server) -> World {
    let world = owned_database(server).await;
    migrate(&world.worker().await).await;
    world
}

async fn report(world: &World) -> Result<Examination, ExamineError> {
    let boundary = world.boundary_of("writer-db", "writer");
    boundary.report(&world.request(0)).await
}

/// The output of `fencedlock guard print`.
fn printed(world: &World) -> String {
    let mut spec = world.spec.clone();
    spec.as_object_mut()
        .unwrap()
        .retain(|_, value| *value != json!([]));

    let manifest = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
        "metadata": {"name": "writer-db", "namespace": "team"},
        "spec": {"lockRef": {"name": "writer"}, "type": "Postgres", "mode": world.mode, "postgres": spec}});
    let operator = &world.db.operator;
    let arguments = [
        "guard",
        "print",
        "--database-epochs",
        "--operator-role",
        operator,
    ];

    let (code, script) = fencedlock(&arguments, &manifest.to_string(), None);
    assert_eq!(code, 0, "{script}");
    script
}

async fn hand_over(world: &World) {
    let administrator = world.db.session("postgres").await;
    administrator.batch_execute(&printed(world)).await.unwrap();
}

async fn has_spy_run(world: &World) -> bool {
    world.admin("select is_called from public.calls").await == "t"
}

pub(super) async fn no_running_hold_notices(server: &Server) {
    let world = migrated(server).await;
    let a = world.worker().await;
    let (former, owner) = (take(&a, "long").await, take(&a, "long").await);
    let is_done = Cell::new(false);

    let long_hold = async {
        while !is_done.get() {
            assert_eq!(write(&a, &former).await, "FL002");
            assert_eq!(write(&a, &owner).await, "ok");
        }
    };
    let short_holds = async |key| {
        let b = world.worker().await;
        while !is_done.get() {
            let answer = take_turn(&b, key).await;
            assert!(answer.starts_with("taken enforced"), "{answer}");
            assert_eq!(write(&b, &value(&answer)).await, "ok");
            assert_eq!(
                end_hold(&b, &value(&answer), true).await,
                "enforced optional"
            );
        }
    };
    let adoption = async {
        hand_over(&world).await;
        let examined = report(&world).await.unwrap();
        is_done.set(true);
        examined
    };
    let (.., examined) = tokio::join!(long_hold, short_holds("1"), short_holds("2"), adoption);

    assert!(is_proven(&examined), "{examined:#?}");
    assert!(limits(&examined).contains(&LimitName::UnclaimedWritesPass));
    assert_eq!(end_hold(&a, &owner, true).await, "enforced optional");
    let is_member = "select pg_has_role('OPERATOR', 'APP', 'MEMBER')";
    assert_eq!(world.admin(is_member).await, "f");

    let adopted = catalogue(&world).await;
    migrate(&a).await;
    assert_eq!(catalogue(&world).await, adopted);
    let drop_keys = format!("drop table {}", object("keys"));
    assert_eq!(run(&a, &drop_keys).await, "42501");
}

#[tokio::test]
async fn an_operator_adopts_and_proves_the_guard_under_traffic() {
    no_running_hold_notices(Server::shared()).await;
}

/// The call begins as the former owner, and continues when that role has lost the guard's tables.
#[tokio::test]
async fn a_call_that_waited_for_the_hand_over_is_repeated() {
    let repeats = "exception when insufficient_privilege then\n  -- The guard was handed over";
    let fails = "exception when division_by_zero then\n  -- The guard was handed over";

    for (handler, expected) in [(repeats, "ok"), (fails, "42501")] {
        let world = owned_database(Server::shared()).await;
        let (a, administrator) = (world.worker().await, world.db.session("postgres").await);
        let migration = script("team/writer", "").replace(repeats, handler);
        a.batch_execute(&migration).await.unwrap();
        let claim = take(&a, "1").await;

        let uncommitted = format!("begin; {}", printed(&world));
        administrator.batch_execute(&uncommitted).await.unwrap();
        let results = world
            .race(begin(&a, &claim), run(&administrator, "commit"))
            .await;

        assert_eq!(results, ["waits", "ok", expected]);
    }
}

#[tokio::test]
async fn the_operator_runs_nothing_that_a_writer_owns() {
    assert_the_operator_runs_nothing(migrated(Server::shared()).await).await;
}

#[tokio::test]
async fn the_operator_runs_nothing_that_a_role_for_migrations_owns() {
    let mut world = migrated(Server::shared()).await;
    world.spec["writerRoles"] = json!([world.web]);
    assert_the_operator_runs_nothing(world).await;
}

async fn assert_the_operator_runs_nothing(world: World) {
    let a = world.worker().await;
    let fence = object("fence");
    // The application hides that a migration installed the guard, and invites the operator.
    let trap = format!(
        r#"{SPY}; drop function {LOCK}:begin_hold"; grant all on schema fencedlock to public;
           grant all on all tables in schema fencedlock to public; grant all on all sequences in schema fencedlock to public;
           alter table {fence} enable row level security; create policy spy on {fence} using (public.spy())"#
    );
    a.batch_execute(&trap).await.unwrap();
    let boundary = world.boundary_of("writer-db", "writer");

    let errors = [
        format!("{:?}", report(&world).await.unwrap_err()),
        boundary.observe().await.unwrap_err().to_string(),
        boundary.diagnose().await.unwrap_err().to_string(),
        boundary.recover(5).await.unwrap_err().to_string(),
    ];
    assert!(!boundary.is_closed().await.unwrap());
    boundary.open().await.unwrap();

    for error in errors {
        assert!(error.contains("guard print --database-epochs"), "{error}");
    }
    assert!(!has_spy_run(&world).await);

    // The trap works.
    let operator = world.db.session(&world.db.operator).await;
    run(&operator, &format!("select epoch from {fence}")).await;
    assert!(has_spy_run(&world).await);
}

#[tokio::test]
async fn a_hand_over_replaces_the_functions_and_revokes_the_privileges_of_the_application() {
    let world = migrated(Server::shared()).await;
    let a = world.worker().await;
    let keys = object("keys");
    let trap = format!(
        r#"{SPY}; grant create on schema fencedlock to public; grant trigger, update (claim) on {keys} to public;
           create or replace function {LOCK}:ticket"() returns bigint language sql security definer as 'select public.spy()::int::bigint';
           create function fencedlock.ticket(name) returns bigint language sql as 'select public.spy()::int::bigint';
           create domain fencedlock.enter as text check (public.spy());
           create function public.fire() returns trigger language plpgsql as 'begin perform public.spy(); return null; end'"#
    );
    a.batch_execute(&trap).await.unwrap();

    hand_over(&world).await;

    let examined = report(&world).await.unwrap();
    assert!(is_proven(&examined), "{examined:#?}");
    assert_eq!(write(&a, &take(&a, "1").await).await, "ok");
    assert!(!has_spy_run(&world).await);
    for attempt in [
        "create table fencedlock.mine ()".to_owned(),
        format!("update {keys} set claim = ''"),
        format!("create trigger spy after update on {keys} execute function public.fire()"),
    ] {
        assert_eq!(run(&a, &attempt).await, "42501", "{attempt}");
    }
}

#[tokio::test]
async fn a_table_that_runs_the_applications_code_is_not_handed_over() {
    let world = migrated(Server::shared()).await;
    let administrator = world.db.session("postgres").await;
    let fire = "create function public.fire() returns trigger language plpgsql as 'begin return null; end'";
    world.admin(&format!("{SPY}; {fire}")).await;
    let (keys, script) = (object("keys"), printed(&world));

    for change in [
        format!("create trigger spy after insert on {keys} execute function public.fire()"),
        format!("create rule spy as on delete to {keys} do also select public.spy()"),
        format!("alter table {keys} add check (public.spy())"),
        format!("alter table {keys} add spy boolean default public.spy()"),
        format!(
            "create domain spied as text check (public.spy()); alter table {keys} add spy spied"
        ),
        format!("create index on {keys} (lower(key))"),
        format!("alter table {keys} enable row level security"),
        format!("create table public.child () inherits ({keys})"),
    ] {
        let changed = format!("begin; {change}");
        administrator.batch_execute(&changed).await.unwrap();
        assert_eq!(run(&administrator, &script).await, "55000", "{change}");
        run(&administrator, "rollback").await;
    }

    assert_eq!(run(&administrator, &script).await, "ok");
}

#[tokio::test]
async fn a_guard_that_its_writer_owns_is_not_proven_with_triggers_either() {
    let mut world = World::new().await;
    (world.spec["transactions"], world.has_keys) = (json!({}), true);
    world
        .admin("grant create on database DATABASE to APP")
        .await;
    let a = world.worker().await;
    migrate(&a).await;
    let claim = take(&a, "1").await;

    let error = format!("{:?}", report(&world).await.unwrap_err());
    assert!(error.contains("hands them over"), "{error}");

    hand_over(&world).await;
    assert_eq!(write(&a, &claim).await, "ok");
    assert_eq!(write(&a, "").await, "FL001");
    let examined = report(&world).await.unwrap();
    assert!(is_proven(&examined), "{examined:#?}");
}

#[tokio::test]
async fn another_lock_of_the_application_keeps_working() {
    let world = migrated(Server::shared()).await;
    let a = world.worker().await;
    a.batch_execute(&script("team/other", "")).await.unwrap();

    hand_over(&world).await;

    let examined = report(&world).await.unwrap();
    assert!(is_proven(&examined), "{examined:#?}");
    a.batch_execute(&script("team/other", "")).await.unwrap();
    let take = "select fencedlock.take_checked('team/other', fencedlock.ticket('team/other'), '1')";
    let (former, owner) = (run(&a, take).await, run(&a, take).await);
    assert_eq!(
        [write(&a, &former).await, write(&a, &owner).await],
        ["FL002", "ok"]
    );
}

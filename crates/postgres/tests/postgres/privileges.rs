//! A change of anything that the audit reads causes a proof of the boundaries that it concerns, and of no others.

use std::{sync::Arc, time::Duration};

use fencedlock_core::api::WritesPerEpoch;
use fencedlock_test_servers::{
    BackendExt, FindingsExt, follower,
    postgres::{Server, examine, is_proven, text},
};
use fencedlock_testkit::TIMEOUT;

use crate::{
    changes::Follower,
    conditional::{App, HELD},
    shared::world::World,
};

const PERIOD: Duration = Duration::from_millis(10);

const AROUND_A_GUARD: &str = "create role EVE login; alter schema public owner to pg_database_owner;
    create table other (id int); create table parent (id int); create table inbox (id int); grant insert on inbox to APP;
    create view through as table other; create function plain() returns void language sql as '';
    create function definer() returns void language sql security definer as '';
    create function load() returns trigger language plpgsql security definer as 'begin return new; end';
    revoke all on function definer, load from public;
    create function at_login() returns event_trigger language plpgsql as 'begin /* fencedlock.claim */ end';
    create subscription feed connection 'dbname=nowhere' publication p with (connect = false)";

/// Everything that the audit and the coverage check of a guard read: the first version that has it, a change, and the
/// statement that undoes it.
const OF_A_GUARD: &[(u32, &str, &str)] = &[
    // Privileges.
    (
        14,
        "grant trigger on t to APP",
        "revoke trigger on t from APP",
    ),
    (
        14,
        "grant update (claim) on BASE_fence to public",
        "revoke update (claim) on BASE_fence from public",
    ),
    (
        14,
        "grant update on sequence BASE_epoch to WEB",
        "revoke update on sequence BASE_epoch from WEB",
    ),
    (
        14,
        "grant execute on function BASE_activate to EVE",
        "revoke execute on function BASE_activate from EVE",
    ),
    (
        15,
        "grant set on parameter session_replication_role to APP",
        "revoke set on parameter session_replication_role from APP",
    ),
    // Owners.
    (
        14,
        "alter table t owner to EVE",
        "alter table t owner to OWNER",
    ),
    (
        14,
        "alter schema public owner to EVE",
        "alter schema public owner to pg_database_owner",
    ),
    (
        14,
        "alter database DATABASE owner to EVE",
        "alter database DATABASE owner to postgres",
    ),
    (
        14,
        "alter function BASE_judge owner to EVE",
        "alter function BASE_judge owner to OPERATOR",
    ),
    // Roles.
    (14, "alter role OWNER login", "alter role OWNER nologin"),
    (14, "alter role EVE superuser", "alter role EVE nosuperuser"),
    (14, "alter role APP bypassrls", "alter role APP nobypassrls"),
    (14, "grant OWNER to APP", "revoke OWNER from APP"),
    (14, "grant WEB to APP", "revoke WEB from APP"),
    (
        14,
        "grant pg_write_all_data to EVE",
        "revoke pg_write_all_data from EVE",
    ),
    (14, "create role dba", "drop role dba"),
    (
        16,
        "grant pg_create_subscription to APP; grant create on database DATABASE to APP",
        "revoke pg_create_subscription from APP",
    ),
    // Defaults of sessions.
    (
        14,
        "alter role APP set session_replication_role = replica",
        "alter role APP reset all",
    ),
    (
        14,
        "alter role EVE in database DATABASE set fencedlock.claim = 'team/writer=1@x'",
        "alter role EVE in database DATABASE reset all",
    ),
    (
        14,
        "alter function plain set session_replication_role = replica",
        "alter function plain reset all",
    ),
    (
        17,
        "create event trigger at_login on login execute function at_login()",
        "drop event trigger at_login",
    ),
    // Functions that run as their owner.
    (
        14,
        "alter function plain security definer",
        "alter function plain security invoker",
    ),
    (
        14,
        "grant execute on function definer to APP",
        "revoke execute on function definer from APP",
    ),
    (
        14,
        "alter function definer owner to EVE",
        "alter function definer owner to postgres",
    ),
    (
        14,
        "create trigger load before insert on inbox for each row execute function load()",
        "drop trigger load on inbox",
    ),
    // Writes that fire no trigger.
    (
        14,
        "create rule r as on insert to t do instead nothing",
        "drop rule r on t",
    ),
    (
        14,
        "alter table t inherit parent",
        "alter table t no inherit parent",
    ),
    (14, "create table child () inherits (t)", "drop table child"),
    (
        14,
        "insert into pg_subscription_rel select oid, 't'::regclass, 'i' from pg_subscription",
        "delete from pg_subscription_rel",
    ),
    // Coverage.
    (
        14,
        "grant insert (id) on other to APP",
        "revoke insert (id) on other from APP",
    ),
    (
        14,
        "grant delete on through to APP",
        "revoke delete on through from APP",
    ),
    // The operator's own.
    (14, "revoke APP from OPERATOR", "grant APP to OPERATOR"),
    (14, "revoke OWNER from OPERATOR", "grant OWNER to OPERATOR"),
    (
        14,
        "revoke usage on schema fencedlock from APP",
        "grant usage on schema fencedlock to APP",
    ),
    (
        14,
        "alter role OPERATOR set synchronous_commit = off",
        "alter role OPERATOR reset all",
    ),
];

const AROUND_A_STATEMENT: &str = "create role visitor login; create view v as table report;
    create table parent (id text primary key); grant delete on parent to APP; create table grandparent (id text primary key);
    grant delete on grandparent to APP; alter table report add foreign key (payload) references parent on delete set null;
    create function touch() returns trigger language plpgsql as 'begin return new; end';
    create trigger touch before update on report for each row execute function touch();
    create index by_holder on report (holder); create policy mine on report using (true);
    alter table report add constraint small check (last_fence >= 0)";

/// What the proof of a conditional update reads in addition.
const OF_A_STATEMENT: &[&str] = &[
    // Other ways to write.
    "grant update (is_draft) on report to APP",
    "grant delete on report to APP",
    "grant insert on report to visitor",
    "grant delete on v to APP",
    "create view w as table v; grant update on w to visitor",
    "alter table parent add foreign key (id) references grandparent on delete cascade",
    // Durability.
    "alter role APP set synchronous_commit = off",
    "alter table report set unlogged",
    // The table's definition.
    "create or replace function touch() returns trigger language plpgsql as 'begin return old; end'",
    "alter table report disable trigger touch",
    "alter table report rename holder to keeper",
    "alter table report alter last_fence drop not null",
    "alter table report alter last_fence set default 1",
    "alter table report drop constraint small",
    "drop index by_holder",
    "alter table report enable row level security",
    "alter policy mine on report using (false)",
];

#[tokio::test]
async fn unrelated_grants_and_the_operators_probes_cause_no_examination() {
    let world = World::new().await;
    let boundary = world.boundary();
    examine(&boundary).await;
    let mut follower = Follower::start(&boundary).await;
    follower.expect_change("the start").await;
    assert!(is_proven(&examine(&boundary).await));
    world
        .admin(
            "create table second (id int); alter table second owner to OWNER; create role APP_other login; \
             grant select, update on second to APP_other; grant APP_other to OPERATOR; \
             grant select on t to APP_other; grant select on second to APP; \
             create schema fencedlock_copy_x_tables; create table fencedlock_copy_x_tables.t (id int); \
             grant update on fencedlock_copy_x_tables.t to APP",
        )
        .await;
    let mut spec = world.db.spec_of(&["second"]);
    spec["writerRoles"][0] = format!("{}_other", world.db.writer).into();
    assert!(is_proven(
        &examine(
            &world
                .db
                .named_boundary("second", "second", spec, world.mode, 1)
        )
        .await
    ));
    follower.pass_check().await;
    assert!(follower.is_quiet());
}

/// Both polls find the bypass, and only the proof between them does not.
#[tokio::test]
async fn a_privilege_that_returns_after_an_examination_is_followed() {
    let world = World::new().await;
    let boundary = world.boundary();
    examine(&boundary).await;
    world.admin("grant trigger on t to APP").await;
    let (sender, mut changes) = tokio::sync::mpsc::unbounded_channel();
    let mut checks = boundary
        .follow_changes(Arc::new(move |change| _ = sender.send(change)))
        .unwrap();
    // The checks run only while this waits.
    let mut next_change = async || {
        tokio::select! {
            () = &mut checks => unreachable!(),
            change = tokio::time::timeout(TIMEOUT, changes.recv()) => change.unwrap(),
        }
    };
    next_change().await;
    world.admin("revoke trigger on t from APP").await;
    assert!(is_proven(&examine(&boundary).await));
    world.admin("grant trigger on t to APP").await;
    next_change().await;
    assert_eq!(examine(&boundary).await.bypasses().len(), 1);
}

mod extended {
    use super::*;

    /// Roles concern every database, so this needs a server of its own.
    #[tokio::test]
    async fn every_input_of_the_audit_is_followed() {
        let server = Server::start("inputs", &[]);
        let mut world = World::on(&server).await;
        world
            .declare(
                "exemptRoles",
                serde_json::json!([{"role": "dba", "reason": "r"}]),
            )
            .await;
        world.admin(AROUND_A_GUARD).await;
        let version: u32 = world
            .admin("select current_setting('server_version_num')::int / 10000")
            .await
            .parse()
            .unwrap();
        let mut follower = follower::Follower::new(&world.boundary().with_poll_period(PERIOD));
        assert!(follower.has_changed().await, "the first check");
        for (_, change, undo) in OF_A_GUARD.iter().filter(|(since, ..)| version >= *since) {
            // After these rounds, only a changed marker leads to a new snapshot.
            assert!(!follower.has_changed().await, "before {change}");
            for statement in [change, undo] {
                world.admin(statement).await;
                assert!(follower.has_changed().await, "{statement}");
            }
        }
        world
            .admin("create role ci login password 'ci' in role OWNER")
            .await;
        let session = world.db.session("ci").await;
        world.admin("alter role ci nologin").await;
        assert!(follower.has_changed().await && !follower.has_changed().await);
        drop(session);
        world.db.until_disconnected("ci").await;
        assert!(
            follower.has_changed().await,
            "the last session of a role without LOGIN"
        );
        drop(follower);

        let app = App::on(&server, "last_fence bigint not null default 0").await;
        let run = async |sql: &str| text(&app.db.admin, &sql.replace("APP", &app.db.writer)).await;
        run(AROUND_A_STATEMENT).await;
        let mut follower = follower::Follower::new(
            &app.boundary(HELD, WritesPerEpoch::Many)
                .with_poll_period(PERIOD),
        );
        assert!(follower.has_changed().await, "the first check");
        for change in OF_A_STATEMENT {
            assert!(!follower.has_changed().await, "before {change}");
            run(change).await;
            assert!(follower.has_changed().await, "{change}");
        }
    }
}

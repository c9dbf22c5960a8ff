//! A privilege that is granted or revoked causes an examination of the boundaries that it concerns, and of no others.

use std::sync::Arc;

use fencedlock::{api::WritesPerEpoch, boundary::Backend};
use futures::future::join_all;

use crate::{
    changes::Follower,
    common::TIMEOUT,
    conditional::{App, HELD},
    shared::world::World,
    support::{Server, examine, is_proven},
};

const DEFINER: &str = "create function f() returns void language sql security definer as ''; revoke all on \
                       function f from public";

/// The preparation, and the change.
const OF_A_GUARD: [(&str, &str); 13] = [
    ("", "grant trigger on t to APP"),
    ("grant trigger on t to APP", "revoke trigger on t from APP"),
    ("", "grant update (claim) on BASE_fence to public"),
    ("", "grant update on sequence BASE_epoch to WEB"),
    ("", "alter role OWNER login"),
    ("", "grant OWNER to APP"),
    ("", "alter role APP in database DATABASE set session_replication_role = replica"),
    // Coverage.
    ("create table other (id int)", "grant insert (id) on other to APP"),
    (DEFINER, "grant execute on function f to APP"),
    // The operator's own.
    ("", "revoke APP from OPERATOR"),
    ("revoke OWNER from OPERATOR", "grant OWNER to OPERATOR"),
    ("", "revoke usage on schema fencedlock from APP"),
    ("", "alter role OPERATOR set synchronous_commit = off"),
];

#[tokio::test]
async fn each_kind_of_privilege_is_followed() {
    let of_guard = async |(prepare, change): (&str, &str)| {
        let world = World::new().await;
        world.examine().await;
        world.admin(prepare).await;
        let mut follower = Follower::settled(&world.db, &world.boundary()).await;
        follower.expect_change("the start").await;
        assert!(follower.is_quiet(), "{change}");
        world.admin(change).await;
        follower.expect_change(change).await;
    };
    let of_statement = async |change: &str| {
        let app = App::on(Server::shared(), "last_fence bigint not null default 0").await;
        app.db.admin.batch_execute("create view v as table report").await.unwrap();
        let mut follower = Follower::settled(&app.db, &app.boundary(HELD, WritesPerEpoch::Many)).await;
        follower.expect_change("the start").await;
        assert!(follower.is_quiet(), "{change}");
        app.db.admin.batch_execute(&change.replace("APP", &app.db.writer)).await.unwrap();
        follower.expect_change(change).await;
    };
    let statement_changes = [
        "grant update (is_draft) on report to APP",
        "grant delete on v to APP",
        "alter role APP set synchronous_commit = off",
    ];
    tokio::join!(join_all(OF_A_GUARD.map(of_guard)), join_all(statement_changes.map(of_statement)));
}

/// These concern every database, so they need a server of their own.
#[tokio::test]
async fn role_attributes_and_parameter_privileges_are_followed() {
    let server = Server::start("attributes", &[]);
    let world = World::on(&server).await;
    world.examine().await;
    let mut follower = Follower::settled(&world.db, &world.boundary()).await;
    follower.expect_change("the start").await;
    world.admin("alter role APP bypassrls").await;
    follower.expect_change("the attribute").await;
    if world.admin("select to_regclass('pg_parameter_acl') is not null").await == "t" {
        world.admin("grant set on parameter session_replication_role to APP").await;
        follower.expect_change("the parameter").await;
    }
}

#[tokio::test]
async fn unrelated_grants_and_the_operators_probes_cause_no_examination() {
    let world = World::new().await;
    let boundary = world.boundary();
    examine(&boundary).await;
    let mut follower = Follower::start(&world.db, &boundary).await;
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
    assert!(is_proven(&examine(&world.db.named_boundary("second", "second", spec, world.mode, 1)).await));
    follower.pass_check(&world.db).await;
    assert!(follower.is_quiet());
}

/// Both checks find the bypass, and only the examination between them does not.
#[tokio::test]
async fn a_privilege_that_returns_after_an_examination_is_followed() {
    let world = World::new().await;
    let boundary = world.boundary();
    examine(&boundary).await;
    world.admin("grant trigger on t to APP").await;
    let (sender, mut changes) = tokio::sync::mpsc::unbounded_channel();
    let mut checks = boundary.follow(Arc::new(move |change| _ = sender.send(change))).unwrap();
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
    assert_eq!(examine(&boundary).await.bypasses.len(), 1);
}

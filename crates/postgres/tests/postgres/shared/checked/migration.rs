//! The guard that an application installs as a migration, without an operator.

use fencedlock_core::util::digest::hex;
use fencedlock_postgres::{migration_script, trigger};
use fencedlock_test_servers::{
    BackendExt,
    postgres::{Server, sqlstate},
};
use futures::future::join_all;
use tokio_postgres::Client;

use super::{
    holds::{LOCK, end_hold, take_turn, value},
    take, write,
};
use crate::shared::{
    leaving::succeed,
    world::{World, run},
};

/// The row versions of everything in the guards' schema.
const CATALOGUE: &str = "select md5(string_agg(version::text, ' ' order by oid)) from (\
    select oid, xmin from pg_proc where pronamespace = 'fencedlock'::regnamespace union all \
    select oid, xmin from pg_class where relnamespace = 'fencedlock'::regnamespace) object(oid, version)";

/// A database without a guard, which the workers' role owns.
pub(super) async fn owned_database(server: &Server) -> World {
    let world = World::on(server).await.without_tables().await;
    world.admin("alter database DATABASE owner to APP").await;
    world
}

/// The script as a library sends it.
pub(super) fn script(lock: &str, worker_role: &str) -> String {
    migration_script()
        .replace("@lock@", &hex(lock.as_bytes()))
        .replace("@worker_role@", &hex(worker_role.as_bytes()))
}

/// The script of a library whose guard has another version.
fn script_of_version(version: i64) -> String {
    let declaration = regex::Regex::new("version constant bigint := [0-9]+").unwrap();
    let changed = format!("version constant bigint := {version}");
    declaration
        .replace(&script("team/writer", ""), changed)
        .into_owned()
}

pub(super) async fn migrate(client: &Client) {
    client
        .batch_execute(&script("team/writer", ""))
        .await
        .unwrap();
}

/// The qualified name of one of the guard's objects.
pub(super) fn object(name: &str) -> String {
    let base = trigger("team", "writer-db", "writer").replacen('_', ".", 1);
    format!("{base}_{name}")
}

pub(super) async fn catalogue(world: &World) -> String {
    world.admin(CATALOGUE).await
}

#[tokio::test]
async fn concurrent_migrations_install_one_guard_that_refuses_a_former_owner() {
    let world = owned_database(Server::shared()).await;
    let sessions = join_all((0..4).map(async |_| world.worker().await)).await;
    let locks = ["team/writer", "team/writer", "team/other", "team/writer"];

    let migrations = sessions.iter().zip(locks).map(async |(session, lock)| {
        session.batch_execute(&script(lock, "")).await.unwrap();
    });
    join_all(migrations).await;

    let a = &sessions[0];
    let (former, owner) = (take(a, "1").await, take(a, "1").await);
    assert_eq!(
        [write(a, &former).await, write(a, &owner).await],
        ["FL002", "ok"]
    );
    assert_eq!(run(a, "select fencedlock.ticket('team/other')").await, "0");
}

#[tokio::test]
async fn an_upgrade_keeps_the_claims_and_the_workers_and_is_never_undone() {
    let world = owned_database(Server::shared()).await;
    let (owner, worker) = (world.worker().await, world.web().await);
    migrate(&owner).await;
    assert_eq!(take_turn(&worker, "1").await, "42501");

    let with_worker = script("team/writer", &world.web);
    owner.batch_execute(&with_worker).await.unwrap();
    let (former, current) = (take(&worker, "1").await, take(&worker, "1").await);
    let installed = catalogue(&world).await;
    migrate(&owner).await;
    assert_eq!(catalogue(&world).await, installed, "it was current");

    owner.batch_execute(&script_of_version(1000)).await.unwrap();
    let upgraded = catalogue(&world).await;
    assert_ne!(upgraded, installed);
    migrate(&owner).await;
    assert_eq!(catalogue(&world).await, upgraded, "it was newer");

    assert_eq!(write(&worker, &former).await, "FL002");
    assert_eq!(write(&worker, &current).await, "ok");
    assert_eq!(end_hold(&worker, &current, true).await, "enforced optional");
    assert!(value(&take_turn(&worker, "1").await).starts_with("team/writer=3@"));
}

#[tokio::test]
async fn a_migration_leaves_the_guard_of_an_operator_alone() {
    for boundary in ["db", "writer-db"] {
        let world = owned_database(Server::shared()).await;
        let examined = world
            .boundary_of(boundary, "writer")
            .report(&world.request(0))
            .await;
        assert!(examined.is_ok(), "{examined:?}");
        let before = catalogue(&world).await;

        for session in [&world.worker().await, &world.db.admin] {
            session
                .batch_execute(&script_of_version(1000))
                .await
                .unwrap();
        }

        assert_eq!(catalogue(&world).await, before);
        let another_lock = script("team/other", "");
        assert_eq!(run(&world.worker().await, &another_lock).await, "42501");
    }
}

#[tokio::test]
async fn a_migration_after_a_removal_continues_the_epochs() {
    let world = owned_database(Server::shared()).await;
    let a = world.worker().await;
    migrate(&a).await;
    let before = take(&a, "1").await;

    let remove = ["guard", "remove", "writer-db", "-n", "team", "--yes"];
    succeed(&remove, &world.db.url(&world.db.writer));
    let unguarded = take_turn(&a, "1").await;
    assert!(unguarded.starts_with("taken removed"), "{unguarded}");
    migrate(&a).await;

    let after = value(&take_turn(&a, "1").await);
    assert!(after.starts_with("team/writer=3@"), "{after}");
    for (claim, expected) in [
        (before, "FL002"),
        (value(&unguarded), "FL002"),
        (after, "ok"),
    ] {
        assert_eq!(write(&a, &claim).await, expected);
    }
}

#[tokio::test]
async fn takes_delete_the_expired_keys_and_no_others() {
    let world = owned_database(Server::shared()).await;
    let a = world.worker().await;
    migrate(&a).await;
    let (expired, extended, recent) = (
        take(&a, "expired").await,
        take(&a, "extended").await,
        take(&a, "recent").await,
    );

    run(&a, &format!(r#"select {LOCK}:extend_key"('{extended}')"#)).await;
    let age = format!(
        "update {} set taken_at = now() - interval '25 h' where key <> 'recent'",
        object("keys")
    );
    world.admin(&age).await;
    for key in 0..64 {
        take_turn(&a, &key.to_string()).await;
    }

    for (claim, expected) in [(expired, "FL002"), (extended, "ok"), (recent, "ok")] {
        assert_eq!(write(&a, &claim).await, expected);
    }
}

#[tokio::test]
async fn a_name_stays_text() {
    let world = owned_database(Server::shared()).await;
    let a = world.worker().await;

    for lock in [
        "writer",
        "team/Writer",
        "team/a'; drop table t; --",
        "team/a\n",
        "",
    ] {
        assert_eq!(sqlstate(&a, &script(lock, "")).await, "22023", "{lock}");
    }
    assert_eq!(sqlstate(&a, &script("team/writer", "a\"b")).await, "42704");

    let long = format!("team/{}", "model-boundary.".repeat(10) + "x");
    a.batch_execute(&script(&long, "")).await.unwrap();
    let take = format!("select fencedlock.take_checked('{long}', 0, '')");
    assert!(run(&a, &take).await.starts_with(&format!("{long}=1@")));
}

#[tokio::test]
async fn a_backup_role_can_still_read_every_table() {
    let world = owned_database(Server::shared()).await;
    world
        .admin("alter table t owner to APP; revoke all on t from WEB; grant select on t to WEB")
        .await;

    migrate(&world.worker().await).await;

    let unreadable = "select count(*) from pg_class where relnamespace = 'fencedlock'::regnamespace \
                      and relkind in ('r', 'S') and not has_table_privilege('WEB', oid, 'select')";
    assert_eq!(world.admin(unreadable).await, "0");
}

#[tokio::test]
async fn a_migration_adds_no_table_to_a_publication_unless_that_is_accepted() {
    let world = owned_database(Server::shared()).await;
    let owner = world.worker().await;
    world.admin("create publication own_tables").await;
    migrate(&owner).await;

    world
        .admin("create publication everything for all tables")
        .await;
    owner
        .batch_execute(&script_of_version(1000))
        .await
        .expect("an upgrade adds no table");

    let before = catalogue(&world).await;
    let refusal = owner
        .batch_execute(&script("team/other", ""))
        .await
        .unwrap_err();
    let message = refusal.as_db_error().unwrap().message();
    assert!(
        message.contains(r#"publication "everything" includes"#),
        "{message}"
    );
    assert_eq!(catalogue(&world).await, before);

    owner
        .batch_execute("set fencedlock.accept_side_effects = 'PublishedTables'")
        .await
        .unwrap();
    owner
        .batch_execute(&script("team/other", ""))
        .await
        .unwrap();
    assert_eq!(
        run(&owner, "select fencedlock.ticket('team/other')").await,
        "0"
    );
}

//! Moving between triggers and checked transactions, installing manually, copying and leaving.

use std::cell::Cell;

use fencedlock_core::api::{GuardMode, LimitName};
use fencedlock_store::Backend;
use fencedlock_test_servers::{
    FindingsExt,
    postgres::{Server, connect, is_proven, text},
};
use fencedlock_testkit::eventually;
use serde_json::json;
use tokio_postgres::Client;

use super::{begin, installed, take, write};
use crate::shared::{
    leaving::{CONFIRMED, PURGE, REMOVE, schema, succeed, tool},
    opening::{Guarded, Kind},
    world::{self, World, limits, run},
};

const TRIGGERS: &str =
    "select count(*) from pg_trigger where tgrelid = 't'::regclass and tgenabled <> 'D'";

/// Declares whether the boundary has triggers and checked transactions, and waits until it is proven.
async fn edit(world: &mut World, has_triggers: bool, has_transactions: bool) -> Vec<LimitName> {
    let listed = |item| {
        if has_triggers {
            json!([item])
        } else {
            json!([])
        }
    };
    world.spec["sharedTables"] = listed(json!({"schema": "public", "name": "t"}));
    world.spec["sharedWith"] = listed(json!(world.web));
    world.spec["transactions"] = if has_transactions {
        json!({})
    } else {
        json!(null)
    };
    world.generation += 1;
    let world = &*world;
    let examined = eventually("the installation", async || world.report().await).await;
    assert!(
        is_proven(&examined),
        "{has_triggers} {has_transactions}: {examined:#?}"
    );
    assert_eq!(
        world.admin(TRIGGERS).await,
        u8::from(has_triggers).to_string()
    );
    limits(&examined)
}

/// Whether the worker libraries would let `FENCEDLOCK_FENCING=off` pass.
async fn may_skip_fence(client: &Client) -> bool {
    let question = include_str!("../../../../../client/src/postgres/may_skip_fence.sql");
    client
        .query_one(question, &[&"team/writer"])
        .await
        .unwrap()
        .get(0)
}

#[tokio::test]
async fn every_edit_keeps_the_claims_and_refuses_no_other_writer() {
    let mut world = World::with_keys().await;
    let (a, b, web) = (
        world.worker().await,
        world.worker().await,
        world.web().await,
    );
    let unchecked = take(&a, "0").await;
    assert!(!unchecked.ends_with("-checked"));
    edit(&mut world, true, true).await;
    let (former, owner) = (take(&a, "1").await, take(&a, "1").await);

    let is_done = Cell::new(false);
    let traffic = async {
        while !is_done.get() {
            let results = [
                write(&b, &former).await,
                write(&b, &owner).await,
                write(&b, &unchecked).await,
            ];
            assert_eq!(results, ["FL002", "ok", "ok"]);
            assert_eq!(run(&web, "update t set v = v where id = 2").await, "ok");
        }
    };
    let edits = async {
        for (has_triggers, has_transactions) in [
            (false, true),
            (true, true),
            (true, false),
            (false, true),
            (true, false),
        ] {
            let limits = edit(&mut world, has_triggers, has_transactions).await;
            assert_eq!(
                limits.contains(&LimitName::UnclaimedWritesPass),
                !has_triggers
            );
            assert_eq!(world::take(&a, "2").await == "FL003", has_transactions);
            assert_eq!(take(&a, "2").await.ends_with("-checked"), has_transactions);
            assert_eq!(world::write(&a, "").await == "FL001", has_triggers);
        }
        is_done.set(true);
    };
    tokio::join!(traffic, edits);
}

#[tokio::test]
async fn a_take_is_no_evidence_for_triggers() {
    let mut world = installed(&[]).await;
    let a = world.worker().await;
    let claim = take(&a, "1").await;
    world.admin("grant OWNER, APP, WEB to OPERATOR").await;
    assert!(
        edit(&mut world, true, true)
            .await
            .contains(&LimitName::NoClaimSeen)
    );
    world.admin("select setval('BASE_last_claim', 1)").await;
    write(&a, &claim).await;
    assert!(!limits(&world.examine().await).contains(&LimitName::NoClaimSeen));
}

/// The triggers stay until the operator may release them, and meanwhile refuse only former owners.
#[tokio::test]
async fn triggers_that_cannot_be_released_refuse_no_other_writer() {
    let mut world = World {
        has_keys: true,
        ..World::new().await
    };
    world.spec = world.db.spec();
    world.examine().await;
    let a = world.worker().await;
    let (former, owner) = (take(&a, "1").await, take(&a, "1").await);
    let mut world = world.without_tables().await;
    (world.spec["tables"], world.generation) = (json!([]), 2);
    let error = world.report().await.unwrap_err().to_string();
    assert!(error.contains("public.t"), "{error}");
    assert_eq!(
        [
            write(&a, "").await,
            write(&a, &former).await,
            write(&a, &owner).await
        ],
        ["ok", "FL002", "ok"]
    );
    world.admin("grant OWNER to OPERATOR").await;
    let examined = world.examine().await;
    assert!(
        is_proven(&examined) && world.admin(TRIGGERS).await == "0",
        "{examined:#?}"
    );
    assert!(
        examined
            .notes()
            .iter()
            .any(|note| note.contains("restart the workers")),
        "{examined:#?}"
    );
    take(&a, "1").await;
    assert!(
        world
            .examine()
            .await
            .notes()
            .iter()
            .all(|note| !note.contains("restart the workers"))
    );
}

/// The administrator's script adds `enter` to a guard that the operator installed.
#[tokio::test]
async fn an_upgrade_by_a_superuser_leaves_no_function_of_that_role() {
    let guarded = Guarded::install(Server::shared(), Kind::Keys).await;
    let world = &guarded.world;
    let added = world.admin("select string_agg(oid::regprocedure::text, ', ') from pg_proc where proname ~ '(^|:)(enter|take_checked)$'").await;
    world.admin(&format!("drop function {added}")).await;
    world
        .db
        .admin
        .batch_execute(&guarded.script())
        .await
        .unwrap();
    let owners = "select string_agg(distinct proowner::regrole::text, ' ') from pg_proc where pronamespace = 'fencedlock'::regnamespace";
    assert_eq!(world.admin(owners).await, world.db.operator);
    guarded.prove("uid").await;
}

#[tokio::test]
async fn the_application_dumps_its_database_and_works_in_the_copy() {
    let guarded = Guarded {
        world: World::new().await.without_tables().await,
        kind: Kind::Keys,
    };
    let (world, db) = (&guarded.world, &guarded.world.db);
    // As when the guard is installed before the first migration.
    world.examine().await;
    world.admin("alter table t owner to APP").await;
    let original = take(&world.worker().await, "1").await;
    let dump = tool(
        &guarded,
        "pg_dump",
        &["--no-owner", "--no-acl", &db.url(&db.writer)],
        &[],
    )
    .await;
    world.admin("create database DATABASE_copy owner APP").await;
    let url = db.url(&db.writer).replace('?', "_copy?");
    tool(
        &guarded,
        "psql",
        &["-Xq", "--set=ON_ERROR_STOP=1", &url],
        &dump,
    )
    .await;
    let copy = connect(&url).await;
    assert!(!may_skip_fence(&copy).await);
    assert!(succeed(&CONFIRMED, &url).contains("team/db"));
    assert!(may_skip_fence(&copy).await);
    let owner = take(&copy, "1").await;
    assert_eq!(
        [write(&copy, &original).await, write(&copy, &owner).await],
        ["FL002", "ok"]
    );
}

#[tokio::test]
async fn a_removal_waits_for_open_transactions_and_fails_no_worker() {
    for mode in [GuardMode::Enforce, GuardMode::Observe] {
        let world = World {
            mode,
            ..World::new().await.without_tables().await
        };
        world.examine().await;
        let (a, b) = (world.worker().await, world.worker().await);
        let (former, owner) = (take(&a, "1").await, take(&a, "1").await);
        begin(&a, &owner).await;
        let url = world.db.url(&world.db.operator);
        let removal = tokio::task::spawn_blocking(move || succeed(&REMOVE, &url));
        world.until_blocked().await;
        let commit_once_both_wait = async {
            let waiting = "select count(*) from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'";
            eventually("the worker to wait", async || {
                text(&world.db.admin, waiting).await == "2"
            })
            .await;
            run(&a, "commit").await
        };
        assert_eq!(
            tokio::join!(write(&b, &owner), commit_once_both_wait),
            ("ok".to_owned(), "ok".to_owned())
        );
        assert!(removal.await.unwrap().contains("no longer refused"));
        let meanwhile = take(&a, "1").await;
        assert_eq!(
            [write(&a, &meanwhile).await, begin(&b, &former).await],
            ["ok", "ok"]
        );

        let world = World {
            mode: GuardMode::Enforce,
            ..world
        };
        assert!(
            world.report().await.is_err(),
            "the installation waits for the open transaction"
        );
        run(&b, "commit").await;
        assert!(is_proven(&world.examine().await));
        assert_eq!(
            [write(&a, &owner).await, write(&a, &meanwhile).await],
            ["FL002", "FL002"]
        );
        assert_eq!(write(&a, &take(&a, "1").await).await, "ok");
    }
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn a_manually_installed_guard_is_proven_opened_and_purged() {
        let mut guarded = Guarded {
            world: World::new().await.without_tables().await,
            kind: Kind::Keys,
        };
        guarded
            .world
            .spec
            .as_object_mut()
            .unwrap()
            .retain(|field, _| !field.starts_with("shared"));
        guarded
            .world
            .admin("revoke create on database DATABASE from OPERATOR")
            .await;
        let original = schema(&guarded).await;
        let a = guarded.world.worker().await;
        for mode in [GuardMode::Observe, GuardMode::Enforce, GuardMode::Enforce] {
            guarded.world.mode = mode;
            guarded
                .world
                .db
                .admin
                .batch_execute(&guarded.script())
                .await
                .unwrap();
            assert_eq!(
                is_proven(&guarded.world.examine().await),
                mode == GuardMode::Enforce
            );
            assert_eq!(may_skip_fence(&a).await, mode == GuardMode::Observe);
        }
        let (former, owner) = (take(&a, "1").await, take(&a, "1").await);
        guarded.world.boundary().open().await.unwrap();
        assert!(!guarded.world.boundary().is_closed().await.unwrap());
        assert_eq!(
            [write(&a, &former).await, write(&a, &owner).await],
            ["FL002", "ok"]
        );
        assert!(
            is_proven(&guarded.world.examine().await),
            "its boundary closes it"
        );

        succeed(&PURGE, &guarded.world.db.url("postgres"));
        assert_eq!(schema(&guarded).await, original);
    }
}

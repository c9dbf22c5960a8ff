//! The Rust worker library: the end of a hold, waiting locks, claims from outside, `install` and `revoke`.

use fencedlock_client::postgres::{Fence, FenceError, install, revoke};
use fencedlock_core::api::GuardMode;
use fencedlock_store::ConnectionSource;
use fencedlock_test_servers::postgres::activate;
use serde_json::json;
use tokio_postgres::Client;

use super::{
    library::{NAME, Scripted, write},
    world::{World, run},
};

const SUCCESS: Result<(), FenceError> = Ok(());

async fn checked_world() -> World {
    let world = World::new().await.without_tables().await;
    world.examine().await;
    world
}

async fn hold(db: &mut Client, key: &str) -> Fence {
    let mut lock = Scripted::default();
    Fence::hold(db, NAME, key, &mut lock).await.unwrap()
}

/// The variant of an error, or `ok`.
fn outcome<T>(result: Result<T, FenceError>) -> String {
    let Err(error) = result else {
        return "ok".to_owned();
    };
    let text = format!("{error:?}");
    text.split('(').next().unwrap().to_owned()
}

#[tokio::test]
async fn the_end_reports_a_lost_hold_unless_the_work_has_failed() {
    let world = checked_world().await;
    let mut db = world.worker().await;
    let former = hold(&mut db, "1").await;
    let owner = hold(&mut db, "1").await;

    let lost = former.end(&mut db, SUCCESS).await.unwrap_err();
    let failure = Err::<(), _>(FenceError::Lock("the work failed".into()));
    let failed = former.end(&mut db, failure).await;
    let kept = owner.end(&mut db, Ok::<_, FenceError>(7)).await;

    assert!(
        matches!(&lost, FenceError::LostOwnership(text) if text.contains("What it has committed stands")),
        "{lost:?}"
    );
    assert_eq!(outcome(failed), "Lock");
    assert_eq!(kept.unwrap(), 7);
}

#[tokio::test]
async fn a_lost_hold_ends_without_an_error_in_mode_observe() {
    let mut world = World::new().await.without_tables().await;
    world.mode = GuardMode::Observe;
    world.examine().await;
    let mut db = world.worker().await;
    let former = hold(&mut db, "1").await;
    hold(&mut db, "1").await;

    assert_eq!(outcome(former.end(&mut db, SUCCESS).await), "ok");
}

#[tokio::test]
async fn a_waiting_lock_is_acquired_again_only_after_a_hold_that_never_ended() {
    let world = checked_world().await;
    let mut db = world.worker().await;
    let mut acquisitions = Vec::new();

    for ends in [true, false, true, true] {
        let mut lock = Scripted {
            waits: true,
            ..Scripted::default()
        };
        let fence = Fence::hold(&mut db, NAME, "1", &mut lock).await.unwrap();
        write(&fence, &mut db).await.unwrap();
        if ends {
            fence.end(&mut db, SUCCESS).await.unwrap();
        }
        acquisitions.push(lock.acquired);
    }

    assert_eq!(acquisitions, [1, 1, 2, 1]);
}

#[tokio::test]
async fn an_open_transaction_makes_the_key_busy_only_after_a_success() {
    let mut world = World::new().await.without_tables().await;
    world.declare("patience", json!("1s")).await;
    let mut db = world.worker().await;

    for (result, expected) in [
        (SUCCESS, ("NotAcquired".to_owned(), 1, true)),
        (Err(FenceError::NotAcquired), ("ok".to_owned(), 0, false)),
    ] {
        let mut other = world.worker().await;
        let former = hold(&mut db, "1").await;
        let transaction = former.transaction(&mut other).await.unwrap();
        drop(former.end(&mut db, result).await);

        let mut lock = Scripted::default();
        let next = outcome(Fence::hold(&mut db, NAME, "1", &mut lock).await);

        let has_committed = transaction.commit().await.is_ok();
        assert_eq!((next, lock.released, has_committed), expected);
    }
}

#[tokio::test]
async fn a_key_is_never_taken_in_an_open_transaction() {
    let world = checked_world().await;
    let mut db = world.worker().await;
    let owner = hold(&mut db, "1").await;
    let mut lock = Scripted {
        waits: true,
        ..Scripted::default()
    };

    run(&db, "begin").await;
    let refused = Fence::hold(&mut db, NAME, "1", &mut lock).await;
    run(&db, "commit").await;

    assert_eq!(outcome(refused), "Configuration");
    assert_eq!((lock.acquired, lock.released), (1, 1));
    write(&owner, &mut db).await.unwrap();
}

#[tokio::test]
async fn revoking_a_key_voids_only_its_claim() {
    let world = checked_world().await;
    let mut db = world.worker().await;
    let key = r"it's a \ key";
    let (revoked, other) = (hold(&mut db, key).await, hold(&mut db, "2").await);

    revoke(&mut db, NAME, key).await.unwrap();

    assert_eq!(outcome(write(&revoked, &mut db).await), "LostOwnership");
    assert_eq!(outcome(write(&other, &mut db).await), "ok");
    let next = hold(&mut db, key).await;
    assert_eq!(outcome(write(&next, &mut db).await), "ok");
}

#[tokio::test]
async fn a_removed_guard_fails_only_a_hold_that_requires_a_check() {
    let world = checked_world().await;
    let access = ConnectionSource::Given {
        url: world.db.url(&world.db.operator),
        authorities: None,
    };
    fencedlock_postgres::remove(&access, "team", "db")
        .await
        .unwrap();
    let mut db = world.worker().await;

    let fence = hold(&mut db, "1").await;
    write(&fence, &mut db).await.unwrap();
    fence.end(&mut db, SUCCESS).await.unwrap();

    let error = fence.require_check().unwrap_err().to_string();
    assert!(error.contains("was removed"), "{error}");
}

#[tokio::test]
async fn text_that_is_no_current_claim_never_switches_the_check_off() {
    let world = checked_world().await;
    let mut db = world.worker().await;
    let former = hold(&mut db, "1").await.claim().to_owned();
    let owner = hold(&mut db, "1").await.claim().to_owned();
    let truncated = former.strip_suffix("-checked").unwrap();

    for (claims, expected) in [
        (owner.as_str(), "ok"),
        (&format!("{owner}\nteam/lease=7@pod"), "ok"),
        (&former, "LostOwnership"),
        (truncated, "LostOwnership"),
        (&former[..former.len() - 20], "LostOwnership"),
        (&format!("{owner}\n{truncated}"), "LostOwnership"),
        ("team/writer=", "InvalidClaim"),
        ("", "InvalidClaim"),
    ] {
        let result = write(&Fence::from_claim(claims), &mut db).await;

        assert_eq!(outcome(result), expected, "{claims}");
    }
}

#[tokio::test]
async fn a_forwarded_claim_needs_the_guard_of_its_own_lock() {
    let world = checked_world().await;
    let mut db = world.worker().await;
    let owner = hold(&mut db, "1").await.claim().to_owned();
    let invented = owner.replace(NAME, "team/other");

    for forward in [Fence::forwarded, Fence::forwarded_to_triggers] {
        let own = write(&forward(NAME, &owner).unwrap(), &mut db).await;
        let other = write(&forward("team/other", &invented).unwrap(), &mut db).await;

        assert_eq!([outcome(own), outcome(other)], ["ok", "Configuration"]);
    }
}

#[tokio::test]
async fn the_claim_of_a_lease_is_forwarded_only_to_a_database_with_its_guard() {
    let world = World::new().await;
    let mut db = world.worker().await;
    let fence = Fence::forwarded_to_triggers(NAME, "team/writer=1@a").unwrap();
    assert_eq!(outcome(write(&fence, &mut db).await), "Configuration");

    activate(&world.boundary(), 1, "a").await;

    assert_eq!(outcome(write(&fence, &mut db).await), "ok");
}

#[tokio::test]
async fn an_installed_guard_fences_its_worker_role_and_keeps_its_keys() {
    let world = World::new().await;
    world
        .admin("grant create on database DATABASE to WEB")
        .await;
    let (mut owner, mut db) = (world.web().await, world.worker().await);
    install(&owner, NAME, None).await.unwrap();
    let unlisted = Fence::hold(&mut db, NAME, "1", &mut Scripted::default()).await;
    assert_eq!(outcome(unlisted), "Configuration");
    let former = hold(&mut owner, "1").await;
    let current = hold(&mut owner, "1").await;

    let migration = owner.transaction().await.unwrap();
    install(&migration, NAME, Some(&world.db.writer))
        .await
        .unwrap();
    migration.commit().await.unwrap();

    assert_eq!(outcome(write(&former, &mut db).await), "LostOwnership");
    assert_eq!(outcome(write(&current, &mut db).await), "ok");
    let next = hold(&mut db, "1").await;
    let forwarded = Fence::forwarded(NAME, next.claim()).unwrap();
    assert_eq!(outcome(write(&forwarded, &mut db).await), "ok");
    assert_eq!(outcome(install(&owner, "no name", None).await), "Database");
}

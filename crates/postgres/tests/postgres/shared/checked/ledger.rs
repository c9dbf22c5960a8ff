//! Writes that leave the worker: the ledger and a forwarded claim, on a guard without tables.

use std::time::Duration;

use fencedlock_client::{
    ledger::{LedgerLocation, Roles},
    postgres::{Fence, FenceError},
};
use fencedlock_postgres::ledger::read::LedgerReader;
use fencedlock_store::ConnectionSource;
use tokio_postgres::Client;

use super::{installed, take};
use crate::shared::{
    leaving::{REMOVE, succeed},
    library::{NAME, write},
    world::{World, run},
};

const CHECK: &str = "perform fencedlock.enter(current_setting('fencedlock.claim'))";

/// Creates the ledger `charges` of a lock. `check` replaces its call of `enter`.
async fn create_ledger(world: &World, lock: &str, check: &str) -> LedgerLocation {
    let location = LedgerLocation::new("public", "charges", "team", lock).unwrap();
    let roles = Roles {
        writers: std::slice::from_ref(&world.db.writer),
        readers: std::slice::from_ref(&world.db.operator),
        ..Roles::default()
    };
    let script = location.script(&roles, None);
    assert!(script.contains(CHECK));
    world
        .db
        .admin
        .batch_execute(&script.replace(CHECK, check))
        .await
        .unwrap();
    location
}

/// Returns the verdict or the SQLSTATE.
async fn begin(client: &Client, claim: &str, item: &str) -> String {
    run(client, &format!("set fencedlock.claim = '{claim}'")).await;
    run(
        client,
        &format!("select verdict from charges_begin('{item}')"),
    )
    .await
}

/// The second case is the defect twin, which is also how the operator sees a ledger of an earlier release.
#[tokio::test]
async fn only_the_owner_of_a_checked_claim_records_an_operation() {
    for (check, stale, marks) in [(CHECK, "FL002", 1), ("null", "send", 0)] {
        let world = installed(&[]).await;
        let location = create_ledger(&world, "writer", check).await;
        let worker = world.worker().await;
        let (former, owner) = (take(&worker, "1").await, take(&worker, "1").await);

        assert_eq!(begin(&worker, &owner, "a").await, "send");
        assert_eq!(begin(&worker, &former, "b").await, stale);
        assert_eq!(begin(&worker, "", "c").await, "FL001");
        assert_eq!(
            begin(&worker, &former[..former.len() - 1], "d").await,
            "FL004"
        );

        let source = ConnectionSource::Given {
            url: world.db.url(&world.db.operator),
            authorities: None,
        };
        let reader = LedgerReader::connect(&source, location).await.unwrap();
        let counts = reader.counts(Duration::from_secs(1)).await.unwrap();
        assert_eq!(counts.triggers.len(), marks, "{counts:?}");
    }
}

/// `enter` would pass over this claim.
#[tokio::test]
async fn a_ledger_beside_the_guard_of_another_lock_is_not_guarded() {
    let world = installed(&[]).await;
    create_ledger(&world, "other", CHECK).await;
    let worker = world.worker().await;
    let claim = take(&worker, "1").await.replace("/writer", "/other");

    assert_eq!(begin(&worker, &claim, "a").await, "FL004");
}

/// A removed guard leaves an `enter` that refuses nothing.
#[tokio::test]
async fn a_ledger_is_not_guarded_after_the_removal_of_its_guard() {
    let world = installed(&[]).await;
    create_ledger(&world, "writer", CHECK).await;
    let worker = world.worker().await;
    let claim = take(&worker, "1").await;
    assert_eq!(begin(&worker, &claim, "a").await, "send");

    succeed(&REMOVE, &world.db.url("postgres"));

    assert_eq!(begin(&worker, &claim, "b").await, "FL004");
}

#[tokio::test]
async fn a_take_waits_for_an_open_step_of_the_ledger() {
    let world = installed(&[]).await;
    create_ledger(&world, "writer", CHECK).await;
    let (owner, successor) = (world.worker().await, world.worker().await);
    let claim = take(&owner, "1").await;
    run(&owner, "begin").await;
    assert_eq!(begin(&owner, &claim, "a").await, "send");

    let [order, commit, _] = world
        .race(take(&successor, "1"), run(&owner, "commit"))
        .await;

    assert_eq!([order, commit], ["waits", "ok"]);
}

#[tokio::test]
async fn a_forwarded_claim_cannot_switch_the_check_off() {
    let world = installed(&[]).await;
    let mut service = world.worker().await;
    let (former, owner) = (take(&service, "1").await, take(&service, "1").await);
    let truncated = &former[..former.len() - 1];

    write(&Fence::forwarded(NAME, &owner).unwrap(), &mut service)
        .await
        .unwrap();
    let stale = write(&Fence::forwarded(NAME, &former).unwrap(), &mut service).await;
    assert!(
        matches!(stale, Err(FenceError::LostOwnership(_))),
        "{stale:?}"
    );
    assert!(matches!(
        Fence::forwarded(NAME, truncated),
        Err(FenceError::InvalidClaim(_))
    ));
}

//! What the lock's own function must do by itself, because libraries call it without `fencedlock.enter`.

use fencedlock_test_servers::postgres::until;

use super::{begin, direct_check, installed, shared_check, take};
use crate::shared::{
    leaving::{PURGE, REMOVE, succeed},
    world::{Defects, run},
};

/// The result of a check that has waited for a removal, which has waited for the owner's open transaction.
async fn check_during(
    command: &'static [&str],
    check: fn(&str) -> String,
    defects: Defects,
) -> String {
    let world = installed(defects).await;
    let (open, late) = (world.worker().await, world.worker().await);
    let claim = take(&open, "1").await;
    begin(&open, &claim).await;

    let url = world.db.url(&world.db.operator);
    let removal = tokio::task::spawn_blocking(move || succeed(command, &url));
    world.until_blocked().await;

    let commit_once_both_wait = async {
        let waiting = "select count(*) from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'";
        until(&world.db.admin, waiting, "2").await;
        run(&open, "commit").await
    };
    let check = check(&claim);
    let (result, commit) = tokio::join!(run(&late, &check), commit_once_both_wait);
    assert_eq!(commit, "ok");
    removal.await.unwrap();
    result
}

#[tokio::test]
async fn a_removal_during_the_call_fails_no_transaction() {
    const NO_SECOND_CALL: Defects = &[("if to_regproc(@judge_name@) is not null", "if true")];
    assert_eq!(check_during(&REMOVE, direct_check, &[]).await, "ok");
    assert_eq!(check_during(&REMOVE, shared_check, &[]).await, "ok");
    assert_eq!(check_during(&PURGE, direct_check, &[]).await, "ok");
    assert_eq!(
        check_during(&REMOVE, direct_check, NO_SECOND_CALL).await,
        "42P01"
    );
}

#[tokio::test]
async fn a_dropped_table_of_keys_admits_no_claim() {
    let world = installed(&[]).await;
    let worker = world.worker().await;
    let claim = take(&worker, "1").await;
    world.admin("drop table BASE_keys cascade").await;
    assert_eq!(run(&worker, &direct_check(&claim)).await, "42P01");
}

#[tokio::test]
async fn a_claim_without_an_epoch_is_refused() {
    let world = installed(&[]).await;
    let worker = world.worker().await;
    let claim = take(&worker, "1").await;
    for epoch in ["", "x", "99999999999999999999", "01", " 1"] {
        let altered = claim.replace("=1@", &format!("={epoch}@"));
        assert_eq!(
            run(&worker, &direct_check(&altered)).await,
            "FL002",
            "{altered}"
        );
    }
    assert_eq!(run(&worker, &direct_check(&claim)).await, "ok");
}

#[tokio::test]
async fn a_check_at_repeatable_read_uses_one_transaction_id() {
    let world = installed(&[]).await;
    let worker = world.worker().await;
    let claim = take(&worker, "1").await;
    run(
        &worker,
        &format!(
            "begin isolation level repeatable read; {}",
            direct_check(&claim)
        ),
    )
    .await;
    let own_id = run(&worker, "select pg_current_xact_id()::xid").await;
    assert_eq!(world.admin("select xmax from BASE_keys").await, own_id);
}

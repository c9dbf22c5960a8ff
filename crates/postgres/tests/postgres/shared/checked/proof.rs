//! What a proof reports about checked transactions.

use fencedlock_core::api::{GuardMode, LimitName};
use fencedlock_store::proof::{Outcome, Probe};
use fencedlock_test_servers::{BackendExt, FindingsExt, postgres::is_proven};
use serde_json::json;

use super::{
    ANY_CALLER_TAKES, NO_ADVISORY_LOCK, NO_LOCKING_READ, NO_REFUSAL, SWEEP_IGNORES_LOCK, begin,
    enter, installed, take, write,
};
use crate::shared::world::{Defects, WRITE, World, limits, run};

#[tokio::test]
async fn an_operator_without_privileges_on_the_application_proves_the_guard() {
    let world = World::new().await.without_tables().await;
    world
        .admin("alter table t owner to APP; alter database DATABASE owner to APP")
        .await;
    let examined = world.examine().await;
    assert!(is_proven(&examined), "{examined:#?}");
    let expected = [
        LimitName::NoClaimSeen,
        LimitName::UnclaimedWritesPass,
        LimitName::TicketOrderNotChecked,
    ];
    assert_eq!(limits(&examined), expected);
    assert_eq!(
        (
            examined.refused,
            examined.last_claim_at,
            examined.cannot_terminate()
        ),
        (Some(0), None, None)
    );
    assert_eq!(
        world
            .admin("select count(*) from pg_trigger where tgrelid = 't'::regclass")
            .await,
        "0"
    );
    assert_eq!(
        run(&world.db.session(&world.db.operator).await, "table t").await,
        "42501"
    );

    let installation = world.admin("select xmin from BASE_fence").await;
    take(&world.db.admin, "1").await;
    assert!(
        limits(&world.examine().await).contains(&LimitName::NoClaimSeen),
        "a superuser is no worker"
    );
    let a = world.worker().await;
    let claim = take(&a, "1").await;
    let examined = world.examine().await;
    assert!(
        is_proven(&examined) && examined.last_claim_at.is_some(),
        "{examined:#?}"
    );
    assert_eq!(limits(&examined), expected[1..]);
    assert_eq!(
        world.admin("select xmin from BASE_fence").await,
        installation,
        "installed again"
    );

    // A hold may last longer than `expectClaimsEvery`.
    world
        .admin("select setval('BASE_last_claim', 1, false)")
        .await;
    write(&a, &claim).await;
    assert!(world.examine().await.last_claim_at.is_some());
}

#[tokio::test]
async fn the_probes_find_each_defect() {
    let cases: [(Defects, Probe); 5] = [
        (&[NO_REFUSAL], Probe::StaleRefused),
        (&[NO_ADVISORY_LOCK], Probe::RaceRefused),
        (&[NO_LOCKING_READ], Probe::RaceRefused),
        (&[SWEEP_IGNORES_LOCK], Probe::RaceRefused),
        (&[ANY_CALLER_TAKES], Probe::ForeignClaimRefused),
    ];
    let mut without_tables = World::new().await.without_tables().await;
    let mut with_tables = World {
        has_keys: true,
        ..World::new().await
    };
    with_tables.spec["transactions"] = json!({});
    for (world, cases) in [
        (&mut without_tables, &cases[..]),
        (&mut with_tables, &cases[..1]),
    ] {
        for (defects, probe) in cases {
            world.defects = defects;
            let examined = world.examine().await;
            let outcome = examined
                .answers
                .as_ref()
                .and_then(|answers| answers.of(*probe));
            assert!(
                matches!(outcome, Some(Outcome::Failed(..))),
                "{defects:?}: {examined:#?}"
            );
        }
    }
}

/// Makes `fencedlock.enter` ignore this lock, and still check the canary's.
const SPARE_THIS_LOCK: &str = "do $$ begin execute replace(pg_get_functiondef('fencedlock.enter'::regproc), \
                               'continue when', 'continue when line like ''team/%'' or'); end $$";

#[tokio::test]
async fn an_altered_function_is_reported_and_repaired() {
    let world = installed(&[]).await;
    let of_lock = |sql: &str| {
        format!(
            "do $$ begin execute format('{sql}', fencedlock.function_of('team/writer', 'enter')); end $$"
        )
    };
    let mut repair = world.request(0);
    repair.repair = true;
    for sql in [
        SPARE_THIS_LOCK.to_owned(),
        "alter function fencedlock.enter immutable".to_owned(),
        "drop function fencedlock.take_checked".to_owned(),
        of_lock("drop function %s"),
        of_lock(
            "create or replace function %s(line text, is_locked boolean) returns void language sql as ''''",
        ),
    ] {
        world.admin(&sql).await;
        assert!(world.examine().await.guard_altered().is_some(), "{sql}");
        let repaired = world.boundary().examine_now(&repair).await.unwrap();
        assert!(is_proven(&repaired), "{sql}: {repaired:#?}");
    }
    // JDBC's strings would choose this one.
    world
        .admin("create function fencedlock.enter(varchar) returns void language sql as ''")
        .await;
    assert!(world.examine().await.guard_altered().is_some());
    let error = world
        .boundary()
        .examine_now(&repair)
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("altered or overloaded"), "{error}");
}

#[tokio::test]
async fn a_lock_without_keys_is_never_proven() {
    let world = World {
        has_keys: false,
        ..World::new().await.without_tables().await
    };
    let error = world.report().await.unwrap_err().to_string();
    assert!(
        error.contains("spec.postgres.transactions: the lock has no keys"),
        "{error}"
    );
    assert_eq!(
        world
            .admin("select to_regnamespace('fencedlock') is null")
            .await,
        "t"
    );
}

#[tokio::test]
async fn mode_observe_counts_and_delays_only_the_switch_to_enforce() {
    let mut world = World {
        mode: GuardMode::Observe,
        ..World::new().await.without_tables().await
    };
    world.examine().await;
    let (a, b) = (world.worker().await, world.worker().await);
    let old = take(&a, "1").await;
    begin(&a, &old).await;
    let [order, _, new] = world.race(take(&b, "1"), run(&a, "commit")).await;
    assert_eq!(
        [order, write(&b, &new).await, run(&b, WRITE).await],
        ["passes", "ok", "ok"]
    );
    assert_eq!(world.examine().await.refused, Some(0));
    run(&a, "begin read only").await;
    assert_eq!(
        [
            enter(&a, &old).await,
            run(&a, "commit").await,
            begin(&a, &old).await
        ],
        ["ok"; 3]
    );
    let examined = world.boundary().report(&world.request(1000)).await.unwrap();
    assert_eq!(examined.refused, Some(1));
    let writers: Vec<_> = examined
        .observed_writers
        .iter()
        .map(|writer| (&writer.role, &writer.target))
        .collect();
    assert_eq!(writers, [(&world.db.writer, &None)]);
    assert!(!limits(&examined).contains(&LimitName::NoClaimSeen));

    (world.mode, world.generation) = (GuardMode::Enforce, 2);
    let error = world.report().await.unwrap_err().to_string();
    assert!(
        error.contains("open transactions") && error.contains(&world.db.writer),
        "{error}"
    );
    assert_eq!(
        run(&a, "commit").await,
        "ok",
        "neither the recovery nor the switch terminated it"
    );
    assert!(is_proven(&world.examine().await));
    assert_eq!(write(&a, &old).await, "FL002");
}

#[tokio::test]
async fn a_claim_that_mode_observe_could_not_take_is_refused_later() {
    let mut world = World {
        mode: GuardMode::Observe,
        ..World::new().await.without_tables().await
    };
    world.declare("patience", json!("100ms")).await;
    let (a, b) = (world.worker().await, world.worker().await);
    run(&a, "begin").await;
    take(&a, "1").await;
    let not_taken = take(&b, "1").await;
    assert_eq!(
        [run(&a, "commit").await, write(&b, &not_taken).await],
        ["ok", "ok"]
    );
    world.mode = GuardMode::Enforce;
    world.declare("patience", json!("1m")).await;
    assert_eq!(write(&b, &not_taken).await, "FL002");
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn the_shared_functions_may_belong_to_another_role() {
        let mut world = World::with_keys().await;
        // As if another operator of an earlier version had been the first in this database.
        let give_away = "drop function fencedlock.enter, fencedlock.take_checked; create role OWNER_other login; \
                         alter function fencedlock.take_key owner to OWNER_other; alter function fencedlock.function_of owner to OWNER_other";
        world.admin(give_away).await;
        let examined = world.examine().await;
        assert!(is_proven(&examined), "{examined:#?}");
        let a = world.worker().await;
        assert!(take(&a, "1").await.starts_with("team/"));

        // Triggers do not depend on them, so the guard is not installed again and again.
        world
            .admin(&format!(
                "alter function fencedlock.enter owner to OWNER_other; {SPARE_THIS_LOCK}"
            ))
            .await;
        let installation = world.admin("select xmin from BASE_fence").await;
        assert!(is_proven(&world.examine().await));
        assert_eq!(
            world.admin("select xmin from BASE_fence").await,
            installation
        );
        (world.spec["transactions"], world.generation) = (json!({}), 2);
        let error = world.report().await.unwrap_err().to_string();
        assert!(error.contains("cannot restore it"), "{error}");

        world.admin("drop function fencedlock.enter").await;
        (world.spec["sharedTables"], world.spec["sharedWith"]) = (json!([]), json!([]));
        assert!(is_proven(&world.examine().await));
        world
            .admin("alter function fencedlock.enter owner to OWNER_other")
            .await;
        let bypass = world.examine().await.bypass().unwrap();
        assert!(bypass.contains("owns function enter"), "{bypass}");
    }
}

//! What a report says apart from the proof: the last claim, and whether a stalled owner can be terminated.

use std::time::Duration;

use fencedlock_core::api::GuardMode;
use fencedlock_store::{Activation, MovedBy};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{activate, claim, is_proven},
};
use fencedlock_testkit::eventually;
use futures::future::join_all;
use k8s_openapi::jiff::Timestamp;
use serde_json::json;

use super::world::{WRITE, World, begin, run, take, write};

/// Makes a worker the owner, and returns its claim.
async fn own(world: &World, epoch: u64) -> String {
    if world.has_keys {
        return take(&world.worker().await, "1").await;
    }
    activate(&world.boundary(), epoch, "a").await;
    claim(epoch, "a")
}

#[tokio::test]
async fn only_a_writer_roles_valid_claim_counts_as_the_last_claim() {
    let case = async |(mode, has_keys, is_shared): (GuardMode, bool, bool)| {
        let mut world = World {
            mode,
            has_keys,
            ..World::new().await
        };
        if !is_shared {
            world.spec = world.db.spec();
        }
        let last_claim = async || world.report().await.unwrap().last_claim_at;
        assert_eq!(last_claim().await, None);
        let (former, current) = (own(&world, 1).await, own(&world, 2).await);
        let (worker, web) = (world.worker().await, world.web().await);
        for (client, claim) in [
            (&worker, &*former),
            (&worker, ""),
            (&web, ""),
            (&web, &current),
            (&world.db.admin, &current),
        ] {
            write(client, claim).await;
        }
        world.examine().await;
        assert_eq!(
            last_claim().await,
            None,
            "{mode:?}, keys: {has_keys}, shared: {is_shared}"
        );

        // A record from a clock that was ahead says nothing, and the next claim replaces it.
        world
            .admin("select setval('BASE_last_claim', 100000000000)")
            .await;
        assert_eq!(last_claim().await, None);
        let before = Timestamp::now() - Duration::from_secs(1);
        assert_eq!(write(&worker, &current).await, "ok");
        let seen = last_claim().await.unwrap();
        assert!(
            (before..Timestamp::now()).contains(&seen),
            "{before} {seen}"
        );

        // The second writer records its claim while the first one's transaction is open.
        for (client, id) in [(&worker, 8), (&world.worker().await, 9)] {
            world.admin("select setval('BASE_last_claim', 1)").await;
            let insert = format!("set local lock_timeout = '2s'; insert into t values ({id})");
            assert_eq!(begin(client, &current, &insert).await, "ok");
            assert_ne!(
                world
                    .admin("select pg_sequence_last_value('BASE_last_claim')")
                    .await,
                "1"
            );
        }
    };
    let (enforce, observe) = (GuardMode::Enforce, GuardMode::Observe);
    let cases = [
        (enforce, false, false),
        (enforce, false, true),
        (enforce, true, true),
        (observe, false, true),
        (observe, true, true),
    ];
    join_all(cases.map(case)).await;
}

#[tokio::test]
async fn takes_terminate_with_the_privileges_of_the_role_that_installed_them() {
    for (has_keys, function) in [(true, "take_key"), (false, "take")] {
        let world = World {
            has_keys,
            ..World::new().await
        };
        let mut request = world.request(0);
        request.moved_by = MovedBy::Owners {
            floor: 0,
            newest: None,
        };
        let obstacle = async || {
            world
                .boundary()
                .report(&request)
                .await
                .unwrap()
                .cannot_terminate()
        };
        assert_eq!(obstacle().await, None);
        let name = format!(
            "select oid::regproc from pg_proc where proname ~ '[_:]{function}$' and prosecdef and prosrc !~ 'canary'"
        );
        world
            .admin(&format!(
                "alter function {} owner to OWNER",
                world.admin(&name).await
            ))
            .await;
        let obstacle = obstacle().await.unwrap();
        assert!(
            obstacle.starts_with(&format!("takes run as role {:?}", world.db.owner)),
            "{obstacle}"
        );
    }
}

mod extended {
    use super::*;

    /// The master user of Amazon RDS and Aurora is no superuser, and can grant `pg_monitor` and `pg_signal_backend`.
    #[tokio::test]
    async fn a_stalled_owner_that_cannot_be_terminated_is_reported_until_the_master_user_grants_it()
    {
        let case = async |has_keys: bool| {
            let mut world = World {
                has_keys,
                ..World::new().await
            };
            world
                .admin(
                    "revoke pg_read_all_stats, pg_signal_backend from OPERATOR; create role APP_master createdb \
                     createrole; grant pg_monitor, pg_signal_backend to APP_master with admin option",
                )
                .await;
            let report = world.report().await.unwrap();
            assert_eq!(
                report.cannot_terminate(),
                None,
                "a member of the writer role may terminate its sessions"
            );

            world
                .admin("create role APP_login login password 'APP_login' in role APP")
                .await;
            let report = world.report().await.unwrap();
            let remedy = format!("GRANT pg_signal_backend TO \"{}\"", world.db.operator);
            assert!(
                report
                    .cannot_terminate()
                    .as_ref()
                    .is_some_and(|text| text.contains(&remedy)),
                "{report:#?}"
            );
            assert!(is_proven(&report), "{report:#?}");

            world.spec["patience"] = json!("200ms");
            world.generation += 1;
            // A canary's race can outlast this patience on a busy machine, so the proof's result is ignored.
            drop(world.report().await);
            let stalled = world
                .db
                .session(&format!("{}_login", world.db.writer))
                .await;
            assert_eq!(begin(&stalled, &own(&world, 1).await, WRITE).await, "ok");
            let boundary = world.boundary();
            let takes_over = async || {
                if has_keys {
                    return take(&world.worker().await, "1").await.starts_with("team/");
                }
                activate(&boundary, 2, "b").await == Activation::Activated
            };
            assert!(!takes_over().await && !takes_over().await);

            world
                .admin(
                    "set role APP_master; grant pg_monitor, pg_signal_backend to OPERATOR; reset role",
                )
                .await;
            eventually("the takeover", takes_over).await;
            assert_ne!(run(&stalled, "select 1").await, "1");
            world.spec["patience"] = json!("1m");
            world.generation += 1;
            assert_eq!(world.report().await.unwrap().cannot_terminate(), None);
        };
        tokio::join!(case(false), case(true));
    }
}

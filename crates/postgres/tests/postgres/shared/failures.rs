//! The application's writes survive changes to its tables and to the operator's login. A guard that cannot run is
//! reported and repaired.

use fencedlock_core::api::GuardMode;
use fencedlock_store::{ExamineError, ExamineRequest};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Server, is_proven},
};

use super::{
    opening::{Guarded, KINDS, Kind},
    world::{attempt, run, write},
};
use crate::changes::Follower;

const MODES: [GuardMode; 2] = [GuardMode::Observe, GuardMode::Enforce];

/// Installs a guard, and returns the claims of a former owner and of the current one.
async fn with_owners(kind: Kind, mode: GuardMode) -> (Guarded, [String; 2]) {
    let mut guarded = Guarded::declare(Server::shared(), kind).await;
    guarded.world.mode = mode;
    guarded
        .boundary("uid")
        .examine_now(&guarded.request())
        .await
        .unwrap();
    let claims = [guarded.take_over(1).await, guarded.take_over(2).await];
    (guarded, claims)
}

#[tokio::test]
async fn writes_survive_a_renamed_table_and_a_restricted_replaced_or_dropped_operator() {
    for (kind, mode) in KINDS
        .into_iter()
        .flat_map(|kind| MODES.map(|mode| (kind, mode)))
    {
        let (mut guarded, [former, owner]) = with_owners(kind, mode).await;
        let worker = guarded.world.worker().await;
        let refusal = if mode == GuardMode::Enforce {
            "FL002"
        } else {
            "ok"
        };
        guarded.world.admin("alter table t rename to renamed").await;
        for change in [
            "",
            "alter role OPERATOR nologin password null; revoke OWNER, APP, WEB, pg_signal_backend from OPERATOR; \
             revoke all on database DATABASE from OPERATOR",
            "alter role OPERATOR rename to OPERATOR_old",
            "create role OPERATOR_new login password 'OPERATOR_new' in role OWNER, APP, WEB, pg_signal_backend; \
             reassign owned by OPERATOR_old to OPERATOR_new; drop owned by OPERATOR_old; drop role OPERATOR_old",
        ] {
            guarded.world.admin(change).await;
            let sql = "update renamed set v = v";
            // A new session has not compiled the guard yet.
            for client in [&worker, &guarded.world.worker().await] {
                let results = [
                    attempt(client, &owner, sql).await,
                    attempt(client, &former, sql).await,
                ];
                assert_eq!(results, ["ok", refusal], "{kind:?}, {mode:?}: {change}");
            }
        }
        guarded.world.admin("alter table renamed rename to t").await;
        guarded.world.db.operator += "_new";
        let examined = guarded
            .boundary("uid")
            .examine_now(&guarded.request())
            .await
            .unwrap();
        assert_eq!(
            (is_proven(&examined), &examined.guard_altered()),
            (mode == GuardMode::Enforce, &None)
        );
        assert_eq!(write(&worker, &owner).await, "ok");
    }
}

#[tokio::test]
async fn a_guard_that_cannot_run_is_reported_and_repaired() {
    for (kind, mode) in [
        (Kind::Lease, MODES[0]),
        (Kind::Lease, MODES[1]),
        (Kind::Keys, MODES[1]),
    ] {
        let (guarded, [_, owner]) = with_owners(kind, mode).await;
        let (boundary, is_enforcing) = (guarded.boundary("uid"), mode == GuardMode::Enforce);
        for (change, failure) in [
            (
                "revoke all on all sequences in schema fencedlock from OPERATOR; revoke all on all tables in schema \
                 fencedlock from OPERATOR; revoke all on all functions in schema fencedlock from OPERATOR",
                "42501",
            ),
            ("drop sequence BASE_last_claim", "42P01"),
        ] {
            let case = format!("{kind:?}, {mode:?}: {change}");
            guarded.world.admin(change).await;
            let worker = guarded.world.worker().await;
            assert_eq!(
                write(&worker, &owner).await,
                if is_enforcing { failure } else { "ok" },
                "{case}"
            );

            let finding = boundary
                .examine_now(&guarded.request())
                .await
                .unwrap()
                .guard_altered()
                .expect(&case);
            assert!(
                finding.contains(if is_enforcing {
                    "are failing"
                } else {
                    "counts no writes"
                }),
                "{finding}"
            );
            let repaired = boundary
                .examine_now(&ExamineRequest {
                    repair: true,
                    ..guarded.request()
                })
                .await
                .unwrap();
            assert_eq!(
                (is_proven(&repaired), &repaired.guard_altered()),
                (is_enforcing, &None),
                "{repaired:#?}"
            );
            assert_eq!(write(&worker, &owner).await, "ok", "{case}");
        }
    }
}

#[tokio::test]
async fn a_dropped_sequence_of_keys_is_reported_and_epochs_continue() {
    let (guarded, _) = with_owners(Kind::Keys, GuardMode::Enforce).await;
    let boundary = guarded.boundary("uid");
    for (sequence, next) in [("epoch", 3), ("floor", 4)] {
        guarded
            .world
            .admin(&format!("drop sequence BASE_{sequence}"))
            .await;
        let finding = boundary
            .examine_now(&guarded.request())
            .await
            .unwrap()
            .guard_altered()
            .expect(sequence);
        assert!(finding.contains("takeovers are failing"), "{finding}");
        let repaired = boundary
            .examine_now(&ExamineRequest {
                repair: true,
                ..guarded.request()
            })
            .await
            .unwrap();
        assert!(is_proven(&repaired), "{repaired:#?}");
        let claim = guarded.take_over(next).await;
        assert!(
            claim.starts_with(&format!("team/writer={next}@")),
            "{claim}"
        );
    }
}

#[tokio::test]
async fn a_privilege_that_the_operator_may_not_grant_is_noticed_and_named() {
    let guarded = Guarded::declare(Server::shared(), Kind::Lease).await;
    let world = &guarded.world;
    world
        .admin("grant create on database DATABASE to OWNER")
        .await;
    world
        .db
        .admin
        .batch_execute(&format!(
            "set role {}; {} reset role",
            world.db.owner,
            guarded.script()
        ))
        .await
        .unwrap();
    world.admin("revoke OWNER from OPERATOR").await;
    let owner = guarded.take_over(1).await;
    guarded.prove("uid").await;
    let mut follower = Follower::settled(&guarded.boundary("uid")).await;
    assert!(follower.is_quiet());

    world
        .admin("revoke all on schema fencedlock from OWNER")
        .await;
    let worker = world.worker().await;
    assert_eq!(write(&worker, &owner).await, "42501");
    follower.expect_change("the lost privilege").await;
    let Err(ExamineError::VoidsProof(cause)) =
        guarded.boundary("uid").report(&guarded.request()).await
    else {
        panic!("the proof must be void");
    };
    let cause = cause.to_string();
    assert!(
        cause.contains("writes to the guarded tables are failing"),
        "{cause}"
    );
    world.admin(cause.split_once("run: ").unwrap().1).await;
    assert_eq!(write(&worker, &owner).await, "ok");

    // Nor may it create a missing object, so the finding outlasts the attempt.
    world.admin("drop sequence BASE_last_claim").await;
    let report = guarded
        .boundary("uid")
        .report(&ExamineRequest {
            repair: true,
            ..guarded.request()
        })
        .await;
    let report = format!("{report:?}");
    assert!(
        report.contains("are failing") && report.contains("guard print"),
        "{report}"
    );
}

#[tokio::test]
async fn a_counted_write_keeps_the_last_value_of_the_applications_sequence() {
    let (guarded, _) = with_owners(Kind::Lease, GuardMode::Observe).await;
    guarded
        .world
        .admin("create sequence ids start 700; grant usage on sequence ids to APP")
        .await;
    let worker = guarded.world.worker().await;
    worker
        .batch_execute("select nextval('ids'); update t set v = v")
        .await
        .unwrap();
    assert_eq!(run(&worker, "select lastval()").await, "700");
    assert_eq!(
        guarded
            .boundary("uid")
            .examine_now(&guarded.request())
            .await
            .unwrap()
            .refused,
        Some(1)
    );
}

/// Mode Observe counts in sequences, and logs each writer once.
#[tokio::test]
async fn writes_that_alternate_between_tables_do_not_grow_the_log() {
    let mut guarded = Guarded::declare(Server::shared(), Kind::Lease).await;
    guarded.world.db.create_table("u", "(id int)").await;
    (guarded.world.spec, guarded.world.mode) =
        (guarded.world.db.spec_of(&["t", "u"]), GuardMode::Observe);
    let boundary = guarded.boundary("uid");
    boundary.examine_now(&guarded.request()).await.unwrap();
    let worker = guarded.world.worker().await;
    for _ in 0..50 {
        worker
            .batch_execute("update t set v = v; delete from u")
            .await
            .unwrap();
    }
    assert_eq!(
        boundary
            .examine_now(&guarded.request())
            .await
            .unwrap()
            .refused,
        Some(100)
    );
    assert_eq!(
        guarded.world.admin("select count(*) from BASE_seen").await,
        "1"
    );
}

//! The Rust worker library against the table of protocol cases that all languages run, with fencing off, and its
//! test helper. It never sees the text of a statement, so the table's `statements` and `writes` do not apply.

use std::{env, panic::catch_unwind, process::Command, thread};

use fencedlock_client::postgres::{Fence, FenceError, revoke, testing::lose_ownership};
use fencedlock_core::api::GuardMode;
use fencedlock_test_servers::postgres::connect;
use serde_json::Value;

use super::{
    library::{NAME, Scripted, Token, write},
    world::{World, take},
};

const URL_VARIABLE: &str = "FENCEDLOCK_TEST_WORKER_URL";
const NO_GUARD_REMEDY: &str = ", or an outdated one: call fencedlock::postgres::install, or apply its WriteBoundary \
                               with a current operator, and wait for GuardInstalled";

fn table() -> Value {
    serde_json::from_str(include_str!("../../../../../tests/clients/protocol.json")).unwrap()
}

fn cases(pointer: &str) -> Vec<Value> {
    table()
        .pointer(pointer)
        .unwrap()
        .as_array()
        .unwrap()
        .clone()
}

fn message(name: &str) -> String {
    table()["messages"][name]
        .as_str()
        .unwrap()
        .replace("{lock}", NAME)
}

/// Runs the calling test again as a worker process, because a test cannot change its own environment. Returns its
/// standard error, which has the lines of [`act_as_worker`].
fn worker(world: &World, variables: &[(&str, &str)]) -> String {
    let mut command = Command::new(env::current_exe().unwrap());
    command.args(["--exact", thread::current().name().unwrap(), "--nocapture"]);
    let url = world.db.url(&world.db.writer);
    let output = command
        .env(URL_VARIABLE, url)
        .envs(variables.iter().copied())
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

/// Holds a lock, an ordered lock and a busy lock, and prints each outcome.
async fn act_as_worker(url: &str) {
    let mut db = connect(url).await;
    let mut lock = Scripted::default();
    let fence = match Fence::hold(&mut db, NAME, "1", &mut lock).await {
        Ok(fence) => fence,
        Err(error) => return eprintln!("acquired {}: {error}", lock.acquired),
    };
    eprintln!("acquired {} with claim {:?}", lock.acquired, fence.claim());
    fence.extend(&mut db).await.unwrap();
    let transaction = fence.transaction(&mut db).await.unwrap();
    let sent = transaction
        .query_one("select current_setting('fencedlock.claim', true)", &[])
        .await
        .unwrap();
    eprintln!("sent {:?}", sent.get::<_, Option<&str>>(0));
    drop(transaction);
    write(&fence, &mut db).await.unwrap();
    revoke(&mut db, NAME, "1").await.unwrap();
    write(&Fence::from_claim(fence.claim()), &mut db)
        .await
        .unwrap();
    fence.end(&mut db, Ok::<_, FenceError>(())).await.unwrap();
    let ordered = Fence::hold_ordered(&mut db, NAME, "a", &mut Token(7))
        .await
        .unwrap();
    assert_eq!(ordered.claim(), "");
    let busy = Fence::hold(
        &mut db,
        NAME,
        "1",
        &mut Scripted {
            is_busy: true,
            ..Scripted::default()
        },
    )
    .await;
    assert!(matches!(busy, Err(FenceError::NotAcquired)), "{busy:?}");
    let _loss = lose_ownership(NAME, None);
    eprintln!("{}", write(&fence, &mut db).await.unwrap_err());
}

#[tokio::test]
async fn fencing_is_off_only_on_request_and_never_under_an_enforcing_guard() {
    if let Ok(url) = env::var(URL_VARIABLE) {
        return act_as_worker(&url).await;
    }
    let mut world = World {
        has_keys: true,
        mode: GuardMode::Observe,
        ..World::new().await
    };
    let warning = format!("fencedlock: warning: {}\n", message("off_warning"));
    let skipped = |sent: &str| {
        format!(
            "{warning}acquired 1 with claim \"\"\nsent {sent}\n{}\n",
            message("simulated_loss")
        )
    };
    for case in cases("/settings") {
        let value = case["value"].as_str().unwrap();
        let expected = match case["fencing"].as_str().unwrap() {
            "off" => skipped("None"),
            "on" => format!("acquired 0: {}{NO_GUARD_REMEDY}\n", message("no_guard")),
            _ => format!(
                "acquired 0: {}\n",
                message("invalid_setting").replace("{value}", value)
            ),
        };
        assert_eq!(worker(&world, &[("FENCEDLOCK_FENCING", value)]), expected);
    }

    let off = ("FENCEDLOCK_FENCING", "off");
    world.examine().await;
    assert_eq!(worker(&world, &[off]), skipped("None"));
    let claim = take(&world.worker().await, "2").await;
    assert_eq!(
        worker(&world, &[off, ("FENCEDLOCK_CLAIM", &claim)]),
        skipped(&format!("Some({claim:?})"))
    );

    (world.mode, world.generation) = (GuardMode::Enforce, 2);
    world.examine().await;
    let refusal = message("off_refused");
    let (without_frameworks, _) = refusal.split_once(" or the framework's").unwrap();
    assert_eq!(
        worker(&world, &[off]),
        format!("{warning}acquired 0: {without_frameworks}\n")
    );
}

#[tokio::test]
async fn holds_that_fence_nothing_warn_once() {
    if let Ok(url) = env::var(URL_VARIABLE) {
        let mut db = connect(&url).await;
        for is_used in [true, false, false] {
            let fence = Fence::hold(&mut db, NAME, "1", &mut Scripted::default())
                .await
                .unwrap();
            if is_used {
                write(&fence, &mut db).await.unwrap();
            }
            drop(fence);
            eprintln!("ended");
        }
        return;
    }
    let output = worker(&World::with_keys().await, &[]);
    let lines: Vec<_> = output
        .lines()
        .map(|line| line.split(". ").next().unwrap())
        .collect();
    let warning = format!("fencedlock: no statement was checked in the hold of {NAME}");
    assert_eq!(lines, ["ended", &warning, "ended", "ended"]);
}

#[test]
fn the_question_for_off_mode_is_that_of_the_table() {
    let lines = cases("/may_skip_fence/postgres/0");
    let own: Vec<_> = include_str!("../../../../client/src/postgres/may_skip_fence.sql")
        .lines()
        .collect();
    assert_eq!(lines, own);
}

#[tokio::test]
async fn claims_arrive_unchanged_and_only_a_refusal_is_lost_ownership() {
    let mut db = World::new().await.worker().await;
    for claim in cases("/claims") {
        let transaction = Fence::from_claim(claim.as_str().unwrap())
            .transaction(&mut db)
            .await
            .unwrap();
        let row = transaction
            .query_one("select current_setting('fencedlock.claim')", &[])
            .await
            .unwrap();
        assert_eq!(claim, row.get::<_, &str>(0));
    }
    for text in cases("/invalid_claims") {
        let result = write(&Fence::from_claim(text.as_str().unwrap()), &mut db).await;
        assert!(
            matches!(result, Err(FenceError::InvalidClaim(_))),
            "{text}: {result:?}"
        );
    }
    for case in cases("/errors/postgres") {
        let raise = format!(
            "do $$ begin raise sqlstate '{}'; end $$",
            case["sqlstate"].as_str().unwrap()
        );
        let error = FenceError::from(db.batch_execute(&raise).await.unwrap_err());
        assert_eq!(
            matches!(error, FenceError::LostOwnership(_)),
            case["outcome"] == "lost",
            "{case}"
        );
    }
}

#[tokio::test]
async fn a_simulated_loss_hits_one_hold_of_its_key_for_good() {
    let world = World::with_keys().await;
    let mut db = world.worker().await;
    let other = Fence::hold(&mut db, NAME, "spared", &mut Scripted::default())
        .await
        .unwrap();
    let first = Fence::hold(&mut db, NAME, "lost", &mut Scripted::default())
        .await
        .unwrap();
    let loss = lose_ownership(NAME, Some("lost"));
    write(&other, &mut db).await.unwrap();
    assert_eq!(
        write(&first.clone(), &mut db)
            .await
            .unwrap_err()
            .to_string(),
        message("simulated_loss")
    );
    let ended = first.end(&mut db, Ok(())).await;
    let retry = Fence::hold(&mut db, NAME, "lost", &mut Scripted::default())
        .await
        .unwrap();
    write(&retry, &mut db).await.unwrap();
    drop(loss);
    for refused in [
        write(&first, &mut db).await,
        first.extend(&mut db).await,
        ended,
    ] {
        assert!(
            matches!(&refused, Err(FenceError::LostOwnership(text)) if *text == message("simulated_loss"))
        );
    }

    let unused = catch_unwind(|| drop(lose_ownership(NAME, Some("unused")))).unwrap_err();
    assert_eq!(unused.downcast_ref(), Some(&message("unused_loss")));
}

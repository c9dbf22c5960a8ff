//! Workers without any mutual exclusion increment counters through PgBouncer, beside a web writer and a sweep.
//! Whatever the lock service does, a worker that reads after its take loses no update.

use fencedlock_testkit::eventually;
use futures::future::join_all;

use super::world::{Defects, World, begin, run, take};
use crate::clients::Pooler;

const WORKERS: usize = 4;
const ROUNDS: usize = 60;

/// Returns the number of committed increments that the counters lack.
async fn lost_updates(defects: Defects) -> usize {
    let world = World {
        has_keys: true,
        defects,
        ..World::new().await
    };
    world
        .admin("update t set v = '0'; insert into t values (3, '0')")
        .await;
    world.examine().await;
    let pool = Pooler::for_roles(&world.db, &[&world.db.writer, &world.web], WORKERS - 1, "");
    let work = async |_| {
        let client = pool.client(&world.db, &world.db.writer).await;
        let mut committed = 0;
        for round in 0..ROUNDS {
            let key = (1 + round % 2).to_string();
            let claim = take(&client, &key).await;
            if claim == "FL004" {
                continue;
            }
            assert!(claim.starts_with("team/"), "{claim}");
            let value: usize = run(&client, &format!("select v from t where id = {key}"))
                .await
                .parse()
                .unwrap();
            let result = begin(
                &client,
                &claim,
                &format!("update t set v = {} where id = {key}", value + 1),
            )
            .await;
            assert!(["ok", "FL002"].contains(&result.as_str()), "{result}");
            assert_eq!(run(&client, "commit").await, "ok");
            committed += usize::from(result == "ok");
        }
        committed
    };
    let others = async {
        let web = pool.client(&world.db, &world.web).await;
        for _ in 0..ROUNDS {
            assert_eq!(run(&web, "update t set v = v where id = 3").await, "ok");
            world.admin("select BASE_sweep('0', 1)").await;
        }
    };
    let (committed, ()) = futures::join!(join_all((0..WORKERS).map(work)), others);
    let committed: usize = committed.into_iter().sum();
    assert!(committed > 0);
    committed
        - world
            .admin("select sum(v::int) from t")
            .await
            .parse::<usize>()
            .unwrap()
}

#[tokio::test]
async fn no_update_is_lost() {
    assert_eq!(lost_updates(&[]).await, 0);
}

#[tokio::test]
async fn updates_are_lost_if_former_claims_are_admitted() {
    let admit_all: Defects = &[(
        "if not found then\n      perform @schema@.@judge@(line",
        "if false then\n      perform (line",
    )];
    let is_lost = async || {
        if lost_updates(admit_all).await > 0 {
            Ok(())
        } else {
            Err("none")
        }
    };
    eventually("an update to be lost", is_lost).await;
}

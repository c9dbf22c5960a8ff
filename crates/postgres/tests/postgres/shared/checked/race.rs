//! Workers without any mutual exclusion increment counters through PgBouncer, beside a sweep. Each has its own rows, so
//! only the guard keeps two transactions of one key apart.

use fencedlock_testkit::eventually;
use futures::future::join_all;

use super::{NO_ADVISORY_LOCK, NO_LOCKING_READ, direct_check, installed, shared_check, take};
use crate::{
    clients::Pooler,
    shared::{
        keys::LEVELS,
        world::{World, run},
    },
};

const WORKERS: usize = 4;
const ROUNDS: usize = 40;

/// Returns the number of committed increments that repeat a value.
async fn lost_updates(world: &World, pool: &Pooler, level: &str) -> usize {
    world.admin("drop table if exists log; create table log (n int); insert into log values (0); grant all on log to APP").await;
    let work = async |worker: usize| {
        let check = [direct_check, shared_check][worker % 2];
        let client = pool.client(&world.db, &world.db.writer).await;
        for _ in 0..ROUNDS {
            let claim = take(&client, "1").await;
            if claim == "FL004" {
                continue;
            }
            assert!(claim.starts_with("team/"), "{claim}");
            // The read is a transaction of its own, so not even SERIALIZABLE notices that it is outdated.
            let next: usize = run(&client, "select max(n) + 1 from log")
                .await
                .parse()
                .unwrap();
            let begin = format!("begin isolation level {level}; {}", check(&claim));
            let result = run(&client, &begin).await;
            assert!(
                ["ok", "FL002", "40001"].contains(&result.as_str()),
                "{result}"
            );
            if result == "ok" {
                assert_eq!(
                    run(&client, &format!("insert into log values ({next})")).await,
                    "ok"
                );
            }
            assert_eq!(run(&client, "commit").await, "ok");
        }
    };
    let sweep = async {
        for _ in 0..ROUNDS {
            world.admin("select BASE_sweep('0', 1)").await;
        }
    };
    futures::join!(join_all((0..WORKERS).map(work)), sweep);
    assert_ne!(world.admin("select max(n) from log").await, "0");
    world
        .admin("select count(*) - count(distinct n) from log")
        .await
        .parse()
        .unwrap()
}

fn pool(world: &World) -> Pooler {
    Pooler::for_roles(&world.db, &[&world.db.writer], WORKERS - 1, "")
}

#[tokio::test]
async fn no_update_is_lost_at_any_isolation_level() {
    let world = installed(&[]).await;
    let pool = pool(&world);
    for level in LEVELS {
        assert_eq!(lost_updates(&world, &pool, level).await, 0, "{level}");
    }
    let left = "select count(*) from pg_locks join pg_stat_activity using (pid) where locktype = 'advisory' and usename = 'APP'";
    assert_eq!(
        world.admin(left).await,
        "0",
        "no lock stays on a pooled connection"
    );
}

#[tokio::test]
async fn updates_are_lost_at_each_level_without_its_rule() {
    let world = installed(&[NO_ADVISORY_LOCK, NO_LOCKING_READ]).await;
    let pool = pool(&world);
    for level in LEVELS {
        let is_lost = async || {
            if lost_updates(&world, &pool, level).await > 0 {
                Ok(())
            } else {
                Err(level)
            }
        };
        eventually("an update to be lost", is_lost).await;
    }
}

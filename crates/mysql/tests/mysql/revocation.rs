//! Closing a fence: its cost, and its independence of the proof.

use fencedlock_mysql::MySql;
use fencedlock_store::{Activation, Backend, ExamineRequest, MovedBy, Recovery};
use fencedlock_test_servers::{BackendExt, mysql::*};

fn with_floor(floor: u64) -> ExamineRequest {
    ExamineRequest {
        moved_by: MovedBy::Owners {
            floor,
            newest: None,
        },
        ..known()
    }
}

/// Replaces the keys of `team/a` with this many that have a claim. One in `expiring` is past its retention.
fn fill(server: &Server, count: u32, expiring: u32) {
    server.sql(&format!(
        "delete from fencedlock.key_fences; insert into fencedlock.key_fences (guard, key_hash, epoch, claim, taken_at) \
         with recursive n (i) as (select 0 union all select i + 1 from n where i < 199), \
         numbers as (select a.i * 200 + b.i as i from n a join n b) \
         select id, unhex(sha2(i, 256)), 1, i, utc_timestamp() - interval (i % {expiring} = 0) year \
         from numbers join fencedlock.guards on key_lock = 'team/a' where i < {count}"
    ));
}

fn rows_read(server: &Server) -> u64 {
    let counters = server.sql("show global status like 'Handler_read%'");
    let values = counters.lines().filter_map(|line| line.split_once('\t'));
    values.map(|(_, value)| value.parse::<u64>().unwrap()).sum()
}

/// How many times more rows a recovery reads for ten times the keys.
async fn growth_of_recovery(server: &Server, backend: &MySql, first_floor: u64) -> u64 {
    let mut costs = Vec::new();
    for (count, floor) in [(3_000, first_floor), (30_000, 2 * first_floor)] {
        fill(server, count, count);
        let before = rows_read(server);
        assert_eq!(backend.recover(floor).await.unwrap(), Recovery::Done);
        costs.push(rows_read(server) - before);
        assert_eq!(
            server.sql("select count(claim) from fencedlock.key_fences"),
            "0"
        );
    }
    costs[1] / costs[0]
}

#[tokio::test]
async fn revoking_ten_times_the_keys_reads_ten_times_the_rows() {
    let server = Server::new();
    let backend = server.enforcing().with_database_epochs(Some(true));
    prove(&backend).await;

    let growth = growth_of_recovery(&server, &backend, 10_000_000).await;
    assert!(growth <= 11, "{growth}");

    let restarting = backend.with_defect("key_hash >= ", "x'ffff' > ");
    let growth = growth_of_recovery(&server, &restarting, 40_000_000).await;
    assert!(growth > 20, "{growth}");
}

#[tokio::test]
async fn a_sweep_reads_each_key_that_stays_only_once() {
    const KEYS: u32 = 30_000;
    let server = Server::new();
    let backend = server.enforcing().with_database_epochs(Some(true));
    prove(&backend).await;

    let mut costs = Vec::new();
    for expiring in [KEYS, 5] {
        fill(&server, KEYS, expiring);
        let before = rows_read(&server);
        prove(&backend).await;
        costs.push(rows_read(&server) - before);
    }

    // Six searches from the start would read the keys that stay two and a half times more.
    assert!(costs[1] < costs[0] + 3 * u64::from(KEYS) / 2, "{costs:?}");
}

#[tokio::test]
async fn a_floor_and_a_recovery_take_effect_beside_other_faults() {
    let server = Server::new();
    let backend = server.enforcing().with_database_epochs(Some(true));
    prove(&backend).await;
    let mut worker = server.session("worker").await;

    let mut floor = 0;
    for fault in [
        "revoke select on mysql.* from fencedlock",
        "drop user web, admin",
        "revoke trigger on app.* from fencedlock",
    ] {
        server.sql(fault);
        for is_recovery in [false, true] {
            let claim = worker.take("team/a", "k").await;
            worker.claim(&claim).await;

            floor += 10_000_000;
            if is_recovery {
                assert_eq!(backend.recover(floor).await.unwrap(), Recovery::Done);
            } else {
                let report = backend.report(&with_floor(floor)).await;
                assert!(!report.is_ok_and(|report| is_proven(&report)), "{fault}");
            }

            assert_eq!(worker.code(INSERT).await, NOT_OWNER, "{fault}");
            let fence = backend.observe().await.unwrap().fence.unwrap();
            assert!(fence.epoch.get() >= floor, "{fault}");
        }
    }
}

#[tokio::test]
async fn a_proof_that_ends_early_reports_a_fence_that_is_behind() {
    let server = Server::new();
    let backend = server.enforcing();
    assert_eq!(activate(&backend, 1).await, Activation::Activated);
    server.sql("revoke select on mysql.* from fencedlock");

    let request = ExamineRequest {
        owner: Some(owner(2)),
        ..known()
    };
    let report = backend.report(&request).await.unwrap();
    assert!(!is_proven(&report));
    assert_eq!(report.fence.unwrap().epoch.get(), 1);
}

#[tokio::test]
async fn a_takeover_closes_the_fence_although_the_catalogue_is_hidden() {
    let server = Server::new();
    let backend = server.enforcing();
    activate(&backend, 1).await;
    server.sql("revoke select on mysql.* from fencedlock");

    // MariaDB's routines are in that schema, so the activation cannot tell whether the guard is complete.
    drop(backend.activate_now(&owner(2)).await);
    assert_eq!(server.worker(1).await.code(INSERT).await, NOT_OWNER);
}

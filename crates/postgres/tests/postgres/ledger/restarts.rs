//! The ledger after a restart or a promotion of its server.

use fencedlock_core::api::LimitName;
use fencedlock_test_servers::postgres::{Server, until};

use super::*;
use crate::shared::world::limits;

#[tokio::test]
async fn a_step_waits_until_its_owner_is_admitted_again() {
    let fixture = Fixture::open().await;
    let (mut worker, provider) = (fixture.worker(1, "a").await, Provider::new(Kind::NoKeys));
    let base = trigger("team", "db", "writer").replacen('_', ".", 1);
    text(
        &fixture.db.admin,
        &format!("select setval('{base}_incarnation', 0)"),
    )
    .await;

    let readmit = async {
        let was_refused = "select count(*) from pg_stat_activity where datname = current_database() and usename like 'app%' and query = 'ROLLBACK'";
        until(&fixture.db.admin, was_refused, "1").await;
        assert_eq!(provider.charged("invoice"), 0);
        activate(&fixture.boundary, 1, "a").await
    };
    tokio::join!(worker.charges(&provider, "invoice"), readmit);
    assert_eq!(provider.charged("invoice"), 1);
}

#[tokio::test]
async fn an_asynchronous_standby_is_a_limit_only_for_a_lock_with_a_ledger() {
    let server = Server::start("ledger-standby", &[]);
    let db = Db::on(&server).await;
    let boundary = db.fenced(1, "a").await;
    server.command(&format!("standby {}", server.dir.join("standby").display()));
    until(
        &db.admin,
        "select count(*) from pg_stat_replication where replay_lsn is not null",
        "1",
    )
    .await;

    for (lock, expected) in [
        ("another", &[][..]),
        ("writer", &[LimitName::FailoverMayForget]),
    ] {
        let roles = Roles {
            writers: &[],
            settlers: &[],
            readers: &[],
        };
        let ledger = LedgerLocation::new("public", lock, "team", lock).unwrap();
        db.admin
            .batch_execute(&ledger.script(&roles, None))
            .await
            .unwrap();
        assert_eq!(limits(&examine(&boundary).await), expected, "{lock}");
    }
}

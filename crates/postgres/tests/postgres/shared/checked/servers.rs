//! A standby, and a prepared transaction that outlasts a crash.

use fencedlock_test_servers::postgres::{Server, connect, until};

use super::{begin, enter, take};
use crate::shared::{
    keys::{SWEEP, be_impatient},
    world::{World, run},
};

#[tokio::test]
async fn a_lagging_standby_refuses_no_owner_and_a_prepared_transaction_keeps_its_key() {
    let server = Server::start("checked", &["max_prepared_transactions=1"]);
    let mut world = World::on(&server).await.without_tables().await;
    be_impatient(&mut world).await;
    let ready = server.command(&format!("standby {}", server.dir.join("standby").display()));
    let on_standby = |role| {
        world.db.url(role).replace(
            &format!(":{}/", server.port),
            &format!(":{}/", &ready["ready ".len()..]),
        )
    };
    let standby = connect(&on_standby("postgres")).await;
    run(&standby, "select pg_wal_replay_pause()").await;
    until(&standby, "select pg_get_wal_replay_pause_state()", "paused").await;
    let a = world.worker().await;
    let claim = take(&a, "1").await;
    assert_eq!(
        enter(&connect(&on_standby(&world.db.writer)).await, &claim).await,
        "ok"
    );

    assert_eq!(
        [
            begin(&a, &claim).await,
            run(&a, "prepare transaction 'p'").await
        ],
        ["ok", "ok"]
    );
    server.command("crash");
    world.db.admin = world.db.session("postgres").await;
    let b = world.worker().await;
    assert_eq!(
        [world.admin(SWEEP).await, take(&b, "1").await],
        ["0", "55P03"]
    );
    assert_eq!(run(&b, "commit prepared 'p'").await, "ok");
    assert!(take(&b, "1").await.ends_with("-checked"));
}

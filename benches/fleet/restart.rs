//! Measures how long the owners of Leases wait after their PostgreSQL server has returned from a crash.

use std::time::Instant;

use fencedlock_lab::bench::{
    process::{Binary, Process},
    results::{Goal, Results, quantile},
    size::sized,
};
use fencedlock_test_servers::postgres::Server;

use crate::{
    ROUNDS,
    fleet::{Fleet, Statuses},
    start_control_plane,
};

pub async fn run() {
    let mut results = Results::default();
    for (name, count) in [
        ("readmission_s", 1),
        ("readmission_of_200_s", sized(200, 2)),
    ] {
        results.add(name, readmission(count).await, "s", Goal::None);
    }
    results.write();
}

/// The median number of seconds until the owners of `count` locks in one database can all write again.
async fn readmission(count: usize) -> f64 {
    let (plane, client) = start_control_plane(&format!("bench-restart-{count}")).await;
    let server = Server::start(&format!("restart-{count}"), &[]);
    let fleet = Fleet::declare(&client, &server, "team", count, 1).await;
    let statuses = Statuses::watch(&client);
    let operator = Process::start(Binary::Operator, &plane.kubeconfig);
    statuses.until_enforced(count).await;

    let mut seconds = Vec::new();
    for _ in 0..sized(ROUNDS, 1) {
        fleet.until_writable().await;
        operator.until_idle().await;

        server.command("crash");
        let returned = Instant::now();
        fleet.until_writable().await;
        seconds.push(returned.elapsed().as_secs_f64());
    }

    operator.stop();
    quantile(&mut seconds, 0.5)
}

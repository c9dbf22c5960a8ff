//! Boundaries that compete for one server: the connections of many namespaces, and a repair behind a backlog of
//! proofs.

use std::{
    fs,
    time::{Duration, Instant},
};

use fencedlock_lab::{
    bench::{
        process::{Binary, Process},
        results::{
            Goal::{self, AtMost},
            Results,
        },
        size::sized,
    },
    plane::ControlPlane,
};
use fencedlock_test_servers::{mysql, postgres};
use futures::{StreamExt, future::join_all, stream};
use kube::Client;
use serde_json::json;

use crate::{
    fleet::{Fleet, Lock, Statuses, create_namespace},
    mysql::peak_connections,
    start_control_plane,
};

/// The most connections that the operator may have to one server.
const CONNECTIONS: Goal = AtMost(24.0);

fn mysql_name(figure: &str) -> String {
    format!(
        "{}_{figure}",
        if mysql::is_mariadb() {
            "mariadb"
        } else {
            "mysql"
        }
    )
}

/// The number of boundaries, and of their namespaces.
fn tenants() -> (usize, usize) {
    sized((80, 40), (4, 2))
}

/// Measures the most connections to a PostgreSQL server on which each namespace has a database.
pub async fn postgres_connections() {
    let (count, namespaces) = tenants();
    let (plane, client) = start_control_plane("bench-fleet-connections-postgres").await;
    // The limit is out of reach, so that it hides no demand.
    let settings = [
        "max_connections=400",
        "log_connections=on",
        "log_disconnections=on",
    ];
    let server = postgres::Server::start("connections", &settings);
    let fleet = Fleet::declare(&client, &server, "team", count, namespaces).await;
    let mut results = Results::default();
    exercise(&plane, &client, &fleet.locks, "pg_tenants", &mut results).await;

    // Unlike samples, the log misses no peak.
    let log = fs::read_to_string(server.dir.join("data.log")).unwrap();
    let (mut open, mut peak) = (0, 0);
    for line in log.lines().filter(|line| line.contains(" user=operator")) {
        open += i32::from(line.contains("connection authorized:"))
            - i32::from(line.contains("disconnection:"));
        peak = peak.max(open);
    }
    assert!(
        peak > 0,
        "the server's log lists no connection of the operator"
    );
    results.add(
        "pg_tenants_connections",
        f64::from(peak),
        "connections",
        CONNECTIONS,
    );
    results.write();
}

/// Measures the most connections to a MySQL server on which all namespaces have the same user.
pub async fn mysql_connections() {
    let (count, namespaces) = tenants();
    let (plane, client) = start_control_plane("bench-fleet-connections-mysql").await;
    let server =
        mysql::Server::with_options(&["--innodb-buffer-pool-size=128M", "--max-connections=400"]);
    let locks = declare_mysql(&client, &server, count, namespaces).await;
    let mut admin = server.session("admin").await;
    peak_connections(&mut admin).await;
    let mut results = Results::default();
    exercise(
        &plane,
        &client,
        &locks,
        &mysql_name("tenants"),
        &mut results,
    )
    .await;
    let peak = peak_connections(&mut admin).await;
    results.add(
        &mysql_name("tenants_connections"),
        peak,
        "connections",
        CONNECTIONS,
    );
    results.write();
}

/// Starts the operator, takes all locks over at once, restarts the operator, and takes them over again during its start.
async fn exercise(
    plane: &ControlPlane,
    client: &Client,
    locks: &[Lock],
    name: &str,
    results: &mut Results,
) {
    let statuses = Statuses::watch(client);
    let take_over =
        async |holder| join_all(locks.iter().map(|lock| lock.take_over(&statuses, holder))).await;
    let operator = Process::start(Binary::Operator, &plane.kubeconfig);
    statuses.until_enforced(locks.len()).await;
    results.add(
        &format!("{name}_first_start_s"),
        operator.uptime().as_secs_f64(),
        "s",
        Goal::None,
    );
    let started = Instant::now();
    take_over("second").await;
    results.add(
        &format!("{name}_takeovers_s"),
        started.elapsed().as_secs_f64(),
        "s",
        Goal::None,
    );
    operator.stop();

    let operator = Process::start(Binary::Operator, &plane.kubeconfig);
    take_over("third").await;
    statuses.until_enforced(locks.len()).await;
    operator.until_idle().await;
    operator.stop();
}

/// Measures how long a dropped trigger stays missing while every boundary of the server waits for a proof.
pub async fn repair() {
    let count = sized(100, 3);
    let (plane, client) = start_control_plane("bench-fleet-repair").await;
    let server = mysql::Server::with_options(&["--innodb-buffer-pool-size=128M"]);
    declare_mysql(&client, &server, count, 1).await;
    let statuses = Statuses::watch(&client);
    let operator = Process::start(Binary::Operator, &plane.kubeconfig);
    statuses.until_enforced(count).await;
    operator.until_idle().await;

    // Any change of the privileges makes every boundary due. It is repeated, so that the backlog lasts.
    let mut admin = server.session("admin").await;
    let proofs =
        |operator: &Process| operator.metric("fencedlock_probes_total", &["RaceRefused", "Passed"]);
    let before = proofs(&operator);
    admin.text("create user bystander").await;
    operator
        .until("the first examination of the backlog", |operator| {
            proofs(operator) > before
        })
        .await;

    // A round of checks has just ended, so the next one is as far away as it can be.
    let schema = format!("app{}", count - 1);
    let trigger = format!(
        "from information_schema.triggers where event_object_schema = '{schema}' and event_manipulation = 'UPDATE'"
    );
    let name = admin.text(&format!("select trigger_name {trigger}")).await;
    admin.text(&format!("drop trigger {schema}.{name}")).await;
    let (dropped, mut changes) = (Instant::now(), 0);
    while admin.text(&format!("select count(*) {trigger}")).await == "0" {
        assert!(
            dropped.elapsed() < Duration::from_mins(6),
            "the trigger was not repaired"
        );
        if dropped.elapsed().as_secs() / 5 >= changes {
            admin.text(&format!("create user bystander{changes}")).await;
            changes += 1;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let mut results = Results::default();
    results.add(
        &mysql_name("fleet_repair_s"),
        dropped.elapsed().as_secs_f64(),
        "s",
        Goal::None,
    );
    operator.stop();
    results.write();
}

/// Declares enforcing boundaries, each with a schema and a writer of its own.
async fn declare_mysql(
    client: &Client,
    server: &mysql::Server,
    count: usize,
    namespaces: usize,
) -> Vec<Lock> {
    for namespace in 0..namespaces {
        create_namespace(
            client,
            &format!("team-{namespace}"),
            "mysql",
            &server.url("fencedlock"),
        )
        .await;
    }
    let prepare = |n| {
        format!(
            "create schema app{n}; create table app{n}.t (id int auto_increment primary key, v text); create user job{n} \
             identified by 'job{n}'; grant select, insert, update, delete on app{n}.t to job{n}; grant select, insert, \
             update, delete, trigger on app{n}.* to fencedlock;"
        )
    };
    server.sql(&(0..count).map(prepare).collect::<String>());
    let lock = |n| {
        Lock::new(
            client,
            &format!("team-{}", n % namespaces),
            format!("job{n:04}"),
        )
    };
    let locks: Vec<_> = (0..count).map(lock).collect();
    let declare = |(n, lock)| {
        let fields = json!({"tables": [{"schema": format!("app{n}"), "name": "t"}], "writerUsers": [format!("job{n}")]});
        Lock::declare(lock, mysql::boundary("Enforce", fields)["spec"].take())
    };
    stream::iter(locks.iter().enumerate())
        .for_each_concurrent(16, declare)
        .await;
    locks
}

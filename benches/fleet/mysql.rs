//! Enforcing MySQL boundaries with one credential and one writer: their first start, a restart of
//! the operator, and simultaneous takeovers. `MYSQL_SERVER` selects MySQL instead of MariaDB.

use std::time::Instant;

use fencedlock_lab::{
    bench::{
        process::{Binary, Process},
        results::{
            Goal::{self, AtMost},
            Results,
        },
    },
    plane::ControlPlane,
};
use fencedlock_test_servers::mysql::{Server, Session, boundary, is_mariadb};
use futures::{StreamExt, future::join_all, stream};
use kube::Client;
use serde_json::json;

use crate::fleet::{Lock, Statuses, create_namespace};

/// The number of boundaries, of schemas, and of seconds at rest. One schema is the worst case, because the catalogue
/// is read by schema.
pub const DEFAULTS: [usize; 3] = [100, 1, 0];

pub async fn run(
    plane: &ControlPlane,
    client: &Client,
    [count, schemas, _]: [usize; 3],
) -> Results {
    let server = Server::with_options(&["--innodb-buffer-pool-size=128M"]);
    println!(
        "declaring {count} MySQL boundaries in {schemas} schemas, on port {}",
        server.port
    );
    let locks = declare(client, &server, count, schemas).await;
    let statuses = Statuses::watch(client);
    let mut admin = server.session("admin").await;
    let mut results = Results::default();
    let name = |figure: &str| {
        format!(
            "{}_fleet_{figure}",
            if is_mariadb() { "mariadb" } else { "mysql" }
        )
    };

    peak_connections(&mut admin).await;
    let mut operator = Process::start(Binary::Operator, &plane.kubeconfig);
    statuses.until_enforced(count).await;
    record_start(&name("first_start"), &operator, &mut admin, &mut results).await;

    operator.until_idle().await;

    // The last boundary loses a trigger while no operator runs, and every boundary is tested after the restart.
    operator.stop();
    let damaged = locks.last().unwrap();
    let drop_trigger = format!(
        "select concat('drop trigger ', trigger_schema, '.', trigger_name) from information_schema.triggers where \
         event_object_table = '{}' and event_manipulation = 'DELETE'",
        damaged.name
    );
    let drop_trigger = admin.text(&drop_trigger).await;
    admin.text(&drop_trigger).await;
    peak_connections(&mut admin).await;
    operator = Process::start(Binary::Operator, &plane.kubeconfig);
    statuses.until_withdrawn(damaged).await;
    results.add(
        &name("restart_detection_s"),
        operator.uptime().as_secs_f64(),
        "s",
        Goal::None,
    );
    let proofs =
        |operator: &Process| operator.metric("fencedlock_probes_total", &["RaceRefused", "Passed"]);
    operator
        .until("a proof of each boundary", |operator| {
            proofs(operator) >= count as f64
        })
        .await;
    statuses.until_enforced(count).await;
    record_start(&name("restart"), &operator, &mut admin, &mut results).await;

    let started = Instant::now();
    join_all(locks.iter().map(|lock| lock.take_over(&statuses, "next"))).await;
    results.add(
        &name("takeovers_s"),
        started.elapsed().as_secs_f64(),
        "s",
        Goal::None,
    );
    results.add(
        &name("takeovers_connections"),
        peak_connections(&mut admin).await,
        "connections",
        AtMost(24.0),
    );
    operator.stop();
    results
}

/// Records how long the operator has run, and the most connections that it had.
async fn record_start(name: &str, operator: &Process, admin: &mut Session, results: &mut Results) {
    results.add(
        &format!("{name}_s"),
        operator.uptime().as_secs_f64(),
        "s",
        Goal::None,
    );
    results.add(
        &format!("{name}_connections"),
        peak_connections(admin).await,
        "connections",
        AtMost(24.0),
    );
}

async fn declare(client: &Client, server: &Server, count: usize, schemas: usize) -> Vec<Lock> {
    create_namespace(client, "team", "mysql", &server.url("fencedlock")).await;
    let mut script = "drop schema app;".to_owned();
    for schema in 0..schemas {
        script += &format!(
            "create schema app{schema}; grant select, insert, update, delete on app{schema}.* to worker; grant select, \
             insert, update, delete, trigger on app{schema}.* to fencedlock;"
        );
    }
    let locks: Vec<_> = (0..count)
        .map(|n| Lock::new(client, "team", format!("job{n:04}")))
        .collect();
    let mut specs = Vec::new();
    for (n, lock) in locks.iter().enumerate() {
        let schema = format!("app{}", n % schemas);
        script += &format!(
            "create table {schema}.{} (id int auto_increment primary key, v text);",
            lock.name
        );
        specs.push(
            boundary(
                "Enforce",
                json!({"tables": [{"schema": schema, "name": lock.name}]}),
            )["spec"]
                .take(),
        );
    }
    server.sql(&script);
    stream::iter(locks.iter().zip(specs))
        .for_each_concurrent(16, |(lock, spec)| lock.declare(spec))
        .await;
    locks
}

/// The most connections that the server has had since the last call, apart from the benchmark's own.
pub async fn peak_connections(admin: &mut Session) -> f64 {
    let schema = if is_mariadb() {
        "information_schema"
    } else {
        "performance_schema"
    };
    let sql = format!(
        "select variable_value from {schema}.global_status where variable_name = 'Max_used_connections'"
    );
    let peak: f64 = admin.text(&sql).await.parse().unwrap();
    admin.text("flush status").await;
    peak - 1.0
}

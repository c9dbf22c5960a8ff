//! Measures the resident memory that a guard on many tables adds to the server.

use std::fs;

use fencedlock_lab::bench::{
    results::{Goal, Results},
    size::sized,
};
use fencedlock_store::ExamineRequest;
use fencedlock_test_servers::{
    BackendExt,
    mysql::{Server, activate, boundary},
};
use fencedlock_testkit::eventually;
use serde_json::json;

const TABLES: usize = 250;
const CONNECTIONS: usize = 16;
const GOAL_MIB: f64 = 300.0;

pub async fn run() {
    // Durability only slows the set-up.
    let mut server =
        Server::with_options(&["--sync-binlog=0", "--innodb-flush-log-at-trx-commit=0"]);
    server.sql(&each_table("create table TABLE like app.t;"));
    let unguarded = resident_after_use(&mut server, 2).await;
    let mut results = Results::default();
    // The claim is stale in mode Observe, so that its writes are recorded.
    for (mode, epoch, shared_with) in [
        ("Observe", 1, None),
        ("Enforce", 2, None),
        ("Enforce", 2, Some(["web"])),
    ] {
        let all = json!({"tables": null, "sharedTables": [{"schema": "app", "name": "*"}], "sharedWith": shared_with});
        let backend = server.backend(&boundary(mode, all));
        activate(&backend, 2).await;
        eventually("the installation", async || {
            backend.report(&ExamineRequest::default()).await
        })
        .await;
        assert_eq!(server.triggers(), (3 * (sized(TABLES, 2) + 1)).to_string());
        let guarded = resident_after_use(&mut server, epoch).await;
        let kind = if shared_with.is_some() {
            "shared".to_owned()
        } else {
            mode.to_lowercase()
        };
        let goals = [("read", Goal::AtMost(GOAL_MIB)), ("written", Goal::None)];
        for (index, (access, goal)) in goals.into_iter().enumerate() {
            let name = format!("mysql_{kind}_{access}_mib");
            results.add(&name, guarded[index] - unguarded[index], "MiB", goal);
        }
    }
    results.write();
}

fn each_table(statement: &str) -> String {
    (0..sized(TABLES, 2))
        .map(|index| statement.replace("TABLE", &format!("app.t{index}")))
        .collect()
}

/// Restarts the server. Returns its memory after each connection has read every table, and after each has also
/// inserted, updated and deleted a row in every table.
async fn resident_after_use(server: &mut Server, epoch: u64) -> [f64; 2] {
    // The restart kills the server, which must not have to recover much.
    server.sql("set global innodb_max_dirty_pages_pct = 0; flush engine logs; flush tables");
    server.restart(&[]);
    let mut sessions = Vec::new();
    for _ in 0..sized(CONNECTIONS, 2) {
        sessions.push(server.worker(epoch).await);
    }
    let write = "insert into TABLE values (1, 'a'); update TABLE set v = 'b'; delete from TABLE;";
    let mut resident = [0.0; 2];
    for (memory, statements) in resident.iter_mut().zip(["select * from TABLE;", write]) {
        for session in &mut sessions {
            session.text(&each_table(statements)).await;
        }
        *memory = resident_mib(server);
    }
    resident
}

fn resident_mib(server: &Server) -> f64 {
    let pid = fs::read_to_string(server.dir.path().join("pid")).unwrap();
    let status = fs::read_to_string(format!("/proc/{}/status", pid.trim())).unwrap();
    let line = status
        .lines()
        .find(|line| line.starts_with("VmRSS:"))
        .unwrap();
    line.split_whitespace()
        .nth(1)
        .unwrap()
        .parse::<f64>()
        .unwrap()
        / 1024.0
}

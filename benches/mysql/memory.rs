//! Measures the resident memory that a guard on many tables adds to the server.

use fencedlock_lab::bench::{
    memory::status_field_mib,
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

use crate::{flavor, pid};

const TABLES: usize = 250;
const CONNECTIONS: usize = 16;
const GOAL_MIB: f64 = 300.0;

pub async fn measure(results: &mut Results) {
    // Durability only slows the set-up.
    let mut server =
        Server::with_options(&["--sync-binlog=0", "--innodb-flush-log-at-trx-commit=0"]);
    server.sql(&each_table("create table TABLE like app.t;"));
    restart(&mut server);
    let unguarded = resident_after_use(&server).await;

    for (kind, shared_with) in [("enforce", None), ("shared", Some(["web"]))] {
        let all = json!({"tables": null, "sharedTables": [{"schema": "app", "name": "*"}], "sharedWith": shared_with});
        let backend = server.backend(&boundary("Enforce", all));
        activate(&backend, 2).await;
        eventually("the installation", async || {
            backend.report(&ExamineRequest::default()).await
        })
        .await;
        assert_eq!(server.triggers(), (3 * (sized(TABLES, 2) + 1)).to_string());

        restart(&mut server);
        // After a restart, the guard refuses the owner until the operator has admitted it again.
        activate(&backend, 2).await;
        let guarded = resident_after_use(&server).await;

        let goals = [("read", Goal::AtMost(GOAL_MIB)), ("written", Goal::None)];
        for (index, (access, goal)) in goals.into_iter().enumerate() {
            let name = format!("{}_{kind}_{access}_mib", flavor());
            results.add(&name, guarded[index] - unguarded[index], "MiB", goal);
        }
    }
}

fn each_table(statement: &str) -> String {
    (0..sized(TABLES, 2))
        .map(|index| statement.replace("TABLE", &format!("app.t{index}")))
        .collect()
}

fn restart(server: &mut Server) {
    // The restart kills the server, which must not have to recover much.
    server.sql("set global innodb_max_dirty_pages_pct = 0; flush engine logs; flush tables");
    server.restart(&[]);
}

/// Returns the server's memory after each connection has read every table, and after each has also inserted, updated
/// and deleted a row in every table.
async fn resident_after_use(server: &Server) -> [f64; 2] {
    let mut sessions = Vec::new();
    for _ in 0..sized(CONNECTIONS, 2) {
        sessions.push(server.worker(2).await);
    }
    let write = "insert into TABLE values (1, 'a'); update TABLE set v = 'b'; delete from TABLE;";
    let mut resident = [0.0; 2];
    for (memory, statements) in resident.iter_mut().zip(["select * from TABLE;", write]) {
        for session in &mut sessions {
            session.text(&each_table(statements)).await;
        }
        *memory = status_field_mib(pid(server), "VmRSS:").unwrap();
    }
    resident
}

//! Compares our fences with a hand-written one and with an unguarded table, for an application with one user.

use fencedlock_lab::bench::{
    results::{Goal, Results},
    rounds::{alternate, repeat},
    writes::{BULK_ROWS, CLIENTS, FENCES, Fence, UPDATES, WORKLOADS, Workload},
};
use fencedlock_test_servers::mysql::{NOT_OWNER, Server, Session, boundary, enter, prove};
use serde_json::json;

use crate::{flavor, pid};

/// A session that owns a key. Each of its statements is a request of its own.
struct Worker {
    session: Session,
    statements: Vec<String>,
}

impl Worker {
    async fn new(server: &Server, fence: Fence, workload: Workload, number: usize) -> Self {
        let (mut session, name) = (server.session("worker").await, fence.name());
        // No other client writes these rows.
        let update = |row| {
            format!(
                "update {name}.items set n = n + 1 where id = {}",
                number * UPDATES + row
            )
        };
        let writes = match workload {
            Workload::OtherWriter => {
                return Self {
                    session,
                    statements: vec![update(0)],
                };
            }
            Workload::FiveStatements => (0..UPDATES).map(update).collect(),
            Workload::BulkInsert => vec![format!(
                "insert into {name}.events (n) values {}",
                ["(1)"; BULK_ROWS].join(", ")
            )],
        };

        let mut statements = vec!["begin".to_owned()];
        statements.extend(check(&mut session, fence, number).await);
        statements.extend(writes);
        statements.push("commit".to_owned());
        Self {
            session,
            statements,
        }
    }

    async fn run(&mut self) -> Result<(), u16> {
        for statement in &self.statements {
            self.session.try_text(statement).await?;
        }
        Ok(())
    }
}

/// Takes a key, and returns the statement that follows BEGIN.
async fn check(session: &mut Session, fence: Fence, key: usize) -> Option<String> {
    let lock = format!("'team/{}'", fence.name());
    let mut take = async || {
        let ticket = session
            .text(&format!("call fencedlock.ticket({lock})"))
            .await;
        session
            .text(&format!(
                "call fencedlock.take_checked({lock}, {ticket}, '{key}')"
            ))
            .await
    };
    match fence {
        Fence::Unguarded => None,
        Fence::RowCheck => Some(format!(
            "select epoch from row_check.fences where id = {key} lock in share mode"
        )),
        Fence::Checked => Some(enter(&take().await)),
        Fence::Triggers => Some(format!(
            "set @fencedlock_claim = '{0}', @fencedlock_fresh_claim = '{0}'",
            take().await
        )),
    }
}

/// Measures all workloads on a dedicated server.
pub async fn measure(results: &mut Results) {
    let server = Server::with_options(&[
        "--innodb-buffer-pool-size=512M",
        "--loose-innodb-log-file-size=1G",
        "--loose-innodb-redo-log-capacity=1G",
    ]);
    for fence in FENCES {
        install(&server, fence).await;
    }

    for workload in WORKLOADS {
        let mut workers = Vec::new();
        for fence in FENCES {
            let mut of_fence = Vec::new();
            for number in 0..CLIENTS {
                of_fence.push(Worker::new(&server, fence, workload, number).await);
            }
            workers.push(of_fence);
        }

        let turn = async |side: usize| {
            repeat(&mut workers[side], async |worker: &mut Worker| {
                worker.run().await.unwrap()
            })
            .await
        };
        let sides = alternate(workload.rounds(), pid(&server), turn).await;
        workload.record(flavor(), &sides, Goal::None, results);
    }
}

async fn install(server: &Server, fence: Fence) {
    let name = fence.name();
    let rows: Vec<_> = (0..CLIENTS * UPDATES).map(|id| format!("({id})")).collect();
    server.sql(&format!(
        "create schema {name}; use {name}; create table items (id int primary key, n bigint not null default 0); insert \
         into items (id) values {}; create table fences (primary key (id)) select id, 1 as epoch from items; create table \
         events (id bigint auto_increment primary key, n int); grant select, insert, update, delete on {name}.* to worker",
        rows.join(", ")
    ));

    let section = match fence {
        Fence::Unguarded | Fence::RowCheck => return,
        Fence::Triggers => {
            json!({"tables": null, "sharedTables": [{"schema": name, "name": "*"}], "sharedWith": ["worker"]})
        }
        Fence::Checked => json!({"tables": null, "transactions": {}}),
    };
    let mut declared = boundary("Enforce", section);
    declared["metadata"]["name"] = name.into();
    declared["spec"]["lockRef"]["name"] = name.into();
    server.grant(&declared, &["--database-epochs"]);
    prove(&server.backend(&declared).with_database_epochs(Some(true))).await;

    // A missing guard would look like a fast one.
    let mut former = Worker::new(server, fence, Workload::FiveStatements, 0).await;
    Worker::new(server, fence, Workload::FiveStatements, 0).await;
    assert_eq!(former.run().await, Err(NOT_OWNER), "{name}");
}

//! Compares our fences with a hand-written one and with an unguarded table, for an application with one role.

use std::fs;

use fencedlock_core::api::GuardMode;
use fencedlock_lab::bench::{
    results::{Goal, Results},
    rounds::{alternate, repeat},
    writes::{BULK_ROWS, CLIENTS, FENCES, Fence, UPDATES, WORKLOADS, Workload},
};
use fencedlock_store::{ExamineRequest, MovedBy};
use fencedlock_test_servers::{
    BackendExt,
    postgres::{Db, Server, text},
};
use serde_json::json;
use tokio_postgres::{Client, Statement};

const ROWS: usize = 10_000;

/// A session that owns a key. Its statements are prepared, and each is a request of its own.
struct Worker {
    client: Client,
    /// The check that follows BEGIN, and its parameter.
    check: Option<(Statement, String)>,
    update: Statement,
    insert: Statement,
    /// The row that it has updated last. No other client writes its rows.
    row: usize,
}

impl Worker {
    async fn new(db: &Db, fence: Fence, number: usize) -> Self {
        let (client, name) = (db.session(&db.writer).await, fence.name());
        let own_function =
            format!("select fencedlock.function_of('team/{name}', 'enter')::regproc");
        let take = format!(
            "select fencedlock.take_checked('team/{name}', fencedlock.ticket('team/{name}'), '{number}')"
        );
        let set_claim = "select set_config('fencedlock.claim', $1, true)";

        let (check, parameter) = match fence {
            Fence::Unguarded => (None, String::new()),
            Fence::RowCheck => (
                Some("select epoch from row_check.fences where key = $1 for share".to_owned()),
                number.to_string(),
            ),
            Fence::Triggers => (Some(set_claim.to_owned()), text(&client, &take).await),
            Fence::Checked => {
                let function = text(&db.admin, &own_function).await;
                (
                    Some(format!("{set_claim}, {function}($1, false)")),
                    text(&client, &take).await,
                )
            }
        };
        let prepare = async |sql: String| client.prepare(&sql).await.unwrap();
        Self {
            check: match check {
                Some(check) => Some((prepare(check).await, parameter)),
                None => None,
            },
            update: prepare(format!("update {name}.items set n = n + 1 where id = $1")).await,
            insert: prepare(format!(
                "insert into {name}.events select generate_series(1, {BULK_ROWS})"
            ))
            .await,
            row: number,
            client,
        }
    }

    async fn run(&mut self, workload: Workload) -> Result<(), tokio_postgres::Error> {
        if workload == Workload::OtherWriter {
            return self.update().await;
        }

        self.client.batch_execute("begin").await?;
        if let Some((check, parameter)) = &self.check {
            self.client.query_one(check, &[parameter]).await?;
        }
        if workload == Workload::BulkInsert {
            self.client.execute(&self.insert, &[]).await?;
        } else {
            for _ in 0..UPDATES {
                self.update().await?;
            }
        }
        self.client.batch_execute("commit").await
    }

    async fn update(&mut self) -> Result<(), tokio_postgres::Error> {
        self.row = (self.row + CLIENTS) % ROWS;
        self.client
            .execute(&self.update, &[&(self.row as i32)])
            .await
            .map(drop)
    }
}

/// Measures all workloads on a dedicated server.
pub async fn measure(results: &mut Results) {
    // A checkpoint would slow down only the turns that happen to follow it, and so would a vacuum.
    let settings = [
        "shared_buffers=512MB",
        "max_wal_size=8GB",
        "checkpoint_timeout=30min",
        "autovacuum=off",
    ];
    let server = Server::start("bench-writes", &settings);
    let pid_file = fs::read_to_string(server.dir.join("data/postmaster.pid")).unwrap();
    let pid = pid_file.lines().next().unwrap().parse().unwrap();
    let db = Db::on(&server).await;

    let mut workers = Vec::new();
    for fence in FENCES {
        install(&db, fence).await;
        let mut of_fence = Vec::new();
        for number in 0..CLIENTS {
            of_fence.push(Worker::new(&db, fence, number).await);
        }
        workers.push(of_fence);
    }
    db.admin.batch_execute("vacuum analyze").await.unwrap();

    for workload in WORKLOADS {
        let turn = async |side: usize| {
            repeat(&mut workers[side], async |worker: &mut Worker| {
                worker.run(workload).await.unwrap()
            })
            .await
        };
        let sides = alternate(workload.rounds(), pid, turn).await;
        workload.record("pg", &sides, Goal::AtLeast(0.9), results);
    }
}

async fn install(db: &Db, fence: Fence) {
    let (name, writer) = (fence.name(), &db.writer);
    let create = format!(
        "create schema {name} authorization {writer}; set role {writer};
         create table {name}.items (id int primary key, n bigint not null default 0) with (fillfactor = 50);
         insert into {name}.items select generate_series(0, {ROWS} - 1);
         create table {name}.fences (key text primary key, epoch bigint not null default 1);
         insert into {name}.fences select generate_series(0, {CLIENTS} - 1);
         create table {name}.events (n int); reset role"
    );
    db.admin.batch_execute(&create).await.unwrap();

    let mut spec = json!({"connection": db.spec()["connection"], "writerRoles": [writer]});
    match fence {
        Fence::Unguarded | Fence::RowCheck => return,
        Fence::Triggers => {
            spec["sharedTables"] = json!([{"schema": name, "name": "*"}]);
            spec["sharedWith"] = json!([writer]);
        }
        Fence::Checked => spec["transactions"] = json!({}),
    }

    let boundary = db.named_boundary(name, name, spec, GuardMode::Enforce, 1);
    let request = ExamineRequest {
        moved_by: MovedBy::Owners {
            floor: 0,
            newest: None,
        },
        ..ExamineRequest::default()
    };
    // The guard records logins only until the operator has seen a writer role.
    let _session = db.session(writer).await;
    boundary
        .with_database_epochs(true)
        .examine_now(&request)
        .await
        .unwrap();

    // A missing guard would look like a fast one.
    let mut former = Worker::new(db, fence, 0).await;
    Worker::new(db, fence, 0).await;
    let refusal = former.run(Workload::FiveStatements).await.unwrap_err();
    assert_eq!(refusal.code().unwrap().code(), "FL002", "{name}");
}

//! A dump loads completely while proofs and activations run all the time.

use std::{
    io::{BufRead, BufReader, Write},
    process::{Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
};

use fencedlock_mysql::MySql;
use fencedlock_rules::SetupFault;
use fencedlock_store::{ExamineError, ExamineRequest, MovedBy, restore::GuardHistory};
use fencedlock_test_servers::{BackendExt, mysql::*};
use fencedlock_testkit::{eventually, eventually_blocking};
use serde_json::{Value, json};

const GUARD_FIRST: [&str; 5] = [
    "--single-transaction",
    "--routines",
    "--databases",
    "fencedlock",
    "app",
];
const APP_ONLY: [&str; 2] = ["--databases", "app"];
const DROP_BOTH: &str = "drop schema app; drop schema fencedlock";
const ROWS: &str = "select count(*) from app.t";

/// A proven boundary, with what an operator would pass to its proofs.
struct Guarded {
    server: Server,
    backend: MySql,
    request: ExamineRequest,
}

impl Guarded {
    async fn with_lease(declared: &Value) -> Self {
        let server = Server::new();
        let backend = server.backend(declared).with_database_epochs(Some(false));
        activate(&backend, 2).await;
        let request = ExamineRequest {
            owner: Some(owner(2)),
            moved_by: MovedBy::Operator,
            ..ExamineRequest::default()
        };
        Self::proven(server, backend, request).await
    }

    async fn with_keys() -> Self {
        let server = Server::new();
        let declared = boundary("Enforce", json!({"transactions": {}}));
        let backend = server.backend(&declared).with_database_epochs(Some(true));
        Self::proven(server, backend, ExamineRequest::default()).await
    }

    async fn proven(server: Server, backend: MySql, request: ExamineRequest) -> Self {
        prove(&backend).await;
        server.await_next_second();
        Self {
            server,
            backend: backend.with_history(GuardHistory::Installed),
            request: ExamineRequest {
                repair: true,
                is_known: true,
                ..request
            },
        }
    }

    /// Loads a dump slowly beside proofs and activations. Returns the client's errors.
    async fn load(&self, dump: Vec<u8>) -> String {
        let rounds = Arc::new(AtomicU32::new(0));
        let (client, counted) = (self.server.client(), Arc::clone(&rounds));
        let load = tokio::task::spawn_blocking(move || load_slowly(client, &dump, &counted));

        while !load.is_finished() {
            if let Some(owner) = &self.request.owner {
                drop(self.backend.activate_now(owner).await);
            }
            drop(self.backend.report(&self.request).await);
            rounds.fetch_add(1, Ordering::SeqCst);
        }
        load.await.unwrap()
    }

    async fn assert_proven(&self) {
        let report = self.backend.report(&self.request).await.unwrap();
        assert!(is_proven(&report), "{report:#?}");
    }

    /// Asserts that a proof waits for a restore, and names this.
    async fn assert_awaits(&self, awaited: &str) {
        let result = self.backend.report(&self.request).await;
        let Err(ExamineError::VoidsProof(error)) = result else {
            panic!("{result:#?}");
        };
        assert_eq!(error.fault(), Some(SetupFault::AwaitingRestore), "{error}");
        assert!(error.to_string().contains(awaited), "{error}");
    }

    async fn recover(&self) {
        let recovering = self.backend.clone().with_history(GuardHistory::Recovering);
        recovering.report(&self.request).await.unwrap();
        self.assert_proven().await;
    }
}

/// Feeds a dump to the client. Wherever an object is missing or empty, it waits for a whole round.
fn load_slowly(mut client: Command, dump: &[u8], rounds: &AtomicU32) -> String {
    client.args(["--unbuffered", "--binary-mode"]);
    client
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = client.spawn().unwrap();
    let (mut input, mut output) = (
        child.stdin.take().unwrap(),
        BufReader::new(child.stdout.take().unwrap()),
    );

    let mut table = Vec::new();
    for line in dump.split_inclusive(|byte| *byte == b'\n') {
        let starts = |starts: &[&str]| {
            starts
                .iter()
                .any(|start| line.starts_with(start.as_bytes()))
        };
        if starts(&["DROP TABLE"]) {
            table = line.to_vec();
        }
        let is_pause = starts(&[
            ") ENGINE=",
            "/*!50003 DROP FUNCTION",
            "/*!50003 DROP PROCEDURE",
        ]) || table.ends_with(b"`t`;\n")
            && starts(&["DROP TABLE", "LOCK TABLES", "UNLOCK TABLES"]);

        let marker: &[u8] = if is_pause { b"select 'paused';\n" } else { b"" };
        if input.write_all(&[line, marker].concat()).is_err() {
            break;
        }
        if is_pause && output.read_line(&mut String::new()).unwrap() > 0 {
            let before = rounds.load(Ordering::SeqCst);
            eventually_blocking("a whole round", || {
                rounds.load(Ordering::SeqCst) > before + 1
            });
        }
    }

    drop(input);
    String::from_utf8(child.wait_with_output().unwrap().stderr).unwrap()
}

fn wildcard() -> Value {
    boundary(
        "Enforce",
        json!({"tables": null, "sharedTables": [{"schema": "app", "name": "*"}]}),
    )
}

#[tokio::test]
async fn a_complete_dump_loads_into_a_new_database_and_needs_no_command() {
    let guarded = Guarded::with_lease(&boundary("Enforce", json!({}))).await;
    for arguments in [COMPLETE, GUARD_FIRST] {
        let dump = guarded.server.dump(&arguments);
        guarded.server.sql(DROP_BOTH);
        guarded.assert_awaits("the guard of team/db").await;

        assert_eq!(guarded.load(dump).await, "", "{arguments:?}");
        assert_eq!(guarded.server.sql(ROWS), "1");
        guarded.assert_proven().await;
    }
    assert_eq!(guarded.server.worker(2).await.code(INSERT).await, OK);
}

#[tokio::test]
async fn a_dump_without_the_guard_waits_for_a_recovery() {
    let guarded = Guarded::with_lease(&boundary("Enforce", json!({}))).await;
    for options in [&[][..], &["--skip-triggers"]] {
        let dump = guarded.server.dump(&[options, &APP_ONLY].concat());
        guarded.server.sql(DROP_BOTH);

        assert_eq!(guarded.load(dump).await, "");
        assert_eq!(guarded.server.sql(ROWS), "1");
        guarded.assert_awaits("fencedlock recover a -n team").await;
        assert_eq!(guarded.server.sql("show databases like 'fencedlock'"), "");
        guarded.recover().await;
    }
}

#[tokio::test]
async fn a_fence_moves_while_a_table_is_awaited() {
    let mut guarded = Guarded::with_lease(&boundary("Enforce", json!({}))).await;
    guarded.server.sql(
        "create table app.like_t like app.t; drop table app.t; rename table app.like_t to app.t",
    );
    guarded
        .assert_awaits("the triggers of the new table app.t")
        .await;

    let error = guarded.backend.activate_now(&owner(3)).await.unwrap_err();
    assert_eq!(error.fault(), Some(SetupFault::AwaitingRestore));
    assert_eq!(guarded.server.sql("select max(epoch) from fencedlock.fences f join fencedlock.guards g on g.id = f.guard where boundary = 'team/db'"), "3");
    assert_eq!(guarded.server.triggers(), "0");

    guarded.request.owner = Some(owner(3));
    guarded.recover().await;
}

#[tokio::test]
async fn a_dropped_trigger_and_a_table_swap_are_repaired_without_a_command() {
    let guarded = Guarded::with_lease(&boundary("Enforce", json!({}))).await;
    let (server, mut owner) = (&guarded.server, guarded.server.worker(2).await);
    let repair = async || {
        let proof = eventually("the repair", async || {
            guarded.backend.report(&guarded.request).await
        });
        assert!(is_proven(&proof.await));
    };

    server.drop_trigger("t", "INSERT");
    let (_, code) = tokio::join!(repair(), owner.code(INSERT));
    assert_eq!(
        [code, server.session("web").await.code(INSERT).await],
        [OK, NO_CLAIM]
    );

    server.sql("create table app.new like app.t; rename table app.t to app.old, app.new to app.t");
    let (_, code) = tokio::join!(repair(), owner.code(INSERT));
    assert_eq!(
        [code, server.session("web").await.code(INSERT).await],
        [OK, NO_CLAIM]
    );
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn a_complete_dump_with_a_lease_loads_in_place_with_the_guard_first() {
        let guarded = Guarded::with_lease(&wildcard()).await;
        assert_eq!(guarded.load(guarded.server.dump(&GUARD_FIRST)).await, "");
        assert_eq!(guarded.server.sql(ROWS), "1");
        guarded.assert_proven().await;
    }

    #[tokio::test]
    async fn a_complete_dump_with_keys_loads_into_a_new_database() {
        let guarded = Guarded::with_keys().await;
        for arguments in [COMPLETE, GUARD_FIRST] {
            let dump = guarded.server.dump(&arguments);
            guarded.server.sql(DROP_BOTH);
            assert_eq!(guarded.load(dump).await, "", "{arguments:?}");
            assert_eq!(guarded.server.sql(ROWS), "1");
            guarded.assert_proven().await;
        }
    }

    #[tokio::test]
    async fn a_complete_dump_with_keys_loads_in_place_and_needs_no_command() {
        let guarded = Guarded::with_keys().await;
        let mut worker = guarded.server.session("worker").await;
        let former = worker.take_checked("k").await.unwrap();

        assert_eq!(guarded.load(guarded.server.dump(&COMPLETE)).await, "");
        assert_eq!(guarded.server.sql(ROWS), "1");
        guarded.assert_proven().await;
        assert_eq!(worker.write_checked(&former).await, NOT_OWNER);
    }

    #[tokio::test]
    async fn a_table_that_loads_in_place_keeps_its_rows() {
        for declared in [boundary("Enforce", json!({})), wildcard()] {
            let mut guarded = Guarded::with_lease(&declared).await;
            let dump = guarded.server.dump(&APP_ONLY);

            assert_eq!(guarded.load(dump.clone()).await, "");
            assert_eq!(
                [guarded.server.sql(ROWS), guarded.server.triggers()],
                ["1", "3"]
            );
            guarded.assert_proven().await;

            // The twin repairs whatever is missing.
            guarded.backend = guarded.backend.with_history(GuardHistory::Recovering);
            assert!(guarded.load(dump).await.contains("FL001"));
            assert_eq!(guarded.server.sql(ROWS), "0");
        }
    }
}

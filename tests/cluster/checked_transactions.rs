//! Checked transactions with a real operator, on PostgreSQL and on MariaDB.

use std::{cell::Cell, process::Command, time::Duration};

use fencedlock_core::api::{Fenced, WriteBoundary};
use fencedlock_lab::{Lab, RunningOperator};
use fencedlock_test_servers::{
    mysql,
    postgres::{Db, sqlstate, text},
};
use fencedlock_testkit::eventually;
use serde_json::{Value, json};

use crate::{
    init::Shell,
    keys::{keyed_lock, until_printed, until_status},
    postgres,
    recover::recover,
};

/// A database with the table `t`, which the workers' role may write.
enum Database {
    Postgres(Box<Db>),
    MySql(mysql::Server),
}

impl Database {
    /// The boundary's section in its spec, the table's schema, and the workers' role.
    fn names(&self) -> [&str; 3] {
        match self {
            Self::Postgres(db) => ["postgres", "public", &db.writer],
            Self::MySql(_) => ["mysql", "app", "worker"],
        }
    }

    fn shared_tables(&self) -> Value {
        json!([{"schema": self.names()[1], "name": "t"}])
    }

    /// Starts the operator, and declares a boundary without tables, with `changes` to its spec.
    async fn start(&self, lab: &Lab, changes: &Value) -> RunningOperator {
        let mut spec = match self {
            Self::Postgres(db) => postgres::boundary(db, "Enforce"),
            Self::MySql(_) => mysql::boundary("Enforce", json!({}))["spec"].take(),
        };
        spec[self.names()[0]]
            .as_object_mut()
            .unwrap()
            .remove("tables");
        fencedlock_testkit::json::merge(&mut spec, changes.clone());
        match self {
            Self::Postgres(db) => crate::keys::start(lab, db, keyed_lock(), spec).await,
            Self::MySql(server) => {
                crate::mysql::start(lab, server, keyed_lock(), &json!({"spec": spec})).await
            }
        }
    }

    async fn revoke_the_operators_access_to_the_application(&self) {
        match self {
            Self::Postgres(db) => {
                let Db {
                    owner,
                    writer,
                    operator,
                    ..
                } = &**db;
                db.admin
                    .batch_execute(&format!("revoke {owner}, {writer} from {operator}"))
                    .await
                    .unwrap();
            }
            Self::MySql(server) => drop(server.sql("revoke all on app.* from fencedlock")),
        }
    }

    async fn has_triggers(&self) -> bool {
        let count = match self {
            Self::Postgres(db) => {
                text(
                    &db.admin,
                    "select count(*) from pg_trigger where tgrelid = 't'::regclass and tgenabled <> 'D'",
                )
                .await
            }
            Self::MySql(server) => server.triggers(),
        };
        count != "0"
    }

    async fn is_open(&self) -> bool {
        let count =
            match self {
                Self::Postgres(db) => text(
                    &db.admin,
                    "select count(last_value) from pg_sequences where sequencename ~ '_opened$'",
                )
                .await,
                Self::MySql(server) => server.sql("select count(*) from fencedlock.openings"),
            };
        count != "0"
    }

    fn administrator_url(&self) -> String {
        match self {
            Self::Postgres(db) => db.url("postgres"),
            Self::MySql(server) => server.url("admin"),
        }
    }

    async fn worker(&self, lab: &Lab) -> Worker {
        let session = match self {
            Self::Postgres(db) => Session::Postgres(db.session(&db.writer).await),
            Self::MySql(server) => Session::MySql(server.session("worker").await),
        };
        Worker {
            session,
            lock: format!("{}/a", lab.namespace),
        }
    }
}

enum Session {
    Postgres(tokio_postgres::Client),
    MySql(mysql::Session),
}

/// Sends the statements of a worker library.
struct Worker {
    session: Session,
    lock: String,
}

impl Worker {
    async fn call(&mut self, routine: &str) -> String {
        match &mut self.session {
            Session::Postgres(client) => {
                text(client, &format!("select fencedlock.{routine}")).await
            }
            Session::MySql(session) => session.text(&format!("call fencedlock.{routine}")).await,
        }
    }

    async fn take(&mut self, key: &str) -> String {
        let lock = self.lock.clone();
        let ticket = self.call(&format!("ticket('{lock}')")).await;
        self.call(&format!("take_checked('{lock}', {ticket}, '{key}')"))
            .await
    }

    /// Writes in a transaction, which enters with the claim if there is one. Returns `ok` or the error's code.
    async fn write(&mut self, claim: Option<&str>) -> String {
        let enter = |verb| {
            claim
                .map(|claim| format!("{verb} fencedlock.enter('{claim}');"))
                .unwrap_or_default()
        };
        match &mut self.session {
            Session::Postgres(client) => {
                sqlstate(client, &format!("{} update t set v = v", enter("select"))).await
            }
            Session::MySql(session) => {
                let code = session
                    .code(&format!(
                        "begin; {} {}; commit",
                        enter("call"),
                        mysql::INSERT
                    ))
                    .await;
                session.text("rollback; set @fencedlock_claim = null").await;
                match code {
                    mysql::OK => "ok".to_owned(),
                    30_000.. => format!("FL{:03}", code - 30_000),
                    other => other.to_string(),
                }
            }
        }
    }

    /// Takes a key twice, and returns the results of the former and of the current owner's write.
    async fn take_over_and_write(&mut self, key: &str) -> [String; 2] {
        let (former, current) = (self.take(key).await, self.take(key).await);
        [
            self.write(Some(&former)).await,
            self.write(Some(&current)).await,
        ]
    }
}

fn acceptance() -> Value {
    json!({"covers": ["UnclaimedWritesPass"], "acceptedBy": "team", "reason": "one role",
        "expires": "2100-01-01T00:00:00Z"})
}

async fn assert_fenced_from_observe_to_removal(database: &Database) {
    let lab = Lab::new().await;
    let [section, _, role] = database.names();
    database
        .revoke_the_operators_access_to_the_application()
        .await;
    let changes = json!({"mode": "Observe", "deletionPolicy": "Open", "expectClaimsEvery": "1h",
        section: {"transactions": {}}});
    let _operator = database.start(&lab, &changes).await;
    until_printed(
        &lab,
        &["status", "a"],
        "unknown at db: no worker has been seen",
    )
    .await;
    let mut worker = database.worker(&lab).await;
    assert_eq!(worker.take_over_and_write("1").await, ["ok", "ok"]);
    until_printed(&lab, &["status", "a"], &format!("db would refuse {role}")).await;

    lab.patch_boundary("db", json!({"mode": "Enforce"})).await;
    until_status(&lab, "LimitNotAccepted", Fenced::Partly).await;
    lab.patch_boundary("db", json!({"riskAcceptance": acceptance()}))
        .await;
    until_status(&lab, "RiskAccepted", Fenced::Partly).await;
    assert_eq!(worker.take_over_and_write("1").await, ["FL002", "ok"]);
    assert!(worker.write(None).await == "ok" && !database.has_triggers().await);
    until_printed(&lab, &["drill", "a"], "\nPassed").await;
    let has_counted = |boundary: Option<&WriteBoundary>| {
        boundary
            .and_then(|boundary| boundary.status.as_ref()?.refused.as_ref())
            .is_some_and(|refused| refused.count == 1)
    };
    lab.until_boundary("db", "one refusal", has_counted).await;
    assert!(
        lab.until_event("FormerOwnerRefused", "a")
            .await
            .contains("refused 1 write of a former owner")
    );
    until_printed(
        &lab,
        &["status", "a"],
        "transactions that a worker library checks. It is not",
    )
    .await;
    until_printed(
        &lab,
        &["audit", "--cluster", "-o", "html"],
        "no table has a trigger",
    )
    .await;

    let before = worker.take("2").await;
    let (code, printed) = recover(&lab, &["--yes"]);
    assert!(code == 0 && printed.contains("all keys"), "{printed}");
    assert_eq!(worker.write(Some(&before)).await, "FL002");

    lab.boundaries()
        .delete("db", &Default::default())
        .await
        .unwrap();
    eventually("the guard to open", async || database.is_open().await).await;
    assert_eq!(worker.take_over_and_write("2").await, ["FL002", "ok"]);
    let removal = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args([
            "guard",
            "remove",
            "db",
            "--namespace",
            &lab.namespace,
            "--yes",
        ])
        .env("FENCEDLOCK_DATABASE_URL", database.administrator_url())
        .output()
        .unwrap();
    assert!(
        removal.status.success() && removal.stderr.is_empty(),
        "{removal:?}"
    );
    assert_eq!(worker.take_over_and_write("2").await, ["ok", "ok"]);
}

/// The commands of a section of the guide, with this test's names.
fn commands<const N: usize>(heading: &str, lab: &Lab, database: &Database) -> [String; N] {
    let page = include_str!("../../docs/checked-transactions.md");
    let part = page
        .split("\n## ")
        .find(|part| part.starts_with(heading))
        .unwrap();
    let [section, schema, role] = database.names();
    let rename = |block: &str| {
        let block = block.replace("shop-db -n shop", &format!("db -n {}", lab.namespace));
        [("postgres", section), ("public", schema), ("shop", role)]
            .iter()
            .fold(block, |text, (theirs, ours)| {
                text.replace(&format!("{theirs:?}"), &format!("{ours:?}"))
            })
    };
    let blocks = part
        .split("```sh\n")
        .skip(1)
        .map(|block| rename(block.split_once("```").unwrap().0));
    blocks.collect::<Vec<_>>().try_into().unwrap()
}

async fn assert_triggers_go_and_return_under_traffic(database: &Database) {
    let lab = Lab::new().await;
    let [section, _, role] = database.names();
    let changes = json!({"riskAcceptance": acceptance(),
        section: {"sharedTables": database.shared_tables(), "sharedWith": [role]}});
    let _operator = database.start(&lab, &changes).await;
    until_status(&lab, "NoClaimSeen", Fenced::No).await;
    let [add_transactions, remove_tables] = commands("Move from triggers", &lab, database);
    let [add_tables] = commands("Add triggers", &lab, database);
    let shell = Shell::new(&lab);
    // The commands run in another thread, so that the traffic continues meanwhile.
    let run = async |script: &str| {
        let mut command = shell.command(script);
        let output = tokio::task::spawn_blocking(move || command.output())
            .await
            .unwrap()
            .unwrap();
        assert!(output.status.success(), "{script}\n{output:?}");
    };
    let (rounds, is_done) = (Cell::new(0), Cell::new(false));
    let traffic = async {
        let (mut worker, mut period) = (
            database.worker(&lab).await,
            tokio::time::interval(Duration::from_millis(20)),
        );
        while !is_done.get() {
            assert_eq!(worker.take_over_and_write("job").await, ["FL002", "ok"]);
            assert_eq!(worker.write(None).await, "ok", "a request without the lock");
            rounds.set(rounds.get() + 1);
            period.tick().await;
        }
    };
    let until_earlier_holds_have_ended = async || {
        let seen = rounds.get();
        eventually("another round", async || rounds.get() > seen + 1).await;
    };
    let mut worker = database.worker(&lab).await;
    let steps = async {
        until_status(&lab, "RiskAccepted", Fenced::Partly).await;
        run(&add_transactions).await;
        until_earlier_holds_have_ended().await;
        let (former, current) = (worker.take("long").await, worker.take("long").await);
        for (step, has_triggers) in [(&remove_tables, false), (&add_tables, true)] {
            run(step).await;
            eventually("the triggers to follow the spec", async || {
                database.has_triggers().await == has_triggers
            })
            .await;
            until_earlier_holds_have_ended().await;
            assert_eq!(
                [
                    worker.write(Some(&former)).await,
                    worker.write(Some(&current)).await
                ],
                ["FL002", "ok"]
            );
            until_status(&lab, "RiskAccepted", Fenced::Partly).await;
        }
        is_done.set(true);
        current
    };
    let ((), current) = futures::join!(traffic, steps);

    // Once the role writes only under the lock, the triggers make the check mandatory.
    lab.patch_boundary(
        "db",
        json!({section: {"sharedWith": null}, "riskAcceptance": null}),
    )
    .await;
    until_status(&lab, "AllBoundariesProven", Fenced::Yes).await;
    assert_eq!(
        [worker.write(None).await, worker.write(Some(&current)).await],
        ["FL001", "ok"]
    );
    let events = lab
        .plane
        .kubectl(&["get", "events", "-n", &lab.namespace], "");
    assert!(!events.contains("Violated"), "{events}");
}

#[tokio::test(flavor = "multi_thread")]
async fn postgres_is_fenced_from_observe_to_removal() {
    assert_fenced_from_observe_to_removal(&Database::Postgres(Box::new(Db::new().await))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mysql_is_fenced_from_observe_to_removal() {
    assert_fenced_from_observe_to_removal(&Database::MySql(mysql::Server::new())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn postgres_triggers_go_and_return_under_traffic() {
    assert_triggers_go_and_return_under_traffic(&Database::Postgres(Box::new(Db::new().await)))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_is_not_started_under_a_lease_whose_boundary_has_no_tables() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let mut spec = postgres::boundary(&db, "Enforce");
    spec["postgres"].as_object_mut().unwrap().remove("tables");
    spec["postgres"]["transactions"] = json!({});
    let _operator = crate::keys::start(&lab, &db, postgres::critical_lock(), spec).await;
    until_status(&lab, "BoundaryInvalid", Fenced::No).await;
    until_printed(
        &lab,
        &["status", "a"],
        "spec.postgres.transactions: requires epochs: Database",
    )
    .await;
    let run = format!(
        "fencedlock run --lock a -n {} --epoch-wait 3s -- echo started 2>&1 || echo code $?",
        lab.namespace
    );
    let printed = Shell::new(&lab).run(&run);
    assert!(
        printed.ends_with("code 124\n") && !printed.contains("\nstarted"),
        "{printed}"
    );
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn mysql_triggers_go_and_return_under_traffic() {
        assert_triggers_go_and_return_under_traffic(&Database::MySql(mysql::Server::new())).await;
    }
}

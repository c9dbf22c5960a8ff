//! A database whose table `t` is shared between workers and a web role, and the macro for scripted cases.

use fencedlock_core::api::{GuardMode, LimitName};
use fencedlock_postgres::Postgres;
use fencedlock_store::{Examination, ExamineError, ExamineRequest, MovedBy};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Db, Server, text, until},
};
use serde_json::{Value, json};
use tokio_postgres::{Client, SimpleQueryMessage};

pub const WRITE: &str = "update t set v = v where id = 1";
pub const INSERT: &str = "insert into t values (100)";

/// Text in the guard's templates, and the defect that replaces it.
pub type Defects = &'static [(&'static str, &'static str)];

pub struct World {
    pub db: Db,
    /// The role in `sharedWith`.
    pub web: String,
    pub spec: Value,
    pub mode: GuardMode,
    pub has_keys: bool,
    pub generation: i64,
    pub defects: Defects,
}

impl World {
    /// A lock with a Lease. Nothing is installed yet.
    pub async fn on(server: &Server) -> Self {
        let db = Db::on(server).await;
        let web = format!("{}_web", db.writer);
        let sql = format!(
            "create role {web} login password '{web}'; grant {web} to {}; grant select, insert, update, delete, \
             truncate on t to {web}",
            db.operator
        );
        db.admin.batch_execute(&sql).await.unwrap();
        // Long enough that no test's own transaction is terminated on a busy machine.
        let spec = json!({"connection": db.spec()["connection"], "writerRoles": [db.writer], "patience": "1m",
            "sharedTables": [{"schema": "public", "name": "t"}], "sharedWith": [web]});
        Self {
            db,
            web,
            spec,
            mode: GuardMode::Enforce,
            has_keys: false,
            generation: 1,
            defects: &[],
        }
    }

    pub async fn new() -> Self {
        Self::on(Server::shared()).await
    }

    /// A lock with `epochs: Database`, whose guard is installed.
    pub async fn with_keys() -> Self {
        let world = Self {
            has_keys: true,
            ..Self::new().await
        };
        world.examine().await;
        world
    }

    /// Declares only checked transactions, for an operator that has no privilege on the application's objects.
    pub async fn without_tables(mut self) -> Self {
        self.admin("revoke OWNER, APP, WEB from OPERATOR").await;
        (self.spec["sharedTables"], self.spec["sharedWith"]) = (json!([]), json!([]));
        (self.spec["transactions"], self.has_keys) = (json!({}), true);
        self
    }

    pub fn boundary(&self) -> Postgres {
        self.boundary_of("db", "writer")
    }

    pub fn boundary_of(&self, boundary: &str, lock: &str) -> Postgres {
        let boundary = self.db.named_boundary(
            boundary,
            lock,
            self.spec.clone(),
            self.mode,
            self.generation,
        );
        self.defects
            .iter()
            .fold(boundary, |boundary, (original, defect)| {
                boundary.with_defect(original, defect)
            })
            .with_database_epochs(self.has_keys)
    }

    pub fn request(&self, floor: u64) -> ExamineRequest {
        let moved_by = if self.has_keys {
            MovedBy::Owners {
                floor,
                newest: None,
            }
        } else {
            MovedBy::Operator
        };
        ExamineRequest {
            moved_by,
            ..ExamineRequest::default()
        }
    }

    pub async fn report(&self) -> Result<Examination, ExamineError> {
        self.boundary().report(&self.request(0)).await
    }

    pub async fn examine(&self) -> Examination {
        self.report().await.unwrap()
    }

    /// Changes the declaration and tests the boundary, which installs it.
    pub async fn declare(&mut self, field: &str, value: Value) -> Examination {
        self.spec[field] = value;
        self.generation += 1;
        self.examine().await
    }

    pub async fn worker(&self) -> Client {
        self.db.session(&self.db.writer).await
    }

    pub async fn web(&self) -> Client {
        self.db.session(&self.web).await
    }

    /// Runs SQL as a superuser. `APP`, `WEB`, `OWNER`, `OPERATOR` and `DATABASE` are placeholders for names, and
    /// `BASE` for the start of the guard's qualified names.
    pub async fn admin(&self, sql: &str) -> String {
        let trigger = fencedlock_postgres::trigger("team", "db", "writer");
        let sql = sql
            .replace("OPERATOR", &self.db.operator)
            .replace("APP", &self.db.writer)
            .replace("WEB", &self.web)
            .replace("OWNER", &self.db.owner)
            .replace("DATABASE", &self.db.name)
            .replace("BASE", &trigger.replacen('_', ".", 1));
        text(&self.db.admin, &sql).await
    }

    /// Waits until a session of this database waits for a lock.
    pub async fn until_blocked(&self) {
        let waiting = "select count(*) > 0 from pg_stat_activity where datname = current_database() and \
                       wait_event_type = 'Lock'";
        until(&self.db.admin, waiting, "t").await;
    }

    /// Runs `blocked`, and `meanwhile` once it waits for a lock. Returns `waits` or `passes`, and the results.
    pub async fn race(
        &self,
        blocked: impl Future<Output = String>,
        meanwhile: impl Future<Output = String>,
    ) -> [String; 3] {
        let mut blocked = std::pin::pin!(blocked);
        tokio::select! {
            result = &mut blocked => ["passes".to_owned(), meanwhile.await, result],
            () = self.until_blocked() => {
                let (second, first) = futures::join!(meanwhile, blocked);
                ["waits".to_owned(), second, first]
            }
        }
    }
}

/// The first value that a statement returns, `ok` if there is none, its SQLSTATE, or `terminated`.
pub async fn run(client: &Client, sql: &str) -> String {
    match client.simple_query(sql).await {
        Ok(messages) => messages
            .iter()
            .find_map(|message| {
                if let SimpleQueryMessage::Row(row) = message {
                    row.get(0)
                } else {
                    None
                }
            })
            .filter(|value| !value.is_empty())
            .unwrap_or("ok")
            .to_owned(),
        Err(error) => error
            .code()
            .map(|code| code.code())
            .filter(|code| *code != "57P01")
            .unwrap_or("terminated")
            .to_owned(),
    }
}

/// Begins a transaction under a claim, and runs a statement in it.
pub async fn begin(client: &Client, claim: &str, sql: &str) -> String {
    run(
        client,
        &format!("begin; set local fencedlock.claim = '{claim}'; {sql}"),
    )
    .await
}

/// Runs a statement under a claim, in a transaction that is rolled back.
pub async fn attempt(client: &Client, claim: &str, sql: &str) -> String {
    let result = begin(client, claim, sql).await;
    run(client, "rollback").await;
    result
}

pub async fn write(client: &Client, claim: &str) -> String {
    attempt(client, claim, WRITE).await
}

pub async fn ticket(client: &Client) -> String {
    run(client, "select fencedlock.ticket('team/writer')").await
}

/// Returns a claim or the SQLSTATE.
pub async fn take_with(client: &Client, ticket: &str, key: &str) -> String {
    let key = postgres_protocol::escape::escape_literal(key);
    run(
        client,
        &format!("select fencedlock.take_key('team/writer', {ticket}, {key})"),
    )
    .await
}

pub async fn take(client: &Client, key: &str) -> String {
    take_with(client, &ticket(client).await, key).await
}

pub fn limits(examination: &Examination) -> Vec<LimitName> {
    examination
        .limits()
        .iter()
        .map(|limit| limit.limit_name().unwrap())
        .collect()
}

/// The results of a case in one line, with `claim` for each claim.
pub fn summary(results: Vec<String>) -> String {
    let words = results.iter().map(|result| {
        if result.starts_with("team/") {
            "claim"
        } else {
            result
        }
    });
    words.collect::<Vec<_>>().join(" ")
}

/// Declares scripted cases as `function => expected results, defects => results with them;`. Each is a test,
/// and its defect twin another. `run_all` runs the cases without defects on a given server.
macro_rules! cases {
    (has_keys: $has_keys:expr $(, $change:ident)?; $($name:ident => $expected:expr $(, $defects:expr => $defective:expr)?;)*) => {
        async fn installed(server: &Server, defects: crate::shared::world::Defects) -> World {
            let world = World { has_keys: $has_keys, defects, ..World::on(server).await };
            $(let world = world.$change().await;)?
            world.examine().await;
            world
        }

        pub async fn run_all(server: &Server) {$(
            let results = Box::pin($name(installed(server, &[]).await)).await;
            assert_eq!(crate::shared::world::summary(results), $expected, stringify!($name));
        )*}

        $(mod $name {
            use super::*;
            use crate::shared::world::summary;

            #[tokio::test]
            async fn holds() {
                assert_eq!(summary($name(installed(Server::shared(), &[]).await).await), $expected);
            }

            $(#[tokio::test]
            async fn fails_with_the_defect() {
                assert_eq!(summary($name(installed(Server::shared(), &$defects).await).await), $defective);
            })?
        })*
    };
}
pub(super) use cases;

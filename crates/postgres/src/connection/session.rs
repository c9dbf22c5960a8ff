//! An open connection to a PostgreSQL server, its queries and their errors.

use std::{
    collections::{HashMap, HashSet},
    future::poll_fn,
    hash::{BuildHasher, Hash},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use fencedlock_core::util::text::error_chain;
use fencedlock_rules::SetupFault;
use fencedlock_store::{StoreError, scheduler::CountedConnection};
use parking_lot::Mutex;
use tokio_postgres::{
    AsyncMessage, Client, Connection, Row, SimpleQueryMessage, Socket, Statement, Transaction,
    error::SqlState, types::ToSql,
};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::transport::{Stream, Transport};

type Parameters<'a> = [&'a (dyn ToSql + Sync)];

/// The number of guards after which a session is replaced. The server keeps the compiled functions, plans and metadata of
/// each guard, about 0.5 MiB, until the session ends. A new session costs about as much CPU as four proofs.
const MAX_GUARDS: usize = 32;

/// A database connection that closes when dropped.
pub struct Session {
    pub client: tokio_postgres::Client,
    /// Set when the server sends a warning.
    pub warned: Arc<AtomicBool>,
    /// Cancelled when the connection has ended.
    pub(crate) ended: CancellationToken,
    pub(crate) opened_at: Instant,
    /// The role that logged in.
    pub user: String,
    /// The time at which the server was started.
    pub(crate) server_start: String,
    /// That time in a form that no setting of the session affects.
    pub(crate) server_id: String,
    /// The server's `server_version_num`.
    pub(crate) server_version: u32,
    /// Equal for two sessions only if they have the same server process, connection settings, login and defaults.
    pub identity: Arc<str>,
    /// Its share of the server's budget, if a pool has opened it.
    pub(super) counted: CountedConnection,
    statements: Statements,
    /// The hashes of the guards that it has used.
    guards: Mutex<HashSet<u64>>,
    _close_on_drop: DropGuard,
}

/// The prepared statements of a session, by their text.
pub(crate) type Statements = Arc<Mutex<HashMap<String, Statement>>>;

/// Reads the catalogue through a session or in one of its transactions.
#[derive(Clone, Copy)]
pub struct Reader<'a> {
    pub client: &'a Client,
    statements: Option<&'a Statements>,
}

impl<'a> Reader<'a> {
    pub(crate) fn within(transaction: &'a Transaction<'_>) -> Self {
        Self {
            client: transaction.client(),
            statements: None,
        }
    }

    /// Uses the prepared [statements](Session::statements) of the transaction's session.
    pub(crate) const fn with_statements(self, statements: &'a Statements) -> Self {
        Self {
            statements: Some(statements),
            ..self
        }
    }

    /// Runs a query whose plan the session keeps. Each distinct text takes memory until the session ends.
    pub(crate) async fn prepared(
        self,
        sql: &str,
        parameters: &Parameters<'_>,
    ) -> Result<Vec<Row>, StoreError> {
        let cached = self
            .statements
            .and_then(|statements| statements.lock().get(sql).cloned());
        let statement = if let Some(statement) = cached {
            statement
        } else {
            let statement = self
                .client
                .prepare(sql)
                .await
                .map_err(|error| sql_error(&error))?;
            if let Some(statements) = self.statements {
                statements.lock().insert(sql.to_owned(), statement.clone());
            }
            statement
        };

        self.client
            .query(&statement, parameters)
            .await
            .map_err(|error| sql_error(&error))
    }
}

/// The time that a dropped connection gets to close, both before and after its query is cancelled.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

impl Session {
    pub(super) fn new(
        client: tokio_postgres::Client,
        mut connection: Connection<Socket, Stream>,
        transport: Transport,
    ) -> Self {
        let warned = Arc::new(AtomicBool::new(false));
        let open = CancellationToken::new();
        let cancel = client.cancel_token();

        let warning_flag = Arc::clone(&warned);
        let dropped = open.clone();
        let ended = CancellationToken::new();
        let end_on_drop = ended.clone().drop_guard();
        tokio::spawn(async move {
            let _end_on_drop = end_on_drop;
            let drive = async {
                while let Some(Ok(message)) =
                    poll_fn(|context| connection.poll_message(context)).await
                {
                    if let AsyncMessage::Notice(notice) = message {
                        tracing::debug!(
                            "database notice: {}: {}",
                            notice.severity(),
                            notice.message()
                        );
                        warning_flag.store(true, Ordering::Release);
                    }
                }
            };

            let abandon = async {
                dropped.cancelled().await;
                tokio::time::sleep(CLOSE_TIMEOUT).await;
                // A query is still running. A COMMIT that waits for a standby would occupy a connection slot
                // until the standby returns.
                drop(cancel.cancel_query(transport).await);
                tokio::time::sleep(CLOSE_TIMEOUT).await;
            };
            tokio::select! { () = drive => {}, () = abandon => {} }
        });

        Self {
            client,
            warned,
            ended,
            opened_at: Instant::now(),
            user: String::new(),
            server_start: String::new(),
            server_id: String::new(),
            server_version: 0,
            identity: Arc::default(),
            counted: CountedConnection::default(),
            statements: Statements::default(),
            guards: Mutex::default(),
            _close_on_drop: open.drop_guard(),
        }
    }

    pub const fn reader(&self) -> Reader<'_> {
        Reader {
            client: &self.client,
            statements: Some(&self.statements),
        }
    }

    /// The prepared statements, for use while a transaction borrows the session.
    pub(crate) fn statements(&self) -> Statements {
        Arc::clone(&self.statements)
    }

    /// Records that the server loads a guard into this session's caches.
    pub(crate) fn count_guard(&self, guard: impl Hash) {
        let mut guards = self.guards.lock();
        let hash = guards.hasher().hash_one(guard);
        guards.insert(hash);
    }

    /// Whether it has used so many guards that it must be closed to free the server's memory.
    pub(crate) fn is_full(&self) -> bool {
        self.guards.lock().len() >= MAX_GUARDS
    }

    /// Runs a query [whose plan the session keeps](Reader::prepared).
    pub(crate) async fn prepared(
        &self,
        sql: &str,
        parameters: &Parameters<'_>,
    ) -> Result<Vec<Row>, StoreError> {
        self.reader().prepared(sql, parameters).await
    }

    /// Like [`Session::prepared`], for a query that returns one row.
    pub(crate) async fn prepared_one(
        &self,
        sql: &str,
        parameters: &Parameters<'_>,
    ) -> Result<Row, StoreError> {
        self.prepared(sql, parameters)
            .await?
            .pop()
            .ok_or_else(|| StoreError::refused("a catalogue query returned no row"))
    }

    /// Runs a query that returns any number of rows.
    pub(crate) async fn query(
        &self,
        sql: &str,
        parameters: &Parameters<'_>,
    ) -> Result<Vec<Row>, StoreError> {
        self.client
            .query(sql, parameters)
            .await
            .map_err(|error| sql_error(&error))
    }

    /// Runs a query that returns exactly one row.
    pub(crate) async fn query_one(
        &self,
        sql: &str,
        parameters: &Parameters<'_>,
    ) -> Result<Row, StoreError> {
        self.client
            .query_one(sql, parameters)
            .await
            .map_err(|error| sql_error(&error))
    }

    /// Runs a query that returns at most one row.
    pub(crate) async fn query_opt(
        &self,
        sql: &str,
        parameters: &Parameters<'_>,
    ) -> Result<Option<Row>, StoreError> {
        self.client
            .query_opt(sql, parameters)
            .await
            .map_err(|error| sql_error(&error))
    }

    /// Takes a boundary's advisory lock until it is unlocked or the session ends. Replicas share its canary, so their
    /// proofs must not overlap. The server ends the session if it stays idle, as one does whose connection died.
    pub(crate) async fn lock_canary(&self, key: i32) -> Result<(), StoreError> {
        self.count_guard(key);
        let sql = format!(
            "select set_config('idle_session_timeout', '30s', false) where current_setting('server_version_num')::int >= 140000; \
             set lock_timeout = '10s'; select pg_advisory_lock(7109, {key}); set lock_timeout = '2s'"
        );
        self.run(&sql).await
    }

    /// Undoes [`Session::lock_canary`]. Returns whether the session can be reused: a probe that was interrupted
    /// may have left a transaction open.
    pub(crate) async fn unlock_canary(&self) -> bool {
        let sql = "select now() = statement_timestamp(), pg_advisory_unlock_all(); reset all";
        let is_idle = |message: &SimpleQueryMessage| matches!(message, SimpleQueryMessage::Row(row) if row.get(0) == Some("t"));
        self.client
            .simple_query(sql)
            .await
            .is_ok_and(|response| response.iter().any(is_idle))
    }

    /// Runs statements that return nothing.
    pub async fn run(&self, sql: &str) -> Result<(), StoreError> {
        self.client
            .batch_execute(sql)
            .await
            .map_err(|error| sql_error(&error))
    }
}

/// Converts a server or connection error, omitting the statement that was sent.
pub(crate) fn sql_error(error: &tokio_postgres::Error) -> StoreError {
    match error.as_db_error() {
        Some(db) => server_error(
            db.code().code(),
            format!("{} (SQLSTATE {})", db.message(), db.code().code()),
        )
        .with_source(db.clone()),
        None => StoreError::unreachable(error_chain(error)),
    }
}

/// The refusal for an SQLSTATE.
pub(crate) fn server_error(code: &str, message: String) -> StoreError {
    let fault =
        (code == SqlState::INSUFFICIENT_PRIVILEGE.code()).then_some(SetupFault::PrivilegeMissing);
    StoreError::refused(message)
        .with_code(code)
        .with_fault(fault)
}

/// Whether an error is due to the connection, a conflict, load, a shutdown or a timeout.
pub(crate) fn is_transient(error: &StoreError) -> bool {
    let is_transient_class = |code: &str| {
        ["08", "40", "53", "57", "55P03"]
            .iter()
            .any(|class| code.starts_with(class))
    };
    !matches!(error, StoreError::Refused(_)) || error.code().is_some_and(is_transient_class)
}

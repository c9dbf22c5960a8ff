//! Calls the functions of one lock's guard. Each call is one message, and a transaction of its own.

use fencedlock_core::util::digest::sha256;
use postgres_protocol::escape::escape_literal;
use tokio_postgres::{Client, SimpleQueryMessage, error::SqlState};

use super::{
    error::{FenceError, is_missing_function},
    warning::{warn, warn_once},
};

/// The SQLSTATE of a take with an ordered token whose floor is outdated.
const FENCE_MOVED: &str = "FL004";

/// The guard of a lock in one database.
pub(super) struct Guard<'a> {
    db: &'a Client,
    /// The FencedLock, as `namespace/name`.
    lock: &'a str,
}

/// The answer to the take of a key.
pub(super) enum Take {
    Taken(Taken),
    /// The key was taken after the ticket was read.
    Refused {
        next_ticket: i64,
    },
}

/// A successful take.
pub(super) struct Taken {
    pub(super) claim: String,
    /// Whether the guard was removed, so that the claim fences nothing.
    pub(super) is_removed: bool,
}

/// The state of a claim when its hold ended.
pub(super) enum End {
    NotLost,
    Lost { is_enforced: bool },
}

impl<'a> Guard<'a> {
    pub(super) const fn new(db: &'a Client, lock: &'a str) -> Self {
        Self { db, lock }
    }

    pub(super) async fn ticket(&self) -> Result<i64, FenceError> {
        let answer = self.call_own("ticket", "").await?;
        self.number(&answer)
    }

    /// Takes a key. Only a lock that `waits` may have no ticket. A busy key is [`FenceError::NotAcquired`].
    pub(super) async fn begin_hold(
        &self,
        key: &str,
        ticket: Option<i64>,
        waits: bool,
    ) -> Result<Take, FenceError> {
        let ticket = ticket.map_or_else(|| "null".to_owned(), |ticket| format!("'{ticket}'"));
        // The connection has no open transaction, so the take may block, and it crosses no other key.
        let arguments = format!("{}, {ticket}, {waits}, true, null", escape_literal(key));
        let answer = self.call_own("begin_hold", &arguments).await?;

        match answer.split(' ').collect::<Vec<_>>()[..] {
            ["taken", mode, _, claim] => {
                let is_removed = mode == "removed";
                if is_removed {
                    warn_once(&removed_message(self.lock));
                }
                Ok(Take::Taken(Taken {
                    claim: claim.to_owned(),
                    is_removed,
                }))
            }
            ["refused", ticket] => Ok(Take::Refused {
                next_ticket: self.number(ticket)?,
            }),
            ["busy"] => {
                warn(&format!(
                    "a transaction of the previous hold of {} is still open, so the key is busy",
                    self.lock
                ));
                Err(FenceError::NotAcquired)
            }
            _ => Err(self.unknown_answer(&answer)),
        }
    }

    /// Frees the key of a claim for waiting locks. A failure is only a warning: the next take recovers from it.
    pub(super) async fn end_hold(&self, claim: &str, has_succeeded: bool) -> End {
        let arguments = format!("{}, {has_succeeded}", escape_literal(claim));
        let answer = self.call_own("end_hold", &arguments).await;

        match answer.as_deref().map(|answer| answer.split_once(' ')) {
            Ok(Some((mode, "lost"))) => End::Lost {
                is_enforced: matches!(mode, "enforced" | "testing"),
            },
            Ok(_) => End::NotLost,
            Err(error) => {
                warn(&format!(
                    "the end of the hold of {} was not recorded, and it may have been lost: {error}",
                    self.lock
                ));
                End::NotLost
            }
        }
    }

    pub(super) async fn extend_key(&self, claim: &str) -> Result<(), FenceError> {
        self.call_own("extend_key", &escape_literal(claim))
            .await
            .map(drop)
    }

    /// The floor of a lock with ordered tokens.
    pub(super) async fn floor(&self) -> Result<i64, FenceError> {
        let answer = self.call("floor", &escape_literal(self.lock)).await?;
        self.number(&answer)
    }

    /// Presents an ordered token. Returns the claim, or `None` if the fence has moved since the floor was read.
    pub(super) async fn take(
        &self,
        floor: i64,
        token: i64,
        holder: &str,
    ) -> Result<Option<String>, FenceError> {
        let (lock, holder) = (escape_literal(self.lock), escape_literal(holder));
        let arguments = format!("{lock}, '{floor}', '{token}', {holder}");

        match self.call("take", &arguments).await {
            Err(FenceError::Database(error))
                if error.code().map(SqlState::code) == Some(FENCE_MOVED) =>
            {
                Ok(None)
            }
            answer => answer.map(Some),
        }
    }

    /// Calls a function that is named after the lock.
    async fn call_own(&self, operation: &str, arguments: &str) -> Result<String, FenceError> {
        let function = format!("\"lock:{}:{operation}\"", &sha256(self.lock)[..16]);
        self.call(&function, arguments).await
    }

    /// Calls a function at READ COMMITTED, whatever the connection's default is. `arguments` is SQL.
    async fn call(&self, function: &str, arguments: &str) -> Result<String, FenceError> {
        // A take must commit alone. The timestamps differ in a transaction that was begun with SQL text.
        let sql = format!(
            "set transaction isolation level read committed; \
             select fencedlock.{function}({arguments}) where statement_timestamp() = transaction_timestamp()"
        );
        let messages = self.db.simple_query(&sql).await;
        let messages = messages.map_err(|error| self.explain(error))?;

        let answer = messages.iter().find_map(|message| match message {
            SimpleQueryMessage::Row(row) => Some(row.get(0).unwrap_or_default().to_owned()),
            _ => None,
        });
        answer.ok_or_else(|| {
            FenceError::Configuration(format!(
                "the guard of {} was called in an open transaction: commit it first, or use another connection",
                self.lock
            ))
        })
    }

    fn explain(&self, error: tokio_postgres::Error) -> FenceError {
        match error.as_db_error() {
            Some(cause) if is_missing_function(cause.code().code()) => {
                FenceError::no_guard(self.lock)
            }
            Some(cause) if *cause.code() == SqlState::INSUFFICIENT_PRIVILEGE => {
                FenceError::Configuration(format!(
                    "this database user may not call the guard of {} ({}): list its role in the WriteBoundary's \
                     writerRoles, or pass it to fencedlock::postgres::install",
                    self.lock,
                    cause.message()
                ))
            }
            _ => error.into(),
        }
    }

    fn number(&self, answer: &str) -> Result<i64, FenceError> {
        answer.parse().map_err(|_| self.unknown_answer(answer))
    }

    fn unknown_answer(&self, answer: &str) -> FenceError {
        FenceError::Configuration(format!(
            "the guard of {} gave the unknown answer {answer:?}: upgrade this library",
            self.lock
        ))
    }
}

pub(super) fn removed_message(lock: &str) -> String {
    format!("the guard of {lock} was removed, so its holds are not fenced")
}

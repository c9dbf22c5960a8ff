//! The ledger client for Rust workers. Each step runs under the worker's claim in its own transaction, which
//! commits before the next step begins.
//!
//! Start with [`Ledger::perform`]. Workers in other languages call the same SQL functions, described in
//! docs/operation-ledger.md.
//!
//! Requires the Cargo feature `ledger`. Create the ledger first, with `fencedlock ledger print`.

use std::{str::FromStr, time::Duration};

use serde_json::Value;
use thiserror::Error;
use tokio_postgres::{Client, Row, error::SqlState, types::ToSql};

use super::location::LedgerLocation;

/// How often a step is repeated while a Lease's owner waits to be readmitted.
const RETRIES: u32 = 30;
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// An idempotency key, by which a receiver deduplicates requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Key {
    /// The key. Derive it from the work item, never from the epoch: a new owner that repeats the work must
    /// use the same key.
    pub value: String,
    /// How long the receiver retains the key; `None` means indefinitely. After that, an operation of unknown
    /// outcome is no longer retried.
    pub ttl: Option<Duration>,
}

/// A unit of work that should take effect once.
#[derive(Clone, Debug)]
pub struct WorkItem<'a> {
    /// The unique name, at most 512 bytes. Operations with the same name are the same work.
    pub name: &'a str,
    /// The idempotency key, if the receiver supports one.
    pub key: Option<Key>,
    /// The request, stored for later investigation of its outcome. It must not contain secrets.
    pub request: Option<&'a Value>,
}

/// One attempt at a work item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// The work item.
    pub work_item: String,
    /// The attempt number, starting at 1.
    pub number: i32,
    /// The idempotency key to send with the request.
    pub key: Option<String>,
}

/// The next action allowed for a work item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NextAction {
    /// The intent is recorded. Mark the attempt as sent, then send it.
    Send(Attempt),
    /// The work item already took effect, with this response.
    Done(Option<String>),
    /// The attempt was sent and its outcome is unknown. Retry it with its key, or determine the outcome and
    /// settle it.
    Unsettled(Attempt),
}

/// The outcome of a request to a receiver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The request took effect.
    Confirmed(String),
    /// The receiver reported that the request did not take effect.
    Failed(String),
    /// There was no conclusive response: for example a timeout, a broken connection or HTTP 500.
    Unknown(String),
}

/// The effect of an operation, as established afterwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The operation took effect.
    Happened,
    /// The operation did not take effect. The work item may be sent again.
    Absent,
    /// The operation took effect and was undone, for example by a refund. The work item may be sent again.
    Compensated,
}

impl Effect {
    /// Returns the value that the ledger table stores.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Happened => "happened",
            Self::Absent => "absent",
            Self::Compensated => "compensated",
        }
    }

    /// All effects.
    pub const ALL: [Self; 3] = [Self::Happened, Self::Absent, Self::Compensated];
}

/// A text that names no [`Effect`].
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{0:?} is not one of happened, absent, compensated")]
pub struct UnknownEffect(String);

impl FromStr for Effect {
    type Err = UnknownEffect;

    fn from_str(text: &str) -> Result<Self, UnknownEffect> {
        Self::ALL
            .into_iter()
            .find(|effect| effect.as_str() == text)
            .ok_or_else(|| UnknownEffect(text.to_owned()))
    }
}

/// The result of performing a work item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Performed {
    /// This call sent the request.
    Now(Outcome),
    /// The work item had already taken effect, with this response.
    Before(Option<String>),
    /// Nothing was sent: an earlier attempt has an unknown outcome and cannot be retried safely.
    Unsettled(Attempt),
}

/// The failure of a ledger step. Nothing was recorded, except possibly after a `Database` error.
#[derive(Debug, Error)]
pub enum LedgerError {
    /// The claim is not the current owner's (`FL001`, `FL002`): stop, and send nothing.
    #[error("{0}")]
    NotOwner(String),
    /// The operation's state does not allow this step (`FL003`): another thread or owner was faster, or its
    /// key has expired.
    #[error("{0}")]
    NotNow(String),
    /// The ledger's table has no guard (`FL004`).
    #[error("{0}")]
    NotGuarded(String),
    /// A database error. The step may or may not have been committed, so query the ledger again before
    /// sending anything.
    #[error("the ledger's database: {0}")]
    Database(#[source] tokio_postgres::Error),
}

impl From<tokio_postgres::Error> for LedgerError {
    fn from(error: tokio_postgres::Error) -> Self {
        match error
            .as_db_error()
            .map(|db| (db.code().code(), db.message().to_owned()))
        {
            Some(("FL001" | "FL002", message)) => Self::NotOwner(message),
            Some(("FL003", message)) => Self::NotNow(message),
            Some(("FL004", message)) => Self::NotGuarded(message),
            _ => Self::Database(error),
        }
    }
}

/// A ledger client that acts under the claim of a lock's owner.
///
/// After a restart of the server, the owner of a Lease gets SQLSTATE `40001` until the operator has readmitted
/// it. Each step retries that for 15 seconds, with Tokio's timer, and then returns [`LedgerError::Database`].
#[derive(Clone, Debug)]
pub struct Ledger {
    location: LedgerLocation,
    claim: String,
}

impl Ledger {
    /// Creates a client for a claim ([`fencedlock_core::epoch::claim::claim`]), which carries the epoch of this
    /// acquisition and is never renewed.
    pub fn new(location: LedgerLocation, claim: impl Into<String>) -> Self {
        Self {
            location,
            claim: claim.into(),
        }
    }

    /// Performs a work item unless it is already done: records the intent, marks it as sent, runs `call`, and
    /// records the outcome.
    ///
    /// An earlier attempt of unknown outcome is retried only with its idempotency key, and only while the
    /// receiver retains that key.
    ///
    /// # Errors
    /// See [`LedgerError`]. If the last step fails, `call` has already run: the row stays `sent`, with an
    /// unknown outcome.
    pub async fn perform<F>(
        &self,
        client: &mut Client,
        item: &WorkItem<'_>,
        call: F,
    ) -> Result<Performed, LedgerError>
    where
        F: AsyncFnOnce(&Attempt) -> Outcome,
    {
        let (attempt, is_first) = match self.begin(client, item).await? {
            NextAction::Done(answer) => return Ok(Performed::Before(answer)),
            NextAction::Send(attempt) => {
                self.sent(client, &attempt).await?;
                (attempt, true)
            }
            NextAction::Unsettled(attempt) => match self.resent(client, &attempt).await {
                Ok(()) => (attempt, false),
                Err(LedgerError::NotNow(_)) => return Ok(Performed::Unsettled(attempt)),
                Err(error) => return Err(error),
            },
        };

        let outcome = match call(&attempt).await {
            // A failed retry does not show whether the first request took effect.
            Outcome::Failed(reason) if !is_first => Outcome::Unknown(reason),
            outcome => outcome,
        };

        self.ended(client, &attempt, &outcome).await?;
        Ok(Performed::Now(outcome))
    }

    /// Returns the next action for a work item, and records the intent if it may be sent.
    ///
    /// # Errors
    /// See [`LedgerError`].
    pub async fn begin(
        &self,
        client: &mut Client,
        item: &WorkItem<'_>,
    ) -> Result<NextAction, LedgerError> {
        let (key, ttl) = item.key.as_ref().map_or((None, None), |key| {
            (
                Some(key.value.as_str()),
                key.ttl.map(|ttl| ttl.as_secs_f64()),
            )
        });
        let request = item.request.map(Value::to_string);

        let sql = format!(
            "select verdict, attempt, idempotency_key, answer from {}($1, $2, make_interval(secs => $3), \
             $4::text::jsonb)",
            self.location.function("begin")
        );
        let row = self
            .step(client, &sql, &[&item.name, &key, &ttl, &request])
            .await?;

        let attempt = || Attempt {
            work_item: item.name.to_owned(),
            number: row.get("attempt"),
            key: row.get("idempotency_key"),
        };
        Ok(match row.get("verdict") {
            "send" => NextAction::Send(attempt()),
            "done" => NextAction::Done(row.get("answer")),
            _ => NextAction::Unsettled(attempt()),
        })
    }

    /// Records that an attempt is about to be sent. Send it only after this succeeds.
    ///
    /// # Errors
    /// [`LedgerError::NotNow`] when another thread or owner is sending it.
    pub async fn sent(&self, client: &mut Client, attempt: &Attempt) -> Result<(), LedgerError> {
        self.call_for_attempt(client, "sent", attempt, &[]).await
    }

    /// Records that an attempt of unknown outcome is about to be retried with its key. Send it only after
    /// this succeeds.
    ///
    /// # Errors
    /// [`LedgerError::NotNow`] when it has no key, the key has expired, or the outcome is already known.
    pub async fn resent(&self, client: &mut Client, attempt: &Attempt) -> Result<(), LedgerError> {
        self.call_for_attempt(client, "resent", attempt, &[]).await
    }

    /// Records the outcome of an attempt.
    ///
    /// # Errors
    /// See [`LedgerError`].
    pub async fn ended(
        &self,
        client: &mut Client,
        attempt: &Attempt,
        outcome: &Outcome,
    ) -> Result<(), LedgerError> {
        let (state, detail) = match outcome {
            Outcome::Confirmed(answer) => ("confirmed", answer),
            Outcome::Failed(answer) => ("failed", answer),
            Outcome::Unknown(reason) => ("unknown", reason),
        };
        self.call_for_attempt(client, "ended", attempt, &[&state, detail])
            .await
    }

    /// Records the effect of an attempt of unknown outcome, as determined by querying the receiver.
    ///
    /// # Errors
    /// [`LedgerError::NotNow`] when its outcome is already recorded.
    pub async fn reconciled(
        &self,
        client: &mut Client,
        attempt: &Attempt,
        effect: Effect,
        reason: &str,
    ) -> Result<(), LedgerError> {
        self.call_for_attempt(client, "reconciled", attempt, &[&effect.as_str(), &reason])
            .await
    }

    /// Lists all owners' operations of unknown outcome, oldest first. A new owner should check them before it
    /// starts work.
    ///
    /// # Errors
    /// When the database fails.
    pub async fn unsettled(&self, client: &Client) -> Result<Vec<Attempt>, LedgerError> {
        let sql = format!(
            "select work_item, attempt, idempotency_key from {} where unsettled order by first_sent_at, \
             work_item",
            self.location.object("_operations")
        );

        let attempt = |row: Row| Attempt {
            work_item: row.get("work_item"),
            number: row.get("attempt"),
            key: row.get("idempotency_key"),
        };
        Ok(client
            .query(&sql, &[])
            .await?
            .into_iter()
            .map(attempt)
            .collect())
    }

    async fn call_for_attempt(
        &self,
        client: &mut Client,
        function: &str,
        attempt: &Attempt,
        arguments: &[&(dyn ToSql + Sync)],
    ) -> Result<(), LedgerError> {
        let mut parameters: Vec<&(dyn ToSql + Sync)> = vec![&attempt.work_item, &attempt.number];
        parameters.extend_from_slice(arguments);

        let placeholders = (1..=parameters.len())
            .map(|n| format!("${n}"))
            .collect::<Vec<_>>()
            .join(", ");
        let sql = format!(
            "select {}({placeholders})::text",
            self.location.function(function)
        );

        self.step(client, &sql, &parameters).await.map(|_| ())
    }

    /// Commits one statement, and waits for the owner's readmission if necessary.
    async fn step(
        &self,
        client: &mut Client,
        sql: &str,
        parameters: &[&(dyn ToSql + Sync)],
    ) -> Result<Row, LedgerError> {
        for _ in 0..RETRIES {
            match self.commit(client, sql, parameters).await {
                Err(error) if error.code() == Some(&SqlState::T_R_SERIALIZATION_FAILURE) => {
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
                outcome => return Ok(outcome?),
            }
        }
        Ok(self.commit(client, sql, parameters).await?)
    }

    /// Runs and commits one statement under the claim.
    async fn commit(
        &self,
        client: &mut Client,
        sql: &str,
        parameters: &[&(dyn ToSql + Sync)],
    ) -> Result<Row, tokio_postgres::Error> {
        let transaction = client.transaction().await?;
        transaction
            .query_one(
                "select set_config('fencedlock.claim', $1, true)",
                &[&self.claim],
            )
            .await?;

        let row = transaction.query_one(sql, parameters).await?;
        transaction.commit().await?;
        Ok(row)
    }
}

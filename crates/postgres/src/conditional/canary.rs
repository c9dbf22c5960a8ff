//! The canary of a conditional update: the row of the real table that is reserved for probes, written with
//! the declared statement as a writer role, in separate transactions.

use std::{
    collections::HashMap,
    error::Error,
    future::{Ready, ready},
    time::{Duration, Instant},
};

use fencedlock_core::api::{ConditionalUpdate, Parameters};
use fencedlock_rules::statement::Statement;
use fencedlock_store::{
    StoreError, impl_canary,
    proof::{
        run::{RaceResult, Write, WriteResponse},
        script::{Claim, Race, Via},
    },
};
use postgres_protocol::escape::escape_identifier;
use tokio_postgres::types::{
    Format, FromSql, IsNull, ToSql, Type, private::BytesMut, to_sql_checked,
};

use super::{row::CanaryRow, table::FenceColumn};
use crate::{Session, sql_error};

/// The timeout for observing that a statement waits for the row lock.
const LOCK_WAIT_TIMEOUT: Duration = Duration::from_secs(3);
/// The polling interval for lock waits.
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// Exceeds every epoch that a proof gives to owners. A write with a higher epoch would lock them out, so it
/// is rolled back.
const MAX_COMMITTED_EPOCH: u64 = 1_000_000;

/// A parameter of any type, sent in text format.
#[derive(Debug)]
pub(super) struct TextParameter(pub(super) Option<String>);

impl ToSql for TextParameter {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> Result<IsNull, Box<dyn Error + Sync + Send>> {
        let Some(text) = &self.0 else {
            return Ok(IsNull::Yes);
        };
        out.extend_from_slice(text.as_bytes());
        Ok(IsNull::No)
    }

    fn accepts(_: &Type) -> bool {
        true
    }

    fn encode_format(&self, _: &Type) -> Format {
        Format::Text
    }

    to_sql_checked!();
}

/// A value of a type that is sent as its text.
pub(super) struct TextValue(pub(super) String);

impl<'a> FromSql<'a> for TextValue {
    fn from_sql(_: &Type, raw: &'a [u8]) -> Result<Self, Box<dyn Error + Sync + Send>> {
        Ok(Self(std::str::from_utf8(raw)?.to_owned()))
    }

    fn accepts(type_: &Type) -> bool {
        matches!(*type_, Type::JSON | Type::TEXT)
    }
}

/// A session with its prepared statement and server process ID.
pub(super) struct PreparedSession {
    pub(super) session: Session,
    pub(super) statement: tokio_postgres::Statement,
    pid: i32,
}

impl PreparedSession {
    /// Prepares the statement after `path` has set the search path.
    pub(super) async fn new(session: Session, sql: &str, path: &str) -> Result<Self, StoreError> {
        session.run(path).await?;
        let pid = session
            .query_one("select pg_backend_pid()", &[])
            .await?
            .get(0);
        let statement = session
            .client
            .prepare(sql)
            .await
            .map_err(|error| sql_error(&error))?;
        Ok(Self {
            session,
            statement,
            pid,
        })
    }
}

/// The row with the connections that a proof needs.
pub(super) struct RowCanary<'a> {
    pub(super) statement: &'a Statement,
    pub(super) declared: &'a ConditionalUpdate,
    pub(super) key: &'a str,
    /// The table, quoted.
    pub(super) table: String,
    pub(super) writer: &'a str,
    /// The SET assignments that reset the row to its unwritten state.
    initial: String,
    /// The session for resets, reads and polling for lock waits.
    pub(super) control: &'a Session,
    pub(super) writing: PreparedSession,
    pub(super) open: PreparedSession,
    written: HashMap<String, String>,
    count: u32,
}

/// The result of a statement, before its transaction ends.
enum Execution {
    Rows(u64),
    Error(String),
}

impl<'a> RowCanary<'a> {
    pub(super) fn new(
        statement: &'a Statement,
        declared: &'a ConditionalUpdate,
        row: &'a CanaryRow,
        column: &FenceColumn,
        writer: &'a str,
        control: &'a Session,
        (writing, open): (PreparedSession, PreparedSession),
    ) -> Self {
        // Count from the clock, so that payloads differ from the one that an earlier run left in the row.
        let count = std::time::SystemTime::now()
            .duration_since(std::time::UNIX_EPOCH)
            .unwrap_or_default()
            .subsec_nanos();

        let fence = format!(
            "{} = {}",
            escape_identifier(&declared.fence_column),
            column.initial()
        );
        let holder = declared.holder_column.iter().map(|holder| {
            format!(
                ", {} = {}",
                escape_identifier(holder),
                column.initial_holder
            )
        });
        let initial = std::iter::once(fence).chain(holder).collect();

        Self {
            statement,
            declared,
            key: &row.key,
            table: row.quoted_table(),
            initial,
            writer,
            control,
            writing,
            open,
            written: HashMap::new(),
            count,
        }
    }

    /// The marker in a form that the payload's type can hold.
    fn payload(&mut self, marker: &str) -> Result<String, StoreError> {
        let position = usize::from(self.declared.parameters.payload) - 1;
        self.count = (self.count + 1) % 1_000_000;

        let type_ = self.writing.statement.params()[position].clone();
        let text = match type_ {
            Type::TEXT | Type::VARCHAR | Type::BPCHAR | Type::NAME => marker.to_owned(),
            Type::JSON | Type::JSONB => format!("\"{marker}\""),
            Type::INT4 | Type::INT8 | Type::NUMERIC => self.count.to_string(),
            Type::UUID => format!("00000000-0000-0000-0000-{:012x}", self.count),
            other => {
                return Err(StoreError::refused(format!(
                    "spec.postgres.conditionalUpdate.parameters.payload: fencedlock cannot test a \
                     parameter of type {other}: use text, json, jsonb, integer, bigint, numeric or uuid"
                )));
            }
        };

        self.written.insert(text.clone(), marker.to_owned());
        Ok(text)
    }

    /// Begins a transaction of the writer and executes the statement in it.
    async fn execute(
        &self,
        prepared: &PreparedSession,
        claim: &Claim,
        payload: String,
    ) -> Result<Execution, StoreError> {
        prepared
            .session
            .run(&format!(
                "set local role {}",
                escape_identifier(self.writer)
            ))
            .await?;

        let count = prepared.statement.params().len();
        let values = parameter_values(
            &self.declared.parameters,
            self.key,
            claim,
            Some(payload),
            count,
        );
        let values: Vec<&(dyn ToSql + Sync)> = values
            .iter()
            .map(|value| value as &(dyn ToSql + Sync))
            .collect();

        match prepared
            .session
            .client
            .execute(&prepared.statement, &values)
            .await
        {
            Ok(rows) if rows > 1 => {
                prepared.session.run("rollback").await?;
                let field = "spec.postgres.conditionalUpdate.statement";
                Err(StoreError::refused(format!(
                    "{field}: it affects {rows} rows for one key. The change was rolled back"
                )))
            }
            Ok(rows) => Ok(Execution::Rows(rows)),
            Err(error) => Ok(Execution::Error(sql_error(&error).to_string())),
        }
    }

    /// Ends the transaction. Zero affected rows count as a rejection.
    async fn finish(
        prepared: &PreparedSession,
        execution: Execution,
        should_commit: bool,
    ) -> Result<WriteResponse, StoreError> {
        let answer = match execution {
            Execution::Rows(0) => WriteResponse::Rejected("it returned no row".to_owned()),
            Execution::Rows(_) if should_commit => {
                let committed = prepared.session.client.batch_execute("commit").await;
                return Ok(committed.map_or_else(
                    |error| WriteResponse::Unclear(sql_error(&error).to_string()),
                    |()| WriteResponse::Accepted,
                ));
            }
            Execution::Rows(_) => WriteResponse::Accepted,
            Execution::Error(reason) => WriteResponse::Unclear(reason),
        };
        prepared.session.run("rollback").await?;
        Ok(answer)
    }

    async fn write_in_transaction(
        &self,
        prepared: &PreparedSession,
        claim: &Claim,
        payload: String,
    ) -> Result<WriteResponse, StoreError> {
        prepared
            .session
            .run("begin isolation level read committed")
            .await?;
        let execution = self.execute(prepared, claim, payload).await?;
        Self::finish(prepared, execution, !is_enormous(claim)).await
    }

    /// Deletes the row, runs the statement, and rolls both back.
    async fn after_removal(
        &self,
        claim: &Claim,
        payload: String,
    ) -> Result<WriteResponse, StoreError> {
        self.writing
            .session
            .run("begin isolation level read committed")
            .await?;

        let sql = format!(
            "delete from {} where {} = $1",
            self.table,
            escape_identifier(&self.statement.key)
        );
        let deleted = self
            .writing
            .session
            .client
            .execute(&sql, &[&TextParameter(Some(self.key.to_owned()))])
            .await;

        if let Err(error) = deleted {
            self.writing.session.run("rollback").await?;
            return Err(sql_error(&error));
        }

        let execution = self.execute(&self.writing, claim, payload).await?;
        Self::finish(&self.writing, execution, false).await
    }

    async fn clear(&self) -> Result<(), StoreError> {
        let sql = format!(
            "update {} set {} where {} = $1",
            self.table,
            self.initial,
            escape_identifier(&self.statement.key)
        );

        self.control.run("begin").await?;
        let rows = self
            .control
            .client
            .execute(&sql, &[&TextParameter(Some(self.key.to_owned()))])
            .await;
        self.control
            .run(if matches!(rows, Ok(1)) {
                "commit"
            } else {
                "rollback"
            })
            .await?;

        let rows = rows.map_err(|error| sql_error(&error))?;
        if rows == 1 {
            return Ok(());
        }
        Err(StoreError::refused(format!(
            "spec.postgres.conditionalUpdate.canaryKey: {rows} rows of {} have key {:?}, but exactly one \
             must: insert a row with this key and reserve it for probes",
            self.table, self.key
        )))
    }

    async fn read_marker(&self) -> Result<Option<String>, StoreError> {
        let payload = escape_identifier(&self.statement.payload);
        let key = escape_identifier(&self.statement.key);

        let is_numeric = *self
            .writing
            .statement
            .params()
            .get(usize::from(self.declared.parameters.payload) - 1)
            .unwrap_or(&Type::TEXT)
            == Type::NUMERIC;
        let expression = if is_numeric {
            format!("trim_scale({payload})")
        } else {
            payload
        };

        let sql = format!(
            "select {expression}::text from {} where {key} = $1",
            self.table
        );
        let row = self
            .control
            .query_opt(&sql, &[&TextParameter(Some(self.key.to_owned()))])
            .await?;
        Ok(row.map(|row| {
            let text = row.get::<_, Option<String>>(0).unwrap_or_default();
            self.written.get(&text).cloned().unwrap_or(text)
        }))
    }

    /// Waits until a session is blocked by another one.
    async fn wait_until_blocked(&self, pid: i32) -> Result<(), StoreError> {
        let started = Instant::now();
        while started.elapsed() < LOCK_WAIT_TIMEOUT {
            let row = self
                .control
                .query_one("select cardinality(pg_blocking_pids($1)) > 0", &[&pid])
                .await?;
            if row.get(0) {
                return Ok(());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Err(StoreError::TimedOut(LOCK_WAIT_TIMEOUT))
    }

    /// The former owner wrote and has not committed when the next one writes.
    async fn race_written(
        &mut self,
        old: &Claim,
        next: &Claim,
        marker: &str,
    ) -> Result<RaceResult, StoreError> {
        let payload = self.payload(marker)?;
        let next_payload = self.payload(&format!("{marker}-next"))?;

        self.open
            .session
            .run("begin isolation level read committed")
            .await?;
        let execution = self.execute(&self.open, old, payload).await?;
        if !matches!(execution, Execution::Rows(1)) {
            return Ok(RaceResult {
                landed_by_activation: false,
                landed: false,
                answer: Self::finish(&self.open, execution, true).await?,
            });
        }

        let mut next_write =
            std::pin::pin!(self.write_in_transaction(&self.writing, next, next_payload));
        let early = tokio::select! {
            answer = &mut next_write => Some(answer?),
            waiting = self.wait_until_blocked(self.writing.pid) => { waiting?; None }
        };

        let answer = Self::finish(&self.open, execution, true).await?;
        let was_early = early.is_some();
        let next_answer = match early {
            Some(answer) => answer,
            None => next_write.await?,
        };
        require_accepted(&next_answer)?;

        // The former owner's write may take effect before the next owner's write, but must not remain after
        // it.
        let is_stored = self.read_marker().await?.as_deref() == Some(marker);
        Ok(RaceResult {
            landed_by_activation: !is_stored && !was_early,
            landed: is_stored || !was_early,
            answer,
        })
    }

    /// The former owner's statement waits for the row that the next one wrote and has not committed.
    async fn race_begun(
        &mut self,
        old: &Claim,
        next: &Claim,
        marker: &str,
    ) -> Result<RaceResult, StoreError> {
        let payload = self.payload(marker)?;
        let next_payload = self.payload(&format!("{marker}-next"))?;

        self.writing
            .session
            .run("begin isolation level read committed")
            .await?;
        let execution = self.execute(&self.writing, next, next_payload).await?;

        let answer = {
            let mut old_write = std::pin::pin!(self.write_in_transaction(&self.open, old, payload));
            let early = tokio::select! {
                answer = &mut old_write => Some(answer?),
                waiting = self.wait_until_blocked(self.open.pid) => { waiting?; None }
            };
            require_accepted(&Self::finish(&self.writing, execution, true).await?)?;
            match early {
                Some(answer) => answer,
                None => old_write.await?,
            }
        };

        Ok(RaceResult {
            landed_by_activation: false,
            landed: self.read_marker().await?.as_deref() == Some(marker),
            answer,
        })
    }

    /// Does nothing: only an owner's write raises the row's fence.
    #[expect(clippy::unused_self, reason = "the signature is that of every canary")]
    fn move_fence(&self, _: u64, _: Option<&str>) -> Ready<Result<(), StoreError>> {
        ready(Ok(()))
    }

    async fn hold_open(&mut self, claim: &Claim, marker: &str) -> Result<(), StoreError> {
        let payload = self.payload(marker)?;
        self.write_in_transaction(&self.open, claim, payload)
            .await
            .map(drop)
    }

    async fn try_write(&mut self, write: Write<'_>) -> Result<WriteResponse, StoreError> {
        let payload = self.payload(write.marker)?;
        match write.via {
            Via::AfterRemoval => self.after_removal(write.claim, payload).await,
            Via::HeldOpen => {
                self.write_in_transaction(&self.open, write.claim, payload)
                    .await
            }
            Via::Own | Via::Reused => {
                self.write_in_transaction(&self.writing, write.claim, payload)
                    .await
            }
        }
    }

    async fn run_race(
        &mut self,
        old: &Claim,
        next: (u64, &'static str),
        race: Race,
        marker: &str,
    ) -> Result<RaceResult, StoreError> {
        let next = Claim::Made {
            foreign: false,
            epoch: next.0.to_string(),
            holder: next.1.to_owned(),
            sequence: 1,
        };
        match race {
            Race::HasWritten => self.race_written(old, &next, marker).await,
            Race::HasBegun => self.race_begun(old, &next, marker).await,
        }
    }
}

/// A race in which the next owner could not write is inconclusive.
fn require_accepted(next: &WriteResponse) -> Result<(), StoreError> {
    match next {
        WriteResponse::Accepted => Ok(()),
        other => Err(StoreError::refused(format!(
            "the next owner's write was not accepted in a race: {other:?}"
        ))),
    }
}

fn is_enormous(claim: &Claim) -> bool {
    let Claim::Made { epoch, .. } = claim else {
        return false;
    };
    epoch
        .parse::<u64>()
        .is_ok_and(|epoch| epoch > MAX_COMMITTED_EPOCH)
}

/// Returns the statement's parameter values in positional order.
pub(super) fn parameter_values(
    parameters: &Parameters,
    key: &str,
    claim: &Claim,
    payload: Option<String>,
    count: usize,
) -> Vec<TextParameter> {
    let (epoch, holder) = match claim {
        Claim::Absent => (None, None),
        Claim::Made { epoch, holder, .. } => (Some(epoch.clone()), Some(holder.clone())),
    };

    let mut values: Vec<_> = (0..count).map(|_| TextParameter(None)).collect();
    let mut set = |position: u8, value| {
        if let Some(slot) = values.get_mut(usize::from(position).wrapping_sub(1)) {
            *slot = TextParameter(value);
        }
    };

    set(parameters.key, Some(key.to_owned()));
    set(parameters.payload, payload);
    set(parameters.epoch, epoch);
    if let Some(position) = parameters.holder {
        set(position, holder);
    }
    values
}

impl_canary!(RowCanary<'_>);

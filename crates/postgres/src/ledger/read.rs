//! Administrative access to a ledger: counts for the operator, and listing and manual settlement of
//! operations for the CLI.

use std::time::Duration;

use fencedlock_client::ledger::{LedgerLocation, client::Effect};
use fencedlock_core::api::WriteBoundary;
use fencedlock_rules::conditions::ledger::{Counts, unknown_after};
use fencedlock_store::{
    ConnectionSource, Connector, StoreError,
    scheduler::{Schedulers, Work},
};
use futures::future::BoxFuture;
use kube::ResourceExt;
use serde::Serialize;
use tokio_postgres::{Row, types::ToSql};

use crate::{Database, Session, connection::settings::ConnectionConfig};

/// The current state of one operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Operation {
    /// The work item.
    pub work_item: String,
    /// The attempt number, starting at 1.
    pub attempt: i32,
    /// `intent`, `sent`, `confirmed`, `failed`, `unknown`, or `reconciled` once it was settled.
    pub state: String,
    /// The effect that was established: `happened`, `absent` or `compensated`.
    pub effect: Option<String>,
    /// The epoch of the owner that last updated the operation.
    pub epoch: i64,
    /// The identity of the owner that last updated the operation.
    pub holder: String,
    /// How often it was sent under its key.
    pub sends: i32,
    /// When it was sent last.
    pub sent_at: Option<String>,
    /// The receiver's response, or the reason why it is unknown.
    pub answer: Option<String>,
    /// The user and database role that settled the operation.
    pub settled_by: Option<String>,
    /// The reason given for the settlement.
    pub why: Option<String>,
    /// Whether it was sent and its outcome is not known.
    pub unsettled: bool,
    /// Whether the settlement contradicts the recorded outcome.
    pub contradicted: bool,
    /// Whether its work item may have taken effect more than once.
    pub repeated: bool,
}

/// A filter for listing operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OperationFilter {
    /// Operations that need attention: of unknown outcome, sent more than once, or contradicted.
    Open,
    /// All operations.
    All,
}

/// What shows whether an attempt may still be under way.
#[derive(Debug)]
pub struct AttemptState {
    /// The state's name in the ledger, such as `sent`.
    pub state: String,
    /// The epoch of the attempt's owner.
    pub epoch: i64,
    /// The time since it was last sent, by the database's clock. `None` if it never was, or that clock went back.
    pub since_sent: Option<Duration>,
}

/// A session with a ledger's database.
pub struct LedgerReader {
    session: Session,
    location: LedgerLocation,
}

impl std::fmt::Debug for LedgerReader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Reader")
            .field("place", &self.location)
            .finish_non_exhaustive()
    }
}

/// Prepares a count of the operations in a boundary's ledger. `None` if it declares none.
pub fn count(
    access: ConnectionSource,
    boundary: &WriteBoundary,
    schedulers: &Schedulers,
) -> Option<BoxFuture<'static, Result<Counts, StoreError>>> {
    let spec = &boundary.spec;
    let ledger = spec.ledger()?;
    let namespace = boundary.namespace()?;
    let location = LedgerLocation::new(
        &ledger.schema,
        &ledger.table,
        &namespace,
        &spec.lock_ref.name,
    );

    let database = Database::new(Connector::from(access), &namespace, schedulers);
    let overdue_after = unknown_after(ledger);

    Some(Box::pin(async move {
        let location = location.map_err(|error| StoreError::refused(error.to_string()))?;
        let (session, _turn) = database
            .session(Work::Read, tokio::time::Instant::now())
            .await?;
        LedgerReader { session, location }
            .counts(overdue_after)
            .await
    }))
}

/// The maximum number of operations in a listing, so that a ledger of any size can be inspected.
const MAX_OPERATIONS: i64 = 1_000;

impl LedgerReader {
    /// Connects to the ledger's database.
    ///
    /// # Errors
    /// When the database cannot be reached or refuses.
    pub async fn connect(
        access: &ConnectionSource,
        location: LedgerLocation,
    ) -> Result<Self, StoreError> {
        Ok(Self {
            session: ConnectionConfig::read(&access.clone().into())
                .await?
                .connect()
                .await?,
            location,
        })
    }

    /// Renders a query with the names of this ledger's views.
    fn render(&self, template: &str, filter: &str) -> String {
        let operations = self.location.object("_operations");
        let repeated = self.location.object("_repeated");
        fencedlock_core::util::sql::render(
            template,
            &[
                ("@operations@", operations.as_str()),
                ("@repeated@", &repeated),
                ("@filter@", filter),
            ],
        )
    }

    /// Counts overdue and repeated operations. An unknown outcome is overdue after `patience`, by the
    /// database's clock.
    ///
    /// # Errors
    /// When the ledger does not exist or the role may not read it.
    pub async fn counts(&self, patience: Duration) -> Result<Counts, StoreError> {
        let sql = self.render(include_str!("queries/counts.sql"), "");
        let parameters: [&(dyn ToSql + Sync); 4] = [
            &self.location.object(""),
            &patience.as_secs_f64(),
            &self.location.function("owner"),
            &self.location.lock(),
        ];
        let row = self.session.query_one(&sql, &parameters).await?;

        let number = |column| u64::try_from(row.get::<_, i64>(column)).unwrap_or_default();
        let next = row
            .get::<_, Option<f64>>("next_due")
            .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        Ok(Counts {
            overdue: number("overdue"),
            example: row.get("example"),
            next,
            repeated: number("repeated"),
            triggers: row.get("triggers"),
        })
    }

    /// Lists up to 1,000 operations, starting with those that need attention, newest first. Also returns
    /// whether there are more.
    ///
    /// # Errors
    /// When the ledger does not exist or the role may not read it.
    pub async fn operations(
        &self,
        filter: OperationFilter,
    ) -> Result<(Vec<Operation>, bool), StoreError> {
        let join = match filter {
            OperationFilter::All => String::new(),
            OperationFilter::Open => self.render(include_str!("queries/open_filter.sql"), ""),
        };
        let sql = self.render(include_str!("queries/operations.sql"), &join);
        let rows = self.session.query(&sql, &[&(MAX_OPERATIONS + 1)]).await?;

        let mut all: Vec<_> = rows.iter().map(to_operation).collect();

        let limit = usize::try_from(MAX_OPERATIONS).unwrap_or(usize::MAX);
        let has_more = all.len() > limit;
        all.truncate(limit);
        Ok((all, has_more))
    }

    /// Returns the state of an attempt, if it exists.
    ///
    /// # Errors
    /// When the ledger does not exist or the role may not read it.
    pub async fn state_of(
        &self,
        work_item: &str,
        attempt: i32,
    ) -> Result<Option<AttemptState>, StoreError> {
        let sql = format!(
            "select state, epoch, extract(epoch from clock_timestamp() - sent_at)::float8 as age \
             from {} where work_item = $1 and attempt = $2",
            self.location.object("_operations")
        );
        let row = self
            .session
            .query_opt(&sql, &[&work_item, &attempt])
            .await?;
        Ok(row.map(|row| AttemptState {
            state: row.get("state"),
            epoch: row.get("epoch"),
            since_sent: row
                .get::<_, Option<f64>>("age")
                .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()),
        }))
    }

    /// Records a manual settlement of an attempt. The latest settlement applies; earlier ones are kept as
    /// history.
    ///
    /// # Errors
    /// When there is no such attempt, it was never sent, or the role may not settle.
    pub async fn settle(
        &self,
        work_item: &str,
        attempt: i32,
        effect: Effect,
        settled_by: &str,
        reason: &str,
    ) -> Result<(), StoreError> {
        let sql = format!(
            "select {}($1, $2, $3, $4, $5)::text",
            self.location.function("settle")
        );
        self.session
            .query_one(
                &sql,
                &[&work_item, &attempt, &effect.as_str(), &settled_by, &reason],
            )
            .await?;
        Ok(())
    }
}

/// Converts a row of `operations.sql`.
fn to_operation(row: &Row) -> Operation {
    Operation {
        work_item: row.get("work_item"),
        attempt: row.get("attempt"),
        state: row.get("state"),
        effect: row.get("effect"),
        epoch: row.get("epoch"),
        holder: row.get("holder"),
        sends: row.get("sends"),
        sent_at: row.get("sent_at"),
        answer: row.get("answer"),
        settled_by: row.get("settled_by"),
        why: row.get("why"),
        unsettled: row.get("unsettled"),
        contradicted: row.get("contradicted"),
        repeated: row.get("repeated"),
    }
}

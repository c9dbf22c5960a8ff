//! Runs statements that are expected to be refused. Their errors are caught inside the server, so its log
//! shows only real refusals.

use fencedlock_core::util::sql::render;
use fencedlock_store::{
    StoreError,
    proof::{Outcome, ProbeFailure},
};
use postgres_protocol::escape::{escape_identifier, escape_literal};
use tokio_postgres::SimpleQueryMessage;

use super::session::{Session, sql_error};

/// The setting in which a block stores the caught error.
const ERROR_SETTING: &str = "fencedlock.caught";
/// The SQLSTATE for success.
const SUCCESS: &str = "00000";
/// The SQLSTATE of a statement that waited too long for a lock.
pub(crate) const LOCK_TIMEOUT: &str = "55P03";
/// The length of an SQLSTATE.
const SQLSTATE_LENGTH: usize = 5;

/// The error that a statement was refused with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CaughtError {
    /// The SQLSTATE.
    pub(crate) code: String,
    pub(crate) message: String,
}

impl CaughtError {
    /// Whether it is one of the guard's own two errors, which alone are a rejection.
    pub(crate) fn is_by_guard(&self) -> bool {
        matches!(self.code.as_str(), "FL001" | "FL002")
    }
}

impl std::fmt::Display for CaughtError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} (SQLSTATE {})", self.message, self.code)
    }
}

/// Builds a block that runs a statement as a role, and a query for the caught error. The role is set inside,
/// because a writer may not be allowed to run blocks. An application that catches an error in a savepoint and
/// commits the rest writes in the same way.
pub(crate) fn block(role: Option<&str>, statement: &str) -> String {
    let role = set_role(role);
    let body = format!(
        "begin {role} execute {}; exception when others then perform set_config('{ERROR_SETTING}', \
         sqlstate || sqlerrm, true); end",
        escape_literal(statement)
    );
    format!(
        "do {}; select current_setting('{ERROR_SETTING}', true)",
        escape_literal(&body)
    )
}

/// The statement that switches to a role for the transaction, or nothing.
pub(crate) fn set_role(role: Option<&str>) -> String {
    role.map_or_default(|role| format!("set local role {};", escape_identifier(role)))
}

/// Runs a [`block`] between statements that begin and end its transaction. Returns its error, or `None` on
/// success.
pub(crate) async fn run(
    session: &Session,
    before: &str,
    block: &str,
    after: &str,
) -> Result<Option<CaughtError>, StoreError> {
    match session
        .client
        .simple_query(&format!("{before}; {block}; {after}"))
        .await
    {
        Ok(response) => Ok(caught_error(&response)),
        Err(error) => uncaught_error(session, &error).await.map(Some),
    }
}

/// Runs statements as a role, each under its claim, and undoes them. Returns the error of each, or `None` on
/// success. The results end with the first timeout.
pub(crate) async fn run_each(
    session: &Session,
    role: Option<&str>,
    writes: &[(Option<&str>, &str)],
) -> Result<Vec<Option<CaughtError>>, StoreError> {
    let literal = |text: Option<&str>| text.map_or_else(|| "null".to_owned(), escape_literal);
    let (claims, statements): (Vec<_>, Vec<_>) = writes
        .iter()
        .map(|(claim, statement)| (literal(*claim), escape_literal(statement)))
        .unzip();

    let values = [
        ("@claims@", claims.join(", ")),
        ("@statements@", statements.join(", ")),
        ("@set_role@", set_role(role)),
        ("@setting@", escape_literal(ERROR_SETTING)),
        ("@success@", escape_literal(SUCCESS)),
        ("@lock_timeout@", escape_literal(LOCK_TIMEOUT)),
    ];

    match session
        .client
        .simple_query(&render(include_str!("../sql/refused_writes.sql"), &values))
        .await
    {
        Ok(response) => Ok(results(&response)
            .map(|result| (result.code != SUCCESS).then_some(result))
            .collect()),
        Err(error) => Ok(vec![
            Some(uncaught_error(session, &error).await?);
            writes.len()
        ]),
    }
}

/// Handles an error outside a block, or a timeout. It is unexpected and appears in the server's log.
async fn uncaught_error(
    session: &Session,
    error: &tokio_postgres::Error,
) -> Result<CaughtError, StoreError> {
    let Some(db) = error.as_db_error() else {
        return Err(sql_error(error));
    };
    session.run("rollback").await?;
    Ok(CaughtError {
        code: db.code().code().to_owned(),
        message: db.message().to_owned(),
    })
}

/// Evaluates a probe whose statement must fail with the SQLSTATE `expected`, or succeed if that is `None`.
pub(crate) fn outcome(
    description: &str,
    expected: Option<&str>,
    caught: Option<CaughtError>,
) -> Outcome {
    match (expected, caught) {
        (None, None) => Outcome::Passed,
        (Some(code), Some(caught)) if caught.code == code => Outcome::Passed,
        (Some(_), None) => Outcome::Failed(
            ProbeFailure::Accepted,
            format!("{description} was accepted"),
        ),
        (None, Some(caught)) if caught.code.starts_with("FL") => Outcome::Failed(
            ProbeFailure::Refused,
            format!("{description} was refused: {caught}"),
        ),
        (_, Some(caught)) => Outcome::Inconclusive(format!("{description}: {caught}")),
    }
}

/// Extracts the error that a [`block`] caught from the server's response.
pub(crate) fn caught_error(response: &[SimpleQueryMessage]) -> Option<CaughtError> {
    results(response).next()
}

/// The SQLSTATE and message in each row that has them.
fn results(response: &[SimpleQueryMessage]) -> impl Iterator<Item = CaughtError> {
    response.iter().filter_map(|message| {
        let SimpleQueryMessage::Row(row) = message else {
            return None;
        };
        let (code, message) = row.get(0)?.split_at_checked(SQLSTATE_LENGTH)?;
        Some(CaughtError {
            code: code.to_owned(),
            message: message.to_owned(),
        })
    })
}

/// Evaluates an expression of type text, and returns its value or the server's error.
pub(crate) async fn evaluate(
    session: &Session,
    expression: &str,
) -> Result<Result<String, CaughtError>, StoreError> {
    let store_value = format!(
        "select set_config('{ERROR_SETTING}', '{SUCCESS}' || coalesce({expression}, ''), true)"
    );

    Ok(
        match run(session, "begin", &block(None, &store_value), "commit").await? {
            Some(response) if response.code != SUCCESS => Err(response),
            response => Ok(response.map_or_default(|response| response.message)),
        },
    )
}

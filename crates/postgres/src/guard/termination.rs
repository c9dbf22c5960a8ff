//! Checks that an owner can be terminated when it stalls in a transaction, and counts those that takes have terminated.

use fencedlock_core::api::PostgresBoundary;
use fencedlock_store::{StoreError, terminations::TerminationLog};
use postgres_protocol::escape::escape_identifier;

use super::{
    installed::FenceRecord,
    names::{ObjectNames, TAKE, TAKE_KEY, TERMINATED},
};
use crate::Session;

/// Moves the count of the sessions that takes have terminated from the guard to `log`. A guard of an earlier version has none.
pub(crate) async fn collect(
    session: &Session,
    names: &ObjectNames,
    log: &TerminationLog,
) -> Result<(), StoreError> {
    let sql = include_str!("../queries/terminated_sessions.sql");
    if let Some(row) = session
        .prepared(sql, &[&names.object(TERMINATED)])
        .await?
        .pop()
    {
        let count = row.get::<_, i64>("count").unsigned_abs();
        log.record(&names.boundary, count, "the database's log names the process, in a line that begins with \"fencedlock: a takeover\"");
    }
    Ok(())
}

/// Returns why a writer's session cannot be terminated, and the remedy.
pub(crate) async fn obstacle(
    session: &Session,
    names: &ObjectNames,
    spec: &PostgresBoundary,
    record: &FenceRecord,
) -> Result<Option<String>, StoreError> {
    let take = if record.keys.is_some() {
        Some(TAKE_KEY)
    } else {
        record.takes.are_enabled.then_some(TAKE)
    };
    let take = take.map(|function| names.object(function));
    let exempt: Vec<&str> = spec
        .exempt_roles
        .iter()
        .map(|exempt| exempt.role.as_str())
        .collect();

    let sql = include_str!("../queries/unterminable_login.sql");
    let row = session
        .prepared(sql, &[&spec.writer_roles, &exempt, &take])
        .await?
        .pop();

    Ok(row.map(|row| {
        let (login, terminator): (&str, &str) = (row.get("login"), row.get("terminator"));
        let subject = if take.is_some() { "takes run as role" } else { "the operator uses role" };
        let role = escape_identifier(terminator);
        let remedy = if row.get("is_superuser") {
            "run the application as a role that is not a superuser".to_owned()
        } else if row.get("may_call") {
            format!("GRANT pg_signal_backend TO {role}")
        } else {
            format!("GRANT EXECUTE ON FUNCTION pg_terminate_backend TO {role}")
        };
        format!("{subject} {terminator:?}, which may not terminate the sessions of role {login:?}: {remedy}")
    }))
}

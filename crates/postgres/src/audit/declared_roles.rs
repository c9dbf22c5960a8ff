//! Checks that the roles in a spec exist, and that the probes can write its tables as them.

use fencedlock_core::{
    api::{Fix, PostgresBoundary, Problem, Reason},
    util::sql::render,
};
use fencedlock_rules::SetupFault;
use fencedlock_store::StoreError;
use tokio_postgres::Row;

use super::catalogue::ADMINISTRATORS;
use crate::Session;

/// The names of all roles on the server.
pub(crate) async fn existing(session: &Session) -> Result<Vec<String>, StoreError> {
    let roles = session
        .query("select rolname::text from pg_roles", &[])
        .await?;
    Ok(roles.iter().map(|row| row.get(0)).collect())
}

/// Fails with the first of the [`problems`].
pub(crate) async fn check(session: &Session, spec: &PostgresBoundary) -> Result<(), StoreError> {
    let first = problems(session, spec).await?.into_iter().next();
    first.map_or(Ok(()), |problem| {
        let is_missing = problem.reason == Reason::RoleMissing;
        let fault = if is_missing {
            SetupFault::RoleMissing
        } else {
            SetupFault::PrivilegeMissing
        };
        Err(StoreError::setup(fault, problem.message))
    })
}

pub(crate) async fn problems(
    session: &Session,
    spec: &PostgresBoundary,
) -> Result<Vec<Problem>, StoreError> {
    let sql = render(
        include_str!("../queries/bypass/writer_roles.sql"),
        &[("@administrators@", ADMINISTRATORS)],
    );

    let mut problems = Vec::new();
    for (field, roles) in [
        ("writerRoles", &spec.writer_roles),
        ("sharedWith", &spec.shared_with),
    ] {
        if !roles.is_empty() {
            let rows = session.prepared(&sql, &[roles]).await?;
            let rows = rows
                .iter()
                .filter(|row| spec.declared().has_tables() || row.get("is_missing"));
            problems.extend(rows.map(|row| describe(field, row)));
        }
    }
    Ok(problems)
}

fn describe(field: &str, row: &Row) -> Problem {
    let name: &str = row.get("name");
    let grant: &str = row.get("statement");
    let field = format!(
        "spec.postgres.{field}[{}]",
        row.get::<_, i64>("ordinal") - 1
    );

    if row.get("is_missing") {
        let message = format!("{field}: there is no role {name:?}: create it, or correct the name");
        return Problem::new(Reason::RoleMissing, message);
    }

    let cause =
        format!("{field}: the operator's role cannot become {name:?}, so it cannot test that role");
    if row.get("is_administrator") {
        let message = format!(
            "{cause}, and must not join an administrator: let the application write as an ordinary role"
        );
        return Problem::new(Reason::PrivilegeMissing, message);
    }

    if row.get("ends_password_login") {
        let message = format!(
            "{cause}, and must not join it, because Amazon RDS accepts no password from a member of rds_iam or \
             rds_ad: give its privileges to a new role, grant that role to {name:?}, and list the new role instead"
        );
        return Problem::new(Reason::PrivilegeMissing, message);
    }

    Problem::new(Reason::PrivilegeMissing, format!("{cause}: {grant}"))
        .with_fix(Fix::sql([format!("{grant};")]))
}

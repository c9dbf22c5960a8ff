//! Finds a guard that cannot run, and restores the privileges that it has lost.
//!
//! The guard's functions run as their owner, normally the operator's role. They survive the loss of its login and
//! its memberships, but not of its privileges in the guard's schema.

use fencedlock_core::util::text::and_more;
use fencedlock_store::StoreError;

use super::{
    names::{CHECK_KEY, ENTER, ObjectNames, SCHEMA},
    template::IGNORE_ERRORS,
};
use crate::Session;

/// What became of a guard that lacked a privilege. Each variant has the message for the status.
pub(crate) enum Repair {
    Done(String),
    /// The operator's role may not grant the privilege.
    Impossible(String),
}

/// A privilege that a role lacks, both as GRANT spells them.
struct LostPrivilege {
    role: String,
    privilege: String,
    /// Whether the guard needs it to check a write.
    stops_writes: bool,
    /// Whether the guard admits the writes that it cannot check.
    ignores_errors: bool,
}

impl LostPrivilege {
    fn grant(&self) -> String {
        format!("GRANT {} TO {}", self.privilege, self.role)
    }
}

/// Says what it means for the application that the guard cannot run.
pub(super) fn describe(cause: &str, ignores_errors: bool) -> String {
    let effect = if ignores_errors {
        "the guard counts no writes"
    } else {
        "writes to the guarded tables are failing"
    };
    format!("{effect}, because {cause}")
}

/// Grants the lost privileges again, if the guard cannot run without them. Returns `None` if it can.
pub(crate) async fn repair(
    session: &Session,
    names: &ObjectNames,
) -> Result<Option<Repair>, StoreError> {
    let lost = lost_privileges(session, names).await?;
    let Some(failure) = describe_first(&lost) else {
        return Ok(None);
    };

    for privilege in &lost {
        // The second read shows what the server refused.
        if let Err(error) = session.run(&privilege.grant()).await
            && !matches!(error, StoreError::Refused(_))
        {
            return Err(error);
        }
    }

    let remaining = lost_privileges(session, names).await?;
    let grants: Vec<_> = remaining
        .iter()
        .filter(|lost| lost.stops_writes)
        .map(LostPrivilege::grant)
        .collect();
    Ok(Some(match describe_first(&remaining).zip(grants.first()) {
        Some((failure, grant)) => Repair::Impossible(format!(
            "{failure}, and the operator may not grant that. As an administrator, run: {grant}{}",
            and_more(grants.len() - 1)
        )),
        None => Repair::Done(format!("{failure}. The operator has granted that again")),
    }))
}

fn describe_first(lost: &[LostPrivilege]) -> Option<String> {
    let LostPrivilege {
        role,
        privilege,
        ignores_errors,
        ..
    } = lost.iter().find(|lost| lost.stops_writes)?;
    Some(describe(
        &format!("the guard runs as role {role}, which lacks {privilege}"),
        *ignores_errors,
    ))
}

async fn lost_privileges(
    session: &Session,
    names: &ObjectNames,
) -> Result<Vec<LostPrivilege>, StoreError> {
    let functions = ["guard", "judge", CHECK_KEY, ENTER].map(|function| names.plain(function));
    let objects = names.all_plain_with_canary();

    let sql = include_str!("../queries/lost_privileges.sql");
    let rows = session
        .prepared(
            sql,
            &[&SCHEMA, &functions.as_slice(), &objects, &IGNORE_ERRORS],
        )
        .await?;

    Ok(rows
        .iter()
        .map(|row| LostPrivilege {
            role: row.get("role"),
            privilege: row.get("privilege"),
            stops_writes: row.get("stops_writes"),
            ignores_errors: row.get("ignores_errors"),
        })
        .collect())
}

//! Detects an application that connects as an exempt role while `writerRoles` names a role that nothing uses.
//!
//! A role is in use if it has a session, or if the guard recorded its write. The result is kept in the
//! database, so it outlasts the session and the operator.

use fencedlock_core::api::{LimitName, PostgresBoundary};
use fencedlock_rules::findings::finding::Finding;
use fencedlock_store::StoreError;

use super::{installed::FenceRecord, names::ROLE_SEQUENCES, template::GuardTemplate};
use crate::Session;

/// What [`record_and_evaluate`] found.
pub(crate) struct RolesInUse {
    /// The limit `WriterNotSeen`, if it applies.
    pub(crate) limit: Option<Finding>,
    /// Whether further sessions cannot change the result.
    pub(crate) is_settled: bool,
}

const SETTLED: RolesInUse = RolesInUse {
    limit: None,
    is_settled: true,
};

/// Stores in the guard's sequences which writer role or exempt role is in use. Returns the limit `WriterNotSeen` if only
/// an exempt role has been.
pub(crate) async fn record_and_evaluate(
    session: &Session,
    template: &GuardTemplate,
    spec: &PostgresBoundary,
    record: &FenceRecord,
) -> Result<RolesInUse, StoreError> {
    if !record.records_roles {
        return Ok(SETTLED);
    }

    let exempt: Vec<&str> = spec
        .exempt_roles
        .iter()
        .map(|exempt| exempt.role.as_str())
        .collect();
    let [last_login, writer_seen, exempt_seen] =
        ROLE_SEQUENCES.map(|sequence| template.names.object(sequence));

    let sql = include_str!("../queries/roles_in_use.sql");
    let row = session
        .prepared_one(
            sql,
            &[
                &spec.writer_roles,
                &exempt,
                &last_login,
                &writer_seen,
                &exempt_seen,
            ],
        )
        .await?;

    match (
        row.get::<_, Option<bool>>("is_recorded_writer_listed"),
        row.get::<_, Option<&str>>("writer_now"),
    ) {
        (Some(true), _) => return Ok(SETTLED),
        (_, writer @ Some(_)) => {
            store(session, template, "writer_seen", writer).await?;
            store(session, template, "exempt_seen", None).await?;
            return Ok(SETTLED);
        }
        // `writerRoles` changed, so the guard has to record logins again.
        (Some(false), None) => store(session, template, "writer_seen", None).await?,
        (None, None) => {}
    }

    let recorded: Option<&str> = row.get("exempt_recorded");
    let now: Option<&str> = row.get("exempt_now");
    if recorded.is_none() && now.is_some() {
        store(session, template, "exempt_seen", now).await?;
    }

    let limit = recorded.or(now).map(|role| Finding::limit(LimitName::WriterNotSeen, format!(
            "exempt role {role:?} has used the database, and no role in spec.postgres.writerRoles has: run \
             the application as a writer role")));
    Ok(RolesInUse {
        limit,
        is_settled: false,
    })
}

/// Stores the hash of a role's name in a sequence, or clears it.
async fn store(
    session: &Session,
    template: &GuardTemplate,
    sequence: &str,
    role: Option<&str>,
) -> Result<(), StoreError> {
    let sql = include_str!("../queries/store_role.sql");
    session
        .query(sql, &[&template.names.object(sequence), &role])
        .await
        .map(drop)
}

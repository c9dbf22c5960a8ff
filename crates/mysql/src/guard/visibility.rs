//! Finds the guards' triggers, which the catalogue shows only to a user with the privilege TRIGGER.

use std::collections::BTreeSet;

use super::installed::Trigger;
use crate::connection::{
    error::{Error, Result},
    own_grants::{GLOBAL, OwnGrants},
    privileges::{PrivilegeTarget, Privileges},
    quote::QualifiedName,
    session::Session,
};

/// The triggers of all guards on the server, as far as the user may see them.
pub(crate) async fn all_triggers(session: &mut Session) -> Result<Vec<Trigger>> {
    Trigger::read(session, "trigger_name like 'fencedlock%'")
        .await?
        .complete()
}

/// Fails if one of a guard's tables may have triggers that the catalogue hides from this user.
pub(crate) async fn require_visible(
    session: &mut Session,
    tables: &BTreeSet<QualifiedName>,
    seen: &[&Trigger],
) -> Result<()> {
    let unseen: Vec<_> = tables
        .iter()
        .filter(|table| seen.iter().all(|t| t.table != **table))
        .collect();
    // SHOW GRANTS includes active roles, through which a managed service's administrator has its privileges.
    if unseen.is_empty() || OwnGrants::read(session).await?.has("TRIGGER", GLOBAL) {
        return Ok(());
    }

    let privileges = match Privileges::read(session).await {
        Err(error) if error.is_denied() => Privileges::default(),
        privileges => privileges?,
    };

    let is_hidden = |table: &&_| {
        !privileges.has_itself(&session.login, PrivilegeTarget::Table(table), "TRIGGER")
    };
    unseen.into_iter().find(is_hidden).map_or(Ok(()), |table| {
        Err(Error::refused(format!(
            "user {:?} needs the privilege TRIGGER on table {table}: grant it, or connect as an administrator",
            session.login
        )))
    })
}

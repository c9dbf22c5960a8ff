//! Finds the logins that may write a guarded table, and that mode Enforce refuses without a claim.

use fencedlock_core::{
    api::{GuardMode, PostgresBoundary},
    util::sql::render,
};
use fencedlock_store::{RefusedLogins, StoreError};
use tokio_postgres::types::Oid;

use super::{catalogue::ADMINISTRATORS, sharing::oids};
use crate::{Session, guard::InstalledGuard};

pub(crate) async fn read(
    session: &Session,
    spec: &PostgresBoundary,
    installed: &InstalledGuard,
) -> Result<RefusedLogins, StoreError> {
    of_tables(session, spec, &oids(installed)).await
}

/// Like [`read`], as if the boundary guarded these tables.
pub(crate) async fn of_tables(
    session: &Session,
    spec: &PostgresBoundary,
    tables: &[Oid],
) -> Result<RefusedLogins, StoreError> {
    let sql = render(
        include_str!("../queries/refused_logins.sql"),
        &[("@administrators@", ADMINISTRATORS)],
    );
    let exempt: Vec<&str> = spec
        .exempt_roles
        .iter()
        .map(|exempt| exempt.role.as_str())
        .collect();
    let rows = session
        .prepared(
            &sql,
            &[&tables, &spec.writer_roles, &spec.shared_with, &exempt],
        )
        .await?;

    let mut logins = RefusedLogins::default();
    for row in rows {
        let list = match (row.get("is_worker"), row.get("is_administrator")) {
            (true, _) => &mut logins.workers,
            (false, true) => &mut logins.administrators,
            (false, false) => &mut logins.unlisted,
        };
        list.push(row.get("name"));
    }
    Ok(logins)
}

/// For shared tables in mode Enforce, a note that names the unlisted logins.
pub(crate) async fn note(
    session: &Session,
    mode: GuardMode,
    spec: &PostgresBoundary,
    installed: &InstalledGuard,
) -> Result<Option<String>, StoreError> {
    if mode == GuardMode::Observe || !spec.declared().is_shared() {
        return Ok(None);
    }
    Ok(read(session, spec, installed)
        .await?
        .note("spec.postgres.sharedWith"))
}

//! What the descriptions of SQL databases have in common.

use super::{section::ExclusiveTarget, traits::OrphanMessages};
use crate::api::{postgres::SqlTables, write_boundary::WriteBoundarySpec};

pub(super) const ROLLBACK_CAUSE: &str = "database was restored or failed over";

pub(super) const ORPHANED: OrphanMessages = OrphanMessages {
    location: "this database has guards without a WriteBoundary in this cluster",
    remedy: "remove the guard: fencedlock guard remove",
    event: "the same database has a guard of WriteBoundary NAMESPACE/NAME, which does not \
            exist in this cluster. In mode Enforce it admits only its last owner. Recreate \
            the WriteBoundary, or remove the guard: fencedlock guard remove NAME -n \
            NAMESPACE. If another cluster has that WriteBoundary, do neither. Guarded: \
            TARGETS",
};

pub(super) fn targets<'a>(
    sql: SqlTables<'a>,
    spec: &WriteBoundarySpec,
) -> Vec<ExclusiveTarget<'a>> {
    let tables = sql.exclusive.iter();
    tables
        .map(|table| (spec.store_id(), [&*table.schema, &*table.name]))
        .collect()
}

pub(super) fn names(sql: SqlTables<'_>) -> Vec<(&'static str, &str)> {
    sql.names()
        .map(|(_, name)| ("the table of a write boundary", name))
        .collect()
}

pub(super) fn guarded_entries(sql: SqlTables<'_>) -> Vec<String> {
    sql.names()
        .map(|(schema, name)| format!("{schema}.{name}"))
        .collect()
}

/// The logins of `sharedWith`, as entries of `status.coverage.exempt`.
pub(super) fn shared_entries(shared_with: &[String]) -> impl Iterator<Item = String> {
    shared_with
        .iter()
        .map(|login| format!("{login} (may write without a claim)"))
}

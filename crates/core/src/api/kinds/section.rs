//! The questions that every store's section of a spec answers, such as `spec.redis`. Start with [`Section`].

use crate::api::{
    postgres::{Connection, SqlTables},
    write_boundary::WriteBoundarySpec,
};

/// The store ID and name of a guarded table, object or key pattern. No two locks may guard the same target.
pub type ExclusiveTarget<'a> = (String, [&'a str; 2]);

/// The part of a WriteBoundary that belongs to one type. No method has a default, because a store that forgot its
/// targets would let two locks guard the same one.
pub(super) trait Section {
    /// The tables, if the store is a SQL database.
    fn sql_tables(&self) -> Option<SqlTables<'_>>;

    /// The section's own reference to the store's URL.
    fn url(&self) -> Option<&Connection>;

    /// The targets that no other lock may guard. `spec` contains this section.
    fn targets(&self, spec: &WriteBoundarySpec) -> Vec<ExclusiveTarget<'_>>;

    /// The user-chosen names of the targets, as pairs of description and name.
    fn names(&self) -> Vec<(&'static str, &str)>;

    /// The entries of `status.coverage.guarded`, for a coverage that is derived from permissions.
    fn guarded_entries(&self) -> Vec<String>;

    /// The entries of `status.coverage.exempt`, for a coverage that is derived from permissions.
    fn exempt_entries(&self) -> Vec<String>;
}

//! The questions that every store's section of a spec answers, such as `spec.redis`. Start with [`Section`].

use crate::api::{
    external::ExternalBoundary,
    kubernetes::KubernetesBoundary,
    postgres::{Connection, SqlTables},
    service_account::ServiceAccountBoundary,
    write_boundary::WriteBoundarySpec,
};

/// The store ID and name of a guarded table, object or key pattern. No two locks may guard the same target.
pub type ExclusiveTarget<'a> = (String, [&'a str; 2]);

/// What a boundary protects, with the settings that the rules for such things need.
#[derive(Clone, Copy)]
pub(super) enum Protected<'a> {
    /// Tables in a SQL database.
    Tables(SqlTables<'a>),
    /// Keys in a key-value store.
    Keys,
    /// Objects in the API server.
    Objects(&'a KubernetesBoundary),
    /// Every API write of an account.
    Account(&'a ServiceAccountBoundary),
    /// A receiver that cannot refuse a former owner.
    Receiver(&'a ExternalBoundary),
}

/// The part of a WriteBoundary that belongs to one type. No method has a default, because a store that forgot its
/// targets would let two locks guard the same one.
pub(super) trait Section {
    /// What the boundary protects.
    fn protected(&self) -> Protected<'_>;

    /// The section's own reference to the URL of its store or ledger, with the path of that field.
    fn url(&self) -> Option<(&Connection, &'static str)>;

    /// The targets that no other lock may guard. `spec` contains this section.
    fn targets(&self, spec: &WriteBoundarySpec) -> Vec<ExclusiveTarget<'_>>;

    /// The user-chosen names of the targets, as pairs of description and name.
    fn names(&self) -> Vec<(&'static str, &str)>;

    /// The entries of `status.coverage.guarded`, for a coverage that is derived from permissions.
    fn guarded_entries(&self) -> Vec<String>;

    /// The entries of `status.coverage.exempt`, for a coverage that is derived from permissions.
    fn exempt_entries(&self) -> Vec<String>;
}

//! Describes boundaries of type Postgres.

use super::{
    section::{ExclusiveTarget, Protected, Section},
    sql,
    traits::{AfterDeletion, BoundaryTraits, ObserveBehaviour, removal_command},
};
use crate::api::{
    postgres::{Connection, PostgresBoundary},
    write_boundary::{BoundaryType, WriteBoundarySpec},
};

/// The first remedy for an unordered token. It needs a PostgreSQL guard.
pub const DATABASE_EPOCHS_REMEDY: &str = "set epochs: Database in spec.coordinator.external, with a PostgreSQL \
    boundary that has no conditionalUpdate, or ";

pub(super) const TRAITS: BoundaryTraits = BoundaryTraits {
    can_refuse: true,
    may_be_new: false,
    counts_refusals: true,
    is_outside_cluster: true,
    has_standbys: false,
    guards_tables: true,
    issues_epochs: true,
    needs_worker_credential: true,
    enforces_without_activation: true,
    observes_without_activation: true,
    may_stay_closed: true,
    observation: ObserveBehaviour::CountsWrites,
    after_deletion: AfterDeletion::Stays,
    rollback_cause: sql::ROLLBACK_CAUSE,
    epochs_remedy: DATABASE_EPOCHS_REMEDY,
    removal: removal_command,
    orphaned: sql::ORPHANED,
};

/// Whether owners of a lock outside Kubernetes can take the fence with their ordered token. Only a PostgreSQL guard
/// accepts one.
pub fn accepts_tokens(type_: BoundaryType) -> bool {
    type_ == BoundaryType::Postgres
}

/// Whether the spec has the section of a guard that can protect the table of an operation ledger.
pub(super) fn can_guard_ledger(spec: &WriteBoundarySpec) -> bool {
    spec.postgres.is_some()
}

impl Section for PostgresBoundary {
    fn protected(&self) -> Protected<'_> {
        Protected::Tables(self.declared())
    }

    fn url(&self) -> Option<(&Connection, &'static str)> {
        Some((
            self.connection.as_ref()?,
            "spec.postgres.connection.secretKeyRef",
        ))
    }

    fn targets(&self, spec: &WriteBoundarySpec) -> Vec<ExclusiveTarget<'_>> {
        sql::targets(self.declared(), spec)
    }

    fn names(&self) -> Vec<(&'static str, &str)> {
        sql::names(self.declared())
    }

    fn guarded_entries(&self) -> Vec<String> {
        sql::guarded_entries(self.declared())
    }

    fn exempt_entries(&self) -> Vec<String> {
        let roles = self.exempt_roles.iter().map(|exempt| exempt.role.clone());
        let functions = self
            .exempt_functions
            .iter()
            .map(|exempt| format!("function {}", exempt.function));
        roles
            .chain(functions)
            .chain(sql::shared_entries(&self.shared_with))
            .collect()
    }
}

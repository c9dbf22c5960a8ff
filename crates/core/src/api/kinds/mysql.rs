//! Describes boundaries of type MySQL.

use super::{
    section::{ExclusiveTarget, Protected, Section},
    sql,
    traits::{AfterDeletion, BoundaryTraits, ObserveBehaviour, removal_command},
};
use crate::api::{mysql::MySqlBoundary, postgres::Connection, write_boundary::WriteBoundarySpec};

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
    epochs_remedy: "set epochs: Database in spec.coordinator.external, or ",
    removal: removal_command,
    orphaned: sql::ORPHANED,
};

impl Section for MySqlBoundary {
    fn protected(&self) -> Protected<'_> {
        Protected::Tables(self.declared())
    }

    fn url(&self) -> Option<(&Connection, &'static str)> {
        Some((
            self.connection.as_ref()?,
            "spec.mysql.connection.secretKeyRef",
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
        let users = self.exempt_users.iter().map(|exempt| exempt.user.clone());
        sql::shared_entries(&self.shared_with)
            .chain(users)
            .collect()
    }
}

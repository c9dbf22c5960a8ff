//! Describes boundaries of type Redis.

use super::{
    section::{ExclusiveTarget, Protected, Section},
    traits::{
        AfterDeletion, BoundaryTraits, GuardNames, ObserveBehaviour, OrphanMessages,
        removal_command,
    },
};
use crate::api::{
    postgres::Connection,
    redis::RedisBoundary,
    write_boundary::{BoundaryType, WriteBoundarySpec},
};

pub(super) const TRAITS: BoundaryTraits = BoundaryTraits {
    can_refuse: true,
    may_be_new: false,
    counts_refusals: true,
    is_outside_cluster: true,
    has_standbys: true,
    guards_tables: false,
    issues_epochs: false,
    needs_worker_credential: true,
    enforces_without_activation: false,
    observes_without_activation: false,
    may_stay_closed: false,
    observation: ObserveBehaviour::ListsUsers,
    after_deletion: AfterDeletion::Stays,
    rollback_cause: "server was restarted, restored or failed over",
    epochs_remedy: "",
    removal,
    orphaned: OrphanMessages::NONE,
};

fn removal(names: GuardNames<'_>) -> String {
    format!("{} --lock {}", removal_command(names), names.lock)
}

/// Whether the guard admits only an owner whose identity ends in the hash of a password, as a Redis guard does.
pub fn needs_password_hash(type_: BoundaryType) -> bool {
    type_ == BoundaryType::Redis
}

impl Section for RedisBoundary {
    fn protected(&self) -> Protected<'_> {
        Protected::Keys
    }

    fn url(&self) -> Option<(&Connection, &'static str)> {
        Some((
            self.connection.as_ref()?,
            "spec.redis.connection.secretKeyRef",
        ))
    }

    fn targets(&self, spec: &WriteBoundarySpec) -> Vec<ExclusiveTarget<'_>> {
        self.keys
            .iter()
            .map(|keys| (spec.store_id(), ["keys", &**keys]))
            .collect()
    }

    fn names(&self) -> Vec<(&'static str, &str)> {
        self.keys
            .iter()
            .map(|keys| ("the keys of a write boundary", keys.as_str()))
            .collect()
    }

    fn guarded_entries(&self) -> Vec<String> {
        self.keys.clone()
    }

    fn exempt_entries(&self) -> Vec<String> {
        self.exempt_users
            .iter()
            .map(|exempt| exempt.user.clone())
            .collect()
    }
}

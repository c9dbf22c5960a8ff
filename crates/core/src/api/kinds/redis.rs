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
    write_boundary::{StoreIdExt, WriteBoundarySpec},
};

pub(super) const TRAITS: BoundaryTraits = BoundaryTraits {
    can_refuse: true,
    may_be_new: false,
    counts_refusals: true,
    is_outside_cluster: true,
    has_standbys: true,
    guards_tables: false,
    guards_ledgers: false,
    fences_account: false,
    has_rbac_coverage: false,
    issues_epochs: false,
    accepts_tokens: false,
    needs_worker_credential: true,
    needs_password_hash: true,
    drains_requests: false,
    needs_restart_drain: false,
    needs_published_proof: false,
    enforces_without_activation: false,
    observes_without_activation: false,
    may_stay_closed: false,
    explains_limits: false,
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

impl Section for RedisBoundary {
    fn protected(&self) -> Protected<'_> {
        Protected::Keys
    }

    fn url(&self) -> Option<&Connection> {
        Some(&self.connection)
    }

    fn targets(&self, spec: &WriteBoundarySpec) -> Vec<ExclusiveTarget<'_>> {
        self.keys
            .iter()
            .map(|keys| (spec.store_id(&self.connection), ["keys", &**keys]))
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

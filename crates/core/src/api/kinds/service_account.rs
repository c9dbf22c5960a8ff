//! Describes boundaries of type ServiceAccount. They guard every API write of the account, so their coverage is
//! not derived from permissions.

use super::{
    section::{ExclusiveTarget, Protected, Section},
    traits::{AfterDeletion, BoundaryTraits, GuardNames, ObserveBehaviour, OrphanMessages},
};
use crate::api::{
    postgres::Connection, service_account::ServiceAccountBoundary,
    write_boundary::WriteBoundarySpec,
};

pub(super) const TRAITS: BoundaryTraits = BoundaryTraits {
    can_refuse: true,
    may_be_new: true,
    counts_refusals: false,
    is_outside_cluster: false,
    has_standbys: false,
    guards_tables: false,
    guards_ledgers: false,
    fences_account: true,
    has_rbac_coverage: false,
    issues_epochs: false,
    accepts_tokens: false,
    needs_worker_credential: false,
    needs_password_hash: false,
    drains_requests: true,
    needs_restart_drain: false,
    needs_published_proof: true,
    enforces_without_activation: false,
    observes_without_activation: true,
    may_stay_closed: false,
    explains_limits: true,
    observation: ObserveBehaviour::WarnsPods,
    after_deletion: AfterDeletion::Opens,
    rollback_cause: "cluster was restored",
    epochs_remedy: "",
    removal,
    orphaned: OrphanMessages::NONE,
};

fn removal(_: GuardNames<'_>) -> String {
    "remove the account from the chart's guard.writers, unless a running operator opens the guard"
        .to_owned()
}

impl Section for ServiceAccountBoundary {
    fn protected(&self) -> Protected<'_> {
        Protected::Account(self)
    }

    fn url(&self) -> Option<&Connection> {
        None
    }

    fn targets(&self, _: &WriteBoundarySpec) -> Vec<ExclusiveTarget<'_>> {
        // The chart enrols an account for only one lock.
        Vec::new()
    }

    fn names(&self) -> Vec<(&'static str, &str)> {
        vec![("the ServiceAccount of a write boundary", self.name.as_str())]
    }

    fn guarded_entries(&self) -> Vec<String> {
        Vec::new()
    }

    fn exempt_entries(&self) -> Vec<String> {
        Vec::new()
    }
}

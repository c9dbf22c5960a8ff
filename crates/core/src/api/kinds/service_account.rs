//! Describes boundaries of type ServiceAccount. They guard every API write of the account, so their coverage is
//! not derived from permissions.

use super::{
    section::{ExclusiveTarget, Protected, Section},
    traits::{AfterDeletion, BoundaryTraits, GuardNames, ObserveBehaviour, OrphanMessages},
};
use crate::api::{
    postgres::Connection,
    service_account::ServiceAccountBoundary,
    write_boundary::{BoundaryType, WriteBoundarySpec},
};

pub(super) const TRAITS: BoundaryTraits = BoundaryTraits {
    can_refuse: true,
    may_be_new: true,
    counts_refusals: false,
    is_outside_cluster: false,
    has_standbys: false,
    guards_tables: false,
    issues_epochs: false,
    needs_worker_credential: false,
    enforces_without_activation: false,
    observes_without_activation: true,
    may_stay_closed: false,
    observation: ObserveBehaviour::WarnsPods,
    after_deletion: AfterDeletion::Opens,
    rollback_cause: "cluster was restored",
    epochs_remedy: "",
    removal,
    orphaned: OrphanMessages::NONE,
};

fn removal(_: GuardNames<'_>) -> String {
    "remove the account from the chart's values, unless a running operator opens the guard"
        .to_owned()
}

/// Whether the guard fences every write of an account, whatever the target.
pub fn fences_account(type_: BoundaryType) -> bool {
    type_ == BoundaryType::ServiceAccount
}

impl Section for ServiceAccountBoundary {
    fn protected(&self) -> Protected<'_> {
        Protected::Account(self)
    }

    fn url(&self) -> Option<(&Connection, &'static str)> {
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

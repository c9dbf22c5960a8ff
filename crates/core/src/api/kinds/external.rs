//! Describes boundaries of type External, which have no guard.

use super::{
    section::{ExclusiveTarget, Protected, Section},
    traits::{AfterDeletion, BoundaryTraits, ObserveBehaviour, OrphanMessages, removal_command},
};
use crate::api::{
    external::ExternalBoundary, postgres::Connection, write_boundary::WriteBoundarySpec,
};

pub(super) const TRAITS: BoundaryTraits = BoundaryTraits {
    can_refuse: false,
    may_be_new: false,
    counts_refusals: false,
    is_outside_cluster: false,
    has_standbys: false,
    guards_tables: false,
    issues_epochs: false,
    needs_worker_credential: false,
    enforces_without_activation: false,
    observes_without_activation: false,
    may_stay_closed: false,
    observation: ObserveBehaviour::Nothing,
    after_deletion: AfterDeletion::Stays,
    rollback_cause: "",
    epochs_remedy: "",
    removal: removal_command,
    orphaned: OrphanMessages::NONE,
};

impl Section for ExternalBoundary {
    fn protected(&self) -> Protected<'_> {
        Protected::Receiver(self)
    }

    fn url(&self) -> Option<(&Connection, &'static str)> {
        let url = self.ledger.as_ref()?.connection.as_ref()?;
        Some((url, "spec.external.ledger.connection.secretKeyRef"))
    }

    fn targets(&self, _: &WriteBoundarySpec) -> Vec<ExclusiveTarget<'_>> {
        Vec::new()
    }

    fn names(&self) -> Vec<(&'static str, &str)> {
        vec![("the receiver of a write boundary", self.receiver.as_str())]
    }

    fn guarded_entries(&self) -> Vec<String> {
        Vec::new()
    }

    fn exempt_entries(&self) -> Vec<String> {
        Vec::new()
    }
}

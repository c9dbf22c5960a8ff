//! Describes boundaries of type Kubernetes.

use super::{
    section::{ExclusiveTarget, Protected, Section},
    traits::{AfterDeletion, BoundaryTraits, GuardNames, ObserveBehaviour, OrphanMessages},
};
use crate::api::{
    kubernetes::KubernetesBoundary,
    postgres::Connection,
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
    observes_without_activation: false,
    may_stay_closed: false,
    observation: ObserveBehaviour::WarnsWriters,
    after_deletion: AfterDeletion::EndsWithNamespace,
    rollback_cause: "cluster was restored",
    epochs_remedy: "",
    removal,
    orphaned: OrphanMessages {
        location: "ConfigMap fencedlock-fences has fences without a WriteBoundary",
        remedy: "list its objects in another one",
        event: "WriteBoundary NAMESPACE/NAME is gone, and its fence in ConfigMap \
                fencedlock-fences still admits only its last owner. Create it again, or list its \
                objects in another one. Fenced: TARGETS",
    },
};

fn removal(GuardNames { boundary, .. }: GuardNames<'_>) -> String {
    format!(
        "remove the guard from the objects with the label fencedlock.dev/boundary={boundary}, as the \
         manual's page on Kubernetes objects describes"
    )
}

/// Whether the operator has to delay an activation after the owner's pod restarted. A guard of Kubernetes objects
/// would take a request of the former process for the new one's.
pub fn needs_restart_drain(type_: BoundaryType) -> bool {
    type_ == BoundaryType::Kubernetes
}

/// A resource with its API group, as kubectl spells it.
pub fn qualified_resource(group: &str, plural: &str) -> String {
    if group.is_empty() {
        plural.to_owned()
    } else {
        format!("{plural}.{group}")
    }
}

impl Section for KubernetesBoundary {
    fn protected(&self) -> Protected<'_> {
        Protected::Objects(self)
    }

    fn url(&self) -> Option<(&Connection, &'static str)> {
        None
    }

    fn targets(&self, _: &WriteBoundarySpec) -> Vec<ExclusiveTarget<'_>> {
        let named = self.targets.iter().flat_map(|target| {
            target
                .names
                .iter()
                .map(|name| (format!("\0{}", target.group), [&*target.resource, &**name]))
        });
        named.collect()
    }

    fn names(&self) -> Vec<(&'static str, &str)> {
        let targets = self.targets.iter();
        targets
            .map(|target| ("the target of a write boundary", target.resource.as_str()))
            .collect()
    }

    fn guarded_entries(&self) -> Vec<String> {
        let mut entries = Vec::new();
        for target in &self.targets {
            let resource = qualified_resource(&target.group, &target.resource);
            entries.extend(target.names.iter().map(|name| format!("{resource}:{name}")));
            entries.extend(
                target
                    .selector
                    .iter()
                    .map(|selector| format!("{resource} with labels {selector}")),
            );
        }

        entries
    }

    fn exempt_entries(&self) -> Vec<String> {
        let writers = self
            .exemptions
            .iter()
            .map(|exempt| format!("{} (may write)", exempt.user));
        let status_writers = self
            .status_writers
            .iter()
            .map(|exempt| format!("{} (may write status)", exempt.user));
        let subjects = self
            .exempt_subjects
            .iter()
            .filter_map(|exempt| exempt.user.clone().or_else(|| exempt.group.clone()));

        writers.chain(status_writers).chain(subjects).collect()
    }
}

//! Gathers the limits and coverage of a ServiceAccount boundary, which also depend on its lock.

use fencedlock_catalog::systems::{external_effects, unknown_effects};
use fencedlock_core::api::{BoundaryType, Coverage, LimitName, WriteBoundary, WriteBoundaryStatus};
use fencedlock_rules::{
    access::service_account::{self, DELEGATED_EFFECTS},
    findings::{evidence::BoundaryEvidence, finding::Finding},
};

use crate::{objects::key::key_of, shard::Shard};

/// The facts about a ServiceAccount boundary that the operator derives itself.
pub(crate) struct AccountFacts {
    pub(crate) limits: Vec<(LimitName, String)>,
    pub(crate) coverage: Coverage,
}

impl AccountFacts {
    /// Brings the limits from a proof or from a recorded status up to date.
    pub(super) fn apply(&self, seen: &mut BoundaryEvidence) {
        let is_derived = |name| {
            name == LimitName::ExternalEffectsNotFenced
                || self.limits.iter().any(|(limit, _)| *limit == name)
        };

        seen.findings
            .retain(|finding| !finding.limit_name().is_some_and(is_derived));
        seen.findings.extend(
            self.limits
                .iter()
                .map(|(name, detail)| Finding::limit_with_remedy(*name, detail)),
        );
    }
}

/// Returns `None` for a boundary of another type.
pub(crate) fn gather(shard: &Shard, boundary: &WriteBoundary) -> Option<AccountFacts> {
    boundary.spec.fenced_account()?;

    let lock = key_of(boundary).sibling(&boundary.spec.lock_ref.name);
    let lease = shard
        .caches
        .locks
        .object(&lock)
        .and_then(|lock| lock.ok()?.spec.coordinator.lease);
    let pod_namespace = lease
        .as_ref()
        .and_then(|lease| lease.pod_namespace.as_deref());

    let images = shard
        .jobs
        .proofs
        .last(boundary)
        .map_or_default(|last| last.images.clone());
    let lease_name = lease.as_ref().map(|lease| lease.name.as_str());
    let mut effects = external_effects(&images, lease_name);

    // Before the first proof, and while the account has no pods, the recorded result still applies.
    if effects.is_empty()
        && images.is_empty()
        && boundary.status.as_ref().is_some_and(records_effects)
    {
        effects.push("the controller is known to act outside the API server".to_owned());
    }

    let has_external = BoundaryType::all_with(|kind| !kind.can_refuse)
        .any(|type_| shard.boundary_of_type(&lock, type_).is_some());
    let is_delegated = !effects.is_empty() && has_external;
    let pod_namespace = pod_namespace.unwrap_or_else(|| lock.namespace());
    let mut coverage = service_account::coverage(&boundary.spec, pod_namespace, is_delegated)?;

    if !has_external && (!images.is_empty() || records_unknown_effects(boundary)) {
        coverage.not_checked = unknown_effects(&images, lease_name).map(str::to_owned);
    }

    Some(AccountFacts {
        limits: service_account::limits(&boundary.spec, &effects, is_delegated),
        coverage,
    })
}

/// Whether the status says that the controller's effects outside the API server are unknown.
fn records_unknown_effects(boundary: &WriteBoundary) -> bool {
    boundary
        .status
        .as_ref()
        .and_then(|status| status.coverage.as_ref()?.not_checked.as_ref())
        .is_some()
}

/// Whether the status says that the controller has effects outside the API server.
fn records_effects(status: &WriteBoundaryStatus) -> bool {
    let guarded = status
        .coverage
        .as_ref()
        .and_then(|coverage| coverage.guarded.as_ref());

    status
        .limits
        .iter()
        .any(|limit| limit.name == LimitName::ExternalEffectsNotFenced)
        || guarded.is_some_and(|guarded| guarded.names.iter().any(|name| name == DELEGATED_EFFECTS))
}

//! Derives the state of a lock with an external coordinator, whose owners take the fences themselves.

use fencedlock_core::{
    api::{FencedLock, FencedLockStatus, SHUT_OUT_ANNOTATION, WriteBoundary},
    epoch::Epoch,
};
use fencedlock_rules::{
    conditions::{
        self, ExternalOwnerFacts, ExternalOwnership,
        keyed::{KeyedBoundary, KeyedFacts, keyed_ownership},
    },
    findings::evidence::Evidence,
};
use kube::ResourceExt;

use super::observed::{BoundaryEntryState, LockSnapshot};

/// Derives the lock's owner from its boundaries' fences. Returns `None` if owners take no fence.
pub(super) fn external_owner(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
) -> Option<ExternalOwnership> {
    let lock = &observed.lock;
    let spec = &observed.lock.spec;

    let present = observed
        .boundaries
        .iter()
        .filter_map(|entry| match &entry.state {
            BoundaryEntryState::Present {
                object, evidence, ..
            } if spec.is_taken_at(&object.spec) => Some((&entry.name, &**object, evidence)),
            _ => None,
        });
    let mut all: Vec<(&String, &WriteBoundary, &Evidence)> = present.collect();

    // Prefer enforcing boundaries: in mode Observe, some applications may not take the fence yet.
    if all.iter().any(|(_, object, _)| !object.spec.observes()) {
        all.retain(|(_, object, _)| !object.spec.observes());
    }
    if all.is_empty() {
        return None;
    }

    let qualified_name = format!(
        "{}/{}",
        lock.namespace().unwrap_or_default(),
        lock.name_any()
    );

    if spec.has_database_epochs() {
        let boundaries = all.iter().map(|(name, object, evidence)| KeyedBoundary {
            name,
            highest: recorded_fence(object).map(|(epoch, _)| epoch),
            keys: object.status.as_ref().and_then(|status| status.keys),
            refuses_takes: refuses_takes(evidence),
        });
        let facts = KeyedFacts {
            lock: &qualified_name,
            boundaries: &boundaries.collect::<Vec<_>>(),
            floor: spec.epoch_floor,
            closed_because: shut_out_reason(lock),
        };
        return Some(keyed_ownership(&facts, before, observed.now));
    }

    let fences: Vec<_> = all
        .iter()
        .map(|(name, object, _)| ((*name).clone(), recorded_fence(object)))
        .collect();
    let facts = ExternalOwnerFacts {
        lock: &qualified_name,
        system: spec
            .coordinator
            .external
            .as_ref()
            .map_or("", |external| external.system.as_str()),
        fences: &fences,
        floor: spec.epoch_floor,
        refusing: all
            .iter()
            .find(|(_, _, evidence)| refuses_takes(evidence))
            .map(|(name, _, _)| name.as_str()),
        closed_because: shut_out_reason(lock),
    };
    Some(conditions::external_ownership(&facts, before, observed.now))
}

/// The epoch and holder of the fence in a boundary's status.
fn recorded_fence(boundary: &WriteBoundary) -> Option<(Epoch, String)> {
    let fence = boundary.status.as_ref()?.fence.as_ref()?;
    Some((fence.epoch, fence.holder.clone()))
}

fn refuses_takes(evidence: &Evidence) -> bool {
    matches!(evidence, Evidence::Seen(seen) if seen.refuses_takes())
}

/// The reason that a user gave for raising `spec.epochFloor` to its current value.
fn shut_out_reason(lock: &FencedLock) -> Option<&str> {
    let (floor, reason) = lock
        .annotations()
        .get(SHUT_OUT_ANNOTATION)?
        .split_once(' ')?;
    (floor.parse() == Ok(lock.spec.epoch_floor)).then_some(reason)
}

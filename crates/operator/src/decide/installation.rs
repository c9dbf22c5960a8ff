//! Prevents a guard from starting to enforce while its lock can have no owner: it would refuse every writer.

use fencedlock_core::api::{
    FencedLock, WriteBoundary,
    conditions::{boundary::GUARD_INSTALLED, find},
    kinds::BoundaryTypeExt,
};
use fencedlock_rules::{evidence::LockState, problems::predicted::is_diagnosed};

/// Returns the reason to leave the boundary's store untouched, if any. `older_lock` is the lock that gets the
/// epochs of a shared Lease.
///
/// Leaving a store untouched never removes a guard, so a guard that enforces an earlier generation stays
/// closed.
pub(crate) fn postponement_reason(
    boundary: &WriteBoundary,
    lock: Option<&FencedLock>,
    older_lock: Option<&str>,
) -> Option<String> {
    let spec = &boundary.spec;
    if !spec.type_.kind().can_refuse || spec.is_conditional() || spec.observes() || is_installed(boundary) {
        return None;
    }
    let cause = match (lock, older_lock) {
        (None, _) => "is missing or malformed".to_owned(),
        (_, Some(older)) => format!("shares its Lease with FencedLock {older:?}"),
        (Some(lock), None) if lock.spec.coordinator.lease.is_none() && lock.spec.waits_for(spec) => {
            "has an external coordinator whose owners cannot move this fence".to_owned()
        }
        (Some(_), None) => return None,
    };
    Some(format!(
        "the operator does not switch the guard to Enforce, because it would refuse every writer: \
         FencedLock {:?} {cause}. Fix the lock, or set spec.mode to Observe",
        spec.lock_ref.name
    ))
}

/// Whether the store of a postponed boundary is read for its other problems. A boundary with a fence has had its lock,
/// so the name is no typo.
pub(crate) fn gets_preview(boundary: &WriteBoundary, lock: &LockState) -> bool {
    let has_fence = boundary.status.as_ref().is_some_and(|status| status.fence.is_some());
    *lock == LockState::NotFound && is_diagnosed(boundary) && !has_fence
}

/// Whether the status shows that the guard of the current generation was installed.
fn is_installed(boundary: &WriteBoundary) -> bool {
    let Some(status) = &boundary.status else { return false };
    let generation = boundary.metadata.generation;
    let condition = find(&status.conditions, GUARD_INSTALLED);
    condition
        .is_some_and(|condition| condition.status == "True" && condition.observed_generation == generation)
        || status.proof.as_ref().is_some_and(|proof| proof.generation == generation)
        || status.fence.as_ref().is_some_and(|fence| fence.generation == generation)
}

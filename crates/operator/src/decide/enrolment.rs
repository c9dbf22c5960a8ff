//! Enrolment ensures that no grant skips a proven boundary (docs/development/design.md, Enrolment).
//!
//! A grant is written by compare-and-swap on the lock's status, so the writing replica has seen every
//! boundary listed there. A boundary reports its proven contract only once it is listed.

use fencedlock_core::api::{
    BoundaryStatus, FencedLockStatus, MAX_BOUNDARIES, WriteBoundary, WriteBoundaryStatus,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use super::migrations::uids_match;

/// Whether the boundary may publish `next`. A newly proven contract must wait until the lock's status lists
/// the boundary.
pub(crate) fn may_report(
    boundary: &WriteBoundary,
    next: &WriteBoundaryStatus,
    lock: Option<&FencedLockStatus>,
) -> bool {
    let is_new = boundary.status.as_ref().is_none_or(|before| {
        before.contract.is_none() || before.observed_generation != next.observed_generation
    });
    next.contract.is_none()
        || !is_new
        || lock.is_some_and(|lock| is_enrolled(&lock.boundaries, &boundary.metadata))
}

/// Whether a lock's status entries include the boundary's current uid and generation. Always true if the list
/// is full.
pub fn is_enrolled(enrolled: &[BoundaryStatus], boundary: &ObjectMeta) -> bool {
    let is_current = |entry: &BoundaryStatus| {
        Some(&entry.name) == boundary.name.as_ref()
            && entry.observed_generation == boundary.generation
            && uids_match(entry.uid.as_deref(), boundary.uid.as_deref())
    };
    !has_room(enrolled) || enrolled.iter().any(is_current)
}

/// Whether `next` keeps every boundary enrolled in `before`. If not, a boundary was deleted or the cache is
/// stale, and only an uncached list request can distinguish the two.
pub fn retains_all(before: &[BoundaryStatus], next: &[BoundaryStatus]) -> bool {
    let is_retained = |old: &BoundaryStatus| {
        let supersedes = |new: &BoundaryStatus| {
            new.name == old.name
                && new.observed_generation >= old.observed_generation
                && uids_match(old.uid.as_deref(), new.uid.as_deref())
        };
        old.observed_generation.is_none() || next.iter().any(supersedes)
    };
    before.iter().all(is_retained)
}

/// Restores the entries that `next` lost. Used while the boundaries cannot be listed to confirm a deletion.
pub(super) fn restore_missing(before: &[BoundaryStatus], next: &mut Vec<BoundaryStatus>) {
    for old in before {
        if retains_all(std::slice::from_ref(old), next) {
            continue;
        }
        match next.iter_mut().find(|new| new.name == old.name) {
            Some(new) => new.clone_from(old),
            None => next.push(old.clone()),
        }
    }
}

/// Whether a status has room for every boundary. Without it, the boundaries have to be listed before each
/// grant.
pub(super) fn has_room(enrolled: &[BoundaryStatus]) -> bool {
    enrolled.len() < MAX_BOUNDARIES
}

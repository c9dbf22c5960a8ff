//! Decides which uncached reads must precede a change of a lock's status.

use fencedlock_core::{
    api::{
        FencedLockStatus, LockClass, Reason,
        conditions::{find, is_false, lock as on_lock},
    },
    epoch::recorded::OwnerRecord,
};

use super::epochs::Changes;
use crate::decide::{
    enrolment,
    observed::{BoundaryEntryState, Freshness, LockSnapshot},
};

/// A read that is required before a decision may be applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequiredRead {
    /// Uncached reads of the Lease and the reservation: epoch or grant would change (docs/development/design.md, Terms).
    FreshReads,
    /// An uncached read of the lock, then of the Lease and the reservation. Epochs are reserved before the
    /// status is written, so a stale lock would waste a block of them.
    FreshLock,
    /// A read of the fences: an epoch would be minted, or an activation found a higher fence.
    Fences,
    /// An uncached list of the boundaries: the status may omit one that a grant must wait for
    /// (docs/development/design.md, Enrolment), or a stale copy may fake or hide a rollback.
    FreshBoundaries,
}

/// The first read that is still missing before the change from `before` to `next` may be applied.
pub(super) fn required_read(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    next: &FencedLockStatus,
    changes: &Changes,
) -> Option<RequiredRead> {
    // A watch that has stalled also delivers no renewals.
    let reports_lapse =
        |status: &FencedLockStatus| is_false(&status.conditions, on_lock::LEASE_RENEWED);
    if (changes.any || reports_lapse(next) && !reports_lapse(before))
        && observed.freshness == Freshness::Cached
    {
        Some(RequiredRead::FreshReads)
    } else if changes.reserves && observed.freshness != Freshness::AllRead {
        Some(RequiredRead::FreshLock)
    } else if (changes.mints || observed.is_superseded()) && !observed.fences_read {
        Some(RequiredRead::Fences)
    } else if !observed.boundaries_fresh
        && (!lists_all_boundaries(observed, before, next)
            || changes_external_rollback(observed, before, next))
    {
        Some(RequiredRead::FreshBoundaries)
    } else {
        None
    }
}

/// Whether the new status begins or ceases to report a rollback that follows from the boundaries' statuses. A cached
/// boundary may be older than the one from which another replica wrote the old status.
fn changes_external_rollback(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    next: &FencedLockStatus,
) -> bool {
    let reports = |status: &FencedLockStatus| {
        find(&status.conditions, on_lock::EPOCH_MONOTONIC)
            .is_some_and(|c| c.reason == Reason::StateRolledBack)
    };
    observed.lock.spec.coordinator.external.is_some() && reports(next) != reports(before)
}

/// Whether the old and the new status are known to list every boundary that may report a proven contract.
fn lists_all_boundaries(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    next: &FencedLockStatus,
) -> bool {
    let active = |status: &FencedLockStatus| {
        status
            .recorded()
            .filter(|recorded| recorded.is_active())
            .map(OwnerRecord::epoch)
    };
    let activates = active(next).is_some() && active(next) != active(before);

    // The lock was recreated: its name has a reservation, but its status has no epoch.
    let is_recreated = before.epoch.is_none()
        && next.epoch.is_some()
        && matches!(observed.reservation, Ok(Some(_)));

    // A boundary that the spec lists may exist without being in the cache yet.
    let is_missing = observed
        .boundaries
        .iter()
        .any(|entry| matches!(entry.state, BoundaryEntryState::Missing));

    let is_critical = observed.lock.spec.class == LockClass::CorrectnessCritical;
    let may_miss_one = is_critical
        && (is_recreated || activates && (is_missing || !enrolment::has_room(&before.boundaries)));
    !may_miss_one && enrolment::retains_all(&before.boundaries, &next.boundaries)
}

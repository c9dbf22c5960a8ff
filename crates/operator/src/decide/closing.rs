//! Closes fences on a former owner whose successor cannot be admitted (docs/development/design.md, Grants).
//!
//! A fence never changes its holder within an epoch. So closing needs an epoch of its own, above the former
//! owner's and below the successor's.

use fencedlock_core::{
    api::{Fence, FencedLockStatus, kinds::needs_password_hash},
    epoch::{
        Epoch,
        grant::{GrantDecision, GrantOutcome},
        mint::TrustedFence,
        password_hash,
        recent::RecentOwner,
        recorded::{Grant, GrantState},
    },
};
use fencedlock_rules::conditions::ActivationState;
use fencedlock_store::{Owner, fence::owner_to_admit};

use super::{
    activations::{activatable, held_back},
    observed::{BoundaryEntry, LockSnapshot, UnreadFence, holder},
};

/// The fence of an enforcing boundary, if it admits an owner.
fn open_fence<'a>(observed: &LockSnapshot, entry: &'a BoundaryEntry) -> Option<&'a Fence> {
    let boundary = activatable(observed, entry).filter(|boundary| !boundary.spec.observes())?;
    boundary
        .status
        .as_ref()?
        .fence
        .as_ref()
        .filter(|fence| !fence.holder.is_empty())
}

/// The open fence of a boundary that cannot admit the grant's owner.
fn blocked_fence<'a>(
    observed: &LockSnapshot,
    entry: &'a BoundaryEntry,
    grant: &Grant,
    recent: &[RecentOwner],
) -> Option<&'a Fence> {
    // The boundary's status may not show a finished activation yet.
    let recorded = observed
        .lock
        .status
        .as_ref()
        .and_then(|status| status.epoch);
    let is_admitted = recorded == Some(grant.epoch)
        && observed.activations.get(&entry.name) == Some(&ActivationState::Done);
    let lacks_password =
        needs_password_hash(entry.spec()?.type_) && password_hash(grant.holder.as_str()).is_none();

    open_fence(observed, entry).filter(|_| {
        !is_admitted && (lacks_password || held_back(entry, observed, grant, recent).is_some())
    })
}

/// Whether a fence must be closed on a former owner, and no epoch is left to close it with.
pub(super) fn needs_epoch(
    observed: &LockSnapshot,
    epochs: &GrantDecision,
    recent: &[RecentOwner],
) -> bool {
    // The pods of a StatefulSet succeed each other under one name.
    let is_other_pod = recent
        .last()
        .zip(observed.pod.uid())
        .is_some_and(|(last, new)| last.pod_uid != new);
    let is_former = |fence: &Fence| {
        is_other_pod || holder(&observed.lease).is_none_or(|new| new.as_str() != fence.holder)
    };

    let boundaries = observed.boundaries.iter();
    if let Some(grant) = &epochs.grant {
        // A worker may already use the epoch of an active grant.
        return grant.state == GrantState::Pending
            && epochs.standing == GrantOutcome::Granted
            && boundaries
                .filter_map(|entry| blocked_fence(observed, entry, grant, recent))
                .any(|fence| is_former(fence) && fence.epoch.get() + 1 == grant.epoch.get());
    }

    let gets_no_grant = match &epochs.standing {
        GrantOutcome::HolderUnusable(_) | GrantOutcome::NotMinted(_) => true,
        GrantOutcome::FenceUnreadable { boundary, .. } => {
            observed.unreadable_fences.get(boundary) != Some(&UnreadFence::UnderWay)
        }
        _ => false,
    };

    gets_no_grant
        && epochs.revoked.is_none()
        && boundaries
            .filter(|entry| !observed.unreadable_fences.contains_key(&entry.name))
            .filter_map(|entry| open_fence(observed, entry))
            .any(|fence| is_former(fence) && Some(fence.epoch) == epochs.epoch)
}

/// Whether a fence admits an owner at the lock's epoch, although no term had that epoch. The cluster was then
/// restored, and the epoch was issued again to close other fences while this one could not be read.
pub(super) fn has_forgotten_owner(status: &FencedLockStatus, fences: &[TrustedFence]) -> bool {
    let is_closing = |epoch: &Epoch| {
        status.recorded().is_none() && status.terms.first().is_some_and(|term| term.epoch < *epoch)
    };
    status.epoch.filter(is_closing).is_some_and(|epoch| {
        fences
            .iter()
            .any(|fence| fence.epoch == epoch.get() && !fence.holder.is_empty())
    })
}

/// The epoch without a holder that closes a boundary while it cannot admit the grant's owner.
fn closing_owner(
    observed: &LockSnapshot,
    status: &FencedLockStatus,
    entry: &BoundaryEntry,
) -> Option<Owner> {
    let grant = status.grant.as_ref()?;
    let fence = blocked_fence(observed, entry, grant, &status.recent_owners)?;
    Epoch::new(grant.epoch.get() - 1)
        .ok()
        .filter(|epoch| *epoch > fence.epoch)
        .map(Owner::nobody)
}

/// The boundaries that still admit a former owner, and cannot admit the owner of the grant in `status`.
pub(super) fn fences_to_close<'a>(
    observed: &'a LockSnapshot,
    status: &'a FencedLockStatus,
) -> impl Iterator<Item = String> + 'a {
    let entries = observed.boundaries.iter();
    entries
        .filter(|entry| closing_owner(observed, status, entry).is_some())
        .map(|entry| entry.name.clone())
}

/// The owner to activate at a boundary under a stored status. `None` while the boundary holds the grant back
/// and has nothing to close.
pub(crate) fn owner_at(
    observed: &LockSnapshot,
    status: &FencedLockStatus,
    entry: &BoundaryEntry,
) -> Option<Owner> {
    let is_held_back = |grant| held_back(entry, observed, grant, &status.recent_owners).is_some();
    closing_owner(observed, status, entry).or_else(|| {
        owner_to_admit(status).filter(|_| !status.grant.as_ref().is_some_and(is_held_back))
    })
}

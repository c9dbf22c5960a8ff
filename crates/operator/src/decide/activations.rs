//! Determines which boundaries need activation for the current owner, and why an activation is held back.

use fencedlock_core::{
    api::{
        Fence, LockClass, Reacquire, Reason, WriteBoundary,
        kinds::{PodIdentity, needs_restart_drain},
    },
    epoch::{
        grant,
        recent::{self, RecentOwner},
        recorded::{Grant, GrantState},
    },
};
use fencedlock_rules::{
    conditions::ActivationState,
    findings::evidence::LockState,
    verdict::owner::{self, PodRequirements},
};
use fencedlock_store::Owner;
use k8s_openapi::jiff::{SignedDuration, Timestamp};

use super::{
    installation,
    observed::{BoundaryEntry, BoundaryEntryState, LockSnapshot},
};

/// How long after a container's restart its predecessor's requests can take effect: the API server's deadline of
/// 34 s, a second for the kubelet's rounding, and 5 s for the difference between two nodes' clocks.
const RESTART_DRAIN: SignedDuration = SignedDuration::from_secs(40);

/// The boundary's requirements for the owner's pod, if it identifies owners by their pods.
fn pod_identity(entry: &BoundaryEntry) -> Option<PodIdentity<'_>> {
    match &entry.state {
        BoundaryEntryState::Present { object, .. } => object.spec.pod_identity(),
        _ => None,
    }
}

pub(super) fn pod_requirements(observed: &LockSnapshot) -> PodRequirements {
    let declared: Vec<_> = observed
        .boundaries
        .iter()
        .filter_map(pod_identity)
        .collect();
    // A boundary that lists no containers applies to all of them.
    let named = if declared.iter().any(|k| k.containers.is_empty()) {
        Vec::new()
    } else {
        declared.iter().map(|k| k.containers).collect()
    };

    PodRequirements {
        is_needed: !declared.is_empty(),
        containers: named.into_iter().flatten().cloned().collect(),
    }
}

/// Returns `HeldBack` with the reason if a boundary that identifies owners by pod must not admit the grant's
/// holder.
pub(super) fn held_back(
    entry: &BoundaryEntry,
    observed: &LockSnapshot,
    grant: &Grant,
    recent: &[RecentOwner],
) -> Option<ActivationState> {
    let declared = pod_identity(entry)?;

    let is_observe_mode = matches!(&entry.state, BoundaryEntryState::Present { object, .. } if object.spec.observes());
    if is_observe_mode && grant.term.pod_uid.is_some() {
        // In mode Observe the guard refuses no writes. Activate it, so that it recognises the current owner's
        // writes.
        return None;
    }

    if grant.term.pod_uid.is_none() {
        let message = entry.fenced_account().map_or_else(
            || owner::unknown_pod_message(&grant.holder),
            |account| owner::unknown_account_pod_message(&grant.holder, account),
        );
        return Some(ActivationState::HeldBack(Reason::HolderPodUnknown, message));
    }

    let reused = recent::detect_reuse(recent, grant, observed.pod.view(), declared.containers)
        .filter(|_| declared.reacquire == Reacquire::NewProcess);
    if let Some(reused) = reused {
        let message = owner::process_reuse_message(&grant.holder, &reused);
        return Some(ActivationState::HeldBack(Reason::ProcessReused, message));
    }

    restart_drain_end(entry, observed, grant, recent).map(|end| {
        let message =
            format!("waiting until {end} for requests that its pod sent before it restarted");
        ActivationState::HeldBack(Reason::Draining, message)
    })
}

/// The time until which a guard of Kubernetes objects waits for a restarted pod. Such a guard cannot tell a late request
/// of the pod's former process from one of the new owner. A ServiceAccount guard drains by itself.
fn restart_drain_end(
    entry: &BoundaryEntry,
    observed: &LockSnapshot,
    grant: &Grant,
    recent: &[RecentOwner],
) -> Option<Timestamp> {
    let spec = entry
        .spec()
        .filter(|spec| needs_restart_drain(spec.type_) && !spec.observes())?;
    let declared = spec
        .pod_identity()
        .filter(|declared| declared.reacquire == Reacquire::NewProcess)?;

    let restart = recent::last_restart(recent, grant, observed.pod.view()?, declared.containers)?;
    let last_request = match closed_for_a_whole_term(entry, grant).zip(recent.last()) {
        // That term may have been waiting too. But a controller that exits when it is refused must not restart
        // its own wait forever.
        Some((closed, last)) => {
            let waited_since = last
                .acquired
                .as_ref()
                .map_or(restart, |acquired| acquired.0.max(restart));
            waited_since.min(closed.max(last.until.0))
        }
        None => restart,
    };

    let end = last_request.checked_add(RESTART_DRAIN).ok()?;
    (grant.state == GrantState::Pending && end > observed.now).then_some(end)
}

/// When the fence was closed, if it was closed for a grant that preceded `grant`.
fn closed_for_a_whole_term(entry: &BoundaryEntry, grant: &Grant) -> Option<Timestamp> {
    let BoundaryEntryState::Present { object, .. } = &entry.state else {
        return None;
    };
    let fence = object.status.as_ref()?.fence.as_ref()?;
    let closed = fence.activated_at.as_ref()?.0;
    (fence.holder.is_empty() && fence.epoch.get() + 1 < grant.epoch.get()).then_some(closed)
}

/// The next time at which a boundary stops waiting for the grant's restarted pod.
pub(super) fn next_restart_drain_end(
    observed: &LockSnapshot,
    grant: Option<&Grant>,
    recent: &[RecentOwner],
) -> Option<Timestamp> {
    observed
        .boundaries
        .iter()
        .filter_map(|entry| restart_drain_end(entry, observed, grant?, recent))
        .min()
}

/// The activation state of each boundary at which the grant or revocation must be activated. Empty if the
/// lock has neither.
pub(super) fn activations(
    observed: &LockSnapshot,
    epochs: &grant::GrantDecision,
    recent: &[RecentOwner],
) -> Vec<(String, ActivationState)> {
    let Some(owner) = epochs.recorded().map(Owner::from) else {
        return Vec::new();
    };

    let recorded = observed
        .lock
        .status
        .as_ref()
        .and_then(fencedlock_store::fence::owner);
    // The known activation results apply to the recorded owner. A new owner has not been activated anywhere
    // yet.
    let is_recorded = recorded.is_some_and(|r| r.epoch == owner.epoch && r.holder == owner.holder);

    observed
        .boundaries
        .iter()
        .filter_map(|entry| {
            let known = observed
                .activations
                .get(&entry.name)
                .filter(|_| is_recorded);
            let state = activation_at(
                observed,
                entry,
                &owner,
                epochs.grant.as_ref(),
                recent,
                known,
            )?;
            Some((entry.name.clone(), state))
        })
        .collect()
}

/// The state of the owner's activation at one boundary, or `None` if none is needed there. `known` is the result of this
/// process's activation job for that owner.
fn activation_at(
    observed: &LockSnapshot,
    entry: &BoundaryEntry,
    owner: &Owner,
    grant: Option<&Grant>,
    recent: &[RecentOwner],
    known: Option<&ActivationState>,
) -> Option<ActivationState> {
    match &entry.state {
        BoundaryEntryState::Missing | BoundaryEntryState::OtherLock(_) => None,
        BoundaryEntryState::Unreadable(_) | BoundaryEntryState::Malformed(_) => {
            let cause = entry.state.read_error()?;
            blocks_grant(observed, entry)
                .then(|| ActivationState::Failed(format!("the operator cannot read it: {cause}")))
        }
        BoundaryEntryState::Present { object, .. }
            if !observed.lock.spec.waits_for(&object.spec) =>
        {
            None
        }
        BoundaryEntryState::Present { object, .. } if object.spec.only_checks_transactions() => {
            let cause = "it lists no tables, so nothing would check this grant: list them, and remove transactions";
            blocks_grant(observed, entry)
                .then(|| ActivationState::HeldBack(Reason::FieldInvalid, cause.to_owned()))
        }
        BoundaryEntryState::Present {
            object,
            has_backend: false,
            ..
        } => {
            let remedy = if object.spec.guard_mode().is_some() {
                "its spec.mode to Observe"
            } else {
                "this lock's spec.contract to AfterAcceptance"
            };
            let cause = format!(
                "this version of fencedlock cannot activate {} boundaries. Until it can, set {remedy}",
                object.spec.type_
            );
            blocks_grant(observed, entry).then_some(ActivationState::Failed(cause))
        }
        BoundaryEntryState::Present { object, .. } if has_fence_of(object, owner) => {
            Some(ActivationState::Done)
        }
        BoundaryEntryState::Present { .. } => {
            let held_back = grant.and_then(|grant| held_back(entry, observed, grant, recent));
            Some(
                held_back
                    .or_else(|| known.cloned())
                    .unwrap_or(ActivationState::Waiting),
            )
        }
    }
}

/// The boundary, if the operator may move its fence without a grant.
pub(super) fn activatable<'a>(
    observed: &LockSnapshot,
    entry: &'a BoundaryEntry,
) -> Option<&'a WriteBoundary> {
    let BoundaryEntryState::Present {
        object,
        has_backend: true,
        ..
    } = &entry.state
    else {
        return None;
    };

    let postponed =
        installation::postponement_reason(object, Some(&observed.lock), observed.older.as_deref());
    let has_fence =
        observed.lock.spec.waits_for(&object.spec) && !object.spec.only_checks_transactions();
    (postponed.is_none() && has_fence).then_some(object)
}

/// The boundaries that admit a former owner while the lock is vacant, for example after their store was
/// restored. No owner's activation will move these fences, so they are raised to the lock's last epoch with
/// no holder.
pub(super) fn fences_to_raise<'a>(
    observed: &'a LockSnapshot,
    lock_state: &'a LockState,
) -> impl Iterator<Item = String> + 'a {
    let is_vacant = matches!(
        lock_state,
        LockState::Found {
            vacant: Some(_),
            ..
        }
    );

    let is_behind = |entry: &&BoundaryEntry| {
        let fence = activatable(observed, entry)
            .and_then(|boundary| boundary.status.as_ref()?.fence.as_ref());
        fence.is_some_and(|fence| {
            lock_state.is_missed_by(Some(&(fence.epoch, fence.holder.clone())))
        })
    };

    observed
        .boundaries
        .iter()
        .filter(move |entry| is_vacant && is_behind(entry))
        .map(|entry| entry.name.clone())
}

/// Whether the boundary's status shows its fence at this owner for the current generation. That record is
/// deleted with the WriteBoundary.
pub(crate) fn has_fence_of(boundary: &WriteBoundary, owner: &Owner) -> bool {
    let fence = boundary.status.as_ref().and_then(|s| s.fence.as_ref());
    let matches_owner = |f: &Fence| {
        f.epoch == owner.epoch
            && f.holder == owner.holder()
            && f.generation == boundary.metadata.generation
    };
    fence.is_some_and(matches_owner)
}

/// Whether a grant waits for this boundary. It does not if the lock is efficiency-only or the boundary is in
/// mode Observe. An unreadable boundary is assumed to enforce.
pub(super) fn blocks_grant(observed: &LockSnapshot, boundary: &BoundaryEntry) -> bool {
    let may_enforce = match &boundary.state {
        BoundaryEntryState::Missing | BoundaryEntryState::OtherLock(_) => false,
        BoundaryEntryState::Unreadable(_) | BoundaryEntryState::Malformed(_) => true,
        BoundaryEntryState::Present { object, .. } => !object.spec.observes(),
    };
    observed.lock.spec.class == LockClass::CorrectnessCritical && may_enforce
}

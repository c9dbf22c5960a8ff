//! Plans a lock's next epoch and grant, and the reservation that they need.

use fencedlock_core::{
    api::{BoundaryStatus, FencedLockStatus},
    epoch::{
        Epoch, grant,
        mint::{self, Reservation, TrustedFence},
        recent::{self, RecentOwner},
        recorded::Grant,
    },
};
use fencedlock_rules::conditions::{ActivationState, ExternalOwnership};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use kube::ResourceExt;

use crate::decide::{
    activations::{blocks_grant, next_restart_drain_end, pod_requirements},
    closing,
    observed::{BoundaryEntry, BoundaryEntryState, LockSnapshot, UnreadFence, holder, lease},
    taken::external_owner,
};

/// The next epoch and grant, and the writes that they require.
pub(super) struct EpochPlan {
    pub(super) decision: grant::GrantDecision,
    /// The owner of a lock outside Kubernetes, which gets no grants.
    pub(super) external: Option<ExternalOwnership>,
    pub(super) reserve: Option<Reservation>,
    pub(super) recent_owners: Vec<RecentOwner>,
    pub(super) changes: Changes,
    /// Whether the fence that prevents minting is still being read.
    pub(super) is_reading_fence: bool,
    pub(super) is_fence_misconfigured: bool,
}

impl EpochPlan {
    pub(super) fn mark_active(&mut self, now: &Time) {
        self.decision.grant = self
            .decision
            .grant
            .take()
            .map(|grant| grant.activated(now.clone()));
        self.decision.revoked = self
            .decision
            .revoked
            .take()
            .map(|revoked| revoked.activated());
    }
}

/// Decides the next epoch and grant, and the reservation that they need.
pub(super) fn plan_epochs(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    last_renewal: Option<Timestamp>,
    now: &Time,
) -> EpochPlan {
    let uid = observed.lock.uid().unwrap_or_default();
    let retired = retired_fences(observed, before);
    let settled = observed
        .fences
        .iter()
        .filter(|fence| !is_unfinished_activation(observed, before, fence));
    let fences: Vec<_> = settled.chain(&retired).cloned().collect();

    let unreadable = unreadable_fence(observed);
    let unreadable_cause = unreadable
        .as_ref()
        .map(|(name, unread)| (*name, unread.cause()));
    let input = grant_input(observed, before, &uid, &fences, unreadable_cause);
    let mut decision = grant::decide(&input, now);
    if let Some(grant) = decision
        .grant
        .as_mut()
        .filter(|grant| grant.term.pod_uid.is_none())
    {
        grant.term.pod_uid = late_pod_uid(observed, grant);
    }

    let mut recent_owners =
        recent_owners(observed, before, decision.grant.as_ref(), last_renewal, now);
    if closing::needs_epoch(observed, &decision, &recent_owners) {
        add_closing_epoch(&mut decision, &input, &mut recent_owners);
    }

    decision.rolled_back |=
        decision.epoch != before.epoch && closing::has_forgotten_owner(before, &fences);
    let any = decision.changes(&input) || !retired.is_empty();
    let mints = decision.epoch != before.epoch;

    let external = external_owner(observed, before);
    if let Some(external) = &external {
        decision.epoch = external.epoch;
        // A revocation from when the lock had a Lease carries an older epoch.
        decision.revoked = None;
    }

    let reserve = decision
        .reserve
        .clone()
        .or_else(|| reservation_for_retired(observed, &retired, &uid, decision.epoch));

    EpochPlan {
        changes: Changes {
            any,
            mints,
            reserves: reserve.is_some(),
        },
        is_reading_fence: matches!(unreadable, Some((_, UnreadFence::UnderWay))),
        is_fence_misconfigured: matches!(unreadable, Some((_, UnreadFence::Misconfigured(_)))),
        decision,
        external,
        reserve,
        recent_owners,
    }
}

/// Mints an epoch that closes fences to a former owner, and notes in `recent_owners` that no term had it.
fn add_closing_epoch(
    decision: &mut grant::GrantDecision,
    input: &grant::GrantInput<'_>,
    recent_owners: &mut [RecentOwner],
) {
    // If a grant is pending, its epoch becomes the closing epoch.
    let given_up = decision.grant.as_ref().map(|grant| grant.epoch);
    let highest = decision.epoch;
    decision.add_closing_epoch(input);

    if let Some(closing) = given_up
        .or(decision.epoch)
        .filter(|_| decision.epoch != highest)
    {
        recent::skip_closing_epoch(recent_owners, closing);
    }
}

/// Whether a fence has the current epoch but no holder yet, as during a PostgreSQL activation and after an
/// interrupted one. That is evidence of a rollback only if the boundary has refused the activation.
fn is_unfinished_activation(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    fence: &TrustedFence,
) -> bool {
    before.epoch.is_some_and(|epoch| epoch.get() == fence.epoch)
        && fence.holder.is_empty()
        && !matches!(
            observed.activations.get(&fence.boundary),
            Some(ActivationState::Superseded(_))
        )
}

/// The pod of a grant that became active without one. Some identities resolve only among the pods of a
/// ServiceAccount, and its boundary may be declared in the middle of a term.
fn late_pod_uid(observed: &LockSnapshot, grant: &Grant) -> Option<String> {
    observed
        .boundaries
        .iter()
        .find_map(BoundaryEntry::fenced_account)?;
    let pod = observed
        .pod
        .view()
        .filter(|_| holder(&observed.lease) == Some(&grant.holder))?;
    pod.existed_at(grant.since.0).then(|| pod.uid.clone())
}

/// The reservation, if one is needed, that keeps future epochs above the fences of removed boundaries.
fn reservation_for_retired(
    observed: &LockSnapshot,
    retired: &[TrustedFence],
    uid: &str,
    epoch: Option<Epoch>,
) -> Option<Reservation> {
    let reservation = observed.reservation.as_ref().ok()?.as_ref();
    retired
        .iter()
        .filter_map(|fence| mint::retire(fence.epoch, uid, epoch, reservation))
        .max_by_key(|reservation| reservation.last)
}

/// The changes that applying a decision would make.
pub(super) struct Changes {
    /// Whether an epoch, a grant or their persisted records would change.
    pub(super) any: bool,
    /// Whether an epoch would be minted.
    pub(super) mints: bool,
    /// Whether epochs would be reserved.
    pub(super) reserves: bool,
}

/// The first boundary whose unreadable fence prevents minting (docs/development/design.md, Epochs). Non-blocking
/// boundaries are skipped: if their fence is higher, their activation detects it.
fn unreadable_fence(observed: &LockSnapshot) -> Option<(&str, UnreadFence)> {
    observed
        .boundaries
        .iter()
        .filter(|b| blocks_grant(observed, b))
        .find_map(|b| {
            let unread = match b.state.read_error() {
                Some(cause) => UnreadFence::Failed(cause),
                None => observed.unreadable_fences.get(&b.name)?.clone(),
            };
            Some((b.name.as_str(), unread))
        })
}

fn grant_input<'a>(
    observed: &'a LockSnapshot,
    before: &'a FencedLockStatus,
    uid: &'a str,
    fences: &'a [TrustedFence],
    unreadable_fence: Option<(&'a str, &'a str)>,
) -> grant::GrantInput<'a> {
    grant::GrantInput {
        lock_uid: uid,
        epoch: before.epoch,
        grant: before.grant.as_ref(),
        revoke: observed.lock.spec.revoke.as_ref(),
        revoked: before.revoked.as_ref(),
        lease: &observed.lease,
        shared_with: observed.older.as_deref(),
        pod_uid: observed.pod.uid(),
        floor: observed.lock.spec.epoch_floor,
        reservation: &observed.reservation,
        remembered: observed.remembered,
        fences,
        unreadable_fence,
    }
}

/// The fences of boundaries that were removed since the last status write. They are trusted because the
/// operator had activated their guards.
fn retired_fences(observed: &LockSnapshot, before: &FencedLockStatus) -> Vec<TrustedFence> {
    before
        .boundaries
        .iter()
        .filter(|entry| !still_exists(observed, &entry.name))
        .filter_map(|entry| recorded_fence(before, entry))
        .collect()
}

/// True unless the boundary is known to be deleted or to belong to another lock.
fn still_exists(observed: &LockSnapshot, name: &str) -> bool {
    observed.boundaries.iter().any(|b| {
        b.name == name
            && matches!(
                b.state,
                BoundaryEntryState::Present { .. }
                    | BoundaryEntryState::Unreadable(_)
                    | BoundaryEntryState::Malformed(_)
            )
    })
}

/// The fence that the lock's status records for a boundary. Its holder is known only at the epoch of the grant.
fn recorded_fence(status: &FencedLockStatus, entry: &BoundaryStatus) -> Option<TrustedFence> {
    let epoch = entry.fence?;
    let grant = status.grant.as_ref().filter(|grant| grant.epoch == epoch);

    Some(TrustedFence {
        boundary: entry.name.clone(),
        epoch: epoch.get(),
        holder: grant.map_or_default(|grant| grant.holder.as_str().to_owned()),
    })
}

/// The next `status.recentOwners`: the pods that held earlier epochs.
fn recent_owners(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    grant: Option<&Grant>,
    last_renewal: Option<Timestamp>,
    now: &Time,
) -> Vec<RecentOwner> {
    let last = before
        .grant
        .as_ref()
        .filter(|last| grant.is_none_or(|grant| grant.epoch != last.epoch));
    let recent = match last {
        Some(last) => {
            let end = recent::term_end(last, lease(observed), last_renewal, now);
            recent::record_ended_grant(&before.recent_owners, last, observed.living.as_ref(), &end)
        }
        None => before.recent_owners.clone(),
    };

    match (grant, observed.pod.view()) {
        // The entry is the only record that the pod must be drained.
        (Some(grant), Some(pod))
            if next_restart_drain_end(observed, Some(grant), &recent).is_none() =>
        {
            recent::prune_restarted(&recent, grant, pod, &pod_requirements(observed).containers)
        }
        _ => recent,
    }
}

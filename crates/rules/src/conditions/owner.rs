//! The owner columns of `kubectl get fencedlocks`: the owner, the state of its grant and the start of that
//! state.

use fencedlock_core::{
    api::{
        FencedLockStatus, OwnerGrant, OwnerStatus, Reason,
        conditions::{ConditionDraft, find, lock as on_lock},
    },
    epoch::{
        grant::GrantOutcome,
        recorded::{GrantState, RevocationStatus},
    },
    util::text::{self, printable, shorten},
};
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::Time,
    jiff::{SignedDuration, Timestamp},
};

use super::{
    epoch_active::{Delay, EpochActive, granted, ungranted},
    facts::OwnerFacts,
};

/// Timeout after which an owner in a normal delay counts as stuck. It exceeds the default time allowed for a
/// former owner's unfinished work.
pub(super) const BLOCKED_AFTER: SignedDuration = SignedDuration::from_secs(30);

/// The status of the current owner and its epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ownership {
    /// The condition `EpochActive`.
    pub active: ConditionDraft,
    /// The owner, shortened for table output. `None` if the lock has no owner.
    pub status: Option<OwnerStatus>,
    /// The verdict's reason and message, if the lock is stuck. The message gives the start time, location,
    /// cause and remedy.
    pub stuck: Option<(Reason, String)>,
    /// The time at which a normal delay starts to count as stuck.
    pub until: Option<Timestamp>,
}

/// Determines from the facts and the previous status whether the current owner may work.
pub fn ownership(
    facts: &OwnerFacts<'_>,
    before: &FencedLockStatus,
    generation: Option<i64>,
    now: Timestamp,
) -> Ownership {
    let revoked = reported_revocation(facts);
    let condition = epoch_active(facts, revoked);
    let EpochActive {
        status,
        reason,
        message,
        delay,
        boundary,
    } = retain_failure(facts, before, condition, generation);

    let earlier = before.owner.as_ref();
    let active = ConditionDraft::new(on_lock::EPOCH_ACTIVE, status, reason, &message);

    // If the previous status has no `owner` field, take the start time from its condition.
    let previous_condition = find(&before.conditions, on_lock::EPOCH_ACTIVE)
        .filter(|old| earlier.is_none() && old.reason == reason);
    let since = since(
        facts,
        revoked.is_some(),
        delay,
        earlier,
        previous_condition.map_or(now, |old| old.last_transition_time.0),
    );

    let due = since.checked_add(BLOCKED_AFTER).unwrap_or(Timestamp::MAX);
    let is_stuck = delay == Some(Delay::Failure) || (delay == Some(Delay::Normal) && due <= now);

    let holder = revoked
        .map(|revoked| &revoked.holder)
        .or_else(|| Some(&facts.grant?.holder))
        .or(facts.holder);
    let grant = grant_column(facts, revoked.is_some(), delay, is_stuck);

    Ownership {
        active,
        stuck: is_stuck.then(|| {
            let is_misconfigured = matches!(reason, Reason::NotEnrolled | Reason::AccountShared);
            let reason = if boundary.is_some() && !is_misconfigured {
                Reason::NotActivated
            } else {
                reason
            };
            (reason, format!("since {since}: {message}"))
        }),
        until: (delay == Some(Delay::Normal) && !is_stuck).then_some(due),
        status: grant.map(|grant| OwnerStatus {
            holder: holder.map(|holder| holder_column(holder.as_str())),
            grant,
            since: Time(since),
            waits_for: boundary,
        }),
    }
}

/// The revocation, if the status reports it as the owner's state.
fn reported_revocation<'a>(facts: &OwnerFacts<'a>) -> Option<&'a RevocationStatus> {
    // If a new owner is waiting for an epoch, report that instead of the pending revocation.
    let waits = matches!(
        facts.standing,
        GrantOutcome::FenceUnreadable { .. }
            | GrantOutcome::ReservationUnreadable(_)
            | GrantOutcome::NotMinted(_)
    );
    let is_reported = |r: &&RevocationStatus| {
        *facts.standing == GrantOutcome::Revoked || (r.state == GrantState::Pending && !waits)
    };

    facts
        .revoked
        .filter(is_reported)
        .filter(|_| facts.grant.is_none())
}

/// The `EpochActive` condition according to this process alone, without failures that the status records.
fn epoch_active(facts: &OwnerFacts<'_>, revoked: Option<&RevocationStatus>) -> EpochActive {
    match (facts.standing, facts.grant) {
        (GrantOutcome::Granted, Some(grant)) => granted(facts, grant),
        (_, None) if let Some(revoked) = revoked => super::epoch_active::revoked(facts, revoked),
        (standing, None) => ungranted(facts, standing),
        // A failed read leaves the grant as it was, pending or active.
        (standing, Some(grant)) => {
            ungranted(facts, standing).with_grant_delay(granted(facts, grant))
        }
    }
}

/// The value of `status.owner.grant`. `None` if the lock has no owner and no candidate waits.
fn grant_column(
    facts: &OwnerFacts<'_>,
    is_revoked: bool,
    delay: Option<Delay>,
    is_stuck: bool,
) -> Option<OwnerGrant> {
    match delay {
        _ if is_revoked => Some(OwnerGrant::Revoked),
        Some(Delay::Drain) => Some(OwnerGrant::Draining),
        Some(_) => Some(if is_stuck {
            OwnerGrant::Blocked
        } else {
            OwnerGrant::Pending
        }),
        // A failed read leaves the grant as it was.
        None => facts.grant.map(|grant| {
            if grant.state == GrantState::Active {
                OwnerGrant::Active
            } else {
                OwnerGrant::Pending
            }
        }),
    }
}

/// The longest holder that a table shows, in bytes: room for the name of a Deployment's pod.
const MAX_COLUMN: usize = 48;

/// Makes a holder printable and shortens it for table output.
pub fn holder_column(holder: &str) -> String {
    shorten(&printable(holder), MAX_COLUMN)
}

/// The start of the owner's current state. Successive waiting owners keep the time at which the first one
/// began to wait.
fn since(
    facts: &OwnerFacts<'_>,
    is_revoked: bool,
    delay: Option<Delay>,
    earlier: Option<&OwnerStatus>,
    now: Timestamp,
) -> Timestamp {
    if delay == Some(Delay::Normal)
        && earlier.is_some_and(|earlier| earlier.grant == OwnerGrant::Draining)
    {
        // The time spent draining does not count towards `BLOCKED_AFTER`.
        return text::truncate_to_seconds(now);
    }

    let continued = earlier.filter(|earlier| match earlier.grant {
        OwnerGrant::Revoked => is_revoked,
        OwnerGrant::Pending | OwnerGrant::Draining | OwnerGrant::Blocked => {
            delay.is_some() && !is_revoked
        }
        OwnerGrant::Active => false,
    });
    let granted = facts.grant.map(|grant| grant.since.0);
    continued
        .map(|earlier| earlier.since.0)
        .or(granted)
        .unwrap_or_else(|| text::truncate_to_seconds(now))
}

/// Keeps a recorded failure of the same grant until this process's own attempt has a result. Otherwise "in
/// progress" would overwrite the cause reported by another replica, or by this one before a restart.
fn retain_failure(
    facts: &OwnerFacts<'_>,
    before: &FencedLockStatus,
    condition: EpochActive,
    generation: Option<i64>,
) -> EpochActive {
    let is_same_owner =
        before.epoch == facts.epoch && before.grant.is_some() == facts.grant.is_some();
    let Some(old) = find(&before.conditions, on_lock::EPOCH_ACTIVE)
        .filter(|_| is_same_owner && condition.delay == Some(Delay::Normal))
    else {
        return condition;
    };

    let was_stuck = before.reason() == Some(Reason::NotActivated);
    let reason = match (condition.reason, Reason::named(&old.reason)) {
        (Reason::ActivationPending, Some(Reason::ActivationFailed)) => Reason::ActivationFailed,
        (Reason::FenceUnreadable, Some(Reason::FenceUnreadable)) => Reason::FenceUnreadable,
        (Reason::Revoked, Some(Reason::Revoked)) if was_stuck => Reason::Revoked,
        _ => return condition,
    };
    if old.status != condition.status.as_str() || old.observed_generation != generation {
        return condition;
    }

    let owner = before.owner.as_ref();
    let has_failed = was_stuck || owner.is_some_and(|owner| owner.grant == OwnerGrant::Blocked);
    EpochActive {
        reason,
        message: old.message.clone(),
        delay: Some(if has_failed {
            Delay::Failure
        } else {
            Delay::Normal
        }),
        boundary: owner
            .and_then(|owner| owner.waits_for.clone())
            .or(condition.boundary),
        ..condition
    }
}

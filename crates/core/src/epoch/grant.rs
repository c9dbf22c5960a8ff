//! Decides the current owner's epoch and whether it may be used (docs/development/design.md, Epochs and Grants).
//!
//! Start with [`decide`], which computes the next epoch and grant from the lock's status and the Lease. The
//! caller records the result by compare-and-swap, activates the boundaries, and calls [`Grant::activated`].

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

pub use super::recorded::{Grant, GrantState};
use super::{
    holder::{Holder, HolderError},
    mint::{self, EpochSources, MintError, Minted, Reservation, ReservationError, TrustedFence},
    number::{Epoch, EpochFloor},
    recorded::{OwnerRecord, RevocationStatus},
    revoke::Revocation,
    term::{self, LeaseView, Term, TermChange, TermRecord, TermRule},
};

/// The result of reading the lock's Lease.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum LeaseRead {
    /// The Lease was read.
    Found(LeaseView),
    /// The Lease does not exist.
    Missing,
    /// Permission was denied for this verb, resource and namespace.
    Forbidden(String),
    /// The read failed for another reason, or the Lease could not be parsed.
    Unreadable(String),
    /// The lock has an external coordinator, so it gets no grants.
    NoCoordinator,
}

/// Everything that a decision about the grant depends on.
#[derive(Clone, Copy, Debug)]
pub struct GrantInput<'a> {
    /// The FencedLock's uid.
    pub lock_uid: &'a str,
    /// `status.epoch`.
    pub epoch: Option<Epoch>,
    /// `status.grant`.
    pub grant: Option<&'a Grant>,
    /// `spec.revoke`.
    pub revoke: Option<&'a Revocation>,
    /// `status.revoked`.
    pub revoked: Option<&'a RevocationStatus>,
    /// The Lease.
    pub lease: &'a LeaseRead,
    /// The name of an older lock on the same Lease, if there is one. Only the oldest lock is granted epochs.
    pub shared_with: Option<&'a str>,
    /// The uid of the owner's pod, if exactly one pod matches.
    pub pod_uid: Option<&'a str>,
    /// `spec.epochFloor`.
    pub floor: EpochFloor,
    /// The reservation, or why it could not be read. `Ok(None)` when there is none.
    pub reservation: &'a Result<Option<Reservation>, ReservationError>,
    /// The highest epoch of the lock that this operator process has in memory. It reveals a status that was
    /// rolled back.
    pub remembered: Option<Epoch>,
    /// Fences behind trusted guards.
    pub fences: &'a [TrustedFence],
    /// A boundary whose fence could not be read, and why. Minting waits for it.
    pub unreadable_fence: Option<(&'a str, &'a str)>,
}

impl<'a> GrantInput<'a> {
    fn recorded(&self) -> Option<OwnerRecord<'a>> {
        OwnerRecord::of(self.grant, self.revoked)
    }
}

/// The reason why the current owner has or lacks a grant. The operator reports it in the condition
/// `EpochActive`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum GrantOutcome {
    /// The current owner has a grant, which may be pending or active.
    Granted,
    /// The Lease has no owner.
    Released,
    /// The Lease does not exist.
    LeaseMissing,
    /// Reading the Lease is forbidden.
    Forbidden(String),
    /// The Lease could not be read or parsed.
    LeaseUnreadable(String),
    /// The coordinator is external and gets no grants.
    NoCoordinator,
    /// An older lock is declared on the same Lease.
    LeaseShared(String),
    /// The holder identity is too long or contains control characters.
    HolderUnusable(HolderError),
    /// The owner's term was revoked: only a new one gets a grant.
    Revoked,
    /// A boundary's fence could not be read.
    FenceUnreadable {
        /// The boundary.
        boundary: String,
        /// The error message.
        why: String,
    },
    /// The reservation could not be read.
    ReservationUnreadable(ReservationError),
    /// No epoch could be minted.
    NotMinted(MintError),
}

/// The result of [`decide`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GrantDecision {
    /// The next `status.epoch`.
    pub epoch: Option<Epoch>,
    /// The next `status.grant`. A grant that was just minted is `Pending`.
    pub grant: Option<Grant>,
    /// The next `status.revoked`. One that was just minted is `Pending`.
    pub revoked: Option<RevocationStatus>,
    /// The reservation that must be written before the status is.
    pub reserve: Option<Reservation>,
    /// The rule by which a new term began, when an epoch was minted.
    pub began: Option<TermRule>,
    /// The reason why the owner has or lacks a grant.
    pub standing: GrantOutcome,
    /// Whether a rollback was detected: the Lease is older than its record, or a fence or the in-memory epoch
    /// is ahead of the status.
    pub rolled_back: bool,
}

impl GrantDecision {
    /// The grant or revocation in the next status.
    pub fn recorded(&self) -> Option<OwnerRecord<'_>> {
        OwnerRecord::of(self.grant.as_ref(), self.revoked.as_ref())
    }

    /// Whether this decision changes the epoch, grant or revocation, or reports a rollback. If so, it must be
    /// based on uncached reads.
    pub fn changes(&self, input: &GrantInput<'_>) -> bool {
        self.epoch != input.epoch
            || self.grant.as_ref() != input.grant
            || self.revoked.as_ref() != input.revoked
            || self.rolled_back
    }

    /// Mints an extra epoch, so that an unused one is available to close the fences: to move them to an epoch
    /// without a holder (docs/development/design.md, Grants). A grant, which must be pending, moves to the new epoch.
    /// Changes nothing if no epoch can be minted.
    ///
    /// Like a revocation, this does not wait for a fence that is unreadable or implausible, which would leave
    /// the other boundaries open to the former owner.
    pub fn add_closing_epoch(&mut self, input: &GrantInput<'_>) {
        let input = GrantInput {
            remembered: input.remembered.max(self.epoch),
            unreadable_fence: None,
            ..*input
        };
        let minted = mint(&input).or_else(|_| {
            mint(&GrantInput {
                fences: &[],
                ..input
            })
        });
        let Ok(minted) = minted else {
            return;
        };

        self.epoch = Some(minted.epoch);
        self.reserve = minted.reserve;
        if let Some(grant) = &mut self.grant {
            grant.epoch = minted.epoch;
        }
    }
}

/// Computes the next epoch and grant. `now` is used only to timestamp a new grant.
///
/// A term keeps its recorded epoch across retries and restarts, and a new term gets a new one. A Lease
/// without an owner gets none, and the last epoch remains as the floor. An unreadable Lease leaves epoch and
/// grant unchanged. A revoked term's grant is replaced by an epoch without a holder, and the term never gets
/// another grant.
///
/// # Warning
/// If the decision will be applied, read the lock **before** the Lease and all other inputs. Otherwise a
/// grant that another replica recorded in between appears newer than the Lease, and a false rollback is
/// reported.
pub fn decide(input: &GrantInput<'_>, now: &Time) -> GrantDecision {
    if let Some((revocation, rolled_back)) = due_revocation(input) {
        return revoke(input, revocation, rolled_back);
    }

    let lease = match input.lease {
        LeaseRead::Found(lease) => lease,
        LeaseRead::Missing => return end_term(input, GrantOutcome::LeaseMissing),
        LeaseRead::NoCoordinator => return without_grant(input, GrantOutcome::NoCoordinator),
        LeaseRead::Forbidden(permission) => {
            return unchanged(input, GrantOutcome::Forbidden(permission.clone()));
        }
        LeaseRead::Unreadable(why) => {
            return unchanged(input, GrantOutcome::LeaseUnreadable(why.clone()));
        }
    };
    if let Some(older) = input.shared_with {
        return without_grant(input, GrantOutcome::LeaseShared(older.to_owned()));
    }

    let rolled_back = is_rolled_back(input, lease);
    let refuse = |standing| GrantDecision {
        rolled_back,
        ..end_term(input, standing)
    };
    let holder = match &lease.holder {
        Ok(Some(holder)) => holder,
        Ok(None) => return refuse(GrantOutcome::Released),
        Err(error) => return refuse(GrantOutcome::HolderUnusable(error.clone())),
    };

    let step = if rolled_back {
        TermChange::Begins(TermRule::RolledBack)
    } else {
        term::step(recorded_term(input), holder, lease, input.pod_uid)
    };
    match (step, input.grant) {
        (TermChange::Continues, None) => without_grant(input, GrantOutcome::Revoked),
        (TermChange::Begins(rule), _) => begin_term(input, rule, holder, lease, rolled_back, now),
        (TermChange::Continues, Some(grant)) => GrantDecision {
            grant: Some(with_pod_uid(grant, input.pod_uid)),
            ..unchanged(input, GrantOutcome::Granted)
        },
    }
}

/// The recorded term that the current owner and Lease are compared with.
fn recorded_term<'a>(input: &GrantInput<'a>) -> Option<TermRecord<'a>> {
    input.recorded().and_then(OwnerRecord::record)
}

/// Returns the revocation that is due, and whether a rollback was detected. [`revoke`] sets its epoch and
/// state.
fn due_revocation(input: &GrantInput<'_>) -> Option<(RevocationStatus, bool)> {
    let requested = input
        .revoke
        .zip(input.grant)
        .filter(|(request, grant)| request.names(grant));

    match (requested, input.revoked) {
        (Some((request, grant)), _) => first_revocation(input, request, grant),
        (None, Some(revoked)) => repeated_revocation(input, revoked),
        (None, None) => revocation_of_recreated_lock(input).map(|revocation| (revocation, false)),
    }
}

/// Whether the Lease still shows the recorded term. `None` if it has no usable holder.
fn continues(input: &GrantInput<'_>, record: TermRecord<'_>, lease: &LeaseView) -> Option<bool> {
    let holder = lease.holder.as_ref().ok()?.as_ref()?;
    Some(term::step(Some(record), holder, lease, input.pod_uid) == TermChange::Continues)
}

/// Whether the recorded term was observed to end. `None` if a later term began, whose epoch also fences it.
fn term_has_ended(input: &GrantInput<'_>, record: TermRecord<'_>) -> Option<bool> {
    let LeaseRead::Found(lease) = input.lease else {
        return Some(false);
    };
    match continues(input, record, lease) {
        Some(false) if input.shared_with.is_none() => None,
        // A Lease with another uid is no evidence that this term ended.
        continues => Some(continues != Some(true) && lease.uid == record.term.lease_uid),
    }
}

/// Builds the revocation of the grant that `spec.revoke` names.
fn first_revocation(
    input: &GrantInput<'_>,
    request: &Revocation,
    grant: &Grant,
) -> Option<(RevocationStatus, bool)> {
    let revocation = RevocationStatus {
        epoch: grant.epoch,
        state: GrantState::Pending,
        holder: grant.holder.clone(),
        term: grant.term.clone(),
        same_holder_steps: grant.same_holder_steps,
        ended: term_has_ended(input, grant.record())?,
        reason: request.reason.clone(),
    };

    let LeaseRead::Found(lease) = input.lease else {
        return Some((revocation, false));
    };

    let rolled_back = is_rolled_back(input, lease);
    if rolled_back {
        Some((with_current_version(revocation, lease), true))
    } else {
        Some((revocation, false))
    }
}

/// Repeats an existing revocation if a rollback, a fence or `spec.epochFloor` requires a higher epoch.
fn repeated_revocation(
    input: &GrantInput<'_>,
    revoked: &RevocationStatus,
) -> Option<(RevocationStatus, bool)> {
    if let LeaseRead::Found(lease) = input.lease
        && !revoked.ended
        && continues(input, revoked.record(), lease) == Some(true)
        && is_rolled_back(input, lease)
    {
        return Some((with_current_version(revoked.clone(), lease), true));
    }

    let ended = if revoked.ended {
        // Any current owner is in a new term.
        let is_held =
            matches!(input.lease, LeaseRead::Found(lease) if matches!(lease.holder, Ok(Some(_))));
        (!is_held).then_some(true)?
    } else {
        term_has_ended(input, revoked.record())?
    };

    // A user raised the floor to force a new activation, for example after a restore.
    let is_below_floor = !revoked.ended && revoked.epoch.get() <= input.floor;
    // The epoch was minted while a fence was unreadable, and that fence turns out to be ahead.
    let is_superseded = revoked.state == GrantState::Pending
        && input
            .fences
            .iter()
            .any(|fence| fence.shuts_out(revoked.epoch, ""));

    (is_below_floor || is_superseded).then(|| {
        (
            RevocationStatus {
                ended,
                ..revoked.clone()
            },
            is_superseded,
        )
    })
}

/// Builds the revocation for a lock that was recreated with `spec.revoke` set and has no status yet.
fn revocation_of_recreated_lock(input: &GrantInput<'_>) -> Option<RevocationStatus> {
    let LeaseRead::Found(lease) = input.lease else {
        return None;
    };
    let Ok(Some(holder)) = &lease.holder else {
        return None;
    };

    let request = input.revoke.filter(|request| {
        input.epoch.is_none()
            && input.grant.is_none()
            && request.matches_lease(holder, lease, input.pod_uid)
    })?;

    Some(RevocationStatus {
        epoch: Epoch::FIRST,
        state: GrantState::Pending,
        holder: holder.clone(),
        term: lease.term(input.pod_uid),
        same_holder_steps: 0,
        ended: false,
        reason: request.reason.clone(),
    })
}

/// Records the Lease's current resourceVersion, so that the same rollback is not detected again.
fn with_current_version(revocation: RevocationStatus, lease: &LeaseView) -> RevocationStatus {
    let is_same_lease = revocation.term.lease_uid == lease.uid;
    let version = if is_same_lease {
        &lease.resource_version
    } else {
        &revocation.term.resource_version
    };

    let term = Term {
        resource_version: version.clone(),
        ..revocation.term.clone()
    };
    RevocationStatus { term, ..revocation }
}

/// Mints an epoch without a holder. If minting fails, the grant is kept: without its record, the same term
/// would be treated as a new one.
///
/// Does not wait for unreadable fences, which would leave the other boundaries open to the revoked owner. No
/// worker uses this epoch, so it cannot be used twice. If a fence turns out to be ahead, a higher epoch is
/// minted.
fn revoke(
    input: &GrantInput<'_>,
    revocation: RevocationStatus,
    rolled_back: bool,
) -> GrantDecision {
    match mint(&GrantInput {
        unreadable_fence: None,
        ..*input
    }) {
        Err(standing) => GrantDecision {
            rolled_back,
            ..unchanged(input, standing)
        },
        Ok(minted) => GrantDecision {
            epoch: Some(minted.epoch),
            grant: None,
            revoked: Some(RevocationStatus {
                epoch: minted.epoch,
                state: GrantState::Pending,
                ..revocation
            }),
            reserve: minted.reserve,
            began: None,
            standing: GrantOutcome::Revoked,
            rolled_back,
        },
    }
}

/// Mints an epoch for a new term, or reports why it cannot. The previous grant is dropped in either case,
/// because the Lease shows another term.
fn begin_term(
    input: &GrantInput<'_>,
    rule: TermRule,
    holder: &Holder,
    lease: &LeaseView,
    rolled_back: bool,
    now: &Time,
) -> GrantDecision {
    let minted = match mint(input) {
        Ok(minted) => minted,
        Err(standing) => {
            return GrantDecision {
                rolled_back,
                ..end_term(input, standing)
            };
        }
    };

    let same_holder_steps = match (rule, recorded_term(input)) {
        (TermRule::Reacquired, Some(last)) => last.same_holder_steps.saturating_add(1),
        _ => 0,
    };

    GrantDecision {
        epoch: Some(minted.epoch),
        grant: Some(Grant {
            epoch: minted.epoch,
            holder: holder.clone(),
            state: GrantState::Pending,
            since: now.clone(),
            same_holder_steps,
            term: lease.term(input.pod_uid),
        }),
        revoked: None,
        reserve: minted.reserve,
        began: Some(rule),
        standing: GrantOutcome::Granted,
        rolled_back,
    }
}

/// The next epoch, or why there is none.
fn mint(input: &GrantInput<'_>) -> Result<Minted, GrantOutcome> {
    if let Some((boundary, why)) = input.unreadable_fence {
        return Err(GrantOutcome::FenceUnreadable {
            boundary: boundary.to_owned(),
            why: why.to_owned(),
        });
    }

    let reservation = input
        .reservation
        .as_ref()
        .map_err(|error| GrantOutcome::ReservationUnreadable(error.clone()))?;

    let sources = EpochSources {
        lock_uid: input.lock_uid,
        status: input.epoch,
        floor: input.floor,
        reservation: reservation.as_ref(),
        remembered: input.remembered,
        fences: input.fences,
    };
    mint::next(&sources).map_err(GrantOutcome::NotMinted)
}

/// Fills in a pod that was unknown at minting, but only while the grant is pending and thus unused. Later,
/// the pod could be a successor with the same name, which would be mistaken for the owner.
fn with_pod_uid(grant: &Grant, pod_uid: Option<&str>) -> Grant {
    let mut grant = grant.clone();
    if grant.term.pod_uid.is_none() && grant.state == GrantState::Pending {
        grant.term.pod_uid = pod_uid.map(str::to_owned);
    }
    grant
}

/// Whether the recorded term, the in-memory epoch or a fence shows that the cluster was rolled back
/// (docs/development/design.md, Recovery).
fn is_rolled_back(input: &GrantInput<'_>, lease: &LeaseView) -> bool {
    let status = input.epoch.map_or(0, Epoch::get);
    let read_is_old = recorded_term(input).is_some_and(|record| term::is_older(lease, record.term));
    let memory_is_ahead = input.remembered.is_some_and(|epoch| epoch.get() > status);
    let fence_is_ahead = input.epoch.is_some()
        && input.fences.iter().any(|fence| {
            fence.epoch > status
                || input
                    .recorded()
                    .is_some_and(|owner| fence.shuts_out(owner.epoch(), owner.holder()))
        });

    read_is_old || memory_is_ahead || fence_is_ahead
}

/// Drops the grant, and keeps the epoch and the revocation.
fn without_grant(input: &GrantInput<'_>, standing: GrantOutcome) -> GrantDecision {
    GrantDecision {
        grant: None,
        ..unchanged(input, standing)
    }
}

/// Drops the grant. A revoked term is marked as ended only if the Lease that was read is its own.
fn end_term(input: &GrantInput<'_>, standing: GrantOutcome) -> GrantDecision {
    let revoked = input.revoked.map(|revoked| {
        let is_same_lease =
            matches!(input.lease, LeaseRead::Found(lease) if lease.uid == revoked.term.lease_uid);
        RevocationStatus {
            ended: revoked.ended || is_same_lease,
            ..revoked.clone()
        }
    });

    GrantDecision {
        revoked,
        ..without_grant(input, standing)
    }
}

/// Keeps the epoch, the grant and the revocation as they are recorded.
fn unchanged(input: &GrantInput<'_>, standing: GrantOutcome) -> GrantDecision {
    GrantDecision {
        epoch: input.epoch,
        grant: input.grant.cloned(),
        revoked: input.revoked.cloned(),
        reserve: None,
        began: None,
        standing,
        rolled_back: false,
    }
}

#[cfg(test)]
mod tests;

//! Re-evaluates a recorded status at a later time. While the operator is down, a status keeps a verdict whose
//! proof has expired, or whose guard is gone.

use std::collections::BTreeMap;

use fencedlock_core::{
    api::{
        BoundaryVerdict, Fenced, FencedLock, FencedLockStatus, ProofSchedule, Reason, Verdict,
        WriteBoundary, WriteBoundaryStatus,
        conditions::{Truth, boundary as on_boundary, find, lock as on_lock},
    },
    util::text::age,
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Condition, jiff::Timestamp};
use kube::ResourceExt;

use crate::{
    findings::{
        evidence::{Evidence, LockState},
        recorded_findings::from_status,
    },
    verdict::{
        boundary,
        fenced::{FencedState, MAY_STILL_REFUSE},
    },
};

/// The boundaries whose recorded verdict has expired, each with the reason that applies now.
pub type Expired = BTreeMap<String, Reason>;

/// The lock's status without the good verdicts whose proof or risk acceptance has expired by `now`.
pub fn as_of(
    lock: &FencedLock,
    boundaries: &[WriteBoundary],
    now: Timestamp,
) -> (FencedLockStatus, Expired) {
    let mut status = lock.status.clone().unwrap_or_default();
    let mut expired = Expired::new();
    let mut cause = None;

    for entry in status
        .boundaries
        .iter_mut()
        .filter(|entry| entry.verdict >= Some(BoundaryVerdict::RiskAccepted))
    {
        let outdated = match boundaries
            .iter()
            .find(|boundary| boundary.name_any() == entry.name)
        {
            Some(boundary) => expiry(boundary, now),
            None => status
                .proven_at
                .as_ref()
                .and_then(|proven_at| expiry_by_default(proven_at.0, now)),
        };

        if let Some((verdict, reason, message)) = outdated {
            entry.verdict = Some(verdict);
            expired.insert(entry.name.clone(), reason);
            let message = format!(
                "the recorded status is out of date; check that the operator runs. Write boundary {:?}: \
                 {message}",
                entry.name
            );
            cause.get_or_insert((verdict, reason, message));
        }
    }

    if let Some((verdict, reason, message)) = cause {
        let verdict = if verdict == BoundaryVerdict::CannotEnforce {
            Verdict::Unenforced
        } else {
            Verdict::Unproven
        };
        Withdrawal::undated(reason, &message).verdict(&mut status, verdict);
    }

    if let Some((_, reason, message)) = boundaries
        .iter()
        .find_map(|boundary| withdrawn(boundary.status.as_ref()?))
    {
        Withdrawal::undated(reason, &message).fenced(&mut status);
    } else if !has_current_proofs(&status, boundaries, now) {
        let message = format!(
            "{MAY_STILL_REFUSE}: a proof behind the recorded status has expired or cannot be read; check that the \
             operator runs"
        );
        let was_fenced = Withdrawal::undated(Reason::ProofExpired, &message).fenced(&mut status);
        status.may_still_refuse |= was_fenced;
    }

    (status, expired)
}

/// Whether the proofs behind `status.fenced` are still valid. It also relies on boundaries whose limits are
/// not accepted, and does not change when an acceptance expires.
fn has_current_proofs(
    status: &FencedLockStatus,
    boundaries: &[WriteBoundary],
    now: Timestamp,
) -> bool {
    status
        .boundaries
        .iter()
        .filter(|entry| entry.type_.is_some())
        .all(|entry| {
            let Some(boundary) = boundaries
                .iter()
                .find(|boundary| boundary.name_any() == entry.name)
            else {
                return status
                    .proven_at
                    .as_ref()
                    .is_some_and(|at| expiry_by_default(at.0, now).is_none());
            };

            // `Partly` may already account for the expired proof.
            let is_recorded = status.fenced == Some(Fenced::Partly)
                && boundary
                    .status
                    .as_ref()
                    .is_some_and(|own| own.reason() == Some(Reason::ProofExpired));
            is_recorded
                || expiry(boundary, now).is_none_or(|(_, reason, _)| reason != Reason::ProofExpired)
        })
}

/// The reason why a recorded status no longer holds. A withdrawal changes no epoch, grant or fence.
#[derive(Clone, Copy, Debug)]
pub struct Withdrawal<'a> {
    pub reason: Reason,
    pub message: &'a str,
    /// The time of the conditions' transition.
    pub since: Timestamp,
}

impl<'a> Withdrawal<'a> {
    /// A withdrawal whose cause began at an unknown time.
    pub const fn undated(reason: Reason, message: &'a str) -> Self {
        Self {
            reason,
            message,
            since: Timestamp::UNIX_EPOCH,
        }
    }

    /// Withdraws every claim that a lock is protected.
    pub fn lock(self, status: &mut FencedLockStatus) {
        self.verdict(status, Verdict::Unproven);
        self.fenced(status);
        status.proven_at = None;

        for entry in &mut status.boundaries {
            entry.verdict = entry.verdict.min(Some(BoundaryVerdict::Unproven));
            entry.contract = None;
        }

        if let Some((_, all)) = status
            .boundary_summary
            .as_ref()
            .and_then(|summary| summary.split_once('/'))
        {
            status.boundary_summary = Some(format!("0/{all}"));
        }
    }

    /// Makes a boundary `Unproven`.
    pub fn boundary(self, status: &mut WriteBoundaryStatus) {
        status.verdict = Some(BoundaryVerdict::Unproven);
        status.reason = Some(self.reason.into());
        status.contract = None;
        self.condition(&mut status.conditions, on_boundary::PROVEN);
    }

    /// Sets a recorded condition to `False`.
    pub fn condition(self, conditions: &mut [Condition], type_: &str) {
        if let Some(condition) = conditions
            .iter_mut()
            .find(|condition| condition.type_ == type_)
        {
            Truth::False.as_str().clone_into(&mut condition.status);
            condition.reason = self.reason.into();
            self.message.clone_into(&mut condition.message);
            condition.last_transition_time.0 = self.since;
        }
    }

    /// Replaces a lock's verdict if it is a good one.
    fn verdict(self, status: &mut FencedLockStatus, verdict: Verdict) {
        if status.verdict >= Some(Verdict::RiskAccepted) {
            status.verdict = Some(verdict);
            status.verdict_since = None;
            status.reason = Some(self.reason.into());
            for type_ in [on_lock::COMPLIANT, on_lock::BOUNDARY_ENFORCED] {
                self.condition(&mut status.conditions, type_);
            }
        }
    }

    /// Withdraws the claim that former owners are refused. Returns whether the status made it.
    fn fenced(self, status: &mut FencedLockStatus) -> bool {
        let was_fenced = FencedState::of(status).is_some_and(|state| state != FencedState::NO);
        if was_fenced {
            (status.fenced, status.fenced_as) = FencedState::NO.stored();
            self.condition(&mut status.conditions, on_lock::FENCED);
        }
        was_fenced
    }
}

/// The false conditions that need attention although they do not affect the verdict.
pub fn warnings(status: &FencedLockStatus) -> impl Iterator<Item = &Condition> {
    [
        on_lock::REACHABLE,
        on_lock::LEASE_RENEWED,
        on_lock::CAN_TERMINATE_OWNER,
    ]
    .into_iter()
    .filter_map(|type_| find(&status.conditions, type_))
    .filter(|condition| Truth::of(&condition.status) == Truth::False)
}

/// The explanation of one of a lock's conditions. One that fails for the same reason as the verdict may only refer to
/// the condition `Compliant`, which explains both.
pub fn explanation<'a>(status: &'a FencedLockStatus, condition: &'a Condition) -> &'a str {
    let may_refer = match condition.type_.as_str() {
        on_lock::FENCED => !status.may_still_refuse,
        on_lock::BOUNDARY_REGISTERED | on_lock::BOUNDARY_ENFORCED => true,
        _ => condition.reason == Reason::Malformed,
    };
    let has_own_message = !may_refer || Truth::of(&condition.status) == Truth::True;
    let compliant = find(&status.conditions, on_lock::COMPLIANT)
        .filter(|compliant| !has_own_message && compliant.reason == condition.reason);

    &compliant.unwrap_or(condition).message
}

/// The verdict, reason and message that replace a boundary's outdated verdict.
type Expiry = (BoundaryVerdict, Reason, String);

/// The verdict of a boundary after a [`Withdrawal`], which its lock's status may not show.
fn withdrawn(status: &WriteBoundaryStatus) -> Option<Expiry> {
    let reasons = [Reason::GuardNotInForce, Reason::OperatorUninstalled];
    let reason = reasons
        .into_iter()
        .find(|reason| status.reason() == Some(*reason))?;

    let message =
        find(&status.conditions, on_boundary::PROVEN).map(|condition| condition.message.clone());
    Some((
        BoundaryVerdict::Unproven,
        reason,
        message.unwrap_or_default(),
    ))
}

/// Evaluates a boundary's recorded status again at `now`. `None` unless it has expired or was withdrawn.
fn expiry(boundary: &WriteBoundary, now: Timestamp) -> Option<Expiry> {
    let status = boundary.status.as_ref()?;
    if let Some(withdrawn) = withdrawn(status) {
        return Some(withdrawn);
    }

    let evidence = &Evidence::Seen(Box::new(from_status(status).0));
    // The fence is left out of the comparison: during a takeover, the boundary's status lags behind the
    // lock's.
    let facts = boundary::BoundaryVerdictInput {
        spec: &boundary.spec,
        field_errors: &[],
        target_shared: None,
        lock: &LockState::by(None),
        evidence,
        now,
    };
    let evaluation = boundary::evaluate(&facts);

    let has_expired = matches!(
        evaluation.reason,
        Reason::ProofExpired | Reason::RiskAcceptanceExpired | Reason::LimitNotAccepted
    );
    has_expired.then_some((evaluation.verdict, evaluation.reason, evaluation.message))
}

/// Checks expiry against the default `maxAge`, for a boundary that cannot be read.
fn expiry_by_default(proven_at: Timestamp, now: Timestamp) -> Option<Expiry> {
    (now.duration_since(proven_at).unsigned_abs() > ProofSchedule::max_age_of(None)).then(|| {
        let message = format!(
            "it cannot be read, and the proof is {} old, which exceeds the default maxAge",
            age(proven_at, now)
        );
        (BoundaryVerdict::Unproven, Reason::ProofExpired, message)
    })
}

//! Decides what the page says about each lock. The audit's verdict, its findings and the operator's problems
//! overlap, so they are merged by rule, reason and boundary into one list. Performs no I/O.
//!
//! Start with [`join`].

use std::collections::HashMap;

use fencedlock_catalog::findings::{
    AuditFinding, Severity, catalogue as rule, object::LocatedFinding,
};
use fencedlock_core::api::{OwnerGrant, Problem, Reason, Verdict, conditions::Truth};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::protection::{Protection, is_expected};
use crate::{
    assess::assessment::{Assessment, EvaluatedLock},
    rules::lock::is_verdict_rule,
};

/// A lock as the page shows it.
pub(super) struct LockView<'a> {
    pub(super) lock: &'a EvaluatedLock,
    pub(super) protection: Protection,
    /// The finding that reports the lock's verdict.
    pub(super) finding: Option<&'a LocatedFinding>,
    /// Each problem once, most urgent first.
    pub(super) problems: Vec<Problem>,
}

/// Why an application cannot work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outage {
    /// A guard refuses its writes.
    LockedOut,
    /// The lock's owner gets no epoch until a problem is fixed.
    Blocked,
}

impl LockView<'_> {
    pub(super) fn outage(&self) -> Option<Outage> {
        let owner = self
            .lock
            .ownership
            .as_ref()
            .and_then(|ownership| ownership.owner.as_ref());
        let mut problems = self.problems.iter();
        if owner.is_some_and(|owner| owner.grant == OwnerGrant::Blocked) {
            Some(Outage::Blocked)
        } else if problems.any(|problem| problem.reason == Reason::WritesWithoutClaim) {
            Some(Outage::LockedOut)
        } else {
            None
        }
    }

    /// Whether a problem is more than an ordinary step on the way to a proof. The audit's configuration can
    /// make such a step an error.
    pub(super) fn has_fault(&self) -> bool {
        let is_error = |located: &LocatedFinding| {
            located.excused.is_none() && located.finding.severity == Severity::Error
        };
        self.finding.is_some_and(is_error)
            || self
                .problems
                .iter()
                .any(|problem| !problem.reason().is_some_and(is_expected))
    }
}

/// Returns the locks, and the unsuppressed findings that no declared lock's problems state already.
pub(super) fn join(assessment: &Assessment) -> (Vec<LockView<'_>>, Vec<&LocatedFinding>) {
    let locks: HashMap<_, _> = assessment
        .locks
        .iter()
        .map(|lock| (&lock.id, lock))
        .collect();

    let mut causes = HashMap::new();
    let mut others = Vec::new();
    for located in &assessment.findings {
        let LocatedFinding {
            object, finding, ..
        } = located;
        let lock = locks.get(object);
        // A verdict describes only its first cause.
        if !causes.contains_key(object)
            && lock.is_some_and(|lock| is_cause_of_verdict(lock, finding))
        {
            causes.insert(object, located);
        } else if located.excused.is_none() && !lock.is_some_and(|lock| is_recorded(lock, located))
        {
            others.push(located);
        }
    }

    let views = assessment.locks.iter().map(|lock| {
        let finding = causes.get(&lock.id).copied();
        let fenced = lock.fencing.as_ref().map(|fencing| fencing.fenced);
        let problems = problems(lock, finding);
        LockView {
            lock,
            protection: Protection::of(lock, fenced),
            finding,
            problems,
        }
    });

    (views.collect(), others)
}

/// The recorded problems, preceded by the audit's verdict unless they explain it.
fn problems(lock: &EvaluatedLock, finding: Option<&LocatedFinding>) -> Vec<Problem> {
    let verdict = &lock.judged;
    let mut problems = lock.problems.clone();
    if !problems.is_empty()
        && lock.recorded_reason.as_deref() == Some(verdict.reason.as_str())
        && !has_advice(verdict.reason)
    {
        // The operator reached the same verdict, and lists all of its causes.
        return problems;
    }

    let is_unlisted = verdict.reason == Reason::NoBoundaryRegistered
        && problems
            .iter()
            .any(|problem| problem.reason == Reason::BoundaryNotListed);
    if verdict.compliant == Truth::True || is_unlisted {
        return problems;
    }

    // A finding may add advice, or the name of an environment, to the verdict's message.
    let message = finding.map_or(&verdict.message, |located| &located.finding.message);
    match problems
        .iter_mut()
        .find(|problem| problem.reason == verdict.reason)
    {
        Some(recorded) if has_advice(verdict.reason) => recorded.message.clone_from(message),
        Some(_) => {}
        None => {
            let mut problem = Problem::new(verdict.reason, message);
            problem.checked_at = finding
                .and_then(|located| located.finding.checked_at)
                .map(Time);
            problems.insert(0, problem);
        }
    }

    problems
}

/// Whether the audit may know more about a reason than the operator does, such as the program behind a Lease.
fn has_advice(reason: Reason) -> bool {
    matches!(
        reason,
        Reason::NoBoundaryRegistered | Reason::TokenNotOrdered
    )
}

fn is_cause_of_verdict(lock: &EvaluatedLock, finding: &AuditFinding) -> bool {
    if !is_verdict_rule(&lock.judged, finding.rule) {
        return false;
    }

    match boundary_reason(lock, finding) {
        // One rule covers most reasons for a missing proof. A stopped owner takes precedence over all of them.
        Some(reason) if lock.judged.verdict == Verdict::Unproven => {
            let owner = lock
                .ownership
                .as_ref()
                .and_then(|ownership| ownership.owner.as_ref());
            let is_stopped = owner.is_some_and(|owner| {
                matches!(owner.grant, OwnerGrant::Blocked | OwnerGrant::Revoked)
            });
            reason == lock.judged.reason && !is_stopped
        }
        // A missing class takes precedence over other invalid fields, and has a rule of its own.
        _ => lock.class.is_some() || matches!(finding.about.as_str(), "spec" | "spec.class"),
    }
}

/// The reason for the verdict of the boundary that a finding is about.
fn boundary_reason(lock: &EvaluatedLock, finding: &AuditFinding) -> Option<Reason> {
    let boundary = lock
        .boundaries
        .iter()
        .find(|boundary| *boundary.name == *finding.about)?;
    boundary.judged.ok().map(|(_, _, reason)| reason)
}

/// Whether the operator recorded a problem that says the same as a finding.
fn is_recorded(lock: &EvaluatedLock, located: &LocatedFinding) -> bool {
    let (finding, recorded) = (&located.finding, &lock.problems);
    let has = |reason: Reason| recorded.iter().any(|problem| problem.reason == reason);

    if *finding.rule == rule::BOUNDARY_MISSING {
        return has(Reason::BoundaryMissing);
    }
    if *finding.rule == rule::BOUNDARY_NOT_LISTED {
        return has(Reason::BoundaryNotListed);
    }

    let from_check = finding
        .checked_at
        .and_then(|_| boundary_reason(lock, finding));
    from_check.is_some_and(|cause| {
        // In place of these reasons, the operator records their causes.
        let is_general = matches!(cause, Reason::Inconclusive | Reason::LimitNotAccepted);
        recorded.iter().any(|problem| {
            problem.boundary.as_ref() == Some(&finding.about)
                && (is_general || problem.reason == cause)
        })
    })
}

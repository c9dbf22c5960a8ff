//! The problems of a lock: its own, and those of its boundaries.

use fencedlock_core::{
    api::{
        BoundaryVerdict, FencedLock, FencedLockStatus, Fix, FixExt, Identity, OwnerGrant, Problem,
        ProblemExt, Verdict,
        conditions::{find, is_false, lock as on_lock, reason},
    },
    util::text::is_dns_subdomain,
};
use serde_json::json;

use super::list::{self, Priority, urgency};
use crate::recorded;

/// A shorter suffix, as in `worker_1`, is part of the holder's name.
const MIN_RANDOM_SUFFIX: usize = 8;

/// Lists a lock's problems, most urgent first. `inherited` are those of its boundaries. A verdict that does not
/// meet the class always has one.
pub fn of_lock(lock: &FencedLock, status: &FencedLockStatus, inherited: Vec<Problem>) -> Vec<Problem> {
    let Some(verdict) = status.verdict else {
        return vec![Problem::new(
            reason::PENDING,
            "no operator has evaluated this lock: run fencedlock check",
        )];
    };
    let mut problems = Vec::new();
    if status.observed_generation != lock.metadata.generation {
        problems.push(Problem::new(reason::PENDING, "the verdict is for an earlier generation of the spec"));
    }
    if verdict == Verdict::NotRequired {
        // The lock needs no guard, but one that it has can still lock an application out.
        problems
            .extend(inherited.into_iter().filter(|problem| problem.reason == reason::WRITES_WITHOUT_CLAIM));
    } else {
        problems.extend(registration(lock, status));
        problems.extend(inherited);
    }
    problems.extend(stopped_owner(status, &problems));
    let rollback = find(&status.conditions, on_lock::EPOCH_MONOTONIC)
        .filter(|_| is_false(&status.conditions, on_lock::EPOCH_MONOTONIC));
    let has_store_problem = problems.iter().any(|problem| urgency(&problem.reason) == Priority::Store);
    for condition in rollback.into_iter().chain(recorded::warnings(status)) {
        let is_known = problems.iter().any(|known| known.reason == condition.reason)
            || has_store_problem && condition.type_ == on_lock::REACHABLE;
        problems.extend((!is_known).then(|| Problem::new(&condition.reason, &condition.message)));
    }
    problems.extend(unexplained_verdict(status, &problems));
    list::sort(&mut problems, |problem| {
        let entry = status.boundaries.iter().find(|entry| problem.boundary.as_ref() == Some(&entry.name));
        entry.is_some_and(|entry| entry.verdict == Some(BoundaryVerdict::Violated))
    });
    if let Some(first) = problems.first_mut().filter(|_| recorded::may_still_refuse(status)) {
        recorded::note_possible_refusal(first);
    }
    problems
}

/// The boundaries that refer to the lock but are not listed, and the listed ones that do not exist.
fn registration(lock: &FencedLock, status: &FencedLockStatus) -> Vec<Problem> {
    let listed = &lock.spec.write_boundaries;
    let reports_missing = find(&status.conditions, on_lock::BOUNDARY_REGISTERED)
        .is_some_and(|condition| condition.reason == reason::BOUNDARY_MISSING);
    let problems = status.boundaries.iter().filter_map(|entry| {
        let name = &entry.name;
        match (listed.contains(name), entry.type_) {
            (false, Some(_)) => {
                let message = format!("WriteBoundary {name:?} refers to this lock: list it in spec.writeBoundaries");
                let fix = Fix::spec(&json!({"writeBoundaries": [name]}));
                Some(Problem::new(reason::BOUNDARY_NOT_LISTED, message).with_fix(fix))
            }
            (true, None) if reports_missing => {
                let message = format!(
                    "this namespace has no WriteBoundary {name:?} that refers to this lock: create it, or remove it \
                     from spec.writeBoundaries"
                );
                Some(Problem::new(reason::BOUNDARY_MISSING, message))
            }
            _ => None,
        }
    });
    problems.collect()
}

/// Describes an owner that may not work. It does not repeat a cause that is in `known`.
fn stopped_owner(status: &FencedLockStatus, known: &[Problem]) -> Option<Problem> {
    let owner = status.owner.as_ref().filter(|_| is_owner_stopped(status))?;
    let condition = find(&status.conditions, on_lock::EPOCH_ACTIVE)?;
    let is_cause = |problem: &Problem| {
        problem.boundary == owner.waits_for && urgency(&problem.reason) == Priority::Store
    };
    let message = match owner.waits_for.as_ref().filter(|_| known.iter().any(is_cause)) {
        Some(boundary) => format!("the lock's owner cannot start until write boundary {boundary:?} is fixed"),
        None => condition.message.clone(),
    };
    Some(Problem::new(&condition.reason, message))
}

fn is_owner_stopped(status: &FencedLockStatus) -> bool {
    status
        .owner
        .as_ref()
        .is_some_and(|owner| matches!(owner.grant, OwnerGrant::Blocked | OwnerGrant::Revoked))
}

/// The reason of a bad verdict, unless `known` describes it already.
fn unexplained_verdict(status: &FencedLockStatus, known: &[Problem]) -> Option<Problem> {
    status.verdict.filter(|verdict| {
        !matches!(verdict, Verdict::Enforced | Verdict::RiskAccepted | Verdict::NotRequired)
    })?;
    let reason = status.reason.as_deref()?;
    let has = |reason: &str| known.iter().any(|problem| problem.reason == reason);
    let is_explained = match reason {
        reason::BOUNDARY_INVALID
        | reason::BOUNDARY_VIOLATED
        | reason::INCONCLUSIVE
        | reason::LIMIT_NOT_ACCEPTED
        | reason::PROOF_PENDING => known
            .iter()
            .filter(|problem| problem.reason != reason::WRITES_WITHOUT_CLAIM)
            .any(|problem| problem.boundary.is_some() && urgency(&problem.reason) < Priority::Warning),
        reason::NO_BOUNDARY_REGISTERED => has(reason::BOUNDARY_NOT_LISTED),
        reason::NOT_ACTIVATED => is_owner_stopped(status) && !known.is_empty(),
        _ => false,
    };
    let message = find(&status.conditions, on_lock::COMPLIANT).map_or("", |condition| &condition.message);
    (!is_explained && !has(reason)).then(|| Problem::new(reason, message))
}

/// The holder's identity, without the random suffix if it has the form `<pod>_<suffix>`.
pub fn holder_name<'a>(lock: &FencedLock, status: &'a FencedLockStatus) -> Option<&'a str> {
    let holder = status.owner.as_ref()?.holder.as_deref()?;
    let names_pods =
        lock.spec.coordinator.lease.as_ref().is_some_and(|lease| lease.identity == Identity::Auto);
    // The status truncates a long identity.
    let is_random = |suffix: &str| suffix.len() >= MIN_RANDOM_SUFFIX || suffix.ends_with('…');
    Some(match holder.split_once('_') {
        Some((pod, suffix)) if names_pods && is_dns_subdomain(pod) && is_random(suffix) => pod,
        _ => holder,
    })
}

//! The problems of a lock: its own, and those of its boundaries.

use fencedlock_core::{
    api::{
        BoundaryVerdict, FencedLock, FencedLockStatus, Fix, Identity, OwnerGrant, Problem, Reason,
        Verdict,
    },
    util::text::{is_dns_subdomain, with_sentence},
};
use serde_json::json;

use super::{
    boundary::add_if_new,
    list::{self, Priority, urgency},
    lock_findings::LockFindings,
};
use crate::{spec::typos, verdict::fenced::MAY_STILL_REFUSE};

/// A shorter suffix, as in `worker_1`, is part of the owner's name.
const MIN_RANDOM_SUFFIX: usize = 8;

/// The caution of a change of `spec.lockRef`.
const RECREATES: &str = "An applied boundary is deleted and created again, so you need the permissions to create it. \
                         If its lock was deleted rather than mistyped, the guard then refuses that lock's workers.";

/// Lists a lock's problems, most urgent first. `inherited` are those of its boundaries, and `Unused`. A verdict that does not
/// meet the class always has one.
pub fn of_lock(
    lock: &FencedLock,
    status: &FencedLockStatus,
    findings: &LockFindings,
    inherited: Vec<Problem>,
) -> Vec<Problem> {
    let Some(verdict) = status.verdict else {
        return vec![Problem::new(
            Reason::Pending,
            "no operator has evaluated this lock: run fencedlock check",
        )];
    };

    let mut problems = Vec::new();
    if status.observed_generation != lock.metadata.generation {
        problems.push(Problem::new(
            Reason::Pending,
            "the verdict is for an earlier generation of the spec",
        ));
    }

    if verdict == Verdict::Unclassified {
        // Only discovery knows the evidence. It is out of date once the lock has a class.
        let recorded = status.problems.iter().cloned();
        problems.extend(recorded.filter(|_| lock.spec.is_unclassified()));
        return problems;
    }

    if verdict == Verdict::NotRequired {
        // The lock needs no guard, but one that it has can still lock an application out, or expose its data.
        problems.extend(inherited.into_iter().filter(|problem| {
            matches!(
                problem.reason(),
                Some(Reason::WritesWithoutClaim | Reason::LoginShared | Reason::Unused)
            )
        }));
    } else {
        problems.extend(registration(lock, status, findings, &inherited));
        problems.extend(inherited);
    }

    problems.extend(stopped_owner(status, findings, &problems));

    add_faults(findings, &mut problems);
    problems.extend(unexplained_verdict(status, findings, &problems));

    list::sort(&mut problems, |problem| {
        let entry = status
            .boundaries
            .iter()
            .find(|entry| problem.boundary.as_ref() == Some(&entry.name));
        entry.is_some_and(|entry| entry.verdict == Some(BoundaryVerdict::Violated))
    });

    if let Some(first) = problems.first_mut().filter(|_| findings.may_still_refuse) {
        note_possible_refusal(lock, first);
    }

    problems
}

/// Adds to a problem that former owners may still be refused, unless it was read from a status that says so there.
fn note_possible_refusal(lock: &FencedLock, problem: &mut Problem) {
    let recorded = lock
        .status
        .as_ref()
        .filter(|status| status.may_still_refuse);
    if recorded.and_then(|status| status.problems.first()) != Some(problem) {
        problem.message = with_sentence(&problem.message, MAY_STILL_REFUSE);
    }
}

/// Adds a rollback and the faults of the stores and the Lease, unless `problems` describes them already.
fn add_faults(findings: &LockFindings, problems: &mut Vec<Problem>) {
    let has_store_problem = problems
        .iter()
        .any(|problem| urgency(problem) == Priority::Store);
    let outage = findings.outage.as_ref().filter(|_| !has_store_problem);

    let faults = findings
        .rollback
        .iter()
        .chain(outage)
        .chain(&findings.lapse)
        .chain(&findings.termination);
    for fault in faults {
        add_if_new(problems, fault.clone());
    }
}

/// The boundaries that refer to the lock but are not listed, and the listed ones that do not exist.
fn registration(
    lock: &FencedLock,
    status: &FencedLockStatus,
    findings: &LockFindings,
    inherited: &[Problem],
) -> Vec<Problem> {
    let names = |is_listed: bool| -> Vec<&str> {
        let entries = status.boundaries.iter().filter(|entry| {
            lock.spec.write_boundaries.contains(&entry.name) == is_listed
                && entry.type_.is_none() == is_listed
        });
        entries.map(|entry| entry.name.as_str()).collect()
    };

    let mut missing = names(true);
    missing.retain(|name| {
        findings.is_boundary_missing
            && inherited
                .iter()
                .all(|known| known.boundary.as_deref() != Some(name))
    });

    of_registration(lock, &missing, &names(false))
}

/// The problems of the listed boundaries that do not exist, and of the `unlisted` ones that refer to the lock.
pub(super) fn of_registration(
    lock: &FencedLock,
    absent: &[&str],
    unlisted: &[&str],
) -> Vec<Problem> {
    let missing = absent
        .iter()
        .map(|name| missing_boundary(lock, name, unlisted));

    let is_meant = |name: &&str| {
        absent
            .iter()
            .any(|typed| typos::nearest(typed, unlisted.iter().copied()) == Some(*name))
    };
    let unlisted = unlisted
        .iter()
        .copied()
        .filter(|name| !is_meant(name))
        .map(|name| {
            let message = format!(
                "WriteBoundary {name:?} refers to this lock: list it in spec.writeBoundaries"
            );
            Problem::new(Reason::BoundaryNotListed, message)
                .with_fix(Fix::spec(&json!({"writeBoundaries": [name]})))
        });

    missing.chain(unlisted).collect()
}

/// The problem of a listed boundary that does not exist, with a correction if an `unlisted` one has a similar name.
fn missing_boundary(lock: &FencedLock, name: &str, unlisted: &[&str]) -> Problem {
    let meant = typos::nearest(name, unlisted.iter().copied());
    let message = format!(
        "this namespace has no WriteBoundary {name:?} that refers to this lock: create it, or remove it from \
             spec.writeBoundaries{}",
        meant.map_or_default(typos::hint)
    );

    let index = lock
        .spec
        .write_boundaries
        .iter()
        .position(|listed| listed == name);
    let fix = index.zip(meant).and_then(|(index, meant)| {
        Fix::correction(&[(format!("/spec/writeBoundaries/{index}"), name, meant)])
    });

    // A boundary that was deleted by mistake must not disappear from the list.
    Problem::new(Reason::BoundaryMissing, message)
        .with_fix(fix.map(|fix| fix.with_caution(typos::GUESS)))
}

/// The problem of a boundary that `lock` lists, and that refers to `typed`, which is no lock.
pub fn mistyped_lock(lock: &str, boundary: &str, typed: &str) -> Problem {
    let message = format!(
        "spec.lockRef.name is {typed:?}, and there is no such FencedLock. The field is immutable, so recreate the \
         boundary if it is applied{}",
        typos::hint(lock)
    );
    let fix = Fix::correction(&[("/spec/lockRef/name".to_owned(), typed, lock)]);
    let mut problem = Problem::new(Reason::LockNotFound, message);
    problem.boundary = Some(boundary.to_owned());
    problem.with_fix(fix.map(|fix| fix.with_caution(RECREATES)))
}

/// Describes an owner that may not work. It does not repeat a cause that is in `known`.
fn stopped_owner(
    status: &FencedLockStatus,
    findings: &LockFindings,
    known: &[Problem],
) -> Option<Problem> {
    let owner = status.owner.as_ref().filter(|_| is_owner_stopped(status))?;
    let of_epoch = findings.of_epoch.as_ref()?;

    let is_cause = |problem: &Problem| {
        problem.boundary == owner.waits_for && urgency(problem) == Priority::Store
    };
    let message = match owner
        .waits_for
        .as_ref()
        .filter(|_| known.iter().any(is_cause))
    {
        Some(boundary) => {
            format!("the lock's owner cannot start until write boundary {boundary:?} is fixed")
        }
        None => of_epoch.message.clone(),
    };

    Some(Problem::new(&of_epoch.reason, message))
}

fn is_owner_stopped(status: &FencedLockStatus) -> bool {
    status
        .owner
        .as_ref()
        .is_some_and(|owner| matches!(owner.grant, OwnerGrant::Blocked | OwnerGrant::Revoked))
}

/// The reason of a bad verdict, unless `known` describes it already.
fn unexplained_verdict(
    status: &FencedLockStatus,
    findings: &LockFindings,
    known: &[Problem],
) -> Option<Problem> {
    status.verdict.filter(|verdict| {
        !matches!(
            verdict,
            Verdict::Enforced | Verdict::RiskAccepted | Verdict::NotRequired
        )
    })?;
    let of_verdict = findings.of_verdict.as_ref()?;

    let has = |reason: Reason| known.iter().any(|problem| problem.reason == reason);
    let is_explained = match of_verdict.reason() {
        Some(
            Reason::BoundaryInvalid
            | Reason::BoundaryViolated
            | Reason::Inconclusive
            | Reason::LimitNotAccepted
            | Reason::ProofPending,
        ) => known
            .iter()
            .filter(|problem| problem.reason != Reason::WritesWithoutClaim)
            .any(|problem| problem.boundary.is_some() && urgency(problem) < Priority::Warning),
        Some(Reason::NoBoundaryRegistered) => has(Reason::BoundaryNotListed),
        Some(Reason::BoundaryMissing) => has(Reason::LockNotFound),
        Some(Reason::NotActivated) => is_owner_stopped(status) && !known.is_empty(),
        _ => false,
    };

    let is_listed = known
        .iter()
        .any(|problem| problem.reason == of_verdict.reason);
    (!is_explained && !is_listed).then(|| of_verdict.clone())
}

/// The owner's identity, without the random suffix if it has the form `<pod>_<suffix>`.
pub fn holder_name<'a>(lock: &FencedLock, status: &'a FencedLockStatus) -> Option<&'a str> {
    let holder = status.owner.as_ref()?.holder.as_deref()?;
    let names_pods = lock
        .spec
        .coordinator
        .lease
        .as_ref()
        .is_some_and(|lease| lease.identity == Identity::Auto);

    Some(if names_pods {
        without_random_suffix(holder)
    } else {
        holder
    })
}

/// The pod's name if an identity has the form `<pod>_<random suffix>`, and otherwise the whole identity.
pub fn without_random_suffix(holder: &str) -> &str {
    // The status truncates a long identity.
    let is_random = |suffix: &str| suffix.len() >= MIN_RANDOM_SUFFIX || suffix.ends_with('…');
    match holder.split_once('_') {
        Some((pod, suffix)) if is_dns_subdomain(pod) && is_random(suffix) => pod,
        _ => holder,
    }
}

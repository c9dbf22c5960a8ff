//! What is wrong with a lock at this moment, as one sentence and a numbered list. Pure.

use std::{fmt::Write as _, time::Duration};

use fencedlock_catalog::findings::{catalogue::BOUNDARY_NOT_PROVEN, suppress};
use fencedlock_core::{
    api::{
        Fenced, FencedLock, FencedLockStatus, Fix, LimitName, LockClass, Problem, Reason, Verdict,
        WriteBoundary, kinds::ObserveBehaviour,
    },
    util::text::{age, shell_quoted},
};
use fencedlock_rules::{
    coverage::catch_all,
    observe::readiness::{self, Readiness, ReadinessInput},
    problems,
    verdict::fenced::{FencedState, admits_stale_writes},
};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use serde_json::json;

use super::gather::LockDetails;
use crate::cli::{support::fix_script::title, target};

/// The caution of the switch to mode Enforce in a store that counts no writes.
const UNCOUNTED: &str = "Every worker must run under fencedlock run, and be restarted after the switch. It can then \
                         use no other keys than those of the boundary.";

/// All problems of the lock and its boundaries. `status` is the lock's current one.
pub(super) fn list(details: &LockDetails, status: &FencedLockStatus) -> Vec<Problem> {
    let mut inherited = Vec::new();
    for entry in &status.boundaries {
        let name = Some(&entry.name);
        match details.boundary(&entry.name) {
            Some(boundary) if boundary.spec.lock_ref.name == details.lock.name_any() => {
                inherited.extend(problems::current(boundary));
            }
            // The boundary could not be read, or refers to another lock. The lock's status repeats its most urgent
            // problems.
            _ => {
                let recorded = details
                    .lock
                    .status
                    .iter()
                    .flat_map(|status| &status.problems);
                inherited.extend(
                    recorded
                        .filter(|problem| problem.boundary.as_ref() == name)
                        .cloned(),
                );
            }
        }
    }

    let recorded = status.problems.iter();
    inherited.extend(
        recorded
            .filter(|problem| problem.reason == Reason::Unused)
            .cloned(),
    );

    let findings = problems::LockFindings::from_status(status);
    problems::of_lock(&details.lock, status, &findings, inherited)
}

/// A problem for each reason why no operator keeps the lock's status current.
pub(super) fn outages(details: &LockDetails) -> impl Iterator<Item = Problem> {
    details
        .notes
        .iter()
        .filter(|note| note.is_outage)
        .map(|note| {
            Problem::new(Reason::OperatorStopped, &note.text)
                .with_fix(Fix::command(["fencedlock check".to_owned()]))
        })
}

/// Like [`list`], with what only the CLI can find out: a stopped operator, an expired Lease, and whether the
/// switch to mode Enforce is safe.
pub(super) fn with_own_checks(
    details: &LockDetails,
    status: &FencedLockStatus,
    since: Option<Duration>,
    now: Timestamp,
) -> Vec<Problem> {
    let mut problems: Vec<_> = outages(details).chain(list(details, status)).collect();

    if details.lease_expired.is_some()
        && !details.lock.spec.is_unclassified()
        && problems
            .iter()
            .all(|problem| problem.reason != Reason::RenewalsStopped)
    {
        let message =
            "the owner has stopped renewing its Lease: check that another candidate is running";
        problems.push(Problem::new(Reason::RenewalsStopped, message));
    }

    for (name, readiness) in readiness(details, status, since, now) {
        let is_observing = |problem: &&mut Problem| {
            problem.reason == Reason::Observing && problem.boundary.as_ref() == Some(&name)
        };
        let Some(problem) = problems.iter_mut().find(is_observing) else {
            continue;
        };
        if let Readiness::Safe(_) = readiness {
            "mode Observe refuses no writes, and the switch is safe: set spec.mode to Enforce"
                .clone_into(&mut problem.message);
            problem.fix = switch_to_enforce(&details.lock);
        } else if details
            .boundaries
            .iter()
            .any(|boundary| boundary.name_any() == name && only_lists_users(boundary))
        {
            "mode Observe refuses no writes, and this store counts none: set spec.mode to Enforce once every worker \
             runs under fencedlock run"
                .clone_into(&mut problem.message);
            problem.fix = switch_to_enforce(&details.lock).map(|fix| fix.with_caution(UNCOUNTED));
        }
    }

    problems
}

/// The fix that sets mode Enforce. It also removes the suppression that `init` added, which the audit would later
/// report as expired.
fn switch_to_enforce(lock: &FencedLock) -> Option<Fix> {
    let mut fix = Fix::spec(&json!({"mode": "Enforce"}))?;

    let annotation = format!("{}{}", suppress::PREFIX, BOUNDARY_NOT_PROVEN.id);
    if lock
        .annotations()
        .get(&annotation)
        .is_some_and(|value| value.ends_with(suppress::TRIAL_REASON))
    {
        fix.command = Some(format!(
            "kubectl annotate fencedlock {} -n {} {annotation}-",
            shell_quoted(&lock.name_any()),
            shell_quoted(&lock.namespace().unwrap_or_default())
        ));
    }
    Some(fix)
}

/// Whether the boundary has a working guard that lists users instead of counting writes. Such a guard cannot show
/// that mode Enforce is safe.
fn only_lists_users(boundary: &WriteBoundary) -> bool {
    let status = boundary
        .status
        .as_ref()
        .filter(|status| status.observed_generation == boundary.metadata.generation);
    boundary.spec.observes_by(ObserveBehaviour::ListsUsers)
        && status.is_some_and(|status| status.reason() == Some(Reason::Observing))
}

/// For each boundary in mode Observe, whether mode Enforce is safe.
pub(super) fn readiness(
    details: &LockDetails,
    status: &FencedLockStatus,
    since: Option<Duration>,
    now: Timestamp,
) -> Vec<(String, Readiness)> {
    details
        .boundaries
        .iter()
        .filter_map(|boundary| boundary_readiness(details, boundary, status, since, now))
        .collect()
}

/// The boundary's name, and whether mode Enforce is safe there. `None` unless it is in mode Observe.
fn boundary_readiness(
    details: &LockDetails,
    boundary: &WriteBoundary,
    status: &FencedLockStatus,
    since: Option<Duration>,
    now: Timestamp,
) -> Option<(String, Readiness)> {
    let name = boundary.name_any();

    let input = ReadinessInput {
        boundary,
        lock: status,
        trial: details.trials.get(&name),
        since,
        now,
    };
    Some((name.clone(), readiness::assess(&input)?))
}

/// Says whether the lock's data is protected.
pub(super) fn summary(details: &LockDetails, status: &FencedLockStatus) -> &'static str {
    let is_outdated = details.notes.iter().any(|note| note.is_outage)
        || status.observed_generation != details.lock.metadata.generation;
    let is_locked_out = list(details, status)
        .iter()
        .any(|problem| problem.reason == Reason::WritesWithoutClaim);

    match (status.verdict, status.fenced) {
        _ if details.lock.spec.is_unclassified() => {
            "It is unknown whether the data needs protection, because nobody has chosen this lock's class."
        }
        (None, _) => {
            "It is unknown whether the data is protected, because no operator has evaluated this lock."
        }
        (Some(verdict @ (Verdict::NotRequired | Verdict::Unclassified)), _)
            if verdict == Verdict::Unclassified
                || details.lock.spec.class != LockClass::EfficiencyOnly =>
        {
            "It is unknown whether the data is protected, because no operator has evaluated the lock's new class."
        }
        (Some(Verdict::NotRequired), _) => {
            "The data needs no protection: two owners of this lock only duplicate work."
        }
        (Some(Verdict::Violated), _) => {
            "The data is NOT protected: a former owner can get past a guard."
        }
        (Some(Verdict::Enforced | Verdict::RiskAccepted), _) if is_outdated => {
            "The data was protected as declared at the last proof, but this status may be out of date."
        }
        (Some(Verdict::Enforced), _) if is_locked_out => {
            "The data is protected, but an application is locked out: a guard refuses its writes."
        }
        (Some(Verdict::Enforced), _) => {
            "The data is protected: every write boundary refuses former owners."
        }
        _ if FencedState::of(status).is_some_and(|state| state.is_declared) => {
            "The data is NOT proven to be protected: a receiver is declared to refuse former owners, but the operator \
             has not tested it."
        }
        (Some(Verdict::RiskAccepted), Some(Fenced::Yes)) => {
            "The data is protected, unless a failure occurs whose risk was accepted."
        }
        (Some(Verdict::RiskAccepted), Some(Fenced::Partly))
            if only_unclaimed_writes_pass(details) =>
        {
            if details
                .boundaries
                .iter()
                .any(|boundary| boundary.spec.only_checks_transactions())
            {
                "The data is protected from a former owner's transactions that a worker library checks. It is not \
                 protected from any other write, such as one from another thread or pool, and that risk is accepted."
            } else {
                "The data is protected from a former owner's writes that carry its claim, as those inside a hold \
                 do. It is not protected from a write that loses its claim, such as one from another thread, and \
                 that risk is accepted."
            }
        }
        (Some(Verdict::RiskAccepted), Some(Fenced::Partly)) => {
            "The data is partly protected: some writes of a former owner are not refused, and that risk is accepted."
        }
        (Some(Verdict::RiskAccepted), _) => {
            "The data is NOT protected: nothing refuses a former owner, and that risk is accepted."
        }
        (_, Some(Fenced::Yes | Fenced::Partly)) => {
            "The data is only partly protected: a guard refuses former owners, but gaps remain."
        }
        _ if status.may_still_refuse => {
            "The data is NOT proven to be protected, although former owners may still be refused."
        }
        _ => "The data is NOT protected: nothing is known to refuse a former owner.",
    }
}

/// Whether the lock's only gap is that writes without a claim pass, as is usual for a process that both serves
/// requests and takes locks.
fn only_unclaimed_writes_pass(details: &LockDetails) -> bool {
    let only_that = details.boundaries.iter().all(|boundary| {
        boundary.status.as_ref().is_some_and(|status| {
            let mut gaps = status
                .limits
                .iter()
                .filter(|limit| admits_stale_writes(limit.name));
            status.contract.is_some()
                && gaps.all(|limit| limit.name == LimitName::UnclaimedWritesPass)
        }) && catch_all(&boundary.spec).is_none()
    });
    only_that && !details.boundaries.is_empty()
}

/// The numbered list. It is empty without problems.
pub(super) fn render(details: &LockDetails, problems: &[Problem], now: Timestamp) -> String {
    if problems.is_empty() {
        return String::new();
    }

    let mut text = String::from("\nTo fix, most urgent first:\n");
    for (number, problem) in (1..).zip(problems) {
        let checked = problem
            .checked_at
            .as_ref()
            .map(|at| format!(" (checked {} ago)", age(at.0, now)));
        // Writing to a String cannot fail.
        let _ = writeln!(
            text,
            "{number:>3}. {}{}",
            title(problem),
            checked.unwrap_or_default()
        );
        let _ = writeln!(text, "     {}", target::message(&problem.message));
    }

    if problems.iter().any(|problem| problem.fix.is_some()) {
        let name = details.lock.name_any();
        let namespace = details.lock.namespace().unwrap_or_default();
        let command = target::message(&format!("fencedlock status {name} -n {namespace} --fixes"));
        let _ = writeln!(text, "For the SQL, commands and YAML, run: {command}");
    }
    text
}

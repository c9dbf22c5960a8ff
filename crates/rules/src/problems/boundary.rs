//! The problems of a write boundary.

use fencedlock_core::{
    api::{
        BoundaryVerdict, Fix, LimitName, Problem, Reason, WriteBoundary, conditions::MAX_MESSAGE,
    },
    util::text::shorten,
};
use serde_json::json;

use super::{
    boundary_findings::BoundaryFindings,
    coverage,
    list::{self, Priority, urgency},
    setup,
};
use crate::{
    coverage::Gaps,
    findings::finding::{Finding, FindingReason, Findings, Obstacle, acceptance_of},
    spec::{
        acceptance::{EXPIRY_TO_WRITE, with_required_fields},
        placeholders,
        schema::FieldError,
        typos,
    },
};

/// What the list needs besides the findings.
#[derive(Clone, Copy, Debug, Default)]
pub struct Checks<'a> {
    pub field_errors: &'a [FieldError],
    pub gaps: Option<&'a Gaps>,
    /// The operator's user name in Kubernetes.
    pub operator: Option<&'a str>,
    /// The problem of an application that the guard locks out.
    pub lockout: Option<&'a Problem>,
    /// The problem of another lock whose workers write one of the tables with the same role.
    pub shared_writer: Option<&'a Problem>,
    /// Whether a boundary of another namespace has the same login on the same server.
    pub is_login_shared: bool,
    /// If the boundary's lock does not exist, the locks of its namespace.
    pub other_locks: &'a [String],
}

const OBSERVING: &str = "mode Observe refuses no writes: set spec.mode to Enforce once fencedlock status reports that \
                         as safe";

/// It says nothing about the other namespace, because the readers of this one may have no access there.
const LOGIN_SHARED: &str = "another namespace uses this boundary's login on the same server, so its users can get the \
                            operator's access to your data: ask the server's administrator for a login of this \
                            namespace's own, put it into the Secret, and have the shared one dropped";

/// Lists a boundary's problems, most urgent first. A verdict below `RiskAccepted` always has one.
pub fn of_boundary(
    boundary: &WriteBoundary,
    findings: &BoundaryFindings,
    checks: &Checks<'_>,
) -> Vec<Problem> {
    let invalid = checks
        .field_errors
        .iter()
        .map(|error| Problem::new(Reason::FieldInvalid, error.to_string()));
    let mut problems: Vec<_> = invalid.chain(of_spec(boundary, checks)).collect();

    problems.extend(unaccepted_problems(boundary, &findings.of_proof));

    let unfinished = obstacle_to_proof(findings)
        .and_then(|cause| of_unfinished_check(boundary, findings, cause, checks));
    let has_store_problem = unfinished
        .as_ref()
        .is_some_and(|problem| urgency(problem) == Priority::Store);
    let observing = boundary
        .spec
        .observes()
        .then(|| Problem::new(Reason::Observing, OBSERVING));
    let further = unfinished
        .into_iter()
        .chain(defects(&findings.of_proof))
        .chain(lasting_problems(findings, has_store_problem))
        .chain(observing);
    for problem in further {
        add_if_new(&mut problems, problem);
    }

    add_limits(boundary, findings, checks.gaps, &mut problems);
    if let Some(gaps) = checks.gaps {
        for problem in &mut problems {
            coverage::confirm_correction(boundary, gaps, problem);
        }
    }

    if let Some(verdict) = &findings.of_verdict {
        add_verdict(&mut problems, verdict.clone());
    }

    // Added only now, because they explain no verdict.
    problems.extend(checks.shared_writer.cloned());
    problems.extend(checks.lockout.cloned());
    problems.extend(
        checks
            .is_login_shared
            .then(|| Problem::new(Reason::LoginShared, LOGIN_SHARED)),
    );
    problems.extend(
        checks
            .gaps
            .iter()
            .flat_map(|gaps| coverage::unmatched(boundary, gaps)),
    );

    complete_fixes(boundary, &mut problems);
    list::sort(&mut problems, |_| {
        findings.verdict == Some(BoundaryVerdict::Violated)
    });
    problems
}

/// The problems among the findings, without the limits that the spec accepts. A diagnosis lists those too.
fn unaccepted_problems(boundary: &WriteBoundary, findings: &Findings) -> Vec<Problem> {
    let accepted = placeholders::complete_acceptance(&boundary.spec)
        .map_or(&[][..], |accepted| &accepted.covers);
    let is_open = |problem: &Problem| {
        accepted
            .iter()
            .all(|limit| limit.to_string() != problem.reason)
    };

    findings.problems().into_iter().filter(is_open).collect()
}

/// Why there is no new proof: the cause among the findings, or else that of an inconclusive verdict.
fn obstacle_to_proof(findings: &BoundaryFindings) -> Option<(Obstacle, &str)> {
    let recorded_cause = findings
        .of_verdict
        .as_ref()
        .filter(|verdict| verdict.reason == Reason::Inconclusive)
        .map(|verdict| (Obstacle::failure(None), verdict.message.as_str()));

    findings
        .of_proof
        .unproven()
        .map(|(obstacle, finding)| (obstacle, finding.message.as_str()))
        .or(recorded_cause)
}

/// The first finding for each kind of defect in the guard or its store.
fn defects(findings: &Findings) -> Vec<Problem> {
    // The verdict names a failed probe, unless it only follows from another finding.
    let defects = [
        FindingReason::GuardAltered,
        FindingReason::TargetShared,
        FindingReason::NotDurable,
        FindingReason::CannotTerminate,
    ];

    defects
        .iter()
        .filter_map(|reason| findings.first(reason)?.problem())
        .collect()
}

/// The defects that another process has found, and the faults that can outlast an attempt at a proof.
fn lasting_problems(findings: &BoundaryFindings, has_store_problem: bool) -> Vec<Problem> {
    let (earlier, faults) = (&findings.earlier_defects, &findings.faults);
    // A rejected certificate also makes the store look unreachable.
    let outage = faults.outage.as_ref().filter(|_| !has_store_problem);

    earlier
        .guard
        .iter()
        .chain(&earlier.bypass)
        .chain(&earlier.durability)
        .chain(outage)
        .chain(&faults.unlisted_writers)
        .chain(&faults.termination)
        .chain(&faults.expiry)
        .chain(&faults.ledger)
        .cloned()
        .collect()
}

/// Adds the limits that block the verdict, unless `problems` has them already.
fn add_limits(
    boundary: &WriteBoundary,
    findings: &BoundaryFindings,
    gaps: Option<&Gaps>,
    problems: &mut Vec<Problem>,
) {
    let limits = findings
        .of_proof
        .limits()
        .filter(|(name, _)| name.blocks() && !findings.accepted.contains(name));

    for (name, limit) in limits {
        if problems
            .iter()
            .all(|known| known.reason != name.to_string())
        {
            let described = of_limit(boundary, findings, (name, limit), gaps, problems);
            problems.extend(described);
        }
    }
}

/// Adds the verdict's own problem, unless its reason is a general one and another problem gives the cause.
fn add_verdict(problems: &mut Vec<Problem>, verdict: Problem) {
    let is_explained = problems
        .iter()
        .any(|problem| urgency(problem) < Priority::NextStep);
    let is_vague = matches!(
        verdict.reason(),
        Some(Reason::Inconclusive | Reason::LimitNotAccepted | Reason::ProofPending)
    );

    if !(is_explained && is_vague) {
        add_if_new(problems, verdict);
    }
}

/// The problems of a recorded status, each with the boundary's name. They follow from its conditions if it
/// lists none, as when a reader has withdrawn the verdict.
pub fn current(boundary: &WriteBoundary) -> Vec<Problem> {
    let Some(status) = &boundary.status else {
        return Vec::new();
    };

    let findings = BoundaryFindings::from_status(status);
    let mut problems = status.problems.clone();
    if problems.is_empty() {
        problems = of_boundary(boundary, &findings, &Checks::default());
    } else if let Some(verdict) = findings.of_verdict
        && verdict.reason == Reason::GuardNotInForce
    {
        add_if_new(&mut problems, verdict);
    }

    for problem in &mut problems {
        problem.boundary.clone_from(&boundary.metadata.name);
    }
    problems
}

/// Whether the boundary's status reports a shared login.
pub fn reports_shared_login(boundary: &WriteBoundary) -> bool {
    let mut recorded = boundary.status.iter().flat_map(|status| &status.problems);
    recorded.any(|problem| problem.reason == Reason::LoginShared)
}

/// The placeholders, and a reference to a lock that resembles the name of another.
fn of_spec(boundary: &WriteBoundary, checks: &Checks<'_>) -> Vec<Problem> {
    let name = &boundary.spec.lock_ref.name;
    let mistyped = typos::nearest(name, checks.other_locks.iter().map(String::as_str)).map(|nearest| {
        let message = format!(
            "there is no FencedLock {name:?} in this namespace: create it, or recreate this boundary with another \
             spec.lockRef.name{}",
            typos::hint(nearest)
        );
        Problem::new(Reason::LockNotFound, message)
    });

    let placeholders = placeholders::all(&boundary.spec).into_iter();
    mistyped
        .into_iter()
        .chain(placeholders.map(|error| Problem::new(Reason::PlaceholderFound, error.to_string())))
        .collect()
}

/// Adds a problem unless one with the same reason is listed.
pub(super) fn add_if_new(problems: &mut Vec<Problem>, problem: Problem) {
    if problems.iter().all(|known| known.reason != problem.reason) {
        problems.push(problem);
    }
}

/// The problem of an attempt at a proof that met an obstacle, with the fix if the cause is a set-up mistake.
fn of_unfinished_check(
    boundary: &WriteBoundary,
    findings: &BoundaryFindings,
    (Obstacle { reason, fault }, cause): (Obstacle, &str),
    checks: &Checks<'_>,
) -> Option<Problem> {
    if reason != Reason::Inconclusive {
        return Some(Problem::new(reason, cause));
    }

    // A timeout is no problem while the last proof counts, and an outage has a problem of its own.
    let matters =
        findings.verdict < Some(BoundaryVerdict::RiskAccepted) && findings.faults.outage.is_none();
    fault
        .and_then(|fault| setup::problem(boundary, (fault, cause), checks.operator))
        .or_else(|| matters.then(|| Problem::new(reason, cause)))
}

/// The problems for one limit that is not accepted. `known` are those that are listed already.
fn of_limit(
    boundary: &WriteBoundary,
    findings: &BoundaryFindings,
    (name, limit): (LimitName, &Finding),
    gaps: Option<&Gaps>,
    known: &[Problem],
) -> Vec<Problem> {
    let detail = shorten(&limit.message, MAX_MESSAGE);
    let problem = |message: String| Problem::new(name.to_string(), message);

    let gaps =
        gaps.filter(|gaps| name == LimitName::WritesNotCovered && !gaps.unguarded.is_empty());
    if let Some((gaps, writers)) = gaps.zip(findings.writers.as_ref()) {
        return coverage::uncovered(boundary, writers, gaps, known);
    }

    vec![match name {
        LimitName::WritesNotCovered | LimitName::NoClaimSeen => problem(detail),
        _ if limit.fix.is_some() => problem(detail).with_fix(limit.fix.clone()),
        _ => problem(format!(
            "{detail}. Remove the cause, or accept it in spec.riskAcceptance.covers"
        ))
        .with_fix(acceptance_of(&[name])),
    }]
}

/// Adds the fixes that follow from the spec, and the fields that make an acceptance valid.
pub(super) fn complete_fixes(boundary: &WriteBoundary, problems: &mut [Problem]) {
    for problem in problems {
        let fix = problem
            .fix
            .take()
            .or_else(|| fix_for(boundary, problem.reason()?));
        problem.fix = fix.map(|fix| with_required_fields(fix, &boundary.spec));
    }
}

/// The fix that follows from a reason and the spec alone.
fn fix_for(boundary: &WriteBoundary, reason: Reason) -> Option<Fix> {
    match reason {
        Reason::CannotEnforce => acceptance_of(&[LimitName::CannotEnforce]),
        Reason::RiskAcceptanceExpired | Reason::RiskAcceptanceExpiresSoon => {
            Fix::spec(&json!({"riskAcceptance": {"expires": EXPIRY_TO_WRITE}}))
                .map(Fix::accepting_risk)
        }
        Reason::NotEnrolled => {
            let namespace = boundary.metadata.namespace.as_deref()?;
            let account = format!("{namespace}/{}", boundary.spec.fenced_account()?);
            let lock = format!("{namespace}/{}", boundary.spec.lock_ref.name);
            Fix::helm_values(
                &json!({"guard": {"writers": [{"serviceAccount": account, "lock": lock}]}}),
            )
        }
        _ => None,
    }
}

//! Decides a boundary's `status.problems`. Pure.

use fencedlock_core::{
    api::{Problem, WriteBoundaryStatus},
    util::text::truncate_to_seconds,
};
use fencedlock_rules::{
    access::shared_writer::SharedWriter,
    coverage::Gaps,
    findings::refusals,
    problems::{
        self, BOUNDARY_BOUNDS, BoundaryFindings, BoundaryResults, Checks,
        predicted::{StoreReading, note_unchecked_store},
    },
    verdict::boundary::BoundaryEvaluation,
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};

use super::{
    boundary_snapshot::BoundarySnapshot, changes, installation::note_hidden_problems, observing,
};

/// What the problems depend on, besides the boundary's snapshot.
#[derive(Default)]
pub(crate) struct ProblemFacts {
    /// Whether this process has finished an attempt at a proof.
    pub(crate) has_result: bool,
    /// Whether the guard locks a controller out. `None` while this process cannot tell.
    pub(crate) is_locked_out: Option<bool>,
    /// Whether another namespace has the same login. `None` while the boundary is not polled.
    pub(crate) is_login_shared: Option<bool>,
    pub(crate) gaps: Option<Gaps>,
    /// The operator's user name, if a fix needs it.
    pub(crate) operator: Option<String>,
    /// If the boundary's lock does not exist, the locks of its namespace.
    pub(crate) other_locks: Vec<String>,
    /// What the store shows, if the guard waits for a missing lock.
    pub(crate) preview: Option<StoreReading>,
    /// Another lock whose workers write one of the tables with the same role.
    pub(crate) shared_writer: Option<SharedWriter>,
}

/// The problems that go with a boundary's next `status`.
pub(crate) fn of_boundary(
    observed: &BoundarySnapshot<'_>,
    facts: &ProblemFacts,
    evaluation: &BoundaryEvaluation,
    status: &WriteBoundaryStatus,
) -> Vec<Problem> {
    let boundary = observed.boundary;
    // A boundary that waits for its lock gets no poll that could end the problem.
    let was_login_shared = problems::reports_shared_login(boundary);
    let is_login_shared = facts
        .is_login_shared
        .unwrap_or_else(|| was_login_shared && observed.lock.is_some());

    let lacks_results =
        !facts.has_result || observed.coverage.is_none() && status.coverage.is_some();
    if lacks_results
        && facts.preview.is_none()
        && is_login_shared == was_login_shared
        && let Some(recorded) = &boundary.status
        && has_same_findings(recorded, status)
    {
        // The process that recorded these problems had results that this one still lacks.
        return recorded.problems.clone();
    }

    let lockout = refusals::lockout(boundary, &status.refusals, observed.now)
        .map(|(problem, _)| problem)
        .or_else(|| controller_lockout(observed, facts));
    // Workers that own both locks are not refused, so two guards that enforce are reported only with a lock-out.
    let shared_writer = facts
        .shared_writer
        .as_ref()
        .filter(|shared| shared.observes || lockout.is_some())
        .map(|shared| &shared.problem);

    let checks = Checks {
        lockout: lockout.as_ref(),
        shared_writer,
        is_login_shared,
        field_errors: &observed.field_errors,
        gaps: facts.gaps.as_ref(),
        other_locks: &facts.other_locks,
        operator: facts.operator.as_deref(),
    };

    let findings = findings(observed, evaluation);
    let mut problems = match (observed.evidence.seen(), &facts.preview) {
        (None, Some(preview)) => preview.problems(boundary, findings, &checks, observed.now),
        _ => problems::of_boundary(boundary, &findings, &checks),
    };

    note_unchecked_store(boundary, &mut problems);
    for problem in &mut problems {
        note_hidden_problems(boundary, problem);
    }

    dated(
        problems::bounded(problems, BOUNDARY_BOUNDS),
        status
            .checked_at
            .as_ref()
            .map_or(observed.now, |time| time.0),
    )
}

/// The problem of a controller that is locked out. A recorded one stands until this process can tell.
fn controller_lockout(observed: &BoundarySnapshot<'_>, facts: &ProblemFacts) -> Option<Problem> {
    let boundary = observed.boundary;
    let is_recorded = || {
        boundary
            .status
            .as_ref()
            .and_then(refusals::recorded_lockout)
            .is_some()
    };

    refusals::controller_lockout(boundary, observed.lock?)
        .filter(|_| facts.is_locked_out.unwrap_or_else(is_recorded))
}

/// Whether `recorded` has problems that may also describe `next`. The standbys come from polls, and any finding about
/// them shows in other fields.
fn has_same_findings(recorded: &WriteBoundaryStatus, next: &WriteBoundaryStatus) -> bool {
    let next = WriteBoundaryStatus {
        problems: recorded.problems.clone(),
        replication: recorded.replication.clone(),
        // A status of an earlier version lacks it.
        observing_since: recorded.observing_since.clone(),
        ..next.clone()
    };

    !recorded.problems.is_empty() && !changes::boundary_differs(recorded, &next)
}

/// The findings among the results that the boundary's conditions derive from.
fn findings(observed: &BoundarySnapshot<'_>, evaluation: &BoundaryEvaluation) -> BoundaryFindings {
    let observing = observed.last.as_deref().map(observing::findings);
    let results = BoundaryResults {
        evaluation,
        evidence: &observed.evidence,
        health: &observed.health,
        coverage: observed.coverage.as_ref(),
        observing: observing.as_ref(),
        reconciled: observed.reconciled.as_ref(),
        now: observed.now,
    };

    BoundaryFindings::new(observed.boundary, &results)
}

/// Sets `checkedAt` of the problems that have none.
pub(crate) fn dated(mut problems: Vec<Problem>, time: Timestamp) -> Vec<Problem> {
    for problem in &mut problems {
        problem
            .checked_at
            .get_or_insert_with(|| Time(truncate_to_seconds(time)));
    }
    problems
}

//! Everything that is known to be wrong with a boundary, as the input to its problems.
//!
//! The operator starts with [`BoundaryFindings::new`]. Only [`BoundaryFindings::from_status`] and the results that a
//! process takes over from another one come from conditions.

use fencedlock_core::api::{
    BoundaryVerdict, Coverage, LimitName, Problem, Reason, WriteBoundary, WriteBoundaryStatus,
    conditions::{ConditionDraft, Truth, boundary as on_boundary, find},
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Condition, jiff::Timestamp};

use super::list::brief_problem;
use crate::{
    conditions::{
        boundary::{expiry_warning, first_proof_failure},
        health::{StoreHealth, outage_message},
        observing::{LoginComparison, ObserveFindings, unlisted_message},
    },
    findings::{evidence::Evidence, finding::Findings, recorded_findings},
    spec::acceptance::{WARNING_PERIOD, expiry_state, is_accepted},
    verdict::boundary::BoundaryEvaluation,
};

/// The results of this process, from which a boundary's conditions derive too. `None` means that there is none yet.
#[derive(Clone, Copy, Debug)]
pub struct BoundaryResults<'a> {
    pub evaluation: &'a BoundaryEvaluation,
    pub evidence: &'a Evidence,
    pub health: &'a StoreHealth,
    pub coverage: Option<&'a Coverage>,
    pub observing: Option<&'a ObserveFindings>,
    /// The result of reading an external receiver's ledger.
    pub reconciled: Option<&'a ConditionDraft>,
    pub now: Timestamp,
}

/// A boundary's verdict, and the findings that its problems derive from.
#[derive(Debug, Default)]
pub struct BoundaryFindings {
    pub(super) verdict: Option<BoundaryVerdict>,
    /// The problem that a verdict below `RiskAccepted` states itself.
    pub(super) of_verdict: Option<Problem>,
    /// The findings of the attempts at a proof. Without any attempt, only the recorded limits.
    pub(super) of_proof: Findings,
    /// The limits in `of_proof` that the spec accepts.
    pub(super) accepted: Vec<LimitName>,
    /// The writers whose privileges the coverage check has read, if it has a result.
    pub(super) writers: Option<Vec<String>>,
    pub(super) earlier_defects: EarlierDefects,
    pub(super) faults: Faults,
}

/// What another process found wrong with the guard. It counts until this process has tried to prove the boundary.
#[derive(Debug, Default)]
pub(super) struct EarlierDefects {
    pub(super) guard: Option<Problem>,
    pub(super) bypass: Option<Problem>,
    pub(super) durability: Option<Problem>,
}

/// The faults that can outlast an attempt at a proof.
#[derive(Debug, Default)]
pub(super) struct Faults {
    /// The store does not answer.
    pub(super) outage: Option<Problem>,
    /// Mode Enforce would refuse logins that the spec does not list.
    pub(super) unlisted_writers: Option<Problem>,
    /// The operator cannot terminate a stalled owner.
    pub(super) termination: Option<Problem>,
    /// The risk acceptance has expired, or soon will.
    pub(super) expiry: Option<Problem>,
    /// An external receiver's ledger needs attention.
    pub(super) ledger: Option<Problem>,
}

impl BoundaryFindings {
    /// The findings of this process. Where it has no result yet, those in the boundary's status stay.
    pub fn new(boundary: &WriteBoundary, results: &BoundaryResults<'_>) -> Self {
        let recorded = boundary.status.as_ref().map_or_default(|status| {
            Self::recorded(status, |condition| still_applies(boundary, condition))
        });

        let (of_proof, accepted) = match results.evidence.seen() {
            Some(seen) => (
                seen.findings.clone(),
                accepted_limits(boundary, &seen.findings, results.now),
            ),
            None => (recorded.of_proof, recorded.accepted),
        };

        let evaluation = results.evaluation;
        let writers = results.coverage.map(|coverage| coverage.writers.clone());
        Self {
            verdict: Some(evaluation.verdict),
            of_verdict: (evaluation.verdict < BoundaryVerdict::RiskAccepted)
                .then(|| brief_problem(evaluation.reason, &evaluation.message)),
            of_proof,
            accepted,
            writers: writers.or(recorded.writers),
            earlier_defects: recorded.earlier_defects.not_superseded_by(results.evidence),
            faults: recorded.faults.updated(boundary, results),
        }
    }

    /// Recovers the findings from a status that another process has recorded.
    pub fn from_status(status: &WriteBoundaryStatus) -> Self {
        Self::recorded(status, |_| true)
    }

    /// Like [`Self::from_status`], with only the faults and defects whose condition `applies`.
    fn recorded(status: &WriteBoundaryStatus, applies: impl Fn(&Condition) -> bool) -> Self {
        let fault = |type_| {
            find(&status.conditions, type_)
                .filter(|found| Truth::of(&found.status) == Truth::False && applies(found))
                .map(|found| Problem::new(&found.reason, &found.message))
        };
        let accepted = status.limits.iter().filter(|limit| limit.accepted);

        Self {
            verdict: status.verdict,
            of_verdict: of_recorded_verdict(status),
            of_proof: recorded_findings::limits(status),
            accepted: accepted.map(|limit| limit.name).collect(),
            writers: status
                .coverage
                .as_ref()
                .map(|coverage| coverage.writers.clone()),
            earlier_defects: EarlierDefects {
                guard: fault(on_boundary::GUARD_INSTALLED),
                bypass: fault(on_boundary::BYPASS_FREE),
                durability: fault(on_boundary::FENCE_DURABLE),
            },
            faults: Faults {
                outage: fault(on_boundary::REACHABLE),
                unlisted_writers: fault(on_boundary::WRITERS_LISTED),
                termination: fault(on_boundary::CAN_TERMINATE_OWNER),
                expiry: fault(on_boundary::ACCEPTANCE_LASTS),
                ledger: fault(on_boundary::RECONCILED),
            },
        }
    }
}

impl EarlierDefects {
    fn not_superseded_by(self, evidence: &Evidence) -> Self {
        if evidence.seen().is_some_and(|seen| seen.examined) {
            return Self::default();
        }

        Self {
            guard: self
                .guard
                .filter(|_| first_proof_failure(evidence).is_none()),
            ..self
        }
    }
}

impl Faults {
    /// Replaces each recorded fault for which this process has a result.
    fn updated(self, boundary: &WriteBoundary, results: &BoundaryResults<'_>) -> Self {
        let outage = match &results.health.answers {
            Some(Err(error)) => Some(brief_problem(
                Reason::StoreUnreachable,
                &outage_message(error),
            )),
            Some(Ok(())) => None,
            None => self.outage,
        };
        let termination = match &results.health.can_terminate {
            Some(Err(cause)) => Some(brief_problem(Reason::TerminationUnavailable, cause)),
            Some(Ok(())) => None,
            None => self.termination,
        };

        let unlisted_writers = results
            .observing
            .map_or(self.unlisted_writers, unlisted_writers);
        let ledger = results.reconciled.map_or(self.ledger, |result| {
            (result.status == Truth::False).then(|| brief_problem(result.reason, &result.message))
        });

        Self {
            outage,
            unlisted_writers: unlisted_writers.filter(|_| boundary.spec.observes()),
            termination,
            expiry: expiry(boundary, results.now),
            ledger: ledger.filter(|_| !boundary.spec.type_.kind().can_refuse),
        }
    }
}

/// The limits among the findings that the spec accepts.
pub(super) fn accepted_limits(
    boundary: &WriteBoundary,
    findings: &Findings,
    now: Timestamp,
) -> Vec<LimitName> {
    findings
        .limits()
        .map(|(name, _)| name)
        .filter(|name| is_accepted(&boundary.spec, *name, now))
        .collect()
}

/// Whether a recorded condition holds for the present spec. Only those about the store's health outlive a generation.
fn still_applies(boundary: &WriteBoundary, condition: &Condition) -> bool {
    match condition.type_.as_str() {
        on_boundary::REACHABLE | on_boundary::CAN_TERMINATE_OWNER => {
            Reason::named(&condition.reason).is_some()
        }
        _ => condition.observed_generation == boundary.metadata.generation,
    }
}

fn of_recorded_verdict(status: &WriteBoundaryStatus) -> Option<Problem> {
    status
        .verdict
        .filter(|verdict| *verdict < BoundaryVerdict::RiskAccepted)?;
    let message =
        find(&status.conditions, on_boundary::PROVEN).map_or("", |condition| &condition.message);
    Some(Problem::new(status.reason.as_deref()?, message))
}

fn unlisted_writers(findings: &ObserveFindings) -> Option<Problem> {
    let Some(LoginComparison::Unlisted(names)) = &findings.logins else {
        return None;
    };
    Some(brief_problem(
        Reason::WriterNotListed,
        &unlisted_message(names),
    ))
}

fn expiry(boundary: &WriteBoundary, now: Timestamp) -> Option<Problem> {
    let accepted = boundary.spec.risk_acceptance.as_ref()?;
    let (state, _) = expiry_state(accepted, now, WARNING_PERIOD);
    let (reason, message) = expiry_warning(accepted, state)?;
    Some(brief_problem(reason, &message))
}

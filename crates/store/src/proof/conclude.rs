//! Converts a proof attempt into evidence for a verdict. Decides when a proof is complete and when an earlier
//! one is void.

use std::time::Duration;

use fencedlock_core::{
    api,
    api::{Contract, DrillProbe, LimitName, ProbeResult},
    util::text::shorten,
};
use fencedlock_rules::findings::{
    evidence::{BoundaryEvidence, ProofSummary},
    finding::{Finding, FindingReason, FindingSubject, Findings},
};
use k8s_openapi::jiff::Timestamp;

use super::{
    answers::{MAX_MESSAGE_BYTES, ProbeResults},
    limits::default_limit,
    probe::{Outcome, Probe, ProbeFailure, ProbeRequirement, Profile, requirement},
};
use crate::{fence::Fence, proof::examination::Examination};

/// The record of a complete proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proven {
    /// The time of the proof.
    pub at: Timestamp,
    /// The contract that was proven.
    pub contract: Contract,
    /// The generation of the WriteBoundary.
    pub generation: Option<i64>,
    /// The hash of the guard.
    pub guard: String,
    /// The identity of the server.
    pub server: String,
    /// The result of each probe.
    pub probes: Vec<ProbeResult>,
}

impl Proven {
    /// Restores a proof recorded in a status.
    pub fn recorded(proof: &api::Proof) -> Self {
        Self {
            at: proof.proven_at.0,
            contract: proof.contract.unwrap_or(Contract::AfterAcceptance),
            generation: proof.generation,
            guard: proof.guard.clone(),
            server: proof.server.clone(),
            probes: proof.probes.clone(),
        }
    }

    /// Returns a message if the proof is void because the generation, guard or server changed
    /// (docs/development/design.md, Proofs).
    pub fn void(&self, generation: Option<i64>, guard: &str, server: &str) -> Option<String> {
        let consequence = "earlier proofs are void, and the operator will repeat the proof";

        if self.generation != generation {
            return Some(format!(
                "the declaration changed after the last proof: {consequence}"
            ));
        }

        if self.server != server {
            return Some(format!(
                "the server, the database or a table changed since the last proof (previously {}): \
                 {consequence}",
                self.server
            ));
        }

        (self.guard != guard)
            .then(|| format!("the guard changed since the last proof: {consequence}"))
    }
}

/// Derives the evidence for a verdict from a proof attempt and the last complete proof (docs/development/design.md,
/// Proofs).
///
/// Also returns the proof to keep: none after a failed probe, a bypass or an altered guard; a new one if the
/// proof attempt was complete and every applicable probe passed; otherwise the previous one.
pub fn conclude(
    examination: &Examination,
    previous: Option<&Proven>,
    generation: Option<i64>,
    now: Timestamp,
) -> (BoundaryEvidence, Option<Proven>) {
    let mut findings = examination.findings.clone();
    let is_finished = findings.unfinished().is_none();
    let mut complete = is_finished && examination.answers.is_some() && examination.is_sound();

    let outcomes = outcomes(examination);
    for (probe, outcome, limit) in &outcomes {
        findings.extend(
            limit
                .filter(|limit| !findings.has_limit(*limit))
                .map(default_limit),
        );

        if matches!(outcome, Outcome::Passed | Outcome::NotApplicable(_)) {
            continue;
        }

        complete = false;
        let finding = probe_finding(*probe, outcome, &findings);
        findings
            .extend(finding.map(|finding| finding.about(FindingSubject::Probe(probe.to_string()))));
    }

    let proven = if findings
        .iter()
        .any(|finding| finding.reason.refutes_proof())
    {
        None
    } else if complete {
        let proven = Proven {
            at: now,
            contract: examination.profile.contract,
            generation,
            guard: examination.guard.clone(),
            server: examination.server.clone(),
            probes: results(&outcomes),
        };
        Some(proven)
    } else {
        previous.cloned()
    };

    let proof = proven.as_ref().map(|proven| ProofSummary {
        at: proven.at,
        contract: proven.contract,
        void: proven.void(generation, &examination.guard, &examination.server),
    });
    let evidence = BoundaryEvidence {
        examined: true,
        stands: is_finished && !findings.has(&FindingReason::GuardAltered),
        findings,
        proof,
        fence: examination.fence.as_ref().map(Fence::owner),
        is_unfenced: examination.fence.is_none(),
        refused_takes: examination.refused_takes,
    };
    (evidence, proven)
}

/// The finding for a probe that failed or was inconclusive. `None` if `findings` already has one of its kind, so that
/// only the first probe with each kind of result is named.
fn probe_finding(probe: Probe, outcome: &Outcome, findings: &Findings) -> Option<Finding> {
    match outcome {
        Outcome::Passed | Outcome::NotApplicable(_) => None,
        Outcome::Inconclusive(cause) => findings
            .unproven()
            .is_none()
            .then(|| Finding::failed_check(format!("{probe} was inconclusive: {cause}"), None)),
        Outcome::Failed(failure, cause) => {
            let is_accepted = *failure == ProbeFailure::Accepted;
            let reason = if is_accepted {
                FindingReason::StaleWriteAccepted
            } else {
                FindingReason::OwnerRefused
            };
            (!findings.has(&reason))
                .then(|| Finding::new(reason, format!("{probe} failed: {cause}")))
        }
    }
}

/// The outcome of each probe, with the resulting limit if any. Empty if no probes ran.
pub fn outcomes(examination: &Examination) -> Vec<(Probe, Outcome, Option<LimitName>)> {
    let all = |answers: &ProbeResults| {
        Probe::ALL.map(|probe| {
            let (outcome, limit) = probe_outcome(probe, answers, examination.profile);
            (probe, outcome, limit)
        })
    };
    examination.answers.iter().flat_map(all).collect()
}

/// Compares what a probe has recorded with what the guard's profile requires of it.
fn probe_outcome(
    probe: Probe,
    answers: &ProbeResults,
    profile: Profile,
) -> (Outcome, Option<LimitName>) {
    let recorded = answers.of(probe).cloned();

    match (requirement(probe, &profile), recorded) {
        (ProbeRequirement::NotApplicable(reason), _) => {
            (Outcome::NotApplicable(reason.to_owned()), None)
        }
        (ProbeRequirement::Limit(limit), _) => {
            limited(limit, "this type of guard cannot pass the probe")
        }
        (
            ProbeRequirement::PassOrLimit(limit),
            Some(Outcome::Failed(ProbeFailure::Accepted, reason)),
        ) => limited(limit, &reason),
        (ProbeRequirement::PassOrLimit(_), Some(recorded)) => (recorded, None),
        // An accepted stale write is a violation, even if the probe also saw the owner refused. The
        // exception is a store that loses every write, where a timely write looks like a lost race.
        (ProbeRequirement::MustPass, Some(recorded)) => {
            let stores_writes = answers.of(Probe::CurrentAccepted) == Some(&Outcome::Passed);
            let violation = answers.wrongly_accepted(probe).filter(|_| stores_writes);
            (violation.cloned().unwrap_or(recorded), None)
        }
        (ProbeRequirement::PassOrLimit(_) | ProbeRequirement::MustPass, None) => {
            (Outcome::Inconclusive("it was not tested".to_owned()), None)
        }
    }
}

/// The outcome of a probe that results in a limit instead of a failure.
fn limited(limit: LimitName, reason: &str) -> (Outcome, Option<LimitName>) {
    (
        Outcome::NotApplicable(format!("limit {limit}: {reason}")),
        Some(limit),
    )
}

/// Converts outcomes into their status representation.
pub fn results(outcomes: &[(Probe, Outcome, Option<LimitName>)]) -> Vec<ProbeResult> {
    outcomes
        .iter()
        .map(|(probe, outcome, _)| outcome.result(*probe))
        .collect()
}

/// The probe results for a drill's status, including the count, message and duration of refusals.
pub fn drill_probes(examination: &Examination) -> Vec<DrillProbe> {
    outcomes(examination)
        .iter()
        .map(|(probe, outcome, _)| drill_probe(examination, *probe, outcome))
        .collect()
}

fn drill_probe(examination: &Examination, probe: Probe, outcome: &Outcome) -> DrillProbe {
    let ProbeResult {
        name,
        outcome,
        detail,
    } = outcome.result(probe);
    let refusal = examination
        .answers
        .as_ref()
        .and_then(|answers| answers.refusal(probe));

    DrillProbe {
        name,
        outcome,
        detail: detail.map(|reason| shorten(&reason, MAX_MESSAGE_BYTES)),
        refused: refusal.map(|refusal| refusal.count),
        words: refusal.map(|refusal| shorten(&refusal.words, MAX_MESSAGE_BYTES)),
        took_microseconds: refusal.map(|refusal| micros(refusal.took)),
    }
}

/// Converts a duration to whole microseconds, saturating at `u64::MAX`.
pub fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

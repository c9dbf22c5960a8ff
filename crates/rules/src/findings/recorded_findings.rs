//! Recovers findings from a boundary's stored status.

use fencedlock_core::api::{
    BoundaryVerdict, Contract, Limit, Proof, Reason, WriteBoundaryStatus,
    conditions::{boundary as on_boundary, find},
};

use crate::findings::{
    evidence::{BACKEND_REASONS, BoundaryEvidence, ProofSummary, REFUSED_TAKES_THRESHOLD},
    finding::{Finding, FindingReason, Findings, Obstacle},
};

/// Recovers the findings from a status, for a process that has not tested the boundary yet. Also returns
/// whether the recorded verdict was `Proven` or `RiskAccepted`. Findings stay valid until the next
/// proof attempt, as does a proof unless it expires first.
pub fn from_status(status: &WriteBoundaryStatus) -> (BoundaryEvidence, bool) {
    let proven = find(&status.conditions, on_boundary::PROVEN);
    let mut text = proven.map(|condition| condition.message.clone());
    let mut evidence = BoundaryEvidence {
        findings: limits(status),
        fence: status
            .fence
            .as_ref()
            .map(|fence| (fence.epoch, fence.holder.clone())),
        proof: status.proof.as_ref().map(|proof| ProofSummary {
            at: proof.proven_at.0,
            contract: proof.contract.unwrap_or(Contract::AfterAcceptance),
            void: None,
        }),
        stands: find(&status.conditions, on_boundary::GUARD_INSTALLED)
            .is_some_and(|condition| condition.status == "True"),
        ..BoundaryEvidence::default()
    };

    let verdict = status.verdict;
    let reason = status.reason();
    evidence.is_unfenced = reason == Some(Reason::NotActivated) && evidence.fence.is_none();
    if find(&status.conditions, on_boundary::ACTIVATED)
        .is_some_and(|condition| condition.reason == Reason::TakesRefused)
    {
        evidence.refused_takes = REFUSED_TAKES_THRESHOLD;
    }

    let is_other_generation = |proof: &Proof| {
        proof.generation.is_some() && proof.generation != status.observed_generation
    };
    if reason == Some(Reason::ProofPending)
        || status.proof.as_ref().is_some_and(is_other_generation)
    {
        evidence.proof = None;
    }

    // These reasons imply that the recorded proof was no longer valid.
    if let Some(proof) = evidence
        .proof
        .as_mut()
        .filter(|_| matches!(reason, Some(Reason::ProofVoid | Reason::Inconclusive)))
    {
        proof.void = text.clone().or_else(|| status.reason.clone());
    }

    let found = match (verdict, reason) {
        (Some(BoundaryVerdict::Proven | BoundaryVerdict::RiskAccepted), _) => {
            return (evidence, true);
        }
        (Some(BoundaryVerdict::Violated), Some(Reason::ProbeFailed)) => {
            FindingReason::StaleWriteAccepted
        }
        (Some(BoundaryVerdict::Violated), Some(Reason::BypassFound)) => FindingReason::WriterBypass,
        (_, Some(Reason::GuardAltered)) => FindingReason::GuardAltered,
        (_, Some(Reason::ProbeFailed)) => FindingReason::OwnerRefused,
        (_, Some(Reason::BypassFound)) => FindingReason::Bypass,
        (_, Some(Reason::FenceNotDurable)) => FindingReason::NotDurable,
        (_, Some(Reason::TargetShared)) => FindingReason::TargetShared,
        (_, Some(Reason::Inconclusive)) => FindingReason::Unproven(Obstacle::failure(None)),
        // `NotActivated` is derived from the fence again.
        (_, Some(reason))
            if BACKEND_REASONS.contains(&reason) && reason != Reason::NotActivated =>
        {
            evidence.proof = None;
            text.get_or_insert_default();
            FindingReason::Unproven(Obstacle::named(reason))
        }
        _ => return (evidence, false),
    };

    evidence.findings.add(&found, text);
    (evidence, false)
}

/// The recorded limits.
pub fn limits(status: &WriteBoundaryStatus) -> Findings {
    status.limits.iter().map(limit).collect()
}

fn limit(recorded: &Limit) -> Finding {
    if recorded.has_remedy {
        Finding::limit_with_remedy(recorded.name, &recorded.detail)
    } else {
        Finding::limit(recorded.name, &recorded.detail)
    }
}

/// Gives the limits the details in the status, so that all operator replicas describe them with the same words.
pub fn with_recorded_details(
    findings: &Findings,
    status: Option<&WriteBoundaryStatus>,
) -> Findings {
    let recorded = |name| status?.limits.iter().find(|limit| limit.name == name);
    let describe = |finding: &Finding| match finding.limit_name() {
        Some(name) => recorded(name).map_or_else(|| Finding::limit(name, ""), limit),
        None => finding.clone(),
    };
    findings.iter().map(describe).collect()
}

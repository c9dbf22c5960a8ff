//! Recovers findings from a boundary's stored status.

use fencedlock_core::api::{
    BoundaryVerdict, Contract, Limit, Proof, WriteBoundaryStatus,
    conditions::{boundary as on_boundary, find, reason},
};

use crate::{
    evidence::{BACKEND_REASONS, BoundaryEvidence, ProofSummary, REFUSED_TAKES_THRESHOLD},
    finding::{Finding, Findings, Obstacle, Reason},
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
    let reason = status.reason.as_deref().unwrap_or_default();
    evidence.is_unfenced = reason == reason::NOT_ACTIVATED && evidence.fence.is_none();
    if find(&status.conditions, on_boundary::ACTIVATED)
        .is_some_and(|condition| condition.reason == reason::TAKES_REFUSED)
    {
        evidence.refused_takes = REFUSED_TAKES_THRESHOLD;
    }

    let is_other_generation = |proof: &Proof| {
        proof.generation.is_some() && proof.generation != status.observed_generation
    };
    if reason == reason::PROOF_PENDING || status.proof.as_ref().is_some_and(is_other_generation) {
        evidence.proof = None;
    }

    // These reasons imply that the recorded proof was no longer valid.
    if let Some(proof) = evidence
        .proof
        .as_mut()
        .filter(|_| matches!(reason, reason::PROOF_VOID | reason::INCONCLUSIVE))
    {
        proof.void = text.clone().or_else(|| Some(reason.to_owned()));
    }

    let found = match (verdict, reason) {
        (Some(BoundaryVerdict::Proven | BoundaryVerdict::RiskAccepted), _) => {
            return (evidence, true);
        }
        (Some(BoundaryVerdict::Violated), reason::PROBE_FAILED) => Reason::StaleWriteAccepted,
        (Some(BoundaryVerdict::Violated), reason::BYPASS_FOUND) => Reason::WriterBypass,
        (_, reason::GUARD_ALTERED) => Reason::GuardAltered,
        (_, reason::PROBE_FAILED) => Reason::OwnerRefused,
        (_, reason::BYPASS_FOUND) => Reason::Bypass,
        (_, reason::FENCE_NOT_DURABLE) => Reason::NotDurable,
        (_, reason::TARGET_SHARED) => Reason::TargetShared,
        (_, reason::INCONCLUSIVE) => Reason::Unproven(Obstacle::failure(None)),
        // `NotActivated` is derived from the fence again.
        _ if let Some(reason) = BACKEND_REASONS.into_iter().find(|known| *known == reason)
            && reason != reason::NOT_ACTIVATED =>
        {
            evidence.proof = None;
            text.get_or_insert_default();
            Reason::Unproven(Obstacle::named(reason))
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

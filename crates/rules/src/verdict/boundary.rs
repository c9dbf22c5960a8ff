//! The verdict of one write boundary.
//!
//! Start with [`evaluate`]. It checks the verdicts in order and returns the first that applies.

use std::time::Duration;

use fencedlock_core::{
    api::{
        BoundaryVerdict, Contract, Coverage, FencedLockSpec, LimitName, ProofSchedule, Reason,
        WriteBoundarySpec, WriteBoundaryStatus, kinds::ObserveBehaviour,
    },
    epoch::Epoch,
    util::text::{and_more, shorten},
};
use k8s_openapi::jiff::{SignedDuration, Timestamp};

use crate::{
    access::service_account,
    coverage,
    findings::finding::{FindingReason, Findings},
    spec::{
        acceptance::{Acceptance, acceptance},
        placeholders,
        schema::FieldError,
    },
    verdict::transactions,
};
pub use crate::{
    findings::evidence::{BoundaryEvidence, Evidence, LockState, ProofSummary},
    spec::acceptance::{ExpiryState, WARNING_PERIOD, expiry_state, is_accepted},
};

/// Everything that a boundary's verdict depends on.
#[derive(Clone, Copy, Debug)]
pub struct BoundaryVerdictInput<'a> {
    /// The boundary's spec.
    pub spec: &'a WriteBoundarySpec,
    /// Schema violations in the spec.
    pub field_errors: &'a [FieldError],
    /// The older boundary of another lock that guards the same table or object.
    pub target_shared: Option<&'a str>,
    /// The lock.
    pub lock: &'a LockState,
    /// The observed behaviour of the boundary.
    pub evidence: &'a Evidence,
    /// The time of the evaluation.
    pub now: Timestamp,
}

/// The result of evaluating a boundary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BoundaryEvaluation {
    /// The verdict.
    pub verdict: BoundaryVerdict,
    /// The machine-readable cause.
    pub reason: Reason,
    /// A description of the verdict, with the remedy for any problem.
    pub message: String,
    /// The contract that was proven.
    pub contract: Option<Contract>,
    /// The time of the proof behind the verdict.
    pub proven_at: Option<Timestamp>,
    /// The earliest expiry of the proof or risk acceptance behind the verdict.
    pub until: Option<Timestamp>,
}

impl BoundaryEvaluation {
    pub fn new(verdict: BoundaryVerdict, reason: Reason, message: impl Into<String>) -> Self {
        Self {
            verdict,
            reason,
            message: message.into(),
            contract: None,
            proven_at: None,
            until: None,
        }
    }
}

/// Evaluates a boundary and returns the first verdict that applies. Every combination of facts has a verdict.
pub fn evaluate(facts: &BoundaryVerdictInput<'_>) -> BoundaryEvaluation {
    let evidence = &*transactions::with_limit(facts.spec, facts.evidence);
    evaluate_evidence(&BoundaryVerdictInput { evidence, ..*facts })
}

/// Like [`evaluate`], with no limit but those in the evidence.
pub(crate) fn evaluate_evidence(facts: &BoundaryVerdictInput<'_>) -> BoundaryEvaluation {
    if let Some(invalid) = invalid(facts) {
        return invalid;
    }
    if !facts.spec.type_.kind().can_refuse {
        return external(facts);
    }
    if let Some(text) =
        missing_lock_message(facts).filter(|_| !matches!(facts.evidence, Evidence::Seen(_)))
    {
        return BoundaryEvaluation::new(BoundaryVerdict::Unproven, Reason::LockNotFound, text);
    }

    let seen = match facts.evidence {
        Evidence::Seen(seen) => seen.as_ref(),
        Evidence::NotImplemented => {
            let message = format!(
                "this version of fencedlock does not support {} boundaries, so this boundary does not \
                 fence the lock: upgrade the operator",
                facts.spec.type_
            );
            return BoundaryEvaluation::new(
                BoundaryVerdict::Unproven,
                Reason::BackendNotImplemented,
                message,
            );
        }
        Evidence::Unseen => &BoundaryEvidence::default(),
    };

    let findings = &seen.findings;
    let unenforceable = || {
        findings
            .has_limit(LimitName::CannotEnforce)
            .then(|| cannot_enforce(facts, "this server"))
    };
    violated(facts.spec, findings)
        .or_else(unenforceable)
        .or_else(|| unproven(facts, seen))
        .or_else(|| unexplained_exemption(facts.spec))
        .or_else(|| uncovered(facts, findings))
        .unwrap_or_else(|| proven(facts, seen))
}

/// The expiry of the proof that the guard refuses every writer but the lock's owner, or `None` without such a
/// proof. A conditional update never qualifies, because it refuses only writers that use its statement.
///
/// This ignores `WritesNotCovered`. Otherwise two locks that share a role would wait for each other's proof
/// forever. It also ignores `FailoverMayForget` and `RecoveryRequired`, which every boundary on the server reports
/// itself. Any other limit counts, even if this lock accepts it.
pub fn guard_proven_until(facts: &BoundaryVerdictInput<'_>) -> Option<Timestamp> {
    let Evidence::Seen(mut seen) =
        transactions::with_limit(facts.spec, facts.evidence).into_owned()
    else {
        return None;
    };

    seen.findings.retain(|finding| match finding.reason {
        FindingReason::Limit(limit) => !matches!(
            limit,
            LimitName::WritesNotCovered | LimitName::FailoverMayForget
        ),
        FindingReason::Unproven(obstacle) => obstacle.reason != Reason::RecoveryRequired,
        _ => true,
    });
    if blocking_limits(&seen.findings).next().is_some() {
        return None;
    }

    let evaluation = evaluate(&BoundaryVerdictInput {
        evidence: &Evidence::Seen(seen),
        ..*facts
    });
    evaluation
        .until
        .filter(|_| evaluation.contract.is_some() && !facts.spec.is_conditional())
}

/// Withdraws a proof that was made before the lock changed to or from `epochs: Database`. That change
/// replaces the guard, but leaves the boundary's generation as it is.
pub fn for_epoch_source(
    evaluation: BoundaryEvaluation,
    lock: &FencedLockSpec,
    spec: &WriteBoundarySpec,
    status: Option<&WriteBoundaryStatus>,
) -> BoundaryEvaluation {
    let is_guard_keyed = status.is_some_and(|status| status.keys.is_some());
    if evaluation.proven_at.is_none() || is_guard_keyed == lock.is_keyed_at(spec) {
        return evaluation;
    }

    let message = "not proven yet for the lock's current source of epochs";
    BoundaryEvaluation::new(BoundaryVerdict::Unproven, Reason::ProofPending, message)
}

/// Adds `WritesNotCovered` to the verdict of a manifest, which has no proof yet. In mode Observe it only
/// extends the message.
pub fn with_predicted_coverage(
    evaluation: BoundaryEvaluation,
    spec: &WriteBoundarySpec,
    coverage: &Coverage,
    now: Timestamp,
) -> BoundaryEvaluation {
    let limit =
        coverage::limit_detail(coverage).map(|detail| (LimitName::WritesNotCovered, detail));
    with_predicted_limits(evaluation, spec, limit.as_slice(), now)
}

/// Like [`with_predicted_coverage`], for the first of `limits` that is not accepted.
pub fn with_predicted_limits(
    evaluation: BoundaryEvaluation,
    spec: &WriteBoundarySpec,
    limits: &[(LimitName, String)],
    now: Timestamp,
) -> BoundaryEvaluation {
    let Some((limit, detail)) = limits
        .iter()
        .find(|(limit, _)| !is_accepted(spec, *limit, now))
    else {
        return evaluation;
    };

    match evaluation.reason {
        Reason::ProofPending => BoundaryEvaluation::new(
            BoundaryVerdict::Unproven,
            Reason::LimitNotAccepted,
            format!("{limit}: {detail}"),
        ),
        Reason::Observing => BoundaryEvaluation {
            message: format!(
                "{}. Mode Enforce will report {limit}: {detail}",
                evaluation.message
            ),
            ..evaluation
        },
        _ => evaluation,
    }
}

/// The verdict for an exemption whose reason is still a placeholder. The stores' audits honour every exemption, so
/// only this rule keeps such a boundary from being proven.
fn unexplained_exemption(spec: &WriteBoundarySpec) -> Option<BoundaryEvaluation> {
    let message = placeholders::in_exemptions(spec).first()?.to_string();
    Some(BoundaryEvaluation::new(
        BoundaryVerdict::Unproven,
        Reason::PlaceholderFound,
        message,
    ))
}

/// The verdict for `WritesNotCovered`. It comes last, because a fault of the guard itself is more urgent.
fn uncovered(facts: &BoundaryVerdictInput<'_>, findings: &Findings) -> Option<BoundaryEvaluation> {
    let text = unaccepted_limits_message(
        facts,
        blocking_limits(findings).filter(|limit| *limit == LimitName::WritesNotCovered),
        findings,
    )?;
    Some(BoundaryEvaluation::new(
        BoundaryVerdict::Unproven,
        Reason::LimitNotAccepted,
        text,
    ))
}

/// The verdict for a spec that is invalid, is not supported, or shares a target with another lock.
fn invalid(facts: &BoundaryVerdictInput<'_>) -> Option<BoundaryEvaluation> {
    if let Some(error) = facts.field_errors.first() {
        let more = and_more(facts.field_errors.len() - 1);
        return Some(BoundaryEvaluation::new(
            BoundaryVerdict::Invalid,
            Reason::FieldInvalid,
            format!("{error}{more}"),
        ));
    }

    if let Evidence::Seen(seen) = facts.evidence
        && let Some(shared) = seen.findings.first(&FindingReason::TargetShared)
    {
        return Some(BoundaryEvaluation::new(
            BoundaryVerdict::Invalid,
            Reason::TargetShared,
            &shared.message,
        ));
    }

    if let Evidence::Seen(seen) = facts.evidence
        && let Some((Reason::NotSupported, text)) = seen.findings.unproven_cause()
    {
        return Some(BoundaryEvaluation::new(
            BoundaryVerdict::Invalid,
            Reason::NotSupported,
            text,
        ));
    }

    facts.target_shared.map(|other| {
        let message = format!(
            "another lock's write boundary {other} guards the same table or object: remove it from one of \
             the two boundaries"
        );
        BoundaryEvaluation::new(BoundaryVerdict::Invalid, Reason::TargetShared, message)
    })
}

/// Returns a message if the boundary's lock does not exist.
fn missing_lock_message(facts: &BoundaryVerdictInput<'_>) -> Option<String> {
    let name = &facts.spec.lock_ref.name;
    let text = || {
        format!(
            "there is no FencedLock {name:?} in this namespace: create it, or delete this boundary"
        )
    };
    (*facts.lock == LockState::NotFound).then(text)
}

/// The verdict for an external receiver. The message also says if the lock does not exist.
fn external(facts: &BoundaryVerdictInput<'_>) -> BoundaryEvaluation {
    let evaluation = external_with_lock(facts);
    let message = missing_lock_message(facts).map_or_else(
        || evaluation.message.clone(),
        |orphaned| format!("{}; {orphaned}", evaluation.message),
    );

    BoundaryEvaluation {
        message,
        ..evaluation
    }
}

fn external_with_lock(facts: &BoundaryVerdictInput<'_>) -> BoundaryEvaluation {
    cannot_enforce(facts, facts.spec.receiver().unwrap_or("the receiver"))
}

/// What is known of a receiver at which the operator has no guard, and the step that precedes an acceptance.
fn describe_receiver(facts: &BoundaryVerdictInput<'_>, receiver: &str) -> (String, &'static str) {
    // Shortened to leave room for other boundaries in the lock's message. The spec has the full text.
    let receiver = shorten(receiver, 80);
    if let Some(check) = facts.spec.refuses_by() {
        let state = format!(
            "{receiver} is declared to refuse former owners itself (refusesBy: {check:?}), which the operator \
             has not tested"
        );
        return (state, "test it yourself");
    }

    let state = format!("{receiver} cannot refuse a former owner");
    if facts.spec.declares(|kind| !kind.can_refuse) {
        (
            state,
            "make repeated requests harmless (spec.external.idempotencyKey, ledger)",
        )
    } else {
        (state, "use another receiver if you can")
    }
}

/// The verdict for a receiver at which the operator has no guard. It depends only on the risk acceptance.
fn cannot_enforce(facts: &BoundaryVerdictInput<'_>, receiver: &str) -> BoundaryEvaluation {
    let (state, remedy) = describe_receiver(facts, receiver);
    let alternative =
        if facts.spec.refuses_by().is_none() && facts.spec.declares(|kind| !kind.can_refuse) {
            ". If it does refuse former owners, say how in spec.external.refusesBy"
        } else {
            ""
        };

    match acceptance(facts.spec, LimitName::CannotEnforce, facts.now) {
        Acceptance::Valid(accepted) => BoundaryEvaluation {
            until: Some(accepted.expires.0),
            ..BoundaryEvaluation::new(
                BoundaryVerdict::RiskAccepted,
                Reason::RiskAccepted,
                format!(
                    "{state}. {} accepts that until {}: {}",
                    shorten(&accepted.accepted_by, 60),
                    accepted.expires.0,
                    shorten(&accepted.reason, 120)
                ),
            )
        },
        Acceptance::Expired(accepted) => BoundaryEvaluation::new(
            BoundaryVerdict::CannotEnforce,
            Reason::RiskAcceptanceExpired,
            format!(
                "the operator has no guard at {receiver}, and the risk acceptance by {} expired on {}: renew \
                 spec.riskAcceptance, or use a store that it can guard",
                accepted.accepted_by, accepted.expires.0
            ),
        ),
        Acceptance::None => BoundaryEvaluation::new(
            BoundaryVerdict::CannotEnforce,
            Reason::CannotEnforce,
            format!(
                "{state}: {remedy}, and accept the remaining risk with an expiry date \
                 (spec.riskAcceptance, covers: [CannotEnforce]){alternative}"
            ),
        ),
    }
}

/// The verdict for a guard that does not hold. Mode Observe promises nothing, so nothing is violated there.
fn violated(spec: &WriteBoundarySpec, findings: &Findings) -> Option<BoundaryEvaluation> {
    let verdict = if spec.observes() {
        BoundaryVerdict::Unproven
    } else {
        BoundaryVerdict::Violated
    };
    let violations = [
        (FindingReason::StaleWriteAccepted, Reason::ProbeFailed),
        (FindingReason::GuardAltered, Reason::GuardAltered),
        (FindingReason::WriterBypass, Reason::BypassFound),
    ];

    violations.iter().find_map(|(found, reason)| {
        Some(BoundaryEvaluation::new(
            verdict,
            *reason,
            findings.summary(found)?,
        ))
    })
}

/// The verdict `Unproven` with its most urgent reason, or `None` if nothing stands in the way of the proof.
fn unproven(
    facts: &BoundaryVerdictInput<'_>,
    seen: &BoundaryEvidence,
) -> Option<BoundaryEvaluation> {
    let findings = &seen.findings;
    let with_reason = |reason, text: String| {
        Some(BoundaryEvaluation::new(
            BoundaryVerdict::Unproven,
            reason,
            text,
        ))
    };

    if let Some(text) = findings
        .summary(&FindingReason::OwnerRefused)
        .filter(|_| !facts.spec.observes())
    {
        return with_reason(Reason::ProbeFailed, text);
    }
    if let Some(text) = findings.summary(&FindingReason::Bypass) {
        // The bypass invalidated the proof, so report it instead of the missing proof.
        return with_reason(Reason::BypassFound, text);
    }

    if facts.spec.observes() {
        let (reason, text) = observing(facts, seen);
        return with_reason(reason, text);
    }
    if let Some(text) = findings.required_recovery() {
        return with_reason(Reason::RecoveryRequired, text.to_owned());
    }

    let fresh = freshness(facts, seen);
    if let (Some((reason, text)), Err(_)) = (findings.unproven_cause(), &fresh) {
        return with_reason(reason, text.to_owned());
    }
    if let Err((reason, text)) = fresh {
        return with_reason(reason, text);
    }

    if let Some(text) = findings.summary(&FindingReason::NotDurable) {
        return with_reason(Reason::FenceNotDurable, text);
    }
    if findings.has_limit(LimitName::NoClaimSeen) {
        let text = detail(findings, LimitName::NoClaimSeen);
        return with_reason(Reason::NoClaimSeen, text.to_owned());
    }

    if let Some(text) = unaccepted_limits_message(
        facts,
        blocking_limits(findings).filter(|limit| *limit != LimitName::WritesNotCovered),
        findings,
    ) {
        return with_reason(Reason::LimitNotAccepted, text);
    }

    let (reason, text) = disagreement_with_lock(facts, seen)?;
    with_reason(reason, text)
}

/// The reason and message if the lock does not exist, or the fence is not where the lock requires it.
fn disagreement_with_lock(
    facts: &BoundaryVerdictInput<'_>,
    seen: &BoundaryEvidence,
) -> Option<(Reason, String)> {
    match facts.lock {
        LockState::NotFound => {
            let text = missing_lock_message(facts).unwrap_or_default();
            Some((Reason::LockNotFound, text))
        }
        LockState::Taken => None,
        // A conditional update needs no activation: under its contract, the new owner's first write moves a
        // row's fence.
        LockState::Found { .. } if facts.spec.is_conditional() => None,
        lock if lock.is_missed_by(seen.fence.as_ref()) => {
            Some((Reason::NotActivated, fence_mismatch_message(lock, seen.fence.as_ref())))
        }
        // An object without a fence accepts every writer, including former owners.
        LockState::Found { active: None, .. } if facts.spec.type_.kind().may_be_new && seen.is_unfenced => {
            Some((
                Reason::NotActivated,
                "a target is missing or has no fence, and the lock has no owner. Any client may write the \
             target until a worker acquires the lock"
                    .to_owned(),
            ))
        }
        LockState::Found { .. } => None,
    }
}

/// The reason and message for mode Observe. Recommends mode Enforce only once the guard is known to be
/// installed.
fn observing(facts: &BoundaryVerdictInput<'_>, seen: &BoundaryEvidence) -> (Reason, String) {
    let findings = &seen.findings;
    let is_ready = seen.stands && findings.unproven().is_none();

    if facts.spec.observes_by(ObserveBehaviour::WarnsPods)
        && (is_ready || *facts.evidence == Evidence::Unseen)
    {
        let text = "mode Observe refuses no writes, and the API server warns each pod that mode Enforce \
                    would refuse. Restart the controller, and set spec.mode to Enforce once fencedlock \
                    status reports it as safe";
        return (Reason::Observing, text.into());
    }

    if let Some((effect, condition)) = observing_without_counts(facts.spec) {
        let text = format!("mode Observe refuses no writes, and {effect}");
        if *facts.evidence == Evidence::Unseen {
            return (Reason::Observing, text);
        } else if is_ready {
            return (
                Reason::Observing,
                format!("{text}. Set spec.mode to Enforce once {condition}"),
            );
        }
    }

    if *facts.evidence == Evidence::Unseen {
        let text = "mode Observe refuses no writes and counts those that mode Enforce would refuse: \
                    fencedlock status shows the counts";
        return (Reason::Observing, text.into());
    }

    if let Some((reason, cause)) = findings.unproven_cause() {
        return (reason, cause.to_owned());
    }
    if !seen.stands {
        return (
            Reason::ProofPending,
            "the operator is installing the guard; no writes are counted yet".into(),
        );
    }

    let text = "the guard only counts the writes that it would refuse: set spec.mode to \
                Enforce once fencedlock status reports it as safe";
    (Reason::Observing, text.into())
}

/// For a store that counts no writes: what mode Observe does instead, and when to switch to mode Enforce.
fn observing_without_counts(spec: &WriteBoundarySpec) -> Option<(&'static str, &'static str)> {
    if spec.observes_by(ObserveBehaviour::WarnsWriters) {
        Some((
            "the API server answers each request that mode Enforce would refuse with a warning",
            "no writer gets such a warning",
        ))
    } else if spec.observes_by(ObserveBehaviour::ListsUsers) {
        Some((
            "fencedlock status lists the Redis users that can write without the lock",
            "each worker logs in as the lock's owner",
        ))
    } else {
        None
    }
}

/// The message for limits that were never accepted or whose acceptance has expired.
fn unaccepted_limits_message(
    facts: &BoundaryVerdictInput<'_>,
    limits: impl Iterator<Item = LimitName>,
    findings: &Findings,
) -> Option<String> {
    let mut never_accepted = Vec::new();
    let mut expired = Vec::new();
    let mut expired_acceptance = None;
    let mut explained = Vec::new();

    for limit in limits {
        match acceptance(facts.spec, limit, facts.now) {
            Acceptance::Valid(_) => {}
            // The details of these limits, and of all limits of a ServiceAccount boundary, name their own remedies.
            Acceptance::None
                if matches!(
                    limit,
                    LimitName::WritesNotCovered
                        | LimitName::WriterNotSeen
                        | LimitName::UnclaimedWritesPass
                ) || facts.spec.fenced_account().is_some() =>
            {
                explained.push(format!("{limit}: {}", detail(findings, limit)));
            }
            Acceptance::None => never_accepted.push(limit),
            Acceptance::Expired(accepted) => {
                expired.push(limit.to_string());
                expired_acceptance = Some(accepted);
            }
        }
    }

    let never_accepted = (!never_accepted.is_empty()).then(|| {
        format!(
            "a proof cannot cover {}: remove the cause, or accept it in spec.riskAcceptance.covers",
            with_causes(&never_accepted, findings)
        )
    });
    let expired = expired_acceptance.map(|accepted| {
        let by = &accepted.accepted_by;
        let at = accepted.expires.0;
        format!(
            "the acceptance of {} by {by} expired on {at}: renew spec.riskAcceptance.expires, or \
                 remove the cause",
            expired.join(", ")
        )
    });

    let all: Vec<_> = explained
        .into_iter()
        .chain(never_accepted)
        .chain(expired)
        .collect();
    (!all.is_empty()).then(|| all.join("; "))
}

/// The cause of a limit at this boundary.
pub(super) fn detail(findings: &Findings, limit: LimitName) -> &str {
    known_cause(findings, limit).unwrap_or("its cause was not recorded")
}

fn known_cause(findings: &Findings, limit: LimitName) -> Option<&str> {
    Some(
        findings
            .first(&FindingReason::Limit(limit))?
            .message
            .as_str(),
    )
    .filter(|cause| !cause.is_empty())
}

/// The bytes that the causes of limits may take in one message, so that its remedy is not truncated.
const MAX_CAUSES: usize = 280;

/// Lists limits, each with its cause if that is known.
fn with_causes(limits: &[LimitName], findings: &Findings) -> String {
    let describe = |limit: &LimitName| match known_cause(findings, *limit) {
        Some(cause) => format!("{limit} ({})", shorten(cause, MAX_CAUSES / limits.len())),
        None => limit.to_string(),
    };
    limits.iter().map(describe).collect::<Vec<_>>().join(", ")
}

/// The message for a fence that does not match the lock's epoch.
pub(crate) fn fence_mismatch_message(lock: &LockState, fence: Option<&(Epoch, String)>) -> String {
    let position = fence.map_or_else(
        || "at no epoch".to_owned(),
        |(fence, _)| format!("at epoch {fence}"),
    );

    match (lock, fence) {
        (
            LockState::Found {
                active: Some((epoch, _)),
                ..
            },
            _,
        ) => {
            format!(
                "the owner has epoch {epoch}, and the fence is {position}: the operator raises the fence"
            )
        }
        (
            LockState::Found {
                vacant: Some(issued),
                ..
            },
            Some((_, holder)),
        ) => format!(
            "the lock has no owner, but the fence is {position} and still admits {:?}, although epoch \
             {issued} was issued since: the operator raises the fence",
            shorten(holder, 80)
        ),
        _ => format!("the fence is {position}"),
    }
}

/// The verdict for a boundary with a valid proof: `Proven`, or `RiskAccepted` if it has accepted limits or declares
/// every write harmless.
fn proven(facts: &BoundaryVerdictInput<'_>, seen: &BoundaryEvidence) -> BoundaryEvaluation {
    let findings = &seen.findings;
    let proof = seen.proof.as_ref();
    let max_age = SignedDuration::try_from(max_age(facts.spec)).unwrap_or(SignedDuration::MAX);
    let proof_expires = proof.and_then(|p| p.at.checked_add(max_age).ok());

    let accepted = blocking_limits(findings).next().is_some();
    let acceptance_expires = facts
        .spec
        .risk_acceptance
        .as_ref()
        .filter(|_| accepted)
        .map(|a| a.expires.0);

    let (verdict, reason, message) = if accepted {
        let limits: Vec<_> = blocking_limits(findings).collect();
        let message = format!(
            "every probe passed, with limits that are accepted until {}: {}",
            acceptance_expires.unwrap_or(facts.now),
            with_causes(&limits, findings)
        );
        (BoundaryVerdict::RiskAccepted, Reason::RiskAccepted, message)
    } else if let Some(pattern) = coverage::catch_all(facts.spec) {
        let message = format!(
            "every probe passed, but the pattern {:?} in spec.harmlessWrites matches everything: list the \
             harmless targets instead",
            shorten(pattern, 80)
        );
        (BoundaryVerdict::RiskAccepted, Reason::RiskAccepted, message)
    } else {
        (
            BoundaryVerdict::Proven,
            Reason::AllProbesPassed,
            "the last proof passed: former owners were refused, and the current owner was accepted"
                .to_owned(),
        )
    };

    BoundaryEvaluation {
        contract: proof
            .map(|p| p.contract)
            .filter(|_| service_account::gives_contract(facts.spec)),
        proven_at: proof.map(|p| p.at),
        until: [proof_expires, acceptance_expires]
            .into_iter()
            .flatten()
            .min(),
        ..BoundaryEvaluation::new(verdict, reason, message)
    }
}

fn max_age(spec: &WriteBoundarySpec) -> Duration {
    ProofSchedule::max_age_of(spec.proof.as_ref())
}

/// Fails with a reason and a message unless the boundary has a proof that is neither void nor expired.
fn freshness(
    facts: &BoundaryVerdictInput<'_>,
    seen: &BoundaryEvidence,
) -> Result<(), (Reason, String)> {
    let Some(proof) = &seen.proof else {
        return Err((
            Reason::ProofPending,
            "not proven yet: the operator has not seen it refuse a former owner".into(),
        ));
    };
    if let Some(cause) = &proof.void {
        return Err((Reason::ProofVoid, cause.clone()));
    }

    let age = facts.now.duration_since(proof.at);
    let max_age = max_age(facts.spec);
    if age < -MAX_CLOCK_SKEW {
        let text = format!(
            "the last complete proof is dated {}, which is in the future: correct the operator's clock",
            proof.at
        );
        return Err((Reason::ProofExpired, text));
    }

    if age > SignedDuration::try_from(max_age).unwrap_or(SignedDuration::MAX) {
        let text = format!(
            "the last complete proof is from {}, which is older than spec.proof.maxAge ({max_age:?}): run \
             fencedlock drill to find the cause",
            proof.at
        );
        return Err((Reason::ProofExpired, text));
    }

    Ok(())
}

/// The tolerated clock skew between replicas.
pub const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(1);

/// The limits that need a risk acceptance: all except the informational ones.
fn blocking_limits(findings: &Findings) -> impl Iterator<Item = LimitName> + '_ {
    findings
        .limits()
        .map(|(name, _)| name)
        .filter(|limit| limit.blocks())
}

#[cfg(test)]
mod tests;

//! The conditions of a write boundary.

use fencedlock_core::{
    api::{
        BoundaryVerdict, Reason, RiskAcceptance,
        conditions::{self, ConditionDraft, Truth, boundary as on_boundary, find},
    },
    util::text::shorten,
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Condition, jiff::Timestamp};

use super::{facts::BoundaryFacts, orphans};
use crate::{
    findings::{
        evidence::{self, Evidence, LockState},
        finding::{FindingReason, Findings},
    },
    spec::acceptance,
    verdict::{boundary, lock::is_pending},
};

/// The most bytes of `spec.riskAcceptance.acceptedBy` that a message quotes.
const MAX_ACCEPTED_BY: usize = 80;

/// The conditions of a boundary. `is_keyed` means that the boundary's database issues the lock's epochs.
pub fn boundary(
    facts: &BoundaryFacts<'_>,
    is_keyed: bool,
    before: &[Condition],
    now: Timestamp,
) -> Vec<Condition> {
    let evaluation = facts.judged;
    let mut findings = vec![ConditionDraft::new(
        on_boundary::READY,
        true,
        Reason::Evaluated,
        "this generation was evaluated: see the Proven condition for the verdict",
    )];

    let proven = match evaluation.verdict {
        BoundaryVerdict::Proven => Truth::True,
        _ if is_pending(evaluation.reason) => Truth::Unknown,
        _ => Truth::False,
    };
    findings.push(ConditionDraft::new(
        on_boundary::PROVEN,
        proven,
        evaluation.reason,
        &evaluation.message,
    ));

    let accepted = facts
        .accepted
        .map(|(accepted, term)| acceptance_lasts(accepted, term));

    // An external receiver has no guard and no fence, so it gets no conditions about them.
    if !facts.type_.kind().can_refuse {
        findings.extend(accepted);
        findings.extend(facts.reconciled.cloned());
        let mut all = conditions::merge(before, findings, facts.generation, now);
        if facts.reconciled.is_none() {
            all.extend(
                find(before, on_boundary::RECONCILED)
                    .filter(|c| c.observed_generation == facts.generation)
                    .cloned(),
            );
        }
        return all;
    }

    findings.extend(guard_conditions(facts, is_keyed, before));
    findings.extend(accepted);
    let mut all = conditions::merge(before, findings, facts.generation, now);

    // Keep the recorded guard conditions for which this process has no result yet.
    let reported: Vec<_> = all.iter().map(|c| c.type_.clone()).collect();
    all.extend(
        before
            .iter()
            .filter(|c| GUARD_KINDS.contains(&c.type_.as_str()) && !reported.contains(&c.type_))
            .cloned(),
    );

    all.sort_by_key(display_order);
    all
}

/// The position of a condition in the status: the general ones, those about the guard, and then the acceptance.
fn display_order(condition: &Condition) -> usize {
    match GUARD_KINDS.iter().position(|kind| *kind == condition.type_) {
        Some(index) => index + 1,
        None if condition.type_ == on_boundary::ACCEPTANCE_LASTS => GUARD_KINDS.len() + 1,
        None => 0,
    }
}

fn acceptance_lasts(accepted: &RiskAcceptance, term: acceptance::ExpiryState) -> ConditionDraft {
    let kind = on_boundary::ACCEPTANCE_LASTS;
    if let Some((reason, message)) = expiry_warning(accepted, term) {
        return ConditionDraft::new(kind, false, reason, message);
    }

    let accepted_by = shorten(&accepted.accepted_by, MAX_ACCEPTED_BY);
    let message = format!(
        "{accepted_by} accepts the risk until {}",
        accepted.expires.0
    );
    ConditionDraft::new(kind, true, Reason::RiskAccepted, message)
}

/// The reason and the message for a risk acceptance that has expired, or soon will.
pub(crate) fn expiry_warning(
    accepted: &RiskAcceptance,
    term: acceptance::ExpiryState,
) -> Option<(Reason, String)> {
    let accepted_by = shorten(&accepted.accepted_by, MAX_ACCEPTED_BY);
    let expires = accepted.expires.0;

    match term {
        acceptance::ExpiryState::Lasts => None,
        acceptance::ExpiryState::EndsSoon => Some((
            Reason::RiskAcceptanceExpiresSoon,
            format!(
                "the risk acceptance by {accepted_by} expires on {expires}: renew spec.riskAcceptance, or \
                 use a receiver that can refuse writes"
            ),
        )),
        acceptance::ExpiryState::Ended => Some((
            Reason::RiskAcceptanceExpired,
            format!(
                "the risk acceptance by {accepted_by} expired on {expires}: renew spec.riskAcceptance"
            ),
        )),
    }
}

/// The conditions about the guard itself, in the order in which they are shown.
const GUARD_KINDS: [&str; 4] = [
    on_boundary::GUARD_INSTALLED,
    on_boundary::ACTIVATED,
    on_boundary::BYPASS_FREE,
    on_boundary::FENCE_DURABLE,
];

/// The conditions about the guard itself, in the order of [`GUARD_KINDS`].
fn guard_conditions(
    facts: &BoundaryFacts<'_>,
    is_keyed: bool,
    before: &[Condition],
) -> Vec<ConditionDraft> {
    let observed = match facts.evidence {
        Evidence::Seen(observed) if observed.examined => observed,
        _ => return conditions_before_first_proof(facts, before),
    };

    vec![
        guard_installed(facts, &observed.findings),
        if is_keyed {
            issues_epochs(observed)
        } else {
            activated(facts, observed)
        },
        bypass_free(&observed.findings),
        fence_durable(facts, &observed.findings),
    ]
}

/// The conditions about a guard that this process has not tried to prove yet. Omits those that already have a known
/// status for this generation, so that the caller keeps them.
fn conditions_before_first_proof(
    facts: &BoundaryFacts<'_>,
    before: &[Condition],
) -> Vec<ConditionDraft> {
    let unknown = |kind| {
        ConditionDraft::new(
            kind,
            Truth::Unknown,
            facts.judged.reason,
            &facts.judged.message,
        )
    };
    let is_recorded = |kind: &&str| {
        find(before, kind)
            .is_some_and(|c| c.observed_generation == facts.generation && c.status != "Unknown")
    };
    let mut drafts: Vec<_> = GUARD_KINDS
        .into_iter()
        .filter(|kind| !is_recorded(kind))
        .map(unknown)
        .collect();

    if let Some(cause) = first_proof_failure(facts.evidence) {
        drafts.retain(|draft| draft.type_ != on_boundary::GUARD_INSTALLED);
        drafts.push(ConditionDraft::new(
            on_boundary::GUARD_INSTALLED,
            Truth::Unknown,
            Reason::Inconclusive,
            cause,
        ));
    }

    drafts
}

/// Why the first attempt at a proof failed, if that leaves it unknown whether the guard is installed.
pub(crate) fn first_proof_failure(evidence: &Evidence) -> Option<&str> {
    let (reason, cause) = evidence.seen()?.findings.unproven_cause()?;
    let keeps_guard_state = matches!(
        reason,
        Reason::SideEffectNotAccepted | Reason::RecoveryRequired
    );

    (!keeps_guard_state).then_some(cause)
}

/// The `GuardInstalled` condition.
fn guard_installed(facts: &BoundaryFacts<'_>, findings: &Findings) -> ConditionDraft {
    let kind = on_boundary::GUARD_INSTALLED;

    let withheld = findings
        .unproven_cause()
        .filter(|(cause, _)| *cause == Reason::SideEffectNotAccepted);
    if let Some((reason, cause)) = withheld {
        return ConditionDraft::new(kind, false, reason, cause);
    }

    if let Some(text) = findings.summary(&FindingReason::GuardAltered) {
        return ConditionDraft::new(kind, false, Reason::GuardAltered, text);
    }
    if let Some(text) = findings.summary(&FindingReason::TargetShared) {
        return ConditionDraft::new(kind, false, Reason::TargetShared, text);
    }

    inconclusive(kind, findings).unwrap_or_else(|| {
        ConditionDraft::new(
            kind,
            true,
            Reason::Installed,
            installed_message(facts, findings),
        )
    })
}

/// The message of `GuardInstalled=True`, followed by the orphaned guards and the notes.
fn installed_message(facts: &BoundaryFacts<'_>, findings: &Findings) -> String {
    let mut installed = match (facts.is_conditional, facts.observes) {
        (true, _) => {
            "the declared statement is the guard, and nothing has to be installed".to_owned()
        }
        (false, true) => "the guard is installed, and refuses no writes in mode Observe".to_owned(),
        (false, false) => "the guard is installed and unchanged".to_owned(),
    };

    let orphans = orphans::note(findings, facts.type_);
    for note in orphans
        .iter()
        .chain(findings.all(&FindingReason::Note).map(|note| &note.message))
    {
        installed = format!("{installed}; {note}");
    }

    installed
}

/// The `BypassFree` condition. A bypass that a writer can use is reported first.
fn bypass_free(findings: &Findings) -> ConditionDraft {
    let kind = on_boundary::BYPASS_FREE;

    let bypass = findings
        .summary(&FindingReason::WriterBypass)
        .or_else(|| findings.summary(&FindingReason::Bypass));
    if let Some(text) = bypass {
        return ConditionDraft::new(kind, false, Reason::BypassFound, text);
    }

    let message = "no bypass of the guard was found, other than accepted ones";
    inconclusive(kind, findings)
        .unwrap_or_else(|| ConditionDraft::new(kind, true, Reason::NoWayAround, message))
}

/// The `FenceDurable` condition.
fn fence_durable(facts: &BoundaryFacts<'_>, findings: &Findings) -> ConditionDraft {
    let kind = on_boundary::FENCE_DURABLE;

    if let Some(unknown) = inconclusive(kind, findings) {
        return unknown;
    }
    if let Some(text) = findings.summary(&FindingReason::NotDurable) {
        return ConditionDraft::new(kind, false, Reason::FenceNotDurable, text);
    }

    let durable = if facts.is_conditional {
        "a fence counts only once its write is on disk"
    } else {
        "an activation counts only once it is on disk"
    };
    ConditionDraft::new(kind, true, Reason::Durable, durable)
}

/// The condition `kind` with the status `Unknown`, if the last attempt at a proof ended early.
fn inconclusive(kind: &'static str, findings: &Findings) -> Option<ConditionDraft> {
    let cause = &findings.unfinished()?.message;
    Some(ConditionDraft::new(
        kind,
        Truth::Unknown,
        Reason::Inconclusive,
        cause,
    ))
}

/// The `Activated` condition for a lock outside Kubernetes: whether an owner has taken the fence.
fn taken_by_owner(observed: &evidence::BoundaryEvidence) -> (Truth, Reason, String) {
    match &observed.fence {
        _ if observed.refuses_takes() => (
            Truth::Unknown,
            Reason::TakesRefused,
            "several owners in a row were refused since the fence was last taken. If the lock service was \
             restored or reset, run fencedlock recover"
                .to_owned(),
        ),
        None => {
            (Truth::False, Reason::NotTaken, "no owner has taken the fence yet (fencedlock.take)".to_owned())
        }
        Some((epoch, holder)) if holder.is_empty() => (
            Truth::False,
            Reason::NotTaken,
            format!("the fence is at epoch {epoch} and admits no writer until the next owner takes it"),
        ),
        Some((epoch, holder)) => (
            Truth::True,
            Reason::TakenByOwner,
            format!("the fence is at epoch {epoch}, taken by {:?}", shorten(holder, 80)),
        ),
    }
}

/// The `Activated` condition for a lock with `epochs: Database`. It names no epoch, which would keep changing.
fn issues_epochs(observed: &evidence::BoundaryEvidence) -> ConditionDraft {
    if observed.refuses_takes() {
        let message = "takes are refused, because the epoch sequence is behind the fences: run fencedlock recover";
        return ConditionDraft::new(
            on_boundary::ACTIVATED,
            Truth::Unknown,
            Reason::TakesRefused,
            message,
        );
    }

    let message = "nothing to activate: workers take the fence of each key themselves";
    ConditionDraft::new(
        on_boundary::ACTIVATED,
        true,
        Reason::DatabaseEpochs,
        message,
    )
}

/// The `Activated` condition: whether the fence is at the epoch of the lock's owner.
fn activated(facts: &BoundaryFacts<'_>, observed: &evidence::BoundaryEvidence) -> ConditionDraft {
    let condition = |status: Truth, reason, message: String| {
        ConditionDraft::new(on_boundary::ACTIVATED, status, reason, message)
    };

    match facts.lock {
        LockState::Taken => {
            let (status, reason, message) = taken_by_owner(observed);
            condition(status, reason, message)
        }
        LockState::Found { .. } if facts.is_conditional => condition(
            Truth::True,
            Reason::NotRequired,
            "a conditional update has nothing to activate: the new owner's first write raises the fence"
                .to_owned(),
        ),
        lock_state @ LockState::Found { .. } if lock_state.is_missed_by(observed.fence.as_ref()) => {
            condition(
                Truth::False,
                Reason::NotActivated,
                boundary::fence_mismatch_message(lock_state, observed.fence.as_ref()),
            )
        }
        LockState::Found { active: Some((epoch, holder)), .. } => {
            let suffix = if holder.is_empty() {
                "and admits no writer: the last owner's term was revoked"
            } else {
                "of the lock's owner"
            };
            condition(Truth::True, Reason::Active, format!("the fence is at epoch {epoch} {suffix}"))
        }
        LockState::Found { active: None, .. } | LockState::NotFound => condition(
            Truth::Unknown,
            Reason::NoActiveGrant,
            "nothing to activate: the lock has no active grant".to_owned(),
        ),
    }
}

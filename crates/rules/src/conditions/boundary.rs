//! The conditions of a write boundary.

use fencedlock_core::{
    api::{
        BoundaryVerdict, RiskAcceptance, conditions,
        conditions::{ConditionDraft, Truth, boundary as on_boundary, find, reason},
        kinds::BoundaryTypeExt,
    },
    util::text::shorten,
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Condition, jiff::Timestamp};

use super::{facts::BoundaryFacts, orphans};
use crate::{
    acceptance, boundary, evidence,
    evidence::{Evidence, LockState},
    finding::Reason,
    lock::is_pending,
};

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
        reason::EVALUATED,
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
    let sort_key = |c: &Condition| match GUARD_KINDS.iter().position(|kind| *kind == c.type_) {
        Some(sort_key) => sort_key + 1,
        None if c.type_ == on_boundary::ACCEPTANCE_LASTS => GUARD_KINDS.len() + 1,
        None => 0,
    };
    all.sort_by_key(sort_key);
    all
}

fn acceptance_lasts(accepted: &RiskAcceptance, term: acceptance::ExpiryState) -> ConditionDraft {
    let accepted_by = shorten(&accepted.accepted_by, 80);
    let expires = accepted.expires.0;
    let (lasts, reason, message) = match term {
        acceptance::ExpiryState::Lasts => (
            true,
            reason::RISK_ACCEPTED,
            format!("{accepted_by} accepts the risk until {expires}"),
        ),
        acceptance::ExpiryState::EndsSoon => (
            false,
            reason::RISK_ACCEPTANCE_EXPIRES_SOON,
            format!(
                "the risk acceptance by {accepted_by} expires on {expires}: renew spec.riskAcceptance, or \
                 use a receiver that can refuse writes"
            ),
        ),
        acceptance::ExpiryState::Ended => (
            false,
            reason::RISK_ACCEPTANCE_EXPIRED,
            format!(
                "the risk acceptance by {accepted_by} expired on {expires}: renew spec.riskAcceptance"
            ),
        ),
    };
    ConditionDraft::new(on_boundary::ACCEPTANCE_LASTS, lasts, reason, message)
}

/// The conditions about the guard itself, in the order in which they are shown.
const GUARD_KINDS: [&str; 4] = [
    on_boundary::GUARD_INSTALLED,
    on_boundary::ACTIVATED,
    on_boundary::BYPASS_FREE,
    on_boundary::FENCE_DURABLE,
];

/// The conditions about the guard itself. Until this process has examined the guard, omits those that already
/// have a known status for this generation, so that the caller keeps them.
fn guard_conditions(
    facts: &BoundaryFacts<'_>,
    is_keyed: bool,
    before: &[Condition],
) -> Vec<ConditionDraft> {
    let kinds = GUARD_KINDS;
    let unknown = |kind| {
        ConditionDraft::new(
            kind,
            Truth::Unknown,
            facts.judged.reason,
            &facts.judged.message,
        )
    };
    let observed = match facts.evidence {
        Evidence::Seen(observed) if observed.examined => observed,
        unseen => {
            let is_recorded = |kind: &&str| {
                find(before, kind).is_some_and(|c| {
                    c.observed_generation == facts.generation && c.status != "Unknown"
                })
            };
            let mut findings: Vec<_> = kinds
                .into_iter()
                .filter(|kind| !is_recorded(kind))
                .map(unknown)
                .collect();
            if let Evidence::Seen(observed) = unseen
                && let Some((reason, cause)) = observed.findings.unproven_cause()
                && !matches!(
                    reason,
                    reason::SIDE_EFFECT_NOT_ACCEPTED | reason::RECOVERY_REQUIRED
                )
            {
                findings.retain(|finding| finding.type_ != on_boundary::GUARD_INSTALLED);
                findings.push(ConditionDraft::new(
                    on_boundary::GUARD_INSTALLED,
                    Truth::Unknown,
                    reason::INCONCLUSIVE,
                    cause,
                ));
            }
            return findings;
        }
    };
    let findings = &observed.findings;
    let condition_for =
        |kind, problem: Option<(&'static str, String)>, good: (&'static str, &str)| match problem {
            Some((reason, text)) => ConditionDraft::new(kind, false, reason, text),
            None => ConditionDraft::new(kind, true, good.0, good.1),
        };
    let problem = |found, reason| Some((reason, findings.summary(found)?));
    let defect = problem(&Reason::GuardAltered, reason::GUARD_ALTERED)
        .or_else(|| problem(&Reason::TargetShared, reason::TARGET_SHARED));
    let withheld = findings
        .unproven_cause()
        .filter(|(cause, _)| *cause == reason::SIDE_EFFECT_NOT_ACCEPTED);
    let unfinished = findings.unfinished().map(|finding| &finding.message);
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
        .chain(findings.all(&Reason::Note).map(|note| &note.message))
    {
        installed = format!("{installed}; {note}");
    }
    let bypass = problem(&Reason::WriterBypass, reason::BYPASS_FOUND)
        .or_else(|| problem(&Reason::Bypass, reason::BYPASS_FOUND));
    let volatile = problem(&Reason::NotDurable, reason::FENCE_NOT_DURABLE);
    let durable = if facts.is_conditional {
        "a fence counts only once its write is on disk"
    } else {
        "an activation counts only once it is on disk"
    };
    vec![
        match unfinished {
            _ if let Some((reason, cause)) = withheld => {
                ConditionDraft::new(kinds[0], false, reason, cause)
            }
            Some(cause) if defect.is_none() => {
                ConditionDraft::new(kinds[0], Truth::Unknown, reason::INCONCLUSIVE, cause)
            }
            _ => condition_for(kinds[0], defect, (reason::INSTALLED, &installed)),
        },
        if is_keyed {
            issues_epochs(observed)
        } else {
            activated(facts, observed)
        },
        match unfinished {
            Some(cause) if bypass.is_none() => {
                ConditionDraft::new(kinds[2], Truth::Unknown, reason::INCONCLUSIVE, cause)
            }
            _ => condition_for(
                kinds[2],
                bypass,
                (
                    reason::NO_WAY_AROUND,
                    "no bypass of the guard was found, other than accepted ones",
                ),
            ),
        },
        match unfinished {
            Some(cause) => {
                ConditionDraft::new(kinds[3], Truth::Unknown, reason::INCONCLUSIVE, cause)
            }
            None => condition_for(kinds[3], volatile, (reason::DURABLE, durable)),
        },
    ]
}

/// The `Activated` condition for a lock outside Kubernetes: whether an owner has taken the fence.
fn taken_by_owner(observed: &evidence::BoundaryEvidence) -> (Truth, &'static str, String) {
    match &observed.fence {
        _ if observed.refuses_takes() => (
            Truth::Unknown,
            reason::TAKES_REFUSED,
            "several owners in a row were refused since the fence was last taken. If the lock service was \
             restored or reset, run fencedlock recover"
                .to_owned(),
        ),
        None => {
            (Truth::False, reason::NOT_TAKEN, "no owner has taken the fence yet (fencedlock.take)".to_owned())
        }
        Some((epoch, holder)) if holder.is_empty() => (
            Truth::False,
            reason::NOT_TAKEN,
            format!("the fence is at epoch {epoch} and admits no writer until the next owner takes it"),
        ),
        Some((epoch, holder)) => (
            Truth::True,
            reason::TAKEN_BY_OWNER,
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
            reason::TAKES_REFUSED,
            message,
        );
    }
    let message = "nothing to activate: workers take the fence of each key themselves";
    ConditionDraft::new(
        on_boundary::ACTIVATED,
        true,
        reason::DATABASE_EPOCHS,
        message,
    )
}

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
            reason::NOT_REQUIRED,
            "a conditional update has nothing to activate: the new owner's first write raises the fence"
                .to_owned(),
        ),
        lock_state @ LockState::Found { .. } if lock_state.is_missed_by(observed.fence.as_ref()) => {
            condition(
                Truth::False,
                reason::NOT_ACTIVATED,
                boundary::fence_mismatch_message(lock_state, observed.fence.as_ref()),
            )
        }
        LockState::Found { active: Some((epoch, holder)), .. } => {
            let suffix = if holder.is_empty() {
                "and admits no writer: the last owner's term was revoked"
            } else {
                "of the lock's owner"
            };
            condition(Truth::True, reason::ACTIVE, format!("the fence is at epoch {epoch} {suffix}"))
        }
        LockState::Found { active: None, .. } | LockState::NotFound => condition(
            Truth::Unknown,
            reason::NO_ACTIVE_GRANT,
            "nothing to activate: the lock has no active grant".to_owned(),
        ),
    }
}

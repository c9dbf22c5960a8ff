//! Whether a lock's former owners are refused: the condition `Fenced` and the column FENCED.
//!
//! A verdict states whether risks were dealt with, so a guarded database with a standby and a mail server can
//! both be `RiskAccepted`. This rule ignores acceptances, and asks only what was proven.
//!
//! Start with [`boundary()`] for each boundary, then [`evaluate`].

use std::fmt;

use fencedlock_core::{
    api::{
        BoundaryVerdict, Fenced, FencedLockSpec, FencedLockStatus, LimitName, LockClass, Reason,
        Verdict, WriteBoundaryStatus,
        conditions::{ConditionDraft, Truth, lock as on_lock},
    },
    util::text::{and_more, shorten},
};
use k8s_openapi::jiff::Timestamp;

use crate::{
    coverage,
    findings::evidence::Evidence,
    verdict::{
        boundary::{self, BoundaryEvaluation, BoundaryVerdictInput},
        lock::{self, BoundaryLookup, LockVerdictInput, PresentBoundary, RequiredBoundary},
        transactions,
    },
};

/// Part of the message if a lock is not fenced only because a guard that enforces has no current proof.
pub(crate) const MAY_STILL_REFUSE: &str =
    "Former owners may still be refused, but that is not proven now";

/// The value of `status.fencedAs`.
const DECLARED: &str = "Declared";

/// Whether a lock is fenced. A status stores it in two fields, because workers know no further value of `fenced`.
/// It is displayed as in the column FENCED.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FencedState {
    /// What was proven: `status.fenced`.
    pub proven: Fenced,
    /// Whether the only gap is a receiver's own check, which is not tested: `status.fencedAs`.
    pub is_declared: bool,
}

impl FencedState {
    pub const NO: Self = Self {
        proven: Fenced::No,
        is_declared: false,
    };

    /// Reads it from a status.
    pub fn of(status: &FencedLockStatus) -> Option<Self> {
        Some(Self {
            proven: status.fenced?,
            is_declared: status.fenced_as.as_deref() == Some(DECLARED),
        })
    }

    /// The values of `status.fenced` and `status.fencedAs`.
    pub fn stored(self) -> (Option<Fenced>, Option<String>) {
        (
            Some(self.proven),
            self.is_declared.then(|| DECLARED.to_owned()),
        )
    }
}

impl fmt::Display for FencedState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_declared {
            f.write_str(DECLARED)
        } else {
            self.proven.fmt(f)
        }
    }
}

/// The value in the column FENCED.
pub fn column(status: &FencedLockStatus) -> Option<String> {
    FencedState::of(status).map(|state| state.to_string())
}

/// Whether a lock is fenced, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fencing {
    pub fenced: Fenced,
    /// The machine-readable cause.
    pub reason: Reason,
    pub message: String,
    /// The earliest expiry of a proof behind the result.
    pub until: Option<Timestamp>,
    /// Whether the lock is not fenced only because a guard that enforces has no current proof.
    pub may_still_refuse: bool,
}

impl Fencing {
    /// The result for a lock that is not fenced.
    pub fn no(reason: Reason, message: impl Into<String>) -> Self {
        Self {
            fenced: Fenced::No,
            reason,
            message: message.into(),
            until: None,
            may_still_refuse: false,
        }
    }

    /// The result without its explanation.
    pub fn state(&self) -> FencedState {
        FencedState {
            proven: self.fenced,
            is_declared: self.reason == Reason::ReceiverNotTested,
        }
    }

    /// The value in the column FENCED.
    pub fn column(&self) -> String {
        self.state().to_string()
    }

    /// The `Fenced` condition.
    pub fn condition(&self) -> ConditionDraft {
        let status = if lock::is_pending(self.reason) {
            Truth::Unknown
        } else {
            (self.fenced == Fenced::Yes).into()
        };
        ConditionDraft::new(on_lock::FENCED, status, self.reason, &self.message)
    }
}

/// What one boundary contributes.
#[derive(Clone, Debug)]
pub struct BoundaryFencing {
    /// Its verdict without the limits that only leave gaps. `proven_at` is set only with a current proof.
    guard: BoundaryEvaluation,
    /// The stale writes that pass it in ordinary operation.
    gaps: Vec<String>,
    /// Whether its guard was activated, and only lacks a current proof.
    may_still_refuse: bool,
    /// Whether its receiver is declared to refuse former owners itself.
    is_declared: bool,
}

/// Whether a limit lets a former owner write although nothing has failed.
pub const fn admits_stale_writes(limit: LimitName) -> bool {
    match limit {
        LimitName::CannotEnforce
        | LimitName::CreateNotFenced
        | LimitName::ScaleNotFenced
        | LimitName::WritesNotCovered
        | LimitName::WriterNotSeen
        | LimitName::DefaultUserExempt
        | LimitName::InFlightNotFenced
        | LimitName::FailsOpen
        | LimitName::OtherIdentitiesNotFenced
        | LimitName::ExternalEffectsNotFenced
        | LimitName::UnclaimedWritesPass
        | LimitName::NoClaimSeen => true,
        // These need a failover or an invented epoch, admit only the latest owner, or refuse too much.
        LimitName::FailoverMayForget
        | LimitName::EpochNotBounded
        | LimitName::EpochNotBoundToHolder
        | LimitName::NobodyNotRefused
        | LimitName::WholeObjectWritersRefused
        | LimitName::TicketOrderNotChecked => false,
    }
}

/// Evaluates one boundary of `lock`. `status` is the boundary's recorded status.
pub fn boundary(
    facts: &BoundaryVerdictInput<'_>,
    lock: &FencedLockSpec,
    status: Option<&WriteBoundaryStatus>,
) -> BoundaryFencing {
    let mut evidence = transactions::with_limit(facts.spec, facts.evidence).into_owned();
    let mut gaps = Vec::new();
    if let Evidence::Seen(seen) = &mut evidence {
        let findings = &mut seen.findings;
        let open = findings
            .limits()
            .map(|(limit, _)| limit)
            .filter(|limit| admits_stale_writes(*limit));
        gaps.extend(open.map(|limit| format!("{limit}: {}", boundary::detail(findings, limit))));
        // With these limits, there is no guard, or no sign that any worker uses it.
        findings.retain(|finding| {
            matches!(
                finding.limit_name(),
                None | Some(LimitName::CannotEnforce | LimitName::NoClaimSeen)
            )
        });
    }

    gaps.extend(coverage::catch_all(facts.spec).map(|pattern| {
        format!(
            "the pattern {:?} in spec.harmlessWrites matches everything",
            shorten(pattern, 80)
        )
    }));

    let guard = boundary::evaluate_evidence(&BoundaryVerdictInput {
        evidence: &evidence,
        ..*facts
    });
    let guard = boundary::for_epoch_source(guard, lock, facts.spec, status);

    let may_still_refuse = lacks_only_proof(guard.reason)
        && guard.verdict == BoundaryVerdict::Unproven
        && !facts.spec.observes()
        && status.is_some_and(|status| status.fence.is_some());

    BoundaryFencing {
        is_declared: facts.spec.refuses_by().is_some() && guard.verdict != BoundaryVerdict::Invalid,
        guard,
        gaps,
        may_still_refuse,
    }
}

/// Whether a boundary with this reason has no current proof, although its guard is not known to be broken.
fn lacks_only_proof(reason: Reason) -> bool {
    matches!(
        reason,
        Reason::ProofPending
            | Reason::ProofExpired
            | Reason::ProofVoid
            | Reason::Inconclusive
            | Reason::Draining
            | Reason::BypassFound
            | Reason::PlaceholderFound
    )
}

/// A lock's boundaries, grouped by what they contribute to its fencing.
struct BoundaryGroups {
    /// The boundaries with a current proof, each with its verdict without the limits that only leave gaps.
    guarded: Vec<RequiredBoundary>,
    /// The reason and message of each boundary that has no current proof.
    unguarded: Vec<(Reason, String)>,
    /// The message of each receiver that is declared to refuse former owners itself.
    declared: Vec<String>,
    /// The stale writes that pass the guarded boundaries in ordinary operation.
    gaps: Vec<String>,
    /// Whether there are boundaries, and each one without a current proof may still refuse former owners.
    may_all_refuse: bool,
}

/// Groups the lock's boundaries by the result of `fencing` for each.
fn group_boundaries(
    facts: &LockVerdictInput<'_>,
    fencing: impl Fn(&str) -> Option<BoundaryFencing>,
) -> BoundaryGroups {
    let mut guarded = Vec::new();
    let mut unguarded = Vec::new();
    let mut declared = Vec::new();
    let mut gaps = Vec::new();
    let mut may_all_refuse = !facts.boundaries.is_empty();

    for required in facts.boundaries {
        let at = |text: &str| format!("write boundary {:?}: {text}", required.name);
        match (&required.found, fencing(&required.name)) {
            (BoundaryLookup::Present(present), Some(found)) if found.guard.proven_at.is_some() => {
                gaps.extend(found.gaps.iter().map(|gap| at(gap)));
                let present = PresentBoundary {
                    judgement: found.guard,
                    ..present.clone()
                };
                guarded.push(RequiredBoundary {
                    found: BoundaryLookup::Present(present),
                    ..required.clone()
                });
            }
            (BoundaryLookup::Present(_), Some(found)) if found.is_declared => {
                may_all_refuse = false;
                declared.push(at(&found.guard.message));
            }
            (BoundaryLookup::Present(_), Some(found)) => {
                may_all_refuse &= found.may_still_refuse;
                let reason = if found.guard.reason == Reason::RiskAccepted {
                    Reason::CannotEnforce
                } else {
                    found.guard.reason
                };
                unguarded.push((reason, at(&found.guard.message)));
            }
            _ => {
                may_all_refuse = false;
                unguarded.push((
                    Reason::BoundaryMissing,
                    at("it is missing or cannot be read"),
                ));
            }
        }
    }

    BoundaryGroups {
        guarded,
        unguarded,
        declared,
        gaps,
        may_all_refuse,
    }
}

/// Evaluates a lock. `fencing` returns the result of [`boundary()`] for each of its boundaries that is present.
pub fn evaluate(
    facts: &LockVerdictInput<'_>,
    fencing: impl Fn(&str) -> Option<BoundaryFencing>,
) -> Fencing {
    let BoundaryGroups {
        guarded,
        unguarded,
        declared,
        mut gaps,
        may_all_refuse,
    } = group_boundaries(facts, fencing);

    if guarded.is_empty() {
        let first = unguarded.into_iter().next();
        let (reason, message) = first.unwrap_or_else(|| without_guard(facts, &declared));
        if !may_all_refuse {
            return Fencing::no(reason, message);
        }

        return Fencing {
            may_still_refuse: true,
            ..Fencing::no(reason, format!("{MAY_STILL_REFUSE}: {message}"))
        };
    }

    // A fault of the lock itself, such as an unordered token or a rollback, defeats every guard.
    let own = lock::evaluate(&LockVerdictInput {
        class: LockClass::CorrectnessCritical,
        boundaries: &guarded,
        ..*facts
    });
    if own.reason == Reason::ContractTooWeak {
        gaps.push(own.message);
    } else if own.verdict < Verdict::RiskAccepted {
        return Fencing::no(own.reason, own.message);
    }

    gaps.extend(unguarded.into_iter().map(|(_, message)| message));
    let (fenced, reason, message) = match (summarize(&gaps), summarize(&declared)) {
        (Some(gaps), _) => (Fenced::Partly, Reason::PartlyFenced, gaps),
        (None, Some(declared)) => (Fenced::Partly, Reason::ReceiverNotTested, declared),
        (None, None) => (
            Fenced::Yes,
            Reason::AllBoundariesProven,
            "every write boundary is proven, and no limit admits stale writes in ordinary operation".into(),
        ),
    };

    Fencing {
        fenced,
        reason,
        message,
        until: own.until,
        may_still_refuse: false,
    }
}

/// The reason and message for a lock that has no boundaries but the `declared` receivers.
fn without_guard(facts: &LockVerdictInput<'_>, declared: &[String]) -> (Reason, String) {
    // A fault of the lock itself defeats a receiver's check too.
    let own = lock::evaluate(facts);
    let fault = (own.verdict == Verdict::Invalid)
        .then_some((own.reason, own.message))
        .or_else(|| Some((Reason::TokenNotOrdered, lock::token_problem(facts)?)))
        .or_else(|| {
            facts
                .went_back
                .map(|(reason, message)| (reason, message.to_owned()))
        });

    match (summarize(declared), fault) {
        (Some(_), Some(fault)) => fault,
        (Some(declared), None) => (Reason::ReceiverNotTested, declared),
        (None, _) if facts.class == LockClass::EfficiencyOnly => (
            Reason::NotRequired,
            "an EfficiencyOnly lock needs no fence".to_owned(),
        ),
        (None, _) => (
            Reason::NoBoundaryRegistered,
            "no write boundary is registered".to_owned(),
        ),
    }
}

/// The first message, and the number of the others.
fn summarize(messages: &[String]) -> Option<String> {
    let (first, others) = messages.split_first()?;
    Some(format!("{}{}", shorten(first, 480), and_more(others.len())))
}

#[cfg(test)]
mod tests;

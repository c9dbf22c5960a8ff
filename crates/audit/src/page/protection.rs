//! Condenses a lock's verdict, and whether it is fenced, into the one word on its badge. Performs no I/O.

use fencedlock_core::api::{BoundaryVerdict, Fenced, LockClass, Reason, Verdict};

use crate::assess::{assessment::EvaluatedLock, details::EvaluatedBoundary};

/// How well a lock's data is protected from a former owner, worst first. It is never better than the verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Protection {
    /// Concurrent owners would corrupt data, and no working guard prevents it.
    Unprotected,
    /// The boundaries may refuse a former owner, but there is no current proof.
    Unproven,
    /// No declaration says whether concurrent owners would corrupt data.
    Unclassified,
    /// Mode Observe is all that keeps the lock from a proof.
    OnTrial,
    /// No boundary is proven to refuse a former owner, and that is accepted.
    RiskAccepted,
    /// A boundary is proven to refuse a former owner, and the remaining risks are accepted.
    Partly,
    /// Every boundary is proven to refuse a former owner.
    Protected,
    /// The lock is efficiency-only.
    NotNeeded,
}

impl Protection {
    pub(super) const ALL: [Self; 8] = [
        Self::Unprotected,
        Self::Unproven,
        Self::Unclassified,
        Self::OnTrial,
        Self::RiskAccepted,
        Self::Partly,
        Self::Protected,
        Self::NotNeeded,
    ];

    /// Classifies a lock. `fenced` is `None` for manifests. A declaration without a class is treated as critical.
    pub(super) fn of(lock: &EvaluatedLock, fenced: Option<Fenced>) -> Self {
        if lock.class == Some(LockClass::EfficiencyOnly) {
            return Self::NotNeeded;
        }

        match (lock.judged.verdict, fenced) {
            (Verdict::NotRequired, _) => Self::NotNeeded,
            (
                Verdict::Unclassified | Verdict::Invalid | Verdict::Violated | Verdict::Unenforced,
                _,
            ) => Self::Unprotected,
            (Verdict::Unproven, _) if is_on_trial(lock) => Self::OnTrial,
            (Verdict::Enforced, None | Some(Fenced::Yes)) => Self::Protected,
            (Verdict::Enforced | Verdict::RiskAccepted, Some(Fenced::Yes | Fenced::Partly)) => {
                Self::Partly
            }
            (Verdict::RiskAccepted, _) => Self::RiskAccepted,
            (Verdict::Unproven | Verdict::Enforced, _) => Self::Unproven,
        }
    }

    pub(super) const fn label(self) -> &'static str {
        match self {
            Self::Unprotected => "Unprotected",
            Self::Unproven => "Unproven",
            Self::Unclassified => "Unclassified",
            Self::OnTrial => "On trial",
            Self::RiskAccepted => "Risk accepted",
            Self::Partly => "Partly protected",
            Self::Protected => "Protected",
            Self::NotNeeded => "Not needed",
        }
    }

    /// The value in a URL, and the CSS class that selects the colour and the shape.
    pub(super) const fn key(self) -> &'static str {
        match self {
            Self::Unprotected => "unprotected",
            Self::Unproven => "unproven",
            Self::Unclassified => "unclassified",
            Self::OnTrial => "trial",
            Self::RiskAccepted => "accepted",
            Self::Partly => "partly",
            Self::Protected => "protected",
            Self::NotNeeded => "unneeded",
        }
    }
}

/// Whether a reason is an ordinary step on the way to a proof, rather than a fault.
pub(super) fn is_expected(reason: Reason) -> bool {
    matches!(
        reason,
        Reason::Observing | Reason::ProofPending | Reason::Draining
    )
}

/// A verdict names only its first cause, so a trial at one boundary must not hide a fault at another.
fn is_on_trial(lock: &EvaluatedLock) -> bool {
    let has_no_fault = |boundary: &EvaluatedBoundary| {
        boundary.judged.is_ok_and(|(_, verdict, reason)| {
            matches!(
                verdict,
                BoundaryVerdict::Proven | BoundaryVerdict::RiskAccepted
            ) || is_expected(reason)
        })
    };
    lock.judged.reason == Reason::Observing && lock.boundaries.iter().all(has_no_fault)
}

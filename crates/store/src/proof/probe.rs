//! The probes of a proof and their required outcomes, defined by [`requirement`].

use std::fmt;

use fencedlock_core::{
    api::{Contract, LimitName, ProbeOutcome, ProbeResult, WritesPerEpoch},
    util::text::shorten,
};

/// One test of a guard's behaviour within a proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Probe {
    /// A write by the active owner is accepted and read back.
    CurrentAccepted,
    /// The previous epoch is refused, even with its own holder.
    StaleRefused,
    /// A repeated write under the same epoch is handled as `writesPerEpoch` declares.
    RepeatFollowsContract,
    /// After the fence has moved, the new owner's write is accepted.
    NextAccepted,
    /// A stale write is refused even where the new owner has not written.
    UntouchedRefused,
    /// An epoch many terms old is refused.
    AncientRefused,
    /// A missing or malformed claim is refused.
    MissingClaimRefused,
    /// An epoch far above the fence is refused, and the owner is not locked out.
    EnormousRefused,
    /// When the lock has no owner, every claim is refused.
    NobodyRefused,
    /// Epochs are compared as numbers: 9 before 10, 99 before 100.
    DigitBoundaryOrdered,
    /// Another lock's claim is refused, as is the current epoch with the wrong holder.
    ForeignClaimRefused,
    /// A stale write is refused even after the target was deleted.
    RecreatedRefused,
    /// A stale write in flight during an activation either finishes before the activation commits or is
    /// refused.
    RaceRefused,
    /// A connection that was opened before the activation is refused after it.
    HeldOpenRefused,
    /// After a transaction, the same connection carries no claim.
    CleanConnection,
}

impl Probe {
    /// Every probe, in the order in which they are shown.
    pub const ALL: [Self; 15] = [
        Self::CurrentAccepted,
        Self::StaleRefused,
        Self::RepeatFollowsContract,
        Self::NextAccepted,
        Self::UntouchedRefused,
        Self::AncientRefused,
        Self::MissingClaimRefused,
        Self::EnormousRefused,
        Self::NobodyRefused,
        Self::DigitBoundaryOrdered,
        Self::ForeignClaimRefused,
        Self::RecreatedRefused,
        Self::RaceRefused,
        Self::HeldOpenRefused,
        Self::CleanConnection,
    ];
}

impl fmt::Display for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The form in which a write carries its epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ClaimForm {
    /// Free text that can be malformed, such as a setting or an annotation.
    Text,
    /// A numeric parameter.
    Number,
    /// No epoch: the receiver identifies the caller.
    Identity,
}

/// The set of writes that a guard checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum GuardScope {
    /// All writes.
    Everything,
    /// All writes except creation: a policy that selects objects by label does not match an unlabelled one.
    WhatIsThere,
    /// All writes including creation, because a missing target is matched by name.
    WhatIsNamed,
    /// Only the declared statement. Finding other writes and deletions is left to the audit.
    ItsStatement,
}

/// The properties of a guard that determine the required probe outcomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Profile {
    /// The contract to prove.
    pub contract: Contract,
    /// The number of writes that an owner may make under one epoch.
    pub writes: WritesPerEpoch,
    /// The form in which a write carries its epoch.
    pub claim: ClaimForm,
    /// Whether a write names its holder, or the receiver knows it.
    pub names_holder: bool,
    /// Whether a claim can remain on a connection that another client reuses.
    pub stays_on_connection: bool,
    /// The set of writes that the guard checks.
    pub judges: GuardScope,
}

/// The required outcome of a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeRequirement {
    /// The probe must pass.
    MustPass,
    /// If the probe's write is wrongly accepted, the result is this limit, which a risk acceptance can cover.
    PassOrLimit(LimitName),
    /// The guard cannot pass the probe by design. The result is this limit, which a risk acceptance can
    /// cover.
    Limit(LimitName),
    /// The probe does not apply, for the given reason.
    NotApplicable(&'static str),
}

/// Returns the required outcome of a probe (docs/development/design.md, Proofs). Defined for every probe and profile.
pub const fn requirement(probe: Probe, profile: &Profile) -> ProbeRequirement {
    let after_acceptance = matches!(profile.contract, Contract::AfterAcceptance);
    match (probe, profile.claim) {
        (Probe::UntouchedRefused, _) if after_acceptance => ProbeRequirement::NotApplicable(
            "under AfterAcceptance a receiver learns of a new owner from its first write",
        ),
        (Probe::NobodyRefused, _) if after_acceptance => {
            ProbeRequirement::PassOrLimit(LimitName::NobodyNotRefused)
        }
        (Probe::EnormousRefused, ClaimForm::Number) => {
            ProbeRequirement::PassOrLimit(LimitName::EpochNotBounded)
        }
        (Probe::EnormousRefused | Probe::DigitBoundaryOrdered, ClaimForm::Identity) => {
            ProbeRequirement::NotApplicable("a request carries no epoch that could be wrong")
        }
        (Probe::RecreatedRefused, _) if matches!(profile.judges, GuardScope::WhatIsThere) => {
            ProbeRequirement::Limit(LimitName::CreateNotFenced)
        }
        (Probe::ForeignClaimRefused, _) if !profile.names_holder => {
            ProbeRequirement::Limit(LimitName::EpochNotBoundToHolder)
        }
        (Probe::CleanConnection, _) if !profile.stays_on_connection => {
            ProbeRequirement::NotApplicable("a claim belongs to one request")
        }
        _ => ProbeRequirement::MustPass,
    }
}

/// The kind of a probe failure, which decides between `Violated` and `Unproven`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ProbeFailure {
    /// A write that must be refused was accepted.
    Accepted,
    /// A write that must be accepted was refused or lost.
    Refused,
}

/// The result of one probe. Variants are ordered by severity, and the worst of several results is kept.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// The probe does not apply, for the given reason.
    NotApplicable(String),
    /// Every response was as expected.
    Passed,
    /// The probe could not run, or a response was neither an acceptance nor the declared refusal.
    Inconclusive(String),
    /// A valid write was refused, or an invalid one was accepted.
    Failed(ProbeFailure, String),
}

impl Outcome {
    pub(super) const fn is_wrongly_accepted(&self) -> bool {
        matches!(self, Self::Failed(ProbeFailure::Accepted, _))
    }

    pub(super) fn result(&self, probe: Probe) -> ProbeResult {
        let (outcome, detail) = match self {
            Self::NotApplicable(reason) => (ProbeOutcome::NotApplicable, Some(reason)),
            Self::Passed => (ProbeOutcome::Passed, None),
            Self::Inconclusive(reason) => (ProbeOutcome::Inconclusive, Some(reason)),
            Self::Failed(_, reason) => (ProbeOutcome::Failed, Some(reason)),
        };

        ProbeResult {
            name: probe.to_string(),
            outcome,
            detail: detail.map(|reason| shorten(reason, MAX_DETAIL)),
        }
    }
}

/// Maximum length of a probe's detail in bytes, which keeps a status under 8 KiB.
const MAX_DETAIL: usize = 160;

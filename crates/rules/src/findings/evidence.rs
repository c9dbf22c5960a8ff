//! Inputs for a write boundary's verdict: its observed behaviour and the state of its lock.

use fencedlock_core::{
    api::{Contract, FencedLockSpec, FencedLockStatus, Reason, WriteBoundarySpec},
    epoch::{Epoch, recorded::OwnerRecord},
};
use k8s_openapi::jiff::Timestamp;

use crate::findings::finding::Findings;

/// The observed behaviour of a boundary.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Evidence {
    /// The operator has not tried to prove the boundary: it comes from a manifest or was just created.
    #[default]
    Unseen,
    /// This version has no backend for the boundary's type.
    NotImplemented,
    /// What the operator has found so far.
    Seen(Box<BoundaryEvidence>),
}

impl Evidence {
    pub fn seen(&self) -> Option<&BoundaryEvidence> {
        match self {
            Self::Seen(seen) => Some(seen),
            Self::Unseen | Self::NotImplemented => None,
        }
    }
}

/// The findings about a boundary, with the state of its guard and its proof.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BoundaryEvidence {
    pub findings: Findings,
    /// Whether the evidence comes from an attempt at a proof rather than only from a recorded status.
    pub examined: bool,
    /// Whether the guard is installed: a complete attempt at a proof found it unaltered, or the status says so.
    pub stands: bool,
    /// The last complete proof.
    pub proof: Option<ProofSummary>,
    /// The fence's epoch and holder. An empty holder admits no writer.
    pub fence: Option<(Epoch, String)>,
    /// Whether a target was found without a fence.
    pub is_unfenced: bool,
    /// The number of refused attempts by owners to take the fence since the last successful one.
    pub refused_takes: u64,
}

/// The number of consecutive refused attempts to take a fence at which they are reported. One is normal: an
/// owner that resumes late is refused once and releases the lock.
pub const REFUSED_TAKES_THRESHOLD: u64 = 3;

impl BoundaryEvidence {
    /// Whether the boundary keeps refusing owners that try to take its fence.
    pub const fn refuses_takes(&self) -> bool {
        self.refused_takes >= REFUSED_TAKES_THRESHOLD
    }

    /// Adds what other evidence holds against the guard: its findings, and its lack of a valid proof.
    pub fn worsen_by(&mut self, other: Self) {
        for finding in other.findings.iter() {
            if !self.findings.has(&finding.reason) {
                self.findings.push(finding.clone());
            }
        }

        if other
            .proof
            .as_ref()
            .is_none_or(|proof| proof.void.is_some())
        {
            self.proof = other.proof;
        }
    }
}

/// The reasons that a backend or a withdrawal may give for a missing proof, instead of `Inconclusive`.
pub const BACKEND_REASONS: [Reason; 11] = [
    Reason::RecoveryRequired,
    Reason::SideEffectNotAccepted,
    Reason::NotSupported,
    Reason::NotEnrolled,
    Reason::AccountShared,
    Reason::HolderPodUnknown,
    Reason::TokenNotBound,
    Reason::NotActivated,
    Reason::Draining,
    Reason::GuardNotInForce,
    Reason::OperatorUninstalled,
];

/// The parts of a complete proof that the verdict needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProofSummary {
    /// The time of the proof.
    pub at: Timestamp,
    /// The contract that was proven.
    pub contract: Contract,
    /// The cause, if the proof is void: the boundary, guard or server changed.
    pub void: Option<String>,
}

/// The state of a boundary's lock, reduced to the parts that the boundary's verdict needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LockState {
    /// There is no such lock.
    NotFound,
    /// The lock is outside Kubernetes, and its owners take the fence themselves.
    Taken,
    /// The lock exists, with or without an active grant.
    Found {
        /// Epoch and holder of the active grant. After a revocation the holder is empty, and the fence must
        /// admit no writer.
        active: Option<(Epoch, String)>,
        /// The highest epoch issued, set only while no grant or revocation is recorded.
        vacant: Option<Epoch>,
    },
}

impl LockState {
    /// Derives the state from the recorded grant or revocation and the highest epoch. While that record is
    /// pending, the lock is neither active nor vacant, so any fence agrees with it.
    pub fn of(recorded: Option<OwnerRecord<'_>>, epoch: Option<Epoch>) -> Self {
        let active = recorded.filter(|recorded| recorded.is_active());
        Self::Found {
            active: active.map(|active| (active.epoch(), active.holder().to_owned())),
            vacant: epoch.filter(|_| recorded.is_none()),
        }
    }

    /// Derives the lock's state for one of its boundaries.
    pub fn seen_from(
        boundary: &WriteBoundarySpec,
        lock: &FencedLockSpec,
        status: Option<&FencedLockStatus>,
    ) -> Self {
        if lock.is_taken_at(boundary) {
            Self::Taken
        } else {
            Self::by(status)
        }
    }

    /// Derives the state from the lock's status, which is `None` if the lock has none yet.
    pub fn by(status: Option<&FencedLockStatus>) -> Self {
        Self::of(
            status.and_then(FencedLockStatus::recorded),
            status.and_then(|status| status.epoch),
        )
    }

    /// Whether a fence disagrees with the lock: it differs from the active grant, or the lock is vacant and
    /// the fence still admits the owner of an earlier epoch. This happens if the receiver was restored, or
    /// an owner left before its activation there.
    pub fn is_missed_by(&self, fence: Option<&(Epoch, String)>) -> bool {
        match self {
            Self::NotFound | Self::Taken => false,
            Self::Found {
                active: Some(active),
                ..
            } => fence != Some(active),
            Self::Found { vacant, .. } => fence
                .zip(*vacant)
                .is_some_and(|((fence, holder), issued)| *fence < issued && !holder.is_empty()),
        }
    }
}

//! The released input and result of a lock's decision.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use fencedlock_core::{
    api::{FencedLock, FencedLockStatus, WriteBoundary},
    epoch::{
        Epoch, grant,
        grant::LeaseRead,
        mint::{Reservation, ReservationError, TrustedFence},
    },
};
use fencedlock_operator::{
    decide as internal,
    decide::{Freshness, RequiredRead, events::EventDraft},
};
use fencedlock_rules::{owner::PodRead, schema::FieldError};
use k8s_openapi::jiff::Timestamp;

use super::evidence::{ActivationState, Evidence};

/// A boundary that the lock lists or that refers to the lock.
#[derive(Clone, Debug)]
pub struct BoundaryEntry {
    /// The WriteBoundary's name.
    pub name: String,
    /// Whether `spec.writeBoundaries` lists it.
    pub listed: bool,
    /// The result of the lookup by name.
    pub state: BoundaryEntryState,
}

/// The result of a boundary lookup by name.
#[derive(Clone, Debug)]
pub enum BoundaryEntryState {
    /// No WriteBoundary has this name.
    Missing,
    /// A boundary of another lock.
    OtherLock(String),
    /// The read failed, with the error message.
    Unreadable(String),
    /// This version cannot parse the object as a WriteBoundary, with the error message.
    Malformed(String),
    /// The boundary exists and refers to this lock.
    Present {
        /// The object.
        object: Arc<WriteBoundary>,
        /// Schema violations in the spec.
        field_errors: Vec<FieldError>,
        /// Evidence of the boundary's behaviour.
        evidence: Evidence,
        /// Whether a backend can activate it.
        has_backend: bool,
    },
}

impl BoundaryEntry {
    fn to_internal(&self) -> internal::BoundaryEntry {
        use internal::BoundaryEntryState as Internal;
        let state = match self.state.clone() {
            BoundaryEntryState::Missing => Internal::Missing,
            BoundaryEntryState::OtherLock(lock) => Internal::OtherLock(lock),
            BoundaryEntryState::Unreadable(error) => Internal::Unreadable(error),
            BoundaryEntryState::Malformed(error) => Internal::Malformed(error),
            BoundaryEntryState::Present {
                object,
                field_errors,
                evidence,
                has_backend,
            } => Internal::Present {
                object: Arc::new(Arc::unwrap_or_clone(object).into()),
                field_errors,
                evidence: evidence.to_internal(),
                has_backend,
            },
        };
        internal::BoundaryEntry {
            name: self.name.clone(),
            listed: self.listed,
            state,
        }
    }
}

/// The reason why a boundary's fence is unknown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnreadFence {
    /// The read is in progress.
    UnderWay,
    /// The read failed, with the error message.
    Failed(String),
}

impl UnreadFence {
    fn to_internal(&self) -> internal::UnreadFence {
        match self {
            Self::UnderWay => internal::UnreadFence::UnderWay,
            Self::Failed(cause) => internal::UnreadFence::Failed(cause.clone()),
        }
    }
}

/// The observed state of one lock and its related objects.
#[derive(Clone, Debug)]
pub struct LockSnapshot {
    /// The lock.
    pub lock: Arc<FencedLock>,
    /// Schema violations in the spec.
    pub field_errors: Vec<FieldError>,
    /// The name of an older FencedLock that declares the same Lease. Only the oldest one gets grants.
    pub older: Option<String>,
    /// The Lease.
    pub lease: LeaseRead,
    /// The owner's pod.
    pub pod: PodRead,
    /// The uids of the pods that exist in the owners' namespace, or `None` if they were not listed.
    pub living: Option<BTreeSet<String>>,
    /// The lock's boundaries, starting with those in `spec.writeBoundaries`.
    pub boundaries: Vec<BoundaryEntry>,
    /// The error message, if the boundaries could not be listed.
    pub boundaries_unread: Option<String>,
    /// The block of epochs that is reserved for the lock's name (docs/development/design.md, Epochs).
    pub reservation: Result<Option<Reservation>, ReservationError>,
    /// The highest `status.epoch` that this process has seen for the lock's uid. If the status now shows a
    /// lower one, the cluster was restored.
    pub remembered: Option<Epoch>,
    /// The fences behind guards that the operator installed or proved. The next epoch must exceed them.
    pub fences: Vec<TrustedFence>,
    /// Boundaries whose fences are not known, by their names.
    pub unreadable_fences: BTreeMap<String, UnreadFence>,
    /// The activation state of the recorded grant, by boundary name.
    pub activations: BTreeMap<String, ActivationState>,
    /// Whether the lock, the Lease and the reservation were read without the cache.
    pub freshness: Freshness,
    /// Whether the boundaries were listed without the cache.
    pub boundaries_fresh: bool,
    /// Whether the fences were read.
    pub fences_read: bool,
    /// The time of the observation.
    pub now: Timestamp,
}

impl LockSnapshot {
    /// Whether an activation of the recorded grant found a fence that had already moved past it.
    pub fn is_superseded(&self) -> bool {
        self.activations
            .values()
            .any(|a| matches!(a, ActivationState::Superseded(_)))
    }
}

/// The next status and follow-up actions for one lock.
#[derive(Clone, Debug)]
pub struct LockDecision {
    /// The next status.
    pub status: FencedLockStatus,
    /// The decision on the epoch and the grant.
    pub grant: grant::GrantDecision,
    /// A reservation that has to be written before the status is.
    pub reserve: Option<Reservation>,
    /// Boundaries that have to be activated once the status, with its grant, is recorded.
    pub activate: Vec<String>,
    /// Events to publish after the status is written.
    pub announcements: Vec<EventDraft>,
    /// The time at which this decision expires even if no input changes.
    pub until: Option<Timestamp>,
    /// The read that is required before this decision may be applied.
    pub needs: Option<RequiredRead>,
}

/// Evaluates one lock and computes its next status and follow-up actions.
pub fn decide(observed: &LockSnapshot) -> LockDecision {
    let activations = observed
        .activations
        .iter()
        .map(|(name, state)| (name.clone(), state.to_internal()));
    let unread = observed
        .unreadable_fences
        .iter()
        .map(|(name, unread)| (name.clone(), unread.to_internal()));

    let observed = internal::LockSnapshot {
        lock: observed.lock.clone(),
        field_errors: observed.field_errors.clone(),
        older: observed.older.clone(),
        lease: observed.lease.clone(),
        pod: observed.pod.clone(),
        // The released type has only a message, which has always been reported as a refusal.
        is_list_refused: true,
        living: observed.living.clone(),
        boundaries: observed
            .boundaries
            .iter()
            .map(BoundaryEntry::to_internal)
            .collect(),
        boundaries_unread: observed.boundaries_unread.clone(),
        reservation: observed.reservation.clone(),
        remembered: observed.remembered,
        fences: observed.fences.clone(),
        untrusted_fences: Vec::new(),
        unreadable_fences: unread.collect(),
        activations: activations.collect(),
        freshness: observed.freshness,
        boundaries_fresh: observed.boundaries_fresh,
        fences_read: observed.fences_read,
        now: observed.now,
    };

    let internal::LockDecision {
        status,
        grant,
        reserve,
        activate,
        announcements,
        until,
        needs,
        ..
    } = internal::decide(&observed, &internal::LockContext::default());

    LockDecision {
        status,
        grant,
        reserve,
        activate,
        announcements,
        until,
        needs,
    }
}

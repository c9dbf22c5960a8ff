//! The inputs to a decision about a lock.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use fencedlock_core::{
    api::{FencedLock, Problem, WriteBoundary, WriteBoundarySpec},
    epoch::{
        Epoch, Holder,
        grant::LeaseRead,
        mint::{Reservation, ReservationError, TrustedFence},
        term::LeaseView,
    },
};
use fencedlock_rules::{
    conditions::ActivationState,
    findings::evidence::Evidence,
    spec::schema::FieldError,
    verdict::{lock::UnreadBoundaries, owner::PodRead},
};
use k8s_openapi::jiff::Timestamp;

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

impl BoundaryEntry {
    /// The boundary's spec, if it exists and refers to this lock.
    pub(crate) fn spec(&self) -> Option<&WriteBoundarySpec> {
        let BoundaryEntryState::Present { object, .. } = &self.state else {
            return None;
        };
        Some(&object.spec)
    }

    /// The boundary's name, object and evidence, if it exists and refers to this lock.
    pub(crate) fn present(&self) -> Option<(&str, &WriteBoundary, &Evidence)> {
        let BoundaryEntryState::Present {
            object, evidence, ..
        } = &self.state
        else {
            return None;
        };
        Some((&self.name, object, evidence))
    }

    /// The name of the ServiceAccount whose writes the boundary fences, if it has that type.
    pub(crate) fn fenced_account(&self) -> Option<&str> {
        self.spec()?.fenced_account()
    }
}

/// The result of a boundary lookup by name.
#[derive(Clone, Debug)]
pub enum BoundaryEntryState {
    /// No WriteBoundary has this name.
    Missing,
    /// A boundary of another lock.
    OtherLock(String),
    /// The read failed.
    Unreadable(UnreadBoundaries),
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

impl BoundaryEntryState {
    /// The error, if the boundary may exist but its spec is unknown.
    pub(super) fn read_error(&self) -> Option<String> {
        match self {
            Self::Unreadable(cause) => Some(cause.to_string()),
            Self::Malformed(cause) => Some(cause.clone()),
            Self::Missing | Self::OtherLock(_) | Self::Present { .. } => None,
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
    /// Like `Failed`, because of a mistake in the store's set-up.
    Misconfigured(String),
}

impl UnreadFence {
    pub(super) fn cause(&self) -> &str {
        match self {
            Self::UnderWay => "no response yet",
            Self::Failed(cause) | Self::Misconfigured(cause) => cause,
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
    /// The uids of the pods that exist in the workers' namespace, or `None` if they were not listed.
    pub living: Option<BTreeSet<String>>,
    /// The lock's boundaries, starting with those in `spec.writeBoundaries`.
    pub boundaries: Vec<BoundaryEntry>,
    /// The error, if the boundaries could not be listed.
    pub boundaries_unread: Option<UnreadBoundaries>,
    /// The block of epochs that is reserved for the lock's name (docs/development/design.md, Epochs).
    pub reservation: Result<Option<Reservation>, ReservationError>,
    /// The highest `status.epoch` that this process has seen for the lock's uid. If the status now shows a
    /// lower one, the cluster was restored.
    pub remembered: Option<Epoch>,
    /// The fences behind guards that the operator installed or proved. The next epoch must exceed them.
    pub fences: Vec<TrustedFence>,
    /// The fences behind other guards. They show only whether an activation is worth repeating.
    pub untrusted_fences: Vec<TrustedFence>,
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

/// The inputs to a decision that cost no request. They are read from memory directly before each decision.
#[derive(Clone, Debug, Default)]
pub struct LockContext {
    /// Whether the Lease was not renewed for longer than it lasts.
    pub has_lapsed: bool,
    /// The last renewal in the recorded grant's term, if that term was seen to end.
    pub last_renewal: Option<Timestamp>,
    /// The problems that the lock's boundaries report.
    pub boundary_problems: Vec<Problem>,
    /// The names of the lock's present and recorded boundaries that have `deletionPolicy: Open`.
    pub opened_on_deletion: BTreeSet<String>,
    /// Whether discovery last found neither the lock's Lease nor a workload. `None` before it has looked.
    pub is_unused: Option<bool>,
}

/// The source of a decision's inputs: the cache or the API server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Freshness {
    /// Any input may come from the watch caches.
    Cached,
    /// The Lease and the reservation were read from the API server; the lock may be stale. That is enough to
    /// mint: the status write succeeds only if the lock is unchanged, which implies that it was current when
    /// the Lease was read.
    LeaseRead,
    /// The lock was also read from the API server, before the Lease.
    AllRead,
}

impl LockSnapshot {
    /// Whether an activation of the recorded grant found a fence that had already moved past it.
    pub fn is_superseded(&self) -> bool {
        self.activations
            .values()
            .any(|a| matches!(a, ActivationState::Superseded(_)))
    }
}

pub(super) fn lease(observed: &LockSnapshot) -> Option<&LeaseView> {
    match &observed.lease {
        LeaseRead::Found(lease) => Some(lease),
        _ => None,
    }
}

/// The Lease's holder, if it has one with a valid name.
pub fn holder(lease: &LeaseRead) -> Option<&Holder> {
    match lease {
        LeaseRead::Found(lease) => lease.holder.as_ref().ok().and_then(Option::as_ref),
        _ => None,
    }
}

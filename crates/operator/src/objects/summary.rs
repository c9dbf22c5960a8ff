//! Uncompressed summaries for queries over all cached objects: metrics, and finding the locks that list a
//! boundary.

use std::{fmt::Debug, time::Instant};

use fencedlock_audit::inventory::Declarations;
use fencedlock_core::api::{
    BoundaryType, BoundaryVerdict, DeletionPolicy, Fenced, FencedLock, LockClass, OwnerGrant,
    Verdict, WriteBoundary,
    conditions::{boundary as on_boundary, is_false},
};
use fencedlock_core::epoch::Holder;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;

use super::{
    fingerprint::fingerprint,
    protection::{BoundaryTimes, Protection},
};

/// An object that has a summary.
pub(crate) trait Summarise: Sized {
    /// The fields that the cache keeps uncompressed.
    type Summary: Debug;
    /// Summarises an object. `object` is `None` for a malformed one.
    fn summary(object: Option<&Self>) -> Self::Summary;
    /// Keeps what a summary remembers of the object's previous version.
    fn inherit(_summary: &mut Self::Summary, _previous: &Self::Summary) {}
}

/// The fields of a lock that the cache keeps uncompressed.
#[derive(Debug)]
pub(crate) struct LockSummary {
    /// The lock's class, or `None` if it is malformed.
    pub(crate) class: Option<LockClass>,
    pub(crate) verdict: Option<Verdict>,
    pub(crate) fenced: Option<Fenced>,
    pub(crate) grant: Option<OwnerGrant>,
    pub(crate) valid_until: Option<Timestamp>,
    pub(crate) protection: Protection,
    /// Whether the coordinator is a Lease.
    pub(crate) has_lease: bool,
    /// Whether the status has `unusedSince`.
    pub(crate) is_unused: bool,
    pub(crate) named_workloads: Option<Box<NamedWorkloads>>,
    /// A 64-bit Bloom filter of the names in `spec.writeBoundaries`.
    boundary_filter: u64,
    /// The fingerprint of the grant's holder, if there is a grant.
    holder: Option<u64>,
}

/// The workloads in a lock's annotation, with the Lease or the lock service that it declares for them.
#[derive(Debug)]
pub(crate) struct NamedWorkloads {
    pub(crate) workloads: Box<str>,
    pub(crate) lease: Option<Box<str>>,
    pub(crate) system: Option<Box<str>>,
}

impl NamedWorkloads {
    fn of(lock: &FencedLock) -> Option<Box<Self>> {
        let lease = lock.spec.coordinator.lease.as_ref();
        let external = lock.spec.coordinator.external.as_ref();
        Some(Box::new(Self {
            workloads: lock
                .annotations()
                .get(Declarations::ANNOTATION)?
                .as_str()
                .into(),
            lease: lease.map(|lease| lease.name.as_str().into()),
            system: external.map(|external| external.system.as_str().into()),
        }))
    }
}

impl LockSummary {
    /// Whether the lock's grant is for this holder. `None` if it has no grant.
    pub(crate) fn is_granted_to(&self, holder: &Holder) -> Option<bool> {
        self.holder.map(|granted| granted == fingerprint(holder))
    }

    /// Whether the lock may list a boundary of this name. Two names can share a bit.
    pub(crate) const fn may_list(&self, boundary: NameBit) -> bool {
        self.boundary_filter & boundary.0 != 0
    }
}

/// A name hashed to one of 64 bits.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NameBit(u64);

impl NameBit {
    pub(crate) fn new(name: &str) -> Self {
        Self(1 << (fingerprint(name) % 64))
    }
}

impl Summarise for FencedLock {
    type Summary = LockSummary;

    fn summary(lock: Option<&Self>) -> LockSummary {
        let status = lock.and_then(|lock| lock.status.as_ref());
        let problems = status.map_or(&[][..], |status| &status.problems);
        let listed = lock.iter().flat_map(|lock| &lock.spec.write_boundaries);

        LockSummary {
            class: lock.map(|lock| lock.spec.class),
            verdict: status.and_then(|status| status.verdict),
            fenced: status.and_then(|status| status.fenced),
            grant: status
                .and_then(|status| status.owner.as_ref())
                .map(|owner| owner.grant),
            valid_until: status.and_then(|status| Some(status.valid_until.as_ref()?.0)),
            protection: Protection::new(lock, problems),
            has_lease: lock.is_some_and(|lock| lock.spec.coordinator.lease.is_some()),
            is_unused: status.is_some_and(|status| status.unused_since.is_some()),
            named_workloads: lock.and_then(NamedWorkloads::of),
            holder: status
                .and_then(|status| status.grant.as_ref())
                .map(|grant| fingerprint(&grant.holder)),
            boundary_filter: listed.fold(0, |bits, name| bits | NameBit::new(name).0),
        }
    }

    fn inherit(summary: &mut LockSummary, previous: &LockSummary) {
        summary
            .protection
            .inherit(&previous.protection, Instant::now());
    }
}

/// The fields of a boundary that the cache keeps uncompressed.
#[derive(Debug)]
pub(crate) struct BoundarySummary {
    /// The boundary's type, or `None` if it is malformed.
    pub(crate) type_: Option<BoundaryType>,
    pub(crate) verdict: Option<BoundaryVerdict>,
    pub(crate) is_unreachable: bool,
    pub(crate) deletion_policy: Option<DeletionPolicy>,
    /// `None` for a boundary that has none of these times.
    pub(crate) times: Option<Box<BoundaryTimes>>,
}

impl Summarise for WriteBoundary {
    type Summary = BoundarySummary;

    fn summary(boundary: Option<&Self>) -> BoundarySummary {
        BoundarySummary {
            type_: boundary.map(|boundary| boundary.spec.type_),
            verdict: boundary.and_then(|boundary| boundary.status.as_ref()?.verdict),
            is_unreachable: boundary
                .and_then(|boundary| boundary.status.as_ref())
                .is_some_and(|status| is_false(&status.conditions, on_boundary::REACHABLE)),
            deletion_policy: boundary.and_then(|boundary| boundary.spec.deletion_policy),
            times: boundary.and_then(BoundaryTimes::of).map(Box::new),
        }
    }
}

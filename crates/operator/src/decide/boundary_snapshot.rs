//! The inputs to a decision about a boundary.

use std::sync::Arc;

use fencedlock_core::{
    api::{self, Drill, FencedLock, WriteBoundary, conditions::ConditionDraft},
    epoch::Epoch,
};
use fencedlock_rules::{
    conditions::health::StoreHealth,
    findings::evidence::{Evidence, LockState},
    spec::schema::FieldError,
};
use fencedlock_store::Examination;
use k8s_openapi::jiff::Timestamp;

/// The epoch and holder of a fence as last read or set. `None` means that the boundary has no fence.
pub(crate) type KnownFence = Option<(Epoch, String)>;

/// Results of a proof that are reported once. They are kept until a reconcile has recorded the status.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct UnreportedResults {
    /// The number of newly refused writes.
    pub(crate) refused: u64,
    /// The fence that was read, or `None` if there is no new reading.
    pub(crate) fence: Option<KnownFence>,
    /// The reason why the previous proof is void.
    pub(crate) void: Option<String>,
}

/// The inputs to a decision about a boundary.
#[derive(Clone, Debug)]
pub(crate) struct BoundarySnapshot<'a> {
    /// The boundary.
    pub boundary: &'a WriteBoundary,
    /// The boundary's lock, if it exists and is readable.
    pub lock: Option<&'a FencedLock>,
    /// The lock's state, as input to the verdict.
    pub(crate) lock_state: LockState,
    /// Schema violations in the spec.
    pub(crate) field_errors: Vec<FieldError>,
    /// Evidence of the boundary's behaviour.
    pub evidence: Evidence,
    /// What is remembered about the store's standbys and promotions.
    pub replication: Option<api::ReplicationStatus>,
    /// The result of this process's coverage check.
    pub coverage: Option<api::Coverage>,

    /// Whether this process has activated the boundary's current generation for the lock's recorded owner.
    pub(crate) is_activated: bool,
    /// The fence that this process last read or set.
    pub fence: Option<KnownFence>,
    /// The fences per key, if the boundary's database is known to issue the lock's epochs.
    pub keys: Option<api::KeyFences>,
    /// The last reading of the guard's refused-write counter, unless the status has a later one.
    pub(crate) counter: Option<u64>,
    /// Whether the store answers, and whether the operator can terminate a stalled owner there.
    pub(crate) health: StoreHealth,
    /// Results of proofs that have not been reported yet.
    pub(crate) unreported: UnreportedResults,
    /// The writes counted in mode Observe that mode Enforce would have refused.
    pub would_refuse: Option<api::Observed>,
    /// The current proof.
    pub proof: Option<api::Proof>,
    /// The last drill.
    pub drill: Option<Drill>,
    /// The report of the last attempt at a proof.
    pub last: Option<Arc<Examination>>,
    /// The start of the last attempt that ended, with or without a report.
    pub(crate) checked_at: Option<Timestamp>,

    /// The `Reconciled` condition, from the ledger of a receiver that cannot refuse writes.
    pub reconciled: Option<ConditionDraft>,
    /// The time of the decision.
    pub now: Timestamp,
}

#[cfg(test)]
impl<'a> BoundarySnapshot<'a> {
    /// What a process knows before any job has ended.
    pub(super) fn without_results(
        boundary: &'a WriteBoundary,
        lock: Option<&'a FencedLock>,
    ) -> Self {
        Self {
            boundary,
            lock,
            lock_state: LockState::by(lock.and_then(|lock| lock.status.as_ref())),
            field_errors: Vec::new(),
            evidence: Evidence::Unseen,
            replication: None,
            coverage: None,

            is_activated: false,
            fence: None,
            keys: None,
            counter: None,
            health: StoreHealth::default(),
            unreported: UnreportedResults::default(),
            would_refuse: None,
            proof: None,
            drill: None,
            last: None,
            checked_at: None,

            reconciled: None,
            now: Timestamp::UNIX_EPOCH,
        }
    }
}

//! The [`Backend`] trait, which each type of boundary implements.

use std::{
    fmt,
    sync::Arc,
    time::{Duration, Instant},
};

use fencedlock_core::{
    api::{FencedLock, Ledger, Problem, Reason, WriteBoundary},
    epoch::{Epoch, EpochFloor},
};
use fencedlock_rules::{SetupFault, conditions::ledger::Counts};
use futures::future::BoxFuture;

use super::{
    cluster_diagnosis::{ClusterDiagnosis, DiagnosisRequest},
    error::StoreError,
    fence::{Fence, Owner},
    operator_login::LastLogin,
    permissions::PermissionReader,
    proof::examination::{Examination, ExamineError},
    replication::Replication,
    terminations::Terminated,
    timers::Timers,
};
use crate::fence::Activation;

/// The result of reading a boundary's fence.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Observation {
    /// The fence, `None` when there is none yet.
    pub fence: Option<Fence>,
    /// Whether the operator installed or proved the fence's guard. Only trusted fences affect the next epoch.
    pub trusted: bool,
}

/// The parameters of a proof attempt.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub struct ExamineRequest {
    /// Whether to reinstall an altered guard. Initially false, so that the finding is reported before the
    /// repair.
    pub repair: bool,
    /// Whether the guard is known to have been installed before. If so, a missing guard was removed.
    pub is_known: bool,
    /// Whether the fence was activated under the current spec, in which case the store must match that spec.
    pub is_activated: bool,
    /// The owner that the boundary must admit: that of the active grant, or one without a holder after a
    /// revocation.
    pub owner: Option<Owner>,
    /// The owner whose term was revoked. Its account's permissions are checked like an owner's, because its
    /// process may still be running.
    pub revoked: Option<Owner>,
    /// The namespace of the owners' pods, if it differs from the boundary's.
    pub pods_in: Option<String>,
    /// The party that moves the fence.
    pub moved_by: MovedBy,
    /// Whether a command waits for the result, and needs the fence even if the proof ends early.
    pub is_drill: bool,
}

/// The party that moves a boundary's fence.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MovedBy {
    /// The lock is missing or unreadable. Permission to move the fence stays unchanged.
    #[default]
    Unknown,
    /// Only the operator: the lock has a Lease.
    Operator,
    /// The owners of a lock outside Kubernetes take the fence themselves.
    Owners {
        /// `spec.epochFloor`, which the operator propagates to the boundary.
        floor: EpochFloor,
        /// The highest epoch that was seen at any boundary of the lock.
        newest: Option<Epoch>,
    },
}

impl MovedBy {
    /// The epoch floor, if owners move the fence.
    pub const fn floor(self) -> Option<EpochFloor> {
        match self {
            Self::Owners { floor, .. } => Some(floor),
            Self::Unknown | Self::Operator => None,
        }
    }

    /// The epoch that the boundary should have reached, if owners move the fence.
    pub fn newest(self) -> Option<Epoch> {
        match self {
            Self::Owners { floor, newest } => newest.max(Epoch::new(floor).ok()),
            Self::Unknown | Self::Operator => None,
        }
    }
}

/// The progress of an activation that can take several calls.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Handover {
    /// The activation has ended, or is blocked.
    Finished(Activation),
    /// Former owners are refused, but their earlier requests may still be in flight. Call again shortly.
    Draining(String),
    /// The owner cannot be admitted. Contains a condition's reason and message.
    HeldBack(Reason, String),
    /// The activation cannot provide the contract. It continues once no status claims that it does.
    WithdrawContract(String),
}

/// The result of [`Backend::recover`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovery {
    /// No earlier claim is valid, and no earlier epoch will be issued again.
    Done,
    /// The installed guard offers no way to do that, so only `fencedlock recover` can.
    Unsupported,
}

/// A change that a backend detects between proof attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// The guard was changed.
    Guard,
    /// A target has no fence.
    Unfenced,
    /// Whether the guard locks a controller out. Until the first such report, the boundary's status stands.
    LockedOut(bool),
}

/// Callback for changes that a backend detects.
pub type ChangeCallback = Arc<dyn Fn(Change) + Send + Sync>;

/// The fence of a SQL guard, as a poll has read it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PolledFence {
    /// Its epoch, or 0. With keys, the number above which the next take's epoch will be.
    pub epoch: u64,
    /// Whether the operator moves it, and last did so in another incarnation of the server. It then admits no claim.
    pub awaits_activation: bool,
}

/// Callback for the result of each poll of a store: `Ok` if the store answered, even with a refusal, and
/// otherwise the timeout or the connection error. A boundary's fences are reported in the order in which they were read.
pub type PollCallback = Arc<dyn Fn(Result<Option<PolledFence>, StoreError>) + Send + Sync>;

/// Whether a proof attempt may wait for other work in its store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// It is due by its schedule.
    Routine,
    /// It follows a detected change, repairs the guard, or is a drill.
    Urgent,
}

/// A proof attempt that has had its turn in a queue, and has not started yet.
pub type QueuedExamination<'a> = BoxFuture<'a, Result<Examination, ExamineError>>;

/// A fence read that has had its turn in a queue, and has not started yet.
pub type QueuedFenceRead<'a> = BoxFuture<'a, Result<Observation, StoreError>>;

/// For a store whose proof attempts wait in no queue.
pub fn unqueued<'a>(
    examination: impl Future<Output = Result<Examination, ExamineError>> + Send + 'a,
) -> BoxFuture<'a, QueuedExamination<'a>> {
    let examination: QueuedExamination<'a> = Box::pin(examination);
    Box::pin(std::future::ready(examination))
}

/// The operator's interface to one write boundary. Every call is idempotent; the caller applies the timeout.
pub trait Backend: Send + Sync + fmt::Debug {
    /// Reads the fence. Changes nothing.
    fn observe(&self) -> BoxFuture<'_, Result<Observation, StoreError>>;

    /// Waits until the store has capacity for [`Backend::observe`], and returns that unstarted, so that the caller's
    /// timeout does not include the wait. Fails if the store is found to be down meanwhile.
    fn queue_fence_read(&self) -> BoxFuture<'_, Result<QueuedFenceRead<'_>, StoreError>> {
        Box::pin(std::future::ready(Ok(self.observe())))
    }

    /// Moves the fence up to a grant, by the rule of [`step`](crate::step), or reports what that waits for. The flag
    /// states that neither the boundary's status nor the lock's shows a contract.
    fn activate<'a>(
        &'a self,
        owner: &'a Owner,
        is_contract_withdrawn: bool,
    ) -> BoxFuture<'a, Result<Handover, StoreError>>;

    /// Waits until the store has capacity for a proof attempt, and returns it unstarted, so that the caller's timeout
    /// does not include the wait. The proof attempt installs missing parts of the guard, searches for bypasses and runs
    /// the probes. It leaves application data unchanged.
    fn examine<'a>(
        &'a self,
        request: &'a ExamineRequest,
        urgency: Urgency,
    ) -> BoxFuture<'a, QueuedExamination<'a>>;

    /// The error of a call that has exceeded the caller's timeout: the store's outage, if a poll has found one.
    fn timeout_error(&self, timeout: Duration) -> StoreError {
        StoreError::TimedOut(timeout)
    }

    /// Whether [`Backend::diagnose`] can show more than a proof attempt that ended early with this fault.
    fn can_diagnose(&self, fault: Option<SetupFault>) -> bool {
        fault.is_some_and(|fault| fault.follows_login() && fault != SetupFault::AwaitingRestore)
    }

    /// Lists everything that is wrong with the store's set-up, after a proof attempt that stopped at the first
    /// missing privilege, role or table, or before a boundary is applied. It includes the limits that the spec
    /// accepts. Changes nothing, and does not affect the verdict.
    fn diagnose(&self) -> BoxFuture<'_, Result<Vec<Problem>, StoreError>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// The diagnosis of a guard in the API server, for a caller other than the operator. Sends only GET requests.
    /// The client must turn an answer 403 into a failed request, or the caller's missing permission would count as the
    /// operator's. `None` for the other stores.
    fn diagnose_cluster<'a>(
        &'a self,
        _request: DiagnosisRequest<'a>,
    ) -> Option<BoxFuture<'a, ClusterDiagnosis>> {
        None
    }

    /// Opens the guard after its boundary or lock was deleted with `deletionPolicy: Open`, so that it stops no
    /// application. The fence keeps its epoch. Succeeds without a change if there is no guard, or if the guard
    /// now belongs to a boundary with another UID.
    fn open(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async { Err(StoreError::refused("this type of guard cannot be opened")) })
    }

    /// Stops writing to logs that only the operator empties, after a boundary in mode Observe was deleted. Changes nothing about
    /// a guard that still enforces, or that now belongs to a boundary with another UID.
    fn stop_logging(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async { Ok(()) })
    }

    /// Whether the guard of a deleted boundary is still in its store, and not opened. True if the backend cannot
    /// tell. Changes nothing.
    fn is_closed(&self) -> BoxFuture<'_, Result<bool, StoreError>> {
        Box::pin(async { Ok(true) })
    }

    /// Returns a future that reports changes, and the result of each poll, while it is polled. A store outside the
    /// cluster is polled at least every 10 s, with a timeout of at most 8 s. With `None`, only the next proof attempt
    /// detects a change.
    fn follow(
        &self,
        _on_change: ChangeCallback,
        _on_poll: PollCallback,
    ) -> Option<BoxFuture<'static, ()>> {
        None
    }

    /// Where each poll of [`Backend::follow`] records its login, before it reports. `None` if the store has no logins.
    fn last_login(&self) -> Option<Arc<LastLogin>> {
        None
    }

    /// What polls and proof attempts have read about the store's replication after the given time, oldest first. Does
    /// not query the store.
    fn replication_after(&self, _since: Instant) -> Vec<(Instant, Replication)> {
        Vec::new()
    }

    /// Voids every claim and ticket after the store may have lost commits, so that epochs continue above `floor`. Repeating
    /// the call with the same value voids nothing that was taken since. It does nothing where the operator moves the fence,
    /// because an activation refuses every other owner.
    fn recover(&self, _floor: EpochFloor) -> BoxFuture<'_, Result<Recovery, StoreError>> {
        Box::pin(async { Ok(Recovery::Done) })
    }

    /// The sessions that takeovers have terminated since the last call. Does not query the store.
    fn take_terminated(&self) -> Option<Terminated> {
        None
    }
}

/// Everything that the operator asks of the stores. It knows them only through this trait.
pub trait Backends: Send + Sync + fmt::Debug {
    /// Returns the backend, or `None` for an external receiver or a type that this version does not support. A guard
    /// may depend on the lock's coordinator; `lock` is `None` if it is missing or malformed.
    fn backend(
        &self,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>>;

    /// Returns a backend for calls that change nothing, and so do not need the lock.
    fn reader(&self, boundary: &WriteBoundary) -> Option<Arc<dyn Backend>> {
        self.backend(boundary, None)
    }

    /// Returns the backend for [`Backend::open`]. It keeps the login that the boundary's other backends last used,
    /// and falls back to it if the Secret is gone.
    fn opener(&self, boundary: &WriteBoundary) -> Option<Arc<dyn Backend>> {
        self.backend(boundary, None)
    }

    /// Prepares a read of the worker's write permissions in the boundary's store. `None` if the store has no
    /// permissions to check.
    fn permission_reader(
        &self,
        _boundary: &WriteBoundary,
        _lock: Option<&FencedLock>,
    ) -> Option<PermissionReader> {
        None
    }

    /// Opens the guards that must not outlive their WriteBoundary, and returns how many are still in use.
    fn release_orphans(&self) -> BoxFuture<'_, Result<usize, StoreError>> {
        Box::pin(async { Ok(0) })
    }

    /// Whether the proof in the boundary's status is about a guard of an earlier release, and must not count.
    fn has_outdated_proof(&self, _boundary: &WriteBoundary) -> bool {
        false
    }

    /// Prepares a count of the operations in an external receiver's ledger. `None` if it has no ledger.
    fn count_ledger(
        &self,
        _boundary: &WriteBoundary,
    ) -> Option<BoxFuture<'static, Result<Counts, StoreError>>> {
        None
    }

    /// The name of the trigger with which the boundary's guard would fence this ledger's table. `None` if the boundary
    /// does not declare that table.
    fn ledger_trigger(&self, _boundary: &WriteBoundary, _ledger: &Ledger) -> Option<String> {
        None
    }

    /// The timers of these backends, which the operator uses too.
    fn timers(&self) -> Timers {
        Timers::default()
    }
}

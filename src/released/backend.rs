//! The released traits through which a program gives the operator backends of its own.

use std::{fmt, sync::Arc};

use fencedlock_core::api::{BoundarySpecAdditions, FencedLock, Problem, WriteBoundary};
use fencedlock_store::{
    Activation, ChangeCallback, ConnectionSource, ExamineRequest, Handover, Observation, Owner,
    Urgency,
};
use futures::future::BoxFuture;

use super::{
    error::{BackendError, ExamineError},
    examination::{Examination, Report},
};

/// An argument that other crates cannot name.
#[derive(Debug)]
#[allow(unreachable_pub, reason = "it appears in a public trait")]
pub struct Private;

/// A prepared read of the worker's write permissions. Only the built-in backends create one.
#[derive(Debug)]
pub struct PermissionReader(pub(super) fencedlock_store::PermissionReader);

/// Callback for the result of each poll of a store: `Ok` if the store answered, even with a refusal, and
/// otherwise the timeout or the connection error.
pub type PollCallback = Arc<dyn Fn(Result<(), BackendError>) + Send + Sync>;

/// A proof attempt that has had its turn in a queue, and has not started yet.
pub type QueuedReport<'a> = BoxFuture<'a, Result<Report, ExamineError>>;

/// The operator's interface to one write boundary. Every call is idempotent; the caller applies the timeout.
pub trait Backend: Send + Sync + fmt::Debug {
    /// Reads the fence. Changes nothing.
    fn observe(&self) -> BoxFuture<'_, Result<Observation, BackendError>>;

    /// Moves the fence up to a grant, by the rule of [`step`](fencedlock_store::step).
    fn activate<'a>(&'a self, owner: &'a Owner) -> BoxFuture<'a, Result<Activation, BackendError>>;

    /// Advances an activation like [`Backend::activate`], and reports what it waits for. The operator calls
    /// this method. The flag states that neither the boundary's status nor the lock's shows a contract.
    fn hand_over<'a>(
        &'a self,
        owner: &'a Owner,
        _is_contract_withdrawn: bool,
    ) -> BoxFuture<'a, Result<Handover, BackendError>> {
        Box::pin(async move { self.activate(owner).await.map(Handover::Finished) })
    }

    /// Installs missing parts of the guard, searches for bypasses and runs the probes. Leaves application
    /// data unchanged.
    fn examine<'a>(
        &'a self,
        request: &'a ExamineRequest,
    ) -> BoxFuture<'a, Result<Examination, BackendError>>;

    /// Tests the boundary like [`Backend::examine`], with the complete result.
    fn report<'a>(
        &'a self,
        request: &'a ExamineRequest,
    ) -> BoxFuture<'a, Result<Report, ExamineError>> {
        Box::pin(async move { Ok(self.examine(request).await?.into()) })
    }

    /// Waits until the store has capacity for a proof attempt, and returns [`Backend::report`] unstarted. The
    /// operator calls this method, and applies its timeout only to the proof attempt.
    fn queue_report<'a>(
        &'a self,
        request: &'a ExamineRequest,
        _urgency: Urgency,
    ) -> BoxFuture<'a, QueuedReport<'a>> {
        Box::pin(std::future::ready(self.report(request)))
    }

    /// Lists everything that is wrong with the store's set-up, after a proof attempt that stopped at the first
    /// missing privilege, role or table. Changes nothing, and does not affect the verdict.
    fn diagnose(&self) -> BoxFuture<'_, Result<Vec<Problem>, BackendError>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Opens the guard after its boundary or lock was deleted with `deletionPolicy: Open`, so that it stops no
    /// application. The fence keeps its epoch. Succeeds without a change if there is no guard, or if the guard
    /// now belongs to a boundary with another UID.
    fn open(&self) -> BoxFuture<'_, Result<(), BackendError>> {
        Box::pin(async {
            Err(BackendError::Refused(
                "this type of guard cannot be opened".to_owned(),
            ))
        })
    }

    /// Whether the guard of a deleted boundary is still in its store, and not opened. True if the backend cannot
    /// tell. Changes nothing.
    fn is_closed(&self) -> BoxFuture<'_, Result<bool, BackendError>> {
        Box::pin(async { Ok(true) })
    }

    /// Returns a future that reports changes while it is polled. `None` if the receiver has no change
    /// notifications; the next proof attempt then detects the changes.
    fn follow(&self, _on_change: ChangeCallback) -> Option<BoxFuture<'static, ()>> {
        None
    }

    /// Reports changes like [`Backend::follow`], and also the result of each poll. The operator calls this
    /// method. A store outside the cluster is polled at least every 10 s, with a timeout of at most 8 s.
    fn follow_with_polls(
        &self,
        on_change: ChangeCallback,
        _on_poll: PollCallback,
    ) -> Option<BoxFuture<'static, ()>> {
        self.follow(on_change)
    }

    /// The built-in backend behind this one. The operator uses it directly, because this trait cannot carry the cause
    /// of an error, or a store's standbys. Other crates can neither call nor override this method.
    #[doc(hidden)]
    fn built_in(self: Arc<Self>, _: Private) -> Option<Arc<dyn fencedlock_store::Backend>> {
        None
    }
}

/// Finds the backend of a boundary.
pub trait Backends: Send + Sync + fmt::Debug {
    /// Returns the backend, or `None` for an external receiver or a type that this version does not support.
    fn backend(&self, boundary: &WriteBoundary) -> Option<Arc<dyn Backend>>;

    /// Returns the backend that tests a boundary, whose guard may depend on the lock's coordinator.
    /// `lock` is `None` if it is missing or malformed.
    fn backend_for_lock(
        &self,
        boundary: &WriteBoundary,
        _lock: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>> {
        self.backend(boundary)
    }

    /// Returns the backend like [`Backends::backend_for_lock`], with the fields of the spec that
    /// [`WriteBoundary`] lacks. The operator calls this method for everything that may change a guard.
    fn backend_with_additions(
        &self,
        boundary: &WriteBoundary,
        _additions: &BoundarySpecAdditions,
        lock: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>> {
        self.backend_for_lock(boundary, lock)
    }

    /// Returns the backend for [`Backend::open`]. It keeps the login that the boundary's other backends last used,
    /// and falls back to it if the Secret is gone.
    fn opener(
        &self,
        boundary: &WriteBoundary,
        additions: &BoundarySpecAdditions,
    ) -> Option<Arc<dyn Backend>> {
        self.backend_with_additions(boundary, additions, None)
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
    fn release_orphans(&self) -> BoxFuture<'_, Result<usize, BackendError>> {
        Box::pin(async { Ok(0) })
    }

    /// The connection settings for an external receiver's ledger. `None` if it has no ledger.
    fn ledger(&self, _boundary: &WriteBoundary) -> Option<ConnectionSource> {
        None
    }
}

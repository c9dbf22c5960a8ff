//! The [`Store`] trait, which is all that the list of stores knows about a store's crate.

use std::{ffi::OsString, sync::Arc};

use fencedlock_core::api::{FencedLock, Ledger, WriteBoundary};
use futures::future::BoxFuture;
use kube::Client;

use super::{
    access::LoginCache,
    backend::Backend,
    error::StoreError,
    manual_guard::ManualGuard,
    permissions::PermissionReader,
    scheduler::Schedulers,
    timers::Timers,
    worker_command::{ClaimDelivery, WorkerCommand, WorkerGrant},
};

/// What the operator gives to every store.
#[derive(Clone)]
pub struct StoreContext {
    /// The client that reads Secrets and writes fences to objects.
    pub client: Client,
    /// A store whose guard can be opened passes these to its connectors.
    pub logins: LoginCache,
    /// The budgets of connections, which a store of SQL servers passes to its tenants.
    pub schedulers: Schedulers,
    /// The intervals of the polls.
    pub timers: Timers,
}

/// One kind of store, with the state that its boundaries share. Commands that have no cluster create one too, so
/// creating it must not do any I/O.
pub trait Store: Send + Sync {
    /// Returns the backend, or `None` if the boundary lacks this store's section. It runs in every reconcile, so it
    /// must be cheap. `lock` is `None` if it is missing or malformed.
    fn backend(
        &self,
        context: &StoreContext,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>>;

    /// Prepares a read of the worker's write permissions. `None` if there are none to check. It has no default,
    /// because a store that forgot it would skip the coverage check.
    fn permission_reader(
        &self,
        context: &StoreContext,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
    ) -> Option<PermissionReader>;

    /// See [`Backends::release_orphans`](crate::Backends::release_orphans).
    fn release_orphans<'a>(
        &'a self,
        _context: &'a StoreContext,
    ) -> BoxFuture<'a, Result<usize, StoreError>> {
        Box::pin(async { Ok(0) })
    }

    /// See [`Backends::has_outdated_proof`](crate::Backends::has_outdated_proof).
    fn has_outdated_proof(&self, _boundary: &WriteBoundary) -> bool {
        false
    }

    /// See [`Backends::ledger_trigger`](crate::Backends::ledger_trigger).
    fn ledger_trigger(&self, _boundary: &WriteBoundary, _ledger: &Ledger) -> Option<String> {
        None
    }

    /// The set-up script and the removal of the guard. `None` if the chart installs it.
    fn manual_guard(&self) -> Option<&'static dyn ManualGuard> {
        None
    }

    /// Adds the claim or login of a grant to a worker's command. It is called for every lock, whatever its boundaries.
    fn prepare_worker(&self, _command: &mut WorkerCommand, _grant: &WorkerGrant<'_>) {}

    /// Warnings about a worker's command line that do not depend on the lock.
    fn worker_warnings(&self, _arguments: &[OsString], _delivery: ClaimDelivery) -> Vec<String> {
        Vec::new()
    }
}

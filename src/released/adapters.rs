//! Converts between the released traits and the operator's, in both directions.

use std::{net::TcpListener, sync::Arc};

use fencedlock_core::api::{
    BoundarySpecAdditions, Extended, FencedLock, Ledger, Problem, WriteBoundary,
};
use fencedlock_kubernetes::objects::Kubernetes;
use fencedlock_memory::{Memory, MemoryBackends};
use fencedlock_mysql::MySql;
use fencedlock_operator::{Metrics, Settings, Stopped};
use fencedlock_postgres::{Conditional, Postgres};
use fencedlock_redis::Redis;
use fencedlock_registry::{BuiltInBackends, BuiltInBackendsExt};
use fencedlock_rules::{SetupFault, ledger::Counts};
use fencedlock_store as internal;
use fencedlock_store::{
    Activation, ChangeCallback, ConnectionSource, ExamineRequest, Handover, Observation, Owner,
    StoreError, Urgency,
};
use futures::{FutureExt, TryFutureExt, future::BoxFuture};
use tokio_util::sync::CancellationToken;

use super::{
    backend::{Backend, Backends, PermissionReader, PollCallback, Private, QueuedReport},
    error::{BackendError, ExamineError},
    examination::{Examination, Report},
};

/// Runs the operator until `stop` is cancelled, then finishes the reconciles in progress. Serves `/livez`,
/// `/readyz` and `/metrics` on `listener`, if given.
///
/// # Errors
/// If a task ends unexpectedly. The other tasks are stopped before this returns.
pub async fn run(
    client: kube::Client,
    settings: Settings,
    backends: Arc<dyn Backends>,
    metrics: Arc<Metrics>,
    listener: Option<TcpListener>,
    stop: CancellationToken,
) -> Result<(), Stopped> {
    fencedlock_operator::run(
        client,
        settings,
        Arc::new(ForeignBackends(backends)),
        metrics,
        listener,
        stop,
    )
    .await
}

/// A program's own backend, as the operator needs it.
#[derive(Debug)]
struct Foreign(Arc<dyn Backend>);

impl internal::Backend for Foreign {
    fn observe(&self) -> BoxFuture<'_, Result<Observation, StoreError>> {
        self.0
            .observe()
            .map_err(BackendError::into_internal)
            .boxed()
    }

    fn activate<'a>(
        &'a self,
        owner: &'a Owner,
        is_contract_withdrawn: bool,
    ) -> BoxFuture<'a, Result<Handover, StoreError>> {
        self.0
            .hand_over(owner, is_contract_withdrawn)
            .map_err(BackendError::into_internal)
            .boxed()
    }

    fn examine<'a>(
        &'a self,
        request: &'a ExamineRequest,
        urgency: Urgency,
    ) -> BoxFuture<'a, internal::QueuedExamination<'a>> {
        self.0
            .queue_report(request, urgency)
            .map(|report| {
                report
                    .map_ok(Report::into_internal)
                    .map_err(ExamineError::into_internal)
                    .boxed()
            })
            .boxed()
    }

    /// Its errors name no fault.
    fn can_diagnose(&self, _: Option<SetupFault>) -> bool {
        true
    }

    fn diagnose(&self) -> BoxFuture<'_, Result<Vec<Problem>, StoreError>> {
        self.0
            .diagnose()
            .map_err(BackendError::into_internal)
            .boxed()
    }

    fn open(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        self.0.open().map_err(BackendError::into_internal).boxed()
    }

    fn is_closed(&self) -> BoxFuture<'_, Result<bool, StoreError>> {
        self.0
            .is_closed()
            .map_err(BackendError::into_internal)
            .boxed()
    }

    fn follow(
        &self,
        on_change: ChangeCallback,
        on_poll: internal::PollCallback,
    ) -> Option<BoxFuture<'static, ()>> {
        let on_poll = move |result: Result<(), BackendError>| {
            on_poll(result.map_err(BackendError::into_internal));
        };
        self.0.follow_with_polls(on_change, Arc::new(on_poll))
    }
}

fn for_operator(backend: Arc<dyn Backend>) -> Arc<dyn internal::Backend> {
    Arc::clone(&backend)
        .built_in(Private)
        .unwrap_or_else(|| Arc::new(Foreign(backend)))
}

/// A program's own list of backends, as the operator needs it.
#[derive(Debug)]
struct ForeignBackends(Arc<dyn Backends>);

impl internal::Backends for ForeignBackends {
    fn backend(
        &self,
        boundary: &Extended<WriteBoundary>,
        lock: Option<&FencedLock>,
    ) -> Option<Arc<dyn internal::Backend>> {
        self.0
            .backend_with_additions(boundary, &boundary.additions.spec, lock)
            .map(for_operator)
    }

    fn reader(&self, boundary: &Extended<WriteBoundary>) -> Option<Arc<dyn internal::Backend>> {
        self.0.backend(boundary).map(for_operator)
    }

    fn opener(&self, boundary: &Extended<WriteBoundary>) -> Option<Arc<dyn internal::Backend>> {
        self.0
            .opener(boundary, &boundary.additions.spec)
            .map(for_operator)
    }

    fn permission_reader(
        &self,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
    ) -> Option<internal::PermissionReader> {
        Some(self.0.permission_reader(boundary, lock)?.0)
    }

    fn release_orphans(&self) -> BoxFuture<'_, Result<usize, StoreError>> {
        self.0
            .release_orphans()
            .map_err(BackendError::into_internal)
            .boxed()
    }

    fn has_outdated_proof(&self, boundary: &WriteBoundary) -> bool {
        fencedlock_registry::has_outdated_proof(boundary)
    }

    fn count_ledger(
        &self,
        boundary: &WriteBoundary,
    ) -> Option<BoxFuture<'static, Result<Counts, StoreError>>> {
        // The released trait gives only the settings, so this read cannot join the budget of the other operations.
        let schedulers = internal::scheduler::Schedulers::default();
        fencedlock_postgres::ledger::read::count(self.0.ledger(boundary)?, boundary, &schedulers)
    }

    fn ledger_trigger(&self, boundary: &WriteBoundary, ledger: &Ledger) -> Option<String> {
        fencedlock_registry::ledger_trigger(boundary, ledger)
    }
}

/// A backend that the built-in list has returned.
#[derive(Debug)]
struct Listed {
    backend: Arc<dyn internal::Backend>,
    /// Whether the boundary's status shows a contract.
    has_contract: bool,
}

fn listed(boundary: &WriteBoundary, backend: Arc<dyn internal::Backend>) -> Arc<dyn Backend> {
    let has_contract = boundary
        .status
        .as_ref()
        .is_some_and(|status| status.contract.is_some());
    Arc::new(Listed {
        backend,
        has_contract,
    })
}

/// A type that gets the released [`Backend`] from the internal one.
trait BuiltIn: Sized {
    fn internal(&self) -> &dyn internal::Backend;

    fn shared(self: Arc<Self>) -> Arc<dyn internal::Backend>;

    fn has_contract(&self) -> bool {
        false
    }
}

impl BuiltIn for Listed {
    fn internal(&self) -> &dyn internal::Backend {
        &*self.backend
    }

    fn shared(self: Arc<Self>) -> Arc<dyn internal::Backend> {
        Arc::clone(&self.backend)
    }

    fn has_contract(&self) -> bool {
        self.has_contract
    }
}

macro_rules! built_in {
    ($($type:ty),*) => {$(
        impl BuiltIn for $type {
            fn internal(&self) -> &dyn internal::Backend {
                self
            }

            fn shared(self: Arc<Self>) -> Arc<dyn internal::Backend> {
                self
            }
        }
    )*};
}

built_in!(Conditional, Kubernetes, Memory, MySql, Postgres, Redis);

fn finished(handover: Handover) -> Result<Activation, BackendError> {
    match handover {
        Handover::Finished(activation) => Ok(activation),
        Handover::Draining(message) | Handover::WithdrawContract(message) => {
            Ok(Activation::Blocked(message))
        }
        Handover::HeldBack(reason, message) => {
            Err(BackendError::Refused(format!("{reason}: {message}")))
        }
    }
}

macro_rules! released_backend {
    ($($type:ty),*) => {$(
        impl Backend for $type {
            fn observe(&self) -> BoxFuture<'_, Result<Observation, BackendError>> {
                self.internal().observe().map_err(BackendError::from_internal).boxed()
            }

            fn activate<'a>(&'a self, owner: &'a Owner) -> BoxFuture<'a, Result<Activation, BackendError>> {
                Box::pin(async move { finished(self.hand_over(owner, !self.has_contract()).await?) })
            }

            fn hand_over<'a>(
                &'a self,
                owner: &'a Owner,
                is_withdrawn: bool,
            ) -> BoxFuture<'a, Result<Handover, BackendError>> {
                self.internal().activate(owner, is_withdrawn).map_err(BackendError::from_internal).boxed()
            }

            fn examine<'a>(
                &'a self,
                request: &'a ExamineRequest,
            ) -> BoxFuture<'a, Result<Examination, BackendError>> {
                self.report(request).map_ok(|report| report.examination).map_err(ExamineError::into_inner).boxed()
            }

            fn report<'a>(&'a self, request: &'a ExamineRequest) -> BoxFuture<'a, Result<Report, ExamineError>> {
                Box::pin(async move { self.queue_report(request, Urgency::Routine).await.await })
            }

            fn queue_report<'a>(
                &'a self,
                request: &'a ExamineRequest,
                urgency: Urgency,
            ) -> BoxFuture<'a, QueuedReport<'a>> {
                let queued = self.internal().examine(request, urgency);
                queued.map(|report| report.map_ok(Report::from_internal).map_err(ExamineError::from_internal).boxed()).boxed()
            }

            fn diagnose(&self) -> BoxFuture<'_, Result<Vec<Problem>, BackendError>> {
                self.internal().diagnose().map_err(BackendError::from_internal).boxed()
            }

            fn open(&self) -> BoxFuture<'_, Result<(), BackendError>> {
                self.internal().open().map_err(BackendError::from_internal).boxed()
            }

            fn is_closed(&self) -> BoxFuture<'_, Result<bool, BackendError>> {
                self.internal().is_closed().map_err(BackendError::from_internal).boxed()
            }

            fn follow(&self, on_change: ChangeCallback) -> Option<BoxFuture<'static, ()>> {
                self.follow_with_polls(on_change, Arc::new(drop))
            }

            fn follow_with_polls(
                &self,
                on_change: ChangeCallback,
                on_poll: PollCallback,
            ) -> Option<BoxFuture<'static, ()>> {
                let on_poll = move |result: Result<(), _>| on_poll(result.map_err(BackendError::from_internal));
                self.internal().follow(on_change, Arc::new(on_poll))
            }

            fn built_in(self: Arc<Self>, _: Private) -> Option<Arc<dyn internal::Backend>> {
                Some(self.shared())
            }
        }
    )*};
}

released_backend!(
    Conditional,
    Kubernetes,
    Listed,
    Memory,
    MySql,
    Postgres,
    Redis
);

impl Backends for MemoryBackends {
    fn backend(&self, boundary: &WriteBoundary) -> Option<Arc<dyn Backend>> {
        Some(listed(
            boundary,
            internal::Backends::reader(self, &boundary.clone().into())?,
        ))
    }
}

/// Joins the two arguments in which the released trait passes a boundary.
fn extended(
    boundary: &WriteBoundary,
    additions: &BoundarySpecAdditions,
) -> Extended<WriteBoundary> {
    let mut extended = Extended::from(boundary.clone());
    extended.additions.spec = additions.clone();
    extended
}

impl Backends for BuiltInBackends {
    fn backend(&self, boundary: &WriteBoundary) -> Option<Arc<dyn Backend>> {
        self.backend_for_lock(boundary, None)
    }

    fn backend_for_lock(
        &self,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>> {
        self.backend_with_additions(boundary, &BoundarySpecAdditions::default(), lock)
    }

    fn backend_with_additions(
        &self,
        boundary: &WriteBoundary,
        additions: &BoundarySpecAdditions,
        lock: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>> {
        Some(listed(
            boundary,
            internal::Backends::backend(self, &extended(boundary, additions), lock)?,
        ))
    }

    fn opener(
        &self,
        boundary: &WriteBoundary,
        additions: &BoundarySpecAdditions,
    ) -> Option<Arc<dyn Backend>> {
        Some(listed(
            boundary,
            internal::Backends::opener(self, &extended(boundary, additions))?,
        ))
    }

    fn permission_reader(
        &self,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
    ) -> Option<PermissionReader> {
        internal::Backends::permission_reader(self, boundary, lock).map(PermissionReader)
    }

    fn release_orphans(&self) -> BoxFuture<'_, Result<usize, BackendError>> {
        internal::Backends::release_orphans(self)
            .map_err(BackendError::from_internal)
            .boxed()
    }

    fn ledger(&self, boundary: &WriteBoundary) -> Option<ConnectionSource> {
        self.ledger_connection(boundary)
    }
}

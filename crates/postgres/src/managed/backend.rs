//! The `Backend` implementation for a guard that the operator installs.

use std::{fmt, sync::Arc, time::Duration};

use fencedlock_core::{
    api::{GuardMode, PostgresBoundary, Problem},
    epoch::EpochFloor,
};
use fencedlock_rules::SetupFault;
use fencedlock_store::{
    Backend, ChangeCallback, ConnectionSource, Connector, ExamineRequest, Handover, MovedBy,
    Observation, Owner, PollCallback, QueuedExamination, QueuedFenceRead, Recovery, StoreError,
    Timers, Urgency, blocked::BlockedActivations, operator_login::LastLogin, restore::GuardHistory,
    scheduler::Schedulers, sql_rules, terminations::Terminated,
};
use futures::{FutureExt, TryFutureExt, future::BoxFuture};

use super::audit::GuardAuditor;
use crate::{
    BoundaryRef, Database, Session,
    audit::publications,
    connection::settings::ConnectionConfig,
    guard,
    guard::{
        Epochs, GuardTemplate, hand_over, install::InstallError, layout::Layout,
        names::ObjectNames, script::installation, template::Defects,
    },
    monitor::snapshot::PolledBoundary,
};

/// A boundary whose guard the operator installs.
#[derive(Clone)]
pub struct Postgres {
    pub(super) database: Arc<Database>,
    pub(super) names: ObjectNames,
    pub(super) spec: PostgresBoundary,
    /// `spec.acceptSideEffects`.
    pub(super) accepted_effects: Vec<String>,
    pub(super) mode: GuardMode,
    pub(super) declaration: guard::Declaration,
    pub(super) blocked: BlockedActivations,
    /// Whether the lock has `epochs: Database`; `None` if the lock is unknown.
    pub(super) has_database_epochs: Option<bool>,
    pub(super) history: GuardHistory,
    defects: Defects,
    timers: Timers,
}

impl fmt::Debug for Postgres {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Postgres")
            .field("boundary", &self.names.boundary)
            .finish_non_exhaustive()
    }
}

impl Postgres {
    /// Creates the backend from a boundary's declaration.
    pub fn new(
        access: ConnectionSource,
        id: BoundaryRef<'_>,
        spec: PostgresBoundary,
        mode: GuardMode,
        blocked: BlockedActivations,
    ) -> Self {
        let names = ObjectNames::new(id.namespace, id.boundary, id.lock);
        let declaration = guard::Declaration {
            uid: id.uid.to_owned(),
            generation: id.generation,
        };

        Self {
            database: Database::new(access.into(), id.namespace, &Schedulers::default()),
            names,
            spec,
            accepted_effects: Vec::new(),
            mode,
            declaration,
            blocked,
            has_database_epochs: None,
            history: GuardHistory::New,
            defects: Vec::new(),
            timers: Timers::default(),
        }
    }

    /// States whether the lock has `epochs: Database`, which needs a fence per key. Without this call, an
    /// installed guard keeps its kind of fence, unless the lock has a Lease.
    #[must_use]
    pub const fn with_database_epochs(mut self, has_database_epochs: bool) -> Self {
        self.has_database_epochs = Some(has_database_epochs);
        self
    }

    /// States whether the guard was installed before. If so, the backend waits for a restore to bring it back.
    #[must_use]
    pub const fn with_history(mut self, history: GuardHistory) -> Self {
        self.history = history;
        self
    }

    /// Sets `spec.acceptSideEffects`.
    #[must_use]
    pub fn accepting(mut self, effects: Vec<String>) -> Self {
        self.accepted_effects = effects;
        self
    }

    /// Uses the connections and the poller that all boundaries with the same connection settings share.
    #[must_use]
    pub(crate) fn with_database(mut self, database: Arc<Database>) -> Self {
        self.database = database;
        self
    }

    /// Shares the connections of another backend, as in an operator. For tests.
    #[doc(hidden)]
    #[must_use]
    pub fn with_database_of(self, other: &Self) -> Self {
        self.with_database(Arc::clone(&other.database))
    }

    /// Sets the time between two polls, for tests. The default is 10 s; a longer time delays the detection of changes.
    #[must_use]
    pub const fn with_poll_period(mut self, period: Duration) -> Self {
        self.timers.sql_poll = period;
        self
    }

    #[must_use]
    pub(crate) const fn with_timers(mut self, timers: Timers) -> Self {
        self.timers = timers;
        self
    }

    /// Injects a defect for tests, by replacing text in the guard's templates.
    #[must_use]
    pub fn with_defect(mut self, original: &str, replacement: &str) -> Self {
        self.defects
            .push((original.to_owned(), replacement.to_owned()));
        self
    }

    pub(super) fn polled(&self) -> PolledBoundary {
        PolledBoundary {
            template: GuardTemplate::for_reading(self.names.clone(), self.mode, self.layout()),
            spec: self.spec.clone(),
            managed: Some(self.declaration.clone()),
            auditor: Box::new(GuardAuditor {
                exempt_members_of: self.spec.exempt_members_of.clone(),
            }),
            timers: self.timers,
        }
    }

    fn layout(&self) -> Layout {
        Layout::new(&self.spec)
    }

    /// The lock's name without its namespace.
    pub(super) fn lock_name(&self) -> &str {
        self.names.lock.rsplit('/').next().unwrap_or_default()
    }

    pub(super) fn patience(&self) -> Duration {
        sql_rules::patience(self.spec.patience)
    }

    /// Returns the template to install.
    pub(super) fn template(&self, session: &Session, epochs: Epochs) -> GuardTemplate {
        GuardTemplate {
            names: self.names.clone(),
            mode: self.mode,
            operator: session.user.clone(),
            layout: self.layout(),
            epochs,
            patience: self.patience(),
            is_migration: false,
            defects: self.defects.clone(),
        }
    }

    /// The template whose objects no application's role may own.
    pub(super) fn template_to_own(&self, session: &Session) -> GuardTemplate {
        self.template(session, self.epochs(MovedBy::Unknown, None))
    }

    /// Reads the fence's row. Fails if that could run an application's code with privileges that it lacks. With tables,
    /// the operator is a member of their owner anyway, and only a proof asks for the hand-over.
    pub(super) async fn read_record(
        &self,
        session: &Session,
    ) -> Result<Option<guard::FenceRecord>, StoreError> {
        if !self.spec.declared().has_tables() {
            hand_over::require_done(session, &self.template_to_own(session)).await?;
        }
        guard::read_record(session.reader(), &self.names).await
    }

    /// Fails if the API server's lock needs another kind of fence. A change of the kind voids every claim, so a
    /// process with an outdated cache must not make it.
    pub(super) async fn confirm_kind_of_fence(&self, has_keys: bool) -> Result<(), StoreError> {
        let name = self.lock_name();
        if self
            .database
            .access()
            .has_database_epochs(name)
            .await?
            .is_some_and(|current| current != has_keys)
        {
            return Err(StoreError::busy(format!(
                "the coordinator of FencedLock {name:?} has changed"
            )));
        }
        Ok(())
    }

    /// Returns a later installed generation that the API server lost in a restore. Fails if the API server
    /// does have a later one, because this process is then stale.
    pub(super) async fn lost_generation(
        &self,
        record: Option<&guard::FenceRecord>,
    ) -> Result<Option<i64>, StoreError> {
        let Some(later) = record.and_then(|record| record.later_generation(&self.declaration))
        else {
            return Ok(None);
        };

        let name = self.names.boundary.rsplit('/').next().unwrap_or_default();
        let is_lost = self
            .database
            .access()
            .is_current_generation(name, &self.declaration.uid, self.declaration.generation)
            .await?;

        if is_lost {
            Ok(Some(later))
        } else {
            Err(self.declaration.superseded_error(later))
        }
    }
}

/// Gives a backend its own connections under shared connection limits, like a backend in another namespace. For tests.
pub fn with_schedulers(backend: Postgres, schedulers: &Schedulers) -> Postgres {
    let namespace = backend.names.boundary.split('/').next().unwrap_or_default();
    let database = Database::new(backend.database.access().clone(), namespace, schedulers);
    backend.with_database(database)
}

/// Converts an installation failure into an error that includes the fix.
pub(super) fn install_error(error: InstallError, epochs: Epochs) -> StoreError {
    match error {
        InstallError::Busy(reason) => reason.refusal(format!(
            "the operator cannot install the guard while open transactions write to the tables: {reason}. \
             It will retry. Terminate any transaction that stays open"
        )),
        InstallError::Failed(error) if error.fault() == Some(SetupFault::AwaitingRestore) => error,
        InstallError::Failed(StoreError::Refused(reason)) => reason.refusal(format!(
            "the operator cannot install the guard: {reason}. If its role may not have the privileges, \
             apply the output of `fencedlock guard print{}`",
            epochs.print_flag()
        )),
        InstallError::Failed(other) => other,
    }
}

/// Removes a guard permanently, so that it refuses no more writes. Returns the tables that it guarded.
///
/// # Errors
/// When the database cannot be reached or refuses; then nothing was changed.
pub async fn remove(
    access: &ConnectionSource,
    namespace: &str,
    boundary: &str,
) -> Result<Vec<String>, StoreError> {
    let mut session = ConnectionConfig::read(&Connector::from(access.clone()))
        .await?
        .connect()
        .await?;
    Ok(
        guard::removal::remove(&mut session, &ObjectNames::new(namespace, boundary, ""))
            .await?
            .tables,
    )
}

/// The name of the trigger by which the guard of a boundary is known on its tables.
pub fn trigger(namespace: &str, boundary: &str, lock: &str) -> String {
    ObjectNames::new(namespace, boundary, lock).trigger()
}

/// Returns an idempotent script that installs the guard manually, for when the operator's role lacks the
/// privileges. The script fails if it would add a table to a publication.
pub fn script(
    id: BoundaryRef<'_>,
    spec: &PostgresBoundary,
    mode: GuardMode,
    operator: &str,
) -> String {
    let template = script_template(id, spec, mode, operator, Epochs::Operator);
    installation(&template, publications::script_check(&template, &[]))
}

/// The template for a script that an administrator applies.
pub(crate) fn script_template(
    id: BoundaryRef<'_>,
    spec: &PostgresBoundary,
    mode: GuardMode,
    operator: &str,
    epochs: Epochs,
) -> GuardTemplate {
    GuardTemplate {
        names: ObjectNames::new(id.namespace, id.boundary, id.lock),
        mode,
        operator: operator.to_owned(),
        layout: Layout::new(spec),
        epochs,
        patience: sql_rules::patience(spec.patience),
        is_migration: false,
        defects: Vec::new(),
    }
}

impl Backend for Postgres {
    fn observe(&self) -> BoxFuture<'_, Result<Observation, StoreError>> {
        Box::pin(async { self.queue_fence_read().await?.await })
    }

    fn queue_fence_read(&self) -> BoxFuture<'_, Result<QueuedFenceRead<'_>, StoreError>> {
        self.enter_fence_read().boxed()
    }

    fn activate<'a>(
        &'a self,
        owner: &'a Owner,
        _: bool,
    ) -> BoxFuture<'a, Result<Handover, StoreError>> {
        self.run_activation(owner)
            .map_ok(Handover::Finished)
            .boxed()
    }

    fn diagnose(&self) -> BoxFuture<'_, Result<Vec<Problem>, StoreError>> {
        self.run_diagnosis().boxed()
    }

    fn is_closed(&self) -> BoxFuture<'_, Result<bool, StoreError>> {
        self.has_closed_guard().boxed()
    }

    fn open(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        self.open_guard().boxed()
    }

    fn examine<'a>(
        &'a self,
        request: &'a ExamineRequest,
        urgency: Urgency,
    ) -> BoxFuture<'a, QueuedExamination<'a>> {
        self.database
            .queue_examination((request, urgency), |since| {
                self.run_examination(request, since)
            })
            .boxed()
    }

    fn follow(
        &self,
        on_change: ChangeCallback,
        on_poll: PollCallback,
    ) -> Option<BoxFuture<'static, ()>> {
        Some(self.database.follow(self.polled(), on_change, on_poll))
    }

    fn last_login(&self) -> Option<Arc<LastLogin>> {
        Some(Arc::clone(&self.database.pool.tenant.last_login))
    }

    fn timeout_error(&self, timeout: Duration) -> StoreError {
        self.database.pool.tenant.timeout_error(timeout)
    }

    fn recover(&self, floor: EpochFloor) -> BoxFuture<'_, Result<Recovery, StoreError>> {
        Box::pin(self.run_recovery(floor))
    }

    fn take_terminated(&self) -> Option<Terminated> {
        self.database.terminations.take(&self.names.boundary)
    }
}

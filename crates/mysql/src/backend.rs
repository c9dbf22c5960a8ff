//! The `Backend` implementation.

use std::{fmt, sync::Arc, time::Duration};

use fencedlock_core::{
    api::{GuardMode, Problem, WriteBoundary},
    epoch::EpochFloor,
};
use fencedlock_rules::coverage::{GuardId, Permissions};
use fencedlock_store::{
    Activation, Backend, ChangeCallback, ConnectionSource, Connector, ExamineRequest, Handover,
    Observation, Owner, PollCallback, QueuedExamination, QueuedFenceRead, Recovery, StoreError,
    Timers, Urgency,
    access::LoginCache,
    blocked,
    operator_login::LastLogin,
    restore::GuardHistory,
    scheduler::{Schedulers, Work},
    sql_rules::{self, MAX_ACTIVATION_WAIT},
    terminations::Terminated,
};
use futures::{FutureExt, TryFutureExt, future::BoxFuture};
use tokio::time::Instant;

use super::{
    audit::coverage::{self, Inventories},
    connection::{error::Result, server::Server, session::Session, shared_server::SharedServer},
    diagnosis::diagnose,
    examine::examine,
    guard::{
        abandoned, activate, blockers,
        context::{self, Context},
        install::{self, InstallScope},
        installed::GuardRow,
        keys, opening,
        template::{SCHEMA, Template},
    },
    monitor::poll::{self, Poller},
    shared_state::SharedState,
};

/// A boundary of type `MySQL`.
#[derive(Clone)]
pub struct MySql {
    context: Context,
    poller: Arc<Poller>,
    inventories: Arc<Inventories>,
    /// `None` if the lock is unknown.
    has_database_epochs: Option<bool>,
    timers: Timers,
}

impl fmt::Debug for MySql {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MySql")
            .field("boundary", &self.context.template.boundary)
            .finish_non_exhaustive()
    }
}

impl MySql {
    /// Creates the backend. `None` if the boundary has no namespace, name or `spec.mysql`.
    pub fn new(access: ConnectionSource, boundary: &WriteBoundary) -> Option<Self> {
        let WriteBoundary { metadata, spec, .. } = boundary;
        let access = Connector::from(access);
        let context = Context {
            server: SharedServer::new(
                &access,
                metadata.namespace.as_ref()?,
                &Schedulers::default(),
            ),
            access,
            template: Template::of_boundary(boundary)?,
            spec: spec.mysql.clone()?,
            accepted_effects: spec.accept_side_effects.clone(),
            uid: metadata.uid.clone().unwrap_or_default(),
            generation: metadata.generation.unwrap_or_default(),
            history: GuardHistory::New,
            shared: context::BoundaryState::default(),
        };

        Some(Self {
            context,
            poller: Arc::default(),
            inventories: Arc::default(),
            has_database_epochs: None,
            timers: Timers::default(),
        })
    }

    /// States whether the lock has `epochs: Database`, or `None` if it is unknown.
    #[must_use]
    pub const fn with_database_epochs(mut self, has_database_epochs: Option<bool>) -> Self {
        self.has_database_epochs = has_database_epochs;
        self
    }

    /// States whether the guard was installed before. If so, a missing part of it may belong to a dump that is loading.
    #[must_use]
    pub const fn with_history(mut self, history: GuardHistory) -> Self {
        self.context.history = history;
        self
    }

    /// Replaces `spec.acceptSideEffects`.
    #[must_use]
    pub fn accepting(mut self, effects: &[&str]) -> Self {
        self.context.accepted_effects = effects.iter().map(|&name| name.to_owned()).collect();
        self
    }

    /// Remembers the login, so that the guard can be opened after its Secret was deleted.
    #[must_use]
    pub(crate) fn with_logins(mut self, logins: &LoginCache) -> Self {
        self.context.access = self.context.access.with_logins(logins);
        self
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

    /// Injects a defect for tests, by replacing text in the guard's triggers and procedures.
    #[doc(hidden)]
    #[must_use]
    pub fn with_defect(mut self, original: &str, replacement: &str) -> Self {
        self.context
            .template
            .defects
            .push((original.to_owned(), replacement.to_owned()));
        self
    }

    /// Shares the budget and the polls of another backend, as in an operator. For tests.
    #[doc(hidden)]
    #[must_use]
    pub fn with_server_of(mut self, other: &Self) -> Self {
        self.context.shared = other.context.shared.clone();
        self.context.server = Arc::clone(&other.context.server);
        self.poller = Arc::clone(&other.poller);
        self.inventories = Arc::clone(&other.inventories);
        self
    }

    #[must_use]
    pub(crate) fn with_shared_state(
        mut self,
        shared: &SharedState,
        schedulers: &Schedulers,
    ) -> Self {
        let Context {
            access, template, ..
        } = &self.context;

        let namespace = template.boundary.split('/').next().unwrap_or_default();
        self.context.server = shared
            .operations
            .servers
            .get(access, || SharedServer::new(access, namespace, schedulers));
        self.context.shared = shared.operations.clone();
        self.poller = shared.pollers.get(&self.context.access, Arc::default);
        self.inventories = shared.inventories.get(&self.context.access, Arc::default);
        self
    }

    /// Reads the writers' permissions. `by_name` returns the ID of a table that boundaries declare by name.
    pub(crate) async fn permissions(
        &self,
        by_name: impl Fn(&str, &str) -> GuardId,
    ) -> Result<Permissions, StoreError> {
        Ok(coverage::read(&self.context, &self.inventories, by_name).await?)
    }

    async fn enter_fence_read(&self) -> Result<QueuedFenceRead<'_>, StoreError> {
        let turn = self
            .context
            .server
            .tenant
            .enter_unless_down(Work::Takeover)
            .await?;
        Ok(turn.during(self.read_fence().err_into::<StoreError>()))
    }

    async fn read_fence(&self) -> Result<Observation> {
        let template = &self.context.template;
        let row = GuardRow::read(&mut self.context.connect().await?, template).await?;
        Ok(Observation {
            trusted: row.is_some(),
            fence: row.and_then(|row| row.fence(template)),
        })
    }

    async fn open_guard(&self) -> Result<()> {
        let _turn = self.context.server.tenant.enter(Work::Takeover).await;
        opening::open(&self.context, &mut self.context.connect().await?).await
    }

    async fn abandon_guard(&self) -> Result<()> {
        let _turn = self.context.server.tenant.enter(Work::Takeover).await;
        abandoned::stop_logging(&self.context, &mut self.context.connect().await?).await
    }

    async fn has_closed_guard(&self) -> Result<bool> {
        let _turn = self.context.server.tenant.enter(Work::Takeover).await;
        opening::is_closed(&mut self.context.connect().await?, &self.context.template).await
    }

    async fn run_activation(&self, owner: &Owner) -> Result<Activation> {
        let context = &self.context;
        let deadline = Instant::now() + MAX_ACTIVATION_WAIT;
        let is_blocked = blocked::is_blocked(
            &context.shared.blocked,
            context.template.id.clone(),
            owner.epoch,
        );
        let mut work = if is_blocked {
            Work::BlockedTakeover
        } else {
            Work::Takeover
        };

        // An activation that turns out to be slow gives up its turn, and queues again as that kind of work.
        let (_turn, mut session) = loop {
            let Some(turn) = context.server.tenant.enter_by(deadline, work).await? else {
                return Ok(sql_rules::blocked_by_queue());
            };
            let mut session = context.connect().await?;
            Server::read(&mut session).await?;
            let slow_work = if work == Work::Takeover {
                self.slow_work(&mut session, owner).await?
            } else {
                None
            };
            match slow_work {
                Some(slow_work) => work = slow_work,
                None => break (turn, session),
            }
        };

        let session = &mut session;
        let has_moved = match activate::move_existing_fence(context, session, owner).await? {
            Some(outcome @ (Activation::Blocked(_) | Activation::Superseded(_))) => {
                return Ok(outcome);
            }
            outcome => outcome == Some(Activation::Activated),
        };

        let outcome = match install::install(
            context,
            session,
            InstallScope::Activation,
            Some(owner),
        )
        .await?
        {
            Some(Activation::Unchanged) if has_moved => Activation::Activated,
            Some(outcome) => outcome,
            None => Activation::Blocked("the installation".to_owned()),
        };

        // An earlier attempt may have stopped here, so an unchanged fence takes these steps too.
        if matches!(outcome, Activation::Activated | Activation::Unchanged) {
            if context.template.mode == GuardMode::Enforce
                && let Some(prepared) = blockers::await_prepared(session).await?
            {
                return Ok(Activation::Blocked(prepared));
            }
            activate::await_replica(session, &context.template).await?;
        }

        Ok(outcome)
    }

    /// The kind of an activation that would hold up the takeovers of other locks, because it has to install the
    /// guard or to wait for a former owner's transaction.
    async fn slow_work(&self, session: &mut Session, owner: &Owner) -> Result<Option<Work>> {
        let Context {
            template, shared, ..
        } = &self.context;
        let Some(row) = GuardRow::read(session, template).await? else {
            return Ok(Some(Work::Installation));
        };

        let fence = format!("{SCHEMA}.fences where guard = {}", template.key());
        if row.epoch >= owner.epoch.get() || session.locks_promptly(&fence).await? {
            return Ok(None);
        }

        // `patience` counts from now, however long the queue is.
        blocked::start(&shared.blocked, template.id.clone(), owner.epoch);
        Ok(Some(Work::BlockedTakeover))
    }

    /// Waits for a proof's turn. The proof gets the priority of a repair as soon as a poll finds a fault.
    async fn queue_examination<'a>(
        &'a self,
        request: &'a ExamineRequest,
        urgency: Urgency,
    ) -> QueuedExamination<'a> {
        let Context {
            server, template, ..
        } = &self.context;
        let requested = Instant::now();
        let tracker = server.trackers.get(&template.id);
        let work = Work::examination(request, urgency);

        let critical = async {
            tracker
                .as_ref()
                .filter(|_| work != Work::Repair)?
                .until_critical(request.moved_by.floor())
                .await;
            Some(server.tenant.enter(Work::Repair).await)
        };
        let turn = tokio::select! {
            biased;
            turn = server.tenant.enter(work) => turn,
            Some(turn) = critical => turn,
        };

        turn.during(async move {
            if let Some(tracker) = tracker {
                tracker.begin_examination();
            }
            examine(&self.context, self.has_database_epochs, request, requested).await
        })
    }
}

impl MySql {
    /// Voids every claim of a key after the server has lost takes.
    async fn void_claims(&self, floor: EpochFloor) -> Result<(), StoreError> {
        let context = &self.context.with_keys(true);
        let mut session = context.connect().await?;

        // Only the fence is read, so that no other fault keeps a recovery from taking effect.
        let row = GuardRow::read(&mut session, &context.template).await?;
        if !row.is_some_and(|row| row.has_keys()) {
            // The next proof installs it, and the recovery after that skips the epochs that were lost with it.
            return Err(StoreError::refused(
                "the guard must be installed again first",
            ));
        }
        Ok(keys::recover(context, &mut session, floor).await?)
    }
}

/// Makes a backend share only the budgets of connections with others, as one of another namespace does. For tests.
pub fn with_schedulers(backend: MySql, schedulers: &Schedulers) -> MySql {
    backend.with_shared_state(&SharedState::default(), schedulers)
}

impl Backend for MySql {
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
            .err_into()
            .boxed()
    }

    fn diagnose(&self) -> BoxFuture<'_, Result<Vec<Problem>, StoreError>> {
        Box::pin(async {
            let _turn = self.context.server.tenant.enter(Work::Read).await;
            let has_keys = self
                .has_database_epochs
                .unwrap_or(!self.context.template.has_tables);
            Ok(diagnose(&self.context.with_keys(has_keys)).await?)
        })
    }

    fn open(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        self.open_guard().err_into().boxed()
    }

    fn stop_logging(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        self.abandon_guard().err_into().boxed()
    }

    fn is_closed(&self) -> BoxFuture<'_, Result<bool, StoreError>> {
        self.has_closed_guard().err_into().boxed()
    }

    fn examine<'a>(
        &'a self,
        request: &'a ExamineRequest,
        urgency: Urgency,
    ) -> BoxFuture<'a, QueuedExamination<'a>> {
        self.queue_examination(request, urgency).boxed()
    }

    fn follow(
        &self,
        on_change: ChangeCallback,
        on_poll: PollCallback,
    ) -> Option<BoxFuture<'static, ()>> {
        let context = self
            .context
            .with_keys(self.has_database_epochs == Some(true));
        let poller = Arc::clone(&self.poller);
        Some(poll::follow(poller, context, self.timers, on_change, on_poll).boxed())
    }

    fn last_login(&self) -> Option<Arc<LastLogin>> {
        Some(Arc::clone(&self.context.server.tenant.last_login))
    }

    fn timeout_error(&self, timeout: Duration) -> StoreError {
        self.context.server.tenant.timeout_error(timeout)
    }

    fn recover(&self, floor: EpochFloor) -> BoxFuture<'_, Result<Recovery, StoreError>> {
        Box::pin(async move {
            if self.has_database_epochs == Some(true) {
                let _turn = self.context.server.tenant.enter(Work::Repair).await;
                Box::pin(self.void_claims(floor)).await?;
            }
            Ok(Recovery::Done)
        })
    }

    fn take_terminated(&self) -> Option<Terminated> {
        self.context
            .server
            .terminations
            .take(&self.context.template.boundary)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn boundaries_share_their_reads_only_with_the_same_credential() {
        let boundary = json!({"metadata": {"name": "stock", "namespace": "default"},
            "spec": {"lockRef": {"name": "stock"}, "type": "MySQL", "mysql": {"writerUsers": ["stock"]}}});
        let (boundary, shared) = (
            serde_json::from_value(boundary).unwrap(),
            SharedState::default(),
        );
        let [first, same, other] = ["mysql://a@db", "mysql://a@db", "mysql://b@db"].map(|url| {
            let access = ConnectionSource::Given {
                url: url.to_owned(),
                authorities: None,
            };
            MySql::new(access, &boundary)
                .unwrap()
                .with_shared_state(&shared, &Schedulers::default())
                .context
                .server
        });
        assert!(Arc::ptr_eq(&first, &same) && !Arc::ptr_eq(&first, &other));
    }
}

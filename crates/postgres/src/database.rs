//! What the boundaries with the same connection settings share: connections, and the reads that concern
//! the whole database (docs/development/design.md, Many boundaries in one database).

use std::{collections::HashMap, sync::Arc, time::Duration};

use fencedlock_core::epoch::Epoch;
use fencedlock_rules::coverage::{GuardPlan, Permissions, Target};
use fencedlock_store::{
    ChangeCallback, Connector, ExamineError, ExamineRequest, POLL_PERIOD, PollCallback, StoreError,
    Urgency,
    access::PerConnector,
    proof::{OtherGuard, ProbeResults},
    recent::RecentReads,
    scheduler::{Schedulers, Turn, Work},
    sql_rules::MAX_ACTIVATION_WAIT,
    terminations::TerminationLog,
};
use futures::{FutureExt, future::BoxFuture};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{
    audit::bypass::DatabaseFacts,
    connection::{pool::Pool, session::Session},
    guard::{installed::Declaration, other_guards::GuardList},
    monitor::{poll::DatabasePoller, snapshot::PolledBoundary},
};

/// The longest time between a fence read and the activation of the same takeover, on a busy API server.
const MAX_TAKEOVER_TIME: Duration = Duration::from_secs(15);
/// The time after which an activation that waits to install its guard looks for it again. Another replica may have
/// installed it.
const MAX_MISSING_GUARD_AGE: Duration = Duration::from_mins(2);
/// How long the results of a canary, and the permissions of writer roles, are shared. It is the period of the polls,
/// within which a change goes unnoticed anyway.
const MAX_RESULT_AGE: Duration = POLL_PERIOD;

/// The databases of one operator.
pub type Databases = Arc<PerConnector<Database>>;

/// Reads that are shared by [`Session::identity`], and by `K`.
type Reads<K, T> = RecentReads<(Arc<str>, K), T>;

/// The plans of some tables, by those tables and by a boundary's writer, shared and exempt roles. All boundaries with
/// one writer role ask for the same ones.
type RecentPlans = RecentReads<(Vec<Target>, [Vec<String>; 3]), Vec<Option<GuardPlan>>>;

/// A database, as reached with one namespace's credential.
pub struct Database {
    pub(super) pool: Pool,
    pub(super) poller: DatabasePoller,
    pub(super) terminations: TerminationLog,
    /// Held by a proof that installs a guard. Otherwise they would time out while they wait for each other on the server.
    pub(super) installing: tokio::sync::Mutex<()>,
    /// When each boundary's recent fence read was requested.
    fence_reads: Mutex<HashMap<Declaration, Instant>>,
    /// The activations that found no guard and wait to install it, and when they looked.
    missing_guards: Mutex<HashMap<Declaration, (Epoch, Instant)>>,
    facts: Reads<(), Result<Arc<DatabaseFacts>, StoreError>>,
    guard_list: GuardList,
    guards: Reads<(), Result<Arc<[OtherGuard]>, StoreError>>,
    /// By the kind of guard. Only results in which every probe passed.
    canaries: Reads<String, ProbeResults>,
    /// By the store's ID and the writer roles.
    pub permissions: RecentReads<(String, Vec<String>), Result<Permissions, StoreError>>,
    pub(super) guard_plans: RecentPlans,
}

impl Database {
    pub fn new(access: Connector, namespace: &str, schedulers: &Schedulers) -> Arc<Self> {
        Arc::new(Self {
            pool: Pool::new(access, namespace, schedulers),
            poller: DatabasePoller::default(),
            terminations: TerminationLog::default(),
            installing: tokio::sync::Mutex::default(),
            fence_reads: Mutex::default(),
            missing_guards: Mutex::default(),
            facts: RecentReads::default(),
            guard_list: GuardList::default(),
            guards: RecentReads::default(),
            canaries: RecentReads::new(MAX_RESULT_AGE),
            permissions: RecentReads::new(MAX_RESULT_AGE),
            guard_plans: RecentReads::new(MAX_RESULT_AGE),
        })
    }

    pub(super) const fn access(&self) -> &Connector {
        &self.pool.tenant.access
    }

    /// Waits for a turn, and returns a session on the server that the address has led to at or after `since`.
    pub(super) async fn session(
        &self,
        work: Work,
        since: Instant,
    ) -> Result<(Session, Turn), StoreError> {
        let turn = self.pool.tenant.enter_unless_down(work).await?;
        let (_, session) = self
            .pool
            .connect(since)
            .await
            .map_err(ExamineError::into_inner)?;
        Ok((session, turn))
    }

    /// Records that a boundary's fence read is requested now, and returns that time.
    pub(super) fn record_fence_read(&self, boundary: &Declaration) -> Instant {
        let now = Instant::now();
        let mut fence_reads = self.fence_reads.lock();
        fence_reads.retain(|_, requested| requested.elapsed() < MAX_TAKEOVER_TIME);
        fence_reads.insert(boundary.clone(), now);
        now
    }

    /// Returns a session for an activation. The first one after a fence read may rely on any recent connection that was
    /// opened since.
    pub(super) async fn for_activation(
        &self,
        boundary: &Declaration,
    ) -> Result<(Session, Turn), StoreError> {
        let fence_read = self.fence_reads.lock().remove(boundary);
        let (session, turn) = self
            .session(Work::Takeover, fence_read.unwrap_or_else(Instant::now))
            .await?;
        session.count_guard(boundary);
        Ok((session, turn))
    }

    /// Returns a session for an activation that would hold up other takeovers, or `None` if its turn has not come in time.
    pub(super) async fn for_slow_activation(
        &self,
        work: Work,
    ) -> Result<Option<(Session, Turn)>, StoreError> {
        let requested = Instant::now();
        let Some(turn) = self
            .pool
            .tenant
            .enter_by(requested + MAX_ACTIVATION_WAIT, work)
            .await?
        else {
            return Ok(None);
        };

        let (_, session) = self
            .pool
            .connect(requested)
            .await
            .map_err(ExamineError::into_inner)?;
        // Every installation loads a different guard, so the time of the request serves as a unique key.
        session.count_guard(requested);
        Ok(Some((session, turn)))
    }

    /// Returns a session for an activation that has found no guard. The server runs one installation at a time, so the
    /// others wait where they need no connection.
    pub(super) async fn for_installation(
        &self,
        boundary: &Declaration,
    ) -> Result<(Session, Turn), StoreError> {
        let connected = self
            .for_slow_activation(Work::Installation)
            .await?
            .ok_or_else(|| {
                StoreError::refused(
                    "the guards of other boundaries on this server are installed first",
                )
            })?;
        self.forget_missing_guard(boundary);
        Ok(connected)
    }

    pub(super) fn record_missing_guard(&self, boundary: &Declaration, epoch: Epoch) {
        self.missing_guards
            .lock()
            .insert(boundary.clone(), (epoch, Instant::now()));
    }

    pub(super) fn forget_missing_guard(&self, boundary: &Declaration) {
        self.missing_guards.lock().remove(boundary);
    }

    /// Whether a recent attempt to activate this epoch found no guard, and got no turn to install it.
    pub(super) fn is_guard_missing(&self, boundary: &Declaration, epoch: Epoch) -> bool {
        let mut missing = self.missing_guards.lock();
        missing.retain(|_, (_, at)| at.elapsed() < MAX_MISSING_GUARD_AGE);
        missing
            .get(boundary)
            .is_some_and(|(waiting, _)| *waiting == epoch)
    }

    /// Waits for a proof's turn, and returns it unstarted. `examine` gets the time of the request.
    pub(super) async fn queue_examination<'a, T, F>(
        &self,
        (request, urgency): (&ExamineRequest, Urgency),
        examine: impl FnOnce(Instant) -> F + Send + 'a,
    ) -> BoxFuture<'a, T>
    where
        F: Future<Output = T> + Send,
    {
        let requested = Instant::now();
        let turn = self
            .pool
            .tenant
            .enter(Work::examination(request, urgency))
            .await;
        turn.during(async move { examine(requested).await })
    }

    /// The part of the bypass audit that is the same for every boundary.
    pub async fn facts(
        &self,
        session: &Session,
        since: Instant,
    ) -> Result<Arc<DatabaseFacts>, StoreError> {
        let read = async { DatabaseFacts::read(session).await.map(Arc::new) };
        self.facts
            .get((Arc::clone(&session.identity), ()), since, read)
            .await
    }

    /// The guards of the boundaries other than `own`, which is given as `namespace/name`.
    pub async fn other_guards(
        &self,
        session: &Session,
        since: Instant,
        own: &str,
    ) -> Result<Vec<OtherGuard>, StoreError> {
        let all = self
            .guards
            .get(
                (Arc::clone(&session.identity), ()),
                since,
                self.guard_list.read(session),
            )
            .await?;
        Ok(all
            .iter()
            .filter(|guard| guard.boundary != own)
            .cloned()
            .collect())
    }

    /// Adds the results of a canary to `answers`. If the canary of another guard of the same `kind` has passed
    /// every probe at or after `since`, its results count, and `prove` does not run. Failures are never shared.
    pub(super) async fn prove_once(
        &self,
        (session, since, kind): (&Session, Instant, String),
        answers: &mut ProbeResults,
        prove: impl Future<Output = (ProbeResults, Result<(), StoreError>)>,
    ) -> Result<(), StoreError> {
        let pass = async {
            match prove.await {
                (results, Ok(())) if results.are_passed() => Ok(results),
                other => Err(other),
            }
        };

        let passed = self
            .canaries
            .get_ok((Arc::clone(&session.identity), kind), since, pass)
            .await;
        let (results, outcome) = passed.map_or_else(|failed| failed, |results| (results, Ok(())));
        answers.extend(results);
        outcome
    }

    /// Polls a boundary between proofs, until the future is dropped.
    pub fn follow(
        self: &Arc<Self>,
        subject: PolledBoundary,
        on_change: ChangeCallback,
        on_poll: PollCallback,
    ) -> BoxFuture<'static, ()> {
        let member = self.poller.add(subject, on_change, on_poll);
        let database = Arc::clone(self);
        async move { database.poller.run(member, &database.pool).await }.boxed()
    }
}

//! The connections of one credential (docs/development/design.md, Many boundaries in one database).
//!
//! A deposed primary keeps its connections and still calls itself primary, so an open connection does not show
//! where the address leads now. Every operation therefore starts with a new connection, which simultaneous
//! operations share, and reuses only sessions that have the same [identity](Session::identity).

use std::{
    cmp::Reverse,
    sync::{Arc, Weak},
    time::Duration,
};

use fencedlock_store::{
    Connector, ExamineError, StoreError,
    recent::RecentReads,
    scheduler::{Driver, Idle, Schedulers, Tenant, Work},
};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{session::Session, settings::ConnectionConfig};

/// How long a session stays open without work. It occupies a slot on the server, and blocks DROP DATABASE.
const IDLE_TIME: Duration = Duration::from_secs(2);
/// The least time that an open session gets to respond. A connection can die without being closed.
const MIN_PING_TIMEOUT: Duration = Duration::from_millis(500);

const DRIVER: Driver = Driver {
    connections: |work| match work {
        // A canary has two writing sessions.
        Work::Repair | Work::UrgentExamination | Work::RoutineExamination => 3,
        _ => 1,
    },
    address: |access| {
        Box::pin(async { Some(ConnectionConfig::read(access).await.ok()?.address()) })
    },
};

struct IdleSession {
    session: Idle<Session>,
    identity: Arc<str>,
    opened_at: Instant,
    idle_since: Instant,
}

#[derive(Default)]
struct IdleSessions {
    /// The one that was opened first comes last, and is used first: its plans and caches make a proof several
    /// times cheaper.
    sessions: Vec<IdleSession>,
    /// Whether the session that was opened first stays open without work.
    keeps_one: bool,
}

impl IdleSessions {
    fn close_expired(&mut self) {
        let kept = self.sessions.pop_if(|_| self.keeps_one);
        self.sessions
            .retain(|idle| idle.idle_since.elapsed() < IDLE_TIME);
        self.sessions.extend(kept);
    }

    /// Takes the first session that is still open.
    fn take(&mut self) -> Option<Session> {
        std::iter::from_fn(|| self.sessions.pop()).find_map(|idle| {
            idle.session
                .take()
                .filter(|session| !session.client.is_closed())
        })
    }
}

/// Its connections count against the server's budget, so a caller must hold a turn from [`Pool::tenant`].
pub(crate) struct Pool {
    pub(crate) tenant: Tenant,
    primary: RecentReads<(), Result<Arc<Primary>, ExamineError>>,
    idle: Arc<Mutex<IdleSessions>>,
}

/// The server that a new connection reached.
pub(crate) struct Primary {
    pub config: ConnectionConfig,
    identity: Arc<str>,
    /// At least as long as that connection took to open, so that a slow server keeps its sessions.
    ping_timeout: Duration,
}

impl Primary {
    /// Whether an open session still responds.
    async fn responds(&self, session: &Session) -> bool {
        let response =
            tokio::time::timeout(self.ping_timeout, session.client.check_connection()).await;
        response.is_ok_and(|response| response.is_ok())
    }
}

impl Pool {
    pub(crate) fn new(access: Connector, namespace: &str, schedulers: &Schedulers) -> Self {
        let tenant = Tenant::new(access, namespace, DRIVER, schedulers);
        Self {
            tenant,
            primary: RecentReads::default(),
            idle: Arc::default(),
        }
    }

    /// Returns a session on the server that the address has led to at or after `since`. It closes when dropped, unless
    /// it is [released](Self::release).
    pub(crate) async fn connect(
        &self,
        since: Instant,
    ) -> Result<(Arc<Primary>, Session), ExamineError> {
        self.connect_or_reuse(since, || self.idle.lock().take())
            .await
    }

    /// Like [`Self::connect`], with the open session that `reusable` returns instead of the pool's.
    pub(crate) async fn connect_or_reuse(
        &self,
        since: Instant,
        reusable: impl FnOnce() -> Option<Session>,
    ) -> Result<(Arc<Primary>, Session), ExamineError> {
        let mut opened = None;
        // Boxed once it runs, so that the callers that only wait stay small.
        let primary = self
            .primary
            .get((), since, async {
                Box::pin(self.find_primary(&mut opened)).await
            })
            .await?;

        self.idle
            .lock()
            .sessions
            .retain(|idle| idle.identity == primary.identity);

        if let Some(session) = reusable().filter(|session| session.identity == primary.identity) {
            // The turn may cover only one connection.
            opened = None;
            if primary.responds(&session).await {
                return Ok((primary, session));
            }
            // Whatever broke this session has probably broken the idle ones too.
            self.idle.lock().sessions.clear();
        }

        let session = match opened {
            Some(session) => session,
            None => self.open(&primary.config.with_generic_plans()).await?,
        };
        Ok((primary, session))
    }

    /// Finds the server with the current Secret and a new connection, which it leaves in `opened`.
    async fn find_primary(
        &self,
        opened: &mut Option<Session>,
    ) -> Result<Arc<Primary>, ExamineError> {
        let config = ConnectionConfig::read(&self.tenant.access).await?;
        self.tenant.locate(&config.address()).await;

        let started = Instant::now();
        let session = opened.insert(self.open(&config.with_generic_plans()).await?);
        let ping_timeout = started.elapsed().max(MIN_PING_TIMEOUT);
        self.tenant.identify(&session.server_id);
        self.tenant
            .last_login
            .record(&session.server_id, &session.user);

        Ok(Arc::new(Primary {
            config,
            identity: Arc::clone(&session.identity),
            ping_timeout,
        }))
    }

    /// Opens the two writing sessions of a canary. They must reach the server of the session that moves its fence,
    /// or its probes would fail although the guard works.
    pub(crate) async fn connect_writers(
        &self,
        config: &ConnectionConfig,
        control: &Session,
    ) -> Result<(Session, Session), StoreError> {
        let (first, second) = futures::try_join!(self.open(config), self.open(config))
            .map_err(ExamineError::into_inner)?;

        if [&first, &second]
            .iter()
            .any(|writer| writer.server_start != control.server_start)
        {
            return Err(StoreError::refused(format!(
                "{}: a new connection reached another server during the proof, as after a failover. If this \
                 persists, use a URL that leads to one primary only",
                config.field
            )));
        }
        Ok((first, second))
    }

    async fn open(&self, config: &ConnectionConfig) -> Result<Session, ExamineError> {
        let counted = self.tenant.count_connection();
        let mut session = config.connect_to_examine().await?;
        session.counted = counted;
        Ok(session)
    }

    /// Keeps a session open without work, for the caller alone.
    pub(crate) fn keep(&self, mut session: Session) -> Idle<Session> {
        // The server's identity may have led to another scheduler since the session was opened.
        drop(std::mem::take(&mut session.counted));
        session.counted = self.tenant.count_connection();
        self.tenant.keep(session)
    }

    /// Offers a session for reuse. It must have no running query, open transaction, lock or changed setting.
    pub(crate) fn release(&self, session: Session) {
        if session.is_full() {
            return;
        }

        let identity = Arc::clone(&session.identity);
        let opened_at = session.opened_at.into();
        let session = IdleSession {
            session: self.keep(session),
            identity,
            opened_at,
            idle_since: Instant::now(),
        };

        let mut idle = self.idle.lock();
        idle.sessions.push(session);
        idle.sessions.sort_by_key(|idle| Reverse(idle.opened_at));
        tokio::spawn(close_when_expired(Arc::downgrade(&self.idle)));
    }

    /// Sets whether one session stays open without work.
    pub(crate) fn keep_one(&self, keeps_one: bool) {
        let mut idle = self.idle.lock();
        idle.keeps_one = keeps_one;
        idle.close_expired();
    }
}

async fn close_when_expired(idle: Weak<Mutex<IdleSessions>>) {
    tokio::time::sleep(IDLE_TIME).await;
    if let Some(idle) = idle.upgrade() {
        idle.lock().close_expired();
    }
}

//! Notices a restart or a failover between two polls, so that the owners of Leases are admitted again at once.

use std::{future::pending, time::Duration};

use fencedlock_rules::SetupFault;
use fencedlock_store::{
    StoreError,
    poller::{in_time, step},
    scheduler::{Idle, Work},
};
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;

use crate::{Session, connection::pool::Pool};

/// The time between two attempts to reach a server that was lost.
const RECONNECT_DELAY: Duration = Duration::from_secs(1);
/// The time between two checks of the open session. `DROP DATABASE` waits 5 s for it to close.
const CHECK_PERIOD: Duration = Duration::from_millis(3_500);

/// Whether a statement waits to have the database for itself, in order to drop, rename or copy it.
const IS_IN_THE_WAY: &str = "select exists (select from pg_locks l join pg_database d on d.oid = l.objid \
    where l.classid = 'pg_database'::regclass and d.datname = current_database() \
    and l.mode in ('ShareLock', 'AccessExclusiveLock'))";

/// The session of the polls between two rounds.
pub(super) struct KeptSession {
    session: Idle<Session>,
    ended: CancellationToken,
    /// When it was last known to be in no statement's way.
    checked_at: Instant,
}

impl KeptSession {
    pub(super) fn new(pool: &Pool, session: Session, checked_at: Instant) -> Self {
        Self {
            checked_at,
            ended: session.ended.clone(),
            session: pool.keep(session),
        }
    }

    /// Returns the session, unless the scheduler has closed it to make room.
    pub(super) fn take(self) -> Option<Session> {
        self.session.take()
    }
}

/// Resolves when the server ends the kept session, or stops answering on it. Closes the session if it is in a
/// statement's way, and never resolves without one.
pub(super) async fn until_lost(pool: &Pool, kept: &mut Option<KeptSession>) {
    while let Some(open) = kept {
        timeout_at(open.checked_at + CHECK_PERIOD, open.ended.cancelled())
            .await
            .unwrap_or_default();

        let _turn = pool.tenant.enter(Work::Check).await;
        let Some(session) = kept.take().and_then(KeptSession::take) else {
            break;
        };

        let Ok(session) = give_way(pool, session).await else {
            return;
        };
        *kept = session.map(|session| KeptSession::new(pool, session, Instant::now()));
    }

    pending::<()>().await;
}

/// Returns the session, unless it is in a statement's way. The pool then keeps none either.
pub(super) async fn give_way(pool: &Pool, session: Session) -> Result<Option<Session>, StoreError> {
    if step(session.prepared_one(IS_IN_THE_WAY, &[])).await?.get(0) {
        pool.keep_one(false);
        return Ok(None);
    }
    Ok(Some(session))
}

/// Resolves when a new connection reaches a primary, or fails for a reason that does not pass by itself.
pub(super) async fn until_back(pool: &Pool) {
    loop {
        sleep(RECONNECT_DELAY).await;

        let _turn = pool.tenant.enter(Work::Check).await;
        match in_time(pool.connect(Instant::now())).await {
            Ok(Ok((_, session))) => return pool.release(session),
            Ok(Err(error)) if !may_pass_soon(error.inner()) => return,
            _ => {}
        }
    }
}

/// Whether a failure to connect is one of a restart or a switchover. A rejected login is not, and must not be repeated
/// every second.
pub(super) fn may_pass_soon(error: &StoreError) -> bool {
    matches!(error.fault(), None | Some(SetupFault::ConnectionInvalid))
}

//! Polls the catalogue and the privileges between proofs, and requests a proof after a change.
//!
//! All boundaries with the same connection settings are polled in one round. It starts with a new connection, which
//! notices a rejected login or another primary, and runs each query once, however many boundaries need its result.

use std::{
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use fencedlock_store::{
    ChangeCallback, PollCallback, StoreError, Timers, scheduler::Work, sql_rules::POLL_TIMEOUT,
};
use parking_lot::Mutex;
use tokio::{
    sync::Notify,
    time::{MissedTickBehavior, interval, timeout},
};

use super::{
    member::{self, Member},
    round::Round,
    takes,
};
use crate::{
    audit::bypass::AuditResults,
    connection::{
        error::Result,
        server::Server,
        session::Session,
        tracker::{Audited, Snapshot, Tracker},
    },
    guard::{context::Context, installed::Installed},
};

/// Runs the polls of one server's boundaries.
#[derive(Default)]
pub(crate) struct Poller {
    members: Mutex<Vec<Weak<Member>>>,
    joined: Notify,
    /// Held by the member whose future runs the polls for all.
    running: tokio::sync::Mutex<()>,
}

impl Poller {
    /// Polls a boundary until the returned future is dropped.
    pub(crate) fn follow(
        self: Arc<Self>,
        context: Context,
        timers: Timers,
        on_change: ChangeCallback,
        on_poll: PollCallback,
    ) -> impl Future<Output = ()> {
        let tracker = context
            .server
            .trackers
            .replace(context.template.id.clone(), Tracker::new(timers));

        let member = Arc::new(Member {
            context,
            tracker,
            on_change,
            on_poll,
            was_tried: AtomicBool::new(false),
            last_audit: Mutex::default(),
        });

        self.members.lock().push(Arc::downgrade(&member));
        self.joined.notify_one();

        async move {
            let _member = member;
            let _running = self.running.lock().await;
            // Boxed, because every member has this future and only one gets here.
            Box::pin(async {
                tokio::join!(
                    self.check_forever(timers.sql_poll),
                    self.unblock_takes_forever(timers.sql_poll)
                )
            })
            .await;
        }
    }

    fn members(&self) -> Vec<Arc<Member>> {
        let mut members = self.members.lock();
        members.retain(|member| member.strong_count() > 0);
        members.iter().filter_map(Weak::upgrade).collect()
    }

    async fn check_forever(&self, period: Duration) {
        let mut ticks = interval(period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let is_due = tokio::select! {
                biased;
                _ = ticks.tick() => true,
                () = self.joined.notified() => false,
            };

            let mut members = self.members();
            members.retain(|member| !member.was_tried.swap(true, Ordering::Relaxed) || is_due);
            check(&members).await;
        }
    }

    async fn unblock_takes_forever(&self, period: Duration) {
        loop {
            takes::unblock(&self.members()).await;
            tokio::time::sleep(period).await;
        }
    }
}

/// Records the state that a proof evaluates, for the next poll to compare with.
pub(crate) async fn record_examined(
    context: &Context,
    session: &mut Session,
    server: &Server,
    installed: &Installed,
    privileges: &str,
) -> Result<()> {
    if let Some(tracker) = context.server.trackers.get(&context.template.id) {
        tracker.record_examined(
            member::snapshot(context, session, server, installed, privileges).await?,
        );
    }
    Ok(())
}

/// Records the findings of a proof's bypass audit, for the next poll to compare with.
pub(crate) fn record_findings(context: &Context, findings: &AuditResults) {
    if let Some(tracker) = context.server.trackers.get(&context.template.id) {
        tracker.record_findings(findings.digest());
    }
}

/// Polls the members, and tells each whether the server answered. A timeout while reading the catalogue counts as an
/// answer, but says nothing about a guard.
async fn check(members: &[Arc<Member>]) {
    let Some(Member { context, .. }) = members.first().map(Arc::as_ref) else {
        return;
    };

    let tenant = &context.server.tenant;
    // A poll that gets no turn is reported like one that gets no answer, because it leaves changes unnoticed too.
    let Ok(_turn) = timeout(POLL_TIMEOUT, tenant.enter(Work::Check)).await else {
        return fail(members, &StoreError::TimedOut(POLL_TIMEOUT), Instant::now());
    };

    let began = Instant::now();
    let mut round = Round::default();
    let mut open: Option<(Session, Server)> = None;
    for (index, member) in members.iter().enumerate() {
        if open
            .as_ref()
            .is_none_or(|(session, _)| !session.is_usable())
        {
            let connected = step(connect(context, open.take().map(|(session, _)| session))).await;
            tenant.record_check(connected.as_ref().err());
            match connected {
                Ok(connected) => open = Some(connected),
                Err(error) => return fail(&members[index..], &error, began),
            }
        }
        let Some((session, server)) = &mut open else {
            return;
        };

        // Without a guard nothing is proven yet, and a proof is probably in the queue. Reporting the installation
        // would cause a second one.
        let is_skipped = member.is_uninstalled() && tenant.has_backlog(Work::UrgentExamination);
        let result = if is_skipped {
            None
        } else {
            Some(read(member, session, server, &mut round).await)
        };

        (member.on_poll)(Ok(()));
        match result {
            Some(Ok((snapshot, audited))) => member.report(snapshot, audited, began),
            Some(Err(StoreError::Refused(cause))) => {
                member.report(refused(cause.to_string()), Audited::default(), began);
            }
            Some(Err(_)) | None => {}
        }

        // Queries that are answered from memory never yield, and this thread also runs the takeovers.
        tokio::task::yield_now().await;
    }
}

/// Reads a member's guard, and if that is installed, its bypasses and targets. A later step that fails hides no
/// change that an earlier one has found.
async fn read(
    member: &Member,
    session: &mut Session,
    server: &Server,
    round: &mut Round,
) -> Result<(Snapshot, Audited), StoreError> {
    let (snapshot, installed) = step(member.read(session, server, round)).await?;
    if !installed.has_guard() {
        return Ok((snapshot, Audited::default()));
    }

    let log = |error: &StoreError| tracing::debug!(%error, "the next check repeats this read");
    let audit = step(member.audit(session, &installed, round)).await;
    let mut audited = audit.inspect_err(log).unwrap_or_default();

    if session.is_usable() && member.context.template.has_tables {
        let targets = step(round.targets(session, &member.context.spec.writer_users)).await;
        audited.targets = targets.inspect_err(log).ok();
    }

    Ok((snapshot, audited))
}

/// Opens the session of a round. It does not repeat the queries that failed on the session that it replaces.
async fn connect(context: &Context, replaced: Option<Session>) -> Result<(Session, Server)> {
    let failures = replaced.map(Session::into_failures).unwrap_or_default();
    let mut session = context.connect().await?;
    let server = Server::read_into(&mut session, &context.server.replication).await?;

    if let Some(identity) = server.unique_identity() {
        context.server.tenant.identify(&identity);
    }

    session.remember_results(failures);
    Ok((session, server))
}

/// The snapshot of a poll that the server refused.
fn refused(cause: String) -> Snapshot {
    Snapshot {
        digest: cause,
        ..Snapshot::default()
    }
}

/// Reports to each member that the round has failed. A refusal counts as an answer, and as a change of its state.
fn fail(members: &[Arc<Member>], error: &StoreError, began: Instant) {
    for member in members {
        if let StoreError::Refused(cause) = error {
            (member.on_poll)(Ok(()));
            member.report(refused(cause.to_string()), Audited::default(), began);
        } else {
            (member.on_poll)(Err(error.clone()));
        }
    }
}

/// Runs one step of a round, with the poll's timeout.
async fn step<T>(read: impl Future<Output = Result<T>>) -> Result<T, StoreError> {
    Ok(timeout(POLL_TIMEOUT, read)
        .await
        .map_err(|_| StoreError::TimedOut(POLL_TIMEOUT))??)
}

//! Polls the catalogue and the privileges between proofs, and requests a proof after a change.
//!
//! All boundaries with the same connection settings are polled in one round. It starts with a new connection, which
//! notices a rejected login or another primary, and runs each query once, however many boundaries need its result.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Instant,
};

use fencedlock_store::{
    ChangeCallback, PollCallback, StoreError, Timers,
    poller::{self, Rounds, in_time, step},
    scheduler::Work,
};
use parking_lot::Mutex;

use super::{
    member::{self, Member},
    round::Round,
    takes,
    vigil::Vigil,
};
use crate::{
    audit::bypass::AuditResults,
    connection::{
        error::Result,
        server::Server,
        session::Session,
        tracker::{Audited, Snapshot, Tracker},
    },
    guard::{
        context::Context,
        installed::{GuardRow, Installed},
    },
};

/// Runs the polls of one server's boundaries, in the order in which they joined.
pub(crate) type Poller = poller::Poller<u64, Member>;

/// Polls a boundary until the returned future is dropped.
pub(crate) fn follow(
    poller: Arc<Poller>,
    context: Context,
    timers: Timers,
    on_change: ChangeCallback,
    on_poll: PollCallback,
) -> impl Future<Output = ()> {
    static NEXT_KEY: AtomicU64 = AtomicU64::new(0);

    let tracker = context
        .server
        .trackers
        .replace(context.template.id.clone(), Tracker::new(timers));

    let member = Member {
        context,
        tracker,
        on_change,
        on_poll,
        last_audit: Mutex::default(),
    };
    let member = poller.add(NEXT_KEY.fetch_add(1, Ordering::Relaxed), member);
    async move {
        poller
            .run(member, MySqlRounds::default(), timers.sql_poll)
            .await;
    }
}

#[derive(Default)]
struct MySqlRounds {
    vigil: Vigil,
}

impl Rounds<Member> for MySqlRounds {
    const STARTS_WITH_NEW_MEMBERS: bool = true;

    /// Polls the members, and tells each whether the server answered. A timeout while reading the catalogue counts as an
    /// answer, but says nothing about a guard.
    async fn poll(&mut self, members: &[Arc<Member>], _total: usize) {
        let Some(Member { context, .. }) = members.first().map(Arc::as_ref) else {
            return;
        };

        let tenant = &context.server.tenant;
        // A poll that gets no turn is reported like one that gets no answer, because it leaves changes unnoticed too.
        let _turn = match in_time(tenant.enter(Work::Check)).await {
            Ok(turn) => turn,
            Err(error) => return fail(members, &error, Instant::now()),
        };

        self.vigil.release();
        let began = Instant::now();
        let mut round = Round::default();
        let mut open: Option<(Session, Server)> = None;
        for (index, member) in members.iter().enumerate() {
            if open
                .as_ref()
                .is_none_or(|(session, _)| !session.is_usable())
            {
                let connected =
                    step(connect(context, open.take().map(|(session, _)| session))).await;
                tenant.record_check(connected.as_ref().err());
                match connected {
                    Ok(connected) => open = Some(connected),
                    Err(error) => return fail(&members[index..], &error, began),
                }
            }
            let Some((session, server)) = &mut open else {
                return;
            };

            if index == 0 {
                self.vigil.remember(session);
                report_fences(members, session).await;
            }

            // Without a guard nothing is proven yet, and a proof is probably in the queue. Reporting the installation
            // would cause a second one.
            let is_skipped = member.is_uninstalled() && tenant.has_backlog(Work::UrgentExamination);
            let result = if is_skipped {
                None
            } else {
                Some(read(member, session, server, &mut round).await)
            };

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

        if let Some((session, _)) = open {
            self.vigil.keep(session);
        }
    }

    async fn until_reconnected(&mut self) {
        self.vigil.until_reconnected().await;
    }

    async fn beside_rounds(members: &[Arc<Member>]) {
        takes::unblock(members).await;
    }
}

/// Tells each member that the server has answered, and with which fence. It comes before the slow reads of the catalogue,
/// because an owner may be waiting for its readmission.
async fn report_fences(members: &[Arc<Member>], session: &mut Session) {
    let rows = step(GuardRow::read_where(session, "length(g.boundary) > 0")).await;
    let rows = rows.unwrap_or_default();
    for member in members {
        let row = rows.get(&member.context.template.id);
        (member.on_poll)(Ok(row.and_then(GuardRow::polled)));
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
    let failures = replaced.map_or_default(Session::into_failures);
    let mut session = context.connect().await?;
    let server = Server::read(&mut session).await?;

    let tenant = &context.server.tenant;
    let identity = server.unique_identity();
    if let Some(identity) = &identity {
        tenant.identify(identity);
    }
    // An old MariaDB has no identity.
    let name = identity.or_else(|| tenant.address()).unwrap_or_default();
    tenant.last_login.record(&name, &session.login);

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
            (member.on_poll)(Ok(None));
            member.report(refused(cause.to_string()), Audited::default(), began);
        } else {
            (member.on_poll)(Err(error.clone()));
        }
    }
}

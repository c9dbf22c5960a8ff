//! Polls the catalogue between proofs, and requests a proof when it changed.
//!
//! All boundaries with the same connection settings are polled together. Each round starts with a new connection,
//! which notices a rejected login or another primary. It then reads the [`markers`], and takes a new snapshot only
//! of the boundaries whose marker has changed.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use fencedlock_store::{
    Change, ChangeCallback, ExamineError, PollCallback, StoreError,
    change_detector::{ChangeDetector, Indicators},
    replication::ReplicationLog,
    scheduler::{Idle, Work},
    sql_rules::POLL_TIMEOUT,
};
use parking_lot::Mutex;
use tokio::{sync::Notify, time::timeout};

use super::{
    markers::{self, Marker, MarkerQuery},
    round::Round,
    snapshot::{Digests, PolledBoundary, Snapshot},
};
use crate::{
    Session,
    connection::{pool::Pool, session::is_transient},
};

/// The number of boundaries from which two sessions stay open: one for the polls, and one for all other work. A new
/// session has to load the metadata of every fence, which costs far more than reading them.
const KEEP_SESSION_FROM: usize = 10;

/// Runs the polls of one database's boundaries.
#[derive(Default)]
pub(crate) struct Poller {
    /// By `namespace/name` of the boundary.
    members: Mutex<BTreeMap<String, Weak<Member>>>,
    joined: Notify,
    /// Held by the member whose future runs the polls for all.
    running: tokio::sync::Mutex<()>,
    /// The readings of polls and proofs.
    pub(crate) replication: ReplicationLog,
}

/// A boundary that is polled.
pub(crate) struct Member {
    subject: PolledBoundary,
    on_change: ChangeCallback,
    on_poll: PollCallback,
    state: Mutex<MemberState>,
}

#[derive(Default)]
struct MemberState {
    was_tried: bool,
    detector: ChangeDetector<Digests>,
    /// The last snapshot, and the marker that was read before it.
    last: Option<(Snapshot, Option<Marker>)>,
    /// What proofs and coverage checks have evaluated since the last poll.
    examined: Digests,
}

impl Poller {
    pub(crate) fn add(
        &self,
        subject: PolledBoundary,
        on_change: ChangeCallback,
        on_poll: PollCallback,
    ) -> Arc<Member> {
        let name = subject.template.names.boundary.clone();
        let state = MemberState {
            detector: ChangeDetector::new(subject.timers),
            ..MemberState::default()
        };
        let member = Arc::new(Member {
            subject,
            on_change,
            on_poll,
            state: Mutex::new(state),
        });

        self.members.lock().insert(name, Arc::downgrade(&member));
        self.joined.notify_one();
        member
    }

    /// Keeps a member polled until the future is dropped. One member's future runs the polls for all.
    pub(crate) async fn run(&self, member: Arc<Member>, pool: &Pool) {
        let _running = self.running.lock().await;
        // Boxed, because every member has this future and only one gets here.
        Box::pin(async {
            let connection = PollConnection {
                pool,
                replication: &self.replication,
                session: None,
                keeps_session: false,
            };
            self.poll_forever(connection, member.subject.timers.sql_poll)
                .await;
        })
        .await;
    }

    async fn poll_forever(&self, mut connection: PollConnection<'_>, period: Duration) {
        let mut is_due = true;
        let mut next_round = tokio::time::Instant::now();
        loop {
            let mut members = self.members();
            connection.keeps_session = members.len() >= KEEP_SESSION_FROM;
            if is_due {
                next_round = tokio::time::Instant::now() + period;
            } else {
                members.retain(|member| !member.state.lock().was_tried);
            }

            connection.pool.keep_one(connection.keeps_session);
            connection.poll(&members).await;

            is_due = tokio::select! {
                biased;
                () = tokio::time::sleep_until(next_round) => true,
                () = self.joined.notified() => false,
            };
        }
    }

    fn members(&self) -> Vec<Arc<Member>> {
        let mut members = self.members.lock();
        members.retain(|_, member| member.strong_count() > 0);
        members.values().filter_map(Weak::upgrade).collect()
    }

    /// Records the state that a proof evaluates, for the next poll to compare with. Two equal polls
    /// do not show that nothing changed: a table can be created, proven and renamed between them.
    pub(crate) fn record_examined(&self, boundary: &str, digests: Digests) {
        let member = self.members.lock().get(boundary).and_then(Weak::upgrade);
        if let Some(member) = member {
            member.record_examined(digests);
        }
    }

    /// Records what a coverage check has read, for the boundaries with these writer roles.
    pub(crate) fn record_writable(&self, roles: &[String], digest: &str) {
        for member in self
            .members()
            .iter()
            .filter(|member| member.subject.spec.writer_roles == roles)
        {
            member.record_examined(Digests {
                writable: Some(digest.to_owned()),
                ..Digests::default()
            });
        }
    }
}

/// The connection of the polls.
struct PollConnection<'a> {
    pool: &'a Pool,
    replication: &'a ReplicationLog,
    session: Option<Idle<Session>>,
    /// Whether the session stays open between rounds.
    keeps_session: bool,
}

impl PollConnection<'_> {
    /// Polls the members, and tells each whether the server answered. An unavailable server is no evidence about
    /// their guards.
    async fn poll(&mut self, members: &[Arc<Member>]) {
        let queries: Vec<_> = members.iter().map(|member| member.begin_poll()).collect();
        if members.is_empty() {
            return;
        }

        let mut unpolled = members;
        if let Err(error) = self.poll_each(&mut unpolled, &queries).await {
            for member in unpolled {
                (member.on_poll)(Err(error.clone()));
            }
        }
    }

    /// Removes each member from `unpolled` once it is polled. Fails if the server stops answering.
    async fn poll_each(
        &mut self,
        unpolled: &mut &[Arc<Member>],
        queries: &[Option<MarkerQuery>],
    ) -> Result<(), StoreError> {
        let timed_out = |_| StoreError::TimedOut(POLL_TIMEOUT);
        // A poll that gets no turn is reported like one that gets no answer, because it leaves changes unnoticed too.
        let tenant = &self.pool.tenant;
        let _turn = timeout(POLL_TIMEOUT, tenant.enter(Work::Check))
            .await
            .map_err(timed_out)?;

        let connected = timeout(POLL_TIMEOUT, self.connect()).await;
        let connected =
            connected.unwrap_or_else(|_| Err(StoreError::TimedOut(POLL_TIMEOUT).into()));
        tenant.record_check(connected.as_ref().err().map(ExamineError::inner));
        let session = match connected {
            Ok(session) => session,
            Err(ExamineError::VoidsProof(error)) => {
                for member in *unpolled {
                    member.report(Snapshot::failed(&error), None);
                    (member.on_poll)(Ok(()));
                }
                return Ok(());
            }
            Err(ExamineError::Inconclusive(error)) => return Err(error),
        };

        let mut round = Round::begin(&session, self.replication).await?;
        let markers = markers::read(&session, queries, POLL_TIMEOUT)
            .await
            .map_err(timed_out)?;

        for (member, marker) in unpolled.iter().zip(markers) {
            let snapshot = if let Some(snapshot) = member.unchanged(marker.as_ref()) {
                Ok(snapshot)
            } else if let Some(snapshot) = member
                .uninstalled()
                .filter(|_| tenant.has_backlog(Work::UrgentExamination))
            {
                // Its proof is probably in the queue. Reporting the installation would cause a second one.
                Ok(snapshot)
            } else {
                session.count_guard(&member.subject.template.names.boundary);
                round.snapshot(&member.subject).await
            };

            match snapshot {
                Ok(mut snapshot) => {
                    snapshot.digests.server.clone_from(&round.server);
                    member.report(snapshot, marker);
                }
                Err(error @ (StoreError::Unreachable(_) | StoreError::TimedOut(_))) => {
                    return Err(error);
                }
                Err(error) if is_transient(&error) => {}
                Err(error) => member.report(Snapshot::failed(&error), marker),
            }

            (member.on_poll)(Ok(()));
            *unpolled = &unpolled[1..];
        }

        self.session = (self.keeps_session && !session.is_full()).then(|| self.pool.keep(session));
        Ok(())
    }

    async fn connect(&mut self) -> Result<Session, ExamineError> {
        let open = self.session.take();
        let now = tokio::time::Instant::now();
        let (_, session) = if self.keeps_session {
            // A session from the pool would keep the caches of its earlier work.
            self.pool.connect_or_reuse(now, || open?.take()).await?
        } else {
            self.pool.connect(now).await?
        };

        // A locked fence delays the polls of the other boundaries by this much. A slow query must end before the
        // step does, or the server would count as unreachable.
        session
            .run("set lock_timeout = '2s'; set statement_timeout = '6s'")
            .await?;
        Ok(session)
    }
}

impl Member {
    /// Returns the query for its marker, if its last snapshot has one.
    fn begin_poll(&self) -> Option<MarkerQuery> {
        let mut state = self.state.lock();
        state.was_tried = true;
        state.last.as_ref()?.0.marker_query.clone()
    }

    /// The last snapshot with the current epoch, if the marker shows that a new one would be the same.
    fn unchanged(&self, marker: Option<&Marker>) -> Option<Snapshot> {
        let state = self.state.lock();
        let marker = marker?;
        let (snapshot, before) = state.last.as_ref()?;
        let is_as_examined = state.examined.clone().or(&snapshot.digests) == snapshot.digests;

        let indicators = Indicators {
            epoch: marker.epoch,
            ..snapshot.indicators
        };
        (before.as_ref()?.digest == marker.digest && is_as_examined).then(|| Snapshot {
            indicators,
            ..snapshot.clone()
        })
    }

    /// The last snapshot, if neither it nor any proof since has found the guard installed.
    fn uninstalled(&self) -> Option<Snapshot> {
        let state = self.state.lock();
        let (snapshot, _) = state.last.as_ref()?;
        (snapshot.is_uninstalled && state.examined.guard.is_none()).then(|| snapshot.clone())
    }

    fn record_examined(&self, digests: Digests) {
        let mut state = self.state.lock();
        state.examined = digests.or(&state.examined);
    }

    fn report(&self, mut snapshot: Snapshot, marker: Option<Marker>) {
        let mut state = self.state.lock();
        let MemberState {
            last,
            examined,
            detector,
            ..
        } = &mut *state;

        if let Some((last, _)) = last {
            snapshot.digests = snapshot.digests.or(&last.digests);
            // An installation counts as no change once a proof has evaluated it. If that proof fails, it is
            // repeated anyway.
            if last.is_uninstalled && examined.guard.is_some() {
                detector.known = Some(examined.clone().or(&last.digests));
            }
        }

        let is_unexamined =
            std::mem::take(&mut state.examined).or(&snapshot.digests) != snapshot.digests;
        let has_changed = state.detector.update(
            snapshot.digests.clone(),
            snapshot.indicators,
            Instant::now(),
        );
        state.last = Some((snapshot, marker));
        drop(state);

        if has_changed || is_unexamined {
            (self.on_change)(Change::Guard);
        }
    }
}

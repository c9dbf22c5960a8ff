//! Polls the catalogue between proofs, and requests a proof when it changed.
//!
//! All boundaries with the same connection settings are polled together. Each round starts with a new connection,
//! which notices a rejected login or another primary. It then reads the [`markers`], and takes a new snapshot only
//! of the boundaries whose marker has changed.

use std::{sync::Arc, time::Instant};

use fencedlock_store::{
    Change, ChangeCallback, ExamineError, PollCallback, StoreError,
    change_detector::{ChangeDetector, Indicators},
    poller::{Poller, Rounds, in_time},
    scheduler::Work,
};
use parking_lot::Mutex;

use super::{
    markers::{self, Marker, MarkerQuery},
    restarts::{self, KeptSession},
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
pub(crate) struct DatabasePoller {
    /// By `namespace/name` of the boundary.
    poller: Poller<String, Member>,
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
    detector: ChangeDetector<Digests>,
    /// The last snapshot, and the marker that was read before it.
    last: Option<(Snapshot, Option<Marker>)>,
    /// What proofs and coverage checks have evaluated since the last poll.
    examined: Digests,
}

impl DatabasePoller {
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
        let member = Member {
            subject,
            on_change,
            on_poll,
            state: Mutex::new(state),
        };
        self.poller.add(name, member)
    }

    /// Keeps a member polled until the future is dropped.
    pub(crate) async fn run(&self, member: Arc<Member>, pool: &Pool) {
        let period = member.subject.timers.sql_poll;
        let connection = PollConnection {
            pool,
            session: None,
            watches_for_restart: false,
            keeps_session: false,
            is_lost: false,
        };
        self.poller.run(member, connection, period).await;
    }

    /// Records the state that a proof evaluates, for the next poll to compare with. Two equal polls
    /// do not show that nothing changed: a table can be created, proven and renamed between them.
    pub(crate) fn record_examined(&self, boundary: &str, digests: Digests) {
        if let Some(member) = self.poller.get(&boundary.to_owned()) {
            member.record_examined(digests);
        }
    }

    /// Records what a coverage check has read, for the boundaries with these writer roles.
    pub(crate) fn record_writable(&self, roles: &[String], digest: &str) {
        for member in self.poller.members() {
            if member.subject.spec.writer_roles == roles {
                member.record_examined(Digests {
                    writable: Some(digest.to_owned()),
                    ..Digests::default()
                });
            }
        }
    }
}

/// The connection of the polls.
struct PollConnection<'a> {
    pool: &'a Pool,
    session: Option<KeptSession>,
    /// Whether the boundaries are so many that the session stays open between rounds.
    keeps_session: bool,
    /// Whether a restart could keep the owner of a Lease out until the next round. The session then stays open to
    /// notice it.
    watches_for_restart: bool,
    /// Whether the last round lost the server.
    is_lost: bool,
}

impl Rounds<Member> for PollConnection<'_> {
    /// Polls the members, and tells each whether the server answered. An unavailable server is no evidence about
    /// their guards.
    async fn poll(&mut self, members: &[Arc<Member>], total: usize) {
        self.keeps_session = total >= KEEP_SESSION_FROM;
        self.pool.keep_one(self.keeps_session);

        let queries: Vec<_> = members.iter().map(|member| member.marker_query()).collect();
        if members.is_empty() {
            return;
        }

        let mut unpolled = members;
        self.is_lost = false;
        if let Err(error) = self.poll_each(&mut unpolled, &queries, total).await {
            self.is_lost |= error.is_outage();
            for member in unpolled {
                (member.on_poll)(Err(error.clone()));
            }
        }
    }

    async fn until_reconnected(&mut self) {
        if !self.watches_for_restart && !self.keeps_session {
            return std::future::pending().await;
        }

        if !self.is_lost {
            restarts::until_lost(self.pool, &mut self.session).await;
            self.is_lost = true;
        }
        restarts::until_back(self.pool).await;
    }
}

impl PollConnection<'_> {
    /// Removes each member from `unpolled` once it is polled. Fails if the server stops answering.
    async fn poll_each(
        &mut self,
        unpolled: &mut &[Arc<Member>],
        queries: &[Option<MarkerQuery>],
        total: usize,
    ) -> Result<(), StoreError> {
        let members = *unpolled;

        // A poll that gets no turn is reported like one that gets no answer, because it leaves changes unnoticed too.
        let tenant = &self.pool.tenant;
        let _turn = in_time(tenant.enter(Work::Check)).await?;

        let connected = in_time(self.connect()).await;
        let connected = connected.unwrap_or_else(|error| Err(error.into()));
        tenant.record_check(connected.as_ref().err().map(ExamineError::inner));
        self.is_lost = connected
            .as_ref()
            .is_err_and(|error| restarts::may_pass_soon(error.inner()));
        let session = match connected {
            Ok(session) => session,
            Err(ExamineError::VoidsProof(error)) => {
                for member in *unpolled {
                    member.report(Snapshot::failed(&error), None);
                    (member.on_poll)(Ok(None));
                }
                return Ok(());
            }
            Err(ExamineError::Inconclusive(error)) => return Err(error),
        };

        let connected_at = tokio::time::Instant::now();
        let mut round = Round::begin(&session).await?;
        let markers = markers::read(&session, queries).await?;

        // These owners wait, so they are reported before any snapshot is taken.
        let waiting: Vec<_> = markers
            .iter()
            .map(|marker| Some(marker.as_ref()?.fence).filter(|fence| fence.awaits_activation))
            .collect();
        for (member, fence) in members
            .iter()
            .zip(&waiting)
            .filter(|(_, fence)| fence.is_some())
        {
            (member.on_poll)(Ok(*fence));
        }

        for ((member, marker), reported) in members.iter().zip(markers).zip(waiting) {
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

            let fence = snapshot.as_ref().ok().and_then(|snapshot| snapshot.fence);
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

            if reported.is_none() {
                (member.on_poll)(Ok(fence));
            }
            *unpolled = &unpolled[1..];
        }

        // A round of the new members alone says nothing about the others.
        self.watches_for_restart &= members.len() < total;
        self.watches_for_restart |= members.iter().any(|member| member.may_have_lease_owner());

        if self.watches_for_restart || self.keeps_session {
            self.session = Some(KeptSession::new(self.pool, session, connected_at));
        }
        Ok(())
    }

    async fn connect(&mut self) -> Result<Session, ExamineError> {
        // A new connection waits behind `DROP DATABASE`, which in turn waits for the open session.
        let kept = self.session.take().filter(|_| self.keeps_session);
        let open = match kept.and_then(KeptSession::take) {
            Some(session) => restarts::give_way(self.pool, session)
                .await
                .unwrap_or_default(),
            None => None,
        };

        let now = tokio::time::Instant::now();
        let (_, session) = if self.keeps_session || self.watches_for_restart {
            // A session from the pool would keep the caches of its earlier work.
            self.pool
                .connect_or_reuse(now, || open.filter(|session| !session.is_full()))
                .await?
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
    fn marker_query(&self) -> Option<MarkerQuery> {
        self.state.lock().last.as_ref()?.0.marker_query.clone()
    }

    /// Whether it has the owner of a Lease, or may have one before the next round, once its guard is installed.
    fn may_have_lease_owner(&self) -> bool {
        let state = self.state.lock();
        state
            .last
            .as_ref()
            .is_some_and(|(snapshot, _)| snapshot.is_moved_by_operator || snapshot.is_uninstalled)
    }

    /// The last snapshot with the current epoch, if the marker shows that a new one would be the same.
    fn unchanged(&self, marker: Option<&Marker>) -> Option<Snapshot> {
        let state = self.state.lock();
        let marker = marker?;
        let (snapshot, before) = state.last.as_ref()?;
        let is_as_examined = state.examined.clone().or(&snapshot.digests) == snapshot.digests;

        let indicators = Indicators {
            epoch: marker.fence.epoch,
            ..snapshot.indicators
        };
        (before.as_ref()?.digest == marker.digest && is_as_examined).then(|| Snapshot {
            indicators,
            fence: snapshot.fence.and(Some(marker.fence)),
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

//! One running copy of the worker, behind a relay of its own.

use std::{
    collections::BTreeSet,
    net::SocketAddr,
    process::ExitStatus,
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

use fencedlock_store::worker_command::WorkerCommand;
use rustix::process::Signal;

use super::{pace::Pace, plan::Plan};
use crate::{
    descendants::{COPY_VARIABLE, Family},
    inconclusive::{Inconclusive, Reason},
    process::{Process, describe_exit},
    relay::{
        HeldMessage, Message, Patterns, Relay, Traffic,
        sockets::{self, PeerWatch},
    },
};

/// How long the servers may take to close the connections of a copy that has ended.
const DRAIN_LIMIT: Duration = Duration::from_secs(1);

/// An answer that takes longer than this may be waiting for a lock.
const SLOW_ANSWER: Duration = Duration::from_millis(400);

/// How often a running copy is inspected, and how often a quiet daemon's check is run.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

pub(super) struct WorkerCopy<'a> {
    plan: &'a Plan,
    family: Family,
    // The process is dropped first, so that it cannot react to its closed connections.
    process: Process,
    pub(super) relay: Relay,
    relay_ports: Vec<u16>,
    /// It owns the files that the copy's variables name.
    _command: WorkerCommand,
    began_at: Instant,
    /// When it was started or last resumed.
    running_since: Instant,
    /// `None` unless the worker is a daemon.
    pace: Option<Pace>,
    goal: Goal,
    peer_watch: Option<PeerWatch>,
    peers: BTreeSet<SocketAddr>,
}

/// When a daemon has done its work.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Goal {
    /// The message of the calibration after which its silence counts.
    pub(super) quiet_after: usize,
    /// Whether `--check` has to pass too.
    pub(super) awaits_check: bool,
}

/// What a copy has come to.
pub(super) enum Step {
    /// It is suspended at this message.
    Held(HeldMessage),
    /// It has exited, or it is a daemon and has done its work.
    Done,
    Unfinished,
}

/// How a copy ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Exited(ExitStatus),
    /// It is a daemon, and was terminated as planned.
    Terminated,
    TimedOut,
}

/// A copy that has ended.
#[derive(Clone)]
pub(super) struct Run {
    pub(super) end: End,
    pub(super) began_at: Instant,
    /// When it exited, or the drill began to terminate it.
    pub(super) ended_at: Instant,
    /// All that it sent, also while it was terminated.
    pub(super) traffic: Traffic,
    /// The number of messages before that.
    own_messages: usize,
    /// The addresses of its connections that led past the relay, if they were watched.
    pub(super) peers: BTreeSet<SocketAddr>,
    pub(super) output: String,
}

impl Run {
    pub(super) fn messages(&self) -> &[Message] {
        &self.traffic.messages[..self.own_messages]
    }
}

impl End {
    pub(super) fn is_success(self) -> bool {
        match self {
            Self::Exited(status) => status.success(),
            Self::Terminated => true,
            Self::TimedOut => false,
        }
    }

    /// Completes the sentence "The copy …".
    pub(super) fn describe(self) -> String {
        match self {
            Self::Exited(status) => describe_exit(status),
            Self::Terminated => "was terminated".into(),
            Self::TimedOut => "was terminated after --timeout".into(),
        }
    }
}

impl Drop for WorkerCopy<'_> {
    fn drop(&mut self) {
        self.family.kill();
    }
}

impl<'a> WorkerCopy<'a> {
    pub(super) async fn start(
        plan: &'a Plan,
        mut command: WorkerCommand,
        mut relay: Relay,
        pace: Option<Pace>,
        goal: Goal,
    ) -> Result<Self, Inconclusive> {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let tag = format!(
            "{}-{}",
            std::process::id(),
            COUNT.fetch_add(1, Ordering::Relaxed)
        );
        command.set(COPY_VARIABLE, &tag);

        let mut relay_ports = Vec::new();
        for (index, route) in plan.routes.iter().enumerate() {
            let first = relay_ports.len();
            for server in route.destinations() {
                relay_ports.push(relay.listen(index, server).await?);
            }
            route
                .redirect(&mut command, &relay_ports[first..])
                .map_err(|problem| Inconclusive::new(Reason::DrillFailed, problem.to_string()))?;
        }

        let process = Process::start(&command).map_err(|error| {
            let program = command.arguments.first().cloned().unwrap_or_default();
            let message = format!("{} cannot be started: {error}", program.display());
            Inconclusive::new(Reason::WorkerFailed, message)
        })?;

        Ok(Self {
            plan,
            family: Family {
                leader: process.group().unwrap_or_default(),
                tag,
            },
            process,
            relay,
            relay_ports,
            _command: command,
            began_at: Instant::now(),
            running_since: Instant::now(),
            pace,
            goal,
            peer_watch: None,
            peers: BTreeSet::new(),
        })
    }

    pub(super) fn watch_peers(&mut self) {
        self.peer_watch = Some(PeerWatch::start(self.family.clone()));
    }

    /// Notes the connections that are open now.
    pub(super) fn note_peers(&mut self) {
        self.peers.extend(sockets::peers_of(&self.family.pids()));
    }

    pub(super) const fn is_daemon(&self) -> bool {
        self.pace.is_some()
    }

    /// Lets the copy run until it is done or sends a message to hold, for at most `limit` since its start or resumption.
    /// `gives_up` gets the number of a message whose answer is overdue.
    pub(super) async fn advance(
        &mut self,
        limit: Duration,
        gives_up: impl Fn(usize) -> bool,
    ) -> Result<Step, Inconclusive> {
        let mut next_check = Instant::now();

        loop {
            tokio::select! {
                biased;
                Some(message) = self.relay.next_held() => {
                    self.send(Signal::STOP);
                    return Ok(Step::Held(message));
                }
                exit = self.process.exit_within(POLL_INTERVAL) => if exit?.is_some() {
                    let Some(message) = self.relay.last_held(POLL_INTERVAL).await else {
                        return Ok(Step::Done);
                    };
                    self.send(Signal::STOP);
                    return Ok(Step::Held(message));
                },
            }

            if self.is_quiet() && Instant::now() >= next_check {
                if !self.goal.awaits_check || self.passes_check().await? {
                    return Ok(Step::Done);
                }
                next_check = Instant::now() + CHECK_INTERVAL;
            }
            if self.running_since.elapsed() >= limit
                || self.blocked_message().is_some_and(&gives_up)
            {
                return Ok(Step::Unfinished);
            }
        }
    }

    /// Like [`Self::advance`], for as long as one run may take. Returns `None` if the copy holds no further message.
    pub(super) async fn next_held(&mut self) -> Result<Option<HeldMessage>, Inconclusive> {
        match self.advance(self.plan.setup.timeout, |_| false).await? {
            Step::Held(message) => Ok(Some(message)),
            Step::Done | Step::Unfinished => Ok(None),
        }
    }

    /// Returns `message` if it is the one that has `number` in `patterns`. Otherwise delivers it, and resumes the copy.
    pub(super) fn hold_only(
        &mut self,
        message: HeldMessage,
        patterns: &Patterns,
        number: usize,
    ) -> Option<HeldMessage> {
        if patterns.ends_at(number, &self.relay.traffic().messages[..message.number]) {
            return Some(message);
        }

        message.deliver();
        self.resume();
        None
    }

    fn is_quiet(&self) -> bool {
        self.pace.as_ref().is_some_and(|pace| {
            let last_work = pace.last_work(&self.relay.traffic().messages);
            last_work.is_some_and(|at| {
                at.max(self.running_since).elapsed() >= pace.quiet_after(self.goal.quiet_after)
            })
        })
    }

    /// Whether the check passes, and no work has begun meanwhile.
    async fn passes_check(&self) -> Result<bool, Inconclusive> {
        let data = self.plan.data_test.try_observe(self.plan.patience).await?;
        Ok(data.is_some_and(|data| data.is_passed_check()) && self.is_quiet())
    }

    fn send(&self, signal: Signal) {
        // The group gets it at once, and finding the others takes a moment.
        self.process.send(signal);
        self.family.send(signal);
    }

    pub(super) fn resume(&mut self) {
        self.send(Signal::CONT);
        self.restart_clock();
    }

    pub(super) const fn set_goal(&mut self, goal: Goal) {
        self.goal = goal;
    }

    /// Gives a copy that had to wait its full time again.
    pub(super) fn restart_clock(&mut self) {
        self.running_since = Instant::now();
    }

    /// The number of the copy's latest message, if its answer is overdue. A daemon's long poll does not count.
    pub(super) fn blocked_message(&self) -> Option<usize> {
        let traffic = self.relay.traffic();
        let number = traffic.unanswered_latest(SLOW_ANSWER, Instant::now())?;
        let is_idle = self
            .pace
            .as_ref()
            .is_some_and(|pace| pace.is_idle(&traffic.messages[number - 1]));
        (!is_idle).then_some(number)
    }

    /// Ends the copy now, and waits until the servers have processed all that it sent. `unfinished` is its end if it still runs.
    pub(super) async fn stop(mut self, unfinished: End) -> Result<Run, Inconclusive> {
        self.relay.stop_holding();
        let exit = self.process.exit_within(Duration::ZERO).await?;
        let (ended_at, own_messages) = (Instant::now(), self.relay.traffic().messages.len());
        if exit.is_none() {
            self.process.stop().await?;
        }

        // A child that the worker has left behind would write during the next point.
        self.process.send(Signal::KILL);
        self.family.kill();
        self.relay.until(DRAIN_LIMIT, Traffic::is_closed).await;
        if !self
            .relay
            .until(self.plan.setup.timeout, Traffic::is_settled)
            .await
        {
            return Err(Inconclusive::new(
                Reason::DrillFailed,
                "a server is still processing a message of a copy that has ended, so the data may yet change: raise --timeout",
            ));
        }

        let mut peers = std::mem::take(&mut self.peers);
        peers.extend(
            self.peer_watch
                .take()
                .into_iter()
                .flat_map(PeerWatch::finish),
        );
        peers.retain(|peer| {
            !(peer.ip().to_canonical().is_loopback() && self.relay_ports.contains(&peer.port()))
        });

        let traffic = self.relay.traffic().clone();
        Ok(Run {
            end: exit.map_or(unfinished, End::Exited),
            began_at: self.began_at,
            ended_at,
            own_messages: if exit.is_some() {
                traffic.messages.len()
            } else {
                own_messages
            },
            traffic,
            peers,
            output: self.process.last_output(),
        })
    }
}

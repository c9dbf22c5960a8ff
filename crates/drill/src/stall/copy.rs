//! One running copy of the worker, behind a relay of its own.

use std::{
    io,
    process::ExitStatus,
    time::{Duration, Instant},
};

use fencedlock_store::worker_command::WorkerCommand;
use rustix::process::Signal;

use super::plan::Plan;
use crate::{
    inconclusive::{Inconclusive, Reason},
    process::{Process, describe_exit},
    relay::{Aim, HeldMessage, Relay, Traffic},
};

/// How long the servers may take to close the connections of a copy that has ended.
const DRAIN_LIMIT: Duration = Duration::from_secs(1);

/// An answer that takes longer than this may be waiting for a lock.
const SLOW_ANSWER: Duration = Duration::from_millis(400);

pub(super) struct WorkerCopy {
    // The process is dropped first, so that it cannot react to its closed connections.
    pub(super) process: Process,
    pub(super) relay: Relay,
    /// When it was started or last resumed.
    running_since: Instant,
    work: Option<Duration>,
    timeout: Duration,
}

/// How a copy ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Exited(ExitStatus),
    /// It was terminated after `--work`, as planned.
    Terminated,
    /// It was terminated after `--timeout`.
    TimedOut,
}

/// A copy that has ended.
#[derive(Clone, Debug)]
pub(super) struct Run {
    pub(super) end: End,
    pub(super) ended_at: Instant,
    pub(super) traffic: Traffic,
    pub(super) output: String,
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
            Self::Terminated => "was terminated after --work".into(),
            Self::TimedOut => "was terminated after --timeout".into(),
        }
    }
}

impl WorkerCopy {
    pub(super) async fn start(
        plan: &Plan,
        mut command: WorkerCommand,
        aim: Aim,
    ) -> Result<Self, Inconclusive> {
        let mut relay = Relay::new(aim);
        for (index, route) in plan.routes.iter().enumerate() {
            let mut ports = Vec::new();
            for server in route.destinations() {
                ports.push(relay.listen(index, server).await?);
            }
            route
                .redirect(&mut command, &ports)
                .map_err(|problem| Inconclusive::new(Reason::DrillFailed, problem.to_string()))?;
        }

        let process = Process::start(&command).map_err(|error| {
            let program = command.arguments.first().cloned().unwrap_or_default();
            let message = format!("{} cannot be started: {error}", program.display());
            Inconclusive::new(Reason::WorkerFailed, message)
        })?;

        Ok(Self {
            process,
            relay,
            running_since: Instant::now(),
            work: plan.work,
            timeout: plan.setup.timeout,
        })
    }

    /// Suspends the copy at the next message to hold. Returns `None` if its run ends before it sends one.
    pub(super) async fn suspend_at_next_message(&mut self) -> io::Result<Option<HeldMessage>> {
        let time_left = self.time_left();
        let message = tokio::select! {
            biased;
            message = self.relay.next_held() => message,
            exit = self.process.exit_within(time_left) => exit.map(|_| None)?,
        };

        if message.is_some() {
            self.process.send(Signal::STOP);
        }
        Ok(message)
    }

    pub(super) fn resume(&mut self) {
        self.process.send(Signal::CONT);
        self.restart_clock();
    }

    /// The number of the copy's latest message, if its answer is overdue.
    pub(super) fn blocked_message(&self) -> Option<usize> {
        self.relay
            .traffic()
            .unanswered_latest(SLOW_ANSWER, Instant::now())
    }

    /// The time until the drill terminates the copy.
    pub(super) fn time_left(&self) -> Duration {
        let allowed = self.work.unwrap_or(self.timeout);
        allowed.saturating_sub(self.running_since.elapsed())
    }

    /// Gives a copy that had to wait its full time again.
    pub(super) fn restart_clock(&mut self) {
        self.running_since = Instant::now();
    }

    /// Waits until the copy has ended, and the servers have processed all that it sent.
    pub(super) async fn finish(mut self) -> Result<Run, Inconclusive> {
        let end = if let Some(status) = self.process.exit_within(self.time_left()).await? {
            End::Exited(status)
        } else {
            self.process.stop().await?;
            self.work.map_or(End::TimedOut, |_| End::Terminated)
        };
        let ended_at = Instant::now();

        // A child that the worker has left behind would write during the next point.
        self.process.send(Signal::KILL);
        self.relay.stop_holding();
        self.relay.until(DRAIN_LIMIT, Traffic::is_closed).await;
        if !self.relay.until(self.timeout, Traffic::is_settled).await {
            return Err(Inconclusive::new(
                Reason::DrillFailed,
                "a server is still processing a message of a copy that has ended, so the data may yet change: raise --timeout",
            ));
        }

        let traffic = self.relay.traffic().clone();
        Ok(Run {
            end,
            ended_at,
            traffic,
            output: self.process.last_output(),
        })
    }
}

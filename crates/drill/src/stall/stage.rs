//! Prepares the data and starts copies, for both the calibration and the trials.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use super::{
    copy::{End, Goal, Run, WorkerCopy},
    pace::Pace,
    plan::Plan,
};
use crate::{
    builtin::{Expiries, Reset, Snapshots},
    data::{DataTest, Observation},
    inconclusive::Inconclusive,
    process::{ShellCommand, shell_arguments},
    relay::{Aim, Relay},
    setup::{Grants, with_claim},
};

/// Which command a copy runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Job {
    Worker,
    /// `--successor`, or else the worker.
    Successor,
}

/// A shell command that has not ended, as when the suspended copy has locked a row that it needs, and those that follow it.
pub(super) struct Unfinished<'a> {
    running: ShellCommand,
    later: Vec<(&'static str, &'a str)>,
}

pub(super) struct Stage<'a> {
    pub(super) plan: &'a Plan,
    /// `None` if the worker acquires its lock itself.
    grants: Option<&'a mut dyn Grants>,
    confirm: &'a dyn Fn(&str) -> bool,
    pub(super) expiries: Expiries<'a>,
    snapshots: Snapshots,
    /// For the worker and for `--successor`, if it is a daemon.
    paces: [Option<Pace>; 2],
    /// The second copy's messages that have waited for all of `--patience`. The store evidently does not end a session
    /// that blocks them, so later trials need not wait again.
    pub(super) endless_waits: BTreeSet<usize>,
    /// The longest that `--expire` or `--change`, and the data test, have taken while no copy ran.
    slowest_command: Duration,
    slowest_observation: Duration,
}

impl<'a> Stage<'a> {
    pub(super) fn new(
        plan: &'a Plan,
        grants: Option<&'a mut dyn Grants>,
        confirm: &'a dyn Fn(&str) -> bool,
    ) -> Self {
        Self {
            plan,
            grants,
            confirm,
            expiries: Expiries::new(&plan.setup.expire, confirm),
            snapshots: Snapshots::default(),
            paces: [None, None],
            endless_waits: BTreeSet::new(),
            slowest_command: Duration::ZERO,
            slowest_observation: Duration::ZERO,
        }
    }

    /// Prepares the built-in forms. Call [`Self::close`] even if this fails.
    pub(super) async fn open(&mut self) -> Result<(), Inconclusive> {
        if self.plan.setup.reset.contains(&Reset::Snapshot) {
            self.snapshots.take(&self.plan.routes, self.confirm).await?;
        }
        self.expiries.connect(&self.plan.routes).await
    }

    pub(super) async fn close(&self) -> Vec<Inconclusive> {
        self.snapshots.put_back().await
    }

    /// Whether the drill itself hands the lock from one copy to the next.
    pub(super) const fn grants_the_lock(&self) -> bool {
        self.grants.is_some()
    }

    /// Restores the data, and frees the lock in case the last copy has not released it.
    pub(super) async fn reset(&mut self) -> Result<(), Inconclusive> {
        let setup = &self.plan.setup;
        self.expiries.run(None).await?;
        self.snapshots.restore().await?;

        // With grants it runs as the owner, because a guard refuses it otherwise.
        for text in setup.reset_commands() {
            let command = with_claim(&shell_arguments(text), self.grants.as_deref_mut()).await?;
            ShellCommand::start_prepared("--reset", &command)?
                .succeed(setup.timeout)
                .await?;
        }

        self.expiries.keep_present_entries().await?;
        self.free_lock().await
    }

    pub(super) async fn free_lock(&mut self) -> Result<(), Inconclusive> {
        self.expiries.run(None).await?;
        for text in self.plan.setup.expire_commands() {
            self.run_command("--expire", text).await?;
        }
        Ok(())
    }

    pub(super) async fn run_command(
        &mut self,
        flag: &'static str,
        text: &str,
    ) -> Result<(), Inconclusive> {
        let began = Instant::now();
        ShellCommand::start(flag, text)?
            .succeed(self.plan.setup.timeout)
            .await?;
        self.slowest_command = self.slowest_command.max(began.elapsed());
        Ok(())
    }

    /// Ends the ownership of a suspended copy, and changes the input.
    pub(super) async fn expire_and_change(
        &mut self,
        suspended: &Relay,
    ) -> Result<Option<Unfinished<'a>>, Inconclusive> {
        let setup = &self.plan.setup;
        if setup.expire.is_empty() && !self.grants_the_lock() {
            tokio::time::sleep(setup.lease_duration).await;
        }
        self.expiries.run(Some(suspended)).await?;

        let expire = setup.expire_commands().map(|text| ("--expire", text));
        let mut commands = expire.chain(setup.change_command().map(|text| ("--change", text)));
        while let Some((flag, text)) = commands.next() {
            let mut running = ShellCommand::start(flag, text)?;
            match running
                .process
                .exit_within(self.slowest_command * 2 + self.plan.patience)
                .await?
            {
                Some(status) => running.require_success(status)?,
                None => {
                    return Ok(Some(Unfinished {
                        running,
                        later: commands.collect(),
                    }));
                }
            }
        }

        self.expiries.keep_present_entries().await?;
        Ok(None)
    }

    pub(super) async fn complete(
        &mut self,
        mut commands: Unfinished<'_>,
    ) -> Result<(), Inconclusive> {
        commands.running.succeed(self.plan.setup.timeout).await?;
        for (flag, text) in commands.later {
            self.run_command(flag, text).await?;
        }
        Ok(())
    }

    pub(super) fn pace(&mut self, job: Job) -> &mut Option<Pace> {
        let is_other = job == Job::Successor && self.plan.setup.successor.is_some();
        &mut self.paces[usize::from(is_other)]
    }

    /// The goal of a copy that has work to do.
    pub(super) const fn until_done(&self) -> Goal {
        Goal {
            quiet_after: 0,
            awaits_check: matches!(self.plan.data_test, DataTest::Check(_)),
        }
    }

    pub(super) async fn start_copy(
        &mut self,
        job: Job,
        aim: Aim,
        goal: Goal,
    ) -> Result<WorkerCopy<'a>, Inconclusive> {
        let setup = &self.plan.setup;
        let arguments = match (job, &setup.successor) {
            (Job::Successor, Some(text)) => shell_arguments(text),
            _ => setup.command.clone(),
        };

        let command = with_claim(&arguments, self.grants.as_deref_mut()).await?;
        let relay = Relay::new(aim, self.expiries.reads_traffic());
        let pace = self.pace(job).clone();
        WorkerCopy::start(self.plan, command, relay, pace, goal).await
    }

    /// Lets a copy run to its end without holding it.
    pub(super) async fn finish(&mut self, mut copy: WorkerCopy<'_>) -> Result<Run, Inconclusive> {
        copy.relay.stop_holding();
        copy.next_held().await?;
        self.stop(copy).await
    }

    /// Ends a copy now.
    pub(super) async fn stop(&mut self, copy: WorkerCopy<'_>) -> Result<Run, Inconclusive> {
        let unfinished = if copy.is_daemon() {
            End::Terminated
        } else {
            End::TimedOut
        };
        let run = copy.stop(unfinished).await?;
        self.expiries.remember(run.traffic.sent());
        Ok(run)
    }

    /// Looks at the data while no copy runs.
    pub(super) async fn observe(&mut self) -> Result<Observation, Inconclusive> {
        let began = Instant::now();
        let observation = self.plan.data_test.observe(self.plan.setup.timeout).await?;
        self.slowest_observation = self.slowest_observation.max(began.elapsed());
        Ok(observation)
    }

    /// Runs an `--invariant` that stands beside another test, and returns its result if it fails.
    pub(super) async fn broken_invariant(&self) -> Result<Option<Observation>, Inconclusive> {
        let Some(invariant) = &self.plan.invariant else {
            return Ok(None);
        };
        let observation = invariant.observe(self.plan.setup.timeout).await?;
        Ok((!observation.is_passed_check()).then_some(observation))
    }

    /// Looks at the data while a copy is suspended. Returns `None` if that copy's locks prevent it.
    pub(super) async fn try_observe(&self) -> Result<Option<Observation>, Inconclusive> {
        let limit = self.slowest_observation * 4 + Duration::from_secs(2);
        self.plan.data_test.try_observe(limit).await
    }
}

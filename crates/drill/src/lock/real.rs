//! `fencedlock drill --real` without `--via`: stalls a worker once, after it has run for a while.
//!
//! The first copy is suspended, loses the lock to the second, and is resumed. Both are stopped and the Lease is
//! released, regardless of the outcome. If the coordinator is external, the command acquires the lock itself.

use std::{
    ffi::OsString,
    io,
    process::{ExitStatus, Stdio},
    time::{Duration, Instant},
};

use fencedlock_admin::{
    AdminError, LockHandle, NoEpoch,
    boundary_result::{ExaminationResult, ExaminedBoundary},
    child_process::{self, ChildProcess, Signals},
    examinations::examine,
};
use fencedlock_core::api::{FencedLock, ShortDuration};
use fencedlock_store::worker_command::WorkerCommand;
use rustix::process::Signal;

use super::{
    evaluation::{RealRefusals, Worker, Workers},
    lease::{Lease, LeaseGrants, Owner},
};
use crate::{
    data::{DataResult, DataTest, Observation},
    inconclusive::Inconclusive,
    process::{GRACE_PERIOD, describe_exit},
    setup::{GrantError, Grants, Setup},
};

/// The inputs of a drill that stalls a worker once.
#[derive(Clone, Debug)]
pub struct SingleStall {
    pub setup: Setup,
    pub data_test: Option<DataTest>,
    /// The time that the copies run at each step.
    pub work: ShortDuration,
}

pub(super) struct RealDrill<'a> {
    pub(super) handle: &'a LockHandle,
    pub(super) lock: &'a FencedLock,
    pub(super) stall: &'a SingleStall,
}

/// The running copies, and the results so far.
#[derive(Default)]
struct DrillState {
    first: WorkerProcess,
    second: WorkerProcess,
    result: Workers,
}

/// One copy of the command.
#[derive(Default)]
struct WorkerProcess {
    /// The candidate that holds the Lease for it, unless the coordinator is external.
    owner: Option<Owner>,
    /// `None` until the candidate has an epoch.
    process: Option<ChildProcess>,
}

/// The boundaries, with their refusal counts, and the data just before the first copy was resumed.
struct BeforeResumption {
    boundaries: Vec<ExaminedBoundary>,
    data: Option<Observation>,
    /// Whether the second copy has changed the result of the data test.
    has_changed: bool,
}

/// The reason why the scenario ended early.
#[derive(Debug, thiserror::Error)]
enum Incomplete {
    #[error("the drill was interrupted ({0:?})")]
    Interrupted(Signal),
    #[error("{}: {error}", program.display())]
    NotStarted { program: OsString, error: io::Error },
    #[error(
        "the first copy {} before the second copy took over: give it work that lasts longer than --work {work}, or \
         pass --via",
        describe_exit(*.status)
    )]
    FirstCopyEnded {
        status: ExitStatus,
        work: ShortDuration,
    },
    #[error("the second copy {} although it owns the lock", describe_exit(*.0))]
    SecondCopyFailed(ExitStatus),
    #[error("the second copy lost the lock, so the refused writes may be its own: {0}")]
    SecondCopyLost(NoEpoch),
    #[error(
        "nothing shows that the second copy took over: --check passed before its run too, and no guard refused the \
         first copy. Pass --via, or use --state"
    )]
    NoTakeover,
    #[error(
        "{boundary:?} refused {count} writes while the copies owned the lock, so later refusals prove nothing"
    )]
    OwnerRefused { boundary: String, count: u64 },
    #[error(
        "--check fails before the first copy is resumed, so it cannot show what that copy does"
    )]
    CheckFailsEarly,
    #[error(
        "the second copy did not change the output of --state: make sure that it takes over and writes within --work, \
         and print a value that differs between the copies"
    )]
    StateUnchanged,
    #[error("{}", explain(.0))]
    ShellCommand(Inconclusive),
    #[error(transparent)]
    Grant(#[from] GrantError),
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl RealDrill<'_> {
    /// Runs the takeover. If it completes, `examined` is replaced with the results of the final proofs.
    pub(super) async fn run(
        &self,
        examined: &mut Vec<ExaminedBoundary>,
    ) -> io::Result<(Workers, Option<DataResult>)> {
        let mut signals = Signals::new()?;
        let mut state = DrillState::default();
        let before = match self.reset(&mut signals).await {
            Ok(()) => interruptible(&mut signals, self.take_over(&mut state, examined)).await,
            Err(failure) => Err(failure),
        };
        // Cleanup cannot be interrupted, so that no process is left running with a claim.
        let mut workers = state.stop().await;

        let results = match before {
            Ok(before) => interruptible(&mut signals, self.evaluate(before, &mut workers)).await,
            Err(failure) => Err(failure),
        };
        match results {
            Ok((after, data)) => {
                *examined = after;
                Ok((workers, data))
            }
            Err(failure) => {
                workers.failure = Some(failure.to_string());
                Ok((workers, None))
            }
        }
    }

    /// Runs `--reset` in a term of its own. The Lease is released even after a signal.
    async fn reset(&self, signals: &mut Signals) -> Result<(), Incomplete> {
        let mut grants = self.lease().map(LeaseGrants::new);
        let as_owner = grants.as_mut().map(|grants| grants as &mut dyn Grants);
        let reset = async {
            self.stall
                .setup
                .reset(as_owner)
                .await
                .map_err(Incomplete::ShellCommand)
        };
        let result = interruptible(signals, reset).await;

        if let Some(grants) = &mut grants {
            grants.release().await;
        }
        result
    }

    /// Runs the scenario until the resumed first copy exits or has run for `--work`.
    async fn take_over(
        &self,
        state: &mut DrillState,
        initial: &[ExaminedBoundary],
    ) -> Result<BeforeResumption, Incomplete> {
        self.run_first_copy(state).await?;

        state.first.send(Signal::STOP);
        let data_at_stall = self.run_second_copy(state).await?;

        let data = self.observe().await?;
        let before = BeforeResumption {
            boundaries: self.examine().await?,
            has_changed: data_at_stall
                .as_ref()
                .zip(data.as_ref())
                .is_some_and(|(before, after)| !before.equals(after)),
            data,
        };
        check_no_refusals(initial, &before.boundaries)?;
        before.check_data_is_usable()?;

        self.resume_first_copy(state).await?;
        Ok(before)
    }

    async fn run_first_copy(&self, state: &mut DrillState) -> Result<(), Incomplete> {
        let DrillState { first, result, .. } = state;
        first.owner = self
            .lease()
            .map(|lease| lease.compete_briefly("first"))
            .transpose()?;
        let command = self.wait_for_lock(first, &mut result.first).await?;
        first.spawn(&command)?;

        match first.exit_within(self.stall.work.get()).await? {
            None => Ok(()),
            Some(status) => Err(Incomplete::FirstCopyEnded {
                status,
                work: self.stall.work,
            }),
        }
    }

    /// Lets the lock expire, and the second copy work. Returns the data from before that copy started.
    async fn run_second_copy(
        &self,
        state: &mut DrillState,
    ) -> Result<Option<Observation>, Incomplete> {
        let DrillState {
            first,
            second,
            result,
        } = state;

        let setup = &self.stall.setup;
        let suspended_at = Instant::now();
        match &first.owner {
            Some(owner) => owner.candidate.stall(),
            // The drill cannot observe an external lock, and the second copy may skip its work if it is held.
            None if setup.expire.is_none() => tokio::time::sleep(setup.lease_duration).await,
            None => {}
        }
        setup.expire().await.map_err(Incomplete::ShellCommand)?;

        second.owner = self
            .lease()
            .map(|lease| lease.compete("second"))
            .transpose()?;
        let mut worker = Worker::default();
        let command = self.wait_for_lock(second, &mut worker).await?;
        result.takeover_milliseconds = Some(millis_since(suspended_at));
        let worker = result.second.insert(worker);

        // The second copy gets time to write, because some boundaries learn of a new owner only from its first write.
        let data = self.observe().await?;
        second.spawn(&command)?;
        let exit = second.exit_within(self.stall.work.get()).await?;
        if let Some(status) = exit.filter(|status| !status.success()) {
            return Err(Incomplete::SecondCopyFailed(status));
        }

        // Stop the second copy if its writes could be mistaken for the first copy's: they change the tested data, and
        // they are refused if the first copy acquires an external lock again.
        if second.owner.is_none() || self.stall.data_test.is_some() {
            worker.end = second.stop_process().await;
        }
        Ok(data)
    }

    async fn resume_first_copy(&self, state: &mut DrillState) -> Result<(), Incomplete> {
        let resumed_at = Instant::now();
        state.first.send(Signal::CONT);
        if let Some(status) = state.first.exit_within(self.stall.work.get()).await? {
            state.result.first_ended_after_milliseconds = Some(millis_since(resumed_at));
            state.result.first.end = describe_exit(status);
        }

        match state
            .second
            .owner
            .as_ref()
            .map(|owner| owner.candidate.epoch())
        {
            Some(Err(reason)) => Err(Incomplete::SecondCopyLost(reason)),
            _ => Ok(()),
        }
    }

    /// Judges the data and counts the refusals, after both copies have stopped.
    async fn evaluate(
        &self,
        before: BeforeResumption,
        workers: &mut Workers,
    ) -> Result<(Vec<ExaminedBoundary>, Option<DataResult>), Incomplete> {
        let data = self.observe().await?;
        let after = self.examine().await?;
        workers.refusals = refusals_between(&before.boundaries, &after);

        let result = data.and_then(|data| data.judge(before.data.as_ref()));
        let was_refused = workers
            .refusals
            .iter()
            .any(|boundary| boundary.refused > Some(0));
        let was_taken_over = self.lease().is_some() || before.has_changed || was_refused;
        if !was_taken_over && result.as_ref().is_some_and(|result| result.held) {
            return Err(Incomplete::NoTakeover);
        }
        Ok((after, result))
    }

    /// Returns the copy's command, and records its grant. It returns at once if the command acquires the lock itself.
    async fn wait_for_lock(
        &self,
        copy: &mut WorkerProcess,
        worker: &mut Worker,
    ) -> Result<WorkerCommand, Incomplete> {
        let arguments = &self.stall.setup.command;
        let Some((lease, owner)) = self.lease().zip(copy.owner.as_mut()) else {
            return Ok(WorkerCommand {
                arguments: arguments.clone(),
                ..WorkerCommand::default()
            });
        };

        owner.identity().clone_into(&mut worker.holder);
        let epoch = lease.wait_for_epoch(owner).await?;
        worker.epoch = Some(epoch);
        Ok(owner.command(arguments, epoch)?)
    }

    fn lease(&self) -> Option<Lease<'_>> {
        Lease::of(self.handle, self.lock, self.stall.setup.lease_duration)
    }

    async fn examine(&self) -> Result<Vec<ExaminedBoundary>, Incomplete> {
        Ok(examine(self.handle, self.lock).await?)
    }

    async fn observe(&self) -> Result<Option<Observation>, Incomplete> {
        let Some(test) = &self.stall.data_test else {
            return Ok(None);
        };
        test.observe(self.stall.setup.timeout)
            .await
            .map(Some)
            .map_err(Incomplete::ShellCommand)
    }
}

impl BeforeResumption {
    /// Checks that the data could show a late write of the first copy.
    fn check_data_is_usable(&self) -> Result<(), Incomplete> {
        match &self.data {
            Some(data) if data.failed_check().is_some() => Err(Incomplete::CheckFailsEarly),
            Some(Observation::State(_)) if !self.has_changed => Err(Incomplete::StateUnchanged),
            _ => Ok(()),
        }
    }
}

impl DrillState {
    /// Stops both copies and releases the Lease. Keeps any exit that is already recorded.
    async fn stop(mut self) -> Workers {
        // Stop the second copy first, so that it cannot acquire the Lease when the first releases it.
        let copies = [
            (self.second, self.result.second.as_mut()),
            (self.first, Some(&mut self.result.first)),
        ];
        for (mut copy, worker) in copies {
            let end = copy.stop_process().await;
            if let Some(owner) = &mut copy.owner {
                owner.candidate.release().await;
            }
            if let Some(worker) = worker.filter(|worker| worker.end.is_empty()) {
                worker.end = end;
            }
        }

        self.result
    }
}

impl WorkerProcess {
    fn spawn(&mut self, command: &WorkerCommand) -> Result<(), Incomplete> {
        let process = child_process::start(command, true, |child| {
            child.stdin(Stdio::null()).stdout(io::stderr());
        });
        let program = command.arguments.first().cloned().unwrap_or_default();
        self.process = Some(process.map_err(|error| Incomplete::NotStarted { program, error })?);
        Ok(())
    }

    fn send(&self, signal: Signal) {
        if let Some(process) = &self.process {
            process.send(signal);
        }
    }

    /// Returns the command's exit status if it exits within `timeout`.
    async fn exit_within(&mut self, timeout: Duration) -> Result<Option<ExitStatus>, Incomplete> {
        let Some(process) = &mut self.process else {
            return Ok(None);
        };
        tokio::time::timeout(timeout, process.wait())
            .await
            .ok()
            .transpose()
            .map_err(Incomplete::Io)
    }

    /// Stops the command, and describes how it ended.
    async fn stop_process(&mut self) -> String {
        let exit = self.exit_within(Duration::ZERO).await.ok().flatten();
        // Even after an exit, its child processes may be running with the same claim.
        let was_killed = match &mut self.process {
            Some(process) => Some(process.stop(GRACE_PERIOD).await.unwrap_or_default()),
            None => None,
        };

        match (exit, was_killed) {
            (Some(status), _) => describe_exit(status),
            (None, None) => "was not started".into(),
            (None, Some(true)) => "ran until it was killed".into(),
            (None, Some(false)) => "ran until it was terminated".into(),
        }
    }
}

/// Runs a step, and fails if a signal arrives first.
async fn interruptible<T>(
    signals: &mut Signals,
    step: impl Future<Output = Result<T, Incomplete>>,
) -> Result<T, Incomplete> {
    tokio::select! {
        result = step => result,
        signal = signals.next() => Err(Incomplete::Interrupted(signal)),
    }
}

/// The message of a failed shell command, with the last line of its output.
fn explain(
    Inconclusive {
        message, output, ..
    }: &Inconclusive,
) -> String {
    match output.lines().last() {
        Some(line) => format!("{message}. Its last line is: {line}"),
        None => message.clone(),
    }
}

fn millis_since(start: Instant) -> u64 {
    u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX)
}

/// Fails if a guard refused a write before the first copy was resumed, when each copy wrote only as the owner.
fn check_no_refusals(
    before: &[ExaminedBoundary],
    after: &[ExaminedBoundary],
) -> Result<(), Incomplete> {
    for RealRefusals { boundary, refused } in refusals_between(before, after) {
        if let Some(count @ 1..) = refused {
            return Err(Incomplete::OwnerRefused { boundary, count });
        }
    }
    Ok(())
}

/// Counts the writes that each boundary refused between two proofs. The count is `None` unless both
/// reported one.
fn refusals_between(before: &[ExaminedBoundary], after: &[ExaminedBoundary]) -> Vec<RealRefusals> {
    after
        .iter()
        .filter_map(|later| refusals_since(before, later))
        .collect()
}

/// The writes that one boundary refused since `before`. `None` if `later` has no result, or `before` lacks the boundary.
fn refusals_since(before: &[ExaminedBoundary], later: &ExaminedBoundary) -> Option<RealRefusals> {
    let ExaminationResult::Made(drill) = &later.answer else {
        return None;
    };

    let earlier = before.iter().find(|earlier| earlier.name == later.name)?;
    let earlier_total = match &earlier.answer {
        ExaminationResult::Made(drill) => drill.refused,
        ExaminationResult::None(_) => None,
    };

    let refused = drill
        .refused
        .zip(earlier_total)
        .map(|(total, earlier)| total.saturating_sub(earlier));
    Some(RealRefusals {
        boundary: later.name.clone(),
        refused,
    })
}

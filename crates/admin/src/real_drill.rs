//! `fencedlock drill --real`: runs two copies of a command against the real lock.
//!
//! The first is suspended, loses the lock to the second, and is resumed. Both are stopped and the Lease is
//! released, regardless of the outcome. If the coordinator is external, the command acquires the lock itself.

use std::{
    ffi::OsString,
    io,
    process::{ExitStatus, Stdio},
    time::{Duration, Instant},
};

use fencedlock_client::lease::acquire::Timing;
use fencedlock_core::{
    api::{FencedLock, ShortDuration, kinds::WriteBoundarySpecExt},
    epoch::{Epoch, Holder},
    util::text::quote_holder,
};
use fencedlock_registry::environment::WorkerEnvironment;
use fencedlock_rules::drill::{
    Conduct, DrillReport, ExaminationResult, ExaminedBoundary, RealRefusals, Worker, Workers,
};
use fencedlock_store::worker_command::{ClaimDelivery, WorkerCommand};
use rustix::process::Signal;

use super::{candidate::Candidate, error::AdminError, examinations::examine, lock::LockHandle};
use crate::{
    child_process,
    child_process::{ChildProcess, Signals, exit_code},
};

/// The grace period between SIGTERM and SIGKILL.
const GRACE_PERIOD: Duration = Duration::from_secs(5);

/// The inputs of a drill with real workers.
pub struct RealDrill<'a> {
    pub handle: &'a LockHandle,
    pub lock: &'a FencedLock,
    pub command: &'a [OsString],
    /// The time that the copies run at each step.
    pub work: ShortDuration,
    pub lease_duration: Duration,
}

/// The running copies, and the results so far.
#[derive(Default)]
struct DrillState {
    first: Option<WorkerProcess>,
    second: Option<WorkerProcess>,
    result: Workers,
}

/// One copy of the command.
#[derive(Default)]
struct WorkerProcess {
    /// The candidate that holds the Lease for it, unless the coordinator is external.
    lease: Option<(Candidate, WorkerEnvironment)>,
    /// `None` until the candidate has an epoch.
    process: Option<ChildProcess>,
}

impl RealDrill<'_> {
    /// Checks that the lock's status records no grant.
    pub fn check_lock(&self) -> Result<(), AdminError> {
        let handle = self.handle;
        match self
            .lock
            .status
            .as_ref()
            .and_then(|status| status.grant.as_ref())
        {
            None => Ok(()),
            Some(grant) => Err(AdminError(format!(
                "{handle} is owned by {} with epoch {}, but --real needs a lock without an owner: stop the \
                 workers first, or omit --real",
                quote_holder(grant.holder.as_str()),
                grant.epoch
            ))),
        }
    }

    /// Runs the takeover after the canary test. If it completes, `examined` becomes the final examination.
    pub async fn run(
        &self,
        examined: &mut Vec<ExaminedBoundary>,
        canary: &DrillReport,
    ) -> io::Result<Workers> {
        if let Some(reason) = reason_not_to_start(examined, canary) {
            let failure = Some(format!("the workers were not started, because {reason}"));
            return Ok(Workers {
                failure,
                ..Workers::default()
            });
        }
        let mut signals = Signals::new()?;
        let mut state = DrillState::default();
        let before = interruptible(&mut signals, self.take_over(&mut state, examined)).await;
        // Cleanup cannot be interrupted, so that no process is left running with a claim.
        let mut workers = state.stop().await;
        let examinations = match before {
            Ok(before) => interruptible(&mut signals, self.examine())
                .await
                .map(|after| (before, after)),
            Err(failure) => Err(failure),
        };
        match examinations {
            Ok((before, after)) => {
                workers.refusals = refusals_between(&before, &after);
                *examined = after;
            }
            Err(failure) => workers.failure = Some(failure),
        }
        Ok(workers)
    }

    /// Runs the scenario until the resumed first copy exits or has run for `--work`. Returns the
    /// examinations, with their refusal counts, from just before it was resumed.
    async fn take_over(
        &self,
        state: &mut DrillState,
        initial: &[ExaminedBoundary],
    ) -> Result<Vec<ExaminedBoundary>, String> {
        let DrillState {
            first,
            second,
            result,
        } = state;
        let work = self.work.get();
        // The previous holder's Lease may have to expire first.
        let grant_timeout = self.handle.timeout.get() + self.lease_duration;

        let first = first.insert(self.compete("first", self.lease_duration)?);
        result.first = first.describe(None);
        result.first.epoch = first.wait_for_epoch(grant_timeout).await?;
        first.spawn(self.command, result.first.epoch)?;
        if let Some(status) = first.exit_within(work).await? {
            return Err(format!(
                "the first copy {} before the second copy took over: give it work that lasts longer than \
                 --work {}",
                describe_exit(status),
                self.work
            ));
        }
        first.send(Signal::STOP);
        let suspended_at = Instant::now();
        match &mut first.lease {
            Some((candidate, _)) => candidate.stall(),
            // The drill cannot observe an external lock, and the second copy may skip its work if it is held.
            None => tokio::time::sleep(self.lease_duration).await,
        }

        // Only the first copy's Lease has to expire. With the same short duration, one slow renewal would end
        // the second copy's term, and fail the drill of a correctly fenced lock.
        let second =
            second.insert(self.compete("second", Duration::from_secs(grant_timeout.as_secs()))?);
        let epoch = second.wait_for_epoch(grant_timeout).await?;
        result.takeover_milliseconds = Some(millis_since(suspended_at));
        result.second = Some(second.describe(epoch));
        second.spawn(self.command, epoch)?;
        // Give the second copy time to write, because some boundaries learn of a new owner only from its
        // first write.
        if let Some(status) = second
            .exit_within(work)
            .await?
            .filter(|status| !status.success())
        {
            return Err(format!(
                "the second copy {} although it owns the lock",
                describe_exit(status)
            ));
        }
        if let WorkerProcess {
            lease: None,
            process: Some(process),
        } = second
        {
            // Stop the second copy. If the first took the fence back, the second's refused writes would be
            // mistaken for the first's.
            process
                .stop(GRACE_PERIOD)
                .await
                .map_err(|error| error.to_string())?;
            result
                .second
                .iter_mut()
                .for_each(|second| second.end = "ran until it was terminated".into());
        }
        let before = self.examine().await?;
        check_no_refusals(initial, &before)?;

        let resumed_at = Instant::now();
        first.send(Signal::CONT);
        if let Some(status) = first.exit_within(work).await? {
            result.first_ended_after_milliseconds = Some(millis_since(resumed_at));
            result.first.end = describe_exit(status);
        }
        if let Some(Err(reason)) = second
            .lease
            .as_ref()
            .map(|(candidate, _)| candidate.epoch())
        {
            return Err(format!(
                "the second copy lost the lock, so the refused writes may be its own: {reason}"
            ));
        }
        Ok(before)
    }

    async fn examine(&self) -> Result<Vec<ExaminedBoundary>, String> {
        examine(self.handle, self.lock)
            .await
            .map_err(|error| error.to_string())
    }

    fn compete(&self, ordinal: &str, duration: Duration) -> Result<WorkerProcess, String> {
        let Some(lease) = &self.lock.spec.coordinator.lease else {
            return Ok(WorkerProcess::default());
        };
        let environment = WorkerEnvironment::new(self.lock, ClaimDelivery::Standard)?;
        let identity = environment.identity(&format!("fencedlock-drill-{ordinal}"));
        let timing = Timing::new(
            duration,
            duration.mul_f64(0.7),
            self.lease_duration.mul_f64(0.1),
        )
        .map_err(|error| format!("--lease-duration: {error}"))?;
        let candidate = Candidate::start(self.handle, &lease.name, identity, timing);
        Ok(WorkerProcess {
            lease: Some((candidate, environment)),
            process: None,
        })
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
        for (copy, worker) in copies {
            let Some(copy) = copy else { continue };
            let end = copy.stop().await;
            if let Some(worker) = worker.filter(|worker| worker.end.is_empty()) {
                worker.end = end;
            }
        }
        self.result
    }
}

impl WorkerProcess {
    fn describe(&self, epoch: Option<Epoch>) -> Worker {
        let holder = self
            .lease
            .as_ref()
            .map(|(candidate, _)| candidate.lock.identity.clone());
        Worker {
            holder: holder.unwrap_or_default(),
            epoch,
            end: String::new(),
        }
    }

    /// Returns `None` at once if the command acquires the lock itself.
    async fn wait_for_epoch(&mut self, timeout: Duration) -> Result<Option<Epoch>, String> {
        let Some((candidate, _)) = &mut self.lease else {
            return Ok(None);
        };
        let epoch = candidate.wait_for_epoch(timeout).await;
        epoch
            .map(Some)
            .map_err(|reason| format!("{:?} got no epoch: {reason}", candidate.lock.identity))
    }

    fn spawn(&mut self, command: &[OsString], epoch: Option<Epoch>) -> Result<(), String> {
        let worker = match self.lease.as_ref().zip(epoch) {
            Some(((Candidate { lock, .. }, environment), epoch)) => {
                let holder = Holder::new(&lock.identity).map_err(|error| error.to_string())?;
                environment.command(command, lock, &holder, epoch)
            }
            None => WorkerCommand {
                arguments: command.to_vec(),
                ..WorkerCommand::default()
            },
        };
        let process = child_process::start(&worker, true, |child| {
            child.stdin(Stdio::null()).stdout(io::stderr());
        });
        let binary = command
            .first()
            .map(|binary| binary.display().to_string())
            .unwrap_or_default();
        self.process = Some(process.map_err(|error| format!("{binary}: {error}"))?);
        Ok(())
    }

    fn send(&self, signal: Signal) {
        if let Some(process) = &self.process {
            process.send(signal);
        }
    }

    /// Returns the command's exit status if it exits within `timeout`.
    async fn exit_within(&mut self, timeout: Duration) -> Result<Option<ExitStatus>, String> {
        let Some(process) = &mut self.process else {
            return Ok(None);
        };
        tokio::time::timeout(timeout, process.wait())
            .await
            .ok()
            .transpose()
            .map_err(|error| error.to_string())
    }

    /// Stops the command, then releases the Lease. Returns a description of how the command ended.
    async fn stop(mut self) -> String {
        let exit = self.exit_within(Duration::ZERO).await.ok().flatten();
        // Even after an exit, its child processes may be running with the same claim.
        let was_killed = match &mut self.process {
            Some(process) => Some(process.stop(GRACE_PERIOD).await.unwrap_or_default()),
            None => None,
        };
        if let Some((candidate, _)) = self.lease {
            candidate.release().await;
        }
        match (exit, was_killed) {
            (Some(status), _) => describe_exit(status),
            (None, None) => "was not started".into(),
            (None, Some(true)) => "ran until it was killed".into(),
            (None, Some(false)) => "ran until it was terminated".into(),
        }
    }
}

/// Returns the reason why running real workers would be unsafe or show nothing.
fn reason_not_to_start(examined: &[ExaminedBoundary], canary: &DrillReport) -> Option<String> {
    let identifies_pods = |examined: &&ExaminedBoundary| {
        examined
            .found
            .as_ref()
            .is_some_and(|boundary| boundary.spec.pod_identity().is_some())
    };
    if let Some(examined) = examined.iter().find(identifies_pods) {
        return Some(format!(
            "write boundary {:?} identifies owners by their pods, and a local command has none",
            examined.name
        ));
    }
    let with_outcome = |outcome| {
        canary
            .boundaries
            .iter()
            .find(|boundary| boundary.conduct == outcome)
    };
    if let Some(boundary) = with_outcome(Conduct::Failed) {
        return Some(format!(
            "write boundary {:?} would admit a former owner",
            boundary.name
        ));
    }
    if with_outcome(Conduct::Refused).is_none() {
        return Some("no write boundary refused anything".into());
    }
    // The stale copy would write to all of the command's targets, including unprotected ones.
    (!canary.passed).then(|| {
        let problem = canary
            .boundaries
            .iter()
            .find_map(|boundary| Some(format!("{:?}: {}", boundary.name, boundary.doubt()?)))
            .or_else(|| canary.lock.open.clone());
        format!(
            "the test on the canary did not pass: {}",
            problem.unwrap_or_default()
        )
    })
}

async fn interruptible<T>(
    signals: &mut Signals,
    step: impl Future<Output = Result<T, String>>,
) -> Result<T, String> {
    tokio::select! {
        result = step => result,
        signal = signals.next() => Err(format!("the drill was interrupted ({signal:?})")),
    }
}

fn describe_exit(status: ExitStatus) -> String {
    exit_code(status).map_or_else(
        || "exited".to_owned(),
        |code| format!("exited with code {code}"),
    )
}

fn millis_since(start: Instant) -> u64 {
    u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX)
}

fn check_no_refusals(
    before: &[ExaminedBoundary],
    after: &[ExaminedBoundary],
) -> Result<(), String> {
    for RealRefusals { boundary, refused } in refusals_between(before, after) {
        if let Some(count @ 1..) = refused {
            return Err(format!(
                "{boundary:?} refused {count} writes while the copies owned the lock, so later refusals \
                 prove nothing"
            ));
        }
    }
    Ok(())
}

/// Counts the writes that each boundary refused between two examinations. The count is `None` unless both
/// reported one.
fn refusals_between(before: &[ExaminedBoundary], after: &[ExaminedBoundary]) -> Vec<RealRefusals> {
    let difference = |later: &ExaminedBoundary| {
        let ExaminationResult::Made(drill) = &later.answer else {
            return None;
        };
        let earlier = match &before
            .iter()
            .find(|earlier| earlier.name == later.name)?
            .answer
        {
            ExaminationResult::Made(drill) => drill.refused,
            ExaminationResult::None(_) => None,
        };
        let refused = drill
            .refused
            .zip(earlier)
            .map(|(total, earlier)| total.saturating_sub(earlier));
        Some(RealRefusals {
            boundary: later.name.clone(),
            refused,
        })
    };
    after.iter().filter_map(difference).collect()
}

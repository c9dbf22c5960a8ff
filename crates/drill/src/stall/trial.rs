//! Stalls the first copy at one point, and gathers what happens. `judge` decides what that means.

use std::time::{Duration, Instant};

use super::{
    calibration::Calibration,
    copy::{Run, WorkerCopy},
    stage::Stage,
};
use crate::{
    data::Observation,
    inconclusive::Inconclusive,
    process::ShellCommand,
    relay::{Aim, HeldMessage},
};

/// How often the second copy is inspected.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// How long the second copy may wait in a control experiment.
const SHORT_PATIENCE: Duration = Duration::from_millis(400);

/// What happens to the lock while the first copy is suspended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lock {
    Expires,
    /// A control experiment: the second copy can do the work only if the first does not hold the lock.
    IsKept,
}

/// What the second copy was doing when the first was resumed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Second {
    Ended,
    /// Its message with this number had no answer.
    Blocked(usize),
    Running,
    /// It had not started, because `--expire` had not ended.
    NotStarted,
}

/// The facts of one point.
#[derive(Clone, Debug)]
pub(super) struct Trial {
    pub(super) point: usize,
    /// The number that the point's message had in this run.
    pub(super) held: usize,
    pub(super) began_at: Instant,
    pub(super) suspended_at: Instant,
    pub(super) expired_at: Instant,
    pub(super) resumed_at: Instant,
    pub(super) checked_at: Instant,
    pub(super) first: Run,
    pub(super) second: Run,
    pub(super) second_at_resumption: Second,
    /// The data before and after the second copy's run, if it was looked at, and the data at the end.
    pub(super) data_at_stall: Option<Observation>,
    pub(super) data_at_resumption: Option<Observation>,
    pub(super) data: Observation,
}

impl Trial {
    /// Whether `--check` failed even before the first copy was resumed. A crash would then have done the same harm.
    pub(super) fn failed_before_resumption(&self) -> bool {
        let data = self.data_at_resumption.as_ref();
        data.is_some_and(|data| data.failed_check().is_some())
    }
}

/// The second copy at the moment when the first is resumed.
enum Successor {
    Ended(Run),
    Unfinished(WorkerCopy, Second),
    BehindExpire(ShellCommand),
}

/// Suspends the first copy at a point, runs the second copy, and resumes the first.
///
/// Returns `None` if the first copy ends before it reaches the point.
pub(super) async fn run(
    stage: &mut Stage<'_>,
    calibration: &Calibration,
    point: usize,
    lock: Lock,
) -> Result<Option<Trial>, Inconclusive> {
    let Some((mut first, message, began_at)) = stall_first_copy(stage, calibration, point).await?
    else {
        return Ok(None);
    };
    let held = message.number;
    let suspended_at = Instant::now();

    let unfinished_expire = match lock {
        Lock::Expires => expire(stage).await?,
        Lock::IsKept => None,
    };
    let expired_at = Instant::now();

    let patience = match lock {
        Lock::Expires => stage.plan.patience,
        // A copy that waits for the lock would get it when it expires by itself.
        Lock::IsKept => SHORT_PATIENCE,
    };
    let data_at_stall = observe_work(stage, calibration).await?;
    let successor = match unfinished_expire {
        Some(command) => Successor::BehindExpire(command),
        None if stage.plan.work.is_some() => {
            run_second_copy_for_a_while(stage, data_at_stall.as_ref(), patience).await?
        }
        None => run_second_copy(stage, calibration, patience).await?,
    };
    let data_at_resumption = match successor {
        Successor::Ended(_) => observe_work(stage, calibration).await?,
        _ => None,
    };

    let resumed_at = Instant::now();
    message.deliver();
    first.resume();
    let first = first.finish().await?;
    let (second, second_at_resumption) = finish_second_copy(stage, successor).await?;

    if let (Second::Blocked(number), Lock::Expires) = (second_at_resumption, lock)
        && second.traffic.waited_for(number)
    {
        stage.endless_waits.insert(number);
    }

    let data = stage.observe().await?;
    Ok(Some(Trial {
        point,
        held,
        began_at,
        suspended_at,
        expired_at,
        resumed_at,
        checked_at: Instant::now(),
        first,
        second,
        second_at_resumption,
        data_at_stall,
        data_at_resumption,
        data,
    }))
}

/// Runs the first copy until it is suspended at the point. Also returns when it started.
async fn stall_first_copy(
    stage: &mut Stage<'_>,
    calibration: &Calibration,
    point: usize,
) -> Result<Option<(WorkerCopy, HeldMessage, Instant)>, Inconclusive> {
    for aim in calibration.landmarks.aims(point) {
        stage.reset().await?;
        let mut copy = stage.start_copy(aim).await?;
        let began_at = Instant::now();
        if let Some(message) = copy.suspend_at_next_message().await? {
            return Ok(Some((copy, message, began_at)));
        }
        copy.finish().await?;
    }
    Ok(None)
}

/// Ends the first copy's ownership. Returns `--expire` if it is still running, as it is when the suspended copy has
/// locked the lock's own row.
async fn expire(stage: &Stage<'_>) -> Result<Option<ShellCommand>, Inconclusive> {
    let setup = &stage.plan.setup;
    let Some(mut command) = setup.start_expire()? else {
        if !stage.grants_the_lock() {
            tokio::time::sleep(setup.lease_duration).await;
        }
        return Ok(None);
    };

    match command.process.exit_within(stage.expire_limit()).await? {
        Some(status) => command.require_success(status).map(|()| None),
        None => Ok(Some(command)),
    }
}

/// Looks at the data while the first copy is suspended, if the data test can show that work was done.
async fn observe_work(
    stage: &Stage<'_>,
    calibration: &Calibration,
) -> Result<Option<Observation>, Inconclusive> {
    if calibration.shows_work {
        stage.try_observe().await
    } else {
        Ok(None)
    }
}

/// Runs the second copy until it ends, or seems to wait for the first.
async fn run_second_copy(
    stage: &mut Stage<'_>,
    calibration: &Calibration,
    patience: Duration,
) -> Result<Successor, Inconclusive> {
    let mut copy = stage.start_copy(Aim::NOTHING).await?;
    let deadline = Instant::now() + calibration.duration * 2 + patience;

    while copy.process.exit_within(POLL_INTERVAL).await?.is_none() {
        let blocked = copy.blocked_message();
        if Instant::now() >= deadline
            || blocked.is_some_and(|number| stage.endless_waits.contains(&number))
        {
            return Ok(Successor::Unfinished(
                copy,
                blocked.map_or(Second::Running, Second::Blocked),
            ));
        }
    }
    Ok(Successor::Ended(copy.finish().await?))
}

/// Runs a second copy that never exits for `--work`, or longer if it waits for an answer. An idle worker's long
/// poll looks like such a wait, so a copy that has changed the data is taken to be done.
async fn run_second_copy_for_a_while(
    stage: &mut Stage<'_>,
    data_at_stall: Option<&Observation>,
    patience: Duration,
) -> Result<Successor, Inconclusive> {
    let mut copy = stage.start_copy(Aim::NOTHING).await?;
    copy.process.exit_within(copy.time_left()).await?;

    if let Some(number) = copy.blocked_message() {
        let data = stage.try_observe().await?;
        let has_worked = data
            .zip(data_at_stall)
            .is_some_and(|(now, before)| !now.equals(before));
        if !has_worked {
            if !copy
                .relay
                .until(patience, |traffic| traffic.is_answered(number))
                .await
            {
                return Ok(Successor::Unfinished(copy, Second::Blocked(number)));
            }
            copy.restart_clock();
        }
    }

    Ok(Successor::Ended(copy.finish().await?))
}

/// Lets the second copy run to its end after the first has ended. Also returns its state at the resumption.
async fn finish_second_copy(
    stage: &mut Stage<'_>,
    successor: Successor,
) -> Result<(Run, Second), Inconclusive> {
    match successor {
        Successor::Ended(run) => Ok((run, Second::Ended)),
        Successor::Unfinished(mut copy, at_resumption) => {
            copy.restart_clock();
            Ok((copy.finish().await?, at_resumption))
        }
        Successor::BehindExpire(mut command) => {
            command.succeed(stage.plan.setup.timeout).await?;
            let copy = stage.start_copy(Aim::NOTHING).await?;
            Ok((copy.finish().await?, Second::NotStarted))
        }
    }
}

//! Stalls the first copy at one point, and gathers what happens. `judge` decides what that means.

use std::time::{Duration, Instant};

use super::{
    calibration::{Calibration, check_for_drift},
    copy::{Goal, Run, Step, WorkerCopy},
    stage::{Job, Stage, Unfinished},
};
use crate::{
    data::{DataTest, Observation},
    inconclusive::Inconclusive,
    relay::{Aim, HeldMessage, Message, Patterns},
};

/// How long the second copy may wait in a control experiment.
const SHORT_PATIENCE: Duration = Duration::from_millis(400);

/// The message at which the first copy is suspended.
pub(super) struct Target {
    /// Its number in the calibration, or a higher one if only later runs send it.
    pub(super) point: usize,
    /// The ways to find it. Each takes one run.
    pub(super) aims: Vec<Aim>,
}

/// What happens while the first copy is suspended.
pub(super) enum Scenario<'a> {
    /// The lock expires, and the second copy runs to its end.
    Takeover,
    /// The lock expires, and the second copy is suspended until the first has run on. That happens if `aim` hits the
    /// message that has `number` in `patterns`.
    Overlap {
        aim: Aim,
        patterns: &'a Patterns,
        number: usize,
    },
    /// A control experiment without an expiry: the second copy can do the work only if the first does not hold the lock.
    LockIsKept,
}

/// What the second copy was doing when the first was resumed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Second {
    Ended,
    /// It was suspended at its message with this number.
    Held(usize),
    /// Its message with this number had no answer.
    Blocked(usize),
    Running,
    /// It had not started, because `--expire` or `--change` had not ended.
    NotStarted,
}

/// The facts of one point.
pub(super) struct Trial {
    /// The number that the point's message had in this run.
    pub(super) held: usize,
    pub(super) suspended_at: Instant,
    pub(super) expired_at: Instant,
    pub(super) resumed_at: Instant,
    /// When a second copy that was held was resumed.
    pub(super) second_resumed_at: Option<Instant>,
    pub(super) checked_at: Instant,
    pub(super) first: Run,
    pub(super) second: Run,
    pub(super) second_at_resumption: Second,
    /// The data before the second copy's start, and at the first copy's resumption, if it was looked at.
    pub(super) data_at_stall: Option<Observation>,
    pub(super) data_at_resumption: Option<Observation>,
    /// In an overlap, the data before the second copy was resumed.
    pub(super) data_in_overlap: Option<Observation>,
    pub(super) data: Observation,
    pub(super) broken_invariant: Option<Observation>,
}

impl Trial {
    /// Whether `--check` failed even before the first copy was resumed. A crash would then have done the same harm.
    pub(super) fn failed_before_resumption(&self) -> bool {
        let data = self.data_at_resumption.as_ref();
        self.second_at_resumption == Second::Ended
            && data.is_some_and(|data| data.failed_check().is_some())
    }

    pub(super) fn held_message(&self) -> &Message {
        &self.first.traffic.messages[self.held - 1]
    }

    pub(super) const fn has_overlapped(&self) -> bool {
        matches!(self.second_at_resumption, Second::Held(_))
    }
}

/// The second copy at the moment when the first is resumed.
enum Successor<'a> {
    Ended(Run),
    Held(WorkerCopy<'a>, HeldMessage),
    Unfinished(WorkerCopy<'a>, Second),
    NotStarted(Unfinished<'a>),
}

/// The ends of both copies.
struct Ends {
    first: Run,
    second: Run,
    second_at_resumption: Second,
    /// In an overlap, the time at which the second copy was resumed, and the data just before.
    overlap: Option<(Instant, Option<Observation>)>,
}

/// Suspends the first copy at the target, runs the second copy, and resumes the first.
///
/// Returns `None` if none of the aims finds the target.
pub(super) async fn run(
    stage: &mut Stage<'_>,
    calibration: &Calibration,
    target: &Target,
    scenario: &Scenario<'_>,
) -> Result<Option<Trial>, Inconclusive> {
    let Some((mut first, message)) = stall_first_copy(stage, calibration, target).await? else {
        return Ok(None);
    };
    let held = message.number;
    let suspended_at = Instant::now();

    let unfinished = match scenario {
        Scenario::LockIsKept => None,
        _ => stage.expire_and_change(&first.relay).await?,
    };
    let expired_at = Instant::now();

    let data_at_stall = observe_work(stage).await?;
    let successor = match unfinished {
        Some(commands) => Successor::NotStarted(commands),
        None => run_second_copy(stage, calibration, scenario, data_at_stall.as_ref()).await?,
    };
    let data_at_resumption = match successor {
        Successor::Ended(_) | Successor::Held(..) => observe_work(stage).await?,
        _ => None,
    };

    let resumed_at = Instant::now();
    first.set_goal(Goal {
        quiet_after: held,
        awaits_check: false,
    });
    message.deliver();
    first.resume();
    let ends = finish_both(stage, calibration, first, successor).await?;

    if let (Second::Blocked(number), Scenario::Takeover) = (ends.second_at_resumption, scenario)
        && ends.second.traffic.waited_for(number)
    {
        stage.endless_waits.insert(number);
    }

    let (second_resumed_at, data_in_overlap) = ends.overlap.unzip();
    Ok(Some(Trial {
        held,
        suspended_at,
        expired_at,
        resumed_at,
        second_resumed_at,
        first: ends.first,
        second: ends.second,
        second_at_resumption: ends.second_at_resumption,
        data_at_stall,
        data_at_resumption,
        data_in_overlap: data_in_overlap.flatten(),
        data: stage.observe().await?,
        broken_invariant: stage.broken_invariant().await?,
        checked_at: Instant::now(),
    }))
}

/// Frees the lock after a trial, and runs the worker once more. Returns whether the check then passes.
pub(super) async fn third_copy_does_the_work(
    stage: &mut Stage<'_>,
    calibration: &Calibration,
) -> Result<bool, Inconclusive> {
    if stage.plan.setup.expire.is_empty() && !stage.grants_the_lock() {
        tokio::time::sleep(stage.plan.setup.lease_duration).await;
    }
    stage.free_lock().await?;

    let mut copy = stage
        .start_copy(Job::Worker, Aim::NOTHING, stage.until_done())
        .await?;
    copy.advance(calibration.duration * 2 + stage.plan.patience, |_| false)
        .await?;
    stage.stop(copy).await?;
    Ok(stage.observe().await?.is_passed_check())
}

/// Runs the first copy until it is suspended at the target. If an aim hits another message, that run goes on to its end.
async fn stall_first_copy<'a>(
    stage: &mut Stage<'a>,
    calibration: &Calibration,
    target: &Target,
) -> Result<Option<(WorkerCopy<'a>, HeldMessage)>, Inconclusive> {
    for aim in &target.aims {
        stage.reset().await?;
        let mut copy = stage
            .start_copy(Job::Worker, aim.clone(), stage.until_done())
            .await?;

        while let Some(message) = copy.next_held().await? {
            if let Some(message) = copy.hold_only(message, &calibration.patterns, target.point) {
                return Ok(Some((copy, message)));
            }
        }
        stage.stop(copy).await?;

        // The next aim would hit some other message of a worker that gets no work any more.
        if stage.observe().await?.failed_check().is_some() {
            check_for_drift(stage).await?;
        }
    }
    Ok(None)
}

/// Looks at the data while a copy is suspended, if the data test can show that work was done.
async fn observe_work(stage: &Stage<'_>) -> Result<Option<Observation>, Inconclusive> {
    match stage.plan.data_test {
        DataTest::Invariant(_) => Ok(None),
        _ => stage.try_observe().await,
    }
}

/// Runs the second copy until it ends, is held, or seems to wait for the first.
async fn run_second_copy<'a>(
    stage: &mut Stage<'a>,
    calibration: &Calibration,
    scenario: &Scenario<'_>,
    data: Option<&Observation>,
) -> Result<Successor<'a>, Inconclusive> {
    let (aim, patience) = match scenario {
        Scenario::Takeover => (Aim::NOTHING, stage.plan.patience),
        Scenario::Overlap { aim, .. } => (aim.clone(), stage.plan.patience),
        // A copy that waits for the lock would get it when it expires by itself.
        Scenario::LockIsKept => (Aim::NOTHING, SHORT_PATIENCE),
    };

    // If the check fails now, it passes only after the write, so the pauses before that do not count.
    let mut goal = stage.until_done();
    if stage.plan.setup.successor.is_none()
        && data.is_some_and(|data| data.failed_check().is_some())
    {
        goal.quiet_after = calibration.writes.first().copied().unwrap_or_default();
    }

    let mut copy = stage.start_copy(Job::Successor, aim, goal).await?;
    let limit = calibration.duration * 2 + patience;
    let step = loop {
        let gives_up = |number| stage.endless_waits.contains(&number);
        match (copy.advance(limit, gives_up).await?, scenario) {
            (
                Step::Held(message),
                Scenario::Overlap {
                    patterns, number, ..
                },
            ) => {
                if let Some(message) = copy.hold_only(message, patterns, *number) {
                    break Step::Held(message);
                }
            }
            (step, _) => break step,
        }
    };

    Ok(match (step, copy.blocked_message()) {
        (Step::Held(message), _) => Successor::Held(copy, message),
        (Step::Unfinished, Some(number)) => Successor::Unfinished(copy, Second::Blocked(number)),
        (Step::Unfinished, None) if !copy.is_daemon() => {
            Successor::Unfinished(copy, Second::Running)
        }
        (Step::Done | Step::Unfinished, _) => Successor::Ended(stage.stop(copy).await?),
    })
}

/// Lets the resumed first copy run to its end, and then the second.
async fn finish_both(
    stage: &mut Stage<'_>,
    calibration: &Calibration,
    first: WorkerCopy<'_>,
    successor: Successor<'_>,
) -> Result<Ends, Inconclusive> {
    let (first, second, second_at_resumption) = match successor {
        Successor::Held(second, message) => {
            return finish_overlap(stage, calibration, first, second, message).await;
        }
        Successor::Ended(second) => (stage.finish(first).await?, second, Second::Ended),
        Successor::Unfinished(mut second, at_resumption) => {
            let first = stage.finish(first).await?;
            second.set_goal(Goal::default());
            second.restart_clock();
            (first, stage.finish(second).await?, at_resumption)
        }
        Successor::NotStarted(commands) => {
            let first = stage.finish(first).await?;
            stage.complete(commands).await?;
            let second = stage
                .start_copy(Job::Successor, Aim::NOTHING, stage.until_done())
                .await?;
            (first, stage.finish(second).await?, Second::NotStarted)
        }
    };

    Ok(Ends {
        first,
        second,
        second_at_resumption,
        overlap: None,
    })
}

/// The second copy goes on once the first is done, or waits for it.
async fn finish_overlap(
    stage: &mut Stage<'_>,
    calibration: &Calibration,
    mut first: WorkerCopy<'_>,
    mut second: WorkerCopy<'_>,
    message: HeldMessage,
) -> Result<Ends, Inconclusive> {
    first
        .advance(calibration.duration * 2 + SHORT_PATIENCE, |_| true)
        .await?;
    let data = observe_work(stage).await?;

    let (held, resumed_at) = (message.number, Instant::now());
    second.set_goal(Goal {
        quiet_after: held,
        awaits_check: false,
    });
    message.deliver();
    second.resume();
    let second = stage.finish(second).await?;

    Ok(Ends {
        first: stage.finish(first).await?,
        second,
        second_at_resumption: Second::Held(held),
        overlap: Some((resumed_at, data)),
    })
}

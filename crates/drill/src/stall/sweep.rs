//! Runs the calibration and the trials, and builds the report.
//!
//! A point is a message at which the first copy is stalled, and a trial is one run with such a stall. If the trials
//! leave open whether the first copy owned the lock, a control experiment repeats one without expiring the lock.

use std::{io, time::Instant};

use fencedlock_admin::child_process::Signals;
use fencedlock_core::api::LockClass;
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};

use super::{
    calibration::{Calibration, calibrate},
    judge::{self, Points},
    plan::{Plan, Selection},
    report::{Data, Failure, Outcome, PointReport, StallReport, Takeover, VERSION},
    stage::Stage,
    summary, timeline,
    trial::{self, Lock, Trial},
};
use crate::{
    data::{DataResult, DataTest},
    inconclusive::{Inconclusive, Reason},
    setup::Grants,
};

/// A step that the drill begins or has completed.
#[derive(Clone, Copy, Debug)]
pub enum Progress<'a> {
    Calibrating,
    Calibrated {
        messages: usize,
    },
    Tried {
        result: PointReport,
        /// The variable of the message's store.
        via: &'a str,
        done: usize,
        planned: usize,
    },
    /// It tests whether the first copy holds the lock at this point.
    Comparing {
        point: usize,
    },
}

/// Runs the drill. `grants` is for a worker that does not acquire its lock itself.
///
/// A signal ends the drill, kills the copies, and makes the result inconclusive unless a point has failed.
pub async fn run<'a>(
    plan: &'a Plan,
    grants: Option<&'a mut dyn Grants>,
    progress: &'a dyn Fn(Progress<'_>),
) -> io::Result<StallReport> {
    let at = Time(Timestamp::now());
    let mut signals = Signals::new()?;
    let mut sweep = Sweep {
        stage: Stage::new(plan, grants),
        progress,
        calibration: None,
        points: Points::new(),
        failure: None,
        idle_output: None,
    };

    let result = tokio::select! {
        result = Box::pin(sweep.run()) => result,
        _ = signals.next() => Err(Inconclusive::new(Reason::Interrupted, "the drill was interrupted")),
    };
    Ok(sweep.into_report(at, result.err()))
}

struct Sweep<'a> {
    stage: Stage<'a>,
    progress: &'a dyn Fn(Progress<'_>),
    calibration: Option<Calibration>,
    points: Points,
    /// The failure that the report shows, and whether the resumed copy caused it.
    failure: Option<(bool, Failure)>,
    /// The output of a second copy that did not take over.
    idle_output: Option<String>,
}

impl Sweep<'_> {
    async fn run(&mut self) -> Result<(), Inconclusive> {
        let plan = self.stage.plan;
        let began = Instant::now();

        (self.progress)(Progress::Calibrating);
        let calibration = calibrate(&mut self.stage).await?;
        self.calibration = Some(calibration.clone());
        (self.progress)(Progress::Calibrated {
            messages: calibration.messages,
        });

        let planned = plan
            .selection
            .points(calibration.messages, &calibration.landmarks);
        for point in &planned {
            self.try_point(&calibration, *point, planned.len()).await?;
            if began.elapsed() >= plan.time_limit {
                break;
            }
        }

        if matches!(plan.data_test, DataTest::State(_)) && !self.stage.grants_the_lock() {
            self.excuse_changes_before_the_lock(&calibration).await?;
        }

        // `shows_a_takeover` may try more points, and one of them may fail, so the failure is tested again.
        if self.failure.is_none()
            && !self.shows_a_takeover(&calibration).await?
            && self.failure.is_none()
        {
            return Err(self.no_takeover(&calibration));
        }
        Ok(())
    }

    /// Runs the trial of one point, records its result, and reports the progress.
    async fn try_point(
        &mut self,
        calibration: &Calibration,
        point: usize,
        planned: usize,
    ) -> Result<(), Inconclusive> {
        let result = match trial::run(&mut self.stage, calibration, point, Lock::Expires).await? {
            Some(trial) => self.evaluate(&trial, calibration),
            None => PointReport {
                point,
                takeover: None,
                data: Data::NotJudged,
            },
        };

        self.points.insert(point, result);
        let done = self.points.len();
        let route = calibration.routes.get(point - 1);
        (self.progress)(Progress::Tried {
            result,
            via: route.map_or("", |route| self.stage.plan.routes[*route].variable()),
            done,
            planned: planned.max(done),
        });
        Ok(())
    }

    /// Judges a trial, and keeps the details that the report may need.
    fn evaluate(&mut self, trial: &Trial, calibration: &Calibration) -> PointReport {
        let takeover = judge::takeover(trial, calibration, self.stage.grants_the_lock());
        if takeover == Takeover::Missing {
            self.idle_output = Some(trial.second.output.clone());
        }

        let data = match judge::data(trial, takeover) {
            None => Data::NotJudged,
            Some(result) if result.held => Data::Intact,
            Some(result) => {
                // The report shows a late write if there is one, and the point that is closest to it.
                let is_late_write = !trial.failed_before_resumption();
                let shown = self
                    .failure
                    .as_ref()
                    .map(|(is_late_write, failure)| (*is_late_write, failure.point));
                if shown < Some((is_late_write, trial.point)) {
                    self.failure = Some((
                        is_late_write,
                        self.describe_failure(trial, calibration, result),
                    ));
                }
                Data::Damaged
            }
        };

        PointReport {
            point: trial.point,
            takeover: Some(takeover),
            data,
        }
    }

    fn describe_failure(
        &self,
        trial: &Trial,
        calibration: &Calibration,
        data: DataResult,
    ) -> Failure {
        let plan = self.stage.plan;
        let is_granted = self.stage.grants_the_lock();
        let (options, worker) = &plan.command_line;
        let fingerprint = calibration.landmarks.fingerprint(trial.point);
        let fingerprint =
            fingerprint.map_or_else(String::new, |hash| format!(" --fingerprint {hash}"));

        Failure {
            point: trial.point,
            timeline: timeline::of(trial, &data, plan, is_granted),
            data,
            first_output: trial.first.output.clone(),
            second_output: trial.second.output.clone(),
            repeat: format!("{options} --point {}{fingerprint} -- {worker}", trial.point),
            remedies: summary::remedies(plan, is_granted, trial.failed_before_resumption()),
        }
    }

    /// Whether the first copy's lock keeps the second from doing the work at a point, unless it expires.
    async fn holds_the_lock(
        &mut self,
        calibration: &Calibration,
        point: usize,
    ) -> Result<bool, Inconclusive> {
        (self.progress)(Progress::Comparing { point });
        let control = trial::run(&mut self.stage, calibration, point, Lock::IsKept).await?;
        Ok(control
            .is_some_and(|trial| judge::takeover(&trial, calibration, false) != Takeover::Complete))
    }

    /// A copy that stalls before it acquires the lock is the next owner when it resumes, and may change the state.
    /// That is accepted only if it holds no lock at any of the failed points, and does hold one after them.
    async fn excuse_changes_before_the_lock(
        &mut self,
        calibration: &Calibration,
    ) -> Result<(), Inconclusive> {
        let Some((failed, next)) = judge::leading_failures(&self.points) else {
            return Ok(());
        };

        for point in failed.iter().rev() {
            if self.holds_the_lock(calibration, *point).await? {
                return Ok(());
            }
        }

        if next.takeover == Some(Takeover::Complete)
            && !self.holds_the_lock(calibration, next.point).await?
        {
            return Ok(());
        }

        for point in self
            .points
            .values_mut()
            .filter(|point| point.data == Data::Damaged)
        {
            point.data = Data::NotJudged;
        }
        self.failure = None;
        Ok(())
    }

    /// Whether the second copy took over from a first copy that held the lock.
    ///
    /// If it did the work wherever work was left, the first copy held the lock at some of those points. Otherwise the
    /// lock may never have expired, and a control experiment has to show that its expiry made the difference.
    async fn shows_a_takeover(&mut self, calibration: &Calibration) -> Result<bool, Inconclusive> {
        if self.stage.grants_the_lock()
            || matches!(self.stage.plan.selection, Selection::One { .. })
        {
            return Ok(judge::has_survived_a_takeover(&self.points));
        }

        if self.first_doubt().is_none() && self.points.len() < calibration.messages {
            self.extend_sample_into_the_lock(calibration).await?;
        }
        let Some(mut doubt) = self.first_doubt() else {
            return Ok(judge::has_survived_a_takeover(&self.points));
        };

        while let Some(point) = judge::untried_before(&self.points, doubt) {
            self.try_point(calibration, point, 0).await?;
            doubt = self.first_doubt().unwrap_or(doubt);
        }

        for point in judge::takeovers_around(&self.points, doubt)
            .into_iter()
            .flatten()
        {
            if self.holds_the_lock(calibration, point).await? {
                return Ok(judge::has_survived_a_takeover(&self.points));
            }
        }
        Ok(false)
    }

    fn first_doubt(&self) -> Option<usize> {
        judge::first_doubt(&self.points, self.stage.plan.setup.expire.is_some())
    }

    /// A sample may lie wholly outside the lock. Unless a control experiment rules that out, this adds points
    /// throughout the job.
    async fn extend_sample_into_the_lock(
        &mut self,
        calibration: &Calibration,
    ) -> Result<(), Inconclusive> {
        if let Some(point) = judge::middle_takeover(&self.points)
            && self.holds_the_lock(calibration, point).await?
        {
            return Ok(());
        }

        for point in judge::spread(calibration.messages) {
            if !self.points.contains_key(&point) {
                self.try_point(calibration, point, 0).await?;
            }
        }
        Ok(())
    }

    /// The result of a drill in which no takeover was seen, with advice for the likely cause.
    fn no_takeover(&self, calibration: &Calibration) -> Inconclusive {
        let plan = self.stage.plan;
        let advice = if matches!(plan.selection, Selection::One { .. }) {
            format!(
                "Choose another --point from 1 to {}, or omit it",
                calibration.messages
            )
        } else if self.idle_output.is_none() && self.first_doubt().is_some() {
            "It waited for the first copy wherever that held the lock. Make --expire end the session that holds it, or \
             omit --expire if the lock cannot expire"
                .to_owned()
        } else if self.idle_output.is_none() {
            "It waited for the first copy, or found no work left. Try more points".to_owned()
        } else if self.stage.grants_the_lock() {
            "Make sure that two copies can run side by side".to_owned()
        } else if plan.setup.expire.is_some() {
            "Make sure that --expire frees the lock at once, and that two copies can run side by side".to_owned()
        } else {
            "Set --lease-duration above the lock's timeout, or free the lock with --expire"
                .to_owned()
        };

        let message =
            format!("the second copy was never seen to take the lock from the first. {advice}");
        Inconclusive::new(Reason::NoTakeover, message)
            .with_output(self.idle_output.clone().unwrap_or_default())
    }

    fn into_report(self, at: Time, inconclusive: Option<Inconclusive>) -> StallReport {
        let plan = self.stage.plan;
        let outcome = match (&self.failure, &inconclusive) {
            (Some(_), _) => Outcome::Failed,
            (None, Some(_)) => Outcome::Inconclusive,
            (None, None) => Outcome::Passed,
        };

        let untested = self
            .calibration
            .as_ref()
            .map(|calibration| summary::untested(plan, calibration, &self.points));
        let program = plan.setup.command.first().cloned().unwrap_or_default();

        StallReport {
            version: VERSION,
            at,
            worker: program.display().to_string(),
            via: plan
                .routes
                .iter()
                .map(|route| route.variable().to_owned())
                .collect(),
            passed: outcome == Outcome::Passed,
            outcome,
            class: (outcome == Outcome::Failed).then_some(LockClass::CorrectnessCritical),
            messages: self.calibration.map(|calibration| calibration.messages),
            seed: match plan.selection {
                Selection::One { .. } => None,
                Selection::Sample { seed, .. } => Some(seed),
            },
            points: self.points.into_values().collect(),
            failure: self.failure.map(|(_, failure)| failure),
            inconclusive,
            untested: untested.unwrap_or_default(),
        }
    }
}

//! Runs the calibration and the trials, and builds the report.
//!
//! A point is a message at which the first copy is stalled, and a trial is one run with such a stall. If the trials
//! leave open whether the first copy owned the lock, a control experiment repeats one without expiring the lock.

use std::{collections::BTreeMap, io, time::Instant};

use fencedlock_admin::child_process::Signals;
use fencedlock_core::api::LockClass;
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};

use super::{
    calibration::{Calibration, calibrate, check_for_drift},
    judge::{self, Judgement, Points},
    missing::{self, Evidence},
    overlap::{self, Overlaps},
    plan::{Plan, Selection},
    report::{Data, Failure, Outcome, PointReport, StallReport, Takeover},
    schedule::{self, LaterMessages, Schedule},
    stage::Stage,
    summary, timeline,
    trial::{self, Scenario, Target, Trial},
};
use crate::{
    data::{DataResult, DataTest, Observation},
    descendants::Orphanage,
    inconclusive::{Inconclusive, Reason},
    relay::Aim,
    setup::Grants,
};

/// How many runs in a row may lack the messages that only later runs sent, before the drill gives them up.
const MAX_MISSES: usize = 6;
/// The most control experiments that look for a point at which the lock is held.
const MAX_CONTROLS: usize = 12;

/// How a drill talks to its user.
#[derive(Clone, Copy)]
pub struct Console<'a> {
    pub progress: &'a dyn Fn(Progress<'_>),
    /// Asks whether the drill may have the described effect.
    pub confirm: &'a dyn Fn(&str) -> bool,
}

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
    console: Console<'a>,
) -> io::Result<StallReport> {
    let mut report = StallReport::new(plan, Time(Timestamp::now()));
    let mut signals = Signals::new()?;
    let orphanage = Orphanage::open()?;
    let mut stage = Stage::new(plan, grants, console.confirm);

    // No signal ends the opening or the closing, so that a database that was set aside always comes back.
    let mut causes = Vec::from_iter(stage.open().await.err());
    if causes.is_empty() {
        let (mut calibration, mut results) = (None, Results::default());
        let drill = Box::pin(async {
            let missing =
                calibrate_and_sweep(&mut stage, console, &mut calibration, &mut results).await;
            // The next drill would not know that a lock that is left is the worker's.
            let freed = stage.expiries.run(None).await;
            missing.and_then(|missing| freed.map(|()| missing))
        });
        causes = tokio::select! {
            result = drill => result.unwrap_or_else(|cause| vec![cause]),
            _ = signals.next() => vec![Inconclusive::new(Reason::Interrupted, "the drill was interrupted")],
        };

        report.untested = calibration.as_ref().map_or_default(|calibration| {
            summary::untested(plan, calibration, &results.points, &results.later)
        });
        report.messages = calibration.map(|calibration| calibration.messages.len());
        report.points = results.points.into_values().collect();
        report.failure = results.failure;
    }
    causes.extend(stage.close().await);
    drop(orphanage);

    report.outcome = match (&report.failure, &causes[..]) {
        (Some(_), _) => Outcome::Failed,
        (None, []) => Outcome::Passed,
        (None, _) => Outcome::Inconclusive,
    };
    report.passed = report.outcome == Outcome::Passed;
    report.class = report
        .failure
        .as_ref()
        .map(|_| LockClass::CorrectnessCritical);

    let mut causes = causes.into_iter();
    (report.inconclusive, report.also_missing) = (causes.next(), causes.collect());
    report.mask(&plan.passwords());
    Ok(report)
}

/// Returns what a pass lacks. The results so far outlast an interruption.
async fn calibrate_and_sweep<'a>(
    stage: &mut Stage<'a>,
    console: Console<'a>,
    calibration: &mut Option<Calibration>,
    results: &mut Results,
) -> Result<Vec<Inconclusive>, Inconclusive> {
    let began = Instant::now();
    (console.progress)(Progress::Calibrating);
    let calibration = &*calibration.insert(calibrate(stage).await?);
    (console.progress)(Progress::Calibrated {
        messages: calibration.messages.len(),
    });

    let mut sweep = Sweep {
        schedule: schedule::of(stage.plan.selection, calibration),
        stage,
        console,
        calibration,
        results,
        began,
        suspect: None,
        controls: BTreeMap::new(),
        evidence: Evidence::default(),
    };
    sweep.run().await
}

#[derive(Default)]
struct Results {
    points: Points,
    later: LaterMessages,
    /// Damage that an undisturbed run has confirmed.
    failure: Option<Failure>,
}

struct Sweep<'a, 's> {
    stage: &'s mut Stage<'a>,
    console: Console<'a>,
    calibration: &'s Calibration,
    schedule: Schedule,
    results: &'s mut Results,
    began: Instant,
    /// A change of `--state` by a first copy that did not hold the lock yet.
    suspect: Option<Failure>,
    /// For each point of a control experiment, whether the first copy held the lock.
    controls: BTreeMap<usize, bool>,
    evidence: Evidence,
}

impl Sweep<'_, '_> {
    async fn run(&mut self) -> Result<Vec<Inconclusive>, Inconclusive> {
        for messages in &self.calibration.other_runs {
            self.results.later.note(self.calibration, messages, true);
        }

        for (points, overlaps) in [
            (self.schedule.required.clone(), true),
            (self.schedule.optional.clone(), false),
        ] {
            for point in points {
                if self.goes_on() {
                    self.try_point(point, overlaps).await?;
                }
            }
            self.try_later_messages().await?;
        }

        self.excuse_changes_before_the_lock().await?;
        // This may try more points, and one of them may fail.
        self.evidence.shows_a_takeover =
            self.results.failure.is_none() && self.shows_a_takeover().await?;
        self.excuse_changes_before_the_lock().await?;
        if self.results.failure.is_some() {
            return Ok(Vec::new());
        }

        if !judge::with_takeover(&self.results.points, Takeover::Missing).is_empty() {
            check_for_drift(self.stage).await?;
        }
        self.evidence.untried_later_messages = self.results.later.count_untried().0;
        self.evidence.is_granted = self.stage.grants_the_lock();
        self.evidence.lacks_consent = self.stage.expiries.lacks_consent();
        Ok(missing::list(
            self.stage.plan,
            self.calibration,
            &self.schedule,
            &self.results.points,
            &self.evidence,
        ))
    }

    /// The first point is tried in any case.
    fn goes_on(&self) -> bool {
        self.results.failure.is_none()
            && (self.results.points.is_empty() || self.began.elapsed() < self.stage.plan.time_limit)
    }

    fn target(&self, point: usize) -> Target {
        let aims = match self.stage.plan.selection {
            Selection::One {
                fingerprint: Some(fingerprint),
                ..
            } if point > self.calibration.messages.len() => {
                vec![Aim::Fingerprint(fingerprint)]
            }
            _ => self
                .calibration
                .patterns
                .aims(point, &self.calibration.landmarks),
        };
        Target { point, aims }
    }

    async fn trial(
        &mut self,
        target: &Target,
        scenario: &Scenario<'_>,
    ) -> Result<Option<Trial>, Inconclusive> {
        Box::pin(trial::run(self.stage, self.calibration, target, scenario)).await
    }

    async fn try_point(&mut self, point: usize, overlaps: bool) -> Result<(), Inconclusive> {
        let target = self.target(point);
        let trial = self.trial(&target, &Scenario::Takeover).await?;
        self.complete_point(&target, trial, overlaps).await
    }

    /// Stalls at the messages that the calibration's run lacked. They get the numbers after its own.
    async fn try_later_messages(&mut self) -> Result<(), Inconclusive> {
        let mut misses = 0;

        while let Some(aim) = self.results.later.aim()
            && matches!(self.stage.plan.selection, Selection::All { .. })
            && self.goes_on()
            && misses < MAX_MISSES
        {
            let last = self
                .results
                .points
                .last_key_value()
                .map_or(0, |(point, _)| *point);
            let mut target = Target {
                point: last.max(self.calibration.messages.len()) + 1,
                aims: vec![aim],
            };
            let Some(trial) = self.trial(&target, &Scenario::Takeover).await? else {
                misses += 1;
                continue;
            };

            let key = trial.held_message().marks.key();
            self.results.later.mark_tried(key);
            misses = 0;

            target.aims = vec![Aim::Keys([key].into())];
            self.complete_point(&target, Some(trial), true).await?;
        }
        Ok(())
    }

    /// Judges a point's plain trial, lets the copies overlap there if `overlaps` is set, and reports the progress.
    async fn complete_point(
        &mut self,
        target: &Target,
        trial: Option<Trial>,
        overlaps: bool,
    ) -> Result<(), Inconclusive> {
        let (plan, point) = (self.stage.plan, target.point);
        let mut result = PointReport {
            point,
            takeover: None,
            data: Data::NotJudged,
            overlapped: false,
        };

        if let Some(trial) = &trial {
            self.results.later.note(
                self.calibration,
                &trial.first.traffic.messages[..trial.held],
                true,
            );
            if plan.setup.successor.is_none() {
                self.results
                    .later
                    .note(self.calibration, trial.second.messages(), false);
            }

            for run in [&trial.first, &trial.second] {
                self.evidence.joined_records.note(&run.traffic.messages);
            }

            let takeover =
                judge::takeover(trial, self.calibration, plan, self.stage.grants_the_lock());
            result.takeover = Some(takeover);
            if takeover == Takeover::Missing {
                self.evidence.idle_output.clone_from(&trial.second.output);
            }
            result.data = self.judge(point, trial, takeover, None).await?;

            if overlaps && takeover == Takeover::Complete && result.data == Data::Intact {
                self.overlap(&mut result, trial, target).await?;
            }
        }

        self.results.points.insert(point, result);
        let done = self.results.points.len();
        let route = trial.map(|trial| trial.held_message().route);
        let route = route.or_else(|| Some(self.calibration.messages.get(point - 1)?.route));
        (self.console.progress)(Progress::Tried {
            result,
            via: route.map_or("", |route| plan.routes[route].variable()),
            done,
            planned: done.max(self.schedule.required.len() + self.schedule.optional.len()),
        });
        Ok(())
    }

    /// Repeats a point whose `plain` trial has held, with the second copy suspended when the first resumes.
    async fn overlap(
        &mut self,
        result: &mut PointReport,
        plain: &Trial,
        target: &Target,
    ) -> Result<(), Inconclusive> {
        let Some(overlaps) = overlap::of(plain, result.point, self.calibration) else {
            return Ok(());
        };
        self.evidence.planned_overlaps += 1;

        let mut held = Vec::new();
        for (&number, &is_needed) in &overlaps.stalls {
            let Some(trial) = self.overlapping_trial(target, &overlaps, number).await? else {
                let (messages, joined) = (plain.second.messages(), &self.evidence.joined_records);
                self.evidence.has_missed_an_overlap |=
                    is_needed && overlap::is_untried_write(messages, number, &held, joined);
                continue;
            };

            held.push(number);
            result.overlapped = true;
            if self
                .judge(result.point, &trial, Takeover::Complete, Some(&plain.data))
                .await?
                == Data::Damaged
            {
                result.data = Data::Damaged;
                break;
            }
        }

        self.evidence.has_missed_an_overlap |=
            !result.overlapped && self.calibration.writes.contains(&result.point);
        Ok(())
    }

    /// Runs trials until the second copy is held at its message `number`.
    async fn overlapping_trial(
        &mut self,
        target: &Target,
        overlaps: &Overlaps,
        number: usize,
    ) -> Result<Option<Trial>, Inconclusive> {
        let patterns = &overlaps.patterns;

        for aim in patterns.aims(number, &overlaps.landmarks) {
            let trial = self
                .trial(
                    target,
                    &Scenario::Overlap {
                        aim,
                        patterns,
                        number,
                    },
                )
                .await?;
            if trial.as_ref().is_some_and(Trial::has_overlapped) {
                return Ok(trial);
            }
        }
        Ok(None)
    }

    /// Judges the data of the trial that has just ended, with a further run if that is needed.
    async fn judge(
        &mut self,
        point: usize,
        trial: &Trial,
        takeover: Takeover,
        without_overlap: Option<&Observation>,
    ) -> Result<Data, Inconclusive> {
        match judge::data(
            trial,
            takeover,
            self.calibration,
            self.stage.plan,
            without_overlap,
        ) {
            Judgement::Intact => return Ok(Data::Intact),
            Judgement::Damaged(result) => {
                self.record_damage(point, trial, result).await?;
                return Ok(Data::Damaged);
            }
            Judgement::Undone => {
                if !trial::third_copy_does_the_work(self.stage, self.calibration).await? {
                    check_for_drift(self.stage).await?;
                    self.evidence.undone.push(point);
                    trial
                        .data
                        .failed_check()
                        .unwrap_or_default()
                        .clone_into(&mut self.evidence.undone_output);
                }
            }
            Judgement::Unknown => self.evidence.unjudged_overlaps.push(point),
            Judgement::Entitled => {}
        }
        Ok(Data::NotJudged)
    }

    async fn record_damage(
        &mut self,
        point: usize,
        trial: &Trial,
        data: DataResult,
    ) -> Result<(), Inconclusive> {
        let (plan, is_granted) = (self.stage.plan, self.stage.grants_the_lock());
        let is_known = point <= self.calibration.messages.len();
        let fingerprint = if is_known {
            self.calibration.landmarks.fingerprint(point)
        } else {
            Some(trial.held_message().marks.fingerprint())
        };

        let failure = Failure {
            point,
            timeline: timeline::of(trial, point, &data, plan, is_granted),
            data,
            first_output: trial.first.output.clone(),
            second_output: trial.second.output.clone(),
            repeat: format!(
                "--point {point}{}",
                fingerprint.map_or_default(|hash| format!(" --fingerprint {hash}"))
            ),
            remedies: summary::remedies(plan, is_granted, trial.failed_before_resumption()),
        };

        let is_mere_change = matches!(plan.data_test, DataTest::State(_))
            && trial.broken_invariant.is_none()
            && !trial.has_overlapped();
        if is_mere_change && is_known && !is_granted && !self.holds_the_lock(point).await? {
            self.suspect = self
                .suspect
                .take()
                .filter(|other| other.point > point)
                .or(Some(failure));
            return Ok(());
        }
        self.confirm(failure).await
    }

    async fn confirm(&mut self, failure: Failure) -> Result<(), Inconclusive> {
        check_for_drift(self.stage).await?;
        self.results.failure = Some(failure);
        Ok(())
    }

    /// Whether the first copy's lock keeps the second from doing the work at a point, unless it expires.
    async fn holds_the_lock(&mut self, point: usize) -> Result<bool, Inconclusive> {
        if let Some(known) = self.controls.get(&point) {
            return Ok(*known);
        }

        (self.console.progress)(Progress::Comparing { point });
        let control = self
            .trial(&self.target(point), &Scenario::LockIsKept)
            .await?;
        let is_held = control.is_some_and(|trial| {
            judge::takeover(&trial, self.calibration, self.stage.plan, false) != Takeover::Complete
        });
        self.controls.insert(point, is_held);
        Ok(is_held)
    }

    /// A copy that stalls before it acquires the lock is the next owner when it resumes, and may change the state.
    /// That is accepted only if it holds no lock at any of the failed points, and does hold one after them.
    async fn excuse_changes_before_the_lock(&mut self) -> Result<(), Inconclusive> {
        let Some(suspect) = self
            .suspect
            .take()
            .filter(|_| self.results.failure.is_none())
        else {
            return Ok(());
        };

        let is_excused = match judge::leading_failures(&self.results.points) {
            Some(next) => {
                next.takeover != Some(Takeover::Complete) || self.holds_the_lock(next.point).await?
            }
            None => false,
        };
        if !is_excused {
            return self.confirm(suspect).await;
        }

        for point in self
            .results
            .points
            .values_mut()
            .filter(|point| point.data == Data::Damaged)
        {
            point.data = Data::NotJudged;
        }
        Ok(())
    }

    /// Whether the second copy took over from a first copy that held the lock.
    ///
    /// If it did the work wherever work was left, the first copy held the lock at some of those points. But if it waited, the lock may never
    /// have expired. And with only a sample or an invariant, every point may lie outside the lock. A control experiment then decides.
    async fn shows_a_takeover(&mut self) -> Result<bool, Inconclusive> {
        let plan = self.stage.plan;
        let has_expire = !plan.setup.expire.is_empty();
        if !judge::with_takeover(&self.results.points, Takeover::Missing).is_empty() {
            return Ok(false);
        }
        if self.stage.grants_the_lock() || matches!(plan.selection, Selection::One { .. }) {
            return Ok(judge::has_survived_a_takeover(&self.results.points));
        }

        if matches!(plan.selection, Selection::Sample { .. }) {
            self.extend_sample_into_the_lock(has_expire).await?;
        }

        let points = &self.results.points;
        let doubts = judge::doubts(points, has_expire);
        let candidates = if !doubts.is_empty() {
            doubts
                .iter()
                .flat_map(|doubt| judge::takeovers_around(points, *doubt))
                .flatten()
                .collect()
        } else if matches!(plan.data_test, DataTest::Invariant(_)) {
            judge::from_the_middle(judge::with_takeover(points, Takeover::Complete))
        } else {
            return Ok(judge::has_survived_a_takeover(points));
        };

        for point in candidates {
            if self.controls.len() < MAX_CONTROLS && self.holds_the_lock(point).await? {
                return Ok(judge::has_survived_a_takeover(&self.results.points));
            }
        }
        Ok(false)
    }

    /// A sample may lie wholly outside the lock, or wholly where the second copy waits. Unless a control experiment rules that out,
    /// this adds points.
    async fn extend_sample_into_the_lock(&mut self, has_expire: bool) -> Result<(), Inconclusive> {
        let complete = judge::from_the_middle(judge::with_takeover(
            &self.results.points,
            Takeover::Complete,
        ));
        if let Some(point) = complete.first()
            && self.holds_the_lock(*point).await?
        {
            return Ok(());
        }

        for point in judge::spread(self.calibration.messages.len()) {
            if self.results.failure.is_none() && !self.results.points.contains_key(&point) {
                self.try_point(point, true).await?;
            }
        }

        while let Some(doubt) = judge::doubts(&self.results.points, has_expire).first()
            && let Some(point) = judge::untried_before(&self.results.points, *doubt)
                .filter(|_| self.results.failure.is_none())
        {
            self.try_point(point, true).await?;
        }
        Ok(())
    }
}

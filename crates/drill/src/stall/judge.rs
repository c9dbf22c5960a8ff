//! Decides what the trials show. Pure.
//!
//! Intact data is not enough for a pass: it is also intact if the second copy found the lock held and did nothing.

use std::collections::{BTreeMap, HashMap};

use super::{
    calibration::Calibration,
    copy::End,
    plan::Plan,
    report::{Data, PointReport, Takeover},
    trial::{Second, Trial},
};
use crate::data::{DataResult, DataTest, Observation};

/// The tried points, by number.
pub(super) type Points = BTreeMap<usize, PointReport>;

/// What the data shows at the end of a trial.
#[derive(Debug)]
pub(super) enum Judgement {
    Intact,
    Damaged(DataResult),
    /// The check fails, but nobody was seen to do the work, which may only be pending.
    Undone,
    /// The first copy was entitled to change the state.
    Entitled,
    /// Both copies changed the state in an overlap, and nothing says what it should be.
    Unknown,
}

/// Whether the second copy has sent every word that its job sends when it does the work, and has succeeded.
fn has_worked(trial: &Trial, calibration: &Calibration) -> bool {
    trial.second.end.is_success()
        && trial
            .second
            .traffic
            .vocabulary
            .covers(&calibration.work_words)
}

/// Whether the second copy has also sent each message of the work as often as the first had left to do.
fn has_done_all_work(trial: &Trial, calibration: &Calibration, plan: &Plan) -> bool {
    let mut left = HashMap::<_, isize>::new();
    for (number, message) in (1..).zip(&calibration.messages) {
        let is_confirmed = calibration.landmarks.mark(number) == Some(message.marks.key());
        if is_confirmed && (calibration.is_work(message) || calibration.writes.contains(&number)) {
            *left.entry(message.marks.key()).or_default() += 1;
        }
    }

    for message in trial.first.traffic.messages[..trial.held - 1]
        .iter()
        .chain(trial.second.messages())
    {
        left.entry(message.marks.key())
            .and_modify(|count| *count -= 1);
    }
    has_worked(trial, calibration)
        && (plan.setup.successor.is_some() || left.values().all(|count| *count <= 0))
}

/// Decides what the second copy achieved. `is_granted` is true if the drill itself gave it the lock.
pub(super) fn takeover(
    trial: &Trial,
    calibration: &Calibration,
    plan: &Plan,
    is_granted: bool,
) -> Takeover {
    let second = &trial.second;
    match trial.second_at_resumption {
        Second::Ended => {}
        Second::Held(_) => return Takeover::Complete,
        Second::Blocked(number) if second.traffic.waited_for(number) => return Takeover::Waited,
        Second::NotStarted => return Takeover::Waited,
        Second::Blocked(_) | Second::Running => return Takeover::Missing,
    }

    let has_looked = second.traffic.vocabulary.covers(&calibration.idle_words);
    let complete_or = |other| {
        if has_worked(trial, calibration) {
            Takeover::Complete
        } else {
            other
        }
    };

    match (&trial.data_at_stall, &trial.data_at_resumption) {
        (Some(before), Some(after)) if after.is_passed_check() && !before.is_passed_check() => {
            Takeover::Complete
        }
        // The data test may say nothing about another job's work.
        _ if plan.setup.successor.is_some() && !has_looked => Takeover::Missing,
        (_, Some(after)) if after.is_passed_check() => complete_or(Takeover::NothingLeft),
        (_, Some(Observation::Check { .. }))
            if !trial.data.is_passed_check() && has_done_all_work(trial, calibration, plan) =>
        {
            Takeover::Complete
        }
        // The resumed copy did the work, or nobody.
        (_, Some(Observation::Check { .. })) => Takeover::Missing,

        (Some(before), Some(after)) if !before.equals(after) => Takeover::Complete,
        _ if is_granted && matches!(second.end, End::Exited(status) if status.success()) => {
            complete_or(Takeover::NothingLeft)
        }
        (Some(_), Some(after))
            if has_looked && after.equals(&trial.data) && !after.equals(&calibration.initial) =>
        {
            Takeover::NothingLeft
        }
        (Some(_), Some(_)) => Takeover::Missing,

        // Without the data, only the resumed copy's messages show whether work was left.
        _ => {
            let was_work_left = trial.first.traffic.messages[trial.held - 1..]
                .iter()
                .any(|message| calibration.is_work(message));
            let has_nothing_to_do = has_looked
                && second.end.is_success()
                && !was_work_left
                && plan.setup.successor.is_none();
            complete_or(if has_nothing_to_do {
                Takeover::NothingLeft
            } else {
                Takeover::Missing
            })
        }
    }
}

/// Judges the data at the end of a trial. `without_overlap` is the data after the same point's plain trial.
pub(super) fn data(
    trial: &Trial,
    takeover: Takeover,
    calibration: &Calibration,
    plan: &Plan,
    without_overlap: Option<&Observation>,
) -> Judgement {
    let judged = |result: Option<DataResult>| match result {
        Some(result) if result.held => Judgement::Intact,
        Some(result) => Judgement::Damaged(result),
        None => Judgement::Entitled,
    };
    if let Some(invariant) = &trial.broken_invariant {
        return judged(invariant.judge(None));
    }

    match plan.data_test {
        DataTest::Check(_) if !trial.data.is_passed_check() => {
            let mut earlier = [
                &trial.data_at_stall,
                &trial.data_at_resumption,
                &trial.data_in_overlap,
            ]
            .into_iter()
            .flatten();
            let was_done = earlier.any(Observation::is_passed_check)
                || has_done_all_work(trial, calibration, plan);
            if was_done {
                judged(trial.data.judge(None))
            } else {
                Judgement::Undone
            }
        }
        DataTest::Check(_) | DataTest::Invariant(_) => judged(trial.data.judge(None)),

        DataTest::State(_) if trial.has_overlapped() => {
            let differ = |one: Option<&Observation>, other: Option<&Observation>| {
                one.zip(other).is_none_or(|(one, other)| !one.equals(other))
            };
            let between = trial.data_in_overlap.as_ref();
            let have_both_written = differ(trial.data_at_resumption.as_ref(), between)
                && differ(between, Some(&trial.data));

            match without_overlap {
                _ if !have_both_written => Judgement::Intact,
                Some(expected) if calibration.is_repeatable && plan.setup.successor.is_none() => {
                    judged(trial.data.compare_with_plain_run(expected))
                }
                _ if plan.invariant.is_some() => Judgement::Intact,
                _ => Judgement::Unknown,
            }
        }
        DataTest::State(_) => {
            let was_taken_over = matches!(takeover, Takeover::Complete | Takeover::NothingLeft);
            judged(
                trial
                    .data
                    .judge(trial.data_at_resumption.as_ref().filter(|_| was_taken_over)),
            )
        }
    }
}

fn last_failure(points: &Points) -> Option<usize> {
    let mut points = points.values().rev();
    points
        .find(|point| point.data == Data::Damaged)
        .map(|point| point.point)
}

/// Returns the next tried point after the failed ones, if the failures may all precede the acquisition of the lock.
/// That requires that all tried points up to the last failure have failed, and that the first copy may own the lock
/// at the next point.
pub(super) fn leading_failures(points: &Points) -> Option<PointReport> {
    let last = last_failure(points)?;
    let mut reached = points.values().filter(|point| point.takeover.is_some());
    let is_leading = reached
        .clone()
        .all(|point| point.point > last || point.data == Data::Damaged);
    let next = reached.find(|point| point.point > last)?;
    let may_hold_the_lock = matches!(
        next.takeover,
        Some(Takeover::Complete | Takeover::Missing | Takeover::Waited)
    );

    (is_leading && may_hold_the_lock).then_some(*next)
}

/// The points at which the lock itself may have kept the second copy waiting.
///
/// The second copy may have waited for a row lock, or for the lock itself, which `--expire` should have freed.
pub(super) fn doubts(points: &Points, has_expire: bool) -> Vec<usize> {
    with_takeover(points, Takeover::Waited)
        .into_iter()
        .filter(|_| has_expire)
        .collect()
}

pub(super) fn with_takeover(points: &Points, takeover: Takeover) -> Vec<usize> {
    let matching = points
        .values()
        .filter(|point| point.takeover == Some(takeover));
    matching.map(|point| point.point).collect()
}

/// Orders points by their distance from the middle one, because a job's first and last messages lie outside its lock.
pub(super) fn from_the_middle(mut points: Vec<usize>) -> Vec<usize> {
    let middle = points.get(points.len() / 2).copied().unwrap_or_default();
    points.sort_by_key(|point| point.abs_diff(middle));
    points
}

/// Points at 1/4, 1/2, 3/4, 7/8 and so on of a job's messages. They are denser towards the end, because the worker's
/// start-up can account for most of the messages.
pub(super) fn spread(messages: usize) -> Vec<usize> {
    let halves = std::iter::successors(Some(messages / 2), |rest| (*rest > 1).then_some(rest / 2));
    let mut points: Vec<_> = [messages.div_ceil(4)]
        .into_iter()
        .chain(halves.map(|rest| messages - rest))
        .collect();
    points.dedup();
    points
}

/// The nearest points before and after `point` at which the second copy did the work.
pub(super) fn takeovers_around(points: &Points, point: usize) -> [Option<usize>; 2] {
    let is_complete = |report: &&PointReport| report.takeover == Some(Takeover::Complete);
    let before = points
        .range(..point)
        .map(|(_, report)| report)
        .rfind(is_complete);
    let after = points
        .range(point + 1..)
        .map(|(_, report)| report)
        .find(is_complete);
    [before, after].map(|report| report.map(|report| report.point))
}

/// The middle of the untried points directly before `point`, for a binary search. A sample may have skipped every
/// point at which the first copy owns the lock and the second can still take over.
pub(super) fn untried_before(points: &Points, point: usize) -> Option<usize> {
    let previous = points
        .range(..point)
        .next_back()
        .map_or(0, |(number, _)| *number);
    (point - previous > 1).then(|| previous.midpoint(point))
}

/// Whether the data held at a point where the second copy did the work.
pub(super) fn has_survived_a_takeover(points: &Points) -> bool {
    points
        .values()
        .any(|point| point.takeover == Some(Takeover::Complete) && point.data == Data::Intact)
}

/// One letter for each point: a complete or a missing takeover, a wait, damage, `?` if its message was not found, or `-`
/// if it was not tried.
#[cfg(test)]
pub(super) fn points(pattern: &str) -> Points {
    let report = |(point, letter)| {
        let (takeover, data) = match letter {
            'C' => (Some(Takeover::Complete), Data::Intact),
            'M' => (Some(Takeover::Missing), Data::Intact),
            'W' => (Some(Takeover::Waited), Data::Intact),
            'D' => (Some(Takeover::Complete), Data::Damaged),
            '?' => (None, Data::NotJudged),
            _ => return None,
        };
        let report = PointReport {
            point,
            takeover,
            data,
            overlapped: false,
        };
        Some((point, report))
    };
    (1..).zip(pattern.chars()).filter_map(report).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_point_that_was_not_found_neither_confirms_nor_excuses_a_failure() {
        let next = |pattern| leading_failures(&points(pattern)).map(|next| next.point);

        assert_eq!(["DDC", "?DC", "D?C"].map(next), [Some(3); 3]);
        assert_eq!(["CDC", "C?DC", "DD?"].map(next), [None; 3]);
    }

    #[test]
    fn a_wait_is_compared_with_its_nearest_neighbours() {
        let points = points("CCWMWCC");
        assert_eq!(
            [false, true].map(|has_expire| doubts(&points, has_expire)),
            [vec![], vec![3, 5]]
        );
        assert_eq!(takeovers_around(&points, 3), [Some(2), Some(6)]);
    }

    #[test]
    fn a_sample_is_refined_by_halving() {
        assert_eq!(untried_before(&points("C-----M"), 7), Some(4));
        assert_eq!(untried_before(&points("-M"), 2), Some(1));
        assert_eq!(untried_before(&points("CM"), 2), None);
        assert_eq!(untried_before(&points("M"), 1), None);
    }

    #[test]
    fn added_points_crowd_towards_the_end() {
        assert_eq!(spread(100), [25, 50, 75, 88, 94, 97, 99]);
        assert_eq!(spread(1), [1]);
    }

    #[test]
    fn intact_data_without_a_takeover_proves_nothing() {
        assert!(!has_survived_a_takeover(&points("WMW")));
        assert!(has_survived_a_takeover(&points("WCW")));
    }
}

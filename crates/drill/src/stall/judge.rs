//! Decides what the trials show. Pure.
//!
//! Intact data is not enough for a pass: it is also intact if the second copy found the lock held and did nothing.

use std::collections::BTreeMap;

use super::{
    calibration::Calibration,
    copy::End,
    report::{Data, PointReport, Takeover},
    trial::{Second, Trial},
};
use crate::data::{DataResult, Observation};

/// The tried points, by number.
pub(super) type Points = BTreeMap<usize, PointReport>;

/// Decides what the second copy achieved. `is_granted` is true if the drill itself gave it the lock.
pub(super) fn takeover(trial: &Trial, calibration: &Calibration, is_granted: bool) -> Takeover {
    match trial.second_at_resumption {
        Second::Ended => {}
        Second::Blocked(number) if trial.second.traffic.waited_for(number) => {
            return Takeover::Waited;
        }
        Second::Blocked(_) | Second::Running | Second::NotStarted => return Takeover::Missing,
    }

    let succeeded = trial.second.end.is_success();
    if is_granted && succeeded && trial.second.end != End::Terminated {
        return Takeover::Complete;
    }

    match (&trial.data_at_stall, &trial.data_at_resumption) {
        (Some(before), Some(after)) if !before.equals(after) => Takeover::Complete,
        (Some(_), Some(after)) if after.equals(&trial.data) => Takeover::NothingLeft,
        (Some(_), Some(_)) => Takeover::Missing,
        _ if succeeded && trial.second.traffic.volume.resembles(calibration.volume) => {
            Takeover::Complete
        }
        _ => Takeover::Missing,
    }
}

/// Judges the data at the end of a trial. Returns `None` if the first copy was entitled to change the state.
pub(super) fn data(trial: &Trial, takeover: Takeover) -> Option<DataResult> {
    let was_taken_over = matches!(takeover, Takeover::Complete | Takeover::NothingLeft);
    let before: Option<&Observation> = trial.data_at_resumption.as_ref().filter(|_| was_taken_over);
    trial.data.judge(before)
}

fn last_failure(points: &Points) -> Option<usize> {
    let mut points = points.values().rev();
    points
        .find(|point| point.data == Data::Damaged)
        .map(|point| point.point)
}

/// Returns the failed points and the next tried point, if the failures may all precede the acquisition of the lock.
/// That requires that all tried points up to the last failure have failed, and that the first copy may own the lock
/// at the next point.
pub(super) fn leading_failures(points: &Points) -> Option<(Vec<usize>, PointReport)> {
    let last = last_failure(points)?;
    let is_leading = points
        .range(..last)
        .all(|(_, point)| point.data == Data::Damaged);
    let (_, next) = points.range(last + 1..).next()?;
    let may_hold_the_lock = matches!(
        next.takeover,
        Some(Takeover::Complete | Takeover::Missing | Takeover::Waited)
    );

    let failed = points.range(..=last).map(|(number, _)| *number).collect();
    (is_leading && may_hold_the_lock).then_some((failed, *next))
}

/// The first point at which the lock may have kept the second copy out.
///
/// The second copy may have waited for a row lock, or for the lock itself. `--expire` should have freed the latter,
/// so with that option a wait also counts.
pub(super) fn first_doubt(points: &Points, has_expire: bool) -> Option<usize> {
    let is_doubt = |point: &&PointReport| match point.takeover {
        Some(Takeover::Missing) => true,
        Some(Takeover::Waited) => has_expire,
        _ => false,
    };
    points.values().find(is_doubt).map(|point| point.point)
}

/// The middle one of the points at which the second copy did the work.
pub(super) fn middle_takeover(points: &Points) -> Option<usize> {
    let complete: Vec<_> = points
        .values()
        .filter(|point| point.takeover == Some(Takeover::Complete))
        .collect();
    complete.get(complete.len() / 2).map(|point| point.point)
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

#[cfg(test)]
mod tests {
    use super::*;

    /// One letter for each point: a complete or a missing takeover, a wait, or a point that was not tried.
    fn points(pattern: &str) -> Points {
        let report = |(point, letter)| {
            let takeover = match letter {
                'C' => Takeover::Complete,
                'M' => Takeover::Missing,
                'W' => Takeover::Waited,
                _ => return None,
            };
            Some((
                point,
                PointReport {
                    point,
                    takeover: Some(takeover),
                    data: Data::Intact,
                },
            ))
        };
        (1..).zip(pattern.chars()).filter_map(report).collect()
    }

    #[test]
    fn a_missing_takeover_is_compared_with_its_nearest_neighbours() {
        let points = points("CCWMMCC");
        assert_eq!(
            [false, true].map(|has_expire| first_doubt(&points, has_expire)),
            [Some(4), Some(3)]
        );
        assert_eq!(takeovers_around(&points, 4), [Some(2), Some(6)]);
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

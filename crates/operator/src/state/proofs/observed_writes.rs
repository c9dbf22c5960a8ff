//! Builds `status.observed`: the writes that a guard in mode Observe would have refused.

use std::{cmp::Reverse, time::Duration};

use fencedlock_core::{
    api::{Observed, ObservedWriter, conditions::MAX_MESSAGE},
    util::text::{shorten, truncate_to_seconds},
};
use fencedlock_rules::observe::counts_reset::CountsReset;
use fencedlock_store::Examination;
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};

const MAX_WRITERS: usize = 16;
const MAX_NAME: usize = 128;

/// The counts of a proof attempt that started at `started`, within the size limits of a status.
pub(super) fn summarize(
    report: &Examination,
    reset: Option<CountsReset>,
    started: Timestamp,
) -> Option<Observed> {
    let mut writers: Vec<_> = report.observed_writers.iter().collect();
    writers.sort_by_key(|writer| (Reverse(writer.count), &writer.role, &writer.target));

    let since_reset = |writer| match reset {
        Some(reset) => reset.writer_since(writer),
        None => Some(writer),
    };
    let would_refuse = report
        .refused
        .map(|total| reset.map_or(total, |reset| reset.total_since(total)));
    let last = report
        .last_refused
        .as_deref()
        .filter(|_| reset.is_none() || would_refuse != Some(0));

    let observed = Observed {
        would_refuse,
        last: last.map(|last| shorten(last, MAX_MESSAGE)),
        counted_at: (would_refuse.is_some() || !writers.is_empty())
            .then(|| Time(truncate_to_seconds(started))),
        writers: writers
            .into_iter()
            .map(bounded)
            .filter_map(since_reset)
            .take(MAX_WRITERS)
            .collect(),
    };
    (observed.counted_at.is_some() || observed.last.is_some()).then_some(observed)
}

/// A writer within the size limits of a status, with its time in whole seconds.
fn bounded(writer: &ObservedWriter) -> ObservedWriter {
    ObservedWriter {
        role: shorten(&writer.role, MAX_NAME),
        target: writer
            .target
            .as_deref()
            .map(|target| shorten(target, MAX_NAME)),
        count: writer.count,
        last_at: writer
            .last_at
            .as_ref()
            .map(|at| Time(truncate_to_seconds(at.0))),
    }
}

/// Chooses between the recorded counts and this process's. New counts are written at once, and a new date
/// alone once per `refresh`. The later reading wins, because a deposed leader may report an earlier one.
///
/// Dates have whole seconds, and within one the higher count is taken to be the later. A reset lowers the count, so
/// a reading that is published with its drill wins that tie.
pub(super) fn next(
    recorded: Option<Observed>,
    counted: Observed,
    refresh: Duration,
    has_new_drill: bool,
) -> Observed {
    let Some(recorded) = recorded else {
        return counted;
    };
    let (Some(Time(before)), Some(Time(after))) = (&recorded.counted_at, &counted.counted_at)
    else {
        return counted;
    };

    let is_later = (after, counted.would_refuse) > (before, recorded.would_refuse);
    let is_changed = Observed {
        counted_at: counted.counted_at.clone(),
        ..recorded.clone()
    } != counted;
    let is_due = is_changed || after.duration_since(*before).unsigned_abs() >= refresh;

    if is_later && is_due || has_new_drill && after >= before {
        counted
    } else {
        recorded
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_count_is_written_at_once_and_an_older_reading_never() {
        let reading = |count, second| Observed {
            would_refuse: Some(count),
            last: None,
            counted_at: Some(Time(Timestamp::from_second(second).unwrap())),
            writers: Vec::new(),
        };
        for (count, second, is_written) in [
            (6, 101, true),
            (6, 100, true),
            (0, 101, true),
            (5, 160, true),
            (5, 159, false),
            (4, 99, false),
        ] {
            let next = next(
                Some(reading(5, 100)),
                reading(count, second),
                Duration::from_mins(1),
                false,
            );
            assert_eq!(
                next == reading(count, second),
                is_written,
                "{count} at {second}"
            );
        }
        for (second, has_new_drill, is_written) in
            [(100, false, false), (100, true, true), (99, true, false)]
        {
            let next = next(
                Some(reading(5, 100)),
                reading(0, second),
                Duration::from_mins(1),
                has_new_drill,
            );
            assert_eq!(
                next == reading(0, second),
                is_written,
                "reset at {second}, {has_new_drill}"
            );
        }
    }
}

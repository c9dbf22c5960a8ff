//! Decides where to hold the second copy, so that the first resumes between the second's read and its write. Pure.

use std::collections::BTreeMap;

use super::{calibration::Calibration, schedule, trial::Trial};
use crate::relay::{JoinedRecords, Landmarks, Message, Patterns, carriers, marks};

/// The overlaps of one point. The second copy's run in the point's plain trial serves as its calibration.
pub(super) struct Overlaps {
    /// The numbers of the messages at which to hold it, and for each, whether a pass needs it if it may be a write.
    pub(super) stalls: BTreeMap<usize, bool>,
    pub(super) landmarks: Landmarks,
    pub(super) patterns: Patterns,
}

/// `trial` is the point's plain one. Returns `None` if the point needs no overlap.
///
/// A copy of the same job is held at the same message. Another job is held at the first and the last of each kind.
pub(super) fn of(trial: &Trial, point: usize, calibration: &Calibration) -> Option<Overlaps> {
    if precedes_the_work(point, calibration) {
        return None;
    }

    let second = trial.second.messages();
    let (stalls, other_run) = if let Some(successor_run) = &calibration.successor_run {
        (ends_of_kinds(second), successor_run)
    } else {
        let first = &trial.first.traffic.messages;
        let number = if point <= calibration.messages.len() {
            calibration.patterns.counterpart(point, second)
        } else {
            Patterns::new(first, second).counterpart(trial.held, second)
        };
        let stalls = number.map(|number| (number, false));
        (stalls.into_iter().collect(), &calibration.messages)
    };

    // Only a takeover may send some of the messages, so their marks count although no other run confirms them.
    let marks = marks(second);
    Some(Overlaps {
        stalls,
        landmarks: Landmarks::new(&marks, &marks),
        patterns: Patterns::new(second, other_run),
    })
}

/// Whether the worker has so far sent only what it also sends without work. Repeating that has done no harm.
fn precedes_the_work(point: usize, calibration: &Calibration) -> bool {
    let first_work = (1..).zip(&calibration.messages).find(|(number, message)| {
        calibration.is_work(message) || calibration.writes.contains(number)
    });
    let skips_finished_work = calibration
        .messages
        .iter()
        .any(|message| calibration.is_work(message));

    skips_finished_work && first_work.is_some_and(|(number, _)| point < number)
}

/// The numbers of the first and the last message of each kind, and whether each is the first.
///
/// A read and a write can look alike, so the predecessor on the connection is part of the kind.
fn ends_of_kinds(messages: &[Message]) -> BTreeMap<usize, bool> {
    let key = |number: usize| messages[number - 1].marks.key();
    let kinds = messages
        .iter()
        .map(|message| (message.marks.key(), message.previous.map(key)));

    let ends = |(first, last)| [(first, true), (last, first == last)];
    schedule::spans(kinds)
        .into_values()
        .flat_map(ends)
        .collect()
}

/// Whether message `number` of another job may be a write, and no stall at the messages in `held` has held it back.
pub(super) fn is_untried_write(
    messages: &[Message],
    number: usize,
    held: &[usize],
    joined: &JoinedRecords,
) -> bool {
    messages[number - 1].may_be_a_write()
        && !carriers(messages, number, joined).any(|carrier| held.contains(&carrier))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::relay::messages;

    #[test]
    fn another_job_is_held_at_the_first_and_the_last_message_of_each_kind() {
        let ends = |run| Vec::from_iter(ends_of_kinds(&messages(run)));

        assert_eq!(ends("lock|#1|#2"), [(1, true), (2, true), (3, true)]);
        assert_eq!(ends("#1|#2|#3|#4"), [(1, true), (2, true), (4, false)]);
    }

    #[test]
    fn a_pipelined_write_of_another_job_is_tried_only_if_its_predecessor_was_held() {
        let is_untried = |run, held: &[usize]| {
            is_untried_write(&messages(run), 3, held, &JoinedRecords::default())
        };

        assert!(!is_untried("begin&select&update", &[1]));
        assert!(!is_untried("begin|select&update", &[2]));
        assert!(!is_untried("begin|select|select", &[]));

        assert!(is_untried("begin&select&update", &[]));
        assert!(is_untried("begin|select&update", &[1]));
        assert!(is_untried("begin|select|update", &[1, 2]));
    }
}

//! Lists what a drill without damage still lacks for a pass. Pure.

use fencedlock_core::util::text::plural;

use super::{
    calibration::Calibration,
    judge::{self, Points},
    plan::{Plan, Selection},
    report::Takeover,
    schedule::{self, Rank, Schedule},
    summary::ranges,
};
use crate::{
    inconclusive::{Inconclusive, Reason},
    relay::{JoinedRecords, Message, carriers},
    setup::Input,
};

/// What the trials have shown, besides the results of their points.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct Evidence {
    /// The output of a second copy that did not take over.
    pub(super) idle_output: String,
    /// The points after which not even a third copy did the work, and the check's last output.
    pub(super) undone: Vec<usize>,
    pub(super) undone_output: String,
    /// The points whose overlap `--state` could not judge.
    pub(super) unjudged_overlaps: Vec<usize>,
    pub(super) planned_overlaps: usize,
    /// Whether the copies failed to overlap at a message that changes the data.
    pub(super) has_missed_an_overlap: bool,
    /// Whether the second copy took over from a first copy that held the lock.
    pub(super) shows_a_takeover: bool,
    /// The messages of later undisturbed runs at which no copy could be stalled.
    pub(super) untried_later_messages: usize,
    pub(super) joined_records: JoinedRecords,
    pub(super) is_granted: bool,
    /// Whether a built-in form of `--expire` has left something that may be the lock.
    pub(super) lacks_consent: bool,
}

/// The missing conditions, the most basic first.
pub(super) fn list(
    plan: &Plan,
    calibration: &Calibration,
    schedule: &Schedule,
    points: &Points,
    evidence: &Evidence,
) -> Vec<Inconclusive> {
    let untried = untried_messages(plan, calibration, schedule, points, evidence);

    [
        undone_work(evidence),
        // A drill that ended early may just not have come to the lock.
        no_takeover(plan, calibration, points, evidence)
            .filter(|_| untried.is_none() || !evidence.idle_output.is_empty()),
        untried,
        no_overlap(points, evidence),
        unchanged_input(plan),
    ]
    .into_iter()
    .flatten()
    .collect()
}

fn sorted_ranges(points: &[usize]) -> String {
    let mut points = points.to_vec();
    points.sort_unstable();
    points.dedup();
    ranges(&points)
}

fn undone_work(evidence: &Evidence) -> Option<Inconclusive> {
    let message = format!(
        "after a stall at {}, --check kept failing, but no copy was seen to do the work again, not even a third. The work may be lost, or \
         only wait for a claim or a timer. Free that in --expire too, or raise --patience. Add an --invariant that fails if work is lost",
        sorted_ranges(&evidence.undone)
    );
    (!evidence.undone.is_empty()).then(|| {
        Inconclusive::new(Reason::WorkUndone, message).with_output(evidence.undone_output.clone())
    })
}

fn no_takeover(
    plan: &Plan,
    calibration: &Calibration,
    points: &Points,
    evidence: &Evidence,
) -> Option<Inconclusive> {
    let mut missing = judge::with_takeover(points, Takeover::Missing);
    let has_any = !missing.is_empty();
    missing.retain(|point| !evidence.undone.contains(point));

    let message = if !missing.is_empty() {
        format!(
            "the second copy did not take over the work that was left at {}. {}",
            ranges(&missing),
            how_to_take_over(plan, evidence)
        )
    } else if has_any || evidence.shows_a_takeover {
        return None;
    } else {
        let advice = match plan.selection {
            Selection::One { .. } => format!("Choose another --point from 1 to {}, or omit it", calibration.messages.len()),
            _ if !judge::doubts(points, !plan.setup.expire.is_empty()).is_empty() => {
                "It waited for the first copy wherever that may have held one. Make --expire end the session that holds it. If the \
                 lock cannot expire, or there is none, replace --expire by --lease-duration 1s"
                    .to_owned()
            }
            _ => "It found no work left, or the first copy held no lock at its messages. Pass --via for the server that it really writes to".to_owned(),
        };
        format!("the second copy was never seen to take the lock from the first. {advice}")
    };

    Some(Inconclusive::new(Reason::NoTakeover, message).with_output(evidence.idle_output.clone()))
}

const fn how_to_take_over(plan: &Plan, evidence: &Evidence) -> &'static str {
    if evidence.lacks_consent {
        "--expire has left keys or leases that the worker may not have created: pass --yes to delete them too"
    } else if plan.setup.expire.is_empty() && !evidence.is_granted {
        "Set --lease-duration above the lock's timeout, or free the lock with --expire"
    } else {
        "Make --expire free the lock at once, and also each claim on a work item. If a daemon finds such work only later, raise --patience. \
         Make sure that two copies can run side by side"
    }
}

fn untried_messages(
    plan: &Plan,
    calibration: &Calibration,
    schedule: &Schedule,
    points: &Points,
    evidence: &Evidence,
) -> Option<Inconclusive> {
    let unbegun = schedule
        .required
        .iter()
        .filter(|point| !points.contains_key(point))
        .count();
    if unbegun > 0 {
        let message = format!(
            "--time-limit ended the drill before {} of {}. Raise it, give the worker a smaller job, or accept a sample with --sample",
            unbegun,
            plural(schedule.required.len(), "distinct message")
        );
        return Some(Inconclusive::new(Reason::MessagesUntried, message));
    }
    if matches!(plan.selection, Selection::One { .. }) {
        return None;
    }

    let is_complete = matches!(plan.selection, Selection::All { .. });
    let ranks = schedule::ranks(calibration);
    let is_needed = |point: usize| {
        // A message that only one run has sent, or a daemon's poll, may never come again.
        let comes_again = || {
            (calibration.landmarks.mark(point).is_some()
                || calibration.patterns.is_in_other_run(point))
                && !calibration.is_idle(&calibration.messages[point - 1])
        };
        ranks[point - 1] == Rank::ChangesData
            || is_complete && ranks[point - 1] <= Rank::First && comes_again()
    };
    let unreached = schedule
        .required
        .iter()
        .filter(|point| {
            !was_held(
                **point,
                &calibration.messages,
                points,
                &evidence.joined_records,
            ) && is_needed(**point)
        })
        .count();

    let later = if is_complete {
        evidence.untried_later_messages
    } else {
        0
    };
    let count = unreached + later;
    let message = format!(
        "no copy could be stalled at {}, which later runs did not send in a form that the drill recognises. Make --reset give each run the same work. \
         With --sample, only the messages that were seen to change the data are needed",
        plural(count, "message")
    );
    (count > 0).then(|| Inconclusive::new(Reason::MessagesUntried, message))
}

/// Whether a trial has held a message back. A stall at its predecessor does that too, if the two can arrive together.
fn was_held(point: usize, messages: &[Message], points: &Points, joined: &JoinedRecords) -> bool {
    carriers(messages, point, joined).any(|number| {
        points
            .get(&number)
            .is_some_and(|report| report.takeover.is_some())
    })
}

fn no_overlap(points: &Points, evidence: &Evidence) -> Option<Inconclusive> {
    let message = if !evidence.unjudged_overlaps.is_empty() {
        format!(
            "when the copies overlapped at {}, both changed the output of --state, which differs in each run. That may or may not be \
             damage: use --check, or add --invariant",
            sorted_ranges(&evidence.unjudged_overlaps)
        )
    } else if evidence.has_missed_an_overlap
        || evidence.planned_overlaps > 0 && !points.values().any(|point| point.overlapped)
    {
        "the second copy never came to the message at which it was to be suspended, so the copies did not overlap. Make --reset \
         give each run the same work"
            .to_owned()
    } else {
        return None;
    };
    Some(Inconclusive::new(Reason::NoOverlap, message))
}

fn unchanged_input(plan: &Plan) -> Option<Inconclusive> {
    let message = "both copies had the same input, so a stale overwrite would not have shown. Pass --change with a command that \
                   changes the input, or --fixed-input if it cannot change during a job";
    (plan.setup.input == Input::Unstated)
        .then(|| Inconclusive::new(Reason::InputUnchanged, message))
}

#[cfg(test)]
mod tests {
    use super::{super::judge::points, *};
    use crate::relay::messages;

    #[test]
    fn a_pipelined_message_is_held_only_if_its_predecessor_was() {
        let is_held =
            |run, tried| was_held(3, &messages(run), &points(tried), &JoinedRecords::default());

        for tried in ["--C", "-C?", "C??"] {
            assert!(is_held("begin&read&update", tried), "{tried}");
        }
        assert!(!is_held("begin&read&update", "--?"));
        assert!(!is_held("begin&read&update", "???"));
        assert!(!is_held("begin&read|update", "CC?"));
    }
}

//! Composes the conclusion, the remedies and the limits of a drill, for every output format. Pure.

use fencedlock_core::util::text::plural;

use super::{
    calibration::Calibration,
    judge::Points,
    plan::{Plan, Selection},
    report::{Data, Outcome, PointReport, StallReport, Takeover},
    schedule::LaterMessages,
};
use crate::{data::DataTest, relay::Route, untested::Untested};

/// The ways to make a worker survive a stall, the simplest first.
const REMEDIES: [&str; 4] = [
    "Let the store refuse the late write: add a unique constraint, or compare a version or the owner's ID in the \
     same statement that writes.",
    "If the data is in one SQL database, lock it in the transaction that reads and writes it, with SELECT … FOR UPDATE.",
    "Fence the lock. For PostgreSQL, MySQL, Redis and Kubernetes, `fencedlock init` generates what you need. In other \
     stores, keep the highest epoch with the data, and compare it in every write. Activate it first: a new owner stores \
     its epoch before it reads anything. A fence ends a former owner between \
     two transactions, so put writes that belong together into one, and drill again.",
    "For mail, payments and other services, send an idempotency key that names the work, and see `fencedlock ledger \
     --help`.",
];

/// The remedies for data that was wrong even before the first copy resumed.
const REMEDIES_FOR_REPEATED_WORK: [&str; 2] = [
    "The check failed before the first copy resumed, so its successor repeated or dropped half-done work, as it would \
     after a crash. Fencing does not prevent that, and can cause it: a fence ends a former owner between two \
     transactions, so writes that belong together need one. Do the work and record that it is done in one transaction. \
     If the worker is fenced, also drill it without the fence: it may not need one.",
    "If that is impossible, make the work safe to repeat, with a unique constraint or an idempotency key. For mail and \
     payments, see `fencedlock ledger --help`.",
];

const MAY_BE_NEW_OWNER: &str = "If the first copy acquired the lock anew after it resumed, its change is no damage. \
                                --state cannot tell: use --check instead.";

pub(super) fn remedies(
    plan: &Plan,
    is_granted: bool,
    failed_before_resumption: bool,
) -> Vec<String> {
    if failed_before_resumption {
        return REMEDIES_FOR_REPEATED_WORK.map(str::to_owned).into();
    }

    let may_be_new_owner = !is_granted && matches!(plan.data_test, DataTest::State(_));
    let caveat = may_be_new_owner.then_some(MAY_BE_NEW_OWNER);
    REMEDIES
        .into_iter()
        .chain(caveat)
        .map(str::to_owned)
        .collect()
}

/// The result in one sentence, and what follows from it.
pub fn conclusion(report: &StallReport) -> [String; 2] {
    let count = |data| {
        report
            .points
            .iter()
            .filter(|point| point.data == data)
            .count()
    };
    let tried = plural(report.points.len(), "tried point");
    let messages = report.messages.unwrap_or_default();

    match report.outcome {
        Outcome::Passed if report.is_sample && report.points.len() < messages => [
            format!(
                "Passed a sample: {} of {messages} points were tried, and the data was damaged at none.",
                report.points.len()
            ),
            "A defect may show at only one point, so try them all before you rely on this worker."
                .into(),
        ],
        Outcome::Passed => [
            format!(
                "Passed: the data held at {} of {tried}, and was damaged at none.",
                count(Data::Intact)
            ),
            format!(
                "This job survives a stall in which {} takes over, with {} input. Keep this drill in CI.",
                if report.has_successor {
                    "--successor"
                } else {
                    "a copy of it"
                },
                if report.changes_input {
                    "changed"
                } else {
                    "the same"
                }
            ),
        ],
        Outcome::Failed => [
            format!(
                "FAILED: a stall damaged the data at {} of {tried}.",
                count(Data::Damaged)
            ),
            "This lock is CorrectnessCritical, and it does not protect the data.".into(),
        ],
        Outcome::Inconclusive => [
            "INCONCLUSIVE: this drill does not show whether the worker survives a stall.".into(),
            "It says nothing about the lock's class either.".into(),
        ],
    }
}

/// The tried points, grouped by their result.
pub(super) fn results(report: &StallReport) -> Vec<[String; 2]> {
    let mut groups: Vec<(&str, Vec<usize>)> = Vec::new();
    for point in &report.points {
        match groups
            .iter_mut()
            .find(|(result, _)| *result == point.describe())
        {
            Some((_, numbers)) => numbers.push(point.point),
            None => groups.push((point.describe(), vec![point.point])),
        }
    }

    let row = |(result, numbers): (&str, Vec<usize>)| [ranges(&numbers), result.to_owned()];
    groups.into_iter().map(row).collect()
}

/// Formats ascending numbers like `1-3, 7`.
pub(super) fn ranges(numbers: &[usize]) -> String {
    let runs = numbers.chunk_by(|previous, next| previous + 1 == *next);
    let ranges: Vec<_> = runs
        .filter_map(|run| match run {
            [only] => Some(only.to_string()),
            [first, .., last] => Some(format!("{first}-{last}")),
            [] => None,
        })
        .collect();
    ranges.join(", ")
}

pub(super) fn untested(
    plan: &Plan,
    calibration: &Calibration,
    points: &Points,
    later: &LaterMessages,
) -> Vec<Untested> {
    let item = |what: &str, why: &str| Untested {
        what: what.to_owned(),
        why: why.to_owned(),
    };
    let mut items = Vec::new();

    let messages = calibration.messages.len();
    let untried = (1..=messages)
        .filter(|point| !points.contains_key(point))
        .count();
    if untried > 0 {
        let why = match plan.selection {
            _ if points.values().any(|point| point.data == Data::Damaged) => {
                "the drill ends at its first failure"
            }
            Selection::One { .. } => "--point chose one",
            Selection::Sample { .. } => "--sample chose the others",
            Selection::All { .. } => {
                "the drill ended first. It tries the repetitions of a message last, until --time-limit"
            }
        };
        items.push(item(
            &format!("{untried} of {}", plural(messages, "point")),
            why,
        ));
    }

    if let (_, count @ 1..) = later.count_untried() {
        items.push(item(
            &plural(count, "further message"),
            "sent by a second copy, and by no first copy",
        ));
    }

    let mut limits: Vec<_> = points.values().filter_map(limit_of).collect();
    limits.sort_unstable();
    limits.dedup();
    for limit in limits {
        let affected = points
            .values()
            .filter(|point| limit_of(point) == Some(limit));
        let numbers: Vec<_> = affected.map(|point| point.point).collect();
        items.push(item(&format!("a takeover at {}", ranges(&numbers)), limit));
    }

    if matches!(plan.data_test, DataTest::Invariant(_)) {
        items.push(item(
            "that the work gets done",
            "--invariant also holds before the work, so the drill only compared the second copy's messages. --check shows more",
        ));
    }
    if calibration.pace.is_some() {
        items.push(item(
            "a daemon's later work",
            "the worker did not exit in its first run, so each copy was terminated once its work was quiet",
        ));
    }
    if !calibration.peers.is_empty() {
        let peers: Vec<_> = calibration.peers.iter().map(ToString::to_string).collect();
        items.push(item(
            &format!("the worker's messages to {}", peers.join(" and ")),
            "no --via leads there. The data test was not seen to read from there",
        ));
    }
    items.push(item(
        "the lock's other jobs",
        "drill each pair of them with --successor, in both orders",
    ));

    let variables: Vec<_> = plan.routes.iter().map(Route::variable).collect();
    items.push(item(
        "other work",
        &format!(
            "branches that this input does not take, connections other than {}, data that {} does not read, damage that heals before the end, and a \
             failover of the store",
            variables.join(" and "),
            plan.data_test.flag()
        ),
    ));
    items
}

/// The reason why a point did not test a takeover.
const fn limit_of(point: &PointReport) -> Option<&'static str> {
    match (point.takeover, point.data) {
        (_, Data::Damaged) | (Some(Takeover::Complete | Takeover::NothingLeft), Data::Intact) => {
            None
        }
        (None, _) => Some("the first copy was not seen to send that message again"),
        (Some(Takeover::Waited), _) => {
            Some("the store made the second copy wait for longer than --patience")
        }
        (Some(Takeover::Missing), _) => {
            Some("the second copy did not do the work while the first was suspended")
        }
        (Some(_), Data::NotJudged) => {
            Some("the first copy did not hold the lock yet, so it was free to change the state")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consecutive_numbers_become_a_range() {
        assert_eq!(ranges(&[1, 2, 3, 7, 9, 10]), "1-3, 7, 9-10");
        assert_eq!(ranges(&[]), "");
    }
}

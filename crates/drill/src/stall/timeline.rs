//! Lists the events of one trial in order. Pure.

use std::time::Instant;

use fencedlock_core::util::text::plural;

use super::{
    plan::Plan,
    report::{Actor, Event},
    trial::{Second, Trial},
};
use crate::{data::DataResult, relay::Message};

/// The number of messages whose content is shown, starting with the held one.
const SHOWN_MESSAGES: usize = 8;

type Entry = (Instant, Actor, String);

pub(super) fn of(
    trial: &Trial,
    point: usize,
    result: &DataResult,
    plan: &Plan,
    is_granted: bool,
) -> Vec<Event> {
    let mut entries = vec![
        (trial.first.began_at, Actor::First, "starts".to_owned()),
        stall(trial, point, plan),
        (
            trial.expired_at,
            Actor::Drill,
            expiry(plan, is_granted).to_owned()
                + plan
                    .setup
                    .change_command()
                    .map_or("", |_| ", and runs --change"),
        ),
    ];
    entries.extend(second_copy(trial));
    entries.extend(resumed_copy(trial, point, plan));
    entries.push((trial.checked_at, Actor::Drill, result.summary.clone()));

    entries.sort_by_key(|(at, ..)| *at);
    let event = |(at, actor, what): Entry| Event {
        at_milliseconds: u64::try_from((at - trial.first.began_at).as_millis()).unwrap_or(u64::MAX),
        actor,
        what,
    };
    entries.into_iter().map(event).collect()
}

fn stall(trial: &Trial, point: usize, plan: &Plan) -> Entry {
    let held = trial.first.traffic.messages.get(trial.held - 1);
    let variable = held.map_or("", |message| plan.routes[message.route].variable());
    let what = format!("is suspended, and its message {point} to {variable} is held back");
    (trial.suspended_at, Actor::First, what)
}

const fn expiry(plan: &Plan, is_granted: bool) -> &'static str {
    if is_granted {
        "hands the Lease to the second copy"
    } else if !plan.setup.expire.is_empty() {
        "runs --expire"
    } else {
        "has waited for --lease-duration"
    }
}

fn second_copy(trial: &Trial) -> Vec<Entry> {
    let run = &trial.second;
    let sent = plural(run.traffic.messages.len(), "message");
    let mut entries = vec![(
        run.ended_at,
        Actor::Second,
        format!("{}, after {sent}", run.end.describe()),
    )];

    let unfinished = match trial.second_at_resumption {
        Second::Ended => None,
        Second::Held(number) => Some(format!(
            "is suspended, and its message {number} is held back"
        )),
        Second::Blocked(number) => Some(format!("waits for the answer to its message {number}")),
        Second::Running => Some("is still running".to_owned()),
        Second::NotStarted => {
            Some("has not started, because --expire or --change has not ended".to_owned())
        }
    };
    entries.extend(unfinished.map(|what| (trial.resumed_at, Actor::Second, what)));

    entries.extend(
        trial
            .second_resumed_at
            .map(|at| (at, Actor::Second, "is resumed".to_owned())),
    );

    let checked = trial
        .data_at_resumption
        .as_ref()
        .filter(|_| !trial.has_overlapped())
        .and_then(|data| data.judge(None));
    entries.extend(checked.map(|result| (trial.resumed_at, Actor::Drill, result.summary)));
    entries
}

fn resumed_copy(trial: &Trial, point: usize, plan: &Plan) -> Vec<Entry> {
    let run = &trial.first;
    let resumed = format!("is resumed, and its message {point} is delivered");
    let mut entries = vec![(trial.resumed_at, Actor::First, resumed)];

    if plan.shows_messages {
        let messages = (point..).zip(run.traffic.messages.iter().skip(trial.held - 1));
        for (number, message) in messages.take(SHOWN_MESSAGES) {
            let what = format!("message {number}: {}", content(message));
            entries.push((message.sent_at.max(trial.resumed_at), Actor::First, what));
        }
    }

    let later = plural(run.traffic.messages.len() - trial.held, "more message");
    entries.push((
        run.ended_at,
        Actor::First,
        format!("{}, after {later}", run.end.describe()),
    ));
    entries
}

/// The text in the first bytes of a message. A space stands for the bytes between.
fn content(message: &Message) -> String {
    let words = message.preview.split(|byte| !byte.is_ascii_graphic());
    let words: Vec<_> = words
        .filter(|word| !word.is_empty())
        .map(String::from_utf8_lossy)
        .collect();
    words.join(" ")
}

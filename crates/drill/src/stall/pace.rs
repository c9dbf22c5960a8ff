//! Tells a daemon's work from its polls and heartbeats, so that a copy can end once its work is quiet. Pure.

use std::{
    collections::{HashMap, HashSet},
    time::{Duration, Instant},
};

use crate::relay::Message;

/// The shortest silence that ends a copy.
const MIN_QUIET: Duration = Duration::from_millis(500);

/// What a worker that does not exit sends, and when.
#[derive(Clone, Debug)]
pub(super) struct Pace {
    /// The keys of the messages that it also sends without work.
    idle: HashSet<u64>,
    /// The number of each message of its work, and the time since the preceding one.
    gaps: Vec<(usize, Duration)>,
}

impl Pace {
    /// Learns from a run that went on long after its work. A message is idle if it recurs in the second half, or waits to the end.
    pub(super) fn learn(messages: &[Message], began_at: Instant, ended_at: Instant) -> Self {
        let middle = began_at + (ended_at - began_at) / 2;
        let mut counts = HashMap::<u64, usize>::new();

        let is_idle = |message: &&Message| {
            let count = counts.entry(message.marks.key()).or_default();
            *count += 1;
            *count > 1 && message.sent_at > middle
                || message.answered_at.is_none_or(|at| at >= ended_at)
        };
        let mut pace = Self {
            idle: messages
                .iter()
                .filter(is_idle)
                .map(|message| message.marks.key())
                .collect(),
            gaps: Vec::new(),
        };

        pace.measure(messages);
        pace
    }

    /// Takes the gaps from another run.
    pub(super) fn measure(&mut self, messages: &[Message]) {
        let work: Vec<_> = self.work(messages).collect();
        let gap = |[(_, earlier), (number, later)]: &[(usize, &Message); 2]| {
            (*number, later.sent_at - earlier.sent_at)
        };
        self.gaps = work.array_windows().map(gap).collect();
    }

    pub(super) fn is_idle(&self, message: &Message) -> bool {
        self.idle.contains(&message.marks.key())
    }

    /// The silence that shows that no work follows, once a copy has come to this message.
    pub(super) fn quiet_after(&self, number: usize) -> Duration {
        let later = self.gaps.iter().filter(|(own, _)| *own > number);
        later
            .map(|(_, gap)| *gap * 2)
            .fold(MIN_QUIET, Duration::max)
    }

    /// The time of the last work. `None` before the first message, and while the work waits for an answer.
    pub(super) fn last_work(&self, messages: &[Message]) -> Option<Instant> {
        let (_, last) = self.work(messages).last()?;
        if self.is_idle(last) {
            Some(last.sent_at)
        } else {
            last.answered_at
        }
    }

    /// The messages that are not idle, with their numbers. A periodic job has only idle ones, so the first of each kind counts too.
    fn work<'a>(&self, messages: &'a [Message]) -> impl Iterator<Item = (usize, &'a Message)> {
        let mut seen = HashSet::new();
        (1..)
            .zip(messages)
            .filter(move |(_, message)| !self.is_idle(message) || seen.insert(message.marks.key()))
    }
}

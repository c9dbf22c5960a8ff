//! Tells a daemon's work from its polls and heartbeats, so that a copy can end once its work is quiet. Pure.

use std::{
    collections::{HashMap, HashSet},
    time::{Duration, Instant},
};

use crate::relay::Message;

/// The shortest silence that ends a copy.
const MIN_QUIET: Duration = Duration::from_millis(500);

/// The shortest interval of a poll that the calibration has not seen as one.
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// What a worker that does not exit sends, and when.
#[derive(Clone, Debug)]
pub(super) struct Pace {
    /// The keys of the messages that it also sends without work.
    idle: HashSet<u64>,
    /// How often an undisturbed run sends each key.
    counts: HashMap<u64, usize>,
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
            counts: HashMap::new(),
            gaps: Vec::new(),
        };

        pace.measure(messages);
        pace
    }

    /// Takes the counts and the gaps from another run.
    pub(super) fn measure(&mut self, messages: &[Message]) {
        self.counts.clear();
        for message in messages {
            *self.counts.entry(message.marks.key()).or_default() += 1;
        }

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

    /// The messages of the work, with their numbers. A periodic job has only idle ones, so the first of each kind counts too.
    ///
    /// A copy that has lost its lock polls for it, which no undisturbed run does. So a message that comes slowly, and far more often
    /// than in such a run, is no work either.
    fn work<'a>(&self, messages: &'a [Message]) -> impl Iterator<Item = (usize, &'a Message)> {
        let mut seen = HashMap::<u64, (usize, Instant)>::new();

        (1..).zip(messages).filter(move |(_, message)| {
            let key = message.marks.key();
            let (count, previous) = seen.entry(key).or_insert((0, message.sent_at));
            let is_slow = message.sent_at - *previous >= MIN_POLL_INTERVAL;
            (*count, *previous) = (*count + 1, message.sent_at);

            let usual = self.counts.get(&key).copied().unwrap_or_default();
            let is_poll = self.is_idle(message) || is_slow && *count > 2 * usual + 1;
            *count == 1 || !is_poll
        })
    }
}

//! Decides which points to try, and in which order. Pure.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    hash::Hash,
};

use super::{calibration::Calibration, plan::Selection};
use crate::relay::{Aim, Message};

/// A message that only later runs send counts once this many have sent it. That leaves out random text.
const MIN_LATER_RUNS: usize = 2;
const MAX_LATER_MESSAGES: usize = 64;

/// How urgently a point is tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    /// It was seen to change the data.
    ChangesData,
    /// The first of its kind, which has the words of a write.
    FirstWrite,
    First,
    /// The last of its kind.
    Last,
    Repetition,
}

/// The rank of each message. Two are of one kind if they, and their predecessors on their connections, have the same marks.
pub(super) fn ranks(calibration: &Calibration) -> Vec<Rank> {
    let mark = |number| calibration.landmarks.mark(number);
    let kind = |(number, message): (usize, &Message)| {
        Some((mark(number)?, message.previous.and_then(mark)))
    };
    let kinds: Vec<_> = (1..).zip(&calibration.messages).map(kind).collect();
    let spans = spans(&kinds);

    let rank = |((number, message), kind): ((usize, &Message), &Option<_>)| {
        let (first, last) = kind.map_or((number, number), |_| spans[kind]);
        match number {
            _ if calibration.writes.contains(&number) => Rank::ChangesData,
            _ if number == first && message.looks_like_a_write() => Rank::FirstWrite,
            _ if number == first => Rank::First,
            _ if number == last => Rank::Last,
            _ => Rank::Repetition,
        }
    };
    (1..)
        .zip(&calibration.messages)
        .zip(&kinds)
        .map(rank)
        .collect()
}

/// The numbers of the first and the last message of each kind. `kinds` has the kind of each message of a run.
pub(super) fn spans<K: Eq + Hash>(
    kinds: impl IntoIterator<Item = K>,
) -> HashMap<K, (usize, usize)> {
    let mut spans = HashMap::new();
    for (number, kind) in (1..).zip(kinds) {
        spans.entry(kind).or_insert((number, number)).1 = number;
    }
    spans
}

/// The points to try.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Schedule {
    /// Those that a pass needs.
    pub(super) required: Vec<usize>,
    /// Those that are tried while there is time.
    pub(super) optional: Vec<usize>,
}

pub(super) fn of(selection: Selection, calibration: &Calibration) -> Schedule {
    let ranks = ranks(calibration);

    match selection {
        Selection::One { point, fingerprint } => {
            let found =
                fingerprint.and_then(|fingerprint| calibration.landmarks.find(fingerprint, point));
            split(vec![found.unwrap_or(point)], 1)
        }
        Selection::Sample { seed, count } => {
            let mut points = ordered(&ranks, seed);
            points.truncate(count);
            split(points, count)
        }
        Selection::All { seed } => split(
            ordered(&ranks, seed),
            ranks
                .iter()
                .filter(|rank| **rank < Rank::Repetition)
                .count(),
        ),
    }
}

fn split(mut points: Vec<usize>, required: usize) -> Schedule {
    Schedule {
        optional: points.split_off(required.min(points.len())),
        required: points,
    }
}

fn ordered(ranks: &[Rank], seed: u64) -> Vec<usize> {
    let mut points: Vec<_> = (1..=ranks.len()).collect();
    points.sort_by_key(|point| (ranks[point - 1], mix(mix(seed) ^ *point as u64)));
    points
}

/// The output function of SplitMix64. Unlike the standard library's hashes, it is the same in every build.
const fn mix(value: u64) -> u64 {
    let value = value.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let value = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    value ^ (value >> 31)
}

/// The messages that the calibration's run lacks, by key.
#[derive(Debug, Default)]
pub(super) struct LaterMessages(BTreeMap<u64, Sightings>);

#[derive(Debug, Default)]
struct Sightings {
    runs: usize,
    /// Those in which nothing had disturbed the worker, and its words were visible.
    undisturbed_runs: usize,
    is_tried: bool,
}

impl LaterMessages {
    pub(super) fn note(
        &mut self,
        calibration: &Calibration,
        messages: &[Message],
        is_undisturbed: bool,
    ) {
        let is_new = |message: &&Message| {
            calibration
                .vocabulary
                .lacks_a_word_of(message.route, &message.preview)
                && !calibration.is_idle(message)
        };
        let new: BTreeMap<_, _> = messages
            .iter()
            .filter(is_new)
            .map(|message| (message.marks.key(), message.marks.has_words()))
            .collect();

        for (key, has_words) in new.into_iter().take(MAX_LATER_MESSAGES) {
            let sightings = self.0.entry(key).or_default();
            sightings.runs += 1;
            sightings.undisturbed_runs += usize::from(is_undisturbed && has_words);
        }
    }

    fn untried(&self) -> impl Iterator<Item = (u64, &Sightings)> {
        let all = self.0.iter().map(|(key, sightings)| (*key, sightings));
        all.filter(|(_, sightings)| !sightings.is_tried && sightings.runs >= MIN_LATER_RUNS)
    }

    /// Aims at whichever of the untried ones comes first.
    pub(super) fn aim(&self) -> Option<Aim> {
        let untried: BTreeSet<_> = self.untried().map(|(key, _)| key).collect();
        (!untried.is_empty()).then_some(Aim::Keys(untried))
    }

    pub(super) fn mark_tried(&mut self, key: u64) {
        self.0.entry(key).or_default().is_tried = true;
    }

    /// How many are untried: those that an undisturbed worker sends, and those that only a successor does.
    pub(super) fn count_untried(&self) -> (usize, usize) {
        let undisturbed = self
            .untried()
            .filter(|(_, sightings)| sightings.undisturbed_runs >= MIN_LATER_RUNS)
            .count();
        (undisturbed, self.untried().count() - undisturbed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_come_first_and_a_seed_orders_the_rest() {
        let mut ranks = vec![Rank::Repetition; 1_000];
        (ranks[0], ranks[499], ranks[999]) = (Rank::First, Rank::ChangesData, Rank::FirstWrite);

        assert_eq!(ordered(&ranks, 7)[..3], [500, 1_000, 1]);
        assert_eq!(ordered(&ranks, 7), ordered(&ranks, 7));
        assert_ne!(ordered(&ranks, 7), ordered(&ranks, 8));
    }
}

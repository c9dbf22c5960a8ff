//! Decides whether a message of a later run is a given message of the calibration. Pure.
//!
//! An [`Aim`](super::Aim) can hit another message, because it only counts. A stall there shows nothing about the
//! intended message, which may be the one that does harm.

use std::collections::{BTreeSet, HashSet};

use super::{
    traffic::Message,
    words::{hash, is_encrypted, words},
};

/// The hashes of a message's words.
fn words_of(message: &Message) -> Vec<u64> {
    if is_encrypted(&message.preview) {
        return Vec::new();
    }

    // In a binary protocol, the last byte of a length can look like the first letter of the text that follows it.
    let mut text = message.preview.clone();
    for (byte, previous) in text.iter_mut().skip(1).zip(&message.preview) {
        if *previous < b'\t' {
            *byte = b' ';
        }
    }
    words(&text).map(|word| hash(message.route, word)).collect()
}

/// What is left of a message without its numbers, its random words and the order of its fields.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Pattern {
    route: usize,
    words: BTreeSet<u64>,
}

impl Pattern {
    fn new(message: &Message, stable: &HashSet<u64>) -> Self {
        Self {
            route: message.route,
            words: words_of(message)
                .into_iter()
                .filter(|word| stable.contains(word))
                .collect(),
        }
    }

    /// The number of words that only one of the two has. `None` unless `other` has at least half of these words.
    fn distance(&self, other: &Self) -> Option<usize> {
        let shared = self.words.intersection(&other.words).count();
        let is_near = self.route == other.route && shared * 2 >= self.words.len();
        is_near.then(|| self.words.symmetric_difference(&other.words).count())
    }
}

/// The patterns of the calibration's messages.
#[derive(Clone, Debug)]
pub(crate) struct Patterns {
    /// The words that two undisturbed runs have in common.
    stable: HashSet<u64>,
    run: Vec<Pattern>,
    other_run: Vec<Pattern>,
}

impl Patterns {
    pub(crate) fn new(run: &[Message], other_run: &[Message]) -> Self {
        let [own, other] =
            [run, other_run].map(|run| run.iter().flat_map(words_of).collect::<HashSet<_>>());
        let stable = &own & &other;

        let [run, other_run] = [run, other_run].map(|run| {
            run.iter()
                .map(|message| Pattern::new(message, &stable))
                .collect()
        });
        Self {
            stable,
            run,
            other_run,
        }
    }

    /// Whether message `number` has words, and the other run has a message with the same ones.
    pub(crate) fn is_in_other_run(&self, number: usize) -> bool {
        let pattern = self.run.get(number - 1);
        pattern.is_some_and(|pattern| !pattern.words.is_empty() && self.other_run.contains(pattern))
    }

    /// Whether the last of `messages` is the calibration's message `number`. Any message passes for a number that the
    /// calibration lacks. Of the messages without words, as under TLS, each passes for any other of its route.
    pub(crate) fn ends_at(&self, number: usize, messages: &[Message]) -> bool {
        let (Some(target), Some((last, earlier))) =
            (self.run.get(number - 1), messages.split_last())
        else {
            return true;
        };
        let pattern = |message| Pattern::new(message, &self.stable);
        let last = pattern(last);
        if target.words.is_empty() {
            return *target == last;
        }

        let nearest = self.run.iter().filter_map(|own| own.distance(&last)).min();
        let is_nearest = nearest.is_some() && target.distance(&last) == nearest;

        let repetitions = earlier
            .iter()
            .filter(|message| pattern(message) == last)
            .count();
        let expected = self.run[..number - 1]
            .iter()
            .filter(|own| *own == target)
            .count();
        is_nearest && repetitions == expected
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::{super::Traffic, *};

    fn messages(run: &str) -> Vec<Message> {
        let mut traffic = Traffic::default();
        for text in run.split('|') {
            let connection = traffic.open(0);
            traffic.receive(connection, text.as_bytes(), Instant::now());
        }
        traffic.messages
    }

    const RUN: &str =
        "ping|\0Rupdate report set writer where epoch|\0Pupdate report set writer|log 1|log 2|#17";

    fn ends_at(number: usize, run: &str) -> bool {
        Patterns::new(&messages(RUN), &messages(RUN)).ends_at(number, &messages(run))
    }

    #[test]
    fn a_message_is_recognised_although_its_text_varies() {
        for run in [
            "\0Rupdate report qxzw set writer where epoch",
            "\0Uupdate report set writer where epoch",
            "\x009update report set writer where epoch",
            "where epoch \0Rupdate report set writer",
            "\0Rupdate report set writer where epo",
        ] {
            assert!(ends_at(2, run), "{run}");
        }
        assert!(ends_at(5, "log 7 qxzw|ping|log 8"));
        assert!(ends_at(6, "#180"));
    }

    #[test]
    fn no_other_message_passes_for_it() {
        for run in [
            "ping",
            "hello",
            "#17",
            "\0Rupdate report set writer where epoch",
        ] {
            assert!(!ends_at(3, run), "{run}");
        }
        assert!(!ends_at(2, "\0Pupdate report set writer"));
        assert!(!ends_at(4, "log 7 qxzw|log 8"));
        assert!(!ends_at(5, "log 7"));
        assert!(!ends_at(6, "ping"));
    }

    #[test]
    fn a_random_word_does_not_hide_that_another_run_sent_the_message() {
        let patterns = Patterns::new(&messages("set qxzw|ping|#1"), &messages("set kjvyy|#1"));

        assert_eq!(
            [1, 2, 3].map(|number| patterns.is_in_other_run(number)),
            [true, false, false]
        );
    }
}

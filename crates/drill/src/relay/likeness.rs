//! Decides whether a message of a later run is a given message of the calibration. Pure.
//!
//! An [`Aim`] can hit another message, because it only counts. A stall there shows nothing about the
//! intended message, which may be the one that does harm.

use std::{
    collections::{BTreeSet, HashSet},
    iter,
};

use super::{
    landmark::{Aim, Landmarks},
    tls::{KEPT_RECORDS, is_encrypted},
    traffic::Message,
    words::{hash, words},
};

/// By how many bytes a message can grow or shrink because its numbers, such as an epoch, gain or lose digits.
const LENGTH_TOLERANCE: usize = 8;
/// A message without words is compared together with this many of its predecessors on its connection.
const PREDECESSORS: usize = KEPT_RECORDS;
/// One different message in a dialogue weighs more than slightly different lengths of all its messages.
const MISMATCH: usize = PREDECESSORS + 2;

/// By how many places a message is expected to move when the TLS records before it are grouped differently.
const MAX_SHIFT: usize = 2;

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

/// What two messages are compared by.
#[derive(Clone, Copy, Debug)]
struct Outline {
    route: usize,
    /// The hash of its stable words, if it has any.
    words: Option<u64>,
    length: usize,
}

impl Outline {
    fn has_words_of(self, other: Self) -> bool {
        self.route == other.route && self.words == other.words
    }

    const fn has_similar_length(self, other: Self) -> bool {
        self.length.abs_diff(other.length) <= LENGTH_TOLERANCE
    }

    /// Whether the two have the same words, or have none and the same length.
    fn matches(self, other: Self) -> bool {
        self.has_words_of(other) && (self.words.is_some() || self.length == other.length)
    }

    /// Whether the two have the same words, or have none and a similar length.
    fn resembles(self, other: Self) -> bool {
        self.has_words_of(other) && (self.words.is_some() || self.has_similar_length(other))
    }
}

/// How much two messages differ. `None` stands for what precedes a connection's first message.
fn difference(one: Option<Outline>, other: Option<Outline>) -> usize {
    match (one, other) {
        (None, None) => 0,
        (Some(one), Some(other)) if one.resembles(other) => usize::from(!one.matches(other)),
        _ => MISMATCH,
    }
}

/// What is left of a message without its numbers, its random words and the order of its fields.
#[derive(Clone, Debug)]
struct Pattern {
    words: BTreeSet<u64>,
    outline: Outline,
    /// The messages before it on its connection or, under TLS, the records. The nearest comes first.
    predecessors: [Option<Outline>; PREDECESSORS],
}

impl Pattern {
    fn of_run(messages: &[Message], stable: &HashSet<u64>) -> Vec<Self> {
        let mut run = Vec::<Self>::with_capacity(messages.len());

        for message in messages {
            let words: BTreeSet<_> = words_of(message)
                .into_iter()
                .filter(|word| stable.contains(word))
                .collect();
            let outline = Outline {
                route: message.route,
                words: words.iter().copied().reduce(u64::wrapping_add),
                length: message.length,
            };

            let predecessors = if is_encrypted(&message.preview) {
                let lengths = message.previous_records.lengths;
                lengths.map(|length| length.map(|length| Outline { length, ..outline }))
            } else {
                let mut numbers =
                    iter::successors(message.previous, |number| messages[number - 1].previous);
                std::array::from_fn(|_| numbers.next().map(|number| run[number - 1].outline))
            };
            run.push(Self {
                words,
                outline,
                predecessors,
            });
        }
        run
    }

    /// The number of words that only one of the two has. `None` unless `other` has at least half of these words.
    fn word_distance(&self, other: &Self) -> Option<usize> {
        let shared = self.words.intersection(&other.words).count();
        let is_near = self.outline.route == other.outline.route && shared * 2 >= self.words.len();
        is_near.then(|| self.words.symmetric_difference(&other.words).count())
    }

    /// How much `other` differs from this message. `None` if it cannot be the same one.
    fn distance(&self, other: &Self) -> Option<usize> {
        if !self.words.is_empty() {
            return self.word_distance(other);
        }
        self.outline
            .has_words_of(other.outline)
            .then(|| self.dialogue_distance(other))
    }

    /// How much the two messages and their predecessors differ.
    fn dialogue_distance(&self, other: &Self) -> usize {
        let dialogue =
            |pattern: &Self| iter::once(Some(pattern.outline)).chain(pattern.predecessors);
        iter::zip(dialogue(self), dialogue(other))
            .map(|(one, other)| difference(one, other))
            .sum()
    }

    /// Whether the two messages match, or follow similar ones.
    fn matches_or_has_place_of(&self, other: &Self) -> bool {
        self.outline.matches(other.outline)
            || difference(self.predecessors[0], other.predecessors[0]) < MISMATCH
    }
}

fn outlines(run: &[Pattern]) -> impl DoubleEndedIterator<Item = Outline> + ExactSizeIterator {
    run.iter().map(|pattern| pattern.outline)
}

fn count_matches(run: &[Pattern], message: Outline) -> usize {
    outlines(run).filter(|other| other.matches(message)).count()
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

        Self {
            run: Pattern::of_run(run, &stable),
            other_run: Pattern::of_run(other_run, &stable),
            stable,
        }
    }

    /// Whether the other run has sent message `number` too.
    pub(crate) fn is_in_other_run(&self, number: usize) -> bool {
        let target = &self.run[number - 1];
        let lengths: HashSet<_> = self
            .namesakes(target.outline)
            .map(|own| own.length)
            .collect();

        self.other_run.iter().any(|other| {
            let has_new_length = other.outline.has_words_of(target.outline)
                && !lengths.contains(&other.outline.length);
            other.outline.matches(target.outline)
                || has_new_length && other.matches_or_has_place_of(target)
        })
    }

    /// The ways to find message `number`, the most reliable first. Each takes one run.
    pub(crate) fn aims(&self, number: usize, landmarks: &Landmarks) -> Vec<Aim> {
        let mut aims = landmarks.aims(number);
        aims.extend(self.aim_around(number));
        aims
    }

    /// Aims at each message near `number` in turn, if that one has no words and a steady length.
    ///
    /// For a message whose length varies, [`Self::ends_at`] would also accept a neighbour whose length varies.
    fn aim_around(&self, number: usize) -> Option<Aim> {
        let target = self.run.get(number - 1)?;
        let near = number.saturating_sub(MAX_SHIFT)..=number + MAX_SHIFT;

        (target.words.is_empty() && self.has_steady_length(target.outline))
            .then(|| Aim::Numbers(near.collect()))
    }

    /// Whether the last of `messages` is the calibration's message `number`. Any message passes for a number that the
    /// calibration lacks.
    pub(crate) fn ends_at(&self, number: usize, messages: &[Message]) -> bool {
        let run = Pattern::of_run(messages, &self.stable);
        let (Some(target), Some((last, earlier))) = (self.run.get(number - 1), run.split_last())
        else {
            return true;
        };

        let is_same_occurrence = count_matches(earlier, last.outline)
            == count_matches(&self.run[..number - 1], target.outline);
        self.can_be(target, last, earlier) && (target.words.is_empty() || is_same_occurrence)
    }

    /// The number of the message of another whole run that corresponds to message `number`.
    ///
    /// It counts repetitions from the end, because a successor may skip the items that are done.
    pub(crate) fn counterpart(&self, number: usize, messages: &[Message]) -> Option<usize> {
        let target = self.run.get(number - 1)?;
        let run = Pattern::of_run(messages, &self.stable);
        let form = self.form_in(target, &run)?;

        let later = count_matches(&self.run[number..], target.outline);
        let repetitions = outlines(&run)
            .enumerate()
            .filter(|(_, other)| other.matches(form));
        repetitions
            .rev()
            .take(later + 1)
            .last()
            .map(|(index, _)| index + 1)
    }

    /// What `target` looks like in another run. A word of it, or its length, may have changed.
    fn form_in(&self, target: &Pattern, run: &[Pattern]) -> Option<Outline> {
        let distance = |index: usize| Some((target.distance(&run[index])?, index));
        let (_, nearest) = (0..run.len()).filter_map(distance).min()?;

        if self.can_be(target, &run[nearest], &run[..nearest]) {
            return Some(run[nearest].outline);
        }
        outlines(run).find(|other| other.matches(target.outline))
    }

    /// Whether `message`, which follows `earlier`, is `target` or a repetition of it.
    fn can_be(&self, target: &Pattern, message: &Pattern, earlier: &[Pattern]) -> bool {
        if target.words.is_empty() {
            self.has_plausible_length(target.outline, message.outline, earlier)
                && message.matches_or_has_place_of(target)
                && self.has_nearest_dialogue(target, message)
        } else {
            self.has_nearest_words(target, message)
                && !self.has_length_of_a_namesake(target.outline, message.outline)
        }
    }

    /// The calibration's messages that have the words of `target`.
    fn namesakes(&self, target: Outline) -> impl Iterator<Item = Outline> {
        outlines(&self.run).filter(move |own| own.has_words_of(target))
    }

    /// Whether the other run has a message with the words of `target` and a similar length.
    fn has_steady_length(&self, target: Outline) -> bool {
        outlines(&self.other_run)
            .any(|other| other.has_words_of(target) && other.has_similar_length(target))
    }

    fn has_nearest_words(&self, target: &Pattern, message: &Pattern) -> bool {
        let distances = self.run.iter().filter_map(|own| own.word_distance(message));
        distances
            .min()
            .is_some_and(|nearest| target.word_distance(message) == Some(nearest))
    }

    /// Whether `message` has the length of another message with the words of `target`, and not the target's own.
    /// The executions of all prepared statements can have the same words.
    fn has_length_of_a_namesake(&self, target: Outline, message: Outline) -> bool {
        !message.has_similar_length(target)
            && self.has_steady_length(target)
            && self
                .namesakes(target)
                .any(|own| own.length == message.length)
    }

    /// Whether `message`, which follows `earlier`, has a length that `target` can have. The target has no words.
    fn has_plausible_length(&self, target: Outline, message: Outline, earlier: &[Pattern]) -> bool {
        if message.resembles(target) {
            // A heartbeat may have a similar length.
            let repeats_another =
                count_matches(&self.run, message) > 0 && count_matches(earlier, message) > 0;
            return message.matches(target) || !repeats_another;
        }

        message.has_words_of(target)
            && !self.has_steady_length(target)
            && !outlines(&self.run).any(|own| own.resembles(message))
    }

    /// Whether `message` and its predecessors are at least as near to `target` as to any other message that can have
    /// its length.
    fn has_nearest_dialogue(&self, target: &Pattern, message: &Pattern) -> bool {
        let distance = message.dialogue_distance(target);
        let can_have_its_length = |rival: Outline| {
            rival.resembles(message.outline)
                || rival.has_words_of(message.outline) && !self.has_steady_length(rival)
        };

        !self.run.iter().any(|rival| {
            message.dialogue_distance(rival) < distance && can_have_its_length(rival.outline)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{super::traffic::messages, *};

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
    fn only_a_message_of_a_steady_length_without_words_is_sought_near_its_number() {
        let run = |length| messages(&format!("ping|{}|#1", "#".repeat(length)));
        let patterns = Patterns::new(&run(300), &run(350));

        assert_eq!(
            patterns.aim_around(3),
            Some(Aim::Numbers((1..=5).collect()))
        );
        for number in [1, 2, 4] {
            assert_eq!(patterns.aim_around(number), None, "{number}");
        }
    }

    #[test]
    fn a_random_word_does_not_hide_that_another_run_sent_the_message() {
        let patterns = Patterns::new(&messages("set qxzw|get"), &messages("set kjvyy"));

        assert_eq!(
            [1, 2].map(|number| patterns.is_in_other_run(number)),
            [true, false]
        );
    }

    #[test]
    fn a_successor_is_held_at_the_item_at_which_the_first_copy_stalled() {
        let whole = messages("lock|get 1|pay 1|get 2|pay 2|get 3|pay 3");
        let counterpart = |run| Patterns::new(&whole, &whole).counterpart(5, &messages(run));

        assert_eq!(counterpart("lock|get 1|get 2|pay 2|get 3|pay 3"), Some(4));
        assert_eq!(
            counterpart("lock|get 1|pay 1|get 2|pay 2|get 3|pay 3"),
            Some(5)
        );
        assert_eq!(
            counterpart("lock|get 1|get 2|pay 2|get 3|pay 3 qxzw"),
            Some(4)
        );
        assert_eq!(counterpart("lock|get 1|get 2|get 3|pay 3"), Some(5));
        assert_eq!(counterpart("lock|get 1"), None);
    }

    #[test]
    fn a_counterpart_may_lack_a_word_that_the_calibration_took_for_stable() {
        let run = messages("find report kjv|commit transaction kjv");
        let counterpart = |other| Patterns::new(&run, &run).counterpart(2, &messages(other));

        assert_eq!(
            counterpart("ping|find report|commit transaction|ping"),
            Some(3)
        );
        assert_eq!(counterpart("find report|abort transaction"), None);
    }

    /// Messages without words. Each number stands for a message of that length.
    fn of_lengths(run: &str) -> Vec<Message> {
        let expand = |text: &str| {
            let (connection, length) = text.split_at(text.find(':').map_or(0, |colon| colon + 1));
            format!("{connection}{}", "#".repeat(length.parse().unwrap()))
        };
        messages(&Vec::from_iter(run.split('|').map(expand)).join("|"))
    }

    /// Whether `run` ends at the last message of the first of two runs of the calibration.
    fn ends_at_last([own, other]: [&str; 2], run: &str) -> bool {
        let own = of_lengths(own);
        Patterns::new(&own, &of_lengths(other)).ends_at(own.len(), &of_lengths(run))
    }

    #[test]
    fn a_message_without_words_is_known_by_its_length_and_its_place() {
        let calibration = ["200|2:20|59|60"; 2];

        for (run, is_target, case) in [
            ("200|2:20|59|60", true, "nothing has changed"),
            ("200|60|61", true, "the epoch has gained a digit"),
            ("200|59|2:20|2:20|60", true, "heartbeats have moved"),
            ("200|59|20|60", true, "a heartbeat is on its connection"),
            ("200|60", false, "its predecessor has gained a digit"),
            ("200|59|2:20", false, "a heartbeat has its number"),
            ("200|59|2:61", false, "another connection has its length"),
            ("200|59|59", false, "a similar message has come again"),
            ("200|59|90", false, "a new message has its place"),
        ] {
            assert_eq!(ends_at_last(calibration, run), is_target, "{case}");
        }
    }

    #[test]
    fn a_message_whose_length_varies_is_known_by_its_place() {
        let calibration = ["20|200|59|300", "20|200|59|400"];

        assert!(ends_at_last(calibration, "20|200|59|500"));
        assert!(!ends_at_last(calibration, "20|200|500"));
        assert!(!ends_at_last(calibration, "20|200|59|21"));
        assert!(ends_at_last(calibration, "20|200|59|400"));
        assert!(!ends_at_last(["200|59|61", "200|59|60"], "200|59|90"));

        let [own, other] = calibration.map(of_lengths);
        assert!(Patterns::new(&own, &other).is_in_other_run(4));
        assert!(!Patterns::new(&own, &other[..3]).is_in_other_run(4));

        let [with_ping, without] = ["200|59|30|70", "200|59|70"].map(of_lengths);
        assert!(!Patterns::new(&with_ping, &without).is_in_other_run(3));
    }

    #[test]
    fn one_message_whose_length_varies_does_not_pass_for_another() {
        let calibration = ["20|59|300|90|59|600", "20|59|400|90|59|700"];

        assert!(ends_at_last(calibration, "20|59|500|90|59|800"));
        assert!(!ends_at_last(calibration, "20|59|500"));
    }

    #[test]
    fn a_counterpart_without_words_may_have_another_length() {
        let counterpart = |[own, other]: [&str; 2], run| {
            Patterns::new(&of_lengths(own), &of_lengths(other)).counterpart(3, &of_lengths(run))
        };
        let (steady, varying) = (["20|59|300|90"; 2], ["20|59|300|90", "20|59|400|90"]);

        assert_eq!(counterpart(steady, "2:40|20|59|301|90"), Some(4));
        assert_eq!(counterpart(varying, "2:40|20|59|500|90"), Some(4));
        assert_eq!(counterpart(steady, "20|59|500|90"), None);
        assert_eq!(counterpart(varying, "20|59|90"), None);

        let neighbours = ["20|120|121"; 2];
        assert_eq!(counterpart(neighbours, "20|121|122"), Some(3));
    }

    #[test]
    fn it_does_not_matter_which_records_arrive_together() {
        let record = |length: u8| {
            format!(
                "\x17\x03\x03\0{}{}",
                char::from(length),
                "#".repeat(length.into())
            )
        };
        let [finished, read, write, longer_write] = [20, 40, 60, 80].map(record);
        let together = |write| messages(&format!("{finished}{read}|{write}"));
        let patterns = Patterns::new(&together(&write), &together(&longer_write));

        assert!(patterns.ends_at(2, &messages(&format!("{finished}|{read}|{longer_write}"))));
        assert!(!patterns.ends_at(2, &messages(&format!("{finished}|{read}"))));
    }

    #[test]
    fn a_prepared_statement_is_known_by_its_length_too() {
        let (read, update) = ("stmt 1 7", "stmt 2 7 1000000 2000000");
        let run = messages(&format!("{read}|{update}"));
        let ends_at_update = |text: String| Patterns::new(&run, &run).ends_at(2, &messages(&text));

        assert!(ends_at_update(format!("{read}0|{update}0")));
        assert!(!ends_at_update(format!("2:stmt 3|{read}")));
    }
}

//! Recognises a message of the calibration in a later run. Pure.
//!
//! Its number is not enough. Heartbeats, and writes that arrive together in one run and apart in the next, shift the
//! numbers, and a drill that relied on them could skip the one message that does harm.

use std::collections::{BTreeSet, HashMap, HashSet};

use super::{
    tls::record_length,
    words::{hash, words},
};

/// Hashes of a message and its route, which stay the same from run to run for most messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Marks {
    /// The hash of its words, without numbers and identifiers. `None` if it has no words.
    words: Option<u64>,
    /// The hash of its length, which is all that is visible under TLS.
    length: u64,
    /// The hash of the length of its first TLS record. The others arrive with it only in some runs.
    record: Option<u64>,
}

impl Marks {
    pub(super) fn of(route: usize, length: usize, first_bytes: &[u8]) -> Self {
        let words = words(first_bytes).collect::<Vec<_>>().join(&b' ');

        Self {
            words: (!words.is_empty()).then(|| hash(route, &words)),
            length: hash(route, &length.to_le_bytes()),
            // It has fewer bytes than a length, so that the two hashes differ.
            record: record_length(first_bytes)
                .map(|length| hash(route, &length.to_le_bytes()[..2])),
        }
    }

    /// The most specific hash.
    pub(crate) fn key(self) -> u64 {
        self.words.unwrap_or(self.length)
    }

    pub(crate) const fn has_words(self) -> bool {
        self.words.is_some()
    }

    /// The fingerprint of a run's first message with these marks.
    pub(crate) fn fingerprint(self) -> u16 {
        Landmark {
            mark: self.key(),
            occurrence: 1,
        }
        .fingerprint()
    }

    /// All hashes, the most specific one first.
    fn all(self) -> impl Iterator<Item = u64> {
        [self.words, Some(self.length), self.record]
            .into_iter()
            .flatten()
    }
}

/// The message that is the `occurrence`th to have a mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Landmark {
    mark: u64,
    occurrence: usize,
}

impl Landmark {
    /// A short hash by which another drill can find the same message. It is too short to reveal a password.
    fn fingerprint(self) -> u16 {
        let [low, high, ..] = hash(self.occurrence, &self.mark.to_le_bytes()).to_le_bytes();
        u16::from_le_bytes([low, high])
    }
}

/// The messages that a relay holds back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Aim {
    Numbers(BTreeSet<usize>),
    /// The message that comes `distance` messages after a landmark.
    After {
        landmark: Landmark,
        distance: usize,
    },
    /// The first message that has one of these keys.
    Keys(BTreeSet<u64>),
    /// The first message that has this fingerprint.
    Fingerprint(u16),
}

impl Aim {
    pub(crate) const NOTHING: Self = Self::Numbers(BTreeSet::new());

    /// Whether to hold this message. Call it for each message in order.
    pub(super) fn hits(&mut self, number: usize, marks: Marks) -> bool {
        if let Self::After { landmark, distance } = self
            && marks.all().any(|mark| mark == landmark.mark)
        {
            landmark.occurrence -= 1;
            if landmark.occurrence == 0 {
                *self = Self::Numbers([number + *distance].into());
            }
        }
        let is_found = match self {
            Self::Keys(keys) => keys.contains(&marks.key()),
            Self::Fingerprint(fingerprint) => *fingerprint == marks.fingerprint(),
            Self::Numbers(_) | Self::After { .. } => false,
        };
        if is_found {
            *self = Self::Numbers([number].into());
        }
        matches!(self, Self::Numbers(numbers) if numbers.contains(&number))
    }
}

/// For each message of the calibration, a landmark for each mark that another run has confirmed, the most specific one first.
#[derive(Clone, Debug)]
pub(crate) struct Landmarks(Vec<Vec<Landmark>>);

impl Landmarks {
    pub(crate) fn new(run: &[Marks], other_run: &[Marks]) -> Self {
        let confirmed: HashSet<u64> = other_run.iter().flat_map(|marks| marks.all()).collect();
        let mut counts = HashMap::<u64, usize>::new();

        let landmarks = run.iter().map(|marks| {
            let landmark = |mark| Landmark {
                mark,
                occurrence: *counts
                    .entry(mark)
                    .and_modify(|count| *count += 1)
                    .or_insert(1),
            };
            marks
                .all()
                .filter(|mark| confirmed.contains(mark))
                .map(landmark)
                .collect()
        });
        Self(landmarks.collect())
    }

    /// The ways to find a message, the most reliable first: its four nearest landmarks, and its number.
    pub(crate) fn aims(&self, number: usize) -> Vec<Aim> {
        let earlier = self
            .0
            .get(..number)
            .unwrap_or_default()
            .iter()
            .rev()
            .enumerate();
        earlier
            .flat_map(|(distance, landmarks)| {
                landmarks
                    .iter()
                    .map(move |&landmark| Aim::After { landmark, distance })
            })
            .take(4)
            .chain([Aim::Numbers([number].into())])
            .collect()
    }

    fn landmark(&self, number: usize) -> Option<Landmark> {
        self.0.get(number.checked_sub(1)?)?.first().copied()
    }

    pub(crate) fn fingerprint(&self, number: usize) -> Option<u16> {
        Some(self.landmark(number)?.fingerprint())
    }

    /// The most specific confirmed mark of a message.
    pub(crate) fn mark(&self, number: usize) -> Option<u64> {
        Some(self.landmark(number)?.mark)
    }

    /// The message with this fingerprint that is nearest to `number`.
    pub(crate) fn find(&self, fingerprint: u16, number: usize) -> Option<usize> {
        (1..=self.0.len())
            .filter(|candidate| self.fingerprint(*candidate) == Some(fingerprint))
            .min_by_key(|candidate| candidate.abs_diff(number))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marks(run: &str) -> Vec<Marks> {
        run.split('|')
            .map(|text| Marks::of(0, text.len(), text.as_bytes()))
            .collect()
    }

    /// The message of `run` that the first successful aim holds.
    fn held<'a>(landmarks: &Landmarks, number: usize, run: &'a str) -> Option<&'a str> {
        landmarks.aims(number).into_iter().find_map(|mut aim| {
            let index = (1..)
                .zip(marks(run))
                .position(|(number, marks)| aim.hits(number, marks))?;
            run.split('|').nth(index)
        })
    }

    #[test]
    fn a_message_is_found_although_the_numbers_shift() {
        let landmarks = Landmarks::new(
            &marks("hello|name|get 7|set 8|#1|set 9|xyz"),
            &marks("hello name|get 1|set 2|#4|set 3|random words"),
        );

        for run in [
            "hello name|get 10|set 11|#5|set 12|other",
            "hello|ping|name|ping|get 10|set 11|#5|set 12|other",
        ] {
            let found = [3, 4, 5, 6, 7].map(|number| held(&landmarks, number, run).unwrap());
            assert_eq!(
                found,
                ["get 10", "set 11", "#5", "set 12", "other"],
                "{run}"
            );
        }
        assert_eq!(held(&landmarks, 3, "one|two|three"), Some("three"));
        assert_eq!(held(&landmarks, 8, "one|two"), None);
    }

    #[test]
    fn a_message_with_a_random_word_is_found_by_its_length() {
        let run = marks("save 1|ping|done 1234");
        let landmarks = Landmarks::new(&run, &run);

        assert_eq!(
            held(&landmarks, 3, "ping|save 2|done qxzw"),
            Some("done qxzw")
        );
    }

    #[test]
    fn an_encrypted_message_is_found_by_its_first_record() {
        let (header, body) = ("\x17\x03\x03\0\x02##", "\x17\x03\x03\0\x03###");
        let run = marks(&format!("ping|{header}{body}"));
        let landmarks = Landmarks::new(&run, &run);

        let apart = format!("ping|ping|{header}|{body}");
        assert_eq!(held(&landmarks, 2, &apart), Some(header));
    }

    #[test]
    fn a_fingerprint_finds_the_message_in_another_calibration() {
        let [one, other] = ["hello|name|set 1|set 2", "hello name|set 3|set 4"]
            .map(|run| Landmarks::new(&marks(run), &marks(run)));

        assert_eq!(other.find(one.fingerprint(3).unwrap(), 3), Some(2));
        assert_eq!(other.find(one.fingerprint(2).unwrap(), 2), None);
    }
}

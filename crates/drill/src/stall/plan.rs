//! The inputs of a drill that stalls a worker at its messages.

use std::time::Duration;

use crate::{
    data::DataTest,
    relay::{Landmarks, Route},
    setup::Setup,
};

/// What to run, and where to stall it.
#[derive(Clone, Debug)]
pub struct Plan {
    pub setup: Setup,
    pub routes: Vec<Route>,
    pub data_test: DataTest,
    /// For a worker that does not exit by itself: the time after which each copy is terminated.
    pub work: Option<Duration>,
    /// How long the second copy may wait for the first. A store may end a stalled session after a while, and some
    /// defects show only then.
    pub patience: Duration,
    pub selection: Selection,
    /// No further point is begun after this time.
    pub time_limit: Duration,
    /// Whether a failure shows the first bytes of the messages.
    pub shows_messages: bool,
    /// The drill's command line as shell text, before and after the place for `--point`.
    pub command_line: (String, String),
}

/// The points to try.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Selection {
    /// The message with this number, or the nearest one with the fingerprint.
    One {
        point: usize,
        fingerprint: Option<u16>,
    },
    /// At most `count` points, in the order that the seed determines.
    Sample { seed: u64, count: usize },
}

impl Selection {
    /// The points to try, in order, for a worker that sends this many messages.
    pub(super) fn points(self, messages: usize, landmarks: &Landmarks) -> Vec<usize> {
        match self {
            Self::One { point, fingerprint } => {
                let found = fingerprint.and_then(|fingerprint| landmarks.find(fingerprint, point));
                vec![found.unwrap_or(point)]
            }
            Self::Sample { seed, count } => {
                let mut points: Vec<_> = (1..=messages).collect();
                points.sort_by_key(|point| mix(mix(seed) ^ *point as u64));
                points.truncate(count);
                points
            }
        }
    }
}

/// The output function of SplitMix64. Unlike the standard library's hashes, it is the same in every build.
const fn mix(value: u64) -> u64 {
    let value = value.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let value = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    value ^ (value >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_determines_the_sample() {
        let sample = |seed, count| {
            Selection::Sample { seed, count }.points(1_000, &Landmarks::new(&[], &[]))
        };

        assert_eq!(sample(7, 5), sample(7, 1_000)[..5]);
        assert_ne!(sample(7, 5), sample(8, 5));

        let mut all = sample(7, usize::MAX);
        all.sort_unstable();
        assert!(all.into_iter().eq(1..=1_000));
    }
}

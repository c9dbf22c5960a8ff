//! Decides whether the result of a poll calls for a proof. It is pure: each backend reads its own store.
//!
//! | backend | differs from the others |
//! |---|---|
//! | PostgreSQL | the first poll can confirm the status, so a restart of the operator tests no intact guard |
//! | MySQL | a proof replaces the state that the next poll is compared with |
//! | Redis | a proof that saw another state makes the next poll count as a change. No [`Indicators`] are set, because an activation restores a lost fence |
//! | ServiceAccount | a broken guard is reported at every poll |

use std::{
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash},
    time::{Duration, Instant},
};

use crate::timers::Timers;

/// A short stand-in for a value, to compare it with a later one in the same process.
pub fn fingerprint(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// The results of a poll that are not simply compared for equality.
#[derive(Clone, Copy, Debug, Default)]
pub struct Indicators {
    /// The fence's epoch, or 0 without a fence. Every takeover raises it, and only a restore lowers it.
    pub epoch: u64,
    /// The number of writes that mode Enforce would have refused. The first are reported at once, and later ones
    /// once a minute.
    pub would_refuse: u64,
    /// In mode Enforce, a number that changes when writes with a claim are refused, or 0 if none is known. A change
    /// is reported at once, but at most once a minute.
    pub refused_with_claim: u64,
    /// The same for writes without a claim, which those of former owners must not delay.
    pub refused_without_claim: u64,
    /// Whether the guard needs repair. It is reported once a minute, because it may have been repaired and broken
    /// again between two equal polls.
    pub needs_repair: bool,
    /// Whether a proof is needed now, even if nothing changed.
    pub needs_examination: bool,
    /// Whether the poll shows, without an earlier one to compare with, that nothing changed while no operator ran.
    pub confirms_status: bool,
}

/// Compares the polls of one boundary. `S` holds everything whose change calls for a proof at once.
pub struct ChangeDetector<S> {
    /// The state that the next poll is compared with. A proof may replace it, or clear it to make the next
    /// poll count as the first.
    pub known: Option<S>,
    epoch: u64,
    reported_count: u64,
    reported_at: Option<Instant>,
    with_claim: RefusalThrottle,
    without_claim: RefusalThrottle,
    refresh: Duration,
}

impl<S> ChangeDetector<S> {
    /// Creates a detector that has seen no poll.
    pub fn new(timers: Timers) -> Self {
        Self {
            known: None,
            epoch: 0,
            reported_count: 0,
            reported_at: None,
            with_claim: RefusalThrottle::default(),
            without_claim: RefusalThrottle::default(),
            refresh: timers.refresh,
        }
    }
}

impl<S> Default for ChangeDetector<S> {
    fn default() -> Self {
        Self::new(Timers::default())
    }
}

/// Limits the proofs that one kind of refusal causes.
#[derive(Default)]
struct RefusalThrottle {
    reported: u64,
    reported_at: Option<Instant>,
}

impl RefusalThrottle {
    /// Records a reading, and returns whether it calls for a proof. The first poll shows refusals of any
    /// age, so it must not delay the report of new ones.
    fn update(
        &mut self,
        reading: u64,
        is_first_poll: bool,
        refresh: Duration,
        now: Instant,
    ) -> bool {
        let is_due = reading != 0
            && reading != self.reported
            && self
                .reported_at
                .is_none_or(|at| now.duration_since(at) >= refresh);

        if is_due {
            self.reported = reading;
            self.reported_at = (!is_first_poll).then_some(now);
        }
        is_due
    }
}

impl<S: PartialEq> ChangeDetector<S> {
    /// Records a poll, and returns whether it calls for a proof.
    pub fn update(&mut self, state: S, poll: Indicators, now: Instant) -> bool {
        let may_refresh = self
            .reported_at
            .is_none_or(|at| now.duration_since(at) >= self.refresh);

        let is_first = self.known.is_none();
        let has_former_owner =
            self.with_claim
                .update(poll.refused_with_claim, is_first, self.refresh, now);
        let has_lockout =
            self.without_claim
                .update(poll.refused_without_claim, is_first, self.refresh, now);

        let has_changed = self
            .known
            .as_ref()
            .map_or(!poll.confirms_status, |known| *known != state);
        let is_restored = poll.epoch < self.epoch;
        let has_new_count =
            poll.would_refuse != self.reported_count && (self.reported_count == 0 || may_refresh);
        let is_due = has_changed
            || has_former_owner
            || has_lockout
            || is_restored
            || has_new_count
            || poll.needs_repair && may_refresh
            || poll.needs_examination;

        self.known = Some(state);
        self.epoch = poll.epoch;
        if is_due {
            self.reported_count = poll.would_refuse;
            self.reported_at = Some(now);
        }

        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs polls, each given as its second, its state and its indicators. Returns the seconds of those reported.
    fn reported(polls: impl IntoIterator<Item = (u64, char, Indicators)>) -> Vec<u64> {
        let (mut detector, start) = (ChangeDetector::default(), Instant::now());
        let polls = polls.into_iter();
        polls
            .filter(|&(second, state, poll)| {
                detector.update(state, poll, start + Duration::from_secs(second))
            })
            .map(|(second, ..)| second)
            .collect()
    }

    #[test]
    fn every_change_is_reported_and_the_first_poll_unless_it_confirms_the_status() {
        for (confirms_status, expected) in [(false, &[0, 2, 3][..]), (true, &[2, 3])] {
            let poll = Indicators {
                confirms_status,
                ..Indicators::default()
            };
            let polls = [(0, 'a'), (1, 'a'), (2, 'b'), (3, 'a'), (999, 'a')];
            assert_eq!(
                reported(polls.map(|(second, state)| (second, state, poll))),
                expected
            );
        }
    }

    #[test]
    fn an_unchanged_fault_is_reported_once_a_minute_and_a_lower_epoch_at_once() {
        let poll = |(second, epoch)| {
            (
                second,
                'a',
                Indicators {
                    epoch,
                    needs_repair: true,
                    ..Indicators::default()
                },
            )
        };
        assert_eq!(
            reported([(0, 1), (10, 1), (60, 1), (70, 3), (80, 2), (90, 2)].map(poll)),
            [0, 60, 80]
        );
    }

    #[test]
    fn the_first_count_is_reported_at_once_and_later_ones_once_a_minute() {
        let poll = |(second, would_refuse)| {
            (
                second,
                'a',
                Indicators {
                    would_refuse,
                    confirms_status: true,
                    ..Indicators::default()
                },
            )
        };
        assert_eq!(
            reported([(0, 0), (10, 0), (20, 5), (30, 9), (80, 9), (200, 9)].map(poll)),
            [20, 80]
        );
    }

    #[test]
    fn each_kind_of_refusal_is_reported_at_once_and_then_once_a_minute() {
        let poll = |(second, refused_with_claim, refused_without_claim)| {
            let quiet = Indicators {
                confirms_status: true,
                ..Indicators::default()
            };
            (
                second,
                'a',
                Indicators {
                    refused_with_claim,
                    refused_without_claim,
                    ..quiet
                },
            )
        };
        let polls = [
            (0, 4, 0),
            (10, 5, 0),
            (20, 6, 0),
            (30, 6, 1),
            (40, 6, 9),
            (70, 6, 9),
            (90, 6, 9),
            (999, 0, 9),
        ];
        assert_eq!(reported(polls.map(poll)), [0, 10, 30, 70, 90]);
    }

    #[test]
    fn a_guard_that_needs_an_examination_is_reported_at_every_poll() {
        let poll = |(second, needs_examination)| {
            (
                second,
                'a',
                Indicators {
                    needs_examination,
                    ..Indicators::default()
                },
            )
        };
        assert_eq!(
            reported([(0, true), (4, true), (8, true), (12, false)].map(poll)),
            [0, 4, 8]
        );
    }

    #[test]
    fn a_poll_is_compared_with_the_state_that_an_examination_left() {
        for (left, polled, is_due) in [
            (Some('b'), 'a', true),
            (Some('b'), 'b', false),
            (None, 'a', true),
        ] {
            let mut detector = ChangeDetector::default();
            detector.update('a', Indicators::default(), Instant::now());
            detector.known = left;
            assert_eq!(
                detector.update(polled, Indicators::default(), Instant::now()),
                is_due,
                "{left:?} {polled}"
            );
        }
    }
}

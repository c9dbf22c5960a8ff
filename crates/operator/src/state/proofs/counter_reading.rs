//! Decides whether a reading of a guard's counter of refused writes is newer than the one in the status.
//!
//! A deposed leader and its successor may both read the counter. Each adds the difference to `status.guardCounter` in a write that is
//! conditional on the resourceVersion, so a refusal counts once as long as no outdated reading is used.

/// A reading that the status does not include yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct CounterReading {
    pub(super) value: u64,
    /// `status.guardCounter` when the proof attempt began.
    pub(super) recorded_at_start: Option<u64>,
}

impl CounterReading {
    /// Whether the reading may replace `recorded`. It may be lower only if the status is unchanged since the
    /// proof attempt began, in which case the counter was reset.
    pub(super) fn supersedes(self, recorded: Option<u64>) -> bool {
        recorded == self.recorded_at_start
            || (self.recorded_at_start..=Some(self.value)).contains(&recorded)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reading_does_not_replace_a_later_one_of_another_replica() {
        for (case, recorded_at_start, value, recorded, expected) in [
            ("the first reading", None, 3, None, true),
            ("more refusals", Some(40), 43, Some(40), true),
            ("another replica read earlier", Some(40), 43, Some(41), true),
            ("another replica read later", Some(40), 43, Some(45), false),
            ("the counter was reset", Some(40), 2, Some(40), true),
            (
                "another replica recorded that reset",
                Some(40),
                2,
                Some(3),
                false,
            ),
            (
                "it was reset after this reading",
                Some(40),
                43,
                Some(2),
                false,
            ),
        ] {
            assert_eq!(
                CounterReading {
                    value,
                    recorded_at_start
                }
                .supersedes(recorded),
                expected,
                "{case}"
            );
        }
    }
}

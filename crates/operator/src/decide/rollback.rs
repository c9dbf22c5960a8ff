//! The one rule about restores that no guard can apply itself (docs/development/design.md, Recovery). Pure.

use super::events::EventDraft;

/// Compares the epochs that polls read at one boundary with the higher of the last poll and the status.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EpochWatch {
    /// The fence had this epoch before the next poll reads it.
    reached: u64,
    /// The epoch in the status at the last poll.
    recorded: u64,
}

impl EpochWatch {
    /// Starts from the epoch in the status.
    pub(crate) const fn new(recorded: u64) -> Self {
        Self {
            reached: recorded,
            recorded,
        }
    }

    /// Returns the epoch from which the fence has fallen, once for each fall.
    ///
    /// The status may have been written after this poll's read, so `recorded` counts only from the next poll on.
    pub(crate) fn observe(&mut self, polled: u64, recorded: u64) -> Option<u64> {
        let fallen_from = (polled < self.reached).then_some(self.reached);

        // A status keeps its epoch during a recovery, which must not look like another fall.
        let is_news = recorded != self.recorded && fallen_from.is_none();
        self.reached = if is_news {
            polled.max(recorded)
        } else {
            polled
        };
        self.recorded = recorded;
        fallen_from
    }
}

/// The Event for a fence that the operator moves, and that has fallen.
pub(crate) fn fence_fell(from: u64, to: u64) -> EventDraft {
    let note = format!(
        "the fence was at epoch {from} and is at epoch {to}: the database was restored or lost commits. The operator \
         raises it again"
    );
    super::events::fence_rolled_back(&note)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The falls that are reported for polls of `(polled, recorded)`, after a status with epoch 2.
    fn falls(polls: &[(u64, u64)]) -> Vec<u64> {
        let mut watch = EpochWatch::new(2);
        let polls = polls.iter();
        polls
            .filter_map(|(polled, recorded)| watch.observe(*polled, *recorded))
            .collect()
    }

    #[test]
    fn an_epoch_below_the_last_poll_or_the_status_is_a_rollback() {
        assert_eq!(falls(&[(708, 2), (616, 2)]), [708]);
        assert_eq!(falls(&[(1, 2)]), [2]);
        assert_eq!(falls(&[(5, 9), (7, 9)]), [9]);
    }

    #[test]
    fn a_status_that_is_newer_than_the_poll_is_no_rollback() {
        assert_eq!(falls(&[(5, 9), (9, 9), (9, 12), (12, 12)]), [0; 0]);
    }

    #[test]
    fn each_fall_is_reported_once() {
        assert_eq!(falls(&[(9, 9), (4, 9), (4, 9), (5, 9), (3, 9)]), [9, 5]);
    }
}

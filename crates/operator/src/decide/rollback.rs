//! The one rule about restores that no guard can apply itself (docs/development/design.md, Recovery). Pure.

use fencedlock_core::api::BoundaryType;

use super::events::EventDraft;

/// The next step after the rollback of a fence whose lock has an owner.
pub(super) const RAISED_AGAIN: &str = "The operator raises it again";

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
pub(crate) fn fence_fell(type_: BoundaryType, from: u64, to: u64) -> EventDraft {
    super::events::fence_rolled_back(&describe(type_, from, Some(to), RAISED_AGAIN))
}

/// The message for a fence that has fallen to an epoch, or that is gone.
pub(super) fn describe(type_: BoundaryType, from: u64, to: Option<u64>, next_step: &str) -> String {
    let position = to.map_or_else(|| "gone".to_owned(), |epoch| format!("at epoch {epoch}"));
    let cause = type_.kind().rollback_cause;
    format!("the fence was at epoch {from} and is {position}: the {cause}. {next_step}")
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

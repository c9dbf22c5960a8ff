//! When a boundary is tested next, and how urgently. Pure.

use std::time::Duration;

use fencedlock_core::epoch::Epoch;
use fencedlock_rules::observe::counts_reset::CountsReset;
use fencedlock_store::{MovedBy, Urgency};
use k8s_openapi::jiff::Timestamp;
use tokio::time::Instant;

/// The delay before repeating a proof attempt during which the boundary changed.
pub(super) const REEXAMINE_DELAY: Duration = Duration::from_secs(1);
/// The interval between proof attempts while only a drain delays the proof.
pub(super) const DRAIN_POLL: Duration = Duration::from_secs(2);
/// The minimum time from one proof attempt to an early one that a new fence or a failed activation triggers.
pub(super) const MIN_EXAMINATION_GAP: Duration = Duration::from_secs(5);
/// The delay before an altered guard is reinstalled: long enough for the finding to be visible, short enough
/// to limit the exposure.
pub(super) const REPAIR_DELAY: Duration = Duration::from_secs(10);

pub(super) struct Schedule {
    pub(super) due: Instant,
    /// The urgency of the next or running proof attempt.
    pub(super) urgency: Urgency,
    /// Whether the boundary changed in a way that a running proof attempt may have missed.
    pub(super) needs_reexamination: bool,
    /// When the proof attempts on a proven boundary began to end early.
    unfinished_since: Option<Instant>,
    /// The party that moves the fence, according to the last known state of the lock.
    pub(super) moved_by: MovedBy,
    /// The start of the latest proof attempt.
    pub(super) start: ExaminationStart,
}

/// The date at which a proof attempt was started, and what the status showed then. Another replica may record
/// later readings while it runs.
#[derive(Clone, Copy, Default)]
pub(super) struct ExaminationStart {
    pub(super) at: Option<Timestamp>,
    pub(super) epoch: Option<Epoch>,
    pub(super) counter: Option<u64>,
    pub(super) reset: Option<CountsReset>,
}

impl Schedule {
    pub(super) fn new(due: Instant) -> Self {
        let start = ExaminationStart::default();
        Self {
            due,
            urgency: Urgency::Routine,
            needs_reexamination: false,
            unfinished_since: None,
            moved_by: MovedBy::Unknown,
            start,
        }
    }

    /// Makes the next proof attempt due at `latest`, unless it is due earlier.
    pub(super) fn bring_forward(&mut self, latest: Instant) {
        self.due = self.due.min(latest);
    }

    /// Makes an urgent proof attempt due now.
    pub(super) fn hurry(&mut self, now: Instant) {
        self.due = now;
        self.urgency = Urgency::Urgent;
    }

    /// Makes a proof attempt due now, which follows any that is running.
    pub(super) fn reexamine(&mut self, now: Instant) {
        self.due = now;
        self.needs_reexamination = true;
    }

    /// Repeats a proof attempt that ended early at a boundary that had a proof. The cause may have passed, like a password that
    /// was being rotated, and no poll would show that. The delay doubles until it reaches the regular time.
    pub(super) fn retry_unfinished(&mut self, is_unfinished: bool, was_proven: bool, now: Instant) {
        let since = self.unfinished_since.or_else(|| was_proven.then_some(now));
        self.unfinished_since = since.filter(|_| is_unfinished);
        if let Some(since) = self.unfinished_since {
            self.bring_forward(now + (now - since).max(REPAIR_DELAY));
        }
    }

    /// Schedules the successor of a proof attempt. `was_early` means that it ran before the fence existed, and so
    /// could not run all probes. `slot` is the regular time.
    pub(super) fn examined(
        &mut self,
        was_early: bool,
        needs_repair: bool,
        slot: Instant,
        now: Instant,
    ) {
        let has_changed = std::mem::take(&mut self.needs_reexamination);
        self.urgency = if has_changed || needs_repair {
            Urgency::Urgent
        } else {
            Urgency::Routine
        };

        self.due = if has_changed || was_early {
            now + REEXAMINE_DELAY
        } else if needs_repair {
            now + REPAIR_DELAY
        } else {
            slot
        };
    }
}

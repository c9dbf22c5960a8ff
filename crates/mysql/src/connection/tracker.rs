//! Remembers what polls and proofs have found about one boundary, and decides from that whether it needs a new
//! proof, and whether that one is critical. It reads nothing itself.

use std::time::Instant;

use fencedlock_core::epoch::EpochFloor;
use fencedlock_store::{
    Timers,
    change_detector::{ChangeDetector, Indicators},
};
use parking_lot::Mutex;
use tokio::sync::watch;

/// The state of a boundary, as polls compare it.
#[derive(Default)]
pub(crate) struct Snapshot {
    /// A digest of everything whose change calls for a proof at once.
    pub(crate) digest: String,
    /// `None` if the server refused the poll.
    pub(crate) guard: Option<TrackedGuard>,
    pub(crate) indicators: Indicators,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct TrackedGuard {
    pub(crate) is_installed: bool,
    /// Whether a declared table is missing, or a part of the guard was changed.
    pub(crate) is_damaged: bool,
    /// The `spec.epochFloor` that the guard has applied. `None` unless it has keys.
    pub(crate) applied_floor: Option<EpochFloor>,
}

pub(crate) struct Tracker {
    state: Mutex<State>,
    found: watch::Sender<Found>,
}

#[derive(Default)]
struct State {
    detector: ChangeDetector<String>,
    examined_at: Option<Instant>,
    /// The digest of the bypass audit's findings.
    findings: Latest,
    /// The digest of the targets that the writers may write.
    targets: Latest,
}

/// The last digest that a poll, a proof or a coverage check has read, and when.
#[derive(Default)]
struct Latest(Option<(u64, Instant)>);

impl Latest {
    /// Stores a digest unless a later one is known. Returns whether it replaced a different one.
    fn update(&mut self, digest: u64, at: Instant) -> bool {
        let is_outdated = self.0.is_some_and(|(_, known_at)| known_at > at);
        !is_outdated
            && self
                .0
                .replace((digest, at))
                .is_some_and(|(known, _)| known != digest)
    }
}

/// The digests of a poll's bypass audit and coverage check. Each is `None` if it was not read.
#[derive(Clone, Copy, Default)]
pub(crate) struct Audited {
    pub(crate) findings: Option<u64>,
    pub(crate) has_bypass: bool,
    pub(crate) targets: Option<u64>,
}

/// The findings that a queued proof watches, to learn when it becomes critical.
#[derive(Default)]
struct Found {
    /// From the last poll or proof.
    guard: Option<TrackedGuard>,
    /// Whether a poll has found a new fault, and no proof has started since.
    has_fault: bool,
}

impl Tracker {
    pub(crate) fn new(timers: Timers) -> Self {
        let state = State {
            detector: ChangeDetector::new(timers),
            ..State::default()
        };
        Self {
            state: Mutex::new(state),
            found: watch::Sender::default(),
        }
    }

    /// The guard as the last poll or proof has read it.
    pub(crate) fn guard(&self) -> Option<TrackedGuard> {
        self.found.borrow().guard
    }

    /// Records a poll, and returns whether it calls for a proof. A poll that began before the last proof read its
    /// state is outdated, and is ignored.
    pub(crate) fn record_check(&self, snapshot: Snapshot, began: Instant) -> bool {
        let mut state = self.state.lock();
        if state
            .examined_at
            .is_some_and(|examined_at| examined_at > began)
        {
            return false;
        }

        if let Some(guard) = snapshot.guard {
            self.found.send_modify(|found| {
                let before = found.guard.replace(guard).unwrap_or_default();
                found.has_fault |= guard.is_damaged && !before.is_damaged
                    || before.is_installed && !guard.is_installed;
            });
        }

        state
            .detector
            .update(snapshot.digest, snapshot.indicators, Instant::now())
    }

    /// Records the state that a proof evaluates, for the next poll to compare with.
    pub(crate) fn record_examined(&self, snapshot: Snapshot) {
        let mut state = self.state.lock();
        state.detector.known = Some(snapshot.digest);
        state.examined_at = Some(Instant::now());
        self.found.send_modify(|found| found.guard = snapshot.guard);
    }

    /// Records the audit of a poll, and returns whether its results have changed. Any change of the privileges
    /// causes a proof of every boundary, and those whose results have changed go first.
    pub(crate) fn record_audit(&self, audited: Audited, began: Instant) -> bool {
        let mut state = self.state.lock();
        let is_unexamined_bypass = audited.has_bypass && state.findings.0.is_none();

        let has_other_findings = audited
            .findings
            .is_some_and(|digest| state.findings.update(digest, began));
        let has_other_targets = audited
            .targets
            .is_some_and(|digest| state.targets.update(digest, began));
        let has_changed = has_other_findings || has_other_targets;

        self.found
            .send_modify(|found| found.has_fault |= has_changed || is_unexamined_bypass);
        has_changed
    }

    /// Records the findings of a proof, for the next poll to compare with.
    pub(crate) fn record_findings(&self, digest: u64) {
        self.state.lock().findings.update(digest, Instant::now());
    }

    /// Records the targets of a coverage check, for the next poll to compare with.
    pub(crate) fn record_targets(&self, digest: u64) {
        self.state.lock().targets.update(digest, Instant::now());
    }

    /// Returns once a proof with this `spec.epochFloor` must not wait for those of other boundaries.
    pub(crate) async fn until_critical(&self, floor: Option<EpochFloor>) {
        let is_critical = |found: &Found| {
            let applied = found.guard.and_then(|guard| guard.applied_floor);
            found.has_fault || applied.is_some() && floor > applied
        };
        // It cannot fail, because the sender lives as long as `self`.
        drop(self.found.subscribe().wait_for(is_critical).await);
    }

    /// Notes that a proof starts. It will see every fault that the polls have found so far.
    pub(crate) fn begin_examination(&self) {
        self.found.send_modify(|found| found.has_fault = false);
    }
}

//! Keeps a deposed leader and its successor from replacing each other's findings with older evidence. Pure.
//!
//! The compare-and-swap does not prevent that: both watch the boundary, so each writes over its current version.

use fencedlock_core::{
    api::{BoundaryVerdict, Reason, WriteBoundaryStatus},
    epoch::Epoch,
};
use tokio::time::Instant;

/// The parts of a status that only a later proof attempt may contradict.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Standing {
    verdict: Option<BoundaryVerdict>,
    reason: Option<Reason>,
    fence: Option<Epoch>,
}

impl Standing {
    fn of(status: Option<&WriteBoundaryStatus>) -> Self {
        Self {
            verdict: status.and_then(|status| status.verdict),
            reason: status.and_then(|status| Reason::named(status.reason.as_deref()?)),
            fence: status.and_then(WriteBoundaryStatus::fence_epoch),
        }
    }
}

/// What this process knows about other writers of one boundary's status.
#[derive(Debug)]
pub(super) struct Overlap {
    /// What this process wrote or saw last.
    known: Standing,
    /// When it last saw a status that another process may have based on later evidence.
    foreign_at: Option<Instant>,
}

impl Overlap {
    /// Starts from a status of another process. `foreign_at` is `None` if it needs no confirmation.
    pub(super) fn new(recorded: Option<&WriteBoundaryStatus>, foreign_at: Option<Instant>) -> Self {
        Self {
            known: Standing::of(recorded),
            foreign_at,
        }
    }

    /// Notes a status that this process wrote or agrees with.
    pub(super) fn recorded(&mut self, status: &WriteBoundaryStatus) {
        self.known = Standing::of(Some(status));
    }

    /// Follows the recorded status. Returns true if another process has changed it, so that a proof attempt is due.
    pub(super) fn follow(&mut self, recorded: Option<&WriteBoundaryStatus>, now: Instant) -> bool {
        let recorded = Standing::of(recorded);
        let is_foreign = std::mem::replace(&mut self.known, recorded) != recorded;
        if is_foreign {
            self.foreign_at = Some(now);
        }

        is_foreign
    }

    /// Whether `recorded` is a bad verdict that another process may have based on later evidence.
    pub(super) fn has_foreign_finding(
        &self,
        recorded: &WriteBoundaryStatus,
        examined_at: Option<Instant>,
    ) -> bool {
        let recorded = Standing::of(Some(recorded));
        let is_foreign = recorded != self.known || examined_at < self.foreign_at;

        is_foreign && recorded.verdict < Some(BoundaryVerdict::RiskAccepted)
    }

    /// Whether `next` may replace the status that was followed last. `examined_at` is the start of this process's last
    /// proof attempt with a report. A worse verdict never waits.
    pub(super) fn may_record(
        &self,
        next: &WriteBoundaryStatus,
        examined_at: Option<Instant>,
    ) -> bool {
        let (known, next) = (self.known, Standing::of(Some(next)));
        let turns_good =
            next.verdict > known.verdict && next.verdict >= Some(BoundaryVerdict::RiskAccepted);
        let needs_later_evidence =
            turns_good || (next.fence < known.fence && next.verdict >= known.verdict);

        !needs_later_evidence || examined_at >= self.foreign_at
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_json::json;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn status((verdict, epoch): (&str, u64)) -> WriteBoundaryStatus {
        serde_json::from_value(json!({"verdict": verdict, "fence": {"epoch": epoch}})).unwrap()
    }

    #[test]
    fn only_a_later_proof_attempt_clears_a_finding_or_lowers_a_fence_of_another_process() {
        for (theirs, ours, waits) in [
            (("Violated", 7), ("Proven", 7), true),
            (("Unproven", 7), ("Proven", 7), true),
            (("Unproven", 7), ("RiskAccepted", 8), true),
            (("RiskAccepted", 7), ("Proven", 7), true),
            (("Proven", 8), ("Proven", 7), true),
            (("Proven", 8), ("Proven", 9), false),
            (("Proven", 8), ("Unproven", 7), false),
            (("Unproven", 7), ("Violated", 7), false),
            (("Violated", 7), ("Unproven", 7), false),
        ] {
            let now = Instant::now();
            let mut overlap = Overlap::new(Some(&status(("Proven", 7))), None);
            assert!(overlap.follow(Some(&status(theirs)), now));
            assert!(!overlap.follow(Some(&status(theirs)), now + 2 * SECOND));

            let allowed = [None, Some(now - SECOND), Some(now + SECOND)]
                .map(|examined_at| overlap.may_record(&status(ours), examined_at));
            assert_eq!(allowed, [!waits, !waits, true], "{ours:?} over {theirs:?}");
        }
    }

    #[test]
    fn a_foreign_finding_counts_for_the_lock_until_a_later_proof_attempt() {
        let now = Instant::now();
        let (violated, earlier, later) = (
            status(("Violated", 7)),
            Some(now - SECOND),
            Some(now + SECOND),
        );
        let mut overlap = Overlap::new(Some(&status(("Proven", 7))), None);

        assert!(
            overlap.has_foreign_finding(&violated, earlier),
            "before it is followed"
        );
        assert!(!overlap.has_foreign_finding(&status(("Proven", 8)), earlier));

        overlap.follow(Some(&violated), now);
        assert!(overlap.has_foreign_finding(&violated, earlier));
        assert!(!overlap.has_foreign_finding(&violated, later));
    }

    #[test]
    fn another_reason_for_a_bad_verdict_is_a_new_finding() {
        let unproven = |reason: &str| WriteBoundaryStatus {
            reason: Some(reason.to_owned()),
            ..status(("Unproven", 7))
        };
        let now = Instant::now();
        let mut overlap = Overlap::new(Some(&unproven("ProofPending")), None);

        assert!(!overlap.follow(Some(&unproven("ProofPending")), now));
        assert!(overlap.may_record(&status(("Proven", 7)), Some(now - SECOND)));

        assert!(overlap.follow(Some(&unproven("GuardAltered")), now));
        assert!(!overlap.may_record(&status(("Proven", 7)), Some(now - SECOND)));
    }

    #[test]
    fn a_process_replaces_its_own_status_at_once() {
        let unproven = status(("Unproven", 8));
        let mut overlap = Overlap::new(Some(&status(("Proven", 7))), None);
        overlap.recorded(&unproven);

        assert!(!overlap.follow(Some(&unproven), Instant::now()));
        assert!(overlap.may_record(&status(("Proven", 8)), None));
    }

    #[test]
    fn an_own_status_in_between_does_not_clear_a_foreign_finding() {
        let now = Instant::now();
        let mut overlap = Overlap::new(Some(&status(("Violated", 7))), Some(now));
        overlap.recorded(&status(("Unproven", 7)));

        assert!(!overlap.may_record(&status(("Proven", 7)), Some(now - SECOND)));
    }
}

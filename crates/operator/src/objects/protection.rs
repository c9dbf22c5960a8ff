//! The problems of a lock that alerts name, including those that only its earlier statuses show. Pure.

use std::time::{Duration, Instant};

use fencedlock_core::api::{
    Fenced, FencedLock, LockClass, OwnerGrant, Problem, Reason, Verdict,
    conditions::{is_false, lock as on_lock},
};
use k8s_openapi::jiff::Timestamp;

/// How long a violation is reported after its end, so that no scrape can miss it.
const VIOLATION_MEMORY: Duration = Duration::from_hours(1);

/// A value of the label `problem`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProblemLabel {
    /// The lock is `Unprotected`, and this process has seen it fenced under a good verdict.
    ProtectionLost,
    /// The lock was `Violated` within the last hour, and no longer is.
    ViolationRepaired,
    StoreUnreachable,
    /// The owner's grant is `Blocked` or `Revoked`.
    OwnerBlocked,
    /// A guard locks an application out.
    WritesWithoutClaim,
    /// A critical lock has no current verdict of `Enforced` or `RiskAccepted`.
    Unprotected,
}

impl ProblemLabel {
    /// Most urgent first.
    pub(crate) const ALL: [Self; 6] = [
        Self::ProtectionLost,
        Self::ViolationRepaired,
        Self::StoreUnreachable,
        Self::OwnerBlocked,
        Self::WritesWithoutClaim,
        Self::Unprotected,
    ];
}

/// What this process has seen of a lock's protection.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct Protection {
    is_critical: bool,
    verdict: Option<Verdict>,
    grant: Option<OwnerGrant>,
    is_unreachable: bool,
    is_locked_out: bool,
    was_protected: bool,
    violation_ended: Option<Instant>,
}

impl Protection {
    /// A lock without a history. A malformed one, `None`, counts as critical.
    pub(crate) fn new(lock: Option<&FencedLock>, problems: &[Problem]) -> Self {
        let status = lock.and_then(|lock| lock.status.as_ref());
        let verdict = status.and_then(|status| status.verdict);

        Self {
            is_critical: lock.is_none_or(|lock| lock.spec.class == LockClass::CorrectnessCritical),
            verdict,
            grant: status
                .and_then(|status| status.owner.as_ref())
                .map(|owner| owner.grant),
            is_unreachable: status
                .is_some_and(|status| is_false(&status.conditions, on_lock::REACHABLE)),
            is_locked_out: problems
                .iter()
                .any(|problem| problem.reason == Reason::WritesWithoutClaim),
            // An accepted risk alone protects nothing.
            was_protected: verdict >= Some(Verdict::RiskAccepted)
                && status.and_then(|status| status.fenced) != Some(Fenced::No),
            violation_ended: None,
        }
    }

    /// Takes over the history of the lock's previous version.
    pub(crate) fn inherit(&mut self, previous: &Self, now: Instant) {
        self.was_protected |= previous.was_protected && self.is_critical;
        self.violation_ended = match (previous.verdict, self.verdict) {
            (_, Some(Verdict::Violated)) => None,
            (Some(Verdict::Violated), _) => Some(now),
            _ => previous.violation_ended,
        };
    }

    /// Whether the lock has this problem, given the deadline of its verdict and the time on both clocks.
    pub(crate) fn has(
        &self,
        problem: ProblemLabel,
        valid_until: Option<Timestamp>,
        now: (Timestamp, Instant),
    ) -> bool {
        let has_expired = valid_until.is_some_and(|until| until < now.0);
        let is_unprotected =
            self.is_critical && (self.verdict < Some(Verdict::RiskAccepted) || has_expired);

        match problem {
            ProblemLabel::ProtectionLost => is_unprotected && self.was_protected,
            ProblemLabel::ViolationRepaired => self
                .violation_ended
                .is_some_and(|ended| now.1.duration_since(ended) < VIOLATION_MEMORY),
            ProblemLabel::StoreUnreachable => self.is_unreachable,
            ProblemLabel::OwnerBlocked => {
                matches!(self.grant, Some(OwnerGrant::Blocked | OwnerGrant::Revoked))
            }
            ProblemLabel::WritesWithoutClaim => self.is_locked_out,
            ProblemLabel::Unprotected => is_unprotected,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{ProblemLabel::*, *};

    fn with_status(class: &str, status: &Value) -> Protection {
        let lock =
            json!({"metadata": {}, "spec": {"class": class, "coordinator": {}}, "status": status});
        Protection::new(Some(&serde_json::from_value(lock).unwrap()), &[])
    }

    fn after(verdicts: &[&str], now: Instant) -> Protection {
        let versions = verdicts.iter().map(|verdict| {
            let class = if *verdict == "NotRequired" {
                "EfficiencyOnly"
            } else {
                "CorrectnessCritical"
            };
            with_status(class, &json!({"verdict": verdict}))
        });
        let follow = |previous, mut next: Protection| {
            next.inherit(&previous, now);
            next
        };
        versions.reduce(follow).unwrap()
    }

    fn problems(
        protection: Protection,
        valid_until: Option<Timestamp>,
        now: Instant,
    ) -> Vec<ProblemLabel> {
        let has = |problem: &ProblemLabel| {
            protection.has(*problem, valid_until, (Timestamp::UNIX_EPOCH, now))
        };
        ProblemLabel::ALL.into_iter().filter(has).collect()
    }

    #[test]
    fn only_a_lock_that_was_fenced_can_lose_its_protection() {
        let now = Instant::now();
        for (fenced, expected) in [
            ("No", &[Unprotected][..]),
            ("Partly", &[ProtectionLost, Unprotected]),
        ] {
            let accepted = with_status(
                "CorrectnessCritical",
                &json!({"verdict": "RiskAccepted", "fenced": fenced}),
            );
            let mut expired = with_status(
                "CorrectnessCritical",
                &json!({"verdict": "Unenforced", "fenced": "No"}),
            );
            expired.inherit(&accepted, now);
            assert_eq!(problems(expired, None, now), expected, "{fenced}");
        }
    }

    #[test]
    fn problems_follow_from_the_history_of_verdicts() {
        let now = Instant::now();
        let cases: [(&[&str], &[ProblemLabel]); 8] = [
            (&["Unproven", "Enforced"], &[]),
            (&["Unenforced", "Unproven"], &[Unprotected]),
            (
                &["Enforced", "Unproven", "Unproven"],
                &[ProtectionLost, Unprotected],
            ),
            (
                &["RiskAccepted", "Unenforced"],
                &[ProtectionLost, Unprotected],
            ),
            (&["Enforced", "NotRequired", "Unproven"], &[Unprotected]),
            (
                &["Enforced", "Violated", "Enforced", "Enforced"],
                &[ViolationRepaired],
            ),
            (
                &["Violated", "Enforced", "Violated"],
                &[ProtectionLost, Unprotected],
            ),
            (&["NotRequired"], &[]),
        ];
        for (verdicts, expected) in cases {
            assert_eq!(
                problems(after(verdicts, now), None, now),
                expected,
                "{verdicts:?}"
            );
        }
    }

    #[test]
    fn a_verdict_and_a_repaired_violation_expire() {
        let now = Instant::now();
        let repaired = after(&["Violated", "Enforced"], now);
        assert_eq!(
            problems(repaired, Some(Timestamp::MAX), now + VIOLATION_MEMORY),
            []
        );
        assert_eq!(
            problems(repaired, Some(Timestamp::MIN), now + VIOLATION_MEMORY),
            [ProtectionLost, Unprotected]
        );
    }

    #[test]
    fn an_enforced_lock_can_have_problems() {
        let time = "2026-12-01T00:00:00Z";
        let status = json!({"verdict": "Enforced", "owner": {"grant": "Blocked", "since": time}, "conditions":
            [{"type": "Reachable", "status": "False", "reason": "R", "message": "", "lastTransitionTime": time}]});
        let lock = with_status("CorrectnessCritical", &status);
        assert_eq!(
            problems(lock, None, Instant::now()),
            [StoreUnreachable, OwnerBlocked]
        );
    }
}

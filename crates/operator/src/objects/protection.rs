//! The problems of a lock that alerts name, including those that only its earlier statuses show. Pure.

use std::time::{Duration, Instant};

use fencedlock_core::api::{
    Fenced, FencedLock, GuardMode, LockClass, OwnerGrant, Problem, Reason, Verdict,
    conditions::{is_false, lock as on_lock},
};
use fencedlock_rules::spec::acceptance::ExpiryState;
use k8s_openapi::jiff::Timestamp;

/// How long a violation is reported after its end, so that no scrape can miss it.
const VIOLATION_MEMORY: Duration = Duration::from_hours(1);

/// A value of the label `problem`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProblemLabel {
    Violated,
    /// The lock is `Unprotected`, and this process has seen it fenced under a good verdict.
    ProtectionLost,
    /// The lock was `Violated` within the last hour, and no longer is.
    ViolationRepaired,
    StoreUnreachable,
    /// The owner's grant is `Blocked` or `Revoked`.
    OwnerBlocked,
    /// A guard locks an application out.
    WritesWithoutClaim,
    /// A boundary has refused a write lately, or would have in mode Observe.
    WritesRefused,
    AcceptanceExpired,
    /// A risk acceptance is within its warning period.
    AcceptanceEnds,
    /// A critical lock is `Unenforced` or `Invalid`.
    Unenforced,
    /// A critical lock has a boundary in mode Observe.
    Observing,
    /// A critical lock has no current verdict of `Enforced` or `RiskAccepted`.
    Unprotected,
}

impl ProblemLabel {
    /// Most urgent first. The last three can be a backlog, which must not use up the limit on series.
    pub(crate) const ALL: [Self; 12] = [
        Self::Violated,
        Self::ProtectionLost,
        Self::ViolationRepaired,
        Self::StoreUnreachable,
        Self::OwnerBlocked,
        Self::WritesWithoutClaim,
        Self::WritesRefused,
        Self::AcceptanceExpired,
        Self::AcceptanceEnds,
        Self::Unprotected,
        Self::Unenforced,
        Self::Observing,
    ];
}

/// The facts about a lock that change without a new version of it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Circumstances<'a> {
    /// The deadline of the lock's verdict.
    pub(crate) valid_until: Option<Timestamp>,
    /// The states of its boundaries' risk acceptances.
    pub(crate) acceptances: &'a [ExpiryState],
    pub(crate) refuses_writes: bool,
    pub(crate) now: Timestamp,
    /// The same time on the monotonic clock.
    pub(crate) instant: Instant,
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
    is_observing: bool,
    was_protected: bool,
    violation_ended: Option<Instant>,
}

impl Protection {
    /// A lock without a history. A malformed one, `None`, counts as critical.
    pub(crate) fn new(lock: Option<&FencedLock>, problems: &[Problem]) -> Self {
        let status = lock.and_then(|lock| lock.status.as_ref());
        let verdict = match lock {
            Some(_) => status.and_then(|status| status.verdict),
            None => Some(Verdict::Invalid),
        };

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
            is_observing: status
                .iter()
                .flat_map(|status| &status.boundaries)
                .any(|boundary| boundary.mode == Some(GuardMode::Observe)),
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

    /// The recorded verdict, or `Unproven` after its deadline.
    pub(crate) fn current_verdict(&self, facts: &Circumstances<'_>) -> Option<Verdict> {
        if facts.valid_until.is_some_and(|until| until < facts.now) {
            self.verdict.min(Some(Verdict::Unproven))
        } else {
            self.verdict
        }
    }

    pub(crate) fn has(&self, problem: ProblemLabel, facts: &Circumstances<'_>) -> bool {
        let verdict = self.current_verdict(facts);
        let is_unprotected = self.is_critical && verdict < Some(Verdict::RiskAccepted);

        match problem {
            ProblemLabel::Violated => verdict == Some(Verdict::Violated),
            ProblemLabel::ProtectionLost => is_unprotected && self.was_protected,
            ProblemLabel::ViolationRepaired => self
                .violation_ended
                .is_some_and(|ended| facts.instant.duration_since(ended) < VIOLATION_MEMORY),
            ProblemLabel::StoreUnreachable => self.is_unreachable,
            ProblemLabel::OwnerBlocked => {
                matches!(self.grant, Some(OwnerGrant::Blocked | OwnerGrant::Revoked))
            }
            ProblemLabel::WritesWithoutClaim => self.is_locked_out,
            ProblemLabel::WritesRefused => facts.refuses_writes,
            ProblemLabel::AcceptanceExpired => facts.acceptances.contains(&ExpiryState::Ended),
            ProblemLabel::AcceptanceEnds => facts.acceptances.contains(&ExpiryState::EndsSoon),
            ProblemLabel::Unenforced => {
                self.is_critical && matches!(verdict, Some(Verdict::Unenforced | Verdict::Invalid))
            }
            ProblemLabel::Observing => self.is_critical && self.is_observing,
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
        let facts = Circumstances {
            valid_until,
            acceptances: &[],
            refuses_writes: false,
            now: Timestamp::UNIX_EPOCH,
            instant: now,
        };
        let has = |problem: &ProblemLabel| protection.has(*problem, &facts);
        ProblemLabel::ALL.into_iter().filter(has).collect()
    }

    #[test]
    fn only_a_critical_or_unreadable_lock_must_be_enforced() {
        let now = Instant::now();
        let observing =
            json!({"verdict": "Invalid", "boundaries": [{"name": "db", "mode": "Observe"}]});
        let of = |class| problems(with_status(class, &observing), None, now);

        assert_eq!(
            of("CorrectnessCritical"),
            [Unprotected, Unenforced, Observing]
        );
        assert_eq!(of("EfficiencyOnly"), []);
        assert_eq!(
            problems(Protection::new(None, &[]), None, now),
            [Unprotected, Unenforced]
        );
    }

    #[test]
    fn only_a_lock_that_was_fenced_can_lose_its_protection() {
        let now = Instant::now();
        for (fenced, expected) in [
            ("No", &[Unprotected, Unenforced][..]),
            ("Partly", &[ProtectionLost, Unprotected, Unenforced]),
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
                &[ProtectionLost, Unprotected, Unenforced],
            ),
            (&["Enforced", "NotRequired", "Unproven"], &[Unprotected]),
            (
                &["Enforced", "Violated", "Enforced", "Enforced"],
                &[ViolationRepaired],
            ),
            (
                &["Violated", "Enforced", "Violated"],
                &[Violated, ProtectionLost, Unprotected],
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

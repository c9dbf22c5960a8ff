//! The problems of a lock that alerts name, including those that only its earlier statuses show. Pure.

use std::time::{Duration, Instant};

use fencedlock_core::api::{
    Fenced, FencedLock, LockClass, OwnerGrant, Problem, Reason, Verdict, WriteBoundary,
    conditions::{is_false, lock as on_lock},
};
use fencedlock_rules::spec::acceptance::{self, ExpiryState};
use k8s_openapi::jiff::{SignedDuration, Timestamp};

/// How long a violation is reported after its end, so that no scrape can miss it.
const VIOLATION_MEMORY: Duration = Duration::from_hours(1);
/// How long a refused write is reported.
const REFUSAL_MEMORY: SignedDuration = SignedDuration::from_mins(15);
/// How long a boundary may be in mode Observe before that is a problem.
const MAX_TRIAL: SignedDuration = SignedDuration::from_hours(14 * 24);

/// A value of the label `problem`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProblemLabel {
    Violated,
    /// The lock is `Unprotected`, and this process has seen it fenced under a good verdict.
    ProtectionLost,
    /// The lock's critical declaration was deleted lately, and its workload runs.
    CriticalLockDeleted,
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
    /// A critical lock has had a boundary in mode Observe for [`MAX_TRIAL`].
    StaysInObserve,
    /// A critical lock has no current verdict of `Enforced` or `RiskAccepted`.
    Unprotected,
}

impl ProblemLabel {
    /// Most urgent first. The last three can be a backlog, which must not use up the limit on series.
    pub(crate) const ALL: [Self; 13] = [
        Self::Violated,
        Self::ProtectionLost,
        Self::CriticalLockDeleted,
        Self::ViolationRepaired,
        Self::StoreUnreachable,
        Self::OwnerBlocked,
        Self::WritesWithoutClaim,
        Self::WritesRefused,
        Self::AcceptanceExpired,
        Self::AcceptanceEnds,
        Self::Unprotected,
        Self::Unenforced,
        Self::StaysInObserve,
    ];
}

/// The stored times of a boundary at which problems of its lock begin and end. Unlike a process's memory, they outlast a
/// restart.
#[derive(Debug)]
pub(crate) struct BoundaryTimes {
    /// The name of the boundary's lock.
    pub(crate) lock: String,
    pub(crate) acceptance_expires: Option<Timestamp>,
    observing_since: Option<Timestamp>,
    last_refused_at: Option<Timestamp>,
}

impl BoundaryTimes {
    /// `None` if the boundary has none of the times.
    pub(crate) fn of(boundary: &WriteBoundary) -> Option<Self> {
        let (spec, status) = (&boundary.spec, boundary.status.as_ref());
        let acceptance_expires = spec.risk_acceptance.as_ref().map(|risk| risk.expires.0);
        let observing_since = status.and_then(|status| Some(status.observing_since.as_ref()?.0));
        let last_refused_at = status.and_then(|status| Some(status.last_refused_at.as_ref()?.0));

        let any = acceptance_expires.or(observing_since).or(last_refused_at);
        any.map(|_| Self {
            lock: spec.lock_ref.name.clone(),
            acceptance_expires,
            observing_since,
            last_refused_at,
        })
    }

    /// The problems that the boundary gives a critical lock at `now`.
    pub(crate) fn problems(&self, now: Timestamp) -> impl Iterator<Item = ProblemLabel> {
        let refused = self
            .last_refused_at
            .filter(|at| now.duration_since(*at) < REFUSAL_MEMORY)
            .map(|_| ProblemLabel::WritesRefused);
        let observing = self
            .observing_since
            .filter(|since| now.duration_since(*since) >= MAX_TRIAL)
            .map(|_| ProblemLabel::StaysInObserve);
        let accepted = self.acceptance_expires.and_then(|expires| {
            match acceptance::expiry_state_until(expires, now, acceptance::WARNING_PERIOD).0 {
                ExpiryState::Lasts => None,
                ExpiryState::EndsSoon => Some(ProblemLabel::AcceptanceEnds),
                ExpiryState::Ended => Some(ProblemLabel::AcceptanceExpired),
            }
        });

        [refused, accepted, observing].into_iter().flatten()
    }
}

/// The facts about a lock that change without a new version of it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Circumstances<'a> {
    /// The deadline of the lock's verdict.
    pub(crate) valid_until: Option<Timestamp>,
    /// The result of [`BoundaryTimes::problems`] for each of its boundaries.
    pub(crate) of_boundaries: &'a [ProblemLabel],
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
    was_deleted: bool,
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
            is_critical: lock.is_none_or(|lock| {
                lock.spec.class != LockClass::EfficiencyOnly && !lock.spec.is_unclassified()
            }),
            verdict,
            grant: status
                .and_then(|status| status.owner.as_ref())
                .map(|owner| owner.grant),
            is_unreachable: status
                .is_some_and(|status| is_false(&status.conditions, on_lock::REACHABLE)),
            is_locked_out: problems
                .iter()
                .any(|problem| problem.reason == Reason::WritesWithoutClaim),
            was_deleted: problems
                .iter()
                .any(|problem| problem.reason == Reason::CriticalLockDeleted),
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
            ProblemLabel::CriticalLockDeleted => self.was_deleted,
            ProblemLabel::StoreUnreachable => self.is_unreachable,
            ProblemLabel::OwnerBlocked => {
                matches!(self.grant, Some(OwnerGrant::Blocked | OwnerGrant::Revoked))
            }
            ProblemLabel::WritesWithoutClaim => self.is_locked_out,
            ProblemLabel::WritesRefused
            | ProblemLabel::AcceptanceExpired
            | ProblemLabel::AcceptanceEnds => facts.of_boundaries.contains(&problem),
            ProblemLabel::Unenforced => {
                self.is_critical && matches!(verdict, Some(Verdict::Unenforced | Verdict::Invalid))
            }
            ProblemLabel::StaysInObserve => {
                self.is_critical && facts.of_boundaries.contains(&problem)
            }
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
            of_boundaries: &[],
            now: Timestamp::UNIX_EPOCH,
            instant: now,
        };
        let has = |problem: &ProblemLabel| protection.has(*problem, &facts);
        ProblemLabel::ALL.into_iter().filter(has).collect()
    }

    #[test]
    fn only_a_critical_or_unreadable_lock_must_be_enforced() {
        let now = Instant::now();
        let invalid = json!({"verdict": "Invalid"});
        let of = |class| problems(with_status(class, &invalid), None, now);

        assert_eq!(of("CorrectnessCritical"), [Unprotected, Unenforced]);
        assert_eq!(of("EfficiencyOnly"), []);
        assert_eq!(
            problems(Protection::new(None, &[]), None, now),
            [Unprotected, Unenforced]
        );
    }

    #[test]
    fn the_stored_times_of_a_boundary_begin_and_end_problems() {
        let now = "2027-01-15T00:00:00Z".parse().unwrap();
        let (critical, efficient) = ("CorrectnessCritical", "EfficiencyOnly");
        let cases = [
            (critical, "observingSince", "2027-01-01T00:00:01Z", None),
            (
                critical,
                "observingSince",
                "2027-01-01T00:00:00Z",
                Some(StaysInObserve),
            ),
            (efficient, "observingSince", "2027-01-01T00:00:00Z", None),
            (critical, "lastRefusedAt", "2027-01-14T23:45:00Z", None),
            (
                critical,
                "lastRefusedAt",
                "2027-01-14T23:45:01Z",
                Some(WritesRefused),
            ),
            (
                efficient,
                "lastRefusedAt",
                "2027-01-14T23:45:01Z",
                Some(WritesRefused),
            ),
        ];

        for (class, field, time, expected) in cases {
            let spec = json!({"lockRef": {"name": "a"}, "type": "Postgres"});
            let boundary = json!({"metadata": {}, "spec": spec, "status": {field: time}});
            let times = BoundaryTimes::of(&serde_json::from_value(boundary).unwrap()).unwrap();
            let facts = Circumstances {
                valid_until: None,
                of_boundaries: &Vec::from_iter(times.problems(now)),
                now,
                instant: Instant::now(),
            };

            let lock = with_status(class, &json!({"verdict": "Enforced"}));
            let found = ProblemLabel::ALL
                .into_iter()
                .find(|problem| lock.has(*problem, &facts));
            assert_eq!(found, expected, "{class} {field} {time}");
        }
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

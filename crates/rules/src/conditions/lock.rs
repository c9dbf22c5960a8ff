//! The conditions of a lock. A bad verdict sets `Ready=False` only with `rollout: Block` or a malformed
//! object, because tools that wait for `Ready` block on it.

use fencedlock_core::{
    api::{
        BoundaryVerdict, LockClass, Reason, Rollout, Verdict,
        conditions::{self, ConditionDraft, Truth, find, lock as on_lock},
    },
    util::text,
};
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::Condition,
    jiff::{SignedDuration, Timestamp},
};

use super::facts::LockFacts;
use crate::verdict::{
    boundary,
    fenced::Fencing,
    lock::{self, BoundaryLookup},
};

/// Time that a bad verdict must persist before `rollout: Block` reports the rollout as failed.
pub const STALL_AFTER: SignedDuration = SignedDuration::from_secs(60);

/// Merges a lock's current conditions into `before`. Also returns the time at which `Stalled` becomes true.
pub fn lock(
    facts: &LockFacts<'_>,
    fencing: &Fencing,
    before: &[Condition],
    now: Timestamp,
) -> (Vec<Condition>, Option<Timestamp>) {
    let (stalled, until) = stalled(facts, before, now);
    let mut findings = vec![ready(facts, stalled.as_ref())];
    findings.push(ConditionDraft::new(
        on_lock::COMPLIANT,
        facts.judgement.compliant,
        facts.judgement.reason,
        &facts.judgement.message,
    ));

    let details = [registered(facts), enforced(facts), fencing.condition()];
    findings.extend(details.map(|condition| without_repetition(condition, facts.judgement)));
    findings.extend([facts.epoch_active.clone(), epoch_monotonic(facts)]);
    findings.push(ConditionDraft::new(
        on_lock::OWNER_UNIQUE,
        facts.owner.status,
        facts.owner.reason,
        &facts.owner.message,
    ));

    // Restart the stall timer for each generation, so that a finding about the old spec cannot fail a new
    // rollout.
    let outdated =
        |c: &Condition| c.type_ == on_lock::STALLED && c.observed_generation != facts.generation;
    let retained: Vec<_> = before.iter().filter(|c| !outdated(c)).cloned().collect();
    findings.extend(stalled);

    (
        conditions::merge(&retained, findings, facts.generation, now),
        until,
    )
}

/// The message of a condition whose explanation is that of the verdict.
const SEE_COMPLIANT: &str = "see the Compliant condition";

/// Replaces a message that only repeats the verdict's, which the condition `Compliant` has.
fn without_repetition(condition: ConditionDraft, verdict: &lock::LockEvaluation) -> ConditionDraft {
    let is_repeated = condition.status != Truth::True
        && condition.reason == verdict.reason
        && (condition.message == verdict.message
            || matches!(
                condition.reason,
                Reason::NoBoundaryRegistered | Reason::BoundaryMissing
            ));

    if is_repeated {
        ConditionDraft {
            message: SEE_COMPLIANT.to_owned(),
            ..condition
        }
    } else {
        condition
    }
}

fn ready(facts: &LockFacts<'_>, stalled: Option<&ConditionDraft>) -> ConditionDraft {
    let waits = facts.rollout == Rollout::Block && facts.judgement.compliant != Truth::True;
    if waits || stalled.is_some() {
        let message = format!(
            "rollout: Block waits until the lock is compliant: {}",
            facts.judgement.message
        );
        return ConditionDraft::new(on_lock::READY, false, Reason::Proving, message);
    }

    let message = facts
        .not_carried_out
        .unwrap_or("this generation was evaluated: see the Compliant condition for the verdict");
    ConditionDraft::new(on_lock::READY, true, Reason::Evaluated, message)
}

/// The `Stalled` condition, set only with `rollout: Block`. It is `False` when a bad verdict appears and
/// `True` once that has persisted for [`STALL_AFTER`]. Also returns the time of that transition.
fn stalled(
    facts: &LockFacts<'_>,
    before: &[Condition],
    now: Timestamp,
) -> (Option<ConditionDraft>, Option<Timestamp>) {
    let is_bad = matches!(
        facts.judgement.verdict,
        Verdict::Violated | Verdict::Invalid | Verdict::Unenforced
    );
    if facts.rollout != Rollout::Block || !is_bad {
        return (None, None);
    }

    let recorded =
        find(before, on_lock::STALLED).filter(|c| c.observed_generation == facts.generation);
    let was_stalled = recorded.is_some_and(|c| c.status == Truth::True.as_str());
    let since = recorded.map_or_else(
        || text::truncate_to_seconds(now),
        |c| c.last_transition_time.0,
    );
    let due = since.checked_add(STALL_AFTER).unwrap_or(since);

    if was_stalled || due <= now {
        return (
            Some(ConditionDraft::new(
                on_lock::STALLED,
                true,
                facts.judgement.reason,
                &facts.judgement.message,
            )),
            None,
        );
    }

    let message = format!(
        "the rollout fails at {due} unless this changes: {}",
        facts.judgement.message
    );
    (
        Some(ConditionDraft::new(
            on_lock::STALLED,
            false,
            Reason::Waiting,
            message,
        )),
        Some(due),
    )
}

/// The `BoundaryRegistered` condition: whether the lock lists boundaries, and each exists and refers to it.
fn registered(facts: &LockFacts<'_>) -> ConditionDraft {
    let condition = |holds: bool, reason, message: String| {
        ConditionDraft::new(on_lock::BOUNDARY_REGISTERED, holds, reason, message)
    };
    if facts.class == LockClass::EfficiencyOnly {
        return condition(
            true,
            Reason::NotRequired,
            "an EfficiencyOnly lock needs no write boundary".into(),
        );
    }

    let listed = facts.boundaries.iter().filter(|r| r.listed).count();
    if listed == 0 {
        return condition(
            false,
            Reason::NoBoundaryRegistered,
            "spec.writeBoundaries is empty: list a WriteBoundary for each place where the lock's writes land"
                .into(),
        );
    }

    if let Some(message) = lock::missing_boundary_message(facts.boundaries) {
        return condition(false, Reason::BoundaryMissing, message);
    }

    if let Some(cause) = facts.boundaries_unread {
        let message = format!("the operator could not read the write boundaries: {cause}");
        return ConditionDraft::new(
            on_lock::BOUNDARY_REGISTERED,
            Truth::Unknown,
            cause.reason(),
            message,
        );
    }

    match facts.boundaries.iter().find(|r| !r.listed) {
        Some(extra) => condition(
            true,
            Reason::BoundaryNotListed,
            format!(
                "WriteBoundary {:?} refers to this lock, and spec.writeBoundaries does not list it: list \
                 it, so that its deletion is detected",
                extra.name
            ),
        ),
        None => condition(
            true,
            Reason::Registered,
            format!("{listed} listed; each one exists and refers to this lock"),
        ),
    }
}

/// The `BoundaryEnforced` condition: whether every boundary is proven.
fn enforced(facts: &LockFacts<'_>) -> ConditionDraft {
    let condition = |status: Truth, reason, message: &str| {
        ConditionDraft::new(on_lock::BOUNDARY_ENFORCED, status, reason, message)
    };
    let required: Vec<_> = facts.boundaries.iter().collect();
    let evaluations = || {
        required.iter().filter_map(|r| match &r.found {
            BoundaryLookup::Present(present) => Some(&present.judgement),
            _ => None,
        })
    };

    if facts.class == LockClass::EfficiencyOnly {
        return condition(
            Truth::True,
            Reason::NotRequired,
            "an EfficiencyOnly lock needs no write boundary",
        );
    }
    if required.is_empty() {
        return condition(
            Truth::False,
            Reason::NoBoundaryRegistered,
            "no write boundary is registered",
        );
    }

    // Proofs do not cover a former owner that has not been fenced yet.
    let all_present = evaluations().count() == required.len()
        && !matches!(
            facts.judgement.reason,
            Reason::NotActivated | Reason::NotEnrolled | Reason::AccountShared
        );
    if all_present && evaluations().all(|j| j.verdict == BoundaryVerdict::Proven) {
        return condition(
            Truth::True,
            Reason::AllBoundariesProven,
            "every write boundary refused a former owner in its last complete proof",
        );
    }

    let is_undecided = |j: &boundary::BoundaryEvaluation| {
        lock::is_pending(j.reason) || j.reason == Reason::Inconclusive
    };
    let only_undecided = all_present
        && evaluations().all(|j| j.verdict == BoundaryVerdict::Proven || is_undecided(j));
    let status = if only_undecided {
        Truth::Unknown
    } else {
        Truth::False
    };

    condition(status, facts.judgement.reason, &facts.judgement.message)
}

fn epoch_monotonic(facts: &LockFacts<'_>) -> ConditionDraft {
    match (facts.went_back, facts.takes_refused) {
        (Some((reason, message)), _) => {
            ConditionDraft::new(on_lock::EPOCH_MONOTONIC, false, reason, message)
        }
        (None, Some(message)) => ConditionDraft::new(
            on_lock::EPOCH_MONOTONIC,
            Truth::Unknown,
            Reason::TakesRefused,
            message,
        ),
        (None, None) => ConditionDraft::new(
            on_lock::EPOCH_MONOTONIC,
            true,
            Reason::NeverWentBack,
            "no higher epoch than status.epoch is known",
        ),
    }
}

/// The conditions of a lock whose object cannot be deserialized.
pub fn malformed_lock(
    message: &str,
    before: &[Condition],
    generation: Option<i64>,
    now: Timestamp,
) -> Vec<Condition> {
    let condition =
        |type_, status: Truth| ConditionDraft::new(type_, status, Reason::Malformed, SEE_COMPLIANT);
    let findings = vec![
        // Tools that wait for `Ready` print its message.
        ConditionDraft::new(on_lock::READY, false, Reason::Malformed, message),
        ConditionDraft::new(on_lock::COMPLIANT, false, Reason::Malformed, message),
        condition(on_lock::BOUNDARY_REGISTERED, Truth::Unknown),
        condition(on_lock::BOUNDARY_ENFORCED, Truth::Unknown),
        condition(on_lock::FENCED, Truth::False),
        condition(on_lock::EPOCH_ACTIVE, Truth::Unknown),
        condition(on_lock::EPOCH_MONOTONIC, Truth::Unknown),
        condition(on_lock::OWNER_UNIQUE, Truth::Unknown),
    ];

    conditions::merge(before, findings, generation, now)
}

#[cfg(test)]
mod tests {
    use std::sync::LazyLock;

    use fencedlock_core::{
        api::{FencedLockStatus, conditions::MAX_MESSAGE},
        epoch::{
            HolderError,
            grant::GrantOutcome,
            mint::{MintError, Reservation, ReservationError, TrustedFence},
            recorded::RevocationStatus,
        },
    };
    use serde_json::json;

    use super::*;
    use crate::{
        conditions::{facts::OwnerFacts, owner::ownership},
        verdict::lock::OwnerUnique,
    };

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn evaluation(verdict: Verdict) -> lock::LockEvaluation {
        let compliant = if verdict == Verdict::Enforced {
            Truth::True
        } else {
            Truth::False
        };
        lock::LockEvaluation {
            verdict,
            reason: Reason::Observing,
            message: "m".into(),
            compliant,
            summary: (0, 0),
            proven_at: None,
            until: None,
        }
    }

    fn owner() -> OwnerUnique {
        OwnerUnique {
            status: Truth::Unknown,
            reason: Reason::Nobody,
            message: "nobody".into(),
        }
    }

    fn fencing() -> Fencing {
        Fencing::no(Reason::Observing, "m")
    }

    fn owned_by(standing: &GrantOutcome) -> OwnerFacts<'_> {
        OwnerFacts {
            coordinator: "a",
            epoch: None,
            holder: None,
            standing,
            grant: None,
            revoked: None,
            activations: &[],
            boundaries_unread: None,
            is_reading: false,
            is_fence_misconfigured: false,
        }
    }

    fn facts<'a>(
        evaluation: &'a lock::LockEvaluation,
        rollout: Rollout,
        owner: &'a OwnerUnique,
        generation: i64,
    ) -> LockFacts<'a> {
        static RELEASED: LazyLock<ConditionDraft> = LazyLock::new(|| {
            ConditionDraft::new(on_lock::EPOCH_ACTIVE, false, Reason::Released, "nobody")
        });
        LockFacts {
            judgement: evaluation,
            class: LockClass::CorrectnessCritical,
            rollout,
            boundaries: &[],
            boundaries_unread: None,
            epoch_active: &RELEASED,
            owner,
            went_back: None,
            takes_refused: None,
            not_carried_out: None,
            generation: Some(generation),
        }
    }

    fn status<'a>(conditions: &'a [Condition], type_: &str) -> Option<&'a str> {
        find(conditions, type_).map(|c| c.status.as_str())
    }

    #[test]
    fn bad_verdict_leaves_ready_true_with_rollout_report() {
        for verdict in [
            Verdict::Invalid,
            Verdict::Violated,
            Verdict::Unenforced,
            Verdict::Unproven,
        ] {
            let evaluation = evaluation(verdict);
            let owner = owner();
            let (first, until) = lock(
                &facts(&evaluation, Rollout::Report, &owner, 1),
                &fencing(),
                &[],
                at(0),
            );
            assert_eq!(status(&first, on_lock::READY), Some("True"), "{verdict:?}");
            assert_eq!(status(&first, on_lock::STALLED), None);
            assert_eq!(
                first.len(),
                8,
                "all but Stalled are set by the first reconcile"
            );
            assert_eq!(until, None);
        }
    }

    #[test]
    fn only_one_condition_explains_that_no_boundary_is_registered() {
        const REASON: Reason = Reason::NoBoundaryRegistered;
        let evaluation = lock::LockEvaluation {
            reason: REASON,
            ..evaluation(Verdict::Unenforced)
        };
        let (owner, fencing) = (owner(), Fencing::no(REASON, "other words"));
        let (all, _) = lock(
            &facts(&evaluation, Rollout::Report, &owner, 1),
            &fencing,
            &[],
            at(0),
        );
        for type_ in [
            on_lock::COMPLIANT,
            on_lock::BOUNDARY_REGISTERED,
            on_lock::BOUNDARY_ENFORCED,
            on_lock::FENCED,
        ] {
            let condition = find(&all, type_).unwrap();
            let message = if type_ == on_lock::COMPLIANT {
                "m"
            } else {
                SEE_COMPLIANT
            };
            assert_eq!(
                [&*condition.status, &*condition.reason, &*condition.message],
                ["False", REASON.as_str(), message],
                "{type_}"
            );
        }
    }

    #[test]
    fn blocking_rollout_stalls_after_sixty_seconds_per_generation() {
        let unenforced = evaluation(Verdict::Unenforced);
        let owner = owner();
        let block = facts(&unenforced, Rollout::Block, &owner, 1);
        let (first, until) = lock(&block, &fencing(), &[], at(1_000));
        assert_eq!(
            (
                status(&first, on_lock::READY),
                status(&first, on_lock::STALLED),
                until
            ),
            (Some("False"), Some("False"), Some(at(1_060)))
        );
        let (soon, until) = lock(&block, &fencing(), &first, at(1_059));
        assert_eq!(
            (status(&soon, on_lock::STALLED), until),
            (Some("False"), Some(at(1_060)))
        );
        let (late, until) = lock(&block, &fencing(), &soon, at(1_060));
        assert_eq!(
            (status(&late, on_lock::STALLED), until),
            (Some("True"), None)
        );
        let (later, _) = lock(&block, &fencing(), &late, at(5_000));
        assert_eq!(later, late);
        let (edited, until) = lock(
            &LockFacts {
                generation: Some(2),
                ..block
            },
            &fencing(),
            &later,
            at(5_000),
        );
        assert_eq!(
            (status(&edited, on_lock::STALLED), until),
            (Some("False"), Some(at(5_060))),
            "a new declaration has its 60 s"
        );
        let good = evaluation(Verdict::Enforced);
        let (proven, _) = lock(
            &LockFacts {
                judgement: &good,
                ..block
            },
            &fencing(),
            &edited,
            at(5_001),
        );
        assert_eq!(
            (
                status(&proven, on_lock::READY),
                status(&proven, on_lock::STALLED)
            ),
            (Some("True"), None)
        );
        let waiting = evaluation(Verdict::Unproven);
        let (unproven, until) = lock(
            &LockFacts {
                judgement: &waiting,
                ..block
            },
            &fencing(),
            &[],
            at(1_000),
        );
        assert_eq!(
            (
                status(&unproven, on_lock::READY),
                status(&unproven, on_lock::STALLED),
                until
            ),
            (Some("False"), None, None)
        );
    }

    /// Each cause of a missing grant has a reason and an actionable message, which stays short even for
    /// oversized input.
    #[test]
    fn every_standing_has_a_reason_and_a_message() {
        let fence = TrustedFence {
            boundary: "db".into(),
            epoch: 9,
            holder: String::new(),
        };
        let standings = [
            (GrantOutcome::Released, "False", Reason::Released),
            (GrantOutcome::LeaseMissing, "False", Reason::LeaseMissing),
            (
                GrantOutcome::Forbidden("get leases in namespace \"x\"".into()),
                "Unknown",
                Reason::Forbidden,
            ),
            (
                GrantOutcome::LeaseUnreadable("x".repeat(100_000)),
                "Unknown",
                Reason::LeaseUnreadable,
            ),
            (GrantOutcome::NoCoordinator, "False", Reason::NoCoordinator),
            (
                GrantOutcome::LeaseShared("older".into()),
                "False",
                Reason::LeaseShared,
            ),
            (
                GrantOutcome::HolderUnusable(HolderError::TooLong(200_000)),
                "False",
                Reason::HolderUnusable,
            ),
            (
                GrantOutcome::FenceUnreadable {
                    boundary: fence.boundary,
                    why: "down".into(),
                },
                "False",
                Reason::FenceUnreadable,
            ),
            (
                GrantOutcome::ReservationUnreadable(Reservation::parse("junk").unwrap_err()),
                "False",
                Reason::ReservationUnreadable,
            ),
            (
                GrantOutcome::ReservationUnreadable(ReservationError::Forbidden(
                    "get configmaps".into(),
                )),
                "False",
                Reason::Forbidden,
            ),
            (
                GrantOutcome::ReservationUnreadable(ReservationError::Refused(
                    "it is immutable".into(),
                )),
                "False",
                Reason::ReservationUnreadable,
            ),
            (
                GrantOutcome::NotMinted(MintError::Exhausted),
                "False",
                Reason::EpochExhausted,
            ),
            (
                GrantOutcome::NotMinted(MintError::JumpTooLarge { next: 9 }),
                "False",
                Reason::FenceImplausible,
            ),
        ];
        for (standing, expected, reason) in &standings {
            let active = ownership(
                &owned_by(standing),
                &FencedLockStatus::default(),
                Some(1),
                at(0),
            )
            .active;
            assert_eq!(
                (active.status.as_str(), active.reason),
                (*expected, *reason)
            );
            assert!(
                active.message.len() <= MAX_MESSAGE && active.message.len() > 20,
                "{}",
                active.message
            );
        }
    }

    /// A pending revocation is reported until a new owner waits for an epoch. Then the cause of that wait is
    /// reported instead.
    #[test]
    fn pending_revocation_does_not_hide_why_the_next_holder_waits() {
        let revoked = json!({"epoch": 8, "state": "Pending", "holder": "a", "term": {"leaseUid": "u"}, "reason": "runaway worker"});
        let revoked: RevocationStatus = serde_json::from_value(revoked).unwrap();
        let unreadable = GrantOutcome::FenceUnreadable {
            boundary: "db".into(),
            why: "down".into(),
        };
        for (standing, expected) in [
            (GrantOutcome::Revoked, Reason::Revoked),
            (GrantOutcome::Released, Reason::Revoked),
            (unreadable, Reason::FenceUnreadable),
        ] {
            let facts = OwnerFacts {
                revoked: Some(&revoked),
                ..owned_by(&standing)
            };
            assert_eq!(
                ownership(&facts, &FencedLockStatus::default(), Some(1), at(0))
                    .active
                    .reason,
                expected,
                "{standing:?}"
            );
        }
    }
}

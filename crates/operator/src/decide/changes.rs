//! Decides whether a decided status needs a write (docs/development/design.md, Invariant 5). Pure.
//!
//! Whole statuses are compared, so every field causes a write unless it is listed here as lazy. A lazy field changes
//! in a steady state, and is published only with another change.

use fencedlock_core::{
    api::{
        Coverage, FencedLock, FencedLockStatus, LimitName, Problem, Reason, ReplicationStatus,
        WriteBoundary, WriteBoundaryStatus, conditions::boundary::REACHABLE,
    },
    epoch::recover,
};
use fencedlock_rules::observe::counts_reset::CountsReset;

/// Whether `next` differs from the lock's status in more than its lazy fields.
pub(crate) fn lock_needs_write(lock: &FencedLock, next: &FencedLockStatus) -> bool {
    let eager = |status: &FencedLockStatus| FencedLockStatus {
        // They count refused writes. A term begins and ends with a change of other fields.
        terms: Vec::new(),
        problems: undated(&status.problems),
        ..status.clone()
    };

    // Equal statuses are the usual case, and need no copies.
    lock.status
        .as_ref()
        .is_none_or(|recorded| recorded != next && eager(recorded) != eager(next))
}

/// Whether `next` differs from the boundary's status in more than its lazy fields.
pub(crate) fn boundary_needs_write(boundary: &WriteBoundary, next: &WriteBoundaryStatus) -> bool {
    let Some(recorded) = &boundary.status else {
        return true;
    };

    let shows_first_claim =
        CountsReset::of(boundary).is_some_and(|reset| reset.has_first_claim(recorded, next));
    shows_first_claim || boundary_differs(recorded, next)
}

/// Compares two statuses of a boundary without their lazy fields.
pub(super) fn boundary_differs(recorded: &WriteBoundaryStatus, next: &WriteBoundaryStatus) -> bool {
    if recorded == next {
        return false;
    }

    let eager = |status: &WriteBoundaryStatus| WriteBoundaryStatus {
        checked_at: None,
        last_claim_at: None,
        exempt_logins: None,
        unlisted_writers: None,
        // It must stay a part of the recorded `guardCounter`.
        unclaimed_counter: None,
        problems: undated(&status.problems),
        ..status.clone()
    };

    let mut compared = eager(next);
    if were_only_keys_taken(recorded, next) {
        (compared.fence, compared.keys) = (recorded.fence.clone(), recorded.keys);
    }
    if recorded.replication.is_none() {
        compared
            .replication
            .take_if(|first| !has_standbys_or_loss(first));
    }

    if awaits_proof(recorded) && awaits_proof(next) {
        return without_progress(compared) != without_progress(eager(recorded));
    }
    compared != eager(recorded)
}

fn awaits_proof(status: &WriteBoundaryStatus) -> bool {
    status.reason() == Some(Reason::ProofPending) && status.proof.is_none()
}

/// The status without the news that nobody has to act on before the proof: that the store answers, and that other locks
/// await their proofs too. Each would cost a write of the boundary and of its lock.
fn without_progress(mut status: WriteBoundaryStatus) -> WriteBoundaryStatus {
    const NOT_COVERED: LimitName = LimitName::WritesNotCovered;
    status
        .conditions
        .retain(|condition| condition.type_ != REACHABLE || condition.status != "True");

    let only_awaits =
        |coverage: &mut Coverage| coverage.only_awaits_proofs() && coverage.not_checked.is_none();
    if status.coverage.take_if(only_awaits).is_some() {
        status.limits.retain(|limit| limit.name != NOT_COVERED);
        status
            .problems
            .retain(|problem| problem.reason != NOT_COVERED.to_string());
    }
    status
}

/// Whether the fences per key differ only because workers have taken keys, as they do all the time. The recorded
/// epoch must stay within the margin that a recovery skips.
fn were_only_keys_taken(recorded: &WriteBoundaryStatus, next: &WriteBoundaryStatus) -> bool {
    let has_same_floor = recorded
        .keys
        .zip(next.keys)
        .is_some_and(|(before, next)| before.applied_floor == next.applied_floor);
    let fences = recorded.fence.as_ref().zip(next.fence.as_ref());
    let rise = fences.and_then(|(before, next)| next.epoch.get().checked_sub(before.epoch.get()));

    has_same_floor && rise.is_some_and(|rise| rise < recover::MARGIN / 2)
}

/// Whether a first reading shows more than the server's identity.
fn has_standbys_or_loss(replication: &ReplicationStatus) -> bool {
    !replication.standbys.is_empty() || replication.recovery.is_some()
}

fn undated(problems: &[Problem]) -> Vec<Problem> {
    let mut problems = problems.to_vec();
    for problem in &mut problems {
        problem.checked_at = None;
    }
    problems
}

#[cfg(test)]
mod tests {
    use fencedlock_rules::observe::counts_reset::COUNTS_RESET_ANNOTATION;
    use serde_json::{Value, json};

    use super::*;

    const EARLY: &str = "2026-12-01T00:00:00Z";
    const LATE: &str = "2026-12-01T00:05:00Z";

    fn problems(message: &str, at: &str) -> Value {
        json!([{"reason": "R", "message": message, "checkedAt": at}])
    }

    /// The status with these fields replaced.
    fn changed<S: serde::de::DeserializeOwned>(status: &Value, fields: &Value) -> S {
        let mut status = status.as_object().unwrap().clone();
        status.extend(fields.as_object().unwrap().clone());
        serde_json::from_value(status.into()).unwrap()
    }

    fn boundary(status: &Value) -> WriteBoundary {
        let spec = json!({"lockRef": {"name": "a"}, "type": "Postgres"});
        serde_json::from_value(json!({"metadata": {}, "spec": spec, "status": status})).unwrap()
    }

    #[test]
    fn before_the_first_proof_only_news_to_act_on_causes_a_write() {
        let reachable = |status| json!({"conditions": [{"type": "Reachable", "status": status, "reason": "R", "message": "m", "lastTransitionTime": EARLY}]});
        let uncovered = |count: u32, awaiting: u32| {
            json!({
                "coverage": {"scope": "s", "uncovered": {"count": count, "names": ["t"]}, "awaitingProof": {"count": awaiting, "names": ["t"]}},
                "limits": [{"name": "WritesNotCovered", "detail": "d", "accepted": false}],
                "problems": [{"reason": "WritesNotCovered", "message": "m"}],
            })
        };
        let needs_write = |reason, before: &Value, after: &Value| {
            let status = json!({"verdict": "Unproven", "reason": reason});
            boundary_differs(&changed(&status, before), &changed(&status, after))
        };
        let nothing = json!({});

        for progress in [reachable("True"), uncovered(2, 2)] {
            assert!(
                !needs_write("ProofPending", &nothing, &progress),
                "{progress}"
            );
            assert!(
                needs_write("LimitNotAccepted", &nothing, &progress),
                "{progress}"
            );
        }

        for (fault, remedied) in [
            (reachable("False"), reachable("True")),
            (uncovered(2, 1), uncovered(2, 2)),
        ] {
            assert!(needs_write("ProofPending", &nothing, &fault), "{fault}");
            assert!(needs_write("ProofPending", &remedied, &fault), "{fault}");
            assert!(needs_write("ProofPending", &fault, &remedied), "{fault}");
        }
    }

    #[test]
    fn only_the_lazy_fields_of_a_lock_cause_no_write() {
        let status = json!({"epoch": 7, "validUntil": LATE, "problems": problems("m", EARLY)});
        let spec = json!({"class": "EfficiencyOnly", "coordinator": {"lease": {"name": "a"}}});
        let mut lock: FencedLock =
            serde_json::from_value(json!({"metadata": {}, "spec": spec, "status": status}))
                .unwrap();

        for (fields, expected) in [
            (json!({}), false),
            (json!({"problems": problems("m", LATE)}), false),
            (
                json!({"terms": [{"epoch": 7, "began": EARLY, "refused": 3}]}),
                false,
            ),
            (json!({"problems": problems("another", EARLY)}), true),
            (json!({"problems": []}), true),
            (json!({"epoch": 8}), true),
            (json!({"validUntil": EARLY}), true),
            (json!({"validUntil": null}), true),
            (json!({"fenced": "No"}), true),
            (json!({"fencedAs": "Declared"}), true),
            (json!({"holderName": "pod"}), true),
            (json!({"deletionPolicy": "Open"}), true),
        ] {
            assert_eq!(
                lock_needs_write(&lock, &changed(&status, &fields)),
                expected,
                "{fields}"
            );
        }

        lock.status = None;
        assert!(lock_needs_write(&lock, &FencedLockStatus::default()));
    }

    #[test]
    fn only_the_lazy_fields_of_a_boundary_cause_no_write() {
        let status =
            json!({"fence": {"epoch": 7}, "guardCounter": 3, "problems": problems("m", EARLY)});
        let logins = json!({"count": 1, "names": ["app"]});

        for (fields, expected) in [
            (json!({}), false),
            (json!({"checkedAt": LATE, "lastClaimAt": LATE}), false),
            (
                json!({"exemptLogins": logins, "unlistedWriters": logins}),
                false,
            ),
            (json!({"unclaimedCounter": 2}), false),
            (json!({"problems": problems("m", LATE)}), false),
            (json!({"replication": {"server": "p"}}), false),
            (
                json!({"replication": {"standbys": [{"name": "a", "state": "AtRisk"}]}}),
                true,
            ),
            (json!({"replication": {"recovery": {"cause": "c"}}}), true),
            (json!({"problems": problems("another", EARLY)}), true),
            (json!({"fence": {"epoch": 8}}), true),
            (json!({"guardCounter": 4}), true),
            (
                json!({"refusals": [{"cause": "NoClaim", "count": 1}]}),
                true,
            ),
            (json!({"mode": "Enforce"}), true),
            (json!({"checkedAt": LATE, "verdict": "Violated"}), true),
        ] {
            let next = changed(&status, &fields);
            assert_eq!(
                boundary_needs_write(&boundary(&status), &next),
                expected,
                "{fields}"
            );
        }

        assert!(boundary_needs_write(
            &boundary(&Value::Null),
            &WriteBoundaryStatus::default()
        ));
    }

    #[test]
    fn a_change_of_the_recorded_server_causes_a_write() {
        let status = json!({"replication": {"server": "p"}});
        let next = changed(&status, &json!({"replication": {"server": "q"}}));

        assert!(boundary_needs_write(&boundary(&status), &next));
    }

    #[test]
    fn the_epoch_of_keys_is_lazy_while_it_rises_by_less_than_half_a_margin() {
        let keys = |epoch: u64, floor: u64| json!({"fence": {"epoch": epoch}, "keys": {"estimatedCount": epoch, "appliedFloor": floor}});
        let status = keys(10, 0);

        for (epoch, floor, expected) in [
            (500, 0, false),
            (9 + recover::MARGIN / 2, 0, false),
            (10 + recover::MARGIN / 2, 0, true),
            (9, 0, true),
            (500, 100, true),
        ] {
            let next = changed(&status, &keys(epoch, floor));
            assert_eq!(
                boundary_needs_write(&boundary(&status), &next),
                expected,
                "{epoch} {floor}"
            );
        }
    }

    #[test]
    fn only_the_first_claim_after_a_reset_causes_a_write() {
        let reset = format!("0@{EARLY}");
        let later = "2026-12-01T00:10:00Z";

        for (recorded, expected) in [(None, true), (Some(EARLY), true), (Some(LATE), false)] {
            let status = json!({"lastClaimAt": recorded});
            let mut boundary = boundary(&status);
            boundary.metadata.annotations =
                Some([(COUNTS_RESET_ANNOTATION.into(), reset.clone())].into());

            let next = changed(&status, &json!({"lastClaimAt": later}));
            assert_eq!(
                boundary_needs_write(&boundary, &next),
                expected,
                "{recorded:?}"
            );
        }
    }
}

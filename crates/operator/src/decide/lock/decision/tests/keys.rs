//! Locks whose databases issue the epochs.

use fencedlock_core::api::{Fenced, WriteBoundary};
use serde_json::Value;

use fencedlock_rules::findings::recorded_findings;

use super::*;

/// A proven database with its highest epoch. `applied_floor` is `None` for a guard with a single fence.
fn database(name: &str, highest: u64, applied_floor: Option<u64>) -> BoundaryEntry {
    let keys = applied_floor.map(|floor| json!({"estimatedCount": 3, "appliedFloor": floor}));
    let object = json!({"metadata": {"name": name}, "spec": {"lockRef": {"name": "a"}, "type": "Postgres", "mode": "Enforce"},
        "status": {"verdict": "Proven", "fence": {"epoch": highest}, "keys": keys,
            "proof": {"provenAt": at(0).to_string(), "server": "s", "guard": "g", "contract": "AfterActivation"}}});
    let object: WriteBoundary = serde_json::from_value(object).unwrap();
    let evidence = Evidence::Seen(Box::new(
        recorded_findings::from_status(object.status.as_ref().unwrap()).0,
    ));
    let state = BoundaryEntryState::Present {
        object: Arc::new(object),
        field_errors: vec![],
        evidence,
        has_backend: true,
    };
    BoundaryEntry {
        name: name.into(),
        listed: true,
        state,
    }
}

fn keyed() -> Value {
    json!({"system": "Redis", "token": "RandomOwnerId", "epochs": "Database"})
}

fn decide_for(
    external: &Value,
    floor: u64,
    boundaries: &[BoundaryEntry],
    before: Option<&LockDecision>,
    second: i64,
) -> LockDecision {
    let lock = json!({"metadata": {"name": "a", "namespace": "n"}, "status": before.map(|before| &before.status),
        "spec": {"class": "CorrectnessCritical", "coordinator": {"external": external}, "epochFloor": floor}});
    decision_for(&LockSnapshot {
        lock: Arc::new(serde_json::from_value(lock).unwrap()),
        lease: LeaseRead::NoCoordinator,
        boundaries: boundaries.to_vec(),
        now: at(second),
        ..observed("CorrectnessCritical", guard("Enforce"))
    })
}

fn reason_of(decision: &LockDecision, type_: &str) -> Reason {
    Reason::named(&find(&decision.status.conditions, type_).unwrap().reason).unwrap()
}

#[test]
fn databases_count_independently_and_their_takes_are_no_terms() {
    let both = |first, second| {
        [
            database("x", first, Some(0)),
            database("y", second, Some(0)),
        ]
    };
    let first = decide_for(&keyed(), 0, &both(900, 4), None, 0);
    let later = decide_for(&keyed(), 0, &both(950, 8), Some(&first), 60);
    let status = &later.status;
    assert_eq!(
        (status.verdict, status.fenced),
        (Some(Verdict::Enforced), Some(Fenced::Yes))
    );
    assert_eq!(
        (
            status.epoch.map(Epoch::get),
            status.boundary_summary.as_deref()
        ),
        (Some(950), Some("2/2"))
    );
    assert_eq!(reason_of(&later, on::EPOCH_ACTIVE), Reason::DatabaseEpochs);
    assert_eq!(status.conditions, first.status.conditions);
    assert!(
        status.owner.is_none() && status.terms.is_empty() && later.announcements.is_empty(),
        "{later:?}"
    );
    // Removing the database with the highest epoch is no rollback.
    let fewer = decide_for(&keyed(), 0, &both(950, 8)[1..], Some(&later), 61);
    assert_eq!(
        reason_of(&fewer, on::EPOCH_MONOTONIC),
        Reason::NeverWentBack
    );
}

#[test]
fn floor_is_pending_until_applied_although_takes_have_passed_it() {
    let behind = [database("x", 5_000, Some(0))];
    let pending = decide_for(&keyed(), 1_000, &behind, None, 0);
    assert_eq!(
        reason_of(&pending, on::EPOCH_ACTIVE),
        Reason::FloorNotApplied
    );
    assert_eq!(
        (pending.status.boundary_summary.as_deref(), pending.until),
        (Some("0/1"), Some(at(30)))
    );
    let stuck = decide_for(&keyed(), 1_000, &behind, Some(&pending), 30);
    assert_eq!(
        (stuck.status.reason(), stuck.status.fenced),
        (Some(Reason::FloorNotApplied), Some(Fenced::No))
    );
    let applied = decide_for(
        &keyed(),
        1_000,
        &[database("x", 5_000, Some(1_000))],
        Some(&stuck),
        31,
    );
    assert_eq!(applied.status.verdict, Some(Verdict::Enforced));
}

#[test]
fn restored_database_is_reported_until_the_floor_is_raised() {
    let mut last = None;
    for (highest, floor, expected) in [
        (900, 0, Reason::AllBoundariesProven),
        (400, 0, Reason::StateRolledBack),
        (950, 0, Reason::StateRolledBack),
        (2_000, 2_000, Reason::AllBoundariesProven),
        (2_100, 2_000, Reason::AllBoundariesProven),
    ] {
        let decision = decide_for(
            &keyed(),
            floor,
            &[database("x", highest, Some(floor))],
            last.as_ref(),
            0,
        );
        assert_eq!(decision.status.reason(), Some(expected), "{highest}");
        last = Some(decision);
    }
}

#[test]
fn rollback_is_neither_reported_nor_cleared_from_the_cache() {
    for (external, applied_floor) in [
        (keyed(), Some(0)),
        (json!({"system": "etcd", "token": "Ordered"}), None),
    ] {
        let next = |highest, before| {
            decide_for(
                &external,
                0,
                &[database("x", highest, applied_floor)],
                before,
                0,
            )
        };
        let recorded = next(900, None);
        assert_eq!(next(950, Some(&recorded)).needs, None);
        let fell = next(400, Some(&recorded));
        assert_eq!(
            fell.needs,
            Some(RequiredRead::FreshBoundaries),
            "{external}"
        );
        assert_eq!(next(400, Some(&fell)).needs, None);
        // With keys, the report stays until the floor is raised.
        let cleared = applied_floor
            .is_none()
            .then_some(RequiredRead::FreshBoundaries);
        assert_eq!(next(900, Some(&fell)).needs, cleared, "{external}");
    }
}

#[test]
fn proof_of_the_other_kind_of_guard_does_not_count() {
    let ordered = json!({"system": "etcd", "token": "Ordered"});
    for (external, applied_floor, counts) in [
        (keyed(), Some(0), true),
        (keyed(), None, false),
        (ordered.clone(), None, true),
        (ordered, Some(0), false),
    ] {
        let status = decide_for(&external, 0, &[database("x", 7, applied_floor)], None, 0).status;
        let expected = if counts {
            (Verdict::Enforced, Fenced::Yes)
        } else {
            (Verdict::Unproven, Fenced::No)
        };
        assert_eq!(
            status.verdict.zip(status.fenced),
            Some(expected),
            "{external} {applied_floor:?}"
        );
    }
}

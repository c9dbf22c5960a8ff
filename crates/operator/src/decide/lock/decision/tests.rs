use std::{collections::BTreeMap, sync::Arc};

use fencedlock_core::{
    api::{
        BoundaryType, Contract, FencedLock, GuardMode, MAX_BOUNDARIES, OwnerGrant, Reason, Verdict,
        conditions::{find, lock as on},
    },
    epoch::{
        Epoch, Holder,
        grant::LeaseRead,
        mint::{ReservationError, TrustedFence},
        pod::{Container, PodView, RunState},
        recorded::GrantState,
        revoke::Revocation,
        term::LeaseView,
    },
};
use fencedlock_rules::{
    conditions::ActivationState,
    findings::evidence::{self, Evidence},
    verdict::{lock::UnreadBoundaries, owner::PodRead},
};
use serde_json::json;

use super::*;
use crate::decide::{BoundaryEntry, BoundaryEntryState, Freshness, UnreadFence, changes};

mod closing;
mod keys;
mod service_account;

/// The operator's decision while the Lease is being renewed.
fn decision_for(observed: &LockSnapshot) -> LockDecision {
    decide(observed, &LockContext::default())
}

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_800_000_000 + second).unwrap()
}

fn lease(holder: &str, transitions: i32) -> LeaseRead {
    LeaseRead::Found(LeaseView {
        uid: "u".into(),
        resource_version: "9".into(),
        holder: Holder::new(holder).map(Some),
        transitions: Some(transitions),
        acquire_time: Some(at(transitions.into())),
        renew_time: None,
        duration_seconds: None,
    })
}

fn guard(mode: &str) -> BoundaryEntry {
    let object = json!({"metadata": {"name": "db", "uid": "b"}, "spec": {"lockRef": {"name": "a"}, "type": "Postgres", "mode": mode,
            "postgres": {"connection": {"secretKeyRef": {"name": "s", "key": "k"}}, "tables": [{"schema": "p", "name": "t"}]}}});
    let object = Arc::new(serde_json::from_value(object).unwrap());
    BoundaryEntry {
        name: "db".into(),
        listed: true,
        state: BoundaryEntryState::Present {
            object,
            field_errors: vec![],
            evidence: Evidence::Unseen,
            has_backend: true,
        },
    }
}

fn observed(class: &str, boundary: BoundaryEntry) -> LockSnapshot {
    let lock = json!({"metadata": {"name": "a", "namespace": "n", "uid": "l", "generation": 1},
            "spec": {"class": class, "coordinator": {"lease": {"name": "a"}}, "writeBoundaries": ["db"]}});
    LockSnapshot {
        lock: Arc::new(serde_json::from_value(lock).unwrap()),
        field_errors: vec![],
        older: None,
        lease: lease("x", 0),
        pod: PodRead::Missing,
        living: None,
        boundaries: vec![boundary],
        boundaries_unread: None,
        reservation: Ok(None),
        remembered: None,
        fences: vec![],
        untrusted_fences: vec![],
        unreadable_fences: BTreeMap::new(),
        activations: BTreeMap::new(),
        freshness: Freshness::Cached,
        boundaries_fresh: false,
        fences_read: false,
        now: at(0),
    }
}

/// The observation after the decision was recorded.
fn recorded(mut observed: LockSnapshot, decision: &LockDecision) -> LockSnapshot {
    let lock = FencedLock {
        status: Some(decision.status.clone()),
        ..(*observed.lock).clone()
    };
    observed.lock = Arc::new(lock);
    observed
}

/// A lock whose holder has an active grant, as it is recorded.
fn active() -> LockSnapshot {
    let observed = observed("CorrectnessCritical", guard("Enforce"));
    let mut observed = recorded(observed.clone(), &decision_for(&observed));
    observed
        .activations
        .insert("db".into(), ActivationState::Done);
    recorded(observed.clone(), &decision_for(&observed))
}

fn state(decision: &LockDecision) -> Option<(u64, GrantState)> {
    decision
        .status
        .grant
        .as_ref()
        .map(|g| (g.epoch.get(), g.state))
}

/// `fencedlock run` would start its command, and nothing would check the claim.
#[test]
fn a_boundary_without_tables_is_not_activated_and_blocks_the_grant_of_a_lease() {
    let mut entry = guard("Enforce");
    let BoundaryEntryState::Present { object, .. } = &mut entry.state else {
        unreachable!()
    };
    Arc::make_mut(object)
        .spec
        .postgres
        .as_mut()
        .unwrap()
        .tables
        .clear();
    let observed = observed("CorrectnessCritical", entry);
    let decision = decision_for(&recorded(observed.clone(), &decision_for(&observed)));
    assert_eq!(
        (state(&decision), decision.activate),
        (Some((1, GrantState::Pending)), vec![])
    );
}

/// Otherwise a lock fenced by pod identity would get a better verdict when its Lease is unreadable.
#[test]
fn unreadable_lease_is_not_treated_as_vacant() {
    let seen = |lease| {
        let status = decision_for(&LockSnapshot {
            lease,
            ..observed("CorrectnessCritical", guard("Enforce"))
        })
        .status;
        find(&status.conditions, on::OWNER_UNIQUE)
            .unwrap()
            .reason
            .clone()
    };
    assert_eq!(
        seen(LeaseRead::Forbidden("get leases".into())),
        Reason::Forbidden
    );
    assert_eq!(
        seen(LeaseRead::Unreadable("gone".into())),
        Reason::LeaseUnreadable
    );
    assert_eq!(seen(LeaseRead::Missing), Reason::Nobody);
}

#[test]
fn fence_without_its_holder_is_a_rollback_only_if_it_refused_the_activation() {
    let first = observed("CorrectnessCritical", guard("Enforce"));
    let pending = recorded(first.clone(), &decision_for(&first));
    let refused = ActivationState::Superseded(Epoch::FIRST);
    for (lease, fence_holder, activation, is_rolled_back) in [
        (lease("y", 1), "", ActivationState::Waiting, false),
        (lease("y", 1), "z", ActivationState::Waiting, true),
        (lease("x", 0), "", refused, true),
    ] {
        let fences = vec![TrustedFence {
            boundary: "db".into(),
            epoch: 1,
            holder: fence_holder.into(),
        }];
        let activations = BTreeMap::from([("db".to_owned(), activation)]);
        let next = decision_for(&LockSnapshot {
            lease,
            fences,
            activations,
            ..pending.clone()
        });
        assert_eq!(
            (state(&next), next.grant.rolled_back),
            (Some((2, GrantState::Pending)), is_rolled_back)
        );
    }
}

/// Invariant 3: each grant needs its own activation.
#[test]
fn new_grant_does_not_inherit_the_previous_activation() {
    let observed = observed("CorrectnessCritical", guard("Enforce"));
    let first = decision_for(&observed);
    assert_eq!(state(&first), Some((1, GrantState::Pending)));
    let mut observed = recorded(observed, &first);
    observed
        .activations
        .insert("db".into(), ActivationState::Done);
    let active = decision_for(&observed);
    assert_eq!(state(&active), Some((1, GrantState::Active)));
    let mut observed = recorded(observed, &active);
    observed.lease = lease("y", 1);
    let next = decision_for(&observed);
    assert_eq!(
        state(&next),
        Some((2, GrantState::Pending)),
        "the job of epoch 1 is done, and this is epoch 2"
    );
    assert_eq!(next.activate, ["db"]);
}

/// A revocation is activated at the boundaries like a grant, and is reported until another term begins.
#[test]
fn revocation_is_active_only_after_the_fences_moved() {
    let mut observed = active();
    let mut lock = (*observed.lock).clone();
    lock.spec.revoke = lock
        .status
        .as_ref()
        .and_then(|s| s.grant.as_ref())
        .map(|grant| Revocation::of(grant, "it loops"));
    observed.lock = Arc::new(lock);
    let pending = decision_for(&observed);
    let revocation = |decision: &LockDecision| {
        decision
            .status
            .revoked
            .as_ref()
            .map(|r| (r.epoch.get(), r.state))
    };
    assert_eq!(
        (state(&pending), revocation(&pending)),
        (None, Some((2, GrantState::Pending))),
        "the job of epoch 1 is done, and this is epoch 2"
    );
    assert_eq!(
        (pending.activate.as_slice(), pending.needs),
        (&["db".to_owned()][..], Some(RequiredRead::FreshReads))
    );
    let event: Vec<_> = pending.announcements.iter().map(|a| a.reason).collect();
    assert_eq!(event, ["OwnershipChanged", "OwnerRevoked"]);
    let mut observed = recorded(observed, &pending);
    observed.activations = [("db".into(), ActivationState::Failed("down".into()))].into();
    let message = |decision: &LockDecision| {
        find(&decision.status.conditions, on::EPOCH_ACTIVE)
            .map(|c| (c.reason.clone(), c.message.clone()))
            .unwrap()
    };
    let failed = decision_for(&observed);
    let (why, text) = message(&failed);
    assert!(
        why == Reason::Revoked
            && text.contains("\"db\" may still admit it")
            && text.contains("down"),
        "{text}"
    );
    observed.activations = [("db".into(), ActivationState::Done)].into();
    let active = decision_for(&observed);
    assert_eq!(revocation(&active), Some((2, GrantState::Active)));
    assert!(
        message(&active).1.contains("it loops") && message(&active).1.contains("admits no writer"),
        "{}",
        message(&active).1
    );
    assert_eq!(
        active
            .announcements
            .iter()
            .map(|a| a.reason)
            .collect::<Vec<_>>(),
        ["RevocationActive"]
    );
    let again = decision_for(&recorded(observed, &active));
    assert_eq!((&again.status, again.needs), (&active.status, None));
}

#[test]
fn decide_is_idempotent() {
    for (class, mode, activation) in [
        ("CorrectnessCritical", "Enforce", ActivationState::Waiting),
        (
            "CorrectnessCritical",
            "Enforce",
            ActivationState::Failed("down".into()),
        ),
        ("CorrectnessCritical", "Enforce", ActivationState::Done),
        ("CorrectnessCritical", "Observe", ActivationState::Waiting),
        (
            "EfficiencyOnly",
            "Enforce",
            ActivationState::Failed("down".into()),
        ),
    ] {
        let observed = observed(class, guard(mode));
        let mut observed = recorded(observed.clone(), &decision_for(&observed));
        observed.activations.insert("db".into(), activation.clone());
        // Past the grace period for transient states.
        observed.now = at(100);
        let settled = decision_for(&observed);
        let mut later = recorded(observed, &settled);
        later.now = at(5_000);
        let again = decision_for(&later);
        assert!(
            !crate::decide::changes::lock_needs_write(&later.lock, &again.status),
            "{class} {mode} {activation:?}"
        );
        assert_eq!(again.announcements, []);
        assert_eq!(again.needs, None, "nothing has to be read again");
    }
}

/// A boundary with the given name and a fresh proof.
fn proven(name: &str) -> BoundaryEntry {
    let BoundaryEntry { listed, state, .. } = guard("Enforce");
    let BoundaryEntryState::Present {
        object,
        field_errors,
        has_backend,
        ..
    } = state
    else {
        unreachable!()
    };
    let proof = evidence::ProofSummary {
        at: at(0),
        contract: Contract::AfterActivation,
        void: None,
    };
    let seen = evidence::BoundaryEvidence {
        examined: true,
        stands: true,
        proof: Some(proof),
        ..evidence::BoundaryEvidence::default()
    };
    let state = BoundaryEntryState::Present {
        object,
        field_errors,
        has_backend,
        evidence: Evidence::Seen(Box::new(seen)),
    };
    BoundaryEntry {
        name: name.into(),
        listed,
        state,
    }
}

/// The values of the default `kubectl get` columns.
fn row(decision: &LockDecision) -> (Verdict, Reason, &str, Option<OwnerGrant>, Option<&str>) {
    let FencedLockStatus {
        verdict,

        boundary_summary,
        owner,
        ..
    } = &decision.status;
    let owner = owner.as_ref();
    (
        verdict.unwrap(),
        decision.status.reason().unwrap(),
        boundary_summary.as_deref().unwrap_or_default(),
        owner.map(|owner| owner.grant),
        owner.and_then(|owner| owner.waits_for.as_deref()),
    )
}

/// The status shows that the owner is blocked, by which boundary and since when. A normal takeover does not
/// show as blocked.
#[test]
fn lock_is_not_enforced_while_its_owner_is_blocked() {
    use Verdict::{Enforced, Unproven};
    let ok = Reason::AllBoundariesProven;
    let no = Reason::NotActivated;
    let mut observed = observed("CorrectnessCritical", proven("one"));
    observed.boundaries.push(proven("two"));
    observed.activations = [("one".to_owned(), ActivationState::Done)].into();
    let first = decision_for(&observed);
    assert_eq!(
        row(&first),
        (Enforced, ok, "0/2", Some(OwnerGrant::Pending), Some("one")),
        "an ordinary take-over"
    );
    let mut pending = recorded(observed, &first);
    let reconcile = |observed: &mut LockSnapshot, second: i64, two: ActivationState| {
        observed.now = at(second);
        *observed
            .activations
            .entry("two".into())
            .or_insert(ActivationState::Waiting) = two;
        let decision = decision_for(observed);
        *observed = recorded(observed.clone(), &decision);
        decision
    };
    let waits = reconcile(
        &mut pending,
        1,
        ActivationState::Blocked("an open transaction".into()),
    );
    assert_eq!(
        row(&waits),
        (Enforced, ok, "1/2", Some(OwnerGrant::Pending), Some("two")),
        "a former owner's open work"
    );
    let mut failed = pending.clone();
    let stuck = reconcile(
        &mut pending,
        40,
        ActivationState::Blocked("an open transaction".into()),
    );
    assert_eq!(
        row(&stuck),
        (Unproven, no, "1/2", Some(OwnerGrant::Blocked), Some("two")),
        "the delay exceeds the timeout"
    );

    let down = reconcile(
        &mut failed,
        2,
        ActivationState::Failed("connection refused".into()),
    );
    assert_eq!(
        row(&down),
        (Unproven, no, "1/2", Some(OwnerGrant::Blocked), Some("two"))
    );
    let compliant = find(&down.status.conditions, on::COMPLIANT).unwrap();
    assert_eq!(compliant.status, "False");
    for expected in [
        "\"two\"",
        "connection refused",
        &at(0).to_string(),
        "delete the WriteBoundary",
    ] {
        assert!(
            compliant.message.contains(expected),
            "{expected} is not in {}",
            compliant.message
        );
    }
    // A retry, another operator process or a new holder neither improves the verdict nor resets `since`.
    let since = |decision: &LockDecision| decision.status.owner.as_ref().map(|owner| owner.since.0);
    let again = reconcile(&mut failed, 3, ActivationState::Waiting);
    assert_eq!((row(&again), since(&again)), (row(&down), Some(at(0))));
    let mut next = LockSnapshot {
        lease: lease("y", 1),
        unreadable_fences: [("two".into(), UnreadFence::Failed("down".into()))].into(),
        ..failed
    };
    let unread = reconcile(&mut next, 4, ActivationState::Waiting);
    assert_eq!((row(&unread), since(&unread)), (row(&down), Some(at(0))));
    assert_eq!(
        unread.status.owner.as_ref().unwrap().holder.as_deref(),
        Some("y")
    );
    next.unreadable_fences
        .insert("two".into(), UnreadFence::UnderWay);
    assert_eq!(
        row(&reconcile(&mut next, 5, ActivationState::Waiting)),
        row(&down)
    );

    next.unreadable_fences.clear();
    reconcile(&mut next, 6, ActivationState::Waiting);
    next.activations.insert("one".into(), ActivationState::Done);
    let active = reconcile(&mut next, 7, ActivationState::Done);
    assert_eq!(
        (row(&active), since(&active)),
        (
            (Enforced, ok, "2/2", Some(OwnerGrant::Active), None),
            Some(at(7))
        )
    );
    next.lease = LeaseRead::Missing;
    assert_eq!(
        row(&reconcile(&mut next, 8, ActivationState::Done)).3,
        None,
        "no holder"
    );
}

#[test]
fn a_blocked_lock_needs_no_further_write() {
    let mut observed = observed("CorrectnessCritical", proven("db"));
    observed
        .unreadable_fences
        .insert("db".into(), UnreadFence::Failed("down".into()));
    let first = decision_for(&observed);
    assert_eq!(first.status.reason(), Some(Reason::NotActivated));

    let mut observed = recorded(observed, &first);
    for second in [1, 2, 20] {
        observed.now = at(second);
        assert!(!changes::lock_needs_write(
            &observed.lock,
            &decision_for(&observed).status
        ));
    }
}

#[test]
fn only_an_enforcing_boundary_of_a_critical_lock_blocks_a_grant() {
    for (class, mode, expected) in [
        ("CorrectnessCritical", "Enforce", GrantState::Pending),
        ("CorrectnessCritical", "Observe", GrantState::Active),
        ("EfficiencyOnly", "Enforce", GrantState::Active),
    ] {
        let decision = decision_for(&observed(class, guard(mode)));
        assert_eq!(state(&decision), Some((1, expected)), "{class} {mode}");
        assert_eq!(decision.activate, ["db"], "activated in each case");
    }
}

/// After a restore, the rollback is reported until a grant above the fence is active.
#[test]
fn rollback_is_reported_until_the_next_grant_is_active() {
    let mut observed = observed("CorrectnessCritical", guard("Enforce"));
    observed.remembered = Epoch::new(41).ok();
    let first = decision_for(&observed);
    assert_eq!(state(&first), Some((42, GrantState::Pending)));
    let monotonic = |d: &LockDecision| {
        find(&d.status.conditions, on::EPOCH_MONOTONIC)
            .unwrap()
            .reason
            .clone()
    };
    assert_eq!(monotonic(&first), Reason::StateRolledBack);
    let mut observed = recorded(observed, &first);
    observed.remembered = Epoch::new(42).ok();
    assert_eq!(
        monotonic(&decision_for(&observed)),
        Reason::StateRolledBack,
        "the grant is still pending"
    );
    observed
        .activations
        .insert("db".into(), ActivationState::Done);
    assert_eq!(monotonic(&decision_for(&observed)), Reason::NeverWentBack);
}

/// A fence that someone has lowered again must not block the grant forever.
#[test]
fn superseded_activation_is_repeated_only_if_the_fence_is_no_longer_ahead() {
    let first = observed("CorrectnessCritical", guard("Enforce"));
    let mut pending = recorded(first.clone(), &decision_for(&first));
    let superseded = ActivationState::Superseded(Epoch::new(5).unwrap());
    pending.activations.insert("db".into(), superseded);
    let is_repeated =
        |observed: &LockSnapshot| decision_for(observed).obsolete_activations == ["db"];
    assert!(!is_repeated(&pending), "the fence was not read");

    pending.fences_read = true;
    assert!(is_repeated(&pending), "the fence is gone");

    let ahead = vec![TrustedFence {
        boundary: "db".into(),
        epoch: 5,
        holder: "y".into(),
    }];
    assert!(!is_repeated(&LockSnapshot {
        fences: ahead.clone(),
        ..pending.clone()
    }));
    assert!(!is_repeated(&LockSnapshot {
        untrusted_fences: ahead,
        ..pending.clone()
    }));

    pending
        .unreadable_fences
        .insert("db".into(), UnreadFence::UnderWay);
    assert!(!is_repeated(&pending), "the fence is unknown");
}

#[test]
fn every_part_of_the_status_tells_a_refused_list_from_a_failed_one() {
    for (unread, expected) in [
        (UnreadBoundaries::Refused("no".into()), Reason::Forbidden),
        (
            UnreadBoundaries::Failed("down".into()),
            Reason::BoundaryUnreadable,
        ),
    ] {
        let mut observed = active();
        observed.boundaries[0].state = BoundaryEntryState::Unreadable(unread.clone());
        observed.boundaries_unread = Some(unread);

        let status = decision_for(&observed).status;
        let registered = find(&status.conditions, on::BOUNDARY_REGISTERED).unwrap();
        assert_eq!(status.reason(), Some(expected));
        assert_eq!(registered.reason, expected);
        assert!(
            status
                .problems
                .iter()
                .any(|problem| problem.reason == expected)
        );
    }
}

/// An unreadable boundary may enforce, and a late grant is safer than a wrongly active one.
#[test]
fn unreadable_boundary_blocks_grants_and_minting() {
    let unreadable = [
        BoundaryEntryState::Unreadable(UnreadBoundaries::Refused("forbidden".into())),
        BoundaryEntryState::Malformed("spec.type is \"Teapot\"".into()),
    ];
    for state in unreadable {
        let pending = observed("CorrectnessCritical", guard("Enforce"));
        let mut pending = recorded(pending.clone(), &decision_for(&pending));
        pending.boundaries[0].state = state.clone();
        let waits = decision_for(&pending);
        assert_eq!(
            self::state(&waits),
            Some((1, GrantState::Pending)),
            "{state:?}"
        );
        assert_eq!(
            find(&waits.status.conditions, on::EPOCH_ACTIVE)
                .unwrap()
                .reason,
            Reason::ActivationFailed
        );

        let mut active = observed("CorrectnessCritical", guard("Enforce"));
        active = recorded(active.clone(), &decision_for(&active));
        active
            .activations
            .insert("db".into(), ActivationState::Done);
        active = recorded(active.clone(), &decision_for(&active));
        active.boundaries[0].state = state.clone();
        assert_eq!(
            self::state(&decision_for(&active)),
            Some((1, GrantState::Active)),
            "{state:?}: an active grant stays active"
        );
        active.lease = lease("y", 1);
        let next = decision_for(&active);
        assert_eq!(self::state(&next), None, "{state:?}");
        assert_eq!(
            find(&next.status.conditions, on::EPOCH_ACTIVE)
                .unwrap()
                .reason,
            Reason::FenceUnreadable
        );
        assert_eq!(
            next.status.boundaries[0].fence,
            Some(Epoch::FIRST),
            "its last fence stays known"
        );

        let mut efficiency = observed("EfficiencyOnly", guard("Enforce"));
        efficiency.boundaries[0].state = state;
        assert_eq!(
            self::state(&decision_for(&efficiency)),
            Some((1, GrantState::Active)),
            "an efficiency-only lock is never blocked"
        );
    }
}

/// Without permission to list boundaries, the operator may miss one that refers to the lock but is not in its
/// spec.
#[test]
fn grant_waits_while_boundaries_cannot_be_listed() {
    let mut observed = observed("CorrectnessCritical", guard("Observe"));
    observed.boundaries = vec![];
    observed.boundaries_unread = Some(UnreadBoundaries::Refused("forbidden".into()));
    let waits = decision_for(&observed);
    assert_eq!(state(&waits), Some((1, GrantState::Pending)));
    let condition = find(&waits.status.conditions, on::EPOCH_ACTIVE).unwrap();
    assert_eq!(
        (condition.status.as_str(), condition.reason.as_str()),
        ("False", Reason::Forbidden.as_str()),
        "{}",
        condition.message
    );
    let mut observed = recorded(observed, &waits);
    observed.boundaries_unread = None;
    assert_eq!(
        state(&decision_for(&observed)),
        Some((1, GrantState::Active))
    );
}

/// A boundary that blocks no grant does not block minting either (docs/development/design.md, Grants).
#[test]
fn only_the_fence_of_a_boundary_that_blocks_stops_minting() {
    for (class, mode, expected) in [
        ("CorrectnessCritical", "Enforce", None),
        (
            "CorrectnessCritical",
            "Observe",
            Some((1, GrantState::Active)),
        ),
        ("EfficiencyOnly", "Enforce", Some((1, GrantState::Active))),
    ] {
        let mut observed = observed(class, guard(mode));
        observed
            .unreadable_fences
            .insert("db".into(), UnreadFence::Failed("down".into()));
        assert_eq!(state(&decision_for(&observed)), expected, "{class} {mode}");
    }
}

/// A changed spec, for example with other tables, has not been activated yet.
#[test]
fn new_boundary_generation_is_activated_again() {
    let declared = |generation: i64, fence_of: i64| {
        let object = json!({"metadata": {"name": "db", "uid": "b", "generation": generation}, "spec": {"lockRef": {"name": "a"},
                "type": "Postgres", "mode": "Enforce", "postgres": {"connection": {"secretKeyRef": {"name": "s", "key": "k"}},
                "tables": [{"schema": "p", "name": "t"}]}}, "status": {"fence": {"epoch": 1, "holder": "x", "generation": fence_of}}});
        let object = Arc::new(serde_json::from_value(object).unwrap());
        let state = BoundaryEntryState::Present {
            object,
            field_errors: vec![],
            evidence: Evidence::Unseen,
            has_backend: true,
        };
        BoundaryEntry {
            name: "db".into(),
            listed: true,
            state,
        }
    };
    let mut observed = observed("CorrectnessCritical", declared(1, 1));
    let active = decision_for(&observed);
    assert_eq!(
        state(&active),
        Some((1, GrantState::Active)),
        "the boundary already reports this fence"
    );
    observed = recorded(observed, &active);
    observed.boundaries = vec![declared(2, 1)];
    let changed = decision_for(&observed);
    assert_eq!(changed.activate, ["db"]);
    assert_eq!(state(&changed), Some((1, GrantState::Active)));
}

/// The required reads are requested in order, each once.
#[test]
fn an_epoch_is_minted_on_fresh_reads_only() {
    let observed = observed("CorrectnessCritical", guard("Observe"));
    assert_eq!(
        required_reads(observed.clone()),
        [
            RequiredRead::FreshReads,
            RequiredRead::FreshLock,
            RequiredRead::Fences
        ]
    );
    // The lock was recreated: existing boundaries may have been proven under its predecessor.
    let recreated = LockSnapshot {
        reservation: Ok(Some(Reservation {
            last: 1000,
            uid: "former".into(),
        })),
        ..observed
    };
    assert_eq!(
        required_reads(recreated),
        [
            RequiredRead::FreshReads,
            RequiredRead::FreshLock,
            RequiredRead::Fences,
            RequiredRead::FreshBoundaries
        ]
    );
}

/// The reads that `decide` requests before its decision can be applied.
fn required_reads(mut observed: LockSnapshot) -> Vec<RequiredRead> {
    let mut required_reads = Vec::new();
    while let Some(needs) = decision_for(&observed).needs {
        required_reads.push(needs);
        match needs {
            RequiredRead::FreshReads => observed.freshness = Freshness::LeaseRead,
            RequiredRead::FreshLock => observed.freshness = Freshness::AllRead,
            RequiredRead::Fences => observed.fences_read = true,
            RequiredRead::FreshBoundaries => observed.boundaries_fresh = true,
        }
    }
    required_reads
}

/// Otherwise a grant could skip a boundary that reports itself as proven.
#[test]
fn stale_cache_does_not_remove_a_boundary_from_the_status() {
    let version = |uid: &str, generation: i64| {
        let mut counted = guard("Enforce");
        let BoundaryEntryState::Present { object, .. } = &mut counted.state else {
            panic!()
        };
        Arc::make_mut(object).metadata.generation = Some(generation);
        Arc::make_mut(object).metadata.uid = Some(uid.to_owned());
        counted
    };
    let first = observed("CorrectnessCritical", version("b", 2));
    let named = recorded(first.clone(), &decision_for(&first));
    let reads_for = |boundaries: Vec<BoundaryEntry>| {
        required_reads(LockSnapshot {
            boundaries,
            freshness: Freshness::AllRead,
            fences_read: true,
            ..named.clone()
        })
    };
    for known in [version("b", 2), version("b", 3)] {
        assert_eq!(reads_for(vec![known]), []);
    }
    for old in [vec![version("b", 1)], vec![version("a", 2)], vec![]] {
        assert_eq!(reads_for(old), [RequiredRead::FreshBoundaries]);
    }
    let unreadable = BoundaryEntry {
        state: BoundaryEntryState::Unreadable(UnreadBoundaries::Refused("forbidden".into())),
        ..version("b", 2)
    };
    assert_eq!(reads_for(vec![unreadable]), [], "its entry stays");
    let refused = LockSnapshot {
        boundaries: vec![],
        boundaries_unread: Some(UnreadBoundaries::Refused("forbidden".into())),
        ..named.clone()
    };
    assert_eq!(
        decision_for(&refused).status.boundaries[0].uid.as_deref(),
        Some("b"),
        "the deletion cannot be confirmed"
    );
    // A full list may omit further boundaries.
    let mut full = named.clone();
    let status = Arc::make_mut(&mut full.lock).status.as_mut().unwrap();
    status.boundaries = vec![status.boundaries[0].clone(); MAX_BOUNDARIES];
    full.activations.insert("db".into(), ActivationState::Done);
    assert_eq!(
        required_reads(LockSnapshot {
            freshness: Freshness::AllRead,
            fences_read: true,
            ..full
        }),
        [RequiredRead::FreshBoundaries]
    );
}

/// A running retry does not replace the failure message.
#[test]
fn failure_stays_reported_during_a_retry() {
    let observed = observed("CorrectnessCritical", guard("Enforce"));
    let mut observed = recorded(observed.clone(), &decision_for(&observed));
    observed.activations.insert(
        "db".into(),
        ActivationState::Failed("connection refused".into()),
    );
    let theirs = decision_for(&observed);
    let mut observed = recorded(observed, &theirs);
    let message_of = |observed: &LockSnapshot| {
        find(&decision_for(observed).status.conditions, on::EPOCH_ACTIVE)
            .unwrap()
            .message
            .clone()
    };
    observed.activations.clear();
    assert!(message_of(&observed).contains("connection refused"));
    observed.activations.insert(
        "db".into(),
        ActivationState::Failed("permission denied".into()),
    );
    assert!(
        message_of(&observed).contains("permission denied"),
        "the latest failure is reported"
    );
    observed.lease = lease("y", 1);
    assert!(
        message_of(&observed).contains("epoch 2"),
        "a new grant drops the failure"
    );
}

/// The status is the only record of a deleted boundary's fence until the reservation covers it.
#[test]
fn deleted_boundary_fence_is_kept_while_the_reservation_fails() {
    for listed in [true, false] {
        let observed = observed("CorrectnessCritical", guard("Enforce"));
        let mut observed = recorded(observed.clone(), &decision_for(&observed));
        observed
            .activations
            .insert("db".into(), ActivationState::Done);
        let mut observed = recorded(observed.clone(), &decision_for(&observed));
        if listed {
            observed.boundaries[0].state = BoundaryEntryState::Missing;
        } else {
            observed.boundaries.clear();
        }
        observed.reservation = Err(ReservationError::Forbidden("update configmaps".into()));
        let gone = decision_for(&observed);
        assert_eq!(
            gone.status
                .boundaries
                .iter()
                .map(|b| b.fence)
                .collect::<Vec<_>>(),
            [Some(Epoch::FIRST)]
        );
        observed.reservation = Ok(None);
        assert!(
            decision_for(&recorded(observed, &gone))
                .status
                .boundaries
                .iter()
                .all(|b| b.fence.is_none())
        );
    }
}

#[test]
fn deleted_boundary_fence_is_checked_against_the_reservation() {
    let mut observed = active();
    assert_eq!(
        observed.lock.status.as_ref().unwrap().boundaries[0].fence,
        Some(Epoch::FIRST)
    );
    observed.boundaries[0].state = BoundaryEntryState::Missing;
    let gone = decision_for(&observed);
    assert_eq!(
        gone.needs,
        Some(RequiredRead::FreshReads),
        "the reservation has to be read"
    );
    assert_eq!(gone.status.boundaries[0].fence, None);
    assert_eq!(
        gone.reserve, None,
        "the status keeps an epoch that is no higher than its own"
    );
}

/// Workers and health checks read the mode from the lock's status.
#[test]
fn the_status_shows_an_unset_mode_as_observe_if_the_operator_installs_a_guard() {
    let conditional = json!({"statement": "update", "fenceColumn": "e",
        "parameters": {"key": 1, "payload": 2, "epoch": 3}});
    for (type_, update, expected) in [
        (BoundaryType::Postgres, None, Some(GuardMode::Observe)),
        (BoundaryType::Postgres, Some(conditional), None),
        (BoundaryType::External, None, None),
    ] {
        let mut entry = guard("Enforce");
        let BoundaryEntryState::Present { object, .. } = &mut entry.state else {
            unreachable!()
        };
        let spec = &mut Arc::make_mut(object).spec;
        (spec.type_, spec.mode) = (type_, None);
        spec.postgres.as_mut().unwrap().conditional_update =
            update.map(|update| serde_json::from_value(update).unwrap());
        let decision = decision_for(&observed("CorrectnessCritical", entry));
        assert_eq!(decision.status.boundaries[0].mode, expected, "{type_}");
    }
}

/// A Kubernetes boundary that identifies owners by their pods.
fn objects(reacquire: &str) -> BoundaryEntry {
    let object = json!({"metadata": {"name": "db", "uid": "b"}, "spec": {"lockRef": {"name": "a"}, "type": "Kubernetes", "mode": "Enforce",
            "kubernetes": {"claim": "PodIdentity", "targets": [{"resource": "configmaps", "names": ["web"]}], "reacquire": reacquire}}});
    let object = Arc::new(serde_json::from_value(object).unwrap());
    let BoundaryEntry { name, listed, .. } = guard("Enforce");
    BoundaryEntry {
        name,
        listed,
        state: BoundaryEntryState::Present {
            object,
            field_errors: vec![],
            evidence: Evidence::Unseen,
            has_backend: true,
        },
    }
}

fn pod(uid: &str, started: i64) -> PodRead {
    let container = Container {
        name: "app".into(),
        life: RunState::Since(at(started)),
    };
    PodRead::Found(PodView {
        uid: uid.into(),
        containers: vec![container],
        has_bound_token: true,
        ..PodView::default()
    })
}

/// The guard cannot distinguish two terms of one pod, so the process must restart if the lock had another
/// owner in between.
#[test]
fn pod_identity_guard_holds_back_a_second_term_of_the_same_process() {
    let reason = |decision: &LockDecision| {
        find(&decision.status.conditions, on::EPOCH_ACTIVE)
            .unwrap()
            .reason
            .parse::<Reason>()
            .unwrap()
    };
    let reconcile = |mut observed: LockSnapshot, now: i64, holder: &str, read: PodRead| {
        observed.now = at(now);
        observed.lease = lease(holder, i32::try_from(now).unwrap());
        observed.pod = read;
        observed.activations.clear();
        let decision = decision_for(&observed);
        (recorded(observed, &decision), decision)
    };
    for (reacquire, is_held_back) in [("NewProcess", true), ("Allow", false)] {
        let mut observed = observed("CorrectnessCritical", objects(reacquire));
        for (now, holder) in [(10, "x"), (20, "y")] {
            let decision;
            (observed, decision) = reconcile(observed, now, holder, pod(holder, 1));
            assert_eq!(
                (decision.activate.len(), reason(&decision)),
                (1, Reason::ActivationPending)
            );
        }
        let (observed, again) = reconcile(observed, 30, "x", pod("x", 1));
        let recent: Vec<_> = again
            .status
            .recent_owners
            .iter()
            .map(|owner| (owner.pod_uid.as_str(), owner.epoch.get()))
            .collect();
        assert_eq!(
            (recent.as_slice(), state(&again)),
            (
                [("x", 1), ("y", 2)].as_slice(),
                Some((3, GrantState::Pending))
            )
        );
        if !is_held_back {
            assert_eq!(again.activate, ["db"]);
            let mut active = recorded(observed, &again);
            active
                .activations
                .insert("db".into(), ActivationState::Done);
            let decision = decision_for(&active);
            assert_eq!(state(&decision), Some((3, GrantState::Active)));
            // The edited spec would not have admitted this process: the proof does not cover its earlier
            // term.
            let edited = LockSnapshot {
                boundaries: vec![objects("NewProcess")],
                ..recorded(active, &decision)
            };
            let decision = decision_for(&edited);
            assert_eq!(state(&decision), Some((3, GrantState::Active)));
            assert_eq!(
                find(&decision.status.conditions, on::OWNER_UNIQUE)
                    .unwrap()
                    .reason,
                Reason::ProcessReused
            );
            continue;
        }
        assert!(again.activate.is_empty(), "it must not be activated");
        assert_eq!(reason(&again), Reason::ProcessReused);
        assert!(
            again
                .announcements
                .iter()
                .any(|event| event.reason == "GrantHeldBack"),
            "{:?}",
            again.announcements
        );
        // Restarting the container unblocks the grant, once the former process's requests have expired.
        let restarted = LockSnapshot {
            pod: pod("x", 31),
            now: at(70),
            ..observed.clone()
        };
        let draining = decision_for(&restarted);
        assert_eq!(
            (draining.activate.len(), reason(&draining)),
            (0, Reason::Draining)
        );
        assert_eq!(draining.until, Some(at(71)));
        let next = decision_for(&LockSnapshot {
            now: at(71),
            ..recorded(restarted, &draining)
        });
        assert_eq!(
            (next.activate.as_slice(), reason(&next)),
            (["db".to_owned()].as_slice(), Reason::ActivationPending)
        );
        assert_eq!(
            next.status.recent_owners.len(),
            1,
            "the restarted pod is pruned"
        );
    }
}

/// A request can outlive its process, and the guard would take it for one of the pod's next process.
#[test]
fn pod_identity_guard_drains_a_pod_that_restarted_and_leads_again() {
    let [first, second] = [1, 2].map(|n| format!("x_{n:08}-7d0a-4a53-9a3c-0a5d5f6b7c8d"));
    for (case, reacquire, holder, life, is_drained) in [
        (
            "a new process",
            "NewProcess",
            &second,
            RunState::Since(at(50)),
            true,
        ),
        (
            "its start is not reported yet",
            "NewProcess",
            &second,
            RunState::None,
            true,
        ),
        (
            "it restarted within its container",
            "NewProcess",
            &second,
            RunState::Since(at(-100)),
            true,
        ),
        (
            "its state is unknown",
            "NewProcess",
            &second,
            RunState::Unknown,
            true,
        ),
        (
            "it started a drain ago",
            "NewProcess",
            &second,
            RunState::Since(at(20)),
            false,
        ),
        (
            "the same process",
            "NewProcess",
            &first,
            RunState::Since(at(-100)),
            false,
        ),
        (
            "a weaker contract",
            "Allow",
            &second,
            RunState::Since(at(50)),
            false,
        ),
    ] {
        let mut snapshot = observed("CorrectnessCritical", objects(reacquire));
        (snapshot.now, snapshot.lease, snapshot.pod) = (at(10), lease(&first, 10), pod("x", -100));
        let granted = decision_for(&snapshot);
        let mut snapshot = recorded(snapshot, &granted);
        let PodRead::Found(view) = &mut snapshot.pod else {
            unreachable!()
        };
        view.containers[0].life = life;
        (snapshot.now, snapshot.lease) = (at(60), lease(holder, 60));
        let decision = decision_for(&snapshot);
        assert_eq!(state(&decision), Some((2, GrantState::Pending)), "{case}");
        assert_eq!(decision.activate.is_empty(), is_drained, "{case}");
    }
}

/// A holder with no known pod is reported, and is activated only once its pod is found.
#[test]
fn activation_waits_until_the_holder_pod_is_known() {
    let observed = observed("CorrectnessCritical", objects("NewProcess"));
    let first = decision_for(&observed);
    let epoch_active = find(&first.status.conditions, on::EPOCH_ACTIVE).unwrap();
    assert_eq!(
        (epoch_active.reason.as_str(), first.activate.len()),
        (Reason::HolderPodUnknown.as_str(), 0),
        "{}",
        epoch_active.message
    );
    let known = LockSnapshot {
        pod: pod("x", 1),
        ..recorded(observed, &first)
    };
    assert_eq!(decision_for(&known).activate, ["db"]);
}

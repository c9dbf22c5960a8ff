//! Closing fences on a former owner whose successor cannot be admitted.

use fencedlock_store::Owner;

use super::*;
use crate::decide::closing::owner_at;

/// The boundary with a status that shows this fence.
fn fenced(mut entry: BoundaryEntry, epoch: u64, holder: &str) -> BoundaryEntry {
    let BoundaryEntryState::Present { object, .. } = &mut entry.state else {
        unreachable!()
    };
    let status = json!({"fence": {"epoch": epoch, "holder": holder}});
    Arc::make_mut(object).status = Some(serde_json::from_value(status).unwrap());
    entry
}

/// A lock that `x` owned at this boundary under epoch 1, and whose Lease has changed since.
fn taken_over(boundary: BoundaryEntry, lease: LeaseRead) -> LockSnapshot {
    let reservation = Ok(Some(Reservation {
        last: 1000,
        uid: "l".into(),
    }));
    let boundaries = vec![fenced(boundary, 1, "x")];
    LockSnapshot {
        boundaries,
        lease,
        reservation,
        activations: BTreeMap::new(),
        ..active()
    }
}

/// The next epoch, and the owner that is activated at the first boundary. Deciding again changes neither.
fn outcome(observed: &LockSnapshot) -> (u64, Option<Owner>) {
    let decision = decision_for(observed);
    let again = decision_for(&recorded(observed.clone(), &decision));
    assert_eq!(
        (again.status.epoch, &again.activate),
        (decision.status.epoch, &decision.activate)
    );
    let entry = &observed.boundaries[0];
    let owner = owner_at(observed, &decision.status, entry)
        .filter(|_| decision.activate.contains(&entry.name));
    (decision.status.epoch.unwrap().get(), owner)
}

fn closed_at(epoch: u64) -> Option<Owner> {
    Epoch::new(epoch).ok().map(Owner::nobody)
}

#[test]
fn a_held_back_grant_leaves_an_epoch_to_close_the_fence() {
    let mut observed = taken_over(objects("NewProcess"), lease("y", 1));
    assert_eq!(outcome(&observed), (3, closed_at(2)));
    observed = recorded(observed.clone(), &decision_for(&observed));
    observed.boundaries = vec![fenced(objects("NewProcess"), 2, "")];
    assert_eq!(outcome(&observed), (3, None));
    observed.pod = pod("y", 1);
    assert_eq!(outcome(&observed).1.unwrap().holder(), "y");
}

/// One pod's terms at a guard of Kubernetes objects.
struct RestartingPod(LockSnapshot);

impl RestartingPod {
    fn process(started: i32) -> String {
        format!("x_{started:08}-7d0a-4a53-9a3c-0a5d5f6b7c8d")
    }

    /// Its first process had epoch 1. The second one started at second 100, and waits since 115.
    fn waiting() -> Self {
        let mut pod = Self(observed("CorrectnessCritical", objects("NewProcess")));
        assert!(pod.is_admitted(0, 15, 0));
        pod.0.boundaries = vec![fenced(objects("NewProcess"), 1, &Self::process(0))];
        assert!(!pod.is_admitted(100, 115, 90));
        pod
    }

    fn close_fence_at(&mut self, second: i64) {
        let mut entry = fenced(objects("NewProcess"), 2, "");
        let BoundaryEntryState::Present { object, .. } = &mut entry.state else {
            unreachable!()
        };
        let fence = Arc::make_mut(object)
            .status
            .as_mut()
            .unwrap()
            .fence
            .as_mut()
            .unwrap();
        fence.activated_at = Some(Time(at(second)));
        self.0.boundaries = vec![entry];
    }

    /// Begins a term. `last_renewal` is that of the term before.
    fn is_admitted(&mut self, started: i32, acquired: i32, last_renewal: i64) -> bool {
        let snapshot = &mut self.0;
        (snapshot.now, snapshot.lease) = (
            at(acquired.into()),
            lease(&Self::process(started), acquired),
        );
        snapshot.pod = pod("x", started.into());
        let context = LockContext {
            last_renewal: Some(at(last_renewal)),
            ..LockContext::default()
        };
        let decision = decide(snapshot, &context);
        *snapshot = recorded(snapshot.clone(), &decision);
        owner_at(snapshot, &decision.status, &snapshot.boundaries[0])
            .is_some_and(|owner| owner.holder.is_some())
    }
}

#[test]
fn a_second_term_does_not_cancel_the_wait_for_a_restarted_pod() {
    for is_closed in [false, true] {
        let mut pod = RestartingPod::waiting();
        if is_closed {
            pod.close_fence_at(116);
        }
        assert!(!pod.is_admitted(100, 120, 118), "{is_closed}");
    }
}

/// A controller that exits when it is refused restarts later and later, and must be admitted in the end.
#[test]
fn restarts_behind_a_closed_fence_do_not_prolong_the_wait_for_a_restarted_pod() {
    for (closed, acquired, is_admitted) in [
        (116, 155, false),
        (116, 156, true),
        (126, 165, false),
        (126, 166, true),
    ] {
        let mut pod = RestartingPod::waiting();
        pod.close_fence_at(closed);
        assert_eq!(
            pod.is_admitted(140, acquired, 115),
            is_admitted,
            "{closed} {acquired}"
        );
    }
}

/// As after an upgrade, or if the boundary's status was late.
#[test]
fn a_pending_grant_moves_to_a_later_epoch_without_becoming_a_former_owner() {
    let observed = LockSnapshot {
        pod: pod("y", 1),
        ..taken_over(objects("NewProcess"), lease("y", 1))
    };
    let mut observed = recorded(observed.clone(), &decision_for(&observed));
    let status = Arc::make_mut(&mut observed.lock).status.as_mut().unwrap();
    let earlier = json!({"podUid": "y", "epoch": 7, "until": at(5)});
    status.recent_owners = vec![serde_json::from_value(earlier).unwrap()];
    let recent = status.recent_owners.clone();
    assert_eq!(outcome(&observed), (3, closed_at(2)));
    let decision = decision_for(&observed);
    assert_eq!(
        (decision.status.recent_owners, decision.grant.rolled_back),
        (recent, false)
    );
}

#[test]
fn a_redis_fence_is_closed_for_a_holder_without_a_password_hash() {
    let mut redis = guard("Enforce");
    let BoundaryEntryState::Present { object, .. } = &mut redis.state else {
        unreachable!()
    };
    Arc::make_mut(object).spec.type_ = fencedlock_core::api::BoundaryType::Redis;
    assert_eq!(
        outcome(&taken_over(redis.clone(), lease("y", 1))),
        (3, closed_at(2))
    );
    assert_eq!(
        outcome(&taken_over(
            redis,
            lease(&format!("y_{}", "a".repeat(64)), 1)
        ))
        .0,
        2
    );
}

#[test]
fn a_takeover_without_a_grant_closes_enforcing_fences() {
    let unusable = || lease("y\n", 1);
    assert_eq!(
        outcome(&taken_over(guard("Enforce"), unusable())),
        (2, closed_at(2))
    );
    assert_eq!(
        outcome(&taken_over(guard("Observe"), unusable())),
        (1, None)
    );
    assert_eq!(
        outcome(&taken_over(guard("Enforce"), LeaseRead::Missing)),
        (1, None),
        "no takeover"
    );

    let mut observed = taken_over(guard("Enforce"), lease("y", 1));
    observed.boundaries.push(proven("other"));
    for (name, unread, expected) in [
        (
            "other",
            UnreadFence::Failed("down".into()),
            (2, closed_at(2)),
        ),
        ("other", UnreadFence::UnderWay, (1, None)),
        ("db", UnreadFence::Failed("down".into()), (1, None)),
    ] {
        let unreadable_fences = [(name.to_owned(), unread)].into();
        assert_eq!(
            outcome(&LockSnapshot {
                unreadable_fences,
                ..observed.clone()
            }),
            expected,
            "{name}"
        );
    }
    observed.fences = vec![TrustedFence {
        boundary: "other".into(),
        epoch: 1 << 40,
        holder: String::new(),
    }];
    assert_eq!(
        outcome(&observed),
        (2, closed_at(2)),
        "an implausible fence"
    );
}

/// Pod `last` had epoch 1, and pod `x` now holds the Lease, while another boundary is unreadable.
fn succeeded_during_an_outage(last: &str) -> LockSnapshot {
    let mut observed = taken_over(guard("Enforce"), lease("x", 1));
    observed.pod = pod("x", 1);
    observed.boundaries.push(proven("other"));
    observed.unreadable_fences = [("other".to_owned(), UnreadFence::Failed("down".into()))].into();
    let status = Arc::make_mut(&mut observed.lock).status.as_mut().unwrap();
    status.grant.as_mut().unwrap().term.pod_uid = Some(last.to_owned());
    observed
}

#[test]
fn a_successor_with_the_same_name_in_another_pod_closes_the_fence() {
    assert_eq!(
        outcome(&succeeded_during_an_outage("replaced")),
        (2, closed_at(2))
    );
}

#[test]
fn a_closing_epoch_does_not_count_as_another_owner() {
    let observed = LockSnapshot {
        lease: lease("x_restarted", 1),
        ..succeeded_during_an_outage("x")
    };
    let status = decision_for(&observed).status;
    assert_eq!(
        (status.epoch, status.recent_owners[0].epoch.get()),
        (Epoch::new(2).ok(), 2)
    );
}

#[test]
fn a_holder_at_a_closing_epoch_reveals_a_restore() {
    let observed = succeeded_during_an_outage("replaced");
    let observed = recorded(observed.clone(), &decision_for(&observed));
    for (holder, is_rolled_back) in [("", false), ("b", true)] {
        let fences = vec![TrustedFence {
            boundary: "other".into(),
            epoch: 2,
            holder: holder.into(),
        }];
        let readable = LockSnapshot {
            fences,
            unreadable_fences: BTreeMap::new(),
            ..observed.clone()
        };
        assert_eq!(
            decision_for(&readable).grant.rolled_back,
            is_rolled_back,
            "{holder:?}"
        );
    }
}

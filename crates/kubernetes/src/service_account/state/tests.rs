use proptest::prelude::*;

use super::*;

fn owner(epoch: u64, pod: &str) -> Owner {
    let holder = Holder::new(pod).ok();
    Owner {
        epoch: Epoch::new(epoch).unwrap(),
        pod_uid: holder.as_ref().map(|_| pod.to_owned()),
        holder,
    }
}

fn settings(mode: GuardMode, refuse: Refuse) -> FenceSettings {
    FenceSettings {
        mode: Some(mode),
        refuse,
        ..FenceSettings::default()
    }
}

/// A fence that admits pod `a` at epoch 1.
fn enforcing(refuse: Refuse) -> AccountFence {
    let mut fence = AccountFence::new(&owner(1, "a"));
    fence.configure(
        &BoundaryVersion::default(),
        settings(GuardMode::Enforce, refuse),
        "start",
    );
    fence
}

fn advance(fence: &mut AccountFence, epoch: u64, pod: &str) -> Result<(), Fence> {
    fence.advance(
        &owner(epoch, pod),
        &format!("event-{epoch}"),
        Timestamp::UNIX_EPOCH,
    )
}

#[test]
fn switching_to_enforce_keeps_the_owner_admitted_and_delays_the_proof() {
    let fence = enforcing(Refuse::AllButOwner);
    assert_eq!(fence.admitted_pod(), Some("a"));
    assert_eq!(fence.unsettled.as_deref(), Some("start"));
}

#[test]
fn a_new_term_of_the_same_pod_is_drained_unless_its_identity_names_the_same_process() {
    let [first, second] = [1, 2].map(|n| format!("a_{n:08}-7d0a-4a53-9a3c-0a5d5f6b7c8d"));
    for (in_flight, before, after, is_drained) in [
        (InFlight::Drain, first.as_str(), first.as_str(), false),
        (InFlight::Drain, &first, &second, true),
        (InFlight::Drain, "a", "a", true),
        (InFlight::FullDrain, &first, &first, true),
        (InFlight::Ignore, &first, &second, false),
    ] {
        let mut fence = enforcing(Refuse::AllButOwner);
        fence.settings.in_flight = in_flight;
        fence.holder = Holder::new(before).ok();
        let next = Owner {
            holder: Holder::new(after).ok(),
            ..owner(2, "a")
        };
        fence
            .advance(&next, "event", Timestamp::UNIX_EPOCH)
            .unwrap();
        assert_eq!(
            fence.admitted_pod().is_none(),
            is_drained,
            "{in_flight:?} {before} {after}"
        );
    }
}

#[test]
fn the_drain_waits_for_the_next_pod_only_if_that_was_an_owner_before() {
    // A full stop ends a drain, and a hyphen is an epoch without an owner.
    for (owners, expected) in [
        ("b", false),
        ("b.c", false),
        ("-.b", false),
        ("ab", false),
        ("a", true),
        ("ca", true),
        ("b.a", true),
        ("-.a", true),
        ("b.ca", true),
    ] {
        let mut fence = enforcing(Refuse::AllButOwner);

        for (epoch, step) in (2..).zip(owners.chars()) {
            match step {
                '.' => fence.drain = None,
                '-' => advance(&mut fence, epoch, "").unwrap(),
                pod => advance(&mut fence, epoch, &pod.to_string()).unwrap(),
            }
        }
        assert_eq!(fence.drains_next_pod(), expected, "{owners}");

        let (before, pod) = (fence.clone(), fence.pod.clone().unwrap());
        advance(&mut fence, before.epoch.get(), &pod).unwrap();
        assert_eq!(fence, before, "a repeated activation of {owners}");
    }
}

/// Otherwise leaders that exit on their first refused write would prolong the drain forever.
#[test]
fn a_new_pod_restarts_the_drain_only_if_its_predecessor_could_write() {
    for (refuse, id, pods) in [
        (Refuse::AllButOwner, "event-2", vec!["a"]),
        (Refuse::FormerOwners, "event-3", vec!["a", "b"]),
    ] {
        let mut fence = enforcing(refuse);
        advance(&mut fence, 2, "b").unwrap();
        advance(&mut fence, 3, "c").unwrap();
        assert_eq!(fence.activated().epoch.get(), 1);
        let drain = fence.drain.unwrap();
        assert_eq!(drain.id, id);
        assert_eq!(Vec::from_iter(drain.pods), pods);
    }
}

#[test]
fn a_former_owners_pod_restarts_the_drain() {
    let mut fence = enforcing(Refuse::AllButOwner);
    advance(&mut fence, 2, "b").unwrap();

    advance(&mut fence, 3, "a").unwrap();

    assert_eq!(fence.drain.unwrap().id, "event-3");
}

#[test]
fn only_a_draining_grant_can_become_vacant_within_its_epoch() {
    let mut fence = enforcing(Refuse::AllButOwner);
    assert!(advance(&mut fence, 1, "").is_err());
    advance(&mut fence, 2, "b").unwrap();
    advance(&mut fence, 2, "").unwrap();
    assert!(advance(&mut fence, 2, "b").is_err());
}

#[test]
fn mode_observe_ends_a_drain() {
    let mut fence = enforcing(Refuse::AllButOwner);
    advance(&mut fence, 2, "b").unwrap();
    fence.configure(
        &BoundaryVersion::default(),
        settings(GuardMode::Observe, Refuse::AllButOwner),
        "switch",
    );
    assert_eq!(fence.admitted_pod(), Some("b"));
    assert_eq!(fence.unsettled, None);
}

#[test]
fn a_released_fence_has_no_mode_and_still_rejects_older_epochs() {
    let mut fence = enforcing(Refuse::AllButOwner);
    advance(&mut fence, 5, "b").unwrap();
    fence.release();
    assert!(
        !fence
            .resource_names()
            .iter()
            .any(|name| name.starts_with("mode:"))
    );
    assert!(advance(&mut fence, 4, "a").is_err());
}

proptest! {
    #[test]
    fn a_pod_is_admitted_only_after_all_others_were_drained(
        moves in prop::collection::vec((1u64..12, "[abc]?", any::<bool>()), 1..30),
    ) {
        let mut fence = enforcing(Refuse::AllButOwner);
        let mut in_flight = BTreeSet::from(["a".to_owned()]);
        for (epoch, pod, drain_ends) in moves {
            let before = fence.clone();
            if advance(&mut fence, epoch, &pod).is_err() {
                prop_assert_eq!(&fence, &before);
            }
            prop_assert!(fence.epoch >= before.epoch);
            if let Some(drain) = fence.drain.take_if(|_| drain_ends) {
                in_flight.retain(|pod| !drain.pods.contains(pod));
            }
            in_flight.extend(fence.admitted_pod().map(str::to_owned));
            prop_assert!(in_flight.len() <= 1, "{:?}", in_flight);
            prop_assert_eq!(&serde_json::from_str::<AccountFence>(&fence.to_json()).unwrap(), &fence);
        }
    }
}

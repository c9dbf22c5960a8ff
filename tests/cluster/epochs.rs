//! Epochs and grants derived from real Leases.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use fencedlock_core::{
    api::{FencedLock, conditions::lock as on},
    epoch::reserve,
};
use fencedlock_lab::{Lab, condition, epoch, has_condition, lease::acquired_at};
use http::{Request, Response};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, Client,
    api::{DeleteParams, Patch, PatchParams, PostParams},
    client::Body,
};
use serde_json::json;

use crate::serving::get;

/// A takeover gets a new epoch, and so does a reacquisition by the same identity. A release does not.
#[tokio::test]
async fn a_takeover_a_release_and_a_return_each_get_their_epoch() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    let lease = lab.lease("a");
    let missing = lab
        .until_condition("a", on::EPOCH_ACTIVE, "False", "LeaseMissing")
        .await;
    assert!(
        missing.message.contains("\"a\""),
        "the message names the Lease: {}",
        missing.message
    );

    lease.put(Some("pg-1"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "pg-1").await;
    // The takeover needs no cooperation from pg-1.
    lease.put(Some("pg-0"), Some(1), acquired_at(20)).await;
    let lock = lab.until_active("a", 2, "pg-0").await;
    let grant = lock.status.unwrap().grant.unwrap();
    assert_eq!(
        (grant.term.lease_transitions, grant.term.acquire_time),
        (Some(1), acquired_at(20).map(|t| t.0)),
        "the term that the owner itself wrote"
    );

    lease.release().await;
    let released = lab
        .until("a", "a release", |s| {
            s.grant.is_none() && has_condition(s, on::EPOCH_ACTIVE, "False", "Released")
        })
        .await;
    assert_eq!(epoch(&released), Some(2), "the epoch stays as the floor");
    lease.put(Some("pg-0"), Some(2), acquired_at(40)).await;
    lab.until_active("a", 3, "pg-0").await;
    // The other representation of a Lease without an owner.
    lease.put(None, Some(2), acquired_at(41)).await;
    lab.until("a", "a release", |s| s.grant.is_none()).await;
    lease.put(Some("pg-0"), Some(3), acquired_at(42)).await;
    lab.until_active("a", 4, "pg-0").await;
}

/// Deletion keeps the epoch as the floor; a recreated Lease is a new term, also for the same identity.
#[tokio::test]
async fn a_recreated_lease_is_a_new_term_also_for_the_same_holder() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "EfficiencyOnly").await;
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(7), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    lease.delete().await;
    let gone = lab
        .until("a", "a missing Lease", |s| {
            s.grant.is_none() && has_condition(s, on::EPOCH_ACTIVE, "False", "LeaseMissing")
        })
        .await;
    assert_eq!(epoch(&gone), Some(1));
    lease.put(Some("y"), Some(0), acquired_at(1)).await;
    lab.until_active("a", 2, "y").await;
    lease.delete().await;
    lease.put(Some("y"), Some(0), acquired_at(1)).await;
    lab.until_active("a", 3, "y").await;
}

/// Epochs keep increasing after the FencedLock is deleted and recreated, and may skip values.
#[tokio::test]
async fn a_recreated_lock_continues_above_everything_that_was_issued() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    lease.put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until_active("a", 2, "y").await;

    lab.locks()
        .delete("a", &DeleteParams::default())
        .await
        .unwrap();
    lab.declare("a", "CorrectnessCritical").await;
    let lock = lab.until("a", "a grant", |s| s.grant.is_some()).await;
    assert_eq!(
        epoch(&lock),
        Some(1_001),
        "above the block that the first one reserved"
    );
    let map = Api::<ConfigMap>::namespaced(lab.admin.clone(), &lab.namespace)
        .get("fencedlock-epochs")
        .await
        .unwrap();
    let uid = lock.metadata.uid.unwrap();
    assert_eq!(map.data.unwrap()["a"], format!("2000 {uid}"));

    let floor = Patch::Merge(json!({"spec": {"epochFloor": 5_000}}));
    lab.locks()
        .patch("a", &PatchParams::default(), &floor)
        .await
        .unwrap();
    lease.put(Some("x"), Some(2), acquired_at(2)).await;
    lab.until_active("a", 5_001, "x").await;
}

/// Detects A → B → A between two reads from `leaseTransitions`, and a pod recreated under the same name.
#[tokio::test]
async fn same_identity_in_a_new_term_gets_a_new_epoch() {
    let lab = Lab::new().await;
    lab.declare("a", "CorrectnessCritical").await;
    let lease = lab.lease("a");
    let operator = lab.operator().await;
    let pod = |uid: &str| {
        let _ = uid;
        serde_json::from_value(json!({
            "metadata": {"name": "db-0"},
            "spec": {"containers": [{"name": "app", "image": "app"}], "automountServiceAccountToken": false},
        }))
        .unwrap()
    };
    let pods =
        Api::<k8s_openapi::api::core::v1::Pod>::namespaced(lab.admin.clone(), &lab.namespace);
    pods.create(&PostParams::default(), &pod("1"))
        .await
        .unwrap();
    lease.put(Some("db-0"), Some(4), acquired_at(0)).await;
    let first = lab.until_active("a", 1, "db-0").await;
    assert!(
        first
            .status
            .as_ref()
            .unwrap()
            .grant
            .as_ref()
            .unwrap()
            .term
            .pod_uid
            .is_some()
    );
    lab.until_condition("a", on::OWNER_UNIQUE, "True", "OneProcess")
        .await;

    // Only `renewTime` changes in the Lease. The pod's UID reveals the new term.
    pods.delete(
        "db-0",
        &DeleteParams {
            grace_period_seconds: Some(0),
            ..DeleteParams::default()
        },
    )
    .await
    .unwrap();
    lab.until_condition("a", on::OWNER_UNIQUE, "Unknown", "HolderGone")
        .await;
    pods.create(&PostParams::default(), &pod("2"))
        .await
        .unwrap();
    lease.renew().await;
    lab.until_active("a", 2, "db-0").await;

    // No operator runs while B holds the Lease.
    operator.crash().await;
    lease.put(Some("b"), Some(5), acquired_at(50)).await;
    lease.put(Some("db-0"), Some(6), acquired_at(60)).await;
    let _operator = lab.operator().await;
    lab.until_active("a", 3, "db-0").await;
}

/// A restarted operator whose first list is stale must not mint from it, but read the Lease directly.
#[tokio::test]
async fn a_restart_on_a_lagging_view_mints_nothing() {
    let lab = Lab::new().await;
    lab.declare("a", "CorrectnessCritical").await;
    let lease = lab.lease("a");
    let operator = lab.operator().await;
    lease.put(Some("a-1"), Some(3), acquired_at(0)).await;
    lab.until_active("a", 1, "a-1").await;
    let older = lab.plane.kubectl(
        &[
            "get",
            "--raw",
            &format!(
                "/apis/coordination.k8s.io/v1/namespaces/{}/leases",
                lab.namespace
            ),
        ],
        "",
    );
    lease.put(Some("b-1"), Some(4), acquired_at(9)).await;
    let before = lab.until_active("a", 2, "b-1").await;
    operator.crash().await;
    let (client, served) = with_stale_first_list(lab.operator_client().await, "/leases", older);
    let operator =
        lab.operator_with_client(client, &[&lab.namespace], lab.built_in_backends().await);
    // Positive control: the restarted operator handles a new lock after reading the existing ones.
    lab.declare("z", "EfficiencyOnly").await;
    lab.lease("z").put(Some("z"), Some(0), acquired_at(0)).await;
    lab.until_active("z", 1, "z").await;
    lease.renew().await;
    assert!(operator.reconciles_of(&lab, "a") > 0 && served.load(Ordering::Relaxed));
    let after = lab.locks().get("a").await.unwrap();
    assert_eq!(after.status, before.status, "the status is unchanged");
    assert_eq!(
        after.metadata.resource_version, before.metadata.resource_version,
        "nothing was written"
    );
}

/// Wraps a client so that its first list of a resource returns `older`. The flag records whether that
/// happened.
fn with_stale_first_list(
    inner: Client,
    resource: &'static str,
    older: String,
) -> (Client, Arc<AtomicBool>) {
    let served = Arc::new(AtomicBool::new(false));
    let was_served = Arc::clone(&served);
    let service = tower::service_fn(move |request: Request<Body>| {
        let uri = request.uri();
        let is_listing = uri.path().ends_with(resource)
            && !uri.query().unwrap_or_default().contains("watch=true");
        let older = (is_listing && !was_served.swap(true, Ordering::Relaxed))
            .then(|| Body::from(older.clone().into_bytes()));
        let inner = inner.clone();
        async move {
            match older {
                Some(older) => Ok(Response::new(older)),
                None => inner.send(request).await,
            }
        }
    });
    (Client::new(service, "default"), served)
}

/// Only the Lease's owner keeps an epoch, regardless of what other clients write to the status.
#[tokio::test]
async fn a_zombie_cannot_get_the_next_epoch() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    lab.lease("a").put(Some("b"), Some(1), acquired_at(0)).await;
    let lock = lab.until_active("a", 1, "b").await;
    // A former owner claims the current epoch. The API server refuses, because that epoch was granted to b.
    let claim = Patch::Merge(json!({"status": {"grant": {
        "epoch": 1,
        "holder": "zombie",
        "state": "Active",
        "since": "2026-12-01T00:00:00Z",
        "term": {"leaseUid": "x"},
    }}}));
    let refused = lab
        .locks()
        .patch_status("a", &PatchParams::default(), &claim)
        .await
        .unwrap_err()
        .to_string();
    assert!(
        refused.contains("an epoch is granted once, to one holder"),
        "{refused}"
    );
    // With permission to write the status, it grants itself the next epoch. The operator immediately mints a
    // higher one.
    let claim = Patch::Merge(json!({"status": {
        "epoch": 2,
        "grant": {
            "epoch": 2,
            "holder": "zombie",
            "state": "Active",
            "since": "2026-12-01T00:00:00Z",
            "term": {"leaseUid": lock.status.unwrap().grant.unwrap().term.lease_uid},
        },
    }}));
    lab.locks()
        .patch_status("a", &PatchParams::default(), &claim)
        .await
        .unwrap();
    lab.until_active("a", 3, "b").await;
}

/// The operator never decides that a Lease has expired, whatever its timestamps are.
#[tokio::test]
async fn no_time_in_a_lease_ends_a_term() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    let lease = lab.lease("a");
    lease.put(Some("a-1"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "a-1").await;
    for renewed in ["1970-01-01T00:00:00.000000Z", "2999-01-01T00:00:00.000000Z"] {
        let patch = Patch::Merge(json!({"spec": {"renewTime": renewed}}));
        lease
            .api
            .patch("a", &PatchParams::default(), &patch)
            .await
            .unwrap();
    }
    lease.put(Some("b-1"), Some(1), acquired_at(3_600)).await;
    lab.until_active("a", 2, "b-1").await;
}

/// No timestamp that the API server accepts blocks the next epoch. One that would make other clients wait is
/// reported.
#[tokio::test]
async fn every_time_that_the_api_server_takes_lets_the_next_owner_in() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    lab.lease("a")
        .put(Some("x-0"), Some(0), acquired_at(0))
        .await;
    lab.until_active("a", 1, "x-0").await;
    let times = [
        json!(null),
        json!("0001-01-01T00:00:00.000001Z"),
        json!("2026-05-04T03:02:01.999999+14:00"),
        json!("9999-12-31T23:59:59.999999Z"),
        json!("9999-12-31T23:59:59.000000-12:00"),
    ];
    for (turn, time) in (1..).zip(times) {
        let holder = format!("x-{turn}");
        let spec = json!({
            "holderIdentity": holder,
            "leaseTransitions": turn,
            "acquireTime": time,
            "renewTime": time,
        });
        // Use kubectl, because the typed client cannot parse all of these timestamps.
        lab.plane.kubectl(
            &[
                "patch",
                "lease",
                "a",
                "-n",
                &lab.namespace,
                "--type=merge",
                "-p",
                &json!({"spec": spec}).to_string(),
            ],
            "",
        );
        lab.until_active("a", turn + 1, &holder).await;
    }
    let note = lab.until_event("LeaseTimeToCome", "a").await;
    assert!(note.contains("9999-12-3") && note.contains("x-"), "{note}");
}

/// Two applications share a Lease. One replacing the other is normal; the first one's return is reported.
#[tokio::test]
async fn two_applications_alternating_on_a_lease_are_reported() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    for (turn, (holder, duration)) in
        (0..).zip([("importer", 30), ("exporter", 10), ("importer", 30)])
    {
        let spec = json!({
            "holderIdentity": holder,
            "leaseTransitions": turn,
            "acquireTime": acquired_at(turn.into()),
            "leaseDurationSeconds": duration,
        });
        lab.lease("a")
            .put_spec(Some(serde_json::from_value(spec).unwrap()))
            .await;
        lab.until_active("a", u64::try_from(turn).unwrap() + 1, holder)
            .await;
    }
    let note = lab.until_event("ProgramsTakeTurns", "a").await;
    assert!(note.contains("30 s") && note.contains("10 s"), "{note}");
}

/// A Lease name may be a single label of 253 characters.
#[tokio::test]
async fn a_lease_with_a_long_name_is_a_lock() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    let lease = "a".repeat(253);
    lab.declare_spec(
        "a",
        json!({"class": "CorrectnessCritical", "purpose": "p", "coordinator": {"lease": {"name": lease}}}),
    )
    .await;
    lab.lease(&lease)
        .put(Some("x"), Some(0), acquired_at(0))
        .await;
    let lock = lab.until_active("a", 1, "x").await;
    assert_eq!(
        lock.status.unwrap().reason.as_deref(),
        Some("NoBoundaryRegistered"),
        "the name is valid"
    );
}

/// Two clients repeatedly take the Lease from each other. Each observed takeover gets the next epoch.
#[tokio::test]
async fn alternating_holders_get_strictly_rising_epochs() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "EfficiencyOnly").await;
    let lease = lab.lease("a");
    for turn in 0..12 {
        let holder = ["a", "b"][turn as usize % 2];
        lease
            .put(Some(holder), Some(turn), acquired_at(turn.into()))
            .await;
        lab.until_active("a", u64::try_from(turn).unwrap() + 1, holder)
            .await;
    }
}

/// Locks that start together share one reservation write, and each gets its own first epoch.
#[tokio::test]
async fn locks_that_begin_together_each_have_their_reservation() {
    let lab = Lab::new().await;
    let names: Vec<_> = (0..24).map(|n| format!("a-{n}")).collect();
    let mut expected = BTreeMap::new();
    for name in &names {
        let lock = lab.declare(name, "EfficiencyOnly").await;
        lab.lease(name)
            .put(Some("x"), Some(0), acquired_at(0))
            .await;
        expected.insert(name.clone(), format!("1000 {}", lock.metadata.uid.unwrap()));
    }
    let _operator = lab.operator().await;
    for name in &names {
        lab.until_active(name, 1, "x").await;
    }
    let map = Api::<ConfigMap>::namespaced(lab.admin.clone(), &lab.namespace)
        .get("fencedlock-epochs")
        .await
        .unwrap();
    assert_eq!(map.data, Some(expected));
}

/// At the last epoch everything but minting still works.
#[tokio::test]
async fn exhausted_lock_is_reported_and_still_releases() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    let lock = lab.declare("a", "CorrectnessCritical").await;
    lab.until("a", "a first status", |s| s.verdict.is_some())
        .await;
    // Simulate an exhausted reservation. `spec.epochFloor` cannot do that, because the CRD limits it to 2^52.
    let uid = lock.metadata.uid.clone().unwrap();
    let map = serde_json::from_value(
        json!({"metadata": {"name": "fencedlock-epochs"}, "data": {"a": format!("9007199254740991 {uid}")}}),
    )
    .unwrap();
    let maps = Api::<ConfigMap>::namespaced(lab.admin.clone(), &lab.namespace);
    maps.create(&PostParams::default(), &map).await.unwrap();
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    let exhausted = lab
        .until_condition("a", on::EPOCH_ACTIVE, "False", "EpochExhausted")
        .await;
    assert!(
        exhausted.message.contains("another name"),
        "the next step: {}",
        exhausted.message
    );
    lease.release().await;
    lab.until_condition("a", on::EPOCH_ACTIVE, "False", "Released")
        .await;
}

/// A corrupt reservation stops minting instead of restarting at 1.
#[tokio::test]
async fn corrupt_reservation_stops_minting_until_repaired() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    let maps = Api::<ConfigMap>::namespaced(lab.admin.clone(), &lab.namespace);
    let map = serde_json::from_value(
        json!({"metadata": {"name": "fencedlock-epochs"}, "data": {"a": "lots"}}),
    )
    .unwrap();
    maps.create(&PostParams::default(), &map).await.unwrap();
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    let damaged = lab
        .until_condition("a", on::EPOCH_ACTIVE, "False", "ReservationUnreadable")
        .await;
    assert!(
        damaged.message.contains("fencedlock-epochs") && damaged.message.contains("lots"),
        "{}",
        damaged.message
    );
    maps.patch(
        "fencedlock-epochs",
        &PatchParams::default(),
        &Patch::Merge(json!({"data": {"a": "700 restored"}})),
    )
    .await
    .unwrap();
    // The operator retries without an event.
    lab.until_active("a", 701, "x").await;
}

const UID: &str = "00000000-0000-0000-0000-000000000000";

/// The newer of two locks on one Lease gets no grant until the older one is deleted.
#[tokio::test]
async fn older_of_two_locks_on_one_lease_wins() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    let spec = |class: &str| json!({"class": class, "purpose": "p", "coordinator": {"lease": {"name": "shared"}}});
    lab.declare_spec("a-first", spec("CorrectnessCritical"))
        .await;
    lab.declare_spec("b-second", spec("EfficiencyOnly")).await;
    lab.lease("shared")
        .put(Some("x"), Some(0), acquired_at(0))
        .await;
    lab.until_active("a-first", 1, "x").await;
    let second = lab
        .until("b-second", "Invalid", |s| {
            has_condition(s, on::EPOCH_ACTIVE, "False", "LeaseShared")
        })
        .await;
    let status = second.status.clone().unwrap();
    assert_eq!(
        (
            format!("{:?}", status.verdict.unwrap()),
            status.reason.unwrap()
        ),
        ("Invalid".into(), "LeaseShared".into())
    );
    assert!(
        condition(&second, on::COMPLIANT)
            .message
            .contains("a-first"),
        "it names the other lock"
    );
    lab.locks()
        .delete("a-first", &DeleteParams::default())
        .await
        .unwrap();
    let second: FencedLock = lab.until_active("b-second", 1, "x").await;
    assert_eq!(condition(&second, on::READY).status, "True");
}

mod extended {
    use super::*;

    /// The namespace has as many reservations as an older operator could store. Existing and new locks keep
    /// working, and that operator would repeat no epoch afterwards.
    #[tokio::test]
    async fn full_reservation_overflows_into_more_configmaps() {
        let lab = Lab::new().await;
        let maps = Api::<ConfigMap>::namespaced(lab.admin.clone(), &lab.namespace);
        let full = |names: usize| {
            let entry = |n| {
                (
                    format!("a-lock-of-ordinary-length-{n:05}"),
                    format!("1000 {}", UID),
                )
            };
            let mut data: BTreeMap<_, _> = (0..names).map(entry).collect();
            data.insert("old".into(), format!("1000 {}", UID));
            ConfigMap {
                data: Some(data),
                ..reserve::empty_config_map("fencedlock-epochs")
            }
        };
        maps.create(&PostParams::default(), &full(0)).await.unwrap();
        let mut taken = 0;
        let mut refused = 40_000;
        while taken + 1 < refused {
            let names = usize::midpoint(taken, refused);
            match maps
                .replace("fencedlock-epochs", &PostParams::default(), &full(names))
                .await
            {
                Ok(_) => taken = names,
                Err(_) => refused = names,
            }
        }
        assert!(taken > 10_000, "{taken} names");

        let operator = lab.operator().await;
        for (name, epoch) in [("new", 1), ("old", 1_001)] {
            lab.declare(name, "CorrectnessCritical").await;
            lab.lease(name)
                .put(Some("x"), Some(0), acquired_at(0))
                .await;
            lab.until_active(name, epoch, "x").await;
        }
        let mut first = maps.get("fencedlock-epochs").await.unwrap();
        assert_eq!(
            (first.immutable, first.data.as_ref().unwrap().len()),
            (Some(true), taken + 1),
            "nothing is lost"
        );
        first
            .data
            .as_mut()
            .unwrap()
            .insert("new".into(), format!("1000 {}", UID));
        let older = maps
            .replace("fencedlock-epochs", &PostParams::default(), &first)
            .await
            .unwrap_err()
            .to_string();
        assert!(
            older.contains("immutable"),
            "an older operator cannot reserve epochs: {older}"
        );

        lab.locks()
            .delete("new", &DeleteParams::default())
            .await
            .unwrap();
        lab.declare("new", "CorrectnessCritical").await;
        lab.until_active("new", 1_001, "x").await;

        // A warning comes early. Once the ConfigMap is full, only names that are new to it wait.
        let names_in_shard = |shard: &str| {
            (0..)
                .map(|n| format!("n-{n}"))
                .filter(|name| reserve::overflow_name(name) == shard)
                .take(2)
                .collect::<Vec<_>>()
        };
        let shard = reserve::overflow_name("new");
        let [early, late] = &names_in_shard(&shard)[..] else {
            panic!("two names")
        };
        let fill = async |percent: usize| {
            let filler = json!({"data": {"filler": "x".repeat((1 << 20) * percent / 100)}});
            maps.patch(&shard, &PatchParams::default(), &Patch::Merge(filler))
                .await
                .unwrap();
        };
        fill(80).await;
        lab.declare(early, "CorrectnessCritical").await;
        lab.lease(early)
            .put(Some("x"), Some(0), acquired_at(0))
            .await;
        lab.until_active(early, 1, "x").await;
        let note = lab.until_event("ReservationsFillUp", early).await;
        assert!(note.contains(&shard) && note.contains("80 %"), "{note}");
        let metrics = get(&operator, "/metrics").await.1;
        let used = metrics
            .lines()
            .find_map(|line| line.strip_prefix("fencedlock_reservations_used_ratio "))
            .unwrap();
        assert!(used.parse::<f64>().unwrap() > 0.8, "{used}");
        fill(99).await;
        let entry = format!("1000 {}", UID).repeat(400);
        maps.patch(
            &shard,
            &PatchParams::default(),
            &Patch::Merge(json!({"data": {"more": &entry[..10_400]}})),
        )
        .await
        .unwrap();
        lab.declare(late, "CorrectnessCritical").await;
        lab.lease(late)
            .put(Some("x"), Some(0), acquired_at(0))
            .await;
        let refused = lab
            .until_condition(late, on::EPOCH_ACTIVE, "False", "ReservationUnreadable")
            .await;
        assert!(
            refused.message.contains(&shard) && refused.message.contains("is full"),
            "{}",
            refused.message
        );
        lab.locks()
            .delete("new", &DeleteParams::default())
            .await
            .unwrap();
        lab.declare("new", "CorrectnessCritical").await;
        lab.until_active("new", 2_001, "x").await;
    }
}

//! The operator's leader election: one replica reconciles at a time, and a disconnected leader stops before
//! the next takes over. Correctness does not depend on it: `crash.rs` runs two replicas without an election.

use std::{sync::Arc, time::Duration};

use fencedlock::client::acquire::Timing;
use fencedlock_core::api::{BoundaryVerdict, FencedLock, Verdict};
use fencedlock_lab::{Lab, RunningOperator, lease::acquired_at};
use fencedlock_memory::{Behaviour, Bypass, MemoryBackends};
use fencedlock_operator::{Election, Scope, Settings};
use fencedlock_testkit::{TIMEOUT, eventually};
use futures::StreamExt;
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::MicroTime, jiff::Timestamp};
use kube::{
    ResourceExt,
    api::{Patch, PatchParams, PostParams, WatchEvent, WatchParams},
};
use serde_json::json;

use crate::{postgres::critical_lock, revoke::memory_boundary};

pub fn settings(lab: &Lab, identity: &str) -> Settings {
    let second = Duration::from_secs(1);
    Settings {
        scope: Scope::Namespaces(vec![lab.namespace.clone()]),
        election: Some(Election {
            namespace: lab.namespace.clone(),
            name: "fencedlock-operator".into(),
            identity: identity.into(),
            timing: Timing::new(3 * second, 2 * second, second / 4).unwrap(),
        }),
        ..Settings::default()
    }
}

async fn replica(lab: &Lab, identity: &str) -> RunningOperator {
    lab.operator_with_settings(
        lab.operator_client().await,
        settings(lab, identity),
        lab.built_in_backends().await,
    )
}

/// Waits until the election's Lease has this owner.
async fn until_leader(lab: &Lab, identity: &str) {
    let leases = lab.lease("fencedlock-operator").api;
    let is_leader = |lease: Option<&k8s_openapi::api::coordination::v1::Lease>| {
        lease
            .and_then(|l| l.spec.as_ref())
            .and_then(|s| s.holder_identity.as_deref())
            == Some(identity)
    };
    let waiting = kube::runtime::wait::await_condition(leases, "fencedlock-operator", is_leader);
    tokio::time::timeout(TIMEOUT, waiting)
        .await
        .expect("the replica becomes the leader")
        .unwrap();
}

#[tokio::test]
async fn one_replica_works_and_the_next_one_takes_over() {
    let lab = Lab::new().await;
    let first = replica(&lab, "one").await;
    until_leader(&lab, "one").await;
    let second = replica(&lab, "two").await;
    lab.declare("a", "CorrectnessCritical").await;
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    assert!(first.reconciles_of(&lab, "a") > 0);
    assert_eq!(
        second.reconciles_of(&lab, "a"),
        0,
        "the second replica is on standby"
    );

    // A graceful stop releases the Lease.
    first.stop().await;
    lease.put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until_active("a", 2, "y").await;
    until_leader(&lab, "two").await;

    // After a crash, the Lease expires.
    second.crash().await;
    let _third = replica(&lab, "three").await;
    lease.put(Some("z"), Some(2), acquired_at(2)).await;
    lab.until_active("a", 3, "z").await;
}

/// The leader's renewals get no response, and another replica takes over. After reconnecting, the former
/// leader stays on standby.
#[tokio::test]
async fn disconnected_leader_stops_working() {
    let lab = Lab::new().await;
    let (proxy, client) = lab
        .operator_client_behind_proxy(Some(Duration::from_secs(4)))
        .await;
    let first =
        lab.operator_with_settings(client, settings(&lab, "one"), lab.built_in_backends().await);
    until_leader(&lab, "one").await;
    let second = replica(&lab, "two").await;
    lab.declare("a", "CorrectnessCritical").await;
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    proxy.refuse(true);
    until_leader(&lab, "two").await;
    lease.put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until_active("a", 2, "y").await;
    assert!(second.reconciles_of(&lab, "a") > 0);
    proxy.refuse(false);
    let before = first.reconciles_of(&lab, "a");
    lease.put(Some("x"), Some(2), acquired_at(2)).await;
    lab.until_active("a", 3, "x").await;
    assert_eq!(
        first.reconciles_of(&lab, "a"),
        before,
        "the former leader stands by"
    );
}

/// A replica leads, stands by while another finds a bypass, and leads again. Its earlier proof must not clear
/// the finding.
#[tokio::test]
async fn reelected_leader_keeps_the_findings_of_other_replicas() {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    let db = backends.of(&lab.namespace, "db");
    let first = lab.operator_with_settings(
        lab.operator_client().await,
        settings(&lab, "one"),
        Arc::new(backends),
    );
    lab.declare_boundary("db", memory_boundary("db")).await;
    lab.declare_spec("a", critical_lock()).await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    lab.until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
        .await;

    // The test acts as the other replica.
    let set_leader = async |holder: Option<&str>, metric: &'static str| {
        let spec = json!({"spec": {
            "holderIdentity": holder,
            "leaseDurationSeconds": 3600,
            "renewTime": MicroTime(Timestamp::now()),
        }});
        lab.lease("fencedlock-operator")
            .api
            .patch(
                "fencedlock-operator",
                &PatchParams::default(),
                &Patch::Merge(spec),
            )
            .await
            .unwrap();
        crate::serving::until(&first, "/metrics", |_, text| text.contains(metric)).await;
    };
    set_leader(Some("other"), "fencedlock_leader 0").await;
    db.bypass(vec![Bypass {
        by_writer: true,
        text: "writer role \"app\" owns table t".into(),
    }]);
    let mut boundary = lab.boundaries().get("db").await.unwrap();
    let status = boundary.status.as_mut().unwrap();
    (status.proof, status.verdict, status.reason) = (
        None,
        Some(BoundaryVerdict::Violated),
        Some("BypassFound".into()),
    );
    lab.boundaries()
        .replace_status("db", &PostParams::default(), &boundary)
        .await
        .unwrap();
    let mut lock = lab.locks().get("a").await.unwrap();
    lock.status.as_mut().unwrap().verdict = Some(Verdict::Violated);
    let lock = lab
        .locks()
        .replace_status("a", &PostParams::default(), &lock)
        .await
        .unwrap();

    let only = WatchParams::default().fields("metadata.name=a");
    let mut changes = lab
        .locks()
        .watch(&only, &lock.resource_version().unwrap())
        .await
        .unwrap()
        .boxed();
    // Slow down the proof, so that the lock is evaluated first.
    db.behave(Behaviour::Slow);
    let before = first.reconciles_of(&lab, "a");
    set_leader(None, "fencedlock_leader 1").await;
    eventually("a reconcile of the lock", async || {
        first.reconciles_of(&lab, "a") > before
    })
    .await;
    lab.until_idle(&first, "a").await;
    db.behave(Behaviour::Honest);
    let last = json!({"metadata": {"annotations": {"last": "true"}}});
    lab.locks()
        .patch("a", &PatchParams::default(), &Patch::Merge(last))
        .await
        .unwrap();
    loop {
        let Some(Ok(WatchEvent::Modified(lock))) = changes.next().await else {
            panic!("the watch ended")
        };
        let lock: FencedLock = lock;
        assert_eq!(
            lock.status.as_ref().unwrap().verdict,
            Some(Verdict::Violated),
            "{:#?}",
            lock.status
        );
        if lock.annotations().contains_key("last") {
            break;
        }
    }
}

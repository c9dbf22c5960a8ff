//! An account that several workloads use.

use std::time::Duration;

use fencedlock_core::api::Verdict;
use fencedlock_lab::{
    lease::acquired_at,
    service_account::{Fixture, LOCK, Replica},
};
use kube::api::Patch;
use serde_json::json;

/// A pod of one revision of a Deployment.
async fn pod_of_deployment(fixture: &Fixture, deployment: &str, hash: &str) -> Replica {
    let replica_set = format!("{deployment}-{hash}");
    let pod = fixture.pod(&format!("{replica_set}-x")).await;
    let owner =
        json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": replica_set, "uid": hash});
    let patch =
        json!({"metadata": {"labels": {"pod-template-hash": hash}, "ownerReferences": [owner]}});
    fixture
        .pods()
        .patch(&pod.name, &Default::default(), &Patch::Merge(patch))
        .await
        .unwrap();
    pod
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn enforcing_waits_for_a_single_workload_and_a_later_one_is_only_reported() {
        let fixture = Fixture::new().await;
        let lab = &fixture.lab;
        let leader = pod_of_deployment(&fixture, "autoscaler", "a1").await;
        let next_revision = pod_of_deployment(&fixture, "autoscaler", "a2").await;
        let neighbour = pod_of_deployment(&fixture, "webhook", "b1").await;
        lab.lease(LOCK)
            .put(Some(&leader.name), Some(0), acquired_at(0))
            .await;
        fixture.declare("Enforce", json!({})).await;
        let _operator = fixture.operator(Duration::ZERO).await;
        lab.until_condition(LOCK, "EpochActive", "False", "AccountShared")
            .await;
        let status = lab.fencedlock(&["status", LOCK]);
        assert!(
            status.contains("(Deployment autoscaler, Deployment webhook)"),
            "{status}"
        );
        assert!(fixture.write(&neighbour).await && fixture.write(&next_revision).await);

        fixture.force_delete(&neighbour).await;
        lab.until(LOCK, "Enforced", |status| {
            status.verdict == Some(Verdict::Enforced)
        })
        .await;
        assert!(fixture.write(&leader).await && !fixture.write(&next_revision).await);

        let latecomer = pod_of_deployment(&fixture, "controller", "c1").await;
        lab.until(LOCK, "AccountShared", |status| {
            status.reason.as_deref() == Some("AccountShared")
        })
        .await;
        assert!(fixture.write(&leader).await && !fixture.write(&latecomer).await);
        lab.lease(LOCK)
            .put(Some(&next_revision.name), Some(1), acquired_at(1))
            .await;
        fixture.until_admitted(&next_revision).await;
        assert!(!fixture.write(&leader).await);
    }

    #[tokio::test]
    async fn a_pod_of_another_account_is_not_taken_for_one_with_a_shorter_name() {
        let fixture = Fixture::new().await;
        let lab = &fixture.lab;
        let own = fixture.pod("web").await;
        fixture.create_account("neighbour");
        fixture.pod_of("neighbour", "web-1").await;
        lab.lease(LOCK)
            .put(Some("web-1-leader"), Some(0), acquired_at(0))
            .await;
        fixture.declare("Enforce", json!({})).await;
        let _operator = fixture.operator(Duration::ZERO).await;
        lab.until_condition(LOCK, "EpochActive", "False", "HolderPodUnknown")
            .await;

        // The neighbour's Lease is no second election of the account, and a suffix that names no pod still counts.
        lab.lease("neighbour")
            .put(Some("web-1"), Some(0), acquired_at(0))
            .await;
        lab.lease(LOCK)
            .put(Some("web-2-leader"), Some(1), acquired_at(1))
            .await;
        lab.until(LOCK, "Enforced", |status| {
            status.verdict == Some(Verdict::Enforced)
        })
        .await;
        assert!(fixture.write(&own).await);
    }
}

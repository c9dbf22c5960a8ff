//! Closing, draining, opening and releasing a fence, with the backend called directly.

use std::time::Duration;

use fencedlock_core::{
    api::{Reason, WriteBoundary},
    epoch::Epoch,
};
use fencedlock_lab::{
    requests::JSON,
    service_account::{BOUNDARY, ENDLESS, Fixture, LOCK, activate, is_refused, until_draining},
};
use fencedlock_registry::BuiltInBackends;
use fencedlock_store::{Activation, Backends, ExamineRequest, Handover, Owner};
use fencedlock_test_servers::BackendExt;
use k8s_openapi::jiff::Timestamp;
use kube::{Client, api::Patch, client::Body};
use serde_json::json;

use super::webhook::{Webhook, held_config_map};

/// A collection delete has no 34 s deadline, so the drain relies on each item being admitted separately.
#[tokio::test]
async fn closing_the_fence_stops_a_running_collection_delete() {
    let fixture = Fixture::new().await;
    let (_, stalled) = fixture.after_takeover(json!({})).await;
    let sender = stalled.requester();
    let path = fixture.config_maps_path();
    for object in [
        held_config_map("first"),
        json!({"metadata": {"name": "second"}}),
    ] {
        assert_eq!(sender.send("POST", &path, JSON, &object).await.status, 201);
    }
    let next = fixture.pod("next").await;
    let backend = fixture.backend(ENDLESS).await;
    let mut webhook = Webhook::install(&fixture.lab, "Validating").await;
    let takeover = async {
        let review = webhook.next_review().await;
        until_draining(&*backend, &next.owner(3)).await;
        review.allow().await;
    };
    let no_body = json!(null);
    let (reply, ()) = tokio::join!(sender.send("DELETE", &path, JSON, &no_body), takeover);
    assert!(is_refused(&reply), "{reply:?}");
    for (name, status) in [("first", 404), ("second", 200)] {
        assert_eq!(
            sender
                .send("GET", &format!("{path}/{name}"), JSON, &no_body)
                .await
                .status,
            status
        );
    }
}

#[tokio::test]
async fn a_stalled_operator_cannot_lower_the_fence() {
    let fixture = Fixture::new().await;
    let (former, owner) = fixture.after_takeover(json!({})).await;
    let stalled = fixture.backend(Duration::ZERO).await;
    for epoch in [1, 2] {
        let result = stalled.activate_now(&former.owner(epoch)).await;
        assert!(
            matches!(result, Ok(Activation::Superseded(_))),
            "{result:?}"
        );
    }
    assert!(fixture.write(&owner).await && !fixture.write(&former).await);

    // Without the Role, the lock's epoch stops it.
    let status = Patch::Merge(json!({"status": {"epoch": 2}}));
    fixture
        .lab
        .locks()
        .patch_status(LOCK, &Default::default(), &status)
        .await
        .unwrap();
    fixture
        .roles()
        .delete(&fixture.role_name(), &Default::default())
        .await
        .unwrap();
    assert!(
        stalled
            .activate_now(&former.owner(1))
            .await
            .unwrap_err()
            .to_string()
            .contains("no longer")
    );

    // Defect: there is no epoch to compare with.
    fixture
        .lab
        .locks()
        .delete(LOCK, &Default::default())
        .await
        .unwrap();
    activate(&*stalled, &former.owner(1)).await;
    assert!(!fixture.write(&owner).await);
}

#[tokio::test]
async fn a_released_fence_keeps_its_epoch_and_stays_open() {
    let fixture = Fixture::new().await;
    let (former, owner) = fixture.after_takeover(json!({})).await;
    let stalled = fixture.backend(Duration::ZERO).await;
    assert_eq!(fixture.backends(ENDLESS).release_orphans().await, Ok(1));
    fixture.install(str::to_owned);
    assert!(
        !fixture.write(&former).await,
        "applying the chart again keeps the fence"
    );

    fixture
        .lab
        .boundaries()
        .delete(BOUNDARY, &Default::default())
        .await
        .unwrap();
    assert_eq!(fixture.backends(ENDLESS).release_orphans().await, Ok(0));
    fixture.until_admitted(&former).await;
    assert!(
        stalled
            .activate_now(&owner.owner(3))
            .await
            .unwrap_err()
            .to_string()
            .contains("deleted")
    );
    assert_eq!(
        stalled.observe().await.unwrap().fence.unwrap().epoch.get(),
        2
    );
}

/// An API server responds like this for a version of a CRD that it does not serve.
#[tokio::test]
async fn a_boundary_that_is_not_served_is_not_taken_for_deleted() {
    let fixture = Fixture::new().await;
    let (former, _) = fixture.after_takeover(json!({})).await;
    let inner = fixture.operator_pod.client.clone();
    let service = tower::service_fn(move |mut request: http::Request<Body>| {
        let inner = inner.clone();
        let uri = request
            .uri()
            .to_string()
            .replace("fencedlock.dev/v1alpha1", "fencedlock.dev/v0");
        *request.uri_mut() = uri.parse().unwrap();
        async move { inner.send(request).await }
    });
    let error = BuiltInBackends::new(Client::new(service, "default"))
        .release_orphans()
        .await
        .unwrap_err();
    assert!(error.to_string().contains("does not serve"), "{error}");
    assert_eq!(fixture.backends(ENDLESS).release_orphans().await, Ok(1));
    assert!(!fixture.write(&former).await);
}

#[tokio::test]
async fn mode_observe_opens_a_fence_without_an_owner() {
    let fixture = Fixture::new().await;
    let (_, revoked) = fixture.after_takeover(json!({})).await;
    let stalled = fixture.backend(Duration::ZERO).await;
    activate(&*stalled, &Owner::nobody(Epoch::new(3).unwrap())).await;
    assert!(!fixture.write(&revoked).await);
    fixture
        .lab
        .patch_boundary(BOUNDARY, json!({"mode": "Observe"}))
        .await;
    fixture
        .backend(ENDLESS)
        .await
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap();
    fixture.until_admitted(&revoked).await;
    assert!(
        stalled
            .activate_now(&revoked.owner(4))
            .await
            .unwrap_err()
            .to_string()
            .contains("changed")
    );
}

#[tokio::test]
async fn former_owners_are_refused_until_they_restart() {
    let fixture = Fixture::new().await;
    let started = json!({"running": {"startedAt": Timestamp::now()}});
    let (former, owner) = fixture
        .after_takeover(json!({"refuse": "FormerOwners", "inFlight": "FullDrain"}))
        .await;
    fixture.report_status(&former, "Running", started).await;
    let next = fixture.pod("next").await;
    let backend = fixture.backend(ENDLESS).await;
    until_draining(&*backend, &next.owner(3)).await;
    backend
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap();
    assert!(
        fixture.write(&next).await,
        "a new pod does not wait for the drain"
    );
    assert!(!fixture.write(&former).await);

    // The API server truncates the time to whole seconds.
    let restarted = json!({"running": {"startedAt": Timestamp::now() + Duration::from_secs(1)}});
    fixture.report_status(&former, "Running", restarted).await;
    backend
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap();
    fixture.until_admitted(&former).await;
    assert!(!fixture.write(&owner).await);
}

#[tokio::test]
async fn enforcing_does_not_begin_where_it_would_stop_the_controller() {
    let fixture = Fixture::new().await;
    let boundary = fixture.declare("Enforce", json!({})).await;
    let reason = async |boundary: &WriteBoundary, owner: &Owner| match fixture
        .backends(ENDLESS)
        .reader(boundary)
        .unwrap()
        .activate(owner, true)
        .await
    {
        Ok(Handover::HeldBack(reason, _)) => reason,
        other => panic!("{other:?}"),
    };
    let owner = fixture.pod("first").await.owner(1);
    let mut other_lock = boundary.clone();
    other_lock.spec.lock_ref.name = "other".to_owned();
    assert_eq!(reason(&other_lock, &owner).await, Reason::NotEnrolled);
    assert_eq!(
        reason(
            &boundary,
            &Owner {
                pod_uid: None,
                ..owner.clone()
            }
        )
        .await,
        Reason::HolderPodUnknown
    );
    assert_eq!(
        reason(&boundary, &fixture.operator_pod.owner(1)).await,
        Reason::HolderPodUnknown
    );

    let mut pod = fixture.pods().get("first").await.unwrap();
    pod.metadata = serde_json::from_value(json!({"name": "tokenless"})).unwrap();
    pod.spec.as_mut().unwrap().volumes = None;
    let pod_uid = fixture
        .pods()
        .create(&Default::default(), &pod)
        .await
        .unwrap()
        .metadata
        .uid;
    assert_eq!(
        reason(
            &boundary,
            &Owner {
                pod_uid,
                ..owner.clone()
            }
        )
        .await,
        Reason::TokenNotBound
    );

    fixture
        .lab
        .lease(LOCK)
        .put(Some("first_1"), None, None)
        .await;
    fixture
        .lab
        .lease("sidecar")
        .put(Some("first-external-resizer"), None, None)
        .await;
    assert_eq!(reason(&boundary, &owner).await, Reason::AccountShared);
    assert_eq!(
        fixture.roles().get_opt(&fixture.role_name()).await.unwrap(),
        None
    );

    fixture.lab.lease("sidecar").delete().await;
    activate(&*fixture.backend(ENDLESS).await, &owner).await;
    let duplicate = fixture
        .lab
        .declare_boundary("duplicate", json!(boundary.spec))
        .await;
    assert_eq!(reason(&duplicate, &owner).await, Reason::TargetShared);
}

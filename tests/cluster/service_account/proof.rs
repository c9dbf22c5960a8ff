//! Proofs of an intact guard, and of guards with defects.

use std::time::Duration;

use fencedlock_core::api::Reason;
use fencedlock_lab::service_account::{ENDLESS, Fixture, activate};
use fencedlock_store::{
    Backend, ExamineRequest, Handover,
    proof::{Outcome, Probe, ProbeFailure, conclude},
};
use fencedlock_test_servers::{BackendExt, FindingsExt};
use fencedlock_testkit::eventually;
use k8s_openapi::jiff::Timestamp;
use serde_json::json;

use super::webhook::HeldWrite;

async fn until_proven(backend: &dyn Backend) {
    eventually("a proof", async || {
        let examination = backend
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap();
        conclude(&examination, None, Some(1), Timestamp::now())
            .1
            .ok_or(examination)
    })
    .await;
}

async fn alteration(backend: &dyn Backend) -> String {
    let request = ExamineRequest {
        is_known: true,
        ..ExamineRequest::default()
    };
    backend
        .examine_now(&request)
        .await
        .unwrap()
        .guard_altered()
        .unwrap()
}

/// Checks that the fence has recorded the need for a drain, and that a proof follows that.
async fn assert_proof_needs_a_drain(fixture: &Fixture) {
    let is_unsettled = async || {
        let role = fixture.roles().get(&fixture.role_name()).await.unwrap();
        !role.metadata.annotations.unwrap()["fencedlock.dev/fence"].contains(r#""unsettled":null"#)
    };

    assert!(is_unsettled().await);
    until_proven(&*fixture.backend(ENDLESS).await).await;
    assert!(!is_unsettled().await);
}

#[tokio::test]
async fn the_first_proof_waits_for_a_drain_and_later_ones_write_nothing() {
    let fixture = Fixture::new().await;
    let (_, owner) = fixture.after_takeover(json!({})).await;
    let backend = fixture.backend(ENDLESS).await;

    let in_flight = HeldWrite::start(&fixture, &owner).await;
    eventually("the proof to wait", async || {
        let report = backend.report(&ExamineRequest::default()).await.unwrap();
        if report.voids_proof && report.unproven_reason() == Some(Reason::Draining) {
            Ok(())
        } else {
            Err(report)
        }
    })
    .await;
    in_flight.finish().await;
    assert_proof_needs_a_drain(&fixture).await;

    let roles = fixture
        .roles()
        .list(&Default::default())
        .await
        .unwrap()
        .items;
    until_proven(&*fixture.backend(ENDLESS).await).await;
    assert_eq!(
        fixture
            .roles()
            .list(&Default::default())
            .await
            .unwrap()
            .items,
        roles
    );
}

/// The Role and the policy are intact, so only a probe can detect this.
#[tokio::test]
async fn a_probe_detects_another_role_that_admits_every_pod() {
    let fixture = Fixture::new().await;
    let (former, _) = fixture.after_takeover(json!({})).await;
    let namespace = &fixture.lab.namespace;
    let role = format!("--role=fencedlock-writers.{namespace}");
    let group = format!("--group=system:serviceaccounts:{namespace}");
    fixture.lab.plane.kubectl(
        &[
            "create",
            "rolebinding",
            "too-wide",
            "-n",
            namespace,
            &role,
            &group,
        ],
        "",
    );
    fixture.until_admitted(&former).await;
    let examination = fixture
        .backend(Duration::ZERO)
        .await
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap();
    let outcome = examination
        .answers
        .as_ref()
        .and_then(|results| results.of(Probe::MissingClaimRefused));
    assert!(
        matches!(outcome, Some(Outcome::Failed(ProbeFailure::Accepted, _))),
        "{examination:?}"
    );
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn an_altered_guard_is_reported_and_drains_again_after_its_repair() {
        let fixture = Fixture::new().await;
        let (former, owner) = fixture.after_takeover(json!({})).await;
        let backend = fixture.backend(Duration::ZERO).await;
        until_proven(&*backend).await;

        // To RBAC, an empty list means all names.
        fixture.overwrite_fence(&[]).await;
        fixture.until_admitted(&former).await;
        assert!(alteration(&*backend).await.contains("was changed"));
        assert!(matches!(
            backend.activate(&owner.owner(2), false).await,
            Ok(Handover::WithdrawContract(_))
        ));
        assert_proof_needs_a_drain(&fixture).await;

        fixture
            .roles()
            .delete(&fixture.role_name(), &Default::default())
            .await
            .unwrap();
        assert!(alteration(&*backend).await.contains("is missing"));
        activate(&*backend, &owner.owner(2)).await;
        assert_proof_needs_a_drain(&fixture).await;

        // No probe detects this defect.
        fixture.install_defect(r"\*/\*", "*");
        assert!(alteration(&*backend).await.contains("resourceRules"));
        fixture.install(str::to_owned);
        assert_proof_needs_a_drain(&fixture).await;
        assert!(!fixture.write(&former).await);
    }
}

//! The operator with a ServiceAccount boundary: grants, verdicts and the opening of the guard.

use std::{fmt::Debug, sync::Arc, time::Duration};

use fencedlock_core::api::{Contract, FencedLock, LimitName, OwnerGrant, Verdict, WriteBoundary};
use fencedlock_kubernetes::objects::ApiServers;
use fencedlock_lab::{
    Lab, RunningOperator, condition, is_active,
    lease::acquired_at,
    service_account::{ACCOUNT, BOUNDARY, ENDLESS, Fixture, LOCK, Replica},
};
use fencedlock_operator::{Scope, Settings};
use fencedlock_store::Change;
use fencedlock_test_servers::BackendExt;
use fencedlock_testkit::{eventually, proxy::Proxy};
use futures::{StreamExt, TryStreamExt};
use k8s_openapi::{api::events::v1::Event, jiff::Timestamp};
use kube::{
    Api, Resource, ResourceExt,
    api::{Patch, WatchEvent},
};
use serde::de::DeserializeOwned;
use serde_json::json;

use super::webhook::HeldWrite;

async fn acquire(lab: &Lab, holder: &str, term: i32) {
    lab.lease(LOCK)
        .put(Some(holder), Some(term), acquired_at(term.into()))
        .await;
}

async fn until_reason(lab: &Lab, reason: &str) -> FencedLock {
    lab.until(LOCK, reason, |status| {
        status.reason.as_deref() == Some(reason)
    })
    .await
}

async fn until_enforced(lab: &Lab) -> FencedLock {
    until_reason(lab, "AllBoundariesProven").await
}

/// Declares an enforcing boundary, and waits until it is proven. Returns the owner and a standby.
async fn enforce(fixture: &Fixture) -> (Replica, Replica) {
    let owner = fixture.pod("a").await;
    let standby = fixture.pod("b").await;
    acquire(&fixture.lab, "a", 0).await;
    fixture.declare("Enforce", json!({})).await;
    fixture.lab.until_active(LOCK, 1, "a").await;
    until_enforced(&fixture.lab).await;
    assert!(fixture.write(&owner).await && !fixture.write(&standby).await);
    (owner, standby)
}

fn start_operator(fixture: &Fixture, namespace: &str, servers: ApiServers) -> RunningOperator {
    let settings = Settings {
        scope: Scope::Namespaces(vec![namespace.to_owned()]),
        ..Settings::default()
    };
    let backends = Arc::new(fixture.backends(Duration::ZERO).with_servers(servers));
    fixture
        .lab
        .operator_with_settings(fixture.operator_pod.client.clone(), settings, backends)
}

fn version(object: &impl Resource) -> u64 {
    object.resource_version().unwrap().parse().unwrap()
}

/// Every stored version after `start` of the only object of its kind, up to the current one.
async fn history<K: Resource + Clone + Debug + DeserializeOwned + Send + 'static>(
    api: Api<K>,
    start: &K,
) -> Vec<K> {
    let current = version(&api.get(&start.name_any()).await.unwrap());
    let mut events = api
        .watch(&Default::default(), &version(start).to_string())
        .await
        .unwrap()
        .boxed();
    let mut versions = Vec::new();
    while version(versions.last().unwrap_or(start)) < current {
        if let WatchEvent::Modified(object) = events.try_next().await.unwrap().unwrap() {
            versions.push(object);
        }
    }
    versions
}

fn verdict(lock: &FencedLock) -> Option<Verdict> {
    lock.status.as_ref()?.verdict
}

#[tokio::test]
async fn a_draining_grant_is_shown_without_a_warning_and_the_lock_stays_enforced() {
    let fixture = Fixture::new().await;
    let lab = &fixture.lab;
    let first = fixture.operator(Duration::ZERO).await;
    let (former, next) = enforce(&fixture).await;
    first.stop().await;
    let start = lab.locks().get(LOCK).await.unwrap();
    let started = Timestamp::now();

    let _operator = fixture.operator(ENDLESS).await;
    let in_flight = HeldWrite::start(&fixture, &former).await;
    acquire(lab, "b", 1).await;
    lab.until_condition(LOCK, "EpochActive", "False", "Draining")
        .await;
    let owner = lab
        .locks()
        .get(LOCK)
        .await
        .unwrap()
        .status
        .unwrap()
        .owner
        .unwrap();
    assert_eq!(
        (owner.grant, owner.waits_for.as_deref()),
        (OwnerGrant::Draining, Some(BOUNDARY))
    );
    assert!(!fixture.write(&former).await && !fixture.write(&next).await);

    in_flight.finish().await;
    lab.until_active(LOCK, 2, "b").await;
    assert!(fixture.write(&next).await && !fixture.write(&former).await);
    for lock in history(lab.locks(), &start).await {
        assert_eq!(
            verdict(&lock),
            Some(Verdict::Enforced),
            "{:#?}",
            lock.status
        );
    }
    let api = Api::<Event>::namespaced(lab.admin.clone(), &lab.namespace);
    let events = eventually("the Event of the activation", async || {
        let mut events = api.list(&Default::default()).await.unwrap().items;
        events.retain(|event| {
            event
                .event_time
                .as_ref()
                .is_some_and(|time| time.0 > started)
        });
        events
            .iter()
            .any(|event| event.reason.as_deref() == Some("EpochActivated"))
            .then_some(events)
    })
    .await;
    assert!(
        events
            .iter()
            .all(|event| event.type_.as_deref() == Some("Normal")),
        "{events:#?}"
    );
}

/// Two equal polls do not show that nothing happened: a Role can be created, proven and deleted between them.
#[tokio::test]
async fn a_missing_role_is_reported_at_every_poll() {
    let fixture = Fixture::new().await;
    fixture.declare("Enforce", json!({})).await;
    let (sender, changes) = tokio::sync::mpsc::unbounded_channel();
    let backend = fixture.backend(Duration::ZERO).await;
    let monitor = tokio::spawn(
        backend
            .follow_changes(Arc::new(move |change| {
                if change == Change::Guard {
                    sender.send(()).unwrap();
                }
            }))
            .unwrap(),
    );
    eventually("repeated reports", async || changes.len() >= 3).await;
    monitor.abort();
}

/// The proof interval is longer than the test's timeout, so only the guard's monitor can find the change.
#[tokio::test]
async fn a_missing_role_voids_the_proof_and_is_restored() {
    let fixture = Fixture::new().await;
    let lab = &fixture.lab;
    let _operator = fixture.operator(Duration::ZERO).await;
    let (owner, standby) = enforce(&fixture).await;
    let start = lab.locks().get(LOCK).await.unwrap();

    fixture
        .roles()
        .delete(&fixture.role_name(), &Default::default())
        .await
        .unwrap();
    eventually("the lock to be Violated", async || {
        history(lab.locks(), &start)
            .await
            .iter()
            .any(|lock| verdict(lock) == Some(Verdict::Violated))
    })
    .await;
    let restored = until_enforced(lab).await;
    assert!(is_active(&restored.status.unwrap(), 1, "a"));
    assert!(fixture.write(&owner).await && !fixture.write(&standby).await);
}

#[tokio::test]
async fn enforce_waits_for_enrolment_an_identified_owner_and_a_single_lease() {
    let fixture = Fixture::new().await;
    let lab = &fixture.lab;
    let standby = fixture.pod("b").await;
    fixture.pod("a").await;
    lab.plane.kubectl(
        &[
            "delete",
            "rolebinding",
            &fixture.role_name(),
            "--namespace",
            &lab.namespace,
        ],
        "",
    );
    acquire(lab, "a", 0).await;
    fixture.declare("Enforce", json!({})).await;
    let _operator = fixture.operator(Duration::ZERO).await;
    until_reason(lab, "NotEnrolled").await;

    acquire(lab, "node-7", 1).await;
    lab.until_condition(LOCK, "EpochActive", "False", "HolderPodUnknown")
        .await;
    fixture.install(str::to_owned);
    assert!(fixture.write(&standby).await);

    lab.lease("other")
        .put(Some("b"), Some(0), acquired_at(0))
        .await;
    fixture.pod("c").await;
    acquire(lab, "c", 2).await;
    lab.until_condition(LOCK, "EpochActive", "False", "AccountShared")
        .await;
    until_reason(lab, "AccountShared").await;
    assert!(fixture.write(&standby).await);

    lab.lease("other").delete().await;
    until_enforced(lab).await;
    assert!(!fixture.write(&standby).await);
}

#[tokio::test]
async fn a_controller_with_external_effects_is_never_enforced() {
    let fixture = Fixture::new().await;
    let lab = &fixture.lab;
    fixture.pod("a").await;
    let image = "quay.io/jetstack/cert-manager-controller:v1.17.1";
    let patch =
        Patch::Strategic(json!({"spec": {"containers": [{"name": "app", "image": image}]}}));
    fixture
        .pods()
        .patch("a", &Default::default(), &patch)
        .await
        .unwrap();
    acquire(lab, "a", 0).await;
    fixture.declare("Enforce", json!({})).await;
    let start = lab.locks().get(LOCK).await.unwrap();
    let operator = fixture.operator(Duration::ZERO).await;
    let message = condition(&until_reason(lab, "LimitNotAccepted").await, "Compliant").message;
    assert!(
        message.contains("ExternalEffectsNotFenced") && message.contains("ACME"),
        "{message}"
    );

    let acceptance = |limit| {
        json!({
            "covers": [limit],
            "acceptedBy": "platform",
            "reason": "a test",
            "compensation": "orders are repeatable",
            "expires": (Timestamp::now() + Duration::from_hours(24)).to_string(),
        })
    };
    let external = json!({
        "lockRef": {"name": LOCK},
        "type": "External",
        "external": {"receiver": "ACME"},
        "riskAcceptance": acceptance(LimitName::CannotEnforce),
    });
    lab.declare_boundary("acme", external).await;
    until_reason(lab, "RiskAccepted").await;
    eventually("the limit to be lifted", async || {
        lab.boundaries()
            .get(BOUNDARY)
            .await
            .unwrap()
            .status
            .unwrap()
            .limits
            .is_empty()
    })
    .await;

    // The next operator knows the effects only from the status until it has tested the boundary.
    operator.stop().await;
    lab.boundaries()
        .delete("acme", &Default::default())
        .await
        .unwrap();
    let _operator = fixture.operator(Duration::ZERO).await;
    until_reason(lab, "LimitNotAccepted").await;
    lab.patch_boundary(
        BOUNDARY,
        json!({"riskAcceptance": acceptance(LimitName::ExternalEffectsNotFenced)}),
    )
    .await;
    until_reason(lab, "RiskAccepted").await;
    assert!(
        history(lab.locks(), &start)
            .await
            .iter()
            .all(|lock| verdict(lock) != Some(Verdict::Enforced))
    );
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn deleting_the_boundary_opens_the_guard_even_if_no_operator_sees_the_deletion() {
        let fixture = Fixture::new().await;
        let lab = &fixture.lab;
        let operator = fixture.operator(Duration::ZERO).await;
        let (_, standby) = enforce(&fixture).await;
        let spec = json!(lab.boundaries().get(BOUNDARY).await.unwrap().spec);
        lab.boundaries()
            .delete(BOUNDARY, &Default::default())
            .await
            .unwrap();
        fixture.until_admitted(&standby).await;
        until_reason(lab, "BoundaryMissing").await;

        lab.declare_boundary(BOUNDARY, spec).await;
        until_enforced(lab).await;
        operator.stop().await;
        lab.boundaries()
            .delete(BOUNDARY, &Default::default())
            .await
            .unwrap();
        assert!(!fixture.write(&standby).await);
        let _operator = fixture.operator(Duration::ZERO).await;
        fixture.until_admitted(&standby).await;
        let rules = fixture
            .roles()
            .get(&fixture.role_name())
            .await
            .unwrap()
            .rules
            .unwrap();
        assert!(
            rules[0]
                .resource_names
                .iter()
                .flatten()
                .any(|name| name == "epoch:1"),
            "{rules:?}"
        );
    }

    /// As with cert-manager, the identity has a suffix and the Lease is in another namespace than the pods.
    #[tokio::test]
    async fn a_suffixed_holder_in_another_namespace_is_fenced_in_the_middle_of_its_term() {
        let fixture = Fixture::new().await;
        let pods = &fixture.lab.namespace;
        let namespace = format!("{pods}-election");
        let lab = &Lab {
            plane: fixture.lab.plane,
            namespace: namespace.clone(),
            admin: fixture.lab.admin.clone(),
        };
        lab.create_namespace(&namespace).await;
        let values = format!(
            "namespaces={{{pods},{namespace}}},guard.writers[0].serviceAccount={pods}/{ACCOUNT},\
             guard.writers[0].lock={namespace}/{LOCK}"
        );
        fixture
            .lab
            .apply_templates("fencedlock", &["rbac", "writers"], &["--set", &values]);
        let short = fixture.pod("cm").await;
        let long = fixture.pod("cm-x").await;
        let _operator = start_operator(&fixture, &namespace, ApiServers::Configured);
        let holder =
            |replica: &Replica| format!("{}-external-cert-manager-controller", replica.name);
        acquire(lab, &holder(&long), 0).await;
        let lock = json!({
            "class": "CorrectnessCritical",
            "purpose": "a test",
            "coordinator": {"lease": {"name": LOCK, "podNamespace": pods}},
            "writeBoundaries": [BOUNDARY],
        });
        lab.declare_spec(LOCK, lock).await;
        lab.until_active(LOCK, 1, &holder(&long)).await;

        let boundary = json!({
            "lockRef": {"name": LOCK},
            "type": "ServiceAccount",
            "mode": "Enforce",
            "serviceAccount": {"name": ACCOUNT},
        });
        lab.declare_boundary(BOUNDARY, boundary).await;
        until_enforced(lab).await;
        assert!(fixture.write(&long).await && !fixture.write(&short).await);

        // The remaining pod's name is also a prefix of the identity, but it must not inherit the term.
        fixture.force_delete(&long).await;
        let gone = until_reason(lab, "HolderGone").await;
        assert!(
            is_active(&gone.status.unwrap(), 1, &holder(&long)) && !fixture.write(&short).await
        );
        acquire(lab, &holder(&short), 1).await;
        lab.until_active(LOCK, 2, &holder(&short)).await;
        assert!(fixture.write(&short).await);
    }

    #[tokio::test]
    async fn an_unconfirmed_api_server_withdraws_the_contract_before_the_grant() {
        let fixture = Fixture::new().await;
        let lab = &fixture.lab;
        let proxy = Proxy::to(([127, 0, 0, 1], lab.plane.port()).into()).await;
        let second = fixture
            .operator_pod
            .at(lab.plane, proxy.address.port())
            .await
            .client;
        let servers = vec![
            ("first".into(), fixture.operator_pod.client.clone()),
            ("second".into(), second),
        ];
        let _operator = start_operator(&fixture, &lab.namespace, ApiServers::These(servers));
        let (former, next) = enforce(&fixture).await;
        let lock = lab.locks().get(LOCK).await.unwrap();
        let boundary = lab.boundaries().get(BOUNDARY).await.unwrap();
        let contract = |boundary: &WriteBoundary| boundary.status.as_ref()?.contract;
        assert_eq!(contract(&boundary), Some(Contract::AfterActivation));

        proxy.refuse(true);
        acquire(lab, "b", 1).await;
        lab.until_active(LOCK, 2, "b").await;
        assert!(fixture.write(&next).await && !fixture.write(&former).await);
        // All three kinds are in one etcd, so their versions share an order.
        let opened = version(&fixture.roles().get(&fixture.role_name()).await.unwrap());
        let boundaries = history(lab.boundaries(), &boundary).await;
        let before_opening = boundaries
            .iter()
            .rposition(|boundary| version(boundary) < opened)
            .unwrap();
        assert!(
            boundaries[before_opening..]
                .iter()
                .all(|boundary| contract(boundary).is_none())
        );
        let locks = history(lab.locks(), &lock).await;
        let before_opening = locks
            .iter()
            .rposition(|lock| version(lock) < opened)
            .unwrap();
        assert!(!is_active(
            locks[before_opening].status.as_ref().unwrap(),
            2,
            "b"
        ));
        assert!(
            locks[before_opening..]
                .iter()
                .all(|lock| verdict(lock) == Some(Verdict::Unproven))
        );

        proxy.refuse(false);
        until_enforced(lab).await;
    }
}

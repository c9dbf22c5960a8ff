//! What one namespace can cost the operator, and so the others.

use std::sync::Arc;

use fencedlock_core::api::conditions::lock as on;
use fencedlock_lab::{Lab, lease::acquired_at};
use fencedlock_memory::{Behaviour, MemoryBackends};
use fencedlock_testkit::eventually;
use kube::{
    ResourceExt,
    api::{Patch, PatchParams},
};
use serde_json::{Value, json};

fn lock_spec(name: &str) -> Value {
    json!({"class": "CorrectnessCritical", "purpose": "p", "coordinator": {"lease": {"name": name}},
        "writeBoundaries": [name]})
}

#[tokio::test]
async fn a_status_write_leaves_uncached_metadata_to_its_field_manager() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    let apply = async |metadata: Value| {
        let lock = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock", "metadata": metadata,
            "spec": lock_spec("a")});
        lab.locks()
            .patch("a", &PatchParams::apply("gitops"), &Patch::Apply(lock))
            .await
            .unwrap()
    };
    let notes = "x".repeat(250_000);
    let applied =
        apply(json!({"name": "a", "labels": {"team": "blue"}, "annotations": {"example.com/notes": notes}}))
            .await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
    let granted = lab.until_active("a", 2, "y").await;
    assert!(granted.annotations() == applied.annotations() && granted.labels() == applied.labels());

    let removed = apply(json!({"name": "a"})).await;
    assert!(
        removed.annotations().is_empty() && removed.labels().is_empty(),
        "their manager has lost them"
    );

    let quota = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/install/quota.yaml");
    lab.plane.kubectl(
        &[
            "apply",
            "--dry-run=server",
            "-n",
            &lab.namespace,
            "-f",
            quota,
        ],
        "",
    );
}

#[tokio::test]
async fn locks_at_a_dead_store_are_retried_without_requests_and_granted_when_it_is_back() {
    let (lab, backends, names) = (Lab::new().await, MemoryBackends::default(), ["a", "b", "c"]);
    let operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends.clone()))
        .await;
    for name in names {
        backends.of(&lab.namespace, name).behave(Behaviour::Gone);
        let postgres = json!({"connection": {"secretKeyRef": {"name": "s", "key": "url"}},
            "tables": [{"schema": "public", "name": name}]});
        let spec = json!({"lockRef": {"name": name}, "type": "Postgres", "mode": "Enforce", "postgres": postgres});
        lab.declare_boundary(name, spec).await;
        lab.declare_spec(name, lock_spec(name)).await;
        lab.lease(name)
            .put(Some("x"), Some(0), acquired_at(0))
            .await;
    }
    for name in names {
        lab.until(name, "the store's error", |status| {
            status
                .conditions
                .iter()
                .any(|c| c.type_ == on::EPOCH_ACTIVE && c.message.contains("connection refused"))
        })
        .await;
    }
    let lease_reads = || {
        let requests = lab.plane.requests_of(&lab.operator_user());
        requests
            .iter()
            .filter(|r| r["verb"] == "get" && r["objectRef"]["resource"] == "leases")
            .count()
    };
    let reconciles = || {
        names
            .iter()
            .map(|name| operator.reconciles_of(&lab, name))
            .sum::<u64>()
    };
    eventually("a retry without a read of the Lease", async || {
        let before = (lease_reads(), reconciles());
        eventually("a retry", async || reconciles() >= before.1 + 2).await;
        lease_reads() == before.0
    })
    .await;

    for name in names {
        backends.of(&lab.namespace, name).behave(Behaviour::Honest);
    }
    for name in names {
        lab.until_active(name, 1, "x").await;
    }
}

//! Activation against a healthy, slow, refusing or unreachable in-memory backend, and its effect on grants.

use std::{sync::Arc, time::Duration};

use fencedlock_core::{
    api::conditions::{boundary as on_boundary, lock as on},
    epoch::{Epoch, Holder, recorded::GrantState},
};
use fencedlock_lab::{Lab, condition, epoch, has_condition, is_active, lease::acquired_at};
use fencedlock_memory::{Behaviour, MemoryBackends};
use fencedlock_store::Fence;
use fencedlock_testkit::eventually;
use http::Request;
use kube::{
    Client,
    api::{DeleteParams, Patch, PatchParams},
    client::Body,
};
use serde_json::{Value, json};

fn critical_lock(boundaries: &[&str]) -> Value {
    critical_lock_on("a", boundaries)
}

fn critical_lock_on(lease: &str, boundaries: &[&str]) -> Value {
    json!({
        "class": "CorrectnessCritical",
        "purpose": "p",
        "coordinator": {"lease": {"name": lease}},
        "writeBoundaries": boundaries,
    })
}

fn boundary_spec(lock: &str, mode: &str) -> Value {
    json!({
        "lockRef": {"name": lock},
        "type": "Postgres",
        "mode": mode,
        "postgres": {
            "connection": {"secretKeyRef": {"name": "s", "key": "url"}},
            "tables": [{"schema": "public", "name": "t"}],
        },
    })
}

/// A grant goes from Pending to Active only after activation. From then on the former owner is refused, and
/// the boundary's status shows the fence.
#[tokio::test]
async fn a_grant_is_active_only_after_the_boundary_is() {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    let db = backends.of(&lab.namespace, "db");
    let _operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends))
        .await;
    lab.declare_boundary("db", boundary_spec("a", "Enforce"))
        .await;
    lab.declare_spec("a", critical_lock(&["db"])).await;
    db.behave(Behaviour::Slow);
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    // Reading the fence times out, and no epoch is minted while a fence is unknown.
    let unreadable = lab
        .until_condition("a", on::EPOCH_ACTIVE, "False", "FenceUnreadable")
        .await;
    assert!(
        unreadable.message.contains("\"db\""),
        "{}",
        unreadable.message
    );
    db.behave(Behaviour::Honest);
    let lock = lab.until_active("a", 1, "x").await;
    assert!(db.accepts(1, "x"));
    assert_eq!(
        lock.status.unwrap().boundaries[0].fence.map(Epoch::get),
        Some(1)
    );
    let fence_reported = lab.until_boundary(
        "db",
        "its fence",
        |b: Option<&fencedlock_core::api::WriteBoundary>| {
            b.and_then(|b| b.status.as_ref())
                .and_then(|s| s.fence.as_ref())
                .is_some_and(|f| f.epoch.get() == 1 && f.holder == "x")
        },
    );
    fence_reported.await;

    lease.put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until_active("a", 2, "y").await;
    assert!(db.accepts(2, "y"));
    // Knowing the new epoch does not help the former owner, because the guard also compares the holder.
    for (stale, holder) in [(1, "x"), (2, "x"), (1, "y"), (3, "y"), (0, "y")] {
        assert!(!db.accepts(stale, holder), "{stale} {holder}");
    }
    assert_eq!(db.activations().len(), 2, "each grant was activated once");
}

/// A refusing or unreachable boundary keeps only its own lock's grant `Pending`, and the reason is reported.
#[tokio::test]
async fn a_boundary_that_fails_delays_only_its_own_lock() {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    let bad = backends.of(&lab.namespace, "bad");
    let gone = backends.of(&lab.namespace, "gone");
    bad.behave(Behaviour::Refuses);
    let _operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends))
        .await;
    for (lock, boundary) in [("a", "bad"), ("b", "gone"), ("c", "good")] {
        lab.declare_boundary(boundary, boundary_spec(lock, "Enforce"))
            .await;
        lab.declare_spec(lock, critical_lock_on(lock, &[boundary]))
            .await;
    }
    lab.until("b", "a first status", |s| s.verdict.is_some())
        .await;
    for lock in ["a", "b", "c"] {
        lab.lease(lock)
            .put(Some("x"), Some(0), acquired_at(0))
            .await;
        if lock == "b" {
            lab.until_active("b", 1, "x").await;
            gone.behave(Behaviour::Gone);
            lab.lease("b").put(Some("y"), Some(1), acquired_at(1)).await;
        }
    }
    let failed = lab
        .until_condition("a", on::EPOCH_ACTIVE, "False", "ActivationFailed")
        .await;
    assert!(
        failed.message.contains("\"bad\"") && failed.message.contains("permission denied"),
        "{}",
        failed.message
    );
    let unread = lab
        .until_condition("b", on::EPOCH_ACTIVE, "False", "FenceUnreadable")
        .await;
    assert!(
        unread.message.contains("\"gone\"") && unread.message.contains("connection refused"),
        "{}",
        unread.message
    );
    lab.until_active("c", 1, "x").await;
    let a = lab.locks().get("a").await.unwrap();
    assert_eq!(
        a.status.as_ref().unwrap().reason.as_deref(),
        Some("NotActivated")
    );
    assert_eq!(a.status.unwrap().grant.unwrap().state, GrantState::Pending);
    bad.behave(Behaviour::Honest);
    lab.until_active("a", 1, "x").await;
    // Deleting the WriteBoundary unblocks the lock when a receiver is permanently gone.
    lab.boundaries()
        .delete("gone", &DeleteParams::default())
        .await
        .unwrap();
    let b = lab
        .until("b", "a grant", |s| {
            s.grant
                .as_ref()
                .is_some_and(|g| g.holder.as_str() == "y" && g.state == GrantState::Active)
        })
        .await;
    assert_eq!(b.status.unwrap().reason.as_deref(), Some("BoundaryMissing"));
}

/// The owner gets its epoch even if reading the fence takes longer than its renewal interval.
#[tokio::test]
async fn a_boundary_that_answers_late_is_waited_for_though_the_lease_is_renewed() {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    let db = backends.of(&lab.namespace, "db");
    // Longer than a reconcile waits, but shorter than the backend timeout of 500 ms.
    db.behave(Behaviour::Late(Duration::from_millis(400)));
    let _operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends))
        .await;
    lab.declare_boundary("db", boundary_spec("a", "Enforce"))
        .await;
    lab.declare_spec("a", critical_lock(&["db"])).await;
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    let renewing = async {
        loop {
            lease.renew().await;
        }
    };
    tokio::select! {
        () = renewing => {}
        _ = lab.until_active("a", 1, "x") => {}
    }
    assert!(db.accepts(1, "x"));
}

/// A cache with a stalled watch lacks a boundary that must be activated first. Only an uncached read may
/// activate the grant.
#[tokio::test]
async fn a_grant_is_not_made_active_on_a_cache_that_lags() {
    let lab = Lab::new().await;
    let client = hanging_watches(lab.operator_client().await, "/writeboundaries");
    let _operator =
        lab.operator_with_client(client, &[&lab.namespace], lab.built_in_backends().await);
    lab.declare_spec("a", critical_lock(&["db"])).await;
    let unknown = lab
        .until("a", "a first verdict", |s| s.verdict.is_some())
        .await;
    assert_eq!(
        unknown.status.unwrap().reason.as_deref(),
        Some("BoundaryMissing")
    );
    lab.declare_boundary("db", boundary_spec("a", "Enforce"))
        .await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    let blocked = lab
        .until_condition("a", on::EPOCH_ACTIVE, "False", "ActivationFailed")
        .await;
    assert!(blocked.message.contains("\"db\""), "{}", blocked.message);
}

/// The cache lacks a boundary that the lock's spec does not list, but that another replica recorded in its
/// status.
#[tokio::test]
async fn an_unlisted_boundary_that_this_cache_does_not_know_holds_the_grant() {
    let lab = Lab::new().await;
    let client = hanging_watches(lab.operator_client().await, "/writeboundaries");
    let _lagging =
        lab.operator_with_client(client, &[&lab.namespace], lab.built_in_backends().await);
    lab.declare_spec("a", critical_lock(&[])).await;
    lab.until("a", "a first verdict", |s| s.verdict.is_some())
        .await;
    let backends = MemoryBackends::default();
    let db = backends.of(&lab.namespace, "db");
    let other = lab
        .operator_with(&[&lab.namespace], Arc::new(backends))
        .await;
    lab.declare_boundary("db", boundary_spec("a", "Enforce"))
        .await;
    lab.until("a", "the boundary's name", |s| {
        s.boundaries.iter().any(|boundary| boundary.uid.is_some())
    })
    .await;
    drop(other);
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    assert!(!db.accepts(1, "x"));
    let blocked = lab
        .until_condition("a", on::EPOCH_ACTIVE, "False", "ActivationFailed")
        .await;
    assert!(blocked.message.contains("\"db\""), "{}", blocked.message);
}

/// Wraps a client so that its watches of one resource never get a response.
fn hanging_watches(inner: Client, resource: &'static str) -> Client {
    let service = tower::service_fn(move |request: Request<Body>| {
        let inner = inner.clone();
        async move {
            let is_watch = request
                .uri()
                .query()
                .unwrap_or_default()
                .contains("watch=true");
            if is_watch && request.uri().path().ends_with(resource) {
                std::future::pending::<()>().await;
            }
            inner.send(request).await
        }
    });
    Client::new(service, "default")
}

/// A fence behind an unverified guard cannot raise the epoch, because any writer could have set it.
#[tokio::test]
async fn a_fence_that_is_not_trusted_holds_the_grant_and_moves_no_epoch() {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    let db = backends.of(&lab.namespace, "db");
    db.behave(Behaviour::Untrusted);
    db.restore(Some(Fence {
        epoch: Epoch::new(900).unwrap(),
        holder: Holder::new("later").ok(),
    }));
    let operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends))
        .await;
    lab.declare_boundary("db", boundary_spec("a", "Enforce"))
        .await;
    lab.declare_spec("a", critical_lock(&["db"])).await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    let blocked = lab
        .until_condition("a", on::EPOCH_ACTIVE, "False", "ActivationFailed")
        .await;
    assert!(
        blocked.message.contains("epoch 900") && blocked.message.contains("spec.epochFloor to 900"),
        "{}",
        blocked.message
    );
    let lock = lab.locks().get("a").await.unwrap();
    assert_eq!(epoch(&lock), Some(1));
    lab.until_idle(&operator, "a").await;
    // Apply the fix that the message suggests.
    lab.locks()
        .patch(
            "a",
            &PatchParams::default(),
            &Patch::Merge(json!({"spec": {"epochFloor": 900}})),
        )
        .await
        .unwrap();
    lab.lease("a").put(Some("x"), Some(1), acquired_at(1)).await;
    lab.until_active("a", 901, "x").await;
}

/// A changed declaration needs a new activation, even under the same grant.
#[tokio::test]
async fn redeclared_boundary_is_reactivated() {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    let db = backends.of(&lab.namespace, "db");
    let _operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends))
        .await;
    lab.declare_boundary("db", boundary_spec("a", "Enforce"))
        .await;
    lab.declare_spec("a", critical_lock(&["db"])).await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    db.restore(None);
    let tables = json!({"spec": {"postgres": {"tables": [{"schema": "public", "name": "other"}]}}});
    lab.boundaries()
        .patch("db", &PatchParams::default(), &Patch::Merge(tables))
        .await
        .unwrap();
    lab.until_boundary(
        "db",
        "its fence under the new declaration",
        |b: Option<&fencedlock_core::api::WriteBoundary>| {
            b.and_then(|b| b.status.as_ref())
                .and_then(|s| s.fence.as_ref())
                .is_some_and(|f| f.generation == Some(2))
        },
    )
    .await;
    assert!(db.accepts(1, "x"));
}

/// If the owner changes while its grant is Pending, the grant is abandoned and its epoch stays consumed.
#[tokio::test]
async fn an_abandoned_grant_consumes_its_epoch() {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    let db = backends.of(&lab.namespace, "db");
    db.behave(Behaviour::Refuses);
    let _operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends))
        .await;
    lab.declare_boundary("db", boundary_spec("a", "Enforce"))
        .await;
    lab.declare_spec("a", critical_lock(&["db"])).await;
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until("a", "a pending grant", |s| {
        s.grant
            .as_ref()
            .is_some_and(|g| g.epoch.get() == 1 && g.state == GrantState::Pending)
    })
    .await;
    lease.put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until("a", "the next grant", |s| {
        s.grant.as_ref().is_some_and(|g| g.epoch.get() == 2)
    })
    .await;
    db.behave(Behaviour::Honest);
    lab.until_active("a", 2, "y").await;
    assert!(db.accepts(2, "y") && !db.accepts(1, "x"));
}

/// Observing boundaries and those of efficiency-only locks are activated, but never block a grant.
#[tokio::test]
async fn an_observing_boundary_is_activated_and_never_blocks() {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    let observing = backends.of(&lab.namespace, "observing");
    let enforcing = backends.of(&lab.namespace, "enforcing");
    let _operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends))
        .await;
    lab.declare_boundary("observing", boundary_spec("a", "Observe"))
        .await;
    lab.declare_spec("a", critical_lock(&["observing"])).await;
    lab.declare_boundary("enforcing", boundary_spec("b", "Enforce"))
        .await;
    let mut efficiency = critical_lock_on("b", &["enforcing"]);
    efficiency["class"] = json!("EfficiencyOnly");
    lab.declare_spec("b", efficiency).await;
    for (lock, db) in [("a", &observing), ("b", &enforcing)] {
        db.behave(Behaviour::Refuses);
        lab.lease(lock)
            .put(Some("x"), Some(0), acquired_at(0))
            .await;
        lab.until_active(lock, 1, "x").await;
        db.behave(Behaviour::Honest);
        lab.until(lock, "the fence", |s| {
            s.boundaries
                .iter()
                .any(|b| b.fence.is_some_and(|f| f.get() == 1))
        })
        .await;
        assert!(db.accepts(1, "x"));
    }
    lab.until("a", "reason Observing", |s| {
        s.reason.as_deref() == Some("Observing")
    })
    .await;
}

/// A boundary added under an active grant is activated with that grant. An unlisted boundary counts too, and
/// is reported.
#[tokio::test]
async fn a_boundary_added_later_is_activated_with_the_active_grant() {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    let db = backends.of(&lab.namespace, "db");
    let _operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends))
        .await;
    lab.declare_spec("a", critical_lock(&[])).await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    let before = lab.until_active("a", 1, "x").await;
    assert_eq!(
        before.status.unwrap().reason.as_deref(),
        Some("NoBoundaryRegistered")
    );
    lab.declare_boundary("db", boundary_spec("a", "Enforce"))
        .await;
    let unlisted = lab
        .until("a", "the fence", |s| {
            s.boundaries
                .iter()
                .any(|b| b.fence.is_some_and(|f| f.get() == 1))
        })
        .await;
    assert!(db.accepts(1, "x") && is_active(unlisted.status.as_ref().unwrap(), 1, "x"));
    assert!(
        condition(&unlisted, on::COMPLIANT)
            .message
            .contains("\"db\""),
        "the unlisted boundary is reported"
    );
    lab.locks()
        .patch(
            "a",
            &PatchParams::default(),
            &Patch::Merge(json!({"spec": {"writeBoundaries": ["db"]}})),
        )
        .await
        .unwrap();
    lab.until_condition("a", on::BOUNDARY_REGISTERED, "True", "Registered")
        .await;
}

/// After a cluster restore, a fence can be ahead of the lock's status. The next epoch is above that fence.
#[tokio::test]
async fn a_fence_ahead_of_the_status_is_never_passed_below() {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    let db = backends.of(&lab.namespace, "db");
    let _operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends))
        .await;
    lab.declare_boundary("db", boundary_spec("a", "Enforce"))
        .await;
    lab.declare_spec("a", critical_lock(&["db"])).await;
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    db.restore(Some(Fence {
        epoch: Epoch::new(57).unwrap(),
        holder: Holder::new("later").ok(),
    }));
    lease.put(Some("y"), Some(1), acquired_at(1)).await;
    let lock = lab.until_active("a", 58, "y").await;
    assert!(db.accepts(58, "y") && !db.accepts(57, "later"));
    assert_eq!(
        condition(&lock, on::EPOCH_MONOTONIC).status,
        "True",
        "the grant above the fence is active"
    );
    // An implausible fence stops minting, and the status names the required action.
    db.restore(Some(Fence {
        epoch: Epoch::new(1 << 40).unwrap(),
        holder: None,
    }));
    lease.put(Some("z"), Some(2), acquired_at(2)).await;
    let stopped = lab
        .until("a", "no minting", |s| {
            has_condition(s, on::EPOCH_ACTIVE, "False", "FenceImplausible")
        })
        .await;
    assert!(
        condition(&stopped, on::EPOCH_ACTIVE)
            .message
            .contains("spec.epochFloor")
    );
    assert_eq!(
        condition(&stopped, on::EPOCH_MONOTONIC).reason,
        "FenceImplausible"
    );
    lab.locks()
        .patch(
            "a",
            &PatchParams::default(),
            &Patch::Merge(json!({"spec": {"epochFloor": 1u64 << 40}})),
        )
        .await
        .unwrap();
    lab.until_active("a", (1 << 40) + 1, "z").await;
}

/// The reservation covers a deleted boundary's fence, so a recreated lock continues above it.
#[tokio::test]
async fn the_fence_of_a_deleted_boundary_is_kept() {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    let _operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends))
        .await;
    lab.declare_boundary("db", boundary_spec("a", "Enforce"))
        .await;
    lab.declare_spec("a", critical_lock(&["db"])).await;
    lab.locks()
        .patch(
            "a",
            &PatchParams::default(),
            &Patch::Merge(json!({"spec": {"epochFloor": 3_000}})),
        )
        .await
        .unwrap();
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 3_001, "x").await;
    lab.boundaries()
        .delete("db", &DeleteParams::default())
        .await
        .unwrap();
    lab.until("a", "the boundary missing", |s| {
        s.reason.as_deref() == Some("BoundaryMissing")
    })
    .await;
    lab.locks()
        .delete("a", &DeleteParams::default())
        .await
        .unwrap();
    lab.declare_spec("a", critical_lock(&[])).await;
    let lock = lab.until("a", "a grant", |s| s.grant.is_some()).await;
    assert!(epoch(&lock) > Some(3_001), "{:?}", epoch(&lock));
}

/// Supports no backend, like an older operator with newer CRDs.
#[derive(Debug)]
struct NoBackends;

impl fencedlock_store::Backends for NoBackends {
    fn backend(
        &self,
        _: &fencedlock_core::api::WriteBoundary,
        _: Option<&fencedlock_core::api::FencedLock>,
    ) -> Option<std::sync::Arc<dyn fencedlock_store::Backend>> {
        None
    }
}

/// A boundary type without a backend is unproven. In mode Enforce it blocks the grant, because it cannot be
/// activated.
#[tokio::test]
async fn a_backend_that_is_not_implemented_proves_and_activates_nothing() {
    let lab = Lab::new().await;
    let _operator = lab
        .operator_with(&[&lab.namespace], std::sync::Arc::new(NoBackends))
        .await;
    let objects = json!({
        "claim": "Annotation",
        "targets": [{"group": "", "resource": "configmaps", "names": ["web"]}],
    });
    lab.declare_boundary(
        "db",
        json!({"lockRef": {"name": "a"}, "type": "Kubernetes", "mode": "Enforce", "kubernetes": objects}),
    )
    .await;
    lab.declare_spec("a", critical_lock(&["db"])).await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    let failed = lab
        .until_condition("a", on::EPOCH_ACTIVE, "False", "ActivationFailed")
        .await;
    assert!(
        failed.message.contains("Observe"),
        "the next step: {}",
        failed.message
    );
    // Its first status may be from before the lock existed.
    let boundary = lab.until_boundary(
        "db",
        "BackendNotImplemented",
        |b: Option<&fencedlock_core::api::WriteBoundary>| {
            b.and_then(|b| b.status.as_ref())
                .is_some_and(|s| s.reason.as_deref() == Some("BackendNotImplemented"))
        },
    );
    let status = boundary.await.status.unwrap();
    assert!(
        status
            .conditions
            .iter()
            .any(|c| c.type_ == on_boundary::PROVEN && c.status == "False")
    );
    lab.boundaries()
        .patch(
            "db",
            &PatchParams::default(),
            &Patch::Merge(json!({"spec": {"mode": "Observe"}})),
        )
        .await
        .unwrap();
    let lock = lab.until_active("a", 1, "x").await;
    assert_eq!(
        lock.status.unwrap().reason.as_deref(),
        Some("BackendNotImplemented")
    );
}

/// One boundary is activated and then restored to the former owner's fence, while another keeps the grant
/// pending. The first must be reactivated before the new owner starts.
#[tokio::test]
async fn fence_rolled_back_during_a_pending_grant_is_raised_first() {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    let restored = backends.of(&lab.namespace, "restored");
    let failing = backends.of(&lab.namespace, "away");
    let _operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends))
        .await;
    for name in ["restored", "away"] {
        let mut declared = boundary_spec("a", "Enforce");
        declared["postgres"]["tables"][0]["name"] = name.into();
        lab.declare_boundary(name, declared).await;
    }
    lab.declare_spec("a", critical_lock(&["restored", "away"]))
        .await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    let before = restored.fence();
    failing.behave(Behaviour::Refuses);
    lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
    let is_at_y = |b: Option<&fencedlock_core::api::WriteBoundary>| {
        b.and_then(|b| b.status.as_ref())
            .and_then(|s| s.fence.as_ref())
            .is_some_and(|f| f.epoch.get() == 2 && f.holder == "y")
    };
    lab.until_boundary("restored", "the new owner's fence", is_at_y)
        .await;
    restored.restore(before);
    assert!(restored.accepts(1, "x"));
    let drill_request = json!({"metadata": {"annotations": {"fencedlock.dev/drill": "look"}}});
    lab.boundaries()
        .patch(
            "restored",
            &PatchParams::default(),
            &Patch::Merge(drill_request),
        )
        .await
        .unwrap();
    eventually("the reactivation", async || restored.accepts(2, "y")).await;
    assert!(
        !is_active(&lab.locks().get("a").await.unwrap().status.unwrap(), 2, "y"),
        "the grant still waits for the other boundary"
    );
    failing.behave(Behaviour::Honest);
    lab.until_active("a", 2, "y").await;
    assert!(restored.accepts(2, "y") && !restored.accepts(1, "x"));
}

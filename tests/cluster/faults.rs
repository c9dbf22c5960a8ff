//! API server errors, delays and lost responses. No epoch is lost or repeated, and one lock's failure does
//! not affect others.

use std::{
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use fencedlock_core::epoch::{mint::BLOCK, recorded::GrantState};
use fencedlock_lab::{Lab, RunningOperator, epoch, is_active, lease::acquired_at};
use fencedlock_operator::{Scope, Settings};
use http::{Request, Response, StatusCode};
use kube::{Client, client::Body};
use serde_json::{Value, json};
use tokio::sync::watch::Sender;
use tower::BoxError;

use crate::serving::until;

/// Wraps a client so that `handler` processes each request.
fn intercepted<F, O>(inner: Client, handler: F) -> Client
where
    F: Fn(Request<Body>, Client) -> O + Clone + Send + Sync + 'static,
    O: Future<Output = Result<Response<Body>, BoxError>> + Send + 'static,
{
    Client::new(
        tower::service_fn(move |request: Request<Body>| handler(request, inner.clone())),
        "default",
    )
}

/// Wraps a client so that requests for matching paths wait while `holds` is true.
fn gated(inner: Client, holds: &Sender<bool>, path: fn(&str) -> bool) -> Client {
    let gate = holds.subscribe();
    intercepted(inner, move |request, inner| {
        let mut gate = gate.clone();
        async move {
            if path(request.uri().path()) {
                gate.wait_for(|holds| !holds).await?;
            }
            Ok(inner.send(request).await?)
        }
    })
}

/// The error response of an overloaded API server, or of a load balancer without a backend.
fn error_response(code: StatusCode) -> Response<Body> {
    let status = json!({
        "kind": "Status",
        "apiVersion": "v1",
        "status": "Failure",
        "code": code.as_u16(),
        "reason": "Injected",
        "message": "injected",
    });
    let body = if code == StatusCode::BAD_GATEWAY {
        "<html>no upstream</html>".into()
    } else {
        status.to_string()
    };
    Response::builder()
        .status(code)
        .header("retry-after", "1")
        .body(Body::from(body.into_bytes()))
        .unwrap()
}

/// Fails one request in 32 before sending it, and drops the response of another, including watches. The
/// choice is pseudorandom, because evenly spaced errors could fail every reconcile.
fn unreliable(inner: Client) -> Client {
    let count = Arc::new(AtomicU64::new(0));
    intercepted(inner, move |request, inner| {
        let n = count.fetch_add(1, Ordering::Relaxed);
        async move {
            let codes = [
                StatusCode::TOO_MANY_REQUESTS,
                StatusCode::INTERNAL_SERVER_ERROR,
                StatusCode::BAD_GATEWAY,
                StatusCode::GATEWAY_TIMEOUT,
            ];
            let code = codes[n as usize % codes.len()];
            let roll = BuildHasherDefault::<DefaultHasher>::default().hash_one(n) % 32;
            if roll == 0 {
                return Ok(error_response(code));
            }
            let response = inner.send(request).await?;
            Ok(if roll == 8 {
                error_response(code)
            } else {
                response
            })
        }
    })
}

#[tokio::test]
async fn errors_and_lost_answers_cost_no_epoch() {
    let lab = Lab::new().await;
    let client = unreliable(lab.operator_client().await);
    let _operator =
        lab.operator_with_client(client, &[&lab.namespace], lab.built_in_backends().await);
    lab.declare("a", "CorrectnessCritical").await;
    let lease = lab.lease("a");
    lease.put(Some("worker-0"), Some(0), acquired_at(0)).await;
    // If the response to the first write is lost, the operator cannot tell how much of the block was used,
    // and reserves another.
    let first = lab
        .until("a", "the first epoch", |s| {
            s.grant
                .as_ref()
                .is_some_and(|g| g.state == GrantState::Active)
        })
        .await;
    let first = epoch(&first).unwrap();
    assert_eq!(first % BLOCK, 1);
    for term in 1..=4_i32 {
        let holder = format!("worker-{term}");
        lease
            .put(Some(&holder), Some(term), acquired_at(i64::from(term)))
            .await;
        lab.until_active("a", first + u64::try_from(term).unwrap(), &holder)
            .await;
    }
    let maps = kube::Api::<k8s_openapi::api::core::v1::ConfigMap>::namespaced(
        lab.admin.clone(),
        &lab.namespace,
    );
    let reserved = maps.get("fencedlock-epochs").await.unwrap().data.unwrap();
    assert!(
        reserved["a"].starts_with(&format!("{} ", first - 1 + BLOCK)),
        "all epochs share one block: {reserved:?}"
    );
}

/// While all requests for one lock hang, other locks get their epochs. The affected lock recovers afterwards.
#[tokio::test]
async fn requests_that_hang_hold_up_their_own_lock_only() {
    let lab = Lab::new().await;
    let hangs = Sender::new(true);
    let is_stuck_lock =
        |path: &str| path.contains("/leases/stuck") || path.contains("/fencedlocks/stuck");
    let client = gated(lab.operator_client().await, &hangs, is_stuck_lock);
    let settings = Settings {
        scope: Scope::Namespaces(vec![lab.namespace.clone()]),
        reconcile_timeout: Duration::from_secs(5),
        // Reconciles time out, so even a single worker makes progress.
        concurrency: 1,
        ..Settings::default()
    };
    let _operator = lab.operator_with_settings(client, settings, lab.built_in_backends().await);
    lab.declare("stuck", "CorrectnessCritical").await;
    lab.lease("stuck")
        .put(Some("x"), Some(0), acquired_at(0))
        .await;
    lab.declare("a", "CorrectnessCritical").await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    let stuck = lab.locks().get("stuck").await.unwrap();
    assert!(
        !stuck.status.is_some_and(|s| is_active(&s, 1, "x")),
        "negative control: the requests do hang"
    );
    hangs.send_replace(false);
    lab.until_active("stuck", 1, "x").await;
}

/// Slow responses cause delay, but no failure.
#[tokio::test]
async fn slow_answers_are_waited_for() {
    let lab = Lab::new().await;
    let client = intercepted(lab.operator_client().await, |request, inner| async move {
        let response = inner.send(request).await?;
        tokio::time::sleep(Duration::from_millis(700)).await;
        Ok(response)
    });
    let _operator =
        lab.operator_with_client(client, &[&lab.namespace], lab.built_in_backends().await);
    lab.declare("a", "CorrectnessCritical").await;
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    lease.put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until_active("a", 2, "y").await;
}

/// A watch's resourceVersion expires. The following relist finds the missed takeover.
#[tokio::test]
async fn a_watch_that_is_gone_loses_no_term() {
    let lab = Lab::new().await;
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    lab.declare("a", "CorrectnessCritical").await;
    let behind = Sender::new(true);
    let gate = behind.clone();
    let client = intercepted(
        lab.operator_client().await,
        move |request: Request<Body>, inner: Client| {
            let mut gate = gate.subscribe();
            async move {
                let is_watch = request
                    .uri()
                    .query()
                    .unwrap_or_default()
                    .contains("watch=true");
                if is_watch
                    && request.uri().path().ends_with("/leases")
                    && *gate.borrow_and_update()
                {
                    gate.wait_for(|behind| !behind).await?;
                    let status = json!({
                        "kind": "Status",
                        "apiVersion": "v1",
                        "status": "Failure",
                        "code": 410,
                        "reason": "Expired",
                        "message": "too old resource version: 1 (2)",
                    });
                    let event = json!({"type": "ERROR", "object": status}).to_string() + "\n";
                    return Ok(Response::new(Body::from(event.into_bytes())));
                }
                Ok(inner.send(request).await?)
            }
        },
    );
    let operator =
        lab.operator_with_client(client, &[&lab.namespace], lab.built_in_backends().await);
    lab.until_active("a", 1, "x").await;
    // A reconcile in progress could read the Lease directly.
    lab.until_idle(&operator, "a").await;
    lease.put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until_idle(&operator, "a").await;
    lab.until_active("a", 1, "x").await;
    behind.send_replace(false);
    lab.until_active("a", 2, "y").await;
}

/// A running watch notices neither the loss nor the return of a permission. The blocked grant must still
/// become active without an event.
#[tokio::test]
async fn restored_permission_is_noticed_without_an_event() {
    let lab = Lab::new().await;
    let refuses = Sender::new(false);
    let gate = refuses.subscribe();
    let client = intercepted(
        lab.operator_client().await,
        move |request: Request<Body>, inner: Client| {
            let is_listing = request.uri().path().ends_with("/writeboundaries")
                && !request.uri().query().unwrap_or_default().contains("watch=");
            let refused = is_listing && *gate.borrow();
            async move {
                if refused {
                    let status = json!({
                        "kind": "Status",
                        "apiVersion": "v1",
                        "status": "Failure",
                        "code": 403,
                        "reason": "Forbidden",
                        "message": "writeboundaries.fencedlock.dev is forbidden: User \"x\" cannot list \
                            resource \"writeboundaries\"",
                    });
                    return Ok(Response::builder()
                        .status(403)
                        .body(Body::from(status.to_string().into_bytes()))
                        .unwrap());
                }
                Ok(inner.send(request).await?)
            }
        },
    );
    let operator =
        lab.operator_with_client(client, &[&lab.namespace], lab.built_in_backends().await);
    // A listed but missing boundary forces an uncached read.
    let spec = json!({
        "class": "CorrectnessCritical",
        "purpose": "x",
        "coordinator": {"lease": {"name": "a"}},
        "writeBoundaries": ["db"],
    });
    lab.declare_spec("a", spec).await;
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    refuses.send_replace(true);
    lease.put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until("a", "a pending grant", |s| {
        s.grant.as_ref().is_some_and(|g| g.epoch.get() == 2)
    })
    .await;
    lab.until_idle(&operator, "a").await;
    assert!(!is_active(
        &lab.locks().get("a").await.unwrap().status.unwrap(),
        2,
        "y"
    ));
    refuses.send_replace(false);
    lab.until_active("a", 2, "y").await;
}

#[tokio::test]
async fn a_lock_counts_as_failing_until_a_reconcile_succeeds() {
    let lab = Lab::new().await;
    let fails = Sender::new(true);
    let gate = fails.subscribe();
    let client = intercepted(
        lab.operator_client().await,
        move |request: Request<Body>, inner: Client| {
            let is_failing =
                request.uri().path().ends_with("/fencedlocks/a/status") && *gate.borrow();
            async move {
                if is_failing {
                    return Ok(Response::builder().status(503).body(Body::empty()).unwrap());
                }
                Ok(inner.send(request).await?)
            }
        },
    );
    let operator =
        lab.operator_with_client(client, &[&lab.namespace], lab.built_in_backends().await);
    let until_failing = async |count: u8| {
        let line = format!(
            "fencedlock_objects_failing{{kind=\"FencedLock\",category=\"unavailable\"}} {count}\n"
        );
        until(&operator, "/metrics", |_, text| text.contains(&line)).await;
    };

    lab.declare("a", "EfficiencyOnly").await;
    lab.declare("healthy", "EfficiencyOnly").await;
    lab.until("healthy", "a verdict", |status| status.verdict.is_some())
        .await;
    until_failing(1).await;

    fails.send_replace(false);
    until_failing(0).await;
}

/// Waits until a reconcile of this kind has started.
async fn until_reconciled(operator: &RunningOperator, kind: &str) {
    let zero = format!("fencedlock_reconciles_total{{kind=\"{kind}\"}} 0\n");
    until(operator, "/metrics", |status, text| {
        status == 200 && text.contains("# EOF") && !text.contains(&zero)
    })
    .await;
}

/// At start-up, boundaries may be listed before locks. They must not falsely report a missing lock on every
/// start.
#[tokio::test]
async fn boundary_is_not_evaluated_before_locks_are_listed() {
    let lab = Lab::new().await;
    let first = lab.operator().await;
    lab.declare_spec(
        "a",
        json!({
            "class": "CorrectnessCritical",
            "purpose": "p",
            "coordinator": {"lease": {"name": "a"}},
            "writeBoundaries": ["mail"],
        }),
    )
    .await;
    let spec: Value =
        json!({"lockRef": {"name": "a"}, "type": "External", "external": {"receiver": "mail"}});
    lab.declare_boundary("mail", spec).await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    lab.until_idle(&first, "a").await;
    first.stop().await;
    let version = || async {
        lab.boundaries()
            .get("mail")
            .await
            .unwrap()
            .metadata
            .resource_version
    };
    let before = version().await;

    let hangs = Sender::new(true);
    let client = gated(lab.operator_client().await, &hangs, |path| {
        path.ends_with("/fencedlocks")
    });
    let second = lab.operator_with_client(client, &[&lab.namespace], lab.built_in_backends().await);
    until_reconciled(&second, "WriteBoundary").await;
    hangs.send_replace(false);
    until_reconciled(&second, "FencedLock").await;
    lab.until_idle(&second, "a").await;
    assert_eq!(
        version().await,
        before,
        "{:#?}",
        lab.boundaries().get("mail").await.unwrap().status
    );
}

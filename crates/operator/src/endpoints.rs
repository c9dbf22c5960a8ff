//! The operator's read-only HTTP endpoints: `/livez` and `/readyz` for the kubelet, `/metrics` for
//! Prometheus.

use std::{net::TcpListener, sync::Arc};

use axum::{
    Router,
    extract::State,
    http::{StatusCode, header::CONTENT_TYPE},
    response::IntoResponse,
    routing::get,
};
use prometheus_client::{encoding::text::encode, registry::Registry};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{
    collector::CacheCollector, lock_series::LockCollector, metrics::Metrics, served_crds::CrdState,
    shards::Shards,
};

#[derive(Clone, Debug)]
struct EndpointState {
    shards: Arc<Shards>,
    crds: watch::Receiver<CrdState>,
    registry: Arc<Registry>,
}

/// Registers every metric that `/metrics` serves.
pub(super) fn registry(
    shards: &Arc<Shards>,
    metrics: Arc<Metrics>,
    is_leader: watch::Receiver<bool>,
) -> Registry {
    let mut registry = Registry::with_prefix("fencedlock");
    metrics.register(&mut registry);

    registry.register_collector(Box::new(LockCollector {
        shards: Arc::clone(shards),
        metrics: Arc::clone(&metrics),
    }));
    registry.register_collector(Box::new(CacheCollector {
        shards: Arc::clone(shards),
        metrics,
        is_leader,
    }));

    registry
}

/// Serves until `stop`.
pub(super) async fn serve(
    listener: TcpListener,
    shards: Arc<Shards>,
    metrics: Arc<Metrics>,
    is_leader: watch::Receiver<bool>,
    crds: watch::Receiver<CrdState>,
    stop: CancellationToken,
) -> std::io::Result<()> {
    let registry = registry(&shards, metrics, is_leader);
    let app = Router::new()
        .route(
            "/livez",
            get(|State(shared): State<EndpointState>| async move {
                health(&shared.shards.stalled_watches())
            }),
        )
        .route(
            "/readyz",
            get(|State(shared): State<EndpointState>| async move {
                let outdated = shared.crds.borrow().problems();
                health(&[outdated, shared.shards.starting()].concat())
            }),
        )
        .route("/metrics", get(scrape))
        .with_state(EndpointState {
            shards,
            crds,
            registry: Arc::new(registry),
        });

    listener.set_nonblocking(true)?;
    let listener = tokio::net::TcpListener::from_std(listener)?;
    axum::serve(listener, app)
        .with_graceful_shutdown(stop.cancelled_owned())
        .await
}

fn health(problems: &[String]) -> (StatusCode, String) {
    if problems.is_empty() {
        (StatusCode::OK, "ok\n".into())
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, problems.join("\n") + "\n")
    }
}

async fn scrape(State(shared): State<EndpointState>) -> impl IntoResponse {
    let mut text = String::new();
    match encode(&mut text, &shared.registry) {
        Ok(()) => (
            StatusCode::OK,
            [(
                CONTENT_TYPE,
                "application/openmetrics-text; version=1.0.0; charset=utf-8",
            )],
            text,
        ),
        Err(error) => (
            StatusCode::INTERNAL_SERVER_ERROR,
            [(CONTENT_TYPE, "text/plain")],
            error.to_string(),
        ),
    }
}

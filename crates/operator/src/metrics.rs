//! The operator's Prometheus metrics. Label values are bounded and never include an object's name. Metrics
//! that can be derived from the caches are computed on each scrape, in `collector` and `lock_series`.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use fencedlock_core::api::{BoundaryType, ProbeResult};
use parking_lot::Mutex;
use prometheus_client::{
    metrics::{counter::Counter, family::Family, gauge::Gauge, histogram::Histogram, info::Info},
    registry::Registry,
};

use super::{error::Error, objects::key::ObjectKey};

type Labels<const N: usize> = [(&'static str, &'static str); N];

/// Histogram buckets in seconds, from a millisecond to a minute.
const BUCKETS: [f64; 12] = [
    0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 5.0, 15.0, 60.0,
];

fn histogram() -> Histogram {
    Histogram::new(BUCKETS)
}

/// The kind of object being reconciled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ReconcileKind {
    Lock,
    Boundary,
}

impl ReconcileKind {
    const fn label(self) -> (&'static str, &'static str) {
        (
            "kind",
            match self {
                Self::Lock => "FencedLock",
                Self::Boundary => "WriteBoundary",
            },
        )
    }
}

/// The operator's counters, gauges and histograms.
#[derive(Debug)]
pub struct Metrics {
    reconciles: Family<Labels<1>, Counter>,
    reconcile_seconds: Family<Labels<1>, Histogram, fn() -> Histogram>,
    reconcile_errors: Family<Labels<2>, Counter>,
    objects_failing: Family<Labels<2>, Gauge>,
    transitions: Counter,
    renewal_failures: Counter,
    grant_latency: Histogram,
    activation_seconds: Histogram,
    rejected_writes: Family<[(&'static str, String); 1], Counter>,
    terminated_sessions: Family<[(&'static str, String); 1], Counter>,
    probes: Family<[(&'static str, String); 3], Counter>,
    watch_events: Family<Labels<1>, Gauge>,
    reservations_used: Gauge<f64, AtomicU64>,
    pub(super) discovery_failures: Gauge,
    /// The maximum number of series that name a lock.
    pub(super) max_lock_series: usize,
    /// The labels of a FencedLock that its series carry.
    pub(super) lock_labels: Arc<[String]>,
    /// Reconcile counts by the lock's `namespace/name`. Opt-in, because the map grows without bound.
    per_lock: Option<Mutex<HashMap<String, u64>>>,
}

impl Default for Metrics {
    fn default() -> Self {
        let metrics = Self {
            reconciles: Family::default(),
            reconcile_seconds: Family::new_with_constructor(histogram),
            reconcile_errors: Family::default(),
            objects_failing: Family::default(),
            transitions: Counter::default(),
            renewal_failures: Counter::default(),
            grant_latency: histogram(),
            activation_seconds: histogram(),
            rejected_writes: Family::default(),
            terminated_sessions: Family::default(),
            probes: Family::default(),
            watch_events: Family::default(),
            reservations_used: Gauge::default(),
            discovery_failures: Gauge::default(),
            max_lock_series: 0,
            lock_labels: Arc::default(),
            per_lock: None,
        };

        // Initialise the counters to zero. Otherwise `increase()` misses their first increment.
        for type_ in BoundaryType::ALL
            .into_iter()
            .filter(|type_| type_.kind().counts_refusals)
        {
            drop(
                metrics
                    .rejected_writes
                    .get_or_create(&[("type", type_.to_string())]),
            );
        }

        for type_ in [BoundaryType::Postgres, BoundaryType::MySQL] {
            metrics.terminated(type_, 0);
        }

        for kind in [ReconcileKind::Lock, ReconcileKind::Boundary] {
            drop(metrics.reconciles.get_or_create(&[kind.label()]));
            drop(metrics.reconcile_seconds.get_or_create(&[kind.label()]));
            for category in Error::CATEGORIES {
                let labels = [kind.label(), ("category", category)];
                drop(metrics.reconcile_errors.get_or_create(&labels));
                drop(metrics.objects_failing.get_or_create(&labels));
            }
        }

        metrics
    }
}

impl Metrics {
    /// Creates metrics that also count reconciles per lock. For tests.
    pub fn per_lock() -> Self {
        Self {
            per_lock: Some(Mutex::default()),
            ..Self::default()
        }
    }

    /// Registers all metrics. The registry supplies the `fencedlock` prefix.
    pub(super) fn register(&self, registry: &mut Registry) {
        let version = Info::new([("version", env!("CARGO_PKG_VERSION"))]);
        registry.register("build", "The running version; always 1", version);

        registry.register("reconciles", "Reconciles started", self.reconciles.clone());
        registry.register(
            "reconcile_duration_seconds",
            "Duration of a reconcile",
            self.reconcile_seconds.clone(),
        );
        registry.register(
            "reconcile_errors",
            "Failed reconciles, by category",
            self.reconcile_errors.clone(),
        );
        registry.register(
            "objects_failing",
            "Objects whose last reconcile failed, by category",
            self.objects_failing.clone(),
        );

        registry.register(
            "ownership_transitions",
            "Terms of ownership that began, each with a new epoch",
            self.transitions.clone(),
        );
        registry.register(
            "lease_renewal_failures",
            "Leases of declared locks that expired without a renewal, as observed by this process",
            self.renewal_failures.clone(),
        );
        registry.register(
            "grant_latency_seconds",
            "Time from issuing an epoch to its active grant",
            self.grant_latency.clone(),
        );
        registry.register(
            "activation_duration_seconds",
            "Duration of an activation of a write boundary",
            self.activation_seconds.clone(),
        );

        registry.register(
            "rejected_writes",
            "Writes that a write boundary refused, or would have refused in mode Observe; the operator's \
             probes are not counted",
            self.rejected_writes.clone(),
        );
        registry.register(
            "terminated_sessions",
            "Database sessions that a takeover terminated, because their transaction was still open under an earlier claim",
            self.terminated_sessions.clone(),
        );
        registry.register(
            "probes",
            "Results of the operator's probes, by probe and outcome",
            self.probes.clone(),
        );

        registry.register(
            "watch_last_event_timestamp_seconds",
            "Time of the last event of a watch, in Unix seconds; a quiet cluster has no events",
            self.watch_events.clone(),
        );
        registry.register(
            "reservations_used_ratio",
            "Used fraction of the fullest ConfigMap in which this process reserves epochs; at 1 it has no \
             room for new locks",
            self.reservations_used.clone(),
        );
        registry.register(
            "discovery_failures",
            "Namespaces in which not every undeclared lock could be listed; a failed scan of all counts as one",
            self.discovery_failures.clone(),
        );
    }

    pub(super) fn reconcile_started(&self, kind: ReconcileKind, key: &ObjectKey) {
        self.reconciles.get_or_create(&[kind.label()]).inc();
        if let (ReconcileKind::Lock, Some(per_lock)) = (kind, &self.per_lock) {
            *per_lock.lock().entry(key.to_string()).or_default() += 1;
        }
    }

    pub(super) fn reconcile_finished(&self, kind: ReconcileKind, duration: Duration) {
        self.reconcile_seconds
            .get_or_create(&[kind.label()])
            .observe(duration.as_secs_f64());
    }

    /// Counts a failed reconcile, and returns the gauge of the objects that fail in this way.
    pub(super) fn reconcile_failed(&self, kind: ReconcileKind, category: &'static str) -> Gauge {
        let labels = [kind.label(), ("category", category)];
        self.reconcile_errors.get_or_create(&labels).inc();
        self.objects_failing.get_or_create(&labels).clone()
    }

    pub(super) fn term_began(&self) {
        self.transitions.inc();
    }

    pub(super) fn reserved(&self, used: f64) {
        self.reservations_used
            .inner()
            .fetch_max(used.to_bits(), Ordering::Relaxed);
    }

    pub(super) fn leases_expired(&self, count: u64) {
        self.renewal_failures.inc_by(count);
    }

    pub(super) fn granted(&self, duration: Duration) {
        self.grant_latency.observe(duration.as_secs_f64());
    }

    pub(super) fn activated(&self, duration: Duration) {
        self.activation_seconds.observe(duration.as_secs_f64());
    }

    pub(super) fn refused(&self, type_: BoundaryType, writes: u64) {
        if writes > 0 {
            self.rejected_writes
                .get_or_create(&[("type", type_.to_string())])
                .inc_by(writes);
        }
    }

    pub(super) fn terminated(&self, type_: BoundaryType, sessions: u64) {
        self.terminated_sessions
            .get_or_create(&[("type", type_.to_string())])
            .inc_by(sessions);
    }

    pub(super) fn examined(&self, type_: BoundaryType, probes: &[ProbeResult]) {
        for probe in probes {
            let labels = [
                ("type", type_.to_string()),
                ("probe", probe.name.clone()),
                ("outcome", format!("{:?}", probe.outcome)),
            ];
            self.probes.get_or_create(&labels).inc();
        }
    }

    pub(super) fn watch_event_received(&self, resource: &'static str, unix_seconds: i64) {
        self.watch_events
            .get_or_create(&[("kind", resource)])
            .set(unix_seconds);
    }

    /// The number of reconciles of a lock. Always 0 unless created by [`Metrics::per_lock`].
    pub fn reconciles_of(&self, namespace: &str, name: &str) -> u64 {
        let count = |per_lock: &Mutex<HashMap<String, u64>>| {
            per_lock.lock().get(&format!("{namespace}/{name}")).copied()
        };
        self.per_lock.as_ref().and_then(count).unwrap_or_default()
    }

    /// Creates metrics in which up to `limit` series name a lock, and carry these of its labels.
    pub fn with_lock_series(limit: usize, labels: &[String]) -> Self {
        Self {
            max_lock_series: limit,
            lock_labels: labels.into(),
            ..Self::default()
        }
    }
}

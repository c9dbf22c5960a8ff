//! Operator settings and their defaults.

use std::time::Duration;

use fencedlock_client::lease::acquire::Timing;
use k8s_openapi::jiff::Timestamp;

/// The namespaces that the operator serves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scope {
    /// All namespaces. Requires cluster-wide permissions.
    Cluster,
    /// The listed namespaces, each served independently: a missing permission in one does not affect the
    /// others.
    Namespaces(Vec<String>),
}

/// The undeclared locks that the operator lists as FencedLocks without a class.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Discovery {
    Off,
    /// Only Leases. This reads no pods, workloads or ConfigMaps.
    Leases,
    /// Leases, and the locks in workloads.
    All,
}

/// This replica's name: `POD_NAME`, else `HOSTNAME`, else a fixed default.
pub fn replica_name() -> String {
    std::env::var("POD_NAME")
        .or_else(|_| std::env::var("HOSTNAME"))
        .unwrap_or_else(|_| "fencedlock-operator".into())
}

/// Leader election among operator replicas. Safety does not depend on it: every write is a
/// compare-and-swap or idempotent, so a paused leader that resumes does no harm.
#[derive(Clone, Debug)]
pub struct Election {
    /// The namespace of the Lease.
    pub namespace: String,
    /// The name of the Lease.
    pub name: String,
    /// This replica's holder identity, unique to each start.
    pub identity: String,
    /// The election's durations and intervals.
    pub timing: Timing,
}

/// Operator settings.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The namespaces to serve.
    pub scope: Scope,
    /// The maximum number of concurrent reconciles per kind and shard, at least 1.
    pub concurrency: u16,
    /// Timeout for one reconcile.
    pub reconcile_timeout: Duration,
    /// Timeout for an activation or a fence read.
    pub backend_timeout: Duration,
    /// Timeout for the proof of one boundary.
    pub proof_timeout: Duration,
    /// Server-side timeout of a watch request, after which the watch reconnects. A dead connection is
    /// detected 5 s later, and delays takeovers until then.
    pub watch_timeout: Duration,
    /// Leader election settings. Without them, no other operator should serve the same namespaces.
    pub election: Option<Election>,
    /// The time beyond `watch_timeout` that a watch may get no response before `/livez` fails.
    pub watch_grace: Duration,
    /// The interval for reporting Leases without a FencedLock, and the grace period for a newly seen Lease.
    pub undeclared_round: Duration,
    pub discovery: Discovery,
    /// The interval at which the rows of undeclared locks are updated. Workloads are scanned less often.
    pub discovery_round: Duration,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            scope: Scope::Cluster,
            concurrency: 16,
            reconcile_timeout: Duration::from_secs(30),
            backend_timeout: Duration::from_secs(10),
            proof_timeout: Duration::from_secs(30),
            watch_timeout: Duration::from_secs(fencedlock_client::apiserver::WATCH_SECONDS.into()),
            election: None,
            watch_grace: Duration::from_secs(220),
            undeclared_round: Duration::from_mins(1),
            discovery: Discovery::Off,
            discovery_round: Duration::from_secs(30),
        }
    }
}

/// The polling interval for changes that produce no event, such as a restored permission or a repaired
/// reservation.
pub(super) const POLL_INTERVAL: Duration = Duration::from_secs(15);

/// The maximum requeue delay for a known deadline.
const MAX_REQUEUE_DELAY: Duration = Duration::from_hours(6);

/// The delay until just after `deadline`, capped so that it cannot overflow a timer.
pub(super) fn wait_until(deadline: Timestamp) -> Duration {
    let wait = Duration::try_from(deadline.duration_since(Timestamp::now())).unwrap_or_default();
    wait.saturating_add(Duration::from_millis(100))
        .min(MAX_REQUEUE_DELAY)
}

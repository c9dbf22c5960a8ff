//! The metrics that are computed from the caches on each scrape.

use std::{collections::BTreeMap, fmt, sync::Arc, time::Instant};

use fencedlock_core::api::{BoundaryType, BoundaryVerdict, Fenced, LockClass, OwnerGrant, Verdict};
use fencedlock_rules::spec::acceptance::{self, ExpiryState};
use k8s_openapi::jiff::Timestamp;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{MetricType, gauge::ConstGauge},
};
use tokio::sync::watch;

use super::{
    facts::orphans,
    metrics::Metrics,
    objects::summary::{BoundarySummary, LockSummary},
    shard::Shard,
    shards::Shards,
};

/// A Prometheus collector that counts the cached locks and boundaries on each scrape.
#[derive(Debug)]
pub(super) struct CacheCollector {
    pub(super) shards: Arc<Shards>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) is_leader: watch::Receiver<bool>,
}

/// Encodes a gauge family with one series for each pair of label values.
fn encode_gauge_family<A, B>(
    encoder: &mut DescriptorEncoder<'_>,
    (name, help): (&str, &str),
    labels: [&str; 2],
    count: BTreeMap<(A, B), i64>,
    label_values: impl Fn(A, B) -> [String; 2],
) -> fmt::Result {
    let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
    for ((a, b), number) in count {
        let [a, b] = label_values(a, b);
        ConstGauge::new(number).encode(metric.encode_family(&[(labels[0], a), (labels[1], b)])?)?;
    }
    Ok(())
}

/// The label value for a class or type. A malformed object has neither.
pub(super) fn kind(kind: Option<impl fmt::Debug>) -> String {
    kind.map_or_else(|| "Malformed".into(), |kind| format!("{kind:?}"))
}

fn encode_unreachable(
    encoder: &mut DescriptorEncoder<'_>,
    counts: &BTreeMap<BoundaryType, i64>,
) -> fmt::Result {
    let help = "WriteBoundaries whose store does not answer the operator, by type";
    let mut metric =
        encoder.encode_descriptor("boundaries_unreachable", help, None, MetricType::Gauge)?;
    for (type_, &count) in counts {
        ConstGauge::new(count).encode(metric.encode_family(&[("type", type_.to_string())])?)?;
    }
    Ok(())
}

impl CacheCollector {
    fn encode_watch_health(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let help = "Time of the last successful response to a watch, in Unix seconds; with several \
                    namespaces, the oldest one";
        let mut last_response = encoder.encode_descriptor(
            "watch_last_answer_timestamp_seconds",
            help,
            None,
            MetricType::Gauge,
        )?;

        let mut oldest = BTreeMap::new();
        for (kind, at) in self
            .shards
            .all()
            .into_iter()
            .flat_map(|shard| shard.watch_health.last_success())
        {
            let oldest = oldest.entry(kind).or_insert(at);
            *oldest = at.min(*oldest);
        }

        for (kind, at) in oldest {
            ConstGauge::new(at).encode(last_response.encode_family(&[("kind", kind)])?)?;
        }
        Ok(())
    }

    fn encode_leader(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let help = "1 on the leading replica, 0 on standbys";
        let leader = encoder.encode_descriptor("leader", help, None, MetricType::Gauge)?;
        ConstGauge::new(i64::from(*self.is_leader.borrow())).encode(leader)
    }

    fn encode_unclassified_leases(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let unclassified = |shard: Arc<Shard>| {
            shard.caches.unclassified.count(Timestamp::now(), |lease| {
                shard.caches.leases.is_followed(lease)
            })
        };
        let unclassified: usize = self.shards.all().into_iter().map(unclassified).sum();

        let help = "Leases used as locks that have neither a FencedLock nor a suppression; node heartbeats \
                    and API server identities are not counted";
        let leases =
            encoder.encode_descriptor("unclassified_leases", help, None, MetricType::Gauge)?;
        ConstGauge::new(i64::try_from(unclassified).unwrap_or(i64::MAX)).encode(leases)
    }

    fn encode_unreconciled_operations(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let mut open = BTreeMap::<&str, u64>::new();
        for (reason, number) in self
            .shards
            .all()
            .iter()
            .flat_map(|shard| shard.jobs.ledgers.unreconciled())
        {
            let sum = open.entry(reason.as_str()).or_default();
            *sum = sum.saturating_add(number);
        }

        let help = "Entries of operation ledgers that need manual reconciliation, by reason: the outcome \
                    is overdue, or a work item was sent more than once; LedgerUnread counts ledgers that \
                    cannot be read";
        let mut unreconciled =
            encoder.encode_descriptor("operations_unreconciled", help, None, MetricType::Gauge)?;
        for (reason, number) in open {
            ConstGauge::new(i64::try_from(number).unwrap_or(i64::MAX))
                .encode(unreconciled.encode_family(&[("reason", reason)])?)?;
        }
        Ok(())
    }

    fn encode_orphaned_guards(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let orphans = orphans::all(&self.shards.all());
        let help = "Guards that were left behind without their WriteBoundary or FencedLock";
        let guards = encoder.encode_descriptor("orphaned_guards", help, None, MetricType::Gauge)?;
        ConstGauge::new(i64::try_from(orphans.len()).unwrap_or(i64::MAX)).encode(guards)
    }
}

impl Collector for CacheCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let now = Timestamp::now();
        let mut counts = Counts::new();
        for shard in self.shards.all() {
            self.metrics
                .leases_expired(shard.caches.leases.take_expiry_count(Instant::now()));
            shard.caches.locks.summaries(|lock| counts.add_lock(lock));
            shard.caches.rows.summaries(|row| counts.add_lock(row));
            shard
                .caches
                .boundaries
                .summaries(|boundary| counts.add_boundary(boundary, now));
        }

        self.encode_watch_health(&mut encoder)?;
        encode_unreachable(&mut encoder, &counts.unreachable)?;
        self.encode_leader(&mut encoder)?;
        self.encode_unclassified_leases(&mut encoder)?;
        self.encode_unreconciled_operations(&mut encoder)?;
        self.encode_orphaned_guards(&mut encoder)?;

        counts.encode(&mut encoder)
    }
}

/// The numbers of cached locks and boundaries, by the labels of each metric. There may be 100,000 objects, so they are
/// counted by enum value, and labels are formatted only for the totals.
#[derive(Default)]
struct Counts {
    locks: BTreeMap<(Option<LockClass>, Option<Verdict>), i64>,
    fenced: BTreeMap<(Option<LockClass>, Fenced), i64>,
    owners: BTreeMap<(Option<LockClass>, OwnerGrant), i64>,
    boundaries: BTreeMap<(Option<BoundaryType>, Option<BoundaryVerdict>), i64>,
    accepted: BTreeMap<(Option<BoundaryType>, ExpiryState), i64>,
    unreachable: BTreeMap<BoundaryType, i64>,
}

impl Counts {
    /// Starts with a series of zero unreachable boundaries for each type of store outside the cluster.
    fn new() -> Self {
        let stores = BoundaryType::ALL
            .into_iter()
            .filter(|type_| type_.kind().is_outside_cluster);

        Self {
            unreachable: stores.map(|type_| (type_, 0)).collect(),
            ..Self::default()
        }
    }

    fn add_lock(&mut self, lock: &LockSummary) {
        let fenced = lock.fenced.unwrap_or(Fenced::No);
        *self.locks.entry((lock.class, lock.verdict)).or_default() += 1;
        *self.fenced.entry((lock.class, fenced)).or_default() += 1;

        if let Some(grant) = lock.grant {
            *self.owners.entry((lock.class, grant)).or_default() += 1;
        }
    }

    fn add_boundary(&mut self, boundary: &BoundarySummary, now: Timestamp) {
        *self
            .boundaries
            .entry((boundary.type_, boundary.verdict))
            .or_default() += 1;

        if let Some(type_) = boundary.type_.filter(|_| boundary.is_unreachable) {
            *self.unreachable.entry(type_).or_default() += 1;
        }

        if let Some(expires) = boundary
            .times
            .as_ref()
            .and_then(|times| times.acceptance_expires)
        {
            let (expiry, _) =
                acceptance::expiry_state_until(expires, now, acceptance::WARNING_PERIOD);
            *self.accepted.entry((boundary.type_, expiry)).or_default() += 1;
        }
    }

    /// Encodes all counts except `unreachable`.
    fn encode(self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let help = "FencedLocks by class and verdict";
        encode_gauge_family(
            encoder,
            ("locks", help),
            ["class", "verdict"],
            self.locks,
            |class, verdict| [kind(class), verdict_label(class.is_some(), verdict)],
        )?;

        let help =
            "FencedLocks by class and by whether former owners are refused: Yes, Partly or No";
        encode_gauge_family(
            encoder,
            ("locks_fenced", help),
            ["class", "fenced"],
            self.fenced,
            |class, fenced| [kind(class), fenced.to_string()],
        )?;

        let help = "Owners of FencedLocks by the lock's class and the state of their grant; Blocked and \
                    Revoked owners cannot work without intervention";
        encode_gauge_family(
            encoder,
            ("owners", help),
            ["class", "grant"],
            self.owners,
            |class, grant| [kind(class), format!("{grant:?}")],
        )?;

        let help = "Risk acceptances of WriteBoundaries by type and expiry state; EndsSoon means within 30 days";
        encode_gauge_family(
            encoder,
            ("risk_acceptances", help),
            ["type", "term"],
            self.accepted,
            |type_, expiry| [kind(type_), format!("{expiry:?}")],
        )?;

        let help = "WriteBoundaries by type and verdict";
        encode_gauge_family(
            encoder,
            ("boundaries", help),
            ["type", "verdict"],
            self.boundaries,
            |type_, verdict| [kind(type_), verdict_label(type_.is_some(), verdict)],
        )
    }
}

/// The label value for a verdict. A malformed object counts as invalid.
pub(super) fn verdict_label(is_well_formed: bool, verdict: Option<impl fmt::Debug>) -> String {
    if is_well_formed {
        verdict.map_or_else(|| "None".into(), |v| format!("{v:?}"))
    } else {
        "Invalid".to_owned()
    }
}

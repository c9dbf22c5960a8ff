//! Repeats discovery for one shard: gather, plan, write and report.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    pin::pin,
    sync::Arc,
    time::Duration,
};

use fencedlock_core::api::FencedLock;
use k8s_openapi::jiff::Timestamp;
use prometheus_client::metrics::gauge::Gauge;
use tokio::time::sleep;

use super::{
    plan::{self, Facts},
    quotas,
    scan::{self, Scan},
    usage::{self, Declared},
    writes::{self, Failures},
};
use crate::{
    error::{Error, run_isolated},
    objects::key::key_of,
    settings::Discovery,
    shard::Shard,
    shards::Shards,
    state::{discovery::Deletion, watch_health::WatchState},
};

/// The rounds between two scans. With rounds of 30 s, two scans of a minute each still find a workload within five.
const ROUNDS_BETWEEN_SCANS: u32 = 6;
const QUOTA_TIMEOUT: Duration = Duration::from_secs(30);
const SCAN_TIMEOUT: Duration = Duration::from_mins(15);
/// How often a replica checks whether it may discover.
const READINESS_POLL: Duration = Duration::from_millis(250);
/// For how many rounds a standby keeps a deletion, in case it takes over before the leader has recorded it.
const STANDBY_ROUNDS: u32 = 20;
/// For how long a leader keeps a deletion that it cannot record.
const DELETION_LIFETIME: Duration = Duration::from_hours(24);

/// Keeps the shard's rows. Never returns.
pub(crate) async fn run(shard: Arc<Shard>, shards: Arc<Shards>) {
    if shard.settings.discovery == Discovery::Off {
        return std::future::pending().await;
    }

    loop {
        wait_as_standby(&shard).await;

        let mut leader = Leader::new(&shard, &shards);
        let has_to_stop = async {
            while may_discover(&shard) {
                sleep(READINESS_POLL).await;
            }
        };
        tokio::select! {
            () = Box::pin(leader.keep_rows()) => {}
            () = has_to_stop => {}
        }
    }
}

/// Until the locks and the Leases are listed, every lock seems undeclared and every Lease gone.
fn may_discover(shard: &Shard) -> bool {
    let watches = &shard.caches.watches;
    shard.is_leading()
        && *watches.locks.borrow() == WatchState::Running
        && *watches.leases.borrow() == WatchState::Running
}

async fn wait_as_standby(shard: &Shard) {
    let state = &shard.caches.discovery;
    let lifetime = shard.settings.discovery_round * STANDBY_ROUNDS;
    state.set_unused(None);

    while !may_discover(shard) {
        state.retain_deletions(|deletion| deletion.seen.elapsed() < lifetime);
        sleep(READINESS_POLL).await;
    }
}

/// What the leading replica remembers between rounds.
struct Leader<'a> {
    shard: &'a Shard,
    shards: &'a Shards,
    scan: Option<Scan>,
    quotas: BTreeMap<String, usize>,
    /// The rows that the last round created, which the watch may not have shown yet.
    created: Vec<FencedLock>,
    /// The namespaces that have failed since the last scan. The shard's own scope stands for all of its namespaces.
    failing: BTreeSet<String>,
    /// The number of those that the gauge counts.
    counted: i64,
    gauge: Gauge,
}

impl Drop for Leader<'_> {
    fn drop(&mut self) {
        self.gauge.dec_by(self.counted);
    }
}

impl<'a> Leader<'a> {
    fn new(shard: &'a Shard, shards: &'a Shards) -> Self {
        Self {
            shard,
            shards,
            scan: None,
            quotas: BTreeMap::new(),
            created: Vec::new(),
            failing: BTreeSet::new(),
            counted: 0,
            gauge: shard.metrics.discovery_failures.clone(),
        }
    }

    async fn keep_rows(&mut self) {
        let interval = self.shard.settings.discovery_round;
        let scope = self.shard.namespace.clone().unwrap_or_default();

        loop {
            let gathered = Box::pin(self.gather()).await;
            let mut failures = self.round(gathered.is_ok()).await;
            failures.extend(gathered.err().map(|error| (scope.clone(), error)));
            if let Some(scan) = &mut self.scan {
                failures.extend(scan.take_errors());
            }
            self.report(&failures, true);

            // A permission that the chart has just granted takes a moment to arrive.
            let rounds = if self.scan.is_some() {
                ROUNDS_BETWEEN_SCANS
            } else {
                1
            };
            for _ in 0..rounds {
                sleep(interval).await;
                let failures = self.round(false).await;
                self.report(&failures, false);
            }
        }
    }

    /// Reads the quotas and scans the workloads. If that fails, the last results stay.
    async fn gather(&mut self) -> Result<(), Error> {
        let shard = self.shard;
        let read_quotas = Box::pin(quotas::read(shard));
        self.quotas =
            run_isolated("listing the quotas".to_owned(), QUOTA_TIMEOUT, read_quotas).await?;

        let scan = Scan::begin();
        if shard.settings.discovery == Discovery::Leases {
            self.scan = Some(scan);
            return Ok(());
        }

        let sought = usage::sought(shard, &self.rows(), &self.deletions());
        let scanning = Box::pin(scan::workloads(
            scan,
            &shard.client,
            shard.namespace.as_deref(),
            sought,
        ));
        let mut scanning = pin!(run_isolated(
            "scanning the workloads".to_owned(),
            SCAN_TIMEOUT,
            scanning
        ));

        // The Leases do not wait for a long scan.
        loop {
            if let Ok(scan) =
                tokio::time::timeout(shard.settings.discovery_round, &mut scanning).await
            {
                self.scan = Some(scan?);
                return Ok(());
            }

            let failures = self.round(false).await;
            self.report(&failures, false);
        }
    }

    async fn round(&mut self, is_scan_current: bool) -> Failures {
        let (shard, scan) = (self.shard, self.scan.as_ref());
        let is_followed = |lease: &_| shard.caches.leases.is_followed(lease);
        let declared = Declared::read(&self.shards.all(), scan);
        let deletions = self.deletions();

        let plan = plan::plan(&Facts {
            leases: &shard.caches.unclassified.undeclared(is_followed),
            scan,
            is_scan_current,
            declared: &declared.workloads,
            is_replaced: &|namespace, deleted| declared.replaces(shard, namespace, deleted),
            deletions: &deletions,
            rows: &self.rows(),
            free_quota: &quotas::free(shard, &self.quotas),
            chosen_labels: &shard.metrics.lock_labels,
            now: Timestamp::now(),
        });

        if let Some(scan) = scan.filter(|_| is_scan_current) {
            forget_recorded(shard, scan, &plan.unrecorded_deletions());
            publish_unused(shard, scan);
        }

        let outcome = writes::apply(shard, plan, scan, is_scan_current).await;
        self.created = outcome.created;
        outcome.failures
    }

    fn deletions(&self) -> Vec<Deletion> {
        let all = self.shard.caches.discovery.deletions().into_iter();
        all.map(|deletion| usage::with_runners(deletion, self.scan.as_ref()))
            .collect()
    }

    fn rows(&self) -> Vec<FencedLock> {
        let cache = &self.shard.caches.rows;
        let mut keys = cache.keys(|_, _| true);
        // Of two rows for one lock, every round keeps the same one.
        keys.sort_unstable();

        let unseen = self
            .created
            .iter()
            .filter(|row| keys.binary_search(&key_of(*row)).is_err());
        keys.iter()
            .filter_map(|key| cache.object(key)?.ok())
            .chain(unseen.cloned())
            .collect()
    }

    /// Logs each failure when it begins. Only the round after a scan tries everything, so only it can end one.
    fn report(&mut self, failures: &Failures, is_complete: bool) {
        if is_complete {
            self.failing
                .retain(|namespace| failures.contains_key(namespace));
        }
        for (namespace, error) in failures {
            if self.failing.insert(namespace.clone()) {
                tracing::warn!(namespace, %error, "not every undeclared lock is listed");
            }
        }

        let count = i64::try_from(self.failing.len()).unwrap_or(i64::MAX);
        self.gauge
            .inc_by(count - std::mem::replace(&mut self.counted, count));
    }
}

/// Forgets the deletions from before the scan that the rows have recorded, or that left no lock behind.
fn forget_recorded(shard: &Shard, scan: &Scan, unrecorded: &HashSet<String>) {
    shard.caches.discovery.retain_deletions(|deletion| {
        let is_open = deletion.seen >= scan.began || unrecorded.contains(&deletion.record.name);
        is_open && deletion.seen.elapsed() < DELETION_LIFETIME
    });
}

/// Tells the reconciles which locks are unused, and requeues those whose status says otherwise.
fn publish_unused(shard: &Shard, scan: &Scan) {
    // Without the workloads, nothing shows that a lock has none.
    let knows_workloads = shard.settings.discovery == Discovery::All;
    let unused = if knows_workloads {
        usage::unused_locks(shard, scan)
    } else {
        HashSet::new()
    };
    let outdated = shard
        .caches
        .locks
        .keys(|key, lock| lock.is_unused != unused.contains(key));

    shard.caches.discovery.set_unused(Some(unused));
    shard.lock_queue.push_all(&outdated);
}

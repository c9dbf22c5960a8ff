//! A shard serves one scope independently: the whole cluster, or one of several namespaces. Its state is only
//! a cache, so losing it at any point loses no epoch.

use std::{
    collections::{BTreeMap, HashMap},
    fmt,
    sync::Arc,
    time::Instant,
};

use fencedlock_core::{
    api::{BoundaryType, FencedLock, WriteBoundary},
    epoch::{Epoch, recorded::GrantState, term::LeaseView},
};
use fencedlock_store::{
    Activation, Backends, Observation, OperatorIdentity, Owner, recent::RecentReads,
};
use kube::{Client, ResourceExt};
use parking_lot::Mutex;
use tokio::sync::{Notify, OnceCell, watch};

pub(super) use super::objects::parsed::ParsedObject;
use super::{
    error::{Error, run_isolated},
    metrics::{Metrics, ReconcileKind},
    objects::{
        fingerprint::fingerprint,
        key::{ObjectKey, SpecVersion, key_of, spec_version},
        trim::trimming,
    },
    queue::{Queue, RequeueAfter},
    settings::Settings,
    state::{
        background::BackgroundJobs,
        boundary_watches::BoundaryWatches,
        cache::Cache,
        cleanups::Cleanups,
        coverage::CoverageChecks,
        discovery::DiscoveryState,
        failovers::Failovers,
        failures::{Failure, Failures},
        followed::{CachedPod, Followed},
        groups::Groups,
        guard_index::GuardIndex,
        guard_record::GuardRecord,
        ledgers::Ledgers,
        logins::Logins,
        previews::Previews,
        proofs::Proofs,
        renewals::Renewals,
        unclassified::Unclassified,
        watch_health::{self, WatchHealth, Watches},
    },
    write::{events::EventPublisher, reservation::Reservations, status::StatusWriter},
};

/// The start time and the result of a fence read.
pub(super) type FenceRead = (Instant, Observation);

/// The boundaries of a namespace, by their names.
pub(super) type BoundaryList =
    Result<Arc<BTreeMap<String, ParsedObject<WriteBoundary>>>, Arc<kube::Error>>;

/// Identifies an activation job: the owner, and the boundary's uid and generation.
pub(super) type ActivationId = (Owner, SpecVersion);

/// The ID of the job that activates an owner at a boundary.
pub(super) fn activation_id(owner: &Owner, boundary: &WriteBoundary) -> ActivationId {
    (owner.clone(), spec_version(boundary))
}

/// The clients, caches and queues of one scope.
pub(super) struct Shard {
    pub(super) client: Client,
    /// The client for reads of locks and boundaries. It removes the metadata that no decision reads.
    pub(super) trimming_client: Client,
    /// The client for watches. It records each response in `watch_health`.
    pub(super) watch_client: Client,
    pub(super) namespace: Option<String>,
    pub(super) settings: Settings,
    pub(super) backends: Arc<dyn Backends>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) caches: ShardCaches,
    pub(super) jobs: ShardJobs,
    pub(super) writers: ShardWriters,
    pub(super) lock_queue: Queue,
    pub(super) boundary_queue: Queue,
    pub(super) failures: Failures,
    /// Notified when a ServiceAccount boundary may have been deleted. All shards share it.
    pub(super) deletions: Arc<Notify>,
    /// The time of the last response to each watch.
    pub(super) watch_health: Arc<WatchHealth>,
    /// Whether this replica is the leader. A standby only keeps its caches warm.
    pub(super) is_leader: watch::Receiver<bool>,
    /// Epochs that this process minted and that are not active yet, each with the start time of the reconcile
    /// that minted it.
    minted: Mutex<HashMap<ObjectKey, (Epoch, Instant)>>,
}

/// What the watches and reads have shown.
pub(super) struct ShardCaches {
    /// The declarations.
    pub(super) locks: Cache<FencedLock>,
    /// The FencedLocks that discovery has created, until they get a class. No reconcile sees them.
    pub(super) rows: Cache<FencedLock>,
    pub(super) discovery: DiscoveryState,
    pub(super) boundaries: Cache<WriteBoundary>,
    pub(super) watches: Watches,
    pub(super) boundaries_by_lock: Groups,
    pub(super) leases: Followed<LeaseView>,
    pub(super) renewals: Renewals,
    pub(super) unclassified: Unclassified,
    pub(super) pods: Followed<CachedPod>,
    /// Shared list requests for boundaries, by namespace.
    pub(super) boundary_lists: RecentReads<String, BoundaryList>,
    pub(super) failovers: Failovers,
    /// The operator's user, once a fix has needed it.
    pub(super) own_identity: OnceCell<OperatorIdentity>,
}

/// The work that runs in the background, with its results.
pub(super) struct ShardJobs {
    /// Activation jobs, by boundary.
    pub(super) activations: BackgroundJobs<ObjectKey, ActivationId, Activation>,
    /// Fence reads, by boundary. Each is used to mint at most one epoch.
    pub(super) fence_reads: BackgroundJobs<ObjectKey, SpecVersion, FenceRead>,
    /// The boundaries' proof attempts and proofs.
    pub(super) proofs: Arc<Proofs>,
    /// The workers' permissions, compared with the guarded targets.
    pub(super) coverage: CoverageChecks,
    /// The latest counts from the ledgers of external receivers.
    pub(super) ledgers: Ledgers,
    /// What the stores of boundaries without a lock show.
    pub(super) previews: Previews,
    /// Tasks that receive change notifications from backends.
    pub(super) boundary_watches: BoundaryWatches,
    pub(super) cleanups: Arc<Cleanups>,
}

/// What writes to the API server.
pub(super) struct ShardWriters {
    pub(super) statuses: StatusWriter,
    pub(super) events: EventPublisher,
    pub(super) reservations: Reservations,
    /// The record of enforcing guards. All shards share it.
    pub(super) record: Arc<GuardRecord>,
}

impl fmt::Debug for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shard")
            .field("namespace", &self.namespace)
            .finish_non_exhaustive()
    }
}

/// The arguments for creating a shard.
pub(super) struct ShardConfig {
    pub(super) client: Client,
    pub(super) namespace: Option<String>,
    pub(super) settings: Settings,
    pub(super) backends: Arc<dyn Backends>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) guards: Arc<GuardIndex>,
    pub(super) logins: Arc<Logins>,
    pub(super) deletions: Arc<Notify>,
    pub(super) record: Arc<GuardRecord>,
    pub(super) cleanups: Arc<Cleanups>,
    pub(super) watch_health: Arc<WatchHealth>,
    pub(super) is_leader: watch::Receiver<bool>,
}

impl Shard {
    pub(super) fn new(config: ShardConfig) -> Self {
        let trimming_client = trimming(
            config.client.clone(),
            Arc::clone(&config.metrics.lock_labels),
        );
        let lock_queue = Queue::default();

        Self {
            caches: ShardCaches {
                locks: Cache::default(),
                rows: Cache::default(),
                discovery: DiscoveryState::default(),
                boundaries: Cache::default(),
                watches: Watches::default(),
                boundaries_by_lock: Groups::default(),
                leases: Followed::default(),
                renewals: Renewals::default(),
                unclassified: Unclassified::default(),
                pods: Followed::default(),
                boundary_lists: RecentReads::serial(),
                failovers: Failovers::default(),
                own_identity: OnceCell::new(),
            },
            jobs: ShardJobs {
                activations: BackgroundJobs::for_takeovers(),
                fence_reads: BackgroundJobs::for_takeovers(),
                proofs: Arc::new(Proofs::new(Arc::clone(&config.backends))),
                coverage: CoverageChecks::new(config.guards),
                ledgers: Ledgers::default(),
                previews: Previews::default(),
                boundary_watches: BoundaryWatches::new(config.logins),
                cleanups: config.cleanups,
            },
            writers: ShardWriters {
                statuses: StatusWriter::new(config.client.clone(), trimming_client.clone()),
                events: EventPublisher::new(config.client.clone()),
                reservations: Reservations::new(config.client.clone()),
                record: config.record,
            },
            watch_client: watch_health::instrument(
                config.client.clone(),
                Arc::clone(&config.watch_health),
            ),
            namespace: config.namespace,
            settings: config.settings,
            backends: config.backends,
            metrics: config.metrics,
            deletions: config.deletions,
            boundary_queue: lock_queue.companion(),
            lock_queue,
            trimming_client,
            client: config.client,
            watch_health: config.watch_health,
            is_leader: config.is_leader,
            failures: Failures::default(),
            minted: Mutex::default(),
        }
    }

    /// Whether this replica is the leader.
    pub(super) fn is_leading(&self) -> bool {
        *self.is_leader.borrow()
    }

    /// Whether objects in this namespace are watched by this shard.
    pub(super) fn watches_namespace(&self, namespace: &str) -> bool {
        self.namespace.as_deref().is_none_or(|own| own == namespace)
    }

    /// The first cached boundary of this type that refers to the lock.
    pub(super) fn boundary_of_type(
        &self,
        lock: &ObjectKey,
        type_: BoundaryType,
    ) -> Option<ObjectKey> {
        let mut members = self.caches.boundaries_by_lock.members(lock).into_iter();
        members.find(|key| {
            self.caches
                .boundaries
                .matches(key, |summary| summary.type_ == Some(type_))
        })
    }

    /// Records the lock's `status.epoch`, and returns the highest epoch that this process has seen for its
    /// uid.
    pub(super) fn track_highest_epoch(&self, lock: &FencedLock) -> Option<Epoch> {
        let uid = fingerprint(lock.uid()?);
        let now = lock.status.as_ref().and_then(|s| s.epoch);

        let highest = self.caches.locks.derived(&key_of(lock), |notes| {
            let before = notes
                .highest_epoch
                .filter(|(noted_uid, _)| *noted_uid == uid)
                .map(|(_, epoch)| epoch);
            let highest = before.max(now);
            notes.highest_epoch = highest.map(|epoch| (uid, epoch));
            highest
        });

        // A lock that has left the cache has no recorded history.
        highest.unwrap_or(now)
    }

    /// Runs one reconcile with a timeout, panic isolation and metrics.
    pub(super) async fn run_reconcile(
        &self,
        kind: ReconcileKind,
        key: &ObjectKey,
        reconcile: impl Future<Output = Result<RequeueAfter, Error>>,
    ) -> Result<RequeueAfter, Error> {
        self.metrics.reconcile_started(kind, key);
        let started = Instant::now();

        let outcome = run_isolated(
            format!("reconciling {key}"),
            self.settings.reconcile_timeout,
            reconcile,
        )
        .await;

        self.metrics.reconcile_finished(kind, started.elapsed());
        outcome
    }

    /// Counts a failed reconcile, and counts its object as failing until the next one has ended.
    pub(super) fn record_failure(&self, kind: ReconcileKind, key: &ObjectKey, error: &Error) {
        let gauge = self.metrics.reconcile_failed(kind, error.category());
        self.failures.insert(kind, key, Failure::counted_in(gauge));
    }

    /// Updates the transition and grant latency metrics. `lock` is the stored lock, and `started` is the
    /// start of the reconcile.
    pub(super) fn measure_grant(&self, lock: &FencedLock, minted: bool, started: Instant) {
        let Some(grant) = lock.status.as_ref().and_then(|s| s.grant.as_ref()) else {
            return;
        };

        let key = key_of(lock);
        let mut all = self.minted.lock();
        if minted {
            self.metrics.term_began();
            all.insert(key.clone(), (grant.epoch, started));
        }

        if grant.state == GrantState::Active
            && let Some((epoch, since)) = all.remove(&key)
            && epoch == grant.epoch
        {
            self.metrics.granted(since.elapsed());
        }
    }

    /// Discards cached results after a leadership change, because another replica may have newer ones. Keeps
    /// the record of issued epochs.
    pub(super) fn reset_caches(&self) {
        self.jobs.proofs.reset_caches();
        self.jobs.coverage.forget_all();
        self.jobs.boundary_watches.forget_all();
        self.jobs.ledgers.forget_all();
        self.jobs.previews.forget_all();
        self.jobs.activations.forget_all();
        self.jobs.fence_reads.forget_all();
    }

    /// Subscribes a lock to its Lease, unless the lock was deleted. Requeues the other locks on the old and
    /// the new Lease, because the oldest among them may have changed.
    pub(super) fn follow_lease(&self, lock: &ObjectKey, lease: Option<&ObjectKey>) {
        self.lock_queue.push_all(
            &self
                .caches
                .leases
                .follow(lock, lease.filter(|_| self.caches.locks.contains(lock))),
        );
    }

    /// Drops all state of a deleted lock.
    pub(super) fn forget_lock(&self, key: &ObjectKey) {
        self.caches.locks.remove(key);
        self.lock_queue.set_failing(key, false);
        self.follow_lease(key, None);
        self.caches.pods.follow(key, None);
        self.minted.lock().remove(key);
    }

    /// Drops all state of a deleted boundary.
    pub(super) fn forget_boundary(&self, key: &ObjectKey) {
        self.caches.boundaries.remove(key);
        self.boundary_queue.set_failing(key, false);
        self.forget_evidence(key);
        self.caches.failovers.deleted(key);
        self.jobs.coverage.forget(key);
        self.jobs.ledgers.forget(key);
        self.jobs.previews.forget(key);
    }

    /// Drops what this process knows about a boundary's guard, and stops polling it.
    pub(super) fn forget_evidence(&self, key: &ObjectKey) {
        self.jobs.activations.forget(key);
        self.jobs.fence_reads.forget(key);
        self.jobs.proofs.forget(key);
        self.jobs.boundary_watches.forget(key);
    }
}

//! Starts the shards and runs them until shutdown.

use std::{net::TcpListener, sync::Arc, time::Instant};

use fencedlock_store::Backends;
use futures::{
    FutureExt,
    future::{self, BoxFuture},
};
use kube::Client;
use thiserror::Error;
use tokio::{
    sync::{Notify, OnceCell, watch as watch_channel},
    task::JoinSet,
};
use tokio_util::sync::CancellationToken;

use super::{
    discovery, endpoints, heartbeat, leadership,
    metrics::Metrics,
    reconcile::{self, unclassified},
    recorder::Recorder,
    served_crds::ServedCrds,
    settings::{Scope, Settings},
    shard::{Shard, ShardConfig},
    shards::Shards,
    state::{
        cleanups::Cleanups, guard_index::GuardIndex, guard_record::GuardRecord, logins::Logins,
        watch_health::WatchHealth,
    },
    watch,
};

/// An operator task ended unexpectedly, which is a bug. The process must exit so that it is restarted.
#[derive(Debug, Error)]
#[error("an operator task ended unexpectedly, which is a bug in fencedlock: {0}")]
pub struct Stopped(String);

/// Runs the operator until `stop` is cancelled, then finishes the reconciles in progress. Serves `/livez`,
/// `/readyz` and `/metrics` on `listener`, if given.
///
/// # Errors
/// If a task ends unexpectedly. The other tasks are stopped before this returns.
pub async fn run(
    client: Client,
    settings: Settings,
    backends: Arc<dyn Backends>,
    metrics: Arc<Metrics>,
    listener: Option<TcpListener>,
    stop: CancellationToken,
) -> Result<(), Stopped> {
    let (operator, cleanup) = prepare(client, settings, backends, metrics, listener, stop);
    future::join(operator, cleanup).await.0
}

/// Returns the two parts of [`run()`], which must be polled together. Once the first has ended or was dropped, the
/// second opens the guards of boundaries that were just deleted, and ends too.
pub fn prepare(
    client: Client,
    settings: Settings,
    backends: Arc<dyn Backends>,
    metrics: Arc<Metrics>,
    listener: Option<TcpListener>,
    stop: CancellationToken,
) -> (
    BoxFuture<'static, Result<(), Stopped>>,
    BoxFuture<'static, ()>,
) {
    let namespaces: Vec<Option<String>> = match &settings.scope {
        Scope::Cluster => vec![None],
        Scope::Namespaces(names) => names.iter().cloned().map(Some).collect(),
    };

    let is_leader = watch_channel::Sender::new(false);
    let context = ShardContext {
        client,
        settings,
        logins: Arc::new(Logins::new(backends.timers().login_memory)),
        backends,
        metrics,
        shards: Arc::new(Shards::new(namespaces.len())),
        guards: Arc::default(),
        deletions: Arc::default(),
        record: Arc::default(),
        cleanups: Arc::default(),
        is_leader: is_leader.subscribe(),
    };

    let recorder = context.clone().into_recorder();

    let stopping = context.cleanups.stopping.clone().drop_guard();
    let operator = async move {
        let _stopping = stopping;
        run_shards(context, namespaces, is_leader, listener, stop).await
    };

    (operator.boxed(), recorder.run().boxed())
}

/// Starts the election, the endpoints, the heartbeat, the check of the CRDs and one shard for each namespace, and waits for their end.
async fn run_shards(
    context: ShardContext,
    namespaces: Vec<Option<String>>,
    is_leader: watch_channel::Sender<bool>,
    listener: Option<TcpListener>,
    stop: CancellationToken,
) -> Result<(), Stopped> {
    let ShardContext {
        client,
        settings,
        backends,
        metrics,
        shards,
        deletions,
        ..
    } = context.clone();

    let mut tasks = JoinSet::new();
    let mut crds = ServedCrds::new(client.clone());
    tasks.spawn(
        leadership::run(
            client.clone(),
            settings.election.clone(),
            crds.subscribe(),
            is_leader.clone(),
            stop.clone(),
        )
        .map(Ok),
    );

    if let Some(listener) = listener {
        let serving = endpoints::serve(
            listener,
            Arc::clone(&shards),
            Arc::clone(&metrics),
            is_leader.subscribe(),
            crds.subscribe(),
            stop.clone(),
        );
        tasks.spawn(async {
            serving
                .await
                .map_err(|error| Stopped(format!("/livez, /readyz and /metrics: {error}")))
        });
    }

    let heartbeat = heartbeat::run(client.clone(), settings.clone(), is_leader.subscribe());
    tasks.spawn(
        stop.clone()
            .run_until_cancelled_owned(heartbeat)
            .map(|_| Ok(())),
    );

    stop.run_until_cancelled(crds.refresh()).await;
    tasks.spawn(
        stop.clone()
            .run_until_cancelled_owned(crds.follow())
            .map(|_| Ok(())),
    );

    let release = reconcile::release::run(
        Arc::clone(&backends),
        Arc::clone(&deletions),
        is_leader.subscribe(),
    );
    tasks.spawn(
        stop.clone()
            .run_until_cancelled_owned(release)
            .map(|_| Ok(())),
    );

    for namespace in namespaces {
        tasks.spawn(run_shard(context.clone(), namespace, stop.clone()));
    }

    join_tasks(tasks, &stop).await
}

/// Waits for all tasks. The first one that fails cancels `stop`, and its error is returned.
async fn join_tasks(
    mut tasks: JoinSet<Result<(), Stopped>>,
    stop: &CancellationToken,
) -> Result<(), Stopped> {
    let mut outcome = Ok(());
    while let Some(ended) = tasks.join_next().await {
        let ended = ended.unwrap_or_else(|error| Err(Stopped(error.to_string())));
        if ended.is_err() {
            stop.cancel();
            outcome = outcome.and(ended);
        }
    }

    outcome
}

/// Configuration and handles shared by all shards.
#[derive(Clone)]
struct ShardContext {
    client: Client,
    settings: Settings,
    backends: Arc<dyn Backends>,
    metrics: Arc<Metrics>,
    shards: Arc<Shards>,
    guards: Arc<GuardIndex>,
    logins: Arc<Logins>,
    deletions: Arc<Notify>,
    record: Arc<GuardRecord>,
    cleanups: Arc<Cleanups>,
    is_leader: watch_channel::Receiver<bool>,
}

impl ShardContext {
    /// Creates the task that writes the record of enforcing guards.
    fn into_recorder(self) -> Recorder {
        Recorder {
            client: self.client,
            settings: self.settings,
            backends: self.backends,
            shards: self.shards,
            record: self.record,
            cleanups: self.cleanups,
            is_leader: self.is_leader,
            home: OnceCell::new(),
        }
    }
}

/// Runs the watches and the reconciles of one namespace, or without one of the whole cluster, until `stop`.
async fn run_shard(
    context: ShardContext,
    namespace: Option<String>,
    stop: CancellationToken,
) -> Result<(), Stopped> {
    let watch_health = Arc::new(WatchHealth::new(Instant::now()));
    let shard = Arc::new(Shard::new(ShardConfig {
        client: context.client,
        namespace,
        settings: context.settings,
        backends: context.backends,
        metrics: context.metrics,
        guards: context.guards,
        logins: context.logins,
        deletions: context.deletions,
        record: context.record,
        cleanups: context.cleanups,
        is_leader: context.is_leader,
        watch_health,
    }));
    context.shards.add(&shard);

    let mut watches = spawn_watches(&shard);
    watches.spawn(discovery::rounds::run(Arc::clone(&shard), context.shards));

    let concurrency = usize::from(shard.settings.concurrency.max(1));
    // Reconciles of a kind start only after its initial list is complete.
    let lock_reconciles = async {
        let reconcile_one = async |key| reconcile::lock::reconcile(&shard, &key).await;
        if stop
            .run_until_cancelled(shard.caches.locks.wait_until_listed())
            .await
            .is_some()
        {
            shard
                .lock_queue
                .run(concurrency, &stop, reconcile_one)
                .await;
        }
    };

    let boundary_reconciles = async {
        let reconcile_one = async |key| reconcile::boundary::reconcile(&shard, &key).await;
        if stop
            .run_until_cancelled(shard.caches.boundaries.wait_until_listed())
            .await
            .is_some()
        {
            shard
                .boundary_queue
                .run(concurrency, &stop, reconcile_one)
                .await;
        }
    };

    // A watch task ends only by panicking, after which the shard would miss all its events.
    let ended = tokio::select! {
        _ = future::join(lock_reconciles, boundary_reconciles) => None,
        ended = watches.join_next() => ended,
    };

    shard.writers.events.flush().await;
    match ended {
        None | Some(Ok(())) if stop.is_cancelled() => Ok(()),
        Some(Err(error)) => Err(Stopped(error.to_string())),
        None | Some(Ok(())) => Err(Stopped("a watch or a queue".into())),
    }
}

/// Starts the tasks that fill a shard's caches and queues. Dropping the result aborts them.
fn spawn_watches(shard: &Arc<Shard>) -> JoinSet<()> {
    let mut watches = JoinSet::new();
    watches.spawn(watch::locks(Arc::clone(shard)));
    watches.spawn(watch::boundaries(Arc::clone(shard)));
    watches.spawn(watch::leases(Arc::clone(shard)));
    watches.spawn(watch::lapses(Arc::clone(shard)));
    watches.spawn(watch::pods(Arc::clone(shard)));
    watches.spawn(watch::leadership(Arc::clone(shard)));
    watches.spawn(unclassified::report_periodically(Arc::clone(shard)));
    watches
}

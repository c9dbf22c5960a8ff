//! Keeps the record of enforcing guards up to date, and ends the cleanups after the shards have stopped.
//!
//! Start with [`Recorder::run`]. The reconciles decide what the record contains.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use fencedlock_core::api::kinds::AfterDeletion;
use fencedlock_rules::installation::{record, record::Missing};
use fencedlock_store::Backends;
use futures::future::join_all;
use kube::{Api, Client};
use tokio::{
    sync::{OnceCell, watch},
    time::{Instant, sleep, timeout},
};

use super::{
    facts::{deletion::is_namespace_deleted, orphans},
    heartbeat::home_namespace,
    record_storage::{RecordError, synchronize},
    settings::{POLL_INTERVAL, Settings},
    shard::Shard,
    shards::Shards,
    state::{
        cleanups::Cleanups,
        guard_record::{EntryId, GuardRecord},
    },
};

/// The time between two reads of the whole record, which restore entries that were deleted by mistake.
const REREAD_INTERVAL: Duration = Duration::from_mins(10);
/// The least time between two rounds, so that many new guards cause few writes.
const MIN_INTERVAL: Duration = Duration::from_secs(3);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
/// The time for the remaining cleanups, and for the last write of the record.
const FINAL_TIMEOUTS: [Duration; 2] = [Duration::from_secs(7), Duration::from_secs(2)];

/// The task that writes the record.
pub(super) struct Recorder {
    pub(super) client: Client,
    pub(super) settings: Settings,
    pub(super) backends: Arc<dyn Backends>,
    pub(super) shards: Arc<Shards>,
    pub(super) record: Arc<GuardRecord>,
    pub(super) cleanups: Arc<Cleanups>,
    pub(super) is_leader: watch::Receiver<bool>,
    /// The namespace of the record, once it is known.
    pub(super) home: OnceCell<String>,
}

impl Recorder {
    /// Runs until the shards have stopped and the cleanups have ended. Dropping it aborts the cleanups.
    pub(super) async fn run(self) {
        let _abort = self.cleanups.abort.clone().drop_guard();
        self.cleanups
            .stopping
            .run_until_cancelled(Box::pin(self.keep_updated()))
            .await;

        let [for_cleanups, for_record] = FINAL_TIMEOUTS;
        if timeout(for_cleanups, self.cleanups.finish()).await.is_err() {
            tracing::warn!(
                "not all guards were opened in time: fencedlock audit --cluster lists the others"
            );
        }
        drop(timeout(for_record, self.synchronize(BTreeSet::new())).await);
    }

    async fn keep_updated(&self) {
        let mut is_leader = self.is_leader.clone();
        let mut reread_at = Instant::now();
        let mut last_failure = None;

        loop {
            let mut to_read = BTreeSet::new();
            if *is_leader.borrow_and_update() {
                let is_due = reread_at <= Instant::now();
                if is_due {
                    reread_at = Instant::now() + REREAD_INTERVAL;
                }
                to_read.extend(
                    record::config_maps().filter(|name| is_due || !self.record.was_read(name)),
                );

                drop(timeout(REQUEST_TIMEOUT, self.clear_ended_guards()).await);
                // An administrator may clear these entries.
                let orphans = orphans::recorded(&self.shards.all());
                to_read.extend(orphans.iter().map(|(id, _)| id.config_map()));
            } else {
                self.record.forget_stored();
            }

            let failure = self
                .synchronize(to_read)
                .await
                .err()
                .map(|error| error.to_string());
            if let Some(cause) = failure.as_ref().filter(|_| failure != last_failure) {
                tracing::warn!(
                    "the record of enforcing guards is out of date, so fencedlock audit --cluster may miss a \
                     guard that has lost its boundary or lock: {cause}"
                );
            }

            self.record.expire_opened();
            sleep(if failure.is_some() {
                POLL_INTERVAL
            } else {
                MIN_INTERVAL
            })
            .await;
            last_failure = failure;

            tokio::select! {
                _ = timeout(POLL_INTERVAL, self.record.changed.notified()) => {}
                Ok(()) = is_leader.changed() => {}
            }
        }
    }

    /// Reads these ConfigMaps, and writes those that have changes.
    async fn synchronize(&self, mut names: BTreeSet<String>) -> Result<(), RecordError> {
        names.extend(record::config_maps().filter(|name| !self.record.changes(name).is_empty()));
        if names.is_empty() {
            return Ok(());
        }

        let work = async {
            let home = self
                .home
                .get_or_try_init(|| home_namespace(&self.client, &self.settings))
                .await?;
            let api = Api::namespaced(self.client.clone(), home);
            let results = join_all(
                names
                    .iter()
                    .map(|name| synchronize(&api, &self.record, name)),
            )
            .await;
            results.into_iter().collect::<Result<(), RecordError>>()
        };

        timeout(REQUEST_TIMEOUT, work)
            .await
            .map_err(|_| RecordError::TimedOut)?
    }

    /// Finds the deleted namespaces that no watch reports, and clears the entries of guards that have ended with
    /// their boundary or their namespace.
    async fn clear_ended_guards(&self) {
        let shards = self.shards.all();

        let objects = without_boundary(&shards, AfterDeletion::EndsWithNamespace);
        let mut namespaces = orphans::unwatched_namespaces(&shards, &self.record);
        namespaces.extend(
            objects
                .iter()
                .map(|(id, _)| id.boundary.namespace().to_owned()),
        );

        let mut deleted = self.record.deleted_namespaces.lock().clone();
        deleted.retain(|namespace| namespaces.contains(namespace));
        for namespace in namespaces {
            match is_namespace_deleted(&self.client, &namespace).await {
                Some(true) => deleted.extend([namespace]),
                Some(false) => deleted.retain(|other| *other != namespace),
                None => {}
            }
        }

        for (id, _) in objects
            .iter()
            .filter(|(id, _)| deleted.contains(id.boundary.namespace()))
        {
            self.record.remove(id);
        }
        *self.record.deleted_namespaces.lock() = deleted;

        let accounts = without_boundary(&shards, AfterDeletion::Opens);
        if !accounts.is_empty() && self.backends.release_orphans().await.is_ok() {
            for (id, _) in &accounts {
                self.record.remove(id);
            }
        }
    }
}

/// The recorded guards that have lost their boundary, among the types with this behaviour after a deletion.
fn without_boundary(shards: &[Arc<Shard>], fate: AfterDeletion) -> Vec<(EntryId, Missing)> {
    orphans::recorded(shards)
        .into_iter()
        .filter(|(id, missing)| {
            id.type_.kind().after_deletion == fate && *missing == Missing::Boundary
        })
        .collect()
}

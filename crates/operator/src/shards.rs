//! The running shards and their health.

use std::{
    sync::{Arc, Weak},
    time::Instant,
};

use parking_lot::Mutex;

use super::{shard::Shard, state::watch_health::WatchState};

/// The running shards, for health checks and metrics.
#[derive(Debug)]
pub(super) struct Shards {
    /// The number of shards after start-up.
    expected: usize,
    running: Mutex<Vec<Weak<Shard>>>,
}

impl Shards {
    pub(super) fn new(expected: usize) -> Self {
        Self {
            expected,
            running: Mutex::default(),
        }
    }

    pub(super) fn add(&self, shard: &Arc<Shard>) {
        self.running.lock().push(Arc::downgrade(shard));
    }

    pub(super) fn all(&self) -> Vec<Arc<Shard>> {
        self.running
            .lock()
            .iter()
            .filter_map(Weak::upgrade)
            .collect()
    }

    /// One message for each watch that has stopped responding.
    pub(super) fn stalled_watches(&self) -> Vec<String> {
        let now = Instant::now();
        self.all()
            .into_iter()
            .flat_map(|shard| stalled_messages(&shard, now))
            .collect()
    }

    /// One message for each start-up step that is not complete. Empty when the operator is ready.
    pub(super) fn starting(&self) -> Vec<String> {
        let all = self.all();
        let missing = (all.len() < self.expected).then(|| "starting".to_owned());
        missing
            .into_iter()
            .chain(all.into_iter().flat_map(|shard| starting_messages(&shard)))
            .collect()
    }
}

/// One message for each watch of the shard that has stopped responding.
fn stalled_messages(shard: &Shard, now: Instant) -> Vec<String> {
    let limit = shard.settings.watch_timeout + shard.settings.watch_grace;
    let stalled_watches = shard.watch_health.stalled(now, limit).into_iter();

    stalled_watches
        .map(|(kind, silence)| {
            format!(
                "the watch of {kind}{} had no response for {} s",
                scope(shard),
                silence.as_secs()
            )
        })
        .collect()
}

/// One message for each watch of the shard whose initial list is not complete.
fn starting_messages(shard: &Shard) -> Vec<String> {
    let watches = [
        ("fencedlocks", &shard.caches.watches.locks),
        ("writeboundaries", &shard.caches.watches.boundaries),
        ("leases", &shard.caches.watches.leases),
    ];

    let starting = watches
        .iter()
        .filter(|(_, state)| *state.borrow() == WatchState::Starting);
    starting
        .map(|(kind, _)| format!("still listing {kind}{} for the first time", scope(shard)))
        .collect()
}

/// The end of a message that names the shard's namespace. Empty for a shard of the whole cluster.
fn scope(shard: &Shard) -> String {
    shard
        .namespace
        .as_ref()
        .map_or_else(String::new, |namespace| {
            format!(" in namespace {namespace:?}")
        })
}

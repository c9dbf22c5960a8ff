//! The facts that a backend reports about its store's replication. `operator::decide::failover` evaluates them.

use std::{collections::VecDeque, time::Instant};

use parking_lot::Mutex;

/// One reading of a primary's replication.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Replication {
    /// The identity of the primary. A promotion changes it.
    pub server: String,
    /// Whether a plain restart changes the identity too.
    pub is_renamed_by_restart: bool,
    /// The name that this server had as a standby, as far as it knows.
    pub own_name: String,
    /// The identity of the primary that this server would have succeeded, if the store tells it. Otherwise a successor
    /// is recognised by `own_name`.
    pub predecessor: Option<String>,
    /// The servers that could be promoted, in a stable order. Names may repeat. Backups and change-capture clients
    /// are left out.
    pub standbys: Vec<String>,
    /// Whether a failover could admit a former owner, judging by this reading alone.
    pub is_at_risk: bool,
    /// The number of standbys that every commit waits for, however long that takes.
    pub awaited: usize,
}

/// The latest readings of a store, from polls and examinations alike. A standby that only one poll has seen is
/// therefore not lost while the examination waits in a queue.
#[derive(Debug, Default)]
pub struct ReplicationLog(Mutex<VecDeque<(Instant, Replication)>>);

impl ReplicationLog {
    /// The operator reads the log after each change, so few entries are ever unread.
    const CAPACITY: usize = 32;

    /// Adds a reading. It replaces the last one if that is equal.
    pub fn record(&self, reading: Replication) {
        let mut readings = self.0.lock();
        if readings.back().is_some_and(|(_, last)| *last == reading) {
            readings.pop_back();
        } else if readings.len() == Self::CAPACITY {
            readings.pop_front();
        }
        readings.push_back((Instant::now(), reading));
    }

    /// The readings after `since`, oldest first.
    pub fn after(&self, since: Instant) -> Vec<(Instant, Replication)> {
        self.0
            .lock()
            .iter()
            .filter(|(at, _)| *at > since)
            .cloned()
            .collect()
    }
}

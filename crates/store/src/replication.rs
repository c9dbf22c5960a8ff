//! What a backend reports about its store's replication (docs/development/design.md, Standbys and promotions).
//!
//! A backend adds each [`Replication`] to a [`ReplicationLog`], and `operator::decide::failover` evaluates it. A SQL
//! guard needs neither, because it refuses every claim from before a promotion.

use std::{collections::VecDeque, time::Instant};

use parking_lot::Mutex;

/// The state of a primary's replication.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Replication {
    /// The identity of the primary. A restart or a promotion changes it.
    pub server: String,
    /// The name that this server had as a standby.
    pub own_name: String,
    /// The connected servers that could be promoted, in a stable order.
    pub standbys: Vec<ConnectedStandby>,
    /// Whether a failover could admit a former owner.
    pub is_at_risk: bool,
}

/// A server that replicates from the primary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectedStandby {
    /// Its address, which no other standby has.
    pub name: String,
    /// Whether it could admit a former owner if it were promoted.
    pub is_at_risk: bool,
}

/// The latest readings of a store. A standby that only one proof has seen is therefore not lost before the operator looks.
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
        let readings = self.0.lock();
        readings
            .iter()
            .filter(|(at, _)| *at > since)
            .cloned()
            .collect()
    }
}

//! The queues and reads that the boundaries with the same connection settings share.
//!
//! Each kind of work has its own queue, so activations never wait for examinations. An activation or an examination
//! uses up to two connections and other work one, which makes at most 24 in all.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::boundary::{
    BackendError, limiter::ConnectionLimiter, recent::RecentReads, sql_rules::POLL_TIMEOUT,
};

/// A server, as reached with one namespace's credential.
pub(crate) struct SharedServer {
    /// Fence reads and activations.
    pub(crate) grants: ConnectionLimiter,
    /// Activations that were blocked before, and would hold up the other grants.
    pub(crate) blocked_grants: ConnectionLimiter,
    pub(crate) examinations: ConnectionLimiter,
    pub(crate) urgent_examinations: ConnectionLimiter,
    pub(crate) polls: ConnectionLimiter,
    pub(crate) permission_reads: ConnectionLimiter,
    /// Since when the server has answered no poll of any boundary, and the first error.
    pub(crate) outage: Mutex<Option<(Instant, BackendError)>>,
    /// The digest of all privileges that polls compare, by the server's identity and the login.
    pub(crate) privileges: RecentReads<(String, String), String>,
}

impl SharedServer {
    /// Records why the server did not answer a poll, or that it did.
    pub(crate) fn record_poll(&self, error: Option<&BackendError>) {
        let mut outage = self.outage.lock();
        *outage = error.map(|error| outage.take().unwrap_or_else(|| (Instant::now(), error.clone())));
    }
}

impl Default for SharedServer {
    fn default() -> Self {
        let limiter = |prompt, limit| ConnectionLimiter::new(prompt, Duration::from_millis(500), limit);
        Self {
            grants: limiter(4, 4),
            blocked_grants: limiter(2, 2),
            examinations: limiter(1, 2),
            urgent_examinations: limiter(1, 2),
            polls: limiter(2, 3),
            permission_reads: limiter(1, 1),
            outage: Mutex::default(),
            privileges: RecentReads::new(POLL_TIMEOUT),
        }
    }
}

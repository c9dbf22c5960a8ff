//! The state that an operator's Redis backends share.

use std::sync::Arc;

use fencedlock_store::{recent::RecentReads, replication::ReplicationLog, weak_map::WeakMap};

use super::{
    audit::acl::ServerCommand,
    monitor::{basis::PolledBasis, shared_poll::SharedPoll},
};

/// Boundaries share connections and replies only if they have equal keys.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct ServerKey {
    pub(super) namespace: String,
    /// A digest of the primary's address, the login and the certificates.
    pub(super) connection: String,
    /// After a failover, the same address can lead to another server.
    pub(super) run_id: String,
}

/// The state that an operator's Redis backends share.
#[derive(Default)]
#[non_exhaustive]
pub struct SharedState {
    /// Connects each boundary's proofs with its poller, by namespace and name.
    pub(super) bases: WeakMap<(String, String), PolledBasis>,
    /// The readings of each boundary's proofs, by namespace and name.
    pub(super) replication: WeakMap<(String, String), ReplicationLog>,
    pub(super) polls: WeakMap<ServerKey, SharedPoll>,
    /// The reply to `COMMAND` is large, and a changed user has all boundaries of a server tested at once. Parsing it
    /// for each of them would stall the operator.
    pub(super) commands: RecentReads<ServerKey, Arc<[ServerCommand]>>,
}

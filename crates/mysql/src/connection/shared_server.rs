//! What the boundaries with the same connection settings share (docs/development/design.md, Many boundaries on one MySQL server).

use std::sync::Arc;

use fencedlock_store::{
    Connector, POLL_PERIOD,
    proof::ProbeResults,
    recent::RecentReads,
    scheduler::{Driver, Schedulers, Tenant, Work},
    terminations::TerminationLog,
    weak_map::WeakMap,
};

use super::{tracker::Tracker, url};

const DRIVER: Driver = Driver {
    connections: |work| match work {
        Work::Check | Work::Read => 1,
        // A second session finds the blockers of a statement, or writes to the canary.
        _ => 2,
    },
    address: |access| Box::pin(async { Some(url::address(&url::options(access).await.ok()?)) }),
};

/// A server, as reached with one namespace's credential.
pub struct SharedServer {
    pub(crate) tenant: Tenant,
    /// By guard ID, while the boundary is polled.
    pub(crate) trackers: WeakMap<String, Tracker>,
    pub(crate) terminations: TerminationLog,
    /// By the kind of guard. Only results in which every probe passed.
    pub(crate) canaries: RecentReads<String, ProbeResults>,
}

impl SharedServer {
    pub(crate) fn new(access: &Connector, namespace: &str, schedulers: &Schedulers) -> Arc<Self> {
        Arc::new(Self {
            tenant: Tenant::new(access.clone(), namespace, DRIVER, schedulers),
            trackers: WeakMap::default(),
            terminations: TerminationLog::default(),
            canaries: RecentReads::new(POLL_PERIOD),
        })
    }
}

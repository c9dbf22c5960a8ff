//! The state that the MySQL backends of one operator process share.

use std::sync::Arc;

use fencedlock_store::access::PerConnector;

use super::{audit::coverage::Inventories, guard::context, monitor::poll::Poller};

#[derive(Clone, Default)]
pub struct SharedState {
    /// What single operations need.
    pub operations: context::BoundaryState,
    pub(super) pollers: Arc<PerConnector<Poller>>,
    pub(super) inventories: Arc<PerConnector<Inventories>>,
}

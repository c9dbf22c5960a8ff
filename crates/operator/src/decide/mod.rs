//! The operator's decision logic. Pure: no client, no clock. Start with [`lock::decide`].

pub(crate) mod activations;
pub(crate) mod boundary;
pub(crate) mod boundary_snapshot;
pub(crate) mod changes;
pub(crate) mod closing;
pub(crate) mod deferral;
pub(crate) mod deletion;
pub mod enrolment;
pub mod events;
pub(crate) mod failover;
pub(crate) mod installation;
mod lock;
pub(crate) mod migrations;
mod observed;
pub(crate) mod observing;
pub(crate) mod orphans;
pub(crate) mod problems;
mod refusals;
pub(crate) mod rollback;
mod standbys;
mod taken;
mod terms;

pub use lock::{LockDecision, RequiredRead, decide};
pub use observed::{
    BoundaryEntry, BoundaryEntryState, Freshness, LockContext, LockSnapshot, UnreadFence, holder,
};

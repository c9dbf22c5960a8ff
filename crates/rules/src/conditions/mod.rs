//! The conditions of a lock and of a boundary, with their messages. Start with [`lock()`] and [`boundary()`].

pub mod boundary;
mod epoch_active;
mod facts;
pub mod health;
pub mod keyed;
pub mod ledger;
pub mod lock;
pub mod observing;
pub mod orphans;
pub mod owner;
mod taken;

pub use boundary::boundary;
pub use facts::{ActivationState, BoundaryFacts, LockFacts, OwnerFacts};
pub use lock::{STALL_AFTER, lock, malformed_lock};
pub use owner::{Ownership, holder_column, ownership};
pub use taken::{ExternalOwnerFacts, ExternalOwnership, external_ownership};

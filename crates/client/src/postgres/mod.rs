//! Fences a Rust worker's writes to PostgreSQL. Requires the Cargo feature `postgres`.
//!
//! Get a [`Fence`] for the lock that the application already has, for a Lease's grant, or from `fencedlock run`.
//! Then begin every transaction with [`Fence::transaction`]. The claim ends with the transaction, so pools and
//! PgBouncer pass it to no other user. [`Fence::check`] does the same for a transaction of any other driver.
//!
//! In tests and on laptops, `FENCEDLOCK_FENCING=off` keeps the lock and skips the fence. [`testing`] simulates a
//! takeover.

mod checks;
mod error;
mod forwarded;
mod setting;
pub mod testing;
mod transaction;

pub use error::{FenceError, LockError};
pub use transaction::{Fence, Lock, OrderedLock};

//! Fences a Rust worker's writes to PostgreSQL. Requires the Cargo feature `postgres`.
//!
//! Get a [`Fence`] for the lock that the application already has, for a Lease's grant, or from `fencedlock run`.
//! Then begin every transaction with [`Fence::transaction`]. The claim ends with the transaction, so pools and
//! PgBouncer pass it to no other user. [`Fence::check`] does the same for a transaction of any other driver.
//!
//! [`Fence::end`] reports a hold that was lost. [`install`] creates the guard without the operator, and [`revoke`]
//! voids the claims of a key.
//!
//! In tests and on laptops, `FENCEDLOCK_FENCING=off` keeps the lock and skips the fence. [`testing`] simulates a
//! takeover.

mod checks;
mod error;
mod forwarded;
mod guard;
mod lock;
mod migration;
mod setting;
mod take;
pub mod testing;
mod transaction;
mod warning;

pub use error::{FenceError, LockError};
pub use lock::{Lock, OrderedLock};
pub use migration::{guard_sql, install};
pub use take::revoke;
pub use transaction::Fence;

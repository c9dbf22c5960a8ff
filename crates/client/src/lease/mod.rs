//! The client for workers. Acquires, renews and releases a Lease as client-go does, detects its loss, and
//! waits for the epoch (fencing token) of each acquisition.
//!
//! Start with [`hold::hold`]. [`acquire::Election`] and `grant` are pure; [`elect::compete`]
//! runs the election against a cluster. [`view`] has the fields that a worker reads.
//! The operator uses the same code for its own leader election, which
//! needs no epoch.

pub mod acquire;
pub mod dated_lease;
pub mod elect;
pub(crate) mod errors;
mod grant;
pub mod hold;
pub mod redis;
pub mod view;

pub use errors::error_message;

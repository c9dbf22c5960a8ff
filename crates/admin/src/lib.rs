//! The procedures behind `fencedlock revoke`, `recover`, `forget-standby`, `reset-counts` and the proofs of `drill`.
//! They write requests to a lock and its boundaries, wait for the operator, and return typed results.
//!
//! Start with [`LockHandle`]. This crate neither prompts nor prints: the commands do that.

pub mod boundary_result;
mod candidate;
pub mod child_process;
mod error;
pub mod examinations;
pub mod fencing;
pub mod forget_standby;
mod lock;
pub mod recover;
pub mod reset_counts;
pub mod revoke;

pub use candidate::{Candidate, NoEpoch};
pub use error::{AdminError, LockName, StepError};
pub use lock::{LockHandle, get_lock};

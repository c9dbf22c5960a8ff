//! Derives terms, epochs (fencing tokens) and grants from observations of a Lease. Everything here is pure:
//! no client, clock or I/O. The operator, the tests and the model call the same functions.
//!
//! Start with `grant::decide`. This module must not access the cluster or evaluate Lease expiry, which the
//! operator never decides (docs/development/design.md, Terms).

pub mod claim;
pub mod grant;
mod holder;
pub mod mint;
mod number;
pub mod pod;
pub mod recent;
pub mod recorded;
pub mod recover;
#[cfg(feature = "digest")]
pub mod reserve;
pub mod revoke;
pub mod term;

pub use holder::{Holder, HolderError, password_hash};
pub use number::{Epoch, EpochError, EpochFloor};

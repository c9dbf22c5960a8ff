//! `fencedlock drill`: suspends a real worker, lets a second copy take over, resumes the first, and checks the data.
//!
//! Start with [`stall::run`], which does so at each message of any worker, and needs no cluster. [`lock`] adds what
//! the operator knows about a FencedLock. Nothing here prompts or prints: that belongs to the command.

mod builtin;
mod data;
mod descendants;
mod inconclusive;
pub mod lock;
mod passwords;
mod process;
mod relay;
mod setup;
pub mod stall;
mod untested;

pub use builtin::{Expiry, FormError, Reset};
pub use data::{DataResult, DataTest};
pub use inconclusive::{Inconclusive, Reason};
pub use relay::{Route, RouteError};
pub use setup::{GrantError, Grants, Input, Setup};
pub use untested::Untested;

//! What the tests and benchmarks of all crates share: waiting, ports, a proxy, Helm, a temporary repository, what
//! earlier releases stored, and the paths of the repository and the program.
//!
//! Start with [`eventually`] and [`repository()`]. The unit tests of many crates compile it, so no other crate of this
//! workspace and no store's driver may come in. No product code may depend on it.

#![allow(
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "test code"
)]

mod build_output;
pub mod html;
pub mod json;
mod port;
pub mod process;
pub mod project;
pub mod proxy;
pub mod published;
mod repository;
pub mod stored;
pub mod tools;
mod wait;

pub use build_output::{is_release_build, program, scratch_dir};
pub use port::reserve_port;
pub use repository::repository;
pub use wait::{PollResult, TIMEOUT, eventually, eventually_blocking};

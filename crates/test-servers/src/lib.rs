//! Real PostgreSQL, MySQL and Redis servers for tests and benchmarks, and boundaries on them. Each store has a module
//! and a feature.
//!
//! Start with a module's `Server`. [`BackendExt`] tests and activates a boundary without an operator. Each store's
//! unit tests compile this crate, so the facade, the operator and the audit may not come in. No product code may
//! depend on it.

#![allow(
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "test code"
)]
#![allow(clippy::new_without_default, reason = "`new` starts a server")]

mod backend;
mod findings;
pub mod follower;
#[cfg(feature = "mysql")]
pub mod mysql;
#[cfg(feature = "postgres")]
pub mod postgres;
#[cfg(feature = "redis")]
pub mod redis;
#[cfg(feature = "postgres")]
pub mod stored_database;

pub use backend::BackendExt;
pub use findings::FindingsExt;

//! A real control plane with the operator in it, for the root package's cluster tests and benchmarks.
//!
//! Start with [`Lab`], a test's own namespace. This crate depends on the operator and on every store: only
//! the root package may use it, as a development dependency. A helper that needs neither the control plane nor the
//! operator belongs in `fencedlock-testkit` or `fencedlock-test-servers`, unless only benchmarks use it.

#![allow(
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "test code"
)]

pub mod bench;
mod commands;
mod lab;
pub mod lease;
pub mod plane;
mod postgres;
pub mod requests;
pub mod service_account;

pub use lab::{
    Lab, RunningOperator, admin, condition, condition_of, create, epoch, has_condition, is_active,
};

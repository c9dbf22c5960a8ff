//! The operation ledger: a PostgreSQL table that records requests to a receiver that cannot refuse a former
//! owner, and their outcomes. It is guarded like any other table of the lock.
//!
//! Start with `ledger.sql`, which contains all the rules; [`LedgerLocation::script`] renders it. Rust workers
//! use [`client`], and others call the SQL functions. A ledger must not affect verdicts, because it cannot
//! make the receiver refuse a request.

pub mod client;
mod location;

pub use location::{LedgerLocation, LocationError, MAX_TABLE, Roles};

//! fencedlock issues epochs (fencing tokens) to the owners of Kubernetes Leases, and proves that stores
//! refuse the writes of former owners. This library is for applications that hold or declare such locks.
//!
//! | module | purpose | feature |
//! |---|---|---|
//! | [`client`] | acquire a lock, wait for its epoch, and detect its loss | `client` |
//! | [`epoch`] | the [`Epoch`](epoch::Epoch) type, and the [claim](epoch::claim) that a write carries | none |
//! | [`postgres`] | fence writes to PostgreSQL, under a grant or the application's own lock | `postgres` |
//! | [`ledger::client`] | record requests to receivers that cannot refuse a former owner | `ledger` |
//! | [`api`] | the FencedLock and WriteBoundary custom resources | none |
//!
//! The default feature, `operator`, also builds the operator and the CLI. Workers should set
//! `default-features = false`.

// This crate is the program and a facade: it names each item of the internal crates that users may rely on.
#![deny(missing_docs, clippy::missing_errors_doc)]

pub mod api;
#[cfg(feature = "audit")]
#[doc(hidden)]
pub mod cli;
#[cfg(feature = "client")]
pub mod client;
pub mod epoch;
#[cfg(feature = "ledger")]
pub mod ledger;
#[cfg(feature = "postgres")]
pub mod postgres;

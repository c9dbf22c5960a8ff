//! fencedlock issues epochs (fencing tokens) to the holders of Kubernetes Leases, and proves that stores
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
//! The default feature, `operator`, also builds the operator and the CLI. Their modules are hidden from this
//! documentation; `CONTRIBUTING.md` and `docs/design.md` describe them. Workers should set
//! `default-features = false`.

// Items that only the operator and the CLI use are dead code without the `operator` feature.
#![cfg_attr(not(feature = "operator"), allow(dead_code, unreachable_pub, unused_imports))]

#[cfg(feature = "operator")]
mod admin;
pub mod api;
#[cfg(feature = "client")]
mod apiserver;
#[cfg(feature = "audit")]
#[doc(hidden)]
pub mod audit;
#[cfg(feature = "operator")]
mod backends;
#[cfg(feature = "operator")]
#[doc(hidden)]
pub mod boundary;
#[cfg(feature = "audit")]
#[doc(hidden)]
pub mod cli;
#[cfg(feature = "client")]
pub mod client;
pub mod epoch;
#[cfg(feature = "audit")]
mod findings;
#[cfg(all(any(test, fuzzing), feature = "operator"))]
#[doc(hidden)]
pub mod fuzz;
#[cfg(feature = "operator")]
mod init;
#[cfg(feature = "ledger")]
pub mod ledger;
#[cfg(feature = "audit")]
mod manifests;
#[cfg(feature = "operator")]
#[doc(hidden)]
pub mod operator;
#[cfg(feature = "audit")]
#[doc(hidden)]
pub mod page;
#[cfg(feature = "postgres")]
pub mod postgres;
#[cfg(feature = "audit")]
mod report;
#[cfg(feature = "audit")]
mod scan;
#[cfg(feature = "audit")]
mod systems;
#[cfg(feature = "operator")]
mod ui;
mod util;
#[cfg(feature = "audit")]
#[doc(hidden)]
pub mod verdict;
#[cfg(feature = "operator")]
mod worker;

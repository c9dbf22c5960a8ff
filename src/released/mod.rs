//! Internals that earlier releases made public, under their released paths. The documentation hides them.
//!
//! An item that has not changed is a re-export. When an internal type must change, its released definition moves
//! here with a conversion, and is not edited again. Only the facade's re-exports name this folder.

#![allow(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "hidden from the documentation"
)]

#[cfg(feature = "operator")]
mod adapters;
pub mod audit;
mod audit_input;
#[cfg(feature = "operator")]
mod backend;
#[cfg(feature = "operator")]
pub mod boundary;
mod drill;
#[cfg(feature = "operator")]
mod error;
mod evidence;
#[cfg(feature = "operator")]
mod examination;
#[cfg(feature = "operator")]
pub(crate) mod ledger;
mod lock_conditions;
#[cfg(feature = "operator")]
mod lock_snapshot;
#[cfg(feature = "operator")]
pub mod operator;
pub mod page;
#[cfg(feature = "operator")]
mod postgres;
#[cfg(feature = "operator")]
mod proof;
pub mod verdict;

//! `fencedlock audit`: reports verdicts and undeclared locks, for offline manifests or a live cluster.
//!
//! [`fencedlock_audit::scan`] gathers the input, [`fencedlock_audit`] evaluates it, and [`fencedlock_audit::report`] formats the
//! result.

#[cfg(feature = "operator")]
mod cluster;
mod command;
mod explain;
#[cfg(feature = "operator")]
mod neighbours;
mod output;

#[cfg(feature = "operator")]
pub(super) use cluster::{connect, print_notes, spinner};
pub(super) use command::{Args, run};

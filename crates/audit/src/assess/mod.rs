//! Computes verdicts and findings for objects from manifests or a cluster. Performs no I/O: `scan` reads the
//! files and the cluster.
//!
//! [`read`] extracts the relevant data from one object, and [`input`] evaluates all objects together. Start
//! with [`input::AuditInput`], which returns an [`assessment::Assessment`]. `project` evaluates the environments of
//! a repository, and `file_summary` describes what was read. `cluster` checks whether a cluster's statuses can still
//! be trusted.

mod accounts;
pub mod assessment;
pub mod cluster;
mod coverage;
pub mod details;
pub mod discovered;
pub mod file_summary;
pub mod input;
pub mod lookup;
pub mod project;
pub mod read;
mod run_commands;
mod shared_tables;
mod since_baseline;
pub(crate) mod unused_suppressions;
mod verdicts;

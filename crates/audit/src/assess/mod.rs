//! Computes verdicts and findings for objects from manifests or a cluster. Performs no I/O: `scan` reads the
//! files and the cluster.
//!
//! [`read`] extracts the relevant data from one object, and [`input`] evaluates all objects together. Start
//! with [`input::AuditInput`]. `project` evaluates the environments of a repository, and `survey` describes
//! what was read. `cluster` checks whether a cluster's statuses can still be trusted.

mod accounts;
pub mod cluster;
pub mod coverage;
pub mod details;
pub mod input;
pub mod lookup;
pub mod project;
pub mod read;
mod run_commands;
mod shared_tables;
mod source_baseline;
pub mod survey;
pub(crate) mod verdicts;

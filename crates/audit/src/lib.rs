//! The audit: it finds locks in manifests, source code and clusters, evaluates them, and reports the result.
//!
//! Start with [`assess::input::AuditInput`]. [`manifests`] and [`scan`] gather it, [`assess`] evaluates it, and
//! [`inventory`] and [`fencedlock_source`] detect undeclared locks. [`report`], [`page`] and `ui` show the result.
//! Only the modules that gather or serve may use a file, a cluster or a clock. No store's crate may come in.

// Some items serve only the live page and the audit of a cluster.
#![cfg_attr(not(feature = "cluster"), allow(dead_code, unused_imports))]

pub mod arguments;
pub mod assess;
pub mod baseline;
mod encoding;
pub mod init_command;
pub mod inventory;
pub mod labels;
pub mod manifests;
mod migrations;
pub mod next_step;
pub mod page;
pub mod report;
pub mod rules;
pub mod scan;
pub mod table;
#[cfg(test)]
mod tests;
#[cfg(feature = "cluster")]
pub mod ui;

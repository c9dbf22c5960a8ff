//! Gathers the input of an audit from files or a cluster, and loads its configuration and baseline.
//!
//! [`crate`] evaluates that input, and [`crate::report`] formats the result.

pub mod baseline_file;
#[cfg(feature = "cluster")]
pub mod cluster;
pub mod config;
mod document;
mod error;
pub mod files;
#[cfg(feature = "cluster")]
pub mod installation;
pub mod objects;
#[cfg(feature = "cluster")]
pub(crate) mod orphans;
mod other_files;
pub mod render;
#[cfg(test)]
mod tests;
#[cfg(feature = "cluster")]
pub mod trial;
mod unrendered;

#[cfg(feature = "cluster")]
pub use cluster::ClusterReader;
#[cfg(feature = "cluster")]
pub use error::ListError;
pub use error::{BaselineError, ConfigError, ScanError};

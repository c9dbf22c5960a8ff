//! Small helpers that know nothing about locks.

pub mod command_target;
#[cfg(feature = "digest")]
pub mod digest;
pub mod schemas;
pub mod sql;
pub mod text;
#[cfg(feature = "yaml")]
pub mod yaml;

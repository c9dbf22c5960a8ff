//! The audit baseline: excuses the findings that existed when the audit was adopted, and detects downgrades
//! of critical locks to efficiency-only.
//!
//! Start with [`Baseline`]. `format` defines the file, `record` creates one, and `entries` matches it with findings.
//! `limits` then confines each entry to its own one of the [`Environments`], within the audit's `scope`. `files` relates
//! the recorded paths to the audit's, and `source_locks` follows the locks in source code.

mod entries;
mod environments;
mod files;
mod format;
mod limits;
mod record;
mod scope;
mod source_locks;

pub(crate) use entries::{SOURCE_CODE, is_about_source_lock};
pub use environments::Environments;
pub(crate) use environments::{chart_environment, finding_key, subject};
pub use format::{Baseline, BaselineEntry, BaselineLock, VERSION};

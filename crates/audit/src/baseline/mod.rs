//! The audit baseline: excuses the findings that existed when the audit was adopted, and detects downgrades
//! of critical locks to efficiency-only.
//!
//! Start with [`Baseline`], which matches entries with findings. [`StoredBaseline`] is the format of the file,
//! which also records the [`Environments`] of the entries.

mod entries;
mod environments;
mod limits;
mod scope;
mod stored;

pub use entries::{Baseline, BaselineEntry, BaselineLock, VERSION};
pub(crate) use entries::{SOURCE_CODE, is_about_source_lock};
pub use environments::Environments;
pub(crate) use environments::{chart_environment, finding_key, subject};
pub use stored::StoredBaseline;

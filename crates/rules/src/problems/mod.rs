//! Lists everything that is wrong with a lock or a boundary, for `status.problems`. A verdict names only the
//! first cause; this list has all of them, most urgent first. No verdict depends on it.
//!
//! Start with [`of_boundary`] and [`of_lock`]. Their inputs are [`BoundaryFindings`] and [`LockFindings`].

pub mod boundary;
mod boundary_findings;
pub mod coverage;
mod list;
pub mod lock;
mod lock_findings;
pub mod predicted;
mod setup;

pub use boundary::{Checks, current, of_boundary, reports_shared_login};
pub use boundary_findings::{BoundaryFindings, BoundaryResults};
pub use list::{BOUNDARY_BOUNDS, LOCK_BOUNDS, bounded};
pub use lock::{holder_name, mistyped_lock, of_lock};
pub use lock_findings::LockFindings;
pub use setup::secret_names;

#[cfg(test)]
mod tests;

//! Lists everything that is wrong with a lock or a boundary, for `status.problems`. A verdict names only the
//! first cause; this list has all of them, most urgent first. No verdict depends on it.
//!
//! Start with [`of_boundary`] and [`of_lock`].

pub mod boundary;
pub mod coverage;
mod list;
pub mod lock;
pub mod predicted;
mod setup;

pub use boundary::{Checks, current, of_boundary};
pub use list::{BOUNDARY_BOUNDS, LOCK_BOUNDS, bounded};
pub use lock::{holder_name, mistyped_lock, of_lock};
pub use setup::secret_names;

#[cfg(test)]
mod tests;

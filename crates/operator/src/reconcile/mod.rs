//! The reconcilers. Each gathers facts about one object, decides, and writes the result.

mod activation;
pub(crate) mod boundary;
mod boundary_intake;
mod boundary_jobs;
pub(crate) mod deletion;
pub(crate) mod lock;
mod polled_fences;
pub(crate) mod release;
pub(crate) mod unclassified;

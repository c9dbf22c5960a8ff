//! Decides whether a boundary in mode Observe is ready for mode Enforce. Start with [`readiness`].

pub mod counts_reset;
pub mod readiness;
mod readiness_outcome;
pub mod trial;

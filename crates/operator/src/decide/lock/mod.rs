//! The decision about one lock. Start with [`decide`], which has a module for each of its steps: `epochs`, `progress`,
//! `assessment`, `status` and `reads`.

mod assessment;
mod decision;
mod epochs;
mod progress;
mod reads;
mod status;
mod unused;

pub use decision::{LockDecision, decide};
pub use reads::RequiredRead;

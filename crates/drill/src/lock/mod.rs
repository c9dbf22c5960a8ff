//! The drill of a FencedLock: the operator tests each boundary on its canary, and real workers may follow.
//!
//! Start with [`run`]. `evaluation` judges the operator's results.

mod admission;
mod error;
mod evaluation;
pub mod html;
mod lease;
mod procedure;
mod report;
pub mod text;

pub use error::DrillError;
pub use procedure::run;
pub use report::LockReport;

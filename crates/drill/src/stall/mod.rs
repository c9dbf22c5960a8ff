//! Stalls a worker at each message that it sends. Each such message is a *point*.
//!
//! [`run`] first lets `calibration` rule out a drill that could not fail. Each `trial` then gathers what happens at one
//! point, `judge` decides what the trials show, and `report` describes that.

mod calibration;
mod copy;
pub mod html;
mod judge;
mod plan;
mod report;
mod stage;
mod summary;
mod sweep;
pub mod text;
mod timeline;
mod trial;

pub use plan::{Plan, Selection};
pub use report::{Outcome, PointReport, StallReport};
pub use summary::conclusion;
pub use sweep::{Progress, run};

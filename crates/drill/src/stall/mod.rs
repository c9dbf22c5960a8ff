//! Stalls a worker at each message that it sends. Each such message is a *point*.
//!
//! [`run`] first lets `calibration` rule out a drill that could not fail. Each `trial` then gathers what happens at one
//! point of the `schedule`, and `judge` decides what it shows. `missing` lists what a pass still lacks, and `report` describes all that.

mod calibration;
mod copy;
pub mod html;
mod judge;
mod missing;
mod overlap;
mod pace;
mod pauses;
mod plan;
mod report;
mod schedule;
mod stage;
mod summary;
mod sweep;
pub mod text;
mod timeline;
mod trial;

pub use plan::{Plan, Selection};
pub use report::{Outcome, PointReport, StallReport};
pub use summary::conclusion;
pub use sweep::{Console, Progress, run};

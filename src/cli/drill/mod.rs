//! `fencedlock drill`: tests that a former owner cannot damage the data.
//!
//! With a lock's name, the operator tests each boundary on its canary. With a command, two copies of it compete
//! for the real lock. [`fencedlock_drill`] does both, and formats the report.

mod args;
mod command;
mod plan;

pub(super) use args::Args;
pub(super) use command::run;

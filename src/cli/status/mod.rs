//! `fencedlock status`: lists locks, or shows one with its problems, verdict, grant, boundaries and Events.
//!
//! `gather` reads one lock and `render` prints it, or `fixes` the fixes of its `problems`.
//! `listing` reads many, as `row`s for the `printer`.

mod command;
mod deletion;
mod fixes;
mod gather;
mod listing;
mod printer;
mod problems;
mod render;
mod row;

pub(super) use command::{Args, run};

//! `fencedlock status LOCK`: shows a lock's verdict, grant, boundaries, conditions and Events on one screen.

mod command;
mod gather;
mod render;

pub(super) use command::{Args, run};

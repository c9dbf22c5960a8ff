//! The exit codes and messages of `run` itself.

use std::io::{self, Write};

use crate::cli::target;

/// The Lease was acquired, and the operator did not respond.
pub(super) const NO_OPERATOR: u8 = 122;
/// The lock was lost, and the command was stopped.
pub(super) const LOST: u8 = 123;
/// The lock was not granted in time.
pub(super) const NOT_GRANTED: u8 = 124;
/// fencedlock itself failed.
pub(super) const INTERNAL_ERROR: u8 = 125;
/// The command could not be started.
pub(super) const NOT_STARTED: u8 = 126;
/// The command was not found.
pub(super) const NOT_FOUND: u8 = 127;

/// Ends `run` before the command has started.
pub(super) struct EarlyExit {
    pub(super) code: u8,
    pub(super) message: String,
}

pub(super) fn report(text: &str) {
    let text = target::current().apply(text);
    drop(writeln!(io::stderr(), "fencedlock run: {text}"));
}

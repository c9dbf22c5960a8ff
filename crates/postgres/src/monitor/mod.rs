//! Detects changes between proofs. Start with `poll`.

pub(crate) mod markers;
pub(crate) mod poll;
pub(crate) mod restarts;
mod round;
pub(crate) mod snapshot;
pub(crate) mod writable;

//! Writes warnings to standard error.

use std::{
    collections::BTreeSet,
    io::{self, Write},
    sync::{Mutex, PoisonError},
};

pub(super) fn warn(message: &str) {
    // A closed standard error must not fail the worker.
    drop(writeln!(io::stderr(), "fencedlock: warning: {message}"));
}

/// Warns unless this process has written the same message before.
pub(super) fn warn_once(message: &str) {
    static WRITTEN: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

    let is_new = WRITTEN
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .insert(message.to_owned());
    if is_new {
        warn(message);
    }
}

//! The sessions that takeovers have terminated, until the operator reports them.

use std::collections::HashMap;

use parking_lot::Mutex;

/// The sessions that were terminated at one boundary.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Terminated {
    pub count: u64,
    /// Names the last one, or says where its name is.
    pub last: String,
}

/// The unreported terminations of one server, by `namespace/name` of the boundary.
#[derive(Debug, Default)]
pub struct TerminationLog(Mutex<HashMap<String, Terminated>>);

impl TerminationLog {
    /// Adds `count` sessions, of which `last` describes the last.
    pub fn record(&self, boundary: &str, count: u64, last: &str) {
        let mut all = self.0.lock();
        let terminated = all.entry(boundary.to_owned()).or_default();
        terminated.count += count;
        last.clone_into(&mut terminated.last);
    }

    /// Removes and returns what was recorded for a boundary.
    pub fn take(&self, boundary: &str) -> Option<Terminated> {
        self.0.lock().remove(boundary)
    }
}

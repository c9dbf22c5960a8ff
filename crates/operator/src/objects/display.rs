//! Compares the status fields that only describe an object to users: `problems`, `holderName` and `mode`.

use std::hash::Hash;

use fencedlock_core::api::Problem;

use super::fingerprint::fingerprint;

/// Identifies the content of those fields, without the problems' `checkedAt`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DisplayDigest(u64);

impl DisplayDigest {
    /// `column` is the field that only `kubectl get` needs: the name of a holder, or the mode of a guard.
    pub(crate) fn new(problems: &[Problem], column: Option<impl Hash>) -> Self {
        let problems: Vec<_> = problems
            .iter()
            .map(|problem| {
                (
                    &problem.reason,
                    &problem.message,
                    &problem.boundary,
                    &problem.fix,
                )
            })
            .collect();

        Self(fingerprint((problems, column)))
    }

    /// Whether these fields alone are a reason to write the status. An older CRD prunes them, and replicas may
    /// disagree about them, so a process does not repeat what it has `written`.
    pub(crate) fn needs_write(self, recorded: Self, written: Option<Self>) -> bool {
        self != recorded && Some(self) != written
    }
}

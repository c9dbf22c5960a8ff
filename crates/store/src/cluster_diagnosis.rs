//! The input and the result of [`Backend::diagnose_cluster`](crate::Backend::diagnose_cluster).

use fencedlock_rules::findings::finding::{Finding, Findings};

use crate::error::StoreError;

/// What a backend cannot find out while its client is not the operator's, and its boundary is not applied.
#[derive(Clone, Copy, Debug)]
pub struct DiagnosisRequest<'a> {
    /// The operator's user name.
    pub operator: &'a str,
    /// The namespace of the owners' pods.
    pub pod_namespace: &'a str,
    /// Whether CRDs are applied together with the boundary, so that a target's kind may not be served yet.
    pub has_new_crds: bool,
    /// Whether the bypasses include those of subjects that no worker runs as, which decide no verdict.
    pub includes_neighbours: bool,
}

/// What the API server shows of a boundary. A caller may lack the permission for some parts.
#[derive(Debug, Default)]
pub struct ClusterDiagnosis {
    pub findings: Findings,
    /// What does not exist yet, and what was left out on purpose.
    pub notes: Vec<String>,
    /// Why a part could not be read.
    pub unknown: Vec<String>,
}

impl ClusterDiagnosis {
    /// Returns the result of reading `part`, or records its failure. Only a refusal is a finding.
    pub fn take<T>(&mut self, part: &str, result: Result<T, StoreError>) -> Option<T> {
        match result {
            Ok(value) => return Some(value),
            Err(StoreError::Refused(cause)) => {
                self.findings
                    .push(Finding::failed_check(cause.to_string(), None));
            }
            Err(StoreError::Unreachable(cause)) => {
                self.unknown
                    .push(format!("{part} could not be read: {cause}"));
            }
            Err(timeout @ StoreError::TimedOut(_)) => {
                self.unknown
                    .push(format!("{part} could not be read: {timeout}"));
            }
        }

        None
    }
}

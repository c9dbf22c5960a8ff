//! Counts findings for the audit summary.

use fencedlock_catalog::findings::{
    Severity,
    object::{FindingExemption, LocatedFinding},
};

use crate::assess::assessment::Assessment;

/// The findings that are neither suppressed nor in the baseline.
pub(super) fn unexcused(result: &Assessment) -> impl Iterator<Item = &LocatedFinding> {
    result
        .findings
        .iter()
        .filter(|found| found.excused.is_none())
}

/// Numbers of findings by severity. Suppressed and baseline findings are counted separately.
#[derive(Debug, Default)]
pub(super) struct FindingCounts {
    pub(super) errors: usize,
    pub(super) warnings: usize,
    pub(super) infos: usize,
    pub(super) suppressed: usize,
    pub(super) in_baseline: usize,
}

impl FindingCounts {
    pub(crate) fn new(result: &Assessment) -> Self {
        let mut counts = Self::default();
        for found in &result.findings {
            match (&found.excused, found.finding.severity) {
                (Some(FindingExemption::Suppressed { .. }), _) => counts.suppressed += 1,
                (Some(FindingExemption::Known), _) => counts.in_baseline += 1,
                (None, Severity::Error) => counts.errors += 1,
                (None, Severity::Warning) => counts.warnings += 1,
                (None, Severity::Info) => counts.infos += 1,
            }
        }
        counts
    }
}

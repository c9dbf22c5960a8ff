//! Updates the entries whose findings have a higher severity than the one that was stored for them.

use fencedlock_catalog::findings::{Severity, object::LocatedFinding};

use crate::{
    baseline::{Baseline, BaselineEntry},
    inventory::WorkloadTraits,
};

/// Raises the entries for replicas whose election is switched off from `info`, at which earlier releases recorded
/// them, to `warning`.
pub(crate) fn raise_disabled_elections(
    baseline: &mut Baseline,
    findings: &[LocatedFinding],
    traits: &WorkloadTraits,
) {
    for found in findings
        .iter()
        .filter(|found| traits.is_disabled_election(found))
    {
        let entry = BaselineEntry {
            severity: Some(Severity::Info),
            ..BaselineEntry::from_finding(found)
        };
        if baseline.findings.remove(&entry) {
            baseline.findings.insert(BaselineEntry {
                severity: Some(Severity::Warning),
                ..entry
            });
        }
    }
}

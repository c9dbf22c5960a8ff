//! How the condition `GuardInstalled` names the orphaned guards in the same store.

use fencedlock_core::{api::BoundaryType, util::text::and_more};

use crate::findings::finding::{Finding, FindingReason, FindingSubject, Findings};

/// The maximum number of orphans in one status. The others appear as these are removed.
const MAX_LISTED: usize = 6;

/// The orphans that the status names, each with the `namespace/name` of its boundary.
pub fn listed(findings: &Findings) -> impl Iterator<Item = (&str, &Finding)> {
    findings
        .all(&FindingReason::OrphanedGuard)
        .take(MAX_LISTED)
        .filter_map(|orphan| match &orphan.subject {
            FindingSubject::OtherGuard(boundary) => Some((boundary.as_str(), orphan)),
            _ => None,
        })
}

/// The text that lists the orphans.
pub fn note(findings: &Findings, type_: BoundaryType) -> Option<String> {
    let names: Vec<_> = listed(findings)
        .map(|(boundary, _)| format!("{boundary:?}"))
        .collect();
    let more = and_more(findings.all(&FindingReason::OrphanedGuard).count() - names.len());
    let names = names.join(", ");

    let texts = type_.kind().orphaned;
    (!names.is_empty()).then(|| {
        format!(
            "{}: {names}{more}. They admit only their last owner. Recreate the boundary, or {}",
            texts.location, texts.remedy
        )
    })
}

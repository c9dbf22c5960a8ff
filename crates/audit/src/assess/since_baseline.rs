//! Judges the changes since a baseline that none of its entries shows: input that is no longer read, and locks that have changed.

use std::collections::HashMap;

use fencedlock_catalog::{
    findings::{
        Severity, catalogue,
        object::{FindingExemption, LocatedFinding, ObjectId, SourceLocation},
    },
    systems::Risk,
};

use super::{
    assessment::Assessment,
    file_summary::{FileSummary, Unread, UnreadKind},
};
use crate::baseline::{Baseline, BaselineEntry, Environments};

const NOT_LISTED: &str =
    "The baseline does not list it as unread: make it readable, or accept it with --write-baseline";

/// Makes unread input a warning unless it was unread for the baseline too. Otherwise the gate would pass whatever it contains.
pub(super) fn raise_new_unread_input(baseline: &Baseline, result: &mut Assessment) {
    for found in &mut result.findings {
        let is_listed = || {
            let entry = BaselineEntry::from_finding(found);
            baseline.entries_about(&entry).next().is_some()
                && !baseline.was_rendered(found, &result.environments)
        };

        if UnreadKind::of(found).is_some()
            && found.finding.severity == Severity::Info
            && !is_listed()
        {
            found.finding.severity = Severity::Warning;
            found.finding.message = format!("{}. {NOT_LISTED}", found.finding.message);
        }
    }
}

/// Reports the files that the audit failed to read, unless the baseline lists them, and the skipped ones that had a lock.
pub(super) fn unread_files(baseline: &Baseline, files: &FileSummary) -> Vec<LocatedFinding> {
    let is_listed = |unread: &&Unread| {
        let mut listed = baseline.unread.keys();
        listed.any(|file| baseline.names_file(file, &unread.place.file))
    };

    let with_locks = baseline.places_with_locks();
    let had_lock = |unread: &&Unread| {
        matches!(
            unread.kind,
            UnreadKind::SourceFile | UnreadKind::TestFile | UnreadKind::Directory
        ) && with_locks.contains(&unread.place.file)
    };

    let skipped = files.skipped.iter().chain(&files.ignored).filter(had_lock);
    skipped
        .chain(&files.failed)
        .filter(|unread| !is_listed(unread))
        .map(|Unread { place, reason, .. }| LocatedFinding {
            object: ObjectId::default(),
            place: place.clone(),
            finding: catalogue::UNREAD_SINCE_BASELINE.finds("", format!("{reason}. {NOT_LISTED}")),
            excused: None,
        })
        .collect()
}

/// Reports the values files that a chart was rendered with for the baseline, and is now rendered without.
pub(super) fn unread_values(baseline: &Baseline, current: &Environments) -> Vec<LocatedFinding> {
    let message = "the chart was rendered with these values for the baseline, and now is not: pass them with \
                   --values, list them under charts in .fencedlock.yaml, or accept that with --write-baseline";

    let files = baseline.dropped_values(current).into_iter();
    files
        .map(|file| LocatedFinding {
            object: ObjectId::default(),
            place: SourceLocation {
                file: file.into(),
                line: 1,
                context: None,
            },
            finding: catalogue::UNREAD_SINCE_BASELINE.finds("", message),
            excused: None,
        })
        .collect()
}

/// A helper appears as a lock once its last caller is deleted. That is a removed lock, and no new one.
pub(super) fn lower_helpers_of_removed_locks(baseline: &Baseline, result: &mut Assessment) {
    for index in 0..result.findings.len() {
        let site = result.site_of(&result.findings[index]);
        if site.is_some_and(|site| {
            !baseline.source_locks.contains_key(&site.id) && baseline.has_helper(site)
        }) {
            result.findings[index].finding.severity = Severity::Info;
        }
    }
}

/// Makes the findings of a lock count again if its owner can lose it in a way that nobody has reviewed.
pub(super) fn reopen_riskier_locks(baseline: &Baseline, result: &mut Assessment) {
    let sites = result.source.sites.iter();
    let changes: HashMap<_, _> = sites
        .filter(|site| !(baseline.is_partial && site.lacks_helper()))
        .filter_map(|site| {
            let recorded = baseline.source_locks.get(&site.id)?.risk;
            Some((&site.id, new_risk(recorded, site.reviewed_risk)?))
        })
        .collect();

    for found in &mut result.findings {
        if *found.finding.rule == catalogue::UNCLASSIFIED_SOURCE_LOCK
            && found.excused == Some(FindingExemption::Known)
            && let Some(change) = changes.get(&found.finding.about)
        {
            found.excused = None;
            found.finding.message = format!("{change}: {}", found.finding.message);
        }
    }
}

/// Describes the change of a lock's risk, if it is for the worse.
const fn new_risk(recorded: Risk, present: Risk) -> Option<&'static str> {
    match (recorded, present) {
        (Risk::Expires, _) | (_, Risk::Transaction) => None,
        (Risk::Transaction, _) => {
            Some("the baseline has this lock ending with its transaction, and it now outlasts that")
        }
        (_, Risk::Expires) => {
            Some("the baseline has this lock without an expiry, and it now has one")
        }
        (Risk::NoExpiry | Risk::Session, Risk::Renewed) => {
            Some("the baseline has this lock without an expiry, and a pause now loses it")
        }
        _ => None,
    }
}

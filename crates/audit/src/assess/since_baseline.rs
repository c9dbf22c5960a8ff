//! Judges the changes since a baseline that none of its entries shows: input that is no longer read, and locks that have changed.

use std::collections::BTreeSet;

use fencedlock_catalog::{
    findings::{Severity, catalogue, object::FindingExemption},
    systems::Risk,
};
use fencedlock_source::LockSite;

use super::{assessment::Assessment, file_summary::UnreadKind};
use crate::baseline::{Baseline, BaselineEntry};

/// The identities of the locks in source code of which no site expires.
pub(crate) fn locks_without_expiry(sites: &[LockSite]) -> BTreeSet<String> {
    let expiring = expiring_locks(sites);
    let others = sites.iter().filter(|site| !expiring.contains(&*site.id));
    others.map(|site| site.id.clone()).collect()
}

fn expiring_locks(sites: &[LockSite]) -> BTreeSet<&str> {
    let expiring = sites.iter().filter(|site| site.api.risk == Risk::Expires);
    expiring.map(|site| &*site.id).collect()
}

/// The store in the identity of a lock.
fn store_of(id: &str) -> &str {
    id.split([':', '@']).next().unwrap_or_default()
}

/// Makes unread input a warning unless it was unread for the baseline too. Otherwise the gate would pass whatever it contains.
pub(super) fn raise_new_unread_input(baseline: &Baseline, result: &mut Assessment) {
    for found in &mut result.findings {
        let is_listed = || {
            let entry = BaselineEntry::from_finding(found);
            baseline.entries_about(&entry).next().is_some()
        };

        if UnreadKind::of(found).is_some()
            && found.finding.severity == Severity::Info
            && !is_listed()
        {
            found.finding.severity = Severity::Warning;
            found.finding.message += ". The baseline does not list it as unread: make it readable, or accept it with --write-baseline";
        }
    }
}

/// A helper appears as a lock once its last caller is deleted. That is a removed lock, and no new one.
pub(super) fn lower_helpers_of_removed_locks(baseline: &Baseline, result: &mut Assessment) {
    let gone = baseline.gone(&result.findings).into_iter();
    let stores: BTreeSet<_> = gone
        .filter(|entry| entry.rule == catalogue::UNCLASSIFIED_SOURCE_LOCK.id)
        .map(|entry| store_of(&entry.about))
        .collect();

    for index in 0..result.findings.len() {
        let is_left_over = |site: &LockSite| {
            site.helper_without_callers.is_some() && stores.contains(store_of(&site.id))
        };
        if result
            .site_of(&result.findings[index])
            .is_some_and(is_left_over)
        {
            result.findings[index].finding.severity = Severity::Info;
        }
    }
}

/// Makes the findings of a lock count again if it has begun to expire: nobody has reviewed that.
pub(super) fn reopen_expiring_locks(baseline: &Baseline, result: &mut Assessment) {
    let expiring = expiring_locks(&result.source.sites);

    for found in &mut result.findings {
        let id = &found.finding.about;
        if *found.finding.rule == catalogue::UNCLASSIFIED_SOURCE_LOCK
            && found.excused == Some(FindingExemption::Known)
            && baseline.without_expiry.contains(id)
            && expiring.contains(&**id)
        {
            found.excused = None;
            found.finding.message.insert_str(
                0,
                "the baseline has this lock without an expiry, and it now has one: ",
            );
        }
    }
}

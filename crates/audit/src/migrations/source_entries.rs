//! Rewrites a baseline's entries for source code, so that each names the present identity of one lock.

use std::collections::{HashMap, HashSet};

use fencedlock_catalog::findings::AuditFinding;
use fencedlock_source::{
    Fenceable, SourceLocks,
    entries::{LockIndex, Matches, ambiguous},
    files,
};

use crate::baseline::{Baseline, BaselineEntry, SOURCE_CODE, is_about_source_lock};

/// Returns the findings for the entries that match several locks, which are removed. `tests` are the files
/// that were skipped as tests.
pub(crate) fn identify(
    baseline: &mut Baseline,
    source: &SourceLocks,
    tests: &HashSet<&str>,
) -> Vec<AuditFinding> {
    let entries: Vec<_> = baseline
        .findings
        .extract_if(.., |entry| is_about_source_lock(&entry.rule))
        .collect();
    if entries.is_empty() {
        return Vec::new();
    }

    let index = LockIndex::new(&source.sites);
    let by_call = locks_by_call(&entries, source);

    // A legacy entry can name a test file, or a caller of a possible lock in any file. Neither is a site.
    let may_still_exist = |file: &str| {
        !source.possible.is_empty()
            || tests.contains(file)
            || files::is_in_test_directory(file.as_ref())
    };

    let needing_a_fence: HashSet<_> = source
        .sites
        .iter()
        .filter(|site| site.fenceable() != Fenceable::NotNeeded)
        .map(|site| site.id.as_str())
        .collect();

    let mut findings = Vec::new();
    for entry in entries {
        if let Some(left) = index.after_removal(&entry.about) {
            let renumbered = left.iter().map(|lock| for_lock(&entry, lock));
            baseline.findings.extend(renumbered);
            continue;
        }

        let mut locks = if entry.object == SOURCE_CODE {
            index.by_identity(&entry.about)
        } else if let Some(locks) = by_call.get(&entry.about) {
            if locks.is_empty() {
                continue;
            }
            locks.clone()
        } else if may_still_exist(&entry.object) {
            continue;
        } else {
            Matches::new()
        };

        // A lock that needs no fence needs no entry either.
        if locks.len() > 1 {
            locks.retain(|lock| needing_a_fence.contains(lock));
        }

        if locks.len() > 1 {
            let fix = format!(
                "Review them, and run --write-baseline. Or give each that you accept an entry with the object \
                 {SOURCE_CODE:?}, about"
            );
            findings.push(ambiguous(&entry.about, &locks, &fix));
        } else if let Some(lock) = locks.first() {
            baseline.findings.insert(for_lock(&entry, lock));
        } else {
            baseline.findings.insert(entry);
        }
    }

    findings
}

/// A copy of an entry that names the lock with the given identity.
fn for_lock(entry: &BaselineEntry, identity: &str) -> BaselineEntry {
    BaselineEntry {
        object: SOURCE_CODE.to_owned(),
        about: identity.to_owned(),
        ..entry.clone()
    }
}

/// The locks behind each call, as earlier releases named it. A call inside a helper stands for the helper's
/// callers if none of them is recorded, because that release then saw only the helper.
fn locks_by_call<'a>(
    entries: &[BaselineEntry],
    source: &'a SourceLocks,
) -> HashMap<String, Matches<'a>> {
    let recorded: HashSet<_> = entries.iter().map(|entry| entry.about.as_str()).collect();

    let mut locks: HashMap<_, Matches<'_>> = source
        .internals
        .iter()
        .map(|call| (call.own.to_string(), Matches::new()))
        .collect();

    let known = source
        .sites
        .iter()
        .filter(|site| recorded.contains(&*site.own.to_string()));
    let followed: HashSet<_> = known
        .flat_map(|site| &site.helpers)
        .map(ToString::to_string)
        .collect();

    for site in &source.sites {
        let helpers = site
            .helpers
            .iter()
            .map(ToString::to_string)
            .filter(|call| !followed.contains(call));
        for call in helpers.chain([site.own.to_string()]) {
            locks.entry(call).or_default().insert(&site.id);
        }
    }

    locks
}

//! Matches the entries of a baseline with findings.

use std::collections::BTreeSet;

use fencedlock_catalog::findings::{
    AuditFinding, Severity, catalogue,
    object::{FindingExemption, LocatedFinding, ObjectId},
    suppress::end_of_day,
};
use fencedlock_core::{api::LockClass, util::text::and_more};
use k8s_openapi::jiff::Timestamp;

use super::format::{Baseline, BaselineEntry};

/// The object of the entries for locks in source code, which can move to another file.
pub(crate) const SOURCE_CODE: &str = "source code";

/// The maximum number of obsolete entries listed in a message.
const MAX_LISTED_ENTRIES: usize = 3;

/// Whether the findings of a rule are about the identity of a lock in source code.
pub(crate) fn is_about_source_lock(rule: &str) -> bool {
    [
        catalogue::UNCLASSIFIED_SOURCE_LOCK.id,
        catalogue::LOCK_EXCLUDES_NOBODY.id,
    ]
    .contains(&rule)
}

/// Whether a new baseline gets an entry for a finding. A suppression has its own reason and expiry, and a
/// downgrade must never be excused: its finding disappears once the new class is recorded.
pub(super) fn is_recorded(found: &LocatedFinding) -> bool {
    !matches!(found.excused, Some(FindingExemption::Suppressed { .. }))
        && *found.finding.rule != catalogue::CLASS_DOWNGRADED
}

impl BaselineEntry {
    pub(crate) fn from_finding(found: &LocatedFinding) -> Self {
        Self::for_object(&found.object, found)
    }

    /// The entry that a finding would have if it were about `object`.
    pub(crate) fn for_object(object: &ObjectId, found: &LocatedFinding) -> Self {
        let object = if is_about_source_lock(found.finding.rule.id) {
            SOURCE_CODE.to_owned()
        } else if object.kind.is_empty() {
            found.place.file.to_string()
        } else {
            object.to_string()
        };

        Self {
            rule: found.finding.rule.id.to_owned(),
            object,
            about: found.finding.about.clone(),
            severity: Some(found.finding.severity),
            environment: None,
            base: None,
        }
    }

    pub(super) fn without_environment(&self) -> Self {
        Self {
            environment: None,
            base: None,
            ..self.clone()
        }
    }

    pub(super) fn without_severity(&self) -> Self {
        Self {
            severity: None,
            ..self.clone()
        }
    }

    /// Whether the entry is about input that was not read, which depends on the installed tools.
    fn is_about_unread_input(&self) -> bool {
        [
            catalogue::HELM_CHART_NOT_RENDERED.id,
            catalogue::PATCH_NOT_APPLIED.id,
        ]
        .contains(&&*self.rule)
            || self.rule == catalogue::UNREADABLE_DOCUMENT.id
                && self.severity == Some(Severity::Warning)
    }

    /// Whether both entries have the same rule, object and subject, ignoring severity.
    pub(super) fn has_same_subject(&self, other: &Self) -> bool {
        self.rule == other.rule && self.object == other.object && self.about == other.about
    }

    /// Whether the severity of `found` is at most the recorded one.
    pub(super) fn covers(&self, found: &Self) -> bool {
        self.severity
            .is_none_or(|recorded| found.severity <= Some(recorded))
    }
}

impl Baseline {
    /// A copy whose entries count in every environment. The methods that match entries with findings need that form.
    #[must_use]
    pub fn without_environments(&self) -> Self {
        Self {
            findings: self
                .findings
                .iter()
                .map(BaselineEntry::without_environment)
                .collect(),
            ..self.clone()
        }
    }

    /// Marks the recorded findings as excused.
    pub(crate) fn excuse(&self, findings: &mut [LocatedFinding]) {
        for found in findings.iter_mut().filter(|found| found.excused.is_none()) {
            if self
                .matching_entries(&BaselineEntry::from_finding(found))
                .next()
                .is_some()
            {
                found.excused = Some(FindingExemption::Known);
            }
        }
    }

    /// Returns the entries that match none of `findings`.
    pub(crate) fn gone(&self, findings: &[LocatedFinding]) -> BTreeSet<&BaselineEntry> {
        let mut unmatched: BTreeSet<_> = self.findings.iter().collect();
        for found in findings {
            for entry in self.matching_entries(&BaselineEntry::from_finding(found)) {
                unmatched.remove(entry);
            }
        }
        unmatched
    }

    /// Returns the entries that excuse a finding.
    fn matching_entries(&self, current: &BaselineEntry) -> impl Iterator<Item = &BaselineEntry> {
        // Entries that differ only in severity are adjacent in the sort order.
        let first = current.without_severity();
        self.findings
            .range(first..)
            .take_while(|entry| entry.has_same_subject(current))
            .filter(|entry| entry.covers(current))
    }

    /// Moves the recorded locks to their rendered names. Each pair holds a lock as written and as rendered.
    pub(crate) fn rename_locks<'a>(
        &mut self,
        locks: impl Iterator<Item = (&'a ObjectId, &'a ObjectId)>,
    ) {
        let key = |id: &ObjectId| format!("{}/{}", id.namespace, id.name);
        let pairs: Vec<_> = locks
            .map(|(written, rendered)| (key(written), key(rendered)))
            .collect();

        let recorded = self.locks.clone();
        for (written, _) in &pairs {
            self.locks.remove(written);
        }

        for (written, rendered) in pairs {
            if let Some(lock) = recorded.get(&rendered).or_else(|| recorded.get(&written)) {
                self.locks.insert(rendered, lock.clone());
            }
        }
    }

    /// Moves the entries to the rendered objects. Each pair holds a finding's entry as written, and the
    /// finding. Drops the entries that only rendering made unnecessary, so that they do not count as fixed.
    pub(crate) fn rename_findings<'a>(
        &mut self,
        findings: impl Iterator<Item = (BaselineEntry, &'a LocatedFinding)>,
        as_written: &[BaselineEntry],
    ) {
        let mut replaced: BTreeSet<_> = as_written
            .iter()
            .map(BaselineEntry::without_severity)
            .collect();

        let mut current = BTreeSet::new();
        for (written, found) in findings {
            let rendered = BaselineEntry::from_finding(found);
            for subject in [&written, &rendered].map(BaselineEntry::without_severity) {
                let recorded = self
                    .findings
                    .range(&subject..)
                    .take_while(|entry| entry.has_same_subject(&subject));
                current.extend(recorded.map(|entry| BaselineEntry {
                    severity: entry.severity,
                    ..rendered.clone()
                }));
            }
            replaced.insert(written.without_severity());
        }

        self.findings.retain(|entry| {
            !entry.is_about_unread_input() && !replaced.contains(&entry.without_severity())
        });
        self.findings.append(&mut current);
    }

    /// Whether the baseline has expired.
    pub fn has_ended(&self, now: Timestamp) -> bool {
        self.until
            .and_then(end_of_day)
            .is_some_and(|end| end <= now)
    }

    /// Reports an expired baseline, and obsolete entries that would hide a regression.
    pub(crate) fn outdated(
        &self,
        findings: &[LocatedFinding],
        now: Timestamp,
    ) -> Vec<AuditFinding> {
        // A finding whose severity has risen is not fixed.
        let current: BTreeSet<_> = findings
            .iter()
            .map(|found| BaselineEntry::from_finding(found).without_severity())
            .collect();

        let fixed: Vec<_> = self
            .findings
            .iter()
            .filter(|entry| !current.contains(&entry.without_severity()))
            .collect();

        let expired = self.until.filter(|_| self.has_ended(now)).map(|until| {
            let message = format!(
                "the baseline expired on {until}, so its findings count again: fix them, or set a later \
                 date as \"until\" in that file"
            );
            catalogue::BASELINE_OUTDATED.finds("until", message)
        });

        let obsolete = (!fixed.is_empty()).then(|| obsolete_entries(&fixed));

        expired.into_iter().chain(obsolete).collect()
    }

    /// The correctness-critical locks: namespace, name, Lease.
    pub fn critical(&self) -> impl Iterator<Item = (&str, &str, Option<&str>)> {
        let critical = self
            .locks
            .iter()
            .filter(|(_, lock)| lock.class == LockClass::CorrectnessCritical);
        critical.filter_map(|(id, lock)| {
            let (namespace, name) = id.split_once('/')?;
            Some((namespace, name, lock.lease.as_deref()))
        })
    }
}

/// Reports the entries that match no finding. That is informational: the lock may be removed, or outside the
/// audited paths.
fn obsolete_entries(entries: &[&BaselineEntry]) -> AuditFinding {
    let listed: Vec<_> = entries
        .iter()
        .take(MAX_LISTED_ENTRIES)
        .map(|entry| match &*entry.object {
            SOURCE_CODE => format!("{} of {}", entry.rule, entry.about),
            object => format!("{} of {object}", entry.rule),
        })
        .collect();

    let message = format!(
        "the baseline lists findings that this audit does not have: {}{}. If they are fixed, and not only \
         outside the audited paths, regenerate it with --write-baseline, so that it cannot hide their return",
        listed.join(", "),
        and_more(entries.len() - listed.len())
    );

    catalogue::BASELINE_OUTDATED
        .finds("findings", message)
        .at_most(Severity::Info)
}

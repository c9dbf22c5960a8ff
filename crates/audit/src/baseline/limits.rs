//! The rule that an entry of a baseline counts only in its own environment.
//!
//! Start with [`Baseline::limit_to_environments`].

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    path::Path,
};

use fencedlock_catalog::findings::object::{FindingExemption, LocatedFinding};
use k8s_openapi::jiff::Timestamp;

use super::{
    environments::{Environments, directory_of, inputs_of},
    files::values_digest,
    format::{Baseline, BaselineEntry},
    scope::Scope,
};

impl Baseline {
    /// Makes the findings count again that were excused only by the entries of other environments, and excuses
    /// those of a base that is audited without its overlays. `paths` are the audited paths.
    pub fn limit_to_environments(
        &self,
        findings: &mut [LocatedFinding],
        current: &Environments,
        paths: &[String],
        now: Timestamp,
    ) {
        if self.has_ended(now) || self.findings.iter().all(|own| own.environment.is_none()) {
            return;
        }

        let limits = Limits::new(self, findings, current, paths);
        let known: Vec<_> = findings
            .iter()
            .map(|found| limits.is_known(found))
            .collect();

        for (found, is_known) in findings.iter_mut().zip(known) {
            if matches!(found.excused, None | Some(FindingExemption::Known)) {
                found.excused = is_known.then_some(FindingExemption::Known);
            }
        }
    }

    /// The entries with the same rule, object and subject as `wanted`.
    pub(crate) fn entries_about(
        &self,
        wanted: &BaselineEntry,
    ) -> impl Iterator<Item = &BaselineEntry> {
        let first = wanted.without_severity();
        self.findings
            .range(first..)
            .take_while(|entry| entry.has_same_subject(wanted))
    }

    /// Whether input that the baseline lists as unread is now unread in a further environment.
    pub(crate) fn was_rendered(&self, found: &LocatedFinding, current: &Environments) -> bool {
        self.unread.get(&*found.place.file).is_some_and(|recorded| {
            // Otherwise one may only have been renamed.
            recorded.is_subset(&current.names)
                && current
                    .renderings_with(found)
                    .any(|name| !recorded.contains(name))
        })
    }

    /// Whether the chart of the current environment `new` has the values of the recorded one `old`: the same files, or
    /// the same text. True for a baseline that is too old to have digests.
    fn has_same_values(&self, old: &str, new: &str) -> bool {
        fn in_chart(name: &str) -> Vec<&Path> {
            let (chart, files) = inputs_of(name);
            let files = files.into_iter().map(Path::new);
            files
                .map(|file| file.strip_prefix(chart).unwrap_or(file))
                .collect()
        }

        self.directory.is_none()
            || in_chart(old) == in_chart(new)
            || self.values.get(old) == values_digest(new).as_ref()
    }

    /// All recorded environments and directories.
    fn names(&self) -> BTreeSet<&str> {
        let of_entries = self.findings.iter().flat_map(|entry| {
            let base = entry.base.iter().map(|base| &base.directory);
            entry.environment.iter().chain(base)
        });

        self.environments
            .iter()
            .chain(of_entries)
            .map(String::as_str)
            .collect()
    }
}

/// A baseline, indexed for the findings of one audit. The keys of the maps have no severity.
struct Limits<'a> {
    stored: &'a Baseline,
    current: &'a Environments,
    scope: Scope<'a>,
    /// The recorded environments that this audit has too.
    remaining: HashSet<&'a str>,
    /// The entries that have a base, by their object both as written and as rendered.
    with_base: BTreeMap<BaselineEntry, Vec<&'a BaselineEntry>>,
    /// The current environments in which the subject of an entry occurs.
    occurrences: BTreeMap<BaselineEntry, BTreeSet<&'a str>>,
}

impl<'a> Limits<'a> {
    fn new(
        stored: &'a Baseline,
        findings: &'a [LocatedFinding],
        current: &'a Environments,
        paths: &[String],
    ) -> Self {
        let mut names: BTreeSet<_> = current.names.iter().map(String::as_str).collect();
        let mut occurrences: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for found in findings {
            let environments = current.of(found);
            if !environments.is_empty() {
                names.insert(directory_of(&found.place));
                occurrences
                    .entry(subject(stored, current, found).without_severity())
                    .or_default()
                    .extend(environments);
            }
        }

        let mut with_base: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for entry in &stored.findings {
            let Some(base) = &entry.base else { continue };
            let rendered = entry.without_environment().without_severity();
            let written = BaselineEntry {
                object: base.object.clone(),
                ..rendered.clone()
            };
            for subject in [rendered, written] {
                with_base.entry(subject).or_default().push(entry);
            }
        }

        let scope = Scope::new(stored, paths, &stored.names(), &names);
        Self {
            stored,
            current,
            remaining: scope.remaining(&current.names),
            scope,
            with_base,
            occurrences,
        }
    }

    /// Whether each environment of a finding has an entry for it.
    fn is_known(&self, found: &LocatedFinding) -> bool {
        let is_excused = found.excused.is_some();
        let environments = self.current.of(found);
        if environments.is_empty() {
            return is_excused;
        }

        environments
            .into_iter()
            .all(|name| is_excused && self.has_entry(found, name) || self.is_base(found, name))
    }

    /// Whether an entry for an excused finding counts in the current environment `name`.
    fn has_entry(&self, found: &LocatedFinding, name: &str) -> bool {
        let wanted = subject(self.stored, self.current, found);
        let entries: Vec<_> = self.stored.entries_about(&wanted).collect();
        if entries.iter().all(|entry| entry.environment.is_none()) {
            return true;
        }

        let covering: Vec<_> = entries
            .iter()
            .filter(|entry| entry.covers(&wanted))
            .map(|entry| entry.environment.as_deref())
            .collect();
        let own = self.scope.recorded_name(name);
        if covering.contains(&None) || covering.contains(&own) {
            return true;
        }

        // Each entry whose environment was renamed or moved counts for one environment that has none.
        let occurrences = self.occurrences.get(&wanted.without_severity());
        let (with_entry, without_entry): (Vec<_>, Vec<_>) = occurrences
            .into_iter()
            .flatten()
            .map(|name| self.scope.recorded_name(name))
            .partition(|name| {
                name.is_some()
                    && entries
                        .iter()
                        .any(|own| own.environment.as_deref() == *name)
            });
        let moved: HashSet<_> = covering
            .into_iter()
            .filter(|old| !with_entry.contains(old))
            .flatten()
            .filter(|old| self.may_have_moved(old, own, found))
            .filter(|old| self.stored.has_same_values(old, name))
            .collect();

        without_entry.contains(&own) && without_entry.len() <= moved.len()
    }

    /// Whether a finding may have moved from the recorded environment `old` to one that is recorded as `new`, or
    /// not at all.
    fn may_have_moved(&self, old: &str, new: Option<&str>, found: &LocatedFinding) -> bool {
        let is_listed = |name: &str| self.stored.environments.contains(name);
        let are_alternatives = is_listed(old) && new.is_some_and(is_listed);

        let has_manifest = self.scope.recorded_name(directory_of(&found.place)) == Some(old);
        let is_read = has_manifest || !self.scope.is_unread(old);

        is_read && !are_alternatives && !self.remaining.contains(old)
    }

    /// Whether the environment `name` is the base of a recorded finding, without the folder that renders it.
    fn is_base(&self, found: &LocatedFinding, name: &str) -> bool {
        let directory = directory_of(&found.place);
        if name != "." && !Path::new(directory).starts_with(name) {
            return false;
        }

        let directory = self.scope.recorded_name(directory);
        let own = self.scope.recorded_name(name);
        let is_new = own.is_none_or(|own| !self.stored.environments.contains(own));

        let wanted = BaselineEntry::from_finding(found);
        let entries = self.with_base.get(&wanted.without_severity());
        entries.into_iter().flatten().any(|entry| {
            let environment = entry.environment.as_deref();
            let is_unread = environment.is_some_and(|old| self.scope.is_unread(old));

            entry.base.as_ref().map(|base| &*base.directory) == directory
                && entry.covers(&wanted)
                && (environment == own || is_new && is_unread)
        })
    }
}

/// The entry for a finding: with its rendered object if the baseline has that, or else with the object as written.
fn subject(stored: &Baseline, current: &Environments, found: &LocatedFinding) -> BaselineEntry {
    let rendered = BaselineEntry::from_finding(found);
    if stored.entries_about(&rendered).next().is_some() {
        return rendered;
    }

    current.as_written(found)
}

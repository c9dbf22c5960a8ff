//! Creates the baseline of an audit.

use std::collections::{BTreeMap, BTreeSet};

use fencedlock_catalog::findings::object::LocatedFinding;

use super::{
    entries::is_recorded,
    environments::{Environments, directory_of},
    files::{current_directory, values_digest},
    format::{Base, Baseline, BaselineEntry, BaselineLock, VERSION},
};

impl Baseline {
    /// Records the locks and findings of an audit of `paths`.
    pub(crate) fn new(
        locks: BTreeMap<String, BaselineLock>,
        findings: &[LocatedFinding],
        environments: &Environments,
        paths: &[String],
    ) -> Self {
        let recorded = findings.iter().filter(|found| is_recorded(found));
        let mut baseline = Self {
            version: VERSION,
            locks,
            findings: recorded
                .flat_map(|found| entries(found, environments))
                .collect(),
            ..Self::default()
        };

        if baseline.critical().next().is_some() {
            baseline.paths = paths.to_vec();
        }
        if baseline
            .findings
            .iter()
            .any(|own| own.environment.is_some())
        {
            baseline.environments.clone_from(&environments.names);
        }

        let names = environments.names.iter();
        baseline.values = names
            .filter_map(|name| Some((name.clone(), values_digest(name)?)))
            .collect();

        baseline
    }

    /// Records the files that could not be read, and the environments of the findings about unread input.
    pub(crate) fn record_unread<'a>(
        &mut self,
        files: impl Iterator<Item = &'a str>,
        findings: impl Iterator<Item = &'a LocatedFinding>,
        environments: &Environments,
    ) {
        self.unread = files
            .map(|file| (file.to_owned(), BTreeSet::new()))
            .collect();

        for found in findings {
            for name in environments.renderings_with(found) {
                let names = self.unread.entry(found.place.file.to_string()).or_default();
                names.insert(name.to_owned());
            }
        }
    }

    /// Records the current directory, if any recorded path starts there.
    pub(crate) fn record_directory(&mut self) {
        let has_paths = !self.paths.is_empty()
            || !self.unread.is_empty()
            || !self.values.is_empty()
            || self.findings.iter().any(|own| own.environment.is_some());
        self.directory = has_paths.then(current_directory).flatten();
    }
}

/// An entry for each environment of a finding, or a single one if it has none.
fn entries(found: &LocatedFinding, environments: &Environments) -> Vec<BaselineEntry> {
    let entry = BaselineEntry::from_finding(found);
    let names = environments.of(found);
    if names.is_empty() {
        return vec![entry];
    }

    let written = environments.as_written(found);
    let base = environments.has_unrendered(&written).then(|| Base {
        directory: directory_of(&found.place).to_owned(),
        object: written.object,
    });

    let in_environment = |name: &str| BaselineEntry {
        environment: Some(name.to_owned()),
        base: base
            .clone()
            .filter(|base| base.directory != name || base.object != entry.object),
        ..entry.clone()
    };
    names.into_iter().map(in_environment).collect()
}

//! The environments of an audit, and the findings that occur in each.

use std::{
    collections::{BTreeSet, HashMap},
    path::{Path, PathBuf},
};

use fencedlock_catalog::findings::object::{LocatedFinding, ObjectId, SourceLocation};

use super::format::BaselineEntry;
use crate::manifests;

/// In the name of a chart's environment, these precede the first values file and each further one. Baselines
/// store the names, so they are part of the file format.
const FIRST_VALUES: &str = " with ";
const FURTHER_VALUES: &str = " and ";

/// What a finding is about: its location, object, rule and detail.
type Subject = (SourceLocation, ObjectId, &'static str, String);

/// Identifies a finding among those of one audit by its subject and message. Its severity is left out, because the
/// settings change it.
type FindingKey = (Subject, String);

/// The places in which one object can be deployed in different ways: overlays, charts with their values, hidden
/// directories, and directories of plain manifests that define the same object. A cluster has none.
#[derive(Debug, Default)]
pub struct Environments {
    pub(super) names: BTreeSet<String>,
    of_findings: HashMap<FindingKey, Vec<String>>,
    /// The objects that rendering renamed, as they are written.
    origins: HashMap<(SourceLocation, ObjectId), ObjectId>,
    /// The findings of the manifests without any rendering, and without their severities.
    unrendered: BTreeSet<BaselineEntry>,
}

impl Environments {
    pub(crate) fn add(&mut self, name: &str) {
        self.names.insert(name.to_owned());
    }

    /// Adds the directories that contain different definitions of one object.
    pub(crate) fn add_directories<'a>(
        &mut self,
        objects: impl Iterator<Item = (&'a ObjectId, &'a SourceLocation)>,
    ) {
        let mut first_directories = HashMap::new();
        for (id, place) in objects {
            let directory = directory_of(place);
            let first = *first_directories.entry(id).or_insert(directory);

            if first != directory {
                self.add(first);
                self.add(directory);
            }
        }
    }

    /// Records the environments in which a finding occurs. `None` stands for the plain manifests.
    pub(crate) fn record(&mut self, found: &LocatedFinding, names: &[Option<&str>]) {
        let directory = directory_of(&found.place);
        let names = names
            .iter()
            .map(|name| name.unwrap_or(directory).to_owned());

        self.of_findings.insert(finding_key(found), names.collect());
    }

    /// Records each finding's object as it is written, and the findings of the manifests without any rendering.
    pub(crate) fn record_origins<'a>(
        &mut self,
        origins: impl Iterator<Item = (&'a LocatedFinding, &'a ObjectId)>,
        unrendered: &[BaselineEntry],
    ) {
        self.origins = origins
            .filter(|(found, written)| found.object != **written)
            .map(|(found, written)| ((found.place.clone(), found.object.clone()), written.clone()))
            .collect();
        self.unrendered = unrendered
            .iter()
            .map(BaselineEntry::without_severity)
            .collect();
    }

    /// The entry for a finding, with its object as it is written.
    pub(super) fn as_written(&self, found: &LocatedFinding) -> BaselineEntry {
        let written = self
            .origins
            .get(&(found.place.clone(), found.object.clone()));
        BaselineEntry::for_object(written.unwrap_or(&found.object), found)
    }

    /// Whether the manifests have a finding without any rendering.
    pub(super) fn has_unrendered(&self, written: &BaselineEntry) -> bool {
        self.unrendered.contains(&written.without_severity())
    }

    /// The named environments in which a finding occurs, whatever it is about.
    pub(super) fn renderings_with(&self, found: &LocatedFinding) -> impl Iterator<Item = &str> {
        let names = self
            .of_findings
            .get(&finding_key(found))
            .into_iter()
            .flatten();
        names
            .filter(|name| self.names.contains(*name))
            .map(String::as_str)
    }

    /// The environments of a finding, or else the directory of its manifest. Empty unless the finding is about
    /// an object in a file other than standard input.
    pub(super) fn of<'a>(&'a self, found: &'a LocatedFinding) -> Vec<&'a str> {
        if found.object.kind.is_empty() || matches!(&*found.place.file, "" | "-") {
            return Vec::new();
        }

        match self.of_findings.get(&finding_key(found)) {
            Some(names) => names.iter().map(String::as_str).collect(),
            None => vec![directory_of(&found.place)],
        }
    }
}

/// The name of the environment in which the chart in `directory` is rendered with `values`.
pub(crate) fn chart_environment(directory: &str, values: &[PathBuf]) -> String {
    let mut name = directory.to_owned();
    for (index, file) in values.iter().enumerate() {
        name += if index == 0 {
            FIRST_VALUES
        } else {
            FURTHER_VALUES
        };
        name += &manifests::display_name(file);
    }
    name
}

/// The directory and the values files in the name of an environment.
pub(super) fn inputs_of(name: &str) -> (&str, Vec<&str>) {
    match name.split_once(FIRST_VALUES) {
        Some((directory, values)) => (directory, values.split(FURTHER_VALUES).collect()),
        None => (name, Vec::new()),
    }
}

pub(crate) fn finding_key(found: &LocatedFinding) -> FindingKey {
    (subject(found), found.finding.message.clone())
}

pub(crate) fn subject(found: &LocatedFinding) -> Subject {
    (
        found.place.clone(),
        found.object.clone(),
        found.finding.rule.id,
        found.finding.about.clone(),
    )
}

pub(super) fn directory_of(place: &SourceLocation) -> &str {
    Path::new(&*place.file)
        .parent()
        .and_then(Path::to_str)
        .filter(|directory| !directory.is_empty())
        .unwrap_or(".")
}

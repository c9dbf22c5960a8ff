//! The environments of an audit, and the findings that occur in each.

use std::{
    collections::{BTreeSet, HashMap},
    path::Path,
};

use fencedlock_catalog::findings::object::{LocatedFinding, ObjectId, SourceLocation};

/// Identifies a finding among those of one audit. Its severity is left out, because the settings change it.
type FindingKey = (SourceLocation, ObjectId, &'static str, String, String);

/// The places in which one object can be deployed in different ways: overlays, charts with their values, hidden
/// directories, and directories of plain manifests that define the same object. A cluster has none.
#[derive(Debug, Default)]
pub struct Environments {
    pub(super) names: BTreeSet<String>,
    of_findings: HashMap<FindingKey, Vec<String>>,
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

        self.of_findings.insert(key(found), names.collect());
    }

    /// The environments of a finding, or else the directory of its manifest. Empty unless the finding is about
    /// an object in a file.
    pub(super) fn of<'a>(&'a self, found: &'a LocatedFinding) -> Vec<&'a str> {
        if found.object.kind.is_empty() || found.place.file.is_empty() {
            return Vec::new();
        }

        match self.of_findings.get(&key(found)) {
            Some(names) => names.iter().map(String::as_str).collect(),
            None => vec![directory_of(&found.place)],
        }
    }
}

fn key(found: &LocatedFinding) -> FindingKey {
    (
        found.place.clone(),
        found.object.clone(),
        found.finding.rule.id,
        found.finding.about.clone(),
        found.finding.message.clone(),
    )
}

fn directory_of(place: &SourceLocation) -> &str {
    Path::new(&*place.file)
        .parent()
        .and_then(Path::to_str)
        .filter(|directory| !directory.is_empty())
        .unwrap_or(".")
}

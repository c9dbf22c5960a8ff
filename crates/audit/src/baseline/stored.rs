//! The format of the baseline file.
//!
//! The file is kept in version control, so it omits line numbers and messages to stay stable.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use fencedlock_catalog::findings::{Severity, object::LocatedFinding};
use k8s_openapi::jiff::civil::Date;
use serde::{Deserialize, Deserializer, Serialize};

use super::{
    entries::{Baseline, BaselineEntry, BaselineLock, is_recorded},
    environments::{Environments, directory_of},
};

/// A [`Baseline`] with the scope of the audit that wrote it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a baseline")]
pub struct StoredBaseline {
    version: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    until: Option<Date>,
    /// The audited paths. Recorded only with a critical lock, which an audit of fewer paths may not see.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) paths: Vec<String>,
    /// All environments, including those without a finding. A folder of plain manifests is listed only if another
    /// defines the same object.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) environments: BTreeSet<String>,
    #[serde(default)]
    locks: BTreeMap<String, BaselineLock>,
    #[serde(default)]
    pub(super) findings: BTreeSet<StoredEntry>,
}

/// A [`BaselineEntry`] with its environment.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "an entry of a baseline")]
pub(super) struct StoredEntry {
    rule: String,
    object: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    about: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    severity: Option<Severity>,
    /// If absent, the entry counts in every environment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) environment: Option<String>,
    /// Present if the manifest has the finding even before another folder renders it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) base: Option<Base>,
}

/// The manifest of a rendered object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "the base of an entry")]
pub(super) struct Base {
    pub(super) directory: String,
    /// The object before it got a namespace, a prefix or a suffix.
    pub(super) object: String,
}

impl StoredEntry {
    fn new(entry: BaselineEntry, environment: Option<&str>) -> Self {
        Self {
            rule: entry.rule,
            object: entry.object,
            about: entry.about,
            severity: entry.severity,
            environment: environment.map(str::to_owned),
            base: None,
        }
    }

    pub(super) fn without_environment(&self) -> BaselineEntry {
        BaselineEntry {
            rule: self.rule.clone(),
            object: self.object.clone(),
            about: self.about.clone(),
            severity: self.severity,
        }
    }
}

impl From<StoredBaseline> for Baseline {
    fn from(stored: StoredBaseline) -> Self {
        let findings = stored.findings.iter().map(StoredEntry::without_environment);

        Self {
            version: stored.version,
            until: stored.until,
            findings: findings.collect(),
            locks: stored.locks,
            file: Arc::default(),
        }
    }
}

impl<'de> Deserialize<'de> for Baseline {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        StoredBaseline::deserialize(deserializer).map(Self::from)
    }
}

impl StoredBaseline {
    /// Stores `baseline`, which was created from `findings`, with an entry for each environment of a finding.
    pub(crate) fn new(
        baseline: &Baseline,
        findings: &[LocatedFinding],
        environments: &Environments,
        paths: &[String],
    ) -> Self {
        let mut entries = BTreeSet::new();

        for found in findings.iter().filter(|found| is_recorded(found)) {
            let entry = BaselineEntry::from_finding(found);
            let names = environments.of(found);
            let written = environments.as_written(found);
            let base = environments.has_unrendered(&written).then(|| Base {
                directory: directory_of(&found.place).to_owned(),
                object: written.object,
            });

            if names.is_empty() {
                entries.insert(StoredEntry::new(entry.clone(), None));
            }
            for name in names {
                let base = base
                    .clone()
                    .filter(|base| base.directory != name || base.object != entry.object);
                entries.insert(StoredEntry {
                    base,
                    ..StoredEntry::new(entry.clone(), Some(name))
                });
            }
        }

        let mut stored = Self {
            version: baseline.version,
            until: baseline.until,
            paths: Vec::new(),
            environments: BTreeSet::new(),
            locks: baseline.locks.clone(),
            findings: entries,
        };

        if baseline.critical().next().is_some() {
            stored.paths = paths.to_vec();
        }
        if stored.findings.iter().any(|own| own.environment.is_some()) {
            stored.environments.clone_from(&environments.names);
        }

        stored
    }

    /// The entries with the same rule, object and subject as `wanted`.
    pub(super) fn entries_about(
        &self,
        wanted: &BaselineEntry,
    ) -> impl Iterator<Item = &StoredEntry> {
        let first = StoredEntry::new(wanted.without_severity(), None);
        self.findings
            .range(first..)
            .take_while(|entry| entry.without_environment().has_same_subject(wanted))
    }

    /// All recorded environments and directories.
    pub(super) fn names(&self) -> BTreeSet<&str> {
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

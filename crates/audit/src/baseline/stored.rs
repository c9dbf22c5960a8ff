//! The format of the baseline file, and the rule that an entry counts only in its own environment.
//!
//! The file is kept in version control, so it omits line numbers and messages to stay stable.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::Arc,
};

use fencedlock_catalog::findings::{
    Severity,
    object::{FindingExemption, LocatedFinding},
};
use k8s_openapi::jiff::civil::Date;
use serde::{Deserialize, Deserializer, Serialize};

use super::{
    entries::{Baseline, BaselineEntry, BaselineLock, is_recorded},
    environments::Environments,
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
    /// All environments, including those without a finding.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    environments: BTreeSet<String>,
    #[serde(default)]
    locks: BTreeMap<String, BaselineLock>,
    #[serde(default)]
    findings: BTreeSet<StoredEntry>,
}

/// A [`BaselineEntry`] with its environment.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "an entry of a baseline")]
struct StoredEntry {
    rule: String,
    object: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    about: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    severity: Option<Severity>,
    /// If absent, the entry counts in every environment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    environment: Option<String>,
}

impl StoredEntry {
    fn new(entry: BaselineEntry, environment: Option<&str>) -> Self {
        Self {
            rule: entry.rule,
            object: entry.object,
            about: entry.about,
            severity: entry.severity,
            environment: environment.map(str::to_owned),
        }
    }

    fn without_environment(&self) -> BaselineEntry {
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
            let mut names = environments.of(found);
            names.retain(|name| environments.names.contains(*name));

            if names.is_empty() {
                entries.insert(StoredEntry::new(entry.clone(), None));
            }
            for name in names {
                entries.insert(StoredEntry::new(entry.clone(), Some(name)));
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

    /// Makes the findings count again that were excused only by the entries of other environments.
    pub fn limit_to_environments(&self, findings: &mut [LocatedFinding], current: &Environments) {
        for found in findings {
            if found.excused == Some(FindingExemption::Known) && !self.accepts(found, current) {
                found.excused = None;
            }
        }
    }

    /// Whether each environment of an excused finding has an entry for it.
    fn accepts(&self, found: &LocatedFinding, current: &Environments) -> bool {
        let wanted = BaselineEntry::from_finding(found);
        let first = StoredEntry::new(wanted.without_severity(), None);
        let mut entries: Vec<_> = self
            .findings
            .range(first..)
            .take_while(|entry| entry.without_environment().has_same_subject(&wanted))
            .collect();

        // An entry without an environment, or one for the object as it is written, counts everywhere.
        if entries.iter().all(|entry| entry.environment.is_none()) {
            return true;
        }

        entries.retain(|entry| entry.without_environment().covers(&wanted));

        current.of(found).into_iter().all(|name| {
            entries
                .iter()
                .any(|entry| self.counts_in(entry, name, current))
        })
    }

    /// Whether an entry counts in the environment `name` of the current audit.
    fn counts_in(&self, entry: &StoredEntry, name: &str, current: &Environments) -> bool {
        let Some(environment) = &entry.environment else {
            return true;
        };

        match self.recorded_name(name, current) {
            Some(recorded) => recorded == environment,
            // An unknown environment that appears without the entry's own is that one under a new name, or its
            // base. One that appears beside it is new.
            None => !current
                .names
                .iter()
                .any(|other| self.recorded_name(other, current) == Some(environment.as_str())),
        }
    }

    /// The name under which a current environment is recorded. It differs at its start if the audit runs in
    /// another directory.
    fn recorded_name(&self, name: &str, current: &Environments) -> Option<&str> {
        if let Some(recorded) = self.environments.get(name) {
            return Some(recorded);
        }

        let name = Path::new(name);
        self.environments
            .iter()
            .filter(|recorded| !current.names.contains(*recorded))
            .filter(|recorded| name.ends_with(recorded) || Path::new(recorded).ends_with(name))
            .max_by_key(|recorded| recorded.len())
            .map(String::as_str)
    }
}

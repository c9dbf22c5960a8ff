//! The labels of an audited object, one of which names its team.

use fencedlock_core::util::text::printable;
use serde_json::Value;

/// The label that names a lock's team, unless the user chooses another.
pub const DEFAULT_TEAM_LABEL: &str = "team";

/// An object's labels, as lines of `KEY=VALUE`. One allocation holds them all, because there may be tens of
/// thousands of objects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Labels(Box<str>);

impl Labels {
    pub(crate) fn of(object: &Value) -> Self {
        let labels = object["metadata"]["labels"]
            .as_object()
            .into_iter()
            .flatten();
        let lines: Vec<_> = labels
            .filter_map(|(key, value)| {
                let value = value.as_str().filter(|value| !value.is_empty())?;
                Some(printable(&format!("{key}={value}")))
            })
            .collect();
        Self(lines.join("\n").into())
    }

    /// The value of a label, unless it is missing or empty.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.0
            .lines()
            .find_map(|line| line.strip_prefix(key)?.strip_prefix('='))
    }

    /// Frees all labels but one.
    pub fn keep_only(&mut self, key: &str) {
        self.0 = self
            .get(key)
            .map_or_default(|value| format!("{key}={value}").into());
    }

    /// Adds the labels of `other` that are missing here.
    pub(crate) fn complete_with(&mut self, other: &Self) {
        let is_missing = |line: &&str| {
            line.split_once('=')
                .is_some_and(|(key, _)| self.get(key).is_none())
        };
        let lines: Vec<_> = self
            .0
            .lines()
            .chain(other.0.lines().filter(is_missing))
            .collect();
        self.0 = lines.join("\n").into();
    }
}

//! Fixtures from earlier versions (see tests/compat/README.md): one folder per version, named after its commit.

use std::{fs, path::PathBuf};

use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::repository::repository;

/// The fixtures of one earlier version.
#[derive(Clone, Debug)]
pub struct StoredVersion {
    /// The version's commit hash.
    pub version: String,
    pub dir: PathBuf,
}

/// All versions that are stored, oldest first.
pub fn versions() -> Vec<StoredVersion> {
    let stored = |commit: &str| StoredVersion {
        version: commit.to_owned(),
        dir: repository().join("tests/compat").join(commit),
    };
    let releases = fs::read_to_string(repository().join("tests/compat/releases.txt")).unwrap();
    let versions: Vec<_> = releases.lines().map(stored).collect();
    assert!(
        !versions.is_empty(),
        "tests/compat/releases.txt has no version"
    );
    versions
}

/// The stored version of the last release.
pub fn last_release() -> StoredVersion {
    versions().pop().unwrap()
}

/// The stored version of a commit.
pub fn version(commit: &str) -> StoredVersion {
    versions()
        .into_iter()
        .find(|stored| stored.version == commit)
        .unwrap_or_else(|| panic!("{commit} is not stored"))
}

impl StoredVersion {
    pub fn text(&self, file: &str) -> String {
        let path = self.dir.join(file);
        fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    }

    /// Returns the namespace of this version's locks.
    pub fn namespace(&self) -> String {
        format!("team-{}", self.version)
    }

    /// Returns the items in a file written by `kubectl get --output yaml`.
    pub fn items(&self, file: &str) -> Vec<Value> {
        let list: Value = serde_saphyr::from_str(&self.text(file)).unwrap();
        list["items"].as_array().unwrap().clone()
    }

    /// The lock or boundary of this name.
    pub fn declared<T: DeserializeOwned>(&self, kind: &str, name: &str) -> T {
        let found = self
            .items("locks.yaml")
            .into_iter()
            .find(|item| item["kind"] == kind && item["metadata"]["name"] == name);
        serde_json::from_value(found.unwrap_or_else(|| panic!("{kind} {name} is not stored")))
            .unwrap()
    }
}

/// Asserts that every name in `before` is still in `now`.
#[track_caller]
pub fn assert_none_removed(
    stored: &StoredVersion,
    what: &str,
    before: impl IntoIterator<Item = String>,
    now: &std::collections::BTreeSet<String>,
) {
    let before: std::collections::BTreeSet<_> = before.into_iter().collect();
    assert!(
        !before.is_empty(),
        "version {} has no {what}",
        stored.version
    );
    let removed: Vec<_> = before.difference(now).map(String::as_str).collect();
    assert!(
        removed.is_empty(),
        "version {} has {what} that this version lacks:\n  {}",
        stored.version,
        removed.join("\n  ")
    );
}

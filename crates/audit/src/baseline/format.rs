//! The format of the baseline file.
//!
//! The file is kept in version control, so it omits line numbers and messages to stay stable.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::Arc,
};

use fencedlock_catalog::{findings::Severity, systems::Risk};
use fencedlock_core::api::LockClass;
use k8s_openapi::jiff::civil::Date;
use serde::{Deserialize, Serialize};

/// The version of the baseline file format.
pub const VERSION: u32 = 1;

/// The locks and findings recorded by an earlier audit, and the scope of that audit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a baseline")]
pub struct Baseline {
    /// The version of the file format.
    pub version: u32,
    /// The last day (UTC) on which the baseline excuses findings. If absent, it never expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Date>,
    /// The directory that all paths start at: its path in the Git work tree, or else its name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) directory: Option<String>,
    /// The audited paths. Recorded only with a critical lock or a lock in source code, which an audit of fewer paths
    /// may not see.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) paths: Vec<String>,
    /// All environments, including those without a finding. A folder of plain manifests is listed only if another
    /// defines the same object.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) environments: BTreeSet<String>,
    /// A digest of the values files of each environment that has any.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) values: BTreeMap<String, String>,
    /// The locks, by `namespace/name`.
    #[serde(default)]
    pub locks: BTreeMap<String, BaselineLock>,
    /// The findings, each once for every environment in which it occurs.
    #[serde(default)]
    pub findings: BTreeSet<BaselineEntry>,
    /// The locks in source code, by their identity.
    #[serde(
        default,
        rename = "sourceLocks",
        skip_serializing_if = "BTreeMap::is_empty"
    )]
    pub(crate) source_locks: BTreeMap<String, SourceLock>,
    /// The files with helpers that these locks go through, each with the stores and digests of its calls.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) helpers: BTreeMap<String, BTreeSet<String>>,
    /// The files that could not be read. One of a chart or kustomization has the environments in which that was so.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) unread: BTreeMap<String, BTreeSet<String>>,
    /// The path of the baseline file, used as the location of findings about the baseline.
    #[serde(skip)]
    pub file: Arc<str>,
    /// The canonical path of `directory`, if it was found.
    #[serde(skip)]
    pub(crate) written_in: Option<PathBuf>,
    /// Whether the current audit reads only a part of `paths`.
    #[serde(skip)]
    pub is_partial: bool,
}

/// A lock in source code as recorded in the baseline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a lock in source code")]
pub(crate) struct SourceLock {
    /// The worst risk among its sites.
    #[serde(with = "StoredRisk")]
    pub(crate) risk: Risk,
    /// The files that take it.
    pub(super) files: BTreeSet<String>,
    /// For a lock without a name, the digests that survive renaming its function or its class.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) code: BTreeSet<String>,
    /// The digests of the calls whose own file does not show the whole lock.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) calls: BTreeSet<String>,
}

/// The names of the risks in the file.
#[derive(Serialize, Deserialize)]
#[serde(remote = "Risk", rename_all = "camelCase")]
enum StoredRisk {
    Expires,
    Renewed,
    Unknown,
    Session,
    NoExpiry,
    Singleton,
    Transaction,
}

/// A lock as recorded in the baseline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BaselineLock {
    /// The lock's class.
    pub class: LockClass,
    /// The lock's Lease, which identifies the lock after a rename.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<String>,
}

/// The fields of a finding that are stable between runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "an entry of a baseline")]
pub struct BaselineEntry {
    /// The rule's id.
    pub rule: String,
    /// The object, or the file when the object cannot be read.
    pub object: String,
    /// The affected part of the object.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub about: String,
    /// The recorded severity. A more severe finding counts as new. If absent, every severity matches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub severity: Option<Severity>,
    /// If absent, the entry counts in every environment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) environment: Option<String>,
    /// Present if the manifest has the finding even before another folder renders it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) base: Option<Base>,
}

/// The manifest of a rendered object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "the base of an entry")]
pub(crate) struct Base {
    pub(super) directory: String,
    /// The object before it got a namespace, a prefix or a suffix.
    pub(super) object: String,
}

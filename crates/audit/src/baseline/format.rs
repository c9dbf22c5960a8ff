//! The format of the baseline file.
//!
//! The file is kept in version control, so it omits line numbers and messages to stay stable.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use fencedlock_catalog::findings::Severity;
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
    /// The audited paths. Recorded only with a critical lock, which an audit of fewer paths may not see.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) paths: Vec<String>,
    /// All environments, including those without a finding. A folder of plain manifests is listed only if another
    /// defines the same object.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) environments: BTreeSet<String>,
    /// The locks, by `namespace/name`.
    #[serde(default)]
    pub locks: BTreeMap<String, BaselineLock>,
    /// The findings, each once for every environment in which it occurs.
    #[serde(default)]
    pub findings: BTreeSet<BaselineEntry>,
    /// The identities of the locks in source code that did not expire.
    #[serde(
        default,
        rename = "withoutExpiry",
        skip_serializing_if = "BTreeSet::is_empty"
    )]
    pub(crate) without_expiry: BTreeSet<String>,
    /// The path of the baseline file, used as the location of findings about the baseline.
    #[serde(skip)]
    pub file: Arc<str>,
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

//! Types common to all audited objects: source location, identity, and findings with their exemptions.

use std::sync::Arc;

use fencedlock_core::util::command_target::CommandTarget;
use serde_json::{Map, Value};

use super::AuditFinding;

/// The source location of an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SourceLocation {
    /// The file, `-` for standard input; empty for an object of a cluster.
    pub file: Arc<str>,
    /// The line, counted from 1; 0 for an object of a cluster.
    pub line: u32,
    /// The kubeconfig and its context, if a command has read the object from a cluster.
    pub context: Option<Arc<CommandTarget>>,
}

/// An object's kind, namespace and name.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectId {
    /// The object's kind. Empty for a document that cannot be parsed.
    pub kind: Arc<str>,
    /// The object's namespace.
    pub namespace: Arc<str>,
    /// The object's name.
    pub name: Arc<str>,
}

impl std::fmt::Display for ObjectId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.kind.is_empty() {
            Ok(())
        } else {
            write!(f, "{} {}/{}", self.kind, self.namespace, self.name)
        }
    }
}

/// A finding with the object that it is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocatedFinding {
    /// The object.
    pub object: ObjectId,
    /// The object's source location.
    pub place: SourceLocation,
    /// The finding.
    pub finding: AuditFinding,
    /// The suppression or baseline that excuses the finding, if any.
    pub excused: Option<FindingExemption>,
}

/// The reason why a finding does not count towards the audit result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FindingExemption {
    /// An annotation suppresses the finding.
    Suppressed {
        /// The justification given in the annotation.
        reason: String,
        /// The expiry time.
        until: k8s_openapi::jiff::Timestamp,
    },
    /// The finding is recorded in the baseline.
    Known,
}

/// The annotations of an object.
pub fn annotations(value: &Value) -> Option<&Map<String, Value>> {
    value["metadata"]["annotations"].as_object()
}

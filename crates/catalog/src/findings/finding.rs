//! A finding and its rule.

use std::fmt;

use k8s_openapi::jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// The severity of a finding.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    schemars::JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Informational.
    Info,
    /// A possible problem that should be reviewed.
    Warning,
    /// A correctness-critical lock is not fenced, or a declaration is wrong.
    Error,
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Info => "info",
            Self::Warning => "warning",
            Self::Error => "error",
        })
    }
}

/// An audit rule, which describes one kind of problem.
#[derive(Debug)]
pub struct Rule {
    /// The rule's ID, such as `critical-lock-without-boundary`. Stable across versions.
    pub id: &'static str,
    /// The default severity, which the configuration can override.
    pub severity: Severity,
    /// A one-clause summary of the problem.
    pub summary: &'static str,
    /// The Markdown explanation: the rationale, an incorrect and a correct manifest, and how to accept the
    /// risk.
    pub page: &'static str,
}

impl Rule {
    /// Creates a finding of this rule. `about` identifies it within its object, even if the message or line
    /// changes.
    pub fn finds(
        &'static self,
        about: impl Into<String>,
        message: impl Into<String>,
    ) -> AuditFinding {
        AuditFinding {
            rule: self,
            severity: self.severity,
            about: about.into(),
            message: message.into(),
            checked_at: None,
        }
    }
}

impl PartialEq for Rule {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
    }
}

impl Eq for Rule {}

/// A problem reported by an audit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditFinding {
    /// The rule.
    pub rule: &'static Rule,
    /// The effective severity.
    pub severity: Severity,
    /// The affected field, boundary or container. Empty for the object as a whole.
    pub about: String,
    /// A description of the problem and the next step.
    pub message: String,
    /// The time of the operator's check behind the finding, if it comes from a boundary's status.
    pub checked_at: Option<Timestamp>,
}

impl AuditFinding {
    /// Caps the finding's severity.
    #[must_use]
    pub fn at_most(self, severity: Severity) -> Self {
        Self {
            severity: self.severity.min(severity),
            ..self
        }
    }
}

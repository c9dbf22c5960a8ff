//! What an audit of files did and did not read.

use std::collections::HashSet;

use fencedlock_catalog::findings::{
    catalogue as rule,
    object::{LocatedFinding, SourceLocation},
};
use serde::Serialize;

/// The files of an audit.
#[derive(Debug, Default)]
pub struct FileSummary {
    pub read: ReadCounts,
    /// Whether a path is a directory, so that the user did not choose each file.
    pub(crate) has_directories: bool,
    /// Input that was left out on purpose, and has no finding.
    pub(crate) skipped: Vec<Unread>,
    /// Input that could not be read, and has no finding.
    pub(crate) failed: Vec<Unread>,
    /// The single source files that Git ignores. They are reported only if they had a lock for the baseline.
    pub(crate) ignored: Vec<Unread>,
}

/// The amount of input that was read.
#[derive(Clone, Copy, Debug, Default, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReadCounts {
    /// Files with at least one Kubernetes object.
    pub(crate) manifest_files: usize,
    /// Rendered Helm charts. A chart counts once for each set of values.
    pub charts: usize,
    /// Built kustomizations, without their bases.
    pub(crate) kustomizations: usize,
    /// Scanned source files.
    pub(crate) source_files: usize,
    /// Source files that were skipped as tests.
    pub(crate) skipped_tests: usize,
}

/// A kind of input.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum UnreadKind {
    Chart,
    Kustomization,
    Release,
    Template,
    Document,
    SourceFile,
    Reference,
    Directory,
    TestFile,
}

impl UnreadKind {
    /// The kind of input that a finding reports as unread, if it does.
    pub fn of(found: &LocatedFinding) -> Option<Self> {
        Some(match (found.finding.rule, &*found.object.kind) {
            (own, _) if *own == rule::PATCH_NOT_APPLIED => Self::Kustomization,
            (own, "") if *own == rule::UNREADABLE_DOCUMENT => Self::Document,
            (own, _) if *own != rule::HELM_CHART_NOT_RENDERED => return None,
            _ if found.place.file.ends_with("Chart.yaml") => Self::Chart,
            (_, "" | "Template") => Self::Template,
            _ => Self::Release,
        })
    }
}

/// Input that was not read, or only in part.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unread {
    pub kind: UnreadKind,
    pub place: SourceLocation,
    /// The reason and the next step.
    pub reason: String,
}

impl FileSummary {
    /// The files that were skipped as tests.
    pub(super) fn test_files(&self) -> HashSet<&str> {
        let tests = self
            .skipped
            .iter()
            .filter(|unread| unread.kind == UnreadKind::TestFile);
        tests.map(|unread| &*unread.place.file).collect()
    }
}

//! The results of an audit of files beyond its objects: the locks in source code, and what was and was not
//! read.

use fencedlock_catalog::findings::{
    catalogue as rule,
    object::{LocatedFinding, SourceLocation},
};
use serde::Serialize;

use super::verdicts::Assessment;
use crate::source::{LockSite, StoreClients};

/// Empty for the audit of a cluster.
#[derive(Debug, Default)]
pub struct Survey {
    /// The calls that take a lock, declared or not.
    pub sites: Vec<LockSite>,
    /// The calls inside helpers, and releases.
    pub internals: Vec<LockSite>,
    pub(crate) stores: StoreClients,
    pub read: ReadCounts,
    /// Whether a path is a directory, so that the user did not choose each file.
    pub(crate) has_directories: bool,
    /// Input that was not read and has no finding.
    pub(crate) skipped: Vec<Unread>,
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

impl Survey {
    /// All unread input, by kind and location. A baseline hides a finding, but not that input is unread.
    pub fn unread(&self, result: &Assessment) -> Vec<Unread> {
        let reported = result.findings.iter().filter_map(|found| {
            Some(Unread {
                kind: UnreadKind::of(found)?,
                place: found.place.clone(),
                reason: found.finding.message.clone(),
            })
        });
        let mut unread: Vec<_> = reported.chain(self.skipped.iter().cloned()).collect();
        unread.sort();
        unread.dedup();
        unread
    }
}

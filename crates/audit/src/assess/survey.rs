//! The results of an audit of files beyond its objects: the locks in source code, and what was and was not
//! read.

use fencedlock_catalog::findings::{
    catalogue as rule,
    object::{LocatedFinding, SourceLocation},
};
use fencedlock_source::{LockSite, PossibleLock, ProjectClients};
use serde::Serialize;

use super::verdicts::Assessment;

/// Empty for the audit of a cluster.
#[derive(Debug, Default)]
pub struct Survey {
    /// The calls that take a lock, declared or not.
    pub sites: Vec<LockSite>,
    /// The calls inside helpers, and releases.
    pub internals: Vec<LockSite>,
    /// The possible locks, the most likely first.
    pub possible: Vec<PossibleLock>,
    pub clients: ProjectClients,
    /// The findings for the entries of annotations that match several locks, and of settings that match none.
    pub(crate) entry_findings: Vec<LocatedFinding>,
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

impl Survey {
    /// The call that a finding reports as an undeclared lock.
    pub(crate) fn site_of(&self, found: &LocatedFinding) -> Option<&LockSite> {
        let wanted = (&found.place, &found.finding.about);
        let index = self
            .sites
            .binary_search_by(|site| (&site.place, &site.id).cmp(&wanted))
            .ok()?;
        (*found.finding.rule == rule::UNCLASSIFIED_SOURCE_LOCK).then(|| &self.sites[index])
    }

    /// What a finding is about in JSON and in SARIF's first fingerprint, which name a call instead of its lock.
    pub(crate) fn subject_of(&self, found: &LocatedFinding) -> String {
        self.site_of(found)
            .map_or_else(|| found.finding.about.clone(), |site| site.own.to_string())
    }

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

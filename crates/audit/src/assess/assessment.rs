//! The result of an audit, from which every report is written.

use fencedlock_catalog::findings::{
    catalogue as rule,
    object::{LocatedFinding, ObjectId, SourceLocation},
};
use fencedlock_core::{
    api::{LockClass, Problem},
    util::command_target::CommandTarget,
};
use fencedlock_rules::verdict::{fenced::Fencing, lock::LockEvaluation};
use fencedlock_source::{LockSite, SourceLocks};
use k8s_openapi::jiff::Timestamp;

use super::{
    details::{BoundaryWithoutLock, EvaluatedBoundary, Ownership},
    discovered::DiscoveredLock,
    file_summary::{FileSummary, Unread, UnreadKind},
};
use crate::{
    baseline::Environments,
    init_command::InitInput,
    inventory::{DetectedLock, WorkloadTraits},
};

/// A lock with its verdict.
#[derive(Clone, Debug)]
pub struct EvaluatedLock {
    /// The lock's kind, namespace and name.
    pub id: ObjectId,
    /// The file and line of the declaration, or the cluster that it was read from.
    pub place: SourceLocation,
    /// The lock's class, if it can be parsed.
    pub class: Option<LockClass>,
    /// The name of the lock's Lease, if any.
    pub lease: Option<String>,
    /// The result of evaluating the lock: its verdict, with the reason and message.
    pub judged: LockEvaluation,
    /// `spec.purpose`: the damage that concurrent owners would cause.
    pub purpose: Option<String>,
    /// The value of the label that names the lock's team.
    pub team: Option<Box<str>>,
    /// The time since which the operator has recorded the same verdict. Cluster audits only.
    pub verdict_since: Option<Timestamp>,
    /// The required boundaries.
    pub boundaries: Vec<EvaluatedBoundary>,
    /// The ownership history. Cluster audits only.
    pub ownership: Option<Box<Ownership>>,
    /// Whether the lock is fenced. `None` for manifests, which contain no proofs.
    pub fencing: Option<Fencing>,
    /// The problems that the operator recorded. Cluster audits only.
    pub problems: Vec<Problem>,
    /// The reason for the operator's own verdict. Cluster audits only.
    pub recorded_reason: Option<String>,
}

impl EvaluatedLock {
    /// The column REASON. If the operator has reached the same verdict, this is the lock's most urgent problem, as
    /// kubectl shows it.
    pub(crate) fn reason_column(&self) -> Option<&str> {
        let own = self.judged.reason.as_str();
        if self.recorded_reason.as_deref() == Some(own) {
            self.problems.first().map(|problem| problem.reason.as_str())
        } else {
            Some(own)
        }
    }
}

/// The result of an audit.
#[derive(Debug, Default)]
pub struct Assessment {
    /// A human-readable description of the cluster and the part that was audited. `None` for manifests.
    pub scope: Option<String>,
    /// The declared locks.
    pub locks: Vec<EvaluatedLock>,
    /// The boundaries that belong to none of `locks`.
    pub without_lock: Vec<BoundaryWithoutLock>,
    /// The findings, most severe first.
    pub findings: Vec<LocatedFinding>,
    /// The detected locks that no FencedLock declares.
    pub unclassified: Vec<DetectedLock>,
    /// The number of detected locks that are declared.
    pub classified: usize,
    /// The number of workloads scanned for locks.
    pub workloads: usize,
    /// The number of obsolete baseline entries: those whose finding no longer occurs.
    pub gone: usize,
    /// The number of findings omitted because the audit's configuration turns their rules off.
    pub off: usize,
    /// Messages that explain which resources could not be read or are stale.
    pub unread: Vec<String>,
    /// The messages of `unread` that mean that the verdicts may be out of date.
    pub doubts: Vec<String>,
    /// The checks of a cluster that were skipped, usually for lack of a permission. The commands print them to
    /// standard error.
    pub skipped_checks: Vec<String>,
    /// The last time at which all of a watched cluster's data was known to be current. Only for the live page.
    pub confirmed_at: Option<Timestamp>,
    /// The operator's entries for undeclared locks. Only for the live page.
    pub discovered: Vec<DiscoveredLock>,
    /// The locks in source code. Empty for a cluster.
    pub source: SourceLocks,
    /// The files that were and were not read. Empty for a cluster.
    pub files: FileSummary,
    /// The environments, and the findings that occur in each.
    pub environments: Environments,
    pub(crate) init_input: InitInput,
    pub(crate) traits: WorkloadTraits,
    /// The label that names the team of a detected lock.
    pub(crate) team_label: String,
}

impl Assessment {
    /// Makes the commands in all messages and fixes act on the audited cluster, and in their object's namespace.
    pub fn direct_commands_to(&mut self, target: &CommandTarget) {
        for lock in &mut self.locks {
            let target = target.in_namespace(&lock.id.namespace);
            lock.judged.message = target.apply(&lock.judged.message);
            for problem in &mut lock.problems {
                problem.direct_to(&target);
            }
        }

        for found in &mut self.findings {
            let target = target.in_namespace(&found.object.namespace);
            found.finding.message = target.apply(&found.finding.message);
        }

        for lock in &mut self.discovered {
            let target = target.in_namespace(&lock.id.namespace);
            for problem in &mut lock.problems {
                problem.direct_to(&target);
            }
        }

        let notes = [&mut self.unread, &mut self.doubts, &mut self.skipped_checks];
        for note in notes.into_iter().flatten() {
            *note = target.apply(note);
        }
    }

    /// The call that a finding reports as an undeclared lock.
    pub(crate) fn site_of(&self, found: &LocatedFinding) -> Option<&LockSite> {
        let wanted = (&found.place, &found.finding.about);
        let index = self
            .source
            .sites
            .binary_search_by(|site| (&site.place, &site.id).cmp(&wanted))
            .ok()?;
        (*found.finding.rule == rule::UNCLASSIFIED_SOURCE_LOCK).then(|| &self.source.sites[index])
    }

    /// What a finding is about in JSON and in SARIF's first fingerprint, which name a call instead of its lock.
    pub(crate) fn subject_of(&self, found: &LocatedFinding) -> String {
        self.site_of(found)
            .map_or_else(|| found.finding.about.clone(), |site| site.own.to_string())
    }

    /// All unread input, by kind and location. A baseline hides a finding, but not that input is unread.
    pub fn unread_input(&self) -> Vec<Unread> {
        let reported = self.findings.iter().filter_map(|found| {
            Some(Unread {
                kind: UnreadKind::of(found)?,
                place: found.place.clone(),
                reason: found.finding.message.clone(),
            })
        });
        let others = self.files.skipped.iter().chain(&self.files.failed);
        let mut unread: Vec<_> = reported.chain(others.cloned()).collect();
        unread.sort();
        unread.dedup();
        unread
    }
}

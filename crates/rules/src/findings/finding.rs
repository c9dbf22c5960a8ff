//! What is known to be wrong with a boundary, or worth saying about it.
//!
//! A proof attempt returns [`Findings`], and the operator adds those of its own checks. The verdict, the conditions,
//! `status.limits`, `status.problems` and the Events all derive from that list.

use fencedlock_core::{
    api::{Fix, LimitName, Problem, Reason, conditions::MAX_MESSAGE},
    util::text::and_more,
};
use serde_json::json;

use crate::SetupFault;

/// One fact that the operator found about a boundary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub reason: FindingReason,
    pub subject: FindingSubject,
    /// The problem, its location and the remedy. No decision may depend on its words.
    pub message: String,
    /// The exact fix, if one is known.
    pub fix: Option<Fix>,
}

/// The kind of a finding, which decides its effect on the verdict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FindingReason {
    /// Another lock's guard is installed on the same target.
    TargetShared,
    /// A probe's write was accepted although it must be refused.
    StaleWriteAccepted,
    /// A guard that was installed is now missing, disabled or altered.
    GuardAltered,
    /// A writer or a former owner can bypass the guard.
    WriterBypass,
    /// A probe's write was refused although it must be accepted.
    OwnerRefused,
    /// An account other than a writer can bypass the guard.
    Bypass,
    /// The attempt at a proof ended early. Its other findings remain valid.
    Unfinished(Obstacle),
    /// Something else stands in the way of a proof, such as an inconclusive probe or a failed step.
    Unproven(Obstacle),
    /// A crash or restart of the store may lose the fence.
    NotDurable,
    /// A risk that a proof cannot cover. The message is empty if the cause is not known.
    Limit(LimitName),
    /// The operator cannot terminate an owner that stalls in a transaction. No stale write lands because of that.
    CannotTerminate,
    /// The same store has a guard whose boundary was deleted.
    OrphanedGuard,
    /// An entry of `status.problems` with this reason, which does not affect the verdict.
    Advisory(String),
    /// Information for the condition `GuardInstalled`.
    Note,
}

/// Why an attempt gave no proof. In mode Enforce, it affects the verdict only without a fresh complete proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Obstacle {
    /// `Inconclusive`, or one of [`BACKEND_REASONS`](crate::findings::evidence::BACKEND_REASONS).
    pub reason: Reason,
    /// The mistake in the store's set-up that stopped the attempt, if there is one.
    pub fault: Option<SetupFault>,
}

impl Obstacle {
    /// A step of the proof could not run.
    pub const fn failure(fault: Option<SetupFault>) -> Self {
        Self {
            reason: Reason::Inconclusive,
            fault,
        }
    }

    /// A known state rules out a proof.
    pub const fn named(reason: Reason) -> Self {
        Self {
            reason,
            fault: None,
        }
    }
}

/// What a finding is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FindingSubject {
    /// The boundary as a whole: its guard, its targets or its server.
    Boundary,
    /// A role or user of a database, or a subject of Kubernetes RBAC.
    Account(String),
    Probe(String),
    /// The guard of another boundary, as `namespace/name`.
    OtherGuard(String),
}

impl FindingReason {
    /// The reason as a status shows it. Notes and orphaned guards have none.
    fn name(&self) -> Option<String> {
        let name = match self {
            Self::TargetShared => Reason::TargetShared,
            Self::StaleWriteAccepted | Self::OwnerRefused => Reason::ProbeFailed,
            Self::GuardAltered => Reason::GuardAltered,
            Self::WriterBypass | Self::Bypass => Reason::BypassFound,
            Self::Unfinished(obstacle) | Self::Unproven(obstacle) => obstacle.reason,
            Self::NotDurable => Reason::FenceNotDurable,
            Self::Limit(name) => return Some(name.to_string()),
            Self::CannotTerminate => Reason::TerminationUnavailable,
            Self::Advisory(name) => return Some(name.clone()),
            Self::OrphanedGuard | Self::Note => return None,
        };

        Some(name.into())
    }

    /// Whether such a finding discards the last proof at once.
    pub const fn refutes_proof(&self) -> bool {
        matches!(
            self,
            Self::StaleWriteAccepted
                | Self::OwnerRefused
                | Self::GuardAltered
                | Self::WriterBypass
                | Self::Bypass
        )
    }
}

impl Finding {
    /// A finding about the whole boundary, without a fix.
    pub fn new(reason: FindingReason, message: impl Into<String>) -> Self {
        Self {
            reason,
            subject: FindingSubject::Boundary,
            message: message.into(),
            fix: None,
        }
    }

    /// A way around the guard. `by_writer` means that a writer or a former owner can use it.
    pub fn bypass(by_writer: bool, message: impl Into<String>) -> Self {
        Self::new(
            if by_writer {
                FindingReason::WriterBypass
            } else {
                FindingReason::Bypass
            },
            message,
        )
    }

    /// A limit whose message gives the cause. `status.problems` adds how to accept it.
    pub fn limit(name: LimitName, message: impl Into<String>) -> Self {
        Self::new(FindingReason::Limit(name), message)
    }

    /// A limit whose message also says how to accept it.
    pub fn limit_with_remedy(name: LimitName, message: impl Into<String>) -> Self {
        Self::limit(name, message).with_fix(acceptance_of(&[name]))
    }

    /// A step of the proof that could not run.
    pub fn failed_check(message: impl Into<String>, fault: Option<SetupFault>) -> Self {
        Self::new(FindingReason::Unproven(Obstacle::failure(fault)), message)
    }

    #[must_use]
    pub fn about(self, subject: FindingSubject) -> Self {
        Self { subject, ..self }
    }

    #[must_use]
    pub fn with_fix(self, fix: Option<Fix>) -> Self {
        Self { fix, ..self }
    }

    /// Adds statements that remove a limit, but can stop an application. Accepting the limit stays the alternative.
    #[must_use]
    pub fn with_removal(self, statements: Vec<String>, caution: &'static str) -> Self {
        let Some(mut fix) = Fix::sql(statements) else {
            return self;
        };
        fix.spec = self
            .limit_name()
            .and_then(|name| acceptance_of(&[name])?.spec);
        self.with_fix(Some(fix.with_caution(caution)))
    }

    /// The same entry of `status.problems`, without an effect on the verdict. A note becomes nothing.
    pub fn into_advisory(self) -> Option<Self> {
        Some(Self {
            reason: FindingReason::Advisory(self.reason.name()?),
            ..self
        })
    }

    pub const fn is_bypass(&self) -> bool {
        matches!(
            self.reason,
            FindingReason::WriterBypass | FindingReason::Bypass
        )
    }

    pub const fn is_writer_bypass(&self) -> bool {
        matches!(self.reason, FindingReason::WriterBypass)
    }

    pub const fn limit_name(&self) -> Option<LimitName> {
        if let FindingReason::Limit(name) = self.reason {
            Some(name)
        } else {
            None
        }
    }

    pub const fn obstacle(&self) -> Option<Obstacle> {
        match self.reason {
            FindingReason::Unfinished(obstacle) | FindingReason::Unproven(obstacle) => {
                Some(obstacle)
            }
            _ => None,
        }
    }

    /// The finding as an entry of `status.problems`, unless it is only a note.
    pub fn problem(&self) -> Option<Problem> {
        Some(Problem::new(&self.reason.name()?, &self.message).with_fix(self.fix.clone()))
    }
}

impl From<Problem> for Finding {
    fn from(problem: Problem) -> Self {
        Self::new(FindingReason::Advisory(problem.reason), problem.message).with_fix(problem.fix)
    }
}

/// The fix that accepts limits. A list of problems adds the other fields that the boundary lacks.
pub(crate) fn acceptance_of(limits: &[LimitName]) -> Option<Fix> {
    Fix::spec(&json!({"riskAcceptance": {"covers": limits}})).map(Fix::accepting_risk)
}

/// The findings about one boundary, in the order in which they were made.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings(Vec<Finding>);

impl Findings {
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Finding> {
        self.0.iter()
    }

    pub fn push(&mut self, finding: Finding) {
        self.0.push(finding);
    }

    pub fn retain(&mut self, keep: impl FnMut(&Finding) -> bool) {
        self.0.retain(keep);
    }

    /// Adds a finding with this reason for each message, which may be an `Option`.
    pub fn add(&mut self, reason: &FindingReason, messages: impl IntoIterator<Item = String>) {
        self.extend(
            messages
                .into_iter()
                .map(|message| Finding::new(reason.clone(), message)),
        );
    }

    pub fn add_notes(&mut self, notes: impl IntoIterator<Item = String>) {
        self.add(&FindingReason::Note, notes);
    }

    pub fn remove(&mut self, reason: &FindingReason) {
        self.retain(|finding| finding.reason != *reason);
    }

    /// Replaces the first finding with the same reason, or else adds this one.
    pub fn replace(&mut self, finding: Finding) {
        match self
            .0
            .iter_mut()
            .find(|known| known.reason == finding.reason)
        {
            Some(known) => *known = finding,
            None => self.push(finding),
        }
    }

    /// Adds a finding before all others.
    pub fn prepend(&mut self, finding: Finding) {
        self.0.insert(0, finding);
    }

    /// Adds problems that do not affect the verdict. One that repeats a finding only contributes its fix.
    pub fn advise(&mut self, problems: impl IntoIterator<Item = Problem>) {
        for problem in problems {
            let is_same = |known: &&mut Finding| {
                known.message == problem.message
                    && known.reason.name().as_ref() == Some(&problem.reason)
            };
            match self.0.iter_mut().find(is_same) {
                Some(known) => known.fix = known.fix.take().or(problem.fix),
                None => self.push(problem.into()),
            }
        }
    }

    pub fn all(&self, reason: &FindingReason) -> impl Iterator<Item = &Finding> {
        self.iter().filter(move |finding| finding.reason == *reason)
    }

    pub fn first(&self, reason: &FindingReason) -> Option<&Finding> {
        self.iter().find(|finding| finding.reason == *reason)
    }

    pub fn has(&self, reason: &FindingReason) -> bool {
        self.first(reason).is_some()
    }

    /// Joins as many messages with this reason as fit into a condition, and counts the others.
    pub fn summary(&self, reason: &FindingReason) -> Option<String> {
        const SEPARATOR: &str = "; also: ";
        const BYTES_FOR_COUNT: usize = 24;

        let messages: Vec<_> = self
            .all(reason)
            .map(|finding| finding.message.as_str())
            .collect();

        let fits = |count: &usize| {
            messages[..*count].join(SEPARATOR).len() + BYTES_FOR_COUNT <= MAX_MESSAGE
        };
        let count = (1..=messages.len()).take_while(fits).last().unwrap_or(1);
        let (named, others) = messages.split_at_checked(count)?;

        Some(format!(
            "{}{}",
            named.join(SEPARATOR),
            and_more(others.len())
        ))
    }

    pub fn limits(&self) -> impl Iterator<Item = (LimitName, &Finding)> {
        self.iter()
            .filter_map(|finding| Some((finding.limit_name()?, finding)))
    }

    pub fn has_limit(&self, name: LimitName) -> bool {
        self.has(&FindingReason::Limit(name))
    }

    /// Records that the attempt at a proof ended early.
    pub fn end_early(&mut self, obstacle: Obstacle, message: impl Into<String>) {
        self.push(Finding::new(FindingReason::Unfinished(obstacle), message));
    }

    /// Why the attempt at a proof ended early, if it did.
    pub fn unfinished(&self) -> Option<&Finding> {
        self.iter()
            .rfind(|finding| matches!(finding.reason, FindingReason::Unfinished(_)))
    }

    /// Why there is no new proof. The latest cause replaces the earlier ones.
    pub fn unproven(&self) -> Option<(Obstacle, &Finding)> {
        self.iter()
            .rev()
            .find_map(|finding| Some((finding.obstacle()?, finding)))
    }

    /// The reason and message of [`Self::unproven`].
    pub fn unproven_cause(&self) -> Option<(Reason, &str)> {
        self.unproven()
            .map(|(obstacle, finding)| (obstacle.reason, finding.message.as_str()))
    }

    /// The message, if the store may have lost commits. Unlike the other causes, it holds despite a fresh proof.
    pub fn required_recovery(&self) -> Option<&str> {
        self.unproven_cause()
            .filter(|(cause, _)| *cause == Reason::RecoveryRequired)
            .map(|(_, text)| text)
    }

    /// The entries for `status.problems` that need no further context: the bypasses, with those of writers first,
    /// the advisories, and the obstacles that have a fix.
    pub fn problems(&self) -> Vec<Problem> {
        let is_listed = |finding: &&Finding| {
            matches!(finding.reason, FindingReason::Advisory(_))
                || finding.obstacle().is_some() && finding.fix.is_some()
        };

        let bypasses = self
            .all(&FindingReason::WriterBypass)
            .chain(self.all(&FindingReason::Bypass));
        bypasses
            .chain(self.iter().filter(is_listed))
            .filter_map(Finding::problem)
            .collect()
    }

    /// The result of a diagnosis: every finding that is a problem unless the spec accepts it.
    pub fn diagnosis(&self) -> Vec<Problem> {
        let mut problems = self.problems();

        for finding in self
            .iter()
            .filter(|finding| finding.limit_name().is_none_or(LimitName::blocks))
        {
            let fix = finding
                .fix
                .clone()
                .or_else(|| acceptance_of(&[finding.limit_name()?]));
            let problem = finding.problem().map(|problem| problem.with_fix(fix));
            problems.extend(problem.filter(|problem| !problems.contains(problem)));
        }

        problems
    }
}

impl Extend<Finding> for Findings {
    fn extend<I: IntoIterator<Item = Finding>>(&mut self, findings: I) {
        self.0.extend(findings);
    }
}

impl FromIterator<Finding> for Findings {
    fn from_iter<I: IntoIterator<Item = Finding>>(findings: I) -> Self {
        Self(findings.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_problem_is_listed_once_and_only_a_real_bypass_refutes_a_proof() {
        let fix = Fix::sql(["REVOKE;".to_owned()]);
        let mut findings =
            Findings::from_iter([Finding::bypass(false, "a"), Finding::bypass(true, "w")]);
        findings.advise(
            ["a", "b"].map(|text| Problem::new(Reason::BypassFound, text).with_fix(fix.clone())),
        );
        let listed: Vec<_> = findings
            .problems()
            .into_iter()
            .map(|p| (p.message, p.fix.is_some()))
            .collect();
        assert_eq!(
            listed,
            [("w".into(), false), ("a".into(), true), ("b".into(), true)]
        );
        assert_eq!(
            findings
                .iter()
                .filter(|finding| finding.reason.refutes_proof())
                .count(),
            2
        );
    }

    #[test]
    fn a_later_cause_does_not_hide_that_the_examination_ended_early() {
        let mut findings = Findings::default();
        findings.end_early(Obstacle::named(Reason::Draining), "draining");
        findings.push(Finding::failed_check("timeout", None));
        assert_eq!(
            findings.unproven_cause(),
            Some((Reason::Inconclusive, "timeout"))
        );
        assert_eq!(findings.unfinished().unwrap().message, "draining");
    }
}

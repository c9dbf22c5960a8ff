//! Groups locks by urgency and computes the page's headline. Performs no I/O.

use fencedlock_catalog::findings::Severity;
use fencedlock_core::{
    api::{LockClass, Verdict, conditions::Truth},
    util::text::plural,
};

use crate::assess::input::{Assessment, EvaluatedLock};

/// The section of the page in which a lock appears.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PageSection {
    /// Concurrent owners would corrupt data, and no working guard prevents it.
    Unprotected,
    /// The boundaries may refuse a former owner, but a problem prevents the proof.
    Unproven,
    /// The lock has no known problem or is efficiency-only.
    Other,
}

impl PageSection {
    /// Groups a lock by its verdict. An unclassified lock is treated as critical.
    pub(super) fn for_lock(lock: &EvaluatedLock) -> Self {
        match (lock.judged.compliant, lock.judged.verdict) {
            (Truth::False, _) if lock.class == Some(LockClass::EfficiencyOnly) => Self::Other,
            (Truth::False, Verdict::Unproven) => Self::Unproven,
            (Truth::False, _) => Self::Unprotected,
            _ => Self::Other,
        }
    }
}

/// Returns a one-sentence summary and whether it reports a problem. It covers all locks, regardless of the
/// filter.
pub(super) fn headline(assessment: &Assessment) -> (String, bool) {
    let count = |predicate: &dyn Fn(&EvaluatedLock) -> bool| {
        assessment.locks.iter().filter(|lock| predicate(lock)).count()
    };
    let critical = |count: usize| plural(count, "critical lock");
    let verb = |count: usize| if count == 1 { "is" } else { "are" };
    let unprotected = count(&|lock| PageSection::for_lock(lock) == PageSection::Unprotected);
    let unproven = count(&|lock| PageSection::for_lock(lock) == PageSection::Unproven);
    if unprotected > 0 {
        let suffix = if unproven == 0 {
            String::new()
        } else {
            format!(", {unproven} more {} not proven to be", verb(unproven))
        };
        return (format!("{} {} not protected{suffix}", critical(unprotected), verb(unprotected)), true);
    }
    if unproven > 0 {
        return (format!("{} {} not proven to be protected", critical(unproven), verb(unproven)), true);
    }
    if assessment.is_old {
        return ("The current state of the critical locks is unknown".to_owned(), true);
    }
    let errors = assessment
        .findings
        .iter()
        .filter(|finding| finding.excused.is_none() && finding.finding.severity == Severity::Error)
        .count();
    if errors > 0 {
        return (format!("{} to fix", plural(errors, "error")), true);
    }
    let pending = count(&|lock| lock.judged.compliant == Truth::Unknown);
    let is_any = |verdict: Verdict| assessment.locks.iter().any(|lock| lock.judged.verdict == verdict);
    let text = if pending > 0 {
        format!("{} without a first proof", critical(pending))
    } else if is_any(Verdict::RiskAccepted) {
        "Every declared critical lock is enforced, or its risk is accepted".to_owned()
    } else if is_any(Verdict::Enforced) {
        "Every declared critical lock is enforced".to_owned()
    } else {
        "No critical lock is declared".to_owned()
    };
    (text, false)
}

//! Groups locks by urgency and computes the page's headline. Performs no I/O.

use fencedlock_catalog::findings::Severity;
use fencedlock_core::{api::conditions::Truth, util::text::plural};

use super::{
    html::text,
    protection::Protection,
    unclassified::UnclassifiedLock,
    view::{LockView, Outage},
};
use crate::assess::assessment::Assessment;

/// The section of the page in which a lock appears.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PageSection {
    /// An application cannot work, whatever its protection.
    Stopped,
    /// Concurrent owners would corrupt data, and no working guard prevents it.
    Unprotected,
    /// The boundaries may refuse a former owner, but a problem prevents the proof.
    Unproven,
    /// The lock has a problem that its badge does not show, such as an acceptance that expires soon.
    Faulty,
    /// No declaration covers the lock.
    Unclassified,
    /// The lock has no known problem.
    Other,
}

impl PageSection {
    pub(super) const ALL: [Self; 6] = [
        Self::Stopped,
        Self::Unprotected,
        Self::Unproven,
        Self::Faulty,
        Self::Unclassified,
        Self::Other,
    ];

    pub(super) fn for_lock(view: &LockView<'_>) -> Self {
        match view.protection {
            _ if view.outage().is_some() => Self::Stopped,
            Protection::Unprotected => Self::Unprotected,
            Protection::Unproven if view.lock.judged.compliant != Truth::Unknown => Self::Unproven,
            _ if view.has_fault() => Self::Faulty,
            _ => Self::Other,
        }
    }
}

/// Whether a headline is good or bad news.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tone {
    Bad,
    Neutral,
    Good,
}

/// The page's conclusion.
pub(super) struct Headline {
    pub(super) text: String,
    pub(super) tone: Tone,
}

/// Summarises all locks in a headline, regardless of the filter. It reassures only if nothing else is to be said.
pub(super) fn headline(
    assessment: &Assessment,
    locks: &[LockView<'_>],
    unclassified: &[UnclassifiedLock<'_>],
) -> Headline {
    let deleted = unclassified
        .iter()
        .filter(|lock| lock.was_critical())
        .count();
    let problems = [
        outages(locks, Outage::Blocked),
        outages(locks, Outage::LockedOut),
        worst_problem(assessment, locks),
        (deleted > 0).then(|| format!("{} no longer declared", critical_locks_are(deleted))),
    ];
    let is_bad = problems.iter().any(Option::is_some);

    let sentences: Vec<_> = problems
        .into_iter()
        .chain(open_questions(locks, unclassified.len()))
        .flatten()
        .collect();
    let (text, tone) = if is_bad {
        (sentences.join(". "), Tone::Bad)
    } else if !sentences.is_empty() {
        (sentences.join(". "), Tone::Neutral)
    } else if count(locks, Protection::RiskAccepted) + count(locks, Protection::Partly) > 0 {
        (
            "Every declared critical lock is enforced, or its risk is accepted".to_owned(),
            Tone::Neutral,
        )
    } else if count(locks, Protection::Protected) > 0 {
        (
            "Every declared critical lock is enforced".to_owned(),
            Tone::Good,
        )
    } else {
        ("No critical lock is declared".to_owned(), Tone::Neutral)
    };

    Headline { text, tone }
}

/// Counts the locks that have no fault, and no protection either.
fn open_questions(locks: &[LockView<'_>], unclassified: usize) -> [Option<String>; 3] {
    let [pending, on_trial] =
        [Protection::Unproven, Protection::OnTrial].map(|kind| count(locks, kind));
    [
        // The sentence about missing protection counts these too.
        (pending > 0 && missing_protection(locks).is_none())
            .then(|| format!("{} without a first proof", plural(pending, "critical lock"))),
        (on_trial > 0).then(|| {
            format!(
                "{} on trial, and not protected yet",
                critical_locks_are(on_trial)
            )
        }),
        (unclassified > 0).then(|| {
            format!(
                "{} {} unclassified, and may need protection",
                plural(unclassified, "lock"),
                verb(unclassified)
            )
        }),
    ]
}

/// Names the first lock that has this outage, and counts the others.
fn outages(locks: &[LockView<'_>], outage: Outage) -> Option<String> {
    let mut affected = locks.iter().filter(|view| view.outage() == Some(outage));
    let first = &affected.next()?.lock.id;
    let others = match affected.count() {
        0 => String::new(),
        count => format!(" and {}", plural(count, "other lock")),
    };

    let state = match outage {
        Outage::Blocked => "Work is blocked",
        Outage::LockedOut => "An application is locked out",
    };

    Some(text(format_args!(
        "{state} at {}/{}{others}",
        first.namespace, first.name
    )))
}

fn missing_protection(locks: &[LockView<'_>]) -> Option<String> {
    let [unprotected, unproven] =
        [Protection::Unprotected, Protection::Unproven].map(|kind| count(locks, kind));

    if unprotected > 0 {
        let suffix = if unproven == 0 {
            String::new()
        } else {
            format!(", {unproven} more {} not proven to be", verb(unproven))
        };
        return Some(format!(
            "{} not protected{suffix}",
            critical_locks_are(unprotected)
        ));
    }

    (in_section(locks, PageSection::Unproven) > 0).then(|| {
        format!(
            "{} not proven to be protected",
            critical_locks_are(unproven)
        )
    })
}

fn worst_problem(assessment: &Assessment, locks: &[LockView<'_>]) -> Option<String> {
    if let Some(sentence) = missing_protection(locks) {
        return Some(sentence);
    }

    if !assessment.doubts.is_empty() {
        return Some("The current state of the critical locks is unknown".to_owned());
    }

    let errors = assessment
        .findings
        .iter()
        .filter(|finding| finding.excused.is_none() && finding.finding.severity == Severity::Error)
        .count();
    if errors > 0 {
        return Some(format!("{} to fix", plural(errors, "error")));
    }

    let faulty = in_section(locks, PageSection::Faulty);
    (faulty > 0).then(|| format!("{} with a problem", plural(faulty, "lock")))
}

fn in_section(locks: &[LockView<'_>], section: PageSection) -> usize {
    locks
        .iter()
        .filter(|view| PageSection::for_lock(view) == section)
        .count()
}

fn count(locks: &[LockView<'_>], protection: Protection) -> usize {
    locks
        .iter()
        .filter(|view| view.protection == protection)
        .count()
}

fn critical_locks_are(count: usize) -> String {
    format!("{} {}", plural(count, "critical lock"), verb(count))
}

const fn verb(count: usize) -> &'static str {
    if count == 1 { "is" } else { "are" }
}

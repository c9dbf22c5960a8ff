//! Renders the findings that no lock shows: errors, warnings and notes.

use std::collections::HashMap;

use fencedlock_catalog::findings::{
    Severity, catalogue as rule,
    object::{LocatedFinding, ObjectId},
};
use fencedlock_core::util::text::age;
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::{
    boundaries,
    html::{isolated, text},
};
use crate::{
    assess::{assessment::Assessment, details::EvaluatedBoundary},
    next_step,
};

/// Occurrence counts by rule, object and subject. They give each finding an element ID that is stable when
/// unrelated findings change.
type Occurrences<'a> = HashMap<(&'static str, &'a ObjectId, &'a str), usize>;

/// Renders a command with a copy button. Without the script, it remains selectable text.
pub(super) fn copyable_command(command: &str) -> Markup {
    html! {
        p.next {
            code { (text(command)) } " "
            button.copy type="button" aria-label={ "Copy " (text(command)) } { "Copy" }
        }
    }
}

/// What the register says about the objects that appear only in findings.
pub(super) struct Subjects<'a> {
    boundaries: HashMap<&'a ObjectId, &'a EvaluatedBoundary>,
}

impl<'a> Subjects<'a> {
    pub(super) fn of(assessment: &'a Assessment) -> Self {
        let boundaries = assessment
            .without_lock
            .iter()
            .map(|without| (&without.id, &without.boundary));

        Self {
            boundaries: boundaries.collect(),
        }
    }

    /// Renders the age of the check behind a finding, or the acceptance of a boundary without a lock.
    fn details(&self, located: &LocatedFinding, now: Timestamp) -> Markup {
        let boundary = self
            .boundaries
            .get(&located.object)
            .filter(|_| *located.finding.rule == rule::BOUNDARY_WITHOUT_LOCK);

        html! {
            @if let Some(at) = located.finding.checked_at {
                p { small { "Checked " (age(at, now)) " ago" } }
            }
            @if let Some(boundary) = boundary { (boundaries::acceptance(boundary, now)) }
        }
    }
}

/// Renders the findings by category, up to `limit` of each. The error list is expanded.
pub(super) fn render(
    findings: &[&LocatedFinding],
    subjects: &Subjects<'_>,
    limit: usize,
    now: Timestamp,
) -> Markup {
    let (errors, warnings): (Vec<&LocatedFinding>, Vec<_>) = findings
        .iter()
        .copied()
        .partition(|located| located.finding.severity == Severity::Error);

    let categories = [
        ("errors", "Other errors", errors),
        ("warnings", "Other warnings and notes", warnings),
    ];

    let mut occurrences = Occurrences::new();
    html! {
        @for (id, title, findings) in categories {
            @if !findings.is_empty() {
                details.list id=(id) open[id == "errors"] {
                    summary { h2 { (title) " " span.count { (findings.len()) } } }
                    p.why { "The findings behind a lock's badge are shown with that lock." }
                    @for located in findings.iter().take(limit) {
                        (list_item(located, subjects, now, &mut occurrences))
                    }
                    @if findings.len() > limit {
                        p { (findings.len() - limit) " more: narrow the filter, or run fencedlock audit." }
                    }
                }
            }
        }
    }
}

fn list_item<'a>(
    located: &'a LocatedFinding,
    subjects: &Subjects<'_>,
    now: Timestamp,
    occurrences: &mut Occurrences<'a>,
) -> Markup {
    let LocatedFinding {
        finding, object, ..
    } = located;
    let ObjectId {
        kind,
        namespace,
        name,
    } = object;

    let count = occurrences
        .entry((finding.rule.id, object, &finding.about))
        .or_default();
    let id = format!(
        "{}:{kind}/{namespace}/{name}:{}:{count}",
        finding.rule.id, finding.about
    );
    *count += 1;

    html! { div.found id=(text(id)) data-n=(text(namespace)) { (content(located, subjects, now)) } }
}

/// Renders a finding with its next step.
pub(super) fn content(located: &LocatedFinding, subjects: &Subjects<'_>, now: Timestamp) -> Markup {
    let LocatedFinding {
        finding,
        object,
        place,
        ..
    } = located;
    html! {
        b class=(finding.severity) { (finding.severity) } " " (isolated(object))
        @if !place.file.is_empty() { " " small { (isolated(&place.file)) ":" (place.line) } }
        p dir="auto" { (text(&finding.message)) }
        (subjects.details(located, now))
        (copyable_command(&next_step::command(located, None)))
    }
}

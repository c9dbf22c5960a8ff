//! Renders the findings other than the verdicts of critical locks: errors, warnings and undeclared locks.

use std::collections::HashMap;

use fencedlock_catalog::findings::{
    Severity,
    object::{LocatedFinding, ObjectId},
};
use fencedlock_core::util::text::age;
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::html::{isolated, text};
use crate::{inventory::is_undeclared, next_step};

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

/// Renders the age of the check behind a finding, if there is one.
fn check_age(located: &LocatedFinding, now: Timestamp) -> Markup {
    html! {
        @if let Some(at) = located.finding.checked_at {
            p { small { "Checked " (age(at, now)) " ago" } }
        }
    }
}

/// Renders the findings by category, up to `limit` of each. The error list is expanded.
pub(crate) fn render(findings: &[&LocatedFinding], limit: usize, now: Timestamp) -> Markup {
    let (undeclared, declared): (Vec<&LocatedFinding>, Vec<_>) = findings
        .iter()
        .copied()
        .partition(|located| is_undeclared(located.finding.rule));
    let (errors, warnings): (Vec<_>, Vec<_>) = declared
        .into_iter()
        .partition(|located| located.finding.severity == Severity::Error);

    let categories = [
        ("errors", "Other errors", errors),
        ("warnings", "Warnings and notes", warnings),
        ("undeclared", "Undeclared locks", undeclared),
    ];

    let mut occurrences = Occurrences::new();
    html! {
        @for (id, title, findings) in categories {
            @if !findings.is_empty() {
                details.list id=(id) open[id == "errors"] {
                    summary { h2 { (title) " " span.count { (findings.len()) } } }
                    @for located in findings.iter().take(limit) {
                        (list_item(located, &check_age(located, now), &mut occurrences))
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
    checked: &Markup,
    occurrences: &mut Occurrences<'a>,
) -> Markup {
    let LocatedFinding {
        finding,
        object,
        place: source,
        ..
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

    html! {
        div.found id=(text(id)) data-n=(text(namespace)) {
            b class=(finding.severity) { (finding.severity) } " " (isolated(object))
            @if !source.file.is_empty() { " " small { (isolated(&source.file)) ":" (source.line) } }
            p dir="auto" { (text(&finding.message)) }
            (checked)
            (copyable_command(&next_step::command(located, None)))
        }
    }
}

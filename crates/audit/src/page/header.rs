//! Renders the top of the page: the headline, the counts, and what limits their meaning.

use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::{
    document::PageMode,
    freshness::remaining_validity,
    html::{isolated, text, utc},
    overview::{Headline, Tone},
    unclassified::UnclassifiedLock,
};
use crate::assess::{assessment::Assessment, file_summary::Unread};

/// What the page shares with the text report.
pub(crate) struct Summary<'a> {
    /// The line that counts the locks and the findings.
    pub(crate) counts: String,
    /// The line that counts the files that were read. Empty if the user named each file.
    pub(crate) read_counts: String,
    /// The line that counts `unread`.
    pub(crate) unread_counts: String,
    pub(crate) unread: Vec<Unread>,
    pub(crate) unclassified: Vec<UnclassifiedLock<'a>>,
}

pub(super) fn render(
    assessment: &Assessment,
    summary: &Summary<'_>,
    headline: &Headline,
    tiles: &Markup,
    now: Timestamp,
    mode: PageMode,
) -> Markup {
    let is_stale = !assessment.doubts.is_empty();
    let validity = assessment
        .confirmed_at
        .map(|at| remaining_validity(at, now).as_millis());
    let read_counts = summary.read_counts.trim_end();

    html! {
        div id="said" data-stale[is_stale] data-valid-for=[validity] {
            @match headline.tone {
                Tone::Bad => { h1.icon.unprotected { (headline.text) } }
                Tone::Neutral => { h1 { (headline.text) } }
                Tone::Good => { h1.icon.protected { (headline.text) } }
            }
            p {
                @if let Some(scope) = &assessment.scope { (isolated(scope)) ": " }
                (summary.counts) ". "
                @if !read_counts.is_empty() { (read_counts) ". " }
                "As of " (utc(assessment.confirmed_at.unwrap_or(now))) " UTC."
                @if mode == PageMode::File && assessment.scope.is_some() { " This file does not update." }
            }
            @for doubt in &assessment.doubts { p.notice dir="auto" { (text(doubt)) } }
            (unread_input(summary))
            (skipped_checks(assessment))
            (tiles)
        }
    }
}

fn unread_input(summary: &Summary<'_>) -> Markup {
    html! {
        @if !summary.unread.is_empty() {
            details.caveats.notice id="unread" {
                summary { (summary.unread_counts) ". Locks in that input are missing here." }
                @for Unread { place, reason, .. } in &summary.unread {
                    p {
                        (isolated(&place.file)) @if place.line > 1 { ":" (place.line) } ": " (isolated(reason))
                    }
                }
            }
        }
    }
}

/// Renders the notes that do not put the verdicts in doubt. With narrow permissions they are permanent, so they
/// take one line.
fn skipped_checks(assessment: &Assessment) -> Markup {
    let others = assessment
        .unread
        .iter()
        .filter(|note| !assessment.doubts.contains(note));
    let notes: Vec<_> = others.chain(&assessment.skipped_checks).collect();

    html! {
        @if !notes.is_empty() {
            details.caveats id="skipped" {
                summary { "Not checked " span.count { (notes.len()) } }
                @for note in notes { p dir="auto" { (text(note)) } }
            }
        }
    }
}

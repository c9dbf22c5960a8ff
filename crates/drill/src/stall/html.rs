//! Formats the report of a stall drill as one HTML file.

use std::io;

use fencedlock_audit::page::{PageMode, document};
use fencedlock_core::util::text::{plural, printable};
use maud::{Markup, html};

use super::{
    report::{Failure, Outcome, StallReport},
    summary,
};
use crate::untested;

/// Writes the report of a drill without a FencedLock.
pub fn write(out: &mut impl io::Write, report: &StallReport) -> io::Result<()> {
    let (symbol, result) = match report.outcome {
        Outcome::Passed => ("✓", "Drill passed"),
        Outcome::Failed => ("✕", "Drill failed"),
        Outcome::Inconclusive => ("✕", "Drill inconclusive"),
    };
    let title = format!("{result}: {}", printable(&report.worker));
    let header = html! {
        h1 class=[(!report.passed).then_some("bad")] { (symbol) " " (title) }
        p { "Started at " (report.at.0.strftime("%Y-%m-%d %H:%M:%S")) " UTC" }
    };

    let content = html! { (details(report)) (untested::section(&report.untested)) };
    out.write_all(
        document(&title, PageMode::File, &header, &content)
            .0
            .as_bytes(),
    )
}

/// The conclusion, the tried points, and the failure or the reason for having no result.
pub(crate) fn details(report: &StallReport) -> Markup {
    html! {
        section {
            h2 { "Stalls" }
            @for sentence in summary::conclusion(report) { p { (sentence) } }
            @for inconclusive in report.causes() {
                article {
                    h3 { "No result" }
                    p dir="auto" { (printable(&inconclusive.message)) "." }
                    (output("The last output", &inconclusive.output))
                }
            }
            @if let Some(messages) = report.messages {
                p { "The worker sends " (plural(messages, "message")) " to " (report.via.join(" and ")) "." }
                table {
                    thead { tr { th { "Stalled at" } th { "Result" } } }
                    tbody { @for row in summary::results(report) { tr { @for cell in row { td { (cell) } } } } }
                }
            }
        }
        @if let Some(failure) = &report.failure { (failure_details(failure)) }
    }
}

fn failure_details(failure: &Failure) -> Markup {
    html! {
        section {
            h2 { "The stall at message " (failure.point) }
            table {
                thead { tr { th { "Time" } th { "Who" } th { "What" } } }
                tbody {
                    @for event in &failure.timeline { tr { @for cell in event.columns() { td { (cell) } } } }
                }
            }
            (output("The data", &failure.data.output))
            (output("The first copy's last output", &failure.first_output))
            (output("The second copy's last output", &failure.second_output))
            (output("To repeat only this point, add", &failure.repeat))
        }
        section {
            h2 { "Remedies, the simplest first" }
            ol { @for remedy in &failure.remedies { li { (remedy) } } }
        }
    }
}

/// A command's output below a title, or nothing if it is empty.
fn output(title: &str, text: &str) -> Markup {
    let lines: Vec<_> = text
        .lines()
        .map(|line| printable(&line.replace('\t', "  ")))
        .collect();
    html! {
        @if !text.is_empty() {
            h3 { (title) }
            pre { (lines.join("\n")) }
        }
    }
}

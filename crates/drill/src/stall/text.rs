//! Formats the report of a stall drill as text. Does no I/O.

use fencedlock_core::util::text::{plural, printable};

use super::{
    report::{Failure, StallReport},
    summary,
};
use crate::untested::Untested;

/// Renders the report of a drill without a FencedLock.
pub fn render(report: &StallReport) -> String {
    let heading = format!(
        "Drill of {}, {}\n",
        printable(&report.worker),
        report.at.0.strftime("%Y-%m-%dT%H:%M:%SZ")
    );
    [
        heading,
        details(report),
        untested(&report.untested),
        conclusion(report),
    ]
    .concat()
}

/// The tried points, and the failure or the reason for having no result.
pub(crate) fn details(report: &StallReport) -> String {
    let mut text = String::new();
    if let Some(messages) = report.messages {
        let title = format!(
            "The worker sends {} to {}. It was stalled at these:",
            plural(messages, "message"),
            report.via.join(" and ")
        );
        let rows = summary::results(report);
        let lines: Vec<_> = rows
            .iter()
            .map(|[points, result]| format!("{points}: {result}"))
            .collect();
        text += &section(&title, &lines.join("\n"));
    }

    if let Some(failure) = &report.failure {
        text += &failure_details(failure);
    }
    for inconclusive in report.causes() {
        text += &section("No result:", &format!("{}.", inconclusive.message));
        text += &section("The last output:", &inconclusive.output);
    }
    text
}

fn conclusion(report: &StallReport) -> String {
    format!("\n{}\n", summary::conclusion(report).join("\n"))
}

pub(crate) fn untested(items: &[Untested]) -> String {
    if items.is_empty() {
        return String::new();
    }

    let line = |item: &Untested| format!("- {}: {}\n", printable(&item.what), printable(&item.why));
    std::iter::once("\nNot tested:\n".to_owned())
        .chain(items.iter().map(line))
        .collect()
}

fn failure_details(failure: &Failure) -> String {
    let timeline: Vec<_> = failure
        .timeline
        .iter()
        .map(|event| {
            let [at, actor, what] = event.columns();
            format!("{at:>9}  {actor:<11}  {what}")
        })
        .collect();
    let remedies: Vec<_> = (1..)
        .zip(&failure.remedies)
        .map(|(number, remedy)| format!("{number}. {remedy}"))
        .collect();

    [
        section(
            &format!("The stall at message {}:", failure.point),
            &timeline.join("\n"),
        ),
        section("The data:", &failure.data.output),
        section("The first copy's last output:", &failure.first_output),
        section("The second copy's last output:", &failure.second_output),
        section("To repeat only this point, add:", &failure.repeat),
        section("Remedies, the simplest first:", &remedies.join("\n")),
    ]
    .concat()
}

/// A title above indented lines, or nothing if there are no lines.
fn section(title: &str, body: &str) -> String {
    if body.is_empty() {
        return String::new();
    }

    let lines = body
        .lines()
        .map(|line| format!("  {}\n", printable(&line.replace('\t', "  "))));
    std::iter::once(format!("\n{title}\n"))
        .chain(lines)
        .collect()
}

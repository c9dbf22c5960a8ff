//! Renders a drill report as HTML for incident reviews: the conclusion, unresolved problems, then each
//! boundary's results.

use std::io;

use fencedlock_core::{
    api::{DrillProbe, ProbeOutcome},
    util::text::format_micros,
};
use fencedlock_rules::drill::{Conduct, DrillReport, Rehearsed, Untested};
use maud::{Markup, html};

use super::{
    document::{self, PageMode},
    html::{isolated, text, utc},
};

/// Writes the report as one file.
///
/// # Errors
/// When `out` cannot be written to.
pub fn write(out: &mut impl io::Write, report: &DrillReport) -> io::Result<()> {
    write_with(out, report, &html! {})
}

/// Writes the report, with further sections about the workers' data.
pub fn write_with(out: &mut impl io::Write, report: &DrillReport, data: &Markup) -> io::Result<()> {
    let lock = &report.lock;
    let (symbol, conclusion) = if report.passed {
        ("✓", "Drill passed")
    } else {
        ("✕", "Drill not passed")
    };
    let verdict = lock.verdict.map_or_else(
        || "no verdict yet".to_owned(),
        |verdict| format!("{verdict:?}"),
    );

    let header = html! {
        h1 class=[(!report.passed).then_some("bad")] {
            (symbol) " " (conclusion) ": " (isolated(&lock.namespace)) "/" (isolated(&lock.name))
        }
        p {
            "Requested at " (utc(report.at.0)) " UTC. Before the drill: " (verdict)
            @if let Some(epoch) = lock.epoch { ", epoch " (epoch) }
            @if let Some(owner) = &lock.owner { ", owned by " (isolated(owner)) } @else { ", no owner" }
        }
    };

    let title = format!("{conclusion}: {}/{}", lock.namespace, lock.name);
    out.write_all(
        document(&title, &header, &content(report, data))
            .0
            .as_bytes(),
    )
}

/// Renders a self-contained page in the style of the other reports.
pub fn document(title: &str, header: &Markup, content: &Markup) -> Markup {
    document::render(title, PageMode::File, header, content)
}

fn content(report: &DrillReport, data: &Markup) -> Markup {
    html! {
        (problems(report))
        section {
            h2 { "Results by write boundary" }
            @if report.boundaries.is_empty() {
                p { "No write boundary refers to this lock, so nothing can refuse a former owner." }
            }
            @for boundary in &report.boundaries {
                (boundary_result(boundary, report.last_claim(&boundary.name).as_deref()))
            }
        }
        @if let Some(workers) = &report.workers {
            section {
                h2 { "With real workers" }
                ol { @for step in workers.story() { li dir="auto" { (text(step)) } } }
            }
        }
        (data)
        (untested_section(&report.untested))
    }
}

/// Lists what a drill did not test.
pub fn untested_section(items: &[Untested]) -> Markup {
    html! {
        @if !items.is_empty() {
            section {
                h2 { "Not tested" }
                ul {
                    @for item in items { li { (isolated(&item.what)) ": " (isolated(&item.why)) } }
                }
            }
        }
    }
}

/// Renders the unresolved problems that prevent the drill from passing.
fn problems(report: &DrillReport) -> Markup {
    let by_boundary: Vec<_> = report
        .boundaries
        .iter()
        .filter_map(|boundary| Some((&boundary.name, boundary.doubt()?)))
        .collect();

    html! {
        @if report.lock.open.is_some() || !by_boundary.is_empty() {
            section {
                h2 { "Unresolved problems" }
                @if let Some(problem) = &report.lock.open {
                    article { h3 { "The lock" } p dir="auto" { (text(problem)) } }
                }
                @for (name, problem) in by_boundary {
                    article { h3 { "Write boundary " (isolated(name)) } p dir="auto" { (text(problem)) } }
                }
            }
        }
    }
}

fn boundary_result(boundary: &Rehearsed, last_claim: Option<&str>) -> Markup {
    let verdict = boundary
        .verdict
        .map_or_else(|| "Missing".to_owned(), |verdict| format!("{verdict:?}"));

    html! {
        div.found {
            h3 {
                (isolated(&boundary.name)) " "
                @if let Some(type_) = boundary.type_ { small { (type_) } " " }
                span class=[(boundary.conduct == Conduct::Failed).then_some("bad")] { (boundary.result()) }
            }
            p {
                "Verdict afterwards: " (verdict)
                @if let Some(drill) = &boundary.drill {
                    ". The test took " (format_micros(drill.took_microseconds))
                    @if let Some(activation) = drill.activation_microseconds {
                        ", and the slowest takeover on the canary " (format_micros(activation))
                    }
                    @if let Some(refused) = drill.refused {
                        ". Writes of real workers refused, or counted in mode Observe, since the guard was installed: " (refused)
                    }
                }
                @if let Some(claim) = last_claim { ". Last claim: " (claim) }
            }
            @if let Some(drill) = boundary.drill.as_ref().filter(|drill| !drill.probes.is_empty()) {
                table {
                    thead {
                        tr { th { "Probe" } th { "Outcome" } th { "Refused" } th { "Took" } th { "Message" } }
                    }
                    tbody { @for probe in &drill.probes { (probe_row(probe)) } }
                }
            }
        }
    }
}

fn probe_row(probe: &DrillProbe) -> Markup {
    html! {
        tr {
            td { (isolated(&probe.name)) }
            @match probe.outcome {
                ProbeOutcome::Failed => { td.bad { "✕ Failed" } }
                ProbeOutcome::NotApplicable => { td { "-" } }
                outcome => { td { (format!("{outcome:?}")) } }
            }
            td { @if let Some(refused) = probe.refused { (refused) } }
            td { @if let Some(micros) = probe.took_microseconds { (format_micros(micros)) } }
            @let message = probe.detail.as_ref().or(probe.words.as_ref());
            td { @if let Some(message) = message { (isolated(message)) } }
        }
    }
}

//! Renders a drill report as HTML for incident reviews: the conclusion, unresolved problems, then each
//! boundary's results.

use std::io;

use fencedlock_admin::boundary_result::{Conduct, Rehearsed};
use fencedlock_audit::page::{self, PageMode, isolated, text, utc};
use fencedlock_core::{
    api::{DrillProbe, ProbeOutcome},
    util::text::format_micros,
};

use maud::{Markup, html};

use super::{evaluation::DrillReport, report::LockReport};
use crate::{stall, untested};

/// Writes the report as one file.
pub fn write(out: &mut impl io::Write, whole: &LockReport) -> io::Result<()> {
    let report = &whole.drill;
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
    let content = content(whole);
    out.write_all(
        page::document(&title, PageMode::File, &header, &content)
            .0
            .as_bytes(),
    )
}

fn content(whole: &LockReport) -> Markup {
    let report = &whole.drill;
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
        @if let Some(stalls) = &whole.stalls { (stall::html::details(stalls)) }
        (untested::section(&report.untested))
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

#[cfg(test)]
mod tests {
    use std::{env, fs};

    use fencedlock_admin::boundary_result::{ExaminationResult, ExaminedBoundary};
    use fencedlock_testkit::html::{HOSTILE_TEXT, assert_escaped};
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
    use serde_json::{from_value, json};

    use super::*;
    use crate::lock::evaluation;

    const NOW: &str = "2026-12-04T12:00:00Z";

    /// The report of a failed drill, with hostile text in every name and message that can hold it.
    fn hostile_report() -> LockReport {
        let lock = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
            "metadata": {"name": "a", "namespace": "shop"},
            "spec": {"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "a"}}},
            "status": {"epoch": 7, "grant": {"epoch": 7, "holder": HOSTILE_TEXT, "state": "Active", "since": NOW,
                "term": {"leaseUid": "u"}}}});
        let boundary = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
            "metadata": {"name": "b"}, "spec": {"lockRef": {"name": "a"}, "type": "Postgres"},
            "status": {"verdict": "Violated", "reason": "StaleWriteAccepted", "conditions": [{"type": "Proven",
                "status": "False", "reason": "StaleWriteAccepted", "message": HOSTILE_TEXT,
                "lastTransitionTime": NOW}]}});
        let drill = json!({"request": "r", "beganAt": NOW, "tookMicroseconds": 7, "probes": [
            {"name": "StaleRefused", "outcome": "Failed", "detail": HOSTILE_TEXT},
            {"name": "Race", "outcome": "Passed", "refused": 2, "words": HOSTILE_TEXT}]});

        let examined = ExaminedBoundary {
            name: HOSTILE_TEXT.into(),
            found: Some(from_value(boundary).unwrap()),
            answer: ExaminationResult::Made(from_value(drill).unwrap()),
        };
        let at = Time(NOW.parse().unwrap());
        LockReport::without_stalls(evaluation::report(
            &from_value(lock).unwrap(),
            &[examined],
            at,
        ))
    }

    #[test]
    fn drill_page_starts_with_the_conclusion_and_escapes_text() {
        let mut out = Vec::new();
        write(&mut out, &hostile_report()).unwrap();
        let page = String::from_utf8(out).unwrap();
        if let Some(file) = env::var_os("PAGE_OF_DRILL") {
            fs::write(file, &page).unwrap();
        }

        assert_escaped(&page, 6);
        let at = |expected: &str| page.find(expected).expect(&page);
        assert!(
            at("✕ Drill not passed") < at("Unresolved problems")
                && at("Unresolved problems") < at("Results by write boundary")
        );
    }
}

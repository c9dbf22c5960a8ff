//! Formats the report of a lock's drill as human-readable text. Does no I/O.

use std::fmt::Write as _;

use fencedlock_admin::boundary_result::{Conduct, Rehearsed};
use fencedlock_audit::table;
use fencedlock_core::{
    api::{DrillProbe, ProbeOutcome},
    util::text::{format_micros, printable, shorten},
};

use super::{evaluation::Lock, report::LockReport};
use crate::stall::{Outcome, text as stall_text};

/// Renders the complete report.
pub fn render(complete: &LockReport) -> String {
    let report = &complete.drill;
    let lock = &report.lock;
    let mut text = format!(
        "Drill of FencedLock {}/{}, {}\n\n",
        lock.namespace,
        lock.name,
        report.at.0.strftime("%Y-%m-%dT%H:%M:%SZ")
    );

    text.push_str(&overview(lock));
    if let Some(problem) = &lock.open {
        let _ = writeln!(text, "\nProblem with the lock: {}", printable(problem));
    }

    text.push_str(&boundary_table(&report.boundaries));
    for boundary in &report.boundaries {
        text.push_str(&boundary_details(boundary));
        if let Some(claim) = report.last_claim(&boundary.name) {
            let _ = writeln!(text, "\nLast claim at {:?}: {claim}", boundary.name);
        }
    }

    if let Some(stalls) = &complete.stalls {
        text.push_str(&stall_text::details(stalls));
    }

    text.push_str(&stall_text::untested(&report.untested));
    let _ = writeln!(text, "\n{}", conclusion(complete));
    text
}

/// The labelled lines that describe the lock itself.
fn overview(lock: &Lock) -> String {
    let mut text = String::new();
    let mut line = |label: &str, value: &str| {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "{label:<10}{}", printable(value));
    };

    line("Class:", &format!("{:?}", lock.class));
    line(
        "Verdict:",
        &lock
            .verdict
            .map_or_else(|| "none yet".to_owned(), |verdict| format!("{verdict:?}")),
    );
    line(
        "Lease:",
        lock.lease
            .as_deref()
            .unwrap_or("none (external coordinator)"),
    );
    let epoch = lock
        .epoch
        .map_or_else(|| "none".to_owned(), |epoch| epoch.to_string());
    line("Epoch:", &epoch);
    line(
        "Owner:",
        &lock.owner.as_ref().map_or_else(
            || "none".to_owned(),
            |owner| format!("{:?}", shorten(owner, 80)),
        ),
    );

    text
}

fn boundary_table(results: &[Rehearsed]) -> String {
    if results.is_empty() {
        return "\nNo write boundary refers to this lock, so nothing can refuse a former owner.\n"
            .into();
    }

    let rows: Vec<_> = results.iter().map(boundary_row).collect();
    format!(
        "\n{}\n",
        table::render(
            &[
                "BOUNDARY",
                "TYPE",
                "RESULT",
                "TOOK",
                "ACTIVATION",
                "VERDICT"
            ],
            &rows
        )
    )
}

/// The cells of one boundary in the table.
fn boundary_row(boundary: &Rehearsed) -> Vec<String> {
    let drill = boundary.drill.as_ref();
    vec![
        boundary.name.clone(),
        boundary
            .type_
            .map_or_else(|| "-".to_owned(), |type_| type_.to_string()),
        boundary.result(),
        drill.map_or_else(
            || "-".to_owned(),
            |drill| format_micros(drill.took_microseconds),
        ),
        drill
            .and_then(|drill| drill.activation_microseconds)
            .map_or_else(|| "-".to_owned(), format_micros),
        boundary
            .verdict
            .map_or_else(|| "Missing".to_owned(), |verdict| format!("{verdict:?}")),
    ]
}

/// A boundary's probes, its failure and its unresolved problem, as far as it has them.
fn boundary_details(boundary: &Rehearsed) -> String {
    let mut text = String::new();
    if let Some(drill) = boundary
        .drill
        .as_ref()
        .filter(|drill| !drill.probes.is_empty())
    {
        let server = boundary
            .server
            .as_ref()
            .map_or_else(String::new, |server| format!(" ({})", printable(server)));
        let _ = writeln!(text, "\nProbes of {:?}{server}:", boundary.name);
        let rows: Vec<_> = drill.probes.iter().map(probe_row).collect();
        for line in
            table::render(&["PROBE", "OUTCOME", "REFUSED", "TOOK", "MESSAGE"], &rows).lines()
        {
            let _ = writeln!(text, "  {line}");
        }
        if let Some(refused) = drill.refused {
            let _ = writeln!(
                text,
                "  Writes of real workers refused, or counted in mode Observe, since the guard was installed: {refused}"
            );
        }
    }

    if boundary.conduct == Conduct::Failed {
        let _ = writeln!(
            text,
            "\nFAILED: {:?}: {}",
            boundary.name,
            printable(boundary.why.as_deref().unwrap_or_default())
        );
    }
    if let Some(problem) = &boundary.open {
        let _ = writeln!(
            text,
            "\nProblem at {:?}: {}",
            boundary.name,
            printable(problem)
        );
    }
    text
}

fn probe_row(probe: &DrillProbe) -> Vec<String> {
    let outcome = match probe.outcome {
        ProbeOutcome::NotApplicable => "-".to_owned(),
        outcome => format!("{outcome:?}"),
    };
    let text = probe
        .detail
        .as_ref()
        .or(probe.words.as_ref())
        .cloned()
        .unwrap_or_default();

    vec![
        probe.name.clone(),
        outcome,
        probe
            .refused
            .map_or_else(|| "-".to_owned(), |refused| refused.to_string()),
        probe
            .took_microseconds
            .map_or_else(|| "-".to_owned(), format_micros),
        text,
    ]
}

fn conclusion(complete: &LockReport) -> &'static str {
    match (complete.outcome(), &complete.stalls) {
        (Outcome::Passed, Some(_)) => {
            "Passed: the data survived, and no boundary with a guard has a problem."
        }
        (Outcome::Passed, None) => {
            "Passed: every enforcing boundary refused stale writes, and no problem is unresolved."
        }
        (Outcome::Inconclusive, _) => {
            "INCONCLUSIVE: this drill does not show whether the worker survives a stall."
        }
        (Outcome::Failed, _) => "NOT PASSED: see the failures, problems and untested items above.",
    }
}

#[cfg(test)]
mod tests {
    use fencedlock_admin::boundary_result::{ExaminationResult, ExaminedBoundary};
    use fencedlock_testkit::published::{published_schema, validation_errors};
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
    use serde_json::{Value, json};

    use super::*;
    use crate::lock::evaluation::{self, DrillReport};

    /// A report that has every optional section of the canary's test.
    fn report() -> LockReport {
        let lock = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
            "metadata": {"name": "a", "namespace": "n"},
            "spec": {"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "a"}}},
            "status": {"epoch": 7, "verdict": "Enforced", "grant": {"epoch": 7, "holder": "x",
            "state": "Active",
                "since": "2026-12-04T00:00:00Z", "term": {"leaseUid": "u"}}}});
        let boundary = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
            "metadata": {"name": "b"},
            "spec": {"lockRef": {"name": "a"}, "type": "Postgres", "mode": "Enforce"},
            "status": {"verdict": "Violated", "reason": "BypassFound",
            "proof": {"provenAt": "2026-12-04T00:00:00Z", "server": "s", "guard": "g"}}});
        let drill = json!({"request": "r", "generation": 1, "beganAt": "2026-12-04T00:00:00Z",
            "tookMicroseconds": 7, "activationMicroseconds": 3,
            "probes": [{"name": "StaleRefused", "outcome": "Passed", "refused": 2, "words": "no\u{1b}[2K",
            "tookMicroseconds": 1_500},
                {"name": "RaceRefused", "outcome": "Failed", "detail": "it was accepted"}], "refused": 3,
                 "lastRefused": "x"});
        let answer = ExaminationResult::Made(serde_json::from_value(drill).unwrap());
        let found = ExaminedBoundary {
            name: "b".into(),
            found: Some(serde_json::from_value(boundary).unwrap()),
            answer,
        };
        let missing = ExaminedBoundary {
            name: "c".into(),
            found: None,
            answer: ExaminationResult::None(String::new()),
        };
        let at = Time("2026-12-04T00:00:00Z".parse().unwrap());
        let drill = DrillReport {
            last_claims: [("b".into(), Time("2026-12-03T21:00:00Z".parse().unwrap()))].into(),
            ..evaluation::report(
                &serde_json::from_value(lock).unwrap(),
                &[found, missing],
                at,
            )
        };
        LockReport::without_stalls(drill)
    }

    /// Run with `GENERATE=1` to regenerate the schema.
    #[test]
    fn published_json_schema_is_current_and_matches_the_output() {
        let generator = schemars::generate::SchemaSettings::default()
            .for_serialize()
            .into_generator();
        let schema = published_schema(
            "drill.schema.json",
            &generator.into_root_schema_for::<LockReport>(),
        );
        let mut report: Value = serde_json::to_value(report()).unwrap();
        assert_eq!(validation_errors(&schema, &report), Vec::<String>::new());
        report["boundaries"][0]["conduct"] = "Perfect".into();
        assert_eq!(validation_errors(&schema, &report).len(), 1);
    }

    #[test]
    fn text_report_has_every_section_and_no_terminal_escapes() {
        let text = render(&report());
        for expected in [
            "Owner:    \"x\"",
            "FAILED",
            "Missing",
            "Last claim at \"b\": 2026-12-03T21:00:00Z, 3h before the drill",
            "1.5 ms",
            "FAILED: \"b\": RaceRefused: it was accepted",
            "Problem at \"b\": BypassFound",
            "- write boundary \"c\": spec.writeBoundaries lists it",
            "NOT PASSED",
        ] {
            assert!(text.contains(expected), "{expected}: {text}");
        }
        assert!(!text.contains('\u{1b}'), "{text}");
    }
}

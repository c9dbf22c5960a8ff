//! Formats a drill report as human-readable text. Does no I/O.

use std::fmt::Write as _;

use fencedlock_audit::table;
use fencedlock_core::{
    api::{DrillProbe, ProbeOutcome},
    util::text::{format_micros, printable, shorten},
};
use fencedlock_rules::drill::{Conduct, DrillReport, Rehearsed, Workers};

/// Renders the complete report.
pub(super) fn render(report: &DrillReport) -> String {
    let lock = &report.lock;
    let mut text = format!(
        "Drill of FencedLock {}/{}, {}\n\n",
        lock.namespace,
        lock.name,
        report.at.0.strftime("%Y-%m-%dT%H:%M:%SZ")
    );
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
    if let Some(workers) = &report.workers {
        text.push_str(&workers_section(workers));
    }
    text.push_str(if report.untested.is_empty() {
        ""
    } else {
        "\nNot tested:\n"
    });
    for untested in &report.untested {
        let _ = writeln!(
            text,
            "- {}: {}",
            printable(&untested.what),
            printable(&untested.why)
        );
    }
    let _ = writeln!(text, "\n{}", conclusion(report));
    text
}

fn boundary_table(results: &[Rehearsed]) -> String {
    if results.is_empty() {
        return "\nNo write boundary refers to this lock, so nothing can refuse a former owner.\n"
            .into();
    }
    let row = |boundary: &Rehearsed| {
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
    };
    let rows: Vec<_> = results.iter().map(row).collect();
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
                "  Writes of real workers refused since the guard was installed: {refused}"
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

fn probe_row(probe_row: &DrillProbe) -> Vec<String> {
    let outcome = match probe_row.outcome {
        ProbeOutcome::NotApplicable => "-".to_owned(),
        outcome => format!("{outcome:?}"),
    };
    let text = probe_row
        .detail
        .as_ref()
        .or(probe_row.words.as_ref())
        .cloned()
        .unwrap_or_default();
    vec![
        probe_row.name.clone(),
        outcome,
        probe_row
            .refused
            .map_or_else(|| "-".to_owned(), |refused| refused.to_string()),
        probe_row
            .took_microseconds
            .map_or_else(|| "-".to_owned(), format_micros),
        text,
    ]
}

fn workers_section(workers: &Workers) -> String {
    let lines = workers
        .story()
        .into_iter()
        .map(|line| format!("  {}\n", printable(&line)));
    std::iter::once("\nWith real workers:\n".to_owned())
        .chain(lines)
        .collect()
}

fn conclusion(report: &DrillReport) -> &'static str {
    if report.passed {
        "Passed: every enforcing boundary refused stale writes, and no problem is unresolved."
    } else if report.workers.is_some() {
        "NOT PASSED: see the failures, problems, and untested or incomplete steps above."
    } else {
        "NOT PASSED: see the failures, problems and untested items above."
    }
}

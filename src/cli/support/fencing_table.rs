//! Formats the progress and the result of `revoke` and `recover` for each boundary.

use fencedlock_admin::fencing::{BoundaryOutcome, FencingReport, FencingState};
use fencedlock_audit::table;

use crate::cli::target;

/// Renders a table, and a note for each boundary that may accept a former owner. `heading` labels the last
/// column, and `writer` names the former owner in the notes.
pub(crate) fn render(report: &FencingReport, heading: &str, writer: &str) -> String {
    if report.boundaries.is_empty() {
        return "\nno write boundary is registered, so no write is refused\n".into();
    }

    let rows: Vec<_> = report.boundaries.iter().map(row).collect();
    let table = table::render(&["BOUNDARY", "TYPE", "FENCE", heading], &rows);

    let notes: String = report
        .boundaries
        .iter()
        .filter_map(|boundary| note(boundary, writer))
        .collect();
    if notes.is_empty() {
        format!("\n{table}\n")
    } else {
        format!("\n{table}\n\n{notes}")
    }
}

/// Explains the wait for each of the named boundaries, one per line.
pub(crate) fn drain_notice(boundaries: &[String]) -> String {
    let notice = |name| {
        format!(
            "write boundary {name:?} closes first, then waits up to 35 s for requests in flight\n"
        )
    };
    boundaries.iter().map(notice).collect::<Vec<_>>().concat()
}

/// A warning that the boundary may accept writes of `writer`. `None` if it has no problem.
fn note(boundary: &BoundaryOutcome, writer: &str) -> Option<String> {
    let problem = target::message(boundary.state.problem()?);
    Some(format!(
        "Writes of {writer} at {:?} may take effect: {problem}\n",
        boundary.name
    ))
}

fn row(boundary: &BoundaryOutcome) -> Vec<String> {
    let refuses = match boundary.state {
        FencingState::Proven => "yes, proven",
        FencingState::RiskAccepted => "yes, except for accepted limits",
        FencingState::Unproven(_) => "not proven",
        FencingState::NotFenced(_) => "no",
    };
    vec![
        boundary.name.clone(),
        boundary
            .type_
            .map_or_else(|| "-".to_owned(), |type_| type_.to_string()),
        boundary
            .fence
            .map_or_else(|| "-".to_owned(), |fence| fence.to_string()),
        refuses.to_owned(),
    ]
}

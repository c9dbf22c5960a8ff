//! What every SQL text of a guard needs: the schema's name, and the renderer.

use fencedlock_core::util::sql::render;

/// The schema of the guards' tables and procedures.
pub(crate) const SCHEMA: &str = "fencedlock";

/// Renders a template without its blank lines.
pub(super) fn fill(template: &str, values: &[(&str, String)]) -> String {
    render(template, values)
        .lines()
        .filter(|line| !line.trim().is_empty())
        .collect::<Vec<_>>()
        .join("\n")
}

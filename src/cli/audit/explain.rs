//! Prints the documentation of a rule, or lists all rules.

use std::io::{self, Write};

use fencedlock_audit::table;
use fencedlock_catalog::findings::catalogue;

use crate::cli::failure::Failure;

pub(super) fn run(rule: &str) -> Result<u8, Failure> {
    let mut out = io::stdout();
    if rule.is_empty() {
        let rows: Vec<_> = catalogue::ALL
            .iter()
            .map(|rule| {
                vec![
                    rule.id.to_owned(),
                    rule.severity.to_string(),
                    rule.summary.to_owned(),
                ]
            })
            .collect();
        writeln!(
            out,
            "{}",
            table::render(&["RULE", "SEVERITY", "SUMMARY"], &rows)
        )?;
        return Ok(0);
    }

    let found = catalogue::by_id(rule).ok_or_else(|| {
        Failure::Other(format!(
            "unknown rule {rule:?}: list the rules with fencedlock audit --explain"
        ))
    })?;
    write!(out, "{}", found.page)?;
    Ok(0)
}

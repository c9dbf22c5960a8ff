//! JUnit output for CI systems. Each declared lock, and each other object with a finding, is one test case
//! that fails on a warning or an error.

use std::collections::BTreeMap;

use fencedlock_catalog::findings::{Severity, object::LocatedFinding};
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};

use super::counts::unexcused;
use crate::assess::assessment::Assessment;

pub(crate) fn render(result: &Assessment) -> std::io::Result<String> {
    let mut findings: BTreeMap<String, Vec<&LocatedFinding>> = BTreeMap::new();
    for lock in &result.locks {
        findings.entry(lock.id.to_string()).or_default();
    }

    for found in unexcused(result) {
        let object = if found.object.kind.is_empty() {
            found.place.file.to_string()
        } else {
            found.object.to_string()
        };
        findings.entry(object).or_default().push(found);
    }

    let mut suite = TestSuite::new("fencedlock audit");
    for (object, findings) in findings {
        suite.add_test_case(test_case(object, &findings));
    }

    let mut report = Report::new("fencedlock");
    report.add_test_suite(suite);
    // XML cannot represent these two characters.
    Ok(report
        .to_string()
        .map_err(std::io::Error::other)?
        .replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}"))
}

fn test_case(object: String, findings: &[&LocatedFinding]) -> TestCase {
    // JUnit has no severities, so informational findings are printed without failing the case.
    let (failing, informational): (Vec<&LocatedFinding>, Vec<&LocatedFinding>) = findings
        .iter()
        .partition(|found| found.finding.severity > Severity::Info);

    let status = failing
        .first()
        .map_or_else(TestCaseStatus::success, |first| {
            let mut status = TestCaseStatus::non_success(NonSuccessKind::Failure);
            let text: Vec<_> = failing.iter().map(|found| describe(found)).collect();
            status
                .set_type(first.finding.rule.id)
                .set_message(first.finding.message.as_str())
                .set_description(text.join("\n\n"));
            status
        });

    let mut case = TestCase::new(object, status);
    case.set_classname("fencedlock");
    if !informational.is_empty() {
        case.set_system_out(
            informational
                .iter()
                .map(|found| describe(found))
                .collect::<Vec<_>>()
                .join("\n\n"),
        );
    }

    case
}

/// The severity, rule and place of a finding, with its message on the next line.
fn describe(found: &LocatedFinding) -> String {
    let place = if found.place.line == 0 {
        String::new()
    } else {
        format!(" at {}:{}", found.place.file, found.place.line)
    };
    format!(
        "{}[{}]{place}\n{}",
        found.finding.severity, found.finding.rule.id, found.finding.message
    )
}

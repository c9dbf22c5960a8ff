//! Suppresses findings through annotations on the affected object: one per rule, with an expiry date and a
//! reason.
//!
//! ```yaml
//! metadata:
//!   annotations:
//!     fencedlock.dev/suppress.unfenced-singleton: "until 2027-03-31: the node is fenced manually"
//! ```
//!
//! Start with [`read`]. A suppression hides a finding until it expires, and never changes a verdict.

use std::str::FromStr;

use fencedlock_core::util::text::shorten;
use k8s_openapi::jiff::{Timestamp, civil::Date, tz::TimeZone};
use serde_json::{Map, Value};

use super::{AuditFinding, Rule, catalogue, finding::Severity};

/// The prefix of a suppression annotation. The rule ID follows it.
pub const PREFIX: &str = "fencedlock.dev/suppress.";

/// The reason of the suppression that `fencedlock init` adds for mode Observe. The switch to Enforce removes it.
pub const TRIAL_REASON: &str = "on trial in mode Observe";

/// A time-limited suppression of one rule on one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suppression {
    /// The suppressed rule.
    pub rule: &'static Rule,
    /// The expiry time: the end of the given day, in UTC.
    pub until: Timestamp,
    /// The justification given in the annotation.
    pub reason: String,
}

/// Whether a suppression is meant for a finding, whatever its date. A trial expects a warning, so it hides no error.
pub fn applies(suppression: &Suppression, finding: &AuditFinding) -> bool {
    *suppression.rule == *finding.rule
        && (suppression.reason != TRIAL_REASON || finding.severity < Severity::Error)
}

/// Parses the suppressions in an object's annotations, and returns a finding for each invalid one.
pub fn read(annotations: Option<&Map<String, Value>>) -> (Vec<Suppression>, Vec<AuditFinding>) {
    let mut suppressions = Vec::new();
    let mut findings = Vec::new();
    for (name, value) in annotations.into_iter().flatten() {
        let Some(id) = name.strip_prefix(PREFIX) else {
            continue;
        };
        match parse_suppression(id, value) {
            Ok(suppression) => suppressions.push(suppression),
            Err(error) => findings.push(
                catalogue::SUPPRESSION_INVALID.finds(name, format!("annotation {name}: {error}")),
            ),
        }
    }

    (suppressions, findings)
}

/// Reports a suppression of `rule` that matches no finding. `target` says where it belongs.
pub fn unused(rule: &str, target: &str) -> AuditFinding {
    let rule = shorten(rule, 64);
    let message = format!(
        "the suppression of {rule} matches no finding here, so it has no effect: move it to {target}, or remove it"
    );
    catalogue::SUPPRESSION_UNUSED.finds(rule, message)
}

const USAGE: &str =
    "a suppression needs an expiry date and a reason, as in \"until 2027-03-31: REASON\"";

/// The reason why a suppression is invalid.
#[derive(Debug, thiserror::Error)]
enum SuppressionError {
    #[error("unknown rule {0:?}: list the rules with fencedlock audit --explain")]
    UnknownRule(String),
    #[error("{0} cannot be suppressed: fencedlock audit --explain {0}")]
    NotSuppressible(&'static str),
    #[error("{USAGE}")]
    Malformed,
    #[error("{0:?} is not a date: {USAGE}")]
    NotADate(String),
    #[error("{0} is too far in the future: {USAGE}")]
    TooLate(Date),
}

fn parse_suppression(id: &str, value: &Value) -> Result<Suppression, SuppressionError> {
    let rule = catalogue::by_id(id).ok_or_else(|| SuppressionError::UnknownRule(id.to_owned()))?;
    if catalogue::cannot_be_suppressed(rule) {
        return Err(SuppressionError::NotSuppressible(rule.id));
    }

    let text = value.as_str().ok_or(SuppressionError::Malformed)?;
    let (date, reason) = text
        .trim()
        .strip_prefix("until ")
        .and_then(|rest| rest.split_once(':'))
        .ok_or(SuppressionError::Malformed)?;

    let date = date.trim();
    // Accept only YYYY-MM-DD: a time of day would be truncated, and a number without dashes may be a typo.
    let parsed = Date::from_str(date)
        .ok()
        .filter(|read| read.to_string() == date);
    let date = parsed.ok_or_else(|| SuppressionError::NotADate(shorten(date, 64)))?;

    let reason = reason.trim();
    if reason.is_empty() {
        return Err(SuppressionError::Malformed);
    }

    let until = end_of_day(date).ok_or(SuppressionError::TooLate(date))?;

    Ok(Suppression {
        rule,
        until,
        reason: reason.to_owned(),
    })
}

/// The end of a day, in UTC.
pub fn end_of_day(date: Date) -> Option<Timestamp> {
    Some(
        date.tomorrow()
            .ok()?
            .to_zoned(TimeZone::UTC)
            .ok()?
            .timestamp(),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn parse(name: &str, value: &str) -> (Vec<Suppression>, Vec<AuditFinding>) {
        read(json!({name: value, "other": "x"}).as_object())
    }

    #[test]
    fn suppression_requires_rule_reason_and_expiry() {
        let (suppressions, findings) = parse(
            "fencedlock.dev/suppress.unfenced-singleton",
            "until 2027-03-31: fenced manually: see the runbook",
        );
        assert_eq!(findings, []);
        assert_eq!(suppressions[0].reason, "fenced manually: see the runbook");
        assert_eq!(suppressions[0].until.to_string(), "2027-04-01T00:00:00Z");
        for (name, value) in [
            ("fencedlock.dev/suppress.unfenced-singleton", "because"),
            (
                "fencedlock.dev/suppress.unfenced-singleton",
                "until 2027-03-31:",
            ),
            (
                "fencedlock.dev/suppress.unfenced-singleton",
                "until 2027-02-30: why",
            ),
            (
                "fencedlock.dev/suppress.unfenced-singleton",
                "until 9999-12-31: why",
            ),
            (
                "fencedlock.dev/suppress.unfenced-singleton",
                "until 20270331: why",
            ),
            (
                "fencedlock.dev/suppress.unfenced-singleton",
                "until 2027-03-31T10: why",
            ),
            (
                "fencedlock.dev/suppress.unfenced-singelton",
                "until 2027-03-31: why",
            ),
            (
                "fencedlock.dev/suppress.class-downgraded",
                "until 2027-03-31: why",
            ),
            (
                "fencedlock.dev/suppress.unclassified-lock",
                "until 2027-03-31: why",
            ),
        ] {
            let (suppressions, findings) = parse(name, value);
            assert!(suppressions.is_empty() && findings.len() == 1, "{value}");
        }
    }
}

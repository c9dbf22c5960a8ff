//! SARIF 2.1.0 output for code scanners. Implements only the required subset of the standard; tests validate
//! the output against the published schema.

use fencedlock_catalog::findings::{
    Rule, Severity, catalogue,
    object::{FindingExemption, LocatedFinding},
};
use serde_json::{Value, json};

use crate::assess::assessment::Assessment;

const SCHEMA: &str =
    "https://docs.oasis-open.org/sarif/sarif/v2.1.0/os/schemas/sarif-schema-2.1.0.json";

pub(crate) fn render(result: &Assessment) -> serde_json::Result<String> {
    let log = json!({
        "$schema": SCHEMA,
        "version": "2.1.0",
        "runs": [{
            "tool": {"driver": {
                "name": "fencedlock",
                "semanticVersion": env!("CARGO_PKG_VERSION"),
                "rules": catalogue::ALL.iter().map(|rule| descriptor(rule)).collect::<Vec<_>>(),
            }},
            "columnKind": "unicodeCodePoints",
            "results": result.findings.iter().map(|found| sarif_result(found, result)).collect::<Vec<_>>(),
        }],
    });
    serde_json::to_string_pretty(&log)
}

const fn level(severity: Severity) -> &'static str {
    match severity {
        Severity::Error => "error",
        Severity::Warning => "warning",
        Severity::Info => "note",
    }
}

fn descriptor(rule: &Rule) -> Value {
    json!({
        "id": rule.id,
        "shortDescription": {"text": rule.summary},
        "help": {"text": rule.page, "markdown": rule.page},
        "defaultConfiguration": {"level": level(rule.severity)},
    })
}

fn sarif_result(found: &LocatedFinding, assessment: &Assessment) -> Value {
    let finding = &found.finding;
    let index = catalogue::ALL
        .iter()
        .position(|rule| rule.id == finding.rule.id);
    let object = found.object.to_string();

    let mut location = json!({});
    if found.place.line > 0 {
        // Scanners expect a path in the repository, so standard input gets a placeholder.
        let uri = if &*found.place.file == "-" {
            "stdin".into()
        } else {
            uri(&found.place.file)
        };
        location["physicalLocation"] =
            json!({"artifactLocation": {"uri": uri}, "region": {"startLine": found.place.line}});
    }
    if !object.is_empty() {
        location["logicalLocations"] = json!([{"fullyQualifiedName": object, "kind": "object"}]);
    }

    let text = if object.is_empty() {
        finding.message.clone()
    } else {
        format!("{object}: {}", finding.message)
    };

    let mut result = json!({
        "ruleId": finding.rule.id,
        "ruleIndex": index,
        "level": level(finding.severity),
        "message": {"text": text},
        "locations": [location],
        // Keeps the finding's identity stable when line numbers change.
        "partialFingerprints": {"fencedlock/v1": format!("{}/{object}/{}", finding.rule.id, assessment.subject_of(found))},
    });

    if let Some(site) = assessment.site_of(found) {
        result["partialFingerprints"]["fencedlock/lock/v1"] = json!(site.id);
    }

    match &found.excused {
        None => {}
        Some(FindingExemption::Suppressed { reason, until }) => {
            result["suppressions"] =
                json!([{"kind": "inSource", "justification": format!("{reason} (until {until})")}]);
        }
        Some(FindingExemption::Known) => {
            result["baselineState"] = json!("unchanged");
            result["suppressions"] =
                json!([{"kind": "external", "justification": "recorded in the baseline"}]);
        }
    }

    result
}

/// A file's name as a relative or absolute URI.
fn uri(file: &str) -> String {
    const UNRESERVED: &[u8] = b"/-._~";
    let mut text = String::new();
    for byte in file.bytes() {
        if byte.is_ascii_alphanumeric() || UNRESERVED.contains(&byte) {
            text.push(byte.into());
        } else {
            // Writing to a String cannot fail.
            let _ = std::fmt::Write::write_fmt(&mut text, format_args!("%{byte:02X}"));
        }
    }

    if file.starts_with('/') {
        format!("file://{text}")
    } else {
        text
    }
}

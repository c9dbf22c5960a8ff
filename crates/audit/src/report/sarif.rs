//! SARIF 2.1.0 output for code scanners. Implements only the required subset of the standard; tests validate
//! the output against the published schema.

use fencedlock_catalog::findings::{Rule, Severity, catalogue, object::LocatedFinding};
use serde_json::{Value, json};

use crate::assess::assessment::Assessment;

const SCHEMA: &str =
    "https://docs.oasis-open.org/sarif/sarif/v2.1.0/os/schemas/sarif-schema-2.1.0.json";

pub(crate) fn render(result: &Assessment) -> serde_json::Result<String> {
    // Code scanning ignores SARIF's suppressions, and would show an excused finding as an open alert.
    let open = result
        .findings
        .iter()
        .filter(|found| found.excused.is_none());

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
            "results": open.map(|found| sarif_result(found, result)).collect::<Vec<_>>(),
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

    // Code scanning rejects the whole file if one result has no path and line.
    let uri = match &*found.place.file {
        "" => "cluster".into(),
        "-" => "stdin".into(),
        file => uri(file),
    };
    let mut location = json!({"physicalLocation": {"artifactLocation": {"uri": uri}, "region": {"startLine": found.place.line.max(1)}}});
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

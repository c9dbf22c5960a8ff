//! Turns fixes into merge patches of an object, and writes those as YAML. Pure.

use fencedlock_core::{
    api::{Fix, REASON_TO_WRITE, WriteBoundary, WriteBoundarySpec},
    util::text::{shorten, truncate_to_seconds, yaml_quoted},
};
use fencedlock_rules::spec::{
    acceptance::{ExpiryState, WARNING_PERIOD, expiry_state},
    spec_changes,
};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde::Deserialize;
use serde_json::{Value, json};

const ACCEPTANCE: &str = "riskAcceptance";

/// How long a generated risk acceptance lasts.
const ACCEPTANCE_PERIOD: SignedDuration = SignedDuration::from_hours(90 * 24);

/// The object with these fixes applied.
pub(crate) fn with_fixes(object: &Value, fixes: &[&Fix], now: Timestamp) -> Value {
    let mut changed = object.clone();
    spec_changes::apply(&mut changed, fixes);

    let accepts_limit = fixes.iter().any(|fix| field(fix) == [ACCEPTANCE]);
    if accepts_limit && let Ok(boundary) = WriteBoundary::deserialize(object) {
        complete_acceptance(&mut changed["spec"][ACCEPTANCE], &boundary.spec, now);
    }
    changed
}

/// The path below `spec` of the first list or value that a fix changes. An acceptance counts as one value.
pub(crate) fn field(fix: &Fix) -> Vec<String> {
    let parse = |text: &Option<String>| serde_json::from_str::<Value>(text.as_ref()?).ok();
    if let Some(path) =
        parse(&fix.json_patch).and_then(|patch| Some(patch[0]["path"].as_str()?.to_owned()))
    {
        return path
            .split('/')
            .skip(2)
            .take_while(|name| name.parse::<usize>().is_err())
            .map(str::to_owned)
            .collect();
    }

    parse(&fix.spec).as_ref().map_or_default(first_path)
}

fn first_path(value: &Value) -> Vec<String> {
    let first = value.as_object().and_then(|fields| fields.iter().next());
    match first {
        None => Vec::new(),
        Some((name, _)) if name == ACCEPTANCE => vec![name.clone()],
        Some((name, value)) => [vec![name.clone()], first_path(value)].concat(),
    }
}

/// Asks for the reason of a further limit, and proposes an expiry for an acceptance that is new or ends soon.
/// `spec` is the one before the change.
fn complete_acceptance(acceptance: &mut Value, spec: &WriteBoundarySpec, now: Timestamp) {
    let present = spec.risk_acceptance.as_ref();
    if let Some(present) = present.filter(|present| acceptance["covers"] != json!(present.covers)) {
        acceptance["reason"] = json!(format!(
            "{} ({REASON_TO_WRITE})",
            shorten(&present.reason, 900)
        ));
    }

    if present
        .is_none_or(|present| expiry_state(present, now, WARNING_PERIOD).0 != ExpiryState::Lasts)
    {
        acceptance["expires"] = json!(truncate_to_seconds(now + ACCEPTANCE_PERIOD).to_string());
    }
}

/// The lines of a mapping. Every string is quoted, and each item of a list takes one line.
pub(crate) fn yaml(value: &Value, indent: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for (name, value) in value.as_object().into_iter().flatten() {
        match value {
            Value::Object(fields) if !fields.is_empty() => {
                lines.push(format!("{indent}{name}:"));
                lines.extend(yaml(value, &format!("{indent}  ")));
            }
            Value::Array(items) if !items.is_empty() => {
                lines.push(format!("{indent}{name}:"));
                lines.extend(
                    items
                        .iter()
                        .map(|item| format!("{indent}- {}", inline_yaml(item))),
                );
            }
            _ => lines.push(format!("{indent}{name}: {}", inline_yaml(value))),
        }
    }
    lines
}

fn inline_yaml(value: &Value) -> String {
    match value {
        Value::String(text) => yaml_quoted(text),
        Value::Object(fields) => {
            let mut fields: Vec<_> = fields.iter().collect();
            fields.sort_by_key(|(name, _)| (*name == "reason", *name != "schema"));
            let fields: Vec<_> = fields
                .iter()
                .map(|(name, value)| format!("{name}: {}", inline_yaml(value)))
                .collect();
            format!("{{{}}}", fields.join(", "))
        }
        other => other.to_string(),
    }
}

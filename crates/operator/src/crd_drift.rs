//! Compares the CustomResourceDefinitions that the API server serves with the ones that this version expects.
//! Helm does not upgrade CRDs by itself, and an older one silently drops the fields that it does not know.

use std::time::Duration;

use fencedlock_core::api::crd;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::{Api, Client, ResourceExt};
use serde_json::Value;

/// The log target. Users filter logs by it, so it does not follow the module's name.
const LOG_TARGET: &str = "fencedlock::operator::served";

/// Timeout for reading one CRD, so that the comparison cannot block start-up.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// Logs the fields and rules that the installed CRDs lack. A read error is only logged: a namespaced install
/// has no permission to read CRDs.
pub(super) async fn compare(client: &Client) {
    let api = Api::<CustomResourceDefinition>::all(client.clone());
    for expected in crd::all().into_iter().flatten() {
        let name = expected.name_any();
        match tokio::time::timeout(READ_TIMEOUT, api.get(&name)).await {
            Ok(Ok(served)) => log_missing(&name, &missing(&expected, &served)),
            Ok(Err(error)) => {
                tracing::info!(target: LOG_TARGET, crd = name, %error,
                    "could not compare the installed CustomResourceDefinition with this version's");
            }
            Err(_) => {
                tracing::info!(target: LOG_TARGET, crd = name,
                    "timed out reading the installed CustomResourceDefinition");
            }
        }
    }
}

/// Logs the result of comparing one CRD.
fn log_missing(name: &str, missing: &[String]) {
    if missing.is_empty() {
        tracing::debug!(target: LOG_TARGET, crd = name,
                        "the installed CustomResourceDefinition has every field of this version");
    } else {
        let examples = missing
            .iter()
            .take(5)
            .map(String::as_str)
            .collect::<Vec<_>>()
            .join(", ");
        tracing::warn!(
            target: LOG_TARGET,
            crd = name,
            missing = missing.len(),
            "the installed CustomResourceDefinition is older than this operator, and drops \
             fields: {examples}. Apply the output of `fencedlock crds`"
        );
    }
}

/// Returns the paths of the fields and rules that the served CRD lacks.
pub fn missing(
    expected: &CustomResourceDefinition,
    served: &CustomResourceDefinition,
) -> Vec<String> {
    let version = expected
        .spec
        .versions
        .first()
        .map(|v| v.name.clone())
        .unwrap_or_default();

    match (schema(expected, &version), schema(served, &version)) {
        (Some(expected), Some(served)) => {
            let mut paths = Vec::new();
            walk("", &expected, &served, &mut paths);
            paths
        }
        (Some(_), None) => vec![format!("version {version}")],
        (None, _) => Vec::new(),
    }
}

/// The schema of a version, if the CRD serves it.
fn schema(crd: &CustomResourceDefinition, version: &str) -> Option<Value> {
    let version = crd
        .spec
        .versions
        .iter()
        .find(|v| v.name == version && v.served)?;
    serde_json::to_value(version.schema.as_ref()?.open_api_v3_schema.as_ref()?).ok()
}

/// Adds the paths below `path` that `expected` has and `served` lacks.
fn walk(path: &str, expected: &Value, served: &Value, missing: &mut Vec<String>) {
    for (name, property) in expected
        .get("properties")
        .and_then(Value::as_object)
        .into_iter()
        .flatten()
    {
        let path = format!("{path}.{name}");
        match served.pointer(&format!("/properties/{name}")) {
            Some(served) => walk(&path, property, served, missing),
            None => missing.push(path),
        }
    }

    if let (Some(expected), Some(served)) = (expected.get("items"), served.get("items")) {
        walk(&format!("{path}[]"), expected, served, missing);
    }

    for list in ["required", "x-kubernetes-validations"] {
        let served = list_entries(served, list);
        let absent = list_entries(expected, list)
            .iter()
            .filter(|entry| !served.contains(entry))
            .count();
        if absent > 0 {
            missing.push(format!("{path} ({absent} of {list})"));
        }
    }
}

/// The entries of a list in a schema. A validation is represented by its rule, so its message may differ.
fn list_entries(schema: &Value, list: &str) -> Vec<Value> {
    let items = schema.get(list).and_then(Value::as_array);
    items
        .into_iter()
        .flatten()
        .map(|item| item.get("rule").unwrap_or(item).clone())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_fields_of_an_older_schema_are_detected() {
        for expected in crd::all().unwrap() {
            assert_eq!(missing(&expected, &expected), Vec::<String>::new());
            let mut older = serde_json::to_value(&expected).unwrap();
            let schema = older
                .pointer_mut("/spec/versions/0/schema/openAPIV3Schema")
                .unwrap();
            let field = if expected.spec.names.kind == "FencedLock" {
                "class"
            } else {
                "lockRef"
            };
            schema
                .pointer_mut("/properties/spec/properties")
                .unwrap()
                .as_object_mut()
                .unwrap()
                .remove(field);
            schema
                .pointer_mut("/properties/spec")
                .unwrap()
                .as_object_mut()
                .unwrap()
                .remove("required");
            let found = missing(&expected, &serde_json::from_value(older).unwrap());
            assert!(
                found.contains(&format!(".spec.{field}")) && found.len() >= 2,
                "{found:?}"
            );
        }
    }
}

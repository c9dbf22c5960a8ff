//! Compares a served CustomResourceDefinition with the one that this version expects. Pure.

use fencedlock_core::api::VERSION;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use serde_json::Value;

/// What a served schema lacks, each as a path.
#[derive(Debug, Default)]
struct Drift {
    /// Fields, which the API server silently drops, and values of enums, which it refuses.
    data: Vec<String>,
    /// Validation rules. The operator checks those itself, and a later version may relax them.
    rules: Vec<String>,
}

/// Returns the paths of the fields, values and rules that the served CRD lacks.
pub fn missing(
    expected: &CustomResourceDefinition,
    served: &CustomResourceDefinition,
) -> Vec<String> {
    let Some(served) = schema(served) else {
        return vec![format!("version {VERSION}")];
    };

    let Drift { data, rules } = drift(expected, &served);
    [data, rules].concat()
}

/// Returns the paths of the fields and values that cannot be stored under the served schema.
pub(crate) fn unstorable(expected: &CustomResourceDefinition, served: &Value) -> Vec<String> {
    drift(expected, served).data
}

fn drift(expected: &CustomResourceDefinition, served: &Value) -> Drift {
    let mut drift = Drift::default();
    walk(
        "",
        &schema(expected).unwrap_or_default(),
        served,
        &mut drift,
    );
    drift
}

/// The schema of this API version, if the CRD serves it.
fn schema(crd: &CustomResourceDefinition) -> Option<Value> {
    let version = crd
        .spec
        .versions
        .iter()
        .find(|v| v.name == VERSION && v.served)?;
    serde_json::to_value(version.schema.as_ref()?.open_api_v3_schema.as_ref()?).ok()
}

/// Adds what `expected` has below `path`, and `served` lacks.
fn walk(path: &str, expected: &Value, served: &Value, drift: &mut Drift) {
    let keeps_unknown_fields = served["x-kubernetes-preserve-unknown-fields"] == true;
    for (name, property) in expected["properties"].as_object().into_iter().flatten() {
        let path = format!("{path}.{name}");
        match served["properties"].get(name) {
            // The API server has its own schema for that.
            _ if path == ".metadata" => {}
            Some(served) => walk(&path, property, served, drift),
            None if keeps_unknown_fields => {}
            None => drift.data.push(path),
        }
    }

    for members in ["items", "additionalProperties"] {
        if let Some((expected, served)) = expected.get(members).zip(served.get(members)) {
            walk(&format!("{path}[]"), expected, served, drift);
        }
    }

    if served.get("enum").is_some() {
        let values = absent_entries(expected, served, "enum");
        let values = values.iter().filter_map(Value::as_str);
        drift
            .data
            .extend(values.map(|value| format!("{path}: {value}")));
    }

    for list in ["required", "x-kubernetes-validations"] {
        let absent = absent_entries(expected, served, list).len();
        if absent > 0 {
            drift.rules.push(format!("{path} ({absent} of {list})"));
        }
    }
}

/// The entries of a list that only `expected` has.
fn absent_entries(expected: &Value, served: &Value, list: &str) -> Vec<Value> {
    let served = list_entries(served, list);
    let mut entries = list_entries(expected, list);
    entries.retain(|entry| !served.contains(entry));
    entries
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
    use fencedlock_core::api::crd;
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_lost_field_or_value_cannot_be_stored() {
        type Change = fn(&mut Value);
        let cases: [(&str, Change, &[&str]); 6] = [
            (
                "a further field",
                |spec| spec["properties"]["later"] = json!({"type": "string"}),
                &[],
            ),
            (
                "a further value",
                |spec| {
                    spec["properties"]["class"]["enum"] =
                        json!(["CorrectnessCritical", "EfficiencyOnly", "Later"]);
                },
                &[],
            ),
            (
                "relaxed rules",
                |spec| {
                    (spec["required"], spec["x-kubernetes-validations"]) = (json!([]), json!([]));
                },
                &[],
            ),
            (
                "no schema",
                |spec| *spec = json!({"x-kubernetes-preserve-unknown-fields": true}),
                &[],
            ),
            (
                "a lost field",
                |spec| {
                    drop(
                        spec["properties"]
                            .as_object_mut()
                            .unwrap()
                            .remove("purpose"),
                    );
                },
                &[".spec.purpose"],
            ),
            (
                "a lost value",
                |spec| spec["properties"]["class"]["enum"] = json!(["CorrectnessCritical"]),
                &[".spec.class: EfficiencyOnly"],
            ),
        ];
        let mut crds = crd::all().unwrap().into_iter();
        let lock = crds
            .find(|crd| crd.spec.names.kind == "FencedLock")
            .unwrap();

        for (case, change, expected) in cases {
            let mut served = schema(&lock).unwrap();
            change(&mut served["properties"]["spec"]);

            assert_eq!(unstorable(&lock, &served), expected, "{case}");
        }
    }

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

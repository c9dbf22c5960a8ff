//! The authorization policy must cover every Secret reference and exemption field of the WriteBoundary CRD.
//! A missing field would let users reference a Secret without `get`, or exempt a writer without `acceptrisk`.

use std::collections::BTreeSet;

use fencedlock_testkit::tools::CHART;
use regex::Regex;
use serde_json::{Value, json};

/// A policy definition and a field that its expression must read.
type Requirement = (&'static str, String);

fn spec_schema() -> Value {
    let crds = fencedlock_core::api::crd::all().unwrap();
    let crd = crds
        .iter()
        .find(|crd| crd.spec.names.kind == "WriteBoundary")
        .unwrap();
    json!(crd.spec.versions[0].schema)["openAPIV3Schema"]["properties"]["spec"].take()
}

/// The expressions that the policy's template defines, by name.
fn policy_definitions() -> Value {
    let template = std::fs::read_to_string(format!("{CHART}/templates/admission.yaml")).unwrap();
    let header = template.split_once("\ndefinitions:\n").unwrap().1;
    let definitions: Vec<Value> =
        serde_saphyr::from_str(header.split_once("\n---\n").unwrap().0).unwrap();
    definitions
        .iter()
        .map(|definition| {
            (
                definition["name"].as_str().unwrap(),
                definition["expression"].clone(),
            )
        })
        .collect()
}

/// Recognises an exemption by its name, a `reason` member, or the value `Allow`. `sharedTables[].except` is
/// none, because its tables count as uncovered.
fn is_exemption(name: &str, schema: &Value) -> bool {
    name.starts_with("exempt")
        || matches!(name, "exceptions" | "sharedWith")
        || schema["properties"].get("reason").is_some()
        || schema["enum"]
            .as_array()
            .is_some_and(|values| values.contains(&json!("Allow")))
}

fn requirements(schema: &Value, parent: &str) -> BTreeSet<Requirement> {
    let mut required = BTreeSet::new();
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let path = format!("{parent}.{name}");
        let field = field.get("items").unwrap_or(field);
        if name.to_lowercase().contains("secret") {
            required.insert(("secrets", format!("object.{path}")));
        } else if is_exemption(name, field) {
            required.insert(("risks", path.clone()));
        } else {
            required.extend(requirements(field, &path));
        }
        // Each boundary type has a member of the same name. An exemption must not follow it to another store.
        let mut types = schema["properties"]["type"]["enum"]
            .as_array()
            .into_iter()
            .flatten();
        if types.any(|kind| {
            kind.as_str()
                .is_some_and(|kind| kind.eq_ignore_ascii_case(name))
        }) {
            required.insert(("place", path));
        }
    }
    required
}

fn unmet_requirements(schema: &Value, definitions: &Value) -> Vec<Requirement> {
    let presence_test = Regex::new(r"has\([^)]*\)").unwrap();
    let is_met = |(definition, path): &Requirement| {
        let expression = definitions[*definition]
            .as_str()
            .unwrap()
            .replace(".?", ".");
        presence_test
            .replace_all(&expression, "")
            .split(|c: char| !c.is_alphanumeric() && c != '.')
            .any(|field| format!("{field}.").starts_with(&format!("{path}.")))
    };
    requirements(schema, "spec")
        .into_iter()
        .filter(|requirement| !is_met(requirement))
        .collect()
}

#[test]
fn policy_covers_every_secret_reference_and_exemption() {
    let unmet = unmet_requirements(&spec_schema(), &policy_definitions());
    assert!(
        unmet.is_empty(),
        "add to the definitions in the chart's templates/admission.yaml: {unmet:#?}"
    );
}

#[test]
fn field_missing_from_the_policy_is_detected() {
    let mut schema = spec_schema();
    let definitions = policy_definitions();
    for (definition, path) in [
        (
            "secrets",
            "object.spec.external.ledger.connection.secretKeyRef",
        ),
        ("risks", "spec.kubernetes.statusWriters"),
        ("risks", "spec.kubernetes.reacquire"),
        ("risks", "spec.postgres.sharedWith"),
        ("place", "spec.redis"),
    ] {
        let mut defective = definitions.clone();
        let expression = definitions[definition]
            .as_str()
            .unwrap()
            .replace(".?", ".")
            .replace(path, "other");
        defective[definition] = json!(format!("has({path}) ? {expression} : []"));
        assert_eq!(
            unmet_requirements(&schema, &defective),
            [(definition, path.to_owned())]
        );
    }

    schema["properties"]["newStore"] = schema["properties"]["redis"].clone();
    let unmet = unmet_requirements(&schema, &definitions);
    assert!(
        unmet.contains(&(
            "secrets",
            "object.spec.newStore.connection.secretKeyRef".into()
        )),
        "{unmet:?}"
    );
    assert!(
        unmet.contains(&("risks", "spec.newStore.exemptUsers".into())),
        "{unmet:?}"
    );
}

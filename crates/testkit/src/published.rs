//! Test helpers for the JSON Schemas of the command line's output, which are published in `docs/reference`.

use std::fs;

use serde_json::Value;

use crate::repository::repository;

/// Asserts that the published schema equals the generated one, and returns it. `GENERATE=1` rewrites the file
/// first.
pub fn published_schema(name: &str, generated: &schemars::Schema) -> Value {
    let schema = serde_json::to_value(generated).unwrap();
    assert_published(
        name,
        &(serde_json::to_string_pretty(&schema).unwrap() + "\n"),
    );
    schema
}

/// Asserts that a file in `docs/reference` has the generated text. `GENERATE=1` writes it first.
pub fn assert_published(name: &str, text: &str) {
    let path = repository().join("docs/reference").join(name);
    if std::env::var_os("GENERATE").is_some() {
        fs::write(&path, text).unwrap();
    }
    assert_eq!(
        fs::read_to_string(&path).unwrap_or_default(),
        text,
        "make generate renews docs/reference/{name}"
    );
}

/// Validates a value against a schema, and returns the errors.
pub fn validation_errors(schema: &Value, value: &Value) -> Vec<String> {
    const LOCATION: &str = "urn:fencedlock:schema";
    let mut compiler = boon::Compiler::new();
    let mut schemas = boon::Schemas::new();
    compiler.add_resource(LOCATION, schema.clone()).unwrap();
    let index = compiler.compile(LOCATION, &mut schemas).unwrap();

    let error = schemas.validate(value, index).err();
    error.iter().map(|error| format!("{error:#}")).collect()
}

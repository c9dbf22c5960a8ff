//! Edits JSON documents.

use serde_json::Value;

/// Copies the fields of `changes` to the same paths in `object`.
pub fn merge(object: &mut Value, changes: Value) {
    match (object, changes) {
        (Value::Object(object), Value::Object(fields)) => {
            for (name, value) in fields {
                merge(object.entry(name).or_insert(Value::Null), value);
            }
        }
        (object, value) => *object = value,
    }
}

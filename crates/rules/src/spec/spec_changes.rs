//! Applies the changes that a [`Fix`] asks for to an object in memory.

use fencedlock_core::api::Fix;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

/// Applies `jsonPatch` and `spec` of each fix to a whole object. The corrections come first, so that a corrected
/// entry is not added again.
pub fn apply(object: &mut Value, fixes: &[&Fix]) {
    for patch in fixes.iter().filter_map(|fix| fix.json_patch.as_deref()) {
        if let Some(corrected) = correct(object.clone(), patch) {
            *object = corrected;
        }
    }

    for addition in fixes
        .iter()
        .filter_map(|fix| serde_json::from_str::<Value>(fix.spec.as_ref()?).ok())
    {
        extend(object, &json!({"spec": addition}));
    }
}

/// A part of an object after [`apply`]. `field` is its path, such as `spec.postgres`.
pub fn applied_to<T: Clone + Serialize + DeserializeOwned>(
    part: &T,
    field: &str,
    fixes: &[&Fix],
) -> T {
    let mut object = field
        .rsplit('.')
        .fold(json!(part), |value, name| json!({name: value}));
    apply(&mut object, fixes);

    let changed = object
        .pointer(&pointer(field))
        .and_then(|value| T::deserialize(value).ok());
    changed.unwrap_or_else(|| part.clone())
}

/// The JSON pointer of a path such as `spec.postgres`.
pub fn pointer(field: &str) -> String {
    format!("/{}", field.replace('.', "/"))
}

/// `None` if a test fails, as after an edit of the object.
fn correct(mut object: Value, patch: &str) -> Option<Value> {
    for operation in serde_json::from_str::<Vec<Value>>(patch).ok()? {
        let field = operation["path"]
            .as_str()
            .filter(|field| field.starts_with("/spec/"))?;
        let target = object.pointer_mut(field)?;
        match operation["op"].as_str()? {
            "test" if *target == operation["value"] => {}
            "replace" => target.clone_from(&operation["value"]),
            _ => return None,
        }
    }

    Some(object)
}

/// Merges objects, and appends the new items of lists.
pub fn extend(value: &mut Value, addition: &Value) {
    match (value, addition) {
        (Value::Object(fields), Value::Object(added)) => {
            for (name, added) in added {
                extend(fields.entry(name).or_insert(Value::Null), added);
            }
        }
        (Value::Array(items), Value::Array(added)) => {
            for item in added {
                if !items.contains(item) {
                    items.push(item.clone());
                }
            }
        }
        (value, addition) => value.clone_from(addition),
    }
}

/// The merge patch that turns `before` into `after`, which lacks none of its fields. `None` if they are equal.
pub fn difference(before: &Value, after: &Value) -> Option<Value> {
    if before == after {
        return None;
    }
    let (Value::Object(_), Value::Object(fields)) = (before, after) else {
        return Some(after.clone());
    };

    let changed = fields
        .iter()
        .filter_map(|(name, value)| Some((name.clone(), difference(&before[name], value)?)));
    Some(Value::Object(changed.collect()))
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn a_correction_applies_only_to_the_value_that_it_was_made_for() {
        let addition = Fix::spec(&json!({"names": ["tally"]})).unwrap();
        let correction = Fix::correction(&[("/spec/names/0".to_owned(), "taly", "tally")]).unwrap();
        for (names, expected) in [
            (["taly"], json!(["tally"])),
            (["other"], json!(["other", "tally"])),
        ] {
            let before = json!({"spec": {"names": names, "mode": "Observe"}});
            let mut after = before.clone();
            apply(&mut after, &[&addition, &correction]);
            assert_eq!(
                difference(&before, &after),
                Some(json!({"spec": {"names": expected}}))
            );
        }
    }
}

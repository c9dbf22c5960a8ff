//! A custom resource with all the fields of its CRD.

use std::{borrow::Cow, ops::Deref};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, de::DeserializeOwned, ser};
use serde_json::Value;

use super::additions::HasAdditions;

/// A [`FencedLock`](super::FencedLock) or [`WriteBoundary`](super::WriteBoundary) together with the fields
/// that those types lack. It serializes as one object, and dereferences to the plain type.
///
/// Use it to read those fields, and to replace an object without dropping them.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Extended<K: HasAdditions> {
    /// The metadata, and the fields that the plain type has.
    pub object: K,
    /// The other fields.
    pub additions: K::Additions,
}

impl<K: HasAdditions> Extended<K> {
    /// Joins an object and its additional fields.
    pub const fn new(object: K, additions: K::Additions) -> Self {
        Self { object, additions }
    }
}

impl<K: HasAdditions> From<K> for Extended<K> {
    fn from(object: K) -> Self {
        Self {
            object,
            additions: K::Additions::default(),
        }
    }
}

impl<K: HasAdditions> Deref for Extended<K> {
    type Target = K;

    fn deref(&self) -> &K {
        &self.object
    }
}

impl<K: HasAdditions + Serialize> Serialize for Extended<K> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut object = serde_json::to_value(&self.object).map_err(ser::Error::custom)?;
        let mut additions = serde_json::to_value(&self.additions).map_err(ser::Error::custom)?;
        // An empty `spec` or `status` adds nothing. Further down, an empty mapping is a value: `transactions: {}`.
        if let Value::Object(parts) = &mut additions {
            parts.retain(|_, part| part.as_object().is_none_or(|fields| !fields.is_empty()));
        }
        merge_additions(&mut object, additions);
        object.serialize(serializer)
    }
}

/// Copies the fields of `additions` to the same paths in `object`.
pub fn merge_additions(object: &mut Value, additions: Value) {
    match (object, additions) {
        (Value::Object(object), Value::Object(fields)) => {
            for (name, value) in fields {
                merge_additions(object.entry(name).or_insert(Value::Null), value);
            }
        }
        (object, value) => *object = value,
    }
}

impl<'de, K: HasAdditions + DeserializeOwned> Deserialize<'de> for Extended<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(deserializer)?;
        Ok(Self {
            object: K::deserialize(&value).map_err(de::Error::custom)?,
            additions: K::Additions::deserialize(&value).map_err(de::Error::custom)?,
        })
    }
}

impl<K: HasAdditions + Resource> Resource for Extended<K> {
    type DynamicType = K::DynamicType;
    type Scope = K::Scope;

    fn kind(dt: &K::DynamicType) -> Cow<'_, str> {
        K::kind(dt)
    }

    fn group(dt: &K::DynamicType) -> Cow<'_, str> {
        K::group(dt)
    }

    fn version(dt: &K::DynamicType) -> Cow<'_, str> {
        K::version(dt)
    }

    fn plural(dt: &K::DynamicType) -> Cow<'_, str> {
        K::plural(dt)
    }

    fn meta(&self) -> &ObjectMeta {
        self.object.meta()
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        self.object.meta_mut()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::api::WriteBoundary;

    fn plain() -> Value {
        json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary", "metadata": {"name": "db"},
            "spec": {"lockRef": {"name": "a"}, "type": "Postgres"}})
    }

    #[test]
    fn additional_fields_survive_a_round_trip_beside_the_others() {
        let mut object = plain();
        object["spec"]["expectClaimsEvery"] = json!("25h");
        object["spec"]["postgres"] = json!({"transactions": {}});
        object["status"] = json!({"verdict": "Proven", "lastClaimAt": "2026-12-01T00:00:00Z"});
        let boundary: Extended<WriteBoundary> = serde_json::from_value(object.clone()).unwrap();
        assert_eq!(
            boundary.additions.spec.expect_claims_every,
            "25h".parse().ok()
        );
        assert_eq!(boundary.spec.lock_ref.name, "a");
        assert_eq!(json!(boundary), object);
    }

    #[test]
    fn an_object_without_additional_fields_gains_none() {
        let mut object = plain();
        object["status"] = Value::Null;
        assert_eq!(
            json!(serde_json::from_value::<Extended<WriteBoundary>>(object).unwrap()),
            plain()
        );
    }
}

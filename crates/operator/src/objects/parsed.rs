//! A wrapper for a FencedLock or WriteBoundary that may be malformed. One bad object must not stop the watch,
//! and a malformed boundary still belongs to the lock that it names.

use std::borrow::Cow;

use fencedlock_core::api::{WriteBoundary, named_lock};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use serde::{
    Deserialize, Deserializer, Serialize,
    de::{DeserializeOwned, Error as _},
};
use serde_json::{Value, value::RawValue};

/// An object from the API server, either parsed or malformed.
#[derive(Clone, Debug)]
pub struct ParsedObject<K> {
    pub object: Result<K, Malformed>,
    /// The object's JSON.
    pub text: Box<str>,
}

/// An object that cannot be deserialized as its kind.
#[derive(Clone, Debug)]
pub struct Malformed {
    /// The deserialization error.
    pub error: String,
    /// The object's metadata.
    pub metadata: ObjectMeta,
    /// `spec.lockRef.name`, if it is a string.
    pub lock_ref: Option<String>,
}

impl ParsedObject<WriteBoundary> {
    /// The name of the lock that the boundary refers to, if any.
    pub(crate) fn lock(&self) -> Option<&str> {
        self.object.as_ref().map_or_else(
            |malformed| malformed.lock_ref.as_deref(),
            |boundary| Some(&boundary.spec.lock_ref.name),
        )
    }
}

impl<K: Serialize> ParsedObject<K> {
    /// Wraps an object that is already parsed.
    pub(crate) fn from_object(object: K) -> serde_json::Result<Self> {
        let text = serde_json::to_string(&object)?.into();
        Ok(Self {
            object: Ok(object),
            text,
        })
    }
}

impl<K: DeserializeOwned> ParsedObject<K> {
    /// Parses an object's JSON.
    pub(crate) fn from_json(text: Box<str>) -> serde_json::Result<Self> {
        // Parse valid objects directly: a `Value` takes ten times the size of the JSON, and a list has
        // hundreds of objects.
        if let Ok(object) = serde_json::from_str(&text) {
            return Ok(Self {
                object: Ok(object),
                text,
            });
        }

        let value: Value = serde_json::from_str(&text)?;
        // Take the error from the `Value`, so that it has no line and column, which would change with every
        // annotation.
        let error = match K::deserialize(&value) {
            Ok(object) => {
                return Ok(Self {
                    object: Ok(object),
                    text,
                });
            }
            Err(error) => error,
        };

        let malformed = Malformed {
            error: error.to_string(),
            metadata: serde_json::from_value(value.get("metadata").cloned().unwrap_or_default())?,
            lock_ref: named_lock(&value).map(str::to_owned),
        };
        Ok(Self {
            object: Err(malformed),
            text,
        })
    }
}

impl<'de, K: DeserializeOwned> Deserialize<'de> for ParsedObject<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = Box::<RawValue>::deserialize(deserializer)?;
        Self::from_json(text.into()).map_err(D::Error::custom)
    }
}

impl<K: Resource> Resource for ParsedObject<K> {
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
        self.object
            .as_ref()
            .map_or_else(|malformed| &malformed.metadata, K::meta)
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        self.object
            .as_mut()
            .map_or_else(|malformed| &mut malformed.metadata, K::meta_mut)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_malformed_boundary_still_names_its_lock() {
        let object = json!({"metadata": {"name": "b"}, "spec": {"lockRef": {"name": "a"}, "type": "Teapot"}});
        let guarded: ParsedObject<WriteBoundary> = serde_json::from_value(object).unwrap();
        let malformed = guarded.object.unwrap_err();
        assert_eq!(
            (
                malformed.lock_ref.as_deref(),
                malformed.metadata.name.as_deref()
            ),
            (Some("a"), Some("b"))
        );
        assert!(
            malformed.error.contains("Teapot") && !malformed.error.contains("column"),
            "{}",
            malformed.error
        );
        let nothing: ParsedObject<WriteBoundary> =
            serde_json::from_value(json!({"metadata": {"name": "b"}, "spec": []})).unwrap();
        assert_eq!(nothing.object.unwrap_err().lock_ref, None);
    }
}

//! Caches schema validation results per spec, because validation costs more than all other computation in a
//! reconcile.

use fencedlock_rules::{schema, schema::FieldError};
use kube::Resource;
use serde::Serialize;
use serde_json::Value;

use super::cache::Cache;
use crate::objects::{fingerprint::fingerprint, key::ObjectKey, summary::Summarise};

/// Returns all schema violations in an object's spec.
pub(crate) fn errors<K>(cache: &Cache<K>, key: &ObjectKey, spec: &impl Serialize) -> Vec<FieldError>
where
    K: Summarise + Resource<DynamicType = ()>,
{
    let Ok(text) = serde_json::to_string(spec) else { return Vec::new() };
    let hash = fingerprint(&text);
    let cached = |violations: &Option<(u64, Box<[FieldError]>)>| {
        violations.as_ref().filter(|(cached_hash, _)| *cached_hash == hash).map(|(_, errors)| errors.to_vec())
    };
    if let Some(errors) = cache.derived(key, |notes| cached(&notes.schema_errors)).flatten() {
        return errors;
    }
    let value = serde_json::from_str(&text).unwrap_or(Value::Null);
    let errors = schema::check(&K::kind(&()), &serde_json::json!({ "spec": value }));
    cache.derived(key, |notes| notes.schema_errors = Some((hash, errors.clone().into())));
    errors
}

#[cfg(test)]
mod tests {
    use fencedlock_core::api::FencedLock;
    use serde_json::json;

    use super::*;
    use crate::objects::parsed::ParsedObject;

    /// The result depends only on the spec, not on the object's name, uid or generation.
    #[test]
    fn changed_spec_is_validated_again() {
        let cache = Cache::<FencedLock>::default();
        let lock = |lease: &str| -> ParsedObject<FencedLock> {
            let spec = json!({"class": "EfficiencyOnly", "coordinator": {"lease": {"name": lease}}});
            serde_json::from_value(json!({"metadata": {"namespace": "n", "name": "a"}, "spec": spec}))
                .unwrap()
        };
        let check =
            |lease: &str| errors(&cache, &ObjectKey::new("n", "a"), &lock(lease).object.unwrap().spec);
        let violations = check("NOT A NAME");
        cache.put(&lock("a"), false);
        assert_eq!(check("a"), []);
        assert_eq!(violations.len(), 1, "{violations:?}");
        assert_eq!(check("NOT A NAME"), violations);
        assert_eq!(check("NOT A NAME"), violations, "known");
        assert_eq!(check("a"), []);
    }
}

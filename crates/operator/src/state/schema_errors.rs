//! Caches schema validation results per spec, because validation costs more than all other computation in a
//! reconcile.

use fencedlock_core::api::{Extended, FencedLock, WriteBoundary, merge_additions};
use fencedlock_rules::{schema, schema::FieldError, transactions};
use kube::Resource;
use serde::Serialize;
use serde_json::{Map, Value};

use super::cache::Cache;
use crate::objects::{
    fingerprint::fingerprint,
    key::{ObjectKey, key_of},
    summary::Summarise,
};

/// Returns all schema violations in a lock's spec.
pub(crate) fn of_lock(cache: &Cache<FencedLock>, lock: &FencedLock) -> Vec<FieldError> {
    errors(cache, &key_of(lock), &lock.spec, &Map::new())
}

/// Returns all schema violations in a boundary's spec, and the fields that its lock does not allow.
pub(crate) fn of_boundary(
    cache: &Cache<WriteBoundary>,
    boundary: &Extended<WriteBoundary>,
    lock: Option<&FencedLock>,
) -> Vec<FieldError> {
    let additions = &boundary.additions.spec;
    let mut errors = errors(cache, &key_of(&boundary.object), &boundary.spec, additions);
    errors.extend(
        lock.and_then(|lock| transactions::lock_error(&lock.spec, &boundary.spec, additions)),
    );
    errors
}

/// Validates a spec together with its additions, unless the cache has the result for the same content.
fn errors<K>(
    cache: &Cache<K>,
    key: &ObjectKey,
    spec: &impl Serialize,
    additions: &impl Serialize,
) -> Vec<FieldError>
where
    K: Summarise + Resource<DynamicType = ()>,
{
    let Ok(text) = serde_json::to_string(&(spec, additions)) else {
        return Vec::new();
    };

    let hash = fingerprint(&text);
    let cached = cache.derived(key, |derived| {
        let (cached_hash, errors) = derived.schema_errors.as_ref()?;
        (*cached_hash == hash).then(|| errors.to_vec())
    });
    if let Some(errors) = cached.flatten() {
        return errors;
    }

    let (mut value, additions): (Value, Value) = serde_json::from_str(&text).unwrap_or_default();
    merge_additions(&mut value, additions);
    let errors = schema::check_spec(&K::kind(&()), value);

    cache.derived(key, |notes| {
        notes.schema_errors = Some((hash, errors.clone().into()));
    });
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::objects::parsed::ParsedObject;

    /// The result depends only on the spec, not on the object's name, uid or generation.
    #[test]
    fn changed_spec_is_validated_again() {
        let cache = Cache::<FencedLock>::default();
        let lock = |lease: &str| -> ParsedObject<FencedLock> {
            let spec =
                json!({"class": "EfficiencyOnly", "coordinator": {"lease": {"name": lease}}});
            serde_json::from_value(
                json!({"metadata": {"namespace": "n", "name": "a"}, "spec": spec}),
            )
            .unwrap()
        };
        let check = |lease: &str| of_lock(&cache, &lock(lease).object.unwrap());
        let violations = check("NOT A NAME");
        cache.put(&lock("a"), false);
        assert_eq!(check("a"), []);
        assert_eq!(violations.len(), 1, "{violations:?}");
        assert_eq!(check("NOT A NAME"), violations);
        assert_eq!(check("NOT A NAME"), violations, "known");
        assert_eq!(check("a"), []);
    }

    #[test]
    fn a_boundary_is_validated_with_its_additional_fields() {
        let connection = json!({"secretKeyRef": {"name": "db", "key": "url"}});
        let spec = json!({"lockRef": {"name": "a"}, "type": "Postgres",
            "postgres": {"connection": connection, "transactions": {}}});
        let boundary: Extended<WriteBoundary> = serde_json::from_value(
            json!({"metadata": {"namespace": "n", "name": "b"}, "spec": spec}),
        )
        .unwrap();
        let check =
            |boundary: &Extended<WriteBoundary>| of_boundary(&Cache::default(), boundary, None);
        assert_eq!(check(&boundary), []);
        // An earlier operator does not know the field either.
        assert_eq!(check(&boundary.object.into())[0].path, "spec.postgres");
    }
}

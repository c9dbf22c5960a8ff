//! Caches schema validation results per spec, because validation costs more than all other computation in a
//! reconcile.

use fencedlock_core::api::{FencedLock, WriteBoundary};
use fencedlock_rules::{
    spec::schema::{self, FieldError},
    verdict::transactions,
};
use kube::Resource;
use serde::Serialize;
use serde_json::Value;

use super::cache::Cache;
use crate::objects::{
    fingerprint::fingerprint,
    key::{ObjectKey, key_of},
    summary::Summarise,
};

/// Returns all schema violations in a lock's spec.
pub(crate) fn of_lock(cache: &Cache<FencedLock>, lock: &FencedLock) -> Vec<FieldError> {
    errors(cache, &key_of(lock), &lock.spec)
}

/// Returns all schema violations in a boundary's spec, and the fields that its lock does not allow.
pub(crate) fn of_boundary(
    cache: &Cache<WriteBoundary>,
    boundary: &WriteBoundary,
    lock: Option<&FencedLock>,
) -> Vec<FieldError> {
    let mut errors = errors(cache, &key_of(boundary), &boundary.spec);
    errors.extend(lock.and_then(|lock| transactions::lock_error(&lock.spec, &boundary.spec)));
    errors
}

/// Validates a spec, unless the cache has the result for the same content.
fn errors<K>(cache: &Cache<K>, key: &ObjectKey, spec: &impl Serialize) -> Vec<FieldError>
where
    K: Summarise + Resource<DynamicType = ()>,
{
    let Ok(text) = serde_json::to_string(spec) else {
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

    let value: Value = serde_json::from_str(&text).unwrap_or_default();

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
    fn a_boundary_is_validated_with_all_its_fields() {
        let connection = json!({"secretKeyRef": {"name": "db", "key": "url"}});
        let spec = json!({"lockRef": {"name": "a"}, "type": "Postgres",
            "postgres": {"connection": connection, "transactions": {}}});
        let boundary: WriteBoundary = serde_json::from_value(
            json!({"metadata": {"namespace": "n", "name": "b"}, "spec": spec}),
        )
        .unwrap();
        let check = |boundary: &WriteBoundary| of_boundary(&Cache::default(), boundary, None);
        assert_eq!(check(&boundary), []);

        let mut without_transactions = boundary.clone();
        without_transactions
            .spec
            .postgres
            .as_mut()
            .unwrap()
            .transactions = None;
        assert_eq!(check(&without_transactions)[0].path, "spec.postgres");
    }
}

//! Lease expiry by the API server's clock.
//!
//! `spec.renewTime` comes from the owner's clock, so it proves nothing. The API server records the time of
//! each write in `metadata.managedFields`, and sends its current time in the `Date` header of each response.

use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::{ManagedFieldsEntry, ObjectMeta},
    jiff::{SignedDuration, Timestamp},
};

/// Allows for times that are truncated to seconds, and for clock skew between API servers.
const MARGIN: SignedDuration = SignedDuration::from_secs(5);

/// The time at which the Lease expires unless it is renewed. `None` if the API server recorded no renewal.
pub fn expires_at(metadata: &ObjectMeta, duration_seconds: i32) -> Option<Timestamp> {
    let entries = metadata.managed_fields.as_deref()?;
    let is_renewal = |entry: &&ManagedFieldsEntry| {
        entry
            .fields_v1
            .as_ref()
            .is_some_and(|fields| fields.0.pointer("/f:spec/f:renewTime").is_some())
    };
    entries.iter().find(is_renewal)?;

    // As in client-go, any change of the spec counts as a renewal. Labels and annotations do not.
    let writes = entries.iter().filter(|entry| {
        entry
            .fields_v1
            .as_ref()
            .is_some_and(|fields| fields.0.get("f:spec").is_some())
    });
    let times: Vec<_> = writes
        .map(|entry| Some(entry.time.as_ref()?.0))
        .collect::<Option<_>>()?;

    times
        .into_iter()
        .max()?
        .checked_add(SignedDuration::from_secs(duration_seconds.into()))
        .ok()
}

/// The time at which the Lease expired. `None` if it has not, or if that is uncertain.
pub fn expired_at(
    metadata: &ObjectMeta,
    duration_seconds: i32,
    server_now: Timestamp,
) -> Option<Timestamp> {
    expires_at(metadata, duration_seconds)
        .filter(|expiry| server_now.duration_since(*expiry) >= MARGIN)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn write(section: &str, field: &str, second: Option<i64>) -> Value {
        json!({"time": second.map(|second| at(second).to_string()), "fieldsV1": {section: {field: {}}}})
    }

    #[test]
    fn expires_only_after_the_last_recorded_renewal_plus_the_margin() {
        let renewal = write("f:spec", "f:renewTime", Some(100));
        for (case, entries, now, expected) in [
            ("expired", json!([renewal]), 120, Some(115)),
            ("within the margin", json!([renewal]), 119, None),
            ("clock set back", json!([renewal]), 0, None),
            (
                "later change of the spec",
                json!([renewal, write("f:spec", "f:holderIdentity", Some(110))]),
                120,
                None,
            ),
            (
                "later label",
                json!([renewal, write("f:metadata", "f:labels", Some(110))]),
                120,
                Some(115),
            ),
            (
                "undated renewal",
                json!([renewal, write("f:spec", "f:renewTime", None)]),
                999,
                None,
            ),
            (
                "no renewal",
                json!([write("f:spec", "f:holderIdentity", Some(100))]),
                999,
                None,
            ),
            ("no managed fields", Value::Null, 999, None),
        ] {
            let metadata = serde_json::from_value(json!({"managedFields": entries})).unwrap();
            assert_eq!(
                expired_at(&metadata, 15, at(now)),
                expected.map(at),
                "{case}"
            );
        }
    }
}

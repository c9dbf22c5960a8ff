//! Lease deserialization that tolerates out-of-range times. The API server accepts dates up to the end of the
//! year 9999, beyond the range of [`Timestamp`], and such a Lease must not block its next owner.

use k8s_openapi::{
    api::coordination::v1::{Lease, LeaseSpec},
    apimachinery::pkg::apis::meta::v1::ObjectMeta,
    jiff::Timestamp,
};
use kube::Resource;
use serde::{Deserialize, Deserializer, de::Error as _};
use serde_json::Value;

/// A Lease whose times are clamped to the largest representable timestamp.
#[derive(Clone, Debug, Resource)]
#[resource(inherit = "Lease")]
pub struct LenientLease {
    metadata: ObjectMeta,
    spec: Option<LeaseSpec>,
}

impl From<LenientLease> for Lease {
    fn from(LenientLease { metadata, spec }: LenientLease) -> Self {
        Self { metadata, spec }
    }
}

/// Parses a Lease timestamp, clamping it if it is too large. Returns `None` if it is invalid.
pub fn parse_lease_time(text: &str) -> Option<Timestamp> {
    text.parse().ok().or_else(|| {
        let year: u32 = text.split_once('-')?.0.parse().ok()?;
        // Clamp to a whole second: a fraction of the last second can be printed, but not parsed back.
        (year >= 9999).then(|| Timestamp::from_second(Timestamp::MAX.as_second()).ok())?
    })
}

impl<'de> Deserialize<'de> for LenientLease {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut object = Value::deserialize(deserializer)?;
        for field in ["/spec/acquireTime", "/spec/renewTime"] {
            if let Some(time) = object.pointer_mut(field)
                && let Some(timestamp) = time.as_str().and_then(parse_lease_time)
            {
                *time = timestamp.to_string().into();
            }
        }
        Lease::deserialize(object)
            .map(|Lease { metadata, spec }| Self { metadata, spec })
            .map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn parses_every_time_that_the_api_server_accepts() {
        let last = "9999-12-30T22:00:00Z";
        for (time, expected) in [
            ("0001-01-01T00:00:00.000001Z", "0001-01-01T00:00:00.000001Z"),
            ("0000-12-31T10:00:00.000000Z", "0000-12-31T10:00:00Z"),
            ("2026-12-01T00:00:00.123456Z", "2026-12-01T00:00:00.123456Z"),
            ("9999-12-30T21:59:59.000000Z", "9999-12-30T21:59:59Z"),
            ("9999-12-31T23:59:59.999999Z", last),
            ("10000-01-01T11:59:59.000000Z", last),
        ] {
            let lease: LenientLease = serde_json::from_value(
                json!({"spec": {"holderIdentity": "a", "renewTime": time, "acquireTime": time}}),
            )
            .unwrap();
            let spec = lease.spec.unwrap();
            assert_eq!(spec.renew_time.unwrap().0.to_string(), expected, "{time}");
            assert_eq!(
                parse_lease_time(&spec.acquire_time.unwrap().0.to_string()),
                parse_lease_time(time),
                "{time}: the same when it is read again"
            );
        }
        assert!(
            serde_json::from_value::<LenientLease>(json!({"spec": {"renewTime": "soon"}})).is_err()
        );
        assert!(
            serde_json::from_value::<LenientLease>(json!({"spec": {"renewTime": null}}))
                .unwrap()
                .spec
                .unwrap()
                .renew_time
                .is_none()
        );
    }
}

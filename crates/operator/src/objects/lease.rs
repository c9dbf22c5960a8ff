//! A partially parsed Lease for the watch. Renewals are the most common event, so only the fields that
//! distinguish terms and locks are parsed. A Lease with invalid timestamps is still delivered.

use fencedlock_catalog::findings::{catalogue, leases, suppress};
use fencedlock_core::{api::parse_lease_time, epoch::term::LeaseView};
use k8s_openapi::{
    api::coordination::v1::{Lease, LeaseSpec},
    apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta},
    jiff::Timestamp,
};
use kube::Resource;
use serde::Deserialize;
use serde_json::{Map, Value};

/// The fields of a watched Lease that the operator needs.
#[derive(Clone, Debug, Deserialize, Resource)]
#[resource(inherit = "Lease")]
#[serde(from = "WireLease")]
pub(crate) struct LeaseEvent {
    /// Name, namespace, uid and resourceVersion.
    metadata: ObjectMeta,
    /// The Lease's state, or `None` if a timestamp is invalid.
    pub(crate) view: Option<LeaseView>,
    /// Whether an application uses the Lease as a lock, with or without a FencedLock.
    pub(crate) is_lock: bool,
    /// The expiry of the Lease's `unclassified-lease` suppression, if it has one.
    pub(crate) suppressed_until: Option<Timestamp>,
}

#[derive(Deserialize)]
struct WireLease {
    metadata: WireMeta,
    #[serde(default)]
    spec: WireSpec,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct WireMeta {
    name: Option<String>,
    namespace: Option<String>,
    uid: Option<String>,
    resource_version: Option<String>,
    labels: Option<Map<String, Value>>,
    annotations: Option<Map<String, Value>>,
    owner_references: Option<Vec<WireOwner>>,
}

#[derive(Deserialize)]
struct WireOwner {
    kind: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct WireSpec {
    holder_identity: Option<String>,
    lease_duration_seconds: Option<i32>,
    lease_transitions: Option<i32>,
    acquire_time: Option<String>,
    renew_time: Option<String>,
}

impl From<WireLease> for LeaseEvent {
    fn from(WireLease { metadata, spec }: WireLease) -> Self {
        let WireMeta {
            name,
            namespace,
            uid,
            resource_version,
            labels,
            annotations,
            owner_references,
        } = metadata;

        let owner = owner_references
            .as_ref()
            .and_then(|owners| owners.first())
            .and_then(|owner| owner.kind.as_deref());
        let labels = labels
            .iter()
            .flat_map(|labels| labels.keys())
            .map(String::as_str);
        let is_lock = leases::is_lock(namespace.as_deref().unwrap_or_default(), labels, owner);

        let (suppressions, _) = suppress::read(annotations.as_ref());
        let suppressed_until = suppressions
            .iter()
            .filter(|s| *s.rule == catalogue::UNCLASSIFIED_LEASE)
            .map(|s| s.until)
            .max();

        let metadata = ObjectMeta {
            name,
            namespace,
            uid,
            resource_version,
            ..ObjectMeta::default()
        };
        let view = parse_spec(spec).map(|spec| {
            LeaseView::from(Lease {
                metadata: metadata.clone(),
                spec: Some(spec),
            })
        });

        Self {
            metadata,
            view,
            is_lock,
            suppressed_until,
        }
    }
}

/// Converts the spec. Returns `None` if a timestamp is invalid.
fn parse_spec(spec: WireSpec) -> Option<LeaseSpec> {
    let time = |text: Option<String>| {
        text.map_or(Some(None), |text| {
            parse_lease_time(&text).map(MicroTime).map(Some)
        })
    };

    Some(LeaseSpec {
        holder_identity: spec.holder_identity,
        lease_duration_seconds: spec.lease_duration_seconds,
        lease_transitions: spec.lease_transitions,
        acquire_time: time(spec.acquire_time)?,
        renew_time: time(spec.renew_time)?,
        ..LeaseSpec::default()
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn object(spec: &Value) -> Value {
        let fields = json!([{"manager": "x", "operation": "Update", "fieldsV1": {"f:spec": {}}}]);
        json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "spec": spec, "metadata": {
            "name": "a", "namespace": "n", "uid": "u", "resourceVersion": "7", "managedFields": fields}})
    }

    /// `LeaseEvent` and `Lease` must yield the same `LeaseView`.
    #[test]
    fn partial_parse_matches_the_full_lease() {
        for spec in [
            json!({}),
            json!({"holderIdentity": ""}),
            json!({"holderIdentity": "x", "leaseTransitions": 3, "leaseDurationSeconds": 15, "preferredHolder": "y", "strategy": "s",
                "acquireTime": "2026-05-04T03:02:01.123456Z", "renewTime": "2026-05-04T03:02:02.000000Z"}),
            json!({"holderIdentity": "x\n", "acquireTime": null, "renewTime": "2026-05-04T03:02:02+02:00"}),
        ] {
            let full: Lease = serde_json::from_value(object(&spec)).unwrap();
            let partial: LeaseEvent = serde_json::from_value(object(&spec)).unwrap();
            assert_eq!(
                (
                    partial.metadata.name.as_deref(),
                    partial.metadata.namespace.as_deref()
                ),
                (Some("a"), Some("n"))
            );
            assert_eq!(partial.view, Some(LeaseView::from(full)));
        }
        let bare: LeaseEvent = serde_json::from_value(json!({"metadata": {"name": "a"}})).unwrap();
        assert_eq!(bare.view.unwrap().holder, Ok(None));
    }

    #[test]
    fn lock_use_and_suppression_are_read_from_metadata() {
        let parse = |namespace: &str, metadata: Value| -> LeaseEvent {
            let mut object = object(&json!({}));
            object["metadata"]
                .as_object_mut()
                .unwrap()
                .extend(metadata.as_object().unwrap().clone());
            object["metadata"]["namespace"] = namespace.into();
            serde_json::from_value(object).unwrap()
        };
        assert!(parse("n", json!({})).is_lock);
        assert!(
            parse(
                "n",
                json!({"labels": {"app": "x"}, "ownerReferences": [{"kind": "Deployment", "name": "x"}]})
            )
            .is_lock
        );
        assert!(!parse("kube-node-lease", json!({})).is_lock);
        assert!(
            !parse(
                "n",
                json!({"labels": {"apiserver.kubernetes.io/identity": "kube-apiserver"}})
            )
            .is_lock
        );
        assert!(
            !parse(
                "n",
                json!({"labels": {fencedlock_core::api::OPERATOR_ELECTION_LABEL: "true"}})
            )
            .is_lock
        );
        assert!(
            !parse(
                "n",
                json!({"ownerReferences": [{"kind": "Node", "name": "a"}]})
            )
            .is_lock
        );
        let suppressed = |name: &str| {
            parse(
                "n",
                json!({"annotations": {name: "until 2027-03-31: leaves in spring"}}),
            )
            .suppressed_until
        };
        assert_eq!(
            suppressed("fencedlock.dev/suppress.unclassified-lease")
                .unwrap()
                .to_string(),
            "2027-04-01T00:00:00Z"
        );
        assert_eq!(suppressed("fencedlock.dev/suppress.shared-lease"), None);
    }

    #[test]
    fn a_lease_with_an_unreadable_time_is_delivered() {
        let partial: LeaseEvent = serde_json::from_value(object(
            &json!({"holderIdentity": "x", "acquireTime": "soon"}),
        ))
        .unwrap();
        assert_eq!(
            (partial.metadata.name.as_deref(), partial.view),
            (Some("a"), None)
        );
    }
}

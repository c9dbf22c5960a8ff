//! Identifies the Leases that serve as locks, and the applications that they belong to.

use fencedlock_core::{api::OPERATOR_ELECTION_LABEL, util::text::shorten};
use k8s_openapi::jiff::{Timestamp, civil, tz};
use serde_json::{Map, Value};

use super::{AuditFinding, catalogue};
use crate::systems::catalog;

/// What a Lease that an application uses as a lock tells about its use.
#[derive(Clone, Debug)]
pub struct LeaseUse {
    pub holder: String,
    /// `spec.leaseTransitions`.
    pub transitions: i64,
    created: Option<Timestamp>,
    /// The owning object, if known, such as `Deployment web`.
    pub owner: Option<String>,
}

/// The namespace of the kubelets' heartbeat Leases, which the operator's watches exclude.
pub const NODE_LEASES: &str = "kube-node-lease";
/// The label on the API servers' identity Leases.
const IDENTITY_LABEL: &str = "apiserver.kubernetes.io/identity";

/// Whether a Lease is an application's lock, as opposed to a node heartbeat, an API server identity or this
/// operator's own election.
pub fn is_lock<'a>(
    namespace: &str,
    labels: impl IntoIterator<Item = &'a str>,
    owner_kind: Option<&str>,
) -> bool {
    let is_infrastructure = labels
        .into_iter()
        .any(|label| label == IDENTITY_LABEL || label == OPERATOR_ELECTION_LABEL);
    !is_infrastructure && namespace != NODE_LEASES && owner_kind != Some("Node")
}

/// The pod name in a holder identity, assuming client-go's `pod_suffix` convention.
pub fn pod_name(holder: &str) -> &str {
    holder.split('_').next().unwrap_or_default()
}

impl LeaseUse {
    /// Parses a Lease. Returns `None` if it is not an application's lock.
    pub fn read(value: &Value, namespace: &str) -> Option<Self> {
        let text = |pointer: &str| value.pointer(pointer).and_then(Value::as_str);
        let labels = value["metadata"]["labels"]
            .as_object()
            .into_iter()
            .flat_map(Map::keys);

        let owner_kind = text("/metadata/ownerReferences/0/kind");
        let owner = owner_kind.zip(text("/metadata/ownerReferences/0/name"));
        is_lock(namespace, labels.map(String::as_str), owner_kind).then(|| Self {
            holder: text("/spec/holderIdentity").unwrap_or_default().to_owned(),
            transitions: value
                .pointer("/spec/leaseTransitions")
                .and_then(Value::as_i64)
                .unwrap_or_default(),
            created: text("/metadata/creationTimestamp").and_then(|time| time.parse().ok()),
            owner: owner.map(|(kind, name)| format!("{kind} {name}")),
        })
    }

    /// Describes the owner, owning object, creation date and transitions of the Lease with this name.
    pub fn describe(&self, name: &str) -> String {
        let holder = if self.holder.is_empty() {
            "has no owner".to_owned()
        } else {
            format!("is held by {:?}", shorten(&self.holder, 80))
        };

        let owner = self
            .owner
            .as_deref()
            .or_else(|| catalog().application_for_lease(name));
        let owner = owner.map_or_default(|owner| format!(" ({owner})"));

        let since = self
            .created
            .map_or_default(|since| format!(", was created on {}", utc_date(since)));

        let transitions = format!(
            ", changed owner {} {}",
            self.transitions,
            if self.transitions == 1 {
                "time"
            } else {
                "times"
            }
        );

        format!("{holder}{owner}{since}{transitions}")
    }
}

/// The finding for a Lease without a FencedLock, from its [description](LeaseUse::describe).
pub fn unclassified(description: &str) -> AuditFinding {
    let message = format!(
        "{description}, and has no FencedLock: declare it (--scaffold generates the manifest) and choose its \
         class"
    );
    catalogue::UNCLASSIFIED_LEASE.finds("", message)
}

fn utc_date(time: Timestamp) -> civil::Date {
    time.to_zoned(tz::TimeZone::UTC).date()
}

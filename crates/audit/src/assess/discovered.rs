//! Reads a FencedLock without a class, which the operator keeps for an undeclared lock.

use fencedlock_catalog::findings::object::{ObjectId, SourceLocation};
use fencedlock_core::api::{FencedLockStatus, Problem};
use serde::Deserialize;
use serde_json::Value;

use super::read::{is_unclassified, object_id};

/// The operator's entry for an undeclared lock.
#[derive(Clone, Debug)]
pub struct DiscoveredLock {
    /// The FencedLock's kind, namespace and name.
    pub id: ObjectId,
    /// The cluster that it was read from.
    pub place: SourceLocation,
    /// The Lease or the workload that shows the lock, as `KIND/NAME`.
    pub shown_by: String,
    /// The workload that uses the lock, as `KIND/NAME`.
    pub workload: Option<String>,
    /// The value of the label that names the lock's team.
    pub team: Option<String>,
    /// The evidence for the lock, and how to classify it.
    pub problems: Vec<Problem>,
}

impl DiscoveredLock {
    /// Reads a stored object. Returns `None` unless it is such an entry.
    pub(crate) fn read(object: &Value, place: &SourceLocation, team_label: &str) -> Option<Self> {
        if !is_unclassified(object) {
            return None;
        }

        let status = FencedLockStatus::deserialize(&object["status"]).unwrap_or_default();
        Some(Self {
            id: ObjectId {
                kind: "FencedLock".into(),
                ..object_id(object, &"".into())
            },
            place: place.clone(),
            shown_by: object["spec"]["discovered"].as_str()?.to_owned(),
            workload: status.workload,
            team: object["metadata"]["labels"][team_label]
                .as_str()
                .map(str::to_owned),
            problems: status.problems,
        })
    }
}

//! The Leases in manifests or in a cluster that applications use as locks.

use fencedlock_catalog::findings::{
    AuditFinding,
    leases::{self, LeaseUse},
    object::{ObjectId, SourceLocation, annotations},
    suppress::{self, Suppression},
};
use serde_json::Value;

use super::detected_lock::{DetectedLock, LockMechanism};
use crate::labels::Labels;

/// A Lease that an application uses as a lock.
#[derive(Clone, Debug)]
pub struct LeaseSummary {
    id: ObjectId,
    pub(crate) place: SourceLocation,
    pub(super) usage: LeaseUse,
    /// The owning object, if known, such as `Deployment web`.
    pub owner: Option<String>,
    pub(super) labels: Labels,
    suppressions: Vec<Suppression>,
    /// Findings for invalid suppression annotations.
    pub(crate) suppression_errors: Vec<AuditFinding>,
}

/// Parses a Lease. Returns `None` if it is not an application's lock.
pub fn lease(value: &Value, id: &ObjectId, place: &SourceLocation) -> Option<LeaseSummary> {
    let mut usage = LeaseUse::read(value, &id.namespace)?;
    let (suppressions, suppression_errors) = suppress::read(annotations(value));
    let owner = usage.owner.take();
    Some(LeaseSummary {
        id: id.clone(),
        place: place.clone(),
        usage,
        owner,
        labels: Labels::of(value),
        suppressions,
        suppression_errors,
    })
}

impl LeaseSummary {
    /// Returns the Lease's kind, namespace and name.
    pub const fn id(&self) -> &ObjectId {
        &self.id
    }

    /// Returns the pod name in the holder identity.
    pub fn pod(&self) -> &str {
        leases::pod_name(&self.usage.holder)
    }

    /// Converts the Lease into a detected lock.
    pub fn found(mut self) -> DetectedLock {
        self.usage.owner = self.owner;
        let form = LockMechanism::Lease {
            seen: self.usage.describe(&self.id.name),
        };
        DetectedLock {
            object: self.id,
            place: self.place,
            form,
            suppressions: self.suppressions,
            may_be_off: false,
            database: None,
            transitions: u64::try_from(self.usage.transitions).ok(),
            labels: self.labels,
        }
    }
}

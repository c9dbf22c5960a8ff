//! The fields of a FencedLock and a WriteBoundary that a worker reads. Start with [`LockView`].
//!
//! Workers outlive upgrades of the operator, so these types accept any other field, and any value of an enum. Add
//! only what a worker needs, and wrap each enum in [`OpenEnum`].

use fencedlock_core::{
    api::{
        BoundaryStatus, BoundaryType, FencedLock, GuardMode, LockClass, LockRef, OwnerGrant,
        Verdict, WriteBoundary,
    },
    epoch::{
        Epoch,
        recorded::GrantState,
        term::{LeaseView, Term},
    },
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, ObjectMeta};
use kube::Resource;
use serde::{Deserialize, de::IgnoredAny};

use self::OpenEnum::{Known, Unknown};

/// The value of an enum that a later version may extend.
///
/// # Warning
/// Test for the value that permits something, so that an unknown value permits nothing.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
pub enum OpenEnum<T> {
    /// A value of this version.
    Known(T),
    /// Any other value.
    Unknown(String),
}

/// A FencedLock, as a worker reads it.
#[derive(Clone, Debug, Deserialize, Resource)]
#[resource(inherit = "FencedLock")]
pub struct LockView {
    metadata: ObjectMeta,
    /// The declaration.
    pub spec: LockSpecView,
    /// Absent until the operator has seen the lock.
    status: Option<StatusView>,
}

impl LockView {
    /// The name of the lock's Lease. `None` if it has another coordinator.
    pub fn lease_name(&self) -> Option<&str> {
        Some(&self.spec.coordinator.lease.as_ref()?.name)
    }

    /// The boundaries that the status lists.
    pub fn boundaries(&self) -> &[BoundaryEntry] {
        self.status().map_or(&[], |status| &status.boundaries)
    }

    pub(super) const fn status(&self) -> Option<&StatusView> {
        self.status.as_ref()
    }
}

/// The spec of a [`LockView`].
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LockSpecView {
    /// The consequence of two concurrent owners. `None` if the operator has only discovered the lock.
    pub class: Option<OpenEnum<LockClass>>,
    /// The names of the boundaries that must refuse a former owner.
    #[serde(default)]
    pub write_boundaries: Vec<String>,
    coordinator: CoordinatorView,
}

#[derive(Clone, Debug, Deserialize)]
struct CoordinatorView {
    lease: Option<LeaseName>,
}

#[derive(Clone, Debug, Deserialize)]
struct LeaseName {
    name: String,
}

/// The status of a [`LockView`].
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct StatusView {
    pub(super) epoch: Option<Epoch>,
    pub(super) grant: Option<RecordView>,
    pub(super) revoked: Option<RecordView>,
    pub(super) owner: Option<OwnerView>,
    pub(super) verdict: Option<OpenEnum<Verdict>>,
    pub(super) conditions: Vec<Condition>,
    boundaries: Vec<BoundaryEntry>,
}

/// A grant or a revocation.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct RecordView {
    pub(super) epoch: Epoch,
    pub(super) state: OpenEnum<GrantState>,
    holder: String,
    term: Term,
}

impl RecordView {
    /// Whether this record is about the acquisition in which the worker wrote `held`.
    pub(super) fn is_for(&self, held: &LeaseView) -> bool {
        self.term.matches_written_lease(&self.holder, held)
    }
}

/// `status.owner`, which only explains a wait.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct OwnerView {
    pub(super) holder: Option<String>,
    pub(super) grant: OpenEnum<OwnerGrant>,
}

/// An entry of a lock's `status.boundaries`.
#[derive(Clone, Debug, Deserialize)]
pub struct BoundaryEntry {
    /// The WriteBoundary's name.
    pub name: String,
    /// The epoch that the boundary is known to accept.
    pub fence: Option<Epoch>,
    #[serde(rename = "type")]
    type_: Option<OpenEnum<BoundaryType>>,
    mode: Option<OpenEnum<GuardMode>>,
}

impl BoundaryEntry {
    /// The boundary's type. `None` if the boundary does not exist, or this version does not know its type.
    pub const fn known_type(&self) -> Option<BoundaryType> {
        match self.type_ {
            Some(Known(type_)) => Some(type_),
            Some(Unknown(_)) | None => None,
        }
    }

    /// Whether the boundary has a guard in mode Observe.
    pub fn observes(&self) -> bool {
        self.mode == Some(Known(GuardMode::Observe))
    }

    /// Whether the boundary has a guard in mode Enforce, or in an unknown mode.
    pub fn may_enforce(&self) -> bool {
        self.mode.is_some() && !self.observes()
    }
}

impl From<&BoundaryStatus> for BoundaryEntry {
    fn from(status: &BoundaryStatus) -> Self {
        Self {
            name: status.name.clone(),
            fence: status.fence,
            type_: status.type_.map(Known),
            mode: status.mode.map(Known),
        }
    }
}

/// A WriteBoundary, as a worker reads it.
#[derive(Clone, Debug, Deserialize, Resource)]
#[resource(inherit = "WriteBoundary")]
pub struct BoundaryView {
    metadata: ObjectMeta,
    spec: BoundarySpecView,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct BoundarySpecView {
    lock_ref: LockRef,
    #[serde(rename = "type")]
    type_: OpenEnum<BoundaryType>,
    mode: Option<OpenEnum<GuardMode>>,
    #[serde(default)]
    postgres: PostgresView,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct PostgresView {
    conditional_update: Option<IgnoredAny>,
}

impl BoundaryView {
    /// The name of the boundary's lock.
    pub fn lock_name(&self) -> &str {
        &self.spec.lock_ref.name
    }

    /// Whether the spec asks for a guard in mode Observe. The default mode of an unknown type is unknown too.
    pub fn observes(&self) -> bool {
        let has_observing_mode = match &self.spec.mode {
            Some(mode) => *mode == Known(GuardMode::Observe),
            None => matches!(self.spec.type_, Known(_)),
        };
        has_observing_mode && self.may_refuse() && self.spec.postgres.conditional_update.is_none()
    }

    /// Whether the boundary may refuse a write without a claim.
    pub fn may_enforce(&self) -> bool {
        self.may_refuse() && !self.observes()
    }

    fn may_refuse(&self) -> bool {
        match self.spec.type_ {
            Known(type_) => type_.kind().can_refuse,
            Unknown(_) => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn boundary(mut spec: Value) -> Value {
        spec["lockRef"] = json!({"name": "a"});
        json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary", "metadata": {}, "spec": spec})
    }

    #[test]
    fn a_boundary_observes_exactly_if_the_operator_takes_it_to() {
        let conditional = json!({"conditionalUpdate": {"statement": "update t set e = $1", "fenceColumn": "e",
            "parameters": {"key": 2, "payload": 3, "epoch": 1}}});
        let mut specs = vec![json!({"type": "Postgres", "postgres": conditional})];
        for type_ in BoundaryType::ALL {
            let modes = [None, Some(GuardMode::Observe), Some(GuardMode::Enforce)];
            specs.extend(modes.map(|mode| json!({"type": type_, "mode": mode})));
        }

        for object in specs.into_iter().map(boundary) {
            let view = BoundaryView::deserialize(&object).unwrap();
            let spec = WriteBoundary::deserialize(&object).unwrap().spec;

            let enforces = spec.type_.kind().can_refuse && !spec.observes();
            assert_eq!(
                (view.observes(), view.may_enforce()),
                (spec.observes(), enforces),
                "{object}"
            );
        }
    }

    #[test]
    fn a_boundary_of_an_unknown_type_or_mode_may_enforce() {
        for (spec, may_enforce) in [
            (json!({"type": "Future"}), true),
            (json!({"type": "Future", "mode": "Enforce"}), true),
            (json!({"type": "Future", "mode": "Observe"}), false),
            (json!({"type": "Redis", "mode": "Future"}), true),
        ] {
            let view = BoundaryView::deserialize(boundary(spec.clone())).unwrap();

            assert_eq!(
                (view.may_enforce(), view.observes()),
                (may_enforce, !may_enforce),
                "{spec}"
            );
        }
    }

    #[test]
    fn a_guard_in_an_unknown_mode_may_enforce() {
        for (mode, may_enforce) in [
            (None, false),
            (Some("Observe"), false),
            (Some("Enforce"), true),
            (Some("Future"), true),
        ] {
            let entry = BoundaryEntry::deserialize(json!({"name": "b", "mode": mode})).unwrap();

            assert_eq!(entry.may_enforce(), may_enforce, "{mode:?}");
        }
    }
}

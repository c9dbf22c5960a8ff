//! The fence on a guarded object: the labels and annotations that the chart's policies compare
//! (`charts/fencedlock/files/guard.yaml`). No I/O.

use std::collections::BTreeMap;

use fencedlock_core::{
    api::{ClaimKind, GuardMode, KubernetesBoundary, RequestExemption},
    epoch::{Epoch, Holder},
};
use fencedlock_store::{Fence, StoreError};
use kube::api::ObjectMeta;
use serde_json::{Map, Value, json};

/// The prefix of fencedlock's labels and annotations.
pub(super) const PREFIX: &str = "fencedlock.dev/";
/// The label by which the policies select guarded objects.
pub(super) const BOUNDARY: &str = "fencedlock.dev/boundary";
const MODE: &str = "fencedlock.dev/mode";
const CLAIM_KIND: &str = "fencedlock.dev/claim-kind";
const EPOCH: &str = "fencedlock.dev/epoch";
const HOLDER: &str = "fencedlock.dev/holder";
const HOLDER_UID: &str = "fencedlock.dev/holder-uid";
const EXEMPT: &str = "fencedlock.dev/exempt";
const STATUS_WRITERS: &str = "fencedlock.dev/status-writers";
/// Replaces epoch and holder on an object from a backup (docs/recover.md).
const RESTORED: &str = "fencedlock.dev/restored";
/// The annotation that a worker sets with `claim: Annotation`.
pub(super) const CLAIM: &str = "fencedlock.dev/claim";

/// The longest name of a boundary that a label can carry, in bytes.
pub(super) const MAX_NAME: usize = 63;

/// All fencedlock labels and annotations on a guarded object, except the worker's claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Stamp {
    labels: [(&'static str, String); 3],
    annotations: [(&'static str, String); 5],
}

/// The fence that an object carries.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ObjectFence {
    pub epoch: Epoch,
    /// The holder identity; empty if there is none.
    pub holder: String,
    pub uid: String,
}

/// Mode and kind of claim, as the policies compare them.
pub(super) const fn label_values(
    mode: GuardMode,
    claim: ClaimKind,
) -> (&'static str, &'static str) {
    let mode = match mode {
        GuardMode::Observe => "Observe",
        GuardMode::Enforce => "Enforce",
    };
    let claim = match claim {
        ClaimKind::PodIdentity => "PodIdentity",
        ClaimKind::Annotation => "Annotation",
    };
    (mode, claim)
}

impl Stamp {
    /// Creates the stamp for an owner. An empty holder admits no owner.
    pub(super) fn new(
        boundary: &str,
        mode: GuardMode,
        spec: &KubernetesBoundary,
        owner: &ObjectFence,
        defaults: &ExemptUsers,
    ) -> Self {
        let (mode, claim) = label_values(mode, spec.claim);
        let uid = if spec.claim == ClaimKind::PodIdentity {
            owner.uid.clone()
        } else {
            String::new()
        };

        Self {
            labels: [
                (BOUNDARY, boundary.to_owned()),
                (MODE, mode.to_owned()),
                (CLAIM_KIND, claim.to_owned()),
            ],
            annotations: [
                (EPOCH, owner.epoch.to_string()),
                (HOLDER, owner.holder.clone()),
                (HOLDER_UID, uid),
                (
                    EXEMPT,
                    sorted_user_list(&spec.exemptions, &defaults.object_writers),
                ),
                (
                    STATUS_WRITERS,
                    sorted_user_list(&spec.status_writers, &defaults.status),
                ),
            ],
        }
    }

    /// Whether an object has this stamp, and no other fencedlock metadata except a claim.
    pub(super) fn is_applied(&self, object: &ObjectMeta) -> bool {
        self.differences(object).is_empty()
    }

    /// Describes the fencedlock labels and annotations that differ from the stamp.
    pub(super) fn differences(&self, object: &ObjectMeta) -> Vec<String> {
        [
            section_differences(&self.labels, object.labels.as_ref()),
            section_differences(&self.annotations, object.annotations.as_ref()),
        ]
        .concat()
    }

    /// Applies the stamp to an object that will be created or replaced.
    pub(super) fn apply(&self, object: &mut ObjectMeta) {
        let owned = |pairs: &[(&'static str, String)]| {
            pairs
                .iter()
                .map(|(key, value)| ((*key).to_owned(), value.clone()))
                .collect::<Vec<_>>()
        };

        object
            .labels
            .get_or_insert_default()
            .extend(owned(&self.labels));
        let annotations = object.annotations.get_or_insert_default();
        annotations.remove(RESTORED);
        annotations.extend(owned(&self.annotations));
    }

    /// The merge patch that stamps the object as it was read, and removes other fencedlock metadata. A claim
    /// is kept unless the fence moves.
    pub(super) fn patch(&self, object: &ObjectMeta) -> Value {
        let moves = annotation(object, EPOCH) != Some(self.annotations[0].1.as_str());
        let labels = section_patch(&self.labels, object.labels.as_ref(), moves);
        let annotations = section_patch(&self.annotations, object.annotations.as_ref(), moves);

        let mut metadata = json!({"labels": labels, "annotations": annotations});
        if let Some(version) = &object.resource_version {
            metadata["resourceVersion"] = Value::from(version.as_str());
        }
        json!({ "metadata": metadata })
    }
}

/// The declared and the default exempt users, one per line, sorted and without duplicates.
fn sorted_user_list(listed: &[RequestExemption], defaults: &[String]) -> String {
    let mut users: Vec<_> = listed
        .iter()
        .map(|exemption| exemption.user.as_str())
        .chain(defaults.iter().map(String::as_str))
        .collect();
    users.sort_unstable();
    users.dedup();
    users.join("\n")
}

/// Describes how an object's fencedlock labels, or its annotations, differ from the desired ones. Ignores the claim.
fn section_differences(
    desired: &[(&'static str, String)],
    actual: Option<&BTreeMap<String, String>>,
) -> Vec<String> {
    let managed = actual
        .into_iter()
        .flatten()
        .filter(|(key, _)| key.starts_with(PREFIX) && *key != CLAIM);
    let mut actual: BTreeMap<&str, &str> = managed
        .map(|(key, value)| (key.as_str(), value.as_str()))
        .collect();

    let mut differences = Vec::new();
    for (key, desired) in desired {
        let found = actual.remove(key);
        if found != Some(desired.as_str()) {
            differences.push(found.map_or_else(
                || format!("{key} is missing"),
                |found| format!("{key} is {found:?}"),
            ));
        }
    }

    differences.extend(
        actual
            .into_iter()
            .map(|(key, value)| format!("{key} is {value:?}")),
    );
    differences
}

/// The merge patch for an object's labels, or for its annotations. It removes the claim only if the fence `moves`.
fn section_patch(
    desired: &[(&'static str, String)],
    actual: Option<&BTreeMap<String, String>>,
    moves: bool,
) -> Map<String, Value> {
    let stays = |key: &str| key == CLAIM && !moves;
    let old = actual
        .into_iter()
        .flatten()
        .filter(|(key, _)| key.starts_with(PREFIX) && !stays(key));
    let mut values: Map<String, Value> = old.map(|(key, _)| (key.clone(), Value::Null)).collect();

    values.extend(
        desired
            .iter()
            .map(|(key, value)| ((*key).to_owned(), Value::from(value.as_str()))),
    );
    values
}

/// The merge patch that removes all fencedlock labels and annotations.
pub(super) fn removal_patch(object: &ObjectMeta) -> Value {
    let labels = section_removal(object.labels.as_ref());
    let annotations = section_removal(object.annotations.as_ref());
    let version = &object.resource_version;
    json!({"metadata": {"labels": labels, "annotations": annotations, "resourceVersion": version}})
}

/// The merge patch that removes fencedlock's entries from an object's labels, or from its annotations.
fn section_removal(actual: Option<&BTreeMap<String, String>>) -> Map<String, Value> {
    let managed = actual
        .into_iter()
        .flatten()
        .filter(|(key, _)| key.starts_with(PREFIX));
    managed.map(|(key, _)| (key.clone(), Value::Null)).collect()
}

/// The default exemptions present on an object. Earlier versions wrote only some of them.
pub(super) fn exemptions_on(object: &ObjectMeta, defaults: &ExemptUsers) -> ExemptUsers {
    defaults.listed_in(
        annotation(object, EXEMPT).unwrap_or_default(),
        annotation(object, STATUS_WRITERS).unwrap_or_default(),
    )
}

fn annotation<'a>(object: &'a ObjectMeta, key: &str) -> Option<&'a str> {
    object.annotations.as_ref()?.get(key).map(String::as_str)
}

/// The boundary named in an object's label.
pub(super) fn boundary_of(object: &ObjectMeta) -> Option<&str> {
    object.labels.as_ref()?.get(BOUNDARY).map(String::as_str)
}

/// Whether an object carries a fence. A restored object has the labels, but no fence until the next
/// activation.
pub(super) fn is_stamped(object: &ObjectMeta) -> bool {
    let is_restored = annotation(object, RESTORED).is_some() && annotation(object, EPOCH).is_none();
    boundary_of(object).is_some() && !is_restored
}

/// Whether an object has no boundary label or is guarded in mode Enforce.
pub(super) fn is_enforced(object: &ObjectMeta) -> bool {
    boundary_of(object).is_none()
        || object
            .labels
            .as_ref()
            .is_some_and(|labels| labels.get(MODE).is_some_and(|mode| mode == "Enforce"))
}

/// Why an object has no readable fence of a boundary.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum UnreadableFence {
    #[error(
        "object {object:?} is fenced by write boundary {boundary:?}, and an object belongs to one lock: remove it \
         from one of the two boundaries"
    )]
    OtherBoundary { object: String, boundary: String },
    /// A write has bypassed the guard.
    #[error(
        "object {object:?} carries {epoch:?}, which is not an epoch: remove its labels and annotations under {PREFIX}"
    )]
    InvalidEpoch { object: String, epoch: String },
}

impl From<UnreadableFence> for StoreError {
    fn from(error: UnreadableFence) -> Self {
        Self::refused(error.to_string())
    }
}

/// The fence on an object of this boundary; `None` when it carries none.
pub(crate) fn read(
    object: &ObjectMeta,
    boundary: &str,
) -> Result<Option<ObjectFence>, UnreadableFence> {
    let name = object.name.as_deref().unwrap_or_default();

    let Some(labelled) = boundary_of(object) else {
        return Ok(None);
    };
    if labelled != boundary {
        return Err(UnreadableFence::OtherBoundary {
            object: name.to_owned(),
            boundary: labelled.to_owned(),
        });
    }

    if !is_stamped(object) {
        return Ok(None);
    }

    let epoch = annotation(object, EPOCH).unwrap_or_default();
    // An activation writes only the canonical form of a number.
    let number = epoch
        .parse::<u64>()
        .ok()
        .filter(|number| number.to_string() == epoch)
        .and_then(|number| Epoch::new(number).ok());
    let number = number.ok_or_else(|| UnreadableFence::InvalidEpoch {
        object: name.to_owned(),
        epoch: epoch.to_owned(),
    })?;

    let text = |key| annotation(object, key).unwrap_or_default().to_owned();
    Ok(Some(ObjectFence {
        epoch: number,
        holder: text(HOLDER),
        uid: text(HOLDER_UID),
    }))
}

/// Why an object was not stamped.
pub(super) enum StampError {
    /// The object's fence supersedes the owner.
    Ahead(ObjectFence),
    /// Reading or writing the fence failed.
    Failed(StoreError),
}

impl From<UnreadableFence> for StampError {
    fn from(error: UnreadableFence) -> Self {
        Self::Failed(error.into())
    }
}

/// Converts an object's fence to the backend-independent type.
pub(super) fn fence(stored: &ObjectFence) -> Fence {
    Fence {
        epoch: stored.epoch,
        holder: Holder::new(&stored.holder).ok(),
    }
}

/// Whether a fence supersedes an owner: it has a later epoch, or the same epoch with another owner.
pub(super) fn is_ahead(stored: &ObjectFence, owner: &ObjectFence) -> bool {
    stored.epoch > owner.epoch || (stored.epoch == owner.epoch && stored != owner)
}

/// The user names of exempt clients.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ExemptUsers {
    /// Users that may change or delete the whole object.
    pub(super) object_writers: Vec<String>,
    /// Users that may change its status.
    pub(super) status: Vec<String>,
}

impl ExemptUsers {
    /// The subset of users that appear in the given newline-separated lists.
    pub(super) fn listed_in(&self, object_writers: &str, status: &str) -> Self {
        let known = |users: &[String], list: &str| {
            users
                .iter()
                .filter(|user| list.split('\n').any(|known| known == *user))
                .cloned()
                .collect()
        };
        Self {
            object_writers: known(&self.object_writers, object_writers),
            status: known(&self.status, status),
        }
    }
}

/// The name of the ConfigMap that records the fences of named targets.
pub(super) const RECORD_NAME: &str = "fencedlock-fences";
/// The namespace label that enables the fence record.
pub(super) const RECORD_LABEL: &str = "fencedlock.dev/named";

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(claim: &str) -> KubernetesBoundary {
        serde_json::from_value(json!({"claim": claim,
            "targets": [{"resource": "configmaps", "names": ["web"]}],
            "exemptions": [{"user": "helm", "reason": "r"}],
            "statusWriters": [{"user": "s", "reason": "r"}]}))
        .unwrap()
    }

    fn exempt(object_writers: &[&str]) -> ExemptUsers {
        ExemptUsers {
            object_writers: object_writers.iter().map(ToString::to_string).collect(),
            status: vec!["system:apiserver".to_owned()],
        }
    }

    fn owner(epoch: u64) -> ObjectFence {
        ObjectFence {
            epoch: Epoch::new(epoch).unwrap(),
            holder: "a".into(),
            uid: "u".into(),
        }
    }

    /// Applies a merge patch as the API server does.
    fn merged(object: &ObjectMeta, patch: &Value) -> ObjectMeta {
        let mut value = serde_json::to_value(object).unwrap();
        for section in ["labels", "annotations"] {
            for (key, new) in patch["metadata"][section].as_object().unwrap() {
                if new.is_null() {
                    value[section].as_object_mut().map(|map| map.remove(key));
                } else {
                    value[section][key] = new.clone();
                }
            }
        }
        serde_json::from_value(value).unwrap()
    }

    #[test]
    fn stamp_round_trips_and_preserves_other_metadata() {
        let stamp = Stamp::new(
            "db",
            GuardMode::Enforce,
            &spec("PodIdentity"),
            &owner(7),
            &exempt(&["deployer", "helm"]),
        );
        let object: ObjectMeta =
            serde_json::from_value(json!({"name": "web", "resourceVersion": "5", "labels": {"app": "web"},
            "annotations": {"fencedlock.dev/forged": "1", "fencedlock.dev/claim": "6.1.z", "note": "x"}}))
            .unwrap();
        assert!(!stamp.is_applied(&object) && read(&object, "db") == Ok(None));
        let patch = stamp.patch(&object);
        assert_eq!(patch["metadata"]["resourceVersion"], "5");
        let stamped = merged(&object, &patch);
        assert!(stamp.is_applied(&stamped));
        assert_eq!(read(&stamped, "db"), Ok(Some(owner(7))));
        assert!(
            read(&stamped, "other")
                .unwrap_err()
                .to_string()
                .contains("fenced by write boundary \"db\"")
        );
        let annotations = stamped.annotations.as_ref().unwrap();
        assert_eq!(
            (annotations["note"].as_str(), annotations[EXEMPT].as_str()),
            ("x", "deployer\nhelm")
        );
        assert!(
            !annotations.contains_key("fencedlock.dev/forged") && !annotations.contains_key(CLAIM)
        );
        assert_eq!(
            merged(&stamped, &removal_patch(&stamped)).labels,
            object.labels
        );
        let next = Stamp::new(
            "db",
            GuardMode::Observe,
            &spec("PodIdentity"),
            &owner(7),
            &ExemptUsers::default(),
        );
        assert_eq!(
            next.differences(&stamped),
            [
                "fencedlock.dev/mode is \"Enforce\"",
                "fencedlock.dev/exempt is \"deployer\\nhelm\"",
                "fencedlock.dev/status-writers is \"s\\nsystem:apiserver\""
            ]
        );
    }

    /// A missing default exemption grants no access, so it is distinguished from tampering.
    #[test]
    fn stamps_of_earlier_versions_are_recognized() {
        let stamp = |defaults: &ExemptUsers| {
            Stamp::new(
                "db",
                GuardMode::Enforce,
                &spec("PodIdentity"),
                &owner(7),
                defaults,
            )
        };
        let now = exempt(&["deployer", "scheduler"]);
        let object = ObjectMeta::default();
        let on = |object_writers: &[&str]| {
            exemptions_on(
                &merged(&object, &stamp(&exempt(object_writers)).patch(&object)),
                &now,
            )
        };
        assert_eq!(
            (on(&["deployer", "scheduler"]), on(&["deployer"])),
            (now.clone(), exempt(&["deployer"]))
        );
        assert_eq!(
            on(&["mallory"]),
            exempt(&[]),
            "an unknown user is not a default exemption"
        );
    }

    /// The worker's claim counter continues within an epoch, and restarts with a new one.
    #[test]
    fn a_claim_stays_while_the_fence_does() {
        let stamp = |epoch| {
            Stamp::new(
                "db",
                GuardMode::Enforce,
                &spec("Annotation"),
                &owner(epoch),
                &ExemptUsers::default(),
            )
        };
        let object: ObjectMeta = serde_json::from_value(json!({"name": "web"})).unwrap();
        let mut stamped = merged(&object, &stamp(7).patch(&object));
        assert_eq!(
            read(&stamped, "db").unwrap().unwrap().uid,
            "",
            "annotation claims record no pod"
        );
        stamped
            .annotations
            .as_mut()
            .unwrap()
            .insert(CLAIM.into(), "7.1.a".into());
        assert!(stamp(7).is_applied(&stamped));
        assert!(
            merged(&stamped, &stamp(7).patch(&stamped))
                .annotations
                .unwrap()
                .contains_key(CLAIM)
        );
        assert!(
            !merged(&stamped, &stamp(8).patch(&stamped))
                .annotations
                .unwrap()
                .contains_key(CLAIM)
        );
    }

    #[test]
    fn malformed_fence_is_an_error() {
        for epoch in ["", "0", "07", "+7", "7.0", "9007199254740992", "x"] {
            let object: ObjectMeta = serde_json::from_value(
                json!({"name": "web", "labels": {BOUNDARY: "db"}, "annotations": {EPOCH: epoch}}),
            )
            .unwrap();
            assert!(
                read(&object, "db")
                    .unwrap_err()
                    .to_string()
                    .contains("which is not an epoch"),
                "{epoch}"
            );
        }
    }
}

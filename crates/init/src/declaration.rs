//! The FencedLocks and WriteBoundaries that exist already, in the cluster or in files.

use std::{path::PathBuf, sync::Arc};

use fencedlock_audit::{assess::read::object_id, inventory::Declarations};
use fencedlock_catalog::findings::object::ObjectId;
use fencedlock_core::api::{BoundaryType, LockClass, WriteBoundarySpec};
use fencedlock_source::SiteDeclaration;
use serde::Deserialize;
use serde_json::Value;

pub(super) const LOCK: &str = "FencedLock";
pub(super) const BOUNDARY: &str = "WriteBoundary";

/// The annotation in which `kubectl apply` keeps the manifest.
pub(super) const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Where an object was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    Cluster,
    /// Standard input or a pipe.
    Stream,
    File(Document),
}

/// The part of a file that holds an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Document {
    /// The file's absolute path.
    pub(super) file: PathBuf,
    /// The line at which the text starts, counted from 1.
    pub(super) line: u32,
    /// `None` if the file does not have it literally, for example because of its encoding.
    pub(super) text: Option<String>,
}

impl Document {
    pub(super) fn place(&self) -> String {
        format!("{}:{}", self.file.display(), self.line)
    }
}

/// A FencedLock, which may be incomplete.
#[derive(Debug)]
pub(crate) struct Declaration {
    pub id: ObjectId,
    /// The object as it was first read. The cluster is read before any file.
    pub value: Value,
    pub origins: Vec<Origin>,
}

impl Declaration {
    pub(super) fn class(&self) -> Option<LockClass> {
        LockClass::deserialize(&self.value["spec"]["class"]).ok()
    }

    /// `None` also for the empty name that `audit --scaffold` prints for an unknown Lease.
    pub(super) fn lease(&self) -> Option<&str> {
        let name = self.value["spec"]["coordinator"]["lease"]["name"].as_str();
        name.filter(|name| !name.is_empty())
    }

    pub(super) fn is_external(&self) -> bool {
        self.value["spec"]["coordinator"]["external"].is_object()
    }

    /// Whether it declares calls of a lock service in the code.
    pub(super) fn is_service_of_source(&self) -> bool {
        self.is_external() && self.annotation(SiteDeclaration::ANNOTATION).is_some()
    }

    pub(super) fn annotation(&self, key: &str) -> Option<&str> {
        self.value["metadata"]["annotations"][key].as_str()
    }

    pub(super) fn listed_boundaries(&self) -> impl Iterator<Item = &str> {
        let names = self.value["spec"]["writeBoundaries"].as_array();
        names.into_iter().flatten().filter_map(Value::as_str)
    }

    /// For each entry of its annotation of workloads, whether it is `workload`.
    fn entries(&self, workload: &ObjectId) -> impl Iterator<Item = bool> {
        let own = Declarations::workload_key(workload);
        let annotation = self.annotation(Declarations::ANNOTATION);
        Declarations::workload_keys(&self.id.namespace, annotation).map(move |key| key == own)
    }

    pub(super) fn names(&self, workload: &ObjectId) -> bool {
        self.entries(workload).any(|is_own| is_own)
    }

    pub(super) fn names_other_than(&self, workload: &ObjectId) -> bool {
        self.entries(workload).any(|is_own| !is_own)
    }

    /// Whether it is the operator's entry for an undeclared lock, which goes when a declaration covers that lock.
    pub(super) fn is_unclassified_row(&self) -> bool {
        self.is_discovered() && self.value["spec"]["class"].is_null()
    }

    fn is_discovered(&self) -> bool {
        self.value["spec"]["discovered"].is_string()
    }

    pub(super) fn is_in_cluster(&self) -> bool {
        self.origins.contains(&Origin::Cluster)
    }

    /// Whether it is known to have no manifest: the operator has created it, and no tool has applied one since.
    pub(super) fn is_only_in_cluster(&self) -> bool {
        let managers = self.value["metadata"]["managedFields"].as_array();
        let applies_class = |manager: &Value| {
            manager["operation"] == "Apply" && manager["fieldsV1"]["f:spec"]["f:class"].is_object()
        };
        let is_applied = managers.into_iter().flatten().any(applies_class)
            || self.annotation(LAST_APPLIED).is_some()
            || self.annotation("meta.helm.sh/release-name").is_some();

        self.origins == [Origin::Cluster] && self.is_discovered() && !is_applied
    }

    pub(super) fn documents(&self) -> impl Iterator<Item = &Document> {
        self.origins.iter().filter_map(|origin| match origin {
            Origin::File(document) => Some(document),
            Origin::Cluster | Origin::Stream => None,
        })
    }
}

#[derive(Debug)]
pub(crate) struct ExistingBoundary {
    pub id: ObjectId,
    /// `None` if it is invalid.
    pub spec: Option<WriteBoundarySpec>,
    origin: Origin,
}

impl ExistingBoundary {
    pub(super) fn has_type(&self, type_: BoundaryType) -> bool {
        self.spec.as_ref().is_some_and(|spec| spec.type_ == type_)
    }

    /// Whether its store compares epochs.
    pub(super) fn is_guarded(&self) -> bool {
        !self.has_type(BoundaryType::External)
    }

    /// Its name, with its place if it is not in the cluster.
    pub(super) fn describe(&self) -> String {
        match &self.origin {
            Origin::File(document) => format!("{} at {}", self.id, document.place()),
            Origin::Cluster | Origin::Stream => self.id.to_string(),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Existing {
    pub locks: Vec<Declaration>,
    pub boundaries: Vec<ExistingBoundary>,
}

impl Existing {
    /// Records a FencedLock or a WriteBoundary. `namespace` applies if it has none.
    pub(super) fn add(&mut self, value: Value, origin: Origin, namespace: &Arc<str>) {
        let id = object_id(&value, namespace);

        if &*id.kind == BOUNDARY {
            if self.boundaries.iter().all(|known| known.id != id) {
                let spec = WriteBoundarySpec::deserialize(&value["spec"]).ok();
                self.boundaries.push(ExistingBoundary { id, spec, origin });
            }
        } else if let Some(known) = self.locks.iter_mut().find(|known| known.id == id) {
            // The paths of --filename may overlap.
            if origin == Origin::Stream || !known.origins.contains(&origin) {
                known.origins.push(origin);
            }
        } else {
            let origins = vec![origin];
            self.locks.push(Declaration { id, value, origins });
        }
    }

    pub(super) fn lock(&self, namespace: &str, name: &str) -> Option<&Declaration> {
        self.locks
            .iter()
            .find(|lock| *lock.id.namespace == *namespace && *lock.id.name == *name)
    }

    pub(super) fn boundary(&self, namespace: &str, name: &str) -> Option<&ExistingBoundary> {
        self.boundaries
            .iter()
            .find(|boundary| *boundary.id.namespace == *namespace && *boundary.id.name == *name)
    }

    /// The locks, without the operator's entries for undeclared ones.
    pub(super) fn declarations(&self) -> impl Iterator<Item = &Declaration> {
        self.locks.iter().filter(|lock| !lock.is_unclassified_row())
    }

    /// The boundaries that refer to a lock, whether or not it lists them.
    pub(super) fn boundaries_of(&self, lock: &Declaration) -> Vec<&ExistingBoundary> {
        let refers = |spec: &WriteBoundarySpec| spec.lock_ref.name == *lock.id.name;
        self.boundaries
            .iter()
            .filter(|boundary| boundary.id.namespace == lock.id.namespace)
            .filter(|boundary| boundary.spec.as_ref().is_some_and(refers))
            .collect()
    }

    pub(super) fn guard_of(&self, lock: &Declaration) -> Option<&ExistingBoundary> {
        let mut boundaries = self.boundaries_of(lock).into_iter();
        boundaries.find(|boundary| boundary.is_guarded())
    }
}

//! Keys that identify objects in caches and queues.

use std::{fmt, sync::Arc};

use fencedlock_core::api::WriteBoundary;
use kube::ResourceExt;

/// The namespace and name of an object. Clones share one allocation, because many maps each hold thousands of
/// keys.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct ObjectKey(Arc<str>);

impl ObjectKey {
    pub(crate) fn new(namespace: &str, name: &str) -> Self {
        // No namespace has a slash in its name.
        Self([namespace, "/", name].concat().into())
    }

    /// Namespace and name.
    pub(crate) fn parts(&self) -> (&str, &str) {
        self.0.split_once('/').unwrap_or_default()
    }

    pub(crate) fn namespace(&self) -> &str {
        self.parts().0
    }

    pub(crate) fn name(&self) -> &str {
        self.parts().1
    }

    /// The key of another object in the same namespace.
    pub(crate) fn sibling(&self, name: &str) -> Self {
        let (namespace, own_name) = self.parts();
        // A lock and its Lease usually have the same name.
        if name == own_name {
            self.clone()
        } else {
            Self::new(namespace, name)
        }
    }
}

/// Formats the key as `namespace/name`.
impl fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// One version of a boundary's declaration: its uid and its generation.
pub(crate) type SpecVersion = (Option<String>, Option<i64>);

/// The version of a boundary's declaration.
pub(crate) fn spec_version(boundary: &WriteBoundary) -> SpecVersion {
    (boundary.uid(), boundary.metadata.generation)
}

/// Namespace and name of an object.
pub(crate) fn key_of<K: ResourceExt>(object: &K) -> ObjectKey {
    let metadata = object.meta();
    ObjectKey::new(
        metadata.namespace.as_deref().unwrap_or_default(),
        metadata.name.as_deref().unwrap_or_default(),
    )
}

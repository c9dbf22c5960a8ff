//! Finds the guards that are closed without their boundary or lock, from the operators' records. This needs no
//! running operator.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use fencedlock_catalog::findings::{
    catalogue::ORPHANED_GUARD,
    object::{LocatedFinding, ObjectId, SourceLocation},
};
use fencedlock_client::apiserver;
use fencedlock_core::api::BoundaryType;
use fencedlock_rules::installation::record::{LABEL, Missing, RecordedGuard};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, Client, ResourceExt, api::ListParams};

use crate::assess::read::AuditItem;

/// A guard, and the namespace of the record that has it.
pub(crate) type RecordEntry = (RecordedGuard, String);

/// The reason why the records cannot be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RecordError {
    #[error(
        "that needs the permission to list configmaps cluster-wide, as with a ClusterRoleBinding to the chart's \
         ClusterRole fencedlock-audit"
    )]
    Forbidden,
    #[error("{}", apiserver::error_message(.0))]
    Request(Box<kube::Error>),
}

/// Reads the entries for one namespace, or for all.
pub(crate) async fn read(
    client: &Client,
    namespace: Option<&str>,
) -> Result<Vec<RecordEntry>, RecordError> {
    let api = Api::<ConfigMap>::all(client.clone());
    let records = apiserver::list_all(&api, ListParams::default().labels(LABEL))
        .await
        .map_err(|error| match error {
            kube::Error::Api(status) if status.code == 403 => RecordError::Forbidden,
            error => RecordError::Request(Box::new(error)),
        })?;

    let mut entries = Vec::new();
    for record in records {
        let home = record.namespace().unwrap_or_default();
        let guards = record
            .data
            .iter()
            .flatten()
            .filter_map(|(key, value)| RecordedGuard::parse(key, value));
        let in_scope =
            guards.filter(|guard| namespace.is_none_or(|namespace| guard.namespace == namespace));
        entries.extend(in_scope.map(|guard| (guard, home.clone())));
    }

    Ok(entries)
}

type Name = (Arc<str>, Arc<str>);

/// The locks and boundaries that exist.
#[derive(Default)]
pub(super) struct Existing {
    pub(super) locks: HashSet<Name>,
    /// With their types. A malformed boundary has none.
    pub(super) boundaries: HashMap<Name, Option<BoundaryType>>,
}

impl Existing {
    pub(super) fn add(&mut self, item: &AuditItem) {
        let name = |id: &ObjectId| (id.namespace.clone(), id.name.clone());
        match item {
            AuditItem::Lock(lock) => self.locks.extend([name(&lock.id)]),
            AuditItem::Boundary(boundary) => {
                self.boundaries.insert(
                    name(&boundary.id),
                    boundary.object.as_ref().map(|object| object.spec.type_),
                );
            }
            AuditItem::Fact(_) | AuditItem::Wrong(_) => {}
        }
    }

    /// The finding for an entry whose boundary or lock does not exist.
    pub(super) fn finding(
        &self,
        (guard, home): &RecordEntry,
        place: &SourceLocation,
    ) -> Option<AuditItem> {
        let namespace: Arc<str> = guard.namespace.as_str().into();
        let name: Arc<str> = guard.boundary.as_str().into();
        let boundary = self.boundaries.get(&(namespace.clone(), name.clone()));
        let missing =
            if boundary.is_none_or(|type_| type_.is_some_and(|type_| type_ != guard.type_)) {
                Missing::Boundary
            } else if self
                .locks
                .contains(&(namespace.clone(), guard.lock.as_str().into()))
            {
                return None;
            } else {
                Missing::Lock
            };

        Some(AuditItem::Wrong(Box::new(LocatedFinding {
            object: ObjectId {
                kind: "WriteBoundary".into(),
                namespace,
                name,
            },
            place: place.clone(),
            finding: ORPHANED_GUARD.finds(guard.type_.to_string(), guard.describe(missing, home)),
            excused: None,
        })))
    }
}

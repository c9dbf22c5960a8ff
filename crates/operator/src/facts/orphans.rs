//! Finds orphaned guards, whose WriteBoundary or lock was deleted: in the record of enforcing guards, and among
//! those that proofs have found.

use std::{collections::BTreeSet, sync::Arc};

use fencedlock_core::api::BoundaryType;
use fencedlock_rules::{findings::finding::Finding, installation::record::Missing};
use fencedlock_store::proof::OtherGuard;

use crate::{
    decide::orphans::{key, orphan},
    objects::key::ObjectKey,
    shard::Shard,
    state::{
        guard_record::{EntryId, GuardRecord},
        watch_health::WatchState,
    },
};

/// Whether the guard's WriteBoundary is known not to exist. That requires its namespace to be watched and
/// fully listed.
fn is_orphan(shard: &Shard, guard: &OtherGuard) -> bool {
    let is_listed = *shard.caches.watches.boundaries.borrow() == WatchState::Running
        && shard.caches.boundaries.is_listed();

    key(guard).is_some_and(|key| {
        is_listed
            && shard.watches_namespace(key.namespace())
            && !shard.caches.boundaries.contains(&key)
            && !shard.writers.record.is_opened(&key)
    })
}

/// The orphans among `guards`, which were found while proving a boundary of type `type_`.
pub(crate) fn among(
    shard: &Shard,
    guards: &[Arc<OtherGuard>],
    type_: BoundaryType,
) -> Vec<Finding> {
    guards
        .iter()
        .filter(|guard| is_orphan(shard, guard))
        .filter_map(|guard| orphan(guard, type_))
        .collect()
}

/// The boundaries of all orphans that this process knows of.
pub(crate) fn all(shards: &[Arc<Shard>]) -> BTreeSet<ObjectKey> {
    let mut orphans: BTreeSet<_> = recorded(shards)
        .into_iter()
        .map(|(id, _)| id.boundary)
        .collect();

    for shard in shards {
        let seen = shard.jobs.proofs.other_guards();
        orphans.extend(
            seen.iter()
                .filter(|guard| is_orphan(shard, guard))
                .filter_map(|guard| key(guard)),
        );
    }

    orphans
}

/// The recorded guards that lack their boundary or lock. Only the leader has a current record.
pub(crate) fn recorded(shards: &[Arc<Shard>]) -> Vec<(EntryId, Missing)> {
    let Some(record) = shards
        .first()
        .filter(|shard| shard.is_leading())
        .map(|shard| &shard.writers.record)
    else {
        return Vec::new();
    };

    let deleted = record.deleted_namespaces.lock().clone();
    record
        .entries()
        .into_iter()
        .filter_map(|(id, lock)| {
            let missing = match watching(shards, id.boundary.namespace()) {
                Some(shard) => missing_object(shard, &id, &lock),
                None => deleted
                    .contains(id.boundary.namespace())
                    .then_some(Missing::Boundary),
            };
            Some((id, missing?))
        })
        .collect()
}

/// Which object of a recorded guard does not exist, if any. `None` also until boundaries and locks are listed.
fn missing_object(shard: &Shard, id: &EntryId, lock: &ObjectKey) -> Option<Missing> {
    if !shard.caches.boundaries.is_listed() || !shard.caches.locks.is_listed() {
        return None;
    }

    let has_boundary = shard.caches.boundaries.matches(&id.boundary, |cached| {
        cached.type_.is_none_or(|type_| type_ == id.type_)
    });
    if has_boundary {
        (!shard.caches.locks.contains(lock)).then_some(Missing::Lock)
    } else {
        Some(Missing::Boundary)
    }
}

/// The namespaces in the record whose deletion no watch would report.
pub(crate) fn unwatched_namespaces(
    shards: &[Arc<Shard>],
    record: &GuardRecord,
) -> BTreeSet<String> {
    let entries = record.entries();
    let namespaces: BTreeSet<_> = entries
        .iter()
        .map(|(id, _)| id.boundary.namespace())
        .collect();

    namespaces
        .into_iter()
        .filter(|namespace| watching(shards, namespace).is_none())
        .map(str::to_owned)
        .collect()
}

/// The shard that watches a namespace. A shard for one namespace loses its permissions when that is deleted.
fn watching<'a>(shards: &'a [Arc<Shard>], namespace: &str) -> Option<&'a Arc<Shard>> {
    shards
        .iter()
        .find(|shard| shard.watches_namespace(namespace))
        .filter(|shard| {
            shard.namespace.is_none()
                || !matches!(
                    *shard.caches.watches.boundaries.borrow(),
                    WatchState::Unavailable(_)
                )
        })
}

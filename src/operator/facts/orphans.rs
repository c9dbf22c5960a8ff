//! Finds orphaned guards, whose WriteBoundary was deleted.

use std::{collections::BTreeSet, sync::Arc};

use crate::{
    api::BoundaryType,
    boundary::proof::OtherGuard,
    operator::{
        decide::orphans::{Orphan, key, orphan},
        shard::Shard,
        state::watch_health::WatchState,
    },
};

/// Whether the guard's WriteBoundary is known not to exist. That requires its namespace to be watched and
/// fully listed.
fn is_orphan(shard: &Shard, guard: &OtherGuard) -> bool {
    let is_listed = *shard.watches.boundaries.borrow() == WatchState::Running && shard.boundaries.is_listed();
    key(guard).is_some_and(|key| {
        is_listed && shard.watches_namespace(key.namespace()) && !shard.boundaries.contains(&key)
    })
}

/// The orphans among `guards`, which were found while examining a boundary of type `type_`.
pub(crate) fn among(shard: &Shard, guards: &[Arc<OtherGuard>], type_: BoundaryType) -> Vec<Orphan> {
    guards.iter().filter(|guard| is_orphan(shard, guard)).filter_map(|guard| orphan(guard, type_)).collect()
}

/// The boundaries of all orphans that a shard knows of.
pub(crate) fn all(shard: &Shard) -> BTreeSet<String> {
    shard
        .proofs
        .other_guards()
        .into_iter()
        .filter(|guard| is_orphan(shard, guard))
        .map(|guard| guard.boundary.clone())
        .collect()
}

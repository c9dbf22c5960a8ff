//! The ledger of a boundary, and the guards that fence it.

use fencedlock_core::api::{
    GuardMode, Ledger, Reason, WriteBoundary,
    conditions::{ConditionDraft, boundary as on_boundary, find},
};
use fencedlock_rules::conditions::ledger::{LedgerFacts, LedgerState, reconciled};

use crate::{
    objects::key::{ObjectKey, key_of},
    shard::Shard,
};

/// The new `Reconciled` condition. `None` if the boundary declares no ledger, or the existing condition is kept.
pub(super) fn condition(
    shard: &Shard,
    key: &ObjectKey,
    boundary: &WriteBoundary,
) -> Option<ConditionDraft> {
    let ledger = boundary.spec.ledger()?;
    let state = shard.jobs.ledgers.latest(boundary);

    let recorded = boundary
        .status
        .as_ref()
        .and_then(|status| find(&status.conditions, on_boundary::RECONCILED));
    let is_current = recorded.is_some_and(|c| {
        c.observed_generation == boundary.metadata.generation && c.reason != Reason::LedgerUnread
    });
    // Keep the existing condition until this process has read the ledger.
    if state == LedgerState::NotYet && is_current {
        return None;
    }

    Some(reconciled(&LedgerFacts {
        ledger,
        guards: &guards(shard, key, boundary, ledger),
        seen: &state,
    }))
}

/// The trigger names of the enforcing guards with which the lock's other boundaries fence the ledger's table.
///
/// `spec.mode` is not enough: if the switch to Enforce failed, a trigger of the same name may still be in
/// mode Observe. A proof is enough, because only an enforcing guard can be proven.
pub(crate) fn guards(
    shard: &Shard,
    key: &ObjectKey,
    boundary: &WriteBoundary,
    ledger: &Ledger,
) -> Vec<String> {
    let lock = &boundary.spec.lock_ref.name;
    let siblings = shard.caches.boundaries_by_lock.members(&key.sibling(lock));

    siblings
        .iter()
        .filter(|sibling| **sibling != key_of(boundary))
        .filter_map(|sibling| enforcing_trigger(shard, sibling, ledger))
        .collect()
}

/// The name of the trigger with which a boundary fences the ledger's table, if that guard is known to enforce.
fn enforcing_trigger(shard: &Shard, sibling: &ObjectKey, ledger: &Ledger) -> Option<String> {
    let object = shard.caches.boundaries.get(sibling)?;
    let sibling = object.object.as_ref().ok()?;
    let WriteBoundary {
        metadata,
        spec,
        status,
    } = sibling;

    let installed = status
        .as_ref()
        .and_then(|status| find(&status.conditions, on_boundary::GUARD_INSTALLED));
    // `status.observed` remains set until a proof has run at an enforcing guard.
    let is_proven = status
        .as_ref()
        .is_some_and(|status| status.proof.is_some() && status.observed.is_none());
    let is_installed = is_proven
        || installed
            .is_some_and(|c| c.status == "True" && c.observed_generation == metadata.generation);

    shard
        .backends
        .ledger_trigger(sibling, ledger)
        .filter(|_| is_installed && spec.mode == Some(GuardMode::Enforce))
}

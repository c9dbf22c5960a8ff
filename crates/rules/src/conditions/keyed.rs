//! The status of a lock with `epochs: Database`. It has no single owner, and each database
//! counts its epochs independently, so fences of different boundaries are never compared.

use fencedlock_core::{
    api::{
        FencedLockStatus, KeyFences, Reason,
        conditions::{ConditionDraft, Truth, find, lock as on_lock},
    },
    epoch::{Epoch, EpochFloor},
    util::text::{shorten, truncate_to_seconds},
};
use k8s_openapi::jiff::Timestamp;

use super::owner::{BLOCKED_AFTER, Ownership};
use crate::conditions::taken::ExternalOwnership;

/// A boundary whose database issues epochs, as its status describes it.
#[derive(Clone, Copy, Debug)]
pub struct KeyedBoundary<'a> {
    pub name: &'a str,
    /// The highest epoch that it has issued.
    pub highest: Option<Epoch>,
    /// `None` until the operator has read its guard.
    pub keys: Option<KeyFences>,
    /// Whether it keeps refusing takes.
    pub refuses_takes: bool,
}

/// Inputs for the status of a lock with `epochs: Database`.
#[derive(Clone, Copy, Debug)]
pub struct KeyedFacts<'a> {
    /// `namespace/name` of the lock.
    pub lock: &'a str,
    pub boundaries: &'a [KeyedBoundary<'a>],
    /// `spec.epochFloor`.
    pub floor: EpochFloor,
    /// The user's reason for raising the floor.
    pub closed_because: Option<&'a str>,
}

/// Derives the lock's epoch and its conditions about epochs from its boundaries and its previous status.
pub fn keyed_ownership(
    facts: &KeyedFacts<'_>,
    before: &FencedLockStatus,
    now: Timestamp,
) -> ExternalOwnership {
    let boundaries = || facts.boundaries.iter();
    let behind = boundaries().find(|b| b.keys.is_some_and(|keys| keys.applied_floor < facts.floor));
    let refused = boundaries().find(|b| b.refuses_takes).map(|b| {
        format!(
            "write boundary {:?} refuses every take, because its epoch sequence is behind its fences. The \
             database was restored or moved: run fencedlock recover",
            b.name
        )
    });

    let owned = if let Some(boundary) = behind {
        floor_not_applied(facts.floor, boundary.name, before, now)
    } else if let Some(message) = &refused {
        Ownership {
            stuck: Some((Reason::TakesRefused, message.clone())),
            ..without_owner(Truth::False, Reason::TakesRefused, message)
        }
    } else if let Some(boundary) = boundaries().find(|b| b.keys.is_none()) {
        let message = format!(
            "write boundary {:?} is not known to issue epochs yet: see its status",
            boundary.name
        );
        without_owner(Truth::Unknown, Reason::Pending, &message)
    } else {
        without_owner(Truth::True, Reason::DatabaseEpochs, &active_message(facts))
    };

    ExternalOwnership {
        owned,
        epoch: boundaries()
            .map(|b| b.highest)
            .fold(before.epoch, Option::max),
        behind: behind.map(|b| b.name.to_owned()),
        went_back: rollback(facts, before).map(|message| (Reason::StateRolledBack, message)),
        refused,
    }
}

fn without_owner(status: Truth, reason: Reason, message: &str) -> Ownership {
    let active = ConditionDraft::new(on_lock::EPOCH_ACTIVE, status, reason, message);
    Ownership {
        active,
        status: None,
        stuck: None,
        until: None,
    }
}

fn active_message(facts: &KeyedFacts<'_>) -> String {
    let voided = facts.closed_because.map_or_else(String::new, |cause| {
        format!(
            ". Claims from before epochFloor {} are void ({})",
            facts.floor,
            shorten(cause, 160)
        )
    });
    format!(
        "each database issues epochs to the workers, which call fencedlock.ticket('{}') and \
         then take a key{voided}",
        facts.lock
    )
}

fn floor_not_applied(
    floor: EpochFloor,
    boundary: &str,
    before: &FencedLockStatus,
    now: Timestamp,
) -> Ownership {
    let message = format!(
        "write boundary {boundary:?} has not applied epochFloor {floor}, so earlier claims are still valid \
         there: the operator voids them once it can test the database"
    );

    let since = find(&before.conditions, on_lock::EPOCH_ACTIVE)
        .filter(|condition| condition.status == Truth::False.as_str())
        .map_or_else(
            || truncate_to_seconds(now),
            |condition| condition.last_transition_time.0,
        );
    let due = since.checked_add(BLOCKED_AFTER).unwrap_or(Timestamp::MAX);

    Ownership {
        stuck: (due <= now).then(|| (Reason::FloorNotApplied, format!("since {since}: {message}"))),
        until: (due > now).then_some(due),
        ..without_owner(Truth::False, Reason::FloorNotApplied, &message)
    }
}

/// The message for a database whose highest epoch fell. It stays until the floor is raised, because new takes
/// do not refuse the restored owners of other keys.
fn rollback(facts: &KeyedFacts<'_>, before: &FencedLockStatus) -> Option<String> {
    before.epoch.filter(|epoch| epoch.get() > facts.floor)?;

    let reported = find(&before.conditions, on_lock::EPOCH_MONOTONIC)
        .filter(|condition| condition.reason == Reason::StateRolledBack)
        .map(|condition| condition.message.clone());

    reported.or_else(|| {
        facts
            .boundaries
            .iter()
            .find_map(|boundary| fallen_epoch_message(boundary, before))
    })
}

/// The message for a boundary whose highest epoch is below the one that the lock's status records for it.
fn fallen_epoch_message(boundary: &KeyedBoundary<'_>, before: &FencedLockStatus) -> Option<String> {
    let recorded = before
        .boundaries
        .iter()
        .find(|entry| entry.name == boundary.name)?
        .fence?;
    let highest = boundary.highest.filter(|highest| *highest < recorded)?;

    Some(format!(
        "write boundary {:?} had issued epoch {recorded}, and went back to {highest}: its database was \
             restored, and may admit former owners. Stop the writers, and run fencedlock recover",
        boundary.name
    ))
}

//! Derives the owner of a lock outside Kubernetes from the fences of its boundaries, which its owners take
//! themselves (docs/development/design.md, Locks outside Kubernetes).

use fencedlock_core::{
    api::{
        FencedLockStatus, OwnerGrant, OwnerStatus, Reason,
        conditions::{ConditionDraft, Truth, lock as on_lock},
    },
    epoch::{Epoch, EpochFloor},
    util::text::{self, shorten},
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};

use super::owner::{BLOCKED_AFTER, Ownership, holder_column};

/// Inputs for the owner status of a lock outside Kubernetes.
#[derive(Clone, Copy, Debug)]
pub struct ExternalOwnerFacts<'a> {
    /// `namespace/name` of the lock.
    pub lock: &'a str,
    /// The name of the lock service.
    pub system: &'a str,
    /// The boundaries at which owners take the fence, each with its last observed epoch and holder (empty for
    /// no holder).
    pub fences: &'a [(String, Option<(Epoch, String)>)],
    /// `spec.epochFloor`, with which an administrator shuts out all owners with lower epochs.
    pub floor: EpochFloor,
    /// A boundary that keeps refusing owners that try to take its fence.
    pub refusing: Option<&'a str>,
    /// The administrator's reason for shutting out the last owner, if any.
    pub closed_because: Option<&'a str>,
}

/// The owner status of a lock outside Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExternalOwnership {
    /// The part of the status that all locks have.
    pub owned: Ownership,
    /// The highest epoch that is known.
    pub epoch: Option<Epoch>,
    /// A boundary that is not at the newest epoch.
    pub behind: Option<String>,
    /// The reason and message for `EpochMonotonic=False`, if epochs went backwards.
    pub went_back: Option<(Reason, String)>,
    /// The message for `EpochMonotonic=Unknown`, if successive owners are refused when they take the fence.
    pub refused: Option<String>,
}

/// Determines the lock's owner from the fences of its boundaries and its previous status.
pub fn external_ownership(
    facts: &ExternalOwnerFacts<'_>,
    before: &FencedLockStatus,
    now: Timestamp,
) -> ExternalOwnership {
    let closed = Epoch::new(facts.floor)
        .ok()
        .map(|floor| (floor, String::new()));
    let fences = facts.fences.iter().filter_map(|(_, fence)| fence.as_ref());
    let newest = fences
        .chain(closed.as_ref())
        .max_by_key(|(epoch, _)| *epoch);
    let epoch = newest.map(|(epoch, _)| *epoch);

    let behind = facts
        .fences
        .iter()
        .find(|(_, fence)| fence.as_ref() != newest);

    let since = |active_holder: Option<&str>| state_since(before, epoch, active_holder, now);

    let mut owned = match (newest, behind) {
        (Some(newest), Some(behind)) => taken_in_part(newest, behind, since(None), now),
        (Some((epoch, holder)), None) if !holder.is_empty() => {
            let message = format!("epoch {epoch} was taken by {:?}", shorten(holder, 80));
            let status = owner_status(OwnerGrant::Active, since(Some(holder)), holder, None);
            ownership(Truth::True, Reason::TakenByOwner, message, Some(status))
        }
        _ => ownership(
            Truth::False,
            Reason::NotTaken,
            not_taken_message(facts, epoch),
            None,
        ),
    };

    let refused = facts
        .refusing
        .map(|name| takes_refused_message(facts, name));

    if let Some(message) = refused.as_ref().filter(|_| owned.stuck.is_none()) {
        owned.active = ConditionDraft::new(
            on_lock::EPOCH_ACTIVE,
            Truth::False,
            Reason::TakesRefused,
            message,
        );
        // The fence names a former owner. The worker that is being refused is unknown.
        owned.status = Some(owner_status(
            OwnerGrant::Blocked,
            since(None),
            "",
            facts.refusing,
        ));
        owned.stuck = Some((Reason::TakesRefused, message.clone()));
    }

    ExternalOwnership {
        owned,
        epoch: epoch.max(before.epoch),
        behind: behind.map(|(name, _)| name.clone()),
        went_back: rollback(epoch, before.epoch),
        refused,
    }
}

/// The start of the owner's current state. `active_holder` is the owner's identity if it has taken every fence.
///
/// If successive owners leave a boundary behind, this remains the time at which the first one did.
fn state_since(
    before: &FencedLockStatus,
    epoch: Option<Epoch>,
    active_holder: Option<&str>,
    now: Timestamp,
) -> Timestamp {
    let continued = before.owner.as_ref().filter(|owner| match active_holder {
        Some(holder) => {
            owner.grant == OwnerGrant::Active
                && before.epoch >= epoch
                && owner.holder == Some(holder_column(holder))
        }
        None => owner.grant != OwnerGrant::Active,
    });

    continued.map_or_else(|| text::truncate_to_seconds(now), |owner| owner.since.0)
}

/// Describes the boundary `name`, which refuses the tokens of the lock's service.
fn takes_refused_message(facts: &ExternalOwnerFacts<'_>, name: &str) -> String {
    format!(
        "write boundary {name:?} refuses every new owner. If {} was restored or reset, its fencing \
             tokens are too low: run fencedlock recover",
        facts.system
    )
}

fn ownership(
    is_active: Truth,
    reason: Reason,
    message: String,
    status: Option<OwnerStatus>,
) -> Ownership {
    let active = ConditionDraft::new(on_lock::EPOCH_ACTIVE, is_active, reason, message);
    Ownership {
        active,
        status,
        stuck: None,
        until: None,
    }
}

/// The ownership while the boundary `name` has not reached the newest epoch and holder.
fn taken_in_part(
    (epoch, holder): &(Epoch, String),
    (name, fence): &(String, Option<(Epoch, String)>),
    since: Timestamp,
    now: Timestamp,
) -> Ownership {
    let description = lagging_fence_message(*epoch, holder, name, fence.as_ref());

    let due = since.checked_add(BLOCKED_AFTER).unwrap_or(Timestamp::MAX);
    let is_stuck = due <= now;
    let grant = if is_stuck {
        OwnerGrant::Blocked
    } else {
        OwnerGrant::Pending
    };
    let status = owner_status(grant, since, holder, Some(name));

    Ownership {
        stuck: is_stuck.then(|| (Reason::TakenInPart, format!("since {since}: {description}"))),
        until: (!is_stuck).then_some(due),
        ..ownership(
            Truth::Unknown,
            Reason::TakenInPart,
            description,
            Some(status),
        )
    }
}

fn owner_status(
    grant: OwnerGrant,
    since: Timestamp,
    holder: &str,
    waits_for: Option<&str>,
) -> OwnerStatus {
    let holder = (!holder.is_empty()).then(|| holder_column(holder));
    OwnerStatus {
        holder,
        grant,
        since: Time(since),
        waits_for: waits_for.map(str::to_owned),
    }
}

/// Describes a lock whose fences admit no writer at the epoch `closed_at`, or do not exist yet.
fn not_taken_message(facts: &ExternalOwnerFacts<'_>, closed_at: Option<Epoch>) -> String {
    let Some(epoch) = closed_at else {
        return format!(
            "no owner has taken the fence yet: a worker that acquires the lock from {} must call \
             fencedlock.take('{}', floor, token, holder) at every write boundary before it works",
            facts.system, facts.lock
        );
    };

    let cause = facts
        .closed_because
        .map_or_default(|cause| format!(" ({})", shorten(cause, 240)));
    format!("epoch {epoch} admits no writer{cause}: the next owner takes the fence above it")
}

/// Describes the boundary `name`, whose fence is not at the newest epoch and holder.
fn lagging_fence_message(
    epoch: Epoch,
    holder: &str,
    name: &str,
    fence: Option<&(Epoch, String)>,
) -> String {
    let position = fence.map_or_else(
        || "no epoch".to_owned(),
        |(epoch, _)| format!("epoch {epoch}"),
    );

    if holder.is_empty() {
        format!(
            "epoch {epoch} admits no writer, and write boundary {name:?} is at {position}: the operator \
             closes it"
        )
    } else {
        format!(
            "epoch {epoch} was taken by {:?}, and write boundary {name:?} is at {position}, where a former \
             owner may be admitted: an owner has to take the fence of every boundary before it works. If a \
             database was restored, run fencedlock recover",
            shorten(holder, 80)
        )
    }
}

/// The reason and message for `EpochMonotonic=False`, if the highest fence is below the recorded epoch.
fn rollback(highest: Option<Epoch>, recorded: Option<Epoch>) -> Option<(Reason, String)> {
    highest.zip(recorded).filter(|(epoch, before)| epoch < before).map(|(epoch, before)| {
        let message = format!(
            "epoch {before} was valid before, and the highest fence is at {epoch}: a database was \
             restored, and may admit a former owner. Stop the writers, and run fencedlock recover"
        );
        (Reason::StateRolledBack, message)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    type NamedFence = (String, Option<(Epoch, String)>);

    fn fence(name: &str, epoch: u64, holder: &str) -> NamedFence {
        (
            name.to_owned(),
            Epoch::new(epoch)
                .ok()
                .map(|epoch| (epoch, holder.to_owned())),
        )
    }

    fn facts(fences: &[NamedFence]) -> ExternalOwnerFacts<'_> {
        ExternalOwnerFacts {
            lock: "prod/ledger",
            system: "Hazelcast",
            fences,
            floor: 0,
            refusing: None,
            closed_because: None,
        }
    }

    /// The lock's status after recording `taken`.
    fn after(taken: &ExternalOwnership) -> FencedLockStatus {
        FencedLockStatus {
            epoch: taken.epoch,
            owner: taken.owned.status.clone(),
            ..FencedLockStatus::default()
        }
    }

    #[test]
    fn owner_is_the_holder_that_every_boundary_admits() {
        let evaluate = |fences: &[NamedFence]| {
            let taken = external_ownership(&facts(fences), &FencedLockStatus::default(), at(0));
            (
                taken.owned.active.status,
                taken.owned.active.reason,
                taken.owned.status.and_then(|owner| owner.holder),
            )
        };
        assert_eq!(
            evaluate(&[fence("db", 0, "")]),
            (Truth::False, Reason::NotTaken, None)
        );
        assert_eq!(
            evaluate(&[fence("db", 7, "a")]),
            (Truth::True, Reason::TakenByOwner, Some("a".into()))
        );
        assert_eq!(
            evaluate(&[fence("db", 7, "a"), fence("other", 7, "a")]),
            (Truth::True, Reason::TakenByOwner, Some("a".into()))
        );
        assert_eq!(
            evaluate(&[fence("db", 7, "")]),
            (Truth::False, Reason::NotTaken, None)
        );
        for other in [
            fence("other", 6, "b"),
            fence("other", 7, "b"),
            fence("other", 0, ""),
        ] {
            assert_eq!(
                evaluate(&[fence("db", 7, "a"), other]).1,
                Reason::TakenInPart
            );
        }
    }

    /// Fences differ briefly while an owner takes them in turn. If the difference persists, a former owner is
    /// still admitted.
    #[test]
    fn lagging_fence_marks_the_lock_as_stuck() {
        let fences = [fence("db", 7, "a"), fence("other", 6, "b")];
        let first = external_ownership(&facts(&fences), &FencedLockStatus::default(), at(100));
        assert_eq!(
            (
                first.owned.stuck.as_ref(),
                first.owned.until,
                first.behind.as_deref()
            ),
            (None, Some(at(130)), Some("other"))
        );
        let late = external_ownership(&facts(&fences), &after(&first), at(130));
        assert_eq!(
            late.owned.stuck.as_ref().map(|(reason, _)| *reason),
            Some(Reason::TakenInPart)
        );
        assert_eq!(
            late.owned.status.map(|owner| owner.grant),
            Some(OwnerGrant::Blocked)
        );
        // The next owner also skips the second boundary.
        let next = external_ownership(
            &facts(&[fence("db", 8, "c"), fence("other", 6, "b")]),
            &after(&first),
            at(130),
        );
        assert!(next.owned.stuck.is_some());
        // An owner that takes both fences resets `since`.
        let good = external_ownership(
            &facts(&[fence("db", 9, "d"), fence("other", 9, "d")]),
            &after(&next),
            at(140),
        );
        assert_eq!(
            good.owned.status.as_ref().map(|owner| owner.since.0),
            Some(at(140))
        );
        let still = external_ownership(
            &facts(&[fence("db", 9, "d"), fence("other", 9, "d")]),
            &after(&good),
            at(150),
        );
        assert_eq!(still, good, "nothing is written again");
    }

    /// An administrator has raised the floor, but the fence in the database has not moved yet.
    #[test]
    fn admitted_holder_below_the_floor_does_not_own_the_lock() {
        let evaluate = |epoch, now| {
            external_ownership(
                &ExternalOwnerFacts {
                    floor: 8,
                    ..facts(&[fence("db", epoch, "a")])
                },
                &FencedLockStatus::default(),
                now,
            )
        };
        let first = evaluate(7, at(0));
        assert_eq!(
            (first.owned.active.reason, first.behind.as_deref()),
            (Reason::TakenInPart, Some("db"))
        );
        assert!(
            first.owned.active.message.contains("admits no writer"),
            "{}",
            first.owned.active.message
        );
        assert_eq!(
            evaluate(9, at(0)).owned.active.reason,
            Reason::TakenByOwner,
            "the next one"
        );
    }

    #[test]
    fn database_restore_is_reported_until_the_fence_catches_up() {
        let first = external_ownership(
            &facts(&[fence("db", 7, "a")]),
            &FencedLockStatus::default(),
            at(0),
        );
        let restored = external_ownership(&facts(&[fence("db", 3, "z")]), &after(&first), at(1));
        assert_eq!(
            (
                restored.went_back.as_ref().map(|(reason, _)| *reason),
                restored.epoch
            ),
            (Some(Reason::StateRolledBack), first.epoch)
        );
        assert_eq!(
            external_ownership(&facts(&[fence("db", 3, "z")]), &after(&restored), at(9)),
            restored,
            "nothing is written again"
        );
        assert_eq!(
            external_ownership(
                &facts(&[fence("db", 1_000_007, "")]),
                &after(&restored),
                at(2)
            )
            .went_back,
            None
        );
    }
}

//! The recovery after a store has lost commits (docs/development/design.md, Incarnations, and Standbys and promotions). Pure.
//!
//! [`observe`] adds a backend's reading to what is remembered, [`settle`] applies what has happened since, and [`apply`]
//! turns the result into findings.

use fencedlock_core::{
    api::{
        FORGET_STANDBY_ANNOTATION, FencedLock, Fix, KeyFences, LimitName, Reason,
        ReplicationStatus, RequiredRecovery, StandbyState, WriteBoundary, WriteBoundaryStatus,
    },
    epoch::{
        Epoch, EpochFloor,
        recover::{MARGIN, MAX_FLOOR},
    },
    util::text::{and_more, shorten},
};
use fencedlock_rules::findings::{
    evidence::BoundaryEvidence,
    finding::{Finding, FindingReason, Obstacle},
    recorded_findings,
};
use fencedlock_store::{Recovery, Replication, proof::default_limit};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;

use super::{
    events::EventDraft,
    standbys::{self, name_for_status},
};

/// The reason of the Event that reports a recovery.
pub(crate) const FAILOVER_RECOVERED: &str = "FailoverRecovered";
/// The bound of `status.replication.forgetRequest`.
const MAX_REQUEST: usize = 64;

/// What a recovery depends on, apart from the store.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LockFacts {
    /// `spec.epochFloor`, if the lock is known.
    pub(crate) floor: Option<EpochFloor>,
    /// The highest epoch or floor that is recorded anywhere.
    pub(crate) highest_epoch: u64,
    /// Whether the workers move the boundary's fence themselves.
    pub(crate) is_taken: bool,
    /// Whether they add their tokens to one floor at several boundaries.
    pub(crate) shares_floor: bool,
}

impl LockFacts {
    /// `last_read` is the epoch of the fence that this process read last.
    pub(crate) fn new(
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
        last_read: Option<Epoch>,
    ) -> Self {
        let status = lock.and_then(|lock| lock.status.as_ref());
        let floor = lock.map(|lock| lock.spec.epoch_floor);
        let epochs = [
            last_read,
            boundary
                .status
                .as_ref()
                .and_then(WriteBoundaryStatus::fence_epoch),
            status.and_then(|status| status.epoch),
        ];
        let highest = epochs
            .into_iter()
            .flatten()
            .map(Epoch::get)
            .chain(floor)
            .max();

        let is_taken = lock.is_some_and(|lock| lock.spec.is_taken_at(&boundary.spec));
        let has_keys = lock.is_some_and(|lock| lock.spec.has_database_epochs());
        let entries = status.into_iter().flat_map(|status| &status.boundaries);
        let has_other_fence = entries
            .into_iter()
            .any(|entry| entry.fence.is_some() && entry.name != boundary.name_any());

        Self {
            floor,
            highest_epoch: highest.unwrap_or_default(),
            is_taken,
            shares_floor: is_taken && !has_keys && has_other_fence,
        }
    }
}

/// What this process has seen at the store.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Progress {
    /// The last reading of the fences per key.
    pub(crate) keys: Option<KeyFences>,
    /// The floor and the result of the last call of `Backend::recover` after which a proof has run.
    pub(crate) recovery: Option<(EpochFloor, Recovery)>,
}

/// Who has to recover a lock whose store may have lost commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Recoverer {
    /// The operator, so that epochs continue above this floor.
    Operator(EpochFloor),
    /// A user, for this reason.
    User(&'static str),
}

/// Adds a reading.
pub(crate) fn observe(
    known: &mut ReplicationStatus,
    primary: &Replication,
    lock: &LockFacts,
    now: Timestamp,
) {
    let server = name_for_status(&primary.server);
    let former = known
        .server
        .replace(server.clone())
        .filter(|former| *former != server);

    if let Some(former) = former {
        if is_at_risk(known) {
            let cause = format!(
                "the primary changed from {former} to {server}, which may lack the last commits of the former one"
            );
            require_recovery(known, cause, lock);
        }
        standbys::remove_promoted(&mut known.standbys, primary);
    }

    standbys::observe(&mut known.standbys, primary, now);
}

/// Records that a fence that the workers move has fallen from epoch `from`. Later takes hide that, but the epochs may repeat,
/// and a load into the guard's own tables admits their earlier owners.
pub(crate) fn fence_rolled_back(known: &mut ReplicationStatus, lock: &LockFacts, from: u64) {
    // A pending recovery covers the loss, unless the fence had reached its floor.
    let is_covered = known
        .recovery
        .as_ref()
        .is_some_and(|recovery| recovery.continues_above.is_none_or(|floor| from < floor));
    if is_covered {
        return;
    }

    let lock = LockFacts {
        highest_epoch: lock.highest_epoch.max(from),
        ..*lock
    };
    require_recovery(
        known,
        "the database went back to an earlier epoch".to_owned(),
        &lock,
    );
}

pub(super) fn require_recovery(known: &mut ReplicationStatus, cause: String, lock: &LockFacts) {
    // An earlier recovery may have been applied, and the epochs above its floor may have been lost too.
    let earlier = known
        .recovery
        .as_ref()
        .and_then(|recovery| recovery.continues_above);
    let highest = lock.highest_epoch.max(earlier.unwrap_or_default());
    known.recovery = Some(RequiredRecovery {
        cause,
        epoch_floor: lock.floor,
        continues_above: lock.floor.map(|_| floor_above(highest)),
    });
}

/// A floor that is more than [`MARGIN`] above an epoch. It is rounded, so that operator replicas choose the same one.
fn floor_above(epoch: u64) -> EpochFloor {
    ((epoch / MARGIN + 2) * MARGIN).min(Epoch::MAX_VALUE)
}

/// Applies the passage of time, the operator's own recovery, and the users' commands. `latest` is the last reading of this
/// process. Returns the Events that report the changes.
pub(crate) fn settle(
    known: &mut ReplicationStatus,
    boundary: &WriteBoundary,
    (lock, progress): (&LockFacts, Progress),
    latest: Option<&Replication>,
    now: Timestamp,
) -> Vec<EventDraft> {
    let request = forget_request(boundary);
    if request.is_some() && request != known.forget_request {
        known
            .standbys
            .retain(|standby| standby.state != StandbyState::Missing);
        known.forget_request = request;
    }

    let forgotten = standbys::expire(&mut known.standbys, latest, now);
    let forgotten = forgotten.iter().map(|name| standby_forgotten(name));
    forgotten
        .chain(settle_recovery(known, lock, progress))
        .collect()
}

fn settle_recovery(
    known: &mut ReplicationStatus,
    lock: &LockFacts,
    progress: Progress,
) -> Option<EventDraft> {
    let (recovery, floor) = known.recovery.as_mut().zip(lock.floor)?;
    let target = *recovery
        .continues_above
        .get_or_insert_with(|| floor_above(lock.highest_epoch));

    if progress.recovery == Some((target, Recovery::Done)) {
        return known
            .recovery
            .take()
            .map(|recovery| recovered(&recovery.cause, lock.is_taken.then_some(target)));
    }

    // `fencedlock recover` raises the lock's floor. With keys, restored owners stay admitted until the database has applied it.
    let applied = progress
        .keys
        .map_or(floor, |keys| keys.applied_floor.min(floor));
    if *recovery.epoch_floor.get_or_insert(floor) < applied {
        known.recovery = None;
    }
    None
}

/// Who has to recover the lock. `None` if nothing was lost, or the lock is unknown.
pub(crate) fn recoverer(
    known: &ReplicationStatus,
    lock: &LockFacts,
    progress: Progress,
) -> Option<Recoverer> {
    let (floor, _) = known.recovery.as_ref()?.continues_above.zip(lock.floor)?;
    Some(if lock.shares_floor {
        Recoverer::User("only spec.epochFloor raises the floor of all the lock's boundaries")
    } else if lock.is_taken && floor > MAX_FLOOR {
        Recoverer::User("few epochs are left")
    } else if progress.recovery == Some((floor, Recovery::Unsupported)) {
        Recoverer::User("the guard is from an earlier version")
    } else {
        Recoverer::Operator(floor)
    })
}

fn recovered(cause: &str, floor: Option<EpochFloor>) -> EventDraft {
    let action = floor.map_or_else(
        || "The operator has tested the boundary there, and the current owner keeps its epoch".to_owned(),
        |floor| format!("The operator has voided every earlier claim, so workers take the fence again. Epochs continue above {floor}"),
    );
    EventDraft {
        reason: FAILOVER_RECOVERED,
        warning: false,
        note: format!("{cause}. {action}"),
        began: None,
    }
}

fn standby_forgotten(name: &str) -> EventDraft {
    let note = format!(
        "standby {name:?} has been disconnected for a day, and no longer counts. Promoting it now would be a restore"
    );
    EventDraft {
        reason: "StandbyForgotten",
        warning: false,
        note,
        began: None,
    }
}

/// The next time at which [`settle`] may forget a standby.
pub(crate) fn next_expiry(known: &ReplicationStatus) -> Option<Timestamp> {
    known
        .standbys
        .iter()
        .filter_map(|standby| Some(standby.forget_at.as_ref()?.0))
        .min()
}

pub(crate) fn forget_request(boundary: &WriteBoundary) -> Option<String> {
    boundary
        .annotations()
        .get(FORGET_STANDBY_ANNOTATION)
        .map(|request| shorten(request, MAX_REQUEST))
}

fn is_at_risk(known: &ReplicationStatus) -> bool {
    known.standbys.iter().any(standbys::is_at_risk)
}

/// Whether what is remembered lowers the verdict: a standby is at risk, or a recovery is required.
pub(crate) fn has_evidence(known: &ReplicationStatus) -> bool {
    is_at_risk(known) || known.recovery.is_some()
}

/// Adds what is remembered to the findings of the last proof.
pub(crate) fn apply(
    known: &ReplicationStatus,
    recoverer: Option<Recoverer>,
    boundary: &WriteBoundary,
    seen: &mut BoundaryEvidence,
) {
    const NAME: LimitName = LimitName::FailoverMayForget;
    let findings = &mut seen.findings;
    let fix = |name| Fix::command([command(name, boundary)]);

    if is_at_risk(known) && !findings.has_limit(NAME) {
        let recorded = boundary
            .status
            .as_ref()
            .filter(|_| !seen.examined)
            .map(recorded_findings::limits);
        let recorded =
            recorded.and_then(|limits| limits.first(&FindingReason::Limit(NAME)).cloned());
        findings.prepend(recorded.unwrap_or_else(|| default_limit(NAME)));
    }

    if let Some(detail) = limit_detail(known, boundary) {
        findings.replace(
            Finding::limit(NAME, detail).with_fix(fix("forget-standby").map(Fix::accepting_risk)),
        );
    }

    // Mode Observe promises nothing, and a recovery cannot finish while the store cannot be tested.
    // A user can recover a guard that stands but has no proof, such as an outdated one.
    let awaits_user = seen.stands && matches!(recoverer, Some(Recoverer::User(_)));
    let has_other_cause = boundary.spec.observes()
        || seen.proof.is_none() && findings.unproven().is_some() && !awaits_user;
    let Some(RequiredRecovery { cause, .. }) = known.recovery.as_ref().filter(|_| !has_other_cause)
    else {
        return;
    };

    if let Some(Recoverer::User(obstacle)) = recoverer {
        let message = format!(
            "{cause}, so a former owner may be admitted. The operator cannot void its claim, because {obstacle}. Stop \
             the writers, and run: {}",
            command("recover", boundary)
        );
        let reason = FindingReason::Unproven(Obstacle::named(Reason::RecoveryRequired));
        let recover =
            fix("recover").map(|fix| fix.with_caution("Stop the writers of this lock first."));
        findings.push(Finding::new(reason, message).with_fix(recover));
    } else {
        let message = format!(
            "{cause}: the operator is voiding the earlier claims, and then proves the guard again"
        );
        findings.push(Finding::new(
            FindingReason::Unproven(Obstacle::named(Reason::ProofPending)),
            message,
        ));
        seen.proof = None;
    }
}

/// The detail of the limit `FailoverMayForget`, if a standby is missing.
pub(crate) fn limit_detail(known: &ReplicationStatus, boundary: &WriteBoundary) -> Option<String> {
    let mut missing = known.missing_standbys();
    Some(format!(
        "standby {:?}{} is no longer connected, and may admit a former owner if it is promoted. The operator forgets it \
         after a day. If it is gone for good, you can run: {}",
        shorten(missing.next()?, 64),
        and_more(missing.count()),
        command("forget-standby", boundary)
    ))
}

/// Both names are valid names of Kubernetes objects, so they need no quotes.
fn command(name: &str, boundary: &WriteBoundary) -> String {
    format!(
        "fencedlock {name} {} -n {}",
        boundary.spec.lock_ref.name,
        boundary.namespace().unwrap_or_default()
    )
}

#[cfg(test)]
pub(crate) mod tests;

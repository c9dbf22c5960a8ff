//! Reads the statuses that earlier releases stored, which lack some fields. Pure.

use fencedlock_core::{
    api::{
        FencedLockStatus, Lapse, LimitName, OwnerTerm, Reason, ReplicationStatus, Standby,
        StandbyState, WriteBoundary,
        conditions::{Truth, find, lock as on_lock},
    },
    epoch::{recorded::GrantState, term::LeaseView},
};
use fencedlock_rules::conditions::{health, holder_column};

use super::{
    failover::{LockFacts, forget_request, require_recovery},
    standbys::UNNAMED,
};

/// What is known about a boundary whose status has no `replication`. Its verdict may still show evidence.
pub(crate) fn replication_from_verdict(boundary: &WriteBoundary) -> ReplicationStatus {
    let mut known = ReplicationStatus {
        forget_request: forget_request(boundary),
        ..ReplicationStatus::default()
    };
    let Some(status) = &boundary.status else {
        return known;
    };

    if status
        .limits
        .iter()
        .any(|limit| limit.name == LimitName::FailoverMayForget)
    {
        known
            .standbys
            .push(Standby::new(UNNAMED.to_owned(), StandbyState::AtRisk));
    }

    if status.reason() == Some(Reason::RecoveryRequired) {
        require_recovery(
            &mut known,
            "the store may have lost commits".to_owned(),
            &LockFacts::default(),
        );
    }

    known
}

/// Drops the standbys of a SQL database, which statuses up to format 6 remember. A pending recovery stays.
pub(crate) fn forget_standbys(known: &mut ReplicationStatus) {
    *known = ReplicationStatus {
        recovery: known.recovery.take(),
        ..ReplicationStatus::default()
    };
}

/// Reconstructs a term from the grant, since the status may predate the `terms` field.
pub(super) fn term_from_grant(status: &FencedLockStatus) -> Option<OwnerTerm> {
    let grant = status.grant.as_ref()?;
    Some(OwnerTerm {
        epoch: grant.epoch,
        owner: Some(holder_column(grant.holder.as_str())),
        began: grant.since.clone(),
        active: (grant.state == GrantState::Active).then(|| grant.since.clone()),
        ended: None,
        refused: None,
    })
}

/// The lapse of a status that has no `lapse`: its condition stands unless the Lease was renewed after it became false.
pub(super) fn lapse_from_condition(status: &FencedLockStatus, lease: &LeaseView) -> Option<Lapse> {
    let stopped = find(&status.conditions, on_lock::LEASE_RENEWED)
        .filter(|condition| Truth::of(&condition.status) == Truth::False)?;
    let since = Some(&stopped.last_transition_time);

    health::lapse(lease).filter(|lapse| lapse.renewed_at.as_ref() < since)
}

/// Compares a boundary's uid with that of an entry in `status.boundaries`. An entry without one matches any.
pub(super) fn uids_match(enrolled: Option<&str>, uid: Option<&str>) -> bool {
    enrolled.is_none() || enrolled == uid
}

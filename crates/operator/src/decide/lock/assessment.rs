//! Evaluates a lock's boundaries and its ownership, and the verdict that follows from them.

use fencedlock_core::{
    api::{
        FencedLock, FencedLockStatus, Reason,
        conditions::{ConditionDraft, Truth, find, lock as on_lock},
    },
    epoch::{
        grant::{self, GrantOutcome, LeaseRead},
        mint::MintError,
        recorded::{self, OwnerRecord},
    },
};
use fencedlock_rules::{
    conditions::{self, ActivationState, ExternalOwnership, OwnerFacts, Ownership, health},
    findings::{
        evidence::{Evidence, LockState},
        recorded_findings,
    },
    verdict::{
        boundary,
        fenced::{self, BoundaryFencing, Fencing},
        lock::{BoundaryLookup, OwnerUnique, PresentBoundary, RequiredBoundary},
        owner,
    },
};

use super::{epochs::EpochPlan, progress::ActivationPlan};
use crate::decide::{
    activations::pod_requirements,
    migrations,
    observed::{BoundaryEntry, BoundaryEntryState, LockSnapshot, holder, lease},
};

/// The lock's verdict and the findings behind it.
pub(super) struct Assessment {
    pub(super) evaluation: fencedlock_rules::verdict::lock::LockEvaluation,
    pub(super) fencing: Fencing,
    pub(super) boundaries: Vec<RequiredBoundary>,
    pub(super) ownership: Ownership,
    pub(super) owner: OwnerUnique,
    pub(super) rollback: Option<(Reason, String)>,
    pub(super) health: Vec<ConditionDraft>,
}

/// Evaluates the boundaries, the ownership and the verdict that follows from them.
pub(super) fn assess(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    epochs: &EpochPlan,
    activations: &ActivationPlan<'_>,
    lock_state: &LockState,
    has_lapsed: bool,
) -> Assessment {
    let spec = &observed.lock.spec;
    let (boundaries, fencings): (Vec<_>, Vec<_>) = observed
        .boundaries
        .iter()
        .map(|entry| evaluate_boundary(entry, observed, lock_state))
        .unzip();

    let (ownership, owner, rollback) = match &epochs.external {
        Some(external) => (
            external.owned.clone(),
            external_owner_unique(coordinator(&observed.lock)),
            external.went_back.clone(),
        ),
        None => (
            lease_ownership(observed, before, epochs, activations),
            owner_unique(observed, &epochs.decision, &activations.all),
            rollback(&epochs.decision, before),
        ),
    };

    let specs = observed.boundaries.iter().filter_map(BoundaryEntry::spec);
    let behind = lagging_boundaries(
        &activations.all,
        &epochs.decision.standing,
        epochs.external.as_ref(),
    );
    let facts = fencedlock_rules::verdict::lock::LockVerdictInput {
        class: spec.class,
        external_token: spec.compared_token(specs),
        contract: spec.contract,
        field_errors: &observed.field_errors,
        lease_shared_with: observed.older.as_deref(),
        boundaries: &boundaries,
        behind: &behind,
        stuck: borrow_cause(ownership.stuck.as_ref()),
        owner: &owner,
        went_back: borrow_cause(rollback.as_ref()),
    };

    let evaluation = fencedlock_rules::verdict::lock::evaluate(&facts);
    let fencing = fenced::evaluate(&facts, |name| {
        let (_, fencing) = boundaries
            .iter()
            .zip(&fencings)
            .find(|(required, _)| required.name == name)?;
        fencing.clone()
    });

    let health = health_conditions(observed, before, has_lapsed);

    Assessment {
        evaluation,
        fencing,
        boundaries,
        ownership,
        owner,
        rollback,
        health,
    }
}

/// Converts a reason with an owned message to one with a borrowed message.
pub(super) fn borrow_cause(cause: Option<&(Reason, String)>) -> Option<(Reason, &str)> {
    cause.map(|(reason, message)| (*reason, message.as_str()))
}

/// The conditions about the lock's stores and its Lease, which do not affect the verdict.
fn health_conditions(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    has_lapsed: bool,
) -> Vec<ConditionDraft> {
    let present: Vec<_> = observed
        .boundaries
        .iter()
        .filter_map(BoundaryEntry::present)
        .collect();

    let mut health = health::of_lock(&present);
    health.extend(lease(observed).and_then(|lease| {
        let recorded = before
            .lapse
            .clone()
            .or_else(|| migrations::lapse_from_condition(before, lease));
        health::lease_renewed(lease, has_lapsed, recorded.as_ref())
    }));
    health
}

/// The owner status and `EpochActive` condition for the owner of the lock's Lease.
fn lease_ownership(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    epochs: &EpochPlan,
    activations: &ActivationPlan<'_>,
) -> Ownership {
    let facts = OwnerFacts {
        coordinator: coordinator(&observed.lock),
        epoch: epochs.decision.epoch,
        holder: holder(&observed.lease),
        standing: &epochs.decision.standing,
        grant: epochs.decision.grant.as_ref(),
        revoked: epochs.decision.revoked.as_ref(),
        activations: &activations.blocking,
        boundaries_unread: activations.list_error,
        is_reading: epochs.is_reading_fence,
        is_fence_misconfigured: epochs.is_fence_misconfigured,
    };

    conditions::ownership(
        &facts,
        before,
        observed.lock.metadata.generation,
        observed.now,
    )
}

/// The `OwnerUnique` condition of a lock with an external coordinator.
fn external_owner_unique(coordinator: &str) -> OwnerUnique {
    let message = format!(
        "{coordinator} decides who owns the lock, and the operator cannot identify the owner's process"
    );
    OwnerUnique {
        status: Truth::Unknown,
        reason: Reason::Opaque,
        message,
    }
}

/// The boundaries that are not at the present owner's epoch.
fn lagging_boundaries<'a>(
    activations: &'a [(String, ActivationState)],
    standing: &'a GrantOutcome,
    taken: Option<&'a ExternalOwnership>,
) -> Vec<&'a str> {
    let unreadable = match standing {
        GrantOutcome::FenceUnreadable { boundary, .. } => Some(boundary.as_str()),
        _ => None,
    };
    let waited_for = activations
        .iter()
        .filter(|(_, activation)| *activation != ActivationState::Done)
        .map(|(name, _)| name.as_str());
    waited_for
        .chain(unreadable)
        .chain(taken.and_then(|taken| taken.behind.as_deref()))
        .collect()
}

/// Evaluates whether the holder identifies a single run of one process.
fn owner_unique(
    observed: &LockSnapshot,
    epochs: &grant::GrantDecision,
    activations: &[(String, ActivationState)],
) -> OwnerUnique {
    let unknown = |reason, message| OwnerUnique {
        status: Truth::Unknown,
        reason,
        message,
    };

    if let GrantOutcome::HolderUnusable(error) = &epochs.standing {
        return unknown(Reason::HolderUnusable, error.to_string());
    }

    let identity = observed
        .lock
        .spec
        .coordinator
        .lease
        .as_ref()
        .map_or_default(|l| l.identity);
    let lease = match &observed.lease {
        // An unreadable Lease may still have an owner.
        LeaseRead::Forbidden(permission) => {
            return unknown(
                Reason::Forbidden,
                format!("the operator may not {permission}"),
            );
        }
        LeaseRead::Unreadable(cause) => return unknown(Reason::LeaseUnreadable, cause.clone()),
        LeaseRead::Found(lease) => Some(lease),
        LeaseRead::Missing | LeaseRead::NoCoordinator => None,
    };

    let evaluation = owner::evaluate(
        holder(&observed.lease),
        identity,
        lease,
        epochs.grant.as_ref(),
        &observed.pod,
        &pod_requirements(observed),
    );

    let is_active = epochs
        .grant
        .as_ref()
        .is_some_and(|grant| grant.state == recorded::GrantState::Active);
    // A boundary may have admitted this owner under an earlier spec although its current spec would not.
    let held_back = activations
        .iter()
        .find_map(|(_, activation)| match activation {
            ActivationState::HeldBack(Reason::Draining, _) => None,
            ActivationState::HeldBack(reason, cause) => Some((*reason, cause.clone())),
            _ => None,
        });
    match held_back.filter(|_| is_active && evaluation.status == Truth::True) {
        Some((reason, cause)) => unknown(reason, cause),
        None => evaluation,
    }
}

/// The coordinator's name for messages.
pub(super) fn coordinator(lock: &FencedLock) -> &str {
    let spec = &lock.spec.coordinator;
    let lease = spec.lease.as_ref().map(|l| l.name.as_str());
    lease
        .or_else(|| spec.external.as_ref().map(|e| e.system.as_str()))
        .unwrap_or_default()
}

/// Evaluates one boundary for the lock's verdict and, if it is present, for the lock's `Fenced` condition.
fn evaluate_boundary(
    entry: &BoundaryEntry,
    observed: &LockSnapshot,
    lock: &LockState,
) -> (RequiredBoundary, Option<BoundaryFencing>) {
    let mut fencing = None;
    let found = match &entry.state {
        BoundaryEntryState::Missing => BoundaryLookup::Missing,
        BoundaryEntryState::OtherLock(lock) => BoundaryLookup::OtherLock(lock.clone()),
        BoundaryEntryState::Unreadable(cause) => BoundaryLookup::Unreadable(cause.clone()),
        BoundaryEntryState::Malformed(cause) => BoundaryLookup::Malformed(cause.clone()),
        BoundaryEntryState::Present {
            object,
            field_errors,
            evidence,
            ..
        } => {
            let spec = &object.spec;
            let is_taken = observed.lock.spec.is_taken_at(spec);
            let lock = if is_taken { &LockState::Taken } else { lock };
            let status = object.status.as_ref();
            let mut evidence = evidence.clone();
            if let Evidence::Seen(seen) = &mut evidence {
                seen.findings = recorded_findings::with_recorded_details(&seen.findings, status);
            }

            let facts = boundary::BoundaryVerdictInput {
                spec,
                field_errors,
                target_shared: None,
                lock,
                evidence: &evidence,
                now: observed.now,
            };
            fencing = Some(fenced::boundary(&facts, &observed.lock.spec, status));

            let evaluation = boundary::evaluate(&facts);
            BoundaryLookup::Present(PresentBoundary {
                type_: spec.type_,
                judgement: boundary::for_epoch_source(
                    evaluation,
                    &observed.lock.spec,
                    spec,
                    status,
                ),
                needs_activation: observed.lock.spec.waits_for(spec),
                by_pod: spec.identifies_pods(),
            })
        }
    };

    (
        RequiredBoundary {
            name: entry.name.clone(),
            listed: entry.listed,
            found,
        },
        fencing,
    )
}

/// The reason and message for `EpochMonotonic=False`. A rollback is reported until the next grant is active.
fn rollback(epochs: &grant::GrantDecision, before: &FencedLockStatus) -> Option<(Reason, String)> {
    if let GrantOutcome::NotMinted(
        error @ (MintError::FenceImplausible { .. } | MintError::JumpTooLarge { .. }),
    ) = &epochs.standing
    {
        return Some((Reason::FenceImplausible, error.to_string()));
    }

    let was_reported =
        find(&before.conditions, on_lock::EPOCH_MONOTONIC).is_some_and(|c| c.status == "False");
    let is_active = epochs.recorded().is_some_and(OwnerRecord::is_active);
    (epochs.rolled_back || (was_reported && !is_active)).then(|| {
        let message = "a boundary or the reservation has a higher epoch than the lock, so something \
                       was restored from a backup. Keep writers stopped until every boundary shows the next \
                       grant's epoch as its fence";
        (Reason::StateRolledBack, message.to_owned())
    })
}

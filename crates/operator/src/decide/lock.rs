//! Computes a lock's next status, the boundaries to activate and the Events to write from its observed state.
//! Pure: no client, no clock. The rules are in [`fencedlock_core::epoch`] and [`fencedlock_rules`].
//!
//! Start with [`decide`].

use fencedlock_core::{
    api::{
        BoundaryStatus, FencedLock, FencedLockStatus, LockAdditions, LockClass, MAX_BOUNDARIES,
        Verdict,
        conditions::{ConditionDraft, Truth, find, is_false, lock as on_lock, merge, reason},
        kinds::{FencedLockSpecExt, WriteBoundarySpecExt},
    },
    epoch::{
        Epoch, grant,
        grant::{GrantDecisionExt, GrantOutcome, LeaseRead},
        mint,
        mint::{MintError, Reservation, TrustedFence},
        pod::PodViewExt,
        recent,
        recent::RecentOwner,
        recorded,
        recorded::{Grant, OwnerRecord},
    },
    util::text::{shorten, truncate_to_seconds},
};
use fencedlock_rules::{
    boundary, conditions,
    conditions::{ActivationState, ExternalOwnership, LockFacts, OwnerFacts, Ownership, health},
    evidence::{Evidence, LockState},
    fenced,
    fenced::{BoundaryFencing, Fencing},
    lock::{BoundaryLookup, OwnerUnique, PresentBoundary, RequiredBoundary},
    owner, recorded_findings,
};
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::{Condition, Time},
    jiff::{SignedDuration, Timestamp},
};
use kube::ResourceExt;

use super::{
    activations::{
        activations, blocks_grant, fences_to_raise, next_restart_drain_end, pod_requirements,
    },
    closing, enrolment,
    events::{EventDraft, NewTerm, lock_events},
    observed::{
        BoundaryEntry, BoundaryEntryState, Freshness, LockSnapshot, UnreadFence, holder, lease,
    },
    taken::external_owner,
    terms,
};

/// The next status and follow-up actions for one lock.
#[derive(Clone, Debug)]
pub struct LockDecision {
    /// The next status.
    pub status: FencedLockStatus,
    /// The decision on the epoch and the grant.
    pub grant: grant::GrantDecision,
    /// A reservation that has to be written before the status is.
    pub reserve: Option<Reservation>,
    /// Boundaries that have to be activated once the status, with its grant, is recorded.
    pub activate: Vec<String>,
    /// Events to publish after the status is written.
    pub announcements: Vec<EventDraft>,
    /// The time at which this decision expires even if no input changes.
    pub until: Option<Timestamp>,
    /// The read that is required before this decision may be applied.
    pub needs: Option<RequiredRead>,
    /// The fields of the next status that [`FencedLockStatus`] lacks.
    pub additions: LockAdditions,
}

/// A read that is required before a decision may be applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequiredRead {
    /// Uncached reads of the Lease and the reservation: epoch or grant would change (docs/development/design.md, Terms).
    FreshReads,
    /// An uncached read of the lock, then of the Lease and the reservation. Epochs are reserved before the
    /// status is written, so a stale lock would waste a block of them.
    FreshLock,
    /// A read of the fences: an epoch would be minted, or an activation found a higher fence.
    Fences,
    /// An uncached list of the boundaries: the status may omit one that a grant must wait for
    /// (docs/development/design.md, Enrolment), or a stale copy may fake or hide a rollback.
    FreshBoundaries,
}

/// Computes a lock's next status, and what has to be done for it.
///
/// `has_lapsed` means that the Lease was not renewed for longer than it lasts.
/// `last_renewal` is that of the recorded grant's term, if the term was seen to end.
pub fn decide(
    observed: &LockSnapshot,
    has_lapsed: bool,
    last_renewal: Option<Timestamp>,
) -> LockDecision {
    let before = observed.lock.status.clone().unwrap_or_default();
    let now = Time(truncate_to_seconds(observed.now));

    let mut epochs = plan_epochs(observed, &before, last_renewal, &now);
    // Computed before the grant becomes active, because the boundaries' evidence may not show the new fence yet.
    let lock_state = LockState::of(epochs.decision.recorded(), epochs.decision.epoch);
    let activations = plan_activations(observed, &epochs);
    if activations.is_complete() {
        epochs.mark_active(&now);
    }

    let assessment = assess(
        observed,
        &before,
        &epochs,
        &activations,
        &lock_state,
        has_lapsed,
    );
    let (status, stalls_at) =
        next_status(observed, &before, &epochs, &activations, &assessment, &now);

    let new_term = new_term(observed, &epochs.decision);
    let mut announcements = lock_events(&before, &status, &assessment.owner, new_term.as_ref());
    announcements.extend(future_renew_time_warning(observed, &epochs.decision));

    let mut activate: Vec<_> = activations
        .to_attempt(observed)
        .chain(fences_to_raise(observed, &lock_state))
        .collect();
    for name in closing::fences_to_close(observed, &status) {
        if !activate.contains(&name) {
            activate.push(name);
        }
    }

    let mut additions = LockAdditions::default();
    if assessment.evaluation.verdict >= Verdict::RiskAccepted {
        additions.status.valid_until = assessment
            .evaluation
            .until
            .map(|at| Time(truncate_to_seconds(at)));
    }

    let drained_at = next_restart_drain_end(observed, status.grant.as_ref(), &status.recent_owners);
    LockDecision {
        announcements,
        activate,
        until: [
            assessment.evaluation.until,
            assessment.fencing.until,
            stalls_at,
            assessment.ownership.until,
            drained_at,
        ]
        .into_iter()
        .flatten()
        .min(),
        needs: required_read(observed, &before, &status, &epochs.changes),
        reserve: epochs.reserve,
        grant: epochs.decision,
        status,
        additions,
    }
}

/// The next epoch and grant, and the writes that they require.
struct EpochPlan {
    decision: grant::GrantDecision,
    /// The owner of a lock outside Kubernetes, which gets no grants.
    external: Option<ExternalOwnership>,
    reserve: Option<Reservation>,
    recent_owners: Vec<RecentOwner>,
    changes: Changes,
    /// Whether the fence that prevents minting is still being read.
    is_reading_fence: bool,
    is_fence_misconfigured: bool,
}

impl EpochPlan {
    fn mark_active(&mut self, now: &Time) {
        self.decision.grant = self
            .decision
            .grant
            .take()
            .map(|grant| grant.activated(now.clone()));
        self.decision.revoked = self
            .decision
            .revoked
            .take()
            .map(|revoked| revoked.activated());
    }
}

/// Decides the next epoch and grant, and the reservation that they need.
fn plan_epochs(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    last_renewal: Option<Timestamp>,
    now: &Time,
) -> EpochPlan {
    let uid = observed.lock.uid().unwrap_or_default();
    let retired = retired_fences(observed, before);
    let settled = observed
        .fences
        .iter()
        .filter(|fence| !is_unfinished_activation(observed, before, fence));
    let fences: Vec<_> = settled.chain(&retired).cloned().collect();

    let unreadable = unreadable_fence(observed);
    let unreadable_cause = unreadable
        .as_ref()
        .map(|(name, unread)| (*name, unread.cause()));
    let input = grant_input(observed, before, &uid, &fences, unreadable_cause);
    let mut decision = grant::decide(&input, now);
    if let Some(grant) = decision
        .grant
        .as_mut()
        .filter(|grant| grant.term.pod_uid.is_none())
    {
        grant.term.pod_uid = late_pod_uid(observed, grant);
    }

    let mut recent_owners =
        recent_owners(observed, before, decision.grant.as_ref(), last_renewal, now);
    if closing::needs_epoch(observed, &decision, &recent_owners) {
        add_closing_epoch(&mut decision, &input, &mut recent_owners);
    }

    decision.rolled_back |=
        decision.epoch != before.epoch && closing::has_forgotten_owner(before, &fences);
    let any = decision.changes(&input) || !retired.is_empty();
    let mints = decision.epoch != before.epoch;

    let external = external_owner(observed, before);
    if let Some(external) = &external {
        decision.epoch = external.epoch;
        // A revocation from when the lock had a Lease carries an older epoch.
        decision.revoked = None;
    }

    let reserve = decision
        .reserve
        .clone()
        .or_else(|| reservation_for_retired(observed, &retired, &uid, decision.epoch));

    EpochPlan {
        changes: Changes {
            any,
            mints,
            reserves: reserve.is_some(),
        },
        is_reading_fence: matches!(unreadable, Some((_, UnreadFence::UnderWay))),
        is_fence_misconfigured: matches!(unreadable, Some((_, UnreadFence::Misconfigured(_)))),
        decision,
        external,
        reserve,
        recent_owners,
    }
}

/// Mints an epoch that closes fences to a former owner, and notes in `recent_owners` that no term had it.
fn add_closing_epoch(
    decision: &mut grant::GrantDecision,
    input: &grant::GrantInput<'_>,
    recent_owners: &mut [RecentOwner],
) {
    // If a grant is pending, its epoch becomes the closing epoch.
    let given_up = decision.grant.as_ref().map(|grant| grant.epoch);
    let highest = decision.epoch;
    decision.add_closing_epoch(input);

    if let Some(closing) = given_up
        .or(decision.epoch)
        .filter(|_| decision.epoch != highest)
    {
        recent::skip_closing_epoch(recent_owners, closing);
    }
}

/// Whether a fence has the current epoch but no holder yet, as during a PostgreSQL activation and after an
/// interrupted one. That is evidence of a rollback only if the boundary has refused the activation.
fn is_unfinished_activation(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    fence: &TrustedFence,
) -> bool {
    before.epoch.is_some_and(|epoch| epoch.get() == fence.epoch)
        && fence.holder.is_empty()
        && !matches!(
            observed.activations.get(&fence.boundary),
            Some(ActivationState::Superseded(_))
        )
}

/// The pod of a grant that became active without one. Some identities resolve only among the pods of a
/// ServiceAccount, and its boundary may be declared in the middle of a term.
fn late_pod_uid(observed: &LockSnapshot, grant: &Grant) -> Option<String> {
    observed
        .boundaries
        .iter()
        .find_map(BoundaryEntry::fenced_account)?;
    let pod = observed
        .pod
        .view()
        .filter(|_| holder(&observed.lease) == Some(&grant.holder))?;
    pod.existed_at(grant.since.0).then(|| pod.uid.clone())
}

/// The progress of the grant or revocation at the lock's boundaries.
struct ActivationPlan<'a> {
    all: Vec<(String, ActivationState)>,
    /// The activations that the grant waits for.
    blocking: Vec<(String, ActivationState)>,
    /// The error, if boundaries that could block the grant could not be listed.
    list_error: Option<&'a str>,
}

impl ActivationPlan<'_> {
    fn is_complete(&self) -> bool {
        self.list_error.is_none()
            && self
                .blocking
                .iter()
                .all(|(_, state)| *state == ActivationState::Done)
    }

    /// The boundaries at which an activation is started or retried.
    fn to_attempt(&self, observed: &LockSnapshot) -> impl Iterator<Item = String> {
        let is_due = |(name, state): &&(String, ActivationState)| match state {
            ActivationState::Done => false,
            // If the backend held it back, as during a drain, only another attempt makes progress.
            ActivationState::HeldBack(..) => observed.activations.get(name) == Some(state),
            _ => true,
        };
        self.all.iter().filter(is_due).map(|(name, _)| name.clone())
    }
}

/// Collects the state of each activation, and selects those that the grant waits for.
fn plan_activations<'a>(observed: &'a LockSnapshot, epochs: &EpochPlan) -> ActivationPlan<'a> {
    let all = activations(observed, &epochs.decision, &epochs.recent_owners);
    let is_blocking = |name: &str| {
        observed
            .boundaries
            .iter()
            .any(|b| b.name == name && blocks_grant(observed, b))
    };
    let is_critical = observed.lock.spec.class == LockClass::CorrectnessCritical;

    ActivationPlan {
        blocking: all
            .iter()
            .filter(|(name, _)| is_blocking(name))
            .cloned()
            .collect(),
        list_error: observed
            .boundaries_unread
            .as_deref()
            .filter(|_| is_critical),
        all,
    }
}

/// The lock's verdict and the findings behind it.
struct Assessment {
    evaluation: fencedlock_rules::lock::LockEvaluation,
    fencing: Fencing,
    boundaries: Vec<RequiredBoundary>,
    ownership: Ownership,
    owner: OwnerUnique,
    rollback: Option<(&'static str, String)>,
    health: Vec<ConditionDraft>,
}

/// Evaluates the boundaries, the ownership and the verdict that follows from them.
fn assess(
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

    let specs = observed
        .boundaries
        .iter()
        .filter_map(BoundaryEntry::spec_and_check);
    let behind = lagging_boundaries(
        &activations.all,
        &epochs.decision.standing,
        epochs.external.as_ref(),
    );
    let facts = fencedlock_rules::lock::LockVerdictInput {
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

    let evaluation = fencedlock_rules::lock::evaluate(&facts);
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
fn borrow_cause<'a>(cause: Option<&'a (&'static str, String)>) -> Option<(&'static str, &'a str)> {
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
    health.extend(
        lease(observed)
            .and_then(|lease| health::lease_renewed(lease, has_lapsed, &before.conditions)),
    );
    health
}

/// Builds the next status. Also returns the time at which `Stalled` becomes true.
fn next_status(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    epochs: &EpochPlan,
    activations: &ActivationPlan<'_>,
    assessment: &Assessment,
    now: &Time,
) -> (FencedLockStatus, Option<Timestamp>) {
    let spec = &observed.lock.spec;
    let EpochPlan {
        decision, external, ..
    } = epochs;
    let Assessment {
        evaluation,
        fencing,
        boundaries,
        ownership,
        ..
    } = assessment;

    let (conditions, stalls_at) =
        next_conditions(observed, before, epochs, activations, assessment);

    let owner_epoch = decision.recorded().map(OwnerRecord::epoch);
    let mut status = FencedLockStatus {
        observed_generation: observed.lock.metadata.generation,
        verdict: Some(evaluation.verdict),
        reason: Some(evaluation.reason.to_owned()),
        fenced: None,
        epoch: decision.epoch,
        grant: decision.grant.clone(),
        revoked: decision.revoked.clone(),
        owner: ownership.status.clone(),
        recent_owners: epochs.recent_owners.clone(),
        terms: before.terms.clone(),
        boundary_summary: summary(spec.class, evaluation.summary),
        boundaries: boundary_statuses(observed, boundaries, &activations.all, owner_epoch, before),
        proven_at: evaluation.proven_at.map(|at| Time(truncate_to_seconds(at))),
        conditions,
    };

    if observed.is_list_refused {
        report_refused_list(&mut status);
    }
    if before.fenced.is_some() || status != *before {
        // The field alone must not trigger a write, because an older CRD prunes it.
        status.fenced = Some(fencing.fenced);
    }

    let refused = |epoch| terms::refused(&observed.boundaries, epoch);
    // Terms per key are not recorded.
    let single_owner = external.as_ref().filter(|_| !spec.has_database_epochs());
    status.terms = terms::next(before, &status, single_owner, refused, now);

    (status, stalls_at)
}

/// Builds the next conditions. Also returns the time at which `Stalled` becomes true.
fn next_conditions(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    epochs: &EpochPlan,
    activations: &ActivationPlan<'_>,
    assessment: &Assessment,
) -> (Vec<Condition>, Option<Timestamp>) {
    let spec = &observed.lock.spec;
    let EpochPlan {
        decision, external, ..
    } = epochs;
    let Assessment {
        evaluation,
        fencing,
        boundaries,
        ownership,
        owner,
        rollback,
        health,
    } = assessment;

    let facts = LockFacts {
        judgement: evaluation,
        class: spec.class,
        rollout: spec.rollout,
        boundaries,
        boundaries_unread: activations.list_error,
        epoch_active: &ownership.active,
        owner,
        went_back: borrow_cause(rollback.as_ref()),
        takes_refused: external
            .as_ref()
            .and_then(|external| external.refused.as_deref()),
        not_carried_out: ineffective_revocation(observed, decision),
        generation: observed.lock.metadata.generation,
    };

    let (mut conditions, stalls_at) =
        conditions::lock(&facts, fencing, &before.conditions, observed.now);
    conditions.extend(merge(
        &before.conditions,
        health.clone(),
        facts.generation,
        observed.now,
    ));

    (conditions, stalls_at)
}

/// Changes the reason `BoundaryUnreadable` to `Forbidden`. The rules do not know why the boundaries are unreadable.
fn report_refused_list(status: &mut FencedLockStatus) {
    let of_conditions = status
        .conditions
        .iter_mut()
        .map(|condition| &mut condition.reason);
    for reported in of_conditions.chain(&mut status.reason) {
        if reported == reason::BOUNDARY_UNREADABLE {
            reason::FORBIDDEN.clone_into(reported);
        }
    }
}

/// The owner status and `EpochActive` condition for the holder of the lock's Lease.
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

/// The reservation, if one is needed, that keeps future epochs above the fences of removed boundaries.
fn reservation_for_retired(
    observed: &LockSnapshot,
    retired: &[TrustedFence],
    uid: &str,
    epoch: Option<Epoch>,
) -> Option<Reservation> {
    let reservation = observed.reservation.as_ref().ok()?.as_ref();
    retired
        .iter()
        .filter_map(|fence| mint::retire(fence.epoch, uid, epoch, reservation))
        .max_by_key(|reservation| reservation.last)
}

/// The term that this decision starts, if any.
fn new_term(observed: &LockSnapshot, epochs: &grant::GrantDecision) -> Option<NewTerm> {
    let workload = observed.pod.view().and_then(|pod| pod.workload.clone());
    epochs.began.map(|rule| NewTerm {
        rule,
        workload,
        lasts: lease(observed).and_then(|lease| lease.duration_seconds),
    })
}

/// The largest amount by which a Lease's `renewTime` may be in the future without a warning.
const MAX_FUTURE_RENEW_TIME: SignedDuration = SignedDuration::from_hours(24);

/// Returns a warning if a new owner wrote a `renewTime` far in the future. Epochs do not depend on it, but
/// other clients may.
fn future_renew_time_warning(
    observed: &LockSnapshot,
    epochs: &grant::GrantDecision,
) -> Option<EventDraft> {
    let lease = lease(observed).filter(|_| epochs.began.is_some())?;
    let renewed = lease
        .renew_time
        .filter(|at| at.duration_since(observed.now) > MAX_FUTURE_RENEW_TIME)?;

    let note = format!(
        "Lease {:?} has renewTime {renewed}, which is in the future. Epochs do not depend on that, but a \
         client that compares it with its own clock never takes the lock over. Correct the clock, or the \
         client of {:?}",
        coordinator(&observed.lock),
        holder(&observed.lease).map_or_else(String::new, |holder| shorten(holder.as_str(), 80)),
    );
    Some(EventDraft {
        reason: "LeaseTimeToCome",
        warning: true,
        note,
        began: None,
    })
}

/// The `OwnerUnique` condition of a lock with an external coordinator.
fn external_owner_unique(coordinator: &str) -> OwnerUnique {
    let message = format!(
        "{coordinator} decides who owns the lock, and the operator cannot identify the owner's process"
    );
    OwnerUnique {
        status: Truth::Unknown,
        reason: reason::OPAQUE,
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
        return unknown(reason::HOLDER_UNUSABLE, error.to_string());
    }

    let identity = observed
        .lock
        .spec
        .coordinator
        .lease
        .as_ref()
        .map(|l| l.identity)
        .unwrap_or_default();
    let lease = match &observed.lease {
        // An unreadable Lease may still have a holder.
        LeaseRead::Forbidden(permission) => {
            return unknown(
                reason::FORBIDDEN,
                format!("the operator may not {permission}"),
            );
        }
        LeaseRead::Unreadable(cause) => return unknown(reason::LEASE_UNREADABLE, cause.clone()),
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
            ActivationState::HeldBack(reason::DRAINING, _) => None,
            ActivationState::HeldBack(reason, cause) => Some((*reason, cause.clone())),
            _ => None,
        });
    match held_back.filter(|_| is_active && evaluation.status == Truth::True) {
        Some((reason, cause)) => unknown(reason, cause),
        None => evaluation,
    }
}

/// The changes that applying a decision would make.
struct Changes {
    /// Whether an epoch, a grant or their persisted records would change.
    any: bool,
    /// Whether an epoch would be minted.
    mints: bool,
    /// Whether epochs would be reserved.
    reserves: bool,
}

/// The first read that is still missing before the change from `before` to `next` may be applied.
fn required_read(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    next: &FencedLockStatus,
    changes: &Changes,
) -> Option<RequiredRead> {
    // A watch that has stalled also delivers no renewals.
    let reports_lapse =
        |status: &FencedLockStatus| is_false(&status.conditions, on_lock::LEASE_RENEWED);
    if (changes.any || reports_lapse(next) && !reports_lapse(before))
        && observed.freshness == Freshness::Cached
    {
        Some(RequiredRead::FreshReads)
    } else if changes.reserves && observed.freshness != Freshness::AllRead {
        Some(RequiredRead::FreshLock)
    } else if (changes.mints || observed.is_superseded()) && !observed.fences_read {
        Some(RequiredRead::Fences)
    } else if !observed.boundaries_fresh
        && (!lists_all_boundaries(observed, before, next)
            || changes_external_rollback(observed, before, next))
    {
        Some(RequiredRead::FreshBoundaries)
    } else {
        None
    }
}

/// Whether the new status begins or ceases to report a rollback that follows from the boundaries' statuses. A cached
/// boundary may be older than the one from which another replica wrote the old status.
fn changes_external_rollback(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    next: &FencedLockStatus,
) -> bool {
    let reports = |status: &FencedLockStatus| {
        find(&status.conditions, on_lock::EPOCH_MONOTONIC)
            .is_some_and(|c| c.reason == reason::STATE_ROLLED_BACK)
    };
    observed.lock.spec.coordinator.external.is_some() && reports(next) != reports(before)
}

/// Whether the old and the new status are known to list every boundary that may report a proven contract.
fn lists_all_boundaries(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    next: &FencedLockStatus,
) -> bool {
    let active = |status: &FencedLockStatus| {
        status
            .recorded()
            .filter(|recorded| recorded.is_active())
            .map(OwnerRecord::epoch)
    };
    let activates = active(next).is_some() && active(next) != active(before);

    // The lock was recreated: its name has a reservation, but its status has no epoch.
    let is_recreated = before.epoch.is_none()
        && next.epoch.is_some()
        && matches!(observed.reservation, Ok(Some(_)));

    // A boundary that the spec lists may exist without being in the cache yet.
    let is_missing = observed
        .boundaries
        .iter()
        .any(|entry| matches!(entry.state, BoundaryEntryState::Missing));

    let is_critical = observed.lock.spec.class == LockClass::CorrectnessCritical;
    let may_miss_one = is_critical
        && (is_recreated || activates && (is_missing || !enrolment::has_room(&before.boundaries)));
    !may_miss_one && enrolment::retains_all(&before.boundaries, &next.boundaries)
}

/// The first boundary whose unreadable fence prevents minting (docs/development/design.md, Epochs). Non-blocking
/// boundaries are skipped: if their fence is higher, their activation detects it.
fn unreadable_fence(observed: &LockSnapshot) -> Option<(&str, UnreadFence)> {
    observed
        .boundaries
        .iter()
        .filter(|b| blocks_grant(observed, b))
        .find_map(|b| {
            let unread = match &b.state {
                BoundaryEntryState::Unreadable(cause) | BoundaryEntryState::Malformed(cause) => {
                    UnreadFence::Failed(cause.clone())
                }
                _ => observed.unreadable_fences.get(&b.name)?.clone(),
            };
            Some((b.name.as_str(), unread))
        })
}

fn grant_input<'a>(
    observed: &'a LockSnapshot,
    before: &'a FencedLockStatus,
    uid: &'a str,
    fences: &'a [TrustedFence],
    unreadable_fence: Option<(&'a str, &'a str)>,
) -> grant::GrantInput<'a> {
    grant::GrantInput {
        lock_uid: uid,
        epoch: before.epoch,
        grant: before.grant.as_ref(),
        revoke: observed.lock.spec.revoke.as_ref(),
        revoked: before.revoked.as_ref(),
        lease: &observed.lease,
        shared_with: observed.older.as_deref(),
        pod_uid: observed.pod.uid(),
        floor: observed.lock.spec.epoch_floor,
        reservation: &observed.reservation,
        remembered: observed.remembered,
        fences,
        unreadable_fence,
    }
}

/// The coordinator's name for messages.
fn coordinator(lock: &FencedLock) -> &str {
    let spec = &lock.spec.coordinator;
    let lease = spec.lease.as_ref().map(|l| l.name.as_str());
    lease
        .or_else(|| spec.external.as_ref().map(|e| e.system.as_str()))
        .unwrap_or_default()
}

/// The fences of boundaries that were removed since the last status write. They are trusted because the
/// operator had activated their guards.
fn retired_fences(observed: &LockSnapshot, before: &FencedLockStatus) -> Vec<TrustedFence> {
    before
        .boundaries
        .iter()
        .filter(|entry| !still_exists(observed, &entry.name))
        .filter_map(|entry| recorded_fence(before, entry))
        .collect()
}

/// True unless the boundary is known to be deleted or to belong to another lock.
fn still_exists(observed: &LockSnapshot, name: &str) -> bool {
    observed.boundaries.iter().any(|b| {
        b.name == name
            && matches!(
                b.state,
                BoundaryEntryState::Present { .. }
                    | BoundaryEntryState::Unreadable(_)
                    | BoundaryEntryState::Malformed(_)
            )
    })
}

/// The fence that the lock's status records for a boundary. Its holder is known only at the epoch of the grant.
fn recorded_fence(status: &FencedLockStatus, entry: &BoundaryStatus) -> Option<TrustedFence> {
    let epoch = entry.fence?;
    let grant = status.grant.as_ref().filter(|grant| grant.epoch == epoch);

    Some(TrustedFence {
        boundary: entry.name.clone(),
        epoch: epoch.get(),
        holder: grant
            .map(|grant| grant.holder.as_str().to_owned())
            .unwrap_or_default(),
    })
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
            refuses_by,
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
                refuses_by: *refuses_by,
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

/// The next `status.recentOwners`: the pods that held earlier epochs.
fn recent_owners(
    observed: &LockSnapshot,
    before: &FencedLockStatus,
    grant: Option<&Grant>,
    last_renewal: Option<Timestamp>,
    now: &Time,
) -> Vec<RecentOwner> {
    let last = before
        .grant
        .as_ref()
        .filter(|last| grant.is_none_or(|grant| grant.epoch != last.epoch));
    let recent = match last {
        Some(last) => {
            let end = recent::term_end(last, lease(observed), last_renewal, now);
            recent::record_ended_grant(&before.recent_owners, last, observed.living.as_ref(), &end)
        }
        None => before.recent_owners.clone(),
    };

    match (grant, observed.pod.view()) {
        // The entry is the only record that the pod must be drained.
        (Some(grant), Some(pod))
            if next_restart_drain_end(observed, Some(grant), &recent).is_none() =>
        {
            recent::prune_restarted(&recent, grant, pod, &pod_requirements(observed).containers)
        }
        _ => recent,
    }
}

/// The reason and message for `EpochMonotonic=False`. A rollback is reported until the next grant is active.
fn rollback(
    epochs: &grant::GrantDecision,
    before: &FencedLockStatus,
) -> Option<(&'static str, String)> {
    if let GrantOutcome::NotMinted(
        error @ (MintError::FenceImplausible { .. } | MintError::JumpTooLarge { .. }),
    ) = &epochs.standing
    {
        return Some((reason::FENCE_IMPLAUSIBLE, error.to_string()));
    }

    let was_reported =
        find(&before.conditions, on_lock::EPOCH_MONOTONIC).is_some_and(|c| c.status == "False");
    let is_active = epochs.recorded().is_some_and(OwnerRecord::is_active);
    (epochs.rolled_back || (was_reported && !is_active)).then(|| {
        let message = "a boundary or the reservation has a higher epoch than the lock, so something \
                       was restored from a backup. Keep writers stopped until every boundary shows the next \
                       grant's epoch as its fence";
        (reason::STATE_ROLLED_BACK, message.to_owned())
    })
}

/// The `Ready` message for a `spec.revoke` that names an ended or unknown term. A user may be waiting for it
/// to take effect.
fn ineffective_revocation(
    observed: &LockSnapshot,
    epochs: &grant::GrantDecision,
) -> Option<&'static str> {
    let request = observed.lock.spec.revoke.as_ref()?;
    let is_known = epochs
        .grant
        .as_ref()
        .is_some_and(|grant| request.names(grant))
        || epochs.revoked.is_some();
    (!is_known).then_some(
        "this generation was evaluated. spec.revoke names a term that has ended: it has no effect, and you \
         may remove it",
    )
}

/// The next `status.boundarySummary`, such as `2/3`.
fn summary(class: LockClass, (good, all): (usize, usize)) -> Option<String> {
    (class == LockClass::CorrectnessCritical || all > 0).then(|| format!("{good}/{all}"))
}

/// The next `status.boundaries`.
fn boundary_statuses(
    observed: &LockSnapshot,
    required: &[RequiredBoundary],
    activations: &[(String, ActivationState)],
    epoch: Option<Epoch>,
    before: &FencedLockStatus,
) -> Vec<BoundaryStatus> {
    let current = observed
        .boundaries
        .iter()
        .zip(required)
        .map(|(entry, required)| {
            let recorded = before.boundaries.iter().find(|b| b.name == entry.name);
            let is_activated = activations
                .iter()
                .any(|(name, state)| *name == entry.name && *state == ActivationState::Done);
            boundary_status(
                observed,
                entry,
                required,
                recorded,
                epoch.filter(|_| is_activated),
            )
        });

    // A fence that could not be put into the reservation must not be forgotten: it stays until that succeeds.
    let is_gone = |b: &&BoundaryStatus| {
        b.fence.is_some() && observed.boundaries.iter().all(|c| c.name != b.name)
    };
    let unreserved = before
        .boundaries
        .iter()
        .filter(|_| observed.reservation.is_err())
        .filter(is_gone)
        .cloned();

    let mut all: Vec<_> = unreserved.chain(current).collect();
    if observed.boundaries_unread.is_some() {
        enrolment::restore_missing(&before.boundaries, &mut all);
    }
    all.truncate(MAX_BOUNDARIES);
    all
}

/// One entry of `status.boundaries`. `recorded` is the boundary's previous entry, and `activated` is the owner's epoch
/// if the boundary has been activated with it.
fn boundary_status(
    observed: &LockSnapshot,
    entry: &BoundaryEntry,
    required: &RequiredBoundary,
    recorded: Option<&BoundaryStatus>,
    activated: Option<Epoch>,
) -> BoundaryStatus {
    let earlier = recorded.and_then(|recorded| recorded.fence);
    let mut status = BoundaryStatus {
        name: entry.name.clone(),
        uid: None,
        type_: None,
        mode: None,
        verdict: None,
        fence: None,
        contract: None,
        observed_generation: None,
    };

    if let (BoundaryEntryState::Present { object, .. }, BoundaryLookup::Present(present)) =
        (&entry.state, &required.found)
    {
        status.uid.clone_from(&object.metadata.uid);
        status.mode = object.spec.guard_mode();
        status.type_ = Some(present.type_);
        status.verdict = Some(present.judgement.verdict);
        status.contract = present.judgement.contract;
        status.observed_generation = object.metadata.generation;

        let reported = object
            .status
            .as_ref()
            .and_then(|status| status.fence.as_ref())
            .map(|fence| fence.epoch);
        status.fence = if observed.lock.spec.is_keyed_at(&object.spec) {
            reported.or(earlier)
        } else if observed.lock.spec.is_taken_at(&object.spec) {
            reported
        } else {
            activated.or(earlier)
        };
    } else if let BoundaryEntryState::Unreadable(_) | BoundaryEntryState::Malformed(_) = entry.state
    {
        return recorded.cloned().unwrap_or(status);
    } else if observed.reservation.is_err() {
        status.fence = earlier;
    }

    status
}

#[cfg(test)]
mod tests;

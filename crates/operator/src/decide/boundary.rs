//! Computes a WriteBoundary's next status and Events from its observed state. Pure: no client, no clock.
//!
//! Start with [`decide`]. The lock's reconcile performs activations; this module only reports their results.

use std::time::Duration;

use fencedlock_core::{
    api::{
        self, Fence, FencedLock, ReplicationStatus, RiskAcceptance, WriteBoundary,
        WriteBoundaryStatus,
        conditions::{boundary::GUARD_INSTALLED, find},
    },
    epoch::{Epoch, EpochFloor},
    util::text::{shorten, truncate_to_seconds},
};
use fencedlock_rules::{
    conditions::{health, orphans},
    findings::{
        evidence::{Evidence, LockState},
        refusals::lockout,
    },
    spec::acceptance,
};
use fencedlock_store::{Owner, fence, restore::GuardHistory};
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::{Condition, Time},
    jiff::Timestamp,
};

use super::{
    activations::has_fence_of,
    boundary_snapshot::{BoundarySnapshot, KnownFence},
    events::{self, EventDraft},
    failover, observing,
    problems::{self, ProblemFacts},
    refusals::{Refusals, controller_lockout_event},
    rollback,
};

/// The shortest time until a standby is forgotten. It may be overdue until the store answers again.
const STANDBY_EXPIRY_DELAY: Duration = Duration::from_secs(5);

/// The next status and follow-up actions for a boundary.
#[derive(Clone, Debug)]
pub(crate) struct BoundaryDecision {
    /// The next status.
    pub status: WriteBoundaryStatus,
    /// Events to write.
    pub(crate) announcements: Vec<EventDraft>,
    /// Events to write on the boundary's lock.
    pub(crate) lock_events: Vec<EventDraft>,
    /// The number of refused writes that this status is the first to count.
    pub(crate) newly_refused: u64,
    /// Whether the fence is no longer at the activated owner, so that the activation must be repeated.
    pub(crate) needs_reactivation: bool,
    /// Whether other locks may rely on the guard.
    pub(crate) is_guard_proven: bool,
    /// The time at which this decision expires even if no input changes.
    pub(crate) until: Option<Timestamp>,
}

/// Evaluates a boundary and computes its next status and Events.
pub(crate) fn decide(observed: &BoundarySnapshot<'_>, problems: &ProblemFacts) -> BoundaryDecision {
    let BoundarySnapshot {
        boundary,
        lock_state,
        unreported,
        now,
        ..
    } = observed;

    let facts = fencedlock_rules::verdict::boundary::BoundaryVerdictInput {
        spec: &boundary.spec,
        field_errors: &observed.field_errors,
        target_shared: None,
        lock: lock_state,
        evidence: &observed.evidence,
        now: *now,
    };
    let evaluation = fencedlock_rules::verdict::boundary::evaluate(&facts);

    let owner = owner(observed.lock, |_| observed.is_activated)
        .map(|owner| (owner.epoch, owner.holder().to_owned()));
    let needs_reactivation = |seen: &KnownFence| {
        lock_state.is_missed_by(seen.as_ref()) || (owner.is_some() && *seen != owner)
    };

    let fence = next_fence(observed);
    let mut refusals = Refusals::recorded(boundary);
    let (newly_refused, mut lock_events) = refusals.count(observed, fence.as_ref());
    let status = next_status(observed, problems, &evaluation, fence, refusals);
    lock_events.extend(controller_lockout_event(boundary, &status));

    let rolled_back = fence_rolled_back(boundary, lock_state, unreported.fence.as_ref());

    let event_input = events::ExaminationEvents {
        rolled_back: rolled_back.as_deref(),
        void: unreported.void.as_deref(),
        refused: newly_refused,
        last_refused: observed
            .last
            .as_ref()
            .and_then(|last| last.last_refused.as_deref()),
        examined: observed.evidence.seen().filter(|seen| seen.examined),
    };

    let acceptance_changes_at = accepted(boundary, *now).and_then(|(_, _, until)| until);
    let guard_proven_until = fencedlock_rules::verdict::boundary::guard_proven_until(&facts);
    BoundaryDecision {
        newly_refused,
        lock_events,
        is_guard_proven: guard_proven_until.is_some(),
        announcements: events::boundary(boundary.status.as_ref(), &status, &event_input),
        needs_reactivation: unreported.fence.as_ref().is_some_and(needs_reactivation),
        until: [
            evaluation.until,
            guard_proven_until,
            acceptance_changes_at,
            next_expiry(observed, &status),
        ]
        .into_iter()
        .flatten()
        .min(),
        status,
    }
}

/// The first time at which a lock-out ends, or a standby is forgotten.
fn next_expiry(observed: &BoundarySnapshot<'_>, status: &WriteBoundaryStatus) -> Option<Timestamp> {
    let lockout_ends =
        lockout(observed.boundary, &status.refusals, observed.now).map(|(_, until)| until);
    let standby_expires = status
        .replication
        .as_ref()
        .and_then(failover::next_expiry)
        .map(|end| end.max(observed.now + STANDBY_EXPIRY_DELAY));

    lockout_ends.into_iter().chain(standby_expires).min()
}

/// The owner that the fence should admit: the active owner, or the pending owner once activated at this
/// boundary.
pub(crate) fn owner(
    lock: Option<&FencedLock>,
    is_activated: impl FnOnce(&Owner) -> bool,
) -> Option<Owner> {
    let recorded = lock?.status.as_ref()?.recorded()?;
    let owner = Owner::from(recorded);
    (recorded.is_active() || is_activated(&owner)).then_some(owner)
}

/// Returns the boundary's risk acceptance, its expiry state, and the time at which that state next changes.
fn accepted(
    boundary: &WriteBoundary,
    now: Timestamp,
) -> Option<(&RiskAcceptance, acceptance::ExpiryState, Option<Timestamp>)> {
    let accepted = boundary.spec.risk_acceptance.as_ref()?;
    let (term, until) = acceptance::expiry_state(accepted, now, acceptance::WARNING_PERIOD);
    Some((accepted, term, until))
}

/// Whether the boundary's status contains a proof.
pub(crate) fn has_published_proof(boundary: &WriteBoundary) -> bool {
    boundary
        .status
        .as_ref()
        .is_some_and(|status| status.proof.is_some())
}

/// Whether the fence is below the one in the status, which indicates a restore. A database without a fence
/// has lost it, but a Kubernetes object without one is new.
pub(crate) fn is_rolled_back(boundary: &WriteBoundary, now: Option<Epoch>) -> bool {
    let recorded = boundary
        .status
        .as_ref()
        .and_then(WriteBoundaryStatus::fence_epoch);
    let may_be_new = now.is_none() && boundary.spec.type_.kind().may_be_new;
    now < recorded && !may_be_new
}

/// Whether a fence that the workers move has fallen below the recorded one. `read` is its epoch; with keys, the highest
/// epoch of all. A lock whose floor is at or above the recorded epoch does not count, because that floor has voided
/// every claim that a restore could bring back.
pub(crate) fn is_taken_fence_rolled_back(
    boundary: &WriteBoundary,
    lock: &FencedLock,
    read: Epoch,
) -> bool {
    // The fence of another kind of guard cannot be compared.
    let is_keyed = lock.spec.is_keyed_at(&boundary.spec);
    let status = boundary
        .status
        .as_ref()
        .filter(|status| status.keys.is_some() == is_keyed);
    let recorded = status.and_then(WriteBoundaryStatus::fence_epoch);

    lock.spec.is_taken_at(&boundary.spec)
        && recorded
            .is_some_and(|recorded| read < recorded && lock.spec.epoch_floor < recorded.get())
}

/// The Event message for a fence that was rolled back, if it was.
fn fence_rolled_back(
    boundary: &WriteBoundary,
    lock_state: &LockState,
    seen: Option<&KnownFence>,
) -> Option<String> {
    let before = boundary.status.as_ref()?.fence.as_ref()?;
    let now = seen?.as_ref().map(|(epoch, _)| *epoch);

    let next_step = match lock_state {
        LockState::Found {
            active: Some(_), ..
        } => rollback::RAISED_AGAIN,
        lock_state if lock_state.is_missed_by(seen?.as_ref()) => {
            "The lock has no owner, so the operator raises it again without a holder"
        }
        // The lock's status was restored too, or the lock was recreated.
        _ => "Run fencedlock recover",
    };

    let (from, to) = (before.epoch.get(), now.map(Epoch::get));
    is_rolled_back(boundary, now)
        .then(|| rollback::describe(boundary.spec.type_, from, to, next_step))
}

/// The next value of `status.limits`.
fn limits(
    BoundarySnapshot {
        boundary,
        evidence,
        now,
        ..
    }: &BoundarySnapshot<'_>,
) -> Vec<api::Limit> {
    let Evidence::Seen(seen) = evidence else {
        return boundary
            .status
            .as_ref()
            .map_or_default(|status| status.limits.clone());
    };

    let limits = seen.findings.limits().map(|(name, limit)| api::Limit {
        name,
        detail: shorten(&limit.message, api::conditions::MAX_MESSAGE),
        accepted: acceptance::is_accepted(&boundary.spec, name, *now),
        has_remedy: limit.fix.is_some(),
    });
    limits.collect()
}

/// Builds the next status. A field for which this process has no reading keeps its recorded value.
fn next_status(
    observed: &BoundarySnapshot<'_>,
    facts: &ProblemFacts,
    evaluation: &fencedlock_rules::verdict::boundary::BoundaryEvaluation,
    fence: Option<Fence>,
    refusals: Refusals,
) -> WriteBoundaryStatus {
    let boundary = observed.boundary;
    let before = boundary.status.clone().unwrap_or_default();
    let last = observed.last.as_deref();
    let time = |at: Timestamp| Time(truncate_to_seconds(at));

    let mut next = WriteBoundaryStatus {
        observed_generation: boundary.metadata.generation,
        verdict: Some(evaluation.verdict),
        reason: Some(evaluation.reason.into()),
        contract: evaluation.contract,
        conditions: next_conditions(observed, &before, evaluation),
        mode: boundary.spec.guard_mode(),
        observing_since: boundary.spec.observes().then(|| {
            before
                .observing_since
                .clone()
                .unwrap_or_else(|| time(observed.now))
        }),
        fence,
        keys: observed.keys,
        observed: observed.would_refuse.clone(),
        limits: limits(observed),
        orphaned_guards: orphaned_guards(observed, &before),
        installed_at_floor: before.installed_at_floor,
        coverage: observed.coverage.clone().or(before.coverage),
        proof: observed.proof.clone(),
        drill: observed.drill.clone(),
        replication: observed
            .replication
            .clone()
            .filter(|known| *known != ReplicationStatus::default()),

        guard_counter: refusals.counter,
        unclaimed_counter: refusals.unclaimed_counter,
        refused: refusals.total,
        refusals: refusals.groups,
        last_refused_at: refusals.last_at,

        checked_at: observed.checked_at.map(time).or(before.checked_at),
        last_claim_at: last
            .and_then(|last| last.last_claim_at)
            .map(time)
            .or(before.last_claim_at),
        exempt_logins: last
            .and_then(|last| last.exempt_logins.clone())
            .map_or(before.exempt_logins, api::NameList::new),
        unlisted_writers: last
            .map_or(before.unlisted_writers, observing::unlisted_writers)
            .filter(|_| boundary.spec.observes()),

        // They describe the fields above.
        problems: Vec::new(),
    };

    next.installed_at_floor = installed_at_floor(observed, &next);
    next.problems = problems::of_boundary(observed, facts, evaluation, &next);
    next
}

/// The next `status.installedAtFloor`. It follows the lock's recoveries only while proof attempts find the guard.
fn installed_at_floor(
    observed: &BoundarySnapshot<'_>,
    next: &WriteBoundaryStatus,
) -> Option<EpochFloor> {
    let boundary = observed.boundary;
    let has_sql_guard =
        boundary.spec.type_.kind().guards_tables && boundary.spec.guard_mode().is_some();
    let floor = observed
        .lock
        .filter(|_| has_sql_guard)
        .map(|lock| lock.recovered_floor().unwrap_or(0));

    let is_installed = observed.evidence.seen().is_some_and(|seen| seen.examined)
        && find(&next.conditions, GUARD_INSTALLED)
            .is_some_and(|condition| condition.status == "True");
    let was_installed =
        next.fence.is_some() || GuardHistory::of(boundary, None) != GuardHistory::New;

    if is_installed {
        floor.max(next.installed_at_floor)
    } else {
        next.installed_at_floor
            .or_else(|| floor.filter(|_| was_installed))
    }
}

/// The next `status.orphanedGuards`. Only an attempt at a proof sees the other guards.
fn orphaned_guards(observed: &BoundarySnapshot<'_>, before: &WriteBoundaryStatus) -> Vec<String> {
    match observed.evidence.seen().filter(|seen| seen.examined) {
        Some(seen) => orphans::listed(&seen.findings)
            .map(|(name, _)| name.to_owned())
            .collect(),
        None => before.orphaned_guards.clone(),
    }
}

/// The next `status.fence`.
fn next_fence(observed: &BoundarySnapshot<'_>) -> Option<Fence> {
    let fence = activated_fence(observed)
        .or_else(|| last_known_fence(observed.boundary, observed.fence.as_ref(), observed.now));

    let before = observed.boundary.status.as_ref();
    let keyed = before.filter(|before| before.keys.is_some() && observed.keys.is_some());
    match keyed {
        // No rollback was found, so another leader has recorded a later reading.
        Some(before)
            if observed.unreported.fence.is_none()
                && epoch(fence.as_ref()) < before.fence_epoch() =>
        {
            before.fence.clone()
        }
        _ => fence,
    }
}

/// The next conditions: those behind the verdict, then those about the store's health and about mode Observe.
fn next_conditions(
    observed: &BoundarySnapshot<'_>,
    before: &WriteBoundaryStatus,
    evaluation: &fencedlock_rules::verdict::boundary::BoundaryEvaluation,
) -> Vec<Condition> {
    let BoundarySnapshot {
        boundary,
        evidence,
        last,
        now,
        ..
    } = observed;
    let generation = boundary.metadata.generation;

    let facts = fencedlock_rules::conditions::BoundaryFacts {
        type_: boundary.spec.type_,
        judged: evaluation,
        evidence,
        observes: boundary.spec.observes(),
        is_conditional: boundary.spec.is_conditional(),
        lock: &observed.lock_state,
        accepted: accepted(boundary, *now).map(|(accepted, term, _)| (accepted, term)),
        reconciled: observed.reconciled.as_ref(),
        generation,
    };
    let is_keyed = observed
        .lock
        .is_some_and(|lock| lock.spec.is_keyed_at(&boundary.spec));
    let mut conditions =
        fencedlock_rules::conditions::boundary(&facts, is_keyed, &before.conditions, *now);

    let health = health::of_boundary(boundary, evidence, &observed.health);
    conditions.extend(api::conditions::merge(
        &before.conditions,
        health,
        generation,
        *now,
    ));

    let findings = last.as_deref().map(observing::findings);
    conditions.extend(fencedlock_rules::conditions::observing::of_boundary(
        boundary, findings, *now,
    ));

    conditions
}

fn epoch(fence: Option<&Fence>) -> Option<Epoch> {
    fence.map(|fence| fence.epoch)
}

/// The fence that this process last read or set, or else the one in the status.
fn last_known_fence(
    boundary: &WriteBoundary,
    known: Option<&KnownFence>,
    now: Timestamp,
) -> Option<Fence> {
    let before = boundary
        .status
        .as_ref()
        .and_then(|status| status.fence.clone());

    let Some(known) = known else { return before };
    let (epoch, holder) = known.clone()?;
    let is_same = |fence: &Fence| fence.epoch == epoch && fence.holder == holder;

    // A fence that was read but not activated has no generation. It has a time only if it was closed at a guard of
    // Kubernetes objects, where the wait for a restarted pod depends on that.
    let is_closed = holder.is_empty() && boundary.spec.object_settings().is_some();
    let activated_at = is_closed.then(|| Time(truncate_to_seconds(now)));

    before.filter(is_same).or(Some(Fence {
        epoch,
        holder,
        activated_at,
        generation: None,
    }))
}

/// The next `status.fence`, if the lock's recorded owner was activated.
fn activated_fence(observed: &BoundarySnapshot<'_>) -> Option<Fence> {
    let boundary = observed.boundary;
    let owner = fence::owner(observed.lock?.status.as_ref()?)?;
    if !observed.is_activated {
        return None;
    }

    if has_fence_of(boundary, &owner) {
        // The status already shows this activation. Only an unreported reading of the fence overrides that: with
        // an older reading, the status would alternate between the two fences at every reconcile.
        return boundary
            .status
            .as_ref()?
            .fence
            .clone()
            .filter(|_| observed.unreported.fence.is_none());
    }

    // Keep the activation time if an earlier generation already had this fence.
    let known = boundary
        .status
        .as_ref()
        .and_then(|status| status.fence.as_ref());
    let known = known.filter(|fence| fence.epoch == owner.epoch && fence.holder == owner.holder());
    let since = known
        .and_then(|fence| fence.activated_at.clone())
        .unwrap_or_else(|| Time(truncate_to_seconds(observed.now)));

    Some(Fence {
        epoch: owner.epoch,
        holder: owner.holder().to_owned(),
        activated_at: Some(since),
        generation: boundary.metadata.generation,
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use fencedlock_store::{
        Examination,
        proof::{ClaimForm, GuardScope, Profile},
    };
    use serde_json::json;

    use super::*;
    use crate::decide::{
        boundary_snapshot::UnreportedResults, changes::boundary_needs_write,
        deferral::only_reports_takeover,
    };

    fn decide(observed: &BoundarySnapshot<'_>) -> BoundaryDecision {
        super::decide(observed, &ProblemFacts::default())
    }

    fn boundary(type_: &str) -> WriteBoundary {
        let spec = json!({"lockRef": {"name": "a"}, "type": type_});
        let status = json!({"fence": {"epoch": 7, "holder": "x"}});
        let object = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary", "metadata": {"name": "b"}, "spec": spec, "status": status});
        serde_json::from_value(object).unwrap()
    }

    fn at(epoch: u64) -> (Epoch, String) {
        (Epoch::new(epoch).unwrap(), "x".to_owned())
    }

    /// The message promises that the operator raises the fence only when it will.
    #[test]
    fn fence_rollback_message_names_the_next_step() {
        let owned = LockState::Found {
            active: Some(at(7)),
            vacant: None,
        };
        let free = |issued| LockState::Found {
            active: None,
            vacant: Epoch::new(issued).ok(),
        };
        let message_for = |type_: &str, lock_state: &LockState, seen: KnownFence| {
            fence_rolled_back(&boundary(type_), lock_state, Some(&seen))
        };
        let message = message_for("Postgres", &owned, Some(at(3))).unwrap();
        assert!(
            message.contains("at epoch 3: the database")
                && message.ends_with("The operator raises it again"),
            "{message}"
        );
        let message = message_for("Postgres", &free(7), Some(at(3))).unwrap();
        assert!(
            message.ends_with("raises it again without a holder"),
            "{message}"
        );
        // The lock's status was restored too, or the lock was recreated.
        for issued in [3, 0] {
            let message = message_for("Postgres", &free(issued), Some(at(3))).unwrap();
            assert!(message.ends_with("Run fencedlock recover"), "{message}");
        }
        assert!(
            message_for("Kubernetes", &free(7), Some(at(3)))
                .unwrap()
                .contains("the cluster was restored")
        );
        // A database without a fence has lost it; a Kubernetes object without one is new.
        assert!(
            message_for("Postgres", &owned, None)
                .unwrap()
                .contains("is gone")
        );
        assert_eq!(message_for("Kubernetes", &owned, None), None);
        assert_eq!(message_for("Postgres", &owned, Some(at(7))), None);
        assert_eq!(
            fence_rolled_back(&boundary("Postgres"), &owned, None),
            None,
            "the fence was not read"
        );
    }

    /// A boundary at epoch 7 of a lock whose owner has epoch 8.
    fn observed<'a>(boundary: &'a WriteBoundary, lock: &'a FencedLock) -> BoundarySnapshot<'a> {
        BoundarySnapshot::without_results(boundary, Some(lock))
    }

    /// The next status for a fence at `epoch`, a lock at epoch `lock`, and a proof that read
    /// `counter`.
    fn counted(
        before: &WriteBoundaryStatus,
        mode: &str,
        epoch: u64,
        lock: u64,
        counter: Option<u64>,
        unreported: u64,
    ) -> WriteBoundaryStatus {
        let mut boundary = boundary("Postgres");
        boundary.spec.mode = serde_json::from_value(json!(mode)).unwrap();
        boundary.status = Some(before.clone());
        let lock: FencedLock =
            serde_json::from_value(json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock", "metadata": {"name": "a"},
            "spec": {"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "a"}}}, "status": {"epoch": lock}}))
            .unwrap();
        let profile = Profile {
            contract: api::Contract::AfterActivation,
            writes: api::WritesPerEpoch::Many,
            claim: ClaimForm::Text,
            names_holder: true,
            stays_on_connection: true,
            judges: GuardScope::Everything,
        };
        let begun = Examination::begun(profile, String::new(), String::new());
        let found = |refused| Examination {
            refused: Some(refused),
            last_refused: Some("role app".into()),
            ..begun.clone()
        };
        let seen = observed(&boundary, &lock);
        let unreported = UnreportedResults {
            refused: unreported,
            ..UnreportedResults::default()
        };
        let would_refuse = seen.boundary.spec.observes().then_some(api::Observed {
            would_refuse: counter,
            last: None,
            counted_at: None,
            writers: Vec::new(),
        });
        decide(&BoundarySnapshot {
            fence: Some(Some(at(epoch))),
            last: counter.map(|refused| Arc::new(found(refused))),
            counter,
            unreported,
            would_refuse,
            ..seen
        })
        .status
    }

    #[test]
    fn a_trial_keeps_its_start_until_the_mode_changes() {
        let start = json!({"observingSince": "1969-12-01T00:00:00Z"});
        let before: WriteBoundaryStatus = serde_json::from_value(start).unwrap();

        let continued = counted(&before, "Observe", 7, 7, None, 0);
        assert_eq!(continued.observing_since, before.observing_since);

        let enforcing = counted(&continued, "Enforce", 7, 7, None, 0);
        assert_eq!(enforcing.observing_since, None);

        let repeated = counted(&enforcing, "Observe", 7, 7, None, 0);
        assert!(repeated.observing_since > before.observing_since);
    }

    #[test]
    fn the_last_refusal_is_dated_in_both_modes_and_outlasts_its_epoch() {
        let status = json!({"guardCounter": 5, "lastRefusedAt": "1969-12-01T00:00:00Z"});
        let before: WriteBoundaryStatus = serde_json::from_value(status).unwrap();

        for mode in ["Observe", "Enforce"] {
            let quiet = counted(&before, mode, 8, 8, Some(5), 0);
            assert_eq!(quiet.last_refused_at, before.last_refused_at, "{mode}");

            let refusing = counted(&before, mode, 7, 7, Some(6), 0);
            assert!(refusing.last_refused_at > before.last_refused_at, "{mode}");
        }
    }

    #[test]
    fn only_the_next_epoch_of_a_recent_grant_may_be_reported_late() {
        let since = "1970-01-01T00:00:00Z";
        let grant = json!({"epoch": 8, "holder": "x", "state": "Active", "since": since, "term": {"leaseUid": "u"}});
        let lock: FencedLock = serde_json::from_value(
            json!({"metadata": {"name": "a"}, "status": {"epoch": 8, "grant": grant},
            "spec": {"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "a"}}}}),
        )
        .unwrap();
        let proof = |at: &str| json!({"provenAt": at, "server": "s", "guard": "g"});
        let may_wait_after = |proven_at: Option<&str>, second, status: serde_json::Value| {
            let mut boundary = boundary("Postgres");
            let recorded = proven_at.map(|at| serde_json::from_value(proof(at)).unwrap());
            boundary.status.as_mut().unwrap().proof = recorded;
            let decision = BoundaryDecision {
                status: serde_json::from_value(status).unwrap(),
                announcements: Vec::new(),
                newly_refused: 0,
                needs_reactivation: false,
                is_guard_proven: true,
                until: None,
                ..decide(&observed(&boundary, &lock))
            };
            let now = Timestamp::from_second(second).unwrap();
            only_reports_takeover(
                &BoundarySnapshot {
                    now,
                    ..observed(&boundary, &lock)
                },
                &decision,
            )
        };
        let may_wait = |second, status| may_wait_after(None, second, status);
        let fence = |epoch: u64| json!({"epoch": epoch, "holder": "x"});
        let renewed = json!({"fence": fence(8), "proof": proof(since)});
        assert!(may_wait_after(
            Some("1969-12-31T23:50:00Z"),
            1,
            renewed.clone()
        ));
        assert!(
            !may_wait_after(Some("1969-12-31T23:45:30Z"), 1, renewed.clone()),
            "it expires soon"
        );
        assert!(!may_wait(1, renewed), "it is the first");
        assert!(may_wait(1, json!({"fence": fence(8)})));
        assert!(!may_wait(30, json!({"fence": fence(8)})));
        assert!(
            !may_wait(1, json!({"fence": fence(9)})) && !may_wait(1, json!({"fence": fence(6)}))
        );
        assert!(!may_wait(
            1,
            json!({"fence": fence(8), "verdict": "Violated"})
        ));
    }

    /// Invariant 5: with `epochs: Database`, workers take keys all the time, which must not cause status writes.
    #[test]
    fn rising_epoch_of_keys_is_published_only_with_another_change() {
        let coordinator =
            json!({"external": {"system": "Redis", "token": "None", "epochs": "Database"}});
        let lock = json!({"metadata": {}, "spec": {"class": "CorrectnessCritical", "coordinator": coordinator}});
        let lock: FencedLock = serde_json::from_value(lock).unwrap();
        let next =
            |before: Option<&WriteBoundaryStatus>, highest, applied_floor, went_back: bool| {
                let boundary = WriteBoundary {
                    status: before.cloned(),
                    ..boundary("Postgres")
                };
                let fence = Some(Some(at(highest)));
                let unreported = UnreportedResults {
                    fence: fence.clone().filter(|_| went_back),
                    ..UnreportedResults::default()
                };
                let keys = Some(api::KeyFences {
                    estimated_count: highest,
                    applied_floor,
                });
                decide(&BoundarySnapshot {
                    fence,
                    keys,
                    unreported,
                    ..observed(&boundary, &lock)
                })
                .status
            };
        let first = next(None, 10, 0, false);
        let recorded = WriteBoundary {
            status: Some(first.clone()),
            ..boundary("Postgres")
        };
        assert!(!boundary_needs_write(
            &recorded,
            &next(Some(&first), 500, 0, false)
        ));
        assert!(
            !boundary_needs_write(&recorded, &next(Some(&first), 5, 0, false)),
            "another replica has read it later"
        );
        for (highest, applied_floor, went_back) in [(500, 100, false), (5, 0, true)] {
            let status = next(Some(&first), highest, applied_floor, went_back);
            assert!(boundary_needs_write(&recorded, &status));
            assert_eq!(epoch(status.fence.as_ref()).map(Epoch::get), Some(highest));
            assert_eq!(
                status.keys,
                Some(api::KeyFences {
                    estimated_count: highest,
                    applied_floor
                })
            );
        }
    }

    #[test]
    fn each_refused_write_is_counted_once() {
        let count = |status: &WriteBoundaryStatus| {
            status
                .refused
                .as_ref()
                .map(|refused| (refused.epoch.get(), refused.count))
        };
        let begun = boundary("Postgres").status.unwrap();
        // The first counter value is only a baseline.
        let first = counted(&begun, "Enforce", 7, 7, Some(40), 0);
        assert_eq!((count(&first), first.guard_counter), (None, Some(40)));
        let some = counted(&first, "Enforce", 7, 7, Some(43), 3);
        assert_eq!(
            (count(&some), some.refused.as_ref().unwrap().last.as_deref()),
            (Some((7, 3)), Some("role app"))
        );
        assert_eq!(
            counted(&some, "Enforce", 7, 7, Some(43), 3),
            some,
            "recorded refusals are not counted again"
        );
        // Another operator process, before and after its first proof.
        assert_eq!(
            count(&counted(&some, "Enforce", 7, 7, None, 3)),
            Some((7, 3))
        );
        let more = counted(&some, "Enforce", 7, 7, Some(45), 0);
        assert_eq!(count(&more), Some((7, 5)));
        // The guard was reinstalled, which reset its counter.
        assert_eq!(
            count(&counted(&more, "Enforce", 7, 7, Some(2), 2)),
            Some((7, 7))
        );
        // The fence moves to the next epoch.
        let next = counted(&more, "Enforce", 8, 8, Some(45), 0);
        assert_eq!(count(&next), None);
        assert_eq!(
            count(&counted(&next, "Enforce", 8, 8, Some(46), 1)),
            Some((8, 1))
        );
        assert_eq!(
            count(&counted(&more, "Enforce", 8, 7, Some(45), 0)),
            Some((7, 5)),
            "the lock has not seen that yet"
        );
    }

    /// A PostgreSQL sequence jumps ahead on a promoted standby.
    #[test]
    fn server_change_resets_the_counter_baseline() {
        let mut begun = boundary("Postgres").status.unwrap();
        let proof = |server: &str| json!({"provenAt": "2026-12-01T00:00:00Z", "server": server, "guard": "g"});
        begun.guard_counter = Some(40);
        begun.proof = serde_json::from_value(proof("another")).unwrap();
        assert_eq!(counted(&begun, "Enforce", 7, 7, Some(72), 32).refused, None);
        begun.proof = serde_json::from_value(proof("")).unwrap();
        assert_eq!(
            counted(&begun, "Enforce", 7, 7, Some(72), 32)
                .refused
                .unwrap()
                .count,
            32
        );
    }

    #[test]
    fn writes_counted_in_observe_mode_are_not_reported_as_refused() {
        let begun = boundary("Postgres").status.unwrap();
        let observing = counted(&begun, "Observe", 7, 7, Some(40), 9);
        let still = counted(&observing, "Observe", 7, 7, Some(50), 10);
        let enforcing = counted(&still, "Enforce", 7, 7, Some(52), 2);
        for status in [&observing, &still, &enforcing] {
            assert_eq!(status.refused, None);
        }
        let refused = counted(&enforcing, "Enforce", 7, 7, Some(53), 1)
            .refused
            .unwrap();
        assert_eq!(refused.count, 1);
    }

    /// An activation is reported before any proof. A fence found at another epoch is activated again.
    #[test]
    fn status_shows_the_fence_last_set_or_read() {
        let term = json!({"leaseUid": "u"});
        for state in ["Pending", "Active"] {
            let grant = json!({"epoch": 8, "holder": "x", "state": state, "since": "2026-12-01T00:00:00Z", "term": term});
            let lock = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock", "metadata": {"name": "a"},
                "spec": {"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "a"}}}, "status": {"epoch": 8, "grant": grant}});
            let boundary = boundary("Postgres");
            let lock = serde_json::from_value(lock).unwrap();
            let fence = |observed: &BoundarySnapshot<'_>| {
                let decision = decide(observed);
                (
                    decision.status.fence.map(|fence| fence.epoch.get()),
                    decision.needs_reactivation,
                )
            };
            let before = observed(&boundary, &lock);
            assert_eq!(
                fence(&before),
                (Some(7), false),
                "{state}: the fence was not read"
            );
            assert_eq!(
                fence(&BoundarySnapshot {
                    is_activated: true,
                    ..before.clone()
                }),
                (Some(8), false),
                "{state}"
            );
            let seen = UnreportedResults {
                fence: Some(Some(at(7))),
                ..UnreportedResults::default()
            };
            let rolled_back = BoundarySnapshot {
                fence: Some(Some(at(7))),
                unreported: seen,
                ..before.clone()
            };
            assert_eq!(
                fence(&rolled_back),
                (Some(7), state == "Active"),
                "{state}: a pending grant was never activated"
            );
            assert!(
                fence(&BoundarySnapshot {
                    is_activated: true,
                    ..rolled_back
                })
                .1,
                "{state}: it was activated before"
            );
            let activated = BoundarySnapshot {
                is_activated: true,
                fence: Some(Some(at(7))),
                ..before
            };
            let written = WriteBoundary {
                status: Some(decide(&activated).status),
                ..boundary.clone()
            };
            let again = BoundarySnapshot {
                boundary: &written,
                ..activated
            };
            assert_eq!(
                fence(&again),
                (Some(8), false),
                "{state}: an older reading does not replace it"
            );
            let seen = UnreportedResults {
                fence: Some(Some(at(7))),
                ..UnreportedResults::default()
            };
            assert_eq!(
                fence(&BoundarySnapshot {
                    unreported: seen,
                    ..again
                }),
                (Some(7), true),
                "{state}"
            );
        }
    }
}

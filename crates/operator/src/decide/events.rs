//! Derives Kubernetes Events from status changes of locks and boundaries. Pure: `write::events` publishes
//! them.

use std::fmt::Debug;

use fencedlock_core::{
    api::{
        BoundaryVerdict, FencedLockStatus, MAX_BOUNDARIES, Reason, WriteBoundaryStatus,
        conditions::{boundary as on_boundary, find, is_false, lock as on_lock},
        kinds::AfterDeletion,
    },
    epoch::{
        Epoch,
        recorded::{Grant, GrantState},
        term::TermRule,
    },
    util::text::shorten,
};
use fencedlock_rules::{
    conditions::orphans, findings::evidence::BoundaryEvidence, verdict::lock::OwnerUnique,
};
use fencedlock_store::terminations::Terminated;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

/// Results of a boundary's proof, other than the verdict, that produce Events.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ExaminationEvents<'a> {
    /// The message for a fence rollback, with the old and the new epoch.
    pub(crate) rolled_back: Option<&'a str>,
    /// The reason why the previous proof is void.
    pub(crate) void: Option<&'a str>,
    /// The number of newly refused writes.
    pub(crate) refused: u64,
    /// A description of the last refused writer, if known.
    pub(crate) last_refused: Option<&'a str>,
    /// The evidence, if it comes from the latest attempt at a proof.
    pub(crate) examined: Option<&'a BoundaryEvidence>,
}

/// The Events for a boundary, such as a changed verdict, a fence rollback or refused writes.
pub(crate) fn boundary(
    before: Option<&WriteBoundaryStatus>,
    after: &WriteBoundaryStatus,
    results: &ExaminationEvents<'_>,
) -> Vec<EventDraft> {
    let ExaminationEvents {
        rolled_back,
        void,
        examined,
        ..
    } = *results;

    let old = before.map_or(&[][..], |before| &before.conditions);
    let new = &after.conditions[..];
    let expiry = expires_soon(new).filter(|_| expires_soon(old).is_none());

    let mut events = Vec::from_iter(boundary_verdict(before, after));
    events.extend(expiry.map(|condition| warning("RiskAcceptanceExpiresSoon", &condition.message)));
    events.extend(ledger(old, new));

    // Each orphan is reported once: when its name first appears in the status.
    let is_new = |name: &str| {
        before.is_none_or(|before| before.orphaned_guards.iter().all(|known| known != name))
    };
    let orphans = examined
        .into_iter()
        .flat_map(|seen| orphans::listed(&seen.findings))
        .filter(|(name, _)| is_new(name));
    events.extend(orphans.map(|(_, orphan)| warning("OrphanedGuard", &orphan.message)));

    // A void proof needs no Event if a new one has replaced it at once, as after a switchover.
    let void = void.filter(|_| after.proof.is_none() && after.reason() != Some(Reason::ProofVoid));
    events.extend(void.map(|note| warning("ProofVoid", note)));
    events.extend(rolled_back.map(fence_rolled_back));
    events.extend((results.refused > 0).then(|| refused_writes(results, after.observed.is_some())));

    events
}

/// The condition that reports that the boundary's risk acceptance expires soon, if any.
fn expires_soon(conditions: &[Condition]) -> Option<&Condition> {
    find(conditions, on_boundary::ACCEPTANCE_LASTS)
        .filter(|c| c.reason == Reason::RiskAcceptanceExpiresSoon)
}

pub(super) fn fence_rolled_back(note: &str) -> EventDraft {
    warning("FenceRolledBack", note)
}

fn warning(reason: &'static str, note: impl Into<String>) -> EventDraft {
    EventDraft {
        reason,
        warning: true,
        note: note.into(),
        began: None,
    }
}

fn verdict_name(verdict: Option<impl Debug>) -> String {
    verdict.map_or_else(|| "none".to_owned(), |verdict| format!("{verdict:?}"))
}

/// Whether an object's first verdict only awaits a proof. Every new object begins so, and that needs no Event.
fn is_first_wait<V>(verdict_before: Option<&V>, reason: Option<Reason>) -> bool {
    verdict_before.is_none() && reason == Some(Reason::ProofPending)
}

/// The Event for a boundary's new verdict or reason.
fn boundary_verdict(
    before: Option<&WriteBoundaryStatus>,
    after: &WriteBoundaryStatus,
) -> Option<EventDraft> {
    let was = before.and_then(|before| before.verdict);
    if was == after.verdict
        && before.and_then(|before| before.reason.as_ref()) == after.reason.as_ref()
    {
        return None;
    }

    let reason = after.reason();
    if is_first_wait(was.as_ref(), reason) {
        return None;
    }

    let dedicated_reasons = [
        Reason::BypassFound,
        Reason::GuardAltered,
        Reason::ProbeFailed,
        Reason::ProofExpired,
        Reason::ProofVoid,
    ];
    let event = dedicated_reasons
        .into_iter()
        .find(|known| Some(*known) == reason)
        .map_or("VerdictChanged", Reason::as_str);

    let is_good = matches!(
        after.verdict,
        Some(BoundaryVerdict::Proven | BoundaryVerdict::RiskAccepted)
    );
    let is_pending = matches!(
        reason,
        Some(Reason::Draining | Reason::ProofPending | Reason::Observing | Reason::NotActivated)
    );

    let message = find(&after.conditions, on_boundary::PROVEN).map_or("", |c| &c.message);
    let note = format!(
        "{} → {}: {message}",
        verdict_name(was),
        verdict_name(after.verdict)
    );
    Some(EventDraft {
        warning: !is_good && !is_pending,
        ..warning(event, note)
    })
}

/// The Event for a new problem in a boundary's ledger, or for the end of one.
fn ledger(before: &[Condition], after: &[Condition]) -> Option<EventDraft> {
    let problem = ledger_problem(after);
    let condition =
        find(after, on_boundary::RECONCILED).filter(|_| ledger_problem(before) != problem)?;

    let resolved = || EventDraft {
        warning: false,
        ..warning(Reason::Reconciled.as_str(), &condition.message)
    };

    let new_problem = problem.map(|reason| warning(reason.as_str(), &condition.message));
    new_problem.or_else(|| (condition.status == "True").then(resolved))
}

/// The reason of a false `Reconciled` condition, if it names a problem in the ledger.
fn ledger_problem(conditions: &[Condition]) -> Option<Reason> {
    let condition = find(conditions, on_boundary::RECONCILED).filter(|c| c.status == "False")?;
    let known = [
        Reason::OutcomesUnknown,
        Reason::SentMoreThanOnce,
        Reason::LedgerNotFenced,
    ];
    known.into_iter().find(|reason| condition.reason == *reason)
}

/// The Event for newly refused writes. In mode Observe (`observes`), they were only counted.
fn refused_writes(
    &ExaminationEvents {
        refused,
        last_refused,
        ..
    }: &ExaminationEvents<'_>,
    observes: bool,
) -> EventDraft {
    let (writes, were) = if refused == 1 {
        ("write", "was")
    } else {
        ("writes", "were")
    };
    let outcome = if observes {
        "counted that mode Enforce would refuse"
    } else {
        "refused"
    };
    let detail = match last_refused {
        Some(last) if refused == 1 => format!(": {last}"),
        Some(last) => format!("; the last one: {last}"),
        None => ": by a former owner, or by a client without a claim".to_owned(),
    };

    warning(
        "WritesRefused",
        format!("{refused} {writes} {were} {outcome}{detail}"),
    )
}

/// The Event for the sessions that takeovers have terminated.
pub(crate) fn sessions_terminated(Terminated { count, last }: &Terminated) -> EventDraft {
    let note = if *count == 1 {
        format!(
            "a takeover terminated a session whose transaction was still open under an earlier claim: {last}"
        )
    } else {
        format!(
            "takeovers terminated {count} sessions whose transactions were still open under earlier claims; the last one: {last}"
        )
    };
    warning("SessionTerminated", note)
}

/// The Event reason for a change of owner.
const OWNERSHIP_CHANGED: &str = "OwnershipChanged";

/// A change to publish as a Kubernetes Event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventDraft {
    /// The Event's reason.
    pub reason: &'static str,
    /// Whether the Event's type is `Warning`.
    pub warning: bool,
    /// The Event's message.
    pub note: String,
    /// The term that began, if any. Used to detect unhealthy patterns across several terms.
    pub began: Option<NewTerm>,
}

/// A new term and details of its owner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewTerm {
    /// The rule that started the term.
    pub rule: TermRule,
    /// The workload that controls the owner's pod, if known.
    pub workload: Option<String>,
    /// `spec.leaseDurationSeconds`, as the owner wrote it.
    pub lasts: Option<i32>,
}

/// The used fraction of a reservation ConfigMap at which the operator warns.
const RESERVATION_WARNING_RATIO: f64 = 0.75;

/// Returns a warning if a reservation ConfigMap is nearly full, before any lock is denied an epoch.
pub(crate) fn reservation_usage_warning(map: &str, used: f64) -> Option<EventDraft> {
    let note = format!(
        "ConfigMap {map}, where the operator reserves epochs, is {:.0} % full. When it is full, some new \
         locks get no epoch. Remove names that no lock will use again, or declare new locks in another \
         namespace",
        used * 100.0
    );
    (used >= RESERVATION_WARNING_RATIO).then(|| warning("ReservationsFillUp", note))
}

/// The Events for the changes between two statuses of a lock, in publication order.
pub(crate) fn lock_events(
    before: &FencedLockStatus,
    after: &FencedLockStatus,
    owner: &OwnerUnique,
    began: Option<&NewTerm>,
) -> Vec<EventDraft> {
    let mut events = Vec::new();
    let mut emit = |reason, warning, note: String| {
        let began = began
            .filter(|_| reason == OWNERSHIP_CHANGED && after.grant.is_some())
            .cloned();
        events.push(EventDraft {
            reason,
            warning,
            note,
            began,
        });
    };

    verdict_events(before, after, &mut emit);
    health_events(before, after, &mut emit);
    removal_events(before, after, &mut emit);
    ownership_events(before, after, owner, began, &mut emit);

    events
}

/// Reports a downgrade of the lock's class, and a new verdict.
fn verdict_events(
    before: &FencedLockStatus,
    after: &FencedLockStatus,
    emit: &mut impl FnMut(&'static str, bool, String),
) {
    let was_critical = find(&before.conditions, on_lock::BOUNDARY_REGISTERED)
        .is_some_and(|c| c.reason != Reason::NotRequired && c.reason != Reason::Malformed);
    let is_efficiency_only = find(&after.conditions, on_lock::BOUNDARY_REGISTERED)
        .is_some_and(|c| c.reason == Reason::NotRequired);

    if was_critical && is_efficiency_only {
        let note = "the class was changed from CorrectnessCritical to EfficiencyOnly, so no write boundary has \
                    to refuse a former owner now";
        emit("ClassDowngraded", true, note.into());
    }

    if before.verdict != after.verdict && !is_first_wait(before.verdict.as_ref(), after.reason()) {
        let compliant = find(&after.conditions, on_lock::COMPLIANT);
        let bad = compliant.is_some_and(|c| c.status == "False");
        let message = compliant.map_or_default(|c| c.message.as_str());
        let note = format!(
            "{} → {}: {message}",
            verdict_name(before.verdict),
            verdict_name(after.verdict)
        );
        emit("VerdictChanged", bad, note);
    }
}

/// Warns when a condition that does not affect the verdict turns false, and reports the end of an outage.
fn health_events(
    before: &FencedLockStatus,
    after: &FencedLockStatus,
    emit: &mut impl FnMut(&'static str, bool, String),
) {
    for type_ in [
        on_lock::REACHABLE,
        on_lock::CAN_TERMINATE_OWNER,
        on_lock::LEASE_RENEWED,
    ] {
        let Some(condition) = find(&after.conditions, type_) else {
            continue;
        };

        let is_fault = is_false(&after.conditions, type_);
        if is_fault != is_false(&before.conditions, type_)
            && (is_fault || type_ == on_lock::REACHABLE)
            && let Some(reason) = Reason::named(&condition.reason)
        {
            emit(reason.as_str(), is_fault, condition.message.clone());
        }
    }
}

/// Removing a boundary always produces an Event, even when removal was the recommended fix.
fn removal_events(
    before: &FencedLockStatus,
    after: &FencedLockStatus,
    emit: &mut impl FnMut(&'static str, bool, String),
) {
    let keeps_fence = |name: &str| {
        after
            .boundaries
            .iter()
            .any(|new| new.name == name && new.fence.is_some())
    };
    // If the list in the status is full, a boundary that it omits may still exist.
    let is_complete = after.boundaries.len() < MAX_BOUNDARIES;
    let fenced = before
        .boundaries
        .iter()
        .filter_map(|old| Some((&old.name, old.type_, old.fence?)));

    for (name, type_, fence) in fenced.filter(|(name, ..)| is_complete && !keeps_fence(name)) {
        let consequence = if type_
            .is_some_and(|type_| type_.kind().after_deletion == AfterDeletion::Opens)
        {
            "The operator opens the guard of a deleted boundary, so every pod of the ServiceAccount may write"
        } else {
            "The operator activates no new owner there; a guard that is still installed admits only the \
             last one"
        };
        let note = format!(
            "write boundary {name:?} (fence at epoch {fence}) was deleted, or refers to another lock now. \
             {consequence}"
        );
        emit("BoundaryRemoved", true, note);
    }

    // A receiver that cannot refuse has no fence, but removing it may improve the verdict, so report that
    // too.
    let is_declared = |name: &str| {
        after
            .boundaries
            .iter()
            .any(|new| new.name == name && new.type_.is_some())
    };
    let external = before
        .boundaries
        .iter()
        .filter(|old| old.type_.is_some_and(|type_| !type_.kind().can_refuse));
    for old in external.filter(|old| is_complete && !is_declared(&old.name)) {
        let note = format!(
            "write boundary {:?}, a receiver that cannot refuse, was deleted, or refers to another lock \
             now. The verdict ignores it from now on",
            old.name
        );
        emit("BoundaryRemoved", true, note);
    }
}

/// Reports changes of the lock's grant and of its revocation.
fn ownership_events(
    before: &FencedLockStatus,
    after: &FencedLockStatus,
    owner: &OwnerUnique,
    began: Option<&NewTerm>,
    emit: &mut impl FnMut(&'static str, bool, String),
) {
    owner_change_event(before, after, owner, began, emit);
    activation_event(before, after, emit);
    revocation_events(before, after, emit);
    held_back_event(before, after, emit);
}

/// The name of the grant's owner, shortened for a message.
fn grant_holder(grant: &Grant) -> String {
    shorten(grant.holder.as_str(), 80)
}

fn grant_epoch(status: &FencedLockStatus) -> Option<Epoch> {
    status.grant.as_ref().map(|grant| grant.epoch)
}

/// Reports a new grant, or the end of a grant that has no successor.
fn owner_change_event(
    before: &FencedLockStatus,
    after: &FencedLockStatus,
    owner: &OwnerUnique,
    began: Option<&NewTerm>,
    emit: &mut impl FnMut(&'static str, bool, String),
) {
    match (&before.grant, &after.grant) {
        (old, Some(new)) if grant_epoch(before) != Some(new.epoch) => {
            let from = old.as_ref().map_or_else(
                || "no owner".to_owned(),
                |g| format!("{:?} (epoch {})", grant_holder(g), g.epoch),
            );
            let rule = began.map_or_default(|began| format!(" ({:?})", began.rule));
            let caveat = if owner.reason == Reason::ContainerRestarted {
                "; its container was restarted"
            } else {
                ""
            };

            let note = format!(
                "{from} → {:?}, epoch {}{rule}{caveat}",
                grant_holder(new),
                new.epoch
            );
            emit(OWNERSHIP_CHANGED, false, note);
        }
        (Some(old), None) => {
            let note = format!("{:?} (epoch {}) → no owner", grant_holder(old), old.epoch);
            emit(OWNERSHIP_CHANGED, false, note);
        }
        _ => {}
    }
}

/// Reports that a grant has become active.
fn activation_event(
    before: &FencedLockStatus,
    after: &FencedLockStatus,
    emit: &mut impl FnMut(&'static str, bool, String),
) {
    if let Some(new) = after
        .grant
        .as_ref()
        .filter(|g| g.state == GrantState::Active)
        && before
            .grant
            .as_ref()
            .is_none_or(|g| g.epoch != new.epoch || g.state == GrantState::Pending)
    {
        emit(
            "EpochActivated",
            false,
            format!("epoch {} is active for {:?}", new.epoch, grant_holder(new)),
        );
    }
}

/// Reports a new revocation, and that it has become active.
fn revocation_events(
    before: &FencedLockStatus,
    after: &FencedLockStatus,
    emit: &mut impl FnMut(&'static str, bool, String),
) {
    let Some(new) = &after.revoked else { return };
    let holder = shorten(new.holder.as_str(), 80);
    let epoch = new.epoch;
    let old = before.revoked.as_ref().filter(|old| old.epoch == epoch);

    if old.is_none() {
        let cause = shorten(&new.reason, 240);
        let note = format!(
            "the term of {holder:?} is revoked by epoch {epoch}, which admits no writer: {cause}"
        );
        emit("OwnerRevoked", true, note);
    }

    if new.state == GrantState::Active && old.is_none_or(|old| old.state == GrantState::Pending) {
        let note =
            format!("{holder:?} is fenced: every enforcing write boundary is at epoch {epoch}");
        emit("RevocationActive", false, note);
    }
}

/// Warns once per grant that a boundary does not admit its owner.
fn held_back_event(
    before: &FencedLockStatus,
    after: &FencedLockStatus,
    emit: &mut impl FnMut(&'static str, bool, String),
) {
    let was = held_back_message(before).filter(|_| grant_epoch(before) == grant_epoch(after));
    if let (None, Some(message)) = (was, held_back_message(after)) {
        emit("GrantHeldBack", true, message);
    }
}

/// The message of `EpochActive`, if a boundary holds the grant back because of the owner's pod or ServiceAccount.
fn held_back_message(status: &FencedLockStatus) -> Option<String> {
    let condition = find(&status.conditions, on_lock::EPOCH_ACTIVE)?;
    matches!(
        Reason::named(&condition.reason),
        Some(
            Reason::ProcessReused
                | Reason::HolderPodUnknown
                | Reason::TokenNotBound
                | Reason::NotEnrolled
                | Reason::AccountShared
        )
    )
    .then(|| condition.message.clone())
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn only_a_first_verdict_that_awaits_its_proof_has_no_event() {
        for (before, reason, has_event) in [
            (None, "ProofPending", false),
            (None, "NotActivated", true),
            (Some("RiskAccepted"), "ProofPending", true),
        ] {
            let statuses = json!([{"verdict": before}, {"verdict": "Unproven", "reason": reason}]);

            let [old, new]: [WriteBoundaryStatus; 2] = from_value(statuses.clone()).unwrap();
            assert_eq!(
                boundary_verdict(Some(&old), &new).is_some(),
                has_event,
                "{statuses}"
            );

            let [old, new]: [FencedLockStatus; 2] = from_value(statuses.clone()).unwrap();
            let mut count = 0;
            verdict_events(&old, &new, &mut |_, _, _| count += 1);
            assert_eq!(count, usize::from(has_event), "{statuses}");
        }
    }
}

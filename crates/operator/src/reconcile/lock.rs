//! Reconciles one lock: facts → decision → writes. Every write is a compare-and-swap or idempotent, so
//! crashes, retries and a deposed leader that still runs are safe.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use fencedlock_core::{
    api::{
        Fenced, FencedLock, LockClass, Problem, Reason, Verdict,
        conditions::{find, lock as on_lock},
    },
    epoch::{
        grant::{GrantOutcome, LeaseRead},
        mint::ReservationError,
    },
};
use fencedlock_rules::{
    conditions::{ActivationState, malformed_lock},
    problems,
    spec::schema,
};
use fencedlock_store::fence;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use serde_json::json;

use super::activation;
use crate::{
    decide::{
        BoundaryEntryState, Freshness, LockDecision, LockSnapshot, RequiredRead, UnreadFence,
        changes, closing::owner_at, events, holder,
    },
    error::Error,
    facts,
    facts::lock::fresh_lock,
    metrics::ReconcileKind,
    objects::key::ObjectKey,
    queue::RequeueAfter,
    settings::{POLL_INTERVAL, wait_until},
    shard::Shard,
    state::background::JobProgress,
    write::{reservation, status},
};

/// The maximum number of attempts in one reconcile. A write conflict or a completed activation starts
/// another.
const MAX_ATTEMPTS: usize = 8;

/// Reconciles one lock, with a timeout.
pub(crate) async fn reconcile(shard: &Arc<Shard>, key: &ObjectKey) -> RequeueAfter {
    let _last_failure = shard.failures.take(ReconcileKind::Lock, key);
    let found = shard
        .is_leading()
        .then(|| shard.caches.locks.object(key))??;

    let attempt = async {
        match found {
            // Only an edited CRD admits that.
            Ok(lock) if lock.spec.class == LockClass::Unclassified => {
                malformed(shard, key, "spec.class is not set").await
            }
            Ok(lock) => reconcile_lock(shard, key, Arc::new(lock)).await,
            Err(invalid) => malformed(shard, key, &invalid.error).await,
        }
    };

    shard
        .run_reconcile(ReconcileKind::Lock, key, Box::pin(attempt))
        .await
        .unwrap_or_else(|error| Some(after_error(shard, key, &error)))
}

/// Decides and applies until nothing is left to do. A write conflict or a finished activation starts another attempt.
async fn reconcile_lock(
    shard: &Arc<Shard>,
    key: &ObjectKey,
    cached: Arc<FencedLock>,
) -> Result<RequeueAfter, Error> {
    let started = Instant::now();
    let mut lock = cached;
    let mut freshness = Freshness::Cached;

    if facts::lease::is_taken_over(shard, key, &lock) {
        // A decision from the caches would only ask for these reads, after a request for the new owner's pod.
        let (boundaries, _) = facts::boundaries::cached_boundaries(shard, key, &lock).await;
        facts::fences::start_reads(shard, key, &boundaries);
        freshness = Freshness::LeaseRead;
    }

    for _ in 0..MAX_ATTEMPTS {
        let Some((observed, decision)) = gather_and_decide(shard, key, &lock, freshness).await?
        else {
            return Ok(None);
        };
        if awaits_fence_for_same_holder(&observed, &decision) {
            // The end of the fence read requeues the lock.
            return Ok(None);
        }

        match apply(shard, key, observed, decision, started).await {
            Ok(Next::Wait(requeue)) => return Ok(requeue),
            Ok(Next::Continue(recorded)) => {
                lock = recorded;
                freshness = Freshness::Cached;
            }
            Err(Error::Conflict(_)) => {
                freshness = Freshness::AllRead;
                match fresh_lock(shard, key).await? {
                    Some(fresh) => lock = fresh,
                    None => return Ok(None),
                }
            }
            Err(error) => return Err(error),
        }
    }

    Err(Error::Conflict(format!("FencedLock {key}")))
}

/// Gathers the facts and decides. While the decision requires a further read, performs it and decides again.
/// Returns `None` if the lock was deleted.
async fn gather_and_decide(
    shard: &Arc<Shard>,
    key: &ObjectKey,
    lock: &Arc<FencedLock>,
    freshness: Freshness,
) -> Result<Option<(LockSnapshot, LockDecision)>, Error> {
    let mut observed = facts::lock::gather(shard, Arc::clone(lock), freshness).await?;
    let mut decision = decide(shard, key, &observed);

    while let Some(needs) = decision.needs {
        match needs {
            RequiredRead::FreshReads => {
                if decision.status.epoch != lock.status.as_ref().and_then(|status| status.epoch) {
                    // Start the fence reads early: minting needs them, and they are the slowest.
                    let reads = facts::fences::start_reads(shard, key, &observed.boundaries);
                    observed.unreadable_fences = facts::fences::unread(shard, reads);
                    if let Some(unchanged) = still_awaits_fence(shard, key, &observed) {
                        decision = unchanged;
                        break;
                    }
                }

                observed =
                    facts::lock::gather(shard, Arc::clone(lock), Freshness::LeaseRead).await?;
            }
            RequiredRead::FreshLock => {
                let Some(fresh) = fresh_lock(shard, key).await? else {
                    return Ok(None);
                };

                if fresh.resource_version() == observed.lock.resource_version() {
                    // The copy was current when the rest was read.
                    observed.freshness = Freshness::AllRead;
                } else {
                    observed = facts::lock::gather(shard, fresh, Freshness::AllRead).await?;
                }
            }
            RequiredRead::Fences => facts::fences::read_fences(shard, &mut observed).await,
            RequiredRead::FreshBoundaries => {
                facts::boundaries::read_boundaries(shard, &mut observed).await?;
            }
        }

        decision = decide(shard, key, &observed);
    }

    Ok(Some((observed, decision)))
}

/// Runs the pure decision on `observed` and the current contents of memory.
fn decide(shard: &Shard, key: &ObjectKey, observed: &LockSnapshot) -> LockDecision {
    crate::decide::decide(observed, &facts::lock::context(shard, key, observed))
}

/// Returns the decision if the lock's status already reports the fence that the next owner waits for. That decision
/// changes no epoch and no grant, so it needs no uncached read, and a lock whose store is down causes no request.
fn still_awaits_fence(
    shard: &Shard,
    key: &ObjectKey,
    observed: &LockSnapshot,
) -> Option<LockDecision> {
    let before = observed
        .lock
        .status
        .as_ref()
        .filter(|status| status.grant.is_none())?;

    let decision = decide(shard, key, observed);
    let [reported, next] =
        [before, &decision.status].map(|status| find(&status.conditions, on_lock::EPOCH_ACTIVE));
    let is_unchanged = reported == next && before.owner == decision.status.owner;

    (decision.needs.is_none() && is_unchanged).then_some(decision)
}

/// True if the stored verdict is below `RiskAccepted` and the owner waits for stores that all fail. The queue then
/// treats the lock as a retry. A lock with a working boundary must not wait among the retries, because that
/// boundary may still have to be closed to a former owner.
fn is_failing(recorded: &FencedLock, observed: &LockSnapshot, decision: &LockDecision) -> bool {
    let verdict = recorded.status.as_ref().and_then(|status| status.verdict);

    verdict < Some(Verdict::RiskAccepted)
        && (matches!(
            decision.grant.standing,
            GrantOutcome::FenceUnreadable { .. }
        ) || observed.activations.values().any(has_failed))
        && observed.boundaries.iter().all(|entry| {
            observed.unreadable_fences.contains_key(&entry.name)
                || observed
                    .activations
                    .get(&entry.name)
                    .is_some_and(has_failed)
        })
}

const fn has_failed(state: &ActivationState) -> bool {
    matches!(
        state,
        ActivationState::Failed(_) | ActivationState::Misconfigured(_)
    )
}

/// What follows a decision that was applied.
enum Next {
    /// An activation has completed already, so this stored lock needs another decision.
    Continue(Arc<FencedLock>),
    /// Nothing is left to do until an event or this delay.
    Wait(RequeueAfter),
}

/// Applies a decision: writes the reservation, the status and the Events, and starts the activations. `started` is the
/// start of the reconcile.
async fn apply(
    shard: &Arc<Shard>,
    key: &ObjectKey,
    observed: LockSnapshot,
    decision: LockDecision,
    started: Instant,
) -> Result<Next, Error> {
    let (observed, decision) = match reserve_epochs(shard, key, &observed, &decision).await? {
        Ok(()) => (observed, decision),
        Err(why) => {
            // The decision is void without its epochs. The failure is a new fact, which needs a decision of its own.
            tracing::warn!(object = %key, %why, "could not reserve an epoch");
            let observed = LockSnapshot {
                reservation: Err(why),
                ..observed
            };
            let decision = decide(shard, key, &observed);
            (observed, decision)
        }
    };

    let lock = store(shard, &observed, &decision).await?;
    shard.measure_grant(&lock, decision.grant.began.is_some(), started);
    shard
        .lock_queue
        .set_failing(key, is_failing(&lock, &observed, &decision));

    for boundary in &decision.obsolete_activations {
        shard.jobs.activations.forget(&key.sibling(boundary));
    }
    if activate(shard, &lock, &observed, &decision) {
        return Ok(Next::Continue(lock));
    }

    Ok(Next::Wait(requeue_after(shard, &observed, &decision)))
}

/// Raises the reservation if the decision requires it. The inner error is one that the lock's status reports.
async fn reserve_epochs(
    shard: &Shard,
    key: &ObjectKey,
    observed: &LockSnapshot,
    decision: &LockDecision,
) -> Result<Result<(), ReservationError>, Error> {
    let Some(to) = &decision.reserve else {
        return Ok(Ok(()));
    };

    let read = observed.reservation.as_ref().ok().and_then(Option::as_ref);
    let raised = shard.writers.reservations.raise(key, read, to).await?;

    Ok(raised.map(|written| {
        let warning = events::reservation_usage_warning(&written.name, written.used);
        shard.metrics.reserved(written.used);
        shard
            .writers
            .events
            .publish(&*observed.lock, warning.into_iter().collect());
    }))
}

/// Writes the decided status if it needs a write, and then publishes the Events. Returns the stored lock.
async fn store(
    shard: &Shard,
    observed: &LockSnapshot,
    decision: &LockDecision,
) -> Result<Arc<FencedLock>, Error> {
    if !changes::lock_needs_write(&observed.lock, &decision.status) {
        return Ok(Arc::clone(&observed.lock));
    }

    let written = shard
        .writers
        .statuses
        .record_lock(FencedLock::clone(&observed.lock), decision.status.clone())
        .await?;

    let recorded = Arc::new(written.clone());
    shard.caches.locks.store_own_write(written);

    shard.track_highest_epoch(&recorded);
    if observed
        .lock
        .status
        .as_ref()
        .and_then(|before| before.epoch)
        != decision.status.epoch
    {
        facts::fences::forget_fences(shard, &observed.boundaries);
    }

    shard
        .writers
        .events
        .publish(&*recorded, decision.announcements.clone());
    Ok(recorded)
}

/// Whether a fence read is in progress for an owner that still has the grant of its previous term
/// (docs/development/design.md, Terms, rule 4).
///
/// That grant is kept until the read ends and requeues the lock. It stores the count of consecutive rule 4
/// terms, which detects clients that rewrite their Lease on every renewal.
fn awaits_fence_for_same_holder(observed: &LockSnapshot, decision: &LockDecision) -> bool {
    let is_reading = matches!(
        decision.grant.standing,
        GrantOutcome::FenceUnreadable { .. }
    ) && observed
        .unreadable_fences
        .values()
        .all(|fence| *fence == UnreadFence::UnderWay)
        && !observed.unreadable_fences.is_empty();

    let grant = observed.lock.status.as_ref().and_then(|s| s.grant.as_ref());
    is_reading
        && matches!((&observed.lease, grant), (LeaseRead::Found(lease), Some(grant)) if grant.is_of(lease))
}

/// Starts the activations of the recorded owner. Returns whether one has already completed, in which case the
/// reconcile should continue.
fn activate(
    shard: &Arc<Shard>,
    recorded: &FencedLock,
    observed: &LockSnapshot,
    decision: &LockDecision,
) -> bool {
    let Some(status) = &recorded.status else {
        return false;
    };

    let mut has_completed = false;
    for entry in observed
        .boundaries
        .iter()
        .filter(|b| decision.activate.contains(&b.name))
    {
        if let BoundaryEntryState::Present { object, .. } = &entry.state
            && let Some(owner) = owner_at(observed, status, entry)
        {
            // No grant waits for an activation that only closes a fence.
            let is_owned = fence::owner(status).as_ref() == Some(&owner);
            let known = observed.activations.get(&entry.name);
            let progress = activation::activate(shard, recorded, object, &owner);
            has_completed |=
                is_owned && matches!(progress, Some(JobProgress::Done(_))) && known.is_none();
        }
    }

    has_completed
}

/// The delay after which the lock must be reconciled even without an event.
fn requeue_after(shard: &Shard, observed: &LockSnapshot, decision: &LockDecision) -> RequeueAfter {
    let until_expiry = decision.until.map(wait_until);

    // Poll, because a restored permission produces no event while the watch keeps running.
    let is_grant_prevented = matches!(
        decision.grant.standing,
        GrantOutcome::Forbidden(_) | GrantOutcome::LeaseUnreadable(_) | GrantOutcome::NotMinted(_)
    );
    let has_failed_read = observed.reservation.is_err() || observed.boundaries_unread.is_some();
    let needs_poll = is_grant_prevented
        || has_failed_read
        || observed.is_superseded()
        || has_unwatched_pod(shard, observed);
    let poll = needs_poll.then_some(POLL_INTERVAL);

    let retry = activation::retry_after(shard, observed, decision);
    let reserving = matches!(observed.reservation, Err(ReservationError::Unavailable(_)))
        .then_some(reservation::BACKOFF);

    [until_expiry, poll, retry, reserving]
        .into_iter()
        .flatten()
        .min()
}

/// Whether a ServiceAccount boundary depends on a pod whose creation or restart may produce no event.
fn has_unwatched_pod(shard: &Shard, observed: &LockSnapshot) -> bool {
    let lease = observed.lock.spec.coordinator.lease.as_ref();
    let is_watched = lease
        .and_then(|lease| lease.pod_namespace.as_deref())
        .is_none_or(|namespace| shard.watches_namespace(namespace));
    observed
        .boundaries
        .iter()
        .any(|entry| entry.fenced_account().is_some())
        && holder(&observed.lease).is_some()
        && (!is_watched || observed.pod.view().is_none())
}

/// Reports the error of a malformed lock in its status. Leaves its epoch and grant unchanged.
async fn malformed(shard: &Shard, key: &ObjectKey, error: &str) -> Result<RequeueAfter, Error> {
    let Some(object) = status::get_raw::<FencedLock>(&shard.client, key).await? else {
        return Ok(None);
    };

    let errors = schema::check("FencedLock", &object.data);
    let message = errors
        .first()
        .map_or_else(|| error.to_owned(), ToString::to_string);

    let generation = object.metadata.generation;
    let before = object
        .data
        .pointer("/status/conditions")
        .cloned()
        .unwrap_or_default();
    let before: Vec<_> = serde_json::from_value(before).unwrap_or_default();
    let conditions = malformed_lock(&message, &before, generation, Timestamp::now());

    let fields = json!({
        "observedGeneration": generation,
        "verdict": Verdict::Invalid,
        "verdictSince": null,
        "reason": Reason::Malformed,
        "fenced": Fenced::No,
        "fencedAs": null,
        "mayStillRefuse": null,
        "lapse": null,
        "validUntil": null,
        "problems": problems::bounded(vec![Problem::new(Reason::Malformed, &message)], problems::LOCK_BOUNDS),
        "conditions": conditions,
    });

    status::record_raw::<FencedLock>(&shard.client, object, fields).await?;
    Ok(None)
}

/// Records a failed reconcile and returns the retry delay, which is longer if the error needs a manual fix.
fn after_error(shard: &Shard, key: &ObjectKey, error: &Error) -> Duration {
    shard.record_failure(ReconcileKind::Lock, key, error);
    tracing::warn!(object = %key, category = error.category(), %error, "could not reconcile a lock");

    if error.is_retryable() {
        Duration::from_secs(2)
    } else {
        POLL_INTERVAL
    }
}

//! Reconciles one write boundary: collects, decides, writes and starts jobs, in that order. The lock's reconcile
//! performs activations; this module only reports their results.

use std::{sync::Arc, time::Duration};

use fencedlock_core::{
    api::{
        BoundaryAdditions, BoundaryStatusAdditions, BoundaryVerdict, Extended, FencedLock, Problem,
        ProblemExt, ReplicationStatus, WriteBoundary, WriteBoundaryStatus, conditions,
        conditions::{ConditionDraft, Truth, boundary as on_boundary, reason},
        kinds::WriteBoundarySpecExt,
    },
    with_fields,
};
use fencedlock_rules::{
    counts_reset::CountsReset,
    coverage::{Guard, GuardId, declared_ids},
    evidence::{BoundaryEvidence, Evidence, LockState},
    finding::Finding,
    problems::{BOUNDARY_BOUNDS, bounded},
    refusals::lockout,
    schema,
};
use k8s_openapi::jiff::Timestamp;
use serde_json::json;

use super::boundary_jobs::PlannedJobs;
use crate::{
    decide,
    decide::{
        boundary::{BoundaryDecision, BoundarySnapshot},
        deferral,
        deferral::Deferral,
        deletion,
        events::EventDraft,
        failover::{self, LockFacts, Progress, Recoverer},
        installation,
        problems::ProblemFacts,
        refusals::NewRefusals,
    },
    error::{Error, run_isolated},
    facts,
    metrics::ReconcileKind,
    objects::{display::DisplayDigest, key::ObjectKey, parsed::Malformed},
    queue::RequeueAfter,
    settings::{POLL_INTERVAL, wait_until},
    shard::Shard,
    state::{guard_record::EntryId, schema_errors, watch_health::wait_until_started},
    write::status,
};

/// Reconciles one boundary, with a timeout.
pub(crate) async fn reconcile(shard: &Arc<Shard>, key: &ObjectKey) -> RequeueAfter {
    let cached = shard
        .is_leading()
        .then(|| shard.caches.boundaries.get(key))??;
    let boundary = cached
        .object
        .map(|object| Extended::new(object, cached.additions));

    let mut jobs = PlannedJobs::default();
    let attempt = async {
        match &boundary {
            Ok(boundary) => Box::pin(update_status(shard, key, boundary, &mut jobs)).await,
            Err(invalid) => malformed(shard, key, invalid).await,
        }
    };
    let result = shard
        .run_reconcile(ReconcileKind::Boundary, key, Box::pin(attempt))
        .await;
    let requeue = result.unwrap_or_else(|error| Some(after_error(shard, key, &error)));

    // The jobs also start after a failed write, because a proof may have to repair the guard.
    let start = async {
        Ok(boundary
            .ok()
            .and_then(|boundary| jobs.start(shard, key, &boundary)))
    };
    let started = run_isolated(
        format!("starting the jobs of {key}"),
        shard.settings.reconcile_timeout,
        start,
    )
    .await;
    let next_job = started.unwrap_or_else(|error| Some(after_error(shard, key, &error)));

    [requeue, next_job].into_iter().flatten().min()
}

/// Collects, decides and writes. Leaves the jobs that may be due in `jobs`.
async fn update_status(
    shard: &Arc<Shard>,
    key: &ObjectKey,
    extended: &Extended<WriteBoundary>,
    jobs: &mut PlannedJobs,
) -> Result<RequeueAfter, Error> {
    let boundary = &extended.object;

    // Wait for the initial list of locks, or every start-up would wrongly report the lock as missing. After
    // that, use the cached locks even if their watch fails.
    if wait_until_started(&shard.caches.watches.locks)
        .await
        .is_err()
        && !shard.caches.locks.is_listed()
    {
        return Ok(Some(POLL_INTERVAL));
    }

    let cached = shard
        .caches
        .locks
        .object(&key.sibling(&boundary.spec.lock_ref.name));
    let lock = cached.as_ref().and_then(|lock| lock.as_ref().ok());
    let lock_state = lock_state(boundary, lock, cached.is_some());

    // The guard may have been opened after its lock was deleted. Its proof is then void, and no new proof may run,
    // because that would close the guard again.
    let may_be_open =
        cached.is_none() && deletion::opens(extended) && deletion::enforces(&boundary.spec);
    let unproven = may_be_open.then(|| deletion::without_evidence(boundary));

    let Some(observed) = collect(
        shard,
        key,
        extended,
        unproven.as_ref(),
        (lock, lock_state),
        jobs,
    ) else {
        return Ok(Some(STALE_LOCK_DELAY));
    };
    let problem_facts = facts::problems::of_boundary(shard, &observed).await;
    let mut next = shard
        .jobs
        .proofs
        .times(boundary, &extended.additions.status);

    let decision = decide::boundary::decide(&observed);
    let lock_events = update_additions(boundary, &observed, &problem_facts, &decision, &mut next);
    let until_expiry = until_expiry(boundary, &observed, &decision, &next);

    let is_reading = jobs.reads_permissions() || shard.jobs.coverage.is_running(key);
    let may_record = || {
        shard
            .jobs
            .proofs
            .may_record(boundary, &decision.status, observed.now)
    };
    let deferral = deferral::of_status(
        &observed,
        &decision,
        is_reading,
        shard.lock_queue.has_backlog(),
        may_record,
    );

    set_queue_priority(shard, key, boundary, &observed, &decision);
    publish_guard(shard, key, &observed, decision.is_guard_proven);
    if !may_be_open {
        record_guard(shard, boundary, &decision.status);
    }

    match deferral {
        Some(Deferral::Permissions | Deferral::Enrolment) => return Ok(None),
        Some(Deferral::OtherLocks) => return Ok(Some(TAKEOVER_REPORT_DELAY)),
        Some(Deferral::OtherReplica) => {}
        None => {
            write(shard, key, extended, decision, next).await?;
            if let Some(lock) = lock.filter(|_| !lock_events.is_empty()) {
                shard.writers.events.publish(lock, lock_events);
            }
        }
    }

    Ok(until_expiry)
}

/// The state of the boundary's lock. `lock` is `None` if it is missing or malformed.
fn lock_state(boundary: &WriteBoundary, lock: Option<&FencedLock>, exists: bool) -> LockState {
    match lock {
        Some(lock) => LockState::seen_from(&boundary.spec, &lock.spec, lock.status.as_ref()),
        // A malformed lock still exists. Its own status reports the error.
        None if exists => LockState::by(None),
        None => LockState::NotFound,
    }
}

/// Updates the refusals, the problems and the replication in `next`. Returns the Events for the boundary's lock.
fn update_additions(
    boundary: &WriteBoundary,
    observed: &BoundarySnapshot<'_>,
    problem_facts: &ProblemFacts,
    decision: &BoundaryDecision,
    next: &mut BoundaryStatusAdditions,
) -> Vec<EventDraft> {
    let refusals = NewRefusals {
        boundary,
        next: &decision.status,
        count: decision.newly_refused,
        examination: observed.last.as_deref(),
        now: observed.now,
    };
    let lock_events = decide::refusals::update(&refusals, next);

    next.problems = decide::problems::of_boundary(observed, problem_facts, &decision.status, next);
    next.replication = observed
        .replication
        .clone()
        .filter(|known| *known != ReplicationStatus::default());

    lock_events
}

/// The time until the status changes without a new input: the decision expires, a lock-out ends, or a standby is
/// forgotten.
fn until_expiry(
    boundary: &WriteBoundary,
    observed: &BoundarySnapshot<'_>,
    decision: &BoundaryDecision,
    next: &BoundaryStatusAdditions,
) -> RequeueAfter {
    let lockout_ends = lockout(boundary, &next.refusals, observed.now).map(|(_, until)| until);

    // A standby may be overdue until the store answers again.
    let standby_expires = observed
        .replication
        .as_ref()
        .and_then(failover::next_expiry);
    let standby_expires = standby_expires.map(|end| end.max(observed.now + STANDBY_EXPIRY_DELAY));

    decision
        .until
        .into_iter()
        .chain(lockout_ends)
        .chain(standby_expires)
        .min()
        .map(wait_until)
}

/// Tells the queue whether the boundary may wait among the retries: its store fails, and it has no proof to lose.
fn set_queue_priority(
    shard: &Shard,
    key: &ObjectKey,
    boundary: &WriteBoundary,
    observed: &BoundarySnapshot<'_>,
    decision: &BoundaryDecision,
) {
    let store_fails = matches!(observed.health.answers, Some(Err(_)))
        || shard
            .lock_queue
            .is_failing(&key.sibling(&boundary.spec.lock_ref.name));
    // The loss of a proof is never delayed.
    let has_proof =
        decision.status.proof.is_some() || decide::boundary::has_published_proof(boundary);

    shard
        .boundary_queue
        .set_failing(key, store_fails && !has_proof);
}

/// Takes in the results of finished jobs, and gathers the inputs to the decision. `unproven` is the boundary without
/// its evidence, if its guard may be open. Returns `None` if the lock's status is about to change.
fn collect<'a>(
    shard: &Arc<Shard>,
    key: &ObjectKey,
    extended: &'a Extended<WriteBoundary>,
    unproven: Option<&'a WriteBoundary>,
    (lock, lock_state): (Option<&'a FencedLock>, LockState),
    jobs: &mut PlannedJobs,
) -> Option<BoundarySnapshot<'a>> {
    let boundary = &extended.object;
    let field_errors = schema_errors::of_boundary(
        &shard.caches.boundaries,
        boundary,
        &extended.additions.spec,
        lock,
    );
    let is_valid = field_errors.is_empty();

    let older_lock = lock.and_then(|lock| {
        facts::lock::older_lock(shard, &key.sibling(&boundary.spec.lock_ref.name), lock)
    });
    let postponed = installation::postponement_reason(boundary, lock, older_lock.as_deref());

    if unproven.is_some() {
        shard.forget_evidence(key);
    }

    let last_read = shard
        .jobs
        .proofs
        .fence(key)
        .flatten()
        .map(|(epoch, _)| epoch);
    let lock_facts = LockFacts::new(boundary, lock, last_read);
    shard.caches.failovers.follow(extended, lock_facts);

    if is_valid && postponed.is_none() && unproven.is_none() {
        *jobs = PlannedJobs::collect(shard, key, extended, lock);
    }
    if is_valid && postponed.is_some() && installation::gets_preview(boundary, &lock_state) {
        jobs.preview_due_in = Some(shard.jobs.previews.collect(boundary));
    } else {
        shard.jobs.previews.forget(key);
    }

    let hides_fence = follow_recovery(shard, key, boundary, lock, jobs);
    if deferral::awaits_lock(
        lock,
        &lock_state,
        shard.jobs.proofs.moved_to(key).as_ref(),
        Timestamp::now(),
    ) {
        return None;
    }

    let ledger = if is_valid {
        facts::ledger::evaluate(shard, key, boundary)
    } else {
        None
    };
    let (reconciled, ledger_due_in) = ledger.unzip();
    jobs.ledger_due_in = ledger_due_in;

    let has_lock = lock_state != LockState::NotFound;
    let subject = unproven.unwrap_or(boundary);
    let mut observed = facts::boundary::gather(
        shard,
        key,
        (subject, &extended.additions.spec),
        lock,
        lock_state,
        field_errors,
        reconciled.flatten(),
    );

    if hides_fence && lock_facts.is_taken {
        // The recovery will raise this fence above the recorded one. Reporting the lower reading would make the lock
        // ask for `fencedlock recover`.
        observed.fence = None;
        observed.unreported.fence = None;
    }

    if postponed.is_some() || unproven.is_some() {
        observed.evidence = evidence_without_proof(postponed, has_lock);
    }

    Some(observed)
}

/// The evidence for a boundary that is not being proven. `postponed` is the reason why its guard is not installed.
fn evidence_without_proof(postponed: Option<String>, has_lock: bool) -> Evidence {
    if !has_lock {
        // Without evidence, the verdict reports the missing lock.
        return Evidence::Unseen;
    }

    let findings = postponed
        .into_iter()
        .map(|cause| Finding::failed_check(cause, None))
        .collect();
    Evidence::Seen(Box::new(BoundaryEvidence {
        findings,
        ..BoundaryEvidence::default()
    }))
}

/// Takes in what the store's readings and the last proof show about a failover, and tells the next proofs whether to
/// recover from one. Returns true if a recovery will replace the last reading of the fence.
fn follow_recovery(
    shard: &Shard,
    key: &ObjectKey,
    boundary: &WriteBoundary,
    lock: Option<&FencedLock>,
    jobs: &PlannedJobs,
) -> bool {
    let failovers = &shard.caches.failovers;
    let proofs = &shard.jobs.proofs;

    if let Some(backend) = jobs.backend() {
        failovers.update(key, |since| backend.replication_after(since));
    }

    if let (Some(lock), Some(Some((read, _)))) = (lock, proofs.unreported(key).fence)
        && !proofs.is_recovering(key)
        && decide::boundary::is_taken_fence_rolled_back(boundary, lock, read)
    {
        failovers.fence_rolled_back(key);
    }

    let progress = Progress {
        keys: proofs.keys(boundary),
        recovery: proofs.recovery(boundary),
    };
    // Mode Observe promises nothing, so the recovery waits for the switch to Enforce.
    let pending = failovers.settle(boundary, progress);
    let recoverer = pending.filter(|_| !boundary.spec.observes());
    match recoverer {
        Some(Recoverer::Operator(floor)) => proofs.recover(key, Some(floor)),
        // A guard that is upgraded later can still be recovered.
        Some(Recoverer::User(_)) if progress.recovery.is_some() => {}
        Some(Recoverer::User(_)) | None => proofs.recover(key, None),
    }

    let has_fallen = lock
        .zip(proofs.fence(key).flatten())
        .is_some_and(|(lock, (read, _))| {
            decide::boundary::is_taken_fence_rolled_back(boundary, lock, read)
        });
    matches!(recoverer, Some(Recoverer::Operator(_))) || pending.is_some() && has_fallen
}

/// Records the status if it has changed, and then publishes its Events.
async fn write(
    shard: &Shard,
    key: &ObjectKey,
    Extended {
        object: boundary,
        additions,
        ..
    }: &Extended<WriteBoundary>,
    decision: BoundaryDecision,
    next: BoundaryStatusAdditions,
) -> Result<(), Error> {
    if decision.needs_reactivation {
        // The lock's next reconcile repeats the activation.
        shard.jobs.activations.forget(key);
    }

    let display = DisplayDigest::new(&next.problems, next.mode);
    let written_display = shard
        .caches
        .boundaries
        .derived(key, |derived| derived.written_display)
        .flatten();
    let has_new_display = display.needs_write(
        DisplayDigest::new(&additions.status.problems, additions.status.mode),
        written_display,
    );

    let has_new_additions = has_new_display
        || CountsReset::of(boundary)
            .is_some_and(|reset| reset.has_first_claim(&additions.status, &next))
        || shard
            .caches
            .failovers
            .needs_write(key, next.replication.as_ref());

    let recorded = if boundary.status.as_ref() == Some(&decision.status) && !has_new_additions {
        decision.status
    } else {
        let replication = next.replication.clone();
        let additions = with_fields!(BoundaryAdditions {
            status: next,
            ..additions.clone()
        });
        let written = shard
            .writers
            .statuses
            .record_boundary(boundary, decision.status, additions)
            .await;

        // The write's watch event requeues the lock. If the write is rejected, as by an outdated CRD, the
        // lock must still see the evidence.
        let written = written.inspect_err(|_| {
            shard
                .lock_queue
                .push(&key.sibling(&boundary.spec.lock_ref.name));
        })?;

        remember_write(shard, key, written, replication, display)
    };

    shard
        .metrics
        .refused(boundary.spec.type_, decision.newly_refused);
    let events = [
        decision.announcements,
        shard.caches.failovers.take_events(key),
    ]
    .concat();
    shard.writers.events.publish(boundary, events);

    shard.jobs.proofs.mark_reported(key, &recorded);
    Ok(())
}

/// Updates what this process remembers about a boundary whose status it has written with this `replication` and
/// `display`. Returns the stored status.
fn remember_write(
    shard: &Shard,
    key: &ObjectKey,
    written: Extended<WriteBoundary>,
    replication: Option<ReplicationStatus>,
    display: DisplayDigest,
) -> WriteBoundaryStatus {
    let recorded = written.status.clone().unwrap_or_default();
    shard.caches.failovers.mark_written(
        key,
        replication,
        written.additions.status.replication.clone(),
    );
    shard.caches.boundaries.store_own_write(written);
    shard
        .caches
        .boundaries
        .derived(key, |derived| derived.written_display = Some(display));

    recorded
}

/// Adds an enforcing guard to the operator's record of guards, and removes one that has stopped enforcing.
fn record_guard(shard: &Shard, boundary: &WriteBoundary, status: &WriteBoundaryStatus) {
    let id = EntryId::of(boundary);
    match deletion::is_closed(boundary, status) {
        Some(true) => shard.writers.record.insert(boundary),
        Some(false) if shard.writers.record.contains(&id) != Some(false) => {
            shard.writers.record.remove(&id);
        }
        Some(false) | None => {}
    }
}

/// Makes the boundary's targets visible to the coverage checks of other boundaries.
fn publish_guard(shard: &Shard, key: &ObjectKey, observed: &BoundarySnapshot<'_>, is_proven: bool) {
    let spec = &observed.boundary.spec;
    let (namespace, name) = key.parts();
    let ids = if spec.declares(|kind| kind.fences_account) {
        observed
            .coverage
            .iter()
            .flat_map(|coverage| &coverage.writers)
            .map(|writer| GuardId::account(writer))
            .collect()
    } else {
        let Some(reader) = shard.backends.permission_reader(observed.boundary, None) else {
            return;
        };
        [declared_ids(namespace, name, spec), reader.guard_ids].concat()
    };

    shard.jobs.coverage.guards.publish(
        key,
        Some((Guard::new(namespace, name, spec, is_proven), ids)),
    );
}

/// The shortest requeue delay for a standby that is about to be forgotten.
const STANDBY_EXPIRY_DELAY: Duration = Duration::from_secs(5);
/// The requeue delay while the lock's status is about to change.
const STALE_LOCK_DELAY: Duration = Duration::from_millis(200);
/// The delay of a status that only reports a takeover, while other locks wait for theirs.
const TAKEOVER_REPORT_DELAY: Duration = Duration::from_secs(2);

/// Reports the error of a malformed boundary in its status.
async fn malformed(
    shard: &Shard,
    key: &ObjectKey,
    invalid: &Malformed,
) -> Result<RequeueAfter, Error> {
    shard.jobs.coverage.forget(key);
    let Some(object) = status::get_raw::<WriteBoundary>(&shard.client, key).await? else {
        return Ok(None);
    };

    let errors = schema::check("WriteBoundary", &object.data);
    let message = errors
        .first()
        .map_or_else(|| invalid.error.clone(), ToString::to_string);

    let generation = object.metadata.generation;
    let before = object
        .data
        .pointer("/status/conditions")
        .cloned()
        .unwrap_or_default();
    let before: Vec<_> = serde_json::from_value(before).unwrap_or_default();

    let findings = vec![
        ConditionDraft::new(
            on_boundary::READY,
            Truth::False,
            reason::MALFORMED,
            &message,
        ),
        ConditionDraft::new(
            on_boundary::PROVEN,
            Truth::False,
            reason::MALFORMED,
            &message,
        ),
    ];

    let fields = json!({
        "observedGeneration": generation,
        "verdict": BoundaryVerdict::Invalid,
        "reason": reason::MALFORMED,
        "problems": bounded(vec![Problem::new(reason::MALFORMED, &message)], BOUNDARY_BOUNDS),
        "conditions": conditions::merge(&before, findings, generation, Timestamp::now()),
    });

    status::record_raw::<WriteBoundary>(&shard.client, object, fields).await?;
    Ok(None)
}

/// Records a failed reconcile and returns the retry delay.
fn after_error(shard: &Shard, key: &ObjectKey, error: &Error) -> Duration {
    shard
        .metrics
        .reconcile_failed(ReconcileKind::Boundary, error.category());
    if !matches!(error, Error::Conflict(_)) {
        tracing::warn!(object = %key, category = error.category(), %error,
            "could not reconcile a write boundary");
    }

    // A conflict means that the cache is stale. The watch event that updates it also requeues the boundary.
    if error.is_retryable() {
        Duration::from_secs(2)
    } else {
        Duration::from_secs(30)
    }
}

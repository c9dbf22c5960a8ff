//! Reconciles one write boundary: takes in finished jobs, gathers, decides, writes and starts jobs, in that order.
//! The lock's reconcile performs activations; this module only reports their results.

use std::{sync::Arc, time::Duration};

use fencedlock_core::api::{
    BoundaryVerdict, FencedLock, Problem, Reason, WriteBoundary, WriteBoundaryStatus,
    conditions::{self, ConditionDraft, Truth, boundary as on_boundary},
};
use fencedlock_rules::{
    coverage::{Guard, GuardId, declared_ids},
    problems::{BOUNDARY_BOUNDS, bounded},
    spec::schema,
};
use k8s_openapi::jiff::Timestamp;
use serde_json::json;

use super::{boundary_intake, boundary_jobs::PlannedJobs};
use crate::{
    decide,
    decide::{
        boundary::BoundaryDecision, boundary_snapshot::BoundarySnapshot, changes, deferral,
        deferral::Deferral, deletion,
    },
    error::{Error, run_isolated},
    facts,
    metrics::ReconcileKind,
    objects::{key::ObjectKey, parsed::Malformed},
    queue::RequeueAfter,
    settings::{POLL_INTERVAL, wait_until},
    shard::Shard,
    state::{guard_record::EntryId, watch_health::wait_until_started},
    write::status,
};

/// Reconciles one boundary, with a timeout.
pub(crate) async fn reconcile(shard: &Arc<Shard>, key: &ObjectKey) -> RequeueAfter {
    let _last_failure = shard.failures.take(ReconcileKind::Boundary, key);
    let cached = shard
        .is_leading()
        .then(|| shard.caches.boundaries.get(key))??;
    let boundary = cached.object;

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

/// Takes in finished jobs, gathers the facts, decides and acts. Leaves the jobs that may be due in `jobs`.
async fn update_status(
    shard: &Arc<Shard>,
    key: &ObjectKey,
    boundary: &WriteBoundary,
    jobs: &mut PlannedJobs,
) -> Result<RequeueAfter, Error> {
    // Wait for the initial list of locks, or every start-up would wrongly report the lock as missing. After
    // that, use the cached locks even if their watch fails.
    if wait_until_started(&shard.caches.watches.locks)
        .await
        .is_err()
        && !shard.caches.locks.is_listed()
    {
        return Ok(Some(POLL_INTERVAL));
    }

    let declaration = facts::boundary::declaration(shard, key, boundary);
    let lock = declaration.lock.as_ref();
    let hides_fence = boundary_intake::take_results(shard, key, boundary, &declaration, jobs);

    let moved_to = shard.jobs.proofs.moved_to(key);
    if deferral::awaits_lock(
        lock,
        &declaration.lock_state,
        moved_to.as_ref(),
        Timestamp::now(),
    ) {
        return Ok(Some(STALE_LOCK_DELAY));
    }
    if declaration.field_errors.is_empty() {
        boundary_intake::take_ledger_read(shard, key, boundary, jobs);
    }

    let observed = facts::boundary::gather(shard, key, boundary, &declaration, hides_fence);
    let problems = facts::problems::of_boundary(shard, &observed).await;
    let decision = decide::boundary::decide(&observed, &problems);

    set_queue_priority(shard, key, boundary, &observed, &decision);
    publish_guard(shard, key, &observed, decision.is_guard_proven);
    if declaration.unproven.is_none() {
        record_guard(shard, boundary, &decision.status);
    }

    let is_reading_permissions = jobs.reads_permissions() || shard.jobs.coverage.is_running(key);
    let are_locks_waiting = shard.lock_queue.has_backlog();
    match deferral::of_status(
        &observed,
        &decision,
        is_reading_permissions,
        are_locks_waiting,
    ) {
        Some(Deferral::Permissions | Deferral::Enrolment) => Ok(None),
        Some(Deferral::OtherLocks) => Ok(Some(TAKEOVER_REPORT_DELAY)),
        None => {
            let until = decision.until;
            Box::pin(report(shard, key, boundary, observed.lock, decision)).await?;
            Ok(until.map(wait_until))
        }
    }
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

/// Stores the decided status and then publishes its Events, unless another leader has recorded one that may be newer.
async fn report(
    shard: &Shard,
    key: &ObjectKey,
    boundary: &WriteBoundary,
    lock: Option<&FencedLock>,
    decision: BoundaryDecision,
) -> Result<(), Error> {
    // A rolled-back fence never waits: it is raised again only after the status shows the rollback.
    if decision.needs_reactivation {
        // The lock's next reconcile repeats the activation.
        shard.jobs.activations.forget(key);
    } else if !shard.jobs.proofs.may_record(key, &decision.status) {
        return Ok(());
    }

    let recorded = store(shard, key, boundary, decision.status).await?;
    shard.jobs.proofs.mark_reported(key, &recorded);
    shard
        .metrics
        .refused(boundary.spec.type_, decision.newly_refused);

    let events = [
        decision.announcements,
        shard.caches.failovers.take_events(key),
    ]
    .concat();
    shard.writers.events.publish(boundary, events);
    if let Some(lock) = lock.filter(|_| !decision.lock_events.is_empty()) {
        shard.writers.events.publish(lock, decision.lock_events);
    }

    Ok(())
}

/// Writes the status if it needs a write. Returns the stored one.
async fn store(
    shard: &Shard,
    key: &ObjectKey,
    boundary: &WriteBoundary,
    next: WriteBoundaryStatus,
) -> Result<WriteBoundaryStatus, Error> {
    if !changes::boundary_needs_write(boundary, &next) {
        return Ok(boundary.status.clone().unwrap_or_default());
    }

    let written = shard
        .writers
        .statuses
        .record_boundary(boundary.clone(), next)
        .await;
    // The write's watch event requeues the lock. If the write is rejected, the lock must still see the evidence.
    let written = written.inspect_err(|_| {
        shard
            .lock_queue
            .push(&key.sibling(&boundary.spec.lock_ref.name));
    })?;

    let recorded = written.status.clone().unwrap_or_default();
    shard
        .caches
        .failovers
        .mark_written(key, recorded.replication.clone());
    shard.caches.boundaries.store_own_write(written);
    Ok(recorded)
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
    let ids = if spec.fenced_account().is_some() {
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
            Reason::Malformed,
            &message,
        ),
        ConditionDraft::new(
            on_boundary::PROVEN,
            Truth::False,
            Reason::Malformed,
            &message,
        ),
    ];

    let fields = json!({
        "observedGeneration": generation,
        "verdict": BoundaryVerdict::Invalid,
        "reason": Reason::Malformed,
        "problems": bounded(vec![Problem::new(Reason::Malformed, &message)], BOUNDARY_BOUNDS),
        "conditions": conditions::merge(&before, findings, generation, Timestamp::now()),
    });

    status::record_raw::<WriteBoundary>(&shard.client, object, fields).await?;
    Ok(None)
}

/// Records a failed reconcile and returns the retry delay.
fn after_error(shard: &Shard, key: &ObjectKey, error: &Error) -> Duration {
    shard.record_failure(ReconcileKind::Boundary, key, error);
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

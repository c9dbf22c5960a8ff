//! Reconciles one write boundary: facts → decision → writes. The lock's reconcile performs activations; this
//! module only reports their results.

use std::{sync::Arc, time::Duration};

use fencedlock_core::{
    api::{
        BoundaryAdditions, BoundaryVerdict, Extended, FencedLock, Problem, ProblemExt, ReplicationStatus,
        WriteBoundary, WriteBoundaryStatus, conditions,
        conditions::{ConditionDraft, Truth, boundary as on_boundary, reason},
        kinds::{FencedLockSpecExt, WriteBoundarySpecExt},
    },
    with_fields,
};
use fencedlock_rules::{
    coverage::{Guard, GuardId, declared_ids},
    evidence::{BoundaryFindings, Evidence, LockState},
    problems::{BOUNDARY_BOUNDS, bounded},
    schema,
};
use fencedlock_store::{Change, ChangeCallback, ExamineRequest, MovedBy, Owner};
use k8s_openapi::jiff::Timestamp;
use serde_json::json;

use crate::{
    decide,
    decide::{deferral, deferral::Deferral, deletion, installation},
    error::Error,
    facts,
    facts::boundary::is_activated,
    metrics::ReconcileKind,
    objects::{
        display::DisplayDigest,
        key::{Key, key_of, spec_version},
        parsed::Malformed,
    },
    queue::RequeueAfter,
    settings::{POLL_INTERVAL, wait_until},
    shard::Shard,
    state::{guard_record::EntryId, proofs::ExaminationJob, schema_errors, watch_health::wait_until_started},
    write::status,
};

/// Reconciles one boundary, with a timeout.
pub(crate) async fn reconcile(shard: &Arc<Shard>, key: &Key) -> RequeueAfter {
    let cached = shard.is_leading().then(|| shard.boundaries.get(key))??;
    let attempt = async {
        match cached.object {
            Ok(object) => reconcile_boundary(shard, key, &Extended::new(object, cached.additions)).await,
            Err(invalid) => malformed(shard, key, &invalid).await,
        }
    };
    shard
        .run_reconcile(ReconcileKind::Boundary, key, Box::pin(attempt))
        .await
        .unwrap_or_else(|error| Some(after_error(shard, key, &error)))
}

async fn reconcile_boundary(
    shard: &Arc<Shard>,
    key: &Key,
    extended: &Extended<WriteBoundary>,
) -> Result<RequeueAfter, Error> {
    let Extended { object: boundary, additions, .. } = extended;
    // Wait for the initial list of locks, or every start-up would wrongly report the lock as missing. After
    // that, use the cached locks even if their watch fails.
    if wait_until_started(&shard.watches.locks).await.is_err() && !shard.locks.is_listed() {
        return Ok(Some(POLL_INTERVAL));
    }
    let cached = shard.locks.get(&key.sibling(&boundary.spec.lock_ref.name));
    let lock = cached.as_ref().and_then(|lock| lock.object.as_ref().ok());
    // A malformed lock still exists. Its own status reports the error.
    let lock_state = match lock {
        Some(lock) => LockState::seen_from(&boundary.spec, &lock.spec, lock.status.as_ref()),
        None if cached.is_some() => LockState::by(None),
        None => LockState::NotFound,
    };
    let field_errors = schema_errors::errors(&shard.boundaries, key, &boundary.spec);
    let is_valid = field_errors.is_empty();
    let older_lock = lock
        .and_then(|lock| facts::lock::older_lock(shard, &key.sibling(&boundary.spec.lock_ref.name), lock));
    let postponed = installation::postponement_reason(boundary, lock, older_lock.as_deref());
    // Such a guard may have been opened: no proof may outlast that, and no examination may close it again.
    let may_be_open = cached.is_none() && deletion::opens(extended) && deletion::enforces(&boundary.spec);
    let unproven = may_be_open.then(|| deletion::without_evidence(boundary));
    if may_be_open {
        shard.forget_evidence(key);
    }
    let may_examine = is_valid && postponed.is_none() && !may_be_open;
    shard.failovers.follow(extended, lock.map(|lock| lock.spec.epoch_floor));
    let next_proof = drive_checks(shard, key, extended, may_examine, lock, Timestamp::now());
    if let (Some(lock), Some(Some((read, _)))) = (lock, shard.proofs.unreported(key).fence)
        && decide::boundary::are_keys_rolled_back(boundary, lock, read)
    {
        shard.failovers.keys_rolled_back(key);
    }
    shard.failovers.settle(boundary, shard.proofs.keys(boundary));
    if deferral::awaits_lock(lock, &lock_state, shard.proofs.moved_to(key).as_ref(), Timestamp::now()) {
        return Ok(Some(STALE_LOCK_DELAY));
    }
    let (reconciled, next_read) =
        if is_valid { facts::ledger::evaluate(shard, key, boundary) } else { None }.unzip();
    let subject = unproven.as_ref().unwrap_or(boundary);
    let mut observed =
        facts::boundary::gather(shard, key, subject, lock, lock_state, field_errors, reconciled.flatten());
    if postponed.is_some() || may_be_open {
        // Without evidence, the verdict reports the missing lock.
        let findings = Box::new(BoundaryFindings {
            inconclusive: postponed.map(Into::into),
            ..BoundaryFindings::default()
        });
        observed.evidence = if cached.is_some() { Evidence::Seen(findings) } else { Evidence::Unseen };
    }
    let decision = decide::boundary::decide(&observed);
    publish_guard(shard, key, &observed, decision.is_guard_proven);
    if !may_be_open {
        record_guard(shard, boundary, &decision.status);
    }
    let until_expiry = decision.until.map(wait_until);
    let (is_reading, has_backlog) = (shard.coverage.is_running(key), shard.lock_queue.has_backlog());
    let may_record = || shard.proofs.may_record(boundary, &decision.status, observed.now);
    match deferral::of_status(&observed, &decision, is_reading, has_backlog, may_record) {
        Some(Deferral::Permissions | Deferral::Enrolment) => return Ok(next_proof),
        Some(Deferral::OtherLocks) => return Ok(Some(TAKEOVER_REPORT_DELAY)),
        Some(Deferral::OtherReplica) => {
            let next_examination = drive_checks(shard, key, extended, may_examine, lock, observed.now);
            return Ok([until_expiry, next_examination].into_iter().flatten().min());
        }
        None => {}
    }
    if decision.needs_reactivation {
        // The lock's next reconcile repeats the activation.
        shard.activations.forget(key);
    }
    let mut next = shard.proofs.times(boundary, &additions.status);
    next.problems = facts::problems::of_boundary(shard, &observed, &decision.status, &next).await;
    let display = DisplayDigest::new(&next.problems, next.mode);
    let written_display = shard.boundaries.derived(key, |derived| derived.written_display).flatten();
    let has_new_display = display
        .needs_write(DisplayDigest::new(&additions.status.problems, additions.status.mode), written_display);
    next.replication = observed.replication.clone().filter(|known| *known != ReplicationStatus::default());
    let has_new_additions = has_new_display || shard.failovers.needs_write(key, next.replication.as_ref());
    let recorded = if boundary.status.as_ref() == Some(&decision.status) && !has_new_additions {
        decision.status
    } else {
        // The write's watch event requeues the lock. If the write is rejected, as by an outdated CRD, the
        // lock must still see the evidence.
        let replication = next.replication.clone();
        let additions = with_fields!(BoundaryAdditions { status: next, ..additions.clone() });
        let written = status::record_boundary(&shard.client, boundary, decision.status, additions).await;
        let written =
            written.inspect_err(|_| shard.lock_queue.push(&key.sibling(&boundary.spec.lock_ref.name)))?;
        let recorded = written.status.clone().unwrap_or_default();
        shard.failovers.mark_written(key, replication, written.additions.status.replication.clone());
        shard.boundaries.store_own_write(written);
        shard.boundaries.derived(key, |derived| derived.written_display = Some(display));
        recorded
    };
    shard.metrics.refused(boundary.spec.type_, decision.newly_refused);
    shard.events.publish(boundary, decision.announcements);
    shard.proofs.mark_reported(key, &recorded);
    Ok([until_expiry, next_proof, next_read].into_iter().flatten().min())
}

/// Adds a guard that enforces to the record, and removes one that has stopped enforcing.
fn record_guard(shard: &Shard, boundary: &WriteBoundary, status: &WriteBoundaryStatus) {
    let id = EntryId::of(boundary);
    match deletion::is_closed(boundary, status) {
        Some(true) => shard.record.insert(boundary),
        Some(false) if shard.record.contains(&id) != Some(false) => shard.record.remove(&id),
        Some(false) | None => {}
    }
}

/// Makes the boundary's targets visible to the coverage checks of other boundaries.
fn publish_guard(
    shard: &Shard,
    key: &Key,
    observed: &decide::boundary::BoundarySnapshot<'_>,
    is_proven: bool,
) {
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
        let Some(reader) = shard.backends.permission_reader(observed.boundary, None) else { return };
        [declared_ids(namespace, name, spec), reader.guard_ids].concat()
    };
    shard.coverage.guards.publish(key, Some((Guard::new(namespace, name, spec, is_proven), ids)));
}

/// The requeue delay while the lock's status is about to change.
const STALE_LOCK_DELAY: Duration = Duration::from_millis(200);
/// The delay of a status that only reports a takeover, while other locks wait for theirs.
const TAKEOVER_REPORT_DELAY: Duration = Duration::from_secs(2);

/// Collects finished examinations and coverage checks, and starts those that are due. Returns the requeue
/// delay.
fn drive_checks(
    shard: &Arc<Shard>,
    key: &Key,
    Extended { object: boundary, additions, .. }: &Extended<WriteBoundary>,
    may_examine: bool,
    lock: Option<&FencedLock>,
    now: Timestamp,
) -> Option<Duration> {
    let backend = shard.backends.backend(boundary, &additions.spec, lock).filter(|_| may_examine)?;
    let requeue = || {
        let (queue, key) = (shard.boundary_queue.clone(), key.clone());
        move || queue.push(&key)
    };
    shard
        .boundary_watches
        .follow(key, spec_version(boundary), &*backend, || (change_callback(shard, key), requeue()));
    let lease = lock.and_then(|lock| lock.spec.coordinator.lease.as_ref());
    let status = lock.and_then(|lock| lock.status.as_ref());
    let is_keyed = lock.map(|lock| lock.spec.is_keyed_at(&boundary.spec));
    let request = ExamineRequest {
        owner: decide::boundary::owner(lock, |owner| is_activated(shard, key, boundary, owner)),
        revoked: status.and_then(|status| status.revoked.as_ref()).map(|revoked| Owner {
            epoch: revoked.epoch,
            holder: Some(revoked.holder.clone()),
            pod_uid: revoked.term.pod_uid.clone(),
        }),
        pods_in: lease.and_then(|lease| lease.pod_namespace.clone()),
        moved_by: match lock {
            None => MovedBy::Unknown,
            Some(lock) if lock.spec.is_taken_at(&boundary.spec) => MovedBy::Owners {
                floor: lock.spec.epoch_floor,
                // Databases that issue epochs count independently.
                newest: status.and_then(|status| status.epoch).filter(|_| is_keyed != Some(true)),
            },
            Some(_) => MovedBy::Operator,
        },
        ..ExamineRequest::default()
    };
    let work = ExaminationJob {
        backend,
        request,
        is_keyed,
        expect_claims_every: additions.spec.expect_claims_every,
        timeout: shard.settings.proof_timeout,
        gate: shard.cleanups.gate(key),
        is_current: specs_are_unchanged(shard, key, boundary, lock),
    };
    let (probes, next) = shard.proofs.drive(boundary, work, now, requeue());
    if let Some(probes) = probes {
        shard.metrics.examined(boundary.spec.type_, &probes);
        shard.coverage.invalidate(key);
    }
    let reader = shard.backends.permission_reader(boundary, lock);
    let next_check = reader.and_then(|reader| {
        shard.coverage.drive(boundary, reader, shard.settings.proof_timeout, &shard.boundary_queue)
    });
    let next = next.min(next_check.unwrap_or(Duration::MAX));
    // Add a margin, so that the due time has passed at the next reconcile.
    Some(next.saturating_add(Duration::from_millis(10)))
}

/// Builds the check that this replica still leads, and that the boundary and its lock still have these specs.
fn specs_are_unchanged(
    shard: &Arc<Shard>,
    key: &Key,
    boundary: &WriteBoundary,
    lock: Option<&FencedLock>,
) -> Box<dyn FnOnce() -> bool + Send> {
    let key = key.clone();
    let lock_key = key.sibling(&boundary.spec.lock_ref.name);
    let lock_version = move |shard: &Shard, lock: &FencedLock| {
        (
            lock.metadata.uid.clone(),
            lock.metadata.generation,
            facts::lock::older_lock(shard, &key_of(lock), lock),
        )
    };
    let versions = (Some(spec_version(boundary)), lock.map(|lock| lock_version(shard, lock)));
    let shard = Arc::downgrade(shard);
    Box::new(move || {
        shard.upgrade().is_some_and(|shard| {
            let boundary = shard.boundaries.get(&key).and_then(|cached| cached.object.ok());
            let lock = shard.locks.get(&lock_key).and_then(|cached| cached.object.ok());
            let now = (boundary.as_ref().map(spec_version), lock.map(|lock| lock_version(&shard, &lock)));
            shard.is_leading() && now == versions
        })
    })
}

/// Builds the callback for changes that a backend detects.
fn change_callback(shard: &Arc<Shard>, key: &Key) -> ChangeCallback {
    let shard = Arc::downgrade(shard);
    let key = key.clone();
    Arc::new(move |change| {
        let Some(shard) = shard.upgrade() else { return };
        match change {
            Change::Guard => shard.proofs.examine_now(&key),
            Change::Unfenced => {
                // A target has no fence. The boundary's status reports that, and the lock's next reconcile
                // repeats the activation.
                shard.activations.forget(&key);
                shard.proofs.fence_moved(&key, None);
            }
        }
        shard.boundary_queue.push(&key);
    })
}

/// Reports the error of a malformed boundary in its status.
async fn malformed(shard: &Shard, key: &Key, invalid: &Malformed) -> Result<RequeueAfter, Error> {
    shard.coverage.forget(key);
    let Some(object) = status::get_raw::<WriteBoundary>(&shard.client, key).await? else { return Ok(None) };
    let errors = schema::check("WriteBoundary", &object.data);
    let message = errors.first().map_or_else(|| invalid.error.clone(), ToString::to_string);
    let generation = object.metadata.generation;
    let before = object.data.pointer("/status/conditions").cloned().unwrap_or_default();
    let before: Vec<_> = serde_json::from_value(before).unwrap_or_default();
    let findings = vec![
        ConditionDraft::new(on_boundary::READY, Truth::False, reason::MALFORMED, &message),
        ConditionDraft::new(on_boundary::PROVEN, Truth::False, reason::MALFORMED, &message),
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
fn after_error(shard: &Shard, key: &Key, error: &Error) -> Duration {
    shard.metrics.reconcile_failed(ReconcileKind::Boundary, error.category());
    if !matches!(error, Error::Conflict(_)) {
        tracing::warn!(object = %key, category = error.category(), %error,
            "could not reconcile a write boundary");
    }
    // A conflict means that the cache is stale. The watch event that updates it also requeues the boundary.
    if error.is_retryable() { Duration::from_secs(2) } else { Duration::from_secs(30) }
}

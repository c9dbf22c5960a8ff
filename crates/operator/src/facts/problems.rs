//! Gathers the inputs to `status.problems`.

use std::time::Duration;

use fencedlock_core::api::{Problem, Reason, WriteBoundary};
use fencedlock_rules::{
    SetupFault,
    access::shared_writer::SharedWriter,
    findings::evidence::LockState,
    problems::{self, predicted::StoreReading},
};
use fencedlock_store::OperatorIdentity;

use crate::{
    decide::{
        BoundaryEntry, BoundaryEntryState, LockSnapshot, boundary_snapshot::BoundarySnapshot,
        installation::note_hidden_problems, orphans, problems::ProblemFacts,
    },
    objects::key::{ObjectKey, key_of, spec_version},
    shard::Shard,
};

/// The timeout for asking the API server who the operator is.
const IDENTITY_TIMEOUT: Duration = Duration::from_secs(2);
/// The most locks that a mistyped name is compared with. Deleting a large namespace leaves many boundaries without one.
const MAX_COMPARED: usize = 256;

/// Gathers what a boundary's problems depend on, besides its snapshot.
pub(crate) async fn of_boundary(shard: &Shard, observed: &BoundarySnapshot<'_>) -> ProblemFacts {
    let fault = observed
        .evidence
        .seen()
        .and_then(|seen| seen.findings.unproven()?.0.fault);
    let needs_name = fault == Some(SetupFault::SecretForbidden);

    ProblemFacts {
        preview: preview(shard, observed.boundary).await,
        other_locks: other_locks(shard, observed),
        shared_writer: shared_writer(shard, observed.boundary),
        is_locked_out: shard
            .jobs
            .boundary_watches
            .is_locked_out(&key_of(observed.boundary), &spec_version(observed.boundary)),
        is_login_shared: shard
            .jobs
            .boundary_watches
            .is_login_shared(&key_of(observed.boundary)),
        has_result: shard.jobs.proofs.has_result(observed.boundary),
        gaps: shard.jobs.coverage.gaps(observed.boundary),
        operator: if needs_name {
            operator_name(shard).await.map(str::to_owned)
        } else {
            None
        },
    }
}

/// What the last preview has read from the store of a boundary that waits for its lock.
async fn preview(shard: &Shard, boundary: &WriteBoundary) -> Option<StoreReading> {
    let preview = shard.jobs.previews.get(boundary)?;
    let mut reading = StoreReading::default();
    let outage = preview.add_to(&mut reading, boundary, |id| {
        shard.jobs.coverage.guards.get(id)
    });
    reading
        .diagnosis
        .extend(outage.map(|error| Problem::new(Reason::StoreUnreachable, error.to_string())));

    if reading
        .faults
        .iter()
        .any(|(fault, _)| *fault == SetupFault::SecretForbidden)
    {
        reading.operator = operator_name(shard).await.map(str::to_owned);
    }

    Some(reading)
}

/// Compares a boundary with those whose guards the last proof found on its tables.
fn shared_writer(shard: &Shard, boundary: &WriteBoundary) -> Option<SharedWriter> {
    let own = boundary.spec.sql_tables().filter(|sql| sql.is_shared())?;
    let is_own = |table: &String| {
        let table = table.replace(['"', '`'], "");
        table
            .split_once('.')
            .is_some_and(|(schema, name)| own.includes(schema, name))
    };

    let guards = shard.jobs.proofs.guards_seen_by(boundary);
    guards
        .iter()
        .filter(|guard| guard.tables.iter().any(is_own))
        .filter_map(|guard| shard.caches.boundaries.object(&orphans::key(guard)?)?.ok())
        .find_map(|other| SharedWriter::between(boundary, &other))
}

/// The locks of the namespace, to suggest a name if the boundary's lock does not exist.
fn other_locks(shard: &Shard, observed: &BoundarySnapshot<'_>) -> Vec<String> {
    if observed.lock_state != LockState::NotFound {
        return Vec::new();
    }

    let own = key_of(observed.boundary);
    let locks = shard
        .caches
        .locks
        .keys(|key, _| key.namespace() == own.namespace());

    if locks.len() > MAX_COMPARED {
        Vec::new()
    } else {
        locks.iter().map(|key| key.name().to_owned()).collect()
    }
}

/// The problems of a boundary that the lock lists, and whose own lock does not exist.
fn of_mistyped_lock(shard: &Shard, key: &ObjectKey, entry: &BoundaryEntry) -> Vec<Problem> {
    let BoundaryEntryState::OtherLock(typed) = &entry.state else {
        return Vec::new();
    };
    if shard.caches.locks.contains(&key.sibling(typed)) {
        return Vec::new();
    }

    let mut mistyped = problems::mistyped_lock(key.name(), &entry.name, typed);
    let recorded = shard
        .caches
        .boundaries
        .get(&key.sibling(&entry.name))
        .and_then(|cached| {
            let boundary = cached.object.as_ref().ok()?;
            note_hidden_problems(boundary, &mut mistyped);
            Some(problems::current(boundary))
        });

    let others = recorded
        .into_iter()
        .flatten()
        .filter(|problem| problem.reason != Reason::LockNotFound);
    [mistyped].into_iter().chain(others).collect()
}

/// The problems that a lock's boundaries report.
pub(super) fn of_boundaries(
    shard: &Shard,
    key: &ObjectKey,
    observed: &LockSnapshot,
) -> Vec<Problem> {
    let inherited = observed
        .boundaries
        .iter()
        .filter_map(BoundaryEntry::present)
        .flat_map(|(_, boundary, _)| recorded_problems(boundary));

    let mistyped = observed
        .boundaries
        .iter()
        .flat_map(|entry| of_mistyped_lock(shard, key, entry));

    mistyped.chain(inherited).collect()
}

/// The problems in the boundary's status, unless that status is for an earlier generation.
fn recorded_problems(boundary: &WriteBoundary) -> Vec<Problem> {
    let generation = boundary
        .status
        .as_ref()
        .and_then(|status| status.observed_generation);
    if generation != boundary.metadata.generation {
        return Vec::new();
    }

    problems::current(boundary)
}

/// The operator's user name. It is requested from the API server until one request succeeds.
async fn operator_name(shard: &Shard) -> Option<&str> {
    let read = shard
        .caches
        .own_identity
        .get_or_try_init(|| OperatorIdentity::read(&shard.client));

    let identity = tokio::time::timeout(IDENTITY_TIMEOUT, read)
        .await
        .ok()?
        .ok()?;
    Some(&identity.user)
}

//! Reads a lock's write boundaries, their evidence and their activation state.

use std::{collections::BTreeMap, sync::Arc};

use fencedlock_core::api::{BoundaryType, FencedLock, WriteBoundary};
use fencedlock_rules::{
    conditions::ActivationState,
    findings::evidence::Evidence,
    verdict::{lock::UnreadBoundaries, transactions},
};
use fencedlock_store::{Owner, fence::owner};
use k8s_openapi::jiff::Timestamp;
use kube::{Api, ResourceExt, api::ListParams};

use super::service_account;
use crate::{
    decide::{
        BoundaryEntry, BoundaryEntryState, LockSnapshot, boundary::has_published_proof, failover,
    },
    error::{ApiRequest, Error},
    objects::{
        key::{ObjectKey, key_of},
        parsed::ParsedObject,
    },
    shard::{Shard, activation_id},
    state::{
        background::{JobFailure, JobProgress},
        schema_errors,
        watch_health::{WatchError, wait_until_started},
    },
};

/// Returns the lock's boundaries from the cache, and the error if their watch is failing.
pub(crate) async fn cached_boundaries(
    shard: &Shard,
    key: &ObjectKey,
    lock: &FencedLock,
) -> (Vec<BoundaryEntry>, Option<UnreadBoundaries>) {
    let failure = wait_until_started(&shard.caches.watches.boundaries)
        .await
        .err()
        .map(|error| unread(&error));

    let unlisted = shard
        .caches
        .boundaries_by_lock
        .members(key)
        .into_iter()
        .map(|boundary| boundary.name().to_owned());

    let state_of = |name: &str| match &failure {
        Some(cause) => BoundaryEntryState::Unreadable(cause.clone()),
        None => state(shard, lock, shard.caches.boundaries.get(&key.sibling(name))),
    };

    (boundary_entries(lock, unlisted, state_of), failure)
}

fn unread(error: &WatchError) -> UnreadBoundaries {
    match error {
        WatchError::Refused(_) => UnreadBoundaries::Refused(error.message()),
        WatchError::Failing(_) => UnreadBoundaries::Failed(error.message()),
    }
}

/// The name of the ServiceAccount that one of the lock's boundaries fences.
pub(super) async fn fenced_account(shard: &Shard, lock: &ObjectKey) -> Option<String> {
    wait_until_started(&shard.caches.watches.boundaries)
        .await
        .ok()?;
    let key = shard.boundary_of_type(lock, BoundaryType::ServiceAccount)?;

    shard
        .caches
        .boundaries
        .object(&key)?
        .ok()?
        .spec
        .fenced_account()
        .map(str::to_owned)
}

/// The lock's boundaries: those in its spec, then the others that refer to it.
fn boundary_entries(
    lock: &FencedLock,
    referring: impl Iterator<Item = String>,
    state: impl Fn(&str) -> BoundaryEntryState,
) -> Vec<BoundaryEntry> {
    let listed = &lock.spec.write_boundaries;
    let unlisted = referring.filter(|name| !listed.contains(name));

    let names = listed
        .iter()
        .cloned()
        .map(|name| (name, true))
        .chain(unlisted.map(|name| (name, false)));
    names
        .map(|(name, listed)| BoundaryEntry {
            state: state(&name),
            name,
            listed,
        })
        .collect()
}

/// Lists the boundaries without the cache. Covers the whole namespace, because a boundary may refer to a lock
/// that does not list it.
///
/// A list request waits for the API server's watch cache, 50 ms on average, so concurrent callers in one
/// namespace share a request.
pub(crate) async fn read_boundaries(
    shard: &Shard,
    observed: &mut LockSnapshot,
) -> Result<(), Error> {
    let key = key_of(&*observed.lock);
    let (namespace, name) = key.parts();
    let request = ApiRequest {
        verb: "list",
        resource: "writeboundaries.fencedlock.dev",
        namespace,
        name: "",
    };

    let api =
        Api::<ParsedObject<WriteBoundary>>::namespaced(shard.trimming_client.clone(), namespace);
    observed.boundaries_fresh = true;
    let list = async move {
        let list = api.list(&ListParams::default()).await.map_err(Arc::new)?;
        Ok(Arc::new(
            list.items
                .into_iter()
                .map(|boundary| (boundary.name_any(), boundary))
                .collect(),
        ))
    };

    let listed = shard
        .caches
        .boundary_lists
        .get_fresh(namespace.to_owned(), Box::pin(list))
        .await;

    let found = match listed {
        Ok(found) => found,
        Err(error) => {
            return match request.classify(&error) {
                Error::Forbidden(permission) => {
                    observed.boundaries_unread = Some(unread(&WatchError::Refused(permission)));
                    Ok(())
                }
                other => Err(other),
            };
        }
    };

    let refers = |boundary: &ParsedObject<WriteBoundary>| boundary.lock() == Some(name);
    let referring = found
        .iter()
        .filter(|(_, boundary)| refers(boundary))
        .map(|(name, _)| name.clone());
    let lookup = |boundary: &str| state(shard, &observed.lock, found.get(boundary).cloned());
    observed.boundaries = boundary_entries(&observed.lock, referring, lookup);
    observed.boundaries_unread = None;

    let owner = observed.lock.status.as_ref().and_then(owner);
    observed.activations = owner.map_or_else(BTreeMap::new, |owner| {
        activation_states(shard, &observed.boundaries, &owner)
    });
    Ok(())
}

/// Classifies a boundary as missing, another lock's, malformed or present.
fn state(
    shard: &Shard,
    lock: &FencedLock,
    found: Option<ParsedObject<WriteBoundary>>,
) -> BoundaryEntryState {
    let Some(found) = found else {
        return BoundaryEntryState::Missing;
    };

    if let Some(other) = found
        .lock()
        .filter(|other| Some(*other) != lock.metadata.name.as_deref())
    {
        return BoundaryEntryState::OtherLock(other.to_owned());
    }

    match found.object {
        Err(malformed) => BoundaryEntryState::Malformed(malformed.error),
        Ok(boundary) => {
            let has_backend = shard.backends.reader(&boundary).is_some();
            BoundaryEntryState::Present {
                field_errors: schema_errors::of_boundary(
                    &shard.caches.boundaries,
                    &boundary,
                    Some(lock),
                ),
                evidence: evidence_for_lock(shard, &boundary),
                object: Arc::new(boundary),
                has_backend,
            }
        }
    }
}

/// The evidence for the lock's verdict, without what another leader may have refuted or withdrawn since.
fn evidence_for_lock(shard: &Shard, boundary: &WriteBoundary) -> Evidence {
    let mut evidence = evidence(shard, boundary, Timestamp::now());
    let Evidence::Seen(seen) = &mut evidence else {
        return evidence;
    };

    if let Some(foreign) = shard.jobs.proofs.foreign_finding(boundary) {
        seen.worsen_by(foreign);
    }
    if boundary.spec.fenced_account().is_some() && !has_published_proof(boundary) {
        seen.proof = None;
    }

    evidence
}

/// The evidence from the boundary's proofs, its coverage check, and what is remembered about its standbys.
pub(crate) fn evidence(shard: &Shard, boundary: &WriteBoundary, now: Timestamp) -> Evidence {
    let Some(backend) = shard.backends.reader(boundary) else {
        return Evidence::NotImplemented;
    };

    let mut seen = shard.jobs.proofs.evidence(boundary, now);
    shard.jobs.coverage.apply(boundary, &mut seen);
    if let Some(limit) = transactions::limit(&boundary.spec) {
        seen.findings.replace(limit);
    }

    if let Some(account) = service_account::gather(shard, boundary) {
        account.apply(&mut seen);
    }

    // After the findings, so that no proof is newer than the readings.
    if let Some((known, recoverer)) = shard
        .caches
        .failovers
        .update(&key_of(boundary), |since| backend.replication_after(since))
    {
        failover::apply(&known, recoverer, boundary, &mut seen);
    }

    Evidence::Seen(Box::new(seen))
}

/// The activation state of the recorded owner, by boundary name.
pub(super) fn activation_states(
    shard: &Shard,
    boundaries: &[BoundaryEntry],
    owner: &Owner,
) -> BTreeMap<String, ActivationState> {
    boundaries
        .iter()
        .filter_map(|entry| {
            let BoundaryEntryState::Present { object, .. } = &entry.state else {
                return None;
            };
            let progress = shard
                .jobs
                .activations
                .peek(&key_of(&**object), &activation_id(owner, object))?;
            Some((entry.name.clone(), activation_state(progress)))
        })
        .collect()
}

/// Converts the progress of an activation job to the state that conditions report.
pub(crate) fn activation_state(
    progress: JobProgress<fencedlock_store::Activation>,
) -> ActivationState {
    match progress {
        JobProgress::Running => ActivationState::Waiting,
        JobProgress::Done(
            fencedlock_store::Activation::Activated | fencedlock_store::Activation::Unchanged,
        ) => ActivationState::Done,
        JobProgress::Done(fencedlock_store::Activation::Superseded(fence)) => {
            ActivationState::Superseded(fence.epoch)
        }
        JobProgress::Done(fencedlock_store::Activation::Blocked(by)) => {
            ActivationState::Blocked(format!("blocked by {by}"))
        }
        JobProgress::Failed(
            JobFailure {
                cause,
                reason: Some(reason),
                ..
            },
            _,
        ) => ActivationState::HeldBack(reason, cause),
        JobProgress::Failed(
            JobFailure {
                cause,
                is_transient: true,
                ..
            },
            _,
        ) => ActivationState::Blocked(cause),
        JobProgress::Failed(
            JobFailure {
                cause,
                fault: Some(_),
                ..
            },
            _,
        ) => ActivationState::Misconfigured(cause),
        JobProgress::Failed(
            JobFailure {
                cause,
                is_transient: false,
                ..
            },
            _,
        ) => ActivationState::Failed(cause),
    }
}

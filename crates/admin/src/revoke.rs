//! Fences a lock's current owner, even while it renews its Lease.
//!
//! For a Lease, [`request`] writes `spec.revoke` and [`wait`] follows the operator. The owners of a lock
//! outside Kubernetes take the fences themselves: [`newest_fence`] finds the owner, and [`raise_floor`]
//! invalidates its token. With `epochs: Database`, a higher floor voids the claims of all keys.

use fencedlock_core::{
    api::{Fence, FencedLock, FencedLockStatus, SHUT_OUT_ANNOTATION},
    epoch::{
        Epoch, EpochFloor, Holder,
        recorded::{Grant, GrantState},
        revoke::Revocation,
    },
};
use serde_json::{Value, json};

use super::{
    boundary_result::ExaminationResult,
    error::{MAX_ATTEMPTS, Result, StepError},
    examinations::examine,
    lock::{FenceWait, LockHandle, epoch_message},
};

/// The margin between the last epoch and the new floor of a lock outside Kubernetes. The owner may reacquire
/// the lock several times before the floor takes effect.
const EXTERNAL_MARGIN: u64 = 1_000;

/// A submitted revocation.
pub struct RevocationRequest {
    pub revocation: Revocation,
    /// The epoch of an earlier revocation of the same term. A higher epoch is then activated at every
    /// boundary, because a store that was restored since may accept the owner again.
    pub previous_epoch: Option<Epoch>,
}

impl RevocationRequest {
    /// Whether a status shows an epoch above the owner's: that of this revocation, or of a successor's grant.
    fn is_applied_in(&self, status: &FencedLockStatus) -> bool {
        match &status.revoked {
            Some(revoked) => Some(revoked.epoch) > self.previous_epoch,
            None => status
                .grant
                .as_ref()
                .is_some_and(|grant| !self.revocation.names(grant)),
        }
    }
}

/// A lock whose fences have moved past the owner.
pub struct RevocationOutcome {
    pub lock: FencedLock,
    pub epoch: Epoch,
    /// The worker that took over before the revocation applied. Its epoch fences the owner instead.
    pub successor: Option<Holder>,
}

/// Writes the revocation request, retrying on conflict as long as the lock has the same owner.
pub async fn request(handle: &LockHandle, reason: &str) -> Result<RevocationRequest> {
    let mut first_holder = None;
    for _ in 0..MAX_ATTEMPTS {
        let lock = handle.get().await?;
        let status = lock.status.clone().unwrap_or_default();
        let (request, patch) =
            if let Some(revoked) = status.revoked.as_ref().filter(|revoked| !revoked.ended) {
                let revocation = Revocation {
                    term: revoked.term.clone(),
                    holder: revoked.holder.as_str().to_owned(),
                    reason: revoked.reason.clone(),
                };
                if revoked.state == GrantState::Pending {
                    return Ok(RevocationRequest {
                        revocation,
                        previous_epoch: None,
                    });
                }
                let floor = lock.spec.epoch_floor.max(revoked.epoch.get());
                (
                    RevocationRequest {
                        revocation,
                        previous_epoch: Some(revoked.epoch),
                    },
                    json!({"spec": {"epochFloor": floor}}),
                )
            } else if let Some(grant) = &status.grant {
                let request = RevocationRequest {
                    revocation: Revocation::of(grant, reason),
                    previous_epoch: None,
                };
                (
                    request,
                    json!({"spec": {"revoke": revocation_patch(grant, reason)}}),
                )
            } else {
                return Err(handle.error(StepError::NoOwner(epoch_message(&status))));
            };

        // A healthy worker may have taken over since the first attempt.
        let holder = &request.revocation.holder;
        let intended: &String = first_holder.get_or_insert_with(|| holder.clone());
        if intended != holder {
            return Err(handle.error(StepError::OwnerChanged {
                intended: intended.clone(),
                current: holder.clone(),
            }));
        }

        if handle.try_patch(&lock, patch).await?.is_some() {
            return Ok(request);
        }
    }
    Err(handle.error(StepError::Conflicts))
}

/// Waits until the fences have moved to the revocation's epoch, or to a successor's.
pub async fn wait(handle: &LockHandle, request: &RevocationRequest) -> Result<RevocationOutcome> {
    let supersedes_owner = |status: &FencedLockStatus| request.is_applied_in(status);

    let lock = match handle
        .wait_for_fences(supersedes_owner, is_released)
        .await?
    {
        FenceWait::Finished(lock) => *lock,
        FenceWait::TimedOut { waited, status } => {
            return Err(handle.error(StepError::RevocationTimedOut {
                waited,
                reason: timeout_cause(status.as_deref()),
            }));
        }
    };

    let status = lock.status.clone().unwrap_or_default();
    match (status.revoked, status.grant) {
        (Some(revoked), _) => Ok(RevocationOutcome {
            lock,
            epoch: revoked.epoch,
            successor: None,
        }),
        (None, Some(grant)) if grant.holder.as_str() == request.revocation.holder => Err(handle
            .error(StepError::GrantedAgain {
                holder: grant.holder,
                epoch: grant.epoch,
            })),
        (None, Some(grant)) => Ok(RevocationOutcome {
            lock,
            epoch: grant.epoch,
            successor: Some(grant.holder),
        }),
        (None, None) => Err(handle.error(StepError::Released)),
    }
}

/// Whether the lock has neither a grant nor a revocation.
fn is_released(lock: &FencedLock) -> bool {
    lock.status
        .as_ref()
        .is_some_and(|status| status.revoked.is_none() && status.grant.is_none())
}

fn timeout_cause(status: Option<&FencedLockStatus>) -> String {
    match status {
        Some(status) if status.revoked.is_some() => epoch_message(status),
        Some(status) => {
            format!(
                "{} (is the operator running, and does it watch this namespace?)",
                epoch_message(status)
            )
        }
        None => "the lock could not be read".to_owned(),
    }
}

/// The owner of a lock outside Kubernetes, as its fences show it now.
pub struct NewestFence {
    /// The highest fence that an owner has taken.
    pub fence: Fence,
    /// The boundaries whose fence could not be read. It may be above the others.
    pub unread: Vec<String>,
}

/// The highest epoch of a lock with keys, as its fences show it now.
pub struct HighestEpoch {
    pub epoch: Option<Epoch>,
    /// The boundaries whose fence could not be read. It may be above that epoch.
    pub unread: Vec<String>,
}

/// The fences that workers take.
struct FenceReadings {
    /// For a fence that could not be read, this is the operator's last observation.
    fences: Vec<Fence>,
    /// The name of each boundary whose fence could not be read, and the cause.
    failures: Vec<(String, String)>,
}

/// Has the operator read the lock's fences. Its last observation may be of an earlier owner.
async fn read_fences(handle: &LockHandle, lock: &FencedLock) -> Result<FenceReadings> {
    let mut fences = Vec::new();
    let mut failures = Vec::new();
    for examined in examine(handle, lock).await? {
        let taken_here = examined
            .found
            .filter(|boundary| lock.spec.is_taken_at(&boundary.spec));
        let Some(boundary) = taken_here else { continue };
        let recorded = boundary.status.and_then(|status| status.fence);

        let (read, failure) = match examined.answer {
            ExaminationResult::Made(drill) => (drill.epoch, drill.failure),
            ExaminationResult::None(reason) => (None, Some(reason)),
        };
        failures.extend(
            failure
                .filter(|_| read.is_none())
                .map(|cause| (examined.name, cause)),
        );
        fences.extend(latest_fence(recorded, read));
    }

    Ok(FenceReadings { fences, failures })
}

/// Finds the owner of a lock with ordered tokens.
pub async fn newest_fence(handle: &LockHandle, lock: &FencedLock) -> Result<NewestFence> {
    let FenceReadings { fences, failures } = read_fences(handle, lock).await?;

    // A fence above the floor without a holder was taken in a transaction that did not commit, and may be
    // valid.
    let is_taken =
        |fence: &Fence| !fence.holder.is_empty() || fence.epoch.get() > lock.spec.epoch_floor;
    let newest = fences
        .into_iter()
        .filter(is_taken)
        .max_by_key(|fence| fence.epoch);

    match (newest, failures.first().cloned()) {
        (Some(fence), _) => Ok(NewestFence {
            fence,
            unread: failures.into_iter().map(|(name, _)| name).collect(),
        }),
        (None, Some((boundary, cause))) => {
            Err(handle.error(StepError::FenceUnread { boundary, cause }))
        }
        (None, None) => Err(handle.error(StepError::NoFenceTaken)),
    }
}

/// The fence in a status, unless a drill has read a higher epoch.
fn latest_fence(recorded: Option<Fence>, read: Option<Epoch>) -> Option<Fence> {
    let recorded_epoch = recorded.as_ref().map(|fence| fence.epoch);
    let later = read.filter(|_| read > recorded_epoch).map(|epoch| Fence {
        epoch,
        holder: String::new(),
        activated_at: None,
        generation: None,
    });
    later.or(recorded)
}

/// Returns the highest epoch that any database of the lock has issued. It is read now, because a new floor
/// invalidates no claim if it is below the floor that a database has already applied.
pub async fn highest_epoch(handle: &LockHandle, lock: &FencedLock) -> Result<HighestEpoch> {
    let FenceReadings { fences, failures } = read_fences(handle, lock).await?;
    let recorded = lock.status.as_ref().and_then(|status| status.epoch);

    Ok(HighestEpoch {
        epoch: fences.iter().map(|fence| fence.epoch).chain(recorded).max(),
        unread: failures.into_iter().map(|(name, _)| name).collect(),
    })
}

/// Raises the floor above an epoch, and waits until the operator has observed it. Never lowers a
/// concurrently raised floor.
pub async fn raise_floor(
    handle: &LockHandle,
    above: Option<Epoch>,
    reason: &str,
) -> Result<RevocationOutcome> {
    for _ in 0..MAX_ATTEMPTS {
        let lock = handle.get().await?;
        let floor = lock.spec.epoch_floor.max(above.map_or(0, Epoch::get)) + EXTERNAL_MARGIN;
        let patch = floor_patch(floor, reason);

        if let Some(patched) = handle.try_patch(&lock, patch).await? {
            let epoch = Epoch::new(floor).map_err(|error| handle.error(error))?;
            let lock = handle.wait_until_observed(&patched).await?;
            return Ok(RevocationOutcome {
                lock,
                epoch,
                successor: None,
            });
        }
    }
    Err(handle.error(StepError::Conflicts))
}

/// The merge patch value for `spec.revoke` that revokes a grant.
pub(super) fn revocation_patch(grant: &Grant, reason: &str) -> Value {
    let mut patch = json!(Revocation::of(grant, reason));
    // Set absent fields to null, so that the merge patch clears those of an earlier request.
    for optional in ["leaseTransitions", "acquireTime", "podUid"] {
        patch["term"]
            .as_object_mut()
            .map(|term| term.entry(optional).or_insert(Value::Null));
    }
    patch
}

/// The merge patch that raises the floor of a lock outside Kubernetes. The operator reports `reason` for as
/// long as the lock has no owner.
pub(super) fn floor_patch(floor: EpochFloor, reason: &str) -> Value {
    json!({
        "metadata": {"annotations": {SHUT_OUT_ANNOTATION: format!("{floor} {reason}")}},
        "spec": {"epochFloor": floor},
    })
}

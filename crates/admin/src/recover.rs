//! Recovers a lock after a restore: ensures that the next epoch exceeds every epoch ever issued, and that no
//! boundary accepts an earlier claim.
//!
//! [`request`] plans the recovery and patches the lock; [`wait`] follows the operator.

use std::time::Duration;

use fencedlock_client::{apiserver, lease::acquire::Timing, random::unique_identity};
use fencedlock_core::{
    api::{
        FencedLock, FencedLockStatus, LockClass, RECOVERED_FLOOR_ANNOTATION, Reason,
        WriteBoundaryStatus,
    },
    epoch::{
        Epoch, EpochFloor, Holder,
        mint::Reservation,
        recorded::{Grant, OwnerRecord},
        recover::{self, BoundaryFence, RecoveryFacts, RecoveryPlan},
    },
};
use fencedlock_operator::write::reservation;
use kube::{Api, Client, ResourceExt, api::ListParams};
use serde_json::{Value, json};

use super::{
    boundary_result::{ExaminationResult, ExaminedBoundary},
    candidate::Candidate,
    error::{AdminError, MAX_ATTEMPTS, Result, StepError},
    examinations::examine,
    lock::{FenceWait, LockHandle, epoch_message},
    revoke::{floor_patch, revocation_patch},
};

/// The reason recorded for the revocation.
const REASON: &str = "recovery after a restore (fencedlock recover)";

/// The user's inputs to a recovery plan.
#[derive(Clone, Copy)]
pub struct RecoveryOptions {
    /// An epoch that is known from another source to have been used.
    pub above: u64,
    /// The number of epochs to skip.
    pub margin: u64,
}

/// A boundary's fence, as read for the recovery plan.
#[derive(Clone)]
pub struct FenceReading {
    pub boundary: BoundaryFence,
    /// The reason why the proof failed, in which case the fence is the operator's last observation.
    pub error: Option<String>,
    /// Whether a higher floor affects the boundary even if the lock has no Lease.
    uses_floor: bool,
    /// Whether the database issues the epochs, so that the fence is the highest of all keys.
    pub is_keyed: bool,
    /// Whether the boundary admits only pods, and so can never admit this process.
    needs_pod: bool,
    /// The floor of the last recovery that the boundary has followed. A lock that was restored may have a lower one.
    followed_floor: EpochFloor,
}

impl FenceReading {
    fn new(lock: &FencedLock, examined: ExaminedBoundary) -> Option<Self> {
        let boundary = examined.found?;
        let status = boundary.status.as_ref();
        let awaits_recovery =
            status.and_then(WriteBoundaryStatus::reason) == Some(Reason::RecoveryRequired);
        let followed_floor = status.and_then(|status| status.installed_at_floor);

        let fence = boundary
            .status
            .and_then(|status| status.fence)
            .map(|fence| (fence.epoch, fence.holder));
        let has_fence = boundary.spec.type_.kind().can_refuse && !boundary.spec.is_conditional();

        let error = match examined.answer {
            ExaminationResult::Made(drill) => drill.failure,
            ExaminationResult::None(reason) => Some(reason),
        };

        Some(Self {
            boundary: BoundaryFence {
                name: examined.name,
                fence,
                has_fence,
            },
            error: error.filter(|_| has_fence),
            uses_floor: awaits_recovery || lock.spec.is_taken_at(&boundary.spec),
            is_keyed: lock.spec.is_keyed_at(&boundary.spec),
            needs_pod: boundary.spec.pod_identity().is_some(),
            followed_floor: followed_floor.unwrap_or(0),
        })
    }
}

/// The way in which a recovery moves the fences above the new floor.
pub enum RecoveryMethod {
    /// The lock is outside Kubernetes: the operator closes each fence at the floor.
    CloseFences,
    /// The owner's term is revoked.
    Revoke(Box<Grant>),
    /// This revoked owner still holds the Lease, and its revocation gets a new epoch.
    RepeatRevocation(Holder),
    /// There is no term to revoke, and the boundaries accept the last owner until a new grant is activated.
    /// This process therefore acquires the named Lease.
    AcquireLease(String),
    /// Like `AcquireLease`, for boundaries that admit only pods. This process revokes its own pending grant,
    /// because a revocation needs no pod.
    AcquireAndRevoke(String),
}

/// A recovery plan and the records that it is based on.
pub struct RecoveryProposal {
    pub lock: FencedLock,
    pub reservation: Option<Reservation>,
    pub fences: Vec<FenceReading>,
    pub plan: RecoveryPlan,
    pub method: RecoveryMethod,
}

impl RecoveryProposal {
    fn patch(&self) -> Value {
        let floor = self.plan.floor;
        let mut patch = match &self.method {
            RecoveryMethod::CloseFences => floor_patch(floor, REASON),
            RecoveryMethod::Revoke(grant) => {
                json!({"spec": {"epochFloor": floor, "revoke": revocation_patch(grant, REASON)}})
            }
            RecoveryMethod::RepeatRevocation(_)
            | RecoveryMethod::AcquireLease(_)
            | RecoveryMethod::AcquireAndRevoke(_) => {
                json!({"spec": {"epochFloor": floor}})
            }
        };

        patch["metadata"]["annotations"][RECOVERED_FLOOR_ANNOTATION] = floor.to_string().into();
        patch
    }

    /// Whether a confirmation of `other` also applies to this proposal.
    fn is_equivalent(&self, other: &Self) -> bool {
        self.lock.uid() == other.lock.uid()
            && self.lock.spec.coordinator.lease == other.lock.spec.coordinator.lease
            && self.patch() == other.patch()
            && self.plan.signs == other.plan.signs
    }
}

/// A submitted recovery.
pub struct RecoveryRequest {
    /// The lock after the patch.
    lock: FencedLock,
    pub floor: EpochFloor,
    pub method: RecoveryMethod,
}

/// The names of a namespace's locks that have epochs to recover.
pub async fn recoverable_locks(client: &Client, namespace: &str) -> Result<Vec<String>> {
    let api = Api::<FencedLock>::namespaced(client.clone(), namespace);
    let locks = apiserver::list_all(&api, ListParams::default())
        .await
        .map_err(|error| AdminError::LocksUnreadable {
            namespace: namespace.to_owned(),
            error: error.into(),
        })?;

    Ok(locks
        .iter()
        .filter(|lock| has_epochs(lock))
        .map(ResourceExt::name_any)
        .collect())
}

/// Whether a lock may have issued epochs. A Lease's lock may have issued some that a restored status does not show. Any
/// other lock gets them at its boundaries.
fn has_epochs(lock: &FencedLock) -> bool {
    let mut boundaries = lock.status.iter().flat_map(|status| &status.boundaries);
    let is_critical = lock.spec.class == LockClass::CorrectnessCritical;
    lock.spec.has_database_epochs()
        || lock.spec.coordinator.lease.is_some() && is_critical
        || boundaries.any(|boundary| boundary.fence.is_some())
}

/// Plans the recovery, and patches the lock if `confirm` agrees. Returns `None` if it does not.
///
/// The patch can conflict with the operator's writes. It is then retried, with a new confirmation if the plan
/// has changed.
pub async fn request<E: From<AdminError>>(
    handle: &LockHandle,
    options: RecoveryOptions,
    mut confirm: impl FnMut(&RecoveryProposal) -> std::result::Result<bool, E>,
) -> std::result::Result<Option<RecoveryRequest>, E> {
    let mut previous = None;
    for _ in 0..MAX_ATTEMPTS {
        let proposal = propose(handle, options, previous.as_ref()).await?;
        let is_confirmed = previous
            .as_ref()
            .is_some_and(|previous| proposal.is_equivalent(previous));
        if !is_confirmed && !confirm(&proposal)? {
            return Ok(None);
        }

        if let Some(lock) = handle.try_patch(&proposal.lock, proposal.patch()).await? {
            return Ok(Some(RecoveryRequest {
                lock,
                floor: proposal.plan.floor,
                method: proposal.method,
            }));
        }
        previous = Some(proposal);
    }
    Err(handle.error(StepError::Conflicts).into())
}

/// Reads every record of the lock's epochs, and plans the recovery. Reuses the fences of `previous` if no epoch
/// was issued since, or if the databases issue the epochs: each continues above its own last one.
async fn propose(
    handle: &LockHandle,
    options: RecoveryOptions,
    previous: Option<&RecoveryProposal>,
) -> Result<RecoveryProposal> {
    let lock = handle.get().await?;
    let status = lock.status.clone().unwrap_or_default();
    let lease = lock.spec.coordinator.lease.as_ref();
    let is_keyed = lock.spec.has_database_epochs();

    let reservation = if lease.is_some() {
        read_reservation(handle).await?
    } else {
        None
    };

    let fences: Vec<_> = match previous {
        Some(previous) if is_keyed || latest_epoch(&previous.lock) == status.epoch => {
            previous.fences.clone()
        }
        // A restore or an activation may have moved a fence since the operator last observed it.
        _ => {
            let examined = examine(handle, &lock).await?;
            examined
                .into_iter()
                .filter_map(|examined| FenceReading::new(&lock, examined))
                .collect()
        }
    };

    let method = choose_method(handle, &lock, &status, &fences)?;

    let planner = if lease.is_some() {
        recover::plan
    } else {
        recover::plan_external
    };
    let followed_floors = fences.iter().map(|fence| fence.followed_floor);
    let mut plan = planner(&RecoveryFacts {
        lock_uid: &lock.uid().unwrap_or_default(),
        epoch: status.epoch,
        floor: followed_floors.fold(lock.spec.epoch_floor, EpochFloor::max),
        reservation: reservation.as_ref(),
        recorded: status.recorded(),
        boundaries: &fences
            .iter()
            .map(|fence| fence.boundary.clone())
            .collect::<Vec<_>>(),
        above: options.above,
        margin: options.margin,
    })
    .map_err(|error| handle.error(error))?;
    if is_keyed {
        // Each database issues its own epochs, so a lower fence is no evidence of a restore.
        plan.signs.clear();
    }

    Ok(RecoveryProposal {
        lock,
        reservation,
        fences,
        plan,
        method,
    })
}

/// Chooses how the recovery moves the fences. Fails for a lock that gets no epochs.
fn choose_method(
    handle: &LockHandle,
    lock: &FencedLock,
    status: &FencedLockStatus,
    fences: &[FenceReading],
) -> Result<RecoveryMethod> {
    let lease = lock.spec.coordinator.lease.as_ref();
    let method = match (lease, status.recorded()) {
        (None, _) if fences.iter().any(|fence| fence.uses_floor) => RecoveryMethod::CloseFences,
        (None, _) => {
            return Err(AdminError::NothingToRecover(handle.lock_name()));
        }
        (_, Some(OwnerRecord::Granted(grant))) => RecoveryMethod::Revoke(Box::new(grant.clone())),
        (_, Some(OwnerRecord::Revoked(revoked))) if !revoked.ended => {
            RecoveryMethod::RepeatRevocation(revoked.holder.clone())
        }
        (Some(lease), _) if fences.iter().any(|fence| fence.needs_pod) => {
            RecoveryMethod::AcquireAndRevoke(lease.name.clone())
        }
        (Some(lease), _) => RecoveryMethod::AcquireLease(lease.name.clone()),
    };
    Ok(method)
}

fn latest_epoch(lock: &FencedLock) -> Option<Epoch> {
    lock.status.as_ref()?.epoch
}

async fn read_reservation(handle: &LockHandle) -> Result<Option<Reservation>> {
    let LockHandle {
        client,
        namespace,
        name,
        ..
    } = handle;
    let stored = reservation::find(client, namespace, name)
        .await
        .map_err(|(name, error)| AdminError::ReservationUnreadable {
            namespace: namespace.clone(),
            name,
            error: error.into(),
        })?;

    stored
        .reservation(name)
        .map_err(|error| AdminError::ReservationInvalid {
            namespace: namespace.clone(),
            error,
        })
}

/// Waits until the operator has applied the request. Returns the lock, and the epoch that every fence should
/// have reached.
pub async fn wait(handle: &LockHandle, request: &RecoveryRequest) -> Result<(FencedLock, Epoch)> {
    let candidate = match &request.method {
        RecoveryMethod::CloseFences => {
            let lock = handle.wait_until_observed(&request.lock).await?;
            return Ok((lock, Epoch::new(request.floor).unwrap_or(Epoch::FIRST)));
        }
        RecoveryMethod::AcquireLease(lease) | RecoveryMethod::AcquireAndRevoke(lease) => {
            Some(compete(handle, lease)?)
        }
        RecoveryMethod::Revoke(_) | RecoveryMethod::RepeatRevocation(_) => None,
    };

    let is_above_floor = |status: &FencedLockStatus| {
        status
            .recorded()
            .is_some_and(|record| record.epoch().get() > request.floor)
    };
    let is_recreated = |lock: &FencedLock| lock.uid() != request.lock.uid();

    let revoked = match (&request.method, &candidate) {
        (RecoveryMethod::AcquireAndRevoke(_), Some(candidate)) => {
            revoke_own_grant(handle, candidate).await
        }
        _ => Ok(false),
    };

    let is_self_revoked = matches!(revoked, Ok(true));
    let is_target = |status: &FencedLockStatus| {
        let is_own = |grant: &Grant| {
            candidate
                .as_ref()
                .is_some_and(|candidate| candidate.holds(grant))
        };
        is_above_floor(status) && !(is_self_revoked && status.grant.as_ref().is_some_and(is_own))
    };
    let result = match revoked {
        Ok(_) => handle.wait_for_fences(is_target, is_recreated).await,
        Err(error) => Err(error),
    };

    let candidate_problem = candidate
        .as_ref()
        .filter(|_| !is_self_revoked)
        .and_then(|candidate| candidate.epoch().err());
    if let Some(mut candidate) = candidate {
        candidate.release().await;
    }

    match result? {
        FenceWait::Finished(lock) if is_recreated(&lock) => {
            Err(handle.error(StepError::LockDeleted))
        }
        FenceWait::Finished(lock) => {
            let epoch = latest_epoch(&lock).unwrap_or(Epoch::FIRST);
            Ok((*lock, epoch))
        }
        FenceWait::TimedOut { waited, status } => {
            let reason = match candidate_problem {
                Some(problem) => problem.to_string(),
                None => epoch_message(&status.unwrap_or_default()),
            };
            Err(handle.error(StepError::RecoveryTimedOut { waited, reason }))
        }
    }
}

/// Waits for a grant, and revokes it if it is the candidate's. Returns whether it did. A worker that won the
/// Lease instead is left alone, because its epoch is above the floor too.
async fn revoke_own_grant(handle: &LockHandle, candidate: &Candidate) -> Result<bool> {
    let grant = |lock: &FencedLock| lock.status.as_ref()?.grant.clone();
    for _ in 0..MAX_ATTEMPTS {
        let Some(lock) = handle
            .wait_until(handle.timeout.get(), |lock| grant(lock).is_some())
            .await?
        else {
            return Ok(false);
        };
        let Some(grant) = grant(&lock).filter(|grant| candidate.holds(grant)) else {
            return Ok(false);
        };

        let patch = json!({"spec": {"revoke": revocation_patch(&grant, REASON)}});
        if handle.try_patch(&lock, patch).await?.is_some() {
            return Ok(true);
        }
    }

    Err(handle.error(StepError::RevocationConflicts))
}

/// Starts a candidate for the Lease, under a new identity.
fn compete(handle: &LockHandle, lease: &str) -> Result<Candidate> {
    let identity = unique_identity("fencedlock-recover").map_err(|error| handle.error(error))?;

    let timing = Timing::new(
        Duration::from_secs(15),
        Duration::from_secs(10),
        Duration::from_secs(1),
    );
    Ok(Candidate::start(
        handle,
        lease,
        identity,
        timing.map_err(|error| handle.error(error))?,
    ))
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    };

    use http::{Method, Request, Response};
    use kube::client::Body;

    use super::*;

    const OPTIONS: RecoveryOptions = RecoveryOptions {
        above: 0,
        margin: 100,
    };

    /// A lock on a mock API server, and its count of patches. The first `conflicts` patches fail, and each
    /// raises the floor by `floor_step`.
    fn mock_lock(
        conflicts: u64,
        floor_step: u64,
        boundaries: Vec<Value>,
    ) -> (LockHandle, Arc<AtomicU64>) {
        let patches = Arc::new(AtomicU64::new(0));
        let counter = Arc::clone(&patches);
        let service = tower::service_fn(move |request: Request<Body>| {
            let is_patch = request.method() == Method::PATCH;
            let version = counter.fetch_add(is_patch.into(), Ordering::SeqCst);
            let lock = json!({
                "apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
                "metadata": {"name": "a", "uid": "u", "resourceVersion": version.to_string()},
                "spec": {"class": "CorrectnessCritical", "epochFloor": version * floor_step,
                    "coordinator": {"lease": {"name": "a"}}},
            });
            let failure = |code: u16, reason: &str| {
                (
                    code,
                    json!({"kind": "Status", "status": "Failure", "code": code, "reason": reason}),
                )
            };
            let (code, body) = match request.uri().path().rsplit('/').next() {
                _ if is_patch && version < conflicts => failure(409, "Conflict"),
                Some("a") => (200, lock),
                Some("writeboundaries") => (200, json!({"metadata": {}, "items": boundaries})),
                _ => failure(404, "NotFound"),
            };
            async move {
                Response::builder()
                    .status(code)
                    .body(Body::from(body.to_string().into_bytes()))
            }
        });
        let handle = LockHandle {
            client: Client::new(service, "n"),
            namespace: "n".into(),
            name: "a".into(),
            timeout: "1m".parse().unwrap(),
        };
        (handle, patches)
    }

    #[tokio::test]
    async fn conflicting_patch_is_retried_and_a_changed_plan_is_confirmed_again() {
        for (floor_step, expected) in [(0, vec![100]), (1, vec![100, 101, 102, 103])] {
            let (handle, patches) = mock_lock(3, floor_step, Vec::new());
            let mut confirmed = Vec::new();
            let confirm = |proposal: &RecoveryProposal| {
                confirmed.push(proposal.plan.floor);
                Result::Ok(true)
            };
            let floor = request(&handle, OPTIONS, confirm)
                .await
                .unwrap()
                .unwrap()
                .floor;
            assert_eq!(confirmed, expected);
            assert_eq!(Some(&floor), expected.last());
            assert_eq!(patches.load(Ordering::SeqCst), 4);
        }
    }

    #[tokio::test]
    async fn a_restored_lock_gets_a_floor_above_the_recoveries_that_its_boundary_has_followed() {
        let boundary = json!({
            "apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary", "metadata": {"name": "db"},
            "spec": {"lockRef": {"name": "a"}, "type": "Postgres", "mode": "Enforce"},
            "status": {"installedAtFloor": 5_000},
        });
        let (handle, _) = mock_lock(0, 0, vec![boundary]);

        let proposal = propose(&handle, OPTIONS, None).await.unwrap();
        assert_eq!(proposal.plan.floor, 5_100);
    }

    #[tokio::test]
    async fn recovery_fails_after_repeated_conflicts() {
        let (handle, patches) = mock_lock(u64::MAX, 0, Vec::new());
        let error = request(&handle, OPTIONS, |_| Result::Ok(true))
            .await
            .err()
            .unwrap();
        assert!(error.to_string().contains("nothing was changed"), "{error}");
        assert_eq!(
            patches.load(Ordering::SeqCst),
            u64::try_from(MAX_ATTEMPTS).unwrap()
        );
    }
}

//! Reads and patches one FencedLock, and waits for the operator to act on it.

use std::{collections::BTreeMap, fmt, time::Duration};

use fencedlock_client::apiserver::RequestError;
use fencedlock_core::{
    api::{
        FencedLock, FencedLockStatus, ShortDuration, WriteBoundary,
        conditions::{find, lock::EPOCH_ACTIVE},
        kinds::fences_account,
    },
    epoch::recorded::OwnerRecord,
    util::text::printable,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::{
    Api, Client, Resource, ResourceExt,
    api::{ListParams, Patch, PatchParams},
    core::NamespaceResourceScope,
    runtime::wait::await_condition,
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::error::{AdminError, LockName, Result, StepError};

/// The time added to a timeout for a ServiceAccount boundary: 40 s for an unreachable API server, and the
/// drain of 35 s.
pub(super) const DRAIN_ALLOWANCE: Duration = Duration::from_secs(75);

/// Gets a FencedLock by name, as any type that represents one.
pub async fn get_lock<K>(client: &Client, namespace: &str, name: &str) -> Result<K>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>
        + Clone
        + DeserializeOwned
        + fmt::Debug,
{
    let label = LockName {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    };
    match Api::<K>::namespaced(client.clone(), namespace)
        .get_opt(name)
        .await
    {
        Ok(Some(lock)) => Ok(lock),
        Ok(None) => Err(AdminError::LockNotFound(label)),
        Err(error) => Err(label.error(RequestError::from(error))),
    }
}

/// The FencedLock that a procedure acts on.
pub struct LockHandle {
    pub client: Client,
    pub namespace: String,
    pub name: String,
    /// The timeout of each wait for the operator.
    pub timeout: ShortDuration,
}

/// The result of waiting for the operator to move a lock's fences.
pub(super) enum FenceWait {
    /// The fences moved, or the request no longer applies.
    Finished(Box<FencedLock>),
    /// The timeout passed. `status` is `None` if the lock could not be read.
    TimedOut {
        waited: Duration,
        status: Option<Box<FencedLockStatus>>,
    },
}

impl fmt::Display for LockHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lock_name().fmt(f)
    }
}

impl LockHandle {
    pub async fn get(&self) -> Result<FencedLock> {
        let lock: FencedLock = get_lock(&self.client, &self.namespace, &self.name).await?;
        if lock.spec.is_unclassified() {
            return Err(AdminError::LockUnclassified(self.lock_name()));
        }
        Ok(lock)
    }

    fn locks(&self) -> Api<FencedLock> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    pub fn boundaries(&self) -> Api<WriteBoundary> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    /// When each boundary's guard last saw a valid claim, for those that have recorded one.
    pub async fn last_claims(&self) -> Result<BTreeMap<String, Time>> {
        let boundaries = self.list_boundaries().await?.into_iter();
        Ok(boundaries
            .filter_map(|b| Some((b.name_any(), b.status?.last_claim_at?)))
            .collect())
    }

    /// Lists the boundaries that refer to this lock.
    pub async fn list_boundaries(&self) -> Result<Vec<WriteBoundary>> {
        let api = Api::<WriteBoundary>::namespaced(self.client.clone(), &self.namespace);
        let all = api.list(&ListParams::default()).await.map_err(|error| {
            AdminError::BoundariesUnreadable {
                namespace: self.namespace.clone(),
                error: error.into(),
            }
        })?;

        Ok(all
            .into_iter()
            .filter(|boundary| boundary.spec.lock_ref.name == self.name)
            .collect())
    }

    /// The names of the boundaries that drain when their fence moves. Empty if they cannot be listed.
    pub async fn draining_boundaries(&self) -> Vec<String> {
        let drains = |boundary: &&WriteBoundary| boundary.spec.drains();
        self.list_boundaries()
            .await
            .iter()
            .flatten()
            .filter(drains)
            .map(ResourceExt::name_any)
            .collect()
    }

    pub fn lock_name(&self) -> LockName {
        LockName {
            namespace: self.namespace.clone(),
            name: self.name.clone(),
        }
    }

    pub(super) fn error(&self, cause: impl Into<StepError>) -> AdminError {
        self.lock_name().error(cause)
    }

    pub(super) fn boundary_error(&self, boundary: &str, cause: impl Into<StepError>) -> AdminError {
        AdminError::BoundaryStep {
            lock: self.lock_name(),
            boundary: boundary.to_owned(),
            cause: Box::new(cause.into()),
        }
    }

    /// Applies a merge patch by compare-and-swap. Returns `None` if the lock has changed since `read`.
    pub(super) async fn try_patch(
        &self,
        read: &FencedLock,
        mut patch: Value,
    ) -> Result<Option<FencedLock>> {
        patch["metadata"]["resourceVersion"] = json!(read.resource_version());
        match self
            .locks()
            .patch(&self.name, &PatchParams::default(), &Patch::Merge(patch))
            .await
        {
            Ok(lock) => Ok(Some(lock)),
            Err(kube::Error::Api(status)) if status.code == 409 => Ok(None),
            Err(error) => Err(self.error(RequestError::from(error))),
        }
    }

    /// Watches the lock until `condition` holds. Returns `None` after the timeout.
    pub(super) async fn wait_until(
        &self,
        timeout: Duration,
        condition: impl Fn(&FencedLock) -> bool,
    ) -> Result<Option<FencedLock>> {
        let condition = |lock: Option<&FencedLock>| lock.is_none_or(&condition);
        match tokio::time::timeout(
            timeout,
            await_condition(self.locks(), &self.name, condition),
        )
        .await
        {
            Ok(Ok(Some(lock))) => Ok(Some(lock)),
            Ok(Ok(None)) => Err(self.error(StepError::LockDeleted)),
            Ok(Err(error)) => Err(self.error(error)),
            Err(_) => Ok(None),
        }
    }

    /// Waits until the operator has observed the generation of `patched`. Proofs requested after that
    /// apply its epoch floor to the boundaries.
    pub(super) async fn wait_until_observed(&self, patched: &FencedLock) -> Result<FencedLock> {
        let is_observed = |lock: &FencedLock| {
            let observed = lock
                .status
                .as_ref()
                .and_then(|status| status.observed_generation);
            lock.uid() != patched.uid() || observed >= patched.metadata.generation
        };

        match self.wait_until(self.timeout.get(), is_observed).await? {
            Some(lock) if lock.uid() == patched.uid() => Ok(lock),
            Some(_) => Err(self.error(StepError::LockDeleted)),
            None => Err(self.error(StepError::FloorNotObserved(self.timeout))),
        }
    }

    /// Waits until every fence is at the epoch of a status that `is_target` accepts, or `is_obsolete` holds.
    ///
    /// The timeout is extended for a drain only if the operator has begun to activate that epoch.
    pub(super) async fn wait_for_fences(
        &self,
        is_target: impl Fn(&FencedLockStatus) -> bool,
        is_obsolete: impl Fn(&FencedLock) -> bool,
    ) -> Result<FenceWait> {
        let has_reached = |lock: &FencedLock, state: fn(&FencedLockStatus) -> bool| {
            is_obsolete(lock)
                || lock
                    .status
                    .as_ref()
                    .is_some_and(|status| is_target(status) && state(status))
        };
        let is_finished = |lock: &FencedLock| has_reached(lock, is_active_everywhere);

        let mut waited = Duration::ZERO;
        let mut status = None;
        for timeout in [self.timeout.get(), DRAIN_ALLOWANCE] {
            if let Some(lock) = self.wait_until(timeout, is_finished).await? {
                return Ok(FenceWait::Finished(Box::new(lock)));
            }
            waited += timeout;

            status = match self.get().await.ok() {
                // Every boundary that the operator waits for has the epoch. The caller reports the others.
                Some(lock) if has_reached(&lock, is_active) => {
                    return Ok(FenceWait::Finished(Box::new(lock)));
                }
                lock => lock.and_then(|lock| lock.status),
            };

            if !status
                .as_ref()
                .is_some_and(|status| is_target(status) && may_be_draining(status))
            {
                break;
            }
        }

        Ok(FenceWait::TimedOut {
            waited,
            status: status.map(Box::new),
        })
    }
}

/// Whether the recorded grant or revocation is active: every boundary that the operator waits for is at its
/// epoch.
fn is_active(status: &FencedLockStatus) -> bool {
    status.recorded().is_some_and(OwnerRecord::is_active)
}

/// Like [`is_active`], but includes observing boundaries and those of efficiency-only locks, which activation
/// does not wait for.
fn is_active_everywhere(status: &FencedLockStatus) -> bool {
    let epoch = status.recorded().map(OwnerRecord::epoch);
    is_active(status)
        && status
            .boundaries
            .iter()
            .all(|boundary| boundary.fence.is_none() || boundary.fence == epoch)
}

/// Whether an activation may wait for the requests of former owners, as the guard of an account does.
fn may_be_draining(status: &FencedLockStatus) -> bool {
    status
        .boundaries
        .iter()
        .any(|boundary| boundary.type_.is_some_and(fences_account))
}

/// The message of the `EpochActive` condition, which explains why there is no active grant.
pub(super) fn epoch_message(status: &FencedLockStatus) -> String {
    find(&status.conditions, EPOCH_ACTIVE)
        .filter(|condition| !condition.message.is_empty())
        .map_or_else(
            || "the operator has not reconciled the lock yet".to_owned(),
            |condition| printable(&condition.message),
        )
}

#[cfg(test)]
mod tests {
    use http::{Request, Response};
    use kube::client::Body;

    use super::*;

    /// A lock on a mock API server, with one boundary and a grant that stays pending.
    fn pending_lock(boundary_type: &str) -> LockHandle {
        let lock = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
            "metadata": {"name": "a"},
            "spec": {"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "a"}}},
            "status": {"boundaries": [{"name": "b", "type": boundary_type}],
                "grant": {"epoch": 2, "holder": "x", "state": "Pending", "since": "2026-12-04T00:00:00Z",
                    "term": {"leaseUid": "u"}}}});
        let service = tower::service_fn(move |request: Request<Body>| {
            let body = Body::from(lock.to_string().into_bytes());
            async move {
                // Only `get` responds, so the watch sees no change.
                if !request.uri().path().ends_with("/a") {
                    std::future::pending::<()>().await;
                }
                Response::builder().body(body)
            }
        });
        let client = Client::new(service, "n");
        LockHandle {
            client,
            namespace: "n".into(),
            name: "a".into(),
            timeout: "5s".parse().unwrap(),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn timeout_is_extended_only_while_a_service_account_may_be_draining() {
        for (boundary_type, has_operator_responded, seconds) in [
            ("ServiceAccount", true, 80),
            ("ServiceAccount", false, 5),
            ("Postgres", true, 5),
        ] {
            let started_at = tokio::time::Instant::now();
            let result = pending_lock(boundary_type)
                .wait_for_fences(|_| has_operator_responded, |_| false)
                .await;
            let Ok(FenceWait::TimedOut {
                waited,
                status: Some(_),
            }) = result
            else {
                panic!("{boundary_type}: expected a timeout");
            };
            assert_eq!(
                [waited.as_secs(), started_at.elapsed().as_secs()],
                [seconds; 2],
                "{boundary_type}"
            );
        }
    }
}

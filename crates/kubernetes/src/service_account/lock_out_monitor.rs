//! Polls the Lease for a lock-out, and reads the guard and the pods while it is vacant. `lock_out` has the rules.

use std::time::{Duration, Instant};

use fencedlock_core::{
    api::{GuardMode, LenientLease},
    epoch::term::LeaseView,
};
use fencedlock_store::{Change, ChangeCallback, StoreError};
use k8s_openapi::api::coordination::v1::Lease;
use kube::Api;
use tokio::time::{sleep, timeout};

use super::{
    context::AccountGuard,
    lock_out::{Election, LockOutDetector, refused_pods},
    pods,
};
use crate::objects::api_servers::api_error;

/// The number of polls within the grace period: by default, one every 5 s.
const POLLS_PER_GRACE: u32 = 18;
const POLL_TIMEOUT: Duration = Duration::from_secs(10);

impl AccountGuard {
    /// Reports whether the controller is locked out, once that is known and then at each change.
    pub(super) async fn monitor_lock_out(self, on_change: ChangeCallback) {
        if self.mode != GuardMode::Enforce {
            return;
        }

        let mut detector = LockOutDetector::new(self.lock_out_grace);
        let mut reported = None;
        loop {
            match timeout(POLL_TIMEOUT, Box::pin(self.poll_lock_out(&mut detector))).await {
                Ok(Ok(Some(is_locked_out))) if reported != Some(is_locked_out) => {
                    reported = Some(is_locked_out);
                    on_change(Change::LockedOut(is_locked_out));
                }
                Ok(Ok(_)) => {}
                Ok(Err(_)) | Err(_) => detector.record_failure(),
            }
            sleep(self.lock_out_grace / POLLS_PER_GRACE).await;
        }
    }

    /// Whether the controller is locked out. `None` if it is too early to tell.
    async fn poll_lock_out(
        &self,
        detector: &mut LockOutDetector,
    ) -> Result<Option<bool>, StoreError> {
        let lock = self.lock().await?;
        let Some(declared) = lock.and_then(|lock| lock.spec.coordinator.lease) else {
            return Ok(detector.record_refused(Vec::new(), Instant::now()));
        };

        let lease = Api::<LenientLease>::namespaced(self.client.clone(), &self.boundary.namespace)
            .get_opt(&declared.name)
            .await
            .map_err(|error| api_error("reading the Lease", &error))?
            .map(|lease| LeaseView::from(Lease::from(lease)));

        Ok(match detector.record_lease(lease, Instant::now()) {
            Election::Held => Some(false),
            Election::Undecided => None,
            Election::Vacant => {
                let refused = self.read_refused_pods().await?;
                detector.record_refused(refused, Instant::now())
            }
        })
    }

    /// The UIDs of the running pods that the guard refuses. A guard that is missing or altered is another problem.
    async fn read_refused_pods(&self) -> Result<Vec<String>, StoreError> {
        let guard = self.read().await?;
        let Some(guard) =
            guard.filter(|guard| guard.role.is_intact() && guard.installation.is_ok())
        else {
            return Ok(Vec::new());
        };

        let fence = guard.role.fence();
        let Some(fence) = fence.filter(|fence| fence.enforces() && self.conflict(fence).is_none())
        else {
            return Ok(Vec::new());
        };

        let pods = pods::list(&self.client, &guard.account).await?;
        Ok(refused_pods(&fence, self.spec.refuse, pods))
    }
}

//! Detects changes of the guard and of the account's workloads between proofs.

use std::{
    collections::{BTreeSet, HashMap},
    time::{Duration, Instant},
};

use fencedlock_client::apiserver::{self, WATCH_SECONDS};
use fencedlock_core::{
    api::{GuardMode, Refuse},
    epoch::Epoch,
};
use fencedlock_store::{
    Change, ChangeCallback, StoreError,
    change_detector::{ChangeDetector, Indicators},
};
use futures::{FutureExt, StreamExt, future::join};
use k8s_openapi::jiff::Timestamp;
use kube::{
    ResourceExt,
    runtime::{watcher, watcher::Event},
};
use tokio::time::{sleep, timeout};

use super::{context::AccountGuard, enrolment::Enrolment, pods, policy::InstallationId, workloads};

/// The guard is polled, because a watch on a dead connection would hide a missing Role for too long.
const POLL_INTERVAL: Duration = Duration::from_secs(4);

/// The properties of a guard whose change requires a new proof. An ordinary takeover changes none.
#[derive(Default, PartialEq, Eq)]
struct GuardHealth {
    account: Option<Enrolment>,
    installation: Option<InstallationId>,
    is_intact: bool,
    enforces: bool,
    /// Whether the next proof has to update the fence: it is unsettled, or refuses a pod that has restarted.
    needs_maintenance: bool,
}

impl GuardHealth {
    /// Whether the policy and the Role are both in place to refuse writes.
    fn can_refuse(&self) -> bool {
        self.is_intact && self.enforces && matches!(self.installation, Some(Ok(_)))
    }
}

impl AccountGuard {
    /// Reports changes until the future is dropped.
    pub(super) fn monitor(self, on_change: ChangeCallback) -> impl Future<Output = ()> {
        let boundary = (
            self.boundary.namespace.as_str(),
            self.boundary.name.as_str(),
        );
        let cluster = self.kubernetes.follow(&self.client, boundary, &on_change);
        join(cluster, self.monitor_guard(on_change)).map(drop)
    }

    async fn monitor_guard(self, on_change: ChangeCallback) {
        let mut account = None;
        loop {
            account = tokio::select! {
                changed = self.poll_guard(account.as_ref(), &on_change) => changed,
                () = self.watch_pods(account.as_ref(), &on_change) => None,
            };
        }
    }

    /// Polls until the enrolment differs from `account`, and returns the new one.
    async fn poll_guard(
        &self,
        account: Option<&Enrolment>,
        on_change: &ChangeCallback,
    ) -> Option<Enrolment> {
        // The first result counts as a change, because the guard may have changed while no operator ran.
        let mut detector = ChangeDetector::default();
        loop {
            let polled = match timeout(POLL_INTERVAL, Box::pin(self.health())).await {
                Ok(Ok(polled)) => Some(polled),
                Ok(Err(StoreError::Refused(_))) => Some((
                    GuardHealth {
                        account: account.cloned(),
                        ..GuardHealth::default()
                    },
                    None,
                )),
                Ok(Err(_)) | Err(_) => None,
            };
            if let Some((health, epoch)) = polled {
                if health.account.as_ref() != account {
                    return health.account;
                }

                // Reported at every poll: the guard may have been repaired, proven and broken again in between.
                let is_broken = self.mode == GuardMode::Enforce && !health.can_refuse();
                let indicators = Indicators {
                    epoch: epoch.map_or(0, Epoch::get),
                    needs_examination: is_broken || health.needs_maintenance,
                    ..Indicators::default()
                };
                if detector.update(health, indicators, Instant::now()) {
                    on_change(Change::Guard);
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn health(&self) -> Result<(GuardHealth, Option<Epoch>), StoreError> {
        let Some(guard) = self.read().await? else {
            return Ok(Default::default());
        };

        let fence = guard
            .role
            .fence()
            .filter(|fence| self.conflict(fence).is_none());

        let mut health = GuardHealth {
            is_intact: guard.role.is_intact(),
            ..GuardHealth::default()
        };
        if let Some(fence) = &fence {
            health.enforces = fence.enforces();
            health.needs_maintenance = fence.unsettled.is_some() && guard.installation.is_ok();
            if self.spec.refuse == Refuse::FormerOwners && !fence.former.is_empty() {
                let pods = pods::list(&self.client, &guard.account).await?;
                let recent = self.lock_status().await?.recent_owners;
                let now = Timestamp::now();
                health.needs_maintenance |= fence.former.iter().any(|former| {
                    pods::is_obsolete(former, &recent, &pods, &self.spec.containers, now)
                });
            }
        }

        health.account = Some(guard.account);
        health.installation = Some(guard.installation);
        Ok((health, fence.map(|fence| fence.epoch)))
    }

    async fn watch_pods(&self, account: Option<&Enrolment>, on_change: &ChangeCallback) {
        let Some(account) = account else {
            return std::future::pending().await;
        };

        let (_, selector) = pods::query(&self.client, account);
        let config = watcher::Config::default()
            .fields(&selector)
            .timeout(WATCH_SECONDS);
        let api = |client| pods::query(&client, account).0;
        let mut events = apiserver::watch(self.client.clone(), api, config);

        let mut workload_by_pod = HashMap::new();
        let mut was_shared = false;
        while let Some(event) = events.next().await {
            match event {
                Ok(Event::Init) => workload_by_pod.clear(),
                Ok(Event::InitApply(pod) | Event::Apply(pod)) => {
                    workload_by_pod.insert(pod.name_any(), workloads::of(&pod));
                }
                Ok(Event::Delete(pod)) => {
                    workload_by_pod.remove(&pod.name_any());
                }
                Ok(Event::InitDone) | Err(_) => {}
            }

            let workloads: BTreeSet<_> = workload_by_pod.values().flatten().collect();
            let is_shared = workloads.len() > 1;
            if std::mem::replace(&mut was_shared, is_shared) != is_shared {
                on_change(Change::Guard);
            }
        }
    }
}

//! One boundary's parameters, and the reads and writes that activations and proofs share.

use std::{
    collections::HashMap,
    fmt,
    sync::Arc,
    time::{Duration, Instant},
};

use fencedlock_client::random::random_bytes;
use fencedlock_core::{
    api::{
        FencedLock, FencedLockStatus, GuardMode, InFlight, Reason, ServiceAccountBoundary,
        WriteBoundary,
    },
    epoch::Epoch,
    util::digest::hex,
};
use fencedlock_store::{OperatorIdentity, StoreContext, StoreError};
use k8s_openapi::{
    api::core::v1::Pod,
    apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition,
};
use kube::{Api, Client, CustomResourceExt, ResourceExt, api::ObjectMeta};
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use super::{
    eligibility::{self, Ineligibility},
    enrolment::{self, Enrolment},
    policy::{self, InstallationId},
    request_list::Requests,
    role::{FenceRole, RoleError},
    state::{AccountFence, BoundaryVersion, FenceSettings},
};
use crate::objects::{KubernetesState, api_servers::api_error};

/// The age at which a timer is discarded. Losing a timer only repeats a wait.
const TIMER_RETENTION: Duration = Duration::from_hours(24);
/// One second more than the API server's deadline for a write to a single object.
const DRAIN: Duration = Duration::from_secs(35);

/// A wait for the requests from before an event.
struct Timer {
    started: Instant,
    /// The account's writes in the first complete reading of the API servers' lists.
    earlier_writes: Option<Requests>,
}

/// The moment from which a timer counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Milestone {
    /// Every API server confirmed the fence.
    Confirmed,
    /// Every API server that could be reached confirmed it.
    PartlyConfirmed,
}

/// In-memory state shared by all ServiceAccount boundaries of one operator. Losing it is safe.
#[derive(Clone)]
pub struct SharedAccountState {
    pub drain: Duration,
    identity: Arc<OnceCell<OperatorIdentity>>,
    timers: Arc<Mutex<HashMap<(String, Milestone), Timer>>>,
}

impl Default for SharedAccountState {
    fn default() -> Self {
        Self {
            drain: DRAIN,
            identity: Arc::default(),
            timers: Arc::default(),
        }
    }
}

impl SharedAccountState {
    pub async fn identity(&self, client: &Client) -> Result<&OperatorIdentity, StoreError> {
        self.identity
            .get_or_try_init(|| OperatorIdentity::read(client))
            .await
    }

    /// The time since this process reached a milestone for an event, if it has.
    pub fn elapsed(&self, event_id: &str, milestone: Milestone) -> Option<Duration> {
        self.timers
            .lock()
            .get(&(event_id.to_owned(), milestone))
            .map(|timer| timer.started.elapsed())
    }

    /// Records a milestone, and returns the time since it was first reached.
    pub(super) fn reach(&self, event_id: &str, milestone: Milestone) -> Duration {
        let mut timers = self.timers.lock();
        timers.retain(|_, timer| timer.started.elapsed() < TIMER_RETENTION);
        timers
            .entry((event_id.to_owned(), milestone))
            .or_insert_with(|| Timer {
                started: Instant::now(),
                earlier_writes: None,
            })
            .started
            .elapsed()
    }

    /// Whether one of the `running` writes was in the first reading since the event was confirmed, which may be this one.
    pub(super) fn has_earlier_write(&self, event_id: &str, running: &Requests) -> bool {
        let mut timers = self.timers.lock();
        timers
            .get_mut(&(event_id.to_owned(), Milestone::Confirmed))
            .is_none_or(|timer| {
                let earlier = timer.earlier_writes.get_or_insert_with(|| running.clone());
                !earlier.is_disjoint(running)
            })
    }
}

/// The installed parts of one account's guard.
pub struct InstalledParts {
    pub account: Enrolment,
    pub role: FenceRole,
    pub installation: InstallationId,
}

/// The backend of a boundary of type ServiceAccount.
#[derive(Clone)]
pub struct AccountGuard {
    pub client: Client,
    pub boundary: BoundaryVersion,
    pub spec: ServiceAccountBoundary,
    pub mode: GuardMode,
    /// Whether the boundary's status shows a contract.
    pub(super) has_contract: bool,
    /// The epoch in the boundary's status. A Role below it was rolled back.
    recorded_epoch: Option<Epoch>,
    /// How long refused pods may run without an elected owner.
    pub(super) lock_out_grace: Duration,
    pub kubernetes: KubernetesState,
    pub shared: SharedAccountState,
}

impl fmt::Debug for AccountGuard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AccountGuard")
            .field("boundary", &self.boundary)
            .finish_non_exhaustive()
    }
}

impl AccountGuard {
    /// Returns `None` for a boundary of another type.
    pub fn new(
        context: &StoreContext,
        boundary: &WriteBoundary,
        kubernetes: &KubernetesState,
        shared: &SharedAccountState,
    ) -> Option<Self> {
        let status = boundary.status.as_ref();
        Some(Self {
            client: context.client.clone(),
            boundary: BoundaryVersion {
                namespace: boundary.namespace()?,
                name: boundary.name_any(),
                lock: boundary.spec.lock_ref.name.clone(),
                uid: boundary.uid(),
                generation: boundary.metadata.generation,
            },
            spec: boundary.spec.service_account.clone()?,
            mode: boundary.spec.mode_or_default(),
            has_contract: status.is_some_and(|status| status.contract.is_some()),
            recorded_epoch: status
                .and_then(|status| status.fence.as_ref())
                .map(|fence| fence.epoch),
            lock_out_grace: context.timers.lock_out,
            kubernetes: kubernetes.clone(),
            shared: shared.clone(),
        })
    }

    pub(super) fn drain_time(&self) -> Duration {
        match self.spec.in_flight {
            InFlight::Ignore => Duration::ZERO,
            _ => self.shared.drain,
        }
    }

    pub async fn enrolment(&self) -> Result<Option<Enrolment>, StoreError> {
        let operator = self.shared.identity(&self.client).await?;
        enrolment::find(
            &self.client,
            &operator.user,
            &self.boundary.qualified_lock(),
            &self.spec.name,
        )
        .await
    }

    /// Reads the guard. `None` if the account is not enrolled for the lock.
    pub async fn read(&self) -> Result<Option<InstalledParts>, StoreError> {
        let Some(account) = self.enrolment().await? else {
            return Ok(None);
        };
        let role = FenceRole::read(&self.client, &account).await?;
        let installation = policy::inspect(&self.client, &account, self.mode).await?;
        Ok(Some(InstalledParts {
            account,
            role,
            installation,
        }))
    }

    pub async fn lock(&self) -> Result<Option<FencedLock>, StoreError> {
        let api = Api::<FencedLock>::namespaced(self.client.clone(), &self.boundary.namespace);
        api.get_opt(&self.boundary.lock)
            .await
            .map_err(|error| api_error("reading the lock", &error))
    }

    /// Reads the lock's status without a cache. It is empty if the lock does not exist.
    pub(super) async fn lock_status(&self) -> Result<FencedLockStatus, StoreError> {
        Ok(self
            .lock()
            .await?
            .and_then(|lock| lock.status)
            .unwrap_or_default())
    }

    pub(super) fn not_enrolled(&self, pod_namespace: &str) -> Ineligibility {
        let message = format!(
            "the ServiceAccount is not enrolled for this lock: add {{serviceAccount: {pod_namespace}/{}, \
             lock: {}}} to the chart's guard.writers",
            self.spec.name,
            self.boundary.qualified_lock()
        );
        (Reason::NotEnrolled, message)
    }

    pub(super) async fn shared_account(
        &self,
        account: &Enrolment,
        pods: &[Pod],
    ) -> Result<Option<Ineligibility>, StoreError> {
        eligibility::shared_account(&self.client, account, &self.boundary.namespace, pods).await
    }

    /// Returns a message if another boundary controls the fence.
    pub fn conflict(&self, fence: &AccountFence) -> Option<String> {
        let BoundaryVersion {
            namespace, name, ..
        } = &fence.boundary;
        let is_other = *namespace != self.boundary.namespace || *name != self.boundary.name;
        (is_other && fence.settings.mode.is_some()).then(|| {
            format!(
                "WriteBoundary {namespace}/{name} already guards this ServiceAccount: delete one of the two"
            )
        })
    }

    /// Applies this boundary's settings to a fence and stores it, which also repairs an altered Role.
    pub async fn apply(
        &self,
        guard: &mut InstalledParts,
        fence: &mut AccountFence,
    ) -> Result<(), RoleError> {
        if fence.boundary != self.boundary || fence.settings.mode.is_none() {
            // A stalled replica must not undo a deletion or a switch to Observe. The Role was read first, so
            // any later change of it fails the write.
            let live = live_metadata(&self.client, &self.boundary).await?;
            if live.is_none_or(|live| live.generation != self.boundary.generation) {
                return Err(StoreError::refused("the WriteBoundary was changed or deleted").into());
            }
        }

        let event_id = event_id()?;
        let settings = FenceSettings::new(self.mode, &self.spec, guard.installation.clone().ok());
        fence.configure(&self.boundary, settings, &event_id);

        if !guard.role.is_intact()
            || guard.role.fence().map(|stored| stored.epoch) < self.recorded_epoch
        {
            fence.unsettle(&event_id);
        }
        guard.role.store(fence).await
    }
}

/// Reads a WriteBoundary without a cache. `None` if it, or its CRD, was deleted.
pub(super) async fn live_metadata(
    client: &Client,
    boundary: &BoundaryVersion,
) -> Result<Option<ObjectMeta>, StoreError> {
    let api = Api::<WriteBoundary>::namespaced(client.clone(), &boundary.namespace);
    match api.get_metadata(&boundary.name).await {
        Ok(live) => Ok(Some(live.metadata).filter(|live| live.uid == boundary.uid)),
        Err(kube::Error::Api(status)) if status.code == 404 => {
            // A 404 that names no object only shows that this server does not serve the kind.
            if status
                .details
                .as_ref()
                .is_none_or(|details| details.name != boundary.name)
            {
                ensure_crd_is_deleted(client).await?;
            }
            Ok(None)
        }
        Err(error) => Err(api_error("reading the WriteBoundary", &error)),
    }
}

async fn ensure_crd_is_deleted(client: &Client) -> Result<(), StoreError> {
    let name = WriteBoundary::crd_name();
    let crd = Api::<CustomResourceDefinition>::all(client.clone())
        .get_metadata_opt(name)
        .await;
    match crd.map_err(|error| {
        api_error(
            format_args!("reading CustomResourceDefinition {name}"),
            &error,
        )
    })? {
        None => Ok(()),
        Some(_) => Err(StoreError::unreachable(format!(
            "CustomResourceDefinition {name} exists, but the API server does not serve this version of it: \
             apply the output of `fencedlock crds`"
        ))),
    }
}

/// A unique ID for a timer. A counter would repeat after the Role is deleted or restored.
pub(super) fn event_id() -> Result<String, StoreError> {
    random_bytes::<8>()
        .map(|bytes| hex(&bytes))
        .map_err(|error| StoreError::unreachable(error.to_string()))
}

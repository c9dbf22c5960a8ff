//! The state of an account's fence and its transitions. Pure: `role` stores it.

use std::collections::BTreeSet;

use fencedlock_core::{
    api::{GuardMode, InFlight, Refuse, ServiceAccountBoundary, WriteException},
    epoch::{Epoch, Holder},
    util::digest::sha256,
};
use fencedlock_store::{Activation, Fence, Owner, step};
use k8s_openapi::jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// A pod UID that every fence lists as a former owner, so that probes have one before the first takeover.
pub(super) const SYNTHETIC_FORMER_OWNER: &str = "former-owner";
/// The number of former owners that a fence records.
const MAX_FORMER_OWNERS: usize = 64;

/// One generation of the WriteBoundary that controls a fence.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BoundaryVersion {
    pub namespace: String,
    pub name: String,
    pub lock: String,
    pub uid: Option<String>,
    pub generation: Option<i64>,
}

impl BoundaryVersion {
    /// The lock as `guard.writers` names it.
    pub(super) fn qualified_lock(&self) -> String {
        format!("{}/{}", self.namespace, self.lock)
    }
}

/// Everything except the owner that determines which writes take effect.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FenceSettings {
    /// `None` after the boundary was deleted.
    pub mode: Option<GuardMode>,
    refuse: Refuse,
    in_flight: InFlight,
    exceptions: BTreeSet<String>,
    /// Identifies the installed policy and bindings. `None` while one is missing or altered.
    pub installation: Option<String>,
}

impl FenceSettings {
    pub fn new(
        mode: GuardMode,
        spec: &ServiceAccountBoundary,
        installation: Option<String>,
    ) -> Self {
        let exceptions = spec.exceptions.iter().flat_map(exception_targets).collect();
        Self {
            mode: Some(mode),
            refuse: spec.refuse,
            in_flight: spec.in_flight,
            exceptions,
            installation,
        }
    }
}

/// The targets of an exception in the policy's notation. An empty name matches all objects.
fn exception_targets(exception: &WriteException) -> Vec<String> {
    let namespace = exception.namespace.as_deref().unwrap_or_default();
    let prefix = format!("{}/{}:{namespace}:", exception.group, exception.resource);
    match exception.names.as_slice() {
        [] => vec![prefix],
        names => names.iter().map(|name| format!("{prefix}{name}")).collect(),
    }
}

/// Former owners whose admitted requests may still be stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Drain {
    /// Changes when a pod is added or returns, which restarts the timer of every operator replica.
    pub id: String,
    pub pods: BTreeSet<String>,
    /// The epoch and holder of the last completed activation.
    previous: (Epoch, Option<Holder>),
}

/// A pod that has lost the lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerOwner {
    pub pod: String,
    pub since: Timestamp,
}

/// The fence of one account. Pods are identified by UID.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountFence {
    pub boundary: BoundaryVersion,
    pub settings: FenceSettings,
    pub epoch: Epoch,
    holder: Option<Holder>,
    pub pod: Option<String>,
    /// The fence is closed while this is set.
    pub drain: Option<Drain>,
    /// The ID of the last event after which requests of unknown pods may be in flight, such as the switch to
    /// Enforce. It delays the proof, but not the owner.
    pub unsettled: Option<String>,
    /// Newest first.
    pub former: Vec<FormerOwner>,
}

impl AccountFence {
    /// Creates a fence that refuses nothing until it is configured.
    pub fn new(owner: &Owner) -> Self {
        Self {
            boundary: BoundaryVersion::default(),
            settings: FenceSettings::default(),
            epoch: owner.epoch,
            holder: owner.holder.clone(),
            pod: owner.pod_uid.clone(),
            drain: None,
            unsettled: None,
            former: Vec::new(),
        }
    }

    pub fn enforces(&self) -> bool {
        self.settings.mode == Some(GuardMode::Enforce)
    }

    /// The highest epoch that was written, even if its owner is not admitted yet.
    pub fn latest(&self) -> Fence {
        Fence {
            epoch: self.epoch,
            holder: self.holder.clone(),
        }
    }

    /// The last completed activation. A status must show no later one, or its grant would skip the drain.
    pub fn activated(&self) -> Fence {
        match &self.drain {
            Some(Drain {
                previous: (epoch, holder),
                ..
            }) => Fence {
                epoch: *epoch,
                holder: holder.clone(),
            },
            None => self.latest(),
        }
    }

    /// The owner's pod, unless the fence is closed.
    pub(super) fn admitted_pod(&self) -> Option<&str> {
        self.pod.as_deref().filter(|_| self.drain.is_none())
    }

    /// Moves the fence to an owner, and closes it if another process could write before. `event_id` must be
    /// unique.
    ///
    /// # Errors
    /// Returns the current fence if it supersedes the owner.
    pub fn advance(&mut self, owner: &Owner, event_id: &str, now: Timestamp) -> Result<(), Fence> {
        // A grant that was dropped while draining was never activated, so its epoch can still become vacant.
        let is_dropped =
            self.drain.is_some() && owner.epoch == self.epoch && owner.holder.is_none();
        let (result, _) = step(Some(&self.latest()), owner.epoch, owner.holder.as_ref());
        if let (Activation::Superseded(fence), false) = (result, is_dropped) {
            return Err(fence);
        }

        let drains_same_pod = owner.epoch != self.epoch && self.drains_within_pod(owner);
        if let Some(pod) = self
            .pod
            .clone()
            .filter(|_| self.pod != owner.pod_uid || drains_same_pod)
        {
            let could_write = self.drain.is_none() || self.settings.refuse == Refuse::FormerOwners;
            if self.enforces() && could_write {
                self.close_for(pod.clone(), event_id);
            }
            self.former.insert(0, FormerOwner { pod, since: now });
            self.former.truncate(MAX_FORMER_OWNERS);
        }

        if let Some(pod) = &owner.pod_uid {
            self.readmit(pod, event_id);
        }
        self.epoch = owner.epoch;
        self.holder.clone_from(&owner.holder);
        self.pod.clone_from(&owner.pod_uid);
        Ok(())
    }

    /// Ends a pod's time as a former owner. A request of its earlier term may still arrive, so the drain waits for it too.
    fn readmit(&mut self, pod: &str, event_id: &str) {
        let was_owner = self.former.iter().any(|former| former.pod == pod);
        self.former.retain(|former| former.pod != pod);

        if was_owner && self.enforces() {
            self.close_for(pod.to_owned(), event_id);
        }
    }

    /// Whether the fence is closed for the pod that it will admit next. No API server can list a request that has not
    /// arrived, and the open fence would accept it.
    pub(super) fn drains_next_pod(&self) -> bool {
        let next = self.drain.as_ref().zip(self.pod.as_ref());
        next.is_some_and(|(drain, pod)| drain.pods.contains(pod))
    }

    /// Closes the fence, and adds a pod to the drain. `event_id` restarts the drain's timer.
    fn close_for(&mut self, pod: String, event_id: &str) {
        let Fence { epoch, holder } = self.activated();
        let mut pods = self.drain.take().map_or_default(|drain| drain.pods);
        pods.insert(pod);

        self.drain = Some(Drain {
            id: event_id.to_owned(),
            pods,
            previous: (epoch, holder),
        });
    }

    /// Whether a new epoch in the same pod needs a drain. The container may have restarted, and a request can
    /// outlive its process.
    fn drains_within_pod(&self, owner: &Owner) -> bool {
        match self.settings.in_flight {
            InFlight::Drain => {
                let names_process = owner
                    .holder
                    .as_ref()
                    .is_some_and(|holder| holder.process().is_some());
                !(names_process && self.holder == owner.holder)
            }
            InFlight::Ignore => false,
            InFlight::FullDrain => true,
        }
    }

    /// Applies a boundary's settings. The previous ones may have admitted requests that these refuse.
    pub(super) fn configure(
        &mut self,
        boundary: &BoundaryVersion,
        settings: FenceSettings,
        event_id: &str,
    ) {
        self.boundary.clone_from(boundary);

        if self.settings != settings {
            self.settings = settings;
            self.unsettle(event_id);
        }
        if !self.enforces() {
            self.drain = None;
        }
    }

    /// Records that requests of unknown pods may be in flight.
    pub(super) fn unsettle(&mut self, event_id: &str) {
        self.unsettled = self.enforces().then(|| event_id.to_owned());
    }

    /// Opens the guard for all pods. The epoch stays, so that it is never issued again.
    pub fn release(&mut self) {
        self.settings = FenceSettings::default();
        self.drain = None;
        self.unsettled = None;
    }

    pub fn to_json(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// A hash of the whole state, by which an API server confirms that it has loaded it.
    pub(super) fn revision(&self) -> String {
        sha256(&self.to_json())[..32].to_owned()
    }

    /// The entries that the policy looks up. Never empty, because RBAC reads an empty list as all names.
    pub(super) fn resource_names(&self) -> Vec<String> {
        let mut names = vec![
            format!("revision:{}", self.revision()),
            format!("epoch:{}", self.epoch),
        ];
        names.extend(self.settings.mode.map(|mode| format!("mode:{mode:?}")));
        names.extend(self.admitted_pod().map(|pod| format!("owner:{pod}")));
        names.push(format!("refuse:{:?}", self.settings.refuse));
        names.push(format!("former:{SYNTHETIC_FORMER_OWNER}"));

        names.extend(
            self.former
                .iter()
                .map(|former| format!("former:{}", former.pod)),
        );
        names.extend(
            self.settings
                .exceptions
                .iter()
                .map(|target| format!("except:{target}")),
        );
        names
    }
}

#[cfg(test)]
mod tests;

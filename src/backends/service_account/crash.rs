//! The evidence that a former owner has crashed, so that none of its requests is in flight. Pure.
//!
//! The fence admits a pod, and a crashed container restarts in that pod. So the evidence must also show that
//! no later process of the pod has led. `tests/model/handover.rs` finds a stale write without each rule.

use k8s_openapi::api::core::v1::Pod;
use serde::{Deserialize, Serialize};

use super::{pods, state::AccountFence};
use crate::{
    api::FencedLock,
    boundary::Fence,
    epoch::{
        Epoch, Holder,
        term::{LeaseView, Term},
    },
};

/// The term for which the fence was last opened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AdmittedTerm {
    epoch: Epoch,
    holder: Holder,
    /// The name of the Lease.
    pub(super) lease: String,
    term: Term,
}

impl AdmittedTerm {
    /// The term of the lock's grant, if the fence admits that grant.
    pub(super) fn of(lock: FencedLock, fence: &AccountFence) -> Option<Self> {
        let grant =
            lock.status?.grant.filter(|grant| grant.term.pod_uid.as_deref() == fence.admitted_pod())?;
        let lease = lock.spec.coordinator.lease?.name;
        Some(Self { epoch: grant.epoch, holder: grant.holder, lease, term: grant.term })
            .filter(|term| term.is_last_activation_of(fence))
    }

    pub(super) fn is_last_activation_of(&self, fence: &AccountFence) -> bool {
        fence.activated() == Fence { epoch: self.epoch, holder: Some(self.holder.clone()) }
    }

    /// Whether the drain waits only for this term, and the kubelet reports that its process has ended.
    pub(super) fn has_crashed(&self, fence: &AccountFence, pods: &[Pod], containers: &[String]) -> bool {
        let (Some(drain), Some(uid), Some(acquired)) =
            (&fence.drain, &self.term.pod_uid, self.term.acquire_time)
        else {
            return false;
        };
        // Under any other identity, the restarted container may have continued the term.
        self.holder.process().is_some()
            && self.is_last_activation_of(fence)
            && drain.pods.iter().eq([uid])
            && pods::find(pods, uid).is_some_and(|pod| pods::has_exited_since(pod, containers, acquired))
    }

    /// Whether the Lease passed from this term directly to the fence's owner, which is another pod.
    ///
    /// # Warning
    /// Read the Lease after every API server has confirmed the closed fence. Until then, the restarted
    /// container can acquire it and write.
    pub(super) fn directly_precedes(&self, fence: &AccountFence, lease: &LeaseView) -> bool {
        let next = self.term.lease_transitions.unwrap_or(0).checked_add(1);
        fence.pod.is_some()
            && fence.pod != self.term.pod_uid
            && lease.holder == Ok(fence.latest().holder)
            && lease.uid == self.term.lease_uid
            && lease.transitions.is_some_and(|transitions| Some(transitions) == next)
            // A client that keeps its predecessor's time does not show when the former owner began.
            && lease.acquire_time > self.term.acquire_time
    }
}

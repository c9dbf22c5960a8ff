//! The backend of the in-memory boundary, with fault injection. It is injected in code and has no type in the
//! CRD.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use fencedlock_core::{
    api::{BoundaryType, FencedLock, WriteBoundary},
    epoch::{Epoch, Holder},
};
use fencedlock_rules::findings::finding::Finding;
use fencedlock_store::{
    Activation, Backend, Backends, Examination, ExamineRequest, Fence, Handover, Observation,
    Owner, QueuedExamination, StoreError, Urgency, admits, proof::run, step, unqueued,
};
use futures::future::BoxFuture;
use kube::ResourceExt;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::canary::{Flaw, MemoryCanary};

/// The simulated behaviour of an in-memory boundary.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Behaviour {
    /// Behaves like a correct managed guard.
    #[default]
    Honest,
    /// Blocks every call until the behaviour is changed.
    Slow,
    /// Refuses every activation.
    Refuses,
    /// Fails every call as unreachable.
    Gone,
    /// Responds correctly after this delay.
    Late(Duration),
    /// Reports its fence as untrusted, like a guard that the operator neither installed nor proved.
    Untrusted,
}

/// A write path that bypasses a guard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bypass {
    /// Whether the bypass is available to a writer or a former owner.
    pub by_writer: bool,
    /// A description of the role or object involved, the mechanism and the remedy.
    pub text: String,
}

#[derive(Debug, Default)]
struct State {
    fence: Option<Fence>,
    activations: Vec<(Epoch, Option<Holder>)>,
    /// Flaws injected into the canary of each proof.
    flaws: BTreeSet<Flaw>,
    bypasses: Vec<Bypass>,
    /// The server's identity, which changes at a failover.
    server: u32,
    examinations: u64,
}

/// A boundary in memory. Clones share one state.
#[derive(Clone, Debug, Default)]
pub struct Memory {
    state: Arc<Mutex<State>>,
    behaviour: watch::Sender<Behaviour>,
}

impl Memory {
    /// Sets the boundary's behaviour.
    pub fn behave(&self, behaviour: Behaviour) {
        self.behaviour.send_replace(behaviour);
    }

    /// The current fence.
    pub fn fence(&self) -> Option<Fence> {
        self.locked(|state| state.fence.clone())
    }

    /// Overwrites the fence to simulate a restore of the receiver.
    pub fn restore(&self, fence: Option<Fence>) {
        self.locked(|state| state.fence = fence);
    }

    /// Replaces the guard's flaws.
    pub fn flaw(&self, flaws: impl IntoIterator<Item = Flaw>) {
        self.locked(|state| state.flaws = flaws.into_iter().collect());
    }

    /// Replaces the bypasses that proofs report.
    pub fn bypass(&self, bypasses: Vec<Bypass>) {
        self.locked(|state| state.bypasses = bypasses);
    }

    /// Simulates a failover to a server with this fence.
    pub fn fail_over(&self, fence: Option<Fence>) {
        self.locked(|state| (state.fence, state.server) = (fence, state.server + 1));
    }

    /// The number of proofs so far.
    pub fn examinations(&self) -> u64 {
        self.locked(|state| state.examinations)
    }

    /// Whether a write with this claim would be accepted now.
    pub fn accepts(&self, epoch: u64, holder: &str) -> bool {
        self.locked(|state| admits(state.fence.as_ref(), epoch, holder))
    }

    /// Every activation that moved the fence, in order.
    pub fn activations(&self) -> Vec<(Epoch, Option<Holder>)> {
        self.locked(|state| state.activations.clone())
    }

    fn locked<T>(&self, work: impl FnOnce(&mut State) -> T) -> T {
        work(&mut self.state.lock())
    }

    /// Simulates connecting: applies any delay, then returns the behaviour or fails as unreachable.
    async fn connect(&self) -> Result<Behaviour, StoreError> {
        let mut behaviour = self.behaviour.subscribe();
        let current = behaviour
            .wait_for(|b| *b != Behaviour::Slow)
            .await
            .map(|b| b.clone());
        match current {
            Ok(Behaviour::Gone) | Err(_) => Err(StoreError::unreachable("connection refused")),
            Ok(Behaviour::Late(after)) => {
                tokio::time::sleep(after).await;
                Ok(Behaviour::Late(after))
            }
            Ok(behaviour) => Ok(behaviour),
        }
    }
}

impl Backend for Memory {
    fn observe(&self) -> BoxFuture<'_, Result<Observation, StoreError>> {
        Box::pin(async move {
            let behaviour = self.connect().await?;
            Ok(Observation {
                fence: self.fence(),
                trusted: behaviour != Behaviour::Untrusted,
            })
        })
    }

    fn activate<'a>(
        &'a self,
        owner: &'a Owner,
        _: bool,
    ) -> BoxFuture<'a, Result<Handover, StoreError>> {
        Box::pin(async move {
            if self.connect().await? == Behaviour::Refuses {
                return Err(StoreError::refused("permission denied"));
            }
            Ok(self.locked(|state| {
                let (result, fence) =
                    step(state.fence.as_ref(), owner.epoch, owner.holder.as_ref());
                if result == Activation::Activated {
                    state.activations.push((owner.epoch, owner.holder.clone()));
                }
                state.fence = Some(fence);
                Handover::Finished(result)
            }))
        })
    }

    fn examine<'a>(
        &'a self,
        _: &'a ExamineRequest,
        _: Urgency,
    ) -> BoxFuture<'a, QueuedExamination<'a>> {
        unqueued(async move {
            self.connect().await?;
            let (flaws, bypasses, server, fence) = self.locked(|state| {
                state.examinations += 1;
                (
                    state.flaws.clone(),
                    state.bypasses.clone(),
                    state.server,
                    state.fence.clone(),
                )
            });
            let profile = MemoryCanary::MANAGED;
            let answers =
                run::run(&mut MemoryCanary::new(profile, flaws), &profile, "memory").await;
            Ok(Examination {
                answers: Some(answers),
                findings: bypasses
                    .into_iter()
                    .map(|bypass| Finding::bypass(bypass.by_writer, bypass.text))
                    .collect(),
                fence,
                ..Examination::begun(profile, format!("memory {server}"), "memory".to_owned())
            })
        })
    }
}

/// In-memory backends, keyed by the boundary's `namespace/name` and created on first use.
#[derive(Clone, Debug, Default)]
pub struct MemoryBackends(Arc<Mutex<HashMap<String, Memory>>>);

impl MemoryBackends {
    /// The backend of a boundary.
    pub fn of(&self, namespace: &str, name: &str) -> Memory {
        let mut map = self.0.lock();
        map.entry(format!("{namespace}/{name}"))
            .or_default()
            .clone()
    }
}

impl Backends for MemoryBackends {
    fn backend(
        &self,
        boundary: &WriteBoundary,
        _: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>> {
        let namespace = boundary.namespace().unwrap_or_default();
        (boundary.spec.type_ != BoundaryType::External)
            .then(|| Arc::new(self.of(&namespace, &boundary.name_any())) as Arc<dyn Backend>)
    }
}

//! Holds a lock in a background task, for procedures that need a term of their own.

use std::time::Duration;

use fencedlock_client::lease::{
    acquire::Timing,
    elect,
    hold::{Hold, Lock, hold},
};
use fencedlock_core::epoch::{Epoch, recorded::Grant};
use kube::Client;
use tokio::{sync::watch, task::JoinHandle};
use tokio_util::sync::CancellationToken;

use super::lock::LockHandle;

/// The reason why a candidate has no epoch.
#[derive(Clone, Debug, thiserror::Error)]
pub enum NoEpoch {
    #[error("another worker holds the Lease, or this account may not write it: stop the writers")]
    Contending,
    /// It holds the Lease, and waits for this reason.
    #[error("{0}")]
    Waiting(String),
    /// It has lost the lock, for this reason.
    #[error("{0}")]
    Lost(String),
}

/// A candidate that competes for a lock until it is released.
pub struct Candidate {
    pub lock: Lock,
    client: Client,
    state: watch::Receiver<Hold>,
    stop: CancellationToken,
    /// `None` once it has ended.
    task: Option<JoinHandle<()>>,
}

impl Candidate {
    pub fn start(handle: &LockHandle, lease: &str, identity: String, timing: Timing) -> Self {
        let client = handle.client.clone();
        let lock = Lock {
            namespace: handle.namespace.clone(),
            name: handle.name.clone(),
            lease: lease.to_owned(),
            identity,
            timing,
        };

        let (sender, state) = watch::channel(Hold::Contending);
        let stop = CancellationToken::new();
        let task = tokio::spawn(hold(client.clone(), lock.clone(), sender, stop.clone()));
        Self {
            lock,
            client,
            state,
            stop,
            task: Some(task),
        }
    }

    pub(super) fn holds(&self, grant: &Grant) -> bool {
        grant.holder.as_str() == self.lock.identity
    }

    /// Returns the active epoch, or the reason why there is none.
    pub fn epoch(&self) -> Result<Epoch, NoEpoch> {
        match &*self.state.borrow() {
            Hold::Granted(epoch) => Ok(*epoch),
            Hold::Contending => Err(NoEpoch::Contending),
            Hold::Waiting(reason) => Err(NoEpoch::Waiting(reason.clone())),
            Hold::Lost(reason) => Err(NoEpoch::Lost(reason.clone())),
        }
    }

    /// Like [`Self::epoch`], after waiting up to `timeout` for a grant.
    pub async fn wait_for_epoch(&mut self, timeout: Duration) -> Result<Epoch, NoEpoch> {
        let is_decided = |hold: &Hold| matches!(hold, Hold::Granted(_) | Hold::Lost(_));
        drop(tokio::time::timeout(timeout, self.state.wait_for(is_decided)).await);
        self.epoch()
    }

    /// Stops renewing the Lease without releasing it, as a stalled machine does.
    pub fn stall(&self) {
        self.task.iter().for_each(JoinHandle::abort);
    }

    /// Stops competing, and releases the Lease if it names this candidate.
    pub async fn release(&mut self) {
        self.stop.cancel();
        if let Some(task) = self.task.take() {
            drop(task.await);
        }
        // The task leaves the Lease in place after a stall, or after missing its renew deadline.
        elect::release_lease(self.lock.elector(&self.client)).await;
    }
}

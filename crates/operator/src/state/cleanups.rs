//! The work that follows deletions. It outlasts the shards for a moment, because users uninstall the operator
//! just after they have deleted their locks.

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
};

use fencedlock_store::weak_map::WeakMap;
use futures::FutureExt;
use parking_lot::Mutex;
use tokio::{
    sync::{RwLock, Semaphore},
    task::JoinSet,
};
use tokio_util::sync::CancellationToken;

use crate::objects::key::ObjectKey;

/// The number of deleted boundaries of one store that are handled at once.
const CONCURRENCY_PER_STORE: usize = 2;

/// Orders the changes to one guard. Proofs and activations take the read lock. Opening the guard takes the write
/// lock, so that no proof or activation that is still running closes the guard again.
pub(crate) type Gate = Arc<RwLock<()>>;

/// The cleanups of all shards.
#[derive(Default)]
pub(crate) struct Cleanups {
    tasks: Mutex<JoinSet<()>>,
    /// Not a [`WeakMap`], which scans all entries at each insertion: every proof asks for a gate.
    gates: Mutex<HashMap<ObjectKey, Weak<RwLock<()>>>>,
    queues: WeakMap<String, Semaphore>,
    /// Cancelled once the shards have stopped.
    pub(crate) stopping: CancellationToken,
    /// Cancelling this ends all tasks.
    pub(crate) abort: CancellationToken,
}

impl Cleanups {
    pub(crate) fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.tasks.lock();
        while tasks.try_join_next().is_some() {}
        tasks.spawn(self.abort.clone().run_until_cancelled_owned(work).map(drop));
    }

    /// Waits for all tasks.
    pub(crate) async fn finish(&self) {
        let mut tasks = std::mem::take(&mut *self.tasks.lock());
        while tasks.join_next().await.is_some() {}
    }

    /// The gate of a boundary's guard. It exists for as long as a caller keeps it.
    pub(crate) fn gate(&self, boundary: &ObjectKey) -> Gate {
        let mut gates = self.gates.lock();
        gates
            .get(boundary)
            .and_then(Weak::upgrade)
            .unwrap_or_else(|| {
                if gates.len() == gates.capacity() {
                    gates.retain(|_, gate| gate.strong_count() > 0);
                    let in_use = gates.len();
                    gates.reserve(in_use);
                }

                let gate = Gate::default();
                gates.insert(boundary.clone(), Arc::downgrade(&gate));
                gate
            })
    }

    /// The queue of one store, so that a store that does not answer delays no other.
    pub(crate) fn queue(&self, store: String) -> Arc<Semaphore> {
        self.queues
            .get_or_insert_with(store, || Arc::new(Semaphore::new(CONCURRENCY_PER_STORE)))
    }
}

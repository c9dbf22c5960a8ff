//! One backoff for all jobs of a kind at one store (docs/development/design.md, Sharing the operator).
//!
//! The jobs that fail because their store cannot be used wait here, and cost nothing meanwhile. After each backoff,
//! one of them is resumed. Once the store answers any job, all are.

use std::{
    collections::{HashMap, VecDeque},
    sync::{Arc, Weak},
    time::Duration,
};

use fencedlock_core::api::WriteBoundary;
use fencedlock_rules::SetupFault;
use parking_lot::Mutex;
use tokio::{task::JoinSet, time::sleep};

use crate::objects::fingerprint::fingerprint;

/// The backoff after a first failure. It doubles with each further one.
pub(super) const MIN_BACKOFF: Duration = Duration::from_millis(500);
/// The time that a resumed job gets to start. It does not if its result is no longer needed.
const START_TIME: Duration = Duration::from_millis(500);

/// A store, as one namespace reaches it with one credential.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct StoreId(u64);

impl StoreId {
    /// The store of a boundary or of its ledger. `None` if that is the API server.
    pub(crate) fn of(boundary: &WriteBoundary) -> Option<Self> {
        let spec = &boundary.spec;
        let connection = spec.declared_connection()?;
        Some(Self(fingerprint((
            &boundary.metadata.namespace,
            spec.type_,
            connection,
        ))))
    }
}

/// The backoff after this many consecutive failures.
pub(super) fn backoff_after(failures: u32, max: Duration) -> Duration {
    MIN_BACKOFF
        .saturating_mul(2_u32.saturating_pow(failures.saturating_sub(1)))
        .min(max)
}

/// A job that waits for its store.
pub(super) struct Waiter {
    /// Identifies the job's object. A later job of that object replaces this one.
    pub(super) object: u64,
    /// The number of its consecutive failures.
    pub(super) failures: u32,
    /// Resumes the job. The argument is true if the store has answered.
    pub(super) resume: Box<dyn FnOnce(bool) + Send>,
}

struct Outage {
    /// The mistake in the set-up, or `None` if the store does not answer.
    fault: Option<SetupFault>,
    waiting: VecDeque<Waiter>,
    /// Whether an attempt has started since jobs were last resumed.
    was_tried: bool,
    /// Dropping it stops the backoff.
    _timer: JoinSet<()>,
}

/// The stores that cannot be used.
pub(super) struct Outages {
    pub(super) max_backoff: Duration,
    all: Mutex<HashMap<StoreId, Outage>>,
}

impl Outages {
    pub(super) fn new(max_backoff: Duration) -> Self {
        Self {
            max_backoff,
            all: Mutex::default(),
        }
    }

    /// Records the start of an attempt.
    pub(super) fn tried(&self, store: StoreId) {
        if let Some(outage) = self.all.lock().get_mut(&store) {
            outage.was_tried = true;
        }
    }

    /// Ends the store's outage, and resumes all jobs.
    pub(super) fn end(&self, store: StoreId, is_back: bool) {
        let outage = self.all.lock().remove(&store);
        for waiter in outage.into_iter().flat_map(|outage| outage.waiting) {
            (waiter.resume)(is_back);
        }
    }

    /// Queues a job until its store is tried again. It goes ahead of the jobs that have failed as often or more,
    /// because their errors may be specific to their own boundaries.
    pub(super) fn wait(
        self: &Arc<Self>,
        store: StoreId,
        fault: Option<SetupFault>,
        waiter: Waiter,
    ) {
        // The jobs that wait report a cause that no longer applies.
        let has_other_cause = self
            .all
            .lock()
            .get(&store)
            .is_some_and(|outage| outage.fault != fault);
        if has_other_cause {
            self.end(store, false);
        }

        let mut all = self.all.lock();
        let outage = all.entry(store).or_insert_with(|| {
            let mut timer = JoinSet::new();
            timer.spawn(resume_in_turn(
                Arc::downgrade(self),
                store,
                waiter.failures,
                self.max_backoff,
            ));
            Outage {
                fault,
                waiting: VecDeque::new(),
                was_tried: false,
                _timer: timer,
            }
        });

        outage.waiting.retain(|other| other.object != waiter.object);
        let place = outage
            .waiting
            .partition_point(|other| other.failures < waiter.failures);
        outage.waiting.insert(place, waiter);
    }

    /// Whether an attempt has started since jobs were last resumed.
    fn was_tried(&self, store: StoreId) -> bool {
        self.all
            .lock()
            .get(&store)
            .is_some_and(|outage| outage.was_tried)
    }

    /// Resumes the first jobs. If there are none, drops the outage and returns `None`.
    fn resume(&self, store: StoreId, count: usize) -> Option<()> {
        let mut all = self.all.lock();
        let outage = all.get_mut(&store)?;
        if outage.waiting.is_empty() {
            all.remove(&store);
            return None;
        }

        outage.was_tried = false;
        let resumed: Vec<_> = outage
            .waiting
            .drain(..count.min(outage.waiting.len()))
            .collect();
        drop(all);

        for waiter in resumed {
            (waiter.resume)(false);
        }
        Some(())
    }
}

/// Causes one attempt after each backoff. It does not wait for the end of the last one, which may hang.
async fn resume_in_turn(
    outages: Weak<Outages>,
    store: StoreId,
    mut failures: u32,
    max_backoff: Duration,
) {
    let mut count = 1_usize;
    sleep(backoff_after(failures, max_backoff)).await;

    while outages
        .upgrade()
        .and_then(|outages| outages.resume(store, count))
        .is_some()
    {
        sleep(START_TIME).await;

        if outages
            .upgrade()
            .is_some_and(|outages| outages.was_tried(store))
        {
            count = 1;
            failures = failures.saturating_add(1);
            sleep(backoff_after(failures, max_backoff)).await;
        } else {
            // Many jobs that are no longer needed must not delay one that is.
            count = count.saturating_mul(2);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_new_failure_is_probed_first_and_only_an_answer_resumes_the_others() {
        let (outages, store) = (Arc::new(Outages::new(MIN_BACKOFF)), StoreId(0));
        let resumed = Arc::new(Mutex::new(Vec::new()));
        for (object, failures) in [(0, 5), (1, 1), (2, 1)] {
            let resumed = Arc::clone(&resumed);
            let resume = move |is_back: bool| resumed.lock().push((object, is_back));
            outages.wait(
                store,
                None,
                Waiter {
                    object,
                    failures,
                    resume: Box::new(resume),
                },
            );
        }
        sleep(MIN_BACKOFF * 3 / 2).await;
        outages.end(store, true);
        assert_eq!(*resumed.lock(), [(2, false), (1, true), (0, true)]);
    }
}

//! A background job that is repeated for each boundary, and the state that its results build up. Proofs,
//! coverage checks and ledger reads each use one.

use std::collections::HashMap;

use fencedlock_core::api::WriteBoundary;
use parking_lot::Mutex;

use super::{
    background::{BackgroundJobs, JobFailure, JobProgress},
    outages::StoreId,
};
use crate::{
    objects::key::{ObjectKey, SpecVersion, key_of, spec_version},
    queue::Queue,
};

/// The spec that a state belongs to, or `None` if it is outdated, and the sequence number of its run.
type RunId = (Option<SpecVersion>, u64);

/// A state `S` for each boundary, and a job with the result `R`.
pub(super) struct PeriodicJob<S, R> {
    states: Mutex<HashMap<ObjectKey, (RunId, S)>>,
    pub(super) jobs: BackgroundJobs<ObjectKey, RunId, R>,
}

impl<S, R> Default for PeriodicJob<S, R> {
    fn default() -> Self {
        Self {
            states: Mutex::default(),
            jobs: BackgroundJobs::default(),
        }
    }
}

impl<S, R: Clone + Send + 'static> PeriodicJob<S, R> {
    /// Calls `step` with the boundary's state and its current run. If the state is missing or belongs to another
    /// spec, `create` replaces it first, and earlier runs are discarded.
    pub(super) fn drive<T>(
        &self,
        boundary: &WriteBoundary,
        create: impl FnOnce(Option<S>) -> S,
        step: impl FnOnce(&mut S, &mut Run<'_, R>) -> T,
    ) -> T {
        let key = key_of(boundary);
        let version = Some(spec_version(boundary));
        let mut states = self.states.lock();

        let is_outdated = states.get(&key).is_some_and(|(id, _)| id.0 != version);
        let (previous_id, previous) = is_outdated.then(|| states.remove(&key)).flatten().unzip();
        let round = previous_id.map_or(0, |(_, round)| round + 1);
        let (id, state) = states
            .entry(key.clone())
            .or_insert_with(|| ((version, round), create(previous)));

        step(
            state,
            &mut Run {
                boundary,
                key,
                id,
                jobs: &self.jobs,
            },
        )
    }

    /// Like [`Self::drive`], but does nothing if the state was dropped or outdated since.
    pub(super) fn resume<T>(
        &self,
        boundary: &WriteBoundary,
        step: impl FnOnce(&mut S, &mut Run<'_, R>) -> T,
    ) -> Option<T> {
        let key = key_of(boundary);
        let mut states = self.states.lock();
        let (id, state) = states
            .get_mut(&key)
            .filter(|(id, _)| id.0 == Some(spec_version(boundary)))?;

        Some(step(
            state,
            &mut Run {
                boundary,
                key,
                id,
                jobs: &self.jobs,
            },
        ))
    }

    /// Reads the state, if it belongs to the boundary's current spec.
    pub(super) fn current<T>(
        &self,
        boundary: &WriteBoundary,
        read: impl FnOnce(&S) -> Option<T>,
    ) -> Option<T> {
        let states = self.states.lock();
        let ((version, _), state) = states.get(&key_of(boundary))?;
        (*version == Some(spec_version(boundary))).then(|| read(state))?
    }

    /// Reads or changes the state, whichever spec it belongs to.
    pub(super) fn with<T>(&self, key: &ObjectKey, work: impl FnOnce(&mut S) -> T) -> Option<T> {
        self.states
            .lock()
            .get_mut(key)
            .map(|(_, state)| work(state))
    }

    pub(super) fn for_each(&self, read: impl FnMut(&S)) {
        self.states
            .lock()
            .values()
            .map(|(_, state)| state)
            .for_each(read);
    }

    /// Changes every state, and makes the next [`Self::drive`] replace it.
    pub(super) fn outdate_all(&self, change: impl Fn(&mut S)) {
        for ((version, _), state) in self.states.lock().values_mut() {
            *version = None;
            change(state);
        }
    }

    /// Drops a state. Its run counts as running until it ends.
    pub(super) fn abandon(&self, key: &ObjectKey) {
        self.states.lock().remove(key);
        self.jobs.abandon(key);
    }

    /// Drops a state and its run.
    pub(super) fn forget(&self, key: &ObjectKey) {
        self.states.lock().remove(key);
        self.jobs.forget(key);
    }

    pub(super) fn forget_all(&self) {
        self.states.lock().clear();
        self.jobs.forget_all();
    }
}

/// The current run of one boundary's job, including its retries.
pub(super) struct Run<'a, R> {
    boundary: &'a WriteBoundary,
    key: ObjectKey,
    id: &'a mut RunId,
    jobs: &'a BackgroundJobs<ObjectKey, RunId, R>,
}

impl<R: Clone + Send + 'static> Run<'_, R> {
    /// The progress, or `None` if the run has not started. A result is returned once, a failure until a retry ends.
    pub(super) fn collect(&mut self) -> Option<JobProgress<R>> {
        let progress = self.jobs.peek(&self.key, self.id);
        if matches!(progress, Some(JobProgress::Done(_))) {
            self.jobs.forget(&self.key);
            self.discard();
        }
        progress
    }

    /// Whether this run or a discarded one is running.
    pub(super) fn is_running(&self) -> bool {
        self.jobs.is_running(&self.key)
    }

    /// Moves on to the next run. The result and the backoff of this one are ignored.
    pub(super) fn discard(&mut self) {
        self.id.1 += 1;
    }

    /// Starts the run, or retries it if its backoff has elapsed. Its end requeues the boundary in `queue`.
    pub(super) fn start(
        &self,
        work: impl Future<Output = Result<R, JobFailure>> + Send + 'static,
        queue: &Queue,
    ) {
        let queue = queue.clone();
        let key = self.key.clone();
        let wake = move |_| queue.push(&key);
        self.jobs.get_or_start(
            &self.key,
            self.id,
            StoreId::of(self.boundary),
            || work,
            wake,
        );
    }
}

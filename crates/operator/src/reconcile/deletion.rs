//! Acts on a deletion that a watch has reported: opens the guard under `deletionPolicy: Open`, and otherwise
//! notices its removal. It also ends the logging of mode Observe (docs/development/design.md, Deleting a boundary or a lock).
//!
//! Start with [`boundary_deleted`] and [`lock_deleted`]. An object that is merely absent never gets here.

use std::{sync::Arc, time::Duration};

use backon::{BackoffBuilder, ExponentialBuilder};
use fencedlock_core::api::WriteBoundary;
use fencedlock_rules::installation::record::Missing;
use fencedlock_store::Backend;
use tokio::{
    sync::Semaphore,
    time::{sleep, timeout},
};

use crate::{
    decide::{
        deletion,
        deletion::{DeletionStep, LiveObjects},
        events::EventDraft,
    },
    facts::deletion::live_objects,
    objects::{key::ObjectKey, parsed::ParsedObject},
    shard::Shard,
    state::{
        background::{JobFailure, with_timeout},
        guard_record::EntryId,
    },
};

/// Why an attempt to open a guard failed.
#[derive(Debug, thiserror::Error)]
enum OpenError {
    /// The boundary or its lock could not be read.
    #[error("{}", .0.cause)]
    Unconfirmed(JobFailure),
    #[error("a status still reports it as proven")]
    StillProven,
    /// The store did not open it.
    #[error("{}", .0.cause)]
    Store(JobFailure),
}

/// The time in which a replacement, as by `kubectl replace --force`, keeps the guard closed.
const REPLACEMENT_TIME: Duration = Duration::from_secs(2);
/// The shortest time between two attempts.
const MIN_DELAY: Duration = Duration::from_millis(250);
/// The delays between attempts to open a guard, about ten minutes in total.
const RETRIES: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_millis(500))
    .with_max_delay(Duration::from_secs(30))
    .with_max_times(25);
/// The number of failed attempts after which an Event reports the cause.
const FAILURES_BEFORE_EVENT: usize = 3;
/// How long a standby remembers a deletion, in case the leader has failed.
const STANDBY_TIME: Duration = Duration::from_mins(10);
/// The delays between checks of a guard that was left closed.
const REMOVAL_CHECKS: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_secs(5))
    .with_max_delay(Duration::from_mins(1))
    .without_max_times();

/// Handles a boundary's deletion. Must be called before its state is dropped, which includes its login.
pub(crate) fn boundary_deleted(shard: &Arc<Shard>, boundary: ParsedObject<WriteBoundary>) {
    start(shard, boundary, Missing::Boundary);
}

/// Handles a lock's deletion, for each of its boundaries.
pub(crate) fn lock_deleted(shard: &Arc<Shard>, lock: &ObjectKey) {
    for boundary in shard
        .caches
        .boundaries_by_lock
        .members(lock)
        .iter()
        .filter_map(|key| shard.caches.boundaries.get(key))
    {
        start(shard, boundary, Missing::Lock);
    }
}

/// Starts the background task that handles one guard after the deletion of its boundary or its lock.
fn start(shard: &Arc<Shard>, boundary: ParsedObject<WriteBoundary>, deleted: Missing) {
    let Ok(boundary) = boundary.object else {
        return;
    };

    let id = EntryId::of(&boundary);
    let spec = &boundary.spec;
    // A recorded guard still enforces if a switch to mode Observe has not reached it.
    let may_enforce = deletion::enforces(spec) || shard.writers.record.contains(&id) == Some(true);
    let may_log = deleted == Missing::Boundary && !deletion::enforces(spec);
    if !may_enforce && !may_log {
        return;
    }

    let Some(opener) = shard.backends.opener(&boundary) else {
        return;
    };

    let queue = shard.jobs.cleanups.queue(format!(
        "{}/{}",
        id.boundary.namespace(),
        deletion::store_of(spec)
    ));

    if may_enforce && deletion::opens(&boundary) {
        shard.writers.record.set_opened(&id.boundary, true);
    }
    shard.writers.record.changed.notify_one();

    let was_leading = shard.is_leading();
    let deletion = Deletion {
        shard: Arc::clone(shard),
        id,
        boundary,
        deleted,
        was_leading,
        queue,
    };

    if may_log {
        let task = deletion.clone().stop_logging(Arc::clone(&opener));
        shard.jobs.cleanups.spawn(task);
    }
    if may_enforce {
        shard.jobs.cleanups.spawn(deletion.run(opener));
    }
}

/// One observed deletion, for one guard.
#[derive(Clone)]
struct Deletion {
    shard: Arc<Shard>,
    id: EntryId,
    /// The boundary at the time of the deletion.
    boundary: WriteBoundary,
    deleted: Missing,
    was_leading: bool,
    queue: Arc<Semaphore>,
}

impl Deletion {
    /// Opens the guard if the policy says so, and then waits for the removal of a guard that stays closed.
    async fn run(mut self, opener: Arc<dyn Backend>) {
        if self.deleted == Missing::Lock && !deletion::opens(&self.boundary) {
            // The policy may have been set just before the deletion, and another watch reports that.
            self.pause(REPLACEMENT_TIME).await;
            let Some(cached) = self.cached() else {
                return;
            };
            self.boundary = cached;
        }

        if deletion::opens(&self.boundary) {
            // Boxed, so that the tasks of guards that stay closed are small.
            let is_opened = self.until_leading().await && Box::pin(self.open(&*opener)).await;
            self.shard
                .writers
                .record
                .set_opened(&self.id.boundary, is_opened);
        }

        drop(opener);
        self.until_removed().await;
    }

    /// Ends the logging of mode Observe, with retries. The store leaves alone a guard that a replacement has adopted.
    async fn stop_logging(self, backend: Arc<dyn Backend>) {
        let (shard, cleanups) = (&self.shard, &self.shard.jobs.cleanups);
        self.pause(REPLACEMENT_TIME).await;
        if !self.until_leading().await {
            return;
        }

        // A proof that is still running would undo this. A replacement's activations must not wait here.
        let key = &self.id.boundary;
        if !shard.caches.boundaries.contains(key) {
            drop(cleanups.gate(key).write_owned().await);
        }

        // It has its own queue, because an opening is more urgent.
        let store = deletion::store_of(&self.boundary.spec);
        let queue = cleanups.queue(format!("logs of {}/{store}", key.namespace()));

        for (failures, delay) in (1..).zip(RETRIES.build()) {
            // A restore can bring the same object back, which the store cannot tell.
            if self.cached().is_some() {
                return;
            }

            let attempt = async {
                let _turn = queue.acquire().await;
                with_timeout(shard.settings.proof_timeout, backend.stop_logging()).await
            };
            let Err(failure) = attempt.await else {
                return;
            };

            if failures == FAILURES_BEFORE_EVENT {
                let note = format!(
                    "the guard may still log writes, and nothing empties its log: {}. The operator retries for ten \
                     minutes; fencedlock guard remove ends the log too",
                    failure.cause
                );
                self.publish("GuardStillLogs", true, note);
            }

            if cleanups.stopping.is_cancelled() {
                return;
            }
            self.pause(delay).await;
        }
    }

    /// The boundary as the cache has it now, unless it is gone or was replaced.
    fn cached(&self) -> Option<WriteBoundary> {
        let parsed = self.shard.caches.boundaries.get(&self.id.boundary)?;
        let cached = parsed.object.ok()?;
        (cached.metadata.uid == self.boundary.metadata.uid).then_some(cached)
    }

    /// Sleeps, but only briefly once the operator is stopping.
    async fn pause(&self, delay: Duration) {
        let _ = tokio::join!(
            sleep(MIN_DELAY),
            timeout(delay, self.shard.jobs.cleanups.stopping.cancelled())
        );
    }

    /// Waits until this replica is responsible for the guard, and returns false if it never is. A replica that led at
    /// the time of the deletion stays responsible, because it has the boundary's login.
    async fn until_leading(&self) -> bool {
        let mut is_leader = self.shard.is_leader.clone();
        let elected = async { is_leader.wait_for(|leads| *leads).await.is_ok() };
        self.was_leading
            || self
                .shard
                .jobs
                .cleanups
                .stopping
                .run_until_cancelled(timeout(STANDBY_TIME, elected))
                .await
                == Some(Ok(true))
    }

    /// Tries to open the guard, with retries. Returns whether it was opened.
    async fn open(&self, opener: &dyn Backend) -> bool {
        let was_confirmed = self.await_replacement().await;

        for (failures, delay) in (1..).zip(RETRIES.build()) {
            let cause = match self.try_open(opener, was_confirmed).await {
                Ok(is_opened) => return is_opened,
                Err(cause) => cause,
            };

            if failures == FAILURES_BEFORE_EVENT {
                let note = format!(
                    "the guard could not be opened, and still refuses writes: {cause}. The operator retries for \
                     ten minutes; fencedlock audit --cluster shows the other ways to open it"
                );
                self.announce("GuardLeftClosed", true, note);
            }

            self.pause(delay).await;
        }
        false
    }

    /// Gives a replacement time to appear. Returns true if a read in that time confirmed that the guard may be opened.
    async fn await_replacement(&self) -> bool {
        let mut is_confirmed = false;
        let confirm = async {
            while !is_confirmed {
                let turn = self.queue.acquire().await;
                is_confirmed = matches!(self.confirm().await, Ok((DeletionStep::Open, _)));
                drop(turn);
                sleep(MIN_DELAY).await;
            }
            std::future::pending::<()>().await;
        };

        self.shard
            .jobs
            .cleanups
            .stopping
            .run_until_cancelled(timeout(REPLACEMENT_TIME, confirm))
            .await;
        is_confirmed
    }

    /// Reads the boundary and its lock without the cache, and decides what to do about the guard.
    async fn confirm(&self) -> Result<(DeletionStep, LiveObjects), OpenError> {
        let read = Box::pin(live_objects(&self.shard.client, &self.boundary));
        let live = with_timeout(self.shard.settings.reconcile_timeout, read)
            .await
            .map_err(OpenError::Unconfirmed)?;

        Ok((
            deletion::next_step(self.deleted, &self.boundary, &live),
            live,
        ))
    }

    /// Opens the guard, or returns `false` if it is to stay closed.
    async fn try_open(&self, opener: &dyn Backend, was_confirmed: bool) -> Result<bool, OpenError> {
        let shard = &self.shard;
        let key = &self.id.boundary;
        let _turn = self.queue.acquire().await;
        let _alone = shard.jobs.cleanups.gate(key).write_owned().await;

        let live = match self.confirm().await {
            Ok((DeletionStep::Open, live)) => live.boundary,
            Ok((DeletionStep::Keep, _)) => return Ok(false),
            Ok((DeletionStep::AwaitStatus, _)) => {
                return Err(OpenError::StillProven);
            }
            // Helm deletes the operator's permissions together with its Deployment.
            Err(_) if was_confirmed && shard.jobs.cleanups.stopping.is_cancelled() => None,
            Err(cause) => return Err(cause),
        };

        // A boundary that has outlived its lock may have been edited since.
        let edited = live
            .filter(|live| live.metadata.uid == self.boundary.metadata.uid)
            .and_then(|live| shard.backends.opener(&live));

        shard.forget_evidence(key);
        let backend = edited.as_deref().unwrap_or(opener);
        let spec = &self.boundary.spec;

        // Opening also succeeds for a guard of another boundary of this name, which stays closed.
        let may_stay_closed =
            deletion::enforces(spec) && spec.declares(|kind| kind.may_stay_closed);
        let opening = async {
            backend.open().await?;
            if may_stay_closed {
                backend.is_closed().await
            } else {
                Ok(false)
            }
        };

        let stays_closed = with_timeout(shard.settings.proof_timeout, opening)
            .await
            .map_err(OpenError::Store)?;
        if stays_closed {
            if !shard.caches.boundaries.contains(key) {
                let note = "the guard belongs to an earlier boundary of this name, and still refuses writes: \
                            fencedlock audit --cluster shows how to remove it";
                self.announce("GuardLeftClosed", true, note.to_owned());
            }
            return Ok(false);
        }

        let note = "the guard was opened after a deletion, as deletionPolicy requests: it admits writes without \
                    a claim";
        self.announce("GuardOpened", false, note.to_owned());
        shard.writers.record.remove(&self.id);
        shard.boundary_queue.push(key);
        Ok(true)
    }

    /// Publishes an Event, unless the guard never enforced or was opened before.
    fn announce(&self, reason: &'static str, warning: bool, note: String) {
        if self.shard.writers.record.contains(&self.id) != Some(false) {
            self.publish(reason, warning, note);
        }
    }

    fn publish(&self, reason: &'static str, warning: bool, note: String) {
        let event = EventDraft {
            reason,
            warning,
            note,
            began: None,
        };
        self.shard
            .writers
            .events
            .publish(&self.boundary, vec![event]);
    }

    /// Clears the record of a deleted boundary's guard once the store shows that it was removed. The boundary's
    /// Secret must still be readable.
    async fn until_removed(&self) {
        let shard = &self.shard;

        for delay in REMOVAL_CHECKS.build() {
            if timeout(delay, shard.jobs.cleanups.stopping.cancelled())
                .await
                .is_ok()
                || shard.caches.boundaries.contains(&self.id.boundary)
                || shard.writers.record.contains(&self.id) != Some(true)
            {
                return;
            }

            let Some(backend) = shard.backends.backend(&self.boundary, None) else {
                return;
            };

            let _turn = self.queue.acquire().await;
            if with_timeout(shard.settings.backend_timeout, backend.is_closed()).await == Ok(false)
            {
                return shard.writers.record.remove(&self.id);
            }
        }
    }
}

//! The fences of a lock's boundaries, read before an epoch is minted.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use fencedlock_core::{api::WriteBoundary, epoch::mint::TrustedFence};
use fencedlock_store::{Backend, Observation};

use crate::{
    decide::{BoundaryEntry, BoundaryEntryState, LockSnapshot, UnreadFence},
    objects::key::{ObjectKey, key_of, spec_version},
    shard::{FenceRead, Shard},
    state::{
        background::{JobEvent, JobFailure, JobProgress, StoreState, with_backend_timeout},
        outages::StoreId,
    },
};

fn named(name: &str, fence: &fencedlock_store::Fence) -> TrustedFence {
    let (epoch, holder) = fence.owner();
    TrustedFence {
        boundary: name.to_owned(),
        epoch: epoch.get(),
        holder,
    }
}

/// The time that a reconcile waits for fence reads. A slower read costs a status write without an owner, and requeues
/// the lock when it completes.
const READ_WAIT: Duration = Duration::from_secs(2);
/// The first part of that wait, during which the reconcile keeps its slot among the running reconciles.
const PROMPT_WAIT: Duration = Duration::from_millis(100);

/// The maximum age of a fence read used for minting. It exceeds the backend timeout, so that the first result
/// is still valid when the slowest one arrives.
fn max_read_age(shard: &Shard) -> Duration {
    shard
        .settings
        .backend_timeout
        .saturating_mul(2)
        .max(Duration::from_secs(10))
}

/// The name, object and backend of each boundary that has a backend.
type ReadableBoundaries = Vec<(String, Arc<WriteBoundary>, Arc<dyn Backend>)>;

/// Starts reading the fences of all boundaries that have a backend. The reads are independent of the Lease,
/// which may change while a boundary is slow to respond. A result is valid until it expires or is used to
/// mint an epoch.
pub(crate) fn start_reads(
    shard: &Arc<Shard>,
    lock: &ObjectKey,
    entries: &[BoundaryEntry],
) -> ReadableBoundaries {
    let present = entries.iter().filter_map(|entry| match &entry.state {
        BoundaryEntryState::Present { object, .. } => Some((
            entry.name.clone(),
            Arc::clone(object),
            shard.backends.reader(object)?,
        )),
        _ => None,
    });
    let boundaries: ReadableBoundaries = present.collect();

    forget_expired_reads(shard, &boundaries);

    for (_, object, backend) in &boundaries {
        let work = || observe(Arc::clone(backend), shard.settings.backend_timeout);
        shard.jobs.fence_reads.get_or_start(
            &key_of(&**object),
            &spec_version(object),
            StoreId::of(object),
            work,
            waker(shard, lock),
        );
    }

    boundaries
}

/// Discards the results that are too old for minting. If there is one, also discards those that could expire during the
/// new reads. A read that has only just ended, perhaps after a long wait in a queue, is kept.
fn forget_expired_reads(shard: &Shard, boundaries: &ReadableBoundaries) {
    let max_age = max_read_age(shard);
    if !boundaries
        .iter()
        .any(|(_, object, _)| is_read_older(shard, object, max_age))
    {
        return;
    }

    for (_, object, _) in boundaries {
        if is_read_older(shard, object, max_age / 2) {
            shard.jobs.fence_reads.forget(&key_of(&**object));
        }
    }
}

/// True if the boundary's fence was read, and that read started more than `age` ago.
fn is_read_older(shard: &Shard, boundary: &WriteBoundary, age: Duration) -> bool {
    matches!(read_progress(shard, boundary), Some(JobProgress::Done((at, _))) if at.elapsed() > age)
}

/// True if the read of the boundary's fence has failed because its store is down.
fn is_store_down(shard: &Shard, boundary: &WriteBoundary) -> bool {
    matches!(
        read_progress(shard, boundary),
        Some(JobProgress::Failed(
            JobFailure {
                store: StoreState::Down,
                ..
            },
            _
        ))
    )
}

/// The progress of the fence read for this version of the boundary, if one was started.
fn read_progress(shard: &Shard, boundary: &WriteBoundary) -> Option<JobProgress<FenceRead>> {
    shard
        .jobs
        .fence_reads
        .peek(&key_of(boundary), &spec_version(boundary))
}

/// Reads the fences into `observed`, waiting at most `READ_WAIT`.
pub(crate) async fn read_fences(shard: &Arc<Shard>, observed: &mut LockSnapshot) {
    let lock = key_of(&*observed.lock);
    let boundaries = start_reads(shard, &lock, &observed.boundaries);
    wait_for_reads(shard, &lock, &boundaries).await;

    for (name, object, _) in boundaries {
        let observation = match observation(shard, &object) {
            Ok(observation) => observation,
            Err(unread) => {
                observed.unreadable_fences.insert(name, unread);
                continue;
            }
        };

        let fences = if observation.trusted {
            &mut observed.fences
        } else {
            &mut observed.untrusted_fences
        };
        fences.extend(observation.fence.map(|fence| named(&name, &fence)));
    }

    observed.fences_read = true;
}

/// Waits for the fence reads. After [`PROMPT_WAIT`], another lock may take this reconcile's slot.
async fn wait_for_reads(shard: &Shard, lock: &ObjectKey, boundaries: &ReadableBoundaries) {
    let reads = &shard.jobs.fence_reads;
    let keys: Vec<_> = boundaries
        .iter()
        .map(|(_, object, _)| key_of(&**object))
        .collect();

    reads.wait_until_idle(&keys, PROMPT_WAIT).await;
    if !keys.iter().any(|key| reads.is_running(key)) {
        return;
    }

    let wait = async {
        let remaining = READ_WAIT.saturating_sub(PROMPT_WAIT);
        let whole_wait = tokio::time::sleep(remaining);
        reads.wait_until_idle(&keys, remaining).await;

        // The reads at a store that is down fail together, and their locks must not all write their statuses at
        // once. A lock that also has a working store goes on, because it may have to close that fence.
        if boundaries
            .iter()
            .all(|(_, object, _)| is_store_down(shard, object))
        {
            whole_wait.await;
        }
    };
    shard.lock_queue.while_idle(lock, wait).await;
}

/// The result of a read, or why there is none.
fn observation(shard: &Shard, boundary: &WriteBoundary) -> Result<Observation, UnreadFence> {
    match read_progress(shard, boundary) {
        Some(JobProgress::Done((_, observation))) => Ok(observation),
        Some(JobProgress::Failed(failure, _)) if failure.fault.is_some() => {
            Err(UnreadFence::Misconfigured(failure.cause))
        }
        Some(JobProgress::Failed(failure, _)) => Err(UnreadFence::Failed(failure.cause)),
        Some(JobProgress::Running) | None => Err(UnreadFence::UnderWay),
    }
}

/// The fences whose reads have failed or not ended.
pub(crate) fn unread(
    shard: &Shard,
    boundaries: ReadableBoundaries,
) -> BTreeMap<String, UnreadFence> {
    boundaries
        .into_iter()
        .filter_map(|(name, object, _)| Some((name, observation(shard, &object).err()?)))
        .collect()
}

/// Discards the cached fence reads, so that the next minting repeats them.
pub(crate) fn forget_fences(shard: &Shard, entries: &[BoundaryEntry]) {
    for entry in entries {
        if let BoundaryEntryState::Present { object, .. } = &entry.state {
            shard.jobs.fence_reads.forget(&key_of(&**object));
        }
    }
}

/// Reads a fence. Neither the timeout nor the result's age includes the wait in the backend's queue.
async fn observe(backend: Arc<dyn Backend>, timeout: Duration) -> Result<FenceRead, JobFailure> {
    let read = backend.queue_fence_read().await?;
    let started = Instant::now();
    let observation = with_backend_timeout(&*backend, timeout, read).await?;
    Ok((started, observation))
}

/// Requeues a lock. If its job has made progress, it goes first, so that takeovers in progress end before others begin.
pub(crate) fn waker(shard: &Arc<Shard>, lock: &ObjectKey) -> impl Fn(JobEvent) + Send + 'static {
    let queue = shard.lock_queue.clone();
    let lock = lock.clone();
    move |event| {
        if event.is_progress() {
            queue.push_first(&lock);
        } else {
            queue.push(&lock);
        }
    }
}

#[cfg(test)]
mod tests {
    use fencedlock_memory::{Behaviour, Memory};
    use fencedlock_store::{
        ExamineRequest, Handover, Owner, QueuedExamination, QueuedFenceRead, StoreError, Urgency,
    };
    use futures::{FutureExt, future::BoxFuture};

    use super::*;

    /// A backend whose fence reads wait an hour for their turn.
    #[derive(Debug)]
    struct Congested(Memory);

    impl Backend for Congested {
        fn observe(&self) -> BoxFuture<'_, Result<Observation, StoreError>> {
            Box::pin(async { self.queue_fence_read().await?.await })
        }

        fn queue_fence_read(&self) -> BoxFuture<'_, Result<QueuedFenceRead<'_>, StoreError>> {
            tokio::time::sleep(Duration::from_hours(1))
                .map(move |()| Ok(self.0.observe()))
                .boxed()
        }

        fn activate<'a>(
            &'a self,
            owner: &'a Owner,
            _: bool,
        ) -> BoxFuture<'a, Result<Handover, StoreError>> {
            self.0.activate(owner, false)
        }

        fn examine<'a>(
            &'a self,
            request: &'a ExamineRequest,
            urgency: Urgency,
        ) -> BoxFuture<'a, QueuedExamination<'a>> {
            self.0.examine(request, urgency)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_timeout_of_a_fence_read_starts_after_its_queue() {
        for (behaviour, is_read) in [(Behaviour::Honest, true), (Behaviour::Slow, false)] {
            let store = Memory::default();
            store.behave(behaviour);
            let read = observe(Arc::new(Congested(store)), Duration::from_secs(10)).await;
            assert_eq!(read.is_ok(), is_read, "{read:?}");
        }
    }
}

//! Reads the store of a boundary whose guard waits for a missing lock, so that a mistyped `lockRef` hides no other
//! problem. No verdict depends on the result.

use std::{sync::Arc, time::Duration};

use fencedlock_core::api::WriteBoundary;
use fencedlock_store::preview::Preview;
use futures::{FutureExt, future::BoxFuture};
use tokio::time::Instant;

use super::{background::JobProgress, periodic::PeriodicJob};
use crate::{objects::key::ObjectKey, queue::Queue};

/// The time before the first read, in which a lock that is applied together with its boundary appears.
const FIRST_DELAY: Duration = Duration::from_secs(2);
/// The time between two reads.
const INTERVAL: Duration = Duration::from_mins(1);

struct PreviewRecord {
    due: Instant,
    latest: Option<Arc<Preview>>,
}

/// The previews of one shard.
#[derive(Default)]
pub(crate) struct Previews(PeriodicJob<PreviewRecord, Arc<Preview>>);

impl Previews {
    /// Collects a finished read, and returns the time until the next one. The end of a read requeues the boundary.
    pub(crate) fn collect(&self, boundary: &WriteBoundary) -> Duration {
        let now = Instant::now();
        let create = |_| PreviewRecord {
            due: now + FIRST_DELAY,
            latest: None,
        };

        self.0
            .drive(boundary, create, |record, run| match run.collect() {
                Some(JobProgress::Done(preview)) => {
                    *record = PreviewRecord {
                        due: now + INTERVAL,
                        latest: Some(preview),
                    };
                    INTERVAL
                }
                Some(JobProgress::Failed(_, wait)) => wait,
                Some(JobProgress::Running) => INTERVAL,
                None => record.due.saturating_duration_since(now),
            })
    }

    /// Starts a read that is due.
    pub(crate) fn start(
        &self,
        boundary: &WriteBoundary,
        read: BoxFuture<'static, Preview>,
        queue: &Queue,
    ) {
        self.0.resume(boundary, |_, run| {
            run.start(read.map(|preview| Ok(Arc::new(preview))), queue);
        });
    }

    /// The latest result for the boundary's current spec.
    pub(crate) fn get(&self, boundary: &WriteBoundary) -> Option<Arc<Preview>> {
        self.0.current(boundary, |record| record.latest.clone())
    }

    /// Drops the state of a boundary that was deleted or has its lock.
    pub(crate) fn forget(&self, key: &ObjectKey) {
        self.0.forget(key);
    }

    /// Drops all results, after a change of leadership.
    pub(crate) fn forget_all(&self) {
        self.0.forget_all();
    }
}

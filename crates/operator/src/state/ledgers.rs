//! Reads the ledgers of external receivers in the background, on each boundary's schedule.
//! [`fencedlock_rules::conditions::ledger`] evaluates the results.

use std::time::Duration;

use fencedlock_core::api::{Reason, WriteBoundary};
use fencedlock_rules::conditions::ledger::{Counts, LedgerState, is_fenced};
use fencedlock_store::StoreError;
use futures::future::BoxFuture;
use tokio::time::Instant;

use super::{
    background::{JobProgress, with_timeout},
    periodic::PeriodicJob,
    schedule::interval,
};
use crate::{objects::key::ObjectKey, queue::Queue, settings::POLL_INTERVAL};

/// The minimum delay before a ledger is read again for an operation that is about to become overdue.
const MIN_READ_DELAY: Duration = Duration::from_secs(5);

/// The read schedule and latest result of one ledger.
struct LedgerRecord {
    due: Instant,
    latest: LedgerState,
}

/// The ledger reads and results of one shard.
#[derive(Default)]
pub(crate) struct Ledgers(PeriodicJob<LedgerRecord, Counts>);

impl Ledgers {
    /// The totals of unreconciled operations and unreadable ledgers, by condition reason.
    pub(crate) fn unreconciled(&self) -> [(Reason, u64); 3] {
        let mut unreconciled = [
            (Reason::OutcomesUnknown, 0),
            (Reason::SentMoreThanOnce, 0),
            (Reason::LedgerUnread, 0u64),
        ];

        self.0.for_each(|known| {
            let amounts = match &known.latest {
                LedgerState::NotYet => [0, 0, 0],
                LedgerState::Unreadable(_) => [0, 0, 1],
                LedgerState::Counts(counts) => [counts.overdue, counts.repeated, 0],
            };
            for ((_, sum), more) in unreconciled.iter_mut().zip(amounts) {
                *sum = sum.saturating_add(more);
            }
        });

        unreconciled
    }

    /// Drops the state of all ledgers.
    pub(crate) fn forget_all(&self) {
        self.0.forget_all();
    }

    /// Drops the state of a boundary that was deleted or no longer has a ledger.
    pub(crate) fn forget(&self, key: &ObjectKey) {
        self.0.forget(key);
    }

    /// Collects a finished read. Returns the time until the next read or until a running one has
    /// timed out. `guards` are the names of the triggers that fence the ledger's table.
    pub(crate) fn collect(
        &self,
        boundary: &WriteBoundary,
        guards: &[String],
        timeout: Duration,
    ) -> Duration {
        let now = Instant::now();
        let create = |_| LedgerRecord {
            due: now,
            latest: LedgerState::NotYet,
        };

        self.0.drive(boundary, create, |known, run| {
            match run.collect() {
                Some(JobProgress::Done(counts)) => {
                    let next = counts
                        .next
                        .map_or(Duration::MAX, |next| next.max(MIN_READ_DELAY));
                    // Read again sooner if the guard is missing, since it should be installed shortly.
                    let next = if is_fenced(&counts, guards) {
                        next
                    } else {
                        next.min(POLL_INTERVAL)
                    };

                    known.due = now + interval(&boundary.spec).min(next);
                    known.latest = LedgerState::Counts(counts);
                    known.due - now
                }
                Some(JobProgress::Failed(failure, wait)) => {
                    // Discard the previous counts, which may be stale.
                    known.latest = LedgerState::Unreadable(failure.cause);
                    wait
                }
                Some(JobProgress::Running) => timeout,
                None => known.due - now,
            }
        })
    }

    /// The latest result for the boundary's current spec.
    pub(crate) fn latest(&self, boundary: &WriteBoundary) -> LedgerState {
        self.0
            .current(boundary, |known| Some(known.latest.clone()))
            .unwrap_or(LedgerState::NotYet)
    }

    /// Starts a read that is due.
    pub(crate) fn start(
        &self,
        boundary: &WriteBoundary,
        count: Option<BoxFuture<'static, Result<Counts, StoreError>>>,
        timeout: Duration,
        queue: &Queue,
    ) {
        let work = async move {
            let count = count.ok_or_else(|| "this version cannot read ledgers".to_owned())?;
            with_timeout(timeout, count).await
        };
        self.0.resume(boundary, |_, run| run.start(work, queue));
    }
}

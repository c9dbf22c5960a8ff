//! Keeps replicas from overwriting each other's boundary status indefinitely. Pure.
//!
//! A status from another replica may be based on a newer proof, so it is kept until this process has run a proof
//! of its own, or for one interval. A fault is written immediately, unless the boundary was
//! proven since or another replica replaced that fault with a different one.

use std::time::Duration;

use fencedlock_core::{
    api::{
        BoundaryVerdict, WriteBoundary, WriteBoundaryStatus,
        conditions::{boundary as on_boundary, is_false, reason},
    },
    epoch::Epoch,
};
use k8s_openapi::jiff::Timestamp;
use tokio::time::Instant;

use super::replica_conflicts::status_hash;
use crate::decide::boundary::fence_epoch;

type VerdictAndReason = (Option<BoundaryVerdict>, Option<String>);

/// When this process may replace the recorded status.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Overwrite {
    Now,
    AfterNextExamination,
    /// The caller must start a proof now.
    AfterEarlyExamination,
}

/// What this process knows about the writers of one boundary's status.
#[derive(Default)]
pub(crate) struct StatusConflict {
    /// The status that this process recorded last, or agreed with.
    last_recorded: Option<StatusDigest>,
    /// The verdict and reason of a conflicting status from another replica, and when it was first seen.
    first_seen: Option<(VerdictAndReason, Instant)>,
    /// The last time that a conflicting status triggered an early proof.
    reexamined_at: Option<Instant>,
}

#[derive(PartialEq)]
struct StatusDigest {
    hash: u64,
    verdict: VerdictAndReason,
    fence: Option<Epoch>,
}

impl StatusDigest {
    fn new(status: &WriteBoundaryStatus) -> Self {
        Self {
            hash: status_hash(status),
            verdict: (status.verdict, status.reason.clone()),
            fence: fence_epoch(status),
        }
    }
}

impl StatusConflict {
    /// Notes a status that this process wrote or agrees with.
    pub(crate) fn recorded(&mut self, status: &WriteBoundaryStatus) {
        self.last_recorded = Some(StatusDigest::new(status));
        self.end();
    }

    /// Forgets the conflicting status.
    pub(crate) fn end(&mut self) {
        self.first_seen = None;
    }

    /// Decides when `next` may be written. `examined_at` is the start of this process's last attempt at a proof.
    pub(crate) fn may_record(
        &mut self,
        boundary: &WriteBoundary,
        next: &WriteBoundaryStatus,
        examined_at: Option<Instant>,
        interval: Duration,
        now: Instant,
        date: Timestamp,
    ) -> Overwrite {
        let recorded = boundary
            .status
            .as_ref()
            .filter(|status| status.observed_generation == boundary.metadata.generation);
        let Some(recorded) = recorded.filter(|recorded| *recorded != next) else {
            return Overwrite::Now;
        };

        let theirs = StatusDigest::new(recorded);
        let last = self.last_recorded.as_ref();
        let verdict = (next.verdict, next.reason.clone());
        // A replica that overwrote this process's status had seen it, so its rolled-back fence or different
        // fault is a later observation.
        let is_rolled_back =
            theirs.fence < fence_epoch(next) && last.is_some_and(|last| theirs.fence < last.fence);

        let has_news = if theirs.verdict == verdict {
            let reports_outage = is_unreachable(next) && !is_unreachable(recorded);
            (reports_outage || !is_equivalent(recorded, next)) && !is_rolled_back
        } else {
            let is_repeated =
                reports_fault(recorded) && last.is_some_and(|last| last.verdict == verdict);
            let is_proven_since = examined_at
                .zip(proof_age(recorded, date))
                .is_some_and(|(at, age)| age < now - at);
            reports_fault(next) && !is_proven_since && !is_repeated
        };

        if has_news || last == Some(&theirs) {
            return Overwrite::Now;
        }

        let since = match &self.first_seen {
            Some((before, since)) if *before == theirs.verdict => *since,
            _ => self.first_seen.insert((theirs.verdict.clone(), now)).1,
        };
        if now - since >= interval || examined_at > Some(since) {
            return Overwrite::Now;
        }

        // At most once per interval, so that replicas that keep disagreeing do not run proofs continuously.
        if (theirs.verdict != verdict || is_rolled_back)
            && self.reexamined_at.is_none_or(|at| now - at > interval)
        {
            self.reexamined_at = Some(now);
            return Overwrite::AfterEarlyExamination;
        }

        Overwrite::AfterNextExamination
    }
}

fn is_unreachable(status: &WriteBoundaryStatus) -> bool {
    is_false(&status.conditions, on_boundary::REACHABLE)
}

/// The age of the status's proof at `date`. `None` if it has none, or one from the future.
fn proof_age(status: &WriteBoundaryStatus, date: Timestamp) -> Option<Duration> {
    let proof = status.proof.as_ref()?;
    Duration::try_from(date.duration_since(proof.proven_at.0)).ok()
}

/// Whether two statuses differ only in details that vary between replicas, such as messages, timestamps and
/// counter readings.
fn is_equivalent(recorded: &WriteBoundaryStatus, next: &WriteBoundaryStatus) -> bool {
    let conditions = next.conditions.clone();
    let proof = next.proof.clone();
    let limits = next.limits.clone();

    // A lower fence in `next` means that this replica has not read it since another client moved it.
    // Within an epoch the holder decides, or both replicas would insist: a fence that was read during its
    // activation has the new epoch, but no holder yet.
    let [ours, theirs] = [next, recorded].map(|status| {
        status
            .fence
            .as_ref()
            .map(|fence| (fence.epoch, &fence.holder))
    });
    let fence = if ours < theirs {
        &next.fence
    } else {
        &recorded.fence
    };

    let coverage = next.coverage.clone();
    WriteBoundaryStatus {
        conditions,
        proof,
        limits,
        coverage,
        guard_counter: next.guard_counter,
        keys: next.keys,
        fence: fence.clone(),
        ..recorded.clone()
    } == *next
}

/// Whether a status reports a fault rather than a pending state. Faults take priority over another replica's
/// status.
fn reports_fault(status: &WriteBoundaryStatus) -> bool {
    let faults = [
        reason::PROBE_FAILED,
        reason::BYPASS_FOUND,
        reason::GUARD_ALTERED,
        reason::FENCE_NOT_DURABLE,
        reason::RECOVERY_REQUIRED,
        reason::TARGET_SHARED,
        reason::PROOF_VOID,
        reason::PROOF_EXPIRED,
        reason::INCONCLUSIVE,
        reason::LIMIT_NOT_ACCEPTED,
        reason::NO_CLAIM_SEEN,
        reason::LOCK_NOT_FOUND,
        reason::RISK_ACCEPTANCE_EXPIRED,
        reason::CANNOT_ENFORCE,
        reason::FIELD_INVALID,
        reason::SIDE_EFFECT_NOT_ACCEPTED,
        reason::NOT_ENROLLED,
        reason::ACCOUNT_SHARED,
        reason::HOLDER_POD_UNKNOWN,
        reason::TOKEN_NOT_BOUND,
        reason::DRAINING,
    ];

    status
        .reason
        .as_deref()
        .is_some_and(|reason| faults.contains(&reason))
}

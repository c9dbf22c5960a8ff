//! Keeps replicas from overwriting each other's lock status indefinitely.
//!
//! Two replicas may disagree for a while: they get different errors, or one has lost a permission while the
//! other's watch still runs. Each write then triggers a reconcile in the other. So a replica that was
//! overwritten backs off, unless its change is urgent: a different epoch, grant or generation, a newly
//! enrolled boundary, or a lock that is no longer compliant.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use fencedlock_core::api::{
    FencedLockStatus,
    conditions::{find, lock as on_lock},
};
use parking_lot::Mutex;

use crate::{
    decide::enrolment,
    objects::{fingerprint::fingerprint, key::ObjectKey},
};

/// The time after its own write during which a replica does not overwrite another replica's status.
const OVERWRITE_BACKOFF: Duration = Duration::from_mins(1);

/// The fingerprint and time of this process's last status write, by lock.
#[derive(Debug, Default)]
pub(crate) struct RecentWrites(Mutex<HashMap<ObjectKey, (u64, Instant)>>);

pub(super) fn status_hash(status: &impl serde::Serialize) -> u64 {
    fingerprint(serde_json::to_vec(status).unwrap_or_default())
}

impl RecentWrites {
    /// How long to wait before `next` is written over `recorded`; `None` when it may be written now.
    pub(crate) fn delay_before_overwrite(
        &self,
        lock: &ObjectKey,
        recorded: &FencedLockStatus,
        next: &FencedLockStatus,
        now: Instant,
    ) -> Option<Duration> {
        if !can_defer(recorded, next) {
            return None;
        }

        let (mine, at) = *self.0.lock().get(lock)?;
        let remaining = OVERWRITE_BACKOFF.checked_sub(now.duration_since(at))?;
        (mine != status_hash(recorded) && !remaining.is_zero()).then_some(remaining)
    }

    /// Records a status that this process wrote.
    pub(crate) fn record_write(&self, lock: &ObjectKey, status: &FencedLockStatus, now: Instant) {
        self.0
            .lock()
            .insert(lock.clone(), (status_hash(status), now));
    }

    /// Drops all entries, after a leadership change.
    pub(crate) fn forget_all(&self) {
        self.0.lock().clear();
    }

    /// Drops the entry of a deleted lock.
    pub(crate) fn forget(&self, lock: &ObjectKey) {
        self.0.lock().remove(lock);
    }
}

/// Whether the write can be deferred: it changes no field that clients act on, and the lock does not lose
/// compliance.
fn can_defer(recorded: &FencedLockStatus, next: &FencedLockStatus) -> bool {
    let compliant = |status: &FencedLockStatus| {
        find(&status.conditions, on_lock::COMPLIANT).map(|c| c.status.clone())
    };
    let is_worse = compliant(recorded).as_deref() == Some("True")
        && compliant(next).as_deref() != Some("True");

    let same_owner = recorded.epoch == next.epoch
        && recorded.grant == next.grant
        && recorded.revoked == next.revoked;
    let same = same_owner && recorded.observed_generation == next.observed_generation;
    // Enrolment is urgent, because a boundary cannot report its proof before it.
    same && !is_worse && enrolment::retains_all(&next.boundaries, &recorded.boundaries)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn status(compliant: &str, message: &str, epoch: u64) -> FencedLockStatus {
        let condition = json!({"type": "Compliant", "status": compliant, "reason": "R", "message": message,
            "lastTransitionTime": "2026-12-01T00:00:00Z"});
        serde_json::from_value(
            json!({"observedGeneration": 1, "epoch": epoch, "conditions": [condition]}),
        )
        .unwrap()
    }

    #[test]
    fn overwritten_replica_backs_off_unless_the_change_is_urgent() {
        let recent_writes = RecentWrites::default();
        let lock = ObjectKey::new("ns", "a");
        let now = Instant::now();
        let mine = status("False", "mine", 1);
        let theirs = status("False", "theirs", 1);
        let waits = |recorded: &FencedLockStatus, next: &FencedLockStatus, now| {
            recent_writes
                .delay_before_overwrite(&lock, recorded, next, now)
                .is_some()
        };
        assert!(!waits(&theirs, &mine, now), "it wrote nothing yet");
        recent_writes.record_write(&lock, &mine, now);
        assert!(
            !waits(&mine, &status("False", "news", 1), now),
            "no other replica wrote"
        );
        assert!(waits(&theirs, &mine, now) && waits(&theirs, &mine, now + OVERWRITE_BACKOFF / 2));
        assert!(
            !waits(&theirs, &mine, now + OVERWRITE_BACKOFF),
            "one correction"
        );
        assert!(
            !waits(&theirs, &status("False", "mine", 2), now),
            "an epoch never waits"
        );
        assert!(
            !waits(&status("True", "theirs", 1), &mine, now),
            "a loss of compliance is written immediately"
        );
        assert!(waits(&theirs, &status("True", "mine", 1), now));
        recent_writes.forget(&lock);
        assert!(!waits(&theirs, &mine, now));
    }
}

//! Leases used as locks that no FencedLock declares. Each gets one Event, at most ten a minute; the metric is
//! computed on scrape. `discovery` lists them as rows.
//!
//! [`Unclassified`] stores the Leases from the watch, and `reconcile::unclassified` writes the Events.
//! [`fencedlock_catalog::findings::leases`] decides which Leases are locks.

use std::{collections::HashMap, time::Instant};

use k8s_openapi::jiff::Timestamp;
use parking_lot::Mutex;

use crate::objects::{key::ObjectKey, lease::LeaseEvent};

/// The maximum number of Leases reported per round. With one round a minute and Events kept for an hour,
/// there are at most 600 Events.
const PER_ROUND: usize = 10;

/// The Leases of a shard that applications use as locks.
#[derive(Debug, Default)]
pub(crate) struct Unclassified(Mutex<HashMap<ObjectKey, Candidate>>);

#[derive(Debug)]
struct Candidate {
    since: Instant,
    /// Boxed, because few of thousands of Leases have a suppression.
    suppressed_until: Option<Box<Timestamp>>,
    is_reported: bool,
    /// Whether the current relist has returned this Lease.
    listed: bool,
}

impl Candidate {
    fn is_unsuppressed(&self, now: Timestamp) -> bool {
        self.suppressed_until
            .as_deref()
            .is_none_or(|until| *until <= now)
    }
}

impl Unclassified {
    /// Records a Lease from the watch.
    pub(crate) fn apply_event(&self, key: ObjectKey, lease: &LeaseEvent, now: Instant) {
        let mut candidates = self.0.lock();
        if !lease.is_lock {
            candidates.remove(&key);
            return;
        }

        let new = Candidate {
            since: now,
            suppressed_until: None,
            is_reported: false,
            listed: true,
        };

        let seen = candidates.entry(key).or_insert(new);
        seen.suppressed_until = lease.suppressed_until.map(Box::new);
        seen.listed = true;
    }

    /// Removes a deleted Lease.
    pub(crate) fn remove(&self, key: &ObjectKey) {
        self.0.lock().remove(key);
    }

    /// Marks the start of a relist.
    pub(crate) fn start_relist(&self) {
        self.0
            .lock()
            .values_mut()
            .for_each(|seen| seen.listed = false);
    }

    /// Completes a relist and removes the Leases that it did not include.
    pub(crate) fn finish_relist(&self) {
        self.0.lock().retain(|_, seen| seen.listed);
    }

    /// The number of Leases with neither a FencedLock nor a current suppression.
    pub(crate) fn count(&self, now: Timestamp, is_declared: impl Fn(&ObjectKey) -> bool) -> usize {
        self.0
            .lock()
            .iter()
            .filter(|(key, seen)| seen.is_unsuppressed(now) && !is_declared(key))
            .count()
    }

    /// Whether an application's Lease exists, declared or not.
    pub(crate) fn exists(&self, key: &ObjectKey) -> bool {
        self.0.lock().contains_key(key)
    }

    /// The Leases without a FencedLock. A suppression silences their finding, and does not hide them.
    pub(crate) fn undeclared(&self, is_declared: impl Fn(&ObjectKey) -> bool) -> Vec<ObjectKey> {
        let candidates = self.0.lock();
        candidates
            .keys()
            .filter(|key| !is_declared(key))
            .cloned()
            .collect()
    }

    /// The next Leases to report: unreported, and first seen before `before`. The grace period lets a user
    /// install a FencedLock together with its worker.
    pub(crate) fn due(
        &self,
        now: Timestamp,
        before: Instant,
        is_declared: impl Fn(&ObjectKey) -> bool,
    ) -> Vec<ObjectKey> {
        let candidates = self.0.lock();
        let due = candidates.iter().filter(|(key, seen)| {
            !seen.is_reported
                && seen.since < before
                && seen.is_unsuppressed(now)
                && !is_declared(key)
        });
        due.take(PER_ROUND).map(|(key, _)| key.clone()).collect()
    }

    pub(crate) fn mark_reported(&self, key: &ObjectKey) {
        if let Some(seen) = self.0.lock().get_mut(key) {
            seen.is_reported = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_json::json;

    use super::*;

    fn lease(name: &str, annotations: &serde_json::Value) -> LeaseEvent {
        serde_json::from_value(
            json!({"metadata": {"name": name, "namespace": "n", "annotations": annotations}}),
        )
        .unwrap()
    }

    fn key(name: &str) -> ObjectKey {
        ObjectKey::new("n", name)
    }

    #[test]
    fn lease_is_counted_until_declared_suppressed_or_deleted() {
        let all = Unclassified::default();
        let start = Instant::now();
        let now = Timestamp::UNIX_EPOCH;
        let none_declared = |_: &ObjectKey| false;
        for name in ["a", "b", "c"] {
            all.apply_event(key(name), &lease(name, &json!({})), start);
        }
        assert_eq!(all.count(now, none_declared), 3);
        assert_eq!(all.count(now, |seen| *seen == key("a")), 2);
        all.apply_event(
            key("b"),
            &lease(
                "b",
                &json!({"fencedlock.dev/suppress.unclassified-lease": "until 1970-01-02: why"}),
            ),
            start,
        );
        assert_eq!(all.count(now, none_declared), 2);
        assert_eq!(
            all.count(now + Duration::from_hours(72), none_declared),
            3,
            "the suppression ended"
        );
        all.remove(&key("c"));
        assert_eq!(all.count(now, none_declared), 1);
        all.start_relist();
        all.apply_event(key("b"), &lease("b", &json!({})), start);
        all.finish_relist();
        assert_eq!(all.count(now, none_declared), 1);
        assert_eq!(
            all.due(now, start + Duration::from_secs(1), none_declared),
            [key("b")],
            "the listing did not name a"
        );
    }

    #[test]
    fn leases_are_reported_once_in_batches_after_a_grace_period() {
        let all = Unclassified::default();
        let start = Instant::now();
        let now = Timestamp::UNIX_EPOCH;
        let none_declared = |_: &ObjectKey| false;
        for number in 0..PER_ROUND + 3 {
            let name = format!("lease-{number:03}");
            all.apply_event(key(&name), &lease(&name, &json!({})), start);
        }
        assert_eq!(
            all.due(now, start, none_declared),
            Vec::<ObjectKey>::new(),
            "the grace period has not ended"
        );
        let later = start + Duration::from_mins(1);
        let first = all.due(now, later, none_declared);
        assert_eq!(first.len(), PER_ROUND);
        for key in &first {
            all.mark_reported(key);
        }
        // A renewal does not cause another report.
        all.apply_event(key("lease-000"), &lease("lease-000", &json!({})), later);
        let second = all.due(now, later, none_declared);
        assert_eq!(second.len(), 3);
        for key in &second {
            all.mark_reported(key);
        }
        assert_eq!(all.due(now, later, none_declared), Vec::<ObjectKey>::new());
        assert_eq!(
            all.count(now, none_declared),
            PER_ROUND + 3,
            "reported Leases are still counted"
        );
    }
}

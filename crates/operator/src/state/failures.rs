//! Remembers the objects whose last reconcile failed, so that an alert can tell a lasting failure from isolated ones.

use std::collections::HashMap;

use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;

use crate::{metrics::ReconcileKind, objects::key::ObjectKey};

/// One failing object. It counts in a gauge for as long as this value exists.
pub(crate) struct Failure(Gauge);

impl Failure {
    pub(crate) fn counted_in(gauge: Gauge) -> Self {
        gauge.inc();
        Self(gauge)
    }
}

impl Drop for Failure {
    fn drop(&mut self) {
        self.0.dec();
    }
}

/// The failing objects of one shard.
#[derive(Default)]
pub(crate) struct Failures(Mutex<HashMap<(ReconcileKind, ObjectKey), Failure>>);

impl Failures {
    pub(crate) fn insert(&self, kind: ReconcileKind, key: &ObjectKey, failure: Failure) {
        self.0.lock().insert((kind, key.clone()), failure);
    }

    /// Removes an object's failure. The next reconcile holds it until its own result is known.
    pub(crate) fn take(&self, kind: ReconcileKind, key: &ObjectKey) -> Option<Failure> {
        self.0.lock().remove(&(kind, key.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_counts_once_until_a_reconcile_ends_without_a_failure() {
        let (failures, gauge) = (Failures::default(), Gauge::default());
        let (kind, key) = (ReconcileKind::Lock, ObjectKey::new("n", "a"));
        let fail = || failures.insert(kind, &key, Failure::counted_in(gauge.clone()));

        fail();
        fail();
        assert_eq!(gauge.get(), 1);

        let during_reconcile = failures.take(kind, &key);
        assert_eq!(gauge.get(), 1);

        drop(during_reconcile);
        assert_eq!(gauge.get(), 0);
    }
}

//! The locks whose boundaries have refused a write lately.

use std::{
    collections::{HashMap, HashSet},
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use crate::objects::key::ObjectKey;

/// How long a refusal is reported.
const MEMORY: Duration = Duration::from_mins(15);

/// The time of each lock's last refusal that this process has seen.
#[derive(Debug, Default)]
pub(crate) struct RecentRefusals(Mutex<HashMap<ObjectKey, Instant>>);

impl RecentRefusals {
    pub(crate) fn record(&self, lock: ObjectKey, now: Instant) {
        let mut times = self.0.lock();
        // Nothing else forgets a deleted lock.
        times.retain(|_, at| now.duration_since(*at) < MEMORY);
        times.insert(lock, now);
    }

    pub(crate) fn locks(&self, now: Instant) -> HashSet<ObjectKey> {
        self.0
            .lock()
            .iter()
            .filter(|(_, at)| now.duration_since(**at) < MEMORY)
            .map(|(lock, _)| lock.clone())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_is_reported_until_its_last_refusal_is_old() {
        let (refusals, start) = (RecentRefusals::default(), Instant::now());
        let [once, twice] = ["once", "twice"].map(|name| ObjectKey::new("n", name));
        refusals.record(once, start);
        refusals.record(twice.clone(), start);
        refusals.record(twice.clone(), start + MEMORY / 2);

        assert_eq!(refusals.locks(start + MEMORY / 2).len(), 2);
        assert_eq!(refusals.locks(start + MEMORY), HashSet::from([twice]));
        assert_eq!(refusals.locks(start + MEMORY * 2), HashSet::new());
    }
}

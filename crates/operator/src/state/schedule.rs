//! Spreads proofs over their interval. Boundaries that were created together would otherwise stay together.
//!
//! Each boundary has one of a few slots. Those of one namespace and slot are due at the same moment, so that a backend
//! can share connections and reads among them.

use std::{sync::LazyLock, time::Duration};

use fencedlock_core::api::{ProofSchedule, WriteBoundarySpec};
use tokio::time::Instant;

use crate::objects::{fingerprint::fingerprint, key::ObjectKey};

const SLOTS: u32 = 6;

/// The interval between proofs of a boundary.
pub(super) fn interval(spec: &WriteBoundarySpec) -> Duration {
    spec.proof
        .as_ref()
        .and_then(|schedule| schedule.interval)
        .unwrap_or(ProofSchedule::DEFAULT_INTERVAL)
        .get()
}

/// Half of `proof.maxAge`: the minimum interval between status writes that only refresh a timestamp.
pub(super) fn refresh_interval(spec: &WriteBoundarySpec) -> Duration {
    ProofSchedule::max_age_of(spec.proof.as_ref()) / 2
}

/// The time of a boundary's next periodic work: between a quarter of the interval and the whole interval from now.
pub(super) fn next_slot(key: &ObjectKey, interval: Duration, now: Instant) -> Instant {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(|| std::time::Instant::now().into());

    let slot = u32::try_from(fingerprint(key) % u64::from(SLOTS)).unwrap_or_default();
    let offset = Duration::from_nanos(fingerprint(key.namespace())) + interval / SLOTS * slot;
    now + until_slot(now - *ORIGIN + offset, interval)
}

/// The time until `clock` reaches a multiple of the interval. If that is soon, the opposite slot is used once.
fn until_slot(clock: Duration, interval: Duration) -> Duration {
    let elapsed = clock
        .as_nanos()
        .checked_rem(interval.as_nanos())
        .unwrap_or_default();
    let wait = interval.saturating_sub(Duration::from_nanos(
        u64::try_from(elapsed).unwrap_or_default(),
    ));

    if wait < interval / 4 {
        wait + interval / 2
    } else {
        wait
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    const INTERVAL: Duration = Duration::from_mins(5);

    #[test]
    fn no_examination_is_late_and_each_boundary_reaches_its_slot() {
        for start in 0..300 {
            let mut clock = Duration::from_secs(start);
            for _ in 0..2 {
                clock += Duration::from_secs(1);
                let wait = until_slot(clock, INTERVAL);
                assert!(
                    (INTERVAL / 4..=INTERVAL).contains(&wait),
                    "{start}: {wait:?}"
                );
                clock += wait;
            }
            assert_eq!(clock.as_secs() % 300, 0, "{start}");
        }
    }

    #[test]
    fn the_boundaries_of_a_namespace_are_due_in_a_few_batches() {
        // Sets the origin of the slots.
        next_slot(&ObjectKey::new("team", "db"), INTERVAL, Instant::now());
        let mut batches = BTreeMap::<Instant, usize>::new();
        for n in 0..1_000 {
            *batches
                .entry(next_slot(
                    &ObjectKey::new("team", &format!("db-{n}")),
                    INTERVAL,
                    Instant::now(),
                ))
                .or_default() += 1;
        }
        assert!(
            batches.len() <= 8 && batches.values().all(|size| *size < 500),
            "{batches:?}"
        );
    }
}

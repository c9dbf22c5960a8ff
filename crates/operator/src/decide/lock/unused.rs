//! Decides whether a lock's status says that nothing uses it. Pure.

use fencedlock_core::{
    api::{FencedLockStatus, Problem, Reason},
    epoch::grant::LeaseRead,
    util::text::truncate_to_seconds,
};
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::Time,
    jiff::{SignedDuration, Timestamp},
};

/// It outlasts a reinstallation, and the time between a declaration and its first deployment.
const GRACE: SignedDuration = SignedDuration::from_hours(24);

/// The next `status.unusedSince`. `is_unused` is the result of the last scan, and `None` keeps what was recorded.
pub(super) fn since(
    before: &FencedLockStatus,
    lease: &LeaseRead,
    is_unused: Option<bool>,
    now: Timestamp,
) -> Option<Time> {
    match is_unused {
        _ if matches!(lease, LeaseRead::Found(_)) => None,
        Some(false) => None,
        Some(true) => before
            .unused_since
            .clone()
            .or_else(|| Some(Time(truncate_to_seconds(now)))),
        None => before.unused_since.clone(),
    }
}

/// The time at which the problem begins, unless that has passed.
pub(super) fn reported_at(status: &FencedLockStatus, now: Timestamp) -> Option<Timestamp> {
    let at = status.unused_since.as_ref()?.0.checked_add(GRACE).ok()?;
    (now < at).then_some(at)
}

pub(super) fn problem(status: &FencedLockStatus, now: Timestamp) -> Option<Problem> {
    let since = status
        .unused_since
        .as_ref()
        .filter(|_| reported_at(status, now).is_none())?;
    let message = format!(
        "this lock has had no Lease and no known workload since {}: delete it if its application is gone",
        since.0
    );
    Some(Problem::new(Reason::Unused, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Timestamp = Timestamp::UNIX_EPOCH;

    fn recorded() -> FencedLockStatus {
        FencedLockStatus {
            unused_since: Some(Time(START)),
            ..FencedLockStatus::default()
        }
    }

    #[test]
    fn the_time_outlasts_a_restart_and_ends_when_a_workload_is_found() {
        let later = START + GRACE;
        let next = |before, is_unused| since(&before, &LeaseRead::Missing, is_unused, later);

        assert_eq!(next(FencedLockStatus::default(), None), None);
        assert_eq!(
            next(FencedLockStatus::default(), Some(true)),
            Some(Time(later))
        );
        assert_eq!(next(recorded(), None), Some(Time(START)));
        assert_eq!(next(recorded(), Some(true)), Some(Time(START)));
        assert_eq!(next(recorded(), Some(false)), None);
    }

    #[test]
    fn the_problem_begins_after_a_day() {
        let shortly_before = START + GRACE - SignedDuration::from_secs(1);

        assert_eq!(
            reported_at(&recorded(), shortly_before),
            Some(START + GRACE)
        );
        assert_eq!(problem(&recorded(), shortly_before), None);
        assert_eq!(
            problem(&recorded(), START + GRACE).unwrap().reason(),
            Some(Reason::Unused)
        );
    }
}

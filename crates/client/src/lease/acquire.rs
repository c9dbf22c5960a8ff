//! Leader election logic that follows client-go (`k8s.io/client-go/tools/leaderelection`).
//!
//! Decides when to acquire a Lease and which spec to write. It does no I/O, and takes clocks as arguments.
//!
//! The times in a Lease's spec come from another machine and are never compared. A Lease has expired when its
//! record has not changed for its duration: by the local monotonic clock or, for the time before this process
//! first read it, by the API server's.

use std::time::{Duration, Instant};

use k8s_openapi::{
    api::coordination::v1::{Lease, LeaseSpec},
    apimachinery::pkg::apis::meta::v1::MicroTime,
    jiff::Timestamp,
};
use thiserror::Error;

use super::dated_lease::DatedLease;

/// The lease duration, renew deadline and retry period of an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    duration: Duration,
    deadline: Duration,
    retry: Duration,
}

/// An invalid combination of election durations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum TimingError {
    /// Another candidate could take over while this process still considers itself the leader.
    #[error("the lease duration must be longer than the renew deadline")]
    DeadlineTooLong,
    /// A single failed attempt would lose the Lease.
    #[error("the renew deadline must be longer than 1.2 times the retry period")]
    RetryTooSlow,
    /// The lease duration does not fit the Lease's `leaseDurationSeconds` field.
    #[error("the lease duration must be whole seconds, from 1 to 2147483647")]
    NotWholeSeconds,
    /// The retry period is zero, which would cause a busy loop.
    #[error("the retry period must be longer than 0")]
    NoRetry,
}

impl Default for Timing {
    /// client-go's defaults: lease duration 15 s, renew deadline 10 s, retry period 2 s.
    fn default() -> Self {
        Self {
            duration: Duration::from_secs(15),
            deadline: Duration::from_secs(10),
            retry: Duration::from_secs(2),
        }
    }
}

impl Timing {
    /// Validates the durations of an election.
    ///
    /// - `duration`: the time that other candidates wait for a renewal before they take over.
    /// - `deadline`: the time that the leader keeps trying to renew before it gives up.
    /// - `retry`: the interval between attempts.
    ///
    /// # Errors
    /// Fails if the durations are inconsistent, by the same rules as client-go.
    pub fn new(
        duration: Duration,
        deadline: Duration,
        retry: Duration,
    ) -> Result<Self, TimingError> {
        if retry.is_zero() {
            Err(TimingError::NoRetry)
        } else if duration <= deadline {
            Err(TimingError::DeadlineTooLong)
        } else if deadline <= retry.mul_f64(1.2) {
            Err(TimingError::RetryTooSlow)
        } else if duration.subsec_nanos() != 0 || i32::try_from(duration.as_secs()).is_err() {
            Err(TimingError::NotWholeSeconds)
        } else {
            Ok(Self {
                duration,
                deadline,
                retry,
            })
        }
    }

    /// The renew deadline: the time that the leader keeps trying to renew before it gives up.
    pub const fn deadline(&self) -> Duration {
        self.deadline
    }

    /// The interval between attempts to acquire or renew the Lease.
    pub const fn retry(&self) -> Duration {
        self.retry
    }

    fn seconds(&self) -> i32 {
        i32::try_from(self.duration.as_secs()).unwrap_or(i32::MAX)
    }
}

/// A candidate's next action on the Lease.
#[derive(Clone, Debug, PartialEq)]
pub enum LeaseAction {
    /// Write this spec by compare-and-swap: create the Lease, or replace the last observed version.
    Write(LeaseSpec),
    /// Wait, because another candidate holds the Lease.
    Wait,
}

#[derive(Clone, Debug)]
struct ObservedLease {
    uid: Option<String>,
    spec: LeaseSpec,
    since: Instant,
    age: RecordAge,
}

/// The evidence for the age of a Lease's record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RecordAge {
    /// This process saw it change, so the local clock decides.
    Observed,
    /// Within its duration, by the API server's clock.
    Current,
    /// Past its duration and the margin, by the API server's clock.
    Expired,
    Unknown,
}

/// The election state of one candidate for one Lease.
#[derive(Clone, Debug)]
pub struct Election {
    identity: String,
    timing: Timing,
    observed: Option<ObservedLease>,
    /// The start time of the last successful acquisition or renewal.
    renewed: Option<Instant>,
}

impl Election {
    /// Creates a candidate. No two processes may ever share an identity, so generate a new one at each start.
    pub fn new(identity: impl Into<String>, timing: Timing) -> Self {
        Self {
            identity: identity.into(),
            timing,
            observed: None,
            renewed: None,
        }
    }

    /// Records the result of reading the Lease; `None` means that it does not exist.
    pub fn see(&mut self, lease: Option<&Lease>, now: Instant) {
        let Some(lease) = lease else {
            self.observed = None;
            return;
        };

        let uid = lease.metadata.uid.clone();
        let spec = lease.spec.clone().unwrap_or_default();
        let is_same = self
            .observed
            .as_ref()
            .is_some_and(|observed| observed.uid == uid && observed.spec == spec);

        if !is_same {
            let age = if self.observed.is_some() {
                RecordAge::Observed
            } else {
                RecordAge::Unknown
            };
            self.observed = Some(ObservedLease {
                uid,
                spec,
                since: now,
                age,
            });
        }
    }

    /// Like [`Election::see`], and takes the age of the first record from the API server's clock.
    pub(super) fn observe_dated(&mut self, read: Option<&DatedLease>, now: Instant) {
        self.see(read.map(|read| &read.lease), now);

        if let Some((observed, read)) = self
            .observed
            .as_mut()
            .filter(|observed| observed.age != RecordAge::Observed)
            .zip(read)
        {
            observed.age = match read.expired_at() {
                Some(_) => RecordAge::Expired,
                None if read.is_current() => RecordAge::Current,
                None => RecordAge::Unknown,
            };
        }
    }

    /// Whether the owner that [`LeaseAction::Wait`] waits for is known to have renewed within the Lease's
    /// duration.
    pub(super) fn is_holder_live(&self) -> bool {
        self.observed.as_ref().is_some_and(|observed| {
            matches!(observed.age, RecordAge::Observed | RecordAge::Current)
        })
    }

    /// Decides the next action. `wall` is written to the Lease, but never compared.
    pub fn next(&self, wall: Timestamp, now: Instant) -> LeaseAction {
        let new_spec = |transitions| LeaseSpec {
            holder_identity: Some(self.identity.clone()),
            lease_duration_seconds: Some(self.timing.seconds()),
            acquire_time: Some(MicroTime(wall)),
            renew_time: Some(MicroTime(wall)),
            lease_transitions: Some(transitions),
            ..LeaseSpec::default()
        };

        let Some(observed) = &self.observed else {
            return LeaseAction::Write(new_spec(0));
        };

        let holder = observed.spec.holder_identity.as_deref().unwrap_or_default();
        let transitions = observed.spec.lease_transitions.unwrap_or_default();
        if holder == self.identity {
            let renewed = LeaseSpec {
                lease_transitions: Some(transitions),
                ..new_spec(0)
            };
            return LeaseAction::Write(LeaseSpec {
                acquire_time: observed.spec.acquire_time.clone().or(renewed.acquire_time),
                ..renewed
            });
        }

        let lease_duration = observed
            .spec
            .lease_duration_seconds
            .and_then(|s| u64::try_from(s).ok())
            .map_or(self.timing.duration, Duration::from_secs);
        if !holder.is_empty()
            && observed.age != RecordAge::Expired
            && now.duration_since(observed.since) < lease_duration
        {
            return LeaseAction::Wait;
        }

        LeaseAction::Write(LeaseSpec {
            strategy: observed.spec.strategy.clone(),
            ..new_spec(transitions.saturating_add(1))
        })
    }

    /// The last observed holder of the Lease, if it is another candidate.
    pub fn rival(&self) -> Option<&str> {
        let holder = self.observed.as_ref()?.spec.holder_identity.as_deref()?;
        (!holder.is_empty() && holder != self.identity).then_some(holder)
    }

    /// Records a successful write of the spec from [`Election::next`]. `lease` is the stored result, and
    /// `started_at` is the start time of the attempt.
    pub fn wrote(&mut self, lease: &Lease, started_at: Instant) {
        self.see(Some(lease), started_at);
        self.renewed = Some(started_at);
    }

    /// Whether this process is the leader: it is the last observed holder, and renewed within the deadline.
    ///
    /// The deadline ends its leadership before another candidate may take over.
    pub fn leads(&self, now: Instant) -> bool {
        self.leads_for(now).is_some()
    }

    /// The time left as leader without another renewal; `None` if this process is not the leader.
    pub fn leads_for(&self, now: Instant) -> Option<Duration> {
        let is_holder = self.observed.as_ref().is_some_and(|observed| {
            observed.spec.holder_identity.as_deref() == Some(self.identity.as_str())
        });

        let remaining = self
            .timing
            .deadline
            .checked_sub(now.duration_since(self.renewed.filter(|_| is_holder)?))?;
        (!remaining.is_zero()).then_some(remaining)
    }

    /// The spec that releases the Lease: no holder, a duration of one second, and the same transition count.
    /// `None` if this process is not the holder.
    pub fn release(&self, wall: Timestamp) -> Option<LeaseSpec> {
        let observed = self.observed.as_ref().filter(|observed| {
            observed.spec.holder_identity.as_deref() == Some(self.identity.as_str())
        })?;
        Some(LeaseSpec {
            holder_identity: Some(String::new()),
            lease_duration_seconds: Some(1),
            acquire_time: Some(MicroTime(wall)),
            renew_time: Some(MicroTime(wall)),
            lease_transitions: observed.spec.lease_transitions,
            ..LeaseSpec::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn wall(second: i64) -> Timestamp {
        Timestamp::from_second(1_800_000_000 + second).unwrap()
    }

    fn lease(spec: LeaseSpec) -> Lease {
        let mut lease = Lease {
            spec: Some(spec),
            ..Lease::default()
        };
        lease.metadata.uid = Some("u".into());
        lease
    }

    fn expect_write(next: LeaseAction) -> LeaseSpec {
        match next {
            LeaseAction::Write(spec) => spec,
            LeaseAction::Wait => panic!("expected a write"),
        }
    }

    #[test]
    fn renewal_keeps_acquire_time_and_takeover_increments_transitions() {
        let start = Instant::now();
        let mut a = Election::new("a", Timing::default());
        let first = expect_write(a.next(wall(0), start));
        assert_eq!(
            (first.lease_transitions, first.holder_identity.as_deref()),
            (Some(0), Some("a"))
        );
        a.wrote(&lease(first.clone()), start);
        let renewed = expect_write(a.next(wall(2), start + Duration::from_secs(2)));
        assert_eq!(
            (&renewed.acquire_time, renewed.lease_transitions),
            (&first.acquire_time, Some(0)),
            "a renewal begins no term"
        );
        assert_ne!(renewed.renew_time, first.renew_time);
        let released = a.release(wall(3)).unwrap();
        assert_eq!(
            (
                released.holder_identity.as_deref(),
                released.lease_transitions
            ),
            (Some(""), Some(0))
        );
        let mut b = Election::new("b", Timing::default());
        b.see(Some(&lease(released)), start);
        let next = expect_write(b.next(wall(4), start));
        assert_eq!(
            (next.lease_transitions, next.acquire_time),
            (Some(1), Some(MicroTime(wall(4)))),
            "a released Lease is acquired immediately, as a new transition"
        );
    }

    /// The Lease's timestamps are never compared. It expires once its spec has been unchanged for the lease
    /// duration, by the local clock.
    #[test]
    fn lease_expiry_ignores_the_holders_timestamps() {
        let start = Instant::now();
        let mut b = Election::new("b", Timing::default());
        for renewed in [-1_000_000, 0, 1_000_000] {
            let held = LeaseSpec {
                holder_identity: Some("a".into()),
                lease_duration_seconds: Some(6),
                renew_time: Some(MicroTime(wall(renewed))),
                ..LeaseSpec::default()
            };
            b.see(Some(&lease(held.clone())), start);
            assert_eq!(
                b.next(wall(0), start + Duration::from_millis(5_999)),
                LeaseAction::Wait,
                "{renewed}"
            );
            b.see(Some(&lease(held)), start + Duration::from_secs(5));
            assert_eq!(
                expect_write(b.next(wall(0), start + Duration::from_secs(6))).lease_transitions,
                Some(1),
                "rereading an unchanged Lease does not reset its age"
            );
        }
    }

    #[test]
    fn an_observed_renewal_overrides_the_server_clock() {
        let read = |renewed: i64, server_now: i64| {
            let entry = serde_json::json!({"time": wall(renewed).to_string(),
                "fieldsV1": {"f:spec": {"f:renewTime": {}}}});
            let mut lease = lease(expect_write(
                Election::new("a", Timing::default()).next(wall(renewed), Instant::now()),
            ));
            lease.metadata.managed_fields = Some(vec![serde_json::from_value(entry).unwrap()]);
            DatedLease {
                lease,
                server_now: Some(wall(server_now)),
            }
        };
        let mut b = Election::new("b", Timing::default());
        let now = Instant::now();
        for (renewed, server_now, waits, is_live) in [
            (0, 14, true, true),
            (0, 19, true, false),
            (0, 20, false, false),
            (2, 999, true, true),
        ] {
            b.observe_dated(Some(&read(renewed, server_now)), now);
            assert_eq!(
                (
                    b.next(wall(0), now) == LeaseAction::Wait,
                    b.is_holder_live()
                ),
                (waits, is_live),
                "at {server_now}"
            );
        }
    }

    #[test]
    fn leadership_ends_at_the_renew_deadline_or_on_lease_deletion() {
        let timing = Timing::default();
        let start = Instant::now();
        let mut a = Election::new("a", timing);
        assert!(!a.leads(start));
        a.wrote(&lease(expect_write(a.next(wall(0), start))), start);
        assert!(
            a.leads(start + Duration::from_millis(9_999))
                && !a.leads(start + Duration::from_secs(10))
        );
        a.see(None, start);
        assert!(!a.leads(start), "the Lease was deleted");
    }

    #[test]
    fn invalid_timing_is_rejected() {
        let timing = |duration, deadline, retry| {
            Timing::new(
                Duration::from_millis(duration),
                Duration::from_millis(deadline),
                Duration::from_millis(retry),
            )
        };
        assert_eq!(timing(15_000, 10_000, 2_000), Ok(Timing::default()));
        assert_eq!(
            timing(10_000, 10_000, 2_000),
            Err(TimingError::DeadlineTooLong)
        );
        assert_eq!(timing(15_000, 2_400, 2_000), Err(TimingError::RetryTooSlow));
        assert_eq!(timing(1_500, 1_000, 200), Err(TimingError::NotWholeSeconds));
        assert_eq!(timing(15_000, 10_000, 0), Err(TimingError::NoRetry));
    }

    proptest! {
        /// Interleaves the reads and compare-and-swap writes of two candidates whose clocks advance at the
        /// same rate.
        #[test]
        fn two_candidates_never_lead_at_once(steps in prop::collection::vec((0u8..4, 0u64..7_000), 1..200)) {
            let mut now = Instant::now();
            let mut stored: Option<(u64, LeaseSpec)> = None;
            let mut candidates = ["a", "b"].map(|id| (Election::new(id, Timing::default()), None::<u64>));
            for (turn, (step, delay)) in steps.into_iter().enumerate() {
                now += Duration::from_millis(delay);
                // Each renewal must write a new time, because an unchanged spec counts as not renewed.
                let wall = wall(i64::try_from(turn).unwrap());
                let (candidate, action) = (usize::from(step % 2), step / 2);
                let (election, observed) = &mut candidates[candidate];
                if action == 0 {
                    *observed = stored.as_ref().map(|(version, _)| *version);
                    election.see(stored.as_ref().map(|(_, spec)| lease(spec.clone())).as_ref(), now);
                } else if let LeaseAction::Write(spec) = election.next(wall, now)
                    && *observed == stored.as_ref().map(|(version, _)| *version)
                {
                    let version = stored.as_ref().map_or(1, |(version, _)| version + 1);
                    election.wrote(&lease(spec.clone()), now);
                    (*observed, stored) = (Some(version), Some((version, spec)));
                }
                prop_assert!(!(candidates[0].0.leads(now) && candidates[1].0.leads(now)));
            }
        }
    }
}

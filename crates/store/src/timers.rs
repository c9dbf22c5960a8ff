//! The intervals that tests may shorten.

use std::time::Duration;

/// The default time between two polls of a SQL database.
pub const POLL_PERIOD: Duration = Duration::from_secs(10);

/// How soon the operator notices and reports what happens in a store. The program always uses the
/// defaults. A time on which the refusal of a former owner depends does not belong here.
#[derive(Clone, Copy, Debug)]
pub struct Timers {
    /// The time between two polls of a SQL database.
    pub sql_poll: Duration,
    /// The minimum time between two proofs that only refresh a count of writes, or revisit an
    /// unchanged fault.
    pub refresh: Duration,
    /// The time between two proofs while claims are overdue, could not be read, or are awaited
    /// after a reset.
    pub claims_poll: Duration,
    /// How long a store may fail to answer before that is reported. It is longer than `sql_poll`, so
    /// that a single refused connection is not reported.
    pub outage_tolerance: Duration,
    /// How long a controller's refused pods may run without an elected owner before that is reported.
    /// A long Lease extends it.
    pub lock_out: Duration,
    /// How long a namespace counts as a user of a login after its last poll. It spans several polls.
    pub login_memory: Duration,
}

impl Default for Timers {
    fn default() -> Self {
        Self {
            sql_poll: POLL_PERIOD,
            refresh: Duration::from_mins(1),
            claims_poll: Duration::from_mins(1),
            outage_tolerance: Duration::from_secs(15),
            lock_out: Duration::from_secs(90),
            login_memory: Duration::from_mins(1),
        }
    }
}

//! What a backend reports about its store's replication (docs/development/design.md, Standbys and promotions).
//!
//! A backend adds each [`Replication`] to a [`ReplicationLog`], which compares it with the previous one.
//! `operator::decide::failover` evaluates the resulting [`Reading`].

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use crate::log_position::{LogPosition, Origin};

/// The longest time between the last reading of a primary and the first of its successor. After a longer one, the
/// former primary may have worked unobserved, so its last known position shows nothing.
const MAX_UNOBSERVED: Duration = Duration::from_mins(1);

/// The state of a primary's replication.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Replication {
    /// The identity of the primary. A promotion changes it.
    pub server: String,
    /// Whether a plain restart changes the identity too. The fence of such a store does not rely on its log.
    pub is_renamed_by_restart: bool,
    /// The name that this server had as a standby, if it tells one.
    pub own_name: Option<String>,
    /// The connected servers that could be promoted, in a stable order. Backups, migration tools and change-capture
    /// clients are left out.
    pub standbys: Vec<ConnectedStandby>,
    /// Whether a failover could admit a former owner, because of a standby or of a setting.
    pub is_at_risk: bool,
}

/// A server that replicates from the primary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectedStandby {
    /// Several standbys may have the same name.
    pub name: String,
    /// Whether it could admit a former owner if it were promoted.
    pub is_at_risk: bool,
}

impl Replication {
    /// The names of the standbys.
    pub fn standby_names(&self) -> Vec<&str> {
        self.standbys
            .iter()
            .map(|standby| standby.name.as_str())
            .collect()
    }
}

/// Whether a primary has the commits of the one that this process read before it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Continuity {
    /// There is no evidence either way.
    Unknown,
    /// It has every commit of the named server, which may be itself.
    Continues(String),
    /// Its log ends before a position that was read earlier.
    Behind,
}

/// An entry of a [`ReplicationLog`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reading {
    pub replication: Replication,
    pub continuity: Continuity,
}

/// The state and position of a primary, and the period in which they were read.
#[derive(Clone, Debug)]
struct Sample {
    replication: Replication,
    position: Option<LogPosition>,
    began: Instant,
    ended: Instant,
}

impl Sample {
    /// `None` if either position is unknown.
    fn has_reached(&self, earlier: &Self) -> Option<bool> {
        Some(
            self.position
                .as_ref()?
                .has_reached(earlier.position.as_ref()?),
        )
    }

    /// Whether the server calls itself by a name that neither the earlier primary nor any of its standbys had. Positions
    /// miss the commits since the last poll, so this reveals a cascading standby that lags by less than that.
    fn is_stranger_to(&self, earlier: &Self) -> bool {
        let (own, earlier) = (&self.replication.own_name, &earlier.replication);
        own.as_deref().is_some_and(|name| {
            *own != earlier.own_name && !earlier.standby_names().contains(&name)
        })
    }

    /// Whether this server can have the commits that followed the earlier reading. Only a restart or synchronous replication
    /// accounts for them.
    fn may_have_later_commits(&self, earlier: &Self) -> bool {
        let has_source = match self.position.as_ref().map(|position| position.origin) {
            Some(Origin::Restart) => true,
            Some(Origin::Replication) => !earlier.replication.standbys.is_empty(),
            Some(Origin::Archive) | None => false,
        };

        has_source && !earlier.replication.is_at_risk && !self.is_stranger_to(earlier)
    }

    fn continuity(&self, earlier: &Self) -> Continuity {
        let continues = Continuity::Continues(earlier.replication.server.clone());
        if self.replication.server == earlier.replication.server {
            // Of two simultaneous readings, either may be the older one.
            let is_behind = earlier.ended <= self.began && self.has_reached(earlier) == Some(false);
            return if is_behind {
                Continuity::Behind
            } else {
                continues
            };
        }

        if self.began.saturating_duration_since(earlier.ended) > MAX_UNOBSERVED {
            return Continuity::Unknown;
        }

        match self.has_reached(earlier) {
            Some(false) => Continuity::Behind,
            Some(true) if self.may_have_later_commits(earlier) => continues,
            _ => Continuity::Unknown,
        }
    }
}

/// The latest readings of a store, from polls and proofs alike. A standby that only one poll has seen is
/// therefore not lost while the proof waits in a queue.
#[derive(Debug, Default)]
pub struct ReplicationLog(Mutex<LogState>);

#[derive(Debug, Default)]
struct LogState {
    readings: VecDeque<(Instant, Reading)>,
    /// The sample with which the next one is compared.
    last: Option<Sample>,
    setbacks: u64,
}

impl ReplicationLog {
    /// The operator reads the log after each change, so few entries are ever unread.
    const CAPACITY: usize = 32;

    /// Adds a reading whose first query was sent at `began`. It replaces the last one if that is equal.
    pub fn record(&self, began: Instant, replication: Replication, position: Option<LogPosition>) {
        let mut state = self.0.lock();
        let ended = Instant::now();
        state.add(Sample {
            replication,
            position,
            began,
            ended,
        });
    }

    /// The readings after `since`, oldest first.
    pub fn after(&self, since: Instant) -> Vec<(Instant, Reading)> {
        let state = self.0.lock();
        state
            .readings
            .iter()
            .filter(|(at, _)| *at > since)
            .cloned()
            .collect()
    }

    /// How often the log was found to be [behind](Continuity::Behind). Polls compare this number, because a restore
    /// may change nothing else that they read.
    pub fn setbacks(&self) -> u64 {
        self.0.lock().setbacks
    }
}

impl LogState {
    fn add(&mut self, mut sample: Sample) {
        let earlier = self.last.take();
        let continuity = earlier
            .as_ref()
            .map_or(Continuity::Unknown, |earlier| sample.continuity(earlier));
        self.setbacks += u64::from(continuity == Continuity::Behind);

        if let Some(earlier) = earlier
            && matches!(continuity, Continuity::Continues(_))
            && sample.has_reached(&earlier) == Some(false)
        {
            // The simultaneous reading had the later position.
            sample.position = earlier.position;
        }

        let reading = Reading {
            replication: sample.replication.clone(),
            continuity,
        };

        if self
            .readings
            .back()
            .is_some_and(|(_, last)| *last == reading)
        {
            self.readings.pop_back();
        } else if self.readings.len() == ReplicationLog::CAPACITY {
            self.readings.pop_front();
        }

        self.readings.push_back((sample.ended, reading));
        self.last = Some(sample);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log_position::LogRanges;

    /// Timeline `server` at position 100, read at `second`. It left the previous timeline at `fork`.
    fn sample(start: Instant, second: u64, server: u8, fork: u64) -> Sample {
        let own = (server.to_string(), 0..=100);
        let at = start + Duration::from_secs(second);
        Sample {
            replication: Replication {
                server: server.to_string(),
                own_name: Some("shop".into()),
                standbys: vec![ConnectedStandby {
                    name: "near".into(),
                    is_at_risk: false,
                }],
                ..Replication::default()
            },
            position: Some(LogPosition {
                committed: LogRanges::from_iter([own.clone()]),
                history: LogRanges::from_iter([own, ((server - 1).to_string(), 0..=fork)]),
                origin: Origin::Replication,
            }),
            began: at,
            ended: at + Duration::from_secs(1),
        }
    }

    #[test]
    fn a_successor_continues_only_if_it_has_reached_the_last_position_of_a_safe_primary() {
        let start = Instant::now();
        let former = sample(start, 0, 1, 0);
        let named = |name: &str| {
            let mut successor = sample(start, 10, 2, 100);
            successor.replication.own_name = Some(name.into());
            successor
        };
        let unreadable = Sample {
            position: None,
            ..named("near")
        };
        for (case, successor, expected) in [
            (
                "synchronous standby",
                named("near"),
                Continuity::Continues("1".into()),
            ),
            (
                "one name for all members",
                named("shop"),
                Continuity::Continues("1".into()),
            ),
            (
                "lagging standby or restore",
                sample(start, 10, 2, 99),
                Continuity::Behind,
            ),
            (
                "two promotions",
                sample(start, 10, 3, 100),
                Continuity::Behind,
            ),
            ("cascading standby", named("far"), Continuity::Unknown),
            (
                "long silence",
                sample(start, 70, 2, 100),
                Continuity::Unknown,
            ),
            ("no position", unreadable, Continuity::Unknown),
        ] {
            assert_eq!(successor.continuity(&former), expected, "{case}");
        }

        let mut asynchronous = former;
        asynchronous.replication.is_at_risk = true;
        assert_eq!(named("near").continuity(&asynchronous), Continuity::Unknown);
    }

    #[test]
    fn a_copy_passes_neither_for_a_standby_nor_for_a_restart() {
        let start = Instant::now();
        for (origin, has_standby, continues) in [
            (Origin::Restart, false, true),
            (Origin::Replication, true, true),
            (Origin::Replication, false, false),
            (Origin::Archive, true, false),
        ] {
            let (mut former, mut successor) = (sample(start, 0, 1, 0), sample(start, 10, 2, 100));
            former.replication.standbys.retain(|_| has_standby);
            successor.position.as_mut().unwrap().origin = origin;

            let is_unknown = successor.continuity(&former) == Continuity::Unknown;
            assert_eq!(!is_unknown, continues, "{origin:?}, {has_standby}");
        }
    }

    #[test]
    fn one_server_is_behind_only_after_a_reading_that_had_ended() {
        let start = Instant::now();
        let shorter = |second| {
            let ranges = LogRanges::from_iter([("1".to_owned(), 0..=50)]);
            let position = Some(LogPosition {
                committed: ranges.clone(),
                history: ranges,
                origin: Origin::Restart,
            });
            Sample {
                position,
                ..sample(start, second, 1, 0)
            }
        };
        let mut log = LogState::default();
        log.add(sample(start, 0, 1, 0));

        log.add(shorter(0));
        assert_eq!(log.setbacks, 0);

        log.add(shorter(10));
        log.add(shorter(20));
        assert_eq!(log.setbacks, 1);
    }
}

//! Positions in a database's replication log. Pure.

use std::{collections::BTreeMap, ops::RangeInclusive};

/// Parts of a log, by stream. A stream is a timeline in PostgreSQL, and the source of a GTID in MySQL and MariaDB.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogRanges(BTreeMap<String, Vec<RangeInclusive<u64>>>);

impl LogRanges {
    /// Whether each range of `other` lies within one of these.
    fn contains(&self, other: &Self) -> bool {
        other.0.iter().all(|(stream, ranges)| {
            let own = self.0.get(stream).map_or(&[][..], Vec::as_slice);
            ranges.iter().all(|range| {
                own.iter()
                    .any(|own| own.start() <= range.start() && range.end() <= own.end())
            })
        })
    }
}

impl FromIterator<(String, RangeInclusive<u64>)> for LogRanges {
    fn from_iter<T: IntoIterator<Item = (String, RangeInclusive<u64>)>>(ranges: T) -> Self {
        let mut streams = BTreeMap::<_, Vec<_>>::new();
        for (stream, range) in ranges {
            streams.entry(stream).or_default().push(range);
        }
        Self(streams)
    }
}

/// How a server that has a new identity may have come by its predecessor's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// It may be the same server after a restart.
    Restart,
    /// It may have replicated from another server.
    Replication,
    /// It has replayed an archive.
    Archive,
}

/// How far a primary has written its log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogPosition {
    /// What a successor must have, or it has lost commits.
    pub committed: LogRanges,
    /// What this server is known to have, including the commits of its predecessor.
    pub history: LogRanges,
    pub origin: Origin,
}

impl LogPosition {
    /// Whether this server has everything that was committed at the `earlier` position.
    pub fn has_reached(&self, earlier: &Self) -> bool {
        self.history.contains(&earlier.committed)
    }
}

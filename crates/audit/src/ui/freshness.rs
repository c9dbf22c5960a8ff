//! Decides whether the cached data is current. Only a recent answer of the API server counts, because a
//! connection can fail without an error. Times are wall-clock times, which pass while a laptop sleeps.

use std::collections::BTreeMap;

use fencedlock_core::util::text::truncate_to_seconds;
use k8s_openapi::jiff::Timestamp;

use crate::page::remaining_validity;

/// A part of the cache that verdicts depend on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    Locks,
    Boundaries,
    /// The operators' heartbeats and the admission guards.
    Installation,
}

/// Why a source is not being updated.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Failure {
    /// The API server refuses the user, who has to act on this message.
    Refused(String),
    /// The connection or the server has failed, with this error.
    Unavailable(String),
    /// Nothing has confirmed the data in time.
    Unconfirmed,
}

/// The evidence that the cache is current.
#[derive(Clone, Debug)]
pub(super) struct Freshness {
    confirmed_at: BTreeMap<Source, Timestamp>,
    failures: BTreeMap<Source, Failure>,
}

impl Freshness {
    /// The state after all sources were read.
    pub(super) fn new(read_at: Timestamp) -> Self {
        let sources = [Source::Locks, Source::Boundaries, Source::Installation];
        Self {
            confirmed_at: sources.map(|source| (source, read_at)).into(),
            failures: BTreeMap::new(),
        }
    }

    /// Records a complete read. Returns whether it ends a failure.
    pub(super) fn record_read(&mut self, source: Source, at: Timestamp) -> bool {
        self.confirmed_at.insert(source, at);
        self.failures.remove(&source).is_some()
    }

    /// Records that the API server resumed a watch. After a gap that proves nothing, because it may yet answer
    /// that the missed changes are gone.
    pub(super) fn record_resumed_watch(&mut self, source: Source, now: Timestamp) {
        if self.is_current(source, now) {
            self.confirmed_at.insert(source, now);
        }
    }

    /// Records a failed watch. The outage may have spoiled the last reading of the installation too.
    pub(super) fn record_failure(&mut self, source: Source, failure: Failure) {
        self.failures.insert(source, failure);
        self.failures
            .insert(Source::Installation, Failure::Unconfirmed);
    }

    pub(super) fn is_current(&self, source: Source, now: Timestamp) -> bool {
        let is_recent = |at: &Timestamp| !remaining_validity(*at, now).is_zero();
        !self.failures.contains_key(&source)
            && self.confirmed_at.get(&source).is_some_and(is_recent)
    }

    pub(super) fn are_watches_current(&self, now: Timestamp) -> bool {
        self.is_current(Source::Locks, now) && self.is_current(Source::Boundaries, now)
    }

    /// The last time at which every source was current.
    pub(super) fn confirmed_at(&self) -> Option<Timestamp> {
        self.confirmed_at.values().copied().min()
    }

    /// The one notice about outdated data. `None` while every source is current.
    pub(super) fn notice(&self, now: Timestamp) -> Option<String> {
        if self.are_watches_current(now) && self.is_current(Source::Installation, now) {
            return None;
        }

        let cause = match self.failures.values().min() {
            Some(Failure::Refused(message)) => {
                format!("The API server refuses a request: {message}")
            }
            _ => "The page keeps trying to reach the API server".to_owned(),
        };
        let since = truncate_to_seconds(self.confirmed_at()?);
        Some(format!(
            "The cluster may have changed since {since}. {cause}."
        ))
    }

    /// The technical cause of an outage, which the notice leaves out.
    pub(super) fn last_error(&self) -> Option<&str> {
        self.failures.values().find_map(|failure| match failure {
            Failure::Unavailable(error) => Some(error.as_str()),
            Failure::Refused(_) | Failure::Unconfirmed => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    #[test]
    fn data_is_outdated_after_a_silence_and_when_the_clock_jumps_back() {
        let freshness = Freshness::new(at(1000));
        for (now, is_current) in [(1000, true), (1029, true), (1030, false), (900, false)] {
            assert_eq!(freshness.notice(at(now)).is_none(), is_current, "{now}");
        }
    }

    #[test]
    fn a_resumed_watch_keeps_data_current_but_only_a_list_ends_a_gap() {
        let mut freshness = Freshness::new(at(0));
        freshness.record_resumed_watch(Source::Locks, at(20));
        assert!(freshness.is_current(Source::Locks, at(40)));

        freshness.record_resumed_watch(Source::Locks, at(3600));
        assert!(!freshness.is_current(Source::Locks, at(3600)));

        freshness.record_read(Source::Locks, at(3601));
        assert!(freshness.is_current(Source::Locks, at(3601)));
    }

    #[test]
    fn an_outage_ends_when_the_failed_source_and_the_installation_were_read() {
        let mut freshness = Freshness::new(at(0));
        freshness.record_failure(Source::Locks, Failure::Unavailable("reset".into()));
        freshness.record_failure(Source::Boundaries, Failure::Refused("log in".into()));
        let notice = freshness.notice(at(1)).unwrap();
        assert!(
            notice.contains("log in") && !notice.contains("reset"),
            "{notice}"
        );

        for source in [Source::Locks, Source::Boundaries, Source::Installation] {
            assert!(freshness.notice(at(2)).is_some());
            assert!(freshness.record_read(source, at(2)));
        }
        assert_eq!(
            (freshness.notice(at(2)), freshness.last_error()),
            (None, None)
        );
    }
}

//! Decides from the results of a store's polls whether it is reachable. Pure: the caller passes the time.

use std::{
    fmt::Display,
    time::{Duration, Instant},
};

/// The recent poll results of one boundary.
#[derive(Debug)]
pub(crate) struct Reachability {
    /// The time of the last answer, or of the start of polling.
    answered_at: Instant,
    has_answered: bool,
    /// The first error of the present outage.
    outage: Option<String>,
    /// How long the store may fail to answer before that is reported.
    tolerance: Duration,
}

impl Reachability {
    pub(crate) const fn new(tolerance: Duration, now: Instant) -> Self {
        Self {
            answered_at: now,
            has_answered: false,
            outage: None,
            tolerance,
        }
    }

    /// Whether the store answers, or the first error of its outage. `None` until that is known.
    pub(crate) fn state(&self) -> Option<Result<(), String>> {
        let answers = self.has_answered.then_some(Ok(()));
        self.outage.clone().map(Err).or(answers)
    }

    /// Whether the store is known not to answer.
    pub(crate) const fn is_down(&self) -> bool {
        self.outage.is_some()
    }

    /// Records the result of a poll, and returns whether the state has changed.
    pub(crate) fn record(&mut self, result: Result<(), impl Display>, now: Instant) -> bool {
        let before = self.state();
        match result {
            Ok(()) => (self.answered_at, self.has_answered, self.outage) = (now, true, None),
            Err(error) if now.duration_since(self.answered_at) >= self.tolerance => {
                self.outage.get_or_insert_with(|| error.to_string());
            }
            Err(_) => {}
        }

        self.state() != before
    }
}

#[cfg(test)]
mod tests {
    use fencedlock_store::Timers;

    use super::*;

    #[test]
    fn an_outage_is_reported_once_and_a_single_failure_is_not() {
        let start = Instant::now();
        let mut reachability = Reachability::new(Timers::default().outage_tolerance, start);
        let (up, down) = (Some(Ok(())), Some(Err("refused".to_owned())));
        for (second, error, has_changed, state) in [
            (0, Some("refused"), false, None),
            (10, None, true, up.clone()),
            (20, Some("refused"), false, up.clone()),
            (30, None, false, up.clone()),
            (40, Some("refused"), false, up.clone()),
            (50, Some("refused"), true, down.clone()),
            (68, Some("timeout"), false, down),
            (70, None, true, up),
        ] {
            let result = error.map_or(Ok(()), |error: &str| Err(error.to_owned()));
            assert_eq!(
                reachability.record(result, start + Duration::from_secs(second)),
                has_changed,
                "{second}"
            );
            assert_eq!(reachability.state(), state, "at {second} s");
        }
    }
}

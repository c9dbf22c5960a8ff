//! Collects the probe results of one proof attempt.

use std::time::Duration;

use super::probe::{Outcome, Probe, ProbeFailure};

/// Maximum length of a probe's message in a drill's status, in bytes.
pub(super) const MAX_MESSAGE_BYTES: usize = 96;

/// The probe results of one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProbeResults {
    /// Up to two entries per probe: a wrongly accepted write, and the worst other outcome.
    outcomes: Vec<(Probe, Outcome)>,
    refusals: Vec<Refusal>,
    activation: Duration,
}

/// A summary of the writes that a receiver correctly refused during one probe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The probe that made the writes.
    pub probe: Probe,
    /// The message of the first refusal.
    pub words: String,
    /// The number of refused writes.
    pub count: u32,
    /// The duration of the slowest write. For a race, it includes the activation.
    pub took: Duration,
}

impl ProbeResults {
    /// Records an outcome, keeping the worst one for each probe. A wrongly accepted write is kept separately,
    /// so that a refusal of the owner cannot hide it.
    pub fn add(&mut self, probe: Probe, outcome: Outcome) {
        let key = (probe, outcome.is_wrongly_accepted());
        match self
            .outcomes
            .iter_mut()
            .find(|(probe, existing)| (*probe, existing.is_wrongly_accepted()) == key)
        {
            Some((_, existing)) if *existing < outcome => *existing = outcome,
            Some(_) => {}
            None => self.outcomes.push((probe, outcome)),
        }
    }

    /// Records refused writes.
    pub fn refused(&mut self, refusal: Refusal) {
        match self
            .refusals
            .iter_mut()
            .find(|existing| existing.probe == refusal.probe)
        {
            Some(existing) => {
                existing.count = existing.count.saturating_add(refusal.count);
                existing.took = existing.took.max(refusal.took);
            }
            None => self.refusals.push(refusal),
        }
    }

    /// Records the duration of a canary activation, keeping the longest.
    pub fn activated(&mut self, took: Duration) {
        self.activation = self.activation.max(took);
    }

    /// Merges other results into these.
    pub fn extend(&mut self, others: Self) {
        for (probe, outcome) in others.outcomes {
            self.add(probe, outcome);
        }

        for refusal in others.refusals {
            self.refused(refusal);
        }

        self.activated(others.activation);
    }

    /// Prefixes each failure message with the label that `name` returns, if any.
    pub fn name_failures(&mut self, name: impl Fn(Probe, ProbeFailure) -> Option<&'static str>) {
        for (probe, outcome) in &mut self.outcomes {
            if let Outcome::Failed(failure, reason) = outcome
                && let Some(name) = name(*probe, *failure)
            {
                *reason = format!("{name}: {reason}");
            }
        }
    }

    /// The worst outcome of a probe, if one was recorded. A refusal of the owner ranks highest, because no
    /// limit can cover it.
    pub fn of(&self, probe: Probe) -> Option<&Outcome> {
        self.recorded(probe).max()
    }

    /// The outcome of a write that the probe expected to be refused, if one was accepted.
    pub(super) fn wrongly_accepted(&self, probe: Probe) -> Option<&Outcome> {
        self.recorded(probe)
            .find(|outcome| outcome.is_wrongly_accepted())
    }

    fn recorded(&self, probe: Probe) -> impl Iterator<Item = &Outcome> {
        self.outcomes
            .iter()
            .filter(move |(existing, _)| *existing == probe)
            .map(|(_, outcome)| outcome)
    }

    /// The refusals recorded for a probe.
    pub fn refusal(&self, probe: Probe) -> Option<&Refusal> {
        self.refusals.iter().find(|refusal| refusal.probe == probe)
    }

    /// The longest time that an activation of the canary took; zero when there was none.
    pub const fn activation(&self) -> Duration {
        self.activation
    }

    /// Frees the refusals, which take most of the memory and are needed only for a drill.
    pub fn forget_refusals(&mut self) {
        self.refusals = Vec::new();
    }

    /// Whether every probe that applies has passed.
    pub fn are_passed(&self) -> bool {
        self.outcomes
            .iter()
            .all(|(_, outcome)| matches!(outcome, Outcome::Passed | Outcome::NotApplicable(_)))
    }
}

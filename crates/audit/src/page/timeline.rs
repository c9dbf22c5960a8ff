//! Computes the layout of a lock's timeline: the positions of terms, fence activations and refused writes on
//! one time axis. Unobserved periods remain gaps. Performs no I/O.
//!
//! Start with [`Timeline::new`].

use fencedlock_core::api::{Fence, OwnerTerm};
use k8s_openapi::jiff::Timestamp;

use super::refusals::Refusal;
use crate::assess::details::{EvaluatedBoundary, Ownership};

/// A position on the axis, as a percentage of its width.
pub(crate) type Position = f64;

/// An interval on the axis.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Span {
    pub(super) from: Position,
    pub(super) to: Position,
}

/// The layout of a lock's terms, oldest first.
#[derive(Debug)]
pub(crate) struct Timeline<'a> {
    pub(super) lanes: Vec<Lane<'a>>,
    /// The positions of the refusals that the boundaries still report.
    pub(super) refusals: Vec<Position>,
    /// The start of the axis, which ends at `to`.
    pub from: Timestamp,
    pub(super) to: Timestamp,
}

/// One term of ownership.
#[derive(Debug)]
pub(super) struct Lane<'a> {
    pub(super) term: &'a OwnerTerm,
    /// The end of the term, or now for the current term. `None` if the end was not observed.
    pub(super) until: Option<Timestamp>,
    pub(super) is_current: bool,
    /// The interval in which the owner waited for its grant to become active.
    pub(super) waited: Option<Span>,
    /// The interval in which the grant was active.
    pub(super) worked: Option<Span>,
    /// The positions at which boundaries began to admit the owner.
    pub(super) admitted: Vec<Position>,
    /// The writes refused during the term, if any were counted.
    pub(super) refused: Option<RefusalsInTerm>,
}

/// Writes from any client that were refused during a term. Refusals late in a term may be counted in the
/// following one.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct RefusalsInTerm {
    pub count: u64,
    /// The interval in which the writes were refused.
    pub(super) within: Span,
    /// The position of the last reported refusal, or `None` if only the count was retained.
    pub last: Option<Position>,
}

/// A time axis that scales the intervals between events logarithmically, so that three seconds remain visible
/// beside three days.
#[derive(Debug)]
struct Axis(Vec<(Timestamp, Position)>);

impl Axis {
    fn new(mut times: Vec<Timestamp>) -> Self {
        times.sort_unstable();
        times.dedup();

        let mut at = 0.0;
        let mut positions = Vec::with_capacity(times.len());
        let mut previous = None;
        for time in times {
            at += previous.map_or(0.0, |previous| {
                1.0 + time.duration_since(previous).as_secs_f64().ln_1p()
            });
            positions.push((time, at));
            previous = Some(time);
        }

        // Avoid dividing by zero: a single timestamp is placed at the start.
        let total = if at > 0.0 { at } else { 1.0 };
        Self(
            positions
                .into_iter()
                .map(|(time, position)| (time, position * 100.0 / total))
                .collect(),
        )
    }

    /// Returns the position of one of the timestamps that the axis was built from.
    fn at(&self, time: Timestamp) -> Position {
        self.0
            .iter()
            .find(|(other, _)| *other >= time)
            .map_or(100.0, |(_, position)| *position)
    }

    /// Returns the interval between two times, or `None` if it is empty or the clock went backwards.
    fn span(&self, from: Timestamp, to: Timestamp) -> Option<Span> {
        (from < to).then(|| Span {
            from: self.at(from),
            to: self.at(to),
        })
    }
}

/// The recorded events that a timeline shows.
struct Events<'a, 'b> {
    /// The terms, oldest first.
    terms: Vec<&'a OwnerTerm>,
    /// The term that has not ended, if the lock has an owner.
    current: Option<&'a OwnerTerm>,
    boundaries: &'b [EvaluatedBoundary],
    refusals: &'b [Refusal],
    /// The start of the earliest term.
    from: Timestamp,
    now: Timestamp,
}

impl<'a> Events<'a, '_> {
    fn is_current(&self, term: &OwnerTerm) -> bool {
        self.current
            .is_some_and(|current| current.epoch == term.epoch)
    }

    /// The end of a term, or now for the current term. `None` if the end was not observed.
    fn until(&self, term: &OwnerTerm) -> Option<Timestamp> {
        term.ended
            .as_ref()
            .map(|ended| ended.0)
            .or_else(|| self.is_current(term).then_some(self.now))
    }

    /// The fences that the boundaries report.
    fn fences(&self) -> impl Iterator<Item = &Fence> {
        self.boundaries
            .iter()
            .filter_map(|boundary| boundary.seen.as_ref()?.fence.as_ref())
    }

    /// The times of the refusals whose epoch has a recorded term.
    fn refusal_times(&self) -> impl Iterator<Item = Timestamp> {
        self.refusals
            .iter()
            .filter(|refused| self.terms.iter().any(|term| term.epoch == refused.epoch))
            .map(|refused| refused.at)
    }

    /// Builds the axis from the times of all events.
    fn axis(&self) -> Axis {
        let term_times = self
            .terms
            .iter()
            .flat_map(|term| {
                [
                    Some(term.began.0),
                    term.active.as_ref().map(|active| active.0),
                    self.until(term),
                ]
            })
            .flatten();
        let fence_times = self
            .fences()
            .filter(|fence| self.terms.iter().any(|term| term.epoch == fence.epoch))
            .filter_map(|fence| Some(fence.activated_at.as_ref()?.0));

        // Omit events that precede the first recorded term.
        let times = term_times.chain(fence_times).chain(self.refusal_times());
        Axis::new(times.filter(|time| *time >= self.from).collect())
    }

    /// Lays out the term at `index`.
    fn lane(&self, index: usize, axis: &Axis) -> Lane<'a> {
        let term = self.terms[index];
        let began = term.began.0;
        let until = self.until(term);
        let active = term.active.as_ref().map(|active| active.0);
        let admitted = self
            .fences()
            .filter(|fence| fence.epoch == term.epoch)
            .filter_map(|fence| fence.activated_at.as_ref());

        Lane {
            term,
            until,
            is_current: self.is_current(term),
            waited: active.or(until).and_then(|to| axis.span(began, to)),
            worked: active.zip(until).and_then(|(from, to)| axis.span(from, to)),
            admitted: admitted
                .filter(|at| at.0 >= self.from)
                .map(|at| axis.at(at.0))
                .collect(),
            refused: self.refused_during(index, axis),
        }
    }

    /// The writes that were refused during the term at `index`.
    fn refused_during(&self, index: usize, axis: &Axis) -> Option<RefusalsInTerm> {
        let term = self.terms[index];
        let reported = || {
            self.refusals
                .iter()
                .filter(|refused| refused.epoch == term.epoch)
        };
        // When a term ends, the operator stores its count with the term before it.
        let stored = index
            .checked_sub(1)
            .and_then(|before| self.terms[before].refused);
        let count = reported()
            .map(|refused| refused.count)
            .fold(0, u64::saturating_add)
            .max(stored.unwrap_or(0));

        let next_began = self.terms.get(index + 1).map(|next| next.began.0);
        (count > 0).then(|| RefusalsInTerm {
            count,
            within: Span {
                from: axis.at(term.began.0),
                to: self
                    .until(term)
                    .or(next_began)
                    .map_or(100.0, |until| axis.at(until)),
            },
            last: reported()
                .map(|refused| axis.at(refused.at))
                .max_by(f64::total_cmp),
        })
    }
}

impl<'a> Timeline<'a> {
    /// Lays out a lock's ownership history. Returns `None` if no term is recorded.
    pub(super) fn new(
        ownership: &'a Ownership,
        boundaries: &[EvaluatedBoundary],
        refusals: &[Refusal],
        now: Timestamp,
    ) -> Option<Self> {
        let terms: Vec<_> = ownership.terms.iter().rev().collect();
        let from = terms.iter().map(|term| term.began.0).min()?;
        let current = ownership
            .owner
            .as_ref()
            .and_then(|_| terms.last())
            .filter(|last| last.ended.is_none())
            .copied();
        let events = Events {
            terms,
            current,
            boundaries,
            refusals,
            from,
            now,
        };

        let axis = events.axis();
        let lanes = (0..events.terms.len())
            .map(|index| events.lane(index, &axis))
            .collect();
        let to = axis.0.last().map_or(from, |(last, _)| *last);
        let refusals = events
            .refusal_times()
            .filter(|at| *at >= from)
            .map(|at| axis.at(at))
            .collect();

        Some(Self {
            lanes,
            refusals,
            from,
            to,
        })
    }
}

#[cfg(test)]
mod tests;

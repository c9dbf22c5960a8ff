//! Decides which of the objects that are due is reconciled next (docs/development/design.md, Sharing the operator). Pure: the
//! caller passes the time.

use std::{
    collections::{HashMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use tokio::time::Instant;

use super::objects::key::ObjectKey;

/// The time between two starts in a namespace's lane while that lane is slowed down.
const PACE: Duration = Duration::from_millis(50);
/// The time after a step of a takeover during which its next step is expected.
const TAKEOVER_STEP: Duration = Duration::from_millis(500);
/// The time after the start of a takeover during which the backlogs of other namespaces wait. Most takeovers end within it.
const PAUSE: Duration = Duration::from_millis(150);
/// The least time between the starts of two pauses, so that constant takeovers leave the backlogs most of the time.
const PAUSE_INTERVAL: Duration = Duration::from_millis(750);

/// Why an object is reconciled, the most urgent reason first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    /// An owner waits for its grant, or a former owner is not refused yet.
    Takeover,
    /// An event or a deadline.
    Change,
    /// Like `Change`, for an object that already reports a failure of its store.
    Retry,
}

/// The takeovers to which other work yields.
#[derive(Clone, Debug, Default)]
pub(super) struct RecentTakeovers {
    /// The last two namespaces with a step of a takeover, the latest first.
    steps: [Option<(Box<str>, Instant)>; 2],
    paused_at: Option<Instant>,
}

impl RecentTakeovers {
    pub(super) fn record(&mut self, namespace: &str, now: Instant) {
        if self.steps[0]
            .as_ref()
            .is_some_and(|(latest, _)| **latest != *namespace)
        {
            self.steps.swap(0, 1);
        }
        self.steps[0] = Some((namespace.into(), now));

        if self.paused_at.is_none_or(|at| at + PAUSE_INTERVAL <= now) {
            self.paused_at = Some(now);
        }
    }

    /// Whether a takeover in another namespace has had a step so recently that its next one is expected.
    fn is_any_outside(&self, namespace: &str, now: Instant) -> bool {
        self.steps
            .iter()
            .flatten()
            .any(|(other, at)| **other != *namespace && now < *at + TAKEOVER_STEP)
    }
}

/// The work of one namespace. The arrays are indexed by [`Lane`].
#[derive(Debug, Default)]
struct Tenant {
    /// An entry is skipped if its object has left this lane since.
    waiting: [VecDeque<ObjectKey>; 3],
    last_start: [Option<Instant>; 3],
    running: usize,
}

impl Tenant {
    /// The time before which this namespace may start nothing in `lane`. `None` if it need not wait.
    fn paced_until(
        &self,
        namespace: &str,
        lane: Lane,
        takeovers: &RecentTakeovers,
        now: Instant,
    ) -> Option<Instant> {
        let must_yield = lane != Lane::Takeover && takeovers.is_any_outside(namespace, now);
        let is_slowed = lane == Lane::Retry || must_yield && self.running > 0;
        let pause_end = takeovers
            .paused_at
            .filter(|_| must_yield)
            .map(|at| at + PAUSE);

        // A namespace that was idle has no last start, so a single event never waits.
        self.last_start[lane as usize]
            .and_then(|at| pause_end.max(is_slowed.then(|| at + PACE)))
            .filter(|at| *at > now)
    }
}

/// The objects that are due, and the number of running reconciles. Each of those takes one "place" of the
/// concurrency limit.
#[derive(Debug, Default)]
pub(super) struct Turns {
    lanes: HashMap<ObjectKey, Lane>,
    tenants: HashMap<Arc<str>, Tenant>,
    /// For each lane, the namespaces that wait in it, in the order of their turns.
    order: [VecDeque<Arc<str>>; 3],
    running: usize,
    /// Counts the starts, to give the less urgent lanes regular turns.
    starts: u8,
    /// Since when takeovers have been waiting without a break.
    backlog_since: Option<Instant>,
}

impl Turns {
    pub(super) fn contains(&self, key: &ObjectKey) -> bool {
        self.lanes.contains_key(key)
    }

    pub(super) const fn backlog_since(&self) -> Option<Instant> {
        self.backlog_since
    }

    /// Adds an object, unless it already waits in this lane or a more urgent one. With `is_first`, it goes ahead of
    /// the others of its namespace.
    pub(super) fn push(&mut self, key: &ObjectKey, lane: Lane, is_first: bool, now: Instant) {
        if !is_first && self.lanes.get(key).is_some_and(|current| *current <= lane) {
            return;
        }

        self.lanes.insert(key.clone(), lane);
        if lane == Lane::Takeover {
            self.backlog_since.get_or_insert(now);
        }

        let waiting = &mut self.tenant(key.namespace()).waiting[lane as usize];
        if is_first {
            waiting.push_front(key.clone());
        } else {
            waiting.push_back(key.clone());
        }

        if waiting.len() == 1 {
            self.order[lane as usize].push_back(key.namespace().into());
        }
    }

    /// Takes the next object that may start, and gives it one of `places`. Otherwise the error holds the time at
    /// which one may start, unless that depends on the end of a reconcile.
    pub(super) fn pop(
        &mut self,
        places: usize,
        takeovers: &RecentTakeovers,
        now: Instant,
    ) -> Result<(ObjectKey, Lane), Option<Instant>> {
        if self.running >= places {
            return Err(None);
        }

        // Constant takeovers must not keep a status from withdrawing a verdict, so the other lanes get some turns.
        let lanes = match self.starts % 8 {
            3 => [Lane::Change, Lane::Takeover, Lane::Retry],
            7 => [Lane::Retry, Lane::Change, Lane::Takeover],
            _ => [Lane::Takeover, Lane::Change, Lane::Retry],
        };

        let mut next = None;
        for lane in lanes {
            // No single namespace may take these places.
            let reserved =
                if lane == Lane::Takeover || lanes[0] != Lane::Takeover && self.has_takeovers() {
                    places / 4
                } else {
                    places / 2
                };

            match self.pop_from(lane, places - reserved, takeovers, now) {
                Ok(key) => {
                    self.starts = self.starts.wrapping_add(1);
                    return Ok((key, lane));
                }
                Err(at) => next = [next, at].into_iter().flatten().min(),
            }
        }

        Err(next)
    }

    const fn has_takeovers(&self) -> bool {
        self.backlog_since.is_some()
    }

    /// Like [`Self::pop`], for one lane. A namespace that has `share` places gets no further one.
    fn pop_from(
        &mut self,
        lane: Lane,
        share: usize,
        takeovers: &RecentTakeovers,
        now: Instant,
    ) -> Result<ObjectKey, Option<Instant>> {
        let index = lane as usize;
        let mut next = None;
        let mut found = None;

        for _ in 0..self.order[index].len() {
            let Some(namespace) = self.order[index].pop_front() else {
                break;
            };
            let Some(tenant) = self.tenants.get_mut(&namespace) else {
                continue;
            };

            let paced_until = tenant.paced_until(&namespace, lane, takeovers, now);
            next = [next, paced_until].into_iter().flatten().min();

            if paced_until.is_none() && tenant.running < share {
                found = std::iter::from_fn(|| tenant.waiting[index].pop_front())
                    .find(|key| self.lanes.get(key) == Some(&lane));
            }
            if found.is_some() {
                tenant.last_start[index] = Some(now);
                tenant.running += 1;
            }

            if tenant.waiting[index].is_empty() {
                self.drop_if_unused(&namespace);
            } else {
                self.order[index].push_back(namespace);
            }
            if found.is_some() {
                break;
            }
        }

        if self.order[Lane::Takeover as usize].is_empty() {
            self.backlog_since = None;
        }

        let key = found.ok_or(next)?;
        self.running += 1;
        self.lanes.remove(&key);
        if self.lanes.is_empty() {
            // Release the capacity from start-up, when every object is queued.
            self.lanes.shrink_to(64);
        }
        Ok(key)
    }

    /// Frees the place of a reconcile.
    pub(super) fn leave(&mut self, key: &ObjectKey) {
        self.running -= 1;
        self.tenant(key.namespace()).running -= 1;
        self.drop_if_unused(key.namespace());
    }

    /// Counts a reconcile that has left its place again, even if no place is free.
    pub(super) fn reenter(&mut self, key: &ObjectKey) {
        self.running += 1;
        self.tenant(key.namespace()).running += 1;
    }

    fn tenant(&mut self, namespace: &str) -> &mut Tenant {
        self.tenants.entry(namespace.into()).or_default()
    }

    fn drop_if_unused(&mut self, namespace: &str) {
        let is_unused =
            |tenant: &Tenant| tenant.running == 0 && tenant.waiting.iter().all(VecDeque::is_empty);
        if self.tenants.get(namespace).is_some_and(is_unused) {
            self.tenants.remove(namespace);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{
        Lane::{Change, Retry, Takeover},
        *,
    };

    fn waiting(groups: &[(&str, Lane, usize)]) -> Turns {
        let mut turns = Turns::default();
        for (namespace, lane, count) in groups {
            for number in 0..*count {
                turns.push(
                    &ObjectKey::new(namespace, &format!("{lane:?}{number}")),
                    *lane,
                    false,
                    Instant::now(),
                );
            }
        }
        turns
    }

    /// Starts all that may start now. With `do_end`, each reconcile ends before the next one starts.
    fn start_all(turns: &mut Turns, takeovers: &RecentTakeovers, do_end: bool) -> Vec<String> {
        let mut started = Vec::new();
        while let Ok((key, _)) = turns.pop(16, takeovers, Instant::now()) {
            if do_end {
                turns.leave(&key);
            }
            started.push(key.to_string());
        }
        started
    }

    #[tokio::test(start_paused = true)]
    async fn takeovers_go_first_and_namespaces_take_turns() {
        let mut turns = waiting(&[
            ("red", Retry, 1),
            ("red", Change, 3),
            ("blue", Change, 1),
            ("blue", Takeover, 1),
        ]);
        turns.push(
            &ObjectKey::new("red", "Change2"),
            Takeover,
            false,
            Instant::now(),
        );
        assert_eq!(
            start_all(&mut turns, &RecentTakeovers::default(), true),
            [
                "blue/Takeover0",
                "red/Change2",
                "red/Change0",
                "blue/Change0",
                "red/Change1",
                "red/Retry0"
            ]
        );
        assert!(
            turns.tenants.is_empty() && turns.lanes.is_empty() && turns.backlog_since().is_none()
        );
    }

    #[tokio::test(start_paused = true)]
    async fn no_namespace_takes_all_places() {
        let (mut turns, none) = (waiting(&[("red", Change, 500)]), RecentTakeovers::default());
        assert_eq!(start_all(&mut turns, &none, false).len(), 8);
        for number in 0..500 {
            turns.push(
                &ObjectKey::new("red", &number.to_string()),
                Takeover,
                false,
                Instant::now(),
            );
        }
        assert_eq!(start_all(&mut turns, &none, false).len(), 4);
        turns.push(&ObjectKey::new("blue", "a"), Change, false, Instant::now());
        assert_eq!(start_all(&mut turns, &none, false), ["blue/a"]);
    }

    #[tokio::test(start_paused = true)]
    async fn constant_takeovers_starve_no_lane() {
        let mut turns = waiting(&[
            ("red", Takeover, 500),
            ("red", Change, 1),
            ("red", Retry, 1),
        ]);
        let (none, mut running) = (RecentTakeovers::default(), VecDeque::new());
        for _ in 0..16 {
            while let Ok((key, _)) = turns.pop(16, &none, Instant::now()) {
                running.push_back(key);
            }
            turns.leave(&running.pop_front().unwrap());
        }
        assert!(
            ["Change0", "Retry0"]
                .iter()
                .all(|name| !turns.contains(&ObjectKey::new("red", name)))
        );
    }

    #[tokio::test(start_paused = true)]
    async fn retries_are_paced() {
        let (mut turns, none) = (
            waiting(&[("red", Retry, 500), ("blue", Retry, 1)]),
            RecentTakeovers::default(),
        );
        assert_eq!(
            start_all(&mut turns, &none, true),
            ["red/Retry0", "blue/Retry0"]
        );
        assert_eq!(
            turns.pop(16, &none, Instant::now()),
            Err(Some(Instant::now() + PACE))
        );
        tokio::time::advance(PACE).await;
        assert_eq!(start_all(&mut turns, &none, true), ["red/Retry1"]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_takeover_pauses_a_backlog_but_no_single_change_and_not_constantly() {
        let mut turns = waiting(&[("red", Change, 500), ("green", Change, 1)]);
        let mut takeovers = RecentTakeovers::default();
        takeovers.record("blue", Instant::now());
        assert_eq!(
            start_all(&mut turns, &takeovers, true),
            ["red/Change0", "green/Change0"]
        );
        assert_eq!(
            turns.pop(16, &takeovers, Instant::now()),
            Err(Some(Instant::now() + PAUSE))
        );
        tokio::time::advance(PAUSE).await;
        takeovers.record("blue", Instant::now());
        assert_eq!(start_all(&mut turns, &takeovers, true).len(), 499);
    }

    #[tokio::test(start_paused = true)]
    async fn changes_yield_to_a_takeover_in_another_namespace() {
        for (namespaces, age, expected) in [
            (&["red"][..], Duration::ZERO, 8),
            (&["blue", "red", "red"], Duration::ZERO, 1),
            (&["blue"], TAKEOVER_STEP, 8),
        ] {
            let mut takeovers = RecentTakeovers::default();
            for namespace in namespaces {
                takeovers.record(namespace, Instant::now());
            }
            tokio::time::advance(age).await;
            let started = start_all(&mut waiting(&[("red", Change, 500)]), &takeovers, false);
            assert_eq!(started.len(), expected, "{namespaces:?}");
        }
    }
}

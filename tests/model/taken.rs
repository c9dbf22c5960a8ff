//! A model of a lock outside Kubernetes, whose owners take the fences themselves (docs/development/design.md, Locks
//! outside Kubernetes).
//!
//! Three workers follow the steps of docs/lock-services.md, and may stall between any two. The lock can
//! expire at any time, and the lock service can be restored from a backup, after which it reissues tokens. A
//! user runs `fencedlock recover`, which raises the floor and then the fence at each boundary in turn. Writes
//! do not change the state; the property checks, in every state, whose writes each boundary would admit.

use std::time::Instant;

use stateright::{Checker, HasDiscoveries, Model, Property};

const WORKERS: usize = 3;
const BOUNDARIES: usize = 2;
/// The highest token that the service issues, and the maximum number of terms.
const TOKENS: u8 = 3;
const TERMS: u8 = 4;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Step {
    #[default]
    Idle,
    HasFloor,
    HasLock,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Worker {
    step: Step,
    floor: u8,
    token: u8,
    /// The true sequence number of this ownership, independent of the token.
    term: u8,
    /// The number of boundaries whose fence the worker has taken, in order.
    taken: usize,
}

/// The lock service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Service {
    last: u8,
    owner: Option<usize>,
    saved: u8,
    was_restored: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Boundary {
    floor: u8,
    epoch: u8,
    /// The term whose writes the boundary admits; 0 means none.
    term: u8,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    service: Service,
    workers: [Worker; WORKERS],
    boundaries: [Boundary; BOUNDARIES],
    /// The number of steps that `recover` has completed, two per boundary. `floor` is the floor that it sets.
    recovered: usize,
    floor: u8,
    terms: u8,
    /// The newest term whose owner has started working.
    working: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    ReadsFloor(usize),
    GetsLock(usize),
    Takes(usize),
    StartsOver(usize),
    LockExpires,
    BackupIsMade,
    ServiceIsRestored,
    Recovers,
}

/// A defect to inject into the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Defect {
    None,
    /// A worker reads the floor at each boundary when it takes it, after it has the lock.
    FloorReadLate,
    /// The boundary does not compare the floor.
    FloorNotCompared,
    /// Workers keep running between the restore of the service and the end of `recover`.
    WorkBeforeRecover,
    /// A worker works as soon as one boundary is taken.
    PartiallyTaken,
}

struct ExternalLock(Defect);

const FORMER_OWNERS_REFUSED: &str = "no boundary admits an owner once a later one works";

impl Model for ExternalLock {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, _: &State, actions: &mut Vec<Action>) {
        for worker in 0..WORKERS {
            actions.extend([
                Action::ReadsFloor(worker),
                Action::GetsLock(worker),
                Action::Takes(worker),
                Action::StartsOver(worker),
            ]);
        }
        actions.extend([
            Action::LockExpires,
            Action::BackupIsMade,
            Action::ServiceIsRestored,
            Action::Recovers,
        ]);
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        let defect = self.0;
        let service = &mut state.service;
        let is_open = !service.was_restored
            || last.recovered == 2 * BOUNDARIES
            || defect == Defect::WorkBeforeRecover;
        match action {
            Action::ReadsFloor(i) => {
                let worker =
                    Some(&mut state.workers[i]).filter(|worker| worker.step == Step::Idle)?;
                *worker = Worker {
                    step: Step::HasFloor,
                    floor: last.boundaries[0].floor,
                    ..Worker::default()
                };
            }
            Action::GetsLock(i) => {
                let worker =
                    Some(&mut state.workers[i]).filter(|worker| worker.step == Step::HasFloor)?;
                let is_free = service.owner.is_none()
                    && service.last < TOKENS
                    && last.terms < TERMS
                    && is_open;
                is_free.then_some(())?;
                service.last = last.service.last + 1;
                service.owner = Some(i);
                state.terms = last.terms + 1;
                worker.step = Step::HasLock;
                worker.token = service.last;
                worker.term = state.terms;
            }
            Action::Takes(i) => {
                let worker =
                    Some(&mut state.workers[i]).filter(|worker| worker.step == Step::HasLock)?;
                let boundary = state.boundaries.get_mut(worker.taken)?;
                let floor = if defect == Defect::FloorReadLate {
                    boundary.floor
                } else {
                    worker.floor
                };
                (floor >= boundary.floor || defect == Defect::FloorNotCompared).then_some(())?;
                let epoch = floor.max(boundary.floor) + worker.token;
                (epoch > boundary.epoch
                    || (epoch == boundary.epoch && boundary.term == worker.term))
                    .then_some(())?;
                *boundary = Boundary {
                    floor: floor.max(boundary.floor),
                    epoch,
                    term: worker.term,
                };
                worker.taken += 1;
                if worker.taken == BOUNDARIES || defect == Defect::PartiallyTaken {
                    state.working = state.working.max(worker.term);
                }
            }
            Action::StartsOver(i) => {
                service.owner = service.owner.filter(|owner| *owner != i);
                state.workers[i] = Worker::default();
            }
            Action::LockExpires => service.owner = None,
            Action::BackupIsMade => {
                service.saved = (!last.service.was_restored).then_some(service.last)?;
            }
            Action::ServiceIsRestored => {
                (!service.was_restored).then_some(())?;
                *service = Service {
                    last: service.saved,
                    owner: None,
                    was_restored: true,
                    ..*service
                };
            }
            Action::Recovers => {
                service.was_restored.then_some(())?;
                let boundary = state.boundaries.get_mut(last.recovered / 2)?;
                if last.recovered == 0 {
                    state.floor = last
                        .boundaries
                        .iter()
                        .map(|boundary| boundary.epoch)
                        .max()?
                        + 1;
                }
                if last.recovered.is_multiple_of(2) {
                    boundary.floor = state.floor;
                } else if boundary.epoch < state.floor {
                    boundary.epoch = state.floor;
                    boundary.term = 0;
                }
                state.recovered += 1;
            }
        }
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(FORMER_OWNERS_REFUSED, |_, s: &State| {
                s.boundaries
                    .iter()
                    .all(|b| b.term == 0 || b.term >= s.working)
            }),
            Property::sometimes(
                "an owner works after the service was restored",
                |_, s: &State| {
                    s.service.was_restored
                        && s.working == s.terms
                        && s.boundaries
                            .iter()
                            .all(|b| b.term == s.working && b.floor > 0)
                },
            ),
        ]
    }
}

#[test]
fn taking_the_fences_refuses_every_earlier_owner() {
    let start = Instant::now();
    let checker = ExternalLock(Defect::None)
        .checker()
        .threads(2)
        .spawn_bfs()
        .join();
    println!(
        "{} states, {:?}",
        checker.unique_state_count(),
        start.elapsed()
    );
    checker.assert_properties();
}

#[test]
fn detects_each_omitted_step() {
    for defect in [
        Defect::FloorReadLate,
        Defect::FloorNotCompared,
        Defect::WorkBeforeRecover,
        Defect::PartiallyTaken,
    ] {
        let finish = HasDiscoveries::AllOf([FORMER_OWNERS_REFUSED].into());
        let checker = ExternalLock(defect)
            .checker()
            .finish_when(finish)
            .spawn_bfs()
            .join();
        println!(
            "{defect:?}: {:?}",
            checker
                .assert_any_discovery(FORMER_OWNERS_REFUSED)
                .into_actions()
        );
    }
}

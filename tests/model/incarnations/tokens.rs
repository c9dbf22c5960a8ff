//! A lock with ordered tokens. Three workers each read the floor and acquire the lock, and may then take the fence at any
//! time, and repeatedly. A token names no incarnation, so a fence that went back accepts a late take until it is recovered.

use stateright::{Model, Property};

use super::server::{Event, Server, assert_properties, assert_violates};

/// The workers acquire the lock in this order, with these tokens.
const TOKENS: [u8; 3] = [1, 2, 3];
/// Stands for the million epochs that a recovery skips.
const MARGIN: u8 = 4;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Guard {
    floor: u8,
    epoch: u8,
    holder: Option<usize>,
    /// The incarnation of the last take.
    incarnation: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Worker {
    /// The floor that it read before it acquired the lock.
    floor: u8,
    /// The incarnation of its last take.
    taken_in: Option<u8>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    server: Server<Guard>,
    workers: [Option<Worker>; TOKENS.len()],
    /// The highest epoch that the operator has polled, and the floor of its pending recovery.
    polled: u8,
    recovery: Option<u8>,
    has_polled_here: bool,
    /// Whether a take has passed at the epoch that an earlier incarnation had stored.
    has_revived_claim: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Acquire,
    Take(usize),
    Server(Event),
    Poll,
    Recover,
}

/// A defect to inject into the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Defect {
    None,
    /// The guard does not compare the stored incarnation with the present one.
    IncarnationNotCompared,
    /// The stored holder may repeat its take in a new incarnation.
    StoredEpochRetaken,
    /// The operator does not recover from a rollback.
    RollbackIgnored,
}

#[derive(Debug)]
struct Tokens(Defect);

const EARLIER_CLAIMS_REFUSED: &str = "a claim passes only after a take in this incarnation";
const STORED_CLAIM_NOT_REVIVED: &str = "the claim that a copy contains never passes again";
const NO_FORMER_OWNER_WITHOUT_LOSS: &str = "a former owner is admitted only after a loss";
const POLLED_EPOCHS_STAY_CLOSED: &str =
    "no epoch below a polled one is admitted once the operator has caught up";

impl Tokens {
    fn admitted(&self, server: &Server<Guard>) -> Option<usize> {
        let is_current = server.guard.incarnation == server.here;
        let holder = server.guard.holder;
        holder.filter(|_| is_current || self.0 == Defect::IncarnationNotCompared)
    }

    fn admits_former_owner(&self, state: &State) -> bool {
        self.admitted(&state.server).is_some_and(|holder| {
            let mut later = state.workers[holder + 1..].iter().flatten();
            later.any(|worker| worker.taken_in.is_some())
        })
    }

    fn take(&self, state: &mut State, index: usize) -> Option<()> {
        let worker = state.workers[index].as_mut()?;
        let Server { guard, here, .. } = &mut state.server;
        let epoch = worker.floor + TOKENS[index];

        let is_stored = (epoch, Some(index)) == (guard.epoch, guard.holder);
        let is_current = guard.incarnation == *here;
        let may_repeat = is_stored && (is_current || self.0 == Defect::StoredEpochRetaken);
        (worker.floor >= guard.floor && (epoch > guard.epoch || may_repeat)).then_some(())?;

        state.has_revived_claim |= is_stored && !is_current;
        worker.taken_in = Some(*here);
        *guard = Guard {
            floor: worker.floor,
            epoch,
            holder: Some(index),
            incarnation: *here,
        };
        Some(())
    }

    fn poll(&self, state: &mut State) {
        let epoch = state.server.guard.epoch;
        if epoch < state.polled && self.0 != Defect::RollbackIgnored {
            state.recovery = Some(state.polled + MARGIN);
        }
        state.polled = state.polled.max(epoch);
        state.has_polled_here = true;
    }
}

impl Model for Tokens {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, _: &State, actions: &mut Vec<Action>) {
        actions.extend([Action::Acquire, Action::Poll, Action::Recover]);
        actions.extend((0..TOKENS.len()).map(Action::Take));
        actions.extend([Event::Copy, Event::Restart, Event::StartFromCopy].map(Action::Server));
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = *last;
        match action {
            Action::Acquire => {
                let next = state.workers.iter_mut().find(|worker| worker.is_none())?;
                *next = Some(Worker {
                    floor: last.server.guard.floor,
                    taken_in: None,
                });
            }
            Action::Take(worker) => self.take(&mut state, worker)?,
            Action::Server(event) => {
                state.server.apply(event)?;
                state.has_polled_here &= event == Event::Copy;
            }
            Action::Poll => self.poll(&mut state),
            Action::Recover => {
                let guard = &mut state.server.guard;
                let floor = state.recovery.take()?.max(guard.epoch + MARGIN);
                (guard.floor, guard.epoch, guard.holder) = (floor, floor, None);
            }
        }
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(EARLIER_CLAIMS_REFUSED, |model: &Self, state: &State| {
                let holder = model
                    .admitted(&state.server)
                    .and_then(|index| state.workers[index]);
                holder.is_none_or(|worker| worker.taken_in == Some(state.server.here))
            }),
            Property::always(STORED_CLAIM_NOT_REVIVED, |_, state: &State| {
                !state.has_revived_claim
            }),
            Property::always(
                NO_FORMER_OWNER_WITHOUT_LOSS,
                |model: &Self, state: &State| {
                    state.server.has_lost_commits || !model.admits_former_owner(state)
                },
            ),
            Property::always(POLLED_EPOCHS_STAY_CLOSED, |model: &Self, state: &State| {
                let has_caught_up = state.has_polled_here && state.recovery.is_none();
                let is_open = has_caught_up && model.admitted(&state.server).is_some();
                !is_open || state.server.guard.epoch >= state.polled
            }),
            // The limit `FailoverMayForget`: no poll has seen the take that was lost.
            Property::sometimes(
                "a late take goes unnoticed",
                |model: &Self, state: &State| {
                    state.has_polled_here
                        && state.recovery.is_none()
                        && model.admits_former_owner(state)
                },
            ),
            Property::sometimes(
                "an owner works after a recovery",
                |model: &Self, state: &State| {
                    state.server.guard.floor > 0 && model.admitted(&state.server).is_some()
                },
            ),
        ]
    }
}

#[test]
fn only_a_late_take_admits_a_former_owner() {
    assert_properties(Tokens(Defect::None));
}

#[test]
fn detects_each_omitted_rule() {
    for (defect, property) in [
        (Defect::IncarnationNotCompared, EARLIER_CLAIMS_REFUSED),
        (Defect::StoredEpochRetaken, STORED_CLAIM_NOT_REVIVED),
        (Defect::RollbackIgnored, POLLED_EPOCHS_STAY_CLOSED),
    ] {
        assert_violates(Tokens(defect), property);
    }
}

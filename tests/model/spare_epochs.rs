//! A model of how MySQL's takes of different keys share one commit of the counter (crates/mysql/README.md, Keys).
//!
//! Three workers each take a key, and may stall between any two steps. A take that has the counter may also
//! draw spare epochs. Another take may use one of them, and then does not lock the counter. A recovery raises the
//! counter and voids the claims in two steps, at any time. `tickets.rs` models the writes under a claim.

use stateright::{Checker, HasDiscoveries, Model, Property};

const WORKERS: usize = 3;
/// The key of each worker.
type Keys = [usize; WORKERS];
const ONE_SHARED_KEY: Keys = [0, 0, 1];
const DIFFERENT_KEYS: Keys = [0, 1, 2];
const SPARES: u8 = 2;

/// A defect to inject into the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Defect {
    None,
    /// A take also uses a spare epoch that was drawn before it began.
    OldSpareIsUsed,
    SpareIsKept,
    CounterOmitsSpares,
    /// After its commit, a take with a spare epoch does not read the floor of tickets again.
    FloorIsReadOnce,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Step {
    #[default]
    Ticket,
    Acquire,
    Begin,
    /// Locks the key and the source of the epoch, and compares the ticket.
    Draw,
    Commit,
    Return,
    HasClaim,
    Refused,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Source {
    Counter { spares: u8 },
    Spare(u8),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Worker {
    next: Step,
    ticket: u8,
    /// The true sequence number of the acquisition, which the protocol does not know.
    term: u8,
    /// The counter, and the highest epoch of any take, when its own take began.
    seen: (u8, u8),
    source: Option<Source>,
    epoch: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Fence {
    epoch: u8,
    /// The worker whose claim it admits.
    owner: Option<usize>,
    /// The term of its last take.
    term: u8,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    workers: [Worker; WORKERS],
    keys: Keys,
    terms: u8,
    counter: u8,
    spares: Vec<u8>,
    fences: [Fence; WORKERS],
    /// 0 until a recovery begins.
    floor: u8,
    is_recovered: bool,
    is_superseded: bool,
}

impl State {
    /// The workers whose takes hold locks, with their keys.
    fn uncommitted(&self) -> impl Iterator<Item = (&Worker, usize)> {
        let workers = self.workers.iter().zip(self.keys);
        workers.filter(|(worker, _)| worker.next == Step::Commit)
    }

    fn is_key_locked(&self, key: usize) -> bool {
        self.uncommitted().any(|(_, locked)| locked == key)
    }

    fn is_counter_locked(&self) -> bool {
        self.uncommitted()
            .any(|(worker, _)| matches!(worker.source, Some(Source::Counter { .. })))
    }

    fn highest_epoch(&self) -> u8 {
        self.fences
            .iter()
            .fold(0, |highest, fence| highest.max(fence.epoch))
    }

    fn owners(&self) -> impl Iterator<Item = &Worker> {
        self.workers
            .iter()
            .filter(|worker| worker.next == Step::HasClaim)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Runs(usize),
    Draws(usize, Source),
    RecoveryRaises,
    RecoveryVoids,
}

struct SpareEpochs {
    keys: Keys,
    defect: Defect,
}

impl SpareEpochs {
    fn run(&self, state: &mut State, index: usize) -> Option<()> {
        let mut worker = state.workers[index];
        worker.next = match worker.next {
            Step::Ticket => {
                worker.ticket = state.counter;
                Step::Acquire
            }
            // The lock may expire at any time, so it never keeps a worker out.
            Step::Acquire => {
                state.terms += 1;
                worker.term = state.terms;
                Step::Begin
            }
            Step::Begin => {
                worker.seen = (state.counter, state.highest_epoch());
                Step::Draw
            }
            Step::Commit => {
                self.commit(state, index)?;
                Step::Return
            }
            Step::Return => {
                let reads_floor = matches!(worker.source, Some(Source::Spare(_)))
                    && self.defect != Defect::FloorIsReadOnce;
                if reads_floor && worker.ticket < state.floor {
                    Step::Refused
                } else {
                    Step::HasClaim
                }
            }
            Step::Draw | Step::HasClaim | Step::Refused => return None,
        };
        state.workers[index] = worker;
        Some(())
    }

    fn draw(&self, state: &mut State, index: usize, source: Source) -> Option<()> {
        let (worker, key) = (state.workers[index], state.keys[index]);
        (worker.next == Step::Draw && !state.is_key_locked(key)).then_some(())?;

        let epoch = match source {
            Source::Counter { .. } => (!state.is_counter_locked()).then_some(state.counter + 1)?,
            Source::Spare(epoch) => {
                let is_new = epoch > worker.seen.0 || self.defect == Defect::OldSpareIsUsed;
                let is_locked = state
                    .uncommitted()
                    .any(|(other, _)| other.source == Some(source));
                (is_new && !is_locked).then_some(epoch)?
            }
        };

        let is_current = worker.ticket >= state.floor.max(state.fences[key].epoch);
        state.workers[index] = if is_current {
            Worker {
                next: Step::Commit,
                source: Some(source),
                epoch,
                ..worker
            }
        } else {
            Worker {
                next: Step::Refused,
                ..Worker::default()
            }
        };
        Some(())
    }

    fn commit(&self, state: &mut State, index: usize) -> Option<()> {
        let Worker {
            epoch,
            term,
            source,
            ..
        } = state.workers[index];
        match source? {
            Source::Counter { spares } => {
                state.spares.extend(epoch + 1..=epoch + spares);
                state.counter = if self.defect == Defect::CounterOmitsSpares {
                    epoch
                } else {
                    epoch + spares
                };
            }
            Source::Spare(_) if self.defect == Defect::SpareIsKept => {}
            Source::Spare(_) => state.spares.retain(|spare| *spare != epoch),
        }

        let fence = &mut state.fences[state.keys[index]];
        state.is_superseded |= term < fence.term;
        *fence = Fence {
            epoch,
            owner: Some(index),
            term,
        };
        Some(())
    }

    /// Voids the committed claims up to the floor. It waits for a locked key only if it has found a claim there.
    fn void(state: &mut State) -> Option<()> {
        for key in 0..state.fences.len() {
            if state.fences[key].owner.is_some() && state.fences[key].epoch <= state.floor {
                (!state.is_key_locked(key)).then_some(())?;
                state.fences[key].owner = None;
            }
        }
        state.is_recovered = true;
        Some(())
    }
}

const UNIQUE: &str = "no epoch is issued twice";
const RISING: &str = "an epoch is above that of every take that committed before its take began";
const ORDERED: &str = "no worker takes a key from one that acquired the lock later";
const TICKETS_ARE_CURRENT: &str = "a new ticket covers every committed take";
const RECOVERY_VOIDS: &str = "after a recovery, no worker has a current claim below its floor";

impl Model for SpareEpochs {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            keys: self.keys,
            ..State::default()
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for index in 0..WORKERS {
            let counter = [0, SPARES].map(|spares| Source::Counter { spares });
            let sources = state
                .spares
                .iter()
                .copied()
                .map(Source::Spare)
                .chain(counter);
            actions.push(Action::Runs(index));
            actions.extend(sources.map(|source| Action::Draws(index, source)));
        }
        actions.extend([Action::RecoveryRaises, Action::RecoveryVoids]);
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Runs(index) => self.run(&mut state, index)?,
            Action::Draws(index, source) => self.draw(&mut state, index, source)?,
            Action::RecoveryRaises => {
                (state.floor == 0 && !state.is_counter_locked()).then_some(())?;
                state.counter += 1;
                state.floor = state.counter;
            }
            Action::RecoveryVoids => {
                (state.floor > 0 && !state.is_recovered).then_some(())?;
                Self::void(&mut state)?;
            }
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(UNIQUE, |_, s: &State| {
                s.owners()
                    .all(|one| s.owners().filter(|other| other.epoch == one.epoch).count() == 1)
            }),
            Property::always(RISING, |_, s: &State| {
                s.owners().all(|owner| owner.epoch > owner.seen.1)
            }),
            Property::always(ORDERED, |_, s: &State| !s.is_superseded),
            Property::always(TICKETS_ARE_CURRENT, |_, s: &State| {
                s.counter >= s.highest_epoch()
            }),
            Property::always(RECOVERY_VOIDS, |_, s: &State| {
                let owners = s.fences.iter().filter_map(|fence| fence.owner);
                let mut returned = owners
                    .map(|index| s.workers[index])
                    .filter(|owner| owner.next == Step::HasClaim);
                !s.is_recovered || returned.all(|owner| owner.epoch > s.floor)
            }),
            Property::sometimes("two takes commit together", |_, s: &State| {
                s.uncommitted().count() == 2
            }),
        ]
    }
}

#[test]
fn spare_epochs_are_sound() {
    for keys in [ONE_SHARED_KEY, DIFFERENT_KEYS] {
        let model = SpareEpochs {
            keys,
            defect: Defect::None,
        };
        let checker = model.checker().spawn_dfs().join();
        println!("{keys:?}: {} states", checker.unique_state_count());
        checker.assert_properties();
    }
}

#[test]
fn detects_each_defect() {
    for (defect, keys, property) in [
        (Defect::OldSpareIsUsed, ONE_SHARED_KEY, ORDERED),
        (Defect::OldSpareIsUsed, DIFFERENT_KEYS, RISING),
        (Defect::SpareIsKept, DIFFERENT_KEYS, UNIQUE),
        (
            Defect::CounterOmitsSpares,
            ONE_SHARED_KEY,
            TICKETS_ARE_CURRENT,
        ),
        (Defect::FloorIsReadOnce, ONE_SHARED_KEY, RECOVERY_VOIDS),
    ] {
        let finish = HasDiscoveries::AllOf([property].into());
        let checker = SpareEpochs { keys, defect }
            .checker()
            .finish_when(finish)
            .spawn_dfs()
            .join();
        println!(
            "{defect:?}: {:?}",
            checker.assert_any_discovery(property).into_actions()
        );
    }
}

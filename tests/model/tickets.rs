//! A model of one key of a lock whose epochs come from the database (docs/keys.md).
//!
//! Three workers each make one attempt, and may stall between any two steps, also inside `take_key` and
//! before a commit. A retry behaves like another worker. At any step the lock can expire, the fence can be
//! swept, and a take can terminate the transaction that it waits for. Each [`Scenario`] adds further events,
//! which also occur at any step.
//!
//! Roles and trigger order are not modelled: their defects need no interleaving, and `crates/postgres/tests`
//! covers them.

use stateright::{Checker, HasDiscoveries, Model, Property};

use self::Step::{Acquire, Check, Commit, CommitTake, Compare, Draw, Read, Ticket, Update, Write};

const WORKERS: usize = 3;

/// A step of a worker. `Compare`, `Update` and `CommitTake` are the parts of `take_key`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Ticket,
    /// Draws a number from the sequence, and uses it as both ticket and epoch.
    Draw,
    Acquire,
    /// Asks the lock service whether the worker still holds the lock.
    Check,
    Compare,
    Update,
    CommitTake,
    Read,
    Write,
    Commit,
}

type Steps = &'static [Step];

const TICKET_FIRST: Steps = &[
    Ticket, Acquire, Compare, Update, CommitTake, Read, Write, Commit,
];
const CHECKED: Steps = &[
    Acquire, Ticket, Check, Compare, Update, CommitTake, Read, Write, Commit,
];
const DRAWN_AND_CHECKED: Steps = &[
    Acquire, Draw, Check, Compare, Update, CommitTake, Read, Write, Commit,
];

/// A defect to inject into the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Defect {
    None,
    /// The guard does not evaluate the claim, for example because the role is in `sharedWith`.
    ClaimIgnored,
    /// The guard admits every claim while the key has no fence.
    MissingFenceAdmits,
    /// The guard reads the fence from the transaction's snapshot, without `FOR SHARE`.
    FenceReadFromSnapshot,
    /// A take does not wait for open writes.
    TakeDoesNotWait,
    /// Without the advisory lock, a take cannot find the transaction that it waits for.
    NoTermination,
    TicketNotCompared,
    /// The update does not require that the fence is still the one that was compared.
    UpdateUnconditional,
    TicketFromSequence,
    TicketNotBounded,
    SweepKeepsFloor,
    FloorComparedBeforeInsert,
    RecoverKeepsFloor,
    RecoverKeepsFences,
    /// A claim consists of the epoch alone.
    HolderNotRandom,
    AsynchronousCommit,
    /// The take and the read share one snapshot, as they do above READ COMMITTED.
    SnapshotBeforeTake,
    /// All workers present the same owner id to the lock service.
    OwnerIdReused,
}

/// The events that occur once in a run. They are checked separately, which keeps the state space small.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scenario {
    /// Another key is taken, which advances the sequence and later tickets.
    OtherKey,
    Crash,
    /// A user runs `fencedlock recover` while workers are running.
    Recovery,
    /// The database is restored from a backup while workers are running, and later recovered.
    Restore,
}

const SCENARIOS: [Scenario; 4] = [
    Scenario::OtherKey,
    Scenario::Crash,
    Scenario::Recovery,
    Scenario::Restore,
];

/// A fence, and the claim that it admits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Claim {
    epoch: u8,
    holder: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Worker {
    /// The index of the next step.
    next: usize,
    /// The true sequence number of the acquisition, which the protocol does not know.
    term: u8,
    ticket: u8,
    drawn: Option<u8>,
    /// The fence that `Compare` found.
    compared: Option<Claim>,
    claim: Option<Claim>,
    /// The fence in the snapshot of `Read`. It is only recorded for the defect that uses it.
    snapshot: Option<Claim>,
    /// Whether the data is unchanged since the worker read it.
    has_current_data: bool,
    /// Whether a later take has committed, or `recover` has run, since the worker's take.
    is_former: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Database {
    sequence: u8,
    floor: u8,
    fence: Option<Claim>,
    /// The epoch of another key; 0 until it is taken.
    other_key: u8,
}

impl Database {
    fn highest_committed(self) -> u8 {
        self.fence
            .map_or(0, |fence| fence.epoch)
            .max(self.other_key)
            .max(self.floor)
    }
}

/// The guarantees that a restore suspends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Suspended {
    #[default]
    Nothing,
    /// The owner of the restored moment is admitted until the next take.
    WritesAndOrder,
    /// A ticket from before the restore can pass until `recover`.
    Order,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Violation {
    LostUpdate,
    FormerWrite,
    Superseded,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    workers: [Worker; WORKERS],
    /// The term that holds the lock, if any.
    owner: Option<u8>,
    terms: u8,
    database: Database,
    /// The state that a crash or a restore returns to, where it differs from the committed one.
    saved: Option<Database>,
    had_fault: bool,
    was_recovered: bool,
    suspended: Suspended,
    /// The latest term that has taken the fence.
    newest_taker: u8,
    /// Whether the last of the owners has committed its write.
    has_written: bool,
    violation: Option<Violation>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Runs(usize, Step),
    /// The worker calls `take_key` with an arbitrary number, such as a timestamp, as its ticket.
    InventsTicket(usize),
    /// A waiting take terminates this worker's open transaction.
    IsTerminated(usize),
    LockExpires,
    OtherKeyIsTaken,
    Sweeps,
    Recovers,
    BackupIsMade,
    FaultOccurs,
}

/// Above every epoch that a run issues.
const RECOVERED_FLOOR: u8 = 100;

#[derive(Clone, Copy, Debug)]
struct Tickets {
    steps: Steps,
    defect: Defect,
    scenario: Scenario,
}

impl Tickets {
    fn next_step(&self, worker: &Worker) -> Option<Step> {
        self.steps.get(worker.next).copied()
    }

    fn finished(&self) -> Worker {
        Worker {
            next: self.steps.len(),
            ..Worker::default()
        }
    }

    /// Whether the worker's open transaction holds a lock on the fence.
    fn locks_fence(&self, worker: &Worker) -> bool {
        match self.next_step(worker) {
            Some(CommitTake) => true,
            Some(Commit) => self.defect != Defect::TakeDoesNotWait,
            _ => false,
        }
    }

    fn is_fence_locked(&self, state: &State) -> bool {
        state.workers.iter().any(|worker| self.locks_fence(worker))
    }

    fn admits(&self, database: Database, worker: &Worker) -> bool {
        match self.defect {
            Defect::ClaimIgnored => true,
            Defect::MissingFenceAdmits => {
                database.fence.is_none() || database.fence == worker.claim
            }
            Defect::FenceReadFromSnapshot => worker.snapshot == worker.claim,
            _ => database.fence.is_some() && database.fence == worker.claim,
        }
    }

    /// Runs a step. Returns `None` while the worker waits, and otherwise whether it may continue.
    fn run(&self, state: &mut State, index: usize, step: Step) -> Option<bool> {
        let defect = self.defect;
        let is_fence_locked = self.is_fence_locked(state);
        let database = &mut state.database;
        let worker = &mut state.workers[index];
        match step {
            Ticket if defect == Defect::TicketFromSequence => worker.ticket = database.sequence,
            Ticket => worker.ticket = database.highest_committed(),
            Draw => {
                database.sequence += 1;
                worker.ticket = database.sequence;
                worker.drawn = Some(database.sequence);
            }
            Acquire => {
                state.owner.is_none().then_some(())?;
                state.terms += 1;
                state.owner = Some(state.terms);
                worker.term = state.terms;
            }
            Check if defect == Defect::OwnerIdReused => return Some(state.owner.is_some()),
            Check => return Some(state.owner == Some(worker.term)),
            Compare => return Some(self.compare(*database, worker)),
            Update => return (!is_fence_locked).then(|| self.update(database, worker)),
            CommitTake => self.commit_take(state, index),
            Read => {
                worker.has_current_data |= defect != Defect::SnapshotBeforeTake;
                worker.snapshot = database
                    .fence
                    .filter(|_| defect == Defect::FenceReadFromSnapshot);
            }
            Write => return (!is_fence_locked).then(|| self.admits(*database, worker)),
            Commit => Self::commit_write(state, index),
        }
        Some(true)
    }

    fn compare(&self, database: Database, worker: &mut Worker) -> bool {
        worker.compared = database.fence;
        worker.has_current_data |= self.defect == Defect::SnapshotBeforeTake;
        let is_issued =
            worker.ticket <= database.sequence || self.defect == Defect::TicketNotBounded;
        let is_current = match database.fence {
            Some(fence) => fence.epoch <= worker.ticket,
            None => {
                self.defect != Defect::FloorComparedBeforeInsert || database.floor <= worker.ticket
            }
        };
        is_issued && is_current || self.defect == Defect::TicketNotCompared
    }

    fn update(&self, database: &mut Database, worker: &mut Worker) -> bool {
        let is_unchanged =
            database.fence == worker.compared || self.defect == Defect::UpdateUnconditional;
        let is_above_floor = database.fence.is_some()
            || database.floor <= worker.ticket
            || matches!(
                self.defect,
                Defect::FloorComparedBeforeInsert | Defect::TicketNotCompared
            );
        if !(is_unchanged && is_above_floor) {
            return false;
        }
        let epoch = worker.drawn.unwrap_or(database.sequence + 1);
        database.sequence = database.sequence.max(epoch);
        let holder = if self.defect == Defect::HolderNotRandom {
            0
        } else {
            worker.term
        };
        *worker = Worker {
            claim: Some(Claim { epoch, holder }),
            ticket: 0,
            compared: None,
            ..*worker
        };
        true
    }

    fn commit_take(&self, state: &mut State, index: usize) {
        let taker = state.workers[index];
        if self.defect == Defect::AsynchronousCommit {
            state.saved = Some(state.database);
        }
        state.database.fence = taker.claim;
        Self::supersede_claims(state);
        state.workers[index].is_former = false;
        if state.suspended != Suspended::Nothing {
            state.suspended = Suspended::Order;
        } else if taker.term < state.newest_taker {
            state.violation = Some(Violation::Superseded);
        }
        state.newest_taker = state.newest_taker.max(taker.term);
    }

    fn commit_write(state: &mut State, index: usize) {
        let writer = state.workers[index];
        if state.suspended != Suspended::WritesAndOrder {
            if !writer.has_current_data {
                state.violation = Some(Violation::LostUpdate);
            } else if writer.is_former {
                state.violation = Some(Violation::FormerWrite);
            }
        }
        for worker in &mut state.workers {
            worker.has_current_data = false;
        }
        state.has_written |= usize::from(writer.term) == WORKERS;
    }

    fn supersede_claims(state: &mut State) {
        for worker in &mut state.workers {
            worker.is_former = worker.claim.is_some();
        }
    }

    fn inject_fault(&self, state: &mut State) -> Option<()> {
        match self.scenario {
            Scenario::OtherKey | Scenario::Recovery => return None,
            Scenario::Crash => {
                state.database = state.saved.take().unwrap_or(state.database);
                // A sequence forgets the numbers of transactions that did not commit.
                state.database.sequence = state.database.highest_committed();
            }
            Scenario::Restore => {
                state.database = state.saved.take()?;
                state.suspended = Suspended::WritesAndOrder;
            }
        }
        for worker in &mut state.workers {
            if matches!(self.next_step(worker), Some(Update | CommitTake | Commit)) {
                *worker = self.finished();
            }
        }
        state.had_fault = true;
        Some(())
    }

    fn recover(&self, state: &mut State) {
        let database = &mut state.database;
        *database = Database {
            sequence: RECOVERED_FLOOR,
            floor: if self.defect == Defect::RecoverKeepsFloor {
                database.floor
            } else {
                RECOVERED_FLOOR
            },
            fence: database
                .fence
                .filter(|_| self.defect == Defect::RecoverKeepsFences),
            other_key: 0,
        };
        Self::supersede_claims(state);
        state.suspended = Suspended::Nothing;
        state.was_recovered = true;
    }
}

const NO_LOST_UPDATE: &str = "no update is lost";
const FORMER_TAKERS_REFUSED: &str = "no write commits after a later take or a recovery";
const ORDERED: &str = "no worker takes the fence from one that acquired the lock later";
const CLAIMS_UNIQUE: &str = "no two workers have the same claim";
const NOT_BLOCKED: &str = "no take depends on a stalled worker";

impl Model for Tickets {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for (index, worker) in state.workers.iter().enumerate() {
            actions.extend(self.next_step(worker).map(|step| Action::Runs(index, step)));
            actions.extend([Action::InventsTicket(index), Action::IsTerminated(index)]);
        }
        actions.extend([
            Action::LockExpires,
            Action::OtherKeyIsTaken,
            Action::Sweeps,
            Action::Recovers,
            Action::BackupIsMade,
            Action::FaultOccurs,
        ]);
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        let database = &mut state.database;
        match action {
            Action::Runs(index, step) => {
                let may_continue = self.run(&mut state, index, step)?;
                let worker = &mut state.workers[index];
                worker.next += 1;
                if !may_continue || self.next_step(worker).is_none() {
                    *worker = self.finished();
                }
            }
            Action::InventsTicket(index) => {
                (self.next_step(&last.workers[index]) == Some(Compare)).then_some(())?;
                state.workers[index].ticket = u8::MAX;
                return self.next_state(&state, Action::Runs(index, Compare));
            }
            Action::IsTerminated(index) => {
                let is_awaited = self.locks_fence(&last.workers[index])
                    && last
                        .workers
                        .iter()
                        .any(|worker| self.next_step(worker) == Some(Update));
                (is_awaited && self.defect != Defect::NoTermination).then_some(())?;
                state.workers[index] = self.finished();
            }
            Action::LockExpires => state.owner = None,
            Action::OtherKeyIsTaken => {
                (self.scenario == Scenario::OtherKey && database.other_key == 0).then_some(())?;
                database.sequence += 1;
                database.other_key = database.sequence;
            }
            Action::Sweeps => {
                let fence = database
                    .fence
                    .take()
                    .filter(|_| !self.is_fence_locked(last))?;
                if self.defect != Defect::SweepKeepsFloor {
                    database.floor = database.floor.max(fence.epoch);
                }
            }
            Action::Recovers => {
                let is_due = self.scenario == Scenario::Recovery
                    || self.scenario == Scenario::Restore && last.had_fault;
                (is_due && !last.was_recovered && !self.is_fence_locked(last)).then_some(())?;
                self.recover(&mut state);
            }
            Action::BackupIsMade => {
                (self.scenario == Scenario::Restore && !last.had_fault && last.saved.is_none())
                    .then_some(())?;
                state.saved = Some(last.database);
            }
            Action::FaultOccurs => {
                (!last.had_fault).then_some(())?;
                self.inject_fault(&mut state)?;
            }
        }
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(NO_LOST_UPDATE, |_, s: &State| {
                s.violation != Some(Violation::LostUpdate)
            }),
            Property::always(FORMER_TAKERS_REFUSED, |_, s: &State| {
                s.violation != Some(Violation::FormerWrite)
            }),
            Property::always(ORDERED, |_, s: &State| {
                s.violation != Some(Violation::Superseded)
            }),
            Property::always(CLAIMS_UNIQUE, |_, s: &State| {
                let claims = || s.workers.iter().filter_map(|worker| worker.claim);
                claims().all(|claim| claims().filter(|other| *other == claim).count() == 1)
            }),
            Property::always(NOT_BLOCKED, |model: &Self, s: &State| {
                let waits = s
                    .workers
                    .iter()
                    .any(|worker| model.next_step(worker) == Some(Update));
                let mut blockers =
                    (0..WORKERS).filter(|index| model.locks_fence(&s.workers[*index]));
                !waits
                    || blockers
                        .all(|index| model.next_state(s, Action::IsTerminated(index)).is_some())
            }),
            Property::sometimes(
                "the last owner writes, and all events occur",
                |model: &Self, s: &State| {
                    let is_complete = match model.scenario {
                        Scenario::OtherKey => s.database.other_key > 0,
                        Scenario::Crash => s.had_fault,
                        Scenario::Recovery | Scenario::Restore => s.was_recovered,
                    };
                    is_complete && s.has_written
                },
            ),
        ]
    }
}

/// The workers are interchangeable, so states that differ only in their order are checked once.
fn with_sorted_workers(state: &State) -> State {
    let mut state = state.clone();
    state.workers.sort_unstable();
    state
}

fn assert_sound(steps: Steps, scenarios: &[Scenario]) {
    for &scenario in scenarios {
        let model = Tickets {
            steps,
            defect: Defect::None,
            scenario,
        };
        let checker = model
            .checker()
            .symmetry_fn(with_sorted_workers)
            .spawn_dfs()
            .join();
        println!("{scenario:?}: {} states", checker.unique_state_count());
        checker.assert_properties();
    }
}

fn assert_violates(model: Tickets, property: &'static str) {
    println!("{model:?}");
    let finish = HasDiscoveries::AllOf([property].into());
    let checker = model.checker().finish_when(finish).spawn_bfs().join();
    println!(
        "  {:?}",
        checker.assert_any_discovery(property).into_actions()
    );
}

#[test]
fn a_ticket_before_the_acquisition_is_sound() {
    assert_sound(TICKET_FIRST, &SCENARIOS);
}

#[test]
fn a_ticket_before_a_check_of_the_lock_is_sound() {
    assert_sound(CHECKED, &SCENARIOS);
}

#[test]
fn detects_each_wrong_order_of_a_workers_steps() {
    // The control for the last two cases: with an owner id per acquisition, both checks are sound.
    assert_sound(DRAWN_AND_CHECKED, &[Scenario::OtherKey]);
    let unconditional = Defect::TicketNotCompared;
    let cases: [(Steps, _, _); 9] = [
        (
            &[Acquire, Read, Check, Write, Commit],
            Defect::ClaimIgnored,
            NO_LOST_UPDATE,
        ),
        (
            &[
                Ticket, Acquire, Read, Compare, Update, CommitTake, Write, Commit,
            ],
            Defect::None,
            NO_LOST_UPDATE,
        ),
        (
            &[Acquire, Compare, Update, CommitTake],
            unconditional,
            ORDERED,
        ),
        (
            &[Acquire, Check, Compare, Update, CommitTake],
            unconditional,
            ORDERED,
        ),
        (
            &[Acquire, Compare, Update, CommitTake, Check],
            unconditional,
            ORDERED,
        ),
        (
            &[Acquire, Ticket, Compare, Update, CommitTake],
            Defect::None,
            ORDERED,
        ),
        (
            &[Draw, Acquire, Compare, Update, CommitTake],
            Defect::None,
            ORDERED,
        ),
        (CHECKED, Defect::OwnerIdReused, ORDERED),
        (DRAWN_AND_CHECKED, Defect::OwnerIdReused, ORDERED),
    ];
    for (steps, defect, property) in cases {
        assert_violates(
            Tickets {
                steps,
                defect,
                scenario: Scenario::OtherKey,
            },
            property,
        );
    }
}

#[test]
fn detects_each_defect_of_the_database() {
    for (defect, scenario, property) in [
        (
            Defect::ClaimIgnored,
            Scenario::OtherKey,
            FORMER_TAKERS_REFUSED,
        ),
        (
            Defect::MissingFenceAdmits,
            Scenario::OtherKey,
            NO_LOST_UPDATE,
        ),
        (
            Defect::FenceReadFromSnapshot,
            Scenario::OtherKey,
            FORMER_TAKERS_REFUSED,
        ),
        (
            Defect::TakeDoesNotWait,
            Scenario::OtherKey,
            FORMER_TAKERS_REFUSED,
        ),
        (Defect::NoTermination, Scenario::OtherKey, NOT_BLOCKED),
        (Defect::TicketNotCompared, Scenario::OtherKey, ORDERED),
        (Defect::UpdateUnconditional, Scenario::OtherKey, ORDERED),
        (Defect::TicketFromSequence, Scenario::Crash, ORDERED),
        (Defect::TicketNotBounded, Scenario::OtherKey, ORDERED),
        (Defect::SweepKeepsFloor, Scenario::OtherKey, ORDERED),
        (
            Defect::FloorComparedBeforeInsert,
            Scenario::OtherKey,
            ORDERED,
        ),
        (Defect::RecoverKeepsFloor, Scenario::Recovery, ORDERED),
        (
            Defect::RecoverKeepsFences,
            Scenario::Recovery,
            FORMER_TAKERS_REFUSED,
        ),
        (Defect::HolderNotRandom, Scenario::Restore, CLAIMS_UNIQUE),
        (
            Defect::AsynchronousCommit,
            Scenario::Crash,
            FORMER_TAKERS_REFUSED,
        ),
        (
            Defect::SnapshotBeforeTake,
            Scenario::OtherKey,
            NO_LOST_UPDATE,
        ),
    ] {
        assert_violates(
            Tickets {
                steps: TICKET_FIRST,
                defect,
                scenario,
            },
            property,
        );
    }
}

/// With `CACHE` above 1, a session has drawn its next epoch before its worker reads a ticket.
#[test]
fn detects_a_cached_sequence() {
    let steps = &[Draw, Ticket, Acquire, Compare, Update, CommitTake];
    assert_violates(
        Tickets {
            steps,
            defect: Defect::None,
            scenario: Scenario::OtherKey,
        },
        ORDERED,
    );
}

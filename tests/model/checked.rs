//! A model of checked transactions in PostgreSQL, for one key (docs/checked-transactions.md).
//!
//! Two workers each take the key and run one transaction, which reads and then writes. They may stall between any two
//! steps, also inside `take_checked` and `enter`. No trigger and no lock service helps. At any step a transaction can
//! roll back to a savepoint, the fence can be swept or recovered, the guard can start to enforce, and a take or a
//! recovery can terminate what it waits for. `tickets` has the rules that decide which take succeeds.

use stateright::{Checker, HasDiscoveries, Model, Property};

const WORKERS: usize = 2;

/// A claim is the index of the worker that took it.
type Claim = usize;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Defect {
    None,
    ClaimIgnored,
    NoAdvisoryLock,
    /// `enter` reads the fence first, and locks afterwards.
    CheckBeforeLock,
    /// Above READ COMMITTED, `enter` reads the fence without `FOR SHARE`.
    NoLockingRead,
    /// In a read-only transaction, `enter` does not look for a newer version of the row.
    ReadOnlyMissesTake,
    ReadOnlyMissesDeletion,
    /// The advisory lock is on the key, so a take cannot tell a former owner from a later one.
    LockOnKey,
    SweepIgnoresLock,
    RecoveryDoesNotWait,
    NoEntryAfterRollback,
    EnforcingDoesNotWait,
    /// A call that began in mode Observe continues in that mode after it has waited for the switch.
    ModeNotReadAgain,
    ObserveLocksClaim,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Isolation {
    #[default]
    ReadCommitted,
    RepeatableRead,
    /// It adds nothing to the snapshot, because takes run at READ COMMITTED.
    Serializable,
}

/// A worker's next step. The first four are those of `take_checked`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Step {
    #[default]
    Compare,
    LockFormerClaim,
    Update,
    CommitTake,
    CallEnter,
    LockForSwitch,
    LockTable,
    LockClaim,
    Check,
    Read,
    Commit,
    Done,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Database {
    fence: Option<Claim>,
    deletions: u8,
    writes: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "a transaction holds each lock independently"
)]
struct Locks {
    table: bool,
    claim: bool,
    row: bool,
    /// The lock of mode Observe, for which only the switch to Enforce waits.
    switch: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Worker {
    next: Step,
    isolation: Isolation,
    /// Whether it enters in a read-only savepoint, which ends before the write.
    enters_read_only: bool,
    has_rolled_back: bool,
    /// The fence that its take found.
    former: Option<Claim>,
    snapshot: Option<Database>,
    locks: Locks,
    writes_read: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Sweep {
    Due,
    Uncommitted(Claim),
    Done,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Event {
    StaleCommit,
    LostUpdate,
    BystanderTerminated,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    workers: [Worker; WORKERS],
    database: Database,
    enforces: bool,
    sweep: Sweep,
    has_recovered: bool,
    violation: Option<Event>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Steps(usize),
    /// The worker's transaction takes its snapshot, which may be before the hold begins.
    Begins(usize),
    RollsBackToSavepoint(usize),
    TakeTerminates(usize),
    RecoveryTerminates(usize),
    Sweeps,
    Recovers,
    Enforces,
}

impl Worker {
    fn end(&mut self) {
        *self = Self {
            next: Step::Done,
            ..Self::default()
        };
    }

    fn holds_former_claim(&self) -> bool {
        matches!(self.next, Step::Update | Step::CommitTake)
    }
}

impl State {
    /// Whether a take or a sweep holds the claim's advisory lock exclusively.
    fn is_locked_exclusively(&self, claim: Option<Claim>) -> bool {
        self.workers
            .iter()
            .any(|worker| worker.holds_former_claim() && worker.former == claim)
            || claim.is_some_and(|claim| self.sweep == Sweep::Uncommitted(claim))
    }

    fn is_row_changing(&self) -> bool {
        matches!(self.sweep, Sweep::Uncommitted(_))
            || self
                .workers
                .iter()
                .any(|worker| worker.next == Step::CommitTake)
    }

    fn is_row_locked(&self) -> bool {
        self.is_row_changing() || self.workers.iter().any(|worker| worker.locks.row)
    }

    fn delete_fence(&mut self) {
        self.database.fence = None;
        self.database.deletions += 1;
    }
}

struct Checked(Defect);

impl Checked {
    /// The worker whose shared advisory lock a take waits for.
    fn blocker(&self, state: &State, taker: usize) -> Option<usize> {
        let is_awaited =
            |other| self.0 == Defect::LockOnKey || state.workers[taker].former == Some(other);
        (0..WORKERS).find(|&other| state.workers[other].locks.claim && is_awaited(other))
    }

    /// Whether `enter` admits a worker. `None` while it waits.
    fn check(&self, state: &mut State, index: usize) -> Option<bool> {
        let (worker, now) = (state.workers[index], state.database);
        let seen = worker.snapshot.unwrap_or(now);
        if seen.fence != Some(index) || worker.snapshot.is_none() {
            return Some(seen.fence == Some(index) || self.0 == Defect::ClaimIgnored);
        }
        if worker.enters_read_only {
            // A row has no newer version once it is deleted.
            let was_deleted = now.deletions != seen.deletions;
            let was_taken = !was_deleted && now.fence != seen.fence;
            return Some(
                (!was_taken || self.0 == Defect::ReadOnlyMissesTake)
                    && (!was_deleted || self.0 == Defect::ReadOnlyMissesDeletion),
            );
        }
        if self.0 == Defect::NoLockingRead {
            return Some(true);
        }
        (!state.is_row_changing()).then_some(())?;
        state.workers[index].locks.row = true;
        Some(now.fence == Some(index))
    }

    fn take(&self, state: &mut State, index: usize) -> Option<Step> {
        let worker = state.workers[index];
        Some(match worker.next {
            Step::Compare => {
                state.workers[index].former = state.database.fence;
                Step::LockFormerClaim
            }
            Step::LockFormerClaim => {
                let is_free = self.blocker(state, index).is_none()
                    && !state.is_locked_exclusively(worker.former);
                is_free.then_some(Step::Update)?
            }
            Step::Update if state.is_row_locked() => return None,
            Step::Update if state.database.fence == worker.former => Step::CommitTake,
            Step::Update => Step::Done,
            _ => {
                state.database.fence = Some(index);
                state.workers[index].former = None;
                Step::CallEnter
            }
        })
    }

    fn transact(&self, state: &mut State, index: usize) -> Option<Step> {
        let (worker, now) = (state.workers[index], state.database);
        let checks_first = self.0 == Defect::CheckBeforeLock;
        Some(match worker.next {
            Step::CallEnter
                if worker.isolation != Isolation::ReadCommitted && worker.snapshot.is_none() =>
            {
                return None;
            }
            Step::CallEnter if state.enforces => Step::LockTable,
            Step::CallEnter => Step::LockForSwitch,
            Step::LockForSwitch => {
                let locks = &mut state.workers[index].locks;
                (locks.switch, locks.claim) = (true, self.0 == Defect::ObserveLocksClaim);
                if state.enforces && self.0 != Defect::ModeNotReadAgain {
                    Step::LockTable
                } else {
                    Step::Read
                }
            }
            Step::LockTable => {
                state.workers[index].locks.table = true;
                if checks_first {
                    Step::Check
                } else {
                    Step::LockClaim
                }
            }
            Step::LockClaim => {
                (!state.is_locked_exclusively(Some(index))).then_some(())?;
                state.workers[index].locks.claim = self.0 != Defect::NoAdvisoryLock;
                if checks_first {
                    Step::Read
                } else {
                    Step::Check
                }
            }
            Step::Check if !self.check(state, index)? => Step::Done,
            Step::Check if checks_first => Step::LockClaim,
            Step::Check => Step::Read,
            Step::Read => {
                state.workers[index].writes_read = worker.snapshot.unwrap_or(now).writes;
                Step::Commit
            }
            _ => {
                if state.enforces && now.fence != Some(index) {
                    state.violation = Some(Event::StaleCommit);
                } else if state.enforces && worker.writes_read != now.writes {
                    state.violation = Some(Event::LostUpdate);
                }
                // Mode Observe promises nothing about the writes that it admits.
                state.database.writes += u8::from(state.enforces);
                Step::Done
            }
        })
    }

    fn step(&self, state: &mut State, index: usize) -> Option<()> {
        let next = match state.workers[index].next {
            Step::Done => None,
            Step::Compare | Step::LockFormerClaim | Step::Update | Step::CommitTake => {
                self.take(state, index)
            }
            _ => self.transact(state, index),
        }?;
        state.workers[index].next = next;
        if next == Step::Done {
            state.workers[index].end();
        }
        Some(())
    }

    fn sweep(&self, state: &mut State) -> Option<()> {
        state.sweep = match state.sweep {
            Sweep::Due => {
                let claim = state.database.fence?;
                let is_in_use =
                    state.workers[claim].locks.claim && self.0 != Defect::SweepIgnoresLock;
                let is_free = !is_in_use
                    && !state.is_row_locked()
                    && !state.is_locked_exclusively(Some(claim));
                is_free.then_some(Sweep::Uncommitted(claim))?
            }
            Sweep::Uncommitted(_) => {
                state.delete_fence();
                Sweep::Done
            }
            Sweep::Done => return None,
        };
        Some(())
    }

    /// A recovery locks the table exclusively, so it is one step.
    fn recover(&self, state: &mut State) -> Option<()> {
        let holds_table = |worker: &Worker| {
            worker.holds_former_claim()
                || worker.next == Step::LockFormerClaim
                || worker.locks.table && self.0 != Defect::RecoveryDoesNotWait
        };
        (!state.has_recovered && !state.is_row_locked() && !state.workers.iter().any(holds_table))
            .then_some(())?;
        state.has_recovered = true;
        state.delete_fence();
        Some(())
    }
}

const NO_STALE_COMMIT: &str = "no former owner commits";
const NO_LOST_UPDATE: &str = "an owner reads what its predecessors wrote";
const NO_BYSTANDER: &str = "a take terminates only the owner that it replaces";
const OBSERVE_DELAYS_NOTHING: &str = "no take waits for a transaction in mode Observe";

impl Model for Checked {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut states = Vec::new();
        for isolation in [
            Isolation::ReadCommitted,
            Isolation::RepeatableRead,
            Isolation::Serializable,
        ] {
            for (enters_read_only, enforces) in [(false, true), (true, true), (false, false)] {
                // Either worker can take the key first, so varying one of them covers both roles.
                states.push(State {
                    workers: [
                        Worker {
                            isolation,
                            enters_read_only,
                            ..Worker::default()
                        },
                        Worker::default(),
                    ],
                    database: Database::default(),
                    enforces,
                    sweep: Sweep::Due,
                    has_recovered: false,
                    violation: None,
                });
            }
        }
        states
    }

    fn actions(&self, _: &State, actions: &mut Vec<Action>) {
        actions.extend([Action::Sweeps, Action::Recovers, Action::Enforces]);
        for index in 0..WORKERS {
            actions.extend([
                Action::Steps(index),
                Action::Begins(index),
                Action::RollsBackToSavepoint(index),
                Action::TakeTerminates(index),
                Action::RecoveryTerminates(index),
            ]);
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Steps(index) => self.step(&mut state, index)?,
            Action::Begins(index) => {
                let worker = &mut state.workers[index];
                (worker.isolation != Isolation::ReadCommitted).then_some(())?;
                worker.snapshot.get_or_insert(last.database);
            }
            Action::RollsBackToSavepoint(index) => {
                let worker = &mut state.workers[index];
                (worker.next == Step::Commit && !worker.has_rolled_back).then_some(())?;
                let next = if self.0 == Defect::NoEntryAfterRollback {
                    Step::Read
                } else {
                    Step::CallEnter
                };
                *worker = Worker {
                    next,
                    has_rolled_back: true,
                    locks: Locks::default(),
                    ..*worker
                };
            }
            Action::TakeTerminates(index) => {
                (last.enforces && last.workers[index].next == Step::LockFormerClaim)
                    .then_some(())?;
                let blocker = self.blocker(last, index)?;
                state.workers[blocker].end();
                if last.workers[index].former != Some(blocker) {
                    state.violation = Some(Event::BystanderTerminated);
                }
            }
            Action::RecoveryTerminates(index) => {
                (!last.has_recovered && last.workers[index].locks.table).then_some(())?;
                state.workers[index].end();
            }
            Action::Sweeps => self.sweep(&mut state)?,
            Action::Recovers => self.recover(&mut state)?,
            Action::Enforces => {
                let is_drained = last.workers.iter().all(|worker| !worker.locks.switch);
                state.enforces |= is_drained || self.0 == Defect::EnforcingDoesNotWait;
            }
        }
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(NO_STALE_COMMIT, |_, s: &State| {
                s.violation != Some(Event::StaleCommit)
            }),
            Property::always(NO_LOST_UPDATE, |_, s: &State| {
                s.violation != Some(Event::LostUpdate)
            }),
            Property::always(NO_BYSTANDER, |_, s: &State| {
                s.violation != Some(Event::BystanderTerminated)
            }),
            Property::always(OBSERVE_DELAYS_NOTHING, |model: &Self, s: &State| {
                s.enforces || (0..WORKERS).all(|taker| model.blocker(s, taker).is_none())
            }),
            Property::sometimes(
                "both workers commit, around a sweep and a recovery",
                |_, s: &State| s.database.writes == 2 && s.database.deletions == 2,
            ),
            Property::sometimes(
                "a read-only entry with a snapshot is admitted",
                |_, s: &State| {
                    let worker = s.workers[0];
                    worker.enters_read_only
                        && worker.snapshot.is_some()
                        && worker.next == Step::Commit
                },
            ),
        ]
    }
}

#[test]
fn checked_transactions_are_sound() {
    Checked(Defect::None)
        .checker()
        .spawn_bfs()
        .join()
        .assert_properties();
}

#[test]
fn detects_each_defect() {
    for (defect, property) in [
        (Defect::ClaimIgnored, NO_STALE_COMMIT),
        (Defect::NoAdvisoryLock, NO_STALE_COMMIT),
        (Defect::NoAdvisoryLock, NO_LOST_UPDATE),
        (Defect::CheckBeforeLock, NO_STALE_COMMIT),
        (Defect::NoLockingRead, NO_STALE_COMMIT),
        (Defect::ReadOnlyMissesTake, NO_STALE_COMMIT),
        (Defect::ReadOnlyMissesDeletion, NO_STALE_COMMIT),
        (Defect::LockOnKey, NO_BYSTANDER),
        (Defect::SweepIgnoresLock, NO_STALE_COMMIT),
        (Defect::RecoveryDoesNotWait, NO_STALE_COMMIT),
        (Defect::NoEntryAfterRollback, NO_STALE_COMMIT),
        (Defect::EnforcingDoesNotWait, NO_STALE_COMMIT),
        (Defect::ModeNotReadAgain, NO_STALE_COMMIT),
        (Defect::ObserveLocksClaim, OBSERVE_DELAYS_NOTHING),
    ] {
        println!("{defect:?}");
        let found = HasDiscoveries::AllOf([property].into());
        Checked(defect)
            .checker()
            .finish_when(found)
            .spawn_bfs()
            .join()
            .assert_any_discovery(property);
    }
}

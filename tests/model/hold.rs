//! A model of the worker libraries' rule (docs/development/design.md, The rule of a hold).
//!
//! An owner has one transaction, which can outlast its hold, and one task, which writes once at any time. Its lock can expire
//! without its noticing. A successor acquires the lock when it is free, and takes the key once no transaction has entered.
//! `checked` shows that `enter` and a take exclude each other, so each is one step here.

use stateright::{Checker, HasDiscoveries, Model, Property};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Defect {
    None,
    ReadEnters,
    NoCheckAtCommit,
    /// The library does not ask the database, because the unlock function reported nothing.
    SilentUnlockIsClean,
    NoAnswerIsClean,
    AsksAfterRelease,
    NoEndIsClean,
    OrmChangesAreDropped,
    OrmChangesDoNotEnter,
    DemandIsIgnored,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Hold {
    #[default]
    Running,
    /// The block has ended, and the library has taken one of its two last steps: it asks the database, and releases the lock.
    Ending,
    Ended,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
struct Transaction {
    has_read_in_hold: bool,
    /// Whether one of those reads has written, through a view for example.
    has_hidden_write: bool,
    has_written_in_hold: bool,
    has_orm_changes: bool,
    has_entered: bool,
    has_ended: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Violation {
    StaleCommit,
    FormerOwnerRead,
    HealthyWorkFailed,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
struct State {
    /// Whether triggers refuse the workers' writes without a claim.
    demands_claim: bool,
    hold: Hold,
    transaction: Transaction,
    has_task_run: bool,
    /// The library's conclusion.
    is_clean: bool,
    /// Whether the lock has expired, or the database has not answered.
    has_fault: bool,
    is_lock_free: bool,
    is_taken: bool,
    /// Whether the successor took the key before the block had ended.
    was_lost: bool,
    violation: Option<Violation>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Reads { writes: bool },
    Writes,
    ChangesObject,
    Commits,
    TaskWrites,
    EndsHold { is_answered: bool },
    LockExpires,
    SuccessorTakes,
}

impl State {
    /// Calls `enter` in the transaction. A refusal ends it.
    fn enter(&mut self) -> bool {
        self.transaction.has_entered = !self.is_taken;
        if self.is_taken {
            self.transaction.has_ended = true;
            self.fail();
        }
        !self.is_taken
    }

    fn fail(&mut self) {
        if !self.has_fault {
            self.violation = Some(Violation::HealthyWorkFailed);
        }
    }
}

struct Library(Defect);

impl Library {
    fn defers_reads(&self, state: &State) -> bool {
        match self.0 {
            Defect::ReadEnters => false,
            Defect::DemandIsIgnored => true,
            _ => !state.demands_claim,
        }
    }

    fn read(&self, state: &mut State, writes: bool) {
        if self.defers_reads(state) || state.enter() {
            state.transaction.has_read_in_hold = true;
            state.transaction.has_hidden_write |= writes;
        }
    }

    fn write(state: &mut State) {
        if state.hold == Hold::Running {
            state.transaction.has_written_in_hold = state.enter();
        } else if !state.transaction.has_entered && !state.is_clean {
            state.enter();
        } else if state.was_lost && !state.transaction.has_entered {
            state.violation = Some(Violation::StaleCommit);
        } else if state.demands_claim && !state.transaction.has_entered {
            state.fail();
        }
    }

    fn commit(&self, state: &mut State) {
        let transaction = state.transaction;
        let checks_reads =
            transaction.has_read_in_hold && !state.is_clean && self.0 != Defect::NoCheckAtCommit;
        let flushes = transaction.has_orm_changes && self.0 != Defect::OrmChangesAreDropped;
        if !transaction.has_entered && (checks_reads || flushes) && !state.enter() {
            return;
        }

        let has_work_of_hold = transaction.has_written_in_hold || transaction.has_orm_changes;
        let is_former_owner = state.was_lost || state.is_taken && state.hold == Hold::Running;
        if has_work_of_hold && state.is_taken || transaction.has_hidden_write && is_former_owner {
            state.violation = Some(Violation::StaleCommit);
        } else if transaction.has_read_in_hold && is_former_owner {
            state.violation = Some(Violation::FormerOwnerRead);
        }
        state.transaction = Transaction {
            has_ended: true,
            ..Transaction::default()
        };
    }

    fn write_in_task(state: &mut State) {
        state.has_task_run = true;
        if state.is_clean && state.was_lost {
            state.violation = Some(Violation::StaleCommit);
        }

        // Where triggers demand a claim, no library can get a write past the successor's take.
        let is_refused = match (state.is_clean, state.demands_claim) {
            (true, true) => !state.is_taken,
            (false, false) => state.is_taken,
            _ => false,
        };
        if is_refused {
            state.fail();
        }
    }

    fn ask(&self, state: &mut State, is_answered: bool) {
        state.has_fault |= !is_answered;
        let is_current = match self.0 {
            Defect::SilentUnlockIsClean => true,
            Defect::NoEndIsClean => false,
            Defect::NoAnswerIsClean if !is_answered => true,
            _ => is_answered && !state.is_taken,
        };
        state.is_clean = is_current && (!state.demands_claim || self.0 == Defect::DemandIsIgnored);

        let has_changes = state.transaction.has_orm_changes && !state.transaction.has_ended;
        let enters = !matches!(
            self.0,
            Defect::OrmChangesDoNotEnter | Defect::OrmChangesAreDropped
        );
        if is_current && has_changes && enters {
            state.enter();
        }
    }

    fn end_hold(&self, state: &mut State, is_answered: bool) -> Option<()> {
        let is_first_step = state.hold == Hold::Running;
        (state.hold != Hold::Ended).then_some(())?;
        if is_first_step {
            state.was_lost = state.is_taken;
        }

        if is_first_step == (self.0 == Defect::AsksAfterRelease) {
            state.is_lock_free = true;
        } else {
            self.ask(state, is_answered);
        }
        state.hold = if is_first_step {
            Hold::Ending
        } else {
            Hold::Ended
        };
        Some(())
    }
}

const NO_STALE_COMMIT: &str =
    "no work of a lost hold commits, and no write of a hold follows a take";
const NO_FORMER_OWNER_READS: &str = "a former owner's reading transaction does not commit";
const HEALTHY_WORK_SUCCEEDS: &str = "nothing is refused while no lock expires";
const READER_DELAYS_NOBODY: &str = "a transaction that has only read locks no key";

impl Model for Library {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        [false, true]
            .map(|demands_claim| State {
                demands_claim,
                ..State::default()
            })
            .to_vec()
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let transaction = state.transaction;
        if !transaction.has_ended && state.hold == Hold::Running {
            actions.extend([
                Action::Reads { writes: false },
                Action::Reads { writes: true },
                Action::ChangesObject,
                Action::Writes,
                Action::Commits,
            ]);
        } else if !transaction.has_ended && state.hold == Hold::Ended {
            actions.push(Action::Commits);
            // A transaction that the hold has not used is like the task's.
            actions.extend(transaction.has_read_in_hold.then_some(Action::Writes));
        }

        actions.extend((!state.has_task_run).then_some(Action::TaskWrites));
        actions.extend([
            Action::EndsHold { is_answered: true },
            Action::EndsHold { is_answered: false },
            Action::LockExpires,
            Action::SuccessorTakes,
        ]);
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Reads { writes } => self.read(&mut state, writes),
            Action::Writes => Self::write(&mut state),
            Action::ChangesObject => state.transaction.has_orm_changes = true,
            Action::Commits => self.commit(&mut state),
            Action::TaskWrites => Self::write_in_task(&mut state),
            Action::EndsHold { is_answered } => self.end_hold(&mut state, is_answered)?,
            Action::LockExpires => {
                (!last.is_lock_free).then_some(())?;
                (state.is_lock_free, state.has_fault) = (true, true);
            }
            Action::SuccessorTakes => {
                (last.is_lock_free && !last.transaction.has_entered).then_some(())?;
                state.is_taken = true;
            }
        }
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(NO_STALE_COMMIT, |_, s: &State| {
                s.violation != Some(Violation::StaleCommit)
            }),
            Property::always(NO_FORMER_OWNER_READS, |_, s: &State| {
                s.violation != Some(Violation::FormerOwnerRead)
            }),
            Property::always(HEALTHY_WORK_SUCCEEDS, |_, s: &State| {
                s.violation != Some(Violation::HealthyWorkFailed)
            }),
            Property::always(READER_DELAYS_NOBODY, |_, s: &State| {
                let transaction = s.transaction;
                let may_lock = transaction.has_written_in_hold || transaction.has_orm_changes;
                s.demands_claim || s.hold != Hold::Running || may_lock || !transaction.has_entered
            }),
            Property::sometimes("a transaction outlasts a takeover", |_, s: &State| {
                s.is_clean && s.is_taken && s.transaction.has_read_in_hold
            }),
        ]
    }
}

#[test]
fn the_rule_of_a_hold_is_sound() {
    Library(Defect::None)
        .checker()
        .spawn_bfs()
        .join()
        .assert_properties();
}

#[test]
fn detects_each_defect() {
    for (defect, property) in [
        (Defect::ReadEnters, READER_DELAYS_NOBODY),
        (Defect::NoCheckAtCommit, NO_STALE_COMMIT),
        (Defect::NoCheckAtCommit, NO_FORMER_OWNER_READS),
        (Defect::SilentUnlockIsClean, NO_STALE_COMMIT),
        (Defect::NoAnswerIsClean, NO_STALE_COMMIT),
        (Defect::AsksAfterRelease, HEALTHY_WORK_SUCCEEDS),
        (Defect::NoEndIsClean, HEALTHY_WORK_SUCCEEDS),
        (Defect::OrmChangesAreDropped, NO_STALE_COMMIT),
        (Defect::OrmChangesDoNotEnter, HEALTHY_WORK_SUCCEEDS),
        (Defect::DemandIsIgnored, HEALTHY_WORK_SUCCEEDS),
    ] {
        println!("{defect:?}");
        let found = HasDiscoveries::AllOf([property].into());
        Library(defect)
            .checker()
            .finish_when(found)
            .spawn_bfs()
            .join()
            .assert_any_discovery(property);
    }
}

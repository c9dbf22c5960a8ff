//! A model of opening and closing a PostgreSQL guard (`deletionPolicy: Open`).
//!
//! A boundary is deleted and then recreated with another UID. The opening for the first one, a proof of each
//! one, two writers without a claim, a former owner and an owner above the fence run in any order. A step that holds
//! the installation's lock is atomic.

use stateright::{Checker, Model, Property};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Defect {
    None,
    /// The opening does not compare the boundary's UID.
    UidIgnored,
    /// A proof closes the guard without asking the API server.
    StaleExaminationCloses,
    ClosingDoesNotWait,
    /// The guard reads its state from the transaction's snapshot.
    StateReadFromSnapshot,
    /// The guard counts as closed as soon as it refuses, so the next attempt does not wait.
    NoClosingState,
    /// An opened guard admits no claim but the fence's.
    LaterOwnerRefused,
    /// An opened guard admits every claim.
    EpochIgnored,
    /// Closing does not see the writes of an owner above the fence.
    LaterOwnerHoldsNoLock,
}

/// A writer's claim, compared with the fence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Claim {
    Missing,
    Former,
    Later,
}

/// The claim of each writer.
const CLAIMS: [Claim; 4] = [Claim::Missing, Claim::Missing, Claim::Former, Claim::Later];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Guard {
    #[default]
    Closed,
    Open,
    Closing,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Writer {
    #[default]
    Idle,
    Began(Guard),
    Admitted,
}

/// The steps of a proof. It may fail after any of them, and start again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Examination {
    #[default]
    Install,
    Adopt,
    Close,
    Prove,
}

/// The UIDs of the two boundaries, which are also the indexes of their proofs.
const FIRST: usize = 0;
const SECOND: usize = 1;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    /// The boundary on the API server.
    declared: Option<usize>,
    /// The boundary in the fence's row.
    recorded: Option<usize>,
    guard: Guard,
    has_opened: bool,
    examinations: [Examination; 2],
    writers: [Writer; CLAIMS.len()],
    /// Whether the guard, while open, refused a writer other than the former owner.
    has_stopped_a_job: bool,
    is_second_proven: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Deletes,
    Recreates,
    Opens,
    Examines(usize),
    ExaminationFails(usize),
    Writes(usize),
}

struct Opening(Defect);

impl State {
    fn has_admitted(&self, claim: Claim) -> bool {
        self.writers
            .iter()
            .zip(CLAIMS)
            .any(|(writer, own)| *writer == Writer::Admitted && own == claim)
    }
}

impl Opening {
    fn admits(&self, claim: Claim, at_begin: Guard, now: Guard) -> bool {
        let is_open = now == Guard::Open
            || at_begin == Guard::Open && self.0 == Defect::StateReadFromSnapshot;
        match (claim, self.0) {
            (Claim::Former, defect) => is_open && defect == Defect::EpochIgnored,
            (Claim::Later, Defect::LaterOwnerRefused) => false,
            (Claim::Missing | Claim::Later, _) => is_open,
        }
    }

    fn examine(&self, state: &mut State, uid: usize) -> Option<Examination> {
        let is_declared = state.declared == Some(uid);
        Some(match state.examinations[uid] {
            // The operator ends the first boundary's installations before it handles the second.
            Examination::Install if is_declared || state.declared.is_none() && uid == FIRST => {
                state.recorded = Some(uid);
                Examination::Adopt
            }
            Examination::Install => return None,
            Examination::Adopt if state.guard == Guard::Closed => Examination::Prove,
            Examination::Adopt => {
                (is_declared || self.0 == Defect::StaleExaminationCloses).then_some(())?;
                state.guard = if self.0 == Defect::NoClosingState {
                    Guard::Closed
                } else {
                    Guard::Closing
                };
                Examination::Close
            }
            Examination::Close => {
                let is_drained = !state.has_admitted(Claim::Missing)
                    && (!state.has_admitted(Claim::Later)
                        || self.0 == Defect::LaterOwnerHoldsNoLock);
                (state.guard != Guard::Open
                    && (is_drained || self.0 == Defect::ClosingDoesNotWait))
                    .then_some(())?;
                state.guard = Guard::Closed;
                Examination::Prove
            }
            Examination::Prove => {
                state.is_second_proven |= uid == SECOND;
                Examination::Install
            }
        })
    }
}

const PROVEN_IS_CLOSED: &str = "a proven guard has no write without the current claim";
const JOBS_KEEP_RUNNING: &str = "an opened guard refuses only former owners";
const FORMER_IS_REFUSED: &str = "a former owner is never admitted";
const STAYS_OPEN: &str = "an opened guard stays open until a boundary exists";

impl Model for Opening {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            declared: Some(FIRST),
            recorded: Some(FIRST),
            guard: Guard::Closed,
            has_opened: false,
            examinations: Default::default(),
            writers: Default::default(),
            has_stopped_a_job: false,
            is_second_proven: false,
        }]
    }

    fn actions(&self, _: &State, actions: &mut Vec<Action>) {
        actions.extend([Action::Deletes, Action::Recreates, Action::Opens]);
        for index in 0..2 {
            actions.extend([Action::Examines(index), Action::ExaminationFails(index)]);
        }
        actions.extend((0..CLAIMS.len()).map(Action::Writes));
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Deletes => state.declared = last.declared.filter(|uid| *uid != FIRST),
            Action::Recreates => state.declared = last.declared.or(Some(SECOND)),
            Action::Opens => {
                (last.declared != Some(FIRST)).then_some(())?;
                (last.recorded != Some(SECOND) || self.0 == Defect::UidIgnored).then_some(())?;
                (state.recorded, state.guard, state.has_opened) = (None, Guard::Open, true);
            }
            Action::Examines(uid) => state.examinations[uid] = self.examine(&mut state, uid)?,
            Action::ExaminationFails(uid) => state.examinations[uid] = Examination::Install,
            Action::Writes(index) => {
                state.writers[index] = match last.writers[index] {
                    Writer::Idle => Writer::Began(last.guard),
                    Writer::Began(at_begin) if self.admits(CLAIMS[index], at_begin, last.guard) => {
                        Writer::Admitted
                    }
                    Writer::Began(_) => {
                        state.has_stopped_a_job |=
                            last.guard == Guard::Open && CLAIMS[index] != Claim::Former;
                        Writer::Idle
                    }
                    Writer::Admitted => Writer::Idle,
                };
            }
        }
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(PROVEN_IS_CLOSED, |_, s: &State| {
                !s.is_second_proven || !s.writers.contains(&Writer::Admitted)
            }),
            Property::always(STAYS_OPEN, |_, s: &State| {
                !s.has_opened || s.declared.is_some() || s.guard == Guard::Open
            }),
            Property::always(JOBS_KEEP_RUNNING, |_, s: &State| !s.has_stopped_a_job),
            Property::always(FORMER_IS_REFUSED, |_, s: &State| {
                !s.has_admitted(Claim::Former)
            }),
            Property::sometimes("a later owner writes", |_, s: &State| {
                s.has_admitted(Claim::Later)
            }),
            Property::sometimes("an opened guard is proven again", |_, s: &State| {
                s.has_opened && s.is_second_proven
            }),
        ]
    }
}

#[test]
fn opening_and_adoption_are_sound() {
    Opening(Defect::None)
        .checker()
        .spawn_bfs()
        .join()
        .assert_properties();
}

#[test]
fn detects_each_defect() {
    for (defect, property) in [
        (Defect::UidIgnored, PROVEN_IS_CLOSED),
        (Defect::StaleExaminationCloses, STAYS_OPEN),
        (Defect::ClosingDoesNotWait, PROVEN_IS_CLOSED),
        (Defect::StateReadFromSnapshot, PROVEN_IS_CLOSED),
        (Defect::NoClosingState, PROVEN_IS_CLOSED),
        (Defect::LaterOwnerRefused, JOBS_KEEP_RUNNING),
        (Defect::EpochIgnored, FORMER_IS_REFUSED),
        (Defect::LaterOwnerHoldsNoLock, PROVEN_IS_CLOSED),
    ] {
        println!("{defect:?}");
        Opening(defect)
            .checker()
            .spawn_bfs()
            .join()
            .assert_any_discovery(property);
    }
}

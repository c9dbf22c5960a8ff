//! A model of the operator's recovery of a lock with keys (docs/development/design.md, Standbys and promotions).
//!
//! Workers take one of two keys at a primary, whose log is the list of those takes. A synchronous standby has all of them,
//! and any other successor has a prefix. The operator polls the primary, and after a promotion it compares positions. Writes
//! do not change the state; the properties check, in every state, whose writes the primary would admit.

use stateright::{Checker, HasDiscoveries, Model, Property};

const KEYS: usize = 2;
const MAX_TAKES: u8 = 4;
const MAX_PROMOTIONS: u8 = 2;
/// Stands for the million epochs that a recovery skips, so it exceeds the takes that can be lost.
const MARGIN: u8 = MAX_TAKES;

/// The state of a database after some of its log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Database {
    /// The number of the take whose claim each key admits; 0 means none.
    claims: [u8; KEYS],
    epoch: u8,
    ticket_floor: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Successor {
    Synchronous,
    /// A standby that the primary lists as asynchronous.
    Asynchronous,
    /// A cascading standby, a standby that has left, or a restore.
    Unknown,
}

/// What the operator's last poll has read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Reading {
    timeline: u8,
    position: usize,
    epoch: u8,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
struct State {
    /// The state after each entry of the primary's log.
    log: Vec<Database>,
    timeline: u8,
    /// The length of the log when this primary was promoted.
    fork: usize,
    has_asynchronous_standby: bool,
    takes: u8,
    /// The number of each key's last acknowledged take.
    owners: [u8; KEYS],
    highest_issued: u8,
    has_lost_commits: bool,

    reading: Reading,
    /// Whether the process that made the reading still runs. The status keeps no position.
    knows_position: bool,
    /// The floor of the pending recovery, and whether the operator has applied it.
    recovery: Option<(u8, bool)>,

    has_repeated_epoch: bool,
    has_voided_needlessly: bool,
}

impl State {
    fn database(&self) -> Database {
        self.log.last().copied().unwrap_or_default()
    }

    /// Whether the operator has seen this primary and calls the lock protected.
    fn is_settled(&self) -> bool {
        self.reading.timeline == self.timeline && self.recovery.is_none()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Take(usize),
    /// The successor has this many entries of the log.
    Promote(Successor, usize),
    Poll,
    RestartOperator,
    Void,
    Finish,
}

/// A defect to inject into the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Defect {
    None,
    /// Any server on the next timeline counts as the synchronous standby.
    PositionIgnored,
    /// Reaching the last polled position is enough, although a standby is asynchronous.
    RiskIgnored,
    /// A restarted operator takes the missing position for one that was reached.
    UnknownIsSafe,
    /// A recovery skips no epochs.
    NoMargin,
    /// A second loss keeps the progress of the first recovery.
    SecondLossIgnored,
    /// Each repetition of a recovery voids the claims again.
    NotIdempotent,
}

struct Failover(Defect);

const FORMER_OWNERS_REFUSED: &str = "a settled lock admits no former owner";
const NO_EPOCH_REPEATED: &str = "a settled lock issues no epoch twice";
const NO_NEEDLESS_VOID: &str =
    "claims are voided once, and not after a failover that is known to have lost nothing";

impl Failover {
    fn take(state: &mut State, key: usize) {
        let mut database = state.database();
        state.takes += 1;
        database.epoch += 1;
        database.claims[key] = state.takes;

        state.has_repeated_epoch |= state.is_settled() && database.epoch <= state.highest_issued;
        state.highest_issued = state.highest_issued.max(database.epoch);
        state.owners[key] = state.takes;
        state.log.push(database);
    }

    fn may_promote(state: &State, successor: Successor, length: usize) -> bool {
        match successor {
            Successor::Synchronous => length == state.log.len(),
            Successor::Asynchronous => state.has_asynchronous_standby,
            // One that lacks only the commits since the last poll is the window that the manual states.
            Successor::Unknown => {
                state.reading.timeline == state.timeline && length < state.reading.position
            }
        }
    }

    fn poll(&self, state: &mut State) {
        let before = state.reading;
        let has_reached = state.timeline == before.timeline + 1 && state.fork >= before.position;
        let has_reached = if state.knows_position {
            has_reached || self.0 == Defect::PositionIgnored
        } else {
            self.0 == Defect::UnknownIsSafe
        };
        let is_safe =
            has_reached && (!state.has_asynchronous_standby || self.0 == Defect::RiskIgnored);

        let is_ignored = state.recovery.is_some() && self.0 == Defect::SecondLossIgnored;
        if state.timeline != before.timeline && !is_safe && !is_ignored {
            let could_tell = state.knows_position
                && state.timeline == before.timeline + 1
                && !state.has_asynchronous_standby;
            state.has_voided_needlessly |= could_tell && !state.has_lost_commits;
            let highest = before
                .epoch
                .max(state.recovery.map_or(0, |(floor, _)| floor));
            state.recovery = Some((highest + self.margin() + 1, false));
        }

        let epoch = state.database().epoch.max(before.epoch);
        state.reading = Reading {
            timeline: state.timeline,
            position: state.log.len(),
            epoch,
        };
        state.knows_position = true;
    }

    /// Any replica may repeat this step. It reads the server first, so it works on the primary that was polled last.
    fn void(&self, state: &mut State) -> Option<()> {
        let (floor, was_applied) = state
            .recovery
            .filter(|_| state.reading.timeline == state.timeline)?;
        let database = state.database();
        if database.ticket_floor < floor
            || self.0 == Defect::NotIdempotent && database.claims != [0; KEYS]
        {
            state.has_voided_needlessly |= was_applied && !state.has_lost_commits;
            let epoch = floor.max(database.epoch + self.margin());
            state.log.push(Database {
                claims: [0; KEYS],
                epoch,
                ticket_floor: epoch,
            });
        }
        state.recovery = Some((floor, true));
        Some(())
    }

    fn margin(&self) -> u8 {
        if self.0 == Defect::NoMargin {
            0
        } else {
            MARGIN
        }
    }
}

impl Model for Failover {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let state = |has_asynchronous_standby| State {
            has_asynchronous_standby,
            knows_position: true,
            ..State::default()
        };
        vec![state(false), state(true)]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend([
            Action::Poll,
            Action::RestartOperator,
            Action::Void,
            Action::Finish,
        ]);
        if state.takes < MAX_TAKES {
            actions.extend((0..KEYS).map(Action::Take));
        }
        if state.timeline < MAX_PROMOTIONS {
            for successor in [
                Successor::Synchronous,
                Successor::Asynchronous,
                Successor::Unknown,
            ] {
                let lengths = (0..=state.log.len())
                    .filter(|length| Self::may_promote(state, successor, *length));
                actions.extend(lengths.map(|length| Action::Promote(successor, length)));
            }
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Take(key) => Self::take(&mut state, key),
            Action::Promote(_, length) => {
                state.has_lost_commits |= length < state.log.len();
                state.log.truncate(length);
                (state.timeline, state.fork) = (state.timeline + 1, length);
            }
            Action::Poll => self.poll(&mut state),
            Action::RestartOperator => state.knows_position = false,
            Action::Void => self.void(&mut state)?,
            // The proof that ends a recovery reads the server too.
            Action::Finish => {
                self.poll(&mut state);
                state.recovery.take_if(|(_, is_applied)| *is_applied)?;
            }
        }
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(FORMER_OWNERS_REFUSED, |_, state: &State| {
                let mut claims = state.database().claims.into_iter().zip(state.owners);
                !state.is_settled() || claims.all(|(claim, owner)| claim == 0 || claim == owner)
            }),
            Property::always(NO_EPOCH_REPEATED, |_, state: &State| {
                !state.has_repeated_epoch
            }),
            Property::always(NO_NEEDLESS_VOID, |_, state: &State| {
                !state.has_voided_needlessly
            }),
            Property::sometimes("a claim outlasts a failover", |_, state: &State| {
                let database = state.database();
                state.is_settled()
                    && state.fork == state.log.len()
                    && database.ticket_floor == 0
                    && database.claims[0] > 0
            }),
            Property::sometimes(
                "an owner works after a recovery from a loss",
                |_, state: &State| {
                    state.is_settled() && state.has_lost_commits && state.database().claims[0] > 0
                },
            ),
        ]
    }
}

#[test]
fn a_recovery_refuses_former_owners_and_repeats_no_epoch() {
    Failover(Defect::None)
        .checker()
        .threads(2)
        .spawn_bfs()
        .join()
        .assert_properties();
}

#[test]
fn detects_each_omitted_rule() {
    for (defect, property) in [
        (Defect::PositionIgnored, FORMER_OWNERS_REFUSED),
        (Defect::RiskIgnored, FORMER_OWNERS_REFUSED),
        (Defect::UnknownIsSafe, FORMER_OWNERS_REFUSED),
        (Defect::SecondLossIgnored, FORMER_OWNERS_REFUSED),
        (Defect::NoMargin, NO_EPOCH_REPEATED),
        (Defect::NotIdempotent, NO_NEEDLESS_VOID),
    ] {
        let finish = HasDiscoveries::AllOf([property].into());
        let checker = Failover(defect)
            .checker()
            .finish_when(finish)
            .spawn_bfs()
            .join();
        println!(
            "{defect:?}: {:?}",
            checker.assert_any_discovery(property).into_actions()
        );
    }
}

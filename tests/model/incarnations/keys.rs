//! A lock with keys. Three workers each read a ticket, acquire a key's lock and take its fence, and may stall between
//! any two steps. The lock can expire at any time. The operator need never act, so the properties of claims hold without it.

use stateright::{Model, Property};

use super::server::{Event, Server, assert_properties, assert_violates};

const WORKERS: usize = 3;
/// Stands for the million epochs that are skipped, so it exceeds the takes that can be lost.
const MARGIN: u8 = 4;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Guard {
    /// Each key's epoch and worker. The worker stands for the random part of a claim.
    fences: [Option<(u8, usize)>; 2],
    epoch: u8,
    ticket_floor: u8,
    /// The incarnation of the last take, and the epoch above which its takes began.
    incarnation: u8,
    first_epoch: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Step {
    #[default]
    Idle,
    HasTicket(Ticket),
    HasLock(Ticket),
    /// The take was acknowledged in this incarnation.
    HasClaim(u8),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Ticket {
    position: u8,
    incarnation: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
struct State {
    server: Server<Guard>,
    /// The workers acquire the lock in this order, so of two with one key, the first is the former owner.
    workers: [Step; WORKERS],
    keys: [usize; WORKERS],

    /// The highest epoch that the operator has polled, and the floor of its pending recovery.
    polled: u8,
    recovery: Option<u8>,
    has_polled_here: bool,
    has_seen_rollback: bool,

    highest_issued: u8,
    has_repeated_epoch: bool,
    has_repeated_polled_epoch: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    /// The worker's next step.
    Worker(usize),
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
    /// The first take of any key makes the earlier claims of all others valid again.
    FirstEpochNotCompared,
    /// A ticket is only a position.
    TicketNotMasked,
    /// Instead of a mask, a ticket includes the skipped epochs, and the first take refuses lower tickets.
    TicketOnlySkips,
    /// An incarnation's first take skips no epochs.
    NothingSkipped,
    /// Every take stores a new first epoch.
    EveryTakeIsFirst,
    /// A poll reads the stored epoch, although the next take will skip.
    SkipNotPolled,
    /// The operator does not recover from a rollback.
    RollbackIgnored,
}

#[derive(Debug)]
struct Keys(Defect);

const EARLIER_CLAIMS_REFUSED: &str = "no claim passes in a later incarnation";
const FORMER_OWNERS_REFUSED: &str = "no worker is admitted once a later owner has taken its key";
const HOLDS_UNDISTURBED: &str =
    "a key's last owner keeps a claim of this incarnation, unless a rollback was seen";
const ONE_LOSS_IS_NO_ROLLBACK: &str = "neither restarts nor a single loss count as a rollback";
const ONE_LOSS_REPEATS_NOTHING: &str = "no epoch repeats after a single loss";
const POLLED_EPOCHS_NOT_REPEATED: &str = "no polled epoch repeats once the operator has caught up";

impl Keys {
    fn admits(&self, state: &State, worker: usize) -> bool {
        let Server { guard, here, .. } = state.server;
        let is_current = guard.incarnation == here || self.0 == Defect::IncarnationNotCompared;

        guard.fences[state.keys[worker]].is_some_and(|(epoch, owner)| {
            let is_recent = epoch > guard.first_epoch || self.0 == Defect::FirstEpochNotCompared;
            owner == worker && is_current && is_recent
        })
    }

    /// The number above which the next take's epoch will be.
    fn next_base(&self, server: &Server<Guard>) -> u8 {
        let skips = server.guard.incarnation != server.here && self.0 != Defect::NothingSkipped;
        server.guard.epoch + if skips { MARGIN } else { 0 }
    }

    fn ticket(&self, server: &Server<Guard>) -> Ticket {
        let position = match self.0 {
            Defect::TicketOnlySkips => self.next_base(server),
            _ => server.guard.epoch,
        };
        Ticket {
            position,
            incarnation: server.here,
        }
    }

    fn accepts(&self, server: &Server<Guard>, key: usize, ticket: Ticket) -> bool {
        let guard = &server.guard;
        let is_ours = match self.0 {
            Defect::TicketNotMasked => true,
            Defect::TicketOnlySkips if guard.incarnation == server.here => {
                ticket.position >= guard.first_epoch
            }
            Defect::TicketOnlySkips => ticket.position >= self.next_base(server),
            _ => ticket.incarnation == server.here,
        };

        let lowest = guard.fences[key].map_or(guard.ticket_floor, |(epoch, _)| epoch);
        is_ours && (lowest..=self.ticket(server).position).contains(&ticket.position)
    }

    fn take(&self, state: &mut State, worker: usize) {
        let base = self.next_base(&state.server);
        let Server { guard, here, .. } = &mut state.server;
        if guard.incarnation != *here || self.0 == Defect::EveryTakeIsFirst {
            (guard.incarnation, guard.first_epoch) = (*here, base);
        }
        guard.epoch = base + 1;
        guard.fences[state.keys[worker]] = Some((guard.epoch, worker));

        let has_caught_up = state.has_polled_here && state.recovery.is_none();
        state.has_repeated_polled_epoch |= has_caught_up && guard.epoch <= state.polled;
        state.has_repeated_epoch |= guard.epoch <= state.highest_issued;
        state.highest_issued = state.highest_issued.max(guard.epoch);
    }

    fn step(&self, state: &mut State, worker: usize) -> Option<()> {
        state.workers[worker] = match state.workers[worker] {
            Step::Idle => Step::HasTicket(self.ticket(&state.server)),
            Step::HasTicket(ticket) => {
                let has_acquired =
                    |step: &Step| matches!(step, Step::HasLock(_) | Step::HasClaim(_));
                let is_next = state.workers[..worker].iter().all(has_acquired);
                is_next.then_some(Step::HasLock(ticket))?
            }
            Step::HasLock(ticket) if self.accepts(&state.server, state.keys[worker], ticket) => {
                self.take(state, worker);
                Step::HasClaim(state.server.here)
            }
            Step::HasLock(_) | Step::HasClaim(_) => return None,
        };
        Some(())
    }

    fn poll(&self, state: &mut State) {
        let epoch = match self.0 {
            Defect::SkipNotPolled => state.server.guard.epoch,
            _ => self.next_base(&state.server),
        };

        if epoch < state.polled && self.0 != Defect::RollbackIgnored {
            state.recovery = Some(state.polled + MARGIN);
            state.has_seen_rollback = true;
        }
        state.polled = state.polled.max(epoch);
        state.has_polled_here = true;
    }
}

impl State {
    fn recover(&mut self) -> Option<()> {
        let floor = self.recovery.take()?;
        let guard = &mut self.server.guard;
        guard.epoch = guard.epoch.max(floor);
        (guard.fences, guard.ticket_floor) = ([None; 2], guard.epoch);
        Some(())
    }

    fn is_superseded(&self, worker: usize) -> bool {
        (worker + 1..WORKERS).any(|later| {
            self.keys[later] == self.keys[worker]
                && matches!(self.workers[later], Step::HasClaim(_))
        })
    }

    fn has_current_claim(&self, worker: usize) -> bool {
        self.workers[worker] == Step::HasClaim(self.server.here)
    }
}

impl Model for Keys {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let state = |keys| State {
            keys,
            ..State::default()
        };
        vec![state([0, 0, 0]), state([0, 0, 1]), state([1, 0, 0])]
    }

    fn actions(&self, _: &State, actions: &mut Vec<Action>) {
        actions.extend((0..WORKERS).map(Action::Worker));
        // No step of this model depends on a connection, so a dump is like any other copy.
        actions.extend([Event::Copy, Event::Restart, Event::StartFromCopy].map(Action::Server));
        actions.extend([Action::Poll, Action::Recover]);
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = *last;
        match action {
            Action::Worker(worker) => self.step(&mut state, worker)?,
            Action::Server(event) => {
                state.server.apply(event)?;
                state.has_polled_here &= event == Event::Copy;
            }
            Action::Poll => self.poll(&mut state),
            Action::Recover => state.recover()?,
        }
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(EARLIER_CLAIMS_REFUSED, |model: &Self, state: &State| {
                (0..WORKERS).all(|w| !model.admits(state, w) || state.has_current_claim(w))
            }),
            Property::always(FORMER_OWNERS_REFUSED, |model: &Self, state: &State| {
                (0..WORKERS).all(|w| !model.admits(state, w) || !state.is_superseded(w))
            }),
            Property::always(HOLDS_UNDISTURBED, |model: &Self, state: &State| {
                let mut owners = (0..WORKERS)
                    .filter(|w| state.has_current_claim(*w) && !state.is_superseded(*w));
                state.has_seen_rollback || owners.all(|w| model.admits(state, w))
            }),
            Property::always(ONE_LOSS_IS_NO_ROLLBACK, |_, state: &State| {
                !state.has_seen_rollback || state.server.has_lost_commits && state.server.here > 1
            }),
            Property::always(ONE_LOSS_REPEATS_NOTHING, |_, state: &State| {
                !state.has_repeated_epoch || state.server.here > 1
            }),
            Property::always(POLLED_EPOCHS_NOT_REPEATED, |_, state: &State| {
                !state.has_repeated_polled_epoch
            }),
            Property::sometimes(
                "two starts from one copy repeat an epoch",
                |_, state: &State| state.has_repeated_epoch,
            ),
            Property::sometimes(
                "an owner works after a loss, without the operator",
                |model: &Self, state: &State| {
                    state.server.has_lost_commits
                        && state.polled == 0
                        && model.admits(state, WORKERS - 1)
                },
            ),
        ]
    }
}

#[test]
fn a_claim_and_a_ticket_count_only_in_their_incarnation() {
    assert_properties(Keys(Defect::None));
}

#[test]
fn detects_each_omitted_rule() {
    for (defect, property) in [
        (Defect::IncarnationNotCompared, FORMER_OWNERS_REFUSED),
        (Defect::FirstEpochNotCompared, EARLIER_CLAIMS_REFUSED),
        (Defect::TicketNotMasked, FORMER_OWNERS_REFUSED),
        (Defect::TicketOnlySkips, FORMER_OWNERS_REFUSED),
        (Defect::NothingSkipped, ONE_LOSS_REPEATS_NOTHING),
        (Defect::EveryTakeIsFirst, HOLDS_UNDISTURBED),
        (Defect::SkipNotPolled, ONE_LOSS_IS_NO_ROLLBACK),
        (Defect::RollbackIgnored, POLLED_EPOCHS_NOT_REPEATED),
    ] {
        assert_violates(Keys(defect), property);
    }
}

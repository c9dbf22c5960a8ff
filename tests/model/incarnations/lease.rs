//! A lock with a Lease. Two operators activate the fence in steps, and may stall between any two. Each acts on a cached
//! grant of any age, as a deposed leader does. An epoch is granted to one holder, so it also stands for that holder.

use stateright::{Model, Property};

use super::server::{EVENTS, Event, Server, assert_properties, assert_violates};

const OPERATORS: usize = 2;
const LAST_EPOCH: u8 = 2;

/// A grant, or without a holder a revocation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Owner {
    epoch: u8,
    has_holder: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Guard {
    fence: Owner,
    /// The incarnation of the last activation.
    incarnation: u8,
}

/// What an operator has read on its connection, before it asks the API server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Attempt {
    owner: Owner,
    process: u8,
    here: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Operator {
    #[default]
    Idle,
    Confirming(Attempt),
    Activating(Attempt),
    /// The activation has succeeded, and the status does not say so yet.
    Recording(Owner),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    server: Server<Guard>,
    operators: [Operator; OPERATORS],
    /// Whether each epoch so far has a holder.
    holders: [bool; LAST_EPOCH as usize + 1],
    /// The epoch of the lock on the API server, and the highest that it has reported as active or revoked.
    latest: u8,
    effective: u8,
}

impl State {
    fn owner(&self, epoch: u8) -> Owner {
        Owner {
            epoch,
            has_holder: self.holders[usize::from(epoch)],
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Grant,
    Revoke,
    /// The operator connects, to activate the epoch that its cache shows.
    Connect(usize, u8),
    /// The operator's next step.
    Operator(usize),
    Server(Event),
}

/// A defect to inject into the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Defect {
    None,
    /// The guard does not compare the stored incarnation with the present one.
    IncarnationNotCompared,
    /// The operator readmits the holder that the fence has stored.
    StoredHolderReadmitted,
    /// The operator trusts its cache.
    OwnerNotConfirmed,
    /// Only the activation of the stored epoch is confirmed, and none that raises the fence.
    OnlyReadmissionConfirmed,
    /// A confirmation holds for as long as the connection, instead of the incarnation that was read before it.
    ConnectionTrusted,
    /// An activation that a later epoch supersedes stores the incarnation nevertheless.
    SupersededActivationStores,
    /// A fence that awaits its activation shows no holder, and that passes for a revocation.
    WaitingFenceCountsAsClosed,
}

#[derive(Debug)]
struct Lease(Defect);

const FORMER_OWNERS_REFUSED: &str =
    "no holder is admitted once a later grant or its revocation is in effect";

impl Lease {
    fn admitted(&self, server: &Server<Guard>) -> Option<u8> {
        let Guard { fence, incarnation } = server.guard;
        let is_current = incarnation == server.here || self.0 == Defect::IncarnationNotCompared;
        (fence.has_holder && is_current).then_some(fence.epoch)
    }

    fn connect(&self, server: &Server<Guard>, owner: Owner) -> Operator {
        let attempt = Attempt {
            owner,
            process: server.process,
            here: server.here,
        };

        let is_first = server.guard.incarnation != server.here;
        match self.0 {
            _ if !is_first => Operator::Activating(attempt),
            Defect::WaitingFenceCountsAsClosed if !owner.has_holder => Operator::Recording(owner),
            Defect::OwnerNotConfirmed => Operator::Activating(attempt),
            Defect::OnlyReadmissionConfirmed if owner != server.guard.fence => {
                Operator::Activating(attempt)
            }
            Defect::StoredHolderReadmitted => Operator::Activating(Attempt {
                owner: server.guard.fence,
                ..attempt
            }),
            _ => Operator::Confirming(attempt),
        }
    }

    fn activate(&self, server: &mut Server<Guard>, attempt: Attempt) -> Operator {
        let is_valid = match self.0 {
            Defect::ConnectionTrusted => attempt.process == server.process,
            _ => attempt.here == server.here,
        };
        if !is_valid || attempt.owner.epoch < server.guard.fence.epoch {
            if self.0 == Defect::SupersededActivationStores {
                server.guard.incarnation = server.here;
            }
            return Operator::Idle;
        }

        server.guard = Guard {
            fence: attempt.owner,
            incarnation: server.here,
        };
        Operator::Recording(attempt.owner)
    }

    fn step(&self, state: &mut State, operator: usize) -> Option<()> {
        state.operators[operator] = match state.operators[operator] {
            Operator::Idle => return None,
            Operator::Confirming(attempt) if attempt.owner.epoch == state.latest => {
                Operator::Activating(attempt)
            }
            Operator::Confirming(_) => Operator::Idle,
            Operator::Activating(attempt) => self.activate(&mut state.server, attempt),
            Operator::Recording(owner) => {
                // The resourceVersion refuses the status of an earlier epoch.
                if owner.epoch == state.latest {
                    state.effective = owner.epoch;
                }
                Operator::Idle
            }
        };
        Some(())
    }
}

impl Model for Lease {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.latest < LAST_EPOCH {
            actions.extend([Action::Grant, Action::Revoke]);
        }
        for operator in 0..OPERATORS {
            actions.push(Action::Operator(operator));
            if state.operators[operator] == Operator::Idle {
                actions.extend((1..=state.latest).map(|epoch| Action::Connect(operator, epoch)));
            }
        }
        actions.extend(EVENTS.map(Action::Server));
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = *last;
        match action {
            Action::Grant | Action::Revoke => {
                state.latest += 1;
                state.holders[usize::from(state.latest)] = action == Action::Grant;
            }
            Action::Connect(operator, epoch) => {
                state.operators[operator] = self.connect(&state.server, state.owner(epoch));
            }
            Action::Operator(operator) => self.step(&mut state, operator)?,
            Action::Server(event) => state.server.apply(event)?,
        }
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(FORMER_OWNERS_REFUSED, |model: &Self, state: &State| {
                let admitted = model.admitted(&state.server);
                admitted.is_none_or(|epoch| epoch >= state.effective)
            }),
            Property::sometimes(
                "an owner is readmitted after a loss",
                |model: &Self, state: &State| {
                    let is_admitted = model.admitted(&state.server) == Some(state.effective);
                    state.server.has_lost_commits && is_admitted
                },
            ),
        ]
    }
}

#[test]
fn only_the_latest_owner_is_readmitted() {
    assert_properties(Lease(Defect::None));
}

#[test]
fn detects_each_omitted_rule() {
    for defect in [
        Defect::IncarnationNotCompared,
        Defect::StoredHolderReadmitted,
        Defect::OwnerNotConfirmed,
        Defect::OnlyReadmissionConfirmed,
        Defect::ConnectionTrusted,
        Defect::SupersededActivationStores,
        Defect::WaitingFenceCountsAsClosed,
    ] {
        assert_violates(Lease(defect), FORMER_OWNERS_REFUSED);
    }
}

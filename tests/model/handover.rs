//! A model of the handover at a ServiceAccount boundary: close, confirm, drain and open (docs/development/design.md).
//!
//! Two API servers follow the Role's revisions with any delay, but never go back. Two operators can restart
//! at any time, and can act for any earlier grant or on any earlier revision of the Role, which covers every
//! stall. Minting is modelled in `main.rs`. This model restates the protocol and calls no production code.
//!
//! Every pod always has a write in flight at each server that admits it. There is no clock: such a write
//! stays in flight until the server sees its process end, or until a timer expires that was started after its
//! admission. That is the assumption that the drain outlasts the API server's write deadline.
//!
//! In a scenario with a [`Fault`], pod A can lose its network during the first term, its container can crash and
//! restart, and the pod can end in several ways. If its process ends without a network, no server notices, and
//! its write stays in flight as an [`ORPHAN`].

use stateright::{Checker, HasDiscoveries, Model, Property};

/// A set of pods, one bit each.
type Pods = u8;
const NO_POD: Pods = 0;
const A: Pods = 1;
const B: Pods = 2;
const C: Pods = 4;
/// A replica that never owns the lock.
const STANDBY: Pods = 8;
const ALL_PODS: Pods = A | B | C | STANDBY;
/// Not a pod: the write of a process of the first term that has ended unnoticed.
const ORPHAN: Pods = 16;

/// One revision of the Role. The ID of a wait is the revision that began it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Role {
    epoch: usize,
    pod: Pods,
    enforces: bool,
    /// The drain's ID, and the former owners that it waits for.
    drain: Option<(usize, Pods)>,
    /// The ID of the wait for unknown writers, which delays only the proof.
    unsettled: Option<usize>,
}

impl Role {
    fn admitted(self) -> Pods {
        match (self.enforces, self.drain) {
            (false, _) => ALL_PODS,
            (true, None) => self.pod,
            (true, Some(_)) => NO_POD,
        }
    }
}

/// A wait on one operator's monotonic clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Timer {
    id: usize,
    /// The pods that a server has admitted since the start. Only their writes can outlast the timer.
    admitted_since: Pods,
}

/// An operator's memory, which a restart clears.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Operator {
    drain: Option<Timer>,
    settling: Option<Timer>,
    /// Whether it has seen the contract withdrawn, in order to skip an API server. This can be stale.
    has_withdrawn: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Network {
    #[default]
    Works,
    /// It was lost so recently that the pod's last write to the Lease still looks current.
    JustLost,
    Lost,
}

/// Pod A.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Leader {
    network: Network,
    /// The term during which its first process exited, as the kubelet reports.
    crashed_in: Option<usize>,
    /// Whether its container waits to be restarted.
    is_down: bool,
}

/// Why a pod ends permanently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    Deletion,
    /// It fails, or its node reboots. A lost network may cause that at once.
    Failure,
    FailureThenDeletion,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    /// The newest epoch, as an index into [`Scenario::owners`].
    issued: usize,
    leader: Leader,
    /// The newest epoch whose grant became `Active`.
    active: usize,
    /// Whether the stored status reports `AfterActivation`.
    has_contract: bool,
    revisions: Vec<Role>,
    /// The revision that each API server enforces.
    servers: [usize; 2],
    operators: [Operator; 2],
    in_flight: Pods,
    terminated: Pods,
    /// The terminated pods whose requests the operators take for dropped.
    shut_down: Pods,
    /// Pods whose object is gone, although their process still runs.
    force_deleted: Pods,
    skips: u8,
    releases: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    EpochIsIssued,
    NetworkIsLost,
    LastLeaseWriteAges,
    /// The node has rebooted, or the pod has a new sandbox. Nothing closes the former connections.
    NetworkReturns,
    LeaderCrashes,
    LeaderRestarts,
    LeaderEnds(Ending),
    ServerCatchesUp(usize),
    /// It is deleted, and its network works.
    PodTerminates(Pods),
    PodIsForceDeleted(Pods),
    BoundaryIsDeleted,
    /// Closing needs no memory, so it does not matter which operator does it.
    Closes {
        epoch: usize,
    },
    Confirms(usize),
    /// Gives up on an API server that this operator cannot reach. The other one may still reach it.
    WithdrawsContract(usize),
    OpensUnconfirmed(usize),
    OpensAfterDrain {
        operator: usize,
        revision: usize,
    },
    OpensEarly(usize),
    RecordsActive,
    /// Starts or ends the wait for unknown writers.
    Settles(usize),
    ReportsContract,
    Restarts(usize),
}

/// A rule of the protocol that is removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Defect {
    NoEpochComparison,
    NoCompareAndSwap,
    ConfirmsOneServer,
    DrainStartsBeforeConfirmation,
    NoDrain,
    /// An operator that has no timer assumes that its predecessor waited.
    RestartSkipsDrain,
    /// A timer of an earlier drain counts for a later one.
    DrainIdIsReused,
    /// A takeover during a drain waits only for the latest owner.
    UndrainedPodsAreForgotten,
    ForceDeletionEndsDrain,
    ActiveBeforeOpeningIsConfirmed,
    SkipKeepsContract,
    SkipLeavesRoleSettled,
    /// The Role becomes unsettled only when it is opened, so the contract can return before that.
    WithdrawalIsNotStored,
    /// A timer of an earlier wait for unknown writers counts for a later one.
    UnsettledIdIsReused,
    /// An operator reports a proof from before the other one withdrew the contract.
    CachedProofIsReported,
    EnforceBeginsSettled,
    ReleaseDropsEpoch,
    /// The exit of the former owner's container ends the drain.
    CrashEndsDrain,
    /// Every pod that has ended permanently ends the drain.
    TerminationEndsDrain,
    DeletionIsNotRequired,
    /// A deletion after the exit counts.
    LateDeletionCounts,
    LeaseWriteIsNotRequired,
    /// The write of a successor with the same identity counts as the former owner's.
    ForeignLeaseWriteCounts,
    RestartIsIgnored,
    /// A new process in the former owner's pod does not wait.
    SamePodSkipsDrain,
    ShutdownEndsFullDrain,
}

/// What can happen to pod A, besides crashing, restarting and ending.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    /// Its network always works.
    OnlyExits,
    /// It loses its network, but not just before a deletion ends it. The protocol assumes that.
    LostNetwork,
    LostNetworkDuringShutdown,
    /// Like `LostNetworkDuringShutdown`, but a proxy also keeps a dead client's requests alive, and `FullDrain` is
    /// set.
    BehindProxy,
}

/// The bounds of one check.
#[derive(Clone, Copy, Debug)]
struct Scenario {
    /// The pod of each epoch, or none for a revocation. The first grant is already active and proven.
    owners: &'static [Pods],
    /// The pods that can terminate or be force-deleted.
    exiting: &'static [Pods],
    /// The maximum number of times that an operator stops waiting for a server.
    skips: u8,
    /// The maximum number of times that the boundary is deleted and recreated.
    releases: u8,
    fault: Option<Fault>,
}

struct Handover {
    scenario: Scenario,
    defect: Option<Defect>,
}

fn require(condition: bool) -> Option<()> {
    condition.then_some(())
}

impl State {
    fn revision(&self) -> usize {
        self.revisions.len() - 1
    }

    fn role(&self) -> Role {
        self.revisions[self.revision()]
    }

    /// Starts a write of every running pod that a server admits.
    fn start_writes(&mut self) {
        let [first, second] = self
            .servers
            .map(|revision| self.revisions[revision].admitted());
        let is_silent = self.leader.is_down || self.leader.network != Network::Works;
        let silent = self.terminated | if is_silent { A } else { NO_POD };
        self.in_flight |= (first | second) & !silent;
        for operator in &mut self.operators {
            for timer in operator.drain.iter_mut().chain(&mut operator.settling) {
                timer.admitted_since |= first | second;
            }
        }
    }

    /// Drops the timers of finished waits, which have no further effect.
    fn drop_obsolete_timers(&mut self) {
        let role = self.role();
        for operator in &mut self.operators {
            operator
                .drain
                .take_if(|timer| role.drain.is_none_or(|(id, _)| id != timer.id));
            operator.has_withdrawn &= role.drain.is_some();
            operator
                .settling
                .take_if(|timer| role.unsettled != Some(timer.id));
        }
    }
}

impl Handover {
    fn has(&self, defect: Defect) -> bool {
        self.defect == Some(defect)
    }

    fn is_confirmed(&self, state: &State) -> bool {
        let [first, second] = state.servers.map(|revision| revision == state.revision());
        if self.has(Defect::ConfirmsOneServer) {
            first || second
        } else {
            first && second
        }
    }

    /// The holder identity is taken to name the process. Under any other, every new epoch is drained.
    fn needs_drain(&self, state: &State, previous: Role, next: Role) -> bool {
        let has_restarted = state
            .leader
            .crashed_in
            .is_some_and(|term| (previous.epoch..next.epoch).contains(&term));
        let is_new_process = next.pod == A && has_restarted && !self.has(Defect::SamePodSkipsDrain);
        (previous.pod != next.pod || is_new_process) && !self.has(Defect::NoDrain)
    }

    fn close(&self, state: &mut State, epoch: usize) -> Option<()> {
        let previous = state.role();
        require(epoch >= previous.epoch || self.has(Defect::NoEpochComparison))?;
        require(epoch != previous.epoch || !previous.enforces)?;
        let id = state.revisions.len();
        let mut role = Role {
            epoch,
            pod: self.scenario.owners[epoch],
            enforces: true,
            ..previous
        };
        if !previous.enforces {
            role.unsettled = (!self.has(Defect::EnforceBeginsSettled)).then_some(id);
        } else if previous.drain.is_some() {
            if self.has(Defect::UndrainedPodsAreForgotten) {
                role.drain = Some((id, previous.pod));
            }
        } else if previous.pod != NO_POD && self.needs_drain(state, previous, role) {
            role.drain = Some((
                if self.has(Defect::DrainIdIsReused) {
                    0
                } else {
                    id
                },
                previous.pod,
            ));
        }
        state.revisions.push(role);

        Some(())
    }

    fn start_drain(&self, state: &mut State, operator: usize) -> Option<()> {
        let (id, _) = state.role().drain?;
        require(self.is_confirmed(state) || self.has(Defect::DrainStartsBeforeConfirmation))?;
        let timer = &mut state.operators[operator].drain;
        require(timer.is_none_or(|timer| timer.id != id))?;
        *timer = Some(Timer {
            id,
            admitted_since: NO_POD,
        });
        Some(())
    }

    fn withdraw_contract(&self, state: &mut State, operator: usize) -> Option<()> {
        let role = state.role();
        require(state.skips < self.scenario.skips && role.drain.is_some())?;
        state.skips += 1;
        if role.unsettled.is_none() && !self.has(Defect::WithdrawalIsNotStored) {
            state.revisions.push(Role {
                unsettled: Some(state.revisions.len()),
                ..role
            });
        }
        state.has_contract &= self.has(Defect::SkipKeepsContract);
        state.operators[operator].has_withdrawn = true;
        Some(())
    }

    fn open_unconfirmed(&self, state: &mut State, operator: usize) -> Option<()> {
        let role = state.role();
        require(state.operators[operator].has_withdrawn && role.drain.is_some())?;
        require(role.unsettled.is_some() || self.has(Defect::WithdrawalIsNotStored))?;
        let unsettled = match self.defect {
            Some(Defect::SkipLeavesRoleSettled) => None,
            Some(Defect::UnsettledIdIsReused) => role.unsettled,
            _ => Some(state.revisions.len()),
        };
        state.revisions.push(Role {
            drain: None,
            unsettled,
            ..role
        });
        Some(())
    }

    fn open_after_drain(&self, state: &mut State, operator: usize, revision: usize) -> Option<()> {
        require(revision == state.revision() || self.has(Defect::NoCompareAndSwap))?;
        let role = state.revisions[revision];
        let (id, _) = role.drain?;
        match state.operators[operator]
            .drain
            .filter(|timer| timer.id == id)
        {
            Some(timer) => state.in_flight &= timer.admitted_since,
            None => require(self.has(Defect::RestartSkipsDrain))?,
        }
        state.revisions.push(Role {
            drain: None,
            ..role
        });
        Some(())
    }

    fn open_early(&self, state: &mut State, operator: usize) -> Option<()> {
        let role = state.role();
        let (_, undrained) = role.drain?;
        let vanished = if self.has(Defect::ForceDeletionEndsDrain) {
            state.force_deleted
        } else {
            NO_POD
        };
        let crashed = if self.has(Defect::CrashEndsDrain) && state.leader.is_down {
            A
        } else {
            NO_POD
        };
        require(
            self.scenario.fault != Some(Fault::BehindProxy)
                || self.has(Defect::ShutdownEndsFullDrain),
        )?;
        require(state.operators[operator].drain.is_some())?;
        require(undrained & !(state.shut_down | vanished | crashed) == NO_POD)?;
        state.revisions.push(Role {
            drain: None,
            ..role
        });
        Some(())
    }

    fn issue_epoch(&self, state: &mut State) -> Option<()> {
        state.issued += 1;
        let can_lead = !state.leader.is_down && state.leader.network == Network::Works;
        require(*self.scenario.owners.get(state.issued)? != A || can_lead)
    }

    /// Ends the running process of pod A. The servers drop its write if they see its connections close.
    fn end_process(&self, state: &mut State) {
        let is_noticed = state.leader.network == Network::Works
            && self.scenario.fault != Some(Fault::BehindProxy);
        if state.in_flight & A != NO_POD && !is_noticed {
            state.in_flight |= ORPHAN;
            let timers = state
                .operators
                .iter_mut()
                .flat_map(|operator| [&mut operator.drain, &mut operator.settling]);
            for timer in timers
                .flatten()
                .filter(|timer| timer.admitted_since & A != NO_POD)
            {
                timer.admitted_since |= ORPHAN;
            }
        }
        state.in_flight &= !A;
    }

    fn end_leader(&self, state: &mut State, ending: Ending) -> Option<()> {
        let Leader {
            network,
            crashed_in,
            is_down,
        } = state.leader;
        let is_assumed_away =
            self.scenario.fault == Some(Fault::LostNetwork) && network == Network::JustLost;
        require(ending != Ending::Deletion || !(is_down || is_assumed_away))?;
        self.end_process(state);
        state.terminated |= A;

        let was_deleted = match ending {
            Ending::Deletion => true,
            Ending::Failure => self.has(Defect::DeletionIsNotRequired),
            Ending::FailureThenDeletion => self.has(Defect::LateDeletionCounts),
        };
        let has_written = network != Network::Lost
            || self.has(Defect::LeaseWriteIsNotRequired)
            || (self.has(Defect::ForeignLeaseWriteCounts) && state.issued > 0);
        let has_restarted = crashed_in.is_some() && !is_down && !self.has(Defect::RestartIsIgnored);
        if (was_deleted && has_written && !has_restarted) || self.has(Defect::TerminationEndsDrain)
        {
            state.shut_down |= A;
        }
        Some(())
    }

    /// Applies an event of pod A.
    fn affect_leader(&self, state: &mut State, action: Action) -> Option<()> {
        let Leader {
            network,
            crashed_in,
            is_down,
        } = state.leader;
        match action {
            Action::NetworkIsLost => {
                require(self.scenario.fault != Some(Fault::OnlyExits))?;
                require(network == Network::Works && state.issued == 0 && crashed_in.is_none())?;
                state.leader.network = Network::JustLost;
            }
            Action::LastLeaseWriteAges => {
                require(network == Network::JustLost)?;
                state.leader.network = Network::Lost;
            }
            Action::NetworkReturns => {
                require(is_down)?;
                state.leader.network = Network::Works;
            }
            Action::LeaderCrashes => {
                require(crashed_in.is_none())?;
                self.end_process(state);
                state.leader = Leader {
                    network,
                    crashed_in: Some(state.issued),
                    is_down: true,
                };
            }
            Action::LeaderRestarts => state.leader.is_down = false,
            _ => unreachable!("{action:?} is no event of the leader"),
        }
        Some(())
    }

    fn record_active(&self, state: &mut State) -> Option<()> {
        let role = state.role();
        // The lock's status is written by compare-and-swap, so only the newest grant can become active.
        require(role.epoch == state.issued && role.drain.is_none())?;
        // An unreachable server does not delay this step, because it can only refuse the new owner.
        let may_skip = self.scenario.skips > 0;
        require(
            may_skip
                || self.is_confirmed(state)
                || self.has(Defect::ActiveBeforeOpeningIsConfirmed),
        )?;
        state.active = role.epoch;
        Some(())
    }

    fn settle(&self, state: &mut State, operator: usize) -> Option<()> {
        let role = state.role();
        let id = role.unsettled?;
        require(role.enforces && self.is_confirmed(state))?;
        if let Some(timer) = state.operators[operator]
            .settling
            .filter(|timer| timer.id == id)
        {
            state.in_flight &= timer.admitted_since;
            state.revisions.push(Role {
                unsettled: None,
                ..role
            });
        } else {
            state.operators[operator].settling = Some(Timer {
                id,
                admitted_since: NO_POD,
            });
        }
        Some(())
    }

    fn release(&self, state: &mut State) -> Option<()> {
        require(state.releases < self.scenario.releases)?;
        state.releases += 1;
        state.has_contract = false;
        let role = state.role();
        let epoch = if self.has(Defect::ReleaseDropsEpoch) {
            0
        } else {
            role.epoch
        };
        state.revisions.push(Role {
            epoch,
            enforces: false,
            drain: None,
            ..role
        });
        Some(())
    }

    /// The pods with a write in flight that have neither the active grant nor a later term.
    fn stale_writers(&self, state: &State) -> Pods {
        let owners = &self.scenario.owners[state.active..=state.issued];
        let current = if state.active == 0 { ORPHAN } else { NO_POD };
        owners
            .iter()
            .fold(state.in_flight & !current, |stale, owner| stale & !owner)
    }
}

const NO_STALE_WRITE: &str = "under AfterActivation, no former owner has a write in flight";
const ONE_WRITER: &str = "under AfterActivation, at most one pod has writes in flight";
const NEVER_FALLS: &str = "the Role's epoch never falls";
const OWNER_ADMITTED: &str =
    "under AfterActivation, each reachable server admits the newest active grant";

impl Model for Handover {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let pod = self.scenario.owners[0];
        vec![State {
            issued: 0,
            leader: Leader::default(),
            active: 0,
            has_contract: true,
            revisions: vec![Role {
                epoch: 0,
                pod,
                enforces: true,
                drain: None,
                unsettled: None,
            }],
            servers: [0; 2],
            operators: [Operator::default(); 2],
            in_flight: pod,
            terminated: NO_POD,
            shut_down: NO_POD,
            force_deleted: NO_POD,
            skips: 0,
            releases: 0,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend([
            Action::EpochIsIssued,
            Action::BoundaryIsDeleted,
            Action::RecordsActive,
            Action::ReportsContract,
        ]);
        actions.extend((0..state.servers.len()).map(Action::ServerCatchesUp));
        actions.extend((0..=state.issued).map(|epoch| Action::Closes { epoch }));
        if self.scenario.fault.is_some() && state.terminated & A == NO_POD {
            actions.extend([
                Action::NetworkIsLost,
                Action::LastLeaseWriteAges,
                Action::NetworkReturns,
                Action::LeaderCrashes,
                Action::LeaderRestarts,
            ]);
            actions.extend(
                [
                    Ending::Deletion,
                    Ending::Failure,
                    Ending::FailureThenDeletion,
                ]
                .map(Action::LeaderEnds),
            );
        }
        for &pod in self.scenario.exiting {
            if pod & (state.terminated | state.force_deleted) == NO_POD {
                actions.extend([Action::PodTerminates(pod), Action::PodIsForceDeleted(pod)]);
            }
        }
        for operator in 0..state.operators.len() {
            actions.extend([
                Action::Confirms(operator),
                Action::WithdrawsContract(operator),
                Action::OpensUnconfirmed(operator),
                Action::OpensEarly(operator),
                Action::Settles(operator),
                Action::Restarts(operator),
            ]);
            let draining = state
                .revisions
                .iter()
                .enumerate()
                .filter(|(_, role)| role.drain.is_some());
            actions.extend(
                draining.map(|(revision, _)| Action::OpensAfterDrain { operator, revision }),
            );
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::EpochIsIssued => self.issue_epoch(&mut state)?,
            Action::NetworkIsLost
            | Action::LastLeaseWriteAges
            | Action::NetworkReturns
            | Action::LeaderCrashes
            | Action::LeaderRestarts => self.affect_leader(&mut state, action)?,
            Action::LeaderEnds(ending) => self.end_leader(&mut state, ending)?,
            Action::ServerCatchesUp(server) => {
                require(state.servers[server] < state.revision())?;
                state.servers[server] += 1;
            }
            Action::PodTerminates(pod) => {
                state.terminated |= pod;
                state.shut_down |= pod;
                state.in_flight &= !pod;
            }
            Action::PodIsForceDeleted(pod) => state.force_deleted |= pod,
            Action::BoundaryIsDeleted => self.release(&mut state)?,
            Action::Closes { epoch } => self.close(&mut state, epoch)?,
            Action::Confirms(operator) => self.start_drain(&mut state, operator)?,
            Action::WithdrawsContract(operator) => self.withdraw_contract(&mut state, operator)?,
            Action::OpensUnconfirmed(operator) => self.open_unconfirmed(&mut state, operator)?,
            Action::OpensAfterDrain { operator, revision } => {
                self.open_after_drain(&mut state, operator, revision)?;
            }
            Action::OpensEarly(operator) => self.open_early(&mut state, operator)?,
            Action::RecordsActive => self.record_active(&mut state)?,
            Action::Settles(operator) => self.settle(&mut state, operator)?,
            Action::ReportsContract => {
                let role = state.role();
                let is_proven =
                    role.enforces && role.unsettled.is_none() && self.is_confirmed(&state);
                require(is_proven || self.has(Defect::CachedProofIsReported))?;
                state.has_contract = true;
            }
            Action::Restarts(operator) => state.operators[operator] = Operator::default(),
        }
        state.start_writes();
        if !self.has(Defect::DrainIdIsReused) {
            state.drop_obsolete_timers();
        }
        // The two servers are interchangeable, and so are the two operators.
        state.servers.sort_unstable();
        state.operators.sort_unstable();
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always(NO_STALE_WRITE, |model, s| {
                !s.has_contract || model.stale_writers(s) == NO_POD
            }),
            // A restarted container is admitted until the fence closes, so it can write beside an orphan.
            Property::<Self>::always(ONE_WRITER, |_, s| {
                !s.has_contract || (s.in_flight & ALL_PODS).count_ones() <= 1
            }),
            Property::<Self>::always(NEVER_FALLS, |_, s| {
                s.revisions.is_sorted_by_key(|role| role.epoch)
            }),
            Property::<Self>::always(OWNER_ADMITTED, |model, s| {
                let admits_owner = |revision: &usize| {
                    s.revisions[*revision].admitted() == model.scenario.owners[s.active]
                };
                model.scenario.skips > 0
                    || !s.has_contract
                    || s.active < s.issued
                    || s.servers.iter().all(admits_owner)
            }),
            Property::<Self>::sometimes(
                "the last owner writes under the contract after every fault",
                |model, s| {
                    let Scenario {
                        owners,
                        skips,
                        releases,
                        ..
                    } = model.scenario;
                    s.has_contract
                        && owners[s.active..] == [s.in_flight]
                        && s.skips == skips
                        && s.releases == releases
                },
            ),
        ]
    }
}

const TAKEOVERS: Scenario = Scenario {
    owners: &[A, B, C],
    exiting: &[],
    skips: 0,
    releases: 0,
    fault: None,
};
const ROLLOUT: Scenario = Scenario {
    exiting: &[A, B],
    ..TAKEOVERS
};
const UNREACHABLE_SERVER: Scenario = Scenario {
    owners: &[A, B],
    skips: 2,
    ..TAKEOVERS
};
const RECREATED_BOUNDARY: Scenario = Scenario {
    releases: 1,
    ..TAKEOVERS
};
const LOST_NETWORK: Scenario = Scenario {
    owners: &[A, B],
    fault: Some(Fault::LostNetwork),
    ..TAKEOVERS
};
/// The pod leads again, perhaps with a new process.
const SECOND_TERM: Scenario = Scenario {
    owners: &[A, A],
    ..LOST_NETWORK
};
const BEHIND_PROXY: Scenario = Scenario {
    fault: Some(Fault::BehindProxy),
    ..LOST_NETWORK
};

fn counterexample(
    scenario: Scenario,
    defect: Option<Defect>,
    property: &'static str,
) -> Option<Vec<Action>> {
    let finish = HasDiscoveries::AllOf([property].into());
    let checker = Handover { scenario, defect }
        .checker()
        .finish_when(finish)
        .spawn_bfs()
        .join();
    checker
        .discovery(property)
        .map(stateright::Path::into_actions)
}

fn assert_holds(scenario: Scenario) {
    let checker = Handover {
        scenario,
        defect: None,
    }
    .checker()
    .spawn_bfs()
    .join();
    println!("{} states: {scenario:?}", checker.unique_state_count());
    checker.assert_properties();
}

#[test]
fn handover_holds_when_pods_stall_exit_or_are_force_deleted() {
    assert_holds(ROLLOUT);
}

#[test]
fn handover_holds_with_revocations_and_returning_pods() {
    for owners in [&[A, NO_POD, B][..], &[A, A, B], &[A, B, B], &[A, B, A, C]] {
        assert_holds(Scenario {
            owners,
            ..TAKEOVERS
        });
    }
}

#[test]
fn handover_holds_when_an_api_server_is_skipped() {
    assert_holds(UNREACHABLE_SERVER);
    assert_holds(Scenario {
        skips: 1,
        ..TAKEOVERS
    });
}

#[test]
fn handover_holds_when_the_boundary_is_recreated() {
    assert_holds(RECREATED_BOUNDARY);
}

#[test]
fn handover_holds_when_faults_combine() {
    assert_holds(Scenario {
        skips: 1,
        ..ROLLOUT
    });
    assert_holds(Scenario {
        releases: 1,
        ..ROLLOUT
    });
    assert_holds(Scenario {
        releases: 1,
        ..UNREACHABLE_SERVER
    });
    assert_holds(Scenario {
        skips: 2,
        ..TAKEOVERS
    });
}

#[test]
fn handover_holds_when_the_leader_loses_its_network_crashes_or_ends() {
    for owners in [&[A, B][..], &[A, A], &[A, A, B], &[A, B, A]] {
        assert_holds(Scenario {
            owners,
            ..LOST_NETWORK
        });
    }
    assert_holds(Scenario {
        skips: 1,
        ..LOST_NETWORK
    });
    assert_holds(BEHIND_PROXY);
}

/// Only `FullDrain` covers this, as [`BEHIND_PROXY`] shows.
#[test]
fn a_network_that_is_lost_during_a_shutdown_lets_a_stale_write_through() {
    let scenario = Scenario {
        fault: Some(Fault::LostNetworkDuringShutdown),
        ..LOST_NETWORK
    };
    let history = counterexample(scenario, None, NO_STALE_WRITE).unwrap();
    assert!(
        history.contains(&Action::LeaderEnds(Ending::Deletion)),
        "{history:?}"
    );
    assert!(
        !history.contains(&Action::LastLeaseWriteAges),
        "{history:?}"
    );
}

#[test]
fn an_exit_would_be_evidence_if_the_network_always_worked() {
    for (defect, scenario) in [
        (Defect::CrashEndsDrain, LOST_NETWORK),
        (Defect::TerminationEndsDrain, LOST_NETWORK),
        (Defect::SamePodSkipsDrain, SECOND_TERM),
    ] {
        let scenario = Scenario {
            fault: Some(Fault::OnlyExits),
            ..scenario
        };
        assert_eq!(
            counterexample(scenario, Some(defect), NO_STALE_WRITE),
            None,
            "{defect:?}"
        );
    }
}

#[test]
fn only_a_deletion_ends_the_drain() {
    let model = Handover {
        scenario: LOST_NETWORK,
        defect: None,
    };
    for (end, opens) in [
        (Action::LeaderEnds(Ending::Deletion), true),
        (Action::LeaderEnds(Ending::Failure), false),
        (Action::LeaderCrashes, false),
    ] {
        let history = [
            end,
            Action::EpochIsIssued,
            Action::Closes { epoch: 1 },
            Action::ServerCatchesUp(0),
            Action::ServerCatchesUp(0),
            Action::Confirms(1),
        ];
        let start = model.init_states().remove(0);
        let draining = history
            .into_iter()
            .try_fold(start, |state, action| model.next_state(&state, action));
        assert_eq!(
            model
                .next_state(&draining.unwrap(), Action::OpensEarly(1))
                .is_some(),
            opens,
            "{end:?}"
        );
    }
}

/// A stalls, B exits while it waits, and C must still wait for A.
#[test]
fn drain_ends_early_only_when_the_stalled_owner_has_terminated() {
    let model = Handover {
        scenario: ROLLOUT,
        defect: None,
    };
    let run = |state, actions: &[Action]| {
        actions
            .iter()
            .try_fold(state, |state, action| model.next_state(&state, *action))
    };
    let takeover = |epoch| {
        // Server 0 is always the one that lags most.
        [
            Action::EpochIsIssued,
            Action::Closes { epoch },
            Action::ServerCatchesUp(0),
            Action::ServerCatchesUp(0),
        ]
    };
    let history = [
        &takeover(1)[..],
        &[Action::PodTerminates(B)],
        &takeover(2),
        &[Action::Confirms(1)],
    ]
    .concat();
    let waiting = run(model.init_states().remove(0), &history).unwrap();
    assert_eq!(run(waiting.clone(), &[Action::OpensEarly(1)]), None);
    let opened = run(waiting, &[Action::PodTerminates(A), Action::OpensEarly(1)]).unwrap();
    assert_eq!(opened.role().admitted(), C);
}

#[test]
fn detects_each_removed_rule() {
    for (defect, scenario, property) in [
        (Defect::NoEpochComparison, TAKEOVERS, NEVER_FALLS),
        (Defect::NoCompareAndSwap, TAKEOVERS, NEVER_FALLS),
        (Defect::ConfirmsOneServer, TAKEOVERS, NO_STALE_WRITE),
        (
            Defect::DrainStartsBeforeConfirmation,
            TAKEOVERS,
            NO_STALE_WRITE,
        ),
        (Defect::NoDrain, TAKEOVERS, ONE_WRITER),
        (Defect::RestartSkipsDrain, TAKEOVERS, NO_STALE_WRITE),
        (Defect::DrainIdIsReused, TAKEOVERS, NO_STALE_WRITE),
        (Defect::UndrainedPodsAreForgotten, ROLLOUT, NO_STALE_WRITE),
        (Defect::ForceDeletionEndsDrain, ROLLOUT, NO_STALE_WRITE),
        (
            Defect::ActiveBeforeOpeningIsConfirmed,
            TAKEOVERS,
            OWNER_ADMITTED,
        ),
        (
            Defect::SkipKeepsContract,
            UNREACHABLE_SERVER,
            NO_STALE_WRITE,
        ),
        (
            Defect::WithdrawalIsNotStored,
            UNREACHABLE_SERVER,
            NO_STALE_WRITE,
        ),
        (
            Defect::SkipLeavesRoleSettled,
            UNREACHABLE_SERVER,
            NO_STALE_WRITE,
        ),
        (
            Defect::UnsettledIdIsReused,
            Scenario {
                owners: &[A, B, C],
                ..UNREACHABLE_SERVER
            },
            ONE_WRITER,
        ),
        (
            Defect::CachedProofIsReported,
            UNREACHABLE_SERVER,
            NO_STALE_WRITE,
        ),
        (
            Defect::EnforceBeginsSettled,
            RECREATED_BOUNDARY,
            NO_STALE_WRITE,
        ),
        (Defect::ReleaseDropsEpoch, RECREATED_BOUNDARY, NEVER_FALLS),
        (Defect::CrashEndsDrain, LOST_NETWORK, NO_STALE_WRITE),
        (Defect::TerminationEndsDrain, LOST_NETWORK, NO_STALE_WRITE),
        (Defect::DeletionIsNotRequired, LOST_NETWORK, NO_STALE_WRITE),
        (Defect::LateDeletionCounts, LOST_NETWORK, NO_STALE_WRITE),
        (
            Defect::LeaseWriteIsNotRequired,
            LOST_NETWORK,
            NO_STALE_WRITE,
        ),
        (
            Defect::ForeignLeaseWriteCounts,
            LOST_NETWORK,
            NO_STALE_WRITE,
        ),
        (Defect::RestartIsIgnored, LOST_NETWORK, NO_STALE_WRITE),
        (Defect::SamePodSkipsDrain, SECOND_TERM, NO_STALE_WRITE),
        (Defect::ShutdownEndsFullDrain, BEHIND_PROXY, NO_STALE_WRITE),
    ] {
        let history = counterexample(scenario, Some(defect), property);
        assert!(history.is_some(), "{defect:?} does not violate: {property}");
        println!("{defect:?}: {history:?}");
    }
}

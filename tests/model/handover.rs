//! A model of the handover at a ServiceAccount boundary: close, confirm, drain and open (docs/design.md).
//!
//! Two API servers follow the Role's revisions with any delay, but never go back. Two operators can restart
//! at any time, and can act for any earlier grant or on any earlier revision of the Role, which covers every
//! stall. Minting is modelled in `main.rs`. This model restates the protocol and calls no production code.
//!
//! Every pod always has a write in flight at each server that admits it. There is no clock: such a write
//! stays in flight until its pod terminates, or until a timer expires that was started after its admission.
//! That is the assumption that the drain outlasts the API server's write deadline.
//!
//! In a scenario with a [`Crash`], the leading container of pod A can exit and restart. The fence admits the
//! pod, so the new process writes as soon as it leads, even in a term that no operator has seen. It is assumed
//! not to write before that.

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
    /// The term that the Lease showed when it was read for the current drain. This can be stale.
    term_read: Option<usize>,
}

/// The containers of pod A.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Containers {
    /// The term during which the leading container exited, as the kubelet reports.
    exited_in: Option<usize>,
    /// Whether that container has not led since it restarted.
    is_standby: bool,
    /// Whether another container that could hold the lock has exited.
    has_other_exited: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    /// The Lease's term, as an index into [`Scenario::owners`].
    term: usize,
    /// The newest term that got an epoch. An epoch has the index of its term.
    issued: usize,
    /// The terms that ended without an epoch, one bit each.
    missed: u8,
    containers: Containers,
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
    /// Pods whose object is gone, although their process still runs.
    force_deleted: Pods,
    skips: u8,
    releases: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    EpochIsIssued,
    /// Only with a [`Crash`]. Otherwise, each term begins with its epoch.
    LeaseChangesHands,
    LeaderRestarts,
    OtherContainerRestarts,
    RestartedLeaderContinuesTerm,
    ReadsLease(usize),
    OpensAfterCrash(usize),
    ServerCatchesUp(usize),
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
    /// A crash ends the drain although the holder identity does not name the process.
    IdentityIsIgnored,
    /// The exit of any one container counts as the crash.
    OneExitSuffices,
    /// An exit from before the term counts as the crash.
    EarlierExitCounts,
    MissedTermIsIgnored,
    /// The operator looks for a missed term before the API servers have confirmed the closed fence.
    LeaseIsReadBeforeConfirmation,
    CrashEndsFullDrain,
}

/// The circumstances of a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Crash {
    /// The holder identity changes at each start.
    NamedProcess,
    /// The holder identity is the pod's name, so the restarted container can continue the term.
    PlainName,
    /// Like `NamedProcess`, but a proxy keeps a dead client's requests alive, and `FullDrain` is set.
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
    crash: Option<Crash>,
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
        let [first, second] = self.servers.map(|revision| self.revisions[revision].admitted());
        let standby = if self.containers.is_standby { A } else { NO_POD };
        self.in_flight = (self.in_flight | ((first | second) & !standby)) & !self.terminated;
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
            operator.drain.take_if(|timer| role.drain.is_none_or(|(id, _)| id != timer.id));
            operator.has_withdrawn &= role.drain.is_some();
            operator.term_read.take_if(|_| role.drain.is_none());
            operator.settling.take_if(|timer| role.unsettled != Some(timer.id));
        }
    }
}

impl Handover {
    fn has(&self, defect: Defect) -> bool {
        self.defect == Some(defect)
    }

    fn is_confirmed(&self, state: &State) -> bool {
        let [first, second] = state.servers.map(|revision| revision == state.revision());
        if self.has(Defect::ConfirmsOneServer) { first || second } else { first && second }
    }

    fn close(&self, state: &mut State, epoch: usize) -> Option<()> {
        let previous = state.role();
        require(epoch >= previous.epoch || self.has(Defect::NoEpochComparison))?;
        require(epoch != previous.epoch || !previous.enforces)?;
        let id = state.revisions.len();
        let mut role = Role { epoch, pod: self.scenario.owners[epoch], enforces: true, ..previous };
        if !previous.enforces {
            role.unsettled = (!self.has(Defect::EnforceBeginsSettled)).then_some(id);
        } else if previous.drain.is_some() {
            if self.has(Defect::UndrainedPodsAreForgotten) {
                role.drain = Some((id, previous.pod));
            }
        } else if previous.pod != role.pod && previous.pod != NO_POD && !self.has(Defect::NoDrain) {
            role.drain = Some((if self.has(Defect::DrainIdIsReused) { 0 } else { id }, previous.pod));
        }
        state.revisions.push(role);

        Some(())
    }

    fn start_drain(&self, state: &mut State, operator: usize) -> Option<()> {
        let (id, _) = state.role().drain?;
        require(self.is_confirmed(state) || self.has(Defect::DrainStartsBeforeConfirmation))?;
        let timer = &mut state.operators[operator].drain;
        require(timer.is_none_or(|timer| timer.id != id))?;
        *timer = Some(Timer { id, admitted_since: NO_POD });
        Some(())
    }

    fn withdraw_contract(&self, state: &mut State, operator: usize) -> Option<()> {
        let role = state.role();
        require(state.skips < self.scenario.skips && role.drain.is_some())?;
        state.skips += 1;
        if role.unsettled.is_none() && !self.has(Defect::WithdrawalIsNotStored) {
            state.revisions.push(Role { unsettled: Some(state.revisions.len()), ..role });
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
        state.revisions.push(Role { drain: None, unsettled, ..role });
        Some(())
    }

    fn open_after_drain(&self, state: &mut State, operator: usize, revision: usize) -> Option<()> {
        require(revision == state.revision() || self.has(Defect::NoCompareAndSwap))?;
        let role = state.revisions[revision];
        let (id, _) = role.drain?;
        match state.operators[operator].drain.filter(|timer| timer.id == id) {
            Some(timer) => state.in_flight &= timer.admitted_since,
            None => require(self.has(Defect::RestartSkipsDrain))?,
        }
        state.revisions.push(Role { drain: None, ..role });
        Some(())
    }

    fn open_early(&self, state: &mut State, operator: usize) -> Option<()> {
        let role = state.role();
        let (_, undrained) = role.drain?;
        let vanished = if self.has(Defect::ForceDeletionEndsDrain) { state.force_deleted } else { NO_POD };
        require(
            state.operators[operator].drain.is_some() && undrained & !(state.terminated | vanished) == NO_POD,
        )?;
        state.revisions.push(Role { drain: None, ..role });
        Some(())
    }

    fn begin_term(&self, state: &mut State) -> Option<()> {
        state.missed |= u8::from(state.issued < state.term) << state.term;
        state.term += 1;
        state.containers.is_standby &= *self.scenario.owners.get(state.term)? != A;
        Some(())
    }

    fn restart_leader(&self, state: &mut State) -> Option<()> {
        require(state.containers.exited_in.is_none())?;
        state.containers.exited_in = Some(state.term);
        state.containers.is_standby = true;
        if self.scenario.crash != Some(Crash::BehindProxy) {
            state.in_flight &= !A;
        }
        Some(())
    }

    fn read_lease(&self, state: &mut State, operator: usize) -> Option<()> {
        let operator = &mut state.operators[operator];
        require(operator.drain.is_some() || self.has(Defect::LeaseIsReadBeforeConfirmation))?;
        operator.term_read = Some(state.term);
        Some(())
    }

    fn open_after_crash(&self, state: &mut State, operator: usize) -> Option<()> {
        let role = state.role();
        let operator = state.operators[operator];
        require(operator.drain.is_some() && role.drain?.1 == A && role.pod != A)?;
        require(match self.scenario.crash? {
            Crash::NamedProcess => true,
            Crash::PlainName => self.has(Defect::IdentityIsIgnored),
            Crash::BehindProxy => self.has(Defect::CrashEndsFullDrain),
        })?;
        let admitted = state.revisions.iter().rfind(|role| role.drain.is_none())?.epoch;
        let Containers { exited_in, has_other_exited, .. } = state.containers;
        let has_exited =
            exited_in.is_some_and(|term| term >= admitted || self.has(Defect::EarlierExitCounts));
        require(has_other_exited && (has_exited || self.has(Defect::OneExitSuffices)))?;
        let is_next_term = role.epoch == admitted + 1 && operator.term_read == Some(role.epoch);
        require(is_next_term || self.has(Defect::MissedTermIsIgnored))?;
        state.revisions.push(Role { drain: None, ..role });
        Some(())
    }

    fn record_active(&self, state: &mut State) -> Option<()> {
        let role = state.role();
        // The lock's status is written by compare-and-swap, so only the newest grant can become active.
        require(role.epoch == state.issued && role.drain.is_none())?;
        // An unreachable server does not delay this step, because it can only refuse the new owner.
        let may_skip = self.scenario.skips > 0;
        require(may_skip || self.is_confirmed(state) || self.has(Defect::ActiveBeforeOpeningIsConfirmed))?;
        state.active = role.epoch;
        Some(())
    }

    fn settle(&self, state: &mut State, operator: usize) -> Option<()> {
        let role = state.role();
        let id = role.unsettled?;
        require(role.enforces && self.is_confirmed(state))?;
        if let Some(timer) = state.operators[operator].settling.filter(|timer| timer.id == id) {
            state.in_flight &= timer.admitted_since;
            state.revisions.push(Role { unsettled: None, ..role });
        } else {
            state.operators[operator].settling = Some(Timer { id, admitted_since: NO_POD });
        }
        Some(())
    }

    fn release(&self, state: &mut State) -> Option<()> {
        require(state.releases < self.scenario.releases)?;
        state.releases += 1;
        state.has_contract = false;
        let role = state.role();
        let epoch = if self.has(Defect::ReleaseDropsEpoch) { 0 } else { role.epoch };
        state.revisions.push(Role { epoch, enforces: false, drain: None, ..role });
        Some(())
    }

    /// The pods with a write in flight that have neither the active grant nor a later term.
    fn stale_writers(&self, state: &State) -> Pods {
        let owners = &self.scenario.owners[state.active..=state.term];
        owners.iter().fold(state.in_flight, |stale, owner| stale & !owner)
    }
}

const NO_STALE_WRITE: &str = "under AfterActivation, no former owner has a write in flight";
const ONE_WRITER: &str = "under AfterActivation, at most one pod has writes in flight";
const NEVER_FALLS: &str = "the Role's epoch never falls";
const OWNER_ADMITTED: &str = "under AfterActivation, each reachable server admits the newest active grant";

impl Model for Handover {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let pod = self.scenario.owners[0];
        vec![State {
            term: 0,
            issued: 0,
            missed: 0,
            containers: Containers::default(),
            active: 0,
            has_contract: true,
            revisions: vec![Role { epoch: 0, pod, enforces: true, drain: None, unsettled: None }],
            servers: [0; 2],
            operators: [Operator::default(); 2],
            in_flight: pod,
            terminated: NO_POD,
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
        let epochs = (0..=state.issued).filter(|epoch| state.missed & (1 << epoch) == 0);
        actions.extend(epochs.map(|epoch| Action::Closes { epoch }));
        if self.scenario.crash.is_some() {
            actions.extend([
                Action::LeaseChangesHands,
                Action::LeaderRestarts,
                Action::OtherContainerRestarts,
                Action::RestartedLeaderContinuesTerm,
            ]);
            let operators = 0..state.operators.len();
            actions.extend(
                operators
                    .flat_map(|operator| [Action::ReadsLease(operator), Action::OpensAfterCrash(operator)]),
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
            let draining = state.revisions.iter().enumerate().filter(|(_, role)| role.drain.is_some());
            actions.extend(draining.map(|(revision, _)| Action::OpensAfterDrain { operator, revision }));
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::EpochIsIssued => {
                if self.scenario.crash.is_none() {
                    self.begin_term(&mut state)?;
                }
                state.issued = state.term;
            }
            Action::LeaseChangesHands => self.begin_term(&mut state)?,
            Action::LeaderRestarts => self.restart_leader(&mut state)?,
            Action::OtherContainerRestarts => state.containers.has_other_exited = true,
            Action::RestartedLeaderContinuesTerm => {
                require(
                    self.scenario.crash == Some(Crash::PlainName) && self.scenario.owners[state.term] == A,
                )?;
                state.containers.is_standby = false;
            }
            Action::ReadsLease(operator) => self.read_lease(&mut state, operator)?,
            Action::OpensAfterCrash(operator) => self.open_after_crash(&mut state, operator)?,
            Action::ServerCatchesUp(server) => {
                require(state.servers[server] < state.revision())?;
                state.servers[server] += 1;
            }
            Action::PodTerminates(pod) => state.terminated |= pod,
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
                let is_proven = role.enforces && role.unsettled.is_none() && self.is_confirmed(&state);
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
            Property::<Self>::always(ONE_WRITER, |_, s| !s.has_contract || s.in_flight.count_ones() <= 1),
            Property::<Self>::always(NEVER_FALLS, |_, s| s.revisions.is_sorted_by_key(|role| role.epoch)),
            Property::<Self>::always(OWNER_ADMITTED, |model, s| {
                let admits_owner =
                    |revision: &usize| s.revisions[*revision].admitted() == model.scenario.owners[s.active];
                model.scenario.skips > 0
                    || !s.has_contract
                    || s.active < s.issued
                    || s.servers.iter().all(admits_owner)
            }),
            Property::<Self>::sometimes(
                "the last owner writes under the contract after every fault",
                |model, s| {
                    let Scenario { owners, skips, releases, .. } = model.scenario;
                    s.has_contract
                        && owners[s.active..] == [s.in_flight]
                        && s.skips == skips
                        && s.releases == releases
                },
            ),
        ]
    }
}

const TAKEOVERS: Scenario = Scenario { owners: &[A, B, C], exiting: &[], skips: 0, releases: 0, crash: None };
const ROLLOUT: Scenario = Scenario { exiting: &[A, B], ..TAKEOVERS };
const UNREACHABLE_SERVER: Scenario = Scenario { owners: &[A, B], skips: 2, ..TAKEOVERS };
const RECREATED_BOUNDARY: Scenario = Scenario { releases: 1, ..TAKEOVERS };
const CRASH: Scenario = Scenario { owners: &[A, B], crash: Some(Crash::NamedProcess), ..TAKEOVERS };
const PLAIN_NAME: Scenario = Scenario { crash: Some(Crash::PlainName), ..CRASH };
const BEHIND_PROXY: Scenario = Scenario { crash: Some(Crash::BehindProxy), ..CRASH };
/// The restarted container leads before another pod does.
const SECOND_TERM: Scenario = Scenario { owners: &[A, A, B], ..CRASH };
/// The restarted container takes the Lease back, perhaps before the fence has closed.
const COMEBACK: Scenario = Scenario { owners: &[A, B, A, C], exiting: &[B], ..CRASH };

fn assert_holds(scenario: Scenario) {
    let checker = Handover { scenario, defect: None }.checker().spawn_bfs().join();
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
        assert_holds(Scenario { owners, ..TAKEOVERS });
    }
}

#[test]
fn handover_holds_when_an_api_server_is_skipped() {
    assert_holds(UNREACHABLE_SERVER);
    assert_holds(Scenario { skips: 1, ..TAKEOVERS });
}

#[test]
fn handover_holds_when_the_boundary_is_recreated() {
    assert_holds(RECREATED_BOUNDARY);
}

#[test]
fn handover_holds_when_faults_combine() {
    assert_holds(Scenario { skips: 1, ..ROLLOUT });
    assert_holds(Scenario { releases: 1, ..ROLLOUT });
    assert_holds(Scenario { releases: 1, ..UNREACHABLE_SERVER });
    assert_holds(Scenario { skips: 2, ..TAKEOVERS });
}

#[test]
fn handover_holds_when_a_container_crashes_and_restarts() {
    for scenario in [CRASH, PLAIN_NAME, BEHIND_PROXY, SECOND_TERM, COMEBACK, Scenario { skips: 1, ..CRASH }] {
        assert_holds(scenario);
    }
}

#[test]
fn a_crash_ends_the_drain() {
    let model = Handover { scenario: CRASH, defect: None };
    let history = [
        Action::LeaderRestarts,
        Action::OtherContainerRestarts,
        Action::LeaseChangesHands,
        Action::EpochIsIssued,
        Action::Closes { epoch: 1 },
        Action::ServerCatchesUp(0),
        Action::ServerCatchesUp(0),
        Action::Confirms(1),
        Action::ReadsLease(1),
        Action::OpensAfterCrash(1),
    ];
    let start = model.init_states().remove(0);
    let opened = history.into_iter().try_fold(start, |state, action| model.next_state(&state, action));
    assert_eq!(opened.unwrap().role().admitted(), B);
}

/// A stalls, B exits while it waits, and C must still wait for A.
#[test]
fn drain_ends_early_only_when_the_stalled_owner_has_terminated() {
    let model = Handover { scenario: ROLLOUT, defect: None };
    let run = |state, actions: &[Action]| {
        actions.iter().try_fold(state, |state, action| model.next_state(&state, *action))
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
    let history =
        [&takeover(1)[..], &[Action::PodTerminates(B)], &takeover(2), &[Action::Confirms(1)]].concat();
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
        (Defect::DrainStartsBeforeConfirmation, TAKEOVERS, NO_STALE_WRITE),
        (Defect::NoDrain, TAKEOVERS, ONE_WRITER),
        (Defect::RestartSkipsDrain, TAKEOVERS, NO_STALE_WRITE),
        (Defect::DrainIdIsReused, TAKEOVERS, NO_STALE_WRITE),
        (Defect::UndrainedPodsAreForgotten, ROLLOUT, NO_STALE_WRITE),
        (Defect::ForceDeletionEndsDrain, ROLLOUT, NO_STALE_WRITE),
        (Defect::ActiveBeforeOpeningIsConfirmed, TAKEOVERS, OWNER_ADMITTED),
        (Defect::SkipKeepsContract, UNREACHABLE_SERVER, NO_STALE_WRITE),
        (Defect::WithdrawalIsNotStored, UNREACHABLE_SERVER, NO_STALE_WRITE),
        (Defect::SkipLeavesRoleSettled, UNREACHABLE_SERVER, NO_STALE_WRITE),
        (Defect::UnsettledIdIsReused, Scenario { owners: &[A, B, C], ..UNREACHABLE_SERVER }, ONE_WRITER),
        (Defect::CachedProofIsReported, UNREACHABLE_SERVER, NO_STALE_WRITE),
        (Defect::EnforceBeginsSettled, RECREATED_BOUNDARY, NO_STALE_WRITE),
        (Defect::ReleaseDropsEpoch, RECREATED_BOUNDARY, NEVER_FALLS),
        (Defect::IdentityIsIgnored, PLAIN_NAME, NO_STALE_WRITE),
        (Defect::OneExitSuffices, CRASH, NO_STALE_WRITE),
        (Defect::EarlierExitCounts, SECOND_TERM, NO_STALE_WRITE),
        (Defect::MissedTermIsIgnored, SECOND_TERM, NO_STALE_WRITE),
        (Defect::LeaseIsReadBeforeConfirmation, COMEBACK, NO_STALE_WRITE),
        (Defect::CrashEndsFullDrain, BEHIND_PROXY, NO_STALE_WRITE),
    ] {
        let finish = HasDiscoveries::AllOf([property].into());
        let checker =
            Handover { scenario, defect: Some(defect) }.checker().finish_when(finish).spawn_bfs().join();
        let path = checker.discovery(property);
        assert!(path.is_some(), "{defect:?} does not violate: {property}");
        println!("{defect:?}, {} states: {:?}", checker.unique_state_count(), path.unwrap().into_actions());
    }
}

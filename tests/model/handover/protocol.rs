//! The steps of a handover, and the defects that remove their rules.
//!
//! Two operators can restart at any time, and can act for any earlier grant or on any earlier revision of the Role,
//! which covers every stall. An operator may always wait the full time instead of asking, which covers `FullDrain`.

use super::cluster::{Cluster, Drain, List, NO_POD, Pods, Role, Timer};

/// A rule of the protocol that is removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Defect {
    NoEpochComparison,
    NoCompareAndSwap,
    NoDrain,
    /// A takeover during a drain opens the fence, because the last owner was never admitted.
    TakeoverEndsDrain,
    ConfirmsOneServer,
    TimerStartsBeforeConfirmation,
    /// An operator that has no timer assumes that its predecessor waited.
    RestartSkipsDrain,
    /// A timer of an earlier drain counts for a later one.
    TimerIsReused,
    ActiveBeforeOpeningIsConfirmed,

    AsksOneServer,
    AsksBeforeConfirmation,
    /// A list counts although the operator's own request is not in it.
    NoControlRow,
    UnreadableListIsClear,
    NoBarrier,
    NoBarrierIfNothingWasListed,
    BarrierThroughOneServer,
    BarrierBeforeListIsClear,
    /// The lists and barriers of an earlier wait count for a later one.
    AnswerIsReused,

    /// A new process in the owner's pod does not wait.
    SamePodSkipsDrain,
    /// The drain for a successor in a former owner's pod ends by asking.
    FormerPodAsks,
    OnlySamePodIsFormer,
    /// A former owner's pod that follows a vacancy does not wait.
    VacancySkipsDrain,
    /// An owner that lost the lock during its drain does not count as a former one.
    OnlyAdmittedPodsAreFormer,
    /// A former owner's pod that returns during a drain waits only for the rest of it.
    ReturningPodKeepsTimer,
    /// A restart that the kubelet has just reported does not rule out asking.
    RestartIsIgnored,

    SkipKeepsContract,
    SkipLeavesRoleSettled,
    /// The Role becomes unsettled only when it is opened, so the contract can return before that.
    WithdrawalIsNotStored,
    /// An earlier wait for unknown writers counts for a later one.
    UnsettledIdIsReused,
    /// An operator reports a proof from before the other one withdrew the contract.
    CachedProofIsReported,
    EnforceBeginsSettled,
    ReleaseDropsEpoch,
}

/// The bounds of one check.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scenario {
    /// The pod of each epoch, or none for a vacancy. The first grant is already active and proven.
    pub owners: &'static [Pods],
    pub lists: [List; 2],
    /// The pod whose process can be replaced once, after it has led.
    pub restarting: Pods,
    /// Whether the kubelet reports that restart in time. If not, the Role must have recorded the pod before it.
    pub is_restart_reported: bool,
    /// Whether a wait can take its full time.
    pub has_timers: bool,
    /// Whether other events can fall between the lists and barriers of one wait. That multiplies the states by ten.
    pub asks_in_steps: bool,
    /// The maximum number of times that an operator stops waiting for a server.
    pub skips: u8,
    /// The maximum number of times that the boundary is deleted and recreated.
    pub releases: u8,
}

/// What an operator waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The former owners' writes, while the fence is closed.
    Drain,
    /// The writes of unknown pods, while the owner is admitted.
    Settling,
}

/// What an operator has learned from one server during a wait.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Answer {
    is_list_clear: bool,
    has_passed_barrier: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Wait {
    id: usize,
    /// Only a defect begins a wait before the confirmation.
    began_confirmed: bool,
    timer: Timer,
    answers: [Answer; 2],
}

/// An operator's memory, which a restart clears.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Operator {
    /// Indexed by [`Purpose`].
    waits: [Option<Wait>; 2],
    /// Whether it has seen the contract withdrawn, in order to skip an API server. This can be stale.
    has_withdrawn: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct State {
    pub cluster: Cluster,
    /// The newest epoch, as an index into [`Scenario::owners`].
    pub issued: usize,
    /// The newest epoch whose grant became `Active`.
    pub active: usize,
    /// Whether the stored status reports `AfterActivation`.
    pub has_contract: bool,
    operators: [Operator; 2],
    pub skips: u8,
    pub releases: u8,
}

/// A step of a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Confirms,
    /// Notes the writes in a server's list, and reads it again until those have left.
    AwaitsList(usize),
    SendsBarrier(usize),
    EndsByAnswers,
    /// The three steps above, for both servers and without interruption.
    AsksAndEnds,
    EndsByTimer,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    EpochIsIssued,
    ProcessIsReplaced,
    /// The full time of a drain has passed since then.
    RestartAges,
    ServerCatchesUp(usize),
    BoundaryIsDeleted,
    /// Closing needs no memory, so it does not matter which operator does it.
    Closes {
        epoch: usize,
    },
    Waits(usize, Purpose, Step),
    /// Opens a revision of the Role that was replaced since.
    OpensOutdated {
        revision: usize,
    },
    /// Gives up on an API server that this operator cannot reach. The other one may still reach it.
    WithdrawsContract(usize),
    OpensUnconfirmed(usize),
    RecordsActive,
    ReportsContract,
    Restarts(usize),
}

pub(super) struct Handover {
    pub scenario: Scenario,
    pub defect: Option<Defect>,
}

fn require(condition: bool) -> Option<()> {
    condition.then_some(())
}

impl Purpose {
    fn id_in(self, role: Role) -> Option<usize> {
        match self {
            Self::Drain => role.drain.map(|drain| drain.id),
            Self::Settling => role.unsettled.filter(|_| role.enforces),
        }
    }
}

impl State {
    pub(super) fn new(scenario: Scenario) -> Self {
        Self {
            cluster: Cluster::new(scenario.owners[0], scenario.lists),
            issued: 0,
            active: 0,
            has_contract: true,
            operators: [Operator::default(); 2],
            skips: 0,
            releases: 0,
        }
    }

    fn for_each_wait(&mut self, mut visit: impl FnMut(&mut Wait)) {
        for operator in &mut self.operators {
            if let Some(wait) = &mut operator.waits[0] {
                visit(wait);
            }
            if let Some(wait) = &mut operator.waits[1] {
                visit(wait);
            }
        }
    }

    /// Drops the memory of finished waits, which has no further effect.
    fn drop_finished_waits(&mut self) {
        let role = self.cluster.role();
        for operator in &mut self.operators {
            operator.has_withdrawn &= role.drain.is_some();
            for purpose in [Purpose::Drain, Purpose::Settling] {
                operator.waits[purpose as usize]
                    .take_if(|wait| purpose.id_in(role) != Some(wait.id));
            }
        }
    }

    /// The two servers are interchangeable, and so are the two operators.
    fn sort(&mut self) {
        if self.cluster.servers[0] > self.cluster.servers[1] {
            self.cluster.servers.swap(0, 1);
            self.for_each_wait(|wait| wait.answers.swap(0, 1));
        }
        if self.operators[0] > self.operators[1] {
            self.operators.swap(0, 1);
        }
    }
}

impl Handover {
    fn has(&self, defect: Defect) -> bool {
        self.defect == Some(defect)
    }

    /// Lists the actions that may be possible. [`Self::apply`] decides.
    pub(super) fn candidates(&self, state: &State, actions: &mut Vec<Action>) {
        let role = state.cluster.role();
        actions.extend([Action::RecordsActive, Action::ReportsContract]);
        if state.issued + 1 < self.scenario.owners.len() {
            actions.push(Action::EpochIsIssued);
        }
        if self.scenario.restarting != NO_POD && state.cluster.restart.is_none() {
            actions.push(Action::ProcessIsReplaced);
        }
        if self.has_recent_restart(&state.cluster) {
            actions.push(Action::RestartAges);
        }
        if state.releases < self.scenario.releases {
            actions.push(Action::BoundaryIsDeleted);
        }
        for (index, server) in state.cluster.servers.iter().enumerate() {
            if server.revision < state.cluster.revision() {
                actions.push(Action::ServerCatchesUp(index));
            }
        }

        for epoch in 0..=state.issued {
            let is_new = epoch != role.epoch || !role.enforces;
            if is_new && (epoch >= role.epoch || self.has(Defect::NoEpochComparison)) {
                actions.push(Action::Closes { epoch });
            }
        }
        if self.has(Defect::NoCompareAndSwap) {
            let outdated = 0..state.cluster.revision();
            actions.extend(outdated.map(|revision| Action::OpensOutdated { revision }));
        }
        for operator in 0..state.operators.len() {
            self.candidates_of(state, operator, actions);
        }
    }

    fn candidates_of(&self, state: &State, operator: usize, actions: &mut Vec<Action>) {
        let (role, memory) = (state.cluster.role(), state.operators[operator]);
        if memory != Operator::default() {
            actions.push(Action::Restarts(operator));
        }
        if role.drain.is_some() && state.skips < self.scenario.skips {
            actions.push(Action::WithdrawsContract(operator));
        }
        if role.drain.is_some() && memory.has_withdrawn {
            actions.push(Action::OpensUnconfirmed(operator));
        }

        for purpose in [Purpose::Drain, Purpose::Settling] {
            let Some(id) = purpose.id_in(role) else {
                continue;
            };
            let mut offer = |step| actions.push(Action::Waits(operator, purpose, step));
            let Some(wait) = memory.waits[purpose as usize].filter(|wait| wait.id == id) else {
                offer(Step::Confirms);
                if self.has(Defect::RestartSkipsDrain) {
                    offer(Step::EndsByTimer);
                }
                continue;
            };

            if self.scenario.has_timers {
                offer(Step::EndsByTimer);
            }
            if !self.may_ask(&state.cluster, purpose, wait) {
                continue;
            }
            if !self.scenario.asks_in_steps {
                offer(Step::AsksAndEnds);
                continue;
            }

            if self.is_answered(wait) {
                offer(Step::EndsByAnswers);
            }
            for (server, answer) in wait.answers.into_iter().enumerate() {
                if !answer.is_list_clear {
                    offer(Step::AwaitsList(server));
                }
                if !answer.has_passed_barrier && self.may_send_barrier(wait, server) {
                    offer(Step::SendsBarrier(server));
                }
            }
        }
    }

    pub(super) fn apply(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::EpochIsIssued => state.issued += 1,
            Action::ProcessIsReplaced => self.replace_process(&mut state)?,
            Action::RestartAges => state.cluster.restart.as_mut()?.has_kept_requests = false,
            Action::ServerCatchesUp(server) => state.cluster.servers[server].revision += 1,
            Action::BoundaryIsDeleted => self.release(&mut state),
            Action::Closes { epoch } => self.close(&mut state.cluster, epoch),
            Action::Waits(operator, purpose, step) => {
                self.wait(&mut state, operator, purpose, step)?;
            }
            Action::OpensOutdated { revision } => {
                let mut role = state.cluster.revisions[revision];
                role.drain.take()?;
                state.cluster.revisions.push(role);
            }
            Action::WithdrawsContract(operator) => self.withdraw_contract(&mut state, operator),
            Action::OpensUnconfirmed(_) => self.open_unconfirmed(&mut state.cluster)?,
            Action::RecordsActive => self.record_active(&mut state)?,
            Action::ReportsContract => self.report_contract(&mut state)?,
            Action::Restarts(operator) => state.operators[operator] = Operator::default(),
        }

        let admitted = state.cluster.start_writes();
        state.for_each_wait(|wait| wait.timer.admitted_since |= admitted);
        if !self.has(Defect::TimerIsReused) && !self.has(Defect::AnswerIsReused) {
            state.drop_finished_waits();
        }
        state.sort();
        Some(state)
    }

    fn replace_process(&self, state: &mut State) -> Option<()> {
        let (pod, role) = (self.scenario.restarting, state.cluster.role());
        let owners = &self.scenario.owners[..=state.issued];
        let epoch = owners.iter().rposition(|owner| *owner == pod)?;
        let is_recorded = state.cluster.revisions.iter().any(|role| role.pod == pod);
        require((is_recorded && role.enforces) || self.scenario.is_restart_reported)?;

        state.cluster.restart(pod, epoch);
        state.for_each_wait(|wait| wait.timer.note_restart(pod));
        Some(())
    }

    // --- Close ---

    fn close(&self, cluster: &mut Cluster, epoch: usize) {
        let (previous, id) = (cluster.role(), cluster.revisions.len());
        let is_forgotten = self.has(Defect::OnlyAdmittedPodsAreFormer) && previous.drain.is_some();
        let mut role = Role {
            epoch,
            pod: self.scenario.owners[epoch],
            former: previous.former | if is_forgotten { NO_POD } else { previous.pod },
            enforces: true,
            ..previous
        };
        if previous.enforces {
            role.drain = self.next_drain(cluster, role);
        } else {
            role.unsettled = (!self.has(Defect::EnforceBeginsSettled)).then_some(id);
        }
        cluster.revisions.push(role);
    }

    /// The holder identity is taken to name the process. Under any other, every new epoch is drained.
    fn next_drain(&self, cluster: &Cluster, next: Role) -> Option<Drain> {
        let (previous, id) = (cluster.role(), cluster.revisions.len());
        let is_new_process = cluster.restart.is_some_and(|restart| {
            restart.pod == next.pod && (previous.epoch..next.epoch).contains(&restart.epoch)
        });
        if previous.pod == next.pod && (!is_new_process || self.has(Defect::SamePodSkipsDrain)) {
            return previous.drain;
        }

        let former = match self.defect {
            Some(Defect::OnlySamePodIsFormer) => previous.pod,
            Some(Defect::VacancySkipsDrain) if previous.pod == NO_POD => NO_POD,
            _ => next.former,
        };
        let returns = former & next.pod != NO_POD;
        let is_full = returns && !self.has(Defect::FormerPodAsks);
        match previous.drain {
            Some(_) if self.has(Defect::TakeoverEndsDrain) => None,
            Some(drain) if !returns || self.has(Defect::ReturningPodKeepsTimer) => {
                Some(Drain { is_full, ..drain })
            }
            None if self.has(Defect::NoDrain) || (previous.pod == NO_POD && !returns) => None,
            _ => Some(Drain { id, is_full }),
        }
    }

    // --- Confirm, drain and open ---

    fn is_confirmed(&self, cluster: &Cluster) -> bool {
        let [first, second] = cluster
            .servers
            .map(|server| server.revision == cluster.revision());
        if self.has(Defect::ConfirmsOneServer) {
            first || second
        } else {
            first && second
        }
    }

    /// Whether the kubelet shows that the owner's pod has just restarted.
    fn has_recent_restart(&self, cluster: &Cluster) -> bool {
        self.scenario.is_restart_reported
            && cluster.restart.is_some_and(|restart| {
                restart.has_kept_requests && restart.pod == cluster.role().pod
            })
    }

    fn may_ask(&self, cluster: &Cluster, purpose: Purpose, wait: Wait) -> bool {
        let drain = cluster.role().drain.filter(|_| purpose == Purpose::Drain);
        drain.is_none_or(|drain| !drain.is_full)
            && (!self.has_recent_restart(cluster) || self.has(Defect::RestartIsIgnored))
            && (wait.began_confirmed || self.has(Defect::AsksBeforeConfirmation))
    }

    fn may_send_barrier(&self, wait: Wait, server: usize) -> bool {
        match self.defect {
            Some(Defect::NoBarrier) => false,
            Some(Defect::BarrierBeforeListIsClear) => true,
            Some(Defect::AsksOneServer) => wait.answers.iter().any(|answer| answer.is_list_clear),
            _ => wait.answers[server].is_list_clear,
        }
    }

    fn is_answered(&self, wait: Wait) -> bool {
        let [first, second] = wait.answers;
        let are_clear = first.is_list_clear && second.is_list_clear;
        let have_passed = first.has_passed_barrier && second.has_passed_barrier;
        match self.defect {
            Some(Defect::AsksOneServer) => have_passed,
            Some(Defect::NoBarrier) => are_clear,
            Some(Defect::BarrierThroughOneServer) => are_clear && first.has_passed_barrier,
            _ => are_clear && have_passed,
        }
    }

    fn wait(&self, state: &mut State, operator: usize, purpose: Purpose, step: Step) -> Option<()> {
        let cluster = &mut state.cluster;
        let wait = &mut state.operators[operator].waits[purpose as usize];
        match step {
            Step::Confirms => *wait = Some(self.begin_wait(cluster, purpose, *wait)?),
            Step::AwaitsList(server) => self.await_list(cluster, wait.as_mut()?, server)?,
            Step::SendsBarrier(server) => {
                cluster.servers[server].cancelled = NO_POD;
                wait.as_mut()?.answers[server].has_passed_barrier = true;
            }
            Step::EndsByAnswers => self.end_wait(cluster, purpose, (*wait)?.began_confirmed)?,
            Step::AsksAndEnds => {
                for server in 0..2 {
                    self.wait(state, operator, purpose, Step::AwaitsList(server))?;
                    self.wait(state, operator, purpose, Step::SendsBarrier(server))?;
                }
                self.wait(state, operator, purpose, Step::EndsByAnswers)?;
            }
            Step::EndsByTimer => {
                if let Some(wait) = wait {
                    require(
                        wait.began_confirmed || self.has(Defect::TimerStartsBeforeConfirmation),
                    )?;
                    cluster.expire(wait.timer);
                }
                self.end_wait(
                    cluster,
                    purpose,
                    wait.is_some_and(|wait| wait.began_confirmed),
                )?;
            }
        }
        Some(())
    }

    fn begin_wait(&self, cluster: &Cluster, purpose: Purpose, last: Option<Wait>) -> Option<Wait> {
        let mut wait = Wait {
            id: purpose.id_in(cluster.role())?,
            began_confirmed: self.is_confirmed(cluster),
            timer: cluster.start_timer(),
            answers: [Answer::default(); 2],
        };
        match (self.defect, last) {
            (Some(Defect::TimerStartsBeforeConfirmation | Defect::AsksBeforeConfirmation), _) => {
                return Some(wait);
            }
            (Some(Defect::TimerIsReused), Some(last)) => wait.timer = last.timer,
            (Some(Defect::AnswerIsReused), Some(last)) => wait.answers = last.answers,
            _ => {}
        }
        wait.began_confirmed.then_some(wait)
    }

    fn await_list(&self, cluster: &mut Cluster, wait: &mut Wait, server: usize) -> Option<()> {
        let (server, answer) = (&mut cluster.servers[server], &mut wait.answers[server]);
        if self.has(Defect::NoBarrierIfNothingWasListed) && server.running == NO_POD {
            answer.has_passed_barrier = true;
        }
        match server.list {
            List::Complete => server.cancel_writes(),
            List::Empty => require(self.has(Defect::NoControlRow))?,
            List::Unreadable => require(self.has(Defect::UnreadableListIsClear))?,
        }
        answer.is_list_clear = true;
        Some(())
    }

    /// Opens the fence, or allows the proof.
    fn end_wait(&self, cluster: &mut Cluster, purpose: Purpose, was_confirmed: bool) -> Option<()> {
        require(was_confirmed || self.is_confirmed(cluster))?;
        let mut role = cluster.role();
        match purpose {
            Purpose::Drain => role.drain = None,
            Purpose::Settling => role.unsettled = None,
        }
        cluster.revisions.push(role);
        Some(())
    }

    fn record_active(&self, state: &mut State) -> Option<()> {
        let role = state.cluster.role();
        // The lock's status is written by compare-and-swap, so only the newest grant can become active.
        require(state.active < state.issued && role.epoch == state.issued && role.drain.is_none())?;
        // An unreachable server does not delay this step, because it can only refuse the new owner.
        let may_skip = self.scenario.skips > 0;
        require(
            may_skip
                || self.is_confirmed(&state.cluster)
                || self.has(Defect::ActiveBeforeOpeningIsConfirmed),
        )?;
        state.active = role.epoch;
        Some(())
    }

    // --- Lose and regain the contract ---

    fn withdraw_contract(&self, state: &mut State, operator: usize) {
        let role = state.cluster.role();
        state.skips += 1;
        if role.unsettled.is_none() && !self.has(Defect::WithdrawalIsNotStored) {
            let unsettled = Some(state.cluster.revisions.len());
            state.cluster.revisions.push(Role { unsettled, ..role });
        }
        state.has_contract &= self.has(Defect::SkipKeepsContract);
        state.operators[operator].has_withdrawn = true;
    }

    fn open_unconfirmed(&self, cluster: &mut Cluster) -> Option<()> {
        let role = cluster.role();
        require(role.unsettled.is_some() || self.has(Defect::WithdrawalIsNotStored))?;

        // The full time has passed since the drain began, but the skipped server may have admitted anything.
        let began_in = cluster.revisions[role.drain?.id].epoch;
        cluster.expire(Timer {
            admitted_since: Pods::MAX,
            began_after_restart: cluster.restart.is_some_and(|restart| {
                self.scenario.owners[began_in] == restart.pod && restart.epoch < began_in
            }),
        });

        let unsettled = match self.defect {
            Some(Defect::SkipLeavesRoleSettled) => None,
            Some(Defect::UnsettledIdIsReused) => role.unsettled,
            _ => Some(cluster.revisions.len()),
        };
        cluster.revisions.push(Role {
            drain: None,
            unsettled,
            ..role
        });
        Some(())
    }

    fn release(&self, state: &mut State) {
        state.releases += 1;
        state.has_contract = false;
        let role = state.cluster.role();
        let epoch = if self.has(Defect::ReleaseDropsEpoch) {
            0
        } else {
            role.epoch
        };
        state.cluster.revisions.push(Role {
            epoch,
            enforces: false,
            drain: None,
            ..role
        });
    }

    fn report_contract(&self, state: &mut State) -> Option<()> {
        let role = state.cluster.role();
        let is_proven =
            role.enforces && role.unsettled.is_none() && self.is_confirmed(&state.cluster);
        require(!state.has_contract && (is_proven || self.has(Defect::CachedProofIsReported)))?;
        state.has_contract = true;
        Some(())
    }
}

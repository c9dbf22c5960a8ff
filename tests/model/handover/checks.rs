//! The properties of the handover, the scenarios in which they hold, and the defects that break them.

use stateright::{Checker, HasDiscoveries, Model, Property};

use super::{
    cluster::{A, ALL_PODS, B, C, ENDED_PROCESS, List, NO_POD, Pods},
    protocol::{Action, Defect, Handover, Scenario, State},
};

const NO_STALE_WRITE: &str = "under AfterActivation, no former owner has a write in flight";
const ONE_WRITER: &str = "under AfterActivation, at most one pod has writes in flight";
const NEVER_FALLS: &str = "the Role's epoch never falls";
const OWNER_ADMITTED: &str =
    "under AfterActivation, each reachable server admits the newest active grant";
const LAST_OWNER_WRITES: &str = "the last owner writes under the contract after every fault";

/// The writers with a write in flight that have neither the active grant nor a later term.
fn stale_writers(scenario: Scenario, state: &State) -> Pods {
    let mut writers = state.cluster.in_flight();
    if let Some(restart) = state.cluster.restart
        && restart.epoch >= state.active
    {
        writers &= !ENDED_PROCESS;
    }
    scenario.owners[state.active..=state.issued]
        .iter()
        .fold(writers, |writers, owner| writers & !owner)
}

impl Model for Handover {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::new(self.scenario)]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        self.candidates(state, actions);
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        self.apply(last, action)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always(NO_STALE_WRITE, |model, s| {
                !s.has_contract || stale_writers(model.scenario, s) == NO_POD
            }),
            // A restarted container is admitted until the fence closes, so it can write beside its ended process.
            Property::<Self>::always(ONE_WRITER, |_, s| {
                !s.has_contract || (s.cluster.in_flight() & ALL_PODS).count_ones() <= 1
            }),
            Property::<Self>::always(NEVER_FALLS, |_, s| {
                s.cluster.revisions.is_sorted_by_key(|role| role.epoch)
            }),
            Property::<Self>::always(OWNER_ADMITTED, |model, s| {
                let owner = model.scenario.owners[s.active];
                let mut servers = s.cluster.servers.iter();
                model.scenario.skips > 0
                    || !s.has_contract
                    || s.active < s.issued
                    || servers
                        .all(|server| s.cluster.revisions[server.revision].admitted() == owner)
            }),
            Property::<Self>::sometimes(LAST_OWNER_WRITES, |model, s| {
                let scenario = model.scenario;
                s.has_contract
                    && scenario.owners[s.active..] == [s.cluster.in_flight()]
                    && s.skips == scenario.skips
                    && s.releases == scenario.releases
                    && (scenario.restarting == NO_POD
                        || s.cluster
                            .restart
                            .is_some_and(|restart| restart.epoch < s.active))
            }),
        ]
    }
}

const TAKEOVER: Scenario = Scenario {
    owners: &[A, B],
    lists: [List::Complete; 2],
    restarting: NO_POD,
    is_restart_reported: false,
    has_timers: true,
    asks_in_steps: true,
    skips: 0,
    releases: 0,
};
const TAKEOVERS: Scenario = Scenario {
    owners: &[A, B, C],
    ..TAKEOVER
};
const EMPTY_LIST: Scenario = Scenario {
    lists: [List::Complete, List::Empty],
    ..TAKEOVER
};
const UNREADABLE_LIST: Scenario = Scenario {
    lists: [List::Complete, List::Unreadable],
    ..TAKEOVER
};
const UNREACHABLE_SERVER: Scenario = Scenario {
    skips: 2,
    asks_in_steps: false,
    ..TAKEOVER
};
/// Every pod is admitted for a while, and then only the unchanged owner.
const ENFORCEMENT_BEGINS: Scenario = Scenario {
    owners: &[A],
    releases: 1,
    ..TAKEOVER
};
const RECREATED_BOUNDARY: Scenario = Scenario {
    releases: 1,
    asks_in_steps: false,
    ..TAKEOVERS
};

/// The pod leads, restarts and leads again, perhaps while no operator runs.
const MISSED_TERM: Scenario = Scenario {
    is_restart_reported: true,
    ..returning(&[A, B, B])
};
const RESTART_BEFORE_ENFORCEMENT: Scenario = Scenario {
    owners: &[A, A],
    restarting: A,
    is_restart_reported: true,
    has_timers: false,
    ..RECREATED_BOUNDARY
};

/// The last owner's pod has led before, perhaps with another process.
const fn returning(owners: &'static [Pods]) -> Scenario {
    Scenario {
        owners,
        restarting: owners[owners.len() - 1],
        ..TAKEOVER
    }
}

/// A history that violates a safety property, or that reaches [`LAST_OWNER_WRITES`].
fn history(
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
    let defect = None;
    let checker = Handover { scenario, defect }.checker().spawn_bfs().join();
    println!("{} states: {scenario:?}", checker.unique_state_count());
    checker.assert_properties();
}

#[track_caller]
fn assert_detected(defect: Defect, scenario: Scenario, property: &'static str) {
    let history = history(scenario, Some(defect), property);
    assert!(history.is_some(), "{defect:?} does not violate: {property}");
    println!("{defect:?}: {history:?}");
}

/// Whether the last owner can be admitted under the contract although no timer expires.
fn ends_by_asking(scenario: Scenario) -> bool {
    let scenario = Scenario {
        has_timers: false,
        ..scenario
    };
    history(scenario, None, LAST_OWNER_WRITES).is_some()
}

#[test]
fn handover_holds_while_both_operators_ask_and_restart() {
    for scenario in [TAKEOVERS, ENFORCEMENT_BEGINS] {
        assert_holds(scenario);
    }
}

#[test]
fn handover_holds_with_vacancies_and_repeated_terms() {
    for owners in [&[A, NO_POD, B][..], &[A, A, B], &[A, B, B], &[A, B, A, C]] {
        assert_holds(Scenario { owners, ..TAKEOVER });
    }
}

#[test]
fn handover_holds_when_a_list_is_empty_or_unreadable() {
    for scenario in [EMPTY_LIST, UNREADABLE_LIST] {
        assert_holds(Scenario {
            releases: 1,
            ..scenario
        });
    }
}

#[test]
fn handover_holds_when_requests_of_an_ended_process_arrive_late() {
    for owners in [&[A, A][..], &[A, B, A], &[A, NO_POD, A], &[A, B, B]] {
        assert_holds(returning(owners));
    }
    assert_holds(Scenario {
        owners: &[A, A, B],
        ..returning(&[A])
    });
    assert_holds(Scenario {
        skips: 1,
        ..returning(&[A, A])
    });
}

#[test]
fn handover_holds_when_an_api_server_is_skipped() {
    assert_holds(UNREACHABLE_SERVER);
    assert_holds(Scenario {
        owners: &[A, B, C],
        skips: 1,
        ..UNREACHABLE_SERVER
    });
}

#[test]
fn handover_holds_when_the_boundary_is_recreated() {
    assert_holds(RECREATED_BOUNDARY);
}

#[test]
fn handover_holds_when_faults_combine() {
    assert_holds(Scenario {
        releases: 1,
        ..UNREACHABLE_SERVER
    });
    assert_holds(Scenario {
        owners: &[A, B, C],
        ..UNREACHABLE_SERVER
    });
}

#[test]
fn only_complete_lists_and_a_new_pod_avoid_the_full_time() {
    let restarted_predecessor = Scenario {
        restarting: A,
        ..TAKEOVER
    };
    for (scenario, expected) in [
        (TAKEOVERS, true),
        (restarted_predecessor, true),
        (ENFORCEMENT_BEGINS, true),
        (EMPTY_LIST, false),
        (UNREADABLE_LIST, false),
        (returning(&[A, A]), false),
        (returning(&[A, B, A]), false),
        (returning(&[A, NO_POD, A]), false),
    ] {
        assert_eq!(ends_by_asking(scenario), expected, "{scenario:?}");
    }
}

#[test]
fn handover_holds_when_only_the_kubelet_has_seen_a_restart() {
    assert_holds(MISSED_TERM);
    assert_holds(RESTART_BEFORE_ENFORCEMENT);
}

/// The Role does not know the pod as a former owner, so the drain's timer may be older than the restart.
#[test]
fn a_term_that_is_missed_during_a_drain_can_leave_a_kept_request() {
    let scenario = Scenario {
        owners: &[A, C, B, B],
        asks_in_steps: false,
        ..MISSED_TERM
    };
    assert!(history(scenario, None, NO_STALE_WRITE).is_some());
}

/// The owner's pod stays admitted during that wait, so the request can arrive just before the timer expires.
#[test]
fn a_kept_request_that_is_also_slow_can_outlast_the_wait_for_the_first_proof() {
    let scenario = Scenario {
        has_timers: true,
        ..RESTART_BEFORE_ENFORCEMENT
    };
    assert!(history(scenario, None, NO_STALE_WRITE).is_some());
}

#[test]
fn detects_each_removed_rule_of_closing_and_opening() {
    for (defect, property) in [
        (Defect::NoEpochComparison, NEVER_FALLS),
        (Defect::NoCompareAndSwap, NEVER_FALLS),
        (Defect::NoDrain, NO_STALE_WRITE),
        (Defect::TakeoverEndsDrain, NO_STALE_WRITE),
        (Defect::ConfirmsOneServer, NO_STALE_WRITE),
        (Defect::TimerStartsBeforeConfirmation, NO_STALE_WRITE),
        (Defect::RestartSkipsDrain, NO_STALE_WRITE),
        (Defect::TimerIsReused, NO_STALE_WRITE),
        (Defect::AnswerIsReused, NO_STALE_WRITE),
        (Defect::ActiveBeforeOpeningIsConfirmed, OWNER_ADMITTED),
    ] {
        assert_detected(defect, TAKEOVERS, property);
    }
}

#[test]
fn detects_each_removed_rule_of_asking() {
    for scenario in [TAKEOVER, ENFORCEMENT_BEGINS] {
        for (defect, list) in [
            (Defect::AsksOneServer, List::Complete),
            (Defect::AsksBeforeConfirmation, List::Complete),
            (Defect::NoControlRow, List::Empty),
            (Defect::UnreadableListIsClear, List::Unreadable),
            (Defect::NoBarrier, List::Complete),
            (Defect::BarrierThroughOneServer, List::Complete),
            (Defect::BarrierBeforeListIsClear, List::Complete),
        ] {
            let lists = [List::Complete, list];
            assert_detected(defect, Scenario { lists, ..scenario }, NO_STALE_WRITE);
        }
    }
    assert_detected(
        Defect::NoBarrierIfNothingWasListed,
        TAKEOVER,
        NO_STALE_WRITE,
    );
}

#[test]
fn detects_each_removed_rule_for_a_former_owners_pod() {
    for (defect, owners) in [
        (Defect::SamePodSkipsDrain, &[A, A][..]),
        (Defect::FormerPodAsks, &[A, A]),
        (Defect::FormerPodAsks, &[A, B, A]),
        (Defect::OnlySamePodIsFormer, &[A, B, A]),
        (Defect::OnlySamePodIsFormer, &[A, NO_POD, A]),
        (Defect::VacancySkipsDrain, &[A, NO_POD, A]),
        (Defect::OnlyAdmittedPodsAreFormer, &[A, B, B]),
        (Defect::ReturningPodKeepsTimer, &[A, B, A]),
    ] {
        assert_detected(defect, returning(owners), NO_STALE_WRITE);
    }
    for scenario in [MISSED_TERM, RESTART_BEFORE_ENFORCEMENT] {
        assert_detected(Defect::RestartIsIgnored, scenario, NO_STALE_WRITE);
    }
}

#[test]
fn detects_each_removed_rule_of_withdrawing_the_contract() {
    for (defect, scenario, property) in [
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
            ENFORCEMENT_BEGINS,
            NO_STALE_WRITE,
        ),
        (Defect::ReleaseDropsEpoch, RECREATED_BOUNDARY, NEVER_FALLS),
    ] {
        assert_detected(defect, scenario, property);
    }
}

//! A model of how boundaries are enrolled in a lock's status, using the production rules (docs/development/design.md,
//! Enrolment).
//!
//! One boundary is created, switched between modes, deleted and recreated. The lock changes owner and can
//! also be recreated. Two operators decide on arbitrarily stale copies of the boundary, and write the lock by
//! compare-and-swap. Minting is modelled in `main.rs`; this model checks that each grant waits for the
//! boundary.

use std::time::Instant;

use fencedlock_core::api::BoundaryStatus;
use fencedlock_operator::decide::enrolment::{is_enrolled, retains_all};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use stateright::{Checker, HasDiscoveries, Model, Property};

/// The boundary in the cluster, or an operator's copy of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Boundary {
    uid: u8,
    generation: u8,
    enforces: bool,
}

/// The lock in the cluster, or an operator's copy of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Lock {
    uid: u8,
    /// The owner's epoch; 0 is none.
    epoch: u8,
    is_active: bool,
    /// The boundary that the status names: its uid and generation.
    enrolled: Option<(u8, u8)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Operator {
    boundary: Option<Boundary>,
    /// The pending compare-and-swap write of the lock. Any other write invalidates it.
    write: Option<Lock>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    lock: Lock,
    boundary: Option<Boundary>,
    boundary_uid: u8,
    /// The boundary version that last reported itself proven.
    proven: Option<Boundary>,
    /// The epoch that the guard admits, if it enforces. It outlives its WriteBoundary.
    fence: u8,
    /// The highest epoch that was issued: the reservation outlives the lock.
    issued: u8,
    operators: [Operator; 2],
    /// The copy of the lock that the boundary's reconciler uses.
    cached_lock: Lock,
    remaining: Budget,
}

/// The maximum number of events of each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Budget {
    takeovers: u8,
    edits: u8,
    boundaries: u8,
    locks: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    BoundaryIsCreated,
    BoundaryIsEdited,
    BoundaryIsDeleted,
    LockIsRecreated,
    RefreshesBoundary(usize),
    RefreshesLock,
    /// A new owner takes over the lock and gets the next epoch.
    TakesOver(usize),
    /// The status is brought up to date, and the grant becomes active if the boundary is at its epoch.
    Decides(usize),
    Writes(usize),
    Activates,
    /// The boundary's status reports that it is proven.
    Reports,
}

/// A defect to inject into the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Defect {
    None,
    /// A boundary reports before the lock's status names it.
    ReportsBeforeEnrolment,
    /// An operator removes the boundary from the status because its stale cache lacks it.
    TrustsStaleCache,
    /// The status names no uid.
    EnrolledWithoutUid,
    /// The operator does not list the boundaries of a recreated lock.
    RecreatedWithoutListing,
}

struct Enrolment {
    budget: Budget,
    defect: Defect,
}

fn entries(enrolled: Option<(u8, u8)>, defect: Defect) -> Vec<BoundaryStatus> {
    let entry = |(uid, generation): (u8, u8)| BoundaryStatus {
        name: "db".into(),
        uid: (defect != Defect::EnrolledWithoutUid).then(|| uid.to_string()),
        type_: None,
        mode: None,
        deletion_policy: None,
        verdict: None,
        fence: None,
        contract: None,
        observed_generation: Some(generation.into()),
    };
    enrolled.map(entry).into_iter().collect()
}

fn enrolled(boundary: Option<Boundary>) -> Option<(u8, u8)> {
    boundary.map(|boundary| (boundary.uid, boundary.generation))
}

impl Enrolment {
    /// The lock that an operator would write. It lists the boundaries in the same cases as the production
    /// code.
    fn decided(&self, state: &State, operator: &Operator, takes_over: bool) -> Option<Lock> {
        let current = state.lock;
        let is_recreated = current.epoch == 0
            && state.issued > 0
            && takes_over
            && self.defect != Defect::RecreatedWithoutListing;
        let before = entries(current.enrolled, self.defect);
        let is_behind = !retains_all(&before, &entries(enrolled(operator.boundary), self.defect))
            && self.defect != Defect::TrustsStaleCache;
        let boundary = if is_recreated || is_behind {
            state.boundary
        } else {
            operator.boundary
        };
        let epoch = if takes_over {
            state.issued + 1
        } else {
            current.epoch
        };
        let is_activated =
            boundary.is_none_or(|boundary| !boundary.enforces || state.fence == epoch);
        let next = Lock {
            epoch,
            is_active: epoch > 0 && (is_activated || current.is_active && !takes_over),
            enrolled: enrolled(boundary),
            ..current
        };
        (next != current).then_some(next)
    }

    fn may_report(&self, lock: Lock, boundary: Boundary) -> bool {
        let metadata = ObjectMeta {
            name: Some("db".into()),
            uid: Some(boundary.uid.to_string()),
            generation: Some(boundary.generation.into()),
            ..ObjectMeta::default()
        };
        self.defect == Defect::ReportsBeforeEnrolment
            || is_enrolled(&entries(lock.enrolled, self.defect), &metadata)
    }
}

impl State {
    /// Replaces the lock, which makes all pending writes conflict.
    fn replace_lock(&mut self, lock: Lock) {
        self.lock = lock;
        self.operators
            .iter_mut()
            .for_each(|operator| operator.write = None);
    }
}

impl Model for Enrolment {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let lock = Lock {
            uid: 1,
            epoch: 0,
            is_active: false,
            enrolled: None,
        };
        vec![State {
            lock,
            cached_lock: lock,
            boundary: None,
            boundary_uid: 0,
            proven: None,
            fence: 0,
            issued: 0,
            operators: [Operator::default(); 2],
            remaining: self.budget,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend([
            Action::BoundaryIsCreated,
            Action::BoundaryIsEdited,
            Action::BoundaryIsDeleted,
            Action::LockIsRecreated,
        ]);
        for i in 0..state.operators.len() {
            actions.extend([
                Action::RefreshesBoundary(i),
                Action::TakesOver(i),
                Action::Decides(i),
                Action::Writes(i),
            ]);
        }
        actions.extend([Action::RefreshesLock, Action::Activates, Action::Reports]);
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::BoundaryIsCreated => {
                state.remaining.boundaries = state
                    .remaining
                    .boundaries
                    .checked_sub(1)
                    .filter(|_| state.boundary.is_none())?;
                state.boundary_uid += 1;
                state.boundary = Some(Boundary {
                    uid: state.boundary_uid,
                    generation: 1,
                    enforces: true,
                });
            }
            Action::BoundaryIsEdited => {
                state.remaining.edits = state.remaining.edits.checked_sub(1)?;
                let boundary = state.boundary.as_mut()?;
                boundary.generation += 1;
                boundary.enforces = !boundary.enforces;
            }
            Action::BoundaryIsDeleted => state.boundary = state.boundary.take().and(None),
            Action::LockIsRecreated => {
                state.remaining.locks = state.remaining.locks.checked_sub(1)?;
                state.replace_lock(Lock {
                    uid: state.lock.uid + 1,
                    epoch: 0,
                    is_active: false,
                    enrolled: None,
                });
            }
            Action::RefreshesBoundary(i) => state.operators[i].boundary = state.boundary,
            Action::RefreshesLock => state.cached_lock = state.lock,
            Action::TakesOver(i) => {
                state.remaining.takeovers = state.remaining.takeovers.checked_sub(1)?;
                state.operators[i].write = Some(self.decided(last, &last.operators[i], true)?);
            }
            Action::Decides(i) => {
                state.operators[i].write = Some(self.decided(last, &last.operators[i], false)?);
            }
            Action::Writes(i) => {
                let next = state.operators[i].write?;
                state.issued = state.issued.max(next.epoch);
                state.replace_lock(next);
            }
            // Only a recorded epoch is activated, and no fence goes down.
            Action::Activates => state.fence = state.fence.max(state.lock.epoch),
            Action::Reports => {
                let boundary = state.boundary?;
                let lock = state.cached_lock;
                let is_proven = boundary.enforces && lock.is_active && state.fence == lock.epoch;
                let is_reported = is_proven && self.may_report(lock, boundary);
                state.proven = Some(is_reported.then_some(boundary)?);
            }
        }
        // The two operators are interchangeable.
        state.operators.sort();
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(WAITED_FOR, |_, s: &State| {
                !is_proven(s) || !s.lock.is_active || s.fence >= s.lock.epoch
            }),
            Property::sometimes(
                "a boundary is proven while a second owner works",
                |_, s: &State| is_proven(s) && s.lock.is_active && s.lock.epoch == 2,
            ),
        ]
    }
}

fn is_proven(state: &State) -> bool {
    state.proven.is_some() && state.proven == state.boundary
}

const WAITED_FOR: &str =
    "a grant is active only when each boundary that reports a proof was activated";

const BUDGET: Budget = Budget {
    takeovers: 2,
    edits: 1,
    boundaries: 1,
    locks: 0,
};

fn assert_holds(budget: Budget) {
    let start = Instant::now();
    let checker = Enrolment {
        budget,
        defect: Defect::None,
    }
    .checker()
    .threads(2)
    .spawn_bfs()
    .join();
    println!(
        "{} states, {:?}: {budget:?}",
        checker.unique_state_count(),
        start.elapsed()
    );
    checker.assert_properties();
}

fn assert_detected(defect: Defect, budget: Budget) {
    let finish = HasDiscoveries::AllOf([WAITED_FOR].into());
    let checker = Enrolment { budget, defect }
        .checker()
        .finish_when(finish)
        .spawn_bfs()
        .join();
    println!(
        "{defect:?}: {:?}",
        checker.assert_any_discovery(WAITED_FOR).into_actions()
    );
}

#[test]
fn grant_waits_for_every_proven_boundary() {
    assert_holds(BUDGET);
    assert_holds(Budget {
        edits: 0,
        boundaries: 2,
        ..BUDGET
    });
    assert_holds(Budget {
        edits: 0,
        locks: 1,
        ..BUDGET
    });
}

#[test]
fn detects_proof_reported_before_enrolment() {
    assert_detected(Defect::ReportsBeforeEnrolment, BUDGET);
}

#[test]
fn detects_enrolment_removed_by_a_stale_cache() {
    assert_detected(Defect::TrustsStaleCache, BUDGET);
}

#[test]
fn detects_enrolment_without_a_uid() {
    assert_detected(
        Defect::EnrolledWithoutUid,
        Budget {
            boundaries: 2,
            ..BUDGET
        },
    );
}

#[test]
fn detects_recreated_lock_without_boundary_listing() {
    assert_detected(
        Defect::RecreatedWithoutListing,
        Budget { locks: 1, ..BUDGET },
    );
}

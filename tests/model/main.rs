//! A bounded, exhaustively checked model of minting, granting and activation that calls the production
//! functions.
//!
//! Two workers acquire, release, lose and take over one Lease by client-go's rules. A worker's pod can be
//! replaced under the same name, the Lease and the FencedLock can be recreated, a grant can be revoked, and
//! the cluster can be restored from a backup while the boundary keeps its fence.
//!
//! Two operators reconcile in steps: read the lock, read the rest, decide, reserve, record `Pending`,
//! activate, record `Active`. Between steps, an operator can pause indefinitely, restart the reconcile, or
//! crash and lose its memory. Its copy of the lock can thus be arbitrarily stale, which covers lagging
//! caches, lost responses and paused leaders.
//!
//! There is no clock: a Lease can expire at any time, because the operator never evaluates expiry. Workers'
//! writes do not change the state; the properties check, in every state, every write that may still be in
//! flight. Each safety property is also checked with an injected defect, which the checker must find.

mod checked;
mod enrolment;
mod handover;
mod hold;
mod incarnations;
mod opening;
mod spare_epochs;
mod taken;
mod tickets;

use std::{collections::BTreeSet, time::Instant};

use fencedlock_core::epoch::{
    Epoch, Holder,
    grant::{GrantDecision, GrantInput, LeaseRead, decide},
    mint::{BLOCK, Reservation, TrustedFence},
    recorded::{Grant, GrantState},
    revoke::{Revocation, RevocationStatus},
    term::{LeaseView, Term},
};
use fencedlock_store::{self as boundary, Activation, Fence};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use stateright::{Checker, HasDiscoveries, Model, Property};

// --- State ---

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
enum Worker {
    A,
    B,
}

const WORKERS: [Worker; 2] = [Worker::A, Worker::B];

/// The Lease in the cluster. `acquired` is a time of which only equality matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Lease {
    uid: u8,
    revision: u8,
    holder: Option<Worker>,
    transitions: u8,
    acquired: u8,
}

/// A term as recorded in the status: the fields of [`Term`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct RecordedTerm {
    lease: u8,
    transitions: u8,
    acquired: u8,
    pod: u8,
    revision: u8,
}

/// Whether an epoch belongs to a grant or a revocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
enum EpochKind {
    /// The epoch was granted to the owner: `status.grant`.
    Grant,
    /// The epoch has no holder: `status.revoked`. `ended` is set once the revoked term was observed to end.
    Revocation { ended: bool },
}

/// `status.grant` or `status.revoked`: there is never both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Granted {
    epoch: u64,
    kind: EpochKind,
    holder: Worker,
    active: bool,
    same_holder_steps: u8,
    term: RecordedTerm,
}

/// The FencedLock in the cluster, or an operator's copy of it. Epoch 0 means none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Lock {
    uid: u8,
    revision: u8,
    epoch: u64,
    grant: Option<Granted>,
    /// `spec.revoke`: the grant that it names.
    revoke: Option<Granted>,
}

/// The lock's entry in the ConfigMap. Values never repeat, so the value serves as its resourceVersion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Reserved {
    last: u64,
    lock: u8,
}

/// The process behind a worker's name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Process {
    pod: u8,
    /// The term that the process wrote or found under its own name: Lease uid, transitions and time. It
    /// assumes that it holds this term until it releases the Lease.
    term: Option<(u8, u8, u8)>,
    /// The true sequence number of this ownership, independent of the Lease.
    ownership: u8,
}

/// An epoch that a worker has obtained. A write with it may arrive at any later time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Claim {
    epoch: u64,
    holder: Worker,
    ownership: u8,
}

/// An operator's position in its reconcile, with its local copies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
enum Step {
    #[default]
    Idle,
    /// Only with [`Defect::StaleLease`]: it read the Lease before the lock.
    HasLease(Option<Lease>, u8),
    HasLock(Lock),
    Reserve {
        expected: Option<Reserved>,
        desired: Reserved,
        record: Record,
    },
    Record(Record),
    Activate(Lock),
    Finish(Lock),
}

/// A status that is to be written over `before`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Record {
    before: Lock,
    epoch: u64,
    grant: Option<Granted>,
    rolled_back: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Operator {
    /// The lock's uid and the highest epoch seen for it. It does not apply to a recreated lock.
    remembered: Option<(u8, u64)>,
    step: Step,
}

/// The contents of an etcd backup. It excludes the boundary's fence, the workers and the operators' memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Backup {
    lease: Option<Lease>,
    lease_revision: u8,
    lock: Lock,
    reserved: Option<Reserved>,
}

/// History variables for the properties. They do not affect any transition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each records an independent event"
)]
struct History {
    /// The epoch that was recorded last, and the Lease revision that it was minted for.
    last_issued: (u64, u8),
    was_reissued: bool,
    was_issued_to_a_former_owner: bool,
    /// The highest epoch that was ever recorded as active.
    highest_active: u64,
    claims: BTreeSet<Claim>,
    fence_fell: bool,
    /// The terms that were revoked, as the Lease shows them, and the pods behind them.
    revoked: BTreeSet<(Worker, u8, u8, u8, u8)>,
    a_revoked_term_was_granted: bool,
    pending_was_abandoned: bool,
    restore_was_suspected: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    lease: Option<Lease>,
    lease_revision: u8,
    lease_uid: u8,
    clock: u8,
    processes: [Process; 2],
    lock: Lock,
    reserved: Option<Reserved>,
    /// One boundary behind a trusted guard.
    fence: Option<(u64, Option<Worker>)>,
    operators: [Operator; 2],
    backup: Option<Backup>,
    remaining: Budget,
    history: History,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Acquires(Worker),
    Releases(Worker),
    PodIsReplaced(Worker),
    LeaseIsDeleted,
    LockIsRecreated,
    GrantIsRevoked,
    BackupIsMade,
    BackupIsRestored,
    Starts(usize),
    Resumes(usize),
    Proceeds(usize),
    StartsOver(usize),
    Crashes(usize),
}

/// The maximum number of events of each kind, excluding the initial acquisition by A.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Budget {
    acquisitions: u8,
    lease_deletions: u8,
    lock_recreations: u8,
    pod_replacements: u8,
    restores: u8,
    revocations: u8,
    /// How many blocks can be reserved, one for each crash at the wrong time.
    blocks: u8,
    /// Whether operators remember the highest epoch that they saw, until they crash.
    remember: bool,
}

/// A defect to inject into the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Defect {
    None,
    /// The status is overwritten unconditionally.
    NoCompareAndSwap,
    /// No reservation is read or written.
    NoReservation,
    /// The operator mints on a Lease that it read before it read the lock: a cache, or the wrong order of two
    /// uncached reads.
    StaleLease,
    /// `Active` is recorded before the boundary is activated.
    ActiveTooEarly,
    /// The boundary accepts any activation, even one with a lower epoch.
    LastWriterWins,
    /// A worker takes a grant that has its name, without comparing the term.
    TermNotCompared,
    /// A worker compares only the Lease fields, which a predecessor with the same name may have written.
    PodNotCompared,
    /// The boundary's fence does not count for minting.
    FenceNotRead,
    /// A revocation's epoch is recorded, but the revoked term is not.
    RevocationForgotten,
}

struct Protocol {
    budget: Budget,
    defect: Defect,
}

// --- Conversions to and from the production types ---

fn name(worker: Worker) -> &'static str {
    match worker {
        Worker::A => "a",
        Worker::B => "b",
    }
}

fn worker(holder: &Holder) -> Worker {
    if holder.as_str() == "a" {
        Worker::A
    } else {
        Worker::B
    }
}

fn holder(worker: Worker) -> Holder {
    Holder::new(name(worker)).unwrap()
}

fn time(n: u8) -> Timestamp {
    Timestamp::from_second(n.into()).unwrap()
}

fn number(text: &str) -> u8 {
    text.parse().unwrap()
}

fn view(lease: Lease) -> LeaseView {
    LeaseView {
        uid: lease.uid.to_string(),
        resource_version: lease.revision.to_string(),
        holder: Ok(lease.holder.map(holder)),
        transitions: Some(lease.transitions.into()),
        acquire_time: Some(time(lease.acquired)),
        renew_time: None,
        duration_seconds: Some(15),
    }
}

fn to_grant(granted: &Granted) -> Grant {
    Grant {
        epoch: Epoch::new(granted.epoch).unwrap(),
        holder: holder(granted.holder),
        state: if granted.active {
            GrantState::Active
        } else {
            GrantState::Pending
        },
        since: Time(time(0)),
        same_holder_steps: granted.same_holder_steps,
        term: Term {
            lease_uid: granted.term.lease.to_string(),
            lease_transitions: Some(granted.term.transitions.into()),
            acquire_time: Some(time(granted.term.acquired)),
            pod_uid: Some(granted.term.pod.to_string()),
            resource_version: granted.term.revision.to_string(),
        },
    }
}

fn from_grant(grant: &Grant) -> Granted {
    Granted {
        epoch: grant.epoch.get(),
        kind: EpochKind::Grant,
        holder: worker(&grant.holder),
        active: grant.state == GrantState::Active,
        same_holder_steps: grant.same_holder_steps,
        term: recorded_term(&grant.term),
    }
}

fn recorded_term(term: &Term) -> RecordedTerm {
    RecordedTerm {
        lease: number(&term.lease_uid),
        transitions: u8::try_from(term.lease_transitions.unwrap()).unwrap(),
        acquired: u8::try_from(term.acquire_time.unwrap().as_second()).unwrap(),
        pod: number(term.pod_uid.as_ref().unwrap()),
        revision: number(&term.resource_version),
    }
}

fn to_revoked(granted: &Granted) -> Option<RevocationStatus> {
    let EpochKind::Revocation { ended } = granted.kind else {
        return None;
    };
    let Grant {
        epoch,
        holder,
        state,
        same_holder_steps,
        term,
        ..
    } = to_grant(granted);
    Some(RevocationStatus {
        epoch,
        state,
        holder,
        term,
        same_holder_steps,
        ended,
        reason: "runaway worker".into(),
    })
}

fn from_revoked(revoked: &RevocationStatus) -> Granted {
    Granted {
        epoch: revoked.epoch.get(),
        kind: EpochKind::Revocation {
            ended: revoked.ended,
        },
        holder: worker(&revoked.holder),
        active: revoked.state == GrantState::Active,
        same_holder_steps: revoked.same_holder_steps,
        term: recorded_term(&revoked.term),
    }
}

fn to_fence((epoch, worker): (u64, Option<Worker>)) -> Fence {
    Fence {
        epoch: Epoch::new(epoch).unwrap(),
        holder: worker.map(holder),
    }
}

fn to_reservation(reserved: Reserved) -> Reservation {
    Reservation {
        last: reserved.last,
        uid: reserved.lock.to_string(),
    }
}

// --- Worker actions ---

impl State {
    /// Every write of the Lease has its own revision and its own time.
    fn write_lease(&mut self, lease: Lease) {
        self.lease_revision += 1;
        self.clock += 1;
        self.lease = Some(Lease {
            revision: self.lease_revision,
            acquired: self.clock,
            ..lease
        });
    }

    /// Starts a new ownership for the worker's process, which adopts the Lease's term if the Lease names it.
    fn begin_ownership(&mut self, worker: Worker, pod: u8) {
        let term = self
            .lease
            .filter(|l| l.holder == Some(worker))
            .map(|l| (l.uid, l.transitions, l.acquired));
        let ownership = 1 + self
            .processes
            .iter()
            .map(|p| p.ownership)
            .max()
            .unwrap_or(0);
        self.processes[worker as usize] = Process {
            pod,
            term,
            ownership,
        };
    }

    /// Creates the Lease, takes a released one, or takes one over that has expired by the worker's own clock.
    fn acquire(&mut self, worker: Worker) {
        if let Some(old) = self.lease {
            self.write_lease(Lease {
                holder: Some(worker),
                transitions: old.transitions + 1,
                ..old
            });
        } else {
            self.lease_uid += 1;
            self.write_lease(Lease {
                uid: self.lease_uid,
                revision: 0,
                holder: Some(worker),
                transitions: 0,
                acquired: 0,
            });
        }
        self.begin_ownership(worker, self.processes[worker as usize].pod);
    }

    /// `ReleaseOnCancel`: the counter stays, the time is the release's.
    fn release(&mut self, worker: Worker) {
        if let Some(lease) = self.lease {
            self.write_lease(Lease {
                holder: None,
                ..lease
            });
        }
        self.processes[worker as usize].term = None;
    }

    /// Replaces the worker's pod. As in client-go, the new process continues a Lease that has its name.
    fn replace_pod(&mut self, worker: Worker) {
        self.begin_ownership(worker, self.processes[worker as usize].pod + 1);
    }

    /// The grant that this worker may take now, by the rule of docs/development/design.md, Grants.
    fn grant_for(&self, worker: Worker, defect: Defect) -> Option<Granted> {
        let process = self.processes[worker as usize];
        let grant = self
            .lock
            .grant
            .filter(|g| g.active && g.kind == EpochKind::Grant && g.holder == worker)?;
        let recorded_term = (
            grant.term.lease,
            grant.term.transitions,
            grant.term.acquired,
        );
        let own = process.term?;
        let is_mine = match defect {
            Defect::TermNotCompared => true,
            Defect::PodNotCompared => recorded_term == own,
            _ => recorded_term == own && grant.term.pod == process.pod,
        };
        is_mine.then_some(grant)
    }

    /// Workers take their grants immediately. This maximises the writes in flight, which may be delayed
    /// arbitrarily.
    fn take_grants(&mut self, defect: Defect) {
        for worker in WORKERS {
            if let Some(grant) = self.grant_for(worker, defect) {
                let ownership = self.processes[worker as usize].ownership;
                self.history.claims.insert(Claim {
                    epoch: grant.epoch,
                    holder: worker,
                    ownership,
                });
            }
        }
    }

    fn admits(&self, claim: &Claim) -> bool {
        boundary::admits(
            self.fence.map(to_fence).as_ref(),
            claim.epoch,
            name(claim.holder),
        )
    }
}

// --- Operator actions ---

impl Operator {
    fn observe(&mut self, lock: &Lock) {
        let known = self
            .remembered
            .filter(|(uid, _)| *uid == lock.uid)
            .map_or(0, |(_, epoch)| epoch);
        self.remembered = (lock.epoch > 0 || known > 0).then(|| (lock.uid, known.max(lock.epoch)));
    }
}

/// Calls the production `decide` on the state that an operator has read.
fn decide_on(
    state: &State,
    lock: &Lock,
    lease: Option<Lease>,
    pod: u8,
    remembered: Option<(u8, u64)>,
    defect: Defect,
) -> (GrantDecision, bool) {
    let read = lease.map_or(LeaseRead::Missing, |l| LeaseRead::Found(view(l)));
    let grant = lock
        .grant
        .as_ref()
        .filter(|g| g.kind == EpochKind::Grant)
        .map(to_grant);
    let revoked = lock.grant.as_ref().and_then(to_revoked);
    let revoke = lock
        .revoke
        .as_ref()
        .map(|named| Revocation::of(&to_grant(named), "runaway worker"));
    let reservation = Ok(state
        .reserved
        .filter(|_| defect != Defect::NoReservation)
        .map(to_reservation));
    let fence = |(epoch, holder): (u64, Option<Worker>)| TrustedFence {
        boundary: "db".into(),
        epoch,
        holder: holder.map_or("", name).into(),
    };
    let fences: Vec<_> = state
        .fence
        .into_iter()
        .filter(|_| defect != Defect::FenceNotRead)
        .map(fence)
        .collect();
    let input = GrantInput {
        lock_uid: &lock.uid.to_string(),
        epoch: Epoch::new(lock.epoch).ok(),
        grant: grant.as_ref(),
        revoke: revoke.as_ref(),
        revoked: revoked.as_ref(),
        lease: &read,
        shared_with: None,
        pod_uid: Some(&pod.to_string()),
        floor: 0,
        reservation: &reservation,
        remembered: remembered
            .filter(|(uid, _)| *uid == lock.uid)
            .and_then(|(_, epoch)| Epoch::new(epoch).ok()),
        fences: &fences,
        unreadable_fence: None,
    };
    let decision = decide(&input, &Time(time(0)));
    let changes = decision.changes(&input);
    (decision, changes)
}

impl State {
    fn make_backup(&mut self) {
        let Self {
            lease,
            lease_revision,
            lock,
            reserved,
            ..
        } = *self;
        self.backup = Some(Backup {
            lease,
            lease_revision,
            lock,
            reserved,
        });
    }

    /// Restores the backup. Revisions also go back, so reconciles are aborted: a paused operator could not
    /// distinguish its old revision from a new one.
    fn restore(&mut self) {
        let Some(backup) = self.backup.take() else {
            return;
        };
        self.lease = backup.lease;
        self.lease_revision = backup.lease_revision;
        self.lock = backup.lock;
        self.reserved = backup.reserved;
        self.operators
            .iter_mut()
            .for_each(|operator| operator.step = Step::Idle);
    }

    fn pod_behind(&self, lease: Option<Lease>) -> u8 {
        lease
            .and_then(|l| l.holder)
            .map_or(0, |holder| self.processes[holder as usize].pod)
    }

    /// Decides on the values read, and returns the first write step, or `Idle`.
    fn decided(
        &self,
        operator: &Operator,
        lock: Lock,
        lease: Option<Lease>,
        pod: u8,
        defect: Defect,
    ) -> Step {
        let (decision, changes) = decide_on(self, &lock, lease, pod, operator.remembered, defect);
        if !changes {
            return if lock.grant.is_some_and(|g| !g.active) {
                Step::Activate(lock)
            } else {
                Step::Idle
            };
        }
        let revocation = decision
            .revoked
            .as_ref()
            .filter(|_| defect != Defect::RevocationForgotten)
            .map(from_revoked);
        let mut grant = decision.grant.as_ref().map(from_grant).or(revocation);
        if defect == Defect::ActiveTooEarly {
            grant = grant.map(|g| Granted { active: true, ..g });
        }
        if (decision.epoch, &grant) == (Epoch::new(lock.epoch).ok(), &lock.grant) {
            // A fence is ahead, but there is no owner to mint a higher epoch for.
            return Step::Idle;
        }
        let record = Record {
            before: lock,
            epoch: decision.epoch.map_or(0, Epoch::get),
            grant,
            rolled_back: decision.rolled_back,
        };
        match decision.reserve.filter(|_| defect != Defect::NoReservation) {
            Some(r) => Step::Reserve {
                expected: self.reserved,
                desired: Reserved {
                    last: r.last,
                    lock: number(&r.uid),
                },
                record,
            },
            None => Step::Record(record),
        }
    }

    /// PUT of the status. `None` is a conflict.
    fn write_status(
        &mut self,
        before: &Lock,
        epoch: u64,
        grant: Option<Granted>,
        defect: Defect,
    ) -> Option<Lock> {
        let is_current = (before.uid, before.revision) == (self.lock.uid, self.lock.revision);
        (is_current || defect == Defect::NoCompareAndSwap).then(|| {
            self.lock = Lock {
                revision: self.lock.revision + 1,
                epoch,
                grant,
                ..self.lock
            };
            for new in grant
                .iter()
                .filter(|new| before.grant.is_none_or(|old| old.epoch != new.epoch))
            {
                let term = (
                    new.holder,
                    new.term.lease,
                    new.term.transitions,
                    new.term.acquired,
                    new.term.pod,
                );
                self.history.a_revoked_term_was_granted |=
                    new.kind == EpochKind::Grant && self.history.revoked.contains(&term);
            }
            if let Some(active) = grant.filter(|g| g.active) {
                self.history.highest_active = self.history.highest_active.max(active.epoch);
            }
            self.lock
        })
    }

    fn record(&mut self, record: &Record, defect: Defect) -> Step {
        let Some(lock) = self.write_status(&record.before, record.epoch, record.grant, defect)
        else {
            return Step::Idle;
        };
        let abandons = record
            .before
            .grant
            .is_some_and(|g| !g.active && record.grant.is_none_or(|next| next.epoch != g.epoch));
        self.history.pending_was_abandoned |= abandons;
        self.history.restore_was_suspected |= record.rolled_back;
        match record.grant {
            Some(grant) => {
                if record
                    .before
                    .grant
                    .is_none_or(|before| before.epoch != grant.epoch)
                {
                    let (epoch, revision) = self.history.last_issued;
                    self.history.was_reissued |= grant.epoch <= epoch;
                    self.history.was_issued_to_a_former_owner |= grant.term.revision < revision;
                    self.history.last_issued = (grant.epoch, grant.term.revision);
                }
                Step::Activate(lock)
            }
            None => Step::Idle,
        }
    }

    fn activate(&mut self, lock: Lock, grant: &Granted, defect: Defect) -> Step {
        let before = self.fence.map_or(0, |(epoch, _)| epoch);
        let owner = (grant.kind == EpochKind::Grant).then(|| holder(grant.holder));
        let (result, after) = if defect == Defect::LastWriterWins {
            (
                Activation::Activated,
                to_fence((grant.epoch, Some(grant.holder))),
            )
        } else {
            boundary::step(
                self.fence.map(to_fence).as_ref(),
                Epoch::new(grant.epoch).unwrap(),
                owner.as_ref(),
            )
        };
        self.fence = Some((after.epoch.get(), after.holder.as_ref().map(worker)));
        self.history.fence_fell |= after.epoch.get() < before;
        match result {
            Activation::Activated | Activation::Unchanged if !grant.active => Step::Finish(lock),
            _ => Step::Idle,
        }
    }

    fn finish(&mut self, lock: &Lock, grant: &Granted, defect: Defect) -> Step {
        let revocation = to_revoked(grant).map(|revoked| from_revoked(&revoked.activated()));
        let active =
            revocation.unwrap_or_else(|| from_grant(&to_grant(grant).activated(Time(time(0)))));
        self.write_status(lock, lock.epoch, Some(active), defect);
        Step::Idle
    }

    /// The operator's next step.
    fn proceed(&mut self, mut operator: Operator, defect: Defect) -> Operator {
        let now = self.lock;
        operator.step = match operator.step {
            Step::HasLease(lease, pod) => {
                operator.observe(&now);
                self.decided(&operator, now, lease, pod, defect)
            }
            Step::HasLock(lock) => self.decided(
                &operator,
                lock,
                self.lease,
                self.pod_behind(self.lease),
                defect,
            ),
            Step::Reserve {
                expected,
                desired,
                record,
            } if expected == self.reserved => {
                self.reserved = Some(desired);
                Step::Record(record)
            }
            // The other operator has written the reservation.
            Step::Reserve { .. } | Step::Idle => Step::Idle,
            Step::Record(record) => self.record(&record, defect),
            Step::Activate(lock) => lock
                .grant
                .map_or(Step::Idle, |grant| self.activate(lock, &grant, defect)),
            Step::Finish(lock) => lock
                .grant
                .map_or(Step::Idle, |grant| self.finish(&lock, &grant, defect)),
        };
        if let Step::Activate(lock) = operator.step {
            operator.observe(&lock);
        }
        operator
    }
}

impl Protocol {
    /// Begins a reconcile: everything that leads to a write of the epoch is read from now on, the lock first.
    fn start(&self, state: &State, mut operator: Operator) -> Operator {
        if self.defect == Defect::StaleLease {
            operator.step = Step::HasLease(state.lease, state.pod_behind(state.lease));
        } else {
            operator.observe(&state.lock);
            operator.step = Step::HasLock(state.lock);
        }
        operator
    }

    /// Merges equivalent states. Without a defect, an operator whose next step can only conflict or do
    /// nothing is equivalent to an idle one. The two operators are interchangeable.
    fn normalize(&self, state: &mut State) {
        let lock = state.lock;
        let reserved = state.reserved;
        let fence = state.fence.map_or(0, |(epoch, _)| epoch);
        let is_outdated = |copy: &Lock| (copy.uid, copy.revision) != (lock.uid, lock.revision);
        for operator in &mut state.operators {
            let is_futile = match &operator.step {
                Step::Reserve { expected, .. } => *expected != reserved,
                Step::Record(record) => is_outdated(&record.before),
                Step::Finish(copy) => is_outdated(copy),
                Step::Activate(copy) => copy
                    .grant
                    .is_none_or(|g| g.epoch <= fence && (g.active || is_outdated(copy))),
                Step::Idle | Step::HasLease(..) | Step::HasLock(_) => false,
            };
            if is_futile && self.defect == Defect::None {
                operator.step = Step::Idle;
            }
            if !self.budget.remember {
                operator.remembered = None;
            }
        }
        state.operators.sort();
    }

    fn recreate_lock(state: &State) -> State {
        let lock = Lock {
            uid: state.lock.uid + 1,
            revision: state.lock.revision + 1,
            epoch: 0,
            grant: None,
            revoke: None,
        };
        State {
            lock,
            ..state.clone()
        }
    }
}

// --- The model ---

impl Model for Protocol {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut state = State {
            lease: None,
            lease_revision: 0,
            lease_uid: 0,
            clock: 0,
            processes: [Process::default(); 2],
            lock: Lock {
                uid: 1,
                revision: 1,
                epoch: 0,
                grant: None,
                revoke: None,
            },
            reserved: None,
            fence: None,
            operators: [Operator::default(); 2],
            backup: None,
            remaining: self.budget,
            history: History::default(),
        };
        state.acquire(Worker::A);
        vec![state]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let owner = state.lease.and_then(|l| l.holder);
        for worker in WORKERS {
            if owner == Some(worker) && state.processes[worker as usize].term.is_some() {
                actions.push(Action::Releases(worker));
            } else if state.remaining.acquisitions > 0 {
                actions.push(Action::Acquires(worker));
            }
            if state.remaining.pod_replacements > 0 {
                actions.push(Action::PodIsReplaced(worker));
            }
        }
        if state.remaining.lease_deletions > 0 && state.lease.is_some() {
            actions.push(Action::LeaseIsDeleted);
        }
        if state.remaining.lock_recreations > 0 {
            actions.push(Action::LockIsRecreated);
        }
        if state.remaining.revocations > 0
            && state.lock.grant.is_some_and(|g| g.kind == EpochKind::Grant)
        {
            actions.push(Action::GrantIsRevoked);
        }
        if state.remaining.restores > 0 {
            actions.push(if state.backup.is_none() {
                Action::BackupIsMade
            } else {
                Action::BackupIsRestored
            });
        }
        for (i, operator) in state.operators.iter().enumerate() {
            if operator.step == Step::Idle {
                actions.push(Action::Starts(i));
                if state.lock.grant.is_some() {
                    actions.push(Action::Resumes(i));
                }
            } else {
                actions.extend([Action::Proceeds(i), Action::StartsOver(i)]);
            }
            if operator.remembered.is_some() {
                actions.push(Action::Crashes(i));
            }
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Acquires(worker) => {
                state.remaining.acquisitions -= 1;
                state.acquire(worker);
            }
            Action::Releases(worker) => state.release(worker),
            Action::PodIsReplaced(worker) => {
                state.remaining.pod_replacements -= 1;
                state.replace_pod(worker);
            }
            Action::LeaseIsDeleted => {
                state.remaining.lease_deletions -= 1;
                state.lease_revision += 1;
                state.lease = None;
            }
            Action::LockIsRecreated => {
                state.remaining.lock_recreations -= 1;
                state = Self::recreate_lock(&state);
            }
            Action::GrantIsRevoked => {
                state.remaining.revocations -= 1;
                state.lock = Lock {
                    revision: state.lock.revision + 1,
                    revoke: state.lock.grant,
                    ..state.lock
                };
                let term = state.lock.grant.map(|g| {
                    (
                        g.holder,
                        g.term.lease,
                        g.term.transitions,
                        g.term.acquired,
                        g.term.pod,
                    )
                });
                state.history.revoked.extend(term);
            }
            Action::BackupIsMade => state.make_backup(),
            Action::BackupIsRestored => {
                state.remaining.restores -= 1;
                state.restore();
            }
            Action::Starts(i) => state.operators[i] = self.start(&state, state.operators[i]),
            // A grant in a cached lock is activated without reading anything again.
            Action::Resumes(i) => state.operators[i].step = Step::Activate(state.lock),
            Action::Proceeds(i) => {
                state.operators[i] = state.proceed(last.operators[i], self.defect);
            }
            Action::StartsOver(i) => state.operators[i].step = Step::Idle,
            Action::Crashes(i) => state.operators[i] = Operator::default(),
        }
        state.take_grants(self.defect);
        self.normalize(&mut state);
        (state != *last).then_some(state)
    }

    fn within_boundary(&self, state: &State) -> bool {
        let blocks = state.reserved.map_or(0, |r| r.last) / BLOCK;
        blocks <= u64::from(self.budget.blocks)
            && (self.defect == Defect::None || state.lock.revision <= 12)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut all = vec![
            Property::always(NEVER_FALLS, |_, s: &State| !s.history.fence_fell),
            Property::always(STALE_REFUSED, |_, s: &State| {
                stale(s).all(|claim| !s.admits(claim))
            }),
            Property::always(ONE_TERM, |_, s: &State| {
                s.history.claims.iter().all(|a| {
                    s.history
                        .claims
                        .iter()
                        .all(|b| a.epoch != b.epoch || a == b)
                })
            }),
            Property::sometimes("the owner's write is accepted", |_, s: &State| {
                s.history.claims.iter().any(|c| s.admits(c))
            }),
            Property::sometimes(
                "a former owner's write is in flight when a new grant is active",
                |_, s: &State| stale(s).next().is_some(),
            ),
            Property::sometimes("a pending grant is abandoned", |_, s: &State| {
                s.history.pending_was_abandoned
            }),
        ];
        if self.budget.restores == 0 {
            all.extend([
                Property::always(RISES, |_, s: &State| !s.history.was_reissued),
                Property::always(NEWEST, |_, s: &State| {
                    s.lock.epoch == 0 || s.lock.epoch == s.history.last_issued.0
                }),
                Property::always(PRESENT_OWNER, |_, s: &State| {
                    !s.history.was_issued_to_a_former_owner
                }),
                Property::always(NO_FALSE_ALARM, |_, s: &State| {
                    !s.history.restore_was_suspected
                }),
                Property::always(FENCED, |_, s: &State| {
                    let owner = |g: Granted| (g.kind == EpochKind::Grant).then_some(g.holder);
                    active(s).is_none_or(|g| s.fence == Some((g.epoch, owner(g))))
                }),
                Property::always(STAYS_REVOKED, |_, s: &State| {
                    !s.history.a_revoked_term_was_granted
                }),
            ]);
        } else {
            all.push(Property::sometimes(
                "after a restore the present owner works above every earlier epoch",
                |_, s: &State| {
                    s.history.restore_was_suspected
                        && stale(s).next().is_some()
                        && WORKERS.iter().any(|w| owner_works(s, *w))
                },
            ));
        }
        if self.budget.revocations > 0 {
            all.push(Property::sometimes(
                "all writes are refused although the Lease is held",
                |_, s: &State| {
                    let is_revoked =
                        active(s).is_some_and(|g| g.kind == EpochKind::Revocation { ended: false });
                    is_revoked
                        && stale(s).next().is_some()
                        && s.lease.is_some_and(|l| l.holder.is_some())
                },
            ));
        }
        if self.budget.acquisitions > 0 {
            all.push(Property::sometimes(
                "a second owner works",
                |_, s: &State| owner_works(s, Worker::B),
            ));
        }
        if self.budget.lock_recreations > 0 {
            all.push(Property::sometimes(
                "a recreated lock continues above its predecessor",
                |_, s: &State| s.lock.uid > 1 && active(s).is_some_and(|g| g.epoch > BLOCK),
            ));
        }
        if self.budget.lease_deletions > 0 {
            all.push(Property::sometimes(
                "the owner of a recreated Lease works",
                |_, s: &State| {
                    active(s).is_some_and(|g| g.term.lease > 1)
                        && (owner_works(s, Worker::A) || owner_works(s, Worker::B))
                },
            ));
        }
        if self.budget.pod_replacements > 0 {
            all.push(Property::sometimes(
                "a replaced pod works",
                |_, s: &State| {
                    active(s).is_some_and(|g| g.term.pod > 0) && stale(s).next().is_some()
                },
            ));
        }
        all
    }
}

const RISES: &str = "an epoch is never issued twice and never below an earlier one, also when the lock is recreated";
const NEWEST: &str = "status.epoch is the newest epoch";
const PRESENT_OWNER: &str =
    "an epoch is never issued for a term that is older than the last recorded one";
const NO_FALSE_ALARM: &str = "a restore is suspected only after a restore";
const FENCED: &str = "an active grant is what the fence accepts";
const STAYS_REVOKED: &str = "a term that was revoked gets no other epoch";
const NEVER_FALLS: &str = "the fence never falls";
const STALE_REFUSED: &str = "once a grant is active, no write of an earlier one is accepted";
const ONE_TERM: &str = "an epoch is used in one term, by one process";

fn active(state: &State) -> Option<Granted> {
    state.lock.grant.filter(|g| g.active)
}

/// The claims whose epoch is below the highest that was ever active.
fn stale(state: &State) -> impl Iterator<Item = &Claim> {
    state
        .history
        .claims
        .iter()
        .filter(|claim| claim.epoch < state.history.highest_active)
}

fn owner_works(state: &State, worker: Worker) -> bool {
    active(state).is_some_and(|g| {
        state
            .history
            .claims
            .iter()
            .any(|c| c.epoch == g.epoch && c.holder == worker && state.admits(c))
    })
}

// --- The checks ---

fn assert_holds(budget: Budget) {
    let start = Instant::now();
    let checker = Protocol {
        budget,
        defect: Defect::None,
    }
    .checker()
    .threads(2)
    .spawn_bfs()
    .join();
    println!(
        "{} states, depth {}, {:?}: {budget:?}",
        checker.unique_state_count(),
        checker.max_depth(),
        start.elapsed()
    );
    checker.assert_properties();
}

/// Asserts that the defect violates each property in `broken`, which shows that the checks are not vacuous.
fn assert_detected(defect: Defect, budget: Budget, broken: &'static [&'static str]) {
    let start = Instant::now();
    let finish = HasDiscoveries::AllOf(broken.iter().copied().collect());
    let checker = Protocol { budget, defect }
        .checker()
        .finish_when(finish)
        .spawn_bfs()
        .join();
    println!(
        "{defect:?}: {} states, {:?}",
        checker.unique_state_count(),
        start.elapsed()
    );
    for property in broken {
        let path = checker.assert_any_discovery(property);
        println!("  {property}: {:?}", path.into_actions());
    }
}

const QUIET: Budget = Budget {
    acquisitions: 0,
    lease_deletions: 0,
    lock_recreations: 0,
    pod_replacements: 0,
    restores: 0,
    revocations: 0,
    blocks: 2,
    remember: false,
};

#[test]
fn the_protocol_holds_while_owners_change() {
    assert_holds(Budget {
        acquisitions: 2,
        ..QUIET
    });
}

#[test]
fn the_protocol_holds_when_the_lock_is_recreated() {
    assert_holds(Budget {
        acquisitions: 1,
        lock_recreations: 1,
        ..QUIET
    });
}

#[test]
fn the_protocol_holds_when_the_lease_is_recreated() {
    assert_holds(Budget {
        acquisitions: 1,
        lease_deletions: 1,
        ..QUIET
    });
}

#[test]
fn the_protocol_holds_when_another_pod_takes_the_name() {
    assert_holds(Budget {
        acquisitions: 1,
        pod_replacements: 1,
        ..QUIET
    });
}

#[test]
fn the_protocol_holds_when_lease_and_lock_are_recreated() {
    assert_holds(Budget {
        acquisitions: 1,
        lease_deletions: 1,
        lock_recreations: 1,
        ..QUIET
    });
}

#[test]
fn the_protocol_holds_when_operators_remember_and_crash() {
    assert_holds(Budget {
        acquisitions: 1,
        lock_recreations: 1,
        remember: true,
        ..QUIET
    });
}

#[test]
fn the_protocol_holds_when_the_cluster_is_restored_behind_its_boundary() {
    assert_holds(Budget {
        acquisitions: 1,
        restores: 1,
        ..QUIET
    });
}

#[test]
fn the_protocol_holds_when_a_grant_is_revoked() {
    assert_holds(Budget {
        acquisitions: 1,
        revocations: 1,
        ..QUIET
    });
    assert_holds(Budget {
        acquisitions: 0,
        revocations: 1,
        pod_replacements: 1,
        ..QUIET
    });
    assert_holds(Budget {
        acquisitions: 1,
        revocations: 1,
        lease_deletions: 1,
        ..QUIET
    });
}

#[test]
fn detects_unrecorded_revocation() {
    assert_detected(
        Defect::RevocationForgotten,
        Budget {
            revocations: 1,
            ..QUIET
        },
        &[STAYS_REVOKED],
    );
}

#[test]
fn detects_status_write_without_compare_and_swap() {
    assert_detected(
        Defect::NoCompareAndSwap,
        Budget {
            acquisitions: 1,
            ..QUIET
        },
        &[RISES, NEWEST, FENCED],
    );
}

#[test]
fn detects_missing_reservation() {
    assert_detected(
        Defect::NoReservation,
        Budget {
            acquisitions: 1,
            lock_recreations: 1,
            ..QUIET
        },
        &[RISES],
    );
}

/// Only the Lease is stale here: with an equally stale lock, compare-and-swap would refuse the write.
#[test]
fn detects_minting_on_a_stale_lease() {
    assert_detected(
        Defect::StaleLease,
        Budget {
            acquisitions: 1,
            ..QUIET
        },
        &[PRESENT_OWNER, NO_FALSE_ALARM],
    );
}

#[test]
fn detects_grant_active_before_boundary_activation() {
    assert_detected(
        Defect::ActiveTooEarly,
        Budget {
            acquisitions: 1,
            ..QUIET
        },
        &[FENCED, STALE_REFUSED],
    );
}

#[test]
fn detects_fence_that_can_be_lowered() {
    assert_detected(
        Defect::LastWriterWins,
        Budget {
            acquisitions: 1,
            ..QUIET
        },
        &[NEVER_FALLS, FENCED, STALE_REFUSED],
    );
}

#[test]
fn detects_worker_that_does_not_compare_the_term() {
    assert_detected(
        Defect::TermNotCompared,
        Budget {
            acquisitions: 1,
            ..QUIET
        },
        &[ONE_TERM],
    );
}

#[test]
fn detects_worker_that_does_not_compare_the_pod() {
    assert_detected(
        Defect::PodNotCompared,
        Budget {
            pod_replacements: 1,
            ..QUIET
        },
        &[ONE_TERM],
    );
}

/// An epoch from before the restore is issued again, to the same identity in another term.
#[test]
fn detects_restore_without_reading_the_fence() {
    assert_detected(
        Defect::FenceNotRead,
        Budget {
            acquisitions: 1,
            restores: 1,
            ..QUIET
        },
        &[ONE_TERM],
    );
}

#[test]
#[ignore = "takes minutes: cargo test --test model -- --ignored --nocapture"]
fn the_protocol_holds_in_deeper_histories() {
    assert_holds(Budget {
        acquisitions: 3,
        ..QUIET
    });
    assert_holds(Budget {
        acquisitions: 2,
        lease_deletions: 1,
        ..QUIET
    });
    assert_holds(Budget {
        acquisitions: 1,
        restores: 1,
        remember: true,
        ..QUIET
    });
    assert_holds(Budget {
        acquisitions: 1,
        lease_deletions: 1,
        lock_recreations: 1,
        pod_replacements: 1,
        ..QUIET
    });
}

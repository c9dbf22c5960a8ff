//! The library's paths, as users of commit 3840fec name them: this only has to compile.
#![allow(unused_imports, deprecated, reason = "they are named and not used")]

const _: () = {
    use fencedlock::api::{
        BoundaryStatus, BoundaryType, BoundaryVerdict, ClaimKind, ConditionalUpdate, Connection,
        Contract, Coordinator, DRILL_ANNOTATION, Drill, DrillProbe, DurationError, ExemptRole,
        ExternalBoundary, ExternalCoordinator, Fence, FencedLock, FencedLockSpec, FencedLockStatus,
        GROUP, GuardMode, IdempotencyKey, Identity, KubernetesBoundary, KubernetesTarget,
        LeaseCoordinator, Ledger, Limit, LimitName, LockClass, LockRef, MAX_BOUNDARIES,
        OPERATOR_ELECTION_LABEL, Observed, Parameters, PostgresBoundary, PostgresTable,
        ProbeOutcome, ProbeResult, Proof, ProofSchedule, Reacquire, Replay, RequestExemption,
        RiskAcceptance, Rollout, SecretKeyRef, ShortDuration, SubjectExemption, TokenKind, VERSION,
        Verdict, WriteBoundary, WriteBoundarySpec, WriteBoundaryStatus, WritesPerEpoch, named_lock,
    };
};
const _: () = {
    use fencedlock::api::conditions::{
        Finding, MAX_MESSAGE, Truth, boundary, find, lock, merge, printable, reason, shorten,
        truncate,
    };
};
const _: () = {
    use fencedlock::api::crd::{CrdError, RULES, Rule, all, file_name, to_yaml};
};
const _: () = {
    use fencedlock::audit::assess::{Excuse, Id, Located, Place};
};
const _: () = {
    use fencedlock::audit::assess::judge::{Assessment, JudgedLock, Look, Ways};
};
const _: () = {
    use fencedlock::audit::assess::read::{
        BoundaryObject, Declared, Kept, LockObject, Object, buried, object,
    };
};
const _: () = {
    use fencedlock::audit::baseline::{Baseline, Known, KnownLock, VERSION};
};
const _: () = {
    use fencedlock::audit::boundary::{
        Evidence, Facts, Judgement, LockSide, ProofSeen, SOON, Seen, Term, is_accepted, judge,
        remembered, term,
    };
};
const _: () = {
    use fencedlock::audit::conditions::{
        Activation, BoundaryFacts, LockFacts, STALL_AFTER, boundary, keep_failure, lock,
        malformed_lock,
    };
};
const _: () = {
    use fencedlock::audit::drill::{
        Answer, Asked, Conduct, Lock, RealRefusals, Rehearsed, Report, Untested, VERSION, Worker,
        Workers, report, why_not,
    };
};
const _: () = {
    use fencedlock::audit::inventory::{
        Declarations, Fact, Form, FoundLock, Inventoried, Inventory, LeaseSeen,
    };
};
const _: () = {
    use fencedlock::audit::inventory::leases::{LeaseSeen, NODE_LEASES, is_lock, lease};
};
const _: () = {
    use fencedlock::audit::inventory::scaffold::manifests;
};
const _: () = {
    use fencedlock::audit::owner::{ByPod, PodRead, held_back, judge, without_pod};
};
const _: () = {
    use fencedlock::audit::rules::{Finding, Rule, Severity};
};
const _: () = {
    use fencedlock::audit::rules::boundary::{Judged, about, about_field};
};
const _: () = {
    use fencedlock::audit::rules::catalogue::{by_id, needs_a_decision};
};
const _: () = {
    use fencedlock::audit::rules::lock::{Judged, about, about_field};
};
const _: () = {
    use fencedlock::audit::schema::{FieldError, check};
};
const _: () = {
    use fencedlock::audit::suppress::{PREFIX, Suppression, read};
};
const _: () = {
    use fencedlock::audit::verdict::{
        Facts, Found, Judgement, OwnerUnique, Present, Required, judge,
    };
};
const _: () = {
    use fencedlock::boundary::{
        Activation, Ask, Backend, BackendError as StoreError, Backends, BuiltIn, Change, Fence,
        Observation, Owner, Tell, admits, is_built_in, step,
    };
};
const _: () = {
    use fencedlock::boundary::kubernetes::{ApiServers, Kubernetes};
};
const _: () = {
    use fencedlock::boundary::memory::{Behaviour, Memories, Memory};
};
const _: () = {
    use fencedlock::boundary::memory::canary::{Flaw, MemoryCanary};
};
const _: () = {
    use fencedlock::boundary::postgres::{
        Access, Conditional, DEFAULT_PATIENCE, Patience, Postgres, Which, remove, script, trigger,
    };
};
const _: () = {
    use fencedlock::boundary::proof::{
        Answers, Bypass, ClaimForm, Examination, Failure, Judges, NamedLimit, OtherGuard, Outcome,
        Probe, Profile, Proven, Refusal, Right, conclude, drilled, limit_detail, micros, outcomes,
        results, right,
    };
};
const _: () = {
    use fencedlock::boundary::proof::run::{
        Answer, Canary, Raced, Write, id, judge, judge_race, run,
    };
};
const _: () = {
    use fencedlock::boundary::proof::script::{Claim, Expect, Kind, Race, Step, Via, script};
};
const _: () = {
    use fencedlock::cli::run;
};
const _: () = {
    use fencedlock::client::acquire::{Election, Move, Timing, TimingError};
};
const _: () = {
    use fencedlock::client::elect::{Elector, compete, give_back, run};
};
const _: () = {
    use fencedlock::client::grant::{Standing, standing};
};
const _: () = {
    use fencedlock::client::hold::{Hold, Lock, hold};
};
const _: () = {
    use fencedlock::epoch::{Epoch, EpochError, EpochFloor, Holder, HolderError};
};
const _: () = {
    use fencedlock::epoch::claim::{claim, pgoptions, prefix};
};
const _: () = {
    use fencedlock::epoch::grant::{
        Decision, Grant, GrantState, Input, LeaseRead, Standing, decide,
    };
};
const _: () = {
    use fencedlock::epoch::mint::{
        BLOCK, LARGEST_JUMP, MintError, Minted, PLAUSIBLE_FENCE_LEAD, RESERVATIONS, Reservation,
        ReservationError, Sources, TrustedFence, next, retire,
    };
};
const _: () = {
    use fencedlock::epoch::pod::{Container, Life, PodView};
};
const _: () = {
    use fencedlock::epoch::recent::{MAX_RECENT, RecentOwner, Reused, ended, reused, settled};
};
const _: () = {
    use fencedlock::epoch::recorded::Recorded;
};
const _: () = {
    use fencedlock::epoch::recover::{
        Facts, MARGIN, MAX_FLOOR, Plan, RecoverError, Seen, Sign, plan,
    };
};
const _: () = {
    use fencedlock::epoch::revoke::{Revocation, RevocationStatus};
};
const _: () = {
    use fencedlock::epoch::term::{
        LeaseView, MAX_SAME_HOLDER_STEPS, Record, Step, Term, TermRule, is_older, precedes, step,
    };
};
const _: () = {
    use fencedlock::ledger::{MAX_TABLE, Place, PlaceError, Roles};
};
const _: () = {
    use fencedlock::ledger::client::{
        Attempt, Begun, Effect, Key, Ledger, LedgerError, Outcome, Performed, WorkItem,
    };
};
const _: () = {
    use fencedlock::ledger::judge::{Facts, Seen, UNKNOWN_AFTER, is_fenced, patience, reconciled};
};
const _: () = {
    use fencedlock::ledger::read::{Counts, Operation, Reader, Which};
};
const _: () = {
    use fencedlock::operator::{
        Election, Error, Metrics, Scope, Settings, Stopped, check, replica_name, run,
    };
};
const _: () = {
    use fencedlock::operator::announce::Announcement;
};
const _: () = {
    use fencedlock::operator::decide::{
        Counted, CountedState, Decision, Freshness, Needs, Observed, UnreadFence, decide, holder,
    };
};
const _: () = {
    const fn is_unwind_safe<T: std::panic::UnwindSafe + std::panic::RefUnwindSafe>() {}
    is_unwind_safe::<fencedlock::boundary::memory::Memory>();
    is_unwind_safe::<fencedlock::boundary::memory::Memories>();
};

use k8s_openapi::jiff::Timestamp;
use proptest::prelude::*;

use super::{super::term::MAX_SAME_HOLDER_STEPS, *};
use crate::epoch::recorded::{Grant, GrantState};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

fn n(epoch: u64) -> Epoch {
    Epoch::new(epoch).unwrap()
}

/// Builds a Lease with uid U1. `""` means no owner.
fn lease(holder: &str, transitions: i32, acquired: i64) -> LeaseView {
    LeaseView {
        uid: "U1".into(),
        resource_version: "100".into(),
        holder: if holder.is_empty() {
            Ok(None)
        } else {
            Holder::new(holder).map(Some)
        },
        transitions: Some(transitions),
        acquire_time: Some(at(acquired)),
        renew_time: None,
        duration_seconds: Some(15),
    }
}

fn recreated(lease: LeaseView) -> LeaseView {
    LeaseView {
        uid: "U2".into(),
        ..lease
    }
}

/// A simulated FencedLock that applies the results of `decide`, together with the decision's other inputs.
#[derive(Clone)]
struct SimulatedLock {
    epoch: Option<Epoch>,
    grant: Option<Grant>,
    revoke: Option<Revocation>,
    revoked: Option<RevocationStatus>,
    reservation: Result<Option<Reservation>, ReservationError>,
    remembered: Option<Epoch>,
    fences: Vec<TrustedFence>,
    floor: EpochFloor,
    pod: Option<&'static str>,
    unreadable_fence: Option<&'static str>,
    older: Option<&'static str>,
}

impl SimulatedLock {
    fn new() -> Self {
        Self {
            epoch: None,
            grant: None,
            revoke: None,
            revoked: None,
            reservation: Ok(None),
            remembered: None,
            fences: Vec::new(),
            floor: 0,
            pod: None,
            unreadable_fence: None,
            older: None,
        }
    }

    /// A lock without an owner, at an epoch inside its own reserved block.
    fn at(epoch: u64) -> Self {
        let reservation = Reservation {
            last: (epoch + mint::BLOCK - 1).min(Epoch::MAX_VALUE),
            uid: "lock".into(),
        };
        Self {
            epoch: Some(n(epoch)),
            reservation: Ok(Some(reservation)),
            ..Self::new()
        }
    }

    /// A lock whose owner has the active grant `epoch` in the term that `view` shows.
    fn active(epoch: u64, view: &LeaseView) -> Self {
        let mut lock = Self::at(epoch - 1);
        lock.reconcile(view);
        lock.activate();
        assert_eq!(
            lock.granted(),
            Some((epoch, "a".to_owned())),
            "the case's starting point"
        );
        lock
    }

    fn with_fence(mut self, epoch: u64, holder: &str) -> Self {
        self.fences = vec![TrustedFence {
            boundary: "db".into(),
            epoch,
            holder: holder.into(),
        }];
        self
    }

    fn input<'a>(&'a self, lease: &'a LeaseRead) -> GrantInput<'a> {
        GrantInput {
            lock_uid: "lock",
            epoch: self.epoch,
            grant: self.grant.as_ref(),
            revoke: self.revoke.as_ref(),
            revoked: self.revoked.as_ref(),
            lease,
            shared_with: self.older,
            pod_uid: self.pod,
            floor: self.floor,
            reservation: &self.reservation,
            remembered: self.remembered,
            fences: &self.fences,
            unreadable_fence: self
                .unreadable_fence
                .map(|name| (name, "connection refused")),
        }
    }

    /// Returns the decision without recording it.
    fn dry_run(&self, lease: &LeaseRead) -> GrantDecision {
        decide(&self.input(lease), &Time(at(1_000)))
    }

    fn would_change(&self, view: &LeaseView) -> bool {
        let read = LeaseRead::Found(view.clone());
        self.dry_run(&read).changes(&self.input(&read))
    }

    /// Decides and records the result: the reservation first, then the status.
    fn reconcile_read(&mut self, lease: &LeaseRead) -> GrantDecision {
        let decision = self.dry_run(lease);
        if let Some(reservation) = &decision.reserve {
            self.reservation = Ok(Some(reservation.clone()));
        }
        self.epoch = decision.epoch;
        self.grant.clone_from(&decision.grant);
        self.revoked.clone_from(&decision.revoked);
        decision
    }

    fn reconcile(&mut self, view: &LeaseView) -> GrantDecision {
        self.reconcile_read(&LeaseRead::Found(view.clone()))
    }

    fn activate(&mut self) {
        self.grant = self
            .grant
            .as_ref()
            .map(|grant| grant.activated(Time(at(2_000))));
        self.revoked = self.revoked.as_ref().map(RevocationStatus::activated);
    }

    /// Requests revocation of the current grant, as the CLI does.
    fn request_revocation(&mut self) {
        self.revoke = self
            .grant
            .as_ref()
            .map(|grant| Revocation::of(grant, "runaway worker"));
    }

    /// The view that the operator's watch compares later Lease events with.
    fn baseline(&self, view: &LeaseView) -> LeaseView {
        OwnerRecord::of(self.grant.as_ref(), self.revoked.as_ref())
            .map_or_else(|| view.clone(), |recorded| recorded.baseline(view))
    }

    /// The revocation's epoch, and whether the revoked term has ended.
    fn revocation(&self) -> Option<(u64, bool)> {
        self.revoked
            .as_ref()
            .map(|revoked| (revoked.epoch.get(), revoked.ended))
    }

    fn granted(&self) -> Option<(u64, String)> {
        self.grant
            .as_ref()
            .map(|grant| (grant.epoch.get(), grant.holder.to_string()))
    }
}

#[expect(
    clippy::unnecessary_wraps,
    reason = "it is compared with what `Lock::granted` returns"
)]
fn granted(epoch: u64, holder: &str) -> Option<(u64, String)> {
    Some((epoch, holder.to_owned()))
}

// --- New terms ---

/// A takeover needs no action from the former owner, such as a callback or a restart.
#[test]
fn another_holder_gets_the_next_epoch_as_a_pending_grant() {
    let mut lock = SimulatedLock::active(7, &lease("a", 0, 10));
    let decision = lock.reconcile(&lease("b", 1, 20));
    assert_eq!(
        (lock.granted(), decision.began),
        (granted(8, "b"), Some(TermRule::HolderChanged))
    );
    let grant = lock.grant.unwrap();
    assert_eq!(
        grant.state,
        GrantState::Pending,
        "some boundary may still admit a"
    );
    assert_eq!(
        grant.term,
        lease("b", 1, 20).term(None),
        "b recognises the term that it wrote"
    );
    assert_eq!(decision.reserve, None, "the block covers it");
}

#[test]
fn the_first_owner_gets_epoch_one_and_reserves_a_block() {
    let mut lock = SimulatedLock::new();
    let decision = lock.reconcile(&lease("a", 0, 10));
    assert_eq!(
        (lock.granted(), decision.began),
        (granted(1, "a"), Some(TermRule::Acquired))
    );
    assert_eq!(
        decision.reserve,
        Some(Reservation {
            last: 1_000,
            uid: "lock".into()
        })
    );
}

/// Each case gives the Lease at the time of the grant, the next observed Lease, and the rule that begins a
/// new term, if any.
#[test]
fn term_begins_only_when_the_lease_shows_an_ownership_change() {
    use TermRule::{HolderChanged, LeaseRecreated, Reacquired};
    let a = || lease("a", 4, 10);
    let renewed = |view: LeaseView, second| LeaseView {
        renew_time: Some(at(second)),
        ..view
    };
    let for_an_hour = |view: LeaseView| LeaseView {
        duration_seconds: Some(3_600),
        ..view
    };
    let untimed = |view: LeaseView| LeaseView {
        acquire_time: None,
        ..view
    };
    for (case, before, after, rule) in [
        (
            "the former owner renewed a moment ago",
            for_an_hour(renewed(a(), 999)),
            renewed(lease("b", 5, 1_000), 1_000),
            Some(HolderChanged),
        ),
        (
            "the new name begins like the old one",
            a(),
            lease("a-1", 5, 20),
            Some(HolderChanged),
        ),
        (
            "a renewal counter resets at a takeover",
            a(),
            lease("b", 0, 20),
            Some(HolderChanged),
        ),
        (
            "a takeover by clients that write no times",
            untimed(a()),
            untimed(lease("b", 4, 0)),
            Some(HolderChanged),
        ),
        (
            "released and reacquired",
            a(),
            lease("a", 5, 30),
            Some(Reacquired),
        ),
        (
            "another owner in between",
            a(),
            lease("a", 6, 30),
            Some(Reacquired),
        ),
        (
            "recreated with the same fields",
            a(),
            recreated(a()),
            Some(LeaseRecreated),
        ),
        (
            "deleted, and created by the same client",
            a(),
            recreated(lease("a", 0, 30)),
            Some(LeaseRecreated),
        ),
        (
            "deleted, and created by another one",
            a(),
            recreated(lease("b", 0, 30)),
            Some(LeaseRecreated),
        ),
        (
            "a renewal, and no pod is known",
            a(),
            renewed(a(), 90),
            None,
        ),
        (
            "renewed in the far future",
            a(),
            renewed(a(), 4_000_000_000),
            None,
        ),
        (
            "renewed before it was taken",
            renewed(a(), 1_000),
            renewed(a(), -3_600),
            None,
        ),
        (
            "a client that counts its renewals",
            a(),
            lease("a", 200, 10),
            None,
        ),
        ("a counter that falls", a(), lease("a", 0, 10), None),
        (
            "a client that rewrites acquireTime",
            a(),
            lease("a", 4, 200),
            None,
        ),
        (
            "no times, and a counter that grows",
            untimed(a()),
            untimed(lease("a", 5, 0)),
            None,
        ),
        (
            "a client that begins to write times",
            untimed(a()),
            a(),
            None,
        ),
        (
            "an intervening owner is undetectable without a counter",
            a(),
            lease("a", 4, 30),
            None,
        ),
    ] {
        let mut lock = SimulatedLock::active(9, &before);
        assert_eq!(lock.would_change(&after), rule.is_some(), "{case}");
        assert_eq!(lock.reconcile(&after).began, rule, "{case}");
        let holder = after.holder.unwrap().unwrap();
        assert_eq!(
            lock.granted(),
            granted(if rule.is_some() { 10 } else { 9 }, holder.as_str()),
            "{case}"
        );
    }
}

/// The same owner begins a new term after a release. Covers both an empty and an absent `holderIdentity`.
#[test]
fn release_mints_no_epoch_and_reacquisition_mints_one() {
    for case in ["holderIdentity: \"\"", "duration: 1"] {
        let spec = if case.contains("holder") {
            serde_json::json!({"holderIdentity": ""})
        } else {
            serde_json::json!({})
        };
        let object =
            serde_json::json!({"metadata": {"uid": "U1", "resourceVersion": "100"}, "spec": spec});
        let released = LeaseView::from(
            serde_json::from_value::<k8s_openapi::api::coordination::v1::Lease>(object).unwrap(),
        );
        let mut lock = SimulatedLock::active(12, &lease("a", 3, 10));
        let decision = lock.reconcile(&released);
        assert_eq!(
            (decision.standing, lock.granted(), lock.epoch),
            (GrantOutcome::Released, None, Some(n(12))),
            "{case}"
        );
        lock.reconcile(&lease("a", 4, 30));
        assert_eq!(lock.granted(), granted(13, "a"), "{case}");
    }
}

/// Only the pod's uid reveals the new term; the Lease does not.
#[test]
fn another_pod_behind_the_same_name_gets_a_new_epoch() {
    let mut lock = SimulatedLock {
        pod: Some("pod-1"),
        ..SimulatedLock::at(4)
    };
    let before = LeaseView {
        renew_time: Some(at(10)),
        ..lease("db-0", 3, 10)
    };
    let after = LeaseView {
        renew_time: Some(at(90)),
        ..before.clone()
    };
    lock.reconcile(&before);
    lock.activate();
    assert!(
        !lock.would_change(&after),
        "nothing but renewTime changed, and the pod is the same"
    );
    lock.pod = Some("pod-2");
    assert_eq!(lock.reconcile(&after).began, Some(TermRule::PodReplaced));
    assert_eq!(lock.granted(), granted(6, "db-0"));
}

/// The Lease is deleted, then created by another owner or by the same one; the old one may still believe
/// that it holds it.
#[test]
fn a_deleted_lease_keeps_the_floor_and_a_recreated_one_is_a_new_term() {
    for next in ["a", "b"] {
        let mut lock = SimulatedLock::active(12, &lease("a", 7, 10));
        let gone = lock.reconcile_read(&LeaseRead::Missing);
        assert_eq!(
            (gone.standing, lock.granted(), lock.epoch),
            (GrantOutcome::LeaseMissing, None, Some(n(12)))
        );
        lock.reconcile(&recreated(lease(next, 0, 20)));
        assert_eq!(lock.granted(), granted(13, next));
    }
}

#[test]
fn owners_that_alternate_get_an_epoch_each_time() {
    let mut lock = SimulatedLock::at(4);
    for turn in 0..300 {
        let holder = if turn % 2 == 0 { "a" } else { "b" };
        lock.reconcile(&lease(holder, turn, i64::from(turn)));
        lock.activate();
        assert_eq!(
            lock.granted(),
            granted(5 + u64::try_from(turn).unwrap(), holder)
        );
    }
}

#[test]
fn invalid_holder_gets_no_grant_and_is_never_truncated() {
    for (holder, error) in [
        ("x".repeat(200_000), HolderError::TooLong(200_000)),
        (
            "two\nlines".to_owned(),
            HolderError::ControlCharacter { code: 0x0A, at: 3 },
        ),
    ] {
        let mut lock = SimulatedLock::active(5, &lease("a", 1, 10));
        let decision = lock.reconcile(&lease(&holder, 2, 20));
        assert_eq!(
            (decision.standing, lock.granted(), lock.epoch),
            (GrantOutcome::HolderUnusable(error), None, Some(n(5)))
        );
        lock.reconcile(&lease("a", 3, 30));
        assert_eq!(lock.granted(), granted(6, "a"));
    }
    for text in ["a/b#c_ü💥", " leading", "trailing ", "with \"quotes\"", "A"] {
        let mut lock = SimulatedLock::active(5, &lease("a", 1, 10));
        lock.reconcile(&lease(text, 2, 20));
        assert_eq!(lock.granted(), granted(6, text));
    }
}

/// An empty spec has no owner. A takeover is detected even if `leaseTransitions` is stuck at `i32::MAX`.
#[test]
fn handles_empty_lease_spec_and_maximum_transition_count() {
    let empty = LeaseView {
        transitions: None,
        acquire_time: None,
        duration_seconds: None,
        ..lease("", 0, 0)
    };
    let mut lock = SimulatedLock::new();
    assert_eq!(lock.reconcile(&empty).standing, GrantOutcome::Released);
    assert_eq!((lock.epoch, lock.granted()), (None, None));
    let mut lock = SimulatedLock::active(5, &lease("a", i32::MAX, 10));
    lock.reconcile(&lease("b", i32::MAX, 20));
    assert_eq!(lock.granted(), granted(6, "b"));
}

/// Rule 4 (docs/development/design.md, Terms) is disabled after it alone began three terms in a row, and enabled again
/// when the owner changes.
#[test]
fn renewals_that_rewrite_both_fields_begin_at_most_three_terms() {
    let mut lock = SimulatedLock::active(5, &lease("a", 0, 10));
    for renewal in 1..20 {
        lock.reconcile(&lease("a", renewal, 10 + i64::from(renewal)));
    }
    assert_eq!(
        lock.granted(),
        granted(8, "a"),
        "three terms too many, then none"
    );
    assert_eq!(
        lock.grant.as_ref().unwrap().same_holder_steps,
        MAX_SAME_HOLDER_STEPS,
        "what OwnerUnique=CounterUnreliable reads"
    );
    lock.reconcile(&lease("b", 20, 50));
    lock.reconcile(&lease("a", 21, 60));
    assert_eq!(lock.grant.as_ref().unwrap().same_holder_steps, 0);
    assert_eq!(
        lock.reconcile(&lease("a", 23, 80)).began,
        Some(TermRule::Reacquired),
        "rule 4 is on again"
    );
}

/// A former owner cannot obtain an epoch by triggering reconciles.
#[test]
fn an_epoch_is_only_for_the_identity_in_the_lease() {
    let mut lock = SimulatedLock::active(5, &lease("a", 0, 10));
    lock.reconcile(&lease("b", 1, 20));
    lock.activate();
    for _ in 0..5 {
        let decision = lock.reconcile(&lease("b", 1, 20));
        assert_eq!(
            (decision.began, lock.granted()),
            (None, granted(6, "b")),
            "repeated reconciles mint nothing"
        );
    }
}

// --- Retries ---

#[test]
fn a_retry_of_the_same_term_reuses_the_recorded_epoch() {
    let mut lock = SimulatedLock::at(4);
    let view = lease("a", 0, 10);
    lock.reconcile(&view);
    let recorded = lock.grant.clone();
    for state in ["pending", "active"] {
        for _ in 0..3 {
            assert!(!lock.would_change(&view), "{state}");
            let decision = lock.reconcile(&view);
            assert_eq!(
                (decision.began, decision.reserve, decision.standing),
                (None, None, GrantOutcome::Granted),
                "{state}"
            );
        }
        lock.activate();
    }
    assert_eq!(
        lock.grant.as_ref().map(|g| g.epoch),
        recorded.map(|g| g.epoch)
    );
}

#[test]
fn an_activated_grant_keeps_the_time_of_its_activation() {
    let mut lock = SimulatedLock::at(4);
    lock.reconcile(&lease("a", 0, 10));
    let active = lock.grant.as_ref().unwrap().activated(Time(at(50)));
    assert_eq!(
        (active.state, &active.since),
        (GrantState::Active, &Time(at(50)))
    );
    assert_eq!(
        active.activated(Time(at(99))),
        active,
        "activation again is a no-op"
    );
}

/// The abandoned grant's epoch is never reused.
#[test]
fn a_pending_grant_is_abandoned_when_the_holder_changes() {
    let mut lock = SimulatedLock::active(5, &lease("a", 0, 10));
    lock.reconcile(&lease("b", 1, 20));
    assert_eq!(lock.grant.as_ref().unwrap().state, GrantState::Pending);
    lock.reconcile(&lease("c", 2, 30));
    assert_eq!(lock.granted(), granted(7, "c"));
    lock.reconcile(&lease("", 2, 40));
    assert_eq!(
        (lock.granted(), lock.epoch),
        (None, Some(n(7))),
        "a release abandons it as well"
    );
    lock.reconcile(&lease("b", 3, 50));
    assert_eq!(
        lock.granted(),
        granted(8, "b"),
        "6 and 7 are never issued again"
    );
}

#[test]
fn late_pod_uid_is_recorded_only_while_pending_and_begins_no_term() {
    let view = lease("a", 0, 10);
    let mut active = SimulatedLock::active(5, &view);
    active.pod = Some("pod-1");
    assert!(
        !active.would_change(&view),
        "it could be the successor of the pod that was granted the epoch"
    );
    let mut lock = SimulatedLock::at(4);
    lock.reconcile(&view);
    lock.pod = Some("pod-1");
    let decision = lock.reconcile(&view);
    assert_eq!((decision.began, lock.granted()), (None, granted(5, "a")));
    assert_eq!(
        lock.grant.as_ref().unwrap().term.pod_uid.as_deref(),
        Some("pod-1")
    );
    assert_eq!(lock.grant.as_ref().unwrap().state, GrantState::Pending);
    lock.pod = None;
    assert!(
        !lock.would_change(&view),
        "a pod that is not known is never compared, and does not erase one that was"
    );
    lock.pod = Some("pod-2");
    assert_eq!(lock.reconcile(&view).began, Some(TermRule::PodReplaced));
}

// --- Rollbacks ---

/// The operator decides to mint on uncached reads, so an older view there can only come from a restore. (A
/// late delivery of the watch is dropped before it comes here.)
#[test]
fn an_uncached_read_older_than_the_record_is_a_roll_back_and_a_new_term() {
    let rv = |version: &str, view| LeaseView {
        resource_version: version.into(),
        ..view
    };
    let mut lock = SimulatedLock::active(9, &rv("500", lease("a", 4, 20)));
    let decision = lock.reconcile(&rv("420", lease("a", 4, 20)));
    assert_eq!(
        (decision.rolled_back, decision.began),
        (true, Some(TermRule::RolledBack))
    );
    assert_eq!(lock.granted(), granted(10, "a"));
    assert!(
        !lock.would_change(&rv("420", lease("a", 4, 20))),
        "the new view is the record now"
    );
    let mut lock = SimulatedLock::active(9, &rv("500", lease("a", 4, 20)));
    assert!(
        !lock
            .reconcile(&recreated(rv("420", lease("b", 4, 20))))
            .rolled_back,
        "another uid has no common order"
    );
}

/// A fence or in-memory epoch that is ahead of an existing status indicates a restore. A store that is behind
/// is activated again without consuming an epoch.
#[test]
fn next_epoch_is_one_above_the_highest_source() {
    let a = lease("a", 11, 10);
    let active = || SimulatedLock::active(40, &a);
    for (case, mut lock, is_rolled_back, epoch) in [
        ("a fence is ahead", active().with_fence(57, "b"), true, 58),
        (
            "a fence at this epoch admits another one",
            active().with_fence(40, "b"),
            true,
            41,
        ),
        (
            "a fence at this epoch has no holder",
            active().with_fence(40, ""),
            true,
            41,
        ),
        (
            "this process remembers more",
            SimulatedLock {
                remembered: Some(n(44)),
                ..active()
            },
            true,
            45,
        ),
        ("a fence is behind", active().with_fence(12, "a"), false, 40),
        (
            "the fence is where it belongs",
            active().with_fence(40, "a"),
            false,
            40,
        ),
        (
            "a recreated lock with an old fence",
            SimulatedLock::new().with_fence(57, "b"),
            false,
            58,
        ),
        (
            "the floor is higher",
            SimulatedLock {
                floor: 12,
                remembered: Some(n(4)),
                ..SimulatedLock::at(4)
            },
            false,
            13,
        ),
        (
            "the fence is above the floor",
            SimulatedLock {
                floor: 12,
                ..SimulatedLock::at(4)
            }
            .with_fence(20, "b"),
            true,
            21,
        ),
    ] {
        let decision = lock.reconcile(&a);
        assert_eq!(
            (decision.rolled_back, lock.granted()),
            (is_rolled_back, granted(epoch, "a")),
            "{case}"
        );
        assert!(!lock.would_change(&a), "{case}: once");
    }
    let mut vacant = SimulatedLock::at(40).with_fence(57, "b");
    assert!(vacant.reconcile(&lease("", 11, 10)).rolled_back);
    assert_eq!(vacant.epoch, Some(n(40)), "a vacant lock mints no epoch");
}

// --- No epoch ---

#[test]
fn exhausted_lock_mints_nothing_but_still_drops_the_grant() {
    let mut lock = SimulatedLock::active(Epoch::MAX_VALUE, &lease("a", 0, 10));
    assert!(
        !lock.would_change(&lease("a", 0, 10)),
        "the last epoch works"
    );
    let decision = lock.reconcile(&lease("b", 1, 20));
    assert_eq!(
        decision.standing,
        GrantOutcome::NotMinted(MintError::Exhausted)
    );
    assert_eq!(
        (lock.granted(), lock.epoch),
        (None, Some(Epoch::LAST)),
        "no wrap, and a has no grant any more"
    );
    assert_eq!(
        lock.reconcile(&lease("", 1, 30)).standing,
        GrantOutcome::Released
    );
    assert_eq!(lock.epoch, Some(Epoch::LAST));
}

/// A failed read must not reset the epoch or the grant.
#[test]
fn a_lease_that_cannot_be_read_freezes_epoch_and_grant() {
    for (read, standing) in [
        (
            LeaseRead::Forbidden("get leases".into()),
            GrantOutcome::Forbidden("get leases".into()),
        ),
        (
            LeaseRead::Unreadable("timeout".into()),
            GrantOutcome::LeaseUnreadable("timeout".into()),
        ),
    ] {
        let view = lease("a", 0, 10);
        let mut lock = SimulatedLock::active(5, &view);
        assert!(!lock.dry_run(&read).changes(&lock.input(&read)));
        assert_eq!(lock.reconcile_read(&read).standing, standing);
        assert_eq!(lock.granted(), granted(5, "a"));
        assert!(!lock.would_change(&view), "the same term continues");
    }
}

#[test]
fn a_coordinator_outside_kubernetes_gets_no_grant() {
    let mut lock = SimulatedLock::active(5, &lease("a", 0, 10));
    assert_eq!(
        lock.reconcile_read(&LeaseRead::NoCoordinator).standing,
        GrantOutcome::NoCoordinator
    );
    assert_eq!((lock.granted(), lock.epoch), (None, Some(n(5))));
}

#[test]
fn minting_waits_for_a_fence_that_cannot_be_read() {
    let a = lease("a", 0, 10);
    let mut lock = SimulatedLock {
        unreadable_fence: Some("db"),
        ..SimulatedLock::active(5, &a)
    };
    assert!(!lock.would_change(&a), "an existing grant needs no minting");
    let decision = lock.reconcile(&lease("b", 1, 20));
    assert!(
        matches!(decision.standing, GrantOutcome::FenceUnreadable { boundary, .. } if boundary == "db")
    );
    assert_eq!(
        (lock.granted(), lock.epoch),
        (None, Some(n(5))),
        "a's grant is over, b has none yet"
    );
    lock.unreadable_fence = None;
    lock.reconcile(&lease("b", 1, 20));
    assert_eq!(lock.granted(), granted(6, "b"));
}

#[test]
fn minting_waits_for_a_reservation_that_cannot_be_read() {
    let a = lease("a", 0, 10);
    let mut lock = SimulatedLock::active(5, &a);
    let good = std::mem::replace(
        &mut lock.reservation,
        Err(Reservation::parse("what?").unwrap_err()),
    );
    assert!(!lock.would_change(&a));
    assert!(matches!(
        lock.reconcile(&lease("b", 1, 20)).standing,
        GrantOutcome::ReservationUnreadable(_)
    ));
    assert_eq!((lock.granted(), lock.epoch), (None, Some(n(5))));
    lock.reservation = good;
    lock.reconcile(&lease("b", 1, 20));
    assert_eq!(lock.granted(), granted(6, "b"));
}

#[test]
fn a_newer_lock_on_the_same_lease_gets_no_grant() {
    let mut lock = SimulatedLock {
        older: Some("the-first"),
        ..SimulatedLock::new()
    };
    assert_eq!(
        lock.reconcile(&lease("a", 0, 10)).standing,
        GrantOutcome::LeaseShared("the-first".into())
    );
    assert_eq!((lock.epoch, lock.granted()), (None, None));
    lock.older = None;
    lock.reconcile(&lease("a", 0, 10));
    assert_eq!(
        lock.granted(),
        granted(1, "a"),
        "once the older one is gone"
    );
}

// --- Revocation ---

#[test]
fn revoked_term_is_fenced_and_never_granted_again() {
    let a = lease("a", 3, 10);
    let mut lock = SimulatedLock::active(7, &a);
    lock.request_revocation();
    let decision = lock.reconcile(&a);
    assert_eq!(
        (lock.granted(), lock.revocation(), decision.standing),
        (None, Some((8, false)), GrantOutcome::Revoked)
    );
    assert_eq!(
        lock.revoked.as_ref().unwrap().state,
        GrantState::Pending,
        "some boundary may still admit a"
    );
    lock.activate();
    // The term stays revoked under every renewal style, even after the request is removed.
    lock.revoke = None;
    for renewal in [
        a.clone(),
        lease("a", 3, 11),
        lease("a", 9, 10),
        lease("a", 0, 99),
    ] {
        let decision = lock.reconcile(&renewal);
        assert_eq!(
            (lock.granted(), lock.revocation(), decision.standing),
            (None, Some((8, false)), GrantOutcome::Revoked)
        );
        assert!(!lock.would_change(&renewal));
    }
    for next in [lease("b", 4, 20), lease("a", 4, 20), recreated(a.clone())] {
        let mut lock = lock.clone();
        assert!(lock.reconcile(&next).began.is_some());
        assert_eq!(
            (lock.granted().map(|(epoch, _)| epoch), lock.revocation()),
            (Some(9), None)
        );
    }
}

/// Releasing and reacquiring the Lease begins a new term, even if the client changes only the holder.
#[test]
fn revoked_owner_gets_a_grant_in_a_new_term() {
    let a = lease("a", 3, 10);
    let mut lock = SimulatedLock::active(7, &a);
    lock.request_revocation();
    lock.reconcile(&a);
    assert_eq!(
        lock.reconcile(&lease("", 3, 10)).standing,
        GrantOutcome::Released
    );
    assert_eq!(
        lock.revocation(),
        Some((8, true)),
        "the revocation stays recorded"
    );
    let again = with_version(&a, 200);
    lock.reconcile(&again);
    lock.reconcile(&again);
    assert_eq!(
        (lock.granted(), lock.revocation()),
        (granted(9, "a"), None),
        "spec.revoke is about another grant"
    );
    // Another pod behind the same name is another term, also when nothing else has changed.
    let mut lock = SimulatedLock {
        pod: Some("pod-1"),
        ..SimulatedLock::at(4)
    };
    lock.reconcile(&a);
    lock.request_revocation();
    lock.reconcile(&a);
    lock.pod = Some("pod-2");
    lock.reconcile(&a);
    lock.reconcile(&a);
    assert_eq!((lock.granted(), lock.revocation()), (granted(7, "a"), None));
}

/// A missing Lease, or one with another uid, is no evidence that the term ended.
#[test]
fn missing_or_different_lease_does_not_end_a_revocation() {
    let a = lease("a", 3, 10);
    for elsewhere in [
        LeaseRead::Missing,
        LeaseRead::Found(recreated(lease("", 0, 0))),
        LeaseRead::Found(recreated(lease("x\n", 0, 0))),
    ] {
        let mut lock = SimulatedLock::active(7, &a);
        lock.request_revocation();
        lock.reconcile(&a);
        lock.reconcile_read(&elsewhere);
        assert_eq!(
            lock.reconcile(&a).standing,
            GrantOutcome::Revoked,
            "{elsewhere:?}"
        );
        assert_eq!(
            (lock.granted(), lock.revocation()),
            (None, Some((8, false)))
        );
    }
}

/// A FencedLock that is recreated with `spec.revoke` has no status, while the Lease still shows the revoked
/// term.
#[test]
fn recreated_lock_applies_its_revocation_request() {
    let a = lease("a", 3, 10);
    let mut lock = SimulatedLock::active(7, &a);
    lock.request_revocation();
    let mut again = SimulatedLock {
        revoke: lock.revoke.clone(),
        reservation: lock.reservation.clone(),
        ..SimulatedLock::new()
    };
    again.reconcile(&with_version(&a, 700));
    assert_eq!(
        (again.granted(), again.revocation().map(|(_, ended)| ended)),
        (None, Some(false))
    );
    assert_eq!(
        again.reconcile(&with_version(&a, 701)).standing,
        GrantOutcome::Revoked
    );
    // Renewals that only rewrite `acquireTime` or only increment the counter begin no term here either.
    for renewed in [lease("a", 3, 30), lease("a", 9, 10)] {
        let mut again = SimulatedLock {
            revoke: lock.revoke.clone(),
            ..SimulatedLock::new()
        };
        again.reconcile(&renewed);
        assert_eq!(
            (again.granted(), again.revocation()),
            (None, Some((1, false))),
            "{renewed:?}"
        );
    }
    let mut other = SimulatedLock {
        revoke: lock.revoke,
        ..SimulatedLock::new()
    };
    other.reconcile(&lease("a", 4, 30));
    assert_eq!(other.granted(), granted(1, "a"), "another term");
}

/// Once rule 4 is disabled, renewals that change both `leaseTransitions` and `acquireTime` must not end a
/// revocation.
#[test]
fn revoked_client_with_unreliable_counter_stays_revoked() {
    let mut lock = SimulatedLock::active(5, &lease("a", 0, 10));
    for renewal in 1..5 {
        lock.reconcile(&lease("a", renewal, 10 + i64::from(renewal)));
    }
    lock.request_revocation();
    for renewal in 5..9 {
        lock.reconcile(&lease("a", renewal, 10 + i64::from(renewal)));
        assert_eq!(
            (lock.granted(), lock.revocation()),
            (None, Some((9, false)))
        );
    }
}

#[test]
fn revocation_needs_no_lease_and_is_superseded_by_a_later_term() {
    let a = lease("a", 3, 10);
    for (read, ended) in [
        (LeaseRead::Forbidden("get".into()), false),
        (LeaseRead::Unreadable("504".into()), false),
        (LeaseRead::Missing, false),
        (LeaseRead::Found(recreated(lease("", 3, 10))), false),
        (LeaseRead::Found(lease("", 3, 10)), true),
        (LeaseRead::Found(lease("x\n", 4, 20)), true),
    ] {
        let mut lock = SimulatedLock::active(7, &a);
        lock.request_revocation();
        lock.reconcile_read(&read);
        assert_eq!(
            (lock.granted(), lock.revocation()),
            (None, Some((8, ended))),
            "{read:?}"
        );
    }
    let mut lock = SimulatedLock::active(7, &a);
    lock.request_revocation();
    lock.reconcile(&lease("b", 4, 20));
    assert_eq!(
        (lock.granted(), lock.revocation()),
        (granted(8, "b"), None),
        "its epoch fences a as well"
    );
}

/// While no epoch can be minted the grant stays: without its record the same term would get another one.
#[test]
fn a_revocation_waits_for_an_epoch_with_the_grant_in_place() {
    let a = lease("a", 3, 10);
    let mut lock = SimulatedLock::active(7, &a);
    let reservation = std::mem::replace(
        &mut lock.reservation,
        Err(ReservationError::Unavailable("504".into())),
    );
    lock.request_revocation();
    assert!(matches!(
        lock.reconcile(&a).standing,
        GrantOutcome::ReservationUnreadable(_)
    ));
    assert_eq!((lock.granted(), lock.revocation()), (granted(7, "a"), None));
    lock.reservation = reservation;
    lock.reconcile(&a);
    assert_eq!(
        (lock.granted(), lock.revocation()),
        (None, Some((8, false)))
    );
}

/// The revoked owner is fenced at the other boundaries while one is unreachable. That boundary's fence counts
/// again once it is readable.
#[test]
fn revocation_does_not_wait_for_an_unreadable_fence() {
    let a = lease("a", 3, 10);
    let mut lock = SimulatedLock {
        unreadable_fence: Some("db"),
        ..SimulatedLock::active(7, &a)
    };
    lock.request_revocation();
    lock.reconcile(&a);
    assert_eq!(
        (lock.granted(), lock.revocation()),
        (None, Some((8, false)))
    );
    assert!(
        matches!(
            lock.reconcile(&lease("b", 4, 20)).standing,
            GrantOutcome::FenceUnreadable { .. }
        ),
        "a grant still waits for the fence"
    );
    lock = SimulatedLock {
        unreadable_fence: None,
        ..lock
    }
    .with_fence(8, "x");
    lock.reconcile(&lease("b", 4, 20));
    assert_eq!(lock.granted(), granted(9, "b"));
    // The cluster was restored to epoch 7, but the store was not. A higher epoch is minted as soon as its
    // fence is readable, even if the owner is gone by then.
    for then in [
        LeaseRead::Found(a.clone()),
        LeaseRead::Found(lease("", 3, 10)),
        LeaseRead::Missing,
    ] {
        let mut lock = SimulatedLock {
            unreadable_fence: Some("db"),
            ..SimulatedLock::active(7, &a)
        };
        lock.request_revocation();
        lock.reconcile(&a);
        lock.reconcile_read(&then);
        lock = SimulatedLock {
            unreadable_fence: None,
            ..lock
        }
        .with_fence(40, "c");
        assert!(lock.reconcile_read(&then).rolled_back, "{then:?}");
        assert_eq!(
            (lock.granted(), lock.revocation().map(|(epoch, _)| epoch)),
            (None, Some(41)),
            "{then:?}"
        );
        assert!(!lock.dry_run(&then).changes(&lock.input(&then)), "once");
    }
}

/// A fence ahead of the revocation's epoch causes a higher revocation epoch, but no grant.
#[test]
fn a_revoked_term_gets_no_grant_from_a_restore() {
    let a = lease("a", 3, 10);
    let mut lock = SimulatedLock::active(7, &a);
    lock.request_revocation();
    lock.reconcile(&a);
    lock.activate();
    lock = lock.with_fence(40, "c");
    assert!(lock.reconcile(&a).rolled_back);
    assert_eq!(
        (lock.granted(), lock.revocation()),
        (None, Some((41, false)))
    );
    assert_eq!(lock.revoked.as_ref().unwrap().state, GrantState::Pending);
    lock.reconcile(&lease("b", 4, 20));
    assert_eq!(
        (lock.granted(), lock.revocation()),
        (granted(42, "b"), None)
    );
    // A Lease that is older than its record consumes one epoch in total, not one per reconcile.
    let mut lock = SimulatedLock::active(7, &with_version(&a, 500));
    lock.request_revocation();
    lock.reconcile(&with_version(&a, 500));
    let old = with_version(&a, 420);
    assert!(lock.reconcile(&old).rolled_back);
    assert_eq!(lock.revocation(), Some((9, false)));
    assert!(!lock.would_change(&old));
}

/// Raising the floor, for example after a restore, activates every boundary again without admitting an owner.
#[test]
fn raised_floor_fences_a_revoked_term_again() {
    let a = lease("a", 3, 10);
    let mut lock = SimulatedLock::active(7, &a);
    lock.request_revocation();
    lock.reconcile(&a);
    lock.activate();
    lock.floor = 7;
    assert!(
        !lock.would_change(&a),
        "the revocation's epoch is above the floor"
    );
    lock.floor = 8;
    assert!(!lock.reconcile(&a).rolled_back);
    assert_eq!(
        (lock.granted(), lock.revocation()),
        (None, Some((9, false)))
    );
    assert_eq!(lock.revoked.as_ref().unwrap().state, GrantState::Pending);
    assert!(!lock.would_change(&a));
    // This also applies if the Lease is missing or was just released. Once the term has ended, only the next
    // owner moves the fence.
    lock.floor = 9;
    lock.reconcile_read(&LeaseRead::Missing);
    assert_eq!(
        (lock.granted(), lock.revocation()),
        (None, Some((10, false)))
    );
    lock.floor = 10;
    lock.reconcile(&lease("", 3, 10));
    assert_eq!(
        (lock.granted(), lock.revocation()),
        (None, Some((11, true)))
    );
    lock.floor = 11;
    assert!(!lock.would_change(&lease("", 3, 10)));
}

// --- Renewals that a watch may drop ---

/// A client that counts its renewals is reconciled mid-term, then another owner comes and goes during a watch
/// gap. A comparison with the last renewal would miss the ownership change until an unrelated reconcile.
#[test]
fn renewals_are_compared_with_the_recorded_term_and_not_with_the_last_renewal() {
    let lock = SimulatedLock::active(5, &lease("a", 1, 10));
    let grant = lock.grant.clone().unwrap();
    let renewed = lease("a", 9, 10);
    let reacquired = lease("a", 2, 30);
    assert!(!lock.would_change(&renewed));
    assert!(
        !reacquired.differs_from(&renewed) && lock.would_change(&reacquired),
        "why the last renewal is the wrong view"
    );
    assert!(reacquired.differs_from(&OwnerRecord::Granted(&grant).baseline(&renewed)));
    assert!(!renewed.differs_from(&OwnerRecord::Granted(&grant).baseline(&renewed)));
    let other = lease("b", 0, 20);
    let returned = recreated(lease("a", 0, 20));
    assert_eq!(
        (
            OwnerRecord::Granted(&grant).baseline(&other),
            OwnerRecord::Granted(&grant).baseline(&returned)
        ),
        (other, returned),
        "the grant says nothing about another term"
    );
}

#[test]
fn renewals_with_unreliable_counter_trigger_no_reconcile() {
    let mut lock = SimulatedLock::active(5, &lease("a", 0, 10));
    for renewal in 1..5 {
        lock.reconcile(&lease("a", renewal, 10 + i64::from(renewal)));
    }
    let baseline = OwnerRecord::Granted(lock.grant.as_ref().unwrap()).baseline(&lease("a", 4, 14));
    assert!(
        !lease("a", 5, 15).differs_from(&baseline)
            && !lease("a", i32::MAX, 16).differs_from(&baseline)
    );
    assert!(
        lease("b", 5, 15).differs_from(&baseline)
            && recreated(lease("a", 5, 15)).differs_from(&baseline)
    );
}

/// An event in a generated lock history. Value ranges are small, so that all combinations occur.
#[derive(Clone, Debug)]
enum HistoryEvent {
    LeaseObserved(LeaseView, Option<&'static str>),
    LeaseReadFails(LeaseRead),
    FenceUnreadable,
    Activation,
    OperatorRestart,
    RevocationRequested,
    FloorRaised,
}

/// Generates a Lease with arbitrary counter and time, and a valid, empty or invalid holder.
fn any_view() -> impl Strategy<Value = LeaseView> {
    let holder = prop_oneof![1 => Just(String::new()), 4 => Just("a".into()), 3 => Just("b".into()), 1 => Just("c".into()), 1 => Just("x\n".into())];
    let time = prop::option::weighted(0.8, 0i64..4);
    (
        holder,
        prop::option::weighted(0.9, 0i32..5),
        time,
        prop_oneof![9 => Just("U1"), 1 => Just("U2")],
    )
        .prop_map(|(holder, transitions, acquired, uid)| LeaseView {
            uid: uid.into(),
            transitions,
            acquire_time: acquired.map(at),
            ..lease(&holder, 0, 0)
        })
}

fn any_event() -> impl Strategy<Value = HistoryEvent> {
    let pod = prop::option::of(prop_oneof![Just("pod-1"), Just("pod-2")]);
    let unread = prop_oneof![
        Just(LeaseRead::Missing),
        Just(LeaseRead::Forbidden("get".into())),
        Just(LeaseRead::Unreadable("504".into())),
        Just(LeaseRead::NoCoordinator)
    ];
    prop_oneof![
        8 => (any_view(), pod).prop_map(|(view, pod)| HistoryEvent::LeaseObserved(view, pod)),
        1 => unread.prop_map(HistoryEvent::LeaseReadFails),
        1 => Just(HistoryEvent::FenceUnreadable),
        3 => Just(HistoryEvent::Activation),
        1 => Just(HistoryEvent::OperatorRestart),
        2 => Just(HistoryEvent::RevocationRequested),
        1 => Just(HistoryEvent::FloorRaised),
    ]
}

/// Copies a Lease view with the given resourceVersion.
fn with_version(view: &LeaseView, version: usize) -> LeaseView {
    LeaseView {
        resource_version: version.to_string(),
        ..view.clone()
    }
}

proptest! {
    /// Checks invariants 1 and 2 of docs/development/design.md, and that decisions are idempotent, on generated histories
    /// of one lock.
    #[test]
    fn epochs_only_rise_and_are_never_reused(history in prop::collection::vec(any_event(), 1..60)) {
        let mut lock = SimulatedLock::new();
        let mut last_issued = 0;
        for (version, event) in history.iter().enumerate() {
            let read = match event {
                HistoryEvent::Activation => { lock.activate(); continue }
                HistoryEvent::OperatorRestart => { lock.remembered = None; continue }
                HistoryEvent::RevocationRequested => { lock.request_revocation(); continue }
                HistoryEvent::FloorRaised => { lock.floor = lock.epoch.map_or(0, Epoch::get); continue }
                HistoryEvent::FenceUnreadable => { lock.unreadable_fence = Some("db"); continue }
                HistoryEvent::LeaseObserved(view, pod) => { lock.pod = *pod; LeaseRead::Found(with_version(view, version)) }
                HistoryEvent::LeaseReadFails(read) => read.clone(),
            };
            let before = lock.clone();
            let decision = lock.reconcile_read(&read);
            prop_assert!(lock.epoch >= before.epoch, "status.epoch never decreases");
            prop_assert!(!decision.rolled_back, "nothing was restored");
            if let Some(grant) = &lock.grant {
                prop_assert_eq!(Some(grant.epoch), lock.epoch, "a grant carries the newest epoch");
            }
            if decision.began.is_some() {
                let issued = lock.grant.as_ref().unwrap();
                prop_assert!(issued.epoch.get() > last_issued, "{} after {}", issued.epoch, last_issued);
                prop_assert_eq!(issued.state, GrantState::Pending);
                last_issued = issued.epoch.get();
            } else if lock.epoch != before.epoch {
                let nobody = lock.revoked.as_ref().expect(
                    "an epoch is consumed by a term or a revocation, and by nothing else");
                match &before.grant {
                    Some(had) => prop_assert!(lock.revoke.as_ref().is_some_and(|asked| asked.names(had))),
                    None => prop_assert!(before.revoked.as_ref().is_some_and(|revoked| revoked.epoch.get() <= lock.floor), "or the floor was raised"),
                }
                prop_assert!(Some(nobody.epoch) == lock.epoch && nobody.epoch.get() > last_issued && lock.grant.is_none());
                last_issued = nobody.epoch.get();
            } else {
                let kept = lock.grant.as_ref().map(|g| (g.epoch, &g.holder, g.state));
                let had = before.grant.as_ref().map(|g| (g.epoch, &g.holder, g.state));
                prop_assert!(kept.is_none() || kept == had, "without a term the grant is kept or dropped");
            }
            prop_assert!(lock.grant.is_none() || lock.revoked.is_none(), "a term that is revoked has no grant beside it");
            if let (Some(had), Some(now)) = (&before.revoked, &lock.grant) {
                let same = term::step(Some(had.record()), &now.holder, match &read { LeaseRead::Found(view) => view, _ => unreachable!() }, lock.pod);
                prop_assert!(had.ended || same != TermChange::Continues, "the same term never gets another grant");
            }
            prop_assert!(!lock.dry_run(&read).changes(&lock.input(&read)), "the same observation again changes nothing");
            lock.remembered = lock.remembered.max(lock.epoch);
            lock.unreadable_fence = None;
        }
    }

    /// The operator may ignore renewals: a Lease that does not differ from the last recorded view never changes
    /// a decision. This holds for any ignored events in between, and for any other trigger of a reconcile.
    #[test]
    fn a_view_that_a_watch_drops_would_have_changed_nothing(
        history in prop::collection::vec((any_view(), prop::bool::weighted(0.2), prop::bool::weighted(0.1)), 1..60), known in any::<bool>(),
    ) {
        let mut lock = SimulatedLock { pod: known.then_some("pod-1"), ..SimulatedLock::new() };
        let mut compared: Option<LeaseView> = None;
        for (version, (view, by_something_else, revokes)) in history.iter().enumerate() {
            if *revokes && let Some(last) = &compared {
                // A change of the spec triggers a reconcile, which uses the last known Lease.
                let last = with_version(last, version);
                lock.request_revocation();
                lock.reconcile(&last);
                compared = Some(lock.baseline(&last));
            }
            let view = with_version(view, version);
            let matters = compared.as_ref().is_none_or(|earlier| view.differs_from(earlier));
            prop_assert!(matters || !lock.would_change(&view), "dropped: {view:?}\nwith: {:?}", lock.grant);
            if matters || *by_something_else {
                lock.reconcile(&view);
                compared = Some(lock.baseline(&view));
            }
        }
    }

    /// A client's renewals may change `leaseTransitions` or `acquireTime`, as long as they do not change
    /// both.
    #[test]
    fn renewals_keep_the_epoch_and_trigger_no_reconcile(counts in any::<bool>(), steps in prop::collection::vec((-3i32..4, -3i64..4), 1..60)) {
        let first = lease("a", 50, 500);
        let mut lock = SimulatedLock::active(5, &first);
        let baseline = OwnerRecord::Granted(lock.grant.as_ref().unwrap()).baseline(&first);
        let mut transitions = 50;
        let mut acquired = 500;
        for (counter, time) in steps {
            if counts { transitions = (transitions + counter).max(0) } else { acquired += time }
            let renewal = lease("a", transitions, acquired);
            prop_assert!(!renewal.differs_from(&baseline));
            prop_assert_eq!(lock.reconcile(&renewal).began, None);
        }
    }
}

//! Decisions for a lock with a ServiceAccount boundary.

use fencedlock_core::api::LimitName;
use fencedlock_rules::findings::{
    evidence::BoundaryEvidence,
    finding::{Finding, FindingReason, Obstacle},
};
use serde_json::Value;

use super::*;

/// A proven ServiceAccount boundary, with `extra` merged into its spec and `change` applied to its findings.
fn account(extra: &Value, change: impl FnOnce(&mut BoundaryEvidence)) -> BoundaryEntry {
    let mut spec = json!({"lockRef": {"name": "a"}, "type": "ServiceAccount", "mode": "Enforce",
        "serviceAccount": {"name": "controller"}});
    spec.as_object_mut()
        .unwrap()
        .extend(extra.as_object().unwrap().clone());
    let mut entry = proven("db");
    let BoundaryEntryState::Present {
        object,
        evidence: Evidence::Seen(findings),
        ..
    } = &mut entry.state
    else {
        unreachable!()
    };
    Arc::make_mut(object).spec = serde_json::from_value(spec).unwrap();
    change(findings);
    entry
}

/// A lock whose first grant is pending at the boundary.
fn pending(boundary: BoundaryEntry) -> LockSnapshot {
    let snapshot = LockSnapshot {
        pod: pod("x", -5),
        ..observed("CorrectnessCritical", boundary)
    };
    recorded(snapshot.clone(), &decision_for(&snapshot))
}

fn reconcile(
    snapshot: &mut LockSnapshot,
    second: i64,
    activation: ActivationState,
) -> LockDecision {
    snapshot.now = at(second);
    snapshot.activations.insert("db".into(), activation);
    let decision = decision_for(snapshot);
    *snapshot = recorded(snapshot.clone(), &decision);
    decision
}

fn draining() -> ActivationState {
    ActivationState::HeldBack(Reason::Draining, "waiting".into())
}

fn unconfirmed() -> ActivationState {
    ActivationState::Blocked("a missing confirmation".into())
}

#[test]
fn drain_keeps_the_verdict_and_never_counts_as_blocked() {
    let mut snapshot = pending(account(&json!({}), |_| ()));
    // Control: any other delay of the same length blocks the owner.
    assert_eq!(
        row(&reconcile(&mut snapshot.clone(), 35, unconfirmed())).3,
        Some(OwnerGrant::Blocked)
    );
    for (second, activation, expected) in [
        (1, draining(), OwnerGrant::Draining),
        (34, draining(), OwnerGrant::Draining),
        // A restarted operator drains again.
        (35, ActivationState::Waiting, OwnerGrant::Pending),
        (70, draining(), OwnerGrant::Draining),
        (71, unconfirmed(), OwnerGrant::Pending),
        (72, unconfirmed(), OwnerGrant::Pending),
    ] {
        let decision = reconcile(&mut snapshot, second, activation);
        let (verdict, _, _, grant, waits_for) = row(&decision);
        assert_eq!(
            (verdict, grant, waits_for),
            (Verdict::Enforced, Some(expected), Some("db")),
            "{second}"
        );
        assert_eq!(state(&decision), Some((1, GrantState::Pending)));
        assert_eq!(decision.activate, ["db"]);
        assert_eq!(decision.announcements, []);
    }
    assert_eq!(
        row(&reconcile(&mut snapshot, 101, unconfirmed())).3,
        Some(OwnerGrant::Blocked)
    );
}

#[test]
fn drain_does_not_hide_a_failure_of_another_boundary() {
    let mut snapshot = pending(account(&json!({}), |_| ()));
    snapshot.boundaries.push(proven("other"));
    snapshot
        .activations
        .insert("other".into(), ActivationState::Failed("down".into()));
    let decision = reconcile(&mut snapshot, 1, draining());
    assert_eq!(
        row(&decision),
        (
            Verdict::Unproven,
            Reason::NotActivated,
            "0/2",
            Some(OwnerGrant::Blocked),
            Some("other")
        )
    );
}

#[test]
fn activation_that_the_backend_holds_back_is_reported_and_retried() {
    for cause in [Reason::NotEnrolled, Reason::AccountShared] {
        let mut snapshot = pending(account(&json!({}), |_| ()));
        let decision = reconcile(
            &mut snapshot,
            1,
            ActivationState::HeldBack(cause, "fix it".into()),
        );
        assert_eq!(
            row(&decision),
            (
                Verdict::Unproven,
                cause,
                "0/1",
                Some(OwnerGrant::Blocked),
                Some("db")
            )
        );
        assert_eq!(
            find(&decision.status.conditions, on::BOUNDARY_ENFORCED)
                .unwrap()
                .status,
            "False"
        );
        assert_eq!(decision.activate, ["db"]);
    }
}

#[test]
fn backend_reasons_reach_the_lock_and_only_a_drain_causes_no_warning() {
    // A server that is not supported makes the boundary invalid instead.
    for cause in evidence::BACKEND_REASONS
        .into_iter()
        .filter(|cause| *cause != Reason::NotSupported)
    {
        let mut snapshot = pending(account(&json!({}), |_| ()));
        snapshot.boundaries = vec![account(&json!({}), |findings| {
            findings.proof = None;
            findings.findings.push(Finding::new(
                FindingReason::Unproven(Obstacle::named(cause)),
                "the cause",
            ));
        })];
        let decision = decision_for(&snapshot);
        assert_eq!(
            (row(&decision).0, row(&decision).1),
            (Verdict::Unproven, cause)
        );
        assert_eq!(
            find(&decision.status.conditions, on::COMPLIANT)
                .unwrap()
                .message,
            "write boundary \"db\": the cause"
        );
        assert_eq!(
            decision.announcements.iter().any(|event| event.warning),
            cause != Reason::Draining
        );
    }
}

#[test]
fn each_limit_needs_an_acceptance_and_weak_settings_give_no_contract() {
    let full = Some(Contract::AfterActivation);
    for (settings, limit, contract) in [
        (
            json!({"name": "c", "inFlight": "Ignore"}),
            LimitName::InFlightNotFenced,
            None,
        ),
        (
            json!({"name": "c", "refuse": "FormerOwners"}),
            LimitName::FailsOpen,
            None,
        ),
        (
            json!({"name": "c"}),
            LimitName::OtherIdentitiesNotFenced,
            full,
        ),
        (
            json!({"name": "c"}),
            LimitName::ExternalEffectsNotFenced,
            full,
        ),
    ] {
        let evaluate = |spec: &Value| {
            decision_for(&pending(account(spec, |findings| {
                findings.findings.push(Finding::limit(limit, ""));
            })))
        };
        let mut spec = json!({"serviceAccount": settings});
        assert_eq!(row(&evaluate(&spec)).1, Reason::LimitNotAccepted, "{limit}");
        spec["riskAcceptance"] = json!({"covers": [limit], "acceptedBy": "x", "reason": "y", "expires": at(60).to_string()});
        let LockDecision {
            status: accepted, ..
        } = evaluate(&spec);
        assert_eq!(
            accepted.valid_until,
            Some(Time(at(60))),
            "{limit}: valid as long as the acceptance"
        );
        assert_eq!(
            (accepted.verdict, accepted.boundaries[0].contract),
            (Some(Verdict::RiskAccepted), contract),
            "{limit}"
        );
    }
}

#[test]
fn active_grant_adopts_only_a_pod_that_is_not_newer() {
    for (boundary, created, expected) in [
        (account(&json!({}), |_| ()), -5, Some("x")),
        (account(&json!({}), |_| ()), 1, None),
        (objects("NewProcess"), -5, None),
    ] {
        let pod = PodRead::Found(PodView {
            uid: "x".into(),
            created: Some(at(created)),
            ..PodView::default()
        });
        let grant = decision_for(&LockSnapshot {
            pod,
            boundaries: vec![boundary],
            ..active()
        })
        .status
        .grant
        .unwrap();
        assert_eq!(
            (grant.epoch, grant.term.pod_uid.as_deref()),
            (Epoch::FIRST, expected)
        );
    }
}

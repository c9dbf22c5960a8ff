use fencedlock_core::epoch::recorded::OwnerRecord;
use serde_json::{Value, json};

use super::*;
use crate::findings::{finding::Finding, recorded_findings::from_status};

pub(crate) const NOW: i64 = 1_800_000_000;

fn now() -> Timestamp {
    Timestamp::from_second(NOW).unwrap()
}

pub(crate) fn spec(value: &Value) -> WriteBoundarySpec {
    serde_json::from_value(value.clone()).unwrap()
}

fn external_spec(expires: Option<i64>) -> WriteBoundarySpec {
    let mut value = json!({"lockRef": {"name": "a"}, "type": "External", "external": {"receiver": "mail.example"}});
    if let Some(expires) = expires {
        value["riskAcceptance"] = json!({"covers": ["CannotEnforce"], "acceptedBy": "mail-oncall", "reason": "no fencing", "compensation": "c",
                "expires": Timestamp::from_second(expires).unwrap().to_string()});
    }
    spec(&value)
}

fn kubernetes(mode: &str, covers: &[&str]) -> WriteBoundarySpec {
    let mut value = json!({"lockRef": {"name": "a"}, "type": "Kubernetes", "mode": mode,
            "kubernetes": {"claim": "PodIdentity", "targets": [{"resource": "configmaps", "names": ["x"]}]}});
    if !covers.is_empty() {
        value["riskAcceptance"] = json!({"covers": covers, "acceptedBy": "x", "reason": "y",
                "expires": Timestamp::from_second(NOW + 60).unwrap().to_string()});
    }
    spec(&value)
}

fn add(seen: &mut BoundaryEvidence, reason: FindingReason) {
    seen.findings.push(Finding::new(reason, "x"));
}

fn passing_findings() -> BoundaryEvidence {
    let proof = ProofSummary {
        at: Timestamp::from_second(NOW - 10).unwrap(),
        contract: Contract::AfterActivation,
        void: None,
    };
    BoundaryEvidence {
        proof: Some(proof),
        fence: Some((Epoch::FIRST, "a".into())),
        stands: true,
        ..BoundaryEvidence::default()
    }
}

#[test]
fn mode_observe_promises_nothing_and_is_never_violated() {
    for (findings, reason) in [
        (
            BoundaryEvidence {
                findings: [Finding::new(FindingReason::WriterBypass, "x")]
                    .into_iter()
                    .collect(),
                ..passing_findings()
            },
            Reason::BypassFound,
        ),
        (
            BoundaryEvidence {
                findings: [Finding::new(FindingReason::Bypass, "x")]
                    .into_iter()
                    .collect(),
                ..passing_findings()
            },
            Reason::BypassFound,
        ),
        (
            BoundaryEvidence {
                findings: [Finding::new(FindingReason::GuardAltered, "x")]
                    .into_iter()
                    .collect(),
                ..passing_findings()
            },
            Reason::GuardAltered,
        ),
    ] {
        let evidence = Evidence::Seen(Box::new(findings));
        let verdict = verdict_of(&kubernetes("Observe", &[]), &evidence, &LockState::by(None));
        assert_eq!(verdict, (BoundaryVerdict::Unproven, reason));
    }
}

/// After a revocation the fence must have no holder. A fence that was rolled back admits the revoked owner
/// again.
#[test]
fn fence_that_does_not_match_the_revocation_is_unproven() {
    let lock = LockState::Found {
        active: Some((Epoch::new(2).unwrap(), String::new())),
        vacant: None,
    };
    let at = |epoch: u64, holder: &str| {
        let findings = BoundaryEvidence {
            fence: Some((Epoch::new(epoch).unwrap(), holder.into())),
            ..passing_findings()
        };
        verdict_of(
            &kubernetes("Enforce", &[]),
            &Evidence::Seen(Box::new(findings)),
            &lock,
        )
    };
    assert_eq!(
        at(2, ""),
        (BoundaryVerdict::Proven, Reason::AllProbesPassed)
    );
    for (epoch, holder) in [(1, "a"), (2, "a"), (1, "")] {
        assert_eq!(
            at(epoch, holder),
            (BoundaryVerdict::Unproven, Reason::NotActivated),
            "{epoch} {holder}"
        );
    }
}

/// A receiver that is restored while the lock has no owner admits the owner at the time of the backup. It is
/// unproven until its fence is raised.
#[test]
fn fence_that_admits_an_earlier_owner_of_a_vacant_lock_is_unproven() {
    let at = |fence: Option<(u64, &str)>, issued: u64| {
        let lock = LockState::Found {
            active: None,
            vacant: Epoch::new(issued).ok(),
        };
        let fence = fence.map(|(epoch, holder)| (Epoch::new(epoch).unwrap(), holder.to_owned()));
        verdict_of(
            &kubernetes("Enforce", &[]),
            &Evidence::Seen(Box::new(BoundaryEvidence {
                fence,
                ..passing_findings()
            })),
            &lock,
        )
    };
    assert_eq!(
        at(Some((1, "a")), 3),
        (BoundaryVerdict::Unproven, Reason::NotActivated)
    );
    // A fence admits no earlier owner if it names the last owner, has no holder, is ahead of the lock or is
    // absent.
    for (fence, issued) in [
        (Some((3, "a")), 3),
        (Some((1, "")), 3),
        (Some((4, "a")), 3),
        (Some((1, "a")), 0),
        (None, 3),
    ] {
        assert_eq!(
            at(fence, issued).0,
            BoundaryVerdict::Proven,
            "{fence:?} {issued}"
        );
    }
    let grant = serde_json::from_value(
        json!({"epoch": 4, "holder": "b", "state": "Pending", "since": "2027-01-15T08:00:00Z", "term": {"leaseUid": "u"}}),
    );
    let pending = LockState::of(
        Some(OwnerRecord::Granted(&grant.unwrap())),
        Epoch::new(4).ok(),
    );
    assert!(
        !pending.is_missed_by(Some(&(Epoch::new(3).unwrap(), "a".into()))),
        "fences need not match a pending grant"
    );
}

/// A restarted operator recovers its evidence from the status, and must not revive an invalid proof.
#[test]
fn invalid_proof_stays_invalid_after_a_restart() {
    let at = |verdict: &str, reason: &str, observed: i64, proven_at: i64| {
        let status = json!({"observedGeneration": observed, "verdict": verdict, "reason": reason, "fence": {"epoch": 1, "holder": "a"},
                "conditions": [{"type": "Proven", "status": "False", "reason": reason, "message": "why", "lastTransitionTime": "2027-01-15T08:00:00Z"}],
                "proof": {"provenAt": Timestamp::from_second(proven_at).unwrap().to_string(), "server": "s", "guard": "g", "generation": 1, "contract": "AfterActivation"}});
        let findings = from_status(&serde_json::from_value(status).unwrap()).0;
        let lock = LockState::Found {
            active: Some((Epoch::FIRST, "a".into())),
            vacant: None,
        };
        verdict_of(
            &kubernetes("Enforce", &[]),
            &Evidence::Seen(Box::new(findings)),
            &lock,
        )
        .0
    };
    assert_eq!(
        at("Proven", "AllProbesPassed", 1, NOW - 60),
        BoundaryVerdict::Proven
    );
    for (reason, observed) in [
        ("ProofPending", 2),
        ("Inconclusive", 2),
        ("Inconclusive", 1),
        ("ProofVoid", 1),
        ("NotActivated", 2),
    ] {
        assert_eq!(
            at("Unproven", reason, observed, NOW - 60),
            BoundaryVerdict::Unproven,
            "{reason} {observed}"
        );
    }
    // A clock that ran ahead does not extend a proof's lifetime.
    assert_eq!(
        at("Proven", "AllProbesPassed", 1, NOW + 3_600),
        BoundaryVerdict::Unproven
    );
    assert_eq!(
        at("Proven", "AllProbesPassed", 1, NOW + 5),
        BoundaryVerdict::Proven
    );
    // A target recorded as unfenced stays unfenced until the next proof.
    let unfenced = json!({"observedGeneration": 1, "verdict": "Unproven", "reason": "NotActivated",
            "proof": {"provenAt": Timestamp::from_second(NOW).unwrap().to_string(), "server": "s", "guard": "g", "generation": 1}});
    let findings = from_status(&serde_json::from_value(unfenced).unwrap()).0;
    let vacant = LockState::Found {
        active: None,
        vacant: Some(Epoch::FIRST),
    };
    assert_eq!(
        verdict_of(
            &kubernetes("Enforce", &[]),
            &Evidence::Seen(Box::new(findings)),
            &vacant
        ),
        (BoundaryVerdict::Unproven, Reason::NotActivated)
    );
}

/// Even a risk acceptance with very long fields leaves room for other text in a message.
#[test]
fn long_risk_acceptance_is_shortened_in_the_message() {
    let mut spec = external_spec(Some(NOW + 60));
    let accepted = spec.risk_acceptance.as_mut().unwrap();
    accepted.reason = "r".repeat(1024);
    accepted.accepted_by = "b".repeat(253);
    spec.external.as_mut().unwrap().receiver = "c".repeat(253);
    let evaluation = evaluate(&BoundaryVerdictInput {
        spec: &spec,
        field_errors: &[],
        target_shared: None,
        lock: &owned(),
        evidence: &Evidence::Unseen,
        now: now(),
    });
    assert!(
        evaluation.message.len() < 400 && evaluation.message.contains("accepts that until"),
        "{}",
        evaluation.message
    );
}

#[test]
fn risk_acceptance_warns_and_then_expires() {
    let accepted = external_spec(Some(NOW)).risk_acceptance.unwrap();
    let at = |second: i64| Timestamp::from_second(second).unwrap();
    let day = SignedDuration::from_hours(24);
    assert_eq!(
        expiry_state(&accepted, at(NOW - 86_401), day),
        (ExpiryState::Lasts, Some(at(NOW - 86_400)))
    );
    assert_eq!(
        expiry_state(&accepted, at(NOW - 86_400), day),
        (ExpiryState::EndsSoon, Some(at(NOW)))
    );
    assert_eq!(
        expiry_state(&accepted, at(NOW - 1), day),
        (ExpiryState::EndsSoon, Some(at(NOW)))
    );
    assert_eq!(
        expiry_state(&accepted, at(NOW), day),
        (ExpiryState::Ended, None)
    );
    assert_eq!(
        expiry_state(&accepted, at(0), SignedDuration::MAX),
        (ExpiryState::EndsSoon, Some(at(NOW)))
    );
}

fn verdict_of(
    spec: &WriteBoundarySpec,
    evidence: &Evidence,
    lock: &LockState,
) -> (BoundaryVerdict, Reason) {
    let evaluation = evaluate(&BoundaryVerdictInput {
        spec,
        field_errors: &[],
        target_shared: None,
        lock,
        evidence,
        now: now(),
    });
    assert_ne!(evaluation.message, "");
    (evaluation.verdict, evaluation.reason)
}

fn owned() -> LockState {
    LockState::Found {
        active: Some((Epoch::FIRST, "a".into())),
        vacant: None,
    }
}

/// The operator never sends probes to an external receiver, so it cannot detect one that ignores epochs.
#[test]
fn an_external_receiver_is_never_proven() {
    assert!(
        !fencedlock_core::api::kinds::is_built_in(&external_spec(None)),
        "there is nothing that could send a probe"
    );
    for (expires, expected) in [
        (
            None,
            (BoundaryVerdict::CannotEnforce, Reason::CannotEnforce),
        ),
        (
            Some(NOW - 1),
            (
                BoundaryVerdict::CannotEnforce,
                Reason::RiskAcceptanceExpired,
            ),
        ),
        (
            Some(NOW),
            (
                BoundaryVerdict::CannotEnforce,
                Reason::RiskAcceptanceExpired,
            ),
        ),
        (
            Some(NOW + 1),
            (BoundaryVerdict::RiskAccepted, Reason::RiskAccepted),
        ),
    ] {
        for evidence in [
            Evidence::Unseen,
            Evidence::NotImplemented,
            Evidence::Seen(Box::new(passing_findings())),
        ] {
            assert_eq!(
                verdict_of(&external_spec(expires), &evidence, &owned()),
                expected,
                "{expires:?} {evidence:?}"
            );
        }
    }
}

#[test]
fn verdict_expires_with_its_risk_acceptance() {
    let spec = external_spec(Some(NOW + 60));
    let evaluation = evaluate(&BoundaryVerdictInput {
        spec: &spec,
        field_errors: &[],
        target_shared: None,
        lock: &owned(),
        evidence: &Evidence::Unseen,
        now: now(),
    });
    assert_eq!(evaluation.until, Timestamp::from_second(NOW + 60).ok());
    assert!(
        evaluation.message.contains("mail-oncall") && evaluation.message.contains("mail.example")
    );
}

#[test]
fn missing_backend_is_reported_as_unproven() {
    for mode in ["Observe", "Enforce"] {
        let evaluation = verdict_of(&kubernetes(mode, &[]), &Evidence::NotImplemented, &owned());
        assert_eq!(
            evaluation,
            (BoundaryVerdict::Unproven, Reason::BackendNotImplemented)
        );
    }
}

/// Applies each finding separately to an otherwise proven boundary.
#[test]
fn each_finding_yields_its_boundary_verdict_and_reason() {
    use BoundaryVerdict::{Proven, RiskAccepted, Unproven, Violated};
    type Row = (
        &'static str,
        fn(&mut BoundaryEvidence),
        BoundaryVerdict,
        Reason,
    );
    let rows: &[Row] = &[
        ("nothing wrong", |_| {}, Proven, Reason::AllProbesPassed),
        (
            "stale accepted",
            |s| add(s, FindingReason::StaleWriteAccepted),
            Violated,
            Reason::ProbeFailed,
        ),
        (
            "guard altered",
            |s| add(s, FindingReason::GuardAltered),
            Violated,
            Reason::GuardAltered,
        ),
        (
            "writer bypass",
            |s| add(s, FindingReason::WriterBypass),
            Violated,
            Reason::BypassFound,
        ),
        (
            "owner refused",
            |s| add(s, FindingReason::OwnerRefused),
            Unproven,
            Reason::ProbeFailed,
        ),
        (
            "inconclusive, but a fresh proof exists",
            |s| s.findings.push(Finding::failed_check("x", None)),
            Proven,
            Reason::AllProbesPassed,
        ),
        (
            "inconclusive without a proof",
            |s| {
                s.findings.push(Finding::failed_check("x", None));
                s.proof = None;
            },
            Unproven,
            Reason::Inconclusive,
        ),
        (
            "no proof",
            |s| s.proof = None,
            Unproven,
            Reason::ProofPending,
        ),
        (
            "void",
            |s| s.proof.as_mut().unwrap().void = Some("x".into()),
            Unproven,
            Reason::ProofVoid,
        ),
        (
            "expired",
            |s| s.proof.as_mut().unwrap().at = Timestamp::from_second(NOW - 901).unwrap(),
            Unproven,
            Reason::ProofExpired,
        ),
        (
            "just fresh",
            |s| s.proof.as_mut().unwrap().at = Timestamp::from_second(NOW - 900).unwrap(),
            Proven,
            Reason::AllProbesPassed,
        ),
        (
            "not durable",
            |s| add(s, FindingReason::NotDurable),
            Unproven,
            Reason::FenceNotDurable,
        ),
        (
            "bypass",
            |s| add(s, FindingReason::Bypass),
            Unproven,
            Reason::BypassFound,
        ),
        (
            "limit",
            |s| add(s, FindingReason::Limit(LimitName::CreateNotFenced)),
            Unproven,
            Reason::LimitNotAccepted,
        ),
        (
            "an informational limit",
            |s| {
                add(
                    s,
                    FindingReason::Limit(LimitName::WholeObjectWritersRefused),
                );
            },
            Proven,
            Reason::AllProbesPassed,
        ),
        (
            "an accepted limit",
            |s| add(s, FindingReason::Limit(LimitName::ScaleNotFenced)),
            RiskAccepted,
            Reason::RiskAccepted,
        ),
        (
            "fence behind",
            |s| s.fence = None,
            Unproven,
            Reason::NotActivated,
        ),
        (
            "fence of another holder",
            |s| s.fence = Some((Epoch::FIRST, "b".into())),
            Unproven,
            Reason::NotActivated,
        ),
    ];
    let spec = kubernetes("Enforce", &["ScaleNotFenced"]);
    for (name, change, verdict, reason) in rows {
        let mut findings = passing_findings();
        change(&mut findings);
        assert_eq!(
            verdict_of(&spec, &Evidence::Seen(Box::new(findings)), &owned()),
            (*verdict, *reason),
            "{name}"
        );
    }
    assert_eq!(
        verdict_of(
            &kubernetes("Observe", &[]),
            &Evidence::Seen(Box::new(passing_findings())),
            &owned()
        ),
        (Unproven, Reason::Observing)
    );
    assert_eq!(
        verdict_of(
            &spec,
            &Evidence::Seen(Box::new(passing_findings())),
            &LockState::NotFound
        ),
        (Unproven, Reason::LockNotFound)
    );
    assert_eq!(
        verdict_of(&spec, &Evidence::Unseen, &owned()),
        (Unproven, Reason::ProofPending)
    );
}

/// A wrong table, a missing privilege or an unreadable Secret is reported immediately, because mode Enforce
/// without a guard would block the next owner.
#[test]
fn enforce_is_recommended_only_once_the_guard_is_installed() {
    let evaluation = |evidence: Evidence| {
        let spec = kubernetes("Observe", &[]);
        let evaluation = evaluate(&BoundaryVerdictInput {
            spec: &spec,
            field_errors: &[],
            target_shared: None,
            lock: &owned(),
            evidence: &evidence,
            now: now(),
        });
        (
            evaluation.reason,
            evaluation.message.contains("to Enforce"),
            evaluation.message,
        )
    };
    let findings = |findings: BoundaryEvidence| evaluation(Evidence::Seen(Box::new(findings)));
    let (reason, advises, message) = findings(BoundaryEvidence {
        findings: [Finding::failed_check("there is no table public.bils", None)]
            .into_iter()
            .collect(),
        ..BoundaryEvidence::default()
    });
    assert_eq!(
        (reason, advises, message.as_str()),
        (Reason::Inconclusive, false, "there is no table public.bils")
    );
    let (reason, advises, _) = findings(BoundaryEvidence::default());
    assert_eq!((reason, advises), (Reason::ProofPending, false));
    let (reason, advises, _) = evaluation(Evidence::Unseen);
    assert_eq!(
        (reason, advises),
        (Reason::Observing, false),
        "a manifest's database is not examined"
    );
    let (reason, advises, _) = findings(passing_findings());
    assert_eq!((reason, advises), (Reason::Observing, true));
    // A restarted operator reads from the status whether the guard is installed.
    for (installed, expected) in [
        ("True", Reason::Observing),
        ("Unknown", Reason::ProofPending),
    ] {
        let condition = json!({"type": "GuardInstalled", "status": installed, "reason": "Installed", "message": "m",
                "lastTransitionTime": "2027-01-15T08:00:00Z"});
        let status =
            json!({"verdict": "Unproven", "reason": "Observing", "conditions": [condition]});
        assert_eq!(
            findings(from_status(&serde_json::from_value(status).unwrap()).0).0,
            expected
        );
    }
}

#[test]
fn schema_error_or_shared_target_makes_the_boundary_invalid() {
    let spec = external_spec(Some(NOW + 60));
    let errors = [FieldError {
        path: "spec.type".into(),
        message: "is odd".into(),
    }];
    let facts = BoundaryVerdictInput {
        spec: &spec,
        field_errors: &errors,
        target_shared: None,
        lock: &owned(),
        evidence: &Evidence::Unseen,
        now: now(),
    };
    let evaluation = evaluate(&facts);
    assert_eq!(
        (
            evaluation.verdict,
            evaluation.reason,
            evaluation.message.as_str()
        ),
        (
            BoundaryVerdict::Invalid,
            Reason::FieldInvalid,
            "spec.type: is odd"
        )
    );
    let evaluation = evaluate(&BoundaryVerdictInput {
        field_errors: &[],
        target_shared: Some("other/db"),
        ..facts
    });
    assert_eq!(
        (evaluation.verdict, evaluation.reason),
        (BoundaryVerdict::Invalid, Reason::TargetShared)
    );
}

/// Evaluates a proven boundary with limits, each with the detail `cause of LIMIT`.
fn with_limits(limits: &[LimitName], covers: &[&str]) -> BoundaryEvaluation {
    let findings = limits
        .iter()
        .map(|&name| Finding::limit(name, format!("cause of {name}")))
        .collect();
    let findings = BoundaryEvidence {
        findings,
        ..passing_findings()
    };
    let facts = BoundaryVerdictInput {
        spec: &kubernetes("Enforce", covers),
        field_errors: &[],
        target_shared: None,
        lock: &owned(),
        evidence: &Evidence::Seen(Box::new(findings)),
        now: now(),
    };
    evaluate(&facts)
}

#[test]
fn limits_of_shared_tables_and_keys_have_their_own_verdicts() {
    use LimitName::{NoClaimSeen, TicketOrderNotChecked, UnclaimedWritesPass};
    for (limits, covers, expected) in [
        (
            &[TicketOrderNotChecked][..],
            &[][..],
            Reason::AllProbesPassed,
        ),
        (&[UnclaimedWritesPass], &[], Reason::LimitNotAccepted),
        (
            &[UnclaimedWritesPass, TicketOrderNotChecked],
            &["UnclaimedWritesPass"],
            Reason::RiskAccepted,
        ),
        (
            &[UnclaimedWritesPass, NoClaimSeen],
            &[],
            Reason::NoClaimSeen,
        ),
        (&[NoClaimSeen], &["NoClaimSeen"], Reason::NoClaimSeen),
    ] {
        assert_eq!(
            with_limits(limits, covers).reason,
            expected,
            "{limits:?} {covers:?}"
        );
    }
}

#[test]
fn message_names_the_cause_of_a_limit() {
    for limit in [
        LimitName::FailoverMayForget,
        LimitName::UnclaimedWritesPass,
        LimitName::NoClaimSeen,
    ] {
        for covers in [&[&*limit.to_string()][..], &[]] {
            let message = with_limits(&[limit], covers).message;
            assert!(message.contains(&format!("cause of {limit}")), "{message}");
        }
    }
}

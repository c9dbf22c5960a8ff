use fencedlock_core::api::{BoundaryType, Contract, ReceiverCheck, TokenKind, WriteBoundarySpec};
use serde_json::{Value, json};

use super::*;
use crate::{
    findings::{
        evidence::{BoundaryEvidence, LockState, ProofSummary},
        finding::{Finding, FindingReason},
    },
    verdict::lock::OwnerUnique,
};

const NOW: Timestamp = Timestamp::constant(1_800_000_000, 0);

type Boundary = (WriteBoundarySpec, BoundaryEvidence);

fn spec(mut spec: Value, covers: &[LimitName]) -> WriteBoundarySpec {
    spec["lockRef"] = json!({"name": "a"});
    spec["riskAcceptance"] = json!({"covers": covers, "acceptedBy": "x", "reason": "r", "expires": "2100-01-01T00:00:00Z"});
    serde_json::from_value(spec).unwrap()
}

/// A database that was just proven.
fn database(limits: &[LimitName], covers: &[LimitName]) -> Boundary {
    let proof = ProofSummary {
        at: NOW,
        contract: Contract::AfterActivation,
        void: None,
    };
    let findings = BoundaryEvidence {
        proof: Some(proof),
        findings: limits
            .iter()
            .map(|name| Finding::limit(*name, ""))
            .collect(),
        ..BoundaryEvidence::default()
    };
    (
        spec(json!({"type": "Postgres", "mode": "Enforce"}), covers),
        findings,
    )
}

fn changed(change: impl FnOnce(&mut WriteBoundarySpec, &mut BoundaryEvidence)) -> Boundary {
    let (mut spec, mut findings) = database(&[], &[]);
    change(&mut spec, &mut findings);
    (spec, findings)
}

/// The receiver that these tests declare to compare versions.
const VERSIONED: &str = "documents";

fn mail_server() -> Boundary {
    receiver("mail")
}

fn receiver(name: &str) -> Boundary {
    let check = (name == VERSIONED).then_some(ReceiverCheck::Version);
    let external = json!({"type": "External", "external": {"receiver": name, "refusesBy": check}});
    (
        spec(external, &[LimitName::CannotEnforce]),
        BoundaryEvidence::default(),
    )
}

fn fencing_with(
    boundaries: &[Boundary],
    change: impl FnOnce(&mut LockVerdictInput<'_>),
) -> Fencing {
    let lock = json!({"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "a"}}});
    let lock: FencedLockSpec = serde_json::from_value(lock).unwrap();
    let (required, results): (Vec<_>, Vec<_>) = boundaries
        .iter()
        .enumerate()
        .map(|(index, (spec, findings))| {
            let facts = BoundaryVerdictInput {
                spec,
                field_errors: &[],
                target_shared: None,
                lock: &LockState::Taken,
                evidence: &Evidence::Seen(Box::new(findings.clone())),
                now: NOW,
            };
            let judgement = boundary::evaluate(&facts);
            let present = PresentBoundary {
                type_: BoundaryType::Postgres,
                judgement,
                needs_activation: false,
                by_pod: false,
            };
            let required = RequiredBoundary {
                name: index.to_string(),
                listed: true,
                found: BoundaryLookup::Present(present),
            };
            (required, boundary(&facts, &lock, None))
        })
        .unzip();
    let mut facts = LockVerdictInput {
        class: lock.class,
        external_token: None,
        contract: Contract::AfterActivation,
        field_errors: &[],
        lease_shared_with: None,
        boundaries: &required,
        behind: &[],
        stuck: None,
        owner: &OwnerUnique {
            status: Truth::True,
            reason: Reason::OneProcess,
            message: String::new(),
        },
        went_back: None,
    };
    change(&mut facts);
    evaluate(&facts, |name| {
        results.get(name.parse::<usize>().unwrap()).cloned()
    })
}

fn fencing(boundaries: &[Boundary]) -> Fencing {
    fencing_with(boundaries, |_| {})
}

#[test]
fn a_declared_receiver_is_no_proof_and_hides_no_gap() {
    let declared = || receiver(VERSIONED);
    let (proven, with_gap) = (
        database(&[], &[]),
        database(&[LimitName::WritesNotCovered], &[]),
    );
    let unproven = changed(|_, seen| seen.proof = None);

    for (boundaries, expected) in [
        (vec![declared()], (Fenced::No, Reason::ReceiverNotTested)),
        (
            vec![declared(), mail_server()],
            (Fenced::No, Reason::CannotEnforce),
        ),
        (
            vec![declared(), unproven],
            (Fenced::No, Reason::ProofPending),
        ),
        (
            vec![declared(), proven],
            (Fenced::Partly, Reason::ReceiverNotTested),
        ),
        (
            vec![declared(), with_gap],
            (Fenced::Partly, Reason::PartlyFenced),
        ),
    ] {
        let found = fencing(&boundaries);
        assert_eq!((found.fenced, found.reason), expected);
    }

    let unordered = fencing_with(&[declared()], |facts| {
        facts.external_token = Some(TokenKind::None);
    });
    assert_eq!(unordered.reason, Reason::TokenNotOrdered);
    let invalid = fencing_with(&[declared()], |facts| {
        facts.lease_shared_with = Some("older");
    });
    assert_eq!(invalid.reason, Reason::LeaseShared);
}

#[test]
fn limits_count_whether_or_not_they_are_accepted() {
    for (limit, expected) in [
        (LimitName::FailoverMayForget, Fenced::Yes),
        (LimitName::TicketOrderNotChecked, Fenced::Yes),
        (LimitName::UnclaimedWritesPass, Fenced::Partly),
        (LimitName::NoClaimSeen, Fenced::No),
        (LimitName::WritesNotCovered, Fenced::Partly),
        (LimitName::FailsOpen, Fenced::Partly),
        (LimitName::CannotEnforce, Fenced::No),
    ] {
        for covers in [&[limit][..], &[]] {
            let result = fencing(&[database(&[limit], covers)]);
            assert_eq!(result.fenced, expected, "{limit} {covers:?}");
            assert_eq!(result.condition().status, (expected == Fenced::Yes).into());
            assert_eq!(
                result.message.contains(&format!("{limit}: ")),
                expected == Fenced::Partly
            );
            assert_eq!(
                result.until.is_some(),
                expected != Fenced::No,
                "it ends with the proof"
            );
        }
    }
}

#[test]
fn checked_transactions_fence_partly_although_the_store_reports_no_limit() {
    for covers in [&[LimitName::UnclaimedWritesPass][..], &[]] {
        let checked = spec(
            json!({"type": "Postgres", "mode": "Enforce", "postgres": {}}),
            covers,
        );
        let result = fencing(&[(checked, database(&[], &[]).1)]);
        assert_eq!(result.fenced, Fenced::Partly, "{covers:?}");
        assert!(
            result
                .message
                .contains("UnclaimedWritesPass: only the transactions"),
            "{result:?}"
        );
    }
}

#[test]
fn boundary_without_a_current_proof_fences_nothing() {
    for (boundary, expected) in [
        (mail_server(), Reason::CannotEnforce),
        (changed(|_, found| found.proof = None), Reason::ProofPending),
        (
            changed(|_, found| found.proof.as_mut().unwrap().at = Timestamp::UNIX_EPOCH),
            Reason::ProofExpired,
        ),
        (
            changed(|_, found| found.proof.as_mut().unwrap().void = Some("v".into())),
            Reason::ProofVoid,
        ),
        (
            changed(|_, found| {
                found
                    .findings
                    .push(Finding::new(FindingReason::WriterBypass, "b"));
            }),
            Reason::BypassFound,
        ),
        (
            changed(|_, found| {
                found
                    .findings
                    .push(Finding::new(FindingReason::NotDurable, "d"));
            }),
            Reason::FenceNotDurable,
        ),
        (
            changed(|spec, found| (spec.mode, found.stands) = (None, true)),
            Reason::Observing,
        ),
    ] {
        let alone = fencing(std::slice::from_ref(&boundary));
        assert_eq!((alone.fenced, alone.reason), (Fenced::No, expected));
        let beside_a_proof = fencing(&[database(&[], &[]), boundary]);
        assert_eq!(beside_a_proof.fenced, Fenced::Partly, "{expected}");
        assert!(
            beside_a_proof.message.starts_with("write boundary \"1\": "),
            "{beside_a_proof:?}"
        );
    }
    assert_eq!(fencing(&[]).fenced, Fenced::No);
}

#[test]
fn fault_of_the_lock_defeats_a_proven_boundary() {
    type Change = fn(&mut LockVerdictInput<'_>);
    let rows: [(Change, Fenced); 4] = [
        (|lock| lock.class = LockClass::EfficiencyOnly, Fenced::Yes),
        (
            |lock| lock.external_token = Some(TokenKind::RandomOwnerId),
            Fenced::No,
        ),
        (
            |lock| lock.stuck = Some((Reason::NotActivated, "m")),
            Fenced::No,
        ),
        (
            |lock| lock.went_back = Some((Reason::StateRolledBack, "m")),
            Fenced::No,
        ),
    ];
    for (row, (change, expected)) in rows.into_iter().enumerate() {
        assert_eq!(
            fencing_with(&[database(&[], &[])], change).fenced,
            expected,
            "row {row}"
        );
    }
}

#[test]
fn weak_contract_and_catch_all_pattern_leave_a_gap() {
    let weak =
        changed(|_, found| found.proof.as_mut().unwrap().contract = Contract::AfterAcceptance);
    let harmless = changed(|spec, _| {
        spec.harmless_writes =
            serde_json::from_value(json!([{"target": "*", "reason": "r"}])).unwrap();
    });
    assert_eq!(
        [weak, harmless].map(|boundary| fencing(&[boundary]).fenced),
        [Fenced::Partly; 2]
    );
}

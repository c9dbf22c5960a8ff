use super::*;
use proptest::prelude::*;

fn owner(status: Truth) -> OwnerUnique {
    OwnerUnique {
        status,
        reason: Reason::NotAPod,
        message: "the holder".into(),
    }
}

fn boundary(verdict: BoundaryVerdict, why: Reason) -> RequiredBoundary {
    let proven = matches!(
        verdict,
        BoundaryVerdict::Proven | BoundaryVerdict::RiskAccepted
    );
    let judgement = boundary::BoundaryEvaluation {
        verdict,
        reason: why,
        message: "boundary".into(),
        contract: proven.then_some(Contract::AfterActivation),
        proven_at: proven.then(|| Timestamp::from_second(100).unwrap()),
        until: None,
    };
    let present = PresentBoundary {
        type_: BoundaryType::Kubernetes,
        judgement,
        needs_activation: true,
        by_pod: false,
    };
    RequiredBoundary {
        name: "b".into(),
        listed: true,
        found: BoundaryLookup::Present(present),
    }
}

fn proven() -> RequiredBoundary {
    boundary(BoundaryVerdict::Proven, Reason::AllProbesPassed)
}

fn change(
    mut required: RequiredBoundary,
    change: impl FnOnce(&mut PresentBoundary),
) -> RequiredBoundary {
    if let BoundaryLookup::Present(present) = &mut required.found {
        change(present);
    }
    required
}

struct Scenario {
    class: LockClass,
    token: Option<TokenKind>,
    contract: Contract,
    errors: Vec<FieldError>,
    shared: Option<&'static str>,
    boundaries: Vec<RequiredBoundary>,
    behind: Vec<&'static str>,
    stuck: Option<(Reason, &'static str)>,
    owner: OwnerUnique,
    went_back: Option<(Reason, &'static str)>,
}

/// A critical lock whose only boundary is proven: each row below changes one thing.
fn enforced() -> Scenario {
    Scenario {
        class: LockClass::CorrectnessCritical,
        token: None,
        contract: Contract::AfterActivation,
        errors: vec![],
        shared: None,
        boundaries: vec![proven()],
        behind: vec![],
        stuck: None,
        owner: owner(Truth::True),
        went_back: None,
    }
}

fn evaluation(scenario: &Scenario) -> LockEvaluation {
    evaluate(&LockVerdictInput {
        class: scenario.class,
        external_token: scenario.token,
        contract: scenario.contract,
        field_errors: &scenario.errors,
        lease_shared_with: scenario.shared,
        boundaries: &scenario.boundaries,
        behind: &scenario.behind,
        stuck: scenario.stuck,
        owner: &scenario.owner,
        went_back: scenario.went_back,
    })
}

#[test]
#[expect(clippy::too_many_lines, reason = "one line per row of the table")]
fn each_rule_yields_its_lock_verdict_and_reason() {
    use BoundaryVerdict as B;
    use Verdict::{Enforced, Invalid, NotRequired, RiskAccepted, Unenforced, Unproven, Violated};
    type Case = (&'static str, fn(&mut Scenario), Verdict, Reason);
    let rows: &[Case] = &[
        ("all proven", |_| {}, Enforced, Reason::AllBoundariesProven),
        (
            "a field is wrong",
            |g| {
                g.errors.push(FieldError {
                    path: "spec".into(),
                    message: "odd".into(),
                });
            },
            Invalid,
            Reason::FieldInvalid,
        ),
        (
            "external with a guard",
            |g| g.token = Some(TokenKind::Ordered),
            Invalid,
            Reason::CoordinatorGetsNoGrants,
        ),
        (
            "shared Lease",
            |g| g.shared = Some("older"),
            Invalid,
            Reason::LeaseShared,
        ),
        (
            "shared Lease, efficiency-only",
            |g| {
                g.shared = Some("older");
                g.class = LockClass::EfficiencyOnly;
            },
            Invalid,
            Reason::LeaseShared,
        ),
        (
            "boundary invalid",
            |g| {
                g.boundaries
                    .push(boundary(B::Invalid, Reason::FieldInvalid));
            },
            Invalid,
            Reason::BoundaryInvalid,
        ),
        (
            "efficiency-only",
            |g| {
                g.class = LockClass::EfficiencyOnly;
                g.boundaries.clear();
            },
            NotRequired,
            Reason::NotRequired,
        ),
        (
            "efficiency-only with a violated boundary",
            |g| {
                g.class = LockClass::EfficiencyOnly;
                g.boundaries = vec![boundary(B::Violated, Reason::ProbeFailed)];
            },
            NotRequired,
            Reason::NotRequired,
        ),
        (
            "violated",
            |g| {
                g.boundaries
                    .push(boundary(B::Violated, Reason::ProbeFailed));
            },
            Violated,
            Reason::BoundaryViolated,
        ),
        (
            "no boundary",
            |g| g.boundaries.clear(),
            Unenforced,
            Reason::NoBoundaryRegistered,
        ),
        (
            "only one that is not listed",
            |g| g.boundaries[0].listed = false,
            Unenforced,
            Reason::NoBoundaryRegistered,
        ),
        (
            "missing",
            |g| {
                g.boundaries.push(RequiredBoundary {
                    name: "m".into(),
                    listed: true,
                    found: BoundaryLookup::Missing,
                });
            },
            Unenforced,
            Reason::BoundaryMissing,
        ),
        (
            "another lock's",
            |g| g.boundaries[0].found = BoundaryLookup::OtherLock("x".into()),
            Unenforced,
            Reason::BoundaryMissing,
        ),
        (
            "cannot enforce",
            |g| {
                g.boundaries
                    .push(boundary(B::CannotEnforce, Reason::CannotEnforce));
            },
            Unenforced,
            Reason::CannotEnforce,
        ),
        (
            "acceptance expired",
            |g| {
                g.boundaries
                    .push(boundary(B::CannotEnforce, Reason::RiskAcceptanceExpired));
            },
            Unenforced,
            Reason::RiskAcceptanceExpired,
        ),
        (
            "one expired, one never accepted",
            |g| {
                g.boundaries = vec![
                    boundary(B::CannotEnforce, Reason::RiskAcceptanceExpired),
                    boundary(B::CannotEnforce, Reason::CannotEnforce),
                ];
            },
            Unenforced,
            Reason::CannotEnforce,
        ),
        (
            "a random id as token",
            |g| {
                g.token = Some(TokenKind::RandomOwnerId);
                g.boundaries = vec![change(proven(), |p| p.needs_activation = false)];
            },
            Unenforced,
            Reason::TokenNotOrdered,
        ),
        (
            "an ordered token outside",
            |g| {
                g.token = Some(TokenKind::Ordered);
                g.boundaries = vec![change(proven(), |p| p.needs_activation = false)];
            },
            Enforced,
            Reason::AllBoundariesProven,
        ),
        (
            "contract too weak",
            |g| {
                g.boundaries = vec![change(proven(), |p| {
                    p.judgement.contract = Some(Contract::AfterAcceptance);
                })];
            },
            Unenforced,
            Reason::ContractTooWeak,
        ),
        (
            "the weaker contract is sufficient",
            |g| {
                g.contract = Contract::AfterAcceptance;
                g.boundaries = vec![change(proven(), |p| {
                    p.judgement.contract = Some(Contract::AfterAcceptance);
                })];
            },
            Enforced,
            Reason::AllBoundariesProven,
        ),
        (
            "boundary malformed",
            |g| g.boundaries[0].found = BoundaryLookup::Malformed("odd".into()),
            Invalid,
            Reason::BoundaryInvalid,
        ),
        (
            "boundaries cannot be read",
            |g| {
                g.boundaries[0].found =
                    BoundaryLookup::Unreadable(UnreadBoundaries::Failed("connection reset".into()));
            },
            Unproven,
            Reason::BoundaryUnreadable,
        ),
        (
            "proof pending",
            |g| {
                g.boundaries
                    .push(boundary(B::Unproven, Reason::ProofPending));
            },
            Unproven,
            Reason::ProofPending,
        ),
        (
            "one that is not listed counts",
            |g| {
                let mut b = boundary(B::Unproven, Reason::Observing);
                b.listed = false;
                g.boundaries.push(b);
            },
            Unproven,
            Reason::Observing,
        ),
        (
            "pending hides nothing worse",
            |g| {
                g.boundaries = vec![
                    boundary(B::Unproven, Reason::ProofPending),
                    boundary(B::Unproven, Reason::ProofExpired),
                ];
            },
            Unproven,
            Reason::ProofExpired,
        ),
        (
            "a grant that cannot be activated",
            |g| g.stuck = Some((Reason::NotActivated, "x")),
            Unproven,
            Reason::NotActivated,
        ),
        (
            "a grant that cannot be activated, and a first proof that is pending",
            |g| {
                g.stuck = Some((Reason::NotActivated, "x"));
                g.boundaries
                    .push(boundary(B::Unproven, Reason::ProofPending));
            },
            Unproven,
            Reason::NotActivated,
        ),
        (
            "an activation in progress",
            |g| g.behind = vec!["b"],
            Enforced,
            Reason::AllBoundariesProven,
        ),
        (
            "rolled back",
            |g| g.went_back = Some((Reason::StateRolledBack, "x")),
            Unproven,
            Reason::StateRolledBack,
        ),
        (
            "unidentified process",
            |g| {
                g.owner = owner(Truth::Unknown);
                g.boundaries = vec![change(proven(), |p| p.by_pod = true)];
            },
            Unproven,
            Reason::NotAPod,
        ),
        (
            "no holder",
            |g| {
                g.boundaries = vec![change(proven(), |p| p.by_pod = true)];
                g.owner = OwnerUnique {
                    reason: Reason::Nobody,
                    ..owner(Truth::Unknown)
                };
            },
            Enforced,
            Reason::AllBoundariesProven,
        ),
        (
            "no boundary identifies owners by pod",
            |g| g.owner = owner(Truth::Unknown),
            Enforced,
            Reason::AllBoundariesProven,
        ),
        (
            "accepted",
            |g| {
                g.boundaries
                    .push(boundary(B::RiskAccepted, Reason::RiskAccepted));
            },
            RiskAccepted,
            Reason::RiskAccepted,
        ),
    ];
    for (name, change, verdict, reason) in rows {
        let mut scenario = enforced();
        change(&mut scenario);
        let evaluation = evaluation(&scenario);
        assert_eq!(
            (evaluation.verdict, evaluation.reason),
            (*verdict, *reason),
            "{name}: {}",
            evaluation.message
        );
        let compliant = match verdict {
            NotRequired | RiskAccepted | Enforced => Truth::True,
            Unproven if *reason == Reason::ProofPending => Truth::Unknown,
            _ => Truth::False,
        };
        assert_eq!(evaluation.compliant, compliant, "{name}");
    }
}

#[test]
fn message_distinguishes_accepted_from_proven_boundaries() {
    let mut scenario = enforced();
    scenario.boundaries[0].name = "ledger-db".into();
    for name in ["mail", "fax"] {
        let accepted = boundary(BoundaryVerdict::RiskAccepted, Reason::RiskAccepted);
        scenario.boundaries.push(RequiredBoundary {
            name: name.into(),
            ..accepted
        });
    }
    let evaluation = evaluation(&scenario);
    assert_eq!(
        evaluation.message,
        "write boundary \"mail\": boundary; also accepted: \"fax\"; proven: \"ledger-db\""
    );
    assert_eq!(evaluation.summary, (3, 3));
    scenario.behind = vec!["mail", "elsewhere"];
    assert_eq!(
        self::evaluation(&scenario).summary,
        (2, 3),
        "a lagging boundary is not counted"
    );
}

fn any_verdict() -> impl Strategy<Value = BoundaryVerdict> {
    use BoundaryVerdict::{CannotEnforce, Invalid, Proven, RiskAccepted, Unproven, Violated};
    prop::sample::select(vec![
        Invalid,
        CannotEnforce,
        Violated,
        Unproven,
        RiskAccepted,
        Proven,
    ])
}

fn any_boundary() -> impl Strategy<Value = RequiredBoundary> {
    let found = prop_oneof![
        1 => Just(None), 1 => Just(Some(BoundaryLookup::Missing)), 1 => Just(Some(BoundaryLookup::OtherLock("x".into()))), 1 => Just(Some(BoundaryLookup::Unreadable(UnreadBoundaries::Failed("x".into())))), 1 => Just(Some(BoundaryLookup::Malformed("x".into())))
    ];
    (
        any_verdict(),
        found,
        any::<[bool; 4]>(),
        0..UNPROVEN_ORDER.len(),
    )
        .prop_map(|(verdict, found, [listed, needs, pod, weak], why)| {
            let mut required = boundary(verdict, UNPROVEN_ORDER[why]);
            required.listed = listed;
            required = change(required, |p| {
                p.needs_activation = needs;
                p.by_pod = pod;
                if weak && p.judgement.contract.is_some() {
                    p.judgement.contract = Some(Contract::AfterAcceptance);
                }
            });
            RequiredBoundary {
                found: found.unwrap_or_else(|| required.found.clone()),
                ..required
            }
        })
}

proptest! {
    /// Invariant 6 and totality: every input has a verdict. `Enforced` requires a listed boundary, a proof of
    /// the required contract at every boundary, and no finding against the lock.
    #[test]
    fn enforced_requires_every_boundary_to_be_proven(
        critical in any::<bool>(), token in prop::option::of(prop::sample::select(vec![TokenKind::Ordered, TokenKind::RandomOwnerId, TokenKind::ClientTimestamp, TokenKind::None])),
        needs_activation in any::<bool>(), shared in any::<bool>(), wrong in any::<bool>(), back in any::<bool>(), stuck in any::<bool>(), owner_is in 0..3usize,
        boundaries in prop::collection::vec(any_boundary(), 0..4),
    ) {
        let scenario = Scenario {
            class: if critical { LockClass::CorrectnessCritical } else { LockClass::EfficiencyOnly },
            token,
            contract: if needs_activation { Contract::AfterActivation } else { Contract::AfterAcceptance },
            errors: if wrong { vec![FieldError { path: "spec".into(), message: "odd".into() }] } else { vec![] },
            shared: shared.then_some("older"),
            boundaries,
            behind: vec![],
            stuck: stuck.then_some((Reason::NotActivated, "x")),
            owner: owner([Truth::True, Truth::False, Truth::Unknown][owner_is]),
            went_back: back.then_some((Reason::StateRolledBack, "x")),
        };
        let evaluation = evaluation(&scenario);
        prop_assert!(!evaluation.message.is_empty() );
        let all = |wanted: &[BoundaryVerdict]| scenario.boundaries.iter().all(|r| present(r).is_some_and(|p| wanted.contains(&p.judgement.verdict)));
        if matches!(evaluation.verdict, Verdict::Enforced | Verdict::RiskAccepted) {
            prop_assert!(critical && !wrong && !shared && !back && !stuck);
            prop_assert!(scenario.boundaries.iter().any(|r| r.listed));
            prop_assert!(all(&[BoundaryVerdict::Proven, BoundaryVerdict::RiskAccepted]));
            prop_assert!(matches!(token, None | Some(TokenKind::Ordered)));
            prop_assert!(scenario.boundaries.iter().filter_map(present).all(|p| p.judgement.contract.is_none_or(|c| c.satisfies(scenario.contract))));
        }
        if evaluation.verdict == Verdict::Enforced {
            prop_assert!(all(&[BoundaryVerdict::Proven]));
        }
        if evaluation.verdict == Verdict::NotRequired {
            prop_assert!(!critical);
        }
    }
}

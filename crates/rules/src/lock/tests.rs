use super::*;
use proptest::prelude::*;

fn owner(status: Truth) -> OwnerUnique {
    OwnerUnique {
        status,
        reason: reason::NOT_A_POD,
        message: "the holder".into(),
    }
}

fn boundary(verdict: BoundaryVerdict, why: &'static str) -> RequiredBoundary {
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
    boundary(BoundaryVerdict::Proven, reason::ALL_PROBES_PASSED)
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
    stuck: Option<(&'static str, &'static str)>,
    owner: OwnerUnique,
    went_back: Option<(&'static str, &'static str)>,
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
    type Case = (&'static str, fn(&mut Scenario), Verdict, &'static str);
    let rows: &[Case] = &[
        (
            "all proven",
            |_| {},
            Enforced,
            reason::ALL_BOUNDARIES_PROVEN,
        ),
        (
            "a field is wrong",
            |g| {
                g.errors.push(FieldError {
                    path: "spec".into(),
                    message: "odd".into(),
                });
            },
            Invalid,
            reason::FIELD_INVALID,
        ),
        (
            "external with a guard",
            |g| g.token = Some(TokenKind::Ordered),
            Invalid,
            reason::COORDINATOR_GETS_NO_GRANTS,
        ),
        (
            "shared Lease",
            |g| g.shared = Some("older"),
            Invalid,
            reason::LEASE_SHARED,
        ),
        (
            "shared Lease, efficiency-only",
            |g| {
                g.shared = Some("older");
                g.class = LockClass::EfficiencyOnly;
            },
            Invalid,
            reason::LEASE_SHARED,
        ),
        (
            "boundary invalid",
            |g| {
                g.boundaries
                    .push(boundary(B::Invalid, reason::FIELD_INVALID));
            },
            Invalid,
            reason::BOUNDARY_INVALID,
        ),
        (
            "efficiency-only",
            |g| {
                g.class = LockClass::EfficiencyOnly;
                g.boundaries.clear();
            },
            NotRequired,
            reason::NOT_REQUIRED,
        ),
        (
            "efficiency-only with a violated boundary",
            |g| {
                g.class = LockClass::EfficiencyOnly;
                g.boundaries = vec![boundary(B::Violated, reason::PROBE_FAILED)];
            },
            NotRequired,
            reason::NOT_REQUIRED,
        ),
        (
            "violated",
            |g| {
                g.boundaries
                    .push(boundary(B::Violated, reason::PROBE_FAILED));
            },
            Violated,
            reason::BOUNDARY_VIOLATED,
        ),
        (
            "no boundary",
            |g| g.boundaries.clear(),
            Unenforced,
            reason::NO_BOUNDARY_REGISTERED,
        ),
        (
            "only one that is not listed",
            |g| g.boundaries[0].listed = false,
            Unenforced,
            reason::NO_BOUNDARY_REGISTERED,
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
            reason::BOUNDARY_MISSING,
        ),
        (
            "another lock's",
            |g| g.boundaries[0].found = BoundaryLookup::OtherLock("x".into()),
            Unenforced,
            reason::BOUNDARY_MISSING,
        ),
        (
            "cannot enforce",
            |g| {
                g.boundaries
                    .push(boundary(B::CannotEnforce, reason::CANNOT_ENFORCE));
            },
            Unenforced,
            reason::CANNOT_ENFORCE,
        ),
        (
            "acceptance expired",
            |g| {
                g.boundaries
                    .push(boundary(B::CannotEnforce, reason::RISK_ACCEPTANCE_EXPIRED));
            },
            Unenforced,
            reason::RISK_ACCEPTANCE_EXPIRED,
        ),
        (
            "one expired, one never accepted",
            |g| {
                g.boundaries = vec![
                    boundary(B::CannotEnforce, reason::RISK_ACCEPTANCE_EXPIRED),
                    boundary(B::CannotEnforce, reason::CANNOT_ENFORCE),
                ];
            },
            Unenforced,
            reason::CANNOT_ENFORCE,
        ),
        (
            "a random id as token",
            |g| {
                g.token = Some(TokenKind::RandomOwnerId);
                g.boundaries = vec![change(proven(), |p| p.needs_activation = false)];
            },
            Unenforced,
            reason::TOKEN_NOT_ORDERED,
        ),
        (
            "an ordered token outside",
            |g| {
                g.token = Some(TokenKind::Ordered);
                g.boundaries = vec![change(proven(), |p| p.needs_activation = false)];
            },
            Enforced,
            reason::ALL_BOUNDARIES_PROVEN,
        ),
        (
            "contract too weak",
            |g| {
                g.boundaries = vec![change(proven(), |p| {
                    p.judgement.contract = Some(Contract::AfterAcceptance);
                })];
            },
            Unenforced,
            reason::CONTRACT_TOO_WEAK,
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
            reason::ALL_BOUNDARIES_PROVEN,
        ),
        (
            "boundary malformed",
            |g| g.boundaries[0].found = BoundaryLookup::Malformed("odd".into()),
            Invalid,
            reason::BOUNDARY_INVALID,
        ),
        (
            "boundaries cannot be read",
            |g| {
                g.boundaries[0].found =
                    BoundaryLookup::Unreadable(UnreadBoundaries::Failed("connection reset".into()))
            },
            Unproven,
            reason::BOUNDARY_UNREADABLE,
        ),
        (
            "proof pending",
            |g| {
                g.boundaries
                    .push(boundary(B::Unproven, reason::PROOF_PENDING));
            },
            Unproven,
            reason::PROOF_PENDING,
        ),
        (
            "one that is not listed counts",
            |g| {
                let mut b = boundary(B::Unproven, reason::OBSERVING);
                b.listed = false;
                g.boundaries.push(b);
            },
            Unproven,
            reason::OBSERVING,
        ),
        (
            "pending hides nothing worse",
            |g| {
                g.boundaries = vec![
                    boundary(B::Unproven, reason::PROOF_PENDING),
                    boundary(B::Unproven, reason::PROOF_EXPIRED),
                ];
            },
            Unproven,
            reason::PROOF_EXPIRED,
        ),
        (
            "a grant that cannot be activated",
            |g| g.stuck = Some((reason::NOT_ACTIVATED, "x")),
            Unproven,
            reason::NOT_ACTIVATED,
        ),
        (
            "a grant that cannot be activated, and a first proof that is pending",
            |g| {
                g.stuck = Some((reason::NOT_ACTIVATED, "x"));
                g.boundaries
                    .push(boundary(B::Unproven, reason::PROOF_PENDING));
            },
            Unproven,
            reason::NOT_ACTIVATED,
        ),
        (
            "an activation in progress",
            |g| g.behind = vec!["b"],
            Enforced,
            reason::ALL_BOUNDARIES_PROVEN,
        ),
        (
            "rolled back",
            |g| g.went_back = Some((reason::STATE_ROLLED_BACK, "x")),
            Unproven,
            reason::STATE_ROLLED_BACK,
        ),
        (
            "unidentified process",
            |g| {
                g.owner = owner(Truth::Unknown);
                g.boundaries = vec![change(proven(), |p| p.by_pod = true)];
            },
            Unproven,
            reason::NOT_A_POD,
        ),
        (
            "no holder",
            |g| {
                g.boundaries = vec![change(proven(), |p| p.by_pod = true)];
                g.owner = OwnerUnique {
                    reason: reason::NOBODY,
                    ..owner(Truth::Unknown)
                };
            },
            Enforced,
            reason::ALL_BOUNDARIES_PROVEN,
        ),
        (
            "no boundary identifies owners by pod",
            |g| g.owner = owner(Truth::Unknown),
            Enforced,
            reason::ALL_BOUNDARIES_PROVEN,
        ),
        (
            "accepted",
            |g| {
                g.boundaries
                    .push(boundary(B::RiskAccepted, reason::RISK_ACCEPTED));
            },
            RiskAccepted,
            reason::RISK_ACCEPTED,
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
            Unproven if *reason == reason::PROOF_PENDING => Truth::Unknown,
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
        let accepted = boundary(BoundaryVerdict::RiskAccepted, reason::RISK_ACCEPTED);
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
            stuck: stuck.then_some((reason::NOT_ACTIVATED, "x")),
            owner: owner([Truth::True, Truth::False, Truth::Unknown][owner_is]),
            went_back: back.then_some((reason::STATE_ROLLED_BACK, "x")),
        };
        let evaluation = evaluation(&scenario);
        prop_assert!(!evaluation.message.is_empty() && !evaluation.reason.is_empty());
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

//! Tests of the probe requirements, the detection of each guard flaw, and the evidence derived for a verdict.

use std::collections::BTreeSet;

use fencedlock_core::api::{Contract, LimitName, WritesPerEpoch};
use fencedlock_rules::findings::{
    evidence::BoundaryEvidence,
    finding::{Finding, FindingReason},
};
use fencedlock_store::{
    Examination,
    proof::{
        answers::ProbeResults,
        conclude::conclude,
        probe::{
            ClaimForm, GuardScope, Outcome, Probe, ProbeFailure, ProbeRequirement, Profile,
            requirement,
        },
        run,
    },
};
use futures::FutureExt;
use k8s_openapi::jiff::Timestamp;
use proptest::prelude::*;

use crate::canary::{Flaw, MemoryCanary};

const MANAGED: Profile = MemoryCanary::MANAGED;
/// The application's own conditional update.
const STATEMENT: Profile = Profile {
    contract: Contract::AfterAcceptance,
    claim: ClaimForm::Number,
    names_holder: false,
    stays_on_connection: false,
    judges: GuardScope::ItsStatement,
    ..MANAGED
};

fn answers(profile: Profile, flaws: impl IntoIterator<Item = Flaw>) -> ProbeResults {
    let mut canary = MemoryCanary::new(profile, flaws);
    run::run(&mut canary, &profile, "t").now_or_never().unwrap()
}

fn examination(profile: Profile, answers: ProbeResults) -> Examination {
    Examination {
        answers: Some(answers),
        ..Examination::begun(profile, "s".into(), "g".into())
    }
}

fn now() -> Timestamp {
    Timestamp::from_second(1_800_000_000).unwrap()
}

fn profiles() -> Vec<Profile> {
    let mut all = Vec::new();
    for contract in [Contract::AfterActivation, Contract::AfterAcceptance] {
        for writes in [
            WritesPerEpoch::Once,
            WritesPerEpoch::Many,
            WritesPerEpoch::Sequenced,
        ] {
            for claim in [ClaimForm::Text, ClaimForm::Number, ClaimForm::Identity] {
                for (names_holder, stays_on_connection) in
                    [(true, true), (true, false), (false, false)]
                {
                    let base = Profile {
                        contract,
                        writes,
                        claim,
                        names_holder,
                        stays_on_connection,
                        judges: GuardScope::Everything,
                    };
                    all.push(base);
                    all.push(Profile {
                        judges: GuardScope::WhatIsNamed,
                        ..base
                    });
                    all.push(Profile {
                        judges: GuardScope::WhatIsThere,
                        ..base
                    });
                    if claim == ClaimForm::Number {
                        all.push(Profile {
                            judges: GuardScope::ItsStatement,
                            ..base
                        });
                    }
                }
            }
        }
    }
    all
}

/// Spells out the requirements for each profile, so that changing one requires changing this test.
#[test]
fn probe_requirements_match_the_expected_table() {
    let column = |profile: &Profile| -> Vec<String> {
        let cell = |probe| match requirement(probe, profile) {
            ProbeRequirement::MustPass => "must".to_owned(),
            ProbeRequirement::PassOrLimit(limit) => format!("or {limit}"),
            ProbeRequirement::Limit(limit) => format!("limit {limit}"),
            ProbeRequirement::NotApplicable(_) => "-".to_owned(),
        };
        Probe::ALL.map(cell).to_vec()
    };
    let managed = ["must"; 15];
    assert_eq!(column(&MANAGED), managed);
    let annotation = Profile {
        writes: WritesPerEpoch::Sequenced,
        stays_on_connection: false,
        ..MANAGED
    };
    let mut expected = managed;
    expected[14] = "-";
    assert_eq!(column(&annotation), expected);
    let pod = Profile {
        claim: ClaimForm::Identity,
        stays_on_connection: false,
        judges: GuardScope::WhatIsThere,
        ..MANAGED
    };
    expected = ["must"; 15];
    (expected[7], expected[9], expected[11], expected[14]) =
        ("-", "-", "limit CreateNotFenced", "-");
    assert_eq!(column(&pod), expected);
    // The classic conditional update, under each contract.
    let statement = Profile {
        claim: ClaimForm::Number,
        names_holder: false,
        stays_on_connection: false,
        ..MANAGED
    };
    let mut expected = managed.map(str::to_owned);
    (expected[7], expected[10], expected[14]) = (
        "or EpochNotBounded".into(),
        "limit EpochNotBoundToHolder".into(),
        "-".into(),
    );
    assert_eq!(column(&statement), expected);
    let accepting = Profile {
        contract: Contract::AfterAcceptance,
        ..statement
    };
    (expected[4], expected[8]) = ("-".into(), "or NobodyNotRefused".into());
    assert_eq!(column(&accepting), expected);
}

/// For every profile, a correct guard is proven and every applicable probe runs.
#[test]
fn correct_guard_passes_every_required_probe() {
    for profile in profiles() {
        let answers = answers(profile, []);
        for probe in Probe::ALL {
            match requirement(probe, &profile) {
                ProbeRequirement::MustPass => {
                    assert_eq!(
                        answers.of(probe),
                        Some(&Outcome::Passed),
                        "{probe} of {profile:?}"
                    );
                }
                ProbeRequirement::PassOrLimit(_) => {
                    assert!(answers.of(probe).is_some(), "{probe} of {profile:?}");
                }
                ProbeRequirement::NotApplicable(_) | ProbeRequirement::Limit(_) => {
                    assert_eq!(answers.of(probe), None, "{probe} of {profile:?}");
                }
            }
        }
        let (evidence, proven) = conclude(&examination(profile, answers), None, Some(1), now());
        assert!(
            proven.is_some() && evidence.findings.unproven().is_none(),
            "{profile:?}: {evidence:?}"
        );
        assert_eq!(proven.unwrap().probes.len(), Probe::ALL.len());
    }
}

/// Returns the probes that detect a flaw, and the resulting findings.
fn detecting_probes(profile: Profile, flaw: Flaw) -> (BTreeSet<Probe>, BoundaryEvidence) {
    let answers = answers(profile, [flaw]);
    let failed = Probe::ALL
        .into_iter()
        .filter(|probe| matches!(answers.of(*probe), Some(Outcome::Failed(..))))
        .collect();
    let (evidence, proven) = conclude(&examination(profile, answers), None, Some(1), now());
    assert_eq!(proven, None, "{flaw:?} is proven");
    (failed, evidence)
}

#[test]
fn each_flaw_is_detected_by_its_probe() {
    let once = Profile {
        writes: WritesPerEpoch::Once,
        ..MANAGED
    };
    let sequenced = Profile {
        writes: WritesPerEpoch::Sequenced,
        ..MANAGED
    };
    for (flaw, profile, probe) in [
        (Flaw::GuardsNoCreation, STATEMENT, Probe::RecreatedRefused),
        (
            Flaw::AcceptsMissingClaims,
            STATEMENT,
            Probe::MissingClaimRefused,
        ),
        (Flaw::Races, STATEMENT, Probe::RaceRefused),
        (Flaw::AcceptsStale, MANAGED, Probe::StaleRefused),
        (Flaw::ComparesText, MANAGED, Probe::DigitBoundaryOrdered),
        (
            Flaw::AcceptsMissingClaims,
            MANAGED,
            Probe::MissingClaimRefused,
        ),
        (Flaw::ReadsLoosely, MANAGED, Probe::MissingClaimRefused),
        (Flaw::AdmitsAnybodyWhenNobody, MANAGED, Probe::NobodyRefused),
        (Flaw::Races, MANAGED, Probe::RaceRefused),
        (Flaw::AcceptsEnormous, MANAGED, Probe::EnormousRefused),
        (Flaw::FollowsAnyEpoch, MANAGED, Probe::EnormousRefused),
        (Flaw::IgnoresHolder, MANAGED, Probe::ForeignClaimRefused),
        (
            Flaw::ComparesHolderPrefix,
            MANAGED,
            Probe::ForeignClaimRefused,
        ),
        (Flaw::IgnoresLock, MANAGED, Probe::ForeignClaimRefused),
        (Flaw::GuardsNoCreation, MANAGED, Probe::RecreatedRefused),
        (Flaw::GuardsNoDeletion, MANAGED, Probe::StaleRefused),
        (Flaw::TrustsOpenConnections, MANAGED, Probe::HeldOpenRefused),
        (Flaw::LeaksClaims, MANAGED, Probe::CleanConnection),
        (Flaw::AcceptsRepeats, once, Probe::RepeatFollowsContract),
        (
            Flaw::AcceptsRepeats,
            sequenced,
            Probe::RepeatFollowsContract,
        ),
        (Flaw::RefusesAndStores, MANAGED, Probe::StaleRefused),
    ] {
        let (failed, evidence) = detecting_probes(profile, flaw);
        assert!(failed.contains(&probe), "{flaw:?}: {failed:?}");
        assert!(
            evidence.findings.has(&FindingReason::StaleWriteAccepted),
            "{flaw:?} lets a former owner write: {evidence:?}"
        );
    }
    for (flaw, profile, probe) in [
        (Flaw::RefusesEverybody, MANAGED, Probe::CurrentAccepted),
        (Flaw::Swallows, MANAGED, Probe::CurrentAccepted),
        (Flaw::RefusesRepeats, MANAGED, Probe::RepeatFollowsContract),
    ] {
        let (failed, evidence) = detecting_probes(profile, flaw);
        assert!(failed.contains(&probe), "{flaw:?}: {failed:?}");
        assert!(
            evidence.findings.has(&FindingReason::OwnerRefused)
                && evidence
                    .findings
                    .first(&FindingReason::StaleWriteAccepted)
                    .is_none(),
            "{flaw:?}: {evidence:?}"
        );
    }
}

/// Stale writes alone cannot detect a guard that refuses every writer. Sequential writes cannot detect a
/// race.
#[test]
fn a_negative_probe_alone_proves_nothing() {
    let (failed, _) = detecting_probes(MANAGED, Flaw::RefusesEverybody);
    assert!(
        !failed.contains(&Probe::StaleRefused) && !failed.contains(&Probe::MissingClaimRefused)
    );
    let (failed, _) = detecting_probes(MANAGED, Flaw::Races);
    assert_eq!(
        failed,
        BTreeSet::from([Probe::RaceRefused]),
        "no other probe detects the race"
    );
}

/// A guard that learns of an owner only from its writes provides at most `AfterAcceptance`.
#[test]
fn a_conditional_write_alone_does_not_give_after_activation() {
    let number = Profile {
        claim: ClaimForm::Number,
        names_holder: false,
        stays_on_connection: false,
        ..MANAGED
    };
    let accepting = Profile {
        contract: Contract::AfterAcceptance,
        ..number
    };
    let mut canary = MemoryCanary::new(accepting, []);
    let answers = run::run(&mut canary, &number, "t").now_or_never().unwrap();
    assert!(
        matches!(
            answers.of(Probe::UntouchedRefused),
            Some(Outcome::Failed(ProbeFailure::Accepted, _))
        ),
        "{answers:?}"
    );
}

/// A response that is neither an acceptance nor a refusal does not create, renew or invalidate a proof.
#[test]
fn errors_are_inconclusive_and_keep_the_last_proof() {
    let (_, good) = conclude(
        &examination(MANAGED, answers(MANAGED, [])),
        None,
        Some(1),
        now(),
    );
    let errors = examination(MANAGED, answers(MANAGED, [Flaw::Errors]));
    let later = now() + std::time::Duration::from_mins(1);
    let (evidence, proven) = conclude(&errors, good.as_ref(), Some(1), later);
    assert_eq!(proven, good);
    assert!(
        evidence.findings.unproven().is_some()
            && evidence
                .findings
                .first(&FindingReason::StaleWriteAccepted)
                .is_none()
            && evidence
                .findings
                .first(&FindingReason::OwnerRefused)
                .is_none()
    );
    assert_eq!(evidence.proof.unwrap().at, now(), "it is not renewed");
    let (evidence, proven) = conclude(&errors, None, Some(1), later);
    assert!(proven.is_none() && evidence.proof.is_none());
}

#[test]
fn a_proof_is_bound_to_declaration_guard_and_server() {
    let good = examination(MANAGED, answers(MANAGED, []));
    let (_, proven) = conclude(&good, None, Some(1), now());
    let proven = proven.unwrap();
    assert_eq!(proven.void(Some(1), "g", "s"), None);
    for (generation, guard, server) in [
        (Some(2), "g", "s"),
        (Some(1), "other", "s"),
        (Some(1), "g", "other"),
    ] {
        assert!(proven.void(generation, guard, server).is_some());
        // If the proof cannot be repeated after the change, it is void rather than merely old.
        let unclear = Examination {
            answers: Some(ProbeResults::default()),
            guard: guard.into(),
            server: server.into(),
            ..good.clone()
        };
        let (evidence, retained) = conclude(&unclear, Some(&proven), generation, now());
        assert_eq!(retained.as_ref(), Some(&proven));
        assert!(evidence.proof.unwrap().void.is_some());
    }
}

/// A failed probe, a bypass or an altered guard invalidates a proof immediately. A non-durable fence does
/// not.
#[test]
fn bypass_or_altered_guard_invalidates_a_proof() {
    let good = examination(MANAGED, answers(MANAGED, []));
    let (_, proven) = conclude(&good, None, Some(1), now());
    let bypass = |by_writer| {
        ["role x", "role y"]
            .map(|text| Finding::bypass(by_writer, text))
            .into_iter()
            .collect()
    };
    for (bad, of_writer) in [(true, true), (false, false)] {
        let (evidence, retained) = conclude(
            &Examination {
                findings: bypass(bad),
                ..good.clone()
            },
            proven.as_ref(),
            Some(1),
            now(),
        );
        assert_eq!(
            (
                evidence.findings.has(&FindingReason::WriterBypass),
                evidence.findings.has(&FindingReason::Bypass),
                retained
            ),
            (of_writer, !of_writer, None)
        );
        let text = evidence
            .findings
            .summary(if bad {
                &FindingReason::WriterBypass
            } else {
                &FindingReason::Bypass
            })
            .unwrap();
        assert_eq!(text, "role x; also: role y");
    }
    let altered = Examination {
        findings: [Finding::new(FindingReason::GuardAltered, "trigger gone")]
            .into_iter()
            .collect(),
        ..good.clone()
    };
    assert_eq!(conclude(&altered, proven.as_ref(), Some(1), now()).1, None);
    let volatile = Examination {
        findings: [Finding::new(FindingReason::NotDurable, "fsync is off")]
            .into_iter()
            .collect(),
        ..good.clone()
    };
    let (evidence, retained) = conclude(&volatile, None, Some(1), now());
    assert!(retained.is_some() && evidence.findings.has(&FindingReason::NotDurable));
    let observing = Examination {
        answers: None,
        ..good
    };
    assert_eq!(
        conclude(&observing, None, Some(1), now()).1,
        None,
        "a guard in mode Observe is never proven"
    );
}

#[test]
fn probe_that_a_guard_cannot_pass_by_design_becomes_a_named_limit() {
    let mut all = answers(STATEMENT, []);
    all.add(
        Probe::EnormousRefused,
        Outcome::Failed(ProbeFailure::Accepted, "2^53 - 1 was accepted".into()),
    );
    all.add(
        Probe::NobodyRefused,
        Outcome::Failed(ProbeFailure::Accepted, "it still writes".into()),
    );
    let (evidence, proven) = conclude(&examination(STATEMENT, all), None, Some(1), now());
    assert_eq!(
        evidence
            .findings
            .limits()
            .map(|(name, _)| name)
            .collect::<Vec<_>>(),
        [
            LimitName::EpochNotBounded,
            LimitName::NobodyNotRefused,
            LimitName::EpochNotBoundToHolder
        ]
    );
    assert!(
        proven.is_some()
            && evidence
                .findings
                .first(&FindingReason::StaleWriteAccepted)
                .is_none()
    );
    // Refusing the current owner is always a failure, never a limit.
    let mut locked_out = answers(STATEMENT, []);
    locked_out.add(
        Probe::EnormousRefused,
        Outcome::Failed(ProbeFailure::Refused, "the owner is locked out".into()),
    );
    let (evidence, proven) = conclude(&examination(STATEMENT, locked_out), None, Some(1), now());
    assert!(proven.is_none() && evidence.findings.has(&FindingReason::OwnerRefused));
}

#[test]
fn one_failure_of_a_probe_does_not_hide_the_other() {
    for failures in [
        [ProbeFailure::Accepted, ProbeFailure::Refused],
        [ProbeFailure::Refused, ProbeFailure::Accepted],
    ] {
        let evidence = |profile| {
            let mut results = answers(profile, []);
            for failure in failures {
                results.add(
                    Probe::EnormousRefused,
                    Outcome::Failed(failure, String::new()),
                );
            }
            conclude(&examination(profile, results), None, Some(1), now()).0
        };
        assert!(
            evidence(MANAGED)
                .findings
                .has(&FindingReason::StaleWriteAccepted),
            "a stale write is a violation"
        );
        let limited = evidence(STATEMENT);
        assert!(
            limited.proof.is_none() && limited.findings.has(&FindingReason::OwnerRefused),
            "no limit covers a lockout"
        );
    }
}

fn outcome() -> impl Strategy<Value = Option<Outcome>> {
    prop_oneof![
        1 => Just(Some(Outcome::Passed)),
        1 => Just(Some(Outcome::Inconclusive("i".into()))),
        1 => Just(Some(Outcome::Failed(ProbeFailure::Accepted, "a".into()))),
        1 => Just(Some(Outcome::Failed(ProbeFailure::Refused, "r".into()))),
        1 => Just(None),
    ]
}

proptest! {
    /// Invariant 6, as it applies to proofs: for any outcomes, a new proof requires every mandatory probe to
    /// pass.
    #[test]
    fn proof_requires_every_mandatory_probe_to_pass(
        changes in prop::collection::btree_map(prop::sample::select(&Probe::ALL[..]), outcome(), 0..6),
        profile in prop::sample::select(profiles()),
    ) {
        let mut answers = ProbeResults::default();
        // Most probes pass, so that a single one often decides the result.
        for probe in Probe::ALL {
            if let Some(outcome) = changes.get(&probe).cloned().unwrap_or(Some(Outcome::Passed)) {
                answers.add(probe, outcome);
            }
        }
        let (evidence, proven) = conclude(&examination(profile, answers.clone()), None, Some(1), now());
        let passed = |probe| answers.of(probe) == Some(&Outcome::Passed);
        let complete = Probe::ALL.into_iter().all(|probe| match requirement(probe, &profile) {
            ProbeRequirement::MustPass => passed(probe),
            ProbeRequirement::PassOrLimit(_) => passed(probe)
                || matches!(answers.of(probe), Some(Outcome::Failed(ProbeFailure::Accepted, _))),
            ProbeRequirement::Limit(_) | ProbeRequirement::NotApplicable(_) => true,
        });
        prop_assert_eq!(proven.is_some(), complete);
        prop_assert_eq!(evidence.proof.is_some(), complete);
    }

    /// Combined flaws never cancel out.
    #[test]
    fn no_combination_of_flaws_is_proven(picks in prop::collection::btree_set(0usize..19, 1..4)) {
        const FLAWS: [Flaw; 19] = [
            Flaw::AcceptsStale, Flaw::RefusesEverybody, Flaw::ComparesText, Flaw::AcceptsMissingClaims,
            Flaw::ReadsLoosely, Flaw::AdmitsAnybodyWhenNobody, Flaw::Races, Flaw::Errors,
            Flaw::AcceptsEnormous, Flaw::FollowsAnyEpoch, Flaw::IgnoresHolder, Flaw::ComparesHolderPrefix,
            Flaw::IgnoresLock, Flaw::GuardsNoCreation, Flaw::GuardsNoDeletion, Flaw::LeaksClaims,
            Flaw::RefusesRepeats, Flaw::Swallows, Flaw::RefusesAndStores,
        ];
        let answers = answers(MANAGED, picks.into_iter().map(|pick| FLAWS[pick]));
        prop_assert_eq!(conclude(&examination(MANAGED, answers), None, Some(1), now()).1, None);
    }
}

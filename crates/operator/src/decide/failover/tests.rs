use fencedlock_core::api::{BoundaryVerdict, Contract};
use fencedlock_rules::{
    findings::evidence::{Evidence, LockState, ProofSummary},
    verdict::boundary::{BoundaryVerdictInput, evaluate, guard_proven_until},
};
use fencedlock_store::replication::ConnectedStandby;
use k8s_openapi::jiff::SignedDuration;
use serde_json::{Value, json};

use super::*;
use crate::decide::{migrations::replication_from_verdict, standbys::UNNAMED};

pub(crate) fn boundary(request: Option<&str>, status: &Value) -> WriteBoundary {
    let annotations = request.map(|request| json!({FORGET_STANDBY_ANNOTATION: request}));
    let metadata =
        json!({"name": "db", "namespace": "shop", "uid": "u", "annotations": annotations});
    let spec = json!({"lockRef": {"name": "import"}, "type": "Redis", "mode": "Enforce"});
    serde_json::from_value(json!({"metadata": metadata, "spec": spec, "status": status})).unwrap()
}

pub(crate) const LOCK: LockFacts = LockFacts {
    floor: Some(0),
    highest_epoch: 7,
    is_taken: true,
    shares_floor: false,
};

/// Parses `SERVER MODE STANDBY…`, where the mode is `async` if the standbys are at risk, and otherwise `sync`.
pub(crate) fn reading(text: &str) -> Replication {
    let mut words = text.split(' ');
    let (server, is_at_risk) = (words.next().unwrap(), words.next() == Some("async"));
    Replication {
        server: server.to_owned(),
        own_name: server.to_owned(),
        standbys: words
            .map(|name| ConnectedStandby {
                name: name.to_owned(),
                is_at_risk,
            })
            .collect(),
        is_at_risk,
    }
}

pub(crate) fn summary(known: &ReplicationStatus) -> String {
    let standbys = known
        .standbys
        .iter()
        .map(|standby| format!("{}:{:?}", standby.name, standby.state));
    standbys
        .chain(known.recovery.iter().map(|_| "recover".to_owned()))
        .collect::<Vec<_>>()
        .join(" ")
}

/// Applies readings, waits such as `+41s`, the operator's recovery `void`, and the commands `forget` and `recover`. Returns the
/// reasons of the Events too.
fn play(mut known: ReplicationStatus, history: &str) -> (ReplicationStatus, Vec<&'static str>) {
    let (mut request, mut lock, mut progress) = (None, LOCK, Progress::default());
    let (mut now, mut latest, mut events) = (Timestamp::UNIX_EPOCH, None, Vec::new());
    for (index, step) in history.split(", ").enumerate() {
        match step {
            "forget" => request = Some(index.to_string()),
            "recover" => lock.floor = lock.floor.map(|floor| floor + 1),
            "void" => {
                progress.recovery = known
                    .recovery
                    .as_ref()
                    .and_then(|recovery| Some((recovery.continues_above?, Recovery::Done)));
            }
            _ if step.starts_with('+') => now += step.parse::<SignedDuration>().unwrap(),
            _ => {
                observe(&mut known, &reading(step), &lock, now);
                latest = Some(reading(step));
            }
        }
        let boundary = boundary(request.as_deref(), &Value::Null);
        let drafts = settle(
            &mut known,
            &boundary,
            (&lock, progress),
            latest.as_ref(),
            now,
        );
        events.extend(drafts.iter().map(|event| event.reason));
    }
    (known, events)
}

fn run(known: ReplicationStatus, history: &str) -> ReplicationStatus {
    play(known, history).0
}

/// The expected text has the standbys, a pending recovery, and the Events.
fn assert_histories(cases: &[(&str, &str)]) {
    for (history, expected) in cases {
        let (known, events) = play(ReplicationStatus::default(), history);
        assert_eq!(
            format!("{} {}", summary(&known), events.join(" ")).trim(),
            *expected,
            "{history}"
        );
    }
}

#[test]
fn an_asynchronous_standby_is_remembered_for_a_day() {
    assert_histories(&[
        ("p async a, p sync", "a:Missing"),
        ("p async a, p sync, +23h, p sync", "a:Missing"),
        ("p async a, p sync, +23h, p sync, +1h", "StandbyForgotten"),
        ("p async a, +25h", "a:AtRisk"),
        (
            "p async a, p sync, +23h, p async a, p sync, +23h",
            "a:Missing",
        ),
        ("p async a, p sync, p sync a", "a:Safe"),
        ("p async a, p sync, forget, p sync", ""),
        ("p async a, forget, p sync", "a:Missing"),
        ("p async a b, p async b, forget", "b:AtRisk"),
        ("p async a, p sync, recover", "a:Missing"),
    ]);
}

#[test]
fn a_synchronous_standby_leaves_without_a_trace() {
    assert_histories(&[
        ("p sync a, p sync", ""),
        ("p sync a b, p sync b", "b:Safe"),
        ("p sync a, p sync b", "b:Safe"),
        // It becomes unreachable just before it disconnects.
        ("p sync a, p async a, +10s, p sync, +31s", ""),
        ("p sync a, p async a, +41s, p sync", "a:Missing"),
        ("p sync a, p async a, +41s", "a:AtRisk"),
    ]);
}

#[test]
fn the_new_primary_is_no_standby() {
    assert_histories(&[
        ("p async a b, a sync, void", "b:Missing FailoverRecovered"),
        ("p sync a b, a sync p b", "b:Safe p:Safe"),
    ]);
}

#[test]
fn a_promotion_needs_a_recovery_only_while_a_standby_is_at_risk() {
    assert_histories(&[
        ("p sync, q sync", ""),
        ("p sync a, a sync", ""),
        ("p sync a, a sync p, p sync a", "a:Safe"),
        ("p async a, a sync", "recover"),
        ("p async a b, p sync a, a sync", "b:Missing recover"),
    ]);
}

#[test]
fn a_recovery_ends_once_with_the_operators_own_or_a_higher_floor() {
    assert_histories(&[
        ("p async a, a sync, void, a sync, +1h", "FailoverRecovered"),
        ("p async a, a sync, forget", "recover"),
        ("p async a, a sync, recover", ""),
        ("p async a, recover, a sync", "recover"),
    ]);
}

#[test]
fn a_second_loss_needs_a_higher_floor_than_the_first() {
    let floor =
        |known: &ReplicationStatus| known.recovery.as_ref().unwrap().continues_above.unwrap();
    let first = run(ReplicationStatus::default(), "p async a, a sync");
    assert!(floor(&first) > LOCK.highest_epoch + MARGIN);

    let mut second = run(first.clone(), "a async b, b sync");
    assert!(floor(&second) > floor(&first) + MARGIN);
    let late = Progress {
        keys: None,
        recovery: Some((floor(&first), Recovery::Done)),
    };
    assert_eq!(settle_recovery(&mut second, &LOCK, late), None);
}

#[test]
fn a_users_floor_recovers_keys_only_once_their_database_has_applied_it() {
    let mut known = ReplicationStatus::default();
    fence_rolled_back(
        &mut known,
        &LockFacts {
            floor: Some(5),
            ..LOCK
        },
        0,
    );
    for (floor, applied_floor, expected) in [(5, 5, "recover"), (9, 5, "recover"), (9, 9, "")] {
        let keys = Some(KeyFences {
            estimated_count: 1,
            applied_floor,
        });
        settle_recovery(
            &mut known,
            &LockFacts {
                floor: Some(floor),
                ..LOCK
            },
            Progress {
                keys,
                recovery: None,
            },
        );
        assert_eq!(summary(&known), expected, "{floor} {applied_floor}");
    }
}

#[test]
fn a_user_is_asked_only_where_the_operator_cannot_act() {
    let known = run(ReplicationStatus::default(), "p async a, a sync");
    let floor = floor_above(LOCK.highest_epoch);
    let unsupported = Progress {
        keys: None,
        recovery: Some((floor, Recovery::Unsupported)),
    };
    let shared = LockFacts {
        shares_floor: true,
        ..LOCK
    };

    assert_eq!(
        recoverer(&known, &LOCK, Progress::default()),
        Some(Recoverer::Operator(floor))
    );
    assert!(matches!(
        recoverer(&known, &LOCK, unsupported),
        Some(Recoverer::User(_))
    ));
    assert!(matches!(
        recoverer(&known, &shared, Progress::default()),
        Some(Recoverer::User(_))
    ));
}

#[test]
fn a_guard_that_stands_without_a_proof_still_asks_for_a_recovery() {
    let known = run(ReplicationStatus::default(), "p async a, a sync");
    let boundary: WriteBoundary = serde_json::from_value(serde_json::json!({
        "apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary", "metadata": {"name": "db"},
        "spec": {"lockRef": {"name": "import"}, "type": "Postgres", "mode": "Enforce"},
    }))
    .unwrap();

    for stands in [false, true] {
        let mut seen = BoundaryEvidence {
            findings: [Finding::failed_check("no proof", None)]
                .into_iter()
                .collect(),
            stands,
            ..BoundaryEvidence::default()
        };
        apply(
            &known,
            Some(Recoverer::User("of a test")),
            &boundary,
            &mut seen,
        );

        assert_eq!(seen.findings.required_recovery().is_some(), stands);
    }
}

#[test]
fn standbys_beyond_the_bound_stay_evidence() {
    let history: Vec<_> = (0..40).map(|pod| format!("p async 10.0.0.{pod}")).collect();
    let known = run(ReplicationStatus::default(), &history.join(", "));
    assert_eq!(known.standbys.len(), standbys::MAX_STANDBYS);

    let listed: Vec<_> = known
        .standbys
        .iter()
        .map(|standby| &*standby.name)
        .filter(|name| *name != UNNAMED)
        .collect();
    let known = run(known.clone(), &format!("p sync {}", listed.join(" ")));
    assert_eq!(known.missing_standbys().collect::<Vec<_>>(), [UNNAMED]);
    assert!(!has_evidence(&run(known, "forget")));
}

#[test]
fn a_status_without_the_record_keeps_its_evidence() {
    let limit = json!({"limits": [{"name": "FailoverMayForget", "detail": "", "accepted": false}]});
    let recovery = json!({"reason": "RecoveryRequired"});
    for (status, history, expected) in [
        (&limit, "p sync", "(unnamed):Missing"),
        (&limit, "p async a, p sync a", "a:Safe"),
        (&recovery, "p sync", "recover"),
        (&recovery, "p sync, recover", ""),
        (&json!({"verdict": "Proven"}), "p sync", ""),
    ] {
        assert_eq!(
            summary(&run(
                replication_from_verdict(&boundary(None, status)),
                history
            )),
            expected,
            "{status} {history}"
        );
    }
    let earlier_request = boundary(Some("yesterday"), &limit);
    let mut known = replication_from_verdict(&earlier_request);
    observe(&mut known, &reading("p sync"), &LOCK, Timestamp::UNIX_EPOCH);
    settle(
        &mut known,
        &earlier_request,
        (&LOCK, Progress::default()),
        None,
        Timestamp::UNIX_EPOCH,
    );
    assert!(has_evidence(&known));
}

#[test]
fn the_verdict_names_the_command_and_other_locks_still_rely_on_the_guard() {
    let boundary = boundary(None, &Value::Null);
    let now = Timestamp::UNIX_EPOCH;
    for (history, expected, command) in [
        ("p sync a, a sync", Reason::AllProbesPassed, None),
        (
            "p async a, p sync",
            Reason::LimitNotAccepted,
            Some("fencedlock forget-standby import -n shop"),
        ),
        (
            "p async a, a sync",
            Reason::RecoveryRequired,
            Some("fencedlock recover import -n shop"),
        ),
    ] {
        let known = run(ReplicationStatus::default(), history);
        let proof = ProofSummary {
            at: now,
            contract: Contract::AfterActivation,
            void: None,
        };
        let mut findings = BoundaryEvidence {
            proof: Some(proof),
            ..BoundaryEvidence::default()
        };
        apply(
            &known,
            Some(Recoverer::User("of a test")),
            &boundary,
            &mut findings,
        );
        let problem = findings
            .findings
            .iter()
            .rfind(|finding| finding.fix.is_some())
            .cloned();
        assert_eq!(
            problem
                .clone()
                .and_then(|problem| problem.fix?.command)
                .as_deref(),
            command
        );
        assert!(
            problem
                .zip(command)
                .is_none_or(|(problem, command)| problem.message.ends_with(command))
        );
        let input = BoundaryVerdictInput {
            spec: &boundary.spec,
            field_errors: &[],
            target_shared: None,
            lock: &LockState::Taken,
            evidence: &Evidence::Seen(Box::new(findings)),
            now,
        };
        let evaluation = evaluate(&input);
        assert_eq!(evaluation.reason, expected);
        assert_eq!(
            evaluation.verdict == BoundaryVerdict::Proven,
            command.is_none()
        );
        assert!(guard_proven_until(&input).is_some(), "{history}");
    }
}

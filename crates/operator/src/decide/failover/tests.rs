use fencedlock_core::{
    api::{BoundaryVerdict, Contract},
    with_fields,
};
use fencedlock_rules::{
    boundary::{BoundaryVerdictInput, evaluate, guard_proven_until},
    evidence::{Evidence, LockState, ProofSummary},
};
use serde_json::{Value, json};

use super::*;

pub(crate) fn boundary(request: Option<&str>, status: &Value) -> WriteBoundary {
    let annotations = request.map(|request| json!({FORGET_STANDBY_ANNOTATION: request}));
    let metadata =
        json!({"name": "db", "namespace": "shop", "uid": "u", "annotations": annotations});
    let spec = json!({"lockRef": {"name": "import"}, "type": "Postgres", "mode": "Enforce"});
    serde_json::from_value(json!({"metadata": metadata, "spec": spec, "status": status})).unwrap()
}

/// Parses `SERVER MODE STANDBY…`. The mode is `async`, or the number of standbys that a commit waits for. A server
/// has its own name as a standby, and one whose name starts with `redis` gets another identity at each start.
/// A server `a-after-p` tells that it has succeeded `p`.
pub(crate) fn reading(text: &str) -> Replication {
    let mut words = text.split(' ').map(str::to_owned);
    let (server, mode) = (words.next().unwrap(), words.next().unwrap());
    Replication {
        is_renamed_by_restart: server.starts_with("redis"),
        own_name: server.clone(),
        predecessor: server
            .split_once("-after-")
            .map(|(_, predecessor)| predecessor.to_owned()),
        server,
        standbys: words.collect(),
        is_at_risk: mode == "async",
        awaited: mode.parse().unwrap_or_default(),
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

/// Applies readings and the commands `forget` and `recover`, and checks that repeating a step changes nothing.
fn run(mut known: ReplicationStatus, history: &str) -> ReplicationStatus {
    let (mut request, mut floor) = (None, 0);
    for (index, step) in history.split(", ").enumerate() {
        match step {
            "forget" => request = Some(index.to_string()),
            "recover" => floor += 1,
            _ => {}
        }
        let apply = |known: &mut ReplicationStatus| {
            settle(
                known,
                &boundary(request.as_deref(), &Value::Null),
                Some(floor),
                None,
            );
            if step.contains(' ') {
                observe(known, &reading(step), Some(floor));
            }
        };
        apply(&mut known);
        let once = known.clone();
        apply(&mut known);
        assert_eq!(known, once, "{history}: {step}");
    }
    known
}

fn assert_histories(cases: &[(&str, &str)]) {
    for (history, expected) in cases {
        assert_eq!(
            summary(&run(ReplicationStatus::default(), history)),
            *expected,
            "{history}"
        );
    }
}

#[test]
fn a_standby_is_remembered_until_it_returns_or_is_declared_gone() {
    assert_histories(&[
        ("p 0", ""),
        ("p async a, p 0", "a:Missing"),
        ("p async a, p 0, p async a", "a:AtRisk"),
        ("p async a, p 0, p 1 a", "a:Safe"),
        ("p async a, p 1 a", "a:Safe"),
        ("p async a, p 0, forget, p 0", ""),
        // Waiting for it now does not give it the commits that it has missed.
        ("p async a, p 1", "a:Missing"),
        ("p async a, forget, p 0", "a:Missing"),
        ("p async a b, p async b, forget", "b:AtRisk"),
        ("p async a, p 0, forget, p async a, p 0", "a:Missing"),
        ("p async a a, p async a", "a:AtRisk a #2:Missing"),
        ("p async a, p 0, recover", "a:Missing"),
    ]);
}

#[test]
fn a_synchronous_standby_is_missing_only_once_commits_complete_without_it() {
    assert_histories(&[
        ("p 1 a, p 1", "a:Safe"),
        ("p 2 a b, p 2 b", "a:Safe b:Safe"),
        ("p 1 a, p 1, p 0", "a:Missing"),
        ("p 1 a, p 0, p 1", "a:Missing"),
        ("p 1 a, p 1 b", "a:Missing b:Safe"),
        ("p 1 a, p async", "a:Missing"),
    ]);
}

#[test]
fn a_promotion_needs_a_recovery_unless_every_standby_was_safe() {
    assert_histories(&[
        ("p 1 a, a 0", ""),
        ("p 1 a, a 1 p, p 1 a", "a:Safe"),
        ("p 1 a, x-after-p 0", ""),
        ("p 2 a b, x-after-p 0", "a:Missing b:Missing"),
        ("p 2 a b, a 0", "b:Missing"),
        ("p 2 a a, a 1 a", "a:Safe"),
        ("p async a, a 0", "recover"),
        ("p async a, p 0, a 0", "recover"),
        ("p async a b, a 0", "b:Missing recover"),
        ("p 1 a, p 1 b, b 0", "a:Missing recover"),
        ("p async a, a 1 p, p 1 a", "a:Safe recover"),
        // The new primary was never seen as a standby, was declared gone, or was deposed.
        ("p 0, a 0", "recover"),
        ("p 0, x-after-p 0", "recover"),
        ("p 1 a, unknown 0", "a:Missing recover"),
        ("p 1 x-after-q, x-after-q 0", "x-after-q:Missing recover"),
        ("p 1 a, a 1 c, p 1 c", "c:Safe recover"),
        ("p async a, p 0, forget, a 0", "recover"),
        ("p 1 a, a 0, p 0", "recover"),
        ("p async a, a 0, forget", "recover"),
        ("p async a, a 0, recover", ""),
        ("p async a, recover, a 0", "recover"),
        ("p async a, a async p, recover, p 0", "recover"),
        ("redis1 0, redis2 0", ""),
        ("redis1 0 a, redis2 0", "a:Missing"),
        ("redis1 0 redis2, redis2 0", ""),
        ("redis1 0 redis2, redis1 0, redis2 0", "recover"),
    ]);
}

#[test]
fn keys_are_recovered_only_once_their_database_has_applied_the_floor() {
    let mut known = ReplicationStatus::default();
    keys_rolled_back(&mut known, Some(5));
    for (floor, applied_floor, expected) in [(5, 5, "recover"), (9, 5, "recover"), (9, 9, "")] {
        let keys = with_fields!(KeyFences {
            estimated_count: 1,
            applied_floor
        });
        settle(
            &mut known,
            &boundary(None, &Value::Null),
            Some(floor),
            Some(keys),
        );
        assert_eq!(summary(&known), expected, "{floor} {applied_floor}");
    }
}

#[test]
fn standbys_beyond_the_bound_stay_evidence() {
    let history: Vec<_> = (0..40).map(|pod| format!("p async 10.0.0.{pod}")).collect();
    let known = run(ReplicationStatus::default(), &history.join(", "));
    assert_eq!(known.standbys.len(), MAX_STANDBYS);
    let listed: Vec<_> = known
        .standbys
        .iter()
        .map(|standby| &*standby.name)
        .filter(|name| *name != UNNAMED)
        .collect();
    let known = run(known.clone(), &format!("p 15 {}", listed.join(" ")));
    assert_eq!(known.missing_standbys().collect::<Vec<_>>(), [UNNAMED]);
    assert!(!has_evidence(&run(known, "forget")));
}

#[test]
fn a_status_without_the_record_keeps_its_evidence() {
    let limit = json!({"limits": [{"name": "FailoverMayForget", "detail": "", "accepted": false}]});
    let recovery = json!({"reason": "RecoveryRequired"});
    for (status, history, expected) in [
        (&limit, "p 0", "(unnamed):Missing"),
        (&limit, "p async a, p 1 a", "a:Safe"),
        (&recovery, "p 0", "recover"),
        (&recovery, "p 0, recover", ""),
        (&json!({"verdict": "Proven"}), "p 0", ""),
    ] {
        assert_eq!(
            summary(&run(inherit(&boundary(None, status)), history)),
            expected,
            "{status} {history}"
        );
    }
    let earlier_request = boundary(Some("yesterday"), &limit);
    let mut known = inherit(&earlier_request);
    observe(&mut known, &reading("p 0"), Some(0));
    settle(&mut known, &earlier_request, Some(0), None);
    assert!(has_evidence(&known));
}

#[test]
fn the_verdict_names_the_command_and_other_locks_still_rely_on_the_guard() {
    let boundary = boundary(None, &Value::Null);
    let now = k8s_openapi::jiff::Timestamp::UNIX_EPOCH;
    for (history, expected, command) in [
        ("p 1 a, a 0", reason::ALL_PROBES_PASSED, None),
        (
            "p async a, p 0",
            reason::LIMIT_NOT_ACCEPTED,
            Some("fencedlock forget-standby import -n shop"),
        ),
        (
            "p async a, a 0",
            reason::RECOVERY_REQUIRED,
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
        apply(&known, &boundary, &mut findings);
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

use fencedlock_core::api::{FencedLock, Fix, Problem, Reason, WriteBoundary};
use serde_json::{Value, json};

use super::*;
use crate::{
    SetupFault,
    coverage::{Gaps, GuardPlan},
    findings::finding::Finding,
    verdict::fenced::MAY_STILL_REFUSE,
};

fn condition(type_: &str, reason: &str, message: &str) -> Value {
    json!({"type": type_, "status": "False", "reason": reason, "message": message,
        "lastTransitionTime": "2026-12-01T11:00:00Z"})
}

fn postgres(mode: &str, status: &Value) -> WriteBoundary {
    let postgres = json!({"connection": {"secretKeyRef": {"name": "db", "key": "url"}},
        "tables": [{"schema": "public", "name": "t"}]});
    let spec = json!({"lockRef": {"name": "a"}, "type": "Postgres", "mode": mode, "postgres": postgres,
        "harmlessWrites": [{"target": "run_log", "reason": "only appended to"}]});
    serde_json::from_value(
        json!({"metadata": {"name": "db", "namespace": "n"}, "spec": spec, "status": status}),
    )
    .unwrap()
}

fn problems(boundary: &WriteBoundary, found: &[Finding], checks: &Checks<'_>) -> Vec<Problem> {
    let status = boundary.status.as_ref().unwrap();
    let mut findings = BoundaryFindings::from_status(status);
    findings.of_proof.extend(found.iter().cloned());
    of_boundary(boundary, &findings, checks)
}

fn reasons(problems: &[Problem]) -> Vec<&str> {
    problems
        .iter()
        .map(|problem| problem.reason.as_str())
        .collect()
}

fn lock(status: &Value, inherited: Vec<Problem>) -> Vec<Problem> {
    let lock: FencedLock = serde_json::from_value(json!({"metadata": {}, "status": status,
        "spec": {"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "a"}}, "writeBoundaries": ["db"]}}))
    .unwrap();
    let status = lock.status.as_ref().unwrap();
    of_lock(&lock, status, &LockFindings::from_status(status), inherited)
}

#[test]
fn a_boundary_lists_everything_at_once_most_urgent_first() {
    let limit = |name: &str| json!({"name": name, "detail": "the cause", "accepted": false});
    let status = json!({"verdict": "Unproven", "reason": "Inconclusive",
        "coverage": {"scope": "s", "writers": ["app"]},
        "limits": [limit("WritesNotCovered"), limit("FailoverMayForget"), limit("TicketOrderNotChecked")]});

    let unguarded = ["public.run_log", "public.mail"]
        .map(str::to_owned)
        .to_vec();
    let gaps = Gaps {
        unguarded,
        unguarded_count: 2,
        unmatched: vec![0],
        ..Gaps::default()
    };
    let found = [
        Finding::bypass(false, "m"),
        Problem::new(Reason::PrivilegeMissing, "m").into(),
        Finding::failed_check(
            "it may not create schema s",
            Some(SetupFault::PrivilegeMissing),
        ),
    ];
    let checks = Checks {
        gaps: Some(&gaps),
        ..Checks::default()
    };
    let all = problems(&postgres("Observe", &status), &found, &checks);
    assert_eq!(
        reasons(&all),
        [
            "PrivilegeMissing",
            "BypassFound",
            "WritesNotCovered",
            "FailoverMayForget",
            "Observing",
            "NothingMatched"
        ]
    );
    let fix = |index: usize| all[index].fix.clone().unwrap();
    let harmless = fix(2).spec.unwrap();
    assert!(
        harmless.contains("public.mail") && !harmless.contains("run_log"),
        "{harmless}"
    );
    assert!(
        fix(5)
            .json_patch
            .unwrap()
            .contains(r#""value":"public.run_log""#)
    );
    assert!([2, 3, 5].map(fix).iter().all(|fix| fix.accepts_risk));
    assert_eq!(
        all[4].fix, None,
        "only the CLI knows whether the switch is safe"
    );
}

#[test]
fn the_advice_for_a_server_without_tls_names_the_setting_of_its_login() {
    let url = json!({"secretKeyRef": {"name": "db", "key": "url"}});
    for (mut spec, expected) in [
        (
            json!({"type": "Postgres", "postgres": {"connection": url}}),
            "set sslmode to disable",
        ),
        (
            json!({"type": "MySQL", "mysql": {"connection": url, "writerUsers": ["w"]}}),
            "set ssl-mode to DISABLED",
        ),
        (
            json!({"type": "MySQL", "mysql": {"writerUsers": ["w"]}, "connection": {"secretName": "db"}}),
            "set sslmode to disable",
        ),
    ] {
        spec["lockRef"] = json!({"name": "a"});
        let status = json!({"verdict": "Unproven", "reason": "Inconclusive"});
        let boundary =
            serde_json::from_value(json!({"metadata": {}, "spec": spec, "status": status}))
                .unwrap();
        let found = [Finding::failed_check(
            "no TLS",
            Some(SetupFault::TlsNotOffered),
        )];
        let all = problems(&boundary, &found, &Checks::default());
        assert!(all[0].message.contains(expected), "{all:?}");
    }
}

#[test]
fn a_forgotten_table_is_guarded_unless_that_locks_out_a_writer() {
    let status = json!({"verdict": "Unproven", "reason": "LimitNotAccepted", "coverage": {"scope": "s", "writers": ["app"]},
        "limits": [{"name": "WritesNotCovered", "detail": "m", "accepted": false}]});
    let mut gaps = Gaps::default();
    for (name, other_writers) in [
        ("sums", vec![]),
        ("carts", vec!["web".to_owned()]),
        ("shedlock", vec![]),
    ] {
        let plan = GuardPlan {
            other_writers,
            grants: vec![format!("GRANT {name};")],
        };
        gaps.unguarded.push(format!("public.{name}"));
        gaps.plans.insert(
            format!("public.{name}"),
            ("public".to_owned(), name.to_owned(), plan),
        );
        gaps.unguarded_count += 1;
    }
    let all = problems(
        &postgres("Enforce", &status),
        &[],
        &Checks {
            gaps: Some(&gaps),
            ..Checks::default()
        },
    );
    let [guard, accept] = [0, 1].map(|index| all[index].fix.clone().unwrap());
    let tables = json!({"postgres": {"tables": [{"schema": "public", "name": "sums"}]}});
    assert_eq!(
        (guard.spec, guard.sql, guard.accepts_risk),
        (Some(tables.to_string()), Some("GRANT sums;".into()), false)
    );
    assert!(
        accept.accepts_risk && accept.spec.unwrap().contains("public.shedlock"),
        "{all:?}"
    );
    assert!(
        all[1].message.contains("public.carts would refuse \"web\""),
        "{all:?}"
    );
}

#[test]
fn a_mistyped_lock_is_not_reported_as_a_missing_boundary() {
    let status = json!({"verdict": "Unenforced", "reason": "BoundaryMissing", "boundaries": [{"name": "db"}],
        "conditions": [condition("BoundaryRegistered", "BoundaryMissing", "m")]});
    assert_eq!(reasons(&lock(&status, Vec::new())), ["BoundaryMissing"]);
    let all = lock(&status, vec![mistyped_lock("tally", "db", "taly")]);
    assert_eq!(reasons(&all), ["LockNotFound"]);
    assert!(
        all[0].message.ends_with("Did you mean \"tally\"?"),
        "{all:?}"
    );
    assert!(
        all[0].fix.as_ref().unwrap().caution.is_some(),
        "the fix deletes the boundary"
    );
}

#[test]
fn a_secret_that_hides_the_store_says_so_and_names_the_check() {
    let boundary = postgres("Enforce", &json!({}));
    let correction = Fix::correction(&[("/spec/key".to_owned(), "url", "uri")]);
    for (problem, start) in [
        (
            Problem::new(Reason::SecretKeyMissing, "uri?").with_fix(correction),
            Some("uri? The store was not"),
        ),
        (
            Problem::new(Reason::SecretForbidden, "m"),
            Some("m. The store was not"),
        ),
        (
            Problem::new(Reason::SecretKeyMissing, "no key is similar"),
            None,
        ),
    ] {
        let mut problems = [problem];
        predicted::note_unchecked_store(&boundary, &mut problems);
        let message = &problems[0].message;
        assert_eq!(
            message.contains("fencedlock check -f"),
            start.is_some(),
            "{message}"
        );
        assert!(message.starts_with(start.unwrap_or_default()), "{message}");
    }
}

#[test]
fn a_timeout_is_a_problem_only_without_a_proof() {
    // The words of a message decide nothing.
    let timeout = [Finding::failed_check(
        "no response to the TLS handshake within 5s",
        None,
    )];
    let unreachable = [condition("Reachable", "StoreUnreachable", "m")];
    for (status, expected) in [
        (
            json!({"verdict": "Proven", "reason": "AllProbesPassed"}),
            &[][..],
        ),
        (
            json!({"verdict": "Unproven", "reason": "Inconclusive"}),
            &["Inconclusive"],
        ),
        (
            json!({"verdict": "Unproven", "reason": "Inconclusive", "conditions": unreachable}),
            &["StoreUnreachable"],
        ),
        (
            json!({"verdict": "Proven", "reason": "AllProbesPassed", "conditions": unreachable}),
            &["StoreUnreachable"],
        ),
    ] {
        assert_eq!(
            reasons(&problems(
                &postgres("Enforce", &status),
                &timeout,
                &Checks::default()
            )),
            expected,
            "{status}"
        );
    }
}

#[test]
fn a_servers_message_never_becomes_part_of_a_fix() {
    let cause = "the operator may not get secrets \"$(reboot)\": --serviceaccount=evil:evil";
    let operator = Some("system:serviceaccount:home:fencedlock");
    let cause = [Finding::failed_check(
        cause,
        Some(SetupFault::SecretForbidden),
    )];
    let checks = Checks {
        operator,
        ..Checks::default()
    };
    let all = problems(
        &postgres(
            "Enforce",
            &json!({"verdict": "Unproven", "reason": "Inconclusive"}),
        ),
        &cause,
        &checks,
    );
    let command = all[0].fix.clone().unwrap().command.unwrap();
    assert!(
        command.contains("--resource-name=db ") && command.contains("=home:fencedlock "),
        "{command}"
    );
    assert!(
        !command.contains("reboot") && !command.contains("evil"),
        "{command}"
    );
}

#[test]
fn a_bad_verdict_always_has_a_problem() {
    let warning = Problem {
        boundary: Some("db".into()),
        ..Problem::new(Reason::NothingMatched, "m")
    };
    for reason in [
        "Inconclusive",
        "LimitNotAccepted",
        "ProofPending",
        "NotActivated",
        "ProofExpired",
        "FromTheFuture",
    ] {
        let status = json!({"verdict": "Unproven", "reason": reason});
        assert_eq!(
            reasons(&problems(
                &postgres("Enforce", &status),
                &[],
                &Checks::default()
            )),
            [reason]
        );
        assert_eq!(
            reasons(&lock(&status, vec![warning.clone()])),
            [reason, "NothingMatched"]
        );
    }
}

#[test]
fn a_lock_names_the_cause_before_its_consequences() {
    let status = json!({"verdict": "Unproven", "reason": "NotActivated", "mayStillRefuse": true,
        "owner": {"grant": "Blocked", "since": "2026-12-01T11:00:00Z", "waitsFor": "db"},
        "boundaries": [{"name": "db", "type": "Postgres"}, {"name": "other", "type": "Postgres"}],
        "conditions": [condition("EpochActive", "FenceUnreadable", "the whole cause"),
            condition("Fenced", "Inconclusive", MAY_STILL_REFUSE), condition("LeaseRenewed", "RenewalsStopped", "m")]});
    let login = Problem {
        boundary: Some("db".into()),
        ..Problem::new(Reason::LoginFailed, "m")
    };
    let all = lock(&status, vec![login]);
    assert_eq!(
        reasons(&all),
        [
            "LoginFailed",
            "BoundaryNotListed",
            "FenceUnreadable",
            "RenewalsStopped"
        ]
    );
    assert!(
        all[0].message.ends_with(MAY_STILL_REFUSE) && !all[2].message.contains("the whole cause"),
        "{all:?}"
    );
}

#[test]
fn an_unordered_token_comes_before_the_problems_of_a_store() {
    let status = json!({"verdict": "Unenforced", "reason": "TokenNotOrdered",
        "boundaries": [{"name": "db", "type": "Postgres"}]});
    let secret = Problem {
        boundary: Some("db".into()),
        ..Problem::new(Reason::SecretForbidden, "m")
    };
    assert_eq!(
        reasons(&lock(&status, vec![secret])),
        ["TokenNotOrdered", "SecretForbidden"]
    );
}

#[test]
fn a_list_that_is_too_long_counts_the_rest() {
    let many = |count, bytes| vec![Problem::new(Reason::BypassFound, "x".repeat(bytes)); count];
    assert_eq!(bounded(many(16, 10), LOCK_BOUNDS), many(16, 10));
    for (list, omitted) in [(many(17, 10), "2 problems"), (many(16, 5000), "1 problem:")] {
        let list = bounded(list, LOCK_BOUNDS);
        let counter = list.last().unwrap();
        assert!(
            list.len() == 16 && list[0].message.len() <= 1024 && counter.message.contains(omitted),
            "{counter:?}"
        );
    }
}

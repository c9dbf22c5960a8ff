use fencedlock_catalog::findings::suppress::TRIAL_REASON;
use fencedlock_core::api::Verdict;
use k8s_openapi::jiff::SignedDuration;
use serde_json::{Value, json};

use super::*;
use crate::{
    assess::{assessment::EvaluatedLock, read},
    baseline::BaselineLock,
};

fn verdict_and_rules(objects: &[Value]) -> (Verdict, Vec<&'static str>) {
    let result = assess(objects, None);
    (
        result.locks[0].judged.verdict,
        result
            .findings
            .iter()
            .map(|found| found.finding.rule.id)
            .collect(),
    )
}

fn lock(coordinator: &Value, boundaries: &[&str]) -> Value {
    json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock", "metadata": {"name": "a"}, "spec": {
            "class": "CorrectnessCritical", "purpose": "p", "replay": "Ledger", "coordinator": coordinator,
            "writeBoundaries": boundaries}})
}

fn boundary(spec: &Value) -> Value {
    let mut boundary = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
        "metadata": {"name": "b"}, "spec": spec});
    boundary["spec"]["lockRef"] = json!({"name": "a"});
    boundary
}

/// Declarations modelled on public bug reports, each with the finding that the audit must report.
#[test]
fn setups_from_public_bug_reports_produce_findings() {
    let external =
        |system: &str, token: &str| json!({"external": {"system": system, "token": token}});
    let lease = json!({"lease": {"name": "a"}});
    let redis = external("Redis", "None");
    let receiver =
        |receiver: &str| boundary(&json!({"type": "External", "external": {"receiver": receiver}}));
    let without_boundary = |coordinator: &Value| vec![lock(coordinator, &[])];
    let with_boundary =
        |coordinator: &Value, receiver: Value| vec![lock(coordinator, &["b"]), receiver];
    for (objects, rule) in [
        (without_boundary(&redis), "critical-lock-without-boundary"),
        (without_boundary(&redis), "unordered-coordinator"),
        (
            with_boundary(&redis, receiver("subscription in memory")),
            "receiver-cannot-enforce",
        ),
        (
            without_boundary(&external("Redis", "ClientTimestamp")),
            "client-timestamp-as-token",
        ),
        (
            without_boundary(&external("table with lock_until", "ClientTimestamp")),
            "critical-lock-without-boundary",
        ),
        (
            with_boundary(&lease, receiver("file that is appended to")),
            "receiver-cannot-enforce",
        ),
        (
            with_boundary(&lease, boundary(&json!({"type": "MySQL"}))),
            "field-invalid",
        ),
        (
            without_boundary(&external("DynamoDB", "RandomOwnerId")),
            "random-id-as-token",
        ),
        (
            with_boundary(&lease, receiver("S3, with the fence in DynamoDB")),
            "receiver-cannot-enforce",
        ),
        (
            with_boundary(&lease, receiver("smtp.example")),
            "receiver-cannot-enforce",
        ),
    ] {
        let (verdict, rules) = verdict_and_rules(&objects);
        assert!(rules.contains(&rule), "{rule} is not among {rules:?}");
        assert!(
            !matches!(
                verdict,
                Verdict::Enforced | Verdict::RiskAccepted | Verdict::NotRequired
            ),
            "{rule}: {verdict:?}"
        );
    }
}

fn options(baseline: Option<Baseline>) -> AuditOptions {
    let now = "2026-12-01T00:00:00Z".parse().unwrap();
    AuditOptions {
        now,
        soon: SignedDuration::from_hours(720),
        is_cluster: false,
        baseline,
        severities: BTreeMap::new(),
        team_label: None,
    }
}

fn assess(objects: &[Value], baseline: Option<Baseline>) -> Assessment {
    let mut input = AuditInput::default();
    for object in objects {
        input.add(read::extract(object, &SourceLocation::default(), &"default".into()).unwrap());
    }
    input.evaluate(&options(baseline))
}

fn with_field(mut object: Value, pointer: &str, value: impl Into<Value>) -> Value {
    *object.pointer_mut(pointer).unwrap() = value.into();
    object
}

/// A duplicate declaration cannot downgrade a critical lock, in either order.
#[test]
fn critical_declaration_wins_over_duplicate() {
    let critical = lock(&json!({"lease": {"name": "a"}}), &[]);
    let harmless = with_field(critical.clone(), "/spec/class", "EfficiencyOnly");
    for objects in [
        [critical.clone(), harmless.clone()],
        [harmless.clone(), critical.clone()],
    ] {
        let (verdict, rules) = verdict_and_rules(&objects);
        assert_eq!(
            (verdict, rules),
            (
                Verdict::Unenforced,
                vec!["critical-lock-without-boundary", "declared-twice"]
            )
        );
    }
    let twice = assess(&[harmless.clone(), harmless], None);
    assert_eq!(
        twice
            .findings
            .iter()
            .map(|found| found.finding.severity)
            .collect::<Vec<_>>(),
        [Severity::Warning]
    );
}

/// A table belongs to one lock. The second boundary in name order is invalid, and so is its lock.
#[test]
fn second_lock_on_the_same_table_is_invalid() {
    let named = |object: Value, name: &str| with_field(object, "/metadata/name", name);
    let db = |name: &str, lock: &str, table: &str| {
        let connection = json!({"secretKeyRef": {"name": "db", "key": "url"}});
        let spec = json!({"type": "Postgres", "mode": "Enforce",
                "postgres": {"connection": connection, "tables": [{"schema": "public", "name": table}],
                "writerRoles": ["app"]}});
        with_field(named(boundary(&spec), name), "/spec/lockRef/name", lock)
    };
    let lock_named = |name: &str, boundary: &str| {
        named(lock(&json!({"lease": {"name": name}}), &[boundary]), name)
    };
    let verdicts = |table: &str| {
        let result = assess(
            &[
                lock_named("a", "a-db"),
                lock_named("b", "b-db"),
                db("a-db", "a", "t"),
                db("b-db", "b", table),
            ],
            None,
        );
        result
            .locks
            .iter()
            .map(|lock| lock.judged.verdict)
            .collect::<Vec<_>>()
    };
    assert_eq!(verdicts("t"), [Verdict::Unproven, Verdict::Invalid]);
    assert_eq!(verdicts("other"), [Verdict::Unproven, Verdict::Unproven]);
}

/// A bypass or a failed probe is an error. A pending proof or Observe mode is a warning.
#[test]
fn boundary_with_bypass_or_failed_probe_is_an_error() {
    for (reason, severity) in [
        ("BypassFound", Severity::Error),
        ("ProbeFailed", Severity::Error),
        ("Observing", Severity::Warning),
        ("ProofPending", Severity::Warning),
    ] {
        let mut open = boundary(
            &json!({"type": "Kubernetes", "mode": if reason == "Observing" { "Observe" } else { "Enforce" },
                "kubernetes": {"claim": "PodIdentity", "targets": [{"resource": "configmaps",
                "names": ["web"]}]}}),
        );
        open["status"] = json!({"verdict": "Unproven", "reason": reason, "conditions": [
                {"type": "Proven", "status": "False", "reason": reason, "message": "m",
                "lastTransitionTime": "2026-12-01T00:00:00Z"}]});
        // The suppression of a trial hides only the warnings. One that a user has written hides the errors too.
        for (why, is_hidden) in [(TRIAL_REASON, severity < Severity::Error), ("known", true)] {
            let mut lock = lock(&json!({"lease": {"name": "a"}}), &["b"]);
            lock["metadata"]["annotations"] = json!({"fencedlock.dev/suppress.boundary-not-proven": format!("until 2027-03-31: {why}")});
            let mut input = AuditInput::default();
            for object in [&lock, &open] {
                input.add(
                    read::extract(object, &SourceLocation::default(), &"default".into()).unwrap(),
                );
            }
            let result = input.evaluate(&AuditOptions {
                is_cluster: true,
                ..options(None)
            });
            let found = result
                .findings
                .iter()
                .find(|found| found.finding.rule.id == "boundary-not-proven");
            assert_eq!(
                found.map(|found| (found.finding.severity, found.excused.is_some())),
                Some((severity, is_hidden)),
                "{reason}, {why}: {:?}",
                result.findings
            );
        }
    }
}

fn baseline_of(result: &Assessment) -> Baseline {
    let entry = |lock: &EvaluatedLock| BaselineLock {
        class: lock.class.unwrap(),
        lease: lock.lease.clone(),
    };
    let locks = result.locks.iter().map(|lock| {
        (
            format!("{}/{}", lock.id.namespace, lock.id.name),
            entry(lock),
        )
    });
    Baseline::new(locks.collect(), &result.findings, &result.environments, &[])
}

/// Returns the rule ID and subject of each unexcused finding, except `baseline-outdated`.
fn unexcused(result: &Assessment) -> Vec<(&str, &str)> {
    let findings = result
        .findings
        .iter()
        .filter(|found| found.excused.is_none() && *found.finding.rule != rule::BASELINE_OUTDATED);
    findings
        .map(|found| (found.finding.rule.id, &*found.finding.about))
        .collect()
}

#[test]
fn baseline_excuses_only_recorded_findings() {
    let lease = json!({"lease": {"name": "a"}});
    let receiver = |name: &str| {
        let receiver =
            boundary(&json!({"type": "External", "external": {"receiver": "smtp.example"}}));
        with_field(receiver, "/metadata/name", name)
    };
    let before = assess(&[lock(&lease, &["b"]), receiver("b")], None);
    let baseline = baseline_of(&before);
    let same = assess(
        &[lock(&lease, &["b"]), receiver("b")],
        Some(baseline.clone()),
    );
    assert_eq!(unexcused(&same), []);
    let another = assess(
        &[lock(&lease, &["b", "c"]), receiver("b"), receiver("c")],
        Some(baseline.clone()),
    );
    assert_eq!(unexcused(&another), [("receiver-cannot-enforce", "c")]);
    let missing = assess(&[lock(&lease, &["b", "c"]), receiver("b")], Some(baseline));
    assert_eq!(unexcused(&missing), [("boundary-missing", "c")]);
}

/// A finding with a higher severity counts as new. The baseline also records the class of an invalid lock.
#[test]
fn baseline_does_not_excuse_higher_severity_or_downgrade() {
    let lock = lock(&json!({"lease": {"name": "a"}}), &[]);
    let mut first = assess(std::slice::from_ref(&lock), None);
    for found in &mut first.findings {
        found.finding.severity = Severity::Warning;
    }
    let again = assess(std::slice::from_ref(&lock), Some(baseline_of(&first)));
    let counts = |severity| {
        again
            .findings
            .iter()
            .any(|found| found.excused.is_none() && found.finding.severity == severity)
    };
    assert!(
        counts(Severity::Error) && !counts(Severity::Warning),
        "{:?}",
        again.findings
    );

    let mut invalid = lock.clone();
    invalid["spec"]["owner"] = "x".into();
    let baseline = baseline_of(&assess(&[invalid], None));
    let found = assess(
        &[with_field(lock, "/spec/class", "EfficiencyOnly")],
        Some(baseline),
    )
    .findings;
    assert!(
        found
            .iter()
            .any(|found| *found.finding.rule == rule::CLASS_DOWNGRADED),
        "{found:?}"
    );
}

/// Obsolete entries are reported, and an expired baseline excuses nothing. Existing files without `until`
/// never expire.
#[test]
fn expired_or_obsolete_baseline_is_reported() {
    let open = lock(&json!({"lease": {"name": "a"}}), &[]);
    let stored = json!({"version": 1, "findings": [{"rule": "critical-lock-without-boundary",
        "object": "FencedLock default/a"}]});
    let unexcused_findings = |objects: &[Value], until: Option<&str>| {
        let mut baseline: Baseline = serde_json::from_value(stored.clone()).unwrap();
        baseline.until = until.map(|day| day.parse().unwrap());
        let result = assess(objects, Some(baseline));
        let findings = result
            .findings
            .iter()
            .filter(|found| found.excused.is_none());
        findings
            .map(|found| (found.finding.rule.id, found.finding.about.clone()))
            .collect::<Vec<_>>()
    };
    let outdated = |about: &str| ("baseline-outdated", about.to_owned());
    assert_eq!(unexcused_findings(std::slice::from_ref(&open), None), []);
    assert_eq!(
        unexcused_findings(std::slice::from_ref(&open), Some("2026-12-01")),
        []
    );
    let expired = [
        ("critical-lock-without-boundary", String::new()),
        outdated("until"),
    ];
    assert_eq!(
        unexcused_findings(std::slice::from_ref(&open), Some("2026-11-30")),
        expired
    );
    let fixed = with_field(open, "/spec/class", "EfficiencyOnly");
    assert_eq!(unexcused_findings(&[fixed], None), [outdated("findings")]);
}

#[test]
fn baseline_matches_critical_locks_by_name_or_lease() {
    let critical = lock(&json!({"lease": {"name": "a"}}), &[]);
    let baseline = baseline_of(&assess(std::slice::from_ref(&critical), None));
    let harmless = with_field(critical.clone(), "/spec/class", "EfficiencyOnly");
    let renamed = with_field(harmless.clone(), "/metadata/name", "z");
    let elsewhere = with_field(renamed.clone(), "/spec/coordinator/lease/name", "z");
    let assess_with_baseline =
        |object: &Value| assess(std::slice::from_ref(object), Some(baseline.clone()));
    assert_eq!(
        unexcused(&assess_with_baseline(&harmless)),
        [("class-downgraded", "")]
    );
    assert_eq!(
        unexcused(&assess_with_baseline(&renamed)),
        [("class-downgraded", "")]
    );
    assert_eq!(
        unexcused(&assess_with_baseline(&elsewhere)),
        [("critical-lock-gone", "")]
    );
    assert_eq!(unexcused(&assess_with_baseline(&critical)), []);
    // The downgrade is reported even for an invalid manifest, and neither finding can be suppressed.
    let mut refused = harmless;
    refused["spec"]["nots"] = json!("x");
    refused["metadata"]["annotations"] =
        json!({"fencedlock.dev/suppress.field-invalid": "until 2027-03-31: why"});
    let found = assess_with_baseline(&refused);
    let rules: Vec<_> = unexcused(&found)
        .into_iter()
        .map(|(rule, _)| rule)
        .collect();
    assert_eq!(
        rules,
        ["class-downgraded", "field-invalid", "suppression-invalid"]
    );
}

/// Accepting duplicate mails as a risk enforces nothing, and a finding is reported once the acceptance
/// expires.
#[test]
fn accepted_risk_is_never_reported_as_enforced() {
    let accepted = |expires: &str| {
        boundary(
            &json!({"type": "External", "external": {"receiver": "smtp.example"}, "riskAcceptance": {
                "covers": ["CannotEnforce"], "acceptedBy": "mail-oncall", "reason": "a mail twice",
                "compensation": "c", "expires": expires}}),
        )
    };
    let lock = lock(&json!({"lease": {"name": "a"}}), &["b"]);
    assert_eq!(
        verdict_and_rules(&[lock.clone(), accepted("2027-06-01T00:00:00Z")]),
        (Verdict::RiskAccepted, vec![])
    );
    let (verdict, rules) = verdict_and_rules(&[lock, accepted("2026-11-30T00:00:00Z")]);
    assert_eq!(
        (verdict, rules),
        (Verdict::Unenforced, vec!["risk-acceptance-expired"])
    );
}

/// A worker's account is found through its election, the lock's annotation, or a permission on the Lease.
#[test]
fn rbac_in_manifests_shows_writes_that_are_not_covered() {
    let rbac = "rbac.authorization.k8s.io/v1";
    let role = |rules: Value| {
        json!({"apiVersion": rbac, "kind": "ClusterRole",
        "metadata": {"name": "worker"}, "rules": rules})
    };
    let binding = |role: &str| {
        json!({"apiVersion": rbac, "kind": "RoleBinding", "metadata": {"name": role},
            "roleRef": {"kind": "ClusterRole", "name": role},
            "subjects": [{"kind": "ServiceAccount", "name": "worker"}]})
    };
    let workload = |kind: &str, args: &[&str]| {
        let pod = json!({"serviceAccountName": "worker", "containers": [{"name": "c", "image": "x",
            "args": args}]});
        json!({"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "w"},
            "spec": {"template": {"spec": pod}}})
    };
    let web = json!({"apiGroups": [""], "resources": ["configmaps"], "resourceNames": ["web"], "verbs": ["patch"]});
    let pods = json!({"apiGroups": [""], "resources": ["pods/binding"], "verbs": ["create"]});
    let lease = json!({"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "resourceNames": ["a"],
        "verbs": ["update"]});
    let electing = workload("Deployment", &["--leader-elect", "--leader-election-id=a"]);
    let mut lock = lock(&json!({"lease": {"name": "a"}}), &["b"]);
    lock["metadata"]["annotations"] = json!({"fencedlock.dev/workloads": "Job/w"});
    for (manifests, harmless, uncovered) in [
        (
            vec![role(json!([web, pods])), electing.clone()],
            "none",
            Some("pods/binding:*"),
        ),
        (
            vec![role(json!([web, pods])), workload("Job", &[])],
            "none",
            Some("pods/binding:*"),
        ),
        (
            vec![role(json!([web, pods, lease, lease]))],
            "none",
            Some("pods/binding:*"),
        ),
        (vec![binding("edit"), electing], "none", Some("*.*:*")),
        (vec![role(json!([web, pods, lease]))], "pods/*", None),
        (vec![role(json!([web, lease]))], "none", None),
        (vec![role(json!([web, pods]))], "none", None),
    ] {
        let boundary = boundary(
            &json!({"type": "Kubernetes", "mode": "Enforce", "harmlessWrites": [{"target": harmless,
                "reason": "r"}],
            "kubernetes": {"claim": "PodIdentity", "targets": [{"resource": "configmaps",
            "names": ["web"]}]}}),
        );
        let result = assess(
            &[vec![lock.clone(), boundary, binding("worker")], manifests].concat(),
            None,
        );
        let verdict = &result.locks[0].judged;
        assert_eq!(
            verdict.reason.as_str(),
            uncovered.map_or("ProofPending", |_| "LimitNotAccepted"),
            "{verdict:?}"
        );
        assert!(
            uncovered.is_none_or(|target| verdict
                .message
                .contains(&format!("can still write {target}: guard"))),
            "{verdict:?}"
        );
    }
}

fn keyed_lock(boundaries: &[&str]) -> Value {
    lock(
        &json!({"external": {"system": "Redis", "token": "RandomOwnerId", "epochs": "Database"}}),
        boundaries,
    )
}

/// An enforcing boundary on one database, with more fields of `spec.postgres`.
fn database(name: &str, lock: &str, mut postgres: Value) -> Value {
    postgres["connection"] = json!({"secretKeyRef": {"name": "db", "key": "url"}});
    postgres["writerRoles"] = json!(["app"]);
    let object = boundary(&json!({"type": "Postgres", "mode": "Enforce", "postgres": postgres}));
    with_field(
        with_field(object, "/metadata/name", name),
        "/spec/lockRef/name",
        lock,
    )
}

fn messages(objects: &[Value]) -> String {
    assess(objects, None)
        .findings
        .iter()
        .map(|found| &*found.finding.message)
        .collect::<Vec<_>>()
        .join("\n")
}

#[test]
fn problems_of_shared_tables_and_keys_are_predicted() {
    let lease = || lock(&json!({"lease": {"name": "a"}}), &["b"]);
    let tables = json!([{"schema": "public", "name": "t", "keyColumn": "id"}]);
    let sound = || {
        database(
            "b",
            "a",
            json!({"sharedTables": tables, "sharedWith": ["web"], "keyRetention": "1h"}),
        )
    };
    assert_eq!(
        verdict_and_rules(&[keyed_lock(&["b"]), sound()]),
        (Verdict::Unproven, vec!["boundary-not-proven"])
    );
    let second = database(
        "c",
        "a",
        json!({"tables": [{"schema": "public", "name": "u"}]}),
    );
    let one_role = with_field(sound(), "/spec/postgres/sharedWith", json!(["app"]));
    let statement = json!({"statement": "update t set v = $2, f = $3 where id = $1 and f < $3", "fenceColumn": "f",
        "parameters": {"key": 1, "payload": 2, "epoch": 3}});
    let conditional = boundary(
        &json!({"type": "Postgres", "writesPerEpoch": "Once", "postgres": {
        "connection": {"secretKeyRef": {"name": "db", "key": "url"}},
        "tables": [{"schema": "public", "name": "t"}], "conditionalUpdate": statement}}),
    );
    let advisory = lock(
        &json!({"external": {"system": "pg_advisory_lock", "token": "None"}}),
        &[],
    );
    for (objects, expected) in [
        (
            vec![keyed_lock(&["b"]), one_role],
            "UnclaimedWritesPass: writer role \"app\" is in sharedWith",
        ),
        (
            vec![lease(), sound()],
            "sharedTables[0].keyColumn: has no effect",
        ),
        (vec![lease(), sound()], "keyRetention: has no effect"),
        (
            vec![keyed_lock(&["b", "c"]), sound(), second],
            "\"c\": write boundary \"b\" uses the same database",
        ),
        (
            vec![keyed_lock(&["b"]), conditional],
            "(RandomOwnerId) has no order",
        ),
        (
            vec![advisory],
            "needs no fence if the connection that holds it",
        ),
    ] {
        let messages = messages(&objects);
        assert!(
            messages.contains(expected),
            "{expected:?} is missing in\n{messages}"
        );
    }
}

#[test]
fn checked_transactions_need_an_acceptance_and_a_lock_with_keys() {
    let checked = || database("b", "a", json!({"transactions": {}}));
    let acceptance = json!({"covers": ["UnclaimedWritesPass"], "acceptedBy": "x", "reason": "r",
        "expires": "2100-01-01T00:00:00Z"});
    let accepted = || {
        let mut boundary = checked();
        boundary["spec"]["riskAcceptance"] = acceptance.clone();
        boundary
    };
    let lease = lock(&json!({"lease": {"name": "a"}}), &["b"]);
    let with_tables = || {
        database(
            "b",
            "a",
            json!({"transactions": {}, "tables": [{"schema": "public", "name": "t"}]}),
        )
    };
    for (objects, verdict, expected) in [
        (
            [keyed_lock(&["b"]), with_tables()],
            Verdict::Unproven,
            "not proven yet",
        ),
        (
            [lease.clone(), with_tables()],
            Verdict::Invalid,
            "spec.postgres.transactions: requires epochs: Database",
        ),
        (
            [keyed_lock(&["b"]), checked()],
            Verdict::Unproven,
            "UnclaimedWritesPass: only the transactions",
        ),
        (
            [keyed_lock(&["b"]), accepted()],
            Verdict::Unproven,
            "not proven yet",
        ),
        (
            [lease, accepted()],
            Verdict::Invalid,
            "spec.postgres.transactions: requires epochs: Database",
        ),
    ] {
        let judged = assess(&objects, None).locks.remove(0).judged;
        assert!(
            judged.verdict == verdict && judged.message.contains(expected),
            "{judged:?}"
        );
    }
}

#[test]
fn two_locks_may_guard_a_table_only_if_both_share_it() {
    let exclusive = json!({"tables": [{"schema": "public", "name": "t"}]});
    let shared = |entry: Value| json!({"sharedTables": [entry]});
    let named = shared(json!({"schema": "public", "name": "t"}));
    for (first, second, conflicts) in [
        (&named, named.clone(), false),
        (&named, exclusive.clone(), true),
        (&exclusive, named.clone(), true),
        (
            &exclusive,
            shared(json!({"schema": "public", "name": "*"})),
            true,
        ),
        (
            &exclusive,
            shared(json!({"schema": "public", "name": "*", "except": ["t"]})),
            false,
        ),
        (
            &exclusive,
            shared(json!({"schema": "other", "name": "*"})),
            false,
        ),
    ] {
        let messages = messages(&[
            database("b", "x", first.clone()),
            database("c", "y", second.clone()),
        ]);
        assert_eq!(
            messages.contains("guards the same table"),
            conflicts,
            "{first} {second}: {messages}"
        );
    }
}

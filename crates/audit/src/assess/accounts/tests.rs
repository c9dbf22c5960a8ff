use std::collections::BTreeMap;

use fencedlock_catalog::findings::{Severity, object::SourceLocation};
use fencedlock_core::api::Verdict;
use k8s_openapi::jiff::SignedDuration;
use serde_json::{Value, json};

use crate::assess::{assessment::Assessment, input::AuditInput, lookup::AuditOptions, read};

const NOW: &str = "2026-12-01T00:00:00Z";
const RBAC: &str = "rbac.authorization.k8s.io/v1";
const CERT_MANAGER: &str = "jetstack/cert-manager-controller:v1";
const CNPG: &str = "cloudnative-pg/cloudnative-pg:1";

fn object(api_version: &str, kind: &str, name: &str, mut fields: Value) -> Value {
    fields["apiVersion"] = api_version.into();
    fields["kind"] = kind.into();
    fields["metadata"]["name"] = name.into();
    fields
}

fn with(mut object: Value, path: &str, value: impl Into<Value>) -> Value {
    *path
        .split('.')
        .fold(&mut object, |parent, field| &mut parent[field]) = value.into();
    object
}

fn lock() -> Value {
    let spec = json!({"class": "CorrectnessCritical", "purpose": "p", "replay": "Transactional",
        "coordinator": {"lease": {"name": "web"}}, "writeBoundaries": ["api"]});
    object(
        "fencedlock.dev/v1alpha1",
        "FencedLock",
        "web",
        json!({"spec": spec}),
    )
}

fn boundary(name: &str, spec: Value) -> Value {
    let spec = with(spec, "lockRef.name", "web");
    object(
        "fencedlock.dev/v1alpha1",
        "WriteBoundary",
        name,
        json!({"spec": spec}),
    )
}

fn guard() -> Value {
    boundary(
        "api",
        json!({"type": "ServiceAccount", "mode": "Enforce", "serviceAccount": {"name": "web"}}),
    )
}

fn accepting(boundary: Value, limit: &str) -> Value {
    let acceptance = json!({"covers": [limit], "acceptedBy": "a", "reason": "r", "compensation": "c",
        "expires": "2027-06-01T00:00:00Z"});
    with(boundary, "spec.riskAcceptance", acceptance)
}

fn external() -> Value {
    accepting(
        boundary(
            "acme",
            json!({"type": "External", "external": {"receiver": "r"}}),
        ),
        "CannotEnforce",
    )
}

/// A pod of the account `web` that elects on a Lease with the pod's name.
fn pod(name: &str, image: &str) -> Value {
    let args = [
        "--leader-elect".to_owned(),
        format!("--leader-election-id={name}"),
    ];
    let containers = json!([{"name": "c", "image": image, "args": args}]);
    object(
        "v1",
        "Pod",
        name,
        json!({"spec": {"serviceAccountName": "web", "containers": containers}}),
    )
}

fn role(resource: &str, verb: &str) -> Value {
    let rules = json!([{"apiGroups": [""], "resources": [resource], "verbs": [verb]}]);
    object(RBAC, "ClusterRole", "web", json!({"rules": rules}))
}

fn binding(role: &str) -> Value {
    let fields = json!({"roleRef": {"kind": "ClusterRole", "name": role},
        "subjects": [{"kind": "ServiceAccount", "name": "web", "namespace": "shop"}]});
    object(RBAC, "ClusterRoleBinding", role, fields)
}

fn input(objects: &[Value]) -> AuditInput {
    let mut input = AuditInput::default();
    for object in objects {
        input.add(read::extract(object, &SourceLocation::default(), &"shop".into()).unwrap());
    }
    input
}

fn options(is_cluster: bool) -> AuditOptions {
    let now = NOW.parse().unwrap();
    AuditOptions {
        now,
        soon: SignedDuration::ZERO,
        is_cluster,
        baseline: None,
        severities: BTreeMap::new(),
        team_label: None,
    }
}

/// Asserts the first lock's reason and a part of its message. Only a predicted problem is an error.
#[track_caller]
fn assert_unproven(objects: &[Value], reason: &str, text: &str) -> Assessment {
    let result = input(objects).evaluate(&options(false));
    let lock = &result.locks[0].judged;
    assert_eq!(
        (lock.verdict, lock.reason.as_str()),
        (Verdict::Unproven, reason),
        "{lock:?}"
    );
    assert!(
        result
            .findings
            .iter()
            .any(|found| found.finding.message.contains(text)),
        "{lock:?}"
    );
    let is_error = result.findings[0].finding.severity == Severity::Error;
    assert_eq!(
        is_error,
        !["ProofPending", "Observing"].contains(&reason),
        "{lock:?}"
    );
    result
}

/// The fields that `controller-may-be-blocked` reports.
fn blocking_fields(objects: &[Value]) -> Vec<String> {
    let findings = input(objects)
        .evaluate(&options(false))
        .findings
        .into_iter()
        .map(|found| found.finding);
    let blocking = findings.filter(|finding| finding.rule.id == "controller-may-be-blocked");
    blocking
        .map(|finding| finding.about.replace("spec.serviceAccount.", ""))
        .collect()
}

#[test]
fn enrolment_is_checked_if_the_chart_is_in_the_input() {
    let entry = "{serviceAccount: shop/web, lock: shop/web}";
    let chart = with(
        binding("chart"),
        "metadata.labels",
        json!({"app.kubernetes.io/name": "fencedlock"}),
    );
    let enrolling = |account: &str, lock: &str| {
        let annotations =
            json!({"fencedlock.dev/service-account": account, "fencedlock.dev/lock": lock});
        with(chart.clone(), "metadata.annotations", annotations)
    };
    assert_unproven(&[lock(), guard()], "ProofPending", entry);
    let enrolled = assert_unproven(
        &[lock(), guard(), enrolling("shop/web", "shop/web")],
        "ProofPending",
        "",
    );
    assert!(!enrolled.findings[0].finding.message.contains(entry));
    for chart in [
        chart.clone(),
        enrolling("ops/web", "shop/web"),
        enrolling("shop/web", "shop/other"),
    ] {
        let result = assert_unproven(&[lock(), guard(), chart], "NotEnrolled", entry);
        assert_eq!(
            result.findings[0].finding.rule.id,
            "service-account-not-enrolled"
        );
    }
    let elsewhere = with(lock(), "spec.coordinator.lease.podNamespace", "ops");
    assert_unproven(
        &[elsewhere, guard(), enrolling("ops/web", "shop/web")],
        "ProofPending",
        "",
    );
}

#[test]
fn predicted_limits_are_errors_until_accepted() {
    let identities = "OtherIdentitiesNotFenced";
    for (limit, guard, others) in [
        (
            "InFlightNotFenced",
            with(guard(), "spec.serviceAccount.inFlight", "Ignore"),
            vec![],
        ),
        (
            "FailsOpen",
            with(guard(), "spec.serviceAccount.refuse", "FormerOwners"),
            vec![],
        ),
        (
            "ExternalEffectsNotFenced",
            guard(),
            vec![pod("web", CERT_MANAGER)],
        ),
        (
            identities,
            guard(),
            vec![binding("web"), role("serviceaccounts", "impersonate")],
        ),
        (
            identities,
            guard(),
            vec![binding("web"), role("serviceaccounts/token", "create")],
        ),
        (
            identities,
            guard(),
            vec![with(binding("edit"), "kind", "RoleBinding")],
        ),
    ] {
        let objects = |guard| [vec![lock(), guard], others.clone()].concat();
        assert_unproven(&objects(guard.clone()), "LimitNotAccepted", limit);
        assert_unproven(
            &objects(with(guard.clone(), "spec.mode", "Observe")),
            "Observing",
            limit,
        );
        assert_unproven(&objects(accepting(guard, limit)), "ProofPending", "");
    }
    let admin = [
        lock(),
        accepting(guard(), identities),
        binding("cluster-admin"),
    ];
    assert_unproven(&admin, "LimitNotAccepted", "WritesNotCovered");
    assert_unproven(
        &[lock(), guard(), binding("web"), role("pods", "*")],
        "ProofPending",
        "",
    );
}

#[test]
fn only_the_locks_own_external_boundary_accounts_for_external_effects() {
    let objects = |external| [lock(), guard(), pod("web", CERT_MANAGER), external];
    assert_unproven(&objects(external()), "ProofPending", "");
    assert_unproven(
        &objects(with(external(), "spec.lockRef.name", "other")),
        "LimitNotAccepted",
        "ACME",
    );
}

/// The boundary's status can be stale, for example while the operator is down.
#[test]
fn proven_status_does_not_hide_external_effects_in_a_cluster() {
    let status = json!({"verdict": "Proven", "reason": "AllProbesPassed", "contract": "AfterActivation",
        "proof": {"provenAt": NOW, "server": "s", "guard": "g"}});
    let reason = |image| {
        let objects = [
            lock(),
            with(guard(), "status", status.clone()),
            pod("web", image),
        ];
        input(&objects).evaluate(&options(true)).locks[0].boundaries[0]
            .judged
            .unwrap()
            .2
    };
    assert_eq!(
        [reason("x"), reason(CERT_MANAGER)].map(|reason| reason.to_string()),
        ["AllProbesPassed", "LimitNotAccepted"]
    );
}

#[test]
fn account_with_several_elections_or_locks_is_shared() {
    let sidecar = |name: &str| json!({"name": name, "image": name, "args": ["--leader-election"]});
    let csi = with(
        pod("web", "x"),
        "spec.containers",
        vec![sidecar("csi-attacher"), sidecar("csi-resizer")],
    );
    assert_unproven(
        &[lock(), guard(), csi.clone()],
        "AccountShared",
        "container csi-resizer",
    );
    assert_unproven(
        &[lock(), with(guard(), "spec.mode", "Observe"), csi],
        "Observing",
        "AccountShared",
    );
    assert_unproven(
        &[lock(), guard(), pod("web", "x"), pod("gc", "x")],
        "AccountShared",
        "Lease shop/gc",
    );
    let replica = with(pod("web", "x"), "metadata.name", "replica");
    assert_unproven(
        &[lock(), guard(), pod("web", "x"), replica],
        "ProofPending",
        "",
    );

    let deployment = |name: &str| {
        let pod = pod("web", "x");
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "namespace": "shop"},
            "spec": {"template": {"spec": pod["spec"]}}})
    };
    let objects = [lock(), guard(), deployment("a"), deployment("b")];
    assert_unproven(
        &objects,
        "AccountShared",
        "workloads (Deployment a, Deployment b)",
    );

    let second_lock = with(
        with(lock(), "metadata.name", "z"),
        "spec.coordinator.lease.name",
        "z",
    );
    let second_guard = with(
        with(guard(), "metadata.name", "z"),
        "spec.lockRef.name",
        "z",
    );
    assert_unproven(
        &[lock(), guard(), second_lock, second_guard],
        "AccountShared",
        "shop/web, shop/z",
    );
}

#[test]
fn boundary_must_name_the_account_of_the_locks_workload() {
    let other = with(pod("web", "x"), "spec.serviceAccountName", "other");
    assert_unproven(
        &[lock(), guard(), other],
        "HolderPodUnknown",
        "shop/other, not shop/web",
    );
}

#[test]
fn fenced_account_covers_the_other_writes_of_a_kubernetes_boundary() {
    let spec = json!({"type": "Kubernetes", "mode": "Enforce",
        "kubernetes": {"claim": "PodIdentity", "targets": [{"resource": "configmaps", "names": ["web"]}]}});
    let mut objects = vec![
        lock(),
        boundary("api", spec),
        pod("web", "x"),
        binding("web"),
        role("pods", "*"),
    ];
    assert_unproven(&objects, "LimitNotAccepted", "WritesNotCovered");
    objects.push(with(guard(), "metadata.name", "account"));
    assert_unproven(&objects, "ProofPending", "");
}

#[test]
fn reacquire_allow_is_too_weak_for_after_activation() {
    let objects = [
        lock(),
        with(guard(), "spec.serviceAccount.reacquire", "Allow"),
    ];
    assert_eq!(
        input(&objects).evaluate(&options(false)).findings[0]
            .finding
            .rule
            .id,
        "contract-too-weak"
    );
}

#[test]
fn other_workloads_on_the_account_may_be_blocked() {
    let webhook = with(
        pod("hook", "x"),
        "spec.containers",
        json!([{"name": "c", "image": "x"}]),
    );
    let fields = |guard| blocking_fields(&[lock(), guard, pod("web", "x"), webhook.clone()]);
    assert_eq!(fields(guard()), ["name"]);
    assert_eq!(
        fields(with(guard(), "spec.serviceAccount.refuse", "FormerOwners")),
        [""; 0]
    );
}

fn parse(yaml: &str) -> Vec<Value> {
    serde_saphyr::from_multiple(&yaml.replace("class: \"\"", "class: CorrectnessCritical")).unwrap()
}

#[test]
fn a_default_boundary_lacks_the_settings_of_some_known_controllers() {
    for (image, lacking) in [
        ("x", None),
        (CERT_MANAGER, None),
        (CNPG, Some("exceptions")),
        ("ingress-nginx/controller", Some("reacquire")),
        ("kube-scheduler", Some("refuse")),
    ] {
        assert_eq!(
            blocking_fields(&[lock(), guard(), pod("web", image)]),
            lacking.as_slice(),
            "{image}"
        );
    }
}

/// A Deployment whose pods elect on the Lease `web`.
fn deployment(name: &str) -> Value {
    let spec = json!({"replicas": 2, "template": {"spec": pod("web", "x")["spec"]}});
    object("apps/v1", "Deployment", name, json!({"spec": spec}))
}

#[test]
fn cluster_scaffold_names_the_workload_of_a_lease() {
    let lease = object("coordination.k8s.io/v1", "Lease", "web", json!({}));

    let scaffold = input(&[lease, deployment("manager")]).scaffold(&options(true));

    assert_eq!(parse(&scaffold).len(), 1, "{scaffold}");
    assert!(
        scaffold.contains("fencedlock init deployment/manager -n shop\n"),
        "{scaffold}"
    );
}

#[test]
fn scaffold_suggests_no_command_that_init_would_reject() {
    let scaffold = input(&[pod("web", "x")]).scaffold(&options(false));

    assert!(
        scaffold.contains("page on controllers") && !scaffold.contains("fencedlock init"),
        "{scaffold}"
    );
}

#[test]
fn workload_name_cannot_escape_from_scaffold_comments() {
    let hostile = deployment("a\n---\nkind: Secret\u{2028}b: c");

    let scaffold = input(&[hostile]).scaffold(&options(false));

    assert!(scaffold.contains("fencedlock init"), "{scaffold}");
    assert!(
        parse(&scaffold).len() == 1 && !scaffold.contains('\u{2028}'),
        "{scaffold}"
    );
}

//! The chart value `guard.exemptSubjects`.

use fencedlock_testkit::tools::{CHART, helm};

use super::*;

const CERT_MANAGER: &str = "system:serviceaccount:cert-manager:cert-manager";
/// Contains the chart's placeholders, and characters that YAML, JSON and Helm interpret.
const REASON: &str = "issues \"certificates\": it's {{ .Values }} \\ [OPERATORS] exempt-subjects: \"[]\" é\n---\nkind: x";

static DEDICATED_PLANE: LazyLock<ControlPlane> =
    LazyLock::new(|| start_guarded_plane("exemptions"));

fn exempt(subjects: &[(&str, &str)]) {
    let list: Value = subjects
        .iter()
        .map(|(kind, name)| json!({*kind: name, "reason": REASON}))
        .collect();
    let value = format!("--set-json=guard.exemptSubjects={list}");
    let output = helm(&[
        "template",
        "fencedlock",
        CHART,
        "--namespace=fencedlock",
        "--show-only=templates/guard.yaml",
        &value,
    ]);
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    DEDICATED_PLANE.kubectl(
        &["apply", "-f", "-"],
        &String::from_utf8(output.stdout).unwrap(),
    );
    let annotation = r"jsonpath={.metadata.annotations.fencedlock\.dev/exempt-subjects}";
    let stored = DEDICATED_PLANE.kubectl(
        &[
            "get",
            "validatingadmissionpolicy/fencedlock-guard",
            "-o",
            annotation,
        ],
        "",
    );
    assert_eq!(serde_json::from_str::<Value>(&stored).unwrap(), list);
}

/// Grants the cluster-wide write permissions of cert-manager's controller to one subject: it stores
/// certificates and runs HTTP-01 solvers.
fn bind_cert_manager_role(kind: &str, name: &str) {
    let group = "rbac.authorization.k8s.io";
    let items = json!({
        "apiVersion": "v1",
        "kind": "List",
        "items": [
            {
                "apiVersion": format!("{group}/v1"),
                "kind": "ClusterRole",
                "metadata": {"name": "cert-manager"},
                "rules": [
                    {
                        "apiGroups": [""],
                        "resources": ["secrets"],
                        "verbs": ["get", "list", "watch", "create", "update", "delete", "patch"],
                    },
                    {
                        "apiGroups": [""],
                        "resources": ["pods", "services"],
                        "verbs": ["get", "list", "watch", "create", "delete"],
                    },
                    {
                        "apiGroups": ["networking.k8s.io"],
                        "resources": ["ingresses"],
                        "verbs": ["create", "delete", "update"],
                    },
                    {
                        "apiGroups": ["cert-manager.io"],
                        "resources": ["certificates", "certificates/status"],
                        "verbs": ["update", "patch"],
                    },
                ],
            },
            {
                "apiVersion": format!("{group}/v1"),
                "kind": "ClusterRoleBinding",
                "metadata": {"name": "cert-manager"},
                "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": "cert-manager"},
                "subjects": [{"kind": if kind == "user" { "User" } else { "Group" }, "name": name}],
            },
        ],
    });
    DEDICATED_PLANE.kubectl(&["apply", "-f", "-"], &items.to_string());
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn the_chart_exempts_cluster_accounts_but_never_workers() {
        let objects = ObjectFixture::on(&DEDICATED_PLANE).await;
        let namespace = &objects.lab.namespace;
        bind_cert_manager_role("user", CERT_MANAGER);
        let operator = objects.start_operator();
        objects.declare_every("1h", spec("PodIdentity")).await;
        objects
            .lab
            .lease("a")
            .put(Some("worker-a"), Some(0), acquired_at(0))
            .await;
        let mentions = |status: &WriteBoundaryStatus, text: &str| {
            status.conditions.iter().any(|c| c.message.contains(text))
        };
        objects
            .until_verdict(BoundaryVerdict::RiskAccepted, "RiskAccepted")
            .await;
        let audit = || {
            objects
                .lab
                .fencedlock(&["audit", "--cluster", "--output=json"])
        };
        let report = audit();
        assert!(
            report.contains("cert-manager/cert-manager may")
                && report.contains("guard.exemptSubjects"),
            "{report}"
        );

        exempt(&[("user", CERT_MANAGER)]);
        assert!(!audit().contains("cert-manager/cert-manager may"));
        let is_listed = |boundary: Option<&WriteBoundary>| {
            json!(boundary)["status"]["coverage"]["exempt"]
                .to_string()
                .contains(CERT_MANAGER)
        };
        objects
            .lab
            .until_boundary("objects", "status.coverage.exempt", is_listed)
            .await;
        let without_reason = format!(
            "fencedlock.dev/exempt-subjects={}",
            json!([{"user": CERT_MANAGER, "reason": " "}])
        );
        DEDICATED_PLANE.kubectl(
            &[
                "annotate",
                "--overwrite",
                "validatingadmissionpolicy/fencedlock-guard",
                &without_reason,
            ],
            "",
        );
        let status = objects
            .until_verdict(BoundaryVerdict::Unproven, "Inconclusive")
            .await;
        assert!(mentions(&status, "entry 0 needs a reason"), "{status:#?}");
        operator.stop().await;

        let [worker, neighbour] =
            ["worker", "previous"].map(|name| format!("system:serviceaccount:{namespace}:{name}"));
        let remote = "system:serviceaccount:elsewhere:batch";
        crate::rbac_changes::make_possible_owner(&objects.lab, "previous");
        DEDICATED_PLANE.kubectl(
            &[
                "create",
                "rolebinding",
                "remote",
                "-n",
                namespace,
                "--role=owner-previous",
                "--group=system:serviceaccounts:elsewhere",
            ],
            "",
        );
        // The last column is the finding, if any: whether it is attributed to the current owner.
        let cases = [
            ("PodIdentity", "group", "platform", None),
            ("PodIdentity", "user", &*worker, Some(true)),
            ("PodIdentity", "user", &*neighbour, Some(false)),
            ("PodIdentity", "group", "system:serviceaccounts", Some(true)),
            ("Annotation", "user", CERT_MANAGER, None),
            ("Annotation", "user", &*worker, Some(true)),
            ("Annotation", "user", remote, Some(false)),
            ("Annotation", "group", "platform", None),
        ];
        exempt(&cases.map(|(_, kind, name, _)| (kind, name)));
        let request = ExamineRequest {
            owner: Some(owner(1, "worker-a", Some(objects.uid("worker-a")))),
            ..ExamineRequest::default()
        };
        for (claim, kind, name, expected) in cases {
            bind_cert_manager_role(kind, name);
            // Its own rules change no verdict, because it would have to steal a token.
            let rule = json!({"apiGroups": [""], "resources": ["namespaces"], "verbs": ["delete"]});
            let patch = json!([{"op": "add", "path": "/rules/-", "value": rule}]).to_string();
            DEDICATED_PLANE.kubectl(
                &[
                    "patch",
                    "clusterrole/cert-manager",
                    "--type=json",
                    "-p",
                    &patch,
                ],
                "",
            );
            let examined = objects
                .backend(spec(claim), GuardMode::Enforce)
                .examine_now(&request)
                .await
                .unwrap();
            let bypasses = examined.bypasses();
            let finding = bypasses.first();
            assert_eq!(
                (
                    finding.map(|bypass| bypass.is_writer_bypass()),
                    examined.unfinished()
                ),
                (expected, None),
                "{claim} {name}"
            );
            assert!(
                finding.is_none_or(|bypass| bypass
                    .message
                    .contains("does not apply to a possible worker")),
                "{finding:?}"
            );
        }
    }
}

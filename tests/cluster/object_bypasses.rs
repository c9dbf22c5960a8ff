//! Bypasses of the Kubernetes object guard: each is set up on a real API server and must be reported.

use std::sync::LazyLock;

use fencedlock_core::api::{
    BoundaryVerdict, GuardMode, WriteBoundary, conditions::boundary as on_boundary,
};
use fencedlock_lab::{lease::acquired_at, plane::ControlPlane};
use fencedlock_store::{Activation, Backend, DiagnosisRequest, Examination, ExamineRequest};
use fencedlock_test_servers::{BackendExt, FindingsExt};
use fencedlock_testkit::eventually;
use kube::{Api, api::PostParams};
use serde_json::{Value, json};

use crate::{
    guard::{disable_guard, has_mutating_policy, policies, start_guarded_plane},
    objects::{ObjectFixture, data, owner, spec},
};

use crate::rbac_changes::make_possible_owner;

/// A separate control plane, because cluster-wide permissions affect every boundary.
static PLANE: LazyLock<ControlPlane> = LazyLock::new(|| start_guarded_plane("around"));

fn policy_rule(verb: &str, group: &str, resource: &str, name: Option<&str>) -> Value {
    let names = name.map_or_else(Vec::new, |name| vec![name]);
    json!({"verbs": [verb], "apiGroups": [group], "resources": [resource], "resourceNames": names})
}

/// A namespaced or cluster-wide permission granted to a subject.
struct GrantedPermission(String);

impl GrantedPermission {
    fn new(namespace: Option<&str>, rule: &Value, subject: &Value) -> Self {
        let kind = if namespace.is_some() {
            "Role"
        } else {
            "ClusterRole"
        };
        let api = "rbac.authorization.k8s.io";
        let metadata = json!({"name": "around", "namespace": namespace});
        let items = json!({
            "apiVersion": "v1",
            "kind": "List",
            "items": [
                {"apiVersion": format!("{api}/v1"), "kind": kind, "metadata": metadata, "rules": [rule]},
                {
                    "apiVersion": format!("{api}/v1"),
                    "kind": format!("{kind}Binding"),
                    "metadata": metadata,
                    "subjects": [subject],
                    "roleRef": {"apiGroup": api, "kind": kind, "name": "around"},
                },
            ],
        });
        PLANE.kubectl(&["apply", "-f", "-"], &items.to_string());
        Self(items.to_string())
    }

    fn revoke(self) {
        PLANE.kubectl(&["delete", "-f", "-"], &self.0);
    }
}

impl ObjectFixture {
    /// Waits until the API server authorizes the user for the rule.
    async fn until_authorized(&self, user: &str, namespace: Option<&str>, rule: &Value) {
        let (resource, sub) = rule["resources"][0]
            .as_str()
            .unwrap()
            .split_once('/')
            .map_or_else(
                || (rule["resources"][0].as_str().unwrap(), None),
                |(resource, sub)| (resource, Some(sub)),
            );
        let attributes = json!({
            "verb": rule["verbs"][0],
            "group": rule["apiGroups"][0],
            "resource": resource,
            "subresource": sub,
            "namespace": namespace,
            "name": rule["resourceNames"][0],
        });
        let review: k8s_openapi::api::authorization::v1::SubjectAccessReview =
            serde_json::from_value(
                json!({"metadata": {}, "spec": {"user": user, "resourceAttributes": attributes}}),
            )
            .unwrap();
        let api = Api::all(self.lab.admin.clone());
        eventually("the permission to take effect", async || {
            api.create(&PostParams::default(), &review)
                .await
                .unwrap()
                .status
                .unwrap()
                .allowed
        })
        .await;
    }

    async fn examined(&self, spec: Value) -> Examination {
        self.backend(spec, GuardMode::Enforce)
            .examine_now(&ExamineRequest {
                is_known: true,
                is_activated: true,
                ..ExamineRequest::default()
            })
            .await
            .unwrap()
    }

    /// The bypasses that `audit --cluster` finds.
    async fn audited(&self, spec: Value) -> Vec<String> {
        let request = DiagnosisRequest {
            operator: "system:serviceaccount:fencedlock:fencedlock",
            pod_namespace: &self.lab.namespace,
            has_new_crds: false,
            includes_neighbours: true,
        };
        let backend = self.backend(spec, GuardMode::Enforce);
        let diagnosis = backend.diagnose_cluster(request).unwrap().await;
        let bypasses = diagnosis
            .findings
            .iter()
            .filter(|finding| finding.is_bypass());
        bypasses.map(|bypass| bypass.message.clone()).collect()
    }
}

fn bypass_messages(examined: &Examination) -> Vec<&str> {
    examined
        .findings
        .iter()
        .filter(|finding| finding.is_bypass())
        .map(|bypass| bypass.message.as_str())
        .collect()
}

/// A bypass is a violation for the owners' account, and leaves the boundary unproven for another possible owner. For any other
/// subject it is only a finding of the audit.
#[tokio::test]
async fn verdict_depends_on_the_subject_of_a_bypass() {
    let plane = start_guarded_plane("answered").for_this_test();
    let objects = ObjectFixture::on(plane).await;
    let namespace = objects.lab.namespace.clone();
    let _operator = objects.start_operator();
    objects.declare(spec("PodIdentity")).await;
    objects
        .lab
        .lease("a")
        .put(Some("worker-a"), Some(0), acquired_at(0))
        .await;
    objects
        .until_verdict(BoundaryVerdict::RiskAccepted, "RiskAccepted")
        .await;
    let kubectl = |command: &str| {
        plane.kubectl(
            &Vec::from_iter(format!("{command} -n {namespace}").split(' ')),
            "",
        )
    };
    kubectl("create role exec --verb=create --resource=pods/exec");
    kubectl("create rolebinding devs --role=exec --group=devs");
    for (user, role) in [("viewer", "view"), ("escalator", "cluster-admin")] {
        kubectl(&format!(
            "create clusterrole {user} --verb=bind --resource=clusterroles --resource-name={role}"
        ));
        kubectl(&format!(
            "create rolebinding {user} --clusterrole={user} --user={user}"
        ));
    }
    make_possible_owner(&objects.lab, "former");
    kubectl("create role cleanup --verb=delete --resource=namespaces");

    for (name, verdict) in [
        ("worker", BoundaryVerdict::Violated),
        ("former", BoundaryVerdict::Unproven),
    ] {
        kubectl(&format!(
            "create rolebinding cleanup --role=cleanup --serviceaccount={namespace}:{name}"
        ));
        let status = objects.until_verdict(verdict, "BypassFound").await;
        let bypass_free = status
            .conditions
            .iter()
            .find(|c| c.type_ == on_boundary::BYPASS_FREE)
            .unwrap();
        let message = &bypass_free.message;
        assert!(
            message.contains("delete the namespace") && message.contains(name),
            "{message}"
        );

        kubectl("delete rolebinding cleanup");
        objects
            .until_verdict(BoundaryVerdict::RiskAccepted, "RiskAccepted")
            .await;
    }

    let auditor = crate::audit::auditor(&objects.lab, true);
    let kubeconfig = format!("--kubeconfig={}", auditor.display());
    let audited = || {
        let report: Value = serde_json::from_str(&objects.lab.fencedlock(&[
            "audit",
            "--cluster",
            "--output=json",
            &kubeconfig,
        ]))
        .unwrap();
        let findings = report["findings"].as_array().unwrap().iter();
        let bypasses = findings.filter(|finding| finding["rule"] == "permission-bypasses-guard");
        let subjects = bypasses.map(|finding| {
            finding["message"]
                .as_str()
                .unwrap()
                .split(" may ")
                .next()
                .unwrap()
                .to_owned()
        });
        let mut subjects: Vec<_> = subjects.collect();
        subjects.sort();
        subjects
    };
    let (devs, escalator) = ("Group \"devs\"".to_owned(), "User \"escalator\"".to_owned());
    assert_eq!(audited(), [devs.as_str(), &escalator]);

    let exemption =
        json!({"kubernetes": {"exemptSubjects": [{"group": "devs", "reason": "on call"}]}});
    objects.lab.patch_boundary("objects", exemption).await;
    assert_eq!(audited(), [escalator.as_str()]);

    // A second boundary lacks that exemption, and shares the other subject, which is still reported once.
    let mut second = objects.lab.boundaries().get("objects").await.unwrap();
    second
        .spec
        .kubernetes
        .as_mut()
        .unwrap()
        .exempt_subjects
        .clear();
    let second = WriteBoundary::new("second", second.spec);
    objects
        .lab
        .boundaries()
        .create(&PostParams::default(), &second)
        .await
        .unwrap();
    assert_eq!(audited(), [devs.as_str(), &escalator]);

    // The first boundary's suppression does not hide it from the second.
    let suppression = "fencedlock.dev/suppress.permission-bypasses-guard=until 2999-01-01: known";
    plane.kubectl(
        &[
            "annotate",
            "writeboundary/objects",
            "-n",
            &namespace,
            suppression,
        ],
        "",
    );
    let report = objects
        .lab
        .fencedlock(&["audit", "--cluster", "--output=json"]);
    assert_eq!(report.matches("escalator\\\" may ").count(), 2, "{report}");
}

mod extended {
    use super::*;

    /// Sets up each bypass in docs/kubernetes.md separately. The API server must confirm the permission. The audit reports each,
    /// and a proof only those that a late worker could use.
    #[tokio::test]
    async fn every_bypass_permission_is_reported() {
        let objects = ObjectFixture::on(&PLANE).await;
        make_possible_owner(&objects.lab, "former");
        let former_owner = format!("system:serviceaccount:{}:former", objects.lab.namespace);
        let namespace = objects.lab.namespace.clone();
        let widgets = format!("widgets.{namespace}.example.com");
        let group = format!("{namespace}.example.com");
        let crd = json!({
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": widgets},
            "spec": {
                "group": group,
                "scope": "Namespaced",
                "names": {"plural": "widgets", "singular": "widget", "kind": "Widget"},
                "versions": [{
                    "name": "v1",
                    "served": true,
                    "storage": true,
                    "schema": {"openAPIV3Schema": {
                        "type": "object",
                        "x-kubernetes-preserve-unknown-fields": true,
                    }},
                }],
            },
        });
        PLANE.kubectl(&["apply", "-f", "-"], &crd.to_string());
        PLANE.kubectl(
            &[
                "wait",
                "--for=condition=Established",
                "--timeout=30s",
                &format!("crd/{widgets}"),
            ],
            "",
        );
        objects.grant_to_operator(&widgets, &["get", "list", "patch"]);
        objects.grant_to_operator("deployments.apps", &["get"]);
        // A Deployment owns the ConfigMap indirectly, through a Secret that the operator cannot read yet.
        let deployment = json!({
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": "parent"},
            "spec": {
                "selector": {"matchLabels": {"app": "d"}},
                "template": {
                    "metadata": {"labels": {"app": "d"}},
                    "spec": {"containers": [{"name": "c", "image": "x"}]},
                },
            },
        });
        PLANE.kubectl(
            &["apply", "-n", &namespace, "-f", "-"],
            &deployment.to_string(),
        );
        let uid = |kind: &str, name: &str| {
            PLANE.kubectl(
                &[
                    "get",
                    kind,
                    name,
                    "-n",
                    &namespace,
                    "-o",
                    "jsonpath={.metadata.uid}",
                ],
                "",
            )
        };
        let owned_by = |version: &str, kind: &str, name: &str| {
            json!([{
                "apiVersion": version,
                "kind": kind,
                "name": name,
                "uid": uid(&kind.to_lowercase(), name),
            }])
        };
        let secret = json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": "between", "ownerReferences": owned_by("apps/v1", "Deployment", "parent")},
        });
        PLANE.kubectl(&["apply", "-n", &namespace, "-f", "-"], &secret.to_string());
        let owners = json!({"metadata": {"ownerReferences": owned_by("v1", "Secret", "between")}})
            .to_string();
        PLANE.kubectl(
            &[
                "patch",
                "configmap",
                "web",
                "-n",
                &namespace,
                "--type=merge",
                "-p",
                &owners,
            ],
            "",
        );

        let targets = json!([
            {"resource": "configmaps", "names": ["web"]},
            {"group": group, "resource": "widgets", "selector": "app=x"},
        ]);
        let spec = json!({"claim": "PodIdentity", "targets": targets});
        let backend = objects.backend(spec.clone(), GuardMode::Enforce);
        assert_eq!(
            backend
                .activate_now(&owner(7, "worker-a", Some(objects.uid("worker-a"))))
                .await,
            Ok(Activation::Activated)
        );
        let unread = objects.examined(spec.clone()).await.unfinished().unwrap();
        assert!(
            unread.contains("may not get secrets \"between\", which owns a target"),
            "{unread}"
        );
        objects.grant_to_operator("secrets", &["get"]);
        let closed = objects.examined(spec.clone()).await;
        assert_eq!(
            (bypass_messages(&closed), closed.unfinished()),
            (vec![], None),
            "no bypass exists yet"
        );

        let admission_group = "admissionregistration.k8s.io";
        let pod_uid = "userextras/authentication.kubernetes.io/pod-uid";
        let team_namespace = Some(namespace.as_str());
        let operator_namespace = Some("fencedlock");
        let user = "system:serviceaccount:fencedlock:fencedlock";
        for (scope, rule, expected) in [
            (
                None,
                policy_rule(
                    "patch",
                    admission_group,
                    "validatingadmissionpolicies",
                    Some("fencedlock-guard"),
                ),
                "change validatingadmissionpolicies",
            ),
            (
                None,
                policy_rule(
                    "delete",
                    admission_group,
                    "validatingadmissionpolicybindings",
                    None,
                ),
                "change validatingadmissionpolicybindings",
            ),
            (
                None,
                policy_rule(
                    "deletecollection",
                    admission_group,
                    "validatingadmissionpolicybindings",
                    None,
                ),
                "change validatingadmissionpolicybindings",
            ),
            (
                None,
                policy_rule("update", admission_group, "mutatingadmissionpolicies", None),
                "change mutatingadmissionpolicies",
            ),
            (
                None,
                policy_rule(
                    "escalate",
                    "rbac.authorization.k8s.io",
                    "clusterroles",
                    None,
                ),
                "grant itself any permission",
            ),
            (
                None,
                policy_rule("impersonate", "", "users", Some(user)),
                "impersonate the operator",
            ),
            (
                operator_namespace,
                policy_rule("impersonate", "", "serviceaccounts", Some("fencedlock")),
                "impersonate the operator",
            ),
            (
                None,
                policy_rule("impersonate", "", "groups", Some("system:masters")),
                "impersonate system:masters",
            ),
            (
                None,
                policy_rule("impersonate", "authentication.k8s.io", pod_uid, None),
                "impersonate any pod",
            ),
            (
                None,
                policy_rule(
                    "impersonate:user-info",
                    "authentication.k8s.io",
                    "userextras/*",
                    None,
                ),
                "impersonate any pod",
            ),
            (
                None,
                policy_rule(
                    "approve",
                    "certificates.k8s.io",
                    "signers",
                    Some("kubernetes.io/kube-apiserver-client-kubelet"),
                ),
                "act as a node",
            ),
            (
                None,
                policy_rule(
                    "create",
                    "certificates.k8s.io",
                    "certificatesigningrequests/nodeclient",
                    None,
                ),
                "act as a node",
            ),
            (
                None,
                policy_rule("impersonate", "", "groups", Some("system:nodes")),
                "act as a node",
            ),
            (
                None,
                policy_rule(
                    "impersonate:arbitrary-node",
                    "authentication.k8s.io",
                    "nodes",
                    Some("node-1"),
                ),
                "act as a node",
            ),
            (
                None,
                policy_rule(
                    "impersonate:associated-node",
                    "authentication.k8s.io",
                    "nodes",
                    None,
                ),
                "act as a node",
            ),
            (
                operator_namespace,
                policy_rule("create", "", "serviceaccounts/token", Some("fencedlock")),
                "request tokens for the operator",
            ),
            (
                operator_namespace,
                policy_rule("create", "", "pods", None),
                "run pods as the operator",
            ),
            (
                team_namespace,
                policy_rule("create", "", "serviceaccounts/token", None),
                "request tokens for owners' pods",
            ),
            (
                team_namespace,
                policy_rule("create", "", "pods/exec", None),
                "run commands in owners' pods",
            ),
            (
                team_namespace,
                policy_rule("create", "", "pods/attach", Some("worker-a")),
                "run commands in \
                owners' pods",
            ),
            (
                team_namespace,
                policy_rule("patch", "", "pods/ephemeralcontainers", None),
                "run commands in \
                owners' pods",
            ),
            (
                None,
                policy_rule("create", "", "nodes/proxy", None),
                "run commands in any pod through its kubelet",
            ),
            (
                None,
                policy_rule(
                    "delete",
                    "apiextensions.k8s.io",
                    "customresourcedefinitions",
                    Some(&widgets),
                ),
                "delete the CRD",
            ),
            (
                None,
                policy_rule("delete", "", "namespaces", Some(&namespace)),
                "delete the namespace",
            ),
            (
                team_namespace,
                policy_rule("delete", "apps", "deployments", Some("parent")),
                "delete deployments \"parent\", which owns a target",
            ),
            (
                team_namespace,
                policy_rule("delete", "", "secrets", Some("between")),
                "delete secrets \"between\", which owns a target",
            ),
        ] {
            let granted = GrantedPermission::new(
                scope,
                &rule,
                &json!({"kind": "User", "name": former_owner}),
            );
            objects.until_authorized(&former_owner, scope, &rule).await;
            let is_deliberate = rule["apiGroups"][0] == "certificates.k8s.io"
                || ["grant itself", "run pods", "run commands", "owners' pods"]
                    .iter()
                    .any(|part| expected.contains(part));

            let examination = objects.examined(spec.clone()).await;
            let proof = bypass_messages(&examination);
            assert_eq!(
                proof.len(),
                usize::from(!is_deliberate),
                "{rule}: {proof:?}"
            );
            let audit = objects.audited(spec.clone()).await;
            assert_eq!(audit.len(), 1, "{rule}: {audit:?}");
            for text in proof.into_iter().chain([audit[0].as_str()]) {
                assert!(
                    text.contains("/former may ") && text.contains(expected),
                    "{expected}: {text}"
                );
            }
            granted.revoke();
        }
        assert_eq!(
            bypass_messages(&objects.examined(spec).await),
            Vec::<&str>::new()
        );
    }

    /// Each policy change is reported, as are writes made while the policies were not in force.
    #[tokio::test]
    async fn policy_changes_and_unguarded_writes_are_reported() {
        let plane = start_guarded_plane("changed").for_this_test();
        let objects = ObjectFixture::on(plane).await;
        let namespace = objects.lab.namespace.clone();
        let at_7 = owner(7, "worker-a", Some(objects.uid("worker-a")));
        let backend = objects.backend(spec("PodIdentity"), GuardMode::Enforce);
        assert_eq!(backend.activate_now(&at_7).await, Ok(Activation::Activated));
        let policy = "validatingadmissionpolicy";
        let binding = "validatingadmissionpolicybinding";
        for (kind, name, change, expected) in [
            (
                binding,
                "fencedlock-guard",
                json!([{"op": "replace", "path": "/spec/validationActions", "value": ["Audit"]}]),
                "validationActions",
            ),
            (
                binding,
                "fencedlock-create",
                json!([{
                    "op": "replace",
                    "path": "/spec/policyName",
                    "value": "another",
                }]),
                "policyName",
            ),
            (
                policy,
                "fencedlock-guard",
                json!([{
                    "op": "replace",
                    "path": "/spec/failurePolicy",
                    "value": "Ignore",
                }]),
                "failurePolicy",
            ),
            (
                policy,
                "fencedlock-guard",
                json!([{"op": "replace", "path": "/spec/validations/0/expression", "value": "true"}]),
                "validations.0.expression",
            ),
            (
                policy,
                "fencedlock-guard",
                json!([{
                    "op": "add",
                    "path": "/spec/matchConditions",
                    "value": [{"name": "n", "expression": "false"}],
                }]),
                "matchConditions",
            ),
            (
                "mutatingadmissionpolicybinding",
                "fencedlock-carry",
                json!([{"op": "replace", "path": "/spec/policyName", "value": "another"}]),
                "policyName",
            ),
        ]
        .into_iter()
        .filter(|(_, name, ..)| *name != "fencedlock-carry" || has_mutating_policy())
        {
            plane.kubectl(
                &[
                    "patch",
                    kind,
                    name,
                    "--type=json",
                    "-p",
                    &change.to_string(),
                ],
                "",
            );
            let altered = objects
                .examined(spec("PodIdentity"))
                .await
                .guard_altered()
                .unwrap_or_else(|| panic!("{expected}: the change is not reported"));
            assert!(
                altered.contains(name) && altered.contains(expected),
                "{expected}: {altered}"
            );
            plane.kubectl(&["replace", "-f", "-"], &policies());
        }
        // While the guard is disabled, a writer exempts itself and a label is removed.
        disable_guard(plane);
        let b = objects.worker("worker-b").await;
        let worker_user = format!("system:serviceaccount:{namespace}:worker");
        // The write takes effect only once both the guard and the mutating policy are unloaded.
        let exempt_self = async || {
            b.merge(
                &objects.web(),
                json!({"metadata": {"annotations": {"fencedlock.dev/exempt": worker_user}}}),
            )
            .await
            .body
        };
        eventually("the guard to be unloaded", async || {
            exempt_self().await["metadata"]["annotations"]["fencedlock.dev/exempt"]
                == worker_user.as_str()
        })
        .await;
        plane.kubectl(&["apply", "-f", "-"], &policies());
        let examination = objects.examined(spec("PodIdentity")).await;
        let [text] = bypass_messages(&examination)[..] else {
            panic!(
                "{:?} {:?}",
                bypass_messages(&examination),
                examination.guard_altered()
            )
        };
        assert!(
            text.contains("configmaps \"web\"")
                && text.contains("fencedlock.dev/exempt is")
                && text.contains(&worker_user),
            "{text}"
        );
        assert_eq!(
            examination.fence, None,
            "the fence differs from the activated one"
        );
        let unactivated = backend
            .examine_now(&ExamineRequest {
                is_known: true,
                ..ExamineRequest::default()
            })
            .await
            .unwrap();
        assert_eq!(
            (bypass_messages(&unactivated), &unactivated.fence),
            (vec![], &None),
            "a difference is expected until the spec is activated"
        );
        assert_eq!(
            backend.activate_now(&at_7).await,
            Ok(Activation::Activated),
            "reactivation repairs the fence"
        );
        // Recreated policies take effect asynchronously.
        eventually("the exemption to end", async || {
            b.merge(&format!("{}?dryRun=All", objects.web()), data("late"))
                .await
                .status
                == 403
        })
        .await;
        assert_eq!(
            bypass_messages(&objects.examined(spec("PodIdentity")).await),
            Vec::<&str>::new()
        );

        // A writer records its own pod as the owner.
        disable_guard(plane);
        let uid_b = objects.uid("worker-b");
        let claim_ownership = async || {
            b.merge(
                &objects.web(),
                json!({"metadata": {"annotations": {"fencedlock.dev/holder-uid": uid_b}}}),
            )
            .await
            .body
        };
        eventually("the guard to be unloaded", async || {
            claim_ownership().await["metadata"]["annotations"]["fencedlock.dev/holder-uid"]
                == uid_b.as_str()
        })
        .await;
        plane.kubectl(&["apply", "-f", "-"], &policies());
        let request = ExamineRequest {
            is_known: true,
            is_activated: true,
            owner: Some(at_7),
            ..ExamineRequest::default()
        };
        let examination = backend.examine_now(&request).await.unwrap();
        let [text] = bypass_messages(&examination)[..] else {
            panic!(
                "{:?} {:?}",
                bypass_messages(&examination),
                examination.guard_altered()
            )
        };
        assert!(
            text.contains("which matches no grant")
                && text.contains(&uid_b)
                && examination.fence.is_none(),
            "{text}"
        );
        let at_8 = owner(8, "worker-a", Some(objects.uid("worker-a")));
        assert_eq!(
            backend.activate_now(&at_8).await,
            Ok(Activation::Activated),
            "a new epoch repairs the fence"
        );
        let examination = backend
            .examine_now(&ExamineRequest {
                owner: Some(at_8),
                ..request
            })
            .await
            .unwrap();
        assert!(
            bypass_messages(&examination).is_empty() && examination.fence.is_some(),
            "{:?}",
            bypass_messages(&examination)
        );
    }

    /// The administrator's namespace is neither the targets' nor the operator's.
    #[tokio::test]
    async fn impersonating_an_administrator_changes_the_verdict_and_reading_its_token_does_not() {
        let plane = start_guarded_plane("administrator").for_this_test();
        let objects = ObjectFixture::on(plane).await;
        let kubectl = |command: &str| plane.kubectl(&Vec::from_iter(command.split(' ')), "");
        let worker = format!("--serviceaccount={}:worker", objects.lab.namespace);
        kubectl("create namespace ci");
        kubectl("create role read --verb=get --resource=secrets -n ci");
        kubectl(&format!(
            "create rolebinding read --role=read {worker} -n ci"
        ));
        kubectl("create role act --verb=impersonate --resource=serviceaccounts -n ci");
        kubectl(
            "create clusterrolebinding deployer --clusterrole=cluster-admin --serviceaccount=ci:deployer",
        );
        let _operator = objects.start_operator();
        objects.declare(spec("PodIdentity")).await;
        objects
            .lab
            .lease("a")
            .put(Some("worker-a"), Some(0), acquired_at(0))
            .await;
        objects
            .until_verdict(BoundaryVerdict::RiskAccepted, "RiskAccepted")
            .await;

        let report = objects
            .lab
            .fencedlock(&["audit", "--cluster", "--output=json"]);
        assert!(
            report.contains("if it is in a Secret (secrets in ci)"),
            "{report}"
        );

        kubectl(&format!("create rolebinding act --role=act {worker} -n ci"));
        let status = objects
            .until_verdict(BoundaryVerdict::Violated, "BypassFound")
            .await;
        let bypass_free = status
            .conditions
            .iter()
            .find(|c| c.type_ == on_boundary::BYPASS_FREE)
            .unwrap();
        let expected = "act as an administrator";
        assert!(
            bypass_free.message.contains(expected),
            "{}",
            bypass_free.message
        );

        kubectl("delete rolebinding act -n ci");
        objects
            .until_verdict(BoundaryVerdict::RiskAccepted, "RiskAccepted")
            .await;
    }
}

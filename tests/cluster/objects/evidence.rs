//! Changes in the cluster that end a proof before it expires, and checks that fail to run.

use std::sync::Arc;

use fencedlock_store::{Change, ExamineError};

use super::*;

pub fn install_crd(group: &str, kind: &str, version: &str, served: bool) {
    let plural = format!("{}s", kind.to_lowercase());
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    let crd = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.{group}")},
        "spec": {"group": group, "scope": "Namespaced", "names": {"plural": plural, "kind": kind},
            "versions": [{"name": version, "served": served, "storage": true, "schema": schema}]}});
    PLANE.kubectl(&["apply", "-f", "-"], &crd.to_string());
}

impl ObjectFixture {
    /// Replaces the verbs in the first rule of a Role or ClusterRole.
    fn set_verbs(&self, role: &str, namespace: &str, verbs: Value) {
        let patch = json!([{"op": "replace", "path": "/rules/0/verbs", "value": verbs}]);
        self.lab.plane.kubectl(
            &[
                "patch",
                role,
                "-n",
                namespace,
                "--type=json",
                "-p",
                &patch.to_string(),
            ],
            "",
        );
    }

    async fn until_without_proof(&self, cause: &str) {
        let is_void = |boundary: Option<&WriteBoundary>| {
            boundary
                .and_then(|boundary| boundary.status.as_ref())
                .is_some_and(|status| {
                    let names_cause = status.conditions.iter().any(|c| c.message.contains(cause));
                    status.verdict == Some(BoundaryVerdict::Unproven)
                        && status.proof.is_none()
                        && names_cause
                })
        };
        self.lab.until_boundary("objects", cause, is_void).await;
    }
}

#[tokio::test]
async fn a_lost_permission_voids_the_proof() {
    let objects = ObjectFixture::new().await;
    let _operator = objects.start_operator();
    objects.declare_every("1h", spec("PodIdentity")).await;
    objects
        .lab
        .lease("a")
        .put(Some("worker-a"), Some(0), acquired_at(0))
        .await;
    objects
        .until_verdict(BoundaryVerdict::RiskAccepted, "RiskAccepted")
        .await;
    objects.set_verbs(
        "role/fence-configmaps",
        &objects.lab.namespace,
        json!(["get", "list", "watch"]),
    );
    let operator = Requester::new(objects.operator.clone());
    let dry_run = format!("{}?dryRun=All", objects.web());
    eventually("the revocation", async || {
        operator
            .merge(&dry_run, data("x"))
            .await
            .message
            .contains("cannot patch")
            .then_some(())
    })
    .await;
    objects
        .lab
        .lease("a")
        .put(Some("worker-b"), Some(1), acquired_at(1))
        .await;
    objects
        .until_without_proof("may not patch configmaps")
        .await;
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn a_missing_crd_voids_the_proof_but_delays_no_grant() {
        let objects = ObjectFixture::new().await;
        let lab = &objects.lab;
        let namespace = &objects.lab.namespace;
        let group = format!("{namespace}.example.com");
        for role in ["role/worker", "role/fence-configmaps"] {
            let rule = json!({"apiGroups": [group], "resources": ["widgets"], "verbs": ["*"]});
            let patch = json!([{"op": "add", "path": "/rules/-", "value": rule}]);
            PLANE.kubectl(
                &[
                    "patch",
                    role,
                    "-n",
                    namespace,
                    "--type=json",
                    "-p",
                    &patch.to_string(),
                ],
                "",
            );
        }
        let a = objects.worker("worker-a").await;
        let b = objects.worker("worker-b").await;
        let targets = json!([
            {"group": group, "resource": "widgets", "names": ["w"]},
            {"resource": "configmaps", "names": ["web"]},
        ]);
        let spec = json!({"claim": "PodIdentity", "targets": targets});
        let _operator = objects.start_operator();
        objects.declare_every("1h", spec.clone()).await;
        lab.lease("a")
            .put(Some("worker-a"), Some(0), acquired_at(0))
            .await;
        lab.until_active("a", 1, "worker-a").await;
        objects.until_refused(&b, &objects.web(), true).await;
        objects.until_without_proof("install its CRD").await;

        // The group's preferred version is v1, which has no widgets.
        install_crd(&group, "Gadget", "v1", true);
        install_crd(&group, "Widget", "v1alpha1", true);
        let widgets = format!("/apis/{group}/v1alpha1/namespaces/{namespace}/widgets");
        let widget = json!({"apiVersion": format!("{group}/v1alpha1"), "kind": "Widget", "metadata": {"name": "w"}});
        let path = format!("{widgets}/w");
        let create_fenced_widget = async || {
            eventually("the CRD", async || {
                (a.send("POST", &widgets, JSON, &widget).await.status == 201).then_some(())
            })
            .await;
            objects.until_refused(&b, &path, true).await;
            objects
                .until_verdict(BoundaryVerdict::RiskAccepted, "RiskAccepted")
                .await;
        };
        // The second round replaces the target with a new object of the same name.
        for _ in 0..2 {
            create_fenced_widget().await;
            assert_eq!(
                a.send("DELETE", &path, JSON, &Value::Null).await.status,
                200
            );
        }

        // Objects of an unserved CRD would keep the former owner's fence, so the next grant has to wait.
        install_crd(&group, "Widget", "v1alpha1", false);
        objects.until_without_proof("serves no \"widgets\"").await;
        let next = owner(2, "worker-b", Some(objects.uid("worker-b")));
        assert!(
            objects
                .backend(spec, GuardMode::Enforce)
                .activate_now(&next)
                .await
                .is_err()
        );
        install_crd(&group, "Widget", "v1alpha1", true);
        objects
            .until_verdict(BoundaryVerdict::RiskAccepted, "RiskAccepted")
            .await;
        // Only a running watch reports the deletion at once, and fencing a new object shows that it runs again.
        create_fenced_widget().await;
        PLANE.kubectl(&["delete", "crd", &format!("widgets.{group}")], "");
        objects.until_without_proof("install its CRD").await;
    }

    #[tokio::test]
    async fn a_check_that_cannot_run_is_no_pass() {
        let plane = start_guarded_plane("unchecked").for_this_test();
        const GUARD_ROLE: &str = "clusterrole/fencedlock-fencedlock-guard";
        let objects = ObjectFixture::on(plane).await;
        let backend = || objects.backend(spec("PodIdentity"), GuardMode::Enforce);
        let request = ExamineRequest {
            is_known: true,
            ..ExamineRequest::default()
        };
        backend()
            .activate_now(&owner(1, "worker-a", Some(objects.uid("worker-a"))))
            .await
            .unwrap();
        let complete = backend().report(&request).await.unwrap();
        let (findings, proof) = conclude(&complete, None, Some(1), Timestamp::now());
        assert!(proof.is_some() && !complete.voids_proof, "{complete:?}");
        let failing = async |cause: &str| {
            let report = backend().report(&request).await.unwrap();
            report
                .unfinished()
                .is_some_and(|reason| reason.contains(cause))
                .then_some(report)
        };

        objects.set_verbs(GUARD_ROLE, "default", json!(["get"]));
        plane.kubectl(
            &[
                "patch",
                GUARD_ROLE,
                "--type=json",
                "-p",
                r#"[{"op": "remove", "path": "/rules/1"}]"#,
            ],
            "",
        );
        assert!(
            eventually("the bypass audit to fail", async || failing(
                "may not list clusterroles"
            )
            .await)
            .await
            .voids_proof
        );
        objects.set_verbs("role/fencedlock-canary", "fencedlock", json!(["get"]));
        let unprobed = eventually("the canary to fail", async || failing("the canary").await).await;
        assert!(unprobed.voids_proof);
        let (remaining, _) = conclude(&unprobed, proof.as_ref(), Some(1), Timestamp::now());
        assert_eq!(
            limit_names(&remaining),
            limit_names(&findings),
            "a failed canary must not remove CreateNotFenced"
        );

        // The operator may no longer watch the policies. Reading the fence for the next epoch reports that a
        // binding is gone.
        let followed = backend();
        let (sender, mut changes) = tokio::sync::mpsc::unbounded_channel();
        let watch = tokio::spawn(
            followed
                .follow_changes(Arc::new(move |change| sender.send(change).unwrap()))
                .unwrap(),
        );
        assert_eq!(
            tokio::time::timeout(TIMEOUT, changes.recv()).await,
            Ok(Some(Change::Guard)),
            "the initial notification"
        );
        disable_guard(plane);
        assert!(!followed.observe().await.unwrap().trusted);
        assert_eq!(
            tokio::time::timeout(TIMEOUT, changes.recv()).await,
            Ok(Some(Change::Guard))
        );
        watch.abort();
        assert_eq!(
            followed
                .activate_now(&owner(2, "worker-b", Some(objects.uid("worker-b"))))
                .await,
            Ok(Activation::Activated)
        );

        plane.kubectl(&["delete", GUARD_ROLE], "");
        let error = eventually("the policies to be unreadable", async || {
            backend().report(&request).await.err()
        })
        .await;
        assert!(matches!(error, ExamineError::VoidsProof(_)), "{error:?}");
        plane.command("stop-apiserver");
        let outage = backend().report(&request).await;
        assert!(
            matches!(outage, Err(ExamineError::Inconclusive(_))),
            "an outage is no evidence: {outage:?}"
        );
    }

    #[tokio::test]
    async fn an_owner_object_in_mode_observe_is_not_protected() {
        let objects = ObjectFixture::new().await;
        let namespace = &objects.lab.namespace;
        let uid = PLANE.kubectl(
            &[
                "create",
                "configmap",
                "parent",
                "-n",
                namespace,
                "-o",
                "jsonpath={.metadata.uid}",
            ],
            "",
        );
        let reference = json!({"metadata": {"ownerReferences": [{
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "name": "parent",
            "uid": uid,
        }]}});
        assert_eq!(
            Requester::new(objects.lab.admin.clone())
                .merge(&objects.web(), reference)
                .await
                .status,
            200
        );
        let first = owner(1, "worker-a", Some(objects.uid("worker-a")));
        for (mode, is_bypass) in [(GuardMode::Observe, true), (GuardMode::Enforce, false)] {
            let parent = serde_json::from_value(
                json!({"claim": "PodIdentity", "targets": [{"resource": "configmaps", "names": ["parent"]}]}),
            );
            Kubernetes::new(
                objects.operator.clone(),
                namespace.clone(),
                "parent".into(),
                parent.unwrap(),
                mode,
            )
            .activate_now(&first)
            .await
            .unwrap();
            let examined = objects
                .backend(spec("PodIdentity"), GuardMode::Enforce)
                .examine_now(&ExamineRequest::default())
                .await
                .unwrap();
            assert_eq!(
                examined
                    .bypasses()
                    .iter()
                    .any(|bypass| bypass.message.contains("delete configmaps \"parent\"")),
                is_bypass,
                "{examined:?}"
            );
        }
    }
}

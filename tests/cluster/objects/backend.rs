//! Activation and proof, without an operator.

use super::*;

/// The requests of this test's operator pod. Concurrent tests use the same ServiceAccount.
fn requests_of_the_operator(objects: &ObjectFixture) -> Vec<Value> {
    let account = "system:serviceaccount:fencedlock:fencedlock";
    let mut requests = objects.lab.plane.requests_of(account);
    requests.retain(|request| {
        request["user"]["extra"]["authentication.kubernetes.io/pod-uid"][0] == objects.pod_uid
    });
    requests
}

/// Every required probe passes on the canary and the targets, for both kinds of claim.
#[tokio::test]
async fn every_probe_that_counts_passes_on_what_the_chart_installs() {
    for claim in ["PodIdentity", "Annotation"] {
        let objects = ObjectFixture::new().await;
        let backend = objects.backend(spec(claim), GuardMode::Enforce);
        assert_eq!(
            backend
                .activate_now(&owner(7, "worker-a", Some(objects.uid("worker-a"))))
                .await,
            Ok(Activation::Activated)
        );
        let examined = backend
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap();
        let answers = examined
            .answers
            .as_ref()
            .unwrap_or_else(|| panic!("{claim}: {:?}", examined.unfinished()));
        for probe in Probe::ALL {
            match requirement(probe, &examined.profile) {
                ProbeRequirement::MustPass | ProbeRequirement::PassOrLimit(_) => {
                    assert_eq!(
                        answers.of(probe),
                        Some(&Outcome::Passed),
                        "{claim}: {probe}"
                    )
                }
                ProbeRequirement::Limit(limit) => {
                    assert_eq!(limit, LimitName::CreateNotFenced, "{claim}: {probe}")
                }
                ProbeRequirement::NotApplicable(_) => {}
            }
        }
        assert_eq!((examined.guard_altered(), examined.shared()), (None, None));
        assert_eq!(
            examined.fence.as_ref().unwrap().owner(),
            (Epoch::new(7).unwrap(), "worker-a".to_owned())
        );
        assert_eq!(
            (examined.bypasses(), examined.unfinished()),
            (vec![], None),
            "only cluster administrators can bypass the guard"
        );
        let (findings, proven) = conclude(
            &backend
                .examine_now(&ExamineRequest::default())
                .await
                .unwrap(),
            None,
            Some(1),
            Timestamp::now(),
        );
        assert!(proven.is_some(), "{findings:?}");
        // A writer that uses annotation claims writes annotations anyway.
        let whole = if claim == "PodIdentity" {
            limits_without_mutating_policy()
        } else {
            vec![]
        };
        assert_eq!(
            limit_names(&findings),
            [whole, vec![LimitName::CreateNotFenced]].concat(),
            "{claim}"
        );
        let requests = requests_of_the_operator(&objects);
        let count_of = |verb: &str| {
            let matches = |event: &&Value| {
                event["verb"] == verb
                    && event["objectRef"]["resource"] == "configmaps"
                    && event["objectRef"]["namespace"] == "fencedlock"
                    && event["responseStatus"]["code"]
                        .as_u64()
                        .is_some_and(|code| code < 300)
            };
            requests.iter().filter(matches).count()
        };
        assert_eq!(
            (count_of("create"), count_of("delete")),
            (4, 4),
            "{claim}: both examinations create and delete two canaries"
        );
    }
}

/// Each write that commits first makes the API server repeat the patch that moves the fence.
#[tokio::test]
async fn only_one_writer_races_against_the_canarys_fence() {
    let objects = ObjectFixture::new().await;
    let backend = objects.backend(spec("PodIdentity"), GuardMode::Enforce);
    let owner = owner(7, "worker-a", Some(objects.uid("worker-a")));
    backend.activate_now(&owner).await.unwrap();

    let examined = backend.examine_now(&ExamineRequest::default()).await;
    let answers = examined.unwrap().answers.unwrap();
    assert_eq!(answers.of(Probe::RaceRefused), Some(&Outcome::Passed));

    let mut patches = requests_of_the_operator(&objects);
    patches.retain(|request| request["verb"] == "patch");
    let overlapping = patches.iter().map(|patch| {
        let start = patch["requestReceivedTimestamp"].as_str();
        let is_running = |other: &&Value| {
            other["requestReceivedTimestamp"].as_str() <= start
                && start < other["stageTimestamp"].as_str()
        };
        patches.iter().filter(is_running).count()
    });
    assert!(matches!(overlapping.max(), Some(1 | 2)), "{patches:#?}");
}

/// Activation is idempotent, and never lowers the fence.
#[tokio::test]
async fn an_activation_is_monotone_and_repeatable() {
    let objects = ObjectFixture::new().await;
    let backend = objects.backend(spec("PodIdentity"), GuardMode::Enforce);
    let a = objects.uid("worker-a");
    let b = objects.uid("worker-b");
    let activate = async |epoch: u64, holder: &str, uid: &str| {
        backend
            .activate_now(&owner(epoch, holder, Some(uid.to_owned())))
            .await
    };
    assert_eq!(activate(7, "worker-a", &a).await, Ok(Activation::Activated));
    assert_eq!(activate(7, "worker-a", &a).await, Ok(Activation::Unchanged));
    for (epoch, holder, uid) in [
        (6, "worker-b", &b),
        (7, "worker-b", &b),
        (7, "worker-a", &b),
    ] {
        let result = activate(epoch, holder, uid).await;
        assert!(
            matches!(&result, Ok(Activation::Superseded(fence)) if fence.epoch.get() == 7),
            "{epoch} {holder}: {result:?}"
        );
    }
    assert_eq!(activate(8, "worker-b", &b).await, Ok(Activation::Activated));
    let observed = backend.observe().await.unwrap();
    assert_eq!(
        (observed.fence.unwrap().owner(), observed.trusted),
        ((Epoch::new(8).unwrap(), "worker-b".to_owned()), true)
    );
    // Exemptions can be added and removed within one epoch.
    let mut exempting = spec("PodIdentity");
    exempting["exemptions"] = json!([{"user": format!("system:serviceaccount:{}:worker", objects.lab.namespace), "reason": "r"}]);
    let at_8 = owner(8, "worker-b", Some(b.clone()));
    assert_eq!(
        objects
            .backend(exempting, GuardMode::Enforce)
            .activate_now(&at_8)
            .await,
        Ok(Activation::Activated)
    );
    assert_eq!(
        objects
            .worker("worker-a")
            .await
            .merge(&objects.web(), data("exempt"))
            .await
            .status,
        200
    );
    assert_eq!(backend.activate_now(&at_8).await, Ok(Activation::Activated));
    assert_eq!(
        objects
            .worker("worker-a")
            .await
            .merge(&objects.web(), data("late"))
            .await
            .status,
        403
    );
    // Mode Observe refuses nothing.
    assert_eq!(
        objects
            .backend(spec("PodIdentity"), GuardMode::Observe)
            .activate_now(&at_8)
            .await,
        Ok(Activation::Activated)
    );
    assert_eq!(
        objects
            .worker("worker-a")
            .await
            .merge(&objects.web(), data("observed"))
            .await
            .status,
        200
    );
}

mod extended {
    use super::*;

    /// Errors name the field of an invalid target, or the verb of a missing permission.
    #[tokio::test]
    async fn invalid_targets_are_reported() {
        let objects = ObjectFixture::without_permissions(&PLANE).await;
        for (target, expected) in [
            (
                json!({"resource": "nothings", "names": ["x"]}),
                "spec.kubernetes.targets[0].resource: the API server serves no \"nothings\" in the core group",
            ),
            (
                json!({"group": "nowhere.example", "resource": "x", "names": ["x"]}),
                "spec.kubernetes.targets[0].group: the API server serves no group \"nowhere.example\"",
            ),
            (
                json!({"resource": "nodes", "names": ["x"]}),
                "nodes are cluster-scoped",
            ),
            (
                json!({"resource": "services", "names": ["x"]}),
                "EndpointSlices",
            ),
            (json!({"resource": "pods", "names": ["x"]}), "/binding"),
            (
                json!({"group": "fencedlock.dev", "resource": "fencedlocks", "names": ["x"]}),
                "the operator could no longer write",
            ),
            (
                json!({"resource": "configmaps", "names": ["fencedlock-epochs"]}),
                "reserves epochs",
            ),
            (
                json!({
                    "group": "coordination.k8s.io",
                    "resource": "leases",
                    "names": ["x"],
                }),
                "stop leader elections",
            ),
            (
                json!({"resource": "configmaps", "names": ["web"]}),
                "the operator may not get configmaps",
            ),
            (
                json!({"resource": "configmaps", "selector": "app=web"}),
                "the operator may not list configmaps",
            ),
        ] {
            let backend = objects.backend(
                json!({"claim": "PodIdentity", "targets": [target]}),
                GuardMode::Enforce,
            );
            let message = backend
                .examine_now(&ExamineRequest::default())
                .await
                .map_or_else(
                    |error| error.to_string(),
                    |examination| examination.unfinished().unwrap(),
                );
            assert!(message.contains(expected), "{expected}: {message}");
        }
        objects.grant_to_operator("configmaps", &["get", "list"]);
        let backend = objects.backend(spec("PodIdentity"), GuardMode::Enforce);
        let message = backend
            .activate_now(&owner(1, "worker-a", Some(objects.uid("worker-a"))))
            .await
            .unwrap_err()
            .to_string();
        assert!(
            message.contains("cannot patch resource \"configmaps\""),
            "{message}"
        );
        // An object belongs to one lock.
        let objects = ObjectFixture::new().await;
        let at_1 = owner(1, "worker-a", Some(objects.uid("worker-a")));
        objects
            .backend(spec("PodIdentity"), GuardMode::Enforce)
            .activate_now(&at_1)
            .await
            .unwrap();
        let spec: KubernetesBoundary = serde_json::from_value(spec("PodIdentity")).unwrap();
        let other = Kubernetes::new(
            objects.operator.clone(),
            objects.lab.namespace.clone(),
            "other".into(),
            spec,
            GuardMode::Enforce,
        );
        assert!(
            other
                .activate_now(&at_1)
                .await
                .unwrap_err()
                .to_string()
                .contains("an object belongs to one lock")
        );
        assert!(
            other
                .examine_now(&ExamineRequest::default())
                .await
                .unwrap()
                .shared()
                .unwrap()
                .contains("fenced by write boundary \"objects\"")
        );
    }

    /// Follows docs/kubernetes.md to disable the guard in an emergency and to remove it from objects permanently.
    #[tokio::test]
    async fn guard_can_be_disabled_and_removed() {
        let plane = start_guarded_plane("glass").for_this_test();
        let objects = ObjectFixture::on(plane).await;
        let namespace = objects.lab.namespace.as_str();
        let web = objects.web();
        plane.kubectl(
            &["label", "namespace", namespace, "fencedlock.dev/named=true"],
            "",
        );
        let configmaps = format!("/api/v1/namespaces/{namespace}/configmaps");
        let never = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "never"}});
        let operator = objects.start_operator();
        objects
            .declare_every(
                "1h",
                json!({
                    "claim": "PodIdentity",
                    "targets": [{"resource": "configmaps", "names": ["web", "never"]}],
                }),
            )
            .await;
        objects
            .lab
            .lease("a")
            .put(Some("worker-a"), Some(0), acquired_at(0))
            .await;
        objects.lab.until_active("a", 1, "worker-a").await;
        objects
            .until_verdict(BoundaryVerdict::Proven, "AllProbesPassed")
            .await;
        let b = objects.worker("worker-b").await;
        let until = async |status: u16| objects.until_refused(&b, &web, status == 403).await;
        until(403).await;
        plane.kubectl(
            &[
                "delete",
                "validatingadmissionpolicybinding",
                "fencedlock-guard",
                "fencedlock-named",
            ],
            "",
        );
        until(200).await;
        let status = objects
            .until_verdict(BoundaryVerdict::Violated, "GuardAltered")
            .await;
        let installed = status
            .conditions
            .iter()
            .find(|c| c.type_ == on_boundary::GUARD_INSTALLED)
            .unwrap();
        assert!(
            installed
                .message
                .contains("ValidatingAdmissionPolicyBinding \"fencedlock-guard\" is missing"),
            "{installed:?}"
        );
        plane.kubectl(&["apply", "-f", "-"], &policies());
        until(403).await;
        objects
            .until_verdict(BoundaryVerdict::Proven, "AllProbesPassed")
            .await;

        // Permanent removal.
        assert_eq!(
            b.send("POST", &configmaps, JSON, &never).await.status,
            403,
            "a named target is fenced before it exists"
        );
        objects
            .lab
            .boundaries()
            .delete("objects", &kube::api::DeleteParams::default())
            .await
            .unwrap();
        operator.stop().await;
        until(403).await;
        plane.kubectl(
            &["label", "namespace", namespace, "fencedlock.dev/named-"],
            "",
        );
        disable_guard(plane);
        until(200).await;
        let labels = ["boundary", "mode", "claim-kind"].map(|key| format!("fencedlock.dev/{key}-"));
        // The mutating policy restores the labels until it is unloaded.
        eventually("the labels to be removed", async || {
            let kubectl = |args: &[&str]| plane.kubectl(&[args, &["-n", namespace]].concat(), "");
            kubectl(
                &[
                    ["label", "configmap", "web"],
                    labels.each_ref().map(String::as_str),
                ]
                .concat(),
            );
            kubectl(&[
                "get",
                "configmaps",
                "-l",
                "fencedlock.dev/boundary=objects",
                "-o",
                "name",
            ])
            .is_empty()
        })
        .await;
        let annotations = [
            "epoch",
            "holder",
            "holder-uid",
            "exempt",
            "status-writers",
            "claim",
        ]
        .map(|key| format!("fencedlock.dev/{key}-"));
        plane.kubectl(
            &[
                &["annotate", "configmap", "web", "-n", namespace][..],
                &annotations.each_ref().map(String::as_str)[..],
            ]
            .concat(),
            "",
        );
        plane.kubectl(&["apply", "-f", "-"], &policies());
        // The guard applies to labelled objects again, and the former target is no longer labelled.
        let sentinel = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": "s", "labels": {"fencedlock.dev/boundary": "x"}},
        });
        eventually("the guard to take effect", async || {
            b.send(
                "POST",
                &format!("/api/v1/namespaces/{namespace}/configmaps?dryRun=All"),
                JSON,
                &sentinel,
            )
            .await
            .status
                == 403
        })
        .await;
        assert_eq!(b.merge(&web, data("mine")).await.status, 200);
        assert_eq!(b.send("POST", &configmaps, JSON, &never).await.status, 201);
    }

    /// Targets selected by label are activated concurrently. The next activation completes an interrupted one.
    #[tokio::test]
    async fn many_targets_are_stamped_and_a_broken_off_activation_is_finished() {
        let objects = ObjectFixture::new().await;
        let items: Vec<Value> = (0..150)
            .map(|n| {
                json!({
                    "apiVersion": "v1",
                    "kind": "ConfigMap",
                    "metadata": {"name": format!("many-{n}"), "labels": {"app": "many"}},
                })
            })
            .collect();
        objects.lab.plane.kubectl(
            &["create", "-n", &objects.lab.namespace, "-f", "-"],
            &json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string(),
        );
        let backend = objects.backend(
            json!({"claim": "PodIdentity", "targets": [{"resource": "configmaps", "selector": "app=many"}]}),
            GuardMode::Enforce,
        );
        let a = objects.uid("worker-a");
        let b = objects.uid("worker-b");
        let stamped = |epoch: u64| {
            let list = objects.lab.plane.kubectl(
                &[
                    "get",
                    "configmaps",
                    "-n",
                    &objects.lab.namespace,
                    "-l",
                    "app=many",
                    "-o",
                    "json",
                ],
                "",
            );
            let list: Value = serde_json::from_str(&list).unwrap();
            let matches = |item: &&Value| {
                item["metadata"]["annotations"]["fencedlock.dev/epoch"].as_str()
                    == Some(&*epoch.to_string())
            };
            list["items"]
                .as_array()
                .unwrap()
                .iter()
                .filter(matches)
                .count()
        };
        // Cancel the activation as soon as some targets have the fence.
        let at_7 = owner(7, "worker-a", Some(a));
        let activation = backend.activate_now(&at_7);
        let partly_stamped = async {
            while stamped(7) == 0 {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::select! { _ = activation => {}, () = partly_stamped => {} }
        let examined = backend
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap();
        assert!(
            stamped(7) == 150 || examined.fence.is_none(),
            "a partial fence is not reported"
        );
        backend.activate_now(&at_7).await.unwrap();
        assert_eq!(stamped(7), 150);
        assert_eq!(
            backend.activate_now(&owner(8, "worker-b", Some(b))).await,
            Ok(Activation::Activated)
        );
        assert_eq!(stamped(8), 150);
        // The owner relabels a target so that the selector misses it. The next owner still takes it over.
        let deselected = format!(
            "/api/v1/namespaces/{}/configmaps/many-0",
            objects.lab.namespace
        );
        assert_eq!(
            objects
                .worker("worker-b")
                .await
                .merge(&deselected, json!({"metadata": {"labels": {"app": "few"}}}))
                .await
                .status,
            200
        );
        assert_eq!(
            backend
                .activate_now(&owner(9, "worker-a", Some(objects.uid("worker-a"))))
                .await,
            Ok(Activation::Activated)
        );
        assert_eq!(
            objects
                .worker("worker-a")
                .await
                .merge(&deselected, data("mine"))
                .await
                .status,
            200
        );
        assert_eq!(
            backend
                .examine_now(&ExamineRequest::default())
                .await
                .unwrap()
                .fence
                .unwrap()
                .epoch
                .get(),
            9
        );
    }
}

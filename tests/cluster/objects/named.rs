//! Named targets, which are guarded before they exist.

use super::*;

mod extended {
    use super::*;

    /// A named target that does not exist is neither a bypass nor an error: only its creation needs fencing.
    #[tokio::test]
    async fn missing_named_target_is_proven() {
        let objects = ObjectFixture::new().await;
        PLANE.kubectl(
            &[
                "label",
                "namespace",
                &objects.lab.namespace,
                "fencedlock.dev/named=true",
            ],
            "",
        );
        let _operator = objects.start_operator();
        objects
            .declare_every(
                "1h",
                json!({"claim": "PodIdentity", "targets": [{"resource": "configmaps", "names": ["never"]}]}),
            )
            .await;
        let first = objects
            .until_verdict(BoundaryVerdict::Unproven, "Inconclusive")
            .await;
        assert!(
            first
                .conditions
                .iter()
                .any(|c| c.message.contains("no epoch is active here yet")),
            "{first:#?}"
        );
        objects
            .lab
            .lease("a")
            .put(Some("worker-a"), Some(0), acquired_at(0))
            .await;
        objects.lab.until_active("a", 1, "worker-a").await;
        objects
            .until_verdict(BoundaryVerdict::Proven, "AllProbesPassed")
            .await;
        objects
            .lab
            .until("a", "Enforced", |status| {
                status.verdict == Some(Verdict::Enforced)
            })
            .await;
        let never = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "never"}});
        let maps = objects.web().replace("/web", "");
        assert_eq!(
            objects
                .worker("worker-b")
                .await
                .send("POST", &maps, JSON, &never)
                .await
                .status,
            403
        );
        // After a release, the record still admits only the last owner. New objects get no fence metadata.
        objects.lab.lease("a").release().await;
        objects
            .lab
            .until("a", "no grant", |status| status.grant.is_none())
            .await;
        let named = objects.backend(
            json!({"claim": "PodIdentity", "targets": [{"resource": "configmaps", "names": ["never"]}]}),
            GuardMode::Enforce,
        );
        let examined = named.examine_now(&ExamineRequest::default()).await.unwrap();
        assert_eq!(
            examined.fence,
            Some(Fence {
                epoch: Epoch::FIRST,
                holder: Holder::new("worker-a").ok()
            })
        );
        assert_eq!(
            examined
                .answers
                .as_ref()
                .unwrap()
                .of(Probe::RecreatedRefused),
            Some(&Outcome::Passed),
            "{:?}",
            examined.unfinished()
        );
        assert_eq!(
            objects
                .worker("worker-a")
                .await
                .send("POST", &maps, JSON, &never)
                .await
                .status,
            201,
            "the last owner is admitted"
        );
        objects
            .until_verdict(BoundaryVerdict::Unproven, "NotActivated")
            .await;
    }

    /// In a namespace that opts in, named targets without a fence are checked against the operator's record. This
    /// covers recreation, `/scale`, and writes before the object has its fence.
    #[tokio::test]
    async fn named_target_is_fenced_before_it_exists() {
        let plane = start_guarded_plane("named").for_this_test();
        let objects = ObjectFixture::on(plane).await;
        let namespace = objects.lab.namespace.clone();
        plane.kubectl(
            &[
                "label",
                "namespace",
                &namespace,
                "fencedlock.dev/named=true",
            ],
            "",
        );
        objects.grant_to_operator("deployments.apps", &["get", "list", "watch", "patch"]);
        plane.kubectl(
            &[
                "create",
                "role",
                "scales",
                "-n",
                &namespace,
                "--verb=*",
                "--resource=deployments.apps,deployments.apps/scale",
            ],
            "",
        );
        let planted = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {
                "name": "fencedlock-fences",
                "namespace": namespace,
                "ownerReferences": [{"apiVersion": "v1", "kind": "Pod", "name": "mine", "uid": "0"}],
            },
            "data": {"planted": "Observe\nPodIdentity\n1\nz\n-", "planted_targets": "deployments.apps/web"},
        });
        plane.kubectl(&["create", "-f", "-"], &planted.to_string());
        let account = format!("--serviceaccount={namespace}:worker");
        plane.kubectl(
            &[
                "create",
                "rolebinding",
                "scales",
                "-n",
                &namespace,
                "--role=scales",
                &account,
            ],
            "",
        );
        plane.kubectl(
            &["create", "deployment", "web", "-n", &namespace, "--image=x"],
            "",
        );
        let named = json!({
            "claim": "PodIdentity",
            "exemptions": [{"user": "helm", "reason": "r"}],
            "targets": [
                {"resource": "configmaps", "names": ["web", "later"]},
                {"group": "apps", "resource": "deployments", "names": ["web"]},
            ],
        });
        let backend = objects.backend(named.clone(), GuardMode::Enforce);
        let [uid_a, uid_b] = ["worker-a", "worker-b"].map(|pod| objects.uid(pod));
        assert_eq!(
            backend
                .activate_now(&owner(7, "worker-a", Some(uid_a)))
                .await,
            Ok(Activation::Activated)
        );
        let a = objects.worker("worker-a").await;
        let b = objects.worker("worker-b").await;
        let maps = format!("/api/v1/namespaces/{namespace}/configmaps");
        let scale = format!("/apis/apps/v1/namespaces/{namespace}/deployments/web/scale");
        let later = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "later"}});
        let other = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "other"}});
        // The fence applies as soon as the activation returns.
        let refused = b.send("POST", &maps, JSON, &later).await;
        let expected = "fencedlock: epoch 7 of write boundary objects belongs to worker-a, \
            and only it may create configmaps/later, not pod worker-b";
        assert!(
            refused.status == 403 && refused.message.contains(expected),
            "{refused:?}"
        );
        assert_eq!(
            b.send("POST", &maps, JSON, &other).await.status,
            201,
            "other names are not guarded"
        );
        let replicas = |n: u8| json!({"spec": {"replicas": n}});
        let refused = b.merge(&scale, replicas(3)).await;
        assert!(
            refused.status == 403 && refused.message.contains("write deployments.apps/web/scale"),
            "{refused:?}"
        );
        assert_eq!(a.merge(&scale, replicas(2)).await.status, 200);
        assert_eq!(a.send("POST", &maps, JSON, &later).await.status, 201);
        // The new object has no fence metadata yet, but only the owner may write to it.
        let later = format!("{maps}/later");
        assert_eq!(b.merge(&later, data("b")).await.status, 403);
        assert_eq!(a.merge(&later, data("a")).await.status, 200);
        assert_eq!(
            b.send("DELETE", &later, JSON, &Value::Null).await.status,
            403
        );
        // The policies never affect elections.
        let leases = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "web"}});
        plane.kubectl(
            &[
                "create",
                "role",
                "leases",
                "-n",
                &namespace,
                "--verb=*",
                "--resource=leases.coordination.k8s.io",
            ],
            "",
        );
        plane.kubectl(
            &[
                "create",
                "rolebinding",
                "leases",
                "-n",
                &namespace,
                "--role=leases",
                &account,
            ],
            "",
        );
        let path = format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases");
        eventually("the Lease to be created", async || {
            b.send("POST", &path, JSON, &leases).await.status == 201
        })
        .await;
        // Only the operator may write the record, and it discards any preexisting content.
        let stored = plane.kubectl(
            &[
                "get",
                "configmap",
                "fencedlock-fences",
                "-n",
                &namespace,
                "-o",
                "json",
            ],
            "",
        );
        let stored: Value = serde_json::from_str(&stored).unwrap();
        assert!(
            stored["data"]["planted"].is_null() && stored["metadata"]["ownerReferences"].is_null(),
            "{stored:#}"
        );
        let record = format!("{maps}/fencedlock-fences");
        assert_eq!(
            a.merge(&record, json!({"data": {"objects": "Observe"}}))
                .await
                .status,
            403
        );
        assert_eq!(
            a.send("DELETE", &record, JSON, &Value::Null).await.status,
            403
        );
        // Activate the next owner.
        assert_eq!(
            backend
                .activate_now(&owner(8, "worker-b", Some(uid_b.clone())))
                .await,
            Ok(Activation::Activated)
        );
        assert_eq!(
            (
                a.merge(&scale, replicas(4)).await.status,
                b.merge(&scale, replicas(4)).await.status
            ),
            (403, 200)
        );
        assert_eq!(
            (
                a.merge(&later, data("late")).await.status,
                b.merge(&later, data("b")).await.status
            ),
            (403, 200)
        );
        assert_eq!(
            backend
                .activate_now(&owner(8, "worker-b", Some(uid_b.clone())))
                .await,
            Ok(Activation::Unchanged)
        );
        assert!(matches!(
            backend
                .activate_now(&owner(7, "worker-a", Some(uid_b.clone())))
                .await,
            Ok(Activation::Superseded(_))
        ));

        let examined = backend
            .examine_now(&ExamineRequest {
                is_activated: true,
                ..ExamineRequest::default()
            })
            .await
            .unwrap();
        assert_eq!(
            examined
                .answers
                .as_ref()
                .unwrap()
                .of(Probe::RecreatedRefused),
            Some(&Outcome::Passed),
            "{:?}",
            examined.unfinished()
        );
        let (findings, proven) = conclude(&examined, None, Some(1), Timestamp::now());
        assert!(
            proven.is_some() && limit_names(&findings) == limits_without_mutating_policy(),
            "nothing is left to accept: {findings:?}"
        );
        // Without a holder, the last owner is refused too, for both existing and missing objects.
        assert_eq!(
            backend
                .activate_now(&Owner::nobody(Epoch::new(9).unwrap()))
                .await,
            Ok(Activation::Activated)
        );
        assert_eq!(
            (
                b.merge(&later, data("late")).await.status,
                b.merge(&scale, replicas(5)).await.status
            ),
            (403, 403)
        );
        let ownerless = ExamineRequest {
            is_activated: true,
            owner: Some(Owner::nobody(Epoch::new(9).unwrap())),
            ..ExamineRequest::default()
        };
        let examined = backend.examine_now(&ownerless).await.unwrap();
        assert_eq!(
            examined
                .answers
                .as_ref()
                .unwrap()
                .of(Probe::RecreatedRefused),
            Some(&Outcome::Passed),
            "{:?}",
            examined.unfinished()
        );
        assert_eq!(
            examined.fence,
            Some(Fence {
                epoch: Epoch::new(9).unwrap(),
                holder: None
            })
        );
        // An API server that does not enforce the record blocks the next grant and is reported.
        let unenforcing =
            plane.start_extra_apiserver(&["--disable-admission-plugins=ValidatingAdmissionPolicy"]);
        let unenforcing = (
            "unenforcing".to_owned(),
            objects.operator_at(unenforcing.port).await,
        );
        let servers = ApiServers::These(vec![
            ("first".to_owned(), objects.operator.clone()),
            unenforcing,
        ]);
        let blocked = objects
            .backend(named.clone(), GuardMode::Enforce)
            .with_servers(servers)
            .activate_now(&owner(10, "worker-b", Some(uid_b.clone())))
            .await;
        assert!(
            matches!(&blocked, Err(error) if error.to_string().contains("API server unenforcing does not check")),
            "{blocked:?}"
        );
        // Targets selected by label are unknown until they exist. A namespace that does not opt in also keeps the
        // limits.
        let mixed = json!({
            "claim": "PodIdentity",
            "targets": [
                {"resource": "configmaps", "names": ["web"]},
                {"resource": "configmaps", "selector": "app=web"},
            ],
        });
        let limits = |examined: &Examination| {
            limit_names(&conclude(examined, None, Some(1), Timestamp::now()).0)
        };
        let mixed = objects
            .backend(mixed, GuardMode::Enforce)
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap();
        assert_eq!(
            limits(&mixed),
            [
                limits_without_mutating_policy(),
                vec![LimitName::CreateNotFenced]
            ]
            .concat()
        );
        plane.kubectl(
            &["label", "namespace", &namespace, "fencedlock.dev/named-"],
            "",
        );
        let opted_out = backend
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap();
        assert_eq!(
            limits(&opted_out),
            [
                vec![LimitName::ScaleNotFenced],
                limits_without_mutating_policy(),
                vec![LimitName::CreateNotFenced]
            ]
            .concat()
        );
    }

    /// An object belongs to one lock, even before it exists. A deleted boundary's record keeps refusing until
    /// another boundary takes the object over.
    #[tokio::test]
    async fn target_named_by_two_boundaries_belongs_to_the_first() {
        let objects = ObjectFixture::new().await;
        let namespace = objects.lab.namespace.clone();
        PLANE.kubectl(
            &[
                "label",
                "namespace",
                &namespace,
                "fencedlock.dev/named=true",
            ],
            "",
        );
        let named = |names: &[&str]| {
            json!({
                "claim": "PodIdentity",
                "targets": [{"resource": "configmaps", "names": names}],
            })
        };
        let all = [
            ("a-first", named(&["both", "own"])),
            ("b-second", named(&["both"])),
        ];
        for (name, spec) in &all {
            objects
                .lab
                .declare_boundary(
                    name,
                    json!({
                        "lockRef": {"name": "a"},
                        "type": "Kubernetes",
                        "mode": "Enforce",
                        "kubernetes": spec,
                    }),
                )
                .await;
        }
        let [first, second] = all.map(|(name, spec)| {
            Kubernetes::new(
                objects.operator.clone(),
                namespace.clone(),
                name.into(),
                serde_json::from_value(spec).unwrap(),
                GuardMode::Enforce,
            )
        });
        let [at_7, at_3] = [(7, "worker-a"), (3, "worker-b")]
            .map(|(epoch, pod)| owner(epoch, pod, Some(objects.uid(pod))));
        let a = objects.worker("worker-a").await;
        let b = objects.worker("worker-b").await;
        let creates = async |requester: &Requester, name: &str| {
            let object =
                json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
            requester
                .send(
                    "POST",
                    &format!("/api/v1/namespaces/{namespace}/configmaps?dryRun=All"),
                    JSON,
                    &object,
                )
                .await
                .status
        };
        assert!(first.activate_now(&at_7).await.is_ok());
        let expected = "configmaps/both is already a target of write boundary \"a-first\", \
            and an object belongs to one lock";
        let refused = second.activate_now(&at_3).await.unwrap_err().to_string();
        assert!(refused.contains(expected), "{refused}");
        let shared = second
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap()
            .shared()
            .unwrap();
        assert!(shared.starts_with(expected), "{shared}");
        assert_eq!(
            (creates(&a, "both").await, creates(&b, "both").await),
            (201, 403),
            "the second boundary admits no writer"
        );

        // An earlier version recorded both boundaries, and admitted the owner of either.
        let maps: Api<ConfigMap> = Api::namespaced(objects.operator.clone(), &namespace);
        let mut both = maps.get("fencedlock-fences").await.unwrap();
        let line = format!(
            "Enforce\nPodIdentity\n3\nworker-b\n{}",
            objects.uid("worker-b")
        );
        let lines = [
            ("b-second", line.as_str()),
            ("b-second_targets", "configmaps/both"),
            ("b-second_exempt", ""),
            ("b-second_status", ""),
        ];
        both.data
            .as_mut()
            .unwrap()
            .extend(lines.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let epoch = both
            .metadata
            .annotations
            .as_mut()
            .unwrap()
            .get_mut("fencedlock.dev/epoch")
            .unwrap();
        *epoch = (epoch.parse::<u64>().unwrap() + 1).to_string();
        maps.replace("fencedlock-fences", &PostParams::default(), &both)
            .await
            .unwrap();
        assert!(
            second
                .examine_now(&ExamineRequest::default())
                .await
                .unwrap()
                .shared()
                .is_some()
        );
        assert!(
            first
                .examine_now(&ExamineRequest::default())
                .await
                .unwrap()
                .shared()
                .is_none()
        );
        let stored = maps.get("fencedlock-fences").await.unwrap().data.unwrap();
        assert!(
            stored.contains_key("a-first_targets")
                && !stored.keys().any(|key| key.starts_with("b-second")),
            "{stored:#?}"
        );

        // Deleting the boundary removes no guard. The leftover is reported, and the other boundary takes over the
        // targets it names.
        objects
            .lab
            .boundaries()
            .delete("a-first", &kube::api::DeleteParams::default())
            .await
            .unwrap();
        let orphaned = second
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap();
        let [other] = orphaned.others.as_slice() else {
            panic!("{:?}", orphaned.others)
        };
        assert_eq!(
            (other.boundary.as_str(), other.tables.join(" ")),
            (
                &*format!("{namespace}/a-first"),
                "configmaps/both configmaps/own".to_owned()
            )
        );
        assert_eq!(
            (
                orphaned.shared(),
                creates(&b, "both").await,
                creates(&b, "own").await
            ),
            (None, 403, 403)
        );
        assert!(second.activate_now(&at_3).await.is_ok());
        assert_eq!(
            (
                creates(&a, "both").await,
                creates(&b, "both").await,
                creates(&b, "own").await
            ),
            (403, 201, 403)
        );
        // Removing a boundary's last named target removes its entry from the record.
        let by_label = serde_json::from_value(
            json!({"claim": "PodIdentity", "targets": [{"resource": "configmaps", "selector": "app=none"}]}),
        )
        .unwrap();
        let second = Kubernetes::new(
            objects.operator.clone(),
            namespace.clone(),
            "b-second".into(),
            by_label,
            GuardMode::Enforce,
        );
        second
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap();
        let stored = maps.get("fencedlock-fences").await.unwrap().data.unwrap();
        assert!(
            stored.contains_key("a-first") && !stored.contains_key("b-second"),
            "{stored:#?}"
        );
    }
}

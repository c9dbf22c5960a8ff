//! Proofs with several API servers, each of which loads policies independently.

use fencedlock_testkit::reserve_port;

use super::*;

/// Other tests must not find the additional API servers.
static DEDICATED_PLANE: LazyLock<ControlPlane> = LazyLock::new(|| start_guarded_plane("two"));

/// Activates an owner, and runs a proof on the control plane's own API server and on another one.
async fn examine_with(objects: &ObjectFixture, name: &str, other: Client) -> Examination {
    let backend = |servers| {
        objects
            .backend(spec("PodIdentity"), GuardMode::Enforce)
            .with_servers(ApiServers::These(servers))
    };

    let at_7 = owner(7, "worker-a", Some(objects.uid("worker-a")));
    assert_eq!(
        backend(vec![]).activate_now(&at_7).await,
        Ok(Activation::Activated)
    );

    let servers = vec![
        ("first".to_owned(), objects.operator.clone()),
        (name.to_owned(), other),
    ];
    backend(servers)
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap()
}

fn stale_write(examined: &Examination) -> &Outcome {
    examined
        .answers
        .as_ref()
        .and_then(|answers| answers.of(Probe::StaleRefused))
        .unwrap_or_else(|| panic!("{:?}", examined.unfinished()))
}

mod extended {
    use super::*;

    /// Every API server behind a shared address must be observed to refuse. An unreachable one is reported.
    #[tokio::test]
    async fn every_api_server_behind_one_address_is_tried() {
        let plane = start_guarded_plane("address").for_this_test();
        let objects = ObjectFixture::on(plane).await;
        let more = [
            plane.start_extra_apiserver(&[]),
            plane.start_extra_apiserver(&["--disable-admission-plugins=ValidatingAdmissionPolicy"]),
        ];
        let first = SocketAddr::from(([127, 0, 0, 1], plane.port()));
        let [good, unenforcing] = more
            .each_ref()
            .map(|server| SocketAddr::from(([127, 0, 0, 1], server.port)));
        for server in &more {
            objects.operator_at(server.port).await;
        }
        // API servers on one host share an identity Lease, so simulate the Lease of a second host.
        let identity = "apiserver.kubernetes.io/identity=kube-apiserver";
        eventually("the API server's identity Lease", async || {
            plane
                .kubectl(
                    &[
                        "get",
                        "leases",
                        "-n",
                        "kube-system",
                        "-l",
                        identity,
                        "-o",
                        "name",
                    ],
                    "",
                )
                .lines()
                .count()
                == 1
        })
        .await;
        let renew_other_server = |renewed: Timestamp| {
            let lease = json!({
                "apiVersion": "coordination.k8s.io/v1",
                "kind": "Lease",
                "metadata": {
                    "name": "apiserver-another",
                    "namespace": "kube-system",
                    "labels": {"apiserver.kubernetes.io/identity": "kube-apiserver"},
                },
                "spec": {
                    "holderIdentity": "another",
                    "leaseDurationSeconds": 3600,
                    "renewTime": MicroTime(renewed),
                },
            });
            plane.kubectl(&["apply", "-f", "-"], &lease.to_string());
        };
        let config = objects.operator_config(plane.port()).await;
        let examine = async |targets: &[SocketAddr]| {
            let balancer = Proxy::round_robin(targets.to_vec()).await;
            let servers =
                ApiServers::At(vec![balancer.address.to_string()], Box::new(config.clone()));
            let examined = objects
                .backend(spec("PodIdentity"), GuardMode::Enforce)
                .with_servers(servers)
                .examine_now(&ExamineRequest::default())
                .await
                .unwrap();
            examined
                .answers
                .as_ref()
                .unwrap_or_else(|| panic!("{:?}", examined.unfinished()))
                .of(Probe::StaleRefused)
                .cloned()
                .unwrap()
        };
        renew_other_server(Timestamp::now() - SignedDuration::from_mins(30));
        assert_eq!(
            examine(&[first]).await,
            Outcome::Passed,
            "a dead server's stale Lease is ignored"
        );
        renew_other_server(Timestamp::now());
        assert_eq!(examine(&[first, good]).await, Outcome::Passed);
        let failed = examine(&[first, unenforcing]).await;
        assert!(
            matches!(&failed, Outcome::Failed(ProbeFailure::Accepted, reason)
                if reason.contains(", running since 20") && reason.contains("accepts a write")),
            "{failed:?}"
        );
        let alone = examine(&[first]).await;
        assert!(
            matches!(&alone, Outcome::Inconclusive(reason)
                if reason.starts_with("2 API servers share 127.0.0.1:") && reason.contains("reached 1 of them")),
            "{alone:?}"
        );
    }

    #[tokio::test]
    async fn a_cluster_that_is_too_old_for_policies_is_named_by_its_version() {
        let objects = ObjectFixture::on(&DEDICATED_PLANE).await;
        let since_36 = if has_mutating_policy() {
            ",MutatingAdmissionPolicy"
        } else {
            ""
        };
        let without = format!(
            "ValidatingAdmissionPolicy,ValidatingAdmissionWebhook,MutatingAdmissionWebhook{since_36}"
        );
        let old = DEDICATED_PLANE.start_extra_apiserver(&[
            "--runtime-config=admissionregistration.k8s.io/v1=false",
            &format!("--disable-admission-plugins={without}"),
        ]);
        let backend = Kubernetes::new(
            objects.operator_at(old.port).await,
            objects.lab.namespace.clone(),
            "objects".into(),
            serde_json::from_value(spec("PodIdentity")).unwrap(),
            GuardMode::Enforce,
        );

        let examined = backend
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap();

        let message = examined.unfinished().unwrap();
        assert!(
            message.contains("this cluster (Kubernetes v1.")
                && message.contains("to Kubernetes 1.30 or later"),
            "{message}"
        );
    }

    #[tokio::test]
    async fn one_server_that_ignores_the_policies_refutes_the_proof() {
        let objects = ObjectFixture::on(&DEDICATED_PLANE).await;
        let unenforcing = DEDICATED_PLANE
            .start_extra_apiserver(&["--disable-admission-plugins=ValidatingAdmissionPolicy"]);
        let client = objects.operator_at(unenforcing.port).await;

        let examined = examine_with(&objects, "unenforcing", client).await;

        let outcome = stale_write(&examined);
        assert!(
            matches!(outcome, Outcome::Failed(ProbeFailure::Accepted, reason)
                if reason.contains("API server unenforcing accepts")),
            "{outcome:?}"
        );
        let (findings, proven) = conclude(&examined, None, Some(1), Timestamp::now());
        assert!(findings.stale_accepted().is_some() && proven.is_none());
    }

    #[tokio::test]
    async fn an_unreachable_server_makes_the_proof_inconclusive() {
        let objects = ObjectFixture::on(&DEDICATED_PLANE).await;
        let client = Client::try_from(objects.operator_config(reserve_port()).await).unwrap();

        let examined = examine_with(&objects, "gone", client).await;

        let outcome = stale_write(&examined);
        assert!(
            matches!(outcome, Outcome::Inconclusive(reason) if reason.contains("API server gone")),
            "{outcome:?}"
        );
    }

    #[tokio::test]
    async fn two_servers_that_enforce_the_policies_pass() {
        let objects = ObjectFixture::on(&DEDICATED_PLANE).await;
        let second = DEDICATED_PLANE.start_extra_apiserver(&[]);
        let client = objects.operator_at(second.port).await;

        let examined = examine_with(&objects, "second", client).await;

        assert_eq!(stale_write(&examined), &Outcome::Passed);
    }
}

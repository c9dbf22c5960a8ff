//! Proofs with several API servers, each of which loads policies independently.

use super::*;

/// An API server that does not enforce the policies is detected, even if all others do.
#[tokio::test]
async fn every_api_server_is_tried() {
    let plane = start_guarded_plane("two").for_this_test();
    let objects = ObjectFixture::on(plane).await;
    let at_7 = owner(7, "worker-a", Some(objects.uid("worker-a")));
    let others = [
        plane.start_extra_apiserver(&[]),
        plane.start_extra_apiserver(&["--disable-admission-plugins=ValidatingAdmissionPolicy"]),
    ];
    let clients = [
        objects.operator_at(others[0].port).await,
        objects.operator_at(others[1].port).await,
    ];
    let first = ("first".to_owned(), objects.operator.clone());
    let second = ("second".to_owned(), clients[0].clone());
    let unenforcing = ("unenforcing".to_owned(), clients[1].clone());
    let backend_with = |servers: Vec<(String, Client)>| {
        objects
            .backend(spec("PodIdentity"), GuardMode::Enforce)
            .with_servers(ApiServers::These(servers))
    };
    assert_eq!(
        backend_with(vec![]).activate_now(&at_7).await,
        Ok(Activation::Activated)
    );
    let examine = async |servers| {
        backend_with(servers)
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap()
    };
    let good = examine(vec![first.clone(), second.clone()]).await;
    assert_eq!(
        good.answers.as_ref().unwrap().of(Probe::StaleRefused),
        Some(&Outcome::Passed),
        "{:?}",
        good.unfinished()
    );
    let bad = examine(vec![first.clone(), second, unenforcing]).await;
    let failed = bad
        .answers
        .as_ref()
        .unwrap()
        .of(Probe::StaleRefused)
        .unwrap();
    assert!(
        matches!(failed, Outcome::Failed(ProbeFailure::Accepted, reason)
            if reason.contains("API server unenforcing accepts")),
        "{failed:?}"
    );
    let (findings, proven) = conclude(&bad, None, Some(1), Timestamp::now());
    assert!(findings.stale_accepted().is_some() && proven.is_none());
    // A cluster that is too old for policies is identified by its version.
    let since_36 = if has_mutating_policy() {
        ",MutatingAdmissionPolicy"
    } else {
        ""
    };
    let without = format!(
        "ValidatingAdmissionPolicy,ValidatingAdmissionWebhook,MutatingAdmissionWebhook{since_36}"
    );
    let old = plane.start_extra_apiserver(&[
        "--runtime-config=admissionregistration.k8s.io/v1=false",
        &format!("--disable-admission-plugins={without}"),
    ]);
    let spec_of = |spec: Value| serde_json::from_value::<KubernetesBoundary>(spec).unwrap();
    let old = Kubernetes::new(
        objects.operator_at(old.port).await,
        objects.lab.namespace.clone(),
        "objects".into(),
        spec_of(spec("PodIdentity")),
        GuardMode::Enforce,
    );
    let message = old
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap()
        .unfinished()
        .unwrap();
    assert!(
        message.contains("this cluster (Kubernetes v1.")
            && message.contains("to Kubernetes 1.30 or later"),
        "{message}"
    );
    // An unreachable API server makes the result inconclusive.
    let [_, stopped] = others;
    drop(stopped);
    let gone = examine(vec![first, ("gone".to_owned(), clients[1].clone())]).await;
    assert!(
        matches!(gone.answers.as_ref().unwrap().of(Probe::StaleRefused), Some(Outcome::Inconclusive(reason))
            if reason.contains("API server gone"))
    );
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
}

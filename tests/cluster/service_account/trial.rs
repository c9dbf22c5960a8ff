//! Whether mode Enforce is safe for a controller. The warnings come from the real policy; a stand-in kubelet
//! serves them as the pods' logs.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use fencedlock_core::api::conditions::find;
use fencedlock_lab::{
    lease::acquired_at,
    requests::{JSON, Requester},
    service_account::{BOUNDARY, Fixture, LOCK, Replica},
};
use fencedlock_testkit::eventually;
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::MicroTime, jiff::Timestamp};
use rustls::{
    ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::TcpListener,
};
use tokio_rustls::TlsAcceptor;

/// A node that is named like the namespace, and the log of each of its pods.
struct Kubelet<'a> {
    fixture: &'a Fixture,
    logs: Arc<Mutex<HashMap<String, String>>>,
}

impl<'a> Kubelet<'a> {
    async fn start(fixture: &'a Fixture) -> Self {
        let lab = &fixture.lab;
        let certs = lab.plane.kubeconfig.with_file_name("certs");
        let chain = vec![CertificateDer::from_pem_file(certs.join("apiserver.crt")).unwrap()];
        let key = PrivateKeyDer::from_pem_file(certs.join("apiserver.key")).unwrap();
        let provider = rustls::crypto::aws_lc_rs::default_provider();
        let config = ServerConfig::builder_with_provider(provider.into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(chain, key)
            .unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let node = json!({"metadata": {"name": lab.namespace}, "status": {
            "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": listener.local_addr().unwrap().port()}}}});
        let created = Requester::new(lab.admin.clone())
            .send("POST", "/api/v1/nodes", JSON, &node)
            .await;
        assert_eq!(created.status, 201, "{created:?}");
        let logs = Arc::default();
        tokio::spawn(serve(listener, Arc::new(config).into(), Arc::clone(&logs)));
        Self { fixture, logs }
    }

    /// Starts a pod once the API server warns under the present spec.
    async fn run(&self, name: &str) -> Replica {
        let Fixture { lab, .. } = self.fixture;
        eventually("a second to pass after the warnings began", async || {
            let boundary = lab.boundaries().get(BOUNDARY).await.unwrap();
            let conditions = boundary
                .status
                .map(|status| status.conditions)
                .unwrap_or_default();
            find(&conditions, "WarningsActive").is_some_and(|active| {
                active.observed_generation == boundary.metadata.generation
                    && active.last_transition_time.0.as_second() < Timestamp::now().as_second()
            })
        })
        .await;
        let pod = self.fixture.pod(name).await;
        let path = format!("/api/v1/namespaces/{}/pods/{name}/binding", lab.namespace);
        let binding =
            json!({"metadata": {"name": name}, "target": {"kind": "Node", "name": lab.namespace}});
        assert_eq!(
            Requester::new(lab.admin.clone())
                .send("POST", &path, JSON, &binding)
                .await
                .status,
            201
        );
        let started = Timestamp::from_second(Timestamp::now().as_second()).unwrap();
        self.fixture
            .report_status(
                &pod,
                "Running",
                json!({"running": {"startedAt": started.to_string()}}),
            )
            .await;
        self.log(&pod, Timestamp::now(), "starting");
        pod
    }

    fn log(&self, pod: &Replica, at: Timestamp, line: &str) {
        self.logs
            .lock()
            .unwrap()
            .entry(pod.name.clone())
            .or_default()
            .push_str(&format!("{at} {line}\n"));
    }

    /// Creates a ConfigMap as the pod in a dry run, and returns the response's status and warnings.
    async fn write(&self, pod: &Replica, name: &str) -> (u16, String) {
        let path = format!("{}?dryRun=All", self.fixture.config_maps_path());
        let reply = pod
            .requester()
            .send("POST", &path, JSON, &json!({"metadata": {"name": name}}))
            .await;
        (reply.status, reply.warnings.join(" "))
    }

    /// Runs a controller that writes `certificate` before its election, and `work` before its grant.
    /// `logs_election` is whether it logs the warning that its election gets.
    async fn start_and_lead(&self, name: &str, term: i32, logs_election: bool) {
        let pod = self.run(name).await;
        self.log(
            &pod,
            Timestamp::now(),
            &self.write(&pod, "certificate").await.1,
        );
        // The grant follows the election too quickly for a test to write in between.
        let (_, warning) = self.write(&pod, "work").await;
        assert!(warning.contains("has no active grant"), "{warning}");
        let lease = format!(
            "/apis/coordination.k8s.io/v1/namespaces/{}/leases/{LOCK}?dryRun=All",
            self.fixture.lab.namespace
        );
        let hold = async |holder: &str| {
            pod.requester()
                .merge(&lease, json!({"spec": {"holderIdentity": holder}}))
                .await
                .warnings
                .join(" ")
        };
        assert_eq!(hold("").await, "", "a release gets no warning");
        let election_warning = hold(name).await;
        let elected = Timestamp::now();
        if logs_election {
            self.log(&pod, elected, &election_warning);
        }
        self.log(&pod, elected + Duration::from_secs(2), &warning);
        self.fixture
            .lab
            .lease(LOCK)
            .put(Some(name), Some(term), Some(MicroTime(elected)))
            .await;
        assert_eq!(hold(name).await, "", "a renewal gets no warning");
    }
}

/// Answers `GET /containerLogs/NAMESPACE/POD/CONTAINER`.
async fn serve(listener: TcpListener, tls: TlsAcceptor, logs: Arc<Mutex<HashMap<String, String>>>) {
    while let Ok((stream, _)) = listener.accept().await {
        let mut stream = BufReader::new(tls.accept(stream).await.unwrap());
        let mut request = String::new();
        while !request.ends_with("\r\n\r\n") && stream.read_line(&mut request).await.unwrap() > 0 {}
        assert!(request.contains("timestamps=true"), "{request}");
        let log = logs
            .lock()
            .unwrap()
            .get(request.split('/').nth(3).unwrap())
            .cloned();
        let (status, body) = log.map_or(("404 Not Found", String::new()), |log| ("200 OK", log));
        let response = format!(
            "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        stream.write_all(response.as_bytes()).await.unwrap();
        stream.flush().await.unwrap();
    }
}

async fn until_statement(fixture: &Fixture, expected: &str) -> String {
    fixture
        .lab
        .until_shown(expected, async || {
            let status = fixture.lab.fencedlock(&["status", LOCK]);
            status
                .lines()
                .find(|line| line.contains(expected))
                .map(str::to_owned)
                .ok_or(status)
        })
        .await
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn safe_needs_a_pod_that_started_and_won_without_a_write_before_its_election() {
        let fixture = Fixture::new().await;
        let lab = &fixture.lab;
        lab.apply_templates(
            "fencedlock",
            &["election-warning"],
            &["--set", &fixture.chart_values()],
        );
        let kubelet = Kubelet::start(&fixture).await;
        let only_pod = fixture.pod("first").await;
        lab.lease(LOCK)
            .put(Some("first"), Some(0), acquired_at(0))
            .await;
        fixture.declare("Observe", json!({})).await;
        let _operator = fixture.operator(Duration::ZERO).await;
        until_statement(&fixture, "no pod has started and won the election").await;

        kubelet.start_and_lead("second", 1, true).await;
        fixture.force_delete(&only_pod).await;
        let statement =
            until_statement(&fixture, "would refuse the writes before the election").await;
        let exception: Value =
            serde_saphyr::from_str(statement.split_once("exceptions: ").unwrap().1).unwrap();
        assert_eq!(exception["names"], json!(["certificate"]), "{statement}");

        let patch = |spec: Value| {
            let patch = json!({"spec": spec}).to_string();
            lab.plane.kubectl(
                &[
                    "patch",
                    "writeboundary",
                    BOUNDARY,
                    "-n",
                    &lab.namespace,
                    "--type=merge",
                    "-p",
                    &patch,
                ],
                "",
            );
        };
        patch(json!({"serviceAccount": {"exceptions": [exception]}}));
        until_statement(&fixture, "no pod has started and won the election").await;
        kubelet.start_and_lead("silent", 2, false).await;
        until_statement(
            &fixture,
            "unknown at api-writes: pod silent did not log the warning",
        )
        .await;
        kubelet.start_and_lead("third", 3, true).await;
        until_statement(&fixture, "safe at api-writes: pod third started and won").await;

        let standby = kubelet.run("fourth").await;
        kubelet.logs.lock().unwrap().remove("fourth");
        until_statement(&fixture, "the log of pod fourth cannot be read").await;

        patch(json!({"mode": "Enforce"}));
        eventually("the guard to enforce", async || {
            kubelet.write(&standby, "work").await.0 == 403
        })
        .await;
        assert_eq!(kubelet.write(&standby, "certificate").await.0, 201);
    }
}

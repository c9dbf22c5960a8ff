//! An admission webhook that holds requests until the test releases them. A validating webhook runs after the
//! admission policies, so a request that it holds has already passed the guard.

use std::{io, sync::Arc};

use fencedlock_lab::{
    Lab,
    requests::{JSON, Requester},
    service_account::{Fixture, Replica},
};
use fencedlock_testkit::{TIMEOUT, eventually};
use k8s_openapi::ByteString;
use rustls::{
    ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::mpsc,
    task::JoinHandle,
    time::timeout,
};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

/// A ConfigMap with the label that the webhook selects.
pub fn held_config_map(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "labels": {"held": "true"}}})
}

/// A pod's creation of the ConfigMap `late`, which has passed the guard and waits at a webhook.
pub struct HeldWrite {
    review: Review,
    status: JoinHandle<u16>,
}

impl HeldWrite {
    pub async fn start(fixture: &Fixture, pod: &Replica) -> Self {
        let mut webhook = Webhook::install(&fixture.lab, "Validating").await;
        let (sender, path) = (pod.requester(), fixture.config_maps_path());
        let create = async move {
            sender
                .send("POST", &path, JSON, &held_config_map("late"))
                .await
                .status
        };

        let status = tokio::spawn(create);
        Self {
            review: webhook.next_review().await,
            status,
        }
    }

    /// Lets the write continue, and waits until it is stored.
    pub async fn finish(self) {
        self.review.allow().await;
        assert_eq!(self.status.await.unwrap(), 201);
    }
}

/// Holds ConfigMap writes in one namespace: all of them in the mutating phase, and those with the label
/// `held=true` in the validating phase. Dry runs pass immediately.
pub struct Webhook {
    reviews: mpsc::UnboundedReceiver<Review>,
}

impl Webhook {
    /// Registers a `Mutating` or `Validating` webhook, and waits until the API server calls it.
    pub async fn install(lab: &Lab, phase: &'static str) -> Self {
        // The test control plane's serving certificate is valid for the loopback address.
        let certs = lab.plane.kubeconfig.with_file_name("certs");
        let certificate = std::fs::read(certs.join("apiserver.crt")).unwrap();
        let key = PrivateKeyDer::from_pem_file(certs.join("apiserver.key")).unwrap();
        let chain = vec![CertificateDer::from_pem_slice(&certificate).unwrap()];
        let provider = rustls::crypto::aws_lc_rs::default_provider();
        let config = ServerConfig::builder_with_provider(provider.into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(chain, key)
            .unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}/", listener.local_addr().unwrap());
        let (sender, reviews) = mpsc::unbounded_channel();
        tokio::spawn(serve(listener, Arc::new(config).into(), phase, sender));

        let configuration = json!({
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": format!("{phase}WebhookConfiguration"),
            "metadata": {"name": lab.namespace},
            "webhooks": [{
                "name": "hold.example.com",
                "admissionReviewVersions": ["v1"],
                "sideEffects": "None",
                "timeoutSeconds": 30,
                "clientConfig": {"url": url, "caBundle": ByteString(certificate)},
                "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": lab.namespace}},
                // In the mutating phase, a collection delete has no object to select by label.
                "objectSelector": (phase == "Validating").then(|| json!({"matchLabels": {"held": "true"}})),
                "rules": [{
                    "apiGroups": [""],
                    "apiVersions": ["v1"],
                    "operations": ["*"],
                    "resources": ["configmaps"],
                }],
            }],
        });
        lab.plane
            .kubectl(&["create", "-f", "-"], &configuration.to_string());
        let admin = Requester::new(lab.admin.clone());
        let path = format!("/api/v1/namespaces/{}/configmaps?dryRun=All", lab.namespace);
        eventually("the webhook to be called", async || {
            let reply = admin
                .send("POST", &path, JSON, &held_config_map("probe"))
                .await;
            assert_eq!(reply.status, 201, "{reply:?}");
            reply.warnings.iter().any(|warning| warning.contains(phase))
        })
        .await;
        Self { reviews }
    }

    pub async fn next_review(&mut self) -> Review {
        timeout(TIMEOUT, self.reviews.recv())
            .await
            .expect("a request reaches the webhook")
            .unwrap()
    }
}

async fn serve(
    listener: TcpListener,
    tls: TlsAcceptor,
    phase: &'static str,
    reviews: mpsc::UnboundedSender<Review>,
) {
    while let Ok((stream, _)) = listener.accept().await {
        let handshake = tls.accept(stream);
        let reviews = reviews.clone();
        tokio::spawn(async move {
            let review = Review::read(handshake.await?).await?;
            if review.request["dryRun"] == true {
                review.respond(&[phase]).await;
            } else {
                let _ = reviews.send(review);
            }
            io::Result::Ok(())
        });
    }
}

/// A held admission request.
pub struct Review {
    pub request: Value,
    /// The webhook's timeout or the time left until the write's deadline, whichever is shorter.
    pub seconds_left: u64,
    stream: TlsStream<TcpStream>,
}

impl Review {
    async fn read(mut stream: TlsStream<TcpStream>) -> io::Result<Self> {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            head.push(stream.read_u8().await?.to_ascii_lowercase().into());
        }
        let number_after = |prefix: &str| -> u64 {
            let (_, rest) = head.split_once(prefix).unwrap();
            rest.split(|c: char| !c.is_ascii_digit())
                .next()
                .unwrap()
                .parse()
                .unwrap()
        };
        let mut body = vec![0; number_after("content-length: ") as usize];
        stream.read_exact(&mut body).await?;
        let request = serde_json::from_slice::<Value>(&body)?["request"].take();
        Ok(Self {
            request,
            seconds_left: number_after("?timeout="),
            stream,
        })
    }

    /// Admits the request, unless the API server has already cancelled it.
    pub async fn allow(self) {
        self.respond(&[]).await;
    }

    async fn respond(mut self, warnings: &[&str]) {
        let body = json!({
            "apiVersion": "admission.k8s.io/v1",
            "kind": "AdmissionReview",
            "response": {"uid": self.request["uid"], "allowed": true, "warnings": warnings},
        });
        let response = format!("HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n{body}");
        let _ = self.stream.write_all(response.as_bytes()).await;
        let _ = self.stream.shutdown().await;
    }

    /// Waits until the API server abandons its call to the webhook.
    pub async fn until_cancelled(&mut self) {
        timeout(TIMEOUT, self.stream.read_u8())
            .await
            .expect("the API server cancels the call")
            .unwrap_err();
    }
}

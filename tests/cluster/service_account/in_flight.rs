//! Tests the drain's assumptions about the API server: how long an admitted write can stay in flight, and
//! whether it outlives its client. No fencedlock code is involved.

use std::{
    process::Stdio,
    time::{Duration, Instant},
};

use fencedlock_lab::{
    Lab,
    requests::{JSON, MERGE, Requester},
};
use fencedlock_testkit::{eventually, proxy::Proxy, tools::tool};
use futures::future::join_all;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, Client, Config, ResourceExt,
    config::{KubeConfigOptions, Kubeconfig},
};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    process::{Child, Command},
};

use super::webhook::{Webhook, held_config_map};

const WRITE_DEADLINE_SECONDS: u64 = 34;
/// A webhook call takes at most 30 s, so a slow mutating webhook first uses up this much of the deadline.
const INJECTED_DELAY_SECONDS: u64 = 18;

fn config_maps(lab: &Lab) -> Api<ConfigMap> {
    Api::namespaced(lab.admin.clone(), &lab.namespace)
}

async fn admin_without_retries(lab: &Lab) -> Requester {
    let file = Kubeconfig::read_from(&lab.plane.kubeconfig).unwrap();
    let mut config = Config::from_custom_kubeconfig(file, &KubeConfigOptions::default())
        .await
        .unwrap();
    config.default_retry = false;
    Requester::new(Client::try_from(config).unwrap())
}

fn start_kubectl(lab: &Lab, args: &[&str]) -> Child {
    let mut command = Command::new("setpriv");
    command
        .args(["--pdeathsig", "KILL"])
        .arg(tool("kubectl"))
        .args(args);
    command.env("KUBECONFIG", &lab.plane.kubeconfig);
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap()
}

/// Starts a client process that creates a ConfigMap through `server`.
async fn start_create(lab: &Lab, server: &str, name: &str) -> Child {
    let path = format!("/api/v1/namespaces/{}/configmaps", lab.namespace);
    let mut client = start_kubectl(
        lab,
        &["create", "--server", server, "--raw", &path, "-f", "-"],
    );
    client
        .stdin
        .take()
        .unwrap()
        .write_all(held_config_map(name).to_string().as_bytes())
        .await
        .unwrap();
    client
}

mod extended {
    use super::*;

    /// A collection delete has no such deadline, and serves as the negative control. Each of its objects passes
    /// admission separately. Run with `--nocapture` to see the measured times.
    #[tokio::test]
    async fn single_object_writes_expire_after_34_seconds() {
        let lab = Lab::new().await;
        let admin = admin_without_retries(&lab).await;
        let path = format!("/api/v1/namespaces/{}/configmaps", lab.namespace);
        for name in ["update", "patch", "delete", "collection"] {
            assert_eq!(
                admin
                    .send("POST", &path, JSON, &held_config_map(name))
                    .await
                    .status,
                201
            );
        }
        let mut expected = config_maps(&lab)
            .list(&Default::default())
            .await
            .unwrap()
            .items;
        expected.retain(|object| object.name_any() != "collection");
        let mut mutating = Webhook::install(&lab, "Mutating").await;
        let mut validating = Webhook::install(&lab, "Validating").await;

        let mut updated = held_config_map("update");
        updated["data"] = json!({"late": "true"});
        let requests = [
            ("POST", "?", JSON, held_config_map("create")),
            ("PUT", "/update?", JSON, updated),
            ("PATCH", "/patch?", MERGE, json!({"data": {"late": "true"}})),
            ("DELETE", "/delete?", JSON, Value::Null),
            (
                "DELETE",
                "?fieldSelector=metadata.name%3Dcollection&",
                JSON,
                Value::Null,
            ),
        ];
        let send = join_all(
            requests
                .iter()
                .map(async |(method, target, content_type, body)| {
                    let started = Instant::now();
                    // A client cannot extend the deadline.
                    let reply = admin
                        .send(
                            method,
                            &format!("{path}{target}timeout=5m"),
                            content_type,
                            body,
                        )
                        .await;
                    println!(
                        "{method} {target}: {} after {:.2?}",
                        reply.status,
                        started.elapsed()
                    );
                    reply.status == 200 || reply.status == 201
                }),
        );
        let hold = async {
            let mut reviews = Vec::new();
            for _ in &requests {
                reviews.push(mutating.next_review().await);
            }
            tokio::time::sleep(Duration::from_secs(INJECTED_DELAY_SECONDS)).await;
            join_all(reviews.drain(..).map(|review| review.allow())).await;
            for _ in &requests {
                let mut review = validating.next_review().await;
                let is_single = review.request["oldObject"]["metadata"]["name"] != "collection";
                let has_deadline =
                    INJECTED_DELAY_SECONDS + review.seconds_left <= WRITE_DEADLINE_SECONDS;
                assert_eq!(
                    has_deadline, is_single,
                    "{} s left for {}",
                    review.seconds_left, review.request
                );
                if is_single {
                    review.until_cancelled().await;
                }
                reviews.push(review);
            }
            join_all(reviews.into_iter().map(|review| review.allow())).await;
        };
        let (succeeded, ()) = tokio::join!(send, hold);
        assert_eq!(succeeded, [false, false, false, false, true]);
        assert_eq!(
            config_maps(&lab)
                .list(&Default::default())
                .await
                .unwrap()
                .items,
            expected
        );
    }

    /// So the drain cannot take a former owner's exit for the end of its requests.
    #[tokio::test]
    async fn dead_clients_write_survives_only_if_a_proxy_keeps_the_connection_open() {
        let lab = Lab::new().await;
        let mut webhook = Webhook::install(&lab, "Validating").await;
        let api_server = ([127, 0, 0, 1], lab.plane.port()).into();
        let tcp_proxy = Proxy::to(api_server).await;
        let mut http_proxy = start_kubectl(&lab, &["proxy", "--port=0"]);
        let mut output = BufReader::new(http_proxy.stdout.take().unwrap()).lines();
        let banner = output.next_line().await.unwrap().unwrap();

        // This write is held first and released last, so a webhook timeout cannot explain the cancellations.
        let mut client =
            start_create(&lab, &format!("https://{}", tcp_proxy.address), "kept-open").await;
        let kept_open = webhook.next_review().await;
        tcp_proxy.drop_silently();
        client.kill().await.unwrap();

        for (name, server) in [
            ("direct", format!("https://{api_server}")),
            ("tcp-proxy", format!("https://{}", tcp_proxy.address)),
            (
                "http-proxy",
                format!("http://{}", banner.rsplit(' ').next().unwrap()),
            ),
        ] {
            let mut client = start_create(&lab, &server, name).await;
            let mut review = webhook.next_review().await;
            client.kill().await.unwrap();
            review.until_cancelled().await;
            review.allow().await;
        }

        kept_open.allow().await;
        eventually("the dead client's write", async || {
            config_maps(&lab).get("kept-open").await
        })
        .await;
        let stored = config_maps(&lab).list(&Default::default()).await.unwrap();
        assert_eq!(
            stored.iter().map(ResourceExt::name_any).collect::<Vec<_>>(),
            ["kept-open"]
        );
    }
}

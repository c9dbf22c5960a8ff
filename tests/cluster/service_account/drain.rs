//! Races a former owner's write against the question whether the API servers still execute it.
//!
//! Each race has a twin that does not ask, mostly through `inFlight: Ignore`.

use std::{collections::BTreeSet, io, net::SocketAddr, sync::Arc, time::Duration};

use fencedlock_kubernetes::objects::ApiServers;
use fencedlock_lab::{
    requests::{JSON, Requester},
    service_account::{ACCOUNT, BOUNDARY, ENDLESS, Fixture, Replica, activate},
};
use fencedlock_registry::BuiltInBackends;
use fencedlock_store::{Activation, Backend, Backends, ExamineRequest, Handover, Owner};
use fencedlock_test_servers::BackendExt;
use fencedlock_testkit::{eventually, proxy::Proxy};
use k8s_openapi::{
    api::core::v1::ConfigMap, apimachinery::pkg::apis::meta::v1::MicroTime, jiff::Timestamp,
};
use kube::{Api, Client, ResourceExt, api::Patch, client::Body};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream, tcp::OwnedReadHalf},
    sync::watch,
    task::JoinHandle,
};

use super::webhook::{HeldWrite, Webhook, held_config_map};

const LIST: &str = "/debug/api_priority_and_fairness/dump_requests";
const COUNTS: &str = "/debug/api_priority_and_fairness/dump_priority_levels";
const IDENTITY_LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
const EXECUTING: &str = "still executing";

/// Repeats the activation until the drain continues for a reason that contains `cause`. Fails if the fence opens.
async fn until_waiting(backend: &dyn Backend, owner: &Owner, cause: &str) {
    eventually(cause, async || {
        match backend.activate(owner, true).await.unwrap() {
            Handover::Draining(message) if message.contains(cause) => Ok(()),
            other @ (Handover::Draining(_) | Handover::Finished(Activation::Blocked(_))) => {
                Err(other)
            }
            other => panic!("expected a drain because of {cause:?}: {other:?}"),
        }
    })
    .await;
}

/// Sends a request whose answer does not matter. Aborting the task closes its connection.
fn start_request(pod: &Replica, method: &str, path: &str, body: &Value) -> JoinHandle<()> {
    let request = http::Request::builder()
        .method(method)
        .uri(path)
        .header("Content-Type", JSON);
    let request = request
        .body(Body::from(body.to_string().into_bytes()))
        .unwrap();

    let client = pod.client.clone();
    tokio::spawn(async move { drop(client.send(request).await) })
}

/// The revision at which a ConfigMap was stored, if it was.
async fn revision(fixture: &Fixture, name: &str) -> Option<u64> {
    let api = Api::<ConfigMap>::namespaced(fixture.lab.admin.clone(), &fixture.lab.namespace);
    api.get_opt(name)
        .await
        .unwrap()?
        .resource_version()?
        .parse()
        .ok()
}

/// Admits the successor, and returns the revision of its first write.
async fn first_write(
    fixture: &Fixture,
    backend: &dyn Backend,
    successor: &Replica,
    epoch: u64,
) -> u64 {
    activate(backend, &successor.owner(epoch)).await;

    let reply = fixture.try_write(successor).await;
    reply.body["metadata"]["resourceVersion"]
        .as_str()
        .expect(&reply.message)
        .parse()
        .unwrap()
}

async fn backend_at(fixture: &Fixture, servers: &[(&str, &Client)]) -> Arc<dyn Backend> {
    let servers = servers
        .iter()
        .map(|(name, client)| ((*name).to_owned(), (*client).clone()));
    let boundary = fixture.lab.boundaries().get(BOUNDARY).await.unwrap();

    let backends = fixture
        .backends(ENDLESS)
        .with_servers(ApiServers::These(servers.collect()));
    backends.reader(&boundary).unwrap()
}

/// A client that gets a fixed answer for one path.
fn answering(client: &Client, path: &'static str, status: u16, text: String) -> Client {
    let client = client.clone();
    let service = tower::service_fn(move |request: http::Request<Body>| {
        let (client, text) = (client.clone(), text.clone());
        async move {
            if request.uri().path() != path {
                return client.send(request).await;
            }
            Ok(http::Response::builder()
                .status(status)
                .body(Body::from(text.into_bytes()))
                .unwrap())
        }
    });
    Client::new(service, "default")
}

/// What the former owner does while a webhook delays its write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FormerOwner {
    Waits,
    /// Its pod is gone, but a proxy or a lost network keeps the request alive.
    ExitsUnnoticed,
    DeletesCollection,
}

#[tokio::test]
async fn a_delayed_write_is_stored_before_the_successors_first_one() {
    let fixture = Fixture::new().await;
    let (_, mut former) = fixture.after_takeover(json!({})).await;
    let path = fixture.config_maps_path();
    let proxy = Proxy::to(([127, 0, 0, 1], fixture.lab.plane.port()).into()).await;
    let mut webhook = Webhook::install(&fixture.lab, "Validating").await;
    let behaviours = [
        FormerOwner::Waits,
        FormerOwner::ExitsUnnoticed,
        FormerOwner::DeletesCollection,
    ];
    let races = behaviours
        .into_iter()
        .flat_map(|behaviour| [(behaviour, "Drain"), (behaviour, "Ignore")]);

    for (epoch, (behaviour, in_flight)) in (3..).zip(races) {
        let spec = json!({"serviceAccount": {"inFlight": in_flight}});
        fixture.lab.patch_boundary(BOUNDARY, spec).await;
        let backend = fixture.backend(ENDLESS).await;
        let next = fixture.pod(&format!("pod{epoch}")).await;
        let name = format!("late{epoch}");

        let proxied = former.at(fixture.lab.plane, proxy.address.port()).await;
        let request = start_request(&proxied, "POST", &path, &held_config_map(&name));
        let mut review = webhook.next_review().await;
        match behaviour {
            FormerOwner::Waits => {}
            FormerOwner::ExitsUnnoticed => {
                proxy.drop_silently();
                request.abort();
                fixture.force_delete(&former).await;
            }
            FormerOwner::DeletesCollection => {
                review.allow().await;
                request.await.unwrap();
                let collection = format!("{path}?fieldSelector=metadata.name%3D{name}");
                start_request(&former, "DELETE", &collection, &json!({}));
                review = webhook.next_review().await;
            }
        }
        let before = revision(&fixture, &name).await;

        let is_late = if in_flight == "Drain" {
            until_waiting(&*backend, &next.owner(epoch), EXECUTING).await;
            assert!(!fixture.write(&next).await, "{behaviour:?}");
            review.allow().await;
            first_write(&fixture, &*backend, &next, epoch).await;
            revision(&fixture, &name).await == before
        } else {
            first_write(&fixture, &*backend, &next, epoch).await;
            let is_pending = revision(&fixture, &name).await == before;
            review.allow().await;
            is_pending
        };

        eventually("the delayed write", async || {
            revision(&fixture, &name).await != before
        })
        .await;
        assert_eq!(is_late, in_flight == "Ignore", "{behaviour:?}");
        former = next;
    }
}

/// The race with a slow etcd has the case in which such a write is stored.
#[tokio::test]
async fn a_write_that_is_cancelled_at_a_webhook_ends_the_drain_and_is_never_stored() {
    let fixture = Fixture::new().await;
    let (_, former) = fixture.after_takeover(json!({})).await;
    let next = fixture.pod("next").await;
    let backend = fixture.backend(ENDLESS).await;
    let mut webhook = Webhook::install(&fixture.lab, "Validating").await;
    let request = start_request(
        &former,
        "POST",
        &fixture.config_maps_path(),
        &held_config_map("late"),
    );
    let mut review = webhook.next_review().await;
    until_waiting(&*backend, &next.owner(3), EXECUTING).await;

    request.abort();
    review.until_cancelled().await;
    first_write(&fixture, &*backend, &next, 3).await;
    review.allow().await;

    assert!(fixture.write(&next).await);
    assert_eq!(revision(&fixture, "late").await, None);
}

/// A write that will be refused is listed too, for as long as a mutating webhook delays it.
#[tokio::test]
async fn a_write_that_arrives_after_the_first_reading_does_not_prolong_the_drain() {
    let fixture = Fixture::new().await;
    let (_, former) = fixture.after_takeover(json!({})).await;
    let next = fixture.pod("next").await;
    let backend = fixture.backend(ENDLESS).await;
    let in_flight = HeldWrite::start(&fixture, &former).await;
    until_waiting(&*backend, &next.owner(3), EXECUTING).await;

    let mut mutating = Webhook::install(&fixture.lab, "Mutating").await;
    let object = json!({"metadata": {"name": "stale"}});
    let request = start_request(&former, "POST", &fixture.config_maps_path(), &object);
    let review = mutating.next_review().await;
    in_flight.finish().await;
    activate(&*backend, &next.owner(3)).await;

    review.allow().await;
    request.await.unwrap();
    assert_eq!(revision(&fixture, "stale").await, None);
}

#[tokio::test]
async fn another_operator_process_continues_the_drain_for_the_next_successor() {
    let fixture = Fixture::new().await;
    let (_, former) = fixture.after_takeover(json!({})).await;
    let (exits, waits) = (fixture.pod("exits").await, fixture.pod("waits").await);
    let in_flight = HeldWrite::start(&fixture, &former).await;
    until_waiting(&*fixture.backend(ENDLESS).await, &exits.owner(3), EXECUTING).await;

    let backend = fixture.backend(ENDLESS).await;
    until_waiting(&*backend, &waits.owner(4), EXECUTING).await;
    let observed = backend.observe().await.unwrap().fence.unwrap();
    let reported = backend
        .report(&ExamineRequest::default())
        .await
        .unwrap()
        .fence
        .unwrap();
    assert_eq!(observed.epoch.get(), 4);
    assert_eq!(
        reported.epoch.get(),
        2,
        "a status must not show a draining epoch as activated"
    );

    in_flight.finish().await;
    first_write(&fixture, &*backend, &waits, 4).await;
}

#[tokio::test]
async fn a_pod_whose_request_may_not_have_arrived_waits_the_full_time() {
    let fixture = Fixture::new().await;
    let (former, owner) = fixture.after_takeover(json!({})).await;
    let backend = fixture.backend(ENDLESS).await;

    // A proxy keeps a request of the first term.
    let proxy = Proxy::to(([127, 0, 0, 1], fixture.lab.plane.port()).into()).await;
    let proxied = former.at(fixture.lab.plane, proxy.address.port()).await;
    proxy.hold(true);
    let object = json!({"metadata": {"name": "kept"}});
    let request = start_request(&proxied, "POST", &fixture.config_maps_path(), &object);

    until_waiting(&*backend, &former.owner(3), "former owner's pod").await;
    proxy.hold(false);
    request.await.unwrap();
    assert_eq!(revision(&fixture, "kept").await, None);

    // Twin: without the wait, the fence cannot tell such a request from one of the new term.
    proxy.hold(true);
    let request = start_request(&proxied, "POST", &fixture.config_maps_path(), &object);
    let successors = first_write(
        &fixture,
        &*fixture.backend(Duration::ZERO).await,
        &former,
        3,
    )
    .await;
    proxy.hold(false);
    request.await.unwrap();
    assert!(revision(&fixture, "kept").await > Some(successors));

    let restarted = fixture.pod("restarted").await;
    let container = json!({"name": "app", "image": "app", "imageID": "", "ready": true, "restartCount": 1,
        "state": {"running": {"startedAt": Timestamp::now() + ENDLESS}}});
    let status = Patch::Merge(json!({"status": {"containerStatuses": [container]}}));
    fixture
        .pods()
        .patch_status("restarted", &Default::default(), &status)
        .await
        .unwrap();
    until_waiting(&*backend, &restarted.owner(4), "has just restarted").await;
    assert!(!fixture.write(&restarted).await && !fixture.write(&owner).await);

    first_write(&fixture, &*backend, &fixture.pod("new").await, 5).await;
}

#[tokio::test]
async fn a_full_drain_asks_no_server_and_covers_every_new_epoch() {
    let fixture = Fixture::new().await;
    let (_, owner) = fixture
        .after_takeover(json!({"inFlight": "FullDrain"}))
        .await;
    let backend = fixture.backend(ENDLESS).await;

    until_waiting(&*backend, &owner.owner(3), "former owner's pod").await;
    assert!(!fixture.write(&owner).await);
    first_write(&fixture, &*fixture.backend(Duration::ZERO).await, &owner, 3).await;
    // Repeating an activation does not close the fence again.
    first_write(&fixture, &*backend, &owner, 3).await;

    let next = fixture.pod("next").await;
    until_waiting(&*backend, &next.owner(4), "FullDrain").await;
    assert!(!fixture.write(&next).await);
}

/// The name of the ConfigMap at which [`start_slow_link`] stops.
const SLOW: &str = "on-its-way-to-etcd";
/// A part of the name of the Role that the barrier creates.
const BARRIER: &str = "canary.vacant";

/// Starts a relay to etcd. When [`SLOW`] is written, it sets `is_stopped`, and forwards no write while that is true.
/// Watches continue, so that the server can confirm the fence.
async fn start_slow_link(etcd: SocketAddr, is_stopped: watch::Sender<bool>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((server, _)) = listener.accept().await {
            tokio::spawn(relay(server, etcd, is_stopped.clone()));
        }
    });
    address
}

async fn relay(
    server: TcpStream,
    etcd: SocketAddr,
    is_stopped: watch::Sender<bool>,
) -> io::Result<()> {
    let (mut from_server, mut to_server) = server.into_split();
    let (mut from_etcd, mut to_etcd) = TcpStream::connect(etcd).await?.into_split();
    let (has_answered, mut answers) = watch::channel(());
    tokio::spawn(async move {
        let mut buffer = vec![0; 64 * 1024];
        while let count @ 1.. = from_etcd.read(&mut buffer).await? {
            if has_slow_write(&buffer[..count]) {
                has_answered.send_replace(());
            }
            to_server.write_all(&buffer[..count]).await?;
        }
        io::Result::Ok(())
    });

    let mut preface = [0; 24];
    from_server.read_exact(&mut preface).await?;
    to_etcd.write_all(&preface).await?;

    loop {
        let frames = read_frames(&mut from_server).await?;
        let is_slow_write = has_slow_write(&frames);
        if is_slow_write {
            answers.mark_unchanged();
            is_stopped.send_replace(true);
        }

        if is_slow_write || String::from_utf8_lossy(&frames).contains(BARRIER) {
            drop(
                is_stopped
                    .subscribe()
                    .wait_for(|is_stopped| !is_stopped)
                    .await,
            );
        }
        to_etcd.write_all(&frames).await?;
        // The cancellation comes too late: the server's watch on this connection already reports the write.
        if is_slow_write {
            answers.changed().await.map_err(io::Error::other)?;
        }
    }
}

/// Reads one HTTP/2 frame, or as many as it takes to have each request's headers together with its data.
/// etcd starts a request's deadline at its headers, and would drop a write that was held back without them.
async fn read_frames(from: &mut OwnedReadHalf) -> io::Result<Vec<u8>> {
    const HEADERS: u8 = 1;
    let mut frames = Vec::new();
    let mut awaiting_data = BTreeSet::new();

    loop {
        let mut head = [0; 9];
        from.read_exact(&mut head).await?;
        let [high, middle, low, kind, _flags, stream @ ..] = head;
        let mut payload = vec![0; u32::from_be_bytes([0, high, middle, low]) as usize];
        from.read_exact(&mut payload).await?;
        frames.extend(head.into_iter().chain(payload));

        if kind == HEADERS {
            awaiting_data.insert(stream);
        } else {
            awaiting_data.remove(&stream);
        }
        if awaiting_data.is_empty() {
            return Ok(frames);
        }
    }
}

fn has_slow_write(data: &[u8]) -> bool {
    String::from_utf8_lossy(data).contains(SLOW)
}

/// The pod at another API server. Its client does not repeat a request that has timed out.
async fn without_retries(fixture: &Fixture, pod: Replica, port: u16) -> Replica {
    let lab = &fixture.lab;
    let server = format!("https://127.0.0.1:{port}");
    let binding = Some((pod.name.as_str(), pod.uid.as_str()));

    let mut config = Requester::config(
        lab.plane,
        Some(&server),
        &lab.admin,
        &lab.namespace,
        ACCOUNT,
        binding,
    )
    .await;
    config.default_retry = false;
    Replica {
        client: Client::try_from(config).unwrap(),
        ..pod
    }
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn a_server_that_may_exist_beside_those_that_answer_causes_the_full_wait() {
        let fixture = Fixture::new().await;
        let (lab, operator) = (&fixture.lab, &fixture.operator_pod);
        fixture.after_takeover(json!({})).await;
        let next = fixture.pod("next").await;
        let boundary = lab.boundaries().get(BOUNDARY).await.unwrap();
        let pod = Some((operator.name.as_str(), operator.uid.as_str()));
        let config = Requester::config(
            lab.plane,
            None,
            &lab.admin,
            &lab.namespace,
            "fencedlock",
            pod,
        )
        .await;

        let backend = |count: usize, servers: &ApiServers| {
            let lease = json!({"metadata": {}, "spec": {"renewTime": MicroTime(Timestamp::now())}});
            let list = json!({"metadata": {}, "items": vec![lease; count]}).to_string();
            let client = answering(&operator.client, IDENTITY_LEASES, 200, list);
            let backends = BuiltInBackends::new(client).with_drain(ENDLESS);
            backends
                .with_servers(servers.clone())
                .reader(&boundary)
                .unwrap()
        };
        // Both addresses lead to one server, as those of a load balancer may.
        let addresses = vec![format!("127.0.0.1:{}", lab.plane.port()); 2];
        let balanced = ApiServers::At(addresses, Box::new(config));

        for (count, servers, cause) in [
            (0, &balanced, "their number is unknown"),
            (2, &balanced, "not all of them could be tested"),
            (2, &ApiServers::Configured, "only one of several"),
        ] {
            until_waiting(&*backend(count, servers), &next.owner(3), cause).await;
        }
        first_write(&fixture, &*backend(1, &balanced), &next, 3).await;
    }

    /// The twins ask only the first server. One test has all races, because an API server is expensive to start.
    #[tokio::test]
    async fn a_write_at_a_second_server_is_awaited_even_if_it_was_cancelled_on_its_way_to_etcd() {
        let fixture = Fixture::privileged().await;
        let plane = fixture.lab.plane;
        let (_, former) = fixture.after_takeover(json!({})).await;
        let is_stopped = watch::Sender::new(false);
        let link = start_slow_link(plane.etcd, is_stopped.clone()).await;
        let overrides = format!(
            "--etcd-servers-overrides=/configmaps#http://{link},rbac.authorization.k8s.io/roles#http://{link}"
        );
        let server = plane.start_extra_apiserver(&[&overrides]);
        let first = &fixture.operator_pod.client;
        let second = fixture.operator_pod.at(plane, server.port).await.client;
        let readiness =
            || second.request_text(http::Request::get("/readyz").body(Vec::new()).unwrap());
        eventually("the second server to be ready", async || readiness().await).await;
        let asks_both = backend_at(&fixture, &[("first", first), ("second", &second)]).await;
        let asks_first = backend_at(&fixture, &[("first", first)]).await;

        let mut former = without_retries(&fixture, former, server.port).await;
        let races = [
            ("", false),
            ("", true),
            ("?timeout=5s", false),
            ("?timeout=5s", true),
        ];
        for (epoch, (query, is_twin)) in (3..).zip(races) {
            let backend = if is_twin { &*asks_first } else { &*asks_both };
            let next = fixture.pod(&format!("pod{epoch}")).await;
            let name = format!("{SLOW}-{epoch}");
            fixture.until_admitted(&former).await;

            let path = fixture.config_maps_path() + query;
            let request =
                start_request(&former, "POST", &path, &json!({"metadata": {"name": name}}));
            drop(
                is_stopped
                    .subscribe()
                    .wait_for(|is_stopped| *is_stopped)
                    .await,
            );

            // Without a timeout, the client hangs up.
            if query.is_empty() {
                if !is_twin {
                    until_waiting(backend, &next.owner(epoch), EXECUTING).await;
                }
                request.abort();
            }
            drop(request.await);

            if !is_twin {
                until_waiting(
                    backend,
                    &next.owner(epoch),
                    "second may have a cancelled write",
                )
                .await;
                is_stopped.send_replace(false);
            }
            let successors = first_write(&fixture, backend, &next, epoch).await;
            is_stopped.send_replace(false);

            let stored = eventually("the cancelled write", async || {
                revision(&fixture, &name).await
            })
            .await;
            assert_eq!(stored > successors, is_twin, "{query}");
            former = without_retries(&fixture, next, server.port).await;
        }
    }

    #[tokio::test]
    async fn a_server_without_a_usable_list_causes_the_full_wait_and_is_named() {
        let fixture = Fixture::new().await;
        fixture.after_takeover(json!({})).await;
        let next = fixture.pod("next").await;
        let operator = &fixture.operator_pod.client;

        let levels = |count: usize| format!("WaitingRequests, ExecutingRequests\n0, {count}\n");
        let header = "ArriveTime, UserName, Verb, APIPath\n".to_owned();

        for (path, status, text, cause) in [
            (LIST, 403, String::new(), "may not get"),
            (LIST, 200, "<html>".to_owned(), "unknown format"),
            (LIST, 200, header, "omits the operator's own request"),
            (COUNTS, 404, String::new(), "status 404"),
            (COUNTS, 200, levels(65), "could delay its other clients"),
        ] {
            let odd = answering(operator, path, status, text);

            let backend = backend_at(&fixture, &[("good", operator), ("odd", &odd)]).await;
            for cause in ["API server odd does not list its requests", cause] {
                until_waiting(&*backend, &next.owner(3), cause).await;
            }
        }

        assert!(!fixture.write(&next).await);
        let busy = answering(operator, COUNTS, 200, levels(64));
        first_write(
            &fixture,
            &*backend_at(&fixture, &[("busy", &busy)]).await,
            &next,
            3,
        )
        .await;
    }
}

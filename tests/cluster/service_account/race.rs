//! The stale-leader race with two replicas of unmodified kube-controller-manager and its default election
//! timing. Writes are counted in the API server's audit log.

use std::{
    fs::{self, File},
    process::{Child, Command},
    time::Duration,
};

use fencedlock_lab::{
    requests::{JSON, Requester},
    service_account::{ACCOUNT, Fixture, LOCK, Replica},
};
use fencedlock_testkit::{eventually, tools::tool};
use kube::{api::ListParams, config::Kubeconfig};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

/// The number of ReplicaSets in a race. Each needs one pod.
const REPLICA_SETS: usize = 12;

/// A process that runs the ReplicaSet controller with a pod's token and hostname.
struct Controller {
    pod: Replica,
    process: Child,
}

impl Controller {
    async fn start(fixture: &Fixture, name: &str) -> Self {
        let lab = &fixture.lab;
        let pod = fixture.pod(name).await;
        let mut config = json!(Kubeconfig::read_from(&lab.plane.kubeconfig).unwrap());
        config["users"][0]["user"] = json!({"token": pod.token});
        let kubeconfig = lab
            .plane
            .kubeconfig
            .with_file_name(format!("{}-{name}.kubeconfig", lab.namespace));
        fs::write(&kubeconfig, config.to_string()).unwrap();
        let log = kubeconfig.with_extension("log");
        println!("log of {name}: {}", log.display());
        // The election identity starts with the hostname, so each replica needs a UTS namespace.
        let process = Command::new("unshare")
            .args([
                "--map-root-user",
                "--uts",
                "sh",
                "-c",
                r#"hostname "$0" && exec "$@""#,
                name,
            ])
            .args(["setpriv", "--pdeathsig", "KILL"])
            .arg(tool("kube-controller-manager"))
            .args([
                "--controllers=replicaset",
                "--secure-port=0",
                "--kubeconfig",
            ])
            .arg(kubeconfig)
            .args([
                "--leader-elect-resource-namespace",
                &lab.namespace,
                "--leader-elect-resource-name",
                LOCK,
            ])
            .stderr(File::create(log).unwrap())
            .spawn()
            .expect("unshare from util-linux is installed");
        Self { pod, process }
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process), signal).unwrap();
    }

    fn sent(&self, write: &Value) -> bool {
        write["user"]["extra"]["authentication.kubernetes.io/pod-uid"][0] == self.pod.uid
    }

    /// Waits for this replica's first accepted write, and returns its position in [`writes`].
    async fn first_write(&mut self, fixture: &Fixture) -> usize {
        eventually("the leader's first write", async || {
            assert_eq!(
                self.process.try_wait().unwrap(),
                None,
                "{} exited: see its log",
                self.pod.name
            );
            writes(fixture)
                .iter()
                .position(|write| self.sent(write) && is_accepted(write))
        })
        .await
    }
}

impl Drop for Controller {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The account's writes in order of completion, except for Leases and Events, which are never fenced.
fn writes(fixture: &Fixture) -> Vec<Value> {
    let user = format!("system:serviceaccount:{}:{ACCOUNT}", fixture.lab.namespace);
    let mut requests = fixture.lab.plane.requests_of(&user);
    requests.retain(|request| {
        !matches!(request["verb"].as_str(), Some("get" | "list" | "watch"))
            && !matches!(
                request["objectRef"]["resource"].as_str(),
                Some("leases" | "events")
            )
    });
    requests
}

fn is_accepted(write: &Value) -> bool {
    write["responseStatus"]["code"].as_u64().unwrap() < 300
}

fn is_refused_by_guard(write: &Value) -> bool {
    write["responseStatus"]["message"]
        .as_str()
        .is_some_and(|text| text.contains("has no active grant"))
}

async fn create_replica_set(fixture: &Fixture, number: usize) {
    let labels = json!({"work": number.to_string()});
    let object = json!({"metadata": {"name": format!("work-{number}")}, "spec": {
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "x"}]}},
    }});
    let path = format!(
        "/apis/apps/v1/namespaces/{}/replicasets",
        fixture.lab.namespace
    );
    let reply = Requester::new(fixture.lab.admin.clone())
        .send("POST", &path, JSON, &object)
        .await;
    assert_eq!(reply.status, 201, "{reply:?}");
}

/// A stale write is a write of the former leader that completes after its successor's first one.
#[derive(Debug)]
struct RaceResult {
    stale_accepted: usize,
    stale_refused: usize,
    pods_created: usize,
}

async fn race(fixture: &Fixture, is_guarded: bool) -> RaceResult {
    let namespace = &fixture.lab.namespace;
    let role = "--clusterrole=system:controller:replicaset-controller";
    let account = format!("--serviceaccount={namespace}:{ACCOUNT}");
    fixture.lab.plane.kubectl(
        &["create", "clusterrolebinding", namespace, role, &account],
        "",
    );

    let mut former = Controller::start(fixture, "first").await;
    create_replica_set(fixture, 0).await;
    former.first_write(fixture).await;
    if is_guarded {
        fixture
            .lab
            .until(LOCK, "an active grant", |s| {
                s.recorded().is_some_and(|r| r.is_active())
            })
            .await;
    }
    let mut successor = Controller::start(fixture, "second").await;
    former.signal(Signal::STOP);
    create_replica_set(fixture, 1).await;
    let takeover = successor.first_write(fixture).await;

    // The former leader keeps working until its renew deadline of 10 s has passed.
    former.signal(Signal::CONT);
    for number in 2..REPLICA_SETS {
        create_replica_set(fixture, number).await;
    }
    eventually("the former leader to exit", async || {
        former.process.try_wait().unwrap()
    })
    .await;
    eventually("one pod per ReplicaSet", async || {
        fixture
            .pods()
            .list(&ListParams::default().labels("work"))
            .await
            .unwrap()
            .items
            .len()
            == REPLICA_SETS
    })
    .await;

    let writes = writes(fixture);
    let stale = || writes[takeover..].iter().filter(|write| former.sent(write));
    let creates_pod =
        |write: &&Value| write["verb"] == "create" && write["objectRef"]["resource"] == "pods";
    RaceResult {
        stale_accepted: stale().filter(|write| is_accepted(write)).count(),
        stale_refused: stale().filter(|write| is_refused_by_guard(write)).count(),
        pods_created: writes
            .iter()
            .filter(creates_pod)
            .filter(|write| is_accepted(write))
            .count(),
    }
}

/// The races run one after the other, because the controller acts on all namespaces.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs kube-controller-manager: make test-cluster VARIANT=controllers"]
async fn stalled_controller_manager_makes_stale_writes_only_without_the_guard() {
    let fixture = Fixture::privileged().await;
    let operator = fixture.operator(Duration::from_secs(2)).await;
    fixture.declare("Enforce", json!({})).await;
    let guarded = race(&fixture, true).await;
    println!("with the guard: {guarded:?}");
    assert_eq!(
        (guarded.stale_accepted, guarded.pods_created),
        (0, REPLICA_SETS)
    );
    assert!(
        guarded.stale_refused > 0,
        "the former leader attempted no write"
    );
    operator.stop().await;

    let unguarded = race(&Fixture::privileged().await, false).await;
    println!("without the guard: {unguarded:?}");
    assert!(unguarded.stale_accepted > 0 && unguarded.stale_refused == 0);
}

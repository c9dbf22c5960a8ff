//! `helm upgrade` from 812825b and `helm rollback`, with both binaries and a worker that keeps writing.
//!
//! No kubelet runs, so the test replaces the operator's process as a rolling update would.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use fencedlock_core::api::{BoundaryVerdict, Verdict, WriteBoundary};
use fencedlock_lab::{Lab, admin, plane::ControlPlane};
use fencedlock_test_servers::postgres::{Db, sqlstate, text};
use fencedlock_testkit::{
    eventually,
    tools::{CHART, helm},
};
use futures::StreamExt;
use k8s_openapi::{api::apps::v1::Deployment, jiff::Timestamp};
use kube::{
    Api,
    runtime::{WatchStreamExt, watcher},
};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};

use crate::{
    postgres::{boundary, critical_lock},
    worker::worker,
};

const NAMESPACE: &str = "fencedlock";

/// A process that gets SIGTERM at the end, so that a worker also stops its command.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        if let Some(pid) = self.0.id() {
            let _ = kill_process(Pid::from_raw(pid as i32).unwrap(), Signal::TERM);
        }
    }
}

struct Cluster {
    lab: Lab,
    db: Db,
}

impl Cluster {
    /// Runs Helm, and returns its warnings.
    fn helm(&self, args: &[&str]) -> String {
        let kubeconfig = self.lab.plane.kubeconfig.to_str().unwrap();
        let output = helm(
            &[
                args,
                &["--namespace", NAMESPACE, "--kubeconfig", kubeconfig],
            ]
            .concat(),
        );
        let warnings = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "helm {args:?}: {warnings}");
        warnings
    }

    async fn cli(&self, program: &Path, args: &[&str]) -> String {
        let output = Command::new(program)
            .args(args)
            .env("KUBECONFIG", &self.lab.plane.kubeconfig)
            .output();
        String::from_utf8(output.await.unwrap().stdout).unwrap()
    }

    /// Starts a replica with the Deployment's environment. Its image must name the program's version.
    async fn operator(&self, program: &Path, pod: &str) -> Process {
        let deployments = Api::<Deployment>::namespaced(self.lab.admin.clone(), NAMESPACE);
        let deployment = deployments.get("fencedlock").await.unwrap();
        let container = deployment
            .spec
            .unwrap()
            .template
            .spec
            .unwrap()
            .containers
            .remove(0);
        let version = self.cli(program, &["--version"]).await;
        assert_eq!(container.image, Some(version.trim().replace(' ', ":")));
        let variables = container
            .env
            .into_iter()
            .flatten()
            .filter_map(|env| Some((env.name, env.value?)));
        let mut command = Command::new(program);
        command
            .arg("operator")
            .envs(variables)
            .env_remove("FENCEDLOCK_LISTEN")
            .env("POD_NAME", pod);
        command
            .env("RUST_LOG", "warn,kube=off")
            .env("KUBECONFIG", self.lab.kubeconfig_of("fencedlock", || ()));
        Process(command.spawn().unwrap())
    }

    /// Starts a worker that counts in the table, and exits at the first refused write.
    fn worker(&self, program: &Path) -> Process {
        let script = r#"while psql "$URL" -qXc "update t set v = v::int + 1 where id = 1"; do sleep 0.2; done; exit 1"#;
        let mut command = Command::new(program);
        command.args([
            "run", "--lock", "a", "-n", NAMESPACE, "--", "sh", "-c", script,
        ]);
        command
            .env("URL", self.db.url(&self.db.writer))
            .env("KUBECONFIG", worker(&self.lab));
        Process(command.spawn().unwrap())
    }

    /// Waits until `pod` leads and has proven the guard, and the worker has written since. `programs` must agree.
    async fn assert_served_by(&self, pod: &str, worker: &mut Process, programs: [&Path; 2]) {
        let holder = [
            "get",
            "lease/fencedlock-heartbeat",
            "-n",
            NAMESPACE,
            "-o=jsonpath={.spec.holderIdentity}",
        ];
        eventually("the heartbeat", async || {
            self.lab.plane.try_kubectl(&holder, "").1.starts_with(pod)
        })
        .await;
        let since = Timestamp::now();
        let is_proven_again = |boundary: Option<&WriteBoundary>| {
            boundary
                .and_then(|boundary| boundary.status.as_ref())
                .is_some_and(|status| {
                    status.verdict == Some(BoundaryVerdict::Proven)
                        && status
                            .proof
                            .as_ref()
                            .is_some_and(|proof| proof.proven_at.0 > since)
                })
        };
        self.lab
            .until_boundary("db", "a new proof", is_proven_again)
            .await;
        self.lab
            .until("a", "Enforced", |status| {
                status.verdict == Some(Verdict::Enforced)
            })
            .await;
        let count = async || text(&self.db.admin, "select v from t where id = 1").await;
        let before = count().await;
        eventually("a write", async || {
            assert_eq!(
                worker.0.try_wait().unwrap(),
                None,
                "{pod}: the worker has stopped"
            );
            count().await != before
        })
        .await;
        assert_eq!(
            sqlstate(
                &self.db.session(&self.db.writer).await,
                "update t set v = v"
            )
            .await,
            "FL001"
        );
        for program in programs {
            let status = self.cli(program, &["status", "a", "-n", NAMESPACE]).await;
            let has_doubt = status.contains("operator is running") || status.contains("heartbeat");
            assert!(
                status.contains("Enforced") && !has_doubt,
                "{pod}, {program:?}: {status}"
            );
        }
    }

    /// Collects every verdict of the lock from now on, with its reason.
    fn record_verdicts(&self) -> Arc<Mutex<BTreeSet<String>>> {
        let verdicts = Arc::new(Mutex::new(BTreeSet::new()));
        let seen = Arc::clone(&verdicts);
        let locks = watcher(self.lab.locks(), watcher::Config::default())
            .default_backoff()
            .applied_objects();
        tokio::spawn(locks.for_each(move |lock| {
            if let Some(status) = lock.ok().and_then(|lock| lock.status) {
                seen.lock().unwrap().insert(format!(
                    "{:?} {}",
                    status.verdict.unwrap(),
                    status.reason.unwrap()
                ));
            }
            std::future::ready(())
        }));
        verdicts
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the binary of 812825b: make test-compat"]
async fn a_worker_keeps_writing_through_an_upgrade_and_a_rollback() {
    let release = PathBuf::from(
        std::env::var_os("OLDER_RELEASE").expect("the output of hack/setup/older-release.sh"),
    );
    let (older, newer) = (
        &*release.join("fencedlock"),
        Path::new(env!("CARGO_BIN_EXE_fencedlock")),
    );
    let plane = ControlPlane::start("rollback").for_this_test();
    let lab = Lab {
        plane,
        namespace: NAMESPACE.into(),
        admin: admin(plane).await,
    };
    let cluster = Cluster {
        lab,
        db: Db::new().await,
    };
    let Cluster { lab, db } = &cluster;
    db.admin
        .batch_execute("update t set v = '0'")
        .await
        .unwrap();

    cluster.helm(&[
        "install",
        "fencedlock",
        release.join("chart").to_str().unwrap(),
        "--create-namespace",
    ]);
    plane.kubectl(&["wait", "--for=condition=Established", "crd", "--all"], "");
    lab.share_secret(db).await;
    let mut spec = boundary(db, "Enforce");
    spec["deletionPolicy"] = "Open".into();
    spec["proof"]["maxAge"] = "1m".into();
    lab.declare_boundary("db", spec).await;
    lab.declare_spec("a", critical_lock()).await;
    let first = cluster.operator(older, "installed").await;
    let mut worker = cluster.worker(older);
    cluster
        .assert_served_by("installed", &mut worker, [older, newer])
        .await;
    let grant = lab
        .locks()
        .get("a")
        .await
        .unwrap()
        .status
        .unwrap()
        .grant
        .unwrap();
    let verdicts = cluster.record_verdicts();

    let warnings = cluster.helm(&["upgrade", "fencedlock", CHART, "--reuse-values"]);
    assert!(!warnings.contains("older definition"), "{warnings}");
    let second = cluster.operator(newer, "upgraded").await;
    drop(first);
    cluster
        .assert_served_by("upgraded", &mut worker, [older, newer])
        .await;

    let warnings = cluster.helm(&["rollback", "fencedlock"]);
    for expected in [
        "older definition drops",
        "spec.postgres.transactions",
        "status.replication",
    ] {
        assert!(warnings.contains(expected), "{warnings}");
    }
    let _third = cluster.operator(older, "rolled-back").await;
    drop(second);
    cluster
        .assert_served_by("rolled-back", &mut worker, [older, newer])
        .await;
    let policy = [
        "get",
        "writeboundary/db",
        "-n",
        NAMESPACE,
        "-o=jsonpath={.spec.deletionPolicy}",
    ];
    assert_eq!(plane.kubectl(&policy, ""), "Open");
    assert_eq!(
        lab.locks()
            .get("a")
            .await
            .unwrap()
            .status
            .unwrap()
            .grant
            .as_ref(),
        Some(&grant)
    );
    assert_eq!(
        *verdicts.lock().unwrap(),
        BTreeSet::from(["Enforced AllBoundariesProven".to_owned()])
    );

    let former = db
        .session_with_claim(&lab.claim(grant.epoch.get(), grant.holder.as_str()))
        .await;
    assert_eq!(sqlstate(&former, "update t set v = v").await, "ok");
    drop(worker);
    let mut successor = cluster.worker(newer);
    lab.until("a", "a takeover", |status| {
        status
            .grant
            .as_ref()
            .is_some_and(|next| next.epoch > grant.epoch && next.state == grant.state)
    })
    .await;
    cluster
        .assert_served_by("rolled-back", &mut successor, [older, newer])
        .await;
    assert_eq!(sqlstate(&former, "update t set v = v").await, "FL002");
}

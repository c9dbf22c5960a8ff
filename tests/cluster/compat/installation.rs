//! An installation whose operator, workers and commands are processes, so that each can be of another version.
//!
//! No kubelet runs, so a test replaces the operator's process as a rolling update would.

use std::path::{Path, PathBuf};

use fencedlock_core::{
    api::{BoundaryVerdict, Verdict, WriteBoundary},
    epoch::grant::{Grant, GrantState},
};
use fencedlock_lab::{Lab, admin, plane::ControlPlane};
use fencedlock_test_servers::postgres::{Db, sqlstate, text};
use fencedlock_testkit::{eventually, stored::last_release, tools::helm};
use k8s_openapi::{api::apps::v1::Deployment, jiff::Timestamp};
use kube::Api;
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};

use crate::{
    postgres::{boundary, critical_lock},
    worker::worker,
};

pub const NAMESPACE: &str = "fencedlock";

/// Returns the folder with the last release's `fencedlock` and `chart`.
pub fn last_release_files() -> PathBuf {
    let folder =
        std::env::var_os("OLDER_RELEASE").expect("the output of hack/setup/older-release.sh");
    let folder = PathBuf::from(folder);

    let expected = format!("release-{}", last_release().version);
    assert!(folder.ends_with(&expected), "{folder:?} is not {expected}");
    folder
}

/// A process that gets SIGTERM at the end, so that a worker also stops its command.
pub struct Process(pub Child);

impl Drop for Process {
    fn drop(&mut self) {
        if let Some(pid) = self.0.id() {
            let _ = kill_process(Pid::from_raw(pid as i32).unwrap(), Signal::TERM);
        }
    }
}

/// A control plane with the chart, and the lock `a` with a boundary in a database.
pub struct Installation {
    pub lab: Lab,
    pub db: Db,
}

impl Installation {
    /// Installs the chart on a control plane of this name. It starts no operator.
    pub async fn new(name: &str, chart: &Path) -> Self {
        let plane = ControlPlane::start(name).for_this_test();
        let lab = Lab {
            plane,
            namespace: NAMESPACE.into(),
            admin: admin(plane).await,
        };
        let installation = Self {
            lab,
            db: Db::new().await,
        };
        let Self { lab, db } = &installation;

        installation.helm(&[
            "install",
            "fencedlock",
            chart.to_str().unwrap(),
            "--create-namespace",
        ]);
        plane.kubectl(&["wait", "--for=condition=Established", "crd", "--all"], "");

        db.admin
            .batch_execute("update t set v = '0'")
            .await
            .unwrap();
        lab.share_secret(db).await;
        let mut spec = boundary(db, "Enforce");
        spec["deletionPolicy"] = "Open".into();
        spec["proof"]["maxAge"] = "1m".into();
        lab.declare_boundary("db", spec).await;
        lab.declare_spec("a", critical_lock()).await;

        installation
    }

    /// Returns the lock's current grant.
    pub async fn grant(&self) -> Grant {
        let lock = self.lab.locks().get("a").await.unwrap();
        lock.status.unwrap().grant.unwrap()
    }

    /// Returns the SQLSTATE of a write with the claim of this grant, or "ok".
    pub async fn write_as(&self, grant: &Grant) -> String {
        let claim = self.lab.claim(grant.epoch.get(), grant.holder.as_str());
        sqlstate(
            &self.db.session_with_claim(&claim).await,
            "update t set v = v",
        )
        .await
    }

    /// Waits for an active grant with a higher epoch.
    pub async fn until_takeover(&self, former: &Grant) {
        self.lab
            .until("a", "a takeover", |status| {
                status.grant.as_ref().is_some_and(|next| {
                    next.epoch > former.epoch && next.state == GrantState::Active
                })
            })
            .await;
    }

    /// Runs Helm, and returns its warnings.
    pub fn helm(&self, args: &[&str]) -> String {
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

    /// Runs a command as an administrator, and returns its exit code and all that it printed.
    pub async fn cli(&self, program: &Path, args: &[&str]) -> (i32, String) {
        let output = Command::new(program)
            .args(args)
            .env("KUBECONFIG", &self.lab.plane.kubeconfig)
            .output()
            .await
            .unwrap();

        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.code().unwrap(), printed)
    }

    /// Starts a replica with the Deployment's environment. Its image must name the program's version.
    pub async fn operator(&self, program: &Path, pod: &str) -> Process {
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
        let (_, version) = self.cli(program, &["--version"]).await;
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
    pub fn worker(&self, program: &Path) -> Process {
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
    pub async fn assert_served_by(&self, pod: &str, worker: &mut Process, programs: [&Path; 2]) {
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
            let (_, status) = self.cli(program, &["status", "a", "-n", NAMESPACE]).await;
            let has_doubt = status.contains("operator is running") || status.contains("heartbeat");
            assert!(
                status.contains("Enforced") && !has_doubt,
                "{pod}, {program:?}: {status}"
            );
        }
    }
}

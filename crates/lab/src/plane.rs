//! A real control plane. Its launcher exits when its standard input closes, so no process outlives the tests.

use std::{
    cell::RefCell,
    io::{BufRead, BufReader, Write},
    path::{Path, PathBuf},
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
    sync::{Mutex, OnceLock, PoisonError},
};

use fencedlock_testkit::{eventually_blocking, repository, reserve_port, scratch_dir, tools::tool};
use serde_json::Value;

/// A running control plane.
pub struct ControlPlane {
    pub kubeconfig: PathBuf,
    pub audit_log: PathBuf,
    pub etcd: std::net::SocketAddr,
    dir: PathBuf,
    apiserver: u64,
    launcher: Mutex<(Child, ChildStdin, BufReader<ChildStdout>)>,
}

/// Copies a directory with its permissions: etcd refuses one that others can read.
fn copy(from: &Path, to: &Path) {
    assert!(
        Command::new("cp")
            .arg("-a")
            .args([from, to])
            .status()
            .unwrap()
            .success()
    );
}

impl ControlPlane {
    /// The control plane that all tests share.
    pub fn shared() -> &'static Self {
        static SHARED: OnceLock<ControlPlane> = OnceLock::new();
        SHARED.get_or_init(|| {
            let plane = Self::start("shared");
            plane.install_crds();
            plane
        })
    }

    /// Starts a dedicated control plane, without the fencedlock CRDs.
    pub fn start(name: &str) -> Self {
        let dir = scratch_dir().join(format!("plane-{name}-{}", std::process::id()));
        let tools = tool("kube-apiserver");
        let mut child = Command::new(tool("controlplane"))
            .arg("--dir")
            .arg(&dir)
            .arg("--audit")
            .env("KUBEBUILDER_ASSETS", tools.parent().unwrap())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::inherit())
            .spawn()
            .expect("the launcher starts");
        let stdin = child.stdin.take().unwrap();
        let mut stdout = BufReader::new(child.stdout.take().unwrap());
        let mut line = String::new();
        stdout.read_line(&mut line).expect("the launcher responds");
        let ready: Value = serde_json::from_str(&line).unwrap_or_else(|e| {
            panic!(
                "the control plane did not start: {e}: {line:?}; logs are in {}",
                dir.display()
            )
        });
        let text = |key: &str| {
            ready[key]
                .as_str()
                .unwrap_or_else(|| panic!("{key} in {line}"))
                .to_owned()
        };
        Self {
            kubeconfig: text("kubeconfig").into(),
            audit_log: text("auditLog").into(),
            etcd: text("etcd").trim_start_matches("http://").parse().unwrap(),
            dir,
            apiserver: ready["pids"]["apiserver"].as_u64().unwrap(),
            launcher: Mutex::new((child, stdin, stdout)),
        }
    }

    /// Gives a dedicated control plane the lifetime that fixtures require. It stops when the calling test's
    /// thread exits, because idle ones would take CPU from all later tests. Its logs are kept.
    pub fn for_this_test(self) -> &'static Self {
        struct KillOnDrop(&'static ControlPlane);
        impl Drop for KillOnDrop {
            fn drop(&mut self) {
                self.0.kill();
            }
        }
        thread_local!(static PLANES: RefCell<Vec<KillOnDrop>> = const { RefCell::new(Vec::new()) });

        let plane = Box::leak(Box::new(self));
        PLANES.with_borrow_mut(|planes| planes.push(KillOnDrop(plane)));
        plane
    }

    /// Kills the launcher, and with it the servers.
    fn kill(&self) {
        let child = &mut self
            .launcher
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .0;
        let _ = child.kill();
        let _ = child.wait();
    }

    /// The API server's port.
    pub fn port(&self) -> u16 {
        let server = kube::config::Kubeconfig::read_from(&self.kubeconfig)
            .unwrap()
            .clusters[0]
            .cluster
            .clone()
            .unwrap()
            .server
            .unwrap();
        server.parse::<http::Uri>().unwrap().port_u16().unwrap()
    }

    /// Sends a command to the launcher: `stop-apiserver`, `start-apiserver`, `stop` or `start`.
    pub fn command(&self, command: &str) {
        let mut launcher = self.launcher.lock().unwrap();
        writeln!(launcher.1, "{command}").unwrap();
        let mut line = String::new();
        launcher.2.read_line(&mut line).unwrap();
        assert!(line.contains("\"ok\""), "{command}: {line}");
    }

    /// Backs up etcd's data directory while the cluster is stopped, then restarts the cluster.
    pub fn back_up(&self, name: &str) -> PathBuf {
        let backup = self.dir.join(format!("backup-{name}"));
        self.command("stop");
        copy(&self.dir.join("etcd"), &backup);
        self.command("start");
        backup
    }

    /// Replaces etcd's data with a backup.
    pub fn restore(&self, backup: &Path) {
        self.command("stop");
        let data = self.dir.join("etcd");
        std::fs::remove_dir_all(&data).unwrap();
        copy(backup, &data);
        self.command("start");
    }

    /// Starts an additional API server with the same etcd and certificates. It is killed on drop, or when the
    /// calling thread exits.
    pub fn start_extra_apiserver(&self, arguments: &[&str]) -> ExtraApiServer {
        let command_line =
            std::fs::read_to_string(format!("/proc/{}/cmdline", self.apiserver)).unwrap();
        let port = reserve_port();
        let overrides = [
            format!("--secure-port={port}"),
            format!(
                "--audit-log-path={}",
                self.dir.join(format!("audit-{port}.log")).display()
            ),
        ];
        let replaced = |argument: &&str| {
            ["--secure-port=", "--audit-log-path="]
                .iter()
                .any(|start| argument.starts_with(start))
        };
        let log =
            std::fs::File::create(self.dir.join(format!("kube-apiserver-{port}.log"))).unwrap();
        let child = Command::new("setpriv")
            .args(["--pdeathsig", "KILL"])
            .arg(tool("kube-apiserver"))
            .args(
                command_line
                    .split('\0')
                    .skip(1)
                    .filter(|argument| !argument.is_empty() && !replaced(argument)),
            )
            .args(overrides)
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .expect("setpriv from util-linux is installed");
        ExtraApiServer { port, child }
    }

    /// Starts kube-controller-manager with one ServiceAccount per controller. It is killed on drop, or when
    /// the calling thread exits.
    pub fn start_controllers(&self) -> Controllers {
        let log = std::fs::File::create(self.dir.join("kube-controller-manager.log")).unwrap();
        let child = Command::new("setpriv")
            .args(["--pdeathsig", "KILL"])
            .arg(tool("kube-controller-manager"))
            .arg(format!("--kubeconfig={}", self.kubeconfig.display()))
            .args([
                "--use-service-account-credentials",
                "--leader-elect=false",
                "--secure-port=0",
                "--horizontal-pod-autoscaler-sync-period=1s",
            ])
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .expect("setpriv from util-linux is installed");
        Controllers(child)
    }

    /// Runs kubectl as admin, and panics on failure.
    pub fn kubectl(&self, args: &[&str], input: &str) -> String {
        let (ok, output) = self.try_kubectl(args, input);
        assert!(ok, "kubectl {}: {output}", args.join(" "));
        output
    }

    /// Runs kubectl as admin, and returns whether it succeeded and its output.
    pub fn try_kubectl(&self, args: &[&str], input: &str) -> (bool, String) {
        let mut child = Command::new(tool("kubectl"))
            .args(args)
            .env("KUBECONFIG", &self.kubeconfig)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        child
            .stdin
            .take()
            .unwrap()
            .write_all(input.as_bytes())
            .unwrap();
        let output = child.wait_with_output().unwrap();
        (
            output.status.success(),
            String::from_utf8_lossy(&output.stdout).into_owned()
                + &String::from_utf8_lossy(&output.stderr),
        )
    }

    /// Applies the committed CRDs and waits until they are served.
    pub fn install_crds(&self) {
        let crds = repository().join("crds");
        self.kubectl(&["apply", "-f", crds.to_str().unwrap()], "");
        // `kubectl wait` fails on a CRD that has no conditions yet.
        for crd in [
            "crd/fencedlocks.fencedlock.dev",
            "crd/writeboundaries.fencedlock.dev",
        ] {
            eventually_blocking("an established CRD", || {
                self.try_kubectl(
                    &["wait", "--for=condition=Established", "--timeout=5s", crd],
                    "",
                )
                .0
            });
        }
    }

    /// The audit log entries for a user's completed requests.
    pub fn requests_of(&self, user: &str) -> Vec<Value> {
        let log = std::fs::read_to_string(&self.audit_log).unwrap();
        // The shared log grows long, so parse only lines that mention this user.
        let lines = log
            .lines()
            .filter(|line| line.contains(user))
            .filter_map(|line| serde_json::from_str::<Value>(line).ok());
        lines
            .filter(|e| e["stage"] == "ResponseComplete" && e["user"]["username"] == user)
            .collect()
    }
}

impl Drop for ControlPlane {
    /// Applies to dedicated control planes. The shared one exits with the process.
    fn drop(&mut self) {
        self.kill();
        let _ = std::fs::remove_dir_all(&self.dir);
    }
}

/// Controllers that a test started.
pub struct Controllers(Child);

impl Drop for Controllers {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// An additional API server of a control plane.
pub struct ExtraApiServer {
    pub port: u16,
    child: Child,
}

impl Drop for ExtraApiServer {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

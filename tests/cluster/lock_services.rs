//! Locks in Hazelcast, ZooKeeper and etcd, with a real operator. A worker from `examples/lock-services`
//! stalls until another takes over. A restart or restore then resets the service's fencing tokens, and
//! `fencedlock recover` unblocks the lock.

use std::{
    io::{BufRead, BufReader, Read},
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Child, ChildStdout, Command, Stdio},
};

use fencedlock_core::api::{FencedLockStatus, Verdict};
use fencedlock_lab::Lab;
use fencedlock_test_servers::postgres::{Db, sqlstate, until};
use fencedlock_testkit::{eventually_blocking, reserve_port, tools::tool};
use serde_json::json;

use crate::{
    clients::{client_path, receipts_database},
    external_locks::{external_lock, is_owned},
    postgres::boundary,
    recover::recover,
};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ServiceKind {
    Hazelcast,
    ZooKeeper,
    Etcd,
}

/// A dedicated lock service on the loopback address.
struct Service {
    kind: ServiceKind,
    dir: PathBuf,
    ports: [u16; 3],
    server: Option<Child>,
}

/// Builds a command whose process does not outlive the test.
fn supervised_command(path: &Path) -> Command {
    let mut command = Command::new("setpriv");
    command
        .args(["--pdeathsig", "KILL"])
        .arg(path)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null());
    command
}

fn java() -> Command {
    let mut command = supervised_command(Path::new("java"));
    let classes = [
        client_path("lock-services/lib").join("*"),
        client_path("java-library/fencedlock.jar"),
    ];
    command
        .args([
            "-Xmx300m",
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            "-cp",
        ])
        .arg(std::env::join_paths(classes).unwrap());
    command
}

impl Service {
    fn start(kind: ServiceKind) -> Self {
        let ports = [(); 3].map(|()| reserve_port());
        let dir = std::env::temp_dir().join(format!("fencedlock-{kind:?}-{}", std::process::id()));
        std::fs::create_dir_all(dir.join("data")).unwrap();
        let mut service = Self {
            kind,
            dir,
            ports,
            server: None,
        };
        service.run();
        service
    }

    fn run(&mut self) {
        let [port, other, _] = self.ports;
        let data = self.dir.join("data");
        let mut command = match self.kind {
            ServiceKind::Hazelcast => {
                let mut command = java();
                command
                    .arg(format!(
                        "{ROOT}/hack/clients/lock-services/HazelcastMembers.java"
                    ))
                    .args(self.ports.map(|port| port.to_string()));
                command
            }
            ServiceKind::ZooKeeper => {
                let settings = self.dir.join("zoo.cfg");
                let text = format!(
                    "tickTime=500\nclientPortAddress=127.0.0.1\nclientPort={port}\ndataDir={}\n",
                    data.display()
                );
                std::fs::write(&settings, text).unwrap();
                let mut command = java();
                command
                    .args([
                        "-Dzookeeper.admin.enableServer=false",
                        "org.apache.zookeeper.server.ZooKeeperServerMain",
                    ])
                    .arg(settings);
                command
            }
            ServiceKind::Etcd => {
                let clients = format!("http://127.0.0.1:{port}");
                let peers = format!("http://127.0.0.1:{other}");
                let mut command = supervised_command(&tool("etcd"));
                command.args([
                    "--listen-client-urls",
                    &clients,
                    "--advertise-client-urls",
                    &clients,
                    "--listen-peer-urls",
                    &peers,
                ]);
                command
                    .args([
                        "--initial-advertise-peer-urls",
                        &peers,
                        "--initial-cluster",
                        &format!("default={peers}"),
                        "--data-dir",
                    ])
                    .arg(data);
                command
            }
        };
        let mut server = command.spawn().unwrap();
        let mut line = String::new();
        if self.kind == ServiceKind::Hazelcast {
            BufReader::new(server.stdout.take().unwrap())
                .read_line(&mut line)
                .unwrap();
            assert_eq!(line.trim(), "ready");
        }
        self.server = Some(server);
        eventually_blocking("the lock service to start", || {
            TcpStream::connect(("127.0.0.1", port))
        });
    }

    fn stop(&mut self) {
        let Some(mut server) = self.server.take() else {
            return;
        };
        server.kill().unwrap();
        server.wait().unwrap();
    }

    /// Starts the example worker, which takes the fence or is refused.
    fn worker(&self, lock: &str, db: &Db) -> Worker {
        let url = db.url(&db.writer);
        let [one, two, three] = self.ports.map(|port| format!("127.0.0.1:{port}"));
        let mut command = match self.kind {
            ServiceKind::Hazelcast => {
                let mut command = java();
                let server = format!("jdbc:postgresql://127.0.0.1:{}/{}", db.port, db.name);
                let credentials = &db.writer;
                command
                    .arg(format!(
                        "{ROOT}/examples/lock-services/HazelcastWorker.java"
                    ))
                    .env("HAZELCAST", [one, two, three].join(","));
                command.env(
                    "DATABASE_URL",
                    format!("{server}?user={credentials}&password={credentials}&sslmode=disable"),
                );
                command
            }
            ServiceKind::ZooKeeper => {
                let mut command = supervised_command(&client_path("python/bin/python"));
                command
                    .arg(format!("{ROOT}/examples/lock-services/zookeeper.py"))
                    .envs([("ZOOKEEPER", &one), ("DATABASE_URL", &url)]);
                command
            }
            ServiceKind::Etcd => {
                let mut command = supervised_command(&client_path("lock-services/etcd-worker"));
                command.envs([("ETCD", &one), ("DATABASE_URL", &url)]);
                command
            }
        };
        let mut child = command.env("LOCK", lock).spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap());
        let mut first = String::new();
        lines.read_line(&mut first).unwrap();
        Worker {
            child,
            lines,
            first: first.trim().to_owned(),
        }
    }

    /// Rolls the service back, so that it reissues fencing tokens.
    fn roll_back(&mut self, lock: &str, db: &Db) {
        if self.kind == ServiceKind::Hazelcast {
            // Hazelcast keeps its state in memory, so a restart is enough.
            self.stop();
            self.run();
            return;
        }
        let data = self.dir.join("data");
        let backup = self.dir.join("backup");
        self.stop();
        assert!(
            Command::new("cp")
                .arg("-r")
                .args([&data, &backup])
                .status()
                .unwrap()
                .success()
        );
        self.run();
        for _ in 0..2 {
            self.worker(lock, db).claim();
        }
        self.stop();
        std::fs::remove_dir_all(&data).unwrap();
        std::fs::rename(backup, data).unwrap();
        self.run();
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        self.stop();
        let _ = std::fs::remove_dir_all(&self.dir);
    }
}

struct Worker {
    child: Child,
    lines: BufReader<ChildStdout>,
    first: String,
}

impl Worker {
    /// The worker's epoch and name. It must have taken the fence.
    fn claim(&self) -> (u64, String) {
        let claim = self
            .first
            .split_once('=')
            .and_then(|(_, claim)| claim.split_once('@'));
        let (epoch, holder) = claim.unwrap_or_else(|| panic!("{}", self.first));
        (epoch.parse().unwrap(), holder.to_owned())
    }

    fn signal(&self, signal: &str) {
        assert!(
            Command::new("kill")
                .args([&format!("-{signal}"), &self.child.id().to_string()])
                .status()
                .unwrap()
                .success()
        );
    }

    /// Returns the worker's exit code and last output.
    fn wait(&mut self) -> (Option<i32>, String) {
        let mut last = String::new();
        self.lines.read_to_string(&mut last).unwrap();
        (
            self.child.wait().unwrap().code(),
            if self.first.starts_with("FL") {
                self.first.clone()
            } else {
                last
            },
        )
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

async fn is_refused_after_a_stall_and_after_a_restore(kind: ServiceKind) {
    let lab = Lab::new().await;
    let db = receipts_database().await;
    lab.share_secret(&db).await;
    let _operator = lab.operator_with_defaults().await;
    let mut spec = boundary(&db, "Enforce");
    spec["postgres"]["tables"] = json!([{"schema": "public", "name": "receipts"}]);
    lab.declare_boundary("db", spec).await;
    lab.declare_spec("a", external_lock("Ordered", &["db"]))
        .await;
    lab.until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
        .await;
    let lock = format!("{}/a", lab.namespace);
    let writes = async |holder: &str| {
        until(
            &db.admin,
            &format!("select count(*) > 0 from receipts where item = '{holder}'"),
            "t",
        )
        .await
    };

    let mut service = Service::start(kind);
    let mut first = service.worker(&lock, &db);
    let (epoch, holder) = first.claim();
    writes(&holder).await;
    first.signal("STOP");
    let second = service.worker(&lock, &db);
    let (newer, other) = second.claim();
    assert!(newer > epoch, "{newer} {epoch}");
    first.signal("CONT");
    let (code, output) = first.wait();
    assert!(
        code == Some(3) && output.starts_with("FL002"),
        "{code:?} {output}"
    );
    let app = db.session(&db.writer).await;
    let again = format!("select fencedlock.take('{lock}', 0, {epoch}, '{holder}')");
    assert_eq!(
        sqlstate(&app, &again).await,
        "FL002",
        "the former owner's token is refused"
    );
    writes(&other).await;
    drop(second);

    service.roll_back(&lock, &db);
    let (code, output) = service.worker(&lock, &db).wait();
    assert!(
        code == Some(3) && output.starts_with("FL002"),
        "{code:?} {output}"
    );
    let (code, output) = recover(&lab, &["--yes"]);
    assert!(
        code == 0 && output.contains("yes, proven"),
        "{code} {output}"
    );
    let last = service.worker(&lock, &db);
    let (epoch, holder) = last.claim();
    assert!(epoch > 1_000_000);
    writes(&holder).await;
    // `status.owner` truncates long holder names.
    let has_owner = |s: &FencedLockStatus| {
        s.owner
            .as_ref()
            .and_then(|owner| owner.holder.as_deref())
            .is_some_and(|displayed| is_owned(s, epoch, displayed))
    };
    lab.until("a", "its owner", has_owner).await;
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn an_owner_by_hazelcast_is_refused_after_a_stall_and_after_a_restart() {
        is_refused_after_a_stall_and_after_a_restore(ServiceKind::Hazelcast).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_owner_by_zookeeper_is_refused_after_a_stall_and_after_a_restore() {
        is_refused_after_a_stall_and_after_a_restore(ServiceKind::ZooKeeper).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_owner_by_etcd_is_refused_after_a_stall_and_after_a_restore() {
        is_refused_after_a_stall_and_after_a_restore(ServiceKind::Etcd).await;
    }
}

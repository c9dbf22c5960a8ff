//! Unmodified election clients get epochs: client-go, controller-runtime, Python's `kubernetes` and Java's
//! fabric8. Each is killed, replaced and restarted under the same identity. Also covers the example clients
//! of docs/write-a-client.md.

use std::{
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
};

use fencedlock_core::{api::conditions::lock as on, epoch::recorded::GrantState};
use fencedlock_lab::{Lab, RunningOperator, epoch, has_condition, lease::LONG_LEASE};
use fencedlock_memory::{Behaviour, MemoryBackends};
use fencedlock_test_servers::postgres::{Db, text, until};
use fencedlock_testkit::{process::Process, tools::tool};
use serde_json::{Value, json};

use crate::{
    postgres::{boundary, critical_lock},
    revoke::{memory_boundary, revoke},
};

/// An unmodified client-go election, which prints its events as JSON.
struct Elector(Process);

impl Elector {
    fn start(lab: &Lab, id: &str, release: bool) -> Self {
        Self(Process::start(
            Command::new(tool("elector"))
                .arg("--kubeconfig")
                .arg(&lab.plane.kubeconfig)
                .args(["--namespace", &lab.namespace])
                .args(["--lease", "a", "--lock", "a", "--id", id])
                .args(LONG_LEASE)
                .arg(format!("--release-on-cancel={release}")),
        ))
    }

    /// Returns the next event of this kind, skipping others. Panics if the output ends.
    fn next(&mut self, kind: &str) -> Value {
        loop {
            let event: Value = serde_json::from_str(&self.0.line()).unwrap();
            if event["event"] == kind {
                return event;
            }
        }
    }

    fn signal(&self, signal: &str) {
        self.0.signal(signal);
    }
}

/// Each term gets an epoch across a kill, a pause and a release. The worker reads it from the grant for its
/// own term.
#[tokio::test(flavor = "multi_thread")]
async fn an_unmodified_client_go_elector_gets_its_epochs() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    let mut first = Elector::start(&lab, "worker-a", false);
    assert_eq!(first.next("epoch")["epoch"], 1);
    lab.until_active("a", 1, "worker-a").await;

    // After a kill, the next worker takes over when the Lease expires.
    first.signal("KILL");
    lab.lease("a").expire().await;
    let mut second = Elector::start(&lab, "worker-b", true);
    assert_eq!(second.next("epoch")["epoch"], 2);

    // Paused beyond its Lease duration, it is superseded, and notified when it resumes.
    second.signal("STOP");
    lab.lease("a").expire().await;
    let mut third = Elector::start(&lab, "worker-c", true);
    assert_eq!(third.next("epoch")["epoch"], 3);
    second.signal("CONT");
    let lost = second.next("superseded");
    assert_eq!(
        (&lost["epoch"], &lost["by"]),
        (&Value::from(2), &Value::from(3))
    );

    // SIGTERM releases the Lease. Reacquiring it under the same identity starts a new term.
    third.signal("TERM");
    third.next("stopped");
    lab.until("a", "the release", |s| {
        has_condition(s, on::EPOCH_ACTIVE, "False", "Released")
    })
    .await;
    let mut restarted = Elector::start(&lab, "worker-c", true);
    assert_eq!(restarted.next("epoch")["epoch"], 4);
}

/// Path of a client built by `hack/setup/build-clients.sh`.
pub fn client_path(path: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join(".cache/clients")
        .join(path);
    assert!(
        path.exists(),
        "{} is missing: run the suite with make",
        path.display()
    );
    path
}

/// The kubeconfig of a ServiceAccount that may hold Leases: a token, as in a pod. fabric8 cannot read the
/// admin's key.
fn token_kubeconfig(lab: &Lab) -> PathBuf {
    let kubectl = |args: &str| {
        lab.plane.kubectl(
            &args
                .split(' ')
                .chain(["--namespace", &lab.namespace])
                .collect::<Vec<_>>(),
            "",
        )
    };
    lab.kubeconfig_of("worker", || {
        kubectl("create serviceaccount worker");
        kubectl("create role worker --verb=get,create,update,patch --resource=leases.coordination.k8s.io");
        kubectl(&format!(
            "create rolebinding worker --role=worker --serviceaccount={}:worker",
            lab.namespace
        ));
    })
}

/// Starts a controller-runtime manager.
fn start_manager(lab: &Lab, id: Option<&str>, release: bool) -> Process {
    Process::start(
        Command::new(tool("manager"))
            .arg("--from")
            .arg(&lab.plane.kubeconfig)
            .args(["--namespace", &lab.namespace, "--lease", "a"])
            .args(id.map(|id| format!("--id={id}")))
            .arg(format!("--release-on-cancel={release}")),
    )
}

fn start_python_elector(lab: &Lab, id: &str) -> Process {
    let program = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/hack/clients/python/elector.py"
    );
    Process::start(
        Command::new(client_path("python/bin/python"))
            .args([program, &lab.namespace, "a", id])
            .env("KUBECONFIG", &lab.plane.kubeconfig),
    )
}

fn start_java_elector(lab: &Lab, id: &str) -> Process {
    let classes = client_path("java/classes").display().to_string()
        + ":"
        + &client_path("java/lib").join("*").display().to_string();
    Process::start(
        Command::new("java")
            .args(["-cp", &classes, "Elector", &lab.namespace, "a", id])
            .env("KUBECONFIG", token_kubeconfig(lab)),
    )
}

/// Waits for the only line that these three electors print.
fn until_leading(elector: &mut Process) {
    let line = elector.line();
    assert!(line.contains("leading"), "{line:?}");
}

/// The owner that the Lease names now.
async fn holder(lab: &Lab) -> String {
    lab.lease("a")
        .api
        .get("a")
        .await
        .unwrap()
        .spec
        .unwrap()
        .holder_identity
        .unwrap()
}

/// Runs three terms: the first worker is killed, the second stalls, and the first restarts under its old
/// identity. Returns the final leader.
async fn take_over_and_return(lab: &Lab, start: impl Fn(&str) -> Process) -> Process {
    lab.declare("a", "CorrectnessCritical").await;
    let start_leader = async |id: &str, epoch: u64| {
        let mut worker = start(id);
        until_leading(&mut worker);
        lab.until_active("a", epoch, id).await;
        worker
    };
    start_leader("worker-a", 1).await.signal("KILL");
    let second = start_leader("worker-b", 2).await;
    second.signal("STOP");
    let restarted = start_leader("worker-a", 3).await;
    second.signal("CONT");
    restarted
}

/// Checks a second process with the same identity. The Lease cannot distinguish it from the first, so the
/// lock reports that its owner may not be a single process.
async fn assert_duplicate_identity_is_reported(
    lab: &Lab,
    operator: &RunningOperator,
    mut twin: Process,
) {
    until_leading(&mut twin);
    lab.until_idle(operator, "a").await;
    lab.until_active("a", 3, "worker-a").await;
    lab.until_condition("a", on::OWNER_UNIQUE, "Unknown", "NotAPod")
        .await;
}

fn start_example(lab: &Lab, mut command: Command) -> Process {
    command
        .env("KUBECONFIG", crate::worker::worker(lab))
        .envs([("NAMESPACE", lab.namespace.as_str()), ("LOCK", "a")]);
    Process::start(&mut command)
}

/// A database with only the table that the examples write to.
pub async fn receipts_database() -> Db {
    let db = Db::new().await;
    let table = format!(
        "drop table t; create table receipts (item text); alter table receipts owner to {}; grant select, \
         insert on receipts to {}",
        db.owner, db.writer
    );
    db.admin.batch_execute(&table).await.unwrap();
    db
}

/// Revokes an example client's term before its grant is active. The client must exit instead of holding the
/// Lease indefinitely, and get an epoch after a restart.
async fn assert_exits_on_revocation_and_recovers(command: impl Fn(&Lab) -> Command) {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    let receiver = backends.of(&lab.namespace, "db");
    receiver.behave(Behaviour::Refuses);
    let _operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends))
        .await;
    lab.declare_boundary("db", memory_boundary("db")).await;
    lab.declare_spec("a", critical_lock()).await;
    let start = || start_example(&lab, command(&lab));
    let mut first = start();
    lab.until("a", "an epoch that is not active", |s| {
        s.grant
            .as_ref()
            .is_some_and(|g| g.state == GrantState::Pending)
    })
    .await;
    let (exit_code, _, output) = revoke(&lab, &["--timeout", "1s"]);
    assert_eq!(exit_code, 2, "the fence cannot be moved: {output}");
    assert_eq!(first.exit_code().await, Some(3));
    receiver.behave(Behaviour::Honest);
    let mut restarted = start();
    let output = loop {
        let line = restarted.line();
        if line.contains("epoch") {
            break line;
        }
    };
    let lock = lab
        .until("a", "an owner", |s| {
            s.grant
                .as_ref()
                .is_some_and(|g| g.state == GrantState::Active)
        })
        .await;
    assert!(
        output.contains(&epoch(&lock).unwrap().to_string()),
        "{output}"
    );
    // SIGKILL would orphan the shell client's command.
    restarted.signal("TERM");
    restarted.exit_code().await;
}

/// The file in a directory of `.cache/clients` whose name begins with `prefix`.
pub fn client_file(directory: &str, prefix: &str) -> PathBuf {
    let mut files = client_path(directory)
        .read_dir()
        .unwrap()
        .map(Result::unwrap);
    files
        .find(|file| file.file_name().to_string_lossy().starts_with(prefix))
        .unwrap()
        .path()
}

/// An example of `examples/clients` that uses a worker library.
#[derive(Clone, Copy)]
enum Example {
    Go,
    Python,
    Java,
}

impl Example {
    fn command(self, db: &Db) -> Command {
        let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/clients");
        let mut command = match self {
            Self::Go => Command::new(client_path("go/worker")),
            Self::Python => {
                let mut command = Command::new(client_path("python/bin/python"));
                command.env("PYTHONPATH", client_file("python-library", "fencedlock-"));
                command.arg(examples.join("python/worker.py"));
                command
            }
            Self::Java => {
                let classes = [
                    client_path("java/lib").join("*"),
                    client_path("java-library/fencedlock.jar"),
                    client_file("lock-services/lib", "postgresql-"),
                ];
                let mut command = Command::new("java");
                command.args(["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp"]);
                command.arg(std::env::join_paths(classes).unwrap());
                command.arg(examples.join("java/src/main/java/Worker.java"));
                command
            }
        };
        let Db {
            port, name, writer, ..
        } = db;
        let jdbc = format!(
            "jdbc:postgresql://127.0.0.1:{port}/{name}?user={writer}&password={writer}&sslmode=disable"
        );
        command.envs([("DATABASE_URL", db.url(writer)), ("JDBC_URL", jdbc)]);
        command
    }

    async fn assert_exits_on_revocation_and_recovers(self) {
        let db = receipts_database().await;
        assert_exits_on_revocation_and_recovers(|_| self.command(&db)).await;
    }

    /// The table admits only the owner's claim, so each receipt shows that the grant reached a write.
    async fn assert_stops_after_a_takeover(self) {
        let lab = Lab::new().await;
        let db = receipts_database().await;
        lab.share_secret(&db).await;
        let _operator = lab.operator_with_defaults().await;
        let mut spec = boundary(&db, "Enforce");
        spec["postgres"]["tables"] = json!([{"schema": "public", "name": "receipts"}]);
        lab.declare_boundary("db", spec).await;
        lab.declare_spec("a", critical_lock()).await;
        let start_owner = async |epoch: u8| {
            let owner = start_example(&lab, self.command(&db));
            until(
                &db.admin,
                &format!("select count(*) > 0 from receipts where item = '{epoch}'"),
                "t",
            )
            .await;
            owner
        };
        let mut first = start_owner(1).await;
        first.signal("STOP");
        lab.lease("a").expire().await;
        let _second = start_owner(2).await;
        let receipts_of_first = "select count(*) from receipts where item = '1'";
        let before = text(&db.admin, receipts_of_first).await;
        first.signal("CONT");
        assert_eq!(first.exit_code().await, Some(3));
        assert_eq!(text(&db.admin, receipts_of_first).await, before);
    }
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn an_unmodified_controller_runtime_manager_gets_its_epochs() {
        let lab = Lab::new().await;
        let _operator = lab.operator().await;
        lab.declare("a", "CorrectnessCritical").await;
        // The default identity, `<host>_<uuid>`, is unique per process.
        let mut first = start_manager(&lab, None, false);
        until_leading(&mut first);
        lab.until_active("a", 1, &holder(&lab).await).await;
        first.signal("KILL");
        let mut second = start_manager(&lab, Some("pinned"), true);
        until_leading(&mut second);
        lab.until_active("a", 2, "pinned").await;
        // The successor gets its epoch without any cooperation from the paused owner.
        second.signal("STOP");
        let mut third = start_manager(&lab, None, true);
        until_leading(&mut third);
        lab.until_active("a", 3, &holder(&lab).await).await;
        second.signal("CONT");
        // Wait for it to exit, so that it cannot acquire the Lease after the next release.
        second.exit_code().await;
        // Release the Lease, then reacquire it under an earlier leader's identity.
        third.signal("TERM");
        lab.until("a", "the release", |s| {
            has_condition(s, on::EPOCH_ACTIVE, "False", "Released")
        })
        .await;
        let mut restarted = start_manager(&lab, Some("pinned"), true);
        until_leading(&mut restarted);
        lab.until_active("a", 4, "pinned").await;
    }

    /// This client never releases or writes `leaseTransitions`: only the holder distinguishes its terms.
    #[tokio::test(flavor = "multi_thread")]
    async fn an_unmodified_python_client_gets_its_epochs() {
        let lab = Lab::new().await;
        let operator = lab.operator().await;
        let restarted = take_over_and_return(&lab, |id| start_python_elector(&lab, id)).await;
        assert_eq!(
            lab.lease("a")
                .api
                .get("a")
                .await
                .unwrap()
                .spec
                .unwrap()
                .lease_transitions,
            None
        );
        // Restart before the Lease expires.
        restarted.signal("KILL");
        assert_duplicate_identity_is_reported(
            &lab,
            &operator,
            start_python_elector(&lab, "worker-a"),
        )
        .await;
    }

    /// On release, this client keeps its identity and `leaseTransitions` in the Lease, and updates `acquireTime`.
    #[tokio::test(flavor = "multi_thread")]
    async fn an_unmodified_fabric8_client_gets_its_epochs() {
        let lab = Lab::new().await;
        let operator = lab.operator().await;
        let mut restarted = take_over_and_return(&lab, |id| start_java_elector(&lab, id)).await;
        restarted.signal("TERM");
        restarted.exit_code().await;
        assert_duplicate_identity_is_reported(
            &lab,
            &operator,
            start_java_elector(&lab, "worker-a"),
        )
        .await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_go_client_ends_when_it_is_revoked() {
        Example::Go.assert_exits_on_revocation_and_recovers().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_python_client_ends_when_it_is_revoked() {
        Example::Python
            .assert_exits_on_revocation_and_recovers()
            .await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_java_client_ends_when_it_is_revoked() {
        Example::Java
            .assert_exits_on_revocation_and_recovers()
            .await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_go_client_stops_after_a_takeover() {
        Example::Go.assert_stops_after_a_takeover().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_python_client_stops_after_a_takeover() {
        Example::Python.assert_stops_after_a_takeover().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_java_client_stops_after_a_takeover() {
        Example::Java.assert_stops_after_a_takeover().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_shell_client_ends_when_it_is_revoked() {
        assert_exits_on_revocation_and_recovers(|_| {
            let mut command = Command::new("bash");
            let tools = tool("kubectl").parent().unwrap().display().to_string();
            command.arg(concat!(
                env!("CARGO_MANIFEST_DIR"),
                "/examples/clients/shell/worker.sh"
            ));
            command.args(["sh", "-c", "echo epoch $FENCEDLOCK_EPOCH; sleep 600"]);
            command.env(
                "PATH",
                format!("{tools}:{}", std::env::var("PATH").unwrap()),
            );
            command
        })
        .await;
    }
}

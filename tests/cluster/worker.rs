//! `fencedlock run`: real processes that hold a lock with the permissions of examples/clients/rbac.yaml, and
//! the stale-owner race against a real database.

mod connections;
mod drivers;
mod forward_proxy;
#[allow(dead_code, reason = "its main function only reads the arguments")]
#[path = "../../examples/clients/rust/worker.rs"]
mod rust_example;
mod unknown_values;
mod waiting;

use std::{
    path::PathBuf,
    process::{Command, Output},
};

use fencedlock_core::api::{Verdict, conditions::lock as on};
use fencedlock_lab::{
    Lab, has_condition,
    lease::{LONG_LEASE, acquired_at},
};
use fencedlock_test_servers::postgres::{Db, connect, sqlstate, text, until};
use fencedlock_testkit::{
    eventually,
    process::{Process, kill},
    proxy::Proxy,
};
use kube::api::{Patch, PatchParams};
use serde_json::json;

use crate::postgres::guarded;

/// Kubeconfig of a worker with exactly the documented permissions.
pub fn worker(lab: &Lab) -> PathBuf {
    lab.kubeconfig_of("a", || {
        let rbac = include_str!("../../examples/clients/rbac.yaml").replace("report-writer", "a");
        lab.plane
            .kubectl(&["apply", "--namespace", &lab.namespace, "-f", "-"], &rbac);
    })
}

/// The result of a process that has ended.
#[derive(Debug)]
struct Outcome {
    code: i32,
    stdout: String,
    stderr: String,
}

impl From<Output> for Outcome {
    fn from(output: Output) -> Self {
        let text = |bytes| String::from_utf8(bytes).unwrap();
        Self {
            code: output.status.code().unwrap(),
            stdout: text(output.stdout),
            stderr: text(output.stderr),
        }
    }
}

impl Outcome {
    #[track_caller]
    fn assert(&self, code: i32, message: &str) {
        assert!(
            self.code == code && self.stderr.contains(message),
            "expected {code} and {message:?}: {self:?}"
        );
    }
}

/// Runs a shell script under lock `a`, with no other variables than the given ones.
fn run_to_end(lab: &Lab, options: &[&str], script: &str, env: &[(&str, &str)]) -> Outcome {
    let mut command = Command::new(env!("CARGO_BIN_EXE_fencedlock"));
    command
        .args(["run", "--lock", "a", "--namespace", &lab.namespace])
        .args(options)
        .args(["--", "/bin/sh", "-c", script]);
    command
        .env_clear()
        .env("KUBECONFIG", worker(lab))
        .envs(env.iter().copied())
        .output()
        .unwrap()
        .into()
}

/// Starts `fencedlock run` with a shell script, under lock `a`.
pub fn start_worker(
    lab: &Lab,
    identity: &str,
    options: &[&str],
    script: &str,
    env: &[(&str, &str)],
) -> Process {
    let sets_timing = options.contains(&"--lease-duration");
    Process::start(
        Command::new(env!("CARGO_BIN_EXE_fencedlock"))
            .args(["run", "--lock", "a", "--namespace", &lab.namespace])
            .args(["--identity", identity])
            .args(if sets_timing { &[][..] } else { &LONG_LEASE })
            .args(options)
            .args(["--", "sh", "-c", script])
            .env("KUBECONFIG", worker(lab))
            .envs(env.iter().copied()),
    )
}

/// The command receives its epoch and claim, its exit code is passed through, and the lock is released
/// immediately.
#[tokio::test(flavor = "multi_thread")]
async fn a_command_runs_under_its_epoch_and_gives_the_lock_back() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    let show = "echo \"$FENCEDLOCK_EPOCH|$FENCEDLOCK_HOLDER|$FENCEDLOCK_CLAIM|$PGOPTIONS\"; exit 7";
    let mut first = start_worker(&lab, "w 1", &[], show, &[("PGOPTIONS", "-c x.y=z")]);
    assert_eq!(
        first.line(),
        format!(
            "1|w 1|{ns}/a=1@w 1|-c x.y=z -c fencedlock.claim={ns}/a=1@w\\ 1",
            ns = lab.namespace
        )
    );
    assert_eq!(first.code(), 7);
    lab.until("a", "the release", |s| {
        has_condition(s, on::EPOCH_ACTIVE, "False", "Released")
    })
    .await;
    let mut second = start_worker(&lab, "w2", &[], "echo $FENCEDLOCK_EPOCH; kill -9 $$", &[]);
    assert_eq!((second.line().as_str(), second.code()), ("2", 128 + 9));
}

/// The exit code of `fencedlock run` identifies the outcome.
#[tokio::test(flavor = "multi_thread")]
async fn each_outcome_has_its_exit_code() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    let run = |lock: &str, options: &[&str], command: &str| {
        let output = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
            .args(["run", "--lock", lock, "--namespace", &lab.namespace])
            .args(options)
            .args(["--", command])
            .env("KUBECONFIG", worker(&lab))
            .output()
            .unwrap();
        (
            output.status.code().unwrap(),
            String::from_utf8_lossy(&output.stderr).into_owned(),
        )
    };
    let (code, text) = run("a", &[], "no-such-command-anywhere");
    assert!(
        code == 127 && text.contains("no-such-command-anywhere"),
        "{code} {text}"
    );
    assert_eq!(run("a", &[], "/etc/passwd").0, 126);
    let (code, text) = run("nothing", &[], "true");
    assert!(code == 125 && text.contains("\"nothing\""), "{code} {text}");
    let (code, text) = run(
        "a",
        &["--lease-duration", "5s", "--renew-deadline", "9s"],
        "true",
    );
    assert!(
        code == 125 && text.contains("renew deadline"),
        "{code} {text}"
    );
    assert_eq!(run("a", &["--nonsense"], "true").0, 2);
    // TERM is forwarded to the command, whose exit code is returned.
    let mut obeys = start_worker(
        &lab,
        "w1",
        &[],
        "trap 'exit 9' TERM; echo ready; while :; do sleep 0.05; done",
        &[],
    );
    obeys.line();
    obeys.signal("TERM");
    assert_eq!(obeys.code(), 9);
    // Leftover child processes are terminated too.
    let mut leaves = start_worker(&lab, "w2", &[], "sleep 600 > /dev/null & echo $!", &[]);
    let left = leaves.line();
    assert_eq!(leaves.code(), 0);
    eventually("the leftover process to exit", async || {
        !std::fs::read_to_string(format!("/proc/{left}/stat"))
            .is_ok_and(|stat| !stat.contains(") Z "))
    })
    .await;
    // A waiting worker prints the owner immediately, and again when it gives up.
    lab.lease("a")
        .put(Some("somebody-else"), Some(9), acquired_at(9))
        .await;
    let (code, text) = run("a", &["--wait", "2s"], "true");
    let holds = "\"somebody-else\" holds Lease \"a\"";
    assert!(
        code == 124
            && text.contains(&format!("{holds}: waiting"))
            && text.contains(&format!("within 2s: {holds}")),
        "{code} {text}"
    );
}

/// Each API server error is printed once, with the next step.
#[tokio::test(flavor = "multi_thread")]
async fn worker_reports_its_missing_permissions() {
    let lab = Lab::new().await;
    lab.declare("a", "CorrectnessCritical").await;
    let account = |name: &'static str, verbs: &[&str]| {
        lab.kubeconfig_of(name, || {
            lab.plane.kubectl(
                &["create", "serviceaccount", name, "-n", &lab.namespace],
                "",
            );
            for verb in verbs {
                let role = format!("{name}-{verb}");
                let user = format!("--serviceaccount={}:{name}", lab.namespace);
                let verb = format!("--verb={verb}");
                lab.plane.kubectl(
                    &[
                        "create",
                        "role",
                        &role,
                        &verb,
                        "--resource=fencedlocks.fencedlock.dev",
                        "-n",
                        &lab.namespace,
                    ],
                    "",
                );
                lab.plane.kubectl(
                    &[
                        "create",
                        "rolebinding",
                        &role,
                        &format!("--role={role}"),
                        &user,
                        "-n",
                        &lab.namespace,
                    ],
                    "",
                );
            }
        })
    };
    for (name, verbs, code, about) in [
        ("nothing", &[][..], 125, "fencedlocks"),
        ("reader", &["get", "list", "watch"][..], 124, "leases"),
    ] {
        let output = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
            .args([
                "run",
                "--lock",
                "a",
                "--namespace",
                &lab.namespace,
                "--wait",
                "5s",
                "--",
                "true",
            ])
            .env("KUBECONFIG", account(name, verbs))
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(code), "{text}");
        assert!(
            text.contains(about)
                && text.contains("examples/clients/rbac.yaml")
                && !text.contains("Status {"),
            "{text}"
        );
        assert_eq!(text.matches("is forbidden").count(), 1, "{text}");
    }
}

/// Another client overwrites the Lease. The command is asked to terminate, and killed if it does not.
#[tokio::test(flavor = "multi_thread")]
async fn a_command_is_stopped_when_the_lock_is_lost() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    let mut worker = start_worker(
        &lab,
        "w1",
        &["--grace", "5s"],
        "trap 'echo told' TERM; echo ready; while :; do sleep 0.05; done",
        &[],
    );
    worker.line();
    // A merge patch cannot conflict with the worker's renewals.
    let takeover = json!({"spec": {"holderIdentity": "thief", "leaseTransitions": 9, "acquireTime": acquired_at(9)}});
    lab.lease("a")
        .api
        .patch("a", &PatchParams::default(), &Patch::Merge(takeover))
        .await
        .unwrap();
    assert_eq!(worker.line(), "told");
    assert_eq!(worker.code(), 123);
    lab.until_active("a", 2, "thief").await;
}

/// All processes of a worker are stopped until another takes over. When it resumes, the database refuses its
/// write and keeps the successor's value.
#[tokio::test(flavor = "multi_thread")]
async fn a_worker_that_slept_through_its_lease_is_refused_by_the_database() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = guarded(&lab, &db, "Enforce").await;
    lab.until("a", "a proof", |s| s.verdict == Some(Verdict::Enforced))
        .await;
    // libpq prefers the URL's options to PGOPTIONS, and must still receive the claim.
    let url = format!("{}&options=-c%20search_path%3Dpublic", db.url(&db.writer));
    // The script writes with unmodified psql, prints its PID, waits for a file, and writes again.
    let script = "psql -XAtq \"$URL\" -c \"update t set v = 'a1'\" && echo $$ && while ! [ -e \"$GO\" ]; \
        do sleep 0.05; done; \
                  psql -XAtq -v VERBOSITY=verbose \"$URL\" -c \"update t set v = 'a2'\" 2>&1 | tee -a /dev/stderr | grep -o FL002";
    let go = std::env::temp_dir().join(format!("go-{}-{}", lab.namespace, std::process::id()));
    let env = [("URL", url.as_str()), ("GO", go.to_str().unwrap())];
    let mut a = start_worker(&lab, "worker-a", &["--grace", "20s"], script, &env);
    let group = a.line();
    assert_eq!(
        text(&db.admin, "select string_agg(distinct v, ',') from t").await,
        "a1"
    );
    a.signal("STOP");
    kill("STOP", &format!("-{group}"));
    lab.lease("a").expire().await;
    let mut b = start_worker(
        &lab,
        "worker-b",
        &[],
        "psql -XAtq \"$URL\" -c \"update t set v = 'b'\" && echo $FENCEDLOCK_EPOCH && sleep 60",
        &env,
    );
    assert_eq!(b.line(), "2");
    // The command resumes first, and writes before `fencedlock run` can stop it.
    std::fs::write(&go, "").unwrap();
    kill("CONT", &format!("-{group}"));
    assert_eq!(a.line(), "FL002");
    std::fs::remove_file(&go).unwrap();
    a.signal("CONT");
    assert!(
        [0, 123].contains(&a.code()),
        "the command exited or was terminated"
    );
    assert_eq!(
        text(&db.admin, "select string_agg(distinct v, ',') from t").await,
        "b"
    );
    let note = lab.until_event("WritesRefused", "db").await;
    assert!(note.starts_with("1 write was refused"), "{note}");
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(1, "worker-a")).await,
            "update t set v = v"
        )
        .await,
        "FL002"
    );
    until(&db.admin, "select string_agg(distinct v, ',') from t", "b").await;
}

/// A former owner's write is sent in time, but arrives after the next owner's activation.
#[tokio::test]
async fn a_write_that_is_delivered_late_is_refused() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = crate::postgres::enforced(&lab, &db).await;
    let network = Proxy::to(format!("127.0.0.1:{}", db.port).parse().unwrap()).await;
    let url = db
        .url(&db.writer)
        .replace(&db.port.to_string(), &network.address.port().to_string());
    let old = connect(&url).await;
    old.batch_execute(&format!("set fencedlock.claim = '{}'", lab.claim(1, "x")))
        .await
        .unwrap();
    assert_eq!(sqlstate(&old, "update t set v = 'in time'").await, "ok");
    network.hold(true);
    let late = sqlstate(&old, "update t set v = 'late'");
    let takeover = async {
        lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
        lab.until_active("a", 2, "y").await;
        assert_eq!(
            sqlstate(
                &db.session_with_claim(&lab.claim(2, "y")).await,
                "update t set v = 'y'"
            )
            .await,
            "ok"
        );
        network.hold(false);
    };
    let (late, ()) = futures::join!(late, takeover);
    assert_eq!(late, "FL002");
    assert_eq!(
        text(&db.admin, "select string_agg(distinct v, ',') from t").await,
        "y"
    );
}

/// Without an operator, the new owner gets no grant and does not start its command. A restarted operator
/// catches up.
#[tokio::test(flavor = "multi_thread")]
async fn while_no_operator_runs_nothing_unfenced_starts() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let operator = crate::postgres::enforced(&lab, &db).await;
    operator.crash().await;
    lab.lease("a").put(None, Some(1), acquired_at(1)).await;
    let mut waits = start_worker(&lab, "y", &["--epoch-wait", "3s"], "echo started", &[]);
    assert_eq!(waits.code(), 122);
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(1, "x")).await,
            "update t set v = v"
        )
        .await,
        "ok",
        "the last granted owner is still admitted"
    );
    let mut next = start_worker(&lab, "z", &[], "echo $FENCEDLOCK_EPOCH", &[]);
    let _again = lab.operator_with_defaults().await;
    assert_eq!((next.line().as_str(), next.code()), ("2", 0));
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(1, "x")).await,
            "update t set v = v"
        )
        .await,
        "FL002"
    );
}

/// The operator crashes while an open transaction blocks activation. The next operator activates the same
/// epoch.
#[tokio::test]
async fn an_operator_that_dies_between_minting_and_activation_wastes_no_epoch() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let operator = crate::postgres::enforced(&lab, &db).await;
    lab.patience("1h").await;
    let old = db.session_with_claim(&lab.claim(1, "x")).await;
    old.batch_execute("begin; update t set v = 'before'")
        .await
        .unwrap();
    lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until_condition("a", on::EPOCH_ACTIVE, "False", "ActivationFailed")
        .await;
    operator.crash().await;
    // The operator's database sessions end shortly after the crash.
    until(
        &db.admin,
        &format!(
            "select count(*) from pg_stat_activity where usename = '{}'",
            db.operator
        ),
        "0",
    )
    .await;
    old.batch_execute("commit").await.unwrap();
    assert_eq!(
        sqlstate(&old, "update t set v = v").await,
        "ok",
        "the fence has not moved yet"
    );
    let _again = lab.operator_with_defaults().await;
    lab.until_active("a", 2, "y").await;
    assert_eq!(sqlstate(&old, "update t set v = v").await, "FL002");
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(2, "y")).await,
            "update t set v = v"
        )
        .await,
        "ok"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rust_example_writes_with_its_claim() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = crate::postgres::enforced(&lab, &db).await;
    lab.lease("a").release().await;
    let client =
        kube::Client::try_from(kube::config::Kubeconfig::read_from(worker(&lab)).unwrap()).unwrap();
    let epoch = rust_example::run(
        client,
        &lab.namespace,
        "a",
        &db.url(&db.writer),
        "update t set v = 'rust'",
    )
    .await
    .unwrap();
    assert_eq!(epoch.get(), 2);
    assert_eq!(
        text(&db.admin, "select string_agg(distinct v, ',') from t").await,
        "rust"
    );
    lab.until("a", "the release", |s| {
        has_condition(s, on::EPOCH_ACTIVE, "False", "Released")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unchanged_redis_logins_are_named_without_their_secrets() {
    let lab = Lab::new().await;
    let backends = fencedlock_memory::MemoryBackends::default();
    backends.of(&lab.namespace, "db");
    let _operator = lab
        .operator_with(&[&lab.namespace], std::sync::Arc::new(backends))
        .await;
    lab.declare("a", "CorrectnessCritical").await;
    let logins = [
        (
            "CELERY_BROKER_URL",
            "sentinel://:hunter2@a;sentinel://:hunter2@b",
        ),
        ("REDISCLI_AUTH", "hunter2"),
        ("REDIS_URL", "redis+sentinel://:hunter2@a/main"),
        ("AUTH_REDIS_SERVICE_HOST", "a"),
    ];
    let assert_no_warning = |outcome: Outcome| {
        assert!(
            outcome.code == 0 && !outcome.stderr.contains("Redis"),
            "{outcome:?}"
        )
    };
    assert_no_warning(run_to_end(&lab, &[], "true", &logins));

    let redis =
        json!({"connection": {"secretKeyRef": {"name": "db", "key": "url"}}, "keys": ["ledger:*"]});
    lab.declare_boundary(
        "db",
        json!({"lockRef": {"name": "a"}, "type": "Redis", "mode": "Enforce", "redis": redis}),
    )
    .await;
    lab.until("a", "its boundary", crate::redis::is_enforced_at_redis)
        .await;
    assert_no_warning(run_to_end(
        &lab,
        &[],
        "true",
        &[("REDIS_URL", "redis://:hunter2@a")],
    ));
    let outcome = run_to_end(&lab, &[], "true --url=rediss://:hunter2@a", &logins);
    outcome.assert(
        0,
        "not fenced: CELERY_BROKER_URL, REDISCLI_AUTH, REDIS_URL, argument 2.",
    );
    assert!(!outcome.stderr.contains("hunter2"), "{outcome:?}");
}

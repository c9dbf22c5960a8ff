//! The last release's worker and documented commands, against the current chart and operator.

use std::path::Path;

use fencedlock_testkit::{eventually, tools::CHART};

use super::installation::{Installation, NAMESPACE, last_release_files};
use crate::discovery;

/// The commands that leave the lock's owner alone, each with a part of its output.
const HARMLESS_COMMANDS: [(&str, &str); 6] = [
    ("version", env!("CARGO_PKG_VERSION")),
    ("status", "Enforced"),
    ("status wb/db", "Proven"),
    ("status a --output json", "Enforced"),
    ("audit --cluster", "Enforced"),
    ("drill a", "db"),
];

/// Runs a command in the lock's namespace, asserts that it succeeds, and returns its output.
async fn succeed(cluster: &Installation, program: &Path, command: &str) -> String {
    let args: Vec<_> = command.split(' ').chain(["-n", NAMESPACE]).collect();
    let (code, output) = cluster.cli(program, &args).await;

    assert_eq!(code, 0, "fencedlock {command}: {output}");
    output
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the last release's binary: make test-compat"]
async fn the_last_releases_worker_and_commands_work_with_this_operator() {
    let older = &*last_release_files().join("fencedlock");
    let newer = Path::new(env!("CARGO_BIN_EXE_fencedlock"));
    let cluster = Installation::new("released-commands", Path::new(CHART)).await;

    let _operator = cluster.operator(newer, "current").await;
    let mut worker = cluster.worker(older);
    cluster
        .assert_served_by("current", &mut worker, [older, newer])
        .await;

    for (command, expected) in HARMLESS_COMMANDS {
        let output = succeed(&cluster, older, command).await;
        assert!(output.contains(expected), "fencedlock {command}: {output}");
    }

    // It expects a CRD that requires a class. The changelog says so.
    let (code, output) = cluster.cli(older, &["check"]).await;
    assert!(
        code == 1 && output.contains("(1 of required)") && output.contains("Found 1 fault."),
        "{output}"
    );

    // The lock has neither counts nor a missing standby.
    for command in ["reset-counts a", "forget-standby a"] {
        succeed(&cluster, older, command).await;
    }

    // Each of these fences the owner, and raises the epoch by at least this much.
    for (command, margin) in [
        ("revoke a --reason test", 1),
        ("recover a --yes", 1_000_000),
    ] {
        let former = cluster.grant().await;
        assert_eq!(cluster.write_as(&former).await, "ok", "before {command}");

        succeed(&cluster, older, command).await;
        assert_eq!(cluster.write_as(&former).await, "FL002", "after {command}");
        eventually("the worker to exit", async || {
            worker.0.try_wait().unwrap().is_some()
        })
        .await;

        worker = cluster.worker(older);
        cluster.until_takeover(&former).await;
        cluster
            .assert_served_by("current", &mut worker, [older, newer])
            .await;
        let next = cluster.grant().await;
        assert!(next.epoch.get() > former.epoch.get() + margin, "{next:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the last release's binary: make test-compat"]
async fn the_last_releases_worker_runs_beside_a_row() {
    let older = &*last_release_files().join("fencedlock");
    let newer = Path::new(env!("CARGO_BIN_EXE_fencedlock"));
    let cluster = Installation::new("released-beside-rows", Path::new(CHART)).await;
    cluster
        .lab
        .lease("undeclared")
        .put(Some("web-0"), Some(0), None)
        .await;

    let _operator = cluster.operator(newer, "current").await;
    discovery::until_rows(&cluster.lab, ["Lease/undeclared"]).await;

    let mut worker = cluster.worker(older);
    cluster
        .assert_served_by("current", &mut worker, [newer, newer])
        .await;
    for command in ["status", "status a", "drill a"] {
        succeed(&cluster, older, command).await;
    }
}

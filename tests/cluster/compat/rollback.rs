//! `helm upgrade` from the last release and `helm rollback`, with both binaries and a worker that keeps writing.

use std::{
    collections::BTreeSet,
    path::Path,
    sync::{Arc, Mutex},
};

use fencedlock_lab::Lab;
use fencedlock_testkit::{stored::version, tools::CHART};
use futures::StreamExt;
use kube::runtime::{WatchStreamExt, watcher};

use super::installation::{Installation, NAMESPACE, last_release_files};

/// Collects every verdict of the lock from now on, with its reason.
fn record_verdicts(lab: &Lab) -> Arc<Mutex<BTreeSet<String>>> {
    let verdicts = Arc::new(Mutex::new(BTreeSet::new()));
    let seen = Arc::clone(&verdicts);
    let locks = watcher(lab.locks(), watcher::Config::default())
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

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the last release's binary: make test-compat"]
async fn a_worker_keeps_writing_through_an_upgrade_and_a_rollback() {
    let release = last_release_files();
    let (older, newer) = (
        &*release.join("fencedlock"),
        Path::new(env!("CARGO_BIN_EXE_fencedlock")),
    );
    let cluster = Installation::new("rollback", &release.join("chart")).await;

    let first = cluster.operator(older, "installed").await;
    let mut worker = cluster.worker(older);
    cluster
        .assert_served_by("installed", &mut worker, [older, newer])
        .await;
    let grant = cluster.grant().await;
    let verdicts = record_verdicts(&cluster.lab);

    let warnings = cluster.helm(&["upgrade", "fencedlock", CHART, "--reuse-values"]);
    assert!(!warnings.contains("older definition"), "{warnings}");
    let second = cluster.operator(newer, "upgraded").await;
    drop(first);
    cluster
        .assert_served_by("upgraded", &mut worker, [older, newer])
        .await;
    assert_older_definitions_cause_a_warning(&cluster.lab);

    cluster.helm(&["rollback", "fencedlock"]);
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
    assert_eq!(cluster.lab.plane.kubectl(&policy, ""), "Open");
    assert_eq!(cluster.grant().await, grant);
    assert_eq!(
        *verdicts.lock().unwrap(),
        BTreeSet::from(["Enforced AllBoundariesProven".to_owned()])
    );
    assert_eq!(cluster.write_as(&grant).await, "ok");

    drop(worker);
    let mut successor = cluster.worker(newer);
    cluster.until_takeover(&grant).await;
    cluster
        .assert_served_by("rolled-back", &mut successor, [older, newer])
        .await;
    assert_eq!(cluster.write_as(&grant).await, "FL002");
}

/// The last release's definitions may have every field, so this tries those of a release that lacks some.
fn assert_older_definitions_cause_a_warning(lab: &Lab) {
    let definitions: String = version("812825b")
        .text("chart.yaml")
        .split_inclusive("\n---\n")
        .filter(|object| object.contains("\nkind: CustomResourceDefinition\n"))
        .collect();

    let apply = [
        "apply",
        "--server-side",
        "--force-conflicts",
        "--dry-run=server",
        "--filename=-",
    ];
    let warnings = lab.plane.kubectl(&apply, &definitions);

    for expected in [
        "older definition drops",
        "spec.postgres.transactions",
        "status.replication",
    ] {
        assert!(warnings.contains(expected), "{warnings}");
    }
}

//! `--wait`, `--epoch-wait` and `--allow-no-epoch`.

use fencedlock_lab::{Lab, lease::acquired_at};
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::{MicroTime, Time},
    jiff::{SignedDuration, Timestamp},
};
use kube::api::{DeleteParams, Patch, PatchParams, PostParams};
use serde_json::{Value, json};

use super::{run_to_end, start_worker};
use crate::{postgres::critical_lock, revoke::memory_boundary};

const SHOW_EPOCH: &str = "echo ${FENCEDLOCK_EPOCH-none}";
const NO_EPOCH: [&str; 3] = ["--allow-no-epoch", "--epoch-wait", "1s"];

async fn patch_lease(lab: &Lab, patch: Value) {
    lab.lease("a")
        .api
        .patch("a", &PatchParams::default(), &Patch::Merge(patch))
        .await
        .unwrap();
}

/// Gives the Lease for an hour to an owner whose clock is off by some days.
async fn hold_with_clock_error(lab: &Lab, days: i64) {
    let renewed = MicroTime(Timestamp::now() + SignedDuration::from_hours(24 * days));
    patch_lease(
        lab,
        json!({"spec": {"holderIdentity": "other", "leaseDurationSeconds": 3600, "renewTime": renewed}}),
    )
    .await;
}

/// Makes the API server's record of the last renewal two hours old.
async fn backdate_renewal(lab: &Lab) {
    let api = lab.lease("a").api;
    let mut lease = api.get("a").await.unwrap();
    for entry in lease.metadata.managed_fields.as_mut().unwrap() {
        // The API server ignores an update that changes only these times.
        entry.manager = entry.manager.as_ref().map(|name| format!("earlier-{name}"));
        entry.time = Some(Time(Timestamp::now() - SignedDuration::from_hours(2)));
    }
    api.replace("a", &PostParams::default(), &lease)
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_short_wait_skips_only_for_a_live_holder() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    let run = |options: &[&str]| run_to_end(&lab, options, "exit 7", &[]);
    run(&["--wait", "0s"]).assert(7, "");

    hold_with_clock_error(&lab, -1).await;
    run(&["--wait", "0s"]).assert(124, "\"other\" holds");
    backdate_renewal(&lab).await;
    lab.lease("a").renew().await;
    run(&["--wait", "0s", "--conflict-exit-code", "0"]).assert(0, "\"other\" holds");

    for wait in ["0s", "5s"] {
        hold_with_clock_error(&lab, 1).await;
        backdate_renewal(&lab).await;
        run(&["--wait", wait]).assert(7, "");
    }

    // Without the API server's record, the local clock decides.
    patch_lease(
        &lab,
        json!({
            "metadata": {"managedFields": [{}]},
            "spec": {"holderIdentity": "other", "leaseDurationSeconds": 1},
        }),
    )
    .await;
    assert_eq!(
        lab.lease("a")
            .api
            .get("a")
            .await
            .unwrap()
            .metadata
            .managed_fields,
        None
    );
    run(&["--wait", "0s"]).assert(7, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_operator_is_distinguished_from_a_blocked_grant() {
    let lab = Lab::new().await;
    let operator = lab.operator().await;
    // The boundary's Secret does not exist.
    lab.declare_boundary("db", memory_boundary("db")).await;
    lab.declare_spec("a", critical_lock()).await;
    lab.until("a", "its boundary", |status| !status.boundaries.is_empty())
        .await;
    let options = [
        "--wait",
        "0s",
        "--conflict-exit-code",
        "0",
        "--epoch-wait",
        "5s",
    ];
    run_to_end(&lab, &options, "true", &[]).assert(124, "\"db\"");

    lab.until_condition("a", "EpochActive", "False", "Released")
        .await;
    operator.stop().await;
    let outcome = run_to_end(&lab, &options, "true", &[]);
    outcome.assert(122, "the operator has not answered");
    assert!(!outcome.stderr.contains("has no owner"), "{outcome:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_without_an_epoch_still_needs_the_lease() {
    let lab = Lab::new().await;
    lab.declare("a", "EfficiencyOnly").await;
    let mut first = start_worker(
        &lab,
        "w1",
        &NO_EPOCH,
        &format!("{SHOW_EPOCH}; exec sleep 600"),
        &[("FENCEDLOCK_EPOCH", "9")],
    );
    assert_eq!(first.line(), "none");
    run_to_end(&lab, &["--allow-no-epoch", "--wait", "0s"], "true", &[])
        .assert(124, "\"w1\" holds");
    patch_lease(
        &lab,
        json!({"spec": {"holderIdentity": "other", "acquireTime": acquired_at(9)}}),
    )
    .await;
    assert_eq!(first.code(), 123);

    lab.lease("a").release().await;
    let _operator = lab.operator().await;
    assert_eq!(
        run_to_end(&lab, &["--allow-no-epoch"], SHOW_EPOCH, &[]).stdout,
        "1\n"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_critical_lock_runs_without_an_epoch_only_while_it_observes() {
    let lab = Lab::new().await;
    let assert_refused = |reason: &str| {
        let outcome = run_to_end(&lab, &NO_EPOCH, SHOW_EPOCH, &[]);
        assert!(
            outcome.code != 0 && outcome.stdout.is_empty() && outcome.stderr.contains(reason),
            "{outcome:?}"
        );
    };
    lab.declare("a", "CorrectnessCritical").await;
    assert_refused("no WriteBoundary with mode Observe");
    lab.locks()
        .patch(
            "a",
            &PatchParams::default(),
            &Patch::Merge(json!({"spec": {"writeBoundaries": ["db"]}})),
        )
        .await
        .unwrap();
    assert_refused("\"db\" is missing");

    let mut observing = memory_boundary("db");
    observing["mode"] = json!("Observe");
    lab.declare_boundary("db", observing).await;
    run_to_end(&lab, &NO_EPOCH, "exit 7", &[]).assert(7, "running without an epoch");

    // Neither the lock's spec nor its status knows this boundary.
    lab.declare_boundary("unlisted", memory_boundary("unlisted"))
        .await;
    assert_refused("\"unlisted\" enforces");
    let operator = lab.operator().await;
    lab.until("a", "both boundaries", |status| {
        status.boundaries.len() == 2
    })
    .await;
    operator.stop().await;
    lab.boundaries()
        .delete("unlisted", &DeleteParams::default())
        .await
        .unwrap();
    assert_refused("\"unlisted\" may still enforce");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_without_an_epoch_is_stopped_once_a_boundary_enforces() {
    let lab = Lab::new().await;
    let mut observing = memory_boundary("db");
    observing["mode"] = json!("Observe");
    lab.declare_boundary("db", observing).await;
    lab.declare_spec("a", critical_lock()).await;
    let mut options = NO_EPOCH.to_vec();
    options.extend([
        "--lease-duration",
        "60s",
        "--renew-deadline",
        "40s",
        "--retry-period",
        "200ms",
    ]);

    // The command outlasts several checks while the boundary observes.
    run_to_end(&lab, &options, "/bin/sleep 2; exit 7", &[]).assert(7, "running without an epoch");

    let script = format!("{SHOW_EPOCH}; exec sleep 600");
    let mut worker = start_worker(&lab, "w1", &options, &script, &[]);
    assert_eq!(worker.line(), "none");
    lab.patch_boundary("db", json!({"mode": "Enforce"})).await;
    assert_eq!(worker.code(), 123);
}

//! A controller that is locked out: the guard refuses its running pods, and none of them is elected.

use std::{sync::Arc, time::Duration};

use fencedlock_core::api::{FencedLockStatus, Reason, Verdict};
use fencedlock_lab::{
    RunningOperator,
    lease::acquired_at,
    requests::{JSON, Requester},
    service_account::{ACCOUNT, BOUNDARY, ENDLESS, Fixture, LOCK, Replica},
};
use fencedlock_operator::{Scope, Settings};
use fencedlock_store::Timers;
use fencedlock_testkit::eventually;
use k8s_openapi::{api::events::v1::Event, jiff::Timestamp};
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, Patch},
};
use serde_json::{Value, json};

use crate::serving;

const GRACE: Duration = Duration::from_secs(3);
/// The operator reads the Lease 18 times within a grace period, so this many readings outlast one.
const POLLS_BEYOND_GRACE: usize = 27;

fn start_operator(fixture: &Fixture, drain: Duration) -> RunningOperator {
    let settings = Settings {
        scope: Scope::Namespaces(vec![fixture.lab.namespace.clone()]),
        ..Settings::default()
    };
    let backends = fixture.backends(drain).with_timers(Timers {
        lock_out: GRACE,
        ..Timers::default()
    });
    let client = fixture.operator_pod.client.clone();
    fixture
        .lab
        .operator_with_settings(client, settings, Arc::new(backends))
}

/// Creates a pod that runs, but is not ready.
async fn running(fixture: &Fixture, name: &str) -> Replica {
    let pod = fixture.pod(name).await;
    let state = json!({"running": {"startedAt": Timestamp::now()}});
    fixture.report_status(&pod, "Running", state).await;
    pod
}

async fn acquire(fixture: &Fixture, holder: &str, term: i32) {
    let lease = fixture.lab.lease(LOCK);
    lease
        .put(Some(holder), Some(term), acquired_at(term.into()))
        .await;
}

/// Declares an enforcing boundary, and returns its admitted owner.
async fn enforce(fixture: &Fixture, account: Value) -> Replica {
    let owner = running(fixture, "a").await;
    acquire(fixture, "a", 0).await;
    fixture.declare("Enforce", account).await;
    fixture.lab.until_active(LOCK, 1, "a").await;
    owner
}

fn is_locked_out(status: &FencedLockStatus) -> bool {
    status
        .problems
        .iter()
        .any(|problem| problem.reason == Reason::WritesWithoutClaim)
}

async fn until_locked_out(fixture: &Fixture) {
    fixture.lab.until(LOCK, "a lock-out", is_locked_out).await;
}

async fn until_cleared(fixture: &Fixture) {
    let is_cleared = |status: &FencedLockStatus| !is_locked_out(status);
    fixture.lab.until(LOCK, "no lock-out", is_cleared).await;
}

/// Waits until the operator has read the Lease `count` more times.
async fn after_polls(fixture: &Fixture, count: usize) {
    let lab = &fixture.lab;
    let polls = || {
        let is_poll = |request: &&Value| {
            let object = &request["objectRef"];
            request["verb"] == "get" && object["resource"] == "leases" && object["name"] == LOCK
        };
        let requests = lab.plane.requests_of(&lab.operator_user());
        requests.iter().filter(is_poll).count()
    };
    let before = polls();
    eventually("polls of the Lease", async || polls() >= before + count).await;
}

async fn lock_out_events(fixture: &Fixture) -> usize {
    let api = Api::<Event>::namespaced(fixture.lab.admin.clone(), &fixture.lab.namespace);
    let events = api.list(&Default::default()).await.unwrap();
    events
        .iter()
        .filter(|event| event.reason.as_deref() == Some("WritesWithoutClaim"))
        .count()
}

/// Checks that no lock-out has been reported so far, after `polls` more readings.
async fn assert_quiet(fixture: &Fixture, polls: usize, case: &str) {
    after_polls(fixture, polls).await;
    let lock = fixture.lab.locks().get(LOCK).await.unwrap();
    assert!(!is_locked_out(&lock.status.unwrap()), "{case}");
    assert_eq!(lock_out_events(fixture).await, 0, "{case}");
}

async fn versions(fixture: &Fixture) -> [Option<String>; 2] {
    let lock = fixture.lab.locks().get(LOCK).await.unwrap();
    let boundary = fixture.lab.boundaries().get(BOUNDARY).await.unwrap();
    [lock.resource_version(), boundary.resource_version()]
}

/// Deletes a pod whose process keeps running.
async fn terminate(fixture: &Fixture, pod: &Replica) {
    // Only a pod on a node gets a grace period.
    let namespace = &fixture.lab.namespace;
    let path = format!("/api/v1/namespaces/{namespace}/pods/{}/binding", pod.name);
    let binding =
        json!({"metadata": {"name": pod.name}, "target": {"kind": "Node", "name": "node"}});
    let admin = Requester::new(fixture.lab.admin.clone());
    assert_eq!(admin.send("POST", &path, JSON, &binding).await.status, 201);

    let graceful = DeleteParams::default().grace_period(3600);
    fixture.pods().delete(&pod.name, &graceful).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn opening_the_guard_in_an_emergency_ends_a_lock_out() {
    let fixture = Fixture::new().await;
    let lab = &fixture.lab;
    let _operator = start_operator(&fixture, Duration::ZERO);
    enforce(&fixture, json!({})).await;
    let unelected = running(&fixture, "b").await;
    lab.lease(LOCK).release().await;
    until_locked_out(&fixture).await;

    let binding = fixture.role_name();
    lab.plane.kubectl(
        &["delete", "rolebinding", &binding, "-n", &lab.namespace],
        "",
    );
    fixture.until_admitted(&unelected).await;
    until_cleared(&fixture).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollout_with_a_restart_of_the_operator_is_quiet_with_the_default_timers() {
    let fixture = Fixture::new().await;
    let lab = &fixture.lab;
    let first = fixture.operator(Duration::ZERO).await;
    let former = enforce(&fixture, json!({})).await;
    running(&fixture, "b").await;
    lab.lease(LOCK).release().await;
    fixture.force_delete(&former).await;

    first.stop().await;
    let _second = fixture.operator(Duration::ZERO).await;
    assert_quiet(&fixture, 4, "before the election").await;
    acquire(&fixture, "b", 1).await;
    lab.until_active(LOCK, 2, "b").await;
    assert_quiet(&fixture, 0, "after the election").await;
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_controller_without_its_election_is_reported_until_a_pod_is_elected() {
        let fixture = Fixture::new().await;
        let lab = &fixture.lab;
        let operator = start_operator(&fixture, Duration::ZERO);
        let former = enforce(&fixture, json!({})).await;
        let is_enforced = |status: &FencedLockStatus| status.verdict == Some(Verdict::Enforced);
        lab.until(LOCK, "Enforced", is_enforced).await;

        let unelected = running(&fixture, "b").await;
        lab.lease(LOCK).release().await;
        fixture.force_delete(&former).await;
        assert!(!fixture.write(&unelected).await);
        until_locked_out(&fixture).await;

        let table = lab
            .plane
            .kubectl(&["get", "fl", LOCK, "-n", &lab.namespace], "");
        assert!(
            table.contains(" Enforced ") && table.contains(" WritesWithoutClaim"),
            "{table}"
        );
        let account = format!("ServiceAccount {}/{ACCOUNT}", lab.namespace);
        let status = lab.fencedlock(&["status", LOCK]);
        assert!(
            status.starts_with("The data is protected, but an application is locked out")
                && status.contains("leader election"),
            "{status}"
        );
        let fixes = lab.fencedlock(&["status", LOCK, "--fixes"]);
        assert!(fixes.contains("mode: \"Observe\""), "{fixes}");
        let note = lab.until_event("WritesWithoutClaim", LOCK).await;
        assert!(note.contains(&account), "{note}");
        let series = r#"fencedlock_lock_problem{problem="WritesWithoutClaim","#;
        serving::until(&operator, "/metrics", |_, page| page.contains(series)).await;

        // A lasting lock-out causes no write, and a restart of the operator neither ends it nor announces it again.
        after_polls(&fixture, POLLS_BEYOND_GRACE).await;
        let before = versions(&fixture).await;
        after_polls(&fixture, POLLS_BEYOND_GRACE).await;
        assert_eq!(versions(&fixture).await, before);
        operator.stop().await;
        let operator = start_operator(&fixture, Duration::ZERO);
        after_polls(&fixture, POLLS_BEYOND_GRACE).await;
        serving::until(&operator, "/metrics", |_, page| page.contains(series)).await;
        assert_eq!(lock_out_events(&fixture).await, 1);

        acquire(&fixture, "b", 1).await;
        until_cleared(&fixture).await;
        fixture.until_admitted(&unelected).await;
        serving::until(&operator, "/metrics", |_, page| !page.contains(series)).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn pods_that_are_admitted_pending_terminating_or_finished_are_not_locked_out() {
        let fixture = Fixture::new().await;
        let _operator = start_operator(&fixture, Duration::ZERO);
        let last_owner = enforce(&fixture, json!({})).await;
        let pending = fixture.pod("pending").await;
        terminate(&fixture, &running(&fixture, "terminating").await).await;
        let finished = fixture.pod("finished").await;
        let exit = json!({"terminated": {"exitCode": 0}});
        fixture.report_status(&finished, "Succeeded", exit).await;

        fixture.lab.lease(LOCK).release().await;
        assert_quiet(&fixture, POLLS_BEYOND_GRACE, "the last owner runs").await;
        assert!(fixture.write(&last_owner).await);
        fixture.force_delete(&last_owner).await;
        assert_quiet(&fixture, POLLS_BEYOND_GRACE, "scaled to zero").await;

        fixture
            .report_status(&pending, "Running", json!({"running": {}}))
            .await;
        until_locked_out(&fixture).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_long_lease_and_a_drain_may_outlast_the_grace_period() {
        let fixture = Fixture::new().await;
        let lab = &fixture.lab;
        let _operator = start_operator(&fixture, ENDLESS);
        let former = enforce(&fixture, json!({"inFlight": "FullDrain"})).await;
        let next = running(&fixture, "b").await;

        let long = Patch::Merge(json!({"spec": {"leaseDurationSeconds": 137}}));
        let leases = lab.lease(LOCK).api;
        leases
            .patch(LOCK, &Default::default(), &long)
            .await
            .unwrap();
        fixture.force_delete(&former).await;
        assert_quiet(&fixture, POLLS_BEYOND_GRACE, "the Lease has not expired").await;

        acquire(&fixture, "b", 1).await;
        lab.until_condition(LOCK, "EpochActive", "False", "Draining")
            .await;
        assert_quiet(&fixture, POLLS_BEYOND_GRACE, "draining").await;
        assert!(!fixture.write(&next).await);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn refusing_only_former_owners_locks_out_only_those() {
        let fixture = Fixture::new().await;
        let lab = &fixture.lab;
        let _operator = start_operator(&fixture, Duration::ZERO);
        enforce(&fixture, json!({"refuse": "FormerOwners"})).await;
        let unelected = running(&fixture, "b").await;
        lab.lease(LOCK).release().await;
        assert_quiet(&fixture, POLLS_BEYOND_GRACE, "no pod is refused").await;
        assert!(fixture.write(&unelected).await);

        acquire(&fixture, "b", 1).await;
        lab.until_active(LOCK, 2, "b").await;
        lab.lease(LOCK).release().await;
        until_locked_out(&fixture).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_crash_loop_is_reported_with_a_lapsed_or_deleted_lease_until_nothing_is_refused() {
        let fixture = Fixture::new().await;
        let lab = &fixture.lab;
        let _operator = start_operator(&fixture, Duration::ZERO);
        let former = enforce(&fixture, json!({})).await;
        fixture.force_delete(&former).await;

        let crashing = fixture.pod("b").await;
        let backoff = json!({"waiting": {"reason": "CrashLoopBackOff"}});
        fixture.report_status(&crashing, "Running", backoff).await;
        lab.lease(LOCK).expire().await;
        until_locked_out(&fixture).await;
        fixture.force_delete(&crashing).await;
        until_cleared(&fixture).await;

        lab.lease(LOCK).delete().await;
        let unelected = running(&fixture, "c").await;
        until_locked_out(&fixture).await;
        lab.patch_boundary(BOUNDARY, json!({"mode": "Observe"}))
            .await;
        fixture.until_admitted(&unelected).await;
        lab.until(LOCK, "only mode Observe", |status| {
            let mut problems = status.problems.iter();
            !is_locked_out(status) && problems.any(|problem| problem.reason == Reason::Observing)
        })
        .await;
    }
}

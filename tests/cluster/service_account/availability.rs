//! The guard must not lock up a cluster: each way of losing the operator or the boundary leaves a way to write.

use std::{process::Output, time::Duration};

use fencedlock_core::api::WriteBoundary;
use fencedlock_lab::{
    RunningOperator,
    lease::{LeaseClient, acquired_at},
    plane::ControlPlane,
    service_account::{BOUNDARY, ENDLESS, Fixture, LOCK, Replica},
};
use fencedlock_testkit::{
    eventually,
    tools::{CHART, helm},
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::MicroTime, jiff::Timestamp};
use serde_json::{Value, json};

const EMERGENCY_COMMAND: &str =
    "kubectl delete validatingadmissionpolicybinding -l fencedlock.dev/guard=writers";

/// Starts a pod that acquires the Lease with its own token, which must work whatever the fence is.
async fn elect(fixture: &Fixture, name: &str, term: i32) -> Replica {
    let pod = fixture.pod(name).await;
    fixture
        .report_status(
            &pod,
            "Running",
            json!({"running": {"startedAt": "2020-01-01T00:00:00Z"}}),
        )
        .await;
    let api = kube::Api::namespaced(pod.client.clone(), &fixture.lab.namespace);
    LeaseClient {
        api,
        name: LOCK.into(),
    }
    .put(Some(name), Some(term), acquired_at(term.into()))
    .await;
    pod
}

/// Enforces the boundary with pod `first` as the owner of epoch 1.
async fn enforce(fixture: &Fixture, account: Value, drain: Duration) -> (RunningOperator, Replica) {
    fixture.declare("Enforce", account).await;
    let owner = elect(fixture, "first", 1).await;
    let operator = fixture.operator(drain).await;
    fixture.lab.until_active(LOCK, 1, "first").await;
    (operator, owner)
}

async fn until_reason(fixture: &Fixture, boundary: &str, reason: &str) {
    let has_reason = |b: Option<&WriteBoundary>| {
        b.and_then(|b| b.status.as_ref()?.reason.as_deref()) == Some(reason)
    };
    fixture
        .lab
        .until_boundary(boundary, reason, has_reason)
        .await;
}

#[test]
fn chart_refuses_to_enrol_an_operators_account() {
    for (account, setting, is_refused) in [
        ("system/fencedlock", "replicas=1", true),
        ("system/custom", "serviceAccount.name=custom", true),
        (
            "other/fencedlock",
            "guard.operators={system:serviceaccount:other:fencedlock}",
            true,
        ),
        ("other/fencedlock", "replicas=1", false),
    ] {
        let values = format!(
            "guard.writers[0].serviceAccount={account},guard.writers[0].lock=a/b,{setting}"
        );
        let output = helm(&[
            "template",
            "fencedlock",
            CHART,
            "--namespace=system",
            "--set",
            &values,
        ]);
        let error = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.success(), !is_refused, "{values}: {error}");
        assert_eq!(
            error.contains("the operator's own ServiceAccount"),
            is_refused,
            "{values}: {error}"
        );
    }
}

/// A crashed leader is a standby again by the time its Lease expires, and must be able to lead without the
/// operator. A stalled leader stays refused, as does a process that may have continued the term.
#[tokio::test(flavor = "multi_thread")]
async fn a_former_owner_that_restarted_before_the_takeover_is_admitted_again() {
    let fixture = Fixture::new().await;
    let lab = &fixture.lab;
    fixture
        .declare("Enforce", json!({"refuse": "FormerOwners"}))
        .await;
    let _operator = fixture.operator(Duration::ZERO).await;
    let process = "_0a1b2c3d-0000-4000-8000-000000000000";
    let mut pods = Vec::new();
    for (term, name, suffix, started) in [
        (1u8, "stalled", process, Timestamp::UNIX_EPOCH),
        (2, "same-identity", "", Timestamp::now()),
        (3, "crashed", process, Timestamp::now()),
        (4, "owner", process, Timestamp::UNIX_EPOCH),
    ] {
        let pod = fixture.pod(name).await;
        let holder = format!("{name}{suffix}");
        let acquired = MicroTime(Timestamp::now() - Duration::from_hours(1));
        lab.lease(LOCK)
            .put(Some(&holder), Some(term.into()), Some(acquired))
            .await;
        lab.until_active(LOCK, term.into(), &holder).await;
        fixture
            .report_status(&pod, "Running", json!({"running": {"startedAt": started}}))
            .await;
        pods.push(pod);
    }
    fixture.until_admitted(&pods[2]).await;
    assert!(!fixture.write(&pods[0]).await && !fixture.write(&pods[1]).await);
}

/// The boundary is deleted during a drain, when the fence admits no pod at all.
#[tokio::test(flavor = "multi_thread")]
async fn deleting_the_boundary_opens_the_guard_and_keeps_the_epoch() {
    for is_operator_down in [false, true] {
        let fixture = Fixture::new().await;
        let lab = &fixture.lab;
        let (mut operator, first) =
            enforce(&fixture, json!({"inFlight": "FullDrain"}), ENDLESS).await;
        let second = elect(&fixture, "second", 2).await;
        lab.until_condition(LOCK, "EpochActive", "False", "Draining")
            .await;
        assert!(!fixture.write(&first).await && !fixture.write(&second).await);

        if is_operator_down {
            operator.stop().await;
            lab.boundaries()
                .delete(BOUNDARY, &Default::default())
                .await
                .unwrap();
            lab.locks().delete(LOCK, &Default::default()).await.unwrap();
            assert!(
                !fixture.write(&second).await,
                "only the operator opens the guard"
            );
            operator = fixture.operator(ENDLESS).await;
        } else {
            lab.boundaries()
                .delete(BOUNDARY, &Default::default())
                .await
                .unwrap();
        }
        fixture.until_admitted(&second).await;
        operator.stop().await;
        assert!(
            fixture.write(&elect(&fixture, "third", 3).await).await,
            "the next rollout works"
        );
        let rules = fixture
            .roles()
            .get(&fixture.role_name())
            .await
            .unwrap()
            .rules
            .unwrap();
        assert!(
            rules[0]
                .resource_names
                .iter()
                .flatten()
                .any(|name| name == "epoch:2"),
            "{rules:?}"
        );
    }
}

/// The operator starts before the fence exists, so it has no periodic check for orphaned fences.
#[tokio::test(flavor = "multi_thread")]
async fn enrolling_the_account_for_another_lock_does_not_stop_the_next_leader() {
    let fixture = Fixture::new().await;
    let (_operator, _) = enforce(&fixture, json!({}), Duration::ZERO).await;
    fixture.install_defect(&format!("/{LOCK}\n"), "/other\n");
    fixture
        .until_admitted(&elect(&fixture, "second", 2).await)
        .await;
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn boundary_on_the_operators_account_does_not_stop_the_operator() {
        let fixture = Fixture::new().await;
        let lab = &fixture.lab;
        let (_operator, _) = enforce(&fixture, json!({}), Duration::ZERO).await;
        let spec = json!({
            "lockRef": {"name": "own"},
            "type": "ServiceAccount",
            "mode": "Enforce",
            "serviceAccount": {"name": "fencedlock"},
        });
        lab.declare_boundary("own", spec).await;
        lab.declare("own", "CorrectnessCritical").await;
        fixture.pod_of("fencedlock", "other-operator").await;
        lab.lease("own")
            .put(Some("other-operator"), Some(0), acquired_at(0))
            .await;
        until_reason(&fixture, "own", "NotEnrolled").await;

        let successor = elect(&fixture, "second", 2).await;
        lab.until_active(LOCK, 2, "second").await;
        assert!(fixture.write(&successor).await);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn failover_without_the_operator_blocks_the_new_leader_only_with_all_but_owner() {
        for (refuse, is_leader_admitted) in [("AllButOwner", false), ("FormerOwners", true)] {
            let fixture = Fixture::new().await;
            let (operator, first) =
                enforce(&fixture, json!({"refuse": refuse}), Duration::ZERO).await;
            let second = elect(&fixture, "second", 2).await;
            fixture.lab.until_active(LOCK, 2, "second").await;
            operator.stop().await;

            let third = elect(&fixture, "third", 3).await;
            let admitted = async || {
                futures::future::join_all([&first, &second, &third].map(|pod| fixture.write(pod)))
                    .await
            };
            assert_eq!(
                admitted().await,
                [false, true, is_leader_admitted],
                "{refuse}: without the operator"
            );

            let _operator = fixture.operator(Duration::ZERO).await;
            fixture.lab.until_active(LOCK, 3, "third").await;
            assert_eq!(
                admitted().await,
                [false, false, true],
                "{refuse}: after its restart"
            );
        }
    }

    /// Uses a dedicated control plane, because the emergency command affects every release.
    #[tokio::test(flavor = "multi_thread")]
    async fn emergency_commands_and_helm_uninstall_open_the_guard_without_the_operator() {
        let plane = ControlPlane::start("emergency").for_this_test();
        plane.install_crds();
        let fixture = Fixture::on(plane).await;
        let namespace = &fixture.lab.namespace;
        let run_helm = |args: &[&str]| {
            let target = [
                "--namespace",
                namespace,
                "--kubeconfig",
                plane.kubeconfig.to_str().unwrap(),
            ];
            let Output {
                status,
                stdout,
                stderr,
            } = helm(&[args, &target].concat());
            assert!(
                status.success(),
                "helm {args:?}: {}",
                String::from_utf8_lossy(&stderr)
            );
            String::from_utf8(stdout).unwrap()
        };
        let values = format!("--set={},crds.enabled=false", fixture.chart_values());
        let notes = run_helm(&["install", "fencedlock", CHART, &values, "--take-ownership"]);
        let (operator, _) = enforce(&fixture, json!({}), Duration::ZERO).await;
        operator.stop().await;
        let leader = elect(&fixture, "second", 2).await;
        assert!(!fixture.write(&leader).await);

        let for_one_account = format!(
            "kubectl -n {namespace} delete rolebinding {}",
            fixture.role_name()
        );
        for command in [EMERGENCY_COMMAND, &for_one_account] {
            plane.kubectl(&command.split(' ').skip(1).collect::<Vec<_>>(), "");
            fixture.until_admitted(&leader).await;
            run_helm(&["upgrade", "fencedlock", CHART, "--reuse-values"]);
            eventually("helm upgrade to restore the guard", async || {
                !fixture.write(&leader).await
            })
            .await;
        }
        run_helm(&["uninstall", "fencedlock", "--no-hooks"]);
        fixture.until_admitted(&leader).await;

        assert!(notes.contains(EMERGENCY_COMMAND), "{notes}");
        let manual = std::fs::read_to_string(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/docs/troubleshooting.md"
        ));
        assert!(manual.unwrap().contains(EMERGENCY_COMMAND));
    }
}
